//! Stores the rows of `COPY FROM STDIN`, which arrive in batches.
//!
//! The rows of a single batch are inserted like those of an `INSERT`. With more, the first batch chooses a [`CopyMethod`].

use std::sync::Arc;

use futures_util::future::BoxFuture;
use kv::LockMode;
use sql_syntax::ast::CopyOptions;
use sql_types::{Datum, SqlResult};

use super::{
    PreparedSql, SqlSession,
    jobs::{Job, JobOutput},
};
use crate::{
    ddl::can_load,
    executor::{Attempts, CopyStep, Purpose},
    keys::definition_key,
    plan::{Action, InsertPlan, NodeKind, Plan, Scalar},
    results::ResultColumn,
    spill::Extent,
};

/// Number of blocks that one step inserts if the table has got other rows meanwhile.
const BLOCKS_PER_STEP: usize = 32;

/// Says what happens to the batches of a `COPY`.
#[derive(Debug)]
enum CopyMethod {
    /// The table is empty. The completed rows go to these blocks of a temporary file, which become the table's new storage.
    Load(Vec<Extent>),
    /// Triggers, functions or foreign keys could tell batches apart. So the rows wait in these blocks for a single `INSERT`.
    Whole(Vec<Extent>),
    /// Each batch is inserted when it arrives.
    Batches,
}

/// A running `COPY FROM STDIN`.
#[derive(Debug)]
pub struct CopyTarget {
    /// The columns that each row must have.
    pub columns: Arc<[ResultColumn]>,
    /// The format of the rows.
    pub options: CopyOptions,
    /// Number of the rows that are stored. It lacks those that a condition or a trigger has left out.
    pub row_count: u64,
    statement: PreparedSql,
    method: Option<CopyMethod>,
}

impl CopyTarget {
    pub(super) fn new(
        mut statement: PreparedSql,
        columns: Arc<[ResultColumn]>,
        options: CopyOptions,
    ) -> CopyTarget {
        statement.columns = Some(columns.clone());
        CopyTarget { columns, options, row_count: 0, statement, method: None }
    }
}

/// Returns whether a row may have its parent among the later rows of the same statement.
fn refers_to_itself(plan: &Plan) -> bool {
    let mut keys = plan.layout.rules.values().flat_map(|rules| &rules.table.foreign_keys);
    keys.any(|key| plan.layout.rules.contains_key(&key.parent))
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
            let outcome = self.copy_batch(copy, rows, is_last).await;
            self.release_advisory_locks().await;
            outcome
        })
    }

    async fn copy_batch(
        &mut self,
        copy: &mut CopyTarget,
        rows: Vec<Vec<Datum>>,
        is_last: bool,
    ) -> SqlResult<()> {
        let row_count = rows.len() as u64;
        let mut attempts = Attempts::new(Vec::new(), Purpose::CopyRows { spilled: Vec::new(), rows });
        let plan = self.plan(&copy.statement, &mut attempts).await?;
        let Action::Insert(insert) = &plan.action else { return Ok(()) };
        if copy.method.is_none() && !is_last {
            copy.method = Some(self.choose_method(&plan, insert, &mut attempts).await?);
        }
        // In a view, a row counts even if its trigger returns NULL.
        let counts_all =
            insert.target.table.is_view() && matches!(insert.source.node.kind, NodeKind::Input { .. });
        copy.row_count += if counts_all { row_count } else { 0 };

        match &mut copy.method {
            Some(CopyMethod::Load(blocks)) => {
                copy.row_count += row_count;
                let step = CopyStep::Collect(blocks.last().cloned());
                if let JobOutput::Blocks(new) = self.run_step(Job::Copy(plan.clone(), step), attempts).await?
                {
                    blocks.extend(new);
                }
                let blocks = if is_last { std::mem::take(blocks) } else { return Ok(()) };
                return self.store_collected(&plan, insert.target.table.oid, blocks.into()).await;
            }
            Some(CopyMethod::Whole(blocks)) if !is_last => {
                self.supervisor.leave_worker().await?;
                let new =
                    self.with_executor(&mut attempts, |executor| executor.spill_input(blocks.last())).await?;
                blocks.extend(new);
                return Ok(());
            }
            Some(CopyMethod::Whole(blocks)) => {
                if let Purpose::CopyRows { spilled, .. } = &mut attempts.purpose {
                    *spilled = std::mem::take(blocks);
                }
            }
            Some(CopyMethod::Batches) | None => {}
        }
        if let JobOutput::Plan(_, output) = self.run_job(&copy.statement, attempts, false).await?
            && !counts_all
        {
            copy.row_count += output.changed;
        }
        Ok(())
    }

    async fn choose_method(
        &mut self,
        plan: &Plan,
        insert: &InsertPlan,
        attempts: &mut Attempts,
    ) -> SqlResult<CopyMethod> {
        let (table, source) = (&insert.target.table, &insert.source);
        // A function in a default may read the earlier rows.
        let is_plain = matches!(source.node.kind, NodeKind::Input { .. })
            && !source.outputs.iter().any(Scalar::has_call);
        if is_plain && can_load(&self.state, table) {
            self.supervisor.leave_worker().await?;
            if self.with_executor(attempts, |executor| executor.is_empty(table)).await? {
                return Ok(CopyMethod::Load(Vec::new()));
            }
        }
        let has_triggers = plan.layout.rules.values().any(|rules| !rules.table.triggers.is_empty());
        let is_whole = has_triggers || plan.layout.has_calls || refers_to_itself(plan);
        Ok(if is_whole { CopyMethod::Whole(Vec::new()) } else { CopyMethod::Batches })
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
        for part in blocks.chunks(if refers_to_itself(plan) { usize::MAX } else { BLOCKS_PER_STEP }) {
            self.run_step(Job::Copy(plan.clone(), CopyStep::Insert(part.to_vec())), Attempts::default())
                .await?;
        }
        Ok(())
    }
}
