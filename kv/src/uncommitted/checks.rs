//! Keeps the keys and ranges that must not change before a transaction commits.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use crate::formats::{entry::Span, records::KeyChange};

/// Memory use at which the checks are merged into fewer ranges, in bytes.
const MAX_BYTES: usize = 32 << 20;

/// Approximate memory use of a check without its keys, in bytes.
const CHECK_BYTES: usize = 128;

type Key = Arc<[u8]>;

/// The condition that a checked key must meet until the commit.
#[derive(Clone, Copy)]
pub(crate) enum Demand {
    Unchanged,
    NotDeleted,
}

/// Single keys, and disjoint ranges.
#[derive(Clone, Default)]
struct KeySet {
    keys: BTreeSet<Key>,
    /// The end of each range, by its start.
    ranges: BTreeMap<Key, Key>,
}

impl KeySet {
    /// Returns the range that contains `key`.
    fn range_at(&self, key: &[u8]) -> Option<(&Key, &Key)> {
        let before = self.ranges.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back();
        before.filter(|(_, to)| key < &to[..])
    }

    fn contains(&self, key: &[u8]) -> bool {
        self.keys.contains(key) || self.range_at(key).is_some()
    }

    /// Returns the lowest key of the set from `from` on.
    fn first_from<'a>(&'a self, from: &'a [u8]) -> Option<&'a [u8]> {
        let bounds = (Bound::Included(from), Bound::Unbounded);
        let next_range = self.ranges.range::<[u8], _>(bounds).next().map(|(start, _)| start);
        let next = self.keys.range::<[u8], _>(bounds).next().into_iter().chain(next_range).min();
        if self.range_at(from).is_some() { Some(from) } else { next.map(|key| &**key) }
    }

    /// Returns ascending, disjoint spans that contain all keys of the set for which `is_needed` is true.
    fn spans(&self, is_needed: impl Fn(&[u8]) -> bool) -> SpanList {
        let keys = self.keys.iter().filter(|key| is_needed(key) && self.range_at(key).is_none());
        let ranges = self.ranges.iter().map(|(from, to)| (from.clone(), Some(to.clone())));
        let mut spans: Vec<_> = keys.map(|key| (key.clone(), None)).chain(ranges).collect();
        spans.sort();
        SpanList(spans)
    }
}

/// Ascending, disjoint spans. A span without an end is a single key.
pub(crate) struct SpanList(Vec<(Key, Option<Key>)>);

impl SpanList {
    pub(crate) fn spans(&self) -> Vec<Span<&[u8]>> {
        self.0
            .iter()
            .map(|(from, to)| Span { from: &**from, to: to.as_deref().unwrap_or_default() })
            .collect()
    }

    /// Returns the size of the keys, with `span_bytes` more for each span.
    pub(crate) fn bytes(&self, span_bytes: usize) -> usize {
        self.0.iter().map(|(from, to)| span_bytes + from.len() + to.as_ref().map_or(0, |to| to.len())).sum()
    }

    /// Merges neighbours until [`SpanList::bytes`] is at most `max_bytes`, or one span is left. Neighbours
    /// with long common prefixes are merged first, so that a span rarely reaches into another table. Returns
    /// whether anything was merged.
    pub(crate) fn shrink(&mut self, span_bytes: usize, max_bytes: usize) -> bool {
        let count = self.0.len();
        while self.0.len() > 1 && self.bytes(span_bytes) > max_bytes {
            let common =
                |pair: &[(Key, _)]| pair[0].0.iter().zip(&*pair[1].0).take_while(|(a, b)| a == b).count();
            let gaps: Vec<usize> = self.0.windows(2).map(common).collect();
            let median = *gaps.clone().select_nth_unstable(gaps.len() / 2).1;
            let mut gaps = gaps.into_iter();
            self.0.dedup_by(|(from, to), (_, earlier_to)| {
                let merges = gaps.next() >= Some(median);
                if merges {
                    *earlier_to = Some(to.take().unwrap_or_else(|| [from, &[0][..]].concat().into()));
                }
                merges
            });
        }
        self.0.len() < count
    }
}

/// Describes how to undo one check.
#[derive(Clone)]
enum Undo {
    Key(Demand, Key),
    /// The range that begins at `from` has replaced the ranges `absorbed`.
    Range {
        demand: Demand,
        from: Key,
        absorbed: Vec<(Key, Key)>,
    },
}

/// The checks of a transaction.
#[derive(Clone, Default)]
pub(crate) struct Checks {
    /// The keys of each [`Demand`].
    sets: [KeySet; 2],
    /// The steps that can be undone, each with its memory use.
    journal: Vec<(Undo, usize)>,
    /// Number of steps before the journal. They were merged, and stay until the transaction ends.
    merged_steps: usize,
    bytes: usize,
}

