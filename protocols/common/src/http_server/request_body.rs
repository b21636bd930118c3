//! Implements [`RequestBody`], which receives the body of a request.

use std::{fmt, future::poll_fn, pin::Pin, sync::Arc};

use bytes::{Bytes, BytesMut};
use hyper::body::{Body, Incoming};

use super::memory::{ConnectionMemory, ReceivedMemory};

/// Error: the body of a request cannot be received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyError {
    /// The body is longer than the service allows.
    TooLong,
    /// The protocol's memory budget is exhausted.
    Overloaded,
    /// The client has canceled the request or has violated the protocol.
    Broken,
}

impl fmt::Display for BodyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            BodyError::TooLong => "the request is too long",
            BodyError::Overloaded => "the server has too many requests",
            BodyError::Broken => "the request is incomplete",
        })
    }
}

impl std::error::Error for BodyError {}

/// The body of a request. The memory of the received bytes counts towards the protocol's budget until this value is
/// dropped.
pub struct RequestBody {
    incoming: Incoming,
    memory: ReceivedMemory,
}

impl RequestBody {
    pub(super) fn new(incoming: Incoming, memory: Arc<ConnectionMemory>) -> RequestBody {
        RequestBody { incoming, memory: ReceivedMemory::new(memory) }
    }

    /// Returns true if the request has no body, or if all of it was received.
    pub fn is_empty(&self) -> bool {
        self.incoming.is_end_stream()
    }

    /// Receives the whole body, of at most `max` bytes.
    ///
    /// # Errors
    /// If the body is longer or cannot be received.
    pub async fn read_all(mut self, max: usize) -> Result<Bytes, BodyError> {
        let mut body = BytesMut::new();
        while let Some(part) = self.next().await {
            let part = part?;
            if part.len() > max - body.len() {
                return Err(BodyError::TooLong);
            }
            body.extend_from_slice(&part);
        }
        Ok(body.freeze())
    }

    /// Receives the next part of the body. Returns `None` at the end. This function is cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Result<Bytes, BodyError>> {
        Some(self.next_uncounted().await?.and_then(|part| {
            let has_room = self.memory.try_set(self.memory.charged() + part.len());
            if has_room { Ok(part) } else { Err(BodyError::Overloaded) }
        }))
    }

    /// Receives the next part of the body, for a service that has reserved the memory itself. Returns `None` at the end.
    pub async fn next_uncounted(&mut self) -> Option<Result<Bytes, BodyError>> {
        loop {
            let frame = poll_fn(|context| Pin::new(&mut self.incoming).poll_frame(context)).await?;
            let Ok(frame) = frame else { return Some(Err(BodyError::Broken)) };
            // Trailers have no meaning in requests.
            if let Ok(part) = frame.into_data() {
                return Some(Ok(part));
            }
        }
    }

    /// Returns the memory of all received bytes but the last `kept` to the budget.
    pub(crate) fn release_all_but(&mut self, kept: usize) {
        self.memory.try_set(kept);
    }
}
