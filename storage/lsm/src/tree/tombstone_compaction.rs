//! Finds SSTs that consist mostly of tombstones and expired cells, and chooses how to remove this dead data.
//!
//! Other compactions start only when a level is too large. Without this module, dead data in smaller levels would take
//! space for a long time, and every scan would have to read it. An SST in which all values are dead is deleted without
//! reading it. An SST that consists mostly of tombstones is rewritten without them.
//!
//! Deleting or rewriting an SST in this way is only allowed if its tombstones and expired cells no longer hide any
//! older data. The check applies to the whole SST, not to single keys. If the SST may still hide data in a deeper
//! level, the SST is merged into the next level, to bring it together with this data.

use std::sync::Arc;

#[cfg(test)]
use super::settings::TreeSettings;
use super::{
    GcHorizon,
    compaction_picker::{CompactionPick, MAX_LEVEL, SortedRun, with_overlapping_files},
    job_planner::overlapping_sources,
    sst_reader::SstReader,
    state::SuperVersion,
};

/// Action for an SST that consists mostly of tombstones or expired cells.
pub(crate) enum TombstoneCompaction {
    /// Delete the SST without reading it.
    Drop(Arc<SstReader>),
    /// Run this compaction.
    Compact(CompactionPick),
}

/// Returns true if an SST consists mostly of tombstones, or contains only values that expire.
pub(crate) fn may_be_droppable(runs: &[SortedRun]) -> bool {
    let files = runs.iter().flat_map(|run| &run.files);
    files.into_iter().any(|file| file.meta.droppable.expires_at < u32::MAX || mostly_dead(file))
}

/// Returns an action for the first SST that needs one. The caller has checked that there are no snapshots.
pub(crate) fn pick_tombstone_compaction(
    super_version: &SuperVersion,
    horizon: GcHorizon,
    #[cfg(test)] settings: &TreeSettings,
) -> Option<TombstoneCompaction> {
    let files = super_version.runs.iter().flat_map(|run| run.files.iter().map(move |file| (run, file)));
    files.into_iter().find_map(|(run, file)| {
        let has_values = file.meta.entries > 0;
        let all_dead = has_values && file.meta.droppable.expires_at <= horizon.now_seconds;
        if !all_dead && !mostly_dead(file) {
            return None;
        }
        #[cfg(test)]
        if all_dead
            && core_types::is_injected!(settings.injected_bug, super::settings::InjectedBug::FileDroppedEarly)
        {
            return Some(TombstoneCompaction::Drop(file.clone()));
        }
        let droppable = &file.meta.droppable;
        if droppable.max_timestamp >= purge_before(super_version, file, horizon) {
            return (run.level > 0 && hides_below(super_version, run, file)).then(|| {
                TombstoneCompaction::Compact(with_overlapping_files(
                    &super_version.runs,
                    vec![vec![file.clone()]],
                    run.level + 1,
                ))
            });
        }
        // If some of the dead data must be kept, rewriting the SST could go on forever.
        let died_at = if all_dead { droppable.expires_at } else { droppable.last_deletion };
        if died_at >= horizon.died_before_seconds {
            return None;
        }
        if all_dead && !file.meta.has_range_tombstones {
            return Some(TombstoneCompaction::Drop(file.clone()));
        }
        // Rewriting one SST of a larger run in level 0 would split this run into two.
        let alone = run.level > 0 || run.files.len() == 1;
        alone.then(|| {
            TombstoneCompaction::Compact(CompactionPick {
                inputs: vec![vec![file.clone()]],
                level: run.level,
                is_short_lived: false,
            })
        })
    })
}

/// Returns true if more than half of the entries are tombstones.
fn mostly_dead(file: &SstReader) -> bool {
    file.meta.droppable.tombstones.saturating_mul(2) > file.meta.entries
}

/// Returns the timestamp before which the SST's tombstones may be purged. All other values that they could hide have
/// this timestamp or a later one.
fn purge_before(super_version: &SuperVersion, file: &Arc<SstReader>, horizon: GcHorizon) -> i64 {
    let others = overlapping_sources(super_version, std::slice::from_ref(file));
    let meta = &file.meta;
    let near = others.iter().filter(|other| meta.overlaps(&other.0, other.1.as_deref()));
    near.map(|other| other.2).fold(horizon.before, i64::min)
}

/// Returns true if a deeper level has SSTs that overlap this one.
pub(crate) fn hides_below(super_version: &SuperVersion, run: &SortedRun, file: &SstReader) -> bool {
    let meta = &file.meta;
    let below = super_version.runs.iter().filter(|other| other.level > run.level && run.level < MAX_LEVEL);
    below.flat_map(|run| &run.files).any(|other| other.meta.overlaps(&meta.from, meta.to.as_deref()))
}
