//! Summarizes measurements: medians over the rounds of each server and load.

use serde_json::{Value, json};

use crate::{
    load::{LoadPoint, Sample},
    measured_server::ServerKind,
    process::Size,
};

/// Measurement of one server under one load in one round.
#[derive(Clone, Debug)]
pub struct Measurement {
    /// The measured server.
    pub server: ServerKind,
    /// Kind of operation and concurrency of the load.
    pub cell: LoadPoint,
    /// Number of the round, starting at 0.
    pub round: usize,
    /// Throughput, latencies and CPU time.
    pub sample: Sample,
    /// Memory and threads of the server at the end. For a cluster, only those of its first server.
    pub size: Size,
    /// Median time of an fdatasync just before the measurement, in microseconds.
    pub fdatasync_p50_us: f64,
}

impl Measurement {
    /// Returns the operations per second.
    pub fn rate(&self) -> f64 {
        self.sample.operations as f64 / self.sample.seconds
    }

    /// Divides `total` by the number of operations.
    pub(crate) fn each(&self, total: u64) -> f64 {
        total as f64 / (self.sample.operations.max(1)) as f64
    }

    /// Returns a line that shows the progress of the benchmark.
    pub fn line(&self) -> String {
        let Measurement { sample, cell, .. } = self;
        let work = cell.work.name();
        let error =
            sample.first_error.as_ref().map(|error| format!(", first error: {error}")).unwrap_or_default();
        format!(
            "round {} · {work} · {} in flight · {}: {:.0}/s, p50 {:.0} µs, p99 {:.0} µs, \
             CPU per operation: server {:.1} µs, client {:.1} µs, {} errors{error}",
            self.round + 1,
            cell.in_flight,
            self.server.name(),
            self.rate(),
            sample.p50_us,
            sample.p99_us,
            self.each(sample.steady_server_cpu_us()),
            self.each(sample.client_cpu_us),
            sample.errors,
        )
    }

    pub fn json(&self) -> Value {
        let sample = &self.sample;
        json!({
            "server": self.server.name(),
            "work": self.cell.work.name(),
            "in_flight": self.cell.in_flight,
            "per_second": self.cell.per_second,
            "round": self.round + 1,
            "seconds": sample.seconds,
            "operations": sample.operations,
            "errors": sample.errors,
            "first_error": sample.first_error,
            "p50_us": sample.p50_us,
            "p99_us": sample.p99_us,
            "p999_us": sample.p999_us,
            "max_us": sample.max_us,
            "server_user_us": sample.server_cpu.user_us,
            "server_system_us": sample.server_cpu.system_us,
            "server_threads_us": sample.server_threads_us,
            "client_cpu_us": sample.client_cpu_us,
            "fsyncs": sample.fsyncs,
            "resident_bytes": self.size.resident_bytes,
            "peak_bytes": self.size.peak_bytes,
            "fdatasync_p50_us": self.fdatasync_p50_us,
        })
    }
}

/// Summary of all rounds of one server at one load. Most fields are medians, `errors` is a sum, and `resident_bytes` is
/// from the last round.
#[derive(Clone, Copy, Debug)]
pub struct Summary {
    /// The measured server.
    pub server: ServerKind,
    /// Kind of operation and concurrency of the load.
    pub cell: LoadPoint,
    /// Operations per second.
    pub rate: f64,
    /// Operations per second in the slowest round.
    pub rate_low: f64,
    /// Operations per second in the fastest round.
    pub rate_high: f64,
    /// Median latency, in microseconds.
    pub p50_us: f64,
    /// 99th percentile of the latency, in microseconds.
    pub p99_us: f64,
    /// Processor time of the server per operation, without a JVM's compiler threads, in microseconds.
    pub server_cpu_us: f64,
    /// Processor time of the client per operation, in microseconds.
    pub client_cpu_us: f64,
    /// Fsyncs per operation, if the server counts them.
    pub fsyncs: Option<f64>,
    /// Resident memory of the server, in bytes. For a cluster, only that of its first server.
    pub resident_bytes: u64,
    /// Number of failed operations in all rounds.
    pub errors: u64,
    /// Median time of an fdatasync just before the measurements, in microseconds.
    pub fdatasync_p50_us: f64,
}

