//! The suite `cql-moves`: rows move to new nodes.
//!
//! ```text
//! grow       one node with 100 small tables gets two others; measure the time until QUORUM works
//! join       one node has many rows of 1 KB, and a second one gets a copy of all of them
//! replace    the second node is killed, and a new one takes its place
//! unpaced    the same again, with `tables.move_percent=100`
//! ```
//!
//! While the large table moves, a client reads and writes random rows at a constant rate. It uses the level ONE, because
//! the table has only two copies: with three, loading the rows would take a quarter of an hour on two cores.

use std::{
    fs::File,
    io::Write,
    net::SocketAddr,
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use scylla::statement::{Consistency, unprepared::Statement};
use serde_json::{Value, json};

use crate::{
    BenchResult,
    constant_load::ConstantLoad,
    cql_load::{Cql, VALUE_BYTES, session_builder},
    holdfast,
    load::Load,
    many_rows,
    measured_server::{Server, ServerKind, free_port, loopback},
    paths,
};

/// Number of small tables.
const TABLES: usize = 100;
/// Time for which the client's latency is measured before each move.
const BASELINE: Duration = Duration::from_secs(10);
/// Maximum time for a move.
const MOVE_LIMIT: Duration = Duration::from_secs(3600);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Size of the file with which the speed of the disk is measured, in MiB.
const DISK_TEST_MIB: usize = 1024;

/// Measures all moves. The large table has this number of rows.
pub async fn run(rows: u64) -> BenchResult<Value> {
    let mut growths = Vec::new();
    for rows_per_table in [1, 1_000] {
        growths.push(grow(rows_per_table).await?);
    }
    let (disk, moves) = (disk_bytes_per_second()?, move_large_table(rows).await?);
    Ok(json!({ "growths": growths, "disk_bytes_per_second": disk, "moves": moves }))
}

/// Starts the nodes of one cluster.
struct Launcher {
    /// Port for CQL. Drivers assume that all nodes have the same one, so the nodes have different IP addresses.
    cql_port: u16,
    /// Address at which other nodes reach the first one.
    first: SocketAddr,
    token: String,
}

impl Launcher {
    fn new() -> BenchResult<Launcher> {
        let output = Command::new(holdfast::binary()).args(["token", "--new"]).output()?;
        let token = String::from_utf8(output.stdout)?.trim().to_owned();
        Ok(Launcher { cql_port: free_port()?, first: loopback(free_port()?), token })
    }

    /// Starts the node with this number in an empty folder. Node 1 creates the cluster.
    async fn start(&self, number: u64, more: &[&str]) -> BenchResult<Server> {
        let data = paths::data(&format!("moves-{number}"));
        paths::emptied(&data)?;
        let node = format!("node={}", if number == 1 { self.first } else { loopback(0) });
        let (cql, join) = (format!("cql=127.0.0.{number}:{}", self.cql_port), self.first.to_string());
        let arguments = ["--listen", &node, "--listen", &cql, "--join", &join, "--token", &self.token];
        let arguments: Vec<String> = arguments.iter().chain(more).map(|text| (*text).to_owned()).collect();
        holdfast::start_with(ServerKind::Holdfast, holdfast::binary(), data, &arguments).await
    }
}

fn create_keyspace(copies: u32) -> String {
    format!(
        "CREATE KEYSPACE bench WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {copies}}}"
    )
}

/// Grows a cluster with small tables from one node to three.
async fn grow(rows_per_table: usize) -> BenchResult<Value> {
    eprintln!("cql-moves: {TABLES} tables of {rows_per_table} rows");
    let launcher = Launcher::new()?;
    let first = launcher.start(1, &[]).await?;
    let session = Box::pin(session_builder(&first)?.fetch_schema_metadata(false).build()).await?;
    let at = |level, text: String| {
        let mut statement = Statement::new(text);
        statement.set_consistency(level);
        session.query_unpaged(statement, ())
    };
    at(Consistency::One, create_keyspace(3)).await?;
    for table in 0..TABLES {
        at(Consistency::One, format!("CREATE TABLE bench.t{table} (id int PRIMARY KEY, v text)")).await?;
        let insert =
            |row| format!("INSERT INTO bench.t{table} (id, v) VALUES ({}, 'v');", row * TABLES + table);
        for first_row in (0..rows_per_table).step_by(100) {
            let inserts: String = (first_row..rows_per_table.min(first_row + 100)).map(insert).collect();
            at(Consistency::One, format!("BEGIN UNLOGGED BATCH {inserts} APPLY BATCH")).await?;
        }
    }
    let began = Instant::now();
    let (second, third) = tokio::join!(launcher.start(2, &[]), launcher.start(3, &[]));
    let (_second, third) = (second?, third?);
    while at(Consistency::Quorum, "INSERT INTO bench.t0 (id) VALUES (0)".to_owned()).await.is_err() {
        pause(began).await?;
    }
    let quorum_seconds = began.elapsed().as_secs_f64();
    wait_for_copies(&third, began).await?;
    let healthy_seconds = began.elapsed().as_secs_f64();
    Ok(
        json!({ "rows_per_table": rows_per_table, "quorum_seconds": quorum_seconds, "healthy_seconds": healthy_seconds }),
    )
}

/// Loads a large table into one node, and copies it to three other nodes, one after the other.
async fn move_large_table(rows: u64) -> BenchResult<Vec<Value>> {
    let launcher = Launcher::new()?;
    let first = launcher.start(1, &[]).await?;
    many_rows::check_free_space(&paths::data("moves-1"), 2 * rows)?;
    Box::pin(session_builder(&first)?.build()).await?.query_unpaged(create_keyspace(2), ()).await?;
    let mut client = Cql::connect(&first, 1).await?;
    client.set_level(Consistency::One);
    let client = Arc::new(client);
    eprintln!("cql-moves: loading {rows} rows");
    many_rows::load(&client, rows).await?;
    let http = first.addresses.http.ok_or("the node has no HTTP API")?;
    let (mut results, mut previous): (_, Option<Server>) = (Vec::new(), None);
    for (number, step, percent) in [(2, "join", 50), (3, "replace", 50), (4, "replace", 100)] {
        let replaced = (number - 1).to_string();
        let flags = if previous.is_some() { vec!["--replace", &replaced] } else { Vec::new() };
        previous.take().map(Server::kill).transpose()?;
        holdfast::post(http, &format!("/settings/tables.move_percent/{percent}"))?;
        wait_for_compactions(&first).await?;
        let load = read_and_write(&client, rows);
        let calm = Instant::now();
        tokio::time::sleep(BASELINE).await;
        let (began, cpu_before) = (Instant::now(), first.used()?.cpu);
        let new = launcher.start(number, &flags).await?;
        wait_for_copies(&new, began).await?;
        let ended = Instant::now();
        results.push(json!({
            "step": step,
            "percent": percent,
            "bytes": rows * VALUE_BYTES as u64,
            "seconds": (ended - began).as_secs_f64(),
            "cpu_seconds": first.used()?.cpu.since(cpu_before).and(new.used()?.cpu).total_us() as f64 / 1e6,
            "p99_before_ms": load.p99_ms(calm, began),
            "p99_ms": load.p99_ms(began, ended),
            "requests": load.summary(began, ended),
        }));
        eprintln!("{}", results[results.len() - 1]);
        previous = Some(new);
    }
    Ok(results)
}

/// Begins to read and write random rows, in turns.
fn read_and_write(client: &Arc<Cql>, rows: u64) -> ConstantLoad {
    let client = Arc::clone(client);
    ConstantLoad::start(move |number| {
        let (client, random) = (Arc::clone(&client), number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let id = (random % rows) as i64;
        async move { if number % 2 == 0 { client.read(id).await } else { client.write(id, random).await } }
    })
}

/// Waits until a node uses less than a tenth of a processor, so that its compactions do not count as the load.
async fn wait_for_compactions(server: &Server) -> BenchResult<()> {
    let began = Instant::now();
    loop {
        let before = server.used()?.cpu;
        tokio::time::sleep(Duration::from_secs(2)).await;
        if server.used()?.cpu.since(before).total_us() < 200_000 {
            return Ok(());
        }
        pause(began).await?;
    }
}

/// Waits until a node says that all rows have all their copies.
async fn wait_for_copies(server: &Server, began: Instant) -> BenchResult<()> {
    let http = server.addresses.http.ok_or("the node has no HTTP API")?;
    // The request blocks, and the client's thread must not wait for it.
    while !tokio::task::spawn_blocking(move || holdfast::get(http, "/ready?copies"))
        .await??
        .starts_with("HTTP/1.1 200")
    {
        pause(began).await?;
    }
    Ok(())
}

/// Waits before the next look at something that has begun at this time. Fails if it takes too long.
async fn pause(began: Instant) -> BenchResult<()> {
    tokio::time::sleep(POLL_INTERVAL).await;
    if began.elapsed() > MOVE_LIMIT { Err("the rows have not moved in time".into()) } else { Ok(()) }
}

/// Returns how fast the disk stores a large file.
fn disk_bytes_per_second() -> BenchResult<f64> {
    let folder = paths::data("moves-disk");
    paths::emptied(&folder)?;
    let (mut file, block, began) = (File::create(folder.join("file"))?, vec![7; 1 << 20], Instant::now());
    (0..DISK_TEST_MIB).try_for_each(|_| file.write_all(&block))?;
    file.sync_data()?;
    let seconds = began.elapsed().as_secs_f64();
    paths::remove(&folder)?;
    Ok((DISK_TEST_MIB << 20) as f64 / seconds)
}

/// Formats the result of [`run`] as tables.
pub fn tables(result: &Value) -> String {
    let all = |name: &str| result[name].as_array().into_iter().flatten();
    let number = |value: &Value| value.as_f64().unwrap_or(f64::NAN);
    let mut text =
        "| one node to three | QUORUM works after s | healthy after s |\n|---|--:|--:|\n".to_owned();
    for growth in all("growths") {
        let (quorum, healthy) = (number(&growth["quorum_seconds"]), number(&growth["healthy_seconds"]));
        text += &format!(
            "| {TABLES} tables, rows in each: {} | **{quorum:.1}** | {healthy:.1} |\n",
            growth["rows_per_table"]
        );
    }
    text += "\n| move | `tables.move_percent` | GB | s | MB/s | CPU s of both nodes | clients' p99 ms: before, during | errors |\n\
             |---|--:|--:|--:|--:|--:|--:|--:|\n";
    for moved in all("moves") {
        let of = |name: &str| number(&moved[name]);
        text += &format!(
            "| {} | {} | {:.1} | {:.0} | **{:.0}** | {:.0} | {:.1}, {:.1} | {} |\n",
            moved["step"].as_str().unwrap_or_default(),
            moved["percent"],
            of("bytes") / 1e9,
            of("seconds"),
            of("bytes") / 1e6 / of("seconds"),
            of("cpu_seconds"),
            of("p99_before_ms"),
            of("p99_ms"),
            moved["requests"]["errors"],
        );
    }
    text + &format!(
        "\nThe disk stores one large file at {:.0} MB/s.\n",
        number(&result["disk_bytes_per_second"]) / 1e6
    )
}
