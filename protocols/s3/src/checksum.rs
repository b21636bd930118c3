//! Computes and combines the checksums that clients choose (`x-amz-checksum-*`).

use std::hash::Hasher as _;

use api::{ObjectChecksum, ObjectPart, ObjectVersion};
use bytes::Bytes;
use crc_fast::CrcAlgorithm;
use md5::{Digest, Md5};
use ring::digest;
use twox_hash::{XxHash3_64, XxHash3_128, XxHash64};

use crate::{
    error::{Code, Failure, Outcome},
    request::Request,
    text,
    xml::Xml,
};

const HEADER_PREFIX: &str = "x-amz-checksum-";
pub(crate) const COMPOSITE: &str = "COMPOSITE";
pub(crate) const FULL_OBJECT: &str = "FULL_OBJECT";
/// Combining the CRC of a part takes about as long as hashing this number of bytes.
pub(crate) const COMBINE_BYTES: usize = 8 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Algorithm {
    Crc32,
    Crc32c,
    Crc64,
    Sha1,
    Sha256,
    Sha512,
    Md5,
    XxHash64,
    XxHash3,
    XxHash128,
}

impl Algorithm {
    const NAMES: [(Algorithm, &str); 10] = [
        (Algorithm::Crc32, "CRC32"),
        (Algorithm::Crc32c, "CRC32C"),
        (Algorithm::Crc64, "CRC64NVME"),
        (Algorithm::Sha1, "SHA1"),
        (Algorithm::Sha256, "SHA256"),
        (Algorithm::Sha512, "SHA512"),
        (Algorithm::Md5, "MD5"),
        (Algorithm::XxHash64, "XXHASH64"),
        (Algorithm::XxHash3, "XXHASH3"),
        (Algorithm::XxHash128, "XXHASH128"),
    ];

    pub(crate) fn named(name: &str) -> Outcome<Algorithm> {
        let found = Algorithm::NAMES.iter().find(|(_, it)| it.eq_ignore_ascii_case(name));
        let unknown = || Code::InvalidRequest.with(format!("The checksum algorithm {name} is unknown."));
        found.map(|(algorithm, _)| *algorithm).ok_or_else(unknown)
    }

    /// Returns the algorithm of a header with a checksum, or `None` for other headers.
    pub(crate) fn of_header(name: &str) -> Option<Outcome<Algorithm>> {
        name.strip_prefix(HEADER_PREFIX)
            .filter(|rest| !["algorithm", "mode", "type"].contains(rest))
            .map(Algorithm::named)
    }

    pub(crate) fn name(self) -> &'static str {
        Algorithm::NAMES[self as usize].1
    }

    /// Returns the length of a checksum, in bytes.
    fn len(self) -> usize {
        match self {
            Algorithm::Crc32 | Algorithm::Crc32c => 4,
            Algorithm::Crc64 | Algorithm::XxHash64 | Algorithm::XxHash3 => 8,
            Algorithm::Md5 | Algorithm::XxHash128 => 16,
            Algorithm::Sha1 => 20,
            Algorithm::Sha256 => 32,
            Algorithm::Sha512 => 64,
        }
    }

    fn crc(self) -> Option<CrcAlgorithm> {
        match self {
            Algorithm::Crc32 => Some(CrcAlgorithm::Crc32IsoHdlc),
            Algorithm::Crc32c => Some(CrcAlgorithm::Crc32Iscsi),
            Algorithm::Crc64 => Some(CrcAlgorithm::Crc64Nvme),
            _ => None,
        }
    }

    /// Returns the checksum with this number as its value.
    fn of_number(self, number: impl Into<u128>) -> ObjectChecksum {
        self.checksum(Bytes::copy_from_slice(&number.into().to_be_bytes()[16 - self.len()..]), false)
    }

    /// Returns whether the checksums of parts determine that of the whole object.
    pub(crate) fn is_crc(self) -> bool {
        self.crc().is_some()
    }

    /// Reads the value of a header or a trailer.
    pub(crate) fn parse(self, value: &str) -> Outcome<Bytes> {
        let invalid = || {
            Code::InvalidRequest.with(format!("Value for {} header is invalid.", header_name(self.name())))
        };
        text::from_base64(value)
            .filter(|bytes| bytes.len() == self.len())
            .map(Bytes::from)
            .ok_or_else(invalid)
    }

    pub(crate) fn mismatch(self) -> Failure {
        Code::BadDigest
            .with(format!("The {} you specified did not match the calculated checksum.", self.name()))
    }

    pub(crate) fn checksum(self, value: Bytes, is_composite: bool) -> ObjectChecksum {
        ObjectChecksum { algorithm: self.name().to_owned(), value, is_composite }
    }

    /// Returns the checksum of an object with these parts. Returns `None` if a part has another algorithm.
    pub(crate) fn combine(self, parts: &[ObjectPart], is_composite: bool) -> Option<ObjectChecksum> {
        let value_of = |part: &ObjectPart| {
            part.checksum.clone().filter(|it| it.algorithm == self.name()).map(|it| it.value)
        };
        let values = parts.iter().map(value_of).collect::<Option<Vec<Bytes>>>()?;
        let Some(crc) = self.crc().filter(|_| !is_composite) else {
            let mut hasher = Hasher::new(self);
            values.iter().for_each(|value| hasher.update(value));
            return Some(self.checksum(hasher.finish().value, true));
        };
        let number = |value: &Bytes| value.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
        let sums = values.iter().map(number).zip(parts);
        let sum = sums.fold(0, |sum, (next, part)| crc_fast::checksum_combine(crc, sum, next, part.size));
        Some(self.of_number(sum))
    }
}

