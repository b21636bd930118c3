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
//!
//! [`Next`] names the states between these steps. Plain functions go from one state as far as they can without waiting, and
//! [`SqlSession::run_until_valid`] waits for what the returned state names. A short read goes from `Job` to `Done` in one call.
//!
//! ```text
//! Job --> (TableLocks) --> (Thread) --> the run --> (Locks) --> Done
//!  ^                                       |           |
//!  |<------------- Resource <--------------|           |
//!  '-------------- Snapshot <--------------'-----------'
//! ```

use std::sync::Arc;

use core_types::ReadTier;
use kv::{KvError, SnapshotPin};
use runtime::compute::is_compute_thread;
use sql_syntax::Dialect;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    SqlSession,
    boxing::boxed,
    control::open_transaction,
    jobs::{Job, JobOutput, Work},
    locks::EarlierLocks,
    retry::Retry,
    streams::RowSource,
};
use crate::{
    executor::{Attempts, Effects, Purpose, RareEffects, TransactionScope},
    interruption::{Interruption, sql_error},
    variables::Isolation,
};

/// Number of times that a statement runs again because its late reads are stale. Then it fails.
const MAX_LATE_SNAPSHOTS: u32 = 8;

/// Says what a statement needs next.
enum Next {
    /// A run begins, and needs the job for the schema of its snapshot.
    Job,
    /// The job needs the locks of the readers of the tables with these OIDs.
    TableLocks(Job, Vec<u32>),
    /// The job is long, and needs a statement thread.
    Thread(Job),
    /// The job is a long query without effects. It needs a thread that sends its rows while the client reads them.
    Stream(RowSource),
    /// The run was interrupted. The next one needs what it has lacked, such as data from another node.
    Resource(Interruption),
    /// The run has ended. Its result counts once it has its locks, and if nobody has changed its rows meanwhile.
    Locks(SqlResult<JobOutput>, Effects),
    /// The run is undone, and the next one needs a newer snapshot.
    Snapshot(Outdated),
    /// The statement is complete. The caller applies the effects.
    Done(JobOutput, Effects),
}

/// Names what makes a snapshot too old for a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outdated {
    /// Another transaction has changed a row that the run has locked.
    LockedRows,
    /// The run has read rows, the clock or a sequence too early, before the previous holder of a lock had ended.
    LateReads,
    /// Others may have committed while the run was waiting for something else than a row, such as a table's lock or the
    /// end of a sleep. Or the run has failed with an error that newer rows may mend.
    OtherReads,
}

/// Holds what the session keeps between the runs of one statement. The executor sees only the [`Attempts`].
struct Runs {
    retry: Retry,
    earlier: EarlierLocks,
    /// The position of the transaction's advisory locks before the statement.
    advisory_start: usize,
    /// Number of the snapshots that were taken for [`Outdated::LateReads`].
    late_snapshots: u32,
    /// `true` once the statement has run again because [newer rows may mend its error](SqlSession::needs_newest_rows).
    has_newest_rows: bool,
    /// `true` if the current job is a plan.
    is_plan: bool,
    /// Keeps the snapshot of a long run readable until the next run.
    _pin: Option<SnapshotPin>,
    #[cfg(test)]
    discards_run: bool,
}

