//! Answers the REST API, which `gcloud` and the administration of some clients use.
//!
//! Requests are translated to Protocol Buffers, and responses back, so the methods do not know that the client speaks JSON.
//! The responses of a stream are the elements of one array.

mod messages;
pub(crate) mod routes;

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{
    HeaderValue, StatusCode,
    header::{CONTENT_TYPE, WWW_AUTHENTICATE},
};
use prost::Message;
use protocol_common::{
    HttpClient, HttpRequest, HttpResponse, ResponseBody,
    grpc::{Code, MethodKind, ResponseStream, Status},
    protobuf_json::Described,
};
use serde_json::{Value, json};

use self::routes::Route;
use crate::{
    failure::{Failure, Outcome},
    front::Front,
    methods,
};

/// Maximum size of a request, in bytes.
const MAX_REQUEST_BYTES: usize = 10 << 20;
/// Bound for the memory of a request's text and its message, as a multiple of the size of the text.
const MEMORY_FACTOR: usize = 7;
/// Size from which a message is translated on a compute thread, in bytes.
const LARGE_BYTES: usize = 16 << 10;

/// Answers a request.
pub(crate) async fn handle(front: Front, client: Arc<HttpClient>, request: HttpRequest) -> HttpResponse {
    let (code, body) = match execute(front, client, request).await {
        Ok(body) => (Code::Ok, body),
        Err(failure) => (failure.code, ResponseBody::full(error_text(&failure))),
    };
    let mut response = HttpResponse::new(body);
    *response.status_mut() =
        StatusCode::from_u16(code.http_status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if code == Code::Unauthenticated {
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response
}

async fn execute(front: Front, client: Arc<HttpClient>, request: HttpRequest) -> Outcome<ResponseBody> {
    let (head, body) = request.into_parts();
    let body = body.read_all(front.max_bytes(MAX_REQUEST_BYTES)).await;
    let caller = front.caller(&client)?;
    let body = body.map_err(|error| Failure::new(Status::from(error).code, error.to_string()))?;
    let (route, name) = routes::find(head.method.as_str(), head.uri.path()).ok_or_else(|| {
        let message = format!("Holdfast's REST API has no method for {} {}", head.method, head.uri.path());
        Failure::new(Code::Unimplemented, message)
    })?;
    let mut memory = front.service.reserve(&caller, MEMORY_FACTOR * body.len())?;
    let query = head.uri.query().unwrap_or_default().to_owned();
    let request = Bytes::from(translate(&front, body, move |body| route.request(&name, &query, body)).await?);
    memory.resize(request.len());
    let position = methods::position_of(route.method);
    if route.method.kind() == MethodKind::Unary {
        let response = front.clone().answer(position, caller, request, None).await?;
        return Ok(ResponseBody::full(client.create_large_response(to_json(&front, route, response)).await?));
    }
    let responses = ResponseStream::new(|responses| {
        let answer = front.clone().answer(position, caller, request, Some(responses));
        Box::pin(async move { (answer.await.map(drop), memory).0 })
    });
    stream_array(Elements { front, route, responses }).await
}

/// Runs a translation, on a compute thread if the input is large.
async fn translate<T: Send + 'static>(
    front: &Front,
    input: Bytes,
    job: impl FnOnce(&[u8]) -> Outcome<T> + Send + 'static,
) -> Outcome<T> {
    if input.len() < LARGE_BYTES {
        return job(&input);
    }
    let result = front.service.translations.run(front.user_name(), move || job(&input)).await;
    result.unwrap_or_else(|| Err(Failure::new(Code::Internal, "the thread of the request has failed")))
}

async fn to_json(front: &Front, route: &'static Route, response: Bytes) -> Outcome<String> {
    let failure = |error| Failure::new(Code::Internal, format!("the response has no JSON: {error}"));
    translate(front, response, move |response| route.response.to_json(response).map_err(failure)).await
}

/// The responses of a stream, as JSON.
struct Elements {
    front: Front,
    route: &'static Route,
    responses: ResponseStream<Failure>,
}

impl Elements {
    async fn next(&mut self) -> Outcome<Option<String>> {
        let Some(response) = self.responses.next().await.transpose()? else { return Ok(None) };
        to_json(&self.front, self.route, response).await.map(Some)
    }
}

/// Waits for the first element, whose error decides the status. A later error is the last element, and leaves the array open.
/// Otherwise, clients that ignore unknown fields would take the result for complete.
async fn stream_array(mut elements: Elements) -> Outcome<ResponseBody> {
    let first = format!("[{}", elements.next().await?.unwrap_or_default());
    let later = stream::unfold(Some(elements), |elements| async {
        let mut elements = elements?;
        Some(match elements.next().await {
            Ok(Some(element)) => (format!(",\n{element}"), Some(elements)),
            Ok(None) => ("]".to_owned(), None),
            Err(failure) => (format!(",\n{}", error_text(&failure)), None),
        })
    });
    Ok(ResponseBody::from_source(stream::iter([first]).chain(later).map(|text| Ok(text.into())).boxed()))
}

/// Describes an error as Google's APIs do.
fn error_text(failure: &Failure) -> String {
    let status = messages::Status::TYPE.to_json(&failure.to_message().encode_to_vec());
    let mut error: Value = status.ok().and_then(|text| text.parse().ok()).unwrap_or_default();
    error["code"] = failure.code.http_status().into();
    error["status"] = failure.code.name().into();
    json!({ "error": error }).to_string()
}
