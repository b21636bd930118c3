//! Defines access keys, with which clients of S3 sign their requests.

use core_types::hex_digits;

/// Kind of the verifier for signatures. The verifier is `ID:SECRET`, because only the secret itself can check a
/// signature. Whoever steals it can log in as the user.
pub const ACCESS_KEY: &str = "access-key";

/// Minimum length of a secret, in bytes. Wrong signatures are not throttled, so a secret must be hard to guess.
const SECRET_BYTES_MIN: usize = 16;
/// Maximum length of an id and of a secret, in bytes.
const BYTES_MAX: usize = 128;

/// An access key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct AccessKey<'a> {
    /// Public name of the key, which each request contains.
    pub id: &'a str,
    /// Key of the signatures.
    pub secret: &'a str,
}

impl<'a> AccessKey<'a> {
    /// Describes the valid verifiers, for errors.
    pub const FORM: &'static str = "an access key is ID:SECRET, with up to 128 letters, digits and `._-` in ID, and 16 to \
                                    128 bytes in SECRET";

    /// Reads a verifier of the kind [`ACCESS_KEY`]. Returns `None` unless it has the [form](AccessKey::FORM).
    pub fn parse(verifier: &'a str) -> Option<AccessKey<'a>> {
        let (id, secret) = verifier.split_once(':')?;
        let is_valid = (1..=BYTES_MAX).contains(&id.len())
            && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
            && (SECRET_BYTES_MIN..=BYTES_MAX).contains(&secret.len());
        is_valid.then_some(AccessKey { id, secret })
    }
}

/// Returns the verifier of a random access key. Id and secret have 20 and 40 characters, like those of Amazon.
pub fn new_access_key(random: [u8; 29]) -> String {
    let (id, secret) = random.split_at(9);
    let id = hex_digits(id).map(|digit| digit.to_ascii_uppercase());
    "HF".chars().chain(id).chain([':']).chain(hex_digits(secret)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_keys_are_valid_and_short_secrets_are_not() {
        let verifier = new_access_key([0xab; 29]);
        let key = AccessKey::parse(&verifier).expect("a new key is valid");
        assert_eq!((key.id, key.secret.len()), ("HFABABABABABABABABAB", 40));
        for verifier in ["id:short", ":0123456789abcdef", "a/b:0123456789abcdef", "0123456789abcdef"] {
            assert!(AccessKey::parse(verifier).is_none(), "{verifier}");
        }
    }
}
