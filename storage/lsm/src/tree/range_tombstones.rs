//! [`RangeTombstones`]: a set of range deletions, stored as a step function over keys.
//!
//! A range deletion covers the keys `from <= key < to`, and removes their values at or before its timestamp. Each range
//! deletion also has the sequence number of its batch, because a reader sees only the deletions up to its own sequence
//! number. Among these, only the deletion with the latest [`DeletionTime`] matters for a key.
//!
//! The map has an entry for each key at which a deletion starts or ends. The entry contains the *versions* that apply
//! from this key to the next entry. A version is the sequence number and the [`DeletionTime`] of one deletion. Within
//! an entry, both ascend: a later deletion without a later time has no effect, and is omitted. (Pebble and RocksDB call
//! such an entry a fragment.)

use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
};

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, MIN_TIMESTAMP};

/// Says what a deletion removes, and for how long it must be kept. Of two deletions, the one with the later timestamp
/// counts, and at equal timestamps the one that died later.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct DeletionTime {
    /// The deletion removes values with timestamps up to and including this one.
    pub timestamp: i64,
    /// Time of the deletion's death, in seconds since 1970; 0 for a deletion that died long ago. See
    /// [`GcHorizon::died_before_seconds`](super::GcHorizon::died_before_seconds).
    pub died_at_seconds: u32,
}

impl DeletionTime {
    /// Stands for no deletion. Every deletion is later.
    pub const NONE: DeletionTime = DeletionTime { timestamp: MIN_TIMESTAMP, died_at_seconds: 0 };
}

impl Default for DeletionTime {
    fn default() -> DeletionTime {
        DeletionTime::NONE
    }
}

/// Converts the timestamp of a deletion that died long ago.
impl From<i64> for DeletionTime {
    fn from(timestamp: i64) -> DeletionTime {
        DeletionTime { timestamp, died_at_seconds: 0 }
    }
}

/// Sequence number and time of a range deletion.
pub(crate) type TombstoneVersion = (u64, DeletionTime);

/// A set of range deletions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RangeTombstones {
    /// For each key, the range deletions that apply from this key to the next key in the map. Sequence numbers and
    /// times ascend.
    steps: BTreeMap<Bytes, Vec<TombstoneVersion>>,
}

impl RangeTombstones {
    pub(crate) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns the latest timestamp of a deletion of `key` that a reader at `sequence` sees; [`MIN_TIMESTAMP`] if there
    /// is none.
    pub(crate) fn deleted_at(&self, key: &[u8], sequence: u64) -> i64 {
        self.deletion_of(key, sequence).timestamp
    }

    /// Returns the latest deletion of `key` that a reader at `sequence` sees.
    fn deletion_of(&self, key: &[u8], sequence: u64) -> DeletionTime {
        let step = self.steps.range::<[u8], _>((Unbounded, Included(key))).next_back();
        step.map_or(DeletionTime::NONE, |(_, versions)| seen(versions, sequence))
    }

    /// Adds the deletion of `from <= key < to`. An empty range has no effect. Returns by how many bytes the memory has
    /// grown.
    pub(crate) fn add(
        &mut self,
        from: &[u8],
        to: Option<&[u8]>,
        tombstone_version: TombstoneVersion,
    ) -> isize {
        if to.is_some_and(|to| to <= from) {
            return 0;
        }
        let mut grown = to.map_or(0, |to| self.split(to)) + self.split(from);
        let upper = to.map_or(Unbounded, Excluded);
        for (_, versions) in self.steps.range_mut::<[u8], _>((Included(from), upper)) {
            let before = versions.len() as isize;
            add_version(versions, tombstone_version);
            grown += (versions.len() as isize - before) * size_of::<TombstoneVersion>() as isize;
        }
        grown
    }

    /// Splits the range that contains `key`: adds an entry at `key` with the deletions that already apply there.
    /// Returns the memory of the new entry, in bytes.
    pub(crate) fn split(&mut self, key: &[u8]) -> isize {
        if self.steps.contains_key(key) {
            return 0;
        }
        let before = self.steps.range::<[u8], _>((Unbounded, Excluded(key))).next_back();
        let versions = before.map_or_else(Vec::new, |(_, versions)| versions.clone());
        let bytes = step_bytes(key, &versions);
        self.steps.insert(Bytes::copy_from_slice(key), versions);
        bytes as isize
    }

    /// Adds all deletions of `other`.
    pub(crate) fn merge(&mut self, other: &RangeTombstones) {
        for (from, to, versions) in other.spans() {
            for &version in versions {
                self.add(from, to.map(AsRef::as_ref), version);
            }
        }
    }

    /// Returns all ranges that have deletions, in ascending order: from, to, and the deletions of this range.
    pub(crate) fn spans(&self) -> impl Iterator<Item = (&Bytes, Option<&Bytes>, &Vec<TombstoneVersion>)> {
        let ends = self.steps.keys().skip(1).map(Some).chain([None]);
        let spans = self.steps.iter().zip(ends).map(|((from, versions), to)| (from, to, versions));
        spans.filter(|(.., versions)| !versions.is_empty())
    }

