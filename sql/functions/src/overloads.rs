//! Chooses an overload by the rules in the chapter "Type Conversion" of PostgreSQL's manual.

use sql_types::{CastContext, SqlError, SqlResult, SqlState, SqlType, cast_context, common_type};

use crate::call::ResolvedFunction;
use crate::signature::{Declared, Signature, Volatility};

const STRING_CATEGORY: u8 = b'S';
const PSEUDO_CATEGORY: u8 = b'P';

pub(crate) enum Choice<'a> {
    One(&'a Signature),
    None,
    Ambiguous,
}

/// Finds the overload that declares exactly these types.
pub(crate) fn find_exact<'a>(overloads: &'a [Signature], arguments: &[SqlType]) -> Option<&'a Signature> {
    overloads.iter().find(|overload| {
        overload.parameters.len() == arguments.len()
            && overload
                .parameters
                .iter()
                .zip(arguments)
                .all(|(&declared, &given)| declared == Declared::Type(given))
    })
}

/// Chooses among overloads of which none fits exactly.
pub(crate) fn choose<'a>(overloads: &'a [Signature], arguments: &[SqlType]) -> Choice<'a> {
    let mut candidates: Vec<&Signature> =
        overloads.iter().filter(|overload| accepts(overload, arguments)).collect();
    keep_best(&mut candidates, arguments, |declared, given| declared == given);
    keep_best(&mut candidates, arguments, |declared, given| {
        declared == given || (declared.is_preferred() && declared.category() == given.category())
    });
    if candidates.len() > 1 {
        keep_likely_categories(&mut candidates, arguments);
    }
    match candidates[..] {
        [] => Choice::None,
        [only] => Choice::One(only),
        _ => assume_known_type(&candidates, arguments).map_or(Choice::Ambiguous, Choice::One),
    }
}

fn accepts(overload: &Signature, arguments: &[SqlType]) -> bool {
    overload.takes(arguments.len())
        && arguments.iter().enumerate().all(|(index, &given)| match overload.parameter(index) {
            Declared::Type(declared) => is_implicit(given, declared),
            _ => true,
        })
        && ElementType::infer(overload, arguments).is_some()
}

fn is_implicit(from: SqlType, to: SqlType) -> bool {
    cast_context(from, to) == Some(CastContext::Implicit)
}

/// Keeps the candidates that have the most arguments whose declared and given types pass `is_good`.
fn keep_best(candidates: &mut Vec<&Signature>, arguments: &[SqlType], is_good: fn(SqlType, SqlType) -> bool) {
    if candidates.len() < 2 {
        return;
    }
    let score = |candidate: &Signature| {
        let is_good_at = |&(index, &given): &(usize, &SqlType)| {
            given != SqlType::UNKNOWN
                && matches!(candidate.parameter(index), Declared::Type(declared) if is_good(declared, given))
        };
        arguments.iter().enumerate().filter(is_good_at).count()
    };
    let best = candidates.iter().map(|candidate| score(candidate)).max();
    candidates.retain(|candidate| Some(score(candidate)) == best);
}

/// Guesses a category for each argument of unknown type: strings, or else the only one that is declared.
fn keep_likely_categories(candidates: &mut Vec<&Signature>, arguments: &[SqlType]) {
    let describe = |candidate: &Signature, index| match candidate.parameter(index) {
        Declared::Type(declared) => (declared.category(), declared.is_preferred()),
        _ => (PSEUDO_CATEGORY, false),
    };
    let mut likely = candidates.clone();
    for index in (0..arguments.len()).filter(|&index| arguments[index] == SqlType::UNKNOWN) {
        let categories = || candidates.iter().map(|candidate| describe(candidate, index).0);
        let category = match categories().max() {
            _ if categories().any(|category| category == STRING_CATEGORY) => STRING_CATEGORY,
            Some(only) if categories().all(|category| category == only) => only,
            _ => return,
        };
        let has_preferred = candidates.iter().any(|candidate| describe(candidate, index) == (category, true));
        likely.retain(|candidate| describe(candidate, index) == (category, has_preferred));
    }
    if !likely.is_empty() {
        *candidates = likely;
    }
}

