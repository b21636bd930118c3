//! Estimates the size of a table, and its number of partitions in ranges of tokens.
//!
//! The rows are not read. Tokens are hashes, so the partitions are evenly distributed over them. The estimate relies on
//! this:
//!
//! - The size of an SST's prefix filter shows how many partitions the SST contains. A range has the same share of these
//!   partitions as of the SST's tokens.
//! - In memtables, the first partitions of a range are counted. If there are more, the result is extrapolated.
//!
//! A partition is counted in each sorted run that has some of its rows, and once for all memtables. So the result is
//! too high if partitions are written over a long time. Deleted partitions count until compaction purges them.

use std::ops::RangeInclusive;

use core_types::{MAX_TOKEN, TableId, TableSize, Token};

use super::{
    TableStore,
    row_key::{first_key, key_after, partition_of, token_of_key},
    row_scan::damaged,
};
use crate::tree::{ReadTier, ReadView, SstKeys, TreeError, TreeId};

/// Number of partitions that are counted in the memtables for each range. With 100, the error of an extrapolated result
/// is about 10 %.
const COUNTED: u32 = 100;

impl TableStore {
    /// Estimates the size of a table, and its number of partitions in each of `ranges`. A missing table is treated as
    /// empty. The top of this file describes how large the error may be.
    ///
    /// # Errors
    /// The same as for [`TableStore::read`].
    pub fn estimate_size(
        &self,
        table: TableId,
        ranges: &[RangeInclusive<Token>],
        tier: ReadTier,
    ) -> Result<TableSize, TreeError> {
        let Some(view) = self.view(table) else {
            return Ok(TableSize { partitions: vec![0; ranges.len()], ..TableSize::default() });
        };
        let ssts = if ranges.is_empty() { Vec::new() } else { view.sst_keys(tier)? };
        let partitions = ranges.iter().map(|range| {
            let on_disk: f64 = ssts.iter().map(|sst| partitions_on_disk(sst, range)).sum();
            Ok((partitions_in_memory(&view, range)? + on_disk).round() as u64)
        });
        Ok(TableSize {
            partitions: partitions.collect::<Result<_, TreeError>>()?,
            memory_bytes: view.memory_bytes(),
            disk_bytes: view.disk_bytes(),
        })
    }

    /// Returns the bytes that each tree has in SSTs and in memtables.
    pub fn tree_sizes(&self) -> impl Iterator<Item = (TreeId, u64)> {
        let size_of = |tree| {
            self.lsm().inner.view(tree, None).map(|view| (tree, view.disk_bytes() + view.memory_bytes()))
        };
        self.lsm().trees().into_iter().filter_map(size_of)
    }

    /// Returns the number of rows in the SSTs of a table, and how many of them are dead at the time `now_seconds`, in
    /// seconds since 1970. Dead rows are deletions, and the rows of SSTs in which everything has expired. A row counts
    /// once for each SST that contains a part of it. Deletions of several rows do not count.
    pub fn rows_on_disk(&self, table: TableId, now_seconds: u32) -> (u64, u64) {
        self.view(table).map_or((0, 0), |view| view.values_on_disk(now_seconds))
    }
}

fn partitions_on_disk(sst: &SstKeys, range: &RangeInclusive<Token>) -> f64 {
    let tokens = token_of_key(&sst.from)..=sst.to.as_ref().map_or(MAX_TOKEN, |to| token_of_key(to));
    let common = *tokens.start().max(range.start())..=*tokens.end().min(range.end());
    // Small filters have a minimum size, so they do not show that there is only one partition.
    let partitions = if tokens.start() == tokens.end() { 1 } else { sst.prefixes };
    partitions as f64 * width(&common) / width(&tokens)
}

fn partitions_in_memory(view: &ReadView, range: &RangeInclusive<Token>) -> Result<f64, TreeError> {
    let mut from = first_key(*range.start());
    let to = key_after(*range.end());
    let mut count = 0;
    while let Some(key) = view.first_key_in_memory(&from, to.as_deref()) {
        count += 1;
        if count == COUNTED {
            let counted = *range.start()..=token_of_key(&key);
            return Ok(f64::from(count) * width(range) / width(&counted));
        }
        from = partition_of(&key).map_err(|error| damaged(view, error))?.0.end();
    }
    Ok(f64::from(count))
}

