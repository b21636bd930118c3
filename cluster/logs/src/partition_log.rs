//! The replicated state of one partition: its offsets, its producers, and the places of its batches.

use std::{
    collections::VecDeque,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
};

use api::{
    AppendOutcome, BatchSelection, RecordBatchHeader, Retention, StateChanges, StateMachine, StateStore,
};
use bytes::Bytes;
use core_types::Error;
use tokio::sync::Notify;

use crate::{
    entry::{Entry, encode_offset, encode_outcome},
    producers::Producers,
    run::{Place, Run},
};

/// The state of one partition.
#[derive(Default)]
pub(crate) struct PartitionLog {
    /// Offset of the first record, and of the next one.
    pub(crate) offsets: Range<i64>,
    pub(crate) producers: Producers,
    /// Ordered by offset, without gaps. The runs in memory are the last ones.
    runs: VecDeque<Run>,
    /// Size of all runs.
    bytes: u64,
    unflushed_bytes: usize,
    waiters: Vec<Weak<Notify>>,
}

impl PartitionLog {
    /// Creates the state that files contain. `runs` must be ordered by offset.
    pub(crate) fn new(offsets: Range<i64>, producers: Producers, runs: Vec<Run>) -> PartitionLog {
        let bytes = runs.iter().map(|run| run.bytes as u64).sum();
        let mut log =
            PartitionLog { offsets, producers, runs: runs.into(), bytes, ..PartitionLog::default() };
        log.trim(0);
        log
    }

    pub(crate) fn runs(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.runs.iter()
    }

    /// Returns the memory of the batches that no file contains yet, in bytes.
    pub(crate) fn unflushed_bytes(&self) -> usize {
        self.unflushed_bytes
    }

    /// Returns whether the runs contain all offsets.
    pub(crate) fn is_complete(&self) -> bool {
        let first =
            self.runs.front().map_or(self.offsets.start, |run| run.first_offset.min(self.offsets.start));
        let next = |end, run: &Run| (run.first_offset == end).then_some(run.end_offset);
        self.runs.iter().try_fold(first, next) == Some(self.offsets.end)
    }

    fn append(&mut self, time_ms: u64, header: &RecordBatchHeader, batch: &[u8]) -> AppendOutcome {
        if let Some(outcome) = self.producers.check(header) {
            return outcome;
        }
        let first_offset = self.offsets.end;
        self.offsets.end = RecordBatchHeader { base_offset: first_offset, ..*header }.end_offset();
        self.producers.record(header, first_offset, time_ms);
        // The checksum of a batch covers neither its offset nor its leader epoch.
        let mut stored = batch.to_vec();
        stored[..8].copy_from_slice(&first_offset.to_be_bytes());
        stored[12..16].copy_from_slice(&RecordBatchHeader::LEADER_EPOCH.to_be_bytes());
        let run = Run {
            first_offset,
            end_offset: self.offsets.end,
            max_timestamp: header.max_timestamp,
            appended_ms: time_ms,
            bytes: batch.len(),
            place: Place::Memory(stored.into()),
        };
        self.bytes += run.bytes as u64;
        self.unflushed_bytes += run.unflushed_bytes();
        self.runs.push_back(run);
        self.notify_waiters();
        AppendOutcome::Stored(first_offset)
    }

    /// Removes the records before `offset`. Returns the offset of the first record that remains.
    fn trim(&mut self, offset: i64) -> i64 {
        self.offsets.start = offset.clamp(self.offsets.start, self.offsets.end);
        while let Some(run) = self.runs.pop_front_if(|run| run.end_offset <= self.offsets.start) {
            self.bytes -= run.bytes as u64;
            self.unflushed_bytes -= run.unflushed_bytes();
        }
        self.offsets.start
    }

    /// Returns the offset of the first record that `retention` keeps.
    pub(crate) fn first_retained(&self, retention: Retention, now_ms: u64) -> i64 {
        let (age_ms, max_bytes) = match retention {
            Retention::FromOffset(offset) => return offset,
            Retention::Limits { age_ms, bytes } => (age_ms, bytes),
        };
        let mut newer_bytes = self.bytes;
        let obsolete = self.runs.iter().take_while(|run| {
            newer_bytes -= run.bytes as u64;
            age_ms.is_some_and(|age_ms| now_ms.saturating_sub(run.appended_ms) > age_ms)
                || max_bytes.is_some_and(|max_bytes| newer_bytes >= max_bytes)
        });
        obsolete.last().map_or(self.offsets.start, |run| run.end_offset)
    }

    /// Replaces the runs that have the offsets of `stored`, which was written to a file.
    pub(crate) fn relocate(&mut self, stored: Run) {
        let first = self.runs.partition_point(|run| run.first_offset < stored.first_offset);
        let end = self.runs.partition_point(|run| run.first_offset < stored.end_offset);
        // All of these records may have been removed while the file was written.
        if first == end {
            return;
        }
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
            BatchSelection::From { offset, .. } if !self.offsets.contains(&offset) => None,
            BatchSelection::From { offset, max_bytes } => {
                // A later run is read only if all of it fits, because the next request would have to read it again.
                let mut bytes = 0;
                let fits = |run: &&Run| {
                    bytes += run.bytes;
                    bytes == run.bytes || bytes <= max_bytes
                };
                return from(offset).take_while(fits).cloned().collect();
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
    pub(crate) fn new(log: PartitionLog) -> SharedLog {
        SharedLog(Arc::new(Mutex::new(log)))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, PartitionLog> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StateMachine for SharedLog {
    fn apply(&mut self, _index: u64, entry: &[u8], _: &mut StateChanges) -> Result<Bytes, Error> {
        Ok(match Entry::decode(entry)? {
            Entry::Append { time_ms, header, batch } => {
                encode_outcome(self.lock().append(time_ms, &header, batch))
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
