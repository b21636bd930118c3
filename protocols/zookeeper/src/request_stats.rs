//! Statistics of requests for the four-letter words: of the whole server, of each connection, and of a connection's
//! last response.
//!
//! Latencies are measured from the arrival of a request to its response.

use std::sync::atomic::{AtomicI32, AtomicI64, AtomicU64, Ordering};

/// Request counters of the server or of one connection.
#[derive(Default)]
pub(crate) struct RequestStats {
    pub(crate) connections: AtomicU64,
    pub(crate) received: AtomicU64,
    pub(crate) sent: AtomicU64,
    /// Number of requests without a response.
    pub(crate) outstanding: AtomicU64,
    pub(crate) auth_failed: AtomicU64,
    latency_sum_ms: AtomicU64,
    latency_max_ms: AtomicU64,
    /// Minimum latency in milliseconds, plus 1. 0 if there was no response yet.
    latency_min_ms: AtomicU64,
}

/// A connection's last response. The fields are updated one by one, so they may belong to different responses for a
/// moment.
#[derive(Default)]
pub(crate) struct LastResponse {
    /// Opcode of the request. 0 if there was no response yet.
    pub(crate) opcode: AtomicI32,
    /// The client's number for the request.
    pub(crate) xid: AtomicI32,
    pub(crate) zxid: AtomicI64,
    /// Time of the response, in milliseconds of the boot clock.
    pub(crate) at_ms: AtomicU64,
    /// Latency of the request, in milliseconds.
    pub(crate) latency_ms: AtomicU64,
}

impl LastResponse {
    /// Records a response.
    pub(crate) fn answered(&self, opcode: i32, xid: i32, at_ms: u64, latency_ms: u64) {
        self.opcode.store(opcode, Ordering::Relaxed);
        self.xid.store(xid, Ordering::Relaxed);
        self.at_ms.store(at_ms, Ordering::Relaxed);
        self.latency_ms.store(latency_ms, Ordering::Relaxed);
    }
}

/// Latencies, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Latency {
    pub(crate) least_ms: u64,
    /// Rounded to four decimal places, as in ZooKeeper.
    pub(crate) average_ms: f64,
    pub(crate) most_ms: u64,
}

impl RequestStats {
    /// Counts a response with this latency.
    pub(crate) fn answered(&self, latency_ms: u64) {
        self.sent.fetch_add(1, Ordering::Relaxed);
        self.outstanding.fetch_sub(1, Ordering::Relaxed);
        self.latency_sum_ms.fetch_add(latency_ms, Ordering::Relaxed);
        if latency_ms > self.latency_max_ms.load(Ordering::Relaxed) {
            self.latency_max_ms.fetch_max(latency_ms, Ordering::Relaxed);
        }
        let least = self.latency_min_ms.load(Ordering::Relaxed);
        if least == 0 || latency_ms + 1 < least {
            self.latency_min_ms.store(latency_ms + 1, Ordering::Relaxed);
        }
    }

    /// Returns the latencies since the start or the last reset.
    pub(crate) fn latency(&self) -> Latency {
        let sum = self.latency_sum_ms.load(Ordering::Relaxed) as f64;
        let average_ms = sum / self.sent.load(Ordering::Relaxed).max(1) as f64;
        Latency {
            least_ms: self.latency_min_ms.load(Ordering::Relaxed).saturating_sub(1),
            average_ms: (average_ms * 10_000.0).round() / 10_000.0,
            most_ms: self.latency_max_ms.load(Ordering::Relaxed),
        }
    }

    /// Resets the numbers of requests and responses, and the latencies. The other counters keep their values.
    pub(crate) fn reset(&self) {
        for count in
            [&self.received, &self.sent, &self.latency_sum_ms, &self.latency_max_ms, &self.latency_min_ms]
        {
            count.store(0, Ordering::Relaxed);
        }
    }
}
