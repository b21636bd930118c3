//! Keeps the part of a transaction that a range has prepared. Its reads and writes act as locks until it ends.

use bytes::Bytes;
use core_types::{DecodeError, Decoder};

use crate::{
    entry::{Commit, Entry, Span, contains},
    records::{AttemptId, KeyChange, MAX_VALUE_BYTES, PREPARED, RangeId},
};

/// A prepared part.
pub(crate) struct Prepared {
    pub(crate) attempt: AttemptId,
    pub(crate) decider: RangeId,
    pub(crate) checked_at: u64,
    /// The newest timestamp of the range before the part. The commit gets a later one.
    pub(crate) after: u64,

    /// If the part belongs to a split, the first key that moves. No other part may reach it.
    pub(crate) split_key: Option<Bytes>,
    /// Changes in ascending order of their keys.
    writes: Vec<(Bytes, Option<Bytes>)>,
    unchanged: Vec<Span<Bytes>>,
    not_deleted: Vec<Span<Bytes>>,
    /// The content of its records: `after`, and the `Prepare` entry.
    stored: Bytes,
}

fn decode_stored(stored: &[u8]) -> Result<(u64, RangeId, Commit<'_>), DecodeError> {
    let mut reader = Decoder::new(stored);
    match (reader.u64("prepared part")?, Entry::decode(reader.rest())?) {
        (after, Entry::Prepare { decider, part }) => Ok((after, decider, part)),
        _ => Err(DecodeError("prepared part")),
    }
}

impl Prepared {
    pub(crate) fn new(after: u64, entry: &[u8]) -> Result<Prepared, DecodeError> {
        Prepared::decode([&after.to_le_bytes(), entry].concat().into())
    }

    /// Decodes the joined values of [`Prepared::records`].
    pub(crate) fn decode(stored: Bytes) -> Result<Prepared, DecodeError> {
        let (after, decider, part) = decode_stored(&stored)?;
        let shared = |bytes: &[u8]| stored.slice_ref(bytes);
        let spans = |spans: &[Span<&[u8]>]| {
            spans.iter().map(|span| Span { from: shared(span.from), to: shared(span.to) }).collect()
        };
        Ok(Prepared {
            attempt: part.attempt,
            decider,
            checked_at: part.checked_at,
            after,
            split_key: part.split.map(|split| shared(split.key)),
            writes: part.writes.iter().map(|(key, value)| (shared(key), value.map(shared))).collect(),
            unchanged: spans(&part.unchanged),
            not_deleted: spans(&part.not_deleted),
            stored: stored.clone(),
        })
    }

    /// Returns the keys and values of its records. An entry can be larger than one value.
    pub(crate) fn records(&self) -> impl Iterator<Item = (Vec<u8>, Bytes)> {
        let key = self.attempt.key(PREPARED);
        let pieces = (0..).zip(self.stored.chunks(MAX_VALUE_BYTES));
        pieces.map(move |(number, piece)| ([&key[..], &[number]].concat(), self.stored.slice_ref(piece)))
    }

    pub(crate) fn part(&self) -> Result<Commit<'_>, DecodeError> {
        decode_stored(&self.stored).map(|(.., part)| part)
    }

    /// Returns the changes with `from <= key < to`.
    pub(crate) fn writes_in(&self, from: &[u8], to: &[u8]) -> &[(Bytes, Option<Bytes>)] {
        let position = |bound: &[u8]| self.writes.partition_point(|(key, _)| key < bound);
        &self.writes[position(from)..position(to.max(from))]
    }

    pub(crate) fn write_of(&self, key: &[u8]) -> Option<&Option<Bytes>> {
        self.writes.binary_search_by(|(own, _)| own[..].cmp(key)).ok().map(|at| &self.writes[at].1)
    }

    pub(crate) fn changes(&self) -> impl Iterator<Item = KeyChange<'_>> {
        self.writes.iter().map(|(key, value)| KeyChange::of_write(key, value.as_deref()))
    }

    /// Returns whether `change` violates one of the part's checks.
    pub(crate) fn forbids(&self, change: KeyChange<'_>) -> bool {
        contains(&self.unchanged, change.key)
            || (change.is_deletion && contains(&self.not_deleted, change.key))
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let items = self.writes.len() + self.unchanged.len() + self.not_deleted.len();
        self.stored.len() + items * size_of::<Span<Bytes>>()
    }
}
