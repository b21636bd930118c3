//! Runs one seed: implements the scheduler and the phases of a run.
//!
//! Everything that happens is an event in a queue ordered by simulated time. Handling an event can add further events,
//! with delays drawn from the seed. Nothing else influences what happens next.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    panic::{AssertUnwindSafe, catch_unwind},
};

use core_types::GroupId;
use node::ManualNode;
use runtime::Entropy;

use crate::{
    brokers::{BrokerEvent, Brokers},
    clients::{Client, CompletedOps},
    coverage::{Coverage, CoveragePoint},
    faults::FaultEnd,
    history::{Op, OpId, OpOutcome},
    hosts::Host,
    injected_bugs::Bug,
    linearizability::{self, RegisterVersions},
    network::{NetworkConditions, Packet, SimulatedTransport},
    operator::Operator,
    plan::{Scenario, Workload},
    porcupine_checker,
    restores::{PointEvent, RestorePoints, Rollback},
    rows::Rows,
    safety_checker::SafetyChecker,
    simulated_node::{CATALOG, GROUP, SimulatedNode},
    sql_sessions::SqlSessions,
    topics::TopicClients,
    trace::Trace,
    transactions::{TaskId, TransactionClients},
};

/// Maximum simulated time until a repaired quorum serves clients again, and later until all replicas are equal. An
/// election takes one or two seconds, in bad cases several. A restart replays the WAL.
const BOUND_US: u64 = 30_000_000;
/// Maximum simulated time from the repair of all nodes until the owners of all rows are equal.
const ROWS_BOUND_US: u64 = 120_000_000;
/// Replaces [`ROWS_BOUND_US`] in runs whose rows move. Some rows may have to move twice, and they are compared anew
/// after each change of their owners.
const MOVING_ROWS_BOUND_US: u64 = 600_000_000;
/// Minimum duration of [`Phase::Quorum`] in runs that purge. If nodes are shut down in this phase, the others must keep
/// their deletions for them.
const PURGE_PHASE_US: u64 = 10_000_000;
/// Time by which a replica may lag behind and still count as current.
const MAX_LAG_US: u64 = 1_000_000;
/// Interval at which the scheduler checks whether a phase is over.
const PHASE_CHECK_US: u64 = 100_000;

/// Options of a run, which are not part of the scenario.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Keeps a description of every event.
    pub explain: bool,
    /// Injects this bug into all nodes.
    pub bug: Option<Bug>,
}

#[derive(Clone, Debug)]
pub struct RunReport {
    /// The scenario that the seed determined.
    pub plan: Scenario,
    /// The first violation that was found.
    pub violation: Option<String>,
    /// Hash of all recorded events. Two runs of the same scenario must have the same hash.
    pub hash: u64,
    /// Number of recorded events.
    pub steps: u64,
    /// Simulated duration of the run, in microseconds.
    pub simulated_us: u64,
    /// Number of operations that clients requested.
    pub operations: usize,
    /// Number of times that each coverage point was reached.
    pub probes: Coverage,
    /// Descriptions of the events if [`Options::explain`] is set, otherwise empty.
    pub story: Vec<String>,
}

