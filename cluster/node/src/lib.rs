//! One running node: implements the interface of the store ([`api`]) with one write-ahead log (WAL), LSM trees, Raft
//! groups and Paxos.
//!
//! ```text
//!          tables                             state machines, catalog
//!   read    write   compare_and_set           propose    barrier
//!    |        |            |                     |          |
//!  quorum   quorum    +----v---------------------v----------v---+
//!  round    round     |  event loop: Paxos rounds, Raft groups  |   one event at a time
//!    |        |       +----|---------------------|--------------+
//!    |        v            v                     v
//!    |     +-------------------------------------------------+
//!    |     |  WAL: one writer, one fdatasync for all records |     thread `holdfast-wal`
//!    |     +-------------------------------------------------+
//!    |        |
//!    v        v
//!  +---------------------------------------------------------+
//!  |  LSM trees: one per table and state machine             |     read by the calling thread
//!  +---------------------------------------------------------+
//!     memtables -> SSTs, then the WAL is truncated                 thread `holdfast-lsm`
//! ```
//!
//! A write to a table does not pass through the event loop. The calling thread appends the write to the WAL. When the
//! record is durable, the WAL's thread applies the write to the LSM tree, in the order of the WAL, and answers the
//! request.
//!
//! Raft groups have replicas on several nodes; the crate `multi_raft` implements them. The crates [`tables`],
//! [`repair`] and [`catalog`] contain everything about rows and schemas, [`logs`] the partitions of topics, and [`objects`]
//! the objects. This crate gives them its log and its threads.
//!
//! The modules:
//!
//! - `event_loop` owns all Raft replicas and Paxos rounds. Its submodules decide which thread runs it, and
//!   create and move the replicas of ranges, which `replica_ids` names.
//! - `state_machines` and `catalog_handle` implement traits of [`api`]. `state_shares` limits the memory of each state
//!   machine.
//! - `raft_transport` exchanges the messages of Raft groups with other nodes. `protocol_service` passes their other
//!   requests to a client protocol.
//! - `assembly` creates the parts of a node from its disk. `identity`, `recovery` and `bootstrap` contain the steps of the start.
//! - `maintenance` flushes memtables, compacts SSTs and truncates the WAL.
//! - `scrubber` checks all files, and repairs those in `damage_list`.
//! - `cluster_time` corrects a wrong system clock. `stored_time` lets a start notice that the clock has jumped.
//! - `slow_disks` finds the nodes whose disks are slow.
//! - `membership` adds and removes nodes.
//! - `census` asks all nodes what they have, and `health` judges the answers.
//! - `restore_points` captures the files of all nodes at one moment.

mod assembly;
mod bootstrap;
mod catalog_handle;
mod census;
mod cluster_time;
mod collector;
mod context;
mod damage_list;
mod disk_gauge;
mod entry_skipping;
mod erasure;
mod event_loop;
mod explain;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod health;
mod identity;
mod leader_calls;
mod logs_host;
mod maintenance;
mod majorities;
mod manual_driver;
mod membership;
mod outages;
mod protocol_service;
mod raft_transport;
mod record_calls;
mod recovery;
mod replica_ids;
mod restore_points;
mod scrubber;
mod second_process;
mod settings;
mod simulator_access;
mod slow_disks;
mod state_machines;
mod state_shares;
mod stored_time;
#[cfg(test)]
mod tests;
mod wake_signal;

use std::{sync::Arc, thread::JoinHandle};

use api::{
    Action, CompletionFuture, IndexEntryBuilder, NodeDescriptor, NodeState, Permit, Resource, StateMachine,
    Store,
};
use catalog::{CatalogCommand, CommandProposer};
use core_types::{Error, ErrorKind, GroupId, TableId, Token};
use runtime::{Env, sync::Mutex};
use wal::{DiskRoom, LogWorker, LogWriter};

