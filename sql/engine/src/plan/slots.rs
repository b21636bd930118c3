//! Sets of slots.

use std::ops::Range;

/// A set of slots, as ascending ranges that do not overlap.
#[derive(Clone, Debug, Default)]
pub(crate) struct Slots(Vec<Range<usize>>);

impl Slots {
    pub(crate) fn contains(&self, slot: usize) -> bool {
        self.0.get(self.0.partition_point(|range| range.end <= slot)).is_some_and(|range| range.start <= slot)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = usize> {
        self.0.iter().cloned().flatten()
    }
}

impl FromIterator<Range<usize>> for Slots {
    fn from_iter<I: IntoIterator<Item = Range<usize>>>(ranges: I) -> Slots {
        let mut ranges: Vec<_> = ranges.into_iter().filter(|range| !range.is_empty()).collect();
        ranges.sort_unstable_by_key(|range| range.start);
        ranges.dedup_by(|next, earlier| {
            let is_joined = next.start <= earlier.end;
            if is_joined {
                earlier.end = earlier.end.max(next.end);
            }
            is_joined
        });
        Slots(ranges)
    }
}

impl FromIterator<usize> for Slots {
    fn from_iter<I: IntoIterator<Item = usize>>(slots: I) -> Slots {
        slots.into_iter().map(|slot| slot..slot + 1).collect()
    }
}

impl From<Range<usize>> for Slots {
    fn from(range: Range<usize>) -> Slots {
        Slots(vec![range])
    }
}
