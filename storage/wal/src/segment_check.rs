//! Checks one segment of a log that is in use.

use runtime::Disk;

use crate::{
    LogError, LogStats,
    format::SEGMENT_HEADER,
    log::segment_name,
    recovery::{damaged, read_beginning, scan_segment},
};

/// Checks all batches that the segment `id` had at the time of `stats`. Returns the number of bytes that it has read.
///
/// # Errors
/// [`LogError::Corrupt`] if the segment is damaged. [`LogError::Disk`] if it cannot be read, also if the log has dropped it.
pub fn check_segment(disk: &Disk, id: u64, stats: &LogStats) -> Result<u64, LogError> {
    let is_active = id == stats.active_segment;
    let mut bytes = Vec::new();
    let header = read_beginning(disk, id, if is_active { stats.active_bytes } else { u64::MAX }, &mut bytes)?;
    let scanned = scan_segment(&bytes, header, &mut |_| Ok(()))?;
    let is_complete = if is_active {
        scanned.end >= stats.active_bytes
    } else {
        // A crash may have prevented the link. The next segment also knows how this one ends, unless it was dropped.
        let next = || read_beginning(disk, id + 1, SEGMENT_HEADER as u64, &mut Vec::new());
        scanned.linked || next().map_or(scanned.tail_error.is_none(), |next| next.previous == scanned.chain)
    };
    if !is_complete {
        let why = scanned.tail_error.unwrap_or("batches are missing");
        return Err(damaged(&segment_name(id), scanned.end, why));
    }
    Ok(bytes.len() as u64)
}

/// Checks only that the segment `id` exists, and has the length that its header states. Fails like [`check_segment`].
pub fn check_segment_length(disk: &Disk, id: u64) -> Result<(), LogError> {
    read_beginning(disk, id, SEGMENT_HEADER as u64, &mut Vec::new()).map(drop)
}
