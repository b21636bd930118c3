//! One replica's copy of a partition: the replicated state, and the places of its batches.
//!
//! A follower that catches up has batches beyond its state. They are committed, so all replicas have the same, apart
//! from compaction.

use std::{
    collections::VecDeque,
    sync::{Arc, Weak},
};

use api::{
    AppendOutcome, BatchSelection, CompactionPolicy, NewBatch, Retention, StateChanges, StateMachine,
    StateStore, TransactionStep,
};
use bytes::Bytes;
use core_types::{DecodeError, Error};
use record_batch::RecordBatchHeader;
use runtime::ExpiryTime;
use runtime::sync::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::{
    batch_arena::BatchArena,
    compaction_state::{self, CompactionProgress},
    entry::{Entry, encode_offset, encode_outcome, encode_position, header_of},
    partition_state::PartitionState,
    run::{Place, Run},
};

/// One replica's copy of a partition.
#[derive(Default)]
pub(crate) struct PartitionLog {
    pub(crate) state: PartitionState,
    /// How far the durable files are compacted.
    pub(crate) progress: CompactionProgress,
    /// Ordered by offset, without gaps. The runs in memory are the last ones.
    runs: VecDeque<Run>,
    /// Offset after the last batch that this replica has got. It is at least the next offset of `state`.
    stored_end: i64,
    /// Size of all runs.
    bytes: u64,
    unflushed_bytes: usize,
    waiters: Vec<Weak<Notify>>,
    arena: BatchArena,
}

impl PartitionLog {
    /// Creates the copy that files contain. Ignores the runs that newer files have replaced. Also ignores runs before a
    /// gap: they were removed, with some of their files.
    pub(crate) fn new(
        state: PartitionState,
        stored_end: i64,
        progress: CompactionProgress,
        mut runs: Vec<Run>,
    ) -> PartitionLog {
        let mut log = PartitionLog { state, stored_end, progress, ..PartitionLog::default() };
        runs.sort_by_key(|run| (run.end_offset, run.file()));
        for run in runs.into_iter().rev() {
            if run.end_offset == log.stored_start() {
                log.bytes += run.bytes as u64;
                log.runs.push_front(run);
            }
        }
        log.trim(0);
        log
    }

