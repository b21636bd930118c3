//! Encodes the id of a resumable upload. The id is the client's only credential, so it has a signature.
//!
//! ```text
//! upload id = Session as JSON | "." | HMAC-SHA256       both in Base64, with the characters that URLs allow
//! ```

use api::NumberCondition;
use base64ct::{Base64UrlUnpadded, Encoding};
use ring::hmac;
use serde::{Deserialize, Serialize};

use crate::hashes::Hashes;

/// Separates these signatures from those of other protocols, which have the same key.
const PURPOSE: &[u8] = b"gcs upload ";

/// Holds what the first request of an upload has said. The store has the metadata and the bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Session {
    /// Id of the multipart upload in the store.
    pub(crate) upload: u128,
    pub(crate) bucket: String,
    pub(crate) key: String,
    /// Id and name of the user who has begun the upload.
    pub(crate) user: Option<(u64, String)>,
    /// Conditions on the generation and on the metageneration.
    pub(crate) conditions: [NumberCondition; 2],
    pub(crate) hashes: Hashes,
    pub(crate) size: Option<u64>,
    /// Minimum and maximum size of the object, in bytes.
    pub(crate) lengths: Option<(u64, u64)>,
}

impl Session {
    pub(crate) fn encode(&self, key: &[u8; 32]) -> String {
        let json = serde_json::to_vec(self).expect("a session has no maps");
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), &[PURPOSE, &json].concat());
        [&json, signature.as_ref()].map(Base64UrlUnpadded::encode_string).join(".")
    }

    /// Returns `None` unless a node with this key has encoded the id.
    pub(crate) fn decode(id: &str, key: &[u8; 32]) -> Option<Session> {
        let (json, signature) = id.split_once('.')?;
        let (json, signature) =
            (Base64UrlUnpadded::decode_vec(json).ok()?, Base64UrlUnpadded::decode_vec(signature).ok()?);
        hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, key), &[PURPOSE, &json].concat(), &signature).ok()?;
        serde_json::from_slice(&json).ok()
    }
}
