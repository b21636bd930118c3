//! Counts the requests of all protocols, their errors and their durations, and logs the slow ones (ADR 66).
//!
//! A protocol keeps one [`OperationMetrics`] for each operation, and begins a [`RequestTimer`] for each request. A request
//! costs two readings of the clock and three atomic additions. All labels are constants, so no client can add series.
//!
//! The counts belong to the process, and use the real clock. No decision depends on them, so simulations stay repeatable.

mod counts;
mod failure_kind;
pub mod slow_log;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, future::poll_fn, net::IpAddr, pin::Pin, sync::OnceLock, time::Duration};

use runtime::{Clock, request_waits, sync::Mutex};

use self::counts::Counts;
pub use self::failure_kind::FailureKind;

/// All operations, by their protocols and names.
static OPERATIONS: Mutex<BTreeMap<(&str, &str), OperationMetrics>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
struct Operation {
    protocol: &'static str,
    name: &'static str,
    /// Allocated by the first request.
    counts: OnceLock<Box<Counts>>,
}

/// Counts the requests of one operation of a protocol.
#[derive(Clone, Copy, Debug)]
pub struct OperationMetrics(&'static Operation);

impl PartialEq for OperationMetrics {
    fn eq(&self, other: &OperationMetrics) -> bool {
        std::ptr::eq(self.0, other.0)
    }
}

impl Eq for OperationMetrics {}

impl OperationMetrics {
    /// Returns the metrics of an operation. Callers should keep the result, because each call takes a lock.
    pub fn of(protocol: &'static str, name: &'static str) -> OperationMetrics {
        let create =
            || OperationMetrics(Box::leak(Box::new(Operation { protocol, name, counts: OnceLock::new() })));
        *OPERATIONS.lock().entry((protocol, name)).or_insert_with(create)
    }

    /// Counts a request of the client at this address, and starts its timer.
    #[inline]
    pub fn begin(self, client: IpAddr) -> RequestTimer {
        self.counts().add_request();
        RequestTimer { operation: self, client, began: Some(Clock::real().time_since_boot()) }
    }

    #[inline]
    fn counts(self) -> &'static Counts {
        self.0.counts.get_or_init(Box::default)
    }
}

/// Measures one request. The protocol calls [`RequestTimer::finish`] once, on any thread and with any copy.
#[must_use]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestTimer {
    operation: OperationMetrics,
    client: IpAddr,
    /// Start of the request plus its intended waits. `None` if the request has no duration.
    began: Option<Duration>,
}

impl RequestTimer {
    /// Leaves out the duration if `waits` is true. This is for operations whose purpose is to wait, such as watches.
    pub fn untimed_if(self, waits: bool) -> RequestTimer {
        RequestTimer { began: self.began.filter(|_| !waits), ..self }
    }

    /// Runs the work of the request, and leaves out the time of each [`request_waits::IntendedWait`] in it. If the future is
    /// dropped before its end, the request counts as cancelled.
    pub async fn run<F: Future>(&mut self, mut work: Pin<&mut F>) -> F::Output {
        let unfinished = CancelOnDrop(self.operation);
        let output = poll_fn(|context| {
            let (poll, waited) = request_waits::collect(|| work.as_mut().poll(context));
            self.began = self.began.map(|began| began + waited);
            poll
        })
        .await;
        std::mem::forget(unfinished);
        output
    }

    /// Records the duration of the request, and its error if it has failed.
    pub fn finish(self, failure: Option<FailureKind>) {
        let counts = self.operation.counts();
        if let Some(kind) = failure {
            counts.add_error(kind);
        }
        let Some(began) = self.began else { return };
        let now = Clock::real().time_since_boot();
        let duration = now.saturating_sub(began);
        counts.add_duration(duration);
        if slow_log::is_slow(duration) {
            let Operation { protocol, name, .. } = self.operation.0;
            slow_log::SlowRequest { protocol, op: name, client: self.client, duration, failure }.log(now);
        }
    }
}

struct CancelOnDrop(OperationMetrics);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.counts().add_error(FailureKind::Cancelled);
    }
}

/// Returns the metrics of all operations that have had a request, in the text format of Prometheus.
pub fn render() -> String {
    let operations = Vec::from_iter(OPERATIONS.lock().values().map(|operation| operation.0));
    counts::render(operations.into_iter().filter_map(|Operation { protocol, name, counts }| {
        counts.get().map(|counts| (format!("protocol=\"{protocol}\",op=\"{name}\""), &**counts))
    }))
}
