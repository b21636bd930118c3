//! Returns the CQL text that creates an element of the schema again. The text is the same as that of Cassandra's
//! DESCRIBE.
//!
//! System keyspaces and tables that are virtual in Cassandra cannot be created. Their text is a comment.

use std::{collections::BTreeMap, fmt::Display, iter};

use api::{Column, ColumnKind, DroppedColumn, Index, Keyspace, Table, UserType};

use crate::{
    planner::{TableOptions, dropped_type},
    syntax::{TableName, quoted_name, quoted_string},
    table_metadata::{INDEX_CLASS, INDEX_KIND, dropped_columns},
    types::{CqlType, java_double, uuid},
};

pub(crate) fn keyspace(keyspace: &Keyspace) -> String {
    let name = quoted_name(&keyspace.name);
    let Some(class) = keyspace.replication.get_key_value("class") else {
        return virtual_definition("Keyspace", &name, &format!("KEYSPACE {name};"));
    };
    let options = keyspace.replication.iter().filter(|(name, _)| *name != "class");
    let replication = map(iter::once(class).chain(options));
    // Cassandra also writes two spaces here.
    format!(
        "CREATE KEYSPACE {name} WITH replication = {replication}  AND durable_writes = {};",
        keyspace.durable_writes
    )
}

pub(crate) fn user_type(keyspace: &Keyspace, user_type: &UserType) -> String {
    let field = |(name, ty): &(String, String)| format!("    {} {ty}", quoted_name(name));
    let fields: Vec<String> = user_type.fields.iter().map(field).collect();
    format!("CREATE TYPE {} (\n{}\n);", full_name(keyspace, &user_type.name), fields.join(",\n"))
}

/// Returns the text that creates a table. If `with_internals` is true, the text also contains the table's id, and
/// creates and drops all columns that were dropped from the table.
pub(crate) fn table(keyspace: &Keyspace, table: &Table, with_internals: bool) -> String {
    let name = full_name(keyspace, &table.name);
    let dropped = if with_internals { dropped_columns(table) } else { BTreeMap::new() };
    let is_virtual = keyspace.replication.is_empty();
    let definition = format!(
        "TABLE {name} (\n    {}\n) WITH {};",
        definitions(keyspace, table, &dropped).join(",\n    "),
        properties(table, is_virtual, with_internals).join("\n    AND ")
    );
    if is_virtual {
        return virtual_definition("Table", &name, &definition);
    }
    let mut statements = vec![format!("CREATE {definition}")];
    for (column, dropped) in dropped {
        let timestamp = dropped.dropped_at_micros;
        let quoted = quoted_name(column);
        statements.push(format!("ALTER TABLE {name} DROP {quoted} USING TIMESTAMP {timestamp};"));
        if let Some(added) = table.columns.iter().find(|added| added.name == column) {
            let definition = column_definition(added, &added.type_name);
            statements.push(format!("ALTER TABLE {name} ADD {definition};"));
        }
    }
    statements.join("\n")
}

pub(crate) fn index(keyspace: &Keyspace, table: &Table, index: &Index) -> String {
    let (name, table) = (quoted_name(&index.name), full_name(keyspace, &table.name));
    let target = &index.target;
    let Some(class) = index.options.get(INDEX_CLASS) else {
        return format!("CREATE INDEX {name} ON {table} ({target});");
    };
    let is_given = |(option, _): &(&String, &String)| *option != INDEX_CLASS && *option != INDEX_KIND;
    let mut given = index.options.iter().filter(is_given).peekable();
    let options =
        if given.peek().is_some() { format!(" WITH OPTIONS = {}", map(given)) } else { String::new() };
    format!("CREATE CUSTOM INDEX {name} ON {table} ({target}) USING {}{options};", quoted_string(class))
}

/// Returns the text for a keyspace or table that is virtual in Cassandra.
fn virtual_definition(kind: &str, name: &str, definition: &str) -> String {
    let noun = kind.to_lowercase();
    format!(
        "/*\nWarning: {kind} {name} is a virtual {noun} and cannot be recreated with CQL.\n\
         Structure, for reference:\nVIRTUAL {definition}\n*/"
    )
}

fn full_name(keyspace: &Keyspace, name: &str) -> String {
    TableName { keyspace: Some(keyspace.name.clone()), name: name.to_owned() }.to_string()
}

