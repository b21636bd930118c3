//! The log itself, with one owner and without threads. `recovery` opens the log, and [`crate::LogWriter`] lets many
//! callers append to it.
//!
//! Each batch is written to the *active* segment, with one write and one sync. When the active segment is full, the log
//! continues in the *reserve*, a segment that was preallocated for this purpose. The change takes four steps. Their
//! order ensures that recovery notices every loss of data after a power cut:
//!
//! 1. The segment header and the first control batch are written to the reserve segment and synced.
//! 2. The reserve is renamed to its segment name, and the folder is synced.
//! 3. A batch that says "continues in the next segment" is appended to the old segment and synced. Recovery then
//!    notices if the new segment's file is lost, even if no later segment exists.
//! 4. A new reserve segment is created. If the disk has no space for it, the log can still fill the active segment, and
//!    reports the remaining space ([`Log::available_bytes`]).
//!
//! A segment is removed once all its records are trimmed, even if older segments remain. Before the removal, a control
//! batch that lists the segment is written and synced. A segment that is missing and not listed was therefore lost.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use core_types::{Decoder, Lsn, StreamId};
use metrics::{Counter, Gauge, Histogram};
use runtime::{Clock, Disk, DiskError, File, PageWriter, sync::Mutex};

use crate::{
    DiskRoom, LogError, LogSettings, RoomGauge,
    control::ControlState,
    format::{self, BATCH_HEADER, BatchHeader, BatchKind, SEGMENT_HEADER, SegmentHeader},
};

/// Name of the log's folder in the disk's directory.
pub const FOLDER: &str = "log";
/// Path of the reserve segment.
pub(crate) const RESERVE: &str = "log/reserve";

const HEADER: u64 = BATCH_HEADER as u64;
/// Size from which on a batch gets no zeros in advance, which would double its bytes.
const LARGE_BATCH_BYTES: u64 = 48 << 10;
/// Maximum length of a varint, in bytes.
const MAX_VARINT: u64 = 10;

/// Returns the path of a segment, relative to the disk.
pub fn segment_name(id: u64) -> String {
    format!("{FOLDER}/{id:08}.seg")
}

/// Statistics of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogStats {
    /// Size of all batches appended since the log was opened, in bytes and including their headers.
    pub bytes: u64,
    /// Number of record batches written since the log was opened.
    pub batches: u64,
    /// Current number of segments.
    pub segments: u64,
    /// Id of the oldest segment.
    pub first_segment: u64,
    /// Id of the segment that gets new records.
    pub active_segment: u64,
    /// Length of the part of that segment that has batches, in bytes.
    pub active_bytes: u64,
    /// `true` if space for the next segment is already allocated.
    pub has_reserve: bool,
    /// LSN of the next record.
    pub next_lsn: Lsn,
}

/// The log of a disk.
pub struct Log {
    pub(crate) disk: Disk,
    pub(crate) settings: LogSettings,
    pub(crate) limits: SizeLimits,
    pub(crate) log_id: u64,
    pub(crate) segments: BTreeMap<u64, Segment>,
    /// The ids of `segments`, for other threads. An id leaves this set before its file is removed.
    pub(crate) segment_ids: Arc<Mutex<BTreeSet<u64>>>,
    pub(crate) active: ActiveSegment,
    pub(crate) reserve: Option<File>,
    /// LSN of the next record.
    pub(crate) next: Lsn,
    /// Checksum of the last batch, except next-segment batches.
    pub(crate) chain: u64,
    /// Trim points of all streams. `control` contains only the trim points that must be stored.
    pub(crate) trims: BTreeMap<StreamId, Lsn>,
    /// Metadata in the last control batch.
    pub(crate) control: ControlState,
    /// `true` if something was written since the last sync.
    pub(crate) dirty: bool,
    /// Error after which the log accepts no more operations. All further operations fail with this error.
    pub(crate) failed: Option<String>,
    pub(crate) stats: LogStats,
    pub(crate) room: RoomGauge,
    /// The log measures the free space of the disk again when `stats.bytes` reaches this value.
    pub(crate) measures_at_bytes: u64,
    pub(crate) log_metrics: LogMetrics,
}

/// Metadata of a segment, kept in memory.
pub(crate) struct Segment {
    /// Checksum of the last batch before the segment.
    pub(crate) previous: u64,
    /// First and last LSN of each stream in the segment.
    pub(crate) streams: BTreeMap<StreamId, (Lsn, Lsn)>,
}

