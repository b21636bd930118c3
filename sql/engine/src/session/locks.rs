//! Takes the locks that a run has collected, and those of `LOCK TABLE`.
//!
//! Statements that lock in the same order must not deadlock. But a repeated statement has locks already, and may now need
//! an earlier one. So it never waits for such a lock while it has later ones: it leaves the row out, or releases its locks first.

use std::{collections::BTreeSet, time::Duration};

use kv::{KvError, KvSavepoint, KvTransaction, LockMode};
use sql_syntax::ast::{QualifiedName, TableLockMode};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{SqlSession, StatementOutcome, boxing::boxed, control::open_transaction};
use crate::{
    executor::{Attempts, Effects, Purpose, RareEffects},
    interruption::{lock_not_available, sql_error},
    keys::{Users, users_in},
    privileges::Protected,
    system::SessionState,
    table_locks::{announce_table_lock, check_table_lock, lock_mode, lockable_tables, locks_of_table},
    variables::Isolation,
};

/// Number of times that a statement that changes data releases its locks. Then it keeps them, so that it ends on a busy table.
const MAX_RELEASES: usize = 3;

type Locks = [(Vec<u8>, LockMode)];

/// Remembers the locks of the earlier runs of a statement.
pub(super) struct EarlierLocks {
    /// The position of the transaction before the statement.
    pub(super) start: KvSavepoint,
    /// The locks that the last run has waited for, in their order.
    taken: Vec<(Vec<u8>, LockMode)>,
    pub(super) releases: usize,
    /// `true` if the statement is a query, so that all its locks of rows come from clauses such as `FOR UPDATE`.
    pub(super) is_query: bool,
}

impl EarlierLocks {
    pub(super) fn new(start: KvSavepoint) -> EarlierLocks {
        EarlierLocks { start, taken: Vec::new(), releases: 0, is_query: false }
    }

    fn may_release(&self) -> bool {
        self.is_query || self.releases < MAX_RELEASES
    }

    /// Returns whether all `refused` rows are new in `wanted`, and come before a row that the statement has locked.
    fn are_new_and_early(&self, refused: &BTreeSet<Vec<u8>>, wanted: &Locks) -> bool {
        let taken: BTreeSet<&Vec<u8>> = self.taken.iter().map(|(key, _)| key).collect();
        let last_taken = wanted.iter().rposition(|(key, _)| taken.contains(key)).unwrap_or(0);
        wanted.iter().enumerate().filter(|(_, (key, _))| refused.contains(key)).all(
            |(position, (key, mode))| position < last_taken && !mode.is_of_table() && !taken.contains(key),
        )
    }
}

impl SqlSession {
    /// Takes locks. Without `waits`, returns the keys of those that are not free.
    pub(super) async fn lock(&mut self, locks: &Locks, waits: bool) -> SqlResult<Vec<Vec<u8>>> {
        self.lock_within(locks, waits, self.state.variables.lock_timeout()).await
    }

    async fn lock_within(
        &mut self,
        locks: &Locks,
        waits: bool,
        timeout: Option<Duration>,
    ) -> SqlResult<Vec<Vec<u8>>> {
        if locks.is_empty() {
            return Ok(Vec::new());
        }
        let transaction = &open_transaction(&mut self.block)?.transaction;
        self.supervisor.wait_for(transaction.lock_within(locks, waits, timeout)).await?.map_err(sql_error)
    }

    /// Releases the locks of the statement's earlier runs, unless it has done so too often.
    pub(super) fn release_earlier(&mut self, earlier: &mut EarlierLocks) -> SqlResult<()> {
        if earlier.may_release() {
            self.transaction()?.release_locks(earlier.start);
            earlier.taken.clear();
            earlier.releases += 1;
        }
        Ok(())
    }

    /// Takes the locks of a run. Returns `false` if the statement must run again, without what others have locked.
    pub(super) async fn take_locks(
        &mut self,
        effects: &Effects,
        attempts: &mut Attempts,
        earlier: &mut EarlierLocks,
    ) -> SqlResult<bool> {
        if !effects.locks.starts_with(&earlier.taken) && earlier.may_release() {
            let refused = BTreeSet::from_iter(boxed(|| self.lock(&effects.locks, false)).await?);
            // PostgreSQL does not see these rows either, because it reads only its locked rows again.
            let may_skip = earlier.is_query && self.state.variables.isolation() == Isolation::ReadCommitted;
            if !refused.is_empty() && may_skip && earlier.are_new_and_early(&refused, &effects.locks) {
                attempts.skip(refused);
                return Ok(false);
            }
            if !refused.is_empty() {
                self.release_earlier(earlier)?;
            }
        }
        if let Some(rare) = effects.rare.get().filter(|rare| rare.tries_locks())
            && !boxed(|| self.try_locks(&effects.locks, rare, attempts)).await?
        {
            return Ok(false);
        }
        match self.wait_for_locks(&effects.locks, effects.lock_timeout()).await {
            // An interval also has rows that the statement does not change, so no order of the clients could avoid this.
            Err(error)
                if error.code == SqlState::DEADLOCK_DETECTED
                    && !effects.rare.deadlock_locks.is_empty()
                    && earlier.may_release() =>
            {
                self.release_earlier(earlier)?;
                boxed(|| self.wait_for_locks(&effects.rare.deadlock_locks, effects.lock_timeout()))
                    .await
                    .map(|()| false)
            }
            Err(error)
                if error.code == SqlState::LOCK_NOT_AVAILABLE
                    && effects.locks.iter().any(|(key, _)| users_in(key) == Some(Users::Sessions)) =>
            {
                let error =
                    SqlError::new(SqlState::OBJECT_IN_USE, "the database is being accessed by other users");
                Err(error.with_hint("End their sessions, or use WITH (FORCE)."))
            }
            outcome => outcome.map(|()| true),
        }
    }

