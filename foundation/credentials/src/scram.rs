//! Implements the server's side of SCRAM (RFC 5802), without channel binding. Passwords are not normalized.
//!
//! ```text
//! client: n,,n=NAME,r=CLIENT_NONCE
//! server: r=NONCE,s=SALT,i=ITERATIONS          the nonce is that of the client, and then that of the server
//! client: c=biws,r=NONCE,p=PROOF
//! server: v=SIGNATURE
//! ```

use std::num::NonZeroU32;

use base64ct::{Base64, Encoding};
use ring::{digest, hmac, pbkdf2};
use subtle::ConstantTimeEq;

/// Number of iterations for new passwords. It is the default of Kafka and of PostgreSQL.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).expect("the number is not 0");
const SALT_BYTES: usize = 16;

/// The hash function of a SCRAM login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScramMechanism {
    /// `SCRAM-SHA-256`.
    Sha256,
    /// `SCRAM-SHA-512`.
    Sha512,
}

impl ScramMechanism {
    /// All mechanisms.
    pub const ALL: [ScramMechanism; 2] = [ScramMechanism::Sha256, ScramMechanism::Sha512];

    /// Returns the name of the mechanism in SASL.
    pub fn name(self) -> &'static str {
        ["SCRAM-SHA-256", "SCRAM-SHA-512"][self as usize]
    }

    /// Returns the kind of the mechanism's verifiers.
    pub const fn kind(self) -> &'static str {
        ["scram-sha-256", "scram-sha-512"][self as usize]
    }

    fn algorithm(self) -> hmac::Algorithm {
        [hmac::HMAC_SHA256, hmac::HMAC_SHA512][self as usize]
    }

    fn sign(self, key: &[u8], message: &[u8]) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(self.algorithm(), key), message).as_ref().to_vec()
    }

    fn hash(self, bytes: &[u8]) -> Vec<u8> {
        digest::digest(self.algorithm().digest_algorithm(), bytes).as_ref().to_vec()
    }

    fn hash_bytes(self) -> usize {
        self.algorithm().digest_algorithm().output_len()
    }
}

/// The data with which a server checks SCRAM logins of one user.
pub struct ScramVerifier {
    /// Number of iterations that the client computes.
    pub iterations: u32,
    salt: Vec<u8>,
    stored_key: Vec<u8>,
    server_key: Vec<u8>,
}

impl ScramVerifier {
    pub(crate) fn of_password(mechanism: ScramMechanism, password: &str, random: &[u8]) -> ScramVerifier {
        // Clients learn this salt, so it differs from those of the other verifiers.
        let salt = &mechanism.sign(random, b"salt")[..SALT_BYTES];
        let algorithm = [pbkdf2::PBKDF2_HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA512][mechanism as usize];
        let mut salted = vec![0; mechanism.hash_bytes()];
        pbkdf2::derive(algorithm, ITERATIONS, salt, password.as_bytes(), &mut salted);
        ScramVerifier::of_salted(mechanism, ITERATIONS.get(), salt, &salted).expect("the length is right")
    }

    /// Returns the verifier of a password that a client has salted itself. `None` if `salted` has the wrong length.
    pub fn of_salted(
        mechanism: ScramMechanism,
        iterations: u32,
        salt: &[u8],
        salted: &[u8],
    ) -> Option<ScramVerifier> {
        (salted.len() == mechanism.hash_bytes()).then(|| ScramVerifier {
            iterations,
            salt: salt.to_vec(),
            stored_key: mechanism.hash(&mechanism.sign(salted, b"Client Key")),
            server_key: mechanism.sign(salted, b"Server Key"),
        })
    }

    /// Returns a verifier that no password matches, for an unknown name. Its salt is the same for the same `secret`, so
    /// that clients cannot find out which names exist.
    pub fn unmatched(mechanism: ScramMechanism, name: &str, secret: &[u8]) -> ScramVerifier {
        let (salt, zeros) = (mechanism.sign(secret, name.as_bytes()), vec![0; mechanism.hash_bytes()]);
        ScramVerifier {
            iterations: ITERATIONS.get(),
            salt: salt[..SALT_BYTES].to_vec(),
            stored_key: zeros.clone(),
            server_key: zeros,
        }
    }

    /// Returns the stored form: `ITERATIONS:SALT:STORED_KEY:SERVER_KEY`, the last three in Base64.
    pub fn encode(&self) -> String {
        let parts = [&self.salt, &self.stored_key, &self.server_key].map(|part| Base64::encode_string(part));
        format!("{}:{}", self.iterations, parts.join(":"))
    }

    /// Parses the stored form.
    pub fn decode(text: &str) -> Option<ScramVerifier> {
        let (iterations, parts) = text.split_once(':')?;
        let parts: Option<Vec<_>> = parts.split(':').map(|part| Base64::decode_vec(part).ok()).collect();
        let [salt, stored_key, server_key] = parts?.try_into().ok()?;
        Some(ScramVerifier { iterations: iterations.parse().ok()?, salt, stored_key, server_key })
    }
}

