//! Begins, lists, completes and aborts multipart uploads.

use api::{
    ObjectAction, ObjectChecksum, ObjectDescription, ObjectError, ObjectPart, ObjectVersion, ObjectWrite,
    UploadId,
};
use bytes::Bytes;
use core_types::to_hex;
use md5::{Digest, Md5};

use super::{
    get::{MAX_LISTED_PARTS, PART_BYTES},
    locks,
};
use crate::{
    call::Call,
    checksum::{self, Algorithm, COMPOSITE, FULL_OBJECT},
    conditions, description,
    error::{Code, Failure, Outcome, invalid_argument, malformed_xml, too_small},
    request::{MAX_PARTS, Request},
    response::{Response, add_owner},
    text,
    xml::{Element, Xml},
};

/// Minimum size of each part but the last, in bytes.
const MIN_PART_BYTES: u64 = 5 << 20;
/// Maximum size of the list of parts, in bytes.
const MAX_LIST_BYTES: usize = 4 << 20;
/// Memory for ending an upload with the most parts, in bytes.
const END_BYTES: usize = MAX_PARTS as usize * PART_BYTES;

fn upload_id(request: &Request) -> Outcome<UploadId> {
    Ok(request.parameter("uploadId").and_then(text::parse_upload).ok_or(ObjectError::NoUpload)?)
}

pub(super) async fn create(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::PutObject).await?;
    let checksum = chosen_checksum(&call.request)?;
    let description = ObjectDescription { checksum: checksum.clone(), ..locks::describe_new_version(call)? };
    let id = call.objects.create_upload(&call.request.name, description, None).await?;
    let mut xml = Xml::new("InitiateMultipartUploadResult");
    xml.add("Bucket", &call.request.name.bucket)
        .add("Key", &call.request.name.key)
        .add("UploadId", text::upload_text(id));
    Ok(Response::xml(&mut xml)
        .header_if("x-amz-checksum-algorithm", checksum.as_ref().map(|it| &it.algorithm))
        .header_if("x-amz-checksum-type", checksum.as_ref().map(checksum::type_name)))
}

/// Returns the algorithm and the type of the checksum that a new upload asks for.
fn chosen_checksum(request: &Request) -> Outcome<Option<ObjectChecksum>> {
    let algorithm = request.header("x-amz-checksum-algorithm").map(Algorithm::named).transpose()?;
    let (algorithm, is_composite) = match (algorithm, request.header("x-amz-checksum-type")) {
        (None, None) => return Ok(None),
        (Some(algorithm), None) => (algorithm, algorithm != Algorithm::Crc64),
        (Some(algorithm), Some(COMPOSITE)) if algorithm != Algorithm::Crc64 => (algorithm, true),
        (Some(algorithm), Some(FULL_OBJECT)) if algorithm.is_crc() => (algorithm, false),
        (_, Some(kind)) => {
            return Err(Code::InvalidRequest
                .with(format!("The {kind} checksum type cannot be used with this checksum algorithm.")));
        }
    };
    Ok(Some(algorithm.checksum(Bytes::new(), is_composite)))
}

/// Returns the upload and the number of a new part, and the algorithm that its checksum must have.
pub(super) async fn find_for_part(call: &mut Call) -> Outcome<(UploadId, u32, Option<Algorithm>)> {
    let number = call
        .request
        .part_number()?
        .ok_or_else(|| invalid_argument("partNumber", "", "A part needs a number."))?;
    let id = upload_id(&call.request)?;
    let (upload, _) = call.objects.find_upload(ObjectAction::PutObject, &call.request.name, id, 0, 0).await?;
    Ok((id, number, upload.description.checksum.map(|it| Algorithm::named(&it.algorithm)).transpose()?))
}

