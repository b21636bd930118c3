//! Implements `holdfast demo`: a cluster on one machine, whose nodes can be killed, paused and isolated.
//!
//! Each node is a process of its own. Clients of ZooKeeper ([`prober`]), CQL ([`row_prober`]) and other protocols
//! ([`protocol_prober`]) use each node all the time. The terminal ([`screen`]) and a web page ([`web`]) show what works.
//! The faults are real: nodes are killed with SIGKILL, paused with SIGSTOP, or isolated from the other nodes.
//!
//! With `--regions`, each node is a region, and the nodes reach each other through a [`long_link`].

mod cql_client;
mod frames;
mod kafka_client;
mod long_link;
mod prober;
mod protocol_prober;
mod row_prober;
mod screen;
mod sql_client;
mod web;

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicU64, mpsc},
    time::Duration,
};

use runtime::{
    Clock, Entropy,
    process::{ChildProcess, Signal, StopSignals},
    sync::Mutex,
    temp_dir::TempDir,
    terminal::{self, RawTerminal},
};
use tls::JoinToken;

use self::{
    protocol_prober::ProtocolProber,
    row_prober::RowProber,
    screen::{NodeCondition, ObservedNode, Probe, Screen},
    web::WebPage,
};
use crate::{
    commands::common::node_client::exchange_async,
    exit::{ExitError, ExitReason, system},
    protocols::Protocol,
};

/// Interval between updates of the screen.
const FRAME: Duration = Duration::from_millis(200);
/// Time limit for stopping the nodes.
const STOP_LIMIT: Duration = Duration::from_secs(10);
/// Maximum size of the log file that is read after a node has ended unexpectedly, in bytes.
const LOG_BYTES_MAX: u64 = 16 << 20;
/// Difference between the ports of two nodes with the same IP address.
const PORT_STEP: u16 = 10_000;
/// The regions of `--regions`. The first one is the home.
const REGIONS: [&str; 3] = ["eu", "us", "asia"];

/// Arguments of `holdfast demo`.
#[derive(Debug, clap::Args)]
pub(crate) struct DemoArgs {
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=5))]
    nodes: u8,
    /// Put each of three nodes into its own region, with a round trip of 80 ms between them. The first region is the home.
    #[arg(long, conflicts_with = "nodes")]
    regions: bool,
    /// IP address of the first node. The other nodes use the next higher addresses. If the system does not have these
    /// addresses, all nodes use the first address with different ports.
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    from: Ipv4Addr,
}

/// Runs the cluster until the user stops it.
pub(crate) fn demo(options: &DemoArgs) -> Result<(), ExitError> {
    let runtime = runtime::task::runtime(runtime::task::cores()).map_err(system)?;
    // The system kills the nodes when the thread that started them ends, so they are started on the main thread.
    runtime.block_on(run(options))
}

