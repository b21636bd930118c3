//! State that the interface of the store, the event loop and the background threads share.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use catalog::PublishedCatalog;
use core_types::{Error, GroupId};
use multi_raft::{read_pool::ReadPool, replica::ReplicaShared};
use rpc::{IncarnationKey, Rpc};
use runtime::{
    Clock, Env,
    sync::{Mutex, RwLock},
};
use tables::{RecoveredTables, TablesContext, TablesEvent, TablesHost};
use tokio::sync::watch;
use transport::Transport;
use wal::{DiskRoom, RoomGauge};

use crate::{
    damage_list::{DamageList, DataFile},
    disk_gauge::DiskGauge,
    event_loop::{Event, runner::EventLoopRunner},
    recovery::failed_entries::FailedEntries,
    replica_ids::find_replica,
    second_process::ConnectedStarts,
    settings::Settings,
    state_shares::StateShares,
    wake_signal::WakeSignal,
};

/// State that several threads use. All other state belongs to the event loop.
pub(crate) struct NodeContext {
    pub(crate) settings: Settings,
    pub(crate) security: api::NodeSecurity,
    pub(crate) clock: Clock,
    pub(crate) published: Arc<PublishedCatalog>,
    /// State of the tables. State machines also use its LSM trees and its memory budget.
    pub(crate) tables: Arc<TablesContext>,
    pub(crate) state_shares: StateShares,
    pub(crate) runner: Arc<EventLoopRunner>,
    pub(crate) maintenance: Arc<WakeSignal>,
    /// LSN before which the log must drop its records, because one of its segments is damaged.
    pub(crate) wanted_log_floor: AtomicU64,
    pub(crate) damage: Arc<DamageList>,
    pub(crate) disk_gauge: Arc<DiskGauge>,
    pub(crate) read_pool: Arc<ReadPool>,
    /// Calls to other nodes.
    pub(crate) rpc: Arc<Rpc>,
    /// Calls to other nodes about chunks. They have their own limits, so that they delay no rows.
    pub(crate) chunk_rpc: Arc<Rpc>,
    pub(crate) objects: Option<Arc<objects::LocalObjects>>,
    /// Starts of the nodes to which this node is connected.
    pub(crate) connected_starts: ConnectedStarts,
    pub(crate) failed_entries: Arc<FailedEntries>,
    /// True if this node serves CQL clients. Heartbeats tell the other nodes.
    pub(crate) serves_clients: AtomicBool,
    /// `true` once this node has ended its service of clients for good.
    pub(crate) is_drained: AtomicBool,
    /// Time since boot before which this node does not ask for any leadership, because it has handed its leaders over.
    pub(crate) resigned_until: Mutex<Duration>,
    pub(crate) disk_room: RoomGauge,
    /// True while writes are rejected because the disk has no space for the memtables. The log may still have some.
    pub(crate) is_flush_blocked: AtomicBool,
    /// True as soon as the catalog has rejected the registration of this node.
    pub(crate) was_rejected: AtomicBool,
    /// True while a restore point needs the manifest unchanged.
    pub(crate) is_maintenance_paused: AtomicBool,
    /// Announces the end of each round of erasure. The receiver has seen none, so that its clones miss none.
    pub(crate) erasure_rounds: (watch::Sender<()>, watch::Receiver<()>),
    /// Memory of the batches that no file contains yet.
    partitions_bytes: AtomicUsize,
    groups: RwLock<BTreeMap<GroupId, Arc<ReplicaShared>>>,
}

/// Passes the events of tables to the event loop and to the maintenance thread.
struct NodeThreads {
    runner: Arc<EventLoopRunner>,
    maintenance: Arc<WakeSignal>,
    disk_room: RoomGauge,
}

impl TablesHost for NodeThreads {
    fn post(&self, event: TablesEvent) {
        self.runner.post(Event::Tables(event));
    }

    fn wake_maintenance(&self) {
        self.maintenance.notify();
    }

    fn disk_room(&self) -> DiskRoom {
        self.disk_room.get()
    }
}

impl NodeContext {
    /// Returns whether the disk has no room for more data, or for flushing the memtables.
    pub(crate) fn lacks_space(&self) -> bool {
        self.disk_room.get() < DiskRoom::ForData || self.is_flush_blocked.load(Ordering::Relaxed)
    }

    /// Returns `false` if the node is drained, has a full disk, or has recently handed over its leaders.
    pub(crate) fn may_take_lead(&self) -> bool {
        !self.is_drained.load(Ordering::Relaxed)
            && !self.lacks_space()
            && self.clock.time_since_boot() >= *self.resigned_until.lock()
    }

