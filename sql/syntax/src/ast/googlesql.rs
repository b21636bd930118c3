//! The expressions that only GoogleSQL has.

use sql_types::{SqlType, TypeTree};

use super::query::{Expr, QualifiedName, Query, SelectItem};

#[derive(Clone, Debug, PartialEq)]
pub enum GoogleSqlExpr {
    Bytes(Vec<u8>),
    /// A string after its type, as in `DATE '2000-01-01'`.
    TypedLiteral(SqlType, String),
    /// `CAST`, or `SAFE_CAST`, which gives NULL for a value that it cannot convert.
    Cast {
        operand: Expr,
        to: TypeTree,
        is_safe: bool,
    },
    /// The elements of an array, and its type if the text declares it.
    Array(Vec<Expr>, Option<TypeTree>),
    /// The fields of a struct, and its type if the text declares it.
    Struct(Vec<SelectItem>, Option<TypeTree>),
    /// A query with one row, or with `is_array` the array of its rows.
    Subquery {
        query: ValueQuery,
        is_array: bool,
    },
    InQuery {
        operand: Expr,
        query: ValueQuery,
    },
    /// `IN UNNEST(array)`.
    InArray {
        operand: Expr,
        array: Expr,
    },
    /// A call after `SAFE.`, which gives NULL if the function fails.
    Safe(Expr),
    /// `GET_NEXT_SEQUENCE_VALUE`.
    NextValue(QualifiedName),
    /// `*` or `row.*` in a list of columns, with `EXCEPT` and `REPLACE`.
    Columns {
        row: Option<Expr>,
        excepted: Vec<String>,
        replaced: Vec<(Expr, String)>,
    },
    /// An expression of a definition, with the text in which it is stored.
    Written {
        text: String,
        expr: Expr,
    },
}

/// A query in an expression.
#[derive(Clone, Debug, PartialEq)]
pub struct ValueQuery {
    pub query: Box<Query>,
    /// `true` after `SELECT AS STRUCT`. Otherwise the query must have one column.
    pub is_struct: bool,
}
