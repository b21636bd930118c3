//! Decides which protections a version gets.

use api::{BucketInfo, ObjectError, ObjectName, Permission, VersionLock, VersionRetention};

use super::{expiry::DAY_US, transaction::IndexTransaction};

/// Returns the protections of a new version. Its request has asked for `asked`.
pub(super) fn of_new_version(
    transaction: &IndexTransaction,
    bucket: &BucketInfo,
    name: &ObjectName,
    asked: VersionLock,
) -> Result<VersionLock, ObjectError> {
    // A lock needs more than `Write`, because it can keep a disk full for years.
    if !asked.is_unset() {
        transaction.caller.allow(Permission::Alter, name)?;
    }
    let Some(lock) = bucket.lock else {
        return if asked.is_unset() { Ok(asked) } else { Err(ObjectError::NoBucketLock) };
    };
    let default = lock.default_retention.map(|(mode, period)| VersionRetention {
        mode,
        // Some clients keep only milliseconds, and must be able to send the same time again.
        until_us: transaction
            .now_us()
            .next_multiple_of(1_000)
            .saturating_add(period.days().saturating_mul(DAY_US)),
    });
    Ok(VersionLock { retention: asked.retention.or(default), ..asked })
}
