//! Finds the table and the columns that a change of a view's rows changes. The view must select from one table or such a view.

use std::sync::Arc;

use sql_syntax::ast::{ColumnName, ConflictTarget, Expr, ExprKind};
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
    /// Produces the table's rows that the view has, without applying policies.
    pub(super) source: Node,
    /// The view's columns, which read the slots of `target`.
    pub(super) columns: Vec<Output>,
    /// The views around the scan of the table, which decide whose policies apply.
    pub(super) views: Vec<u32>,
}

impl UpdatableView {
    /// Returns the position in the table of one of the view's columns, unless the view computes that column.
    pub(super) fn table_position(&self, column: &Output) -> Option<usize> {
        let Scalar::Slot(slot) = column.value.scalar else { return None };
        let position = slot.checked_sub(self.target.first_slot)?;
        // A cast that keeps the value leaves no trace in the expression.
        (self.target.table.columns.get(position)?.sql_type == column.value.sql_type).then_some(position)
    }

    /// Returns the view's columns that are columns of the table, for a row of the table whose slots begin at `first_slot`.
    pub(super) fn columns_in(&self, first_slot: usize) -> Vec<Output> {
        let moved = |column: &Output| {
            let mut own = column.clone();
            own.value.scalar = Scalar::Slot(first_slot + self.table_position(column)?);
            Some(own)
        };
        self.columns.iter().filter_map(moved).collect()
    }

    /// Returns the key of `ON CONFLICT` with the names that its columns have in the table.
    pub(super) fn table_key(&self, key: &ConflictTarget) -> SqlResult<ConflictTarget> {
        let ConflictTarget::Index { keys, predicate } = key else { return Ok(key.clone()) };
        let renamed = |Expr { kind, position }: &Expr| match kind {
            ExprKind::Column(path) if let ([name], None) = (&path[..], predicate) => {
                let own = &self.target.table.columns
                    [self.position(&ColumnName { name: name.clone(), position: *position })?];
                Ok(Expr { kind: ExprKind::Column(vec![own.name.clone()]), position: *position })
            }
            _ => Err(SqlError::unsupported("ON CONFLICT with an expression or a condition for a view")),
        };
        Ok(ConflictTarget::Index {
            keys: keys.iter().map(renamed).collect::<SqlResult<_>>()?,
            predicate: None,
        })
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

impl Binder<'_> {
    /// Binds a view for a change of its rows. Returns `None` if these are not the rows of one table.
    pub(super) fn updatable_view(&mut self, view: &Arc<Table>) -> SqlResult<Option<UpdatableView>> {
        if self.is_googlesql() {
            return Ok(None);
        }
        let references = self.references.len();
        let BoundQuery { mut node, outputs: mut columns } = self.view(view)?;
        self.references.truncate(references);
        // The conditions between each two barriers, outermost first.
        let (mut layers, mut conditions) = (Vec::new(), Vec::new());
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
                    for reader in columns
                        .iter_mut()
                        .map(|column| &mut column.value.scalar)
                        .chain(&mut conditions)
                        .chain(layers.iter_mut().flatten())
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
                NodeKind::Limit { input, offset: None, count: None, .. } => {
                    layers.push(std::mem::take(&mut conditions));
                    *input
                }
                kind => {
                    let Some(target) = self.scanned_table(&kind) else { return Ok(None) };
                    let barrier = self.policy_barriers.get(&target.first_slot);
                    if barrier.is_some() {
                        conditions = layers.pop().unwrap_or_default();
                    }
                    let (views, lowest) =
                        (barrier.cloned().unwrap_or_default(), Node::from(kind).filtered(conditions));
                    let source = layers
                        .into_iter()
                        .rfold(lowest, |input, conditions| input.behind_barrier().filtered(conditions));
                    return Ok(Some(UpdatableView { view: view.clone(), target, source, columns, views }));
                }
            };
        }
    }

    /// Returns the table of which a step produces all rows, if these can be changed.
    fn scanned_table(&self, kind: &NodeKind) -> Option<TableSlots> {
        let slots = match kind {
            NodeKind::Scan(scan) => return scan.target.table.query.is_none().then(|| scan.target.clone()),
            NodeKind::Combine(combine) => &combine.slots,
            NodeKind::Values { slots, .. } => slots,
            _ => return None,
        };
        self.partitioned_scans.iter().find(|target| target.all() == *slots).cloned()
    }
}
