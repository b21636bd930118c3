//! Stores the rows of `COPY FROM STDIN`, which arrive in batches.
//!
//! Each batch is inserted like the rows of an `INSERT`. But if a second batch follows
//! and the table is empty, all rows go to a temporary file. At the end they become the table's new storage.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use kv::LockMode;
use sql_syntax::ast::CopyOptions;
use sql_types::{Datum, SqlResult};

use super::{
    PreparedSql, SqlSession,
    run::{Job, JobOutput},
};
use crate::{
    ddl::can_load,
    executor::{Attempts, CopyStep, Executor},
    keys::definition_key,
    plan::{Action, Plan},
    results::ResultColumn,
    spill::Extent,
};

/// Number of blocks that one step inserts if the table has got other rows meanwhile.
const BLOCKS_PER_STEP: usize = 32;

/// A running `COPY FROM STDIN`.
#[derive(Debug)]
pub struct CopyTarget {
    /// The columns that each row must have.
    pub columns: Arc<[ResultColumn]>,
    /// The format of the rows.
    pub options: CopyOptions,
    statement: PreparedSql,
    has_begun: bool,
    /// The blocks with the rows so far, if these go to a file.
    collected: Option<Vec<Extent>>,
}

impl CopyTarget {
    pub(super) fn new(
        mut statement: PreparedSql,
        columns: Arc<[ResultColumn]>,
        options: CopyOptions,
    ) -> CopyTarget {
        statement.columns = Some(columns.clone());
        CopyTarget { columns, options, statement, has_begun: false, collected: None }
    }
}

impl SqlSession {
    /// Takes a batch of the rows of `COPY FROM STDIN`. The last batch may be empty.
    pub fn copy_rows<'a>(
        &'a mut self,
        copy: &'a mut CopyTarget,
        rows: Vec<Vec<Datum>>,
        is_last: bool,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let outcome = self.copy_batch(copy, Attempts::with(Vec::new(), rows), is_last).await;
            self.release_advisory_locks().await;
            outcome
        })
    }

    async fn copy_batch(
        &mut self,
        copy: &mut CopyTarget,
        mut attempts: Attempts,
        is_last: bool,
    ) -> SqlResult<()> {
        let plan = self.plan(&copy.statement, &mut attempts).await?;
        let Action::Insert(insert) = &plan.action else { return Ok(()) };
        let table = &insert.target.table;
        if !std::mem::replace(&mut copy.has_begun, true) && !is_last && can_load(&self.state, table) {
            self.supervisor().leave_worker().await?;
            let is_empty = |executor: &Executor<'_>| executor.is_empty(table);
            copy.collected = self.with_executor(&mut attempts, is_empty).await?.then(Vec::new);
        }
        let Some(blocks) = &mut copy.collected else {
            (attempts.follows_batch, attempts.precedes_batch) = (true, !is_last);
            return if attempts.input.is_empty() && table.triggers.is_empty() {
                Ok(())
            } else {
                self.run_statement(&copy.statement, attempts, false).await.map(drop)
            };
        };
        if let JobOutput::Blocks(new) = self
            .run_step(Job::Copy(plan.clone(), CopyStep::Collect(blocks.last().cloned())), attempts)
            .await?
        {
            blocks.extend(new);
        }
        if is_last {
            self.store_collected(&plan, table.oid, std::mem::take(blocks).into()).await
        } else {
            Ok(())
        }
    }

    async fn store_collected(
        &mut self,
        plan: &Arc<Plan>,
        table: u32,
        blocks: Arc<[Extent]>,
    ) -> SqlResult<()> {
        // Two statements that copy into one table would wait for each other.
        let lock = [(definition_key(self.state.schema.database.oid, table), LockMode::ShareRowExclusive)];
        let before = self.transaction()?.savepoint();
        if self.lock(&lock, false).await?.is_empty() {
            let output = self
                .run_step(Job::Copy(plan.clone(), CopyStep::Load(blocks.clone())), Attempts::default())
                .await?;
            if matches!(output, JobOutput::SchemaChange(outcome) if outcome.schema.is_some()) {
                return Ok(());
            }
            self.transaction()?.release_locks(before);
        }
        for part in blocks.chunks(BLOCKS_PER_STEP) {
            self.run_step(Job::Copy(plan.clone(), CopyStep::Insert(part.to_vec())), Attempts::default())
                .await?;
        }
        Ok(())
    }
}
