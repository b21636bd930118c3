//! Counts memory in a [`MemoryPool`]. Every counted byte belongs to a [`MemoryReservation`], which returns it when it is
//! dropped. So an early return, a cancelled task or a panic leaves no bytes counted.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// A share grows only while it has at most this many times the bytes that stay free in its parent.
const SHARE_FACTOR: usize = 3;

/// Counts the bytes of its reservations. Clones share the count. The default pool has no limit.
#[derive(Clone, Debug, Default)]
pub struct MemoryPool(Arc<Counter>);

#[derive(Debug, Default)]
struct Counter {
    used_bytes: AtomicUsize,
    limit_bytes: Option<usize>,
    parent: Option<MemoryPool>,
    /// True if the pool must leave a part of its parent to others.
    is_share: bool,
    /// Size up to which the pool may grow even if its parent is full.
    guaranteed_bytes: usize,
}

impl MemoryPool {
    /// Creates a pool with a limit. Only the methods whose names begin with `try_` respect the limit.
    pub fn new(limit_bytes: usize) -> MemoryPool {
        MemoryPool(Arc::new(Counter { limit_bytes: Some(limit_bytes), ..Counter::default() }))
    }

    /// Creates a pool for a part of this one, such as one connection. Its reservations count in both pools.
    pub fn child(&self) -> MemoryPool {
        MemoryPool(Arc::new(Counter { parent: Some(self.clone()), ..Counter::default() }))
    }

    /// Creates a child that always leaves room for other children.
    ///
    /// The child grows only while it has at most three times the bytes that stay free. So the first child can take three
    /// quarters of this pool, the second three quarters of the rest, and so on (Choudhury and Hahne, "Dynamic queue
    /// length thresholds for shared-memory packet switches", 1998).
    pub fn share(&self) -> MemoryPool {
        MemoryPool(Arc::new(Counter { parent: Some(self.clone()), is_share: true, ..Counter::default() }))
    }

    /// Creates a [share](MemoryPool::share) with a limit of its own. It gets its first `guaranteed_bytes` even if this pool is full.
    pub fn part(&self, limit_bytes: usize, guaranteed_bytes: usize) -> MemoryPool {
        MemoryPool(Arc::new(Counter {
            used_bytes: 0.into(),
            limit_bytes: Some(limit_bytes),
            parent: Some(self.clone()),
            is_share: true,
            guaranteed_bytes: guaranteed_bytes.min(limit_bytes),
        }))
    }

    /// Returns the size that the pool can reach while no other one uses its parents.
    pub fn limit(&self) -> usize {
        let of_parent = self.0.parent.as_ref().map_or(usize::MAX, MemoryPool::limit);
        self.size_within(of_parent)
    }

    /// Returns the size that the pool can reach if its parent has `available` bytes for it, including those that it has.
    fn size_within(&self, available: usize) -> usize {
        let Counter { limit_bytes, is_share, guaranteed_bytes, .. } = *self.0;
        let borrowed = if is_share { available - available.div_ceil(SHARE_FACTOR + 1) } else { available };
        borrowed.max(guaranteed_bytes).min(limit_bytes.unwrap_or(usize::MAX))
    }

    /// Returns true if no other handle and no reservation refers to this pool.
    pub(crate) fn is_abandoned(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }

    /// Returns the number of bytes that the limits of this pool and of its parents still allow.
    fn free(&self) -> usize {
        let (used, of_parent) = (self.used(), self.0.parent.as_ref().map_or(usize::MAX, MemoryPool::free));
        self.size_within(of_parent.saturating_add(used)).saturating_sub(used)
    }

    /// Returns the number of reserved bytes.
    pub fn used(&self) -> usize {
        self.0.used_bytes.load(Relaxed)
    }

    /// Reserves `bytes` even if they exceed the limit, for data that is already in memory.
    pub fn reserve(&self, bytes: usize) -> MemoryReservation {
        let mut reservation = MemoryReservation { pool: self.clone(), bytes: 0 };
        reservation.resize(bytes);
        reservation
    }

    /// Reserves `bytes` if the pool is then within its limit.
    pub fn try_reserve(&self, bytes: usize) -> Option<MemoryReservation> {
        self.try_add(bytes).then(|| MemoryReservation { pool: self.clone(), bytes })
    }

    /// Returns true if `bytes` could be reserved now. With 0 bytes, returns false if a limit is exceeded.
    pub fn has_room(&self, bytes: usize) -> bool {
        self.used().checked_add(bytes).is_some_and(|sum| {
            sum <= self.limit_for(bytes)
                && (self.is_guaranteed(sum)
                    || self.0.parent.as_ref().is_none_or(|parent| parent.has_room(bytes)))
        })
    }

