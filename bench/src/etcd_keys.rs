//! The suite `etcd-keys`: memory and restart times with a million keys, compared with etcd.
//!
//! ```text
//! put        N keys with values of 256 B, many in flight; then measure resident memory
//! get        N random keys; then measure resident memory
//! restart    after a clean stop, and after kill -9; each time until a new client has read a key
//! ```

use std::{path::Path, sync::Arc, time::Instant};

use serde_json::{Value, json};

use crate::{
    BenchResult,
    etcd_load::{Etcd, VALUE_BYTES},
    holdfast,
    load::{self, Load, Random},
    measured_server::{Server, ServerKind},
    paths, peers, process,
};

/// Number of keys of a full run.
pub const FULL: u64 = 1_000_000;
/// Number of keys of a quick run.
pub const QUICK: u64 = 20_000;

const IN_FLIGHT: usize = 256;

/// Measures each of `kinds` with `keys` keys.
pub async fn run(kinds: &[ServerKind], keys: u64) -> BenchResult<Value> {
    let mut results = Vec::new();
    for &kind in kinds {
        eprintln!("etcd-keys: {}", kind.name());
        let data = paths::data("etcd-keys");
        paths::emptied(&data)?;
        let result = measure(kind, &data, keys).await;
        paths::remove(&data)?;
        results.push(result?);
    }
    Ok(results.into())
}

async fn measure(kind: ServerKind, data: &Path, keys: u64) -> BenchResult<Value> {
    let server = start(kind, data).await?;
    let client = Arc::new(Etcd::connect(&server, IN_FLIGHT).await?);
    let (began, writer) = (Instant::now(), client.clone());
    let put = move |_, item| {
        let client = writer.clone();
        async move { client.fill(item).await }
    };
    load::each(keys, IN_FLIGHT, put).await?;
    let put_seconds = began.elapsed().as_secs_f64();
    let written = process::size(server.pid())?;
    let get = move |worker, nth| {
        let client = client.clone();
        async move { client.get(worker, Random::new(nth).bits() % keys).await }
    };
    load::each(keys, IN_FLIGHT, get).await?;
    let read = process::size(server.pid())?;
    server.stop().await?;

    let (server, clean_ms) = restart(kind, data, keys).await?;
    server.kill()?;
    let (server, killed_ms) = restart(kind, data, keys).await?;
    server.stop().await?;
    Ok(json!({
        "server": kind.name(),
        "keys": keys,
        "bytes": VALUE_BYTES,
        "puts_per_second": keys as f64 / put_seconds,
        "resident_bytes_written": written.resident_bytes,
        "resident_bytes_read": read.resident_bytes,
        "peak_bytes": read.peak_bytes,
        "first_answer_after_stop_ms": clean_ms,
        "first_answer_after_kill_ms": killed_ms,
    }))
}

async fn start(kind: ServerKind, data: &Path) -> BenchResult<Server> {
    let mut server = match kind {
        ServerKind::Etcd => peers::etcd::start_on(data.to_owned()).await?,
        _ => holdfast::start_on(data.to_owned(), &[]).await?,
    };
    server.keep_data();
    Ok(server)
}

/// Starts the server on its existing data. Returns the time until a new client has read a key, in milliseconds.
async fn restart(kind: ServerKind, data: &Path, keys: u64) -> BenchResult<(Server, f64)> {
    let server = start(kind, data).await?;
    let ready = Instant::now();
    Etcd::connect(&server, 1).await?.get(0, keys / 2).await?;
    let took_ms = server.ready_after_ms + ready.elapsed().as_secs_f64() * 1000.0;
    Ok((server, took_ms))
}

/// Formats the result of [`run`] as a table.
pub fn table(result: &Value) -> String {
    let mut text = String::from(
        "| server | keys | puts/s | resident MB after the puts | after as many random gets \
         | first answer after a clean stop, ms | after kill -9, ms |\n|---|--:|--:|--:|--:|--:|--:|\n",
    );
    for row in result.as_array().into_iter().flatten() {
        let number = |name: &str| row[name].as_f64().unwrap_or(f64::NAN);
        text.push_str(&format!(
            "| {} | {} | {:.0} | {:.0} | {:.0} | {:.0} | {:.0} |\n",
            row["server"].as_str().unwrap_or_default(),
            row["keys"],
            number("puts_per_second"),
            number("resident_bytes_written") / 1e6,
            number("resident_bytes_read") / 1e6,
            number("first_answer_after_stop_ms"),
            number("first_answer_after_kill_ms"),
        ));
    }
    text
}
