//! Authorization: decides whether a principal may perform an action on a resource.
//!
//! Every method of the store takes a [`Permit`], and only the [`Authorizer`] creates permits. So code that forgets
//! authorization does not compile. The [`LoginSwitch`] says if clients must log in. If they need not, a client without a
//! role may do everything. A client with a role may always do only what was granted to that role.

mod login_switch;

use std::{
    borrow::Cow,
    collections::HashMap,
    fmt,
    net::IpAddr,
    sync::{Arc, OnceLock},
};

use core_types::{Error, ErrorKind, GroupId, KeyspaceId, RoleId, TableId};
use runtime::sync::RwLock;

pub use self::login_switch::LoginSwitch;
use crate::{AccessChange, Permission, ResourceName, Role, Schema, SchemaChange};

/// The party that makes a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Principal {
    /// A client that has not logged in.
    Anonymous,
    /// The node itself (start-up, expiry, background work), or its operator, who can read the data directory.
    Node,
    /// A client that has logged in.
    User(Arc<Login>),
}

impl Principal {
    /// Returns the name of a user who has logged in. Shares of memory and threads belong to this name.
    pub fn user_name(&self) -> Option<&str> {
        match self {
            Principal::User(login) => Some(&login.name),
            Principal::Anonymous | Principal::Node => None,
        }
    }
}

/// A login of a client, which is valid for one connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    /// Id of the role. Once the role was dropped, the login is no longer valid, even if a new role has the same name.
    pub role: RoleId,
    /// Name of the role.
    pub name: String,
    /// Name of the protocol, such as `cql`.
    pub protocol: &'static str,
    /// Address of the client.
    pub address: IpAddr,
}

/// The kind of access that a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Read data.
    Read,
    /// Change data.
    Write,
    /// Change the schema or the cluster.
    Alter,
}

/// The object that a request accesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Resource {
    /// The whole cluster, for example to create a keyspace.
    Cluster,
    /// A keyspace and its schema.
    Keyspace(KeyspaceId),
    /// One table, or one of its indexes.
    Table(TableId),
    /// One state machine. Its protocol also checks which parts of the state a client may access
    /// ([`Authorizer::check`]).
    StateMachine(GroupId),
}

/// Proof that the authorizer allowed one action on one resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permit {
    action: Action,
    resource: Resource,
    role: Option<RoleId>,
}

impl Permit {
    /// Fails unless this permit is for `action` on `resource`. A permit for one table is not valid for another table.
    pub fn check(&self, action: Action, resource: Resource) -> Result<(), Error> {
        if self.action == action && self.resource == resource {
            Ok(())
        } else {
            Err(Error::bug(format!("{self:?} does not allow {action:?} on {resource:?}")))
        }
    }

    /// Returns the role that has made the request, if a client has logged in. It gets all permissions on what the
    /// request creates.
    pub fn role(&self) -> Option<RoleId> {
        self.role
    }
}

/// Records what users do, for the audit log. The methods are called by threads that serve requests, so they must not
/// block.
pub trait AccessObserver: Send + Sync {
    /// Called when a client has tried to log in as `login.name`. The role in `login` is the default if no role has
    /// this name.
    fn on_login(&self, login: &Login, is_accepted: bool);

    /// Called when a request was refused.
    fn on_refused(&self, principal: &Principal, permission: Permission, resource: &ResourceName);

    /// Called when a change of the schema, of roles or of permissions was allowed.
    fn on_change(&self, principal: &Principal, change: &SchemaChange);

    /// Called when another change of definitions or permissions was allowed.
    fn on_other_change(&self, principal: &Principal, description: &str);
}

/// Decides which requests are allowed.
pub struct Authorizer {
    login_switch: Arc<LoginSwitch>,
    rules: Rules,
}

struct Rules {
    schema: Box<dyn Fn() -> Arc<Schema> + Send + Sync>,
    observer: OnceLock<Arc<dyn AccessObserver>>,
    decisions: RwLock<Decisions>,
}

/// Earlier decisions, which are valid until the schema or the roles change.
#[derive(Default)]
struct Decisions {
    epoch: u64,
    allowed: HashMap<(RoleId, Action, Resource), bool>,
}

/// Number of decisions that are kept.
const DECISIONS_MAX: usize = 100_000;

