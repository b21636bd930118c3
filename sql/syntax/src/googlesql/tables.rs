//! Parses `CREATE TABLE` and `ALTER TABLE` of GoogleSQL.

use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    build,
    data_types::column_type,
    definitions::{key_columns, new_name, new_object_name, options},
    object_name,
    operators::expr,
};
use crate::{
    ast::{
        AlterTableAction, COMMIT_TIMESTAMP_TYPE, ColumnDefinition, CreateTable, DefaultClause, Expr,
        ForeignKeyClause, GoogleSqlExpr, QualifiedName, ReferentialAction, RelationKind, RowDeletion,
        SchemaStatement, SequenceOptions, TableConstraint, TableConstraintKind,
    },
    grammar::row_id_column,
    parser::{Parser, invalid},
};

/// Parses an expression in parentheses, and keeps its text.
fn written(parser: &mut Parser<'_>) -> SqlResult<Expr> {
    parser.expect("(")?;
    let (start, expr) = (parser.position(), parser.nest(1, expr)?);
    let text = parser.text_since(start);
    parser.expect(")").map(|()| build(GoogleSqlExpr::Written { text, expr }, start))
}

fn unnamed(kind: TableConstraintKind, position: usize) -> TableConstraint {
    TableConstraint { name: None, kind, deferral: None, is_not_valid: false, position }
}

pub(super) fn create_table(parser: &mut Parser<'_>) -> SqlResult<SchemaStatement> {
    parser.skip(1);
    let (if_not_exists, name) = (parser.parse_if_not_exists()?, new_object_name(parser)?);
    let (mut columns, mut constraints, mut key) = (Vec::new(), Vec::new(), None);
    parser.expect("(")?;
    while !parser.eat(")") {
        parser.refuse("synonym (", "a synonym")?;
        if is_at_constraint(parser) {
            constraints.push(constraint(parser)?);
        } else if key.is_none() && parser.eat_phrase("primary key") {
            key = Some(key_columns(parser)?);
        } else {
            columns.push(column(parser)?);
            if key.is_none() && parser.eat_clause("primary", "key")? {
                key = columns.last().map(|last| vec![(last.name.clone(), false)]);
            }
        }
        if parser.peek() != ")" {
            parser.expect(",")?;
        }
    }
    let key = match key {
        Some(key) => key,
        None if parser.eat_clause("primary", "key")? => key_columns(parser)?,
        None => {
            let column = row_id_column(name.position);
            let key = vec![(column.name.clone(), false)];
            columns.push(column);
            key
        }
    };
    let (columns_of_key, descending) = key.into_iter().unzip();
    constraints.push(unnamed(
        TableConstraintKind::OrderedKey { columns: columns_of_key, descending },
        name.position,
    ));
    if parser.eat_phrase(", interleave in") {
        let kind = TableConstraintKind::ForeignKey(parser.parse_parent(object_name)?);
        constraints.push(unnamed(kind, name.position));
    }
    parser.refuse(", options", "an option of a table")?;
    let row_deletion = parser.eat(",").then(|| row_deletion(parser)).transpose()?;
    Ok(SchemaStatement::CreateTable(CreateTable {
        name,
        if_not_exists,
        columns,
        constraints,
        models: Vec::new(),
        partition_key: None,
        on_commit: None,
        row_deletion,
    }))
}

fn row_deletion(parser: &mut Parser<'_>) -> SqlResult<RowDeletion> {
    parser.expect_phrase("row deletion policy ( older_than (")?;
    let column = parser.parse_name()?;
    parser.expect_phrase(", interval")?;
    let days = parser.parse_small_integer()? as u32;
    parser.expect_phrase("day ) )").map(|()| RowDeletion { column, days })
}

fn is_at_constraint(parser: &Parser<'_>) -> bool {
    let after_name = if parser.peek() == "constraint" { 2 } else { 0 };
    matches!(
        (parser.peek_at(after_name), parser.peek_at(after_name + 1)),
        ("check", "(") | ("foreign", "key")
    )
}

fn constraint(parser: &mut Parser<'_>) -> SqlResult<TableConstraint> {
    let position = parser.position();
    let name = parser.eat("constraint").then(|| new_name(parser)).transpose()?;
    if parser.eat("check") {
        return Ok(TableConstraint {
            name,
            ..unnamed(TableConstraintKind::Check(written(parser)?), position)
        });
    }
    parser.expect_phrase("foreign key")?;
    let columns = parser.parse_enclosed_list(Parser::parse_name)?;
    parser.expect("references")?;
    let (table, referenced_columns) = (object_name(parser)?, parser.parse_enclosed_list(Parser::parse_name)?);
    let (on_delete, on_update) = (parser.parse_on_delete()?, ReferentialAction::NoAction);
    parser.refuse("not enforced", "NOT ENFORCED")?;
    parser.eat("enforced");
    let key =
        ForeignKeyClause { columns, table, referenced_columns, on_delete, on_update, is_interleave: false };
    Ok(TableConstraint { name, ..unnamed(TableConstraintKind::ForeignKey(key), position) })
}

fn default_clause(parser: &mut Parser<'_>, is_not_null: bool) -> SqlResult<Option<DefaultClause>> {
    let mut options = Box::new(SequenceOptions { is_bit_reversed: true, ..SequenceOptions::default() });
    Ok(Some(if parser.eat("default") {
        DefaultClause::Expression(written(parser)?)
    } else if parser.eat("as") {
        let (expr, is_stored) = (written(parser)?, parser.eat("stored"));
        if is_not_null && !is_stored {
            return Err(invalid("a generated column that is NOT NULL must be STORED", expr.position));
        }
        DefaultClause::Generated(expr)
    } else if parser.eat("auto_increment") || parser.eat_clause("generated", "by default as identity")? {
        if parser.eat("(") {
            while parser.parse_spanner_sequence_option(&mut options)? {}
            parser.expect(")")?;
        }
        DefaultClause::Identity { is_always: false, options }
    } else {
        return Ok(None);
    }))
}

