//! Takes the conditions that all branches of an `OR` share out of it, so that they can serve an index or a join.

use sql_types::{SqlResult, count_steps};

use crate::{
    limits::StackLimit,
    plan::{NodeKind, Plan, Scalar},
};

/// Maximum number of conditions of the first branch that are searched in the other branches.
const MAX_FACTORS: usize = 16;

pub(super) fn extract(plan: &mut Plan, _: StackLimit) -> SqlResult<()> {
    for position in 0..plan.tree_count() {
        plan.tree(position).0.change_steps(|step| {
            let conditions = match &mut step.kind {
                NodeKind::Filter { conditions, .. } => conditions,
                NodeKind::Join(join) => &mut join.conditions,
                _ => return Ok(()),
            };
            for condition in std::mem::take(conditions) {
                match condition {
                    Scalar::Or(branches) if !condition.is_volatile() => conditions.extend(factors(branches)?),
                    other => conditions.push(other),
                }
            }
            Ok(())
        })?;
    }
    Ok(())
}

/// Returns conditions that all hold exactly if one of the `branches` does.
fn factors(branches: Vec<Scalar>) -> SqlResult<Vec<Scalar>> {
    let mut branches: Vec<Vec<Scalar>> = branches.into_iter().map(Scalar::into_conjuncts).collect();
    count_steps(MAX_FACTORS * branches.iter().map(Vec::len).sum::<usize>())?;
    let is_shared = |part: &&Scalar| branches.iter().all(|branch| branch.contains(part));
    let mut shared: Vec<Scalar> =
        branches.iter().take(1).flatten().take(MAX_FACTORS).filter(is_shared).cloned().collect();
    branches.iter_mut().for_each(|branch| branch.retain(|part| !shared.contains(part)));
    if !branches.iter().any(Vec::is_empty) {
        shared.push(Scalar::Or(branches.into_iter().map(Scalar::all_of).collect()));
    }
    Ok(shared)
}