    /// Takes the locks for which a run does not wait, after the locks of tables among `awaited`. Returns `false` if an
    /// optional lock is refused.
    async fn try_locks(
        &mut self,
        awaited: &Locks,
        effects: &RareEffects,
        attempts: &mut Attempts,
    ) -> SqlResult<bool> {
        let of_tables: Vec<_> = awaited.iter().filter(|(_, mode)| mode.is_of_table()).cloned().collect();
        self.lock(&of_tables, true).await?;

        let before = self.transaction()?.savepoint();
        let refused = self.lock(&effects.optional_locks, false).await?;
        if !refused.is_empty() {
            // The next run may take other rows. A step of an index build goes on with those before the first refusal.
            if !matches!(attempts.purpose, Purpose::BuildIndex(_)) {
                self.transaction()?.release_locks(before);
            }
            attempts.skip(refused);
            attempts.record_refusal();
            return Ok(false);
        }

        let refused = self.lock(&effects.immediate_locks, false).await?;
        match refused.first().map(|key| users_in(key)) {
            None => Ok(true),
            Some(Some(Users::TemporaryObjects(oid))) => {
                let name = Protected::definition(&self.state.schema, oid).map_or("", |found| found.name);
                let message =
                    format!("cannot drop {name} because a temporary object of another session depends on it");
                Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message))
            }
            Some(_) => Err(lock_not_available("row")),
        }
    }

    /// Takes locks, and waits for the statement's `timeout` or else for that of the session.
    async fn wait_for_locks(&mut self, locks: &Locks, timeout: Option<Duration>) -> SqlResult<()> {
        self.lock_within(locks, true, timeout.or(self.state.variables.lock_timeout())).await.map(drop)
    }

    /// Returns whether the rows and definitions of a run are still as the run has found them.
    pub(super) async fn is_valid(
        &mut self,
        effects: &mut Effects,
        has_failed: bool,
        earlier: &mut EarlierLocks,
    ) -> SqlResult<bool> {
        // A complete run has written or checked the keys of the other locks.
        // PostgreSQL locks tables before it takes the snapshot, so the run must have seen what `LOCK TABLE` has protected.
        let checks_tables = self.may_refresh() && earlier.taken.is_empty();
        let is_unchecked = |mode: LockMode| {
            has_failed || mode == LockMode::Presence || (checks_tables && mode.is_of_table())
        };
        let mut unchecked: Vec<_> =
            effects.locks.iter().filter(|(_, mode)| is_unchecked(*mode)).cloned().collect();
        // Once the rows are locked, their keys cannot change again.
        if let Some(rare) = effects.rare.get_mut()
            && earlier.taken.is_empty()
            && self.state.variables.isolation() == Isolation::ReadCommitted
        {
            unchecked.extend(rare.key_shared_rows.drain(..).map(|key| (key, LockMode::Share)));
        }
        let had_locks = !earlier.taken.is_empty();
        earlier.taken = std::mem::take(&mut effects.locks);
        let transaction = self.transaction()?;
        match transaction.validate().await.and(transaction.validate_locked(&unchecked).await) {
            // If the locks were lost with their leader, other writers could make a long statement run again for ever.
            Err(KvError::Conflict) if had_locks && !earlier.taken.is_empty() => {
                transaction.doubt_locks();
                boxed(|| self.wait_for_locks(&earlier.taken, effects.lock_timeout())).await.map(|()| false)
            }
            Err(KvError::Conflict) => Ok(false),
            other => other.map(|()| true).map_err(sql_error),
        }
    }

    fn transaction_and_state(&mut self) -> SqlResult<(&mut KvTransaction, &SessionState)> {
        Ok((&mut open_transaction(&mut self.block)?.transaction, &self.state))
    }

    /// Runs `LOCK TABLE`. It returns nothing about the data, so a later statement still takes the snapshot.
    pub(super) async fn lock_tables(
        &mut self,
        names: &[QualifiedName],
        mode: TableLockMode,
        waits: bool,
    ) -> SqlResult<StatementOutcome> {
        if !self.block().has_statements {
            self.require_explicit("LOCK TABLE")?;
        }
        self.take_snapshot().await?;
        let (mode, database) = (lock_mode(mode), self.state.schema.database.oid);
        for name in names {
            // While the statement waits, another table may get the name.
            while let oids @ [_, ..] = &lockable_tables(&self.state, name, mode)?[..] {
                let keys = Vec::from_iter(oids.iter().flat_map(|oid| locks_of_table(database, *oid, mode)));
                if !self.lock(&keys, waits).await?.is_empty() {
                    return Err(lock_not_available(&format!("relation \"{}\"", name.name)));
                }
                for oid in oids.iter().filter(|_| mode == LockMode::AccessExclusive) {
                    self.mark_as_locked(*oid).await?;
                }
                let (transaction, state) = self.transaction_and_state()?;
                oids.iter().try_for_each(|oid| announce_table_lock(transaction, state, *oid, mode))?;
                if !self.may_refresh() {
                    break;
                }
                self.refresh().await?;
                if lockable_tables(&self.state, name, mode)? == oids {
                    let (transaction, state) = self.transaction_and_state()?;
                    oids.iter().try_for_each(|oid| check_table_lock(transaction, state, *oid, mode))?;
                    break;
                }
            }
        }
        Ok(StatementOutcome::done("LOCK TABLE"))
    }
}
