//! Copies an object to another key, or a range of it to a part.
//!
//! A copy of an object shares the content of its source. The bytes are read and written only if new hashes are needed.

use std::ops::Range;

use api::{
    ContentWriter, FoundObject, ObjectAction, ObjectContent, ObjectDescription, ObjectError, ObjectName,
    ObjectWrite, VersionId,
};

use super::{get, locks, multipart};
use crate::{
    acl,
    call::Call,
    checksum::{self, Algorithm},
    conditions, description,
    error::{Code, Failure, Outcome, invalid_argument, precondition_failed},
    google,
    payload::{MAX_BYTES, Payload, Received},
    request::{Request, stored_key},
    response::Response,
    text,
    xml::Xml,
};

const SOURCE: &str = "x-amz-copy-source";
const SOURCE_RANGE: &str = "x-amz-copy-source-range";

/// Reads `[/]BUCKET/KEY[?versionId=ID]`.
fn source_name(request: &Request) -> Outcome<(ObjectName, Option<VersionId>)> {
    let header = request.header(SOURCE).unwrap_or_default();
    let (path, version) =
        header.split_once("?versionId=").map_or((header, None), |(path, id)| (path, Some(id)));
    let path = text::unescape(path)?;
    let name = path
        .strip_prefix('/')
        .unwrap_or(&path)
        .split_once('/')
        .filter(|(bucket, key)| !bucket.is_empty() && !key.is_empty());
    let (bucket, key) = name.ok_or_else(|| {
        invalid_argument(SOURCE, header, "Copy Source must mention the source bucket and key")
    })?;
    Ok((
        ObjectName { bucket: bucket.to_owned(), key: stored_key(key)? },
        version.map(text::parse_version).transpose()?,
    ))
}

/// Returns the source, after checking the permission to read it and the conditions on it.
async fn find_source(call: &mut Call) -> Outcome<FoundObject> {
    let (name, id) = source_name(&call.request)?;
    let found = match call.objects.find(ObjectAction::GetObject.for_version(id.is_some()), &name, id).await {
        Ok(found) if found.version.is_delete_marker && id.is_some() => {
            return Err(Code::InvalidRequest.with(
                "The source of a copy request may not specifically refer to a delete marker by version id.",
            ));
        }
        Ok(found) if found.version.is_delete_marker => Err(ObjectError::NoObject),
        found => found,
    };
    let found = found
        .map_err(|error| Failure::from(error).detail("BucketName", &name.bucket).detail("Key", &name.key))?;
    let is_modified =
        conditions::check_read(&call.request, "x-amz-copy-source-", &found.version, call.now_s())?;
    let condition = match call.request.header("x-amz-copy-source-if-none-match") {
        Some(_) => "x-amz-copy-source-If-None-Match",
        None => "x-amz-copy-source-If-Modified-Since",
    };
    if is_modified { Ok(found) } else { Err(precondition_failed().detail("Condition", condition)) }
}

/// Returns whether a directive says `REPLACE` instead of `COPY`.
fn replaces(request: &Request, header: &str) -> Outcome<bool> {
    match request.header(header) {
        None | Some("COPY") => Ok(false),
        Some("REPLACE") => Ok(true),
        Some(other) => Err(invalid_argument(header, other, "Unknown directive.")),
    }
}

fn check_size(size: u64) -> Outcome<()> {
    let too_large = || {
        format!(
            "The specified copy source is larger than the maximum allowable size for a copy source: {MAX_BYTES}"
        )
    };
    if size > MAX_BYTES { Err(Code::InvalidRequest.with(too_large())) } else { Ok(()) }
}

pub(super) async fn object(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::PutObject).await?;
    let source = find_source(call).await?;
    let (request, size) = (&call.request, source.version.size);
    check_size(size)?;
    let mut description = source.version.description.clone();
    description.lock = locks::of_new_version(call)?;
    description.public_in = acl::public_in(request);
    let replaces_metadata = replaces(request, "x-amz-metadata-directive")?;
    if replaces_metadata {
        description.attributes = description::attributes(request)?;
    }
    // A copy never takes these attributes from its source.
    for name in [description::REDIRECT, description::STORAGE_CLASS] {
        description.attributes.remove(name);
        let value = request.header(name).filter(|value| !["", "STANDARD"].contains(value));
        description.attributes.extend(value.map(|value| (name.to_owned(), value.to_owned())));
    }
    for name in google::STORED_HEADERS.into_iter().filter(|_| request.is_for_google) {
        description.attributes.extend(request.header(name).map(|value| (name.to_owned(), value.to_owned())));
    }
    if replaces(request, "x-amz-tagging-directive")? {
        description.tags = description::tags_in_header(request)?;
    } else if !description.tags.is_empty() {
        let (name, id) = source_name(request)?;
        call.objects.check(ObjectAction::GetObjectTagging.for_version(id.is_some()), &name).await?;
    }
    let changes = [
        description::STORAGE_CLASS,
        "x-amz-server-side-encryption",
        "x-amz-checksum-algorithm",
        description::REDIRECT,
    ];
    // Google allows a copy onto itself.
    let is_changed = replaces_metadata
        || request.is_for_google
        || changes.iter().any(|name| request.header(name).is_some());
    if !is_changed && source_name(request)? == (request.name.clone(), None) {
        return Err(Code::InvalidRequest.with(
            "This copy request is illegal because it is trying to copy an object to itself without changing the object's \
             metadata, storage class, website redirect location or encryption attributes.",
        ));
    }
    let asked = request.header("x-amz-checksum-algorithm").map(Algorithm::named).transpose()?;
    let mut write = ObjectWrite {
        name: request.name.clone(),
        description,
        conditions: conditions::of_write(request)?,
        is_posted: false,
    };
    let algorithm = choose_checksum(call, &source, asked, &mut write.description).await?;
    let version = match algorithm {
        None => call.objects.copy(write, source.content.clone(), size).await?,
        Some(algorithm) => {
            call.objects.check_write(&write).await?;
            let (writer, received) = rewrite(call, source.content.clone(), 0..size, algorithm).await?;
            let description = &mut write.description;
            (description.etag, description.checksum, description.upload) =
                (received.etag, Some(received.checksum), None);
            writer.put_object(write).await?
        }
    };
    let mut xml = Xml::new("CopyObjectResult");
    xml.add("LastModified", text::xml_time(version.modified_us))
        .add("ETag", text::quoted(&version.description.etag));
    Ok(name_source(
        call,
        call.confirm_write(Response::xml(checksum::add_of_object(&mut xml, &version)), &version),
        &source,
    ))
}

