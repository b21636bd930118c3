//! Remembers the results of password checks, which take 20 to 50 ms each.
//!
//! After a network failure, thousands of connections may log in again with the same few passwords. Each password is
//! then checked once. The cache contains no passwords, but their hashes with a random key that never leaves the
//! process. A hash also covers the verifier, so a result is no longer found when the password of the role changes.

use std::{collections::BTreeSet, net::IpAddr};

use runtime::{Entropy, sync::Mutex};
use sha2::{Digest, Sha256};

use super::login_throttle::Outcome;

/// Maximum number of results of each kind. They need less than 1 MB.
const RESULTS_MAX: usize = 10_000;

/// Name and password that a client has sent, and the verifier with which the password is checked.
pub(super) struct PasswordCheck<'a> {
    pub(super) address: IpAddr,
    pub(super) name: &'a str,
    pub(super) password: &'a [u8],
    pub(super) verifier: &'a str,
}

/// Results of password checks.
pub(super) struct PasswordCache {
    key: [u8; 32],
    results: Mutex<Results>,
}

type Hash = [u8; 32];

#[derive(Default)]
struct Results {
    accepted: BTreeSet<Hash>,
    refused: BTreeSet<Hash>,
}

impl PasswordCache {
    pub(super) fn new(entropy: &Entropy) -> PasswordCache {
        PasswordCache { key: entropy.bytes(), results: Mutex::default() }
    }

    /// Returns the result of an earlier check, if it is known.
    pub(super) fn get(&self, check: &PasswordCheck<'_>) -> Option<Outcome> {
        let (accepted, refused) = (self.hash(check, true), self.hash(check, false));
        let results = self.results.lock();
        if results.accepted.contains(&accepted) {
            Some(Outcome::Accepted)
        } else {
            results.refused.contains(&refused).then_some(Outcome::Repeated)
        }
    }

    pub(super) fn insert(&self, check: &PasswordCheck<'_>, is_accepted: bool) {
        let hash = self.hash(check, is_accepted);
        let mut results = self.results.lock();
        let hashes = if is_accepted { &mut results.accepted } else { &mut results.refused };
        if hashes.len() >= RESULTS_MAX {
            hashes.clear();
        }
        hashes.insert(hash);
    }

    /// Returns the hash of a check. If the password is wrong, the hash covers the client's address. Otherwise, other
    /// clients could find out from the time of the answer what a user has mistyped.
    fn hash(&self, check: &PasswordCheck<'_>, is_accepted: bool) -> Hash {
        let address = if is_accepted { String::new() } else { check.address.to_string() };
        let mut hasher = Sha256::new_with_prefix(self.key);
        for part in [address.as_bytes(), check.name.as_bytes(), check.verifier.as_bytes(), check.password] {
            hasher.update((part.len() as u64).to_le_bytes());
            hasher.update(part);
        }
        hasher.finalize().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHECK: PasswordCheck<'static> = PasswordCheck {
        address: IpAddr::V4(std::net::Ipv4Addr::LOCALHOST),
        name: "ann",
        password: b"secret",
        verifier: "v1",
    };
    const OTHER_ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));

    #[test]
    fn results_are_found_until_the_verifier_changes() {
        let cache = PasswordCache::new(&Entropy::seeded(1));
        assert_eq!(cache.get(&CHECK), None);
        cache.insert(&CHECK, true);
        assert_eq!(cache.get(&CHECK), Some(Outcome::Accepted));
        assert_eq!(cache.get(&PasswordCheck { address: OTHER_ADDRESS, ..CHECK }), Some(Outcome::Accepted));
        for other in [
            PasswordCheck { verifier: "v2", ..CHECK },
            PasswordCheck { password: b"Secret", ..CHECK },
            PasswordCheck { name: "an", password: b"nsecret", ..CHECK },
        ] {
            assert_eq!(cache.get(&other), None);
        }
    }

    #[test]
    fn a_wrong_password_is_known_only_to_the_address_that_has_sent_it() {
        let cache = PasswordCache::new(&Entropy::seeded(1));
        cache.insert(&CHECK, false);
        assert_eq!(cache.get(&CHECK), Some(Outcome::Repeated));
        assert_eq!(cache.get(&PasswordCheck { address: OTHER_ADDRESS, ..CHECK }), None);
    }

    #[test]
    fn the_number_of_results_is_limited() {
        let cache = PasswordCache::new(&Entropy::seeded(1));
        cache.insert(&CHECK, true);
        for number in 0..=RESULTS_MAX {
            cache.insert(&PasswordCheck { name: &number.to_string(), ..CHECK }, false);
        }
        assert_eq!(cache.results.lock().refused.len(), 1);
        assert_eq!(cache.get(&CHECK), Some(Outcome::Accepted), "wrong passwords displace no logins");
    }
}
