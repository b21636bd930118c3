//! Parses the queries of GoogleSQL: `WITH`, `SELECT`, set operations, and the clauses for the whole result.

use sql_types::{SqlError, SqlResult};

use super::{
    alias, build,
    operands::operand,
    operators::{expr, expr_after},
    sources::from_clause,
};
use crate::{
    ast::{
        CommonTable, Distinct, Expr, ExprKind, GoogleSqlExpr, LockStrength, LockWait, LockingClause,
        OrderItem, Query, QueryBody, Select, SelectItem, SetOperation, SetOperator, ValueQuery, WithClause,
    },
    grammar::build::{build_call, build_query},
    lexer::TokenKind,
    parser::{Parser, QUERY_LEVELS, SET_OPERATION_LEVELS, invalid},
};

/// Says what a row of a query is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RowKind {
    Columns,
    /// `SELECT AS STRUCT`.
    Struct,
    /// `SELECT AS VALUE`.
    Value,
}

/// Parses a query whose rows are columns.
pub(super) fn query(parser: &mut Parser<'_>) -> SqlResult<Box<Query>> {
    let position = parser.position();
    match any_query(parser)? {
        (query, RowKind::Columns) => Ok(query),
        _ => Err(SqlError::unsupported("SELECT AS STRUCT or AS VALUE in this place").at(position)),
    }
}

pub(super) fn enclosed_query(parser: &mut Parser<'_>) -> SqlResult<(Box<Query>, RowKind)> {
    parser.expect("(")?;
    let inner = any_query(parser)?;
    parser.expect(")").map(|()| inner)
}

/// Parses the query in parentheses of an expression.
pub(super) fn value_query(parser: &mut Parser<'_>) -> SqlResult<ValueQuery> {
    enclosed_query(parser).map(|(query, kind)| ValueQuery { query, is_struct: kind == RowKind::Struct })
}

fn any_query(parser: &mut Parser<'_>) -> SqlResult<(Box<Query>, RowKind)> {
    parser.nest(QUERY_LEVELS, |parser| {
        parser.refuse("with recursive", "WITH RECURSIVE")?;
        let tables = parser.eat("with").then(|| parser.parse_list(common_table)).transpose()?;
        let (mut query, kind) = set_operations(parser)?;
        let has_own_clauses = query.with.is_some() || query.limit.is_some() || !query.order_by.is_empty();
        if has_own_clauses && (tables.is_some() || matches!(parser.peek(), "order" | "limit")) {
            parser.push_down(SET_OPERATION_LEVELS)?;
            query = build_query(QueryBody::SetOperations { first: query, rest: Vec::new() });
        }
        query.with = query.with.take().or(tables.map(|tables| WithClause { is_recursive: false, tables }));
        query.order_by.extend(order_by(parser)?);
        if parser.eat("limit") {
            query.limit = Some(count(parser)?);
            query.offset = parser.eat("offset").then(|| count(parser)).transpose()?;
        }
        if parser.eat_clause("for", "update")? {
            query.locking = vec![LockingClause {
                strength: LockStrength::Update,
                tables: Vec::new(),
                wait: LockWait::Wait,
            }];
        }
        Ok((query, kind))
    })
}

/// Parses the number after `LIMIT`, `OFFSET` or `ASSERT_ROWS_MODIFIED`.
pub(super) fn count(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    if parser.eat("(") {
        return parser.nest(1, count).and_then(|number| parser.expect(")").map(|()| number));
    }
    let is_number =
        matches!(parser.kind(), TokenKind::Integer | TokenKind::Parameter) || parser.peek() == "cast";
    if is_number { parser.nest(1, operand) } else { Err(parser.syntax_error()) }
}

fn common_table(parser: &mut Parser<'_>) -> SqlResult<CommonTable> {
    let (position, name) = (parser.position(), parser.parse_name()?);
    parser.expect_phrase("as (")?;
    let query = query(parser)?;
    parser.expect(")").map(|()| CommonTable {
        name,
        columns: Vec::new(),
        query,
        is_materialized: false,
        position,
    })
}

fn set_operations(parser: &mut Parser<'_>) -> SqlResult<(Box<Query>, RowKind)> {
    let ((first, kind), mut rest) = (simple_query(parser)?, Vec::<SetOperation>::new());
    loop {
        let (position, operator) = match parser.peek() {
            "union" => (parser.position(), SetOperator::Union),
            "intersect" => (parser.position(), SetOperator::Intersect),
            "except" => (parser.position(), SetOperator::Except),
            _ if rest.is_empty() => return Ok((first, kind)),
            _ => {
                parser.push_down(SET_OPERATION_LEVELS)?;
                return Ok((build_query(QueryBody::SetOperations { first, rest }), kind));
            }
        };
        parser.skip(1);
        let is_all = parser.eat("all") || parser.expect("distinct").map(|()| false)?;
        if rest.first().is_some_and(|first| (first.operator, first.is_all) != (operator, is_all)) {
            return Err(invalid("different set operations need parentheses", position));
        }
        let (right, right_kind) = simple_query(parser)?;
        if (kind == RowKind::Struct) != (right_kind == RowKind::Struct) {
            return Err(
                SqlError::unsupported("SELECT AS STRUCT on only one side of a set operation").at(position)
            );
        }
        rest.push(SetOperation { operator, is_all, right });
    }
}

