//! Sends a node's requests to the Raft groups of the ranges, and repeats them during an election.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use api::{Principal, Proposal, completion, on_completion};
use bytes::Bytes;
use core_types::Error;
use replicated_state::GroupClient;
use runtime::{Clock, Entropy, time};
use tokio::sync::Semaphore;

use crate::{
    calls::{Answer, Call},
    entry::{Entry, Verdict},
    error::{KvError, is_temporary},
    lock_notes::LockNote,
    lock_report::LockReport,
    node_locks::NodeLocks,
    ranges::Ranges,
    records::{AttemptId, RangeId, SESSION_BITS, TransactionId},
    replica::Replica,
    settings::Settings,
};

/// Time for which a request is repeated. An election takes a second or two.
const PATIENCE: Duration = Duration::from_secs(10);

/// Pauses between two tries. They grow from the first value to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(200));

/// Maximum number of requests for locks in flight. The cluster allows a node 64 notifications, and releases
/// and renewals need some of them.
const MAX_LOCK_REQUESTS: usize = 28;

/// Time for which a replica waits for a commit that the leader has applied, before it uses a barrier.
const CATCH_UP_TIME: Duration = Duration::from_millis(20);

/// The parts of the store that all clients of a node share.
pub(crate) struct LocalNode {
    pub(crate) clock: Clock,
    pub(crate) settings: Settings,
    pub(crate) entropy: Entropy,
    pub(crate) ranges: Ranges,
    /// The replica of the first range.
    pub(crate) replica: Arc<Replica>,
    /// The latest snapshot that this node has heard of, apart from those in the first range's log.
    latest_heard: AtomicU64,
    /// For each range, lets one reader ask the leader while the others wait for that answer.
    read_turns: Vec<tokio::sync::Mutex<()>>,
    pub(crate) locks: Arc<NodeLocks>,
    pub(crate) lock_report: LockReport,
    lock_requests: Semaphore,
    process: u64,
    sessions: AtomicU64,
}

impl LocalNode {
    pub(crate) fn new(clock: Clock, entropy: Entropy, settings: Settings) -> LocalNode {
        let ranges = Ranges::new(&settings.splits);
        LocalNode {
            locks: Arc::new(NodeLocks::new(clock.clone())),
            clock,
            settings,
            replica: ranges.get(RangeId::FIRST).replica.clone(),
            latest_heard: AtomicU64::new(0),
            read_turns: ranges.all().iter().map(|_| Default::default()).collect(),
            ranges,
            lock_report: LockReport::default(),
            lock_requests: Semaphore::new(MAX_LOCK_REQUESTS),
            process: entropy.u64(),
            sessions: AtomicU64::new(0),
            entropy,
        }
    }

    /// Returns the latest snapshot that this node knows of. Every commit that begins later gets a higher timestamp.
    pub(crate) fn latest(&self) -> u64 {
        self.replica.newest().max(self.latest_heard.load(Ordering::SeqCst))
    }

    pub(crate) fn hear_of(&self, timestamp: u64) {
        self.latest_heard.fetch_max(timestamp, Ordering::SeqCst);
    }

    /// Returns the id of the first transaction of a new session.
    pub(crate) fn next_session(&self) -> TransactionId {
        let number = self.sessions.fetch_add(1, Ordering::Relaxed);
        (u128::from(self.process) << 64).wrapping_add(u128::from(number) << SESSION_BITS)
    }
}

/// Limits how long a request is repeated.
pub(crate) struct Patience<'a> {
    clock: &'a Clock,
    deadline: Duration,
    /// Sum of the pauses. It ends the tries if a test's clock stands still.
    paused: Duration,
}

