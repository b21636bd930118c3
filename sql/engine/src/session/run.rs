//! Runs a statement that reads or changes data, as often as it takes (ADR 38).
//!
//! 1. The executor runs the statement on a snapshot, and collects the locks that it needs.
//! 2. The session takes these locks, and waits for them if necessary.
//! 3. If no other transaction has changed the locked rows since the snapshot, the statement is complete.
//! 4. Otherwise the session undoes the statement and goes back to step 1 with a newer snapshot. It keeps the locks, so
//!    the same rows cannot change again. REPEATABLE READ must keep its snapshot, and fails instead. SERIALIZABLE fails
//!    only if something has changed that an earlier statement has read.
//!
//! A run that fails because of the rows it has found takes the same steps. Its error counts only if step 3 confirms them.

use std::sync::Arc;

use core_types::ReadTier;
use kv::{KvError, KvTransaction, RowLockMode};
use runtime::{compute::is_compute_thread, request_memory::unmeasured};
use sql_syntax::ast::{SchemaStatement, Statement};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{PreparedSql, SqlSession, StatementOutcome, control::OpenTransaction};
use crate::{
    ddl::{self, SchemaChangeOutcome},
    executor::{
        Attempts, BuildStage, Effects, Executor, IndexBuild, PlanOutput, Services, WriterState,
        read_only_error,
    },
    interruption::{Interruption, RunResult, sql_error},
    keys::schema_key,
    plan::{Action, Plan},
    results::{CommandTag, Notice, ResultRows},
    schema_store::{load_schema, schema_version},
    system::SessionState,
    variables::Isolation,
};

/// The work that one run executes.
enum Job {
    Plan(Arc<Plan>),
    SchemaChange(PreparedSql),
    IndexBuild(IndexBuild),
}

pub(super) enum JobOutput {
    /// The next step of the index build.
    IndexBuild(IndexBuild),
    Plan(Arc<Plan>, PlanOutput),
    SchemaChange(SchemaChangeOutcome),
}

fn run_once(
    job: &Job,
    open: &mut OpenTransaction,
    state: &SessionState,
    services: &Services,
    attempts: &Attempts,
    tier: ReadTier,
) -> (RunResult<JobOutput>, Effects) {
    let mut executor =
        Executor::new(&mut open.transaction, &mut open.writer, state, services, attempts, tier);
    let output = match job {
        Job::Plan(plan) => executor.run_plan(plan).map(|output| JobOutput::Plan(plan.clone(), output)),
        Job::IndexBuild(build) => match build.stage {
            BuildStage::Fill { .. } => {
                ddl::continue_index_build(&mut executor, build).map(JobOutput::IndexBuild)
            }
            BuildStage::End { is_complete } => {
                ddl::end_index_build(&mut executor, build, is_complete).map(JobOutput::SchemaChange)
            }
        },
        Job::SchemaChange(prepared) => match prepared.statement() {
            Some(Statement::Schema(change)) => ddl::run(&mut executor, change).map(JobOutput::SchemaChange),
            _ => Err(SqlError::internal("the statement is no schema change").into()),
        },
    };
    (output, executor.finish())
}

impl SqlSession {
    pub(super) async fn run_statement(
        &mut self,
        prepared: &PreparedSql,
        attempts: Attempts,
        is_last: bool,
    ) -> SqlResult<StatementOutcome> {
        Ok(match self.run_job(prepared, attempts, is_last).await? {
            JobOutput::Plan(plan, output) => {
                plan_outcome(&plan, output, self.block.is_none() && self.has_committed_changes)
            }
            JobOutput::SchemaChange(SchemaChangeOutcome { tag, .. }) => StatementOutcome::Done { tag },
            JobOutput::IndexBuild(_) => return Err(SqlError::internal("the index is not complete")),
        })
    }

