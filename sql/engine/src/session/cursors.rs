//! Answers `DECLARE`, `FETCH` and `MOVE`.

use std::sync::Arc;

use sql_syntax::ast::FetchDirection;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    Cursor, PreparedSql, SqlSession, StatementOutcome, commands::into_rows, cursor_locks::CursorLocks,
    jobs::JobOutput,
};
use crate::{
    executor::{Attempts, Purpose, padded},
    kept_cursors::duplicate_cursor,
    results::{CommandTag, ResultRows},
    spill::RowBuffer,
    variables::Isolation,
};

/// Maximum number of open cursors of a session that only move forward.
const MAX_CURSORS: usize = 1000;

impl SqlSession {
    pub(super) async fn fetch(
        &mut self,
        name: &str,
        (direction, count): (FetchDirection, i64),
        is_move: bool,
    ) -> SqlResult<StatementOutcome> {
        let Some(next_rows) = direction.next_rows(count).filter(|_| self.cursors.contains_key(name)) else {
            return self.fetch_kept(name, (direction, count), is_move).await;
        };
        let (name, mut open) =
            self.cursors.remove_entry(name).ok_or_else(|| SqlError::internal("the cursor is lost"))?;
        open.failure.get().inspect(|error| open.rows.fail(error));
        let mut outcome =
            self.fetch_next(&mut open, next_rows, is_move).await.inspect_err(|error| open.rows.fail(error));
        if let Ok(StatementOutcome::Rows(rows)) = &mut outcome {
            rows.cursor_failure = Some(open.failure.clone());
        }
        self.cursors.insert(name, open);
        outcome
    }

    async fn fetch_kept(
        &mut self,
        name: &str,
        (direction, count): (FetchDirection, i64),
        is_move: bool,
    ) -> SqlResult<StatementOutcome> {
        if self.cursors.contains_key(name) {
            let error =
                SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "cursor can only scan forward");
            return Err(error.with_hint("Declare it with SCROLL option to enable backward scan."));
        }
        let (supervisor, spill, cursor) = (
            self.supervisor.clone(),
            &self.services.spill,
            Arc::make_mut(&mut self.state.cursors).find(name)?,
        );
        let positions = cursor.rows.advance(direction, count);
        if is_move {
            return Ok(StatementOutcome::Done { tag: format!("MOVE {}", positions.len()) });
        }
        let read = || {
            let mut rows = RowBuffer::new(spill);
            for position in positions {
                sql_types::count_steps(cursor.columns.len())?;
                rows.push(padded(&cursor.columns, cursor.rows.row(position)?)?)?;
            }
            rows.finish()
        };
        let rows = supervisor.run_once(read).await?;
        Ok(StatementOutcome::Rows(ResultRows::new(
            cursor.columns.clone(),
            rows,
            CommandTag::Counted("FETCH"),
        )))
    }

    async fn fetch_next(
        &mut self,
        cursor: &mut Cursor,
        count: Option<u64>,
        is_move: bool,
    ) -> SqlResult<StatementOutcome> {
        let mut locked = self.lock_next_rows(cursor, count).await?;
        let (supervisor, rows) = (self.supervisor.clone(), locked.as_mut().unwrap_or(&mut cursor.rows));
        if is_move {
            return Ok(StatementOutcome::Done {
                tag: format!("MOVE {}", supervisor.skip_rows(rows, count).await?),
            });
        }
        supervisor.fetch(rows, count).await.map(StatementOutcome::Rows)
    }

    pub(super) async fn declare(
        &mut self,
        name: &str,
        is_held: bool,
        can_scroll: bool,
        query: &PreparedSql,
        mut attempts: Attempts,
    ) -> SqlResult<StatementOutcome> {
        if !is_held {
            self.require_explicit("DECLARE CURSOR")?;
        }
        if self.cursor_columns(name).is_some() {
            return Err(duplicate_cursor(name));
        } else if can_scroll {
            attempts.purpose = Purpose::KeepRows;
            let JobOutput::Plan(plan, output) = self.run_job(query, attempts, false).await? else {
                return Err(SqlError::internal("the query has no plan"));
            };
            let columns = plan.columns.clone().unwrap_or_default();
            Arc::make_mut(&mut self.state.cursors)
                .open(name, columns, output.rows, &self.services.memory)?
                .is_held = is_held;
            return Ok(StatementOutcome::done("DECLARE CURSOR"));
        } else if self.cursors.len() >= MAX_CURSORS {
            let message = format!("a session can have at most {MAX_CURSORS} open cursors");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        // At the other levels, a row that has changed would fail the transaction.
        let leaves_locks = !is_held && self.state.variables.isolation() == Isolation::ReadCommitted;
        attempts.purpose = if leaves_locks { Purpose::LeaveLocks } else { Purpose::Plain };
        let output = self.run_job(query, attempts, false).await?;
        let transaction = self.transaction()?;
        let locks = match &output {
            JobOutput::Plan(plan, _) if leaves_locks => {
                plan.skipping_locks().map(|(.., locks)| CursorLocks::new(locks, transaction))
            }
            _ => None,
        };
        let rows = into_rows(self.outcome_of(output)?)?;
        if let Some(stream) = self.running_stream() {
            stream.is_held = is_held;
        }
        let bytes = rows.unreserved_bytes() + locks.as_ref().map_or(0, |locks| locks.declared.memory_bytes());
        let memory = self.services.memory.keep(bytes, self.cursors.len())?;
        let (number, failure) = (self.next_cursor_number(), Arc::default());
        self.cursors.insert(
            name.to_owned(),
            Cursor { number, rows, failure, locks, is_committed: false, is_held, _memory: memory },
        );
        Ok(StatementOutcome::done("DECLARE CURSOR"))
    }
}
