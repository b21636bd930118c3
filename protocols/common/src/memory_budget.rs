//! Implements [`MemoryBudget`], the memory limit that all connections of a protocol share.
//!
//! The budget counts the bytes of incomplete messages, requests in flight and unsent responses. A request is rejected
//! if it does not fit into the budget. With HTTP, it is accepted all the same if its connection uses less than an equal
//! share. A response is always accepted, even if it exceeds the budget, because its request was accepted before, and
//! because each outbox has its own limit.
//!
//! After its login, a connection uses the [share](MemoryPool::share) of its user. So one user cannot take the whole budget.
//!
//! Clients that have not logged in yet may use half of the budget. If they need more, the oldest of them are
//! disconnected (`connection_quota.rs`).
//!
//! While the budget is exceeded, the outbox disconnects clients that read too slowly. These are clients with more
//! unsent bytes than [`crate::ConnectionLimits::read_pause_bytes`], and clients whose socket is blocked and whose
//! unsent bytes exceed an equal share of the budget.

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicUsize, Ordering},
};

use api::Principal;
use core_types::{MemoryPool, MemoryShares};

/// Counts the memory that all connections of a protocol use, and limits it. Each connection has its own value.
#[derive(Debug)]
pub struct MemoryBudget {
    shared: Arc<Shared>,
    /// The share of the connection's user, from the first login on.
    of_user: OnceLock<MemoryPool>,
}

#[derive(Debug)]
struct Shared {
    pool: MemoryPool,
    users: MemoryShares,
    /// Memory that clients use before their login. Most of it also counts in `pool`.
    before_login: MemoryPool,
    /// Number of connections.
    sharers: AtomicUsize,
    limit: usize,
    /// Sum of the equal shares, which connections get even while the pool or its parent is full.
    assured: usize,
}

impl MemoryBudget {
    /// Creates a budget of `limit` bytes, all of them free.
    pub fn new(limit: usize) -> MemoryBudget {
        MemoryBudget::of(MemoryPool::new(limit), limit)
    }

    /// Creates a budget that has all of `pool`. The equal shares of the connections add up to at most `assured` bytes.
    pub(crate) fn of(pool: MemoryPool, assured: usize) -> MemoryBudget {
        let (limit, (before_login, sharers)) = (pool.limit(), Default::default());
        let shared = Shared {
            users: MemoryShares::new(pool.clone()),
            pool,
            before_login,
            sharers,
            limit,
            assured: assured.min(limit),
        };
        MemoryBudget { shared: Arc::new(shared), of_user: OnceLock::new() }
    }

    /// Returns the same budget for a new connection.
    pub(crate) fn for_connection(&self) -> Arc<MemoryBudget> {
        Arc::new(MemoryBudget { shared: self.shared.clone(), of_user: OnceLock::new() })
    }

    /// Limits the connection to the share of `principal`. Only the first user of a connection counts.
    pub(crate) fn assign_to(&self, principal: &Principal) {
        if let Some(user) = principal.user_name() {
            self.of_user.get_or_init(|| self.shared.users.of(Some(user)));
        }
    }

    /// Returns the pool in which the connection reserves memory. The pool changes at the login, so a reservation from
    /// before must [move](core_types::MemoryReservation::move_to) before it grows.
    pub fn pool(&self) -> &MemoryPool {
        self.of_user.get().unwrap_or(&self.shared.pool)
    }

    /// Returns the pool that counts the memory of clients before their login.
    pub(crate) fn before_login(&self) -> &MemoryPool {
        &self.shared.before_login
    }

    /// Returns true if the connection may take `bytes` more.
    pub fn has_room(&self, bytes: usize) -> bool {
        self.pool().has_room(bytes)
    }

    /// Returns true if the connection cannot take `bytes` more, or half of all that it could ever get if that is less.
    pub fn is_scarce(&self, bytes: usize) -> bool {
        !self.has_room(bytes.min(self.pool().limit() / 2))
    }

    /// Returns true if the clients that have not logged in use more than half of the budget.
    pub(crate) fn is_over_before_login(&self) -> bool {
        self.shared.before_login.used() > self.shared.limit / 2
    }

    /// Adds a connection to those that share the budget.
    pub(crate) fn join(&self) {
        self.shared.sharers.fetch_add(1, Ordering::Relaxed);
    }

    /// Removes a connection from those that share the budget.
    pub(crate) fn leave(&self) {
        self.shared.sharers.fetch_sub(1, Ordering::Relaxed);
    }

    /// Returns one connection's equal share of the budget, in bytes.
    pub(crate) fn share(&self) -> usize {
        self.shared.assured / self.shared.sharers.load(Ordering::Relaxed).max(1)
    }

    /// Returns the number of bytes that all connections use.
    pub fn used(&self) -> usize {
        self.shared.pool.used()
    }

    /// Returns true if the bytes in use exceed the limit, or the share of the connection's user.
    pub fn is_over(&self) -> bool {
        !self.has_room(0)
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

    #[test]
    fn the_connections_of_one_user_leave_room_for_others() {
        let listener = MemoryBudget::new(100);
        let [first, second, other] = ["ann", "ann", "bob"].map(|name| {
            let (role, address) = (core_types::RoleId(1), [127, 0, 0, 1].into());
            let login = api::Login { role, name: name.to_owned(), protocol: "test", address };
            let budget = listener.for_connection();
            budget.assign_to(&Principal::User(Arc::new(login)));
            budget
        });
        let mut memory = listener.pool().reserve(75);
        memory.move_to(first.pool());
        assert!(!second.has_room(1) && !second.is_over() && other.has_room(18));
        memory.resize(80);
        assert!(second.is_over() && !other.is_over());
        assert_eq!(listener.used(), 80);
    }
}
