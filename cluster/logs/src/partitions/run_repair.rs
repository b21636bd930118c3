//! Repairs a damaged run in a batch file with the batches of another replica.
//!
//! The other replica must have compacted at least as far, or removed records would return. A node repairs one run at a
//! time. If a repair fails, the next read of the run or the scrubber begins another one.

use core_types::{GroupId, NodeId};
use record_batch::RecordBatchHeader;

use super::{Partitions, rewrite::Rewrite};
use crate::{
    message::{self, FetchedRuns, PartitionMessage},
    run::{Place, Run},
};

/// Number of ticks after which the next replica is asked: one second.
const ANSWER_TICKS: u64 = 20;

/// A repair in progress.
pub(super) struct RunRepair {
    group: GroupId,
    run: Run,
    /// The first batches of the run, and the offset after them.
    fetched: (Vec<u8>, i64),
    /// Offset up to which this replica was compacted when the repair began.
    compacted: i64,
    /// Nodes that may still help. The last one is being asked.
    sources: Vec<NodeId>,
    asked_at: u64,
}

impl Partitions {
    pub(super) fn begin_run_repair(&mut self, group: GroupId, run: Run) {
        let Some(partition) = self.replicas.get(&group).filter(|_| self.run_repair.is_none()) else { return };
        let sources =
            partition.replica.other_members().filter(|node| self.live_nodes.contains(node)).collect();
        let fetched = (Vec::new(), run.first_offset);
        let compacted = partition.log.lock().progress.compacted;
        self.ask_for_run(RunRepair { group, run, fetched, compacted, sources, asked_at: 0 });
    }

    fn ask_for_run(&mut self, repair: RunRepair) {
        let Some(source) = repair.sources.last() else { return };
        self.messages.push((
            *source,
            repair.group,
            PartitionMessage::Fetch { offset: repair.fetched.1 }.encode(),
        ));
        self.run_repair = Some(RunRepair { asked_at: self.ticks, ..repair });
    }

    pub(super) fn tick_run_repair(&mut self) {
        if let Some(mut repair) =
            self.run_repair.take_if(|repair| repair.asked_at + ANSWER_TICKS <= self.ticks)
        {
            repair.sources.pop();
            self.ask_for_run(repair);
        }
    }

    /// Uses an answer for the repair in progress. Returns `false` if it does not continue the damaged run.
    pub(super) fn continue_run_repair(&mut self, group: GroupId, answer: &FetchedRuns) -> bool {
        let continues = |repair: &mut RunRepair| {
            (repair.group, repair.fetched.1) == (group, answer.requested)
                && !answer.runs.is_empty()
                && answer.compacted >= repair.compacted
        };
        let Some(mut repair) = self.run_repair.take_if(continues) else { return false };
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
            self.store_repaired(repair);
        }
        true
    }

    fn store_repaired(
        &mut self,
        RunRepair { group, run, fetched: (mut batches, end_offset), compacted, .. }: RunRepair,
    ) {
        if end_offset < run.end_offset {
            batches.extend(RecordBatchHeader::encode_empty(run.end_offset, -1));
        }
        let is_unchanged = self.replicas.get(&group).is_some_and(|partition| {
            let log = partition.log.lock();
            partition.rewrite.is_none()
                && log.progress.compacted == compacted
                && log.runs().any(|other| *other == run)
        });
        if is_unchanged
            && !self.compactions.is_active(group)
            && let Ok(repaired) = message::run_of(run.first_offset, run.appended_ms, batches.into())
        {
            self.begin_rewrite(group, Rewrite::of_repair(&run, repaired));
        }
    }
}
