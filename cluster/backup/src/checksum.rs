//! Computes the hashes and checksums of objects.
//!
//! A checksum is the first 64 bits of the SHA-256 hash. A CRC would not tell pieces apart: a file that ends with its
//! own CRC, such as the manifest, has the same CRC whatever it contains.

use core_types::to_hex;
use sha2::{Digest, Sha256};

/// Returns the checksum of `bytes`, and their whole hash as hex digits.
pub(crate) fn checksum_and_hash(bytes: &[u8]) -> (u64, String) {
    let hash = Sha256::digest(bytes);
    (hash.iter().take(8).fold(0, |checksum, byte| checksum << 8 | u64::from(*byte)), to_hex(&hash))
}

pub(crate) fn checksum(bytes: &[u8]) -> u64 {
    checksum_and_hash(bytes).0
}

#[cfg(test)]
mod tests {
    use crc_fast::CrcAlgorithm;

    use super::*;

    #[test]
    fn files_that_end_with_their_own_crc_have_different_checksums() {
        let with_crc =
            |body: &[u8]| [body, &crc_fast::checksum(CrcAlgorithm::Crc64Nvme, body).to_le_bytes()].concat();
        assert_ne!(checksum(&with_crc(b"one")), checksum(&with_crc(b"two")));
    }
}
