//! Runs all nodes of a restore point as a cluster inside this process.
//!
//! The nodes recover as at any other start, so reading or merging their data needs no second way of recovery. They have
//! no listeners. The protocols do none of their background work, so no session, lease or record expires.

mod network;
mod node_folders;
mod progress;

use std::{collections::BTreeMap, net::Ipv4Addr, path::Path, sync::Arc, time::Duration};

use api::{Locality, NodeState, Store};
use backup::EmptyDirectory;
use core_types::{Error, NodeId};
use node::{AdvertisedAddresses, BootstrapConfig, NewCluster, Node};
use protocol_common::{DataFolders, ProtocolSettings, ProtocolSetup, TlsPolicy};
use runtime::{Clock, Disk, Entropy, Env, task::JoinHandle};
use transport::Transport;

use self::network::LocalNetwork;
use super::source::RestoreSource;
use crate::{
    commands::backup::target_error,
    exit::{ExitError, ExitReason, unusable},
    protocols::{groups, state_machines_of},
    settings::ComponentSettings,
};

/// Time between two steps of a change of the cluster. It is short, because no requests of clients have to end
/// meanwhile.
const STEP_PAUSE: Duration = Duration::from_millis(20);
/// Time without progress after which a wait fails, if the nodes have little data. A change of owners that needs a lost
/// node is withdrawn only after a minute.
const STALL_LIMIT: Duration = Duration::from_secs(120);
/// The limit [`STALL_LIMIT`] grows by a second for each such number of stored bytes.
const BYTES_PER_STALL_SECOND: u64 = 16 << 20;

/// The running nodes of a restore point. Dropping this value stops them.
pub(crate) struct TemporaryCluster {
    running: RunningNodes,
    disks: BTreeMap<NodeId, Disk>,
    stall_limit: Duration,
}

/// Nodes that exchange messages. Dropping this value stops them.
struct RunningNodes {
    nodes: BTreeMap<NodeId, Arc<Node>>,
    /// The node that answers requests.
    main: Arc<Node>,
    /// Deliver the messages, and move the volumes of objects.
    tasks: Tasks,
}

/// Tasks that end when this value is dropped.
pub(super) struct Tasks(Vec<JoinHandle<()>>);

impl TemporaryCluster {
    /// Downloads the files of the nodes into the folders `node-N` below `work_dir`, or continues an interrupted download.
    /// `disk` is that directory, and must be locked.
    pub(crate) async fn download(
        source: &RestoreSource,
        disk: &Disk,
        work_dir: &Path,
    ) -> Result<EmptyDirectory, ExitError> {
        let origin = format!("the nodes {:?} of {:032x}", source.nodes(), source.point.cluster);
        let download = async {
            for id in source.nodes() {
                source.point.download(id, &Disk::real(work_dir.join(node_folders::name(id)))?).await?;
            }
            Ok(())
        };
        EmptyDirectory::download(disk, &origin, download).await.map_err(target_error)
    }

    /// Starts the nodes that [`TemporaryCluster::download`] has put below `work_dir`, and waits until they can answer.
    /// The caller must empty `work_dir` after an error, and after it has dropped the cluster.
    pub(crate) async fn start(
        source: &RestoreSource,
        work_dir: &Path,
    ) -> Result<TemporaryCluster, ExitError> {
        let new_cluster = NewCluster { id: Entropy::real().uuid(), peers: BTreeMap::new() };
        let (mut disks, mut bytes) = (BTreeMap::new(), 0);
        let dirs = source.nodes().into_iter().map(|id| Disk::real(work_dir.join(node_folders::name(id))));
        let dirs: Vec<Disk> = dirs.collect::<Result<_, _>>().map_err(unusable)?;
        for (id, dir) in source.nodes().into_iter().zip(&dirs) {
            let disk = source.prepare_node(id, dir, &dirs, &new_cluster).await?;
            bytes += node_folders::stored_bytes(&disk).map_err(unusable)?;
            disks.insert(id, disk);
        }
        let stall_limit = STALL_LIMIT + Duration::from_secs(bytes / BYTES_PER_STALL_SECOND);

        // A node must start with its old locality, which only the running catalog knows. So the nodes may start twice.
        let configured = source.settings().components()?.node.locality;
        let guessed = disks.keys().map(|id| (*id, configured.clone())).collect();
        let running = RunningNodes::start(source, &disks, &guessed).await?;
        let mut cluster = TemporaryCluster { running, disks, stall_limit };
        let catalog = cluster.wait_until(async || cluster.running.current_catalog().await).await?;
        let restored = || catalog.remaining_nodes().filter(|node| guessed.contains_key(&node.id));
        let localities = restored().map(|node| (node.id, node.locality.clone())).collect();
        let main = restored().find(|node| node.state == NodeState::Active).map(|node| node.id);
        let main = main.ok_or_else(|| {
            ExitError::new(ExitReason::Data, "the restore point has only nodes that were joining or leaving")
        })?;
        if localities != guessed {
            cluster.restart(source, &localities).await?;
        }
        cluster.running.main = cluster.running.nodes[&main].clone();
        cluster.wait_until_ready().await?;
        Ok(cluster)
    }

