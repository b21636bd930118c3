//! Functions and operators of the multirange types. A multirange is an array of sorted ranges with gaps between them.

use sql_types::{
    Datum, RANGE_TYPES, RangeBound, SqlError, SqlRange, SqlResult, SqlState, SqlType, check_value_size,
};

use crate::call::{Accumulator, FunctionCall, ScalarBody, single_column};
use crate::ranges::{PROPERTIES, TESTS, beside, has_element, merge};
use crate::signature::{BOOL, Declared, Signatures};

/// The operators that depend on all values of their operands.
const SET_TESTS: [(&str, ScalarBody); 3] = [
    ("@>", |call| Ok(is_empty(&difference(call.value(1), call.value(0))?).into())),
    ("<@", |call| Ok(is_empty(&difference(call.value(0), call.value(1))?).into())),
    ("&&", |call| Ok((!is_empty(&intersection(call.value(0), call.value(1))?)).into())),
];

/// The bodies for the last of [`TESTS`], and for [`PROPERTIES`]. These depend only on the outermost bounds.
const SPAN_TESTS: [ScalarBody; 5] =
    [span_test::<3>, span_test::<4>, span_test::<5>, span_test::<6>, span_test::<7>];
const SPAN_PROPERTIES: [ScalarBody; 5] =
    [property::<0>, property::<1>, property::<2>, property::<3>, property::<4>];

pub(crate) fn declare(table: &mut Signatures) {
    for types in RANGE_TYPES {
        let ([element, range, multirange], name) = (types.map(Declared::Type), types[2].name());
        table.scalar(name, &[], multirange, construct);
        table.scalar(name, &[range], multirange, construct).variadic().accepts_null();
        table.scalar("multirange", &[range], multirange, construct);
        for operands in [[multirange, multirange], [multirange, range], [range, multirange]] {
            for (symbol, body) in
                SET_TESTS.into_iter().chain(TESTS[3..].iter().map(|test| test.0).zip(SPAN_TESTS))
            {
                table.scalar(symbol, &operands, BOOL, body);
            }
        }
        for ((name, _), body) in PROPERTIES.into_iter().zip(SPAN_PROPERTIES) {
            table.scalar(name, &[multirange], BOOL, body);
        }
        table.scalar("@>", &[multirange, element], BOOL, |call| {
            Ok(ranges(call.value(0)).any(|range| has_element(range, call.value(1))).into())
        });
        table.scalar("<@", &[element, multirange], BOOL, |call| {
            Ok(ranges(call.value(1)).any(|range| has_element(range, call.value(0))).into())
        });
        table.scalar("lower", &[multirange], element, |call| {
            Ok(span(call.value(0)).bounds().first().map(|bound| bound.value.clone()).into())
        });
        table.scalar("upper", &[multirange], element, |call| {
            Ok(span(call.value(0)).bounds().last().map(|bound| bound.value.clone()).into())
        });
        table.scalar("+", &[multirange, multirange], multirange, |call| union(call.values));
        table.scalar("-", &[multirange, multirange], multirange, |call| {
            difference(call.value(0), call.value(1))
        });
        table.scalar("*", &[multirange, multirange], multirange, |call| {
            intersection(call.value(0), call.value(1))
        });
        table.scalar("range_merge", &[multirange], range, |call| Ok(span(call.value(0)).into()));
        table.set("unnest", &[multirange], range, |call| {
            Ok(single_column(call.array(0)?.to_vec().into_iter()))
        });
        table.aggregate::<Union>("range_agg", &[range], multirange);
        table.aggregate::<Union>("range_agg", &[multirange], multirange);
        table.aggregate::<Intersection>("range_intersect_agg", &[multirange], multirange);
    }
}

/// Lists the ranges of a multirange, or a single range unless it is empty.
fn ranges(value: &Datum) -> impl DoubleEndedIterator<Item = &SqlRange> {
    value.as_array().unwrap_or(std::slice::from_ref(value)).iter().filter_map(|item| match item {
        Datum::Range(range) if !range.bounds().is_empty() => Some(&**range),
        _ => None,
    })
}

fn is_empty(value: &Datum) -> bool {
    ranges(value).next().is_none()
}

/// Returns the smallest range that contains a range or a multirange.
fn span(value: &Datum) -> SqlRange {
    ranges(value)
        .next()
        .zip(ranges(value).next_back())
        .map_or(SqlRange::EMPTY, |(first, last)| merge(first, last))
}

fn on_spans(call: &FunctionCall<'_>, body: ScalarBody) -> SqlResult<Datum> {
    call.pass_on(
        &Vec::from_iter(call.values.iter().map(|value| Datum::from(span(value)))),
        &[] as &[SqlType],
        body,
    )
}

fn span_test<const POSITION: usize>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    on_spans(call, TESTS[POSITION].1)
}

fn property<const POSITION: usize>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    on_spans(call, PROPERTIES[POSITION].1)
}

fn construct(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match call.values {
        [Datum::Null] => Ok(Datum::Null),
        all if all.iter().any(Datum::is_null) => Err(SqlError::new(
            SqlState::NULL_VALUE_NOT_ALLOWED,
            "multirange values cannot contain null members",
        )),
        all => union(all),
    }
}

fn union(values: &[Datum]) -> SqlResult<Datum> {
    SqlRange::multirange(values.iter().flat_map(ranges).cloned().collect())
}

/// Returns the multirange of the values that none of these ranges and multiranges has.
fn complement(values: &[Datum]) -> SqlResult<Datum> {
    let unbounded = || RangeBound { value: Datum::Null, is_inclusive: false };
    let (mut gaps, mut start) = (Vec::new(), Some(unbounded()));
    for range in ranges(&union(values)?) {
        let [lower, upper] =
            [0, 1].map(|side| Some(beside(&range.bounds()[side])).filter(|bound| !bound.value.is_null()));
        gaps.extend(
            std::mem::replace(&mut start, upper).zip(lower).map(|ends| SqlRange::between(ends.into())),
        );
    }
    gaps.extend(start.map(|start| SqlRange::between([start, unbounded()])));
    SqlRange::multirange(gaps)
}

fn difference(whole: &Datum, removed: &Datum) -> SqlResult<Datum> {
    complement(&[complement(std::slice::from_ref(whole))?, removed.clone()])
}

fn intersection(left: &Datum, right: &Datum) -> SqlResult<Datum> {
    difference(left, &complement(std::slice::from_ref(right))?)
}

/// Collects ranges and multiranges, and counts their bytes.
#[derive(Default)]
struct Union(Vec<Datum>, usize);

impl Accumulator for Union {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        self.1 += call.value(0).memory_bytes();
        check_value_size(self.1).map(|()| self.0.push(call.value(0).clone()))
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        if self.0.is_empty() { Ok(Datum::Null) } else { union(&self.0) }
    }

    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.1
    }
}

#[derive(Default)]
struct Intersection(Datum);

impl Accumulator for Intersection {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        self.0 = if self.0.is_null() { call.value(0).clone() } else { intersection(&self.0, call.value(0))? };
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.clone())
    }

    fn memory_bytes(&self) -> usize {
        self.0.memory_bytes()
    }
}
