//! Defines the work that a run executes, and runs it once. [`run`](super::run) decides how often that happens.

use std::sync::Arc;

use core_types::ReadTier;
use kv::KvTransaction;
use runtime::compute::is_compute_thread;
use sql_syntax::ast::Statement;
use sql_types::{SqlError, SqlResult, SqlType};

use super::{PreparedSql, SqlSession, boxing::boxed, control::OpenTransaction, retry::Retry};
use crate::{
    command_names::command_name,
    ddl::{self, SchemaChangeOutcome},
    executor::{
        Attempts, BoundRead, BuildStage, CommitStep, CopyStep, DeferredCheck, Effects, Executor, Host,
        IndexBuild, PlanOutput, Purpose, Services,
    },
    interruption::{RunResult, Wait, read_only_error},
    key_operations::{KeyRead, Mutations},
    plan::{Action, Plan},
    results::{CommandTag, ResultRows},
    schema::is_temporary,
    spill::Extent,
    system::SessionState,
};

/// The work that one run executes.
#[derive(Clone)]
pub(super) enum Job {
    Plan(Arc<Plan>),
    SchemaChange(PreparedSql),
    IndexBuild(IndexBuild),
    DeferredChecks(Arc<[DeferredCheck]>),
    BeforeCommit(CommitStep),
    Read(Arc<BoundRead>),
    Mutations(Arc<dyn Mutations>),
    Copy(Arc<Plan>, CopyStep),
}

impl Job {
    /// Returns whether the job is probably too long for a worker thread.
    pub(super) fn is_long(&self) -> bool {
        match self {
            Job::Plan(plan) => plan.is_long(),
            Job::IndexBuild(_) => true,
            _ => false,
        }
    }

    /// Returns whether the job is a query without calls, whose locks of rows all come from clauses such as `FOR UPDATE`.
    pub(super) fn is_query(&self) -> bool {
        let Job::Plan(plan) = self else { return false };
        plan.layout.rules.is_empty() && !plan.layout.has_calls && !plan.writes_topic()
    }

    /// Returns whether an open transaction may be removing the cause of an error.
    ///
    /// These errors are about a number of rows (class 21), a value (22) or a constraint (23). In a schema change, they may also be
    /// about dependent objects (2B) or definitions (42). A function may fail in any way because of its rows.
    pub(super) fn may_depend_on_others(&self, error: &SqlError) -> bool {
        match (self, error.code.0) {
            (Job::IndexBuild(_), _) => false,
            (_, [b'5', b'3' | b'4' | b'7', ..]) => false,
            _ if error.context.is_some() => true,
            (_, [b'2', b'1'..=b'3', ..]) | (Job::SchemaChange(_), [b'2', b'B', ..] | [b'4', b'2', ..]) => {
                true
            }
            _ => false,
        }
    }
}

