//! Divides the keys into ranges. Ranges only split, so one list tells which range had a key at any timestamp.

use std::collections::BTreeMap;

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

use crate::formats::{
    entry::Span,
    records::{MAX_KEY_BYTES, RangeId},
};

/// A bound after all keys.
static END: [u8; MAX_KEY_BYTES + 2] = [u8::MAX; MAX_KEY_BYTES + 2];

/// The keys with `start <= key < end`, which one Raft group has from the timestamp `since` on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Range {
    pub(crate) id: RangeId,
    pub(crate) start: Bytes,
    /// Empty for the last range.
    pub(crate) end: Bytes,
    pub(crate) since: u64,
}

impl Range {
    /// The first range before any split.
    pub(crate) const WHOLE: Range =
        Range { id: RangeId::FIRST, start: Bytes::new(), end: Bytes::new(), since: 0 };

    /// Returns a bound after the keys of the range.
    pub(crate) fn limit(&self) -> &[u8] {
        if self.end.is_empty() { &END } else { &self.end }
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.start <= key && (self.end.is_empty() || key < self.end)
    }

    pub(crate) fn overlaps(&self, span: &Span<&[u8]>) -> bool {
        !span.is_before(&self.start) && span.from < self.limit()
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        self.id.encode(&mut out);
        out.bytes(&self.start);
        out.bytes(&self.end);
        out.u64(self.since);
        out.into_vec().into()
    }

    pub(crate) fn decode(record: &[u8]) -> Result<Range, DecodeError> {
        const WHAT: &str = "range";
        let reader = &mut Decoder::new(record);
        let id = RangeId::decode(reader)?;
        let start = Bytes::copy_from_slice(reader.bytes(WHAT)?);
        let end = Bytes::copy_from_slice(reader.bytes(WHAT)?);
        Ok(Range { id, start, end, since: reader.u64(WHAT)? })
    }
}

/// All ranges but the first as their splits have created them, in the order of their keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct RangeMap {
    ranges: Vec<Range>,
    starts: BTreeMap<RangeId, Bytes>,
}

impl RangeMap {
    pub(crate) fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.ranges.len()
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = RangeId> {
        self.starts.keys().copied()
    }

    pub(crate) fn add(&mut self, range: Range) {
        debug_assert!(self.start_of(range.id).is_none(), "one split creates each range");
        self.starts.insert(range.id, range.start.clone());
        self.ranges.insert(self.ranges.partition_point(|other| other.start < range.start), range);
    }

    /// Returns the first key of a range, unless no split has created it.
    pub(crate) fn start_of(&self, id: RangeId) -> Option<&Bytes> {
        self.starts.get(&id)
    }

    /// Returns the range that has `key` at `timestamp`, with its bounds of that time.
    pub(crate) fn of_key(&self, key: &[u8], timestamp: u64) -> Range {
        let (before, after) = self.ranges.split_at(self.ranges.partition_point(|range| range.start <= key));
        let exists = |range: &&Range| range.since <= timestamp;
        let end = after.iter().find(exists).map_or_else(Bytes::new, |next| next.start.clone());
        Range { end, ..before.iter().rfind(exists).cloned().unwrap_or(Range::WHOLE) }
    }

    /// Returns the range after `range` at `timestamp`.
    pub(crate) fn after(&self, range: &Range, timestamp: u64) -> Option<Range> {
        (!range.end.is_empty()).then(|| self.of_key(&range.end, timestamp))
    }

    /// Returns the ranges that may have keys with `from <= key < to` at `timestamp`. There is at least one.
    pub(crate) fn between(&self, from: &[u8], to: &[u8], timestamp: u64) -> Vec<Range> {
        let next = |range: &Range| self.after(range, timestamp).filter(|next| next.start < to);
        std::iter::successors(Some(self.of_key(from, timestamp)), next).collect()
    }

    /// Returns the timestamps of the splits with `after < timestamp <= until`.
    pub(crate) fn splits_in(&self, (after, until): (u64, u64)) -> impl Iterator<Item = u64> {
        self.ranges.iter().map(|range| range.since).filter(move |since| after < *since && *since <= until)
    }
}
