//! Operators and functions on arrays. The two vector types are arrays that begin at 0.

use std::borrow::Cow;
use std::iter::{once, repeat_n};

use sql_types::{
    Datum, Dimension, SqlArray, SqlError, SqlResult, SqlState, SqlType, check_dimension_count, element_count,
    sort_in_steps,
};

use crate::call::{FunctionCall, Rows, single_column};
use crate::limits::{collect_array, collect_values};
use crate::signature::Declared::{self, AnyArray, AnyElement, AnyNonArray, Compatible, CompatibleArray};
use crate::signature::{BOOL, INT4, Signatures, TEXT, TEXT_ARRAY};
use crate::text::formatting::{join, output};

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
    table.scalar("array_ndims", &[AnyArray], INT4, |call| {
        Ok(Some(dimensions(call)?.len() as i64).filter(|count| *count > 0).into())
    });
    table.scalar("array_dims", &[AnyArray], TEXT, |call| {
        let show = |dimension: &Dimension| format!("[{}:{}]", dimension.lower, dimension.upper());
        let text: String = dimensions(call)?.iter().map(show).collect();
        Ok((!text.is_empty()).then_some(text).into())
    });
    table.scalar("cardinality", &[AnyArray], INT4, |call| Ok(Datum::Int(call.array(0)?.len() as i64)));

    table.scalar("trim_array", with_dimension, AnyArray, trim);
    // The engine calls this function for an assignment to subscripts.
    table
        .scalar("array_set_element", &[AnyArray, AnyElement, INT4], AnyArray, set_element)
        .variadic()
        .accepts_null();

    let with_element = &[CompatibleArray, Compatible];
    let integers = Declared::Type(SqlType::INT4.array());
    table.scalar("array_remove", with_element, CompatibleArray, replace).accepts_null();
    table
        .scalar("array_replace", &[CompatibleArray, Compatible, Compatible], CompatibleArray, replace)
        .accepts_null();
    table.scalar("array_position", with_element, INT4, position).accepts_null();
    table.scalar("array_position", &[CompatibleArray, Compatible, INT4], INT4, position).accepts_null();
    table.scalar("array_positions", with_element, integers, all_positions).accepts_null();
    for parameters in [&[AnyNonArray, integers][..], &[AnyNonArray, integers, integers]] {
        table.scalar("array_fill", parameters, AnyArray, fill).accepts_null();
    }

    table.scalar("array_to_string", &[AnyArray, TEXT], TEXT, array_to_string).stable();
    table.scalar("array_to_string", &[AnyArray, TEXT, TEXT], TEXT, array_to_string).accepts_null().stable();
    for parameters in [&[TEXT, TEXT][..], &[TEXT, TEXT, TEXT]] {
        let to_array = |call: &FunctionCall<'_>| Ok(split(call)?.map_or(Datum::Null, Datum::array));
        table.scalar("string_to_array", parameters, TEXT_ARRAY, to_array).accepts_null();
        let to_rows = |call: &FunctionCall<'_>| Ok(single_column(split(call)?.into_iter().flatten()));
        table.set("string_to_table", parameters, TEXT, to_rows).accepts_null();
    }
    table.set("unnest", &[AnyArray], AnyElement, unnest);
    table.set("generate_subscripts", with_dimension, INT4, subscripts);
    table.set("generate_subscripts", &[AnyArray, INT4, BOOL], INT4, subscripts);
    table
        .set("_pg_expandarray", &[AnyArray], Declared::Type(SqlType::RECORD), numbered_elements)
        .columns(&[("x", SqlType::UNKNOWN), ("n", SqlType::INT4)]);
}

pub(crate) fn unnest(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let array = call.value(0).clone();
    Ok(single_column((0..).map_while(move |index: usize| array.as_array()?.get(index).cloned())))
}

/// Returns the elements of an argument. NULL has none.
pub(crate) fn elements<'a>(call: &FunctionCall<'a>, index: usize) -> impl Iterator<Item = Datum> + 'a {
    call.value(index).as_array().unwrap_or_default().iter().cloned()
}

/// Builds an array of one dimension, with the first subscript of `model`.
fn collect_like(model: &Datum, values: impl Iterator<Item = Datum>) -> SqlResult<Datum> {
    let elements = collect_values(values)?;
    SqlArray::new(&[Dimension { lower: first_subscript(model), length: elements.len() }], elements)
        .map(Datum::Array)
}

fn first_subscript(array: &Datum) -> i32 {
    array.dimensions().first().map_or(1, |dimension| dimension.lower)
}

/// Joins two arrays along their first dimension. An array with one dimension less is one item of the other array.
fn concatenate(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.values.iter().all(Datum::is_null) {
        return Ok(Datum::Null);
    }
    let (model, added) = match (call.value(0).dimensions(), call.value(1).dimensions()) {
        ([], only) | (only, []) => (only, 0),
        (left, right) if left[1..] == right[1..] => (left, right[0].length),
        (left, right) if left[1..] == *right => (left, 1),
        (left, right) if *left == right[1..] => (right, 1),
        _ => return Err(subscript_error("cannot concatenate incompatible arrays")),
    };
    let mut dimensions = model.to_vec();
    if let Some(first) = dimensions.first_mut() {
        first.length += added;
    }
    SqlArray::new(&dimensions, collect_values(elements(call, 0).chain(elements(call, 1)))?).map(Datum::Array)
}

fn subscript_error(message: &str) -> SqlError {
    SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message)
}

/// Returns an array that is to get one more element.
fn extensible(array: &Datum) -> SqlResult<&Datum> {
    if array.dimensions().len() > 1 {
        return Err(SqlError::new(
            SqlState::DATA_EXCEPTION,
            "argument must be empty or one-dimensional array",
        ));
    }
    Ok(array)
}

