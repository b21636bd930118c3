//! The operators and functions of the extension `citext`. Each one calls its sibling for `text`, and lets that ignore case.

use sql_types::{SqlResult, check_value_size};

use crate::call::{FunctionCall, ScalarBody};
use crate::limits::checked_text;
use crate::signature::{BOOL, CITEXT, INT4, Signatures, TEXT, TEXT_ARRAY};
use crate::text::characters::{to_lower, to_upper};
use crate::text::strings::lower;
use crate::{
    regex,
    text::{like, strings},
};

const TESTS: [([&str; 2], ScalarBody); 4] = [
    (["~~", "~~*"], |call| Ok(like::like_without_case(call)?.into())),
    (["!~~", "!~~*"], |call| Ok((!like::like_without_case(call)?).into())),
    (["~", "~*"], |call| Ok(regex::test(call, "i")?.into())),
    (["!~", "!~*"], |call| Ok((!regex::test(call, "i")?).into())),
];

pub(crate) fn declare(table: &mut Signatures) {
    for (symbols, body) in TESTS {
        for symbol in symbols {
            table.scalar(symbol, &[CITEXT, CITEXT], BOOL, body);
            table.scalar(symbol, &[CITEXT, TEXT], BOOL, body);
        }
    }
    for parameters in [&[CITEXT, CITEXT][..], &[CITEXT, CITEXT, TEXT]] {
        table.scalar("regexp_match", parameters, TEXT_ARRAY, |call| {
            ignoring_case(call, 2, regex::first_group_array)
        });
        table.set("regexp_matches", parameters, TEXT_ARRAY, |call| {
            ignoring_case(call, 2, regex::all_group_arrays)
        });
        table.scalar("regexp_split_to_array", parameters, TEXT_ARRAY, |call| {
            ignoring_case(call, 2, regex::split_to_array)
        });
        table.set("regexp_split_to_table", parameters, TEXT, |call| {
            ignoring_case(call, 2, regex::split_to_table)
        });
    }
    for count in 3..=4 {
        table.scalar("regexp_replace", &[CITEXT, CITEXT, TEXT, TEXT][..count], TEXT, |call| {
            ignoring_case(call, 3, regex::replace_requested)
        });
    }
    table.scalar("strpos", &[CITEXT, CITEXT], INT4, |call| {
        let text = lower(call.text(0)?)?;
        Ok(text.find(&lower(call.text(1)?)?).map_or(0, |offset| strings::length(&text[..offset]) + 1).into())
    });
    table.scalar("replace", &[CITEXT, CITEXT, CITEXT], TEXT, |call| {
        let parts = split(call)?;
        check_value_size(parts.len().saturating_mul(call.text(2)?.len()))?;
        checked_text(parts.join(call.text(2)?))
    });
    table.scalar("split_part", &[CITEXT, CITEXT, INT4], TEXT, |call| {
        let index = usize::try_from(call.int(2)? - 1).ok();
        Ok(split(call)?.get(index.unwrap_or(usize::MAX)).copied().into())
    });
    table.scalar("translate", &[CITEXT, CITEXT, TEXT], TEXT, |call| {
        [to_lower, to_upper].into_iter().try_fold(call.value(0).clone(), |text, change| {
            let from = String::from_iter(call.text(1)?.chars().map(change));
            call.pass_on(&[text, from.into(), call.value(2).clone()], call.types, strings::translate)
        })
    });
}

/// Calls a function of regular expressions with the flag `i` before the flags in the argument `index`.
fn ignoring_case<T>(
    call: &FunctionCall<'_>,
    index: usize,
    body: fn(&FunctionCall<'_>) -> SqlResult<T>,
) -> SqlResult<T> {
    let flags = format!("i{}", call.optional_text(index).unwrap_or_default());
    call.pass_on(&[&call.values[..index], &[flags.into()]].concat(), call.types, body)
}

/// Splits the first argument wherever the second one occurs, in any case.
fn split<'a>(call: &FunctionCall<'a>) -> SqlResult<Vec<&'a str>> {
    let (mut rest, delimiter) = (call.text(0)?, lower(call.text(1)?)?);
    if delimiter.is_empty() {
        return Ok(vec![rest]);
    }
    // Each character has one character as its lower case, but their bytes may differ in number.
    let lower_case = lower(rest)?;
    let parts = lower_case.split(&delimiter).enumerate().map(|(count, part)| {
        check_value_size(count * size_of::<&str>())?;
        let (own, after) = strings::split_at(rest, strings::length(part));
        rest = strings::split_at(after, strings::length(&delimiter)).1;
        Ok(own)
    });
    parts.collect()
}
