//! Runs the statements of a function that return no rows, and change definitions or the session.

use core_types::ReadTier;
use sql_syntax::ast::{QualifiedName, SchemaStatement, Statement};
use sql_types::{SqlError, SqlResult, SqlState, count_long_work, count_steps};

use crate::{
    command_names::{command_name, must_run_alone},
    executor::Executor,
    interruption::{Interruption, RunResult, read_only_error},
    role_statements::run_role_statement,
    system::SessionState,
    variables::setting_text,
};

impl Executor<'_> {
    /// Returns the number of rows of `CREATE TABLE AS`.
    pub(super) fn run_command(&mut self, statement: &Statement, is_volatile: bool) -> RunResult<Option<u64>> {
        match statement {
            Statement::Schema(change) => return self.change_schema(change, is_volatile),
            Statement::Role { name, action } => {
                self.admit_change(action.command_name(), is_volatile, true)?;
                let (changes, notices) = run_role_statement(self.state, name.as_deref(), action)?;
                self.rare_effects().role_changes = Some(changes);
                notices.into_iter().try_for_each(|notice| self.raise_notice("NOTICE", notice))?;
            }
            Statement::Lock { tables, mode, waits } => {
                self.admit_change("LOCK TABLE", is_volatile, false)?;
                self.lock_tables(tables, *mode, *waits)?;
            }
            Statement::Set { name, values, is_local } => {
                let text = setting_text(name, Some(&values[..]).filter(|values| !values.is_empty()))?;
                self.state.defer_setting(name, text.as_deref(), *is_local)?;
            }
            Statement::Reset(Some(name)) => self.state.defer_setting(name, None, false).map(drop)?,
            Statement::SetConstraints { names, are_deferred } => {
                self.admit_change("SET CONSTRAINTS", is_volatile, false)?;
                self.set_constraints(names, *are_deferred)?;
            }
            Statement::Listen(channel) => self.subscribe(true, Some(channel), is_volatile)?,
            Statement::Unlisten(channel) => self.subscribe(false, channel.as_ref(), is_volatile)?,
            // Statistics affect no result, and the node gathers them by itself after the commit.
            Statement::Analyze(_) => {}
            _ => return Err(SqlError::unsupported("this kind of statement in a function").into()),
        }
        Ok(None)
    }

    fn subscribe(&self, is_listen: bool, channel: Option<&String>, is_volatile: bool) -> SqlResult<()> {
        let command = if is_listen { "LISTEN" } else { "UNLISTEN" };
        self.state.rights.require_unrestricted(command)?;
        self.admit_change(command, is_volatile, false)?;
        self.memory
            .borrow_mut()
            .add(128)
            .map(|()| self.rare_effects().subscriptions.push((is_listen, channel.cloned())))
    }

    /// Changes the modes, and runs the checks that are no longer deferred.
    fn set_constraints(&self, names: &[QualifiedName], are_deferred: bool) -> RunResult<()> {
        let state = SessionState {
            constraint_modes: self.state.constraint_modes.after(
                (&self.state.schema, self.state.search_path()),
                names,
                are_deferred,
            )?,
            ..self.state.copy()
        };
        let earlier = self.attempts.earlier_checks.upgrade().unwrap_or_default();
        count_steps(earlier.len())?;
        // The checks stay in the list, because a handler may undo what lets them pass now.
        let due = Vec::from_iter(
            earlier
                .iter()
                .chain(self.effects.borrow().deferred_checks())
                .filter(|check| !are_deferred && check.is_due(&state))
                .cloned(),
        );
        if due.iter().any(|check| check.is_trigger()) {
            return Err(
                SqlError::unsupported("firing deferred triggers with SET CONSTRAINTS in a function").into()
            );
        }
        self.run_checks(&due).map(|()| self.rare_effects().constraint_modes = Some(state.constraint_modes))
    }

    /// Fails unless a function may run a command that changes or locks something. `is_shared` says whether others see that.
    pub(in crate::executor) fn admit_change(
        &self,
        command: &str,
        is_volatile: bool,
        is_shared: bool,
    ) -> SqlResult<()> {
        if !is_volatile {
            Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("{command} is not allowed in a non-volatile function"),
            ))
        } else if is_shared && self.state.variables.is_read_only() {
            Err(read_only_error(command))
        } else if !self.allows_changes.get() {
            Err(SqlError::unsupported(format_args!(
                "{command} in a function that an index or a schema change calls"
            )))
        } else {
            let shortest = &mut self.rare_effects().lock_timeout;
            *shortest = shortest.iter().copied().chain(self.state.variables.lock_timeout()).min();
            Ok(())
        }
    }

    /// Returns the number of rows of `CREATE TABLE AS`.
    fn change_schema(&mut self, change: &SchemaStatement, is_volatile: bool) -> RunResult<Option<u64>> {
        if let Some(command) = must_run_alone(change) {
            return Err(SqlError::new(
                SqlState::ACTIVE_SQL_TRANSACTION,
                format!("{command} cannot be executed from a function"),
            )
            .into());
        }
        self.admit_change(command_name(change), is_volatile, true)?;
        count_long_work()?;
        if self.tier == ReadTier::Memory {
            return Err(Interruption::NeedsThread);
        }
        self.allows_changes.set(false);
        Ok((self.services.change_schema)(self, change)?
            .strip_prefix("SELECT ")
            .and_then(|count| count.parse().ok()))
    }
}
