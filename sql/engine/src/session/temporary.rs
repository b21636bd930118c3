//! Ends the temporary objects of a session: those with `ON COMMIT`, and all of them for `DISCARD`.

use std::sync::Arc;

use sql_types::{SqlError, SqlResult};

use super::{SqlSession, jobs::Job};
use crate::executor::CommitStep;

impl SqlSession {
    pub(super) async fn run_commit_actions(&mut self) -> SqlResult<()> {
        // A rollback to a savepoint may have restored a table.
        self.load_schema().await?;
        if self.state.schema.temporary_tables().all(|table| table.on_commit.is_none()) {
            return Ok(());
        }
        self.run_without_statement(Job::BeforeCommit(CommitStep::TemporaryTables)).await
    }

    /// Fails if there is no memory for the state of a temporary sequence. That state stays after a rollback.
    pub(super) fn admit_temporary_sequence(&mut self) -> SqlResult<()> {
        self.temporary_memory.resize(self.client.private_bytes());
        self.services.memory.check_free(1)
    }

    pub(super) fn discard_temporary_objects(&mut self) -> SqlResult<()> {
        let has_objects = self.state.schema.has_temporary_namespace() || self.client.private_bytes() > 0;
        if has_objects && self.require_alone("DISCARD TEMP").is_err() {
            return Err(SqlError::unsupported("DISCARD TEMP inside a transaction block"));
        }
        self.client.clear_private_keys();
        self.free_all_definitions();
        if let Some(values) = &mut self.sequence_values {
            Arc::make_mut(values).remove_temporary();
        }
        self.temporary_memory.resize(0);
        Ok(())
    }
}
