//! Checks during a run that all replicas apply the same entries.
//!
//! The checker remembers the first entry that a replica applies at an index. Every other replica, and every later
//! incarnation of the same replica, must apply the same entry at this index and reach the same state. This is the
//! property State Machine Safety of the Raft paper (section 5.4.3), checked at each entry and not only at the end.

use std::{collections::BTreeMap, sync::Arc};

use runtime::sync::{Mutex, MutexGuard};

/// The safety checker of a run. Clones share the same data.
#[derive(Clone, Debug, Default)]
pub(crate) struct SafetyChecker(Arc<Mutex<AppliedEntries>>);

#[derive(Debug, Default)]
struct AppliedEntries {
    /// For each index, the operation that was applied, and the digest of the state afterwards.
    entries: BTreeMap<u64, (u64, u64)>,
    violation: Option<String>,
    /// The highest index that each node has applied, in any incarnation.
    reached: BTreeMap<u64, u64>,
    restored: u64,
    again: u64,
}

impl SafetyChecker {
    /// Records that `node` has applied operation `op` at `index`, and the digest of its state after that.
    pub(crate) fn applied(&self, node: u64, index: u64, op: u64, digest: u64) {
        let mut applied = self.lock();
        let reached = applied.reached.entry(node).or_default();
        let again = index <= *reached;
        *reached = (*reached).max(index);
        applied.again += u64::from(again);
        match applied.entries.get(&index) {
            None => {
                applied.entries.insert(index, (op, digest));
            }
            Some(first) if *first == (op, digest) => {}
            Some((first, _)) => {
                let difference =
                    if *first == op { "reached a different state" } else { "applied a different entry" };
                let violation = format!(
                    "node {node} {difference} at index {index} (operation {op}) than the first replica there (operation {first})"
                );
                applied.violation.get_or_insert(violation);
            }
        }
    }

    /// Records that `node` has restored the state after entry `index` from its disk, and the digest of this state.
    pub(crate) fn restored(&self, node: u64, index: u64, digest: u64) {
        let mut applied = self.lock();
        if index == 0 {
            return;
        }
        applied.restored += 1;
        if applied.entries.get(&index).is_none_or(|(_, first)| *first != digest) {
            let violation = format!("node {node} restored a state of entry {index} that no replica ever had");
            applied.violation.get_or_insert(violation);
        }
    }

    /// Records a violation, unless there was one before.
    pub(crate) fn violated(&self, violation: String) {
        self.lock().violation.get_or_insert(violation);
    }

    pub(crate) fn first_violation(&self) -> Option<String> {
        self.lock().violation.clone()
    }

    /// Returns the highest index that any replica has applied.
    pub(crate) fn last(&self) -> u64 {
        self.lock().entries.last_key_value().map_or(0, |(index, _)| *index)
    }

    /// Returns how often a non-empty state was restored, and how often a restarted node applied an entry again.
    pub(crate) fn counts(&self) -> (u64, u64) {
        let applied = self.lock();
        (applied.restored, applied.again)
    }

    fn lock(&self) -> MutexGuard<'_, AppliedEntries> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_that_differs_from_the_others_is_reported() {
        let safety_checker = SafetyChecker::default();
        safety_checker.applied(1, 5, 10, 100);
        safety_checker.applied(2, 5, 10, 100);
        safety_checker.applied(2, 5, 10, 100);
        safety_checker.restored(2, 5, 100);
        assert_eq!(
            (safety_checker.first_violation(), safety_checker.counts(), safety_checker.last()),
            (None, (1, 1), 5)
        );
        for violate in [
            |checker: &SafetyChecker| checker.applied(3, 5, 11, 100),
            |checker: &SafetyChecker| checker.applied(3, 5, 10, 101),
            |checker: &SafetyChecker| checker.restored(3, 4, 100),
        ] {
            let checker = SafetyChecker::default();
            checker.applied(1, 5, 10, 100);
            violate(&checker);
            assert!(checker.first_violation().is_some_and(|violation| violation.contains("node 3")));
        }
    }
}