/// Summarizes the measurements of `server` at `cell`. Returns `None` if there are no such measurements.
pub fn figure(runs: &[Measurement], server: ServerKind, cell: LoadPoint) -> Option<Summary> {
    let runs: Vec<&Measurement> =
        runs.iter().filter(|run| run.server == server && run.cell == cell).collect();
    let last = runs.last()?;
    let over = |value: &dyn Fn(&Measurement) -> f64| median(runs.iter().map(|run| value(run)).collect());
    let rates = || runs.iter().map(|run| run.rate());
    Some(Summary {
        server,
        cell,
        rate: over(&Measurement::rate),
        rate_low: rates().fold(f64::INFINITY, f64::min),
        rate_high: rates().fold(0.0, f64::max),
        p50_us: over(&|run| run.sample.p50_us),
        p99_us: over(&|run| run.sample.p99_us),
        server_cpu_us: over(&|run| run.each(run.sample.steady_server_cpu_us())),
        client_cpu_us: over(&|run| run.each(run.sample.client_cpu_us)),
        fsyncs: last.sample.fsyncs.map(|_| over(&|run| run.each(run.sample.fsyncs.unwrap_or(0)))),
        resident_bytes: last.size.resident_bytes,
        errors: runs.iter().map(|run| run.sample.errors).sum(),
        fdatasync_p50_us: over(&|run| run.fdatasync_p50_us),
    })
}

/// Returns the median of `values`, or 0 if `values` is empty.
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => 0.0,
        odd if odd % 2 == 1 => values[odd / 2],
        even => f64::midpoint(values[even / 2 - 1], values[even / 2]),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{load::Work, process::Cpu};

    /// Returns a measurement with the given rate and processor time per operation.
    pub(crate) fn run(
        server: ServerKind,
        cell: LoadPoint,
        round: usize,
        rate: u64,
        cpu_us: u64,
    ) -> Measurement {
        let sample = Sample {
            seconds: 1.0,
            operations: rate,
            errors: 1,
            first_error: Some("late".to_owned()),
            p50_us: 1000.0,
            p99_us: 2000.0,
            p999_us: 3000.0,
            max_us: 4000.0,
            server_cpu: Cpu { user_us: cpu_us * rate / 4, system_us: cpu_us * rate - cpu_us * rate / 4 },
            server_threads_us: [("worker".to_owned(), cpu_us * rate), ("wal".to_owned(), rate)].into(),
            client_cpu_us: 7 * rate,
            fsyncs: (server == ServerKind::Holdfast).then_some(rate / 2),
        };
        let size = Size { resident_bytes: 30 << 20, peak_bytes: 40 << 20, threads: 4 };
        Measurement { server, cell, round, sample, size, fdatasync_p50_us: 120.0 }
    }

    #[test]
    fn a_summary_has_the_medians_of_its_rounds() {
        let cell = LoadPoint::new(Work::Write, 1);
        let other = LoadPoint::new(Work::Read, 1);
        let runs = [
            run(ServerKind::Holdfast, cell, 0, 100, 5),
            run(ServerKind::ZooKeeper, cell, 0, 1, 1),
            run(ServerKind::Holdfast, other, 0, 1, 1),
            run(ServerKind::Holdfast, cell, 1, 300, 9),
            run(ServerKind::Holdfast, cell, 2, 200, 4),
        ];
        let figure = figure(&runs, ServerKind::Holdfast, cell).unwrap();
        assert_eq!((figure.rate, figure.rate_low, figure.rate_high), (200.0, 100.0, 300.0));
        assert_eq!((figure.server_cpu_us, figure.fsyncs, figure.errors), (5.0, Some(0.5), 3));
    }

    #[test]
    fn the_median_of_an_even_number_of_values_is_their_midpoint() {
        assert_eq!(median(vec![]), 0.0);
        assert_eq!(median(vec![3.0, 1.0, 2.0]), 2.0);
        assert_eq!(median(vec![4.0, 1.0]), 2.5);
    }
}