impl fmt::Debug for Authorizer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authorizer").field("requires_login", &self.requires_login()).finish()
    }
}

impl Authorizer {
    /// Creates an authorizer that knows no roles, and allows everything to clients without one.
    pub fn allow_all() -> Authorizer {
        Authorizer::with_switch(Arc::default(), Arc::default)
    }

    /// Creates an authorizer that always asks clients to log in. `schema` returns the current schema.
    pub fn with_roles(schema: impl Fn() -> Arc<Schema> + Send + Sync + 'static) -> Authorizer {
        Authorizer::with_switch(Arc::new(LoginSwitch::new(Some(true))), schema)
    }

    /// Creates an authorizer that asks clients to log in while `login_switch` is on.
    pub fn with_switch(
        login_switch: Arc<LoginSwitch>,
        schema: impl Fn() -> Arc<Schema> + Send + Sync + 'static,
    ) -> Authorizer {
        let rules =
            Rules { schema: Box::new(schema), observer: OnceLock::new(), decisions: RwLock::default() };
        Authorizer { login_switch, rules }
    }

    /// Returns the switch that says whether clients must log in.
    pub fn login_switch(&self) -> &LoginSwitch {
        &self.login_switch
    }

    /// Returns whether `principal` is subject to grants, or else may do everything.
    pub fn restricts(&self, principal: &Principal) -> bool {
        matches!(principal, Principal::User(_)) || self.requires_login()
    }

    fn rules_for(&self, principal: &Principal) -> Option<&Rules> {
        self.restricts(principal).then_some(&self.rules)
    }

    /// Sets the observer. Only the first call has an effect.
    pub fn set_observer(&self, observer: Arc<dyn AccessObserver>) {
        let _ = self.rules.observer.set(observer);
    }

    /// Returns the observer, if there is one. Without logins, names prove nothing, so nothing is observed.
    pub fn observer(&self) -> Option<&Arc<dyn AccessObserver>> {
        self.rules.observer.get().filter(|_| self.requires_login())
    }

    /// Tells the observer of a change of definitions or permissions that is no [`SchemaChange`]. `describe` returns a
    /// text without secrets, such as `DROP TOPIC orders`.
    pub fn report_change(&self, principal: &Principal, describe: impl FnOnce() -> String) {
        if let Some(observer) = self.observer() {
            observer.on_other_change(principal, &describe());
        }
    }

    /// Tells the observer that a request was refused by another rule than a missing grant.
    pub fn report_refusal(&self, principal: &Principal, permission: Permission, resource: &ResourceName) {
        if let Some(observer) = self.observer() {
            observer.on_refused(principal, permission, resource);
        }
    }

