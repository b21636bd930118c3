//! Opens, reads and closes the cursors of the session for a function. A variable holds the name of its cursor.

use std::sync::Arc;

use sql_syntax::{
    ast::FetchDirection,
    plpgsql::{AssignedPlace, Source},
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{interpreter::Interpreter, statements::fields_of_result};
use crate::{interruption::RunResult, kept_cursors::KeptCursors};

pub(super) fn no_rows() -> SqlError {
    SqlError::new(SqlState::INVALID_CURSOR_DEFINITION, "cannot open a statement without rows as cursor")
}

fn with_scroll_hint(error: SqlError) -> SqlError {
    error.with_hint("A function can use a cursor of DECLARE only if that has SCROLL.")
}

impl Interpreter<'_, '_> {
    fn with_cursors<T>(&self, body: impl FnOnce(&mut KeptCursors) -> T) -> T {
        let cursors = &mut self.executor.rare_effects().cursors;
        body(Arc::make_mut(cursors.get_or_insert_with(|| self.executor.state.cursors.clone())))
    }

    /// Returns the name in a variable of the type `refcursor`, unless it is NULL.
    fn cursor_name(&self, variable: usize) -> SqlResult<Option<String>> {
        if self.frame.types[variable].sql_type != SqlType::REFCURSOR {
            let message = format!(
                "variable \"{}\" must be of type cursor or refcursor",
                self.routine.program.variables[variable].name
            );
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
        }
        Ok(self.frame.values[variable].as_str().map(str::to_owned))
    }

    fn open_cursor_name(&self, variable: usize) -> SqlResult<String> {
        let message =
            || format!("cursor variable \"{}\" is null", self.routine.program.variables[variable].name);
        self.cursor_name(variable)?.ok_or_else(|| SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, message()))
    }

    pub(super) fn open(&mut self, variable: usize, source: &Source) -> RunResult<()> {
        let (name, declared) = (self.cursor_name(variable)?, &self.routine.program.variables[variable]);
        if name.is_none() && declared.is_constant {
            let message = format!("variable \"{}\" is declared CONSTANT", declared.name);
            return Err(SqlError::new(SqlState::ERROR_IN_ASSIGNMENT, message).into());
        }
        let result = self.run_source(source)?;
        let (name, columns) = (
            name.unwrap_or_else(|| self.with_cursors(|cursors| cursors.new_name())),
            result.columns.ok_or_else(no_rows)?,
        );
        self.with_cursors(|cursors| {
            cursors.open(&name, columns, result.rows, &self.executor.services.memory).map(drop)
        })?;
        self.frame.values[variable] = name.into();
        Ok(())
    }

    /// Moves a cursor, and returns the number of its rows. The targets get the first one.
    pub(super) fn fetch(
        &mut self,
        variable: usize,
        (direction, count): (FetchDirection, i64),
        targets: &[AssignedPlace],
    ) -> RunResult<u64> {
        let name = self.open_cursor_name(variable)?;
        let (found, fields, row) = self.with_cursors(|cursors| {
            let cursor = cursors.find(&name).map_err(with_scroll_hint)?;
            let mut positions = cursor.rows.advance(direction, count);
            let (found, first) = (positions.len(), positions.next().filter(|_| !targets.is_empty()));
            SqlResult::Ok((
                found,
                fields_of_result(&cursor.columns),
                first.map(|position| cursor.rows.row(position)).transpose()?,
            ))
        })?;
        self.assign_row(targets, fields, row).map(|()| found as u64)
    }

    pub(super) fn close(&mut self, variable: usize) -> SqlResult<()> {
        let name = self.open_cursor_name(variable)?;
        self.with_cursors(|cursors| cursors.close(&name)).map_err(with_scroll_hint)
    }
}
