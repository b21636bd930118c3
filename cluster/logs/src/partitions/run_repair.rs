//! Repairs the runs in damaged or missing batch files with the batches of another replica.
//!
//! The other replica must have compacted at least as far, or removed records would return. A node repairs one partition
//! at a time, and stores the fetched runs in its next batch file. The damaged file is replaced only when no partition
//! needs its damaged runs any more, so the replacement never reads a missing file. If a repair fails, the next read of
//! the run or the scrubber begins another one.

use std::collections::{BTreeMap, BTreeSet};

use core_types::{GroupId, NodeId};
use record_batch::RecordBatchHeader;

use super::{Partitions, rewrite::Rewrite};
use crate::{
    message::{self, FetchedRuns, PartitionMessage},
    run::{Place, Run},
};

/// Number of ticks after which the next replica is asked: one second.
const ANSWER_TICKS: u64 = 20;
/// Maximum number of times that a replica with damaged runs gives up the leadership. Without a limit, replicas that are
/// all damaged would pass the leadership around for ever.
const MAX_RESIGNATIONS: usize = 3;

/// The damaged runs of this node that other replicas may have.
#[derive(Default)]
pub(super) struct RunRepairs {
    partitions: BTreeMap<GroupId, DamagedRuns>,
    running: Option<RunRepair>,
    /// The partition of the last repair. The partitions take turns.
    last: Option<GroupId>,
}

#[derive(Default)]
struct DamagedRuns {
    /// The runs by their first offsets.
    runs: BTreeMap<i64, Run>,
    /// First offsets of the runs that no repair has tried since they were reported.
    untried: BTreeSet<i64>,
    resignations: usize,
}

/// A repair in progress.
struct RunRepair {
    group: GroupId,
    /// The damaged run that is being fetched.
    run: Run,
    /// The first batches of the run, and the offset after them.
    fetched: (Vec<u8>, i64),
    /// The earlier runs of this repair, each with its replacement.
    repaired: Vec<(Run, Run)>,
    /// Offset up to which this replica was compacted when the repair began.
    compacted: i64,
    /// Nodes that may still help. The last one is being asked.
    sources: Vec<NodeId>,
    asked_at: u64,
}

impl RunRepairs {
    /// Returns whether a partition has runs that this node cannot read.
    pub(super) fn contains(&self, group: GroupId) -> bool {
        self.partitions.contains_key(&group)
    }

    /// Returns the numbers of the files with damaged runs. Copying such a file would fail if it is missing.
    pub(super) fn files(&self) -> BTreeSet<u64> {
        self.partitions.values().flat_map(|damaged| damaged.runs.values()).filter_map(Run::file).collect()
    }
}

impl Partitions {
    /// Notes the damaged runs of a partition, and begins their repair if no other one is running.
    pub(super) fn on_damaged_runs(&mut self, group: GroupId, runs: Vec<Run>) {
        if self.replicas.get(&group).is_none_or(|partition| partition.replica.is_single()) {
            return;
        }
        let damaged = self.run_repairs.partitions.entry(group).or_default();
        let running = self.run_repairs.running.as_ref().filter(|repair| repair.group == group);
        // Each fetch of a consumer reports a damaged run again. Runs that the running repair has already reached are
        // not queued again, or the repair would never end.
        let is_new = |offset: &i64| running.is_none_or(|repair| *offset > repair.run.first_offset);
        damaged.untried.extend(runs.iter().map(|run| run.first_offset).filter(is_new));
        damaged.runs.extend(runs.into_iter().map(|run| (run.first_offset, run)));
        self.begin_run_repair();
    }

    /// Begins to repair the next partition that has untried runs, unless the fetched runs that wait to be stored
    /// already fill a batch file.
    fn begin_run_repair(&mut self) {
        let RunRepairs { partitions, running, last } = &self.run_repairs;
        if running.is_some() || partitions.is_empty() {
            return;
        }
        let rewrites = partitions.keys().filter_map(|group| self.replicas.get(group)?.rewrite.as_deref());
        if rewrites.map(Rewrite::bytes).sum::<usize>() >= self.context.settings.file_bytes {
            return;
        }

        let is_ready = |(group, damaged): &(&GroupId, &DamagedRuns)| {
            !damaged.untried.is_empty() && self.replicas.get(group).is_some_and(|it| it.rewrite.is_none())
        };
        let ready = partitions.iter().filter(is_ready).map(|(group, _)| *group);
        let Some(group) = ready.min_by_key(|group| Some(*group) <= *last) else { return };
        self.run_repairs.last = Some(group);

        let partition = &self.replicas[&group];
        let sources =
            partition.replica.other_members().filter(|node| self.live_nodes.contains(node)).collect();
        let compacted = partition.log.lock().progress.compacted;
        if let Some(run) = self.take_untried_run(group) {
            let fetched = (Vec::new(), run.first_offset);
            self.ask_for_run(RunRepair {
                group,
                run,
                fetched,
                repaired: Vec::new(),
                compacted,
                sources,
                asked_at: 0,
            });
        }
    }

    /// Returns the next damaged run to fetch, among those that the partition still has.
    fn take_untried_run(&mut self, group: GroupId) -> Option<Run> {
        let DamagedRuns { runs, untried, .. } = self.run_repairs.partitions.get_mut(&group)?;
        let log = self.replicas.get(&group)?.log.lock();
        std::iter::from_fn(|| untried.pop_first())
            .find_map(|offset| runs.get(&offset).filter(|run| log.contains(run)).cloned())
    }