    fn stored_start(&self) -> i64 {
        self.runs.front().map_or(self.stored_end, |run| run.first_offset)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn stored_end(&self) -> i64 {
        self.stored_end
    }

    pub(crate) fn runs(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.runs.iter()
    }

    /// Returns whether the log still contains `run`, stored in the same place.
    pub(crate) fn contains(&self, run: &Run) -> bool {
        self.runs.get(self.runs.partition_point(|other| other.first_offset < run.first_offset)) == Some(run)
    }

    /// Returns the memory of the batches that no file contains yet, in bytes.
    pub(crate) fn unflushed_bytes(&self) -> usize {
        self.unflushed_bytes
    }

    /// Returns whether the runs contain all offsets of the state, and no later ones.
    pub(crate) fn is_complete(&self) -> bool {
        self.stored_start() <= self.state.offsets.start && self.stored_end == self.state.offsets.end
    }

    fn append(&mut self, time_ms: u64, header: &RecordBatchHeader, batch: NewBatch<'_>) -> AppendOutcome {
        let PartitionState { producers, transactions, offsets, .. } = &mut self.state;
        let rejection = match producers.check(header, batch.follows_first) {
            repeated @ Some(AppendOutcome::Stored(_)) => repeated,
            other => transactions.check(header).or(other),
        };
        if let Some(outcome) = rejection {
            return outcome;
        }
        producers.record(header, offsets.end, time_ms);
        transactions.record(header, offsets.end);
        AppendOutcome::Stored(self.store(time_ms, header, batch.bytes))
    }

    fn step_transaction(&mut self, time_ms: u64, step: &TransactionStep) -> Result<(), DecodeError> {
        let marker = step.end.as_ref().map(|end| Ok((header_of(&end.marker)?, &end.marker))).transpose()?;
        if self.state.transactions.step(step, self.state.offsets.end, time_ms)
            && let Some((header, marker)) = marker
        {
            self.store(time_ms, &header, marker);
        }
        Ok(())
    }

    /// Gives a batch the next offsets. Returns the first one.
    fn store(&mut self, time_ms: u64, header: &RecordBatchHeader, batch: &[u8]) -> i64 {
        let first_offset = self.state.offsets.end;
        let end_offset = RecordBatchHeader { base_offset: first_offset, ..*header }.end_offset();
        debug_assert!(first_offset <= self.stored_end, "a replica has all batches of its state");
        debug_assert!(self.state.stable_end() <= first_offset, "the stable offset is within the log");
        self.state.offsets.end = end_offset;
        if first_offset == self.stored_end {
            // The checksum of a batch does not cover its offset.
            let mut stored = self.arena.copy(batch);
            stored[..8].copy_from_slice(&first_offset.to_be_bytes());
            let max_timestamp = header.max_timestamp;
            let bytes = stored.len();
            let place = Place::Memory(stored.into());
            self.push(Run { first_offset, end_offset, max_timestamp, appended_ms: time_ms, bytes, place });
        }
        self.notify_waiters();
        first_offset
    }

    fn push(&mut self, run: Run) {
        assert_eq!(run.first_offset, self.stored_end, "the runs of a partition have no gaps");
        self.bytes += run.bytes as u64;
        self.unflushed_bytes += run.unflushed_bytes();
        self.stored_end = run.end_offset;
        self.runs.push_back(run);
    }

    /// Removes the records before `offset`. Returns the offset of the first record that remains.
    fn trim(&mut self, offset: i64) -> i64 {
        let offsets = &mut self.state.offsets;
        offsets.start = offset.clamp(offsets.start, offsets.end);
        self.state.transactions.trim(offsets.start);
        self.drop_runs_before(self.state.offsets.start);
        debug_assert!(
            !self.runs.is_empty() || (self.bytes, self.unflushed_bytes) == (0, 0),
            "the sizes count only runs"
        );
        self.state.offsets.start
    }

    fn drop_runs_before(&mut self, offset: i64) {
        while let Some(run) = self.runs.pop_front_if(|run| run.end_offset <= offset) {
            self.bytes -= run.bytes as u64;
            self.unflushed_bytes -= run.unflushed_bytes();
        }
    }

    /// Returns the runs for a replica that needs the batches from `offset` on: the first one, and further ones within
    /// `max_bytes`. Also returns the offset from which on this replica can provide batches.
    pub(crate) fn runs_from(&self, offset: i64, max_bytes: usize) -> (i64, Vec<Run>) {
        let later = self.runs.range(self.runs.partition_point(|run| run.end_offset <= offset)..);
        // A later run is read only if all of it fits, because the next request would have to read it again.
        let mut bytes = 0;
        let fits = |run: &&Run| {
            bytes += run.bytes;
            bytes == run.bytes || bytes <= max_bytes
        };
        (offset.max(self.stored_start()), later.take_while(fits).cloned().collect())
    }

    /// Adds consecutive runs from another replica, which begin at `first_offset`. If that is after the last own batch,
    /// all earlier records have been removed from the partition.
    pub(crate) fn add_fetched(&mut self, first_offset: i64, runs: Vec<Run>) {
        if first_offset > self.stored_end {
            self.drop_runs_before(first_offset);
            self.stored_end = first_offset;
        }
        runs.into_iter().for_each(|run| self.push(run));
    }

    /// Continues with the state of another replica, whose batches this replica has fetched.
    pub(crate) fn replace_state(&mut self, state: PartitionState) {
        self.state = state;
        self.trim(0);
    }

    /// Makes the stored batches the content of the partition, because all other replicas are lost. Returns whether the
    /// state has lacked some of them.
    pub(crate) fn adopt_stored(&mut self) -> bool {
        let before = self.state.offsets.clone();
        self.state.offsets = before.start.max(self.stored_start())..self.stored_end;
        self.state.transactions.forget_open();
        before.end < self.stored_end
    }

    /// Returns the offset of the first record that `retention` keeps.
    pub(crate) fn first_retained(&self, retention: Retention, now: ExpiryTime) -> i64 {
        let now_ms = now.millis();
        let (age_ms, max_bytes) = match retention {
            Retention::FromOffset(offset) => return offset,
            Retention::Limits { age_ms, bytes } => (age_ms, bytes),
        };
        let mut newer_bytes = self.bytes;
        let obsolete = self.runs.iter().take_while(|run| {
            newer_bytes -= run.bytes as u64;
            let newest_ms =
                u64::try_from(run.max_timestamp).ok().filter(|ms| *ms > 0).unwrap_or(run.appended_ms);
            age_ms.is_some_and(|age_ms| now_ms.saturating_sub(newest_ms) > age_ms)
                || max_bytes.is_some_and(|max_bytes| newer_bytes >= max_bytes)
        });
        obsolete.last().map_or(self.state.offsets.start, |run| run.end_offset)
    }

    /// Returns the offset up to which `policy` wants the partition to be compacted now, if it wants that.
    pub(crate) fn compaction_target(&self, policy: &CompactionPolicy, now: ExpiryTime) -> Option<i64> {
        let clean_end = self.state.compaction.target;
        let stable_end = self.state.stable_end();
        let dirty = self.runs.range(self.runs.partition_point(|run| run.end_offset <= clean_end)..);
        let clean_bytes = self.bytes - dirty.clone().map(|run| run.bytes as u64).sum::<u64>();
        let stable = dirty.take_while(|run| run.first_offset < stable_end);
        Some(compaction_state::due_end(stable, clean_bytes, policy, now)?.min(stable_end))
    }

    pub(crate) fn needs_compaction(&self) -> bool {
        self.progress != self.state.compaction.goal()
    }

    /// Replaces the runs that have the offsets of `stored`, which was written to a file.
    pub(crate) fn relocate(&mut self, stored: Run) {
        let first = self.runs.partition_point(|run| run.first_offset < stored.first_offset);
        let end = self.runs.partition_point(|run| run.first_offset < stored.end_offset);
        // All of these records may have been removed while the file was written.
        if first == end {
            return;
        }
        assert_eq!(
            self.runs[end - 1].end_offset,
            stored.end_offset,
            "a file has all offsets of the runs that it replaces"
        );
        debug_assert!(stored.file().is_some(), "runs move only into files");
        for run in self.runs.drain(first..end) {
            self.bytes -= run.bytes as u64;
            self.unflushed_bytes -= run.unflushed_bytes();
        }
        self.bytes += stored.bytes as u64;
        self.runs.insert(first, stored);
        if self.unflushed_bytes == 0 {
            self.runs.shrink_to(2 * self.runs.len());
        }
    }

    /// Returns the runs that contain the selected batches.
    pub(crate) fn select(&self, selection: BatchSelection) -> Vec<Run> {
        let from = |offset| self.runs.range(self.runs.partition_point(|run| run.end_offset <= offset)..);
        let found = match selection {
            BatchSelection::From { offset, max_bytes, is_stable } => {
                let end = if is_stable { self.state.stable_end() } else { self.state.offsets.end };
                let is_readable = (self.state.offsets.start..end).contains(&offset);
                let mut runs = if is_readable { self.runs_from(offset, max_bytes).1 } else { Vec::new() };
                runs.retain(|run| run.first_offset < end);
                return runs;
            }
            BatchSelection::AtTime { timestamp, offset } => {
                from(offset).find(|run| run.max_timestamp >= timestamp)
            }
            BatchSelection::Latest => self.runs.iter().rev().max_by_key(|run| run.max_timestamp),
        };
        found.into_iter().cloned().collect()
    }

    pub(crate) fn add_waiter(&mut self, waiter: Weak<Notify>) {
        self.waiters.retain(|other| other.strong_count() > 0 && !other.ptr_eq(&waiter));
        self.waiters.push(waiter);
    }

    pub(crate) fn notify_waiters(&mut self) {
        self.waiters.drain(..).filter_map(|waiter| waiter.upgrade()).for_each(|waiter| waiter.notify_one());
    }
}

/// A [`PartitionLog`] that its Raft replica changes and other threads read. Clones share the state.
#[derive(Clone)]
pub(crate) struct SharedLog(Arc<Mutex<PartitionLog>>);

impl SharedLog {
    pub(crate) fn new(log: PartitionLog, arena: BatchArena) -> SharedLog {
        SharedLog(Arc::new(Mutex::new(PartitionLog { arena, ..log })))
    }

