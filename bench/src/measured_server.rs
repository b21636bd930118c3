//! Runs a server as a child process: starts it, waits until it is ready, reads its resource usage, pauses and stops it.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use crate::{
    BenchResult, cluster, holdfast, paths, peers,
    process::{self, Cpu},
};

/// The servers that can be measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerKind {
    /// A single Holdfast node.
    Holdfast,
    /// Cassandra with its default settings, which acknowledges writes before the fsync. The fsync runs every 10 s.
    CassandraPeriodic,
    /// Cassandra that acknowledges writes after the fsync, as Holdfast does.
    CassandraBatch,
    /// ZooKeeper, which acknowledges writes after the fsync.
    ZooKeeper,
    /// A cluster of three Holdfast nodes.
    HoldfastThree,
    /// An ensemble of three ZooKeeper servers.
    ZooKeeperThree,
    /// A cluster of three Cassandra nodes, which acknowledge writes after the fsync.
    CassandraThree,
    /// A single etcd member, which acknowledges writes after the fsync.
    Etcd,
    /// A single Kafka broker with its default settings, which acknowledges batches without an fsync.
    Kafka,
    /// A single Kafka broker that acknowledges batches after the fsync.
    KafkaSync,
    /// A cluster of three Kafka brokers, which acknowledge batches without an fsync.
    KafkaThree,
    /// MinIO with one drive, which acknowledges objects after the fsync.
    Minio,
    /// PostgreSQL with a cache as large as that of Holdfast. It acknowledges commits after the fsync.
    Postgresql,
    /// A NameNode and a DataNode in one process, which acknowledge blocks without an fsync.
    Hdfs,
}

impl ServerKind {
    pub const ALL: [ServerKind; 14] = [
        ServerKind::Holdfast,
        ServerKind::CassandraBatch,
        ServerKind::CassandraPeriodic,
        ServerKind::ZooKeeper,
        ServerKind::HoldfastThree,
        ServerKind::ZooKeeperThree,
        ServerKind::CassandraThree,
        ServerKind::Etcd,
        ServerKind::Kafka,
        ServerKind::KafkaSync,
        ServerKind::KafkaThree,
        ServerKind::Minio,
        ServerKind::Postgresql,
        ServerKind::Hdfs,
    ];
    /// Kinds that the suite `start` compares.
    pub const ALONE: &[ServerKind] = ServerKind::ALL.split_at(4).0;

    /// Returns the name used in options, file names and tables.
    pub fn name(self) -> &'static str {
        match self {
            ServerKind::Holdfast => "holdfast",
            ServerKind::CassandraPeriodic => "cassandra-periodic",
            ServerKind::CassandraBatch => "cassandra-batch",
            ServerKind::ZooKeeper => "zookeeper",
            ServerKind::HoldfastThree => "holdfast-three",
            ServerKind::ZooKeeperThree => "zookeeper-three",
            ServerKind::CassandraThree => "cassandra-three",
            ServerKind::Etcd => "etcd",
            ServerKind::Kafka => "kafka",
            ServerKind::KafkaSync => "kafka-sync",
            ServerKind::KafkaThree => "kafka-three",
            ServerKind::Minio => "minio",
            ServerKind::Postgresql => "postgresql",
            ServerKind::Hdfs => "hdfs",
        }
    }

    /// Returns whether the server is Holdfast.
    pub fn is_ours(self) -> bool {
        matches!(self, ServerKind::Holdfast | ServerKind::HoldfastThree)
    }

    /// Returns whether the server runs on a JVM, which compiles its code during the first minutes.
    pub fn has_jvm(self) -> bool {
        !self.is_ours() && !matches!(self, ServerKind::Etcd | ServerKind::Minio | ServerKind::Postgresql)
    }

    /// Starts the server on an empty folder and waits until it is ready.
    pub async fn start(self) -> BenchResult<Server> {
        match self {
            ServerKind::Holdfast => holdfast::start().await,
            ServerKind::CassandraPeriodic => peers::cassandra::start(self, peers::cassandra::PERIODIC).await,
            ServerKind::CassandraBatch => peers::cassandra::start(self, peers::cassandra::BATCH).await,
            ServerKind::ZooKeeper => peers::zookeeper_server::start().await,
            ServerKind::HoldfastThree => cluster::holdfast().await.map(cluster::joined),
            ServerKind::ZooKeeperThree => {
                peers::zookeeper_server::start_three(&[]).await.map(cluster::joined)
            }
            ServerKind::CassandraThree => peers::cassandra::start_three().await.map(cluster::joined),
            ServerKind::Etcd => peers::etcd::start().await,
            ServerKind::Kafka | ServerKind::KafkaSync | ServerKind::KafkaThree => {
                peers::kafka::start(self).await.map(cluster::joined)
            }
            ServerKind::Minio => peers::minio::start().await,
            ServerKind::Postgresql => peers::postgresql::start(&["shared_buffers=192MB"]).await,
            ServerKind::Hdfs => peers::hdfs::start().await,
        }
    }
}