fn simple_query(parser: &mut Parser<'_>) -> SqlResult<(Box<Query>, RowKind)> {
    if !parser.eat("select") {
        return enclosed_query(parser);
    }
    let distinct = if !parser.eat("all") && parser.eat("distinct") { Distinct::Rows } else { Distinct::No };
    let kind = match parser.eat("as") {
        false => RowKind::Columns,
        true if parser.eat("struct") => RowKind::Struct,
        true => parser.expect("value").map(|()| RowKind::Value)?,
    };
    let mut items = vec![select_item(parser)?];
    while kind != RowKind::Value && parser.eat(",") && !matches!(parser.peek(), "from" | ")" | ";" | "") {
        items.push(select_item(parser)?);
    }
    let from = Vec::from_iter(parser.eat("from").then(|| from_clause(parser)).transpose()?);
    if from.is_empty() && matches!(parser.peek(), "where" | "group" | "having") {
        return Err(invalid("a query without FROM cannot have this clause", parser.position()));
    }
    let filter = expr_after(parser, "where")?;
    let group_by = if parser.eat_clause("group", "by")? { parser.parse_list(expr)? } else { Vec::new() };
    let select = Select {
        into: None,
        distinct,
        items,
        from,
        filter,
        group_by,
        having: expr_after(parser, "having")?,
        windows: Vec::new(),
    };
    Ok((build_query(QueryBody::Select(Box::new(select))), kind))
}

pub(super) fn select_item(parser: &mut Parser<'_>) -> SqlResult<SelectItem> {
    let position = parser.position();
    let row = (!parser.eat("*")).then(|| expr(parser)).transpose()?;
    match row {
        Some(expr) if !parser.eat_phrase(". *") => Ok(SelectItem { expr, alias: alias(parser)? }),
        row => {
            let has_exceptions =
                parser.peek_at(1) == "(" && !parser.is_query_keyword_at(2) && parser.eat("except");
            let excepted =
                if has_exceptions { parser.parse_enclosed_list(Parser::parse_name)? } else { Vec::new() };
            let replaced =
                if parser.eat("replace") { parser.parse_enclosed_list(replacement)? } else { Vec::new() };
            Ok(SelectItem {
                expr: build(GoogleSqlExpr::Columns { row, excepted, replaced }, position),
                alias: None,
            })
        }
    }
}

fn replacement(parser: &mut Parser<'_>) -> SqlResult<(Expr, String)> {
    let value = expr(parser)?;
    parser.eat("as");
    Ok((value, parser.parse_name()?))
}

/// Parses an optional direction, and returns whether it descends. NULL is the least value.
pub(super) fn is_descending(parser: &mut Parser<'_>) -> bool {
    !parser.eat("asc") && parser.eat("desc")
}

/// Parses an optional `COLLATE` after a sort key. English sorts like the root locale `und`.
fn collated(parser: &mut Parser<'_>, key: Expr) -> SqlResult<Expr> {
    if !parser.eat("collate") {
        return Ok(key);
    }
    let (position, name) = (parser.position(), parser.parse_string()?);
    let (language, attribute) = name.split_once(':').unwrap_or((&name, "cs"));
    let (operand, name) = match (language, attribute) {
        ("binary" | "unicode", "cs") => (key, "C"),
        ("und" | "en" | "en_US" | "en_GB", "cs") => (key, "und-x-icu"),
        ("unicode" | "und" | "en" | "en_US" | "en_GB", "ci") => {
            (build_call("lower", vec![key], position), "und-x-icu")
        }
        _ => return Err(SqlError::unsupported(format_args!("the collation {name}")).at(position)),
    };
    let kind = ExprKind::Collate { operand: Box::new(operand), name: name.to_owned() };
    parser.push_down(2).map(|()| Expr { kind, position })
}

pub(super) fn order_by(parser: &mut Parser<'_>) -> SqlResult<Vec<OrderItem>> {
    if !parser.eat_clause("order", "by")? {
        return Ok(Vec::new());
    }
    parser.parse_list(|parser| {
        let expr = expr(parser).and_then(|key| collated(parser, key))?;
        let is_descending = is_descending(parser);
        let nulls_first =
            parser.eat_phrase("nulls first") || (!parser.eat_phrase("nulls last") && !is_descending);
        Ok(OrderItem { expr, is_descending, nulls_first })
    })
}
