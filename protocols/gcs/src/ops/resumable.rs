//! Runs resumable uploads. Each is a multipart upload of the store, with a part for each request that has new bytes.
//!
//! A part never replaces another one. So the bytes that the server has confirmed stay, even if a request arrives late.

use std::{sync::Arc, time::Duration};

use api::{
    Login, NewPart, ObjectAction, ObjectContent, ObjectDescription, ObjectError, ObjectName, ObjectPart,
    ObjectVersion, ObjectWrite, Principal, UploadId, WriteConditions,
};
use core_types::RoleId;
use http::{Method, StatusCode};
use md5::{Digest, Md5};
use protocol_common::{HttpResponse, ResponseHead, UploadBatch, http_text, transfer_memory};
use serde_json::Value;

use super::upload;
use crate::{
    NAME,
    call::{Call, Reply},
    failure::{Failure, Outcome, invalid, unavailable},
    hashes::{self, Hasher, Hashes},
    session::Session,
};

/// Time after which an unfinished upload is aborted, as at Google.
const LIFETIME: Duration = Duration::from_secs(7 * 86_400);

/// Minimum size of a chunk that is not the last one, in bytes.
const MIN_CHUNK_BYTES: u64 = 256 << 10;

/// Maximum number of chunks.
const MAX_CHUNKS: usize = 10_000;

/// Memory of the description of a part, in bytes.
const PART_BYTES: usize = 250;

/// Maximum number of stored bytes that the last request of an upload reads again to compute the MD5 hash.
/// The limit does not apply if the client has sent a hash to compare.
const MAX_HASHED_BYTES: u64 = 256 << 20;

/// The header `Content-Range` of a chunk, as far as the client knows its numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ContentRange {
    /// Offset of the body. `None` in a request for the status.
    start: Option<u64>,
    /// Offset after the body.
    end: Option<u64>,
    total: Option<u64>,
}

impl ContentRange {
    /// Reads `bytes FIRST-LAST/TOTAL`. The range, its end and the total may each be a star.
    pub(crate) fn parse(header: &str) -> Option<ContentRange> {
        let number = |text: &str| {
            if text == "*" {
                Some(None)
            } else {
                http_text::number(text).filter(|it| *it < 1 << 62).map(Some)
            }
        };
        let (range, total) = header.strip_prefix("bytes")?.trim().split_once('/')?;
        let (start, end) = match range.split_once('-') {
            None => (number(range).filter(Option::is_none)?, None),
            // Some clients end an upload with a chunk of no bytes, such as `0--1`.
            Some((start, "-1")) => (Some(number(start)??), Some(0)),
            Some((start, last)) => (Some(number(start)??), number(last)?.map(|last| last + 1)),
        };
        let total = number(total)?;
        let is_ordered =
            |low: Option<u64>, high: Option<u64>| low.zip(high).is_none_or(|(low, high)| low <= high);
        (is_ordered(start, end) && is_ordered(end.or(start), total)).then_some(ContentRange {
            start,
            end,
            total,
        })
    }

    /// Returns whether the object ends with this request. A body of unknown length is the rest of the object.
    fn is_last(&self, stored: u64) -> bool {
        match self.start {
            Some(_) => self.end.is_none() || self.end == self.total,
            None => self.total == Some(stored),
        }
    }
}

pub(super) async fn begin(call: &mut Call, bucket: &str, fields: &Value) -> Outcome<HttpResponse> {
    let content_type = call.request.header("x-upload-content-type").map(str::to_owned);
    let write = upload::new_write(call, bucket, fields, content_type.as_deref()).await?;
    let mut session = Session {
        upload: 0,
        bucket: bucket.to_owned(),
        key: write.name.key.clone(),
        user: if let Principal::User(login) = &call.principal {
            Some((login.role.0, login.name.clone()))
        } else {
            None
        },
        conditions: [write.conditions.generation, write.conditions.metageneration],
        hashes: Hashes::in_resource(fields)?.and(Hashes::in_headers(&call.request)?)?,
        size: call.request.number("x-upload-content-length")?,
        lengths: call
            .request
            .header("x-goog-content-length-range")
            .map(|range| {
                http_text::length_range(range)
                    .ok_or_else(|| invalid(format!("Invalid range of lengths: {range}")))
            })
            .transpose()?,
    };
    call.objects.check_write(&write).await?;
    let key = call.server.store.objects()?.signing_key().await?;
    session.upload = call.objects.create_upload(&write.name, write.description, Some(LIFETIME)).await?.0;
    let (origin, id) = (&call.request.origin, session.encode(&key));
    let location = format!(
        "{origin}/upload/storage/v1/b/{}/o?uploadType=resumable&upload_id={id}",
        http_text::escape_parameter(bucket)
    );
    Ok(Reply(StatusCode::OK, String::new())
        .into_response()
        .with_header("location", location)
        .with_header("x-guploader-uploadid", id))
}

