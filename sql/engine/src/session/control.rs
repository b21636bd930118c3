//! Begins and ends transactions and savepoints.
//!
//! Every statement runs in a transaction. Without `BEGIN`, that transaction is implicit, and ends at the next sync.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use core_types::MemoryReservation;
use futures_util::future::BoxFuture;
use kv::{KvError, KvSavepoint, KvTransaction, SnapshotPin};
use sql_syntax::ast::{IsolationLevel, TransactionModes};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    SqlSession, StatementOutcome, TransactionStatus,
    boxing::boxed,
    constraints::DeferredChecks,
    notifications::{Channels, SentNotifications},
    running_commit::RunningCommit,
    streams::Stream,
};
use crate::{
    constraint_modes::ConstraintModes,
    executor::{DeferredCheck, Rare, WriterState},
    interruption::sql_error,
    kept_cursors::KeptCursors,
    schema_store::has_changed_schema,
    variables::{Isolation, Variables},
};

/// Maximum number of savepoints that a transaction has at one time.
const MAX_SAVEPOINTS: usize = 100_000;
/// Memory of a savepoint without its variables.
const SAVEPOINT_BYTES: usize = 256;
/// Number of versions of the variables that a session keeps: the current one, the reported one, and that for a rollback.
const VARIABLE_VERSIONS: usize = 3;

/// A transaction, as the session sees it.
pub(super) struct Block {
    pub(super) is_explicit: bool,
    is_failed: bool,
    /// `true` once a statement has ended.
    pub(super) has_statements: bool,
    /// `true` once the client may have learned something about the data. Until then, a newer snapshot does no harm.
    pub(super) has_results: bool,
    /// `true` if the snapshot may lack acknowledged commits, because of `holdfast.max_staleness`.
    pub(super) is_stale: bool,
    /// Exists from the first statement that needs a snapshot.
    pub(super) open: Option<OpenTransaction>,
    variables_at_start: Variables,
    channels_at_start: Channels,
    /// The number of kept cursors that the session had opened.
    cursors_at_start: u64,
    pub(super) notifications: Rare<SentNotifications>,
    pub(super) deferred_checks: Rare<DeferredChecks>,
    /// Number of mutations that the transaction's statements have made, as Spanner counts them.
    pub(super) mutation_count: u64,
    savepoints: Vec<Savepoint>,
}

impl Block {
    pub(super) fn has_savepoints(&self) -> bool {
        !self.savepoints.is_empty()
    }

    /// Returns the number of deferred checks that are older than the last savepoint.
    pub(super) fn checks_before_savepoint(&self) -> usize {
        self.savepoints.last().map_or(0, |last| last.deferred_checks)
    }

    /// Lets a statement [read the deferred checks](DeferredChecks::share).
    pub(super) fn share_checks(&self) -> Weak<Vec<DeferredCheck>> {
        self.deferred_checks.get().map(DeferredChecks::share).unwrap_or_default()
    }

    fn check_count(&self) -> usize {
        self.deferred_checks.get().map_or(0, DeferredChecks::position)
    }

    fn notification_count(&self) -> usize {
        self.notifications.get().map_or(0, SentNotifications::position)
    }

    /// Returns whether the commit has nothing to write, to check or to stop.
    fn is_unchanged(&self) -> bool {
        let has_work = |open: &OpenTransaction| {
            open.transaction.has_changes()
                || open.transaction.has_private_changes()
                || open.stream.is_some()
                || open.writer.rare.get().is_some()
                || !open.writer.row_changes.is_empty()
        };
        self.check_count() == 0 && self.notification_count() == 0 && !self.open.as_ref().is_some_and(has_work)
    }
}

pub(super) struct OpenTransaction {
    pub(super) transaction: KvTransaction,
    pub(super) writer: WriterState,
    pub(super) start: KvSavepoint,
    pub(super) stream: Option<Stream>,
    pin: Option<SnapshotPin>,
}

impl OpenTransaction {
    /// Keeps the snapshot readable until the transaction ends.
    pub(super) fn pin_snapshot(&mut self) {
        self.pin.get_or_insert_with(|| self.transaction.pin_snapshot());
    }
}

