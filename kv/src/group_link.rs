//! Sends a node's requests to the Raft groups of the ranges, and repeats them during an election.

use std::{
    borrow::Cow,
    pin::pin,
    sync::{Arc, atomic::Ordering::SeqCst},
    time::Duration,
};

use api::{
    CallerTerm, CompletionFuture, DecidingGroup, Feature, Principal, Proposal, ReplicaSet, completion,
    future_of, on_completion,
};
use bytes::Bytes;
use core_types::Error;
use futures_util::future::join_all;
use replicated_state::GroupClient;
use runtime::{
    Clock,
    deferred_wakeups::{HeldWakeups, hold_wakeups},
    task, time,
};

use crate::{
    error::{KvError, is_temporary},
    formats::{
        calls::{Answer, Call, MetadataUse},
        entry::{Entry, Verdict},
        records::{AttemptId, Decision, RangeId, TransactionId},
    },
    local_leader::{Announcement, LocalLeader, deposed},
    local_node::{LastSnapshot, LocalNode},
    locks::notes::LockNote,
    replica::Replica,
    settings::SplitSettings,
};

/// Time for which a request is repeated. An election takes a second or two.
const PATIENCE: Duration = Duration::from_secs(10);

/// Pauses between two tries. They grow from the first value to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(200));

/// Time for which a replica waits for a commit that the leader has applied, before it uses a barrier.
const CATCH_UP_TIME: Duration = Duration::from_millis(20);
/// Time for which a replica that keeps advancing is awaited at most.
const MAX_CATCH_UP_TIME: Duration = Duration::from_millis(200);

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

    /// Restarts the timeout for retries, but keeps the current backoff.
    pub(crate) fn renew(&mut self) {
        *self = Patience { paused: self.paused.min(PAUSES.1), ..Patience::new(self.clock) };
    }

    /// Pauses before the next try. Returns `cause` instead if it is permanent, or if the time is over.
    pub(crate) async fn pause(&mut self, cause: Error) -> Result<(), Error> {
        self.pause_with_jitter(cause, Duration::ZERO).await
    }

    /// Works like [`Patience::pause`], and adds `jitter` to the pause.
    pub(crate) async fn pause_with_jitter(&mut self, cause: Error, jitter: Duration) -> Result<(), Error> {
        if !is_temporary(&cause) || self.paused >= PATIENCE || self.clock.time_since_boot() >= self.deadline {
            return Err(cause);
        }
        let pause = self.paused.clamp(PAUSES.0, PAUSES.1);
        self.paused += pause;
        time::sleep(pause + jitter).await;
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
    /// The group outside the ranges that decides the transactions with a request.
    pub(crate) deciding_group: Option<Arc<dyn DecidingGroup>>,
}

impl GroupLink {
    /// Returns the rules for further ranges, if the store may have some.
    pub(crate) fn splits(&self) -> Option<&SplitSettings> {
        self.node.settings.splits.as_ref()
    }

    /// Returns the replicas of this store's range with this id. The first range has no such record.
    pub(crate) fn replica_set(&self, range: RangeId) -> Option<ReplicaSet> {
        self.group.cluster().range(self.group.range_store().group_of_range(range.0)).cloned()
    }

