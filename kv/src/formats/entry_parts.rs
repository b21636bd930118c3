//! Defines the keys, writes and times that entries consist of.

/// Latest time that an entry may contain, in microseconds. Timestamps can therefore not overflow.
pub(crate) const MAX_TIME_US: u64 = 1 << 62;

/// The keys with `from <= key < to`, or the single key `from` if `to` is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span<K> {
    pub(crate) from: K,
    pub(crate) to: K,
}

impl<K: AsRef<[u8]>> Span<K> {
    /// Returns whether all keys of the span are less than `key`.
    pub(crate) fn is_before(&self, key: &[u8]) -> bool {
        let from = self.from.as_ref();
        let to = self.to.as_ref();
        if to.is_empty() { from < key } else { to <= key }
    }
}

/// Returns whether one of the ascending, disjoint `spans` contains `key`.
pub(crate) fn contains<K: AsRef<[u8]>>(spans: &[Span<K>], key: &[u8]) -> bool {
    spans.get(spans.partition_point(|span| span.is_before(key))).is_some_and(|span| span.from.as_ref() <= key)
}

/// A key with its new value, or with `None` if the key is deleted.
pub(crate) type Write<'a> = (&'a [u8], Option<&'a [u8]>);
