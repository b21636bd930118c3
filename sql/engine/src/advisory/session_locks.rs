//! Counts how often a session has taken each of its advisory locks.
//!
//! A statement may run several times, so the calls of a run are kept apart until its end. A lock that nobody counts any more
//! is released after the statement.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use super::AdvisoryLock;
use crate::interruption::LockName;

struct Held {
    lock: AdvisoryLock,
    /// Number of times that earlier statements have taken the lock for the session, and have not unlocked it.
    count: i64,
    is_of_transaction: bool,
}

/// The advisory locks of one session.
#[derive(Default)]
pub(crate) struct SessionLocks {
    held: BTreeMap<LockName, Held>,
    /// The locks of the transaction, in the order in which it has taken them.
    of_transaction: Vec<LockName>,
    /// The changes of the counts that the current run has made.
    changes: BTreeMap<LockName, i64>,
    /// The locks that may have lost their last use.
    doubtful: BTreeSet<LockName>,
}

impl SessionLocks {
    pub(crate) fn is_held(&self, name: &LockName) -> bool {
        self.held.contains_key(name)
    }

    /// Returns the epochs at which the locks were stored.
    pub(crate) fn epochs(&self) -> Vec<u64> {
        self.held.values().map(|held| held.lock.epoch).collect()
    }

    /// Keeps a new lock, which nothing counts yet.
    pub(crate) fn add(&mut self, name: LockName, lock: AdvisoryLock) {
        self.doubtful.insert(name.clone());
        self.held.insert(name, Held { lock, count: 0, is_of_transaction: false });
    }

    /// Counts a call that has taken a held lock.
    pub(crate) fn lock(&mut self, name: LockName, is_of_transaction: bool) {
        if !is_of_transaction {
            *self.changes.entry(name).or_default() += 1;
        } else if self
            .held
            .get_mut(&name)
            .is_some_and(|held| !mem::replace(&mut held.is_of_transaction, true))
        {
            self.of_transaction.push(name);
        }
    }

    /// Undoes one call that has taken the lock for the session. Returns `false` if there is none.
    pub(crate) fn unlock(&mut self, name: LockName) -> bool {
        let Some(held) = self.held.get(&name) else { return false };
        let change = self.changes.entry(name).or_default();
        let is_counted = held.count + *change > 0;
        *change -= i64::from(is_counted);
        is_counted
    }

    /// Undoes all calls that have taken locks for the session.
    pub(crate) fn unlock_all(&mut self) {
        self.changes = self.held.iter().map(|(name, held)| (name.clone(), -held.count)).collect();
    }

    /// Returns the position of the transaction, for [`SessionLocks::roll_back_to`].
    pub(crate) fn position(&self) -> usize {
        self.of_transaction.len()
    }

    /// Gives up the locks that the transaction has taken since `position`.
    pub(crate) fn roll_back_to(&mut self, position: usize) {
        for name in self.of_transaction.drain(position..) {
            self.held.get_mut(&name).into_iter().for_each(|held| held.is_of_transaction = false);
            self.doubtful.insert(name);
        }
    }

    /// Undoes the calls of a run that has begun at `position`. Its locks stay held for the next run.
    pub(crate) fn undo_run(&mut self, position: usize) {
        self.changes.clear();
        self.roll_back_to(position);
    }

    /// Applies the calls of the last run, and returns the locks that have lost their last use.
    pub(crate) fn end_statement(&mut self) -> Vec<AdvisoryLock> {
        for (name, change) in mem::take(&mut self.changes) {
            self.held.get_mut(&name).into_iter().for_each(|held| held.count += change);
            self.doubtful.insert(name);
        }
        let mut unused = Vec::new();
        for name in mem::take(&mut self.doubtful) {
            if self.held.get(&name).is_some_and(|held| held.count == 0 && !held.is_of_transaction) {
                unused.extend(self.held.remove(&name).map(|held| held.lock));
            }
        }
        unused
    }
}
