//! Opens a log. All segments are checked before any record is passed to the caller.
//!
//! The log is read twice. The first pass checks every batch, and that neither a batch nor a segment is missing. It also
//! finds the last control batch, which lists the trim points and the removed segments. The second pass gives all live
//! records to the caller, in order.
//!
//! A power cut can damage only the last batch, because each batch is written after the sync of the previous one.
//! Recovery therefore distinguishes two cases of an invalid batch:
//! - a *torn tail*, if no valid batch follows. The tail is overwritten with zeros and reported once.
//! - *corruption* otherwise. The log does not open, and nothing on the disk is changed.
//!
//! The bytes read from the last batch may not be on the device. The process may have been killed between a write and
//! its sync, or it may have ended after a failed sync. After a failed sync, the page cache returns bytes that the
//! device does not have. Recovery therefore writes and syncs the last batch once more before [`Log::open`] returns.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use core_types::{Decoder, Error, Lsn, StreamId};
use runtime::{Disk, DiskError, Entropy, File, sync::Mutex};

use crate::{
    Log, LogError, LogSettings, LogStats, RoomGauge,
    control::ControlState,
    format::{self, BatchKind, SEGMENT_HEADER, SegmentHeader, SegmentHeaderError, StoredBatch},
    log::{ActiveSegment, FOLDER, LogMetrics, RESERVE, Segment, SizeLimits, begin_segment, segment_name},
};

/// Receives every live record in order: its LSN, its stream and its payload.
pub type RecordVisitor<'a> = dyn FnMut(Lsn, StreamId, &[u8]) -> Result<(), Error> + 'a;

/// Maximum size of a segment that the settings allow, in bytes.
const MAX_SEGMENT_BYTES: u64 = 1 << 30;

impl Log {
    /// Opens the log of `disk`, or creates it, and passes every live record to `record_visitor`.
    ///
    /// # Errors
    /// [`LogError::Corrupt`], [`LogError::Version`], [`LogError::InvalidSettings`], [`LogError::Visitor`] with the
    /// visitor's error, [`LogError::DiskFull`] if there is no space to create a log, and [`LogError::Disk`]. The disk
    /// may have been changed only after the last two errors.
    pub fn open(
        disk: Disk,
        settings: LogSettings,
        entropy: &Entropy,
        record_visitor: &mut RecordVisitor<'_>,
    ) -> Result<Log, LogError> {
        let limits = SizeLimits::of(&settings)?;
        disk.make_folder(FOLDER)?;
        let ids = segment_ids(&disk)?;
        if ids.is_empty() {
            remove_reserve(&disk)?;
            return create_log(disk, settings, limits, entropy);
        }
        let segment_scan = SegmentScan::of(&disk, &ids)?;
        if segment_scan.control.encode().len() as u64 > limits.control_bytes {
            let why = "segment_bytes is too small for the trim points of this log; use its previous value";
            return Err(LogError::InvalidSettings(why.to_owned()));
        }
        let segments = segment_scan.replay(&disk, record_visitor)?;
        let file = segment_scan.repair_tail(&disk)?;
        remove_reserve(&disk)?;
        let (id, last) = segment_scan.last();
        let bytes = last.header.segment_bytes;
        let end = last.end;
        let active = ActiveSegment::new(id, file, bytes, end);
        let dropped: BTreeSet<u64> =
            ids.iter().copied().filter(|&id| segment_scan.control.dropped(id).is_some()).collect();
        let mut log = Log {
            disk,
            settings,
            limits,
            log_id: last.header.log_id,
            segment_ids: Arc::new(Mutex::new(segments.keys().copied().collect())),
            segments,
            active,
            reserve: None,
            next: last.next,
            chain: last.chain,
            trims: segment_scan.control.trims.clone(),
            control: segment_scan.control,
            dirty: false,
            failed: None,
            stats: LogStats::default(),
            room: RoomGauge::default(),
            measures_at_bytes: 0,
            log_metrics: LogMetrics::new(),
        };
        log.remove_segments(&dropped);
        log.ensure_reserve();
        Ok(log)
    }
}

/// Passes the records that [`Log::open`] would find to `record_visitor`, and changes nothing.
///
/// # Errors
/// Like [`Log::open`].
pub fn read_records(disk: &Disk, record_visitor: &mut RecordVisitor<'_>) -> Result<(), LogError> {
    SegmentScan::of(disk, &segment_ids(disk)?)?.replay(disk, record_visitor).map(drop)
}

