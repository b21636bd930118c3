//! [`Deletions`] lets a store recognize the values that stand for deleted keys in a state with versions.

/// The deletions that one scan sees.
#[derive(Clone, Copy, Debug)]
pub struct Deletions {
    /// The timestamp of the scan. A later deletion counts as an ordinary value.
    pub until: u64,
    /// Returns the timestamp of a value that is a deletion, which is above 0. All scans of a key must agree on this
    /// function, unless `until` is 0.
    pub decode: fn(&[u8]) -> Option<u64>,
}

impl Deletions {
    /// Lets all values count as ordinary ones.
    pub const NONE: Deletions = Deletions { until: 0, decode: |_| None };

    /// Returns the timestamp of `value`, if it is one of these deletions.
    #[inline]
    pub fn timestamp_of(&self, value: &[u8]) -> Option<u64> {
        (self.decode)(value).filter(|timestamp| *timestamp <= self.until)
    }
}