pub(super) async fn list_parts(call: &mut Call) -> Outcome<Response> {
    let action = ObjectAction::ListMultipartUploadParts;
    call.allow_early(action).await?;
    let (id, limit) = (upload_id(&call.request)?, call.request.limit("max-parts", MAX_LISTED_PARTS)?);
    let has_marker = call.request.parameter("part-number-marker").is_some_and(|marker| !marker.is_empty());
    let after =
        if has_marker { call.request.limit("part-number-marker", MAX_PARTS as usize)? as u32 } else { 0 };
    call.keep_memory(2 * limit * PART_BYTES).await?;
    let (upload, parts) = call.objects.find_upload(action, &call.request.name, id, after, limit + 1).await?;
    let (page, kind) = (&parts[..parts.len().min(limit)], upload.description.checksum.as_ref());
    let mut xml = Xml::new("ListPartsResult");
    xml.add("Bucket", &call.request.name.bucket)
        .add("Key", &upload.key)
        .add("UploadId", text::upload_text(id));
    add_owner(add_owner(&mut xml, "Initiator"), "Owner")
        .add("StorageClass", description::storage_class(&upload.description));
    xml.add_some("ChecksumAlgorithm", kind.map(|it| &it.algorithm))
        .add_some("ChecksumType", kind.map(checksum::type_name));
    xml.add("PartNumberMarker", after).add("NextPartNumberMarker", page.last().map_or(0, |part| part.number));
    xml.add("MaxParts", limit).add("IsTruncated", limit > 0 && parts.len() > limit);
    for part in page {
        xml.nest("Part", |xml| {
            xml.add("PartNumber", part.number).add("LastModified", text::xml_time(part.modified_us));
            checksum::add_value(
                xml.add("ETag", text::quoted(&part.etag)).add("Size", part.size),
                kind.and(part.checksum.as_ref()),
            );
        });
    }
    Ok(Response::xml(&mut xml))
}

pub(super) async fn abort(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::AbortMultipartUpload).await?;
    call.keep_memory(END_BYTES).await?;
    call.objects.abort_upload(&call.request.name, upload_id(&call.request)?).await?;
    Ok(Response::no_content())
}

pub(super) async fn complete(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::PutObject).await?;
    let (id, conditions) = (upload_id(&call.request)?, conditions::of_write(&call.request)?);
    // A checksum in the headers is that of the object, and not of the body.
    let payload = call.payload()?;
    let document = call.document_of(payload, MAX_LIST_BYTES).await?;
    let list = call.parse(document).await?;
    if list.children.is_empty() {
        return Err(malformed_xml());
    }
    call.keep_memory(END_BYTES).await?;
    let name = call.request.name.clone();
    let listed = list.children.len();
    let etag =
        etag_of(list.children.iter().map(|part| text::unquoted(part.text_of("ETag").unwrap_or_default())));
    let completed = match call.objects.find_upload(ObjectAction::PutObject, &name, id, 0, usize::MAX).await {
        Ok((upload, stored)) => {
            let describe = move || {
                choose(&list, stored).and_then(|parts| Ok((describe(id, upload.description, &parts)?, parts)))
            };
            let (description, parts) = call.compute(listed * checksum::COMBINE_BYTES, describe).await?;
            check_claims(&call.request, &description, &parts)?;
            call.objects
                .complete_upload(
                    ObjectWrite { name: name.clone(), description, conditions, is_posted: false },
                    id,
                    parts,
                )
                .await
        }
        Err(error) => Err(error),
    };
    let version = match completed {
        // A client repeats its request if the answer was lost.
        Err(ObjectError::NoUpload) => {
            let newest =
                call.objects.find(ObjectAction::PutObject, &name, None).await.ok().map(|found| found.version);
            newest
                .filter(|it| {
                    it.description.upload == Some((id.0, listed as u32)) && it.description.etag == etag
                })
                .ok_or(ObjectError::NoUpload)?
        }
        completed => completed?,
    };
    Ok(completion_response(call, &version))
}