/// A future event. `life` identifies the process for which the event is meant. Events for an earlier process are
/// ignored.
pub(crate) enum Event {
    /// A host starts its node.
    Start { host: usize, life: u64 },
    /// The event loop of a host takes a step.
    Turn { host: usize, life: u64 },
    /// The WAL of a host writes and syncs its waiting records.
    Log { host: usize, life: u64 },
    /// The maintenance of a host takes a step, such as a part of a flush or compaction.
    Upkeep { host: usize, life: u64 },
    /// The timer of a host's node fires.
    Tick { host: usize, life: u64 },
    /// A message arrives.
    Deliver(Packet),
    /// A host checks its connection to another host. If `again` is true, the check is repeated periodically.
    Dial { from: usize, to: usize, again: bool },
    /// A client starts its next operation.
    Ask { client: usize },
    /// A request arrives at a host.
    Request { host: usize, op: OpId },
    /// An answer arrives at its client.
    Answer { op: OpId, outcome: OpOutcome },
    /// A client stops waiting for an answer.
    GiveUp { op: OpId },
    /// A client of rows sends its next request.
    AskForRows { client: usize },
    /// A client of rows stops waiting for an answer.
    GiveUpRows { client: usize, op: OpId },
    /// A client of the topic sends its next request.
    AskTopic { client: usize },
    /// An async task that was woken runs.
    Poll { task: TaskId },
    /// Polls an async task of the SQL engine after its wake-up.
    PollSql { task: TaskId },
    /// A broker of Kafka or one of its clients takes a step.
    Broker(BrokerEvent),
    /// The making or the upload of restore points continues.
    Point(PointEvent),
    /// The next fault happens.
    Fault,
    /// The next step of an earlier fault is due, usually its end.
    End(FaultEnd),
    /// The scheduler checks whether a phase is over.
    Look,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Phase {
    /// The nodes create the tables or the topic. Only faults that last for the whole run happen.
    Setup,
    /// Faults happen.
    Storm,
    /// A quorum was repaired at `since_us`. Each of its hosts must answer a read and a write among the operations from
    /// `first_op` on.
    Quorum { since_us: u64, first_op: OpId },
    /// All nodes were repaired at `since_us`, and the clients of state machines go on. Each replica must soon apply the
    /// entries that any replica had applied at `goals_at_us`.
    CatchUp { since_us: u64, goals_at_us: u64 },
    /// All nodes were repaired at `since_us`, and clients have stopped.
    All { since_us: u64 },
    /// The run is over.
    Done,
}

/// A run in progress.
pub(crate) struct Simulation<N> {
    pub(crate) plan: Scenario,
    pub(crate) bug: Option<Bug>,
    pub(crate) entropy: Entropy,
    pub(crate) now_us: u64,
    /// Number of the current event. The history uses such numbers to order requests and answers.
    pub(crate) moment: u64,
    queue: BTreeMap<(u64, u64), Event>,
    next_event: u64,
    pub(crate) phase: Phase,
    /// For each Raft group, the entry that its replicas must apply in [`Phase::CatchUp`].
    goals: BTreeMap<GroupId, u64>,
    /// Time at which the fault phase ends.
    storm_ends_us: u64,
    pub(crate) hosts: Vec<Host<N>>,
    /// A majority of the hosts. These hosts form the quorum that is repaired after the fault phase.
    pub(crate) core: BTreeSet<usize>,
    pub(crate) next_id: u64,
    /// For each node whose host had another node before: that node.
    pub(crate) predecessors: BTreeMap<u64, u64>,
    pub(crate) operator: Operator,
    pub(crate) simulated_transport: SimulatedTransport,
    pub(crate) network_conditions: NetworkConditions,
    pub(crate) next_partition: u64,
    pub(crate) clients: Vec<Client>,
    pub(crate) history: Vec<Op>,
    /// For each operation, the host that received the request.
    pub(crate) asked_of: Vec<usize>,
    pub(crate) answers: CompletedOps,
    pub(crate) rows: Rows,
    pub(crate) topics: TopicClients,
    pub(crate) transactions: TransactionClients,
    pub(crate) brokers: Brokers,
    pub(crate) sql: SqlSessions,
    pub(crate) points: RestorePoints,
    pub(crate) safety_checker: SafetyChecker,
    pub(crate) trace: Trace,
    pub(crate) probes: Coverage,
    pub(crate) violation: Option<String>,
}

thread_local! {
    /// Source location of the last panic in this thread.
    static PANIC_LOCATION: Cell<String> = const { Cell::new(String::new()) };
}

/// Suppresses the normal output of panics, because [`run`] reports a panic as a violation.
pub fn silence_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let location =
            panic.location().map(|location| format!(" at {}:{}", short(location.file()), location.line()));
        PANIC_LOCATION.set(location.unwrap_or_default());

