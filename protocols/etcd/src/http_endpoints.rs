//! Answers the requests of monitoring systems: `/version`, `/health`, `/livez`, `/readyz` and `/metrics`.

use std::{borrow::Cow, sync::Arc};

use api::{Permission, Principal, ResourceName};
use bytes::Bytes;
use http::{HeaderValue, Method, Response, StatusCode, header, request::Parts};
use protocol_common::HttpClient;
use serde_json::json;

use crate::{
    errors::{self, EtcdError},
    exported_metrics,
    messages::{AlarmType, RangeRequest},
    operations::maintenance::{CLUSTER_VERSION, VERSION, alarm_name},
    service::{Caller, EtcdService},
};

const TEXT: &str = "text/plain; charset=utf-8";
/// Checks of `/livez`, which says whether this process works.
const LIVE_CHECKS: &[&str] = &["serializable_read"];
/// Checks of `/readyz`, which says whether clients should use this node.
const READY_CHECKS: &[&str] = &["non_learner", "data_corruption", "serializable_read", "linearizable_read"];

/// Answers a request, whose body does not matter. `metrics` returns the metrics of the node.
pub(crate) async fn answer(
    service: &EtcdService,
    metrics: &(dyn Fn() -> String + Send + Sync),
    client: Arc<HttpClient>,
    request: Parts,
) -> Response<String> {
    if request.method == Method::OPTIONS {
        // Some load balancers, such as HAProxy, check with this method by default whether a server exists.
        return response(StatusCode::OK, TEXT, "");
    }
    if request.method != Method::GET {
        let mut answer = response(StatusCode::METHOD_NOT_ALLOWED, TEXT, "Method Not Allowed\n");
        answer.headers_mut().insert(header::ALLOW, HeaderValue::from_static("GET"));
        return answer;
    }
    let (path, query) = (request.uri.path(), request.uri.query().unwrap_or_default());
    let (principal, needs_leader) = (Principal::Node, false);
    let node = Caller { principal, login_error: None, client: client.clone(), needs_leader };
    match path {
        "/version" => response(StatusCode::OK, "application/json", versions()),
        "/health" => match find_problem(service, &node, query).await {
            None => response(StatusCode::OK, TEXT, r#"{"health":"true","reason":""}"#),
            Some(reason) => {
                let body = format!("{{\"health\":\"false\",\"reason\":{}}}\n", json!(reason));
                response(StatusCode::SERVICE_UNAVAILABLE, TEXT, body)
            }
        },
        "/metrics" => {
            let reader = service.identify(&client, &request.headers).ok().filter(|principal| {
                let authorizer = &service.store.authorizer;
                authorizer.check(principal, Permission::Describe, &ResourceName::Cluster).is_ok()
            });
            let Some(reader) = reader else {
                return response(StatusCode::FORBIDDEN, TEXT, errors::PERMISSION_DENIED.message);
            };
            client.confirm_login(&reader);
            let node_metrics = metrics();
            let etcd_metrics = exported_metrics::render(service, &node_metrics);
            response(StatusCode::OK, "text/plain; version=0.0.4", node_metrics + &etcd_metrics)
        }
        _ => match selected_checks(path, query) {
            Some(checks) => run_checks(service, &node, &checks, query).await,
            None => response(StatusCode::NOT_FOUND, TEXT, "404 page not found\n"),
        },
    }
}

fn response(status: StatusCode, content_type: &'static str, body: impl Into<String>) -> Response<String> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

fn versions() -> String {
    let cluster = CLUSTER_VERSION;
    format!(r#"{{"etcdserver":"{VERSION}","etcdcluster":"{cluster}","storage":"{cluster}"}}"#)
}

fn has_parameter(query: &str, parameter: &str) -> bool {
    query.split('&').any(|found| found == parameter)
}

/// Returns the reason why the node is not healthy, or `None` if it is healthy. With `serializable=true`, a node without
/// contact to the others is healthy, too.
async fn find_problem(service: &EtcdService, node: &Caller, query: &str) -> Option<String> {
    let is_relevant = |name: &&str| !has_parameter(query, &format!("exclude={name}"));
    if let Some(name) = service.keys.alarms().iter().map(alarm_name).find(is_relevant) {
        return Some(format!("ALARM {name}"));
    }
    let is_local = has_parameter(query, "serializable=true");
    if !is_local && !service.has_leader() {
        return Some("RAFT NO LEADER".to_owned());
    }
    let result = read(service, node, is_local).await;
    result.err().map(|error| format!("RANGE ERROR:{}", error.message))
}

/// Reads a key to check whether clients can do so.
async fn read(service: &EtcdService, node: &Caller, is_local: bool) -> Result<(), EtcdError> {
    if !is_local {
        service.barrier(node).await?;
    }
    let request = RangeRequest { key: Bytes::from_static(&[0]), keys_only: true, ..RangeRequest::default() };
    service.keys.range(&request).await.map(drop)
}

/// Returns the checks that a path selects. `/readyz` selects all checks that `query` does not exclude, and
/// `/readyz/linearizable_read` selects only this one. Returns `None` if there is no such check.
fn selected_checks(path: &str, query: &str) -> Option<Vec<&'static str>> {
    let (checks, single) = match (path.strip_prefix("/livez"), path.strip_prefix("/readyz")) {
        (Some(single), _) => (LIVE_CHECKS, single),
        (_, Some(single)) => (READY_CHECKS, single),
        (None, None) => return None,
    };
    let mut checks = checks.to_vec();
    if single.is_empty() {
        checks.retain(|check| !has_parameter(query, &format!("exclude={check}")));
        return Some(checks);
    }
    checks.retain(|check| single.strip_prefix('/') == Some(*check));
    (!checks.is_empty()).then_some(checks)
}

/// Runs checks, and reports the result of each if one fails, or if the client asks for it (`verbose`).
async fn run_checks(service: &EtcdService, node: &Caller, checks: &[&str], query: &str) -> Response<String> {
    let (mut report, mut status) = (String::new(), StatusCode::OK);
    for check in checks {
        let result = match *check {
            "data_corruption" => check_corruption(service),
            "serializable_read" | "linearizable_read" => {
                let is_local = *check == "serializable_read";
                match read(service, node, is_local).await {
                    // The process works, so it must not be restarted.
                    Err(error) if is_local && error == errors::RESTORING => Ok(()),
                    result => result.map_err(|error| error.message),
                }
            }
            // Every node answers clients, even if it has no vote.
            _ => Ok(()),
        };
        report += &match result {
            Ok(()) => format!("[+]{check} ok\n"),
            Err(why) => {
                status = StatusCode::SERVICE_UNAVAILABLE;
                format!("[-]{check} failed: {why}\n")
            }
        };
    }
    let is_verbose = query.split('&').any(|parameter| parameter.split('=').next() == Some("verbose"));
    match status {
        StatusCode::OK if is_verbose => response(status, TEXT, report + "ok\n"),
        StatusCode::OK => response(status, TEXT, "ok\n"),
        _ => response(status, TEXT, report + "\n"),
    }
}

fn check_corruption(service: &EtcdService) -> Result<(), Cow<'static, str>> {
    match service.keys.alarms().iter().any(|alarm| alarm.alarm() == AlarmType::Corrupt) {
        true => Err("alarm activated: CORRUPT".into()),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::testing::{block_on, caller, test_service};

    #[test]
    fn monitoring_systems_get_the_answers_of_etcd() {
        let (service, test) = test_service();
        let send = |request: http::request::Builder| {
            let (request, ()) = request.body(()).unwrap().into_parts();
            let answer = block_on(answer(&service, &String::new, caller().client, request));
            (answer.status().as_u16(), answer.into_body())
        };
        let get = |uri: &str| send(http::Request::get(uri));
        // Recorded with etcd 3.7.3.
        let ready = "[+]non_learner ok\n[+]data_corruption ok\n[+]serializable_read ok\n\
                     [+]linearizable_read ok\nok\n";
        for (uri, body) in [
            ("/version", r#"{"etcdserver":"3.7.3","etcdcluster":"3.7.0","storage":"3.7.0"}"#),
            ("/health", r#"{"health":"true","reason":""}"#),
            ("/livez?verbose", "[+]serializable_read ok\nok\n"),
            ("/readyz?verbose", ready),
        ] {
            assert_eq!(get(uri), (200, body.to_owned()), "{uri}");
        }
        assert_eq!(send(http::Request::options("/")), (200, String::new()));
        assert_eq!(send(http::Request::post("/health")).0, 405);

        test.store.set_leader(None);
        let no_leader = "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n".to_owned();
        assert_eq!(get("/health"), (503, no_leader));
        for (uri, status) in [
            ("/health?serializable=true", 200),
            ("/livez", 200),
            ("/readyz", 503),
            ("/readyz?exclude=linearizable_read", 200),
            ("/readyz/linearizable_read", 503),
            ("/readyz/serializable_read", 200),
            ("/readyz/unknown", 404),
        ] {
            assert_eq!(get(uri).0, status, "{uri}");
        }
    }
}