/// Addresses on which a server listens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Addresses {
    pub cql: Option<SocketAddr>,
    /// Address of the ZooKeeper listener.
    pub zookeeper: Option<SocketAddr>,
    pub etcd: Option<SocketAddr>,
    pub kafka: Option<SocketAddr>,
    pub postgresql: Option<SocketAddr>,
    pub s3: Option<SocketAddr>,
    pub hdfs: Option<SocketAddr>,
    /// Address of the HTTP listener, which serves health checks and metrics.
    pub http: Option<SocketAddr>,
}

/// Resources that a server has used since its start.
#[derive(Clone, Debug, Default)]
pub struct Used {
    /// Processor time.
    pub cpu: Cpu,
    /// Processor time by thread name, in microseconds.
    pub threads_us: BTreeMap<String, u64>,
    /// Number of fsync calls, if the server counts them.
    pub fsyncs: Option<u64>,
}

/// A running server. Dropping it kills the process and removes its data.
pub struct Server {
    pub kind: ServerKind,
    pub addresses: Addresses,
    /// Time from the start of the process until the server was ready, in milliseconds.
    pub ready_after_ms: f64,
    child: Child,
    data: PathBuf,
    /// `true` if the data folder stays when the server is dropped.
    keeps_data: bool,
    /// If this is the first server of a cluster, the other servers of the cluster. Otherwise empty.
    pub others: Vec<Server>,
}

/// Maximum time for a server to become ready.
const START_TIMEOUT: Duration = Duration::from_secs(90);
/// Maximum time for a server to stop after SIGTERM. Afterwards the server is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