pub use api::AdvertisedAddresses;
pub use bootstrap::{BootstrapConfig, NodeStatus};
pub use catalog::{
    CLUSTER_SETTINGS, ClusterSetting, FIRST_NODE, HOME_REGION, NodeIdentity, home_region,
    join::{JoinRequest, JoinResponse, NodeStart},
    removal_guard::AcceptedLosses,
    replica_sets::{count_of, list_names},
    ring_status,
};
pub use chunks::{ChunkFolder, FOLDER as CHUNK_FOLDER};
pub use damage_list::DamagedFile;
pub use explain::{explain, grants_vote};
pub use health::{Health, NodeUsage};
pub use identity::cluster_secret::{load_secret, save_secret};
pub use identity::saved_peers::{load_peers, save_peers};
pub use identity::{
    DISK_FORMAT, READABLE_DISK_FORMATS, REPLACEMENT_ADVICE, create_cluster, disown_directory, join_host_uuid,
    load_identity, save_identity,
};
pub use logs::FOLDER as BATCH_FOLDER;
pub use lsm::tree::{Compression, FOLDER as TREE_FOLDER, TreeSettings};
pub use majorities::has_majority_of_voters;
pub use manual_driver::ManualDriver;
pub use membership::admin_commands::AdminCommand;
pub use multi_raft::{
    TICK,
    failure_detector::PeerStatus,
    replica::{ReplicaStatus, membership::Members},
    settings::{InjectedBug, RaftSettings},
};
pub use objects::{INDEX_MEMORY_BYTES as OBJECT_INDEX_BYTES, InjectedObjectBug, Settings as ObjectSettings};
pub use recovery::quorum_loss::{
    SurvivingReplica, force_new_cluster, surviving_replicas, was_forced_new_cluster,
};
pub use recovery::restoration::{NewCluster, join_new_cluster};
pub use recovery::verify::{Finding, VerifyStats, verify};
pub use repair::{
    RepairSettings, TableCheck, TableRepairStatus,
    handover::{Handover, HandoverPage},
};
pub use restore_points::{
    CapturedFile, CapturedPoint, FollowerReport, POINT_FOLDERS, PointCoordinator, PointDescription,
    PointFailure, PointReceiver, StandbyStatus, UploadFailure, UploadStatus, is_point_file,
};
pub use scrubber::service::{FileCheck, FileChecks};
pub use settings::{Settings, UnnamedPlaces};
pub use wal::FOLDER as LOG_FOLDER;

use repair::Repairer;
use tables::TablesHandle;

use crate::{
    assembly::assemble,
    catalog_handle::CatalogHandle,
    context::NodeContext,
    event_loop::{Event, EventLoop},
    maintenance::MaintenanceWorker,
    scrubber::{Scrubber, checks::FileOwners, service::RequestedCheck},
    wake_signal::MaintenanceResult,
};

/// Says that a node does not know yet whether it has all its chunks.
pub const COMPARING_CHUNKS: &str = "this node is still comparing its chunks with the index of objects";

/// A running node with its threads. Dropping this value stops the node.
pub struct Node {
    node_core: NodeCore,
    /// Current descriptor of this node, which the catalog should contain.
    own: NodeDescriptor,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// Parts that [`Node`] and [`ManualNode`] have in common.
struct NodeCore {
    store: Store,
    context: Arc<NodeContext>,
    catalog: Arc<CatalogHandle>,
    tables: Arc<TablesHandle>,
    repairer: Arc<Repairer>,
    file_owners: Arc<FileOwners>,
    requested_check: Arc<RequestedCheck>,
    log: LogWriter,
    identity: NodeIdentity,
    start: NodeStart,
    /// Set if this node was restored from a backup.
    restoration: Option<api::Restoration>,
    participant: Arc<restore_points::Participant>,
    objects: Option<Arc<objects::ObjectStore>>,
}

impl Node {
    /// Recovers the node from its disk and starts its threads. Returns when all data that was acknowledged before can
    /// be read again. Each state machine in `machines` has a Raft group of its own; group 0 belongs to the catalog. The
    /// caller must hold the lock of the data directory.
    pub fn start(
        env: &Env,
        settings: Settings,
        machines: Vec<(GroupId, Box<dyn StateMachine>)>,
        addresses: AdvertisedAddresses,
    ) -> Result<Node, Error> {
        Node::start_in_cluster(env, settings, machines, addresses, BootstrapConfig::default())
    }

