//! Removes ranges of keys from a tree, as if they had never been written.
//!
//! A range tombstone could not do this, because it would also hide values that are written later with earlier
//! timestamps. A removal writes no tombstones, and also removes existing ones. It takes these steps:
//!
//! 1. [`LsmStore::remove_keys`] freezes the memtable, and notes the sequence number of the last write batch. The
//!    removal covers everything up to this number. Jobs of the tree begin again, so that earlier and later values are
//!    never merged.
//! 2. From now on, flushes and compactions of the tree leave out what the removal covers. Compactions do not even
//!    read it, so it may be damaged.
//! 3. Maintenance deletes the earlier SSTs that lie within a removed range, and rewrites those that overlap one.
//! 4. When no earlier memtable or SST overlaps a removed range, the removal has ended.
//!
//! Removals are only in memory. If the process ends too early, the WAL and the remaining SSTs may still contain removed
//! data.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    TreeId,
    compaction_picker::{CompactionPick, SortedRun},
    job_planner::CompactionChoice,
    lsm_store::{Inner, LsmStore},
    range_tombstones::RangeTombstones,
    sst_reader::{SstMeta, SstReader},
    state::SuperVersion,
};

/// Keys with `from <= key < to`. Without `to`, the range has no end.
pub(crate) type KeyRange = (Bytes, Option<Bytes>);

/// Ranges of keys that are being removed from a tree.
#[derive(Debug)]
pub(crate) struct KeyRemoval {
    /// The ranges, ascending. They neither overlap nor touch each other.
    ranges: Vec<KeyRange>,
    /// Sequence number of the last write batch that the removal covers.
    sequence: u64,
    /// Id of the first SST that was written after the removal had begun. From this one on, SSTs contain nothing that
    /// the removal covers.
    first_new_file: u64,
}

impl LsmStore {
    /// Begins to remove everything that a tree stores now for keys with `from <= key < to`, in each of these ranges.
    /// Without `to`, a range has no end. What is written after this call is kept.
    ///
    /// After it has determined what the tree stores, this function calls `confirm`. If the result is false, it removes
    /// nothing and returns false. So the caller can make sure that no data has arrived that must be kept.
    ///
    /// [`LsmStore::run_maintenance`] does the work. Until [`LsmStore::is_removing_keys`] returns false, readers may or
    /// may not find some of the removed data. Snapshots lose it too. If the process ends before, the tree may still
    /// contain some of this data, and the call must be repeated.
    pub fn remove_keys(
        &self,
        tree: TreeId,
        ranges: Vec<(Bytes, Option<Bytes>)>,
        confirm: impl FnOnce() -> bool,
    ) -> bool {
        let inner = &self.inner;
        // Held until the end, so that nothing is removed before `confirm` has returned.
        let mut maintenance = inner.maintenance();
        let sequence = {
            let _writer = inner.writer.lock();
            inner.freeze(vec![tree]);
            inner.snapshots.visible_sequence()
        };
        if !confirm() {
            return false;
        }
        maintenance.abandon_jobs(inner, tree);
        #[cfg(test)]
        if inner.settings.injected_bug == Some(super::settings::InjectedBug::OnlyDamagedSstDropped) {
            let runs = inner.state().trees[&tree].super_version.runs.clone();
            let damaged = runs.iter().flat_map(|run| &run.files).filter(|sst| sst.lost_keys.lock().is_some());
            return maintenance.delete_files(inner, tree, damaged.cloned().collect()).is_ok();
        }
        let first_new_file = maintenance.manifest.next_file;
        let removal = KeyRemoval { ranges: joined(ranges), sequence, first_new_file };
        if let Some(tree) = inner.state_mut().trees.get_mut(&tree) {
            // If an SST cannot be read, the tree is not compacted, and the removal would never end. But maintenance may
            // now delete this SST without reading it.
            tree.is_unreadable = false;
            tree.removals.push(Arc::new(removal));
            tree.end_removals(inner.snapshots.visible_sequence());
        }
        true
    }

    /// Returns whether a tree may still contain data that [`LsmStore::remove_keys`] removes.
    pub fn is_removing_keys(&self, tree: TreeId) -> bool {
        self.inner.state().trees.get(&tree).is_some_and(|tree| !tree.removals.is_empty())
    }
}

