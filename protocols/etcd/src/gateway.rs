//! Answers requests in JSON, as the gateway of etcd does. Each operation has a path, to which clients send its request
//! with POST.
//!
//! Requests are translated to Protocol Buffers, and responses back (`protocol_common::protobuf_json`), so operations do not know that
//! the client speaks JSON. If an operation has several responses, each of them is a line `{"result":...}`. A request of
//! such an operation may consist of several JSON objects.
//!
//! Clients that want to send requests later, too, open a WebSocket (`gateway/websocket.rs`).

#[cfg(test)]
mod tests;
mod websocket;

use std::{fmt::Display, sync::Arc};

use bytes::Bytes;
use http::{
    HeaderValue, Method, StatusCode,
    header::{CONTENT_TYPE, WWW_AUTHENTICATE},
    request::Parts,
};
use protocol_common::{
    HttpClient, HttpRequest, HttpResponse, ResponseBody,
    grpc::{Call, Code, MethodKind, Requests, ResponseStream, Status},
    is_websocket_handshake,
};
use serde::de::IgnoredAny;
use serde_json::json;

use crate::{
    operations::{OPERATIONS, Operation},
    service::EtcdService,
};

/// Maximum number of JSON objects in one request.
const MAX_OBJECTS: usize = 1000;

/// Answers a request.
pub(crate) async fn handle_json(
    service: &Arc<EtcdService>,
    client: Arc<HttpClient>,
    request: HttpRequest,
) -> HttpResponse {
    // Base64 makes keys and values longer by a third.
    let max_bytes = 2 * service.settings.max_request_bytes;
    if is_websocket_handshake(&request) {
        return websocket::accept(service.clone(), client, request, max_bytes);
    }
    let (head, body) = request.into_parts();
    let answer = match body.read_all(max_bytes).await {
        Ok(body) => execute(service, client, head, &body).await,
        Err(error) => Err(error.into()),
    };
    let Answer { code, text, rest } = answer.unwrap_or_else(Answer::from);
    let body = match rest {
        Some(rest) => send_lines(text, rest),
        None => ResponseBody::full(text),
    };
    let mut response = HttpResponse::new(body);
    let status = StatusCode::from_u16(code.http_status());
    *response.status_mut() = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if code == Code::Unauthenticated {
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response
}

struct Answer {
    code: Code,
    /// The whole answer, or its first line.
    text: String,
    /// Lines that follow the first one.
    rest: Option<JsonLines>,
}

impl From<Status> for Answer {
    fn from(status: Status) -> Answer {
        Answer { code: status.code, text: error_text(&status), rest: None }
    }
}

async fn execute(
    service: &Arc<EtcdService>,
    client: Arc<HttpClient>,
    head: Parts,
    body: &[u8],
) -> Result<Answer, Status> {
    let operation = find_operation(&head)?;
    let call = Call { metadata: head.headers, timeout: None, client };
    if operation.method_kind() == MethodKind::Unary {
        // Like etcd, ignores everything after the first object.
        let object = split_objects(body).next().transpose().map_err(invalid)?.unwrap_or_default();
        return call_unary(service, operation, call, object).await;
    }
    let requests = Requests::of(read_requests(operation, body)?);
    Ok(call_streaming(service, operation, call, requests).await)
}

/// Calls an operation that has one response.
async fn call_unary(
    service: &Arc<EtcdService>,
    operation: &'static Operation,
    call: Call,
    object: &[u8],
) -> Result<Answer, Status> {
    let request = operation.request.from_json(object).map_err(invalid)?;
    let response = service.unary(operation, call, request.into()).await?;
    Ok(Answer { code: Code::Ok, text: to_json(operation, &response)?, rest: None })
}

/// Calls an operation that has several responses. The status of the answer depends on the first one, so this function
/// waits for it.
async fn call_streaming(
    service: &Arc<EtcdService>,
    operation: &'static Operation,
    call: Call,
    requests: Requests,
) -> Answer {
    let start = |responses| service.streaming(operation, call, requests, responses);
    let mut lines = JsonLines { operation, responses: ResponseStream::new(start) };
    match lines.next().await {
        Some(Ok(first)) => Answer { code: Code::Ok, text: first, rest: Some(lines) },
        Some(Err(status)) => Answer { code: status.code, text: error_line(&status), rest: None },
        None => Answer { code: Code::Ok, text: String::new(), rest: None },
    }
}

/// Returns the operation that a request names. Clients of old versions use paths with `v3beta`.
fn find_operation(head: &Parts) -> Result<&'static Operation, Status> {
    let path = head.uri.path();
    let name = path.strip_prefix("/v3/").or_else(|| path.strip_prefix("/v3beta/"));
    let has_name =
        |operation: &&Operation| operation.gateway.iter().any(|path| path.strip_prefix("/v3/") == name);
    let operation = OPERATIONS.iter().find(has_name).ok_or(Status::new(Code::NotFound, "Not Found"))?;
    if head.method == Method::POST {
        Ok(operation)
    } else {
        Err(Status::new(Code::Unimplemented, "Method Not Allowed"))
    }
}

