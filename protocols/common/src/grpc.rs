//! Serves calls of gRPC over HTTP/2.
//!
//! This module handles paths, metadata, deadlines, the framing of messages, and the status that ends each call. A
//! [`GrpcService`] gets and returns encoded messages. Error texts are those of gRPC's implementation in Go, because
//! some clients compare them.

mod messages;
mod read_ahead;
mod response_stream;
mod status;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{
    HeaderMap, Version,
    header::{CONTENT_TYPE, HeaderName, HeaderValue},
};

use crate::{BoxFuture, HttpClient, HttpRequest, HttpResponse, ResponseBody};
use status::trailers;

pub(crate) use messages::MESSAGE_PREFIX_BYTES;
pub use messages::{Disconnected, Requests, Responses, message_prefix, take_message};
pub use response_stream::ResponseStream;
pub use status::{Code, Status};

static GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
static GRPC_TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");

/// A call of a method.
pub struct Call {
    /// Headers of the request, which contain the metadata of the call.
    pub metadata: HeaderMap,
    /// Time after which the client gives up. [`handle`] enforces it.
    pub timeout: Option<Duration>,
    /// The client.
    pub client: Arc<HttpClient>,
}

/// Number of messages in a call of a method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MethodKind {
    /// One request and one response.
    Unary,
    /// Any number of responses, and one or more requests.
    Streaming,
}

/// Executes calls of gRPC. The futures are dropped if the client cancels the call or disconnects.
pub trait GrpcService: Send + Sync + 'static {
    /// The service's description of a method.
    type Method: Send;

    /// Returns the method with this path, such as `/etcdserverpb.KV/Range`, and its kind. Returns `None` if there is no
    /// such method.
    fn find_method(&self, path: &str) -> Option<(Self::Method, MethodKind)>;

    /// Executes a call with one request, and returns the response.
    fn unary(&self, method: Self::Method, call: Call, request: Bytes) -> BoxFuture<Result<Bytes, Status>>;

    /// Executes a call with any number of responses. The future runs only while the client accepts responses.
    fn streaming(
        &self,
        method: Self::Method,
        call: Call,
        requests: Requests,
        responses: Responses,
    ) -> BoxFuture<Result<(), Status>>;
}

/// Returns whether a request is a call of gRPC.
pub fn is_grpc<B>(request: &http::Request<B>) -> bool {
    let content_type = request.headers().get(CONTENT_TYPE).map(HeaderValue::as_bytes);
    let suffix = content_type.and_then(|name| name.strip_prefix(b"application/grpc"));
    // Other types have this prefix too, such as `application/grpc-web`.
    request.version() == Version::HTTP_2 && matches!(suffix, Some([] | [b'+' | b';', ..]))
}

/// Executes a call of gRPC. A request message may have at most `max_message_bytes`.
pub async fn handle(
    service: &impl GrpcService,
    client: Arc<HttpClient>,
    request: HttpRequest,
    max_message_bytes: usize,
) -> HttpResponse {
    let (mut headers, body) = match execute(service, client, request, max_message_bytes).await {
        Ok(body) => (HeaderMap::with_capacity(1), body),
        // Without messages, the headers of the response are also its trailers.
        Err(status) => (trailers(Err(status)), ResponseBody::empty()),
    };
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    let mut response = HttpResponse::new(body);
    *response.headers_mut() = headers;
    response
}

async fn execute(
    service: &impl GrpcService,
    client: Arc<HttpClient>,
    request: HttpRequest,
    max_message_bytes: usize,
) -> Result<ResponseBody, Status> {
    let (head, mut body) = request.into_parts();
    let path = head.uri.path();
    let (method, kind) = service.find_method(path).ok_or_else(|| unknown_method(path))?;
    check_encoding(&head.headers)?;
    let timeout = read_timeout(&head.headers)?;
    let call = Call { metadata: head.headers, timeout, client };
    match kind {
        MethodKind::Unary => {
            let respond = async {
                let request = messages::receive_one(&mut body, max_message_bytes).await?;
                let request = request.ok_or(Status::new(Code::Internal, "the call has no request"))?;
                service.unary(method, call, request).await
            };
            let response = with_deadline(timeout, respond).await?;
            Ok(ResponseBody::message(response, trailers(Ok(()))))
        }
        MethodKind::Streaming => Ok(ResponseBody::messages(|responses| {
            let running =
                service.streaming(method, call, Requests::receive(body, max_message_bytes), responses);
            Box::pin(async move { trailers(with_deadline(timeout, running).await) })
        })),
    }
}

async fn with_deadline<T>(
    timeout: Option<Duration>,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let Some(timeout) = timeout else { return call.await };
    let result = runtime::time::timeout(timeout, call).await;
    result.unwrap_or(Err(Status::new(Code::DeadlineExceeded, "context deadline exceeded")))
}

fn unknown_method(path: &str) -> Status {
    let message = match path.strip_prefix('/').unwrap_or(path).rsplit_once('/') {
        Some((service, method)) => format!("unknown method {method} for service {service}"),
        None => format!("malformed method name: {path:?}"),
    };
    Status::new(Code::Unimplemented, message)
}

/// Fails if the client compresses its messages.
fn check_encoding(headers: &HeaderMap) -> Result<(), Status> {
    match headers.get(&GRPC_ENCODING).filter(|encoding| *encoding != "identity") {
        None => Ok(()),
        Some(encoding) => Err(Status::new(
            Code::Unimplemented,
            format!("grpc: Decompressor is not installed for grpc-encoding {encoding:?}"),
        )),
    }
}

fn read_timeout(headers: &HeaderMap) -> Result<Option<Duration>, Status> {
    let Some(value) = headers.get(&GRPC_TIMEOUT) else { return Ok(None) };
    let timeout = parse_timeout(value.as_bytes());
    let error = || Status::new(Code::Internal, format!("malformed grpc-timeout: {value:?}"));
    timeout.map(Some).ok_or_else(error)
}

/// Parses a timeout, which consists of up to 8 digits and a unit.
fn parse_timeout(text: &[u8]) -> Option<Duration> {
    let (unit, digits) = text.split_last()?;
    if !(1..=8).contains(&digits.len()) || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let count = digits.iter().fold(0, |count, digit| count * 10 + u64::from(digit - b'0'));
    Some(match unit {
        b'H' => Duration::from_secs(count * 3600),
        b'M' => Duration::from_secs(count * 60),
        b'S' => Duration::from_secs(count),
        b'm' => Duration::from_millis(count),
        b'u' => Duration::from_micros(count),
        b'n' => Duration::from_nanos(count),
        _ => return None,
    })
}
