//! Defines the requests that a node makes to the leader of a range.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    /// Asks the first range for a timestamp that covers all acknowledged commits. The answer also has the index for it.
    Snapshot,
    /// Asks the first range for this number of new timestamps. The answer is the first one.
    Timestamps(u32),
    /// Asks for the [index](crate::records::Progress::index) that a replica must reach before it serves the sender's snapshots.
    ReadIndex,
    /// Asks the leader to stamp an entry and to propose it. The answer is the range's newest timestamp and index after it, and its verdict.
    Stamp { entry: Bytes, frees_memory: bool },
}

impl Call {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        match self {
            Call::Snapshot => out.u8(1),
            Call::Timestamps(count) => {
                out.u8(2);
                out.u32(*count);
            }
            Call::ReadIndex => out.u8(3),
            Call::Stamp { entry, frees_memory } => {
                out.u8(4);
                out.u8(u8::from(*frees_memory));
                out.bytes(entry);
            }
        }
        out.into_vec().into()
    }

    pub(crate) fn decode(request: &Bytes) -> Result<Call, DecodeError> {
        const WHAT: &str = "call";
        let reader = &mut Decoder::new(request);
        let call = match reader.u8(WHAT)? {
            1 => Call::Snapshot,
            2 => Call::Timestamps(reader.u32(WHAT)?),
            3 => Call::ReadIndex,
            4 => Call::Stamp {
                frees_memory: reader.u8(WHAT)? != 0,
                entry: request.slice_ref(reader.bytes(WHAT)?),
            },
            _ => return Err(DecodeError(WHAT)),
        };
        reader.end(WHAT).map(|()| call)
    }
}

/// The answer to a call. The parts that the call does not ask for are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) timestamp: u64,
    pub(crate) index: u64,
    /// The encoded [`Verdict`](crate::entry::Verdict).
    pub(crate) verdict: Bytes,
}

impl Answer {
    pub(crate) fn encode(&self) -> Bytes {
        [&self.timestamp.to_le_bytes()[..], &self.index.to_le_bytes(), &self.verdict].concat().into()
    }

    pub(crate) fn decode(answer: &Bytes) -> Result<Answer, DecodeError> {
        let reader = &mut Decoder::new(answer);
        let (timestamp, index) = (reader.u64("answer")?, reader.u64("answer")?);
        Ok(Answer { timestamp, index, verdict: answer.slice_ref(reader.rest()) })
    }
}
