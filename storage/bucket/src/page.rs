//! Checks that a response is a whole page of a list.
//!
//! `object_store` reads any XML as a page, and ends the list at the first page without a token. An error with the status
//! 200 would so become a shorter list, and a caller may delete what it believes to be unused.

use serde::Deserialize;

use crate::failure::Failure;

/// Extension of a request: its response must be a page.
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
