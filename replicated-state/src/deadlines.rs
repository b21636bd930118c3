//! Decides on the Raft leader when something expires that clients keep alive: a lease, a session or a member of a group.
//!
//! The replicated state says which keys exist, but not their deadlines. Clients renew them all the time, so renewals do
//! not go through the log. Every replica has the keys, and only the leader knows all renewals.
//!
//! **A key may expire late, but never early.** A node that may have missed renewals therefore gives every key its full
//! timeout again: when it becomes the leader, and after its process was suspended.
//!
//! A renewal only stores a time. The key is checked at the deadline that was known before, and gets another check if it
//! was renewed meanwhile. So each key costs about one check per timeout, however often it is renewed.
//!
//! The owner proposes the removal of each expired key as [`leader_only`](api::Proposal::leader_only). It calls
//! [`Deadlines::remove`] when the entry is applied, or [`Deadlines::retry_at`] if the proposal has failed. All times are
//! milliseconds of the boot clock.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use api::RaftRole;

/// Maximum number of keys that one search looks at, because the owner holds a lock meanwhile.
const MAX_CHECKS: usize = 10_000;

/// Time of a key's last renewal. A connection may store a later time without a lock.
pub type LastRenewal = Arc<AtomicU64>;

/// The deadlines of some keys; see the [module](self).
#[derive(Debug)]
pub struct Deadlines<K> {
    is_leader: bool,
    /// Time of the last call of [`Deadlines::renew_all_if_suspended`].
    awake_ms: u64,
    entries: BTreeMap<K, Entry>,
    /// Time of the next check of each key. Keys that are being removed have none.
    checks: BTreeSet<(u64, K)>,
}

#[derive(Debug)]
struct Entry {
    timeout_ms: u64,
    renewed_ms: LastRenewal,
    /// Time of the key in [`Deadlines::checks`].
    check_ms: Option<u64>,
}

impl Entry {
    fn deadline_ms(&self) -> u64 {
        self.renewed_ms.load(Relaxed).saturating_add(self.timeout_ms)
    }
}

impl<K> Default for Deadlines<K> {
    /// Creates the deadlines of a follower without keys.
    fn default() -> Deadlines<K> {
        Deadlines { is_leader: false, awake_ms: 0, entries: BTreeMap::new(), checks: BTreeSet::new() }
    }
}

impl<K: Ord + Clone> Deadlines<K> {
    /// Adds a key, or gives a known one a new, full timeout, even if it has expired.
    pub fn insert(&mut self, key: K, timeout_ms: u64, now_ms: u64) -> LastRenewal {
        let renewed_ms = self.take(&key).map(|known| known.renewed_ms).unwrap_or_default();
        renewed_ms.store(now_ms, Relaxed);
        self.entries
            .insert(key.clone(), Entry { timeout_ms, renewed_ms: renewed_ms.clone(), check_ms: None });
        self.retry_at(&key, now_ms.saturating_add(timeout_ms));
        renewed_ms
    }

    /// Removes a key, if it exists.
    pub fn remove(&mut self, key: &K) {
        self.take(key);
    }

    fn take(&mut self, key: &K) -> Option<Entry> {
        let entry = self.entries.remove(key)?;
        if let Some(check_ms) = entry.check_ms {
            self.checks.remove(&(check_ms, key.clone()));
        }
        Some(entry)
    }

    /// Removes all keys, before the state is restored.
    pub fn clear(&mut self) {
        self.entries.clear();
        self.checks.clear();
    }

    /// Returns the number of keys.
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the timeout of a key.
    pub fn timeout_ms(&self, key: &K) -> Option<u64> {
        self.entries.get(key).map(|entry| entry.timeout_ms)
    }

    /// Returns the time at which a key expires without another renewal.
    pub fn deadline_ms(&self, key: &K) -> Option<u64> {
        self.entries.get(key).map(Entry::deadline_ms)
    }

    /// Returns the deadline of each key that is not being removed, ordered by key.
    pub fn all(&self) -> impl Iterator<Item = (&K, u64)> {
        let kept = self.entries.iter().filter(|(_, entry)| entry.check_ms.is_some());
        kept.map(|(key, entry)| (key, entry.deadline_ms()))
    }

    /// Gives a key its full timeout again.
    pub fn renew(&self, key: &K, now_ms: u64) {
        if let Some(entry) = self.entries.get(key) {
            entry.renewed_ms.store(now_ms, Relaxed);
        }
    }

    /// Gives every key its full timeout again, because this node may have missed renewals.
    pub fn renew_all(&self, now_ms: u64) {
        self.entries.values().for_each(|entry| entry.renewed_ms.store(now_ms, Relaxed));
    }

    /// Renews all keys and returns `true` if the last call was more than `max_pause_ms` ago. The process was suspended
    /// then, and the renewals of this time are still in the sockets. Must be called before each search.
    pub fn renew_all_if_suspended(&mut self, now_ms: u64, max_pause_ms: u64) -> bool {
        let was_suspended = now_ms > self.awake_ms.saturating_add(max_pause_ms);
        if was_suspended {
            self.renew_all(now_ms);
        }
        self.awake_ms = now_ms;
        was_suspended
    }

