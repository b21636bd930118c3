//! Reads and changes the retention and the legal hold of a version.

use api::{ObjectAction, ObjectDescription, ObjectError, VersionChange, VersionLock};

use super::get;
use crate::{
    call::Call,
    description,
    error::{Code, Outcome},
    object_lock,
    response::Response,
    routing,
};

/// Maximum size of a retention or a legal hold, in bytes.
const MAX_BYTES: usize = 4 << 10;

/// Returns the protections that the request asks for its new version.
pub(super) fn of_new_version(call: &Call) -> Outcome<VersionLock> {
    object_lock::in_headers(&call.request, call.now_s())
}

/// Returns the description of a new object with its protections, but without its ETag and checksum.
pub(super) fn describe_new_version(call: &Call) -> Outcome<ObjectDescription> {
    Ok(ObjectDescription { lock: of_new_version(call)?, ..description::of_request(&call.request)? })
}

/// Returns whether the request asks to bypass a governance retention.
pub(super) fn bypasses_governance(call: &Call) -> bool {
    let header = call.request.header("x-amz-bypass-governance-retention");
    header.is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

pub(super) async fn get(call: &mut Call) -> Outcome<Response> {
    let is_retention = routing::subresource(&call.request) == "retention";
    let action =
        if is_retention { ObjectAction::GetObjectRetention } else { ObjectAction::GetObjectLegalHold };
    call.allow_early(action).await?;
    call.objects.bucket(&call.request.name.bucket).await?.lock.ok_or(ObjectError::NoBucketLock)?;
    let lock = get::find(call, action).await?.version.description.lock;
    let xml = match is_retention {
        true => lock.retention.map(object_lock::retention_xml),
        false => lock.legal_hold.map(object_lock::legal_hold_xml),
    };
    let missing = || {
        Code::NoSuchObjectLockConfiguration
            .with("The specified object does not have a ObjectLock configuration")
    };
    Ok(Response::xml(&mut xml.ok_or_else(missing)?))
}

pub(super) async fn put(call: &mut Call) -> Outcome<Response> {
    let is_retention = routing::subresource(&call.request) == "retention";
    call.allow_early(if is_retention {
        ObjectAction::PutObjectRetention
    } else {
        ObjectAction::PutObjectLegalHold
    })
    .await?;
    let (id, root) = (call.request.version()?, call.xml(MAX_BYTES).await?);
    let change = match is_retention {
        true => VersionChange::Retention {
            retention: object_lock::retention_in(&root, call.now_s())?,
            bypasses_governance: bypasses_governance(call),
        },
        false => VersionChange::LegalHold(object_lock::legal_hold_in(&root)?),
    };
    let version = call.objects.change_version(&call.request.name, id, change).await?;
    get::reject_delete_marker(&version, id)?;
    Ok(Response::ok().new_version(&version))
}
