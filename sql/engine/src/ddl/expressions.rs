//! Checks the expressions of new definitions, and words their errors as PostgreSQL does.

use sql_syntax::ast::{Expr, ExprKind, Literal};
use sql_types::{SqlError, SqlState, SqlType};

/// The type and the modifier of a condition.
pub(super) const CONDITION: Option<(SqlType, i32)> = Some((SqlType::BOOL, -1));

/// Rewords an error of binding an expression. `clause` names the kind of expression, in the plural. `mismatch` builds the
/// error for a result that does not convert to `target`, from the name of the result's type.
pub(super) fn reworded(
    mut error: SqlError,
    target: SqlType,
    clause: &str,
    mismatch: impl FnOnce(&str) -> SqlError,
) -> SqlError {
    let prefix = format!("the value is of type {target} but expression is of type ");
    if let Some(found) = error.message.strip_prefix(&prefix) {
        return mismatch(found);
    }
    // PostgreSQL uses the singular in this one message.
    if error.code == SqlState::FEATURE_NOT_SUPPORTED && error.message.ends_with(clause) {
        error.message.pop();
    }
    error
}

/// Rewords an error of binding the condition after `keyword`.
pub(super) fn condition_error(error: SqlError, keyword: &str, clause: &str) -> SqlError {
    let position = error.position;
    let mut error = reworded(error, SqlType::BOOL, clause, |found| {
        SqlError::new(
            SqlState::DATATYPE_MISMATCH,
            format!("argument of {keyword} must be type boolean, not type {found}"),
        )
    });
    error.position = position;
    error
}

/// Returns the name if the expression is `nextval('name')` or `nextval('name'::regclass)`.
pub(super) fn nextval_argument(expression: &Expr) -> Option<&str> {
    let ExprKind::Call(call) = &expression.kind else { return None };
    let is_nextval = call.name.name == "nextval"
        && call.name.schema.as_ref().is_none_or(|namespace| namespace == "pg_catalog")
        && !call.is_distinct
        && call.order_by.is_empty()
        && call.filter.is_none()
        && call.over.is_none();
    let [argument] = &call.arguments[..] else { return None };
    let literal = match &argument.kind {
        ExprKind::Cast { operand, type_name } if type_name.name == "regclass" && !type_name.is_array => {
            operand
        }
        _ => argument,
    };
    match &literal.kind {
        ExprKind::Literal(Literal::String(name)) if is_nextval => Some(name),
        _ => None,
    }
}