/// Result of the first pass: the state of each segment, and the content of the last control batch.
struct SegmentScan {
    segments: BTreeMap<u64, ScannedSegment>,
    control: ControlState,
}

/// Result of reading one segment up to the end of its last valid batch.
pub(crate) struct ScannedSegment {
    header: SegmentHeader,
    /// Start and end offset of the last valid batch, except next-segment batches.
    last_batch: (u64, u64),
    /// Checksum of the last valid batch, except next-segment batches.
    pub(crate) chain: u64,
    /// LSN after the last record.
    next: Lsn,
    /// `true` if the segment ends with a next-segment batch, so that a next segment must exist.
    pub(crate) linked: bool,
    /// End offset of the valid part.
    pub(crate) end: u64,
    pub(crate) tail_error: Option<&'static str>,
}

pub(crate) fn damaged(file: &str, offset: u64, why: impl Into<String>) -> LogError {
    LogError::Corrupt { file: file.to_owned(), offset, why: why.into() }
}

/// Returns the ids of all existing segments, in order.
pub(crate) fn segment_ids(disk: &Disk) -> Result<Vec<u64>, LogError> {
    let names = disk.list(FOLDER)?;
    let ids = names.iter().filter_map(|name| {
        let id = name.strip_suffix(".seg")?.parse().ok()?;
        (segment_name(id).strip_prefix("log/") == Some(name)).then_some(id)
    });
    let mut ids: Vec<u64> = ids.collect();
    ids.sort_unstable();
    Ok(ids)
}