/// Selects what `run_until_valid` executes: a statement, or a fixed job.
pub(super) enum Work<'a> {
    /// Each run makes its job from the statement, because the schema may have changed.
    Statement(&'a PreparedSql),
    Read(&'a Arc<KeyRead>),
    Job(Job),
}

pub(super) enum JobOutput {
    /// The next step of the index build.
    IndexBuild(IndexBuild),
    Plan(Arc<Plan>, PlanOutput),
    SchemaChange(SchemaChangeOutcome),
    /// The blocks to which `COPY` has written its rows.
    Blocks(Vec<Extent>),
    /// The job has no result.
    Done,
    /// The rows of a read by keys, or of a query that may still be running.
    Stream(ResultRows),
}

impl SqlSession {
    /// Completes the parameters of users' types, and authorizes a schema change. Returns the tier from which the first run may read.
    pub(super) async fn admit(&mut self, work: &Work<'_>, attempts: &mut Attempts) -> SqlResult<ReadTier> {
        let prepared = match work {
            Work::Statement(prepared) => *prepared,
            Work::Job(Job::Copy(..)) => return Ok(ReadTier::Disk),
            Work::Read(_) | Work::Job(_) => return Ok(ReadTier::Memory),
        };
        let types = prepared.parameter_types();
        if types.iter().any(|sql_type| sql_type.base.is_user_defined()) {
            boxed(|| self.complete_parameters(types, attempts)).await?;
        }

        let fills_index = matches!(
            attempts.purpose,
            Purpose::BuildIndex(IndexBuild { stage: BuildStage::Fill { .. }, .. })
        );
        let Some(Statement::Schema(change)) = prepared.statement().filter(|_| !fills_index) else {
            return Ok(ReadTier::Memory);
        };
        if self.state.variables.is_read_only() {
            return Err(read_only_error(command_name(change)));
        }
        ddl::authorize(&self.state, change).map(|()| ReadTier::Disk)
    }

    async fn complete_parameters(&self, types: &[SqlType], attempts: &mut Attempts) -> SqlResult<()> {
        self.supervisor.run(|| attempts.resolve_user_type(types, &self.state)).await
    }

    /// Returns the job for the schema of the current snapshot. With a cached plan, it does not wait.
    pub(super) async fn job(&mut self, work: &Work<'_>, attempts: &mut Attempts) -> SqlResult<Job> {
        let prepared = match work {
            Work::Statement(prepared) => *prepared,
            Work::Read(read) => return boxed(|| self.bind_read(read)).await.map(Job::Read),
            Work::Job(job) => return Ok(job.clone()),
        };
        if let Purpose::BuildIndex(step) = &attempts.purpose {
            return Ok(Job::IndexBuild(step.clone()));
        }
        if matches!(prepared.statement(), Some(Statement::Schema(_))) {
            return Ok(Job::SchemaChange(prepared.clone()));
        }

        let plan = self.plan(prepared, attempts).await?;
        if let Some(command) =
            self.state.variables.is_read_only().then(|| plan.writing_command(is_temporary)).flatten()
        {
            return Err(read_only_error(command));
        }
        if plan.writes_topic() {
            let wait = Wait::Topics;
            boxed(|| self.wait(&wait)).await?;
            attempts.record(wait, true);
        }
        Ok(Job::Plan(plan))
    }

    /// Runs a job once on this thread.
    pub(super) fn run_supervised(
        &mut self,
        job: &Job,
        attempts: &Attempts,
        retry: &Retry,
    ) -> SqlResult<(RunResult<JobOutput>, Effects)> {
        let tier = if is_compute_thread() { ReadTier::Disk } else { retry.tier };
        let (open, host) = self.transaction_and_host()?;
        let wait = |transaction: &KvTransaction, wait: &Wait| {
            host.wait_in_run(transaction, wait, tier, retry.place.is_some())
        };

        let run = || run_once(job, open, host.state, host.services, attempts, &wait, tier);
        let outcome = host.supervisor.attempt(tier == ReadTier::Memory, run);
        Ok(outcome.unwrap_or_else(|stop| (Err(stop.into()), Effects::default())))
    }
}

fn run_once(
    job: &Job,
    open: &mut OpenTransaction,
    state: &SessionState,
    services: &Services,
    attempts: &Attempts,
    host: Host<'_>,
    tier: ReadTier,
) -> (RunResult<JobOutput>, Effects) {
    let mut parameters = Vec::new();
    let mut executor =
        Executor::new(&mut open.transaction, &mut open.writer, state, services, attempts, host, tier);
    let output = match job {
        Job::Plan(plan) => executor
            .compute_parameters(plan, &mut parameters)
            .and_then(|()| executor.run_plan(plan))
            .map(|output| JobOutput::Plan(plan.clone(), output)),
        Job::IndexBuild(build) => match build.stage {
            BuildStage::Fill { .. } => {
                ddl::continue_index_build(&mut executor, build).map(JobOutput::IndexBuild)
            }
            BuildStage::End { is_complete } => {
                ddl::end_index_build(&mut executor, build, is_complete).map(JobOutput::SchemaChange)
            }
        },
        Job::DeferredChecks(checks) => executor.run_checks(checks).map(|()| JobOutput::Done),
        Job::Mutations(mutations) => executor.apply_mutations(&**mutations).map(|()| JobOutput::Done),
        Job::Read(read) => executor.run_read(read).map(|rows| {
            JobOutput::Stream(ResultRows::new(read.columns.clone(), rows, CommandTag::Counted("SELECT")))
        }),
        Job::Copy(plan, step) => run_copy_step(&mut executor, plan, step),
        Job::BeforeCommit(step) => ddl::run_before_commit(&mut executor, step).map(JobOutput::SchemaChange),
        Job::SchemaChange(prepared) => match prepared.statement() {
            Some(Statement::Schema(change)) => ddl::run(&mut executor, change).map(JobOutput::SchemaChange),
            _ => Err(SqlError::internal("the statement is no schema change").into()),
        },
    };
    (output, executor.finish())
}

fn run_copy_step(executor: &mut Executor<'_>, plan: &Plan, step: &CopyStep) -> RunResult<JobOutput> {
    let Action::Insert(insert) = &plan.action else {
        return Err(SqlError::internal("the plan inserts no rows").into());
    };
    match step {
        CopyStep::Collect(last) => {
            executor.collect_copied(plan, insert, last.as_ref()).map(JobOutput::Blocks)
        }
        CopyStep::Load(blocks) => {
            ddl::load_rows(executor, insert.target.table.oid, blocks).map(JobOutput::SchemaChange)
        }
        CopyStep::Insert(blocks) => executor.insert_copied(plan, insert, blocks).map(|()| JobOutput::Done),
    }
}
