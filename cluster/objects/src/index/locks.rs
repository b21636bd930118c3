//! Decides which protections a version gets.

use api::{ObjectAction, ObjectDescription, ObjectError, ObjectName, VersionLock, VersionRetention};

use super::{
    access::{self, Need},
    expiry::DAY_US,
    transaction::{IndexResult, IndexTransaction},
};
use crate::records::Bucket;

/// Returns the description of a new version, if the caller may give it the lock, the tags and the ACL in `asked`.
pub(super) fn of_new_version(
    transaction: &IndexTransaction,
    (bucket, name): (&Bucket, &ObjectName),
    asked: &ObjectDescription,
) -> IndexResult<ObjectDescription> {
    for (action, is_asked) in [
        (ObjectAction::PutObjectRetention, asked.lock.retention.is_some()),
        (ObjectAction::PutObjectLegalHold, asked.lock.legal_hold.is_some()),
        (ObjectAction::PutObjectTagging, !asked.tags.is_empty()),
    ] {
        if is_asked {
            access::allow(transaction, Some(bucket), Need::of(action, name))?;
        }
    }
    if bucket.info.lock.is_none() && !asked.lock.is_unset() {
        return Err(ObjectError::NoBucketLock.into());
    }
    let default =
        bucket.info.lock.and_then(|lock| lock.default_retention).map(|(mode, period)| VersionRetention {
            mode,
            // Round up to milliseconds, so that clients with that precision can send the same time back.
            until_us: transaction
                .now_us()
                .next_multiple_of(1_000)
                .saturating_add(period.days().saturating_mul(DAY_US)),
        });
    let public_in = match asked.public_in {
        Some(_) => access::make_public(transaction, (bucket, name), ObjectAction::PutObjectAcl)?,
        None => None,
    };
    let lock = VersionLock { retention: asked.lock.retention.or(default), ..asked.lock };
    Ok(ObjectDescription { lock, public_in, ..asked.clone() })
}
