//! Defines the requests that a node makes to the leader of a range.

use api::CallerTerm;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, NodeId};

use crate::formats::range_slots::RangeSlots;

const WHAT: &str = "call";

/// A request to the leader of a range. A [`CallerTerm`] lets the leader confirm its leadership without a round of heartbeats.
/// Nodes omit the term until the cluster has [`api::Feature::CallerTerms`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    /// Asks the first range for a timestamp that covers all acknowledged commits. The answer also has the index for it. Its
    /// content is a copy of the leader's [`RangeChanges`](crate::range_changes::RangeChanges).
    Snapshot(Option<CallerTerm>),
    /// Asks the first range for `count` new timestamps, for entries that change `ranges`. The answer has the lowest
    /// new timestamp, and as its content the timestamp of the last change of metadata. The ranges are sent only with a `caller`.
    Timestamps { count: u32, ranges: RangeSlots, caller: Option<CallerTerm> },
    /// Asks for the [index](crate::formats::records::Progress::index) that a replica must reach before it serves the sender's snapshots.
    ReadIndex(Option<CallerTerm>),
    /// Asks the leader to stamp an entry and to propose it. The answer is the range's newest timestamp and index after it, and its verdict.
    Stamp { entry: Bytes, frees_memory: bool, metadata: MetadataUse },
    /// Asks the leader to propose an entry that needs no timestamp. The answer is its verdict.
    Propose { entry: Bytes, frees_memory: bool },
    /// Asks for the answer to an encoded [`Query`](crate::formats::queries::Query) at a snapshot.
    Query { timestamp: u64, query: Bytes },
    /// Asks the first range for the oldest snapshot that any node has pinned.
    OldestPin,
    /// Asks for the [size](crate::formats::records::Progress::bytes) of the range, and the id of its leader.
    Describe,
    /// Asks the leader to begin a split at this key. The answer is the error of the last try, if that was for the same key.
    Split(Bytes),
}

/// Says what a commit does with [metadata](crate::SplitSettings::metadata_end).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MetadataUse {
    /// The commit changes no metadata, and the first range checks any that it has read.
    None,
    Changes,
    /// It must not get a timestamp if any metadata has changed after this one.
    CheckedAt(u64),
}

impl MetadataUse {
    /// Returns whether a commit changes metadata, from the lowest key that it writes.
    pub(crate) fn of_writes(first_key: Option<&[u8]>, metadata_end: &[u8]) -> MetadataUse {
        if first_key.is_some_and(|key| key < metadata_end) { MetadataUse::Changes } else { MetadataUse::None }
    }
}

impl Call {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        match self {
            Call::Snapshot(caller) => {
                out.u8(1);
                put_caller(&mut out, *caller);
            }
            Call::Timestamps { count, ranges, caller } => {
                out.u8(2);
                out.u32(*count);
                put_caller(&mut out, *caller);
                if caller.is_some() {
                    out.u64(ranges.0);
                }
            }
            Call::ReadIndex(caller) => {
                out.u8(3);
                put_caller(&mut out, *caller);
            }
            Call::Stamp { entry, frees_memory, metadata } => {
                out.raw(&[4, u8::from(*frees_memory)]);
                out.bytes(entry);
                match metadata {
                    MetadataUse::None => out.u8(0),
                    MetadataUse::Changes => out.u8(1),
                    MetadataUse::CheckedAt(timestamp) => {
                        out.u8(2);
                        out.u64(*timestamp);
                    }
                }
            }
            Call::Propose { entry, frees_memory } => {
                out.raw(&[5, u8::from(*frees_memory)]);
                out.bytes(entry);
            }
            Call::Query { timestamp, query } => {
                out.u8(6);
                out.u64(*timestamp);
                out.bytes(query);
            }
            Call::OldestPin => out.u8(7),
            Call::Describe => out.u8(8),
            Call::Split(key) => {
                out.u8(9);
                out.bytes(key);
            }
        }
        out.into_vec().into()
    }

    pub(crate) fn decode(request: &Bytes) -> Result<Call, DecodeError> {
        let reader = &mut Decoder::new(request);
        let bytes = |reader: &mut Decoder<'_>| reader.bytes(WHAT).map(|part| request.slice_ref(part));
        let call = match reader.u8(WHAT)? {
            1 => Call::Snapshot(take_caller(reader)?),
            2 => {
                let count = reader.u32(WHAT)?;
                let caller = take_caller(reader)?;
                let ranges = if caller.is_some() { RangeSlots(reader.u64(WHAT)?) } else { RangeSlots::ALL };
                Call::Timestamps { count, ranges, caller }
            }
            3 => Call::ReadIndex(take_caller(reader)?),
            4 => Call::Stamp {
                frees_memory: reader.u8(WHAT)? != 0,
                entry: bytes(reader)?,
                metadata: match reader.u8(WHAT)? {
                    0 => MetadataUse::None,
                    1 => MetadataUse::Changes,
                    _ => MetadataUse::CheckedAt(reader.u64(WHAT)?),
                },
            },
            5 => Call::Propose { frees_memory: reader.u8(WHAT)? != 0, entry: bytes(reader)? },
            6 => Call::Query { timestamp: reader.u64(WHAT)?, query: bytes(reader)? },
            7 => Call::OldestPin,
            8 => Call::Describe,
            9 => Call::Split(bytes(reader)?),
            _ => return Err(DecodeError(WHAT)),
        };
        reader.end(WHAT).map(|()| call)
    }
}

fn put_caller(out: &mut Encoder, caller: Option<CallerTerm>) {
    if let Some(CallerTerm { node, term }) = caller {
        out.u64(node.0);
        out.u64(term);
    }
}

/// Decodes the optional [`CallerTerm`] of a call. Returns `None` if no bytes remain.
fn take_caller(reader: &mut Decoder<'_>) -> Result<Option<CallerTerm>, DecodeError> {
    if reader.rest().is_empty() {
        return Ok(None);
    }
    Ok(Some(CallerTerm { node: NodeId(reader.u64(WHAT)?), term: reader.u64(WHAT)? }))
}

/// The answer to a call. The parts that the call does not ask for are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) timestamp: u64,
    pub(crate) index: u64,
    pub(crate) content: Bytes,
}

impl Answer {
    pub(crate) fn of(content: Bytes) -> Answer {
        Answer { content, ..Answer::default() }
    }

    pub(crate) fn of_numbers<const N: usize>(numbers: [u64; N]) -> Answer {
        Answer::of(numbers.map(u64::to_le_bytes).concat().into())
    }

    /// Returns the content of an answer that [`Answer::of_numbers`] has made.
    pub(crate) fn numbers<const N: usize>(&self) -> Result<[u64; N], DecodeError> {
        let parts = <[[u8; 8]; N]>::try_from(self.content.as_chunks().0);
        parts.map(|parts| parts.map(u64::from_le_bytes)).map_err(|_| DecodeError("answer"))
    }

    pub(crate) fn encode(&self) -> Bytes {
        [&self.timestamp.to_le_bytes()[..], &self.index.to_le_bytes(), &self.content].concat().into()
    }

    pub(crate) fn decode(answer: &Bytes) -> Result<Answer, DecodeError> {
        let reader = &mut Decoder::new(answer);
        let timestamp = reader.u64("answer")?;
        let index = reader.u64("answer")?;
        Ok(Answer { timestamp, index, content: answer.slice_ref(reader.rest()) })
    }
}
