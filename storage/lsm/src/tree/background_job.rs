//! [`BackgroundJob`] runs a flush or a compaction in steps.
//!
//! Flushes and compactions visit the keys of their inputs in order, merge the values of each key as a reader would, and
//! write new SSTs. These jobs remove five kinds of data:
//!
//! - **Several values of a key** are merged into one if no snapshot lies between them. The sequence numbers after one
//!   snapshot, up to and including the next, form a *stripe*. Each stripe keeps one value. Readers without a snapshot
//!   read at the end of the last stripe, because all inputs were visible before the job started.
//! - **A value under a range deletion** is removed if every reader that sees the value also sees the deletion.
//! - **A tombstone** is removed when it no longer hides anything. This requires that all other SSTs and memtables that
//!   may contain the key have only newer values, that only newer values will be written (see [`GcHorizon`]), and that
//!   no snapshot keeps a second value of the key.
//! - **A range tombstone** is removed under the same conditions, which must hold for its whole range.
//! - **Data that [`remove_keys`](super::LsmStore::remove_keys) removes** is left out before anything is merged.

use std::{borrow::Cow, sync::Arc};

use bytes::Bytes;
use core_types::DecodeError;
use runtime::Disk;

use super::{
    GcHorizon, TreeError, TreeId,
    block_codec::Compression,
    file_ends::FileEnds,
    format::{MAX_MERGED, file_name},
    iterator::{MergingIterator, apply_deletion, merge_versions},
    key_removal::{KeyRemoval, overlap},
    memtable::VersionList,
    merge_operator::MergeOperator,
    range_tombstones::{RangeTombstones, TombstoneVersion},
    settings::TreeSettings,
    sst_builder::{SstBuilder, successor},
    sst_reader::{SstMeta, SstReader, damage},
};

/// Inputs of a job, which its output replaces.
#[derive(Debug)]
pub(crate) enum ReplacedInputs {
    /// The oldest frozen memtables of the tree.
    Memtables {
        /// Number of memtables.
        count: usize,
        /// Highest LSN in these memtables. After the flush, SSTs contain all changes of the tree up to this LSN.
        up_to: u64,
        /// Highest sequence number in these memtables.
        sequence: u64,
    },
    /// SSTs of the tree.
    Files(Vec<Arc<SstReader>>),
}

/// Error of a job. The variant says whether the job failed to read its inputs or to write its output.
#[derive(Debug)]
pub(crate) enum JobError {
    Read(TreeError),
    Write(TreeError),
}

/// Maximum size of a merged value, in bytes.
const MOST_FOLDED: usize = if cfg!(test) { 150 } else { MAX_MERGED };

/// Key range (from, to) and lowest timestamp of an SST or memtable that is not an input of the job.
pub(crate) type OverlappingSource = (Bytes, Option<Bytes>, i64);

/// Describes the inputs and the output of a job.
pub(crate) struct JobPlan {
    pub(crate) tree: TreeId,
    pub(crate) merge_operator: Arc<dyn MergeOperator>,
    pub(crate) replaced_inputs: ReplacedInputs,
    pub(crate) level: u8,
    /// True if the output will soon be merged again. The output is then not compressed.
    pub(crate) is_short_lived: bool,
    pub(crate) file_ends: FileEnds,
    pub(crate) sources: MergingIterator,
    /// Range tombstones of the inputs, without the parts that `removals` cover.
    pub(crate) range_tombstones: RangeTombstones,
    /// Sequence numbers of snapshots, ascending.
    pub(crate) snapshots: Vec<u64>,
    /// Other SSTs and memtables of the tree. Tombstones must be kept as long as they hide data in these sources.
    pub(crate) overlapping: Vec<OverlappingSource>,
    /// GC horizon, which limits what is purged. With `None`, nothing is purged.
    pub(crate) horizon: Option<GcHorizon>,
    /// Removals of keys in this tree.
    pub(crate) removals: Vec<Arc<KeyRemoval>>,
}

/// A flush or compaction in progress.
pub(crate) struct BackgroundJob {
    disk: Disk,
    settings: Arc<TreeSettings>,
    pub(crate) plan: JobPlan,
    /// Range tombstones that go into the new SSTs.
    kept: RangeTombstones,
    /// First key of the range that the current SST covers.
    lower: Bytes,
    builder: Option<SstBuilder>,
    /// Finished SSTs. The contents of these files are synced, but their directory entries may not be.
    pub(crate) done: Vec<SstMeta>,
    /// True if the job may have removed data, so that its output is not just a copy of its inputs.
    pub(crate) has_removed: bool,
}

impl BackgroundJob {
    pub(crate) fn new(plan: JobPlan, disk: Disk, mut settings: Arc<TreeSettings>) -> BackgroundJob {
        if plan.is_short_lived {
            // In a measurement, compressing data that is soon merged again took a quarter of an insert's processor
            // time.
            Arc::make_mut(&mut settings).compression = Compression::None;
        }
        let kept = RangeTombstones::default();
        let lower = Bytes::new();
        let has_removed = !(plan.range_tombstones.is_empty() && plan.removals.is_empty());
        let mut job =
            BackgroundJob { has_removed, disk, settings, kept, plan, lower, builder: None, done: Vec::new() };
        job.kept = job.kept_ranges();
        job
    }

