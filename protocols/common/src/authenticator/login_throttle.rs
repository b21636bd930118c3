//! Slows down clients whose logins fail, so that nobody can find a password by trying many.
//!
//! Each attempt waits in a queue. Only the first attempt of a queue is checked, so several connections are not faster
//! than one. After three failures, the queue pauses for 250 ms, then for twice as long after each further failure, up
//! to 32 s. There are two kinds of queues:
//!
//! - The queue of an address, for names that are new there. Clients that try many names wait longer and longer.
//! - The queue of one name at one address. A client with an old password thus delays no other users behind the same
//!   load balancer. After ten failures in the queue of an address, its names use that queue again, except for names
//!   that have logged in from there before.
//!
//! An attacker cannot lock a user out, because the user's address has other queues. The attacker could have many
//! addresses, though. So failures at a name also delay this name at all addresses from which it has not logged in yet,
//! but by 2 s at most, and without a queue. A user at a new address therefore always gets in.
//!
//! An attacker at the *same* address as a user can still delay this user. There, the delays also show
//! whether a name has logged in. Each node counts for itself, and forgets its counts when it restarts.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    net::{IpAddr, Ipv6Addr},
    sync::Arc,
    time::Duration,
};

use runtime::{
    Clock,
    sync::{Mutex, MutexGuard},
    time,
};
use tokio::sync::OwnedMutexGuard;

/// Number of failures without a delay, because people mistype passwords.
const FREE_FAILURES: u32 = 3;
/// Delay after the last free failure. Each further failure doubles the delay.
const FIRST_DELAY: Duration = Duration::from_millis(250);
/// Number of times that the delay doubles.
const DOUBLINGS_MAX: u32 = 7;
/// Maximum delay because of failures at other addresses. Together with the check, it must be shorter than the time that
/// clients wait for a login, which is 5 s for most drivers.
const NAME_DELAY_MAX: Duration = Duration::from_secs(2);
/// Number of failures in the queue of an address after which new names get no queues of their own.
const OWN_QUEUES_MAX: u32 = 10;
/// Maximum time that an attempt waits. Longer waits would only keep connections open.
const WAIT_MAX: Duration = Duration::from_secs(8);
/// Time after the last failure when all failures are forgotten.
const FORGET_AFTER: Duration = Duration::from_secs(15 * 60);
/// Maximum number of records. They need less than 10 MB.
const RECORDS_MAX: usize = 50_000;

/// Result of an attempt to log in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The client has logged in.
    Accepted,
    /// Name or password are wrong.
    Refused,
    /// Name or password are wrong, and the client has sent the same ones before. This does not count as a failure,
    /// because nobody learns anything from it. Programs with an old password do this all the time.
    Repeated,
}

/// Delays attempts to log in.
pub(super) struct LoginThrottle {
    clock: Clock,
    records: Mutex<Records>,
}

type Records = BTreeMap<Key, Record>;

/// Identifies a record. Names are hashed, because clients may send long ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Address(IpAddr),
    NameAtAddress(IpAddr, u64),
    Name(u64),
}

/// Failed logins of an address, of a name, or of a name at an address.
#[derive(Default)]
struct Record {
    /// Mutex that the first attempt in the queue holds, and for which the others wait. Unused if the key has no queue.
    turn: Arc<tokio::sync::Mutex<()>>,
    failures: u32,
    /// Time of the last failure or login.
    updated: Duration,
    has_logged_in: bool,
}

impl Record {
    /// Returns how long the next attempt must wait.
    fn delay(&self, now: Duration) -> Duration {
        let passed = now.saturating_sub(self.updated);
        if self.recent_failures(now) < FREE_FAILURES {
            return Duration::ZERO;
        }
        let doublings = (self.failures - FREE_FAILURES).min(DOUBLINGS_MAX);
        (FIRST_DELAY * 2_u32.pow(doublings)).saturating_sub(passed)
    }

    fn recent_failures(&self, now: Duration) -> u32 {
        if now.saturating_sub(self.updated) > FORGET_AFTER { 0 } else { self.failures }
    }
}

/// The records that matter to an attempt.
#[derive(Clone, Copy)]
struct Keys {
    address: Key,
    name_at_address: Key,
    name: Key,
    /// The key whose queue the attempt uses: `address` or `name_at_address`.
    queue: Key,
}

/// An attempt whose turn it is. Counts as a failure if it is dropped without an outcome, because the client may have
/// closed the connection.
pub(super) struct Attempt<'a> {
    throttle: &'a LoginThrottle,
    keys: Keys,
    outcome: Outcome,
    _turn: OwnedMutexGuard<()>,
}

impl Attempt<'_> {
    /// Ends the attempt. The next one in the queue may begin.
    pub(super) fn end(mut self, outcome: Outcome) {
        self.outcome = outcome;
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.throttle.count(&self.keys, self.outcome);
    }
}

impl LoginThrottle {
    pub(super) fn new(clock: Clock) -> LoginThrottle {
        LoginThrottle { clock, records: Mutex::default() }
    }

