//! Answers MinIO's health check URLs, which Compose files, Kubernetes and `mc ready` use.

use http::StatusCode;

use crate::request::Request;

/// Returns the status for a request that checks the node's health. A signed request reads the bucket `minio` instead.
pub(crate) fn status_of(request: &Request, is_cut_off: impl FnOnce() -> bool) -> Option<StatusCode> {
    let check = request.name.key.strip_prefix("health/").filter(|_| request.name.bucket == "minio")?;
    let is_signed = request.header("authorization").is_some()
        || request.parameters.iter().any(|(name, _)| name.ends_with("Signature"));
    match check {
        _ if is_signed || !request.method.is_safe() || request.is_virtual_host || request.is_for_google => {
            None
        }
        "live" => Some(StatusCode::OK),
        // This request asks whether the node may be stopped, which only `holdfast status` can tell.
        "cluster" if request.parameter("maintenance") == Some("true") => Some(StatusCode::NOT_IMPLEMENTED),
        "ready" | "cluster" | "cluster/read" => {
            Some(if is_cut_off() { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK })
        }
        _ => None,
    }
}
