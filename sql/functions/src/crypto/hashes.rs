//! The hash functions of `pgcrypto`, by their names and by their numbers in OpenPGP.

use hmac::{Mac, SimpleHmac, digest::core_api::BlockSizeUser};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512, digest::DynDigest};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::errors::invalid_parameter;

pub(super) struct Hash {
    name: &'static str,
    pub(super) number: u8,
    pub(super) start: fn() -> Box<dyn DynDigest>,
    hmac: fn(&[u8], &[u8]) -> Vec<u8>,
}

pub(super) const MD5: Hash = Hash::of::<Md5>("md5", 1);
pub(super) const SHA1: Hash = Hash::of::<Sha1>("sha1", 2);
const ALL: [Hash; 6] = [
    MD5,
    SHA1,
    Hash::of::<Sha256>("sha256", 8),
    Hash::of::<Sha384>("sha384", 9),
    Hash::of::<Sha512>("sha512", 10),
    Hash::of::<Sha224>("sha224", 11),
];

/// Returns an error with the code that `pgcrypto` gives to most of its errors.
pub(super) fn failure(message: &str) -> SqlError {
    SqlError::new(SqlState::EXTERNAL_ROUTINE_INVOCATION_EXCEPTION, message)
}

impl Hash {
    const fn of<D: Digest + DynDigest + BlockSizeUser + 'static>(name: &'static str, number: u8) -> Self {
        Self {
            name,
            number,
            start: || Box::new(<D as Digest>::new()),
            // HMAC accepts keys of any length.
            hmac: |key, data| {
                SimpleHmac::<D>::new_from_slice(key)
                    .map_or(Vec::new(), |mac| mac.chain_update(data).finalize().into_bytes().to_vec())
            },
        }
    }

    pub(super) fn named(name: &str) -> SqlResult<Self> {
        let found = ALL.into_iter().find(|hash| hash.name.eq_ignore_ascii_case(name));
        found.ok_or_else(|| invalid_parameter(format!("Cannot use \"{name}\": No such hash algorithm")))
    }

    pub(super) fn numbered(number: u8) -> Option<Self> {
        ALL.into_iter().find(|hash| hash.number == number)
    }

    /// Returns the hash of the concatenated parts.
    pub(super) fn digest(&self, parts: &[&[u8]]) -> Vec<u8> {
        let mut state = (self.start)();
        parts.iter().for_each(|part| state.update(part));
        state.finalize().into()
    }

    pub(super) fn hmac(&self, key: &[u8], data: &[u8]) -> Vec<u8> {
        (self.hmac)(key, data)
    }
}
