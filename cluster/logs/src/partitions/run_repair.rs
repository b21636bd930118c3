//! Repairs a damaged run in a batch file with the batches of another replica.
//!
//! All replicas store the same bytes, so the run's checksum proves the fetched ones right. They are written over the
//! damaged ones. A node repairs one run at a time. If a repair fails, the next read of the run begins another one.

use core_types::{GroupId, NodeId};

use super::Partitions;
use crate::{
    batch_file,
    message::{FetchedRuns, PartitionMessage},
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
        self.ask_for_run(RunRepair { group, run, fetched, sources, asked_at: 0 });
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
            (repair.group, repair.fetched.1) == (group, answer.first_offset) && !answer.runs.is_empty()
        };
        let Some(mut repair) = self.run_repair.take_if(continues) else { return false };
        for run in &answer.runs {
            if let Place::Memory(batches) = &run.place {
                repair.fetched.0.extend_from_slice(batches);
            }
        }
        repair.fetched.1 = answer.end_offset();
        if repair.fetched.0.len() < repair.run.bytes {
            self.ask_for_run(repair);
            return true;
        }
        let (disk, RunRepair { run, fetched: (bytes, _), .. }) = (self.context.env.disk.clone(), repair);
        self.context.read_pool.submit(Box::new(move |ready| {
            let (first, last) = (run.first_offset, run.end_offset - 1);
            match ready.and_then(|()| Ok(batch_file::restore_run(&disk, &run, &bytes[..run.bytes])?)) {
                Ok(true) => {
                    tracing::warn!("repaired the damaged offsets {first} to {last} of the partition {group}")
                }
                Ok(false) => {
                    tracing::error!("another replica of the partition {group} has other records at {first}")
                }
                Err(error) => tracing::warn!(%error, "cannot repair the partition {group}"),
            }
        }));
        true
    }
}
