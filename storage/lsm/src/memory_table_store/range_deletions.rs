//! Stores deletions of row ranges as a step function over clustering keys.
//!
//! The deletion of one row is stored as a range too: from the row's key to the same key with a zero byte appended.
//! Deleted rows are therefore not kept among the rows of the partition, where reads would have to skip them.
//!
//! Only the latest deletion of each key matters. The map therefore has an entry for each key at which the time of the
//! latest deletion changes. The entry contains the [`DeletionTime`] that applies from this key on. Adjacent ranges with
//! the same time are merged, so repeating a deletion takes no more memory. (A list of deletions would grow each time,
//! and a lookup would have to search the whole list.) The content of the map depends only on the set of deletions, not
//! on their order.

use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
};

use bytes::Bytes;
use core_types::{PartitionChange, RangeEnd};

use crate::tree::DeletionTime;

/// Maps each clustering key to the latest range deletion that covers it.
#[derive(Debug, Default)]
pub(crate) struct RangeDeletions {
    steps: BTreeMap<Bytes, DeletionTime>,
}

impl RangeDeletions {
    /// Returns the latest deletion that covers `key`, or [`DeletionTime::NONE`] if there is none.
    pub(crate) fn at(&self, key: &[u8]) -> DeletionTime {
        let step = self.steps.range::<[u8], _>((Unbounded, Included(key))).next_back();
        step.map_or(DeletionTime::NONE, |step| *step.1)
    }

    /// Returns the latest deletion that covers the keys just before `key`.
    fn before(&self, key: &[u8]) -> DeletionTime {
        let step = self.steps.range::<[u8], _>((Unbounded, Excluded(key))).next_back();
        step.map_or(DeletionTime::NONE, |step| *step.1)
    }

    /// Adds the deletion of `from <= key < to`. `to` must be greater than `from`.
    pub(crate) fn add(&mut self, from: &[u8], to: Option<&[u8]>, deletion_time: DeletionTime) {
        if let Some(to) = to {
            self.split(to);
        }
        self.split(from);
        let upper = to.map_or(Unbounded, Excluded);
        for (_, step) in self.steps.range_mut::<[u8], _>((Included(from), upper)) {
            *step = deletion_time.max(*step);
        }
        self.join(from, to);
    }

    /// Adds an entry at `key` with the deletion that already applies there. This splits a range into two.
    fn split(&mut self, key: &[u8]) {
        if !self.steps.contains_key(key) {
            let value = self.at(key);
            self.steps.insert(Bytes::copy_from_slice(key), value);
        }
    }

    /// Merges adjacent ranges with the same time: removes entries in `from..=to` at which the time does not change.
    fn join(&mut self, from: &[u8], to: Option<&[u8]>) {
        let mut last = self.before(from);
        let upper = to.map_or(Unbounded, Included);
        let mut redundant = Vec::new();
        for (key, &value) in self.steps.range::<[u8], _>((Included(from), upper)) {
            if value == last {
                redundant.push(key.clone());
            }
            last = value;
        }
        for key in redundant {
            self.steps.remove(&key);
        }
    }

    /// Removes all deletions at or before `timestamp`, because a deletion of the whole partition covers them.
    pub(crate) fn prune(&mut self, timestamp: i64) {
        for value in self.steps.values_mut().filter(|value| value.timestamp <= timestamp) {
            *value = DeletionTime::NONE;
        }
        self.join(&[], None);
    }

    /// Returns the deletions that overlap `from <= key < to`, clipped to this range, ascending.
    pub(crate) fn within(&self, from: &Bytes, to: &RangeEnd) -> impl Iterator<Item = PartitionChange> {
        let parts = self.parts(from, to).into_iter().filter(|(.., value)| *value != DeletionTime::NONE);
        parts.map(|(from, to, DeletionTime { timestamp, died_at_seconds })| PartitionChange::DeleteRows {
            from,
            to,
            timestamp,
            died_at_seconds,
        })
    }