impl<'a> Patience<'a> {
    pub(crate) fn new(clock: &'a Clock) -> Patience<'a> {
        Patience { clock, deadline: clock.time_since_boot() + PATIENCE, paused: Duration::ZERO }
    }

    /// Pauses before the next try. Returns `cause` instead if it is permanent, or if the time is over.
    pub(crate) async fn pause(&mut self, cause: Error) -> Result<(), Error> {
        if !is_temporary(&cause) || self.paused >= PATIENCE || self.clock.time_since_boot() >= self.deadline {
            return Err(cause);
        }
        let pause = self.paused.clamp(PAUSES.0, PAUSES.1);
        self.paused += pause;
        time::sleep(pause).await;
        Ok(())
    }
}

/// Repeats a request while its error is temporary, for up to ten seconds. So it survives an election.
///
/// # Errors
/// The last one of `request`.
pub async fn with_patience<T, F: Future<Output = Result<T, Error>>>(
    clock: &Clock,
    request: impl Fn() -> F,
) -> Result<T, Error> {
    let mut patience = Patience::new(clock);
    loop {
        match request().await {
            Ok(answer) => return Ok(answer),
            Err(cause) => patience.pause(cause).await?,
        }
    }
}

/// Sends the requests of the local node to the Raft groups.
pub(crate) struct GroupLink {
    pub(crate) node: Arc<LocalNode>,
    /// The group of the first range.
    pub(crate) group: GroupClient,
    /// The groups of the other ranges, in order.
    pub(crate) other_groups: Vec<GroupClient>,
}

impl GroupLink {
    pub(crate) fn group_of(&self, range: RangeId) -> &GroupClient {
        (range.0 as usize).checked_sub(1).map_or(&self.group, |other| &self.other_groups[other])
    }

    /// Returns when the local replica of `range` has every entry that was acknowledged before the call. Tries once.
    pub(crate) async fn barrier(&self, range: RangeId) -> Result<(), Error> {
        let (completion, reached) = completion();
        self.group_of(range).barrier(&Principal::Node, completion);
        reached.await
    }

    /// Sends a call to the leader of `range` once.
    pub(crate) async fn call(&self, range: RangeId, call: Call) -> Result<Answer, Error> {
        let (completion, answered) = completion();
        self.group_of(range).call_leader(call.encode(), completion);
        Ok(Answer::decode(&answered.await?)?)
    }

    /// Lets [`LocalNode::latest`] cover every commit that was acknowledged before the call.
    pub(crate) async fn learn_latest(&self) -> Result<(), KvError> {
        let (node, first) = (&*self.node, RangeId::FIRST);
        // Then no other range has a later commit than the first one, whose log is enough.
        let is_bound_passed = || node.replica.authority().bound <= node.replica.newest();
        if is_bound_passed() {
            with_patience(&node.clock, || self.barrier(first)).await?;
            if is_bound_passed() {
                return Ok(());
            }
        }
        let Answer { timestamp, index, .. } =
            with_patience(&node.clock, || self.call(first, Call::Snapshot)).await?;
        self.wait_until(first, |replica| replica.index() >= index).await?;
        node.replica.set_readable(timestamp, index);
        node.hear_of(timestamp);
        Ok(())
    }

    /// Lets [`LocalNode::latest`] reach `timestamp`, which it has on the leader of the first range.
    pub(crate) async fn catch_up(&self, timestamp: u64) -> Result<(), KvError> {
        let is_known = |replica: &Replica| timestamp <= replica.newest().max(replica.authority().bound);
        self.wait_until(RangeId::FIRST, is_known).await?;
        if timestamp > self.node.replica.newest() && is_known(&self.node.replica) {
            self.node.hear_of(timestamp);
        }
        Ok(())
    }

    /// Returns when the local replica of `range` may serve a reader at `timestamp`, which is at most [`LocalNode::latest`].
    pub(crate) async fn make_readable(&self, range: RangeId, timestamp: u64) -> Result<(), KvError> {
        let (node, replica) = (&*self.node, &self.node.ranges.get(range).replica);
        // The turn ends with each try, so that the readers of a range without a leader run out of patience together.
        let ask = || async {
            let _turn = node.read_turns[range.0 as usize].lock().await;
            if replica.readable_until() < timestamp {
                let latest = node.latest().max(timestamp);
                let index = self.call(range, Call::ReadIndex).await?.index;
                if !self.wait_briefly(range, |replica| replica.index() >= index).await {
                    self.barrier(range).await?;
                }
                replica.set_readable(latest, index);
            }
            Ok(())
        };
        let asked = time::timeout(PATIENCE, with_patience(&node.clock, ask)).await;
        Ok(asked.unwrap_or_else(|| Err(Error::busy("no leader of a range has answered in time")))?)
    }

    /// Returns when the local replica of `range` has a state that the leader has already.
    async fn wait_until(&self, range: RangeId, is_reached: impl Fn(&Replica) -> bool) -> Result<(), Error> {
        if self.wait_briefly(range, is_reached).await {
            return Ok(());
        }
        with_patience(&self.node.clock, || self.barrier(range)).await
    }

