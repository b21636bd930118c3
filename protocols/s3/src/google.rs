//! Translates Google's XML API, which is a dialect of S3. Source: Google's "XML API" for Cloud Storage.
//!
//! Most headers of Google have an equal at Amazon. The others are evaluated here, ignored, or refused.

use api::{NumberCondition, ObjectVersion};
use http::{HeaderName, HeaderValue, Method};
use protocol_common::http_text;

use crate::{
    error::{Code, Outcome, invalid_argument, not_implemented, too_small},
    payload::too_large,
    request::{GOOGLE_PREFIX, Request},
    response::Response,
    routing::{self, Operation},
    signature, text,
};

const CRC32C: &str = "x-amz-checksum-crc32c";
const CONTENT_HASH: &str = "x-amz-content-sha256";

/// The headers that mean the same at Amazon, without their prefix. All that begin with `meta-` do so too.
const EQUAL: &str = "acl content-sha256 copy-source copy-source-if-match copy-source-if-modified-since \
    copy-source-if-none-match copy-source-if-unmodified-since copy-source-range metadata-directive";
/// Lists the headers and form fields that need no action, without their prefix.
const IGNORED: &str = "algorithm api-client api-version credential date expires gcs-idempotency-token project-id \
    request-reason signature signedheaders user-project";

/// The headers that are stored with an object under their own names, where the JSON API finds them.
pub(crate) const STORED_HEADERS: [&str; 2] = ["x-goog-custom-time", "x-goog-storage-class"];
const STORAGE_CLASSES: &str = "ARCHIVE COLDLINE MULTI_REGIONAL NEARLINE REGIONAL STANDARD";

/// Returns whether the code of the JSON API must serve a request, because its answer depends on generations.
pub(crate) fn needs_json_api(request: &Request) -> bool {
    let is_plain = !request.is_virtual_host
        && routing::subresource(request).is_empty()
        && ["partNumber", "versionId"].iter().all(|name| request.parameter(name).is_none());
    let has_key = !request.name.key.is_empty();
    let needs_generations = match request.method {
        Method::GET | Method::HEAD => has_key,
        Method::POST => has_key && request.header("x-goog-resumable") == Some("start"),
        Method::DELETE => !request.name.bucket.is_empty(),
        _ => false,
    };
    is_plain && needs_generations && signature::is_of_google(request)
}

/// Adds the header of Amazon for each header of Google that has an equal. A signature does not cover the added headers.
pub(crate) fn translate(request: &mut Request) -> Outcome<()> {
    let headers = request
        .headers()
        .filter_map(|(name, value)| Some((name.strip_prefix(GOOGLE_PREFIX)?.to_owned(), value)));
    for (name, value) in headers.collect::<Vec<_>>() {
        if name == "hash" {
            for hash in value.split(',') {
                match hash.trim().split_once('=') {
                    Some(("crc32c", crc)) => request.add_header(CRC32C, crc)?,
                    Some(("md5", md5)) if request.header("content-md5").is_none_or(|it| it == md5) => {
                        request.add_header("content-md5", md5)?;
                    }
                    _ => return Err(invalid_argument("x-goog-hash", &value, "A hash is not valid.")),
                }
            }
        } else if has_equal(&name) {
            // Otherwise, a hash of the body that is not signed could replace a signed one.
            let equal = format!("x-amz-{name}");
            if request.header(&equal).is_some() {
                return Err(invalid_argument(
                    &equal,
                    &value,
                    "The request has this header with the prefix x-goog- too.",
                ));
            }
            request.add_header(&equal, &value)?;
        }
    }
    Ok(())
}

fn has_equal(name: &str) -> bool {
    name.starts_with("meta-") || routing::is_in(EQUAL, name)
}

