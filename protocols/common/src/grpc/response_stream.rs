//! Implements [`ResponseStream`], with which the server itself calls methods that have several responses.

use bytes::Bytes;
use tokio::sync::mpsc;

use super::Responses;
use crate::BoxFuture;

/// The responses of a call. The call runs only while somebody waits for them, and ends when the stream is
/// dropped.
pub struct ResponseStream<E> {
    /// `None` after the end of the call.
    call: Option<BoxFuture<Result<(), E>>>,
    responses: mpsc::Receiver<Bytes>,
    /// Error with which the call has ended.
    error: Option<E>,
}

impl<E> ResponseStream<E> {
    /// Creates the stream. `start` begins the call.
    pub fn new(start: impl FnOnce(Responses) -> BoxFuture<Result<(), E>>) -> ResponseStream<E> {
        let (sender, responses) = Responses::channel(1);
        ResponseStream { call: Some(start(sender)), responses, error: None }
    }

    /// Waits for the next response. After the last one, returns the error of the call if it has failed, and then
    /// `None`.
    pub async fn next(&mut self) -> Option<Result<Bytes, E>> {
        if let Some(call) = &mut self.call {
            runtime::select! {
                Some(response) = self.responses.recv() => return Some(Ok(response)),
                result = call => self.error = result.err(),
            }
            self.call = None;
        }
        // The call has dropped its sender, so there are no responses but those that it has sent before.
        match self.responses.recv().await {
            Some(response) => Some(Ok(response)),
            None => self.error.take().map(Err),
        }
    }
}
