//! Encodes the messages by which a follower fetches a snapshot.
//!
//! ```text
//! 0 chunk request   snapshot id u64 | chunk number varint | checksum u64 | first key
//! 1 chunk           snapshot id u64 | chunk number varint | checksum u64 | last u8 | record...
//! 2 not found       snapshot id u64
//! 3 need state      lowest index varint
//! record = length varint | key | length varint | value
//! ```
//! The checksum of a chunk covers this chunk and all earlier chunks. A chunk request contains the checksum of the
//! chunks that the follower already has. So the follower recognises a chunk that is damaged, out of order, or from
//! another snapshot. Each chunk continues after the last key of the previous chunk.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

/// Requests the next chunk of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkRequest {
    /// Id of the held snapshot.
    pub snapshot: u64,
    /// Number of the chunk, counted from 0.
    pub number: u64,
    /// Checksum of all earlier chunks, or 0 for the first chunk.
    pub chain: u64,
    /// Key at which the chunk begins.
    pub from: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotChunk {
    /// Id of the held snapshot.
    pub snapshot: u64,
    /// Number of the chunk, counted from 0.
    pub number: u64,
    /// Checksum of this chunk and all earlier chunks.
    pub chain: u64,
    pub last: bool,
    /// The encoded records.
    pub records: Bytes,
}

/// A message between two replicas about a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotMessage {
    /// Requests a chunk from the replica that holds the snapshot.
    RequestChunk(ChunkRequest),
    /// Answers a request with the chunk.
    Chunk(SnapshotChunk),
    /// Reports that the requested snapshot is not held any more.
    NotFound {
        /// Id of the requested snapshot.
        snapshot: u64,
    },
    /// Asks the leader for a snapshot, because the sender's state is corrupt. If the sender knows no leader, it asks
    /// all replicas, which also makes a quiesced group active again.
    NeedState {
        /// The snapshot must contain at least the entries up to this index.
        least: u64,
    },
}

const REQUEST_CHUNK: u8 = 0;
const CHUNK: u8 = 1;
const NOT_FOUND: u8 = 2;
const NEED_STATE: u8 = 3;

impl ChunkRequest {
    pub fn answer(&self, records: Bytes, last: bool) -> SnapshotChunk {
        let chain = chain(self.chain, self.snapshot, self.number, last, &records);
        SnapshotChunk { snapshot: self.snapshot, number: self.number, chain, last, records }
    }

    /// Returns whether `chunk` is intact and answers this request.
    pub(crate) fn is_answered_by(&self, chunk: &SnapshotChunk) -> bool {
        let SnapshotChunk { snapshot, number, last, records, .. } = chunk;
        (*snapshot, *number) == (self.snapshot, self.number)
            && chunk.chain == chain(self.chain, *snapshot, *number, *last, records)
    }
}

fn chain(before: u64, snapshot: u64, number: u64, last: bool, records: &[u8]) -> u64 {
    let head = [before, snapshot, number, u64::from(last)].map(u64::to_le_bytes);
    core_types::checksum(&[head.as_flattened(), records])
}

impl SnapshotChunk {
    /// Decodes the keys and values, which share the memory of the chunk.
    pub fn entries(&self) -> Result<Vec<(Bytes, Bytes)>, DecodeError> {
        let mut reader = Decoder::new(&self.records);
        let mut entries = Vec::new();
        while !reader.is_empty() {
            let key = reader.bytes("key")?;
            let value = reader.bytes("value")?;
            entries.push((self.records.slice_ref(key), self.records.slice_ref(value)));
        }
        Ok(entries)
    }
}

/// Appends a record to the records of a chunk.
pub(crate) fn put_record(out: &mut Encoder, key: &[u8], value: &[u8]) {
    out.bytes(key);
    out.bytes(value);
}

impl SnapshotMessage {
    /// Appends the encoded message to `out`. Nothing else may be appended afterwards, because the message ends where
    /// `out` ends.
    pub(crate) fn put(&self, out: &mut Encoder) {
        match self {
            SnapshotMessage::RequestChunk(ChunkRequest { snapshot, number, chain, from }) => {
                put_head(out, REQUEST_CHUNK, *snapshot, *number, *chain);
                out.raw(from);
            }
            SnapshotMessage::Chunk(SnapshotChunk { snapshot, number, chain, last, records }) => {
                put_head(out, CHUNK, *snapshot, *number, *chain);
                out.u8(u8::from(*last));
                out.raw(records);
            }
            SnapshotMessage::NotFound { snapshot } => {
                out.u8(NOT_FOUND);
                out.u64(*snapshot);
            }
            SnapshotMessage::NeedState { least } => {
                out.u8(NEED_STATE);
                out.varint(*least);
            }
        }
    }