/// Returns whether two ranges of keys have a key in common. Neither may be empty.
pub(crate) fn overlap(one: (&[u8], Option<&[u8]>), other: (&[u8], Option<&[u8]>)) -> bool {
    other.1.is_none_or(|end| one.0 < end) && one.1.is_none_or(|end| other.0 < end)
}

/// Sorts ranges, and joins those that overlap or touch each other. Leaves out empty ranges.
pub(crate) fn joined(mut ranges: Vec<KeyRange>) -> Vec<KeyRange> {
    ranges.retain(|(from, to)| to.as_ref().is_none_or(|to| from < to));
    ranges.sort_unstable();
    // No capacity is reserved. Most ranges usually touch each other, and a removal may keep the result for hours.
    let mut joined: Vec<KeyRange> = Vec::new();
    for (from, to) in ranges {
        match joined.last_mut().filter(|(_, end)| end.as_ref().is_none_or(|end| from <= *end)) {
            Some((_, end)) => *end = end.take().zip(to).map(|(end, to)| end.max(to)),
            None => joined.push((from, to)),
        }
    }
    joined
}

impl KeyRemoval {
    /// Returns the first range that does not end before `key` or at it.
    fn first_range_after(&self, key: &[u8]) -> Option<&KeyRange> {
        let nth = self.ranges.partition_point(|(_, to)| to.as_deref().is_some_and(|to| to <= key));
        self.ranges.get(nth)
    }

    /// Returns whether the removal covers what the write batch with this sequence number has written to `key`.
    pub(crate) fn covers(&self, key: &[u8], sequence: u64) -> bool {
        sequence <= self.sequence && self.first_range_after(key).is_some_and(|(from, _)| from.as_ref() <= key)
    }

    /// Removes the covered parts of range tombstones. They must come from a single memtable or SST: if tombstones of
    /// several ones were merged before, a later tombstone could already be missing because of an earlier one.
    pub(crate) fn remove_from(&self, range_tombstones: &mut RangeTombstones) {
        if range_tombstones.is_empty() {
            return;
        }
        for border in self.ranges.iter().flat_map(|(from, to)| [Some(from), to.as_ref()]).flatten() {
            range_tombstones.split(border);
        }
        range_tombstones.retain_versions(|from, _, versions| {
            versions.iter().copied().filter(|version| !self.covers(from, version.0)).collect()
        });
    }

    /// Returns the removed range that contains `key`, if the SST is older than the removal. Compactions skip this range.
    pub(crate) fn skipped_range(&self, sst: &SstMeta, key: &[u8]) -> Option<&KeyRange> {
        self.first_range_after(key).filter(|(from, _)| sst.id < self.first_new_file && from.as_ref() <= key)
    }

    /// Returns whether an SST may contain something that the removal covers.
    fn affects(&self, sst: &SstMeta) -> bool {
        let range = self.first_range_after(&sst.from).filter(|_| sst.id < self.first_new_file);
        range.is_some_and(|(from, to)| sst.overlaps(from, to.as_deref()))
    }

    /// Returns whether the removal covers everything that an SST contains.
    fn covers_all_of(&self, sst: &SstMeta) -> bool {
        let range = self.first_range_after(&sst.from).filter(|_| sst.id < self.first_new_file);
        range.is_some_and(|(from, to)| {
            *from <= sst.from && to.as_ref().is_none_or(|to| sst.to.as_ref().is_some_and(|end| end <= to))
        })
    }

    /// Returns whether memtables and SSTs contain nothing more that the removal covers.
    pub(crate) fn has_ended(&self, super_version: &SuperVersion) -> bool {
        // The active memtable is newer than the removal.
        let has_memtables =
            super_version.frozen().iter().any(|memtable| memtable.last_sequence() <= self.sequence);
        let mut files = super_version.runs.iter().flat_map(|run| &run.files);
        !has_memtables && !files.any(|file| self.affects(&file.meta))
    }
}

impl Inner {
    /// Returns the SSTs of a tree that can be deleted, because removals cover everything in them. Returns `None` if
    /// there are no such SSTs.
    pub(crate) fn find_removed_files(&self) -> Option<(TreeId, Vec<Arc<SstReader>>)> {
        let state = self.state();
        state.trees.iter().filter(|(_, tree)| !tree.removals.is_empty()).find_map(|(id, tree)| {
            let is_removed = |file: &&Arc<SstReader>| {
                tree.removals.iter().any(|removal| removal.covers_all_of(&file.meta))
            };
            let files = tree.super_version.runs.iter().flat_map(|run| &run.files);
            let removed: Vec<Arc<SstReader>> = files.filter(is_removed).cloned().collect();
            (!removed.is_empty()).then_some((*id, removed))
        })
    }

