//! Runs sessions of the crate `sql` on all nodes, and checks their answers at each isolation level.
//!
//! ```text
//! schema.sql       the tables, functions and triggers
//! connection       runs statements in a session, as the protocol of PostgreSQL does
//! client           connects, and runs the transactions of random activities
//! transaction      records the outcome of one transaction in the journal
//! journal          what all clients have seen
//! transfers        moves amounts between accounts, and records each version that it reads
//! queue            adds jobs, and takes them with SKIP LOCKED
//! references       adds children while others remove their parents
//! tickets          draws numbers that only a lock or the isolation level keeps distinct
//! items            changes indexed rows, and compares an index with its table
//! schema_changes   builds indexes, rewrites tables and splits ranges beside the others
//! audit            reads all tables at the end, and checks their indexes and foreign keys
//! checker          compares the journal with these tables
//! ```
//! The clients are tasks in the process of their node, so they pause and die with it. That process is
//! [stepped](Process::stepped): the scheduler also polls the tasks that the engine spawns, and its statement threads.

mod audit;
mod checker;
mod client;
mod connection;
mod items;
mod journal;
mod queue;
mod references;
mod schema_changes;
mod tickets;
mod transaction;
mod transfers;

use std::{collections::BTreeMap, mem, sync::Arc};

use api::StateMachine;
use runtime::{Entropy, Env, simulation::Process, sync::Mutex, task::JoinHandle};
use sql::{SqlEngine, simulator_access::tuned_engine};
use sql_types::{SqlError, SqlState};

use crate::{
    coverage::CoveragePoint,
    disk_faults::DiskHealth,
    injected_bugs::Bug,
    plan::SqlActivity,
    run::{Event, Simulation},
    simulated_node::{GROUP, SimulatedNode},
    transactions::{CheckedMachine, TaskId, Tasks, WAKE_US, checker::TransactionNumber},
};
use audit::Audit;
use client::Client;
use journal::{Journal, Report, Stage};

/// Maximum pause between two schema changes or splits in a cluster, in microseconds.
const ADMINISTRATOR_THINK_US: u64 = 600_000;

/// The folder that the engine creates with its first temporary file.
const SPILL_FOLDER: &str = "sql-temporary";

/// The part of a process that serves SQL.
struct SqlProcess {
    process: Process,
    engine: SqlEngine,
    /// The tasks that end when the clients must stop.
    clients: Vec<JoinHandle<()>>,
    /// The last complete read of all tables.
    audit: Option<Audit>,
}

/// Holds the SQL engine and the SQL clients of each simulated host.
#[derive(Default)]
pub(crate) struct SqlSessions {
    tasks: Tasks,
    processes: BTreeMap<usize, SqlProcess>,
    journal: Arc<Mutex<Journal>>,
    /// For each host, the last transaction that has committed changes there.
    last_writers: BTreeMap<usize, TransactionNumber>,
    /// The first transaction after the repair of the quorum.
    first_after_repair: TransactionNumber,
}

impl SqlSessions {
    /// Returns the number of statements so far.
    pub(crate) fn count(&self) -> usize {
        self.journal.lock().statements
    }

    /// Returns true once the tables exist.
    pub(crate) fn has_schema(&self) -> bool {
        self.journal.lock().stage != Stage::Creating
    }

    /// Ends the tasks and threads of a host whose process ends.
    pub(crate) fn on_crash(&mut self, host: usize) {
        if let Some(SqlProcess { process, .. }) = self.processes.remove(&host) {
            process.kill();
            self.tasks.kill_all_of(host);
        }
    }

    pub(crate) fn on_quorum_repaired(&mut self) {
        self.first_after_repair = self.journal.lock().history.len();
    }

