//! Gives the statements of a function their view of the session: its schema, variables and privileges.
//!
//! The session itself changes only after the client's statement. Until then, a function works with a changed copy.

use std::sync::Arc;

use sql_syntax::Dialect;
use sql_types::{SqlResult, quote_identifier};

use super::interpreter::Interpreter;
use crate::{access::Holder, system::SessionState};

impl Interpreter<'_, '_> {
    pub(super) fn state(&self) -> &SessionState {
        self.changed_state.as_ref().map_or(self.executor.state, |(state, _)| state)
    }

    /// Returns the role whose privileges replace those of the caller.
    fn definer(&self) -> Option<Holder> {
        let function = self.routine.function.as_ref()?;
        let SessionState { rights, schema, .. } = self.executor.state;
        // The node has all privileges, which the code of a user must not get.
        let of_node =
            || rights.is_node().then(|| self.table.map_or(function.access.owner, |table| table.access.owner));
        match self.executor.acting_owner.get().or_else(of_node) {
            _ if function.is_security_definer => Some(function.access.owner),
            // Who may only attach a function to a table must not get the privileges of its owner that way.
            Some(owner)
                if !rights
                    .of_owner(&schema.database, function.access.owner)
                    .is_member(&schema.database, owner) =>
            {
                Some(function.access.owner)
            }
            owner => owner,
        }
    }

    /// Lets the next statement see what earlier ones have changed.
    pub(super) fn refresh_state(&mut self) -> SqlResult<()> {
        let (caller, effects, current) = (self.executor.state, self.executor.effects.borrow(), self.state());
        let (schema, role_changes) = (
            effects.schema.as_ref().unwrap_or(&caller.schema),
            effects.role_changes.as_ref().unwrap_or(&caller.role_changes),
        );
        let (settings, modes) = (
            caller.deferred_settings.lock().clone(),
            effects.constraint_modes.as_ref().unwrap_or(&caller.constraint_modes),
        );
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
