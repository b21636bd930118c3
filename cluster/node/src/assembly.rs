//! Creates the parts of a node from its disk.

use std::sync::Arc;

use api::{Authorizer, CATALOG_GROUP, OBJECTS_GROUP, ObjectName, RangeStore, StateMachine, Store};
use catalog::{CatalogStateMachine, CommandProposer, FIRST_NODE, PublishedCatalog};
use core_types::{Error, GroupId, NodeId};
use logs::{LogsContext, LogsHandle, Partitions};
use lsm::TableStore;
use multi_raft::replica::{membership::Members, message::Incarnation};
use objects::{ObjectStore, ObjectsHost};
use repair::{Repairer, range_removal, ring_driver};
use replicated_state::GroupClient;
use rpc::ServiceId;
use runtime::Env;
use tables::{RecoveredTables, TablesHandle};
use wal::{Log, LogWriter};

use crate::{
    BootstrapConfig, NodeCore, NodeStart, Settings,
    catalog_handle::CatalogHandle,
    census::report::Reporter,
    cluster_time::ClusterTime,
    context::NodeContext,
    entry_skipping::EntrySkipper,
    event_loop::{EventLoop, Ranges, ReplicaStart, ReplicaStarter},
    health::service::HealthService,
    identity::{incarnations, load_or_create_identity},
    logs_host::NodeLogsHost,
    raft_transport::RaftTransport,
    recovery::{
        failed_entries::FailedEntries, missing_files, quorum_loss::QuorumLossRecovery, replay::ReplayResult,
        restoration,
    },
    restore_points::Participant,
    scrubber::{
        checks::FileOwners,
        service::{RequestedCheck, ScrubService},
    },
    state_machines::StateMachinesHandle,
    stored_time,
};

