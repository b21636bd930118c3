//! Recognizes plans that read only rows whose keys the statement lists. No parameter and no statistics can make them slow.

use crate::plan::{AccessPath, KeyValue, Node, NodeKind, Plan, Scalar, Scan, SpecialFunction};

/// Number of rows, or of combinations of rows, up to which the methods of the later steps hardly matter.
const FEW_ROWS: usize = 1_000;

/// Returns whether a plan handles few rows, whatever its parameters are and its tables contain.
pub(super) fn reads_few_listed_rows(plan: &Plan) -> bool {
    let multiply = |rows: usize, step: &Node| rows.checked_mul(row_factor(step)?);
    plan.layout.subplans.is_empty()
        && plan.action.parts().1.steps().try_fold(1, multiply).is_some_and(|rows| rows <= FEW_ROWS)
}

/// Returns the factor by which a step may multiply the rows of its plan, if the statement's text limits that factor.
fn row_factor(step: &Node) -> Option<usize> {
    let rows = match &step.kind {
        NodeKind::Scan(scan) => scan.paths.iter().map(|path| key_count(scan, path)).sum::<Option<usize>>()?,
        NodeKind::Values { rows, .. } => rows.len(),
        NodeKind::Input { .. } | NodeKind::System { .. } | NodeKind::Expand(_) | NodeKind::Recursive(_) => {
            return None;
        }
        _ => 1,
    };
    Some(rows.max(1))
}

/// Returns the number of keys that a path looks up. Returns `None` for a range, and for an array of unknown length.
fn key_count(scan: &Scan, path: &AccessPath) -> Option<usize> {
    if !path.is_lookup(&scan.target.table.indexes[path.index?]) {
        return None;
    }
    let count = |value: &KeyValue| match value {
        KeyValue::One(_) | KeyValue::Null => Some(1),
        KeyValue::List(Scalar::Constant(array)) => array.as_array().map(|elements| elements.len()),
        KeyValue::List(Scalar::Special(SpecialFunction::Array, elements)) => Some(elements.len()),
        KeyValue::List(_) => None,
    };
    path.equal.iter().map(count).product()
}
