//! Runs the repair sessions of a node, and answers those of other nodes.
//!
//! - [`schedule`] decides when sessions are due, and [`session`] runs them. [`deletion_growth`] finds the tables whose
//!   sessions should come early.
//! - [`copying`] decides when ranges whose owners change have their sessions, and [`range_copy`] runs them. In these,
//!   [`survey`] finds the tables with rows, [`decree_settlement`] finishes conditional writes, [`file_load`] brings
//!   large tables as files, and [`pacing`] leaves time for clients.
//! - [`comparison`] compares the rows of a range on its owners, with digests from [`crate::range_digest`]. [`table_check`]
//!   uses it for `holdfast check tables`.
//! - [`damaged_rows`] replaces the rows of damaged SSTs.
//! - [`decree_search`] finds unfinished conditional writes, which hold back purging.
//! - [`service`] answers the requests of other nodes, which [`message`] encodes.
//! - [`status`] tells the operator when the replicas of each table were last compared.

mod comparison;
mod copying;
mod damaged_rows;
mod decree_search;
mod decree_settlement;
mod deletion_growth;
mod file_load;
mod message;
mod pacing;
mod range_copy;
mod schedule;
mod service;
mod session;
mod status;
mod survey;
mod table_check;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
    time::Duration,
};

use api::{ChangeStage, CompletionFuture, Ring, Schema};
use bytes::Bytes;
use catalog::CommandProposer;
use core_types::{Error, Hlc, Mutation, NodeId, TableId};
use message::{RepairRequest, RequestContent, SessionResult};
use rpc::ServiceId;
use runtime::sync::{Mutex, MutexGuard};
use tables::{
    TablesContext, background_task,
    hint_delivery::needs_rows,
    replica_writes::{planned_schema, send_planned, store_mutations},
};
use wal::LogWriter;

use crate::{
    settings::RepairSettings,
    table_range::{TableRange, ranges_of},
};
use copying::CopySessions;
use pacing::LargeCopies;
use schedule::{Schedule, SessionReason};
use service::RepairService;
use session::SessionOutcome;

pub use damaged_rows::RowRepairError;
pub use status::TableRepairStatus;
pub use table_check::TableCheck;

/// Time limit for each request to an owner.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// Time limit for each request to an owner that seems to be dead. If it answers nevertheless, it takes part.
const DEAD_OWNER_LIMIT: Duration = Duration::from_secs(1);
/// Maximum time between two checks whether sessions are due.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// Minimum number of such checks per repair interval.
const CHECKS_PER_INTERVAL: u32 = 1_000;
/// Number of sessions that run before the order of the waiting ones is determined again.
const SESSIONS_AT_ONCE: usize = 16;

/// Ranges that this node stores together with other nodes, by table.
type SharedRanges = BTreeMap<TableId, Vec<TableRange>>;

/// Compares the rows that this node stores with those of the other owners.
pub struct Repairer {
    context: Arc<TablesContext>,
    log: LogWriter,
    catalog: Arc<dyn CommandProposer>,
    local: NodeId,
    settings: RepairSettings,
    schedule: Mutex<Schedule>,
    copy_sessions: Mutex<CopySessions>,
    large_copies: LargeCopies,
    /// Tables and indexes whose damaged rows are being replaced.
    row_repairs: Mutex<BTreeSet<TableId>>,
}

impl Repairer {
    /// Creates a repairer that answers the requests of other nodes. If there can be such nodes, it also runs sessions
    /// whenever they are due. Otherwise, it sets no timers, which would wake an idle node.
    pub fn start(
        context: Arc<TablesContext>,
        log: LogWriter,
        catalog: Arc<dyn CommandProposer>,
        settings: RepairSettings,
    ) -> Arc<Repairer> {
        let (local, (schedule, copy_sessions, large_copies)) = (context.published.local, Default::default());
        let repairer = Arc::new(Repairer {
            context,
            log,
            catalog,
            local,
            settings,
            schedule,
            copy_sessions,
            large_copies,
            row_repairs: Mutex::default(),
        });
        repairer.context.rpc.register(ServiceId::Repair, Arc::new(RepairService(repairer.clone())));
        if repairer.context.can_have_peers {
            repairer.check_later();
            repairer.copy_later();
        }
        repairer
    }

    /// Runs the most urgent sessions after a while.
    fn check_later(self: &Arc<Self>) {
        let interval = self.settings.interval / CHECKS_PER_INTERVAL;
        self.check_after(interval.min(CHECK_INTERVAL_MAX), None);
    }

