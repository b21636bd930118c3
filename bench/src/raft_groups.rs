//! The suite `groups`: measures the cost of Raft groups on three nodes.
//!
//! All three nodes run in this process. Each has its own folder, write-ahead log and transport. All nodes are voters of
//! a thousand groups.
//!
//! First, all groups are idle. Then clients propose entries to one group, at its leader. Each client waits for the
//! answer to its proposal before it sends the next proposal. An entry is answered when two of three nodes have it on
//! disk and the leader has applied it. The processor time is that of the whole process, with all three nodes and the
//! clients.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    sync::Arc,
    time::{Duration, Instant},
};

use api::{Action, Permit, Principal, Resource, StateChanges, StateMachine, StateStore};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use hdrhistogram::Histogram;
use node::{AdvertisedAddresses, BootstrapConfig, Members, Node, NodeIdentity, NodeStatus};
use runtime::{Clock, DirectoryLock, Disk, Entropy, Env};
use serde_json::{Value, json};
use tls::Certificates;
use transport::TcpTransport;

use crate::{
    BenchResult, paths, process,
    report::verdict,
    running_transport::{RunningTransport, certificates},
};

const NODES: [u64; 3] = [1, 2, 3];
/// Number of Raft groups, not counting the catalog's group.
const GROUPS: u64 = 1000;
const PROPOSAL_GROUP: GroupId = GroupId(1);
/// Size of an entry, in bytes.
const ENTRY: usize = 256;
/// Numbers of concurrent proposals to measure.
const LOADS: [usize; 3] = [1, 64, 256];
const IDLE: Duration = Duration::from_secs(10);
/// Maximum time for the nodes to connect and for all groups to quiesce.
const QUIESCE_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Target for the processor time of a node with idle groups, in percent of a core.
const IDLE_PERCENT_BAR: f64 = 2.0;
/// Target for the memory of a node with idle groups, in MB (millions of bytes).
const IDLE_MB_BAR: f64 = 60.0;
/// Target for the proposals per second with 64 in flight.
const RATE_BAR: f64 = 15_000.0;

/// Measures the idle groups, then each load for the time `lasting`.
pub async fn run(lasting: Duration) -> BenchResult<Value> {
    let certificates = certificates().await?;
    let mut nodes = Vec::new();
    for id in NODES {
        nodes.push(StartedNode::start(id, &certificates).await?);
    }
    let addresses: BTreeMap<_, _> =
        nodes.iter().map(|node| (node.id, node.running_transport.address)).collect();
    for node in &nodes {
        let others = addresses.iter().filter(|(id, _)| **id != node.id).map(|(id, at)| (*id, *at));
        node.transport.set_peers(&others.collect());
    }
    let idle = idle(&nodes).await?;
    let mut loads = Vec::new();
    for in_flight in LOADS {
        loads.push(load(&nodes, in_flight, lasting).await?);
    }
    for node in nodes {
        node.stop().await?;
    }
    Ok(json!({ "groups": GROUPS, "entry_bytes": ENTRY, "idle": idle, "loads": loads }))
}

