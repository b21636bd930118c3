//! Reads the parts of a multipart body from a request, and reports its faults as errors of GCS.

use bytes::Bytes;
use http::HeaderMap;
use protocol_common::multipart::{DelimiterLineEnd, MAX_HEAD_BYTES, MultipartDecoder, NextPart};

use crate::{
    body::Body,
    failure::{Failure, Outcome, invalid, too_large},
};

/// Maximum length of a boundary, in bytes.
const MAX_BOUNDARY_BYTES: usize = 100;

pub(crate) struct Multipart {
    decoder: MultipartDecoder,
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

        // Google's older Python tools end their lines with LF alone.
        let mut multipart = Multipart { decoder: MultipartDecoder::new(boundary, DelimiterLineEnd::Any) };
        multipart.read_part(body, MAX_HEAD_BYTES).await.map_err(|_| malformed())?;
        Ok(multipart)
    }

    async fn fill(&mut self, body: &mut Body) -> Outcome<()> {
        self.decoder.feed(&body.next().await?.ok_or_else(malformed)?);
        Ok(())
    }

    /// Returns the headers of the next part, or `None` after the last one. The earlier part must have been read.
    pub(crate) async fn next_part(&mut self, body: &mut Body) -> Outcome<Option<HeaderMap>> {
        loop {
            match self.decoder.next_part() {
                NextPart::Headers(headers) => return Ok(Some(headers)),
                NextPart::End => return Ok(None),
                NextPart::Malformed => return Err(malformed()),
                NextPart::Incomplete => {}
            }
            self.fill(body).await?;
        }
    }

    /// Returns the next bytes of the part, or `None` at its end.
    pub(crate) async fn next(&mut self, body: &mut Body) -> Outcome<Option<Bytes>> {
        while self.decoder.is_in_part() {
            if let Some(bytes) = self.decoder.next_bytes() {
                return Ok(Some(bytes));
            }
            self.fill(body).await?;
        }
        Ok(None)
    }

    /// Fails unless the body ends after the present part. Bytes that contain the boundary would otherwise be cut off.
    pub(crate) async fn finish(mut self, body: &mut Body) -> Outcome<()> {
        let is_last = self.next_part(body).await?.is_none();
        let rest = body.read_all(MAX_HEAD_BYTES).await.map_err(|_| malformed())?;
        if is_last && self.decoder.take_unread()[2..].trim_ascii().is_empty() && rest.trim_ascii().is_empty()
        {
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
