//! Spells the whole schema as the statements that create it in Spanner's dialect of PostgreSQL.

use std::collections::{BTreeMap, BTreeSet};

use sql_syntax::ast::COMMIT_TIMESTAMP_TYPE;
use sql_types::{SqlResult, SqlType, count_steps, quote_identifier, quote_literal};

use super::{
    definitions::{
        Constraint, Rule, action_names, column_list, constraint_text, constraints, default_text,
        index_text_on,
    },
    googlesql_definitions::{security_type, views_in_order},
    session_state::SessionState,
};
use crate::schema::{Column, ColumnDefault, DatabaseSchema, ForeignKeyAction, PUBLIC, Sequence, Table};

/// Returns the statements in an order in which they can run.
pub(crate) fn spanner_definitions(state: &SessionState) -> SqlResult<Vec<String>> {
    let (schema, names) = (&state.schema, state.names());
    let namespaces = schema.namespaces.values().filter(|namespace| namespace.oid != PUBLIC);
    let database = quote_identifier(schema.spanner_id());
    let mut statements = Vec::from_iter(
        option_texts(schema).map(|option| format!("ALTER DATABASE {database} SET spanner.{option}")),
    );
    statements
        .extend(namespaces.map(|namespace| format!("CREATE SCHEMA {}", quote_identifier(&namespace.name))));
    statements.extend(
        schema.types.values().filter(|found| matches!(found.kind, crate::schema::TypeKind::Enum(_))).map(
            |found| {
                let labels = Vec::from_iter(found.labels().iter().map(|label| quote_literal(&label.text)));
                format!(
                    "CREATE TYPE {} AS ENUM ({})",
                    names.shortest(found.namespace, &found.name),
                    labels.join(", ")
                )
            },
        ),
    );
    let columns = schema.tables.values().flat_map(|table| &table.columns);
    let identities = BTreeSet::from_iter(columns.filter_map(|column| match column.default {
        ColumnDefault::Identity { sequence, .. } => Some(sequence),
        _ => None,
    }));
    statements.extend(schema.sequences.values().filter(|sequence| !identities.contains(&sequence.oid)).map(
        |sequence| {
            format!(
                "CREATE SEQUENCE {} {}",
                names.shortest(sequence.namespace, &sequence.name),
                sequence_options(sequence)
            )
        },
    ));
    // A foreign key to a later table, or to a secondary index, can only be added afterwards.
    let comes_later = |constraint: &Constraint<'_>| {
        matches!(constraint.rule, Rule::ForeignKey(key) if key.parent > constraint.table.oid
            || schema.tables.get(&key.parent).and_then(|parent| parent.index(key.parent_index)).is_some_and(|index| !index.is_constraint()))
    };
    let (later, at_once): (Vec<_>, Vec<_>) = constraints(names).partition(comes_later);
    let mut by_table = BTreeMap::<u32, Vec<_>>::new();
    at_once
        .into_iter()
        .for_each(|constraint| by_table.entry(constraint.table.oid).or_default().push(constraint));
    for table in schema.tables.values().filter(|table| !table.is_view() && table.change_stream.is_none()) {
        count_steps(64 * table.columns.len())?;
        statements.push(table_text(state, table, &by_table.remove(&table.oid).unwrap_or_default()));
        let name = names.shortest(table.namespace, &table.name);
        let indexes = table.indexes.iter().filter(|index| !index.is_constraint() && !index.is_building);
        statements.extend(indexes.map(|index| index_text_on(state, table, index, true, &name)));
    }
    statements.extend(later.into_iter().map(|constraint| {
        let table = names.shortest(constraint.table.namespace, &constraint.table.name);
        format!("ALTER TABLE {table} ADD {}", named_constraint(state, constraint))
    }));
    for (view, query) in
        views_in_order(schema)?.into_iter().filter_map(|view| Some((view, view.query.as_ref()?)))
    {
        let (name, query) =
            (names.shortest(view.namespace, &view.name), state.expression_text(view, query, true));
        statements.push(format!(
            "CREATE VIEW {name} SQL SECURITY {} AS {}",
            security_type(view),
            query.trim().trim_end_matches(';')
        ));
    }
    let name = |table: &Table| names.shortest(table.namespace, &table.name);
    statements.extend(
        schema
            .tables
            .values()
            .filter_map(|table| change_stream_text(schema, table, &name, quote_identifier, "WITH")),
    );
    Ok(statements)
}

/// Spells each option of the database as `name = value`.
pub(super) fn option_texts(schema: &DatabaseSchema) -> impl Iterator<Item = String> {
    schema.database_options().map(|(name, sql_type, value)| match sql_type {
        SqlType::TEXT => format!("{name} = '{value}'"),
        _ => format!("{name} = {value}"),
    })
}

