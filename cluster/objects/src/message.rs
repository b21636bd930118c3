//! Encodes the requests about chunks that nodes send to each other.
//!
//! ```text
//! request = kind u8 | chunk id | fields                answer
//! 1 begin     expected bytes u64                       empty
//! 2 append    first block u32 | is end u8 | blocks     empty, once the blocks are written; the last ones are synced
//! 3 abort                                              empty
//! 4 discard                                            empty
//! 5 read      first block u32 | count u32              blocks
//! 6 fetch     size u64                                 empty, once the node has a synced copy
//! ```

use bytes::Bytes;
use chunks::{Blocks, ChunkId};
use core_types::{DecodeError, Decoder, Encoder};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    Begin {
        chunk: ChunkId,
        expected_bytes: u64,
    },
    Append(Blocks),
    /// Removes an unfinished copy. The chunk may still enter the index.
    Abort(ChunkId),
    /// Removes any copy of a chunk that will never enter the index.
    Discard(ChunkId),
    Read {
        chunk: ChunkId,
        first: u32,
        count: u32,
    },
    /// Asks a node to get a chunk from the other nodes.
    Fetch {
        chunk: ChunkId,
        size: u64,
    },
}

impl Request {
    pub(crate) fn chunk(&self) -> ChunkId {
        match self {
            Request::Begin { chunk, .. }
            | Request::Append(Blocks { chunk, .. })
            | Request::Abort(chunk)
            | Request::Discard(chunk)
            | Request::Read { chunk, .. }
            | Request::Fetch { chunk, .. } => *chunk,
        }
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        let mut begin = |kind| {
            out.u8(kind);
            out.raw(&self.chunk().to_bytes());
        };
        match self {
            Request::Begin { expected_bytes, .. } => {
                begin(1);
                out.u64(*expected_bytes);
            }
            Request::Append(blocks) => {
                begin(2);
                out.u32(blocks.first);
                out.u8(blocks.is_end.into());
                out.raw(&blocks.stored);
            }
            Request::Abort(_) => begin(3),
            Request::Discard(_) => begin(4),
            Request::Read { first, count, .. } => {
                begin(5);
                out.u32(*first);
                out.u32(*count);
            }
            Request::Fetch { size, .. } => {
                begin(6);
                out.u64(*size);
            }
        }
        out.into_vec().into()
    }

    pub(crate) fn decode(bytes: &Bytes) -> Result<Request, DecodeError> {
        const WHAT: &str = "request about a chunk";
        let mut reader = Decoder::new(bytes);
        let kind = reader.u8(WHAT)?;
        let chunk = ChunkId::from_bytes(reader.take(ChunkId::BYTES, WHAT)?).ok_or(DecodeError(WHAT))?;
        let request = match kind {
            1 => Request::Begin { chunk, expected_bytes: reader.u64(WHAT)? },
            2 => {
                let (first, is_end) = (reader.u32(WHAT)?, reader.u8(WHAT)? != 0);
                let stored = bytes.slice_ref(reader.take(reader.rest().len(), WHAT)?);
                Request::Append(Blocks { chunk, first, is_end, stored })
            }
            3 => Request::Abort(chunk),
            4 => Request::Discard(chunk),
            5 => Request::Read { chunk, first: reader.u32(WHAT)?, count: reader.u32(WHAT)? },
            6 => Request::Fetch { chunk, size: reader.u64(WHAT)? },
            _ => return Err(DecodeError(WHAT)),
        };
        reader.end(WHAT).map(|()| request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_request_is_decoded_as_it_was_sent() {
        let chunk = ChunkId { volume: 1, writer: 2, number: 3 };
        for request in [
            Request::Begin { chunk, expected_bytes: 4 },
            Request::Append(Blocks { chunk, first: 8, is_end: true, stored: Bytes::from_static(b"blocks") }),
            Request::Abort(chunk),
            Request::Discard(chunk),
            Request::Read { chunk, first: 5, count: 2 },
            Request::Fetch { chunk, size: 6 },
        ] {
            let encoded = request.encode();
            assert_eq!(Request::decode(&encoded), Ok(request));
            assert!(Request::decode(&encoded.slice(..20)).is_err());
        }
    }
}
