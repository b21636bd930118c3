//! Holds the counters and the histogram of one operation, and renders them.

use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use super::failure_kind::FailureKind;

const REQUESTS: &str = "holdfast_protocol_requests_total";
const ERRORS: &str = "holdfast_protocol_errors_total";
const DURATIONS: &str = "holdfast_protocol_request_duration_seconds";

/// Upper bounds of the buckets, in microseconds. One more bucket has no bound.
const BOUNDS_US: [u64; 17] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    2_500_000, 5_000_000, 10_000_000, 60_000_000,
];

/// The layout keeps all counters of a fast request in one cache line, which no other operation uses.
#[derive(Debug, Default)]
#[repr(C, align(64))]
pub(super) struct Counts {
    requests: AtomicU64,
    total_us: AtomicU64,
    /// A duration counts only in the first bucket that it fits.
    buckets: [AtomicU64; BOUNDS_US.len() + 1],
    errors: [AtomicU64; FailureKind::NAMES.len()],
}

impl Counts {
    #[inline]
    pub(super) fn add_request(&self) {
        self.requests.fetch_add(1, Relaxed);
    }

    pub(super) fn add_error(&self, kind: FailureKind) {
        self.errors[kind as usize].fetch_add(1, Relaxed);
    }

    pub(super) fn add_duration(&self, duration: Duration) {
        let duration_us = duration.as_micros() as u64;
        let bucket = BOUNDS_US.iter().take_while(|bound| **bound < duration_us).count();
        self.buckets[bucket].fetch_add(1, Relaxed);
        self.total_us.fetch_add(duration_us, Relaxed);
    }

    fn render_errors(&self, labels: &str) -> impl Iterator<Item = String> {
        let counts = FailureKind::NAMES.iter().zip(self.errors.iter().map(|count| count.load(Relaxed)));
        let occurred = counts.filter(|(_, count)| *count > 0);
        occurred.map(move |(kind, count)| format!("{ERRORS}{{{labels},kind=\"{kind}\"}} {count}\n"))
    }

    /// Returns the histogram, unless it is empty.
    fn render_durations(&self, labels: &str) -> Option<String> {
        let (mut text, mut count) = (String::new(), 0);
        let bounds = BOUNDS_US.iter().map(|bound_us| (*bound_us as f64 / 1e6).to_string());
        for (bound, bucket) in bounds.chain(["+Inf".to_owned()]).zip(&self.buckets) {
            count += bucket.load(Relaxed);
            text += &format!("{DURATIONS}_bucket{{{labels},le=\"{bound}\"}} {count}\n");
        }
        let sum = self.total_us.load(Relaxed) as f64 / 1e6;
        (count > 0).then(|| {
            format!("{text}{DURATIONS}_sum{{{labels}}} {sum}\n{DURATIONS}_count{{{labels}}} {count}\n")
        })
    }
}

/// Renders the counts of operations, each with its labels.
pub(super) fn render<'a>(operations: impl Iterator<Item = (String, &'a Counts)>) -> String {
    let mut requests = format!("# TYPE {REQUESTS} counter\n");
    let mut errors = format!("# TYPE {ERRORS} counter\n");
    let mut durations = format!("# TYPE {DURATIONS} histogram\n");
    for (labels, counts) in operations {
        errors.extend(counts.render_errors(&labels));
        durations.extend(counts.render_durations(&labels));
        requests += &format!("{REQUESTS}{{{labels}}} {}\n", counts.requests.load(Relaxed));
    }
    requests + &errors + &durations
}
