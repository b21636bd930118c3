//! Decodes bodies of the coding `aws-chunked`.
//!
//! ```text
//! SIZE in hex [;chunk-signature=SIGNATURE] CRLF DATA CRLF     any number of times
//! 0 [;chunk-signature=SIGNATURE] CRLF
//! NAME:VALUE CRLF                                             the trailer: a checksum, and perhaps a signature
//! CRLF
//! ```
//! Data is passed on before its signature is checked. That is safe, because no object exists before the body has ended.

use bytes::{Buf, Bytes};
use ring::digest;

use crate::{
    error::{Code, Failure, Outcome},
    signature::v4::Signer,
};

/// Maximum length of a line, in bytes.
const MAX_LINE_BYTES: usize = 512;
/// Maximum number of lines after the last chunk.
const MAX_TRAILER_LINES: usize = 8;
/// Minimum size of each chunk but the last one, in bytes.
const MIN_CHUNK_BYTES: u64 = 8192;
const TRAILER_SIGNATURE: &str = "x-amz-trailer-signature";

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Size,
    /// This many bytes of the chunk are left.
    Data(u64),
    DataEnd,
    /// The decoder reads the trailer after the last chunk. The number counts its lines so far.
    Trailer(usize),
}

pub(crate) struct ChunkedDecoder {
    state: State,
    line: Vec<u8>,
    signer: Option<Signer>,
    has_trailer: bool,
    /// `true` after a chunk that is so small that it must be the last one.
    is_last_chunk: bool,
    /// The signature of the current chunk, and the hash of its data so far.
    chunk: (String, digest::Context),
    trailers: Vec<(String, String)>,
}

impl ChunkedDecoder {
    pub(crate) fn new(signer: Option<Signer>, has_trailer: bool) -> ChunkedDecoder {
        let chunk = (String::new(), digest::Context::new(&digest::SHA256));
        ChunkedDecoder {
            state: State::Size,
            line: Vec::new(),
            signer,
            has_trailer,
            is_last_chunk: false,
            chunk,
            trailers: Vec::new(),
        }
    }

    /// Passes the data in the next bytes of the body to `emit`. If the chunks are signed, `emit` must add the data to the given hash.
    pub(crate) fn feed(
        &mut self,
        mut bytes: Bytes,
        emit: &mut impl FnMut(Bytes, Option<&mut digest::Context>),
    ) -> Outcome<()> {
        while !bytes.is_empty() {
            if let State::Data(left) = self.state {
                let data = bytes.split_to(left.min(bytes.len() as u64) as usize);
                let left = left - data.len() as u64;
                self.state = if left == 0 { State::DataEnd } else { State::Data(left) };
                emit(data, self.signer.is_some().then_some(&mut self.chunk.1));
                continue;
            }
            let end = bytes.iter().position(|byte| *byte == b'\n');
            let len = end.map_or(bytes.len(), |at| at + 1);
            if self.line.len() + len > MAX_LINE_BYTES {
                return Err(malformed());
            }
            self.line.extend_from_slice(&bytes[..len]);
            bytes.advance(len);
            if end.is_some() {
                self.end_line()?;
            }
        }
        Ok(())
    }

    fn end_line(&mut self) -> Outcome<()> {
        let line = String::from_utf8(std::mem::take(&mut self.line)).map_err(|_| malformed())?;
        let line = line.trim_end_matches(['\r', '\n']);
        self.state = match self.state {
            State::Size => {
                let (size, extension) = line.split_once(';').unwrap_or((line, ""));
                extension.strip_prefix("chunk-signature=").unwrap_or_default().clone_into(&mut self.chunk.0);
                match u64::from_str_radix(size, 16).map_err(|_| malformed())? {
                    0 => self.check_chunk().map(|()| State::Trailer(0))?,
                    _ if self.is_last_chunk => {
                        return Err(Code::InvalidChunkSizeError
                            .with("Only the last chunk may have less than 8192 bytes."));
                    }
                    size => {
                        self.is_last_chunk = size < MIN_CHUNK_BYTES;
                        State::Data(size)
                    }
                }
            }
            State::DataEnd if line.is_empty() => self.check_chunk().map(|()| State::Size)?,
            State::Trailer(lines) if lines < MAX_TRAILER_LINES => {
                // Clients differ in their empty lines.
                if !line.is_empty() {
                    let (name, value) =
                        line.split_once(':').filter(|_| self.has_trailer).ok_or_else(malformed_trailer)?;
                    self.trailers.push((name.to_ascii_lowercase(), value.trim().to_owned()));
                }
                State::Trailer(lines + 1)
            }
            _ => return Err(malformed()),
        };
        Ok(())
    }

