//! Spells the whole schema as the statements that create it in GoogleSQL, in the layout of Google's emulator.

use std::collections::BTreeSet;

use sql_functions::googlesql::type_name;
use sql_syntax::googlesql::quote_name;
use sql_types::{BaseType, SqlResult, count_steps};

use super::{
    definitions::action_names,
    spanner_definitions::{change_stream_text, option_texts},
};
use crate::{
    schema::{
        Column, ColumnDefault, DatabaseSchema, ForeignKey, ForeignKeyAction, Index, IndexKind, PUBLIC,
        Sequence, Table,
    },
    stored_expression::StoredExpression,
};

/// Returns the statements in an order in which they can run.
pub(crate) fn googlesql_definitions(schema: &DatabaseSchema) -> SqlResult<Vec<String>> {
    let namespaces = schema.namespaces.values().filter(|namespace| namespace.oid != PUBLIC);
    let database = quote_name(schema.spanner_id());
    let mut statements = Vec::from_iter(
        option_texts(schema).map(|option| format!("ALTER DATABASE {database} SET OPTIONS ({option})")),
    );
    statements.extend(namespaces.map(|namespace| format!("CREATE SCHEMA {}", quote_name(&namespace.name))));
    statements.extend(
        schema
            .sequences
            .values()
            .filter(|sequence| sequence.owner.is_none())
            .map(|sequence| sequence_text(schema, sequence)),
    );
    let mut later = Vec::new();
    for table in schema.tables.values().filter(|table| !table.is_view() && table.change_stream.is_none()) {
        count_steps(64 * table.columns.len())?;
        statements.push(table_text(schema, table)?);
        for index in table.indexes.iter().filter(|index| index.storage.is_some() && !index.is_managed) {
            statements.push(index_text(schema, table, index));
        }
        for key in table.foreign_keys.iter().filter(|key| key.parent > table.oid) {
            later.push(format!(
                "ALTER TABLE {} ADD {}",
                name_of(schema, table),
                foreign_key_text(schema, table, key)?
            ));
        }
    }
    statements.append(&mut later);
    for view in views_in_order(schema)? {
        let query = view.query.as_ref().map_or("", written);
        statements.push(format!(
            "CREATE VIEW {} SQL SECURITY {} AS {query}",
            name_of(schema, view),
            security_type(view)
        ));
    }
    let name = |table: &Table| name_of(schema, table);
    statements.extend(
        schema
            .tables
            .values()
            .filter_map(|table| change_stream_text(schema, table, &name, quote_name, "OPTIONS")),
    );
    Ok(statements)
}

/// Returns each view after those that it reads. `CREATE OR REPLACE` can let a view read a later one.
pub(super) fn views_in_order(schema: &DatabaseSchema) -> SqlResult<Vec<&Table>> {
    let (mut waiting, mut ordered) =
        (BTreeSet::from_iter(schema.views_with(|_| true).map(|view| view.oid)), Vec::new());
    while !waiting.is_empty() {
        count_steps(waiting.len())?;
        let is_ready = |oid: &&u32| {
            schema.tables[*oid]
                .query
                .iter()
                .flat_map(StoredExpression::objects)
                .all(|read| !waiting.contains(&read))
        };
        let Some(next) = waiting.iter().find(is_ready).or(waiting.first()).copied() else { break };
        waiting.remove(&next);
        ordered.push(&**schema.table(next)?);
    }
    Ok(ordered)
}

fn written(expression: &StoredExpression) -> &str {
    expression.written().unwrap_or_default()
}

pub(super) fn security_type(view: &Table) -> &'static str {
    if view.is_invoker { "INVOKER" } else { "DEFINER" }
}

/// Returns a type such as `ARRAY<STRING(10)>`.
pub(super) fn column_type(column: &Column) -> String {
    let mut text = type_name(column.sql_type.base.into());
    match column.modifier {
        _ if !matches!(column.sql_type.base, BaseType::Text | BaseType::Bytea) => {}
        ..0 => text += "(MAX)",
        length => text += &format!("({length})"),
    }
    if column.sql_type.is_array { format!("ARRAY<{text}>") } else { text }
}

pub(super) fn row_deletion_text(table: &Table) -> Option<String> {
    let policy = table.row_deletion?;
    Some(format!(
        "OLDER_THAN({}, INTERVAL {} DAY)",
        quote_name(&table.columns[policy.column].name),
        policy.days
    ))
}

pub(super) fn qualified(schema: &DatabaseSchema, namespace: u32, name: &str) -> String {
    if namespace == PUBLIC {
        quote_name(name)
    } else {
        format!("{}.{}", quote_name(schema.namespace_name(namespace)), quote_name(name))
    }
}

fn name_of(schema: &DatabaseSchema, table: &Table) -> String {
    qualified(schema, table.namespace, &table.name)
}

