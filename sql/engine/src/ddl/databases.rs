//! Creates and drops databases, and creates their namespaces.

use std::sync::Arc;

use kv::LockMode;
use sql_types::{SqlError, SqlState};

use super::change::{Change, storages};
use crate::{
    executor::Executor,
    interruption::RunResult,
    keys::NEXT_DATABASE_OID,
    schema::{Namespace, PUBLIC},
    schema_store::{
        DEFAULT_DATABASE_OID, add_database, find_database, load_schema, remove_database, undefined_database,
    },
};

pub(super) fn create_database(executor: &mut Executor<'_>, name: &str, is_googlesql: bool) -> RunResult<()> {
    // The permissions on `a/*` would otherwise cover the database `a/b`.
    if name.contains('/') {
        return Err(SqlError::unsupported("a slash in the name of a database").into());
    }
    if find_database(executor.transaction, name, executor.tier)?.is_some() {
        let message = format!("database \"{name}\" already exists");
        return Err(SqlError::new(SqlState::DUPLICATE_DATABASE, message).into());
    }
    executor.lock(NEXT_DATABASE_OID.to_vec(), LockMode::Update);
    add_database(executor.transaction, name, is_googlesql, executor.tier)
}

/// Drops a database even if other sessions use it. Their next statements fail.
pub(super) fn drop_database(executor: &mut Executor<'_>, name: &str, if_exists: bool) -> RunResult<()> {
    let Some(database) = find_database(executor.transaction, name, executor.tier)? else {
        return Ok(Change::new(executor, LockMode::AccessExclusive)
            .skip_or_fail(if_exists, undefined_database(name))?);
    };
    if database.oid == executor.state.schema.database.oid {
        return Err(SqlError::new(SqlState::OBJECT_IN_USE, "cannot drop the currently open database").into());
    }
    if database.oid == DEFAULT_DATABASE_OID {
        return Err(SqlError::unsupported(format_args!("dropping the database \"{name}\"")).into());
    }
    let schema = load_schema(executor.transaction, &database, executor.tier)?;
    for storage in storages(&schema) {
        executor.drop_storage(storage);
    }
    for key in remove_database(executor.transaction, &schema)? {
        executor.lock(key, LockMode::AccessExclusive);
    }
    Ok(())
}

pub(super) fn create_namespace(
    change: &mut Change<'_, '_>,
    name: &str,
    if_not_exists: bool,
) -> RunResult<()> {
    if name.starts_with("pg_") {
        return Err(SqlError::new(SqlState::RESERVED_NAME, format!("unacceptable schema name \"{name}\""))
            .with_detail("The prefix \"pg_\" is reserved for system schemas.")
            .into());
    }
    if change.schema.namespace_oid(name).is_some() {
        let error = SqlError::new(SqlState::DUPLICATE_SCHEMA, format!("schema \"{name}\" already exists"));
        return Ok(change.skip_or_fail(if_not_exists, error)?);
    }
    let oid = change.new_oid(PUBLIC)?;
    change
        .schema
        .namespaces
        .insert(oid, Arc::new(Namespace { oid, name: name.into(), ..Namespace::default() }));
    Ok(())
}
