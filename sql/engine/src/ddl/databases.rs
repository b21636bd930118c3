//! Creates, changes and drops databases, and creates and renames their namespaces.

use std::{sync::Arc, time::Duration};

use kv::LockMode;
use sql_syntax::ast::{NamedDefinition, ObjectKind, RoleName, SettingChange};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::{Change, storages},
    owners::{access_of, new_owner, owned_definition},
};
use crate::{
    access::{Access, Privilege},
    executor::Executor,
    interruption::RunResult,
    keys::{NEXT_DATABASE_OID, Users, lock_mark_key, protection_record, record_key, users_key},
    large_objects::large_object_storages,
    schema::{Database, Namespace, PUBLIC, Sequence},
    schema_store::{
        DEFAULT_DATABASE_OID, add_database, find_database, load_schema, remove_database, replace_database,
        undefined_database,
    },
    session_defaults::checked_default,
};

/// Time for which `DROP DATABASE` waits for sessions that are about to end, as in PostgreSQL.
const SESSIONS_PATIENCE: Duration = Duration::from_secs(5);

pub(super) fn create_database(
    change: &mut Change<'_, '_>,
    database: Database,
    owner: Option<&RoleName>,
) -> RunResult<()> {
    let (access, executor) =
        (Access { owner: new_owner(change.state, owner)?, grants: None }, &mut *change.executor);
    let name = &database.name;
    // The permissions on `a/*` would otherwise cover the database `a/b`.
    if name.contains('/') {
        return Err(SqlError::unsupported("a slash in the name of a database").into());
    }
    if find_database(&executor.transaction(), name, executor.tier)?.is_some() {
        let message = format!("database \"{name}\" already exists");
        return Err(SqlError::new(SqlState::DUPLICATE_DATABASE, message).into());
    }
    executor.lock(NEXT_DATABASE_OID.to_vec(), LockMode::Update);
    add_database(&mut executor.transaction_mut(), Database { access, ..database }, executor.tier)
}

/// Runs `ALTER DATABASE` with `SET` or `RESET`.
pub(super) fn set_default(change: &mut Change<'_, '_>, name: &str, setting: &SettingChange) -> RunResult<()> {
    let (variable, value) = checked_default(change.state, setting)?;
    change_database(change, name, |database| {
        database.defaults.retain(|own, _| variable.as_ref().is_some_and(|variable| own != variable));
        database.defaults.extend(variable.zip(value));
    })
}

/// Changes the properties of any database that the client owns.
pub(super) fn change_database(
    change: &mut Change<'_, '_>,
    name: &str,
    edit: impl FnOnce(&mut Database),
) -> RunResult<()> {
    let found = if name == change.schema.database.name {
        Some(change.schema.database.clone())
    } else {
        find_database(&change.executor.transaction(), name, change.executor.tier)?
    };
    let mut database = found.ok_or_else(|| undefined_database(name))?;
    require_database_owner(change.executor, &database)?;
    edit(&mut database);
    store_database(change, database)
}

pub(super) fn store_database(change: &mut Change<'_, '_>, database: Database) -> RunResult<()> {
    if database.oid == change.schema.database.oid {
        change.schema.database = database;
        return Ok(());
    }
    for key in replace_database(
        &mut change.executor.transaction_mut(),
        &database,
        change.state.entropy.u64(),
        change.executor.tier,
    )? {
        change.executor.lock(key, LockMode::AccessExclusive);
    }
    Ok(())
}

/// Fails unless the client owns a database. The store's permission on its tables is not enough.
fn require_database_owner(executor: &Executor<'_>, database: &Database) -> SqlResult<()> {
    if executor.state.rights.owns_database(database) {
        return Ok(());
    }
    Err(executor
        .state
        .rights
        .refused_change(database, format!("must be owner of database {}", database.name)))
}

/// Drops a database. With `is_forced`, it may have sessions, whose next statements then fail.
pub(super) fn drop_database(
    executor: &mut Executor<'_>,
    name: &str,
    if_exists: bool,
    is_forced: bool,
) -> RunResult<()> {
    let Some(database) = find_database(&executor.transaction(), name, executor.tier)? else {
        return Ok(Change::new(executor, LockMode::AccessExclusive)
            .skip_or_fail(if_exists, undefined_database(name))?);
    };
    require_database_owner(executor, &database)?;
    if database.oid == executor.state.schema.database.oid {
        return Err(SqlError::new(SqlState::OBJECT_IN_USE, "cannot drop the currently open database").into());
    }
    if database.oid == DEFAULT_DATABASE_OID {
        return Err(SqlError::unsupported(format_args!("dropping the database \"{name}\"")).into());
    }
    if executor.transaction().get(&record_key(&protection_record(name)), executor.tier)?.is_some() {
        let message = format!("database \"{name}\" has Spanner's enable_drop_protection");
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).into());
    }
    if !is_forced {
        executor.lock_within(
            users_key(database.oid, Users::Sessions),
            LockMode::AccessExclusive,
            SESSIONS_PATIENCE,
        );
    }

    let schema = load_schema(&executor.transaction(), &database, executor.tier)?;
    for oid in schema.tables.keys() {
        executor.transaction_mut().delete(lock_mark_key(database.oid, *oid))?;
    }
    for storage in storages(&schema)
        .chain([Sequence::of_transactions(database.oid).storage])
        .chain(large_object_storages(database.oid))
    {
        executor.drop_storage(storage);
    }
    for key in remove_database(&mut executor.transaction_mut(), &schema)? {
        executor.lock(key, LockMode::AccessExclusive);
    }
    Ok(())
}

/// Creates a namespace. Without a name, it gets that of its owner.
pub(super) fn create_namespace(
    change: &mut Change<'_, '_>,
    name: Option<&str>,
    if_not_exists: bool,
    role: Option<&RoleName>,
) -> RunResult<()> {
    let (state, owner) = (change.state, new_owner(change.state, role)?);
    let name = name.unwrap_or(match role {
        Some(RoleName::Named(name)) => name,
        Some(RoleName::SessionUser) => &state.user,
        _ => state.current_user(),
    });
    if is_name_free(change, name, if_not_exists)? {
        let oid = change.new_oid(PUBLIC)?;
        let access = access_of(change, ObjectKind::Schema, oid, owner);
        change
            .schema
            .namespaces
            .insert(oid, Arc::new(Namespace { oid, name: name.into(), access, ..Namespace::default() }));
    }
    Ok(())
}

pub(super) fn rename_namespace(change: &mut Change<'_, '_>, name: &str, new_name: &str) -> SqlResult<()> {
    let oid = owned_definition(change, &NamedDefinition::Schema(name.to_owned()))?;
    is_name_free(change, new_name, false)?;
    change.namespace_mut(oid)?.name = new_name.to_owned();
    Ok(())
}

/// Returns true if the client may give a namespace this name. Otherwise it skips or fails.
fn is_name_free(change: &Change<'_, '_>, name: &str, if_not_exists: bool) -> SqlResult<bool> {
    change.state.rights.require_on_database(&change.schema.database, Privilege::Create)?;
    if name.starts_with("pg_") {
        return Err(SqlError::new(SqlState::RESERVED_NAME, format!("unacceptable schema name \"{name}\""))
            .with_detail("The prefix \"pg_\" is reserved for system schemas."));
    }
    if change.schema.namespace_oid(name).is_none() {
        return Ok(true);
    }
    let error = SqlError::new(SqlState::DUPLICATE_SCHEMA, format!("schema \"{name}\" already exists"));
    change.skip_or_fail(if_not_exists, error).map(|()| false)
}