async fn run(options: &DemoArgs) -> Result<(), ExitError> {
    let temp_dir = TempDir::new("holdfast-demo").map_err(system)?;
    let secret = Entropy::real().bytes();
    let mut addresses = addresses(options.from, options.nodes).await;
    for (node, region) in addresses.iter_mut().zip(REGIONS).filter(|_| options.regions) {
        node.region = Some((region, long_link::open(node.of(Protocol::Node)).await.map_err(system)?));
    }
    let peers: Vec<String> = addresses.iter().map(|node| node.for_peers().to_string()).collect();
    let token = JoinToken::Bootstrap { secret }.to_string();
    let clock = Clock::real();
    let written_rows: Arc<[AtomicU64]> = addresses.iter().map(|_| AtomicU64::new(0)).collect();
    let mut signals = StopSignals::watch().map_err(system)?;
    let mut nodes = Vec::new();
    for (number, node_addresses) in (1..).zip(&addresses) {
        let peers = peers[..=nodes.len()].join(",");
        let mut node = Node::start(number, *node_addresses, temp_dir.path(), &peers, &token, &clock)?;
        // The nodes join one after the other, so the id of each node in the cluster is its number.
        while node.observed().leaders.is_empty() {
            if runtime::time::timeout(FRAME, signals.recv()).await.is_some() {
                return Ok(());
            }
            node.check_process().await?;
        }
        let row_prober = RowProber {
            node: number,
            cql: node_addresses.of(Protocol::of(&cql::PROTOCOL)),
            http: node_addresses.of(Protocol::Http),
            written_rows: written_rows.clone(),
            observed_node: node.observed_node.clone(),
            clock: clock.clone(),
        };
        drop(runtime::task::spawn(row_prober.run()));
        nodes.push(node);
    }
    if options.regions {
        drop(runtime::task::spawn(choose_home(addresses[0].of(Protocol::Http))));
    }

    let keyboard = RawTerminal::enable();
    let (key_sender, key_receiver) = mpsc::channel();
    let read_keys = move || {
        while let Some(key) = terminal::read_byte() {
            if key_sender.send(key).is_err() {
                break;
            }
        }
    };
    // This thread ends only with the process, because nothing can wake it while it waits for a key.
    drop(runtime::task::spawn_thread("holdfast-keys", read_keys).map_err(system)?);
    let web_page = WebPage::start(options.from).await?;
    let mut screen = Screen::new(terminal::is_terminal(), web_page.address, clock.time_since_boot());
    screen.begin();
    let mut selected = 0;
    loop {
        let stop = runtime::time::timeout(FRAME, signals.recv()).await;
        let keys: Vec<u8> = key_receiver.try_iter().collect();
        if stop.is_some() || keys.contains(&b'q') {
            break;
        }
        for key in keys {
            match key {
                b'1'..=b'9' if usize::from(key - b'1') < nodes.len() => selected = usize::from(key - b'1'),
                _ => nodes[selected].press(key)?,
            }
        }
        for (index, action) in web_page.clicks.try_iter() {
            // The second of two quick clicks must not undo the first.
            if let Some(key) = web::actions(&nodes[index].observed()).get(&*action) {
                nodes[index].press(*key)?;
            }
        }
        for node in &mut nodes {
            node.check_process().await?;
        }
        let observed_nodes: Vec<ObservedNode> = nodes.iter().map(Node::observed).collect();
        screen.show(&observed_nodes, selected, clock.time_since_boot());
        web_page.show(&observed_nodes, &screen, clock.time_since_boot());
    }
    drop(keyboard);
    screen.end();
    stop_all(nodes).await;
    Ok(())
}

/// Makes the first region the home, as soon as its node can do so.
async fn choose_home(http: SocketAddr) {
    let path = format!("/settings/cluster.home_region/{}", REGIONS[0]);
    while exchange_async(http, "POST", &path, &[]).await.is_err() {
        runtime::time::sleep(FRAME).await;
    }
}

/// Stops all nodes, within a time limit.
async fn stop_all(mut nodes: Vec<Node>) {
    for node in &mut nodes {
        node.program.signal(Signal::Continue);
        node.program.signal(Signal::Terminate);
    }
    let ended = async {
        while nodes.iter_mut().any(|node| node.program.exit_status().is_none()) {
            runtime::time::sleep(FRAME / 4).await;
        }
    };
    // Nodes that are still running are killed when they are dropped.
    let _ = runtime::time::timeout(STOP_LIMIT, ended).await;
}

/// Addresses of one node: its IP address, and the difference between its ports and the standard ports.
#[derive(Clone, Copy, Debug)]
struct NodeAddresses {
    ip: Ipv4Addr,
    port_offset: u16,
    /// The node's region, and the address of the long link that leads to it.
    region: Option<(&'static str, SocketAddr)>,
}

impl NodeAddresses {
    /// Returns the address at which the other nodes reach this one.
    fn for_peers(self) -> SocketAddr {
        self.region.map_or(self.of(Protocol::Node), |(_, link)| link)
    }

    fn of(self, protocol: Protocol) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(self.ip), protocol.standard_port() + self.port_offset)
    }
}

/// Returns the addresses of the nodes. If the system does not have an IP address for each node, all nodes share the
/// first one and use different ports.
async fn addresses(from: Ipv4Addr, nodes: u8) -> Vec<NodeAddresses> {
    let next = |index: u8| Ipv4Addr::from(u32::from(from).wrapping_add(index.into()));
    let mut addresses = Vec::new();
    for at in 0..nodes {
        if runtime::net::listen((next(at), 0).into()).await.is_err() {
            return (0..nodes)
                .map(|at| NodeAddresses { ip: from, port_offset: PORT_STEP * u16::from(at), region: None })
                .collect();
        }
        addresses.push(NodeAddresses { ip: next(at), port_offset: 0, region: None });
    }
    addresses
}

/// A node of the demo, with its process and its condition.
struct Node {
    node_addresses: NodeAddresses,
    arguments: Vec<String>,
    log: PathBuf,
    program: ChildProcess,
    node_condition: NodeCondition,
    /// True if the user has isolated the node. A pause does not end the isolation.
    is_isolated: bool,
    /// Latest results of the tasks that probe the node.
    observed_node: Arc<Mutex<ObservedNode>>,
}

