//! Tests the parser through its public functions.

#![allow(clippy::disallowed_methods, clippy::unwrap_used)]

mod errors;
mod expressions;
mod limits;
mod statements;

use std::fmt::Debug;

use sql_types::{SqlError, SqlResult};

use crate::ast::Statement;

fn parse(text: &str) -> SqlResult<Vec<Statement>> {
    crate::parse(text, "here")
}

fn parse_one(text: &str) -> Statement {
    let mut statements = parse(text).unwrap_or_else(|error| panic!("{text}: {error:?}"));
    assert_eq!(statements.len(), 1, "{text}");
    statements.remove(0)
}

fn parse_error(text: &str) -> SqlError {
    parse(text).expect_err(text)
}

/// Prints a tree without its positions.
fn print_shape(tree: &impl Debug) -> String {
    let text = format!("{tree:?}");
    text.split("position: ").map(|part| part.trim_start_matches(|c: char| c.is_ascii_digit())).collect()
}

/// Checks that both statements of each pair give the same tree.
fn assert_same(pairs: &[(&str, &str)]) {
    for (left, right) in pairs {
        assert_eq!(print_shape(&parse_one(left)), print_shape(&parse_one(right)), "{left}");
    }
}
