//! Splits a multipart body (RFC 2046) into its parts, without keeping a whole part in memory.

use bytes::{Buf, Bytes, BytesMut};
use http::{HeaderMap, HeaderName, HeaderValue};
use memchr::memmem::Finder;

use crate::{
    body::Body,
    failure::{Failure, Outcome, invalid, too_large},
};

/// Maximum size of the headers of a part, and of the text before the first part, in bytes.
const MAX_HEAD_BYTES: usize = 8 << 10;

/// Maximum number of headers of a part.
pub(crate) const MAX_HEADERS: usize = 48;

/// Maximum length of a boundary, in bytes.
const MAX_BOUNDARY_BYTES: usize = 100;

pub(crate) struct Multipart {
    /// Finds a line feed, two hyphens and the boundary.
    delimiter: Finder<'static>,
    buffer: BytesMut,
    /// `true` if the lines end with CR LF. Google's older Python tools end them with LF alone.
    has_returns: bool,
    /// `false` after the delimiter that ends a part.
    is_in_part: bool,
}

fn malformed() -> Failure {
    invalid("The multipart body is malformed, or has ended early.")
}

impl Multipart {
    /// Begins to read a body with this `Content-Type`.
    pub(crate) async fn open(content_type: Option<&str>, body: &mut Body) -> Outcome<Multipart> {
        let mut parameters =
            content_type.unwrap_or_default().split(';').filter_map(|it| it.trim().split_once('='));
        let boundary = parameters
            .find(|(name, _)| name.eq_ignore_ascii_case("boundary"))
            .map(|(_, it)| it.trim_matches(['"', '\'']));
        let boundary = boundary
            .filter(|it| (1..=MAX_BOUNDARY_BYTES).contains(&it.len()))
            .ok_or_else(|| invalid("The Content-Type has no boundary."))?;
        let delimiter = Finder::new(&format!("\n--{boundary}")).into_owned();
        let mut multipart =
            Multipart { delimiter, buffer: BytesMut::from("\n"), has_returns: false, is_in_part: true };
        multipart.read_part(body, MAX_HEAD_BYTES).await.map_err(|_| malformed())?;
        Ok(multipart)
    }

    async fn fill(&mut self, body: &mut Body) -> Outcome<()> {
        self.buffer.extend_from_slice(&body.next().await?.ok_or_else(malformed)?);
        Ok(())
    }

    /// Returns the headers of the next part, or `None` after the last one. The earlier part must have been read.
    pub(crate) async fn next_part(&mut self, body: &mut Body) -> Outcome<Option<HeaderMap>> {
        loop {
            if self.buffer.starts_with(b"--") {
                return Ok(None);
            }
            let head = &self.buffer[..self.buffer.len().min(MAX_HEAD_BYTES)];
            if let Some(end) = memchr::memchr(b'\n', head) {
                if !head[..end].trim_ascii().is_empty() {
                    return Err(malformed());
                }
                let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
                if let httparse::Status::Complete((length, headers)) =
                    httparse::parse_headers(&head[end + 1..], &mut headers).map_err(|_| malformed())?
                {
                    let headers = header_map(headers);
                    (self.has_returns, self.is_in_part) = (head[..end].ends_with(b"\r"), true);
                    self.buffer.advance(end + 1 + length);
                    return Ok(Some(headers));
                }
            }
            if head.len() == MAX_HEAD_BYTES {
                return Err(malformed());
            }
            self.fill(body).await?;
        }
    }

    /// Returns the next bytes of the part, or `None` at its end.
    pub(crate) async fn next(&mut self, body: &mut Body) -> Outcome<Option<Bytes>> {
        let length = self.delimiter.needle().len();
        while self.is_in_part {
            if let Some(at) = self.delimiter.find(&self.buffer) {
                let mut bytes = self.buffer.split_to(at + length).freeze();
                bytes.truncate(at - usize::from(self.has_returns && bytes[..at].ends_with(b"\r")));
                self.is_in_part = false;
                return Ok(Some(bytes));
            }
            // The end of the buffer may be the beginning of the delimiter, with its CR.
            if self.buffer.len() > length {
                return Ok(Some(self.buffer.split_to(self.buffer.len() - length).freeze()));
            }
            self.fill(body).await?;
        }
        Ok(None)
    }

    /// Fails unless the body ends after the present part. Bytes that contain the boundary would otherwise be cut off.
    pub(crate) async fn finish(mut self, body: &mut Body) -> Outcome<()> {
        let is_last = self.next_part(body).await?.is_none();
        let rest = body.read_all(MAX_HEAD_BYTES).await.map_err(|_| malformed())?;
        if is_last && self.buffer[2..].trim_ascii().is_empty() && rest.trim_ascii().is_empty() {
            Ok(())
        } else {
            Err(malformed())
        }
    }

    /// Returns the rest of the part, unless it has more than `max_bytes`.
    pub(crate) async fn read_part(&mut self, body: &mut Body, max_bytes: usize) -> Outcome<Vec<u8>> {
        let mut all = Vec::new();
        while let Some(bytes) = self.next(body).await? {
            if all.len() + bytes.len() > max_bytes {
                return Err(too_large(format!("This part of the body may have at most {max_bytes} bytes.")));
            }
            all.extend_from_slice(&bytes);
        }
        Ok(all)
    }
}

pub(crate) fn header_map(headers: &[httparse::Header<'_>]) -> HeaderMap {
    let convert = |it: &httparse::Header<'_>| {
        HeaderName::try_from(it.name).ok().zip(HeaderValue::from_bytes(it.value).ok())
    };
    headers.iter().filter_map(convert).collect()
}
