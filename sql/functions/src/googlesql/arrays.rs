//! Functions on arrays, which have one dimension.

use sql_types::{Datum, Numeric, SqlResult, SqlType, sort_in_steps};

use super::aggregates::{ORDERED, is_nan};
use super::dates::add_to_date;
use super::decimals::numeric_result;
use super::encodings::INT_ARRAY;
use super::strings::{BYTES_ARRAY, join};
use crate::arrays::{elements, find_each, unnest};
use crate::call::{FunctionCall, string_bytes};
use crate::errors::invalid_parameter;
use crate::limits::collect_array;
use crate::signature::Declared::{self, AnyArray, AnyElement};
use crate::signature::{BOOL, BYTEA, DATE, FLOAT8, INT8, NUMERIC, Signatures, TEXT, TEXT_ARRAY};

/// Spanner's limit for `GENERATE_ARRAY` and `GENERATE_DATE_ARRAY`.
const MAX_GENERATED: usize = 16_000;

pub(super) fn declare(table: &mut Signatures) {
    table.set("unnest", &[AnyArray], AnyElement, unnest);
    table.scalar("||", &[AnyArray, AnyArray], AnyArray, concatenate);
    table.scalar("array_concat", &[AnyArray], AnyArray, concatenate).variadic();
    table.scalar("array_length", &[AnyArray], INT8, |call| Ok(Datum::Int(call.array(0)?.len() as i64)));
    table.scalar("array_at_offset", &[AnyArray, INT8], AnyElement, element::<0>);
    table.scalar("array_at_ordinal", &[AnyArray, INT8], AnyElement, element::<1>);
    table.scalar("array_first", &[AnyArray], AnyElement, |call| end(call.array(0)?.first()));
    table.scalar("array_last", &[AnyArray], AnyElement, |call| end(call.array(0)?.last()));
    table.scalar("array_reverse", &[AnyArray], AnyArray, |call| {
        collect_array(call.array(0)?.iter().rev().cloned())
    });
    table.scalar("array_slice", &[AnyArray, INT8, INT8], AnyArray, slice);
    for (string, array) in [(TEXT, TEXT_ARRAY), (BYTEA, BYTES_ARRAY)] {
        table.scalar("array_to_string", &[array, string], string, to_string);
        table.scalar("array_to_string", &[array, string, string], string, to_string);
    }
    for item in ORDERED {
        let array = array_of(item);
        table.scalar("array_includes", &[array, item], BOOL, |call| {
            Ok((!is_nan(call.value(1)) && call.array(0)?.contains(call.value(1))).into())
        });
        table.scalar("array_includes_any", &[array, array], BOOL, |call| {
            Ok(included(call)?.any(|is| is).into())
        });
        table.scalar("array_includes_all", &[array, array], BOOL, |call| {
            Ok(included(call)?.all(|is| is).into())
        });
        table.scalar("array_is_distinct", &[array], BOOL, is_distinct);
        table.scalar("array_min", &[array], item, |call| {
            Ok(call.array(0)?.iter().min_by_key(|value| (!is_nan(value), *value)).cloned().into())
        });
        table.scalar("array_max", &[array], item, |call| {
            Ok(call.array(0)?.iter().filter(|value| !value.is_null()).max().cloned().into())
        });
    }
    for count in [2, 3] {
        table.scalar("generate_array", &[INT8; 3][..count], INT_ARRAY, generate_ints);
        table.scalar("generate_array", &[FLOAT8; 3][..count], array_of(FLOAT8), generate_floats);
        table.scalar("generate_array", &[NUMERIC; 3][..count], array_of(NUMERIC), generate_numerics);
    }
    for parameters in [&[DATE, DATE][..], &[DATE, DATE, INT8, TEXT]] {
        table.scalar(
            "generate_date_array",
            parameters,
            Declared::Type(SqlType::DATE.array()),
            generate_dates,
        );
    }
}

fn array_of(item: Declared) -> Declared {
    if let Declared::Type(item) = item { Declared::Type(item.array()) } else { AnyArray }
}

fn concatenate(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    collect_array((0..call.values.len()).flat_map(|index| elements(call, index)))
}

