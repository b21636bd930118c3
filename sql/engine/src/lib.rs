//! The SQL engine: schema, planner, executor and sessions, on the transactions of the crate `kv`.
//!
//! A statement passes through these stages:
//! 1. `session` parses it, and takes a snapshot.
//! 2. `binder` resolves its names and types against the `schema` of that snapshot. `rewrite` simplifies the plan, and
//!    `optimizer` chooses indexes and joins by the `statistics`.
//! 3. `executor` runs the `plan` without waiting for anybody. Its changes stay in the transaction's memory.
//! 4. `session` locks the rows that the statement has changed. If one of them has a newer version by then, the session
//!    undoes the statement and repeats it on a newer snapshot (ADR 38).
//!
//! Schema changes pass through the same stages, with `ddl` instead of planner and executor.
//! A stage that is not short moves to one of the `statement_threads` (ADR 45). A long query passes its rows through
//! a `row_queue` while it runs, and rows that exceed their memory `spill` to files (ADR 51).

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_types, clippy::unwrap_used))]

mod access;
mod activity;
mod advisory;
mod binder;
mod change_records;
mod command_names;
mod consistency;
mod constraint_modes;
mod database_sizes;
mod ddl;
mod engine;
mod etcd_table;
mod executor;
mod exported_snapshots;
#[doc(hidden)]
pub mod fuzzing;
mod index_entries;
mod injected_bugs;
mod interruption;
mod kept_cursors;
mod key_operations;
mod keys;
mod large_objects;
mod limits;
mod majority;
mod notifications;
mod operator_classes;
mod optimizer;
mod plan;
mod planner;
mod privileges;
mod progress;
mod protocol_records;
mod results;
mod rewrite;
mod role_changes;
mod role_options;
mod role_statements;
mod row_numbers;
mod row_queue;
mod row_security;
mod rows;
mod schema;
mod schema_store;
mod sequences;
mod session;
mod session_defaults;
pub mod simulator_access;
mod spill;
mod statement_threads;
mod statistics;
mod stored_expression;
mod switches;
mod system;
mod table_locks;
mod testing;
#[cfg(test)]
mod tests;
mod topic_table;
mod type_oids;
mod variables;

pub use change_records::{ChangedColumn, ChangedRow};
pub use consistency::CheckedSqlTable;
pub use engine::{Settings, SqlEngine};
pub use injected_bugs::InjectedSqlBug;
pub use key_operations::{
    Encoded, KeyRead, KeySpan, Mutations, PENDING_COMMIT_TIMESTAMP, Partition, RowChange, RowWrite, SpanEnd,
    Splitting, TableMutation,
};
pub use kv::MAX_WINDOW_BYTES;
pub use large_objects::query_for_function;
pub use limits::Canceller;
pub use majority::await_majority;
pub use notifications::Notification;
pub use progress::Progress;
pub use protocol_records::ProtocolRecords;
pub use results::{CommandTag, Notice, ResultColumn, ResultRows};
pub use session::{
    CopyTarget, ParsedStatement, PasswordHasher, PreparedSql, ReadWriteMode, SessionStart, SqlSession,
    StatementKind, StatementOutcome, Supervisor, TimedTransaction, TransactionStatus,
};
pub use statement_threads::with_statement_threads;

/// Raft group of the first range of all databases.
pub const GROUP: core_types::GroupId = core_types::GroupId(4);