    /// Waits until an attempt may be checked. Returns `None` if this would take too long. The client must then be
    /// refused without a check.
    pub(super) async fn begin(&self, address: IpAddr, name: &str) -> Option<Attempt<'_>> {
        let keys = self.keys(address, name);
        let wait = async {
            let turn = record(&mut self.records(), keys.queue).turn.clone();
            let turn = turn.lock_owned().await;
            let delay = self.delay(&keys);
            if !delay.is_zero() {
                time::sleep(delay).await;
            }
            turn
        };
        let turn = time::timeout(WAIT_MAX, wait).await?;
        Some(Attempt { throttle: self, keys, outcome: Outcome::Refused, _turn: turn })
    }

    fn keys(&self, address: IpAddr, name: &str) -> Keys {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        let (network, name) = (network(address), hasher.finish());
        let (address, name_at_address) = (Key::Address(network), Key::NameAtAddress(network, name));
        let now = self.clock.time_since_boot();
        let records = self.records();
        let failed_names = records.get(&address).map_or(0, |record| record.recent_failures(now));
        let has_own_queue = records
            .get(&name_at_address)
            .is_some_and(|record| record.has_logged_in || failed_names < OWN_QUEUES_MAX);
        let queue = if has_own_queue { name_at_address } else { address };
        Keys { address, name_at_address, name: Key::Name(name), queue }
    }

    /// Returns how long an attempt must wait after its queue has let it through.
    fn delay(&self, keys: &Keys) -> Duration {
        let now = self.clock.time_since_boot();
        let records = self.records();
        let delay = |key: &Key| records.get(key).map_or(Duration::ZERO, |record| record.delay(now));
        if records.get(&keys.name_at_address).is_some_and(|record| record.has_logged_in) {
            delay(&keys.queue)
        } else {
            delay(&keys.queue).max(delay(&keys.name).min(NAME_DELAY_MAX))
        }
    }

    fn count(&self, keys: &Keys, outcome: Outcome) {
        let now = self.clock.time_since_boot();
        let mut records = self.records();
        match outcome {
            Outcome::Accepted => {
                let own = record(&mut records, keys.name_at_address);
                let is_first = !own.has_logged_in;
                own.has_logged_in = true;
                own.failures = 0;
                own.updated = now;
                // Only the first login resets the address. Otherwise, an attacker who also has an account could log in
                // after every few guesses.
                if is_first {
                    for key in [keys.address, keys.name] {
                        record(&mut records, key).failures = 0;
                    }
                }
            }
            Outcome::Refused => {
                for key in [keys.address, keys.name_at_address, keys.name] {
                    // The failures of an address are not forgotten while one of its names still fails.
                    let is_counted = key != keys.address || key == keys.queue;
                    let record = record(&mut records, key);
                    record.failures = record.recent_failures(now).saturating_add(is_counted.into());
                    record.updated = now;
                }
            }
            Outcome::Repeated => {}
        }
    }

    fn records(&self) -> MutexGuard<'_, Records> {
        self.records.lock()
    }
}

/// Returns a record, and creates it if there is none. If there are too many records, removes the less important half:
/// first those of names that have never logged in, and of these the oldest. Queues that are in use stay.
fn record(records: &mut Records, key: Key) -> &mut Record {
    if records.len() >= RECORDS_MAX && !records.contains_key(&key) {
        let importance = |record: &Record| (record.has_logged_in, record.updated);
        let mut all: Vec<_> = records.values().map(importance).collect();
        all.sort_unstable();
        let median = all[all.len() / 2];
        records.retain(|_, record| importance(record) > median || Arc::strong_count(&record.turn) > 1);
    }
    records.entry(key).or_default()
}

