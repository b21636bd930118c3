//! Starts Apache Cassandra 5.0.6: a single node, with either of its two modes for acknowledging writes, or three nodes.
//!
//! The jars contain no configuration, so every option that is not set here has its default. The heap is limited to 2 GB
//! (`-Xmx2g`). The garbage collector options are those of Cassandra's `jvm17-server.options`, except for
//! `AlwaysPreTouch` and an equal `-Xms`: these two would only make Cassandra's memory look larger.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use super::Artifact;
use crate::{
    BenchResult, cluster,
    measured_server::{Addresses, Server, ServerKind, free_port},
    paths,
};

const ARTIFACTS: [Artifact; 1] = [("org.apache.cassandra", "cassandra-all", "5.0.6")];

/// The default: Cassandra acknowledges a write up to 10 s before its fsync.
pub const PERIODIC: &str = "commitlog_sync: periodic\ncommitlog_sync_period: 10000ms\n";
/// Durable: Cassandra acknowledges a write after its fsync.
pub(crate) const BATCH: &str = "commitlog_sync: batch\n";

/// The default: a coordinator reads from the replicas that answer fastest.
const FASTEST_REPLICA_FIRST: &str = "endpoint_snitch: SimpleSnitch\n";
/// A coordinator reads from its own replica first, and from others only if the consistency level requires them.
pub(crate) const OWN_REPLICA_FIRST: &str = "endpoint_snitch: RackInferringSnitch\ndynamic_snitch: false\n";

pub(crate) async fn start(kind: ServerKind, commitlog: &str) -> BenchResult<Server> {
    start_in(kind.name(), kind, commitlog).await
}

/// Starts a server on the folder `folder`, which is emptied first.
pub async fn start_in(folder: &str, kind: ServerKind, commitlog: &str) -> BenchResult<Server> {
    let address = NodeAddress::new(Ipv4Addr::LOCALHOST)?;
    CassandraNode::prepare(folder, kind, [commitlog, FASTEST_REPLICA_FIRST], address)?.start().await
}

/// Starts three nodes that acknowledge writes after their fsync.
pub async fn start_three() -> BenchResult<Vec<Server>> {
    start_cluster(&three_nodes(FASTEST_REPLICA_FIRST)?).await
}

/// Prepares three nodes that acknowledge writes after their fsync. The nodes have different IP addresses and the same
/// ports, because drivers assume this. `snitch` decides which replicas are read.
pub(crate) fn three_nodes(snitch: &str) -> BenchResult<Vec<CassandraNode>> {
    let kind = ServerKind::CassandraThree;
    let first = NodeAddress::new(Ipv4Addr::LOCALHOST)?;
    let prepare = |number: usize| {
        let address = NodeAddress { ip: Ipv4Addr::new(127, 0, 0, number as u8), ..first };
        CassandraNode::prepare(&format!("{}-{number}", kind.name()), kind, [BATCH, snitch], address)
    };
    (1..=cluster::NODES).map(prepare).collect()
}

/// Starts the nodes of a cluster one after the other, because the others can only start while the first one runs.
pub(crate) async fn start_cluster(nodes: &[CassandraNode]) -> BenchResult<Vec<Server>> {
    let mut servers = Vec::new();
    for node in nodes {
        servers.push(node.start().await?);
    }
    Ok(servers)
}

/// IP address of a node, and its ports for clients and for other nodes.
#[derive(Clone, Copy)]
struct NodeAddress {
    ip: Ipv4Addr,
    cql: u16,
    internode: u16,
}

impl NodeAddress {
    /// Chooses ports that are free.
    fn new(ip: Ipv4Addr) -> BenchResult<NodeAddress> {
        Ok(NodeAddress { ip, cql: free_port()?, internode: free_port()? })
    }
}

/// Command line, data folder and address of a node, for starting it repeatedly.
pub(crate) struct CassandraNode {
    kind: ServerKind,
    command: Command,
    data: PathBuf,
    address: SocketAddr,
}

impl CassandraNode {
    /// Writes the configuration of a node into the folder `folder`, which is emptied first. `lines` are lines of
    /// `cassandra.yaml`.
    fn prepare(
        folder: &str,
        kind: ServerKind,
        lines: [&str; 2],
        node: NodeAddress,
    ) -> BenchResult<CassandraNode> {
        let java = super::java()?;
        let lib = super::jars("cassandra-5.0.6", &ARTIFACTS)?;
        let data = paths::data(folder);
        paths::remove(&data)?;
        let settings = data.join("conf");
        paths::emptied(&settings)?;
        fs::write(settings.join("cassandra.yaml"), yaml(&data, &lines.concat(), node))?;
        fs::write(settings.join("logback.xml"), LOGBACK)?;
        let mut command = Command::new(java);
        command.args(JVM_OPTIONS).arg(java_agent(&lib));
        command.arg(format!("-Dcassandra.config=file://{}", settings.join("cassandra.yaml").display()));
        command.arg(format!("-Dcassandra.storagedir={}", data.display()));
        command.arg(format!("-Dcassandra.jmx.local.port={}", free_port()?));
        command.args(exports());
        command.arg("-cp").arg(super::class_path(Some(&settings), &lib));
        command.arg("org.apache.cassandra.service.CassandraDaemon");
        Ok(CassandraNode { kind, command, data, address: SocketAddr::from((node.ip, node.cql)) })
    }

