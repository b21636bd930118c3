//! Replaces the row locks of a statement that changes very many rows by one interval in each storage (ADR 76).

use std::collections::BTreeMap;

use kv::{LockInterval, LockMode};

use super::{Effects, Executor, effects::TouchedData};
use crate::{
    keys::{STORAGE_PREFIX_BYTES, storage_prefix, table_prefix},
    schema::Table,
};

/// Maximum number of row locks that a transaction takes for its changes. The limit protects the leader of the first
/// range, which keeps all locks in memory.
pub(super) const MAX_ROW_LOCKS: usize = if cfg!(test) { 2_000 } else { 100_000 };

/// Tracks which locks one run of a statement needs for its changes of one table.
#[derive(Default)]
pub(super) struct ChangedRows {
    count: usize,
    /// Covers the keys that have no lock of their own, by the prefix of their storage.
    intervals: BTreeMap<[u8; STORAGE_PREFIX_BYTES], LockInterval>,
    /// The prefixes of the storages in the order in which all writers lock them. Empty while the rows are few.
    prefixes: Vec<Vec<u8>>,
}

impl ChangedRows {
    fn locks(&self) -> impl Iterator<Item = (Vec<u8>, LockMode)> {
        self.prefixes.iter().filter_map(|prefix| self.intervals.get(&prefix[..])).map(LockInterval::to_lock)
    }

    fn cover(&mut self, key: &[u8], mode: LockMode) {
        if let Some(prefix) = key.first_chunk() {
            let own = LockInterval::of_key(key, mode);
            self.intervals.entry(*prefix).and_modify(|all| *all = all.union(&own)).or_insert(own);
        }
    }
}

/// Lists the tables with very many changed rows, each after its OID.
fn large_changes(touched: Option<&TouchedData>) -> impl Iterator<Item = (&u32, &ChangedRows)> {
    let all = touched.into_iter().flat_map(|touched| &touched.changed_rows);
    all.filter(|(_, changed)| !changed.prefixes.is_empty())
}

impl Executor<'_> {
    /// Counts a lock that a change of `table` asks for, and returns whether the run must take it.
    ///
    /// A statement that changes very many existing rows locks intervals instead. Other statements stop locking rows
    /// when their transaction has `MAX_ROW_LOCKS` locks. A concurrent change of an unlocked row then fails the commit.
    pub(super) fn needs_row_lock(&self, table: &Table, key: &[u8], mode: LockMode) -> bool {
        let Effects { locks, touched, rare, .. } = &mut *self.effects.borrow_mut();
        if mode == LockMode::Presence {
            // Without this lock, a statement finds the key in use although an open transaction is removing it.
            return locks.len() < 2 * MAX_ROW_LOCKS;
        }
        let changed = touched.get_or_insert_default().changed_rows.entry(table.oid).or_default();
        if matches!(mode, LockMode::NoKeyUpdate | LockMode::Removal) {
            changed.count += 1;
            if changed.count == MAX_ROW_LOCKS {
                let indexes = table.indexes.iter().filter_map(|index| index.storage);
                changed.prefixes = [table.storage].into_iter().chain(indexes).map(storage_prefix).collect();
                let prefix = table_prefix(table.storage);
                let is_replaced = |(key, mode): &(Vec<u8>, LockMode)| {
                    key.starts_with(&prefix) && *mode != LockMode::Presence
                };
                // The first lock stays. It marks the place of the intervals among the other locks.
                let first = locks.iter().position(is_replaced);
                first.into_iter().for_each(|at| changed.cover(&locks[at].0, locks[at].1));
                let replaced = locks.extract_if(first.map_or(0, |at| at + 1).., |lock| is_replaced(lock));
                replaced.for_each(|(key, mode)| changed.cover(&key, mode));
                rare.late_reads.held_counts = [0; 3];
            }
        }
        let is_needed =
            changed.count < MAX_ROW_LOCKS && locks.len() + self.transaction().lock_count() < MAX_ROW_LOCKS;
        if !is_needed {
            changed.cover(key, mode);
        }
        is_needed
    }

    /// Returns the locks that replace those of rows.
    ///
    /// These are usually intervals. If writes outside the intervals could restart the statement again and again, the
    /// statement locks whole tables instead.
    pub(super) fn large_locks(&self, effects: &Effects) -> Vec<(Vec<u8>, LockMode)> {
        let locks = Vec::from_iter(
            large_changes(effects.touched.as_deref()).flat_map(|(_, changed)| changed.locks()),
        );
        let is_protected = || {
            effects.rare.late_reads.reads.is_empty()
                && locks.iter().all(|(key, mode)| self.transaction().holds(key, *mode))
        };
        let are_enough =
            || !self.is_serializable() && (!self.attempts.remembered.has_conflicted || is_protected());
        if locks.is_empty() || are_enough() {
            return locks;
        }
        self.table_locks(effects)
    }

    /// Returns exclusive locks of the tables with very many changed rows.
    fn table_locks(&self, effects: &Effects) -> Vec<(Vec<u8>, LockMode)> {
        let large = large_changes(effects.touched.as_deref());
        large.map(|(oid, _)| (self.definition_key(*oid), LockMode::Exclusive)).collect()
    }

    /// Adds the [`Executor::large_locks`] to the locks of a run that has ended.
    pub(super) fn add_large_locks(&self, effects: &mut Effects) {
        if large_changes(effects.touched.as_deref()).next().is_none() {
            return;
        }
        let tables = self.table_locks(effects);
        if self.large_locks(effects) == tables {
            // The statement must not wait for the stronger lock of a table while it has the weaker one.
            effects.locks.splice(..0, tables);
            return;
        }
        for (_, changed) in large_changes(effects.touched.as_deref()) {
            let is_own =
                |(key, _): &(Vec<u8>, _)| changed.prefixes.iter().any(|prefix| key.starts_with(prefix));
            let first = effects.locks.iter().position(is_own).unwrap_or(effects.locks.len());
            effects.locks.splice(first..first, changed.locks());
        }
        effects.rare.deadlock_locks = tables;
    }
}
