//! Reads and replaces tags.

use api::{BucketChange, BucketDocument, ObjectAction, VersionChange};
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

/// Returns the change that gives a bucket the tags in `set`.
pub(super) fn of_bucket(set: &Element) -> Outcome<BucketChange> {
    let tags = description::tags_in_xml(set, MAX_BUCKET_TAGS)?;
    Ok(BucketChange::Document(
        BucketDocument::Tags,
        (!tags.is_empty()).then(|| description::tags_xml(&tags).finish().into()),
    ))
}

pub(super) async fn get(call: &mut Call) -> Outcome<Response> {
    let found = get::find(call, ObjectAction::GetObjectTagging).await?;
    let response = Response::xml(&mut description::tags_xml(&found.version.description.tags));
    Ok(response
        .header_if("x-amz-version-id", found.is_versioned.then(|| text::version_text(found.version.id))))
}

/// Replaces the tags of an object, or removes them.
pub(super) async fn replace(call: &mut Call) -> Outcome<Response> {
    let id = call.request.version()?;
    let (tags, response) = if call.request.method == Method::PUT {
        call.allow_early(ObjectAction::PutObjectTagging.for_version(id.is_some())).await?;
        let root = call.xml(64 << 10).await?;
        (Some(description::tags_in_xml(description::tag_set(&root)?, MAX_OBJECT_TAGS)?), Response::ok())
    } else {
        (None, Response::no_content())
    };
    let version = call.objects.change_version(&call.request.name, id, VersionChange::Tags(tags)).await?;
    get::reject_delete_marker(&version, id)?;
    Ok(response.new_version(&version))
}
