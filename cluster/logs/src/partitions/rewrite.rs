//! Replaces runs in files by new ones, for compaction and for repairs. The next batch file contains the new runs.

use core_types::GroupId;

use super::Partitions;
use crate::{batch_file::StoredPartition, compaction_pass::CompactionPass, run::Run};

/// New runs of one partition, until a durable file contains them.
pub(super) struct Rewrite {
    /// Ordered by offset. Each replaces whole runs.
    runs: Vec<Run>,
    /// Number of the first file that can contain the runs.
    file: u64,
    /// The pass that has made the runs, and that continues afterwards.
    pass: Option<Box<CompactionPass>>,
}

impl Rewrite {
    pub(super) fn of_pass(pass: Box<CompactionPass>, runs: Vec<Run>) -> Rewrite {
        Rewrite { runs, file: 0, pass: Some(pass) }
    }

    pub(super) fn of_repair(runs: Vec<Run>) -> Rewrite {
        Rewrite { runs, file: 0, pass: None }
    }

    /// Returns the size of the new runs.
    pub(super) fn bytes(&self) -> usize {
        self.runs.iter().map(|run| run.bytes).sum()
    }

    /// Changes what the next file is to contain of the partition.
    pub(super) fn apply_to(&self, stored: &mut StoredPartition) {
        stored.runs.retain(|old| {
            let new = self.runs.get(self.runs.partition_point(|new| new.end_offset <= old.first_offset));
            new.is_none_or(|new| old.first_offset < new.first_offset)
        });
        stored.runs.extend_from_slice(&self.runs);
        stored.runs.sort_by_key(|run| run.first_offset);
        if let Some(pass) = self.pass.as_ref().filter(|pass| pass.is_finished()) {
            stored.progress = pass.goal;
        }
    }
}

impl Partitions {
    /// Asks for a file with new runs. The partition must have no other rewrite.
    pub(super) fn begin_rewrite(&mut self, group: GroupId, rewrite: Rewrite) {
        if let Some(partition) = self.replicas.get_mut(&group) {
            partition.rewrite = Some(Box::new(Rewrite { file: self.files.request_file(group), ..rewrite }));
        }
    }

    /// Ends the rewrite of a partition if a durable file contains it. Returns `false` if it must still wait.
    pub(super) fn finish_rewrite(&mut self, group: GroupId) -> bool {
        let Some(partition) = self.replicas.get_mut(&group) else { return true };
        let state_file = partition.state_file;
        let Some(rewrite) = partition.rewrite.take_if(|rewrite| state_file >= Some(rewrite.file)) else {
            return partition.rewrite.is_none();
        };
        match rewrite.pass {
            Some(pass) if pass.is_finished() => {
                partition.log.lock().progress = pass.goal;
                // The keys may not have fitted into one pass.
                self.compactions.queue_if_due(group, partition);
            }
            Some(pass) => self.step_pass(pass),
            None => tracing::warn!("repaired {} damaged runs of the partition {group}", rewrite.runs.len()),
        }
        true
    }
}
