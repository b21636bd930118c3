//! Divides the keys into ranges, and finds the local replica of each.

use std::sync::Arc;

use crate::{
    entry::Span,
    error::KvError,
    records::{MAX_KEY_BYTES, RangeId},
    replica::Replica,
};

/// A bound after all keys.
static END: [u8; MAX_KEY_BYTES + 2] = [u8::MAX; MAX_KEY_BYTES + 2];

/// The keys with `start <= key < end`.
pub(crate) struct Range {
    pub(crate) id: RangeId,
    pub(crate) start: Vec<u8>,
    end: Option<Vec<u8>>,
    pub(crate) replica: Arc<Replica>,
}

impl Range {
    pub(crate) fn end(&self) -> &[u8] {
        self.end.as_deref().unwrap_or(&END)
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        (&self.start[..]..self.end()).contains(&key)
    }

    pub(crate) fn overlaps(&self, span: &Span<&[u8]>) -> bool {
        !span.is_before(&self.start) && span.from < self.end()
    }

    /// Fails unless the local replica may serve a reader at `timestamp`.
    pub(crate) fn require_readable(&self, timestamp: u64) -> Result<(), KvError> {
        if timestamp <= self.replica.readable_until() {
            Ok(())
        } else if self.start.is_empty() && self.end.is_none() {
            // The only range has had the timestamp, so its state was replaced.
            self.replica.confirm(timestamp)
        } else {
            Err(KvError::ReplicaBehind(self.id))
        }
    }
}

/// All ranges, in the order of their keys.
pub(crate) struct Ranges(Vec<Range>);

impl Ranges {
    /// `splits` are the ascending first keys of all ranges but the first.
    pub(crate) fn new(splits: &[Vec<u8>]) -> Ranges {
        let starts = [Vec::new()].into_iter().chain(splits.iter().cloned());
        let range = |(number, start): (usize, _)| Range {
            id: RangeId(number as u32),
            start,
            end: splits.get(number).cloned(),
            replica: Arc::new(Replica::new()),
        };
        Ranges(starts.enumerate().map(range).collect())
    }

    pub(crate) fn all(&self) -> &[Range] {
        &self.0
    }

    pub(crate) fn get(&self, id: RangeId) -> &Range {
        &self.0[id.0 as usize]
    }

    pub(crate) fn of_key(&self, key: &[u8]) -> &Range {
        &self.0[self.0.partition_point(|range| range.start[..] <= *key) - 1]
    }

    /// Returns the ranges that may have keys with `from <= key < to`. There is at least one.
    pub(crate) fn between(&self, from: &[u8], to: &[u8]) -> &[Range] {
        let first = self.of_key(from).id.0 as usize;
        &self.0[first..self.0.partition_point(|range| range.start[..] < *to).max(first + 1)]
    }
}
