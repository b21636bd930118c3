//! Issues the delegation tokens with which Hadoop's clients log in. No node stores a token.
//!
//! ```text
//! identifier = 0 | owner | renewer | real user | issue time | expiry | sequence number | key id
//! password   = HMAC-SHA256 of the identifier, with the owner's key
//! file       = "HDTS" | 0 | number of tokens | (alias | identifier | password | kind | service)* | 0
//! ```
//! Numbers are Hadoop's variable-length integers, and each text follows its length. Source: the classes
//! `AbstractDelegationTokenIdentifier`, `Credentials` and `WritableUtils` of Apache Hadoop.

use base64ct::{Base64, Base64UrlUnpadded, Encoding};
use ring::hmac;
use subtle::ConstantTimeEq;

use crate::DigestService;

/// Kind of the verifier for delegation tokens. It is the key of their passwords, so whoever steals it can log in.
pub const HADOOP_KEY: &str = "hadoop-key";

/// Kinds of the tokens for the schemes `hdfs`, `webhdfs` and `swebhdfs`.
const KINDS: [&str; 3] = ["HDFS_DELEGATION_TOKEN", "WEBHDFS delegation", "SWEBHDFS delegation"];

/// The first byte of a number from 128 on is this value minus the number of the bytes that follow.
const LENGTH_BASE: u8 = 0x90;

/// Holds the identifier of a token. It is public, and only the password shows that the token is genuine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationToken {
    /// Name of the user.
    pub owner: String,
    /// End of the validity, in milliseconds since 1970.
    pub until_ms: u64,
    identifier: Vec<u8>,
}

impl DelegationToken {
    /// Creates a token that is valid from `now_ms` until `until_ms`.
    pub fn new(owner: &str, now_ms: u64, until_ms: u64) -> DelegationToken {
        let mut identifier = vec![0];
        [owner, "", ""].iter().for_each(|text| put_bytes(&mut identifier, text.as_bytes()));
        [now_ms, until_ms, 0, 0].iter().for_each(|number| put_number(&mut identifier, *number));
        DelegationToken { owner: owner.to_owned(), until_ms, identifier }
    }

    /// Reads the name of a SASL login, which is an identifier in Base64. Returns `None` if it is malformed.
    pub fn of_sasl_name(name: &str) -> Option<DelegationToken> {
        DelegationToken::decode(Base64::decode_vec(name).ok()?)
    }

    /// Reads the parameter `delegation` of WebHDFS. Returns the token, and the password that the client has sent.
    pub fn of_url(text: &str) -> Option<(DelegationToken, Vec<u8>)> {
        let bytes = Base64UrlUnpadded::decode_vec(text.trim_end_matches('=')).ok()?;
        let rest = &mut &bytes[..];
        Some((DelegationToken::decode(take_bytes(rest)?.to_vec())?, take_bytes(rest)?.to_vec()))
    }

    /// Returns whether `password` belongs to this token. Compares in constant time.
    pub fn has_password(&self, key: &str, password: &[u8]) -> bool {
        self.password(key).as_ref().ct_eq(password).into()
    }

    fn decode(identifier: Vec<u8>) -> Option<DelegationToken> {
        let rest = &mut identifier.strip_prefix(&[0])?;
        let owner = String::from_utf8(take_bytes(rest)?.to_vec()).ok()?;
        let (_renewer, _real_user, _issued_ms) = (take_bytes(rest)?, take_bytes(rest)?, take_number(rest)?);
        Some(DelegationToken { owner, until_ms: take_number(rest)?, identifier })
    }

    /// Returns the name and the password of a SASL login. `key` is the owner's verifier of the kind [`HADOOP_KEY`].
    pub fn sasl_login(&self, key: &str) -> (String, String) {
        (Base64::encode_string(&self.identifier), Base64::encode_string(self.password(key).as_ref()))
    }

    /// Returns the key of DIGEST-MD5 for [`DelegationToken::sasl_login`].
    pub fn digest_md5_key(&self, key: &str) -> [u8; 16] {
        let (name, password) = self.sasl_login(key);
        DigestService::HADOOP.key(&name, &password)
    }

    /// Returns the file that clients read from `HADOOP_TOKEN_FILE_LOCATION`. It has the token once for each service
    /// and each scheme.
    pub fn file(&self, key: &str, services: &[String]) -> Vec<u8> {
        let (mut file, password) = (b"HDTS\0".to_vec(), self.password(key));
        put_number(&mut file, (services.len() * KINDS.len()) as u64);
        for (service, kind) in services.iter().flat_map(|service| KINDS.map(|kind| (service, kind))) {
            let alias = format!("{service} {kind}");
            for field in
                [alias.as_bytes(), &self.identifier, password.as_ref(), kind.as_bytes(), service.as_bytes()]
            {
                put_bytes(&mut file, field);
            }
        }
        file.push(0);
        file
    }

    fn password(&self, key: &str) -> hmac::Tag {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), &self.identifier)
    }
}

fn put_number(out: &mut Vec<u8>, number: u64) {
    if number < 128 {
        return out.push(number as u8);
    }
    let bytes = &number.to_be_bytes()[number.leading_zeros() as usize / 8..];
    out.push(LENGTH_BASE - bytes.len() as u8);
    out.extend(bytes);
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_number(out, bytes.len() as u64);
    out.extend(bytes);
}

/// Removes a number from the front of `rest`. Returns `None` for a negative one.
fn take_number(rest: &mut &[u8]) -> Option<u64> {
    let first = *rest.split_off_first()?;
    if first < 128 {
        return Some(first.into());
    }
    let count = LENGTH_BASE.checked_sub(first).filter(|count| (1..=8).contains(count))?;
    Some(rest.split_off(..usize::from(count))?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
}

fn take_bytes<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(take_number(rest)?).ok()?;
    rest.split_off(..length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_name_contains_owner_and_expiry() {
        let token = DelegationToken::new(&"é".repeat(100), 127, 1 << 41);
        assert_eq!(token.identifier[..3], [0, 0x8f, 200]);
        assert_eq!(DelegationToken::of_sasl_name(&token.sasl_login("key").0).as_ref(), Some(&token));
        assert_ne!(token.digest_md5_key("key"), token.digest_md5_key("other"));
        for cut in 0..token.identifier.len() - 2 {
            assert_eq!(DelegationToken::of_sasl_name(&Base64::encode_string(&token.identifier[..cut])), None);
        }
    }
}