impl Checks {
    pub(crate) fn add_key(&mut self, demand: Demand, key: &[u8]) {
        let keys = &mut self.sets[demand as usize].keys;
        if !keys.contains(key) {
            let key = Key::from(key);
            keys.insert(key.clone());
            self.record(CHECK_BYTES + key.len(), Undo::Key(demand, key));
        }
    }

    /// Demands that the keys with `from <= key < to` are unchanged.
    pub(crate) fn add_range(&mut self, from: &[u8], to: &[u8]) {
        self.add_range_with(Demand::Unchanged, from, to);
    }

    /// Adds those checks of `other` that are needed. `is_needed` gets their first key, and the end of a range.
    pub(crate) fn add_all(&mut self, other: &Checks, is_needed: impl Fn(&[u8], &[u8]) -> bool) {
        for demand in [Demand::Unchanged, Demand::NotDeleted] {
            let KeySet { keys, ranges } = &other.sets[demand as usize];
            keys.iter().filter(|key| is_needed(key, &[])).for_each(|key| self.add_key(demand, key));
            for (from, to) in ranges.iter().filter(|(from, to)| is_needed(from, to)) {
                self.add_range_with(demand, from, to);
            }
        }
    }

    fn add_range_with(&mut self, demand: Demand, from: &[u8], to: &[u8]) {
        let set = &mut self.sets[demand as usize];
        let first = set.range_at(from);
        if from >= to || first.is_some_and(|(_, end)| to <= &end[..]) {
            return;
        }
        let from = first.map_or_else(|| Key::from(from), |(start, _)| start.clone());
        let touched = set.ranges.range::<[u8], _>((Bound::Included(&*from), Bound::Included(to)));
        let absorbed: Vec<(Key, Key)> = touched.map(|(from, to)| (from.clone(), to.clone())).collect();
        let to = Key::from(absorbed.last().map_or(to, |(_, end)| to.max(end)));
        for (start, _) in &absorbed {
            set.ranges.remove(start);
        }
        let bytes = 2 * CHECK_BYTES + from.len() + to.len();
        set.ranges.insert(from.clone(), to);
        self.record(bytes, Undo::Range { demand, from, absorbed });
    }

    fn record(&mut self, bytes: usize, undo: Undo) {
        self.journal.push((undo, bytes));
        self.bytes += bytes;
        if self.bytes > MAX_BYTES {
            self.merge();
        }
    }

    /// Replaces the checks by fewer and larger ones, which cannot be undone.
    pub(crate) fn merge(&mut self) {
        let max_bytes = self.bytes / 4;
        self.merged_steps = self.position();
        (self.journal, self.bytes) = (Vec::new(), 0);
        for set in &mut self.sets {
            let mut list = set.spans(|_| true);
            list.shrink(CHECK_BYTES, max_bytes);
            self.bytes += list.bytes(CHECK_BYTES);
            *set = KeySet::default();
            for (from, to) in list.0 {
                match to {
                    Some(to) => set.ranges.extend([(from, to)]),
                    None => set.keys.extend([from]),
                }
            }
        }
    }

    /// Removes the checks of the single keys for which `is_written` is true. No undo may follow.
    pub(crate) fn remove_keys(&mut self, is_written: impl Fn(&[u8]) -> bool) {
        self.sets.iter_mut().for_each(|set| set.keys.retain(|key| !is_written(key)));
    }

    /// Returns whether `change` violates a check.
    pub(crate) fn forbids(&self, change: KeyChange<'_>) -> bool {
        let [unchanged, not_deleted] = &self.sets;
        unchanged.contains(change.key) || (change.is_deletion && not_deleted.contains(change.key))
    }

    /// Returns the lowest key from `from` on that a check concerns.
    pub(crate) fn first_from<'a>(&'a self, from: &'a [u8]) -> Option<&'a [u8]> {
        self.sets.iter().filter_map(|set| set.first_from(from)).min()
    }

    /// Returns the checks with this `demand`, without the single keys for which `is_written` is true.
    pub(crate) fn spans(&self, demand: Demand, is_written: impl Fn(&[u8]) -> bool) -> SpanList {
        self.sets[demand as usize].spans(|key| !is_written(key))
    }

    /// Returns the number of steps so far, for [`Checks::undo`].
    pub(crate) fn position(&self) -> usize {
        self.merged_steps + self.journal.len()
    }

    fn take_steps_from(&mut self, position: usize) -> Vec<(Undo, usize)> {
        self.journal.split_off(position.saturating_sub(self.merged_steps).min(self.journal.len()))
    }

    /// Undoes all steps after the first `position` ones.
    pub(crate) fn undo(&mut self, position: usize) {
        for (undo, bytes) in self.take_steps_from(position).into_iter().rev() {
            self.bytes -= bytes;
            match undo {
                Undo::Key(demand, key) => drop(self.sets[demand as usize].keys.remove(&key)),
                Undo::Range { demand, from, absorbed } => {
                    let ranges = &mut self.sets[demand as usize].ranges;
                    ranges.remove(&from);
                    ranges.extend(absorbed);
                }
            }
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes
    }
}