pub(super) fn column_list(table: &Table, positions: &[usize]) -> String {
    Vec::from_iter(positions.iter().map(|position| quote_name(&table.columns[*position].name))).join(", ")
}

fn key_list(table: &Table, index: &Index) -> String {
    let keys = index.positions().zip(&index.columns);
    Vec::from_iter(keys.map(|(position, key)| {
        column_list(table, &[position]) + if key.is_descending { " DESC" } else { "" }
    }))
    .join(", ")
}

fn sequence_text(schema: &DatabaseSchema, sequence: &Sequence) -> String {
    let mut options = vec!["sequence_kind = 'bit_reversed_positive'".to_owned()];
    options.extend(
        sequence.skipped.map(|[first, last]| format!("skip_range_min = {first},\n  skip_range_max = {last}")),
    );
    options.extend((sequence.start != 1).then(|| format!("start_with_counter = {}", sequence.start)));
    format!(
        "CREATE SEQUENCE {} OPTIONS (\n  {})",
        qualified(schema, sequence.namespace, &sequence.name),
        options.join(",\n  ")
    )
}

fn column_text(schema: &DatabaseSchema, column: &Column) -> String {
    let source = match &column.default {
        ColumnDefault::Expression(stored) => format!(" DEFAULT ({})", written(stored)),
        ColumnDefault::Generated(stored) => format!(" AS ({}) STORED", written(stored)),
        ColumnDefault::Identity { sequence, .. } if let Some(sequence) = schema.sequences.get(sequence) => {
            let skipped = sequence
                .skipped
                .map_or(String::new(), |[first, last]| format!(" SKIP RANGE {first}, {last}"));
            let start = if sequence.start == 1 {
                String::new()
            } else {
                format!(" START COUNTER WITH {}", sequence.start)
            };
            format!(" GENERATED BY DEFAULT AS IDENTITY (BIT_REVERSED_POSITIVE{skipped}{start})")
        }
        _ => String::new(),
    };
    let options =
        if column.is_commit_timestamp { " OPTIONS (\n    allow_commit_timestamp = true\n  )" } else { "" };
    format!(
        "{} {}{}{source}{}{options}",
        quote_name(&column.name),
        column_type(column),
        if column.is_not_null { " NOT NULL" } else { "" },
        if column.is_hidden { " HIDDEN" } else { "" }
    )
}

fn foreign_key_text(schema: &DatabaseSchema, table: &Table, key: &ForeignKey) -> SqlResult<String> {
    let parent = schema.table(key.parent)?;
    let (own, referenced) = (column_list(table, &key.columns), column_list(parent, &key.parent_columns));
    let action = if key.on_delete == ForeignKeyAction::Cascade { " ON DELETE CASCADE" } else { "" };
    Ok(format!(
        "CONSTRAINT {} FOREIGN KEY({own}) REFERENCES {}({referenced}){action}",
        quote_name(&key.name),
        name_of(schema, parent)
    ))
}

fn table_text(schema: &DatabaseSchema, table: &Table) -> SqlResult<String> {
    let mut lines = Vec::from_iter(table.live_columns().map(|(_, column)| column_text(schema, column)));
    let mut clauses =
        format!("PRIMARY KEY({})", table.primary_key().map(|key| key_list(table, key)).unwrap_or_default());
    for key in table.foreign_keys.iter().filter(|key| key.parent <= table.oid) {
        match key.is_interleave {
            true => {
                clauses += &format!(
                    ",\n  INTERLEAVE IN PARENT {} ON DELETE {}",
                    name_of(schema, schema.table(key.parent)?),
                    action_names(key.on_delete).1
                )
            }
            false => lines.push(foreign_key_text(schema, table, key)?),
        }
    }
    lines.extend(table.checks.iter().map(|check| {
        format!("CONSTRAINT {} CHECK({})", quote_name(&check.name), written(&check.expression))
    }));
    clauses.extend(row_deletion_text(table).map(|policy| format!(", ROW DELETION POLICY ({policy})")));
    let body = String::from_iter(lines.iter().map(|line| format!("  {line},\n")));
    Ok(format!("CREATE TABLE {} (\n{body}) {clauses}", name_of(schema, table)))
}

fn index_text(schema: &DatabaseSchema, table: &Table, index: &Index) -> String {
    let unique = if index.kind == IndexKind::Plain { "" } else { "UNIQUE " };
    let filtered = if index.predicate.is_some() { "NULL_FILTERED " } else { "" };
    let (name, keys) = (qualified(schema, table.namespace, &index.name), key_list(table, index));
    let mut text = format!("CREATE {unique}{filtered}INDEX {name} ON {}({keys})", name_of(schema, table));
    text.extend(
        (!index.included.is_empty()).then(|| format!(" STORING ({})", column_list(table, &index.included))),
    );
    text.extend(
        index
            .parent
            .and_then(|oid| schema.tables.get(&oid))
            .map(|parent| format!(", INTERLEAVE IN {}", name_of(schema, parent))),
    );
    text
}