fn split_objects(body: &[u8]) -> impl Iterator<Item = Result<&[u8], serde_json::Error>> {
    let mut objects = serde_json::Deserializer::from_slice(body).into_iter::<IgnoredAny>();
    let mut start = 0;
    std::iter::from_fn(move || {
        let object = objects.next()?;
        let end = objects.byte_offset();
        let text = &body[start..end];
        start = end;
        Some(object.map(|_| text))
    })
}

fn read_requests(operation: &Operation, body: &[u8]) -> Result<Vec<Bytes>, Status> {
    let mut requests = Vec::new();
    for object in split_objects(body) {
        if requests.len() == MAX_OBJECTS {
            return Err(invalid(format!("a request may have at most {MAX_OBJECTS} JSON objects")));
        }
        let request = operation.request.from_json(object.map_err(invalid)?).map_err(invalid)?;
        requests.push(request.into());
    }
    Ok(requests)
}

fn invalid(error: impl Display) -> Status {
    Status::new(Code::InvalidArgument, error.to_string())
}

fn to_json(operation: &Operation, response: &[u8]) -> Result<String, Status> {
    operation.response.to_json(response).map_err(|error| Status::new(Code::Internal, error.to_string()))
}

/// The responses of an operation, each as a line of JSON.
struct JsonLines {
    operation: &'static Operation,
    responses: ResponseStream<Status>,
}

impl JsonLines {
    async fn next(&mut self) -> Option<Result<String, Status>> {
        let response = self.responses.next().await?;
        let result = response.and_then(|response| to_json(self.operation, &response));
        Some(result.map(|result| format!("{{\"result\":{result}}}\n")))
    }

    /// Returns the next line, which may describe an error.
    async fn next_line(&mut self) -> Option<String> {
        Some(self.next().await?.unwrap_or_else(|status| error_line(&status)))
    }
}

/// Returns a body that consists of a line and all that follow. Producing them ends when the client has gone.
fn send_lines(first: String, mut rest: JsonLines) -> ResponseBody {
    let (sender, body) = ResponseBody::channel();
    runtime::task::spawn_for_client(async move {
        let mut next = Some(first);
        while let Some(line) = next {
            if sender.send(line.into()).await.is_err() {
                return;
            }
            next = runtime::select! {
                line = rest.next_line() => line,
                () = sender.closed() => None,
            };
        }
    });
    body
}

/// Describes an error. Clients of etcd before version 3.6 read the field `error`, and newer ones the field `message`.
fn error_text(status: &Status) -> String {
    let Status { code, message, .. } = status;
    json!({ "error": message, "code": *code as u32, "message": message }).to_string()
}

/// Describes the error that ends an operation with several responses. Clients of etcd before version 3.6 read the
/// fields `grpc_code`, `http_code` and `http_status`, and newer ones the field `code`.
fn error_line(status: &Status) -> String {
    let (code, http) = (status.code as u32, status.code.http_status());
    let reason = StatusCode::from_u16(http).ok().and_then(|status| status.canonical_reason());
    let error = json!({
        "code": code,
        "grpc_code": code,
        "http_code": http,
        "http_status": reason.unwrap_or_default(),
        "message": status.message,
    });
    json!({ "error": error }).to_string() + "\n"
}
