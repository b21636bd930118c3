//! Runs `CREATE ROLE`, `ALTER ROLE` and `DROP ROLE` on the roles of the store, and applies `SET ROLE`.

use std::{collections::BTreeMap, sync::Arc};

use api::AccessChange;
use sql_syntax::ast::RoleAction;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{SqlSession, StatementOutcome, jobs::Job};
use crate::{
    executor::CommitStep,
    results::Notice,
    role_changes::PLAIN_PASSWORD,
    role_statements::{role_error, run_role_statement},
    schema_store::has_changed_schema,
};

impl SqlSession {
    pub(super) async fn change_role(
        &mut self,
        name: Option<&str>,
        action: &RoleAction,
    ) -> SqlResult<StatementOutcome> {
        let (changes, notices) =
            self.supervisor.run(|| run_role_statement(&self.state, name, action)).await?;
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
                .supervisor
                .wait_for(hash(name.clone(), password))
                .await?
                .map_err(|error| role_error(&error))?;
        }
        Ok(())
    }

    /// Does all for the changes of roles that can fail, as far as that is possible without an effect.
    ///
    /// The roles are in another Raft group than the rows, so they change after the commit. But the transaction's grants need the
    /// ids of new roles. So these roles are created now, without any rights. Their names are added to `created`.
    pub(super) async fn prepare_role_changes(&mut self, created: &mut Vec<String>) -> SqlResult<()> {
        let mut changes = std::mem::take(&mut self.state.role_changes);
        changes.check(&self.state.rights.roles()).map_err(|error| role_error(&error))?;
        for change in &mut changes.0 {
            self.hash_password(change).await?;
        }

        let (rights, database) = (self.state.rights.clone(), self.state.schema.database.clone());
        let open = self.block().open.as_ref();
        let mut ids = BTreeMap::new();
        // A grant on another database leaves the schema of this one as it is.
        if open.is_some_and(|open| {
            open.transaction.has_changes() || has_changed_schema(&open.transaction, &database)
        }) {
            for (stand_in, name) in changes.take_creations()? {
                let (is_superuser, can_login, verifiers) = (false, false, BTreeMap::new());
                let creation =
                    AccessChange::CreateRole { name: name.clone(), is_superuser, can_login, verifiers };
                rights.change_access(creation).await.map_err(|error| role_error(&error))?;
                ids.extend(rights.roles().roles.get(&name).map(|role| (stand_in, role.id)));
                created.push(name);
            }
        }
        if !ids.is_empty() {
            self.run_without_statement(Job::BeforeCommit(CommitStep::NewRoles(ids))).await?;
        }
        self.state.role_changes = changes;
        Ok(())
    }

    /// Changes the roles of the store, after the commit of the transaction's other changes.
    pub(super) async fn apply_role_changes(&mut self) -> SqlResult<()> {
        let changes = std::mem::take(&mut self.state.role_changes.0);
        for (position, change) in changes.into_iter().enumerate() {
            let Err(error) = self.state.rights.change_access(change).await else { continue };
            if position == 0 && !self.has_committed_changes {
                return Err(role_error(&error));
            }
            let message = "the transaction is committed, except for some of its changes of roles";
            return Err(SqlError::new(SqlState::TRANSACTION_RESOLUTION_UNKNOWN, message)
                .with_detail(error.to_string()));
        }
        Ok(())
    }

    /// Drops the roles that [`SqlSession::prepare_role_changes`] has created for a transaction that has failed.
    pub(super) async fn drop_prepared_roles(&mut self, created: Vec<String>) {
        for name in created {
            if let Err(error) =
                self.state.rights.change_access(AccessChange::DropRole { name: name.clone() }).await
            {
                tracing::warn!("the role {name} of a failed transaction stays, without any rights: {error}");
            }
        }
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
