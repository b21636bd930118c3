//! Counts the calls of each operation: how many have begun, how they ended, and how long they took.
//!
//! Names, labels and buckets are those of the metrics that etcd's gRPC server has. Requests in JSON count too, as in
//! etcd. The cost of a call is a few atomic additions, and readings of the clock.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use protocol_common::{
    FailureKind, OperationMetrics, RequestTimer,
    grpc::{Code, Status},
};
use runtime::Clock;

use crate::NAME;

/// Names of the codes of gRPC, by their numbers.
const CODE_NAMES: [&str; 17] = [
    "OK",
    "Canceled",
    "Unknown",
    "InvalidArgument",
    "DeadlineExceeded",
    "NotFound",
    "AlreadyExists",
    "PermissionDenied",
    "ResourceExhausted",
    "FailedPrecondition",
    "Aborted",
    "OutOfRange",
    "Unimplemented",
    "Internal",
    "Unavailable",
    "DataLoss",
    "Unauthenticated",
];

/// Upper bounds of the buckets for the durations of calls, in microseconds. The last bucket has no bound.
const BUCKET_BOUNDS_US: [u64; 11] =
    [5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000];

/// Tolerance for deciding whether an interrupted call has reached its deadline. The deadline depends on the arrival of
/// the call's headers, which is a little before the measured duration begins.
const DEADLINE_TOLERANCE: Duration = Duration::from_millis(10);

/// The labels under which the calls of an operation are counted.
pub(crate) struct CallLabels {
    /// Path of the method in gRPC.
    pub(crate) path: &'static str,
    /// Name in the node's own metrics.
    pub(crate) name: &'static str,
    /// `unary`, `server_stream` or `bidi_stream`.
    pub(crate) call_type: &'static str,
    /// `true` if the calls wait on purpose, so that the node's own metrics have no durations of them.
    pub(crate) waits: bool,
}

pub(crate) struct CallCounters {
    clock: Clock,
    /// Counters by the path of the operation.
    operations: BTreeMap<&'static str, OperationCounters>,
}

struct OperationCounters {
    /// The node's own metrics, which all protocols have.
    metrics: OperationMetrics,
    waits: bool,
    labels: String,
    started: AtomicU64,
    /// Number of ended calls by code.
    handled: [AtomicU64; CODE_NAMES.len()],
    /// Number of ended calls by duration. A call counts only in the first bucket that it fits.
    durations: [AtomicU64; BUCKET_BOUNDS_US.len() + 1],
    /// Duration of all ended calls together, in microseconds.
    total_us: AtomicU64,
}

impl CallCounters {
    /// Creates the counters of a server. `clock` measures the durations.
    pub(crate) fn new(clock: Clock, operations: impl Iterator<Item = CallLabels>) -> CallCounters {
        let counters = |labels: CallLabels| (labels.path, OperationCounters::new(labels));
        CallCounters { clock, operations: operations.map(counters).collect() }
    }

    /// Runs a call of the operation at `path`, and counts it. `timeout` is the time after which the client gives up.
    pub(crate) async fn measure<T>(
        self: Arc<CallCounters>,
        path: &'static str,
        client: IpAddr,
        timeout: Option<Duration>,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let counters = &self.operations[path];
        let timer = counters.metrics.begin(client).untimed_if(counters.waits);
        counters.started.fetch_add(1, Ordering::Relaxed);
        let began = self.clock.time_since_boot();
        let mut running = RunningCall { counters, timer, clock: &self.clock, began, timeout, code: None };
        let result = call.await;
        running.code = Some(result.as_ref().err().map_or(Code::Ok, |status| status.code));
        result
    }

