//! Adds the entries of older rows to an index that writers already keep current (`CREATE INDEX CONCURRENTLY`).
//!
//! Each step is a small transaction that locks its rows. A step waits for a lock only if it has no other row, so it
//! cannot cause a deadlock of clients.

use kv::LockMode;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Executor, ReadCheck, frame::Flow};
use crate::{
    interruption::RunResult,
    keys::{prefix_range, storage_prefix},
    rows::StoredRow,
    schema::{DatabaseSchema, Index, Table},
};

/// Maximum number of rows of one step.
const STEP_ROWS: usize = 500;

/// Number of bytes of rows after which a step takes no further row.
const STEP_BYTES: usize = 64 << 10;

/// The next step of building an index.
#[derive(Clone, Debug)]
pub(crate) struct IndexBuild {
    pub(crate) table: u32,
    pub(crate) index: u32,
    pub(crate) stage: BuildStage,
}

#[derive(Clone, Debug)]
pub(crate) enum BuildStage {
    /// Adds entries for the rows from this key on. With `is_blocked`, another transaction has locked the first of them.
    Fill {
        from: Vec<u8>,
        is_blocked: bool,
    },
    End {
        is_complete: bool,
    },
}

impl IndexBuild {
    /// Returns the first step for the index with this OID.
    pub(crate) fn first(schema: &DatabaseSchema, index: u32) -> Option<IndexBuild> {
        let table = schema.tables.values().find(|table| table.index(index).is_some())?;
        let stage = BuildStage::Fill { from: storage_prefix(table.storage), is_blocked: false };
        Some(IndexBuild { table: table.oid, index, stage })
    }

    pub(crate) fn definitions<'s>(&self, schema: &'s DatabaseSchema) -> SqlResult<(&'s Table, &'s Index)> {
        let found =
            schema.tables.get(&self.table).and_then(|table| Some((&**table, table.index(self.index)?)));
        found.ok_or_else(|| {
            SqlError::new(SqlState::UNDEFINED_OBJECT, "the index was dropped while it was built")
        })
    }
}

impl Executor<'_> {
    /// Runs a step of the stage `Fill`, and returns the next step.
    pub(crate) fn fill_index(&self, build: &IndexBuild) -> RunResult<IndexBuild> {
        let (table, index) = build.definitions(&self.state.schema)?;
        let (start, end) = prefix_range(storage_prefix(table.storage));
        let mut stage = BuildStage::End { is_complete: true };
        // If the table has new storage, then the statement that rewrote it has built all its indexes.
        let (from, is_blocked) = match &build.stage {
            BuildStage::Fill { from, is_blocked } if from.starts_with(&start) => (from, *is_blocked),
            _ => return Ok(IndexBuild { stage, ..*build }),
        };
        self.protect_definition(table.oid)?;
        let (mut rows, mut bytes) = (Vec::new(), 0);
        self.visit_rows(table, None, (from.clone(), end), &mut |key, stored| {
            let is_locked = self.attempts.skipped.borrow().contains(&key[..]);
            if is_locked || rows.len() == if is_blocked { 1 } else { STEP_ROWS } || bytes >= STEP_BYTES {
                stage = BuildStage::Fill { from: key.to_vec(), is_blocked: is_locked };
                return Ok(Flow::Stop);
            }
            bytes += key.len() + stored.len();
            rows.push(StoredRow::decode(&self.state.schema, table, key, &stored)?);
            Ok(Flow::Continue)
        })?;
        for row in rows {
            self.check(ReadCheck::Key(row.key.to_vec()))?;
            let mut effects = self.effects.borrow_mut();
            let locks = if is_blocked { &mut effects.locks } else { &mut effects.optional_locks };
            locks.push((row.key.to_vec(), LockMode::Share));
            drop(effects);
            if let Some(entry) = self.entry_of(table, index, &row.values, &row.key)?
                && !self.has_entry(index, &entry)?
            {
                self.add_entry(table, index, entry)?;
            }
        }
        Ok(IndexBuild { stage, ..*build })
    }
}
