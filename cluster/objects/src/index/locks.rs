//! Decides which protections a version gets.

use api::{BucketInfo, ObjectError, VersionLock, VersionRetention};

use super::expiry::DAY_US;

/// Returns the protections of a version that is written at `now_us`. Its request has asked for `asked`.
pub(super) fn of_new_version(
    bucket: &BucketInfo,
    asked: VersionLock,
    now_us: u64,
) -> Result<VersionLock, ObjectError> {
    let Some(lock) = bucket.lock else {
        return if asked.is_unset() { Ok(asked) } else { Err(ObjectError::NoBucketLock) };
    };
    let default = lock.default_retention.map(|(mode, period)| VersionRetention {
        mode,
        // Some clients keep only milliseconds, and must be able to send the same time again.
        until_us: now_us.next_multiple_of(1_000).saturating_add(period.days().saturating_mul(DAY_US)),
    });
    Ok(VersionLock { retention: asked.retention.or(default), ..asked })
}
