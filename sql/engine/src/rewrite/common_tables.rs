//! Puts a common table (`WITH`) in the place of its only reader, where it is like any subquery in `FROM`.

use sql_types::SqlResult;

use crate::{
    limits::StackLimit,
    plan::{NodeKind, Plan, Rows},
};

/// Maximum height of a common table that is moved. A long chain of them would otherwise make one very high tree.
const MAX_HEIGHT: usize = 64;

pub(super) fn inline(plan: &mut Plan, _: StackLimit) -> SqlResult<()> {
    plan.replace_trees(|mut tree, _, subplans| {
        tree.change_steps(|step| {
            let NodeKind::Common { subplan, slots, .. } = &step.kind else { return Ok(()) };
            let table = &mut subplans[*subplan];
            let is_recursive = matches!(table.rows.node.kind, NodeKind::Recursive(_));
            if table.readers == 1
                && !table.is_fixed
                && !is_recursive
                && table.rows.node.height() <= MAX_HEIGHT
            {
                let Rows { node, outputs } = std::mem::take(&mut table.rows);
                *step = node.computing(slots.clone().zip(outputs).collect());
            }
            Ok(())
        })?;
        Ok(tree)
    })
}