    /// Like [`Node::start`], for a node in a cluster. If a Raft group has members on other nodes or does not exist yet,
    /// this function does not wait until all groups have leaders. Reads and writes of a group wait for its leader
    /// instead.
    pub fn start_in_cluster(
        env: &Env,
        settings: Settings,
        machines: Vec<(GroupId, Box<dyn StateMachine>)>,
        addresses: AdvertisedAddresses,
        bootstrap_config: BootstrapConfig,
    ) -> Result<Node, Error> {
        let run_log = |log| Ok((LogWriter::start(log, env.clock.clone())?, ()));
        let (node_core, event_loop, ()) = assemble(env, settings, machines, bootstrap_config, run_log)?;
        let groups = event_loop.running_groups();
        let is_alone = event_loop.is_alone();
        let threads = start_threads(env, &node_core, event_loop)
            .map_err(|error| Error::busy(format!("cannot start a thread: {error}")))?;
        let own = node_core.describe(addresses);
        let node = Node { node_core, own, threads: Mutex::new(threads) };
        if !is_alone {
            // [`Node::reconcile`] registers this node in the catalog, as soon as the catalog has a leader.
            return Ok(node);
        }
        // Wait for all groups: a leader completes a barrier only after it has applied all entries that were committed
        // before.
        for group in groups {
            let (completion, ready) = api::completion();
            node.node_core.context.post(Event::Barrier { group, caller: None, completion });
            ready.block()?;
        }
        let (completion, partitions) = api::completion();
        node.node_core.context.post(Event::Logs(logs::LogsEvent::await_partitions(completion)));
        // A restored node opens its partitions only when it has registered.
        let unopened = match node.node_core.restoration {
            Some(_) => Some(partitions),
            None => partitions.block().map(|()| None)?,
        };
        // Registering fails as busy if the Raft groups have filled the log's queue with their own records. The queue
        // soon has space again.
        while let Err(cause) = node.node_core.register(node.own.clone()).block() {
            if cause.kind != ErrorKind::Busy || !node.node_core.log.stats().has_reserve {
                return Err(cause);
            }
            std::thread::yield_now();
        }
        unopened.map(api::CompletionFuture::block).transpose()?;
        Ok(node)
    }

    /// Returns the interface for client protocols.
    pub fn store(&self) -> &Store {
        &self.node_core.store
    }

    pub fn identity(&self) -> NodeIdentity {
        self.node_core.identity
    }

    /// Returns the number of this start. The first start of a disk has the number 1, and every later start has a higher
    /// number.
    pub fn incarnation(&self) -> u64 {
        self.node_core.start.incarnation.number
    }

    /// Returns the handle with which this node makes restore points.
    pub fn restore_points(&self) -> PointCoordinator {
        self.node_core.restore_points()
    }

    fn shared(&self) -> &Arc<NodeContext> {
        &self.node_core.context
    }

    /// Does the background work for objects until the future is dropped: see [`objects::ObjectStore::run`].
    pub async fn run_objects(&self, expires: bool) {
        if let Some(objects) = &self.node_core.objects {
            objects.run(expires).await;
        }
    }

    /// Fails unless all files that the node's state names are there. Waits for the disk.
    ///
    /// # Errors
    /// `Busy` with [`COMPARING_CHUNKS`] if that is not known yet. Otherwise `Corrupt`.
    pub fn check_completeness(&self) -> Result<(), Error> {
        self.node_core.file_owners.check_completeness()?;
        // The listing finds out whether another program has changed the folder since the last comparison.
        self.chunk_folder().map(|folder| folder.pin().list()).transpose()?;
        if self.has_all_chunks() {
            return Ok(());
        }
        match self.shared().objects.iter().flat_map(|objects| objects.defective_chunks(1)).next() {
            Some(chunk) => Err(Error::corrupt(format!("{} is missing or damaged", chunk.path()))),
            None => Err(Error::busy(COMPARING_CHUNKS)),
        }
    }

    /// Returns whether this node has compared its chunks with the index of objects, and lacks none.
    pub fn has_all_chunks(&self) -> bool {
        let cluster = self.shared().published.cluster();
        self.shared().objects.iter().all(|objects| objects.incomplete_volumes(&cluster).is_empty())
    }

    /// Lets restore points rely on this node's chunks before it has compared them with the index of objects.
    /// [`Node::has_all_chunks`] must have been true just before the process restarted.
    pub fn trust_chunks(&self) {
        self.shared().objects.iter().for_each(|objects| objects.inherit_comparison());
    }

    /// Returns the folder with the chunks, if this node stores objects.
    pub fn chunk_folder(&self) -> Option<chunks::ChunkFolder> {
        self.shared().objects.as_ref().map(|local| local.folder().clone())
    }

    /// Begins to read the writes that other nodes may lack, after this node was removed from the cluster.
    pub fn begin_handover(&self) -> Handover {
        Handover::new(self.node_core.context.tables.clone(), self.node_core.identity)
    }

