//! Binds the expressions of a table's definition, and brings them into their stored form. Their slots are the positions of
//! the table's columns.

use sql_syntax::{
    ast::{Expr, ExprKind, GoogleSqlExpr},
    googlesql, parse_expression,
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Typed,
    printer::print_expression,
    scope::{NamedRelation, table_relation},
};
use crate::{
    plan::{BoundIndex, Scalar},
    schema::{Index, IndexValue, Table},
    stored_expression::StoredExpression,
    system::SessionState,
};

/// The names of the rows in the condition of a trigger, each with a position that no text has.
pub(super) const TRIGGER_ROWS: [(usize, &str); 2] = [(usize::MAX - 1, "old"), (usize::MAX, "new")];

/// The type and the modifier to which a value is converted. With `None`, it keeps its own type.
type Target = Option<(SqlType, i32)>;

impl<'a> Binder<'a> {
    /// Creates a binder that sees the columns of one table. `clause` names the kind of expression in errors.
    fn for_row(
        state: &'a SessionState,
        table: Option<&Table>,
        clause: &'static str,
    ) -> SqlResult<Binder<'a>> {
        let mut binder = Binder::new(state);
        binder.without_subqueries = Some(clause);
        binder.push_level(clause);
        if let Some(table) = table {
            let first_slot = binder.allocate(table.columns.len())?.start;
            // GoogleSQL stores the text, in which the name of the table would outlast a renaming, and hide a column.
            let name = if state.schema.database.is_googlesql { "" } else { &table.name };
            binder.add_relation(table_relation(state, table, name, first_slot))?;
        }
        Ok(binder)
    }

    /// Makes the old and the new row of a trigger visible.
    fn add_trigger_rows(&mut self, table: &Table) -> SqlResult<()> {
        self.push_level("trigger WHEN conditions");
        for (position, name) in TRIGGER_ROWS {
            let first_slot = self.allocate(table.columns.len())?.start;
            let relation = NamedRelation { position, ..table_relation(self.state, table, name, first_slot) };
            if let Some(notes) = &mut self.notes {
                notes.add_relation(&relation, Some(table.oid), &relation.columns);
            }
            self.add_relation(relation)?;
        }
        Ok(())
    }

    fn row_value(&mut self, expr: &Expr, target: Target) -> SqlResult<(Scalar, SqlType)> {
        let value = self.defined_value(expr)?;
        match target {
            Some(target) => Ok((self.assign(value, target, "the value")?, target.0)),
            None => self.known(value).map(|value| (value.scalar, value.sql_type)),
        }
    }
}

/// Binds an expression that is not stored, and returns it with its type.
pub(crate) fn bind_row_expression(
    state: &SessionState,
    table: Option<&Table>,
    expr: &Expr,
    target: Target,
    clause: &'static str,
) -> SqlResult<(Scalar, SqlType)> {
    Binder::for_row(state, table, clause)?.row_value(expr, target)
}

/// Checks an expression of a new definition, and returns its stored form.
pub(crate) fn store_expression(
    state: &SessionState,
    table: &Table,
    expr: &Expr,
    target: Target,
    clause: &'static str,
) -> SqlResult<StoredExpression> {
    let mut binder = Binder::for_row(state, Some(table), clause)?;
    binder.notes = Some(Default::default());
    binder.row_value(expr, target)?;
    let notes = binder.notes.take().unwrap_or_default();
    match &expr.kind {
        ExprKind::GoogleSql(own) if let GoogleSqlExpr::Written { text, .. } = &**own => {
            Ok(notes.written(text, &binder.references, true))
        }
        _ => print_expression(&binder, &notes, expr),
    }
}