impl SqlSession {
    /// Runs `work` until a run is valid, and returns the output and the effects of that run.
    pub(super) async fn run_until_valid(
        &mut self,
        work: Work<'_>,
        attempts: &mut Attempts,
    ) -> SqlResult<(JobOutput, Effects)> {
        let statement = if let Work::Statement(prepared) = work { prepared.statement() } else { None };
        self.take_snapshot_for(statement).await?;
        let tier = self.admit(&work, attempts).await?;
        let mut runs = self.begin_runs(tier)?;

        let mut next = Next::Job;
        loop {
            next = match next {
                Next::Job => {
                    runs._pin = None;
                    let job = self.job(&work, attempts).await?;
                    self.start_job(job, &mut runs, attempts)?
                }
                Next::TableLocks(job, oids) => {
                    if boxed(|| self.lock_for_reading(oids)).await? {
                        self.begin_run(job, &mut runs, attempts)?
                    } else {
                        boxed(|| self.refresh()).await?;
                        Next::Job
                    }
                }
                Next::Thread(job) => {
                    self.supervisor.leave_worker().await?;
                    self.run_here(&job, &mut runs, attempts)?
                }
                Next::Stream(source) => {
                    let parameters = Attempts::new(std::mem::take(&mut attempts.parameters), Purpose::Plain);
                    let rows = boxed(|| self.stream(source, parameters)).await?;
                    Next::Done(JobOutput::Stream(rows), Effects::default())
                }
                Next::Resource(need) => {
                    boxed(|| self.provide(need, &mut runs.retry, attempts)).await?;
                    self.undo_run(&runs)?;
                    Next::Job
                }
                Next::Locks(result, effects) => {
                    boxed(|| self.lock_and_validate(result, effects, &mut runs, attempts)).await?
                }
                Next::Snapshot(cause) => {
                    boxed(|| self.renew_snapshot(cause, &mut runs, attempts)).await?;
                    Next::Job
                }
                Next::Done(output, effects) => return Ok((output, effects)),
            };
        }
    }

    fn begin_runs(&mut self, tier: ReadTier) -> SqlResult<Runs> {
        let start = self.transaction()?.savepoint();
        Ok(Runs {
            retry: Retry::new(tier),
            earlier: EarlierLocks::new(start),
            advisory_start: self.services.advisory_position(),
            late_snapshots: 0,
            has_newest_rows: false,
            is_plan: false,
            _pin: None,
            #[cfg(test)]
            discards_run: self.engine.discards_first_runs,
        })
    }

    /// Begins a run, unless the job must lock tables first.
    fn start_job(&mut self, job: Job, runs: &mut Runs, attempts: &mut Attempts) -> SqlResult<Next> {
        let oids = match &job {
            Job::Plan(plan) => self.tables_to_lock(plan, attempts.scope == TransactionScope::Alone)?,
            _ => Vec::new(),
        };
        if oids.is_empty() { self.begin_run(job, runs, attempts) } else { Ok(Next::TableLocks(job, oids)) }
    }

    /// Drops what the previous run has left in the session, and runs the job here if it is short.
    fn begin_run(&mut self, job: Job, runs: &mut Runs, attempts: &mut Attempts) -> SqlResult<Next> {
        self.state.deferred_settings.lock().clear();
        self.services.if_advisory_locks(|locks| locks.undo_run(runs.advisory_start));
        runs.is_plan = matches!(job, Job::Plan(_));
        runs.earlier.is_query = job.is_query() && !matches!(attempts.purpose, Purpose::Execute(_));

        if job.is_long() {
            runs.retry.tier = ReadTier::Disk;
        }
        if runs.retry.tier == ReadTier::Memory && !is_compute_thread() {
            return self.run_here(&job, runs, attempts);
        }

        let open = open_transaction(&mut self.block)?;
        if attempts.purpose.may_stream()
            && !open.writer.locks_reads
            && let Some(source) = RowSource::of(&job)
        {
            return Ok(Next::Stream(source));
        }
        runs._pin = Some(open.transaction.pin_snapshot());
        Ok(Next::Thread(job))
    }

    /// Runs the job once on this thread.
    fn run_here(&mut self, job: &Job, runs: &mut Runs, attempts: &mut Attempts) -> SqlResult<Next> {
        let (output, effects) = self.run_supervised(job, attempts, &runs.retry)?;
        match output {
            #[cfg(test)]
            Ok(_) if std::mem::take(&mut runs.discards_run) => self.undo_run(runs).map(|()| Next::Job),
            Ok(output) => self.end_run(Ok(output), effects, runs, attempts),
            Err(interruption) => self.end_interrupted_run(interruption, job, effects, runs, attempts),
        }
    }

