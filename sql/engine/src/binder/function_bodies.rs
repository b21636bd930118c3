//! Brings a statement of a body after `RETURN` or `BEGIN ATOMIC` into its stored form.

use sql_syntax::ast::{ExprKind, Literal, QueryBody, Statement};
use sql_types::{SqlResult, SqlType};

use super::{Binder, Locals, printer::print_statement};
use crate::{
    stored_expression::{Piece, StoredExpression},
    system::SessionState,
};

/// Describes one statement of a body.
pub(crate) struct StoredStatement {
    /// The stored form, if the statement is a query that a view could have too.
    pub(crate) query: Option<StoredExpression>,
    /// Names the relations, the columns and the functions that the statement uses.
    pub(crate) used: Vec<Piece>,
    /// `true` if the value of a literal may depend on the session's time zone.
    pub(crate) has_zoned_literal: bool,
}

/// Binds a statement whose parameters are `locals`. The last statement of a body has the type of the function's `result`.
pub(crate) fn store_statement(
    state: &SessionState,
    statement: &Statement,
    locals: &Locals<'_>,
    result: Option<SqlType>,
) -> SqlResult<StoredStatement> {
    let query = if let Statement::Query(query) = statement { Some(query) } else { None };
    let mut binder = Binder { locals: Some(locals), is_defining: query.is_some(), ..Binder::new(state) };
    binder.notes = Some(Default::default());
    let (action, _) = binder.statement(statement)?;
    let mut notes = binder.notes.take().unwrap_or_default();

    // A literal that is the whole result gets the function's type, and not `text`.
    if let (Some(QueryBody::Select(select)), Some(result)) = (query.map(|query| &query.body), result)
        && let [only] = &select.items[..]
        && matches!(only.expr.kind, ExprKind::Literal(Literal::String(_) | Literal::Null))
        && !result.is_row()
        && result != SqlType::VOID
    {
        notes.conversions.insert(only.expr.position, vec![(SqlType::UNKNOWN, result)]);
    }

    let mut used = notes.written("", &binder.references, false).0.split_off(1);
    used.extend(notes.functions.values().map(|oid| Piece::Function(*oid)));
    let changed = action.parts().0.map(|target| target.table.oid);
    used.extend(changed.map(|oid| Piece::Relation { oid, alias: String::new(), is_qualified: false }));
    let has_zoned_literal =
        notes.conversions.values().flatten().any(|pair| *pair == (SqlType::UNKNOWN, SqlType::TIMESTAMPTZ));
    let query = query.and_then(|query| print_statement(&binder, &notes, query).ok());
    Ok(StoredStatement { query, used, has_zoned_literal })
}