/// Returns the stored parts that the client's list names.
fn choose(list: &Element, stored: Vec<ObjectPart>) -> Outcome<Vec<ObjectPart>> {
    let numbers = list.children.iter().map(|part| part.value::<u32>("PartNumber")?.ok_or_else(malformed_xml));
    let numbers = numbers.collect::<Outcome<Vec<u32>>>()?;
    if !numbers.is_sorted_by(|one, next| one < next) {
        return Err(Code::InvalidPartOrder
            .with("The list of parts was not in ascending order. Parts must be ordered by part number."));
    }
    let (mut stored, mut parts) = (stored.into_iter(), Vec::new());
    for (listed, number) in list.children.iter().zip(numbers) {
        let etag = text::unquoted(listed.required("ETag")?);
        let has_checksums = |part: &ObjectPart| {
            let mut claims =
                listed.children.iter().filter(|it| it.name.starts_with("Checksum") && !it.text.is_empty());
            let known = part
                .checksum
                .as_ref()
                .map(|it| (format!("Checksum{}", it.algorithm), text::base64(&it.value)));
            claims.all(|claim| {
                known.as_ref().is_some_and(|(name, value)| claim.name == *name && claim.text == *value)
            })
        };
        let part = stored
            .find(|part| part.number >= number)
            .filter(|it| it.number == number && it.etag == etag && has_checksums(it));
        parts.push(part.ok_or_else(|| {
            Failure::from(ObjectError::PartChanged).detail("PartNumber", number).detail("ETag", etag)
        })?);
    }
    if let Some(small) = parts.iter().rev().skip(1).rfind(|part| part.size < MIN_PART_BYTES) {
        let failure = too_small();
        return Err(failure
            .detail("ProposedSize", small.size)
            .detail("MinSizeAllowed", MIN_PART_BYTES)
            .detail("PartNumber", small.number));
    }
    Ok(parts)
}

/// Returns the ETag of an object whose parts have these ETags.
fn etag_of<'a>(parts: impl ExactSizeIterator<Item = &'a str>) -> String {
    let count = parts.len();
    let hashes: Vec<u8> = parts.flat_map(|etag| core_types::from_hex(etag).unwrap_or_default()).collect();
    format!("{}-{count}", to_hex(&Md5::digest(hashes)))
}

/// Adds the ETag and the checksum to the description with which an upload has begun.
fn describe(id: UploadId, begun: ObjectDescription, parts: &[ObjectPart]) -> Outcome<ObjectDescription> {
    let checksum = match &begun.checksum {
        Some(chosen) => Algorithm::named(&chosen.algorithm)?.combine(parts, chosen.is_composite),
        // Without a choice, the object gets the CRC that all its parts have.
        None => [Algorithm::Crc64, Algorithm::Crc32, Algorithm::Crc32c]
            .into_iter()
            .find_map(|it| it.combine(parts, false)),
    };
    let etag = etag_of(parts.iter().map(|part| part.etag.as_str()));
    Ok(ObjectDescription { etag, checksum, upload: Some((id.0, parts.len() as u32)), ..begun })
}

/// Checks the size and the checksum that the client expects the object to have.
fn check_claims(request: &Request, description: &ObjectDescription, parts: &[ObjectPart]) -> Outcome<()> {
    let size: u64 = parts.iter().map(|part| part.size).sum();
    if request.header("x-amz-mp-object-size").is_some_and(|claimed| text::number(claimed) != Some(size)) {
        return Err(Code::InvalidRequest
            .with("The provided 'x-amz-mp-object-size' header value does not match what was computed."));
    }
    let kind = description.checksum.as_ref().map(checksum::type_name);
    if request.header("x-amz-checksum-type").is_some_and(|claimed| Some(claimed) != kind) {
        return Err(Code::InvalidRequest.with("The upload was created with another checksum type."));
    }
    let Some((algorithm, claimed)) = checksum::in_headers(request)? else { return Ok(()) };
    let claimed = algorithm.parse(claimed.split_once('-').map_or(claimed, |(value, _)| value))?;
    match description.checksum.as_ref().filter(|it| it.algorithm == algorithm.name()) {
        Some(checksum) if checksum.value == claimed => Ok(()),
        Some(_) => Err(algorithm.mismatch()),
        None => Err(Code::InvalidRequest.with(format!(
            "The parts of the upload have no checksums of the algorithm {}.",
            algorithm.name()
        ))),
    }
}

fn completion_response(call: &Call, version: &ObjectVersion) -> Response {
    let mut xml = Xml::new("CompleteMultipartUploadResult");
    xml.add("Location", call.object_url())
        .add("Bucket", &call.request.name.bucket)
        .add("Key", &call.request.name.key);
    checksum::add_of_object(xml.add("ETag", text::quoted(&version.description.etag)), version);
    call.confirm_write(Response::xml(&mut xml), version)
}
