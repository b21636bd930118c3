//! Finds the session that a CancelRequest names. The request arrives on another connection, and has no login.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use runtime::{
    Entropy,
    sync::{Mutex, MutexGuard},
};
use sql::Canceller;

/// The sessions of this node, by their process ids.
pub(crate) struct Cancellations {
    entropy: Entropy,
    sessions: Mutex<BTreeMap<i32, Target>>,
}

struct Target {
    secret: i32,
    /// `None` while the session is being opened.
    canceller: Option<Canceller>,
    is_cancelled: Arc<AtomicBool>,
}

/// The key with which a client can cancel its statements. It is valid until it is dropped.
pub(crate) struct CancelKey<'a> {
    cancellations: &'a Cancellations,
    pub(crate) process_id: i32,
    pub(crate) secret: i32,
    is_cancelled: Arc<AtomicBool>,
}

impl Cancellations {
    pub(crate) fn new(entropy: Entropy) -> Cancellations {
        Cancellations { entropy, sessions: Mutex::default() }
    }

    /// Creates the key of a new session. Its process id is random, so that the ids of different nodes differ.
    pub(crate) fn register(&self) -> CancelKey<'_> {
        let (secret, is_cancelled) = (i32::from_be_bytes(self.entropy.bytes()), Arc::<AtomicBool>::default());
        let mut sessions = self.sessions();
        let process_id = loop {
            let process_id = 1 + self.entropy.below(i32::MAX as u64) as i32;
            if !sessions.contains_key(&process_id) {
                break process_id;
            }
        };
        sessions.insert(process_id, Target { secret, canceller: None, is_cancelled: is_cancelled.clone() });
        CancelKey { cancellations: self, process_id, secret, is_cancelled }
    }

    /// Ends the running statement of a session. A wrong key has no effect.
    pub(crate) fn cancel(&self, process_id: i32, secret: i32) {
        let sessions = self.sessions();
        if let Some(target) = sessions.get(&process_id).filter(|target| target.secret == secret) {
            target.is_cancelled.store(true, Ordering::Relaxed);
            target.canceller.iter().for_each(Canceller::cancel);
        }
    }

    fn sessions(&self) -> MutexGuard<'_, BTreeMap<i32, Target>> {
        self.sessions.lock()
    }
}

impl CancelKey<'_> {
    pub(crate) fn connect(&self, canceller: Canceller) {
        if let Some(target) = self.cancellations.sessions().get_mut(&self.process_id) {
            target.canceller = Some(canceller);
        }
    }

    /// Returns whether a request has arrived since the last call. This stops the transfer of rows, during which the
    /// engine does not run.
    pub(crate) fn take_request(&self) -> bool {
        self.is_cancelled.swap(false, Ordering::Relaxed)
    }
}

impl Drop for CancelKey<'_> {
    fn drop(&mut self) {
        self.cancellations.sessions().remove(&self.process_id);
    }
}