impl Node {
    fn start(
        number: u64,
        addresses: NodeAddresses,
        folder: &Path,
        peers: &str,
        token: &str,
        clock: &Clock,
    ) -> Result<Node, ExitError> {
        let data = folder.join(format!("node-{number}"));
        let mut arguments: Vec<String> = ["start", "--rehearse", "--join", peers, "--token", token]
            .into_iter()
            .map(str::to_owned)
            .collect();
        arguments.extend(["--data-dir".to_owned(), data.display().to_string()]);
        arguments.extend(["--locality".to_owned(), format!("zone=z{number}")]);
        if let Some((region, link)) = addresses.region {
            arguments.extend([format!("--locality=region={region}"), format!("--advertise=node={link}")]);
        }
        for protocol in Protocol::all() {
            arguments
                .extend(["--listen".to_owned(), format!("{}={}", protocol.name(), addresses.of(protocol))]);
        }
        let log = folder.join(format!("node-{number}.log"));
        let program = ChildProcess::start_self(&arguments, &log).map_err(system)?;
        let (zookeeper, cql) =
            (addresses.of(Protocol::of(&zookeeper::PROTOCOL)), addresses.of(Protocol::of(&cql::PROTOCOL)));
        let (http, region) = (addresses.of(Protocol::Http), addresses.region.map(|(region, _)| region));
        let observed =
            Arc::new(Mutex::new(ObservedNode { region, ..ObservedNode::new(number, zookeeper, cql, http) }));
        drop(runtime::task::spawn(prober::watch(http, observed.clone(), clock.clone())));
        for probe in Probe::ALL {
            let (observed_node, clock) = (observed.clone(), clock.clone());
            let prober = ProtocolProber { probe, node: number, addresses, observed_node, clock };
            drop(runtime::task::spawn(prober.run()));
        }
        Ok(Node {
            node_addresses: addresses,
            arguments,
            log,
            program,
            node_condition: NodeCondition::Runs,
            is_isolated: false,
            observed_node: observed,
        })
    }

    fn observed(&self) -> ObservedNode {
        ObservedNode { node_condition: self.node_condition, ..self.observed_node.lock().clone() }
    }

    /// Causes or ends the fault that belongs to `key`.
    fn press(&mut self, key: u8) -> Result<(), ExitError> {
        match key {
            b'k' => self.kill_or_start()?,
            b'p' => self.pause_or_resume(),
            b'c' => self.isolate_or_reconnect(),
            _ => {}
        }
        Ok(())
    }

    fn kill_or_start(&mut self) -> Result<(), ExitError> {
        if self.node_condition == NodeCondition::Killed {
            self.program = ChildProcess::start_self(&self.arguments, &self.log).map_err(system)?;
            self.node_condition = NodeCondition::Runs;
        } else {
            self.program.kill();
            self.observed_node.lock().leaders.clear();
            (self.node_condition, self.is_isolated) = (NodeCondition::Killed, false);
        }
        Ok(())
    }

    fn pause_or_resume(&mut self) {
        match self.node_condition {
            NodeCondition::Killed => {}
            NodeCondition::Paused => {
                self.program.signal(Signal::Continue);
                self.node_condition =
                    if self.is_isolated { NodeCondition::Isolated } else { NodeCondition::Runs };
            }
            NodeCondition::Runs | NodeCondition::Isolated => {
                self.program.signal(Signal::Pause);
                self.node_condition = NodeCondition::Paused;
            }
        }
    }

    fn isolate_or_reconnect(&mut self) {
        match self.node_condition {
            NodeCondition::Killed | NodeCondition::Paused => {}
            NodeCondition::Isolated => {
                self.program.signal(Signal::User2);
                (self.node_condition, self.is_isolated) = (NodeCondition::Runs, false);
            }
            NodeCondition::Runs => {
                self.program.signal(Signal::User1);
                (self.node_condition, self.is_isolated) = (NodeCondition::Isolated, true);
            }
        }
    }

    /// Fails if the node's process has ended although the user has not killed it. The error contains the last line of
    /// the node's log.
    async fn check_process(&mut self) -> Result<(), ExitError> {
        let Some(status) =
            self.program.exit_status().filter(|_| self.node_condition != NodeCondition::Killed)
        else {
            return Ok(());
        };
        let log = runtime::operator_files::read(&self.log, LOG_BYTES_MAX).await.unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let last = log.lines().last().unwrap_or("its log is empty");
        let address = self.node_addresses.of(Protocol::Node);
        Err(ExitError::new(ExitReason::System, format!("the node at {address} has ended ({status}): {last}")))
    }
}
