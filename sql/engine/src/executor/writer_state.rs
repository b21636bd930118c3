//! Holds the state that the statements of one transaction share, beside the changes in `kv`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use runtime::{Entropy, sync::Mutex};

use super::{Rare, etcd_rows::EtcdReads, store::RowIds};
use crate::{
    exported_snapshots::Export,
    limits::{QueryMemory, Reservation},
    schema::StorageId,
    statistics::{RowChanges, TableSummary},
    system::SessionState,
};

/// Holds the state that the writes of one transaction share.
pub(crate) struct WriterState {
    /// Draws the [id](WriterState::id) at its first use, because most queries need none.
    id: OnceLock<u64>,
    entropy: Entropy,
    pub(super) row_ids: RowIds,
    /// Counts the changed rows of each table for the statistics, also those that a rollback to a savepoint has undone.
    pub(crate) row_changes: BTreeMap<StorageId, RowChanges>,
    /// `true` if the transaction locks the keys that it reads.
    pub(crate) locks_reads: bool,
    /// The number that `txid_current` has returned.
    pub(super) number: Option<i64>,
    /// Accounts for the transaction's changes.
    pub(super) memory: Reservation,
    pub(crate) rare: Rare<RareWriterState>,
}

/// Holds what a transaction needs for schema changes, commit timestamps, etcd and exported snapshots.
#[derive(Default)]
pub(crate) struct RareWriterState {
    /// The storage that this transaction has created. Nobody else can see its rows, so they need no locks.
    pub(super) created: BTreeSet<StorageId>,
    /// Lists the dropped storages of tables and indexes. The commit removes their statistics from memory.
    pub(crate) dropped: BTreeSet<StorageId>,
    /// The summaries that `ANALYZE` has made. Others get them after the commit.
    pub(crate) summaries: BTreeMap<StorageId, Arc<TableSummary>>,
    /// The reads of `etcd.kv`, and their memory.
    pub(crate) etcd_reads: Mutex<(EtcdReads, Option<Reservation>)>,
    /// The keys of the rows that have had a placeholder for the commit timestamp, by the OID of their table.
    pub(crate) pending_rows: BTreeMap<u32, BTreeSet<Vec<u8>>>,
    /// The snapshot that the transaction has exported last, with its timestamp.
    pub(super) export: Mutex<Option<(u64, Export)>>,
}

impl WriterState {
    pub(crate) fn new(state: &SessionState, memory: &QueryMemory) -> WriterState {
        WriterState {
            id: OnceLock::new(),
            entropy: state.entropy.clone(),
            row_ids: RowIds::default(),
            row_changes: BTreeMap::new(),
            locks_reads: false,
            number: None,
            memory: memory.reservation(),
            rare: Rare::default(),
        }
    }

    /// Returns a random number, which makes the transaction's row ids and reference keys unique.
    pub(super) fn id(&self) -> u64 {
        *self.id.get_or_init(|| self.entropy.id())
    }

    pub(super) fn has_created(&self, storage: StorageId) -> bool {
        self.rare.get().is_some_and(|rare| rare.created.contains(&storage))
    }

    /// Lists the OIDs of the tables in which a row has had a placeholder for the commit timestamp.
    pub(crate) fn pending_tables(&self) -> impl Iterator<Item = u32> {
        self.rare.get().into_iter().flat_map(|rare| rare.pending_rows.keys().copied())
    }

    pub(crate) fn has_pending_rows(&self) -> bool {
        self.pending_tables().next().is_some()
    }

    pub(crate) fn has_read_etcd(&self) -> bool {
        self.rare.get().is_some_and(|rare| !rare.etcd_reads.lock().0.conditions.is_empty())
    }

    /// Adds the counts of a complete statement to those of the transaction.
    pub(crate) fn add_row_changes(&mut self, all: BTreeMap<StorageId, RowChanges>) {
        if self.row_changes.is_empty() {
            self.row_changes = all;
            return;
        }
        for (storage, changes) in all {
            self.row_changes.entry(storage).or_default().add(changes);
        }
    }
}
