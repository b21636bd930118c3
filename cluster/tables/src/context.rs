//! State that the requests to tables, the event loop and the background threads share.

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use api::{Completion, DiskLevel, IndexEntryBuilder};
use catalog::PublishedCatalog;
use core_types::{
    ColumnId, Error, Hlc, Lsn, MAX_TOKEN, MIN_TOKEN, MemoryPool, MemoryReservation, Mutation, NodeId,
    TableId, Token, is_injected,
};
use lsm::{
    RawPage, ReadSpec, TableStore,
    tree::{ReadTier, TreeError, TreeId},
};
use multi_raft::{read_pool::ReadPool, settings::InjectedBug};
use rpc::{IncarnationKey, PeerTable, Rpc};
use runtime::{
    Clock, Env, HybridClock,
    sync::{Mutex, RwLock},
};
use transport::{NoPeers, Transport};
use wal::DiskRoom;

use crate::{
    batch_log_ages::UnfinishedBatches,
    hints::Hints,
    host::{TablesEvent, TablesHost},
    preparations::Preparations,
    purge_floors::PurgeFloors,
    schema_waiters::SchemaWaiters,
    settings::TablesSettings,
    table_info::{TableInfo, acceptor_table, rows_moved, table_dropped},
    timestamps::Timestamps,
    write_throttle::{self, WriteThrottle},
};

/// Number of log records after which maintenance checks whether it can truncate the log.
const MAINTENANCE_RECORDS: u64 = 4096;

/// The limit of bytes in flight divided by this number is the allowance of tables, and of each state machine.
const ALLOWANCE_DIVISOR: usize = 32;

/// The tables and log positions that the node has recovered during its start.
pub struct RecoveredTables {
    pub store: TableStore,
    /// LSN of the last record with mutations.
    pub applied_lsn: Lsn,
    /// Upper bound for all times that this node has issued, and the LSN of its record.
    pub clock_bound: (Hlc, Lsn),
}

/// State of the tables of a node, which several threads use.
pub struct TablesContext {
    pub settings: TablesSettings,
    pub clock: Clock,
    pub timestamps: Timestamps,
    pub store: TableStore,
    pub published: Arc<PublishedCatalog>,
    host: Arc<dyn TablesHost>,
    pub read_pool: Arc<ReadPool>,
    pub write_throttle: Arc<WriteThrottle>,
    /// Calls to other nodes.
    pub rpc: Arc<Rpc>,
    /// Current start and liveness of each other node.
    pub peers: Arc<PeerTable>,
    /// Requests that wait for a newer schema.
    pub schema_waiters: Arc<SchemaWaiters>,
    /// Hints: they name rows that other owners may lack, so that this node sends the rows later.
    pub hints: Hints,
    /// Batches whose parts will be written again. They limit what may be purged.
    pub unfinished_batches: UnfinishedBatches,
    /// Purge floors of the tables that have several owners.
    pub purge_floors: PurgeFloors,
    /// Creates the entries of secondary indexes. Set before the node serves clients or other nodes.
    pub index_entry_builder: OnceLock<Arc<dyn IndexEntryBuilder>>,
    /// Writes that are not in the queue of the log yet.
    pub preparations: Preparations,
    /// False if this node cannot communicate with other nodes.
    pub can_have_peers: bool,
    /// LSN of the last record with mutations that was applied.
    pub tables_at: AtomicU64,
    /// LSN at which maintenance runs next, even if no memtable waits to be flushed.
    maintenance_lsn: AtomicU64,
    is_real: bool,
    failed: OnceLock<Error>,
    /// All existing tables and indexes.
    infos: RwLock<BTreeMap<TableId, Arc<TableInfo>>>,
    /// Epoch of the schema that contains `infos`, or a slightly later one.
    infos_epoch: AtomicU64,
    /// True if a ring in `infos` has lost ranges. Otherwise, reads need not look for them.
    has_lost_ranges: AtomicBool,
    scheduled_drops: Mutex<Vec<TreeId>>,
    /// Memory of all writes and proposals in flight.
    in_flight: MemoryPool,
    /// The part of `in_flight` that belongs to tables.
    rows_in_flight: MemoryPool,
    machines_bytes: AtomicUsize,
}

impl TablesContext {
    /// Returns whether a node is alive. The local node always counts as alive.
    pub fn is_alive(&self, node: NodeId) -> bool {
        node == self.published.local || self.peers.exchanges_rows(node)
    }