    /// Returns the counters in the text format of Prometheus.
    pub(crate) fn render(&self) -> String {
        let mut started = "# TYPE grpc_server_started_total counter\n".to_owned();
        let mut handled = "# TYPE grpc_server_handled_total counter\n".to_owned();
        let mut durations = "# TYPE grpc_server_handling_seconds histogram\n".to_owned();
        for counters in self.operations.values() {
            let labels = &counters.labels;
            let count = counters.started.load(Ordering::Relaxed);
            started += &format!("grpc_server_started_total{{{labels}}} {count}\n");
            for (code, count) in CODE_NAMES.iter().zip(&counters.handled) {
                let count = count.load(Ordering::Relaxed);
                // etcd returns all 17 codes of each operation, mostly with the value 0. `OK` is enough for dashboards:
                // they subtract the ended calls from those that have begun.
                if count > 0 || *code == "OK" {
                    handled +=
                        &format!("grpc_server_handled_total{{{labels},grpc_code=\"{code}\"}} {count}\n");
                }
            }
            durations += &counters.render_durations();
        }
        started + &handled + &durations
    }
}

impl OperationCounters {
    fn new(CallLabels { path, name, call_type, waits }: CallLabels) -> OperationCounters {
        let (service, method) = path.trim_start_matches('/').split_once('/').unwrap_or_default();
        OperationCounters {
            metrics: OperationMetrics::of(NAME, name),
            waits,
            labels: format!("grpc_type=\"{call_type}\",grpc_service=\"{service}\",grpc_method=\"{method}\""),
            started: AtomicU64::default(),
            handled: Default::default(),
            durations: Default::default(),
            total_us: AtomicU64::default(),
        }
    }

    /// Counts a call that has ended.
    fn count_end(&self, code: Code, duration: Duration) {
        let duration_us = duration.as_micros() as u64;
        let bucket = BUCKET_BOUNDS_US.partition_point(|bound| *bound < duration_us);
        self.handled[code as usize].fetch_add(1, Ordering::Relaxed);
        self.durations[bucket].fetch_add(1, Ordering::Relaxed);
        self.total_us.fetch_add(duration_us, Ordering::Relaxed);
    }

    /// Returns the durations as a histogram. Returns an empty text if no call has ended yet.
    fn render_durations(&self) -> String {
        let (labels, mut text, mut count) = (&self.labels, String::new(), 0);
        let bounds = BUCKET_BOUNDS_US.iter().map(|bound_us| seconds(*bound_us).to_string());
        for (bound, calls) in bounds.chain(["+Inf".to_owned()]).zip(&self.durations) {
            count += calls.load(Ordering::Relaxed);
            text += &format!("grpc_server_handling_seconds_bucket{{{labels},le=\"{bound}\"}} {count}\n");
        }
        if count == 0 {
            return String::new();
        }
        let sum = seconds(self.total_us.load(Ordering::Relaxed));
        text += &format!("grpc_server_handling_seconds_sum{{{labels}}} {sum}\n");
        text + &format!("grpc_server_handling_seconds_count{{{labels}}} {count}\n")
    }
}

fn seconds(microseconds: u64) -> f64 {
    microseconds as f64 / 1e6
}

/// A call that has not ended yet. Dropping it ends the call.
struct RunningCall<'a> {
    counters: &'a OperationCounters,
    timer: RequestTimer,
    clock: &'a Clock,
    began: Duration,
    timeout: Option<Duration>,
    /// `None` until the operation has returned.
    code: Option<Code>,
}

impl Drop for RunningCall<'_> {
    fn drop(&mut self) {
        let duration = self.clock.time_since_boot().saturating_sub(self.began);
        // If the operation has not returned, the deadline has passed, or the client has gone.
        let is_late = self.timeout.is_some_and(|timeout| duration + DEADLINE_TOLERANCE >= timeout);
        let interruption = if is_late { Code::DeadlineExceeded } else { Code::Cancelled };
        let code = self.code.unwrap_or(interruption);
        self.counters.count_end(code, duration);
        self.timer.finish(match code {
            // A client may stop waiting at any time.
            Code::Cancelled | Code::DeadlineExceeded if self.counters.waits => None,
            // Locks and elections have this code for all their errors.
            Code::Unknown => Some(FailureKind::Conflict),
            _ => FailureKind::of_grpc(code),
        });
    }
}
