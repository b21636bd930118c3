//! Chooses the next compaction of a tree, based only on the sizes and key ranges of the tree's SSTs.
//!
//! Each flush adds a sorted run to level 0. There, runs of similar size are merged into one (size-tiered compaction).
//! So data is not rewritten for each flush, but only each time the runs have grown by a certain factor. When level 0 is
//! large enough, it is merged into level 1.
//!
//! From level 1 on, each level is one run, at most `level_size_multiplier` times as large as the level above. When a
//! level is too large, one SST moves to the next level: the SST that overlaps the fewest bytes there. An SST that
//! overlaps nothing in the next level is moved without being rewritten.
//!
//! All choices preserve one invariant: for each key, a newer run holds later sequence numbers than an older one.
//! Therefore, only adjacent runs are merged, and an SST that moves down is merged with all SSTs that it overlaps. Only
//! ingested SSTs are exempt, because the order of their values does not matter (see `ingest`).

use std::sync::Arc;

use bytes::Bytes;

use super::{
    settings::TreeSettings,
    sst_reader::{SstMeta, SstReader, overlapping},
};

/// Maximum size of level 0 as a multiple of `base_level_bytes`. Most of level 0 is not compressed, and typical data
/// takes half the space once it is merged into level 1.
const FRESH_FACTOR: u64 = 2;

/// Number of the next level's SSTs that one piece of a divided SST overlaps.
const OVERLAPS_PER_PIECE: usize = 10;

/// Deepest level. With a base level of 256 MiB and a multiplier of 10, the levels above it hold 2.7 TiB.
pub(crate) const MAX_LEVEL: u8 = 6;

/// A sorted run: SSTs that do not overlap, in ascending order. Level 0 may have many runs, and each other level has
/// one.
#[derive(Clone, Debug)]
pub(crate) struct SortedRun {
    pub(crate) level: u8,
    pub(crate) files: Vec<Arc<SstReader>>,
}

impl CompactionPick {
    /// Returns true if the SSTs can move to the next level without being rewritten, because they belong to one run and
    /// overlap nothing there.
    pub(crate) fn is_move(&self, runs: &[SortedRun]) -> bool {
        let [files] = &self.inputs[..] else { return false };
        let Some(first) = files.first() else { return false };
        let is_first = |file: &Arc<SstReader>| file.meta.id == first.meta.id;
        runs.iter().any(|run| run.level < self.level && run.files.iter().any(is_first))
    }
}

impl SortedRun {
    pub(crate) fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.meta.bytes).sum()
    }
}

/// A compaction that was chosen: its input SSTs, and the level of its output.
#[derive(Debug)]
pub(crate) struct CompactionPick {
    /// The input SSTs, grouped by sorted run, newest run first.
    pub(crate) inputs: Vec<Vec<Arc<SstReader>>>,
    pub(crate) level: u8,
    /// True if the output will soon be merged again, because the tree is still written to.
    pub(crate) is_short_lived: bool,
}

/// Returns the most urgent compaction of a tree, or `None` if none is due. `runs` are the tree's runs, newest first.
pub(crate) fn pick_compaction(runs: &[SortedRun], settings: &TreeSettings) -> Option<CompactionPick> {
    let level0 = &runs[..runs.partition_point(|run| run.level == 0)];
    let total: u64 = level0.iter().map(SortedRun::bytes).sum();
    if goes_down(level0, total, settings) {
        return Some(with_overlapping_files(runs, level0.iter().map(|run| run.files.clone()).collect(), 1));
    }
    if let Some(similar) = similar_runs(level0, total, settings) {
        let inputs = similar.iter().map(|run| run.files.clone()).collect();
        return Some(CompactionPick { inputs, level: 0, is_short_lived: true });
    }
    runs[level0.len()..].iter().find_map(|run| {
        (run.bytes() > most_bytes(run.level, settings) && run.level < MAX_LEVEL).then(|| {
            let cheapest = run.files.iter().min_by_key(|file| overlapping_bytes(runs, run.level + 1, file));
            let file = cheapest.expect("a run that is too large has a file").clone();
            with_overlapping_files(runs, vec![vec![file]], run.level + 1)
        })
    })
}

/// Chooses the level for an ingested SST: the first one from level 1 on that has space for it and no keys in its range.
/// Skips `busy_level`, to which a compaction writes. Returns 0 if no level fits.
pub(crate) fn level_for_new_file(
    runs: &[SortedRun],
    file: &SstMeta,
    busy_level: Option<u8>,
    settings: &TreeSettings,
) -> u8 {
    let fits = |level: &u8| {
        let run = runs.iter().find(|run| run.level == *level);
        let bytes = run.map_or(0, SortedRun::bytes) + file.bytes;
        Some(*level) != busy_level
            && (*level == MAX_LEVEL || bytes <= most_bytes(*level, settings))
            && run.is_none_or(|run| overlapping(&run.files, &file.from, file.to.as_deref()).is_empty())
    };
    (1..=MAX_LEVEL).find(fits).unwrap_or(0)
}