    /// Returns the name under which `principal` gets its share of memory and threads. If clients must log in, all
    /// anonymous ones share a name that no user can have.
    pub fn share_name<'a>(&self, principal: &'a Principal) -> Option<&'a str> {
        match principal {
            Principal::Anonymous if self.requires_login() => Some(":anonymous"),
            _ => principal.user_name(),
        }
    }

    /// Returns whether clients must log in.
    pub fn requires_login(&self) -> bool {
        self.login_switch.is_on()
    }

    /// Returns whether a login is still valid: the role exists, and may log in. Other principals are always valid.
    pub fn is_valid(&self, principal: &Principal) -> bool {
        match (self.rules_for(principal), principal) {
            (Some(rules), Principal::User(login)) => rules.is_valid(&(rules.schema)(), login),
            _ => true,
        }
    }

    /// Returns whether a principal may do everything.
    pub fn is_superuser(&self, principal: &Principal) -> bool {
        match (self.rules_for(principal), principal) {
            (None, _) | (_, Principal::Node) => true,
            (Some(_), Principal::Anonymous) => false,
            (Some(rules), Principal::User(login)) => {
                let schema = (rules.schema)();
                rules.is_valid(&schema, login) && schema.access.is_superuser(&login.name)
            }
        }
    }

    /// Returns the id of the role with this name. Returns `None` if there is no such role.
    pub fn role_id(&self, name: &str) -> Option<RoleId> {
        Some((self.rules.schema)().access.roles.get(name)?.id)
    }

    /// Returns the role of a logged-in user, and the roles whose grants the user inherits.
    /// Other principals have no roles.
    pub fn roles_of(&self, principal: &Principal) -> Vec<Arc<Role>> {
        let (Some(rules), Principal::User(login)) = (self.rules_for(principal), principal) else {
            return Vec::new();
        };
        let schema = (rules.schema)();
        let roles = rules.is_valid(&schema, login).then(|| schema.access.with_memberships(&login.name));
        roles.into_iter().flatten().cloned().collect()
    }

    /// Returns a permit if `principal` may perform `action` on the resource `target`.
    ///
    /// # Errors
    /// - `PermissionDenied`. The message names the missing permission.
    /// - `NotFound` if no table or keyspace has this id any more. Truncating a table changes its id.
    pub fn authorize(
        &self,
        principal: &Principal,
        action: Action,
        target: Resource,
    ) -> Result<Permit, Error> {
        self.authorize_as(principal, action, target, |schema| needed(schema, action, target))
    }

    /// Returns a permit for a state machine. Every client that has logged in gets it, because the protocol checks which
    /// parts of the state a client may access ([`Authorizer::check`]). `state` returns the name of the whole state, for
    /// the error and the observer.
    ///
    /// # Errors
    /// `PermissionDenied` if the client has not logged in, or if its role may no longer log in.
    pub fn authorize_state(
        &self,
        principal: &Principal,
        action: Action,
        group: GroupId,
        state: impl FnOnce() -> ResourceName,
    ) -> Result<Permit, Error> {
        let target = Resource::StateMachine(group);
        self.authorize_as(principal, action, target, |_| Some((permission_for(action), state())))
    }

    /// Returns a permit if `principal` may perform `action` on `target`. `needed_permission` returns the permission that a
    /// refused client lacks, or `None` if `target` does not exist.
    fn authorize_as(
        &self,
        principal: &Principal,
        action: Action,
        target: Resource,
        needed_permission: impl FnOnce(&Schema) -> Option<(Permission, ResourceName)>,
    ) -> Result<Permit, Error> {
        let permit = |role| Permit { action, resource: target, role };
        match (self.rules_for(principal), principal) {
            (None, _) | (_, Principal::Node) => Ok(permit(None)),
            (Some(rules), Principal::User(login)) if rules.allows(login, action, target) => {
                Ok(permit(Some(login.role)))
            }
            (Some(rules), _) => match needed_permission(&(rules.schema)()) {
                Some((permission, resource)) => Err(self.refuse(principal, permission, &resource)),
                None => Err(Error::not_found("the table or keyspace does not exist any more")),
            },
        }
    }

    /// Returns whether `principal` has a permission on a resource. Reports no refusal to the observer.
    pub fn has(&self, principal: &Principal, permission: Permission, resource: &ResourceName) -> bool {
        match (self.rules_for(principal), principal) {
            (None, _) | (_, Principal::Node) => true,
            (Some(_), Principal::Anonymous) => false,
            (Some(rules), Principal::User(login)) => {
                rules.has(&(rules.schema)(), login, permission, resource)
            }
        }
    }

    /// Returns whether `principal` has any permission on any key of a [`ResourceName::Data`].
    pub fn has_any_within(&self, principal: &Principal, resource: &ResourceName) -> bool {
        let (Some(rules), Principal::User(login), ResourceName::Data(protocol, keys)) =
            (self.rules_for(principal), principal, resource)
        else {
            return self.is_superuser(principal);
        };
        let is_before = |start: &Vec<u8>, end: &Option<Vec<u8>>| end.as_ref().is_none_or(|end| start < end);
        let overlaps = |granted: &ResourceName| {
            matches!(granted, ResourceName::Data(of, it)
                if of == protocol && is_before(&it.start, &keys.end) && is_before(&keys.start, &it.end))
        };
        let schema = (rules.schema)();
        let is_granted = || {
            schema.access.with_memberships(&login.name).iter().any(|role| role.grants.keys().any(overlaps))
        };
        rules.is_valid(&schema, login) && (schema.access.is_superuser(&login.name) || is_granted())
    }

    /// Fails unless `principal` has a permission on a resource.
    ///
    /// # Errors
    /// `PermissionDenied`. The message names the missing permission.
    pub fn check(
        &self,
        principal: &Principal,
        permission: Permission,
        resource: &ResourceName,
    ) -> Result<(), Error> {
        match self.has(principal, permission, resource) {
            true => Ok(()),
            false => Err(self.refuse(principal, permission, resource)),
        }
    }

    /// Returns a permit for [`Catalog::change_schema`](crate::Catalog::change_schema) if `principal` may make this
    /// change.
    ///
    /// # Errors
    /// `PermissionDenied`. The message names the missing permission or the violated rule.
    pub fn authorize_change(&self, principal: &Principal, change: &SchemaChange) -> Result<Permit, Error> {
        self.check_change(principal, change)?;
        if let Some(observer) = self.observer() {
            observer.on_change(principal, change);
        }
        let role = match principal {
            Principal::User(login) => Some(login.role),
            Principal::Anonymous | Principal::Node => None,
        };
        Ok(Permit { action: Action::Alter, resource: Resource::Cluster, role })
    }

    /// Fails unless `principal` may make this change. Use it before work that only prepares the change, because the
    /// observer learns of a change from [`Authorizer::authorize_change`].
    ///
    /// # Errors
    /// See [`Authorizer::authorize_change`].
    pub fn check_change(&self, principal: &Principal, change: &SchemaChange) -> Result<(), Error> {
        let Some(rules) = self.rules_for(principal) else { return Ok(()) };
        let schema = (rules.schema)();
        let (permission, resource) = needed_for(&schema, change);
        let SchemaChange::ChangeAccess(access_change) = change else {
            return self.check(principal, permission, &resource);
        };
        let refuse = |message: &'static str| Err(self.refuse_with(principal, permission, &resource, message));
        self.check_access_change(principal, access_change, &schema, (permission, &resource), &refuse)
    }

    /// Checks the rules for changes of roles and permissions, which are those of CQL. `needed` is what the change needs
    /// ([`needed_for`]). `refuse` returns the error if another rule is violated.
    fn check_access_change(
        &self,
        principal: &Principal,
        change: &AccessChange,
        schema: &Schema,
        needed: (Permission, &ResourceName),
        refuse: &dyn Fn(&'static str) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let access = &schema.access;
        let own_name = match principal {
            Principal::User(login) => Some(&login.name),
            Principal::Anonymous | Principal::Node => None,
        };
        let is_superuser = self.is_superuser(principal);
        let is_protected = |name: &String| {
            !is_superuser && access.with_all_memberships(name).iter().any(|role| role.is_superuser)
        };
        if let AccessChange::AlterRole { name, is_superuser: new_status, can_login, verifiers } = change {
            let own_roles = own_name.map(|own| access.with_memberships(own)).unwrap_or_default();
            if new_status.is_some() && own_roles.iter().any(|own| own.name == *name) {
                return refuse(
                    "You aren't allowed to alter your own superuser status or that of a role granted to you",
                );
            }
            if new_status.is_some() && !is_superuser {
                return refuse("Only superusers are allowed to alter superuser status");
            }
            // Everyone may change their own password and token. But nobody may claim the certificate of somebody else.
            let has_only_secrets = can_login.is_none() && !verifiers.contains_key(credentials::CERTIFICATE);
            if own_name == Some(name) && has_only_secrets && self.is_valid(principal) {
                return Ok(());
            }
        }
        if let AccessChange::SetOptions { name, options } = change {
            if !is_superuser && options.keys().any(|option| !option.starts_with(crate::SESSION_DEFAULT)) {
                return refuse("Only superusers can change this option of a role");
            } else if own_name == Some(name) && self.is_valid(principal) {
                return Ok(());
            }
        }
        self.check(principal, needed.0, needed.1)?;
        match change {
            AccessChange::CreateRole { is_superuser: true, .. } if !is_superuser => {
                refuse("Only superusers can create a role with superuser status")
            }
            AccessChange::AlterRole { name, .. } | AccessChange::SetOptions { name, .. }
                if is_protected(name) =>
            {
                refuse("Only superusers are allowed to alter a superuser")
            }
            // Nobody can log in with a certificate that a second role claims.
            AccessChange::CreateRole { verifiers, .. } | AccessChange::AlterRole { verifiers, .. }
                if !is_superuser && verifiers.contains_key(credentials::CERTIFICATE) =>
            {
                refuse("Only superusers can set the certificate of a role")
            }
            AccessChange::DropRole { name } if own_name == Some(name) => {
                refuse("Cannot DROP primary role for current login")
            }
            AccessChange::DropRole { name } if is_protected(name) => {
                refuse("Only superusers can drop a role with superuser status")
            }
            AccessChange::GrantRole { role, .. } | AccessChange::RevokeRole { role, .. }
                if is_protected(role) =>
            {
                refuse("Only superusers can grant or revoke a role with superuser status")
            }
            AccessChange::ChangeAcl { .. } if !is_superuser => {
                refuse("Only superusers can change this kind of ACL")
            }
            AccessChange::RequireLogin { .. } if !is_superuser => {
                refuse("Only superusers can decide whether clients must log in")
            }
            // On objects, AUTHORIZE only bypasses retentions.
            AccessChange::Grant { resource, .. } | AccessChange::Revoke { resource, .. }
                if resource.is_objects() && !is_superuser =>
            {
                refuse("Only superusers can grant or revoke permissions on objects")
            }
            // Nobody can grant a permission without having it.
            AccessChange::Grant { resource, permissions, .. }
            | AccessChange::Revoke { resource, permissions, .. } => {
                permissions.iter().try_for_each(|permission| self.check(principal, permission, resource))
            }
            _ => Ok(()),
        }
    }

    /// Returns the error for a request without the necessary permission.
    fn refuse(&self, principal: &Principal, permission: Permission, resource: &ResourceName) -> Error {
        let message = match principal {
            Principal::User(login) => format!(
                "User {} has no {} permission on {} or any of its parents",
                login.name,
                permission.name(),
                resource.description()
            ),
            Principal::Anonymous | Principal::Node => "You have not logged in".to_owned(),
        };
        self.refuse_with(principal, permission, resource, message)
    }

    /// Returns the error for a refused request, and tells the observer.
    fn refuse_with(
        &self,
        principal: &Principal,
        permission: Permission,
        resource: &ResourceName,
        message: impl Into<Cow<'static, str>>,
    ) -> Error {
        self.report_refusal(principal, permission, resource);
        Error::new(ErrorKind::PermissionDenied, message)
    }
}