    /// Processes about `budget_bytes` of keys and values. Returns true when the job is finished.
    pub(crate) fn step(&mut self, next_file: &mut u64, budget_bytes: u64) -> Result<bool, JobError> {
        // The iterator is taken out of the plan during this step, because `walk` borrows the current key and its values
        // from it.
        let mut sources = std::mem::take(&mut self.plan.sources);
        let done = self.walk(&mut sources, next_file, budget_bytes);
        self.plan.sources = sources;
        done
    }

    fn walk(
        &mut self,
        sources: &mut MergingIterator,
        next_file: &mut u64,
        budget_bytes: u64,
    ) -> Result<bool, JobError> {
        let mut spent = 0;
        while spent < budget_bytes {
            if !sources.next().map_err(JobError::Read)? {
                self.end_file(next_file, None).map_err(JobError::Write)?;
                return Ok(true);
            }
            let (key, versions) = sources.at();
            let size = |versions: &VersionList| {
                versions.iter().map(|version| (key.len() + version.1.len() + 16) as u64).sum::<u64>()
            };
            let read_bytes = size(versions);
            spent += read_bytes;
            for removal in &self.plan.removals {
                versions.retain(|version| !removal.covers(key, version.0));
            }
            if self.plan.file_ends.ends_before(self.builder.as_ref(), key)
                || self.builder.as_ref().is_some_and(|builder| builder.bytes() >= self.settings.file_bytes)
            {
                self.end_file(next_file, Some(key)).map_err(JobError::Write)?;
            }
            self.merge_key(key, versions).map_err(|error| JobError::Read(self.malformed(error)))?;
            self.has_removed |= size(versions) != read_bytes;
            for (sequence, value) in versions.iter().rev() {
                let builder = self.builder(next_file).map_err(JobError::Write)?;
                builder.add(key, *sequence, value).map_err(JobError::Write)?;
            }
        }
        Ok(false)
    }

    /// Returns the names of all SSTs that the job has started, so that they can be deleted if the job is abandoned.
    pub(crate) fn files(&self) -> Vec<String> {
        let open = self.builder.as_ref().map(SstBuilder::id);
        self.done.iter().map(|file| file.id).chain(open).map(file_name).collect()
    }

    fn malformed(&self, error: DecodeError) -> TreeError {
        let file = match &self.plan.replaced_inputs {
            ReplacedInputs::Files(files) => files.first().map_or(0, |file| file.meta.id),
            ReplacedInputs::Memtables { .. } => 0,
        };
        damage(
            &file_name(file),
            0,
            self.plan.tree,
            &format!("a value in this file, or in a file that is merged with it: {error}"),
        )
    }

    fn builder(&mut self, next_file: &mut u64) -> Result<&mut SstBuilder, TreeError> {
        if self.builder.is_none() {
            let id = *next_file;
            *next_file += 1;
            self.builder = Some(SstBuilder::create(
                &self.disk,
                &self.settings,
                &self.plan.merge_operator,
                self.plan.tree,
                id,
            )?);
        }
        Ok(self.builder.as_mut().expect("the builder was just created"))
    }

    /// Finishes the current SST, whose key range ends before `to`. If there is nothing in this range, no SST is
    /// written.
    fn end_file(&mut self, next_file: &mut u64, to: Option<&[u8]>) -> Result<(), TreeError> {
        let ranges = self.kept.clip(&self.lower, to);
        if self.builder.is_some() || !ranges.is_empty() {
            self.builder(next_file)?;
            let builder = self.builder.take().expect("the builder was just created");
            let name = file_name(builder.id());
            match builder.finish(&ranges) {
                Ok(meta) => self.done.push(meta),
                Err(error) => {
                    // The incomplete SST is useless. If the file cannot be deleted here, opening the store deletes it.
                    let _ = self.disk.remove(&name);
                    return Err(error);
                }
            }
        }
        if let Some(to) = to {
            self.lower = Bytes::copy_from_slice(to);
        }
        Ok(())
    }

    /// Returns the last sequence number of the stripe that contains `sequence`. A stripe consists of the sequence
    /// numbers after one snapshot, up to and including the next snapshot.
    fn stripe(&self, sequence: u64) -> u64 {
        let snapshots = &self.plan.snapshots;
        snapshots.get(snapshots.partition_point(|&snapshot| snapshot < sequence)).copied().unwrap_or(u64::MAX)
    }

