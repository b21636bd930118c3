//! Takes the bytes of an object out of a request's body, and checks them against all that the client has announced.

pub(crate) mod chunked;

use api::{NewPart, ObjectChecksum, UploadId};
use bytes::Bytes;
use chunked::ChunkedDecoder;
use core_types::{to_hex, update_md5};
use md5::{Digest, Md5};
use ring::digest;

use crate::{
    checksum::{self, Algorithm, Hasher},
    error::{Code, Failure, Outcome, invalid_argument, not_implemented},
    form::FileDecoder,
    request::Request,
    signature::v4::{Signer, UNSIGNED_PAYLOAD},
    text,
};

/// Maximum size of one upload or part, in bytes.
pub(crate) const MAX_BYTES: u64 = 5 << 30;
/// Data that is shorter than this is copied, so that tiny chunks do not each take memory for a reference.
const SHORT_BYTES: usize = 1024;
/// Size of a block of MD5, and of SHA-256.
const BLOCK_BYTES: usize = 64;

/// The way in which the bytes are wrapped in the body.
enum Framing {
    Plain,
    Chunked(Box<ChunkedDecoder>),
    Form(FileDecoder),
}

/// Says where the client has put its checksum.
#[derive(Clone, PartialEq, Eq)]
enum Claim {
    None,
    Header(Bytes),
    Trailer,
}

/// Decodes and checks one body.
pub(crate) struct Payload {
    framing: Framing,
    /// Size that the client has announced for the data, in bytes.
    pub(crate) announced: Option<u64>,
    max_bytes: u64,
    size: u64,
    md5: Md5,
    claimed_md5: Option<Vec<u8>>,
    /// The hash that the signature covers.
    signed_hash: Option<(digest::Context, Vec<u8>)>,
    /// `None` if the checksum is SHA-256, which `signed_hash` computes anyway.
    checksum: Option<Hasher>,
    claim: Claim,
}

/// Describes a complete and correct body.
pub(crate) struct Received {
    pub(crate) size: u64,
    /// The MD5 hash, in hexadecimal digits.
    pub(crate) etag: String,
    pub(crate) checksum: ObjectChecksum,
}

impl Received {
    /// Returns these bytes as a part of a multipart upload. It replaces an earlier part with the same number.
    pub(crate) fn into_part(self, upload: UploadId, number: u32) -> NewPart {
        NewPart { upload, number, etag: self.etag, checksum: Some(self.checksum), replaces: true }
    }
}

impl Payload {
    /// Creates a payload for bytes that need no decoding and come with no claims.
    pub(crate) fn plain(algorithm: Algorithm) -> Payload {
        Payload {
            framing: Framing::Plain,
            announced: None,
            max_bytes: MAX_BYTES,
            size: 0,
            md5: Md5::new(),
            claimed_md5: None,
            signed_hash: None,
            checksum: Some(Hasher::new(algorithm)),
            claim: Claim::None,
        }
    }

    /// Reads the headers that describe the body. Without a `signer`, the signatures of chunks are not checked.
    pub(crate) fn of_request(request: &Request, signer: Option<Signer>) -> Outcome<Payload> {
        let mut payload = Payload { announced: request.content_length(), ..Payload::plain(Algorithm::Crc64) };
        payload.read_md5(request)?;
        let (is_signed, has_trailer) =
            match request.header("x-amz-content-sha256").unwrap_or(UNSIGNED_PAYLOAD) {
                UNSIGNED_PAYLOAD => return Ok(payload),
                "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => (false, true),
                "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => (true, false),
                "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" => (true, true),
                other if other.starts_with("STREAMING-") => return Err(not_implemented(other)),
                hash => {
                    let invalid = || {
                        invalid_argument(
                            "x-amz-content-sha256",
                            hash,
                            "x-amz-content-sha256 is no valid SHA-256 value.",
                        )
                    };
                    let hash =
                        core_types::from_hex(hash).filter(|hash| hash.len() == 32).ok_or_else(invalid)?;
                    payload.signed_hash = Some((digest::Context::new(&digest::SHA256), hash));
                    return Ok(payload);
                }
            };
        payload.announced = request.header("x-amz-decoded-content-length").and_then(text::number);
        payload.framing =
            Framing::Chunked(Box::new(ChunkedDecoder::new(signer.filter(|_| is_signed), has_trailer)));
        Ok(payload)
    }

