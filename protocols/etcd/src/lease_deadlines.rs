//! Decides when leases expire, on the Raft leader.
//!
//! [`Deadlines`] implements the rules of expiry. The other nodes send the renewals of their clients to the leader
//! ([`leader_queries`]). A leader that was replaced without knowing it cannot revoke any lease, because its entries are
//! never committed.

pub(crate) mod leader_queries;

use std::time::Duration;

use api::RaftRole;
use bytes::Bytes;
use core_types::{Decoder, Encoder, is_injected};
use metrics::{Gauge, gauge};
use replicated_state::Deadlines;
use runtime::{
    Clock,
    sync::{Mutex, MutexGuard},
};

use crate::InjectedEtcdBug;
use leader_queries::{LeaseQuery, QueryQueue, RemainingTime};

/// Longest time between two searches for expired leases, in milliseconds. It is not longer than the shortest lease.
const MAX_WAIT_MS: u64 = 1000;
/// Shortest time between two searches for expired leases, in milliseconds.
const MIN_WAIT_MS: u64 = 10;
/// If the time between two searches is longer than this, in milliseconds, the process was suspended. The renewals that
/// have arrived in the meantime are still in the sockets.
const MAX_PAUSE_MS: u64 = 3000;
/// Time after which a failed revocation is repeated, in milliseconds.
const RETRY_MS: u64 = 1000;
/// Maximum number of leases that are being revoked at the same time.
const MAX_REVOCATIONS: usize = 100;

/// The deadlines of all leases; see the [module](self).
pub(crate) struct LeaseDeadlines {
    clock: Clock,
    deadlines: Mutex<Deadlines<i64>>,
    /// Queries of this node's clients to the leader.
    queries: Mutex<QueryQueue>,
    lease_gauge: Gauge,
    injected_bug: Option<InjectedEtcdBug>,
}

fn add(deadlines: &mut Deadlines<i64>, id: i64, ttl_s: i64, now_ms: u64) {
    deadlines.insert(id, u64::try_from(ttl_s).unwrap_or(0).saturating_mul(1000), now_ms);
}

/// Answers the query of a node, and renews the lease if the node wants that. An expired lease cannot be renewed, because
/// its revocation may have begun.
fn answer(deadlines: &Deadlines<i64>, query: LeaseQuery, now_ms: u64) -> RemainingTime {
    let id = &query.lease;
    if query.renews && deadlines.deadline_ms(id).is_some_and(|deadline_ms| deadline_ms > now_ms) {
        deadlines.renew(id, now_ms);
    }
    let Some((ttl_ms, deadline_ms)) = deadlines.timeout_ms(id).zip(deadlines.deadline_ms(id)) else {
        return RemainingTime::default();
    };
    RemainingTime { granted_s: (ttl_ms / 1000) as i64, remaining_ms: deadline_ms as i64 - now_ms as i64 }
}

impl LeaseDeadlines {
    /// Creates the deadlines of a node without leases.
    pub(crate) fn new(clock: Clock) -> LeaseDeadlines {
        LeaseDeadlines {
            clock,
            deadlines: Mutex::default(),
            queries: Mutex::default(),
            lease_gauge: gauge!("holdfast_etcd_leases"),
            injected_bug: None,
        }
    }

    pub(crate) fn with_bug(self, injected_bug: Option<InjectedEtcdBug>) -> LeaseDeadlines {
        LeaseDeadlines { injected_bug, ..self }
    }

