//! Creates and checks the verifiers of passwords and tokens.
//!
//! The cluster stores verifiers, and no passwords. A password has one verifier for each way in which clients prove that
//! they know it. Setting a password sets all of them:
//!
//! - [`PASSWORD`]: the client sends the password. The verifier is an Argon2id hash with a random salt. Computing it
//!   takes 20 to 50 ms and 19 MiB of memory, so passwords can hardly be guessed from a stolen verifier. But whoever
//!   steals it can issue session tokens for the user.
//! - [`DIGEST_MD5`]: the client sends a hash that contains a random number of the server (RFC 2831). The verifier is
//!   the key of this hash. Whoever steals it can log in as the user, so it must be kept as secret as a password.
//! - SCRAM, with SHA-256 and with SHA-512: the client sends a proof, and the server proves that it has the verifier
//!   ([`ScramVerifier`]). Passwords can be guessed from a stolen one much faster than from an Argon2id hash.
//!
//! A token has 256 random bits and cannot be guessed. Its verifier is therefore a fast hash.
//!
//! An [`AccessKey`] is its own verifier, and so is the key of a user's [`DelegationToken`]s.
//!
//! After a login with a password, a client can get a [`SessionToken`], which needs no verifier of its own.

#![warn(missing_docs)]

mod access_key;
mod delegation_token;
mod digest_md5;
mod scram;
mod session_token;

use std::collections::BTreeMap;

use argon2::{Argon2, Params, PasswordHash, PasswordHasher, PasswordVerifier, password_hash::SaltString};
use core_types::{from_hex, hex_digits, to_hex};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

pub use access_key::{ACCESS_KEY, AccessKey, new_access_key};
pub use delegation_token::{DelegationToken, HADOOP_KEY};
pub use digest_md5::{DigestResponse, DigestService};
pub use scram::{ScramExchange, ScramMechanism, ScramVerifier};
pub use session_token::{ENDED_SESSION, SessionToken};

/// Kind of the verifier for clients that send their password. This and the other kinds are keys of a role's verifiers.
pub const PASSWORD: &str = "argon2id";
/// Kind of the verifier for SASL's mechanism DIGEST-MD5.
pub const DIGEST_MD5: &str = "digest-md5";
/// Kinds of all verifiers of a password.
pub const PASSWORD_KINDS: [&str; 4] =
    [PASSWORD, DIGEST_MD5, ScramMechanism::Sha256.kind(), ScramMechanism::Sha512.kind()];
/// Kind of the verifier for bearer tokens.
pub const TOKEN: &str = "token";
/// Kind of the verifier for client certificates. The verifier is the subject of the certificate.
pub const CERTIFICATE: &str = "certificate";

/// Maximum length of a password in bytes. Longer passwords match no verifier.
pub const MAX_PASSWORD_BYTES: usize = 1024;

/// Characters of new passwords. Characters that look alike in some fonts are missing.
const PASSWORD_CHARACTERS: &[u8] = b"abcdefghijkmnopqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789";

/// Returns all verifiers of a password, by kind. `random` must be new for each call.
///
/// This takes 20 to 50 ms on purpose, so async tasks must call it with `runtime::compute::spawn`.
pub fn password_verifiers(name: &str, password: &str, random: [u8; 16]) -> BTreeMap<String, String> {
    let salt = SaltString::encode_b64(&random).expect("a salt may have 16 bytes");
    let hash = Argon2::default().hash_password(password.as_bytes(), &salt);
    let hash = hash.expect("the default parameters are valid").to_string();
    let key = to_hex(&DigestService::ZOOKEEPER.key(name, password));
    let scram = ScramMechanism::ALL
        .map(|mechanism| ScramVerifier::of_password(mechanism, password, &random).encode());
    PASSWORD_KINDS.map(str::to_owned).into_iter().zip([hash, key].into_iter().chain(scram)).collect()
}

/// Returns whether `verifier`, which is of the kind [`PASSWORD`], belongs to `password`. A verifier whose check would
/// take more time or memory than usual belongs to no password.
///
/// This takes 20 to 50 ms on purpose, so async tasks must call it with `runtime::compute::spawn`.
pub fn matches_password(verifier: &str, password: &[u8]) -> bool {
    let Ok(hash) = PasswordHash::new(verifier) else { return false };
    password.len() <= MAX_PASSWORD_BYTES
        && has_usual_costs(&hash)
        && Argon2::default().verify_password(password, &hash).is_ok()
}

/// Returns whether a check takes at most as much time and memory as with the verifiers of [`password_verifiers`]. A
/// verifier contains its own costs, and users may set verifiers that they have computed themselves.
fn has_usual_costs(hash: &PasswordHash<'_>) -> bool {
    let max = |name: &str| match name {
        "m" => Params::DEFAULT_M_COST,
        "t" => Params::DEFAULT_T_COST,
        "p" => Params::DEFAULT_P_COST,
        _ => 0,
    };
    // A verifier may contain a cost twice. The last one counts, so all of them are checked.
    hash.params.iter().all(|(name, value)| value.decimal().is_ok_and(|cost| cost <= max(name.as_str())))
}

/// Returns a verifier of the kind [`PASSWORD`] that no password matches. Checking it takes as long as for other
/// verifiers. Logins under unknown names use it, so that clients cannot find out which names exist.
pub fn unmatched_verifier() -> &'static str {
    "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
}