    pub(crate) fn group_of(&self, range: RangeId) -> Cow<'_, GroupClient> {
        if range == RangeId::FIRST {
            Cow::Borrowed(&self.group)
        } else {
            Cow::Owned(self.group.of_range(range.0))
        }
    }

    /// Waits until the local replica of `range` has every entry that was acknowledged before now. Tries once.
    /// With a `caller`, covers only the entries that were acknowledged before the caller read its term.
    pub(crate) async fn barrier(&self, range: RangeId, caller: Option<CallerTerm>) -> Result<(), Error> {
        let group = self.group_of(range);
        if group.is_current() {
            return Ok(());
        }
        future_of(|completion| match caller {
            Some(caller) => group.barrier_for_call(caller, completion),
            None => group.barrier(&Principal::Node, completion),
        })
        .await
    }

    /// Returns the Raft term of the local replica of `range`, or `None` while the cluster has nodes that cannot read it.
    ///
    /// A leader that relies on this term may miss later commits. So read it after the timestamps that the call must cover.
    pub(crate) fn caller_term(&self, range: RangeId) -> Option<CallerTerm> {
        let cluster = self.group.cluster();
        let status = self.group_of(range).status();

        // An empty replica may succeed one that has voted in a later term. It sends the term 0, which confirms no leader.
        let term = if status.applied_index > 0 { status.term } else { 0 };
        cluster.has(Feature::CallerTerms).then_some(CallerTerm { node: cluster.local, term })
    }

    /// Sends a call to the leader of `range` once.
    pub(crate) async fn call(&self, range: RangeId, call: Call) -> Result<Answer, Error> {
        Ok(Answer::decode(&self.send(range, &call).await?)?)
    }

    /// Returns the leader of the range of `replica`, if that is on this node.
    pub(crate) fn local_leader(&self, replica: &Replica) -> Option<Arc<dyn LocalLeader>> {
        if !replica.is_leader() || self.is_lost(replica.id) {
            return None;
        }
        replica.leader.read().as_ref()?.upgrade()
    }

    /// Returns whether a range has lost most of its replicas. Its readers and writers must make the calls that refuse them.
    fn is_lost(&self, range: RangeId) -> bool {
        let group = || self.group.range_store().group_of_range(range.0);
        range != RangeId::FIRST && self.group.cluster().range(group()).is_some_and(|it| it.moves.is_lost)
    }

    fn local_leader_of(&self, range: RangeId) -> Option<Arc<dyn LocalLeader>> {
        self.local_leader(&*self.node.replica_of(range)?)
    }

    /// Sends a call to the leader of `range` until it has an answer.
    pub(crate) async fn call_repeatedly(&self, range: RangeId, call: Call) -> Result<Answer, Error> {
        with_patience(&self.node.clock, || self.call(range, call.clone())).await
    }

    /// Sends a call once. It is sent even if the caller does not wait for the answer.
    fn send(&self, range: RangeId, call: &Call) -> CompletionFuture<Bytes> {
        future_of(|completion| self.group_of(range).call_leader(call.encode(), completion))
    }

    /// Lets [`LocalNode::latest`], and the readable snapshots of the first range, cover every commit that was acknowledged before.
    pub(crate) async fn learn_latest(&self) -> Result<(), KvError> {
        let node = &*self.node;

        // Then no other range has a later commit than the first one, whose log is enough.
        let passed_bound = || {
            let newest = node.replica.newest();
            Some((node.replica.authority().bound, newest)).filter(|(bound, newest)| bound <= newest)
        };
        if passed_bound().is_some() {
            with_patience(&node.clock, || self.barrier(RangeId::FIRST, None)).await?;
            if let Some((bound, newest)) = passed_bound() {
                if node.replica.has_splits() {
                    node.range_changes.complete_from_log(bound, newest);
                }
                return Ok(());
            }
        }

        let timestamp = match self.local_leader(&node.replica).and_then(|leader| leader.snapshot_at_once()) {
            Some(answer) => self.accept_snapshot(&answer),
            None => {
                let earlier_requests = node.snapshot_requests.load(SeqCst);
                let ask = with_patience(&node.clock, || self.ask_for_snapshot(earlier_requests));
                let late = || Err(Error::busy("no leader of the first range has answered in time"));
                Box::pin(time::timeout(PATIENCE, ask)).await.unwrap_or_else(late)?
            }
        };
        // Only a state that was replaced meanwhile needs this.
        self.make_readable(&node.replica, timestamp).await?;
        Ok(())
    }

    /// Returns a snapshot timestamp from a request whose number exceeds `earlier_requests`. Concurrent callers share one request.
    async fn ask_for_snapshot(&self, earlier_requests: u64) -> Result<u64, Error> {
        let node = &*self.node;
        let mut last = node.last_snapshot.lock().await;
        if last.request <= earlier_requests {
            let request = node.snapshot_requests.fetch_add(1, SeqCst) + 1;
            let answer = self.call(RangeId::FIRST, Call::Snapshot(self.caller_term(RangeId::FIRST))).await?;
            // A leader of an earlier release sends no table.
            if !answer.content.is_empty() {
                node.range_changes.merge(answer.numbers()?);
            }
            if !wait_briefly(&node.replica, |replica| replica.index() >= answer.index).await {
                self.barrier(RangeId::FIRST, None).await?;
            }
            *last = LastSnapshot { request, timestamp: self.accept_snapshot(&answer) };
        }
        Ok(last.timestamp)
    }

    /// Takes the answer to a call for a snapshot, and returns its timestamp.
    fn accept_snapshot(&self, answer: &Answer) -> u64 {
        self.node.hear_of(answer.timestamp);
        self.node.replica.set_readable(answer.timestamp, answer.index);
        answer.timestamp
    }

    /// Lets [`LocalNode::latest`] reach `timestamp`, which it has on the leader of the first range.
    pub(crate) async fn catch_up(&self, timestamp: u64) -> Result<(), KvError> {
        let is_known = |replica: &Replica| timestamp <= replica.newest().max(replica.authority().bound);
        self.wait_until(is_known).await?;
        if timestamp > self.node.replica.newest() && is_known(&self.node.replica) {
            self.node.hear_of(timestamp);
        }
        Ok(())
    }

    /// Returns whether `replica` can serve reads at `timestamp` now. It asks only a leader on this node, and never waits.
    pub(crate) fn make_readable_at_once(&self, replica: &Replica, timestamp: u64) -> bool {
        if timestamp <= replica.readable_until() {
            return true;
        }

        // Later readers may have later snapshots, so the question is about the latest one.
        let latest = self.node.latest().max(timestamp);
        if let Some(answer) = self.local_leader(replica).and_then(|leader| leader.read_index_at_once(latest))
        {
            replica.set_readable(answer.timestamp, answer.index);
        }

        // The snapshot may have shown that the range has no commit which this replica lacks.
        if timestamp > replica.readable_until() && replica.id != RangeId::FIRST && !self.is_lost(replica.id) {
            let (since, until) = self.node.range_changes.unchanged_between(replica.id);
            replica.skip_unchanged(since, until);
        }
        timestamp <= replica.readable_until()
    }

    /// Lets `replica` serve readers at `timestamp`, which is at most [`LocalNode::latest`]. Returns `false` if it lags too
    /// far. The replica of the first range is always awaited.
    pub(crate) async fn make_readable(&self, replica: &Replica, timestamp: u64) -> Result<bool, KvError> {
        let node = &*self.node;
        let is_first = replica.id == RangeId::FIRST;
        if self.make_readable_at_once(replica, timestamp) {
            return Ok(true);
        } else if is_first && replica.authority().bound == 0 && !replica.has_splits() {
            // No other range has ever had a timestamp. So this one has had it, and its state was replaced.
            return replica.confirm(timestamp).map(|()| true);
        }
        // The turn ends with each try, so that the readers of a range without a leader run out of patience together.
        let ask = || async {
            let _turn = replica.read_turn.lock().await;
            if replica.readable_until() < timestamp {
                let latest = node.latest().max(timestamp);
                let index = self.call(replica.id, Call::ReadIndex(self.caller_term(replica.id))).await?.index;
                if !wait_briefly(replica, |replica| replica.index() >= index).await && is_first {
                    self.barrier(replica.id, None).await?;
                }
                replica.set_readable(latest, index);
            }
            match replica.readable_until() >= timestamp {
                false if is_first => Err(Error::busy("this node lags behind the leader of the first range")),
                is_readable => Ok(is_readable),
            }
        };
        let asked = Box::pin(time::timeout(PATIENCE, with_patience(&node.clock, ask))).await;
        Ok(asked.unwrap_or_else(|| {
            Err(Error::busy(format!("no leader of the range {} has answered in time", replica.id.0)))
        })?)
    }

    /// Returns when the replica of the first range has a state that the leader has already.
    async fn wait_until(&self, is_reached: impl Fn(&Replica) -> bool) -> Result<(), Error> {
        if wait_briefly(&self.node.replica, is_reached).await {
            return Ok(());
        }
        with_patience(&self.node.clock, || self.barrier(RangeId::FIRST, None)).await
    }

    /// Proposes an entry once.
    pub(crate) async fn propose(&self, range: RangeId, proposal: Proposal) -> Result<Verdict, Error> {
        // Only the first range has a replica on each node, which can forward the entry.
        let needs_leader = range != RangeId::FIRST;
        if needs_leader && !proposal.leader_only && self.local_leader_of(range).is_none() {
            let Proposal { entry, frees_memory, .. } = proposal;
            return Ok(Verdict::decode(
                &self.call(range, Call::Propose { entry, frees_memory }).await?.content,
            ));
        }

        let proposal = Proposal { leader_only: proposal.leader_only || needs_leader, ..proposal };
        let submit = || future_of(|done| self.group_of(range).propose(&Principal::Node, proposal, done));
        let (applied, event_loop) = hold_wakeups(submit);
        self.share_sync(event_loop).await;
        Ok(Verdict::decode(&applied.await?))
    }

    /// Lets the tasks that are ready add their entries before the event loop runs. Nothing waits for a timer or a client.
    async fn share_sync(&self, event_loop: HeldWakeups) {
        if self.node.has_several_commits() {
            task::yield_now().await;
        }
        drop(event_loop);
    }

    /// Proposes an entry that may get lost, and does not wait.
    pub(crate) fn tell(&self, range: RangeId, entry: &Entry<'_>) {
        if range == RangeId::FIRST {
            self.group.propose(&Principal::Node, entry.freeing(), completion().0);
        } else {
            drop(self.send(range, &Call::Propose { entry: entry.encode(), frees_memory: true }));
        }
    }

    /// Proposes to withdraw a prepared part, and does not wait. If the entry is lost, the range asks for the outcome later.
    pub(crate) fn withdraw(&self, range: RangeId, attempt: AttemptId) {
        self.tell(range, &Entry::Withdraw(attempt));
    }

    /// Proposes a `Finish` or a `Withdraw` until the whole part has ended. Returns `false` after a failure.
    pub(crate) async fn end_part(&self, range: RangeId, entry: &Entry<'_>) -> bool {
        let proposal = entry.freeing();
        loop {
            match self.propose_repeatedly(range, proposal.clone()).await {
                Ok(Verdict::Late) => task::yield_now().await,
                verdict => return verdict == Ok(Verdict::Done),
            }
        }
    }

    /// Lets all prepared ranges finish a decision. Returns `false` after a failure.
    pub(crate) async fn finish(&self, attempt: AttemptId, decision: &Decision) -> bool {
        let entry = &Entry::Finish { attempt, timestamp: decision.timestamp };
        let finishes = Vec::from_iter(decision.participants.iter().map(|range| self.end_part(*range, entry)));
        !join_all(finishes).await.contains(&false)
    }

    /// Returns once the local replica of the first range has no pending decision of `attempt`.
    pub(crate) async fn resolution(&self, attempt: AttemptId) -> Result<(), KvError> {
        let is_resolved =
            |replica: &Replica| replica.decision(attempt).is_none_or(|decision| !decision.is_pending);
        time::timeout(PATIENCE, self.node.replica.wait_until(is_resolved)).await.ok_or_else(|| {
            KvError::Unavailable("the Raft group of etcd has not decided a transaction in time".into())
        })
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
        metadata: MetadataUse,
        announcement: Announcement,
    ) -> Result<Verdict, Error> {
        let first = &self.node.replica;
        // A node whose clock is not confirmed gets the time from the leader, if the leader issues timestamps.
        let has_time = time_us > 0 || self.splits().is_none();
        if range == RangeId::FIRST && has_time && time_us.max(first.newest() + 1) > first.authority().bound {
            return self.propose(range, proposal).await;
        }

        let stamp = || self.local_leader_of(range)?.stamp_at_once(&proposal, metadata, announcement);
        if let (Some(applied), event_loop) = hold_wakeups(stamp) {
            self.share_sync(event_loop).await;
            match Verdict::decode(&applied.await?) {
                Verdict::Fenced => return Err(deposed()),
                // The entry has had no effect. The leader's own task repeats it until its timestamp is in order.
                Verdict::Late => {}
                verdict => return Ok(verdict),
            }
        }

        let Proposal { entry, frees_memory, .. } = proposal;
        let Answer { timestamp, index, content } =
            self.call(range, Call::Stamp { entry, frees_memory, metadata }).await?;
        // Transactions that begin without asking a leader expect this node's own commits. The verdict holds anyway.
        if range == RangeId::FIRST {
            let _ = self.wait_until(|replica| replica.index() >= index).await;
        } else {
            self.node.hear_of(timestamp);
        }
        Ok(Verdict::decode(&content))
    }

    /// Learns the outcome of an attempt from its deciding range. If it has not committed, it never will.
    pub(crate) async fn force_outcome(
        &self,
        decider: RangeId,
        attempt: AttemptId,
        checked_at: u64,
    ) -> Result<Verdict, Error> {
        let time_us = self.node.time_us();
        let proposal = Entry::Outcome { attempt, time_us, checked_at }.freeing();
        let ask = || async {
            match self
                .propose_timed(decider, time_us, proposal.clone(), MetadataUse::None, Announcement::AtOnce)
                .await?
            {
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
        future_of(|completion| self.group.notify_leader(note, completion)).await
    }

    /// Renews the locks of this node's transactions, and repeats the releases that have failed.
    pub(crate) fn renew_locks(&self) {
        if let Some(note) = self.node.locks.renew() {
            // If the note is lost, the next one renews the locks, and those of ended transactions expire.
            self.group.notify_leader(note, completion().0);
        }
    }

    /// Tells the leader of the first range about the oldest snapshot that this node has pinned.
    pub(crate) fn report_pins(&self) {
        if let Some(timestamp) =
            self.node.locks.pins.oldest_local().filter(|_| !self.node.replica.is_leader())
        {
            self.group.notify_leader(LockNote::Pin { timestamp }.encode(), completion().0);
        }
    }

    /// Releases locks as [`LockNote::Release`] describes. If another node leads, returns the future of its answer.
    /// The caller need not await it.
    pub(crate) fn release_locks(
        &self,
        transaction: TransactionId,
        first: u64,
        next: Option<u64>,
    ) -> Option<CompletionFuture<Bytes>> {
        if self.node.locks.release_here(transaction, first) {
            return None;
        }
        let locks = self.node.locks.clone();
        let (answered, future) = completion();
        let completion = on_completion(move |answer| {
            locks.on_release_answer(transaction, next.is_none(), answer.is_ok());
            answered.complete(answer);
        });
        self.group.notify_leader(LockNote::Release { transaction, first, next }.encode(), completion);
        Some(future)
    }
}

/// Waits while `replica` advances, for at most [`MAX_CATCH_UP_TIME`]. Returns whether `is_reached` holds.
pub(crate) async fn wait_briefly(replica: &Replica, is_reached: impl Fn(&Replica) -> bool) -> bool {
    if is_reached(replica) {
        return true;
    }
    let wait = async move {
        while !is_reached(replica) {
            let advanced = pin!(replica.advanced.notified());
            if !is_reached(replica) && time::timeout(CATCH_UP_TIME, advanced).await.is_none() {
                return false;
            }
        }
        true
    };
    Box::pin(time::timeout(MAX_CATCH_UP_TIME, wait)).await == Some(true)
}
