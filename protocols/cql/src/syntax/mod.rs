//! Parses CQL text into statements.
//!
//! [`lexer`] splits the text into tokens. [`parser`] is a recursive descent parser, which builds a syntax tree
//! ([`ast`]) from the tokens. The grammar is that of CQL 3.4.7 (Cassandra 5.0).
//!
//! The parser also recognises statements and clauses that Holdfast does not support yet. Such a statement gets the
//! error "not supported yet" instead of a syntax error, and no clause is silently ignored.

mod ast;
mod lexer;
mod parser;
mod print;
#[cfg(test)]
mod tests;

pub(crate) use ast::{
    AccessStatement, Arithmetic, AssignmentChange, Batch, BatchKind, ColumnAccess, ColumnDef, ColumnTarget,
    Condition, ConditionValue, CreateIndex, CreateTable, Delete, Describe, DescribeTarget, ElementKind,
    Granted, IndexTarget, IndexedColumn, Insert, InsertJson, JsonSource, Literal, LiteralKind, Marker,
    NEGATION, Operator, Password, Property, Relation, RelationValue, ResourceExpr, RoleOption, Select,
    Selector, Statement, TableAlteration, TableName, Term, TypeAlteration, TypeExpr, Update, Using,
};
pub(crate) use parser::{
    MAX_NESTING, MAX_TEXT_BYTES, MAX_TYPE_NESTING, Parsed, parse, parse_index_target, parse_type,
};
pub(crate) use print::{quoted_name, quoted_string};
