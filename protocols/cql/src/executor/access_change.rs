//! Executes the statements that change roles and permissions, such as CREATE ROLE and GRANT.

use api::{AccessChange, Consistency, Principal, SchemaChange};
use core_types::ErrorKind;

use super::{Executor, PreparedStatement, failed};
use crate::{
    cql_error::{CqlError, StoreOperation},
    messages::{ResultBody, StatementOutcome},
    planner::{self, AccessChangePlan},
};

/// Executes a [`StatementPlan::ChangeAccess`](planner::StatementPlan::ChangeAccess). `principal` needs the permission
/// for the change.
pub(super) async fn execute(
    executor: &Executor,
    prepared: &PreparedStatement,
    principal: &Principal,
) -> StatementOutcome {
    executor.await_current_catalog().await?;
    let schema = executor.store.catalog.schema();
    let AccessChangePlan { change, password, if_exists } =
        executor.with_scope(prepared.keyspace.as_deref(), &schema, |scope| {
            planner::plan_access_change(&prepared.parsed.statement, scope)
        })?;
    let failed = |error| failed(error, StoreOperation::SchemaChange, Consistency::All);
    let authorizer = &executor.store.authorizer;
    let mut change = SchemaChange::ChangeAccess(change);
    if let Some(password) = password {
        // Only clients with the permission may make the server hash a password, because this takes long.
        authorizer.check_change(principal, &change).map_err(failed)?;
        if let SchemaChange::ChangeAccess(
            AccessChange::CreateRole { name, verifiers, .. }
            | AccessChange::AlterRole { name, verifiers, .. },
        ) = &mut change
        {
            let random = executor.entropy.bytes();
            let hashed = executor.authenticator.hash_password(name, password.text(), random).await;
            *verifiers = hashed.map_err(failed)?;
        }
    }
    // The client may have lost the permission while the password was hashed.
    let permit = authorizer.authorize_change(principal, &change).map_err(failed)?;
    let changed_role = match &change {
        SchemaChange::ChangeAccess(
            AccessChange::CreateRole { name, .. }
            | AccessChange::AlterRole { name, .. }
            | AccessChange::DropRole { name },
        ) => Some(name.clone()),
        _ => None,
    };
    let answer = api::future_of(|done| executor.store.catalog.change_schema(permit, change, &schema, done));
    let Err(error) = answer.await else { return Ok(ResultBody::Void.into()) };
    match (error.kind, changed_role) {
        (ErrorKind::AlreadyExists | ErrorKind::NotFound, _) if if_exists => Ok(ResultBody::Void.into()),
        (ErrorKind::AlreadyExists, Some(name)) => Err(CqlError::Invalid(format!("{name} already exists"))),
        (ErrorKind::NotFound, Some(name)) => Err(CqlError::Invalid(format!("{name} doesn't exist"))),
        _ => Err(failed(error)),
    }
}
