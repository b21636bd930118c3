//! The data keys of a directory, and the files that store them: `KEYS` and its copy `KEYS.copy`.
//!
//! A change replaces each file atomically, first `KEYS` and then the copy. A new key is used after that, and an old key
//! is removed when no file needs it any more. So either file is enough. If a change was interrupted, or if a file is
//! damaged, the node writes both again after its next start ([`super::DiskKeys::complete_files`]).
//!
//! ```text
//!      0    8  magic "HOLDKEYS"
//!      8    4  version u32, 1
//!     12   32  fingerprint of the master key: HMAC-SHA256 of a constant
//!     44    1  1 if the directory may contain files that are not encrypted, otherwise 0
//!     45   12  nonce, random
//!     57    n  data keys, encrypted with AES-256-GCM: (number u32 | key, 32 bytes)...
//!   57+n   16  authentication tag of all bytes before
//!   last   32  SHA-256 of all bytes before
//! ```
//! Numbers are little-endian. In a directory, the master key encrypts only these files, so another master key requires no other change.

use std::{collections::BTreeMap, fmt, str::FromStr};

use core_types::{DecodeError, Decoder, Encoder, from_hex, to_hex};
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    digest::{SHA256, digest},
    hmac,
};

use super::{Disk, DiskError, KEY_FILES};
use crate::Entropy;

const MAGIC: [u8; 8] = *b"HOLDKEYS";
const VERSION: u32 = 1;
/// Length of the part before the data keys, in bytes.
const HEAD: usize = 57;
/// Maximum length of a file, in bytes. Enough for 1,800 data keys.
const BYTES_MAX: u64 = 64 << 10;
/// Text whose HMAC identifies a master key.
const FINGERPRINT_OF: &[u8] = b"holdfast master key";
/// Text whose HMAC is the key for signatures.
const SIGNING_KEY_OF: &[u8] = b"holdfast signing key";
/// Text whose HMAC is the key for [`MasterKey::seal`].
const SEALING_KEY_OF: &[u8] = b"holdfast sealing key";
/// Start of sealed bytes. A nonce, the encrypted bytes and their authentication tag follow.
const SEALED_MAGIC: [u8; 8] = *b"HOLDSEAL";

/// The key that encrypts the data keys of a directory. The operator provides it, and no file of the directory contains
/// it.
#[derive(Clone)]
pub struct MasterKey([u8; 32]);

impl MasterKey {
    /// Creates a random key.
    pub fn random(entropy: &Entropy) -> MasterKey {
        MasterKey(entropy.bytes())
    }

    /// Returns the key as 64 hexadecimal digits, which can be parsed again.
    pub fn text(&self) -> String {
        to_hex(&self.0)
    }

    /// Returns the signature of `message`: its HMAC-SHA256, with a key that is derived from this one.
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        hmac::sign(&self.signing_key(), message).as_ref().to_vec()
    }

    /// Returns whether `signature` is the result of [`MasterKey::sign`] for `message`. Compares in constant time.
    pub fn has_signed(&self, message: &[u8], signature: &[u8]) -> bool {
        hmac::verify(&self.signing_key(), message, signature).is_ok()
    }

    /// Encrypts bytes that are stored outside the data directory, with a key that is derived from this one.
    pub fn seal(&self, mut bytes: Vec<u8>, entropy: &Entropy) -> Vec<u8> {
        let nonce: [u8; NONCE_LEN] = entropy.bytes();
        let unique = Nonce::assume_unique_for_key(nonce);
        let sealed = self.sealing_cipher().seal_in_place_append_tag(unique, Aad::empty(), &mut bytes);
        sealed.expect("bytes in memory are shorter than the limit of AES-GCM");
        [&SEALED_MAGIC[..], &nonce, &bytes].concat()
    }

    /// Returns whether `bytes` are a result of [`MasterKey::seal`], with any key.
    pub fn is_sealed(bytes: &[u8]) -> bool {
        bytes.starts_with(&SEALED_MAGIC)
    }

    /// Undoes [`MasterKey::seal`]. Returns `None` if another key has sealed the bytes, or if they were changed.
    pub fn unseal(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, encrypted) = sealed.strip_prefix(&SEALED_MAGIC)?.split_first_chunk::<NONCE_LEN>()?;
        let (nonce, mut bytes) = (Nonce::assume_unique_for_key(*nonce), encrypted.to_vec());
        let length = self.sealing_cipher().open_in_place(nonce, Aad::empty(), &mut bytes).ok()?.len();
        bytes.truncate(length);
        Some(bytes)
    }

    fn sealing_cipher(&self) -> LessSafeKey {
        let key = hmac::sign(&self.hmac_key(), SEALING_KEY_OF);
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key.as_ref()).expect("an HMAC has 32 bytes"))
    }

    fn signing_key(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&self.hmac_key(), SIGNING_KEY_OF).as_ref())
    }

    fn cipher(&self) -> LessSafeKey {
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &self.0).expect("the key has 32 bytes"))
    }

    fn hmac_key(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, &self.0)
    }
}

