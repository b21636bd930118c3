//! [`TableStore`] stores the tables of a node in LSM trees.

use std::{ops::RangeInclusive, sync::Arc};

use core_types::{GroupId, Lsn, Mutation, Page, Selection, TableId, Token, token_of};
use runtime::Disk;

use super::{
    live_rows::LiveRows,
    mutation,
    raw_read::{self, RawRead},
    row_key::key_range,
    row_merge::RowMerge,
    row_scan::RowScan,
};
use crate::{
    RawPage, ReadSpec,
    tree::{
        LsmStore, MergeOperator, MergeOperators, Overwrite, ReadTier, ReadView, TreeError, TreeId,
        TreeSettings, WriteBatch, overlap,
    },
};

/// Bit that is set in the [`TreeId`] of a state machine's tree, and not set for a table.
const MACHINE: u64 = 1 << 62;
/// Number of bits for the Raft group's id in the [`TreeId`] of a state machine's tree. The bits above contain the
/// generation.
const GROUP_BITS: u32 = 40;

/// The tables of one disk, each in an LSM tree of its own. Clones share the same store.
///
/// State machines keep their state in other trees of the same [`LsmStore`], so one write batch can change both tables
/// and state machines. Use [`TableStore::lsm`] to read and write these trees.
#[derive(Clone, Debug)]
pub struct TableStore {
    lsm: LsmStore,
    tokens: fn(&[u8]) -> Token,
}

impl TableStore {
    /// Opens the tables of a disk, or creates an empty store. See [`LsmStore::open`] for details and errors.
    /// Afterwards, the caller must replay the WAL records that SSTs do not contain yet.
    pub fn open(disk: Disk, settings: TreeSettings) -> Result<TableStore, TreeError> {
        TableStore::with(disk, settings, token_of)
    }

    /// Works like [`TableStore::open`], but does not change the disk: see [`LsmStore::load`].
    pub fn load(disk: Disk, settings: TreeSettings) -> Result<TableStore, TreeError> {
        Ok(TableStore { lsm: LsmStore::load(disk, settings, Arc::new(merge_operator_of))?, tokens: token_of })
    }

    pub(crate) fn with(
        disk: Disk,
        settings: TreeSettings,
        tokens: fn(&[u8]) -> Token,
    ) -> Result<TableStore, TreeError> {
        let merge_operators: MergeOperators = Arc::new(merge_operator_of);
        Ok(TableStore { lsm: LsmStore::open(disk, settings, merge_operators)?, tokens })
    }

    /// Returns the LSM store that holds the trees. Use it for maintenance, for LSNs, and for the trees of state
    /// machines.
    pub fn lsm(&self) -> &LsmStore {
        &self.lsm
    }

    /// Merges mutations into their tables, as one atomic batch. The first mutation of a table creates the table. A
    /// table that has already received `lsn` or a later LSN skips its part of the batch. Mutations of dropped tables
    /// are ignored, and so are cells and deletions with the minimum timestamp.
    ///
    /// # Errors
    /// The same as for [`LsmStore::apply`]. In addition, [`TreeError::TooLarge`] if a key exceeds
    /// [`core_types::MAX_PARTITION_KEY_BYTES`] or [`core_types::MAX_CLUSTERING_KEY_BYTES`]. After an error, no part of
    /// the batch has been applied.
    pub fn apply(&self, lsn: Lsn, mutations: &[Mutation]) -> Result<(), TreeError> {
        let mut batch = WriteBatch::new();
        self.add_to_batch(&mut batch, mutations)?;
        self.lsm.apply(lsn, batch)
    }

    /// Adds mutations to a batch that also changes other trees, for [`LsmStore::apply`].
    ///
    /// # Errors
    /// [`TreeError::TooLarge`] if a key is too long. In this case, the batch must not be applied.
    pub(crate) fn add_to_batch(
        &self,
        batch: &mut WriteBatch,
        mutations: &[Mutation],
    ) -> Result<(), TreeError> {
        mutations.iter().try_for_each(|mutation| {
            mutation::add(
                batch,
                TableStore::table_tree(mutation.table),
                (self.tokens)(&mutation.key),
                mutation,
            )
        })
    }

    /// Reads live rows. A missing table is treated as empty. Each page is a consistent snapshot.
    ///
    /// # Errors
    /// [`TreeError::WouldBlock`] only with [`ReadTier::Memory`]: repeat the read with [`ReadTier::Disk`].
    /// [`TreeError::Corrupt`] and [`TreeError::Disk`] if an SST cannot be read.
    /// [`TreeError::Withheld`] if the selection contains a withheld token.
    pub fn read(&self, spec: &ReadSpec, tier: ReadTier) -> Result<Page, TreeError> {
        let Some(view) = self.view_for(spec)? else { return Ok(Page::default()) };
        let mut row_scan = RowScan::new(&view, spec, tier, self.tokens, LiveRows::new(spec));
        row_scan.run()?;
        Ok(Page {
            partitions: row_scan.sink.partitions,
            resume_from: row_scan.pager.resume_from,
            scanned_rows: row_scan.pager.scanned_rows,
            scanned_bytes: row_scan.pager.scanned_bytes,
        })
    }

