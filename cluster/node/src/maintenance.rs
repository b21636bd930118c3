//! Background maintenance: flushes memtables, compacts SSTs, truncates the WAL and drops trees.
//!
//! ```text
//! memtable is full --> flush and compaction --> the WAL's stream of tables is trimmed       up to what is flushed
//!                                          \--> each Raft group stores its truncated state,
//!                                               and its stream is trimmed
//! ```
//! In a running node, a thread does this work. Writes wake the thread when there is something to do. Tests run the work
//! step by step. An idle node uses its disk only to free space, and for [`crate::erasure`].
//!
//! **Rarely written streams.** The WAL can drop a segment only if no record in it is needed any more. All tables share
//! one stream, which can only be trimmed from its beginning. So a single old row in the memtable of a rarely written
//! table would keep all later records of all tables. Every idle state machine would also keep the segment with its last
//! records. When the WAL has grown by [`crate::Settings::log_retained_bytes`], the data in older records is therefore
//! stored again: memtables are flushed, and Raft groups write their truncated states again. The node also writes its
//! own records again: the bound for the times in its Paxos ballots, and the known incarnations of other nodes.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use core_types::{GroupId, Lsn, is_injected};
use lsm::{
    TableStore,
    tree::{Corruption, GcHorizon, TreeError, TreeId, WorkStatus},
};
use multi_raft::{settings::InjectedBug, wal_records};
use runtime::{Clock, Disk, Env};
use tables::table_info::data_table;
use wal::LogWriter;

use crate::{
    context::NodeContext,
    erasure::Erasure,
    event_loop::Event,
    stored_time,
    wake_signal::{MaintenanceResult, WakeReason},
};

/// Number of bytes to flush or compact in one step, before other work is checked.
const STEP_BYTES: u64 = 1 << 20;

/// The node counts as quiet if its memtables grow by at most this many bytes while the thread waits.
const QUIET_BYTES: u64 = 256 << 10;
/// Time between two checks whether deleted data must be removed.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Minimum number of checks per [`crate::Settings::erasure_interval`]. A round of erasure needs at least three checks.
const CHECKS_PER_ERASURE: u32 = 8;

/// Performs the maintenance of a node.
pub(crate) struct MaintenanceWorker {
    context: Arc<NodeContext>,
    log: LogWriter,
    clock: Clock,
    /// LSN up to which the stream of tables was trimmed.
    trimmed: Lsn,
    /// Generation of each group's tree, and the LSN up to which it was flushed, as last reported to the group.
    groups: BTreeMap<GroupId, (u64, Lsn)>,
    /// Points in the log, each with the number of bytes written before it and the LSN of the next record. A new point
    /// is added whenever another eighth of `log_retained_bytes` was written.
    marks: VecDeque<(u64, Lsn)>,
    /// LSN before which no record of the log should still be needed.
    floor: Lsn,
    /// New value for `floor`.
    wanted_floor: Option<Lsn>,
    /// Id of the segment that was active when a full disk last caused a truncation of the WAL. Limits such truncations
    /// to one per segment.
    shortened_in: u64,
    disk: Disk,
    /// Loaded by the first check, so that the start of a node does not wait for it.
    erasure: Option<Erasure>,
    /// The time since boot of the next check whether deleted data must be removed.
    next_check: Duration,
    /// The last time that this start has stored with [`stored_time::update`].
    stored_time: Option<Duration>,
}

impl MaintenanceWorker {
    pub(crate) fn new(context: Arc<NodeContext>, log: LogWriter, env: &Env) -> MaintenanceWorker {
        let stats = log.stats();
        let settings = &context.settings;
        let retained_segments = settings.log_retained_bytes / settings.log.segment_bytes + 2;
        MaintenanceWorker {
            marks: VecDeque::from([(stats.bytes, stats.next_lsn)]),
            // Segments of earlier starts count as well. Otherwise the log of a node that restarts often could grow
            // without limit.
            wanted_floor: (stats.segments > retained_segments).then_some(stats.next_lsn),
            shortened_in: 0,
            context,
            log,
            clock: env.clock.clone(),
            disk: env.disk.clone(),
            erasure: None,
            next_check: Duration::ZERO,
            stored_time: None,
            trimmed: Lsn(0),
            groups: BTreeMap::new(),
            floor: Lsn(0),
        }
    }

