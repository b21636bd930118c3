//! Gives read-only work an older snapshot if `holdfast.max_staleness` allows it. No other node must then be asked (ADR 82).
//!
//! Read-only work is a transaction that is `READ ONLY`, or a query outside of `BEGIN` that has no effects and locks nothing.
//! A session always sees its own commits, and never goes back to an earlier snapshot.

use std::time::Duration;

use sql_syntax::ast::Statement;
use sql_types::SqlResult;

use super::SqlSession;
use crate::{interruption::sql_error, plan::Plan, variables::Isolation};

/// Remembers what the next stale snapshot of a session must contain.
pub(super) struct SeenData {
    /// Timestamp of the session's newest snapshot.
    pub(super) timestamp: u64,
    /// `true` if the session may have committed changes since its last current snapshot.
    pub(super) lacks_commit: bool,
}

impl SqlSession {
    /// Returns the staleness that the next snapshot may have. `None` means that it must be current.
    pub(super) fn allowed_staleness(&mut self, statement: Option<&Statement>) -> Option<Duration> {
        let variables = &self.state.variables;
        let staleness = variables.max_staleness().filter(|_| !self.seen.lacks_commit)?;
        let (is_read_only, isolation) = (variables.is_read_only(), variables.isolation());
        let block = self.block();
        let has_changes = block.open.as_ref().is_some_and(|open| open.transaction.has_changes());
        let is_allowed = match isolation {
            Isolation::ReadCommitted => {
                is_read_only || (matches!(statement, Some(Statement::Query(_))) && !block.is_explicit)
            }
            // Later statements keep the snapshot, and the end of a savepoint may let them write.
            Isolation::RepeatableRead | Isolation::Serializable => is_read_only && !block.has_savepoints(),
        };
        (is_allowed && !has_changes).then_some(staleness)
    }

    /// Opens the transaction with a snapshot that is recent enough, or moves it to one.
    pub(super) async fn take_stale_snapshot(&mut self, staleness: Duration) -> SqlResult<()> {
        let supervisor = self.supervisor.clone();
        let recent = supervisor.wait_for(self.client.recent_snapshot(staleness)).await?.map_err(sql_error)?;
        let timestamp = recent.max(self.seen.timestamp);
        self.block().is_stale = true;
        match self.block().open.as_ref().map(|open| open.transaction.snapshot_timestamp()) {
            Some(snapshot) if snapshot < timestamp => return self.refresh().await,
            Some(_) => {}
            None => {
                let transaction = supervisor.wait_for(self.client.begin_at_time(timestamp)).await?;
                self.open(transaction.map_err(sql_error)?);
            }
        }
        self.load_schema().await?;
        // Current grants do not fit an older schema. For example, they would deny a table that was replaced since.
        if self.reader_of_newer_schema()?.is_some() {
            self.refresh().await?;
        }
        Ok(())
    }

    /// Returns whether a query has got a stale snapshot although it may have effects. Only its plan shows this, and a
    /// query without a plan may need a newer schema.
    pub(super) fn needs_current_snapshot(&mut self, plan: Option<&Plan>) -> bool {
        self.block().is_stale
            && !self.state.variables.is_read_only()
            && !plan.is_some_and(Plan::is_plain_query)
    }
}
