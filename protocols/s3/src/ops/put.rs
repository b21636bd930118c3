//! Stores the body of a request as an object, or as a part of a multipart upload.

use api::{ObjectAction, ObjectWrite};

use super::{locks, multipart};
use crate::{
    call::Call,
    checksum, conditions,
    error::{Code, Outcome},
    google,
    payload::{MAX_BYTES, Payload, too_large},
    response::Response,
    text,
};

fn announced_size(payload: &Payload) -> Outcome<u64> {
    match payload.announced {
        None => Err(Code::MissingContentLength.with("You must provide the Content-Length HTTP header.")),
        Some(size) if size > MAX_BYTES => Err(too_large(size, MAX_BYTES)),
        Some(size) => Ok(size),
    }
}

pub(super) async fn object(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::PutObject).await?;
    let mut write = ObjectWrite {
        name: call.request.name.clone(),
        description: locks::describe_new_version(call)?,
        conditions: conditions::of_write(&call.request)?,
        is_posted: false,
    };
    if write.description.lock != api::VersionLock::default() {
        crate::payload::require_hash(&call.request, "an upload with a lock")?;
    }
    let mut payload = call.payload()?;
    payload.read_checksum(&call.request)?;
    let size = announced_size(&payload)?;
    // The commit checks the same, which is early enough for a small body.
    if size > api::INLINE_OBJECT_BYTES {
        call.objects.check_write(&write).await?;
    }
    let (mut writer, mut batch) = call.writer(size).await?;
    let received = call.receive(payload, Vec::new(), &mut *writer, &mut batch).await?;
    (write.description.etag, write.description.checksum) = (received.etag, Some(received.checksum));
    let version = writer.put_object(write).await?;
    let response = Response::ok().header("etag", text::quoted(&version.description.etag));
    Ok(call.confirm_write(response.checksum_of(&version), &version))
}

pub(super) async fn part(call: &mut Call) -> Outcome<Response> {
    call.allow_early(ObjectAction::PutObject).await?;
    let (upload, number, required) = multipart::find_for_part(call).await?;
    let mut payload = call.payload()?;
    let chosen = payload.read_checksum(&call.request)?;
    match (required, chosen) {
        (Some(required), Some(chosen)) if required != chosen => {
            let [expected, actual] = [required, chosen].map(|it| it.name().to_ascii_lowercase());
            let message = format!(
                "Checksum Type mismatch occurred, expected checksum Type: {expected}, actual checksum Type: {actual}"
            );
            return Err(Code::InvalidRequest.with(message));
        }
        (Some(required), None) => payload.use_algorithm(required),
        _ => {}
    }
    let (mut writer, mut batch) = call.writer(announced_size(&payload)?).await?;
    let received = call.receive(payload, Vec::new(), &mut *writer, &mut batch).await?;
    let header = checksum::header_name(&received.checksum.algorithm);
    let value = chosen.or(required).map(|_| text::base64(&received.checksum.value));
    let part = writer.put_part(received.into_part(upload, number)).await?;
    let response = Response::ok().header("etag", text::quoted(&part.etag)).header_if(&header, value);
    Ok(call.confirm_encryption(match call.request.is_for_google {
        true => google::add_hashes(response, &part.etag, part.checksum.as_ref()),
        false => response,
    }))
}