    /// Asks the next source for the rest of the run. If no source is left, ends the repair and stores the runs that it
    /// has fetched so far.
    fn ask_for_run(&mut self, repair: RunRepair) {
        let Some(source) = repair.sources.last() else { return self.store_repaired(repair) };
        let request = PartitionMessage::Fetch { offset: repair.fetched.1 };
        self.messages.push((*source, repair.group, request.encode()));
        self.run_repairs.running = Some(RunRepair { asked_at: self.ticks, ..repair });
    }

    pub(super) fn tick_run_repairs(&mut self, is_round: bool) {
        let is_overdue = |repair: &mut RunRepair| repair.asked_at + ANSWER_TICKS <= self.ticks;
        if let Some(mut repair) = self.run_repairs.running.take_if(is_overdue) {
            repair.sources.pop();
            self.ask_for_run(repair);
        }
        if is_round {
            self.forget_replaced_runs();
            self.resign_damaged_leaders();
        }
        self.begin_run_repair();
    }

    /// Gives up the leadership of partitions with damaged runs, so that other replicas serve these records.
    fn resign_damaged_leaders(&mut self) {
        for group in Vec::from_iter(self.run_repairs.partitions.keys().copied()) {
            let nth = self.run_repairs.partitions[&group].resignations;
            let leads = self.replicas.get(&group).is_some_and(|partition| partition.leadership.is_some());
            if leads && nth < MAX_RESIGNATIONS && self.transfer_leadership(group, nth) {
                self.run_repairs.partitions.entry(group).and_modify(|damaged| damaged.resignations += 1);
            }
        }
    }

    /// Forgets the runs that were repaired or removed, and asks for the replacement of each file that has no damaged
    /// runs left.
    pub(super) fn forget_replaced_runs(&mut self) {
        let before = self.run_repairs.files();
        self.run_repairs.partitions.retain(|group, damaged| {
            let Some(log) = self.replicas.get(group).map(|partition| partition.log.lock()) else {
                return false;
            };
            damaged.runs.retain(|_, run| log.contains(run));
            !damaged.runs.is_empty()
        });
        before
            .difference(&self.run_repairs.files())
            .for_each(|number| self.files.request_replacement(*number));
        self.begin_run_repair();
    }

    /// Uses an answer for the repair in progress. Returns `false` if it does not continue the damaged run.
    pub(super) fn continue_run_repair(&mut self, group: GroupId, answer: &FetchedRuns) -> bool {
        let continues = |repair: &mut RunRepair| {
            (repair.group, repair.fetched.1) == (group, answer.requested)
                && !answer.runs.is_empty()
                && answer.compacted >= repair.compacted
        };
        let Some(mut repair) = self.run_repairs.running.take_if(continues) else { return false };
        for run in &answer.runs {
            let Place::Memory(batches) = &run.place else { continue };
            for (header, batch) in RecordBatchHeader::split(batches.clone()) {
                if header.end_offset() <= repair.run.end_offset {
                    repair.fetched.0.extend_from_slice(&batch);
                    repair.fetched.1 = header.end_offset();
                }
            }
        }
        if answer.end_offset() < repair.run.end_offset {
            self.ask_for_run(repair);
        } else {
            self.finish_run(repair);
        }
        true
    }

    /// Keeps the fetched run, and fetches the next one. Stores the fetched runs once they fill half a batch file, or if
    /// none is left.
    fn finish_run(&mut self, mut repair: RunRepair) {
        let run = repair.run.clone();
        let (mut batches, end_offset) = std::mem::take(&mut repair.fetched);
        if end_offset < run.end_offset {
            batches.extend(RecordBatchHeader::encode_empty(run.end_offset, -1));
        }
        let fetched = message::run_of(run.first_offset, run.appended_ms, batches.into());
        repair.repaired.extend(fetched.ok().map(|fetched| (run, fetched)));

        let bytes: usize = repair.repaired.iter().map(|(_, fetched)| fetched.bytes).sum();
        let has_room = bytes < self.context.settings.file_bytes / 2;
        match has_room.then(|| self.take_untried_run(repair.group)).flatten() {
            Some(run) => {
                self.ask_for_run(RunRepair { fetched: (Vec::new(), run.first_offset), run, ..repair })
            }
            None => {
                self.store_repaired(repair);
                self.begin_run_repair();
            }
        }
    }

    fn store_repaired(&mut self, RunRepair { group, repaired, compacted, .. }: RunRepair) {
        let Some(partition) = self.replicas.get(&group) else { return };
        let log = partition.log.lock();
        let is_unchanged = partition.rewrite.is_none()
            && log.progress.compacted == compacted
            && !self.compactions.is_active(group);

        let needed = repaired.into_iter().filter(|(damaged, _)| is_unchanged && log.contains(damaged));
        let runs = Vec::from_iter(needed.map(|(_, fetched)| fetched));
        debug_assert!(
            runs.is_sorted_by_key(|run| run.first_offset),
            "a repair fetches its runs in their order"
        );
        drop(log);
        if !runs.is_empty() {
            self.begin_rewrite(group, Rewrite::of_repair(runs));
        }
    }
}