impl Server {
    /// Runs `command`, which keeps its data in `data`, and polls `is_ready` until it returns the server's addresses.
    /// The output goes to a log file with the name of the data folder.
    pub(crate) async fn launch(
        kind: ServerKind,
        mut command: Command,
        data: PathBuf,
        is_ready: impl Fn() -> Option<Addresses>,
    ) -> BenchResult<Server> {
        let log = log_of(&data);
        if let Some(folder) = log.parent() {
            fs::create_dir_all(folder)?;
        }
        let output = File::create(&log)?;
        command.stdin(Stdio::null()).stderr(output.try_clone()?).stdout(output);
        let started = Instant::now();
        let child = command.spawn().map_err(|error| format!("cannot start {}: {error}", kind.name()))?;
        let addresses = Addresses::default();
        let mut server = Server {
            kind,
            addresses,
            ready_after_ms: 0.0,
            child,
            data,
            keeps_data: false,
            others: Vec::new(),
        };
        loop {
            if let Some(addresses) = is_ready() {
                server.addresses = addresses;
                server.ready_after_ms = started.elapsed().as_secs_f64() * 1000.0;
                return Ok(server);
            }
            if let Some(status) = server.child.try_wait()? {
                return Err(
                    format!("{} ended while starting ({status}):\n{}", kind.name(), tail(&log)).into()
                );
            }
            if started.elapsed() > START_TIMEOUT {
                return Err(format!("{} was not ready in time:\n{}", kind.name(), tail(&log)).into());
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// Returns the end of the server's output, for an error. The next start of such a server replaces its log file.
    pub(crate) fn last_output(&self) -> String {
        format!("the last output of {}:\n{}", self.kind.name(), tail(&log_of(&self.data)))
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the folder with the server's files.
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Returns the resources used so far, including those of the other servers of its cluster.
    pub fn used(&self) -> BenchResult<Used> {
        let (cpu, threads_us) = (process::cpu_with_children(self.pid())?, process::threads_us(self.pid())?);
        let mut used = Used { cpu, threads_us, fsyncs: self.fsyncs()? };
        for other in &self.others {
            used.add(other.used()?);
        }
        Ok(used)
    }

    /// Returns the ZooKeeper addresses of this server and of the other servers of its cluster.
    pub fn zookeeper_listeners(&self) -> Vec<SocketAddr> {
        let all = std::iter::once(self).chain(&self.others);
        all.filter_map(|server| server.addresses.zookeeper).collect()
    }

    fn fsyncs(&self) -> BenchResult<Option<u64>> {
        match (self.kind, self.addresses) {
            (kind, Addresses { http: Some(address), .. }) if kind.is_ours() => holdfast::fsyncs(address),
            (
                ServerKind::ZooKeeper | ServerKind::ZooKeeperThree,
                Addresses { zookeeper: Some(address), .. },
            ) => peers::zookeeper_server::fsyncs(address),
            (ServerKind::Etcd, Addresses { etcd: Some(address), .. }) => peers::etcd::fsyncs(address),
            _ => Ok(None),
        }
    }

    /// Pauses the process, so that its background work does not affect the turn of another server. A server of a
    /// cluster is not paused, because the other servers would consider it failed.
    pub fn pause(&self) -> BenchResult<()> {
        if self.others.is_empty() { self.signal_all("STOP") } else { Ok(()) }
    }

    /// Resumes the paused process.
    pub fn resume(&self) -> BenchResult<()> {
        self.signal_all("CONT")
    }

    fn signal_all(&self, signal: &str) -> BenchResult<()> {
        let children = process::children(self.pid());
        process::signal(self.pid(), signal)?;
        // A child may have ended since it was listed.
        children.into_iter().for_each(|child| _ = process::signal(child, signal));
        Ok(())
    }

    /// Stops the server with SIGTERM and waits for its end.
    ///
    /// # Errors
    /// Fails if the server does not stop in time. In this case, the server is killed.
    pub async fn stop(mut self) -> BenchResult<()> {
        for other in std::mem::take(&mut self.others) {
            Box::pin(other.stop()).await?;
        }
        self.resume()?;
        process::signal(self.pid(), "TERM")?;
        let asked = Instant::now();
        while asked.elapsed() < STOP_TIMEOUT {
            if self.child.try_wait()?.is_some() {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Err(format!("{} did not stop in {} s and was killed", self.kind.name(), STOP_TIMEOUT.as_secs())
            .into())
    }
}

impl Server {
    /// Keeps the data folder when the server is dropped.
    pub fn keep_data(&mut self) {
        self.keeps_data = true;
    }

    /// Kills the process with SIGKILL, without a clean shutdown.
    pub fn kill(mut self) -> BenchResult<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // SIGKILL also ends a paused process. If the process has already ended, there is nothing to kill.
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ = self.signal_all("KILL");
        }
        let _ = self.child.wait();
        if !self.keeps_data
            && let Err(error) = paths::remove(&self.data)
        {
            eprintln!("{}: cannot remove its data: {error}", self.kind.name());
        }
    }
}

impl Used {
    fn add(&mut self, other: Used) {
        self.cpu = self.cpu.and(other.cpu);
        for (name, used_us) in other.threads_us {
            *self.threads_us.entry(name).or_default() += used_us;
        }
        self.fsyncs = self.fsyncs.zip(other.fsyncs).map(|(one, other)| one + other);
    }
}

/// Returns the last lines of a server's output.
fn tail(log: &Path) -> String {
    let text = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(20)..].join("\n")
}

/// Returns the log file of the server whose data is in `data`.
fn log_of(data: &Path) -> PathBuf {
    paths::log(&data.file_name().unwrap_or_default().to_string_lossy())
}

/// Returns a loopback port that is currently free. If another process takes the port before the server does, the server
/// fails to start, and the benchmark must be run again.
pub(crate) fn free_port() -> BenchResult<u16> {
    Ok(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port())
}

pub(crate) fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

/// Timeout for connecting to a server, and for each read of its response.
const ASK_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of bytes that are read from a response.
const RESPONSE_LIMIT_BYTES: u64 = 4 << 20;

/// Sends `request` on a new connection and returns everything that the server sends before it closes the connection.
pub(crate) fn ask(address: SocketAddr, request: &[u8]) -> std::io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&address, ASK_TIMEOUT)?;
    stream.set_read_timeout(Some(ASK_TIMEOUT))?;
    stream.write_all(request)?;
    let mut response = Vec::new();
    stream.take(RESPONSE_LIMIT_BYTES).read_to_end(&mut response)?;
    Ok(String::from_utf8_lossy(&response).into_owned())
}

/// Returns the value of the metric `name` in `text`, which has one metric per line. Values with different labels in
/// braces are added up. Returns `None` if the metric is missing.
pub(crate) fn number_after(text: &str, name: &str) -> Option<u64> {
    let numbers = text.lines().filter_map(|line| {
        let rest = line.strip_prefix(name)?;
        let rest = if rest.starts_with('{') { rest.split_once('}')?.1 } else { rest };
        let value = rest.strip_prefix([' ', '\t'])?.split_ascii_whitespace().next()?;
        Some(value.parse::<f64>().ok()? as u64)
    });
    numbers.reduce(|sum, number| sum + number)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn the_error_for_a_server_that_ends_while_starting_contains_its_output() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let data = std::env::temp_dir().join(format!("bench-server-{}", std::process::id()));
        fs::create_dir(&data).unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "echo the port is taken; exit 3"]);
        let launched = Server::launch(ServerKind::CassandraBatch, command, data.clone(), || None);
        let error = runtime.block_on(launched).err().unwrap().to_string();
        assert!(error.contains("exit status: 3") && error.contains("the port is taken"), "{error}");
        assert!(!data.exists());
    }

    #[test]
    fn a_metric_is_found_by_its_full_name() {
        let text = "# HELP a\na_total_more 9\na_total 12\nb\t3.0\n";
        assert_eq!(number_after(text, "a_total"), Some(12));
        assert_eq!(number_after(text, "b"), Some(3));
        assert_eq!(number_after(text, "a"), None);
        assert_eq!(number_after("a{disk=\"0\"} 2\na{disk=\"1\"} 3\n", "a"), Some(5));
    }
}
