//! Translates those requests of the XML API that the code of the JSON API serves.
//!
//! These are downloads, deletions, and the first request of a resumable upload.

use api::ObjectName;
use http::{HeaderName, Method};
use serde_json::{Value, json};

use crate::{
    failure::{Outcome, invalid, not_implemented},
    request::Request,
    resource::FIELDS,
    routing::{Operation, Route},
};

const PREFIX: &str = "x-goog-";
/// Lists the accepted headers of Google, without their prefix. All that begin with `meta-` are accepted too.
const KNOWN: &str = "algorithm api-client api-version content-length-range content-sha256 credential custom-time date expires \
    gcs-idempotency-token hash if-generation-match if-metageneration-match project-id request-reason resumable signature \
    signedheaders storage-class user-project";

/// Returns the route of a request, and rewrites the request for the JSON API.
///
/// Parameters of the JSON API are removed, because a signature of version 2 does not cover them.
pub(crate) fn translate(request: &mut Request) -> Outcome<Route> {
    let (bucket, key) = request.segments.split_first().ok_or_else(|| invalid("The path is missing."))?;
    let name = ObjectName { bucket: bucket.clone(), key: key.join("/") };
    for (parameter, value) in std::mem::take(&mut request.parameters) {
        if parameter.to_ascii_lowercase().starts_with(PREFIX) {
            let header = HeaderName::try_from(parameter).ok().zip(value.try_into().ok());
            let replaced = header.and_then(|(name, value)| request.headers.try_insert(name, value).ok());
            if replaced != Some(None) {
                return Err(invalid("A parameter is not valid as a header, or repeats one."));
            }
        } else if parameter == "generation" || parameter.starts_with("response-") {
            request.parameters.push((parameter, value));
        }
    }
    for (header, value) in &request.headers {
        // A signature covers all values of a header, but only the first one would be obeyed.
        let is_stored = header.as_str().starts_with(PREFIX) || FIELDS.iter().any(|(_, it)| header == it);
        if is_stored && header != "x-goog-hash" && request.headers.get_all(header).iter().nth(1).is_some() {
            return Err(invalid(format!("The request has {header} twice.")));
        }
        let Some(name) = header.as_str().strip_prefix(PREFIX) else { continue };
        if !(name.starts_with("meta-")
            || KNOWN.split(' ').any(|it| it == name)
            || (name == "acl" && value == "private"))
        {
            return Err(not_implemented(&format!("the header {header} in this request")));
        }
    }
    let operation = match request.method {
        Method::DELETE if name.key.is_empty() => Operation::DeleteBucket,
        Method::DELETE => Operation::DeleteObject,
        Method::POST => Operation::BeginXmlUpload,
        _ => Operation::Download,
    };
    Ok(Route { operation, name, target: ObjectName::default() })
}

/// Returns the fields of a new object, from the headers of its request.
pub(crate) fn fields(request: &Request, key: &str) -> Value {
    let mut fields = json!({ "name": key, "md5Hash": request.header("content-md5"), "metadata": {} });
    for (field, header) in FIELDS {
        fields[field] = request.header(header).into();
    }
    for header in request.headers.keys().map(HeaderName::as_str) {
        if let Some(key) = header.strip_prefix("x-goog-meta-") {
            fields["metadata"][key] = request.header(header).into();
        }
    }
    fields
}
