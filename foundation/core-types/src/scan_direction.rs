//! Defines the direction in which a scan visits keys.

use std::cmp::Ordering;

/// The order in which a scan returns the keys of its range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ScanDirection {
    /// Ascending keys.
    #[default]
    Forward,
    /// Descending keys.
    Backward,
}

impl ScanDirection {
    /// Returns the next item of `ascending` in this direction.
    pub fn next_of<I: DoubleEndedIterator>(self, ascending: &mut I) -> Option<I::Item> {
        if self == ScanDirection::Forward { ascending.next() } else { ascending.next_back() }
    }

    /// Returns the items of `ascending` in this direction.
    pub fn arrange<I: DoubleEndedIterator>(self, mut ascending: I) -> impl Iterator<Item = I::Item> + use<I> {
        std::iter::from_fn(move || self.next_of(&mut ascending))
    }

    /// Returns `Less` if a scan in this direction reaches `one` before `other`.
    pub fn compare<K: Ord>(self, one: &K, other: &K) -> Ordering {
        if self == ScanDirection::Forward { one.cmp(other) } else { other.cmp(one) }
    }
}
