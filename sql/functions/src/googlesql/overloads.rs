//! Chooses the overload whose parameters need the fewest and the smallest conversions.

use sql_types::SqlType;

use crate::call::ResolvedFunction;
use crate::overloads::instantiate;
use crate::signature::{Declared, Signature};

/// Returns the overload with the lowest cost. Among equal costs, the one that was declared first wins.
pub(super) fn choose(overloads: &[Signature], arguments: &[SqlType]) -> Option<ResolvedFunction> {
    let fitting =
        overloads.iter().filter(|overload| overload.takes(arguments.len())).filter_map(|overload| {
            let wanted = wanted_types(overload, arguments)?;
            let costs = arguments.iter().zip(&wanted).map(|(&given, &wanted)| conversion_cost(given, wanted));
            Some((costs.sum::<Option<usize>>()?, overload, wanted))
        });
    let (_, overload, wanted) = fitting.min_by_key(|(cost, ..)| *cost)?;
    instantiate(overload, &wanted).ok()
}

/// Returns the types of the parameters for a call. An array, or else the first known argument, gives the element type.
fn wanted_types(overload: &Signature, arguments: &[SqlType]) -> Option<Vec<SqlType>> {
    let pairs = || arguments.iter().enumerate().map(|(index, &given)| (overload.parameter(index), given));
    let first =
        |kind| pairs().find(|pair| pair.0 == kind && pair.1 != SqlType::UNKNOWN).map(|(_, given)| given);
    let element = match first(Declared::AnyArray) {
        Some(array) => array.element()?,
        None => first(Declared::AnyElement).or(first(Declared::AnyNonArray)).unwrap_or(SqlType::INT8),
    };
    let wanted = pairs().map(|(declared, given)| match declared {
        Declared::Type(declared) => Some(declared),
        Declared::Any => Some(if given == SqlType::UNKNOWN { SqlType::INT8 } else { given }),
        Declared::AnyArray => Some(element.array()),
        Declared::AnyNonArray if element.is_array => None,
        _ => Some(element),
    });
    wanted.collect()
}

/// Returns the cost of an implicit conversion, if there is one. One conversion always costs less than two.
fn conversion_cost(given: SqlType, wanted: SqlType) -> Option<usize> {
    match (given, wanted) {
        _ if given == wanted || given == SqlType::UNKNOWN => Some(0),
        (SqlType::INT8 | SqlType::NUMERIC | SqlType::FLOAT4, SqlType::FLOAT8) => Some(4),
        (SqlType::INT8, SqlType::NUMERIC) => Some(5),
        _ => None,
    }
}
