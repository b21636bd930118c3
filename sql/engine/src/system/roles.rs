//! Computes the system relations that show roles and their privileges. They omit roles that the client may not see.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{AccessRules, NO_INHERIT, Permission, ResourceName, Role};
use core_types::RoleId;
use sql_syntax::ast::ObjectKind;
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{
    layouts::{OWNER, Rows},
    session_state::SessionState,
    stored_rows::StoredFacts,
};
use crate::{
    access::{Access, DATABASE_OWNER, Grants, Holder, PREDEFINED_ROLES, Privilege},
    interruption::RunResult,
    role_changes::undefined_role,
    role_options::{BYPASSES_POLICIES, CREATES_DATABASES, defaults_of},
};

/// OID of the role `pg_database_owner`, as in PostgreSQL.
const DATABASE_OWNER_OID: u32 = 6171;

/// The OID of a role exceeds its id by this number.
const ROLE_OID_OFFSET: u32 = 1 << 30;

/// The roles that the client may see. They include those that the definitions of its database name.
pub(super) struct VisibleRoles<'a> {
    state: &'a SessionState,
    by_id: BTreeMap<RoleId, Arc<Role>>,
    /// All roles, with the changes of the transaction.
    pub(super) all: Arc<AccessRules>,
}

impl<'a> VisibleRoles<'a> {
    pub(super) fn new(state: &'a SessionState) -> Self {
        let schema = &state.schema;
        let accesses = schema.accesses().map(|(_, access)| access).chain([&schema.database.access]);
        let mut named = BTreeSet::from_iter(accesses.flat_map(Access::holders));
        named.extend(schema.policies().flat_map(|(_, policy)| &policy.roles));
        for entry in schema
            .namespaces
            .values()
            .flat_map(|own| &own.default_grants)
            .chain(&schema.database.default_grants)
        {
            named.extend(entry.grants.0.iter().map(|(holder, _)| *holder).chain([entry.creator]));
        }
        named.extend(state.rights.visible_roles().iter().map(|role| Holder::Role(role.id)));
        let (committed, all) = (state.rights.roles(), state.role_changes.apply_to(state.rights.roles()));
        let is_new = |role: &Role| committed.roles.get(&role.name).is_none_or(|own| own.id != role.id);
        let visible =
            all.roles.values().filter(|role| named.contains(&Holder::Role(role.id)) || is_new(role));
        VisibleRoles { state, by_id: visible.map(|role| (role.id, role.clone())).collect(), all }
    }

    fn oid(&self, role: &Role) -> u32 {
        // The placeholders of new roles have the highest ids, and get the OIDs just below the others.
        if role.name == self.state.user { OWNER } else { (role.id.0 as u32).wrapping_add(ROLE_OID_OFFSET) }
    }

    /// Lists the OID, the name, `is_superuser` and `can_login` of each role. The session's user is
    /// always the first, even if clients need not log in and the store does not know it.
    pub(super) fn summaries(&self) -> impl Iterator<Item = (u32, &str, bool, bool)> {
        let (state, all) = (self.state, &self.all);
        let others = self.by_id.values().filter(|role| role.name != state.user);
        let others = others
            .map(move |role| (self.oid(role), &*role.name, all.is_superuser(&role.name), role.can_login));
        std::iter::once((OWNER, &*state.user, state.rights.is_login_superuser(), true))
            .chain(others)
            .chain([(DATABASE_OWNER_OID, DATABASE_OWNER, false, false)])
            .chain(PREDEFINED_ROLES.map(|(oid, name)| (oid, name, false, false)))
    }

    /// Returns the OID and the name of a holder, unless its role is dropped or not visible.
    pub(super) fn find(&self, holder: Holder) -> Option<(u32, &str)> {
        match holder {
            Holder::Unnamed => Some((OWNER, &self.state.user)),
            Holder::Public => Some((0, "")),
            Holder::DatabaseOwner => Some((DATABASE_OWNER_OID, DATABASE_OWNER)),
            Holder::Predefined(oid) => PREDEFINED_ROLES.into_iter().find(|own| own.0 == oid),
            Holder::Role(id) => self.by_id.get(&id).map(|role| (self.oid(role), &*role.name)),
        }
    }

    /// Returns the OID and the name of an owner. The session's user stands for one that has no name.
    pub(super) fn owner(&self, access: &Access) -> (u32, &str) {
        self.find(access.owner).unwrap_or((OWNER, &self.state.user))
    }

    /// Returns the value of a column such as `relacl`: `{ann=ar/admin}`. It is NULL for the initial grants.
    pub(super) fn access_list(&self, access: &Access) -> Datum {
        access.grants.as_ref().map(|grants| self.items(grants, access)).into()
    }

