//! Tells a row that an outer join has left out from a row whose columns are all NULL.
//!
//! Each relation on the nullable side gets a witness: a slot that is NULL only if its row is absent. A column with
//! `NOT NULL` serves as one. Otherwise the side computes a constant. The joins are bound before the expressions that need
//! a witness, so the constants that nobody has read are removed at the end.

use std::{collections::BTreeSet, ops::Range};

use sql_types::SqlResult;

use super::Binder;
use crate::plan::{Node, NodeKind, Plan, Scalar, TableSlots};

fn column_without_nulls(target: &TableSlots) -> Option<usize> {
    let mut columns = target.table.live_columns();
    columns.find(|(_, column)| column.is_not_null).map(|(position, _)| target.first_slot + position)
}

impl Binder<'_> {
    /// Marks the relations at these positions as nullable, and returns their side of the join with the witnesses.
    pub(super) fn nullable_side(&mut self, side: Node, relations: Range<usize>) -> SqlResult<Node> {
        let (slot, mut is_computed) = (self.next_slot(), false);
        for relation in &mut self.level().names.relations[relations] {
            let own = relation.witness.or_else(|| column_without_nulls(relation.table.as_ref()?));
            is_computed |= own.is_none();
            relation.witness = own.or(Some(slot));
        }
        if !is_computed {
            return Ok(side);
        }
        self.allocate(1)?;
        self.unread_witnesses.insert(slot);
        Ok(side.computing(vec![(slot, Scalar::Constant(true.into()))]))
    }

    /// Returns the condition that the row with this witness is absent.
    pub(super) fn is_absent(&mut self, witness: usize) -> Scalar {
        self.unread_witnesses.remove(&witness);
        self.references.push(witness);
        Scalar::IsNull(Box::new(Scalar::Slot(witness)))
    }
}

pub(super) fn remove_witnesses(plan: &mut Plan, unread: &BTreeSet<usize>) -> SqlResult<()> {
    if unread.is_empty() {
        return Ok(());
    }
    for position in 0..plan.tree_count() {
        plan.tree(position).0.change_steps(|step| {
            if let NodeKind::Compute { input, values } = &mut step.kind
                && matches!(values[..], [(slot, _)] if unread.contains(&slot))
            {
                *step = std::mem::take(&mut **input);
            }
            Ok(())
        })?;
    }
    Ok(())
}
