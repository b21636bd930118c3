//! Compacts one replica: finds the last offset of each dirty key, and then rewrites the runs that lose records.
//!
//! A pass works in steps of limited size, on another thread than the event loop. A new run replaces whole runs, and ends
//! with a batch at its last offset. If that batch is removed, an empty one takes its place. So each read finds a batch in
//! its first run.
//!
//! A batch stays whole if its records are not valid or too large. So do the tombstones after it, which may cancel them.

use std::{borrow::Cow, collections::BTreeMap};

use bytes::Bytes;
use core_types::GroupId;
use record_batch::{
    RecordBatchHeader,
    records::{self, Filtered, RecordView},
};
use runtime::DiskError;
use sha2::{Digest, Sha256};

use crate::{
    compaction_state::CompactionProgress,
    partition_log::SharedLog,
    run::{MAX_RUN_BYTES, Place, Run},
    transactions::AbortedRanges,
};

/// Memory of one key in [`CompactionPass::latest`], in bytes, rounded up.
const KEY_BYTES: usize = 64;

/// The limits of a pass, in bytes.
#[derive(Clone, Copy)]
pub(crate) struct PassLimits {
    /// Memory for the keys. A step reads and writes about half as much.
    pub(crate) memory_bytes: usize,
    pub(crate) batch_bytes: usize,
}

/// The state of a pass between two steps.
pub(crate) struct CompactionPass {
    pub(crate) group: GroupId,
    log: SharedLog,
    /// Progress of the replica after the pass. It is lowered if the dirty keys do not fit into memory.
    pub(crate) goal: CompactionProgress,
    /// The last dirty offset of each key, by the hash of the key.
    latest: BTreeMap<[u8; 16], i64>,
    aborted: AbortedRanges,
    /// Offset of the first dirty record.
    dirty_start: i64,
    /// Next offset whose keys the pass reads.
    next_read: i64,
    /// Next offset that the pass rewrites.
    next_rewritten: i64,
    /// `true` once the pass has met a batch that must stay whole.
    keeps_tombstones: bool,
    /// Size of the runs and of the uncompressed records that the present step has handled.
    step_bytes: usize,
}

/// One run or several, after their records were filtered.
struct NewRun {
    /// Offsets and time of the new run.
    run: Run,
    batches: Vec<u8>,
    /// The empty batch that must follow `batches`, if they end before the run.
    filler: Vec<u8>,
    /// The bytes of the old run, if there is only one.
    before: Option<Bytes>,
}

impl CompactionPass {
    /// Returns the pass that a replica needs, if any.
    pub(crate) fn new(group: GroupId, shared: &SharedLog) -> Option<CompactionPass> {
        let log = shared.lock();
        log.needs_compaction().then(|| CompactionPass {
            group,
            log: shared.clone(),
            goal: log.state.compaction.goal(),
            latest: BTreeMap::new(),
            aborted: log.state.transactions.aborted_ranges(),
            dirty_start: log.progress.compacted,
            next_read: log.progress.compacted,
            next_rewritten: 0,
            keeps_tombstones: false,
            step_bytes: 0,
        })
    }

    pub(crate) fn is_for(&self, log: &SharedLog) -> bool {
        self.log.is_same(log)
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.next_rewritten >= self.goal.compacted
    }

    /// Takes a step, which gets the bytes of runs from `read`. Returns the runs that are to replace present ones.
    ///
    /// The runs before the goal must be in files, because runs in memory change their limits when they are written.
    pub(crate) fn step(
        &mut self,
        limits: PassLimits,
        read: impl Fn(&Run) -> Result<Bytes, DiskError>,
    ) -> Result<Vec<Run>, DiskError> {
        let mut new_runs = Vec::<NewRun>::new();
        self.step_bytes = 0;
        while !self.is_finished() && self.step_bytes < limits.memory_bytes / 2 {
            let reads_keys = self.next_read < self.goal.compacted;
            let next = if reads_keys { &mut self.next_read } else { &mut self.next_rewritten };
            let run = self
                .log
                .lock()
                .runs_from(*next, 0)
                .1
                .pop()
                .filter(|run| run.first_offset < self.goal.compacted);
            *next = run.as_ref().map_or(i64::MAX, |run| run.end_offset);
            let Some(run) = run else { continue };
            let bytes = read(&run)?;
            self.step_bytes += bytes.len();
            if reads_keys {
                self.read_keys(bytes, limits);
                continue;
            }
            let new = self.filter_run(run, bytes, limits.batch_bytes);
            match new_runs.last_mut().filter(|last| last.can_join(&new)) {
                Some(last) => last.join(new),
                None => new_runs.push(new),
            }
        }
        Ok(new_runs.into_iter().filter_map(NewRun::finish).collect())
    }

