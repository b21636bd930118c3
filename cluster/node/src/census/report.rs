//! Reports the state of this node to a census.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use api::{Cluster, Completion, Logs, Placement, ReplicaSet, on_completion};
use core_types::{Error, GroupId, NodeId, TableId};
use logs::{LogsEvent, ReplicaFault};
use lsm::TableStore;
use multi_raft::replica::catch_up::LagStatus;
use rpc::{Responder, Service};
use runtime::{Disk, DiskSpace};
use serde::{Deserialize, Serialize};
use transport::IncomingMessage;
use wal::LogWriter;

use crate::{
    NodeStatus, PeerStatus, ReplicaStatus, collector::collect, context::NodeContext,
    damage_list::DamagedFile, event_loop::Event, has_majority_of_voters, record_calls::encode_answer,
    replica_ids::range_of,
};

/// Time within which a replica must apply the committed entries to count as current. An election fits into this time.
pub(super) const BARRIER_LIMIT: Duration = Duration::from_secs(2);
/// Size below which a report leaves out the size of a table or replica, in bytes. A node may have very many of these.
const MIN_REPORTED_BYTES: u64 = 64 << 10;

/// The state of one node. Nodes exchange it as a [record](catalog::record).
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct NodeReport {
    pub(crate) is_disk_full: bool,
    /// The other nodes that this node hears from.
    pub(crate) live_peers: BTreeMap<NodeId, ClockDifference>,
    /// Replicas of the state machines.
    pub(crate) replicas: BTreeMap<GroupId, ReplicaReport>,
    /// Replicas of partitions and ranges that are not in order.
    pub(crate) replica_faults: BTreeMap<GroupId, ReplicaFault>,
    /// Nodes that have missed writes to rows, and get these rows from this node.
    pub(crate) owners_behind: BTreeSet<NodeId>,
    /// Chunks of objects that this node lacks.
    pub(crate) chunks: objects::ChunkStatus,
    /// Number of the state machines and ranges that this node leads.
    pub(crate) leaders: usize,
    /// `None` if the node keeps its data in memory.
    pub(crate) disk: Option<DiskReport>,
    /// See [`crate::Settings::max_peers`].
    pub(crate) max_peers: Option<usize>,
    /// The followers that are catching up, in the state machines and ranges that this node leads.
    pub(crate) lagging: Vec<(GroupId, LagStatus)>,
    /// Time by which the system clock is ahead of the node time, in microseconds.
    pub(crate) system_clock_ahead_us: i64,
    /// `true` if no majority of the catalog's voters has agreed on the time since the start of this node.
    pub(crate) is_time_unconfirmed: bool,
    /// See [`NodeStatus::relays`].
    pub(crate) relays: BTreeMap<NodeId, NodeId>,
    pub(crate) damaged: Vec<DamagedFile>,
    pub(crate) sizes: DataSizes,
    #[serde(default)]
    pub(crate) unnamed: crate::UnnamedPlaces,
}

/// Estimates the size of the data that a node shares with only some others, in bytes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DataSizes {
    /// The tables and indexes that have at least [`MIN_REPORTED_BYTES`].
    pub(crate) tables: BTreeMap<TableId, u64>,
    pub(crate) chunks: u64,
    /// The same for the replicas of partitions and ranges.
    pub(crate) replicas: BTreeMap<GroupId, u64>,
}

/// The size of the device with a node's data directory: see [`runtime::DiskSpace`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DiskReport {
    total_bytes: u64,
    free_bytes: u64,
    #[serde(default)]
    total_inodes: u64,
    #[serde(default)]
    free_inodes: u64,
}

impl From<DiskSpace> for DiskReport {
    fn from(DiskSpace { total_bytes, free_bytes, total_inodes, free_inodes }: DiskSpace) -> DiskReport {
        DiskReport { total_bytes, free_bytes, total_inodes, free_inodes }
    }
}

impl DiskReport {
    pub(crate) fn space(self) -> DiskSpace {
        let DiskReport { total_bytes, free_bytes, total_inodes, free_inodes } = self;
        DiskSpace { total_bytes, free_bytes, total_inodes, free_inodes }
    }
}

/// Time by which the clocks of another node are ahead: see [`PeerStatus::clock_ahead_us`].
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ClockDifference {
    pub(crate) hybrid_us: i64,
    pub(crate) wall_us: i64,
}

