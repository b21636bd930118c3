//! Executes schema changes and TRUNCATE. The store handles TRUNCATE as a schema change, too, but clients are not
//! notified of a truncation.
//!
//! A statement is planned when this node knows every earlier change of the schema ([`Executor::await_current_catalog`]).
//! Another client may change the schema after a statement was planned. If the plan is then outdated, the store rejects
//! the change, and the statement is planned again. So it has the same outcome as if the other client had come first.

use std::sync::Arc;

use api::{Consistency, Principal, Schema, SchemaChange, Table, TableAlteration};
use core_types::{ErrorKind, MIN_TIMESTAMP};

use super::{Executor, PreparedStatement, failed};
use crate::{
    cql_error::{CqlError, StoreOperation},
    messages::{ChangeTarget, ResultBody, SchemaChanged, StatementOutcome, StatementResult},
    planner::{self, SchemaChangePlan},
};

/// Maximum number of times that a statement is planned. Each time, another client has succeeded in changing the same
/// table or type. So up to this number of clients can change it at the same time, and all of them succeed.
const MAX_PLANS: usize = 100;

/// Executes a [`StatementPlan::ChangeSchema`](planner::StatementPlan::ChangeSchema). `principal` needs the permission
/// for the change.
pub(super) async fn execute(
    executor: &Executor,
    prepared: &PreparedStatement,
    principal: &Principal,
) -> StatementOutcome {
    executor.await_current_catalog().await?;
    let mut plans = 0;
    loop {
        let schema = executor.store.catalog.schema();
        let change_plan = executor.with_scope(prepared.keyspace.as_deref(), &schema, |scope| {
            planner::plan_schema_change(&prepared.parsed.statement, scope)
        })?;
        if change_plan.change.is_none() {
            let needed = executor.with_scope(prepared.keyspace.as_deref(), &schema, |scope| {
                planner::needed_without_change(&prepared.parsed.statement, scope)
            })?;
            if let Some((permission, resource)) = needed {
                let checked = executor.store.authorizer.check(principal, permission, &resource);
                checked.map_err(|error| CqlError::Unauthorized(error.message.into_owned()))?;
            }
        }
        let outcome = change_schema(executor, &change_plan, &schema, principal).await;
        plans += 1;
        let has_new_schema = executor.store.catalog.schema().epoch != schema.epoch;
        if !(has_new_schema && contradicts_schema(&outcome)) || plans == MAX_PLANS {
            return outcome;
        }
    }
}

/// Returns true if the store has rejected a change because of the present schema.
fn contradicts_schema(outcome: &StatementOutcome) -> bool {
    let Err(CqlError::Store { error, .. }) = outcome else { return false };
    matches!(error.kind, ErrorKind::Conflict | ErrorKind::AlreadyExists | ErrorKind::NotFound)
}

/// Makes the change that was planned for `schema`.
async fn change_schema(
    executor: &Executor,
    change_plan: &SchemaChangePlan,
    schema: &Schema,
    principal: &Principal,
) -> StatementOutcome {
    let Some(mut change) = change_plan.change.clone() else { return Ok(ResultBody::Void.into()) };
    fill_in(&mut change, executor);
    let changed = reported_change(&change, schema);
    let store_operation =
        if changed.is_some() { StoreOperation::SchemaChange } else { StoreOperation::Truncate };
    let failed = |cause| failed(cause, store_operation, Consistency::All);
    let permit = executor.store.authorizer.authorize_change(principal, &change).map_err(failed)?;
    let answer = api::future_of(|done| executor.store.catalog.change_schema(permit, change, schema, done));
    match (answer.await, changed) {
        (Ok(_), None) => Ok(ResultBody::Void.into()),
        (Ok(_), Some(changed)) => Ok(StatementResult {
            body: ResultBody::SchemaChange(changed),
            warnings: change_plan.warnings.clone(),
        }),
        // With `IF EXISTS` or `IF NOT EXISTS`, the statement succeeds if another client has made the same change first.
        (Err(cause), _)
            if change_plan.if_exists
                && matches!(cause.kind, ErrorKind::AlreadyExists | ErrorKind::NotFound) =>
        {
            Ok(ResultBody::Void.into())
        }
        (Err(cause), _) => Err(failed(cause)),
    }
}

/// Returns the change that the response reports. `schema` is the schema before the change.
fn reported_change(change: &SchemaChange, schema: &Schema) -> Option<SchemaChanged> {
    let changed = SchemaChanged::of(change)?;
    let SchemaChange::DropIndex { keyspace, name } = change else { return Some(changed) };
    // Cassandra reports the table, but the change names only the index.
    let has_index = |table: &&Arc<Table>| table.indexes.iter().any(|index| index.name == *name);
    let keyspace = schema.keyspaces.get(keyspace);
    let table = keyspace.and_then(|keyspace| keyspace.tables.values().find(has_index));
    let target = table.map_or(ChangeTarget::Keyspace, |table| ChangeTarget::Table(table.name.clone()));
    Some(SchemaChanged { target, ..changed })
}

/// Fills in the parts of a schema change that differ between executions of the same statement.
fn fill_in(change: &mut SchemaChange, executor: &Executor) {
    match change {
        // The statement may define the id of the table.
        SchemaChange::CreateTable(draft) if draft.uuid == 0 => draft.uuid = executor.entropy.uuid(),
        SchemaChange::AlterTable {
            alteration: TableAlteration::DropColumns { dropped_at_micros, .. },
            ..
        } if *dropped_at_micros == MIN_TIMESTAMP => *dropped_at_micros = executor.next_timestamp(),
        _ => {}
    }
}
