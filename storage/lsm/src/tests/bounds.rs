//! Tests keys that are too long, dropped tables, rejected batches, and the limits of pages.

use bytes::Bytes;
use core_types::{
    Cell, ColumnId, Element, Error, ErrorKind, GroupId, Lsn, MAX_CLUSTERING_KEY_BYTES,
    MAX_PARTITION_KEY_BYTES, Mutation, Page, PartitionChange, Selection, Slice, TableId, Token,
};
use runtime::Disk;

use crate::{
    MemoryTableStore, ReadSpec, TableStore,
    tree::{
        ReadTier, TreeError, TreeId, TreeSettings, TreeStats, WorkStatus, WriteBatch, decode_overwrite,
        encode_overwrite,
    },
};

const TABLE: TableId = TableId(1);

fn open(disk: &Disk) -> TableStore {
    TableStore::open(disk.clone(), TreeSettings::default()).unwrap()
}

fn put(key: &[u8], clustering: &[u8]) -> Mutation {
    let cells = vec![(ColumnId(1), Cell::live(5, Bytes::from_static(b"v")))];
    let clustering = Bytes::copy_from_slice(clustering);
    let change = PartitionChange::Row { clustering, cells, elements: Vec::new() };
    Mutation { table: TABLE, key: Bytes::copy_from_slice(key), changes: vec![change] }
}

fn delete_rows(from: &[u8], to: &[u8]) -> Mutation {
    let (from, to) = (Bytes::copy_from_slice(from), Some(Bytes::copy_from_slice(to)));
    let change = PartitionChange::delete_rows(from, to, 9);
    Mutation { table: TABLE, key: Bytes::from_static(b"k"), changes: vec![change] }
}

fn everything(tables: &TableStore) -> Page {
    let selection = Selection::Tokens { first: Token::MIN, last: Token::MAX };
    let spec = ReadSpec { selection, ..ReadSpec::partition(TABLE, Bytes::new(), 0) };
    tables.read(&spec, ReadTier::Disk).unwrap()
}

/// Flushes all memtables and runs all maintenance.
fn finish_work(tables: &TableStore, lsn: u64) {
    tables.lsm().request_flush(Lsn(lsn));
    while tables.lsm().run_maintenance(u64::MAX, &|_| None).unwrap() == WorkStatus::More {}
}

/// Keys of the maximum length are accepted, even if all their bytes must be escaped. A key that is longer by one byte
/// is rejected, together with its whole batch.
#[test]
fn keys_that_are_too_long_are_rejected() {
    let store = open(&Disk::in_memory());
    let (key, row) = (vec![0; MAX_PARTITION_KEY_BYTES], vec![0; MAX_CLUSTERING_KEY_BYTES]);
    let row_end = [&row[..], &[0]].concat();
    let longest = [put(&key, &row), delete_rows(&row, &row_end), delete_rows(b"", &row_end)];
    store.apply(Lsn(1), &longest).unwrap();
    let check = || {
        let spec = ReadSpec::partition(TABLE, key.clone().into(), 0);
        let page = store.read(&spec, ReadTier::Disk).unwrap();
        assert_eq!(page.partitions[0].rows[0].clustering, row);
    };
    check();
    finish_work(&store, 1);
    check();
    let longer = |bytes: &[u8]| [bytes, &[0]].concat();
    let too_long = [
        put(&longer(&key), b""),
        put(b"k", &longer(&row)),
        delete_rows(&longer(&row_end), b"\x01"),
        delete_rows(b"", &longer(&row_end)),
    ];
    for (nth, rejected) in too_long.into_iter().enumerate() {
        let error = store.apply(Lsn(2 + nth as u64), &[put(b"seen", b""), rejected]).unwrap_err();
        assert!(matches!(error, TreeError::TooLarge { .. }), "{error}");
        assert_eq!(Error::from(error).kind, ErrorKind::Invalid);
    }
    assert_eq!(everything(&store).partitions.len(), 1);
}

#[test]
fn a_dropped_table_stays_dropped() {
    let disk = Disk::in_memory();
    let store = open(&disk);
    store.apply(Lsn(1), &[put(b"k", b"")]).unwrap();
    store.apply(Lsn(2), &[Mutation { table: TableId(2), ..put(b"k", b"") }]).unwrap();
    assert_eq!(store.tables(), [TABLE, TableId(2)]);
    finish_work(&store, 2);
    let table_tree = TableStore::table_tree(TABLE);
    assert_eq!(store.lsm().tree_stats(table_tree).entries, 1);
    store.lsm().drop_tree(table_tree).unwrap();
    store.apply(Lsn(3), &[put(b"k", b"")]).unwrap();
    for store in [store, open(&disk)] {
        assert_eq!(store.tables(), [TableId(2)]);
        assert_eq!(everything(&store), Page::default());
        assert_eq!(store.lsm().tree_stats(table_tree), TreeStats::default());
    }
}

