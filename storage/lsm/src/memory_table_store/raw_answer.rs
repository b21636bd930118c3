//! Builds the answers of raw reads: everything that is stored for the selected rows, including tombstones, as a list of
//! mutations.

use bytes::Bytes;
use core_types::{Mutation, PagePosition, PartitionChange, Slice, TableId};

use super::{
    partition::{MemoryRow, Partition},
    row_scan::MemoryRowSink,
};
use crate::{
    ReadSpec,
    page_limiter::{covered, row_bytes},
    tree::DeletionTime,
};

/// Clips a deletion of rows to the range that the page covers. Returns false if the deletion lies outside this range.
pub(crate) fn clip_deletion(
    change: &mut PartitionChange,
    reversed: bool,
    after: Option<&[u8]>,
    last: Option<&[u8]>,
) -> bool {
    let PartitionChange::DeleteRows { from, to, .. } = change else { return true };
    let slice = Slice { from: from.clone(), to: to.clone() };
    match covered(&[slice], reversed, after, last).pop() {
        Some(slice) => {
            (*from, *to) = (slice.from, slice.to);
            true
        }
        None => false,
    }
}

/// Collects the answer of a raw read: mutations with everything that is stored, including tombstones.
pub(crate) struct MemoryRawRead {
    table: TableId,
    mutations: Vec<Mutation>,
    /// Number of mutations when the page became full, and number of changes in the last mutation at that time.
    full: (usize, usize),
}

impl MemoryRawRead {
    pub(crate) fn new(table: TableId) -> MemoryRawRead {
        MemoryRawRead { table, mutations: Vec::new(), full: (0, 0) }
    }

    /// Returns the mutations of the page. `more` is the position after which the next page starts.
    pub(crate) fn into_mutations(mut self, spec: &ReadSpec, more: Option<&PagePosition>) -> Vec<Mutation> {
        let reversed = spec.is_reversed();
        for mutation in &mut self.mutations {
            let within = |position: Option<&'_ PagePosition>| {
                let position = position.filter(|position| position.key == mutation.key)?;
                position.clustering.clone()
            };
            let after = within(spec.after.as_ref());
            let last = within(more);
            mutation
                .changes
                .retain_mut(|change| clip_deletion(change, reversed, after.as_deref(), last.as_deref()));
        }
        self.mutations.retain(|mutation| !mutation.changes.is_empty());
        self.mutations
    }

    fn push(&mut self, clustering: &Bytes, row: &MemoryRow) {
        let changes =
            &mut self.mutations.last_mut().expect("`open` was called for the row's partition").changes;
        changes.push(PartitionChange::Row {
            clustering: clustering.clone(),
            cells: row.cells.clone(),
            elements: row.elements.clone(),
        });
    }
}

impl MemoryRowSink for MemoryRawRead {
    fn open(&mut self, partition: &Partition, slices: &[Slice]) {
        let mut changes = Vec::new();
        let DeletionTime { timestamp, died_at_seconds } = partition.deletion_time;
        if partition.deletion_time != DeletionTime::NONE {
            changes.push(PartitionChange::DeletePartition { timestamp, died_at_seconds });
        }
        changes.extend(slices.iter().flat_map(|slice| partition.ranges.within(&slice.from, &slice.to)));
        self.mutations.push(Mutation { table: self.table, key: partition.key.clone(), changes });
    }

    fn live(&mut self, _: &Partition, clustering: &Bytes, row: &MemoryRow) -> usize {
        self.push(clustering, row);
        row_bytes(clustering, &row.cells, &row.elements)
    }

    fn dead(&mut self, clustering: &Bytes, row: &MemoryRow) {
        self.push(clustering, row);
    }

    fn full(&mut self) {
        self.full = (self.mutations.len(), self.mutations.last().map_or(0, |last| last.changes.len()));
    }

    fn cut(&mut self) {
        self.mutations.truncate(self.full.0);
        if let Some(last) = self.mutations.last_mut() {
            last.changes.truncate(self.full.1);
        }
    }
}
