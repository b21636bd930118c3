//! Parses GoogleSQL, the first dialect of Spanner, into the same tree as the SQL of PostgreSQL.
//!
//! Names keep their case. The names of functions and of parameters are folded to lower case. Hints other than `FORCE_INDEX` are skipped.
//! Source: Google's "GoogleSQL reference" for Spanner.

mod calls;
mod changes;
mod data_types;
mod definitions;
mod lambdas;
mod operands;
mod operators;
mod queries;
mod sources;
mod tables;

use sql_types::{SqlResult, TypeTree, WordClass};

use crate::{
    Dialect,
    ast::{Expr, ExprKind, GoogleSqlExpr, QualifiedName, Query, Statement},
    googlesql_lexer::{classify, is_word},
    parse_whole,
    parser::{Parser, QUERY_LEVELS, invalid},
};

/// Parses one statement. Also returns the names of its parameters: `ExprKind::Parameter(1)` has the first one.
pub fn parse_statement(text: &str) -> SqlResult<(Statement, Vec<String>)> {
    parse_whole(Dialect::GoogleSql, text, "", |parser| {
        let statement = statement(parser).map_err(|error| parser.prefer_lexer_error(error))?;
        parser.eat(";");
        Ok((statement, std::mem::take(&mut parser.parameters)))
    })
}

/// Parses the text of a stored expression.
pub fn parse_expression(text: &str) -> SqlResult<Expr> {
    parse_whole(Dialect::GoogleSql, text, "", operators::expr)
}

/// Parses the text of a view.
pub fn parse_query(text: &str) -> SqlResult<Box<Query>> {
    parse_whole(Dialect::GoogleSql, text, "", queries::query)
}

/// Parses a type such as `ARRAY<STRUCT<a INT64>>`.
pub fn parse_type(text: &str) -> SqlResult<TypeTree> {
    parse_whole(Dialect::GoogleSql, text, "", data_types::data_type)
}

/// Returns a name as statements must spell it.
pub fn quote_name(name: &str) -> String {
    let is_plain = is_word(name) && classify(&name.to_ascii_lowercase()) == WordClass::Plain;
    if is_plain { name.to_owned() } else { format!("`{}`", name.replace('\\', "\\\\").replace('`', "\\`")) }
}

fn statement(parser: &mut Parser<'_>) -> SqlResult<Statement> {
    if let Some(statement) = parser.parse_spanner_definition()? {
        return Ok(Statement::Schema(Box::new(statement)));
    }
    parser.refuse_any("", &["graph", "call", "grant", "revoke", "analyze"])?;
    match parser.peek() {
        "insert" => parser.nest(QUERY_LEVELS, changes::insert),
        "update" => parser.nest(QUERY_LEVELS, changes::update),
        "delete" => parser.nest(QUERY_LEVELS, changes::delete),
        "create" | "alter" | "drop" | "rename" => {
            Ok(Statement::Schema(Box::new(definitions::statement(parser)?)))
        }
        _ => queries::query(parser).map(Statement::Query),
    }
}

fn build(kind: GoogleSqlExpr, position: usize) -> Expr {
    Expr { kind: ExprKind::GoogleSql(Box::new(kind)), position }
}

/// Parses names with dots between them. It stops before `.*`.
fn path(parser: &mut Parser<'_>) -> SqlResult<Vec<String>> {
    let mut parts = vec![parser.parse_name()?];
    while parser.peek_at(1) != "*" && parser.eat(".") {
        parser.push_down(1)?;
        parts.push(parser.parse_label()?);
    }
    Ok(parts)
}

/// Parses the name of a table, a view, an index or a sequence.
fn object_name(parser: &mut Parser<'_>) -> SqlResult<QualifiedName> {
    let position = parser.position();
    parser.nest(0, path).and_then(|parts| name_of(parts, position))
}

fn name_of(parts: Vec<String>, position: usize) -> SqlResult<QualifiedName> {
    // One pair of quotes may enclose the schema and the name.
    match Vec::from_iter(parts.iter().flat_map(|part| part.split('.')).take(3))[..] {
        [name] => Ok(QualifiedName::new(None, name.to_owned(), position)),
        [schema, name] => Ok(QualifiedName::new(Some(schema.to_owned()), name.to_owned(), position)),
        _ => Err(invalid("the name has too many parts", position)),
    }
}

/// Returns the decimal digits of an integer.
fn integer(parser: &mut Parser<'_>) -> SqlResult<String> {
    let (position, text) = (parser.position(), parser.advance());
    let Some(digits) = text.strip_prefix("0x") else { return Ok(text.to_owned()) };
    u64::from_str_radix(digits, 16)
        .map(|number| number.to_string())
        .map_err(|_| invalid("the integer is too large", position))
}

/// Parses an optional alias.
fn alias(parser: &mut Parser<'_>) -> SqlResult<Option<String>> {
    (parser.eat("as") || parser.is_name_at(0)).then(|| parser.parse_name()).transpose()
}

/// Parses the items of a list, which may be empty, and the token that ends it.
fn list_until<'a, T>(
    parser: &mut Parser<'a>,
    end: &str,
    rule: impl FnMut(&mut Parser<'a>) -> SqlResult<T>,
) -> SqlResult<Vec<T>> {
    let items = if parser.peek() == end { Vec::new() } else { parser.parse_list(rule)? };
    parser.expect(end).map(|()| items)
}
