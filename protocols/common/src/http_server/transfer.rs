//! Receives the large bodies of objects and files, in pieces.

use std::time::Duration;

use bytes::Bytes;

use super::request_body::RequestBody;

/// Time for which a client may send no byte of its body.
const IDLE_LIMIT: Duration = Duration::from_secs(20);

/// Limits of a batch of a body: its size in bytes, and its number of buffers.
pub(super) const BATCH: (usize, usize) = (256 << 10, 64);

/// Limits of the bytes that [`UploadBody::discard`] reads: their number, and their time.
const DISCARD_LIMITS: (usize, Duration) = (8 << 20, Duration::from_secs(1));

/// Memory of an upload or download of a large object, in bytes.
const TRANSFER_MEMORY_BYTES: usize = 1 << 20;

/// Returns the memory that the upload or download of `size` bytes takes, in bytes.
pub fn transfer_memory(size: u64) -> usize {
    if size <= api::INLINE_OBJECT_BYTES {
        4 * size as usize
    } else {
        TRANSFER_MEMORY_BYTES.min(BATCH.0 + size.min(BATCH.0 as u64) as usize * 3)
    }
}

/// Error: an [`UploadBody`] has not reached its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UploadFault {
    /// The client has sent nothing for 20 seconds.
    Idle,
    /// The connection has ended, or the framing is wrong.
    Broken,
}

/// The body of a request, for a service that reserves [`transfer_memory`] itself. The default is an empty body.
#[derive(Default)]
pub struct UploadBody {
    /// `None` once the body has ended.
    body: Option<RequestBody>,
    /// `true` if the client may be sending its body, and does not wait for "100 Continue".
    is_sending: bool,
}

impl UploadBody {
    /// Takes the body of a request with these headers.
    pub fn new(body: RequestBody, headers: &http::HeaderMap) -> UploadBody {
        UploadBody { is_sending: !headers.contains_key("expect"), body: (!body.is_empty()).then_some(body) }
    }

    /// Returns whether all bytes were received.
    pub fn has_ended(&self) -> bool {
        self.body.is_none()
    }

    /// Receives the next bytes. Returns `None` at the end.
    pub async fn next_bytes(&mut self) -> Result<Option<Bytes>, UploadFault> {
        let Some(body) = &mut self.body else { return Ok(None) };
        self.is_sending = true;
        let _wait = runtime::request_waits::IntendedWait::begin();
        let Some(next) = runtime::time::timeout(IDLE_LIMIT, body.next_uncounted()).await else {
            self.is_sending = false;
            return Err(UploadFault::Idle);
        };
        self.body.take_if(|body| next.is_none() || body.is_empty());
        next.transpose().map_err(|_| UploadFault::Broken)
    }

    /// Receives about 256 KiB. Returns no buffers at the end.
    pub async fn next_batch(&mut self) -> Result<Vec<Bytes>, UploadFault> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH.0
            && batch.len() < BATCH.1
            && let Some(next) = self.next_bytes().await?
        {
            bytes += next.len();
            batch.push(next);
        }
        Ok(batch)
    }

    /// Discards up to 8 MiB that the service has not read, for up to a second. Returns whether the body has ended. Many
    /// clients read no response before they have sent all, and would see only a broken connection.
    pub async fn discard(&mut self) -> bool {
        if self.body.is_some() && self.is_sending {
            let discard = async {
                let mut bytes = 0;
                while bytes <= DISCARD_LIMITS.0
                    && let Ok(Some(next)) = self.next_bytes().await
                {
                    bytes += next.len();
                }
            };
            runtime::time::timeout(DISCARD_LIMITS.1, discard).await;
        }
        self.body.is_none()
    }
}