/// The segment that is being filled.
pub(crate) struct ActiveSegment {
    pub(crate) id: u64,
    pub(crate) file: File,
    pub(crate) bytes: u64,
    /// Offset of the next batch.
    pub(crate) end: u64,
    /// Offset up to which all bytes of the segment have been written at least once, if only with zeros.
    prewritten: u64,
    writer: PageWriter,
}

impl ActiveSegment {
    pub(crate) fn new(id: u64, file: File, bytes: u64, end: u64) -> ActiveSegment {
        ActiveSegment { id, file, bytes, end, prewritten: end, writer: PageWriter::new(bytes) }
    }

    /// Writes a batch at `end`. If a small batch reaches space that was never written, `prewrite_bytes` zeros follow it.
    fn write(&mut self, header: &[u8], body: &[u8], prewrite_bytes: u64) -> Result<(), DiskError> {
        let end = self.end + (header.len() + body.len()) as u64;
        debug_assert!(end <= self.bytes, "the caller has checked the space");
        if end > self.prewritten && end - self.end < LARGE_BATCH_BYTES {
            let to = (end + prewrite_bytes).min(self.bytes);
            PageWriter::write_zeros(&self.file, end, to - end)?;
            self.prewritten = to;
        }
        self.writer.append(&self.file, &[header, body], self.end)?;
        self.end = end;
        Ok(())
    }
}

/// Size limits that are computed from the settings.
#[derive(Clone, Copy)]
pub(crate) struct SizeLimits {
    /// Maximum length of a control batch's body, in bytes.
    pub(crate) control_bytes: u64,
    /// Number of bytes at the end of a segment that records may not use. They are reserved for a control batch, a
    /// clean-shutdown batch and a next-segment batch. The log can therefore be trimmed even if the disk is full, and
    /// trimming frees space.
    pub(crate) tail_bytes: u64,
    /// Maximum length of a data batch's body, in bytes.
    pub(crate) batch_bytes: u64,
}

/// Metrics that the node exports.
pub(crate) struct LogMetrics {
    fsyncs: Counter,
    /// Duration of each sync of the active segment.
    fsync_seconds: Histogram,
    /// Clock that measures `fsync_seconds`. `None` if the log has no thread.
    pub(crate) clock: Option<Clock>,
    bytes: Counter,
    batch_records: Histogram,
    segments: Gauge,
}

impl SizeLimits {
    pub(crate) fn of(settings: &LogSettings) -> Result<SizeLimits, LogError> {
        if !(1 << 10..=1 << 30).contains(&settings.segment_bytes) {
            return Err(LogError::InvalidSettings("segment_bytes must be 1 KiB to 1 GiB".to_owned()));
        }
        let control_bytes = (settings.segment_bytes / 64).max(128);
        let tail_bytes = control_bytes + 3 * HEADER;
        let start_bytes = SEGMENT_HEADER as u64 + HEADER + control_bytes;
        let batch_bytes = settings.segment_bytes - start_bytes - tail_bytes - HEADER;
        // A record contains the payload, and two varints for its stream and its length.
        let largest = settings.max_record_bytes.saturating_add(2 * MAX_VARINT);
        if settings.max_record_bytes == 0 || largest > batch_bytes {
            return Err(LogError::InvalidSettings(format!(
                "max_record_bytes must be 1 to {}, which is what a segment holds",
                batch_bytes - 2 * MAX_VARINT
            )));
        }
        if settings.queue_bytes < largest + HEADER {
            return Err(LogError::InvalidSettings("queue_bytes must hold the largest record".to_owned()));
        }
        if settings.prewrite_bytes > 32 << 20 {
            return Err(LogError::InvalidSettings("prewrite_bytes must be 0 to 32 MiB".to_owned()));
        }
        if settings.group_commit_wait_us > 10_000 {
            return Err(LogError::InvalidSettings("group_commit_wait_us must be 0 to 10,000".to_owned()));
        }
        Ok(SizeLimits { control_bytes, tail_bytes, batch_bytes })
    }
}

impl LogMetrics {
    /// Registers the metrics. The metrics recorder must therefore be installed before the log is opened.
    pub(crate) fn new() -> LogMetrics {
        LogMetrics {
            fsyncs: metrics::counter!("holdfast_wal_fsyncs_total"),
            fsync_seconds: metrics::histogram!("holdfast_wal_fsync_seconds"),
            clock: None,
            bytes: metrics::counter!("holdfast_wal_bytes_total"),
            batch_records: metrics::histogram!("holdfast_wal_batch_records"),
            segments: metrics::gauge!("holdfast_wal_segments"),
        }
    }
}

