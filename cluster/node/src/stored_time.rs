//! Stores the time by which data expires, so that a start recognizes a clock that has jumped meanwhile (ADR 79).
//!
//! The file `TIME` has this time in seconds since 1970. Backups leave it out.

use std::time::Duration;

use runtime::{Clock, Disk};

const FILE: &str = "TIME";
/// The file is written again when the time differs from it by this much.
const INTERVAL: Duration = Duration::from_hours(1);
const MAX_FILE_BYTES: u64 = 64;

/// Reads a file with a number of seconds. Returns `None` if it is damaged.
pub(crate) fn read_seconds(disk: &Disk, file: &str) -> Result<Option<Duration>, runtime::DiskError> {
    let bytes = disk.read(file, MAX_FILE_BYTES)?;
    let seconds = str::from_utf8(&bytes).ok().and_then(|text| text.trim().parse().ok());
    Ok(seconds.map(Duration::from_secs))
}

/// Replaces a file by a number of seconds. An error is ignored, because the earlier number is good enough.
pub(crate) fn write_seconds(disk: &Disk, file: &str, time: Duration) {
    let _ = disk.replace_atomically(file, format!("{}\n", time.as_secs()).as_bytes());
}

/// Tells the clock what time the last run has stored.
pub(crate) fn resume(disk: &Disk, clock: &Clock) {
    if let Ok(Some(stored)) = read_seconds(disk, FILE) {
        clock.resume_expiry(stored.as_micros().min(i64::MAX as u128) as u64);
    }
}

/// Stores the time if it has changed enough since `stored`, which is `None` at the first call.
pub(crate) fn update(disk: &Disk, clock: &Clock, stored: &mut Option<Duration>) {
    let now = Duration::from_micros(clock.expiry().micros());
    if !now.is_zero() && stored.is_none_or(|stored| now.abs_diff(stored) >= INTERVAL) {
        write_seconds(disk, FILE, now);
        *stored = Some(now);
    }
}