/// An upload in progress.
struct Upload {
    session: Session,
    name: ObjectName,
    description: ObjectDescription,
    parts: Vec<ObjectPart>,
}

/// Stores a chunk, answers a request for the status, or cancels the upload.
pub(super) async fn resume(call: &mut Call) -> Outcome<HttpResponse> {
    let (session, name) = log_in(call).await?;
    let id = UploadId(session.upload);
    if call.request.method == Method::DELETE {
        call.objects.abort_upload(&name, id).await?;
        return Err(Failure::new(
            StatusCode::from_u16(499).expect("a valid status"),
            "clientClosedRequest",
            "The upload was cancelled.",
        ));
    }
    let mut batch = UploadBatch::new(call.reserve(transfer_memory(u64::MAX)).await?, &call.server.uploads);
    let outcome = async {
        let (found, parts) =
            call.objects.find_upload(ObjectAction::PutObject, &name, id, 0, MAX_CHUNKS).await?;
        call.keep_memory(parts.len() * PART_BYTES).await?;
        advance(
            call,
            Upload { session, name: name.clone(), description: found.description, parts },
            &mut batch,
        )
        .await
    };
    let version = match outcome.await {
        Ok(Ok(version)) => version,
        Ok(Err(stored)) => return Ok(incomplete(call, stored)),
        // An earlier request may have finished the upload.
        Err(failure) if failure.status == StatusCode::NOT_FOUND => {
            let version = call.find_for(ObjectAction::PutObject, &name, None).await?.version;
            Some(version)
                .filter(|it| it.description.upload.is_some_and(|(upload, _)| upload == id.0))
                .ok_or(failure)?
        }
        Err(failure) => return Err(failure),
    };
    Ok(Reply::ok(&call.describe(&name, &version)).into_response())
}

/// Checks the id of the upload, and continues the call as the user who has begun it.
async fn log_in(call: &mut Call) -> Outcome<(Session, ObjectName)> {
    let key = call.server.store.objects()?.signing_key().await?;
    let session = Session::decode(call.request.parameter("upload_id").unwrap_or_default(), &key)
        .ok_or(ObjectError::NoUpload)?;
    if let Some((role, name)) = session.user.clone() {
        let address = call.client.peer.ip();
        call.log_in(Principal::User(Arc::new(Login { role: RoleId(role), name, protocol: NAME, address })))?;
    }
    let name = ObjectName { bucket: session.bucket.clone(), key: session.key.clone() };
    call.allow_early(ObjectAction::PutObject, &name).await?;
    call.client.confirm_login(&call.principal);
    Ok((session, name))
}

/// Returns the object if the request finishes it, and otherwise the number of stored bytes.
async fn advance(
    call: &mut Call,
    mut upload: Upload,
    batch: &mut UploadBatch,
) -> Outcome<Result<ObjectVersion, u64>> {
    let stored: u64 = upload.parts.iter().map(|part| part.size).sum();
    let range = range_of(call, &upload, stored)?;
    let (start, is_last) = (range.start.unwrap_or(stored), range.is_last(stored));
    if !is_last && range.end.is_none_or(|end| end <= stored) {
        return Ok(Err(stored));
    }
    let length = range.end.or(range.total).map(|end| end - start);
    if let Some((announced, _)) =
        upload::expected_bytes(call).zip(length).filter(|(announced, length)| announced != length)
    {
        return Err(mismatch(announced));
    }
    let expected = [upload.session.hashes, Hashes::in_headers(&call.request)?];
    let needs_md5 = is_last && (stored <= MAX_HASHED_BYTES || expected.iter().any(|it| it.md5.is_some()));
    let hasher = Hasher::new(if needs_md5 { md5_of(call, &upload.parts).await? } else { None });
    let mut writer =
        call.objects.write(&upload.name, range.end.map_or(0, |end| end.saturating_sub(stored))).await?;
    let (min, max) = upload.session.lengths.unwrap_or((0, u64::MAX));
    let (hasher, received) = upload::receive(
        call,
        None,
        stored - start..length.unwrap_or(upload::MAX_BYTES).min(max.saturating_sub(start)),
        hasher,
        (&mut *writer, batch),
    )
    .await?;
    if length.is_some_and(|length| received != length) || start + received < stored {
        return Err(mismatch(received));
    }
    if is_last && start + received < min {
        return Err(invalid(format!("The object must have at least {min} bytes.")));
    }
    let (size, new) = (hasher.size, hasher.finish());
    let crcs = upload.parts.iter().map(|part| (hashes::crc_in(part.checksum.as_ref()), part.size));
    let hashes = Hashes {
        crc: is_last.then(|| hashes::combined_crc(crcs.chain([(new.crc, size)]))).flatten(),
        md5: new.md5,
    };
    let id = UploadId(upload.session.upload);
    if let Some(failure) =
        expected.iter().find_map(|expected| hashes.check(expected).err()).filter(|_| is_last)
    {
        // A writer may lack the permission to abort. The upload then expires.
        _ = call.objects.abort_upload(&upload.name, id).await;
        return Err(failure);
    }
    if size > 0 || upload.parts.is_empty() {
        let (number, etag) = (upload.parts.len() as u32 + 1, String::new());
        upload.parts.push(
            writer
                .put_part(NewPart { upload: id, number, etag, checksum: new.checksum(), replaces: false })
                .await?,
        );
    }
    if is_last { finish(call, upload, hashes).await.map(Ok) } else { Ok(Err(stored + size)) }
}