/// A table and the state of a state machine change in one batch, and their tree ids never collide.
#[test]
fn state_machines_have_separate_trees() {
    let store = open(&Disk::in_memory());
    let state_tree = TableStore::state_machine_tree(GroupId(TABLE.0), 0);
    assert_eq!((TableStore::table_of(state_tree), TableStore::table_tree(TABLE)), (None, TreeId(1)));
    for (group, generation) in [(0, 0), (1, 3), (TableStore::MAX_GROUPS - 1, TableStore::MAX_GENERATIONS - 1)]
    {
        let tree = TableStore::state_machine_tree(GroupId(group), generation);
        assert_eq!(TableStore::state_machine_of(tree), Some((GroupId(group), generation)));
        assert_eq!(TableStore::table_of(tree), None);
    }
    assert_eq!(TableStore::state_machine_of(TableStore::table_tree(TABLE)), None);
    // Companion tables, which hold Paxos states, have the highest bit of their id set.
    let companion = TableId(TABLE.0 | 1 << 63);
    assert_eq!(TableStore::table_of(TableStore::table_tree(companion)), Some(companion));
    let mut batch = WriteBatch::new();
    store.add_to_batch(&mut batch, &[put(b"k", b"")]).unwrap();
    batch.put(state_tree, "applied", encode_overwrite(Some(b"7")));
    store.lsm().apply(Lsn(1), batch).unwrap();
    assert_eq!(everything(&store).partitions.len(), 1);
    assert_eq!(store.tables(), [TABLE]);
    let value = store.lsm().get(state_tree, b"applied").unwrap().unwrap();
    assert_eq!(decode_overwrite(value).unwrap().as_deref(), Some(&b"7"[..]));
}

/// Changes without effect create neither a row nor a tree.
#[test]
fn changes_without_effect_create_nothing() {
    let store = open(&Disk::in_memory());
    let no_timestamp = core_types::MIN_TIMESTAMP;
    let element =
        Element { column: ColumnId(1), key: Bytes::new(), cell: Cell::live(no_timestamp, Bytes::new()) };
    let delete_to = |to, timestamp| {
        let (from, died_at_seconds) = (Bytes::new(), 7);
        PartitionChange::DeleteRows { from, to, timestamp, died_at_seconds }
    };
    let changes = vec![
        PartitionChange::Row { clustering: Bytes::new(), cells: vec![], elements: vec![] },
        PartitionChange::Row {
            clustering: Bytes::new(),
            cells: vec![(ColumnId(1), Cell::tombstone(no_timestamp))],
            elements: vec![element],
        },
        delete_to(None, no_timestamp),
        delete_to(Some(Bytes::new()), 5),
        PartitionChange::DeletePartition { timestamp: no_timestamp, died_at_seconds: 7 },
    ];
    let mutation = Mutation { table: TABLE, key: Bytes::from_static(b"k"), changes };
    store.apply(Lsn(1), &[mutation]).unwrap();
    assert_eq!(store.tables(), []);
    assert_eq!(store.lsm().applied_lsn(), Lsn(1));
}

/// A change may contain a column or an element twice, in any order. The version that supersedes the other is kept.
#[test]
fn a_change_may_list_cells_in_any_order_and_twice() {
    let store = open(&Disk::in_memory());
    let cell = |column, timestamp, value: &'static [u8]| {
        (ColumnId(column), Cell::live(timestamp, Bytes::from_static(value)))
    };
    let cells = vec![cell(2, 5, b"a"), cell(1, 5, b"b"), cell(2, 7, b"c"), cell(2, 6, b"d")];
    let element = |key: &'static [u8], timestamp| {
        let (column, cell) = cell(1, timestamp, b"e");
        Element { column, key: Bytes::from_static(key), cell }
    };
    // The own cell of column 1 removes the element `x`, which is not newer.
    let elements = vec![element(b"z", 6), element(b"y", 7), element(b"x", 5), element(b"z", 8)];
    let change = PartitionChange::Row { clustering: Bytes::new(), cells, elements };
    store.apply(Lsn(1), &[Mutation { changes: vec![change], ..put(b"k", b"") }]).unwrap();
    let slices = vec![Slice::row(Bytes::new())];
    let selection = Selection::Partition { key: Bytes::from_static(b"k"), slices, reversed: false };
    let spec = ReadSpec { selection, ..ReadSpec::partition(TABLE, Bytes::new(), 0) };
    let page = store.read(&spec, ReadTier::Disk).unwrap();
    assert_eq!(page.partitions[0].rows[0].cells, [cell(1, 5, b"b"), cell(2, 7, b"c")]);
    assert_eq!(page.partitions[0].rows[0].elements, [element(b"y", 7), element(b"z", 8)]);
}