/// Removes the reserve segment. A reserve never contains records, but may contain an incomplete header.
fn remove_reserve(disk: &Disk) -> Result<(), LogError> {
    match disk.remove(RESERVE) {
        Ok(()) | Err(DiskError::NotFound { .. }) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn create_log(
    disk: Disk,
    settings: LogSettings,
    limits: SizeLimits,
    entropy: &Entropy,
) -> Result<Log, LogError> {
    let id = 1;
    let segment_bytes = settings.segment_bytes;
    let file = disk.create(RESERVE, segment_bytes)?;
    let log_id = entropy.u64();
    let first = Lsn(1);
    let header = SegmentHeader { log_id, segment: id, first, previous: 0, segment_bytes };
    let control = ControlState::default();
    let chain = begin_segment(&file, header, &control)?;
    drop(file);
    disk.rename(RESERVE, &segment_name(id))?;
    disk.sync_folder(FOLDER)?;
    let file = disk.open(&segment_name(id))?;
    let segment = Segment { previous: 0, streams: BTreeMap::new() };
    let end = (SEGMENT_HEADER + format::BATCH_HEADER + control.encode().len()) as u64;
    let mut log = Log {
        disk,
        settings,
        limits,
        log_id,
        segments: BTreeMap::from([(id, segment)]),
        segment_ids: Arc::new(Mutex::new([id].into())),
        active: ActiveSegment::new(id, file, segment_bytes, end),
        reserve: None,
        next: first,
        chain,
        trims: BTreeMap::new(),
        control,
        dirty: false,
        failed: None,
        stats: LogStats::default(),
        room: RoomGauge::default(),
        measures_at_bytes: 0,
        log_metrics: LogMetrics::new(),
    };
    log.ensure_reserve();
    Ok(log)
}

/// Reads the bytes of `file` between two offsets into `bytes`.
fn read_part(file: &File, from: u64, to: u64, bytes: &mut Vec<u8>) -> Result<(), DiskError> {
    bytes.resize((to - from) as usize, 0);
    file.read_at(bytes, from)
}

/// Reads a whole segment into `bytes`, and returns its header.
pub(crate) fn read_segment(disk: &Disk, id: u64, bytes: &mut Vec<u8>) -> Result<SegmentHeader, LogError> {
    read_beginning(disk, id, u64::MAX, bytes)
}

/// Works like [`read_segment`], but reads at most `max_bytes`.
pub(crate) fn read_beginning(
    disk: &Disk,
    id: u64,
    max_bytes: u64,
    bytes: &mut Vec<u8>,
) -> Result<SegmentHeader, LogError> {
    let name = segment_name(id);
    let file = disk.open(&name)?;
    let len = file.len()?;
    if len > MAX_SEGMENT_BYTES {
        return Err(damaged(&name, 0, format!("the file has {len} bytes, which is more than any segment")));
    }
    read_part(&file, 0, len.min(max_bytes), bytes)?;
    let header = SegmentHeader::decode(bytes).map_err(|error| match error {
        SegmentHeaderError::Foreign => damaged(&name, 0, "the file does not begin with a segment header"),
        SegmentHeaderError::Checksum => damaged(&name, 0, "the segment header fails its checksum"),
        SegmentHeaderError::Version(version) => LogError::Version { file: name.clone(), version },
    })?;
    if header.segment != id {
        return Err(damaged(
            &name,
            24,
            format!("the file has the wrong name: it contains segment {}", header.segment),
        ));
    }
    if header.segment_bytes != len {
        return Err(damaged(
            &name,
            len,
            format!("the header says that the segment has {} bytes", header.segment_bytes),
        ));
    }
    Ok(header)
}

/// Reads the batches of one segment, checks each, and passes it to `take`.
pub(crate) fn scan_segment(
    bytes: &[u8],
    header: SegmentHeader,
    take: &mut dyn FnMut(&StoredBatch<'_>) -> Result<(), LogError>,
) -> Result<ScannedSegment, LogError> {
    let name = segment_name(header.segment);
    let end = SEGMENT_HEADER as u64;
    let chain = header.previous;
    let next = header.first;
    let mut scanned =
        ScannedSegment { header, last_batch: (end, end), chain, next, linked: false, end, tail_error: None };
    let why = loop {
        let end = scanned.end;
        let batch = match format::read_batch(bytes, end as usize, header.log_id, header.segment) {
            Ok(batch) => batch,
            Err(why) => break why,
        };
        if scanned.linked {
            return Err(damaged(&name, end, "a batch after the end of the segment"));
        }
        if batch.header.previous != scanned.chain || batch.header.first != scanned.next {
            return Err(damaged(&name, end, "the batch does not follow the one before it"));
        }
        take(&batch)?;
        scanned.end = batch.end();
        scanned.next.0 += u64::from(batch.header.records);
        if batch.header.kind == BatchKind::NextSegment {
            scanned.linked = true;
        } else {
            scanned.chain = batch.checksum;
            scanned.last_batch = (end, scanned.end);
        }
    };
    let end = scanned.end as usize;
    if end == SEGMENT_HEADER {
        // The first batch was synced before the segment got its name, so it cannot be torn by a power cut.
        return Err(damaged(&name, scanned.end, why));
    }
    if !format::is_zero(&bytes[end..]) {
        scanned.tail_error = Some(why);
        if let Some(later) = format::find_batch(bytes, end + 1, header.log_id, header.segment) {
            return Err(damaged(&name, scanned.end, format!("{why}; a valid batch follows at byte {later}")));
        }
    }
    Ok(scanned)
}

impl SegmentScan {
    /// Makes the first pass over all segments.
    fn of(disk: &Disk, ids: &[u64]) -> Result<SegmentScan, LogError> {
        let mut segment_scan = SegmentScan { segments: BTreeMap::new(), control: ControlState::default() };
        let mut bytes = Vec::new();
        for &id in ids {
            let header = read_segment(disk, id, &mut bytes)?;
            let name = segment_name(id);
            if segment_scan.segments.values().any(|scanned| scanned.header.log_id != header.log_id) {
                return Err(damaged(&name, 16, "the segment belongs to another log"));
            }
            let control = &mut segment_scan.control;
            let scanned = scan_segment(&bytes, header, &mut |batch| {
                if batch.header.kind == BatchKind::Control {
                    *control = ControlState::decode(batch.body)
                        .map_err(|error| damaged(&name, batch.header.offset, error.to_string()))?;
                }
                Ok(())
            })?;
            segment_scan.segments.insert(id, scanned);
        }
        segment_scan.check_sequence()?;
        Ok(segment_scan)
    }

    /// Checks that each segment continues the previous one. Fails if a segment is missing without having been removed
    /// on purpose. This includes the segment after the last existing one.
    fn check_sequence(&self) -> Result<(), LogError> {
        let mut before: Option<(u64, &ScannedSegment)> = None;
        for (&id, scanned) in &self.segments {
            let expected = before.map_or(1, |(id, _)| id + 1);
            if let Some(lost) = (expected..id).find(|&id| self.control.dropped(id).is_none()) {
                return Err(damaged(&segment_name(lost), 0, "the segment is missing"));
            }
            // `end` is the checksum with which the segment `before` must end. The header of the segment after `before`
            // contains this checksum. If that segment was removed, the control batch contains it.
            let end = if expected == id {
                Some(scanned.header.previous)
            } else {
                let range = self.control.dropped(expected);
                range.filter(|(from, _)| *from == expected).map(|(_, range)| range.before)
            };
            if let (Some((id, before)), Some(end)) = (before, end)
                && before.chain != end
            {
                let why = before.tail_error.unwrap_or("batches are missing");
                return Err(damaged(&segment_name(id), before.end, why));
            }
            before = Some((id, scanned));
        }
        match before {
            Some((id, last)) if last.linked => Err(damaged(
                &segment_name(id + 1),
                0,
                "the segment is missing, but the previous one continues in it",
            )),
            Some((id, _)) if self.control.dropped(id).is_some() => {
                Err(damaged(&segment_name(id), 0, "the last segment is listed as removed"))
            }
            _ => Ok(()),
        }
    }

    fn last(&self) -> (u64, &ScannedSegment) {
        let (id, scanned) = self.segments.last_key_value().expect("a scan covers at least one segment");
        (*id, scanned)
    }

    /// Makes the second pass, which passes all live records to `record_visitor`.
    fn replay(
        &self,
        disk: &Disk,
        record_visitor: &mut RecordVisitor<'_>,
    ) -> Result<BTreeMap<u64, Segment>, LogError> {
        let mut segments = BTreeMap::new();
        let mut bytes = Vec::new();
        for (&id, scanned) in &self.segments {
            let mut segment = Segment { previous: scanned.header.previous, streams: BTreeMap::new() };
            if self.control.dropped(id).is_none() {
                read_part(&disk.open(&segment_name(id))?, 0, scanned.end, &mut bytes)?;
                scan_segment(&bytes, scanned.header, &mut |batch| {
                    replay_batch(batch, &self.control.trims, &mut segment, record_visitor)
                })?;
            }
            segments.insert(id, segment);
        }
        Ok(segments)
    }

    /// Overwrites a torn tail with zeros. Writes and syncs the last valid batch again, because it may not be durable
    /// yet.
    fn repair_tail(&self, disk: &Disk) -> Result<File, LogError> {
        let (id, last) = self.last();
        let mut bytes = Vec::new();
        let file = disk.open(&segment_name(id))?;
        let (from, to) = last.last_batch;
        read_part(&file, from, to, &mut bytes)?;
        file.write_at(&bytes, from)?;
        if let Some(why) = last.tail_error {
            read_part(&file, last.end, last.header.segment_bytes, &mut bytes)?;
            let used = bytes.iter().rposition(|&byte| byte != 0).map_or(0, |at| at + 1);
            tracing::warn!(
                "{} ends at byte {} with {used} bytes of an incomplete write ({why}), which are removed",
                file.name(),
                last.end,
            );
            for at in (0..used).step_by(ZEROS.len()) {
                file.write_at(&ZEROS[..ZEROS.len().min(used - at)], last.end + at as u64)?;
            }
        }
        file.sync_data()?;
        // The name of a segment can be visible without being durable.
        disk.sync_folder(FOLDER)?;
        Ok(file)
    }
}

static ZEROS: [u8; 64 << 10] = [0; 64 << 10];

fn replay_batch(
    batch: &StoredBatch<'_>,
    trims: &BTreeMap<StreamId, Lsn>,
    segment: &mut Segment,
    record_visitor: &mut RecordVisitor<'_>,
) -> Result<(), LogError> {
    if batch.header.kind != BatchKind::Data {
        return Ok(());
    }
    let malformed = || {
        damaged(&segment_name(batch.header.segment), batch.header.offset, "the batch's records are malformed")
    };
    let mut reader = Decoder::new(batch.body);
    for index in 0..u64::from(batch.header.records) {
        let lsn = Lsn(batch.header.first.0 + index);
        let (stream, payload) = format::take_record(&mut reader).map_err(|_| malformed())?;
        segment.add_record(stream, lsn);
        if trims.get(&stream).is_none_or(|up_to| lsn > *up_to) {
            record_visitor(lsn, stream, payload).map_err(LogError::Visitor)?;
        }
    }
    reader.end("batch").map_err(|_| malformed())
}
