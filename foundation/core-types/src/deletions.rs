//! [`Deletions`] lets a store recognize deletion markers: the values that a multi-version state keeps for deleted keys.

/// The deletions that one scan sees.
#[derive(Clone, Copy, Debug)]
pub struct Deletions {
    /// The timestamp of the scan. A later deletion counts as an ordinary value.
    pub until: u64,
    /// Returns the timestamp of a deletion marker, which must be above 0, and `None` for other values. All scans of a
    /// key must use the same function, unless their `until` is 0.
    pub decode: fn(&[u8]) -> Option<u64>,
}

impl Deletions {
    /// Treats no value as a deletion.
    pub const NONE: Deletions = Deletions { until: 0, decode: |_| None };

    /// Returns the timestamp of `value`, if it is one of these deletions.
    #[inline]
    pub fn timestamp_of(&self, value: &[u8]) -> Option<u64> {
        (self.decode)(value).filter(|timestamp| *timestamp <= self.until)
    }
}