    /// Returns the parts of `from <= key < to` whose latest deletion has an earlier timestamp, ascending: (from, to).
    pub(crate) fn not_deleted_at(
        &self,
        timestamp: i64,
        from: &Bytes,
        to: &RangeEnd,
    ) -> Vec<(Bytes, RangeEnd)> {
        let mut found: Vec<(Bytes, RangeEnd)> = Vec::new();
        let parts = self.parts(from, to).into_iter().filter(|(.., value)| value.timestamp < timestamp);
        for (from, to, _) in parts {
            match found.last_mut().filter(|last| last.1.as_ref() == Some(&from)) {
                Some(last) => last.1 = to,
                None => found.push((from, to)),
            }
        }
        found
    }

    /// Splits `from <= key < to` where the latest deletion changes. Returns the parts, ascending: (from, to, deletion).
    fn parts(&self, from: &Bytes, to: &RangeEnd) -> Vec<(Bytes, RangeEnd, DeletionTime)> {
        if to.as_ref().is_some_and(|to| to <= from) {
            return Vec::new();
        }
        let upper = to.as_deref().map_or(Unbounded, Excluded);
        let mut found = Vec::new();
        let mut start = from.clone();
        let mut value = self.at(from);
        for (key, &next) in self.steps.range::<[u8], _>((Excluded(from.as_ref()), upper)) {
            found.push((std::mem::replace(&mut start, key.clone()), Some(key.clone()), value));
            value = next;
        }
        found.push((start, to.clone(), value));
        found
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    type Range = (u8, Option<u8>, DeletionTime);

    proptest! {
        /// Compares the step function with a search of the whole list of deletions, for 40 keys. Also checks that the
        /// order of the deletions does not matter, and that the map has no redundant entries.
        #[test]
        fn each_key_has_the_time_of_its_latest_deletion(
            ranges in prop::collection::vec((0u8..32, prop::option::of(0u8..32), (0i64..6, 0u32..3)), 0..12),
        ) {
            let dated = |(from, to, (timestamp, died_at_seconds))| {
                (from, to, DeletionTime { timestamp, died_at_seconds })
            };
            let ranges = ranges.into_iter().filter(|(from, to, _)| to.is_none_or(|to| to > *from));
            let ranges: Vec<Range> = ranges.map(dated).collect();
            let build = |order: &mut dyn Iterator<Item = &Range>| {
                let mut steps = RangeDeletions::default();
                for (from, to, time) in order {
                    steps.add(&[*from], to.map(|to| [to]).as_ref().map(|to| &to[..]), *time);
                }
                steps
            };
            let steps = build(&mut ranges.iter());
            let mut last = DeletionTime::NONE;
            let mut changes = 0;
            for key in 0u8..40 {
                let covers = |range: &&Range| range.0 <= key && range.1.is_none_or(|to| key < to);
                let expected = ranges.iter().filter(covers).map(|range| range.2).max().unwrap_or_default();
                prop_assert_eq!(steps.at(&[key]), expected);
                changes += usize::from(expected != last);
                last = expected;
            }
            prop_assert_eq!(steps.steps.len(), changes);
            for timestamp in 0..7 {
                let (from, to) = (Bytes::from_static(&[3]), Some(Bytes::from_static(&[30])));
                let parts = steps.not_deleted_at(timestamp, &from, &to);
                prop_assert!(parts.windows(2).all(|pair| pair[0].1.as_ref().is_some_and(|to| *to < pair[1].0)));
                for number in 0u8..40 {
                    let key = Bytes::copy_from_slice(&[number]);
                    let is_found = parts.iter().any(|(from, to)| *from <= key && to.as_ref().is_none_or(|to| key < *to));
                    let is_older = steps.at(&key).timestamp < timestamp;
                    prop_assert_eq!(is_found, (3..30).contains(&number) && is_older);
                }
            }
            prop_assert_eq!(build(&mut ranges.iter().rev()).steps, steps.steps);
        }
    }
}