/// Returns a random password of 24 letters and digits.
pub fn new_password(random: [u8; 32]) -> String {
    let count = PASSWORD_CHARACTERS.len() as u64;
    let mut password = String::new();
    for bytes in random.as_chunks::<8>().0 {
        let mut number = u64::from_be_bytes(*bytes);
        // 6 characters use only half of the 64 bits, so that all characters are equally likely.
        for _ in 0..6 {
            password.push(char::from(PASSWORD_CHARACTERS[(number % count) as usize]));
            number /= count;
        }
    }
    password
}

/// Returns a random token for bearer authentication: `holdfast_` and 64 hexadecimal digits. Tools that search for
/// leaked secrets can recognise it by its beginning.
pub fn new_token(random: [u8; 32]) -> String {
    "holdfast_".chars().chain(hex_digits(&random)).collect()
}

/// Returns the verifier of a token, which is of the kind [`TOKEN`]: its SHA-256 hash in hexadecimal digits.
pub fn token_verifier(token: &str) -> String {
    format!("{:x}", Sha256::digest(token))
}

/// Returns whether `verifier`, which is of the kind [`TOKEN`], belongs to `token`. Compares in constant time.
pub fn matches_token(verifier: &str, token: &str) -> bool {
    token_verifier(token).as_bytes().ct_eq(verifier.as_bytes()).into()
}

/// Returns the key that a verifier of the kind [`DIGEST_MD5`] contains: the MD5 hash of `NAME:zk-sasl-md5:PASSWORD`.
pub fn digest_md5_key(verifier: &str) -> Option<[u8; 16]> {
    from_hex(verifier)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use argon2::{Algorithm, Version};

    use super::*;

    #[test]
    fn a_password_matches_only_its_own_verifier() {
        let verifiers = password_verifiers("ann", "secret", [1; 16]);
        let verifier = &verifiers[PASSWORD];
        assert!(matches_password(verifier, b"secret"));
        assert!(!matches_password(verifier, b"Secret") && !matches_password(verifier, b""));
        assert!(!matches_password("", b"") && !matches_password("secret", b"secret"));
        assert_ne!(verifiers, password_verifiers("ann", "secret", [2; 16]), "the salt is random");
        assert!(!verifiers.values().any(|verifier| verifier.contains("secret")));
    }

    #[test]
    fn longer_passwords_than_allowed_match_nothing() {
        let password = "x".repeat(MAX_PASSWORD_BYTES + 1);
        let verifier = |password| password_verifiers("ann", password, [1; 16]).remove(PASSWORD).unwrap();
        assert!(matches_password(&verifier(&password[1..]), &password.as_bytes()[1..]));
        assert!(!matches_password(&verifier(&password), password.as_bytes()));
    }

    #[test]
    fn a_verifier_cannot_demand_more_memory_or_time_than_usual() {
        let verifier = |memory, passes, lanes| {
            let params = Params::new(memory, passes, lanes, None).unwrap();
            let salt = SaltString::encode_b64(&[1; 16]).unwrap();
            let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
            argon2.hash_password(b"secret", &salt).unwrap().to_string()
        };
        assert!(matches_password(&verifier(64, 1, 1), b"secret"));
        let slow = verifier(64, 3, 1);
        let twice = slow.replace("t=3", "t=1,t=3");
        for expensive in [slow, twice, verifier(19 * 1024 + 1, 1, 1), verifier(64, 1, 2)] {
            assert!(!matches_password(&expensive, b"secret"), "{expensive}");
        }
    }

    #[test]
    fn the_unmatched_verifier_costs_as_much_as_others() {
        let verifier = &password_verifiers("ann", "secret", [1; 16])[PASSWORD];
        let cost = |verifier: &str| verifier.split('$').take(4).collect::<Vec<_>>().join("$");
        assert_eq!(cost(verifier), cost(unmatched_verifier()));
        assert_eq!(verifier.len(), unmatched_verifier().len());
        assert!(PasswordHash::new(unmatched_verifier()).is_ok());
        assert!(!matches_password(unmatched_verifier(), b""));
    }

    #[test]
    fn digest_md5_keys_are_those_of_zookeeper() {
        // The expected values were computed with Python: md5(b"super:zk-sasl-md5:adminsecret"), and so on.
        for (name, password, expected) in [
            ("super", "adminsecret", "b9263a98ac9cb16598bd837856dbf089"),
            ("jürgen", "straße", "d91229b076f549a0b5e7353af1ac0e9f"),
            ("€", "straße", "6f1397c140da9e6f69481beb216db2fd"),
        ] {
            let verifier = &password_verifiers(name, password, [1; 16])[DIGEST_MD5];
            assert_eq!(verifier, expected, "{name}");
            let key = digest_md5_key(verifier).unwrap();
            assert_eq!(to_hex(&key), expected);
        }
        assert_eq!(digest_md5_key("no key"), None);
    }

    #[test]
    fn new_passwords_have_24_letters_and_digits() {
        let password = new_password(std::array::from_fn(|at| at as u8 * 7));
        assert_eq!(password.len(), 24);
        assert!(password.chars().all(|character| character.is_ascii_alphanumeric()), "{password}");
        assert_ne!(password, new_password([9; 32]));
    }

    #[test]
    fn a_token_matches_only_its_own_verifier() {
        let token = new_token([0xa5; 32]);
        assert_eq!(token, format!("holdfast_{}", "a5".repeat(32)));
        assert!(matches_token(&token_verifier(&token), &token));
        assert!(!matches_token(&token_verifier(&token), "") && !matches_token("", ""));
    }
}