/// Waits until all groups are quiesced, then measures processor time and memory.
async fn idle(nodes: &[StartedNode]) -> BenchResult<Value> {
    let begun = Instant::now();
    let mut left = nodes.len();
    while left > 0 {
        if begun.elapsed() > QUIESCE_TIMEOUT {
            return Err(format!("not all groups of {left} nodes quiesced in time").into());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        left = 0;
        for node in nodes {
            let is_quiesced = |node_status: NodeStatus| {
                node_status.groups.iter().all(|group| group.is_quiesced && group.leader.is_some())
            };
            left += usize::from(!is_quiesced(node.node.status().await?));
        }
    }
    let (calm_after, before) = (begun.elapsed(), process::cpu(std::process::id())?);
    tokio::time::sleep(IDLE).await;
    let used = process::cpu(std::process::id())?.since(before).total_us() as f64;
    let resident = process::size(std::process::id())?.resident_bytes as f64;
    Ok(json!({
        "calm_after_ms": calm_after.as_millis() as u64,
        "core_percent_a_node": used / IDLE.as_micros() as f64 * 100.0 / NODES.len() as f64,
        "mb_a_node": resident / 1e6 / NODES.len() as f64,
    }))
}

/// Measures `in_flight` clients that propose entries for the time `lasting`.
async fn load(nodes: &[StartedNode], in_flight: usize, lasting: Duration) -> BenchResult<Value> {
    let terms = terms(nodes).await?;
    let leader = leader(nodes).await?;
    let (before, begun) = (process::cpu(std::process::id())?, Instant::now());
    let clients: Vec<_> =
        (0..in_flight).map(|_| tokio::spawn(propose(leader.node.clone(), begun, lasting))).collect();
    let mut times = Histogram::<u64>::new(3)?;
    for client in clients {
        times.add(client.await??)?;
    }
    let seconds = begun.elapsed().as_secs_f64();
    let used = process::cpu(std::process::id())?.since(before).total_us() as f64;
    let us = |quantile| times.value_at_quantile(quantile) as f64 / 1e3;
    Ok(json!({
        "in_flight": in_flight,
        "seconds": seconds,
        "per_second": times.len() as f64 / seconds,
        "cpu_us": used / times.len() as f64,
        "p50_us": us(0.5),
        "p99_us": us(0.99),
        "elections": self::terms(nodes).await? - terms,
    }))
}

/// Proposes one entry after another. Returns the latencies in nanoseconds.
async fn propose(node: Arc<Node>, begun: Instant, lasting: Duration) -> BenchResult<Histogram<u64>> {
    let (mut times, entry) = (Histogram::new(3)?, Bytes::from(vec![7; ENTRY]));
    let mut asked = Instant::now();
    while begun.elapsed() < lasting {
        let (done, response) = api::completion();
        node.store().state_machines.propose(permit(&node)?, PROPOSAL_GROUP, entry.clone().into(), done);
        response.await?;
        let now = Instant::now();
        times.record((now - asked).as_nanos() as u64)?;
        asked = now;
    }
    Ok(times)
}

fn permit(node: &Node) -> Result<Permit, Error> {
    node.store().authorizer.authorize(&Principal::Node, Action::Write, Resource::StateMachine(PROPOSAL_GROUP))
}

/// Returns the sum of the terms of all groups. Each election increases this sum.
async fn terms(nodes: &[StartedNode]) -> BenchResult<u64> {
    let mut terms = BTreeMap::<GroupId, u64>::new();
    for node in nodes {
        for group in node.node.status().await?.groups {
            let term = terms.entry(group.group).or_default();
            *term = group.term.max(*term);
        }
    }
    Ok(terms.values().sum())
}

/// Returns the node that leads the group [`PROPOSAL_GROUP`].
async fn leader(nodes: &[StartedNode]) -> BenchResult<&StartedNode> {
    for node in nodes {
        let groups = node.node.status().await?.groups;
        if groups.iter().any(|group| group.group == PROPOSAL_GROUP && group.is_leader) {
            return Ok(node);
        }
    }
    Err("no node leads the group".into())
}

/// A running node with its transport and directory lock.
struct StartedNode {
    id: NodeId,
    node: Arc<Node>,
    transport: Arc<TcpTransport>,
    running_transport: RunningTransport,
    _lock: DirectoryLock,
}

impl StartedNode {
    async fn start(id: u64, certificates: &Arc<Certificates>) -> BenchResult<StartedNode> {
        let folder = paths::data(&format!("groups-{id}"));
        paths::emptied(&folder)?;
        let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk: Disk::real(&folder)? };
        let (node, lock) = (NodeId(id), env.disk.lock()?);
        node::save_identity(&env.disk, NodeIdentity { cluster: 1, node, host_uuid: id.into() })?;
        let transport =
            TcpTransport::new(transport::Settings::default(), env.clock.clone(), env.entropy.clone());
        let state_machine = |group| (GroupId(group), Box::new(LastEntry) as Box<dyn StateMachine>);
        let members = Members::of(NODES.map(NodeId));
        let initial_members = (0..=GROUPS).map(|group| (GroupId(group), members.clone())).collect();
        let bootstrap_config = BootstrapConfig { transport: Some(transport.clone()), initial_members };
        let state_machines = (1..=GROUPS).map(state_machine).collect();
        let settings = node::Settings::default();
        let running_node = Arc::new(Node::start_in_cluster(
            &env,
            settings,
            state_machines,
            AdvertisedAddresses::new(),
            bootstrap_config,
        )?);
        let running_transport =
            RunningTransport::begin(node, &transport, certificates, running_node.message_handler()).await?;
        Ok(StartedNode { id: node, node: running_node, transport, running_transport, _lock: lock })
    }

    async fn stop(self) -> BenchResult<()> {
        self.running_transport.end().await?;
        self.node.stop()?;
        Ok(paths::remove(&paths::data(&format!("groups-{}", self.id.0)))?)
    }
}

/// A state machine that keeps only the last entry.
struct LastEntry;

impl StateMachine for LastEntry {
    fn apply(&mut self, _index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error> {
        changes.put([0], entry);
        Ok(Bytes::new())
    }

    fn restore(&mut self, _state: Arc<dyn StateStore>) -> Result<(), Error> {
        Ok(())
    }

    fn memory_bytes(&self) -> usize {
        0
    }
}

/// Formats the result of [`run`] as a table.
pub fn table(result: &Value) -> String {
    let number = |value: &Value| value.as_f64().unwrap_or(f64::NAN);
    let idle = &result["idle"];
    let (percent, mb) = (number(&idle["core_percent_a_node"]), number(&idle["mb_a_node"]));
    let mut text = format!(
        "{} idle groups: a node uses **{percent:.2} %** of a core (target ≤ 2: {}) and {mb:.0} MB of memory in total (target ≤ 60: {}).\n\n\
         | in flight | proposals/s | target ≥ 15,000 at 64 | CPU per proposal µs, three nodes and clients | p50 µs | p99 µs | seconds | elections |\n\
         |--:|--:|---|--:|--:|--:|--:|--:|\n",
        result["groups"],
        verdict(percent <= IDLE_PERCENT_BAR),
        verdict(mb <= IDLE_MB_BAR),
    );
    for load in result["loads"].as_array().into_iter().flatten() {
        let rate = number(&load["per_second"]);
        let bar = if load["in_flight"] == 64 { verdict(rate >= RATE_BAR) } else { "" };
        let _ = writeln!(
            text,
            "| {} | **{rate:.0}** | {bar} | {:.1} | {:.0} | {:.0} | {:.0} | {} |",
            load["in_flight"],
            number(&load["cpu_us"]),
            number(&load["p50_us"]),
            number(&load["p99_us"]),
            number(&load["seconds"]),
            load["elections"],
        );
    }
    text
}