    /// Creates the payload for the file of a form.
    pub(crate) fn of_form(request: &Request, decoder: FileDecoder, max_bytes: u64) -> Outcome<Payload> {
        let mut payload = Payload {
            framing: Framing::Form(decoder),
            max_bytes: max_bytes.min(MAX_BYTES),
            ..Payload::plain(Algorithm::Crc64)
        };
        payload.read_md5(request).map(|()| payload)
    }

    fn read_md5(&mut self, request: &Request) -> Outcome<()> {
        let Some(md5) = request.header("content-md5") else { return Ok(()) };
        let md5 = text::from_base64(md5).filter(|md5| md5.len() == 16);
        self.claimed_md5 =
            Some(md5.ok_or_else(|| Code::InvalidDigest.with("The Content-MD5 you specified was invalid."))?);
        Ok(())
    }

    /// Reads the headers about the checksum. Returns its algorithm, if the client has chosen one.
    pub(crate) fn read_checksum(&mut self, request: &Request) -> Outcome<Option<Algorithm>> {
        let in_trailer = request
            .header("x-amz-trailer")
            .map(|name| Algorithm::of_header(&name.trim().to_ascii_lowercase()));
        let unknown =
            || Code::InvalidRequest.with("The value specified in the x-amz-trailer header is not supported");
        let in_trailer = in_trailer.map(|algorithm| algorithm.ok_or_else(unknown)?).transpose()?;
        let named =
            request.header("x-amz-sdk-checksum-algorithm").or(request.header("x-amz-checksum-algorithm"));
        let (algorithm, claim) = match (checksum::in_headers(request)?, in_trailer, named) {
            (Some(_), Some(_), _) => {
                return Err(Code::InvalidRequest.with("Expecting a single x-amz-checksum- header"));
            }
            (Some((algorithm, value)), ..) => (algorithm, Claim::Header(algorithm.parse(value)?)),
            (None, Some(algorithm), _) => (algorithm, Claim::Trailer),
            (None, None, Some(name)) => (Algorithm::named(name)?, Claim::None),
            (None, None, None) => return Ok(None),
        };
        self.use_algorithm(algorithm);
        self.claim = claim;
        Ok(Some(algorithm))
    }

    /// Chooses the algorithm of the checksum, before the first bytes.
    pub(crate) fn use_algorithm(&mut self, algorithm: Algorithm) {
        let is_signed_hash = algorithm == Algorithm::Sha256 && self.signed_hash.is_some();
        self.checksum = (!is_signed_hash).then(|| Hasher::new(algorithm));
    }

    /// Decodes the next bytes of the body, and returns the data in them.
    pub(crate) fn feed(&mut self, body: Vec<Bytes>) -> Outcome<Vec<Bytes>> {
        let (mut data, mut short) = (Vec::new(), Vec::new());
        let mut emit = |bytes: Bytes, of_chunk: Option<&mut digest::Context>| {
            match of_chunk.or(self.signed_hash.as_mut().map(|(hash, _)| hash)) {
                Some(sha256) => update_both(&mut self.md5, sha256, self.size, &bytes),
                None => update_md5(&mut self.md5, &bytes),
            }
            self.checksum.iter_mut().for_each(|checksum| checksum.update(&bytes));
            self.size += bytes.len() as u64;
            match bytes.len() < SHORT_BYTES {
                true => short.extend_from_slice(&bytes),
                false => data.extend([std::mem::take(&mut short).into(), bytes]),
            }
        };
        for bytes in body {
            match &mut self.framing {
                Framing::Plain => emit(bytes, None),
                Framing::Chunked(decoder) => decoder.feed(bytes, &mut emit)?,
                Framing::Form(decoder) => decoder.feed(&bytes, &mut |bytes| emit(bytes, None)),
            }
        }
        data.push(short.into());
        data.retain(|bytes| !bytes.is_empty());
        match self.announced {
            Some(announced) if self.size > announced => Err(incomplete()),
            _ if self.size > self.max_bytes => Err(too_large(self.size, self.max_bytes)),
            _ => Ok(data),
        }
    }