    /// Creates the state of a node that knows no tables until the catalog is published. `transport` is `None` if there
    /// can be no other nodes. `incarnation` identifies this start of the node.
    pub fn new(
        env: &Env,
        settings: TablesSettings,
        recovered: RecoveredTables,
        published: Arc<PublishedCatalog>,
        host: Arc<dyn TablesHost>,
        (transport, incarnation): (Option<Arc<dyn Transport>>, IncarnationKey),
    ) -> TablesContext {
        let RecoveredTables { store, applied_lsn, clock_bound: (bound, bound_at) } = recovered;
        let (peers, can_have_peers) = (Arc::new(PeerTable::default()), transport.is_some());
        let transport = transport.unwrap_or_else(|| Arc::new(NoPeers));
        let hybrid_clock = Arc::new(HybridClock::new(env.clock.clone(), bound));
        let in_flight = MemoryPool::default();
        TablesContext {
            settings,
            clock: env.clock.clone(),
            rpc: Rpc::new(transport, hybrid_clock.clone(), incarnation, peers.clone()),
            timestamps: Timestamps::new(hybrid_clock, host.clone(), bound, bound_at),
            store,
            published,
            host,
            read_pool: Arc::default(),
            write_throttle: Arc::default(),
            peers,
            schema_waiters: Arc::default(),
            hints: Hints::default(),
            unfinished_batches: UnfinishedBatches::default(),
            purge_floors: PurgeFloors::default(),
            index_entry_builder: OnceLock::new(),
            preparations: Preparations::default(),
            can_have_peers,
            tables_at: AtomicU64::new(applied_lsn.0),
            maintenance_lsn: AtomicU64::new(MAINTENANCE_RECORDS),
            is_real: env.disk.is_real(),
            failed: OnceLock::new(),
            infos: RwLock::default(),
            infos_epoch: AtomicU64::new(0),
            has_lost_ranges: AtomicBool::new(false),
            scheduled_drops: Mutex::default(),
            rows_in_flight: in_flight.child(),
            in_flight,
            machines_bytes: AtomicUsize::new(0),
        }
    }

    /// Stops the node after an error that leaves its data on disk in doubt, so that it writes nothing more. With a real
    /// disk, the process ends. With a simulated disk, the first error is kept, and all further requests fail with it.
    pub fn fail(&self, error: Error) {
        if self.is_real {
            runtime::process::abort(&format!("the node cannot continue: {error}"));
        }
        if self.failed.get().is_some() {
            return;
        }
        tracing::error!("the node cannot continue: {error}");
        let _ = self.failed.set(error);
    }

    /// Returns the error that has stopped the node, if there is one.
    pub fn failure(&self) -> Option<&Error> {
        self.failed.get()
    }

    /// Applies the mutations of the record at `lsn`, which is durable. Only the log calls this method, so mutations are
    /// applied in the order of the log.
    pub(crate) fn apply(&self, lsn: Lsn, mutations: &[Mutation]) -> Result<(), Error> {
        if let Err(error) = self.store.apply(lsn, mutations) {
            let cause = Error::from(error);
            self.fail(cause.clone());
            // The record is in the log, so the next start may apply it.
            return Err(Error::uncertain(cause.message));
        }
        self.tables_at.store(lsn.0, Ordering::Release);
        self.on_log_grown(lsn);
        Ok(())
    }

    /// Wakes maintenance if it may have work after the log has reached `lsn`. Usually, the work is to flush frozen
    /// memtables. Maintenance also runs once for every [`MAINTENANCE_RECORDS`] records, because some records extend the
    /// log without filling a memtable.
    pub fn on_log_grown(&self, lsn: Lsn) {
        let due = self.maintenance_lsn.load(Ordering::Relaxed);
        if lsn.0 >= due || self.store.lsm().compaction_debt().frozen_bytes > 0 {
            self.maintenance_lsn.store(lsn.0 + MAINTENANCE_RECORDS, Ordering::Relaxed);
            self.wake_maintenance();
        }
    }

    /// Completes a write. If there is much compaction debt, the answer is delayed.
    pub(crate) fn answer_write(&self, completion: Completion<()>, reservation: MemoryReservation) {
        self.write_throttle.answer(completion, reservation, &self.clock, self.write_delay());
    }

    /// Returns by how much answers to writes are currently delayed.
    pub(crate) fn write_delay(&self) -> Duration {
        write_throttle::delay(&self.store.lsm().compaction_debt(), self.settings.memtables_max)
    }