/// Opens the disk, replays the log and creates the parts of the node. `run_log` starts the log. If this node is the
/// only voter of a Raft group, its replica starts an election.
pub(crate) fn assemble<L>(
    env: &Env,
    settings: Settings,
    mut machines: Vec<(GroupId, Box<dyn StateMachine>)>,
    bootstrap_config: BootstrapConfig,
    run_log: impl FnOnce(Log) -> Result<(LogWriter, L), Error>,
) -> Result<(NodeCore, EventLoop, L), Error> {
    let identity = load_or_create_identity(&env.disk, &env.entropy)?;
    let settings = settings.for_node(identity.node);
    let recovery = QuorumLossRecovery::load(&env.disk, &identity)?;
    let restoration = restoration::load(&env.disk, &identity, &recovery)?;
    let failed_entries = FailedEntries::load(env.disk.clone(), settings.build_id)?;
    stored_time::resume(&env.disk, &env.clock);
    missing_files::reject(&env.disk)?;
    let nonce = env.entropy.u64();
    let earlier_starts = incarnations::load_history(&env.disk)?;
    let tables = TableStore::load(env.disk.clone(), settings.tree_settings())?;
    tables.lsm().make_durable()?;
    let mut recovered = ReplayResult::new(&settings);
    let log =
        Log::open(env.disk.clone(), settings.log.clone(), &env.entropy, &mut |lsn, stream, payload| {
            recovered.visit(&tables, lsn, stream, payload)
        })?;
    let starts = earlier_starts.record(&env.disk, nonce)?;
    let start = starts.count;
    let other_nodes: Vec<NodeId> = match bootstrap_config.transport {
        Some(_) => recovered.incarnations.0.iter().map(|(node, _)| *node).collect(),
        None => Vec::new(),
    };
    let obsolete_batch_files = recovered.logs.read_files(&env.disk)?;
    let found_at = log.next_lsn().0 - 1;
    let (log, log_handle) = run_log(log)?;
    let BootstrapConfig { transport, mut initial_members } = bootstrap_config;
    let recovered_tables = RecoveredTables {
        store: tables,
        applied_lsn: recovered.tables_lsn,
        clock_bound: (recovered.clock_bound, recovered.clock_bound_at),
    };
    let published =
        Arc::new(PublishedCatalog::new(identity.node, &settings.cluster_name, settings.requires_login));
    let network = (transport.clone(), (start, nonce));
    let context = Arc::new(NodeContext::new(
        env,
        settings,
        recovered_tables,
        published,
        network,
        failed_entries,
        log.room().clone(),
    ));
    context.failed_entries.record_panics();

    let tables = TablesHandle::new(context.tables.clone(), log.clone(), identity.node);
    let paxos = tables.paxos_driver(env);
    let is_alone = transport.is_none();
    let incarnation = Incarnation { number: start, nonce, log_found: found_at, log_durable: found_at };
    context.connected_starts.insert(identity.node, start);
    let node_start = NodeStart { incarnation, nonces: starts.lives };
    let raft_transport = transport.map(|transport| {
        let known = std::mem::take(&mut recovered.incarnations);
        let peers = context.tables.peers.clone();
        let time = ClusterTime::new(env.clock.clone(), identity.node, context.settings.injected_bug);
        RaftTransport::new(transport, node_start.clone(), identity.node, known, peers, time)
    });
    let state_machines = Arc::new(StateMachinesHandle::new(context.clone()));
    let reporter =
        Reporter { context: context.clone(), log: log.clone(), disk: env.disk.clone(), logs: Arc::default() };
    let catalog = Arc::new(CatalogHandle::new(reporter.clone(), state_machines.clone()));
    let logs = LogsContext::new(
        env,
        context.settings.logs_settings(),
        (context.published.clone(), catalog.clone()),
        context.read_pool.clone(),
        Box::new(NodeLogsHost(context.clone())),
    );
    let on_disk = std::mem::take(&mut recovered.logs);
    let restored = restoration.map(|_| identity.cluster);
    let partitions = Partitions::new(logs.clone(), log.clone(), start, on_disk, restored);
    let starter =
        ReplicaStarter { context: context.clone(), incarnation: start, entropy: env.entropy.clone() };
    machines.extend(context.objects.as_ref().map(|local| (OBJECTS_GROUP, local.state_machine())));
    let range_machines =
        machines.iter().filter_map(|(id, machine)| Some((RangeStore::of(*id), machine.range_machines()?)));
    let ranges =
        Ranges::new(range_machines.collect(), starter.clone(), catalog.clone(), recovered.take_ranges());
    let mut event_loop =
        EventLoop::new(context.clone(), log.clone(), paxos, partitions, ranges, raft_transport);
    let catalog_machine: (GroupId, Box<dyn StateMachine>) = (
        CATALOG_GROUP,
        Box::new(CatalogStateMachine::new(
            context.published.clone(),
            context.tables.clone(),
            context.settings.version_range,
        )),
    );
    for (id, machine) in std::iter::once(catalog_machine).chain(machines) {
        // A node that has joined must get the catalog from its cluster.
        let may_create = id != CATALOG_GROUP || identity.node == FIRST_NODE;
        let replica = starter.start(ReplicaStart {
            id,
            machine,
            recovered: recovered.take_group(id)?,
            // If the catalog has members on other nodes, it decides which node creates a missing group.
            initial_members: if is_alone && may_create && event_loop.is_alone() {
                Some(Members::of([identity.node]))
            } else {
                initial_members.remove(&id)
            },
            known_nodes: other_nodes.clone(),
            recovered_from: recovery.from.get(&id).copied().unwrap_or(0),
        })?;
        event_loop.add_group(id, replica);
    }
    if let Some(group) = recovered.unclaimed() {
        return Err(Error::corrupt(format!(
            "the log contains records of Raft group {group}, which this build does not know"
        )));
    }

    // Files that seem obsolete are removed only now, when the Raft groups have confirmed that the manifest and the WAL
    // belong together. If either were outdated, these files could contain live data.
    context.tables.store.lsm().remove_orphan_files()?;
    obsolete_batch_files.iter().try_for_each(|path| env.disk.remove(path))?;

    event_loop.set_time();
    catalog.clone().confirm();

    let repairer = start_table_work(&context, &log, &tables, catalog.clone());
    let file_owners = Arc::new(FileOwners::new(reporter.clone(), logs.clone(), repairer.clone()));
    let participant = Participant::start(env, identity, file_owners.clone());
    context.rpc.register(ServiceId::Census, Arc::new(reporter.clone()));
    context.rpc.register(ServiceId::Health, Arc::new(HealthService(reporter.clone())));
    context.rpc.register(ServiceId::SkipEntry, Arc::new(EntrySkipper(context.clone())));
    let requested_check = Arc::<RequestedCheck>::default();
    let scrub_service = ScrubService { list: context.damage.clone(), requested: requested_check.clone() };
    context.rpc.register(ServiceId::Scrubber, Arc::new(scrub_service));
    let mut store = Store {
        authorizer: Arc::new(create_authorizer(&context)),
        catalog: catalog.clone(),
        tables: tables.clone(),
        state_machines,
        logs: Arc::new(LogsHandle::new(logs.clone())),
        objects: None,
        deciding_keys: None,
    };
    reporter.logs.get_or_init(|| Arc::downgrade(&store.logs));
    let objects = context.objects.clone().map(|local| {
        let host = ObjectsHost {
            group: GroupClient::new(&store, OBJECTS_GROUP, || ObjectName::default().prefix_resource()),
            store: store.clone(),
            published: context.published.clone(),
            catalog: catalog.clone(),
            rpc: context.chunk_rpc.clone(),
            clock: env.clock.clone(),
            entropy: env.entropy.clone(),
        };
        Arc::new(ObjectStore::new(local, host))
    });
    store.objects = objects.clone().map(|objects| objects as _);
    let node_core = NodeCore {
        store,
        context,
        catalog,
        tables,
        repairer,
        file_owners,
        requested_check,
        log,
        identity,
        start: node_start,
        restoration,
        participant,
        objects,
    };
    Ok((node_core, event_loop, log_handle))
}

fn create_authorizer(context: &Arc<NodeContext>) -> Authorizer {
    let published = context.published.clone();
    Authorizer::with_switch(published.login_switch.clone(), move || published.schema())
}

/// Begins to answer the requests of other nodes about rows. If there can be other nodes, also starts the work that needs
/// them.
fn start_table_work(
    context: &NodeContext,
    log: &LogWriter,
    tables: &Arc<TablesHandle>,
    catalog: Arc<dyn CommandProposer>,
) -> Arc<Repairer> {
    let settings = context.settings.repair;
    let context = &context.tables;
    let repairer = Repairer::start(context.clone(), log.clone(), catalog.clone(), settings);
    tables.serve_other_nodes();
    if context.can_have_peers {
        ring_driver::start(context, &catalog, &settings);
        range_removal::start(context, log, &catalog);
    }
    repairer
}
