//! Measures how long a server takes to start in an empty folder, and its memory and CPU time when idle.

use std::time::Duration;

use serde_json::{Value, json};

use crate::{
    BenchResult, fsync,
    measured_server::ServerKind,
    paths,
    process::{self, Size},
};

/// Number of starts of Holdfast. The peers take seconds to start, so they are started once.
const STARTS: usize = 9;
/// Time between readiness and the idle measurement.
const SETTLE: Duration = Duration::from_secs(3);
const IDLE: Duration = Duration::from_secs(5);

/// Results of one server.
#[derive(Clone, Debug)]
pub struct Start {
    /// The measured server.
    pub server: ServerKind,
    /// Time until the server was ready, in milliseconds, for each start.
    pub ready_after_ms: Vec<f64>,
    /// Memory and threads when idle.
    pub idle: Size,
    /// Processor time when idle, in microseconds per second.
    pub idle_cpu_us_per_second: f64,
    /// Median time of an fdatasync just before the measurement, in microseconds.
    pub fdatasync_p50_us: f64,
}

/// Starts and measures each of `kinds`.
pub async fn run(kinds: &[ServerKind]) -> BenchResult<Vec<Start>> {
    let mut starts = Vec::new();
    for &kind in kinds {
        eprintln!("start: {}", kind.name());
        starts.push(measure(kind).await?);
    }
    Ok(starts)
}

async fn measure(kind: ServerKind) -> BenchResult<Start> {
    let fdatasync_p50_us = fsync::p50_us(&paths::root().join("target/bench"))?;
    let mut ready_after_ms = Vec::new();
    // The first start also reads the jars, or the binary, into the page cache. This start is not discarded, because the
    // table shows the median and the slowest start.
    let times = if kind == ServerKind::Holdfast { STARTS } else { 1 };
    for _ in 1..times {
        let server = kind.start().await?;
        ready_after_ms.push(server.ready_after_ms);
        server.stop().await?;
    }
    let server = kind.start().await?;
    ready_after_ms.push(server.ready_after_ms);
    tokio::time::sleep(SETTLE).await;
    let before = process::cpu(server.pid())?;
    tokio::time::sleep(IDLE).await;
    let idle_cpu_us = process::cpu(server.pid())?.since(before).total_us();
    let idle = process::size(server.pid())?;
    server.stop().await?;
    let idle_cpu_us_per_second = idle_cpu_us as f64 / IDLE.as_secs_f64();
    Ok(Start { server: kind, ready_after_ms, idle, idle_cpu_us_per_second, fdatasync_p50_us })
}

impl Start {
    pub fn json(&self) -> Value {
        json!({
            "server": self.server.name(),
            "ready_after_ms": self.ready_after_ms,
            "idle_resident_bytes": self.idle.resident_bytes,
            "idle_peak_bytes": self.idle.peak_bytes,
            "idle_threads": self.idle.threads,
            "idle_cpu_us_per_second": self.idle_cpu_us_per_second,
            "fdatasync_p50_us": self.fdatasync_p50_us,
        })
    }
}
