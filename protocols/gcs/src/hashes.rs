//! Computes the two hashes of an object, CRC-32C and MD5, and compares them with those that the client expects.

use api::{ObjectChecksum, ObjectDescription};
use base64ct::{Base64, Encoding};
use bytes::Bytes;
use crc_fast::CrcAlgorithm;
use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    failure::{Outcome, invalid},
    request::Request,
};

/// Name of CRC-32C in [`ObjectChecksum::algorithm`].
const CRC32C: &str = "CRC32C";

/// Hashes bytes.
pub(crate) struct Hasher {
    crc: crc_fast::Digest,
    /// `None` if the MD5 hash is not needed.
    pub(crate) md5: Option<Md5>,
    pub(crate) size: u64,
}

impl Hasher {
    pub(crate) fn new(md5: Option<Md5>) -> Hasher {
        Hasher { crc: crc_fast::Digest::new(CrcAlgorithm::Crc32Iscsi), md5, size: 0 }
    }

    pub(crate) fn update(&mut self, batch: &[Bytes]) {
        for bytes in batch {
            self.crc.update(bytes);
            self.md5.iter_mut().for_each(|md5| core_types::update_md5(md5, bytes));
            self.size += bytes.len() as u64;
        }
    }

    pub(crate) fn finish(self) -> Hashes {
        Hashes { crc: Some(self.crc.finalize() as u32), md5: self.md5.map(|md5| md5.finalize().into()) }
    }
}

/// The hashes of some bytes, as far as they are known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hashes {
    pub(crate) crc: Option<u32>,
    pub(crate) md5: Option<[u8; 16]>,
}

fn decode<const N: usize>(name: &str, text: Option<&str>) -> Outcome<Option<[u8; N]>> {
    let decode = |text| Base64::decode_vec(text).ok().and_then(|bytes| bytes.try_into().ok());
    text.filter(|text| !text.is_empty())
        .map(|text| decode(text).ok_or_else(|| invalid(format!("Invalid {name}: {text}"))))
        .transpose()
}

impl Hashes {
    fn decode(crc: Option<&str>, md5: Option<&str>) -> Outcome<Hashes> {
        Ok(Hashes { crc: decode("CRC32C", crc)?.map(u32::from_be_bytes), md5: decode("MD5 hash", md5)? })
    }

    /// Reads the fields `crc32c` and `md5Hash`.
    pub(crate) fn in_resource(resource: &Value) -> Outcome<Hashes> {
        Hashes::decode(resource["crc32c"].as_str(), resource["md5Hash"].as_str())
    }

    /// Reads the headers `x-goog-hash`.
    pub(crate) fn in_headers(request: &Request) -> Outcome<Hashes> {
        let values = request
            .headers
            .get_all("x-goog-hash")
            .iter()
            .flat_map(|value| value.to_str().unwrap_or("md5=?").split(','));
        let values: Vec<&str> = values.map(str::trim).collect();
        let find = |prefix| values.iter().find_map(|value| value.strip_prefix(prefix));
        Hashes::decode(find("crc32c="), find("md5="))
    }

    /// Returns the hashes that are stored with an object. An ETag with 32 digits is an MD5 hash.
    pub(crate) fn of_object(description: &ObjectDescription) -> Hashes {
        let md5 = core_types::from_hex(&description.etag).and_then(|bytes| bytes.try_into().ok());
        Hashes { crc: crc_in(description.checksum.as_ref()), md5 }
    }

    /// Takes each missing hash from `others`. Fails if they have another value for a hash.
    pub(crate) fn and(self, others: Hashes) -> Outcome<Hashes> {
        let both = Hashes { crc: self.crc.or(others.crc), md5: self.md5.or(others.md5) };
        both.check(&others).map(|()| both)
    }

    /// Fails unless these hashes have the values that `expected` has.
    pub(crate) fn check(&self, expected: &Hashes) -> Outcome<()> {
        let (provided, calculated) = (expected.texts(), self.texts());
        for ((name, provided), calculated) in ["CRC32C", "MD5 hash"].into_iter().zip(provided).zip(calculated)
        {
            if let Some(provided) = provided.filter(|provided| Some(provided) != calculated.as_ref()) {
                let calculated = calculated.unwrap_or_default();
                return Err(invalid(format!(
                    "Provided {name} \"{provided}\" doesn't match calculated {name} \"{calculated}\"."
                )));
            }
        }
        Ok(())
    }

    /// Returns CRC-32C and MD5 in Base64.
    pub(crate) fn texts(&self) -> [Option<String>; 2] {
        [
            self.crc.map(|crc| Base64::encode_string(&crc.to_be_bytes())),
            self.md5.map(|md5| Base64::encode_string(&md5)),
        ]
    }

    pub(crate) fn checksum(&self) -> Option<ObjectChecksum> {
        let value = Bytes::copy_from_slice(&self.crc?.to_be_bytes());
        Some(ObjectChecksum { algorithm: CRC32C.to_owned(), value, is_composite: false })
    }

    /// Stores the hashes in a description. Without an MD5 hash, the ETag is `random` with a hyphen, so no client compares it.
    pub(crate) fn describe(&self, description: &mut ObjectDescription, random: u128) {
        let etag = self.md5.map_or_else(|| format!("{random:032x}-1"), |md5| core_types::to_hex(&md5));
        (description.etag, description.checksum) = (etag, self.checksum());
    }
}

/// Returns the value of a checksum, if it is the CRC-32C of all bytes.
pub(crate) fn crc_in(checksum: Option<&ObjectChecksum>) -> Option<u32> {
    let checksum = checksum.filter(|it| it.algorithm == CRC32C && !it.is_composite)?;
    Some(u32::from_be_bytes(checksum.value[..].try_into().ok()?))
}

/// Returns the CRC-32C of consecutive pieces, from the CRC and the size of each.
pub(crate) fn combined_crc(mut pieces: impl Iterator<Item = (Option<u32>, u64)>) -> Option<u32> {
    pieces.try_fold(0, |before: u32, (crc, size)| match size {
        0 => Some(before),
        _ => Some(crc_fast::checksum_combine(CrcAlgorithm::Crc32Iscsi, before.into(), crc?.into(), size) as u32),
    })
}