/// Returns the address that failures are counted for. One client can have all IPv6 addresses with the same first 64
/// bits.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & !u128::from(u64::MAX)).into(),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const HOME: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));
    const ELSEWHERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));

    fn throttle() -> LoginThrottle {
        LoginThrottle::new(Clock::simulated(0))
    }

    fn run<T>(test: impl Future<Output = T>) -> T {
        runtime::task::runtime(1).unwrap().block_on(test)
    }

    /// Lets the simulated time pass that the next attempt must wait, makes the attempt, and returns the time in
    /// milliseconds.
    async fn attempt(throttle: &LoginThrottle, address: IpAddr, name: &str, outcome: Outcome) -> u128 {
        let delay = next_delay(throttle, address, name);
        throttle.clock.advance(delay);
        throttle.begin(address, name).await.unwrap().end(outcome);
        delay.as_millis()
    }

    fn next_delay(throttle: &LoginThrottle, address: IpAddr, name: &str) -> Duration {
        throttle.delay(&throttle.keys(address, name))
    }

    #[test]
    fn the_delay_doubles_until_a_login_succeeds() {
        run(async {
            let throttle = throttle();
            for expected in [0, 0, 0, 250, 500, 1000, 2000, 4000, 8000, 16_000, 32_000, 32_000] {
                assert_eq!(attempt(&throttle, HOME, "ann", Outcome::Refused).await, expected);
            }
            attempt(&throttle, HOME, "ann", Outcome::Accepted).await;
            for expected in [0, 0, 0, 250] {
                assert_eq!(attempt(&throttle, HOME, "ann", Outcome::Refused).await, expected);
            }
        });
    }

    #[test]
    fn failures_are_forgotten_after_a_while() {
        run(async {
            let throttle = throttle();
            for _ in 0..6 {
                attempt(&throttle, HOME, "ann", Outcome::Refused).await;
            }
            throttle.clock.advance(FORGET_AFTER + Duration::from_secs(1));
            for expected in [0, 0, 0, 250] {
                assert_eq!(attempt(&throttle, HOME, "ann", Outcome::Refused).await, expected);
            }
        });
    }

    #[test]
    fn nobody_is_locked_out_from_other_addresses() {
        run(async {
            let throttle = throttle();
            attempt(&throttle, ELSEWHERE, "ann", Outcome::Accepted).await;
            for _ in 0..20 {
                attempt(&throttle, HOME, "ann", Outcome::Refused).await;
            }
            assert_eq!(next_delay(&throttle, ELSEWHERE, "ann"), Duration::ZERO, "known there");
            let new = "2001:db8::1".parse().unwrap();
            assert_eq!(next_delay(&throttle, new, "ann"), NAME_DELAY_MAX);
            assert_eq!(next_delay(&throttle, new, "ben"), Duration::ZERO);
        });
    }

    #[test]
    fn an_address_that_tries_many_names_waits_longer_and_longer() {
        run(async {
            let throttle = throttle();
            attempt(&throttle, HOME, "ann", Outcome::Accepted).await;
            let mut delays = Vec::new();
            for number in 0..12 {
                delays.push(attempt(&throttle, HOME, &format!("name{number}"), Outcome::Refused).await);
            }
            assert_eq!(delays, [0, 0, 0, 250, 500, 1000, 2000, 4000, 8000, 16_000, 32_000, 32_000]);
            assert_eq!(next_delay(&throttle, HOME, "name0").as_secs(), 32);
            assert_eq!(next_delay(&throttle, HOME, "ann"), Duration::ZERO);
            assert_eq!(next_delay(&throttle, ELSEWHERE, "ben"), Duration::ZERO);
        });
    }

    #[test]
    fn a_client_with_an_old_password_does_not_delay_others_at_its_address() {
        run(async {
            let throttle = throttle();
            for _ in 0..20 {
                attempt(&throttle, HOME, "old", Outcome::Refused).await;
            }
            assert_eq!(next_delay(&throttle, HOME, "ann"), Duration::ZERO);
            for _ in 0..20 {
                assert_eq!(attempt(&throttle, HOME, "ben", Outcome::Repeated).await, 0);
            }
        });
    }

    #[test]
    fn an_account_of_ones_own_does_not_reset_the_delay() {
        run(async {
            let throttle = throttle();
            attempt(&throttle, HOME, "own", Outcome::Accepted).await;
            for number in 0..8 {
                attempt(&throttle, HOME, &format!("name{number}"), Outcome::Refused).await;
                attempt(&throttle, HOME, "own", Outcome::Accepted).await;
            }
            assert_eq!(next_delay(&throttle, HOME, "name8").as_secs(), 8);
        });
    }

    #[test]
    fn only_one_attempt_of_a_queue_is_checked_at_a_time() {
        run(async {
            let throttle = throttle();
            let first = throttle.begin(HOME, "ann").await.unwrap();
            let soon = Duration::from_millis(20);
            assert!(time::timeout(soon, throttle.begin(HOME, "ann")).await.is_none());
            assert!(time::timeout(soon, throttle.begin(HOME, "ben")).await.is_none());
            assert!(throttle.begin(ELSEWHERE, "ann").await.is_some());
            drop(first);
            assert!(throttle.begin(HOME, "ann").await.is_some());
        });
    }

    #[test]
    fn addresses_of_one_ipv6_network_count_as_one() {
        let network = |address: &str| network(address.parse().unwrap());
        assert_eq!(network("2001:db8::1"), network("2001:db8::ffff:2"));
        assert_ne!(network("2001:db8::1"), network("2001:db8:0:1::1"));
        assert_eq!(network("::ffff:10.0.0.1"), HOME);
    }

    #[test]
    fn many_failures_need_little_memory_and_displace_no_users() {
        run(async {
            let throttle = throttle();
            attempt(&throttle, HOME, "ann", Outcome::Accepted).await;
            for name in 0..2 * RECORDS_MAX as u64 {
                record(&mut throttle.records(), Key::Name(name));
            }
            assert!(throttle.records().len() <= RECORDS_MAX);
            let key = throttle.keys(HOME, "ann").name_at_address;
            assert!(throttle.records()[&key].has_logged_in);
        });
    }
}
