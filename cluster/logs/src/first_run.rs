//! Erases the removed records in the first run of a partition, when a round of erasure copies this run.
//!
//! The run keeps its offsets and gets a gap, as after a compaction. So a pass in progress can still replace it.

use core_types::ReadTier;
use record_batch::{
    RecordBatchHeader,
    records::{self, Filtered},
};
use runtime::Disk;

use crate::{batch_file, message, run::Run};

/// Returns `run` without its records before the offset `start`, in memory. Returns `None` if the run cannot be read.
///
/// The batch with `start` stays whole if its records are not valid, or if the rest would exceed `max_batch_bytes`.
pub(crate) fn cut(disk: &Disk, run: &Run, start: i64, max_batch_bytes: usize) -> Option<Run> {
    let batches = RecordBatchHeader::split(batch_file::read_run(disk, run, ReadTier::Disk).ok()?);
    let mut kept: Vec<u8> = Vec::new();
    for (header, batch) in batches.filter(|(header, _)| header.end_offset() > start) {
        let filtered = match header.base_offset < start {
            true => records::open(&header, &batch)
                .and_then(|opened| records::filter(&header, &opened, |record| record.offset >= start)),
            false => Ok(Filtered::Unchanged),
        };
        match filtered {
            Ok(Filtered::Changed(changed)) if changed.len() <= max_batch_bytes => kept.extend(changed),
            Ok(Filtered::Removed) => {
                kept.extend(RecordBatchHeader::encode_empty(header.end_offset(), header.leader_epoch))
            }
            _ => kept.extend_from_slice(&batch),
        }
    }
    message::run_of(run.first_offset, run.appended_ms, kept.into()).ok()
}
