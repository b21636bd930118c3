//! Computes the checksum of the stored formats.

use crc_fast::{CrcAlgorithm, Digest};

/// Returns the CRC-64/NVME of the concatenated `parts`.
pub fn checksum(parts: &[&[u8]]) -> u64 {
    let mut digest = Digest::new(CrcAlgorithm::Crc64Nvme);
    parts.iter().for_each(|part| digest.update(part));
    digest.finalize()
}
