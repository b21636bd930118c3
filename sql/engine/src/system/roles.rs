//! Computes the system relations that show roles and their privileges. They omit roles that the client may not see.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::Role;
use core_types::RoleId;
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{
    layouts::{LAYOUTS, OWNER, Rows},
    session_state::SessionState,
};
use crate::{
    privileges::Protected,
    schema::{Grant, Privilege},
};

/// The OID of a role exceeds its id by this number.
const ROLE_OID_OFFSET: u32 = 1 << 30;

/// The roles that the client may see.
pub(super) struct VisibleRoles<'a> {
    state: &'a SessionState,
    by_id: BTreeMap<RoleId, Arc<Role>>,
}

impl<'a> VisibleRoles<'a> {
    pub(super) fn new(state: &'a SessionState) -> Self {
        let by_id = state.rights.visible_roles().into_iter().map(|role| (role.id, role)).collect();
        VisibleRoles { state, by_id }
    }

    fn oid(&self, role: &Role) -> u32 {
        let id = u32::try_from(role.id.0).unwrap_or(u32::MAX);
        if role.name == self.state.user { OWNER } else { id.saturating_add(ROLE_OID_OFFSET) }
    }

    /// Lists the OID, the name, `is_superuser` and `can_login` of each role. The session's user is
    /// always the first, even if clients need not log in and the store does not know it.
    pub(super) fn summaries(&self) -> impl Iterator<Item = (u32, &str, bool, bool)> {
        let (state, all) = (self.state, self.state.rights.roles());
        let others = self.by_id.values().filter(|role| role.name != state.user);
        let others = others
            .map(move |role| (self.oid(role), &*role.name, all.is_superuser(&role.name), role.can_login));
        std::iter::once((
            OWNER,
            &*state.user,
            state.rights.store.authorizer.is_superuser(&state.rights.principal),
            true,
        ))
        .chain(others)
    }

    /// Lists the grants that the client may see, each with the name of its role. `PUBLIC` has none.
    fn named(&self, grants: &BTreeSet<Grant>) -> Vec<(Option<&str>, Privilege)> {
        let name = |grant: &Grant| match grant.role {
            None => Some((None, grant.privilege)),
            Some(id) => Some((Some(&*self.by_id.get(&id)?.name), grant.privilege)),
        };
        grants.iter().filter_map(name).collect()
    }

    /// Returns the value of `relacl`, such as `{ann=ar/admin}`. The session's user stands for the grantor.
    pub(super) fn access_list(&self, grants: &BTreeSet<Grant>) -> Datum {
        let item = |grants: &[(Option<&str>, Privilege)]| {
            let letters: String = grants.iter().map(|(_, privilege)| letter(*privilege)).collect();
            let grantee = grants[0].0.map(quoted).unwrap_or_default();
            Datum::from(format!("{grantee}={letters}/{}", quoted(&self.state.user)))
        };
        let items: Vec<Datum> =
            self.named(grants).chunk_by(|one, other| one.0 == other.0).map(item).collect();
        if items.is_empty() { Datum::Null } else { Datum::array(items) }
    }
}

fn letter(privilege: Privilege) -> char {
    match privilege {
        Privilege::Insert => 'a',
        Privilege::Select => 'r',
        Privilege::Update => 'w',
        Privilege::Delete => 'd',
        Privilege::Usage => 'U',
    }
}

fn quoted(name: &str) -> String {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if is_plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}

pub(super) fn pg_roles(state: &SessionState, rows: &mut Rows) {
    for (oid, name, is_superuser, can_login) in VisibleRoles::new(state).summaries() {
        let mut row = rows.add();
        row.set("oid", oid).set("rolname", name).set("rolcanlogin", can_login);
        row.set("rolsuper", is_superuser).set("rolcreatedb", is_superuser).set("rolcreaterole", is_superuser);
    }
}