    pub(crate) fn is_same(&self, other: &SharedLog) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, PartitionLog> {
        self.0.lock()
    }
}

impl StateMachine for SharedLog {
    fn apply(&mut self, _index: u64, entry: &[u8], _: &mut StateChanges) -> Result<Bytes, Error> {
        Ok(match Entry::decode(entry)? {
            Entry::Append { time_ms, header, batch } => {
                encode_outcome(self.lock().append(time_ms, &header, batch))
            }
            Entry::Transaction { time_ms, step } => {
                self.lock().step_transaction(time_ms, &step)?;
                Bytes::new()
            }
            Entry::Deliver { time_ms, source, positions, header, batch } => {
                let mut log = self.lock();
                // Another sender may have delivered only some of these records. The result tells this one where to go on.
                if *positions.start() > *log.state.delivered(source) {
                    log.store(time_ms, &header, batch);
                    *log.state.delivered(source) = *positions.end();
                }
                encode_position(*log.state.delivered(source))
            }
            Entry::BeginMove { number } => {
                let state = &mut self.lock().state;
                state.move_number = state.move_number.max(number);
                Bytes::new()
            }
            Entry::Compact(proposed) => {
                let state = &mut self.lock().state;
                state.compaction.merge(proposed);
                state.transactions.trim(state.compaction.purged);
                encode_offset(state.compaction.target)
            }
            Entry::Trim { offset } => encode_offset(self.lock().trim(offset)),
        })
    }

    fn restore(&mut self, _: Arc<dyn StateStore>) -> Result<(), Error> {
        Err(Error::bug("the state of a partition is in batch files, not in a state store"))
    }

    fn memory_bytes(&self) -> usize {
        self.lock().unflushed_bytes
    }
}
