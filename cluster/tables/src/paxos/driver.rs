//! Runs the Paxos rounds of this node.
//!
//! A round consists of a proposer and its operation. The driver executes the effects of the proposer, and passes their
//! results back to it. Rounds for the same partition that begin on this node run one after the other, instead of
//! competing with higher and higher ballots. Only rounds on different nodes compete with ballots.

use std::{
    collections::{BTreeMap, VecDeque},
    mem,
    sync::Arc,
    time::Duration,
};

use api::{Completion, Page, ReadRequest, Selection, on_completion};
use bytes::Bytes;
use core_types::{Decoder, Error, ErrorKind, MemoryReservation, Mutation, NodeId, is_injected, token_of};
use multi_raft::settings::InjectedBug;
use quorum::paxos::{Ballot, BallotedDecree, Effect, Input, Outcome, Proposer, Reply, Request};
use runtime::{Clock, Entropy, Env};
use wal::LogWriter;

use super::{
    acceptor_store::{AcceptorStore, LocalAnswer, Requester},
    operation::{Operation, contended},
    read_here,
    remote_requests::call_acceptor,
};
use crate::{
    context::TablesContext,
    hints::changed_rows,
    host::TablesEvent,
    paxos_event::{PartitionId, PaxosEvent, RemoteRequest},
    raw_pages::PAGE_BYTES,
    read::{ROUND_ROWS_MAX, ReplicaReader, spec_of},
    table_info::TableInfo,
};

/// Time limit for a Paxos round that needs other nodes, including the time that it waits for earlier rounds. The same
/// as Cassandra's default limit for the last phase (`write_request_timeout`).
const ROUND_LIMIT: Duration = Duration::from_secs(2);
/// Time between two searches for rounds whose time limit has passed.
const LIMIT_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Runs the Paxos rounds of this node, and owns its acceptors.
pub struct PaxosDriver {
    local: NodeId,
    clock: Clock,
    entropy: Entropy,
    /// Reads rows from several nodes.
    reader: Arc<ReplicaReader>,
    acceptors: AcceptorStore,
    /// Partitions for which clients of this node have unfinished operations.
    partitions: BTreeMap<PartitionId, PartitionRounds>,
    /// Partitions whose next round can start as soon as a ballot is available.
    startable: VecDeque<PartitionId>,
    /// Inputs that the active rounds have not processed yet, each with its partition.
    inputs: VecDeque<(PartitionId, Input<Page>)>,
    /// Rounds that need a ballot above the given one, each with the time at which it continues.
    timers: Vec<(Duration, PartitionId, Ballot)>,
    /// Number of reads so far.
    reads: u64,
    limits_checked_at: Duration,
}

/// Paxos rounds of this node for one partition.
#[derive(Default)]
struct PartitionRounds {
    /// Boxed, because the map moves its entries, and a round takes more than a kilobyte.
    active: Option<Box<Round>>,
    waiting: VecDeque<WaitingRound>,
}

/// A Paxos round that has not started.
struct WaitingRound {
    operation: Operation,
    deadline: Option<Duration>,
    reservation: MemoryReservation,
}

struct Round {
    proposer: Proposer<Page>,
    operation: Operation,
    /// Time at which the round ends without a result. `None` if only this node stores the table. Such a round waits
    /// only for the log and for reads, which always end.
    deadline: Option<Duration>,
    /// Identifies the read of rows that the round waits for, if there is one.
    reading: Option<u64>,
    /// Reason why an acceptor did not handle a request, if it concerns the client.
    cause: Option<Error>,
    _reservation: MemoryReservation,
}

impl PaxosDriver {
    pub(crate) fn new(local: NodeId, env: &Env, reader: Arc<ReplicaReader>) -> PaxosDriver {
        PaxosDriver {
            local,
            clock: env.clock.clone(),
            entropy: env.entropy.clone(),
            reader,
            acceptors: AcceptorStore::default(),
            partitions: BTreeMap::new(),
            startable: VecDeque::new(),
            inputs: VecDeque::new(),
            timers: Vec::new(),
            reads: 0,
            limits_checked_at: Duration::ZERO,
        }
    }

    /// Returns whether a round waits for a timer.
    pub fn has_timers(&self) -> bool {
        !self.timers.is_empty()
    }