    /// Runs a statement or a step of it. With `is_last`, it also commits an implicit transaction.
    pub(super) async fn run_job(
        &mut self,
        prepared: &PreparedSql,
        mut attempts: Attempts,
        is_last: bool,
    ) -> SqlResult<JobOutput> {
        attempts.sequence_values = self.sequence_values.clone();
        let commits = is_last && !self.block().is_explicit;
        let may_retry = commits && !self.block().has_statements;
        loop {
            let result = self.run_until_valid(prepared, &mut attempts).await;
            let block = self.block();
            block.has_results |= block.open.is_some();
            let (output, effects) = result?;
            if let JobOutput::SchemaChange(SchemaChangeOutcome { schema: Some(schema), .. }) = &output {
                self.state.schema = Arc::new(schema.clone());
            }
            self.apply(effects).await?;
            match if commits { self.commit_block().await } else { Ok(()) } {
                Err(error) if error.code == SqlState::SERIALIZATION_FAILURE && may_retry => {
                    self.notices.clear()
                }
                result => return result.map(|()| output),
            }
        }
    }

    async fn run_until_valid(
        &mut self,
        prepared: &PreparedSql,
        attempts: &mut Attempts,
    ) -> SqlResult<(JobOutput, Effects)> {
        self.take_snapshot().await?;
        let types = prepared.parameter_types();
        if types.iter().any(|sql_type| sql_type.enum_oid().is_some()) {
            self.supervisor().run(|| attempts.resolve_labels(types, &self.state)).await?;
        }
        let mut tier = ReadTier::Memory;
        let fills_index =
            matches!(attempts.index_build, Some(IndexBuild { stage: BuildStage::Fill { .. }, .. }));
        if let Some(Statement::Schema(change)) = prepared.statement().filter(|_| !fills_index) {
            self.lock_schema(change).await?;
            tier = ReadTier::Disk;
        }
        let start = self.transaction()?.savepoint();
        loop {
            let job = match attempts.index_build.clone() {
                Some(step) => Job::IndexBuild(step),
                None => self.job(prepared).await?,
            };
            self.state.deferred_settings.get_mut().clear();
            let is_plan = matches!(job, Job::Plan(_));
            if tier == ReadTier::Disk {
                self.supervisor().leave_worker().await?;
            }
            let (output, mut effects) = self.run_supervised(&job, attempts, tier)?;
            let has_failed = output.is_err();
            let has_conflict = match output {
                Err(Interruption::Error(error)) if !(is_plan && depends_on_rows(&error)) => {
                    return Err(self.state.schema.name_types(error));
                }
                Err(Interruption::NeedsThread) => {
                    tier = ReadTier::Disk;
                    false
                }
                Err(Interruption::NeedsNumbers(sequence, wanted)) => {
                    Box::pin(self.engine.sequences.reserve(&self.client, sequence, wanted)).await?;
                    false
                }
                _ if effects.needs_locks() && !self.take_locks(&effects, attempts).await? => false,
                _ if effects.needs_locks()
                    && !self.is_valid(std::mem::take(&mut effects.locks), has_failed).await? =>
                {
                    true
                }
                Ok(output) => return Ok((output, effects)),
                Err(Interruption::Error(error)) => return Err(self.state.schema.name_types(error)),
            };
            self.transaction()?.undo(start);
            self.supervisor().check_stop()?;
            if has_conflict {
                if !self.may_refresh() {
                    return Err(sql_error(KvError::Conflict));
                }
                self.refresh().await?;
            }
        }
    }

    async fn job(&self, prepared: &PreparedSql) -> SqlResult<Job> {
        if matches!(prepared.statement(), Some(Statement::Schema(_))) {
            return Ok(Job::SchemaChange(prepared.clone()));
        }
        let plan = self.plan(prepared).await?;
        match plan.action {
            _ if !self.state.variables.is_read_only() => Ok(Job::Plan(plan)),
            Action::Select(_) if plan.layout.locks_rows => Err(read_only_error("SELECT FOR UPDATE")),
            Action::Select(_) => Ok(Job::Plan(plan)),
            _ => Err(read_only_error(plan.command())),
        }
    }