    /// Compares the replicas of a table from the token `first` on, for a few seconds. Needs a `Read` permit on the
    /// table. If clients are writing to the table, rows that have not reached all owners yet may be returned as
    /// differences.
    pub fn check_table(&self, permit: Permit, table: TableId, first: Token) -> CompletionFuture<TableCheck> {
        if let Err(cause) = permit.check(Action::Read, Resource::Table(table)) {
            return api::future_of(|completion| completion.complete(Err(cause)));
        }
        self.node_core.repairer.begin_check(table, first)
    }

    /// Returns the state of the replicas of all tables, ordered by keyspace and name.
    pub fn repair_status(&self) -> Vec<TableRepairStatus> {
        self.node_core.repairer.status()
    }

    /// Sets the object that creates the entries of secondary indexes. Must be called before the node serves clients or
    /// other nodes. Until then, it rejects writes to tables with indexes as busy.
    pub fn set_index_entry_builder(&self, builder: Arc<dyn IndexEntryBuilder>) {
        // A second call has no effect.
        let _ = self.shared().tables.index_entry_builder.set(builder);
    }

    /// Returns a backup of the catalog as last applied on this node. [`restore_catalog`] restores such a backup.
    pub fn backup_catalog(&self) -> Vec<u8> {
        let published = &self.node_core.context.published;
        catalog::backup::write(&published.schema(), &published.cluster())
    }

    /// Returns the bytes that the tables and indexes of a keyspace have on this node, in SSTs and in memtables.
    pub fn keyspace_bytes(&self, keyspace: &api::Keyspace) -> u64 {
        let store = &self.node_core.context.tables.store;
        let ids = keyspace.tables.values().flat_map(|table| table.data_ids());
        // Without ranges, an estimate reads nothing and cannot fail.
        let sizes = ids.filter_map(|id| store.estimate_size(id, &[], api::ReadTier::Memory).ok());
        sizes.map(|size| size.disk_bytes + size.memory_bytes).sum()
    }

    /// Updates the gauges that are computed only when metrics are requested.
    pub fn update_gauges(&self) {
        let context = &self.node_core.context;
        let lsm = context.tables.store.lsm();
        let debt = lsm.compaction_debt();
        let (hinted_partitions, tables_to_repair) = context.tables.hints.counts();
        let now = context.tables.hybrid_now().0;
        let batch_age_us =
            context.tables.unfinished_batches.oldest().map_or(0, |time| now.saturating_sub(time.0));
        let gauges = [
            ("holdfast_memory_budget_bytes", context.settings.memory_budget_bytes as f64),
            ("holdfast_memory_memtables_bytes", debt.memtable_bytes as f64),
            ("holdfast_memory_cache_bytes", lsm.cache_bytes() as f64),
            ("holdfast_memory_stored_bytes", context.tables.memory_bytes() as f64),
            ("holdfast_lsm_frozen_bytes", debt.frozen_bytes as f64),
            ("holdfast_lsm_level0_runs", debt.level0_runs as f64),
            ("holdfast_lsm_pending_compaction_bytes", debt.pending_compaction_bytes as f64),
            ("holdfast_wal_segments", self.node_core.log.stats().segments as f64),
            ("holdfast_disk_full", f64::from(u8::from(self.is_disk_full()))),
            ("holdfast_disk_slow", f64::from(u8::from(self.is_disk_slow()))),
            ("holdfast_damaged_files", context.damage.files().len() as f64),
            ("holdfast_hinted_partitions", hinted_partitions as f64),
            ("holdfast_tables_to_repair", tables_to_repair as f64),
            ("holdfast_oldest_batch_age_seconds", batch_age_us as f64 / 1e6),
        ];
        for (name, value) in gauges {
            metrics::gauge!(name).set(value);
        }
        self.node_core.repairer.update_gauges();
    }

    /// Returns whether the node rejects the writes that add data, because its disk has no room for them.
    pub fn is_disk_full(&self) -> bool {
        self.node_core.context.lacks_space()
    }

    /// Returns whether the disk can keep obsolete files for a restore point, without becoming full.
    pub fn has_room_for_restore_points(&self) -> bool {
        !self.is_disk_full() && self.shared().disk_room.get() >= DiskRoom::ForRestorePoints
    }

    /// Returns whether the disk is so slow that this node leaves the leadership of its Raft groups to others.
    pub fn is_disk_slow(&self) -> bool {
        let cluster = self.store().catalog.cluster();
        cluster.has_slow_disk(cluster.local)
    }

