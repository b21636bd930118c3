//! Remembers the newest sessions that this node has created, deleted or begun a transaction in.

use std::{collections::BTreeMap, sync::Arc};

use runtime::sync::Mutex;
use sql::TimedTransaction;

use crate::tokens::SessionId;

/// Number of sessions that a node remembers.
const MAX_KNOWN_SESSIONS: usize = 4_096;
#[derive(Default)]
pub(crate) struct KnownSession {
    /// The scope in which the session is listed. `None` if this node has not created it.
    pub(crate) scope: Option<u64>,
    pub(crate) labels: Arc<BTreeMap<String, String>>,
    pub(crate) is_deleted: bool,
    /// The last read-write transaction of a regular session, unless the client has ended it.
    pub(crate) transaction: Option<TimedTransaction>,
}

/// The sessions that this node remembers, from the oldest.
#[derive(Default)]
pub(crate) struct KnownSessions(pub(crate) Mutex<BTreeMap<SessionId, KnownSession>>);

impl KnownSessions {
    pub(crate) fn change<T>(&self, id: SessionId, change: impl FnOnce(&mut KnownSession) -> T) -> T {
        let mut known = self.0.lock();
        if known.len() >= MAX_KNOWN_SESSIONS && !known.contains_key(&id) {
            known.pop_first();
        }
        change(known.entry(id).or_default())
    }

    pub(crate) fn is_deleted(&self, id: SessionId) -> bool {
        !id.is_multiplexed() && self.0.lock().get(&id).is_some_and(|session| session.is_deleted)
    }

    /// Sets the transaction of a regular session, and returns the one before. A multiplexed session has no such transaction.
    pub(crate) fn replace_transaction(
        &self,
        id: SessionId,
        transaction: Option<TimedTransaction>,
    ) -> Option<TimedTransaction> {
        let replace = |session: &mut KnownSession| std::mem::replace(&mut session.transaction, transaction);
        (!id.is_multiplexed()).then(|| self.change(id, replace)).flatten()
    }
}
