//! Decodes and checks logins with SASL's mechanism DIGEST-MD5 (RFC 2831) for ZooKeeper and Hadoop.
//!
//! ```text
//! client    an empty token
//! server    realm="zk-sasl-md5",nonce="N",qop="auth",charset=utf-8,algorithm=md5-sess
//! client    username="U",realm="zk-sasl-md5",nonce="N",nc=00000001,cnonce="C",
//!           digest-uri="zookeeper/zk-sasl-md5",qop=auth,response=HASH
//! server    rspauth=HASH
//! ```
//!
//! Both hashes contain the role's key, which is the hash of its name, the realm and the password. So the password is
//! never sent, and the client also knows that the server has the key.

use std::collections::BTreeMap;

use core_types::to_hex;
use md5::{Digest, Md5};

/// Number of times that the client has used the nonce, as it appears in the hashes. Each nonce is valid once.
const NONCE_COUNT: &str = "00000001";

/// Maximum length of a client's response, in bytes. RFC 2831 has the same limit.
const MAX_RESPONSE_BYTES: usize = 4096;

/// Names a service. Both names are part of the hashes.
#[derive(Clone, Copy, Debug)]
pub struct DigestService {
    realm: &'static str,
    uri: &'static str,
}

impl DigestService {
    /// The names that ZooKeeper's Java clients have built in. Verifiers of passwords have this realm.
    pub const ZOOKEEPER: DigestService = DigestService { realm: "zk-sasl-md5", uri: "zookeeper/zk-sasl-md5" };

    /// The names with which Hadoop's clients prove that they have a token.
    pub const HADOOP: DigestService = DigestService { realm: "default", uri: "/default" };

    /// Returns the server's first token. `nonce` must be random, and new for each login.
    pub fn challenge(self, nonce: &str) -> String {
        format!("realm=\"{}\",nonce=\"{nonce}\",qop=\"auth\",charset=utf-8,algorithm=md5-sess", self.realm)
    }

    /// Returns the key of a user: the MD5 hash of `NAME:REALM:PASSWORD`.
    pub fn key(self, name: &str, password: &str) -> [u8; 16] {
        Md5::digest([&sasl_text(name), self.realm.as_bytes(), &sasl_text(password)].join(&b':')).into()
    }

    /// Returns what a client answers to the challenge with this nonce. Tests log in with it.
    pub fn respond(self, nonce: &str, name: &str, password: &str) -> String {
        let DigestService { realm, uri } = self;
        let response = DigestResponse {
            name: name.to_owned(),
            nonce: nonce.to_owned(),
            client_nonce: b"c".to_vec(),
            digest_uri: uri.into(),
            authorization_id: None,
            hash: Vec::new(),
        };
        let hash = response.hash_with(&self.key(name, password), "AUTHENTICATE");
        format!(
            "username=\"{name}\",realm=\"{realm}\",nonce=\"{nonce}\",nc={NONCE_COUNT},cnonce=\"c\",\
             digest-uri=\"{uri}\",response={hash}"
        )
    }
}

/// A client's response to a challenge.
pub struct DigestResponse {
    /// Name of the role.
    pub name: String,
    nonce: String,
    client_nonce: Vec<u8>,
    digest_uri: Vec<u8>,
    /// The role that the client wants to act as. Java's clients send the name again. As in ZooKeeper, this field is
    /// only a part of the hashes, and has no effect on the permissions.
    authorization_id: Option<Vec<u8>>,
    hash: Vec<u8>,
}

impl DigestResponse {
    /// Decodes the response to the challenge with this nonce. Returns `None` if it is malformed, or for another server.
    pub fn parse(service: DigestService, token: &[u8], nonce: String) -> Option<DigestResponse> {
        if token.len() > MAX_RESPONSE_BYTES {
            return None;
        }
        let mut directives = directives(token)?;
        let mut take = |name: &str| directives.remove(name);
        let digest_uri = take("digest-uri")?;
        let is_expected = take("realm")? == service.realm.as_bytes()
            && take("nonce")? == nonce.as_bytes()
            && take("nc")? == NONCE_COUNT.as_bytes()
            && take("qop").is_none_or(|qop| qop == b"auth")
            && digest_uri.eq_ignore_ascii_case(service.uri.as_bytes());
        if !is_expected {
            return None;
        }
        Some(DigestResponse {
            name: String::from_utf8(take("username")?).ok()?,
            nonce,
            client_nonce: take("cnonce")?,
            digest_uri,
            authorization_id: take("authzid"),
            hash: take("response")?,
        })
    }

    /// Returns the server's last token if the client has computed its response with `key`. Each response belongs to its
    /// own nonce, so the time of the comparison reveals nothing useful.
    pub fn verify(&self, key: &[u8; 16]) -> Option<String> {
        let is_valid = self.hash_with(key, "AUTHENTICATE").as_bytes() == self.hash;
        is_valid.then(|| format!("rspauth={}", self.hash_with(key, "")))
    }