    fn check_chunk(&mut self) -> Outcome<()> {
        let Some(signer) = &mut self.signer else { return Ok(()) };
        let hash = std::mem::replace(&mut self.chunk.1, digest::Context::new(&digest::SHA256)).finish();
        if signer.check_chunk(hash.as_ref(), &self.chunk.0) { Ok(()) } else { Err(wrong_signature()) }
    }

    /// Returns the names and values in the trailer, without its signature.
    pub(crate) fn finish(mut self) -> Outcome<Vec<(String, String)>> {
        if !matches!(self.state, State::Trailer(_)) {
            return Err(malformed());
        }
        self.end_line()?;
        let signature = self.trailers.pop_if(|(name, _)| name == TRAILER_SIGNATURE).unwrap_or_default().1;
        let lines: String = self.trailers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        if self.has_trailer && self.signer.is_some_and(|mut signer| !signer.check_trailer(&lines, &signature))
        {
            return Err(wrong_signature());
        }
        Ok(self.trailers)
    }
}

fn malformed() -> Failure {
    Code::IncompleteBody.with("The chunks of the body are incomplete or malformed.")
}

pub(super) fn malformed_trailer() -> Failure {
    Code::MalformedTrailerError.with("The trailer of the body is not the one that the headers announce.")
}

/// Returns the error for a chunk or trailer that was changed. The request itself has a valid signature.
fn wrong_signature() -> Failure {
    Code::BadDigest.with("The signature of a chunk does not match its bytes.")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::signature::v4::Scope;

    /// Returns the body and the signer of the example with a trailer in Amazon's documentation.
    fn example() -> (Vec<u8>, Signer) {
        let body = format!(
            "10000;chunk-signature=b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2\r\n{}\r\n\
             400;chunk-signature=1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7\r\n{}\r\n\
             0;chunk-signature=2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992\r\n\
             x-amz-checksum-crc32c:sOO8/Q==\r\n\
             x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n",
            "a".repeat(65_536),
            "a".repeat(1_024)
        );
        let (_, scope) = Scope::parse(
            crate::signature::v4::ALGORITHM,
            "id/20130524/us-east-1/s3/aws4_request",
            "20130524T000000Z",
        )
        .unwrap();
        let seed = "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e".to_owned();
        (body.into_bytes(), Signer::new(scope, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", seed))
    }

    /// Returns the number of bytes of data, and of trailers.
    fn decode(body: &[u8], step: usize) -> Result<(usize, usize), Code> {
        let (mut decoder, mut bytes) = (ChunkedDecoder::new(Some(example().1), true), 0);
        let mut emit = |data: Bytes, hash: Option<&mut digest::Context>| {
            hash.unwrap().update(&data);
            bytes += data.len();
        };
        let fed = body.chunks(step).try_for_each(|part| decoder.feed(part.to_vec().into(), &mut emit));
        fed.and_then(|()| decoder.finish())
            .map(|trailers| (bytes, trailers.len()))
            .map_err(|failure| failure.code)
    }

    #[test]
    fn signed_chunks_are_decoded_wherever_the_body_is_split() {
        for step in [1, 7, 100_000] {
            assert_eq!(decode(&example().0, step), Ok((66_560, 1)));
        }
    }

    #[test]
    fn a_changed_or_shortened_body_is_refused() {
        let body = example().0;
        let checksum_at = body.windows(4).position(|bytes| bytes == b"sOO8").unwrap();
        for at in [500, 66_000, checksum_at] {
            let mut changed = body.clone();
            changed[at] = b'b';
            assert_eq!(decode(&changed, 999), Err(Code::BadDigest));
        }
        assert_eq!(decode(&body[..66_000], 999), Err(Code::IncompleteBody));
        assert_eq!(decode(&body[..checksum_at + 10], 999), Err(Code::BadDigest));
    }
}