    /// Waits for as long as the local replica advances. Returns whether it has reached the state.
    async fn wait_briefly(&self, range: RangeId, is_reached: impl Fn(&Replica) -> bool) -> bool {
        let replica = &self.node.ranges.get(range).replica;
        while !is_reached(replica) {
            let advanced = pin!(replica.advanced.notified());
            if !is_reached(replica) && time::timeout(CATCH_UP_TIME, advanced).await.is_none() {
                return false;
            }
        }
        true
    }

    /// Proposes an entry once.
    pub(crate) async fn propose(&self, range: RangeId, proposal: Proposal) -> Result<Verdict, Error> {
        let (completion, applied) = completion();
        self.group_of(range).propose(&Principal::Node, proposal, completion);
        Ok(Verdict::decode(&applied.await?))
    }

    /// Proposes an entry until it has an answer. The entry may be applied more than once.
    pub(crate) async fn propose_repeatedly(
        &self,
        range: RangeId,
        proposal: Proposal,
    ) -> Result<Verdict, Error> {
        with_patience(&self.node.clock, || self.propose(range, proposal.clone())).await
    }

    /// Proposes an entry that needs a timestamp, once. `time_us` is the wall time in the entry.
    ///
    /// Beyond the bound, the entries of the first range choose their timestamps themselves. So one range needs no calls.
    pub(crate) async fn propose_timed(
        &self,
        range: RangeId,
        time_us: u64,
        proposal: Proposal,
    ) -> Result<Verdict, Error> {
        let first = &self.node.replica;
        if range == RangeId::FIRST && time_us.max(first.newest() + 1) > first.authority().bound {
            return self.propose(range, proposal).await;
        }
        let Proposal { entry, frees_memory, .. } = proposal;
        let Answer { timestamp, index, verdict } =
            self.call(range, Call::Stamp { entry, frees_memory }).await?;
        // Transactions that begin without asking a leader expect this node's own commits. The verdict holds anyway.
        if range == RangeId::FIRST {
            let _ = self.wait_until(range, |replica| replica.index() >= index).await;
        } else {
            self.node.hear_of(timestamp);
        }
        Ok(Verdict::decode(&verdict))
    }

    /// Learns the outcome of an attempt from its deciding range. If it has not committed, it never will.
    pub(crate) async fn force_outcome(
        &self,
        decider: RangeId,
        attempt: AttemptId,
        checked_at: u64,
    ) -> Result<Verdict, Error> {
        let time_us = self.node.clock.wall_micros();
        let proposal = Entry::Outcome { attempt, time_us, checked_at }.freeing();
        let ask = || async {
            match self.propose_timed(decider, time_us, proposal.clone()).await? {
                Verdict::Late => Err(Error::busy("the entry needs a timestamp from the leader")),
                verdict => Ok(verdict),
            }
        };
        with_patience(&self.node.clock, ask).await
    }

    /// Sends a request for locks to the leader once, and returns the encoded answer.
    pub(crate) async fn request_locks(&self, note: Bytes) -> Result<Bytes, Error> {
        let _permit = self.node.lock_requests.acquire().await;
        // The request may need a lock whose release has failed.
        if self.node.locks.has_unreleased() {
            self.renew_locks();
        }
        let (completion, answered) = completion();
        self.group.notify_leader(note, completion);
        answered.await
    }

    /// Renews the locks of this node's transactions, and repeats the releases that have failed.
    pub(crate) fn renew_locks(&self) {
        if let Some(note) = self.node.locks.renew() {
            // If the note is lost, the next one renews the locks, and those of ended transactions expire.
            self.group.notify_leader(note, completion().0);
        }
    }

    /// Tells the leaders about the oldest snapshot that this node has pinned.
    pub(crate) fn report_pins(&self) {
        let Some(timestamp) = self.node.locks.pins.oldest_local() else { return };
        for range in self.node.ranges.all().iter().filter(|range| !range.replica.is_leader()) {
            self.group_of(range.id).notify_leader(LockNote::Pin { timestamp }.encode(), completion().0);
        }
    }

    /// Undoes the requests for locks of `transaction` from the number `first` on. Does not wait for the
    /// leader.
    pub(crate) fn release_locks(&self, transaction: TransactionId, first: u64) {
        if !self.node.locks.release_here(transaction, first) {
            let locks = self.node.locks.clone();
            let completion =
                on_completion(move |answer| locks.on_release_answer(transaction, answer.is_ok()));
            self.group.notify_leader(LockNote::Release { transaction, first }.encode(), completion);
        }
    }
}
