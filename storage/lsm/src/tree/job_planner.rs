//! Plans flushes and compactions. A plan consists of the inputs in order, their range tombstones, the snapshots whose
//! versions must be kept, and the other data of the tree that tombstones may still hide.
//!
//! A plan describes the tree at one point in time ([`SuperVersion`]). Later writes go to newer memtables, which the
//! plan ignores. Compactions may nevertheless purge tombstones, because the GC horizon guarantees that later writes
//! contain nothing that these tombstones would hide.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;

use super::{
    GcHorizon, TreeError, TreeId,
    background_job::{JobPlan, OverlappingSource, ReplacedInputs},
    compaction_picker::{CompactionPick, piece_bounds},
    cursor::AccessMode,
    file_ends::FileEnds,
    iterator::{InternalIterator, MemtableIterator, MergingIterator, RunIterator},
    key_removal::KeyRemoval,
    lsm_store::Inner,
    range_tombstones::RangeTombstones,
    sst_reader::SstReader,
    state::SuperVersion,
};

/// A compaction that was chosen, with its tree.
pub(crate) struct CompactionChoice {
    pub(crate) tree: TreeId,
    pub(crate) super_version: Arc<SuperVersion>,
    pub(crate) pick: CompactionPick,
    /// True if the SSTs only move to another level, without being rewritten.
    pub(crate) moves: bool,
}

impl Inner {
    /// Plans a flush of all frozen memtables of one tree: the tree with the oldest unflushed change, because it holds
    /// back WAL truncation.
    pub(crate) fn plan_flush(&self) -> Option<JobPlan> {
        let (id, super_version, removals) = {
            let state = self.state();
            let waiting = state.trees.iter().filter(|(_, tree)| !tree.frozen().is_empty());
            let (id, tree) = waiting.min_by_key(|(_, tree)| tree.frozen()[0].first_lsn())?;
            (*id, tree.super_version.clone(), tree.removals.clone())
        };
        #[cfg(test)]
        let removals = if core_types::is_injected!(
            self.settings.injected_bug,
            super::settings::InjectedBug::RemovedKeysFlushed
        ) {
            Vec::new()
        } else {
            removals
        };
        let frozen = super_version.frozen();
        let last = frozen.last()?;
        let mut ranges = RangeTombstones::default();
        let mut sources: Vec<Box<dyn InternalIterator>> = Vec::new();
        for memtable in frozen {
            ranges.merge(&without_removed(memtable.ranges(), &removals));
            sources.push(Box::new(MemtableIterator::new(memtable.clone(), Bytes::new(), None, false)));
        }
        let input_bytes = frozen.iter().map(|memtable| memtable.bytes() as u64).sum();
        let file_ends = super_version
            .merge_operator
            .newest_replaces_all()
            .then(|| FileEnds::new(&mut [], input_bytes, &self.settings));
        Some(JobPlan {
            file_ends: file_ends.unwrap_or_default(),
            tree: id,
            merge_operator: super_version.merge_operator.clone(),
            replaced_inputs: ReplacedInputs::Memtables {
                count: frozen.len(),
                up_to: last.last_lsn(),
                sequence: last.last_sequence(),
            },
            level: 0,
            is_short_lived: true,
            sources: MergingIterator::new(sources, false),
            range_tombstones: ranges,
            // This list must be read after the inputs were chosen. Snapshots that are taken later need not be in the
            // list, because they see all inputs.
            snapshots: self.snapshot_sequences(),
            overlapping: Vec::new(),
            horizon: None,
            removals,
        })
    }

