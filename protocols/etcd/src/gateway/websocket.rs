//! Serves the gateway through WebSockets, which clients open on the path of an operation.
//!
//! Each message of the client is a request in JSON, and each response is a message. An operation with one response ends
//! the WebSocket, as every error does.
//!
//! Browsers cannot set the header `Authorization` of a WebSocket. Instead, they name two subprotocols: `Bearer` and the
//! token. etcd has this and the rest from the proxy `grpc-websocket-proxy`.

use std::sync::Arc;

use bytes::Bytes;
use http::{
    HeaderMap, HeaderValue, Method,
    header::{AUTHORIZATION, SEC_WEBSOCKET_PROTOCOL},
    request::Parts,
};
use protocol_common::{
    HttpClient, HttpRequest, HttpResponse, accept_websocket,
    grpc::{Call, MethodKind, Requests, Responses, Status},
};

use super::{Answer, call_streaming, call_unary, find_operation, invalid};
use crate::{errors, service::EtcdService};

/// Answers a request for a WebSocket, whose messages may have at most `max_message_bytes`.
pub(super) fn accept(
    service: Arc<EtcdService>,
    client: Arc<HttpClient>,
    mut request: HttpRequest,
    max_message_bytes: usize,
) -> HttpResponse {
    let token = bearer_token(request.headers());
    let has_token = token.is_some();
    if let Some(token) = token {
        request.headers_mut().insert(AUTHORIZATION, token);
    }
    let mut response = accept_websocket(request, max_message_bytes, |head, requests, responses| {
        Box::pin(serve(service, client, head, requests, responses))
    });
    if has_token {
        // Browsers expect that the server selects one of their subprotocols.
        response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static("Bearer"));
    }
    response
}

/// Returns the token that follows the subprotocol `Bearer`.
fn bearer_token(headers: &HeaderMap) -> Option<HeaderValue> {
    let (name, token) = headers.get(SEC_WEBSOCKET_PROTOCOL)?.to_str().ok()?.split_once(',')?;
    let token = HeaderValue::from_str(token.trim()).ok()?;
    (name.trim() == "Bearer").then_some(token)
}

/// Executes the operation of an open WebSocket, and sends the responses.
async fn serve(
    service: Arc<EtcdService>,
    client: Arc<HttpClient>,
    head: Parts,
    requests: Requests,
    responses: Responses,
) {
    let answer = execute(&service, client, head, requests).await.unwrap_or_else(Answer::from);
    let (mut next, mut rest) = (Some(answer.text), answer.rest);
    while let Some(mut line) = next {
        line.truncate(line.trim_end().len());
        if !line.is_empty() && responses.send(line.into()).await.is_err() {
            return;
        }
        next = match &mut rest {
            Some(rest) => rest.next_line().await,
            None => None,
        };
    }
}

async fn execute(
    service: &Arc<EtcdService>,
    client: Arc<HttpClient>,
    mut head: Parts,
    mut requests: Requests,
) -> Result<Answer, Status> {
    // The handshake has another method than the operations.
    head.method = Method::POST;
    let operation = find_operation(&head)?;
    let call = Call { metadata: head.headers, timeout: None, client };
    if operation.method_kind() == MethodKind::Unary {
        // The requests end early only at the shutdown. An empty message, in contrast, is a request without fields.
        let request = requests.next().await?.ok_or(errors::STOPPED)?;
        // Discards further messages. If they waited, the server would not notice that the client has gone.
        drop(requests);
        return call_unary(service, operation, call, &request).await;
    }
    let translate = move |json: Bytes| operation.request.from_json(&json).map(Bytes::from).map_err(invalid);
    Ok(call_streaming(service, operation, call, requests.translated(translate)).await)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use serde_json::{Value, json};
    use tokio::sync::mpsc;

    use super::*;
    use crate::testing::{block_on, caller, test_service};

    /// Opens a WebSocket without a connection. Returns the sender of requests and the receiver of responses.
    fn open(service: &Arc<EtcdService>, path: &str) -> (mpsc::Sender<Bytes>, mpsc::Receiver<Bytes>) {
        let (head, ()) = http::Request::get(path).body(()).unwrap().into_parts();
        let ((sender, requests), (responses, receiver)) = (Requests::channel(1), Responses::channel(1));
        runtime::task::spawn_for_client(serve(service.clone(), caller().client, head, requests, responses));
        (sender, receiver)
    }

    async fn receive(responses: &mut mpsc::Receiver<Bytes>) -> Value {
        serde_json::from_slice(&responses.recv().await.unwrap()).unwrap()
    }

    #[test]
    fn a_watch_takes_requests_at_any_time_until_one_is_invalid() {
        let (service, _test) = test_service();
        block_on(async {
            let (requests, mut responses) = open(&service, "/v3/watch");
            for (key, id) in [("YQ==", Value::Null), ("Yg==", json!("1"))] {
                let request = json!({ "create_request": { "key": key } }).to_string();
                requests.send(request.into()).await.unwrap();
                let response = receive(&mut responses).await;
                let result = &response["result"];
                assert_eq!((&result["created"], &result["watch_id"]), (&json!(true), &id));
            }
            let (puts, mut put_responses) = open(&service, "/v3/kv/put");
            puts.send(r#"{"key":"Yg=="}"#.into()).await.unwrap();
            assert_eq!(receive(&mut put_responses).await["header"]["revision"], json!("2"));
            assert_eq!(put_responses.recv().await, None);
            assert_eq!(receive(&mut responses).await["result"]["events"][0]["kv"]["key"], json!("Yg=="));

            requests.send("{".into()).await.unwrap();
            assert_eq!(receive(&mut responses).await["error"]["code"], json!(3));
            assert_eq!(responses.recv().await, None);
        });
    }

    #[test]
    fn an_operation_without_a_request_is_not_executed_at_the_shutdown() {
        let (service, _test) = test_service();
        block_on(async {
            for (path, code) in [("/v3/lease/grant", 14), ("/v3/lease", 5)] {
                let (requests, mut responses) = open(&service, path);
                drop(requests);
                assert_eq!(receive(&mut responses).await["code"], json!(code));
                assert_eq!(responses.recv().await, None);
            }
            assert!(service.keys.leases().is_empty());
        });
    }

    #[test]
    fn browsers_send_their_token_as_a_subprotocol() {
        for (protocols, token) in
            [("Bearer, abc", Some("abc")), ("Bearer,abc", Some("abc")), ("Bearer", None), ("chat, abc", None)]
        {
            let protocols = (SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(protocols));
            let headers = HeaderMap::from_iter([protocols]);
            assert_eq!(bearer_token(&headers), token.map(HeaderValue::from_static));
        }
    }
}
