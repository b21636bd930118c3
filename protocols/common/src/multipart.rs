//! Splits a multipart body (RFC 2046) into its parts, without keeping a whole part in memory.
//!
//! ```text
//! preamble
//! --BOUNDARY
//! Content-Type: text/plain      the headers of a part
//!
//! content
//! --BOUNDARY--                  two more hyphens end the body
//! ```
//!
//! The line end before a boundary belongs to the delimiter, and not to the content. The decoder does no I/O: a protocol
//! feeds it the bytes of a request, and chooses its own limits and errors.

use bytes::{Buf, Bytes, BytesMut};
use http::{HeaderMap, HeaderName, HeaderValue};
use memchr::memmem::Finder;

/// Maximum size of the headers of a part, in bytes.
pub const MAX_HEAD_BYTES: usize = 8 << 10;

/// Maximum number of headers of a part.
pub const MAX_HEADERS: usize = 48;

/// The line ends that a delimiter may begin with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DelimiterLineEnd {
    /// Only CR LF, as the RFC demands. A boundary after LF alone is content.
    CrLf,
    /// CR LF, or LF alone.
    Any,
}

/// The result of [`MultipartDecoder::next_part`].
#[derive(Debug)]
pub enum NextPart {
    /// A part with these headers begins.
    Headers(HeaderMap),
    /// The body has no further part.
    End,
    /// The decoder needs more bytes.
    Incomplete,
    /// The headers are invalid or too long.
    Malformed,
}

/// Decodes one multipart body. The preamble counts as a part without headers, so a new decoder is within a part.
pub struct MultipartDecoder {
    /// Finds a line end, two hyphens and the boundary.
    delimiter: Finder<'static>,
    /// Bytes that were fed and not yet returned.
    buffer: BytesMut,
    /// True if a CR before the delimiter is a part of the line end, although [`Self::delimiter`] lacks it.
    strips_return: bool,
    /// False after the delimiter that ends a part.
    is_in_part: bool,
}

impl MultipartDecoder {
    /// Creates a decoder for a body whose `Content-Type` names this boundary.
    pub fn new(boundary: &str, line_end: DelimiterLineEnd) -> MultipartDecoder {
        let line_end = if line_end == DelimiterLineEnd::CrLf { "\r\n" } else { "\n" };
        let delimiter = Finder::new(&format!("{line_end}--{boundary}")).into_owned();

        // The first boundary may begin the body. After an added line end, it looks like all others.
        MultipartDecoder {
            delimiter,
            buffer: BytesMut::from(line_end),
            strips_return: false,
            is_in_part: true,
        }
    }

    /// Adds the next bytes of the body.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns true until [`Self::next_bytes`] has returned the last bytes of the present part.
    pub fn is_in_part(&self) -> bool {
        self.is_in_part
    }

    /// Returns all bytes of the present part that have arrived, or `None` if the decoder needs more.
    pub fn next_bytes(&mut self) -> Option<Bytes> {
        assert!(self.is_in_part, "the part has ended");
        let length = self.delimiter.needle().len();

        // The end of the buffer may be the beginning of the delimiter, with its CR. So these bytes must wait.
        let Some(at) = self.delimiter.find(&self.buffer) else {
            let certain = self.buffer.len().saturating_sub(length);
            return (certain > 0).then(|| self.buffer.split_to(certain).freeze());
        };

        // The delimiter ends the part.
        let mut bytes = self.buffer.split_to(at + length).freeze();
        bytes.truncate(at - usize::from(self.strips_return && bytes[..at].ends_with(b"\r")));
        self.is_in_part = false;
        Some(bytes)
    }

    /// Begins the next part. The present part must have been read to its end.
    pub fn next_part(&mut self) -> NextPart {
        assert!(!self.is_in_part, "the part has not ended");
        if self.buffer.starts_with(b"--") {
            return NextPart::End;
        }

        // Without a limit, endless headers would fill the memory.
        let head = &self.buffer[..self.buffer.len().min(MAX_HEAD_BYTES)];
        let unfinished =
            if head.len() == MAX_HEAD_BYTES { NextPart::Malformed } else { NextPart::Incomplete };

        // Only spaces may follow the boundary in its line.
        let Some(end) = memchr::memchr(b'\n', head) else { return unfinished };
        if !head[..end].trim_ascii().is_empty() {
            return NextPart::Malformed;
        }

        // The headers have the syntax of HTTP.
        let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
        let (length, headers) = match httparse::parse_headers(&head[end + 1..], &mut headers) {
            Ok(httparse::Status::Complete((length, headers))) => (length, header_map(headers)),
            Ok(httparse::Status::Partial) => return unfinished,
            Err(_) => return NextPart::Malformed,
        };

        // A client that ends its lines with LF alone may send content that ends with CR. That CR must stay.
        self.strips_return = head[..end].ends_with(b"\r") && self.delimiter.needle().starts_with(b"\n");
        self.is_in_part = true;
        self.buffer.advance(end + 1 + length);
        NextPart::Headers(headers)
    }

    /// Removes and returns the bytes that were fed and not yet decoded.
    pub fn take_unread(&mut self) -> Bytes {
        self.buffer.split().freeze()
    }
}

/// Converts parsed headers, and leaves out the invalid ones.
pub fn header_map(headers: &[httparse::Header<'_>]) -> HeaderMap {
    let convert = |it: &httparse::Header<'_>| {
        HeaderName::try_from(it.name).ok().zip(HeaderValue::from_bytes(it.value).ok())
    };
    headers.iter().filter_map(convert).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds `body` in pieces of `size` bytes. Returns the preamble and the parts, or `None` if the body does not end.
    fn split(body: &str, line_end: DelimiterLineEnd, size: usize) -> Option<Vec<String>> {
        let mut decoder = MultipartDecoder::new("B", line_end);
        let mut pieces = body.as_bytes().chunks(size);
        let mut parts = vec![String::new()];
        loop {
            if decoder.is_in_part() {
                match decoder.next_bytes() {
                    Some(bytes) => parts.last_mut()?.push_str(str::from_utf8(&bytes).ok()?),
                    None => decoder.feed(pieces.next()?),
                }
                continue;
            }
            match decoder.next_part() {
                NextPart::Headers(_) => parts.push(String::new()),
                NextPart::End => return Some(parts),
                NextPart::Incomplete => decoder.feed(pieces.next()?),
                NextPart::Malformed => return None,
            }
        }
    }

    #[test]
    fn parts_keep_their_content_in_pieces_of_any_size() {
        use DelimiterLineEnd::{Any, CrLf};
        for (body, line_end, expected) in [
            ("--B\r\nA: 1\r\n\r\none\r\r\n--B \r\n\r\n\r\n--B--", CrLf, Some("|one\r|")),
            ("--B\r\nA: 1\r\n\r\none\r\r\n--B \r\n\r\n\r\n--B--", Any, Some("|one\r|")),
            ("--B\nA: 1\n\none\r\n--B--", Any, Some("|one\r")),
            ("--B\r\n\r\none\n--B--\r\n--B--", CrLf, Some("|one\n--B--")),
            ("--B\r\n\r\none", CrLf, None),
            ("--Bad\r\n\r\none\r\n--B--", CrLf, None),
        ] {
            for size in 1..=body.len() {
                let parts = split(body, line_end, size).map(|parts| parts.join("|"));
                assert_eq!(parts.as_deref(), expected, "{body:?} in pieces of {size}");
            }
        }
    }
}
