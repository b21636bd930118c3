//! File format of the LSM store, version 4.
//!
//! A store is the directory `tree/` of a disk. This directory contains the file `MANIFEST` (specified in the module
//! `manifest`), and SSTs named `00000001.tree`, `00000002.tree`, ... that are written once and never changed. All
//! integers are little-endian; `varint` is LEB128; a checksum is CRC-64/NVME.
//!
//! ```text
//! SST  = blocks of the entries, each index block after the blocks below it, the root last
//!      | blocks of the range tombstones, likewise; absent if there are none
//!      | pages of the whole-key filter | pages of the prefix filter
//!      | footer
//!
//! stored block
//!      0   n  payload, compressed as the tag says
//!      n   1  compression tag: 0 none, 1 LZ4 block, 2 Zstandard frame
//!    n+1   4  length of the payload before compression u32, at most 1 GiB
//!    n+5   8  checksum of: file id u64, offset of the block u64, bytes 0..n+5
//!
//! payload of a leaf or index block
//!      entry...                                ascending by key, within a key descending by sequence number
//!      offset of each restart point u32...     A restart point is an entry with its whole key: every entry of an
//!                                              index block; in a leaf, the 16th entry after the previous restart
//!                                              point, or the first one at least 512 bytes after it.
//!      abbreviated key of each u32...          The 4 bytes of the restart point's key after the prefix that the keys
//!                                              of all restart points share, read as a big-endian number. Missing
//!                                              bytes are zeros.
//!      length of this shared prefix u32
//!      number of restart points u32
//!
//! entry = shared varint       length of the longest prefix that the previous key shares; 0 at a restart point
//!       | rest varint         length of the rest of the key
//!       | value length varint
//!       | rest of the key
//!       | sequence varint     sequence number of the batch that wrote the value; after a merge, the latest one
//!       | value
//!
//! leaf of entries             value = bytes that the tree's merge operator decodes
//! leaf of range tombstones    a step function over keys (see `range_tombstones`): the key where it changes,
//!                             sequence 0, value = (sequence varint | timestamp i64 | time of death u32)...
//! index block                 one entry for each block below: (key, sequence) is at or after the last entry of that
//!                             block, and before the first one of the next block; value = its handle
//! handle = offset u64 | stored length u32      of a block, including the 13 bytes after its payload
//!
//! page of a filter (see `filter`): stored as a block; all pages of a filter have the same length
//!      probes u8 | bits, eight per byte, lowest first
//!
//! footer, 128 bytes, at the end
//!      0   8  magic "HOLDTREE"
//!      8   4  version u32, 4
//!     12   4  lower half of the checksum of bytes 0..12; bytes 0..16 have the same meaning in every version
//!     16   8  file id u64
//!     24   8  tree u64
//!     32  12  handle of the root of the entries, zeros if there are none
//!     44   4  number of levels from this root to the leaves u32: 1 if the root is a leaf, 0 if there are no entries
//!     48  12  handle of the root of the range tombstones, zeros if there are none
//!     60   4  number of levels from this root to the leaves u32
//!     64   8  offset of the whole-key filter
//!     72   4  number of its pages u32, 0 if there is no filter
//!     76   4  stored length of each page u32
//!     80  16  the prefix filter, likewise
//!     96   8  number of entries u64
//!    104   8  lowest timestamp of a value i64
//!    112   8  zeros
//!    120   8  checksum of bytes 0..120
//! ```
//!
//! The checksum of a block includes its location. So the checksum also fails if the disk returns one block in place of
//! another.

use core_types::{DecodeError, checksum};

use super::TreeId;

