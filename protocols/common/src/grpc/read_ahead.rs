//! Receives the requests of a streaming call while its service is busy with earlier ones.
//!
//! The crate `h2` counts each frame that waits in a stream as 256 bytes. It closes the whole connection once the
//! waiting frames exceed half of the connection's window. A few thousand renewals of etcd's leases reach this limit. So
//! this module moves the frames out of `h2` into a buffer, where they take only their real size.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use runtime::sync::ConnectionMutex;
use tokio::sync::Notify;

use super::{MESSAGE_PREFIX_BYTES, Status, messages::end_after, take_message};
use crate::{BodyError, RequestBody};

/// Number of bytes that are received beyond one message of the maximum size, before the client must wait.
const AHEAD_BYTES: usize = 1 << 20;

/// The service's end of a call. Dropping it ends the task that receives.
pub(super) struct ReadAhead {
    shared: Arc<Shared>,
    max_message_bytes: usize,
    receiver: runtime::task::JoinHandle<()>,
}

#[derive(Default)]
struct Shared {
    received: ConnectionMutex<Received>,
    /// Wakes the service after `received` has grown or ended.
    has_grown: Notify,
    /// Wakes the receiving task after the service has asked for another message.
    has_shrunk: Notify,
}

#[derive(Default)]
struct Received {
    bytes: BytesMut,
    /// Size of the message with which the service is busy. It counts towards the memory budget too.
    taken_bytes: usize,
    /// Set after the last bytes, or the reason why the rest is missing.
    end: Option<Result<(), BodyError>>,
}

impl ReadAhead {
    pub(super) fn start(body: RequestBody, max_message_bytes: usize) -> ReadAhead {
        let shared = Arc::<Shared>::default();
        let max_bytes = MESSAGE_PREFIX_BYTES + max_message_bytes + AHEAD_BYTES;
        let receiver = runtime::task::spawn_for_client(receive(body, shared.clone(), max_bytes));
        ReadAhead { shared, max_message_bytes, receiver }
    }

    /// Waits for the next message. Returns `None` at the end. This function is cancel safe.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            if let Some(outcome) = self.take() {
                return outcome;
            }
            self.shared.has_grown.notified().await;
        }
    }

    /// Returns the result of [`ReadAhead::next`], or `None` if more bytes must arrive first.
    fn take(&self) -> Option<Result<Option<Bytes>, Status>> {
        let mut received = self.shared.received.lock();
        let message = take_message(&mut received.bytes, self.max_message_bytes).transpose();
        received.taken_bytes = message.iter().flatten().map(Bytes::len).sum();
        self.shared.has_shrunk.notify_one();

        if let Some(message) = message {
            return Some(message.map(Some));
        }
        Some(received.end?.map_err(Status::from).and_then(|()| end_after(&received.bytes)))
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        self.receiver.abort();
    }
}

/// Moves the bytes of `body` to `shared`, where they count towards the memory budget until the service has finished
/// with them.
async fn receive(mut body: RequestBody, shared: Arc<Shared>, max_bytes: usize) {
    loop {
        let has_room = {
            let received = shared.received.lock();
            body.release_all_but(received.bytes.len() + received.taken_bytes);
            received.end.is_none() && received.bytes.len() < max_bytes
        };
        let part = runtime::select! {
            part = body.next(), if has_room => part,
            () = shared.has_shrunk.notified() => continue,
        };

        // Copied, because `part` keeps a much larger buffer of hyper in memory.
        let mut received = shared.received.lock();
        match part {
            Some(Ok(part)) => received.bytes.extend_from_slice(&part),
            Some(Err(error)) => received.end = Some(Err(error)),
            None => received.end = Some(Ok(())),
        }
        shared.has_grown.notify_one();
    }
}
