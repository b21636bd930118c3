//! Gives the statements of a function their view of the session: its schema, variables and privileges.
//!
//! The session itself changes only after the client's statement. Until then, a function works with a changed copy.

use std::sync::Arc;

use sql_syntax::Dialect;
use sql_types::{SqlError, SqlResult, SqlState, quote_identifier};

use super::interpreter::Interpreter;
use crate::{access::Holder, system::SessionState};

impl Interpreter<'_, '_> {
    pub(super) fn state(&self) -> &SessionState {
        self.changed_state.as_ref().map_or(self.executor.state, |(state, _)| state)
    }

    /// Returns the role whose privileges replace those of the caller.
    fn definer(&self) -> Option<Holder> {
        let function = self.routine.function.as_ref()?;
        match self.table {
            _ if function.is_security_definer => Some(function.access.owner),
            // The node has all privileges, which the code of a user must not get.
            _ if !self.executor.state.rights.is_node() => None,
            Some(table) => Some(table.access.owner),
            None => Some(function.access.owner),
        }
    }

    /// Lets the next statement see what earlier ones have changed.
    pub(super) fn refresh_state(&mut self) -> SqlResult<()> {
        let (caller, effects, current) = (self.executor.state, self.executor.effects.borrow(), self.state());
        let (schema, role_changes) = (
            effects.schema.as_ref().unwrap_or(&caller.schema),
            effects.role_changes.as_ref().unwrap_or(&caller.role_changes),
        );
        let settings = caller.deferred_settings.lock().clone();
        let has_settings = match &self.changed_state {
            Some((_, applied)) => *applied == settings,
            None => {
                let is_plain =
                    self.routine.function.as_ref().is_none_or(|function| function.settings.is_empty());
                settings.is_empty()
                    && is_plain
                    && self.definer().is_none()
                    && caller.dialect == Dialect::Postgresql
                    && caller.partition.is_none()
            }
        };
        if has_settings
            && Arc::ptr_eq(schema, &current.schema)
            && role_changes.0.is_empty()
            && current.role_changes.0.is_empty()
        {
            return Ok(());
        }
        let mut state = SessionState {
            schema: schema.clone(),
            role_changes: role_changes.clone(),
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
            if state.rights.is_of_owner() {
                return Err(SqlError::new(
                    SqlState::INSUFFICIENT_PRIVILEGE,
                    "cannot set parameter \"role\" within security-definer function",
                ));
            }
            Arc::make_mut(&mut state.rights).role = variables.role().cloned();
        }
        state.variables = variables;
        drop(effects);
        self.changed_state = Some((Box::new(state), settings));
        Ok(())
    }

    /// Applies `SECURITY DEFINER` and the `SET` clauses of the function.
    fn apply_definition(&self, state: &mut SessionState) {
        let Some(function) = &self.routine.function else { return };
        if let Some(owner) = self.definer() {
            // Otherwise the caller could make a name in the body stand for an object of its own, and run code as the owner.
            if !state.rights.is_member(&state.schema.database, owner) {
                let own = quote_identifier(state.schema.namespace_name(function.namespace));
                state.function_settings.push(("search_path".to_owned(), format!("{own}, public, pg_temp")));
            }
            state.rights = Arc::new(state.rights.of_owner(&state.schema.database, owner));
        }
        state.function_settings.extend(function.settings.iter().cloned());
    }
}
