//! [`MemoryTableStore`] stores tables in memory.

use std::{cmp::Ordering, collections::BTreeMap, ops::ControlFlow};

use bytes::Bytes;
use core_types::{Mutation, Page, PartitionRows, Row, Selection, Slice, TableId, Token, token_of};

use super::{
    partition::{MemoryRow, Partition},
    raw_answer::MemoryRawRead,
    row_scan::{MemoryRowScan, MemoryRowSink},
};
use crate::{RawPage, ReadSpec, page_limiter::add_row};

/// Tables in memory, in which a coordinator merges the raw answers of several replicas (see
/// [`merge_answers`](crate::merge_answers)).
#[derive(Debug)]
pub struct MemoryTableStore {
    /// Partitions by table, token and partition key.
    partitions: BTreeMap<(TableId, Token, Bytes), Partition>,
    tokens: fn(&[u8]) -> Token,
}

impl Default for MemoryTableStore {
    fn default() -> MemoryTableStore {
        MemoryTableStore::new()
    }
}

impl MemoryTableStore {
    /// Creates an empty store.
    pub fn new() -> MemoryTableStore {
        MemoryTableStore::with(token_of)
    }

    pub(crate) fn with(tokens: fn(&[u8]) -> Token) -> MemoryTableStore {
        MemoryTableStore { partitions: BTreeMap::new(), tokens }
    }

    /// Merges a mutation into its table. Applying the same mutation again has no effect.
    pub fn apply(&mut self, mutation: &Mutation) {
        let key = &mutation.key;
        let position = (mutation.table, (self.tokens)(key), key.clone());
        let partition = self.partitions.entry(position).or_insert_with(|| Partition::new(key.clone()));
        mutation.changes.iter().for_each(|change| partition.apply(change));
    }

    /// Reads live rows. A missing table is treated as empty.
    pub fn read(&self, spec: &ReadSpec) -> Page {
        let mut row_scan = MemoryRowScan::new(spec, MemoryLiveRows { spec, partitions: Vec::new() });
        // The result is not needed: the page limiter has recorded whether the scan has reached a limit.
        let _ended = self.scan(&mut row_scan);
        Page {
            partitions: row_scan.sink.partitions,
            resume_from: row_scan.pager.resume_from,
            scanned_rows: row_scan.pager.scanned_rows,
            scanned_bytes: row_scan.pager.scanned_bytes,
        }
    }

    /// Reads everything that is stored for the selected rows, including tombstones and expired cells. The result is a
    /// list of mutations that would recreate this data.
    ///
    /// This answer is meant for a coordinator that reads from several replicas. The coordinator calls
    /// [`merge_answers`](crate::merge_answers), which returns the result for the client, and the mutations that bring
    /// stale replicas up to date.
    ///
    /// The answer does not depend on the order of the writes, so equal answers mean equal replicas. The answer contains
    /// all columns, even if `spec` selects only some. The limits of rows and bytes count live rows only. Deletions of
    /// row ranges are clipped to the rows that the page covers, but the deletion of a whole partition is always
    /// included.
    pub fn read_raw(&self, spec: &ReadSpec) -> RawPage {
        let mut row_scan = MemoryRowScan::new(spec, MemoryRawRead::new(spec.table));
        let _ended = self.scan(&mut row_scan);
        RawPage {
            mutations: row_scan.sink.into_mutations(spec, row_scan.pager.resume_from.as_ref()),
            resume_from: row_scan.pager.resume_from,
            scanned_rows: row_scan.pager.scanned_rows,
            scanned_bytes: row_scan.pager.scanned_bytes,
            purged_before_seconds: 0,
        }
    }

    /// Returns the parts of `mutations` that this store does not contain. The mutations must come from a raw read of a
    /// store that contains everything that this store contains.
    pub(crate) fn not_stored(&self, mutations: &[Mutation]) -> Vec<Mutation> {
        let missing = mutations.iter().map(|Mutation { table, key, changes }| {
            let empty = Partition::new(key.clone());
            let stored = self.partitions.get(&(*table, (self.tokens)(key), key.clone())).unwrap_or(&empty);
            let changes = changes.iter().flat_map(|change| stored.not_stored(change)).collect();
            Mutation { table: *table, key: key.clone(), changes }
        });
        missing.filter(|mutation| !mutation.changes.is_empty()).collect()
    }

    fn scan<S: MemoryRowSink>(&self, row_scan: &mut MemoryRowScan<'_, S>) -> ControlFlow<()> {
        let spec = row_scan.spec;
        let all_rows = [Slice::all()];
        let (first, last, wanted, slices, reversed) = match &spec.selection {
            Selection::Partition { key, slices, reversed } => {
                let token = (self.tokens)(key);
                (token, token, Some(key), &slices[..], *reversed)
            }
            Selection::Tokens { first, last } => (*first, *last, None, &all_rows[..], false),
        };
        let previous_end = spec.after.as_ref().map(|position| ((self.tokens)(&position.key), position));
        let first = previous_end.map_or(first, |(token, _)| first.max(token));
        for ((table, token, key), partition) in self.partitions.range((spec.table, first, Bytes::new())..) {
            if (*table, *token) > (spec.table, last) {
                break;
            }
            if wanted.is_some_and(|wanted| wanted != key) {
                continue;
            }
            let mut after = None;
            if let Some((end_token, position)) = previous_end {
                match ((*token, key).cmp(&(end_token, &position.key)), &position.clustering) {
                    (Ordering::Greater, _) => {}
                    (Ordering::Equal, Some(clustering)) => after = Some(clustering.as_ref()),
                    (Ordering::Equal, None) | (Ordering::Less, _) => continue,
                }
            }
            row_scan.partition(partition, slices, reversed, after)?;
        }
        ControlFlow::Continue(())
    }
}

/// Collects the rows of a page for a client: their live cells, in the requested columns.
struct MemoryLiveRows<'a> {
    spec: &'a ReadSpec,
    partitions: Vec<PartitionRows>,
}

impl MemoryRowSink for MemoryLiveRows<'_> {
    fn open(&mut self, _: &Partition, _: &[Slice]) {}

    fn live(&mut self, partition: &Partition, clustering: &Bytes, row: &MemoryRow) -> usize {
        let cells = row.cells.clone();
        let elements = row.elements.clone();
        let mut row = Row { clustering: clustering.clone(), cells, elements };
        self.spec.retain_returned(&mut row);
        add_row(&mut self.partitions, &partition.key, row)
    }

    fn dead(&mut self, _: &Bytes, _: &MemoryRow) {}

    fn full(&mut self) {}

    /// Does nothing, because rows without live cells are never added.
    fn cut(&mut self) {}
}
