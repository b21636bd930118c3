//! Keeps the summaries of tables that this node plans with, and notes which of them are outdated.
//!
//! A summary is stored outside the schema's version, so a new one disturbs no transaction. Each node counts the changes
//! that its own sessions commit, and renews a summary in the background once they reach a tenth of the rows. As in
//! PostgreSQL, that happens at most once a minute. Only a table that has doubled or halved gets its summary at once.

mod background;
mod summary;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use core_types::ReadTier;
use kv::{KvError, KvTransaction};
use runtime::{Clock, sync::Mutex};
use tokio::sync::Notify;

pub(crate) use self::summary::{ColumnSummary, TableSummary};
use crate::{
    keys::summary_key,
    schema::{Database, StorageId, is_temporary},
};

/// Time after which a node looks whether another one has stored a newer summary, and after which plans are made again.
pub(crate) const RECHECK_TIME: Duration = Duration::from_secs(10);
/// Age before which a summary is renewed only if its table has doubled or halved, in microseconds.
const MIN_AGE_US: u64 = 60_000_000;
/// Number of changed rows that never renews a summary. Smaller tables are quickly read, so their summaries are not stored.
const FEW_ROWS: f64 = 50.0;
/// Number of rows below which a table is read again after a restart.
const CHEAP_ROWS: f64 = 10_000.0;
/// Memory from which a node forgets all summaries, in bytes.
const MAX_BYTES: usize = 64 << 20;
/// Memory of an entry without its summary, in bytes.
const ENTRY_BYTES: usize = 256;

/// Approximate counts of the changes of one table.
#[derive(Clone, Copy, Default)]
pub(crate) struct RowChanges {
    /// Number of rows that were inserted, updated or deleted.
    pub(crate) changed: u64,
    pub(crate) inserted: u64,
    /// Number of inserted rows minus that of deleted ones.
    pub(crate) growth: i64,
}

impl RowChanges {
    pub(crate) fn add(&mut self, other: RowChanges) {
        self.changed += other.changed;
        self.inserted += other.inserted;
        self.growth += other.growth;
    }
}

/// The numbers that the catalog shows of a table.
#[derive(Clone, Copy)]
pub(crate) struct TableCounts {
    /// Estimated number of rows.
    pub(crate) rows: f64,
    pub(crate) summary_time_us: Option<u64>,
    /// The changes through this node.
    pub(crate) changes: RowChanges,
    pub(crate) changed_since_summary: u64,
}

/// A summary, with the number of rows that the table probably has by now.
#[derive(Clone, Debug)]
pub(crate) struct TableStatistics {
    pub(crate) rows: f64,
    /// `None` if it is far outdated, or if the user may not read the table.
    pub(crate) summary: Option<Arc<TableSummary>>,
}

#[derive(Default)]
struct Entry {
    summary: Option<Arc<TableSummary>>,
    /// The time since boot at which the stored summary was last read.
    read_at: Option<Duration>,
    /// Works like `read_at`, for reads of the catalog.
    counted_at: Option<Duration>,
    /// Counts the rows that have changed since the table's summary was made.
    changes: RowChanges,
    all_changes: RowChanges,
    /// `true` if `ANALYZE` has made the summary, and it is not stored yet.
    is_unstored: bool,
}

impl Entry {
    /// Returns the time from which the summary is outdated, in microseconds since 1970, or `None` if few rows have changed.
    ///
    /// A node that started at `started_us` has forgotten its earlier counts. So it distrusts older summaries of small tables.
    fn outdated_from_us(&self, started_us: u64) -> Option<u64> {
        let Some(summary) = &self.summary else { return Some(0) };
        if summary.time_us < started_us && summary.rows < CHEAP_ROWS {
            return Some(0);
        }
        if (self.changes.changed as f64) < FEW_ROWS + summary.rows / 10.0 {
            return None;
        }

        // Plans add the growth to the number of rows, so a smaller growth can wait.
        let growth = self.changes.growth as f64;
        let is_resized =
            growth >= summary.rows.max(FEW_ROWS) || -growth >= (summary.rows / 2.0).max(FEW_ROWS);
        Some(if is_resized { 0 } else { summary.time_us.saturating_add(MIN_AGE_US) })
    }
}

#[derive(Default)]
struct Tables {
    entries: BTreeMap<StorageId, Entry>,
    /// Memory of the entries and their summaries.
    bytes: usize,
    /// The tables that the background task must look at, each from a time in microseconds since 1970.
    due: BTreeMap<StorageId, (u64, Database)>,
}

impl Tables {
    fn entry(&mut self, storage: StorageId) -> &mut Entry {
        if self.bytes > MAX_BYTES {
            *self = Tables::default();
        }
        self.entries.entry(storage).or_insert_with(|| {
            self.bytes += ENTRY_BYTES;
            Entry::default()
        })
    }
}

/// The statistics of one node.
pub(crate) struct Statistics {
    clock: Clock,
    started_us: u64,
    tables: Mutex<Tables>,
    generation: AtomicU64,
    has_due: Notify,
}

impl Statistics {
    pub(crate) fn new(clock: Clock) -> Statistics {
        Statistics {
            started_us: clock.wall_micros(),
            clock,
            tables: Mutex::default(),
            generation: AtomicU64::new(0),
            has_due: Notify::new(),
        }
    }

