//! Runs transactions of the crate `kv` on all nodes, and checks what the store promises about them.
//!
//! ```text
//! tasks           async tasks of the hosts: the clients, and the background work of `kv`
//! client          runs random transactions, with or without row locks
//! deciding_group  stands in for etcd
//! statement       reads and writes rows and tables; checks sums, and that a snapshot shows whole commits
//! tickets         checks that a row lock never has two holders that commit
//! machine         lets the safety checker compare the result of each entry on all replicas
//! records         adds records to the outbox, and reads them from their partitions at the end
//! checker         checks that the history is strictly serializable
//! ```
//! Tasks run in the process of their node, so they pause and die with it. Their timers are those of
//! [`runtime::simulation`], whose time the scheduler keeps equal to its own.

pub(crate) mod checker;
mod client;
mod deciding_group;
mod machine;
mod records;
mod statement;
mod tasks;
mod tickets;

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    mem,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use api::{DecidingGroup, ReadTier, ResourceName, StateMachine};
use bytes::Bytes;
use kv::{KvError, KvStore};
use outbox::Deliverer;
use replicated_state::GroupClient;
use runtime::{Entropy, sync::Mutex};

use crate::{
    coverage::CoveragePoint,
    disk_faults::DiskHealth,
    hosts::Host,
    injected_bugs::Bug,
    plan::Workload,
    run::{Event, Phase, Simulation},
    simulated_node::{GROUP, SimulatedNode},
};
use checker::{Outcome, Transaction, TransactionNumber};
use client::{Journal, Report, Session, Stage};
use deciding_group::SimulatedGroup;
pub(crate) use machine::CheckedMachine;
use machine::StoredStates;
use statement::{Failure, table_bytes};
use statement::{copy_key, row_key};
pub(crate) use tasks::{TaskId, Tasks};

/// Maximum time until a task that was woken runs, in microseconds.
pub(crate) const WAKE_US: u64 = 200;

/// Time for which all hosts sleep at the end of a run, so that all garbage is old enough. An abandoned load may be
/// from a clock that was 40 days ahead.
const FINAL_SLEEP: Duration = Duration::from_hours(50 * 24);

/// First byte of the record of `kv` with the bounds of a range.
const BOUNDS_RECORD: u8 = 12;
/// First bytes of the records that describe ranges: their progress, their map and their bounds.
const PERMANENT_RECORDS: [u8; 3] = [0, 10, BOUNDS_RECORD];

/// The part of a process that serves transactions.
struct Process {
    store: KvStore,
    states: Arc<Mutex<StoredStates>>,
    /// Number of keys in use, according to the last read of everything.
    audited_keys: Option<usize>,
}

/// The clients of transactions, and their history.
pub(crate) struct TransactionClients {
    tasks: Tasks,
    sessions: Vec<TaskId>,
    processes: BTreeMap<usize, Process>,
    journal: Rc<RefCell<Journal>>,
    /// For each host, the last transaction that has committed changes there.
    last_writers: BTreeMap<usize, TransactionNumber>,
    /// The first transaction after the repair of the quorum.
    first_after_repair: TransactionNumber,
    deciding_group: Option<Arc<SimulatedGroup>>,
    /// Each transaction to which that group has agreed, with the number of transactions that had begun then.
    agreed: Vec<(TransactionNumber, TransactionNumber)>,
}

impl TransactionClients {
    pub(crate) fn new() -> TransactionClients {
        let (tasks, sessions, processes, last_writers, deciding_group, agreed) = Default::default();
        let journal: Rc<RefCell<Journal>> = Rc::default();
        journal.borrow_mut().history.push(Transaction::default());
        TransactionClients {
            tasks,
            sessions,
            processes,
            journal,
            last_writers,
            first_after_repair: 0,
            deciding_group,
            agreed,
        }
    }

    /// Returns the number of transactions so far.
    pub(crate) fn count(&self) -> usize {
        self.journal.borrow().history.len() - 1
    }

    /// Ends the tasks of a host whose process ends.
    pub(crate) fn on_crash(&mut self, host: usize) {
        self.tasks.kill_all_of(host);
        self.processes.remove(&host);
    }

    pub(crate) fn on_quorum_repaired(&mut self) {
        self.first_after_repair = self.count() + 1;
    }