        // The thread of a statement passes only the message on to its run.
        if runtime::compute::is_compute_thread() {
            eprintln!("a statement has {panic}");
        }
    }));
}

/// Returns the path of a source file without the folders of the machine that compiled it.
fn short(file: &str) -> &str {
    let from = file.rfind("/src/").and_then(|end| file[..end].rfind('/')).map_or(0, |slash| slash + 1);
    &file[from..]
}

/// Runs a seed. A panic in a node counts as a violation.
pub fn run(plan: &Scenario, options: Options) -> RunReport {
    run_with::<ManualNode>(plan, options)
}

pub(crate) fn run_with<N: SimulatedNode>(plan: &Scenario, options: Options) -> RunReport {
    let mut first = run_once::<N>(plan, options, None);
    match first.choose_rollback() {
        Ok(Some(rollback)) if first.violation.is_none() => {
            let mut second = run_once::<N>(plan, options, Some(rollback));
            second.probes.add(&first.probes);
            return second.into_report();
        }
        Ok(_) => {}
        Err(error) => first.violated(format!("an uploaded restore point cannot be read: {error}")),
    }
    first.into_report()
}

fn run_once<N: SimulatedNode>(
    plan: &Scenario,
    options: Options,
    rollback: Option<Rollback>,
) -> Simulation<N> {
    let mut run = Simulation::<N>::new(plan.clone(), options, rollback);
    let result = catch_unwind(AssertUnwindSafe(|| run.run_phases()));
    if let Err(panic) = result {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("without a message");
        run.violated(format!("a panic{}: {text}", PANIC_LOCATION.take()));
    }
    run
}

impl<N: SimulatedNode> Simulation<N> {
    fn new(plan: Scenario, options: Options, rollback: Option<Rollback>) -> Simulation<N> {
        let entropy = Entropy::seeded(plan.seed);
        let hosts = (1..=plan.nodes).map(|id| Host::new(id, &plan, &entropy)).collect();
        let count = plan.nodes as usize;
        let mut order: Vec<usize> = (0..count).collect();
        for last in (1..count).rev() {
            order.swap(last, entropy.below(last as u64 + 1) as usize);
        }
        let clients = if plan.workload.has_registers() { plan.clients } else { 0 };
        Simulation {
            hosts,
            core: order[..count / 2 + 1].iter().copied().collect(),
            next_id: plan.nodes + 1,
            predecessors: BTreeMap::new(),
            operator: Operator::new(&plan),
            network_conditions: NetworkConditions::new(&plan),
            clients: (0..clients).map(|_| Client::default()).collect(),
            phase: if plan.workload.uses_catalog() { Phase::Setup } else { Phase::Storm },
            goals: BTreeMap::new(),
            storm_ends_us: plan.storm_us,
            rows: Rows::new(&plan),
            topics: TopicClients::new(&plan),
            transactions: TransactionClients::new(),
            brokers: Brokers::default(),
            sql: SqlSessions::default(),
            points: RestorePoints::new(rollback),
            plan,
            bug: options.bug,
            entropy,
            now_us: 0,
            moment: 0,
            queue: BTreeMap::new(),
            next_event: 0,
            simulated_transport: SimulatedTransport::default(),
            next_partition: 0,
            history: Vec::new(),
            asked_of: Vec::new(),
            answers: CompletedOps::default(),
            safety_checker: SafetyChecker::default(),
            trace: Trace::new(options.explain),
            probes: Coverage::default(),
            violation: None,
        }
    }

