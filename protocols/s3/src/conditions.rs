//! Reads and evaluates the conditions and the range of a request (RFC 9110, sections 13 and 14).

use std::ops::Range;

use api::{ObjectVersion, WriteConditions};

use protocol_common::http_text;

use crate::{
    error::{Code, Outcome, not_implemented, precondition_failed},
    google,
    request::Request,
    text,
};

/// Returns the conditions of a write or a deletion. Refuses those that the commit cannot check.
pub(crate) fn of_write(request: &Request) -> Outcome<WriteConditions> {
    if let Some(name) =
        ["if-modified-since", "if-unmodified-since"].into_iter().find(|name| request.header(name).is_some())
    {
        return Err(not_implemented(&format!("the header {name} in a write")));
    }
    let is_absent = match request.header("if-none-match").map(text::unquoted) {
        None => false,
        Some("*") => true,
        Some(_) => return Err(not_implemented("another value than * for If-None-Match in a write")),
    };
    Ok(WriteConditions {
        etag: request.header("if-match").map(|etag| text::unquoted(etag).to_owned()),
        is_absent,
        generation: google::condition(request, "generation")?,
        metageneration: google::condition(request, "metageneration")?,
    })
}

/// Evaluates the conditions of a read, whose headers begin with `prefix`. Returns `false` if the object is "not modified".
pub(crate) fn check_read(
    request: &Request,
    prefix: &str,
    version: &ObjectVersion,
    now_s: i64,
) -> Outcome<bool> {
    let header = |name: &str| request.header(&format!("{prefix}{name}"));
    let time = |name| header(name).and_then(text::parse_http_time);
    let modified_s = (version.modified_us / 1_000_000) as i64;
    let matches = |list: &str, is_weak: bool| {
        let etags =
            list.split(',').map(|etag| etag.trim().strip_prefix("W/").filter(|_| is_weak).unwrap_or(etag));
        etags.map(text::unquoted).any(|etag| etag == "*" || etag == version.description.etag)
    };
    let failed = match header("if-match") {
        Some(list) => (!matches(list, false)).then_some("If-Match"),
        None => {
            time("if-unmodified-since").filter(|time_s| modified_s > *time_s).map(|_| "If-Unmodified-Since")
        }
    };
    if let Some(condition) = failed {
        return Err(precondition_failed().detail("Condition", format_args!("{prefix}{condition}")));
    }
    Ok(match header("if-none-match") {
        Some(list) => !matches(list, true),
        // Amazon ignores a time in the future.
        None => time("if-modified-since").is_none_or(|time_s| modified_s > time_s || time_s > now_s),
    })
}

/// Returns the range that a read asks for. Like Amazon, ignores a header that is not one valid range.
pub(crate) fn range(request: &Request, version: &ObjectVersion) -> Outcome<Option<Range<u64>>> {
    let is_current = |it: &str| {
        text::unquoted(it) == version.description.etag || it == text::http_time(version.modified_us)
    };
    let header = request.header("range").filter(|_| request.header("if-range").is_none_or(is_current));
    let Some((header, range)) =
        header.and_then(|header| Some((header, http_text::byte_range(header, version.size)?)))
    else {
        return Ok(None);
    };
    if range.is_empty() {
        let failure = Code::InvalidRange
            .with("The requested range is not satisfiable")
            .detail("RangeRequested", header);
        return Err(failure
            .detail("ActualObjectSize", version.size)
            .header("content-range", format_args!("bytes */{}", version.size)));
    }
    Ok(Some(range))
}