    /// Handles an event. [`PaxosDriver::advance`] then continues the rounds.
    pub fn react(&mut self, context: &Arc<TablesContext>, log: &LogWriter, event: PaxosEvent) {
        match event {
            PaxosEvent::Write { cas, completion, reservation } => {
                let partition = (cas.table, cas.key.clone());
                self.enqueue(context, partition, Operation::Write { cas, completion }, reservation);
            }
            PaxosEvent::Read { read, completion, reservation } => {
                self.begin_read(context, read, completion, reservation);
            }
            PaxosEvent::AcceptorLoaded { partition, stored } => {
                self.acceptors.on_loaded(context, log, &partition, stored);
            }
            PaxosEvent::RowsRead { partition, number, page } => {
                self.on_rows_read(context, partition, number, page);
            }
            PaxosEvent::RecordDurable { number } => self.acceptors.on_durable(context, number),
            PaxosEvent::Request(remote) => self.on_request(context, log, remote),
            PaxosEvent::Reply { partition, from, ballot, reply } => {
                self.on_reply(partition, from, ballot, reply);
            }
            PaxosEvent::CommitMissed { partition, owner, value } => {
                self.on_commit_missed(context, &partition, owner, &value);
            }
            PaxosEvent::RowsPassedOn { partition, commit, outcome } => {
                self.on_rows_passed_on(context, log, partition, commit, outcome);
            }
        }
    }

    /// Queues a serial read.
    fn begin_read(
        &mut self,
        context: &TablesContext,
        read: ReadRequest,
        completion: Completion<Page>,
        reservation: MemoryReservation,
    ) {
        let Selection::Partition { key, .. } = &read.selection else {
            let cause = "SERIAL/LOCAL_SERIAL consistency may only be requested for one partition at a time";
            return completion.complete(Err(Error::invalid(cause)));
        };
        let partition = (read.table, key.clone());
        self.enqueue(context, partition, Operation::Read { read, completion }, reservation);
    }

    fn enqueue(
        &mut self,
        context: &TablesContext,
        partition: PartitionId,
        operation: Operation,
        reservation: MemoryReservation,
    ) {
        let deadline = match context.with_info(partition.0, |info| next_deadline(&self.clock, info)) {
            Ok(deadline) => deadline,
            Err(cause) => return operation.fail(cause),
        };
        let rounds = self.partitions.entry(partition.clone()).or_default();
        rounds.waiting.push_back(WaitingRound { operation, deadline, reservation });
        if rounds.active.is_none() && rounds.waiting.len() == 1 {
            self.startable.push_back(partition);
        }
    }

    /// Passes a request of another node's proposer to the acceptor of its partition.
    fn on_request(&mut self, context: &Arc<TablesContext>, log: &LogWriter, remote: RemoteRequest) {
        let RemoteRequest { proposer, partition, request, requester } = remote;
        let info = match context.table_info(partition.0) {
            Ok(info) => info,
            Err(cause) => return requester.answer(Err(cause)),
        };
        let committed = match &request {
            Request::Commit { balloted_decree, .. } => Some(balloted_decree.decree.value.clone()),
            Request::Prepare { .. } | Request::Accept { .. } | Request::Inform { .. } => None,
        };
        self.acceptors.handle(context, log, &partition, request, Requester::Remote(requester));
        // A proposer that stores no rows of the partition cannot send them to the other owners later.
        let (local, owners) = (self.local, &info.ring.range_of(token_of(&partition.1)).owners);
        if let Some(value) = committed.filter(|_| !owners.contains(&proposer)) {
            let is_down = |owner: &&NodeId| **owner != local && !context.peers.exchanges_rows(**owner);
            for owner in owners.iter().filter(is_down) {
                self.on_commit_missed(context, &partition, *owner, &value);
            }
        }
    }

    /// Receives the reply of an acceptor to the request with this ballot, or the reason why there is none.
    fn on_reply(
        &mut self,
        partition: PartitionId,
        from: NodeId,
        ballot: Ballot,
        reply: Result<Reply, Error>,
    ) {
        let cause = match reply {
            Ok(reply) => return self.inputs.push_back((partition, Input::Reply { from, reply })),
            Err(cause) => cause,
        };
        let Some(round) = active_round(&mut self.partitions, &partition) else { return };
        self.inputs.push_back((partition.clone(), Input::Lost { from, ballot }));
        if round.deadline.is_none() {
            // There is no other acceptor whose reply the proposer could wait for.
            self.inputs.push_back((partition, Input::Timeout));
        }
        if from == self.local || matches!(cause.kind, ErrorKind::NotFound | ErrorKind::Moved) {
            round.cause = Some(cause);
        }
    }

