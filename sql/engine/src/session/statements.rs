//! Takes a statement that reads or changes data from its first run to its outcome, which may include the commit.

use sql_syntax::ast::Statement;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    PreparedSql, SqlSession, StatementOutcome,
    jobs::{Job, JobOutput, Work},
};
use crate::{
    ddl::SchemaChangeOutcome,
    executor::{Attempts, PlanOutput, Purpose, TransactionScope},
    plan::{Action, Plan},
    results::{CommandTag, ResultRows},
};

impl SqlSession {
    pub(super) async fn run_statement(
        &mut self,
        prepared: &PreparedSql,
        attempts: Attempts,
        is_last: bool,
    ) -> SqlResult<StatementOutcome> {
        let output = self.run_job(prepared, attempts, is_last).await?;
        if let (JobOutput::Plan(plan, output), Some(block)) = (&output, &mut self.block)
            && output.changed > 0
        {
            block.mutation_count += output.changed * mutations_per_row(prepared, plan);
        }
        self.outcome_of(output)
    }

    pub(super) fn outcome_of(&self, output: JobOutput) -> SqlResult<StatementOutcome> {
        Ok(match output {
            JobOutput::Plan(plan, output) => {
                plan_outcome(&plan, output, self.block.is_none() && self.has_committed_changes)
            }
            JobOutput::SchemaChange(SchemaChangeOutcome { tag, .. }) => StatementOutcome::Done { tag },
            JobOutput::Stream(rows) => StatementOutcome::Rows(rows),
            JobOutput::IndexBuild(_) | JobOutput::Blocks(_) | JobOutput::Done => {
                return Err(SqlError::internal("the statement is not complete"));
            }
        })
    }

    /// Runs a statement or a step of it. With `is_last`, it also commits an implicit transaction.
    pub(super) async fn run_job(
        &mut self,
        prepared: &PreparedSql,
        mut attempts: Attempts,
        is_last: bool,
    ) -> SqlResult<JobOutput> {
        let commits = is_last && !self.block().is_explicit;
        let may_retry = commits && !self.block().has_statements;
        attempts.scope = match prepared.statement() {
            _ if !may_retry => TransactionScope::Shared,
            Some(Statement::Call(_) | Statement::Do(_)) => TransactionScope::Procedure,
            _ => TransactionScope::Alone,
        };
        attempts.sequence_values = self.sequence_values.clone();
        attempts.earlier_checks = self.block().share_checks();
        loop {
            let result = self.run_until_valid(Work::Statement(prepared), &mut attempts).await;
            let block = self.block();
            block.has_results |= block.open.is_some();
            let (output, mut effects) = result?;
            let (suspended, earlier_notices) =
                (effects.rare.get_mut().and_then(|rare| rare.suspended.take()), self.notices.len());
            self.apply(effects).await?;
            let ended = match &suspended {
                Some(suspended) if !suspended.is_commit => {
                    self.end_block(false);
                    Ok(())
                }
                _ if commits && !matches!(output, JobOutput::Stream(_)) => self.commit_block().await,
                _ => Ok(()),
            };
            match (ended, suspended) {
                (Err(error), _) if error.code == SqlState::SERIALIZATION_FAILURE && may_retry => {
                    attempts.begin_again();
                    self.notices.truncate(earlier_notices);
                }
                (Ok(()), Some(suspended)) => {
                    self.state.statement_time = self.state.now();
                    attempts =
                        Attempts::new(std::mem::take(&mut attempts.parameters), Purpose::Resume(suspended));
                    attempts.scope = TransactionScope::Procedure;
                    attempts.sequence_values = self.sequence_values.clone();
                    self.adopt_role();
                    self.release_advisory_locks().await;
                    self.supervisor.share_worker().await;
                }
                (result, _) => return result.map(|()| output),
            }
        }
    }

    /// Runs a part of a statement, deferred checks or a step of the commit.
    pub(super) async fn run_step(&mut self, job: Job, mut attempts: Attempts) -> SqlResult<JobOutput> {
        attempts.sequence_values = self.sequence_values.clone();
        if matches!(job, Job::Copy(..)) {
            attempts.earlier_checks = self.block().share_checks();
        }
        let (output, effects) = self.run_until_valid(Work::Job(job), &mut attempts).await?;
        self.apply(effects).await.map(|()| output)
    }

    /// Runs a job that has no input and no result.
    pub(super) async fn run_without_statement(&mut self, job: Job) -> SqlResult<()> {
        self.run_step(job, Attempts::default()).await.map(drop)
    }
}

/// Returns the number of mutations that Spanner counts for each row that a statement changes, without entries of indexes.
fn mutations_per_row(prepared: &PreparedSql, plan: &Plan) -> u64 {
    let count = match (prepared.statement(), &plan.action) {
        (Some(Statement::Insert(insert)), _) if !insert.columns.is_empty() => insert.columns.len(),
        (_, Action::Insert(insert)) => insert.target.table.live_columns().count(),
        (_, Action::Change(change)) if let Some(assignments) = &change.assignments => {
            assignments.len() + change.target.table.key_positions().count()
        }
        _ => 1,
    };
    count as u64
}

fn plan_outcome(plan: &Plan, output: PlanOutput, has_committed: bool) -> StatementOutcome {
    let PlanOutput { rows, changed, .. } = output;
    let tag = match plan.action {
        _ if let Some(command) = plan.layout.routine_command => CommandTag::Fixed(command.to_owned()),
        Action::Select(_) => CommandTag::Counted("SELECT"),
        Action::Insert(_) => CommandTag::Fixed(format!("INSERT 0 {changed}")),
        Action::Change(_) | Action::Merge(_) => {
            CommandTag::Fixed(format!("{} {changed}", plan.action.command()))
        }
    };
    match (plan.columns.clone(), tag) {
        (None, CommandTag::Fixed(tag)) => StatementOutcome::Done { tag },
        (columns, tag) => {
            let rows = ResultRows::new(columns.unwrap_or_default(), rows, tag);
            StatementOutcome::Rows(ResultRows { has_committed, ..rows })
        }
    }
}
