//! Locks the rows of a cursor with `SKIP LOCKED` only when they are fetched, so that other workers can take the rest.
//!
//! `DECLARE` computes the rows with their keys. `FETCH` leaves out those that others have locked or changed since.

use std::sync::Arc;

use kv::{KvError, KvTransaction, LockMode};
use sql_types::{Datum, SqlResult};

use super::{Cursor, SqlSession};
use crate::{interruption::sql_error, plan::RowLock, results::ResultRows, spill::key_of};

/// Describes the locks that each row of a cursor needs.
pub(super) struct CursorLocks {
    modes: Vec<LockMode>,
    /// Holds the snapshot at which `DECLARE` has read the rows.
    pub(super) declared: KvTransaction,
}

impl CursorLocks {
    pub(super) fn new(locks: &[RowLock], transaction: &KvTransaction) -> CursorLocks {
        CursorLocks { modes: locks.iter().map(|lock| lock.mode).collect(), declared: transaction.reader() }
    }
}

impl SqlSession {
    /// Returns the next `count` rows that can be locked, or else all of them. Returns `None` for a cursor without such locks.
    pub(super) async fn lock_next_rows(
        &mut self,
        cursor: &mut Cursor,
        count: Option<u64>,
    ) -> SqlResult<Option<ResultRows>> {
        let Some(locks) = &mut cursor.locks else { return Ok(None) };
        let (supervisor, mut memory) = (self.supervisor.clone(), self.services.memory.reservation());
        let mut locked = cursor.rows.fetch(Some(0));
        while Some(locked.rows.len() as u64) != count && supervisor.load_rows(&mut cursor.rows).await? {
            supervisor.share_worker().await;
            supervisor.check_stop()?;
            let Some(mut row) = cursor.rows.next_row() else { break };
            let keys = row.split_off(locked.columns.len());
            if self.lock_unchanged(locks, &keys).await? {
                memory.add_row(&row)?;
                locked.rows.push_back(row);
            }
        }
        Ok(Some(ResultRows { memory: Arc::new(memory), ..locked }))
    }

    /// Takes the locks of one row. Takes none and returns `false` if one is not free, or if the row has changed.
    async fn lock_unchanged(&mut self, locks: &mut CursorLocks, keys: &[Datum]) -> SqlResult<bool> {
        let keys = || keys.chunks(1).map(|key| key_of(key).to_vec());
        let wanted = Vec::from_iter(keys().zip(locks.modes.iter().copied()));
        let before = self.transaction()?.savepoint();
        let unchanged = Vec::from_iter(keys().map(|key| (key, LockMode::Share)));
        self.transaction()?.rely_on_locks();
        let is_taken = self.lock(&wanted, false).await?.is_empty()
            && match locks.declared.validate_locked(&unchanged).await {
                Err(KvError::Conflict) => false,
                other => other.map(|()| true).map_err(sql_error)?,
            };
        let transaction = self.transaction()?;
        if !is_taken {
            transaction.release_locks(before);
            return Ok(false);
        }
        for (key, mode) in &wanted {
            if *mode == LockMode::KeyShare {
                transaction.check_not_deleted(key)
            } else {
                transaction.check_key(key)
            }
        }
        Ok(true)
    }
}
