//! [`SortedChunk`]: everything that a tree stores in a range of keys, in the form in which another store ingests it.
//!
//! ```text
//! chunk     = entries bytes | count | tombstone... | (0 | 1 next-key bytes)
//! entries   = (key bytes | value bytes)...                                         ascending
//! tombstone = from bytes | (0 | 1 to bytes) | timestamp i64 | time of death u32    ascending
//! ```
//!
//! The SSTs themselves cannot be sent. They contain keys outside the range, their checksums depend on the id of the
//! file, and each node encrypts its files with its own key.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

use super::{
    DeletionTime, RangeTombstone, ReadTier, ReadView, ScanEntry, TombstoneScan, TreeError,
    cursor::AccessMode, format::MAX_VALUE,
};

/// Maximum number of range tombstones that each memtable and SST contributes to a chunk.
const TOMBSTONES_MAX: usize = 1_000;

/// Merged values and range tombstones of a range of keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SortedChunk {
    /// The encoded keys and values.
    entries: Bytes,
    pub(crate) tombstones: Vec<RangeTombstone>,
    /// Key with which the next chunk begins. `None` if this chunk reaches the end of the requested range.
    pub next_key: Option<Bytes>,
}

impl ReadView {
    /// Reads about `limit_bytes` of the keys with `from <= key < to`, without the block cache. Leaves out values that
    /// are too large for a write batch, because no store could ingest them.
    pub(crate) fn read_chunk(
        self,
        from: Bytes,
        to: Option<Bytes>,
        limit_bytes: usize,
    ) -> Result<SortedChunk, TreeError> {
        let TombstoneScan { found: mut tombstones, more } =
            self.range_tombstones(&from, to.as_deref(), TOMBSTONES_MAX, ReadTier::Disk)?;
        let mut scan = self.scan_with_access(from, more.clone().or(to), false, AccessMode::ReadAhead)?;
        let mut entries = Encoder::new();
        let mut scanned_bytes = 0;
        let mut next_key = more;
        while let Some(ScanEntry { key, value }) = scan.advance()? {
            if scanned_bytes >= limit_bytes.max(1) {
                tombstones.retain(|tombstone| tombstone.from < key);
                if let Some(last) = tombstones.last_mut() {
                    last.to = last.to.take().filter(|to| *to < key).or_else(|| Some(key.clone()));
                }
                next_key = Some(key);
                break;
            }
            scanned_bytes += key.len() + value.as_ref().map_or(0, Bytes::len);
            if let Some(value) = value.filter(|value| value.len() <= MAX_VALUE) {
                entries.bytes(&key);
                entries.bytes(&value);
            }
        }
        Ok(SortedChunk { entries: entries.into_vec().into(), tombstones, next_key })
    }
}

impl SortedChunk {
    /// Calls `visit` with each key and its value, ascending. Ends at the first error.
    pub(crate) fn visit_entries<E: From<DecodeError>>(
        &self,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut reader = Decoder::new(&self.entries);
        while !reader.is_empty() {
            visit(reader.bytes("key")?, reader.bytes("value")?)?;
        }
        Ok(())
    }

    /// Encodes the chunk.
    pub fn encode(&self) -> Bytes {
        let mut out = Encoder::with_capacity(self.entries.len() + 64);
        out.bytes(&self.entries);
        out.list(&self.tombstones, |out, RangeTombstone { from, to, deletion_time }| {
            out.bytes(from);
            out.option(to.as_ref(), |out, to| out.bytes(to));
            out.i64(deletion_time.timestamp);
            out.u32(deletion_time.died_at_seconds);
        });
        out.option(self.next_key.as_ref(), |out, key| out.bytes(key));
        out.into_vec().into()
    }

    /// Decodes a chunk that [`SortedChunk::encode`] wrote. The entries share their memory with `encoded`, and are
    /// checked only when they are ingested.
    pub fn decode(encoded: &Bytes) -> Result<SortedChunk, DecodeError> {
        let key = |reader: &mut Decoder<'_>| reader.bytes("key").map(Bytes::copy_from_slice);
        let mut reader = Decoder::new(encoded);
        let entries = encoded.slice_ref(reader.bytes("entries")?);
        let tombstones = reader.list("range tombstones", |reader| {
            let from = key(reader)?;
            let to = reader.option("end of a range", key)?;
            let timestamp = reader.i64("timestamp")?;
            let died_at_seconds = reader.u32("time of death")?;
            Ok(RangeTombstone { from, to, deletion_time: DeletionTime { timestamp, died_at_seconds } })
        })?;
        let next_key = reader.option("next key", key)?;
        reader.end("chunk")?;
        Ok(SortedChunk { entries, tombstones, next_key })
    }
}