/// The state of a state machine's replica: see [`ReplicaStatus`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ReplicaReport {
    /// `true` if the replica has applied all entries that were committed before the census.
    pub(crate) is_current: bool,
    pub(crate) is_corrupt: bool,
    pub(crate) halted_before: Option<u64>,
    pub(crate) problem: Option<String>,
    pub(crate) warning: Option<String>,
    pub(crate) applied_index: u64,
    pub(crate) members: Placement,
    pub(crate) outgoing_voters: Vec<NodeId>,
    pub(crate) has_unsynced_members: bool,
}

/// Makes the reports of this node.
#[derive(Clone)]
pub(crate) struct Reporter {
    pub(crate) context: Arc<NodeContext>,
    pub(crate) log: LogWriter,
    pub(crate) disk: Disk,
    /// Set once the partitions exist, which need the catalog, and with it this reporter.
    pub(crate) logs: Arc<OnceLock<Weak<dyn Logs>>>,
}

impl Service for Reporter {
    fn handle(&self, _from: NodeId, _request: IncomingMessage, responder: Responder) {
        self.report(encode_answer(responder));
    }
}

impl Reporter {
    /// Returns the handle for the partitions of topics, or `None` while the node starts or stops.
    pub(crate) fn logs(&self) -> Option<Arc<dyn Logs>> {
        self.logs.get()?.upgrade()
    }

    /// Waits for the replicas of the selected groups, and passes the groups whose replicas are current to `next`.
    pub(super) fn await_replicas(
        &self,
        is_selected: fn(GroupId) -> bool,
        next: impl FnOnce(BTreeSet<GroupId>) + Send + 'static,
    ) {
        let context = self.context.clone();
        let completion = on_completion(move |status: Result<NodeStatus, Error>| {
            let status = status.unwrap_or_default();
            let is_alive = |node| node == context.published.local || status.is_alive(node);
            // The barriers of the other groups would only use up the time limit.
            let may_succeed =
                |it: &&ReplicaStatus| !it.members.voters.is_empty() && has_majority_of_voters(it, &is_alive);
            let groups =
                status.groups.iter().chain(&status.ranges).filter(may_succeed).map(|replica| replica.group);
            let groups = groups.filter(|group| is_selected(*group)).collect();
            let barrier =
                |group, completion| context.post(Event::Barrier { group, caller: None, completion });
            collect(&context.rpc, BARRIER_LIMIT, groups, barrier, |passed| {
                next(passed.into_keys().collect())
            });
        });
        self.context.post(Event::GetStatus { completion });
    }

    pub(super) fn report(&self, completion: Completion<NodeReport>) {
        let own = self.clone();
        self.await_replicas(|_| true, move |current| own.report_now(current, own.adding_disk(completion)));
    }

    /// Returns a completion that adds the facts about the disk to a report, and passes it on.
    fn adding_disk(&self, completion: Completion<NodeReport>) -> Completion<NodeReport> {
        if !self.disk.is_real() {
            return completion;
        }
        let own = self.clone();
        on_completion(move |report: Result<NodeReport, Error>| {
            own.context.read_pool.clone().submit(Box::new(move |ready| {
                let disk = own.disk.space().ok().map(DiskReport::from);
                completion.complete(ready.and(report).map(|report| NodeReport {
                    disk,
                    sizes: own.sizes(),
                    ..report
                }));
            }));
        })
    }

    fn sizes(&self) -> DataSizes {
        let NodeContext { published, tables, objects, .. } = &*self.context;
        let chunks = objects.as_ref().map_or(0, |objects| objects.folder().estimated_bytes());
        let mut sizes = DataSizes { chunks, ..DataSizes::default() };
        for (tree, bytes) in tables.store.tree_sizes() {
            match TableStore::state_machine_of(tree) {
                None => sizes.tables.extend(TableStore::table_of(tree).map(|table| (table, bytes))),
                Some((id, _)) => sizes.replicas.extend(range_of(id).map(|(group, _)| (group, bytes))),
            }
        }
        if let Some(logs) = self.logs() {
            let size_of =
                |partition: &ReplicaSet| Some((partition.group, logs.replica_bytes(partition.group)?));
            sizes
                .replicas
                .extend(published.topics().iter().flat_map(|topic| &topic.partitions).filter_map(size_of));
        }
        sizes.tables.retain(|_, bytes| *bytes >= MIN_REPORTED_BYTES);
        sizes.replicas.retain(|_, bytes| *bytes >= MIN_REPORTED_BYTES);
        sizes
    }

