//! Collects the messages for a client, so that the answers to one batch of requests need one write to the socket.

use std::sync::Arc;

use protocol_common::Outbox;
use runtime::{compute::is_compute_thread, deferred_wakeups::coalesce_wakeups};

/// Size at which collected messages are sent although the client has not asked for them yet.
const SEND_BYTES: usize = 64 << 10;
/// Capacity that the buffer keeps while the client is idle.
const IDLE_BYTES: usize = 4 << 10;
/// Size of the unsent messages above which the session waits for its client.
const MAX_UNSENT_BYTES: usize = 512 << 10;

pub(crate) struct Output {
    /// Complete messages that the outbox has not got yet.
    pub(crate) buffer: Vec<u8>,
    outbox: Arc<Outbox>,
}

impl Output {
    pub(crate) fn new(outbox: Arc<Outbox>) -> Output {
        Output { buffer: Vec::new(), outbox }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.buffer.len() >= SEND_BYTES
    }

    /// Sends the collected messages, and waits if the client reads too slowly.
    pub(crate) async fn send(&mut self) {
        if self.buffer.is_empty() {
            return;
        }
        if is_compute_thread() {
            // Within this scope, the outbox writes to the socket from this thread and wakes no task.
            coalesce_wakeups(|| self.outbox.push(&self.buffer));
        } else {
            // The connection's task, which runs this session, sends the bytes as soon as the session waits.
            self.outbox.push(&self.buffer);
        }
        let was_full = self.is_full();
        self.buffer.clear();
        self.buffer.shrink_to(if was_full { 2 * SEND_BYTES } else { IDLE_BYTES });
        if was_full && !is_compute_thread() {
            // A long result must not keep this thread from serving other clients.
            runtime::task::yield_now().await;
        }
        self.outbox.wait_for_room(MAX_UNSENT_BYTES).await;
    }

    /// Sends the last messages of the connection.
    pub(crate) fn finish(self) {
        self.outbox.push(&self.buffer);
    }
}
