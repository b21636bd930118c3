//! The suite `cql-outage`: one of three servers that store every row is killed and started again, compared with
//! Cassandra.
//!
//! ```text
//! write      new rows of 1 KB at a constant rate, at LOCAL_QUORUM, until the check
//! kill -9    one server, and start it again after the outage; measure the time until it has answered a read
//! read       the rows that it has missed, from its own replica, until it has all of them
//! check      the same rows again while the other servers are paused, so that no other replica can answer
//! ```
//!
//! The rows that a server has missed are those whose writes began after its end and were acknowledged before its first
//! answer. Later writes may also reach it late, but they are not awaited, because the load never ends.

mod own_replica;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use crate::{
    BenchResult,
    cluster::{self, NodeLaunch},
    constant_load::ConstantLoad,
    cql_load::Cql,
    holdfast,
    load::Load,
    measured_server::{Server, ServerKind},
    options::{Options, Suite},
    peers::cassandra::{self, CassandraNode},
    process,
};
use own_replica::OwnReplica;

/// Time for which the load runs before the outage. A JVM compiles most of its code in this time.
const WARM_UP: Duration = Duration::from_secs(120);
/// The same time in a quick run.
const QUICK_WARM_UP: Duration = Duration::from_secs(4);
/// Keeps Cassandra from also asking another replica if the first one is slow. Holdfast never does this.
const ONE_REPLICA_PER_READ: &str = "ALTER TABLE bench.items WITH speculative_retry = 'NEVER'";

/// Measures the selected servers, with one outage in each round.
pub async fn run(options: &Options) -> BenchResult<Value> {
    let outage = Duration::from_secs(options.outage_seconds);
    let warm_up = if options.quick { QUICK_WARM_UP } else { WARM_UP };
    let mut results = Vec::new();
    for _ in 0..options.rounds_of(Suite::CqlOutage) {
        for kind in options.servers_of(Suite::CqlOutage) {
            eprintln!("cql-outage: {}", kind.name());
            let result = measure(kind, warm_up, outage).await?;
            eprintln!("{result}");
            results.push(result);
        }
    }
    Ok(results.into())
}

async fn measure(kind: ServerKind, warm_up: Duration, outage: Duration) -> BenchResult<Value> {
    let nodes = Nodes::prepare(kind)?;
    let mut servers = nodes.start().await?;
    let client = Cql::connect(&servers, 1).await?;
    client.session.query_unpaged(ONE_REPLICA_PER_READ, ()).await?;
    let client = Arc::new(client);
    let load = ConstantLoad::start(move |row| {
        let client = Arc::clone(&client);
        async move { client.fill(row).await }
    });
    // The processor time of the load alone is measured in the second half, when a JVM compiles less.
    tokio::time::sleep(warm_up / 2).await;
    let halfway = servers.used()?.cpu;
    tokio::time::sleep(warm_up / 2).await;
    let usual_cpu = servers.used()?.cpu.since(halfway);

    let mut failing = servers.others.pop().ok_or("a cluster must have three servers")?;
    failing.keep_data();
    let killed = Instant::now();
    failing.kill()?;
    let ended = Instant::now();
    tokio::time::sleep(outage).await;

    let cpu_before = servers.used()?.cpu;
    let started = Instant::now();
    let returned = nodes.start_last().await?;
    let replica = OwnReplica::connect(&returned).await?;
    replica.missing(&[0]).await?;
    let answered = Instant::now();
    servers.others.push(returned);

    let missed = load.rows(ended, answered);
    if missed.is_empty() {
        return Err("no write was acknowledged during the outage".into());
    }
    let last_missing = replica.wait_for(&missed).await?.unwrap_or(started);
    let complete = Instant::now();
    let cpu = servers.used()?.cpu.since(cpu_before);
    let seconds = |until: Instant| until.duration_since(started).as_secs_f64();
    let result = json!({
        "server": kind.name(),
        "outage_seconds": outage.as_secs(),
        "missed_rows": missed.len(),
        "first_answer_seconds": seconds(answered),
        "last_missing_seconds": seconds(last_missing),
        "complete_seconds": seconds(complete),
        "cpu_seconds": cpu.total_us() as f64 / 1e6,
        "usual_cpu_share": usual_cpu.total_us() as f64 / 1e6 / (warm_up / 2).as_secs_f64(),
        "after_kill": load.summary(killed, started),
        "after_start": load.summary(started, complete),
    });

    drop(load);
    for server in std::iter::once(&servers).chain(&servers.others[..1]) {
        process::signal(server.pid(), "STOP")?;
    }
    let checked = replica.wait_for(&missed).await;
    checked.map_err(|error| format!("without the other servers, the returned one is incomplete: {error}"))?;
    // Dropping the servers kills them. Paused servers could not stop by themselves.
    Ok(result)
}

