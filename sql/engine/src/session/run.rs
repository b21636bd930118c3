//! Runs a statement that reads or changes data, as often as it takes (ADR 38).
//!
//! 1. The executor runs the statement on a snapshot, and collects the locks that it needs.
//! 2. The session takes these locks, and waits for them if necessary.
//! 3. If no other transaction has changed the locked rows or the late reads since the snapshot, the statement is complete.
//! 4. Otherwise the session undoes the statement and goes back to step 1 with a newer snapshot. It keeps the locks, so
//!    the same rows cannot change again. REPEATABLE READ must keep its snapshot, and fails instead. SERIALIZABLE fails
//!    only if something has changed that an earlier statement has read.
//!
//! A run that fails because of the rows it has found takes the same steps. Its error counts only if step 3 confirms them.

use std::sync::Arc;

use core_types::ReadTier;
use kv::{KvError, KvTransaction};
use runtime::compute::is_compute_thread;
use sql_syntax::{Dialect, ast::Statement};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    PreparedSql, SqlSession, StatementOutcome,
    control::{Block, OpenTransaction},
    locks::EarlierLocks,
    retry::Retry,
    streams::RowSource,
};
use crate::{
    command_names::command_name,
    ddl::{self, SchemaChangeOutcome},
    executor::{
        Attempts, BoundRead, BuildStage, CommitStep, CopyStep, DeferredCheck, Effects, Executor, Host,
        IndexBuild, PlanOutput, Services,
    },
    interruption::{Interruption, RunResult, Wait, read_only_error, sql_error},
    kept_cursors::duplicate_cursor,
    key_operations::{KeyRead, Mutations},
    plan::{Action, Plan},
    results::{CommandTag, Notice, ResultRows},
    schema::is_temporary,
    spill::Extent,
    system::SessionState,
    variables::Isolation,
};

/// Memory of waiting notices beyond which the session drops further ones.
const MAX_NOTICE_BYTES: usize = 4 << 20;
/// Number of times that a statement runs again because its late reads are stale. Then it fails.
const MAX_LATE_SNAPSHOTS: u32 = 8;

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