    /// Runs a job once on this thread.
    fn run_supervised(
        &mut self,
        job: &Job,
        attempts: &Attempts,
        tier: ReadTier,
    ) -> SqlResult<(RunResult<JobOutput>, Effects)> {
        let (supervisor, tier) = (self.supervisor(), if is_compute_thread() { ReadTier::Disk } else { tier });
        let open = self.block.as_mut().and_then(|block| block.open.as_mut()).ok_or_else(lost_error)?;
        let run = || run_once(job, open, &self.state, &self.services, attempts, tier);
        Ok(supervisor
            .attempt(tier == ReadTier::Memory, run)
            .unwrap_or_else(|stop| (Err(stop.into()), Effects::default())))
    }

    fn transaction(&mut self) -> SqlResult<&mut KvTransaction> {
        Ok(&mut self.block().open.as_mut().ok_or_else(lost_error)?.transaction)
    }

    /// Gives the transaction the snapshot for its next statement, and the session the schema of that snapshot.
    pub(super) async fn take_snapshot(&mut self) -> SqlResult<()> {
        let supervisor = self.supervisor();
        if self.block().open.is_none() {
            let mut transaction = supervisor.wait_for(self.client.begin(), None).await?.map_err(sql_error)?;
            let (start, writer) =
                (transaction.savepoint(), WriterState::new(&self.state, &self.services.memory));
            self.block().open = Some(OpenTransaction { transaction, writer, start });
        } else if self.state.variables.isolation() == Isolation::ReadCommitted || !self.block().has_results {
            supervisor.wait_for(self.transaction()?.barrier(), None).await?.map_err(sql_error)?;
            return self.refresh().await;
        }
        self.load_schema().await
    }

    fn may_refresh(&mut self) -> bool {
        self.state.variables.isolation() != Isolation::RepeatableRead || !self.block().has_results
    }

    async fn refresh(&mut self) -> SqlResult<()> {
        self.transaction()?.refresh().await.map_err(sql_error)?;
        self.load_schema().await
    }

    async fn load_schema(&mut self) -> SqlResult<()> {
        let known = self.state.schema.clone();
        if schema_version(self.transaction()?, &known.database, ReadTier::Memory)
            .is_ok_and(|v| v == known.version)
        {
            return Ok(());
        }
        let (engine, supervisor, transaction) =
            (self.engine.clone(), self.supervisor(), &*self.transaction()?);
        let load = |tier| -> RunResult<_> {
            let read = || {
                let version = schema_version(transaction, &known.database, tier)?;
                if let Some(schema) = engine.cached_schema(known.database.oid, version) {
                    return Ok(schema);
                }
                let schema = Arc::new(load_schema(transaction, &known.database, tier)?);
                engine.cache_schema(schema.clone());
                Ok(schema)
            };
            // All sessions share the schema, so it is not this user's memory.
            supervisor.attempt(tier == ReadTier::Memory, || unmeasured(read))?
        };
        let mut schema = load(ReadTier::Memory);
        if matches!(schema, Err(Interruption::NeedsThread)) {
            supervisor.leave_worker().await?;
            schema = load(ReadTier::Disk);
        }
        self.state.schema = schema.map_err(Interruption::into_error)?;
        Ok(())
    }

    /// Waits until no other transaction changes the schema of this database.
    async fn lock_schema(&mut self, change: &SchemaStatement) -> SqlResult<()> {
        if self.state.variables.is_read_only() {
            return Err(read_only_error(ddl::command_name(change)));
        }
        // A client that may not change the schema must not make others wait.
        ddl::authorize(&self.state, change)?;
        self.lock(&[(schema_key(self.state.schema.database.oid), RowLockMode::Update)], true).await?;
        if self.may_refresh() { self.refresh().await } else { Ok(()) }
    }