impl Segment {
    /// Updates the LSN range of a stream for a new record.
    pub(crate) fn add_record(&mut self, stream: StreamId, lsn: Lsn) {
        debug_assert!(
            self.streams.get(&stream).is_none_or(|(_, last)| *last < lsn),
            "the LSNs of a stream rise"
        );
        self.streams.entry(stream).or_insert((lsn, lsn)).1 = lsn;
    }

    /// Returns whether all records of the segment are trimmed.
    fn is_obsolete(&self, trims: &BTreeMap<StreamId, Lsn>) -> bool {
        self.streams.iter().all(|(stream, (_, last))| trims.get(stream).is_some_and(|up_to| last <= up_to))
    }
}

impl Log {
    /// Number of bytes that a batch takes in addition to its records.
    pub const BATCH_OVERHEAD: u64 = HEADER;

    /// Writes the encoded records `body` as one batch. They are durable after [`Log::sync`]. After a power cut, the log
    /// contains either all of these records or none. Returns the LSN of the first record.
    ///
    /// # Errors
    /// [`LogError::TooLarge`] and [`LogError::DiskFull`] if nothing was written. [`LogError::Fatal`] if the batch may
    /// or may not be on the disk; the log then accepts no more operations.
    pub(crate) fn write(&mut self, body: &[u8], records: u32) -> Result<Lsn, LogError> {
        self.check_usable()?;
        if body.len() as u64 > self.limits.batch_bytes {
            return Err(LogError::TooLarge { bytes: body.len() as u64, limit: self.limits.batch_bytes });
        }
        let mut fits = self.fits(body.len() as u64);
        // Records are encrypted with the newest data key. If the reserve segment has an older key too, the log
        // continues in the segment after it.
        while !fits || self.active.file.is_outdated() {
            let control = self.next_control(&BTreeSet::new());
            match self.rotate(control) {
                // Without space for another segment, the records are encrypted with the old data key.
                Err(LogError::DiskFull) if fits => break,
                rotated => rotated?,
            }
            fits = true;
        }
        let first = self.next;
        self.put(BatchKind::Data, body, records)?;
        let segment =
            self.segments.get_mut(&self.active.id).expect("the active segment is in the list of segments");
        let mut reader = Decoder::new(body);
        for index in 0..u64::from(records) {
            let (stream, _) =
                format::take_record(&mut reader).expect("the batch contains the records that were added");
            segment.add_record(stream, Lsn(first.0 + index));
        }
        debug_assert!(reader.rest().is_empty(), "each record of a batch has an LSN");
        self.next = Lsn(first.0 + u64::from(records));
        self.stats.batches += 1;
        self.log_metrics.batch_records.record(f64::from(records));
        Ok(first)
    }

    /// Syncs the written batches.
    pub(crate) fn sync(&mut self) -> Result<(), LogError> {
        self.check_usable()?;
        if self.dirty {
            self.sync_active()?;
        }
        Ok(())
    }

    /// Marks all records of `stream` up to and including `up_to` as obsolete, and removes the segments that contain
    /// only obsolete records.
    ///
    /// Trimming frees space, but does not delete records reliably. After an unclean stop, an obsolete record may
    /// reappear if its segment also contains a live record. In this case all later records of the same stream reappear
    /// too, so the stream has no gaps.
    ///
    /// # Errors
    /// Only [`LogError::Fatal`]. If the disk is too full to record the removal, a later call removes the segments.
    pub fn trim(&mut self, stream: StreamId, up_to: Lsn) -> Result<(), LogError> {
        self.check_usable()?;
        let up_to = up_to.min(Lsn(self.next.0 - 1));
        let point = self.trims.entry(stream).or_insert(up_to);
        *point = up_to.max(*point);
        self.remove_obsolete()
    }

    /// Begins a new segment if `segment` is the active one, so that trimming can remove it. Does nothing if the disk is full.
    pub(crate) fn end_segment(&mut self, segment: u64) -> Result<(), LogError> {
        self.check_usable()?;
        let has_room =
            self.disk.space().is_ok_and(|space| space.free_bytes > 2 * self.settings.segment_bytes);
        if segment != self.active.id || !has_room {
            return Ok(());
        }
        match self.rotate(self.next_control(&BTreeSet::new())) {
            Err(LogError::DiskFull) => Ok(()),
            rotated => rotated.and_then(|()| self.remove_obsolete()),
        }
    }