fn mismatch(bytes: u64) -> Failure {
    invalid(format!(
        "Invalid request. The body has {bytes} bytes, which does not match the Content-Range header."
    ))
}

/// Returns the range of the request, if it can continue an upload that has `stored` bytes.
fn range_of(call: &Call, upload: &Upload, stored: u64) -> Outcome<ContentRange> {
    let mut range = match call.request.header("content-range") {
        Some(header) => ContentRange::parse(header)
            .ok_or_else(|| invalid(format!("Failed to parse Content-Range header: {header}")))?,
        None => ContentRange { start: Some(0), end: None, total: None },
    };
    let declared = range.total.zip(upload.session.size);
    range.total = range.total.or(upload.session.size);
    if declared.is_some_and(|(now, before)| now != before)
        || range.total.is_some_and(|total| total < stored.max(range.end.unwrap_or(0)))
    {
        return Err(invalid(
            "Invalid request. The total size differs from the earlier one, or is less than the uploaded size.",
        ));
    }
    if let Some(start) = range.start.filter(|start| *start > stored) {
        return Err(unavailable(format!(
            "Invalid request. According to the Content-Range header, the upload offset is {start} byte(s), which exceeds already uploaded size of {stored} byte(s)."
        )));
    }
    if let Some((start, end)) =
        range.start.zip(range.end).filter(|(_, end)| !range.is_last(stored) && *end > stored)
    {
        if end - start < MIN_CHUNK_BYTES {
            return Err(invalid(format!(
                "Invalid request. Each chunk but the last must have at least {MIN_CHUNK_BYTES} bytes."
            )));
        }
        if upload.parts.len() + 1 >= MAX_CHUNKS {
            return Err(invalid(format!("An upload may have at most {MAX_CHUNKS} chunks. Use larger ones.")));
        }
    }
    Ok(range)
}

/// Returns the state of MD5 after the stored parts. No node keeps it between requests.
async fn md5_of(call: &mut Call, parts: &[ObjectPart]) -> Outcome<Option<Md5>> {
    let mut hasher = Hasher::new(Some(Md5::new()));
    for part in parts {
        let mut reader = call.objects.read(ObjectContent::Stored(part.content), 0..part.size);
        while let Some(bytes) = reader.next().await? {
            hasher = call.hash(hasher, vec![bytes]).await?;
        }
    }
    Ok(hasher.md5)
}

async fn finish(
    call: &mut Call,
    Upload { session, name, mut description, parts }: Upload,
    hashes: Hashes,
) -> Outcome<ObjectVersion> {
    hashes.describe(&mut description, session.upload);
    description.upload = Some((session.upload, parts.len() as u32));
    let [generation, metageneration] = session.conditions;
    let write = ObjectWrite {
        name,
        description,
        conditions: WriteConditions { generation, metageneration, ..WriteConditions::default() },
        is_posted: false,
    };
    Ok(call.objects.complete_upload(write, UploadId(session.upload), parts).await?)
}

/// Returns "308 Resume Incomplete". Go's client asks for it in a header, because its library takes 308 for a redirect.
fn incomplete(call: &Call, stored: u64) -> HttpResponse {
    let is_in_header = call.request.header("x-guploader-no-308") == Some("yes");
    Reply(if is_in_header { StatusCode::OK } else { StatusCode::PERMANENT_REDIRECT }, String::new())
        .into_response()
        .with_header_if("x-http-status-code-override", is_in_header.then_some(308))
        .with_header_if("range", stored.checked_sub(1).map(|last| format!("bytes=0-{last}")))
}
