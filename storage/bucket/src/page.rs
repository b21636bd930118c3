//! Checks that a response is a whole page of a list.
//!
//! `object_store` reads any XML as a page, and ends the list at the first page without a continuation token. An error
//! response with the status 200 would thus shorten the list. A caller could then delete objects that only seem unused.

use serde::Deserialize;

use crate::failure::Failure;

/// Marks a request whose response must be a page of a list. The mark is stored in the request's HTTP extensions.
#[derive(Clone, Copy)]
pub(crate) struct ExpectsPage;

/// The elements that say whether a further page follows.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PageEnd {
    is_truncated: bool,
    #[serde(default)]
    next_continuation_token: String,
}

/// Fails unless the response of `server` says that it is the last page, or names the next page.
pub(crate) fn check(server: &str, body: &[u8]) -> Result<(), Failure> {
    let fault = match quick_xml::de::from_reader::<_, PageEnd>(body) {
        Ok(end) if !end.is_truncated || !end.next_continuation_token.is_empty() => return Ok(()),
        Ok(_) => "the list breaks off",
        Err(_) => "it is no page of a list",
    };
    Err(Failure::overloaded(&format!("the response of {server} is not valid for S3: {fault}")))
}