    /// Merges or removes values of a key, so that only the necessary values remain. `version_list` is ordered from
    /// oldest to newest. This function is fast in the common case: one value, no range deletion, and nothing to purge.
    fn merge_key(&self, key: &[u8], version_list: &mut VersionList) -> Result<(), DecodeError> {
        if version_list.len() > 1 {
            *version_list = self.merge_stripes(version_list)?;
        }
        if !self.plan.range_tombstones.is_empty() {
            let mut kept = 0;
            for nth in 0..version_list.len() {
                let (sequence, value) = std::mem::take(&mut version_list[nth]);
                let deleted_at = self.plan.range_tombstones.deleted_at(key, self.stripe(sequence));
                if let Some(left) = apply_deletion(self.plan.merge_operator.as_ref(), value, deleted_at)? {
                    version_list[kept] = (sequence, left);
                    kept += 1;
                }
            }
            version_list.truncate(kept);
        }
        // Most values have nothing to purge, and need no search for overlapping data.
        if let (Some(horizon), [(_, value)]) = (self.plan.horizon, &mut version_list[..])
            && self.purged(horizon, value)?.is_none_or(|left| left.len() != value.len())
        {
            let before = self.purge_before(horizon, key, Some(&successor(key)));
            match self.purged(GcHorizon { before, ..horizon }, value)? {
                Some(left) if left.len() == value.len() => {}
                Some(left) => *value = left.into_owned().into(),
                None => version_list.clear(),
            }
        }
        Ok(())
    }

    /// Merges values of a key if no snapshot lies between them. If the merged value would be too large for an SST, the
    /// values stay separate, and readers merge them.
    fn merge_stripes(&self, version_list: &VersionList) -> Result<VersionList, DecodeError> {
        let mut merged = VersionList::new();
        for group in version_list.chunk_by(|a, b| self.stripe(a.0) == self.stripe(b.0)) {
            let bytes: usize = group.iter().map(|version| version.1.len()).sum();
            if bytes > MOST_FOLDED && !self.plan.merge_operator.newest_replaces_all() {
                merged.extend(group.iter().cloned());
                continue;
            }
            let sequence = group.last().expect("a group is not empty").0;
            let values = group.iter().map(|version| version.1.clone());
            #[cfg(test)]
            let values = self.maybe_swapped(values.collect()).into_iter();
            let value =
                merge_versions(self.plan.merge_operator.as_ref(), values)?.expect("a group is not empty");
            merged.push((sequence, value));
        }
        Ok(merged)
    }

    /// Returns `value` without the tombstones and expired cells that `horizon` allows to purge, or `None` if nothing is left.
    fn purged<'v>(&self, horizon: GcHorizon, value: &'v [u8]) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        #[cfg(test)]
        let horizon = GcHorizon { before: self.apply_injected_bug(horizon.before, value)?, ..horizon };
        self.plan.merge_operator.purge(value, horizon)
    }

    #[cfg(test)]
    fn maybe_swapped(&self, mut values: Vec<Bytes>) -> Vec<Bytes> {
        if core_types::is_injected!(self.settings.injected_bug, super::settings::InjectedBug::MergeSwapped) {
            values.reverse();
        }
        values
    }

    #[cfg(test)]
    fn apply_injected_bug(&self, before: i64, value: &[u8]) -> Result<i64, DecodeError> {
        use super::settings::InjectedBug;
        let expires = self.plan.merge_operator.purge(value, GcHorizon::by_timestamp(i64::MAX, 0))?.is_some();
        let bug = if expires { InjectedBug::ExpiredDropped } else { InjectedBug::TombstoneDroppedEarly };
        Ok(if core_types::is_injected!(self.settings.injected_bug, active if active == bug) {
            i64::MAX
        } else {
            before
        })
    }

    /// Returns the timestamp before which tombstones in `from <= key < to` may be purged. All data in this range
    /// outside the job has this timestamp or a later one, now and in the future.
    fn purge_before(&self, horizon: GcHorizon, from: &[u8], to: Option<&[u8]>) -> i64 {
        let overlaps = |other: &&OverlappingSource| overlap((&other.0, other.1.as_deref()), (from, to));
        let others = self.plan.overlapping.iter().filter(overlaps).map(|other| other.2).min();
        horizon.before.min(others.unwrap_or(i64::MAX))
    }

    /// Returns the range tombstones for the new SSTs. For each range of keys, these are the newest range tombstone and
    /// the last one that each snapshot sees. A range tombstone that no longer hides anything is left out.
    fn kept_ranges(&self) -> RangeTombstones {
        let mut kept = self.plan.range_tombstones.clone();
        kept.retain_versions(|from, to, versions| {
            let stripes = versions.chunk_by(|a, b| self.stripe(a.0) == self.stripe(b.0));
            let mut last: Vec<TombstoneVersion> =
                stripes.filter_map(|stripe| stripe.last().copied()).collect();
            if let (Some(horizon), Some(&(sequence, time))) = (self.plan.horizon, last.first()) {
                let seen_by_all = self.plan.snapshots.first().is_none_or(|&snapshot| sequence <= snapshot);
                let horizon = GcHorizon { before: self.purge_before(horizon, from, to), ..horizon };
                if seen_by_all && horizon.allows(time.timestamp, time.died_at_seconds) {
                    last.remove(0);
                }
            }
            last
        });
        #[cfg(test)]
        if matches!(self.plan.replaced_inputs, ReplacedInputs::Files(_))
            && core_types::is_injected!(self.settings.injected_bug, super::settings::InjectedBug::RangesLost)
        {
            return RangeTombstones::default();
        }
        kept
    }
}
