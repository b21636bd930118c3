//! Turns an outer join into an inner one if a later condition discards all rows that the join fills with NULLs.

use std::collections::BTreeSet;

use sql_types::{SqlResult, count_steps};

use crate::{
    limits::StackLimit,
    plan::{JoinKind, Node, NodeKind, Plan, Scalar},
};

/// Slots that must not be NULL, or else the row is discarded.
type Required = BTreeSet<usize>;

pub(super) fn simplify(plan: &mut Plan, stack: StackLimit) -> SqlResult<()> {
    let is_outer = |step: &Node| matches!(&step.kind, NodeKind::Join(join) if matches!(join.kind, JoinKind::Left | JoinKind::Full));
    for position in 0..plan.tree_count() {
        let (tree, _) = plan.tree(position);
        if tree.steps().any(is_outer) {
            simplify_tree(tree, Required::new(), stack)?;
        }
    }
    Ok(())
}

fn simplify_tree(node: &mut Node, mut required: Required, stack: StackLimit) -> SqlResult<()> {
    stack.check()?;
    count_steps(required.len())?;
    match &mut node.kind {
        NodeKind::Filter { conditions, .. } => required.extend(conditions.iter().flat_map(required_by)),
        NodeKind::Compute { values, .. } => {
            let needed = values.iter().filter(|(slot, _)| required.contains(slot));
            required.extend(needed.flat_map(|(_, value)| strict_slots(value)).collect::<Required>());
        }
        NodeKind::Sort(_) => {}
        NodeKind::Join(join) => {
            let is_required = |side: &Node| {
                let slots = side.slots();
                required.iter().any(|slot| slots.contains(*slot))
            };
            if join.kind == JoinKind::Full && !is_required(&join.left) && is_required(&join.right) {
                std::mem::swap(&mut join.left, &mut join.right);
            }
            if join.kind == JoinKind::Full && is_required(&join.left) {
                join.kind = JoinKind::Left;
            }
            if join.kind == JoinKind::Left && is_required(&join.right) {
                join.kind = JoinKind::Inner;
            }
            let own: Required = join.conditions.iter().flat_map(required_by).collect();
            let (left, right) = match join.kind {
                JoinKind::Inner | JoinKind::Semi => (&required | &own, &required | &own),
                JoinKind::Left | JoinKind::Anti => (required, own),
                JoinKind::Full => Default::default(),
            };
            simplify_tree(&mut join.left, left, stack)?;
            return simplify_tree(&mut join.right, right, stack);
        }
        _ => required.clear(),
    }
    node.inputs_mut().into_iter().try_for_each(|input| simplify_tree(input, required.clone(), stack))
}

/// Returns slots of which none can be NULL if the condition is true.
fn required_by(condition: &Scalar) -> Required {
    match condition {
        Scalar::And(list) => list.iter().flat_map(required_by).collect(),
        Scalar::Or(list) => {
            list.iter().map(required_by).reduce(|one, other| &one & &other).unwrap_or_default()
        }
        Scalar::Not(operand) => {
            strict_slots(if let Scalar::IsNull(tested) = &**operand { tested } else { operand })
        }
        Scalar::Quantified(any) if any.is_equal_to_any() => strict_slots(&any.left),
        other => strict_slots(other),
    }
}

/// Returns slots of which each makes the value NULL if it is NULL.
fn strict_slots(value: &Scalar) -> Required {
    match value {
        Scalar::Slot(slot) => Required::from([*slot]),
        Scalar::Call(call) if !call.function.is_strict => Required::new(),
        Scalar::Call(_) | Scalar::Compare(..) | Scalar::Cast { .. } | Scalar::Fit { .. } | Scalar::Not(_) => {
            value.children().into_iter().flat_map(strict_slots).collect()
        }
        _ => Required::new(),
    }
}