/// Format version that this code writes, and the only one that it reads.
pub(crate) const VERSION: u32 = 4;
/// Size of a footer in bytes.
pub(crate) const FOOTER: usize = 128;
/// Bytes after the payload of a stored block.
pub(crate) const TRAILER: usize = 13;
/// Maximum size of a payload in bytes, which is enough for a merged value of maximum size and some small entries.
pub(crate) const MAX_PAYLOAD: usize = 1 << 30;
/// Maximum size of a merged value, in bytes.
pub(crate) const MAX_MERGED: usize = 512 << 20;
/// Maximum size of a key, in bytes. The longest keys are those of rows. The key of a row contains a partition key of up
/// to 65,535 bytes and a clustering key of up to 176 KiB, and both may become twice as long when they are escaped.
pub(crate) const MAX_KEY: usize = 512 << 10;
/// Maximum size of a value in a write batch, in bytes.
pub(crate) const MAX_VALUE: usize = 16 << 20;

const MAGIC: [u8; 8] = *b"HOLDTREE";

/// Location of a stored block. Length 0 means "no block", because every block has a trailer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct BlockHandle {
    pub(crate) offset: u64,
    pub(crate) len: u32,
}

impl BlockHandle {
    pub(crate) fn encode(self) -> [u8; 12] {
        let mut bytes = [0; 12];
        bytes[..8].copy_from_slice(&self.offset.to_le_bytes());
        bytes[8..].copy_from_slice(&self.len.to_le_bytes());
        bytes
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<BlockHandle, DecodeError> {
        let mut reader = core_types::Decoder::new(bytes);
        let handle = BlockHandle { offset: reader.u64("block handle")?, len: reader.u32("block handle")? };
        reader.end("block handle")?;
        Ok(handle)
    }
}

/// Returns the `N` bytes at offset `at`.
pub(crate) fn tail<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    let mut out = [0; N];
    out.copy_from_slice(&bytes[at..at + N]);
    out
}

/// Root of a B-tree of blocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct BlockTreeRoot {
    pub(crate) handle: BlockHandle,
    /// Number of levels from the root to the leaves, including both; 0 if there are no blocks.
    pub(crate) height: u32,
}

/// Maximum height of a B-tree. No SST needs more levels, because an index block has at least two entries.
const MAX_HEIGHT: u32 = 48;

/// Location of the pages of a filter.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct FilterHandle {
    pub(crate) offset: u64,
    /// Number of pages; 0 if there is no filter.
    pub(crate) pages: u32,
    /// Stored length of each page, in bytes.
    pub(crate) page_len: u32,
}

impl FilterHandle {
    /// Returns the handle of page `nth`.
    pub(crate) fn page(self, nth: u32) -> BlockHandle {
        let offset = self.offset.saturating_add(u64::from(nth) * u64::from(self.page_len));
        BlockHandle { offset, len: self.page_len }
    }
}

/// Footer of an SST.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Footer {
    pub(crate) file_id: u64,
    pub(crate) tree: TreeId,
    pub(crate) data: BlockTreeRoot,
    pub(crate) range_tombstones: BlockTreeRoot,
    pub(crate) key_filter: FilterHandle,
    pub(crate) prefix_filter: FilterHandle,
    pub(crate) entries: u64,
    pub(crate) min_timestamp: i64,
}

/// Reason why a footer cannot be decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FooterError {
    /// The file has another format version.
    Version(u32),
    /// The bytes are not a footer of any version, or fail their checksum.
    Corrupt,
}

impl Footer {
    pub(crate) fn encode(&self) -> [u8; FOOTER] {
        let mut out = core_types::Encoder::with_capacity(FOOTER);
        out.raw(&MAGIC);
        out.u32(VERSION);
        out.u32(checksum(&[&MAGIC, &VERSION.to_le_bytes()]) as u32);
        out.u64(self.file_id);
        out.u64(self.tree.0);
        for root in [self.data, self.range_tombstones] {
            out.raw(&root.handle.encode());
            out.u32(root.height);
        }
        for filter in [self.key_filter, self.prefix_filter] {
            out.u64(filter.offset);
            out.u32(filter.pages);
            out.u32(filter.page_len);
        }
        out.u64(self.entries);
        out.raw(&self.min_timestamp.to_le_bytes());
        out.raw(&[0; 8]);
        let mut bytes = [0; FOOTER];
        bytes[..FOOTER - 8].copy_from_slice(&out.into_vec());
        let check = checksum(&[&bytes[..FOOTER - 8]]);
        bytes[FOOTER - 8..].copy_from_slice(&check.to_le_bytes());
        bytes
    }