    /// Starts the node with the data in its folder.
    pub(crate) async fn start(&self) -> BenchResult<Server> {
        let mut command = Command::new(self.command.get_program());
        command.args(self.command.get_args());
        let is_ready = || {
            // The CQL port opens when the node has joined its cluster.
            let open = TcpStream::connect_timeout(&self.address, Duration::from_secs(1)).is_ok();
            open.then_some(Addresses { cql: Some(self.address), ..Addresses::default() })
        };
        Server::launch(self.kind, command, self.data.clone(), is_ready).await
    }
}

fn java_agent(lib: &Path) -> String {
    format!("-javaagent:{}", lib.join("jamm-0.4.0.jar").display())
}

const JVM_OPTIONS: [&str; 15] = [
    "-Xmx2g",
    super::STEADY_COMPILERS,
    "-Xss256k",
    "-XX:+UseG1GC",
    "-XX:+ParallelRefProcEnabled",
    "-XX:MaxTenuringThreshold=1",
    "-XX:G1HeapRegionSize=16m",
    "-XX:G1RSetUpdatingPauseTimePercent=5",
    "-XX:MaxGCPauseMillis=300",
    "-XX:InitiatingHeapOccupancyPercent=70",
    "-XX:+PerfDisableSharedMem",
    "-Djava.net.preferIPv4Stack=true",
    "-Djava.security.manager=allow",
    "-Dcassandra-foreground=yes",
    "-Djdk.attach.allowAttachSelf=true",
];

const EXPORTS: [&str; 9] = [
    "java.base/jdk.internal.misc",
    "java.base/jdk.internal.ref",
    "java.base/sun.nio.ch",
    "java.base/java.lang.ref",
    "java.management.rmi/com.sun.jmx.remote.internal.rmi",
    "java.rmi/sun.rmi.registry",
    "java.rmi/sun.rmi.server",
    "java.sql/java.sql",
    "jdk.unsupported/sun.misc",
];

const OPENS: [&str; 15] = [
    "java.base/java.lang",
    "java.base/java.lang.module",
    "java.base/java.io",
    "java.base/java.nio",
    "java.base/java.util",
    "java.base/java.util.concurrent",
    "java.base/java.util.concurrent.atomic",
    "java.base/jdk.internal.loader",
    "java.base/jdk.internal.ref",
    "java.base/jdk.internal.reflect",
    "java.base/jdk.internal.math",
    "java.base/jdk.internal.module",
    "java.base/jdk.internal.util.jar",
    "java.base/sun.nio.ch",
    "jdk.management/com.sun.management.internal",
];

fn exports() -> impl Iterator<Item = String> {
    let exports = EXPORTS.iter().map(|package| format!("--add-exports={package}=ALL-UNNAMED"));
    exports.chain(OPENS.iter().map(|package| format!("--add-opens={package}=ALL-UNNAMED")))
}

/// Configuration of Cassandra's log. Without this file, logback prints all debug messages, which takes as much time as
/// the work itself.
const LOGBACK: &str = r#"<configuration>
  <appender name="OUT" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%-5level %date{ISO8601} %msg%n</pattern></encoder>
  </appender>
  <root level="INFO"><appender-ref ref="OUT"/></root>
</configuration>
"#;

/// Returns the configuration of a node. A new node copies no data (`auto_bootstrap`), because there is none. Otherwise,
/// the start of a cluster would take a minute longer.
fn yaml(data: &Path, lines: &str, node: NodeAddress) -> String {
    let data = data.display();
    let NodeAddress { ip, cql, internode } = node;
    format!(
        "cluster_name: bench
num_tokens: 16
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
data_file_directories: [{data}/data]
commitlog_directory: {data}/commitlog
saved_caches_directory: {data}/saved_caches
hints_directory: {data}/hints
cdc_raw_directory: {data}/cdc_raw
{lines}seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters: [{{seeds: '127.0.0.1:{internode}'}}]
auto_bootstrap: false
listen_address: {ip}
rpc_address: {ip}
storage_port: {internode}
native_transport_port: {cql}
sasi_indexes_enabled: true
disk_failure_policy: stop
commit_failure_policy: stop
"
    )
}