    fn run_phases(&mut self) {
        for host in 0..self.hosts.len() {
            let life = self.hosts[host].life;
            self.after(0, Event::Start { host, life });
            for to in (0..self.hosts.len()).filter(|to| *to != host) {
                self.after(0, Event::Dial { from: host, to, again: true });
            }
        }
        if self.phase == Phase::Storm {
            self.begin_storm();
        }
        // The creation of the tables needs a hundred round trips in a row, which lost messages would delay for too long.
        if self.plan.workload.has_sql() {
            self.network_conditions.clear();
        }
        self.after(PHASE_CHECK_US, Event::Look);
        if self.plan.workload.has_transactions() {
            runtime::simulation::run(self.handle_events_and_timers());
            return self.check_transactions();
        }
        if self.plan.workload.has_tasks() {
            return runtime::simulation::run(self.handle_events_and_timers());
        }
        while self.next_event_us().is_some() {
            self.handle_next_event();
        }
        if self.violation.is_none() && self.plan.workload.has_registers() {
            self.check_history();
        }
        if self.violation.is_none()
            && let Err(violation) = self.check_settled_rows()
        {
            self.violated(violation);
        }
    }

    /// Returns the time of the next event, or `None` if the run is over.
    pub(crate) fn next_event_us(&self) -> Option<u64> {
        let is_over = self.violation.is_some() || self.phase == Phase::Done;
        self.queue.first_key_value().filter(|_| !is_over).map(|((at, _), _)| *at)
    }

    pub(crate) fn handle_next_event(&mut self) {
        let Some(((at, _), event)) = self.queue.pop_first() else { return };
        self.now_us = at;
        self.moment += 1;
        self.handle(event);
        self.take_answers();
        self.take_row_answers();
        self.take_topic_answers();
        if let Some(violation) = self.safety_checker.first_violation() {
            self.violated(violation);
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Start { host, life } => self.start(host, life),
            Event::Turn { host, life } => self.turn(host, life),
            Event::Log { host, life } => self.step_log(host, life),
            Event::Upkeep { host, life } => self.step_upkeep(host, life),
            Event::Tick { host, life } => self.tick(host, life),
            Event::Deliver(packet) => self.deliver(packet),
            Event::Dial { from, to, again } => self.dial(from, to, again),
            Event::Ask { client } => self.ask(client),
            Event::Request { host, op } => self.request(host, op),
            Event::Answer { op, outcome } => self.answered(op, outcome),
            Event::GiveUp { op } => self.answered(op, OpOutcome::Unknown),
            Event::AskForRows { client } => self.ask_for_rows(client),
            Event::GiveUpRows { client, op } => {
                self.stop_waiting_for_rows(client, op, self.plan.think_us);
            }
            Event::AskTopic { client } => self.ask_topic(client),
            Event::Poll { task } => self.poll_task(task),
            Event::PollSql { task } => self.poll_sql_task(task),
            Event::Broker(event) => self.handle_broker_event(event),
            Event::Point(event) => self.handle_point_event(event),
            Event::Fault => self.fault(),
            Event::End(fault_end) => self.end_fault(fault_end),
            Event::Look => self.check_phase(),
        }
    }

    /// Schedules `event` after a delay in microseconds.
    pub(crate) fn after(&mut self, delay_us: u64, event: Event) {
        self.next_event += 1;
        self.queue.insert((self.now_us + delay_us, self.next_event), event);
    }

    /// Schedules `event` at a random time within `limit_us` microseconds.
    pub(crate) fn within(&mut self, limit_us: u64, event: Event) {
        let delay_us = 1 + self.entropy.below(limit_us.max(1));
        self.after(delay_us, event);
    }

    /// Drops all messages that are in transit.
    pub(crate) fn drop_messages(&mut self) {
        self.simulated_transport.take();
        self.queue.retain(|_, event| !matches!(event, Event::Deliver(_)));
    }

    /// Returns a random number between `low` and `high`, both included.
    pub(crate) fn between(&self, low: u64, high: u64) -> u64 {
        low + self.entropy.below(high - low + 1)
    }