/// A login after the first message of each side.
pub struct ScramExchange {
    /// The mechanism of the login.
    pub mechanism: ScramMechanism,
    /// Name of the user.
    pub name: String,
    /// The first message of the server.
    pub challenge: String,
    /// The first message of the client: its header, and the rest.
    first: (String, String),
    nonce: String,
}

impl ScramExchange {
    /// Answers the first message of a client. Returns `None` if it is not valid. `verifier` gets the name of the user.
    pub fn begin(
        mechanism: ScramMechanism,
        message: &[u8],
        random: [u8; 18],
        verifier: impl FnOnce(&str) -> ScramVerifier,
    ) -> Option<ScramExchange> {
        let message = str::from_utf8(message).ok()?;
        let mut parts = message.splitn(3, ',');
        let (binding, acts_as, rest) = (parts.next()?, parts.next()?, parts.next()?);
        let mut attributes = rest.split(',');
        let (name, nonce) = (attributes.next()?.strip_prefix("n=")?, attributes.next()?.strip_prefix("r=")?);
        if !matches!(binding, "n" | "y") || !(acts_as.is_empty() || acts_as.strip_prefix("a=") == Some(name))
        {
            return None;
        }
        let (name, nonce) = (
            name.replace("=2C", ",").replace("=3D", "="),
            nonce.to_owned() + &Base64::encode_string(&random),
        );
        let ScramVerifier { iterations, salt, .. } = verifier(&name);
        let challenge = format!("r={nonce},s={},i={iterations}", Base64::encode_string(&salt));
        Some(ScramExchange {
            mechanism,
            name,
            challenge,
            first: (format!("{binding},{acts_as},"), rest.to_owned()),
            nonce,
        })
    }

    /// Checks the last message of the client. Returns that of the server, if the client knows the password.
    pub fn finish(&self, message: &[u8], verifier: &ScramVerifier) -> Option<String> {
        let (signed, proof) = str::from_utf8(message).ok()?.rsplit_once(",p=")?;
        let mut attributes = signed.split(',');
        let (header, nonce) =
            (attributes.next()?.strip_prefix("c=")?, attributes.next()?.strip_prefix("r=")?);
        // Before version 2.6.1, librdkafka sends its own nonce twice.
        if header != Base64::encode_string(self.first.0.as_bytes()) || !nonce.ends_with(&self.nonce) {
            return None;
        }
        let history = format!("{},{},{signed}", self.first.1, self.challenge);
        let (proof, signature) =
            (Base64::decode_vec(proof).ok()?, self.mechanism.sign(&verifier.stored_key, history.as_bytes()));
        let client_key: Vec<u8> = proof.iter().zip(&signature).map(|(one, other)| one ^ other).collect();
        let is_right = proof.len() == signature.len()
            && bool::from(self.mechanism.hash(&client_key).ct_eq(&verifier.stored_key));
        is_right.then(|| {
            format!(
                "v={}",
                Base64::encode_string(&self.mechanism.sign(&verifier.server_key, history.as_bytes()))
            )
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::{ScramMechanism::Sha256, *};

    /// The values are those of the example in RFC 7677.
    #[test]
    fn only_the_right_proof_for_this_exchange_is_accepted() {
        let (salt, mut salted) = (Base64::decode_vec("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap(), [0; 32]);
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ITERATIONS, &salt, b"pencil", &mut salted);
        let stored = ScramVerifier::of_salted(Sha256, 4096, &salt, &salted).unwrap().encode();
        let verifier = |_: &str| ScramVerifier::decode(&stored).unwrap();
        let begin = |message: &str| ScramExchange::begin(Sha256, message.as_bytes(), [0; 18], verifier);
        let other = begin("n,,n=user,r=rOprNGfwEbeRWgbNEkqO").unwrap();
        let nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0".to_owned();
        let last = format!("c=biws,r={nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=").into_bytes();
        assert_eq!(other.finish(&last, &verifier("")), None);
        let exchange =
            ScramExchange { challenge: other.challenge.replace(&other.nonce, &nonce), nonce, ..other };
        assert_eq!(
            exchange.finish(&last, &verifier("")).unwrap(),
            "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
        );
        assert_eq!(exchange.finish(&last, &ScramVerifier::unmatched(Sha256, "user", b"")), None);
        for position in 0..last.len() {
            let mut damaged = last.clone();
            damaged[position] ^= 1;
            assert_eq!(
                [&damaged, &last[..position]].map(|last| exchange.finish(last, &verifier(""))),
                [None, None]
            );
        }
        assert_eq!(begin("y,a=a=2C=3D2C,n=a=2C=3D2C,r=x").unwrap().name, "a,=2C");
        assert!(
            ["", "p=tls-unique,,n=a,r=x", "n,a=b,n=a,r=x", "n,,m=x,n=a,r=x"]
                .iter()
                .all(|first| begin(first).is_none())
        );
    }
}