impl Rules {
    fn is_valid(&self, schema: &Schema, login: &Login) -> bool {
        schema.access.roles.get(&login.name).is_some_and(|role| role.id == login.role && role.can_login)
    }

    /// Returns whether a client has a permission on a resource.
    fn has(&self, schema: &Schema, login: &Login, permission: Permission, resource: &ResourceName) -> bool {
        let access = &schema.access;
        self.is_valid(schema, login)
            && (access.permissions_at(&login.name, login.address, resource).contains(permission)
                || access.is_superuser(&login.name))
    }

    /// Returns whether a client may perform an action. Remembers the decision until the schema changes.
    fn allows(&self, login: &Login, action: Action, target: Resource) -> bool {
        let schema = (self.schema)();
        if target == Resource::Cluster && !schema.access.acl.is_empty() {
            // The decision may depend on the client's address.
            return needed(&schema, action, target)
                .is_some_and(|(permission, resource)| self.has(&schema, login, permission, &resource));
        }
        let key = (login.role, action, target);
        let known = self.decisions.read();
        if known.epoch == schema.epoch
            && let Some(is_allowed) = known.allowed.get(&key)
        {
            return *is_allowed;
        }
        drop(known);
        let is_allowed = match target {
            // The protocol checks the parts of the state.
            Resource::StateMachine(_) => self.is_valid(&schema, login),
            _ => needed(&schema, action, target)
                .is_some_and(|(permission, resource)| self.has(&schema, login, permission, &resource)),
        };
        let mut known = self.decisions.write();
        // Another thread may already know a newer schema.
        if known.epoch < schema.epoch || known.allowed.len() >= DECISIONS_MAX {
            *known = Decisions { epoch: schema.epoch.max(known.epoch), ..Decisions::default() };
        }
        if known.epoch == schema.epoch {
            known.allowed.insert(key, is_allowed);
        }
        is_allowed
    }
}

