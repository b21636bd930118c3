//! Applies the entries of a range.
//!
//! The history names the attempt of each commit. So the search for conflicts also recognises an entry that
//! was applied before, and an attempt that can no longer commit.
//!
//! For example, a commit writes `a`, and was checked up to the timestamp 10. If the history after 10 names `a`, each
//! replica answers `Conflict`. If it names this attempt, the entry is a repetition, and gets its first verdict.
//! Otherwise the commit gets a timestamp, and becomes one [`Update`].
//!
//! Read [`KvMachine::execute`] first. The submodules only plan updates, which this module publishes:
//! [`commit_changes`], then [`ending_changes`] for two-phase commit, [`queue_changes`], [`split_changes`] and
//! [`garbage`].

mod commit_changes;
mod ending_changes;
pub(crate) mod garbage;
pub(crate) mod queue_changes;
pub(crate) mod split_changes;

use std::{sync::Arc, sync::atomic::Ordering::SeqCst};

use api::{RaftRole, RangeMachines, ReadTier, StateChanges, StateMachine, StateStore};
use bytes::Bytes;
use core_types::{Error, NodeId, is_injected};

use crate::{
    error::KvError,
    formats::{
        entry::{Commit, Entry, Load, Stamp, Verdict},
        range_slots::RangeSlots,
        records::{
            AttemptEvent, AttemptId, Authority, Decision, HistoryRecord, KeyChange, PrefixState, Progress,
            RELEASED, RangeId, current_end, current_key, prefix_key,
        },
        timestamp_fields::possible_keys,
    },
    local_node::LocalNode,
    machine::{
        commit_changes::{loaded_parts, plan_commit, put_new_keys},
        ending_changes::{accepts_finish, plan_end, plan_resolve},
        garbage::plan_step,
        queue_changes::plan_dequeue,
        split_changes::{accepts_split, plan_adopt, plan_import},
    },
    ranges::Range,
    replica::{Replica, Update, intent_state::Intents, prepared::Prepared},
    settings::InjectedKvBug,
};

/// Time for which a value may wait in its queue before that counts as a problem, in seconds.
const OVERDUE_SECONDS: u64 = 30;

/// The state machine of a range.
pub(crate) struct KvMachine {
    node: Arc<LocalNode>,
    replica: Arc<Replica>,
    is_first: bool,
    /// The progress after the last finished batch.
    stored_progress: Progress,
}

impl KvMachine {
    /// Creates the machine of a new replica. The node reads this replica until the machine is dropped.
    pub(crate) fn new(node: &Arc<LocalNode>, range: RangeId) -> KvMachine {
        let replica = node.add_replica(range);
        let is_first = range == RangeId::FIRST;
        KvMachine { node: node.clone(), replica, is_first, stored_progress: Progress::default() }
    }

