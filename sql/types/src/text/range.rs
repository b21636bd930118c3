//! Reads and writes the text of ranges, such as `[1,5)`, and of multiranges.

use super::{parse_text, record::read_item, write_text};
use crate::datum::Datum;
use crate::datum::range::{RangeBound, SqlRange};
use crate::environment::Environment;
use crate::error::{SqlError, SqlResult};
use crate::scan::trim_space;
use crate::sql_state::SqlState;
use crate::sql_type::SqlType;
use crate::supervision::check_value_size;

const ITEM_ENDS: &[char] = &[',', ')', ']'];

pub(super) fn parse(text: &str, subtype: SqlType, environment: &dyn Environment) -> SqlResult<SqlRange> {
    let trimmed = trim_space(text);
    if trimmed.eq_ignore_ascii_case("empty") {
        return Ok(SqlRange::EMPTY);
    }
    let split = || {
        let rest = trimmed.strip_prefix(['[', '('])?;
        let lower = read_item(rest, ITEM_ENDS)?;
        let rest = rest[lower.1..].strip_prefix(',')?;
        let upper = read_item(rest, ITEM_ENDS)?;
        matches!(&rest[upper.1..], "]" | ")").then_some([lower, upper])
    };
    let [lower, upper] = split().ok_or_else(|| {
        SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, format!("malformed range literal: \"{text}\""))
    })?;
    let bound = |(item, length): (String, usize), is_inclusive| {
        let value = if length == 0 { Datum::Null } else { parse_text(subtype, &item, environment)? };
        SqlResult::Ok(RangeBound { value, is_inclusive })
    };
    SqlRange::new(subtype, [bound(lower, trimmed.starts_with('['))?, bound(upper, trimmed.ends_with(']'))?])
}

/// Reads a multirange, such as `{[1,3), [5,7)}`.
pub(super) fn parse_multirange(
    text: &str,
    range_type: SqlType,
    environment: &dyn Environment,
) -> SqlResult<Datum> {
    let malformed = || {
        SqlError::new(
            SqlState::INVALID_TEXT_REPRESENTATION,
            format!("malformed multirange literal: \"{text}\""),
        )
    };
    let inner = trim_space(text).strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    let (mut rest, mut ranges) = (trim_space(inner.ok_or_else(malformed)?), Vec::new());
    while !rest.is_empty() {
        if !ranges.is_empty() {
            rest = trim_space(rest.strip_prefix(',').ok_or_else(malformed)?);
        }
        let length = match rest.get(..5) {
            Some(word) if word.eq_ignore_ascii_case("empty") => word.len(),
            _ if rest.starts_with(['[', '(']) => 1 + read_item(rest, &[')', ']']).ok_or_else(malformed)?.1,
            _ => return Err(malformed()),
        };
        ranges.push(parse(
            &rest[..length],
            range_type.base.range_subtype().unwrap_or(range_type),
            environment,
        )?);
        check_value_size(ranges.len() * size_of::<SqlRange>())?;
        rest = trim_space(&rest[length..]);
    }
    SqlRange::multirange(ranges)
}

pub(super) fn write_multirange(
    ranges: &[Datum],
    range_type: SqlType,
    environment: &dyn Environment,
    out: &mut Vec<u8>,
) {
    out.push(b'{');
    for (index, range) in ranges.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        write_text(range, range_type, environment, out);
    }
    out.push(b'}');
}

pub(super) fn write(range: &SqlRange, subtype: SqlType, environment: &dyn Environment, out: &mut Vec<u8>) {
    let [lower, upper] = range.bounds() else { return out.extend_from_slice(b"empty") };
    for (before, bound) in [(if lower.is_inclusive { b'[' } else { b'(' }, lower), (b',', upper)] {
        out.push(before);
        let start = out.len();
        write_text(&bound.value, subtype, environment, out);
        // Of the characters that need quotes, the subtypes have only the space.
        if out[start..].contains(&b' ') {
            out.insert(start, b'"');
            out.push(b'"');
        }
    }
    out.push(if upper.is_inclusive { b']' } else { b')' });
}
