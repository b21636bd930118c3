//! Parses the statements of GoogleSQL that change the schema, except for the definitions of tables.

use sql_types::{SqlError, SqlResult};

use super::{
    build, list_until, object_name, parse_expression,
    queries::{is_descending, query},
    quote_name, tables,
};
use crate::{
    ast::{
        CreateIndex, CreateView, Expr, ExprKind, GoogleSqlExpr, IndexedColumn, QualifiedName,
        SchemaStatement, SequenceOptions,
    },
    googlesql_lexer::{MAX_NAME_BYTES, is_word},
    grammar::NO_SKIP_RANGE,
    parser::{Parser, invalid},
};

/// Lists the kinds of objects that are not supported.
#[rustfmt::skip]
const MISSING_OBJECTS: &[&str] = &[
    "database", "function", "locality group", "model", "placement", "property graph", "proto bundle",
    "queue", "role", "search index", "statistics", "vector index",
];

pub(super) fn statement(parser: &mut Parser<'_>) -> SqlResult<SchemaStatement> {
    let verb = parser.advance();
    let may_replace = verb == "create" && parser.eat_clause("or", "replace")?;
    match (verb, parser.peek()) {
        ("create", "view") => create_view(parser, may_replace),
        _ if may_replace => Err(unknown_object(parser, verb)),
        ("create", "table") => tables::create_table(parser),
        ("create", "unique" | "null_filtered" | "index") => create_index(parser),
        ("create", "sequence") => create_sequence(parser),
        ("create", "schema") => {
            parser.skip(1);
            Ok(SchemaStatement::CreateSchema {
                if_not_exists: parser.parse_if_not_exists()?,
                name: Some(new_name(parser)?),
                owner: None,
            })
        }
        ("alter", "table") => tables::alter_table(parser),
        ("alter", "index") => {
            parser.skip(1);
            let (index, is_stored) =
                (object_name(parser)?, parser.eat("add") || parser.expect("drop").map(|()| false)?);
            Ok(SchemaStatement::SetStoredColumn {
                index,
                is_stored,
                column: parser.expect_phrase("stored column").and_then(|()| parser.parse_name())?,
            })
        }
        ("alter", "sequence") => alter_sequence(parser),
        ("rename", "table") => {
            parser.skip(1);
            let name = object_name(parser)?;
            parser.expect("to").and_then(|()| tables::rename(parser, name))
        }
        ("drop", _) => drop_object(parser),
        _ => Err(unknown_object(parser, verb)),
    }
}

fn unknown_object(parser: &Parser<'_>, verb: &str) -> SqlError {
    let prefix = format!("{} ", verb.to_ascii_uppercase());
    parser.refuse_any(&prefix, MISSING_OBJECTS).err().unwrap_or_else(|| parser.syntax_error())
}

fn check_name(name: &str, position: usize) -> SqlResult<()> {
    if is_word(name) && !name.starts_with('_') && name.len() <= MAX_NAME_BYTES {
        return Ok(());
    }
    Err(invalid(
        format!(
            "a name needs 1 to {MAX_NAME_BYTES} letters, digits or underscores, and must begin with a letter"
        ),
        position,
    ))
}

/// Parses the name of a new schema, column or constraint.
pub(super) fn new_name(parser: &mut Parser<'_>) -> SqlResult<String> {
    let (position, name) = (parser.position(), parser.parse_name()?);
    check_name(&name, position).map(|()| name)
}

pub(super) fn new_object_name(parser: &mut Parser<'_>) -> SqlResult<QualifiedName> {
    object_name(parser).and_then(|name| check_name(&name.name, name.position).map(|()| name))
}

/// Parses the columns of a primary key or an index, with their parentheses.
pub(super) fn key_columns(parser: &mut Parser<'_>) -> SqlResult<Vec<(String, bool)>> {
    parser.expect("(")?;
    list_until(parser, ")", |parser| Ok((parser.parse_name()?, is_descending(parser))))
}

/// Parses `(name = value, ..)` after `OPTIONS`. `option` parses the value of a name in lower case.
pub(super) fn options<'a>(
    parser: &mut Parser<'a>,
    mut option: impl FnMut(&mut Parser<'a>, &str) -> SqlResult<()>,
) -> SqlResult<()> {
    parser.expect("(")?;
    let entry = |parser: &mut Parser<'a>| {
        let name = parser.parse_name()?.to_ascii_lowercase();
        parser.expect("=").and_then(|()| option(parser, &name))
    };
    list_until(parser, ")", entry).map(drop)
}