    /// Stops the event loop, then closes the log and records the clean shutdown in the log. Acknowledged changes are
    /// durable. Requests in flight get an uncertain outcome. A second call does nothing.
    pub fn stop(&self) -> Result<(), Error> {
        let threads = std::mem::take(&mut *self.threads.lock());
        if threads.is_empty() {
            return Ok(());
        }
        let context = &self.node_core.context;
        context.read_pool.stop();
        context.runner.stop();
        context.maintenance.stop();
        context.damage.signal.stop();
        for thread in threads {
            thread.join().map_err(|_| Error::bug("a thread of the node panicked"))?;
        }
        let sealed = self.node_core.log.close();
        // The throttle stops last, because it may delay answers to the writes that the log has just synced.
        context.tables.write_throttle.stop();
        sealed
    }
}

/// Starts all threads except the log's.
fn start_threads(
    env: &Env,
    node_core: &NodeCore,
    event_loop: EventLoop,
) -> std::io::Result<Vec<JoinHandle<()>>> {
    let context = &node_core.context;
    context.read_pool.start(context.settings.read_threads)?;
    context.tables.start_write_throttle()?;
    let maintenance_worker = MaintenanceWorker::new(context.clone(), node_core.log.clone(), env);
    let scrubber = scrubber::start(Scrubber::new(node_core))?;
    Ok(vec![
        scrubber,
        maintenance::start(maintenance_worker)?,
        event_loop::runner::start(context, event_loop)?,
    ])
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Err(cause) = self.stop() {
            tracing::error!("{cause}");
        }
    }
}

/// A node without threads, for tests and simulators. Such a node works only while one of its methods runs.
pub struct ManualNode {
    node_core: NodeCore,
    event_loop: EventLoop,
    log: LogWorker,
    maintenance_worker: MaintenanceWorker,
    /// Created by its first step, so that tests without a scrubber see no reads of it.
    scrubber: Option<Scrubber>,
}

impl ManualNode {
    /// Like [`Node::start`].
    pub fn start(
        env: &Env,
        settings: Settings,
        machines: Vec<(GroupId, Box<dyn StateMachine>)>,
        addresses: AdvertisedAddresses,
    ) -> Result<ManualNode, Error> {
        ManualNode::start_in_cluster(env, settings, machines, addresses, BootstrapConfig::default())
    }

    /// Like [`Node::start_in_cluster`].
    pub fn start_in_cluster(
        env: &Env,
        settings: Settings,
        machines: Vec<(GroupId, Box<dyn StateMachine>)>,
        addresses: AdvertisedAddresses,
        bootstrap_config: BootstrapConfig,
    ) -> Result<ManualNode, Error> {
        let (node_core, event_loop, log) =
            assemble(env, settings, machines, bootstrap_config, |log| Ok(LogWriter::manual(log)))?;
        let maintenance_worker =
            MaintenanceWorker::new(node_core.context.clone(), node_core.log.clone(), env);
        let mut node = ManualNode { node_core, event_loop, log, maintenance_worker, scrubber: None };
        if !node.event_loop.is_alone() {
            drop(node.node_core.register(node.node_core.describe(addresses)));
            return Ok(node);
        }
        node.run_until_idle()?;
        if !node.event_loop.is_ready() {
            return Err(Error::busy("the node cannot start, because its log accepts no writes"));
        }
        let registered = node.node_core.register(node.node_core.describe(addresses));
        node.run_until_idle()?;
        registered.block()?;
        Ok(node)
    }

    /// Returns the interface for client protocols.
    pub fn store(&self) -> &Store {
        &self.node_core.store
    }

    pub fn identity(&self) -> NodeIdentity {
        self.node_core.identity
    }

    /// Returns the number of this start. The first start of a disk has the number 1, and every later start has a higher
    /// number.
    pub fn incarnation(&self) -> u64 {
        self.node_core.start.incarnation.number
    }

    /// Returns the handle with which this node makes restore points.
    pub fn restore_points(&self) -> PointCoordinator {
        self.node_core.restore_points()
    }

    fn shared(&self) -> &Arc<NodeContext> {
        &self.node_core.context
    }

    fn event_loop(&mut self) -> &mut EventLoop {
        &mut self.event_loop
    }

    /// Processes all waiting events. Returns `false` if no event was waiting.
    pub fn step_event_loop(&mut self) -> bool {
        self.event_loop.process_events()
    }