    async fn lock(&mut self, locks: &[(Vec<u8>, RowLockMode)], should_wait: bool) -> SqlResult<Vec<Vec<u8>>> {
        if locks.is_empty() {
            return Ok(Vec::new());
        }
        let (supervisor, timeout) =
            (self.supervisor(), self.state.variables.lock_timeout().filter(|_| should_wait));
        supervisor.wait_for(self.transaction()?.lock(locks, should_wait), timeout).await?.map_err(sql_error)
    }

    /// Takes the locks of a run. Returns `false` if the statement must run again, to skip rows that others have locked.
    async fn take_locks(&mut self, effects: &Effects, attempts: &mut Attempts) -> SqlResult<bool> {
        let taken_by_others = self.lock(&effects.optional_locks, false).await?;
        if !taken_by_others.is_empty() {
            attempts.skipped.extend(taken_by_others);
            return Ok(false);
        }
        if !self.lock(&effects.immediate_locks, false).await?.is_empty() {
            return Err(SqlError::new(SqlState::LOCK_NOT_AVAILABLE, "could not obtain lock on row"));
        }
        self.lock(&effects.locks, true).await.map(|_| true)
    }

    /// Returns whether the rows of a run are still as the run has found them.
    async fn is_valid(
        &mut self,
        mut locks: Vec<(Vec<u8>, RowLockMode)>,
        has_failed: bool,
    ) -> SqlResult<bool> {
        // A complete run has written or checked the keys of the other locks.
        locks.retain(|(_, mode)| has_failed || *mode == RowLockMode::Presence);
        let transaction = self.transaction()?;
        match transaction.validate().await.and(transaction.validate_locked(&locks).await) {
            Err(KvError::Conflict) => Ok(false),
            other => other.map(|()| true).map_err(sql_error),
        }
    }

    /// Applies the effects of a complete statement. Its locks are taken already.
    async fn apply(&mut self, effects: Effects) -> SqlResult<()> {
        if self.state.variables.shows_notices() {
            self.notices
                .extend(effects.notices.into_iter().map(|error| Notice { severity: "NOTICE", error }));
        }
        if let Some(values) = effects.sequence_values {
            self.sequence_values = Arc::new(values);
        }
        for (sequence, number, is_used) in effects.set_values {
            Box::pin(self.engine.sequences.set(&self.client, &sequence, number, is_used)).await?;
        }
        let settings = std::mem::take(self.state.deferred_settings.get_mut());
        for (name, value, is_local) in settings {
            self.change_variables(|variables| variables.set_text(&name, Some(&value), is_local))?;
        }
        if !effects.sleep.is_zero() {
            self.supervisor().wait_for(runtime::time::sleep(effects.sleep), None).await?;
        }
        Ok(())
    }
}

/// Returns whether an error is about a number of rows (class 21), a value (22) or a constraint (23).
fn depends_on_rows(error: &SqlError) -> bool {
    matches!(error.code.0, [b'2', b'1'..=b'3', ..])
}

pub(super) fn lost_error() -> SqlError {
    SqlError::internal("the transaction has no snapshot")
}

fn plan_outcome(plan: &Plan, output: PlanOutput, has_committed: bool) -> StatementOutcome {
    let PlanOutput { rows, memory, changed } = output;
    let tag = match plan.action {
        Action::Select(_) => CommandTag::Counted("SELECT"),
        Action::Insert(_) => CommandTag::Fixed(format!("INSERT 0 {changed}")),
        Action::Change(_) => CommandTag::Fixed(format!("{} {changed}", plan.command())),
    };
    let columns = match (plan.columns.clone(), &tag) {
        (None, CommandTag::Fixed(tag)) => return StatementOutcome::done(tag),
        (columns, _) => columns.unwrap_or_default(),
    };
    StatementOutcome::Rows(ResultRows {
        columns,
        rows: rows.into(),
        tag,
        has_committed,
        memory: Arc::new(memory),
    })
}