/// Checks the headers and parameters that have no equal, and chooses the checksum that Google stores.
pub(crate) fn prepare(request: &mut Request, operation: Operation) -> Outcome<()> {
    use Operation::*;
    for (header, value) in request.headers() {
        match (header.strip_prefix(GOOGLE_PREFIX), operation) {
            (None, _) | (Some("hash"), PutObject | PostObject | UploadPart | CompleteMultipartUpload) => {}
            (
                Some("if-generation-match" | "if-metageneration-match"),
                PutObject | CopyObject | DeleteObject | CompleteMultipartUpload,
            ) => {}
            (Some("custom-time"), _) if text::parse_exact_time(&value).is_some() => {}
            (Some("storage-class"), _) if routing::is_in(STORAGE_CLASSES, &value) => {}
            (Some("content-length-range"), PutObject) => check_length(request, &value)?,
            (Some(name), _) if has_equal(name) || routing::is_in(IGNORED, name) => {}
            _ => return Err(not_implemented(&format!("the header {header}, or its value, in this request"))),
        }
    }
    // All generations have the same ACL.
    if operation != GetObjectAcl {
        refuse_generation(request)?;
    }
    let is_signed = request.header("authorization").is_some_and(|header| header.starts_with("GOOG4"));
    if is_signed && request.header(CONTENT_HASH).is_none() {
        request.add_header(CONTENT_HASH, signature::v4::EMPTY_HASH)?;
    }
    let has_chosen =
        request.headers().any(|(name, _)| name.starts_with("x-amz-") && name.contains("checksum"));
    match operation {
        _ if has_chosen || !signature::is_of_google(request) => Ok(()),
        PutObject | PostObject => request.add_header("x-amz-checksum-algorithm", "CRC32C"),
        CreateMultipartUpload => {
            request.add_header("x-amz-checksum-algorithm", "CRC32C")?;
            request.add_header("x-amz-checksum-type", crate::checksum::FULL_OBJECT)
        }
        _ => Ok(()),
    }
}

/// Refuses Google's dialect at the listener `s3`. A URL that was signed for the listener `gcs` would lose its limits there.
pub(crate) fn refuse(request: &Request) -> Outcome<()> {
    let parameters = request.parameters.iter().map(|(name, _)| name.as_str());
    let mut names = request.sent_headers.keys().map(HeaderName::as_str).chain(parameters);
    let asks_for_something = |name: &&str| {
        let parts = name
            .split_at_checked(GOOGLE_PREFIX.len())
            .filter(|(start, _)| start.eq_ignore_ascii_case(GOOGLE_PREFIX));
        parts.is_some_and(|(_, name)| !routing::is_in(IGNORED, name))
    };
    match names.find(asks_for_something) {
        Some(name) => Err(not_implemented(&format!("{name} on this port; use the listener `gcs`"))),
        None => refuse_generation(request),
    }
}

/// Refuses the parameters without which a request would read, replace or delete the live object.
fn refuse_generation(request: &Request) -> Outcome<()> {
    match ["generation", "upload_id"].into_iter().find(|name| request.parameter(name).is_some()) {
        Some(name) => Err(not_implemented(&format!("the parameter {name} in this request"))),
        None => Ok(()),
    }
}

/// Checks the length of the body against `MIN,MAX`. Signed URLs limit uploads in this way.
fn check_length(request: &Request, range: &str) -> Outcome<()> {
    let (min, max) = http_text::length_range(range)
        .ok_or_else(|| invalid_argument("x-goog-content-length-range", range, "The range is not valid."))?;
    match request.content_length() {
        None => Err(Code::MissingContentLength.with("A range of lengths needs the header Content-Length.")),
        Some(length) if length < min => Err(too_small()),
        Some(length) if length > max => Err(too_large(length, max)),
        Some(_) => Ok(()),
    }
}

/// Reads the header `x-goog-if-NAME-match`. Requests to the listener `s3` have no such condition.
pub(crate) fn condition(request: &Request, name: &str) -> Outcome<NumberCondition> {
    if !request.is_for_google {
        return Ok(NumberCondition::default());
    }
    let name = format!("{GOOGLE_PREFIX}if-{name}-match");
    let parse = |value| {
        text::number(value).ok_or_else(|| invalid_argument(&name, value, "The value must be a number."))
    };
    Ok(NumberCondition { equals: request.header(&name).map(parse).transpose()?, differs: None })
}

/// Adds the hashes of a written object or part.
pub(crate) fn add_hashes(
    mut response: Response,
    etag: &str,
    checksum: Option<&api::ObjectChecksum>,
) -> Response {
    let crc = checksum.filter(|it| it.algorithm == "CRC32C" && !it.is_composite);
    let hashes = [
        crc.map(|crc| format!("crc32c={}", text::base64(&crc.value))),
        core_types::from_hex(etag).map(|md5| format!("md5={}", text::base64(&md5))),
    ];
    for hash in hashes.into_iter().flatten().filter_map(|hash| HeaderValue::try_from(hash).ok()) {
        response.0.headers_mut().append("x-goog-hash", hash);
    }
    response
}

/// Adds the headers with which Google describes a written object.
pub(crate) fn add_version(response: Response, version: &ObjectVersion) -> Response {
    add_hashes(response, &version.description.etag, version.description.checksum.as_ref())
        .header("x-goog-generation", version.generation)
        .header("x-goog-metageneration", version.metageneration())
        .header("x-goog-stored-content-length", version.size)
}
