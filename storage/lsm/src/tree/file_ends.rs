//! Chooses the bounds of a state machine's SSTs in level 0, and the SSTs that a compaction there need not rewrite.
//!
//! Each flush has several kinds of records, such as rows and their history. One SST with all kinds would overlap the
//! SSTs of all other flushes. With one SST for each kind, ascending keys overlap nothing. Compactions can then keep
//! such SSTs, and lookups skip them by their bounds.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    settings::TreeSettings,
    sst_builder::SstBuilder,
    sst_reader::{SstReader, overlapping},
};

/// Number of a key's first bytes that name its kind of record.
const KIND_BYTES: usize = 2;
/// An SST counts as large if it has at least [`TreeSettings::file_bytes`] divided by this number.
const LARGE_DIVISOR: u64 = 64;
/// A job writes a separate SST for each kind of record only if its inputs are as large as this many large SSTs.
const MIN_INPUT_FILES: u64 = 4;
/// Maximum number of small SSTs that a job writes in order to separate kinds of records. Each SST costs a sync.
const MAX_SMALL_FILES: usize = 8;

/// Decides where the output SSTs of one job end. The default keeps no input, and ends no SST early.
#[derive(Default)]
pub(crate) struct FileEnds {
    /// The inputs that become a part of the output unchanged, in ascending order.
    pub(crate) kept: Vec<Arc<SstReader>>,
    /// No output spans one of these ascending keys.
    pub(crate) cuts: Vec<Bytes>,
    /// Number of the `cuts` that lie before the job's current key.
    passed: usize,
    /// The size of a large SST, if the job separates kinds.
    large_bytes: Option<u64>,
    small_files: usize,
}

impl FileEnds {
    /// Plans a job whose inputs have `input_bytes`. Takes the SSTs that it keeps out of `runs`.
    pub(crate) fn new(
        runs: &mut [Vec<Arc<SstReader>>],
        input_bytes: u64,
        settings: &TreeSettings,
    ) -> FileEnds {
        let large_bytes = (settings.file_bytes / LARGE_DIVISOR).max(2 * settings.block_bytes as u64);
        let all = runs.to_vec();
        let is_kept = |file: &mut Arc<SstReader>| {
            let overlaps =
                all.iter().map(|run| overlapping(run, &file.meta.from, file.meta.to.as_deref()).len());
            file.meta.bytes >= large_bytes && overlaps.sum::<usize>() == 1
        };
        let mut kept = Vec::from_iter(runs.iter_mut().flat_map(|run| run.extract_if(.., is_kept)));
        kept.sort_by(|a, b| a.meta.from.cmp(&b.meta.from));
        #[cfg(test)]
        if settings.injected_bug == Some(super::settings::InjectedBug::OutputSpansKeptFile)
            && !kept.is_empty()
        {
            return FileEnds { kept, ..FileEnds::default() };
        }
        FileEnds {
            cuts: kept.iter().map(|file| file.meta.from.clone()).collect(),
            kept,
            large_bytes: (input_bytes >= MIN_INPUT_FILES * large_bytes).then_some(large_bytes),
            ..FileEnds::default()
        }
    }

    /// Plans a job that keeps no input, and begins a new SST at each of the `cuts`.
    pub(crate) fn at(cuts: Vec<Bytes>) -> FileEnds {
        FileEnds { cuts, ..FileEnds::default() }
    }

    /// Returns whether the `open` SST must end before the job's next key. No SST may span a kept one.
    pub(crate) fn ends_before(&mut self, open: Option<&SstBuilder>, key: &[u8]) -> bool {
        let passed = self.cuts[self.passed..].iter().take_while(|cut| **cut <= key).count();
        self.passed += passed;
        match open.zip(self.large_bytes) {
            Some((open, large_bytes))
                if passed == 0 && open.last_key().first_chunk::<KIND_BYTES>() != key.first_chunk() =>
            {
                self.small_files += usize::from(open.bytes() < large_bytes);
                open.bytes() >= large_bytes || self.small_files <= MAX_SMALL_FILES
            }
            _ => passed > 0,
        }
    }
}
