//! [`Manifest`] lists the live SSTs of an LSM store, and the LSN up to which each tree is flushed.
//!
//! The manifest is one small file that is replaced as a whole at each change. Other LSM trees append edits to their
//! manifest, which makes each change cheaper. But then, a flipped bit in the last edit cannot be distinguished from an
//! incomplete write at a power failure. The store would ignore this edit, and might silently lose a flush after which
//! the WAL was truncated. A single file with one checksum is either valid or corrupt. With 100 bytes per SST, a change
//! writes 150 KB for 100 GB of data.
//!
//! ```text
//!      0   8  magic "HOLDMANI"
//!      8   4  version u32, 4
//!     12   4  lower half of the checksum of bytes 0..12; bytes 0..16 have the same meaning in every version
//!     16   8  id of the next file u64
//!     24   8  highest sequence number in SSTs u64
//!          n  number of dropped trees varint | (tree u64)...
//!          n  number of trees varint | tree...
//!          n  withheld...                                           only while damaged rows are being repaired
//!   last   8  checksum of all bytes before
//!
//! tree = tree u64 | flushed LSN varint | number of runs varint | run...                  newest first
//! run  = level u8 | number of SSTs varint | SST...                                       ascending
//! SST  = id varint | bytes varint | entries varint | lowest timestamp i64 | highest timestamp i64
//!      | tombstones varint | time when the last tombstone died u32 | time when the last value expires u32
//!      | flags u8 (1 has range tombstones, 2 has `to`) | from | to, if flag 2 is set     length varint, bytes
//! withheld = tree u64 | from | has `to` u8 | to                                          ascending
//! ```

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, checksum};
use runtime::{Disk, DiskError};

use super::{
    Corruption, TreeError, TreeId,
    format::{FOLDER, VERSION},
    key_removal::KeyRange,
    sst_reader::{DroppableStats, SstMeta},
};

/// Name of the manifest, with its directory.
pub const NAME: &str = "tree/MANIFEST";
/// Maximum size of a manifest, enough for ten million SSTs.
const MAX_BYTES: u64 = 1 << 30;
const MAGIC: [u8; 8] = *b"HOLDMANI";

/// Contents of the manifest.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Manifest {
    pub(crate) next_file: u64,
    /// Highest sequence number of a batch in SSTs.
    pub(crate) sequence: u64,
    pub(crate) dropped: BTreeSet<TreeId>,
    pub(crate) trees: BTreeMap<TreeId, TreeRecord>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct TreeRecord {
    /// SSTs contain all changes of the tree up to this LSN.
    pub(crate) flushed_lsn: u64,
    /// Sorted runs, newest first.
    pub(crate) runs: Vec<RunRecord>,
    /// Keys that must not be read: see [`super::damage`].
    pub(crate) withheld: Vec<KeyRange>,
}

/// A sorted run: SSTs that do not overlap, in ascending order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RunRecord {
    pub(crate) level: u8,
    pub(crate) files: Vec<SstMeta>,
}

impl Manifest {
    /// Creates the manifest of a store without trees.
    pub(crate) fn new() -> Manifest {
        Manifest { next_file: 1, sequence: 0, dropped: BTreeSet::new(), trees: BTreeMap::new() }
    }

    /// Reads the manifest. Returns `None` if this disk never had an LSM store.
    pub(crate) fn load(disk: &Disk) -> Result<Option<Manifest>, TreeError> {
        let bytes = match disk.read(NAME, MAX_BYTES) {
            Ok(bytes) => bytes,
            Err(DiskError::NotFound { .. }) => {
                let files = match disk.list(FOLDER) {
                    Err(DiskError::NotFound { .. }) => Vec::new(),
                    files => files?,
                };
                if files.iter().any(|name| name.ends_with(".tree")) {
                    return Err(damaged("it is missing, but there are SSTs"));
                }
                return Ok(None);
            }
            Err(error) => return Err(error.into()),
        };
        Manifest::decode(&bytes).map(Some)
    }

