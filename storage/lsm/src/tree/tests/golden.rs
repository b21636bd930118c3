//! Checks that the file format stays the same, by comparison with LSM stores of version 4 in `fixtures`.

use bytes::Bytes;
use core_types::{Cell, Lsn};
use runtime::Disk;

use super::{model::merge_operators, program::finish_work};
use crate::tree::{Compression, LsmStore, TreeId, TreeSettings, WriteBatch, encode_cell};

const TREE: TreeId = TreeId(1);

/// An SST and the manifest that lists it.
struct Fixture {
    compression: Compression,
    block_bytes: usize,
    file: &'static [u8],
    manifest: &'static [u8],
}

const PLAIN: Fixture = Fixture {
    compression: Compression::None,
    // With such small blocks, the B-tree has four levels.
    block_bytes: 64,
    file: include_bytes!("../../../fixtures/version-4-plain.tree"),
    manifest: include_bytes!("../../../fixtures/version-4-plain.manifest"),
};
const LZ4: Fixture = Fixture {
    compression: Compression::Lz4,
    block_bytes: 256,
    file: include_bytes!("../../../fixtures/version-4-lz4.tree"),
    manifest: include_bytes!("../../../fixtures/version-4-lz4.manifest"),
};
const ZSTD: Fixture = Fixture {
    compression: Compression::Zstd { level: 3 },
    block_bytes: 256,
    file: include_bytes!("../../../fixtures/version-4-zstd.tree"),
    manifest: include_bytes!("../../../fixtures/version-4-zstd.manifest"),
};

/// Returns what a reader of the fixtures must see. A range deletion hides the keys from `key 05` to `key 09`.
fn expected() -> Vec<(Bytes, Bytes)> {
    let row = |n: i64| (Bytes::from(format!("key {n:02}")), encode_cell(&cell(n)));
    (0..40).filter(|n| !(5..10).contains(n)).map(row).collect()
}

fn cell(n: i64) -> Cell {
    let mut cell = Cell::live(n, Bytes::from(format!("value {n}")));
    match n % 10 {
        1 => cell = Cell::tombstone(n),
        2 => (cell.ttl_seconds, cell.expires_at_seconds) = (60, 1000),
        _ => {}
    }
    cell
}

fn write(compression: Compression, block_bytes: usize) -> Disk {
    let disk = Disk::in_memory();
    let settings = TreeSettings { block_bytes, compression, ..TreeSettings::default() };
    let lsm = LsmStore::open(disk.clone(), settings, merge_operators()).unwrap();
    for n in 0..40 {
        let mut batch = WriteBatch::new();
        batch.put(TREE, format!("key {n:02}"), encode_cell(&cell(n)));
        lsm.apply(Lsn(1 + n as u64), batch).unwrap();
    }
    let mut batch = WriteBatch::new();
    batch.delete_range(TREE, "key 05", Some("key 10".into()), 50);
    batch.delete_range(TREE, "z", None, -7);
    lsm.apply(Lsn(300), batch).unwrap();
    lsm.request_flush(Lsn(300));
    finish_work(&lsm, None).unwrap();
    disk
}

/// Writes the fixtures of a new format version. Do not run this function for a released version.
#[test]
#[ignore = "not a test: replaces the fixtures"]
fn record() {
    for (name, fixture) in [("plain", PLAIN), ("lz4", LZ4), ("zstd", ZSTD)] {
        let disk = write(fixture.compression, fixture.block_bytes);
        for (from, to) in [("tree/00000001.tree", "tree"), ("tree/MANIFEST", "manifest")] {
            let path = format!("{}/fixtures/version-4-{name}.{to}", env!("CARGO_MANIFEST_DIR"));
            std::fs::write(path, bytes_of(&disk, from)).unwrap();
        }
    }
}

fn bytes_of(disk: &Disk, name: &str) -> Vec<u8> {
    disk.read(name, 1 << 20).unwrap()
}

#[test]
fn version_4_can_be_read() {
    for fixture in [PLAIN, LZ4, ZSTD] {
        let disk = Disk::in_memory();
        disk.make_folder("tree").unwrap();
        disk.replace_atomically("tree/00000001.tree", fixture.file).unwrap();
        disk.replace_atomically("tree/MANIFEST", fixture.manifest).unwrap();
        let lsm = LsmStore::open(disk, TreeSettings::default(), merge_operators()).unwrap();
        assert_eq!(lsm.verify(), []);
        assert_eq!(lsm.flushed_lsn(), Lsn(300));
        let rows: Vec<_> = lsm.scan(TREE, "", None, false).unwrap().map(Result::unwrap).collect();
        assert_eq!(rows, expected());
        for (key, value) in expected() {
            assert_eq!(lsm.get(TREE, &key).unwrap(), Some(value));
        }
    }
}

#[test]
fn writing_produces_version_4() {
    const CHANGED: &str = "the file format has changed: increase the format version and add fixtures for it";
    let disk = write(PLAIN.compression, PLAIN.block_bytes);
    assert_eq!(disk.list("tree").unwrap(), ["00000001.tree", "MANIFEST"]);
    assert_eq!(bytes_of(&disk, "tree/00000001.tree"), PLAIN.file, "{CHANGED}");
    assert_eq!(bytes_of(&disk, "tree/MANIFEST"), PLAIN.manifest, "{CHANGED}");
    // A new version of a compressor may compress differently, but it must still decompress old blocks.
    let plain = compacted_bytes(Compression::None, 256);
    for fixture in [LZ4, ZSTD] {
        assert!(compacted_bytes(fixture.compression, fixture.block_bytes) < plain);
    }
}

/// Returns the size of the SST that a compaction writes. Flushes do not compress.
fn compacted_bytes(compression: Compression, block_bytes: usize) -> usize {
    let disk = write(compression, block_bytes);
    let settings = TreeSettings { block_bytes, compression, ..TreeSettings::default() };
    let lsm = LsmStore::open(disk.clone(), settings, merge_operators()).unwrap();
    lsm.request_full_compaction(TREE);
    finish_work(&lsm, None).unwrap();
    bytes_of(&disk, "tree/00000002.tree").len()
}
