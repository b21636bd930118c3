//! Holds the OpenAPI description of the HTTP API. The node refuses all requests that the description lacks.

use std::{collections::BTreeMap, sync::LazyLock};

use http::{Method, StatusCode};
use protocol_common::{HttpResponse, ResponseHead};
use serde::{Deserialize, de::IgnoredAny};

use super::responses::failure;

pub(super) const PATH: &str = "/openapi.json";
pub(super) const DESCRIPTION: &str = include_str!("../../openapi.json");

#[derive(Deserialize)]
struct Routes {
    /// The operations of each path, by their methods.
    paths: BTreeMap<String, BTreeMap<String, IgnoredAny>>,
}

static ROUTES: LazyLock<Routes> =
    LazyLock::new(|| serde_json::from_str(DESCRIPTION).expect("the description is valid"));

/// Returns the response to a request that is not described. `HEAD` counts as `GET`.
pub(super) fn refuse_undescribed(method: &Method, path: &str) -> Option<HttpResponse> {
    let name = if method == Method::HEAD { "GET" } else { method.as_str() };
    let routes = ROUTES.paths.iter().filter(|(pattern, _)| matches(pattern, path));
    let methods = routes.flat_map(|(_, operations)| operations.keys());
    let methods = Vec::from_iter(methods.map(|described| described.to_ascii_uppercase()));
    if methods.is_empty() {
        return Some(failure(
            StatusCode::NOT_FOUND,
            &format!("unknown path; {PATH} describes the valid ones"),
        ));
    }
    methods.iter().all(|described| described != name).then(|| {
        failure(StatusCode::METHOD_NOT_ALLOWED, &format!("this path does not allow {method}"))
            .with_header("allow", methods.join(", ").replace("GET", "GET, HEAD"))
    })
}

/// Returns whether a path fits a pattern such as `/nodes/{id}/forget`.
fn matches(pattern: &str, path: &str) -> bool {
    let mut parts = path.split('/');
    let fits = |wanted: &str| parts.next().is_some_and(|part| part == wanted || wanted.starts_with('{'));
    pattern.split('/').all(fits) && parts.next().is_none()
}
