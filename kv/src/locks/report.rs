//! Lists the locks that the transactions of this node hold or wait for, for monitoring.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use runtime::sync::Mutex;

use crate::{formats::records::TransactionId, locks::modes::LockMode};

/// A lock that a transaction holds or waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportedLock {
    /// The transaction of this node.
    pub transaction: TransactionId,
    /// The key. Of several rows for which a transaction has asked together, it is the first.
    pub key: Vec<u8>,
    /// The strongest mode that the transaction has or wants.
    pub mode: LockMode,
    /// The transaction for which it waits, unless it holds the lock.
    pub behind: Option<TransactionId>,
}

/// The locks of one transaction.
pub(crate) trait LockSource: Send + Sync {
    /// Adds the locks of a request that waits, and the held locks of tables whose keys begin with one of `prefixes`.
    fn report(&self, transaction: TransactionId, prefixes: &[u8], locks: &mut Vec<ReportedLock>);
}

/// The transactions of a node that have asked for locks.
#[derive(Default)]
pub(crate) struct LockReport(Mutex<BTreeMap<TransactionId, Arc<dyn LockSource>>>);

impl LockReport {
    pub(crate) fn add(&self, transaction: TransactionId, source: Arc<dyn LockSource>) {
        self.0.lock().insert(transaction, source);
    }

    pub(crate) fn remove(&self, transaction: TransactionId) {
        self.0.lock().remove(&transaction);
    }

    pub(crate) fn list(&self, prefixes: &[u8]) -> Vec<ReportedLock> {
        let sources = self.0.lock().clone();
        let mut locks = Vec::new();
        sources.iter().for_each(|(transaction, source)| source.report(*transaction, prefixes, &mut locks));
        // The leader names only the transaction ahead. If that has no conflicting lock of a table, the request waits for its last lock.
        let all: BTreeSet<_> = locks.iter().map(|lock| (lock.transaction, &lock.key, lock.mode)).collect();
        let is_cause = |lock: &&ReportedLock| {
            let is_taken = |mode| lock.behind.is_some_and(|behind| all.contains(&(behind, &lock.key, mode)));
            LockMode::ALL.into_iter().any(|mode| mode.conflicts_with(lock.mode) && is_taken(mode))
        };
        let requests = locks.chunk_by(|one, next| {
            one.behind.is_some() && (one.transaction, one.behind) == (next.transaction, next.behind)
        });
        requests.filter_map(|request| request.iter().find(is_cause).or(request.last()).cloned()).collect()
    }
}