/// Returns the transaction of a block. Unlike [`SqlSession::transaction`], it borrows no other part of the session.
pub(super) fn open_transaction(block: &mut Option<Block>) -> SqlResult<&mut OpenTransaction> {
    block.as_mut().and_then(|block| block.open.as_mut()).ok_or_else(lost_error)
}

pub(super) fn lost_error() -> SqlError {
    SqlError::internal("the transaction has no snapshot")
}

struct Savepoint {
    name: String,
    /// `None` if the transaction had no snapshot yet.
    position: Option<KvSavepoint>,
    advisory_position: usize,
    deferred_checks: usize,
    role_changes: usize,
    new_labels: usize,
    notifications: usize,
    channels: Channels,
    constraint_modes: ConstraintModes,
    /// The number of cursors that the session had declared.
    declared_cursors: u64,
    kept_cursors: u64,
    variables: Variables,
    _memory: MemoryReservation,
}

impl SqlSession {
    /// Returns the current transaction, and begins an implicit one if there is none.
    pub(super) fn block(&mut self) -> &mut Block {
        self.block.get_or_insert_with(|| {
            self.state.transaction_time = self.state.statement_time;
            Block {
                is_explicit: false,
                is_failed: false,
                has_statements: false,
                has_results: false,
                is_stale: false,
                open: None,
                variables_at_start: self.state.variables.clone(),
                channels_at_start: self.channels.clone(),
                cursors_at_start: self.state.cursors.opened,
                notifications: Rare::default(),
                deferred_checks: Rare::default(),
                mutation_count: 0,
                savepoints: Vec::new(),
            }
        })
    }

    /// Gives the current transaction its first snapshot.
    pub(super) fn open(&mut self, mut transaction: KvTransaction) {
        let (start, writer) = (transaction.savepoint(), WriterState::new(&self.state, &self.services.memory));
        self.block().open = Some(OpenTransaction { transaction, writer, start, stream: None, pin: None });
    }

    pub(super) fn transaction(&mut self) -> SqlResult<&mut KvTransaction> {
        Ok(&mut open_transaction(&mut self.block)?.transaction)
    }

    /// Returns whether the session is inside `BEGIN`.
    pub fn status(&self) -> TransactionStatus {
        match &self.block {
            Some(block) if block.is_failed => TransactionStatus::Failed,
            Some(block) if block.is_explicit => TransactionStatus::InTransaction,
            _ => TransactionStatus::Idle,
        }
    }

    /// Returns a number that changes whenever a transaction ends.
    pub fn transaction_number(&self) -> u64 {
        self.transaction_number
    }

    /// Commits the implicit transaction, if there is one.
    ///
    /// # Errors
    /// 40001 after a conflict, 57P03 without a majority, and 08007 if the outcome is unknown.
    pub async fn sync(&mut self) -> SqlResult<()> {
        self.statements.last_text.clear();

        // After a short statement, nothing is left to wait for.
        let is_done = self.subscription.is_none()
            && self.services.advisory_locks.get().is_none()
            && (self.status() != TransactionStatus::Idle || self.commit_if_unchanged());
        let outcome = if is_done { Ok(()) } else { self.commit_and_catch_up().await };
        self.show_idle();
        outcome
    }

