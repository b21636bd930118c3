//! Creates the parts of a node from its disk.

use std::sync::Arc;

use api::{Authorizer, CATALOG_GROUP, StateMachine, Store};
use catalog::{CatalogStateMachine, PublishedCatalog};
use core_types::{Error, GroupId, NodeId};
use lsm::TableStore;
use multi_raft::{
    replica::{RaftReplica, ReplicaConfig, membership::Members, message::Incarnation},
    state_store::LsmStateStore,
};
use rpc::{IncarnationKey, PeerTable, Rpc, ServiceId};
use runtime::{Env, HybridClock};
use transport::{NoPeers, Transport};
use wal::{Log, LogWriter};

use crate::{
    BootstrapConfig, NodeCore, NodeStart, Settings, bootstrap,
    catalog_handle::CatalogHandle,
    context::NodeContext,
    event_loop::EventLoop,
    identity::load_or_create_identity,
    incarnations,
    paxos::{PaxosDriver, PaxosService},
    quorum_loss::QuorumLossRecovery,
    raft_transport::RaftTransport,
    range_removal,
    repair::{RepairService, Repairer},
    replay::ReplayResult,
    ring_driver,
    schema_agreement::{SchemaService, await_current_schema},
    state_machines::StateMachinesHandle,
    tables::{ReadService, TablesHandle, WriteService},
    timestamps::Timestamps,
};

/// Opens the disk, replays the log and creates the parts of the node. `run_log` starts the log. If this node is the
/// only voter of a Raft group, its replica starts an election.
pub(crate) fn assemble<L>(
    env: &Env,
    settings: Settings,
    machines: Vec<(GroupId, Box<dyn StateMachine>)>,
    bootstrap_config: BootstrapConfig,
    run_log: impl FnOnce(Log) -> Result<(LogWriter, L), Error>,
) -> Result<(NodeCore, EventLoop, L), Error> {
    let identity = load_or_create_identity(&env.disk, &env.entropy)?;
    let settings = settings.for_node(identity.node);
    let recovery = QuorumLossRecovery::load(&env.disk, &identity)?;
    let nonce = env.entropy.u64();
    let starts = incarnations::record_incarnation(&env.disk, nonce)?;
    let start = starts.count;
    let tables = TableStore::open(env.disk.clone(), settings.tree_settings())?;
    let mut recovered = ReplayResult::new(&settings);
    let log = Log::open(env.disk.clone(), settings.log.clone(), &env.entropy, &mut |lsn, stream, payload| {
        recovered.visit(&tables, lsn, stream, payload)
    });
    let other_nodes: Vec<NodeId> = match bootstrap_config.transport {
        Some(_) => recovered.incarnations.0.iter().map(|(node, _)| *node).collect(),
        None => Vec::new(),
    };
    let log = log.map_err(|cause| bootstrap::add_advice(cause.into(), !other_nodes.is_empty()))?;
    let found_at = log.next_lsn().0 - 1;
    let (log, log_handle) = run_log(log)?;
    let BootstrapConfig { transport, mut initial_members } = bootstrap_config;
    let (local, incarnation_key) = (identity.node, (start, nonce));
    let context =
        create_context(env, settings, tables, local, transport.clone(), incarnation_key, &recovered);

    let tables = TablesHandle::new(context.clone(), log.clone(), identity.node);
    let paxos = PaxosDriver::new(identity.node, env, TablesHandle::clone(&tables));
    let is_alone = transport.is_none();
    let incarnation = Incarnation { number: start, nonce, log_found: found_at, log_durable: found_at };
    context.connected_starts.insert(identity.node, start);
    let node_start = NodeStart { incarnation, nonces: starts.lives };
    let raft_transport = transport.map(|transport| {
        let known = std::mem::take(&mut recovered.incarnations);
        let peers = context.peers.clone();
        RaftTransport::new(transport, node_start.clone(), identity.node, known, peers)
    });
    let mut event_loop = EventLoop::new(context.clone(), log.clone(), paxos, raft_transport);
    let catalog: (GroupId, Box<dyn StateMachine>) = (
        CATALOG_GROUP,
        Box::new(CatalogStateMachine::new(
            context.published.clone(),
            context.clone(),
            context.settings.version_range,
        )),
    );
    for (id, machine) in std::iter::once(catalog).chain(machines) {
        let replayed = recovered.take_group(id)?;
        let state = {
            let lsm = context.tables.lsm().clone();
            LsmStateStore::new(lsm, id, replayed.generation, context.read_pool.clone())
        };
        // Drop trees with an incomplete snapshot, which this node was receiving when it stopped, and trees whose state
        // was replaced by a newer one.
        state.orphans().into_iter().for_each(|tree| context.schedule_tree_drop(tree));
        let injected_bug = context.settings.active_bug();
        let state = state.with_bug(injected_bug);
        let replica = ReplicaConfig {
            group: id,
            node: identity.node,
            incarnation: start,
            // If the catalog has members on other nodes, it decides which node creates a missing group.
            initial_members: if is_alone && event_loop.is_alone() {
                Some(Members::of([identity.node]))
            } else {
                initial_members.remove(&id)
            },
            known_nodes: other_nodes.clone(),
            recovered_from: recovery.from.get(&id).copied().unwrap_or(0),
            seed: env.entropy.u64(),
            clock: env.clock.clone(),
            settings: context.settings.groups,
            injected_bug,
        };
        let group = RaftReplica::new(replica, machine, replayed, state)?;
        event_loop.add_group(id, group);
    }
    if let Some(group) = recovered.unclaimed() {
        return Err(Error::corrupt(format!(
            "the log contains records of Raft group {group}, which this build does not know"
        )));
    }

    let machines = Arc::new(StateMachinesHandle::new(context.clone()));
    let catalog = Arc::new(CatalogHandle::new(context.clone(), machines.clone()));
    let repairer = register_services(&context, &log, &tables, &catalog);
    let store = Store {
        authorizer: Arc::new(create_authorizer(&context)),
        catalog: catalog.clone(),
        tables: tables.clone(),
        state_machines: machines,
    };
    let node_core = NodeCore { store, context, catalog, tables, repairer, log, identity, start: node_start };
    Ok((node_core, event_loop, log_handle))
}

