//! Sends messages to one peer over one type of connection.
//!
//! Any thread may queue messages, often many in one batch of work. At the end of the batch,
//! [`runtime::deferred_wakeups`] wakes the sender once. The next step depends on the thread:
//!
//! - A thread outside the async runtime, such as that of the write-ahead log, encrypts and writes the messages itself.
//!   Waking another thread would take longer, and most client writes have to wait for a message between nodes.
//! - A thread of the async runtime wakes the connection's task. The task runs next on the same thread, and also sends
//!   the messages of other tasks that are ready. (If each task wrote its own messages, it would send more and smaller
//!   TLS records, which costs more than it saves.)
//!
//! The connection's task also receives credit from the peer, and waits when the socket is full.

use std::sync::Arc;

use bytes::Bytes;
use core_types::NodeId;
use runtime::{
    deferred_wakeups::{self, DeferredWakeup},
    sync::{Mutex, MutexGuard},
    task,
};
use rustls::client::UnbufferedClientConnection;
use tokio::sync::Notify;

use crate::{
    MessageClass, SendError, Settings,
    counters::TransportMetrics,
    framed_tls::{DisconnectReason, FrameWriter},
    send_queue::SendQueue,
};

/// Maximum size of the frames that are collected before they are encrypted and written together, in bytes.
const GATHER: usize = 64 << 10;

/// Says how a connection reaches its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    Direct,
    /// Through this third node.
    Relayed(NodeId),
}

/// Queue and current connection for one peer and one type of connection.
pub(crate) struct PeerSender {
    queue: SendQueue,
    /// Writing half of the current connection, if there is one.
    writer: Mutex<Option<FrameWriter<UnbufferedClientConnection>>>,
    /// `None` without a connection.
    route: Mutex<Option<Route>>,
    wake_task: Notify,
    transport_metrics: Arc<TransportMetrics>,
}

impl PeerSender {
    pub(crate) fn new(settings: &Settings, transport_metrics: Arc<TransportMetrics>) -> PeerSender {
        PeerSender {
            queue: SendQueue::new(settings),
            writer: Mutex::default(),
            route: Mutex::default(),
            wake_task: Notify::new(),
            transport_metrics,
        }
    }

    /// Appends a message to the queue of its class.
    pub(crate) fn push(self: &Arc<Self>, class: MessageClass, message: Bytes) -> Result<(), SendError> {
        let pushed = self.queue.push(class, message);
        match pushed {
            Ok(true) => deferred_wakeups::defer_wakeup(self.clone()),
            Err(SendError::QueueFull) => self.transport_metrics.full.increment(1),
            _ => {}
        }
        pushed.map(drop)
    }

    /// Starts to use a new connection, whose receiver grants `credits`.
    pub(crate) fn open(
        &self,
        writer: FrameWriter<UnbufferedClientConnection>,
        credits: [i64; MessageClass::ALL.len()],
        route: Route,
    ) {
        *self.route.lock() = Some(route);
        *self.lock() = Some(writer);
        self.queue.open(credits);
    }

    /// Ends the use of the connection. Queued messages are lost.
    pub(crate) fn close(&self) {
        self.queue.close();
        *self.lock() = None;
        *self.route.lock() = None;
    }

    pub(crate) fn route(&self) -> Option<Route> {
        *self.route.lock()
    }

    /// Adds credit that the receiver has granted. The caller must call [`PeerSender::send`] afterwards.
    pub(crate) fn credit(&self, class: MessageClass, bytes: i64) {
        self.queue.credit(class, bytes);
    }

    /// Waits until there is something to send. The caller must call [`PeerSender::send`] afterwards.
    pub(crate) async fn wait_for_work(&self) {
        self.wake_task.notified().await;
    }

    /// Sends queued messages as far as the credit allows. Returns true if the socket is full and the caller must wait
    /// for it.
    pub(crate) fn send(&self) -> Result<bool, DisconnectReason> {
        self.with(|writer| {
            loop {
                if writer.out.is_empty() {
                    let taken = self.queue.fill(&mut writer.out, GATHER);
                    self.transport_metrics.sent_messages.increment(taken.messages);
                    if writer.out.is_empty() {
                        return Ok(false);
                    }
                }
                let flushed = writer.flush()?;
                self.transport_metrics.sent_bytes.increment(flushed.bytes);
                self.transport_metrics.writes.increment(flushed.writes);
                if flushed.is_blocked {
                    return Ok(true);
                }
            }
        })
    }

    /// Calls `work` with the writing half of the connection. Fails if there is no connection.
    pub(crate) fn with<T>(
        &self,
        work: impl FnOnce(&mut FrameWriter<UnbufferedClientConnection>) -> Result<T, DisconnectReason>,
    ) -> Result<T, DisconnectReason> {
        self.lock().as_mut().map_or(Err(DisconnectReason::Closed), work)
    }

    fn lock(&self) -> MutexGuard<'_, Option<FrameWriter<UnbufferedClientConnection>>> {
        self.writer.lock()
    }
}

/// Wakes the sender after messages were queued.
impl DeferredWakeup for PeerSender {
    fn wake(self: Arc<Self>, _: bool) {
        // If the connection is broken, its task notices this and ends.
        if task::is_node_worker() || !matches!(self.send(), Ok(false)) {
            self.wake_task.notify_one();
        }
    }
}