    /// Decodes a message that [`SnapshotMessage::put`] wrote.
    pub(crate) fn take(reader: &mut Decoder<'_>) -> Result<SnapshotMessage, DecodeError> {
        let kind = reader.u8("snapshot message kind")?;
        if kind == NEED_STATE {
            return Ok(SnapshotMessage::NeedState { least: reader.varint("entry")? });
        }
        let snapshot = reader.u64("snapshot")?;
        if kind == NOT_FOUND {
            return Ok(SnapshotMessage::NotFound { snapshot });
        }
        let number = reader.varint("number of a chunk")?;
        let chain = reader.u64("checksum of chunks")?;
        match kind {
            REQUEST_CHUNK => Ok(SnapshotMessage::RequestChunk(ChunkRequest {
                snapshot,
                number,
                chain,
                from: take_rest(reader)?,
            })),
            CHUNK => {
                let last = match reader.u8("last chunk")? {
                    0 => false,
                    1 => true,
                    _ => return Err(DecodeError("last chunk")),
                };
                Ok(SnapshotMessage::Chunk(SnapshotChunk {
                    snapshot,
                    number,
                    chain,
                    last,
                    records: take_rest(reader)?,
                }))
            }
            _ => Err(DecodeError("snapshot message kind")),
        }
    }
}

fn put_head(out: &mut Encoder, kind: u8, snapshot: u64, number: u64, chain: u64) {
    out.u8(kind);
    out.u64(snapshot);
    out.varint(number);
    out.u64(chain);
}

fn take_rest(reader: &mut Decoder<'_>) -> Result<Bytes, DecodeError> {
    let bytes = reader.rest().len();
    Ok(Bytes::copy_from_slice(reader.take(bytes, "snapshot message")?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn round_trip(message: &SnapshotMessage) -> Result<SnapshotMessage, DecodeError> {
        let mut out = Encoder::new();
        message.put(&mut out);
        let bytes = out.into_vec();
        let mut reader = Decoder::new(&bytes);
        let again = SnapshotMessage::take(&mut reader);
        assert!(reader.is_empty());
        again
    }

    proptest! {
        #[test]
        fn messages_round_trip_and_a_chunk_answers_only_its_own_request(
            snapshot: u64, number: u64, before: u64, from: Vec<u8>, last: bool, flip: usize,
            entries: Vec<(Vec<u8>, Vec<u8>)>,
        ) {
            let chunk_request = ChunkRequest { snapshot, number, chain: before, from: from.into() };
            let mut out = Encoder::new();
            entries.iter().for_each(|(key, value)| put_record(&mut out, key, value));
            let chunk = chunk_request.answer(out.into_vec().into(), last);
            let read = chunk.entries().map(|read| read.into_iter().map(|(k, v)| (k.to_vec(), v.to_vec())).collect());
            prop_assert_eq!(read, Ok(entries));
            for message in [
                SnapshotMessage::RequestChunk(chunk_request.clone()),
                SnapshotMessage::Chunk(chunk.clone()),
                SnapshotMessage::NotFound { snapshot },
                SnapshotMessage::NeedState { least: number },
            ] {
                prop_assert_eq!(round_trip(&message), Ok(message));
            }
            prop_assert!(chunk_request.is_answered_by(&chunk));
            for other in [
                ChunkRequest { snapshot: snapshot ^ 1, ..chunk_request.clone() },
                ChunkRequest { number: number ^ 1, ..chunk_request.clone() },
                ChunkRequest { chain: before ^ 1, ..chunk_request.clone() },
            ] {
                prop_assert!(!other.is_answered_by(&chunk));
            }
            let answers = |chunk: SnapshotChunk| chunk_request.is_answered_by(&chunk);
            let other = SnapshotChunk { last: !last, ..chunk.clone() };
            prop_assert!(!answers(other));
            let mut bytes = chunk.records.to_vec();
            if !bytes.is_empty() {
                let at = flip % (8 * bytes.len());
                bytes[at / 8] ^= 1 << (at % 8);
                let damaged = SnapshotChunk { records: bytes.into(), ..chunk };
                prop_assert!(!answers(damaged));
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            if let Ok(SnapshotMessage::Chunk(chunk)) = SnapshotMessage::take(&mut Decoder::new(&bytes)) {
                let _ = chunk.entries();
            }
        }
    }
}
