//! Reads an object, or what is known about it.

use std::ops::Range;

use api::{
    FoundObject, ObjectAction, ObjectChecksum, ObjectError, ObjectPart, ObjectVersion, Principal, VersionId,
};
use http::{Method, StatusCode};
use protocol_common::{ResponseBody, http_text::header_value};

use crate::{
    call::Call,
    checksum, conditions,
    description::{self, STORED_HEADERS, USER_PREFIX},
    error::{Code, Failure, Outcome, invalid_argument, method_not_allowed},
    object_lock,
    response::Response,
    text,
    xml::Xml,
};

/// Memory of a part's description, in bytes.
pub(super) const PART_BYTES: usize = 400;
/// Maximum number of parts in a response.
pub(super) const MAX_LISTED_PARTS: usize = 1_000;

/// Returns the version that the request names, if the client may perform `action` on it.
/// Fails for a delete marker.
pub(super) async fn find(call: &mut Call, action: ObjectAction) -> Outcome<FoundObject> {
    let id = call.request.version()?;
    let found = call.objects.find(action.for_version(id.is_some()), &call.request.name, id).await;
    if !matches!(found, Err(ObjectError::Store(_))) {
        call.admit();
    }
    let found = found?;
    reject_delete_marker(&found.version, id).map(|()| found)
}

/// Fails for a delete marker. `asked` is the version that the client has named.
pub(super) fn reject_delete_marker(version: &ObjectVersion, asked: Option<VersionId>) -> Outcome<()> {
    if !version.is_delete_marker {
        return Ok(());
    }
    let failure = match asked {
        None => Failure::from(ObjectError::NoObject),
        Some(_) => method_not_allowed()
            .detail("ResourceType", "DeleteMarker")
            .header("allow", "DELETE")
            .header("last-modified", text::http_time(version.modified_us)),
    };
    Err(failure
        .header("x-amz-delete-marker", true)
        .header("x-amz-version-id", text::version_text(version.id)))
}

/// Answers GET and HEAD.
pub(super) async fn object(call: &mut Call) -> Outcome<Response> {
    let number = call.request.part_number()?;
    let found = find(call, ObjectAction::GetObject).await?;
    let version = &found.version;
    if !conditions::check_read(&call.request, "", version, call.now_s())? {
        let response = identify(Response::empty(StatusCode::NOT_MODIFIED), &found);
        let cached = ["cache-control", "expires"]
            .map(|name| (name, version.description.attributes.get(name).map(|it| header_value(it, false))));
        return Ok(cached
            .into_iter()
            .fold(response, |response, (name, value)| response.header_if(name, value)));
    }
    let mut response = describe(call, &found)?;
    let mut lock = version.description.lock;
    if lock.retention.is_some()
        && !call.objects.allows(ObjectAction::GetObjectRetention, &call.request.name).await?
    {
        lock.retention = None;
    }
    if lock.legal_hold.is_some()
        && !call.objects.allows(ObjectAction::GetObjectLegalHold, &call.request.name).await?
    {
        lock.legal_hold = None;
    }
    response = object_lock::add_headers(response, &lock);
    let wants_checksum =
        call.request.header("x-amz-checksum-mode").is_some_and(|mode| mode.eq_ignore_ascii_case("ENABLED"));
    let range = match (conditions::range(&call.request, version)?, number) {
        (Some(_), Some(_)) => {
            return Err(
                Code::InvalidRequest.with("Cannot specify both Range header and partNumber query parameter")
            );
        }
        (None, Some(number)) => {
            let (range, checksum) = find_part(call, &found, number).await?;
            response = response
                .header_if("x-amz-mp-parts-count", version.description.upload.map(|(_, count)| count));
            if let Some(checksum) = checksum.filter(|_| wants_checksum) {
                response = response
                    .header(&checksum::header_name(&checksum.algorithm), text::base64(&checksum.value));
                response = response.header_if(
                    "x-amz-checksum-type",
                    version.description.checksum.as_ref().map(checksum::type_name),
                );
            }
            Some(range)
        }
        (range, None) => {
            if wants_checksum && range.as_ref().is_none_or(|range| *range == (0..version.size)) {
                response = response.checksum_of(version);
            }
            range
        }
    };
    if let Some(range) = range.as_ref().filter(|range| !range.is_empty()) {
        let content_range = format!("bytes {}-{}/{}", range.start, range.end - 1, version.size);
        response = response.status(StatusCode::PARTIAL_CONTENT).header("content-range", content_range);
    }
    let range = range.unwrap_or(0..version.size);
    response = response.header("content-length", range.end - range.start);
    if call.request.method == Method::GET {
        *response.0.body_mut() = body(call, found, range).await?;
    }
    Ok(response)
}

fn identify(response: Response, FoundObject { version, is_versioned, .. }: &FoundObject) -> Response {
    response
        .header("etag", text::quoted(&version.description.etag))
        .header("last-modified", text::http_time(version.modified_us))
        .header_if("x-amz-version-id", is_versioned.then(|| text::version_text(version.id)))
}