    /// Runs the most urgent sessions after a delay. `known` contains the shared ranges of an earlier schema, which may
    /// still be the current one.
    fn check_after(self: &Arc<Self>, delay: Duration, known: Option<(Arc<Schema>, SharedRanges)>) {
        let repairer = self.clone();
        let check = move || {
            let context = repairer.context.clone();
            let task = async move {
                let schema = repairer.context.published.schema();
                let known = known.filter(|(earlier, _)| Arc::ptr_eq(earlier, &schema));
                let shared = known.map_or_else(|| repairer.update_ranges(&schema), |(_, shared)| shared);
                // Further sessions may wait, so the next check follows at once.
                if repairer.run_sessions(&shared).await {
                    repairer.check_after(Duration::ZERO, Some((schema, shared)));
                } else {
                    repairer.check_later();
                }
            };
            background_task::run(context, Box::pin(task));
        };
        self.context.rpc.after(delay, Box::new(check));
    }

    /// Runs the most urgent sessions. Returns `false` if none is due.
    async fn run_sessions(self: &Arc<Self>, shared: &SharedRanges) -> bool {
        self.request_sessions(shared).await;
        let due = self.due_ranges(shared);
        for range in &due {
            self.run_session(range).await;
        }
        !due.is_empty()
    }

    /// Returns the shared ranges of a schema, as far as sessions may run there. The schedule and the purge floors
    /// forget all ranges that are not shared.
    fn update_ranges(&self, schema: &Schema) -> SharedRanges {
        let mut shared = BTreeMap::new();
        for keyspace in schema.keyspaces.values() {
            for table in keyspace.tables.values() {
                let mut ranges: Vec<TableRange> = ranges_of(table.id, &keyspace.ring).collect();
                ranges.retain(|range| range.owners.len() > 1 && range.owners.contains(&self.local));
                if !ranges.is_empty() {
                    shared.insert(table.id, ranges);
                }
            }
        }
        self.schedule().update(&shared, self.local, self.context.clock.time_since_boot());
        self.context.purge_floors.retain_tables(|table| shared.contains_key(&table));
        // In the other stages of a change, no sessions run. These stages last only seconds. Afterwards, all ranges count
        // as new, so their sessions are requested again.
        let has_sessions = |ring: &Ring| matches!(ring.stage(), None | Some(ChangeStage::Copying));
        for keyspace in schema.keyspaces.values().filter(|keyspace| !has_sessions(&keyspace.ring)) {
            for table in keyspace.tables.values() {
                shared.remove(&table.id);
            }
        }
        shared
    }

    /// Requests sessions from the nodes that run them: for the tables of which an owner may lack rows, and for those
    /// with many deletions.
    async fn request_sessions(self: &Arc<Self>, shared: &SharedRanges) {
        for (owner, table) in self.context.hints.take_repairs() {
            if self.context.is_alive(owner) {
                self.schedule().requests.insert((table, owner, SessionReason::MissedRows));
            } else if needs_rows(&self.context, owner, table) {
                self.context.hints.add_repair(owner, table);
            }
        }
        self.find_deletions(shared);
        let requests = mem::take(&mut self.schedule().requests);
        for (table, owner, reason) in requests {
            let Some(ranges) = shared.get(&table) else { continue };
            let mut runners: BTreeMap<NodeId, &TableRange> = BTreeMap::new();
            for range in ranges {
                if range.owners.contains(&owner) {
                    runners.insert(self.runner_of(range), range);
                }
            }
            for (runner, range) in runners {
                let request = RequestContent::RequestSessions(owner, reason);
                if self.send(runner, range.table_version(), request).await.is_err() {
                    // The next check tries again, and may find another runner.
                    self.schedule().requests.insert((table, owner, reason));
                }
            }
        }
    }

    /// Adds requests for the tables in which many deletions of this node wait for a session.
    fn find_deletions(&self, shared: &SharedRanges) {
        let TablesContext { settings, clock, .. } = &*self.context;
        let now = clock.time_since_boot();
        for table in shared.keys() {
            let kept_seconds = self.context.with_info(*table, |info| info.deletions_kept_seconds);
            let kept = Duration::from_secs(kept_seconds.unwrap_or(u64::MAX)).max(settings.row_age_max);
            // Otherwise, the regular sessions come soon enough.
            if kept.max(self.settings.early_interval) < self.settings.interval {
                let rows = self.rows_on_disk(*table);
                let mut schedule = self.schedule();
                if schedule.deletion_growth.observe(*table, rows, kept, now, &self.settings) {
                    schedule.requests.insert((*table, self.local, SessionReason::Deletions));
                }
            }
        }
    }

    /// Returns the number of rows of a table in the SSTs of this node, and how many of them are dead now.
    fn rows_on_disk(&self, table: TableId) -> (u64, u64) {
        let now_seconds = u32::try_from(self.context.clock.wall_micros() / 1_000_000).unwrap_or(u32::MAX);
        self.context.store.rows_on_disk(table, now_seconds)
    }

