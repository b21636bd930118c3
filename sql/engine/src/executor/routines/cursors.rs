//! Gives the loops and the cursors of a function their rows. A query computes all its rows when its cursor is opened.

use std::sync::Arc;

use sql_syntax::plpgsql::{AssignedPlace, RowSource};
use sql_types::{Datum, RecordField, SqlError, SqlResult, SqlState, SqlType};

use super::interpreter::Interpreter;
use crate::{
    interruption::RunResult,
    spill::{KeptRows, read_rows},
};

/// Reads kept rows once. A clone goes on from the same place.
#[derive(Clone)]
pub(in crate::executor) struct RowCursor {
    rows: Arc<KeptRows>,
    /// Number of the blocks that were read from the file, and the rows of the last one.
    block: (usize, Arc<[Vec<Datum>]>),
    /// The position of the next row in that block, or else among the rows in memory.
    position: usize,
}

impl RowCursor {
    pub(super) fn new(rows: KeptRows) -> RowCursor {
        RowCursor { rows: Arc::new(rows), block: Default::default(), position: 0 }
    }
}

impl Iterator for RowCursor {
    type Item = SqlResult<Vec<Datum>>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let current = if self.block.0 == 0 { &self.rows.first[..] } else { &self.block.1 };
            if let Some(row) = current.get(self.position) {
                self.position += 1;
                return Some(Ok(row.clone()));
            }
            match read_rows([self.rows.spilled.get(self.block.0)?]).collect() {
                Ok(rows) => (self.block, self.position) = ((self.block.0 + 1, rows), 0),
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

#[derive(Clone)]
pub(super) struct Cursor {
    rows: CursorRows,
    /// `true` once it has had a row.
    pub(super) has_found: bool,
}

#[derive(Clone)]
enum CursorRows {
    Query(RowCursor, Arc<[RecordField]>),
    Numbers {
        next: i64,
        last: i64,
        step: i64,
    },
    /// An array, the type of its elements, and the position of the next one.
    Elements(Datum, SqlType, usize),
}

pub(super) fn closed_cursor(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CURSOR_NAME, format!("cursor \"{name}\" does not exist"))
}

impl Interpreter<'_, '_> {
    pub(super) fn open(&mut self, source: &RowSource) -> RunResult<Cursor> {
        let missing =
            |what: &str| SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, format!("{what} cannot be null"));
        let rows = match source {
            RowSource::Query(source) => {
                let result = self.run_source(source)?;
                let fields = result.fields().ok_or_else(|| {
                    SqlError::new(
                        SqlState::INVALID_CURSOR_DEFINITION,
                        "cannot open a statement without rows as cursor",
                    )
                })?;
                CursorRows::Query(RowCursor::new(result.rows), fields)
            }
            RowSource::Numbers { first, last, step, is_reverse } => {
                let mut number = |sql, what| -> RunResult<i64> {
                    Ok(self.value_as(sql, SqlType::INT4)?.as_int().ok_or_else(|| missing(what))?)
                };
                let (next, last) =
                    (number(first, "lower bound of FOR loop")?, number(last, "upper bound of FOR loop")?);
                let step = step.as_ref().map_or(Ok(1), |step| number(step, "BY value of FOR loop"))?;
                if step <= 0 {
                    return Err(SqlError::new(
                        SqlState::INVALID_PARAMETER_VALUE,
                        "BY value of FOR loop must be greater than zero",
                    )
                    .into());
                }
                CursorRows::Numbers { next, last, step: if *is_reverse { -step } else { step } }
            }
            RowSource::Elements(sql) => match self.value(sql)? {
                (Datum::Null, _) => return Err(missing("FOREACH expression").into()),
                (array, sql_type) if sql_type.is_array => {
                    CursorRows::Elements(array, sql_type.base.into(), 0)
                }
                (_, other) => {
                    return Err(SqlError::new(
                        SqlState::DATATYPE_MISMATCH,
                        format!("FOREACH expression must yield an array, not type {other}"),
                    )
                    .into());
                }
            },
        };
        Ok(Cursor { rows, has_found: false })
    }

    /// Gives the targets the next row of a cursor, and returns whether there is one. At the end of a loop, they keep their values.
    pub(super) fn fetch(
        &mut self,
        variable: usize,
        targets: &[AssignedPlace],
        is_loop: bool,
    ) -> RunResult<bool> {
        let name = &self.routine.program.variables[variable].name;
        let cursor = self.frame.cursors.get_mut(&variable).ok_or_else(|| closed_cursor(name))?;
        let (value, sql_type) = match &mut cursor.rows {
            CursorRows::Query(rows, fields) => {
                let (row, fields) = (rows.next().transpose()?, fields.clone());
                let is_found = row.is_some();
                let keeps_values = !is_found && is_loop && cursor.has_found;
                cursor.has_found |= is_found;
                if !keeps_values {
                    self.assign_row(targets, fields, row)?;
                }
                return Ok(is_found);
            }
            CursorRows::Numbers { next, last, step } if (*last - *next).signum() != -step.signum() => {
                (Datum::Int(std::mem::replace(next, *next + *step)), SqlType::INT4)
            }
            CursorRows::Elements(array, sql_type, next)
                if let Some(element) = array.as_array().and_then(|all| all.get(*next)) =>
            {
                *next += 1;
                (element.clone(), *sql_type)
            }
            _ => return Ok(false),
        };
        cursor.has_found = true;
        match (targets, value) {
            ([_, _, ..], Datum::Record(row)) => {
                self.assign_row(targets, row.fields().clone(), Some(row.values().to_vec()))?
            }
            (_, value) => {
                targets.iter().try_for_each(|target| self.assign(target, value.clone(), sql_type))?
            }
        }
        Ok(true)
    }
}
