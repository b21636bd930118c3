//! Serves the files of the console, which are a part of the binary. They contain no data, so they need no login.

use protocol_common::{HttpResponse, ResponseBody, ResponseHead};

/// Path, media type and content of each file.
const FILES: [(&str, &str, &[u8]); 4] = [
    ("/", "text/html; charset=utf-8", include_bytes!("../../../console/dist/index.html")),
    ("/console.js", "text/javascript; charset=utf-8", include_bytes!("../../../console/dist/console.js")),
    ("/console.css", "text/css; charset=utf-8", include_bytes!("../../../console/dist/console.css")),
    ("/icon.svg", "image/svg+xml", include_bytes!("../../../console/dist/icon.svg")),
];

/// Lets a page run only the node's own files, and send requests only to the node.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// Returns the file of the console that has this path.
pub(crate) fn file(path: &str) -> Option<HttpResponse> {
    let (_, media_type, content) = FILES.into_iter().find(|file| file.0 == path)?;
    Some(protect(HttpResponse::new(ResponseBody::full(content)).with_header("content-type", media_type)))
}

/// Adds the headers that forbid browsers to store a response, to guess its type, and to give it to other websites.
pub(crate) fn protect(response: HttpResponse) -> HttpResponse {
    response
        .with_header("content-security-policy", POLICY)
        .with_header("x-frame-options", "DENY")
        .with_header("x-content-type-options", "nosniff")
        .with_header("cross-origin-resource-policy", "same-origin")
        .with_header("referrer-policy", "same-origin")
        .with_header("cache-control", "no-store")
}