    fn remove_obsolete(&mut self) -> Result<(), LogError> {
        let obsolete: BTreeSet<u64> = self
            .segments
            .iter()
            .filter(|(id, segment)| **id != self.active.id && segment.is_obsolete(&self.trims))
            .map(|(id, _)| *id)
            .collect();
        if obsolete.is_empty() {
            return Ok(());
        }
        let control = self.next_control(&obsolete);
        if control == self.control {
            return Ok(());
        }
        match self.write_control(control) {
            Err(LogError::DiskFull) => return Ok(()),
            recorded => recorded?,
        }
        self.remove_segments(&obsolete);
        Ok(())
    }

    /// Closes the log with a clean-shutdown batch. At the next start, damage to the last records can then be
    /// distinguished from an interrupted write.
    pub fn close(mut self) -> Result<(), LogError> {
        self.check_usable()?;
        let control = self.next_control(&BTreeSet::new());
        let recorded = if control == self.control { Ok(()) } else { self.write_control(control.clone()) };
        let closed = recorded.and_then(|()| {
            if self.active.end + 2 * HEADER > self.active.bytes {
                self.rotate(control)?;
            }
            self.put(BatchKind::CleanShutdown, &[], 0)?;
            self.sync_active()
        });
        match closed {
            Err(LogError::DiskFull) => {
                tracing::warn!(
                    "the disk is too full to record the clean shutdown of the log; all records are safe"
                );
                Ok(())
            }
            closed => closed,
        }
    }

    /// Returns the LSN that the next record gets.
    pub fn next_lsn(&self) -> Lsn {
        self.next
    }

    /// Returns the number of bytes for which space on the disk is guaranteed. Each future batch needs space for its
    /// records and [`Log::BATCH_OVERHEAD`]. Creates a reserve segment if there is none and the disk has space again.
    pub fn available_bytes(&mut self) -> u64 {
        self.ensure_reserve();
        match self.reserve {
            Some(_) => self.limits.batch_bytes + HEADER,
            None => self.data_end().saturating_sub(self.active.end),
        }
    }

    /// Measures the room on the disk if that is due. `available_bytes` is the result of [`Log::available_bytes`].
    pub(crate) fn measure_room(&mut self, available_bytes: u64) {
        const MEASUREMENTS_PER_SEGMENT: u64 = 8;
        let segment_bytes = self.settings.segment_bytes;
        let has_reserve = self.reserve.is_some();
        if has_reserve && self.room.get() >= DiskRoom::ForData && self.stats.bytes < self.measures_at_bytes {
            return;
        }

        self.measures_at_bytes = self.stats.bytes + segment_bytes / MEASUREMENTS_PER_SEGMENT;
        self.room.set(self.disk.space().ok(), has_reserve, available_bytes, segment_bytes);
    }

    /// Returns statistics of the log.
    pub fn stats(&self) -> LogStats {
        LogStats {
            segments: self.segments.len() as u64,
            first_segment: self.segments.keys().next().copied().unwrap_or(self.active.id),
            active_segment: self.active.id,
            active_bytes: self.active.end,
            has_reserve: self.reserve.is_some(),
            next_lsn: self.next,
            ..self.stats
        }
    }

    /// Returns whether a data batch with a body of `bytes` fits into the active segment.
    pub(crate) fn fits(&self, bytes: u64) -> bool {
        self.active.end + HEADER + bytes <= self.data_end()
    }

    fn data_end(&self) -> u64 {
        self.active.bytes.saturating_sub(self.limits.tail_bytes)
    }

    fn check_usable(&self) -> Result<(), LogError> {
        match &self.failed {
            Some(why) => Err(LogError::Fatal(why.clone())),
            None => Ok(()),
        }
    }

    /// Makes the log unusable after an error that leaves the state of the disk unknown.
    fn fatal(&mut self, error: &DiskError) -> LogError {
        let why = error.to_string();
        self.failed = Some(why.clone());
        LogError::Fatal(why)
    }

