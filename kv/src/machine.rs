//! Applies the entries of the group.
//!
//! The history names the attempt of each commit. So the search for conflicts also recognises an entry that
//! was applied before, and an attempt that an `Outcome` entry has made impossible.

use std::sync::Arc;

use api::{RaftRole, ReadTier, StateChanges, StateMachine, StateStore};
use bytes::Bytes;
use core_types::{Error, is_injected};

use crate::{
    entry::{Commit, Entry, Load, Verdict},
    error::KvError,
    garbage::plan_step,
    node_locks::NodeLocks,
    queue_changes::{plan_dequeue, plan_enqueue},
    records::{
        AttemptId, HistoryRecord, KeyChange, PrefixState, Progress, TransactionId, Version, current_end,
        current_key, prefix_key, replaced_key,
    },
    replica::{Replica, Update},
    settings::{InjectedKvBug, Settings},
};

/// The state machine of the group.
pub(crate) struct KvMachine {
    replica: Arc<Replica>,
    locks: Arc<NodeLocks>,
    settings: Settings,
    /// The progress after the last finished batch.
    stored_progress: Progress,
}

impl KvMachine {
    pub(crate) fn new(replica: Arc<Replica>, locks: Arc<NodeLocks>, settings: Settings) -> KvMachine {
        KvMachine { replica, locks, settings, stored_progress: Progress::default() }
    }

    fn execute(&self, entry: &Entry<'_>) -> Result<Verdict, KvError> {
        match entry {
            Entry::Commit(Commit { checked_at, .. })
            | Entry::Outcome { checked_at, .. }
            | Entry::Load(Load { checked_at, .. })
                if *checked_at > self.replica.newest() =>
            {
                Ok(Verdict::Malformed)
            }
            Entry::Commit(commit) => self.commit(commit),
            Entry::Outcome { attempt, time_us, checked_at } => {
                self.decide_outcome(*attempt, *time_us, *checked_at)
            }
            Entry::Load(load) => self.load(load),
            Entry::Collect(collect) => {
                self.replica.publish(plan_step(&self.replica, *collect, ReadTier::Disk)?.update);
                Ok(Verdict::Done)
            }
            Entry::Dequeue(queues) => {
                self.replica.publish(plan_dequeue(&self.replica, queues)?);
                Ok(Verdict::Done)
            }
        }
    }

