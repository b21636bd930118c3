//! Implements [`MemoryBudget`], the memory limit that all connections of a protocol share.
//!
//! The budget counts the bytes of incomplete messages, requests in flight and unsent responses. A request is rejected
//! if it does not fit into the budget. With HTTP, it is accepted all the same if its connection uses less than an equal
//! share. A response is always accepted, even if it exceeds the budget, because its request was accepted before, and
//! because each outbox has its own limit.
//!
//! Clients that have not logged in yet may use half of the budget. If they need more, the oldest of them are
//! disconnected (`connection_quota.rs`).
//!
//! While the budget is exceeded, the outbox disconnects clients that read too slowly. These are clients with more
//! unsent bytes than [`crate::ConnectionLimits::read_pause_bytes`], and clients whose socket is blocked and whose
//! unsent bytes exceed an equal share of the budget.

use std::sync::atomic::{AtomicUsize, Ordering};

use core_types::MemoryPool;

/// Counts the memory that all connections of a protocol use, and limits it.
#[derive(Debug)]
pub struct MemoryBudget {
    pool: MemoryPool,
    /// Memory that clients use before their login. Most of it also counts in `pool`.
    pub(crate) before_login: MemoryPool,
    /// Number of connections.
    sharers: AtomicUsize,
    limit: usize,
}

impl MemoryBudget {
    /// Creates a budget of `limit` bytes, all of them free.
    pub fn new(limit: usize) -> MemoryBudget {
        let (before_login, sharers) = Default::default();
        MemoryBudget { pool: MemoryPool::new(limit), before_login, sharers, limit }
    }

    /// Returns the pool in which the connections reserve memory.
    pub fn pool(&self) -> &MemoryPool {
        &self.pool
    }

    /// Returns true if the budget has at least `bytes` free.
    pub fn has_room(&self, bytes: usize) -> bool {
        self.used().checked_add(bytes).is_some_and(|after| after <= self.limit)
    }

    /// Returns true if the clients that have not logged in use more than half of the budget.
    pub(crate) fn is_over_before_login(&self) -> bool {
        self.before_login.used() > self.limit / 2
    }

    /// Adds a connection to those that share the budget.
    pub(crate) fn join(&self) {
        self.sharers.fetch_add(1, Ordering::Relaxed);
    }

    /// Removes a connection from those that share the budget.
    pub(crate) fn leave(&self) {
        self.sharers.fetch_sub(1, Ordering::Relaxed);
    }

    /// Returns one connection's equal share of the budget, in bytes: the limit divided by the number of connections.
    pub(crate) fn share(&self) -> usize {
        self.limit / self.sharers.load(Ordering::Relaxed).max(1)
    }

    /// Returns the number of bytes in use.
    pub fn used(&self) -> usize {
        self.pool.used()
    }

    /// Returns true if the bytes in use exceed the limit.
    pub fn is_over(&self) -> bool {
        self.used() > self.limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reservation_that_exceeds_the_budget_fails() {
        let budget = MemoryBudget::new(10);
        let first = budget.pool().try_reserve(7);
        assert!(budget.pool().try_reserve(4).is_none());
        assert!(budget.pool().try_reserve(usize::MAX).is_none());
        assert_eq!(budget.used(), 7);
        let second = budget.pool().reserve(4);
        assert!(budget.is_over());
        drop((first, second));
        assert!(budget.pool().try_reserve(10).is_some());
    }
}
