//! Finds the roles and the owned objects that statements name, and runs `ALTER .. OWNER TO`.

use sql_syntax::{
    Dialect,
    ast::{NamedDefinition, ObjectKind, RelationKind, RoleName},
};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::{Change, RelationId, undefined_namespace, wrong_kind},
    databases::change_database,
    functions::find_function,
    user_types,
};
use crate::{
    access::{Access, DATABASE_OWNER, Holder, PREDEFINED_ROLES, Privilege},
    interruption::RunResult,
    role_changes::undefined_role,
    system::SessionState,
};

/// Returns the holder that a name stands for, as the transaction sees the roles.
pub(super) fn holder(state: &SessionState, role: &RoleName) -> SqlResult<Holder> {
    let name = match role {
        RoleName::Public => return Ok(Holder::Public),
        RoleName::CurrentUser => state.current_user(),
        RoleName::SessionUser => state.variables.session_user(),
        RoleName::Named(name) => name,
    };
    match state.role_changes.find(&state.rights.roles(), name) {
        Some(id) => Ok(Holder::Role(id)),
        None if name == DATABASE_OWNER => Ok(Holder::DatabaseOwner),
        None if let Some((oid, _)) = PREDEFINED_ROLES.iter().find(|own| own.1 == name) => {
            Ok(Holder::Predefined(*oid))
        }
        None if name == state.user && state.rights.is_superuser() => Ok(Holder::Unnamed),
        None => Err(undefined_role(name)),
    }
}

/// Returns the owner of a new object: the named role, of which the client must be a member, or else the current user.
pub(super) fn new_owner(state: &SessionState, role: Option<&RoleName>) -> SqlResult<Holder> {
    if state.dialect != Dialect::Postgresql && role.is_none() {
        return Ok(Holder::Unnamed);
    }
    match holder(state, role.unwrap_or(&RoleName::CurrentUser))? {
        Holder::Public => Err(undefined_role("public")),
        owner if state.rights.is_member(&state.schema.database, owner) => Ok(owner),
        _ => {
            let name = if let Some(RoleName::Named(name)) = role { name } else { &state.user };
            Err(state.rights.refused_role(name, format!("must be member of role \"{name}\"")))
        }
    }
}

/// Returns the access of an object that the client creates in a namespace.
pub(super) fn new_access(change: &Change<'_, '_>, kind: ObjectKind, namespace: u32) -> SqlResult<Access> {
    Ok(access_of(change, kind, namespace, new_owner(change.state, None)?))
}

/// Works like [`new_access`], for any owner.
pub(super) fn access_of(change: &Change<'_, '_>, kind: ObjectKind, namespace: u32, owner: Holder) -> Access {
    let local = change.schema.namespaces.get(&namespace).map_or(&[][..], |found| &found.default_grants);
    Access::new(kind, owner, &change.schema.database.default_grants, local)
}

/// Returns the OID of a namespace that is none of the system's.
pub(super) fn user_namespace(change: &Change<'_, '_>, name: &str) -> SqlResult<u32> {
    match change.schema.namespace_oid(name).ok_or_else(|| undefined_namespace(name))? {
        oid if change.schema.namespaces.contains_key(&oid) && !name.starts_with("pg_") => Ok(oid),
        _ => Err(SqlError::unsupported(format_args!("changing the system schema {name}"))),
    }
}

/// Returns the OID of a definition that the client owns. `TABLE` also stands for views and sequences.
pub(super) fn owned_definition(change: &Change<'_, '_>, object: &NamedDefinition) -> SqlResult<u32> {
    match object {
        NamedDefinition::Database(_) => Err(SqlError::internal("a database is no definition")),
        NamedDefinition::Schema(name) => {
            let oid = user_namespace(change, name)?;
            change.require_owner(oid).map(|()| oid)
        }
        NamedDefinition::Type(name) => Ok(user_types::require(change, name)?.oid),
        NamedDefinition::Function(name) => {
            find_function(change, name).and_then(|found| change.require_owner(found.oid).map(|()| found.oid))
        }
        NamedDefinition::Relation(kind, name) => match change.require(name)? {
            RelationId::Index { .. } => Err(wrong_kind(name, RelationKind::Table)),
            found if *kind == RelationKind::Table || found.kind() == *kind => Ok(found.definition()),
            _ => Err(wrong_kind(name, *kind)),
        },
    }
}

/// Returns the OIDs of a definition and of the sequences of its columns, which always have the same owner and namespace.
/// The list is empty if the statement is skipped.
pub(super) fn with_sequences(
    change: &Change<'_, '_>,
    object: &NamedDefinition,
    if_exists: bool,
) -> SqlResult<Vec<u32>> {
    if let NamedDefinition::Relation(_, name) = object
        && change.find_altered(name, if_exists)?.is_none()
    {
        return Ok(Vec::new());
    }
    let oid = owned_definition(change, object)?;
    let sequences =
        change.schema.sequences.values().filter(|own| own.owner.is_some_and(|(table, _)| table == oid));
    Ok([oid].into_iter().chain(sequences.map(|sequence| sequence.oid)).collect())
}

/// Fails if a definition is the sequence of a column, which only changes together with its table.
pub(super) fn check_unlinked(change: &Change<'_, '_>, oid: u32, action: &str) -> SqlResult<()> {
    let Some((sequence, (table, _))) =
        change.schema.sequences.get(&oid).and_then(|own| Some((own, own.owner?)))
    else {
        return Ok(());
    };
    let detail =
        format!("Sequence \"{}\" is linked to table \"{}\".", sequence.name, change.table(table)?.name);
    let message = format!("cannot {action} of sequence \"{}\"", sequence.name);
    Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_detail(detail))
}

pub(super) fn set_owner(
    change: &mut Change<'_, '_>,
    object: &NamedDefinition,
    if_exists: bool,
    role: &RoleName,
) -> RunResult<()> {
    if let NamedDefinition::Database(name) = object {
        let owner = new_owner(change.state, Some(role))?;
        return change_database(change, name, |database| database.access.set_owner(owner));
    }
    let oids = with_sequences(change, object, if_exists)?;
    let Some(&oid) = oids.first() else { return Ok(()) };
    let (old, rights) = (change.protected(oid)?, &change.state.rights);
    if old.access.owner == holder(change.state, role)? {
        return Ok(());
    }
    check_unlinked(change, oid, "change owner")?;
    let owner = new_owner(change.state, Some(role))?;
    if !rights.may_change_all(&change.schema.database) {
        match old.kind {
            ObjectKind::Schema => rights.require_on_database(&change.schema.database, Privilege::Create)?,
            _ => rights.of_owner(owner).require(
                &change.schema,
                change.protected(old.namespace)?,
                Privilege::Create,
            )?,
        }
    }
    for oid in oids {
        change.common_mut(oid)?.0.set_owner(owner);
    }
    Ok(())
}

pub(super) fn set_owner_of_large_object(change: &Change<'_, '_>, oid: u32, role: &RoleName) -> RunResult<()> {
    match new_owner(change.state, Some(role))? {
        // A role created in this transaction gets its id at commit.
        // The commit updates definitions, but no large objects.
        Holder::Role(id) if change.state.rights.roles().roles.values().all(|own| own.id != id) => {
            Err(SqlError::unsupported("giving a large object to a role that is not committed").into())
        }
        owner => change.executor.set_owner_of_large_object(oid, owner),
    }
}