    /// Must be called when the Raft role of this node changes. A new leader renews all keys.
    pub fn on_role_change(&mut self, raft_role: RaftRole, now_ms: u64) {
        if raft_role.is_leader() && !self.is_leader {
            self.renew_all(now_ms);
        }
        self.is_leader = raft_role.is_leader();
    }

    /// Returns whether this node is the leader and the deadline of a key has passed.
    pub fn is_expired(&self, key: &K, now_ms: u64) -> bool {
        self.is_leader && self.deadline_ms(key).is_some_and(|deadline_ms| deadline_ms <= now_ms)
    }

    /// Returns keys that have expired, each only once, and none unless this node is the leader. At most `max_removals`
    /// keys are being removed afterwards.
    pub fn take_expired(&mut self, now_ms: u64, max_removals: usize) -> Vec<K> {
        let mut expired = Vec::new();
        for _ in 0..MAX_CHECKS {
            let is_due = self.next_check_ms().is_some_and(|check_ms| check_ms <= now_ms);
            if !is_due || self.entries.len() - self.checks.len() >= max_removals {
                break;
            }
            let Some((_, key)) = self.checks.pop_first() else { break };
            let Some(entry) = self.entries.get_mut(&key) else { continue };
            entry.check_ms = None;
            match entry.deadline_ms() {
                deadline_ms if deadline_ms <= now_ms => expired.push(key),
                deadline_ms => self.retry_at(&key, deadline_ms),
            }
        }
        expired
    }

    /// Checks an expired key again at this time, because its removal has failed. Has no effect on other keys.
    pub fn retry_at(&mut self, key: &K, check_ms: u64) {
        if let Some(entry) = self.entries.get_mut(key)
            && entry.check_ms.is_none()
        {
            entry.check_ms = Some(check_ms);
            self.checks.insert((check_ms, key.clone()));
        }
    }

    /// Returns the next time at which a key may expire. Returns `None` unless this node is the leader.
    pub fn next_check_ms(&self) -> Option<u64> {
        self.checks.first().filter(|_| self.is_leader).map(|(check_ms, _)| *check_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates the deadlines of a leader that has added the key 1 with a timeout of 10 s at the time 0.
    fn deadlines() -> Deadlines<u8> {
        let mut deadlines = Deadlines::default();
        deadlines.on_role_change(RaftRole::Leader, 0);
        deadlines.insert(1, 10_000, 0);
        deadlines
    }

    /// Searches every millisecond for 30 s, and returns the time at which the key 1 expires.
    fn expiry_ms(deadlines: &mut Deadlines<u8>, from_ms: u64) -> Option<u64> {
        (from_ms..from_ms + 30_000).find(|now_ms| {
            deadlines.renew_all_if_suspended(*now_ms, 3_000);
            deadlines.take_expired(*now_ms, 1) == [1]
        })
    }

    #[test]
    fn a_key_expires_exactly_at_its_deadline_and_again_only_for_a_retry() {
        let mut deadlines = deadlines();
        assert_eq!(expiry_ms(&mut deadlines, 0), Some(10_000));
        assert_eq!((expiry_ms(&mut deadlines, 10_001), deadlines.all().count()), (None, 0));
        deadlines.retry_at(&1, 41_000);
        assert_eq!(expiry_ms(&mut deadlines, 40_001), Some(41_000));
        deadlines.remove(&1);
        deadlines.retry_at(&1, 42_000);
        assert_eq!((deadlines.count(), deadlines.next_check_ms()), (0, None));
    }

    #[test]
    fn a_renewal_gives_the_full_timeout_again() {
        let mut deadlines = deadlines();
        let renewal = deadlines.insert(1, 10_000, 1_000);
        deadlines.renew(&1, 2_000);
        assert_eq!((deadlines.deadline_ms(&1), deadlines.next_check_ms()), (Some(12_000), Some(11_000)));
        deadlines.insert(1, 5_000, 2_000);
        renewal.store(2_500, Relaxed);
        assert_eq!(expiry_ms(&mut deadlines, 2_500), Some(7_500));
    }

    #[test]
    fn all_keys_get_their_full_timeout_after_the_process_was_suspended() {
        assert_eq!(expiry_ms(&mut deadlines(), 60_000), Some(70_000));
    }

    #[test]
    fn keys_expire_only_on_a_leader_and_a_new_one_waits_for_the_full_timeout() {
        let mut deadlines = deadlines();
        deadlines.on_role_change(RaftRole::Follower, 0);
        assert_eq!((expiry_ms(&mut deadlines, 0), deadlines.is_expired(&1, 30_000)), (None, false));
        deadlines.on_role_change(RaftRole::Leader, 30_000);
        assert_eq!(
            (expiry_ms(&mut deadlines, 30_000), deadlines.is_expired(&1, 40_000)),
            (Some(40_000), true)
        );
    }

    #[test]
    fn the_number_of_removals_in_progress_is_limited() {
        let mut deadlines = deadlines();
        (2..=4).for_each(|key| _ = deadlines.insert(key, 10_000, 0));
        assert_eq!(
            (deadlines.take_expired(10_000, 2), deadlines.take_expired(10_000, 2)),
            (vec![1, 2], vec![])
        );
        deadlines.remove(&1);
        assert_eq!(deadlines.take_expired(10_000, 2), [3]);
    }
}
