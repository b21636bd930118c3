//! Reads and replaces tags.

use api::{BucketChange, Permission, VersionChange};
use http::Method;

use super::get;
use crate::{
    call::Call,
    description::{self, MAX_BUCKET_TAGS, MAX_OBJECT_TAGS},
    error::Outcome,
    response::Response,
    text,
    xml::Element,
};

/// Kind of the bucket's document with its tags.
pub(super) const DOCUMENT: &str = "s3.tags";

/// Returns the change that gives a bucket the tags in `set`.
pub(super) fn of_bucket(set: &Element) -> Outcome<BucketChange> {
    let tags = description::tags_in_xml(set, MAX_BUCKET_TAGS)?;
    Ok(BucketChange::Document(
        DOCUMENT,
        (!tags.is_empty()).then(|| description::tags_xml(&tags).finish().into()),
    ))
}

pub(super) async fn get(call: &mut Call) -> Outcome<Response> {
    call.allow_here(Permission::Read)?;
    let found = get::find(call).await?;
    let response = Response::xml(&mut description::tags_xml(&found.version.description.tags));
    Ok(response
        .header_if("x-amz-version-id", found.is_versioned.then(|| text::version_text(found.version.id))))
}

/// Replaces the tags of an object, or removes them.
pub(super) async fn replace(call: &mut Call) -> Outcome<Response> {
    call.allow_here(Permission::Write)?;
    let (tags, response) = match call.request.method {
        Method::PUT => (
            description::tags_in_xml(description::tag_set(&call.xml(64 << 10).await?)?, MAX_OBJECT_TAGS)?,
            Response::ok(),
        ),
        _ => (Vec::new(), Response::no_content()),
    };
    let id = call.request.version()?;
    let version = call.objects.change_version(&call.request.name, id, VersionChange::Tags(tags)).await?;
    get::reject_delete_marker(&version, id)?;
    Ok(response.new_version(&version))
}