    fn lock(&self) -> MutexGuard<'_, Deadlines<i64>> {
        self.deadlines.lock()
    }

    fn now_ms(&self) -> u64 {
        self.clock.time_since_boot().as_millis() as u64
    }

    /// Adds a lease that was granted for `ttl_s` seconds.
    pub(crate) fn on_granted(&self, id: i64, ttl_s: i64) {
        add(&mut self.lock(), id, ttl_s, self.now_ms());
        self.lease_gauge.increment(1.0);
    }

    /// Removes a lease that was revoked.
    pub(crate) fn on_revoked(&self, id: i64) {
        self.lock().remove(&id);
        self.lease_gauge.decrement(1.0);
    }

    /// Sorts leases by the time at which they expire. Only the leader knows all renewals. On other nodes, the order is
    /// that of the times that they know.
    pub(crate) fn sort_by_expiry(&self, leases: &mut Vec<i64>) {
        let deadlines = self.lock();
        let mut sorted: Vec<_> = leases.iter().map(|id| (deadlines.deadline_ms(id), *id)).collect();
        // Renewals must not wait for the sorting.
        drop(deadlines);
        sorted.sort_unstable();
        *leases = sorted.into_iter().map(|(_, id)| id).collect();
    }

    /// Replaces all leases by those of a restored state. Each consists of the id and the time to live in seconds.
    pub(crate) fn reset(&self, leases: impl Iterator<Item = (i64, i64)>) {
        let mut deadlines = self.lock();
        deadlines.clear();
        let now_ms = self.now_ms();
        leases.for_each(|(id, ttl_s)| add(&mut deadlines, id, ttl_s, now_ms));
        self.lease_gauge.set(deadlines.count() as f64);
    }

    /// Called when this node's Raft role changes. A new leader knows no renewals before now.
    pub(crate) fn on_role_change(&self, raft_role: RaftRole) {
        let mut deadlines = self.lock();
        if is_injected!(self.injected_bug, InjectedEtcdBug::KeepDeadlines) {
            let kept: Vec<(i64, u64)> = deadlines.all().map(|(id, deadline_ms)| (*id, deadline_ms)).collect();
            deadlines.on_role_change(raft_role, self.now_ms());
            for (id, deadline_ms) in kept {
                deadlines.renew(&id, deadline_ms - deadlines.timeout_ms(&id).unwrap_or(0));
            }
        }
        deadlines.on_role_change(raft_role, self.now_ms());
    }

    /// Answers the queries in a notification. Called on the leader.
    pub(crate) fn on_notification(&self, notification: &[u8]) -> Bytes {
        let (mut queries, mut answers) = (Decoder::new(notification), Encoder::new());
        let now_ms = self.now_ms();
        let deadlines = self.lock();
        while let Ok(query) = LeaseQuery::decode(&mut queries) {
            answer(&deadlines, query, now_ms).encode(&mut answers);
        }
        answers.into_vec().into()
    }

    /// Returns expired leases, which the caller has to revoke.
    pub(crate) fn take_expired(&self) -> Vec<i64> {
        let (mut deadlines, now_ms) = (self.lock(), self.now_ms());
        deadlines.renew_all_if_suspended(now_ms, MAX_PAUSE_MS);
        deadlines.take_expired(now_ms, MAX_REVOCATIONS)
    }

    /// Returns whether a lease has expired, and this node is still the leader that has decided so.
    pub(crate) fn is_expired(&self, id: i64) -> bool {
        self.lock().is_expired(&id, self.now_ms())
    }

    /// Schedules another attempt to revoke an expired lease, if the lease still exists.
    pub(crate) fn retry_later(&self, id: i64) {
        self.lock().retry_at(&id, self.now_ms() + RETRY_MS);
    }

    /// Returns the time until the next search for expired leases.
    pub(crate) fn time_to_next_search(&self) -> Duration {
        let next_ms = self.lock().next_check_ms();
        let wait_ms = next_ms.map_or(MAX_WAIT_MS, |next_ms| next_ms.saturating_sub(self.now_ms()));
        Duration::from_millis(wait_ms.clamp(MIN_WAIT_MS, MAX_WAIT_MS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RENEWAL: LeaseQuery = LeaseQuery { lease: 1, renews: true };

    #[test]
    fn a_lease_can_be_renewed_until_it_has_expired() {
        let mut deadlines = Deadlines::default();
        assert_eq!(answer(&deadlines, RENEWAL, 0), RemainingTime::default());
        add(&mut deadlines, 1, 10, 0);
        assert_eq!(answer(&deadlines, RENEWAL, 4000).remaining_ms, 10_000);
        assert_eq!(answer(&deadlines, LeaseQuery { renews: false, ..RENEWAL }, 5000).remaining_ms, 9000);
        let too_late = RemainingTime { granted_s: 10, remaining_ms: -1 };
        assert_eq!(answer(&deadlines, RENEWAL, 14_001), too_late, "it may be being revoked");
    }

    #[test]
    fn only_a_leader_revokes_leases_and_a_new_one_waits_for_the_full_time() {
        let clock = Clock::simulated(0);
        let deadlines = LeaseDeadlines::new(clock.clone());
        deadlines.reset([(1, 10)].into_iter());
        let search = || {
            clock.advance(Duration::from_secs(1));
            deadlines.take_expired()
        };
        assert!((0..20).all(|_| search().is_empty()), "it is a follower");
        deadlines.on_role_change(RaftRole::Leader);
        assert!((0..9).all(|_| search().is_empty()));
        assert_eq!(search(), [1]);
        assert!(deadlines.is_expired(1));
        deadlines.on_role_change(RaftRole::Follower);
        deadlines.on_role_change(RaftRole::Leader);
        assert!(!deadlines.is_expired(1), "another leader may have renewed it");
    }
}