    /// Ends a run that has a result. Without locks and rare effects, nothing can make that result invalid.
    fn end_run(
        &mut self,
        result: SqlResult<JobOutput>,
        effects: Effects,
        runs: &Runs,
        attempts: &mut Attempts,
    ) -> SqlResult<Next> {
        if effects.locks.is_empty() && effects.rare.get().is_none() {
            self.accept_run(result, effects)
        } else if attempts.correct_clock(&effects) {
            self.undo_run(runs).map(|()| Next::Job)
        } else {
            Ok(Next::Locks(result, effects))
        }
    }

    #[cold]
    fn end_interrupted_run(
        &mut self,
        interruption: Interruption,
        job: &Job,
        mut effects: Effects,
        runs: &mut Runs,
        attempts: &mut Attempts,
    ) -> SqlResult<Next> {
        if matches!(job, Job::SchemaChange(_)) {
            effects.locks = Vec::from_iter(std::mem::take(&mut effects.rare.failure_locks));
            effects.rare.optional_locks.clear();
        }
        let error = match interruption {
            Interruption::Error(error) => error,
            Interruption::NeedsSnapshot => {
                return self.reject_run(Outdated::OtherReads, &effects, runs, attempts);
            }
            need @ (Interruption::NeedsThread
            | Interruption::NeedsNumbers(..)
            | Interruption::NeedsWait(_)) => {
                return Ok(Next::Resource(need));
            }
        };

        // Numbers of sequences never roll back, so `currval` also knows those of a statement that fails.
        if let Some(rare) = effects.rare.get()
            && let Some(values) = &rare.sequence_values
            && rare.set_values.is_empty()
        {
            self.sequence_values = Some(Arc::new(values.clone()));
        }

        if !runs.has_newest_rows && self.needs_newest_rows(&error) {
            runs.has_newest_rows = true;
            attempts.since_snapshot.needs_barrier.set(true);
            self.reject_run(Outdated::OtherReads, &effects, runs, attempts)
        } else if job.may_depend_on_others(&error) {
            self.end_run(Err(error), effects, runs, attempts)
        } else {
            self.accept_run(Err(error), effects)
        }
    }

    /// Takes the locks of a run, and accepts the run if what it has read is still current.
    async fn lock_and_validate(
        &mut self,
        result: SqlResult<JobOutput>,
        mut effects: Effects,
        runs: &mut Runs,
        attempts: &mut Attempts,
    ) -> SqlResult<Next> {
        let earlier_releases = runs.earlier.releases;
        let read_tables: Vec<u32> =
            effects.rare.get().map(|rare| rare.read_tables.iter().copied().collect()).unwrap_or_default();
        if !read_tables.is_empty() && !boxed(|| self.lock_for_reading(read_tables)).await? {
            return self.reject_run(Outdated::OtherReads, &effects, runs, attempts);
        }

        if effects.needs_locks() {
            if !self.take_locks(&effects, attempts, &mut runs.earlier).await? {
                attempts.since_snapshot.has_new_lock.set(true);
                return self.undo_run(runs).map(|()| Next::Job);
            }
            let has_failed = result.is_err();
            if !self.is_valid(&mut effects, has_failed, &mut runs.earlier).await? {
                return self.reject_run(Outdated::LockedRows, &effects, runs, attempts);
            }
        }

        let Some(rare) = effects.rare.get_mut() else { return self.accept_run(result, effects) };
        let cause = if runs.late_snapshots == 0 && self.has_early_values(rare, attempts)? {
            Outdated::LateReads
        } else if rare.late_reads.relies_on_held_locks && runs.earlier.releases > earlier_releases {
            Outdated::OtherReads
        } else {
            if rare.late_reads.reads.is_empty() || !boxed(|| self.has_stale_reads(rare, attempts)).await? {
                return self.accept_run(result, effects);
            }
            Outdated::LateReads
        };
        self.reject_run(cause, &effects, runs, attempts)
    }