    /// Called when another owner of a partition has missed a commit. `value` is the encoded mutation. If this node
    /// stores the partition, it sends the rows later. Otherwise, the owners that have the commit do so.
    fn on_commit_missed(
        &mut self,
        context: &Arc<TablesContext>,
        partition: &PartitionId,
        owner: NodeId,
        value: &Bytes,
    ) {
        let Ok(info) = context.table_info(partition.0) else { return };
        let is_owner = info.ring.range_of(token_of(&partition.1)).owners.contains(&self.local);
        if is_owner && let Ok(mutation) = Mutation::decode(&mut Decoder::new(value)) {
            self.acceptors.on_commit_missed(context, partition, owner, mutation);
        }
    }

    /// Receives the rows that the active round of a partition needs. `number` identifies the read.
    fn on_rows_read(
        &mut self,
        context: &TablesContext,
        partition: PartitionId,
        number: u64,
        page: Result<Page, Error>,
    ) {
        let Some(round) = active_round(&mut self.partitions, &partition) else { return };
        if round.reading.take_if(|reading| *reading == number).is_some() {
            let input = page.and_then(|page| round.operation.check(context, page));
            self.inputs.push_back((partition, input.map_or_else(Input::ReadFailed, Input::Rows)));
        }
    }

    /// Called when the replicas that have promised to a round have the rows of an old commit. Tells them that they now
    /// know this commit. If some replicas could not get the rows, the round ends.
    fn on_rows_passed_on(
        &mut self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        partition: PartitionId,
        commit: BallotedDecree,
        outcome: Result<(), Error>,
    ) {
        let Some(round) = active_round(&mut self.partitions, &partition) else { return };
        let Some((_, promised)) = round.proposer.informing().filter(|(ballot, _)| *ballot == commit.ballot)
        else {
            return;
        };
        if outcome.is_err() {
            return self.inputs.push_back((partition, Input::Timeout));
        }
        for to in promised {
            let request = Request::Inform { balloted_decree: commit.clone() };
            self.send(context, log, &partition, to, request);
        }
    }

    // Progress.

    /// Continues all rounds until each of them waits for an acceptor, for a read or for a timer.
    pub fn advance(&mut self, context: &Arc<TablesContext>, log: &LogWriter) {
        self.check_limits();
        self.fire_timers(context, log);
        loop {
            if let Some(LocalAnswer { partition, ballot, reply }) = self.acceptors.next_local_answer() {
                self.on_reply(partition, self.local, ballot, reply);
            } else if let Some((partition, input)) = self.inputs.pop_front() {
                self.step(context, log, &partition, input);
            } else if !self.start_next(context, log) {
                return;
            }
        }
    }

    /// Ends the operations whose time limit has passed.
    fn check_limits(&mut self) {
        if self.partitions.is_empty() {
            return;
        }
        let now = self.clock.time_since_boot();
        if now < self.limits_checked_at + LIMIT_CHECK_INTERVAL {
            return;
        }
        self.limits_checked_at = now;
        let is_late = |deadline: Option<Duration>| deadline.is_some_and(|deadline| deadline <= now);
        for (partition, rounds) in &mut self.partitions {
            if rounds.active.as_ref().is_some_and(|round| is_late(round.deadline)) {
                self.inputs.push_back((partition.clone(), Input::Timeout));
            }
            let late = rounds.waiting.iter().take_while(|waiting| is_late(waiting.deadline)).count();
            let quorum = rounds.active.as_ref().map_or(1, |round| round.proposer.quorum());
            rounds.waiting.drain(..late).for_each(|waiting| waiting.operation.fail(contended(quorum)));
        }
    }

    fn fire_timers(&mut self, context: &Arc<TablesContext>, log: &LogWriter) {
        if self.timers.is_empty() {
            return;
        }
        let now = self.clock.time_since_boot();
        let (due, later) = mem::take(&mut self.timers).into_iter().partition(|(at, ..)| *at <= now);
        self.timers = later;
        due.into_iter().for_each(|(_, partition, above)| self.wake(context, log, partition, above));
    }

    /// Returns a ballot that is higher than `floor` and was never used before. Returns `None` if none is available yet.
    /// An event then says when there is one.
    fn next_ballot(
        &self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        floor: Ballot,
    ) -> Result<Option<Ballot>, Error> {
        let time = context.timestamps.next_ballot_time(log, floor.time)?;
        Ok(time.map(|time| Ballot::above(floor, time, self.local)))
    }

    /// Gives the active round of a partition a ballot above `above`, as soon as one is available.
    fn wake(&mut self, context: &Arc<TablesContext>, log: &LogWriter, partition: PartitionId, above: Ballot) {
        match self.next_ballot(context, log, above) {
            Ok(Some(ballot)) => self.inputs.push_back((partition, Input::Wake(ballot))),
            // The log or the clock does not allow a higher ballot now, but may do so later.
            Ok(None) | Err(_) => self.timers.push((Duration::ZERO, partition, above)),
        }
    }

