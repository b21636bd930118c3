//! Collects the locks of a run. The session takes them afterwards, except for those whose outcome the run needs.

use kv::LockMode;
use sql_syntax::ast::{LockWait, QualifiedName, TableLockMode};
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{Executor, Purpose, ReadCheck, frame::Frame, lock_intervals::MAX_ROW_LOCKS};
use crate::{
    interruption::{LockName, RunResult, Wait, lock_not_available},
    keys::{
        Users, advisory_key, definition_key, lock_mark_key, prefix_range, rewrite_key, use_key, users_key,
    },
    plan::{AdvisoryCall, RowLock},
    schema::is_temporary,
    table_locks::{announce_table_lock, check_table_lock, lock_mode, lockable_tables},
};

impl Executor<'_> {
    /// Lets the session take a lock after this run.
    pub(crate) fn lock(&self, key: Vec<u8>, mode: LockMode) {
        self.effects.borrow_mut().locks.push((key, mode));
    }

    /// Works like [`Executor::lock`], and limits the waits of the statement.
    pub(crate) fn lock_within(&self, key: Vec<u8>, mode: LockMode, timeout: std::time::Duration) {
        self.lock(key, mode);
        self.rare_effects().lock_timeout = Some(timeout);
    }

    /// Lets the statement fail if a temporary object of another session needs a definition that it drops.
    pub(crate) fn claim_for_drop(&self, oid: u32, is_table: bool) -> RunResult<()> {
        if is_temporary(oid) {
            return Ok(());
        }
        let database = self.state.schema.database.oid;
        let users = users_key(database, Users::TemporaryObjects(oid));
        self.rare_effects().immediate_locks.push((users, LockMode::AccessExclusive));
        let mark = lock_mark_key(database, oid);
        let is_marked = is_table && self.transaction().get(&mark, self.tier)?.is_some();
        if is_marked { self.write(mark, None) } else { Ok(()) }
    }

    /// Locks a key that the run reads, if its statement or its transaction does so.
    ///
    /// Such locks only prevent conflicts, so they end at [`MAX_ROW_LOCKS`].
    pub(super) fn lock_read(&self, key: &[u8]) -> SqlResult<()> {
        if matches!(self.attempts.purpose, Purpose::ExclusiveRead) {
            self.check(ReadCheck::Key(key.to_vec()))?;
        } else if !self.writer().locks_reads {
            return Ok(());
        }
        if self.effects.borrow().locks.len() + self.transaction().lock_count() < MAX_ROW_LOCKS {
            self.memory.borrow_mut().add(64 + key.len())?;
            self.lock(key.to_vec(), LockMode::NoKeyUpdate);
        }
        Ok(())
    }

    pub(super) fn definition_key(&self, oid: u32) -> Vec<u8> {
        definition_key(self.state.schema.database.oid, oid)
    }

    /// Lets changes of a definition wait until this transaction has ended.
    pub(super) fn protect_definition(&self, oid: u32) -> SqlResult<()> {
        self.use_definition(oid, Some(LockMode::RowExclusive)).and_then(|()| self.use_definition(oid, None))
    }

    /// Locks a table in `ROW SHARE` mode, and makes this transaction fail if the table is rewritten or dropped nevertheless.
    pub(super) fn protect_row_keys(&self, oid: u32) -> SqlResult<()> {
        // A check of the definition would also fail after the changes that this lock permits, such as a new index.
        self.use_definition(oid, Some(LockMode::RowShare))?;
        self.check(ReadCheck::Key(rewrite_key(self.state.schema.database.oid, oid)))
    }

    /// Deletes a table's [`rewrite_key`], which fails the transactions that have lost their row locks in that table.
    pub(crate) fn announce_rewrite(&self, oid: u32) -> RunResult<()> {
        self.write(rewrite_key(self.state.schema.database.oid, oid), None)
    }

    /// Locks a definition, or checks it if there is no mode. The statements of a loop do that only once.
    pub(super) fn use_definition(&self, oid: u32, mode: Option<LockMode>) -> SqlResult<()> {
        let is_new = self.effects.borrow_mut().touch().used_definitions.insert((oid, mode));
        match mode {
            _ if !is_new => {}
            Some(mode) => self.lock(self.definition_key(oid), mode),
            None => self.check(ReadCheck::Key(self.definition_key(oid)))?,
        }
        Ok(())
    }

    /// Runs `LOCK TABLE` in a function.
    pub(super) fn lock_tables(
        &self,
        names: &[QualifiedName],
        mode: TableLockMode,
        waits: bool,
    ) -> RunResult<()> {
        let mode = lock_mode(mode);
        for name in names {
            for oid in lockable_tables(self.state, name, mode)? {
                if mode == LockMode::AccessExclusive && self.rare_effects().closed_tables.insert(oid) {
                    let readers = users_key(self.state.schema.database.oid, Users::Readers(oid));
                    if !waits {
                        self.lock_at_once(&readers, mode, &format!("relation \"{}\"", name.name))?;
                    }
                    self.lock(readers, mode);
                }
                if !waits {
                    self.lock_at_once(
                        &self.definition_key(oid),
                        mode,
                        &format!("relation \"{}\"", name.name),
                    )?;
                }
                self.use_definition(oid, Some(mode))?;
                announce_table_lock(&mut self.transaction_mut(), self.state, oid, mode)?;
                check_table_lock(&mut self.transaction_mut(), self.state, oid, mode)?;
            }
        }
        Ok(())
    }

    /// Takes a lock of `NOWAIT` within a function, whose handlers may expect the error.
    fn lock_at_once(&self, key: &[u8], mode: LockMode, object: &str) -> RunResult<()> {
        let is_refused = self.attempts.is_skipped(key);
        if is_refused || !self.try_lock(key, mode)? { Err(lock_not_available(object).into()) } else { Ok(()) }
    }

    /// Locks a definition that a schema change changes in this `mode`. Without a mode, the change only uses it.
    pub(crate) fn lock_definition(&self, oid: u32, mode: Option<LockMode>) -> RunResult<()> {
        let key = self.definition_key(oid);
        let Some(mode) = mode else {
            self.protect_definition(oid)?;
            let id = self.writer().id();
            return self.write(use_key(&key, &id.to_be_bytes()), None);
        };
        let (from, to) = prefix_range(use_key(&key, &[]));
        self.lock(key, mode);
        Ok(self.check(ReadCheck::Range(from, to))?)
    }

    /// Waits for the open transactions that have read a table, and makes new ones wait.
    pub(crate) fn lock_out_readers(&self, oid: u32) -> RunResult<()> {
        assert!(!is_temporary(oid), "no other session reads a temporary table");
        let key = users_key(self.state.schema.database.oid, Users::Readers(oid));
        self.lock(key.clone(), LockMode::AccessExclusive);

        // A reader that has waited finds this change below its lock, and so takes a new snapshot.
        let id = self.transaction().id().to_be_bytes();
        self.write([&key[..], &id].concat(), None)
    }

    /// Lets the session lock a definition if this run fails. An open transaction may be removing the cause.
    pub(crate) fn lock_after_failure(&self, oid: u32, mode: LockMode) {
        self.rare_effects().failure_locks.insert(self.definition_key(oid), mode);
    }

    /// Makes a claim. If another transaction has it, the statement waits.
    pub(crate) fn claim(&self, key: Vec<u8>) -> RunResult<()> {
        self.lock(key.clone(), LockMode::Update);
        self.write(key, None)
    }

    /// Makes a claim, unless an open transaction has it.
    pub(crate) fn try_claim(&self, key: Vec<u8>) -> RunResult<bool> {
        if self.attempts.is_skipped(&key) || !self.try_lock(&key, LockMode::Update)? {
            return Ok(false);
        }
        self.rare_effects().optional_locks.push((key.clone(), LockMode::Update));
        self.write(key, None).map(|()| true)
    }

    /// Takes a lock at once. Returns `false` if it is not free.
    fn try_lock(&self, key: &[u8], mode: LockMode) -> RunResult<bool> {
        Ok(self.transaction().holds(key, mode) || self.wait(Wait::RowLock(key.to_vec(), mode))?)
    }

    /// Asks for the locks of the current row. Returns `false` if the row is left out, because others have locked it.
    pub(super) fn lock_rows(&self, locks: &[RowLock], frame: &Frame<'_>) -> RunResult<bool> {
        for RowLock { target, mode, wait } in locks {
            let key = frame.row_key(target);
            if *wait == LockWait::NoWait && self.locals().is_some() {
                self.lock_at_once(key, *mode, "row")?;
            }
            // The first run assumes that all rows are free. After a refusal, each row is tried when it is reached.
            let is_tried = *wait == LockWait::SkipLocked && self.attempts.remembered.was_refused;
            if self.attempts.is_skipped(key) || (is_tried && !self.try_lock(key, *mode)?) {
                return Ok(false);
            }
        }
        self.transaction().rely_on_locks();
        for RowLock { target, mode, wait } in locks {
            let key = frame.row_key(target).to_vec();
            let check = if *mode == LockMode::KeyShare { ReadCheck::NotDeleted } else { ReadCheck::Key };
            self.check(check(key.clone()))?;
            if *wait != LockWait::SkipLocked && !self.transaction().holds(&key, *mode) {
                self.attempts.since_snapshot.has_explicit_lock.set(true);
            }
            let mut effects = self.effects.borrow_mut();
            if *mode == LockMode::KeyShare {
                effects.rare.key_shared_rows.push(key.clone());
            }
            match wait {
                LockWait::Wait => effects.locks.push((key, *mode)),
                LockWait::NoWait => effects.rare.immediate_locks.push((key, *mode)),
                LockWait::SkipLocked => effects.rare.optional_locks.push((key, *mode)),
            }
        }
        Ok(true)
    }

    /// Calls a function of advisory locks. No argument is NULL.
    pub(super) fn call_advisory(&self, call: AdvisoryCall, arguments: &[Datum]) -> RunResult<Datum> {
        // Others can see a lock, so it could pass on what the queries of the console read.
        if !matches!(call, AdvisoryCall::Lock { is_of_transaction: true, .. })
            || self.state.variables.is_read_only()
        {
            self.state.rights.require_unrestricted("this function of advisory locks")?;
        }
        let key = advisory_key(self.state.schema.database.oid, arguments.iter().filter_map(Datum::as_int));
        let locks = || self.services.advisory_locks.lock();
        Ok(match call {
            AdvisoryCall::Lock { is_shared, is_of_transaction, waits } => {
                let name = LockName { key, is_shared };
                let is_held = locks().is_held(&name);
                let is_refused =
                    !waits && self.attempts.remembered.refused_advisory_locks.borrow().contains(&name);
                let is_taken = is_held || (!is_refused && self.wait(Wait::Advisory(name.clone(), waits))?);
                if is_taken {
                    locks().lock(name, is_of_transaction);
                }
                if waits { "".into() } else { is_taken.into() }
            }
            AdvisoryCall::Unlock { is_shared } => {
                let was_held = locks().unlock(LockName { key, is_shared });
                if !was_held {
                    self.memory.borrow_mut().add(256)?;
                    let mode = if is_shared { "ShareLock" } else { "ExclusiveLock" };
                    self.notice(SqlError::new(
                        SqlState::WARNING,
                        format!("you don't own a lock of type {mode}"),
                    ));
                }
                was_held.into()
            }
            AdvisoryCall::UnlockAll => {
                locks().unlock_all();
                "".into()
            }
        })
    }

    /// Waits, or ends this run so that the session can wait. Returns `false` if a lock is refused.
    pub(super) fn wait(&self, wait: Wait) -> RunResult<bool> {
        let is_granted = (self.host)(&self.transaction(), &wait)?;
        // `SKIP LOCKED` may pass all rows of another statement's interval. The next run can try them again.
        if is_granted
            || !matches!(wait, Wait::RowLock(..))
            || self.attempts.remembered.skipped.borrow().len() < MAX_ROW_LOCKS
        {
            self.attempts.record(wait, is_granted);
            self.memory.borrow_mut().add(128)?;
        }
        Ok(is_granted)
    }
}
