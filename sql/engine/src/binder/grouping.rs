//! Binds `GROUP BY`, and checks that a grouped query uses only values that are the same in each group.

use std::ops::Range;

use sql_syntax::ast::{Expr, ExprKind};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Binder, Output, error_at, select::Clauses};
use crate::plan::{Call, Scalar, Slots, Window};

impl Binder<'_> {
    /// Binds the keys of `GROUP BY`. The slots from `first_computed` on hold aggregates, windows and the `expanded` sets.
    pub(super) fn group_keys(
        &mut self,
        list: &[Expr],
        outputs: &[Output],
        first_computed: usize,
        expanded: &Slots,
    ) -> SqlResult<Vec<Scalar>> {
        self.level().clause = "GROUP BY";
        self.count_work(list.len() * (list.len() + outputs.len()))?;
        let mut keys = Vec::new();
        for expr in list {
            // In GoogleSQL, an alias hides a column.
            let is_googlesql = self.is_googlesql();
            let inputs = &self.level().names.columns;
            let is_input = !is_googlesql
                && matches!(&expr.kind, ExprKind::Column(path) if inputs.iter().any(|c| c.name == path[0]));
            let value = match if is_input { None } else { self.named_output(outputs, expr, "GROUP BY")? } {
                Some(position) if outputs[position].value.scalar.reads(expanded) => {
                    return Err(
                        SqlError::unsupported("a set-returning function in GROUP BY").at(expr.position)
                    );
                }
                Some(position)
                    if outputs[position].value.scalar.reads(&(first_computed..usize::MAX).into()) =>
                {
                    let message = "aggregate and window functions are not allowed in GROUP BY";
                    return Err(error_at(SqlState::GROUPING_ERROR, message, expr.position));
                }
                Some(position) => self.copy(&outputs[position].value)?,
                None => self.expression(expr)?,
            };
            if value.scalar.is_volatile() {
                return Err(SqlError::unsupported("a volatile function in GROUP BY").at(expr.position));
            }
            keys.push(self.comparable(value)?);
        }
        Ok(keys)
    }

    pub(super) fn check_grouping(
        &mut self,
        keys: &[Scalar],
        input_slots: &Range<usize>,
        clauses: &Clauses,
        set_calls: &[(Call, Range<usize>)],
        windows: &[Window],
    ) -> SqlResult<()> {
        let relations = &self.level().names.relations;
        let is_key = |slot| keys.contains(&Scalar::Slot(slot));
        // A primary key determines the other columns of its table.
        let determined: Vec<Range<usize>> = relations
            .iter()
            .filter_map(|relation| relation.table.as_ref())
            .filter(|target| {
                let key = target.table.primary_key();
                key.is_some_and(|key| key.positions().all(|position| is_key(target.first_slot + position)))
            })
            .map(|target| target.columns())
            .collect();
        let varies = |slot| {
            input_slots.contains(&slot)
                && !is_key(slot)
                && !determined.iter().any(|slots| slots.contains(&slot))
        };
        let mut used = (clauses.outputs.iter().map(|output| &output.value.scalar))
            .chain(clauses.order.iter().map(|key| &key.value))
            .chain(&clauses.distinct_on)
            .chain(&clauses.having)
            .chain(windows.iter().flat_map(|window| &window.order.keys).map(|key| &key.value))
            .chain(windows.iter().flat_map(|window| &window.calls).flat_map(|(call, _)| call.inputs()))
            .chain(set_calls.iter().flat_map(|(call, _)| &call.arguments));
        let Some(slot) = used.find_map(|scalar| scalar.slot_outside(keys, &varies)) else { return Ok(()) };
        let name = relations.iter().find_map(|relation| {
            let column = relation.columns.iter().find(|column| column.value.scalar == Scalar::Slot(slot))?;
            Some(format!("{}.{}", relation.name, column.name))
        });
        let message = format!(
            "column \"{}\" must appear in the GROUP BY clause or be used in an aggregate function",
            name.unwrap_or_default()
        );
        Err(SqlError::new(SqlState::GROUPING_ERROR, message))
    }
}
