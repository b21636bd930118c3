//! Operators and functions on arrays of one dimension. The two vector types are arrays that begin at 0.

use std::borrow::Cow;
use std::iter::once;

use sql_types::{Datum, SqlError, SqlResult, SqlState, sort_in_steps};

use crate::call::{FunctionCall, Rows, single_column};
use crate::formatting::{join, output};
use crate::limits::{collect_array, collect_values};
use crate::signature::Declared::{self, AnyArray, AnyElement, Compatible, CompatibleArray};
use crate::signature::{BOOL, INT4, Signatures, TEXT, TEXT_ARRAY};

pub(crate) fn declare(table: &mut Signatures) {
    for name in ["||", "array_cat"] {
        table.scalar(name, &[CompatibleArray, CompatibleArray], CompatibleArray, concatenate).accepts_null();
    }
    for name in ["||", "array_append"] {
        table.scalar(name, &[CompatibleArray, Compatible], CompatibleArray, append).accepts_null();
    }
    for name in ["||", "array_prepend"] {
        table.scalar(name, &[Compatible, CompatibleArray], CompatibleArray, prepend).accepts_null();
    }
    table.scalar("@>", &[AnyArray, AnyArray], BOOL, |call| {
        Ok(find_each(call, 1, 0)?.all(|found| found).into())
    });
    table.scalar("<@", &[AnyArray, AnyArray], BOOL, |call| {
        Ok(find_each(call, 0, 1)?.all(|found| found).into())
    });
    table.scalar("&&", &[AnyArray, AnyArray], BOOL, |call| {
        Ok(find_each(call, 0, 1)?.any(|found| found).into())
    });

    let with_dimension = &[AnyArray, INT4];
    table
        .scalar("array_lower", with_dimension, INT4, |call| Ok(bounds(call)?.map(|(lower, _)| lower).into()));
    table
        .scalar("array_upper", with_dimension, INT4, |call| Ok(bounds(call)?.map(|(_, upper)| upper).into()));
    table.scalar("array_length", with_dimension, INT4, |call| {
        Ok(bounds(call)?.map(|(lower, upper)| upper - lower + 1).into())
    });
    table.scalar("array_ndims", &[AnyArray], INT4, |call| Ok(bounds(call)?.map(|_| 1).into()));
    table.scalar("array_dims", &[AnyArray], TEXT, |call| {
        Ok(bounds(call)?.map(|(lower, upper)| format!("[{lower}:{upper}]")).into())
    });
    table.scalar("cardinality", &[AnyArray], INT4, |call| Ok(Datum::Int(call.array(0)?.len() as i64)));

    let with_element = &[CompatibleArray, Compatible];
    let integers = Declared::Type(sql_types::SqlType::INT4.array());
    table.scalar("array_remove", with_element, CompatibleArray, replace).accepts_null();
    table
        .scalar("array_replace", &[CompatibleArray, Compatible, Compatible], CompatibleArray, replace)
        .accepts_null();
    table.scalar("array_position", with_element, INT4, position).accepts_null();
    table.scalar("array_position", &[CompatibleArray, Compatible, INT4], INT4, position).accepts_null();
    table.scalar("array_positions", with_element, integers, all_positions).accepts_null();

    table.scalar("array_to_string", &[AnyArray, TEXT], TEXT, array_to_string).stable();
    table.scalar("array_to_string", &[AnyArray, TEXT, TEXT], TEXT, array_to_string).accepts_null().stable();
    for parameters in [&[TEXT, TEXT][..], &[TEXT, TEXT, TEXT]] {
        let to_array = |call: &FunctionCall<'_>| Ok(split(call)?.map_or(Datum::Null, Datum::array));
        table.scalar("string_to_array", parameters, TEXT_ARRAY, to_array).accepts_null();
        let to_rows = |call: &FunctionCall<'_>| Ok(single_column(split(call)?.into_iter().flatten()));
        table.set("string_to_table", parameters, TEXT, to_rows).accepts_null();
    }
    table.set("unnest", &[AnyArray], AnyElement, |call| {
        let array = call.value(0).clone();
        Ok(single_column((0..).map_while(move |index: usize| array.as_array()?.get(index).cloned())))
    });
    table.set("generate_subscripts", with_dimension, INT4, subscripts);
    table.set("generate_subscripts", &[AnyArray, INT4, BOOL], INT4, subscripts);
}

/// Returns the elements of an argument. NULL has none.
fn elements<'a>(call: &FunctionCall<'a>, index: usize) -> impl Iterator<Item = Datum> + 'a {
    call.value(index).as_array().unwrap_or_default().iter().cloned()
}