    /// Returns the store of one node. It needs no login.
    pub(crate) fn store(&self) -> &Store {
        self.main_node().store()
    }

    /// Returns the active node whose store [`TemporaryCluster::store`] returns.
    pub(super) fn main_node(&self) -> &Node {
        &self.running.main
    }

    pub(super) fn nodes(&self) -> &BTreeMap<NodeId, Arc<Node>> {
        &self.running.nodes
    }

    /// Lets the nodes register, change the members of Raft groups, and remove nodes that have left. Rows and partitions
    /// also move without these tasks.
    pub(super) fn reconcile(&self) -> Tasks {
        let reconcile = |node: Arc<Node>| async move {
            let names = groups();
            while node.reconcile(&names).await.is_ok() {
                runtime::time::sleep(STEP_PAUSE).await;
            }
        };
        Tasks(self.nodes().values().cloned().map(reconcile).map(runtime::task::spawn).collect())
    }

    /// Repeats `check` until it succeeds. Its temporary errors say what the nodes still have to do.
    pub(super) async fn wait_until<T>(
        &self,
        check: impl AsyncFn() -> Result<T, Error>,
    ) -> Result<T, ExitError> {
        let check_with_disk = async || match check().await {
            Err(cause) if self.nodes().values().any(|node| node.is_disk_full()) => {
                Err(Error::new(cause.kind, format!("the disk is full, and {cause}")))
            }
            outcome => outcome,
        };
        progress::wait_until(self.stall_limit, check_with_disk).await
    }

    /// Stops all nodes, and checks that the main node starts without the others. Then moves its files up to the working
    /// directory `work_dir`, and removes the folders of all nodes.
    pub(super) async fn keep_main_node(
        mut self,
        source: &RestoreSource,
        work_dir: &Disk,
    ) -> Result<(), ExitError> {
        let (id, locality) =
            (self.main_node().identity().node, source.settings().components()?.node.locality);
        let unflushed = || Error::busy(format!("the restored node {id} is writing its files"));
        self.wait_until(async || self.main_node().flush().await?.then_some(()).ok_or_else(unflushed)).await?;
        self.restart(source, &[(id, locality)].into()).await?;
        self.wait_until_ready().await?;
        self.running.stop().await?;
        // If the cluster had certificates from files, the node could otherwise not start without them.
        if node::load_secret(&self.disks[&id])?.is_none() {
            node::save_secret(&self.disks[&id], &Entropy::real().bytes())?;
        }
        node_folders::link_all(&self.disks[&id], work_dir).map_err(unusable)?;
        self.disks
            .keys()
            .try_for_each(|id| work_dir.remove_folder(&node_folders::name(*id)))
            .map_err(unusable)
    }

    async fn restart(
        &mut self,
        source: &RestoreSource,
        localities: &BTreeMap<NodeId, Locality>,
    ) -> Result<(), ExitError> {
        self.running.stop().await?;
        self.running = RunningNodes::start(source, &self.disks, localities).await?;
        Ok(())
    }

    /// Waits until all nodes that are active or have rows are registered and alive, and have the current schema.
    async fn wait_until_ready(&self) -> Result<(), ExitError> {
        let _reconciliation = self.reconcile();
        self.wait_until(async || {
            self.store().catalog_barrier().await?;
            let (cluster, schema) = (self.store().catalog.cluster(), self.store().catalog.schema());
            let needed =
                cluster.nodes.iter().filter(|it| it.state == NodeState::Active || schema.has_rows_on(it.id));
            for (id, node) in needed.filter_map(|it| self.nodes().get_key_value(&it.id)) {
                let is_ready =
                    cluster.is_live(*id) && node.is_registered() && node.wait_for_current_schema().await;
                if !is_ready {
                    return Err(Error::busy(format!("the restored node {id} is still starting")));
                }
            }
            Ok(())
        })
        .await
    }
}