    fn is_guaranteed(&self, size: usize) -> bool {
        self.0.guaranteed_bytes > 0 && size <= self.0.guaranteed_bytes
    }

    /// Returns the limit that applies after `bytes` more are reserved.
    fn limit_for(&self, bytes: usize) -> usize {
        let Counter { limit_bytes, parent, is_share, guaranteed_bytes, .. } = &*self.0;
        let of_share = parent.as_ref().filter(|_| *is_share).map_or(usize::MAX, |parent| {
            parent.free().saturating_sub(bytes).saturating_mul(SHARE_FACTOR).max(*guaranteed_bytes)
        });
        of_share.min(limit_bytes.unwrap_or(usize::MAX))
    }

    fn try_add(&self, bytes: usize) -> bool {
        let (Counter { used_bytes, parent, .. }, limit_bytes) = (&*self.0, self.limit_for(bytes));
        let add = |used: usize| used.checked_add(bytes).filter(|sum| *sum <= limit_bytes);
        let Ok(before) = used_bytes.fetch_update(Relaxed, Relaxed, add) else { return false };

        let Some(parent) = parent else { return true };
        if self.is_guaranteed(before + bytes) {
            parent.add(bytes);
        } else if !parent.try_add(bytes) {
            used_bytes.fetch_sub(bytes, Relaxed);
            return false;
        }
        true
    }

    /// Adds bytes to this pool and its parents, whatever their limits are. The sum wraps around, so this can also subtract.
    #[inline]
    fn add(&self, bytes: usize) {
        for pool in std::iter::successors(Some(self), |pool| pool.0.parent.as_ref()) {
            pool.0.used_bytes.fetch_add(bytes, Relaxed);
        }
    }
}

/// Keeps bytes of a [`MemoryPool`] reserved until it is dropped.
#[derive(Debug)]
#[must_use = "dropping a reservation returns its memory"]
pub struct MemoryReservation {
    pool: MemoryPool,
    bytes: usize,
}

impl MemoryReservation {
    /// Returns the size of the reservation.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Lets the reserved bytes count in `pool` from now on, even if they exceed its limit.
    #[inline]
    pub fn move_to(&mut self, pool: &MemoryPool) {
        if !Arc::ptr_eq(&self.pool.0, &pool.0) {
            *self = pool.reserve(self.bytes);
        }
    }

    /// Changes the size to `bytes`, even if the pool then exceeds its limit.
    #[inline]
    pub fn resize(&mut self, bytes: usize) {
        if bytes == self.bytes {
            return;
        }
        self.pool.add(bytes.wrapping_sub(self.bytes));
        self.bytes = bytes;
    }

    /// Changes the size to `bytes`. Returns false and keeps the size if the additional bytes exceed the pool's limit.
    #[inline]
    #[must_use]
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        if bytes <= self.bytes {
            self.resize(bytes);
        } else if self.pool.try_add(bytes - self.bytes) {
            self.bytes = bytes;
        }
        self.bytes == bytes
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reservation_grows_within_the_limit_and_can_always_shrink() {
        let pool = MemoryPool::new(10);
        let mut memory = pool.reserve(4);
        assert!(memory.try_resize(10) && !memory.try_resize(11));
        assert_eq!((memory.bytes(), pool.used()), (10, 10));
        memory.resize(30);
        assert!(memory.try_resize(20));
        assert_eq!(pool.used(), 20);
        drop(memory);
        assert_eq!(pool.used(), 0);
    }

    #[test]
    fn a_child_counts_in_its_parent_and_respects_its_limit() {
        let parent = MemoryPool::new(10);
        let child = parent.child();
        let reservations = (parent.reserve(3), child.reserve(2), child.try_reserve(4));
        assert!(child.try_reserve(2).is_none());
        assert_eq!((parent.used(), child.used()), (9, 6));
        drop(reservations);
        assert_eq!((parent.used(), child.used()), (0, 0));
    }

    #[test]
    fn parts_borrow_from_their_parent_and_keep_their_guarantee() {
        let parent = MemoryPool::new(1000);
        let [large, small, other] = [5000, 100, 5000].map(|limit| parent.part(limit, 10));
        assert_eq!([&large, &small].map(MemoryPool::limit), [750, 100]);
        assert!(!large.has_room(751) && !small.has_room(101));

        let mut taken = large.try_reserve(750).expect("three quarters are allowed");
        assert!(small.has_room(100) && other.has_room(187) && !other.has_room(188));
        assert!(other.share().has_room(140) && !other.share().has_room(141));

        taken.resize(2000);
        let guaranteed = other.try_reserve(10).expect("the parent does not matter");
        assert!(other.has_room(0) && other.try_reserve(1).is_none() && !large.has_room(0));
        assert_eq!(parent.used(), 2010);
        drop((taken, guaranteed));
        assert_eq!(parent.used(), 0);
    }
}