/// Returns a response with the headers that do not depend on the range.
fn describe(call: &Call, found: &FoundObject) -> Outcome<Response> {
    let (description, requires_login) = (&found.version.description, call.server.authenticator.is_required());
    let mut response = identify(call.confirm_encryption(Response::ok()), found)
        .header("accept-ranges", "bytes")
        .header("content-type", "binary/octet-stream")
        .header_if("x-amz-tagging-count", Some(description.tags.len()).filter(|count| *count > 0))
        // Without logins, a script with the origin of this server could read and change all buckets.
        .header_if("content-security-policy", (!requires_login).then_some("sandbox"));
    for (name, value) in &description.attributes {
        response = response.header(name, header_value(value, name.starts_with(USER_PREFIX)));
    }
    for (parameter, value) in &call.request.parameters {
        let Some(name) = parameter.strip_prefix("response-").filter(|name| STORED_HEADERS.contains(name))
        else {
            continue;
        };
        if requires_login && call.principal == Principal::Anonymous {
            return Err(Code::InvalidRequest
                .with("Request specific response headers cannot be used for anonymous GET requests."));
        }
        if value.contains(char::is_control) {
            return Err(invalid_argument(parameter, value, "This value is not valid in a header."));
        }
        response = response.header(name, value);
    }
    Ok(response)
}

/// Returns the parts of an object that a multipart upload has created.
pub(super) async fn parts_of(call: &mut Call, found: &FoundObject) -> Outcome<Vec<ObjectPart>> {
    let Some((_, count)) = found.version.description.upload else { return Ok(Vec::new()) };
    call.keep_memory(count as usize * PART_BYTES).await?;
    Ok(call.objects.parts_of(&found.content).await?)
}

/// Returns the range and the checksum of the part at this position. An object without parts counts as one part.
async fn find_part(
    call: &mut Call,
    found: &FoundObject,
    number: u32,
) -> Outcome<(Range<u64>, Option<ObjectChecksum>)> {
    let (parts, whole) = (parts_of(call, found).await?, &found.version.description.checksum);
    let Some(part) = parts.get(number as usize - 1) else {
        let failure = Code::InvalidPartNumber.with("The requested partnumber is not satisfiable");
        let failure =
            failure.detail("PartNumberRequested", number).detail("ActualPartCount", parts.len().max(1));
        return if number == 1 { Ok((0..found.version.size, whole.clone())) } else { Err(failure) };
    };
    let start: u64 = parts[..number as usize - 1].iter().map(|part| part.size).sum();
    Ok((
        start..start + part.size,
        part.checksum.clone().filter(|_| whole.as_ref().is_some_and(|whole| whole.is_composite)),
    ))
}

async fn body(call: &mut Call, found: FoundObject, range: Range<u64>) -> Outcome<ResponseBody> {
    let objects = call.objects.clone();
    let memory = call.server.memory.of(call.user());
    let open = move |range| objects.read(found.content.clone(), range);
    Ok(ResponseBody::download(call.server.downloads.clone(), memory, range, open).await?)
}

/// Answers GetObjectAttributes.
pub(super) async fn attributes(call: &mut Call) -> Outcome<Response> {
    let asked = call
        .request
        .headers()
        .find(|(name, _)| *name == "x-amz-object-attributes")
        .map(|(_, names)| names)
        .unwrap_or_default();
    let asked: Vec<&str> = asked.split(',').map(str::trim).collect();
    if !asked
        .iter()
        .all(|name| ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"].contains(name))
    {
        return Err(invalid_argument(
            "x-amz-object-attributes",
            &asked.join(","),
            "Invalid attribute name specified.",
        ));
    }
    let found = find(call, ObjectAction::GetObjectAttributes).await?;
    let (version, description) = (&found.version, &found.version.description);
    let mut xml = Xml::new("GetObjectAttributesResponse");
    xml.add_some("ETag", asked.contains(&"ETag").then_some(&description.etag));
    if let Some(whole) = description.checksum.as_ref().filter(|_| asked.contains(&"Checksum")) {
        xml.nest("Checksum", |xml| {
            _ = checksum::add_value(xml, Some(whole)).add("ChecksumType", checksum::type_name(whole))
        });
    }
    if asked.contains(&"ObjectParts") && description.upload.is_some() {
        let parts = parts_of(call, &found).await?;
        let header = |name| call.request.header(name).and_then(text::number);
        let after = header("x-amz-part-number-marker").unwrap_or(0);
        let limit = header("x-amz-max-parts").unwrap_or(u64::MAX).min(MAX_LISTED_PARTS as u64) as usize;
        xml.nest("ObjectParts", |xml| {
            xml.add("PartsCount", parts.len());
            // Amazon lists the parts only if their checksums are needed to check the object.
            if description.checksum.as_ref().is_some_and(|whole| whole.is_composite) {
                add_parts(
                    xml,
                    &parts[parts.partition_point(|part| u64::from(part.number) <= after)..],
                    after,
                    limit,
                );
            }
        });
    }
    xml.add_some(
        "StorageClass",
        asked.contains(&"StorageClass").then_some(description::storage_class(description)),
    );
    let mut response = identify(
        Response::xml(xml.add_some("ObjectSize", asked.contains(&"ObjectSize").then_some(version.size))),
        &found,
    );
    response.0.headers_mut().remove("etag");
    Ok(response)
}

fn add_parts(xml: &mut Xml, rest: &[ObjectPart], after: u64, limit: usize) {
    let page = &rest[..rest.len().min(limit)];
    xml.add("PartNumberMarker", after).add("NextPartNumberMarker", page.last().map_or(0, |part| part.number));
    xml.add("MaxParts", limit).add("IsTruncated", page.len() < rest.len());
    for part in page {
        xml.nest("Part", |xml| {
            _ = checksum::add_value(
                xml.add("PartNumber", part.number).add("Size", part.size),
                part.checksum.as_ref(),
            )
        });
    }
}