impl fmt::Debug for MasterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The key must not appear in logs.
        f.write_str("MasterKey")
    }
}

impl FromStr for MasterKey {
    type Err = String;

    fn from_str(text: &str) -> Result<MasterKey, String> {
        let key = from_hex(text).and_then(|key| key.try_into().ok());
        key.map(MasterKey).ok_or_else(|| "a master key consists of 64 hexadecimal digits".to_owned())
    }
}

/// The data keys of a directory. There is always at least one.
#[derive(Clone)]
pub(super) struct KeyRing {
    pub(super) master_key: MasterKey,
    data_keys: BTreeMap<u32, [u8; 32]>,
    /// `true` if the directory may contain files that are not encrypted, because it has not always been encrypted.
    pub(super) allows_plaintext: bool,
}

/// The data keys of a directory as its files contain them.
pub(super) struct LoadedKeyRing {
    pub(super) key_ring: KeyRing,
    /// `true` if both files have these keys.
    pub(super) is_complete: bool,
    /// Reason why one of the files cannot be read, if it is damaged.
    pub(super) damage: Option<DiskError>,
}

impl KeyRing {
    /// Creates a key ring with one random data key.
    pub(super) fn new(master_key: &MasterKey, entropy: &Entropy, allows_plaintext: bool) -> KeyRing {
        let data_keys = BTreeMap::from([(1, entropy.bytes())]);
        KeyRing { master_key: master_key.clone(), data_keys, allows_plaintext }
    }

    /// Returns the data key for new files, with its number.
    pub(super) fn newest(&self) -> (u32, [u8; 32]) {
        let (number, key) = self.data_keys.last_key_value().expect("there is always a data key");
        (*number, *key)
    }

    pub(super) fn data_key(&self, number: u32) -> Option<[u8; 32]> {
        self.data_keys.get(&number).copied()
    }

    /// Adds a random data key, which becomes the newest one.
    pub(super) fn add_data_key(&mut self, entropy: &Entropy) {
        self.data_keys.insert(self.newest().0 + 1, entropy.bytes());
    }

    /// Returns whether all files must be encrypted with the newest data key, because there is no other.
    pub(super) fn has_one_key(&self) -> bool {
        self.data_keys.len() == 1 && !self.allows_plaintext
    }

    /// Removes all data keys except the newest one, and forbids files that are not encrypted.
    pub(super) fn keep_newest(&mut self) {
        let newest = self.newest();
        self.data_keys = BTreeMap::from([newest]);
        self.allows_plaintext = false;
    }

