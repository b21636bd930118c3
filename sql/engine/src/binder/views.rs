//! Brings the query of a view into its stored form, and binds it again in each statement that reads the view.

use std::{
    collections::BTreeSet,
    mem::{replace, take},
    sync::Arc,
};

use sql_syntax::{ast::Query, parse_query};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Binder, Output, definitions::with_parameters, printer::print_query, query::BoundQuery};
use crate::{
    access::Holder,
    plan::{Action, Plan, Rows},
    results::ResultColumn,
    schema::{Table, is_temporary},
    stored_expression::{Piece, StoredExpression},
    system::SessionState,
};

/// Checks the query of a new view, and returns its stored form and its columns. GoogleSQL stores the `text`.
pub(crate) fn store_query(
    state: &SessionState,
    query: &Query,
    text: Option<&str>,
) -> SqlResult<(StoredExpression, Vec<ResultColumn>)> {
    let mut binder = Binder::new(state);
    (binder.notes, binder.is_defining) = (Some(Default::default()), true);
    let (_, columns) = binder.result(query)?;
    let notes = binder.notes.take().unwrap_or_default();
    let stored = text.map_or_else(
        || print_query(&binder, &notes, query),
        |text| Ok(notes.written(text, &binder.references, false)),
    )?;
    Ok((stored, columns.unwrap_or_default()))
}

/// Fails unless the stored query of a view can be bound. Returns the positions of the columns that `UPDATE` can set, or
/// `None` if the rows cannot be changed.
pub(crate) fn updatable_columns(state: &SessionState, view: &Arc<Table>) -> SqlResult<Option<Vec<usize>>> {
    let binder = || Binder { is_defining: true, ..Binder::new(state) };
    binder().view(view)?;
    let found = binder().updatable_view(view).ok().flatten();
    Ok(found.map(|found| {
        (0..found.columns.len()).filter(|at| found.table_position(&found.columns[*at]).is_some()).collect()
    }))
}

/// Returns the OIDs of the tables whose primary keys the `GROUP BY` of a view relies on.
pub(crate) fn grouping_keys(state: &SessionState, view: &Table) -> BTreeSet<u32> {
    let is_grouping = |piece: &Piece| matches!(piece, Piece::Text(text) if text.contains("GROUP BY"));
    let mut binder = Binder { is_defining: true, ..Binder::new(state) };
    if view.query.as_ref().is_some_and(|query| query.0.iter().any(is_grouping)) {
        // A view that cannot be read needs no key.
        let _ = binder.view(view);
    }
    binder.layout.grouping_keys
}

/// Binds the query of a materialized view, which reads with the privileges of the view's owner.
pub(crate) fn bind_view(state: &SessionState, view: &Table) -> SqlResult<Plan> {
    let mut binder = Binder::new(state);
    let BoundQuery { node, outputs } = binder.view(view)?;
    let outputs = outputs.into_iter().map(|output| output.value.scalar).collect();
    binder.into_plan(Action::Select(Rows { node, outputs }), None)
}

impl Binder<'_> {
    /// Binds the query of a view, which sees no names of the statement. The outputs are the view's columns.
    pub(super) fn view(&mut self, view: &Table) -> SqlResult<BoundQuery> {
        let stored = view.query.as_ref().ok_or_else(|| SqlError::internal("the relation is no view"))?;
        if self.views.contains(&view.oid) {
            let message = format!("infinite recursion detected in rules for relation \"{}\"", view.name);
            return Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message));
        }
        let (text, constants) = with_parameters(self.state, view, stored)?;
        let constant_bytes: usize = constants.iter().map(|constant| constant.scalar.memory_bytes()).sum();
        self.count_work(stored.0.len() + (text.len() + constant_bytes) / 128)?;
        let outer = (take(&mut self.levels), replace(&mut self.constants, constants), self.notes.take());
        let names = (self.locals.take(), replace(&mut self.is_stored, true));
        self.views.push(view.oid);
        let parse = if stored.written().is_some() { sql_syntax::googlesql::parse_query } else { parse_query };
        let bound =
            parse(&text).and_then(|query| self.query(&query)).and_then(|bound| self.with_known_types(bound));
        self.views.pop();
        (self.locals, self.is_stored) = names;
        (self.levels, self.constants, self.notes) = outer;
        let mut bound = bound.map_err(SqlError::without_position)?;
        // Another session may have changed a table below a temporary view.
        if !bound
            .outputs
            .iter()
            .map(|output| output.value.sql_type)
            .eq(view.columns.iter().map(|column| column.sql_type))
        {
            let message =
                format!("the query of view \"{}\" no longer has the types of its columns", view.name);
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
        }
        for ((Output { name, origin, .. }, column), number) in
            bound.outputs.iter_mut().zip(&view.columns).zip(1..)
        {
            (*name, *origin) = (column.name.clone(), (view.oid, number));
        }
        if view.is_barrier {
            bound.node = bound.node.behind_barrier();
        }
        Ok(bound)
    }

    /// Returns the owner whose privileges apply instead of the client's, because a view that others may grant is being bound.
    pub(super) fn view_owner(&self) -> Option<Holder> {
        let mut views = self.views.iter().rev().filter_map(|oid| self.state.schema.tables.get(oid));
        // In GoogleSQL, a view of its invoker takes the privileges of the view around it.
        let view = views.find(|view| !(view.is_invoker && self.is_googlesql()))?;
        (!is_temporary(view.oid) && !view.is_invoker).then_some(view.access.owner)
    }
}
