//! Counts the memory of an HTTP connection's requests and responses, also in the protocol's memory budget.

mod limited_bytes;

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use bytes::{Buf, Bytes};
use core_types::{MemoryPool, MemoryReservation};
use http::HeaderMap;

use super::drains::Drains;
use crate::{
    MemoryBudget,
    connection_quota::PendingLogin,
    grpc::{MESSAGE_PREFIX_BYTES, message_prefix},
};
use limited_bytes::LimitedBytes;

/// Number of simultaneous requests of a connection that do not count after the login. Otherwise, clients that only watch
/// a few keys could use up the budget.
const FREE_REQUESTS: usize = 16;
/// Approximate memory use of a request without its headers and its body, in bytes.
const REQUEST_BYTES: usize = 4 << 10;
/// Approximate memory use of a header without its value, in bytes.
const HEADER_BYTES: usize = 128;
/// Requests for small responses wait only if more than this number of responses to the same client are unsent. Also the
/// number of responses that a service may create for a connection at the same time, if this takes some time.
const FREE_RESPONSES: usize = 32;
/// Number of large responses that a service may create for a connection at the same time. With two, it can read the
/// data of one of them while it encodes the other.
const LARGE_RESPONSES: usize = 2;

#[derive(Debug)]
pub(super) struct ConnectionMemory {
    pub(super) budget: Arc<MemoryBudget>,
    /// Number of response bytes that hyper has not written yet. Large responses are not created while it exceeds
    /// [`crate::ConnectionLimits::max_unsent_bytes`].
    unsent: LimitedBytes,
    /// The same number, but with at most `max_counted` bytes of each response. All requests wait while it exceeds the
    /// same limit.
    counted: LimitedBytes,
    /// Number of bytes of each response that `counted` includes at most.
    max_counted: usize,
    /// Number of response bytes that hyper has written since the connection began.
    sent: AtomicUsize,
    /// The part of the memory budget that the requests use.
    received: MemoryPool,
    /// Number of requests whose responses have not ended.
    requests: AtomicUsize,
    pub(super) pending_login: Arc<PendingLogin>,
    pub(super) drains: Drains,
}

impl ConnectionMemory {
    pub(super) fn new(
        budget: Arc<MemoryBudget>,
        max_unsent: usize,
        pending_login: Arc<PendingLogin>,
    ) -> ConnectionMemory {
        budget.join();
        let (sent, requests) = Default::default();
        let received = budget.pool().child();
        ConnectionMemory {
            budget,
            unsent: LimitedBytes::new(max_unsent, LARGE_RESPONSES),
            counted: LimitedBytes::new(max_unsent, FREE_RESPONSES),
            max_counted: max_unsent / FREE_RESPONSES,
            sent,
            received,
            requests,
            pending_login,
            drains: Drains::default(),
        }
    }

    /// Returns whether the client waits for the response to a request, or still sends one.
    pub(super) fn has_requests(&self) -> bool {
        self.requests.load(Ordering::Relaxed) > 0
    }

    /// Returns true if `bytes` more of a request fit into an equal share of the budget. A connection may use this share
    /// even if others have used up the budget. So a client that reads slowly does not hold up the others. Of a large
    /// response, only a part counts towards the share. So a client that reads one can still send requests.
    fn has_room_in_share(&self, bytes: usize) -> bool {
        self.received.used() + bytes + self.counted.get() <= self.budget.share()
    }

    pub(super) fn unsent(&self) -> usize {
        self.unsent.get()
    }

    pub(super) fn sent(&self) -> usize {
        self.sent.load(Ordering::Relaxed)
    }

    /// Waits while too many responses are unsent.
    pub(super) async fn wait_until_below_limit(&self) {
        self.counted.wait_until_below_limit().await;
    }

    /// Runs `create`, which creates a response, when few enough responses are unsent.
    pub(super) async fn create_response<T>(&self, create: impl Future<Output = T>) -> T {
        self.counted.create(create).await
    }

    /// Runs `create`, which creates a large response, when few enough bytes are unsent.
    pub(super) async fn create_large_response<T>(&self, create: impl Future<Output = T>) -> T {
        self.unsent.create(create).await
    }

    fn add_unsent(&self, bytes: usize) {
        self.unsent.add(bytes);
        self.counted.add(bytes.min(self.max_counted));
    }

    /// Records that hyper has written or dropped `bytes` of a response, and that `rest` of it are still unsent.
    fn remove_unsent(&self, bytes: usize, rest: usize) {
        if bytes == 0 {
            return;
        }
        self.sent.fetch_add(bytes, Ordering::Relaxed);
        self.unsent.remove(bytes);
        self.counted.remove((rest + bytes).min(self.max_counted) - rest.min(self.max_counted));
    }
}