/// Returns the definitions of a table's columns and its primary key. A column that was dropped and added again is
/// defined as it was before it was dropped.
fn definitions(keyspace: &Keyspace, table: &Table, dropped: &BTreeMap<&str, &DroppedColumn>) -> Vec<String> {
    let names = |is_wanted: fn(&Column) -> bool| -> Vec<String> {
        let columns = table.columns.iter().filter(|column| is_wanted(column));
        columns.map(|column| quoted_name(&column.name)).collect()
    };
    let partition = names(|column| column.kind == ColumnKind::PartitionKey);
    let clustering = names(|column| matches!(column.kind, ColumnKind::Clustering { .. }));
    let has_single_key = partition.len() == 1 && clustering.is_empty();

    let mut definitions = Vec::with_capacity(table.columns.len() + 1);
    for column in in_create_order(table) {
        if !dropped.contains_key(column.name.as_str()) {
            let is_key = has_single_key && column.kind == ColumnKind::PartitionKey;
            let end = if is_key { " PRIMARY KEY" } else { "" };
            definitions.push(column_definition(column, &column.type_name) + end);
        }
    }
    definitions.extend(dropped.values().map(|DroppedColumn { column, .. }| {
        let ty = dropped_type(column, keyspace);
        let ty = ty.map_or_else(|_| column.type_name.clone(), |ty| ty.to_string());
        column_definition(column, &ty)
    }));
    if !has_single_key {
        let partition =
            if partition.len() == 1 { partition.concat() } else { format!("({})", partition.join(", ")) };
        let key: Vec<String> = iter::once(partition).chain(clustering).collect();
        definitions.push(format!("PRIMARY KEY ({})", key.join(", ")));
    }
    definitions
}

/// Returns the columns in Cassandra's order: the primary key, static columns, other columns. In the last two groups,
/// collections and user-defined types that are not frozen come last.
fn in_create_order(table: &Table) -> Vec<&Column> {
    let is_multi_cell =
        |column: &Column| CqlType::parse(&column.type_name).is_ok_and(|ty| ty.is_multi_cell());
    let mut columns: Vec<&Column> = table.columns.iter().collect();
    // All columns of the primary key have the same sort key, so they keep their order.
    columns.sort_by_cached_key(|column| match column.kind {
        ColumnKind::PartitionKey | ColumnKind::Clustering { .. } => None,
        kind => Some((kind == ColumnKind::Regular, is_multi_cell(column), column.name.clone())),
    });
    columns
}

fn column_definition(column: &Column, ty: &str) -> String {
    let end = if column.kind == ColumnKind::Static { " static" } else { "" };
    format!("{} {ty}{end}", quoted_name(&column.name))
}

/// Returns the properties in the WITH clause of a table.
fn properties(table: &Table, is_virtual: bool, with_internals: bool) -> Vec<String> {
    let mut properties = Vec::new();
    if with_internals && !is_virtual {
        properties.push(property("ID", uuid::to_text(table.uuid)));
    }
    let order = table.columns.iter().filter_map(|column| match column.kind {
        ColumnKind::Clustering { descending } => {
            Some(format!("{} {}", quoted_name(&column.name), if descending { "DESC" } else { "ASC" }))
        }
        _ => None,
    });
    let order: Vec<String> = order.collect();
    if !order.is_empty() {
        properties.push(format!("CLUSTERING ORDER BY ({})", order.join(", ")));
    }
    let options = TableOptions::read(&table.options);
    if is_virtual {
        properties.push(property("comment", quoted_string(&options.comment)));
    } else {
        properties.extend(stored_options(&options));
    }
    properties
}

fn stored_options(options: &TableOptions) -> [String; 19] {
    [
        property("additional_write_policy", quoted_string(&options.additional_write_policy)),
        property("allow_auto_snapshot", options.allow_auto_snapshot),
        property("bloom_filter_fp_chance", java_double(options.bloom_filter_fp_chance)),
        property("caching", map(&options.caching)),
        property("cdc", options.cdc),
        property("comment", quoted_string(&options.comment)),
        property("compaction", map(&options.compaction)),
        property("compression", map(&options.compression)),
        property("memtable", quoted_string(&options.memtable)),
        property("crc_check_chance", java_double(options.crc_check_chance)),
        property("default_time_to_live", options.default_time_to_live),
        property("extensions", "{}"),
        property("gc_grace_seconds", options.gc_grace_seconds),
        property("incremental_backups", options.incremental_backups),
        property("max_index_interval", options.max_index_interval),
        property("memtable_flush_period_in_ms", options.memtable_flush_period_in_ms),
        property("min_index_interval", options.min_index_interval),
        property("read_repair", quoted_string(&options.read_repair)),
        property("speculative_retry", quoted_string(&options.speculative_retry)),
    ]
}

