//! Decides what the client of a session may do.
//!
//! There are two sources of privileges, and one is enough. Each definition has an owner and grants (`access.rs`). An
//! operator grants the store's permissions on names: `data:postgresql:DATABASE/SCHEMA/TABLE`.

use std::sync::Arc;

use api::{AccessRules, DecidingKeys, KeyInterval, Permission, Principal, ResourceName, Role, Store, Topic};
use sql_syntax::ast::ObjectKind;
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{
    access::{Access, Holder, Privilege, kind_names},
    role_changes::undefined_role,
    role_options::BYPASSES_POLICIES,
    schema::{Database, DatabaseSchema, Function, Namespace, Sequence, Table, UserType, is_temporary},
    variables::Variables,
};

/// Returns the resource on which operators grant permissions for these names.
pub(crate) fn resource(names: KeyInterval) -> ResourceName {
    ResourceName::Data("postgresql".to_owned(), names)
}

fn whole_database(database: &Database) -> ResourceName {
    resource(KeyInterval::prefix(format!("{}/", database.name).as_bytes()))
}

/// Returns the store's permission that includes a privilege.
fn permission(privilege: Privilege) -> Permission {
    if privilege == Privilege::Select { Permission::Read } else { Permission::Write }
}

/// An object, as far as privileges concern it.
#[derive(Clone, Copy)]
pub(crate) struct Protected<'a> {
    pub(crate) kind: ObjectKind,
    /// The word by which errors call the object.
    noun: &'static str,
    /// The OID of the namespace that has the object, or that is the object.
    pub(crate) namespace: u32,
    pub(crate) name: &'a str,
    pub(crate) access: &'a Access,
}

impl<'a> Protected<'a> {
    fn new(kind: ObjectKind, namespace: u32, name: &'a str, access: &'a Access) -> Self {
        Protected { kind, noun: kind_names(kind).0, namespace, name, access }
    }

    pub(crate) fn table(table: &'a Table) -> Self {
        Protected {
            noun: table.noun(),
            ..Protected::new(ObjectKind::Table, table.namespace, &table.name, &table.access)
        }
    }

    pub(crate) fn sequence(sequence: &'a Sequence) -> Self {
        Protected::new(ObjectKind::Sequence, sequence.namespace, &sequence.name, &sequence.access)
    }

    pub(crate) fn user_type(found: &'a UserType) -> Self {
        Protected::new(ObjectKind::Type, found.namespace, &found.name, &found.access)
    }

    pub(crate) fn function(function: &'a Function) -> Self {
        Protected {
            noun: function.noun(),
            ..Protected::new(ObjectKind::Function, function.namespace, &function.name, &function.access)
        }
    }

    pub(crate) fn namespace(namespace: &'a Namespace) -> Self {
        Protected::new(ObjectKind::Schema, namespace.oid, &namespace.name, &namespace.access)
    }

    /// Returns the definition with this OID.
    pub(crate) fn definition(schema: &'a DatabaseSchema, oid: u32) -> Option<Self> {
        (schema.tables.get(&oid).map(|own| Protected::table(own)))
            .or_else(|| schema.sequences.get(&oid).map(|own| Protected::sequence(own)))
            .or_else(|| schema.types.get(&oid).map(|own| Protected::user_type(own)))
            .or_else(|| schema.functions.get(&oid).map(|own| Protected::function(own)))
            .or_else(|| schema.namespaces.get(&oid).map(|own| Protected::namespace(own)))
    }

    /// Returns the resource of the store whose permission includes a privilege on the object.
    fn resource(self, schema: &DatabaseSchema, privilege: Privilege) -> ResourceName {
        let is_relation = matches!(self.kind, ObjectKind::Table | ObjectKind::Sequence);
        if !is_relation
            || matches!(privilege, Privilege::Truncate | Privilege::References | Privilege::Trigger)
        {
            return whole_database(&schema.database);
        }
        let name =
            format!("{}/{}/{}", schema.database.name, schema.namespace_name(self.namespace), self.name);
        resource(KeyInterval::single(name.as_bytes()))
    }
}

/// The roles whose privileges a client has.
struct Memberships<'a> {
    roles: Vec<&'a Arc<Role>>,
    database: &'a Database,
}

impl<'a> Memberships<'a> {
    fn new(roles: &'a AccessRules, name: &'a str, database: &'a Database) -> Self {
        Memberships { roles: roles.with_memberships(name), database }
    }