    /// Records a violation, unless there was one before.
    pub(crate) fn violated(&mut self, violation: String) {
        if self.violation.is_none() {
            self.trace.note(self.now_us, "violation", &[], || format!("VIOLATION: {violation}"));
            self.violation = Some(violation);
        }
    }

    // Phases of a run.

    /// Lets the nodes create the tables or the topic, and begins the fault phase as soon as all nodes have them.
    fn check_setup(&mut self) {
        let is_done =
            if self.plan.workload.has_topics() { self.set_up_topic() } else { self.set_up_tables() };
        if is_done && (!self.plan.workload.has_sql() || self.sql.has_schema()) {
            self.begin_storm();
        } else if self.now_us > BOUND_US {
            let bound_s = BOUND_US / 1_000_000;
            self.violated(format!(
                "some nodes do not have the tables or the topic {bound_s} s after the start"
            ));
        }
    }

    /// Begins the fault phase.
    fn begin_storm(&mut self) {
        self.phase = Phase::Storm;
        if self.plan.workload.has_sql() {
            self.network_conditions = NetworkConditions::new(&self.plan);
        }
        self.storm_ends_us = self.now_us + self.plan.storm_us;
        self.kill_voters();
        for client in 0..self.clients.len() {
            self.within(self.plan.think_us, Event::Ask { client });
        }
        for client in 0..self.rows.clients() {
            self.within(self.plan.think_us, Event::AskForRows { client });
        }
        for client in 0..self.topics.clients() {
            self.within(self.plan.think_us, Event::AskTopic { client });
        }
        self.start_broker_clients();
        self.within(self.plan.calm_us, Event::Fault);
        self.schedule_attempt();
    }

    fn check_phase(&mut self) {
        self.after(PHASE_CHECK_US, Event::Look);
        self.register_restored_nodes();
        self.operate();
        self.operate_ring();
        self.operate_topic();
        self.check_node_times();
        if let Err(violation) = self.check_purges() {
            self.violated(violation);
        }
        match self.phase {
            Phase::Setup => self.check_setup(),
            Phase::Storm if self.now_us >= self.storm_ends_us => self.repair_quorum(),
            Phase::Quorum { since_us, first_op } => {
                let core = self.core.clone();
                if let Some(idle) = core.into_iter().find(|host| !self.serves(*host, first_op)) {
                    if self.now_us > since_us + BOUND_US {
                        let node = self.hosts[idle].id;
                        self.violated(format!(
                            "node {node} does not serve reads and writes {} s after a quorum was repaired",
                            BOUND_US / 1_000_000
                        ));
                    }
                } else if !self.plan.purges || self.now_us > since_us + PURGE_PHASE_US {
                    self.repair_all();
                }
            }
            Phase::CatchUp { since_us, goals_at_us } => self.check_catch_up(since_us, goals_at_us),
            Phase::All { since_us } => {
                if self.plan.workload.has_tasks() || self.all_equal() {
                    self.check_settlement(since_us);
                } else if self.now_us > since_us + BOUND_US {
                    let applied: Vec<_> =
                        self.hosts.iter().map(|host| (host.id, host.shared_registers.lock().index)).collect();
                    self.violated(format!(
                        "replicas are not equal {} s after all nodes were repaired; (node, applied entry): {applied:?}; last entry: {}",
                        BOUND_US / 1_000_000,
                        self.safety_checker.last()
                    ));
                }
            }
            Phase::Storm | Phase::Done => {}
        }
    }