/// If data has a correct checksum but is not a valid row, reads report corruption and name the tree.
#[test]
fn a_value_that_is_not_a_row_is_reported_as_corruption() {
    let store = open(&Disk::in_memory());
    let mut batch = WriteBatch::new();
    store.add_to_batch(&mut batch, &[put(b"k", b"")]).unwrap();
    batch.put(TableStore::table_tree(TABLE), "no key of a row", b"\x01\x05\0\0\0\0\0\0\0\0\0\0\0".to_vec());
    store.lsm().apply(Lsn(1), batch).unwrap();
    let selection = Selection::Tokens { first: Token::MIN, last: Token::MAX };
    let spec = ReadSpec { selection, ..ReadSpec::partition(TABLE, Bytes::new(), 0) };
    let error = store.read(&spec, ReadTier::Disk).unwrap_err();
    assert!(
        matches!(&error, TreeError::Corrupt(corruption) if corruption.tree == Some(TreeId(1))),
        "{error}"
    );
    assert_eq!(Error::from(error).kind, ErrorKind::Corrupt);
    // Other rows can still be read.
    let spec = ReadSpec::partition(TABLE, Bytes::from_static(b"k"), 0);
    assert_eq!(store.read(&spec, ReadTier::Disk).unwrap().partitions.len(), 1);
}

/// A partition may have more range tombstones than fit into an answer.
#[test]
fn a_raw_page_has_few_range_tombstones() {
    const RANGES: u16 = 600;
    let (store, key) = (open(&Disk::in_memory()), Bytes::from_static(b"k"));
    let range = |number: u16| {
        let [high, low] = number.to_be_bytes();
        delete_rows(&[high, low, 1], &[high, low, 2])
    };
    let deletions: Vec<Mutation> = (0..RANGES).map(range).collect();
    store.apply(Lsn(1), &deletions).unwrap();
    let everything = ReadSpec::partition(TABLE, key.clone(), 0);
    let expected = store.read_raw(&everything, ReadTier::Disk).unwrap().mutations;
    assert_eq!(expected[0].changes.len(), usize::from(RANGES));
    let partition =
        |reversed| Selection::Partition { key: key.clone(), slices: vec![Slice::all()], reversed };
    let tokens = Selection::Tokens { first: Token::MIN, last: Token::MAX };
    for selection in [partition(false), partition(true), tokens] {
        let mut gathered = MemoryTableStore::new();
        let mut next = Some(ReadSpec { selection, scan_rows: 20, ..everything.clone() });
        while let Some(spec) = next.take() {
            let page = store.read_raw(&spec, ReadTier::Disk).unwrap();
            assert!(page.mutations.iter().all(|mutation| mutation.changes.len() <= 21));
            page.mutations.iter().for_each(|mutation| gathered.apply(mutation));
            next = page.resume_from.map(|more| ReadSpec { after: Some(more), ..spec });
        }
        assert_eq!(gathered.read_raw(&everything).mutations, expected);
    }
}

/// Expired values do not count for the size of a page, but raw answers contain them.
#[test]
fn a_page_ends_after_some_megabytes_of_expired_values() {
    let store = open(&Disk::in_memory());
    for row in 0..8_u8 {
        let value = Some(vec![row; 1 << 20].into());
        let cell = Cell { timestamp: 5, ttl_seconds: 1, expires_at_seconds: 10, value };
        let change = PartitionChange::Row {
            clustering: vec![row].into(),
            cells: vec![(ColumnId(1), cell)],
            elements: Vec::new(),
        };
        let mutation = Mutation { changes: vec![change], ..put(b"k", b"") };
        store.apply(Lsn(u64::from(row) + 1), &[mutation]).unwrap();
    }
    let everything = ReadSpec::partition(TABLE, Bytes::from_static(b"k"), 20);
    let limited = ReadSpec { limit_bytes: 1 << 20, ..everything.clone() };
    let rows = |spec: &ReadSpec| {
        let page = store.read_raw(spec, ReadTier::Disk).unwrap();
        (page.mutations[0].changes.len(), page.resume_from.is_some())
    };
    assert_eq!((rows(&everything), rows(&limited)), ((8, false), (5, true)));
    assert!(store.read(&limited, ReadTier::Disk).unwrap().resume_from.is_some());
}