    /// Makes a run the last one of its statement. The client gets the notices of a failed run before its error.
    fn accept_run(&mut self, result: SqlResult<JobOutput>, mut effects: Effects) -> SqlResult<Next> {
        let error = match result {
            Ok(output) => return Ok(Next::Done(output, effects)),
            Err(error) => error,
        };
        if let Some(rare) = effects.rare.take() {
            self.add_notices(rare.notices);
        }
        Err(self.state.schema.name_types(error))
    }

    /// Undoes a run whose snapshot is too old. Fails if the statement may not take a newer one.
    #[cold]
    fn reject_run(
        &mut self,
        cause: Outdated,
        effects: &Effects,
        runs: &mut Runs,
        attempts: &mut Attempts,
    ) -> SqlResult<Next> {
        self.undo_run(runs)?;
        attempts.record_conflict();
        runs.late_snapshots += u32::from(cause == Outdated::LateReads);
        if !self.may_refresh() || runs.late_snapshots > MAX_LATE_SNAPSHOTS {
            return Err(sql_error(KvError::Conflict));
        }

        // `SKIP LOCKED` may take other rows now, and must not hide the earlier ones from others.
        let may_take_other_rows = runs.is_plan && cause != Outdated::LateReads;
        if may_take_other_rows && effects.rare.get().is_some_and(|rare| !rare.optional_locks.is_empty()) {
            self.release_earlier(&mut runs.earlier)?;
        }
        Ok(Next::Snapshot(cause))
    }

    /// Undoes the changes of a run, and keeps its locks. Fails if the statement must stop instead of running again.
    fn undo_run(&mut self, runs: &Runs) -> SqlResult<()> {
        self.transaction()?.undo(runs.earlier.start);
        self.supervisor.check_stop()
    }

    async fn renew_snapshot(
        &mut self,
        cause: Outdated,
        runs: &mut Runs,
        attempts: &mut Attempts,
    ) -> SqlResult<()> {
        if attempts.since_snapshot.needs_barrier.take() {
            self.barrier().await?;
        }
        self.refresh().await?;

        runs.retry.fetches = 0;
        attempts.since_snapshot.has_new_lock.set(false);
        if attempts.since_snapshot.has_explicit_lock.take() || cause == Outdated::LockedRows {
            attempts.redraw();
        }
        Ok(())
    }

    /// Returns whether a run may have read the clock or a sequence before the previous holder of an explicit lock has done so.
    fn has_early_values(&mut self, effects: &RareEffects, attempts: &Attempts) -> SqlResult<bool> {
        Ok(attempts.since_snapshot.has_explicit_lock.get()
            && effects.depends_on_time()
            && self.may_refresh()
            && self.transaction()?.has_later_commits())
    }

    /// Returns whether a commit since the snapshot has changed what the late reads of a run have found.
    async fn has_stale_reads(
        &mut self,
        effects: &mut RareEffects,
        attempts: &mut Attempts,
    ) -> SqlResult<bool> {
        if attempts.since_snapshot.needs_barrier.take() {
            self.barrier().await?;
        }
        match self.transaction()?.validate_reads(effects.late_reads.reads.take()).await {
            Err(KvError::Conflict) => Ok(true),
            other => other.map(|()| false).map_err(sql_error),
        }
    }

    /// Returns whether a row that is newer than the snapshot may mend an error. Spanner writes on top of the newest rows.
    fn needs_newest_rows(&self, error: &SqlError) -> bool {
        matches!(error.code, SqlState::NO_DATA | SqlState::FOREIGN_KEY_VIOLATION)
            && self.state.dialect != Dialect::Postgresql
            && self.state.variables.isolation() == Isolation::Serializable
    }
}
