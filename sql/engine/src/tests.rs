//! Tests of whole sessions, on a store in memory.

mod actors;
mod advisory_locks;
mod compatibility;
mod concurrency;
mod concurrent_schema_changes;
mod consistency;
mod deferred_constraints;
mod enum_types;
mod exclusions;
mod functions;
mod large_statements;
mod lesson;
mod limits;
mod locks;
mod monitoring;
mod other_sessions;
mod partitions;
mod plans;
mod privileges;
mod repeated_runs;
mod revocations;
mod row_security;
mod schema_changes;
mod scripts;
mod sequences;
mod spilling;
mod statistics;
mod streams;
mod templates;
mod temporary_tables;
mod threads;

use sql_types::to_text;

use crate::{
    ResultRows, SqlSession, StatementOutcome,
    testing::{TestEngine, execute},
};

#[global_allocator]
static ALLOCATOR: runtime::Allocator = runtime::Allocator;

/// Returns each row as its values with `|` between them.
fn row_texts(session: &SqlSession, mut rows: ResultRows) -> Vec<String> {
    let columns = rows.columns().clone();
    let text = |row: Vec<sql_types::Datum>| {
        let values = row.iter().zip(&*columns).map(|(value, column)| match value.is_null() {
            true => "NULL".to_owned(),
            false => to_text(value, column.sql_type, session.environment()).replace('\n', "\\n"),
        });
        values.collect::<Vec<_>>().join("|")
    };
    std::iter::from_fn(|| rows.next_row()).map(text).collect()
}

/// Runs a text, and returns its rows with `,` between them, or its tag, or its SQLSTATE.
async fn ask(session: &mut SqlSession, text: &str) -> String {
    match execute(session, text).await {
        Ok(StatementOutcome::Rows(rows)) => row_texts(session, rows).join(","),
        Ok(StatementOutcome::Done { tag }) => tag,
        Ok(other) => format!("{other:?}"),
        Err(error) => error.code.to_string(),
    }
}

/// Runs a text that must succeed.
async fn run(session: &mut SqlSession, text: &str) {
    execute(session, text).await.unwrap_or_else(|error| panic!("{text}: {error}"));
}