/// Computes a checksum of bytes that arrive in steps.
pub(crate) struct Hasher {
    pub(crate) algorithm: Algorithm,
    state: Box<State>,
}

enum State {
    Crc(crc_fast::Digest),
    Sha(digest::Context),
    Md5(Md5),
    XxHash64(XxHash64),
    XxHash3(XxHash3_64),
    XxHash128(XxHash3_128),
}

impl Hasher {
    pub(crate) fn new(algorithm: Algorithm) -> Hasher {
        let state = match algorithm {
            Algorithm::Crc32 | Algorithm::Crc32c | Algorithm::Crc64 => {
                State::Crc(crc_fast::Digest::new(algorithm.crc().expect("these are CRCs")))
            }
            Algorithm::Sha1 => State::Sha(digest::Context::new(&digest::SHA1_FOR_LEGACY_USE_ONLY)),
            Algorithm::Sha256 => State::Sha(digest::Context::new(&digest::SHA256)),
            Algorithm::Sha512 => State::Sha(digest::Context::new(&digest::SHA512)),
            Algorithm::Md5 => State::Md5(Md5::new()),
            Algorithm::XxHash64 => State::XxHash64(XxHash64::default()),
            Algorithm::XxHash3 => State::XxHash3(XxHash3_64::new()),
            Algorithm::XxHash128 => State::XxHash128(XxHash3_128::new()),
        };
        Hasher { algorithm, state: Box::new(state) }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        match &mut *self.state {
            State::Crc(crc) => crc.update(bytes),
            State::Sha(hash) => hash.update(bytes),
            State::Md5(hash) => core_types::update_md5(hash, bytes),
            State::XxHash64(hash) => hash.write(bytes),
            State::XxHash3(hash) => hash.write(bytes),
            State::XxHash128(hash) => hash.write(bytes),
        }
    }

    pub(crate) fn finish(self) -> ObjectChecksum {
        let algorithm = self.algorithm;
        match *self.state {
            State::Crc(crc) => algorithm.of_number(crc.finalize()),
            State::Sha(hash) => algorithm.checksum(Bytes::copy_from_slice(hash.finish().as_ref()), false),
            State::Md5(hash) => algorithm.checksum(Bytes::copy_from_slice(&hash.finalize()), false),
            State::XxHash64(hash) => algorithm.of_number(hash.finish()),
            State::XxHash3(hash) => algorithm.of_number(hash.finish()),
            State::XxHash128(hash) => algorithm.of_number(hash.finish_128()),
        }
    }
}

/// Returns the checksum that a request has in a header, with the text of its value.
pub(crate) fn in_headers(request: &Request) -> Outcome<Option<(Algorithm, &str)>> {
    let names = request.sent_headers.keys().chain(request.other_headers.keys()).map(|name| name.as_str());
    let mut found = names.filter_map(|name| Some((Algorithm::of_header(name)?, request.header(name)?)));
    match (found.next(), found.next()) {
        (None, _) => Ok(None),
        (Some((algorithm, value)), None) => Ok(Some((algorithm?, value))),
        _ => Err(Code::InvalidRequest
            .with("Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")),
    }
}

pub(crate) fn header_name(algorithm: &str) -> String {
    format!("{HEADER_PREFIX}{}", algorithm.to_ascii_lowercase())
}

pub(crate) fn type_name(checksum: &ObjectChecksum) -> &'static str {
    if checksum.is_composite { COMPOSITE } else { FULL_OBJECT }
}

/// Returns the text of an object's checksum. A composite one ends with the number of the parts.
pub(crate) fn object_text(checksum: &ObjectChecksum, version: &ObjectVersion) -> String {
    match version.description.upload.filter(|_| checksum.is_composite) {
        Some((_, parts)) => format!("{}-{parts}", text::base64(&checksum.value)),
        None => text::base64(&checksum.value),
    }
}

/// Adds an element such as `ChecksumCRC32`, if there is a checksum.
pub(crate) fn add_value<'a>(xml: &'a mut Xml, checksum: Option<&ObjectChecksum>) -> &'a mut Xml {
    match checksum {
        Some(checksum) => xml.add(&format!("Checksum{}", checksum.algorithm), text::base64(&checksum.value)),
        None => xml,
    }
}

/// Adds the checksum of a whole object, and its type.
pub(crate) fn add_of_object<'a>(xml: &'a mut Xml, version: &ObjectVersion) -> &'a mut Xml {
    let Some(checksum) = &version.description.checksum else { return xml };
    xml.add(&format!("Checksum{}", checksum.algorithm), object_text(checksum, version))
        .add("ChecksumType", type_name(checksum))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checksum(algorithm: Algorithm, bytes: &[u8]) -> ObjectChecksum {
        let mut hasher = Hasher::new(algorithm);
        hasher.update(bytes);
        hasher.finish()
    }

    #[test]
    fn crcs_have_their_check_values_and_combine_to_that_of_the_whole() {
        for (algorithm, check) in [
            (Algorithm::Crc32, "cbf43926"),
            (Algorithm::Crc32c, "e3069283"),
            (Algorithm::Crc64, "ae8b14860a799888"),
        ] {
            let whole = checksum(algorithm, b"123456789");
            assert_eq!(core_types::to_hex(&whole.value), check);
            let parts = ["1234", "56789", ""].map(|bytes| ObjectPart {
                number: 1,
                content: 0,
                size: bytes.len() as u64,
                modified_us: 0,
                etag: String::new(),
                checksum: Some(checksum(algorithm, bytes.as_bytes())),
            });
            assert_eq!(algorithm.combine(&parts, false), Some(whole));
            assert_eq!(Algorithm::Sha1.combine(&parts, true), None);
        }
    }
}