    fn items(&self, grants: &Grants, access: &Access) -> Datum {
        let owner = self.owner(access).1;
        let item = |(holder, privileges): &(Holder, BTreeSet<Privilege>)| {
            let name = if *holder == access.owner { owner } else { self.find(*holder)?.1 };
            Some(access_item(name, privileges, owner))
        };
        Datum::array(grants.0.iter().filter_map(item).collect())
    }
}

fn access_item(grantee: &str, privileges: &BTreeSet<Privilege>, grantor: &str) -> Datum {
    let letters: String = privileges.iter().map(|privilege| privilege.names().1).collect();
    format!("{}={letters}/{}", quoted(grantee), quoted(grantor)).into()
}

/// Returns the initial grants of the kind of object with this letter, as `acldefault` does.
pub(super) fn initial_grants(state: &SessionState, letter: &str, owner: u32) -> SqlResult<Datum> {
    let kind = match letter {
        "d" => ObjectKind::Database,
        "f" => ObjectKind::Function,
        "n" => ObjectKind::Schema,
        "r" => ObjectKind::Table,
        "s" => ObjectKind::Sequence,
        "T" | "l" => ObjectKind::Type,
        "c" | "F" | "L" | "S" | "t" | "p" => return Ok(Datum::array(Vec::new())),
        _ => {
            return Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("unrecognized object type: {letter}"),
            ));
        }
    };
    let owner = role_name(state, owner).unwrap_or_else(|| owner.to_string());
    let grants = Grants::initial(kind, Holder::Unnamed).0;
    let items = grants
        .iter()
        .map(|(holder, own)| access_item(if *holder == Holder::Public { "" } else { &owner }, own, &owner));
    Ok(Datum::array(items.collect()))
}

/// Returns the rows of `aclexplode` as one array. Each item has the form that [`access_item`] gives it.
pub(super) fn grant_rows(state: &SessionState, items: &[Datum]) -> SqlResult<Datum> {
    use ObjectKind::{Database, Function, Sequence, Table};
    let roles = VisibleRoles::new(state);
    let oids = BTreeMap::from_iter(
        roles.summaries().map(|role| (quoted(role.1), role.0)).chain([(String::new(), 0)]),
    );
    let privileges =
        BTreeSet::from_iter([Table, Function, Sequence, Database].into_iter().flat_map(Privilege::of));
    let mut values = Vec::new();
    for item in items.iter().map(|item| item.as_str().unwrap_or_default()) {
        sql_types::check_value_size(item.len().max(values.len() * size_of::<Datum>()))?;
        // A quoted name can contain the separators.
        let parts = item.match_indices('=').find_map(|(at, _)| {
            let (grantee, (letters, grantor)) = (oids.get(&item[..at])?, item[at + 1..].split_once('/')?);
            Some((*grantee, letters, *oids.get(grantor)?))
        });
        let invalid =
            || SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, format!("invalid grant \"{item}\""));
        let (grantee, letters, grantor) = parts.ok_or_else(invalid)?;
        for (name, _) in
            privileges.iter().map(|privilege| privilege.names()).filter(|own| letters.contains(own.1))
        {
            values.extend([grantor.into(), grantee.into(), name.into(), false.into()]);
        }
    }
    Ok(Datum::array(values))
}

/// Returns the name of a role that the client may see.
pub(super) fn role_name(state: &SessionState, oid: u32) -> Option<String> {
    if oid == OWNER {
        return Some(state.user.clone());
    }
    VisibleRoles::new(state).summaries().find(|role| role.0 == oid).map(|role| role.1.to_owned())
}

pub(super) fn pg_default_acl(state: &SessionState, rows: &mut Rows) {
    let (roles, schema) = (VisibleRoles::new(state), &state.schema);
    let local =
        schema.namespaces.values().flat_map(|own| own.default_grants.iter().map(|entry| (own.oid, entry)));
    for (namespace, entry) in schema.database.default_grants.iter().map(|entry| (0, entry)).chain(local) {
        let Some((creator, _)) = roles.find(entry.creator) else { continue };
        rows.add()
            .set("oid", entry.oid)
            .set("defaclrole", creator)
            .set("defaclnamespace", namespace)
            .set("defaclobjtype", entry.kind.to_string())
            .set("defaclacl", roles.items(&entry.grants, &Access { owner: entry.creator, grants: None }));
    }
}

fn quoted(name: &str) -> String {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if is_plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}

/// Returns the OID of a role that the client may see.
pub(super) fn role_oid(state: &SessionState, name: &str) -> SqlResult<u32> {
    VisibleRoles::new(state)
        .summaries()
        .find(|role| role.1 == name)
        .map(|role| role.0)
        .ok_or_else(|| undefined_role(name))
}

