//! Functions and operators of the range types.

use std::cmp::Ordering;

use sql_types::{BoundPlace, Datum, RANGE_TYPES, RangeBound, SqlError, SqlRange, SqlResult, SqlState};

use crate::call::{Accumulator, FunctionCall, ScalarBody};
use crate::signature::{BOOL, Declared, Signatures, TEXT};

/// The places of a range's lower and upper bound.
type Places<'a> = [BoundPlace<'a>; 2];

pub(crate) const TESTS: [(&str, ScalarBody); 8] = [
    ("@>", |call| Ok(contains(call.range(0)?, call.range(1)?).into())),
    ("<@", |call| Ok(contains(call.range(1)?, call.range(0)?).into())),
    ("&&", |call| test(call, overlap)),
    ("<<", |call| test(call, |left, right| left[1] < right[0])),
    (">>", |call| test(call, |left, right| left[0] > right[1])),
    ("&<", |call| test(call, |left, right| left[1] <= right[1])),
    ("&>", |call| test(call, |left, right| left[0] >= right[0])),
    ("-|-", |call| test(call, are_adjacent)),
];

pub(crate) const PROPERTIES: [(&str, ScalarBody); 5] = [
    ("isempty", |call| Ok(call.range(0)?.bounds().is_empty().into())),
    ("lower_inc", |call| Ok(call.range(0)?.bounds().first().is_some_and(|bound| bound.is_inclusive).into())),
    ("upper_inc", |call| Ok(call.range(0)?.bounds().last().is_some_and(|bound| bound.is_inclusive).into())),
    ("lower_inf", |call| {
        Ok(call.range(0)?.bounds().first().is_some_and(|bound| bound.value.is_null()).into())
    }),
    ("upper_inf", |call| {
        Ok(call.range(0)?.bounds().last().is_some_and(|bound| bound.value.is_null()).into())
    }),
];

pub(crate) fn declare(table: &mut Signatures) {
    for [subtype, range_type, _] in RANGE_TYPES {
        let (range, element) = (Declared::Type(range_type), Declared::Type(subtype));
        table.scalar(range_type.name(), &[element, element], range, construct).accepts_null();
        table.scalar(range_type.name(), &[element, element, TEXT], range, construct).accepts_null();
        for (symbol, body) in TESTS {
            table.scalar(symbol, &[range, range], BOOL, body);
        }
        for (name, body) in PROPERTIES {
            table.scalar(name, &[range], BOOL, body);
        }
        table.scalar("@>", &[range, element], BOOL, |call| {
            Ok(has_element(call.range(0)?, call.value(1)).into())
        });
        table.scalar("<@", &[element, range], BOOL, |call| {
            Ok(has_element(call.range(1)?, call.value(0)).into())
        });
        table.scalar("lower", &[range], element, |call| {
            Ok(call.range(0)?.bounds().first().map(|bound| bound.value.clone()).into())
        });
        table.scalar("upper", &[range], element, |call| {
            Ok(call.range(0)?.bounds().last().map(|bound| bound.value.clone()).into())
        });
        table.scalar("+", &[range, range], range, union);
        table.scalar("-", &[range, range], range, difference);
        table.scalar("*", &[range, range], range, |call| {
            Ok(intersection(call.range(0)?, call.range(1)?).into())
        });
        table.scalar("range_merge", &[range, range], range, |call| {
            Ok(merge(call.range(0)?, call.range(1)?).into())
        });
        table.aggregate::<Intersection>("range_intersect_agg", &[range], range);
    }
}

fn construct(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let inclusions = match call.values.get(2).map_or(Some("[)"), Datum::as_str).map(str::as_bytes) {
        Some([lower @ (b'[' | b'('), upper @ (b']' | b')')]) => [*lower == b'[', *upper == b']'],
        Some(_) => {
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, "invalid range bound flags")
                .with_hint("Valid values are \"[]\", \"[)\", \"(]\", and \"()\"."));
        }
        None => {
            return Err(SqlError::new(
                SqlState::DATA_EXCEPTION,
                "range constructor flags argument must not be null",
            ));
        }
    };
    let bounds =
        [0, 1].map(|side| RangeBound { value: call.value(side).clone(), is_inclusive: inclusions[side] });
    SqlRange::new(call.argument_type(0)?, bounds).map(Datum::from)
}