    /// Returns a number that changes with each new summary.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Relaxed)
    }

    /// Returns the statistics of the table with this storage, unless it has no summary yet.
    pub(crate) fn of(
        &self,
        transaction: &KvTransaction,
        (database, storage): (&Database, StorageId),
        tier: ReadTier,
    ) -> Result<Option<TableStatistics>, KvError> {
        let now = self.clock.time_since_boot();
        if self.tables.lock().entry(storage).read_at.is_none_or(|read_at| now >= read_at + RECHECK_TIME) {
            self.load(transaction, storage, tier)?;
            self.update(database, storage, |entry| entry.read_at = Some(now));
        }
        let mut tables = self.tables.lock();
        let Entry { summary, changes, .. } = tables.entry(storage);
        Ok(summary
            .clone()
            .map(|known| TableStatistics { rows: known.rows + changes.growth as f64, summary: Some(known) }))
    }

    /// Returns the numbers of the table with this storage. Unlike [`Statistics::of`], it causes no new summary.
    pub(crate) fn counts(
        &self,
        transaction: &KvTransaction,
        storage: StorageId,
        tier: ReadTier,
    ) -> Result<TableCounts, KvError> {
        let now = self.clock.time_since_boot();
        if self
            .tables
            .lock()
            .entry(storage)
            .counted_at
            .is_none_or(|counted_at| now >= counted_at + RECHECK_TIME)
        {
            self.load(transaction, storage, tier)?;
            self.tables.lock().entry(storage).counted_at = Some(now);
        }
        let mut tables = self.tables.lock();
        let Entry { summary, changes, all_changes, .. } = tables.entry(storage);
        Ok(TableCounts {
            rows: summary.as_ref().map_or(0.0, |summary| summary.rows) + changes.growth as f64,
            summary_time_us: summary.as_ref().map(|summary| summary.time_us),
            changes: *all_changes,
            changed_since_summary: changes.changed,
        })
    }

    /// Takes the summaries that a transaction has made, and counts its changes after them. The background task stores the summaries.
    pub(crate) fn add_commit(
        &self,
        database: &Database,
        summaries: BTreeMap<StorageId, Arc<TableSummary>>,
        changes: BTreeMap<StorageId, RowChanges>,
    ) {
        for (storage, summary) in summaries {
            self.keep_if_newer(storage, summary);
            self.update(database, storage, |entry| {
                (entry.is_unstored, entry.changes) = (true, RowChanges::default())
            });
        }
        for (storage, changes) in changes {
            self.update(database, storage, |entry| {
                entry.changes.add(changes);
                entry.all_changes.add(changes);
            });
        }
    }

    /// Frees the memory for a dropped storage.
    pub(crate) fn forget(&self, storage: StorageId) {
        let mut tables = self.tables.lock();
        tables.due.remove(&storage);
        if let Some(entry) = tables.entries.remove(&storage) {
            let bytes = ENTRY_BYTES + entry.summary.map_or(0, |summary| summary.memory_bytes());
            tables.bytes = tables.bytes.saturating_sub(bytes);
        }
    }

    /// Lets all sessions make their plans again.
    pub(crate) fn outdate_plans(&self) {
        self.generation.fetch_add(1, Ordering::Relaxed);
    }

    /// Changes an entry, and passes its table to the background task if that has work for it.
    fn update(&self, database: &Database, storage: StorageId, change: impl FnOnce(&mut Entry)) {
        let mut tables = self.tables.lock();
        let entry = tables.entry(storage);
        change(entry);
        let due_us = if entry.is_unstored { Some(0) } else { entry.outdated_from_us(self.started_us) };
        if let Some(due_us) = due_us
            && !is_temporary(storage.owner)
            && tables.due.get(&storage).is_none_or(|(known_us, _)| *known_us != due_us)
        {
            tables.due.insert(storage, (due_us, database.clone()));
            self.has_due.notify_one();
        }
    }

    fn load(&self, transaction: &KvTransaction, storage: StorageId, tier: ReadTier) -> Result<(), KvError> {
        if let Some(stored) =
            transaction.get(&summary_key(storage), tier)?.and_then(|bytes| TableSummary::decode(&bytes))
        {
            self.keep_if_newer(storage, stored.into());
        }
        Ok(())
    }

    fn keep_if_newer(&self, storage: StorageId, summary: Arc<TableSummary>) {
        let (mut tables, bytes) = (self.tables.lock(), summary.memory_bytes());
        let entry = tables.entry(storage);
        if entry.summary.as_ref().is_none_or(|known| known.time_us < summary.time_us) {
            let replaced = entry.summary.replace(summary);
            // The changes before the first read of a stored summary are newer than that summary.
            if replaced.is_some() {
                entry.changes = RowChanges::default();
            }
            tables.bytes =
                (tables.bytes + bytes).saturating_sub(replaced.map_or(0, |old| old.memory_bytes()));
            self.outdate_plans();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_table_that_has_doubled_or_halved_is_summarized_within_a_minute() {
        let outdated_from_us = |rows: f64, changed: u64, growth: i64| {
            let summary = Some(Arc::new(TableSummary { time_us: 7, rows, columns: Vec::new() }));
            let changes = RowChanges { changed, inserted: 0, growth };
            Entry { summary, changes, ..Entry::default() }.outdated_from_us(0)
        };
        let later = Some(7 + MIN_AGE_US);

        assert_eq!(Entry::default().outdated_from_us(0), Some(0));
        assert_eq!(outdated_from_us(0.0, 49, 49), None);
        assert_eq!(outdated_from_us(0.0, 50, 50), Some(0));
        assert_eq!(outdated_from_us(1.0, 5000, 2), later);
        assert_eq!(outdated_from_us(1000.0, 149, 149), None);
        assert_eq!(outdated_from_us(1000.0, 150, 0), later);
        assert_eq!(outdated_from_us(1000.0, 999, 999), later);
        assert_eq!(outdated_from_us(1000.0, 1000, 1000), Some(0));
        assert_eq!(outdated_from_us(1000.0, 499, -499), later);
        assert_eq!(outdated_from_us(1000.0, 500, -500), Some(0));
    }
}
