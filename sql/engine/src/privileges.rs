//! Decides what the client of a session may do.
//!
//! There are two sources of privileges, and one is enough. `GRANT` stores them in the definition of a table or a
//! sequence. An operator grants the store's permissions on names: `data:postgresql:DATABASE/SCHEMA/TABLE`.

use std::{collections::BTreeSet, sync::Arc};

use api::{AccessRules, DecidingKeys, KeyInterval, Permission, Principal, ResourceName, Role, Store, Topic};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::schema::{DatabaseSchema, Grant, Privilege, Sequence, Table, is_temporary};

/// Returns the resource on which operators grant permissions for these names.
pub(crate) fn resource(names: KeyInterval) -> ResourceName {
    ResourceName::Data("postgresql".to_owned(), names)
}

fn whole_database(schema: &DatabaseSchema) -> ResourceName {
    resource(KeyInterval::prefix(format!("{}/", schema.database.name).as_bytes()))
}

impl Privilege {
    pub(crate) const OF_TABLES: &[Privilege] =
        &[Privilege::Insert, Privilege::Select, Privilege::Update, Privilege::Delete];
    pub(crate) const OF_SEQUENCES: &[Privilege] = &[Privilege::Select, Privilege::Update, Privilege::Usage];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Privilege::Insert => "INSERT",
            Privilege::Select => "SELECT",
            Privilege::Update => "UPDATE",
            Privilege::Delete => "DELETE",
            Privilege::Usage => "USAGE",
        }
    }

    /// Finds the privilege with this name among `known`, in upper or lower case.
    pub(crate) fn named(name: &str, known: &[Privilege]) -> SqlResult<Option<Privilege>> {
        let name = name.to_ascii_uppercase();
        if ["TRUNCATE", "REFERENCES", "TRIGGER"].contains(&name.as_str()) || name.ends_with(" GRANT OPTION") {
            return Err(SqlError::unsupported(format_args!("the privilege {name}")));
        }
        Ok(known.iter().copied().find(|privilege| privilege.name() == name))
    }

    /// Returns the store's permission that includes this privilege.
    fn permission(self) -> Permission {
        if self == Privilege::Select { Permission::Read } else { Permission::Write }
    }
}

/// A table or a sequence, as far as privileges concern it.
#[derive(Clone, Copy)]
pub(crate) struct Protected<'a> {
    kind: &'static str,
    namespace: u32,
    name: &'a str,
    grants: &'a BTreeSet<Grant>,
}

impl<'a> Protected<'a> {
    pub(crate) fn table(table: &'a Table) -> Self {
        let kind = if table.is_view() { "view" } else { "table" };
        Protected { kind, namespace: table.namespace, name: &table.name, grants: &table.grants }
    }

    pub(crate) fn sequence(sequence: &'a Sequence) -> Self {
        let Sequence { namespace, name, grants, .. } = sequence;
        Protected { kind: "sequence", namespace: *namespace, name, grants }
    }

    fn resource(self, schema: &DatabaseSchema) -> ResourceName {
        let name =
            format!("{}/{}/{}", schema.database.name, schema.namespace_name(self.namespace), self.name);
        resource(KeyInterval::single(name.as_bytes()))
    }
}

/// The client of a session. Every question is answered from the roles as they are now.
#[derive(Clone)]
pub(crate) struct Rights {
    pub(crate) store: Store,
    pub(crate) principal: Principal,
    /// The role of `SET ROLE`, whose privileges replace those of the client.
    pub(crate) role: Option<Arc<str>>,
}

impl Rights {
    pub(crate) fn new(store: &Store, principal: Principal) -> Rights {
        Rights { store: store.clone(), principal, role: None }
    }

    pub(crate) fn roles(&self) -> Arc<AccessRules> {
        self.store.catalog.schema().access.clone()
    }

    /// Returns whether the node itself is the client, as it is when rows expire.
    pub(crate) fn is_node(&self) -> bool {
        self.principal == Principal::Node
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.store.authorizer.is_valid(&self.principal)
    }

