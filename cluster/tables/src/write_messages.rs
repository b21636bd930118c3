//! Encodes the requests with which nodes send writes to each other. The answer to each of them is empty.
//!
//! ```text
//! request    = schema epoch u64 | accepted at u64 | rings | kind u8 | content
//! rings      = count | (table u64 | version of its ring u64)...
//! 1 store      mutation...                            the receiver stores the mutations
//! 2 write      level | mutation...                    the receiver coordinates a client's write
//! 3 add        level | table u64 | key bytes | increments
//!                                                     the receiver adds to counters for a client
//! level      = consistency u8 | region str
//! increments = count | (clustering bytes | column u32 | delta i64)...
//! ```
//! A list of mutations has the same encoding as a record of the write-ahead log, so the receiver of a *store* request
//! copies it to its log. It rejects the rows if the sender has chosen it with rings that are too old. *Accepted at* is
//! the time at which the oldest of these rows was accepted from a client or read from storage.

use api::{Consistency, CounterRequest, Increment};
use bytes::Bytes;
use core_types::{ColumnId, DecodeError, Decoder, Encoder, Hlc, Mutation, TableId};

const STORE: u8 = 1;
const WRITE: u8 = 2;
const ADD: u8 = 3;

/// Versions of the schema and the rings with which the sender has planned a request, and the age of its rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SenderSchema {
    pub(crate) epoch: u64,
    /// Time at which the oldest of the rows was accepted from a client or read from storage.
    pub(crate) accepted_at: Hlc,
    /// Version of each table's ring from which the receiver was chosen.
    pub(crate) rings: Vec<(TableId, u64)>,
}

/// Number of replicas that must have a client's write on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WriteLevel<'a> {
    pub(crate) consistency: Consistency,
    /// Region of the node to which the client has sent the write. Levels such as LOCAL_QUORUM refer to this region.
    pub(crate) region: &'a str,
}