    /// Returns true if a transaction has begun on `host` after the repair of the quorum, and has committed changes.
    pub(crate) fn serves(&self, host: usize) -> bool {
        self.last_writers.get(&host).is_some_and(|number| *number >= self.first_after_repair)
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Handles all events, and lets the timers of the tasks expire between them.
    pub(crate) async fn handle_events_and_timers(&mut self) {
        let mut timers_us = 0;
        while let Some(next_us) = self.next_event_us() {
            // Timers have a resolution of one millisecond.
            if timers_us + 1_000 <= next_us {
                runtime::time::sleep(Duration::from_millis(1)).await;
                timers_us += 1_000;
                self.now_us = timers_us;
            } else {
                self.handle_next_event();
            }
            for task in self.transactions.tasks.take_woken() {
                self.within(WAKE_US, Event::Poll { task });
            }
            self.schedule_broker_tasks();
            self.schedule_sql_tasks();
        }
    }

    /// Creates the store of a process that starts, and returns the state machine of its first range.
    pub(crate) fn create_kv_machine(&mut self, host: usize) -> Box<dyn StateMachine> {
        let settings = kv::Settings {
            history_ms: self.plan.history_ms,
            window_changes: self.plan.window_changes,
            part_keys: self.plan.part_keys,
            lock_fence: (self.plan.draws_tickets && self.bug != Some(Bug::FenceMissing))
                .then_some(tickets::LOCK_FENCE),
            splits: self.plan.split_settings(),
            injected_bug: self.bug.and_then(Bug::as_injected_kv_bug),
        };
        let store =
            KvStore::new(self.hosts[host].clock.clone(), Entropy::seeded(self.entropy.u64()), settings);
        let machine =
            CheckedMachine::new(store.state_machine(), self.hosts[host].id, self.safety_checker.clone());
        self.transactions
            .processes
            .insert(host, Process { store, states: machine.states.clone(), audited_keys: None });
        Box::new(machine)
    }

    /// Starts the tasks of a host whose node has started, if the run has transactions.
    pub(crate) fn start_tasks(&mut self, host: usize) {
        let TransactionClients { tasks, sessions, processes, journal, deciding_group, .. } =
            &mut self.transactions;
        let node = self.hosts[host].node.as_ref().and_then(N::as_manual);
        let (Some(process), Some(node)) = (processes.get(&host), node) else { return };
        if self.plan.has_deciding_group {
            deciding_group.get_or_insert_with(|| Arc::new(SimulatedGroup::new(self.plan.seed)));
        }
        let group = GroupClient::new(node.store(), GROUP, || ResourceName::Cluster);
        let client =
            process.store.client_with(group, deciding_group.clone().map(|it| it as Arc<dyn DecidingGroup>));
        let outbox = (self.plan.workload == Workload::Outbox).then(|| node.store().clone());
        let session = || Session {
            client: client.clone(),
            // The first range decides each commit with records, so with ranges most sessions add none.
            outbox: outbox.clone().filter(|_| self.plan.splits.is_empty() || self.entropy.below(4) == 0),
            journal: journal.clone(),
            entropy: Entropy::seeded(self.entropy.u64()),
            accounts: self.plan.accounts(),
            has_metadata: self.plan.splits.first() == Some(&row_key(1)),
            has_deciding_group: self.plan.has_deciding_group,
            has_large_statements: self.plan.part_keys < usize::MAX,
            think_us: self.plan.think_us,
            patience_us: self.plan.patience_us,
        };
        for _ in 0..u64::from(self.plan.clients).div_ceil(self.plan.nodes) {
            sessions.push(tasks.spawn(host, session().run()));
        }
        if self.plan.draws_tickets {
            sessions.push(tasks.spawn(host, session().draw_tickets()));
        }
        if !self.plan.splits.is_empty() {
            sessions
                .push(tasks.spawn(host, session().split(self.plan.splits.clone(), self.plan.split_pause_us)));
        }
        tasks.spawn(host, session().audit());
        if let Some(store) = outbox {
            let (clock, injected_bug) =
                (self.hosts[host].clock.clone(), self.bug.and_then(Bug::as_injected_outbox_bug));
            let deliverer = Deliverer {
                source: api::RangeStore::Sql,
                queues: client.queues(),
                store,
                clock,
                injected_bug,
            };
            tasks.spawn(host, async move { deliverer.run().await });
        }
        tasks.spawn(host, async move { client.run_background(|| false).await });
    }

    pub(crate) fn poll_task(&mut self, task: TaskId) {
        let Some(host) = self.transactions.tasks.host_of(task) else { return };
        if let Some(left_us) = self.pause_left_us(host) {
            let late_us = self.entropy.below(WAKE_US);
            return self.after(left_us + late_us, Event::Poll { task });
        }
        self.touch(host);
        self.transactions.tasks.poll(task);
        self.trace.note(self.now_us, "poll", &[task], String::new);
        for number in
            self.transactions.deciding_group.as_ref().map(|group| group.take_agreed()).unwrap_or_default()
        {
            self.transactions.agreed.push((number, self.transactions.count() + 1));
            self.probes.sometimes(CoveragePoint::DecidedOutside, true);
        }
        let reports = mem::take(&mut self.transactions.journal.borrow_mut().reports);
        for report in reports {
            match report {
                Report::Reached(point) => self.probes.sometimes(point, true),
                Report::Began(timestamp_us) => self.check_timestamp(timestamp_us),
                Report::Ended(number, result) => self.on_transaction_end(host, number, result),
                Report::Audited(keys) => {
                    self.transactions.processes.entry(host).and_modify(|it| it.audited_keys = Some(keys));
                }
            }
        }
        self.schedule_event_loop(host);
    }

    fn on_transaction_end(&mut self, host: usize, number: TransactionNumber, result: Result<(), Failure>) {
        let (id, transaction) =
            (self.hosts[host].id, self.transactions.journal.borrow().history[number].clone());
        self.trace.note(self.now_us, "transaction", &[id, number as u64, transaction.outcome as u64], || {
            let error =
                if let Err(Failure::Store(error)) = &result { error.to_string() } else { String::new() };
            format!("transaction {number} ends on node {id}: {transaction:?} {error}")
        });
        let is_disk_intact =
            self.hosts[host].health == DiskHealth::Sound && !self.hosts[host].has_disk_failed();
        let point = match result {
            Ok(()) if transaction.accesses.writes.is_empty() => return,
            Ok(()) => {
                self.transactions.last_writers.insert(host, number);
                let was_replaced = self.transactions.processes[&host].states.lock().was_replaced;
                self.probes.sometimes(CoveragePoint::CommittedAfterSnapshot, was_replaced);
                let written =
                    transaction.accesses.writes.keys().flat_map(|row| [row_key(*row), copy_key(*row)]);
                let ranges = BTreeSet::from_iter(
                    written.map(|key| self.plan.splits.partition_point(|split| *split <= key)),
                );
                self.probes.sometimes(
                    CoveragePoint::CommittedInSeveralRanges,
                    ranges.len() > 1 && self.transactions.journal.borrow().has_all_splits,
                );
                self.probes.sometimes(
                    CoveragePoint::CommittedInParts,
                    transaction.accesses.writes.len() > self.plan.part_keys,
                );
                for (_, table) in transaction.accesses.writes.range(self.plan.accounts()..) {
                    let is_large =
                        table_bytes(table.amount) as u64 > self.plan.settings().log.max_record_bytes;
                    self.probes.sometimes(CoveragePoint::TableLoaded, is_large);
                }
                CoveragePoint::Committed
            }
            Err(Failure::Store(KvError::Conflict)) => CoveragePoint::Conflict,
            Err(Failure::Store(KvError::Deadlock)) => CoveragePoint::Deadlock,
            Err(Failure::Store(KvError::SnapshotTooOld)) => CoveragePoint::SnapshotTooOld,
            Err(
                Failure::GaveUp
                | Failure::Store(KvError::Unavailable(_) | KvError::DiskFull | KvError::OutcomeUnknown(_)),
            ) => {
                return;
            }
            Err(Failure::Store(KvError::Failed(_))) if !is_disk_intact => return,
            Err(Failure::Store(error)) => {
                return self.violated(format!("transaction {number} on node {id} has failed: {error:?}"));
            }
            Err(Failure::Violation(violation)) => {
                return self.violated(format!("transaction {number} on node {id}: {violation}"));
            }
        };
        self.probes.sometimes(point, true);
    }

    /// Stops the clients, and lets all garbage expire. Returns the reason why the run cannot end yet, if any.
    pub(crate) fn unsettled_transactions(&mut self) -> Option<String> {
        let TransactionClients { tasks, sessions, journal, .. } = &self.transactions;
        if sessions.iter().any(|session| tasks.host_of(*session).is_some()) {
            journal.borrow_mut().stage = Stage::Stopping;
            return Some("a transaction has not ended".to_owned());
        }
        if mem::replace(&mut journal.borrow_mut().stage, Stage::Auditing) != Stage::Auditing {
            for host in 0..self.hosts.len() {
                self.touch(host);
                self.hosts[host].clock.advance(FINAL_SLEEP);
            }
        }
        self.compare_replicas().and_then(|()| self.delivered_records()).err()
    }

    /// Fails unless each range is on its nodes, its replicas are equal, and no garbage is left.
    fn compare_replicas(&self) -> Result<(), String> {
        let (mut ranges, mut keys) = (BTreeMap::new(), 0);
        for (host, Host { id, node, .. }) in self.hosts.iter().enumerate() {
            let (Some(Process { states, audited_keys: Some(audited), .. }), Some(node)) =
                (self.transactions.processes.get(&host), node.as_ref().and_then(N::as_manual))
            else {
                return Err(format!("node {id} has not read all rows"));
            };
            let (stores, cluster) = (states.lock().stores.clone(), node.store().catalog.cluster());
            for (number, range) in (1..).zip(&*cluster.ranges) {
                if range.is_moving()
                    || range.replicas.contains(&cluster.local) != stores.contains_key(&number)
                {
                    return Err(format!(
                        "node {id} has the ranges {:?}, and its catalog has {range:?}",
                        stores.keys()
                    ));
                }
            }
            for (number, store) in stores {
                let records = store
                    .scan(&[], None, ReadTier::Disk)
                    .and_then(Iterator::collect::<Result<Vec<(Bytes, Bytes)>, _>>);
                let records = records
                    .map_err(|error| format!("node {id} cannot read the range {number}: {error:?}"))?;
                let first = ranges.entry(number).or_insert_with(|| records.clone());
                if *first != records {
                    return Err(format!(
                        "node {id} stores {records:?} in the range {number}, but another stores {first:?}"
                    ));
                }
            }
            keys = *audited;
        }
        // A range without bounds may keep the keys of a failed split.
        ranges
            .retain(|number, records| *number == 0 || records.iter().any(|(key, _)| key[0] == BOUNDS_RECORD));
        let stored =
            Vec::from_iter(ranges.values().flatten().filter(|(key, _)| !PERMANENT_RECORDS.contains(&key[0])));
        if stored.len() > keys {
            Err(format!("{keys} keys are in use, but the ranges store {stored:?}"))
        } else {
            Ok(())
        }
    }

    /// Checks the history, if the run has reached its end.
    pub(crate) fn check_transactions(&mut self) {
        if self.phase != Phase::Done {
            return;
        }
        let journal = self.transactions.journal.clone();
        // Clients of the deciding group have seen the commit from the moment at which that group agreed.
        for (number, begun) in mem::take(&mut self.transactions.agreed) {
            let transaction = &mut journal.borrow_mut().history[number];
            if transaction.outcome == Outcome::Aborted {
                self.violated(format!(
                    "transaction {number} has failed, although the deciding group has agreed"
                ));
            }
            (transaction.outcome, transaction.ended_before) = (Outcome::Committed, Some(begun));
        }
        let history = &journal.borrow().history;
        let delivered = self.delivered_records().expect("the run has waited for the records");
        match checker::check(history, &delivered) {
            Ok(took_effect) => {
                for (transaction, took_effect) in history.iter().zip(took_effect) {
                    let is_unknown = transaction.outcome == Outcome::Unknown;
                    self.probes.sometimes(CoveragePoint::UnknownCommitTookEffect, is_unknown && took_effect);
                    let was_delivered = took_effect && !transaction.accesses.records.is_empty();
                    self.probes.sometimes(CoveragePoint::RecordsDelivered, was_delivered);
                    self.probes.sometimes(CoveragePoint::UnknownCommitDelivered, is_unknown && was_delivered);
                }
            }
            Err(violation) => self.violated(violation),
        }
    }
}
