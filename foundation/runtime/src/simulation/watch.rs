//! Replaces tokio's `watch` in builds with debug assertions: a value that many tasks can watch for changes.
//! Waiting tasks are woken in the order in which they began to wait. With tokio's version, this order is random.

use std::{
    ops::Deref,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::SeqCst},
    },
};

use crate::sync::{RwLock, RwLockReadGuard};

use tokio::sync::Notify;

#[derive(Debug)]
struct Shared<T> {
    value: RwLock<T>,
    version: AtomicU64,
    is_closed: AtomicBool,
    notify: Notify,
}

/// Changes the value. Dropping the sender closes the channel.
#[derive(Debug)]
pub struct Sender<T>(Arc<Shared<T>>);

/// Reads the value and waits for changes.
#[derive(Debug)]
pub struct Receiver<T> {
    shared: Arc<Shared<T>>,
    /// The last version that this receiver has seen.
    seen: u64,
}

/// Read access to the value. The value cannot change while this guard exists.
#[derive(Debug)]
pub struct Ref<'a, T>(RwLockReadGuard<'a, T>);

impl<T> Deref for Ref<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

/// Error: the sender was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Closed;

/// Creates a channel with an initial value.
pub fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(value);
    let receiver = sender.subscribe();
    (sender, receiver)
}

#[expect(missing_docs, reason = "same as tokio's methods")]
impl<T> Sender<T> {
    pub fn new(value: T) -> Sender<T> {
        Sender(Arc::new(Shared {
            value: RwLock::new(value),
            version: AtomicU64::new(0),
            is_closed: AtomicBool::new(false),
            notify: Notify::new(),
        }))
    }

    pub fn subscribe(&self) -> Receiver<T> {
        Receiver { shared: self.0.clone(), seen: self.0.version.load(SeqCst) }
    }

    pub fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        modify(&mut self.0.value.write());
        self.0.version.fetch_add(1, SeqCst);
        self.0.notify.notify_waiters();
    }

    pub fn send_replace(&self, value: T) -> T {
        let mut value = value;
        self.send_modify(|old| std::mem::swap(old, &mut value));
        value
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.0.is_closed.store(true, SeqCst);
        self.0.notify.notify_waiters();
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Receiver<T> {
        Receiver { shared: self.shared.clone(), seen: self.seen }
    }
}

#[expect(missing_docs, reason = "same as tokio's methods")]
impl<T> Receiver<T> {
    pub fn borrow(&self) -> Ref<'_, T> {
        Ref(self.shared.value.read())
    }

    pub fn has_changed(&self) -> Result<bool, Closed> {
        if self.shared.is_closed.load(SeqCst) {
            return Err(Closed);
        }
        Ok(self.shared.version.load(SeqCst) != self.seen)
    }

    pub fn mark_changed(&mut self) {
        self.seen = self.seen.wrapping_sub(1);
    }

    pub async fn changed(&mut self) -> Result<(), Closed> {
        loop {
            // Registers for notifications before reading the version, so that no change in between is missed.
            let notify = self.shared.notify.notified();
            // Another thread may send a last value and close the channel between these two reads.
            let is_closed = self.shared.is_closed.load(SeqCst);
            let version = self.shared.version.load(SeqCst);
            if version != self.seen {
                self.seen = version;
                return Ok(());
            }
            if is_closed {
                return Err(Closed);
            }
            notify.await;
        }
    }

    pub async fn wait_for(&mut self, mut is_match: impl FnMut(&T) -> bool) -> Result<Ref<'_, T>, Closed> {
        loop {
            let version = self.shared.version.load(SeqCst);
            let found = is_match(&self.borrow());
            if found {
                self.seen = version;
                return Ok(self.borrow());
            }
            self.changed().await?;
        }
    }
}
