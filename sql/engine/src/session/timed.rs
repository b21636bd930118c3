//! Begins and ends transactions whose clients choose or learn timestamps, as those of Spanner do (ADR 58).
//!
//! Timestamps are microseconds since 1970. An error in a statement does not end such a transaction.

use futures_util::future::BoxFuture;
use kv::KvTransaction;
use sql_syntax::ast::{IsolationLevel, TransactionModes};
use sql_types::{Datum, SqlError, SqlResult};

use super::{PreparedSql, SqlSession, StatementOutcome};
use crate::{
    executor::Attempts,
    interruption::sql_error,
    keys::fence_key,
    system::{googlesql_definitions, spanner_definitions},
};

/// Says how a transaction that may write begins.
#[derive(Clone, Copy, Debug)]
pub struct ReadWriteMode {
    /// `false` for REPEATABLE READ.
    pub is_serializable: bool,
    /// `true` if a serializable transaction locks what it reads. It then waits for others instead of failing because of them.
    pub locks_reads: bool,
    /// `false` if the first statement comes later, and should get a newer snapshot.
    pub is_used_at_once: bool,
}

/// Identifies a transaction, so that [any node](crate::ProtocolRecords::decide) can learn whether it has committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimedTransaction {
    /// The id in `kv`.
    pub id: u128,
    /// A random number. Whoever knows it can abort the transaction.
    pub fence: u128,
    /// Timestamp of the first snapshot.
    pub began_at: u64,
}

impl SqlSession {
    /// Begins a transaction that only reads, and returns the timestamp of its snapshot. Without a `timestamp`, the snapshot
    /// has every commit that was acknowledged before.
    ///
    /// # Errors
    /// 57P03 without a majority, 72000 for a time before the history, and 3D000 if the database did not exist then.
    pub async fn begin_read_only(&mut self, timestamp: Option<u64>) -> SqlResult<u64> {
        let transaction = match timestamp {
            Some(timestamp) => self.client.begin_at_time(timestamp).await,
            None => self.client.begin().await,
        };
        let transaction = transaction.map_err(sql_error)?;
        let timestamp = transaction.snapshot_timestamp();
        self.begin_with(transaction, IsolationLevel::RepeatableRead, true).await?.has_results = true;
        Ok(timestamp)
    }

    /// Begins a read-write transaction. [`SqlSession::commit_timed`] commits it, and [`SqlSession::reset`] rolls it back.
    ///
    /// # Errors
    /// 57P03 without a majority, and 3D000 if the database was dropped.
    pub async fn begin_read_write(&mut self, mode: ReadWriteMode) -> SqlResult<TimedTransaction> {
        let mut transaction = self.client.begin().await.map_err(sql_error)?;
        let fence = u128::from_be_bytes(self.state.entropy.bytes());
        let timed =
            TimedTransaction { id: transaction.id(), fence, began_at: transaction.snapshot_timestamp() };
        transaction.delete(fence_key(fence)).map_err(sql_error)?;
        let isolation =
            if mode.is_serializable { IsolationLevel::Serializable } else { IsolationLevel::RepeatableRead };
        let block = self.begin_with(transaction, isolation, false).await?;
        block.has_results = mode.is_used_at_once;
        block
            .open
            .iter_mut()
            .for_each(|open| open.writer.locks_reads = mode.locks_reads && mode.is_serializable);
        Ok(timed)
    }

    async fn begin_with(
        &mut self,
        transaction: KvTransaction,
        isolation: IsolationLevel,
        is_read_only: bool,
    ) -> SqlResult<&mut super::Block> {
        self.begin_request();
        self.begin_work(false)?;
        self.begin(
            TransactionModes {
                isolation: Some(isolation),
                is_read_only: Some(is_read_only),
                is_deferrable: None,
            },
            "BEGIN",
        )?;
        self.open(transaction);
        self.load_schema().await?;
        Ok(self.block())
    }

    /// Executes a statement in the open transaction. After an error, the statement has changed nothing.
    pub async fn execute_alone(
        &mut self,
        prepared: &PreparedSql,
        parameters: Vec<Datum>,
    ) -> SqlResult<StatementOutcome> {
        let before = self.transaction()?.savepoint();
        let outcome = self.execute(prepared, parameters, false).await;
        self.notices.clear();
        if outcome.is_err() {
            self.transaction()?.roll_back_to(before);
        }
        outcome
    }

    /// Commits a transaction of [`SqlSession::begin_read_write`], and returns its timestamp.
    ///
    /// # Errors
    /// Those of [`SqlSession::sync`].
    pub fn commit_timed(&mut self) -> BoxFuture<'_, SqlResult<u64>> {
        Box::pin(async move { self.commit_with(true).await?.ok_or_else(super::control::lost_error) })
    }

    /// Returns the places that get the commit timestamp, or `None` if the commit needs no timestamp. With `is_timed`, it always does.
    pub(super) async fn timestamp_fields(
        &mut self,
        is_timed: bool,
    ) -> SqlResult<Option<Vec<(Vec<u8>, kv::TimestampField)>>> {
        let Some(open) = self.block.as_mut().and_then(|block| block.open.as_mut()) else { return Ok(None) };
        if !is_timed && !open.writer.has_pending_rows() {
            return Ok(None);
        } else if open.writer.has_read_etcd() {
            return Err(SqlError::unsupported(
                "etcd.kv in a transaction of Spanner, or beside a table with a change stream",
            ));
        } else if !open.writer.has_pending_rows() {
            return Ok(Some(Vec::new()));
        } else if !is_timed {
            open.transaction
                .delete(fence_key(u128::from_be_bytes(self.state.entropy.bytes())))
                .map_err(sql_error)?;
        }
        let find = |executor: &crate::executor::Executor<'_>| executor.pending_work();
        let work = Box::pin(self.with_executor(&mut Attempts::default(), find)).await?;
        for key in work.excluded_records {
            self.transaction()?.delete(key).map_err(sql_error)?;
        }
        Ok(Some(work.fields))
    }

    /// Rolls the transaction back, and undoes what functions have done to the session. Another client of the same user can
    /// then have it.
    pub async fn reset(&mut self) {
        self.state.partition = None;
        self.end_block(false);
        self.services.if_advisory_locks(|locks| locks.unlock_all());
        self.release_advisory_locks().await;
        let _ = self.state.variables.set("role", None, false);
        self.state.variables.reset_all();
        self.sequence_values = None;
        self.notices.clear();
        self.statements.last_text.clear();
        self.show_idle();
    }

    /// Fails with 42501 unless the client may change the schema of its database.
    pub fn require_schema_change(&self) -> SqlResult<()> {
        self.state.rights.require_schema_change(&self.state.schema)
    }

    /// Returns the statements of Spanner that create the schema of the transaction's snapshot.
    pub async fn definitions(&mut self) -> SqlResult<Vec<String>> {
        self.supervisor
            .run_once(|| {
                if self.state.schema.database.is_googlesql {
                    googlesql_definitions(&self.state.schema)
                } else {
                    spanner_definitions(&self.state)
                }
            })
            .await
    }
}
