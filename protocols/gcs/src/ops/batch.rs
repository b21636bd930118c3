//! Executes a batch: a multipart body with a request of HTTP in each part. The calls run in any order.

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{Method, Uri};
use protocol_common::{
    HttpResponse, ResponseBody, ResponseHead,
    multipart::{MAX_HEADERS, header_map},
};

use crate::{
    body::Body,
    call::{Call, Reply},
    failure::{Outcome, invalid, too_large},
    multipart::Multipart,
    refusals,
    request::Request,
    routing::{self, Route},
};

/// Maximum number of calls. Google documents 100, and its Python client sends up to 1,000.
const MAX_CALLS: usize = 1_000;

/// Maximum total size of the calls, in bytes.
const MAX_BYTES: usize = 2 << 20;

/// Memory for the reply to one call, in bytes.
const REPLY_BYTES: usize = 48 << 10;

/// Number of calls that run at the same time.
const PARALLEL_CALLS: usize = 16;

pub(super) async fn execute<F: Future<Output = Outcome<Reply>>>(
    call: &mut Call,
    execute: impl Fn(Call, Route) -> F,
) -> Outcome<HttpResponse> {
    call.keep_memory(2 * MAX_BYTES).await?;
    let mut multipart = Multipart::open(call.request.header("content-type"), &mut call.body).await?;
    let (mut parts, mut bytes) = (Vec::new(), 0);
    while let Some(headers) = multipart.next_part(&mut call.body).await? {
        let id = headers
            .get("content-id")
            .and_then(|id| id.to_str().ok())
            .map(|id| id.trim_matches(['<', '>']).to_owned());
        let part = multipart.read_part(&mut call.body, MAX_BYTES).await?;
        bytes += part.len() + id.as_ref().map_or(0, String::len);
        if bytes > MAX_BYTES || parts.len() == MAX_CALLS {
            return Err(too_large(format!(
                "A batch may have at most {MAX_CALLS} calls and {MAX_BYTES} bytes."
            )));
        }
        parts.push((id, Bytes::from(part)));
    }
    call.keep_memory(parts.len() * REPLY_BYTES).await?;
    let (server, client, principal, origin) =
        (&call.server, &call.client, &call.principal, &call.request.origin);
    let xml_api = &call.xml_api;
    let begin = |part| -> Outcome<F> {
        let (request, body) = decode_call(part, origin)?;
        let route = routing::route(&request)?;
        refusals::check_request(&request)?;
        let mut call =
            Call::new((server.clone(), xml_api.clone()), client.clone(), principal.clone(), request)?;
        call.body = Body::of(body);
        Ok(execute(call, route))
    };
    let boundary = format!("batch_{:032x}", server.setup.entropy.uuid());
    let answer = |(id, part): (Option<String>, Bytes)| {
        let (begun, boundary) = (begin(part), &boundary);
        async move {
            let Reply(status, json) = async { begun?.await }.await.unwrap_or_else(Reply::of_failure);
            let id = id.map(|id| format!("Content-ID: <response-{id}>\r\n")).unwrap_or_default();
            let head = format!(
                "HTTP/1.1 {status}\r\nContent-Type: application/json; charset=UTF-8\r\nContent-Length: {}",
                json.len()
            );
            format!("--{boundary}\r\nContent-Type: application/http\r\n{id}\r\n{head}\r\n\r\n{json}\r\n")
        }
    };
    let text = stream::iter(parts).map(answer).buffered(PARALLEL_CALLS).collect::<String>().await
        + &format!("--{boundary}--\r\n");
    Ok(HttpResponse::new(ResponseBody::full(text))
        .with_header("content-type", format!("multipart/mixed; boundary={boundary}")))
}

/// Returns the request in a part, and its body.
pub(crate) fn decode_call(part: Bytes, origin: &str) -> Outcome<(Request, Bytes)> {
    let malformed = || invalid("A part of the batch is no request of HTTP.");
    // A call without a body may lack its empty line, and some clients leave out the version of HTTP.
    let text = [&part[..], b"\r\n\r\n"].concat();
    let start = memchr::memchr(b'\n', &text).unwrap_or_default() + 1;
    let mut words = std::str::from_utf8(&text[..start]).map_err(|_| malformed())?.split_ascii_whitespace();
    let method = words.next().and_then(|method| method.parse::<Method>().ok()).ok_or_else(malformed)?;
    let uri = words.next().and_then(|uri| uri.parse::<Uri>().ok()).ok_or_else(malformed)?;
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let Ok(httparse::Status::Complete((length, headers))) =
        httparse::parse_headers(&text[start..], &mut headers)
    else {
        return Err(malformed());
    };
    let target = uri.path_and_query().ok_or_else(malformed)?.as_str();
    Ok((
        Request::decode(method, target, header_map(headers), origin.to_owned())?,
        part.slice(part.len().min(start + length)..),
    ))
}
