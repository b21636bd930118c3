//! [`EmptyIntervals`] remembers where scans of a tree have found only dead keys, so that later scans can jump (ADR 75).
//!
//! A scan reads at one sequence number, and cannot see later puts. So the interval that it reports is first only a
//! *candidate*, over which no scan jumps. From then on, each put removes its key from the interval before the put is
//! visible. A scan confirms a candidate if it sees all puts from before the report, and finds the keys dead.

use std::{
    collections::BTreeMap,
    ops::Bound::{self, Excluded, Included, Unbounded},
};

use bytes::Bytes;

use super::sst_builder::successor;

/// Maximum memory of one tree's intervals, in bytes. See [`EmptyIntervals::shrink`].
const MAX_BYTES: usize = if cfg!(test) { 16 << 10 } else { 256 << 10 };
/// Approximate memory of an interval without its keys, in bytes.
const INTERVAL_BYTES: usize = 192;

/// Says which changes a scan sees.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadPoint {
    pub(crate) sequence: u64,
    /// See [`Deletions::until`](core_types::Deletions::until).
    pub(crate) timestamp: u64,
}

#[derive(Clone, Debug)]
struct Interval {
    to: Bytes,
    /// No key of the interval was put after this sequence number.
    sequence: u64,
    /// The lowest `sequence` among the intervals from which this one was merged.
    first_sequence: u64,
    /// Lowest timestamp at which all keys are dead, for scans that also see `sequence`. `None` for a candidate.
    dead_since: Option<u64>,
    /// The value of [`EmptyIntervals::uses`] when a scan last used this interval.
    last_use: u64,
}

impl Interval {
    fn is_empty_at(&self, point: ReadPoint) -> bool {
        self.sequence <= point.sequence && self.dead_since.is_some_and(|since| since <= point.timestamp)
    }

    /// Returns the union with the adjacent `next` interval, unless one of them is a candidate. Only scans that can
    /// jump over both can jump over the union.
    fn union(&self, next: &Interval) -> Option<Interval> {
        Some(Interval {
            dead_since: Some(self.dead_since?.max(next.dead_since?)),
            to: next.to.clone(),
            sequence: self.sequence.max(next.sequence),
            first_sequence: self.first_sequence.min(next.first_sequence),
            last_use: self.last_use.max(next.last_use),
        })
    }

    /// Returns whether the ages of both intervals, in sequence numbers before `sequence`, are within a factor of two.
    /// If only such neighbours merge, a queue with ascending keys leaves a logarithmic number of intervals.
    fn has_similar_age(&self, next: &Interval, sequence: u64) -> bool {
        let newest = self.sequence.max(next.sequence);
        let oldest = self.first_sequence.min(next.first_sequence);
        sequence.checked_sub(newest).is_some_and(|age| age >= newest - oldest)
    }
}

/// Disjoint intervals of one tree. They exist only in memory, and never change the result of a scan.
#[derive(Debug, Default)]
pub(crate) struct EmptyIntervals {
    by_start: BTreeMap<Bytes, Interval>,
    bytes: usize,
    /// Sequence number of the last put, which may not be visible yet.
    last_put: u64,
    uses: u64,
}

impl EmptyIntervals {
    /// Takes `key` out of its interval, because the batch with this sequence number puts it.
    pub(crate) fn cut(&mut self, key: &[u8], sequence: u64) {
        self.last_put = sequence;
        if self.containing(key).is_some() {
            self.split_at(key);
            self.split_at(&successor(key));
            self.remove(key);
            self.shrink();
        }
    }

    /// Returns the bound to which a scan may jump from `key`, and the timestamp of the newest deletion on the way.
    pub(crate) fn jump(&mut self, key: &[u8], is_backward: bool, point: ReadPoint) -> Option<(Bytes, u64)> {
        let (start, first) = self.containing(key).filter(|(_, interval)| interval.is_empty_at(point))?;
        let start = start.clone();
        let end = first.to.clone();
        self.uses += 1;
        let (mut bound, mut rest) = match is_backward {
            true => (&end, self.by_start.range_mut::<Bytes, _>(..=&start)),
            false => (&start, self.by_start.range_mut::<Bytes, _>(&start..)),
        };
        let mut newest = 0;
        while let Some((from, interval)) = if is_backward { rest.next_back() } else { rest.next() } {
            let (near, far) = if is_backward { (&interval.to, from) } else { (from, &interval.to) };
            if near != bound || !interval.is_empty_at(point) {
                break;
            }
            interval.last_use = self.uses;
            (bound, newest) = (far, newest.max(interval.dead_since?));
        }
        Some((bound.clone(), newest))
    }

