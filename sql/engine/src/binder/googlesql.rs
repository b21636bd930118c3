//! Binds what differs in GoogleSQL. Queries and changes are bound as in PostgreSQL, and call these rules where they differ.
//!
//! | | PostgreSQL | GoogleSQL | module |
//! |---|---|---|---|
//! | names | are folded | keep their case, and match without it | `paths` |
//! | `'1'` | takes the type that is needed | is a string, a date or a timestamp | `coercion` |
//! | NaN | is greatest, and equals itself | is sorted first, and equals nothing | `comparisons` |
//! | functions | `sql_functions` | `sql_functions::googlesql` | `calls` |
//! | rows as values | have no declared types | are structs, and arrays of them are relations | `structs` |

mod calls;
mod coercion;
mod comparisons;
mod hints;
mod paths;
mod structs;

use sql_syntax::ast::{Expr, ExprKind, GoogleSqlExpr, IsTest, Literal};
use sql_types::{Datum, SqlResult, SqlState, SqlType};

pub(super) use self::{
    calls::resolve, coercion::require_coercion, comparisons::require_order, paths::implicit_name,
};
use super::{Binder, Typed, error_at};
use crate::plan::{Comparison, Scalar};

fn constant(value: impl Into<Datum>, sql_type: SqlType, at: usize) -> Typed {
    Typed::new(Scalar::Constant(value.into()), sql_type, at)
}

impl Binder<'_> {
    pub(super) fn is_googlesql(&self) -> bool {
        self.state.schema.database.is_googlesql
    }

    /// Binds an expression. Returns `None` if the rules of PostgreSQL apply to its kind.
    pub(super) fn googlesql_expression(&mut self, expr: &Expr) -> SqlResult<Option<Typed>> {
        let at = expr.position;
        let condition = |scalar| Typed::new(scalar, SqlType::BOOL, at);
        let value = match &expr.kind {
            ExprKind::Literal(literal) => self.googlesql_literal(literal, at),
            ExprKind::Parameter(number) => self.struct_parameter(*number, at),
            ExprKind::Field { row, name: Some(name) } => {
                self.expression(row).and_then(|row| self.member(row, name, at))
            }
            ExprKind::Operator { symbol, left: Some(left), right }
                if Comparison::from_symbol(symbol).is_some() =>
            {
                let (left, right) = (self.expression(left)?, self.expression(right)?);
                self.compare(symbol, left, right, at).map(condition)
            }
            ExprKind::Operator { symbol, left, right } => {
                let operands = left
                    .iter()
                    .chain([right])
                    .map(|operand| self.expression(operand))
                    .collect::<SqlResult<_>>()?;
                self.googlesql_operator(symbol, operands, at)
            }
            ExprKind::Is { operand, test: IsTest::Null, is_negated } => {
                self.expression(operand).and_then(|value| {
                    let test = Scalar::IsNull(Box::new(self.known(value)?.scalar));
                    Ok(condition(if *is_negated { test.negated() } else { test }))
                })
            }
            ExprKind::InList { operand, list, .. } => self.in_values(operand, list, at).map(condition),
            ExprKind::Call(call) => self.googlesql_call(call, at),
            ExprKind::GoogleSql(own) => self.own_expression(own, at),
            _ => return Ok(None),
        };
        value.map(Some)
    }

    fn own_expression(&mut self, expr: &GoogleSqlExpr, at: usize) -> SqlResult<Typed> {
        let condition = |scalar| Typed::new(scalar, SqlType::BOOL, at);
        match expr {
            GoogleSqlExpr::Bytes(bytes) => Ok(constant(Datum::bytes(&bytes[..]), SqlType::BYTEA, at)),
            GoogleSqlExpr::TypedLiteral(sql_type, text) => self
                .convert(constant(text.as_str(), SqlType::TEXT, at), *sql_type)
                .map(|scalar| Typed::new(scalar, *sql_type, at)),
            GoogleSqlExpr::Cast { operand, to, is_safe } => self.explicit_cast(operand, to, *is_safe, at),
            GoogleSqlExpr::Array(elements, declared) => self.array_of(elements, declared.as_ref(), at),
            GoogleSqlExpr::Struct(fields, declared) => self.struct_of(fields, declared.as_ref(), at),
            GoogleSqlExpr::Subquery { query, is_array } => self.value_of_query(query, *is_array, at),
            GoogleSqlExpr::InQuery { operand, query } => self.in_query(operand, query, at).map(condition),
            GoogleSqlExpr::InArray { operand, array } => self.in_array(operand, array, at).map(condition),
            GoogleSqlExpr::Safe(call) => self.safe_call(call, at),
            GoogleSqlExpr::NextValue(name) => self.next_sequence_value(name),
            GoogleSqlExpr::Columns { .. } => {
                Err(error_at(SqlState::SYNTAX_ERROR, "* is not allowed here", at))
            }
            GoogleSqlExpr::Written { expr, .. } => self.expression(expr),
        }
    }

    fn googlesql_literal(&mut self, literal: &Literal, at: usize) -> SqlResult<Typed> {
        let invalid = |text: &str| error_at(SqlState::SYNTAX_ERROR, format!("invalid number: {text}"), at);
        Ok(match literal {
            Literal::Integer(text) => {
                constant(text.parse::<i64>().map_err(|_| invalid(text))?, SqlType::INT8, at)
            }
            Literal::Decimal(text) => {
                self.decimals.insert(at, text.clone());
                constant(text.parse::<f64>().map_err(|_| invalid(text))?, SqlType::FLOAT8, at)
            }
            Literal::String(text) | Literal::Bits(text) => constant(text.as_str(), SqlType::TEXT, at),
            Literal::Null | Literal::Bool(_) => self.literal(literal, at)?,
        })
    }
}
