//! Reads a whole log without changing it, and reports every fault.
//!
//! Recovery stops at the first fault, because a log with a fault cannot be opened. `verify` continues with the next
//! valid batch of the segment, or with the next segment. Both apply the same rules, so a log without reported faults
//! can be opened. An incomplete write at the end of the log is not a fault.

use std::collections::{BTreeMap, BTreeSet};

use core_types::{Decoder, Lsn, StreamId};
use runtime::{Disk, DiskError};

use crate::{
    LogError,
    control::ControlState,
    format::{self, BatchKind, SEGMENT_HEADER, SegmentHeader, StoredBatch},
    log::segment_name,
    recovery::{read_segment, segment_ids},
};

/// Finding of [`verify`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LogFinding {
    /// Data that was durable is missing or has changed.
    Fault {
        /// Path of the file, relative to the disk's directory.
        file: String,
        /// Offset of the fault in the file, in bytes.
        offset: u64,
        /// Streams that seem to be affected, as far as the damaged bytes can be decoded.
        streams: BTreeSet<StreamId>,
        /// Description of the fault.
        why: String,
    },
    /// Invalid bytes after the last valid batch of a segment. Recovery ignores these bytes, and overwrites them with
    /// zeros if the segment is the last one. Usually, they come from an interrupted write. If the log was not closed
    /// cleanly, damage to the last batch looks the same.
    TornTail {
        /// Path of the file, relative to the disk's directory.
        file: String,
        /// Offset of the first invalid byte.
        offset: u64,
        /// Number of invalid bytes, up to the last byte that is not zero.
        bytes: u64,
    },
    /// Describes a part of the log that could not be checked, and the reason.
    Unchecked(String),
}

/// Statistics of a verification.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogVerifyStats {
    /// Number of segment files.
    pub segments: u64,
    /// Total size of the segment files, in bytes.
    pub bytes: u64,
    /// Number of valid records in each stream, including obsolete ones.
    pub records: BTreeMap<StreamId, u64>,
    /// Number of faults.
    pub faults: u64,
}

/// Reads the log of `disk`, and passes each finding to `report` at once. A disk without a log has no faults. `visit`
/// gets all valid records in order, including obsolete ones.
///
/// # Errors
/// [`LogError::Disk`] if the folder cannot be listed.
pub fn verify(
    disk: &Disk,
    visit: &mut dyn FnMut(StreamId, &[u8]),
    report: &mut dyn FnMut(LogFinding),
) -> Result<LogVerifyStats, LogError> {
    let ids = match segment_ids(disk) {
        Err(LogError::Disk(DiskError::NotFound { .. })) => return Ok(LogVerifyStats::default()),
        ids => ids?,
    };
    let mut segment_verifier = SegmentVerifier {
        visit,
        report,
        verified: LogVerifyStats::default(),
        log_id: None,
        control: ControlState::default(),
        is_control_uncertain: false,
        segments: BTreeMap::new(),
    };
    let mut bytes = Vec::new();
    for &id in &ids {
        segment_verifier.segment(disk, id, &mut bytes);
    }
    segment_verifier.check_sequence(&ids);
    Ok(segment_verifier.verified)
}

/// State of the verification.
struct SegmentVerifier<'a> {
    visit: &'a mut dyn FnMut(StreamId, &[u8]),
    report: &'a mut dyn FnMut(LogFinding),
    verified: LogVerifyStats,
    /// Log id of the first segment with a valid header.
    log_id: Option<u64>,
    /// Metadata in the last valid control batch.
    control: ControlState,
    /// `true` if `control` may be outdated, because damaged bytes may have contained a newer control batch.
    is_control_uncertain: bool,
    /// Segments with valid headers.
    segments: BTreeMap<u64, SegmentBounds>,
}

/// Data for checking that segments continue each other.
struct SegmentBounds {
    /// Checksum of the last batch before the segment, according to its header.
    previous: u64,
    /// Checksum of the segment's last batch, except next-segment batches.
    chain: u64,
    /// End offset of the valid part.
    end: u64,
    /// Reason why there is no valid batch at `end`; `None` if the rest of the segment consists of zeros.
    tail_error: Option<&'static str>,
    linked: bool,
}

