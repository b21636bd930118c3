//! Reads and writes the text of ranges, such as `[1,5)`.

use super::{parse_text, record::read_item, write_text};
use crate::datum::Datum;
use crate::datum::range::{RangeBound, SqlRange};
use crate::environment::Environment;
use crate::error::{SqlError, SqlResult};
use crate::scan::trim_space;
use crate::sql_state::SqlState;
use crate::sql_type::SqlType;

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
