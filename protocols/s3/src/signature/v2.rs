//! Computes signatures of version 2.

use std::collections::BTreeMap;

use ring::hmac;

use crate::{request::Request, routing, text};

/// Returns whether a signature covers a parameter.
///
/// It covers each subresource, because the holder of a presigned URL could otherwise choose another operation. Some
/// clients do not sign the newer subresources, and must use version 4 for them.
fn is_signed(request: &Request, name: &str) -> bool {
    routing::is_subresource(name)
        || name.starts_with("response-")
        || ["partNumber", "select-type", "versionId"].contains(&name)
        || (request.is_for_google && [routing::GOOGLE_SETTINGS, "compose userProject"].iter().any(|list| routing::is_in(list, name)))
        // gsutil does not sign this one in its headers. The holder of a URL must not choose it.
        || (name == "generation" && request.header("authorization").is_none())
}

pub(super) fn sign(secret: &str, text: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
    text::base64(hmac::sign(&key, text.as_bytes()).as_ref())
}

/// Returns the strings that a client may have signed. `time` is the date of the request, or the end of its validity.
pub(super) fn texts(request: &Request, time: &str) -> Vec<String> {
    // A repeated header is stored with all its values, so the signature must cover all of them.
    let mut headers: BTreeMap<_, _> = request.headers().collect();
    let [md5, content_type] =
        ["content-md5", "content-type"].map(|name| headers.remove(name).unwrap_or_default());
    headers.retain(|name, _| request.is_extension(name));
    let headers: String = headers.iter().map(|(name, value)| format!("{name}:{}\n", value.trim())).collect();

    let mut parameters: Vec<_> =
        request.parameters.iter().filter(|(name, _)| is_signed(request, name)).collect();
    // The signed text is not escaped, so a value that contains `&NAME=` has the same signature as two parameters.
    let swallows = |(name, value): &&(String, String)| {
        let mut inner_names = value.split('&').skip(1).filter_map(|rest| rest.split('=').next());
        name.contains(['&', '=']) || inner_names.any(|name| is_signed(request, name))
    };
    if parameters.iter().any(swallows) {
        return Vec::new();
    }
    parameters.sort_by_key(|(name, _)| name);
    let query = parameters.iter().enumerate().map(|(at, (name, value))| {
        format!("{}{name}{}{value}", if at == 0 { "?" } else { "&" }, if value.is_empty() { "" } else { "=" })
    });
    let query: String = query.collect();

    let bucket = &request.name.bucket;
    let mut paths = vec![match request.is_virtual_host {
        true => format!("/{bucket}{}", request.uri.path()),
        false => request.uri.path().to_owned(),
    }];
    paths.extend(request.name.key.is_empty().then(|| format!("/{bucket}/")));
    paths
        .iter()
        .map(|path| format!("{}\n{md5}\n{content_type}\n{time}\n{headers}{path}{query}", request.method))
        .collect()
}