fn element<const FIRST: i64>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (array, index) = (call.array(0)?, call.int(1)?);
    let found = usize::try_from(index.saturating_sub(FIRST)).ok().and_then(|offset| array.get(offset));
    found.cloned().ok_or_else(|| invalid_parameter(format!("Array index {index} is out of bounds")))
}

fn end(element: Option<&Datum>) -> SqlResult<Datum> {
    element.cloned().ok_or_else(|| invalid_parameter("Cannot get an element of an empty array"))
}

/// Returns the elements between two offsets, of which negative ones count from the end.
fn slice(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let array = call.array(0)?;
    let offset =
        |index| call.int(index).map(|given| if given < 0 { given + array.len() as i64 } else { given });
    let wanted = offset(1)?..=offset(2)?;
    collect_array(
        (0..).zip(array).filter(|(offset, _)| wanted.contains(offset)).map(|(_, value)| value.clone()),
    )
}

fn to_string(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let parts = call.array(0)?.iter().filter_map(|value| string_bytes(value).or(call.optional_string(2)));
    join(call, parts.map(Ok), call.string(1)?)
}

/// Tells for each element of the second array whether the first has it. NULL and NaN equal nothing.
fn included(call: &FunctionCall<'_>) -> SqlResult<impl Iterator<Item = bool>> {
    Ok(find_each(call, 1, 0)?.zip(call.array(1)?).map(|(is_found, value)| is_found && !is_nan(value)))
}

fn is_distinct(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let mut sorted: Vec<&Datum> = call.array(0)?.iter().collect();
    sort_in_steps(&mut sorted, Ord::cmp)?;
    Ok(sorted.is_sorted_by(|earlier, later| earlier < later).into())
}

/// Collects values from the first argument on, until one passes the second argument.
///
/// `next` gets the latest value and the number of values so far. It returns nothing beyond the range of the type.
fn generate(
    call: &FunctionCall<'_>,
    direction: i64,
    next: impl Fn(&Datum, usize) -> Option<Datum>,
) -> SqlResult<Datum> {
    if direction == 0 {
        return Err(invalid_parameter("Sequence step cannot be 0."));
    }
    let is_within =
        |value: &Datum| if direction > 0 { value <= call.value(1) } else { value >= call.value(1) };
    let (mut values, mut candidate) = (Vec::new(), Some(call.value(0).clone()));
    while let Some(value) = candidate.filter(is_within) {
        if values.len() == MAX_GENERATED {
            return Err(invalid_parameter(format!(
                "Cannot generate arrays with more than {MAX_GENERATED} elements."
            )));
        }
        candidate = next(&value, values.len() + 1);
        values.push(value);
    }
    collect_array(values.into_iter())
}

fn generate_ints(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let step = call.optional_int(2).unwrap_or(1);
    generate(call, step, |value, _| value.as_int()?.checked_add(step).map(Datum::Int))
}

fn generate_floats(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (start, step) = (call.float(0)?, if call.values.len() > 2 { call.float(2)? } else { 1.0 });
    if call.values.iter().any(is_nan) || step.is_infinite() {
        return Err(invalid_parameter(
            "Sequence start, end, and step cannot be NaN, and step cannot be +/-inf.",
        ));
    }
    let direction = crate::numbers::floats::sign(step) as i64;
    generate(call, direction, |_, count| Some(Datum::Float(start + count as f64 * step)))
}

fn generate_numerics(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let step = if call.values.len() > 2 { call.numeric(2)? } else { &Numeric::ONE };
    generate(call, step.signum(), |value, _| match value {
        Datum::Numeric(value) => numeric_result(value.add(step)).ok(),
        _ => None,
    })
}

fn generate_dates(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (step, part) = (call.optional_int(2).unwrap_or(1), call.optional_text(3).unwrap_or("day"));
    // This fails for a part that dates do not have.
    add_to_date(call.date(0)?, 0, part)?;
    generate(call, step, |value, _| match value {
        Datum::Date(date) => add_to_date(*date, step.into(), part).ok(),
        _ => None,
    })
}
