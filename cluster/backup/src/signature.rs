//! Signs the parts and the index of a target, and decides which of them a reader trusts.
//!
//! ```text
//! {"disk_format":…}                 the content: one line of JSON
//! signature KEY_ID HMAC             only from a node with a master key; covers the object's path and its content
//! 5b1e3c0a9d27f644                  checksum of the lines above, which finds accidents without a key
//! ```

use bytes::Bytes;
use core_types::{Error, ErrorKind, NodeId, from_hex, hex_digits, to_hex};
use runtime::MasterKey;
use serde::{Serialize, de::DeserializeOwned};

use crate::{checksum::checksum, target::Target};

/// Length of the last line of an object, in bytes.
pub(crate) const CHECKSUM_LINE: usize = 17;

/// Says which objects a reader of a target accepts. The default accepts all.
#[derive(Clone, Debug, Default)]
pub struct Trust {
    /// One of these keys must have signed each object. Without keys, no signature is checked.
    pub master_keys: Vec<MasterKey>,
    /// `true` if objects without a signature are accepted too.
    pub accepts_unsigned: bool,
    /// Id of the cluster to which the target must belong.
    pub cluster: Option<u128>,
    /// Set if only this node is restored. The parts of other nodes may then have any signature.
    pub only_node: Option<NodeId>,
    /// `true` if the reader must have the master key of the cluster, or none if the cluster has none.
    pub needs_same_key: bool,
}

/// A stored object whose checksum is right. Its signature is not checked yet.
pub(crate) struct Envelope<'a> {
    path: &'a str,
    json: &'a str,
    /// Id of the key, and the HMAC.
    signature: Option<(&'a str, &'a str)>,
}

/// Returns the stored form of the object `path`.
pub(crate) fn seal(path: &str, content: &impl Serialize, master_key: Option<&MasterKey>) -> Bytes {
    let mut lines = serde_json::to_string(content).expect("all fields can be written as JSON");
    if let Some(key) = master_key {
        let hmac = to_hex(&key.sign(&signed_message(path, &lines)));
        lines += &format!("\nsignature {} {hmac}", key_id(key));
    }
    with_checksum(lines.as_bytes())
}

/// Ends the last of `lines`, and adds a line with their checksum.
pub(crate) fn with_checksum(lines: &[u8]) -> Bytes {
    let mut bytes = [lines, b"\n"].concat();
    bytes.extend(format!("{:016x}\n", checksum(&bytes)).into_bytes());
    bytes.into()
}

fn signed_message(path: &str, json: &str) -> Vec<u8> {
    format!("backup object {path}\n{json}").into_bytes()
}

/// Returns a public name of a key, so that errors can tell a wrong key from a changed object.
fn key_id(key: &MasterKey) -> String {
    hex_digits(&key.sign(b"backup key id")).take(16).collect()
}

pub(crate) fn damaged(path: &str) -> Error {
    Error::corrupt(format!("{path} is damaged: its content or its checksum is wrong"))
}

impl<'a> Envelope<'a> {
    pub(crate) fn open(path: &'a str, bytes: &'a [u8]) -> Result<Envelope<'a>, Error> {
        let (lines, last) = bytes.split_at(bytes.len().saturating_sub(CHECKSUM_LINE));
        let is_intact = last == format!("{:016x}\n", checksum(lines)).as_bytes();
        let lines = std::str::from_utf8(lines).ok().filter(|_| is_intact).ok_or_else(|| damaged(path))?;
        let (json, signature) = lines.split_once("\nsignature ").unwrap_or((lines, ""));
        Ok(Envelope { path, json, signature: signature.trim_end().split_once(' ') })
    }

    pub(crate) fn content<T: DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_str(self.json).map_err(|_| damaged(self.path))
    }
}

impl Trust {
    /// Returns the id of the target's cluster, unless the reader expects another cluster.
    pub(crate) async fn cluster_of(&self, target: &Target) -> Result<u128, Error> {
        let (url, found) = (target.url(), target.cluster().await?);
        if self.cluster.is_some_and(|expected| expected != found) {
            return Err(Error::invalid(format!(
                "{url} contains the backups of another cluster ({found:032x})"
            )));
        }
        Ok(found)
    }

    /// Checks the signature of an object.
    ///
    /// # Errors
    /// `Conflict` if the signature names an unknown key, and `Corrupt` if it is wrong or missing.
    pub(crate) fn check(&self, &Envelope { path, json, signature }: &Envelope) -> Result<(), Error> {
        if self.needs_same_key && self.master_keys.is_empty() == signature.is_some() {
            let why = match signature {
                Some(_) => {
                    "is signed, and there is no master key: name its file with the setting encryption.key_file"
                }
                None => {
                    "is not signed, although a master key is set: it is forged, or the primary has no master key"
                }
            };
            return Err(Error::new(ErrorKind::Conflict, format!("{path} {why}")));
        }
        if self.master_keys.is_empty() || signature.is_none() && self.accepts_unsigned {
            return Ok(());
        }
        let Some((id, hmac)) = signature else {
            return Err(Error::corrupt(format!(
                "{path} is not signed, although a master key is set: it is forged, or from a node without a master \
                 key, or from an older version. If you trust all who can write to the backup, use --accept-unsigned"
            )));
        };
        let Some(key) = self.master_keys.iter().find(|key| key_id(key) == id) else {
            let why = format!("{path} is forged, or its node is encrypted with another master key");
            return Err(Error::new(ErrorKind::Conflict, why));
        };
        if !key.has_signed(&signed_message(path, json), &from_hex(hmac).unwrap_or_default()) {
            return Err(Error::corrupt(format!("{path} has a wrong signature: somebody has changed it")));
        }
        Ok(())
    }
}