/// Builds an array with the first subscript of an argument.
fn collect_like(
    call: &FunctionCall<'_>,
    index: usize,
    values: impl Iterator<Item = Datum>,
) -> SqlResult<Datum> {
    collect_values(values).map(if call.value(index).lower_bound() == 0 {
        Datum::vector
    } else {
        Datum::array
    })
}

fn concatenate(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.values.iter().all(Datum::is_null) {
        return Ok(Datum::Null);
    }
    let leading = usize::from(elements(call, 0).next().is_none());
    collect_like(call, leading, elements(call, 0).chain(elements(call, 1)))
}

fn append(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    collect_like(call, 0, elements(call, 0).chain(once(call.value(1).clone())))
}

fn prepend(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    collect_like(call, 1, once(call.value(0).clone()).chain(elements(call, 1)))
}

fn check_comparable(call: &FunctionCall<'_>) -> SqlResult<()> {
    let element = call.element_type(0)?;
    if !element.is_comparable() {
        let message = format!("could not identify an equality operator for type {element}");
        return Err(SqlError::new(SqlState::UNDEFINED_FUNCTION, message));
    }
    Ok(())
}

/// Tells for each element of one argument whether another argument contains it. NULL is never found.
fn find_each<'a>(
    call: &FunctionCall<'a>,
    wanted: usize,
    searched: usize,
) -> SqlResult<impl Iterator<Item = bool> + 'a> {
    check_comparable(call)?;
    let mut sorted: Vec<&Datum> = call.array(searched)?.iter().filter(|element| !element.is_null()).collect();
    sort_in_steps(&mut sorted, Ord::cmp)?;
    Ok(call.array(wanted)?.iter().map(move |element| sorted.binary_search(&element).is_ok()))
}

/// Returns the first and the last subscript, unless the array is empty or lacks the requested dimension.
fn bounds(call: &FunctionCall<'_>) -> SqlResult<Option<(i64, i64)>> {
    let (lower, count) = (call.value(0).lower_bound(), call.array(0)?.len() as i64);
    // An empty vector still has a dimension.
    let is_vector = !call.argument_type(0)?.is_array;
    let lower = if is_vector { 0 } else { lower };
    let has_dimension = (count > 0 || is_vector) && call.optional_int(1).unwrap_or(1) == 1;
    Ok(has_dimension.then_some((lower, lower + count - 1)))
}

/// Replaces the elements that equal the second argument with the third, or removes them if there is none.
fn replace(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.value(0).is_null() {
        return Ok(Datum::Null);
    }
    check_comparable(call)?;
    let replace =
        |element| if element == *call.value(1) { call.values.get(2).cloned() } else { Some(element) };
    collect_like(call, 0, elements(call, 0).filter_map(replace))
}

fn positions<'a>(call: &FunctionCall<'a>) -> SqlResult<impl Iterator<Item = i64> + 'a> {
    check_comparable(call)?;
    let wanted = call.value(1);
    let numbered = call.array(0)?.iter().zip(call.value(0).lower_bound()..);
    Ok(numbered.filter(move |(element, _)| *element == wanted).map(|(_, position)| position))
}

fn position(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.value(0).is_null() {
        return Ok(Datum::Null);
    }
    if call.values.get(2).is_some_and(Datum::is_null) {
        return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "initial position must not be null"));
    }
    let start = call.optional_int(2).unwrap_or(0);
    Ok(positions(call)?.find(|&position| position >= start).into())
}

fn all_positions(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.value(0).is_null() { Ok(Datum::Null) } else { collect_array(positions(call)?.map(Datum::Int)) }
}

fn array_to_string(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (Some(array), Some(separator)) = (call.value(0).as_array(), call.optional_text(1)) else {
        return Ok(Datum::Null);
    };
    let (of, null) = (call.element_type(0)?, call.optional_text(2));
    join(array.iter().map(|element| output(element, of, call.environment).or(null.map(Cow::from))), separator)
}

fn split(call: &FunctionCall<'_>) -> SqlResult<Option<Vec<Datum>>> {
    let Some(text) = call.optional_text(0) else { return Ok(None) };
    let element = |part: &str| if Some(part) == call.optional_text(2) { Datum::Null } else { part.into() };
    Ok(Some(match call.optional_text(1) {
        _ if text.is_empty() => Vec::new(),
        None => collect_values(text.split_inclusive(|_| true).map(element))?,
        Some("") => vec![element(text)],
        Some(delimiter) => collect_values(text.split(delimiter).map(element))?,
    }))
}

fn subscripts(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let (lower, upper) = bounds(call)?.unwrap_or((1, 0));
    let ascending = (lower..=upper).map(Datum::Int);
    Ok(if call.value(2).as_bool() == Some(true) {
        single_column(ascending.rev())
    } else {
        single_column(ascending)
    })
}
