//! Tests the gateway without connections. The expected JSON is that of etcd.
#![allow(clippy::unwrap_used)]

use serde_json::Value;

use super::*;
use crate::{
    Settings,
    testing::{block_on, caller, test_service, test_service_with},
};

/// Sends a request with a token. Returns the HTTP status, and the lines of the answer.
async fn send(
    service: &Arc<EtcdService>,
    (method, path): (Method, &str),
    token: &str,
    body: &str,
) -> (u16, Vec<Value>) {
    let mut request = http::Request::builder().method(method).uri(path);
    if !token.is_empty() {
        request = request.header("authorization", token);
    }
    let (head, ()) = request.body(()).unwrap().into_parts();
    let answer = execute(service, caller().client, head, body.as_bytes()).await;
    let Answer { code, text, rest } = answer.unwrap_or_else(Answer::from);
    let mut lines = vec![serde_json::from_str(&text).unwrap()];
    if let Some(mut rest) = rest {
        while let Some(line) = rest.next().await {
            lines.push(serde_json::from_str(&line.unwrap()).unwrap());
        }
    }
    (code.http_status(), lines)
}

async fn post(service: &Arc<EtcdService>, path: &str, body: &str) -> (u16, Vec<Value>) {
    send(service, (Method::POST, path), "", body).await
}

#[test]
fn keys_are_written_and_read_as_json() {
    block_on(async {
        let (service, _test) = test_service();
        let (status, answer) = post(&service, "/v3/kv/put", r#"{"key":"Zm9v","value":"YmFy"} ignored"#).await;
        assert_eq!((status, &answer[0]["header"]["revision"]), (200, &json!("2")));
        let (status, answer) = post(&service, "/v3beta/kv/range", r#"{"key":"Zm9v"}"#).await;
        let pair = json!({
            "key": "Zm9v", "create_revision": "2", "mod_revision": "2", "version": "1", "value": "YmFy",
        });
        assert_eq!((status, &answer[0]["kvs"], &answer[0]["count"]), (200, &json!([pair]), &json!("1")));
        let (status, answer) = post(&service, "/v3/maintenance/status", "").await;
        assert_eq!((status, &answer[0]["version"]), (200, &json!("3.7.3")));
    });
}

#[test]
fn an_operation_with_several_responses_answers_each_object() {
    block_on(async {
        let (service, _test) = test_service();
        post(&service, "/v3/lease/grant", r#"{"ID":7,"TTL":60}"#).await;
        let (status, lines) = post(&service, "/v3/lease/keepalive", "{\"ID\":\"7\"}\n{\"ID\":8}").await;
        let results = lines.iter().map(|line| (line["result"]["ID"].clone(), line["result"]["TTL"].clone()));
        let expected = [(json!("7"), json!("60")), (json!("8"), Value::Null)];
        assert_eq!((status, results.collect::<Vec<_>>()), (200, expected.to_vec()));
        let (status, _) = post(&service, "/v3/lease/keepalive", &"{}".repeat(MAX_OBJECTS + 1)).await;
        assert_eq!(status, 400);
    });
}

#[test]
fn errors_have_the_status_and_the_fields_of_etcd() {
    block_on(async {
        let (service, _test) = test_service();
        let error = |code: u32, text: &str| json!({ "error": text, "code": code, "message": text });
        for (method, path, body, status, expected) in [
            (Method::POST, "/v3/kv", "", 404, error(5, "Not Found")),
            (Method::GET, "/v3/kv/range", "", 501, error(12, "Method Not Allowed")),
            (Method::POST, "/v3/kv/range", "{}", 400, error(3, "etcdserver: key is not provided")),
            (
                Method::POST,
                "/v3/kv/put",
                r#"{"key":"YQ==","lease":7}"#,
                404,
                error(5, "etcdserver: requested lease not found"),
            ),
        ] {
            assert_eq!(send(&service, (method, path), "", body).await, (status, vec![expected]), "{path}");
        }
        assert_eq!(post(&service, "/v3/kv/range", r#"{"key":"#).await.0, 400);
        assert_eq!(post(&service, "/v3/lease/keepalive", "{} {").await.0, 400);
    });
}

/// Patroni logs in again after this error, and takes any other answer to a renewal for a lost lease.
#[test]
fn a_request_with_an_expired_token_is_unauthenticated() {
    block_on(async {
        let (service, _test) = test_service_with(Settings::default(), true, Arc::default());
        let text = "etcdserver: invalid auth token";
        let answer = send(&service, (Method::POST, "/v3/kv/range"), "old", r#"{"key":"YQ=="}"#).await;
        assert_eq!(answer, (401, vec![json!({ "error": text, "code": 16, "message": text })]));
        let answer = send(&service, (Method::POST, "/v3/lease/keepalive"), "old", r#"{"ID":"7"}"#).await;
        let error = json!({
            "code": 16, "grpc_code": 16, "http_code": 401, "http_status": "Unauthorized", "message": text,
        });
        assert_eq!(answer, (401, vec![json!({ "error": error })]));
    });
}
