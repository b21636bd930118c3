//! Defines what a replica keeps in memory about the intents of a large prepared part.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

use crate::formats::records::AttemptId;

/// Describes the intents of one attempt in one range.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Intents {
    pub(crate) attempt: AttemptId,
    /// All remaining intents have keys with `from <= key < to`.
    pub(crate) from: Bytes,
    pub(crate) to: Bytes,
    /// Number of keys in the largest `Extend` entry. An entry finishes or withdraws at most as many.
    pub(crate) step_keys: u64,
    /// Number of the applied `Extend` entries.
    pub(crate) entries: u64,
    /// Number of all entries by which the coordinator has shown that it is at work.
    pub(crate) renewals: u64,
    /// Number of the history records that the finish has written so far.
    pub(crate) history_parts: u32,
    /// `true` once the removal has begun. The intents then lock nothing.
    pub(crate) is_withdrawn: bool,
}

impl Intents {
    pub(crate) fn new(attempt: AttemptId) -> Intents {
        Intents { attempt, ..Intents::default() }
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        [&self.from, &self.to].into_iter().for_each(|bound| out.bytes(bound));
        [self.step_keys, self.entries, self.renewals].into_iter().for_each(|number| out.varint(number));
        out.u32(self.history_parts);
        out.u8(self.is_withdrawn.into());
        out.into_vec().into()
    }

    pub(crate) fn decode(attempt: AttemptId, record: &[u8]) -> Result<Intents, DecodeError> {
        const WHAT: &str = "state of intents";
        let reader = &mut Decoder::new(record);
        Ok(Intents {
            attempt,
            from: Bytes::copy_from_slice(reader.bytes(WHAT)?),
            to: Bytes::copy_from_slice(reader.bytes(WHAT)?),
            step_keys: reader.varint(WHAT)?,
            entries: reader.varint(WHAT)?,
            renewals: reader.varint(WHAT)?,
            history_parts: reader.u32(WHAT)?,
            is_withdrawn: reader.u8(WHAT)? != 0,
        })
    }

    /// Returns whether an intent may have a key with `from <= key < to`.
    pub(crate) fn overlaps(&self, from: &[u8], to: &[u8]) -> bool {
        !self.is_withdrawn && from.max(&self.from) < to.min(&self.to)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.from >= self.to
    }
}
