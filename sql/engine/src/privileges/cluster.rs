//! Checks the permissions on what lies outside a database: topics, the keys of etcd, roles and sessions.

use std::{net::Ipv4Addr, sync::Arc};

use api::{
    AccessChange, DecidingKeys, KeyInterval, Permission, Principal, ReadError, ResourceName, Role,
    SchemaChange, Topic,
};
use core_types::{Error, ReadTier};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Rights, actor::Identity, protected::resource};
use crate::{role_changes::undefined_role, schema::Database, variables::Variables};

impl Rights {
    /// Fails unless the actors may add records to a topic. The grants are those that apply to producers of Kafka.
    pub(crate) fn require_topic(&self, topic: &str) -> SqlResult<()> {
        let resource = Topic::resource(topic);
        let address = if let Principal::User(login) = &self.login {
            login.address
        } else {
            Ipv4Addr::UNSPECIFIED.into()
        };
        if self.all(|actor| {
            actor.name.is_some_and(|name| {
                actor.roles.permissions_at(name, address, &resource).contains(Permission::Write)
            })
        }) {
            return Ok(());
        }
        Err(self.missing_permission(
            Permission::Write,
            &resource,
            format!("permission denied for topic {topic}"),
        ))
    }

    /// Returns the keys of etcd.
    pub(crate) fn etcd(&self) -> SqlResult<&dyn DecidingKeys> {
        self.store
            .deciding_keys
            .as_deref()
            .ok_or_else(|| SqlError::unsupported("etcd.kv on a node without etcd"))
    }

    /// Fails unless the login and the actors have a permission on these keys. The grants are those that apply to clients of etcd.
    pub(crate) fn require_keys(&self, permission: Permission, keys: &KeyInterval) -> SqlResult<()> {
        let message = || format!("permission denied for the keys {keys} of etcd");
        let authorized = self.etcd()?.authorize(&self.login, permission, keys.clone());
        authorized.map_err(|cause| {
            SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message()).with_detail(cause.to_string())
        })?;
        let resource = || ResourceName::Keys(keys.clone());
        if self.all(|actor| {
            actor.actor.identity == Identity::Login || actor.has_permission(permission, &resource())
        }) {
            return Ok(());
        }
        Err(self.refusal(permission, &resource(), message()))
    }

    /// Asks etcd whether the login may attach a key to a lease.
    pub(crate) fn authorize_lease(&self, lease: i64, tier: ReadTier) -> SqlResult<Result<(), ReadError>> {
        Ok(self.etcd()?.authorize_lease(&self.login, lease, tier))
    }

    /// Fails unless the actors may run a `command` for a role. The store knows only the login, so any other actor must be a superuser.
    pub(crate) fn require_role_statement(&self, command: &str, role: &str) -> SqlResult<()> {
        self.require_unrestricted(command)?;
        if self.all(|actor| *actor.actor == Identity::Login.into()) {
            return Ok(());
        }
        let message = format!("permission denied for {command} after SET ROLE");
        Err(self.refusal(Permission::Alter, &ResourceName::Role(role.to_owned()), message))
    }

    /// Fails unless the login may make a change of roles.
    pub(crate) fn check_access_change(&self, change: &AccessChange) -> Result<(), Error> {
        self.store.authorizer.check_change(&self.login, &SchemaChange::ChangeAccess(change.clone()))
    }

    /// Changes the roles of the store in the name of the login.
    pub(crate) async fn change_access(&self, change: AccessChange) -> Result<(), Error> {
        self.store.change_access(&self.login, change).await.map(drop)
    }

    /// Returns whether the client may see the statements of a session of `login`, and end it. An owner's code gives this
    /// only for its own database, because whoever may change that database can add views and defaults to the code.
    pub(crate) fn owns_session(&self, login: Option<&str>, is_of_database: bool) -> bool {
        let owns = |rights: &Rights| rights.all(|actor| login.is_some() && actor.name == login);
        let needs_login = self.is_restricted() || (self.is_of_owner() && !is_of_database);
        owns(self) && (!needs_login || owns(&self.of_login()))
    }

    /// Returns whether the actors own a database. For an owner's code, the login must own it too.
    pub(crate) fn owns_database(&self, database: &Database) -> bool {
        let owns = |rights: &Rights| rights.is_member(database, database.access.owner);
        owns(self) && (!self.is_of_owner() || owns(&self.of_login()))
    }

    fn of_login(&self) -> Rights {
        Rights::new(&self.store, self.login.clone())
    }

    /// Checks that the client may change its variables from `old` to `new`. A new session has no `old`.
    pub(crate) fn authorize_variables(&self, old: Option<&Variables>, new: &Variables) -> SqlResult<()> {
        if new.skips_foreign_keys() && !old.is_some_and(Variables::skips_foreign_keys) && !self.is_superuser()
        {
            let message = "permission denied to set parameter \"session_replication_role\"";
            return Err(self.refusal(Permission::Write, &resource(KeyInterval::all()), message));
        }
        let user = new.session_user();
        let is_other_user =
            old.is_some_and(|old| old.session_user() != user) && self.login.user_name() != Some(user);
        if is_other_user && !self.is_login_superuser() {
            return Err(self.refused_role(user, "permission denied to set session authorization"));
        }
        match new.role().filter(|_| new.role() != old.and_then(Variables::role)) {
            Some(role) if !self.may_become(&self.roles(), role) => Err(match self.is_login_superuser() {
                true => {
                    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, undefined_role(role).message.clone())
                }
                false => self.refused_role(role, format!("permission denied to set role \"{role}\"")),
            }),
            _ => Ok(()),
        }
    }

    /// Reports that the client may not act as a role, and returns the error.
    pub(crate) fn refused_role(&self, role: &str, message: impl Into<String>) -> SqlError {
        self.refusal(Permission::Authorize, &ResourceName::Role(role.to_owned()), message)
    }

    /// Returns the roles that the catalog may show: the client's own, and those that it may describe.
    pub(crate) fn visible_roles(&self) -> Vec<Arc<Role>> {
        let is_visible = |role: &&Arc<Role>| {
            self.all(|actor| {
                actor.name.is_some_and(|name| {
                    actor.roles.with_all_memberships(name).iter().any(|own| own.id == role.id)
                }) || actor.has_permission(Permission::Describe, &ResourceName::Role(role.name.clone()))
            })
        };
        self.roles().roles.values().filter(is_visible).cloned().collect()
    }
}