impl RunningNodes {
    /// Starts the nodes that `localities` contains, all at the same time. The first one becomes the main node.
    async fn start(
        source: &RestoreSource,
        disks: &BTreeMap<NodeId, Disk>,
        localities: &BTreeMap<NodeId, Locality>,
    ) -> Result<RunningNodes, ExitError> {
        let network = LocalNetwork::new(localities.keys().copied());
        let mut starts = Vec::new();
        for (id, locality) in localities {
            let mut settings = source.settings().components()?;
            let (node, locality) = (settings.node.shared_by(localities.len()), locality.clone());
            settings.node = node::Settings { locality, ..node };
            settings.node.repair.ring_step_pause = Some(STEP_PAUSE);
            // No time has passed for the data since the point. So the logged batches that were under way count as
            // recent, and any node with their record finishes them.
            let now_ms = Clock::real().wall_micros() / 1_000;
            let point_age_ms = now_ms.saturating_sub(source.point.description().time_ms);
            settings.node.row_age_max += Duration::from_millis(point_age_ms);
            let (disk, transport) = (disks[id].clone(), network.transport_of(*id));
            starts.push(runtime::task::spawn_blocking(move || start_node(settings, disk, transport)));
        }
        // Even if one start fails, all must have ended before the files are removed.
        let mut started = Vec::new();
        for start in starts {
            started.push(start.await.unwrap_or_else(|_| Err(Error::bug("the start of a node panicked"))));
        }
        let with_id = |(id, started): (&NodeId, Result<Node, Error>)| match started {
            Ok(node) => Ok((*id, Arc::new(node))),
            Err(cause) => {
                Err(Error::new(cause.kind, format!("the restored node {id} cannot start: {cause}")))
            }
        };
        let nodes: BTreeMap<_, _> = localities.keys().zip(started).map(with_id).collect::<Result<_, _>>()?;
        let main = nodes.values().next().cloned();
        let main = main.ok_or_else(|| Error::corrupt("the restore point contains no node"))?;
        let mut tasks = network.connect(&nodes);
        // A restore must show the objects as they were, so expiry rules do not run here.
        tasks.extend(
            nodes
                .values()
                .cloned()
                .map(|node| runtime::task::spawn(async move { node.run_objects(false).await })),
        );
        Ok(RunningNodes { tasks: Tasks(tasks), nodes, main })
    }

    /// Returns the cluster with all acknowledged changes. A node that was joining or leaving may have no catalog.
    async fn current_catalog(&self) -> Result<Arc<api::Cluster>, Error> {
        for node in self.nodes.values() {
            let status = node.status().await?;
            if status.groups.iter().any(|group| group.group == api::CATALOG_GROUP && group.is_leader) {
                node.store().catalog_barrier().await?;
                return Ok(node.store().catalog.cluster());
            }
        }
        Err(Error::busy("the restored nodes have not elected a leader of the catalog"))
    }

    /// Stops the nodes, and waits for the end of their tasks. Otherwise the repair of objects would notice the deletion of
    /// a node's folder, and create new files in it.
    async fn stop(&mut self) -> Result<(), Error> {
        self.stop_nodes()?;
        while let Some(task) = self.tasks.0.pop() {
            task.abort();
            // An aborted task returns an error.
            let _ = task.await;
        }
        Ok(())
    }

    /// Stops all nodes, even if one of them fails. A second call does nothing.
    fn stop_nodes(&self) -> Result<(), Error> {
        self.nodes.values().map(|node| node.stop()).fold(Ok(()), Result::and)
    }
}

impl Drop for RunningNodes {
    fn drop(&mut self) {
        // Tasks may keep the nodes alive a little longer.
        if let Err(cause) = self.stop_nodes() {
            tracing::warn!("a temporary node has not stopped cleanly: {cause}");
        }
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
    }
}

/// Recovers a node with the state machines of all protocols. Waits for the disk.
fn start_node(settings: ComponentSettings, disk: Disk, transport: Arc<dyn Transport>) -> Result<Node, Error> {
    let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk };
    let create = |protocol_settings: Box<dyn ProtocolSettings>| {
        protocol_settings.create(ProtocolSetup {
            clock: env.clock.clone(),
            entropy: env.entropy.clone(),
            tls: TlsPolicy::Off,
            quota: settings.client_quota.clone(),
            max_temporary_files: settings.max_temporary_files,
            host_names: Vec::new(),
            folders: DataFolders { disk: env.disk.clone(), data: node::TREE_FOLDER, log: node::LOG_FOLDER },
            disk: env.disk.clone(),
            is_encrypted: env.disk.master_key().is_some(),
        })
    };
    let servers: Vec<_> = settings.protocols.into_iter().map(create).collect();
    // Only a node with an address for this listener takes partitions of topics.
    let addresses =
        AdvertisedAddresses::from([(api::LOGS_LISTENER.to_owned(), (Ipv4Addr::UNSPECIFIED.into(), 0))]);
    let bootstrap_config = BootstrapConfig::for_next_start(&env.disk, transport, groups().into_keys())?;
    let machines = state_machines_of(&servers);
    let node = Node::start_in_cluster(&env, settings.node, machines, addresses, bootstrap_config)?;
    if let Some(builder) = servers.iter().find_map(|server| server.index_entry_builder()) {
        node.set_index_entry_builder(builder);
    }
    Ok(node)
}