    /// Plans a compaction. Reads the range tombstones of the input SSTs, and the first entry of each input run.
    pub(crate) fn plan_compaction(
        &self,
        choice: CompactionChoice,
        horizon: Option<GcHorizon>,
    ) -> Result<JobPlan, TreeError> {
        let CompactionChoice { tree, super_version, mut pick, moves: _ } = choice;
        let inputs: Vec<Arc<SstReader>> = pick.inputs.iter().flatten().cloned().collect();
        let removals = self.state().trees.get(&tree).map_or_else(Vec::new, |tree| tree.removals.clone());
        let mut ranges = RangeTombstones::default();
        for file in inputs.iter().filter(|file| file.meta.has_range_tombstones) {
            let of_file = file.ranges((&[], None), usize::MAX, AccessMode::ReadAhead)?;
            ranges.merge(&without_removed(of_file, &removals));
        }
        let mut sources: Vec<Box<dyn InternalIterator>> = Vec::new();
        let input_bytes = inputs.iter().map(|file| file.meta.bytes).sum();
        let file_ends = (pick.is_short_lived && super_version.merge_operator.newest_replaces_all())
            .then(|| FileEnds::new(&mut pick.inputs, input_bytes, &self.settings));
        let file_ends = match &inputs[..] {
            [file] if pick.level > 0 => {
                Some(FileEnds::at(piece_bounds(&super_version.runs, pick.level, file)))
            }
            _ => file_ends,
        };
        for files in pick.inputs {
            sources.push(Box::new(RunIterator::for_compaction(files, removals.clone())?));
        }
        let overlapping = overlapping_sources(&super_version, &inputs);
        Ok(JobPlan {
            file_ends: file_ends.unwrap_or_default(),
            tree,
            merge_operator: super_version.merge_operator.clone(),
            replaced_inputs: ReplacedInputs::Files(inputs),
            level: pick.level,
            is_short_lived: pick.is_short_lived,
            sources: MergingIterator::new(sources, false),
            range_tombstones: ranges,
            snapshots: self.snapshot_sequences(),
            overlapping,
            horizon: gc_horizon_of(&super_version, horizon),
            removals,
        })
    }
}

/// Returns the range tombstones of a memtable or SST without the parts that these removals cover.
fn without_removed(mut range_tombstones: RangeTombstones, removals: &[Arc<KeyRemoval>]) -> RangeTombstones {
    removals.iter().for_each(|removal| removal.remove_from(&mut range_tombstones));
    range_tombstones
}

/// Returns the GC horizon for compactions of a tree. If the merge operator always replaces older values by the newest
/// one, tombstones never hide later writes, and all tombstones may be purged. Otherwise, returns `given`.
pub(crate) fn gc_horizon_of(super_version: &SuperVersion, given: Option<GcHorizon>) -> Option<GcHorizon> {
    let always = GcHorizon::by_timestamp(i64::MAX, 0);
    if super_version.merge_operator.newest_replaces_all() { Some(always) } else { given }
}

/// Returns the key ranges of all other SSTs and memtables of the tree that may contain data hidden by tombstones in
/// `inputs`.
pub(crate) fn overlapping_sources(
    super_version: &SuperVersion,
    inputs: &[Arc<SstReader>],
) -> Vec<OverlappingSource> {
    let chosen: BTreeSet<u64> = inputs.iter().map(|file| file.meta.id).collect();
    let is_input = |file: &Arc<SstReader>| chosen.contains(&file.meta.id);
    let mut runs = &super_version.runs[..];
    let mut memtables: Vec<OverlappingSource> = Vec::new();
    if super_version.merge_operator.newest_replaces_all() {
        // In such a tree, tombstones never hide newer data, so only older runs matter.
        let newest = runs.iter().position(|run| run.files.iter().any(is_input)).unwrap_or(0);
        runs = &runs[newest..];
    } else {
        memtables.extend(
            super_version.memtables.iter().map(|memtable| (Bytes::new(), None, memtable.min_timestamp())),
        );
    }
    let files = runs.iter().flat_map(|run| &run.files).filter(|file| !is_input(file));
    files
        .map(|file| (file.meta.from.clone(), file.meta.to.clone(), file.meta.min_timestamp))
        .chain(memtables)
        .collect()
}
