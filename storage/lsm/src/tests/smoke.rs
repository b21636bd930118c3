//! Reads tables while another thread writes them: each page contains whole mutations and is consistent.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use bytes::Bytes;
use core_types::{Cell, ColumnId, Lsn, Mutation, Page, PartitionChange, Selection, TableId, Token};
use runtime::Disk;

use super::subject::tiny;
use crate::{
    ReadSpec, TableStore,
    tree::{ReadTier, TreeError},
};

const TABLE: TableId = TableId(1);
const PARTITIONS: u64 = 50;

fn key(number: u64) -> Bytes {
    Bytes::copy_from_slice(&(number % PARTITIONS).to_be_bytes())
}

/// Returns a mutation that writes `number` to two rows of one partition.
fn mutation(number: u64) -> Mutation {
    let row = |clustering: &'static [u8]| PartitionChange::Row {
        clustering: Bytes::from_static(clustering),
        cells: vec![(ColumnId(1), Cell::live(number as i64, number.to_be_bytes().to_vec().into()))],
        elements: Vec::new(),
    };
    Mutation { table: TABLE, key: key(number), changes: vec![row(b"a"), row(b"b")] }
}

/// Returns the numbers in a page, one for each partition. Checks that both rows of a partition have the same number.
fn numbers(page: &Page) -> Vec<u64> {
    let number = |rows: &[core_types::Row]| {
        let values: Vec<_> = rows.iter().map(|row| row.cells[0].1.value.clone().unwrap()).collect();
        assert_eq!(values.len(), 2);
        assert_eq!(values[0], values[1]);
        u64::from_be_bytes(values[0][..].try_into().unwrap())
    };
    page.partitions.iter().map(|partition| number(&partition.rows)).collect()
}

fn check(mutations: u64, apply: impl Fn(&Mutation, u64), read: impl Fn(&ReadSpec) -> Page + Sync) {
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        for reader in 0..3 {
            let (read, stop) = (&read, &stop);
            scope.spawn(move || {
                let mut pages = 0u64;
                while !stop.load(Ordering::Relaxed) || pages < 100 {
                    let mut spec = ReadSpec::partition(TABLE, key(pages), 0);
                    if reader == 0 {
                        spec.selection = Selection::Tokens { first: Token::MIN, last: Token::MAX };
                    }
                    let numbers = numbers(&read(&spec));
                    // The writer visits the partitions in turn. So in a consistent page, all numbers belong to the last
                    // `PARTITIONS` writes.
                    let latest = numbers.iter().max().copied().unwrap_or(0);
                    assert!(numbers.iter().all(|number| number + PARTITIONS > latest), "{numbers:?}");
                    pages += 1;
                }
            });
        }
        (0..mutations).for_each(|number| apply(&mutation(number), number));
        stop.store(true, Ordering::Relaxed);
    });
}

/// Flushes and compactions run while other threads read.
#[test]
#[ignore = "cargo xtask test --long models"]
fn table_store_readers_see_whole_mutations() {
    let tables = TableStore::open(Disk::in_memory(), tiny()).unwrap();
    let apply = |mutation: &Mutation, number: u64| {
        tables.apply(Lsn(number + 1), std::slice::from_ref(mutation)).unwrap();
        tables.lsm().run_maintenance(2000, &|_| None).unwrap();
    };
    let read = |spec: &ReadSpec| match tables.read(spec, ReadTier::Memory) {
        Err(TreeError::WouldBlock) => tables.read(spec, ReadTier::Disk).unwrap(),
        page => page.unwrap(),
    };
    check(3_000, apply, read);
    let everything = Selection::Tokens { first: Token::MIN, last: Token::MAX };
    let spec = ReadSpec { selection: everything, ..ReadSpec::partition(TABLE, Bytes::new(), 0) };
    let mut last = numbers(&tables.read(&spec, ReadTier::Disk).unwrap());
    last.sort_unstable();
    assert_eq!(last, (3_000 - PARTITIONS..3_000).collect::<Vec<_>>());
    assert!(tables.lsm().tree_stats(TableStore::table_tree(TABLE)).files > 0);
}
