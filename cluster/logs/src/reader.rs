//! Reads batches of a partition, from memory and from files.

use api::{BatchSelection, FoundBatches};
use bytes::Bytes;
use core_types::{GroupId, ReadTier};
use record_batch::RecordBatchHeader;
use runtime::DiskError;

use crate::{context::LogsContext, partition_log::SharedLog, run::Run};

/// The runs that a read needs, as the partition knew them at one moment.
pub(crate) struct ReadPlan {
    selection: BatchSelection,
    /// The result without its batches.
    found: FoundBatches,
    runs: Vec<Run>,
}

impl ReadPlan {
    pub(crate) fn new(log: &SharedLog, selection: BatchSelection) -> ReadPlan {
        let log = log.lock();
        let state = &log.state;
        let runs = log.select(selection);
        let aborted = match (selection, runs.last()) {
            (BatchSelection::From { offset, is_stable: true, .. }, Some(last)) => {
                state.transactions.aborted_within(offset, last.end_offset)
            }
            _ => Vec::new(),
        };
        let found = FoundBatches {
            offsets: state.offsets.clone(),
            stable_end: state.stable_end(),
            aborted,
            ..Default::default()
        };
        ReadPlan { selection, found, runs }
    }

    /// Returns the size of the runs that are in files.
    pub(crate) fn file_bytes(&self) -> usize {
        self.runs.iter().filter(|run| run.file().is_some()).map(|run| run.bytes).sum()
    }

    /// Reads the runs. Fails with [`DiskError::NotFound`] if a file was deleted since the plan was made.
    pub(crate) fn execute(
        self,
        context: &LogsContext,
        group: GroupId,
        tier: ReadTier,
    ) -> Result<FoundBatches, DiskError> {
        let mut found = self.found;
        let is_stable = matches!(self.selection, BatchSelection::From { is_stable: true, .. });
        let end = if is_stable { found.stable_end } else { found.offsets.end };
        for (index, run) in self.runs.iter().enumerate() {
            let mut bytes = match self.selection {
                BatchSelection::From { offset, max_bytes, .. } if index == 0 => {
                    context.read_part(group, run, offset, max_bytes, tier)?
                }
                _ => context.read_run(group, run, tier)?,
            };
            if run.end_offset > end {
                let batches = RecordBatchHeader::split(bytes.clone())
                    .take_while(|(header, _)| header.base_offset < end);
                bytes.truncate(batches.map(|(header, _)| header.length).sum());
            }
            let (piece, end_offset) = match self.selection {
                _ if index > 0 => (bytes, run.end_offset),
                BatchSelection::From { offset, max_bytes, .. } => {
                    cut(bytes, |header| header.end_offset() > offset, max_bytes)
                }
                BatchSelection::AtTime { timestamp, offset } => {
                    cut(bytes, |header| header.end_offset() > offset && header.max_timestamp >= timestamp, 0)
                }
                BatchSelection::Latest => cut(bytes, |header| header.max_timestamp == run.max_timestamp, 0),
            };
            found.pieces.push(piece);
            found.has_more = end_offset < end;
        }
        Ok(found)
    }
}

/// Returns the first batch of a run for which `is_first` is true, and the later ones that fit into `max_bytes`. If there
/// is no such batch, returns the last one. Also returns the offset after the result.
pub(crate) fn cut(
    run: Bytes,
    is_first: impl Fn(&RecordBatchHeader) -> bool,
    max_bytes: usize,
) -> (Bytes, i64) {
    let mut taken = 0..0;
    let mut end_offset = 0;
    let mut has_begun = false;
    while let Some(header) = RecordBatchHeader::parse(&run[taken.end..]) {
        if !has_begun {
            (taken.start, has_begun) = (taken.end, is_first(&header));
        } else if taken.len() + header.length > max_bytes {
            break;
        }
        taken.end += header.length;
        end_offset = header.end_offset();
    }
    // A small part must not keep the whole run in memory.
    let is_small = taken.len() < run.len() / 2;
    (if is_small { Bytes::copy_from_slice(&run[taken]) } else { run.slice(taken) }, end_offset)
}