    /// Writes the manifest durably. After a power failure, the disk has either the previous manifest or this one.
    pub(crate) fn store(&self, disk: &Disk) -> Result<(), DiskError> {
        disk.replace_atomically(NAME, &self.encode())
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::new();
        out.raw(&MAGIC);
        out.u32(VERSION);
        out.u32(checksum(&[&MAGIC, &VERSION.to_le_bytes()]) as u32);
        out.u64(self.next_file);
        out.u64(self.sequence);
        out.varint(self.dropped.len() as u64);
        for tree in &self.dropped {
            out.u64(tree.0);
        }
        out.varint(self.trees.len() as u64);
        for (tree, record) in &self.trees {
            out.u64(tree.0);
            out.varint(record.flushed_lsn);
            out.varint(record.runs.len() as u64);
            for run in &record.runs {
                out.u8(run.level);
                out.varint(run.files.len() as u64);
                for file in &run.files {
                    put_file(&mut out, file);
                }
            }
        }
        for (tree, record) in &self.trees {
            for (from, to) in &record.withheld {
                out.u64(tree.0);
                out.bytes(from);
                out.option(to.as_ref(), |out, to| out.bytes(to));
            }
        }
        let mut bytes = out.into_vec();
        let check = checksum(&[&bytes]);
        bytes.extend_from_slice(&check.to_le_bytes());
        bytes
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Manifest, TreeError> {
        const HEAD: usize = 16;
        if bytes.len() < HEAD + 8 || bytes[..8] != MAGIC {
            return Err(damaged("it is not a manifest"));
        }
        let mut head = Decoder::new(&bytes[8..HEAD]);
        let (version, check) = match (head.u32("version"), head.u32("version")) {
            (Ok(version), Ok(check)) => (version, check),
            _ => return Err(damaged("it is not a manifest")),
        };
        if check != checksum(&[&bytes[..12]]) as u32 {
            return Err(damaged("its header fails its checksum"));
        }
        if version != VERSION {
            return Err(TreeError::Version { file: NAME.to_owned(), version });
        }
        let (body, check) = bytes.split_at(bytes.len() - 8);
        if check != checksum(&[body]).to_le_bytes() {
            return Err(damaged("it fails its checksum"));
        }
        parse(&body[HEAD..]).map_err(|error| damaged(&error.to_string()))
    }
}

fn damaged(why: &str) -> TreeError {
    TreeError::Corrupt(Corruption { file: NAME.to_owned(), offset: 0, tree: None, why: why.to_owned() })
}

const HAS_RANGES: u8 = 1;
const HAS_TO: u8 = 2;

fn put_file(out: &mut Encoder, file: &SstMeta) {
    out.varint(file.id);
    out.varint(file.bytes);
    out.varint(file.entries);
    out.raw(&file.min_timestamp.to_le_bytes());
    out.raw(&file.droppable.max_timestamp.to_le_bytes());
    out.varint(file.droppable.tombstones);
    out.u32(file.droppable.last_deletion);
    out.u32(file.droppable.expires_at);
    out.u8(
        if file.has_range_tombstones { HAS_RANGES } else { 0 } | if file.to.is_some() { HAS_TO } else { 0 }
    );
    out.bytes(&file.from);
    if let Some(to) = &file.to {
        out.bytes(to);
    }
}

fn take_file(reader: &mut Decoder<'_>, tree: TreeId) -> Result<SstMeta, DecodeError> {
    const FILE: &str = "file of a manifest";
    let id = reader.varint(FILE)?;
    let bytes = reader.varint(FILE)?;
    let entries = reader.varint(FILE)?;
    let oldest = reader.i64(FILE)?;
    let newest = reader.i64(FILE)?;
    let droppable_stats = DroppableStats {
        max_timestamp: newest,
        tombstones: reader.varint(FILE)?,
        last_deletion: reader.u32(FILE)?,
        expires_at: reader.u32(FILE)?,
    };
    let flags = reader.u8(FILE)?;
    let from = Bytes::copy_from_slice(reader.bytes(FILE)?);
    let to = if flags & HAS_TO != 0 { Some(Bytes::copy_from_slice(reader.bytes(FILE)?)) } else { None };
    Ok(SstMeta {
        id,
        tree,
        bytes,
        entries,
        min_timestamp: oldest,
        from,
        to,
        has_range_tombstones: flags & HAS_RANGES != 0,
        droppable: droppable_stats,
    })
}

fn parse(body: &[u8]) -> Result<Manifest, DecodeError> {
    const WHAT: &str = "manifest";
    let mut reader = Decoder::new(body);
    let mut manifest =
        Manifest { next_file: reader.u64(WHAT)?, sequence: reader.u64(WHAT)?, ..Manifest::new() };
    for _ in 0..reader.count(WHAT)? {
        manifest.dropped.insert(TreeId(reader.u64(WHAT)?));
    }
    for _ in 0..reader.count(WHAT)? {
        let tree = TreeId(reader.u64(WHAT)?);
        let mut record = TreeRecord { flushed_lsn: reader.varint(WHAT)?, ..TreeRecord::default() };
        for _ in 0..reader.count(WHAT)? {
            let mut run = RunRecord { level: reader.u8(WHAT)?, files: Vec::new() };
            for _ in 0..reader.count(WHAT)? {
                run.files.push(take_file(&mut reader, tree)?);
            }
            record.runs.push(run);
        }
        manifest.trees.insert(tree, record);
    }
    while !reader.is_empty() {
        let record = manifest.trees.get_mut(&TreeId(reader.u64(WHAT)?)).ok_or(DecodeError(WHAT))?;
        let key = |reader: &mut Decoder<'_>| reader.bytes(WHAT).map(Bytes::copy_from_slice);
        record.withheld.push((key(&mut reader)?, reader.option(WHAT, key)?));
    }
    Ok(manifest)
}

#[cfg(any(test, feature = "fuzzing"))]
impl Manifest {
    /// Returns a manifest that uses every part of the format, for tests and fuzz targets.
    pub(crate) fn example() -> Manifest {
        let file = |id, to: Option<&'static [u8]>| SstMeta {
            id,
            tree: TreeId(7),
            bytes: 1000 + id,
            entries: 3,
            min_timestamp: -5,
            from: Bytes::from_static(b"a"),
            to: to.map(Bytes::from_static),
            has_range_tombstones: to.is_none(),
            droppable: DroppableStats { max_timestamp: 70, tombstones: 2, last_deletion: 80, expires_at: 90 },
        };
        let run = |level, files| RunRecord { level, files };
        let runs = vec![run(0, vec![file(3, None)]), run(1, vec![file(1, Some(b"c")), file(2, Some(b"z"))])];
        let mut manifest = Manifest { next_file: 9, sequence: 400, ..Manifest::new() };
        manifest.dropped.insert(TreeId(2));
        let withheld = vec![(Bytes::from("b"), Some(Bytes::from("d"))), (Bytes::from("x"), None)];
        manifest.trees.insert(TreeId(7), TreeRecord { flushed_lsn: 300, runs, withheld });
        manifest.trees.insert(TreeId(8), TreeRecord::default());
        manifest
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_manifest_is_decoded_unless_it_has_a_flipped_bit() {
        let bytes = Manifest::example().encode();
        assert_eq!(Manifest::decode(&bytes).unwrap(), Manifest::example());
        for bit in 0..bytes.len() * 8 {
            let mut bytes = bytes.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(matches!(Manifest::decode(&bytes), Err(TreeError::Corrupt(_))));
        }
        for len in 0..bytes.len() {
            assert!(Manifest::decode(&bytes[..len]).is_err());
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_cause_a_panic(bytes: Vec<u8>) {
            let _ = parse(&bytes);
        }
    }
}