impl SegmentVerifier<'_> {
    fn fault(&mut self, file: &str, offset: u64, streams: BTreeSet<StreamId>, why: impl Into<String>) {
        self.verified.faults += 1;
        (self.report)(LogFinding::Fault { file: file.to_owned(), offset, streams, why: why.into() });
    }

    fn plain_fault(&mut self, file: &str, offset: u64, why: impl Into<String>) {
        self.fault(file, offset, BTreeSet::new(), why);
    }

    /// Reads one segment with all its batches.
    fn segment(&mut self, disk: &Disk, id: u64, bytes: &mut Vec<u8>) {
        let name = segment_name(id);
        self.verified.segments += 1;
        self.verified.bytes += disk.open(&name).and_then(|file| file.len()).unwrap_or(0);
        let header = match read_segment(disk, id, bytes) {
            Ok(header) => header,
            Err(error) => {
                let (offset, why) = match error {
                    LogError::Corrupt { offset, why, .. } => (offset, why),
                    other => (0, other.to_string()),
                };
                self.plain_fault(&name, offset, why);
                (self.report)(LogFinding::Unchecked(format!(
                    "the records of {name}, because its header cannot be read"
                )));
                self.is_control_uncertain = true;
                return;
            }
        };
        if *self.log_id.get_or_insert(header.log_id) != header.log_id {
            self.plain_fault(&name, 16, "the segment belongs to another log");
        }
        let bounds = self.batches(&name, header, bytes);
        if bounds.end == SEGMENT_HEADER as u64 {
            // The first batch was synced before the segment got its name, so it cannot be torn by a power cut.
            self.plain_fault(&name, bounds.end, bounds.tail_error.unwrap_or("the first batch is missing"));
            self.is_control_uncertain = true;
        } else if bounds.tail_error.is_some() {
            let rest = &bytes[bounds.end as usize..];
            let used = rest.iter().rposition(|&byte| byte != 0).map_or(0, |at| at as u64 + 1);
            (self.report)(LogFinding::TornTail { file: name, offset: bounds.end, bytes: used });
        }
        self.segments.insert(id, bounds);
    }

    /// Reads the batches of one segment. After damaged bytes, continues with the next valid batch.
    fn batches(&mut self, name: &str, header: SegmentHeader, bytes: &[u8]) -> SegmentBounds {
        let previous = header.previous;
        let chain = header.previous;
        let end = SEGMENT_HEADER as u64;
        let mut segment_bounds = SegmentBounds { previous, chain, end, tail_error: None, linked: false };
        let mut next = header.first;
        // `false` after damaged bytes, with which the next batch cannot be compared.
        let mut is_valid_before = true;
        loop {
            let at = segment_bounds.end as usize;
            let why = match format::read_batch(bytes, at, header.log_id, header.segment) {
                Ok(batch) => {
                    self.batch(
                        name,
                        &batch,
                        is_valid_before.then_some((segment_bounds.chain, next)),
                        segment_bounds.linked,
                    );
                    next = Lsn(batch.header.first.0 + u64::from(batch.header.records));
                    segment_bounds.end = batch.end();
                    if batch.header.kind == BatchKind::NextSegment {
                        // A next-segment batch contains the checksum of the batch before it, even if that batch is
                        // damaged.
                        (segment_bounds.linked, segment_bounds.chain) = (true, batch.header.previous);
                    } else {
                        segment_bounds.chain = batch.checksum;
                    }
                    is_valid_before = true;
                    continue;
                }
                Err(why) => why,
            };
            let Some(later) = format::find_batch(bytes, at + 1, header.log_id, header.segment) else {
                segment_bounds.tail_error = (!format::is_zero(&bytes[at..])).then_some(why);
                return segment_bounds;
            };
            let streams = format::claimed_streams(&bytes[at..later]);
            self.fault(
                name,
                segment_bounds.end,
                streams,
                format!("{why}; a valid batch follows at byte {later}"),
            );
            self.is_control_uncertain = true;
            is_valid_before = false;
            segment_bounds.end = later as u64;
        }
    }

    /// Checks the position and the content of a batch that has a valid checksum. `expected` is the checksum of the
    /// previous batch and the LSN after it, if they are known. `ended` is `true` after a next-segment batch.
    fn batch(&mut self, name: &str, batch: &StoredBatch<'_>, expected: Option<(u64, Lsn)>, ended: bool) {
        let at = batch.header.offset;
        if ended {
            self.plain_fault(name, at, "a batch after the end of the segment");
        }
        if expected.is_some_and(|expected| expected != (batch.header.previous, batch.header.first)) {
            self.plain_fault(name, at, "the batch does not follow the one before it");
        }
        match batch.header.kind {
            BatchKind::Data => {
                let mut reader = Decoder::new(batch.body);
                let mut missing = batch.header.records;
                while missing > 0
                    && let Ok((stream, payload)) = format::take_record(&mut reader)
                {
                    (self.visit)(stream, payload);
                    *self.verified.records.entry(stream).or_default() += 1;
                    missing -= 1;
                }
                if missing > 0 || !reader.is_empty() {
                    let streams = format::claimed_streams_of(batch.body);
                    self.fault(name, at, streams, "the batch's records are malformed");
                }
            }
            BatchKind::Control => match ControlState::decode(batch.body) {
                Ok(control) => (self.control, self.is_control_uncertain) = (control, false),
                Err(error) => {
                    self.plain_fault(name, at, error.to_string());
                    self.is_control_uncertain = true;
                }
            },
            BatchKind::CleanShutdown | BatchKind::NextSegment => {}
        }
    }

    /// Checks that each segment continues the previous one. Reports segments that are missing without having been
    /// removed on purpose. This includes the segment after the last existing one.
    fn check_sequence(&mut self, ids: &[u64]) {
        let segments = std::mem::take(&mut self.segments);
        let mut expected = 1;
        for &id in ids {
            self.report_missing_segments(expected, id);
            let before = segments.get(&(expected.saturating_sub(1)));
            // `end` is the checksum with which the segment `before` must end. The header of the segment after `before`
            // contains this checksum. If that segment was removed, the control batch contains it.
            let end = if expected == id {
                segments.get(&id).map(|bounds| bounds.previous)
            } else {
                let range = self.control.dropped(expected).filter(|(from, _)| *from == expected);
                range.map(|(_, range)| range.before).filter(|_| !self.is_control_uncertain)
            };
            if let (Some(before), Some(end)) = (before, end)
                && before.chain != end
            {
                let why = before.tail_error.unwrap_or("batches are missing");
                self.plain_fault(&segment_name(expected - 1), before.end, why);
            }
            expected = id.saturating_add(1);
        }
        if let Some(last) = ids.last().and_then(|id| segments.get(id))
            && last.linked
        {
            let why = "the segment is missing, but the previous one continues in it";
            self.plain_fault(&segment_name(expected), 0, why);
        }
        if let Some(&last) = ids.last().filter(|id| self.control.dropped(**id).is_some()) {
            self.plain_fault(&segment_name(last), 0, "the last segment is listed as removed");
        }
    }

    /// Reports the segments from `from` up to, but not including, `to`, unless they were removed on purpose.
    fn report_missing_segments(&mut self, from: u64, to: u64) {
        let mut lost = (from..to).filter(|&id| self.control.dropped(id).is_none());
        let Some(first) = lost.next() else { return };
        let last = lost.next_back().unwrap_or(first);
        if self.is_control_uncertain {
            let first = segment_name(first);
            let last = segment_name(last);
            (self.report)(LogFinding::Unchecked(format!(
                "whether {first} to {last} were lost or removed on purpose, because the list of removed segments may be \
                 damaged"
            )));
        } else {
            let why = if first == last {
                "the segment is missing".to_owned()
            } else {
                format!("the segment is missing, and more up to {}", segment_name(last))
            };
            self.plain_fault(&segment_name(first), 0, why);
        }
    }
}
