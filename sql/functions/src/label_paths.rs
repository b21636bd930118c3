//! The operators and functions of the extension `ltree`.

use sql_types::label_path::{self, PathPattern, labels};
use sql_types::{Datum, SqlResult};

use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::signature::{BOOL, INT4, LQUERY, LTREE, Signatures, TEXT};

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("@>", &[LTREE, LTREE], BOOL, |call| Ok(is_ancestor(call.text(0)?, call.text(1)?).into()));
    table.scalar("<@", &[LTREE, LTREE], BOOL, |call| Ok(is_ancestor(call.text(1)?, call.text(0)?).into()));
    table.scalar("~", &[LTREE, LQUERY], BOOL, |call| matches(call.text(0)?, call.text(1)?));
    table.scalar("~", &[LQUERY, LTREE], BOOL, |call| matches(call.text(1)?, call.text(0)?));
    for operands in [[LTREE, LTREE], [LTREE, TEXT], [TEXT, LTREE]] {
        table.scalar("||", &operands, LTREE, |call| {
            let parts =
                Vec::from_iter([call.text(0)?, call.text(1)?].into_iter().filter(|part| !part.is_empty()));
            label_path::parse(&parts.join("."))
        });
    }
    table.scalar("nlevel", &[LTREE], INT4, |call| level(call).map(Datum::Int));
    table.scalar("subltree", &[LTREE, INT4, INT4], LTREE, |call| part(call, call.int(1)?, call.int(2)?));
    table.scalar("subpath", &[LTREE, INT4], LTREE, subpath);
    table.scalar("subpath", &[LTREE, INT4, INT4], LTREE, subpath);
    table.scalar("text2ltree", &[TEXT], LTREE, |call| label_path::parse(call.text(0)?));
    table.scalar("ltree2text", &[LTREE], TEXT, |call| Ok(call.value(0).clone()));
}

/// Returns whether `path` begins with all labels of `ancestor`.
fn is_ancestor(ancestor: &str, path: &str) -> bool {
    path.strip_prefix(ancestor)
        .is_some_and(|rest| ancestor.is_empty() || rest.is_empty() || rest.starts_with('.'))
}

fn matches(path: &str, pattern: &str) -> SqlResult<Datum> {
    PathPattern::parse(pattern)?.matches(path).map(Datum::Bool)
}

fn level(call: &FunctionCall<'_>) -> SqlResult<i64> {
    Ok(labels(call.text(0)?).count() as i64)
}

/// Returns the labels for an offset and an optional length.
/// A negative offset or length counts from the path's end.
fn subpath(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (level, offset) = (level(call)?, call.int(1)?);
    let start = if offset < 0 { level + offset } else { offset };
    part(
        call,
        start,
        call.optional_int(2).map_or(level, |length| length + if length < 0 { level } else { start }),
    )
}

/// Returns the labels from `start` up to `end`.
fn part(call: &FunctionCall<'_>, start: i64, end: i64) -> SqlResult<Datum> {
    if !(0..level(call)?).contains(&start) || end < start {
        return Err(invalid_parameter("invalid positions"));
    }
    Ok(Vec::from_iter(labels(call.text(0)?).take(end as usize).skip(start as usize)).join(".").into())
}