    /// Starts the thread that sends delayed answers to writes.
    pub fn start_write_throttle(self: &Arc<Self>) -> std::io::Result<()> {
        let own = self.clone();
        self.write_throttle.start(self.clock.clone(), move || own.write_delay())
    }

    /// See [`TablesHost::post`].
    pub(crate) fn post(&self, event: TablesEvent) {
        self.host.post(event);
    }

    /// See [`TablesHost::wake_maintenance`].
    pub fn wake_maintenance(&self) {
        self.host.wake_maintenance();
    }

    /// Returns whether this node leads the catalog's Raft group.
    pub async fn leads_catalog(&self) -> bool {
        api::future_of(|completion| self.post(TablesEvent::LeadsCatalog(completion))).await.unwrap_or(false)
    }

    /// Fails if a table does not exist any more.
    pub(crate) fn check_table(&self, table: TableId) -> Result<(), Error> {
        self.with_info(table, |_| ())
    }

    /// Fails if a client could miss rows that were lost ([`api::Ring::lost_ranges`]) when it reads a table or index. `tokens`
    /// returns the tokens that it reads.
    pub(crate) fn check_not_lost(
        &self,
        table: TableId,
        tokens: impl FnOnce() -> RangeInclusive<Token>,
    ) -> Result<(), Error> {
        let is_lost = |info: &TableInfo| match info.index_of {
            Some(indexed) => info.ring.is_lost(indexed, MIN_TOKEN..=MAX_TOKEN),
            None => info.ring.is_lost(table, tokens()),
        };
        if !self.has_lost_ranges.load(Ordering::Acquire) || !self.with_info(table, is_lost)? {
            return Ok(());
        }
        Err(Error::corrupt(
            "all nodes that stored these rows were removed from the cluster. To read what was written since, accept \
             the loss with `holdfast repair accept-loss KEYSPACE`",
        ))
    }

    /// Returns the columns that were removed from a table; none if the table does not exist.
    pub(crate) fn dropped_columns(&self, table: TableId) -> Vec<ColumnId> {
        self.with_info(table, |info| info.dropped_columns.to_vec()).unwrap_or_default()
    }

    /// Returns the properties of a table or index, or an error if it does not exist.
    pub fn table_info(&self, table: TableId) -> Result<Arc<TableInfo>, Error> {
        let infos = self.infos.read();
        infos.get(&table).cloned().ok_or_else(table_dropped)
    }

    /// Passes the properties of a table to `get`, and returns its result. This costs less than a counted reference,
    /// which all threads would change.
    pub fn with_info<T>(&self, table: TableId, get: impl FnOnce(&TableInfo) -> T) -> Result<T, Error> {
        let infos = self.infos.read();
        infos.get(&table).map(|info| get(info)).ok_or_else(table_dropped)
    }

    /// Returns the epoch of the schema that other nodes need for requests of this node. Must be called after the
    /// properties of the tables were read. They may be part of a schema that this node will publish in a moment.
    pub fn schema_epoch(&self) -> u64 {
        self.infos_epoch.load(Ordering::Acquire)
    }

    /// Rejects a request whose nodes were chosen with this version of a table's ring, if owners have changed since. The
    /// version before the current one is still accepted, because the quorums of neighbouring versions overlap. This
    /// node must have the schema of the node that has planned the request, or a later one.
    pub fn check_ring(&self, table: TableId, version: u64) -> Result<(), Error> {
        let current = self.with_info(table, |info| info.ring.version)?;
        let accepts_all = is_injected!(self.settings.injected_bug, InjectedBug::OldRingAccepted);
        let oldest = if accepts_all { 0 } else { current.saturating_sub(1) };
        if (oldest..=current).contains(&version) { Ok(()) } else { Err(rows_moved()) }
    }

    /// Returns the time before which the deletions of a table with several owners may be purged, in seconds since 1970;
    /// 0 if none may be purged yet. Whatever the purge floor is, deletions are kept for `gc_grace_seconds`, and until
    /// earlier batches are finished.
    pub fn purged_before_seconds(&self, table: TableId) -> u32 {
        let purged_before = |info: &TableInfo| {
            let kept_micros = info.deletions_kept_seconds.saturating_mul(1_000_000);
            let old_enough = self.clock.expiry().micros().saturating_sub(kept_micros);
            let floor = self.purge_floors.lowest(table, info.ring.version);
            let ignores_batches =
                is_injected!(self.settings.injected_bug, InjectedBug::UnfinishedBatchIgnored);
            let oldest_batch = self.unfinished_batches.oldest().filter(|_| !ignores_batches).unwrap_or(floor);
            floor.min(oldest_batch).0.min(old_enough) / 1_000_000
        };
        let seconds = self.with_info(table, purged_before).unwrap_or(0);
        u32::try_from(seconds).unwrap_or(u32::MAX)
    }