    pub(crate) fn decode(bytes: &[u8; FOOTER]) -> Result<Footer, FooterError> {
        if bytes[..8] != MAGIC || tail(bytes, 12) != (checksum(&[&bytes[..12]]) as u32).to_le_bytes() {
            return Err(FooterError::Corrupt);
        }
        match u32::from_le_bytes(tail(bytes, 8)) {
            VERSION => {}
            version => return Err(FooterError::Version(version)),
        }
        if tail(bytes, FOOTER - 8) != checksum(&[&bytes[..FOOTER - 8]]).to_le_bytes() {
            return Err(FooterError::Corrupt);
        }
        let long = |at: usize| u64::from_le_bytes(tail(bytes, at));
        let short = |at: usize| u32::from_le_bytes(tail(bytes, at));
        let root = |at: usize| BlockTreeRoot {
            handle: BlockHandle { offset: long(at), len: short(at + 8) },
            height: short(at + 12),
        };
        let filter =
            |at: usize| FilterHandle { offset: long(at), pages: short(at + 8), page_len: short(at + 12) };
        let footer = Footer {
            file_id: long(16),
            tree: TreeId(long(24)),
            data: root(32),
            range_tombstones: root(48),
            key_filter: filter(64),
            prefix_filter: filter(80),
            entries: long(96),
            min_timestamp: long(104) as i64,
        };
        let flat = |root: &BlockTreeRoot| root.height <= MAX_HEIGHT;
        let paged = |filter: &FilterHandle| filter.pages == 0 || filter.page_len > TRAILER as u32;
        let sound = [footer.data, footer.range_tombstones].iter().all(flat)
            && [footer.key_filter, footer.prefix_filter].iter().all(paged);
        if sound { Ok(footer) } else { Err(FooterError::Corrupt) }
    }
}

/// Returns the file name of an SST, with its directory.
pub fn file_name(id: u64) -> String {
    format!("{FOLDER}/{id:08}.tree")
}

/// Returns the id of the SST with this path. Returns `None` for other files.
pub(crate) fn id_of_file(name: &str) -> Option<u64> {
    let id = name.strip_prefix(FOLDER)?.strip_prefix('/')?.strip_suffix(".tree")?.parse().ok()?;
    (file_name(id) == name).then_some(id)
}

/// Directory of the LSM store.
pub const FOLDER: &str = "tree";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_footer_is_decoded_and_another_version_is_not_taken_for_corruption() {
        let root = |offset, height| BlockTreeRoot { handle: BlockHandle { offset, len: 20 }, height };
        let footer = Footer {
            file_id: 3,
            tree: TreeId(9),
            data: root(1, 3),
            range_tombstones: root(2, 1),
            key_filter: FilterHandle { offset: 4, pages: 5, page_len: 60 },
            prefix_filter: FilterHandle::default(),
            entries: 5,
            min_timestamp: -1,
        };
        let bytes = footer.encode();
        assert_eq!(Footer::decode(&bytes), Ok(footer));
        for bit in 0..FOOTER * 8 {
            let mut bytes = bytes;
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Footer::decode(&bytes), Err(FooterError::Corrupt));
        }
        let high = Footer { data: root(1, MAX_HEIGHT + 1), ..footer };
        assert_eq!(Footer::decode(&high.encode()), Err(FooterError::Corrupt));
        let empty = FilterHandle { page_len: 13, ..footer.key_filter };
        let empty = Footer { key_filter: empty, ..footer };
        assert_eq!(Footer::decode(&empty.encode()), Err(FooterError::Corrupt));
        let mut next = bytes;
        next[8] = VERSION as u8 + 1;
        let check = checksum(&[&next[..12]]) as u32;
        next[12..16].copy_from_slice(&check.to_le_bytes());
        assert_eq!(Footer::decode(&next), Err(FooterError::Version(VERSION + 1)));
    }
}
