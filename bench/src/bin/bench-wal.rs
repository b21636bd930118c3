//! Measures group commit: durable appends to the write-ahead log, compared with bare writes and syncs.
//!
//! `bench-wal DIR [ROUNDS]` creates a log in the new directory DIR/bench-wal and runs 20 rounds, or ROUNDS. Each round
//! has these phases:
//!
//! 1. One thread repeatedly writes 256 bytes and syncs: first in a file that is only allocated, like a log segment
//!    (`fallocate`), then in a file that has been filled with data.
//! 2. One task repeatedly appends 256 bytes and waits until they are durable.
//! 3. 32 tasks do the same, on a runtime with one thread and on one with two threads.
//!
//! The appends of a round are compared with the bare writes of the same round, and the median of these ratios is the
//! result. A disk whose speed changes over time therefore affects both sides equally.
//!
//! Targets: one task reaches 0.8 of the rate of bare writes, and 32 tasks reach 0.6 × 32 ÷ (median time of a bare
//! sync). The faster of the two files counts. The table goes to standard error, and JSON to standard output.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use bench::BenchResult;
use core_types::{Error, Lsn, StreamId};
use runtime::{Clock, Disk, Entropy};
use serde_json::json;
use tokio::sync::oneshot;
use wal::{Log, LogSettings, LogWriter};

/// Content of each append.
const RECORD: [u8; 256] = [7; 256];
const PHASE: Duration = Duration::from_millis(300);
/// Maximum number of bare writes in a phase, which limits the size of the file.
const BARE_SYNCS: usize = 4000;
/// Target for 32 tasks: ratio of their appends per second to 32 ÷ (median time of a bare sync).
const BAR_MANY: f64 = 0.6;
/// Target for one task: ratio of its appends per second to bare writes per second.
const BAR_ONE: f64 = 0.8;

/// Results of a phase with bare writes.
struct Bare {
    /// Synced writes per second.
    rate: f64,
    /// Median time of a sync, in microseconds. The preceding write is not included.
    sync_p50_us: f64,
}

/// Results of a phase with appends.
struct Appends {
    rate: f64,
    per_batch: f64,
}

fn main() -> BenchResult<()> {
    let mut arguments = std::env::args().skip(1);
    let directory = arguments.next().ok_or("usage: bench-wal DIR [ROUNDS]")?;
    let rounds: usize = arguments.next().map_or(Ok(20), |rounds| rounds.parse())?;
    let root = std::path::Path::new(&directory).join("bench-wal");
    let disk = Disk::real(&root)?;
    let measured = measure(&disk, rounds);
    std::fs::remove_dir_all(&root)?;
    measured
}

/// Phases with appends: name, number of tasks, number of threads, target.
const PHASES: [(&str, usize, usize, f64); 3] = [
    ("1 task", 1, 1, BAR_ONE),
    ("32 tasks, 1 thread", 32, 1, BAR_MANY),
    ("32 tasks, 2 threads", 32, 2, BAR_MANY),
];

/// Results of a round. Each phase with appends is stored with the highest possible rate, which the bare writes
/// determine.
struct Round {
    allocated: Bare,
    written: Bare,
    phases: Vec<(Appends, f64)>,
}

fn round(disk: &Disk) -> BenchResult<Round> {
    let (allocated, written) = (bare(disk, false)?, bare(disk, true)?);
    let sync_p50_us = allocated.sync_p50_us.min(written.sync_p50_us);
    let mut phases = Vec::new();
    for (_, tasks, threads, _) in PHASES {
        let ideal = match tasks {
            1 => allocated.rate.max(written.rate),
            _ => tasks as f64 * 1e6 / sync_p50_us,
        };
        phases.push((append(disk, tasks, threads)?, ideal));
    }
    Ok(Round { allocated, written, phases })
}

