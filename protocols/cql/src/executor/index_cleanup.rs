//! Removes outdated parts of index entries that queries have found. An entry consists of copied cells and hints, which
//! [`super::index_entries`] describes.
//!
//! A removal must not hide an entry that is needed later. The next write may have any timestamp, because clients choose
//! the timestamps. So the removal of a copied cell must not win against a later version of this cell that would win in
//! the table:
//!
//! - If the table has a newer cell in this place, all versions with the copy's timestamp have lost. Then a tombstone
//!   removes the copy.
//! - Otherwise the cell was deleted, or a version that has expired replaced it. At the same timestamp, a version that
//!   expires later would still win. So the copy is replaced by one that has already expired. If the copy itself
//!   expires, nothing is done.
//!
//! A hint is removed only after an hour. So hints that are written at the time of the removal have later timestamps and
//! remain, even if the clocks of the nodes differ.
//!
//! A query may have read the row from a node that has missed a change. So before an entry is removed, the row is read
//! again, from all nodes that store it.
//!
//! An entry contains its value, which no query may ever search again. So [`clean_indexes`] checks all entries.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use api::{Consistency, ReadRequest, Row, Selection, Slice, future_of};
use bytes::Bytes;
use core_types::{Cell, Element, Error, ErrorKind, Mutation, PartitionChange, TableId};
use runtime::sync::MutexGuard;

use super::{
    Executor,
    batch::write_together,
    index_entries::{HINT, entries_key},
    index_key,
    read::{STEP_BYTES, STEP_ROWS},
    row_projection::cell,
};
use crate::{
    messages::Caller,
    table_metadata::{IndexMetadata, TableMetadata},
    types::MICROS_PER_SECOND,
};

/// Time for which hints are kept, in microseconds.
const HINT_MICROS: i64 = 3_600 * MICROS_PER_SECOND;
/// Time after which all index searches that were running on other nodes have ended. A search reads entries for at most
/// 10 s ([`COLLECTION_LIMIT`](super::index_read::COLLECTION_LIMIT)), and its last read takes at most 5 s.
const SEARCH_ELSEWHERE: Duration = Duration::from_secs(20);
/// Pause between two pages of [`clean_indexes`], which leaves time for clients.
const PAGE_PAUSE: Duration = Duration::from_millis(50);

/// An entry that seems to be outdated.
pub(super) struct OutdatedEntry {
    pub(super) entry: Row,
    /// The row to which the entry refers. If it refers to a partition, all rows of this partition.
    pub(super) source: Selection,
}

/// Returns a change that removes the outdated parts of an entry, or `None` if nothing can be removed. `stored` is the
/// row to which the entry refers, or `None` if it does not exist. It must have been read after the entry.
pub(super) fn removal(entry: &Row, stored: Option<&Row>, now_micros: i64) -> Option<PartitionChange> {
    let mut cells = Vec::new();
    for (column, copy) in &entry.cells {
        let removed = if *column == HINT {
            let is_old = copy.timestamp < now_micros.saturating_sub(HINT_MICROS);
            (is_old && stored.is_none()).then(|| Cell::tombstone(copy.timestamp))
        } else {
            without(copy, stored.and_then(|row| cell(&row.cells, *column)))
        };
        cells.extend(removed.map(|cell| (*column, cell)));
    }
    let mut elements = Vec::new();
    for copy in &entry.elements {
        let current = stored.and_then(|row| same_element(&row.elements, copy));
        let removed = without(&copy.cell, current.map(|element| &element.cell));
        elements.extend(removed.map(|cell| Element { cell, ..copy.clone() }));
    }
    let is_empty = cells.is_empty() && elements.is_empty();
    (!is_empty).then(|| PartitionChange::Row { clustering: entry.clustering.clone(), cells, elements })
}

/// Returns the cell that removes a copied cell from its entry, or `None` if the copy must remain. `current` is the live
/// cell that the table has in the same place.
fn without(copy: &Cell, current: Option<&Cell>) -> Option<Cell> {
    match current {
        Some(current) if current.timestamp > copy.timestamp => Some(Cell::tombstone(copy.timestamp)),
        None if copy.expires_at_seconds == 0 => Some(Cell {
            timestamp: copy.timestamp,
            ttl_seconds: 1,
            expires_at_seconds: 1,
            value: Some(Bytes::new()),
        }),
        _ => None,
    }
}