    /// Returns the deletions that overlap `from <= key < to`, clipped to this range.
    pub(crate) fn clip(&self, from: &[u8], to: Option<&[u8]>) -> RangeTombstones {
        self.clip_some(from, to, usize::MAX).0
    }

    /// Works like [`RangeTombstones::clip`], but returns at most `limit` ranges. If there are more, also returns the
    /// key at which the result ends.
    pub(crate) fn clip_some(
        &self,
        from: &[u8],
        to: Option<&[u8]>,
        limit: usize,
    ) -> (RangeTombstones, Option<Bytes>) {
        let mut steps: BTreeMap<Bytes, Vec<TombstoneVersion>> = BTreeMap::new();
        if to.is_some_and(|to| to <= from) {
            return (RangeTombstones::default(), None);
        }
        let at_from = self.steps.range::<[u8], _>((Unbounded, Included(from))).next_back();
        if let Some((_, versions)) = at_from.filter(|(_, versions)| !versions.is_empty()) {
            steps.insert(Bytes::copy_from_slice(from), versions.clone());
        }
        let mut more = None;
        for (key, versions) in self.steps.range::<[u8], _>((Excluded(from), to.map_or(Unbounded, Excluded))) {
            if steps.len() >= limit && !versions.is_empty() {
                more = Some(key.clone());
                break;
            }
            if !versions.is_empty() || !steps.is_empty() {
                steps.insert(key.clone(), versions.clone());
            }
        }
        let end = more.clone().or_else(|| to.map(Bytes::copy_from_slice));
        if let Some(end) =
            end.filter(|_| steps.last_key_value().is_some_and(|(_, versions)| !versions.is_empty()))
        {
            steps.insert(end, Vec::new());
        }
        (RangeTombstones { steps }, more)
    }

    /// Filters the deletions of each range. `keep` receives a range (from, to) and its deletions, and returns the
    /// deletions to keep.
    pub(crate) fn retain_versions(
        &mut self,
        mut keep: impl FnMut(&[u8], Option<&[u8]>, &[TombstoneVersion]) -> Vec<TombstoneVersion>,
    ) {
        let mut thinned: BTreeMap<Bytes, Vec<TombstoneVersion>> = BTreeMap::new();
        for (from, to, versions) in self.spans() {
            let versions = keep(from, to.map(AsRef::as_ref), versions);
            // Adjacent ranges that now have the same deletions are merged.
            if thinned.last_key_value().is_none_or(|(_, before)| *before != versions) {
                thinned.insert(from.clone(), versions);
            }
            if let Some(to) = to {
                let gap = self.steps.get(to).is_none_or(Vec::is_empty);
                if gap && thinned.last_key_value().is_some_and(|(_, last)| !last.is_empty()) {
                    thinned.insert(to.clone(), Vec::new());
                }
            }
        }
        if thinned.values().all(Vec::is_empty) {
            thinned.clear();
        }
        self.steps = thinned;
    }

    /// Returns the start of the first range and the end of the last range. The end is `None` if the last range has no
    /// end.
    pub(crate) fn extent(&self) -> Option<(Bytes, Option<Bytes>)> {
        let from = self.spans().next()?.0.clone();
        let to = self.spans().last()?.1.cloned();
        Some((from, to))
    }

    /// Returns all entries of the map in ascending order: a key, and the deletions that apply from this key to the next
    /// one.
    pub(crate) fn steps(&self) -> impl Iterator<Item = (&Bytes, &[TombstoneVersion])> {
        self.steps.iter().map(|(key, versions)| (key, versions.as_slice()))
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.steps.iter().map(|(key, versions)| step_bytes(key, versions)).sum()
    }

    /// Adds an entry after all existing ones.
    pub(crate) fn push_step(&mut self, key: &[u8], versions: Vec<TombstoneVersion>) {
        self.steps.insert(Bytes::copy_from_slice(key), versions);
    }
}

/// Encodes the deletions of a range for storage: `(sequence varint | timestamp i64 | time of death u32)...`.
pub(crate) fn encode_versions(versions: &[TombstoneVersion]) -> Vec<u8> {
    let mut out = Encoder::new();
    for (sequence, DeletionTime { timestamp, died_at_seconds }) in versions {
        out.varint(*sequence);
        out.raw(&timestamp.to_le_bytes());
        out.u32(*died_at_seconds);
    }
    out.into_vec()
}

/// Decodes deletions that [`encode_versions`] has encoded.
pub(crate) fn decode_versions(bytes: &[u8]) -> Result<Vec<TombstoneVersion>, DecodeError> {
    const WHAT: &str = "range tombstone";
    let mut reader = Decoder::new(bytes);
    let mut versions: Vec<TombstoneVersion> = Vec::new();
    while !reader.is_empty() {
        let sequence = reader.varint(WHAT)?;
        let timestamp = reader.i64(WHAT)?;
        let died_at_seconds = reader.u32(WHAT)?;
        let version = (sequence, DeletionTime { timestamp, died_at_seconds });
        if versions.last().is_some_and(|last| last.0 >= version.0 || last.1 >= version.1) {
            return Err(DecodeError(WHAT));
        }
        versions.push(version);
    }
    Ok(versions)
}