pub(super) fn pg_user(state: &SessionState, rows: &mut Rows) {
    for (oid, name, is_superuser, _) in VisibleRoles::new(state).summaries().filter(|role| role.3) {
        let mut row = rows.add();
        row.set("usesysid", oid).set("usename", name);
        row.set("usesuper", is_superuser).set("usecreatedb", is_superuser);
    }
}

pub(super) fn pg_auth_members(state: &SessionState, rows: &mut Rows) {
    let (visible, all) = (VisibleRoles::new(state), state.rights.roles());
    for member in visible.by_id.values() {
        for role in member.member_of.iter().filter_map(|name| visible.by_id.get(&all.roles.get(name)?.id)) {
            rows.add().set("roleid", visible.oid(role)).set("member", visible.oid(member));
        }
    }
}

pub(super) fn table_privileges(state: &SessionState, rows: &mut Rows) {
    let visible = VisibleRoles::new(state);
    for table in state.schema.tables.values() {
        for (grantee, privilege) in visible.named(&table.grants) {
            rows.add()
                .set("grantor", state.user.as_str())
                .set("grantee", grantee.unwrap_or("PUBLIC"))
                .set("table_catalog", state.schema.database.name.as_str())
                .set("table_schema", state.schema.namespace_name(table.namespace))
                .set("table_name", table.name.as_str())
                .set("privilege_type", privilege.name())
                .set("with_hierarchy", if privilege == Privilege::Select { "YES" } else { "NO" });
        }
    }
}

/// Answers whether the client has one of the privileges in a comma-separated list. An unknown relation gives NULL.
pub(super) fn has_table_privilege(state: &SessionState, oid: u32, list: &str) -> SqlResult<Datum> {
    let schema = &state.schema;
    let table = schema.tables.get(&oid).map(|table| Protected::table(table));
    let object = table.or_else(|| schema.sequences.get(&oid).map(|sequence| Protected::sequence(sequence)));
    let is_system = LAYOUTS.iter().any(|layout| layout.oid == oid);
    let mut has_one = false;
    for name in list.split(',').map(str::trim) {
        let privilege =
            Privilege::named(name, Privilege::OF_TABLES)?.ok_or_else(|| unknown_privilege(name))?;
        has_one |= match object {
            Some(object) => state.rights.has(schema, object, privilege),
            None if is_system => privilege == Privilege::Select,
            None => state.rights.is_superuser(),
        };
    }
    Ok(state.names().relation(oid).map(|_| has_one).into())
}

/// Answers whether the client has one of the listed privileges on a schema. Every user has `USAGE`.
pub(super) fn has_schema_privilege(state: &SessionState, oid: u32, list: &str) -> SqlResult<Datum> {
    let mut has_one = false;
    for name in list.split(',').map(str::trim) {
        has_one |= match name.to_ascii_uppercase().as_str() {
            "USAGE" => true,
            "CREATE" => state.rights.may_change_schema(&state.schema),
            "USAGE WITH GRANT OPTION" | "CREATE WITH GRANT OPTION" => {
                return Err(SqlError::unsupported(format_args!("the privilege {name}")));
            }
            _ => return Err(unknown_privilege(name)),
        };
    }
    Ok((!state.schema.namespace_name(oid).is_empty()).then_some(has_one).into())
}

/// Answers whether the client has one of the listed privileges on a database. Every user may connect, and create temporary tables.
pub(super) fn has_database_privilege(
    state: &SessionState,
    is_own_database: bool,
    list: &str,
) -> SqlResult<Datum> {
    let mut has_one = false;
    for name in list.split(',').map(str::trim) {
        has_one |= match name.to_ascii_uppercase().as_str() {
            "CONNECT" | "TEMP" | "TEMPORARY" => true,
            "CREATE" if is_own_database || state.rights.is_superuser() => {
                state.rights.may_change_schema(&state.schema)
            }
            "CREATE" => {
                return Err(SqlError::unsupported("asking for the privilege CREATE on another database"));
            }
            _ => return Err(unknown_privilege(name)),
        };
    }
    Ok(has_one.into())
}

fn unknown_privilege(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("unrecognized privilege type: \"{name}\""))
}
