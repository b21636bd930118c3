//! The suite `s3-names`: many objects on a small cache, and what their clients and large uploads cost ZooKeeper.
//!
//! The suite writes N tiny objects, in folders of 1,000. Then it runs each load beside 500 writes of ZooKeeper per second.

use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
    sync::Mutex,
};

use crate::{
    BenchResult,
    constant_load::ConstantLoad,
    holdfast,
    load::{self, Load, Random, Values, Work},
    paths, process,
    zookeeper_load::ZooKeeper,
};

const CACHE_BYTES: u64 = 16 << 20;
const FOLDER_NAMES: u64 = 1_000;
/// Number of writes in flight while the names are loaded.
const LOADERS: usize = 128;
const LARGE_BYTES: usize = 10 << 20;
const WARM_UP: Duration = Duration::from_secs(1);
/// The name, the work and the number of requests in flight of each load.
const LOADS: [(&str, Work, usize); 5] = [
    ("none", Work::Read, 0),
    ("list 1,000 keys", Work::List, 1),
    ("get a random name", Work::Read, 16),
    ("put a random name", Work::Write, 16),
    ("put 10 MiB", Work::WriteLarge, 4),
];

/// A client without signatures, which costs little processor time.
struct Names {
    /// One connection for each worker.
    connections: Vec<Mutex<BufReader<TcpStream>>>,
    count: u64,
    large: Vec<u8>,
}

fn key_of(item: u64) -> String {
    format!("{:05}/{item:08}", item / FOLDER_NAMES)
}

impl Names {
    async fn open(address: SocketAddr, workers: usize, count: u64) -> io::Result<Names> {
        let mut connections = Vec::new();
        for _ in 0..workers {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            connections.push(Mutex::new(BufReader::new(stream)));
        }
        Ok(Names { connections, count, large: Values::new().value(0, LARGE_BYTES / 16).repeat(16) })
    }

    /// Sends a request, and reads its response, which must have the status 200.
    async fn ask(&self, worker: usize, target: &str, body: &[u8]) -> io::Result<()> {
        let mut stream = self.connections[worker].lock().await;
        let head = format!("{target} HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all_buf(&mut bytes::Buf::chain(head.as_bytes(), body)).await?;
        let mut head = String::new();
        while stream.read_line(&mut head).await? > "\r\n".len() {}
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        stream.read_exact(&mut vec![0; length.unwrap_or(0)]).await?;
        if head.starts_with("HTTP/1.1 200") {
            Ok(())
        } else {
            Err(io::Error::other(format!("{target}: {head}")))
        }
    }

    async fn put(&self, worker: usize, item: u64) -> io::Result<()> {
        self.ask(worker, &format!("PUT /names/{}", key_of(item)), &item.to_le_bytes()).await
    }

    async fn operate(&self, worker: usize, work: Work, random: u64) -> io::Result<()> {
        let item = random % self.count;
        match work {
            Work::Read => self.ask(worker, &format!("GET /names/{}", key_of(item)), &[]).await,
            Work::List => {
                self.ask(worker, &format!("GET /names?list-type=2&start-after={}", key_of(item)), &[]).await
            }
            Work::WriteLarge => self.ask(worker, &format!("PUT /names/large/{worker}"), &self.large).await,
            _ => self.put(worker, item).await,
        }
    }
}

/// Loads `count` names, and measures each load for `measured`.
pub async fn run(count: u64, measured: Duration) -> BenchResult<Value> {
    let data = paths::data("s3-names");
    paths::emptied(&data)?;
    let settings = [format!("engine.cache_bytes={CACHE_BYTES}"), "objects.release_delay_ms=0".to_owned()];
    let server = holdfast::start_on(data, &settings).await?;
    let address = server.addresses.s3.ok_or("this server does not support S3")?;
    let (names, began) = (Arc::new(Names::open(address, LOADERS, count).await?), Instant::now());
    names.ask(0, "PUT /names", &[]).await?;
    let put = move |worker, item| {
        let names = names.clone();
        async move { names.put(worker, item).await.map_err(|error| error.to_string()) }
    };
    load::each(count, LOADERS, put).await?;
    let puts_per_second = count as f64 / began.elapsed().as_secs_f64();

    let zookeeper = Arc::new(ZooKeeper::connect(&server, 1).await?);
    load::fill(&zookeeper, LOADERS).await?;
    let beside = ConstantLoad::start(move |nth| {
        let zookeeper = zookeeper.clone();
        async move { zookeeper.operate(0, Work::Write, Random::new(nth).bits()).await }
    });
    let mut loads = Vec::new();
    for (name, work, in_flight) in LOADS {
        let (names, began) = (Arc::new(Names::open(address, in_flight, count).await?), Instant::now());
        let operate = move |worker, random| {
            let names = names.clone();
            async move { names.operate(worker, work, random).await.map_err(|error| error.to_string()) }
        };
        let sample = load::run_with(
            operate,
            &server,
            load::LoadPoint::new(load::Work::Read, in_flight),
            WARM_UP,
            measured,
        )
        .await?;
        loads.push(json!({
            "load": name,
            "in_flight": in_flight,
            "per_second": sample.operations as f64 / sample.seconds,
            "p50_ms": sample.p50_us / 1e3,
            "p99_ms": sample.p99_us / 1e3,
            "errors": sample.errors,
            "zookeeper_p99_ms": beside.p99_ms(began + WARM_UP, Instant::now()),
            "resident_bytes": process::size(server.pid())?.resident_bytes,
        }));
    }
    drop(beside);
    server.stop().await?;
    Ok(json!({ "names": count, "puts_per_second": puts_per_second, "loads": loads }))
}

/// Formats the result of [`run`] as a table.
pub fn table(result: &Value) -> String {
    let number = |row: &Value, name: &str| row[name].as_f64().unwrap_or(f64::NAN);
    let mut text = format!(
        "{} names, written at {:.0} per second; a cache of {} MiB.\n\n\
         | load | in flight | op/s | p50 ms | p99 ms | errors | ZooKeeper's p99 ms | resident MB |\n\
         |---|--:|--:|--:|--:|--:|--:|--:|\n",
        result["names"],
        number(result, "puts_per_second"),
        CACHE_BYTES >> 20,
    );
    for row in result["loads"].as_array().into_iter().flatten() {
        text.push_str(&format!(
            "| {} | {} | {:.0} | {:.1} | {:.1} | {} | {:.1} | {:.0} |\n",
            row["load"].as_str().unwrap_or_default(),
            row["in_flight"],
            number(row, "per_second"),
            number(row, "p50_ms"),
            number(row, "p99_ms"),
            row["errors"],
            number(row, "zookeeper_p99_ms"),
            number(row, "resident_bytes") / 1e6,
        ));
    }
    text
}