    /// Reads everything that this node stores for the selected rows, including deletions. The page also contains the
    /// time before which this node may have purged deletions.
    pub fn read_raw(&self, spec: &ReadSpec, tier: ReadTier) -> Result<RawPage, TreeError> {
        let page = self.store.read_raw(spec, tier)?;
        Ok(RawPage { purged_before_seconds: self.purged_before_seconds(spec.table), ..page })
    }

    /// Returns the current time of this node's hybrid clock.
    pub fn hybrid_now(&self) -> Hlc {
        self.timestamps.clock().now()
    }

    /// Sets the time of death of each deletion in a client's write: see [`Mutation::date_deletions`].
    pub fn date_deletions(&self, mutations: &mut [Mutation]) {
        let now_seconds = u32::try_from(self.hybrid_now().0 / 1_000_000).unwrap_or(u32::MAX);
        mutations.iter_mut().for_each(|mutation| mutation.date_deletions(now_seconds));
    }

    /// Rejects rows that are too old: see [`TablesSettings::row_age_max`]. `accepted_at` is the time at which the oldest of
    /// them was accepted from a client or read from storage. Must be called just before the rows enter the queue of the
    /// log, while a [preparation](Preparations) is in progress.
    pub fn check_age(&self, accepted_at: Hlc) -> Result<(), Error> {
        let age_max = self.settings.row_age_max.as_micros() as u64;
        let bug = self.settings.injected_bug;
        let is_too_old = if is_injected!(bug, InjectedBug::AgeLimitedByFloor) {
            let floor =
                |(table, info): (TableId, Arc<TableInfo>)| self.purge_floors.lowest(table, info.ring.version);
            self.all_tables().into_iter().any(|table| accepted_at < floor(table))
        } else {
            self.hybrid_now().0 > accepted_at.0.saturating_add(age_max)
                && !is_injected!(bug, InjectedBug::LateRowsStored | InjectedBug::OldCommitRepeated)
        };
        if !is_too_old {
            return Ok(());
        }
        reject("old_rows", "the rows were on their way for too long".into())
    }

    /// Returns the properties of all existing tables and indexes.
    pub fn all_tables(&self) -> BTreeMap<TableId, Arc<TableInfo>> {
        self.infos.read().clone()
    }

    /// Replaces the set of existing tables and indexes. `epoch` is that of the schema that contains them.
    pub fn publish_tables(&self, epoch: u64, infos: BTreeMap<TableId, Arc<TableInfo>>) {
        // The epoch must be stored before the tables. Otherwise, a request could name an earlier schema than the one with
        // its ring. Its receiver would then not wait for this ring, and would reject the request.
        self.infos_epoch.store(epoch, Ordering::Release);
        let has_lost_ranges = infos.values().any(|info| !info.ring.lost_ranges.is_empty());
        self.has_lost_ranges.store(has_lost_ranges, Ordering::Release);
        *self.infos.write() = infos;
    }

    /// Schedules a table and its Paxos state to be dropped. The maintenance thread drops them, because dropping writes
    /// to the disk. Mutations of the table that are still in flight will have no effect.
    pub(crate) fn drop_table(&self, table: TableId) {
        self.schedule_table_drop(table);
        self.schedule_table_drop(acceptor_table(table));
        self.wake_maintenance();
    }

    pub(crate) fn schedule_table_drop(&self, table: TableId) {
        self.schedule_tree_drop(TableStore::table_tree(table));
    }

    pub fn schedule_tree_drop(&self, tree: TreeId) {
        self.scheduled_drops.lock().push(tree);
    }

    /// Removes and returns the trees that are scheduled to be dropped.
    pub fn take_scheduled_drops(&self) -> Vec<TreeId> {
        std::mem::take(&mut *self.scheduled_drops.lock())
    }

