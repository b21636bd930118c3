//! The suite `zookeeper-znodes`: memory and restart times with a million znodes.
//!
//! ```text
//! create     N znodes of 256 B, many in flight; then measure resident memory
//! read       N random znodes; then measure resident memory
//! restart    after a clean stop, and after kill -9; each time until a new client has read a znode
//! ```

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Instant,
};

use serde_json::{Value, json};
use zookeeper_client::{Acls, Client, CreateMode};

use crate::{
    BenchResult, holdfast,
    load::{self, Random, Values},
    measured_server::Server,
    paths, process,
    report::verdict,
    zookeeper_load::VALUE_BYTES,
};

/// Number of znodes of a full run.
pub const FULL: u64 = 1_000_000;
/// Number of znodes of a quick run.
pub const QUICK: u64 = 20_000;

const IN_FLIGHT: usize = 256;
const CONNECTIONS: usize = 16;
/// Number of znodes with the same parent. A parent with a million children would be a different benchmark.
const SIBLINGS: u64 = 10_000;

/// Target for the resident memory with a million znodes, in MB.
const RESIDENT_MB_BAR: f64 = 600.0;
/// Target for the time from the start of the process until a client has read a znode, in milliseconds.
const RESTART_MS_BAR: f64 = 2000.0;

fn path(item: u64) -> String {
    format!("/folder-{}/{item:07}", item / SIBLINGS)
}

/// Connected clients.
struct Clients(Vec<Client>);

impl Clients {
    async fn connect(server: &Server, count: usize) -> BenchResult<Clients> {
        let address = server.addresses.zookeeper.ok_or("this server does not support ZooKeeper")?.to_string();
        let mut clients = Vec::new();
        for _ in 0..count {
            clients.push(Client::connect(&address).await?);
        }
        Ok(Clients(clients))
    }

    fn of(&self, worker: usize) -> &Client {
        &self.0[worker % self.0.len()]
    }

    async fn read(&self, worker: usize, item: u64) -> Result<(), String> {
        let (data, _) = self.of(worker).get_data(&path(item)).await.map_err(|error| error.to_string())?;
        if data.len() == VALUE_BYTES { Ok(()) } else { Err(format!("znode {item} has {} bytes", data.len())) }
    }
}

/// Creates `znodes` znodes, reads the same number of random znodes, and restarts the server twice. The data is removed
/// afterwards.
pub async fn run(znodes: u64) -> BenchResult<Value> {
    let data = paths::data("znodes");
    paths::emptied(&data)?;
    let result = measure(&data, znodes).await;
    paths::remove(&data)?;
    result
}

async fn measure(data: &Path, znodes: u64) -> BenchResult<Value> {
    let server = start(data).await?;
    let clients = Arc::new(Clients::connect(&server, CONNECTIONS).await?);
    let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
    for folder in 0..znodes.div_ceil(SIBLINGS) {
        clients.of(0).create(&format!("/folder-{folder}"), b"", &options).await?;
    }
    let (begun, values) = (Instant::now(), Arc::new(Values::new()));
    let makers = clients.clone();
    let make = move |worker, item: u64| {
        let (clients, values) = (makers.clone(), values.clone());
        async move {
            let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
            let value = values.value(item.rotate_left(40), VALUE_BYTES);
            let made = clients.of(worker).create(&path(item), value, &options).await;
            made.map(drop).map_err(|error| error.to_string())
        }
    };
    load::each(znodes, IN_FLIGHT, make).await?;
    let create_seconds = begun.elapsed().as_secs_f64();
    let made = process::size(server.pid())?;
    let readers = clients.clone();
    let read = move |worker, nth: u64| {
        let clients = readers.clone();
        async move { clients.read(worker, Random::new(nth).bits() % znodes).await }
    };
    load::each(znodes, IN_FLIGHT, read).await?;
    let size = process::size(server.pid())?;
    drop(clients);
    server.stop().await?;

    let (server, clean_ms) = restart(data, znodes).await?;
    server.kill()?;
    let (server, killed_ms) = restart(data, znodes).await?;
    server.stop().await?;
    Ok(json!({
        "znodes": znodes,
        "bytes": VALUE_BYTES,
        "created_per_second": znodes as f64 / create_seconds,
        "resident_bytes_made": made.resident_bytes,
        "resident_bytes_read": size.resident_bytes,
        "peak_bytes": size.peak_bytes,
        "first_answer_after_stop_ms": clean_ms,
        "first_answer_after_kill_ms": killed_ms,
    }))
}

async fn start(data: &Path) -> BenchResult<Server> {
    let mut server = holdfast::start_on(PathBuf::from(data), &[]).await?;
    server.keep_data();
    Ok(server)
}

/// Starts the server on its existing data. Returns the time until a new client has read a znode, in milliseconds.
async fn restart(data: &Path, znodes: u64) -> BenchResult<(Server, f64)> {
    let server = start(data).await?;
    let ready = Instant::now();
    Clients::connect(&server, 1).await?.read(0, znodes / 2).await?;
    let took_ms = server.ready_after_ms + ready.elapsed().as_secs_f64() * 1000.0;
    Ok((server, took_ms))
}

/// Formats the result of [`run`] as a table.
pub fn table(result: &Value) -> String {
    let number = |name: &str| result[name].as_f64().unwrap_or(f64::NAN);
    let (made, read) = (number("resident_bytes_made") / 1e6, number("resident_bytes_read") / 1e6);
    let (clean, killed) = (number("first_answer_after_stop_ms"), number("first_answer_after_kill_ms"));
    format!(
        "{} znodes of {} B, created at {:.0} per second.\n\n\
         | measurement | result | target |\n|---|--:|---|\n\
         | resident MB after creating them | {made:.0} | ≤ 600 {} |\n\
         | resident MB after reading as many at random | {read:.0} | ≤ 600 {} |\n\
         | first answer after a clean stop, ms | {clean:.0} | ≤ 2000 {} |\n\
         | first answer after kill -9, ms | {killed:.0} | ≤ 2000 {} |\n",
        result["znodes"],
        result["bytes"],
        number("created_per_second"),
        verdict(made <= RESIDENT_MB_BAR),
        verdict(read <= RESIDENT_MB_BAR),
        verdict(clean <= RESTART_MS_BAR),
        verdict(killed <= RESTART_MS_BAR),
    )
}