    /// Returns the ranges whose sessions this node should run next, the most urgent first.
    fn due_ranges(&self, shared: &SharedRanges) -> Vec<TableRange> {
        let now = self.context.clock.time_since_boot();
        let interval = self.settings.interval;
        let owners: BTreeSet<NodeId> =
            shared.values().flatten().flat_map(|range| &range.owners).copied().collect();
        let mut schedule = self.schedule();
        owners.into_iter().for_each(|owner| schedule.observe(owner, self.context.is_alive(owner), now));
        let mut due = Vec::new();
        for range in shared.values().flatten() {
            // Ranges that can be copied now have sessions of their own: see [`copying`].
            let can_copy = || {
                let info = self.context.table_info(range.table);
                info.is_ok_and(|info| self.can_copy(range, &info.ring))
            };
            if self.runner_of(range) == self.local
                && let Some(urgency) = schedule.urgency(range.id(), &range.owners, now, interval)
                && !can_copy()
            {
                due.push((urgency, range));
            }
        }
        due.sort_by_key(|(urgency, _)| *urgency);
        let due = due.into_iter().take(SESSIONS_AT_ONCE);
        due.map(|(_, range)| range.clone()).collect()
    }

    /// Returns the node that runs the sessions of a range.
    fn runner_of(&self, range: &TableRange) -> NodeId {
        range.owners.iter().copied().find(|owner| self.context.is_alive(*owner)).unwrap_or(self.local)
    }

    /// Runs the session of a range, and tells the owners its result.
    async fn run_session(self: &Arc<Self>, range: &TableRange) {
        self.schedule().begin(range.id(), self.context.clock.time_since_boot());
        let started_micros = self.context.clock.wall_micros();
        let SessionOutcome { absent, purge_floor } = match session::run(self, range).await {
            Ok(outcome) => outcome,
            Err(runner) => {
                // The answer does not matter: that node runs the session sooner or later in any case.
                let request = RequestContent::RequestSessions(self.local, SessionReason::MissedRows);
                drop(self.send(runner, range.table_version(), request));
                return;
            }
        };
        let outcome = if absent.is_empty() { "complete" } else { "incomplete" };
        metrics::counter!("holdfast_repair_sessions_total", "outcome" => outcome).increment(1);
        let informed = range.owners.iter().filter(|owner| **owner == self.local || !absent.contains(owner));
        let informed: BTreeSet<NodeId> = informed.copied().collect();
        let result = SessionResult {
            last: range.last,
            started_micros,
            absent: absent.iter().copied().collect(),
            purge_floor,
        };
        for owner in informed {
            // An owner that misses the result shows an older one to the operator, and purges less until the next one.
            drop(self.send(owner, range.table_version(), RequestContent::Result(result.clone())));
        }
    }

    /// Sends a request about a table to a node, which may be this node. The node was chosen with this version of
    /// the table's ring.
    fn send(
        self: &Arc<Self>,
        to: NodeId,
        (table, ring_version): (TableId, u64),
        content: RequestContent,
    ) -> CompletionFuture<Bytes> {
        let (completion, answer) = api::completion();
        let schema_epoch = self.context.schema_epoch();
        let request = RepairRequest { table, schema_epoch, ring_version, content };
        if to == self.local {
            self.answer(request, REQUEST_LIMIT, completion);
        } else {
            let limit = if self.context.is_alive(to) { REQUEST_LIMIT } else { DEAD_OWNER_LIMIT };
            self.context.rpc.call(to, ServiceId::Repair, request.encode(), limit, completion);
        }
        answer
    }

    /// Stores rows of a range on an owner, which may be this node. They were read from storage at the time `read_at`.
    /// The answer is empty.
    fn store(
        &self,
        owner: NodeId,
        range: &TableRange,
        mutations: &[Mutation],
        read_at: Hlc,
    ) -> CompletionFuture<Bytes> {
        let (completion, stored) = api::completion();
        let schema = planned_schema(&self.context, vec![(range.table, range.ring_version)], read_at);
        let done = move |outcome: Result<(), Error>| completion.complete(outcome.map(|()| Bytes::new()));
        if owner == self.local {
            store_mutations(&self.context, &self.log, mutations.to_vec(), schema, done);
        } else {
            send_planned(&self.context, owner, mutations, &schema, REQUEST_LIMIT, done);
        }
        stored
    }

    fn schedule(&self) -> MutexGuard<'_, Schedule> {
        self.schedule.lock()
    }
}

#[cfg(test)]
impl Repairer {
    fn for_test(tables: &tables::testing::TestTables) -> Arc<Repairer> {
        let catalog = Arc::new(tables::testing::TestHost);
        Repairer::start(tables.context.clone(), tables.log.clone(), catalog, RepairSettings::default())
    }
}
