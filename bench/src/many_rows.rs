//! The suite `rows`: loads many rows over CQL and measures restarts, memory and reads.
//!
//! ```text
//! load       N rows of 1 KB, 128 in flight; measure memory relative to the budget
//! read       random keys, 64 in flight
//! stop       cleanly, start again; measure the time until the first read is answered
//! read       again, with the caches as they are after the restart
//! kill -9    while 64 clients write, start again; measure the time until the first read is answered,
//!            and check that acknowledged rows exist
//! ```
//!
//! The client is an unmodified driver, and memory is measured by the kernel. Rows consist of random bytes, so
//! compression does not make them smaller on disk.

use std::{
    path::{Path, PathBuf},
    process::Command,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use crate::{
    BenchResult,
    cql_load::{Cql, VALUE_BYTES},
    holdfast,
    latencies::Latencies,
    load::{Load, Random},
    measured_server::Server,
    paths, process,
    report::verdict,
};

/// Number of concurrent writes while loading.
const LOAD_IN_FLIGHT: usize = 128;
/// Number of concurrent reads, and of concurrent writes when the server is killed.
const IN_FLIGHT: usize = 64;
/// Memory budget of the server, in bytes. This is a node's default.
pub const BUDGET_BYTES: u64 = 512 << 20;
/// Delay before a rejected write is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// Maximum time for which a row's write is repeated.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// Free disk space required for each byte loaded: for the write-ahead log, the SSTs, and a compaction of all SSTs.
const DISK_SHARE: u64 = 3;
/// Number of rows that are checked for each writer after the kill: its last acknowledged rows.
const CHECKED_ROWS: usize = 1000;
/// Interval between measurements of memory.
const SAMPLE: Duration = Duration::from_millis(500);

/// Targets of the suite `rows`.
pub mod bars {
    /// Maximum time from the start of the process to the first response after a clean stop, in milliseconds.
    pub const CLEAN_MS: f64 = 2000.0;
    /// Maximum time from the start of the process to the first response after `kill -9`, in milliseconds.
    pub const KILLED_MS: f64 = 5000.0;
    /// Maximum ratio of resident memory to the memory budget.
    pub const MEMORY_SHARE: f64 = 1.1;
    /// Maximum 99th percentile of the latency of point reads, in milliseconds.
    pub const READ_P99_MS: f64 = 5.0;
}

/// Runs the suite with `rows` rows. Each measurement of reads, and the writing before the kill, lasts `reading`. The
/// data is removed afterwards.
pub async fn run(rows: u64, reading: Duration) -> BenchResult<Value> {
    let data = paths::data("rows");
    paths::emptied(&data)?;
    let measured = match check_free_space(&data, rows) {
        Ok(()) => measure(&data, rows, reading).await,
        Err(error) => Err(error),
    };
    paths::remove(&data)?;
    measured
}

/// Returns an error if the disk does not have enough free space for `rows` rows.
pub(crate) fn check_free_space(data: &Path, rows: u64) -> BenchResult<()> {
    let output = Command::new("df").args(["-B1", "--output=avail"]).arg(data).output()?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let free: u64 = text.lines().nth(1).ok_or("df did not print the free space")?.trim().parse()?;
    let needed = rows * VALUE_BYTES as u64 * DISK_SHARE;
    if needed > free {
        return Err(
            format!("{rows} rows may need {needed} bytes of disk space, but only {free} are free").into()
        );
    }
    Ok(())
}

async fn measure(data: &Path, rows: u64, reading: Duration) -> BenchResult<Value> {
    let server = start(data).await?;
    let memory = Memory::watch(server.pid());
    let client = Arc::new(Cql::connect(&server, LOAD_IN_FLIGHT).await?);
    eprintln!("rows: loading {rows}");
    let load = load(&client, rows).await?;
    let loaded = process::size(server.pid())?;
    let reads = read(&client, rows, reading).await?;
    let read_size = process::size(server.pid())?;
    let disk_bytes = folder_bytes(data)?;
    drop(client);
    let asked = Instant::now();
    server.stop().await?;
    let stop_ms = ms(asked);
    let samples_mb = memory.end();

    eprintln!("rows: starting again after a clean stop");
    let (server, client, clean) = restart(data).await?;
    let reads_after_restart = read(&client, rows, reading).await?;
    let restarted = process::size(server.pid())?;

    eprintln!("rows: killing while clients write");
    let acknowledged = write_until_killed(server, &client, rows, reading).await?;
    drop(client);
    let (server, client, killed) = restart(data).await?;
    let checked = acknowledged.len();
    for id in acknowledged {
        client
            .read(id)
            .await
            .map_err(|error| format!("an acknowledged row is missing after the kill: {error}"))?;
    }
    drop(client);
    server.stop().await?;
    Ok(json!({
        "rows": rows,
        "row_bytes": VALUE_BYTES,
        "budget_bytes": BUDGET_BYTES,
        "load": load,
        "memory": {
            "peak_bytes": read_size.peak_bytes.max(restarted.peak_bytes),
            "loaded_bytes": loaded.resident_bytes,
            "read_bytes": read_size.resident_bytes,
            "after_restart_bytes": restarted.resident_bytes,
            "samples_mb": samples_mb,
        },
        "disk_bytes": disk_bytes,
        "reads": reads,
        "stop_ms": stop_ms,
        "clean": clean,
        "reads_after_restart": reads_after_restart,
        "killed": killed,
        "acknowledged_rows_checked": checked,
    }))
}

fn ms(since: Instant) -> f64 {
    since.elapsed().as_secs_f64() * 1000.0
}

async fn start(data: &Path) -> BenchResult<Server> {
    let settings = [format!("memory.budget_bytes={BUDGET_BYTES}")];
    let mut server = holdfast::start_on(PathBuf::from(data), &settings).await?;
    server.keep_data();
    Ok(server)
}

/// Starts the server on its existing data. Returns the time until it was ready, and the time until it has answered the
/// first read request of a new client.
async fn restart(data: &Path) -> BenchResult<(Server, Arc<Cql>, Value)> {
    let server = start(data).await?;
    let ready = Instant::now();
    let client = Cql::connect(&server, IN_FLIGHT).await?;
    client.read(0).await?;
    let first_answer_ms = server.ready_after_ms + ms(ready);
    let times = json!({ "ready_ms": server.ready_after_ms, "first_answer_ms": first_answer_ms });
    Ok((server, Arc::new(client), times))
}

/// Writes `rows` rows, each once. Their ids begin at 0.
pub(crate) async fn load(client: &Arc<Cql>, rows: u64) -> BenchResult<Value> {
    let (next, refusals) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
    let begun = Instant::now();
    let writer = |_| {
        let (client, next, refusals) = (Arc::clone(client), Arc::clone(&next), Arc::clone(&refusals));
        tokio::spawn(async move {
            let mut latencies = Latencies::default();
            loop {
                let row = next.fetch_add(1, Relaxed);
                if row >= rows {
                    return Ok(latencies);
                }
                if row > 0 && row % (rows / 10).max(1) == 0 {
                    eprintln!("rows: {row} after {:.0} s", begun.elapsed().as_secs_f64());
                }
                let asked = Instant::now();
                while let Err(error) = client.write(row as i64, row.rotate_left(40)).await {
                    if asked.elapsed() > RETRY_TIMEOUT {
                        return Err(format!("row {row} can't be written: {error}"));
                    }
                    refusals.fetch_add(1, Relaxed);
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                latencies.record(asked.elapsed());
            }
        })
    };
    let writers: Vec<_> = (0..LOAD_IN_FLIGHT).map(writer).collect();
    let mut latencies = Latencies::default();
    for writer in writers {
        latencies.add(&writer.await??);
    }
    let seconds = begun.elapsed().as_secs_f64();
    let mut result = latencies.json();
    result["seconds"] = seconds.into();
    result["per_second"] = (rows as f64 / seconds).into();
    result["refusals"] = refusals.load(Relaxed).into();
    Ok(result)
}

/// Reads random rows for the time `reading`.
async fn read(client: &Arc<Cql>, rows: u64, reading: Duration) -> BenchResult<Value> {
    let begun = Instant::now();
    let reader = |reader: usize| {
        let client = Arc::clone(client);
        tokio::spawn(async move {
            let (mut random, mut latencies) = (Random::new(reader as u64), Latencies::default());
            while begun.elapsed() < reading {
                let asked = Instant::now();
                client.read((random.bits() % rows) as i64).await?;
                latencies.record(asked.elapsed());
            }
            Ok::<_, String>(latencies)
        })
    };
    let readers: Vec<_> = (0..IN_FLIGHT).map(reader).collect();
    let mut latencies = Latencies::default();
    for reader in readers {
        latencies.add(&reader.await??);
    }
    let mut result = latencies.json();
    result["per_second"] = (latencies.count() as f64 / begun.elapsed().as_secs_f64()).into();
    result["in_flight"] = IN_FLIGHT.into();
    Ok(result)
}

/// Writes new rows, kills the server after the time `writing`, and returns the ids of the last rows whose writes the
/// server acknowledged.
async fn write_until_killed(
    server: Server,
    client: &Arc<Cql>,
    rows: u64,
    writing: Duration,
) -> BenchResult<Vec<i64>> {
    let killed = Arc::new(AtomicBool::new(false));
    let writer = |writer: usize| {
        let (client, killed) = (Arc::clone(client), Arc::clone(&killed));
        tokio::spawn(async move {
            let mut acknowledged = Vec::new();
            let ids = (0..).map(|nth| rows as i64 + nth * IN_FLIGHT as i64 + writer as i64);
            for id in ids.take_while(|_| !killed.load(Relaxed)) {
                match client.write(id, id as u64).await {
                    Ok(()) => acknowledged.push(id),
                    Err(_) => tokio::time::sleep(RETRY_DELAY).await,
                }
            }
            acknowledged.split_off(acknowledged.len().saturating_sub(CHECKED_ROWS))
        })
    };
    let writers: Vec<_> = (0..IN_FLIGHT).map(writer).collect();
    tokio::time::sleep(writing).await;
    server.kill()?;
    killed.store(true, Relaxed);
    let mut acknowledged = Vec::new();
    for writer in writers {
        acknowledged.extend(writer.await?);
    }
    if acknowledged.is_empty() {
        Err("no write was acknowledged before the kill".into())
    } else {
        Ok(acknowledged)
    }
}

/// Records the resident memory of a process over time.
struct Memory {
    samples_mb: Arc<Mutex<Vec<u64>>>,
    task: tokio::task::JoinHandle<()>,
}

impl Memory {
    fn watch(pid: u32) -> Memory {
        let samples_mb = Arc::new(Mutex::new(Vec::new()));
        let taken = Arc::clone(&samples_mb);
        let task = tokio::spawn(async move {
            while let Ok(size) = process::size(pid) {
                taken.lock().unwrap_or_else(PoisonError::into_inner).push(size.resident_bytes / 1_000_000);
                tokio::time::sleep(SAMPLE).await;
            }
        });
        Memory { samples_mb, task }
    }

    fn end(self) -> Vec<u64> {
        self.task.abort();
        std::mem::take(&mut self.samples_mb.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Formats the result of [`run`] as a table.
pub fn table(result: &Value) -> String {
    let number = |pointer: &str| result.pointer(pointer).and_then(Value::as_f64).unwrap_or(f64::NAN);
    let budget = number("/budget_bytes");
    let rows = [
        ("first answer after a clean stop, ms", number("/clean/first_answer_ms"), Some(bars::CLEAN_MS)),
        (
            "first answer after kill -9 under load, ms",
            number("/killed/first_answer_ms"),
            Some(bars::KILLED_MS),
        ),
        ("peak resident memory ÷ budget", number("/memory/peak_bytes") / budget, Some(bars::MEMORY_SHARE)),
        ("resident memory ÷ budget, after loading", number("/memory/loaded_bytes") / budget, None),
        (
            "resident memory ÷ budget, after reads",
            number("/memory/read_bytes") / budget,
            Some(bars::MEMORY_SHARE),
        ),
        ("point read p99, 64 in flight, ms", number("/reads/p99_us") / 1000.0, Some(bars::READ_P99_MS)),
        (
            "point read p99 after the restart, ms",
            number("/reads_after_restart/p99_us") / 1000.0,
            Some(bars::READ_P99_MS),
        ),
        ("point read p50, ms", number("/reads/p50_us") / 1000.0, None),
        ("point reads per second", number("/reads/per_second"), None),
        ("rows loaded per second", number("/load/per_second"), None),
        ("write p99, 128 in flight, ms", number("/load/p99_us") / 1000.0, None),
        ("write p99.9, ms", number("/load/p999_us") / 1000.0, None),
        ("writes rejected and repeated", number("/load/refusals"), None),
        ("clean stop, ms", number("/stop_ms"), None),
        (
            "bytes on disk ÷ bytes of values",
            number("/disk_bytes") / (number("/rows") * VALUE_BYTES as f64),
            None,
        ),
        ("acknowledged rows found after the kill", number("/acknowledged_rows_checked"), None),
    ];
    let mut text = format!(
        "{} rows of {VALUE_BYTES} B.\n\n| measurement | result | target |\n|---|--:|---|\n",
        number("/rows")
    );
    for (what, figure, bar) in rows {
        let target = match bar {
            Some(bar) => format!("≤ {bar} {}", verdict(figure <= bar)),
            None => String::new(),
        };
        let shown = if figure < 100.0 { format!("{figure:.2}") } else { format!("{figure:.0}") };
        text.push_str(&format!("| {what} | {shown} | {target} |\n"));
    }
    text
}

/// Returns the disk usage of `folder` and its contents, in bytes.
fn folder_bytes(folder: &std::path::Path) -> BenchResult<u64> {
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn more_rows_than_fit_on_the_disk_are_rejected() {
        let here = std::env::temp_dir();
        assert!(check_free_space(&here, 1).is_ok());
        let error = check_free_space(&here, 1 << 50).unwrap_err().to_string();
        assert!(error.contains("free"), "{error}");
    }

    #[test]
    fn a_missing_result_counts_as_a_missed_target() {
        let result = json!({
            "rows": 10, "budget_bytes": 100, "memory": { "peak_bytes": 105, "read_bytes": 120 },
            "clean": { "first_answer_ms": 3.0 },
        });
        let table = table(&result);
        assert!(table.contains("| first answer after a clean stop, ms | 3.00 | ≤ 2000 pass |"), "{table}");
        assert!(table.contains("| peak resident memory ÷ budget | 1.05 | ≤ 1.1 pass |"), "{table}");
        assert!(
            table.contains("| resident memory ÷ budget, after reads | 1.20 | ≤ 1.1 **missed** |"),
            "{table}"
        );
        assert!(table.contains("kill -9 under load, ms | NaN | ≤ 5000 **missed** |"), "{table}");
    }
}