fn measure(disk: &Disk, rounds: usize) -> BenchResult<()> {
    let rounds = (0..rounds).map(|_| round(disk)).collect::<BenchResult<Vec<_>>>()?;
    let bare = |name: &str, of: fn(&Round) -> &Bare| {
        let rate = median(rounds.iter().map(|round| of(round).rate));
        let sync_p50_us = median(rounds.iter().map(|round| of(round).sync_p50_us));
        eprintln!("{name:<19} {rate:>7.0}/s  sync p50 {sync_p50_us:.0} us");
        json!({ "per_second": rate, "sync_p50_us": sync_p50_us })
    };
    let (allocated, written) =
        (bare("bare, fallocated", |r| &r.allocated), bare("bare, written", |r| &r.written));
    let mut results = Vec::new();
    for (index, (name, _, _, bar)) in PHASES.into_iter().enumerate() {
        let of =
            |what: fn(&(Appends, f64)) -> f64| median(rounds.iter().map(|round| what(&round.phases[index])));
        let rate = of(|(appends, _)| appends.rate);
        let per_batch = of(|(appends, _)| appends.per_batch);
        let ratio = of(|(appends, ideal)| appends.rate / ideal);
        let verdict = if ratio >= bar { "met" } else { "MISSED" };
        eprintln!(
            "{name:<19} {rate:>7.0}/s  {per_batch:>4.1} per batch  {ratio:.2} of the possible rate, target {bar}: {verdict}"
        );
        results.push(json!({
            "name": name, "appends_per_second": rate, "appends_per_batch": per_batch,
            "ratio": ratio, "bar": bar, "met": ratio >= bar,
        }));
    }
    println!(
        "{:#}",
        json!({
            "record_bytes": RECORD.len(), "rounds": rounds.len(), "cores": runtime::task::cores(),
            "bare_fallocated": allocated, "bare_written": written, "appends": results,
        })
    );
    Ok(())
}

/// Measures repeated writes and syncs in a new file. If `written` is true, the file is filled with data first.
fn bare(disk: &Disk, written: bool) -> BenchResult<Bare> {
    let file = disk.create("bare", (RECORD.len() * BARE_SYNCS) as u64)?;
    if written {
        file.write_at(&vec![1; RECORD.len() * BARE_SYNCS], 0)?;
    }
    file.sync_data()?;
    let mut syncs = Vec::with_capacity(BARE_SYNCS);
    let begun = Instant::now();
    while begun.elapsed() < PHASE && syncs.len() < BARE_SYNCS {
        file.write_at(&RECORD, (syncs.len() * RECORD.len()) as u64)?;
        let sync = Instant::now();
        file.sync_data()?;
        syncs.push(sync.elapsed().as_secs_f64() * 1e6);
    }
    let rate = syncs.len() as f64 / begun.elapsed().as_secs_f64();
    disk.remove("bare")?;
    disk.sync_folder("")?;
    Ok(Bare { rate, sync_p50_us: median(syncs) })
}

/// Measures `tasks` concurrent tasks that append to the log, on a runtime with `threads` threads.
fn append(disk: &Disk, tasks: usize, threads: usize) -> BenchResult<Appends> {
    let log = Log::open(disk.clone(), LogSettings::default(), &Entropy::real(), &mut |_, _, _| Ok(()))?;
    let writer = LogWriter::start(log, Clock::real())?;
    let before = writer.stats();
    let (stop, done) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let runtime = runtime::task::runtime(threads)?;
    let begun = Instant::now();
    let running: Vec<_> = (0..tasks)
        .map(|task| {
            runtime.spawn(appender(writer.clone(), StreamId(task as u64), stop.clone(), done.clone()))
        })
        .collect();
    std::thread::sleep(PHASE);
    let (count, took) = (done.load(Ordering::Relaxed), begun.elapsed());
    let stats = writer.stats();
    stop.store(true, Ordering::Relaxed);
    for task in running {
        runtime.block_on(task)??;
    }
    for task in 0..tasks {
        writer.trim(StreamId(task as u64), Lsn(u64::MAX));
    }
    writer.close()?;
    let batches = (stats.batches - before.batches).max(1);
    Ok(Appends { rate: count as f64 / took.as_secs_f64(), per_batch: count as f64 / batches as f64 })
}

async fn appender(
    writer: LogWriter,
    stream: StreamId,
    stop: Arc<AtomicBool>,
    done: Arc<AtomicU64>,
) -> Result<(), Error> {
    while !stop.load(Ordering::Relaxed) {
        let (sender, receiver) = oneshot::channel();
        let on_durable = move |outcome: Result<Lsn, Error>| {
            // Sending fails only if the receiver is gone, which does not happen here.
            let _ = sender.send(outcome);
        };
        writer.append(stream, &RECORD, Box::new(on_durable))?;
        receiver.await.map_err(|_| Error::bug("an append was never completed"))??;
        done.fetch_add(1, Ordering::Relaxed);
    }
    Ok(())
}

fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_unstable_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(0.0)
}