    fn commit_and_catch_up(&mut self) -> BoxFuture<'_, SqlResult<()>> {
        boxed(move || async move {
            let outcome =
                if self.status() == TransactionStatus::Idle { self.commit_block().await } else { Ok(()) };
            self.release_advisory_locks().await;
            if self.subscription.is_some() && self.block.is_none() {
                boxed(|| self.catch_up_with_notifications()).await;
            }
            outcome
        })
    }

    /// Aborts the transaction after an error. Its locks are released at once, back to the last savepoint.
    pub fn fail(&mut self) {
        match &mut self.block {
            Some(block) if block.is_explicit => {
                block.is_failed = true;
                match block.savepoints.len().checked_sub(1) {
                    Some(last) => self.return_to(last),
                    None => {
                        block.open = None;
                        self.services.if_advisory_locks(|locks| locks.roll_back_to(0));
                    }
                }
            }
            _ => self.end_block(false),
        }
    }

    fn has_temporary_changes(&self) -> bool {
        let open = self.block.as_ref().and_then(|block| block.open.as_ref());
        open.is_some_and(|open| open.transaction.has_private_changes())
    }

    /// Does what waits for the commit: deferred checks, changes of roles, `ON COMMIT` and notifications. Adds the new version of a changed
    /// schema to the transaction, and the check that its advisory locks are still held. Adds the roles that it creates to `new_roles`.
    async fn prepare_commit(&mut self, new_roles: &mut Vec<String>) -> SqlResult<()> {
        if self.running_stream().is_some() {
            boxed(|| self.end_stream(true)).await?;
        }
        if self.block.as_ref().is_some_and(|block| block.check_count() > 0) {
            boxed(|| self.run_deferred_checks()).await?;
        }
        if !self.state.role_changes.0.is_empty() {
            boxed(|| self.prepare_role_changes(new_roles)).await?;
        }
        if self.has_temporary_changes() {
            boxed(|| self.run_commit_actions()).await?;
        }
        if self.block.as_ref().is_some_and(|block| block.notification_count() > 0) {
            self.write_notifications()?;
        }
        let Some(open) = self.block.as_mut().and_then(|block| block.open.as_mut()) else { return Ok(()) };
        let epochs = self.services.if_advisory_locks(|locks| locks.epochs()).unwrap_or_default();
        if !epochs.is_empty() {
            Box::pin(self.engine.advisory_locks.confirm(
                &self.client,
                self.node,
                &epochs,
                &mut open.transaction,
            ))
            .await?;
        }
        if has_changed_schema(&open.transaction, &self.state.schema.database) {
            boxed(|| self.merge_schema_version()).await?;
        }
        Ok(())
    }

    pub(super) async fn commit_block(&mut self) -> SqlResult<()> {
        if self.commit_if_unchanged() {
            return Ok(());
        }
        boxed(|| self.commit_with(false)).await.map(drop)
    }

    /// Ends a transaction that has only read, for which [`SqlSession::commit_with`] would find nothing to do. Returns
    /// `false` and leaves the transaction open otherwise.
    fn commit_if_unchanged(&mut self) -> bool {
        let is_unchanged = self.block.as_ref().is_none_or(Block::is_unchanged)
            && self.state.role_changes.0.is_empty()
            && self.services.advisory_locks.get().is_none();
        if is_unchanged {
            self.has_committed_changes = false;
            self.end_block(true);
        }
        is_unchanged
    }

    /// Commits the transaction. With `is_timed`, it must have a fence, and the result is its timestamp.
    pub(super) async fn commit_with(&mut self, is_timed: bool) -> SqlResult<Option<u64>> {
        let (has_temporary_changes, mut new_roles) = (self.has_temporary_changes(), Vec::new());
        let prepared = self.prepare_commit(&mut new_roles).await;
        let prepared =
            if prepared.is_ok() { self.timestamp_fields(is_timed).await } else { prepared.map(|()| None) };
        let open = self.block.as_mut().and_then(|block| block.open.take()).filter(|_| prepared.is_ok());
        self.has_committed_changes =
            open.as_ref().is_some_and(|open| open.transaction.has_changes() || has_temporary_changes);
        self.seen.lacks_commit |= self.has_committed_changes;
        let result = match open {
            Some(OpenTransaction { mut transaction, mut writer, .. }) => {
                transaction.cancel_when(self.commit_cancel_check());
                let changes = std::mem::take(&mut writer.row_changes);
                let (summaries, dropped) = match writer.rare.get_mut() {
                    Some(rare) => (std::mem::take(&mut rare.summaries), std::mem::take(&mut rare.dropped)),
                    None => Default::default(),
                };
                let result = match prepared.ok().flatten() {
                    _ if writer.has_read_etcd() => {
                        boxed(|| self.commit_with_etcd(transaction, writer)).await.map(|()| None)
                    }
                    Some(fields) => {
                        let commit = Box::pin(transaction.commit_timed(fields));
                        RunningCommit::new(commit, &self.services, writer).await.map(Some)
                    }
                    None if !self.has_committed_changes => Ok(None),
                    None => {
                        RunningCommit::new(transaction.commit(), &self.services, writer).await.map(|()| None)
                    }
                };
                let result = result.map_err(|error| match error.code {
                    SqlState::QUERY_CANCELED => {
                        self.supervisor.check_stop().err().unwrap_or_else(|| sql_error(KvError::LockTimeout))
                    }
                    _ => error,
                });
                result.inspect(|_| {
                    self.services.statistics.add_commit(&self.state.schema.database, summaries, changes);
                    dropped.into_iter().for_each(|storage| self.services.statistics.forget(storage));
                })
            }
            None => prepared.map(|_| None),
        };
        if has_temporary_changes {
            self.temporary_memory.resize(self.client.private_bytes());
        }
        // A repeated transaction must not get the same snapshot again.
        self.seen.lacks_commit |= result.is_err();
        let mut role_result = Ok(());
        match &result {
            Ok(_) if self.state.role_changes.0.is_empty() => {}
            Ok(_) => role_result = boxed(|| self.apply_role_changes()).await,
            // The grants of a transaction that may be committed need their roles.
            Err(error) if error.code == SqlState::TRANSACTION_RESOLUTION_UNKNOWN => {}
            Err(_) => boxed(|| self.drop_prepared_roles(new_roles)).await,
        }
        self.end_block(result.is_ok() && (role_result.is_ok() || self.has_committed_changes));
        role_result.and(result)
    }

    /// Returns the function that says whether a commit must stop. Timeouts end only its wait for another commit.
    /// They do not limit its own writes, which may come from many statements that each met the timeout.
    fn commit_cancel_check(&self) -> impl Fn(Option<Duration>) -> bool + use<> {
        let (canceller, clock) = (self.services.canceller.clone(), self.services.clock.clone());
        let (deadline, lock_timeout) = (self.supervisor.deadline, self.state.variables.lock_timeout());
        let ends_wait = move |waited| {
            lock_timeout.is_some_and(|timeout| waited >= timeout)
                || deadline.is_some_and(|deadline| clock.time_since_boot() >= deadline)
        };
        move |waited| {
            canceller.is_cancelled()
                || waited.is_some_and(|waited| ends_wait(waited) || canceller.check_open().is_err())
        }
    }

    pub(super) fn end_block(&mut self, has_committed: bool) {
        let Some(block) = self.block.take() else { return };
        if !has_committed {
            (self.state.variables, self.channels) = (block.variables_at_start, block.channels_at_start);
        }
        self.update_subscription();
        self.services.if_advisory_locks(|locks| locks.roll_back_to(0));
        self.state.variables.end_transaction();
        self.state.constraint_modes = ConstraintModes::default();
        self.state.new_labels.clear();
        self.state.role_changes.0.clear();
        self.state.row_numbers.lock().clear();
        if self.variables_memory.bytes() > 0 {
            self.variables_memory.resize(VARIABLE_VERSIONS * self.state.variables.memory_bytes_beyond(None));
        }
        if !self.cursors.is_empty() {
            self.cursors.retain(|_, cursor| {
                cursor.is_committed |= has_committed;
                cursor.is_committed && cursor.is_held
            });
        }
        KeptCursors::retain(&mut self.state.cursors, |cursor| {
            cursor.is_held && (has_committed || cursor.number < block.cursors_at_start)
        });
        self.free_unused_definitions(has_committed);
        self.count_transaction(has_committed);
        self.transaction_number += 1;
    }

    pub(super) fn begin(&mut self, modes: TransactionModes, tag: &str) -> SqlResult<StatementOutcome> {
        if std::mem::replace(&mut self.block().is_explicit, true) {
            self.warn(SqlState::ACTIVE_SQL_TRANSACTION, "there is already a transaction in progress");
        }
        self.set_modes(modes, "transaction")?;
        Ok(StatementOutcome::done(tag))
    }

    /// Ends the transaction for `COMMIT` or `ROLLBACK`.
    pub(super) async fn end(&mut self, should_commit: bool) -> SqlResult<StatementOutcome> {
        let status = self.status();
        if status == TransactionStatus::Idle {
            self.warn(SqlState::NO_ACTIVE_SQL_TRANSACTION, "there is no transaction in progress");
        }
        if should_commit && status != TransactionStatus::Failed {
            return self.commit_block().await.map(|()| StatementOutcome::done("COMMIT"));
        }
        self.end_block(false);
        Ok(StatementOutcome::done("ROLLBACK"))
    }

    /// Sets the variables of the modes whose names begin with `prefix`.
    pub(super) fn set_modes(&mut self, modes: TransactionModes, prefix: &str) -> SqlResult<()> {
        let isolation = modes.isolation.map(|level| match level {
            IsolationLevel::ReadUncommitted => "read uncommitted",
            IsolationLevel::ReadCommitted => "read committed",
            IsolationLevel::RepeatableRead => "repeatable read",
            IsolationLevel::Serializable => "serializable",
        });
        let switch = |value: Option<bool>| value.map(|is_on| if is_on { "on" } else { "off" });
        let all = [
            ("isolation", isolation),
            ("read_only", switch(modes.is_read_only)),
            ("deferrable", switch(modes.is_deferrable)),
        ];
        for (name, value) in all.into_iter().filter(|(_, value)| value.is_some()) {
            self.change_variables(|variables| variables.set_text(&format!("{prefix}_{name}"), value, false))?;
        }
        Ok(())
    }

    /// Changes variables. Fails if the transaction's modes would change too late.
    pub(super) fn change_variables(
        &mut self,
        change: impl FnOnce(&mut Variables) -> SqlResult<()>,
    ) -> SqlResult<()> {
        let mut changed = self.state.variables.clone();
        change(&mut changed)?;
        self.state.rights.authorize_variables(Some(&self.state.variables), &changed)?;
        if self.block.as_ref().is_some_and(|block| block.has_results || !block.savepoints.is_empty()) {
            changed.check_late_change(&self.state.variables)?;
        }
        // The reservation shrinks only at the end of the transaction, because a rollback restores larger values.
        let bytes = VARIABLE_VERSIONS * changed.memory_bytes_beyond(None);
        if bytes > self.variables_memory.bytes() {
            self.variables_memory = self.services.memory.keep(bytes, 0)?;
        }
        self.state.variables = changed;
        Ok(())
    }

    pub(super) fn require_explicit(&mut self, command: &str) -> SqlResult<&mut Block> {
        let message = || format!("{command} can only be used in transaction blocks");
        let explicit = self.block.as_mut().filter(|block| block.is_explicit);
        explicit.ok_or_else(|| SqlError::new(SqlState::NO_ACTIVE_SQL_TRANSACTION, message()))
    }

    /// Fails unless this is the first statement of an implicit transaction.
    pub(super) fn require_alone(&mut self, command: &str) -> SqlResult<()> {
        let block = self.block();
        if block.is_explicit || block.has_statements {
            let message = format!("{command} cannot run inside a transaction block");
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        }
        Ok(())
    }

    pub(super) fn add_savepoint(&mut self, name: &str) -> SqlResult<StatementOutcome> {
        let (variables, memory) = (self.state.variables.clone(), self.services.memory.clone());
        let (advisory_position, declared_cursors) =
            (self.services.advisory_position(), self.declared_cursors);
        let (constraint_modes, role_changes) =
            (self.state.constraint_modes.clone(), self.state.role_changes.0.len());
        let (channels, kept_cursors) = (self.channels.clone(), self.state.cursors.opened);
        let new_labels = self.state.new_labels.len();
        let block = self.require_explicit("SAVEPOINT")?;
        if block.savepoints.len() >= MAX_SAVEPOINTS {
            let message = format!("a transaction can have at most {MAX_SAVEPOINTS} savepoints");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let earlier = block.savepoints.last().map_or(&block.variables_at_start, |last| &last.variables);
        let is_shared = Arc::ptr_eq(
            &channels,
            block.savepoints.last().map_or(&block.channels_at_start, |last| &last.channels),
        );
        let bytes = SAVEPOINT_BYTES * (1 + if is_shared { 0 } else { channels.len() })
            + constraint_modes.memory_bytes()
            + variables.memory_bytes_beyond(Some(earlier));
        let memory = memory.keep(bytes, block.savepoints.len())?;
        let position = block.open.as_mut().map(|open| open.transaction.savepoint());
        block.savepoints.push(Savepoint {
            name: name.to_owned(),
            position,
            advisory_position,
            deferred_checks: block.check_count(),
            role_changes,
            new_labels,
            notifications: block.notification_count(),
            channels,
            constraint_modes,
            declared_cursors,
            kept_cursors,
            variables,
            _memory: memory,
        });
        Ok(StatementOutcome::done("SAVEPOINT"))
    }

    fn find_savepoint(&mut self, name: &str, command: &str) -> SqlResult<usize> {
        let found =
            self.require_explicit(command)?.savepoints.iter().rposition(|savepoint| savepoint.name == name);
        let message = || format!("savepoint \"{name}\" does not exist");
        found.ok_or_else(|| SqlError::new(SqlState::INVALID_SAVEPOINT_SPECIFICATION, message()))
    }

    pub(super) fn release(&mut self, name: &str) -> SqlResult<StatementOutcome> {
        let position = self.find_savepoint(name, "RELEASE SAVEPOINT")?;
        let was_read_only = self.block().savepoints[position].variables.is_read_only();
        self.block().savepoints.truncate(position);
        // `READ ONLY` after a savepoint lasts only as long as that savepoint.
        if self.state.variables.is_read_only() && !was_read_only {
            self.state.variables.set_text("transaction_read_only", Some("off"), true)?;
        }
        Ok(StatementOutcome::done("RELEASE"))
    }

    pub(super) fn roll_back_to(&mut self, name: &str) -> SqlResult<StatementOutcome> {
        let position = self.find_savepoint(name, "ROLLBACK TO SAVEPOINT")?;
        let block = self.block();
        if block.has_results && block.open.is_none() {
            return Err(SqlError::internal("the transaction was lost"));
        }
        block.is_failed = false;
        self.return_to(position);
        Ok(StatementOutcome::done("ROLLBACK"))
    }

    /// Undoes everything after a savepoint, which itself stays.
    fn return_to(&mut self, position: usize) {
        // A serializable transaction keeps the checks of its reads, because the client has seen those rows.
        let keeps_checks = self.state.variables.isolation() == Isolation::Serializable;
        let Some(block) = &mut self.block else { return };
        block.savepoints.truncate(position + 1);
        let savepoint = &block.savepoints[position];
        if let Some(open) = &mut block.open {
            let position = savepoint.position.unwrap_or(open.start);
            open.transaction.roll_back_to(position);
            if !keeps_checks {
                open.transaction.undo(position);
            }
        }
        self.services.if_advisory_locks(|locks| locks.roll_back_to(savepoint.advisory_position));
        self.cursors.retain(|_, cursor| cursor.number < savepoint.declared_cursors);
        KeptCursors::retain(&mut self.state.cursors, |cursor| cursor.number < savepoint.kept_cursors);
        self.first_closed_portal =
            self.first_closed_portal.into_iter().chain([savepoint.declared_cursors]).min();
        block.deferred_checks.roll_back_to(savepoint.deferred_checks);
        block.notifications.roll_back_to(savepoint.notifications);
        self.channels = savepoint.channels.clone();
        self.state.role_changes.0.truncate(savepoint.role_changes);
        self.state.new_labels.truncate(savepoint.new_labels);
        self.state.constraint_modes = savepoint.constraint_modes.clone();
        self.state.variables = savepoint.variables.clone();
    }
}