/// Returns the element with the same column and key. `elements` must be in ascending order.
fn same_element<'r>(elements: &'r [Element], wanted: &Element) -> Option<&'r Element> {
    let wanted = (wanted.column, &wanted.key);
    let found = elements.binary_search_by(|element| (element.column, &element.key).cmp(&wanted));
    Some(&elements[found.ok()?])
}

/// Removes outdated entries of an index in the background. Does nothing if other entries of the index are still being
/// removed, because a later query finds the outdated entries again.
pub(super) fn start(
    executor: &Arc<Executor>,
    metadata: &Arc<TableMetadata>,
    index: &IndexMetadata,
    outdated: Vec<OutdatedEntry>,
) {
    if outdated.is_empty() || !cleaned_indexes(executor).insert(index.id) {
        return;
    }
    let (executor, metadata, index) = (executor.clone(), metadata.clone(), index.clone());
    runtime::task::spawn(async move {
        if let Err(cause) = remove(&executor, &metadata, &index, outdated).await {
            tracing::debug!("outdated index entries remain: {cause}");
        }
        cleaned_indexes(&executor).remove(&index.id);
    });
}

fn cleaned_indexes(executor: &Executor) -> MutexGuard<'_, BTreeSet<TableId>> {
    executor.cleaned_indexes.lock()
}

/// Removes the outdated entries of all indexes. Only the first node of each keyspace does this, for all of its nodes.
pub(crate) async fn clean_indexes(executor: &Executor) {
    let schema = executor.store.catalog.schema();
    let local = executor.store.catalog.cluster().local;
    let ids: Vec<TableId> = {
        let own =
            schema.keyspaces.values().filter(|keyspace| keyspace.ring.regions.keys().min() == Some(&local));
        let tables = own.flat_map(|keyspace| keyspace.tables.values());
        tables.filter(|table| !table.indexes.is_empty()).map(|table| table.id).collect()
    };
    for id in ids {
        let Ok(Some(metadata)) = executor.metadata_cache.find(&executor.store.catalog.schema(), id) else {
            continue;
        };
        for index in &metadata.indexes {
            match clean_index(executor, &metadata, index).await {
                Ok(()) | Err(Error { kind: ErrorKind::NotFound, .. }) => {}
                Err(cause) => tracing::warn!("deleted values may remain in an index of {metadata}: {cause}"),
            }
        }
    }
}

async fn clean_index(
    executor: &Executor,
    metadata: &TableMetadata,
    index: &IndexMetadata,
) -> Result<(), Error> {
    let partition =
        |key: Bytes, slice: Slice| Selection::Partition { key, slices: vec![slice], reversed: false };
    let with_source = |entry: Row| {
        let (key, clustering) = index_key::row_at(index_key::split_entry_key(&entry.clustering)?.1)?;
        let slice = if index.column < metadata.partition_len { Slice::all() } else { Slice::row(clustering) };
        Some(OutdatedEntry { entry, source: partition(key, slice) })
    };
    let mut after = None;
    let mut outcome = Ok(());
    loop {
        let read = ReadRequest {
            table: index.id,
            selection: partition(entries_key(), Slice::all()),
            after,
            columns: None,
            limit_rows: STEP_ROWS,
            limit_bytes: STEP_BYTES,
            now_seconds: executor.now_seconds(),
            consistency: if is_only_here(executor, metadata) { Consistency::One } else { Consistency::All },
        };
        let page = executor.read_page(read, metadata, &Caller::node()).await?;
        let entries =
            page.partitions.into_iter().flat_map(|found| found.rows).filter_map(with_source).collect();
        // A page that fails must not keep the later ones from being cleaned.
        outcome = remove(executor, metadata, index, entries).await.and(outcome);
        after = page.resume_from;
        if after.is_none() {
            return outcome;
        }
        runtime::time::sleep(PAGE_PAUSE).await;
    }
}

fn is_only_here(executor: &Executor, metadata: &TableMetadata) -> bool {
    let (schema, local) = (executor.store.catalog.schema(), executor.store.catalog.cluster().local);
    schema.keyspaces.get(&*metadata.keyspace).is_some_and(|keyspace| keyspace.ring.has_only(local))
}