    fn contains(&self, holder: Holder) -> bool {
        match if holder == Holder::DatabaseOwner { self.database.access.owner } else { holder } {
            Holder::Public => true,
            Holder::Role(id) => self.roles.iter().any(|role| role.id == id),
            Holder::Unnamed | Holder::DatabaseOwner | Holder::Predefined(_) => false,
        }
    }

    fn allow(&self, object: Protected<'_>, privilege: Privilege) -> bool {
        object.access.allows(object.kind, privilege, |holder| self.contains(holder))
    }
}

/// The client of a session. Every question is answered from the roles as they are now.
#[derive(Clone)]
pub(crate) struct Rights {
    pub(crate) store: Store,
    pub(crate) principal: Principal,
    /// The role of `SET ROLE`, whose privileges replace those of the client.
    pub(crate) role: Option<Arc<str>>,
    /// Set if these are the rights of an object's owner, of whose role the client need not be a member.
    owner: Option<Holder>,
}

impl Rights {
    pub(crate) fn new(store: &Store, principal: Principal) -> Rights {
        Rights { store: store.clone(), principal, role: None, owner: None }
    }

    /// Returns the rights of the views and the functions with `SECURITY DEFINER` of an owner. A dropped owner has none.
    pub(crate) fn of_owner(&self, database: &Database, owner: Holder) -> Rights {
        let owner = if owner == Holder::DatabaseOwner { database.access.owner } else { owner };
        let roles = self.roles();
        let role = roles.roles.values().find(|role| Holder::Role(role.id) == owner);
        Rights { role: role.map(|role| role.name.as_str().into()), owner: Some(owner), ..self.clone() }
    }

    pub(crate) fn roles(&self) -> Arc<AccessRules> {
        self.store.catalog.schema().access.clone()
    }

    /// Returns whether the node itself is the client, as it is when rows expire.
    pub(crate) fn is_node(&self) -> bool {
        self.principal == Principal::Node && self.owner.is_none()
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.store.authorizer.is_valid(&self.principal)
    }

    pub(crate) fn is_superuser(&self) -> bool {
        match (&self.role, self.owner) {
            (None, None) => self.store.authorizer.is_superuser(&self.principal),
            (_, Some(Holder::Unnamed)) => true,
            _ => self.own_name(&self.roles()).is_some_and(|name| self.roles().is_superuser(name)),
        }
    }

    /// Returns whether the client is a superuser, or its role has an option.
    pub(crate) fn has_option(&self, option: &str) -> bool {
        let roles = self.roles();
        self.is_superuser()
            || self
                .own_name(&roles)
                .and_then(|name| roles.roles.get(name))
                .is_some_and(|role| role.options.contains_key(option))
    }

    /// Returns whether a role exists, and the client is a superuser or one of its members.
    pub(crate) fn may_become(&self, roles: &AccessRules, role: &str) -> bool {
        let is_member = |name| roles.with_all_memberships(name).iter().any(|own| own.name == role);
        roles.roles.contains_key(role)
            && (self.store.authorizer.is_superuser(&self.principal)
                || self.login_name(roles).is_some_and(is_member))
    }

    /// Returns the name of the role whose privileges apply, if the client still has them.
    fn own_name(&self, roles: &AccessRules) -> Option<&str> {
        match (self.role.as_deref(), self.owner) {
            (role, Some(owner)) => {
                role.filter(|name| roles.roles.get(*name).is_some_and(|role| Holder::Role(role.id) == owner))
            }
            (None, None) => self.login_name(roles),
            (Some(role), None) => self.may_become(roles, role).then_some(role),
        }
    }

    /// Returns the name of the client's role, if its login is still valid.
    fn login_name(&self, roles: &AccessRules) -> Option<&str> {
        let Principal::User(login) = &self.principal else { return None };
        roles.roles.get(&login.name).filter(|role| role.id == login.role && role.can_login)?;
        Some(&login.name)
    }

    /// Returns whether the client has a privilege. A refusal does not reach the audit log.
    pub(crate) fn has(&self, schema: &DatabaseSchema, object: Protected<'_>, privilege: Privilege) -> bool {
        // Everyone may use the temporary namespace, but its objects have owners: functions with other rights run in the session too.
        let is_open = is_temporary(object.namespace);
        if self.is_superuser() || (is_open && object.kind == ObjectKind::Schema) {
            return true;
        }
        let roles = self.roles();
        let Some(name) = self.own_name(&roles).or((self.owner == Some(Holder::Public)).then_some("")) else {
            return false;
        };
        let own = Memberships::new(&roles, name, &schema.database);
        let namespace = schema
            .namespaces
            .get(&object.namespace)
            .filter(|_| matches!(object.kind, ObjectKind::Table | ObjectKind::Sequence));
        let may_enter =
            is_open || namespace.is_none_or(|found| own.allow(Protected::namespace(found), Privilege::Usage));
        (may_enter && own.allow(object, privilege))
            || roles.permissions(name, &object.resource(schema, privilege)).contains(permission(privilege))
    }

