//! Replaces the row locks of a statement that changes very many rows by one interval in each storage (ADR 76).

use std::collections::BTreeMap;

use kv::{LockInterval, LockMode};

use super::{Effects, Executor};
use crate::{
    keys::{STORAGE_PREFIX_BYTES, table_prefix},
    schema::Table,
};

/// Number of the locks that a transaction takes for its changes. The leader of the first range has all locks in its memory.
pub(super) const MAX_ROW_LOCKS: usize = if cfg!(test) { 2_000 } else { 100_000 };

/// Intervals by the prefix of their storage.
pub(super) type StorageIntervals = BTreeMap<[u8; STORAGE_PREFIX_BYTES], LockInterval>;

/// The changes of one table in one run, as far as they need locks.
#[derive(Default)]
pub(super) struct ChangedRows {
    count: usize,
    /// Covers the keys that have no lock of their own.
    intervals: StorageIntervals,
}

impl ChangedRows {
    fn cover(&mut self, key: &[u8], mode: LockMode) {
        if let Some(prefix) = key.first_chunk() {
            let own = LockInterval::of_key(key, mode);
            self.intervals.entry(*prefix).and_modify(|all| *all = all.union(&own)).or_insert(own);
        }
    }
}

impl Executor<'_> {
    /// Counts a lock that a change of `table` asks for, and returns whether the run must take it.
    ///
    /// A statement that changes very many existing rows locks intervals instead. Otherwise a transaction with very many locks
    /// takes no further ones, so a concurrent change of these keys fails its commit.
    pub(super) fn needs_row_lock(&self, table: &Table, key: &[u8], mode: LockMode) -> bool {
        let Effects { locks, changed_rows, late_reads, .. } = &mut *self.effects.borrow_mut();
        let changed = changed_rows.entry(table.oid).or_default();
        if matches!(mode, LockMode::NoKeyUpdate | LockMode::Removal) {
            changed.count += 1;
            if changed.count == MAX_ROW_LOCKS {
                let prefix = table_prefix(table.storage);
                let replaced = locks
                    .extract_if(.., |(key, mode)| key.starts_with(&prefix) && *mode != LockMode::Presence);
                replaced.for_each(|(key, mode)| changed.cover(&key, mode));
                late_reads.held_counts = [0; 3];
            }
        }
        let is_needed = mode == LockMode::Presence
            || (changed.count < MAX_ROW_LOCKS
                && locks.len() + self.transaction().lock_count() < MAX_ROW_LOCKS);
        if !is_needed {
            changed.cover(key, mode);
        }
        is_needed
    }

    /// Returns the intervals that the run needs so far.
    ///
    /// Others may add rows beyond the interval of an earlier run, and change them. A wider interval lets the statement end.
    fn needed_intervals(&self, effects: &Effects) -> StorageIntervals {
        let earlier = self.attempts.lock_intervals.borrow();
        let is_held =
            |interval: &&LockInterval| self.transaction().holds(&interval.to_lock().0, LockMode::Interval);
        let large = effects.changed_rows.values().filter(|changed| changed.count >= MAX_ROW_LOCKS);
        large
            .flat_map(|changed| &changed.intervals)
            .map(|(prefix, own)| {
                (*prefix, earlier.get(prefix).filter(is_held).map_or(*own, |held| held.widened(own, prefix)))
            })
            .collect()
    }

    /// Returns the locks that replace those of rows. Release 0.1.0 can lock only whole tables.
    pub(super) fn large_locks(&self, effects: &Effects) -> Vec<(Vec<u8>, LockMode)> {
        let mut large =
            effects.changed_rows.iter().filter(|(_, changed)| changed.count >= MAX_ROW_LOCKS).peekable();
        if large.peek().is_some() && self.transaction().can_lock_intervals() {
            return self.needed_intervals(effects).values().map(LockInterval::to_lock).collect();
        }
        large.map(|(oid, _)| (self.definition_key(*oid), LockMode::Exclusive)).collect()
    }

    /// Adds the [`Executor::large_locks`] to the locks of a run that has ended.
    pub(super) fn add_large_locks(&self, effects: &mut Effects) {
        for lock in self.large_locks(effects) {
            // The statement must not wait for the stronger lock of a table while it has the weaker one.
            effects.locks.insert(if lock.1.is_of_table() { 0 } else { effects.locks.len() }, lock);
        }
        let intervals = self.needed_intervals(effects);
        self.attempts.lock_intervals.borrow_mut().extend(intervals);
    }
}
