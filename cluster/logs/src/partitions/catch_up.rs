//! Lets a follower catch up from the batch files of its leader, if the leader no longer has the entries in memory.
//!
//! ```text
//! leader                                          follower
//! MsgSnapshot: "you are too far behind"  ------>  waits for its turn
//!                                        <------  asks for the batches after its last one
//! some runs                              ------>  stores them like applied batches, and asks again
//! the last runs, and the present state   ------>  replaces its state, and writes a batch file
//!                                        <------  acknowledges the state; entries follow
//! ```
//! The leader remembers nothing between the requests. After a restart or a change of the leader, the follower continues
//! with the batches that it has.

use std::collections::{BTreeMap, VecDeque};

use core_types::{Error, GroupId, NodeId, ReadTier, is_injected};
use multi_raft::settings::InjectedBug;

use super::Partitions;
use crate::{
    context::{Event, LogsContext},
    message::{self, FetchedRuns, PartitionMessage},
    reader,
};

/// Maximum number of partitions that a node fetches at the same time.
const MAX_FETCHES: usize = 4;
/// Number of ticks after which an unanswered request is given up: two seconds. The leader will ask the follower again.
const FETCH_TICKS: u64 = 40;
/// Number of snapshot chunks that have the size of an answer. By default, this is the size of a long run.
const CHUNKS_PER_ANSWER: usize = 4;

/// The followers of this node that are too far behind.
#[derive(Default)]
pub(super) struct CatchUps {
    /// The node from which each partition fetches.
    sources: BTreeMap<GroupId, NodeId>,
    /// Partitions that wait for their turn.
    waiting: VecDeque<GroupId>,
    /// Partitions that wait for an answer, each with the tick of its request.
    fetching: BTreeMap<GroupId, u64>,
}

impl CatchUps {
    pub(super) fn request(&mut self, group: GroupId, source: NodeId) {
        if self.sources.insert(group, source).is_none() {
            self.waiting.push_back(group);
        }
    }

    pub(super) fn contains(&self, group: GroupId) -> bool {
        self.sources.contains_key(&group)
    }
}

impl Partitions {
    /// Sends the next requests, as far as the memory has room for their answers.
    pub(super) fn advance_catch_ups(&mut self) {
        let CatchUps { sources, waiting, fetching } = &mut self.catch_ups;
        for (group, _) in fetching.extract_if(.., |_, asked| *asked + FETCH_TICKS <= self.ticks) {
            sources.remove(&group);
        }
        // Some memory remains for the batches of producers.
        while fetching.len() < MAX_FETCHES
            && self.unflushed_bytes < self.context.settings.file_bytes * 3 / 2
            && let Some(group) = waiting.pop_front()
        {
            match (self.replicas.get(&group), sources.get(&group)) {
                (Some(partition), Some(source)) if self.live_nodes.contains(source) => {
                    let request = PartitionMessage::Fetch { offset: partition.log.lock().stored_end() };
                    self.messages.push((*source, group, request.encode()));
                    fetching.insert(group, self.ticks);
                }
                _ => _ = sources.remove(&group),
            }
        }
    }

    /// Reads the batches from `offset` on for another replica, on another thread.
    pub(super) fn serve_fetch(&mut self, to: NodeId, group: GroupId, offset: i64) {
        let Some(partition) = self.replicas.get(&group).filter(|partition| partition.install.is_none())
        else {
            return;
        };
        let log = partition.log.lock();
        let max_bytes = CHUNKS_PER_ANSWER * self.context.settings.raft.snapshot_chunk_bytes;
        let (first_offset, runs) = log.runs_from(offset, max_bytes);
        let mut fetched = FetchedRuns {
            requested: offset,
            first_offset,
            compacted: log.progress.compacted,
            runs,
            state: None,
        };
        if fetched.end_offset() >= log.state.offsets.end {
            fetched.state = Some((partition.replica.checkpoint(), log.state.clone()));
        }
        drop(log);
        let context = self.context.clone();
        self.context.read_pool.submit_background(Box::new(move |ready| {
            match ready.and_then(|()| read_runs(&context, group, &mut fetched)) {
                Ok(()) => context.post(Event::Send(
                    to,
                    group,
                    PartitionMessage::Fetched(Box::new(fetched)).encode(),
                )),
                // The other replica will ask again.
                Err(error) => tracing::debug!(%error, "cannot read batches for node {to}"),
            }
        }));
    }

    /// Stores the answer to a request. Installs its state, or queues the next request.
    pub(super) fn continue_catch_up(&mut self, from: NodeId, group: GroupId, fetched: FetchedRuns) {
        let Some(partition) = self.replicas.get_mut(&group).filter(|partition| partition.install.is_none())
        else {
            return;
        };
        let mut log = partition.log.lock();
        // The answer may be late or repeated, or entries may have arrived meanwhile.
        if fetched.requested != log.stored_end()
            || partition.replica.is_leader()
            || self.catch_ups.fetching.remove(&group).is_none()
        {
            return;
        }
        log.add_fetched(fetched.first_offset, fetched.runs);
        self.files.mark_changed(group);
        self.driver.touch(group);
        let Some((checkpoint, mut state)) = fetched.state else {
            return self.catch_ups.waiting.push_front(group);
        };
        self.catch_ups.sources.remove(&group);
        // The first state of a new replica must be newer than all that a former replica on this node has acknowledged.
        let is_recent = partition.replica.applied_index() > 0
            || checkpoint.index() >= partition.record(&self.topics).moves.finished_at;
        let Some(checkpoint) = partition.replica.adapt_checkpoint(&checkpoint).filter(|_| is_recent) else {
            return;
        };
        if is_injected!(self.context.settings.injected_bug, InjectedBug::ProducersNotFetched) {
            state.producers = log.state.producers.clone();
        }
        log.replace_state(state);
        drop(log);
        if let Err(cause) = self.install(group, checkpoint, Some(from)) {
            self.fail(cause);
        }
    }
}

/// Replaces the runs of an answer by their bytes. The first run loses the batches before the answer's first offset.
fn read_runs(context: &LogsContext, group: GroupId, fetched: &mut FetchedRuns) -> Result<(), Error> {
    for run in &mut fetched.runs {
        let first_offset = run.first_offset.max(fetched.first_offset);
        let is_first = |header: &record_batch::RecordBatchHeader| header.base_offset >= first_offset;
        let (batches, _) = reader::cut(context.read_run(group, run, ReadTier::Disk)?, is_first, usize::MAX);
        *run = message::run_of(first_offset, run.appended_ms, batches)?;
    }
    Ok(())
}