    /// Reads both files. One of them is enough. Returns `None` if neither exists.
    ///
    /// # Errors
    /// If neither file can be used: [`DiskError::WrongMasterKey`] if one of them needs another master key, otherwise
    /// the reason why a file cannot be read.
    pub(super) fn load(disk: &Disk, master_key: &MasterKey) -> Result<Option<LoadedKeyRing>, DiskError> {
        let [first, second] = KEY_FILES.map(|name| KeyRing::load_file(disk, name, master_key));
        let loaded = match (first, second) {
            (Ok(first), Ok(second)) => {
                let is_complete =
                    first.data_keys == second.data_keys && first.allows_plaintext == second.allows_plaintext;
                // The first file lacks the newest key only if somebody has put an old version of the file back.
                let key_ring = if second.newest().0 > first.newest().0 { second } else { first };
                LoadedKeyRing { key_ring, is_complete, damage: None }
            }
            (Ok(key_ring), Err(error)) | (Err(error), Ok(key_ring)) => {
                // A crash may have interrupted the creation of the files, or a change of the master key.
                let is_damage =
                    !matches!(error, DiskError::NotFound { .. } | DiskError::WrongMasterKey { .. });
                LoadedKeyRing { key_ring, is_complete: false, damage: is_damage.then_some(error) }
            }
            (Err(DiskError::NotFound { .. }), Err(DiskError::NotFound { .. })) => return Ok(None),
            (_, Err(error @ DiskError::WrongMasterKey { .. }))
            | (Err(DiskError::NotFound { .. }), Err(error))
            | (Err(error), _) => return Err(error),
        };
        Ok(Some(loaded))
    }

    pub(super) fn load_file(disk: &Disk, name: &str, master_key: &MasterKey) -> Result<KeyRing, DiskError> {
        let bytes = disk.read(name, BYTES_MAX)?;
        KeyRing::decode(&bytes, master_key).map_err(|error| match error {
            KeyRingError::WrongMasterKey => DiskError::WrongMasterKey { path: disk.describe() },
            KeyRingError::Corrupt(why) => DiskError::corrupt(&format!("{}/{name}", disk.describe()), why),
        })
    }

    /// Replaces both files durably.
    ///
    /// # Errors
    /// [`DiskError::Failed`] if there are so many data keys that [`KeyRing::load`] would reject the files. After any
    /// other error, each file may have the old or the new content.
    pub(super) fn store(&self, disk: &Disk, entropy: &Entropy) -> Result<(), DiskError> {
        let bytes = self.encode(entropy);
        if bytes.len() as u64 > BYTES_MAX {
            let why = "there are too many data keys, because some files are still encrypted with old ones";
            return Err(DiskError::failed("write", KEY_FILES[0], why));
        }
        KEY_FILES.into_iter().try_for_each(|name| disk.replace_atomically(name, &bytes))
    }

    fn encode(&self, entropy: &Entropy) -> Vec<u8> {
        let nonce: [u8; NONCE_LEN] = entropy.bytes();
        let mut head = Encoder::new();
        head.raw(&MAGIC);
        head.u32(VERSION);
        head.raw(hmac::sign(&self.master_key.hmac_key(), FINGERPRINT_OF).as_ref());
        head.u8(u8::from(self.allows_plaintext));
        head.raw(&nonce);
        let mut bytes = head.into_vec();
        let mut keys = Encoder::new();
        for (number, key) in &self.data_keys {
            keys.u32(*number);
            keys.raw(key);
        }
        let mut keys = keys.into_vec();
        let nonce = Nonce::assume_unique_for_key(nonce);
        let sealed = self.master_key.cipher().seal_in_place_append_tag(nonce, Aad::from(&bytes), &mut keys);
        sealed.expect("the data keys are shorter than the limit of AES-GCM");
        bytes.append(&mut keys);
        let checksum = digest(&SHA256, &bytes);
        bytes.extend_from_slice(checksum.as_ref());
        bytes
    }