/// Estimates how many bytes the due compactions will read. Data that moves down a level is merged with a proportional
/// part of the next level, and may have to move down further from there.
pub(crate) fn pending_bytes(runs: &[SortedRun], settings: &TreeSettings) -> u64 {
    let level0 = &runs[..runs.partition_point(|run| run.level == 0)];
    let total: u64 = level0.iter().map(SortedRun::bytes).sum();
    let level_bytes = |level: u8| runs.iter().find(|run| run.level == level).map_or(0, SortedRun::bytes);
    let mut arriving = 0;
    let mut pending = if goes_down(level0, total, settings) {
        arriving = total;
        total + level_bytes(1)
    } else {
        similar_runs(level0, total, settings).unwrap_or_default().iter().map(SortedRun::bytes).sum()
    };
    for level in 1..MAX_LEVEL {
        let bytes = level_bytes(level) + arriving;
        arriving = bytes.saturating_sub(most_bytes(level, settings));
        if arriving > 0 {
            let overlap = u128::from(level_bytes(level + 1)) * u128::from(arriving) / u128::from(bytes);
            pending += arriving + overlap as u64;
        }
    }
    pending
}

/// Returns true if level 0, which has `total` bytes, must be merged into level 1.
fn goes_down(level0: &[SortedRun], total: u64, settings: &TreeSettings) -> bool {
    total >= settings.base_level_bytes.saturating_mul(FRESH_FACTOR)
        || level0.len() >= 2 * settings.level0_merge_runs
}

/// Returns the maximum size of `level`, in bytes. `level` must not be 0.
fn most_bytes(level: u8, settings: &TreeSettings) -> u64 {
    settings
        .level_size_multiplier
        .saturating_pow(u32::from(level) - 1)
        .saturating_mul(settings.base_level_bytes)
}

/// Returns a compaction of the whole tree into one run, in the deepest level that the tree uses. A tree that already
/// has only one run is rewritten too, because more data may be purgeable by now.
#[cfg(test)]
pub(crate) fn pick_full_compaction(runs: &[SortedRun]) -> Option<CompactionPick> {
    let deepest = runs.last()?.level;
    let inputs = runs.iter().map(|run| run.files.clone()).collect();
    Some(CompactionPick { inputs, level: deepest.max(1), is_short_lived: false })
}

/// Returns a compaction that merges the newest runs of level 0 into one run. It is meant for times without writes.
/// There must be at least two such runs, and each may be at most four times as large as all newer runs together. So a
/// run that is merged repeatedly grows by at least a quarter each time.
pub(crate) fn pick_recent_runs(runs: &[SortedRun]) -> Option<CompactionPick> {
    let recent = newest_within(&runs[..runs.partition_point(|run| run.level == 0)], 4);
    let inputs = || recent.iter().map(|run| run.files.clone()).collect();
    (recent.len() >= 2).then(|| CompactionPick { inputs: inputs(), level: 0, is_short_lived: false })
}

/// Returns the newest runs of level 0. The list ends before the first run that is more than `factor` times as large as
/// all newer runs together.
fn newest_within(level0: &[SortedRun], factor: u64) -> &[SortedRun] {
    let mut sum = 0;
    let mut count = 0;
    for run in level0 {
        if count > 0 && run.bytes() > factor * sum {
            break;
        }
        sum += run.bytes();
        count += 1;
    }
    &level0[..count]
}

/// Returns the newest runs of similar size, if there are enough of them for a compaction. Similar size means that no
/// run is more than twice as large as all newer runs together. Returns `None` if level 0 is so large that it will soon
/// be merged into level 1, because few reads would benefit from a compaction before that.
fn similar_runs<'r>(level0: &'r [SortedRun], total: u64, settings: &TreeSettings) -> Option<&'r [SortedRun]> {
    let similar = newest_within(level0, 2);
    (similar.len() >= settings.level0_merge_runs && total < settings.base_level_bytes / 2 * FRESH_FACTOR)
        .then_some(similar)
}

/// Returns a compaction of `inputs` into `level`. All SSTs of this level between the first and the last key of the
/// inputs are added to the inputs. This includes SSTs in a gap between two inputs, because an output SST may span the
/// gap.
pub(crate) fn with_overlapping_files(
    runs: &[SortedRun],
    mut inputs: Vec<Vec<Arc<SstReader>>>,
    level: u8,
) -> CompactionPick {
    let metas = || inputs.iter().flatten().map(|file| &file.meta);
    let from = metas().map(|meta| meta.from.clone()).min().unwrap_or_default();
    let endless = metas().any(|meta| meta.to.is_none());
    let to = metas().filter_map(|meta| meta.to.clone()).max().filter(|_| !endless);
    if let Some(next) = runs.iter().find(|run| run.level == level) {
        inputs.push(overlapping(&next.files, &from, to.as_deref()).to_vec());
    }
    inputs.retain(|files| !files.is_empty());
    CompactionPick { inputs, level, is_short_lived: false }
}

/// Returns the keys at which to divide an SST of `level`, so that each piece overlaps few SSTs of the next level.
pub(crate) fn piece_bounds(runs: &[SortedRun], level: u8, file: &SstReader) -> Vec<Bytes> {
    let next = runs.iter().filter(|run| run.level == level + 1);
    let below = next.flat_map(|run| overlapping(&run.files, &file.meta.from, file.meta.to.as_deref()));
    below.step_by(OVERLAPS_PER_PIECE).skip(1).map(|other| other.meta.from.clone()).collect()
}

fn overlapping_bytes(runs: &[SortedRun], level: u8, file: &SstReader) -> u64 {
    let next = runs.iter().filter(|run| run.level == level).flat_map(|run| &run.files);
    next.filter(|other| other.meta.overlaps(&file.meta.from, file.meta.to.as_deref()))
        .map(|other| other.meta.bytes)
        .sum()
}