    /// Returns the uncompressed records of a batch, unless it must stay whole.
    fn open<'a>(
        &mut self,
        header: &RecordBatchHeader,
        batch: &'a [u8],
        max_batch_bytes: usize,
    ) -> Option<Cow<'a, [u8]>> {
        let opened = records::open(header, batch).ok();
        self.step_bytes += opened.as_ref().map_or(max_batch_bytes, |opened| opened.len());
        // The producer may have compressed far better, so the remaining records must fit into a batch without that.
        let max_bytes = batch.len().max(max_batch_bytes - max_batch_bytes / 16);
        opened.filter(|opened| opened.len() <= max_bytes && records::visit(header, opened, drop).is_ok())
    }

    fn read_keys(&mut self, run: Bytes, limits: PassLimits) {
        for (header, batch) in RecordBatchHeader::split(run) {
            if header.attributes & RecordBatchHeader::CONTROL == 0
                && !self.aborted.contains(&header)
                && let Some(opened) = self.open(&header, &batch, limits.batch_bytes)
            {
                // The records are valid.
                let _ = records::visit(&header, &opened, |record| {
                    self.remember(&record, limits.memory_bytes / KEY_BYTES)
                });
            }
        }
    }

    fn remember(&mut self, record: &RecordView<'_>, max_keys: usize) {
        let Some(key) =
            record.key.filter(|_| (self.dirty_start..self.goal.compacted).contains(&record.offset))
        else {
            return;
        };
        if self.latest.len() < max_keys.max(1) {
            self.latest.insert(hash(key), record.offset);
        } else {
            self.goal =
                CompactionProgress { compacted: record.offset, purged: self.goal.purged.min(record.offset) };
        }
    }

    fn filter_run(&mut self, run: Run, bytes: Bytes, max_batch_bytes: usize) -> NewRun {
        let mut batches = Vec::new();
        let mut filler = Vec::new();
        for (header, batch) in RecordBatchHeader::split(bytes.clone()) {
            let empty = || RecordBatchHeader::encode_empty(header.end_offset(), header.leader_epoch);
            match self.filter_batch(&header, &batch, max_batch_bytes) {
                // An empty batch stays at the goal, so that consumers can advance to an open transaction there.
                Filtered::Removed if header.end_offset() >= self.goal.compacted => batches.extend(empty()),
                Filtered::Removed if header.end_offset() == run.end_offset => filler = empty(),
                Filtered::Removed => {}
                Filtered::Changed(changed) => batches.extend(changed),
                Filtered::Unchanged => batches.extend_from_slice(&batch),
            }
        }
        NewRun { run, batches, filler, before: Some(bytes) }
    }

    fn filter_batch(&mut self, header: &RecordBatchHeader, batch: &[u8], max_batch_bytes: usize) -> Filtered {
        // The last record stays, also if it is a tombstone or a marker. Consumers do not advance over an empty batch, so
        // they would never reach the end of the partition.
        let compacted = self.goal.compacted;
        let purged = self.goal.purged.min(compacted - 1);
        let is_marker = header.attributes & RecordBatchHeader::CONTROL != 0;
        if header.base_offset >= if is_marker { purged } else { compacted } {
            return Filtered::Unchanged;
        }
        if is_marker || self.aborted.contains(header) {
            return Filtered::Removed;
        }
        let Some(opened) = self.open(header, batch, max_batch_bytes) else {
            self.keeps_tombstones = true;
            return Filtered::Unchanged;
        };
        let keeps = |record: &RecordView<'_>| {
            record.key.is_none_or(|key| {
                let is_latest = self.latest.get(&hash(key)).is_none_or(|latest| *latest <= record.offset);
                is_latest && (record.value.is_some() || record.offset >= purged || self.keeps_tombstones)
            })
        };
        records::filter(header, &opened, keeps).unwrap_or(Filtered::Unchanged)
    }
}

/// Returns the first 16 bytes of a key's SHA-256. With a weaker hash, a producer could remove the records of another key.
fn hash(key: &[u8]) -> [u8; 16] {
    *Sha256::digest(key).first_chunk().expect("the digest has 32 bytes")
}

impl NewRun {
    fn can_join(&self, next: &NewRun) -> bool {
        self.batches.is_empty()
            || (self.run.is_continued_by(&next.run)
                && self.batches.len() + next.batches.len() <= MAX_RUN_BYTES)
    }

    fn join(&mut self, next: NewRun) {
        self.batches.extend(next.batches);
        (self.run.end_offset, self.run.appended_ms) = (next.run.end_offset, next.run.appended_ms);
        (self.filler, self.before) = (next.filler, None);
    }

    /// Returns the run, unless it is the same as before.
    fn finish(mut self) -> Option<Run> {
        self.batches.extend(self.filler);
        let batches =
            Some(Bytes::from(self.batches)).filter(|batches| Some(batches) != self.before.as_ref())?;
        let max_timestamp =
            RecordBatchHeader::split(batches.clone()).map(|(header, _)| header.max_timestamp).max()?;
        Some(Run { max_timestamp, bytes: batches.len(), place: Place::Memory(batches), ..self.run })
    }
}