    /// Stops the clients as soon as all replicas keep up with them.
    fn check_catch_up(&mut self, since_us: u64, goals_at_us: u64) {
        let mut replicas = self.applied_entries().into_iter();
        match replicas.find(|(_, group, applied)| self.goals.get(group).is_some_and(|goal| applied < goal)) {
            None => self.phase = Phase::All { since_us: self.now_us },
            Some((node, group, _)) if self.now_us > since_us + 2 * BOUND_US => {
                let bound_s = 2 * BOUND_US / 1_000_000;
                self.violated(format!(
                    "node {node} has not caught up with the clients of {group:?} in {bound_s} s"
                ));
            }
            Some(_) if self.now_us > goals_at_us + MAX_LAG_US => self.set_goals(since_us),
            Some(_) => {}
        }
    }

    /// Begins or continues [`Phase::CatchUp`], with the newest applied entries as its goals.
    fn set_goals(&mut self, since_us: u64) {
        for (_, group, applied) in self.applied_entries() {
            let goal = self.goals.entry(group).or_default();
            *goal = applied.max(*goal);
        }
        self.phase = Phase::CatchUp { since_us, goals_at_us: self.now_us };
    }

    /// Returns the node, the group and the last applied entry of each replica that clients write to. A node that does not
    /// run has applied nothing.
    fn applied_entries(&mut self) -> Vec<(u64, GroupId, u64)> {
        let mut entries = Vec::new();
        for host in &mut self.hosts {
            if self.plan.workload.has_registers() {
                entries.push((host.id, GROUP, host.shared_registers.lock().index));
            } else if let Some(status) = host.node.as_mut().map(N::standing) {
                let replicas =
                    status.groups.iter().chain(&status.ranges).filter(|replica| replica.group != CATALOG);
                entries.extend(replicas.map(|replica| (host.id, replica.group, replica.applied_index)));
            } else {
                entries.push((host.id, GROUP, 0));
            }
        }
        entries
    }

    /// Ends the run as soon as the data of its clients is settled. All nodes were repaired at `since_us`.
    fn check_settlement(&mut self, since_us: u64) {
        let bound_us = match self.unanswered_request() {
            Some(_) => BOUND_US,
            None if self.plan.moves_rows() => MOVING_ROWS_BOUND_US,
            None => ROWS_BOUND_US,
        };
        let unsettled = self.unsettled_files().or_else(|| match self.plan.workload {
            Workload::Registers => None,
            Workload::Rows | Workload::Both => self.unsettled_rows(),
            Workload::Topic => self.unsettled_topic(),
            Workload::Transactions | Workload::Outbox => self.unsettled_transactions(),
            Workload::Kafka => self.unsettled_brokers(),
            Workload::Sql => self.unsettled_sql(),
        });
        match unsettled {
            None => self.phase = Phase::Done,
            Some(reason) if self.now_us > since_us + bound_us => {
                let bound_s = bound_us / 1_000_000;
                self.violated(format!("{bound_s} s after all nodes were repaired, {reason}"));
            }
            Some(_) => {}
        }
    }

    /// Ends the fault phase. Ends all faults of the network and of the core's hosts, except clock drift, and shuts down
    /// all other hosts. In some runs with rows, all hosts are repaired instead.
    fn repair_quorum(&mut self) {
        let all = (0..self.hosts.len()).collect();
        let quorum = if self.plan.takes_nodes_away { self.core.clone() } else { all };
        self.trace.note(self.now_us, "quorum", &[], || {
            let names: Vec<_> = quorum.iter().map(|host| self.hosts[*host].id.to_string()).collect();
            format!(
                "The fault phase ends. Nodes {} are repaired, and all others are taken away.",
                names.join(", ")
            )
        });
        self.network_conditions.clear();
        for host in 0..self.hosts.len() {
            if quorum.contains(&host) {
                self.clear_faults(host);
            } else {
                self.take_away(host);
            }
        }
        self.want_all_of(quorum);
        self.correct_clocks();
        self.begin_serving_rows();
        self.transactions.on_quorum_repaired();
        self.sql.on_quorum_repaired();
        let first_op = self.history.len() as OpId + 1;
        self.phase = Phase::Quorum { since_us: self.now_us, first_op };
    }

