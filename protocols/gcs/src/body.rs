//! Receives the body of a request, and decompresses it.

use bytes::Bytes;
use protocol_common::{UploadBody, UploadFault};

use crate::{
    failure::{Failure, Outcome, invalid, too_large},
    gzip::Gunzip,
};

/// Number of periods of 20 seconds for which a client may send nothing. Nodes drop an unfinished chunk after six.
const IDLE_PERIODS: usize = 5;

#[derive(Default)]
pub(crate) struct Body {
    pub(crate) network: UploadBody,
    /// `None` unless the body is compressed, and has not ended.
    gzip: Option<Gunzip>,
    /// Bytes that come before the rest of the body.
    unread: Bytes,
}

impl Body {
    pub(crate) fn new(network: UploadBody, is_gzip: bool) -> Body {
        let gzip = (is_gzip && !network.has_ended()).then(Gunzip::new);
        Body { network, gzip, ..Body::default() }
    }

    /// Returns a body that has these bytes.
    pub(crate) fn of(unread: Bytes) -> Body {
        Body { unread, ..Body::default() }
    }

    /// Returns the next bytes, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Outcome<Option<Bytes>> {
        if !self.unread.is_empty() {
            return Ok(Some(std::mem::take(&mut self.unread)));
        }
        let Some(gzip) = &mut self.gzip else { return receive(&mut self.network).await };
        loop {
            if let Some(bytes) = gzip.next().await.map_err(not_gzip)? {
                return Ok(Some(bytes));
            }
            match receive(&mut self.network).await? {
                Some(received) => gzip.input = received,
                None => return self.gzip.take().map(|gzip| gzip.finish().map_err(not_gzip)).transpose(),
            }
        }
    }

    /// Returns the rest of the body, unless it has more than `max_bytes`.
    pub(crate) async fn read_all(&mut self, max_bytes: usize) -> Outcome<Vec<u8>> {
        let mut all = Vec::new();
        while let Some(bytes) = self.next().await? {
            if all.len() + bytes.len() > max_bytes {
                return Err(too_large(format!(
                    "The body of this request may have at most {max_bytes} bytes."
                )));
            }
            all.extend_from_slice(&bytes);
        }
        Ok(all)
    }
}

async fn receive(network: &mut UploadBody) -> Outcome<Option<Bytes>> {
    for _ in 1..IDLE_PERIODS {
        match network.next_bytes().await {
            Err(UploadFault::Idle) => {}
            next => return Ok(next?),
        }
    }
    Ok(network.next_bytes().await?)
}

fn not_gzip(error: std::io::Error) -> Failure {
    invalid(format!("The body is not valid gzip: {error}"))
}
