//! Collects the locks of a run. The session takes them afterwards, except for those whose outcome the run needs.

use kv::LockMode;
use sql_syntax::ast::LockWait;
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{Executor, ReadCheck, frame::Frame};
use crate::{
    interruption::{LockName, RunResult, Wait},
    keys::{advisory_key, definition_key, prefix_range, reference_key},
    plan::{AdvisoryCall, RowLock},
};

/// Number of OIDs that a statement skips when it first finds that another transaction has taken its own.
const OID_GAP: u32 = 32;

impl Executor<'_> {
    /// Lets the session take a lock after this run.
    pub(crate) fn lock(&self, key: Vec<u8>, mode: LockMode) {
        self.effects.borrow_mut().locks.push((key, mode));
    }

    pub(super) fn definition_key(&self, oid: u32) -> Vec<u8> {
        definition_key(self.state.schema.database.oid, oid)
    }

    /// Lets changes of a definition wait until this transaction has ended.
    pub(super) fn protect_definition(&self, oid: u32) -> SqlResult<()> {
        self.lock(self.definition_key(oid), LockMode::RowExclusive);
        self.check(ReadCheck::Key(self.definition_key(oid)))
    }

    /// Locks a definition that a schema change changes in this `mode`. Without a mode, the change only uses it.
    pub(crate) fn lock_definition(&mut self, oid: u32, mode: Option<LockMode>) -> RunResult<()> {
        let key = self.definition_key(oid);
        let Some(mode) = mode else {
            self.protect_definition(oid)?;
            return self.write(reference_key(&key, &self.writer.id.to_be_bytes()), None);
        };
        let (from, to) = prefix_range(reference_key(&key, &[]));
        self.lock(key, mode);
        Ok(self.check(ReadCheck::Range(from, to))?)
    }

    /// Lets the session lock a definition if this run fails. An open transaction may be removing the cause.
    pub(crate) fn lock_after_failure(&self, oid: u32, mode: LockMode) {
        self.effects.borrow_mut().failure_locks.insert(self.definition_key(oid), mode);
    }

    /// Makes a claim. If another transaction has it, the statement `waits`, or else runs again with a refusal more.
    pub(crate) fn claim(&mut self, key: Vec<u8>, waits: bool) -> RunResult<()> {
        let effects = self.effects.get_mut();
        let locks = if waits { &mut effects.locks } else { &mut effects.optional_locks };
        locks.push((key.clone(), LockMode::Update));
        self.write(key, None)
    }

    /// Returns how many OIDs a schema change skips, because open transactions have taken them.
    pub(crate) fn skipped_oids(&self) -> u32 {
        OID_GAP * ((1 << self.attempts.refusals.min(16)) - 1)
    }

    /// Asks for the locks of the current row. Returns `false` if the row is left out, because others have locked it.
    pub(super) fn lock_rows(&self, locks: &[RowLock], frame: &Frame<'_>) -> RunResult<bool> {
        for RowLock { target, mode, wait } in locks {
            let key = frame.row_key(target);
            // The first run assumes that all rows are free. After a refusal, each row is tried when it is reached.
            let is_tried = *wait == LockWait::SkipLocked && self.attempts.refusals > 0;
            if self.attempts.skipped.borrow().contains(key)
                || (is_tried
                    && !self.transaction.holds(key, *mode)
                    && !self.wait(Wait::RowLock(key.to_vec(), *mode))?)
            {
                return Ok(false);
            }
        }
        for RowLock { target, mode, wait } in locks {
            let key = frame.row_key(target).to_vec();
            let check = if *mode == LockMode::KeyShare { ReadCheck::NotDeleted } else { ReadCheck::Key };
            self.check(check(key.clone()))?;
            let mut effects = self.effects.borrow_mut();
            if *mode == LockMode::KeyShare {
                effects.key_shared_rows.push(key.clone());
            }
            match wait {
                LockWait::Wait => effects.locks.push((key, *mode)),
                LockWait::NoWait => effects.immediate_locks.push((key, *mode)),
                LockWait::SkipLocked => effects.optional_locks.push((key, *mode)),
            }
        }
        Ok(true)
    }

    /// Calls a function of advisory locks. No argument is NULL.
    pub(super) fn call_advisory(&self, call: AdvisoryCall, arguments: &[Datum]) -> RunResult<Datum> {
        let key = advisory_key(self.state.schema.database.oid, arguments.iter().filter_map(Datum::as_int));
        let locks = || self.services.advisory_locks.lock();
        Ok(match call {
            AdvisoryCall::Lock { is_shared, is_of_transaction, waits } => {
                let name = LockName { key, is_shared };
                let is_held = locks().is_held(&name);
                let is_refused = !waits && self.attempts.refused_advisory_locks.borrow().contains(&name);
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
        self.memory.borrow_mut().add(128)?;
        let is_granted = (self.host)(self.transaction, &wait)?;
        self.attempts.record(wait, is_granted);
        Ok(is_granted)
    }
}