    pub(crate) fn is_superuser(&self) -> bool {
        match &self.role {
            None => self.store.authorizer.is_superuser(&self.principal),
            Some(role) => self.may_become(&self.roles(), role) && self.roles().is_superuser(role),
        }
    }

    /// Returns whether a role exists, and the client is a superuser or one of its members.
    pub(crate) fn may_become(&self, roles: &AccessRules, role: &str) -> bool {
        let is_member = |name| roles.with_memberships(name).iter().any(|own| own.name == role);
        roles.roles.contains_key(role)
            && (self.store.authorizer.is_superuser(&self.principal)
                || self.login_name(roles).is_some_and(is_member))
    }

    /// Returns the name of the role whose privileges apply, if the client still has them.
    fn own_name(&self, roles: &AccessRules) -> Option<&str> {
        match &self.role {
            None => self.login_name(roles),
            Some(role) => self.may_become(roles, role).then_some(role),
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
        if self.is_superuser() || is_temporary(object.namespace) {
            return true;
        }
        let roles = self.roles();
        let Some(name) = self.own_name(&roles) else { return false };
        let is_granted = |role| object.grants.contains(&Grant { role, privilege });
        is_granted(None)
            || roles.with_memberships(name).iter().any(|role| is_granted(Some(role.id)))
            || roles.permissions(name, &object.resource(schema)).contains(privilege.permission())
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
        self.check(privilege.permission(), &object.resource(schema), object.kind, object.name)
    }

    /// Fails unless the client may add records to a topic. The grants are those that apply to producers of Kafka.
    pub(crate) fn require_topic(&self, topic: &str) -> SqlResult<()> {
        let (roles, resource) = (self.roles(), Topic::resource(topic));
        let may_write = |name| roles.permissions(name, &resource).contains(Permission::Write);
        if self.is_superuser() || self.own_name(&roles).is_some_and(may_write) {
            return Ok(());
        }
        self.check(Permission::Write, &resource, "topic", topic)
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
            self.role.is_none() || self.is_superuser() || self.own_name(&self.roles()).is_some_and(has);
        if is_granted { Ok(()) } else { Err(refusal()) }
    }

    /// Returns whether the client may change the schema. A refusal does not reach the audit log.
    pub(crate) fn may_change_schema(&self, schema: &DatabaseSchema) -> bool {
        let roles = self.roles();
        let may_write = |name| roles.permissions(name, &whole_database(schema)).contains(Permission::Write);
        self.is_superuser() || self.own_name(&roles).is_some_and(may_write)
    }

    pub(crate) fn require_schema_change(&self, schema: &DatabaseSchema) -> SqlResult<()> {
        if self.may_change_schema(schema) {
            return Ok(());
        }
        self.check(Permission::Write, &whole_database(schema), "database", &schema.database.name)
    }

    /// Asks the authorizer, which records a refusal in the audit log.
    fn check(
        &self,
        permission: Permission,
        resource: &ResourceName,
        kind: &str,
        name: &str,
    ) -> SqlResult<()> {
        let refusal = || {
            SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied for {kind} {name}"))
        };
        self.store
            .authorizer
            .check(&self.principal, permission, resource)
            .map_err(|cause| refusal().with_detail(cause.to_string()))?;
        // The authorizer knows only the client, and not the role that it has set.
        self.role.as_ref().map_or(Ok(()), |_| Err(refusal()))
    }

    /// Returns the roles that the catalog may show: the client's own, and those that it may describe.
    pub(crate) fn visible_roles(&self) -> Vec<Arc<Role>> {
        let (roles, is_superuser) = (self.roles(), self.is_superuser());
        let name = self.own_name(&roles);
        let own = name.map(|name| roles.with_memberships(name)).unwrap_or_default();
        let may_describe = |role: &Role| {
            let resource = ResourceName::Role(role.name.clone());
            name.is_some_and(|name| roles.permissions(name, &resource).contains(Permission::Describe))
        };
        let is_visible =
            |role: &&Arc<Role>| is_superuser || own.iter().any(|own| own.id == role.id) || may_describe(role);
        roles.roles.values().filter(is_visible).cloned().collect()
    }
}
