//! Finds the slots that later steps read. Scans decode only those, other steps keep only those, and the rest is not computed.

use sql_syntax::ast::SetOperator;
use sql_types::SqlResult;

use crate::plan::{Action, ChangePlan, JoinKind, MergePlan, Node, NodeKind, Plan, Scalar};

/// Marks the slots and the subplans that the visited steps read.
struct Needs {
    slots: Vec<bool>,
    subplans: Vec<bool>,
}

/// Visits each step after all steps that can read its slots. Also empties the subplans that nothing refers to.
///
/// Before the choice, a value of an outer row stays even if nothing reads it. It makes a volatile step run for each such row.
pub(super) fn mark(plan: &mut Plan, is_chosen: bool) -> SqlResult<()> {
    let mut needs = Needs {
        slots: vec![false; plan.layout.slot_count],
        subplans: vec![false; plan.layout.subplans.len()],
    };
    for action in plan.actions() {
        let (Action::Change(ChangePlan { target, .. }) | Action::Merge(MergePlan { target, .. })) = action
        else {
            continue;
        };
        let columns = target.table.live_columns().map(|(position, _)| target.first_slot + position);
        columns.chain([target.key_slot()]).for_each(|slot| needs.slots[slot] = true);
    }
    for position in (0..plan.tree_count()).rev() {
        if needs.subplans.get(position) == Some(&false) {
            plan.layout.subplans[position].rows = Default::default();
        }
        let (tree, outputs) = plan.tree(position);
        outputs.into_iter().for_each(|output| needs.add(output));
        tree.change_steps(|step| {
            needs.narrow(step, is_chosen);
            needs.add_step(step);
            Ok(())
        })?;
    }
    Ok(())
}

impl Needs {
    fn add(&mut self, scalar: &Scalar) {
        scalar.any(&mut |part| {
            part.own_slots().iter().for_each(|slot| self.slots[*slot] = true);
            if let Scalar::Subquery(subquery) = part {
                self.subplans[subquery.subplan] = true;
            }
            false
        });
    }

    fn add_step(&mut self, step: &Node) {
        if let NodeKind::Common { subplan, .. } = step.kind {
            self.subplans[subplan] = true;
        }
        let scalars = step.scalars();
        if scalars.is_empty() {
            step.for_each_read(&mut |slot| self.slots[slot] = true);
        }
        scalars.into_iter().for_each(|scalar| self.add(scalar));
    }

    fn narrow(&self, step: &mut Node, is_chosen: bool) {
        let of = |input: &Node| input.slots().iter().filter(|slot| self.slots[*slot]).collect();
        match &mut step.kind {
            // The needs of a scan only shrink, because its path relies on them. `min_max` lets several scans fill the same slots.
            NodeKind::Scan(scan) => scan
                .is_needed
                .iter_mut()
                .zip(&self.slots[scan.target.all()])
                .for_each(|(is, read)| *is &= read),
            NodeKind::Compute { input, values } => {
                let own = input.slots();
                let is_lateral = |value: &Scalar| {
                    !is_chosen && value.slot_outside(&[], &|slot| !own.contains(slot)).is_some()
                };
                values.retain(|(slot, value)| self.slots[*slot] || value.is_volatile() || is_lateral(value));
            }
            NodeKind::Join(join) if join.kind == JoinKind::Left => join.kept[1] = of(&join.right),
            NodeKind::Join(join) if join.kind == JoinKind::Full => {
                join.kept = [of(&join.left), of(&join.right)]
            }
            NodeKind::Combine(union) if union.operator == SetOperator::Union && union.is_all => {
                let outputs =
                    union.sides.iter_mut().flat_map(|side| union.slots.clone().zip(&mut side.outputs));
                outputs
                    .filter(|(slot, output)| !self.slots[*slot] && output.is_simple())
                    .for_each(|(_, output)| *output = Scalar::NULL);
            }
            NodeKind::Hash(hash) => hash.kept = of(&hash.input),
            NodeKind::Group(group) => group.kept = of(&group.input),
            NodeKind::Window(window) => window.kept = of(&window.input),
            NodeKind::Sort(sort) => sort.kept = of(&sort.input),
            _ => {}
        }
    }
}
