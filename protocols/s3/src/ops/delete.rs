//! Deletes one object, or up to 1,000 of them.

use api::{DeletedObject, ObjectAction, ObjectDeletion, WriteConditions};

use super::locks;
use crate::{
    call::Call,
    conditions,
    error::{Code, Failure, Outcome, malformed_xml, not_implemented},
    request::stored_key,
    response::Response,
    text,
    xml::{Element, Xml},
};

const MAX_KEYS: usize = 1_000;
/// Maximum size of the list of keys, in bytes. Each byte of a key may be escaped.
const MAX_BYTES: usize = 4 << 20;

pub(super) async fn one(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::DeleteObject.for_version(call.request.parameter("versionId").is_some()))
        .await?;
    let request = &call.request;
    let (version, conditions) = (request.version()?, conditions::of_write(request)?);
    let key = request.name.key.clone();
    let bypasses_governance = locks::bypasses_governance(call);
    let deletion = ObjectDeletion { key, version, conditions, bypasses_governance, hides_older: false };
    let deleted = call
        .objects
        .delete(&call.request.name.bucket, vec![deletion])
        .await?
        .pop()
        .transpose()?
        .unwrap_or_default();
    let response =
        Response::no_content().header_if("x-amz-delete-marker", deleted.delete_marker.map(|_| true));
    Ok(response.header_if("x-amz-version-id", version.or(deleted.delete_marker).map(text::version_text)))
}

pub(super) async fn many(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::DeleteObject).await?;
    crate::payload::require_hash(&call.request, "DeleteObjects")?;
    let root = call.xml(MAX_BYTES).await?;
    let objects: Vec<&Element> = root.all("Object").collect();
    if !(1..=MAX_KEYS).contains(&objects.len()) || objects.iter().any(|it| it.text_of("Key").is_none()) {
        return Err(malformed_xml());
    }
    let checked: Vec<Outcome<ObjectDeletion>> = objects.iter().map(|it| deletion(call, it)).collect();
    let valid = checked.iter().flatten().cloned().collect();
    let mut outcomes = call.objects.delete(&call.request.name.bucket, valid).await?.into_iter();

    let (is_quiet, mut xml) = (
        root.text_of("Quiet").is_some_and(|it| it.trim().eq_ignore_ascii_case("true")),
        Xml::new("DeleteResult"),
    );
    for (object, checked) in objects.into_iter().zip(checked) {
        let identify = |xml: &mut Xml| {
            _ = xml.add_some("Key", object.text_of("Key")).add_some("VersionId", object.text_of("VersionId"))
        };
        match checked.and_then(|_| Ok(outcomes.next().transpose()?.unwrap_or_default())) {
            Ok(_) if is_quiet => &mut xml,
            Ok(DeletedObject { delete_marker }) => xml.nest("Deleted", |xml| {
                identify(xml);
                xml.add_some("DeleteMarker", delete_marker.map(|_| true));
                xml.add_some("DeleteMarkerVersionId", delete_marker.map(text::version_text));
            }),
            Err(Failure { code, message, .. }) => xml.nest("Error", |xml| {
                identify(xml);
                xml.add("Code", format_args!("{code:?}")).add("Message", message);
            }),
        };
    }
    Ok(Response::xml(&mut xml))
}

fn deletion(call: &Call, object: &Element) -> Outcome<ObjectDeletion> {
    if object.allow_only(&["Key", "VersionId", "ETag"]).is_err() {
        return Err(not_implemented("conditions on the size or the time of an object"));
    }
    let key = stored_key(object.required("Key")?)?;
    if key.is_empty() {
        return Err(Code::InvalidArgument.with("A key must not be empty."));
    }
    let version =
        object.text_of("VersionId").filter(|id| !id.is_empty()).map(text::parse_version).transpose();
    let etag = object.text_of("ETag").map(|etag| text::unquoted(etag).to_owned());
    Ok(ObjectDeletion {
        key,
        version: version.map_err(|_| api::ObjectError::NoVersion)?,
        conditions: WriteConditions { etag, ..WriteConditions::default() },
        bypasses_governance: locks::bypasses_governance(call),
        hides_older: false,
    })
}
