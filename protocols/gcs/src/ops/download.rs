//! Sends the bytes of an object, for the JSON API and for the XML API.

use api::{ContentReader, ObjectName, ObjectVersion};
use core_types::{Error, MemoryReservation};
use futures_util::{StreamExt, stream};
use http::{Method, StatusCode};
use protocol_common::{HttpResponse, ResponseBody, ResponseHead, http_text, transfer_memory};

use crate::{
    call::{Call, failure_response},
    conditions,
    failure::{Failure, Outcome},
    gzip::Gunzip,
    hashes::Hashes,
    request::Request,
    resource::{self, CONTENT_ENCODING, CONTENT_TYPE, DEFAULT_CONTENT_TYPE, USER_PREFIX},
};

pub(super) async fn download(call: &mut Call, name: &ObjectName) -> Outcome<HttpResponse> {
    let found = call.find(name, call.request.number("generation")?).await?;
    conditions::check_object_read(&call.request, &found.version)?;
    let (size, mut response) = (found.version.size, describe(&call.request, &found.version));
    if is_decompressed(&call.request, &found.version) {
        let memory = call.reserve(2 * transfer_memory(u64::MAX)).await?;
        *response.body_mut() = decompressed(call.objects.read(found.content, 0..size), memory);
        // The hashes belong to the stored bytes.
        [CONTENT_ENCODING, "x-goog-hash", "accept-ranges"]
            .into_iter()
            .for_each(|name| drop(response.headers_mut().remove(name)));
        return Ok(response.with_header("x-guploader-response-body-transformations", "gunzipped"));
    }
    let range = range_header(&call.request, &response);
    let range = match range.and_then(|header| http_text::byte_range(header, size)) {
        None => 0..size,
        Some(range) if range.is_empty() => {
            let failure = Failure::new(
                StatusCode::RANGE_NOT_SATISFIABLE,
                "requestedRangeNotSatisfiable",
                "Request range not satisfiable",
            );
            return Ok(failure_response(failure, call.request.parameter("alt").is_none())
                .with_header("content-range", format_args!("bytes */{size}")));
        }
        Some(range) => {
            let content_range = format!("bytes {}-{}/{size}", range.start, range.end - 1);
            response =
                response.with_status(StatusCode::PARTIAL_CONTENT).with_header("content-range", content_range);
            range
        }
    };
    let length = range.end - range.start;
    if call.request.method == Method::GET {
        let objects = call.objects.clone();
        let open = move |range| objects.read(found.content.clone(), range);
        let body = ResponseBody::download(call.server.downloads.clone(), call.memory(), range, open);
        *response.body_mut() = body.await?;
    }
    Ok(response.with_header("content-length", length))
}

/// Returns the header `Range`, unless the header `If-Range` names another state of the object.
fn range_header<'a>(request: &'a Request, response: &HttpResponse) -> Option<&'a str> {
    let is_current = |validator: &str| {
        ["etag", "last-modified"]
            .iter()
            .any(|name| response.headers().get(*name).is_some_and(|it| it == validator))
    };
    request.header("range").filter(|_| request.header("if-range").is_none_or(is_current))
}

/// Returns whether the server must decompress an object. Google calls this decompressive transcoding, and ignores ranges.
fn is_decompressed(request: &Request, version: &ObjectVersion) -> bool {
    let attribute = |name: &str| version.description.attributes.get(name).map_or("", String::as_str);
    attribute(CONTENT_ENCODING) == "gzip"
        && !attribute("cache-control").contains("no-transform")
        && !request.header("accept-encoding").is_some_and(|it| it.contains("gzip"))
}

fn decompressed(reader: Box<dyn ContentReader>, memory: MemoryReservation) -> ResponseBody {
    let not_gzip = |error| Error::invalid(format!("the object is not valid gzip: {error}"));
    let pieces = stream::try_unfold(Some((reader, Gunzip::new(), memory)), move |state| async move {
        let Some((mut reader, mut gzip, memory)) = state else { return Ok(None) };
        loop {
            if let Some(bytes) = gzip.next().await.map_err(not_gzip)? {
                return Ok(Some((bytes, Some((reader, gzip, memory)))));
            }
            match reader.next().await? {
                Some(bytes) => gzip.input = bytes,
                None => return Ok(Some((gzip.finish().map_err(not_gzip)?, None))),
            }
        }
    });
    ResponseBody::from_source(pieces.boxed())
}

fn describe(request: &Request, version: &ObjectVersion) -> HttpResponse {
    let attributes = &version.description.attributes;
    let stored = Hashes::of_object(&version.description);
    let hashes = ["crc32c", "md5"].into_iter().zip(stored.texts());
    let hashes: Vec<String> = hashes.filter_map(|(name, text)| Some(format!("{name}={}", text?))).collect();
    // If this header says `identity`, the client for Node.js rejects a download that has no CRC-32C.
    let stored_encoding =
        attributes.get(CONTENT_ENCODING).map(String::as_str).or(stored.crc.map(|_| "identity"));
    let is_xml_api = request.parameter("alt").is_none();
    let etag = if is_xml_api { format!("\"{}\"", version.description.etag) } else { resource::etag(version) };
    let mut response = HttpResponse::new(ResponseBody::empty())
        .with_header(CONTENT_TYPE, DEFAULT_CONTENT_TYPE)
        // A script with the origin of this server could otherwise use the browser's access to all buckets.
        .with_header("content-security-policy", "sandbox")
        .with_header("accept-ranges", "bytes")
        .with_header("etag", etag)
        .with_header("last-modified", http_text::http_time(version.modified_us))
        .with_header("x-goog-generation", version.generation)
        .with_header("x-goog-metageneration", version.metageneration())
        .with_header("x-goog-storage-class", "STANDARD")
        .with_header("x-goog-stored-content-length", version.size)
        .with_header_if("x-goog-stored-content-encoding", stored_encoding);
    if is_xml_api {
        for hash in hashes.into_iter().filter_map(|hash| hash.try_into().ok()) {
            response.headers_mut().append("x-goog-hash", hash);
        }
    } else {
        response = response.with_header_if("x-goog-hash", (!hashes.is_empty()).then(|| hashes.join(",")));
    }
    let response =
        attributes.iter().fold(response, |response, (name, value)| match name.strip_prefix(USER_PREFIX) {
            Some(key) => response.with_header_if(
                &format!("x-goog-meta-{key}"),
                is_xml_api.then(|| http_text::header_value(value, true)),
            ),
            None => response.with_header_if(
                name,
                resource::FIELDS
                    .iter()
                    .any(|(_, it)| it == name)
                    .then(|| http_text::header_value(value, false)),
            ),
        });
    ["content-disposition", CONTENT_TYPE].into_iter().fold(response, |response, name| {
        response.with_header_if(name, request.parameter(&format!("response-{name}")))
    })
}
