//! Makes readers wait for `LOCK TABLE … IN ACCESS EXCLUSIVE MODE` and for the schema changes that take this mode in PostgreSQL, and these for readers.
//!
//! The lock of a table's readers has a key of its own, so that other schema changes need not wait for long queries.
//! A query that is alone in its transaction can have no effect that an earlier one could not have. So nobody must wait for it,
//! and it saves the message to the leader unless the table is marked as one that programs lock.

use kv::{KvError, LockMode};
use sql_syntax::Dialect;
use sql_types::SqlResult;

use super::{SqlSession, control::open_transaction};
use crate::{
    interruption::{read_with, sql_error},
    keys::{Users, definition_key, lock_mark_key, users_key},
    plan::{Action, Plan},
    variables::Isolation,
};

/// Returns whether a lock of the transaction already keeps `LOCK TABLE` out. It must not wait behind such a statement then.
fn may_read(transaction: &kv::KvTransaction, database: u32, oid: u32) -> bool {
    transaction.holds(&users_key(database, Users::Readers(oid)), LockMode::AccessShare)
        || transaction.holds(&definition_key(database, oid), LockMode::AccessShare)
}

impl SqlSession {
    /// Returns the OIDs of the tables that `plan` must lock before it reads them. `is_alone` says that its transaction has no
    /// other statement.
    pub(super) fn tables_to_lock(&mut self, plan: &Plan, is_alone: bool) -> SqlResult<Vec<u32>> {
        if self.state.dialect != Dialect::Postgresql || self.block().is_stale {
            return Ok(Vec::new());
        }
        let has_no_effect = is_alone && matches!(plan.action, Action::Select(_)) && !plan.layout.has_calls;
        let database = &self.state.schema.database;
        let transaction = &open_transaction(&mut self.block)?.transaction;
        let may_skip = has_no_effect && plan.layout.rules.is_empty();
        let needs_lock = |oid: &u32| {
            let is_skipped = may_skip && self.metadata.is_unmarked(transaction, database, *oid);
            !is_skipped && !may_read(transaction, database.oid, *oid)
        };
        Ok(plan.layout.read_tables().filter(needs_lock).collect())
    }

    /// Takes the locks of the readers of tables. Returns `false` if the statement needs a newer snapshot, because a transaction that
    /// had locked one of them has committed meanwhile.
    pub(super) async fn lock_for_reading(&mut self, oids: Vec<u32>) -> SqlResult<bool> {
        let database = self.state.schema.database.oid;
        let key_of = |oid| (users_key(database, Users::Readers(oid)), LockMode::AccessShare);
        let transaction = &*self.transaction()?;
        let locks =
            Vec::from_iter(oids.into_iter().filter(|oid| !may_read(transaction, database, *oid)).map(key_of));
        self.lock(&locks, true).await?;

        // Above READ COMMITTED, PostgreSQL keeps the snapshot too.
        if self.state.variables.isolation() != Isolation::ReadCommitted {
            return Ok(true);
        }
        match self.transaction()?.validate_locked(&locks).await {
            Err(KvError::Conflict) => Ok(false),
            other => other.map(|()| true).map_err(sql_error),
        }
    }

    /// Makes all later queries of a table take its lock. The caller holds that lock, so no other session writes the mark.
    pub(super) async fn mark_as_locked(&mut self, oid: u32) -> SqlResult<()> {
        let key = lock_mark_key(self.state.schema.database.oid, oid);
        let read_key = key.clone();
        let read = move |transaction: &kv::KvTransaction, tier| Ok(transaction.get(&read_key, tier)?);
        let (mut transaction, mark) = read_with(self.client.begin_local(), read).await?;
        if mark?.is_some() {
            return Ok(());
        }
        transaction.put(key, vec![1]).map_err(sql_error)?;
        transaction.count_as_deletion();
        match transaction.commit().await {
            Ok(()) | Err(KvError::Conflict) => Ok(()),
            // The client's own transaction has not committed, so its outcome is known.
            Err(KvError::OutcomeUnknown(reason)) => Err(sql_error(KvError::Unavailable(reason))),
            Err(error) => Err(sql_error(error)),
        }
    }
}