    fn execute(&self, bytes: &[u8]) -> Result<Verdict, KvError> {
        let decoded =
            Stamp::split(bytes).and_then(|(stamp, bytes)| Ok((stamp, bytes, Entry::decode(bytes)?)));
        let Ok((stamp, bytes, entry)) = decoded else { return Ok(Verdict::Malformed) };
        let replica = &self.replica;
        let authority = self.replica.authority();
        let update = match entry {
            Entry::Commit(commit) => return self.commit(&commit, stamp),
            Entry::Outcome { attempt, time_us, checked_at } => {
                return self.decide_outcome(attempt, checked_at, self.timestamp(stamp, time_us, checked_at));
            }
            Entry::Load(load) => return self.load(&load),
            Entry::Prepare { decider, part } if is_preparable(replica.id, decider, &part) => {
                return self.prepare(&part, bytes);
            }
            Entry::Extend { number, part } => return self.extend(number, &part),
            Entry::Renew(attempt) => return Ok(self.renew(attempt)),
            Entry::Resolve { attempt, time_us, has_committed } => {
                return self.resolve(attempt, has_committed, self.timestamp(stamp, time_us, 0));
            }
            Entry::Finish { attempt, timestamp } => return self.end_prepared(attempt, Some(timestamp)),
            Entry::Withdraw(attempt) => return self.end_prepared(attempt, None),
            Entry::Release(attempts) if stamp.is_some() => {
                return Ok(self
                    .timestamp(stamp, 0, 0)
                    .map_or_else(|refusal| refusal, |at| self.release(&attempts, at)));
            }
            Entry::Prepare { .. } | Entry::Release(_) => return Ok(Verdict::Malformed),
            Entry::Import(import) => {
                let (verdict, update) = plan_import(replica, &import)?;
                update.into_iter().for_each(|update| replica.publish(update));
                return Ok(verdict);
            }
            Entry::Adopt { start, end, timestamp } => {
                let start = Bytes::copy_from_slice(start);
                let end = Bytes::copy_from_slice(end);
                plan_adopt(replica, Range { id: replica.id, start, end, since: timestamp })?
            }
            Entry::Collect(collect) => plan_step(replica, collect, ReadTier::Disk)?.update,
            Entry::Dequeue(queues) => plan_dequeue(replica, &queues)?,
            Entry::TakeOver(epoch) if epoch == authority.epoch + 1 => {
                Update::of_authority(Authority { epoch, ..authority })
            }
            Entry::RaiseBound(Authority { epoch, bound }) if epoch == authority.epoch => {
                Update::of_authority(Authority { epoch, bound: bound.max(authority.bound) })
            }
            Entry::TakeOver(_) | Entry::RaiseBound(_) => return Ok(Verdict::Fenced),
        };
        replica.publish(update);
        Ok(Verdict::Done)
    }

    /// Returns the timestamp for a new history record, or the verdict that refuses its entry.
    fn timestamp(&self, stamp: Option<Stamp>, time_us: u64, checked_at: u64) -> Result<u64, Verdict> {
        let newest = self.replica.newest();
        let Authority { epoch, bound } = self.replica.authority();
        match stamp {
            Some(stamp) if stamp.epoch != epoch => Err(Verdict::Fenced),
            Some(Stamp { timestamp, .. }) if timestamp > newest.max(checked_at) => Ok(timestamp),
            None if !self.is_first || checked_at > newest.max(bound) => Err(Verdict::Malformed),
            // No reader has a snapshot beyond both the bound and the newest commit.
            None if time_us.max(newest + 1) > bound => Ok(time_us.max(newest + 1)),
            _ => Err(Verdict::Late),
        }
    }

    /// Searches the history for an earlier outcome of `part`, or a conflict. Returns `None` if there is neither.
    fn check(&self, part: &Commit<'_>) -> Result<Option<Verdict>, KvError> {
        let checks_writes = !is_injected!(self.node.settings.injected_bug, InjectedKvBug::TrustLocks);
        let conflicts =
            |change: KeyChange<'_>| (checks_writes && part.writes_key(change.key)) || part.forbids(change);
        let find = |record: &HistoryRecord| {
            outcome_of(record, part.attempt)
                .or_else(|| record.changes().any(conflicts).then_some(Verdict::Conflict))
        };
        if let Some(verdict) = self.search_attempt(part.attempt, part.checked_at, find)? {
            return Ok(Some(verdict));
        }
        for (prefix, parts) in &part.created {
            if loaded_parts(&self.replica, prefix, part.attempt.transaction)? != Some(*parts) {
                return Ok(Some(Verdict::Conflict));
            }
        }
        Ok(None)
    }

    /// Returns the first result of `find` for the history after `checked_at`. A decision may have outlasted that history.
    fn search_attempt(
        &self,
        attempt: AttemptId,
        checked_at: u64,
        find: impl FnMut(&HistoryRecord) -> Option<Verdict>,
    ) -> Result<Option<Verdict>, KvError> {
        if let Some(decision) = self.replica.decision(attempt) {
            return Ok(Some(if decision.is_pending { Verdict::Pending } else { Verdict::Done }));
        }
        self.replica.search_history((checked_at, self.replica.newest()), ReadTier::Disk, find)
    }