    /// Writes one batch at the end of the active segment. The segment is preallocated, so only a copy-on-write file
    /// system can report a full disk here. The next attempt then overwrites the incomplete batch.
    fn put(&mut self, kind: BatchKind, body: &[u8], records: u32) -> Result<(), LogError> {
        assert!(self.failed.is_none(), "nothing is written after a failed write or sync");
        let header = BatchHeader {
            kind,
            log_id: self.log_id,
            segment: self.active.id,
            offset: self.active.end,
            first: self.next,
            records,
            previous: self.chain,
        };
        let (header, checksum) = header.encode_for(body);
        match self.active.write(&header, body, self.settings.prewrite_bytes) {
            Ok(()) => {}
            Err(DiskError::Full { .. }) => return Err(LogError::DiskFull),
            Err(error) => return Err(self.fatal(&error)),
        }
        let written = HEADER + body.len() as u64;
        self.dirty = true;
        if kind != BatchKind::NextSegment {
            self.chain = checksum;
        }
        self.stats.bytes += written;
        self.log_metrics.bytes.increment(written);
        Ok(())
    }

    fn sync_active(&mut self) -> Result<(), LogError> {
        #[cfg(test)]
        if core_types::is_injected!(self.settings.injected_bug, crate::settings::InjectedBug::BatchUnsynced) {
            self.dirty = false;
            return Ok(());
        }
        let began = self.log_metrics.clock.as_ref().map(Clock::time_since_boot);
        self.active.file.sync_data().map_err(|error| self.fatal(&error))?;
        self.dirty = false;
        self.log_metrics.fsyncs.increment(1);
        if let (Some(clock), Some(began)) = (&self.log_metrics.clock, began) {
            self.log_metrics.fsync_seconds.record(clock.time_since_boot().saturating_sub(began));
        }
        Ok(())
    }

    /// Returns the metadata for the next control batch, which lists the segments `obsolete` as removed. The metadata
    /// contains the trim points of all streams that have obsolete records in the other segments.
    ///
    /// If the new metadata is too large for a control batch, the method returns the current metadata. The segments can
    /// then be removed only later, when fewer streams need a trim point.
    fn next_control(&self, obsolete: &BTreeSet<u64>) -> ControlState {
        let live = |(stream, up_to): &(&StreamId, &Lsn)| {
            self.segments.iter().any(|(id, segment)| {
                !obsolete.contains(id) && segment.streams.get(stream).is_some_and(|(first, _)| first <= up_to)
            })
        };
        let mut control = self.control.clone();
        control.trims = self.trims.iter().filter(live).map(|(stream, up_to)| (*stream, *up_to)).collect();
        for id in obsolete {
            control.drop_segment(*id, self.segments[id].previous);
        }
        if control.encode().len() as u64 > self.limits.control_bytes { self.control.clone() } else { control }
    }

    /// Makes `control` durable, either in the active segment or at the beginning of the next.
    fn write_control(&mut self, control: ControlState) -> Result<(), LogError> {
        let body = control.encode();
        if self.active.end + body.len() as u64 + 3 * HEADER > self.active.bytes {
            return self.rotate(control);
        }
        self.put(BatchKind::Control, &body, 0)?;
        self.sync_active()?;
        self.control = control;
        Ok(())
    }

    /// Removes segments that `control` lists as dropped. A segment that cannot be removed now is removed at the next
    /// start.
    pub(crate) fn remove_segments(&mut self, obsolete: &BTreeSet<u64>) {
        for id in obsolete {
            assert!(*id != self.active.id, "the active segment stays");
            assert!(
                self.segments[id].is_obsolete(&self.trims),
                "a segment stays until all its records are trimmed"
            );
            debug_assert!(!self.dirty, "the list of removed segments is durable before their removal");
            self.segment_ids.lock().remove(id);
            match self.disk.remove(&segment_name(*id)) {
                Ok(()) | Err(DiskError::NotFound { .. }) => {}
                Err(error) => tracing::warn!(
                    "cannot remove an obsolete segment of the log; the next start tries again: {error}"
                ),
            }
            self.segments.remove(id);
        }
        let control = &self.control;
        self.trims.retain(|stream, _| {
            control.trims.contains_key(stream)
                || self.segments.values().any(|segment| segment.streams.contains_key(stream))
        });
        self.log_metrics.segments.set(self.segments.len() as f64);
    }

