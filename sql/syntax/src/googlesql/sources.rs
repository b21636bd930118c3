//! Parses the `FROM` clause of GoogleSQL: tables, subqueries, arrays and joins.

use sql_types::{SqlError, SqlResult};

use super::{
    alias, name_of,
    operators::{enclosed_expr, expr},
    path,
    queries::{RowKind, enclosed_query},
};
use crate::{
    ast::{Expr, ExprKind, FromItem, Join, JoinCondition, JoinKind, Literal, QualifiedName, TableAlias},
    grammar::build::{build_literal, build_plain_call},
    parser::{Parser, invalid},
};

/// Parses all items of the clause. A comma is a cross join, and binds as tightly as any other join.
pub(super) fn from_clause(parser: &mut Parser<'_>) -> SqlResult<FromItem> {
    parser.nest(1, |parser| {
        let mut left = item(parser)?;
        while matches!(
            parser.peek(),
            "," | "join" | "inner" | "left" | "right" | "full" | "cross" | "hash" | "lookup"
        ) {
            parser.push_down(1)?;
            left = FromItem::Join(Box::new(join(parser, left)?));
        }
        Ok(left)
    })
}

fn join(parser: &mut Parser<'_>, left: FromItem) -> SqlResult<Join> {
    let (mut kind, mut is_cross) = (JoinKind::Inner, parser.eat(","));
    if !is_cross {
        is_cross = parser.eat("cross");
        kind = if is_cross { kind } else { parser.parse_join_kind() };
        parser.skip(usize::from(matches!(parser.peek(), "hash" | "lookup")));
        parser.expect("join")?;
    }
    let right = parser.nest(1, item)?;
    let may_be_array = matches!(
        &right,
        FromItem::Function { .. } | FromItem::Table { name: QualifiedName { schema: Some(_), .. }, .. }
    );
    let condition = if is_cross {
        JoinCondition::Cross
    } else if parser.eat("on") {
        JoinCondition::On(expr(parser)?)
    } else if parser.eat("using") {
        JoinCondition::Using(parser.parse_enclosed_list(Parser::parse_name)?)
    } else if may_be_array {
        JoinCondition::Cross
    } else {
        return Err(invalid("the join needs ON or USING", parser.position()));
    };
    Ok(Join { kind, left, right, condition })
}

pub(super) fn table_alias(name: String, position: usize) -> TableAlias {
    TableAlias { name, columns: Vec::new(), types: Vec::new(), position }
}

fn item(parser: &mut Parser<'_>) -> SqlResult<FromItem> {
    let position = parser.position();
    let item = if parser.is_at_enclosed_query() {
        let (query, kind) = enclosed_query(parser)?;
        if kind == RowKind::Value {
            return Err(SqlError::unsupported("SELECT AS VALUE in FROM").at(position));
        }
        FromItem::Subquery {
            query,
            alias: table_alias(alias(parser)?.unwrap_or_default(), position),
            is_lateral: false,
        }
    } else if parser.eat("(") {
        let joined = from_clause(parser)?;
        if matches!(joined, FromItem::Join(_)) {
            parser.expect(")").map(|()| joined)?
        } else {
            return Err(parser.syntax_error());
        }
    } else if parser.eat("unnest") {
        let (array, name) = (enclosed_expr(parser)?, alias(parser)?);
        unnest(parser, array, name.unwrap_or_default(), position)?
    } else {
        named_item(parser, position)?
    };
    parser.refuse("tablesample", "TABLESAMPLE").map(|()| item)
}

/// Parses a table, or the path of an array. Only the binder can tell what a path of two names is.
fn named_item(parser: &mut Parser<'_>, position: usize) -> SqlResult<FromItem> {
    let parts = path(parser)?;
    if let [name] = &parts[..]
        && name.to_ascii_lowercase().starts_with("read_")
        && parser.peek() == "("
    {
        let call = build_plain_call(
            QualifiedName::new(None, name.to_ascii_lowercase(), position),
            stream_arguments(parser)?,
        );
        return Ok(FromItem::Function { call, alias: None, with_ordinality: false });
    }
    parser.refuse("(", "a function in FROM")?;
    let forced_index = parser.forced_index().map(Box::from);
    let name = alias(parser)?;
    if parts.len() > 2 || parser.is_at("with offset") {
        let name = name.or_else(|| parts.last().cloned()).unwrap_or_default();
        return unnest(parser, Expr { kind: ExprKind::Column(parts), position }, name, position);
    }
    Ok(FromItem::Table {
        name: name_of(parts, position)?,
        alias: name.map(|name| table_alias(name, position)),
        forced_index,
    })
}

/// Parses the arguments of the function that reads a change stream, which may have names. Those that are left out become NULL.
fn stream_arguments(parser: &mut Parser<'_>) -> SqlResult<Vec<Expr>> {
    const NAMES: [&str; 5] =
        ["start_timestamp", "end_timestamp", "partition_token", "heartbeat_milliseconds", "read_options"];
    let (mut arguments, mut next) = (vec![build_literal(Literal::Null, parser.position()); NAMES.len()], 0);
    parser.parse_enclosed_list(|parser| {
        if parser.peek_at(1) == "=>" {
            next =
                NAMES.iter().position(|name| *name == parser.peek()).ok_or_else(|| parser.syntax_error())?;
            parser.skip(2);
        }
        *arguments.get_mut(next).ok_or_else(|| parser.syntax_error())? = expr(parser)?;
        next += 1;
        Ok(())
    })?;
    Ok(arguments)
}

/// Parses an optional `WITH OFFSET`, whose name becomes the only column of the alias.
fn unnest(parser: &mut Parser<'_>, array: Expr, name: String, position: usize) -> SqlResult<FromItem> {
    let offset = parser.eat_clause("with", "offset")?.then(|| alias(parser)).transpose()?;
    Ok(unnest_item(array, name, offset.map(|name| name.unwrap_or_else(|| "offset".to_owned())), position))
}

/// Builds `UNNEST(array) AS name WITH OFFSET offset`.
pub(super) fn unnest_item(array: Expr, name: String, offset: Option<String>, position: usize) -> FromItem {
    FromItem::Function {
        with_ordinality: offset.is_some(),
        call: build_plain_call(QualifiedName::new(None, "unnest".to_owned(), position), vec![array]),
        alias: Some(TableAlias { columns: offset.into_iter().collect(), ..table_alias(name, position) }),
    }
}
