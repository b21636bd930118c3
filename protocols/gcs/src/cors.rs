//! Converts the CORS rules of a bucket, and decides on the requests that pages of other websites send to the JSON API.
//!
//! As at Google, any page may send a request with a token, a signature or the id of a resumable upload. Other
//! requests rely only on the browser's network access. They need a CORS rule, and may use only the objects of
//! the rule's bucket.

use api::{BucketDocument, ObjectError};
use http::StatusCode;
use protocol_common::cors::{Allowance, CorsRule, MAX_RULES};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    call::Call,
    failure::{Failure, Outcome, invalid},
    routing::{Operation, Route},
};

/// The headers of responses that clients need.
const EXPOSED: &str =
    "content-range, etag, location, range, x-goog-generation, x-goog-hash, x-guploader-uploadid";

/// A CORS rule in Google's JSON format. Its list of headers applies to requests and to responses.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct WrittenRule {
    origin: Vec<String>,
    method: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    response_header: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_age_seconds: Option<u32>,
}

/// Reads the field `cors` of a bucket.
pub(crate) fn rules(field: &Value) -> Outcome<Vec<CorsRule>> {
    let written = Option::<Vec<WrittenRule>>::deserialize(field)
        .map_err(|cause| invalid(format!("Invalid cors: {cause}")))?;
    let rules = Vec::from_iter(written.into_iter().flatten().map(|rule| CorsRule {
        origins: rule.origin,
        methods: rule.method,
        allowed_headers: rule.response_header.clone(),
        exposed_headers: rule.response_header,
        max_age_s: rule.max_age_seconds,
    }));
    if rules.len() > MAX_RULES || rules.iter().any(|rule| rule.invalid_pattern().is_some()) {
        return Err(invalid(format!(
            "A bucket may have {MAX_RULES} CORS rules, with one star in each origin or header."
        )));
    }
    Ok(rules)
}

pub(crate) fn describe(rules: Vec<CorsRule>) -> Value {
    let write = |mut rule: CorsRule| {
        rule.exposed_headers.retain(|name| !rule.allowed_headers.contains(name));
        let response_header = [rule.allowed_headers, rule.exposed_headers].concat();
        WrittenRule {
            origin: rule.origins,
            method: rule.methods,
            response_header,
            max_age_seconds: rule.max_age_s,
        }
    };
    json!(Vec::from_iter(rules.into_iter().map(write)))
}

/// Returns the CORS headers for a cross-origin request or its preflight request, or refuses the request.
/// `is_signed` means that the request's signature was checked. Runs before the login.
pub(crate) async fn admit(
    call: &mut Call,
    route: &Route,
    is_preflight: bool,
    is_signed: bool,
) -> Outcome<Allowance> {
    let request = &call.request;
    // A browser never adds a token by itself.
    let may_have_token =
        is_preflight || request.header("authorization").is_some_and(|it| it.starts_with("Bearer "));
    // A server sends a page's origin when it begins an upload for that page.
    // A browser sends such JSON only after a preflight request.
    let is_from_server = !is_preflight
        && route.operation == Operation::Upload
        && request.parameter("uploadType") == Some("resumable")
        && request.header("content-type").is_some_and(|it| it.starts_with("application/json"));
    let is_trusted = route.operation == Operation::ContinueUpload
        || is_from_server
        || is_signed
        || (may_have_token && call.server.authenticator.is_required());
    let star = || vec!["*".to_owned()];
    let open = CorsRule {
        origins: star(),
        methods: star(),
        allowed_headers: star(),
        exposed_headers: vec![EXPOSED.to_owned()],
        max_age_s: None,
    };
    let headers = request.header("access-control-request-headers").unwrap_or_default();
    match Allowance::find(&[open], "", request.method.as_str(), headers) {
        Some(allowance) if is_trusted || has_rule(call, route).await? => Ok(allowance),
        _ => Err(Failure::new(
            StatusCode::FORBIDDEN,
            "forbidden",
            "Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it.",
        )),
    }
}

async fn has_rule(call: &mut Call, route: &Route) -> Outcome<bool> {
    use Operation::*;
    let methods = match route.operation {
        // The bytes of a resumable upload follow with PUT, and many rules name only that method.
        Upload | BeginXmlUpload => ["POST", "PUT"],
        GetObject | Download | ListObjects | ChangeObject | DeleteObject => [call.request.method.as_str(); 2],
        _ => return Ok(false),
    };
    let rules = match call.objects.bucket_document(&route.name.bucket, BucketDocument::Cors).await {
        Ok(None) | Err(ObjectError::NoBucket) => return Ok(false),
        document => call.xml_api.read_cors(&document?.unwrap_or_default()),
    };
    let origin = call.request.header("origin").unwrap_or_default();
    Ok(methods.iter().any(|method| Allowance::find(&rules, origin, method, "").is_some()))
}
