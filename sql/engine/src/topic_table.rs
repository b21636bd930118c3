//! Defines the table `kafka."TOPIC"`, whose inserted rows become records of a topic at the commit (ADR 53).

use sql_types::{SqlError, SqlType};

use crate::schema::{Column, TOPICS, Table};

/// The columns of every topic. `key` and `value` also take other types, as their text in UTF-8.
const COLUMNS: [(&str, SqlType); 5] = [
    ("key", SqlType::BYTEA),
    ("value", SqlType::BYTEA),
    ("headers", SqlType::JSONB),
    ("partition", SqlType::INT4),
    ("timestamp", SqlType::TIMESTAMPTZ),
];

/// Returns the table for the topic with this name. Each run of a statement finds out whether the topic exists.
pub(crate) fn topic_table(name: &str) -> Table {
    table_of(TOPICS, name, &COLUMNS)
}

/// Returns a table that no schema has. It has neither a storage nor constraints.
pub(crate) fn table_of(namespace: u32, name: &str, columns: &[(&str, SqlType)]) -> Table {
    let column = |&(name, sql_type): &(&str, SqlType)| Column::new(name, sql_type.into());
    Table {
        namespace,
        name: name.to_owned(),
        columns: columns.iter().map(column).collect(),
        ..Table::default()
    }
}

/// Returns the error for a statement that reads, changes or deletes the records of a topic.
pub(crate) fn only_inserts() -> SqlError {
    SqlError::unsupported("reading or changing the records of a topic")
        .with_hint("INSERT and COPY FROM add records. Read them with a consumer of Kafka.")
}