/// Creates the state that the threads of a node share. `incarnation` is that of the node.
fn create_context(
    env: &Env,
    settings: Settings,
    tables: TableStore,
    local: NodeId,
    transport: Option<Arc<dyn Transport>>,
    incarnation: IncarnationKey,
    recovered: &ReplayResult,
) -> Arc<NodeContext> {
    let (peers, can_have_peers) = (Arc::new(PeerTable::default()), transport.is_some());
    let transport = transport.unwrap_or_else(|| Arc::new(NoPeers));
    let hybrid_clock = Arc::new(HybridClock::new(env.clock.clone(), recovered.clock_bound));
    let rpc = Rpc::new(transport, hybrid_clock.clone(), incarnation, peers.clone());
    let timestamps = Timestamps::new(hybrid_clock, recovered.clock_bound, recovered.clock_bound_at);
    let published = Arc::new(PublishedCatalog::new(local, &settings.cluster_name));
    let mut context = NodeContext::new(settings, tables, published, (rpc, peers), timestamps, env);
    context.can_have_peers = can_have_peers;
    context.tables_at = recovered.tables_lsn.0.into();
    Arc::new(context)
}

/// Creates the authorizer for the clients of this node.
fn create_authorizer(context: &Arc<NodeContext>) -> Authorizer {
    if !context.settings.requires_login {
        return Authorizer::allow_all();
    }
    let context = context.clone();
    Authorizer::with_roles(move || context.published.schema())
}

/// Registers the services that answer the requests of other nodes. If there can be other nodes, also starts the work
/// that needs them.
fn register_services(
    context: &Arc<NodeContext>,
    log: &LogWriter,
    tables: &Arc<TablesHandle>,
    catalog: &Arc<CatalogHandle>,
) -> Arc<Repairer> {
    let rpc = &context.rpc;
    rpc.register(ServiceId::Catalog, Arc::new(SchemaService { context: context.clone() }));
    rpc.register(ServiceId::Reads, Arc::new(ReadService { context: context.clone() }));
    rpc.register(ServiceId::Writes, Arc::new(WriteService { tables: tables.clone() }));
    rpc.register(ServiceId::Paxos, Arc::new(PaxosService { context: context.clone() }));
    let local = context.published.local;
    let repairer = Repairer::new(context.clone(), log.clone(), catalog.clone(), local);
    rpc.register(ServiceId::Repair, Arc::new(RepairService(repairer.clone())));
    if context.can_have_peers {
        repairer.start();
        tables.start_finishing_batches();
        await_current_schema(context);
        ring_driver::start(context, catalog);
        range_removal::start(context, log, catalog);
    }
    repairer
}