    /// Sets the memory of all state machines, which counts towards the memory budget.
    pub fn set_state_machine_bytes(&self, bytes: usize) {
        self.machines_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Returns the memory of memtables and state machines, in bytes. Only flushes and deletions free this memory.
    pub fn memory_bytes(&self) -> usize {
        self.store.lsm().compaction_debt().memtable_bytes as usize
            + self.machines_bytes.load(Ordering::Relaxed)
    }

    /// Creates the pool in which one state machine counts its proposals in flight.
    pub fn new_in_flight_pool(&self) -> MemoryPool {
        self.in_flight.child()
    }

    /// Reserves memory for a request to tables: see [`TablesContext::admit_to`].
    pub(crate) fn admit(&self, bytes: usize) -> Result<MemoryReservation, Error> {
        self.admit_to(&self.rows_in_flight, bytes)
    }

    /// Reserves `bytes` in the pool of tables or of a state machine. If a limit is exceeded, fails as busy, and the
    /// request has no effect. Only memtables and requests in flight can exceed a limit, so the failure is temporary.
    pub fn admit_to(&self, pool: &MemoryPool, bytes: usize) -> Result<MemoryReservation, Error> {
        if let Some(cause) = self.failure() {
            return Err(cause.clone());
        }
        let memtables = self.store.lsm().compaction_debt().memtable_bytes as usize;
        if memtables > self.settings.memtables_max {
            self.wake_maintenance();
            return reject(
                "memtables",
                "too much data waits to be written to files: the disk is full or too slow".into(),
            );
        }
        let TablesSettings { memory_budget_bytes, cache_bytes, in_flight_bytes, .. } = self.settings;
        let reservation = pool.reserve(bytes);
        // The requests of others cannot take this allowance.
        if pool.used() <= in_flight_bytes.min(memory_budget_bytes) / ALLOWANCE_DIVISOR {
            return Ok(reservation);
        }
        // State machines have their own limits. However large they are, they leave a quarter of the budget.
        let machines = self.machines_bytes.load(Ordering::Relaxed).min(memory_budget_bytes / 8 * 3);
        let (in_flight, budget) = (self.in_flight.used(), memory_budget_bytes - cache_bytes - machines);
        if memtables + in_flight > budget {
            return reject(
                "memory",
                format!(
                    "the memory budget (memory.budget_bytes) is used up: memtables and requests in flight \
                     need more than the {budget} bytes that are left for them"
                ),
            );
        }
        if in_flight > in_flight_bytes {
            return reject("in_flight", "too many requests are in flight".into());
        }
        Ok(reservation)
    }

    /// Checks that the disk has room for mutations, and reserves their memory: see [`TablesContext::admit`].
    pub(crate) fn admit_mutations(&self, mutations: &[Mutation]) -> Result<MemoryReservation, Error> {
        self.check_room_for(mutations)?;
        self.admit(mutations.iter().map(Mutation::memory_bytes).sum())
    }

    pub(crate) fn check_room_for(&self, mutations: &[Mutation]) -> Result<(), Error> {
        let adds_data = mutations.iter().any(Mutation::adds_data);
        self.check_room(if adds_data { DiskRoom::ForData } else { DiskRoom::ForDeletions })
    }

    /// Returns `Busy` if at least half of a partition's replicas have a full disk. Paxos acceptors store whatever their
    /// proposer sends, so a conditional write would use up the space that they need for deletions.
    pub(crate) fn check_room_of_owners(&self, table: TableId, token: Token) -> Result<(), Error> {
        let cluster = self.published.cluster();
        let lacks_room = |info: &TableInfo| {
            let owners = &info.ring.range_of(token).owners;
            2 * owners.iter().filter(|owner| cluster.disk_level(**owner) == DiskLevel::Full).count()
                >= owners.len()
        };
        if cluster.disk_levels.is_empty() || !self.with_info(table, lacks_room)? {
            return Ok(());
        }
        reject("disk", api::FULL_REPLICAS.into())
    }

    /// Fails as busy unless the disk has the room that a write needs. The writes to tables and to state machines all go
    /// through this check, which keeps the last free space for deletions and for the start of the node.
    pub fn check_room(&self, needed: DiskRoom) -> Result<(), Error> {
        if self.host.disk_room() >= needed {
            return Ok(());
        }
        reject(
            "disk",
            "the disk of this node is full: delete data, free some space, or use another node".into(),
        )
    }
}

fn reject<T>(why: &'static str, message: String) -> Result<T, Error> {
    metrics::counter!("holdfast_refused_total", "why" => why).increment(1);
    Err(Error::busy(message))
}