fn create_index(parser: &mut Parser<'_>) -> SqlResult<SchemaStatement> {
    let (is_unique, is_null_filtered) = (parser.eat("unique"), parser.eat("null_filtered"));
    parser.expect("index")?;
    let (if_not_exists, name) = (parser.parse_if_not_exists()?, new_object_name(parser)?);
    parser.expect("on")?;
    let (table, position, keys) = (object_name(parser)?, parser.position(), key_columns(parser)?);
    if keys.is_empty()
        || name.schema.as_ref().map(|name| name.to_lowercase())
            != table.schema.as_ref().map(|name| name.to_lowercase())
    {
        return Err(invalid(
            "an index needs a column, and must be in the schema of its table",
            name.position,
        ));
    }
    let included =
        if parser.eat("storing") { parser.parse_enclosed_list(Parser::parse_name)? } else { Vec::new() };
    parser.refuse_any("an index with ", &["where", "options"])?;
    parser.eat(",");
    let parent = parser.eat_clause("interleave", "in")?.then(|| object_name(parser)).transpose()?;
    let text = Vec::from_iter(keys.iter().map(|(name, _)| format!("{} IS NOT NULL", quote_name(name))))
        .join(" AND ");
    let predicate = is_null_filtered.then(|| parse_expression(&text)).transpose()?;
    let column = |(name, is_descending): (String, bool)| IndexedColumn {
        value: Expr { kind: ExprKind::Column(vec![name]), position },
        operator_class: None,
        is_descending,
        nulls_first: !is_descending,
    };
    Ok(SchemaStatement::CreateIndex(CreateIndex {
        name: Some(name.name),
        table,
        is_unique,
        nulls_are_equal: true,
        is_concurrent: false,
        method: None,
        if_not_exists,
        columns: keys.into_iter().map(column).collect(),
        included,
        predicate: predicate.map(|expr| Box::new(build(GoogleSqlExpr::Written { text, expr }, position))),
        parent,
    }))
}

fn create_view(parser: &mut Parser<'_>, may_replace: bool) -> SqlResult<SchemaStatement> {
    parser.skip(1);
    let name = new_object_name(parser)?;
    parser.expect_phrase("sql security")?;
    let is_invoker = parser.eat("invoker") || parser.expect("definer").map(|()| false)?;
    parser.expect("as")?;
    let (start, query) = (parser.position(), query(parser)?);
    let text = Some(parser.text_since(start));
    Ok(SchemaStatement::CreateView(CreateView {
        name,
        may_replace,
        columns: Vec::new(),
        query,
        is_invoker,
        is_barrier: false,
        text,
    }))
}

/// Parses `OPTIONS (..)` of a sequence, if that is next.
fn sequence_options(parser: &mut Parser<'_>, sequence: &mut SequenceOptions) -> SqlResult<()> {
    if !parser.eat("options") {
        return Ok(());
    }
    options(parser, |parser, name| {
        match name {
            "start_with_counter" if parser.eat("null") => {}
            "skip_range_min" | "skip_range_max" if parser.eat("null") => sequence.skipped = NO_SKIP_RANGE,
            "start_with_counter" => sequence.start = Some(parser.parse_counter()?),
            "skip_range_min" => sequence.skipped[0] = Some(parser.parse_counter()?),
            "skip_range_max" => sequence.skipped[1] = Some(parser.parse_counter()?),
            "sequence_kind" if parser.is_string_at(0) && parser.peek().contains("bit_reversed_positive") => {
                sequence.is_bit_reversed = parser.parse_string()? == "bit_reversed_positive";
            }
            _ => return Err(parser.syntax_error()),
        }
        Ok(())
    })
}

fn create_sequence(parser: &mut Parser<'_>) -> SqlResult<SchemaStatement> {
    parser.skip(1);
    let (if_not_exists, name, mut options) =
        (parser.parse_if_not_exists()?, new_object_name(parser)?, SequenceOptions::default());
    while parser.parse_spanner_sequence_option(&mut options)? {}
    sequence_options(parser, &mut options)?;
    Ok(SchemaStatement::CreateSequence { name, if_not_exists, options })
}

fn alter_sequence(parser: &mut Parser<'_>) -> SqlResult<SchemaStatement> {
    parser.skip(1);
    let (if_exists, name, mut options) =
        (parser.eat_phrase("if exists"), object_name(parser)?, SequenceOptions::default());
    if parser.is_at("set options") && parser.eat("set") {
        sequence_options(parser, &mut options)?;
        options.restart = options.start.map(Some);
    } else if !parser.parse_spanner_sequence_option(&mut options)? {
        return Err(parser.syntax_error());
    }
    Ok(SchemaStatement::AlterSequence { name, if_exists, options })
}

fn drop_object(parser: &mut Parser<'_>) -> SqlResult<SchemaStatement> {
    if parser.eat("schema") {
        return Ok(SchemaStatement::DropSchema {
            if_exists: parser.eat_phrase("if exists"),
            names: vec![parser.parse_name()?],
            cascade: false,
        });
    }
    let kind = parser.parse_relation_kind().ok_or_else(|| unknown_object(parser, "drop"))?;
    Ok(SchemaStatement::Drop {
        kind,
        is_concurrent: false,
        if_exists: parser.eat_phrase("if exists"),
        names: vec![object_name(parser)?],
        cascade: false,
    })
}