    /// Checks the body after its end.
    pub(crate) fn finish(self) -> Outcome<Received> {
        let trailers = match self.framing {
            Framing::Plain => Vec::new(),
            Framing::Chunked(decoder) => decoder.finish()?,
            Framing::Form(decoder) => decoder.finish().map(|()| Vec::new())?,
        };
        if self.announced.is_some_and(|announced| announced != self.size) {
            return Err(incomplete());
        }
        let (sha256, signed) = self.signed_hash.map(|(hash, signed)| (hash.finish(), signed)).unzip();
        if sha256.as_ref().map(AsRef::as_ref) != signed.as_deref() {
            return Err(Code::XAmzContentSHA256Mismatch
                .with("The provided 'x-amz-content-sha256' header does not match what was computed."));
        }
        let md5 = self.md5.finalize();
        if self.claimed_md5.is_some_and(|claimed| claimed != md5[..]) {
            return Err(Code::BadDigest.with("The Content-MD5 you specified did not match what we received."));
        }
        let (algorithm, checksum) = match self.checksum {
            Some(hasher) => (hasher.algorithm, hasher.finish()),
            None => (Algorithm::Sha256, Algorithm::Sha256.checksum(signed.unwrap_or_default().into(), false)),
        };
        let claimed = match (self.claim, &trailers[..]) {
            (Claim::None, []) => None,
            (Claim::Header(value), []) => Some(value),
            (Claim::Trailer, [(name, value)]) if *name == checksum::header_name(algorithm.name()) => {
                Some(algorithm.parse(value)?)
            }
            _ => return Err(chunked::malformed_trailer()),
        };
        if claimed.is_some_and(|claimed| claimed != checksum.value) {
            return Err(algorithm.mismatch());
        }
        Ok(Received { size: self.size, etag: to_hex(&md5), checksum })
    }
}

/// Fails unless the client has sent a hash of the body, as Amazon demands for `what`.
pub(crate) fn require_hash(request: &Request, what: &str) -> Outcome<()> {
    let has_header = ["content-md5", "x-amz-trailer"].iter().any(|name| request.header(name).is_some());
    if has_header || request.is_for_google || checksum::in_headers(request)?.is_some() {
        return Ok(());
    }
    Err(Code::InvalidRequest
        .with(format!("Content-MD5 or an x-amz-checksum- header is required for {what}.")))
}

/// Adds `bytes` to two hashes, of which `md5` already has `hashed` bytes.
///
/// Each step of MD5 waits for the one before it. If the hashes take turns after each block, the processor computes
/// SHA-256 meanwhile. This saves a sixth of the time.
fn update_both(md5: &mut Md5, sha256: &mut digest::Context, hashed: u64, bytes: &[u8]) {
    let (rest_of_block, blocks) =
        bytes.split_at(bytes.len().min(hashed.wrapping_neg() as usize % BLOCK_BYTES));
    for block in [rest_of_block].into_iter().chain(blocks.chunks(BLOCK_BYTES)) {
        update_md5(md5, block);
        sha256.update(block);
    }
}

pub(crate) fn too_large(size: u64, max_bytes: u64) -> Failure {
    let failure = Code::EntityTooLarge.with("Your proposed upload exceeds the maximum allowed size");
    failure.detail("ProposedSize", size).detail("MaxSizeAllowed", max_bytes)
}

fn incomplete() -> Failure {
    Code::IncompleteBody
        .with("You did not provide the number of bytes specified by the Content-Length HTTP header.")
}
