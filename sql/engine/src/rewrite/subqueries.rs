//! Lets a query read the columns of its subqueries in `FROM` directly, instead of copies of them.
//!
//! A subquery that only selects columns thus leaves no step, and its tables are joined like the outer ones.

use std::collections::BTreeMap;

use sql_types::SqlResult;

use crate::{
    limits::StackLimit,
    plan::{NodeKind, Plan, Scalar, rename_slots},
};

pub(super) fn merge(plan: &mut Plan, _: StackLimit) -> SqlResult<()> {
    let mut originals = remove_copies(plan)?;
    if originals.is_empty() {
        return Ok(());
    }
    // An original has a lower slot than its copy, so one ascending pass resolves all chains of copies.
    for copy in Vec::from_iter(originals.keys().copied()) {
        if let Some(further) = originals[&copy].own_slots().first().and_then(|slot| originals.get(slot)) {
            originals.insert(copy, further.clone());
        }
    }
    let original_of = |slot| originals.get(&slot);
    for position in 0..plan.tree_count() {
        let (tree, outputs) = plan.tree(position);
        outputs.into_iter().for_each(|output| output.substitute(&original_of));
        tree.change_steps(|step| {
            if let NodeKind::Common { outer_slots, .. } = &mut step.kind {
                rename_slots(outer_slots, &original_of);
            }
            step.scalars_mut().into_iter().for_each(|scalar| scalar.substitute(&original_of));
            Ok(())
        })?;
    }
    Ok(())
}

/// Removes the computed values that are copies, and returns the original of each.
fn remove_copies(plan: &mut Plan) -> SqlResult<BTreeMap<usize, Scalar>> {
    let mut originals = BTreeMap::new();
    for position in 0..plan.tree_count() {
        plan.tree(position).0.change_steps(|step| {
            while let NodeKind::Compute { input, values } = &mut step.kind {
                // The copy of an outer query's column stays, because an outer join must be able to make it NULL.
                let own = input.slots();
                let is_copy = |(_, value): &mut (usize, Scalar)| matches!(value, Scalar::Slot(slot) if own.contains(*slot));
                originals.extend(values.extract_if(.., is_copy));
                if !values.is_empty() {
                    break;
                }
                *step = std::mem::take(&mut **input);
            }
            Ok(())
        })?;
    }
    Ok(originals)
}
