//! Measures operations: rate, latencies, processor time, and I/O of this process.

use std::{
    thread,
    time::{Duration, Instant},
};

use hdrhistogram::Histogram;
use serde_json::{Value, json};

use crate::{BenchResult, load::Random};

/// Range of recorded latencies, in nanoseconds. Latencies are recorded with three significant digits.
const BOUNDS_NS: (u64, u64) = (1, 60_000_000_000);

/// Latencies of operations.
#[derive(Clone)]
pub struct Latencies(Histogram<u64>);

impl Default for Latencies {
    fn default() -> Latencies {
        let (low, high) = BOUNDS_NS;
        Latencies(Histogram::new_with_bounds(low, high, 3).expect("the constant bounds are valid"))
    }
}

impl Latencies {
    /// Records one operation.
    pub fn record(&mut self, latency: Duration) {
        self.0.saturating_record(latency.as_nanos() as u64);
    }

    /// Returns the number of recorded operations.
    pub fn count(&self) -> u64 {
        self.0.len()
    }

    /// Adds the latencies of `other`.
    pub fn add(&mut self, other: &Latencies) {
        self.0.add(&other.0).expect("all histograms have the same bounds");
    }

    /// Returns percentiles and the maximum, in microseconds.
    pub fn json(&self) -> Value {
        let within = |quantile| self.0.value_at_quantile(quantile) as f64 / 1000.0;
        json!({
            "p50_us": within(0.5),
            "p99_us": within(0.99),
            "p999_us": within(0.999),
            "max_us": self.0.max() as f64 / 1000.0,
        })
    }
}

/// Result for one row of the results table.
pub struct MeasuredRow {
    /// Name of the row.
    pub name: &'static str,
    /// Units per second. The row defines what a unit is, for example a read or an entry of a scan.
    pub per_second: f64,
    /// Latencies of the calls.
    pub latencies: Latencies,
    /// Processor time per unit, in microseconds. Rows that include maintenance count all threads of the process. Other
    /// rows count only the reading threads.
    pub cpu_us: f64,
}

impl MeasuredRow {
    /// Returns the row for the raw results.
    pub fn json(&self) -> Value {
        let mut row = self.latencies.json();
        row["name"] = self.name.into();
        row["per_second"] = self.per_second.into();
        row["cpu_us"] = self.cpu_us.into();
        row
    }
}

/// Calls `operate` repeatedly for the time `lasting`, and at least once, in each of `threads` threads. Each thread has
/// its own random numbers. `operate` returns the number of units it has processed.
pub(crate) fn row(
    name: &'static str,
    lasting: Duration,
    threads: u64,
    operate: impl Fn(&mut Random) -> BenchResult<u64> + Sync,
) -> BenchResult<MeasuredRow> {
    let begun = Instant::now();
    let one = |thread: u64| -> BenchResult<(u64, Duration, Latencies)> {
        let (mut random, mut units, mut latencies) = (Random::new(thread), 0, Latencies::default());
        let cpu = thread_cpu()?;
        let mut before = Instant::now();
        loop {
            units += operate(&mut random)?;
            let now = Instant::now();
            latencies.record(now - before);
            before = now;
            if before.duration_since(begun) >= lasting {
                return Ok((units, thread_cpu()?.saturating_sub(cpu), latencies));
            }
        }
    };
    let done = thread::scope(|scope| -> BenchResult<Vec<(u64, Duration, Latencies)>> {
        let one = &one;
        let running: Vec<_> = (1..threads).map(|thread| scope.spawn(move || one(thread))).collect();
        let mut done = vec![one(0)?];
        for thread in running {
            done.push(thread.join().map_err(|_| "a reader panicked")??);
        }
        Ok(done)
    })?;
    let seconds = begun.elapsed().as_secs_f64();
    let (mut units, mut cpu, mut latencies) = (0, Duration::ZERO, Latencies::default());
    for (others, used, seen) in &done {
        units += others;
        cpu += *used;
        latencies.add(seen);
    }
    let cpu_us = cpu.as_secs_f64() * 1e6 / units.max(1) as f64;
    Ok(MeasuredRow { name, per_second: units as f64 / seconds, latencies, cpu_us })
}

/// Returns the processor time of the calling thread, as counted by the scheduler.
pub fn thread_cpu() -> BenchResult<Duration> {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat")?;
    let nanoseconds = text.split_ascii_whitespace().next().ok_or("/proc/thread-self/schedstat is empty")?;
    Ok(Duration::from_nanos(nanoseconds.parse()?))
}

/// Returns the number of bytes that this process has passed to `write` and similar system calls.
pub fn bytes_written() -> BenchResult<u64> {
    io_field("wchar: ")
}

/// Returns the disk usage of `folder` and its contents, in bytes.
pub fn folder_bytes(folder: &std::path::Path) -> BenchResult<u64> {
    use std::os::unix::fs::MetadataExt as _;
    let mut bytes = 0;
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        // The file may have been removed since the folder was listed.
        let Ok(meta) = std::fs::symlink_metadata(&path) else { continue };
        bytes += if meta.is_dir() { folder_bytes(&path)? } else { meta.blocks() * 512 };
    }
    Ok(bytes)
}

/// Returns how often this process has called `read` and similar system calls. Here, each call reads a block, a filter,
/// an index or a footer.
pub fn reads_made() -> BenchResult<u64> {
    io_field("syscr: ")
}

fn io_field(name: &str) -> BenchResult<u64> {
    let io = std::fs::read_to_string("/proc/self/io")?;
    let line = io.lines().find_map(|line| line.strip_prefix(name));
    Ok(line.ok_or_else(|| format!("/proc/self/io has no {name}"))?.trim().parse()?)
}
