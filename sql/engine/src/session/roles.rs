//! Runs `CREATE ROLE`, `ALTER ROLE` and `DROP ROLE` on the roles of the store, and applies `SET ROLE`.

use std::{collections::BTreeMap, sync::Arc};

use api::AccessChange;
use sql_syntax::ast::RoleAction;
use sql_types::{SqlError, SqlResult};

use super::{SqlSession, StatementOutcome, run::Job};
use crate::{
    executor::CommitStep,
    results::Notice,
    role_changes::{PLAIN_PASSWORD, placeholder},
    role_statements::{role_error, run_role_statement},
};

impl SqlSession {
    pub(super) async fn change_role(
        &mut self,
        name: Option<&str>,
        action: &RoleAction,
    ) -> SqlResult<StatementOutcome> {
        let (changes, notices) =
            self.supervisor().run(|| run_role_statement(&self.state, name, action)).await?;
        self.state.role_changes = changes;
        self.notices.extend(notices.into_iter().map(|error| Notice { severity: "NOTICE", error }));
        Ok(StatementOutcome::done(action.command_name()))
    }

    /// Replaces the password in a change with its hashes.
    async fn hash_password(&self, change: &mut AccessChange) -> SqlResult<()> {
        if let AccessChange::CreateRole { name, verifiers, .. }
        | AccessChange::AlterRole { name, verifiers, .. } = change
            && let Some(password) = verifiers.remove(PLAIN_PASSWORD)
        {
            let hash = self
                .password_hasher
                .as_ref()
                .ok_or_else(|| SqlError::unsupported("setting a password in this session"))?;
            *verifiers = self
                .supervisor()
                .wait_for(hash(name.clone(), password))
                .await?
                .map_err(|error| role_error(&error))?;
        }
        Ok(())
    }

    /// Changes the roles of the store, just before the commit. They stay changed if the commit then fails.
    pub(super) async fn apply_role_changes(&mut self) -> SqlResult<()> {
        let (rights, mut ids) = (self.state.rights.clone(), BTreeMap::new());
        let mut changes = std::mem::take(&mut self.state.role_changes.0);
        for change in &mut changes {
            self.hash_password(change).await?;
        }
        for (position, change) in changes.into_iter().enumerate() {
            let created =
                if let AccessChange::CreateRole { name, .. } = &change { Some(name.clone()) } else { None };
            rights.change_access(change).await.map_err(|error| role_error(&error))?;
            ids.extend(
                created.and_then(|name| Some((placeholder(position), rights.roles().roles.get(&name)?.id))),
            );
        }
        if ids.is_empty() || self.block().open.is_none() {
            return Ok(());
        }
        self.run_without_statement(Job::BeforeCommit(CommitStep::NewRoles(ids))).await
    }

    /// Treats all further statements as restricted work (ADR 70), because a program has written them for the user.
    /// The functions of other users then get only those privileges of the client that their owners have too.
    pub fn restrict(&mut self) {
        Arc::make_mut(&mut self.state.rights).restrict();
    }

    /// Gives the next statement the privileges of the variable `role`, which a rollback may have changed.
    pub(super) fn adopt_role(&mut self) {
        if self.state.rights.role() != self.state.variables.role() {
            Arc::make_mut(&mut self.state.rights).set_role(self.state.variables.role().cloned());
        }
    }
}