    fn commit(&self, commit: &Commit<'_>) -> Result<Verdict, KvError> {
        let newest = self.replica.newest();
        let checks_writes = !is_injected!(self.settings.injected_bug, InjectedKvBug::TrustLocks);
        let conflicts = |change: KeyChange<'_>| {
            (checks_writes && commit.writes_key(change.key)) || commit.forbids(change)
        };
        let found = self.replica.search_history((commit.checked_at, newest), ReadTier::Disk, |record| {
            outcome_of(record, commit.attempt)
                .or_else(|| record.changes().any(conflicts).then_some(Verdict::Conflict))
        })?;
        if let Some(verdict) = found {
            return Ok(verdict);
        }
        let mut update = Update::default();
        for (prefix, parts) in &commit.created {
            if self.loaded_parts(prefix, commit.attempt.transaction)? != Some(*parts) {
                return Ok(Verdict::Conflict);
            }
            if *parts > 0 {
                update.remove(prefix_key(prefix));
            }
        }
        let timestamp = commit.time_us.max(newest + 1);
        let mut changes = Vec::with_capacity(commit.writes.len());
        for &(key, value) in &commit.writes {
            let record_key = current_key(key);
            let mut has_replaced = false;
            if let Some(current) = self.replica.get(&record_key, ReadTier::Disk)?
                && Version::decode(current.clone())?.value.is_some()
            {
                update.put(replaced_key(key, timestamp), current);
                has_replaced = true;
            }
            if has_replaced || value.is_some() {
                update.put(record_key, Version::encode(timestamp, value));
            }
            changes.push(KeyChange { key, is_deletion: value.is_none(), has_replaced });
        }
        put_new_keys(&mut update, &commit.new_keys, timestamp);
        for prefix in &commit.dropped {
            update.put(prefix_key(prefix), PrefixState::Dropped { timestamp }.encode());
        }
        plan_enqueue(&self.replica, &commit.enqueued, timestamp, &mut update);
        update.set_history(HistoryRecord::parts(timestamp, commit.attempt, true, &changes));
        self.replica.publish(update);
        self.locks.on_commit(commit.attempt.transaction);
        if !commit.enqueued.is_empty() && self.locks.is_leader() {
            self.replica.queues_changed.notify_one();
        }
        Ok(Verdict::Done)
    }

    fn decide_outcome(&self, attempt: AttemptId, time_us: u64, checked_at: u64) -> Result<Verdict, KvError> {
        let newest = self.replica.newest();
        let find = |record: &HistoryRecord| outcome_of(record, attempt);
        if !is_injected!(self.settings.injected_bug, InjectedKvBug::ForgetOutcome)
            && let Some(verdict) = self.replica.search_history((checked_at, newest), ReadTier::Disk, find)?
        {
            return Ok(verdict);
        }
        // A late commit finds this record. Once the record is collected, that commit is too old.
        let mut update = Update::default();
        update.set_history(HistoryRecord::parts(time_us.max(newest + 1), attempt, false, &[]));
        self.replica.publish(update);
        Ok(Verdict::Aborted)
    }

    fn load(&self, load: &Load<'_>) -> Result<Verdict, KvError> {
        if !load.new_keys.iter().all(|(key, _)| key.starts_with(load.prefix)) {
            return Ok(Verdict::Malformed);
        }
        match self.loaded_parts(load.prefix, load.transaction)? {
            Some(parts) if load.part < parts => return Ok(Verdict::Done),
            Some(parts) if load.part == parts => {}
            _ => return Ok(Verdict::Conflict),
        }
        if load.part == 0 {
            // A copy of this entry that arrives after the commit must not turn the prefix into garbage. The
            // keys of the commit, or their deletions, exist until the horizon has passed `checked_at`.
            self.replica.confirm(load.checked_at)?;
            let (from, to) = (current_key(load.prefix), current_end(load.prefix));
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

    /// Returns how many `Load` entries of `loader` have written to `prefix`. Returns `None` if the prefix is
    /// garbage or belongs to another transaction.
    fn loaded_parts(&self, prefix: &[u8], loader: TransactionId) -> Result<Option<u64>, KvError> {
        let Some(record) = self.replica.get(&prefix_key(prefix), ReadTier::Disk)? else { return Ok(Some(0)) };
        Ok(match PrefixState::decode(&record)? {
            PrefixState::Loading { transaction, parts, .. } if transaction == loader => Some(parts),
            _ => None,
        })
    }
}

fn outcome_of(record: &HistoryRecord, attempt: AttemptId) -> Option<Verdict> {
    (record.attempt == attempt).then_some(if record.is_committed { Verdict::Done } else { Verdict::Aborted })
}

/// Adds keys under a new prefix. They replace nothing and conflict with nothing, so they need no history.
fn put_new_keys(update: &mut Update, new_keys: &[(&[u8], &[u8])], timestamp: u64) {
    for (key, value) in new_keys {
        update.put(current_key(key), Version::encode(timestamp, Some(value)));
    }
}

impl StateMachine for KvMachine {
    fn apply(&mut self, _: u64, entry: &[u8], _: &mut StateChanges) -> Result<Bytes, Error> {
        match Entry::decode(entry).map_or(Ok(Verdict::Malformed), |entry| self.execute(&entry)) {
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
        self.replica.restore(state, &self.settings)?;
        self.stored_progress = self.replica.progress();
        Ok(())
    }

    fn memory_bytes(&self) -> usize {
        self.replica.memory_bytes() + self.locks.memory_bytes()
    }

    fn on_role_change(&mut self, raft_role: RaftRole) {
        self.locks.set_leader(raft_role.is_leader());
        self.replica.queues_changed.notify_one();
    }

    fn on_notification(&mut self, note: &[u8]) -> Bytes {
        self.locks.on_notification(note, self.replica.newest())
    }
}
