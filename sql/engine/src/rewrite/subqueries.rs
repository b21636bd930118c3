//! Lets a query read the outputs of its subqueries in `FROM` directly, as columns or as small expressions.
//!
//! Most subqueries thus leave no step, and their tables are joined like the outer ones. An expression is then evaluated
//! only where it is needed, so a condition around it can keep it from failing.

use std::collections::{BTreeMap, BTreeSet};

use sql_types::SqlResult;

use crate::{
    limits::StackLimit,
    plan::{JoinKind, Node, NodeKind, Plan, Scalar, rename_slots},
};

/// Maximum number of parts of an expression that is copied to its readers.
const MAX_SIZE: usize = 24;

/// The computed values that their readers could evaluate themselves.
#[derive(Default)]
struct Outputs {
    values: BTreeMap<usize, Scalar>,
    /// The slots that only another slot can replace: an outer join makes them NULL, or the steps of a subplan read them.
    pinned: BTreeSet<usize>,
}

pub(super) fn merge(plan: &mut Plan, stack: StackLimit) -> SqlResult<()> {
    let mut outputs = Outputs::default();
    for position in 0..plan.tree_count() {
        let (tree, scalars) = plan.tree(position);
        scalars.into_iter().for_each(|scalar| outputs.pin_for_subqueries(scalar));
        outputs.collect(tree, false, stack)?;
    }
    // The triggers of a view get its rows from these slots.
    for target in plan.actions().filter_map(|action| action.parts().0) {
        outputs.values.retain(|slot, _| !target.columns().contains(slot));
    }
    // A value reads only lower slots than its own, so one ascending pass resolves all chains.
    let mut merged = BTreeMap::new();
    for (slot, mut value) in outputs.values {
        value.substitute(&|slot| merged.get(&slot));
        if matches!(value, Scalar::Slot(_)) || (!outputs.pinned.contains(&slot) && value.size() <= MAX_SIZE) {
            merged.insert(slot, value);
        }
    }
    if merged.is_empty() {
        return Ok(());
    }
    let value_of = |slot| merged.get(&slot);
    for position in 0..plan.tree_count() {
        let (tree, scalars) = plan.tree(position);
        scalars.into_iter().for_each(|scalar| scalar.substitute(&value_of));
        tree.change_steps(|step| {
            while let NodeKind::Compute { input, values } = &mut step.kind {
                values.retain(|(slot, _)| !merged.contains_key(slot));
                if !values.is_empty() {
                    break;
                }
                *step = std::mem::take(&mut **input);
            }
            if let NodeKind::Common { outer_slots, .. } = &mut step.kind {
                rename_slots(outer_slots, &value_of);
            }
            step.scalars_mut().into_iter().for_each(|scalar| scalar.substitute(&value_of));
            Ok(())
        })?;
    }
    Ok(())
}

impl Outputs {
    fn pin_for_subqueries(&mut self, scalar: &Scalar) {
        scalar.any(&mut |part| {
            self.pinned.extend(if matches!(part, Scalar::Subquery(_)) { part.own_slots() } else { &[] });
            false
        });
    }

    fn collect(&mut self, node: &Node, is_nullable: bool, stack: StackLimit) -> SqlResult<()> {
        stack.check()?;
        node.scalars().into_iter().for_each(|scalar| self.pin_for_subqueries(scalar));
        match &node.kind {
            NodeKind::Common { outer_slots, .. } => self.pinned.extend(outer_slots),
            NodeKind::Compute { input, values } => {
                // A value of an outer row stays, because it makes the subquery run for each such row.
                let own = input.slots();
                let is_own = |value: &Scalar| value.slot_outside(&[], &|slot| !own.contains(slot)).is_none();
                // A volatile value may change a setting that its neighbors read.
                let has_effects = values.iter().any(|(_, value)| value.is_volatile());
                let is_movable = |value: &Scalar| {
                    value.is_simple() || (!has_effects && value.size() <= MAX_SIZE && !value.has_subquery())
                };
                self.values
                    .extend(values.iter().filter(|(_, value)| is_own(value) && is_movable(value)).cloned());
                self.pinned.extend(values.iter().filter(|_| is_nullable).map(|(slot, _)| slot));
            }
            NodeKind::Join(join) => {
                self.collect(&join.left, is_nullable || join.kind == JoinKind::Full, stack)?;
                return self.collect(&join.right, is_nullable || join.kind != JoinKind::Inner, stack);
            }
            _ => {}
        }
        node.inputs().into_iter().try_for_each(|input| self.collect(input, is_nullable, stack))
    }
}