/// Returns the array of `name=value` for some defaults of variables, or NULL if there are none.
fn defaults_array<'a>(defaults: impl Iterator<Item = (&'a str, &'a str)>) -> Datum {
    let items = Vec::from_iter(defaults.map(|(name, value)| Datum::from(format!("{name}={value}"))));
    (!items.is_empty()).then(|| Datum::array(items)).into()
}

impl VisibleRoles<'_> {
    fn has_option(&self, name: &str, option: &str) -> bool {
        self.all.roles.get(name).is_some_and(|role| role.options.contains_key(option))
    }

    fn defaults(&self, name: &str, database: Option<&str>) -> Datum {
        defaults_array(self.all.roles.get(name).into_iter().flat_map(|role| defaults_of(role, database)))
    }
}

pub(super) fn pg_roles(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for (oid, name, is_superuser, can_login) in roles.summaries() {
        let mut row = rows.add();
        row.set("oid", oid).set("rolname", name).set("rolcanlogin", can_login).set("rolsuper", is_superuser);
        row.set("rolcreatedb", is_superuser || roles.has_option(name, CREATES_DATABASES))
            .set(
                "rolcreaterole",
                is_superuser
                    || roles.all.permissions(name, &ResourceName::Roles).contains(Permission::Create),
            )
            .set("rolinherit", !roles.has_option(name, NO_INHERIT))
            .set("rolbypassrls", roles.has_option(name, BYPASSES_POLICIES))
            .set("rolconfig", roles.defaults(name, None));
    }
}

pub(super) fn pg_user(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for (oid, name, is_superuser, _) in roles.summaries().filter(|role| role.3) {
        let mut row = rows.add();
        row.set("usesysid", oid).set("usename", name).set("usesuper", is_superuser);
        row.set("usecreatedb", is_superuser || roles.has_option(name, CREATES_DATABASES))
            .set("usebypassrls", roles.has_option(name, BYPASSES_POLICIES))
            .set("useconfig", roles.defaults(name, None));
    }
}

pub(super) fn pg_db_role_setting(
    state: &SessionState,
    facts: &dyn StoredFacts,
    rows: &mut Rows,
) -> RunResult<()> {
    let (roles, databases) = (VisibleRoles::new(state), facts.databases()?);
    let mut add = |database: u32, role: u32, defaults: Datum| {
        if !defaults.is_null() {
            rows.add().set("setdatabase", database).set("setrole", role).set("setconfig", defaults);
        }
    };
    for database in databases.iter().map(Some).chain([None]) {
        sql_types::count_steps(roles.by_id.len())?;
        let oid = database.map_or(0, |own| own.oid);
        add(
            oid,
            0,
            defaults_array(
                database.iter().flat_map(|own| &own.defaults).map(|(name, value)| (&**name, &**value)),
            ),
        );
        roles.summaries().for_each(|(role, name, ..)| {
            add(oid, role, roles.defaults(name, database.map(|own| &*own.name)))
        });
    }
    Ok(())
}

pub(super) fn pg_auth_members(state: &SessionState, rows: &mut Rows) {
    let visible = VisibleRoles::new(state);
    for member in visible.by_id.values() {
        for role in
            member.member_of.iter().filter_map(|name| visible.by_id.get(&visible.all.roles.get(name)?.id))
        {
            rows.add().set("roleid", visible.oid(role)).set("member", visible.oid(member));
        }
    }
}

pub(super) fn table_privileges(state: &SessionState, rows: &mut Rows) {
    let visible = VisibleRoles::new(state);
    for table in state.schema.tables.values() {
        let (grantor, access) = (visible.owner(&table.access).1, &table.access);
        let grants =
            access.grants.clone().unwrap_or_else(|| Grants::initial(ObjectKind::Table, access.owner));
        for (holder, privilege) in
            grants.0.iter().flat_map(|(holder, own)| own.iter().map(move |privilege| (*holder, *privilege)))
        {
            let Some((_, grantee)) = visible.find(holder) else { continue };
            rows.add()
                .set("grantor", grantor)
                .set("is_grantable", holder == access.owner)
                .set("grantee", if holder == Holder::Public { "PUBLIC" } else { grantee })
                .set("table_catalog", state.schema.database.name.as_str())
                .set("table_schema", state.schema.namespace_name(table.namespace))
                .set("table_name", table.name.as_str())
                .set("privilege_type", privilege.names().0)
                .set("with_hierarchy", if privilege == Privilege::Select { "YES" } else { "NO" });
        }
    }
}