fn property(name: &str, value: impl Display) -> String {
    format!("{name} = {value}")
}

fn map<'a>(entries: impl IntoIterator<Item = (&'a String, &'a String)>) -> String {
    let quoted = entries.into_iter().map(|(key, value)| (quoted_string(key), quoted_string(value)));
    let entries: Vec<String> = quoted.map(|(key, value)| format!("{key}: {value}")).collect();
    format!("{{{}}}", entries.join(", "))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use api::Catalog;
    use core_types::ColumnId;

    use super::*;
    use crate::{messages::VirtualTables, syntax::parse, system_tables::SystemTables, tests::StubStore};

    /// Tests a table from which the columns `d` and `e` were dropped. `d` was added again.
    #[test]
    fn internals_include_the_id_and_the_dropped_columns() {
        let schema = StubStore::with_options(&[]).schema();
        let keyspace = &schema.keyspaces["sample"];
        let mut sample = Table::clone(&keyspace.tables["t"]);
        let dropped = |id, name: &str, type_name: &str| DroppedColumn {
            column: Column {
                id: ColumnId(id),
                name: name.to_owned(),
                kind: ColumnKind::Regular,
                type_name: type_name.to_owned(),
            },
            dropped_at_micros: i64::from(id),
        };
        sample.dropped_columns = vec![dropped(6, "e", "list<int>"), dropped(7, "d", "inet")];
        let plain = table(keyspace, &sample, false);
        let (columns, options) = plain.split_once("    PRIMARY KEY").unwrap();
        assert_eq!(
            columns,
            "CREATE TABLE sample.t (\n    a int,\n    b text,\n    c timeuuid,\n    s int static,\n    \
             d inet,\n"
        );
        let options = options
            .replace("WITH CLUSTERING", "WITH ID = 00000000-0000-0000-0000-000000000007\n    AND CLUSTERING");
        let expected = format!(
            "{columns}    e list<int>,\n    PRIMARY KEY{options}\n\
             ALTER TABLE sample.t DROP d USING TIMESTAMP 7;\n\
             ALTER TABLE sample.t ADD d inet;\n\
             ALTER TABLE sample.t DROP e USING TIMESTAMP 6;"
        );
        assert_eq!(table(keyspace, &sample, true), expected);
    }

    #[test]
    fn system_tables_have_the_same_texts_as_in_cassandra() {
        let system = SystemTables::of_stub(&[]);
        let keyspaces = system.keyspaces();
        let names: Vec<&str> = keyspaces.iter().map(|keyspace| keyspace.name.as_str()).collect();
        assert_eq!(
            names,
            [
                "system",
                "system_auth",
                "system_distributed",
                "system_schema",
                "system_traces",
                "system_views",
                "system_virtual_schema"
            ]
        );
        assert_eq!(
            keyspace(&keyspaces[0]),
            "CREATE KEYSPACE system WITH replication = {'class': 'LocalStrategy'}  AND durable_writes = true;"
        );
        let peers = table(&keyspaces[0], &keyspaces[0].tables["peers"], false);
        assert!(peers.starts_with("CREATE TABLE system.peers (\n    peer inet PRIMARY KEY,\n"), "{peers}");
        assert!(peers.contains("    tokens set<text>\n) WITH additional_write_policy"), "{peers}");
        assert!(parse(&peers).is_ok());
        assert_eq!(
            keyspace(&keyspaces[6]),
            "/*\n\
             Warning: Keyspace system_virtual_schema is a virtual keyspace and cannot be recreated with CQL.\n\
             Structure, for reference:\n\
             VIRTUAL KEYSPACE system_virtual_schema;\n\
             */"
        );
        assert_eq!(
            table(&keyspaces[6], &keyspaces[6].tables["tables"], true),
            "/*\n\
             Warning: Table system_virtual_schema.tables is a virtual table and cannot be recreated with CQL.\n\
             Structure, for reference:\n\
             VIRTUAL TABLE system_virtual_schema.tables (\n    \
                 keyspace_name text,\n    \
                 table_name text,\n    \
                 comment text,\n    \
                 PRIMARY KEY (keyspace_name, table_name)\n\
             ) WITH CLUSTERING ORDER BY (table_name ASC)\n    \
                 AND comment = 'virtual table definitions';\n\
             */"
        );
    }
}