    pub(crate) fn require(
        &self,
        schema: &DatabaseSchema,
        object: Protected<'_>,
        privilege: Privilege,
    ) -> SqlResult<()> {
        if self.has(schema, object, privilege) {
            return Ok(());
        }
        let closed = schema.namespaces.get(&object.namespace).map(|found| Protected::namespace(found));
        let named = closed.filter(|found| !self.has(schema, *found, Privilege::Usage)).unwrap_or(object);
        let message = format!("permission denied for {} {}", named.noun, named.name);
        self.check(permission(privilege), &object.resource(schema, privilege), message)
    }

    /// Returns whether the client has a privilege on a database.
    pub(crate) fn has_on_database(&self, database: &Database, privilege: Privilege) -> bool {
        let (roles, object) =
            (self.roles(), Protected::new(ObjectKind::Database, 0, &database.name, &database.access));
        let is_granted = |name| Memberships::new(&roles, name, database).allow(object, privilege);
        database.access.allows(object.kind, privilege, |holder| holder == Holder::Public)
            || self.own_name(&roles).is_some_and(is_granted)
            || self.may_change_all(database)
    }

    pub(crate) fn require_on_database(&self, database: &Database, privilege: Privilege) -> SqlResult<()> {
        if self.has_on_database(database, privilege) {
            return Ok(());
        }
        self.check(
            Permission::Write,
            &whole_database(database),
            format!("permission denied for database {}", database.name),
        )
    }

    /// Returns whether the client is a superuser, or has the privileges of `holder`.
    pub(crate) fn is_member(&self, database: &Database, holder: Holder) -> bool {
        let roles = self.roles();
        self.is_superuser()
            || self
                .own_name(&roles)
                .is_some_and(|name| Memberships::new(&roles, name, database).contains(holder))
    }

    /// Fails unless the client owns the object, or may change the whole database.
    pub(crate) fn require_owner(&self, database: &Database, object: Protected<'_>) -> SqlResult<()> {
        if self.is_member(database, object.access.owner) || self.may_change_all(database) {
            return Ok(());
        }
        self.check(
            Permission::Write,
            &whole_database(database),
            format!("must be owner of {} {}", object.noun, object.name),
        )
    }

    /// Returns whether the policies of a table restrict the client's rows. They exempt superusers, roles with `BYPASSRLS`, and the owner unless they are forced.
    pub(crate) fn is_restricted(&self, database: &Database, table: &Table) -> bool {
        let is_owner = || self.is_member(database, table.access.owner) || self.may_change_all(database);
        table.row_security.is_enabled
            && !self.has_option(BYPASSES_POLICIES)
            && (table.row_security.is_forced || !is_owner())
    }

    /// Fails if the policies of a table restrict the client, because an operation does not apply them.
    pub(crate) fn refuse_if_restricted(
        &self,
        database: &Database,
        table: &Table,
        operation: &str,
    ) -> SqlResult<()> {
        if self.is_restricted(database, table) {
            return Err(SqlError::unsupported(format_args!("{operation} with row-level security")));
        }
        Ok(())
    }

    /// Fails unless the client may add records to a topic. The grants are those that apply to producers of Kafka.
    pub(crate) fn require_topic(&self, topic: &str) -> SqlResult<()> {
        let (roles, resource) = (self.roles(), Topic::resource(topic));
        let may_write = |name| {
            matches!(&self.principal, Principal::User(login)
                if roles.permissions_at(name, login.address, &resource).contains(Permission::Write))
        };
        if self.is_superuser() || self.own_name(&roles).is_some_and(may_write) {
            return Ok(());
        }
        self.check(Permission::Write, &resource, format!("permission denied for topic {topic}"))
    }

    /// Returns the keys of etcd.
    pub(crate) fn etcd(&self) -> SqlResult<&dyn DecidingKeys> {
        self.store
            .deciding_keys
            .as_deref()
            .ok_or_else(|| SqlError::unsupported("etcd.kv on a node without etcd"))
    }