/// Returns the number of tokens in a range.
fn width(range: &RangeInclusive<Token>) -> f64 {
    (i128::from(*range.end()) - i128::from(*range.start()) + 1).max(0) as f64
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use bytes::Bytes;
    use core_types::{Cell, ColumnId, Lsn, MIN_TOKEN, Mutation, PartitionChange, token_of};
    use runtime::Disk;

    use super::*;
    use crate::tree::TreeSettings;

    const TABLE: TableId = TableId(1);
    /// Two ranges that cover the ring.
    const RANGES: [RangeInclusive<Token>; 2] = [MIN_TOKEN..=-1, 0..=MAX_TOKEN];

    fn key(number: u32) -> Bytes {
        Bytes::copy_from_slice(&number.to_be_bytes())
    }

    /// Returns a store that has partitions with two rows each.
    fn store(partitions: u32) -> TableStore {
        let store = TableStore::open(Disk::in_memory(), TreeSettings::default()).unwrap();
        let row = |clustering: &'static [u8]| PartitionChange::Row {
            clustering: Bytes::from_static(clustering),
            cells: vec![(ColumnId(1), Cell::live(1, Bytes::from_static(b"value")))],
            elements: Vec::new(),
        };
        for number in 0..partitions {
            let mutation = Mutation { table: TABLE, key: key(number), changes: vec![row(b"a"), row(b"b")] };
            store.apply(Lsn(u64::from(number) + 1), &[mutation]).unwrap();
        }
        store
    }

    fn flush(store: &TableStore, last: u32) {
        store.lsm().request_flush(Lsn(u64::from(last)));
        while store.lsm().run_maintenance(u64::MAX, &|_| None).unwrap() == crate::tree::WorkStatus::More {}
    }

    /// Returns how many of the first partitions are in each range.
    fn exact(partitions: u32) -> [u64; 2] {
        let tokens: Vec<Token> = (0..partitions).map(|number| token_of(&key(number))).collect();
        RANGES.map(|range| tokens.iter().filter(|token| range.contains(token)).count() as u64)
    }

    #[test]
    fn few_partitions_in_memory_are_counted() {
        let size = store(50).estimate_size(TABLE, &RANGES, ReadTier::Memory).unwrap();
        assert_eq!(size.partitions, exact(50));
        assert!(size.memory_bytes > 0 && size.disk_bytes == 0);
    }

    #[test]
    fn many_partitions_are_estimated_in_memory_and_on_disk() {
        const PARTITIONS: u32 = 20_000;
        let store = store(PARTITIONS);
        let check = |tolerated: f64| {
            let size = store.estimate_size(TABLE, &RANGES, ReadTier::Disk).unwrap();
            for (estimate, exact) in size.partitions.iter().zip(exact(PARTITIONS)) {
                let error = (*estimate as f64 / exact as f64 - 1.0).abs();
                assert!(error < tolerated, "{estimate} instead of {exact}");
            }
            size
        };
        check(0.4);
        flush(&store, PARTITIONS);
        let size = check(0.05);
        assert!(size.memory_bytes == 0 && size.disk_bytes > 0);
    }

    #[test]
    fn deleted_and_expired_rows_on_disk_are_dead() {
        let store = TableStore::open(Disk::in_memory(), TreeSettings::default()).unwrap();
        let write = |number: u32, cell: Cell| {
            let cells = vec![(ColumnId(1), cell)];
            let row = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
            let mutation = Mutation { table: TABLE, key: key(number), changes: vec![row] };
            store.apply(Lsn(u64::from(number)), &[mutation]).unwrap();
        };
        let expiring = || Cell { ttl_seconds: 10, expires_at_seconds: 50, ..Cell::live(1, Bytes::new()) };
        write(1, Cell::live(1, Bytes::new()));
        write(2, Cell::tombstone(1));
        write(3, expiring());
        flush(&store, 3);
        // Everything in the second SST expires.
        write(4, expiring());
        flush(&store, 4);
        assert_eq!([49, 50].map(|now_seconds| store.rows_on_disk(TABLE, now_seconds)), [(4, 1), (4, 2)]);
    }

    #[test]
    fn a_single_partition_and_a_missing_table_are_recognized() {
        let store = store(1);
        flush(&store, 1);
        assert_eq!(store.estimate_size(TABLE, &RANGES, ReadTier::Disk).unwrap().partitions, exact(1));
        let missing = store.estimate_size(TableId(2), &RANGES, ReadTier::Memory).unwrap();
        assert_eq!(missing, TableSize { partitions: vec![0, 0], ..TableSize::default() });
    }
}
