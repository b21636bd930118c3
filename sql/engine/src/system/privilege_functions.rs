//! Answers `has_table_privilege` and its relatives.

use sql_syntax::ast::ObjectKind;
use sql_types::{BaseType, Datum, SqlError, SqlResult, SqlState};

use super::{roles::VisibleRoles, session_state::SessionState};
use crate::{
    access::{Holder, Privilege},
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

/// Returns the rights of a role that the client may see.
fn rights_of(state: &SessionState, role: Option<&Datum>) -> SqlResult<Rights> {
    let Some(name) = role.and_then(Datum::as_str).filter(|name| *name != state.current_user()) else {
        return Ok(Rights::clone(&state.rights));
    };
    let is_visible = VisibleRoles::new(state).summaries().any(|role| role.1 == name);
    let holder = match state.rights.roles().roles.get(name) {
        _ if !is_visible => return Err(undefined_role(name)),
        Some(role) => Holder::Role(role.id),
        None if name == state.user => Holder::Unnamed,
        None => Holder::DatabaseOwner,
    };
    Ok(state.rights.of_owner(&state.schema.database, holder))
}