    /// Fails unless the client has a permission on these keys of etcd. The grants are those that apply to clients of etcd.
    pub(crate) fn require_keys(&self, permission: Permission, keys: &KeyInterval) -> SqlResult<()> {
        let refusal = || {
            SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied for the keys {keys} of etcd"),
            )
        };
        let authorized = self.etcd()?.authorize(&self.principal, permission, keys.clone());
        authorized.map_err(|cause| refusal().with_detail(cause.to_string()))?;
        // The authorizer knows only the client, and not the role that it has set.
        let has =
            |name| self.roles().permissions(name, &ResourceName::Keys(keys.clone())).contains(permission);
        let is_granted =
            self.is_of_login() || self.is_superuser() || self.own_name(&self.roles()).is_some_and(has);
        if is_granted { Ok(()) } else { Err(refusal()) }
    }

    /// Returns whether the client may change every definition of a database. A refusal does not reach the audit log.
    pub(crate) fn may_change_all(&self, database: &Database) -> bool {
        let roles = self.roles();
        let may_write = |name| roles.permissions(name, &whole_database(database)).contains(Permission::Write);
        self.is_superuser() || self.own_name(&roles).is_some_and(may_write)
    }

    pub(crate) fn require_schema_change(
        &self,
        DatabaseSchema { database, .. }: &DatabaseSchema,
    ) -> SqlResult<()> {
        if self.may_change_all(database) {
            return Ok(());
        }
        self.check(
            Permission::Write,
            &whole_database(database),
            format!("permission denied for database {}", database.name),
        )
    }

    /// Checks that the client may change its variables from `old` to `new`. A new session has no `old`.
    pub(crate) fn authorize_variables(&self, old: Option<&Variables>, new: &Variables) -> SqlResult<()> {
        if new.skips_foreign_keys() && !old.is_some_and(Variables::skips_foreign_keys) && !self.is_superuser()
        {
            let message = "permission denied to set parameter \"session_replication_role\"";
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        let is_other_user = |name| {
            old.is_some_and(|old| old.session_user() != name) && self.principal.user_name() != Some(name)
        };
        if is_other_user(new.session_user()) && !self.store.authorizer.is_superuser(&self.principal) {
            return Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                "permission denied to set session authorization",
            ));
        }
        new.role()
            .filter(|_| new.role() != old.and_then(Variables::role))
            .map_or(Ok(()), |role| self.require_role(role))
    }

    fn require_role(&self, role: &str) -> SqlResult<()> {
        let roles = self.roles();
        if self.may_become(&roles, role) {
            Ok(())
        } else if roles.roles.contains_key(role) || !self.store.authorizer.is_superuser(&self.principal) {
            Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied to set role \"{role}\""),
            ))
        } else {
            Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, undefined_role(role).message.clone()))
        }
    }

    /// Returns whether these are the rights of an object's owner.
    pub(crate) fn is_of_owner(&self) -> bool {
        self.owner.is_some()
    }

    /// Returns whether these are the rights of the user who has logged in.
    fn is_of_login(&self) -> bool {
        self.role.is_none() && self.owner.is_none()
    }

    /// Asks the authorizer, which records a refusal in the audit log.
    fn check(&self, permission: Permission, resource: &ResourceName, message: String) -> SqlResult<()> {
        let refusal = || SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, &message);
        self.store
            .authorizer
            .check(&self.principal, permission, resource)
            .map_err(|cause| refusal().with_detail(cause.to_string()))?;
        // The authorizer knows only the client, and not the role that it has set.
        if self.is_of_login() { Ok(()) } else { Err(refusal()) }
    }

    /// Returns the roles that the catalog may show: the client's own, and those that it may describe.
    pub(crate) fn visible_roles(&self) -> Vec<Arc<Role>> {
        let (roles, is_superuser) = (self.roles(), self.is_superuser());
        let name = self.own_name(&roles);
        let own = name.map(|name| roles.with_all_memberships(name)).unwrap_or_default();
        let may_describe = |role: &Role| {
            let resource = ResourceName::Role(role.name.clone());
            name.is_some_and(|name| roles.permissions(name, &resource).contains(Permission::Describe))
        };
        let is_visible =
            |role: &&Arc<Role>| is_superuser || own.iter().any(|own| own.id == role.id) || may_describe(role);
        roles.roles.values().filter(is_visible).cloned().collect()
    }
}
