//! Warns of large batches, as Cassandra does. Cassandra rejects batches of more than 50 KiB, but Holdfast does not need
//! this limit: it writes a batch as a single record of its log.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use core_types::{Cell, ColumnId, PartitionChange, TableId};

use super::keys::split_clustering;
use crate::{
    planner::BatchPlan,
    table_metadata::TableMetadata,
    types::{CqlType, Native, elements::value_of_key},
};

/// Size above which clients are warned of a batch, in bytes. This is Cassandra's default for
/// `batch_size_warn_threshold`.
const WARN_BYTES: usize = 5 << 10;
/// Size above which Cassandra rejects a batch, in bytes, with its default for `batch_size_fail_threshold`.
const FAIL_BYTES: usize = 50 << 10;

// The sizes of the parts of a change in Cassandra, without keys and values, in bytes.
const PARTITION: usize = 8;
const ROW: usize = 21;
const ROW_TTL: usize = 12;
const CELL: usize = 20;
const COLLECTION: usize = 12;

/// Returns the warning for a large batch that changes several partitions. `rows` contains the changes of each
/// partition.
pub(super) fn warning(
    plan: &BatchPlan,
    rows: &BTreeMap<(TableId, Bytes), Vec<PartitionChange>>,
) -> Option<String> {
    if rows.len() <= 1 || is_small(plan, rows) {
        return None;
    }
    let mut tables = BTreeMap::new();
    for statement in &plan.statements {
        tables.entry(statement.table_id).or_insert_with(|| WrittenTable::new(&statement.table));
    }
    let mut partitions = BTreeSet::new();
    let mut bytes = 0;
    for ((table, key), changes) in rows {
        let table = tables.get(table)?;
        // In Cassandra, one mutation changes the partitions with this key in all tables of the keyspace.
        partitions.insert((&table.metadata.keyspace, key));
        bytes += table.change_bytes(changes);
    }
    if partitions.len() <= 1 || bytes <= WARN_BYTES {
        return None;
    }
    let (threshold, end) = match bytes {
        ..=FAIL_BYTES => (WARN_BYTES, ""),
        _ => (FAIL_BYTES, " Cassandra would refuse it (see batch_size_fail_threshold)."),
    };
    let names: BTreeSet<String> = tables.values().map(|table| table.metadata.to_string()).collect();
    Some(format!(
        "Batch for [{}] is of size {bytes}, exceeding specified threshold of {threshold} by {}.{end}",
        Vec::from_iter(names).join(", "),
        bytes - threshold
    ))
}

/// Returns true if a batch is certainly too small for a warning. Most batches are, and this check is much faster than
/// computing their exact size.
fn is_small(plan: &BatchPlan, rows: &BTreeMap<(TableId, Bytes), Vec<PartitionChange>>) -> bool {
    // A clustering key is at least as long as its values, unless there are decimals, tuples or collections in it.
    let mut columns = plan.statements.iter().flat_map(|statement| statement.table.clustering());
    if !columns.all(|column| column.ty.native().is_some_and(|native| native != Native::Decimal)) {
        return false;
    }
    let mut bytes = rows.len() * (PARTITION + ROW);
    for change in rows.values().flatten() {
        bytes += ROW;
        if let PartitionChange::Row { clustering, cells, elements } = change {
            if !elements.is_empty() {
                return false;
            }
            bytes += clustering.len() + cells.iter().map(|(_, cell)| cell_bytes(cell)).sum::<usize>();
        }
    }
    bytes <= WARN_BYTES
}

struct WrittenTable<'a> {
    metadata: &'a TableMetadata,
    /// The types of the columns that consist of several cells.
    multi_cell: BTreeMap<ColumnId, &'a CqlType>,
}

impl<'a> WrittenTable<'a> {
    fn new(metadata: &'a TableMetadata) -> WrittenTable<'a> {
        let columns = metadata.columns.iter().filter(|column| column.is_multi_cell());
        WrittenTable { metadata, multi_cell: columns.map(|column| (column.id, &column.ty)).collect() }
    }

    /// Returns the size that Cassandra counts for the changes of a partition. The size is exact unless the changes
    /// write a cell several times or delete ranges of rows.
    fn change_bytes(&self, changes: &[PartitionChange]) -> usize {
        let mut rows = BTreeSet::new();
        // Cassandra always counts a static row.
        let mut bytes = PARTITION + ROW;
        for change in changes {
            let PartitionChange::Row { clustering, cells, elements } = change else {
                bytes += ROW;
                continue;
            };
            let is_static = self.metadata.has_static && clustering.is_empty();
            if !is_static && rows.insert(clustering) {
                let values = split_clustering(self.metadata.clustering(), clustering).unwrap_or_default();
                bytes += ROW + values.iter().map(Vec::len).sum::<usize>();
            }
            let elements = elements.iter().filter(|element| element.column.annotated().is_none());
            let mut collections: BTreeSet<ColumnId> =
                elements.clone().map(|element| element.column).collect();
            for (column, cell) in cells.iter().filter(|(column, _)| column.annotated().is_none()) {
                if *column == ColumnId::ROW_MARKER {
                    bytes += if cell.ttl_seconds > 0 { ROW_TTL } else { 0 };
                } else if self.multi_cell.contains_key(column) {
                    collections.insert(*column);
                } else {
                    bytes += cell_bytes(cell);
                }
            }
            bytes += COLLECTION * collections.len();
            for element in elements {
                let key = match self.multi_cell.get(&element.column) {
                    Some(ty @ (CqlType::Set(_) | CqlType::Map(..))) => value_of_key(ty, &element.key),
                    _ => None,
                };
                bytes += cell_bytes(&element.cell) + key.map_or(element.key.len(), |key| key.len());
            }
        }
        bytes
    }
}

fn cell_bytes(cell: &Cell) -> usize {
    CELL + cell.value.as_ref().map_or(0, Bytes::len)
}