/// Assumes that the arguments of unknown type have the type that all the others share.
fn assume_known_type<'a>(candidates: &[&'a Signature], arguments: &[SqlType]) -> Option<&'a Signature> {
    let mut known = arguments.iter().filter(|&&given| given != SqlType::UNKNOWN);
    let shared = *known.next()?;
    if known.any(|&given| given != shared) {
        return None;
    }
    let assumed = vec![shared; arguments.len()];
    let mut fitting = candidates.iter().filter(|candidate| accepts(candidate, &assumed));
    let first = *fitting.next()?;
    fitting.next().is_none().then_some(first)
}

/// The types that `anyelement` and `anycompatible` stand for in one call, each unless all arguments of its family are unknown.
#[derive(Default)]
struct ElementType([Option<SqlType>; 2]);

fn family(declared: Declared) -> usize {
    matches!(declared, Declared::Compatible | Declared::CompatibleArray).into()
}

impl ElementType {
    /// Returns `None` if the arguments contradict each other or the parameters.
    fn infer(overload: &Signature, arguments: &[SqlType]) -> Option<Self> {
        let mut elements = [None; 2];
        for (index, &given) in arguments.iter().enumerate().filter(|(_, given)| **given != SqlType::UNKNOWN) {
            let declared = overload.parameter(index);
            let found = match declared {
                Declared::Type(_) | Declared::Any => continue,
                Declared::AnyElement => given,
                Declared::AnyEnum => {
                    Some(given).filter(|given| !given.is_array && given.enum_oid().is_some())?
                }
                Declared::AnyNonArray | Declared::Compatible if given.element().is_some() => return None,
                Declared::AnyNonArray | Declared::Compatible => given,
                Declared::AnyArray | Declared::CompatibleArray => given.element()?,
            };
            elements[family(declared)] = Some(match elements[family(declared)] {
                Some(earlier) if earlier != found => {
                    if !matches!(declared, Declared::Compatible | Declared::CompatibleArray) {
                        return None;
                    }
                    let common = common_type(&[earlier, found], overload.name).ok()?;
                    (is_implicit(earlier, common) && is_implicit(found, common)).then_some(common)?
                }
                _ => found,
            });
        }
        Some(Self(elements))
    }

    fn substitute(&self, declared: Declared, given: SqlType) -> SqlResult<SqlType> {
        let element = match (declared, self.0[family(declared)]) {
            (Declared::Type(declared), _) => return Ok(declared),
            (Declared::Any, _) => return Ok(if given == SqlType::UNKNOWN { SqlType::TEXT } else { given }),
            (_, Some(element)) => element,
            (Declared::Compatible | Declared::CompatibleArray, None) => SqlType::TEXT,
            (_, None) => {
                let message = "could not determine polymorphic type because input has type unknown";
                return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
            }
        };
        Ok(match declared {
            // A vector is passed as it is, so that it keeps its lower bound.
            Declared::AnyArray | Declared::CompatibleArray if given.element() == Some(element) => given,
            Declared::AnyArray | Declared::CompatibleArray => element.array(),
            _ => element,
        })
    }
}

/// Replaces the polymorphic types of an overload that accepts the arguments.
pub(crate) fn instantiate(overload: &Signature, arguments: &[SqlType]) -> SqlResult<ResolvedFunction> {
    let element = ElementType::infer(overload, arguments).unwrap_or_default();
    let arguments: Vec<SqlType> = (arguments.iter().enumerate())
        .map(|(index, &given)| element.substitute(overload.parameter(index), given))
        .collect::<SqlResult<_>>()?;
    // `min` and `max` of a vector return a vector.
    let result = match (overload.result, &overload.parameters[..], &arguments[..]) {
        (Declared::AnyArray, [Declared::AnyArray], &[only]) => only,
        (declared, ..) => element.substitute(declared, SqlType::UNKNOWN)?,
    };
    let column = |&(name, sql_type): &(&'static str, SqlType)| {
        (name, element.0[0].filter(|_| sql_type == SqlType::UNKNOWN).unwrap_or(sql_type))
    };
    Ok(ResolvedFunction {
        name: overload.name,
        arguments,
        result,
        is_strict: overload.is_strict,
        is_volatile: overload.volatility == Volatility::Volatile,
        is_immutable: overload.volatility == Volatility::Immutable,
        is_cheap: overload.is_cheap,
        spreads_last: false,
        collation: Default::default(),
        columns: overload.columns.iter().map(column).collect(),
        body: overload.body,
    })
}
