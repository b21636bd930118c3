//! Adds the entries of older rows to an index that writers already keep current (`CREATE INDEX CONCURRENTLY`).
//!
//! Each step is a small transaction that locks its rows. A step waits for a lock only if it has no other row, so it
//! cannot cause a deadlock of clients. While no client is in the way, the steps grow, and lock one interval each (ADR 76).

use core_types::is_injected;
use kv::{LockInterval, LockMode};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Executor, ReadCheck, frame::Flow};
use crate::{
    injected_bugs::InjectedSqlBug,
    interruption::RunResult,
    keys::{prefix_range, storage_prefix},
    progress::CommandProgress,
    rows::StoredRow,
    schema::{DatabaseSchema, Index, Table},
};

/// Maximum number of rows of a step that locks each row.
const SMALL_STEP_ROWS: usize = 500;

/// Maximum number of rows of any step. Applying its entry delays the next sync of all protocols.
const MAX_STEP_ROWS: usize = 4_000;

/// Expected size of a row, in bytes. A step takes fewer rows if they are larger on average.
const ROW_BYTES: usize = 128;

/// The next step of building an index.
#[derive(Clone, Debug)]
pub(crate) struct IndexBuild {
    pub(crate) table: u32,
    pub(crate) index: u32,
    pub(crate) stage: BuildStage,
}

#[derive(Clone, Debug)]
pub(crate) enum BuildStage {
    /// Adds entries for the rows from this key on.
    Fill {
        from: Vec<u8>,
        /// Maximum number of rows of the step. It is 1 if another transaction has locked the first row.
        max_rows: usize,
        done_rows: usize,
    },
    End {
        is_complete: bool,
    },
}

impl IndexBuild {
    /// Returns the first step for the index with this OID.
    pub(crate) fn first(schema: &DatabaseSchema, index: u32) -> Option<IndexBuild> {
        let table = schema.tables.values().find(|table| table.index(index).is_some())?;
        let stage =
            BuildStage::Fill { from: storage_prefix(table.storage), max_rows: SMALL_STEP_ROWS, done_rows: 0 };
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
        let (from, mut max_rows, done_rows) = match &build.stage {
            BuildStage::Fill { from, max_rows, done_rows } if from.starts_with(&start) => {
                (from, *max_rows, *done_rows)
            }
            _ => return Ok(IndexBuild { stage, ..*build }),
        };
        self.protect_definition(table.oid)?;
        self.show_index_build(table, Some(index), done_rows)?;
        if self.attempts.remembered.was_refused {
            max_rows = max_rows.min(SMALL_STEP_ROWS);
        }
        let (mut rows, mut bytes) = (Vec::new(), 0);
        self.visit_rows(table, None, (from.clone(), end), &mut |key, stored| {
            let is_locked = self.attempts.is_skipped(&key[..]);
            if is_locked && is_injected!(self.services.injected_bug, InjectedSqlBug::SkipLockedRows) {
                return Ok(Flow::Continue);
            }
            if is_locked || rows.len() == max_rows || bytes >= max_rows * ROW_BYTES {
                let max_rows =
                    if is_locked { 1 } else { (2 * max_rows).clamp(SMALL_STEP_ROWS, MAX_STEP_ROWS) };
                stage = BuildStage::Fill { from: key.to_vec(), max_rows, done_rows: done_rows + rows.len() };
                return Ok(Flow::Stop);
            }
            bytes += key.len() + stored.len();
            rows.push(StoredRow::decode(&self.state.schema, table, key, &stored)?);
            Ok(Flow::Continue)
        })?;
        self.lock_step(&rows, max_rows)?;
        for row in rows {
            // An entry that a writer has added is simply written again, unless it would count as its own duplicate.
            if let Some(entry) = self.entry_of(table, index, &row.values, &row.key)?
                && !(index.forbids_duplicates_of(&entry.values) && self.has_entry(index, &entry)?)
            {
                self.add_entry(table, index, entry)?;
            }
        }
        Ok(IndexBuild { stage, ..*build })
    }

    /// Locks and checks the rows of a step.
    fn lock_step(&self, rows: &[StoredRow], max_rows: usize) -> SqlResult<()> {
        if let [first, .., last] = rows
            && max_rows > SMALL_STEP_ROWS
        {
            let [from, to] = [first, last].map(|row| LockInterval::of_key(&row.key, LockMode::Share));
            self.rare_effects().optional_locks.push(from.union(&to).to_lock());
            return self.check(ReadCheck::Range(first.key.to_vec(), [&last.key[..], &[0]].concat()));
        }
        for row in rows {
            self.check(ReadCheck::Key(row.key.to_vec()))?;
            let mut effects = self.effects.borrow_mut();
            let locks = if max_rows == 1 { &mut effects.locks } else { &mut effects.rare.optional_locks };
            locks.push((row.key.to_vec(), LockMode::Share));
        }
        Ok(())
    }

    /// Lets other sessions see that the build of an index has read this number of rows.
    pub(crate) fn show_index_build(
        &self,
        table: &Table,
        concurrent: Option<&Index>,
        rows: usize,
    ) -> RunResult<()> {
        let total_rows =
            self.services.statistics.counts(&self.transaction(), table.storage, self.tier)?.rows as usize;
        let (command, index) =
            concurrent.map_or(("CREATE INDEX", 0), |index| ("CREATE INDEX CONCURRENTLY", index.oid));
        self.services.progress.set(Some(CommandProgress {
            command,
            table: table.oid,
            index,
            total_rows,
            rows,
            ..CommandProgress::default()
        }));
        Ok(())
    }
}
