//! Stores an object that arrives in one request: alone, or after its metadata in a multipart body.

use api::{ContentWriter, ObjectAction, ObjectWrite};
use md5::{Digest, Md5};
use protocol_common::{UploadBatch, http_text, transfer_memory};
use serde_json::{Value, json};

use crate::{
    call::{Call, MAX_JSON_BYTES, Reply},
    conditions,
    failure::{Outcome, invalid, not_implemented, too_large},
    hashes::{Hasher, Hashes},
    multipart::Multipart,
    request::new_name,
    resource::{self, CONTENT_ENCODING, CONTENT_TYPE},
};

/// Maximum number of bytes in one request. The index names all their chunks in one transaction.
pub(super) const MAX_BYTES: u64 = 100 << 30;

/// Returns the write that a request and its metadata describe, if the client may make it.
pub(super) async fn new_write(
    call: &mut Call,
    bucket: &str,
    fields: &Value,
    content_type: Option<&str>,
) -> Outcome<ObjectWrite> {
    let name =
        new_name(bucket, call.request.parameter("name").or(fields["name"].as_str()).unwrap_or_default())?;
    call.allow_early(ObjectAction::PutObject, &name).await?;
    let mut write =
        ObjectWrite { name, conditions: conditions::of_write(&call.request)?, ..ObjectWrite::default() };
    let attributes = &mut write.description.attributes;
    resource::patch(attributes, fields)?;
    for (name, value) in
        [(CONTENT_TYPE, content_type), (CONTENT_ENCODING, call.request.parameter("contentEncoding"))]
    {
        if let Some(value) = value {
            attributes.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        }
    }
    // This checks the size of the added fields.
    resource::patch(attributes, &Value::Null).map(|()| write)
}

/// Returns the number of bytes that the body will probably have, after decompression.
pub(super) fn expected_bytes(call: &Call) -> Option<u64> {
    call.request
        .header("content-length")
        .and_then(http_text::number)
        .filter(|_| call.request.header("content-encoding").is_none())
}

pub(super) async fn upload(call: &mut Call, bucket: &str) -> Outcome<Reply> {
    let (size, content_type) = (expected_bytes(call), call.request.header(CONTENT_TYPE).map(str::to_owned));
    let mut batch = UploadBatch::new(
        call.reserve(transfer_memory(size.unwrap_or(u64::MAX))).await?,
        &call.server.uploads,
    );
    let (mut multipart, fields, content_type) = match call.request.parameter("uploadType") {
        Some("multipart") => read_metadata(call, content_type.as_deref()).await?,
        Some("media") | None => (None, json!({}), content_type),
        Some(other) => return Err(invalid(format!("Invalid upload type: {other}"))),
    };
    let mut write = new_write(call, bucket, &fields, content_type.as_deref()).await?;
    let expected = [Hashes::in_resource(&fields)?, Hashes::in_headers(&call.request)?];
    // The commit checks the same, which is early enough for a small body.
    if size.is_none_or(|size| size > api::INLINE_OBJECT_BYTES) {
        call.objects.check_write(&write).await?;
    }
    let mut writer = call.objects.write(&write.name, size.unwrap_or(0)).await?;
    let hashes = receive(
        call,
        multipart.as_mut(),
        0..MAX_BYTES,
        Hasher::new(Some(Md5::new())),
        (&mut *writer, &mut batch),
    )
    .await?
    .0
    .finish();
    if let Some(multipart) = multipart {
        multipart.finish(&mut call.body).await?;
    }
    expected.iter().try_for_each(|expected| hashes.check(expected))?;
    hashes.describe(&mut write.description, 0);
    let name = write.name.clone();
    let version = writer.put_object(write).await?;
    Ok(Reply::ok(&call.describe(&name, &version)))
}

/// Reads a multipart body up to its bytes. Returns the rest, the metadata, and the type of the bytes.
async fn read_metadata(
    call: &mut Call,
    content_type: Option<&str>,
) -> Outcome<(Option<Multipart>, Value, Option<String>)> {
    let missing = || invalid("A multipart upload must have exactly two parts.");
    let mut multipart = Multipart::open(content_type, &mut call.body).await?;
    multipart.next_part(&mut call.body).await?.ok_or_else(missing)?;
    let text = multipart.read_part(&mut call.body, MAX_JSON_BYTES).await?;
    let (fields, headers) =
        (call.parse(&text).await?, multipart.next_part(&mut call.body).await?.ok_or_else(missing)?);
    let header = |name| headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    let is_plain =
        |coding: String| ["binary", "8bit", "7bit", "identity"].contains(&&*coding.to_ascii_lowercase());
    if !["content-transfer-encoding", CONTENT_ENCODING].into_iter().filter_map(header).all(is_plain) {
        return Err(not_implemented("codings of a part"));
    }
    Ok((Some(multipart), fields, header(CONTENT_TYPE)))
}

/// Passes the rest of the body, or of its present part, to `writer` and `hasher`, from the start of `taken` on. Fails
/// after its end. Returns the hasher, and the number of all received bytes.
pub(super) async fn receive(
    call: &mut Call,
    mut multipart: Option<&mut Multipart>,
    taken: std::ops::Range<u64>,
    mut hasher: Hasher,
    (writer, batch): (&mut dyn ContentWriter, &mut UploadBatch),
) -> Outcome<(Hasher, u64)> {
    let mut received = 0;
    loop {
        while match &mut multipart {
            Some(multipart) => batch.gather(multipart.next(&mut call.body), writer.pause()).await?,
            None => batch.gather(call.body.next(), writer.pause()).await?,
        } {}
        let Some(mut pieces) = batch.take().await? else { return Ok((hasher, received)) };
        for bytes in &mut pieces {
            let repeated = taken.start.saturating_sub(received).min(bytes.len() as u64);
            received += bytes.len() as u64;
            if received > MAX_BYTES {
                return Err(too_large(
                    "One request may have at most 100 GiB. Use a resumable upload with several chunks.",
                ));
            }
            if received > taken.end {
                return Err(invalid(
                    "Invalid request. The body is longer than the headers of its upload allow.",
                ));
            }
            *bytes = bytes.slice(repeated as usize..);
            writer.write(bytes).await?;
        }
        hasher = call.hash(hasher, pieces).await?;
    }
}