    /// Starts the next round. Returns `false` if no round waits, or if no ballot is available yet.
    fn start_next(&mut self, context: &Arc<TablesContext>, log: &LogWriter) -> bool {
        if self.startable.is_empty() {
            return false;
        }
        match self.next_ballot(context, log, Ballot::ZERO) {
            Ok(Some(ballot)) => {
                if let Some(partition) = self.startable.pop_front() {
                    self.start(context, log, &partition, ballot);
                }
                true
            }
            Ok(None) => false,
            Err(cause) => {
                self.reject_waiting(&cause);
                false
            }
        }
    }

    /// Rejects the waiting rounds of all partitions in `startable`, because no ballots can be issued.
    fn reject_waiting(&mut self, error: &Error) {
        for partition in mem::take(&mut self.startable) {
            let Some(rounds) = self.partitions.get_mut(&partition) else { continue };
            for waiting in mem::take(&mut rounds.waiting) {
                waiting.operation.fail(error.clone());
            }
            self.remove_if_idle(&partition);
        }
    }

    /// Starts the next round of a partition.
    fn start(
        &mut self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        partition: &PartitionId,
        ballot: Ballot,
    ) {
        let rounds = self.partitions.get_mut(partition).filter(|rounds| rounds.active.is_none());
        let Some(rounds) = rounds else { return };
        let Some(WaitingRound { operation, deadline, reservation }) = rounds.waiting.pop_front() else {
            return self.remove_if_idle(partition);
        };
        let begun = context.table_info(partition.0).and_then(|info| {
            let plan = operation.plan(context, &info, &partition.1, self.entropy.u64())?;
            let (proposer, effects) = Proposer::begin(plan, ballot)?;
            // Other nodes may have become owners while the round has waited.
            let deadline = deadline.or_else(|| next_deadline(&self.clock, &info));
            Ok((proposer, effects, deadline))
        });
        match begun {
            Ok((proposer, effects, deadline)) => {
                rounds.active = Some(Box::new(Round {
                    proposer,
                    operation,
                    deadline,
                    reading: None,
                    cause: None,
                    _reservation: reservation,
                }));
                self.act(context, log, partition, effects);
            }
            Err(cause) => {
                operation.fail(cause);
                self.next_round(partition);
            }
        }
    }

    fn step(
        &mut self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        partition: &PartitionId,
        input: Input<Page>,
    ) {
        if let Some(round) = active_round(&mut self.partitions, partition) {
            let effects = round.proposer.step(input);
            self.act(context, log, partition, effects);
        }
    }

    fn act(
        &mut self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        partition: &PartitionId,
        effects: Vec<Effect<Page>>,
    ) {
        if self.pass_on_old_commit(context, partition, &effects) {
            return;
        }
        for effect in effects {
            match effect {
                Effect::Send { to, request } => self.send(context, log, partition, to, request),
                Effect::Read => self.read_rows(context, partition),
                Effect::Decide { timestamp, rows } => self.decide(context, partition, timestamp, rows),
                Effect::WakeAt { delay_us: 0, above } => self.wake(context, log, partition.clone(), above),
                Effect::WakeAt { delay_us, above } => {
                    let at = self.clock.time_since_boot() + Duration::from_micros(delay_us);
                    self.timers.push((at, partition.clone(), above));
                }
                Effect::Finish(outcome) => self.finish(partition, outcome),
            }
        }
    }

    /// Sends a request to an acceptor, which may be on this node.
    fn send(
        &mut self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        partition: &PartitionId,
        to: NodeId,
        request: Request,
    ) {
        if to == self.local {
            self.acceptors.handle(context, log, partition, request, Requester::LocalRound);
        } else {
            call_acceptor(context, partition, to, request, ROUND_LIMIT);
        }
    }

