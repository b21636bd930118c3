//! Creates the recorder, which collects the metrics of all crates, and keeps its memory small.

use std::time::Duration;

use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle, PrometheusRecorder};
use protocol_common::Shutdown;

/// Upper bounds of the buckets of all histograms that contain durations, in seconds. Each is twice the previous one.
const DURATION_BUCKETS: [f64; 17] = [
    0.0001, 0.0002, 0.0004, 0.0008, 0.0016, 0.0032, 0.0064, 0.0128, 0.0256, 0.0512, 0.1024, 0.2048, 0.4096,
    0.8192, 1.6384, 3.2768, 6.5536,
];

/// Interval at which the recorder puts the values of histograms into their buckets.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Creates the recorder. Histograms whose names end with `_seconds` have buckets, and the others quantiles.
pub(crate) fn create() -> PrometheusRecorder {
    let durations = Matcher::Suffix("_seconds".to_owned());
    let builder = PrometheusBuilder::new().set_buckets_for_metric(durations, &DURATION_BUCKETS);
    builder.expect("there are buckets").build_recorder()
}

/// Keeps the recorder small until `shutdown`. Without this task, the recorder would store each value of a histogram
/// until somebody requests the metrics, which never happens on some nodes.
pub(crate) async fn run_upkeep(metrics: PrometheusHandle, mut shutdown: Shutdown) {
    loop {
        runtime::select! {
            () = shutdown.wait() => return,
            () = runtime::time::sleep(UPKEEP_INTERVAL) => metrics.run_upkeep(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_counted_in_buckets() {
        let recorder = create();
        metrics::with_local_recorder(&recorder, || {
            for duration in [Duration::from_micros(150), Duration::from_secs(1)] {
                metrics::histogram!("example_seconds").record(duration);
            }
        });
        let metrics = recorder.handle();
        metrics.run_upkeep();
        let text = metrics.render();
        for line in [
            "# TYPE example_seconds histogram",
            "example_seconds_bucket{le=\"0.0001\"} 0",
            "example_seconds_bucket{le=\"0.0002\"} 1",
            "example_seconds_bucket{le=\"1.6384\"} 2",
            "example_seconds_count 2",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} in:\n{text}");
        }
    }
}