/// Applies a test to two ranges. The result is false if one of them is empty.
fn test(call: &FunctionCall<'_>, holds: fn(Places<'_>, Places<'_>) -> bool) -> SqlResult<Datum> {
    Ok(call
        .range(0)?
        .places()
        .zip(call.range(1)?.places())
        .is_some_and(|(left, right)| holds(left, right))
        .into())
}

fn overlap(left: Places<'_>, right: Places<'_>) -> bool {
    left[0] <= right[1] && right[0] <= left[1]
}

fn are_adjacent(left: Places<'_>, right: Places<'_>) -> bool {
    left[1].touches(right[0]) || right[1].touches(left[0])
}

fn contains(outer: &SqlRange, inner: &SqlRange) -> bool {
    inner
        .places()
        .is_none_or(|inner| outer.places().is_some_and(|outer| outer[0] <= inner[0] && inner[1] <= outer[1]))
}

pub(crate) fn has_element(range: &SqlRange, element: &Datum) -> bool {
    range.places().is_some_and(|[lower, upper]| (lower..=upper).contains(&BoundPlace::Near(element, 0)))
}

/// Builds a range from the bounds of two others. For each side, it takes the right one's bound if that has the wanted order.
fn pick_bounds(left: &SqlRange, right: &SqlRange, wanted: [Ordering; 2]) -> Option<SqlRange> {
    let (left_places, right_places) = (left.places()?, right.places()?);
    let pick = |side: usize| {
        if right_places[side].cmp(&left_places[side]) == wanted[side] { right } else { left }.bounds()[side]
            .clone()
    };
    Some(SqlRange::between([0, 1].map(pick)))
}

fn intersection(left: &SqlRange, right: &SqlRange) -> SqlRange {
    pick_bounds(left, right, [Ordering::Greater, Ordering::Less]).unwrap_or(SqlRange::EMPTY)
}

/// Returns the smallest range that contains both.
pub(crate) fn merge(left: &SqlRange, right: &SqlRange) -> SqlRange {
    pick_bounds(left, right, [Ordering::Less, Ordering::Greater])
        .unwrap_or_else(|| if left.bounds().is_empty() { right } else { left }.clone())
}

fn has_gap(operation: &str) -> SqlError {
    SqlError::new(SqlState::DATA_EXCEPTION, format!("result of range {operation} would not be contiguous"))
}

fn union(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (left, right) = (call.range(0)?, call.range(1)?);
    match left.places().zip(right.places()) {
        Some((left, right)) if !overlap(left, right) && !are_adjacent(left, right) => Err(has_gap("union")),
        _ => Ok(merge(left, right).into()),
    }
}

/// Returns the bound at which a range ends or begins if it touches a range with this bound.
pub(crate) fn beside(bound: &RangeBound) -> RangeBound {
    RangeBound { value: bound.value.clone(), is_inclusive: !bound.is_inclusive }
}

fn difference(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (whole, removed) = (call.range(0)?, call.range(1)?);
    let Some((outer, inner)) =
        whole.places().zip(removed.places()).filter(|(outer, inner)| overlap(*outer, *inner))
    else {
        return Ok(call.value(0).clone());
    };
    Ok(Datum::from(match (outer[0] < inner[0], inner[1] < outer[1]) {
        (true, true) => return Err(has_gap("difference")),
        (true, false) => SqlRange::between([whole.bounds()[0].clone(), beside(&removed.bounds()[0])]),
        (false, true) => SqlRange::between([beside(&removed.bounds()[1]), whole.bounds()[1].clone()]),
        (false, false) => SqlRange::EMPTY,
    }))
}

#[derive(Default)]
struct Intersection(Option<SqlRange>);

impl Accumulator for Intersection {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let range = call.range(0)?;
        self.0 = Some(intersection(self.0.as_ref().unwrap_or(range), range));
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.clone().into())
    }
}