    /// Checks whether the active round makes an old commit known to acceptors that have missed it. What the commit has
    /// written may have been deleted since, and the deletion purged. So instead of the commit, these acceptors get the
    /// present rows, from an acceptor that knows the commit. An event says when they have them. Returns `false` if the
    /// effects have to be executed as usual, also if the commit does not contain its mutation any more.
    fn pass_on_old_commit(
        &mut self,
        context: &Arc<TablesContext>,
        partition: &PartitionId,
        effects: &[Effect<Page>],
    ) -> bool {
        let Some(Effect::Send { request: Request::Commit { balloted_decree: commit, .. }, .. }) =
            effects.first()
        else {
            return false;
        };
        let Some(round) = active_round(&mut self.partitions, partition) else { return false };
        let Some((_, promised)) = round.proposer.informing() else { return false };
        if is_injected!(context.settings.injected_bug, InjectedBug::OldCommitRepeated) {
            return false;
        }
        // Half of the permitted age is left for the messages.
        let age_max = context.settings.row_age_max.as_micros() as u64 / 2;
        if context.hybrid_now().0 <= commit.ballot.time.0.saturating_add(age_max) {
            return false;
        }
        let Ok(mutation) = Mutation::decode(&mut Decoder::new(&commit.decree.value)) else { return false };
        let ReadRequest { now_seconds, consistency, .. } = round.operation.read_request();
        let (key, slices) = (partition.1.clone(), changed_rows(&mutation));
        let read = ReadRequest {
            table: partition.0,
            selection: Selection::Partition { key, slices, reversed: false },
            after: None,
            columns: None,
            limit_rows: usize::MAX,
            limit_bytes: PAGE_BYTES,
            now_seconds,
            consistency,
        };
        let (events, partition, commit) = (context.clone(), partition.clone(), commit.clone());
        let completion = on_completion(move |outcome: Result<(), Error>| {
            events.post(TablesEvent::Paxos(PaxosEvent::RowsPassedOn { partition, commit, outcome }));
        });
        self.reader.equalize(read, promised, completion);
        true
    }

    /// Reads the rows that the active round needs. If only this node stores the table, the rows are read at once,
    /// unless the disk is needed. Otherwise, a majority of the owners reads them.
    fn read_rows(&mut self, context: &Arc<TablesContext>, partition: &PartitionId) {
        let Some(round) = active_round(&mut self.partitions, partition) else { return };
        self.reads += 1;
        let number = self.reads;
        round.reading = Some(number);
        let read = round.operation.read_request();
        let requested = partition.clone();
        if round.deadline.is_some() {
            let events = context.clone();
            let completion = on_completion(move |page: Result<Page, Error>| {
                events.post(TablesEvent::Paxos(PaxosEvent::RowsRead { partition: requested, number, page }));
            });
            return self.reader.read_rows(read, ROUND_ROWS_MAX, completion);
        }
        let spec = spec_of(read, context.dropped_columns(partition.0), ROUND_ROWS_MAX);
        let now = read_here(context, spec, move |shared, page| {
            shared.post(TablesEvent::Paxos(PaxosEvent::RowsRead { partition: requested, number, page }));
        });
        if let Some(page) = now {
            self.on_rows_read(context, partition.clone(), number, page);
        }
    }

    fn decide(&mut self, context: &TablesContext, partition: &PartitionId, timestamp: i64, rows: Page) {
        let Some(round) = active_round(&mut self.partitions, partition) else { return };
        // The record of a commit contains the mutation to apply, and the acceptor's state with an accepted decree. If
        // there are several acceptors, the state also contains the newest commit.
        let decrees_in_record = if round.deadline.is_none() { 2 } else { 3 };
        let verdict = round.operation.decide(context, timestamp, &rows, decrees_in_record);
        self.inputs.push_back((partition.clone(), Input::Decided { rows, verdict }));
    }

    fn finish(&mut self, partition: &PartitionId, outcome: Outcome<Page>) {
        let rounds = self.partitions.get_mut(partition);
        if let Some(round) = rounds.and_then(|rounds| rounds.active.take()) {
            round.operation.finish(outcome, round.proposer.quorum(), round.cause);
        }
        self.next_round(partition);
    }

    fn next_round(&mut self, partition: &PartitionId) {
        if self.partitions.get(partition).is_some_and(|rounds| !rounds.waiting.is_empty()) {
            self.startable.push_back(partition.clone());
        } else {
            self.remove_if_idle(partition);
        }
    }

    /// Removes a partition from memory if no client has an unfinished operation for it.
    fn remove_if_idle(&mut self, partition: &PartitionId) {
        let is_idle = |rounds: &PartitionRounds| rounds.active.is_none() && rounds.waiting.is_empty();
        if self.partitions.get(partition).is_some_and(is_idle) {
            self.partitions.remove(partition);
            self.acceptors.on_rounds_ended(partition);
        }
    }
}

/// Returns the deadline of a round that begins or waits from now on. Returns `None` if only this node stores the table.
fn next_deadline(clock: &Clock, info: &TableInfo) -> Option<Duration> {
    (!info.is_only_here).then(|| clock.time_since_boot() + ROUND_LIMIT)
}

fn active_round<'a>(
    partitions: &'a mut BTreeMap<PartitionId, PartitionRounds>,
    partition: &PartitionId,
) -> Option<&'a mut Round> {
    partitions.get_mut(partition)?.active.as_deref_mut()
}