    fn repair_all(&mut self) {
        self.trace.note(self.now_us, "all", &[], || "All other nodes come back.".to_owned());
        let since_us = self.now_us;
        if self.plan.workload.has_registers() || self.plan.workload.has_tasks() {
            self.set_goals(since_us);
        } else {
            self.phase = Phase::All { since_us };
        }
        self.correct_clocks();
        for host in 0..self.hosts.len() {
            self.bring_back(host);
        }
        self.want_all_of(0..self.hosts.len());
    }

    /// Returns true if `host` has answered a read and a write among the operations from `first_op` on, and requests for
    /// rows too.
    fn serves(&self, host: usize, first_op: OpId) -> bool {
        if self.plan.workload.has_transactions() {
            return self.transactions.serves(host);
        }
        if self.plan.workload.has_sql() {
            return self.sql.serves(host);
        }
        if self.plan.workload.has_rows() && !self.serves_rows(host) {
            return false;
        }
        if !self.plan.workload.has_registers() {
            return true;
        }
        let (mut read, mut wrote) = (false, false);
        for op in &self.history[first_op as usize - 1..] {
            if let OpOutcome::Answered(answer) = op.outcome
                && self.asked_of[op.id as usize - 1] == host
            {
                (read, wrote) = (read || !answer.wrote, wrote || answer.wrote);
            }
        }
        read && wrote
    }

    fn all_equal(&self) -> bool {
        let last = self.safety_checker.last();
        let digests: BTreeSet<(u64, u64)> = self
            .hosts
            .iter()
            .map(|host| {
                let state = host.shared_registers.lock();
                (state.index, state.digest)
            })
            .collect();
        digests.len() == 1 && digests.first().is_some_and(|(index, _)| *index == last)
    }

    /// Runs both checkers on the history.
    fn check_history(&mut self) {
        let register_versions: RegisterVersions =
            self.hosts[0].shared_registers.lock().register_versions.clone();
        let first = linearizability::check_linearizable(&self.history, &register_versions);
        let second = porcupine_checker::check_with_porcupine(&self.history);
        self.probes.sometimes(CoveragePoint::JudgedTwice, second.is_some());
        match (first, second) {
            (Err(violation), Some(true)) => self.violated(format!(
                "{violation} (but without the log indexes, some order explains what clients saw)"
            )),
            (Err(violation), _) => self.violated(violation),
            (Ok(()), Some(false)) => self.violated(
                "no order of operations explains what clients saw, although the log indexes are consistent"
                    .to_owned(),
            ),
            (Ok(()), _) => {}
        }
        self.count_unknown_outcomes(&register_versions);
        let (restored, again) = self.safety_checker.counts();
        self.probes.sometimes(CoveragePoint::RestoredState, restored > 0);
        self.probes.sometimes(CoveragePoint::EntriesAgain, again > 0);
    }

    fn count_unknown_outcomes(&mut self, register_versions: &RegisterVersions) {
        let effects: BTreeSet<OpId> =
            register_versions.values().flatten().map(|version| version.value).collect();
        for op in self.history.iter().filter(|op| op.outcome == OpOutcome::Unknown) {
            let took_effect = effects.contains(&op.id);
            self.probes.sometimes(CoveragePoint::UnknownTookEffect, took_effect);
            self.probes.sometimes(
                CoveragePoint::UnknownLeftNoTrace,
                !took_effect && op.op_kind == crate::OpKind::Write,
            );
        }
    }

    fn into_report(self) -> RunReport {
        RunReport {
            violation: self.violation,
            hash: self.trace.hash(),
            steps: self.trace.steps(),
            simulated_us: self.now_us,
            operations: self.history.len()
                + self.rows.requests()
                + self.topics.requests()
                + self.brokers.count()
                + self.sql.count()
                + self.transactions.count(),
            probes: self.probes,
            story: self.trace.into_story(),
            plan: self.plan,
        }
    }
}