    /// Records that all keys with `from <= key < to` are dead at `point`.
    pub(crate) fn report(&mut self, from: &[u8], to: &[u8], point: ReadPoint) {
        self.uses += 1;
        self.add_candidates(from, to);
        let is_improved =
            |interval: &Interval| interval.sequence <= point.sequence && !interval.is_empty_at(point);
        for bound in [from, to] {
            if self.containing(bound).is_some_and(|(_, interval)| is_improved(interval)) {
                self.split_at(bound);
            }
        }
        let first = self.start_around(from);
        let bounds = (Included(&first[..]), Excluded(to));
        for (_, interval) in self.by_start.range_mut::<[u8], _>(bounds) {
            interval.last_use = self.uses;
            if is_improved(interval) {
                (interval.sequence, interval.first_sequence) = (point.sequence, point.sequence);
                interval.dead_since = Some(point.timestamp);
            }
        }
        self.merge(bounds, |earlier, next| earlier.has_similar_age(next, point.sequence));
        self.shrink();
    }

    /// Merges the adjacent intervals that begin within `bounds`, if `is_wanted` selects them.
    fn merge(
        &mut self,
        bounds: (Bound<&[u8]>, Bound<&[u8]>),
        is_wanted: impl Fn(&Interval, &Interval) -> bool,
    ) {
        let mut previous = None::<&mut Interval>;
        let mut merged = Vec::new();
        for (start, interval) in self.by_start.range_mut::<[u8], _>(bounds) {
            if let Some(earlier) = &mut previous
                && is_wanted(earlier, interval)
                && earlier.to == start
                && let Some(union) = earlier.union(interval)
            {
                self.bytes = self.bytes + union.to.len() - earlier.to.len();
                **earlier = union;
                merged.push(start.clone());
            } else {
                previous = Some(interval);
            }
        }
        merged.iter().for_each(|start| self.remove(start));
    }

    /// Adds candidates for the keys with `from <= key < to` that are in no interval yet.
    fn add_candidates(&mut self, from: &[u8], to: &[u8]) {
        let first = self.start_around(from);
        let known = self.by_start.range::<[u8], _>((Included(&first[..]), Excluded(to)));
        let mut gaps = Vec::new();
        let mut start = from;
        for (end, next) in known.map(|(start, interval)| (&start[..], &interval.to[..])).chain([(to, to)]) {
            if start < end {
                gaps.push([start, end].map(Bytes::copy_from_slice));
            }
            start = next;
        }
        let sequence = self.last_put;
        for [start, to] in gaps {
            self.insert(
                start,
                Interval { to, sequence, first_sequence: sequence, dead_since: None, last_use: 0 },
            );
        }
    }

    fn containing(&self, key: &[u8]) -> Option<(&Bytes, &Interval)> {
        let before = self.by_start.range::<[u8], _>((Unbounded, Included(key))).next_back();
        before.filter(|(_, interval)| key < interval.to)
    }

    /// Returns the start of the interval that has `key`, or else `key` itself.
    fn start_around(&self, key: &[u8]) -> Bytes {
        self.containing(key).map_or_else(|| Bytes::copy_from_slice(key), |(start, _)| start.clone())
    }

    fn split_at(&mut self, key: &[u8]) {
        if let Some((start, whole)) = self.containing(key).filter(|(start, _)| **start != key) {
            let start = start.clone();
            let whole = whole.clone();
            let key = Bytes::copy_from_slice(key);
            self.remove(&start);
            self.insert(start, Interval { to: key.clone(), ..whole });
            self.insert(key, whole);
        }
    }

    fn insert(&mut self, start: Bytes, interval: Interval) {
        self.bytes += INTERVAL_BYTES + start.len() + interval.to.len();
        self.by_start.insert(start, interval);
    }

    fn remove(&mut self, start: &[u8]) {
        self.bytes -= self.by_start.remove(start).map_or(0, |it| INTERVAL_BYTES + start.len() + it.to.len());
    }

    /// Frees at least a quarter of the memory once it exceeds the limit.
    ///
    /// Random keys leave new intervals between old ones, so all but the newest eighth first merge regardless of their
    /// age. If that is not enough, the least recently used half is dropped.
    fn shrink(&mut self) {
        if self.bytes <= MAX_BYTES {
            return;
        }
        let mut sequences = Vec::from_iter(self.by_start.values().map(|interval| interval.sequence));
        let recent = *sequences.select_nth_unstable(self.by_start.len() * 7 / 8).1;
        self.merge((Unbounded, Unbounded), |earlier, next| earlier.sequence.max(next.sequence) < recent);
        while self.bytes > MAX_BYTES / 4 * 3 {
            let mut all =
                Vec::from_iter(self.by_start.iter().map(|(start, it)| (it.last_use, start.clone())));
            all.sort_unstable();
            all[..all.len().div_ceil(2)].iter().for_each(|(_, start)| self.remove(start));
        }
    }

    /// Returns whether a candidate has `key`.
    #[cfg(test)]
    pub(crate) fn has_candidate(&self, key: &[u8]) -> bool {
        self.containing(key).is_some_and(|(_, interval)| interval.dead_since.is_none())
    }
}