    /// Returns true if a transaction has begun on `host` after the repair of the quorum, and has committed changes.
    pub(crate) fn serves(&self, host: usize) -> bool {
        self.last_writers.get(&host).is_some_and(|number| *number >= self.first_after_repair)
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Creates the engine of a process that starts, and returns the state machine of its first range.
    pub(crate) fn create_sql_machine(&mut self, host: usize) -> Box<dyn StateMachine> {
        let (clock, disk) = (self.hosts[host].clock.clone(), self.hosts[host].disk.clone());
        let env = Env { clock, disk, entropy: Entropy::seeded(self.entropy.u64()) };
        let settings = sql::Settings {
            history_ms: self.plan.history_ms,
            range_bytes: self.plan.range_bytes,
            ..sql::Settings::default()
        };

        let tune_store = |store: &mut kv::Settings| {
            store.window_changes = self.plan.window_changes;
            store.part_keys = self.plan.part_keys;
            store.lock_fence = store.lock_fence.filter(|_| self.bug != Some(Bug::SqlFenceMissing));
        };
        let injected_bug = self.bug.and_then(Bug::as_injected_sql_bug);
        let engine = tuned_engine(env, settings, self.plan.sql.step_bytes, injected_bug, tune_store);

        let machine = engine.state_machine();
        let process = SqlProcess { process: Process::stepped(), engine, clients: Vec::new(), audit: None };
        self.sql.processes.insert(host, process);
        Box::new(CheckedMachine::new(machine, self.hosts[host].id, self.safety_checker.clone()))
    }

    /// Starts the engine and the clients of a host whose node has started, if the run has SQL.
    pub(crate) fn start_sql(&mut self, host: usize) {
        let node = self.hosts[host].node.as_ref().and_then(N::as_manual);
        let (Some(sql_process), Some(node)) = (self.sql.processes.get_mut(&host), node) else { return };
        let SqlProcess { process, engine, clients, .. } = sql_process;
        let plan = Arc::new(self.plan.clone());
        let client = || Client {
            engine: engine.clone(),
            store: node.store().clone(),
            plan: plan.clone(),
            journal: self.sql.journal.clone(),
            entropy: Entropy::seeded(self.entropy.u64()),
        };

        // Every node runs the background work of its engine. Only the first one creates the tables.
        let Client { engine: own_engine, store, .. } = client();
        process.spawn(async move { Box::pin(own_engine.run_background(&store, GROUP, || false)).await });
        process.spawn(audit::run(client()));
        if host == 0 {
            process.spawn(client().create_schema());
        }

        for _ in 0..u64::from(plan.clients).div_ceil(plan.nodes) {
            clients.push(process.spawn(client().run(plan.sql.activities.clone(), plan.think_us)));
        }

        // Schema changes block others, so each node has only one slow client for them, and one for the splits.
        let administration = [
            (SqlActivity::SchemaChanges, plan.sql.changes_schema),
            (SqlActivity::Splits, !plan.sql.splits.is_empty()),
        ];
        for (activity, _) in administration.into_iter().filter(|(_, is_planned)| *is_planned) {
            clients.push(process.spawn(client().run(vec![activity], ADMINISTRATOR_THINK_US * plan.nodes)));
        }
        self.adopt_sql_tasks(host);
    }

    /// Takes over the tasks that the process of a host has spawned.
    fn adopt_sql_tasks(&mut self, host: usize) {
        for task in self.sql.processes[&host].process.take_spawned() {
            self.sql.tasks.spawn(host, task);
        }
    }

    pub(crate) fn schedule_sql_tasks(&mut self) {
        for task in self.sql.tasks.take_woken() {
            self.within(WAKE_US, Event::PollSql { task });
        }
    }

    pub(crate) fn poll_sql_task(&mut self, task: TaskId) {
        let Some(host) = self.sql.tasks.host_of(task) else { return };
        if let Some(left_us) = self.pause_left_us(host) {
            let late_us = self.entropy.below(WAKE_US);
            return self.after(left_us + late_us, Event::PollSql { task });
        }

        self.touch(host);
        self.sql.tasks.poll(task);
        self.trace.note(self.now_us, "poll", &[task], String::new);
        self.adopt_sql_tasks(host);
        self.schedule_event_loop(host);

        // No other task has run since the last poll, so all reports are from this host.
        let reports = mem::take(&mut self.sql.journal.lock().reports);
        for report in reports {
            self.handle_sql_report(host, report);
        }
    }

    fn handle_sql_report(&mut self, host: usize, report: Report) {
        let id = self.hosts[host].id;
        match report {
            Report::Note(note) => {
                self.trace.note(self.now_us, "sql", &[id], || format!("node {id}, {note}"));
                self.trace.bytes(note.as_bytes());
            }
            Report::Reached(point) => self.probes.sometimes(point, true),
            Report::Wrote(number) => _ = self.sql.last_writers.insert(host, number),
            Report::Failed(error) => self.check_sql_error(host, &error),
            Report::Violation(violation) => self.violated(format!("on node {id}, {violation}")),
            Report::Audited(audit) => {
                self.sql.processes.get_mut(&host).expect("the auditor has just run").audit = Some(audit);
            }
        }
    }

    /// Checks that a fault or a concurrent transaction explains an error.
    fn check_sql_error(&mut self, host: usize, error: &SqlError) {
        let is_disk_intact =
            self.hosts[host].health == DiskHealth::Sound && !self.hosts[host].has_disk_failed();
        match error.code {
            SqlState::SERIALIZATION_FAILURE => self.probes.sometimes(CoveragePoint::SqlConflict, true),
            SqlState::DEADLOCK_DETECTED => self.probes.sometimes(CoveragePoint::SqlDeadlock, true),
            SqlState::CANNOT_CONNECT_NOW
            | SqlState::TRANSACTION_RESOLUTION_UNKNOWN
            | SqlState::SNAPSHOT_TOO_OLD
            | SqlState::DISK_FULL
            | SqlState::QUERY_CANCELED
            | SqlState::LOCK_NOT_AVAILABLE
            | SqlState::ADMIN_SHUTDOWN => {}
            SqlState::DATA_CORRUPTED | SqlState::IO_ERROR if !is_disk_intact => {}
            _ => {
                self.violated(format!("a statement on node {} has failed: {error:?}", self.hosts[host].id));
            }
        }
    }

    /// Stops the clients, and checks their journal as soon as all nodes have read the same tables. Returns the reason why
    /// the run cannot end yet, if any.
    pub(crate) fn unsettled_sql(&mut self) -> Option<String> {
        let SqlSessions { processes, journal, .. } = &self.sql;
        let is_running = processes.values().flat_map(|it| &it.clients).any(|client| !client.is_finished());
        let mut journal = journal.lock();
        if is_running && journal.stage != Stage::Auditing {
            journal.stage = Stage::Stopping;
            return Some("a transaction has not ended".to_owned());
        }
        journal.stage = Stage::Auditing;

        // A commit whose client has gone may still take effect, so the first audits may differ.
        let audit_of = |host| processes.get(&host).and_then(|process| process.audit.as_ref());
        let Some(audits) = (0..self.hosts.len()).map(audit_of).collect::<Option<Vec<_>>>() else {
            return Some("a node has not read all tables".to_owned());
        };
        if let Some(other) = audits.iter().find(|audit| **audit != audits[0]) {
            return Some(format!("one node reads {:?}, and another one {other:?}", audits[0]));
        }

        let checked = checker::check(&mut journal, audits[0]);
        drop(journal);
        match checked {
            Ok(points) => points.into_iter().for_each(|point| self.probes.sometimes(point, true)),
            Err(violation) => self.violated(violation),
        }
        self.count_engine_points();
        None
    }

    /// Counts the coverage points that no client can see.
    fn count_engine_points(&mut self) {
        for (host, SqlProcess { process, .. }) in &self.sql.processes {
            let folders = self.hosts[*host].disk.folders().unwrap_or_default();
            self.probes.sometimes(CoveragePoint::SqlSpilled, folders.iter().any(|name| name == SPILL_FOLDER));
            self.probes.sometimes(CoveragePoint::SqlThreadWaited, process.has_thread_waited());
        }
    }
}