/// Returns the memory of an entry, in bytes. The result includes the key, the deletions, the space for an entry in a
/// map whose nodes are 70 % full, and the allocator's overhead for two allocations. The tests in `tests/memory.rs`
/// compare this estimate with the allocator's numbers.
fn step_bytes(key: &[u8], versions: &[TombstoneVersion]) -> usize {
    const COST: usize = size_of::<(Bytes, Vec<TombstoneVersion>)>() * 10 / 7 + 40;
    key.len() + size_of_val(versions) + COST
}

/// Returns the last deletion at or before `sequence`; [`DeletionTime::NONE`] if there is none.
pub(crate) fn seen(versions: &[TombstoneVersion], sequence: u64) -> DeletionTime {
    let count = versions.partition_point(|version| version.0 <= sequence);
    count.checked_sub(1).map_or(DeletionTime::NONE, |last| versions[last].1)
}

fn add_version(versions: &mut Vec<TombstoneVersion>, tombstone_version: TombstoneVersion) {
    let at = versions.partition_point(|other| other.0 < tombstone_version.0);
    if seen(versions, tombstone_version.0) >= tombstone_version.1 {
        return;
    }
    // Deletions with a higher sequence number, but without a later time, no longer have an effect.
    let end = at + versions[at..].iter().take_while(|other| other.1 <= tombstone_version.1).count();
    versions.splice(at..end, [tombstone_version]);
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    type Range = (u8, Option<u8>, u64, DeletionTime);

    fn deletion_time() -> impl Strategy<Value = DeletionTime> {
        (0i64..8, 0u32..3)
            .prop_map(|(timestamp, died_at_seconds)| DeletionTime { timestamp, died_at_seconds })
    }

    fn of(ranges: &[Range]) -> RangeTombstones {
        let mut built = RangeTombstones::default();
        for (from, to, sequence, time) in ranges {
            built.add(&[*from], to.map(|to| [to]).as_ref().map(|to| &to[..]), (*sequence, *time));
        }
        built
    }

    fn naive(ranges: &[Range], key: u8, sequence: u64) -> DeletionTime {
        let covers =
            |range: &&Range| range.0 <= key && range.1.is_none_or(|to| key < to) && range.2 <= sequence;
        ranges.iter().filter(covers).map(|range| range.3).max().unwrap_or_default()
    }

    proptest! {
        #[test]
        fn each_reader_sees_the_latest_deletion_of_each_key(
            ranges in prop::collection::vec(
                (0u8..20, prop::option::of(0u8..20), 0u64..8, deletion_time()),
                0..12,
            ),
            cut in (0u8..20, prop::option::of(0u8..20)),
            limit in 1usize..4,
        ) {
            let built = of(&ranges);
            let mut other = RangeTombstones::default();
            other.merge(&of(&ranges[ranges.len() / 2..]));
            other.merge(&of(&ranges[..ranges.len() / 2]));
            let part = built.clip(&[cut.0], cut.1.map(|to| [to]).as_ref().map(|to| &to[..]));
            let (some, more) = built.clip_some(&[cut.0], cut.1.map(|to| [to]).as_ref().map(|to| &to[..]), limit);
            prop_assert!(some.spans().count() <= limit);
            let mut same = built.clone();
            same.retain_versions(|_, _, versions| versions.to_vec());
            let mut late = built.clone();
            let is_late = |time: &DeletionTime| time.timestamp >= 4;
            late.retain_versions(|_, _, versions| {
                versions.iter().copied().filter(|version| is_late(&version.1)).collect()
            });
            for key in 0..24 {
                for sequence in 0..9 {
                    let expected = naive(&ranges, key, sequence);
                    let expected_if = |is_there: bool| if is_there { expected } else { DeletionTime::NONE };
                    prop_assert_eq!(built.deletion_of(&[key], sequence), expected);
                    prop_assert_eq!(built.deleted_at(&[key], sequence), expected.timestamp);
                    prop_assert_eq!(other.deletion_of(&[key], sequence), expected);
                    prop_assert_eq!(same.deletion_of(&[key], sequence), expected);
                    prop_assert_eq!(late.deletion_of(&[key], sequence), expected_if(is_late(&expected)));
                    let within = cut.0 <= key && cut.1.is_none_or(|to| key < to);
                    prop_assert_eq!(part.deletion_of(&[key], sequence), expected_if(within));
                    let is_within_limit = within && more.as_ref().is_none_or(|more| more[..] > [key][..]);
                    prop_assert_eq!(some.deletion_of(&[key], sequence), expected_if(is_within_limit));
                }
            }
            let mut stored = RangeTombstones::default();
            for (key, versions) in built.steps() {
                stored.push_step(key, decode_versions(&encode_versions(versions)).unwrap());
            }
            prop_assert_eq!(stored, built);
        }

        #[test]
        fn arbitrary_bytes_do_not_cause_a_panic(bytes: Vec<u8>) {
            let _ = decode_versions(&bytes);
        }
    }
}