    /// Chooses a compaction that leaves out removed keys.
    pub(crate) fn choose_removal(&self) -> Option<CompactionChoice> {
        let state = self.state();
        state.trees.iter().filter(|(_, tree)| !tree.is_unreadable).find_map(|(id, tree)| {
            let pick = pick_removal(&tree.super_version.runs, &tree.removals)?;
            let super_version = tree.super_version.clone();
            Some(CompactionChoice { tree: *id, super_version, pick, moves: false })
        })
    }
}

/// Returns a compaction that rewrites an SST without removed keys, on the same level.
fn pick_removal(runs: &[SortedRun], removals: &[Arc<KeyRemoval>]) -> Option<CompactionPick> {
    if removals.is_empty() {
        return None;
    }
    let is_affected = |file: &&Arc<SstReader>| removals.iter().any(|removal| removal.affects(&file.meta));
    runs.iter().find_map(|run| {
        let file = run.files.iter().find(is_affected)?;
        // Rewriting one SST of a larger run in level 0 would split this run into two.
        let files = if run.level == 0 { run.files.clone() } else { vec![file.clone()] };
        Some(CompactionPick { inputs: vec![files], level: run.level, is_short_lived: false })
    })
}

#[cfg(test)]
mod tests {
    use core_types::MIN_TIMESTAMP;
    use proptest::prelude::*;

    use super::*;
    use crate::tree::sst_reader::DroppableStats;

    /// Last sequence number that the removal covers, and also the id of the first SST that is newer than the removal.
    const LAST: u64 = 4;

    fn key(key: u8) -> Bytes {
        Bytes::copy_from_slice(&[key])
    }

    fn sst(id: u64, from: u8, to: Option<u8>) -> SstMeta {
        SstMeta {
            id,
            tree: TreeId(1),
            bytes: 1,
            entries: 1,
            min_timestamp: 0,
            from: key(from),
            to: to.map(key),
            has_range_tombstones: false,
            droppable: DroppableStats::NONE,
        }
    }

    proptest! {
        #[test]
        fn a_removal_covers_earlier_data_in_its_ranges(
            ranges in prop::collection::vec((0u8..20, prop::option::weighted(0.9, 0u8..20)), 0..6),
            tombstones in prop::collection::vec((0u8..20, prop::option::of(0u8..20), 0i64..8), 0..8),
            (from, to) in (0u8..20, prop::option::of(1u8..20)),
        ) {
            let is_removed = |key: u8| ranges.iter().any(|(from, to)| *from <= key && to.is_none_or(|to| key < to));
            let bounds = ranges.iter().map(|(from, to)| (key(*from), to.map(key))).collect();
            let removal = KeyRemoval { ranges: joined(bounds), sequence: LAST, first_new_file: LAST };
            // A memtable or an SST contains either earlier or later tombstones.
            let [earlier, later] = [LAST, LAST + 1].map(|sequence| {
                let mut built = RangeTombstones::default();
                for (from, to, timestamp) in &tombstones {
                    let to = to.as_ref().map(std::slice::from_ref);
                    built.add(&[*from], to, (sequence, (*timestamp).into()));
                }
                let mut clipped = built.clone();
                removal.remove_from(&mut clipped);
                (built, clipped)
            });
            for key in 0..24 {
                prop_assert_eq!(removal.covers(&[key], LAST), is_removed(key));
                prop_assert!(!removal.covers(&[key], LAST + 1));
                let deleted_at = |tombstones: &RangeTombstones| tombstones.deleted_at(&[key], u64::MAX);
                let expected = if is_removed(key) { MIN_TIMESTAMP } else { deleted_at(&earlier.0) };
                prop_assert_eq!(deleted_at(&earlier.1), expected);
                prop_assert_eq!(deleted_at(&later.1), deleted_at(&later.0));
            }
            let to = to.map(|width| from + width);
            let mut keys = from..to.unwrap_or(40);
            let old = sst(LAST - 1, from, to);
            prop_assert_eq!(removal.affects(&old), keys.clone().any(is_removed));
            prop_assert_eq!(removal.covers_all_of(&old), keys.all(is_removed));
            let new = sst(LAST, from, to);
            prop_assert!(!removal.affects(&new) && !removal.covers_all_of(&new));
        }
    }
}