/// Spells the change stream whose records a table has, in the dialect of `name_of`, `quote` and `options_word`.
pub(super) fn change_stream_text(
    schema: &DatabaseSchema,
    records: &Table,
    name_of: &dyn Fn(&Table) -> String,
    quote: fn(&str) -> String,
    options_word: &str,
) -> Option<String> {
    let (stream, mut text) =
        (records.change_stream.as_ref()?, format!("CREATE CHANGE STREAM {}", name_of(records)));
    let watched = |(oid, columns): (&u32, &Option<Vec<usize>>)| {
        let table = schema.tables.get(oid)?;
        let list = |positions: &Vec<usize>| {
            format!(
                "({})",
                Vec::from_iter(positions.iter().map(|at| quote(&table.columns[*at].name))).join(", ")
            )
        };
        Some(name_of(table) + &columns.as_ref().map(list).unwrap_or_default())
    };
    let tables = stream
        .tables
        .as_ref()
        .map_or("ALL".to_owned(), |tables| Vec::from_iter(tables.iter().filter_map(watched)).join(", "));
    text.extend((!tables.is_empty()).then(|| format!(" FOR {tables}")));
    let option = |(name, value): (&String, &String)| {
        if name.starts_with("exclude_") { format!("{name} = {value}") } else { format!("{name} = '{value}'") }
    };
    let options = Vec::from_iter(stream.options.iter().map(option)).join(", ");
    text.extend((!options.is_empty()).then(|| format!(" {options_word} ( {options} )")));
    Some(text)
}

fn sequence_options(sequence: &Sequence) -> String {
    let Sequence { increment, min, max, start, cycles, .. } = sequence;
    let skipped =
        sequence.skipped.map_or(String::new(), |[first, last]| format!(" SKIP RANGE {first} {last}"));
    if sequence.is_bit_reversed {
        return format!("BIT_REVERSED_POSITIVE{skipped} START COUNTER WITH {start}");
    }
    // Spanner refuses these three options, so only a sequence that a client of PostgreSQL has made shows them.
    let is_usual = (*increment, *min, *max) == (1, 1, i64::MAX);
    let limits = if is_usual {
        String::new()
    } else {
        format!("INCREMENT BY {increment} MINVALUE {min} MAXVALUE {max} ")
    };
    format!("{limits}START WITH {start}{}{skipped}", if *cycles { " CYCLE" } else { "" })
}

fn named_constraint(state: &SessionState, constraint: Constraint<'_>) -> String {
    format!("CONSTRAINT {} {}", quote_identifier(constraint.name), constraint_text(state, constraint, true))
}

fn table_text(state: &SessionState, table: &Table, constraints: &[Constraint<'_>]) -> String {
    let (names, mut parent_clause) = (state.names(), String::new());
    let mut lines = Vec::from_iter(table.live_columns().map(|(_, column)| column_text(state, table, column)));
    for constraint in constraints {
        match constraint.rule {
            Rule::PrimaryKey(_) => {
                lines.push(format!("PRIMARY KEY({})", column_list(table, &constraint.rule.positions())))
            }
            Rule::ForeignKey(key) if key.is_interleave => {
                let parent = state
                    .schema
                    .tables
                    .get(&key.parent)
                    .map(|parent| names.shortest(parent.namespace, &parent.name));
                parent_clause = format!(" INTERLEAVE IN PARENT {}", parent.unwrap_or_default());
                if key.on_delete != ForeignKeyAction::NoAction {
                    parent_clause += &format!(" ON DELETE {}", action_names(key.on_delete).1);
                }
            }
            _ => lines.push(named_constraint(state, *constraint)),
        }
    }
    parent_clause.extend(ttl_text(table).map(|policy| format!(" TTL {policy}")));
    format!(
        "CREATE TABLE {} (\n  {}\n){parent_clause}",
        names.shortest(table.namespace, &table.name),
        lines.join(",\n  ")
    )
}

/// Spells the row deletion policy of a table.
pub(super) fn ttl_text(table: &Table) -> Option<String> {
    let policy = table.row_deletion?;
    Some(format!(
        "INTERVAL '{} DAYS' ON {}",
        policy.days,
        quote_identifier(&table.columns[policy.column].name)
    ))
}

pub(super) fn type_text(state: &SessionState, column: &Column) -> String {
    match column.is_commit_timestamp {
        true => COMMIT_TIMESTAMP_TYPE.to_owned(),
        false => state.names().type_name(column.sql_type, column.modifier),
    }
}

fn column_text(state: &SessionState, table: &Table, column: &Column) -> String {
    let type_name = type_text(state, column);
    let collation = column
        .collation
        .as_ref()
        .map_or(String::new(), |name| format!(" COLLATE {}", quote_identifier(name)));
    let default = match (&column.default, default_text(state, table, column)) {
        (ColumnDefault::Identity { sequence, is_always }, _) => {
            let options = state.schema.sequences.get(sequence).map(|sequence| sequence_options(sequence));
            format!(
                " GENERATED {} AS IDENTITY ({})",
                if *is_always { "ALWAYS" } else { "BY DEFAULT" },
                options.unwrap_or_default()
            )
        }
        (ColumnDefault::Generated(_), Some(text)) => format!(" GENERATED ALWAYS AS ({text}) STORED"),
        (_, text) => text.map_or(String::new(), |text| format!(" DEFAULT {text}")),
    };
    format!(
        "{} {type_name}{collation}{default}{}{}",
        quote_identifier(&column.name),
        if column.is_not_null { " NOT NULL" } else { "" },
        if column.is_hidden { " HIDDEN" } else { "" }
    )
}
