//! Gives a transaction the snapshots that its isolation level asks for, or one that another transaction has exported.

use sql_syntax::{Dialect, ast::Statement};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    SqlSession, StatementOutcome,
    boxing::boxed,
    control::{OpenTransaction, open_transaction},
};
use crate::{interruption::sql_error, variables::Isolation};

impl SqlSession {
    /// Gives the transaction the snapshot for its next statement, and the session the schema of that snapshot.
    pub(super) async fn take_snapshot(&mut self) -> SqlResult<()> {
        self.take_snapshot_for(None).await
    }

    /// Works like [`SqlSession::take_snapshot`]. If `statement` is a query, the snapshot may be [stale](super::staleness).
    pub(super) async fn take_snapshot_for(&mut self, statement: Option<&Statement>) -> SqlResult<()> {
        if self.running_stream().is_some() {
            boxed(|| self.end_stream(false)).await?;
        }
        let is_open = self.block().open.is_some();
        if !is_open
            || self.state.variables.isolation() == Isolation::ReadCommitted
            || !self.block().has_results
        {
            if let Some(staleness) = self.allowed_staleness(statement) {
                return boxed(|| self.take_stale_snapshot(staleness)).await;
            } else if is_open {
                self.barrier().await?;
                self.transaction()?.refresh().await.map_err(sql_error)?;
            } else {
                let transaction = self.supervisor.wait_for(self.client.begin()).await?.map_err(sql_error)?;
                self.open(transaction);
            }
            (self.block().is_stale, self.seen.lacks_commit) = (false, false);
        } else if self.state.variables.is_read_only() && self.state.dialect == Dialect::Postgresql {
            // A dump reads one snapshot for longer than the history lasts.
            self.block().open.iter_mut().for_each(OpenTransaction::pin_snapshot);
        }
        self.load_schema().await
    }

    /// Lets the next refresh cover every commit that was acknowledged so far.
    pub(super) async fn barrier(&mut self) -> SqlResult<()> {
        let transaction = &mut open_transaction(&mut self.block)?.transaction;
        self.supervisor.wait_for(transaction.barrier()).await?.map_err(sql_error)
    }

    pub(super) fn may_refresh(&mut self) -> bool {
        self.state.variables.isolation() != Isolation::RepeatableRead || !self.block().has_results
    }

    pub(super) async fn refresh(&mut self) -> SqlResult<()> {
        self.transaction()?.refresh().await.map_err(sql_error)?;
        self.load_schema().await
    }

    /// Runs `SET TRANSACTION SNAPSHOT`, with which the workers of `pg_dump` read the same data.
    pub(super) async fn import_snapshot(&mut self, name: &str) -> SqlResult<StatementOutcome> {
        if self.require_explicit("SET TRANSACTION SNAPSHOT")?.open.is_some() {
            let message = "SET TRANSACTION SNAPSHOT must be called before any query";
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        } else if self.state.variables.isolation() == Isolation::ReadCommitted {
            let message =
                "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        let timestamp =
            self.services.exported_snapshots.find(name, self.state.schema.database.oid).ok_or_else(|| {
                SqlError::new(
                    SqlState::INVALID_PARAMETER_VALUE,
                    format!("invalid snapshot identifier: \"{name}\""),
                )
                .with_hint("The exporting transaction must still be open, on this node and in this database.")
            })?;
        let transaction =
            self.supervisor.wait_for(self.client.begin_at_time(timestamp)).await?.map_err(sql_error)?;
        self.open(transaction);
        self.block().has_results = true;
        self.take_snapshot().await.map(|()| StatementOutcome::done("SET"))
    }
}