    /// Reads everything that is stored for the selected rows, including tombstones and expired cells. The result is a
    /// list of mutations that would recreate this data.
    /// [`MemoryTableStore::read_raw`](crate::MemoryTableStore::read_raw) describes the answer in detail. Data that
    /// compaction has purged is missing.
    ///
    /// # Errors
    /// The same as for [`TableStore::read`].
    pub fn read_raw(&self, spec: &ReadSpec, tier: ReadTier) -> Result<RawPage, TreeError> {
        let Some(view) = self.view_for(spec)? else { return Ok(RawPage::default()) };
        let mut row_scan = RowScan::new(&view, spec, tier, self.tokens, RawRead::new(spec));
        row_scan.run()?;
        raw_read::complete(row_scan)
    }

    /// Begins to remove everything that a table stores now under these tokens, also deletions. What is written after
    /// this call is kept. After it has determined what the table stores, this function calls `confirm`. If the result
    /// is false, it removes nothing and returns false. See [`LsmStore::remove_keys`] for details.
    ///
    /// Reads may still find removed rows until [`TableStore::is_removing_tokens`] returns false. If the process ends
    /// before, the call must be repeated.
    pub fn remove_tokens(
        &self,
        table: TableId,
        ranges: &[RangeInclusive<Token>],
        confirm: impl FnOnce() -> bool,
    ) -> bool {
        self.lsm.remove_keys(TableStore::table_tree(table), ranges.iter().map(key_range).collect(), confirm)
    }

    /// Returns whether a table may still contain rows that [`TableStore::remove_tokens`] removes.
    pub fn is_removing_tokens(&self, table: TableId) -> bool {
        self.lsm.is_removing_keys(TableStore::table_tree(table))
    }

    /// Returns all tables that have been written to and not dropped, ascending.
    pub fn tables(&self) -> Vec<TableId> {
        self.lsm.trees().into_iter().filter_map(TableStore::table_of).collect()
    }

    /// Returns the tree that holds a table's rows.
    pub fn table_tree(table: TableId) -> TreeId {
        TreeId(table.0)
    }

    /// Returns the tree that holds a state machine's durable state. A replica that installs a Raft snapshot stores the
    /// new state in the tree of the next generation.
    ///
    /// # Panics
    /// If `group` is not below [`TableStore::MAX_GROUPS`], or `generation` not below [`TableStore::MAX_GENERATIONS`].
    pub fn state_machine_tree(group: GroupId, generation: u64) -> TreeId {
        assert!(
            group.0 < TableStore::MAX_GROUPS && generation < TableStore::MAX_GENERATIONS,
            "the Raft group's id or the generation is too large for a tree id"
        );
        TreeId(MACHINE | generation << GROUP_BITS | group.0)
    }

    /// Upper bound of group ids, exclusive.
    pub const MAX_GROUPS: u64 = 1 << GROUP_BITS;
    /// Upper bound of generations, exclusive.
    pub const MAX_GENERATIONS: u64 = MACHINE >> GROUP_BITS;

    /// Returns the Raft group and the generation of the state machine whose state is in `tree`. Returns `None` if the
    /// tree belongs to a table.
    pub fn state_machine_of(tree: TreeId) -> Option<(GroupId, u64)> {
        let id = tree.0 ^ MACHINE;
        (id < tree.0).then_some((GroupId(id % TableStore::MAX_GROUPS), id >> GROUP_BITS))
    }

    /// Returns the table whose rows are in `tree`, or `None` if the tree belongs to a state machine.
    pub fn table_of(tree: TreeId) -> Option<TableId> {
        (tree.0 & MACHINE == 0).then_some(TableId(tree.0))
    }

    fn view_for(&self, spec: &ReadSpec) -> Result<Option<ReadView>, TreeError> {
        self.view_of_tokens(spec.table, || match &spec.selection {
            Selection::Partition { key, .. } => (self.tokens)(key)..=(self.tokens)(key),
            Selection::Tokens { first, last } => {
                spec.after.as_ref().map_or(*first, |after| (self.tokens)(&after.key).max(*first))..=*last
            }
        })
    }

    /// Returns a view in which rows may be read, unless one of their tokens is withheld.
    pub(super) fn view_of_tokens(
        &self,
        table: TableId,
        tokens: impl Fn() -> RangeInclusive<Token>,
    ) -> Result<Option<ReadView>, TreeError> {
        let Some(view) = self.view(table) else { return Ok(None) };
        let is_withheld = view.super_version.withheld.iter().any(|(from, to)| {
            let (first, end) = key_range(&tokens());
            overlap((from, to.as_deref()), (&first, end.as_deref()))
        });
        if is_withheld { Err(TreeError::Withheld) } else { Ok(Some(view)) }
    }

    pub(super) fn view(&self, table: TableId) -> Option<ReadView> {
        self.lsm.inner.view(TableStore::table_tree(table), None)
    }
}

/// Returns the merge operator for the values of a tree.
fn merge_operator_of(tree: TreeId) -> Arc<dyn MergeOperator> {
    match TableStore::table_of(tree) {
        Some(_) => Arc::new(RowMerge),
        None => Arc::new(Overwrite),
    }
}