    fn decode(bytes: &[u8], master_key: &MasterKey) -> Result<KeyRing, KeyRingError> {
        let Some((body, checksum)) = bytes.split_last_chunk::<32>() else {
            return Err(KeyRingError::Corrupt("it is too short".to_owned()));
        };
        if !body.starts_with(&MAGIC) || digest(&SHA256, body).as_ref() != checksum {
            return Err(KeyRingError::Corrupt("it fails its checksum".to_owned()));
        }
        let mut decoder = Decoder::new(&body[MAGIC.len()..]);
        let version = decoder.u32("version")?;
        if version != VERSION {
            let why = format!("it has version {version}, but this program reads only version {VERSION}");
            return Err(KeyRingError::Corrupt(why));
        }
        let fingerprint = decoder.take(32, "fingerprint")?;
        if hmac::verify(&master_key.hmac_key(), FINGERPRINT_OF, fingerprint).is_err() {
            return Err(KeyRingError::WrongMasterKey);
        }
        let allows_plaintext = decoder.u8("flag")? != 0;
        let nonce = Nonce::try_assume_unique_for_key(decoder.take(NONCE_LEN, "nonce")?);
        let nonce = nonce.expect("the nonce has the right length");
        let mut sealed = decoder.rest().to_vec();
        let opened = master_key.cipher().open_in_place(nonce, Aad::from(&body[..HEAD]), &mut sealed);
        let opened =
            opened.map_err(|_| KeyRingError::Corrupt("its data keys cannot be decrypted".to_owned()))?;
        let mut decoder = Decoder::new(opened);
        let mut data_keys = BTreeMap::new();
        while !decoder.is_empty() {
            let number = decoder.u32("number of a data key")?;
            let key: [u8; 32] = decoder.take(32, "data key")?.try_into().expect("32 bytes were taken");
            data_keys.insert(number, key);
        }
        if data_keys.is_empty() {
            return Err(KeyRingError::Corrupt("it contains no data key".to_owned()));
        }
        Ok(KeyRing { master_key: master_key.clone(), data_keys, allows_plaintext })
    }
}

/// Error: a file with data keys cannot be decoded.
#[derive(Debug)]
enum KeyRingError {
    WrongMasterKey,
    Corrupt(String),
}

impl From<DecodeError> for KeyRingError {
    fn from(error: DecodeError) -> KeyRingError {
        KeyRingError::Corrupt(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_master_key_can_be_printed_and_parsed() {
        let entropy = Entropy::seeded(1);
        let key = MasterKey::random(&entropy);
        let text = key.text();
        assert_eq!(text.parse::<MasterKey>().unwrap().0, key.0);
        assert_eq!(text.to_uppercase().parse::<MasterKey>().unwrap().0, key.0);
        assert!(!format!("{key:?}").contains(&text[..4]));
        for wrong in ["", &text[1..], &text[2..], &format!("{text}0"), &text.replace(&text[..1], "g")] {
            assert!(wrong.parse::<MasterKey>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn keys_are_stored_only_if_they_can_be_loaded_again() {
        let (disk, entropy) = (Disk::in_memory(), Entropy::seeded(1));
        let master_key = MasterKey::random(&entropy);
        let mut key_ring = KeyRing::new(&master_key, &entropy, false);
        key_ring.store(&disk, &entropy).unwrap();
        for _ in 0..2_000 {
            key_ring.add_data_key(&entropy);
        }
        assert!(key_ring.store(&disk, &entropy).is_err());
        assert!(KeyRing::load(&disk, &master_key).unwrap().is_some());
    }

    #[test]
    fn keys_are_decoded_unless_a_byte_has_changed() {
        let entropy = Entropy::seeded(1);
        let (master_key, other) = (MasterKey::random(&entropy), MasterKey::random(&entropy));
        let mut key_ring = KeyRing::new(&master_key, &entropy, true);
        key_ring.add_data_key(&entropy);
        let bytes = key_ring.encode(&entropy);
        let decoded = KeyRing::decode(&bytes, &master_key).unwrap();
        assert_eq!(decoded.data_keys, key_ring.data_keys);
        assert!(decoded.allows_plaintext && decoded.newest().0 == 2);
        assert!(matches!(KeyRing::decode(&bytes, &other), Err(KeyRingError::WrongMasterKey)));
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(matches!(KeyRing::decode(&changed, &master_key), Err(KeyRingError::Corrupt(_))));
            assert!(matches!(KeyRing::decode(&bytes[..at], &master_key), Err(KeyRingError::Corrupt(_))));
            // Somebody who changes the file can also compute its checksum, but not its authentication tag.
            let body = bytes.len() - 32;
            if at < body {
                let checksum = digest(&SHA256, &changed[..body]);
                changed[body..].copy_from_slice(checksum.as_ref());
                assert!(KeyRing::decode(&changed, &master_key).is_err(), "byte {at}");
            }
        }
    }
}
