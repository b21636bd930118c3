//! Runs `CREATE ROLE`, `ALTER ROLE` and `DROP ROLE` on the roles of the store, and applies `SET ROLE`.

use std::{collections::BTreeMap, sync::Arc};

use api::AccessChange;
use sql_syntax::ast::RoleAction;
use sql_types::SqlResult;

use super::{SqlSession, StatementOutcome, run::Job};
use crate::{
    executor::CommitStep,
    results::Notice,
    role_changes::placeholder,
    role_statements::{access_change, check_role_change, role_error},
};

impl SqlSession {
    /// Checks a statement for a role. Only a client with the permission may make the server hash a password, which takes long.
    pub(super) fn begin_role_change(
        &mut self,
        name: Option<&str>,
        action: &RoleAction,
    ) -> SqlResult<StatementOutcome> {
        let name = name.unwrap_or(self.state.current_user()).to_owned();
        let Some(error) = check_role_change(&self.state, &name, action)? else {
            return Ok(StatementOutcome::ChangeRole { name, action: action.clone() });
        };
        self.notices.push(Notice { severity: "NOTICE", error });
        Ok(StatementOutcome::done(action.command_name()))
    }

    /// Completes a [`StatementOutcome::ChangeRole`] with the hashes of its password. The commit applies the change.
    ///
    /// # Errors
    /// 54000 if the transaction has too many changes of roles.
    pub fn change_role(
        &mut self,
        name: &str,
        action: &RoleAction,
        verifiers: BTreeMap<String, String>,
    ) -> SqlResult<()> {
        self.state.role_changes.add(access_change(name, action, verifiers))
    }

    /// Changes the roles of the store, just before the commit. They stay changed if the commit then fails.
    pub(super) async fn apply_role_changes(&mut self) -> SqlResult<()> {
        let (rights, mut ids) = (self.state.rights.clone(), BTreeMap::new());
        for (position, change) in std::mem::take(&mut self.state.role_changes.0).into_iter().enumerate() {
            let created =
                if let AccessChange::CreateRole { name, .. } = &change { Some(name.clone()) } else { None };
            rights
                .store
                .change_access(&rights.principal, change)
                .await
                .map_err(|error| role_error(&error))?;
            ids.extend(
                created.and_then(|name| Some((placeholder(position), rights.roles().roles.get(&name)?.id))),
            );
        }
        if ids.is_empty() || self.block().open.is_none() {
            return Ok(());
        }
        self.run_without_statement(Job::BeforeCommit(CommitStep::NewRoles(ids))).await
    }

    /// Gives the next statement the privileges of the variable `role`, which a rollback may have changed.
    pub(super) fn adopt_role(&mut self) {
        if self.state.rights.role.as_ref() != self.state.variables.role() {
            Arc::make_mut(&mut self.state.rights).role = self.state.variables.role().cloned();
        }
    }
}