    pub(crate) fn step(&mut self) -> MaintenanceResult {
        if self.context.is_maintenance_paused.load(Ordering::SeqCst) {
            // The end of the pause wakes the thread.
            return MaintenanceResult::Done;
        }
        let dropped = self.drop_trees();
        self.raise_floor();
        let lsm = self.context.tables.store.lsm();
        let worked = lsm.run_maintenance(STEP_BYTES, &|tree| self.horizon(tree));
        let result = match worked {
            Ok(WorkStatus::More) => MaintenanceResult::More,
            Ok(WorkStatus::Done) => dropped,
            Err(TreeError::DiskFull) => MaintenanceResult::DiskFull,
            // The error message names the file. The tree that contains this file is no longer compacted, and reads of
            // the damaged data fail.
            Err(error @ (TreeError::Corrupt(_) | TreeError::Version { .. } | TreeError::Disk(_))) => {
                tracing::error!("{error}");
                self.report_corruption(error);
                MaintenanceResult::More
            }
            Err(error) => {
                self.context.tables.fail(error.into());
                return MaintenanceResult::Done;
            }
        };
        let is_flush_blocked = result == MaintenanceResult::DiskFull
            && lsm.compaction_debt().memtable_bytes
                > self.context.settings.tables_settings().memtables_max as u64;
        self.context.is_flush_blocked.store(is_flush_blocked, Ordering::Relaxed);
        self.trim();
        result
    }

    /// Requests the work that removes deleted data, if a check is due. Later steps do that work.
    pub(crate) fn remove_deleted(&mut self) {
        let now = self.clock.time_since_boot();
        if now < self.next_check {
            return;
        }
        self.next_check =
            now + CHECK_INTERVAL.min(self.context.settings.erasure_interval / CHECKS_PER_ERASURE);
        self.disk.keep_ballast();
        self.log.measure_room();
        stored_time::update(&self.disk, &self.clock, &mut self.stored_time);
        self.context.tables.store.lsm().sweep_for_space(now);
        let wall_time = Duration::from_micros(self.clock.wall_micros());
        let erasure = self.erasure.get_or_insert_with(|| Erasure::load(self.disk.clone(), wall_time));
        if let Some(floor) = erasure.advance(&self.context, &self.log, wall_time) {
            self.floor = self.floor.max(floor);
            self.context.post(Event::RewriteRecordsBefore { floor: self.floor });
        }
    }

    /// Reports damage in a state machine's tree to the Raft group, which can replace the state by a snapshot from
    /// another replica.
    fn report_corruption(&self, error: TreeError) {
        if let TreeError::Corrupt(Corruption { tree: Some(tree), .. }) = &error
            && let Some((group, generation)) = TableStore::state_machine_of(*tree)
        {
            self.context.post(Event::CorruptionFound { group, generation, error: error.into() });
        }
    }

    /// Drops the trees of dropped tables, and trees of state machines whose state was replaced by a snapshot.
    fn drop_trees(&self) -> MaintenanceResult {
        let mut full = false;
        for tree in self.context.tables.take_scheduled_drops() {
            match self.drop_tree(tree) {
                Ok(()) => {}
                // The tree stays scheduled until the disk has space for a new manifest.
                Err(TreeError::DiskFull) => {
                    self.context.tables.schedule_tree_drop(tree);
                    full = true;
                }
                Err(error) => self.context.tables.fail(error.into()),
            }
        }
        if full { MaintenanceResult::DiskFull } else { MaintenanceResult::Done }
    }

    fn drop_tree(&self, tree: TreeId) -> Result<(), TreeError> {
        let lsm = self.context.tables.store.lsm();
        if TableStore::table_of(tree).is_some() {
            return lsm.drop_tree(tree);
        }
        if lsm.trees().contains(&tree) {
            lsm.drop_tree(tree)?;
        }
        // Log records of a state machine do not contain the id of a tree. So no record can write to the dropped tree
        // when the log is replayed.
        lsm.forget_dropped_tree(tree)
    }

    /// Returns the GC horizon of a table's tree. Clients may choose the timestamps of their writes. So a write may
    /// arrive that is older than a deletion, and it would become visible if the tombstone were already purged. As in
    /// Cassandra, tombstones are therefore kept for `gc_grace_seconds`. Nothing is purged until the catalog is current, because
    /// an old one may have a shorter time, or fewer owners.
    /// Also returns `None` for the tree of a state machine. The LSM store needs no horizon there, because only the
    /// order of writes decides which value is valid.
    ///
    /// If several nodes store the rows, an owner that has missed a deletion could bring the deleted data back. So the
    /// deletion must also have died before the table's purge floor (`purge_floors.rs`). Its timestamp does not
    /// matter there. The entries of an index need no floor, because queries check them.
    pub(crate) fn horizon(&self, tree: TreeId) -> Option<GcHorizon> {
        let table = TableStore::table_of(tree)?;
        self.context.published.require_current().ok()?;
        let now_micros = self.clock.expiry().micros();
        let now_seconds = u32::try_from(now_micros / 1_000_000).unwrap_or(u32::MAX);
        let data_table = data_table(table);
        let info = self.context.tables.table_info(data_table).ok()?;
        let has_rows = table == data_table && info.index_of.is_none();
        if has_rows && info.has_replicas {
            let died_before_seconds = self.context.tables.purged_before_seconds(table);
            if is_injected!(self.context.settings.injected_bug, InjectedBug::PurgedByTimestamp) {
                let before = i64::from(died_before_seconds) * 1_000_000;
                return Some(GcHorizon::by_timestamp(before, now_seconds));
            }
            return Some(GcHorizon { before: i64::MAX, died_before_seconds, now_seconds });
        }
        let kept = info.deletions_kept_seconds;
        let before = now_micros.saturating_sub(kept.saturating_mul(1_000_000));
        Some(GcHorizon::by_timestamp(i64::try_from(before).unwrap_or(i64::MAX), now_seconds))
    }

