//! Measures several servers in turn under the same load, so that disturbances of the machine affect all of them.
//!
//! All servers keep running between their turns. A restarted JVM would spend its turn compiling. Servers that are not
//! being measured are paused with SIGSTOP, so that their compactions do not slow down the measured server. Each round
//! begins with a different server.

use std::time::Duration;

use crate::{
    BenchResult, fsync,
    load::{LoadPoint, Work, Workload},
    measured_server::{Server, ServerKind},
    options::{Options, Suite},
    page_cache::{self, Eviction},
    paths, process,
    results::Measurement,
};

/// Delay between resuming a server and the first request. In this time, the server handles the timers that expired
/// during the pause.
const SETTLE: Duration = Duration::from_millis(500);
/// Delay between the end of a load and pausing the server, so that client sessions can close.
const CLOSE: Duration = Duration::from_millis(200);

/// Factor by which the throughput of a warm-up window must exceed the best earlier throughput to count as an
/// improvement.
const WARM_UP_GAIN: f64 = 1.02;
/// Number of consecutive warm-up windows without an improvement after which the warm-up ends.
const WARM_UP_WINDOWS_WITHOUT_GAIN: u32 = 4;
/// Maximum number of warm-up windows.
const WARM_UP_WINDOWS_MAX: u32 = 40;

/// Number of concurrent delete requests that remove the data created by a measurement.
const CLEANERS: usize = 64;

/// Starts the servers of `loads`, measures each under its own loads, and stops them.
///
/// A *turn* is one measurement of one server. Each round has [`Suite::turns`] turns for each load at full speed.
/// A load with a fixed rate runs only once, in the last round.
pub async fn take<L: Workload>(
    suite: Suite,
    loads: &[(ServerKind, LoadPoint)],
    options: &Options,
) -> BenchResult<Vec<Measurement>> {
    if loads.is_empty() {
        return Err("--servers names no server of this suite".into());
    }
    let mut servers = Vec::new();
    for kind in distinct(loads.iter().map(|load| load.0)) {
        eprintln!("starting {}, writing its data set, warming up", kind.name());
        let server = kind.start().await?;
        let own = loads.iter().filter(|load| load.0 == kind).map(|load| load.1);
        prepare::<L>(&server, &distinct(own), options).await?;
        server.pause()?;
        servers.push(server);
    }
    if options.pin {
        // Servers are pinned after their start, because a JVM that starts on one core chooses a different garbage
        // collector.
        for server in &servers {
            process::pin(server.pid(), "0")?;
        }
        process::pin(std::process::id(), "1")?;
    }
    let mut runs = Vec::new();
    let rounds = options.rounds_of(suite);
    let turns = if options.quick { 1 } else { suite.turns() };
    let warm_up = Duration::from_secs(options.warm_up_seconds.div_ceil(turns));
    for round in 0..rounds {
        if round > 0 {
            servers.rotate_left(1);
        }
        for cell in distinct(loads.iter().map(|load| load.1)) {
            let (count, seconds) = match cell.per_second {
                None => (turns, options.seconds.div_ceil(turns)),
                Some(_) => (u64::from(round + 1 == rounds), options.seconds.div_ceil(2)),
            };
            for server in (0..count).flat_map(|_| &servers).filter(|it| loads.contains(&(it.kind, cell))) {
                let run = turn::<L>(server, cell, round, (warm_up, Duration::from_secs(seconds))).await;
                let run = run.map_err(|error| format!("{error}\n{}", server.last_output()))?;
                eprintln!("{}", run.line());
                runs.push(run);
            }
        }
    }
    if options.pin {
        process::pin(std::process::id(), &format!("0-{}", process::cores() - 1))?;
    }
    for server in servers {
        server.stop().await?;
    }
    Ok(runs)
}

fn distinct<T: PartialEq>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for one in all {
        if !found.contains(&one) {
            found.push(one);
        }
    }
    found
}

/// Writes the data set, then warms up the server with each kind of operation, at the highest concurrency.
async fn prepare<L: Workload>(server: &Server, cells: &[LoadPoint], options: &Options) -> BenchResult<()> {
    let max_in_flight = cells.iter().map(|cell| cell.in_flight).max().unwrap_or(1);
    L::open(server, max_in_flight).await?.prepare(max_in_flight).await?;
    let is_highest = |cell: &&LoadPoint| {
        cells.iter().all(|other| other.work != cell.work || other.in_flight <= cell.in_flight)
    };
    for &cell in cells.iter().filter(|cell| cell.per_second.is_none()).filter(is_highest) {
        warm_up::<L>(server, cell, options).await?;
    }
    tokio::time::sleep(CLOSE).await;
    Ok(())
}

/// Applies the load until the server no longer gets faster. A JVM compiles and recompiles its code for minutes. Without
/// the warm-up, its first measurements would be several times worse than those after a day of operation.
async fn warm_up<L: Workload>(server: &Server, cell: LoadPoint, options: &Options) -> BenchResult<()> {
    let window = Duration::from_secs(options.first_warm_up_seconds);
    let (mut best, mut windows_without_gain) = (0.0, 0);
    for _ in 0..WARM_UP_WINDOWS_MAX {
        let client = L::open(server, cell.in_flight).await?;
        let sample = client.apply(server, cell, Duration::ZERO, window).await?;
        client.finish(CLEANERS).await?;
        let rate = sample.operations as f64 / sample.seconds;
        windows_without_gain = if rate > best * WARM_UP_GAIN { 0 } else { windows_without_gain + 1 };
        best = rate.max(best);
        if !server.kind.has_jvm() || options.quick || windows_without_gain == WARM_UP_WINDOWS_WITHOUT_GAIN {
            break;
        }
    }
    eprintln!("{}: {} is warm at {best:.0} operations/s", cell.work.name(), server.kind.name());
    Ok(())
}

async fn turn<L: Workload>(
    server: &Server,
    cell: LoadPoint,
    round: usize,
    (warm_up, measured): (Duration, Duration),
) -> BenchResult<Measurement> {
    // The previous server may have left gigabytes that the kernel has not written yet.
    page_cache::write_back()?;
    let fdatasync_p50_us = fsync::p50_us(&paths::root().join("target/bench"))?;
    server.resume()?;
    tokio::time::sleep(SETTLE).await;
    let client = L::open(server, cell.in_flight).await?;
    let eviction = (cell.work == Work::ReadCold).then(|| Eviction::start(server.data()));
    let sample = client.apply(server, cell, warm_up, measured).await?;
    drop(eviction);
    let size = process::size(server.pid())?;
    client.finish(CLEANERS).await?;
    tokio::time::sleep(CLOSE).await;
    server.pause()?;
    Ok(Measurement { server: server.kind, cell, round, sample, size, fdatasync_p50_us })
}
