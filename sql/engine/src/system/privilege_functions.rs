//! Answers `has_table_privilege` and its relatives.

use sql_syntax::ast::ObjectKind;
use sql_types::{BaseType, Datum, SqlError, SqlResult, SqlState};

use super::{
    roles::{VisibleRoles, role_name, role_oid},
    session_state::SessionState,
};
use crate::{
    access::{Holder, PREDEFINED_ROLES, Privilege},
    privileges::{Protected, Rights},
    role_changes::undefined_role,
};

/// Answers whether a role has one of the privileges in a comma-separated list. An unknown OID gives NULL.
///
/// `values` has a role unless it is the current user, then the name or the OID of an object, and then the list.
pub(super) fn has_privilege(state: &SessionState, kind: ObjectKind, values: &[Datum]) -> SqlResult<Datum> {
    let [role @ .., object, list] = values else { return Err(SqlError::internal("arguments are missing")) };
    let (rights, schema) = (rights_of(state, role.first())?, &state.schema);
    let find = |name: &str| {
        let unknown = || {
            SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("unrecognized privilege type: \"{name}\""),
            )
        };
        Privilege::named(name, kind)?.ok_or_else(unknown)
    };
    let privileges = list
        .as_str()
        .unwrap_or_default()
        .split(',')
        .map(str::trim)
        .map(find)
        .collect::<SqlResult<Vec<_>>>()?;
    let has_one = |has: &dyn Fn(Privilege) -> bool| Ok(privileges.iter().copied().any(has).into());
    let alias = match kind {
        ObjectKind::Database
            if [schema.database.name.as_str().into(), schema.database.oid.into()].contains(object)
                || rights.is_superuser() =>
        {
            return has_one(&|privilege| rights.has_on_database(&schema.database, privilege));
        }
        ObjectKind::Database => {
            return Err(SqlError::unsupported("asking for a privilege on another database"));
        }
        ObjectKind::Schema => BaseType::RegNamespace,
        ObjectKind::Type => BaseType::RegType,
        ObjectKind::Function => BaseType::RegProcedure,
        ObjectKind::Table | ObjectKind::Sequence => BaseType::RegClass,
    };
    let oid = match object.as_str() {
        Some(name) if kind == ObjectKind::Schema => state.names().namespace_oid(name)?,
        Some(name) => state.names().object_oid(alias, name)?,
        None => object.as_int().unwrap_or_default() as u32,
    };
    match Protected::definition(schema, oid) {
        Some(found) => has_one(&|privilege| rights.has(schema, found, privilege)),
        None if state.names().object_name(alias, oid).is_none() => Ok(Datum::Null),
        // Everyone may read and use the objects of the system.
        None => has_one(&|privilege| {
            rights.is_superuser()
                || matches!(privilege, Privilege::Select | Privilege::Usage | Privilege::Execute)
        }),
    }
}

/// Answers `has_column_privilege`. A role has on each column what it has on the table.
pub(super) fn has_column_privilege(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let [first @ .., table, column, list] = values else {
        return Err(SqlError::internal("arguments are missing"));
    };
    let oid = table.as_str().map_or(Ok(table.as_int().unwrap_or_default() as u32), |name| {
        state.names().object_oid(BaseType::RegClass, name)
    })?;
    if let Some(table) = state.schema.tables.get(&oid) {
        column.as_str().map(|name| table.column(name)).transpose()?;
        if column.as_int().is_some_and(|number| table.numbered_column(number).is_none()) {
            return Ok(Datum::Null);
        }
    }
    has_privilege(state, ObjectKind::Table, &[first, &[oid.into(), list.clone()]].concat())
}

/// Answers `pg_has_role`. `values` has a role unless it is the current user, then the other role, and then the list.
pub(super) fn has_role(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let [member @ .., role, list] = values else { return Err(SqlError::internal("arguments are missing")) };
    let (is_superuser, roles) =
        (rights_of(state, member.first())?.is_superuser(), state.role_changes.apply_to(state.rights.roles()));
    let (member, role) = (
        member.first().map_or(Ok(state.current_user().to_owned()), |own| name_of_role(state, own))?,
        name_of_role(state, role)?,
    );
    let mut has_one = is_superuser;
    if !roles.roles.contains_key(&role) {
        role_oid(state, &role)?;
    }
    for name in list.as_str().unwrap_or_default().split(',') {
        let reached = match name.trim().to_ascii_uppercase().as_str() {
            "USAGE" => roles.with_memberships(&member),
            "MEMBER" => roles.with_all_memberships(&member),
            other if other.ends_with(" OPTION") => Vec::new(),
            _ => {
                return Err(SqlError::new(
                    SqlState::INVALID_PARAMETER_VALUE,
                    format!("unrecognized privilege type: \"{name}\""),
                ));
            }
        };
        has_one |= reached.iter().any(|own| own.name == role);
    }
    Ok(has_one.into())
}

/// Returns the name of a role that is given by its name or by its OID.
fn name_of_role(state: &SessionState, role: &Datum) -> SqlResult<String> {
    let oid = role.as_int().unwrap_or_default() as u32;
    role.as_str()
        .map(str::to_owned)
        .or_else(|| role_name(state, oid))
        .ok_or_else(|| undefined_role(&oid.to_string()))
}

/// Returns the rights of a role that the client may see.
fn rights_of(state: &SessionState, role: Option<&Datum>) -> SqlResult<Rights> {
    let name = role.map(|role| name_of_role(state, role)).transpose()?;
    let Some(name) = name.as_deref().filter(|name| *name != state.current_user()) else {
        return Ok(Rights::clone(&state.rights));
    };
    let is_visible = VisibleRoles::new(state).summaries().any(|role| role.1 == name);
    let holder = match state.rights.roles().roles.get(name) {
        _ if name == "public" => Holder::Public,
        _ if !is_visible => return Err(undefined_role(name)),
        _ if let Some((oid, _)) = PREDEFINED_ROLES.iter().find(|own| own.1 == name) => {
            Holder::Predefined(*oid)
        }
        Some(role) => Holder::Role(role.id),
        None if name == state.user => Holder::Unnamed,
        None => Holder::DatabaseOwner,
    };
    Ok(state.rights.of_owner(holder))
}
