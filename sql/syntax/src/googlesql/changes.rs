//! Parses `INSERT`, `UPDATE` and `DELETE` of GoogleSQL.

use sql_types::SqlResult;

use super::{
    alias, object_name,
    operators::expr,
    queries::{count, query, select_item},
};
use crate::{
    ast::{
        AssignedValue, Assignment, ColumnName, ConflictAction, ConflictTarget, Delete, Expr, ExprKind,
        Insert, OnConflict, QueryBody, SelectItem, Statement, Update,
    },
    grammar::build::build_query,
    parser::{Parser, invalid},
};

fn column(parser: &mut Parser<'_>) -> SqlResult<ColumnName> {
    Ok(ColumnName { position: parser.position(), name: parser.parse_name()? })
}

fn value(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    let position = parser.position();
    if parser.eat("default") { Ok(Expr { kind: ExprKind::Default, position }) } else { expr(parser) }
}

fn asserted_rows(parser: &mut Parser<'_>) -> SqlResult<Option<Expr>> {
    parser.eat("assert_rows_modified").then(|| count(parser)).transpose()
}

fn returning(parser: &mut Parser<'_>) -> SqlResult<Vec<SelectItem>> {
    if !parser.eat_clause("then", "return")? {
        return Ok(Vec::new());
    }
    parser.refuse("with action", "THEN RETURN WITH ACTION")?;
    parser.parse_list(select_item)
}

/// Returns the assignment with which `INSERT OR UPDATE` changes a column of a row that exists.
fn overwrite(column: &ColumnName) -> Assignment {
    let kind = ExprKind::Column(vec!["excluded".to_owned(), column.name.clone()]);
    Assignment {
        column: column.clone(),
        value: AssignedValue::Whole(Expr { kind, position: column.position }),
    }
}

pub(super) fn insert(parser: &mut Parser<'_>) -> SqlResult<Statement> {
    parser.skip(1);
    let has_mode = parser.eat("or")
        || parser.peek() == "ignore"
        || (parser.peek() == "update" && parser.peek_at(1) != "(");
    let updates =
        if has_mode { Some(parser.eat("update") || parser.expect("ignore").map(|()| false)?) } else { None };
    parser.eat("into");
    let (table, columns) = (object_name(parser)?, parser.parse_enclosed_list(column)?);
    let source = match parser.eat("values") {
        true => {
            build_query(QueryBody::Values(parser.parse_list(|parser| parser.parse_enclosed_list(value))?))
        }
        false => query(parser)?,
    };
    let on_conflict = match updates {
        Some(updates) => Some(OnConflict {
            target: Some(ConflictTarget::PrimaryKey),
            action: match updates {
                true => ConflictAction::Update {
                    assignments: columns.iter().map(overwrite).collect(),
                    filter: None,
                },
                false => ConflictAction::Nothing,
            },
        }),
        None => parser.eat_clause("on", "conflict")?.then(|| on_conflict(parser, &table.name)).transpose()?,
    };
    let (source, asserted_rows, returning) = (Some(source), asserted_rows(parser)?, returning(parser)?);
    Ok(Statement::Insert(Box::new(Insert {
        with: None,
        table,
        alias: None,
        columns,
        overriding: None,
        source,
        on_conflict,
        asserted_rows,
        returning,
    })))
}

/// Parses what follows `ON CONFLICT`.
fn on_conflict(parser: &mut Parser<'_>, table: &str) -> SqlResult<OnConflict> {
    let target = if parser.eat_clause("on", "unique constraint")? {
        Some(ConflictTarget::Constraint(parser.parse_name()?))
    } else if parser.peek() == "(" {
        let key = |ColumnName { name, position }| Expr { kind: ExprKind::Column(vec![name]), position };
        let keys = parser.parse_enclosed_list(|parser| column(parser).map(key))?;
        Some(ConflictTarget::Index { keys, predicate: None })
    } else {
        None
    };
    parser.expect("do")?;
    if parser.eat("nothing") {
        return Ok(OnConflict { target, action: ConflictAction::Nothing });
    } else if target.is_none() {
        return Err(invalid("ON CONFLICT DO UPDATE needs columns or a constraint", parser.position()));
    }
    let assignments = parser.expect("update").and_then(|()| assignments(parser, table))?;
    let filter = parser.eat("where").then(|| expr(parser)).transpose()?;
    Ok(OnConflict { target, action: ConflictAction::Update { assignments, filter } })
}

/// Parses `SET`. A column may follow the name by which the statement calls its table.
fn assignments(parser: &mut Parser<'_>, table: &str) -> SqlResult<Vec<Assignment>> {
    parser.expect("set")?;
    parser.parse_list(|parser| {
        let mut target = column(parser)?;
        if target.name.eq_ignore_ascii_case(table) && parser.eat(".") {
            target = column(parser)?;
        }
        Ok(Assignment {
            column: target,
            value: parser.expect("=").and_then(|()| value(parser)).map(AssignedValue::Whole)?,
        })
    })
}

/// Parses the `WHERE` clause that `UPDATE` and `DELETE` must have.
fn filter(parser: &mut Parser<'_>) -> SqlResult<Option<Expr>> {
    if parser.eat("where") {
        expr(parser).map(Some)
    } else {
        Err(invalid("the statement must have a WHERE clause", parser.position()))
    }
}

pub(super) fn update(parser: &mut Parser<'_>) -> SqlResult<Statement> {
    parser.skip(1);
    let (table, alias) = (object_name(parser)?, alias(parser)?);
    let assignments = assignments(parser, alias.as_ref().unwrap_or(&table.name))?;
    let (filter, asserted_rows, returning) = (filter(parser)?, asserted_rows(parser)?, returning(parser)?);
    Ok(Statement::Update(Box::new(Update {
        with: None,
        table,
        alias,
        assignments,
        from: Vec::new(),
        filter,
        asserted_rows,
        returning,
    })))
}

pub(super) fn delete(parser: &mut Parser<'_>) -> SqlResult<Statement> {
    parser.skip(1);
    parser.eat("from");
    let (table, alias) = (object_name(parser)?, alias(parser)?);
    let (filter, asserted_rows, returning) = (filter(parser)?, asserted_rows(parser)?, returning(parser)?);
    Ok(Statement::Delete(Box::new(Delete {
        with: None,
        table,
        alias,
        using: Vec::new(),
        filter,
        asserted_rows,
        returning,
    })))
}
