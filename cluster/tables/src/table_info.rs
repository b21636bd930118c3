//! Derives from the schema what requests and maintenance need to know about each table, and defines the hidden tables.

use std::{borrow::Cow, collections::BTreeMap, sync::Arc};

use api::{Consistency, ReplicationFactors, Ring, RingRange, Schema, Table};
use core_types::{ColumnId, Error, ErrorKind, MAX_TOKEN, NodeId, TableId, token_of};

/// Properties of a table or index, as needed for requests and for maintenance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableInfo {
    /// Numbers of replicas. While the owners change, these are the numbers before the change.
    pub factors: ReplicationFactors,
    /// Numbers of replicas after the change of the owners that is in progress.
    pub new_factors: Option<ReplicationFactors>,
    /// True if some rows have several owners, or if the owners are changing.
    pub has_replicas: bool,
    pub deletions_kept_seconds: u64,
    /// Columns that were removed from the table, ascending. Reads must ignore their cells.
    pub dropped_columns: Arc<[ColumnId]>,
    /// Nodes that store the rows.
    pub ring: Arc<Ring>,
    /// True if this node is the only owner of all rows.
    pub is_only_here: bool,
    /// Table to which the index belongs. `None` if this is not an index.
    pub index_of: Option<TableId>,
    pub has_indexes: bool,
}

impl TableInfo {
    /// Returns whether a read at this level needs a single answer, from any owner that has all rows.
    pub(crate) fn needs_one(&self, level: Consistency) -> bool {
        let is_lowest = matches!(level, Consistency::Any | Consistency::One | Consistency::LocalOne);
        is_lowest || self.ring.change.is_none() && level.required(self.factors.total) == 1
    }
}

/// Returns the range that contains a partition, with its owners. The entries of an index are on all nodes that store
/// rows of the table.
pub(crate) fn range_of<'i>(info: &'i TableInfo, key: &[u8]) -> Cow<'i, RingRange> {
    match info.index_of {
        Some(_) => Cow::Owned(RingRange::new(MAX_TOKEN, info.ring.regions.keys().copied().collect())),
        None => Cow::Borrowed(info.ring.range_of(token_of(key))),
    }
}

/// Returns the error for a request to a table that was dropped or truncated.
pub(crate) fn table_dropped() -> Error {
    Error::not_found("the table does not exist any more")
}

/// Returns the error for a request to a node that does not store the rows.
pub fn rows_moved() -> Error {
    Error::new(ErrorKind::Moved, "other nodes store these rows now")
}

/// Default time for which a table keeps its tombstones, in seconds. A tombstone is needed until all replicas have it,
/// and until no writes with older timestamps can arrive. The value is the default of Cassandra's `gc_grace_seconds`.
const DELETIONS_KEPT_SECONDS: u64 = 864_000;

/// Returns the properties of every table, every index and the batch log. An index stores its entries as rows.
/// `local` is this node.
pub(crate) fn tables_of(schema: &Schema, local: NodeId) -> BTreeMap<TableId, Arc<TableInfo>> {
    let mut infos = BTreeMap::from([(BATCH_LOG, Arc::new(batch_log_info(local)))]);
    for keyspace in schema.keyspaces.values() {
        let ring = &keyspace.ring;
        let is_changing = ring.change.is_some() || !ring.former_owners.is_empty();
        let of_keyspace = TableInfo {
            factors: ReplicationFactors::of(&ring.replication),
            new_factors: ring.change.as_ref().map(|change| ReplicationFactors::of(&change.replication)),
            has_replicas: is_changing || ring.ranges.iter().any(|range| range.owners.len() > 1),
            deletions_kept_seconds: 0,
            dropped_columns: Arc::default(),
            ring: ring.clone(),
            is_only_here: ring.has_only(local),
            index_of: None,
            has_indexes: false,
        };
        for table in keyspace.tables.values() {
            let of_table = TableInfo {
                deletions_kept_seconds: deletions_kept_seconds(table),
                dropped_columns: dropped_columns(table),
                has_indexes: !table.indexes.is_empty(),
                ..of_keyspace.clone()
            };
            infos.insert(table.id, Arc::new(of_table));
            // An index may purge deletions at once: queries find out which entries are outdated. A deletion that is
            // kept for longer than those of the table could even hide an entry that the table needs again.
            let of_index = Arc::new(TableInfo { index_of: Some(table.id), ..of_keyspace.clone() });
            infos.extend(table.indexes.iter().map(|index| (index.id, of_index.clone())));
        }
    }
    infos
}

fn deletions_kept_seconds(table: &Table) -> u64 {
    let kept = table.options.get("gc_grace_seconds").and_then(|kept| kept.parse().ok());
    kept.unwrap_or(DELETIONS_KEPT_SECONDS)
}

/// Returns the ids of the columns that were removed from a table, ascending.
fn dropped_columns(table: &Table) -> Arc<[ColumnId]> {
    let mut ids: Vec<ColumnId> = table.dropped_columns.iter().map(|dropped| dropped.column.id).collect();
    ids.sort_unstable();
    ids.into()
}

// Hidden tables.

/// Table with the records of unfinished batches. The catalog assigns ascending ids from 1 on, and will never reach this
/// one.
pub const BATCH_LOG: TableId = TableId(1 << 61);
/// Time for which the deletions of records are kept, in seconds. A record that arrives even later is written again,
/// which does no harm.
const BATCH_DELETIONS_KEPT_SECONDS: u64 = 60;

/// Returns the properties of the table [`BATCH_LOG`]. On every node, it is like a table that only this node stores.
pub(crate) fn batch_log_info(local: NodeId) -> TableInfo {
    TableInfo {
        factors: ReplicationFactors { total: 1, ..ReplicationFactors::default() },
        new_factors: None,
        has_replicas: false,
        deletions_kept_seconds: BATCH_DELETIONS_KEPT_SECONDS,
        dropped_columns: Arc::default(),
        ring: Arc::new(Ring::of_one(local, String::new())),
        is_only_here: true,
        index_of: None,
        has_indexes: false,
    }
}

/// Bit that marks the id of a table with acceptor states. The other bits are the id of its data table. The catalog
/// assigns ascending table ids from 1 on, and will never reach this bit.
const ACCEPTOR_TABLE_BIT: u64 = 1 << 63;

/// Returns the table with the acceptor states of `table`.
pub fn acceptor_table(table: TableId) -> TableId {
    TableId(table.0 | ACCEPTOR_TABLE_BIT)
}

/// Returns the data table that belongs to `table`. If `table` is itself a data table, returns `table`.
pub fn data_table(table: TableId) -> TableId {
    TableId(table.0 & !ACCEPTOR_TABLE_BIT)
}