/// Parses the options of a column, and returns whether it may get commit timestamps.
fn allows_commit_timestamp(parser: &mut Parser<'_>) -> SqlResult<bool> {
    let mut is_allowed = false;
    options(parser, |parser, name| match (name, parser.peek()) {
        ("allow_commit_timestamp", "true" | "false" | "null") => {
            is_allowed = parser.advance() == "true";
            Ok(())
        }
        ("locality_group", _) => Err(parser.unsupported("a locality group")),
        _ => Err(parser.syntax_error()),
    })?;
    Ok(is_allowed)
}

fn column(parser: &mut Parser<'_>) -> SqlResult<ColumnDefinition> {
    let (name, mut type_name) = (new_name(parser)?, column_type(parser)?);
    let is_not_null = parser.eat_clause("not", "null")?;
    let default = default_clause(parser, is_not_null)?;
    let is_hidden = parser.eat("hidden");
    parser.refuse_any("a column with ", &["placement key", "on update"])?;
    if parser.eat("options") && allows_commit_timestamp(parser)? {
        if type_name.name != SqlType::TIMESTAMPTZ.name() || type_name.is_array {
            let message = format!("column \"{name}\" must be a TIMESTAMP to allow commit timestamps");
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
        }
        COMMIT_TIMESTAMP_TYPE.clone_into(&mut type_name.name);
    }
    Ok(ColumnDefinition { name, type_name, collation: None, is_not_null, is_hidden, default })
}

/// Parses the new name of a table.
pub(super) fn rename(parser: &mut Parser<'_>, name: QualifiedName) -> SqlResult<SchemaStatement> {
    let new = new_object_name(parser)?;
    parser.refuse(",", "a synonym, or several renamed tables")?;
    if new.schema != name.schema {
        return Err(invalid("a table cannot move to another schema", new.position));
    }
    Ok(SchemaStatement::Rename { kind: RelationKind::Table, name, if_exists: false, new_name: new.name })
}

pub(super) fn alter_table(parser: &mut Parser<'_>) -> SqlResult<SchemaStatement> {
    parser.skip(1);
    let name = object_name(parser)?;
    parser
        .refuse_any("ALTER TABLE with ", &["add synonym", "drop synonym", "set interleave", "set options"])?;
    let actions = match (parser.advance(), parser.peek()) {
        ("rename", _) => return parser.expect("to").and_then(|()| rename(parser, name)),
        ("alter", _) => alter_column(parser)?,
        (verb, _) => vec![table_action(parser, verb)?],
    };
    Ok(SchemaStatement::AlterTable { kind: RelationKind::Table, name, if_exists: false, actions })
}

fn table_action(parser: &mut Parser<'_>, verb: &str) -> SqlResult<AlterTableAction> {
    Ok(match verb {
        "add" | "replace" if parser.is_at("row deletion") => AlterTableAction::SetRowDeletion {
            policy: Some(row_deletion(parser)?),
            has_one: verb == "replace",
        },
        "drop" if parser.eat_phrase("row deletion policy") => {
            AlterTableAction::SetRowDeletion { policy: None, has_one: true }
        }
        "add" if is_at_constraint(parser) => AlterTableAction::AddConstraint(constraint(parser)?),
        "add" => {
            parser.eat("column");
            AlterTableAction::AddColumn {
                if_not_exists: parser.parse_if_not_exists()?,
                column: column(parser)?,
                constraints: Vec::new(),
            }
        }
        "drop" if parser.eat("constraint") => AlterTableAction::DropConstraint {
            if_exists: parser.eat_phrase("if exists"),
            name: parser.parse_name()?,
            cascade: false,
        },
        "drop" => {
            parser.eat("column");
            AlterTableAction::DropColumn { if_exists: false, name: parser.parse_name()?, cascade: false }
        }
        "set" if parser.is_at("on delete") => AlterTableAction::SetParentAction(parser.parse_on_delete()?),
        _ => return Err(parser.syntax_error()),
    })
}

fn alter_column(parser: &mut Parser<'_>) -> SqlResult<Vec<AlterTableAction>> {
    parser.eat("column");
    let column = parser.parse_name()?;
    parser.refuse("alter identity", "ALTER IDENTITY")?;
    if parser.eat_phrase("set options") {
        return Ok(vec![AlterTableAction::AllowCommitTimestamp {
            column,
            is_allowed: allows_commit_timestamp(parser)?,
        }]);
    } else if parser.eat_phrase("set default") {
        return Ok(vec![AlterTableAction::SetDefault { column, default: Some(written(parser)?) }]);
    } else if parser.eat_clause("drop", "default")? {
        return Ok(vec![AlterTableAction::SetDefault { column, default: None }]);
    }
    let (type_name, is_not_null) = (column_type(parser)?, parser.eat_clause("not", "null")?);
    parser.refuse_any("ALTER COLUMN with ", &["as", "generated"])?;
    let default = parser.eat("default").then(|| written(parser)).transpose()?;
    Ok(vec![
        AlterTableAction::SetType { column: column.clone(), type_name, collation: None, using: None },
        AlterTableAction::SetNotNull { column: column.clone(), is_not_null },
        AlterTableAction::SetDefault { column, default },
    ])
}