fn append(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    collect_like(extensible(call.value(0))?, elements(call, 0).chain(once(call.value(1).clone())))
}

fn prepend(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    collect_like(extensible(call.value(1))?, once(call.value(0).clone()).chain(elements(call, 1)))
}

fn fill(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let null = |message| SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, message);
    let numbers = |index| -> SqlResult<Vec<i64>> {
        if call.value(index).is_null() {
            return Err(null("dimension array or low bound array cannot be null"));
        }
        let list = call.list(index)?;
        check_dimension_count(list.len())?;
        list.iter()
            .map(|number| number.as_int().ok_or_else(|| null("dimension values cannot be null")))
            .collect()
    };
    let lengths = numbers(1)?;
    let lower_bounds = if call.values.len() > 2 { numbers(2)? } else { vec![1; lengths.len()] };
    if lower_bounds.len() != lengths.len() {
        return Err(subscript_error("wrong number of array subscripts"));
    }
    let dimension = |(lower, length): (i64, i64)| Dimension {
        lower: lower as i32,
        length: length.try_into().unwrap_or(usize::MAX),
    };
    let dimensions: Vec<_> = lower_bounds.into_iter().zip(lengths).map(dimension).collect();
    let elements = collect_values(repeat_n(call.value(0).clone(), element_count(&dimensions)?))?;
    SqlArray::new(&dimensions, elements).map(Datum::Array)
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
pub(crate) fn find_each<'a>(
    call: &FunctionCall<'a>,
    wanted: usize,
    searched: usize,
) -> SqlResult<impl Iterator<Item = bool> + 'a> {
    check_comparable(call)?;
    let mut sorted: Vec<&Datum> = call.array(searched)?.iter().filter(|element| !element.is_null()).collect();
    sort_in_steps(&mut sorted, Ord::cmp)?;
    Ok(call.array(wanted)?.iter().map(move |element| sorted.binary_search(&element).is_ok()))
}

/// Returns the dimensions of the first argument. Unlike an empty array, an empty vector has one.
fn dimensions<'a>(call: &FunctionCall<'a>) -> SqlResult<&'a [Dimension]> {
    Ok(match call.value(0).dimensions() {
        [] if !call.argument_type(0)?.is_array => &[Dimension { lower: 0, length: 0 }],
        dimensions => dimensions,
    })
}

/// Returns the first and the last subscript of the requested dimension, if the array has it.
fn bounds(call: &FunctionCall<'_>) -> SqlResult<Option<(i64, i64)>> {
    let index = usize::try_from(call.int(1)? - 1).unwrap_or(usize::MAX);
    Ok(dimensions(call)?.get(index).map(|dimension| (dimension.lower.into(), dimension.upper())))
}

/// Replaces the elements that equal the second argument with the third, or removes them if there is none.
fn replace(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.value(0).is_null() {
        return Ok(Datum::Null);
    }
    check_comparable(call)?;
    let replace =
        |element| if element == *call.value(1) { call.values.get(2).cloned() } else { Some(element) };
    let (array, changed) = (call.value(0), elements(call, 0).filter_map(replace));
    match array.dimensions() {
        [] | [_] => collect_like(array, changed),
        _ if call.values.len() == 2 => {
            Err(SqlError::unsupported("removing elements from multidimensional arrays"))
        }
        dimensions => SqlArray::new(dimensions, collect_values(changed)?).map(Datum::Array),
    }
}

fn positions<'a>(call: &FunctionCall<'a>) -> SqlResult<impl Iterator<Item = i64> + 'a> {
    check_comparable(call)?;
    if call.value(0).dimensions().len() > 1 {
        return Err(SqlError::unsupported("searching for elements in multidimensional arrays"));
    }
    let wanted = call.value(1);
    let numbered = call.array(0)?.iter().zip(i64::from(first_subscript(call.value(0)))..);
    Ok(numbered.filter(move |(element, _)| *element == wanted).map(|(_, position)| position))
}

fn position(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.value(0).is_null() {
        return Ok(Datum::Null);
    }
    if call.values.get(2).is_some_and(Datum::is_null) {
        return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "initial position must not be null"));
    }
    let start = call.optional_int(2).unwrap_or(i64::MIN);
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

/// Numbers the items of the first dimension from 1. An item that is not a single element is NULL.
fn numbered_elements(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let array = call.value(0).clone();
    let count = array.dimensions().first().map_or(0, |dimension| dimension.length);
    Ok(Box::new((0..count).map(move |index| {
        let elements = array.as_array().filter(|_| array.dimensions().len() == 1);
        vec![elements.map_or(Datum::Null, |elements| elements[index].clone()), Datum::Int(index as i64 + 1)]
    })))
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

/// Removes items from the end of the first dimension.
fn trim(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (first, count) = (dimensions(call)?.first().copied().unwrap_or(Dimension::from_one(0)), call.int(1)?);
    match call.value(0) {
        Datum::Array(array) if (0..=first.length as i64).contains(&count) => {
            array.slice(&[[first.lower.into(), first.upper() - count]]).map(Datum::from)
        }
        _ => Err(SqlError::new(
            SqlState::ARRAY_SUBSCRIPT_ERROR,
            format!("number of elements to trim must be between 0 and {}", first.length),
        )),
    }
}

/// Takes an array, a value, and the subscripts at which the array gets this value.
fn set_element(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let is_null =
        || SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "array subscript in assignment must not be null");
    let subscripts =
        call.values[2..].iter().map(Datum::as_int).collect::<Option<Vec<_>>>().ok_or_else(is_null)?;
    SqlArray::with_element(call.value(0), &subscripts, call.value(1).clone()).map(Datum::from)
}
