//! Limits the bytes that users and clients produce and fetch in a second. Each node counts for itself, as in Kafka.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::Principal;
use runtime::{
    Clock,
    sync::{Mutex, MutexGuard},
};
use serde::{Deserialize, Serialize};

/// A client that was idle may use the bytes of this time at once.
const BURST: Duration = Duration::from_secs(1);
/// Maximum time for which one request delays the next. It is below the timeouts of clients.
const MAX_THROTTLE: Duration = Duration::from_secs(20);
/// Maximum length of the names in quotas, in bytes. Longer client ids count by their beginning.
pub(crate) const MAX_NAME_BYTES: usize = 255;
/// Maximum number of clients whose bytes are counted apart.
const MAX_ACCOUNTS: usize = 50_000;
/// Name of the user of clients without a login.
const ANONYMOUS: &str = "ANONYMOUS";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Direction {
    Produce,
    Fetch,
}

/// Says to which users, or to which client ids, a quota applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Scope {
    Named(String),
    /// Each name has a quota of this size for itself.
    Each,
    /// All names share the quota.
    #[default]
    All,
}

/// The user and the client id of a quota.
pub(crate) type Entity = [Scope; 2];
pub(crate) type QuotaKey = (Entity, Direction);

/// The quotas, and what clients have used of them on this node. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Quotas(Arc<Mutex<QuotaState>>);

#[derive(Default)]
pub(crate) struct QuotaState {
    /// Bytes in a second. They are a part of the replicated state.
    pub(crate) rates: BTreeMap<QuotaKey, u64>,
    /// An account counts the bytes of one user, client id, or pair of them. Its value is the time since the boot at which
    /// the client would have transferred these bytes at its rate.
    accounts: BTreeMap<QuotaKey, Duration>,
}

impl QuotaState {
    /// Sets or removes a quota. Clients that have exceeded the old one get a new start.
    pub(crate) fn set(&mut self, key: QuotaKey, rate: Option<u64>) {
        match rate {
            Some(rate) => self.rates.insert(key, rate),
            None => self.rates.remove(&key),
        };
        self.accounts.clear();
    }

    /// Returns the account and the rate of the most specific quota of a client.
    fn find(&self, principal: &Principal, client_id: &str, direction: Direction) -> Option<(QuotaKey, u64)> {
        self.rates.first_key_value()?;
        let user = if let Principal::User(login) = principal { &login.name } else { ANONYMOUS };
        let [users, clients] = [user, client_id].map(|name| {
            [
                Scope::Named(name[..name.floor_char_boundary(MAX_NAME_BYTES)].to_owned()),
                Scope::Each,
                Scope::All,
            ]
        });
        let mut entities = users.iter().flat_map(|user| clients.iter().map(move |client| [user, client]));
        entities.find_map(|[user, client]| {
            let rate = self.rates.get(&([user.clone(), client.clone()], direction))?;
            let own =
                |scope: &Scope, named: &Scope| if *scope == Scope::All { Scope::All } else { named.clone() };
            Some((([own(user, &users[0]), own(client, &clients[0])], direction), *rate))
        })
    }
}

impl Quotas {
    pub(crate) fn lock(&self) -> MutexGuard<'_, QuotaState> {
        self.0.lock()
    }

    /// Returns the bytes that a client may fetch in a second, if they are limited.
    pub(crate) fn fetch_rate(&self, principal: &Principal, client_id: &str) -> Option<u64> {
        self.lock().find(principal, client_id, Direction::Fetch).map(|(_, rate)| rate)
    }

    /// Counts bytes. If the client has exceeded its quota, returns the time since the boot until which it must wait.
    pub(crate) fn charge(
        &self,
        principal: &Principal,
        client_id: &str,
        direction: Direction,
        bytes: usize,
        clock: &Clock,
    ) -> Option<Duration> {
        let mut state = self.lock();
        let ((account, rate), now) = (state.find(principal, client_id, direction)?, clock.time_since_boot());
        if state.accounts.len() >= MAX_ACCOUNTS {
            // Only clients that keep changing their ids get here. The rates remain.
            state.accounts.clear();
        }
        let allowed_at = state.accounts.entry(account).or_default();
        *allowed_at = now.max(*allowed_at) + Duration::from_secs_f64(bytes as f64 / rate as f64);
        (*allowed_at > now + BURST).then(|| (*allowed_at - BURST).min(now + MAX_THROTTLE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_quota_counts_and_each_name_has_its_own_account() {
        let (quotas, clock) = (Quotas::default(), Clock::simulated(0));
        let charge = |client_id, bytes| {
            let until = quotas.charge(&Principal::Anonymous, client_id, Direction::Produce, bytes, &clock);
            until.map(|until| clock.time_until(until).as_secs())
        };
        let set = |entity, rate| quotas.lock().set((entity, Direction::Produce), Some(rate));
        assert_eq!(charge("a", 1 << 30), None);
        set([Scope::All, Scope::Each], 100);
        set([Scope::All, Scope::Named("b".to_owned())], 10);
        assert_eq!(
            [charge("a", 100), charge("a", 300), charge("b", 30), charge("c", 100)],
            [None, Some(3), Some(2), None]
        );
        clock.advance(Duration::from_secs(3));
        assert_eq!([charge("a", 0), charge("a", 1 << 30)], [None, Some(20)]);
        set([Scope::Each, Scope::All], 1000);
        assert_eq!([charge("b", 1000), charge("c", 1000)], [None, Some(1)]);
    }
}
