//! Recognizes the conditions that restrict one column or expression, which indexes and statistics can use.

use sql_types::{Datum, SqlType};

use crate::plan::{Comparison, Scalar, Slots};

static TRUE: Scalar = Scalar::Constant(Datum::Bool(true));
static FALSE: Scalar = Scalar::Constant(Datum::Bool(false));

/// A condition that tests a value of a row against values that are known before the row is read.
#[derive(Clone, Copy)]
pub(super) struct Restriction<'a> {
    pub(super) subject: &'a Scalar,
    pub(super) test: Test<'a>,
    pub(super) condition: &'a Scalar,
}

#[derive(Clone, Copy)]
pub(super) enum Test<'a> {
    /// Any comparison except `<>`.
    Compare(Comparison, &'a Scalar),
    /// The subject is the first value on one side of a comparison of rows. The number says on which side.
    CompareRows(Comparison, &'a [[Scalar; 2]], usize),
    /// The subject equals an element of the array.
    AnyOf(&'a Scalar),
    Like(&'a Scalar),
    IsNull,
    IsNotNull,
}

/// Returns what a condition says about a value that depends on `slots`.
pub(super) fn restriction<'a>(condition: &'a Scalar, slots: &Slots) -> Option<Restriction<'a>> {
    let is_known = |value: &Scalar| !value.reads(slots) && !value.is_volatile();
    let of =
        |subject: &'a Scalar, test| subject.reads(slots).then_some(Restriction { subject, test, condition });
    let oriented =
        |comparison: &Comparison, side: usize| if side == 0 { *comparison } else { comparison.mirrored() };
    match condition {
        Scalar::Compare(Comparison::NotEqual, _) => None,
        Scalar::Compare(comparison, pair) => (0..2).find_map(|side| {
            of(&pair[side], Test::Compare(oriented(comparison, side), &pair[1 - side]))
                .filter(|_| is_known(&pair[1 - side]))
        }),
        Scalar::CompareRows(comparison, pairs) => (0..2).find_map(|side| {
            let found = of(&pairs[0][side], Test::CompareRows(oriented(comparison, side), pairs, side));
            found.filter(|_| pairs.iter().all(|pair| is_known(&pair[1 - side])))
        }),
        Scalar::Quantified(any) if any.is_equal_to_any() && is_known(&any.array) => {
            of(&any.left, Test::AnyOf(&any.array))
        }
        Scalar::Call(call)
            if call.function.name == "~~"
                && [SqlType::TEXT, SqlType::BYTEA].contains(&call.function.arguments[0]) =>
        {
            of(&call.arguments[0], Test::Like(&call.arguments[1])).filter(|_| is_known(&call.arguments[1]))
        }
        Scalar::IsNull(column) => of(column, Test::IsNull),
        Scalar::Not(operand) => match &**operand {
            Scalar::IsNull(column) => of(column, Test::IsNotNull),
            // `IS TRUE` and `IS FALSE` are of this form.
            Scalar::IsDistinct(pair) if matches!(&pair[1], Scalar::Constant(value) if !value.is_null()) => {
                of(&pair[0], Test::Compare(Comparison::Equal, &pair[1]))
            }
            column => of(column, Test::Compare(Comparison::Equal, &FALSE)),
        },
        column => of(column, Test::Compare(Comparison::Equal, &TRUE)),
    }
}

impl Test<'_> {
    /// Returns whether the test bounds its subject from below and whether it includes the bound, if it is a bound.
    pub(super) fn as_bound(self) -> Option<(bool, bool)> {
        let (Test::Compare(comparison, _) | Test::CompareRows(comparison, ..)) = self else { return None };
        let is_lower = matches!(comparison, Comparison::Greater | Comparison::GreaterOrEqual);
        let is_inclusive = matches!(comparison, Comparison::LessOrEqual | Comparison::GreaterOrEqual);
        (comparison != Comparison::Equal).then_some((is_lower, is_inclusive))
    }
}
