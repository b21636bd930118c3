//! Computes Spanner's information schema in both dialects. Its views describe what users have defined, and not themselves.

use sql_syntax::{ast::COMMIT_TIMESTAMP_TYPE, googlesql::quote_name};
use sql_types::{BaseType, SqlType, quote_identifier};

use super::{
    definitions::{action_names, default_text},
    googlesql_definitions::{column_type, row_deletion_text, security_type},
    information_schema::set_type,
    layouts::{Row, Rows, column_number},
    schema_rows::is_identity,
    session_state::SessionState,
    spanner_definitions::{ttl_text, type_text},
};
use crate::schema::{
    ChangeStream, Column, ColumnDefault, DatabaseSchema, ForeignKey, Index, IndexKind, PUBLIC, Table,
};

/// Adds the rows of the view with this name in upper case.
pub(super) fn add_rows(name: &str, state: &SessionState, rows: &mut Rows) {
    let schema = &*state.schema;
    if !schema.database.is_googlesql {
        rows.name_catalog(schema.spanner_id());
    }
    let mut view = View { state, schema, is_googlesql: schema.database.is_googlesql, rows };
    match name {
        "SCHEMATA" => view.schemata(),
        "INFORMATION_SCHEMA_CATALOG_NAME" => _ = view.rows.add(),
        "DATABASE_OPTIONS" => {
            let dialect = if view.is_googlesql { "GOOGLE_STANDARD_SQL" } else { "POSTGRESQL" };
            for (name, sql_type, value) in
                schema.database_options().chain([("database_dialect", SqlType::TEXT, dialect)])
            {
                let kind = view.option_type(sql_type);
                view.rows.add().set("OPTION_NAME", name).set("OPTION_TYPE", kind).set("OPTION_VALUE", value);
            }
        }
        "SEQUENCES" if !view.is_googlesql => view.postgresql_sequences(),
        "SEQUENCES" | "SEQUENCE_OPTIONS" => view.sequences(name == "SEQUENCE_OPTIONS"),
        _ => {
            for table in schema.tables.values() {
                match &table.change_stream {
                    Some(stream) => view.add_stream(name, &table.name, stream),
                    None => view.add_table(name, table),
                }
            }
        }
    }
}

fn schema_name(schema: &DatabaseSchema, namespace: u32) -> &str {
    if namespace == PUBLIC && schema.database.is_googlesql { "" } else { schema.namespace_name(namespace) }
}

/// Returns the type of a column in the dialect of PostgreSQL, in which `text` is another name of `varchar`.
fn shown_type(column: &Column) -> SqlType {
    match column.sql_type.base {
        BaseType::Text => SqlType { base: BaseType::Varchar, ..column.sql_type },
        _ => column.sql_type,
    }
}

/// Returns the name and the type of an index.
fn describe_index(index: &Index) -> [&str; 2] {
    if index.storage.is_some() { [&index.name, "INDEX"] } else { ["PRIMARY_KEY"; 2] }
}

/// Returns the name of the constraint that a primary key or a managed unique index stands for.
fn key_name(table: &Table, index: &Index) -> String {
    if index.storage.is_some() { index.name.clone() } else { format!("PK_{}", table.name) }
}

enum Rule<'a> {
    Key(&'a Index),
    /// A check constraint, with the text of its condition.
    Check(String),
    ForeignKey(&'a ForeignKey),
}

/// Lists the constraints of a table, each with its name and its columns.
fn constraints<'a>(
    state: &'a SessionState,
    table: &'a Table,
) -> impl Iterator<Item = (String, Vec<usize>, Rule<'a>)> {
    let is_googlesql = state.schema.database.is_googlesql;
    let quote = if is_googlesql { quote_name } else { quote_identifier };
    let keys =
        table.indexes.iter().filter(|index| index.is_constraint() || (index.is_managed && index.is_unique()));
    let required = table.live_columns().filter(|(_, column)| column.is_not_null).map(
        move |(position, Column { name, .. })| {
            (
                format!("CK_IS_NOT_NULL_{}_{name}", table.name),
                vec![position],
                Rule::Check(format!("{} IS NOT NULL", quote(name))),
            )
        },
    );
    let checks = table.checks.iter().map(|check| {
        (
            check.name.clone(),
            check.expression.columns(),
            Rule::Check(state.expression_text(table, &check.expression, false)),
        )
    });
    let references = table.foreign_keys.iter().filter(|key| !key.is_interleave);
    (keys
        .map(|index| (key_name(table, index), index.positions().collect(), Rule::Key(index)))
        .chain(required)
        .chain(checks))
    .chain(references.map(|key| (key.name.clone(), key.columns.clone(), Rule::ForeignKey(key))))
}