impl Drop for ConnectionMemory {
    fn drop(&mut self) {
        self.budget.leave();
    }
}

/// Memory of a request without its body. It counts until this value is dropped, which is when the response has ended.
pub(super) struct RequestMemory {
    pub(super) connection: Arc<ConnectionMemory>,
    reservation: Option<MemoryReservation>,
}

impl RequestMemory {
    pub(super) fn new(connection: Arc<ConnectionMemory>) -> RequestMemory {
        connection.requests.fetch_add(1, Ordering::Relaxed);
        RequestMemory { connection, reservation: None }
    }

    /// Counts the request, and returns true if the budget allows it. A client needs only a few bytes to begin a request
    /// of HTTP/2, and may never end it.
    pub(super) fn charge(&mut self, headers: &HeaderMap) -> bool {
        let size = || REQUEST_BYTES + headers.values().map(|value| HEADER_BYTES + value.len()).sum::<usize>();
        let pending_login = &self.connection.pending_login;
        if !pending_login.is_admitted() {
            pending_login.use_memory(size());
        }
        let is_free = self.connection.requests.load(Ordering::Relaxed) <= FREE_REQUESTS;
        let bytes = if is_free { 0 } else { size() };
        let pool = &self.connection.received;
        let from_share = || self.connection.has_room_in_share(bytes).then(|| pool.reserve(bytes));
        self.reservation = pool.try_reserve(bytes).or_else(from_share);
        self.reservation.is_some()
    }
}

impl Drop for RequestMemory {
    fn drop(&mut self) {
        self.connection.requests.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Memory of bytes that the client has sent. It counts towards the budget until this value is dropped.
pub(super) struct ReceivedMemory {
    connection: Arc<ConnectionMemory>,
    reservation: MemoryReservation,
}

impl ReceivedMemory {
    pub(super) fn new(connection: Arc<ConnectionMemory>) -> ReceivedMemory {
        ReceivedMemory { reservation: connection.received.reserve(0), connection }
    }

    /// Returns the number of bytes that count.
    pub(super) fn charged(&self) -> usize {
        self.reservation.bytes()
    }

    /// Changes the number of bytes that count. Returns false if the budget does not allow that many. The earlier number
    /// then still counts. A smaller number is always allowed.
    pub(super) fn try_set(&mut self, bytes: usize) -> bool {
        if !self.reservation.try_resize(bytes) && self.connection.has_room_in_share(bytes - self.charged()) {
            self.reservation.resize(bytes);
        }
        self.charged() == bytes
    }
}

/// A part of a response that hyper has to write. It counts as unsent until hyper has written or dropped it.
pub(super) struct ResponseChunk {
    /// Precedes `bytes` if they are a message of gRPC.
    prefix: [u8; MESSAGE_PREFIX_BYTES],
    /// Number of bytes of `prefix` that are written already, or are not needed.
    prefix_written: usize,
    bytes: Bytes,
    reservation: MemoryReservation,
    memory: Arc<ConnectionMemory>,
}

impl ResponseChunk {
    /// Creates a part of a response. `is_message` says whether it is a message of gRPC.
    pub(super) fn new(bytes: Bytes, is_message: bool, memory: Arc<ConnectionMemory>) -> ResponseChunk {
        memory.add_unsent(bytes.len());
        let reservation = memory.budget.pool().reserve(bytes.len());
        let prefix_written = if is_message { 0 } else { MESSAGE_PREFIX_BYTES };
        ResponseChunk { prefix: message_prefix(bytes.len()), prefix_written, bytes, reservation, memory }
    }
}

impl Buf for ResponseChunk {
    fn remaining(&self) -> usize {
        MESSAGE_PREFIX_BYTES - self.prefix_written + self.bytes.len()
    }

    fn chunk(&self) -> &[u8] {
        let prefix = &self.prefix[self.prefix_written..];
        if prefix.is_empty() { &self.bytes } else { prefix }
    }

    fn advance(&mut self, written: usize) {
        let from_prefix = written.min(MESSAGE_PREFIX_BYTES - self.prefix_written);
        self.prefix_written += from_prefix;
        self.bytes.advance(written - from_prefix);
        self.reservation.resize(self.bytes.len());
        self.memory.remove_unsent(written - from_prefix, self.bytes.len());
    }
}

impl Drop for ResponseChunk {
    fn drop(&mut self) {
        self.memory.remove_unsent(self.bytes.len(), 0);
    }
}