    /// Continues in a new segment that begins with `control`.
    ///
    /// # Errors
    /// [`LogError::DiskFull`] if nothing was changed.
    fn rotate(&mut self, control: ControlState) -> Result<(), LogError> {
        self.sync()?;
        // If another program has deleted the reserve segment, it is created again. A failed rename would be fatal for
        // the log.
        self.reserve.take_if(|_| matches!(self.disk.below().open(RESERVE), Err(DiskError::NotFound { .. })));
        self.ensure_reserve();
        let file = self.reserve.take().ok_or(LogError::DiskFull)?;
        let id = self.active.id + 1;
        let previous = self.chain;
        let bytes = self.settings.segment_bytes;
        let log_id = self.log_id;
        let first = self.next;
        let header = SegmentHeader { log_id, segment: id, first, previous, segment_bytes: bytes };
        let checksum = match begin_segment(&file, header, &control) {
            Ok(checksum) => checksum,
            Err(DiskError::Full { .. }) => {
                // After a sync that failed for lack of space, even the length of the file may be lost. The next attempt
                // therefore creates a new reserve segment.
                drop(file);
                return Err(LogError::DiskFull);
            }
            Err(error) => return Err(self.fatal(&error)),
        };
        self.log_metrics.fsyncs.increment(1);
        self.name_segment(id)?;
        match self.put(BatchKind::NextSegment, &[], 0) {
            Ok(()) => self.sync_active()?,
            // This batch is not essential. It only lets recovery notice if the next segment's file is lost later.
            Err(LogError::DiskFull) => {}
            Err(error) => return Err(error),
        }
        // Opens the file again under its new name, so that errors name the segment and not the reserve.
        drop(file);
        let file = self.disk.open(&segment_name(id)).map_err(|error| self.fatal(&error))?;
        let end = (SEGMENT_HEADER + BATCH_HEADER + control.encode().len()) as u64;
        debug_assert!(!self.dirty, "a segment is durable before the next one gets records");
        debug_assert!(self.segments.keys().all(|known| *known < id), "the ids of segments rise");
        self.active = ActiveSegment::new(id, file, bytes, end);
        self.chain = checksum;
        self.control = control;
        self.segments.insert(id, Segment { previous, streams: BTreeMap::new() });
        self.segment_ids.lock().insert(id);
        self.log_metrics.segments.set(self.segments.len() as f64);
        self.ensure_reserve();
        Ok(())
    }

    /// Renames the reserve to segment `id`, and syncs the folder.
    fn name_segment(&mut self, id: u64) -> Result<(), LogError> {
        let renamed = self.disk.rename(RESERVE, &segment_name(id));
        renamed.map_err(|error| self.fatal(&error))?;
        #[cfg(test)]
        if core_types::is_injected!(self.settings.injected_bug, crate::settings::InjectedBug::NameUnsynced) {
            return Ok(());
        }
        self.disk.sync_folder(FOLDER).map_err(|error| self.fatal(&error))
    }

    /// Creates the reserve segment if there is none and the disk has space.
    pub(crate) fn ensure_reserve(&mut self) {
        if self.reserve.is_some() || self.failed.is_some() {
            return;
        }
        match self.make_reserve() {
            Ok(file) => self.reserve = Some(file),
            Err(DiskError::Full { .. }) => {}
            Err(error) => tracing::warn!("cannot create the reserve segment of the log: {error}"),
        }
    }

    fn make_reserve(&self) -> Result<File, DiskError> {
        match self.disk.create(RESERVE, self.settings.segment_bytes) {
            // An earlier attempt may have failed halfway.
            Err(DiskError::AlreadyExists { .. }) => {
                self.disk.remove(RESERVE)?;
                self.disk.create(RESERVE, self.settings.segment_bytes)
            }
            Err(DiskError::NotFound { .. }) => {
                self.disk.make_folder(FOLDER)?;
                self.disk.create(RESERVE, self.settings.segment_bytes)
            }
            created => created,
        }
    }
}

/// Writes the header and the first control batch of a segment to `file`, and syncs the file. Returns the checksum of
/// the control batch.
pub(crate) fn begin_segment(
    file: &File,
    header: SegmentHeader,
    control: &ControlState,
) -> Result<u64, DiskError> {
    let mut bytes = header.encode().to_vec();
    let batch = BatchHeader {
        kind: BatchKind::Control,
        log_id: header.log_id,
        segment: header.segment,
        offset: SEGMENT_HEADER as u64,
        first: header.first,
        records: 0,
        previous: header.previous,
    };
    let checksum = batch.encode(&control.encode(), &mut bytes);
    file.write_at(&bytes, 0)?;
    file.sync_data()?;
    Ok(checksum)
}
