//! [`AdmissionFilter`] remembers which cache keys were requested recently, with two bytes per key. Caches use this
//! filter to admit only entries that are requested repeatedly.
//!
//! The filter stores a 16-bit fingerprint of each hash, in buckets of four. A new fingerprint displaces the oldest one
//! in its bucket. In rare cases, the filter therefore mistakes one key for another, or forgets a key early. Both errors
//! are acceptable for a cache. Lookups take no lock and touch one cache line.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Number of bits of a fingerprint.
const MARK_BITS: u32 = 16;
/// Number of fingerprints in a bucket.
pub(crate) const BUCKET_ENTRIES: usize = (u64::BITS / MARK_BITS) as usize;

#[derive(Debug)]
pub(crate) struct AdmissionFilter {
    /// Buckets of fingerprints. The newest fingerprint is in the lowest bits.
    buckets: Box<[AtomicU64]>,
}

impl AdmissionFilter {
    /// Creates a filter that remembers at least `capacity` hashes, and at most about twice as many. With a capacity of
    /// 0, the filter remembers nothing.
    pub(crate) fn of(capacity: usize) -> AdmissionFilter {
        let buckets = if capacity == 0 { 0 } else { capacity.div_ceil(BUCKET_ENTRIES).next_power_of_two() };
        AdmissionFilter { buckets: (0..buckets).map(|_| AtomicU64::new(0)).collect() }
    }

    fn bucket(&self, hash: u64) -> Option<&AtomicU64> {
        let last = self.buckets.len().checked_sub(1)?;
        Some(&self.buckets[hash as usize & last])
    }

    /// Returns true if this hash was inserted recently.
    pub(crate) fn contains(&self, hash: u64) -> bool {
        let fingerprint = fingerprint_of(hash);
        let bucket = self.bucket(hash).map_or(0, |bucket| bucket.load(Relaxed));
        (0..BUCKET_ENTRIES as u32).any(|nth| bucket >> (nth * MARK_BITS) & 0xffff == fingerprint)
    }

    /// Inserts a hash. The caller must have checked that the filter does not contain it yet.
    pub(crate) fn insert(&self, hash: u64) {
        if let Some(bucket) = self.bucket(hash) {
            // If two threads insert into a bucket at the same time, one of the hashes may be lost.
            bucket.store(bucket.load(Relaxed) << MARK_BITS | fingerprint_of(hash), Relaxed);
        }
    }
}

/// Returns the fingerprint of a hash. The fingerprint is never 0, because 0 marks an unused position in a bucket.
fn fingerprint_of(hash: u64) -> u64 {
    hash >> (u64::BITS - MARK_BITS) | 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_remembers_the_last_hashes_inserted() {
        let filter = AdmissionFilter::of(4_000);
        let hash = |n: u64| n << 48 | 5;
        assert!((0..4).all(|n| !filter.contains(hash(2 * n))));
        (0..4).for_each(|n| filter.insert(hash(2 * n)));
        assert!((0..4).all(|n| filter.contains(hash(2 * n))));
        filter.insert(hash(9));
        assert!(!filter.contains(hash(0)), "the oldest hash was displaced");
        assert!(filter.contains(hash(9)) && filter.contains(hash(2)));
        assert!(!filter.contains(6), "this hash is in another bucket");
        let none = AdmissionFilter::of(0);
        none.insert(1);
        assert!(!none.contains(1));
    }
}
