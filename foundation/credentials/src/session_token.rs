//! Session tokens: text with which a client stays logged in for some minutes after it has sent its password.
//!
//! ```text
//! valid until, seconds since 1970 (u64) | proof (32 bytes) | name of the role
//! ```
//!
//! The number is big-endian. The whole token is in Base64, with the characters that URLs allow.
//!
//! The proof is an HMAC (HMAC-SHA256, RFC 2104) whose key is the verifier of the role's password. Every node knows the
//! verifier, so any node can issue and check tokens, and no node stores them. A new password has a new verifier, which
//! ends all sessions of the role. A single session ends by a further verifier, whose kind names the token.

use base64ct::{Base64UrlUnpadded, Encoding};
use ring::hmac;

const PROOF: usize = 32;
/// Begins the kind of a verifier that ends one session. Its value is the time of the logout, in seconds since 1970.
pub const ENDED_SESSION: &str = "ended-session.";

/// A session token. Only [`SessionToken::is_valid`] shows if a node has issued it.
pub struct SessionToken {
    role: String,
    until_s: u64,
    proof: [u8; PROOF],
}

impl SessionToken {
    /// Issues a token for `role`, which is valid until `until_s`. `verifier` is the role's verifier of the kind
    /// [`PASSWORD`](crate::PASSWORD).
    pub fn issue(role: &str, until_s: u64, verifier: &str) -> SessionToken {
        let proof = hmac::sign(&key(verifier), &signed_content(role, until_s));
        let proof = proof.as_ref().try_into().expect("HMAC-SHA256 gives 32 bytes");
        SessionToken { role: role.to_owned(), until_s, proof }
    }

    /// Returns the text of the token.
    pub fn encode(&self) -> String {
        let bytes = [&self.until_s.to_be_bytes()[..], &self.proof, self.role.as_bytes()].concat();
        Base64UrlUnpadded::encode_string(&bytes)
    }

    /// Reads a token. Returns `None` if the text is not that of a token.
    pub fn decode(text: &str) -> Option<SessionToken> {
        let bytes = Base64UrlUnpadded::decode_vec(text).ok()?;
        let (until_s, rest) = bytes.split_first_chunk()?;
        let (proof, role) = rest.split_first_chunk()?;
        let role = String::from_utf8(role.to_vec()).ok()?;
        Some(SessionToken { role, until_s: u64::from_be_bytes(*until_s), proof: *proof })
    }

    /// Returns the name of the role for which the token claims to be.
    pub fn role(&self) -> &str {
        &self.role
    }

    /// Returns the kind of the verifier that ends this session. Tokens of one role with the same time are equal.
    pub fn ending_kind(&self) -> String {
        format!("{ENDED_SESSION}{}", self.until_s)
    }

    /// Returns whether the token was issued with `verifier`, and has not expired at `now_s`.
    pub fn is_valid(&self, verifier: &str, now_s: u64) -> bool {
        let content = signed_content(&self.role, self.until_s);
        hmac::verify(&key(verifier), &content, &self.proof).is_ok() && now_s < self.until_s
    }
}

fn key(verifier: &str) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, verifier.as_bytes())
}

fn signed_content(role: &str, until_s: u64) -> Vec<u8> {
    [&until_s.to_be_bytes()[..], role.as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_token_is_valid_for_one_verifier_until_it_expires() {
        let token = SessionToken::decode(&SessionToken::issue("jürgen", 1000, "v1").encode()).unwrap();
        assert_eq!(token.role(), "jürgen");
        assert!(token.is_valid("v1", 999));
        assert!(!token.is_valid("v1", 1000) && !token.is_valid("v2", 999));
    }

    #[test]
    fn a_changed_character_makes_a_token_invalid() {
        let text = SessionToken::issue("ann", 1000, "v1").encode();
        let is_valid = |text: &str| SessionToken::decode(text).is_some_and(|token| token.is_valid("v1", 0));
        assert!(is_valid(&text));
        for at in 0..text.len() {
            let other = if text.as_bytes()[at] == b'A' { "Q" } else { "A" };
            let mut changed = text.clone();
            changed.replace_range(at..=at, other);
            assert!(!is_valid(&changed), "{changed}");
            assert!(!is_valid(&text[..at]), "{at}");
        }
    }
}
