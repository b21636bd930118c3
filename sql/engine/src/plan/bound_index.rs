//! The expressions of an index, and the proof that a partial index has all rows that a statement wants.

use sql_types::{Datum, count_steps};

use super::scalar::{Comparison, Scalar};

/// The keys and the predicate of an index, on the slots of its table.
#[derive(Debug)]
pub(crate) struct BoundIndex {
    pub(crate) keys: Vec<Scalar>,
    /// The conditions that all hold for the rows of the index.
    pub(crate) predicate: Vec<Scalar>,
}

impl BoundIndex {
    /// Returns `true` if the index has each row for which all `conditions` hold. It finds only simple proofs.
    pub(crate) fn has_all_rows_of(&self, conditions: &[&Scalar]) -> bool {
        self.predicate.iter().all(|needed| conditions.iter().any(|known| implies(known, needed)))
    }
}

/// Returns the compared value, the comparison and the constant of a comparison with a constant.
fn with_constant(condition: &Scalar) -> Option<(&Scalar, Comparison, &Datum)> {
    let Scalar::Compare(comparison, pair) = condition else { return None };
    let found = match &**pair {
        [value, Scalar::Constant(constant)] => (value, *comparison, constant),
        [Scalar::Constant(constant), value] => (value, comparison.mirrored(), constant),
        _ => return None,
    };
    Some(found).filter(|_| !found.2.is_null())
}

/// Returns a value and the constants of which it must equal one for the condition to be true.
fn choices(condition: &Scalar) -> Option<(&Scalar, &[Datum])> {
    match (condition, with_constant(condition)) {
        (_, Some((value, Comparison::Equal, constant))) => Some((value, std::slice::from_ref(constant))),
        (Scalar::Quantified(any), _) if any.is_equal_to_any() => match &any.array {
            Scalar::Constant(array) => Some((&any.left, array.as_array()?)),
            _ => None,
        },
        _ => None,
    }
}

/// Returns the value that a condition tests and the result that it wants, so that `NOT x` and `x = false` look the same.
fn as_flag(condition: &Scalar) -> (&Scalar, bool) {
    match (condition, with_constant(condition)) {
        (Scalar::Not(value), _) => (value, false),
        (_, Some((value, Comparison::Equal, Datum::Bool(wanted)))) => (value, *wanted),
        _ => (condition, true),
    }
}

/// Returns whether `needed` is true wherever `known` is.
fn implies(known: &Scalar, needed: &Scalar) -> bool {
    if count_steps(8).is_err() {
        return false;
    }
    if as_flag(known) == as_flag(needed) {
        return true;
    }
    match (known, needed) {
        (Scalar::Or(branches), _) => branches.iter().all(|branch| implies(branch, needed)),
        (_, Scalar::And(parts)) => parts.iter().all(|part| implies(known, part)),
        (Scalar::And(parts), _) => parts.iter().any(|part| implies(part, needed)),
        (_, Scalar::Or(branches)) => branches.iter().any(|branch| implies(known, branch)),
        (_, Scalar::Not(test)) if matches!(**test, Scalar::IsNull(_)) => {
            let is_strict = match known {
                Scalar::Call(call) => call.function.is_strict,
                Scalar::Quantified(any) => return any.is_equal_to_any() && test.children() == [&any.left],
                _ => matches!(known, Scalar::Compare(..)),
            };
            is_strict && known.children().contains(&test.children()[0])
        }
        _ => implies_by_constants(known, needed).unwrap_or(false),
    }
}

/// Compares two conditions that test the same value against constants.
fn implies_by_constants(known: &Scalar, needed: &Scalar) -> Option<bool> {
    if let Some((value, constants)) = choices(known) {
        if let Some((same, comparison, bound)) = with_constant(needed) {
            return Some(value == same && constants.iter().all(|one| comparison.holds(one.cmp(bound))));
        }
        let (same, allowed) = choices(needed)?;
        count_steps(constants.len() * allowed.len()).ok()?;
        return Some(value == same && constants.iter().all(|one| allowed.contains(one)));
    }
    let ((value, own, constant), (same, wanted, bound)) = (with_constant(known)?, with_constant(needed)?);
    // Tests the nearest values that `known` admits: those just beyond its constant, and the constant itself if it is included.
    let beyond =
        [std::cmp::Ordering::Less, std::cmp::Ordering::Greater].into_iter().filter(|side| own.holds(*side));
    let mut sides = beyond.map(|side| wanted.holds(side) && constant.cmp(bound) != side.reverse());
    let at_constant = !own.holds(std::cmp::Ordering::Equal) || wanted.holds(constant.cmp(bound));
    Some(value == same && at_constant && sides.all(|holds| holds))
}