    /// Trims the log's stream of tables up to the last flushed write, and reports to each Raft group up to which LSN
    /// its state is flushed.
    fn trim(&mut self) {
        let lsm = self.context.tables.store.lsm();
        // This LSN must be read before the memtables are checked. A change that is applied in between is then still
        // found in a memtable.
        let applied = self.context.tables.tables_at.load(Ordering::Acquire);
        let pinned = lsm.oldest_unflushed(|tree| TableStore::table_of(tree).is_some());
        let pinned =
            pinned.filter(|_| !is_injected!(self.context.settings.injected_bug, InjectedBug::TrimAtApplied));
        let up_to = pinned.map_or(Lsn(applied), |first| Lsn((first.0 - 1).min(applied)));
        if up_to > self.trimmed {
            self.trimmed = up_to;
            self.log.trim(wal_records::TABLES, up_to);
        }
        for (group, generation) in self.context.group_trees() {
            let tree = TableStore::state_machine_tree(group, generation);
            let applied = lsm.tree_applied_lsn(tree);
            let pinned = lsm.oldest_unflushed(|other| other == tree);
            let flushed = pinned.map_or(applied, |first| Lsn(first.0 - 1).min(applied));
            let known = self.groups.entry(group).or_default();
            if *known < (generation, flushed) {
                *known = (generation, flushed);
                self.context.post(Event::Flushed { group, generation, up_to: flushed });
            }
        }
    }

    /// Makes sure that the data in old log records is stored again, so that the log can be truncated.
    fn raise_floor(&mut self) {
        let keep = self.context.settings.log_retained_bytes;
        let stats = self.log.stats();
        if self.marks.back().is_none_or(|mark| stats.bytes >= mark.0 + keep / 8) {
            self.marks.push_back((stats.bytes, stats.next_lsn));
        }
        while self.marks.len() > 1 && self.marks[1].0 + keep <= stats.bytes {
            self.marks.pop_front();
        }
        if let Some(&(bytes, lsn)) = self.marks.front()
            && bytes + keep <= stats.bytes
        {
            self.wanted_floor = Some(lsn.max(self.wanted_floor.unwrap_or_default()));
        }
        // On a full disk, the WAL is truncated early, because clients and compactions need the space of its old
        // segments.
        if self.context.lacks_space() && stats.segments > 1 && self.shortened_in != stats.active_segment {
            self.shortened_in = stats.active_segment;
            self.wanted_floor = Some(stats.next_lsn);
        }
        let after_damage = Lsn(self.context.wanted_log_floor.load(Ordering::Relaxed));
        if let Some(floor) =
            self.wanted_floor.take().max(Some(after_damage)).filter(|floor| *floor > self.floor)
        {
            self.floor = floor;
            self.context.post(Event::RewriteRecordsBefore { floor });
        }
        // Every step must request this flush again, because an entry of a state machine may be applied long after it
        // was logged.
        let lsm = self.context.tables.store.lsm();
        if lsm.oldest_unflushed(|_| true).is_some_and(|first| first <= self.floor) {
            lsm.request_flush(self.floor);
        }
    }
}

/// Starts the maintenance thread, which runs until [`WakeSignal::stop`](crate::wake_signal::WakeSignal::stop) is called.
pub(crate) fn start(
    mut maintenance_worker: MaintenanceWorker,
) -> std::io::Result<std::thread::JoinHandle<()>> {
    runtime::task::spawn_thread("holdfast-lsm", move || {
        let context = maintenance_worker.context.clone();
        // `true` if there may be new sorted runs, which are merged during a pause between writes.
        let mut may_have_new_runs = true;
        loop {
            maintenance_worker.remove_deleted();
            let result = maintenance_worker.step();
            let lsm = context.tables.store.lsm();
            let quiet_bytes = lsm.compaction_debt().memtable_bytes + QUIET_BYTES;
            let until_check = maintenance_worker.clock.time_until(maintenance_worker.next_check);
            match context.maintenance.wait(result, may_have_new_runs, until_check) {
                WakeReason::Wanted => may_have_new_runs = true,
                // The node is not quiet: a few large writes can arrive without waking this thread.
                WakeReason::Quiet if lsm.compaction_debt().memtable_bytes > quiet_bytes => {}
                WakeReason::Quiet => may_have_new_runs = lsm.compact_recent_runs(),
                WakeReason::Stopped => return,
            }
        }
    })
}