struct View<'a> {
    state: &'a SessionState,
    schema: &'a DatabaseSchema,
    is_googlesql: bool,
    rows: &'a mut Rows,
}

impl<'a> View<'a> {
    /// Adds a row to the view, and sets its columns `TABLE_SCHEMA` and `TABLE_NAME`.
    fn row(&mut self, table: &Table) -> Row<'_> {
        let mut row = self.rows.add();
        row.set("TABLE_SCHEMA", schema_name(self.schema, table.namespace)).set("TABLE_NAME", &*table.name);
        row
    }

    fn name_of(&self, oid: u32) -> Option<&'a str> {
        self.schema.tables.get(&oid).map(|table| &*table.name)
    }

    fn option_type(&self, sql_type: SqlType) -> &'static str {
        let names = match sql_type {
            SqlType::BOOL => ["boolean", "BOOL"],
            SqlType::INT8 => ["bigint", "INT64"],
            _ => ["character varying", "STRING"],
        };
        names[usize::from(self.is_googlesql)]
    }

    fn spanner_type(&self, column: &Column) -> String {
        if self.is_googlesql {
            column_type(column)
        } else if shown_type(column) != column.sql_type {
            self.state.names().type_name(shown_type(column), -1)
        } else {
            type_text(self.state, column)
        }
    }

    fn schemata(&mut self) {
        let names = self.schema.namespaces.keys().map(|oid| schema_name(self.schema, *oid));
        let system: &[&str] =
            if self.is_googlesql { &["INFORMATION_SCHEMA"] } else { &["information_schema", "pg_catalog"] };
        names.chain(system.iter().copied()).for_each(|name| _ = self.rows.add().set("SCHEMA_NAME", name));
    }

    fn postgresql_sequences(&mut self) {
        for sequence in self.schema.sequences.values().filter(|sequence| !is_identity(self.schema, sequence))
        {
            self.rows
                .add()
                .set("SEQUENCE_SCHEMA", schema_name(self.schema, sequence.namespace))
                .set("SEQUENCE_NAME", &*sequence.name)
                .set("DATA_TYPE", "INT64")
                .set("CYCLE_OPTION", sequence.cycles)
                .set("SEQUENCE_KIND", sequence.is_bit_reversed.then_some("bit_reversed_positive"))
                .set("COUNTER_START_VALUE", sequence.start)
                .set("SKIP_RANGE_MIN", sequence.skipped.map(|range| range[0]))
                .set("SKIP_RANGE_MAX", sequence.skipped.map(|range| range[1]));
        }
    }

    fn sequences(&mut self, has_options: bool) {
        for sequence in self.schema.sequences.values().filter(|sequence| sequence.owner.is_none()) {
            let mut options = vec![("sequence_kind", "STRING", "bit_reversed_positive".to_owned())];
            let skipped =
                ["skip_range_min", "skip_range_max"].into_iter().zip(sequence.skipped.into_iter().flatten());
            let numbers =
                skipped.chain((sequence.start != 1).then_some(("start_with_counter", sequence.start)));
            options.extend(
                numbers.filter(|_| has_options).map(|(name, number)| (name, "INT64", number.to_string())),
            );
            for (name, kind, value) in options {
                let mut row = self.rows.add();
                row.set("SCHEMA", schema_name(self.schema, sequence.namespace)).set("NAME", &*sequence.name);
                if has_options {
                    row.set("OPTION_NAME", name).set("OPTION_TYPE", kind).set("OPTION_VALUE", value);
                }
            }
        }
    }

    fn add_stream(&mut self, view: &str, name: &str, stream: &ChangeStream) {
        match view {
            "CHANGE_STREAMS" => {
                _ = self.rows.add().set("CHANGE_STREAM_NAME", name).set("ALL", stream.tables.is_none())
            }
            "CHANGE_STREAM_OPTIONS" => {
                for (option, value) in &stream.options {
                    let kind = self.option_type(if option.starts_with("exclude_") {
                        SqlType::BOOL
                    } else {
                        SqlType::TEXT
                    });
                    self.rows
                        .add()
                        .set("CHANGE_STREAM_NAME", name)
                        .set("OPTION_NAME", &**option)
                        .set("OPTION_TYPE", kind)
                        .set("OPTION_VALUE", &**value);
                }
            }
            "CHANGE_STREAM_TABLES" | "CHANGE_STREAM_COLUMNS" => {
                let tables = &self.schema.tables;
                for (table, columns) in stream
                    .tables
                    .iter()
                    .flatten()
                    .filter_map(|(oid, columns)| Some((tables.get(oid)?, columns)))
                {
                    if view == "CHANGE_STREAM_TABLES" {
                        self.row(table).set("CHANGE_STREAM_NAME", name).set("ALL_COLUMNS", columns.is_none());
                        continue;
                    }
                    for position in columns.iter().flatten() {
                        self.row(table)
                            .set("CHANGE_STREAM_NAME", name)
                            .set("COLUMN_NAME", &*table.columns[*position].name);
                    }
                }
            }
            _ => {}
        }
    }

    fn add_table(&mut self, view: &str, table: &Table) {
        match view {
            "TABLES" => self.table(table),
            "VIEWS" if let Some(query) = &table.query => {
                let text = self.state.expression_text(table, query, false);
                self.row(table).set("VIEW_DEFINITION", text).set("SECURITY_TYPE", security_type(table));
            }
            "COLUMNS" => table
                .live_columns()
                .enumerate()
                .for_each(|(place, (_, column))| self.column(table, place, column)),
            "COLUMN_OPTIONS" if self.is_googlesql => {
                let columns = table.live_columns().filter(|(_, column)| column.is_commit_timestamp);
                columns.for_each(|(_, column)| _ = self.row(table).set("COLUMN_NAME", &*column.name));
            }
            "COLUMN_COLUMN_USAGE" => {
                for (_, column) in table.live_columns() {
                    for used in column.default.expression().into_iter().flat_map(|stored| stored.columns()) {
                        self.row(table)
                            .set("COLUMN_NAME", &*table.columns[used].name)
                            .set("DEPENDENT_COLUMN", &*column.name);
                    }
                }
            }
            "INDEXES" => table.indexes.iter().for_each(|index| self.index(table, index)),
            "INDEX_COLUMNS" => table.indexes.iter().for_each(|index| self.index_columns(table, index)),
            _ => constraints(self.state, table)
                .for_each(|(name, columns, rule)| self.constraint(view, table, &name, &columns, &rule)),
        }
    }

    fn table(&mut self, table: &Table) {
        let key = table.foreign_keys.iter().find(|key| key.is_interleave);
        let parent = key.and_then(|key| self.name_of(key.parent));
        let policy = if self.is_googlesql { row_deletion_text(table) } else { ttl_text(table) };
        self.row(table)
            .set("PARENT_TABLE_NAME", parent)
            .set("ON_DELETE_ACTION", key.map(|key| action_names(key.on_delete).1))
            .set("TABLE_TYPE", if table.is_view() { "VIEW" } else { "BASE TABLE" })
            .set("SPANNER_STATE", (!table.is_view()).then_some("COMMITTED"))
            .set("INTERLEAVE_TYPE", if key.is_some() { "IN PARENT" } else { "" })
            .set("ROW_DELETION_POLICY_EXPRESSION", policy);
    }

    fn column(&mut self, table: &Table, place: usize, column: &Column) {
        let (sequences, default) = (&self.schema.sequences, default_text(self.state, table, column));
        let (spanner_type, is_googlesql) = (self.spanner_type(column), self.is_googlesql);
        let mut row = self.row(table);
        if !is_googlesql && column.is_commit_timestamp {
            row.set("DATA_TYPE", COMMIT_TIMESTAMP_TYPE);
        } else if !is_googlesql {
            set_type(&mut row, shown_type(column), column.modifier);
        }
        row.set("COLUMN_NAME", &*column.name).set("ORDINAL_POSITION", column_number(place));
        row.set("IS_NULLABLE", !column.is_not_null).set("SPANNER_TYPE", spanner_type);
        match &column.default {
            ColumnDefault::Generated(_) => row
                .set("IS_GENERATED", "ALWAYS")
                .set("GENERATION_EXPRESSION", default)
                .set("IS_STORED", "YES"),
            ColumnDefault::Identity { sequence, is_always }
                if let Some(sequence) = sequences.get(sequence) =>
            {
                row.set("IS_IDENTITY", "YES")
                    .set("IDENTITY_GENERATION", if *is_always { "ALWAYS" } else { "BY DEFAULT" })
                    .set(
                        "IDENTITY_KIND",
                        sequence.is_bit_reversed.then_some("BIT_REVERSED_POSITIVE_SEQUENCE"),
                    )
                    .set("IDENTITY_START_WITH_COUNTER", sequence.start.to_string())
                    .set("IDENTITY_SKIP_RANGE_MIN", sequence.skipped.map(|range| range[0].to_string()))
                    .set("IDENTITY_SKIP_RANGE_MAX", sequence.skipped.map(|range| range[1].to_string()))
            }
            _ => row.set("COLUMN_DEFAULT", default),
        };
    }

    fn index(&mut self, table: &Table, index: &Index) {
        let ([name, kind], parent) = (describe_index(index), index.parent.and_then(|oid| self.name_of(oid)));
        let filter = index
            .predicate
            .as_ref()
            .filter(|_| !self.is_googlesql)
            .map(|filter| self.state.expression_text(table, filter, false));
        let is_null_filtered = self.is_googlesql && index.predicate.is_some();
        let mut row = self.row(table);
        if let Some(filter) = filter {
            row.set("FILTER", filter);
        }
        row.set("INDEX_NAME", name)
            .set("INDEX_TYPE", kind)
            .set("PARENT_TABLE_NAME", parent.unwrap_or_default())
            .set("IS_UNIQUE", index.kind != IndexKind::Plain)
            .set("IS_NULL_FILTERED", is_null_filtered)
            .set("INDEX_STATE", index.storage.map(|_| "READ_WRITE"))
            .set("SPANNER_IS_MANAGED", index.is_managed);
    }

    fn index_columns(&mut self, table: &Table, index: &Index) {
        let [name, kind] = describe_index(index);
        let keys = index
            .columns
            .iter()
            .enumerate()
            .filter_map(|(place, key)| Some((key.position()?, Some((place, key)))));
        for (position, key) in keys.chain(index.included.iter().map(|position| (*position, None))) {
            let column = &table.columns[position];
            let is_filtered = self.is_googlesql && key.is_some() && index.predicate.is_some();
            let ordering = key.map(|(_, key)| match (key.is_descending, key.nulls_first) {
                (false, true) if !self.is_googlesql => "ASC NULLS FIRST",
                (true, false) if !self.is_googlesql => "DESC NULLS LAST",
                (false, _) => "ASC",
                (true, _) => "DESC",
            });
            let spanner_type = self.spanner_type(column);
            self.row(table)
                .set("INDEX_NAME", name)
                .set("INDEX_TYPE", kind)
                .set("COLUMN_NAME", &*column.name)
                .set("ORDINAL_POSITION", key.map(|(place, _)| column_number(place)))
                .set("COLUMN_ORDERING", ordering)
                .set("IS_NULLABLE", !column.is_not_null && !is_filtered)
                .set("SPANNER_TYPE", spanner_type);
        }
    }

    fn constraint(&mut self, view: &str, table: &Table, name: &str, columns: &[usize], rule: &Rule<'_>) {
        let (schema, namespace) = (self.schema, schema_name(self.schema, table.namespace));
        let named =
            |row: &mut Row<'_>| _ = row.set("CONSTRAINT_SCHEMA", namespace).set("CONSTRAINT_NAME", name);
        let key = if let Rule::ForeignKey(key) = rule { Some(*key) } else { None };
        let parent = key.and_then(|key| schema.tables.get(&key.parent)).map_or(table, |parent| parent);
        let parent_index = key.and_then(|key| parent.index(key.parent_index));
        match (view, rule) {
            ("TABLE_CONSTRAINTS", _) => named(self.row(table).set("CONSTRAINT_TYPE", constraint_type(rule))),
            ("CHECK_CONSTRAINTS", Rule::Check(condition)) => {
                named(self.rows.add().set("CHECK_CLAUSE", condition.as_str()))
            }
            ("CONSTRAINT_TABLE_USAGE", _) => named(&mut self.row(parent)),
            ("CONSTRAINT_COLUMN_USAGE", _) => {
                let used = key.map_or(columns, |key| &key.parent_columns);
                used.iter().for_each(|position| {
                    named(self.row(parent).set("COLUMN_NAME", &*parent.columns[*position].name))
                });
            }
            ("KEY_COLUMN_USAGE", Rule::Key(_) | Rule::ForeignKey(_)) => {
                for (place, position) in columns.iter().enumerate() {
                    let in_key = key.zip(parent_index).and_then(|(key, index)| {
                        index.positions().position(|own| own == key.parent_columns[place])
                    });
                    let mut row = self.row(table);
                    row.set("COLUMN_NAME", &*table.columns[*position].name)
                        .set("ORDINAL_POSITION", column_number(place));
                    named(row.set("POSITION_IN_UNIQUE_CONSTRAINT", in_key.map(column_number)));
                }
            }
            ("REFERENTIAL_CONSTRAINTS", Rule::ForeignKey(key)) => {
                let mut row = self.rows.add();
                row.set("UNIQUE_CONSTRAINT_SCHEMA", schema_name(schema, parent.namespace));
                row.set("UNIQUE_CONSTRAINT_NAME", parent_index.map(|index| key_name(parent, index)));
                named(
                    row.set("UPDATE_RULE", action_names(key.on_update).1)
                        .set("DELETE_RULE", action_names(key.on_delete).1),
                );
            }
            _ => {}
        }
    }
}

fn constraint_type(rule: &Rule<'_>) -> &'static str {
    match rule {
        Rule::Key(index) if index.storage.is_none() => "PRIMARY KEY",
        Rule::Key(_) => "UNIQUE",
        Rule::Check(_) => "CHECK",
        Rule::ForeignKey(_) => "FOREIGN KEY",
    }
}
