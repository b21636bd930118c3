//! Parses the SQL of PostgreSQL 15 and of Spanner into a tree that holds only what the engine executes.
//!
//! Text that PostgreSQL rejects gets 42601 with a position. Syntax that PostgreSQL accepts and the tree
//! cannot express gets 0A000 with the feature's name. The parser never backtracks.

pub mod ast;
pub mod googlesql;
mod googlesql_lexer;
mod grammar;
mod lexer;
mod parser;
pub mod plpgsql;
mod quoting;
mod shape;
mod stream_query;

use sql_types::{SqlResult, count_steps};

use crate::parser::Parser;
pub use crate::{
    lexer::MAX_TOKENS,
    parser::MAX_DEPTH,
    shape::{LiteralPlace, TextShape, number_type},
    stream_query::take_stream_query,
};

/// Work of parsing and planning one byte of a text. So a text of 4 KiB is long work.
pub const STEPS_PER_TEXT_BYTE: usize = 32;

/// The variant of SQL that a client speaks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    #[default]
    Postgresql,
    /// Spanner's dialect of PostgreSQL. Its integers have 64 bits, its tables need a primary key, and they may be interleaved.
    SpannerPostgresql,
    /// The first dialect of Spanner. See [`googlesql`].
    GoogleSql,
}

/// Parses statements that are separated by semicolons. Empty statements are left out.
///
/// A name may begin with `database`. One that begins with another database gets 0A000.
pub fn parse(text: &str, database: &str) -> SqlResult<Vec<ast::Statement>> {
    parse_in(Dialect::Postgresql, text, database)
}

/// Works like [`parse`], in either dialect of PostgreSQL.
pub fn parse_in(dialect: Dialect, text: &str, database: &str) -> SqlResult<Vec<ast::Statement>> {
    parse_whole(dialect, text, database, |parser| parser.parse_statements())
}

/// Parses one expression, such as a stored default.
pub fn parse_expression(text: &str) -> SqlResult<ast::Expr> {
    parse_whole(Dialect::Postgresql, text, "", |parser| parser.parse_expr())
}

/// Parses one query, such as that of a view.
pub fn parse_query(text: &str) -> SqlResult<Box<ast::Query>> {
    parse_whole(Dialect::Postgresql, text, "", |parser| parser.parse_query())
}

/// Parses a type name such as `varchar(10)[]`, for a cast from text to `regtype`.
pub fn parse_type_name(text: &str, database: &str) -> SqlResult<ast::TypeName> {
    parse_whole(Dialect::Postgresql, text, database, |parser| parser.parse_any_type())
}

/// Parses a name of up to three parts, such as the argument of `nextval`. Keywords need no quotes here.
pub fn parse_object_name(text: &str, database: &str) -> SqlResult<ast::QualifiedName> {
    parse_whole(Dialect::Postgresql, text, database, |parser| {
        let position = parser.position();
        let first = parser.parse_label()?;
        parser.parse_object_name_after(first, position)
    })
}

fn parse_whole<T>(
    dialect: Dialect,
    text: &str,
    database: &str,
    rule: impl FnOnce(&mut Parser<'_>) -> SqlResult<T>,
) -> SqlResult<T> {
    count_steps(STEPS_PER_TEXT_BYTE * text.len())?;
    let folded = text.to_ascii_lowercase();
    let mut parser = Parser::new(dialect, text, &folded, database);
    let result = rule(&mut parser)?;
    parser.expect_end()?;
    Ok(result)
}

#[cfg(test)]
mod tests;