    /// Creates the state of a node. See [`TablesContext::new`] for `network`.
    pub(crate) fn new(
        env: &Env,
        settings: Settings,
        recovered: RecoveredTables,
        published: Arc<PublishedCatalog>,
        network: (Option<Arc<dyn Transport>>, IncarnationKey),
        failed_entries: FailedEntries,
        disk_room: RoomGauge,
    ) -> NodeContext {
        let runner = Arc::new(EventLoopRunner::new());
        let maintenance = Arc::<WakeSignal>::default();
        let host = Arc::new(NodeThreads {
            runner: runner.clone(),
            maintenance: maintenance.clone(),
            disk_room: disk_room.clone(),
        });
        let tables =
            TablesContext::new(env, settings.tables_settings(), recovered, published.clone(), host, network);
        let tables = Arc::new(tables);
        let damage = Arc::<DamageList>::default();
        let of_ssts = damage.clone();
        tables.store.lsm().observe_damage(move |id| of_ssts.add(DataFile::Sst(id)));
        let of_chunks = damage.clone();
        let report_chunk = move |chunk| of_chunks.add(DataFile::Chunk(chunk));
        NodeContext {
            damage,
            disk_gauge: DiskGauge::new(env.disk.clone(), settings.nearly_full_percent),
            wanted_log_floor: AtomicU64::new(0),
            state_shares: StateShares::new(&settings, tables.clone()),
            objects: settings
                .objects
                .clone()
                .map(|it| Arc::new(objects::LocalObjects::new(env, it, report_chunk))),
            security: settings.security(&env.disk),
            settings,
            clock: env.clock.clone(),
            published,
            read_pool: tables.read_pool.clone(),
            rpc: tables.rpc.clone(),
            chunk_rpc: tables.rpc.for_class(transport::MessageClass::Chunks),
            tables,
            runner,
            maintenance,
            connected_starts: ConnectedStarts::default(),
            failed_entries: Arc::new(failed_entries),
            serves_clients: AtomicBool::new(false),
            is_drained: AtomicBool::new(false),
            resigned_until: Mutex::default(),
            disk_room,
            is_flush_blocked: AtomicBool::new(false),
            was_rejected: AtomicBool::new(false),
            is_maintenance_paused: AtomicBool::new(false),
            erasure_rounds: watch::channel(()),
            partitions_bytes: AtomicUsize::new(0),
            groups: RwLock::default(),
        }
    }

    /// Returns the calls of both classes of messages.
    pub(crate) fn all_rpcs(&self) -> [Arc<Rpc>; 2] {
        [self.rpc.clone(), self.chunk_rpc.clone()]
    }

    /// Sends an event to the event loop. Runs the event loop on this thread, unless another thread is running it.
    pub(crate) fn post(&self, event: Event) {
        self.runner.post(event);
    }

    pub(crate) fn register_group(&self, id: GroupId, group: Arc<ReplicaShared>) {
        self.state_shares.add(id, group.clone());
        self.groups.write().insert(id, group);
    }

    pub(crate) fn unregister_group(&self, id: GroupId) {
        self.groups.write().remove(&id);
        self.state_shares.remove(id);
    }

    /// Returns [the id](crate::replica_ids) of this node's replica of `group`.
    pub(crate) fn replica_id(&self, group: GroupId) -> GroupId {
        find_replica(&self.groups.read(), group)
    }

    pub(crate) fn group(&self, id: GroupId) -> Result<Arc<ReplicaShared>, Error> {
        let groups = self.groups.read();
        groups.get(&find_replica(&groups, id)).cloned().ok_or_else(|| no_state_machine(id))
    }

    /// Returns this node's Raft groups, each with the generation of its state machine's tree.
    pub(crate) fn group_trees(&self) -> Vec<(GroupId, u64)> {
        let groups = self.groups.read();
        groups.iter().map(|(id, group)| (*id, group.generation.load(Ordering::Acquire))).collect()
    }

    /// Adds up the memory of all state machines. Must be called after entries were applied.
    pub(crate) fn update_state_machine_memory(&self) {
        let groups = self.groups.read();
        let bytes: usize = groups.values().map(|group| group.memory_bytes.load(Ordering::Relaxed)).sum();
        self.tables.set_state_machine_bytes(bytes + self.partitions_bytes.load(Ordering::Relaxed));
    }

    /// Counts the memory of the partitions of topics as that of state machines.
    pub(crate) fn set_partitions_bytes(&self, bytes: usize) {
        if self.partitions_bytes.swap(bytes, Ordering::Relaxed) != bytes {
            self.update_state_machine_memory();
        }
    }
}

/// Returns the error for a request to an unknown state machine.
pub(crate) fn no_state_machine(id: GroupId) -> Error {
    Error::not_found(format!("no state machine has the id {id}"))
}
