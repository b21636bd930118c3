//! Decides who is acting, and what that party may do (ADR 70).
//!
//! There are two sources of privileges, and one is enough. Each definition has an owner and grants (`access.rs`). An
//! operator grants the store's permissions on names: `data:postgresql:DATABASE/SCHEMA/TABLE`.

mod actor;
mod cluster;
mod objects;
mod protected;
mod switching;

use std::sync::Arc;

use api::{AccessRules, KeyInterval, Permission, Principal, ResourceName, Store};
use sql_types::{SqlError, SqlResult, SqlState};

pub(crate) use self::protected::{Protected, resource};
use self::{
    actor::{Actor, Identity, ResolvedActor},
    protected::whole_database,
};
use crate::{
    access::Holder,
    schema::{Database, DatabaseSchema},
};

/// Says what has started the running code.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum WorkKind {
    /// The client has called the code, or has named the table to which the code belongs.
    Explicit,
    /// A foreign key, an index or a refresh of the client's own table has started the code.
    Implicit,
    /// Works like `Implicit`, but another user owns the table or the code.
    /// The code must not change roles, definitions or the session.
    Restricted,
}

/// Holds the schema of a snapshot, and the newer one whose grants and policies apply instead.
#[derive(Clone)]
pub(crate) struct SchemaUpdate {
    pub(crate) old: Arc<DatabaseSchema>,
    /// The newest schema. It has the transaction's own changes, but no temporary objects.
    pub(crate) current: Arc<DatabaseSchema>,
}

/// Answers every question about privileges, from the roles and the grants as they are now.
#[derive(Clone)]
pub(crate) struct Rights {
    pub(crate) store: Store,
    login: Principal,
    actor: Actor,
    /// The owners of the running functions that `actor` has not called. They need each privilege too.
    authors: Vec<Actor>,
    work: WorkKind,
    /// `true` if the node itself makes the changes, as it does when rows expire.
    is_node: bool,
    pub(crate) schema_update: Option<SchemaUpdate>,
}

impl Rights {
    pub(crate) fn new(store: &Store, login: Principal) -> Rights {
        let (store, actor, is_node) = (store.clone(), Identity::Login.into(), login == Principal::Node);
        Rights {
            store,
            login,
            actor,
            authors: Vec::new(),
            work: WorkKind::Explicit,
            is_node,
            schema_update: None,
        }
    }

    pub(crate) fn roles(&self) -> Arc<AccessRules> {
        self.store.catalog.schema().access.clone()
    }

    /// Returns the name of the acting role, unless the login acts.
    pub(crate) fn role(&self) -> Option<&Arc<str>> {
        match &self.actor.identity {
            Identity::Login => None,
            Identity::Role(name) => Some(name),
            Identity::Owner(_, name) => name.as_ref(),
        }
    }

    pub(crate) fn is_node(&self) -> bool {
        self.is_node
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.store.authorizer.is_valid(&self.login)
    }

    pub(crate) fn is_login_superuser(&self) -> bool {
        self.store.authorizer.is_superuser(&self.login)
    }

    pub(crate) fn is_superuser(&self) -> bool {
        self.all(|_| false)
    }

    /// Returns whether these are the rights of an object's owner.
    pub(crate) fn is_of_owner(&self) -> bool {
        self.actor.has_database || matches!(self.actor.identity, Identity::Owner(..))
    }

    pub(crate) fn is_restricted(&self) -> bool {
        self.work == WorkKind::Restricted
    }

    /// Fails in restricted work, because `command` changes roles, definitions or a session.
    pub(crate) fn require_unrestricted(&self, command: &str) -> SqlResult<()> {
        if !self.is_restricted() {
            return Ok(());
        }
        let message = format!("cannot execute {command} within security-restricted operation");
        Err(self.refusal(Permission::Write, &resource(KeyInterval::all()), message))
    }

    /// Returns whether the client is a superuser, or its role has an option.
    pub(crate) fn has_option(&self, option: &str) -> bool {
        self.all(|actor| actor.has_option(option))
    }

    /// Returns whether the actor and all authors are superusers or pass a test.
    fn all(&self, test: impl Fn(&ResolvedActor<'_>) -> bool) -> bool {
        [&self.actor].into_iter().chain(&self.authors).all(|actor| {
            if actor.identity == Identity::Login && self.is_login_superuser() {
                return true;
            }
            let roles = self.roles();
            let name = self.name_of(&actor.identity, &roles);
            (actor.identity != Identity::Login && name.is_some_and(|name| roles.is_superuser(name)))
                || test(&ResolvedActor { actor, roles: &roles, name })
        })
    }

    /// Returns the name of the role whose privileges an identity still has.
    fn name_of<'a>(&'a self, identity: &'a Identity, roles: &AccessRules) -> Option<&'a str> {
        match identity {
            Identity::Login => {
                let Principal::User(login) = &self.login else { return None };
                roles.roles.get(&login.name).filter(|role| role.id == login.role && role.can_login)?;
                Some(&login.name)
            }
            Identity::Role(name) => self.may_become(roles, name).then_some(name),
            Identity::Owner(owner, name) => name
                .as_deref()
                .filter(|name| roles.roles.get(*name).is_some_and(|role| Holder::Role(role.id) == *owner)),
        }
    }

    /// Returns whether a role exists, and the login is a superuser or one of its members.
    fn may_become(&self, roles: &AccessRules, role: &str) -> bool {
        let is_member = |name| roles.with_all_memberships(name).iter().any(|own| own.name == role);
        roles.roles.contains_key(role)
            && (self.is_login_superuser() || self.name_of(&Identity::Login, roles).is_some_and(is_member))
    }

    /// Records a schema change in the audit log.
    pub(crate) fn report_change(&self, description: String) {
        self.store.authorizer.report_change(&self.login, || description);
    }

    /// Records a refusal in the audit log.
    fn report(&self, permission: Permission, resource: &ResourceName) {
        self.store.authorizer.report_refusal(&self.login, permission, resource);
    }

    /// Reports a refusal, and returns its error.
    fn refusal(
        &self,
        permission: Permission,
        resource: &ResourceName,
        message: impl Into<String>,
    ) -> SqlError {
        self.report(permission, resource);
        SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
    }

    /// Reports a refused change of a database, and returns its error.
    pub(crate) fn refused_change(&self, database: &Database, message: impl Into<String>) -> SqlError {
        self.refusal(Permission::Write, &whole_database(database), message)
    }

    /// Works like [`Rights::refusal`]. If the login lacks the permission, the detail of the error names it.
    fn missing_permission(
        &self,
        permission: Permission,
        resource: &ResourceName,
        message: String,
    ) -> SqlError {
        match self.store.authorizer.check(&self.login, permission, resource) {
            Ok(()) => self.refusal(permission, resource, message),
            Err(cause) => {
                SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message).with_detail(cause.to_string())
            }
        }
    }
}