async fn remove(
    executor: &Executor,
    metadata: &TableMetadata,
    index: &IndexMetadata,
    outdated: Vec<OutdatedEntry>,
) -> Result<(), Error> {
    let is_only_here = is_only_here(executor, metadata);
    // The client whose query has found the entries may not be allowed to write.
    let caller = Caller::node();
    // A row that has expired only by a wrong clock will return, and needs its entry then.
    let now_micros = executor.clock.expiry().micros() as i64;
    let mut changes = Vec::new();
    for OutdatedEntry { entry, source } in outdated {
        let read = ReadRequest {
            table: metadata.id.unwrap_or_default(),
            selection: source,
            after: None,
            columns: None,
            limit_rows: 1,
            limit_bytes: usize::MAX,
            now_seconds: u32::try_from(now_micros / MICROS_PER_SECOND).unwrap_or(u32::MAX),
            // The replication factor may be higher than the number of nodes. ALL would then always fail.
            consistency: if is_only_here { Consistency::One } else { Consistency::All },
        };
        let page = match executor.read_page(read, metadata, &caller).await {
            Ok(page) => page,
            // A node with the row is down.
            Err(Error { kind: ErrorKind::Unavailable { .. }, .. }) => continue,
            Err(cause) => return Err(cause),
        };
        let stored = page.partitions.first().and_then(|partition| partition.rows.first());
        // Without a row, the store may have reached its limit for one request.
        if stored.is_some() || page.resume_from.is_none() {
            changes.extend(removal(&entry, stored, now_micros));
        }
    }
    if changes.is_empty() {
        return Ok(());
    }
    if index.has_range_searches(metadata) {
        // A running search may have passed the position of a row's new entry before this entry was written. Such a
        // search needs the old entry, so wait until the search has ended.
        executor.range_searches.wait_for_earlier().await;
        if !is_only_here {
            runtime::time::sleep(SEARCH_ELSEWHERE).await;
        }
    }
    let mutation = Mutation { table: index.id, key: entries_key(), changes };
    future_of(|done| write_together(executor, vec![mutation], Consistency::One, false, &caller, done)).await
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn version() -> impl Strategy<Value = Cell> {
        (0i64..3, 0u32..4, prop::option::of(0u8..2)).prop_map(|(timestamp, expires, value)| Cell {
            timestamp,
            ttl_seconds: expires,
            expires_at_seconds: if expires == 0 { 0 } else { 10 + expires },
            value: value.map(|value| Bytes::copy_from_slice(&[value])),
        })
    }

    /// Returns the cell that wins.
    fn merged<'c>(cells: impl Iterator<Item = &'c Cell>) -> Option<Cell> {
        cells.cloned().reduce(|winner, cell| if cell.supersedes(&winner) { cell } else { winner })
    }

    /// Returns the entry's copy for the value 1, from the versions of the indexed cell.
    fn copies(versions: &[Cell]) -> Vec<Cell> {
        let with_value = versions.iter().filter(|cell| cell.value.as_deref() == Some(&[1][..]));
        with_value.map(|cell| Cell { value: Some(Bytes::new()), ..cell.clone() }).collect()
    }

    #[test]
    fn a_full_disk_takes_a_removal() {
        let copy = Cell { timestamp: 1, ttl_seconds: 0, expires_at_seconds: 0, value: Some(Bytes::new()) };
        let adds_data = |cell| {
            let change = PartitionChange::Row {
                clustering: Bytes::new(),
                cells: vec![(HINT, cell)],
                elements: Vec::new(),
            };
            Mutation { table: TableId(1), key: Bytes::new(), changes: vec![change] }.adds_data()
        };
        assert!(!adds_data(without(&copy, None).expect("the copy has an entry")) && adds_data(copy));
    }

    proptest! {
        /// Tests that a removal never hides an entry that later writes need, whatever their timestamps are.
        #[test]
        fn a_row_has_its_entry_also_after_removals(
            before in prop::collection::vec(version(), 1..5),
            after in prop::collection::vec(version(), 0..4),
            now in 9u32..15,
            later in 0u32..4,
        ) {
            let mut index = copies(&before);
            let current = merged(before.iter()).filter(|cell| cell.is_live(now));
            if let Some(copy) = merged(index.iter()).filter(|cell| cell.is_live(now)) {
                index.extend(without(&copy, current.as_ref()));
            }
            index.extend(copies(&after));
            let current = merged(before.iter().chain(&after)).filter(|cell| cell.is_live(now + later));
            if current.is_some_and(|cell| cell.value.as_deref() == Some(&[1][..])) {
                prop_assert!(merged(index.iter()).is_some_and(|copy| copy.is_live(now + later)));
            }
        }
    }
}
