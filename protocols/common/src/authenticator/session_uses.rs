//! Remembers which session tokens were used a short time ago. These tokens remain valid, as in etcd. Some of its
//! clients log in only once, and then send the same token for as long as they run.
//!
//! Each node knows only the tokens that it has received itself.

use std::collections::BTreeMap;

use runtime::sync::{Mutex, MutexGuard};

use super::SESSION_S;

/// Maximum number of tokens. They need a few MB. The uses of further tokens are not remembered, so these tokens expire
/// [`SESSION_S`] seconds after the login.
const TOKENS_MAX: usize = 10_000;

/// The tokens that were used a short time ago.
#[derive(Default)]
pub(super) struct SessionUses(Mutex<Uses>);

#[derive(Default)]
struct Uses {
    /// Time of the last use of each token, in seconds since 1970.
    tokens: BTreeMap<String, u64>,
    /// Time of the last search for expired tokens, in seconds since 1970. Another search in the same second would find
    /// none.
    searched_s: u64,
}

impl SessionUses {
    fn lock(&self) -> MutexGuard<'_, Uses> {
        self.0.lock()
    }

    /// Returns whether a token was used within the last [`SESSION_S`] seconds.
    pub(super) fn contains(&self, token: &str, now_s: u64) -> bool {
        self.lock().tokens.get(token).is_some_and(|used_s| now_s < used_s + SESSION_S)
    }

    /// Adds a use of a valid token.
    pub(super) fn add(&self, token: &str, now_s: u64) {
        let mut uses = self.lock();
        if let Some(used_s) = uses.tokens.get_mut(token) {
            *used_s = now_s;
            return;
        }
        if uses.tokens.len() >= TOKENS_MAX && uses.searched_s != now_s {
            uses.searched_s = now_s;
            uses.tokens.retain(|_, used_s| now_s < *used_s + SESSION_S);
        }
        if uses.tokens.len() < TOKENS_MAX {
            uses.tokens.insert(token.to_owned(), now_s);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns as many tokens as possible. They were used at `used_s`.
    fn full(used_s: u64) -> SessionUses {
        let uses = SessionUses::default();
        (0..TOKENS_MAX).for_each(|number| uses.add(&number.to_string(), used_s));
        uses
    }

    #[test]
    fn the_number_of_tokens_is_limited() {
        let uses = full(0);
        uses.add("last", 0);
        assert!(uses.contains("0", SESSION_S - 1) && !uses.contains("last", 0));
        uses.add("last", SESSION_S);
        assert!(uses.contains("last", SESSION_S));
        assert_eq!(uses.lock().tokens.len(), 1, "the others have expired");
    }

    #[test]
    fn expired_tokens_are_searched_once_a_second() {
        let uses = full(1);
        uses.add("last", SESSION_S);
        // The second search would find this token.
        uses.lock().tokens.insert("0".to_owned(), 0);
        uses.add("last", SESSION_S);
        assert!(!uses.contains("last", SESSION_S));
        uses.add("last", SESSION_S + 1);
        assert!(uses.contains("last", SESSION_S + 1));
    }
}