    fn report_now(&self, current: BTreeSet<GroupId>, completion: Completion<NodeReport>) {
        let own = self.clone();
        let on_status = on_completion(move |status: Result<NodeStatus, Error>| {
            let report = status.map(|status| own.describe(status, &current));
            let on_faults = on_completion(move |faults: Result<Vec<(GroupId, ReplicaFault)>, Error>| {
                let add = |mut report: NodeReport| {
                    report.replica_faults.extend(faults?);
                    Ok(report)
                };
                completion.complete(report.and_then(add));
            });
            own.context.post(Event::Logs(LogsEvent::find_faults(on_faults)));
        });
        self.context.post(Event::GetStatus { completion: on_status });
    }

    /// Returns the report without the partitions and the disk.
    fn describe(&self, status: NodeStatus, current: &BTreeSet<GroupId>) -> NodeReport {
        let replica = |status: ReplicaStatus| {
            let ReplicaStatus {
                group,
                is_corrupt,
                halted_before,
                problem,
                warning,
                applied_index,
                outgoing_voters,
                has_unsynced_members,
                ..
            } = status;
            let [voters, learners] = [status.members.voters, status.members.learners].map(Vec::from_iter);
            let is_current = current.contains(&group);
            let members = Placement { voters, learners };
            (
                group,
                ReplicaReport {
                    is_current,
                    is_corrupt,
                    halted_before,
                    problem,
                    warning,
                    applied_index,
                    members,
                    outgoing_voters,
                    has_unsynced_members,
                },
            )
        };
        let clocks = |peer: &PeerStatus| {
            (peer.node, ClockDifference { hybrid_us: peer.clock_ahead_us, wall_us: peer.wall_clock_ahead_us })
        };
        let is_led = |replica: &&ReplicaStatus| replica.leader == Some(self.context.published.local);
        let all = status.groups.iter().chain(&status.ranges);
        let clock = &self.context.clock;
        let cluster = self.context.published.cluster();
        NodeReport {
            system_clock_ahead_us: clock.system_micros().wrapping_sub(clock.wall_micros()).cast_signed(),
            is_time_unconfirmed: clock.confirmed().is_none(),
            lagging: all.flat_map(|it| it.lagging.iter().map(|lag| (it.group, *lag))).collect(),
            leaders: status.groups.iter().chain(&status.ranges).filter(is_led).count(),
            disk: None,
            relays: status.relays.clone(),
            damaged: self.context.damage.report(),
            max_peers: self.context.settings.max_peers,
            is_disk_full: self.context.lacks_space(),
            live_peers: status.peers.iter().filter(|peer| peer.alive).map(clocks).collect(),
            replicas: status.groups.into_iter().map(replica).collect(),
            replica_faults: range_faults(&cluster, &status.ranges, current),
            owners_behind: self.context.tables.hints.owners_behind(),
            chunks: self.context.objects.as_ref().map(|objects| objects.status(&cluster)).unwrap_or_default(),
            sizes: DataSizes::default(),
            unnamed: self.context.settings.unnamed,
        }
    }
}

/// Returns the faults of the replicas of ranges that this node should have.
fn range_faults(
    cluster: &Cluster,
    replicas: &[ReplicaStatus],
    current: &BTreeSet<GroupId>,
) -> BTreeMap<GroupId, ReplicaFault> {
    let fault_of =
        |group: GroupId| match replicas.binary_search_by_key(&group, |it| it.group).map(|at| &replicas[at]) {
            Ok(ReplicaStatus { halted_before: Some(index), .. }) => Some(ReplicaFault::Halted(*index)),
            Err(_) | Ok(ReplicaStatus { leader: None, .. }) => Some(ReplicaFault::NoLeader),
            Ok(replica) => (replica.is_corrupt || !current.contains(&group)).then_some(ReplicaFault::Behind),
        };
    let own = cluster.ranges.iter().filter(|range| range.replicas.contains(&cluster.local));
    // An idle leader does not notice that it has lost its majority.
    let fault_in = |range: &ReplicaSet| match fault_of(range.group)? {
        ReplicaFault::Behind if !range.has_majority(|node| cluster.is_live(node)) => {
            Some(ReplicaFault::NoLeader)
        }
        fault => Some(fault),
    };
    own.filter_map(|range| Some((range.group, fault_in(range)?))).collect()
}
