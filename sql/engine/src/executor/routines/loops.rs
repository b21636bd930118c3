//! Gives the loops of a function their rows. A query computes all its rows when its loop begins.

use std::sync::Arc;

use sql_syntax::plpgsql::{AssignedPlace, RowSource};
use sql_types::{Datum, Dimension, RecordField, SqlArray, SqlError, SqlState, SqlType};

use super::{cursors::no_rows, interpreter::Interpreter};
use crate::{interruption::RunResult, spill::RowCursor};

#[derive(Clone)]
pub(super) struct Loop {
    rows: LoopRows,
    /// `true` once it has had a row.
    pub(super) has_found: bool,
}

#[derive(Clone)]
enum LoopRows {
    Query(RowCursor, Arc<[RecordField]>),
    Numbers {
        next: i64,
        last: i64,
        step: i64,
    },
    /// An array, the type of its items, the dimensions of each slice, and the position of the next element.
    Elements(Datum, SqlType, Vec<Dimension>, usize),
}

impl Interpreter<'_, '_> {
    pub(super) fn begin_loop(&mut self, source: &RowSource) -> RunResult<Loop> {
        let missing =
            |what: &str| SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, format!("{what} cannot be null"));
        let rows = match source {
            RowSource::Query(source) => {
                let result = self.run_source(source)?;
                let fields = result.fields().ok_or_else(no_rows)?;
                LoopRows::Query(RowCursor::new(result.rows), fields)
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
                LoopRows::Numbers { next, last, step: if *is_reverse { -step } else { step } }
            }
            RowSource::Elements(sql, count) => match self.value(sql)? {
                (Datum::Null, _) => return Err(missing("FOREACH expression").into()),
                (array, sql_type) if sql_type.is_array => {
                    let all = array.dimensions();
                    let first = all.len().checked_sub(*count).ok_or_else(|| {
                        SqlError::new(
                            SqlState::ARRAY_SUBSCRIPT_ERROR,
                            format!("slice dimension ({count}) is out of the valid range 0..{}", all.len()),
                        )
                    })?;
                    LoopRows::Elements(
                        array.clone(),
                        if *count == 0 { sql_type.base.into() } else { sql_type },
                        all[first..].to_vec(),
                        0,
                    )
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
        Ok(Loop { rows, has_found: false })
    }

    /// Gives the targets the next row of the loop that begins at `position`, and returns whether there is one.
    pub(super) fn next_row(&mut self, position: usize, targets: &[AssignedPlace]) -> RunResult<bool> {
        let state = self
            .frame
            .loops
            .get_mut(&position)
            .ok_or_else(|| SqlError::internal("the loop has not begun"))?;
        let (value, sql_type) = match &mut state.rows {
            LoopRows::Query(rows, fields) => {
                let (row, fields) = (rows.next().transpose()?, fields.clone());
                let is_found = row.is_some();
                let keeps_values = !is_found && state.has_found;
                state.has_found |= is_found;
                if !keeps_values {
                    self.assign_row(targets, fields, row)?;
                }
                return Ok(is_found);
            }
            LoopRows::Numbers { next, last, step } if (*last - *next).signum() != -step.signum() => {
                (Datum::Int(std::mem::replace(next, *next + *step)), SqlType::INT4)
            }
            LoopRows::Elements(array, sql_type, slice, next) => {
                let length = slice.iter().map(|dimension| dimension.length).product::<usize>();
                let Some(elements) = array.as_array().and_then(|all| all.get(*next..*next + length)) else {
                    return Ok(false);
                };
                *next += length;
                (
                    if slice.is_empty() {
                        elements[0].clone()
                    } else {
                        SqlArray::new(slice, elements.to_vec())?.into()
                    },
                    *sql_type,
                )
            }
            _ => return Ok(false),
        };
        state.has_found = true;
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
