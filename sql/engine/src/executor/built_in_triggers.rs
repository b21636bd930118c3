//! Runs the trigger functions that PostgreSQL has built in.

use sql_functions::resolve_function;
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, parse_text};

use super::Executor;
use crate::{
    interruption::RunResult,
    rows::stored_form,
    schema::{SKIP_REDUNDANT_UPDATES, Table, Trigger, UPDATE_VECTOR},
};

/// Returns the position of a column whose type passes a test.
fn column_of_type(table: &Table, name: &str, fits: impl Fn(SqlType) -> bool) -> SqlResult<usize> {
    let wrong = || {
        SqlError::new(
            SqlState::DATATYPE_MISMATCH,
            format!("column \"{name}\" has the wrong type for its trigger"),
        )
    };
    Some(table.column(name)?).filter(|position| fits(table.columns[*position].sql_type)).ok_or_else(wrong)
}

impl Executor<'_> {
    /// Changes a row before it is written. Returns `false` if it must be left out.
    pub(super) fn fire_built_in(
        &self,
        table: &Table,
        trigger: &Trigger,
        old: Option<&[Datum]>,
        new: &mut [Datum],
        assigned: &[usize],
    ) -> RunResult<bool> {
        let misused = |message| SqlError::new(SqlState::TRIGGER_PROTOCOL_VIOLATED, message);
        if trigger.function == SKIP_REDUNDANT_UPDATES {
            let old =
                old.ok_or_else(|| misused("suppress_redundant_updates_trigger: must be called on update"))?;
            let columns = || table.live_columns().map(|(position, _)| position);
            return Ok(stored_form(columns(), old) != stored_form(columns(), new));
        }
        let [target, config, sources @ ..] = &trigger.arguments[..] else {
            return Err(misused(
                "tsvector_update_trigger needs a tsvector column, a configuration and text columns",
            )
            .into());
        };
        let target = column_of_type(table, target, |own| own == SqlType::TSVECTOR)?;
        let is_text = |own: SqlType| own.base.is_string() && !own.is_array;
        let sources =
            sources.iter().map(|name| column_of_type(table, name, is_text)).collect::<SqlResult<Vec<_>>>()?;
        let config = match trigger.function {
            UPDATE_VECTOR => parse_text(SqlType::REGCONFIG, config, self.state)?,
            _ => new[column_of_type(table, config, |own| own == SqlType::REGCONFIG)?].clone(),
        };
        if config.is_null() {
            return Err(SqlError::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "the configuration column must not be null",
            )
            .into());
        } else if old.is_none() || sources.iter().any(|position| assigned.contains(position)) {
            let text =
                Vec::from_iter(sources.iter().filter_map(|position| new[*position].as_str())).join(" ");
            new[target] = self.call(
                &resolve_function("to_tsvector", &[SqlType::REGCONFIG, SqlType::TEXT])?,
                &[config, text.into()],
            )?;
        }
        Ok(true)
    }
}