    /// Writes and syncs one WAL batch. Returns `false` if no record was waiting.
    pub fn step_log(&mut self) -> Result<bool, Error> {
        Ok(self.log.step()? > 0)
    }

    /// Begins or continues the removal of deleted data, if that is due. Returns whether a round of erasure has ever
    /// ended since the start.
    pub fn remove_deleted(&mut self) -> bool {
        self.maintenance_worker.remove_deleted();
        self.node_core.context.erasure_rounds.1.has_changed().unwrap_or(false)
    }

    /// Runs one maintenance step. Returns whether there may be more to do.
    pub fn step_maintenance(&mut self) -> bool {
        self.maintenance_worker.step() == MaintenanceResult::More
    }

    /// Runs one step of the scrubber. Returns whether another one is due at once.
    pub fn step_scrubber(&mut self) -> bool {
        self.scrubber.get_or_insert_with(|| Scrubber::new(&self.node_core)).step().is_zero()
    }

    /// Retries appends that the log has rejected for lack of space. In a [`Node`], the event loop's own thread does so
    /// regularly.
    pub fn retry_rejected_records(&mut self) {
        if self.event_loop.needs_own_thread() {
            self.event_loop.retry_rejected_records();
        }
    }

    /// Returns the error that has stopped the node, if there is one.
    pub fn failure(&self) -> Option<Error> {
        self.node_core.context.tables.failure().cloned()
    }

    /// Runs all steps until nothing is left to do.
    ///
    /// # Errors
    /// `Busy` if the disk is full; the next call then tries again. Any other error has stopped the node.
    pub fn run_until_idle(&mut self) -> Result<(), Error> {
        while self.step_event_loop() | self.step_log()? | self.step_maintenance() {}
        self.node_core.context.tables.failure().map_or(Ok(()), |cause| Err(cause.clone()))
    }

    /// Finishes all pending work, then closes the log and records the clean shutdown in it.
    pub fn stop(mut self) -> Result<(), Error> {
        self.run_until_idle()?;
        Ok(self.log.close()?)
    }
}

/// Creates a cluster in an empty directory, with the schema and settings from a backup of the catalog. `settings` must
/// be the same as for later starts of the node. The caller must hold the lock of the data directory.
///
/// # Errors
/// If the directory is not empty, if `file` is damaged or is not a backup, or if the disk fails. After an interrupted
/// restore, empty the directory before the next attempt.
pub fn restore_catalog(env: &Env, settings: Settings, file: &[u8]) -> Result<(), Error> {
    let command = CatalogCommand::RestoreBackup(catalog::backup::read(file)?);
    if load_identity(&env.disk)?.is_some() {
        return Err(Error::already_exists(format!(
            "{} already contains a node: use an empty directory",
            env.disk.describe()
        )));
    }
    let mut node = ManualNode::start(env, settings, Vec::new(), AdvertisedAddresses::new())?;
    let applied = api::future_of(|completion| node.node_core.catalog.propose_command(&command, completion));
    node.run_until_idle()?;
    applied.block()?;
    node.stop()
}

impl NodeCore {
    fn restore_points(&self) -> PointCoordinator {
        PointCoordinator { local: self.participant.clone(), catalog: self.catalog.clone() }
    }

    /// Returns the descriptor of this node. Its tokens are empty, because the catalog assigns them.
    fn describe(&self, addresses: AdvertisedAddresses) -> NodeDescriptor {
        NodeDescriptor {
            id: self.identity.node,
            host_uuid: self.identity.host_uuid,
            locality: self.context.settings.locality.clone(),
            state: NodeState::Active,
            version_range: self.context.settings.version_range,
            tokens: Vec::new(),
            addresses,
            security: Some(self.context.security),
        }
    }

    /// Registers `node`, the current descriptor of this node, in the catalog.
    fn register(&self, node: NodeDescriptor) -> api::CompletionFuture<u64> {
        let (completion, waiter) = api::completion();
        let cluster = self.identity.cluster;
        let cluster_name = self.context.settings.cluster_name.clone();
        let command = match self.restoration {
            Some(restoration) => {
                let time_ms = self.context.clock.wall_millis();
                CatalogCommand::RegisterRestoredNode { cluster, restoration, time_ms, node }
            }
            None => CatalogCommand::RegisterNode { cluster, cluster_name, node },
        };
        self.catalog.propose_command(&command, completion);
        waiter
    }
}
