//! Gives the statements of a function their view of the session: its schema, variables and privileges.
//!
//! The session itself changes only after the client's statement. Until then, a function works with a changed copy.

use std::sync::Arc;

use sql_syntax::Dialect;
use sql_types::{SqlResult, quote_identifier};

use super::interpreter::Interpreter;
use crate::system::SessionState;

impl Interpreter<'_, '_> {
    pub(super) fn state(&self) -> &SessionState {
        self.changed_state.as_ref().map_or(self.executor.state, |(state, _)| state)
    }

    /// Lets the next statement see what earlier ones have changed.
    pub(super) fn refresh_state(&mut self) -> SqlResult<()> {
        let (caller, effects, current) = (self.executor.state, self.executor.effects.borrow(), self.state());
        let (schema, role_changes) = (
            effects.rare.schema.as_ref().unwrap_or(&caller.schema),
            effects.rare.role_changes.as_ref().unwrap_or(&caller.role_changes),
        );
        let (settings, modes) = (
            caller.deferred_settings.lock().clone(),
            effects.rare.constraint_modes.as_ref().unwrap_or(&caller.constraint_modes),
        );
        let has_settings = match &self.changed_state {
            Some((_, applied)) => *applied == settings,
            None => {
                let is_plain =
                    self.routine.function.as_ref().is_none_or(|function| function.settings.is_empty());
                settings.is_empty()
                    && is_plain
                    && !self.executor.nesting.has_foreign_path
                    && caller.dialect == Dialect::Postgresql
                    && caller.partition.is_none()
            }
        };
        if has_settings
            && Arc::ptr_eq(schema, &current.schema)
            && *modes == current.constraint_modes
            && role_changes.0.is_empty()
            && current.role_changes.0.is_empty()
        {
            return Ok(());
        }
        let mut state = SessionState {
            schema: schema.clone(),
            role_changes: role_changes.clone(),
            constraint_modes: modes.clone(),
            dialect: Dialect::Postgresql,
            partition: None,
            deferred_settings: caller.deferred_settings.clone(),
            ..caller.copy()
        };
        self.apply_definition(&mut state);
        let variables = state.pending_variables()?;
        state.rights.authorize_variables(Some(&caller.variables), &variables)?;
        variables.check_late_change(&caller.variables)?;
        if variables.role() != caller.variables.role() {
            state.check_set_role()?;
            Arc::make_mut(&mut state.rights).set_role(variables.role().cloned());
        }
        state.variables = variables;
        drop(effects);
        self.changed_state = Some((Box::new(state), settings));
        Ok(())
    }

    /// Gives the function its search path, and applies its `SET` clauses.
    fn apply_definition(&self, state: &mut SessionState) {
        let Some(function) = &self.routine.function else { return };
        // Otherwise the caller could make a name in the body stand for an object of its own, and run code as the owner.
        if self.executor.nesting.has_foreign_path {
            let own = quote_identifier(state.schema.namespace_name(function.namespace));
            state.function_settings.push(("search_path".to_owned(), format!("{own}, public, pg_temp")));
        }
        state.function_settings.extend(function.settings.iter().cloned());
    }
}
