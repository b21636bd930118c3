//! Finds the table and the columns that a change of a view's rows changes. The view must select from one table or such a view.

use std::sync::Arc;

use sql_syntax::ast::ColumnName;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Binder, Output, query::BoundQuery};
use crate::{
    plan::{Node, NodeKind, Scalar, TableSlots},
    schema::Table,
};

/// A view whose rows are rows of one table.
pub(super) struct UpdatableView {
    pub(super) view: Arc<Table>,
    pub(super) target: TableSlots,
    /// Produces the table's rows that the view has.
    pub(super) source: Node,
    /// The view's columns, which read the slots of `target`.
    pub(super) columns: Vec<Output>,
}

impl UpdatableView {
    /// Returns the position in the table of one of the view's columns, unless the view computes that column.
    pub(super) fn table_position(&self, column: &Output) -> Option<usize> {
        let Scalar::Slot(slot) = column.value.scalar else { return None };
        let position = slot.checked_sub(self.target.first_slot)?;
        // A cast that keeps the value leaves no trace in the expression.
        (self.target.table.columns.get(position)?.sql_type == column.value.sql_type).then_some(position)
    }

    /// Returns the position in the table of the view's column with this name.
    pub(super) fn position(&self, ColumnName { name, position: at }: &ColumnName) -> SqlResult<usize> {
        let column = &self.columns[self.view.column(name).map_err(|error| error.at(*at))?];
        self.table_position(column).ok_or_else(|| {
            let message = format!("cannot change column \"{name}\" of view \"{}\"", self.view.name);
            SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
                .with_detail("View columns that are not columns of their base relation are not updatable.")
        })
    }
}

fn has_barrier() -> SqlError {
    SqlError::unsupported("changing rows through a view with security_barrier or with row-level security")
}

impl Binder<'_> {
    /// Binds a view for a change of its rows. Returns `None` if these are not the rows of one table.
    pub(super) fn updatable_view(&mut self, view: &Arc<Table>) -> SqlResult<Option<UpdatableView>> {
        if self.is_googlesql() {
            return Ok(None);
        }
        let references = self.references.len();
        let BoundQuery { mut node, outputs: mut columns } = self.view(view)?;
        self.references.truncate(references);
        let mut conditions = Vec::new();
        loop {
            node = match node.kind {
                NodeKind::Sort(sort) => sort.input,
                NodeKind::Filter { input, conditions: own } => {
                    conditions.splice(..0, own);
                    *input
                }
                NodeKind::Compute { input, values } => {
                    let value_of = |slot| values.iter().find(|(own, _)| *own == slot).map(|(_, value)| value);
                    let largest = values.iter().map(|(_, value)| value.size()).max().unwrap_or(0);
                    for reader in
                        columns.iter_mut().map(|column| &mut column.value.scalar).chain(&mut conditions)
                    {
                        if reader.has_subquery() {
                            return Err(SqlError::unsupported(
                                "changing rows through a view with subqueries that reads another view",
                            ));
                        }
                        self.count_work(reader.size() * largest)?;
                        reader.substitute(&value_of);
                        if reader.height() > 2 * sql_syntax::MAX_DEPTH {
                            return Err(SqlError::new(
                                SqlState::STATEMENT_TOO_COMPLEX,
                                "the expressions of the views are nested too deeply",
                            ));
                        }
                    }
                    *input
                }
                NodeKind::Limit { offset: None, count: None, .. } => return Err(has_barrier()),
                NodeKind::Scan(scan) if scan.target.table.query.is_none() => {
                    let target = scan.target.clone();
                    if self
                        .layout
                        .secured_tables
                        .iter()
                        .any(|own| own.table.oid == target.table.oid && own.policies.is_some())
                    {
                        return Err(has_barrier());
                    }
                    let source = Node::from(NodeKind::Scan(scan)).filtered(conditions);
                    return Ok(Some(UpdatableView { view: view.clone(), target, source, columns }));
                }
                _ => return Ok(None),
            };
        }
    }
}
