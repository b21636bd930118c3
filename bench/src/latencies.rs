//! Records the latencies of operations.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde_json::{Value, json};

/// Range of recorded latencies, in nanoseconds. Latencies are recorded with three significant digits.
const BOUNDS_NS: (u64, u64) = (1, 60_000_000_000);

#[derive(Clone)]
pub(crate) struct Latencies(Histogram<u64>);

impl Default for Latencies {
    fn default() -> Latencies {
        let (low, high) = BOUNDS_NS;
        Latencies(Histogram::new_with_bounds(low, high, 3).expect("the constant bounds are valid"))
    }
}

impl Latencies {
    pub(crate) fn record(&mut self, latency: Duration) {
        self.0.saturating_record(latency.as_nanos() as u64);
    }

    /// Returns the number of recorded operations.
    pub(crate) fn count(&self) -> u64 {
        self.0.len()
    }

    pub(crate) fn add(&mut self, other: &Latencies) {
        self.0.add(&other.0).expect("all histograms have the same bounds");
    }

    /// Returns percentiles and the maximum, in microseconds.
    pub(crate) fn json(&self) -> Value {
        let within = |quantile| self.0.value_at_quantile(quantile) as f64 / 1000.0;
        json!({
            "p50_us": within(0.5),
            "p99_us": within(0.99),
            "p999_us": within(0.999),
            "max_us": self.0.max() as f64 / 1000.0,
        })
    }
}