/// Content of a request.
pub(crate) enum WriteMessage<'a> {
    /// Asks the receiver to store mutations.
    Store {
        mutations: Vec<Mutation>,
        /// The same mutations as a record of the log.
        record: &'a [u8],
    },
    /// Asks the receiver to coordinate a client's write. All partitions have the same owners.
    Write { level: WriteLevel<'a>, mutations: Vec<Mutation> },
    /// Asks the receiver to add to counters for a client of a node in `region`.
    Add { region: &'a str, request: CounterRequest },
}

/// A request to store mutations. All owners get the same one, and this node's log gets a part of it.
pub(crate) struct StoreRequest {
    pub(crate) bytes: Bytes,
    record_at: usize,
}

impl StoreRequest {
    pub(crate) fn new(schema: &SenderSchema, mutations: &[Mutation]) -> StoreRequest {
        let mut out = schema.begin(STORE, mutations_bytes(mutations));
        let record_at = out.len();
        mutations.iter().for_each(|mutation| mutation.encode(&mut out));
        StoreRequest { bytes: out.into_vec().into(), record_at }
    }

    /// Returns the mutations as a record of the log.
    pub(crate) fn record(&self) -> Bytes {
        self.bytes.slice(self.record_at..)
    }
}

/// Encodes a request to coordinate a client's write.
pub(crate) fn write_request(schema: &SenderSchema, level: WriteLevel<'_>, mutations: &[Mutation]) -> Bytes {
    let mut out = schema.begin(WRITE, mutations_bytes(mutations));
    encode_level(level, &mut out);
    mutations.iter().for_each(|mutation| mutation.encode(&mut out));
    out.into_vec().into()
}

/// Encodes a request to add to counters for a client of a node in `region`.
pub(crate) fn add_request(schema: &SenderSchema, region: &str, request: &CounterRequest) -> Bytes {
    let mut out = schema.begin(ADD, request.key.len() + 32 * request.increments.len());
    encode_level(WriteLevel { consistency: request.consistency, region }, &mut out);
    out.u64(request.table.0);
    out.bytes(&request.key);
    out.list(&request.increments, |out, increment| {
        out.bytes(&increment.clustering);
        out.u32(increment.column.0);
        out.i64(increment.delta);
    });
    out.into_vec().into()
}

impl SenderSchema {
    /// Begins a request whose content has about `bytes` bytes.
    fn begin(&self, kind: u8, bytes: usize) -> Encoder {
        let mut out = Encoder::with_capacity(64 + 16 * self.rings.len() + bytes);
        out.u64(self.epoch);
        out.u64(self.accepted_at.0);
        out.list(&self.rings, |out, (table, version)| {
            out.u64(table.0);
            out.u64(*version);
        });
        out.u8(kind);
        out
    }

    /// Decodes the beginning of a request: the epoch of the sender's schema.
    pub(crate) fn decode_epoch(request: &[u8]) -> Result<u64, DecodeError> {
        Decoder::new(request).u64("schema epoch")
    }
}

pub(crate) fn decode(request: &[u8]) -> Result<(SenderSchema, WriteMessage<'_>), DecodeError> {
    let mut reader = Decoder::new(request);
    let (epoch, accepted_at) = (reader.u64("schema epoch")?, Hlc(reader.u64("age of the rows")?));
    let rings = reader.list("rings", |reader| Ok((TableId(reader.u64("table")?), reader.u64("ring")?)))?;
    let message = match reader.u8("kind of write")? {
        STORE => {
            let record = reader.rest();
            WriteMessage::Store { mutations: decode_mutations(reader)?, record }
        }
        WRITE => {
            let level = decode_level(&mut reader)?;
            WriteMessage::Write { level, mutations: decode_mutations(reader)? }
        }
        ADD => {
            let WriteLevel { consistency, region } = decode_level(&mut reader)?;
            let table = TableId(reader.u64("table")?);
            let key = Bytes::copy_from_slice(reader.bytes("partition key")?);
            let increments = reader.list("increments", decode_increment)?;
            reader.end("increments")?;
            WriteMessage::Add { region, request: CounterRequest { table, key, increments, consistency } }
        }
        _ => return Err(DecodeError("kind of write")),
    };
    Ok((SenderSchema { epoch, accepted_at, rings }, message))
}

fn decode_mutations(mut reader: Decoder<'_>) -> Result<Vec<Mutation>, DecodeError> {
    let mut mutations = Vec::new();
    while !reader.is_empty() {
        mutations.push(Mutation::decode(&mut reader)?);
    }
    Ok(mutations)
}

fn decode_increment(reader: &mut Decoder<'_>) -> Result<Increment, DecodeError> {
    Ok(Increment {
        clustering: Bytes::copy_from_slice(reader.bytes("clustering key")?),
        column: ColumnId(reader.u32("column")?),
        delta: reader.i64("delta")?,
    })
}

/// Returns the memory of mutations, in bytes. This is about the size of their encoding.
pub(crate) fn mutations_bytes(mutations: &[Mutation]) -> usize {
    mutations.iter().map(Mutation::memory_bytes).sum()
}

/// Consistency levels; the position of a level is its number in messages.
const LEVELS: [Consistency; 11] = [
    Consistency::Any,
    Consistency::One,
    Consistency::Two,
    Consistency::Three,
    Consistency::Quorum,
    Consistency::All,
    Consistency::LocalQuorum,
    Consistency::EachQuorum,
    Consistency::LocalOne,
    Consistency::Serial,
    Consistency::LocalSerial,
];

fn encode_level(level: WriteLevel<'_>, out: &mut Encoder) {
    let number = LEVELS.iter().position(|consistency| *consistency == level.consistency);
    out.u8(number.map_or(u8::MAX, |number| number as u8));
    out.str(level.region);
}

fn decode_level<'a>(reader: &mut Decoder<'a>) -> Result<WriteLevel<'a>, DecodeError> {
    let number = reader.u8("consistency level")?;
    let consistency = *LEVELS.get(usize::from(number)).ok_or(DecodeError("consistency level"))?;
    Ok(WriteLevel { consistency, region: reader.str("region")? })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use core_types::{Cell, PartitionChange};
    use proptest::prelude::*;

    use super::*;

    fn mutation(table: u64, value: &[u8]) -> Mutation {
        let cells = vec![(ColumnId(2), Cell::live(5, Bytes::copy_from_slice(value)))];
        let change = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
        Mutation { table: TableId(table), key: Bytes::from_static(b"k"), changes: vec![change] }
    }

    fn schema() -> SenderSchema {
        SenderSchema { epoch: 9, accepted_at: Hlc(1 << 50), rings: vec![(TableId(1), 3), (TableId(2), 1)] }
    }

    #[test]
    fn requests_round_trip() {
        let mutations = vec![mutation(1, b"one"), mutation(2, b"")];
        let store = StoreRequest::new(&schema(), &mutations);
        assert_eq!(SenderSchema::decode_epoch(&store.bytes), Ok(9));
        let (sender, message) = decode(&store.bytes).unwrap();
        let WriteMessage::Store { mutations: decoded, record } = message else { panic!("another kind") };
        assert_eq!((sender, &decoded, record), (schema(), &mutations, &store.record()[..]));

        for consistency in LEVELS {
            let wanted = WriteLevel { consistency, region: "north" };
            let bytes = write_request(&schema(), wanted, &mutations);
            let (sender, message) = decode(&bytes).unwrap();
            let WriteMessage::Write { level, mutations: decoded } = message else { panic!("another kind") };
            assert_eq!((sender, level, &decoded), (schema(), wanted, &mutations));
        }

        let increment = |delta| {
            let clustering = Bytes::from_static(b"c");
            Increment { clustering, column: ColumnId(4), delta }
        };
        let request = CounterRequest {
            table: TableId(1),
            key: Bytes::from_static(b"k"),
            increments: vec![increment(-1), increment(i64::MAX)],
            consistency: Consistency::Quorum,
        };
        let bytes = add_request(&schema(), "north", &request);
        let (_, message) = decode(&bytes).unwrap();
        let WriteMessage::Add { region, request: decoded } = message else { panic!("another kind") };
        assert_eq!((region, format!("{decoded:?}")), ("north", format!("{request:?}")));
        assert!((0..bytes.len()).all(|length| decode(&bytes[..length]).is_err()));
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(kind in 0..5_u8, content: Vec<u8>) {
            let _ = decode(&content);
            let begin = SenderSchema::default().begin(kind, 0).into_vec();
            let _ = decode(&[&begin[..], &content[..]].concat());
        }
    }
}
