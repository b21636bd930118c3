//! Reports the metrics of the process that dashboards expect from every program, under their usual names.

use metrics::{counter, gauge};
use runtime::{Clock, process};

/// Reports that the process has started.
pub(crate) fn report_start(clock: &Clock) {
    gauge!("process_start_time_seconds").set(clock.wall_micros() as f64 / 1e6);
    gauge!("holdfast_build_info", "version" => env!("CARGO_PKG_VERSION")).set(1);
}

/// Updates the metrics that change while the process runs.
pub(crate) fn update() {
    if let Some((open, limit)) = process::open_descriptors() {
        gauge!("process_open_fds").set(open as f64);
        gauge!("process_max_fds").set(limit as f64);
    }
    // `etcdctl check datascale` needs this one.
    if let Some(bytes) = process::resident_memory_bytes() {
        gauge!("process_resident_memory_bytes").set(bytes as f64);
    }
    counter!("process_cpu_seconds_total").absolute(process::cpu_time().as_secs());
}