/// Returns the SQL text of a stored expression or query, with a parameter for each constant, and the list of the constants.
pub(super) fn with_parameters(
    state: &SessionState,
    table: &Table,
    stored: &StoredExpression,
) -> SqlResult<(String, Vec<Typed>)> {
    let mut constants = Vec::new();
    let text = state.spell(table, stored, true, Some(&mut constants));
    if constants.len() > u16::MAX.into() {
        let message = format!("an expression in a definition can have at most {} constants", u16::MAX);
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    Ok((
        text,
        constants
            .into_iter()
            .map(|(sql_type, value)| Typed::new(Scalar::Constant(value), sql_type, 0))
            .collect(),
    ))
}

/// Binds a stored expression, and returns it with its type. It fails only if the types of columns have changed.
pub(crate) fn bind_stored(
    state: &SessionState,
    table: &Table,
    expression: &StoredExpression,
    target: Target,
) -> SqlResult<(Scalar, SqlType)> {
    bind_stored_as(state, table, expression, target, false)
}

fn bind_stored_as(
    state: &SessionState,
    table: &Table,
    expression: &StoredExpression,
    target: Target,
    ignores_collations: bool,
) -> SqlResult<(Scalar, SqlType)> {
    let (text, constants) = with_parameters(state, table, expression)?;
    let mut binder =
        Binder::for_row(state, Some(table).filter(|_| !expression.columns().is_empty()), "definitions")?;
    (binder.constants, binder.is_stored, binder.ignores_collations) = (constants, true, ignores_collations);
    let parse = if expression.written().is_some() { googlesql::parse_expression } else { parse_expression };
    parse(&text).and_then(|expr| binder.row_value(&expr, target)).map_err(SqlError::without_position)
}

/// Binds the keys and the predicate of an index, for a table whose slots begin at `first_slot`.
pub(crate) fn bind_index(
    state: &SessionState,
    table: &Table,
    index: &Index,
    first_slot: usize,
) -> SqlResult<BoundIndex> {
    let bind = |expression: &StoredExpression, target| {
        let (mut scalar, _) = bind_stored_as(state, table, expression, target, !index.follows_collations)?;
        let slots: Vec<(usize, Scalar)> =
            expression.columns().into_iter().map(|at| (at, Scalar::Slot(first_slot + at))).collect();
        scalar.substitute(&|slot| slots.iter().find(|pair| pair.0 == slot).map(|pair| &pair.1));
        Ok(scalar)
    };
    let keys = index.columns.iter().map(|column| match &column.value {
        IndexValue::Column(position) => Ok(Scalar::Slot(first_slot + position)),
        IndexValue::Expression(expression, _) => bind(expression, None),
    });
    let predicate =
        index.predicate.as_ref().map(|predicate| bind(predicate, Some((SqlType::BOOL, -1)))).transpose()?;
    Ok(BoundIndex {
        keys: keys.collect::<SqlResult<_>>()?,
        predicate: predicate.map_or(Vec::new(), Scalar::into_conjuncts),
    })
}

/// Checks the condition of a new trigger. Returns its stored form, and whether it reads the old and the new row.
pub(crate) fn store_trigger_condition(
    state: &SessionState,
    table: &Table,
    expr: &Expr,
) -> SqlResult<(StoredExpression, [bool; 2])> {
    let mut binder = Binder { notes: Some(Default::default()), ..Binder::new(state) };
    binder.add_trigger_rows(table)?;
    binder.condition("WHEN", expr)?;
    if !binder.layout.subplans.is_empty() {
        return Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            "cannot use subquery in trigger WHEN condition",
        ));
    }
    let reads = [0, 1].map(|row| binder.references.iter().any(|slot| slot / table.columns.len() == row));
    let notes = binder.notes.take().unwrap_or_default();
    Ok((print_expression(&binder, &notes, expr)?, reads))
}

pub(crate) fn bind_trigger_condition(
    state: &SessionState,
    table: &Table,
    stored: &StoredExpression,
) -> SqlResult<Scalar> {
    let (text, constants) = with_parameters(state, table, stored)?;
    let mut binder = Binder { constants, is_stored: true, ..Binder::new(state) };
    binder.add_trigger_rows(table)?;
    parse_expression(&text)
        .and_then(|expr| binder.condition("WHEN", &expr))
        .map_err(SqlError::without_position)
}