    /// Returns whether a split has taken a key that `part` needs, or a prepared part has locked one.
    fn is_blocked(&self, part: &Commit<'_>) -> Result<bool, KvError> {
        if let Some(split) = &part.split {
            return Ok(!accepts_split(&self.replica, part.attempt, split)?);
        }
        // A coordinator finds the ranges of its keys at `checked_at`.
        let is_current = |bounds: Range| {
            bounds.since <= part.checked_at
                && [part.writes.first(), part.writes.last()]
                    .into_iter()
                    .flatten()
                    .all(|(key, _)| bounds.contains(key))
        };
        let locks_reads = !is_injected!(self.node.settings.injected_bug, InjectedKvBug::LeaveReadsUnlocked);
        let locks_intents =
            !is_injected!(self.node.settings.injected_bug, InjectedKvBug::LeaveIntentsUnlocked);
        if !self.replica.bounds().is_some_and(is_current) {
            return Ok(true);
        }
        let possible_keys = possible_keys(&part.fields, part.checked_at);
        for other in self.replica.prepared().iter().filter(|other| other.attempt != part.attempt) {
            let mut own_changes = part.writes.iter().map(|(key, value)| KeyChange::of_write(key, *value));
            let intents = other.intents.as_ref().filter(|_| locks_intents);
            let is_blocked = other.changes().any(|change| part.conflicts_with(change))
                || (locks_reads && own_changes.any(|change| other.forbids(change)))
                || other.may_meet(part, &possible_keys)
                || other.split_key.as_ref().is_some_and(|key| part.is_large || part.reaches(key))
                || intents.map_or(Ok(false), |intents| intents.blocks(&self.replica, part))?;
            if is_blocked && !intents.is_some_and(|intents| intents.is_withdrawn) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn commit(&self, commit: &Commit<'_>, stamp: Option<Stamp>) -> Result<Verdict, KvError> {
        if let Some(verdict) = self.check(commit)? {
            return Ok(verdict);
        }
        // The first range also prepares its own split, large transactions, and those with a deciding group.
        let own = self.replica.prepared_part(commit.attempt);
        let timestamp = match self.timestamp(stamp, commit.time_us, commit.checked_at) {
            Ok(timestamp) if self.is_blocked(commit)? => return Ok(self.abort(commit.attempt, timestamp)),
            Ok(timestamp) => timestamp,
            Err(refusal) => return Ok(refusal),
        };
        let mut update = Update::default();
        let is_pending = own.as_ref().is_some_and(|own| own.request.is_some());
        if is_pending {
            update.set_history(HistoryRecord::parts(timestamp, commit.attempt, AttemptEvent::Pending, &[]));
        } else {
            plan_commit(&self.replica, commit, (timestamp, 0), &mut update)?;
        }
        if !commit.participants.is_empty() {
            let participants = commit.participants.clone();
            update.set_decision(commit.attempt, Some(Decision { timestamp, participants, is_pending }));
        }
        if let Some(own) = own.as_ref().filter(|_| commit.split.is_some()) {
            update.remove_prepared(own);
        }
        let metadata_end = self.node.settings.metadata_end();
        if commit.writes.first().is_some_and(|(key, _)| *key < metadata_end)
            || own.as_ref().is_some_and(|own| own.writes_below(metadata_end))
        {
            self.node.metadata_changed_at.fetch_max(timestamp, SeqCst);
        }
        if self.is_first {
            self.node.range_changes.record(self.node.participants_of(commit), timestamp);
        }
        self.replica.publish(update);
        // Otherwise the coordinator releases the locks, when it knows the outcome.
        if own.is_none() {
            self.node.locks.on_commit(commit.attempt.transaction);
        }
        if !commit.enqueued.is_empty() && self.replica.is_leader() {
            self.replica.queues_changed.notify_one();
        }
        Ok(if is_pending { Verdict::Pending } else { Verdict::Done })
    }

    fn resolve(
        &self,
        attempt: AttemptId,
        has_committed: bool,
        timestamp: Result<u64, Verdict>,
    ) -> Result<Verdict, KvError> {
        match (self.replica.decision(attempt).filter(|decision| decision.is_pending), timestamp) {
            (None, _) => {}
            (Some(_), Err(refusal)) => return Ok(refusal),
            (Some(decision), Ok(timestamp)) => {
                self.replica.publish(plan_resolve(
                    &self.replica,
                    (attempt, decision),
                    has_committed,
                    timestamp,
                )?);
                self.replica.queues_changed.notify_one();
            }
        }
        Ok(Verdict::Done)
    }

    fn decide_outcome(
        &self,
        attempt: AttemptId,
        checked_at: u64,
        timestamp: Result<u64, Verdict>,
    ) -> Result<Verdict, KvError> {
        if !is_injected!(self.node.settings.injected_bug, InjectedKvBug::ForgetOutcome)
            && let Some(verdict) =
                self.search_attempt(attempt, checked_at, |record| outcome_of(record, attempt))?
        {
            return Ok(verdict);
        }
        Ok(timestamp.map_or_else(|refusal| refusal, |timestamp| self.abort(attempt, timestamp)))
    }

    /// Records that an attempt cannot commit. A late commit finds this record, or is too old once the record is collected.
    fn abort(&self, attempt: AttemptId, timestamp: u64) -> Verdict {
        let mut update = Update::default();
        debug_assert!(timestamp > self.replica.newest(), "an abort replaces no record of the history");
        update.set_history(HistoryRecord::parts(timestamp, attempt, AttemptEvent::Aborted, &[]));
        self.replica.publish(update);
        Verdict::Aborted
    }

    fn prepare(&self, part: &Commit<'_>, entry: &[u8]) -> Result<Verdict, KvError> {
        let mut update = Update::default();
        if let Some(known) = self.replica.prepared_part(part.attempt) {
            // A split locks the keys that move before their copy is complete, and then prepares again with their size.
            let imports = |part: &Commit<'_>| part.split.map(|split| split.imports);
            if known.split_key.is_none() || imports(part) <= imports(&known.part()?) {
                return Ok(Verdict::Done);
            }
        }
        if let Some(verdict) = self.check(part)? {
            return Ok(verdict);
        } else if self.is_blocked(part)? {
            return Ok(Verdict::Aborted);
        }
        update.add_prepared(Prepared::new(self.replica.newest(), entry)?);
        self.replica.publish(update);
        Ok(Verdict::Done)
    }

    /// Returns a large part that is not being withdrawn, with the state of its intents.
    fn large_part(&self, attempt: AttemptId) -> Option<(Arc<Prepared>, Intents)> {
        let prepared = self.replica.prepared_part(attempt)?;
        let intents = prepared.intents.clone().filter(|intents| !intents.is_withdrawn)?;
        Some((prepared, intents))
    }

    fn extend(&self, number: u64, part: &Commit<'_>) -> Result<Verdict, KvError> {
        let Some((prepared, mut intents)) = self.large_part(part.attempt) else {
            return Ok(Verdict::Aborted);
        };
        if number != intents.entries {
            return Ok(if number < intents.entries { Verdict::Done } else { Verdict::Aborted });
        } else if let Some(verdict) = self.check(part)? {
            return Ok(verdict);
        } else if self.is_blocked(part)? {
            return Ok(Verdict::Aborted);
        }
        let mut update = Update::default();
        if !intents.extend(&part.writes, &mut update) {
            return Ok(Verdict::Malformed);
        }
        update.set_intents(&prepared, intents);
        self.replica.publish(update);
        Ok(Verdict::Done)
    }

    fn renew(&self, attempt: AttemptId) -> Verdict {
        let Some((prepared, mut intents)) = self.large_part(attempt) else { return Verdict::Aborted };
        let mut update = Update::default();
        intents.renewals += 1;
        update.set_intents(&prepared, intents);
        self.replica.publish(update);
        Verdict::Done
    }

    /// Finishes a prepared part at `committed_at`, or withdraws it.
    fn end_prepared(&self, attempt: AttemptId, committed_at: Option<u64>) -> Result<Verdict, KvError> {
        let Some(prepared) = self.replica.prepared_part(attempt) else { return Ok(Verdict::Done) };
        if let Some(timestamp) = committed_at
            && !accepts_finish(&self.replica, &prepared, timestamp)?
        {
            return Ok(Verdict::Malformed);
        }
        let (verdict, update) = plan_end(&self.replica, &prepared, committed_at)?;
        self.replica.publish(update);
        Ok(verdict)
    }

    /// Releases finished decisions. Garbage collection removes them once the history has passed `timestamp`.
    fn release(&self, attempts: &[AttemptId], timestamp: u64) -> Verdict {
        let mut update = Update::default();
        let mut history = Vec::new();
        for &attempt in attempts {
            let Some(Decision { timestamp: decided_at, is_pending: false, .. }) =
                self.replica.decision(attempt)
            else {
                continue;
            };
            update.set_decision(attempt, None);
            update.put(attempt.key(RELEASED), Bytes::copy_from_slice(&decided_at.to_le_bytes()));
            history.extend(HistoryRecord::parts(timestamp, attempt, AttemptEvent::Released, &[]));
        }
        update.set_history(history);
        self.replica.publish(update);
        Verdict::Done
    }

    fn load(&self, load: &Load<'_>) -> Result<Verdict, KvError> {
        if !load.new_keys.iter().all(|(key, _)| key.starts_with(load.prefix)) {
            return Ok(Verdict::Malformed);
        }
        let is_moving = |part: &Arc<Prepared>| {
            part.split_key.as_ref().is_some_and(|key| key <= load.prefix || key.starts_with(load.prefix))
        };
        if !self
            .replica
            .bounds()
            .is_some_and(|bounds| load.new_keys.iter().all(|(key, _)| bounds.contains(key)))
            || self.replica.prepared().iter().any(is_moving)
        {
            return Ok(Verdict::Aborted);
        }
        match loaded_parts(&self.replica, load.prefix, load.transaction)? {
            Some(parts) if load.part < parts => return Ok(Verdict::Done),
            Some(parts) if load.part == parts => {}
            _ => return Ok(Verdict::Conflict),
        }
        if load.part == 0 {
            // A copy of this entry that arrives after the commit must not turn the prefix into garbage. The
            // keys of the commit, or their deletions, exist until the horizon has passed `checked_at`.
            if load.checked_at < self.replica.horizon() {
                return Ok(Verdict::TooOld);
            }
            let from = current_key(load.prefix);
            let to = current_end(load.prefix);
            if self.replica.scan(&from, &to, ReadTier::Disk)?.next().transpose()?.is_some() {
                return Ok(Verdict::Conflict);
            }
        }
        let mut update = Update::default();
        // The commit gets at least this timestamp.
        put_new_keys(&mut update, &load.new_keys, self.replica.newest() + 1);
        let Load { transaction, time_us, .. } = *load;
        let state = PrefixState::Loading { transaction, parts: load.part + 1, time_us };
        update.put(prefix_key(load.prefix), state.encode());
        self.replica.publish(update);
        Ok(Verdict::Done)
    }
}

/// Returns whether `range` may prepare `part` for the range `decider`.
fn is_preparable(range: RangeId, decider: RangeId, part: &Commit<'_>) -> bool {
    let may_have_request = [range, decider] == [RangeId::FIRST; 2];
    (part.writes.is_empty() || !part.is_large)
        && if part.request.is_some() { may_have_request } else { part.enqueued.is_empty() }
}

fn outcome_of(record: &HistoryRecord, attempt: AttemptId) -> Option<Verdict> {
    match record.event {
        _ if record.attempt != attempt => None,
        AttemptEvent::Committed | AttemptEvent::Released => Some(Verdict::Done),
        AttemptEvent::Aborted => Some(Verdict::Aborted),
        AttemptEvent::Refused => Some(Verdict::Conflict),
        AttemptEvent::Pending => None,
    }
}

impl StateMachine for KvMachine {
    fn apply(&mut self, _: u64, entry: &[u8], _: &mut StateChanges) -> Result<Bytes, Error> {
        match self.execute(entry) {
            Ok(verdict) => Ok(verdict.encode()),
            Err(KvError::SnapshotTooOld) => Ok(Verdict::TooOld.encode()),
            Err(KvError::Failed(error)) => Err(error),
            Err(error) => Err(Error::busy(error.to_string())),
        }
    }

    fn finish_batch(&mut self, changes: &mut StateChanges) {
        let progress = self.replica.progress();
        let has_progressed = std::mem::replace(&mut self.stored_progress, progress) != progress;
        self.replica.finish_batch(has_progressed.then_some(progress), changes);
    }

    fn restore(&mut self, state: Arc<dyn StateStore>) -> Result<(), Error> {
        // A reader that sees the new state must not take it for the old version of the metadata.
        if self.is_first {
            self.node.metadata_changed_at.store(u64::MAX, SeqCst);
            // The new state may skip decisions. They must be recorded before a reader finds their timestamps.
            self.node.range_changes.record(RangeSlots::ALL, Replica::stored_progress(&*state)?.newest);
        }
        self.replica.restore(state, &self.node.settings)?;
        self.stored_progress = self.replica.progress();
        if self.is_first {
            self.node.metadata_changed_at.store(self.replica.newest(), SeqCst);
        }
        Ok(())
    }

    fn range_machines(&self) -> Option<RangeMachines> {
        let node = self.node.settings.splits.is_some().then(|| self.node.clone())?;
        Some(Arc::new(move |number| Box::new(KvMachine::new(&node, RangeId(number)))))
    }

    fn memory_bytes(&self) -> usize {
        self.replica.memory_bytes() + if self.is_first { self.node.locks.memory_bytes() } else { 0 }
    }

    fn problem(&self) -> Option<String> {
        if !self.replica.is_leader() {
            return None;
        }
        let oldest_us = self.replica.queues().values().map(|bounds| bounds.first.timestamp_us()).min()?;
        let seconds = self.node.clock.wall_micros().saturating_sub(oldest_us) / 1_000_000;
        (seconds >= OVERDUE_SECONDS).then(|| {
            format!("has records in its outbox that were committed {seconds} s ago, and are not delivered")
        })
    }

    fn warning(&self) -> Option<String> {
        let minutes = self.node.time_ahead().filter(|_| self.is_first)?.as_secs().div_ceil(60);
        Some(format!("has timestamps from a wrong clock, which stay ahead for another {minutes} min"))
    }

    fn on_role_change(&mut self, raft_role: RaftRole) {
        if self.is_first {
            self.node.locks.set_role(raft_role);
        }
        self.replica.set_leader(raft_role.is_leader());
    }

    fn on_notification(&mut self, sender: NodeId, note: &[u8]) -> Bytes {
        self.node.locks.on_notification(sender, note, self.node.latest())
    }

    /// A deposed leader may still grant a lock. That is safe, because each commit is validated and fenced anyway.
    fn confirms_notifications(&self) -> bool {
        false
    }

    fn on_node_lost(&mut self, node: NodeId) {
        if self.is_first {
            self.node.locks.on_node_lost(node);
        }
    }
}

impl Drop for KvMachine {
    fn drop(&mut self) {
        self.node.remove_replica(&self.replica);
    }
}