/// Gives a copy a checksum of its whole content, as Amazon does. Returns the algorithm if the bytes must be read for it.
async fn choose_checksum(
    call: &mut Call,
    source: &FoundObject,
    asked: Option<Algorithm>,
    description: &mut ObjectDescription,
) -> Outcome<Option<Algorithm>> {
    let Some(known) = &description.checksum else { return Ok(asked) };
    let algorithm = Algorithm::named(&known.algorithm)?;
    if asked.is_some_and(|asked| asked != algorithm) {
        return Ok(asked);
    }
    if known.is_composite && algorithm.is_crc() {
        let parts = get::parts_of(call, source).await?;
        let bytes = parts.len() * checksum::COMBINE_BYTES;
        description.checksum = call.compute(bytes, move || Ok(algorithm.combine(&parts, false))).await?;
    }
    Ok(description.checksum.as_ref().is_none_or(|it| it.is_composite).then_some(algorithm))
}

pub(super) async fn part(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::PutObject).await?;
    let (upload, number, required) = multipart::find_for_part(call).await?;
    let source = find_source(call).await?;
    let range = source_range(&call.request, source.version.size)?;
    check_size(range.end - range.start)?;
    let (writer, received) =
        rewrite(call, source.content.clone(), range, required.unwrap_or(Algorithm::Crc64)).await?;
    let part = writer.put_part(received.into_part(upload, number)).await?;
    let mut xml = Xml::new("CopyPartResult");
    xml.add("LastModified", text::xml_time(part.modified_us)).add("ETag", text::quoted(&part.etag));
    Ok(name_source(
        call,
        Response::xml(checksum::add_value(&mut xml, required.and(part.checksum.as_ref()))),
        &source,
    ))
}

/// Reads `bytes=FIRST-LAST`. Unlike the range of a read, it must have both ends, and both within the source.
fn source_range(request: &Request, size: u64) -> Outcome<Range<u64>> {
    let Some(header) = request.header(SOURCE_RANGE) else { return Ok(0..size) };
    let has_both_ends = !header.contains("=-") && !header.ends_with('-');
    match protocol_common::http_text::byte_range(header, u64::MAX).filter(|_| has_both_ends) {
        Some(range) if range.end <= size && !range.is_empty() => Ok(range),
        Some(_) => Err(invalid_argument(
            SOURCE_RANGE,
            header,
            format!("Range specified is not valid for source object of size: {size}"),
        )),
        None => Err(invalid_argument(
            SOURCE_RANGE,
            header,
            "The x-amz-copy-source-range value must be of the form bytes=first-last",
        )),
    }
}

/// Writes a range of a content as new content, and computes its hashes.
async fn rewrite(
    call: &mut Call,
    content: ObjectContent,
    range: Range<u64>,
    algorithm: Algorithm,
) -> Outcome<(Box<dyn ContentWriter>, Received)> {
    let size = range.end - range.start;
    call.keep_memory(2 * protocol_common::transfer_memory(size)).await?;
    let mut writer = call.objects.write(&call.request.name, size).await?;
    let mut reader = call.objects.read(content, range);
    let mut payload = Payload::plain(algorithm);
    while let Some(bytes) = reader.next().await? {
        writer.write(&bytes).await?;
        (payload, _) = call.feed(payload, vec![bytes]).await?;
    }
    Ok((writer, payload.finish()?))
}

fn name_source(call: &Call, response: Response, source: &FoundObject) -> Response {
    let id = source.is_versioned.then(|| text::version_text(source.version.id));
    call.confirm_encryption(response.header_if("x-amz-copy-source-version-id", id))
}