/// Command lines and data folders of three servers.
enum Nodes {
    Holdfast(Vec<NodeLaunch>),
    Cassandra(Vec<CassandraNode>),
}

impl Nodes {
    fn prepare(kind: ServerKind) -> BenchResult<Nodes> {
        if kind.is_ours() {
            Ok(Nodes::Holdfast(cluster::plans(holdfast::binary(), &[])?))
        } else {
            Ok(Nodes::Cassandra(cassandra::three_nodes(cassandra::OWN_REPLICA_FIRST)?))
        }
    }

    async fn start(&self) -> BenchResult<Server> {
        let servers = match self {
            Nodes::Holdfast(nodes) => cluster::start(nodes).await?,
            Nodes::Cassandra(nodes) => cassandra::start_cluster(nodes).await?,
        };
        Ok(cluster::joined(servers))
    }

    /// Starts the last server again, with the data in its folder.
    async fn start_last(&self) -> BenchResult<Server> {
        let last = cluster::NODES - 1;
        match self {
            Nodes::Holdfast(nodes) => nodes[last].start().await,
            Nodes::Cassandra(nodes) => nodes[last].start().await,
        }
    }
}

/// Formats the result of [`run`] as a table.
pub fn table(result: &Value) -> String {
    let mut text = String::from(
        "| server | outage s | rows missed | first answer after s | complete after s | CPU s of all servers until then \
         | usual CPU s in that time | errors: after the kill, after the start | longest time without a write ms \
         | slowest write ms |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n",
    );
    for outage in result.as_array().into_iter().flatten() {
        let number = |name: &str| outage[name].as_f64().unwrap_or(f64::NAN);
        let both = |name: &str| {
            let in_phase = |phase: &str| outage[phase][name].as_f64().unwrap_or(f64::NAN);
            format!("{:.0}, {:.0}", in_phase("after_kill"), in_phase("after_start"))
        };
        text.push_str(&format!(
            "| {} | {} | {} | {:.1} | **{:.1}** (> {:.1}) | {:.1} | {:.1} | {} | {} | {} |\n",
            outage["server"].as_str().unwrap_or_default(),
            outage["outage_seconds"],
            outage["missed_rows"],
            number("first_answer_seconds"),
            number("complete_seconds"),
            number("last_missing_seconds"),
            number("cpu_seconds"),
            number("usual_cpu_share") * number("complete_seconds"),
            both("errors"),
            both("longest_pause_ms"),
            both("longest_wait_ms"),
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_shows_the_range_in_which_the_server_was_complete() {
        let result = json!([{
            "server": "holdfast-three",
            "outage_seconds": 60,
            "missed_rows": 30_100,
            "first_answer_seconds": 0.3,
            "last_missing_seconds": 1.5,
            "complete_seconds": 2.0,
            "cpu_seconds": 3.0,
            "usual_cpu_share": 0.5,
            "after_kill": { "errors": 3, "longest_pause_ms": 12.4, "longest_wait_ms": 40.0 },
            "after_start": { "errors": 0, "longest_pause_ms": 5.0, "longest_wait_ms": 7.0 },
        }]);
        let row = "| 60 | 30100 | 0.3 | **2.0** (> 1.5) | 3.0 | 1.0 | 3, 0 | 12, 5 | 40, 7 |\n";
        let table = table(&result);
        assert!(table.ends_with(row), "{table}");
    }
}