impl SqlSession {
    pub(super) async fn run_statement(
        &mut self,
        prepared: &PreparedSql,
        attempts: Attempts,
        is_last: bool,
    ) -> SqlResult<StatementOutcome> {
        let output = self.run_job(prepared, attempts, is_last).await?;
        if let (JobOutput::Plan(plan, output), Some(block)) = (&output, &mut self.block) {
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
        attempts.is_alone = may_retry;
        attempts.may_end_transaction =
            may_retry && matches!(prepared.statement(), Some(Statement::Call(_) | Statement::Do(_)));
        attempts.sequence_values = self.sequence_values.clone();
        attempts.earlier_checks = self.block().deferred_checks.share();
        loop {
            let result = self.run_until_valid(Work::Statement(prepared), &mut attempts).await;
            let block = self.block();
            block.has_results |= block.open.is_some();
            let (output, mut effects) = result?;
            let (suspended, earlier_notices) = (effects.suspended.take(), self.notices.len());
            self.apply(effects).await?;
            let ended = match &suspended {
                Some(suspended) if !suspended.is_commit => {
                    self.end_block(false);
                    Ok(())
                }
                _ if commits && !matches!(output, JobOutput::Stream(_)) => self.commit_block().await,
                _ => Ok(()),
            };
            match ended {
                Err(error) if error.code == SqlState::SERIALIZATION_FAILURE && may_retry => {
                    attempts.begin_again();
                    self.notices.truncate(earlier_notices);
                }
                Ok(()) if suspended.is_some() => {
                    self.state.statement_time = self.state.now();
                    attempts = Attempts::with(std::mem::take(&mut attempts.parameters), Vec::new());
                    (attempts.resumed, attempts.may_end_transaction) = (suspended, true);
                    attempts.sequence_values = self.sequence_values.clone();
                    self.adopt_role();
                    self.release_advisory_locks().await;
                    self.supervisor().share_worker().await;
                }
                result => return result.map(|()| output),
            }
        }
    }

    /// Runs a part of a statement, deferred checks or a step of the commit.
    pub(super) async fn run_step(&mut self, job: Job, mut attempts: Attempts) -> SqlResult<JobOutput> {
        attempts.sequence_values = self.sequence_values.clone();
        if matches!(job, Job::Copy(..)) {
            attempts.earlier_checks = self.block().deferred_checks.share();
        }
        let (output, effects) = self.run_until_valid(Work::Job(job), &mut attempts).await?;
        self.apply(effects).await.map(|()| output)
    }

    /// Runs a job that has no input and no result.
    pub(super) async fn run_without_statement(&mut self, job: Job) -> SqlResult<()> {
        self.run_step(job, Attempts::default()).await.map(drop)
    }

    /// Completes the parameters of users' types, and authorizes a schema change. Returns the tier from which the first run may read.
    async fn admit(&mut self, prepared: &PreparedSql, attempts: &mut Attempts) -> SqlResult<ReadTier> {
        let types = prepared.parameter_types();
        if types.iter().any(|sql_type| sql_type.base.is_user_defined()) {
            self.supervisor().run(|| attempts.resolve_user_type(types, &self.state)).await?;
        }
        let fills_index =
            matches!(attempts.index_build, Some(IndexBuild { stage: BuildStage::Fill { .. }, .. }));
        let Some(Statement::Schema(change)) = prepared.statement().filter(|_| !fills_index) else {
            return Ok(ReadTier::Memory);
        };
        if self.state.variables.is_read_only() {
            return Err(read_only_error(command_name(change)));
        }
        ddl::authorize(&self.state, change).map(|()| ReadTier::Disk)
    }

    pub(super) async fn run_until_valid(
        &mut self,
        work: Work<'_>,
        attempts: &mut Attempts,
    ) -> SqlResult<(JobOutput, Effects)> {
        let statement = if let Work::Statement(prepared) = work { prepared.statement() } else { None };
        self.take_snapshot_for(statement).await?;
        let mut retry = Retry::new(match work {
            Work::Statement(prepared) => self.admit(prepared, attempts).await?,
            Work::Job(Job::Copy(..)) => ReadTier::Disk,
            Work::Read(_) | Work::Job(_) => ReadTier::Memory,
        });
        let mut earlier = EarlierLocks::new(self.transaction()?.savepoint());
        let (mut has_newest_rows, mut late_snapshots) = (false, 0);
        #[cfg(test)]
        let mut discards_run = self.engine.discards_first_runs;
        let advisory_start = self.services.advisory_locks.lock().position();
        loop {
            let job = match &work {
                Work::Statement(prepared) => self.job(prepared, attempts).await?,
                Work::Read(read) => Job::Read(Box::pin(self.bind_read(read)).await?),
                Work::Job(job) => job.clone(),
            };
            if let Job::Plan(plan) = &job
                && let oids @ [_, ..] = &self.tables_to_lock(plan, attempts.is_alone)?[..]
                && !Box::pin(self.lock_for_reading(oids.to_vec())).await?
            {
                Box::pin(self.refresh()).await?;
                continue;
            }
            self.state.deferred_settings.lock().clear();
            self.services.advisory_locks.lock().undo_run(advisory_start);
            let (mut may_take_other_rows, releases) = (matches!(job, Job::Plan(_)), earlier.releases);
            earlier.is_query = attempts.arguments.is_empty()
                && matches!(&job, Job::Plan(plan) if plan.layout.rules.is_empty() && !plan.layout.has_calls && !plan.writes_topic());
            if matches!(&job, Job::Plan(plan) if plan.is_long()) || matches!(job, Job::IndexBuild(_)) {
                retry.tier = ReadTier::Disk;
            }
            let is_long = retry.tier == ReadTier::Disk || is_compute_thread();
            let locks_reads = attempts.is_exclusive
                || self.block().open.as_ref().is_some_and(|open| open.writer.locks_reads);
            if is_long
                && !attempts.is_measured
                && !attempts.keeps_rows
                && !locks_reads
                && attempts.arguments.is_empty()
                && let Some(source) = RowSource::of(&job)
            {
                let parameters = Attempts::with(std::mem::take(&mut attempts.parameters), Vec::new());
                let rows = Box::pin(self.stream(source, parameters)).await?;
                return Ok((JobOutput::Stream(rows), Effects::default()));
            }
            let _pin = if is_long { Some(self.transaction()?.pin_snapshot()) } else { None };
            if retry.tier == ReadTier::Disk {
                self.supervisor().leave_worker().await?;
            }
            let (output, mut effects) =
                self.run_supervised(&job, attempts, retry.tier, retry.place.is_some())?;
            let has_failed = output.is_err();
            // Numbers of sequences never roll back, so `currval` also knows those of a statement that fails.
            if let (Err(Interruption::Error(_)), Some(values)) = (&output, &effects.sequence_values)
                && effects.set_values.is_empty()
            {
                self.sequence_values = Arc::new(values.clone());
            }
            if has_failed && matches!(job, Job::SchemaChange(_)) {
                effects.locks = Vec::from_iter(std::mem::take(&mut effects.failure_locks));
                effects.optional_locks.clear();
            }
            let mut has_changed_rows = false;
            let has_conflict = match output {
                Err(Interruption::Error(error)) if !has_newest_rows && self.needs_newest_rows(&error) => {
                    has_newest_rows = true;
                    attempts.needs_barrier.set(true);
                    true
                }
                Err(Interruption::Error(error)) if !may_depend_on_others(&error, &job) => {
                    return Err(self.failure(error, effects));
                }
                Err(Interruption::NeedsSnapshot) => true,
                Err(
                    need @ (Interruption::NeedsThread
                    | Interruption::NeedsNumbers(..)
                    | Interruption::NeedsWait(_)),
                ) => {
                    Box::pin(self.provide(need, &mut retry, attempts)).await?;
                    false
                }
                #[cfg(test)]
                Ok(_) if std::mem::take(&mut discards_run) => false,
                _ if attempts.correct_clock(&effects) => false,
                _ if !effects.read_tables.is_empty()
                    && !Box::pin(self.lock_for_reading(effects.read_tables.iter().copied().collect()))
                        .await? =>
                {
                    true
                }
                _ if effects.needs_locks() && !self.take_locks(&effects, attempts, &mut earlier).await? => {
                    attempts.has_new_lock.set(true);
                    false
                }
                _ if effects.needs_locks()
                    && !self.is_valid(&mut effects, has_failed, &mut earlier).await? =>
                {
                    has_changed_rows = true;
                    true
                }
                _ if late_snapshots == 0 && self.has_early_values(&effects, attempts)? => {
                    (late_snapshots, may_take_other_rows) = (1, false);
                    true
                }
                _ if effects.late_reads.relies_on_held_locks && earlier.releases > releases => true,
                _ if !effects.late_reads.reads.is_empty()
                    && Box::pin(self.has_stale_reads(&mut effects, attempts)).await? =>
                {
                    (late_snapshots, may_take_other_rows) = (late_snapshots + 1, false);
                    true
                }
                Ok(output) => return Ok((output, effects)),
                Err(Interruption::Error(error)) => return Err(self.failure(error, effects)),
            };
            self.transaction()?.undo(earlier.start);
            self.supervisor().check_stop()?;
            if has_conflict {
                attempts.has_conflicted = true;
                if !self.may_refresh() || late_snapshots > MAX_LATE_SNAPSHOTS {
                    return Err(sql_error(KvError::Conflict));
                }
                // `SKIP LOCKED` may take other rows now, and must not hide the earlier ones from others.
                if may_take_other_rows && !effects.optional_locks.is_empty() {
                    self.release_earlier(&mut earlier)?;
                }
                if attempts.needs_barrier.take() {
                    self.barrier().await?;
                }
                self.refresh().await?;
                (retry.fetches, attempts.has_new_lock) = (0, false.into());
                if attempts.has_explicit_lock.take() || has_changed_rows {
                    attempts.drawn.get_mut().redraw();
                }
            }
        }
    }

    /// Returns the error of a statement's last run. The client gets its notices first.
    fn failure(&mut self, error: SqlError, effects: Effects) -> SqlError {
        self.add_notices(effects.notices);
        self.state.schema.name_types(error)
    }

    /// Returns whether a run may have read the clock or a sequence before the previous holder of an explicit lock has done so.
    fn has_early_values(&mut self, effects: &Effects, attempts: &Attempts) -> SqlResult<bool> {
        Ok(attempts.has_explicit_lock.get()
            && effects.depends_on_time()
            && self.may_refresh()
            && self.transaction()?.has_later_commits())
    }

    /// Returns whether a commit since the snapshot has changed what the late reads of a run have found.
    async fn has_stale_reads(&mut self, effects: &mut Effects, attempts: &mut Attempts) -> SqlResult<bool> {
        if attempts.needs_barrier.take() {
            self.barrier().await?;
        }
        match self.transaction()?.validate_reads(effects.late_reads.reads.take()).await {
            Err(KvError::Conflict) => Ok(true),
            other => other.map(|()| false).map_err(sql_error),
        }
    }

    /// Keeps notices for the client. A procedure that commits in a loop cannot collect any number of them.
    fn add_notices(&mut self, notices: Vec<Notice>) {
        let bytes: usize = if notices.is_empty() {
            0
        } else {
            self.notices.iter().map(|notice| 256 + notice.error.message.len()).sum()
        };
        if bytes < MAX_NOTICE_BYTES {
            self.notices.extend(notices);
        }
    }

    /// Returns whether a row that is newer than the snapshot may mend an error. Spanner writes on top of the newest rows.
    fn needs_newest_rows(&self, error: &SqlError) -> bool {
        matches!(error.code, SqlState::NO_DATA | SqlState::FOREIGN_KEY_VIOLATION)
            && self.state.dialect != Dialect::Postgresql
            && self.state.variables.isolation() == Isolation::Serializable
    }

    async fn job(&mut self, prepared: &PreparedSql, attempts: &mut Attempts) -> SqlResult<Job> {
        if let Some(step) = attempts.index_build.clone() {
            return Ok(Job::IndexBuild(step));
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
            Box::pin(self.wait(&Wait::Topics)).await?;
            attempts.record(Wait::Topics, true);
        }
        Ok(Job::Plan(plan))
    }

    /// Runs a job once on this thread.
    fn run_supervised(
        &mut self,
        job: &Job,
        attempts: &Attempts,
        tier: ReadTier,
        has_place: bool,
    ) -> SqlResult<(RunResult<JobOutput>, Effects)> {
        let (supervisor, tier) = (self.supervisor(), if is_compute_thread() { ReadTier::Disk } else { tier });
        let mut open = self.block().open.take().ok_or_else(lost_error)?;
        let host = |transaction: &KvTransaction, wait: &Wait| {
            self.host().wait_in_run(transaction, wait, tier, has_place)
        };
        let run = || run_once(job, &mut open, &self.state, &self.services, attempts, &host, tier);
        let outcome = supervisor.attempt(tier == ReadTier::Memory, run);
        self.block().open = Some(open);
        Ok(outcome.unwrap_or_else(|stop| (Err(stop.into()), Effects::default())))
    }

    pub(super) fn transaction(&mut self) -> SqlResult<&mut KvTransaction> {
        Ok(&mut self.block().open.as_mut().ok_or_else(lost_error)?.transaction)
    }

    /// Gives the transaction the snapshot for its next statement, and the session the schema of that snapshot.
    pub(super) async fn take_snapshot(&mut self) -> SqlResult<()> {
        self.take_snapshot_for(None).await
    }

    /// Works like [`SqlSession::take_snapshot`]. If `statement` is a query, the snapshot may be [stale](super::staleness).
    pub(super) async fn take_snapshot_for(&mut self, statement: Option<&Statement>) -> SqlResult<()> {
        if self.running_stream().is_some() {
            Box::pin(self.end_stream(false)).await?;
        }
        let is_open = self.block().open.is_some();
        if !is_open
            || self.state.variables.isolation() == Isolation::ReadCommitted
            || !self.block().has_results
        {
            if let Some(staleness) = self.allowed_staleness(statement) {
                return Box::pin(self.take_stale_snapshot(staleness)).await;
            } else if is_open {
                self.barrier().await?;
                self.transaction()?.refresh().await.map_err(sql_error)?;
            } else {
                let transaction =
                    self.supervisor().wait_for(self.client.begin()).await?.map_err(sql_error)?;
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
    async fn barrier(&mut self) -> SqlResult<()> {
        self.supervisor().wait_for(self.transaction()?.barrier()).await?.map_err(sql_error)
    }

    pub(super) fn may_refresh(&mut self) -> bool {
        self.state.variables.isolation() != Isolation::RepeatableRead || !self.block().has_results
    }

    pub(super) async fn refresh(&mut self) -> SqlResult<()> {
        self.transaction()?.refresh().await.map_err(sql_error)?;
        self.load_schema().await
    }

    /// Applies the effects of a complete statement. Its locks are taken already.
    pub(super) async fn apply(&mut self, effects: Effects) -> SqlResult<()> {
        if let Some(OpenTransaction { writer, .. }) = &mut self.block().open {
            effects
                .row_changes
                .into_iter()
                .for_each(|(storage, changes)| writer.row_changes.entry(storage).or_default().add(changes));
        }
        if !effects.deferred_checks.is_empty() {
            self.block().deferred_checks.add(effects.deferred_checks)?;
        }
        self.add_notices(effects.notices);
        effects.audited.into_iter().for_each(|description| self.state.rights.report_change(description));
        effects
            .notifications
            .into_iter()
            .try_for_each(|notification| self.block().notifications.add(notification))?;
        if let Some(schema) = effects.schema {
            self.state.schema = schema;
            Box::pin(self.protect_used_definitions()).await?;
        }
        for oid in effects.closed_tables {
            Box::pin(self.mark_as_locked(oid)).await?;
        }
        if let Some(role_changes) = effects.role_changes {
            self.state.role_changes = role_changes;
        }
        if let Some(cursors) = effects.cursors {
            self.cursors
                .keys()
                .find(|name| cursors.columns(name).is_some())
                .map_or(Ok(()), |name| Err(duplicate_cursor(name)))?;
            self.state.cursors = cursors;
        }
        self.state.new_labels.extend(effects.new_labels);
        if let Some(modes) = effects.constraint_modes {
            self.state.constraint_modes = modes;
        }
        for subscription in effects.subscriptions {
            match subscription {
                (true, Some(channel)) => Box::pin(self.listen(&channel)).await?,
                (_, channel) => self.unlisten(channel.as_deref()),
            }
        }
        if let Some(values) = effects.sequence_values {
            self.sequence_values = Arc::new(values);
        }
        for (sequence, number, is_used) in effects.set_values {
            self.seen.lacks_commit = true;
            Box::pin(self.engine.sequences.set(&self.client, &sequence, number, is_used)).await?;
        }
        let settings = std::mem::take(&mut *self.state.deferred_settings.lock());
        for (name, value, is_local) in settings {
            self.change_variables(|variables| variables.set_text(&name, Some(&value), is_local))?;
        }
        Ok(())
    }
}

/// Returns whether an open transaction may be removing the cause of an error.
///
/// These errors are about a number of rows (class 21), a value (22) or a constraint (23). In a schema change, they may also be
/// about dependent objects (2B) or definitions (42). A function may fail in any way because of its rows.
fn may_depend_on_others(error: &SqlError, job: &Job) -> bool {
    match (job, error.code.0) {
        (Job::IndexBuild(_), _) => false,
        (_, [b'5', b'3' | b'4' | b'7', ..]) => false,
        _ if error.context.is_some() => true,
        (_, [b'2', b'1'..=b'3', ..]) | (Job::SchemaChange(_), [b'2', b'B', ..] | [b'4', b'2', ..]) => true,
        _ => false,
    }
}

/// Works like [`SqlSession::transaction`], for callers that also borrow other parts of the session.
pub(super) fn open_transaction(block: &Option<Block>) -> SqlResult<&KvTransaction> {
    Ok(&block.as_ref().and_then(|block| block.open.as_ref()).ok_or_else(lost_error)?.transaction)
}

pub(super) fn lost_error() -> SqlError {
    SqlError::internal("the transaction has no snapshot")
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
    let columns = match (plan.columns.clone(), &tag) {
        (None, CommandTag::Fixed(tag)) => return StatementOutcome::done(tag),
        (columns, _) => columns.unwrap_or_default(),
    };
    StatementOutcome::Rows(ResultRows { has_committed, ..ResultRows::new(columns, rows, tag) })
}