/// Returns the permission that an action needs on a keyspace, a table, or the state of a protocol.
fn permission_for(action: Action) -> Permission {
    match action {
        Action::Read => Permission::Read,
        Action::Write => Permission::Write,
        Action::Alter => Permission::Alter,
    }
}

/// Returns the permission that an action on a resource needs. An index needs the same permission as its table. Returns
/// `None` if the table or keyspace does not exist.
fn needed(schema: &Schema, action: Action, target: Resource) -> Option<(Permission, ResourceName)> {
    let resource = match target {
        // Protocols name their own state ([`Authorizer::authorize_state`]).
        Resource::Cluster | Resource::StateMachine(_) => {
            let permission = if action == Action::Read { Permission::Describe } else { Permission::Alter };
            return Some((permission, ResourceName::Cluster));
        }
        Resource::Keyspace(id) => {
            let keyspace = schema.keyspaces.values().find(|keyspace| keyspace.id == id)?;
            ResourceName::Keyspace(keyspace.name.clone())
        }
        Resource::Table(id) => {
            let table = schema.table_of(id)?;
            ResourceName::Table(table.keyspace.clone(), table.name.clone())
        }
    };
    Some((permission_for(action), resource))
}

/// Returns the permission that a change of the schema needs. As in Cassandra, changes of types need a permission on all
/// tables of the keyspace.
fn needed_for(schema: &Schema, change: &SchemaChange) -> (Permission, ResourceName) {
    use Permission::{Alter, Authorize, Create, Drop, Write};
    let keyspace = |name: &String| ResourceName::Keyspace(name.clone());
    let tables = |keyspace: &String| ResourceName::TablesOf(keyspace.clone());
    let table = |keyspace: &String, name: &String| ResourceName::Table(keyspace.clone(), name.clone());
    match change {
        SchemaChange::CreateKeyspace { .. } => (Create, ResourceName::Keyspaces),
        SchemaChange::AlterKeyspace { name, .. } => (Alter, keyspace(name)),
        SchemaChange::DropKeyspace { name } => (Drop, keyspace(name)),
        SchemaChange::CreateTable(new_table) => (Create, tables(&new_table.keyspace)),
        SchemaChange::AlterTable { keyspace, name, .. } => (Alter, table(keyspace, name)),
        SchemaChange::DropTable { keyspace, name } => (Drop, table(keyspace, name)),
        SchemaChange::TruncateTable { keyspace, name } => (Write, table(keyspace, name)),
        SchemaChange::CreateType { keyspace, .. } => (Create, tables(keyspace)),
        SchemaChange::AlterType { keyspace, .. } => (Alter, tables(keyspace)),
        SchemaChange::DropType { keyspace, .. } => (Drop, tables(keyspace)),
        SchemaChange::CreateIndex { keyspace, table: name, .. }
        | SchemaChange::SetIndexReady { keyspace, table: name, .. } => (Alter, table(keyspace, name)),
        SchemaChange::DropIndex { keyspace: name, name: index } => {
            let tables = schema.keyspaces.get(name).into_iter().flat_map(|keyspace| keyspace.tables.values());
            let mut owners = tables.filter(|table| table.indexes.iter().any(|known| known.name == *index));
            (Alter, owners.next().map_or_else(|| keyspace(name), |owner| table(name, &owner.name)))
        }
        // [`Authorizer::check_access_change`] contains further rules for these changes.
        SchemaChange::ChangeAccess(change) => match change {
            AccessChange::CreateRole { .. } => (Create, ResourceName::Roles),
            AccessChange::AlterRole { name, .. } | AccessChange::SetOptions { name, .. } => {
                (Alter, ResourceName::Role(name.clone()))
            }
            AccessChange::DropRole { name } => (Drop, ResourceName::Role(name.clone())),
            AccessChange::GrantRole { role, .. } | AccessChange::RevokeRole { role, .. } => {
                (Authorize, ResourceName::Role(role.clone()))
            }
            AccessChange::Grant { resource, .. } | AccessChange::Revoke { resource, .. } => {
                (Authorize, resource.clone())
            }
            AccessChange::ChangeAcl { .. } | AccessChange::RequireLogin { .. } => {
                (Alter, ResourceName::Cluster)
            }
        },
    }
}

#[cfg(test)]
mod tests;