    /// Returns the hash that proves the possession of `key`. The client's proof has the method `AUTHENTICATE`, and that
    /// of the server has none.
    fn hash_with(&self, key: &[u8; 16], method: &str) -> String {
        let mut session = vec![&key[..], self.nonce.as_bytes(), &self.client_nonce];
        session.extend(self.authorization_id.as_deref());
        let session_key = hash_of(&session);
        let purpose = hash_of(&[method.as_bytes(), &self.digest_uri]);
        hash_of(&[
            session_key.as_bytes(),
            self.nonce.as_bytes(),
            NONCE_COUNT.as_bytes(),
            &self.client_nonce,
            b"auth",
            purpose.as_bytes(),
        ])
    }
}

/// Returns the MD5 hash of the parts, with a colon between them.
fn hash_of(parts: &[&[u8]]) -> String {
    to_hex(&Md5::digest(parts.join(&b':')))
}

/// Splits a response into its directives: `name=value` or `name="value"`, separated by commas. Names are in lower case.
/// Returns `None` if the response is malformed, or has a directive twice.
fn directives(token: &[u8]) -> Option<BTreeMap<String, Vec<u8>>> {
    let mut directives = BTreeMap::new();
    let mut rest = token.trim_ascii_start();
    while let Some(first) = rest.first() {
        // RFC 2831 allows empty directives.
        if *first == b',' {
            rest = rest[1..].trim_ascii_start();
            continue;
        }
        let equals = rest.iter().position(|byte| *byte == b'=')?;
        let name = std::str::from_utf8(rest[..equals].trim_ascii_end()).ok()?.to_ascii_lowercase();
        rest = rest[equals + 1..].trim_ascii_start();
        let value = match rest.strip_prefix(b"\"") {
            Some(quoted) => unquoted(quoted, &mut rest)?,
            None => {
                let end = rest.iter().position(|byte| *byte == b',').unwrap_or(rest.len());
                let (value, remaining) = rest.split_at(end);
                rest = remaining;
                value.trim_ascii_end().to_vec()
            }
        };
        rest = rest.trim_ascii_start();
        if !matches!(rest.first(), None | Some(b',')) || directives.insert(name, value).is_some() {
            return None;
        }
    }
    Some(directives)
}

/// Decodes a value after its first quotation mark, and sets `rest` to what follows the last one. A backslash makes the
/// next character a part of the value.
fn unquoted<'a>(quoted: &'a [u8], rest: &mut &'a [u8]) -> Option<Vec<u8>> {
    let mut value = Vec::new();
    let mut bytes = quoted.iter().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'"' => {
                *rest = &quoted[at + 1..];
                return Some(value);
            }
            b'\\' => value.push(*bytes.next()?.1),
            _ => value.push(*byte),
        }
    }
    None
}

/// Returns the bytes of a name or password as DIGEST-MD5 hashes them: ISO 8859-1 if it has all the characters,
/// otherwise UTF-8 (RFC 2831, section 2.1.2.1).
fn sasl_text(text: &str) -> Vec<u8> {
    let latin: Option<Vec<u8>> = text.chars().map(|character| u8::try_from(character).ok()).collect();
    latin.unwrap_or_else(|| text.as_bytes().to_vec())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    fn key(text: &str) -> [u8; 16] {
        Md5::digest(text).into()
    }

    #[test]
    fn hashes_are_those_of_the_example_in_rfc_2831() {
        let response = DigestResponse {
            name: "chris".to_owned(),
            nonce: "OA6MG9tEQGm2hh".to_owned(),
            client_nonce: b"OA6MHXh6VqTrRk".to_vec(),
            digest_uri: b"imap/elwood.innosoft.com".to_vec(),
            authorization_id: None,
            hash: b"d388dad90d4bbd760a152321f2143af7".to_vec(),
        };
        let proof = response.verify(&key("chris:elwood.innosoft.com:secret"));
        assert_eq!(proof.as_deref(), Some("rspauth=ea40f60335c427b5527b84dbabcdfffd"));
    }

    #[test]
    fn values_may_be_quoted() {
        let directives = directives(b" ,A = \"b\\\"\\\\,c\" ,, d=e f ,g=\"\"").unwrap();
        let expected = [("a", "b\"\\,c"), ("d", "e f"), ("g", "")];
        let found: Vec<_> = directives.iter().map(|(name, value)| (&**name, &**value)).collect();
        assert_eq!(found, expected.map(|(name, value)| (name, value.as_bytes())));
        for broken in ["a", "a=\"b", "a=\"b\\", "a=\"b\"c", "a=1,A=2"] {
            assert_eq!(super::directives(broken.as_bytes()), None, "{broken}");
        }
    }
}
