//! Answers what one actor may do, by the roles as they are now.

use std::sync::Arc;

use api::{AccessRules, Permission, ResourceName};

use super::protected::whole_database;
use crate::{
    access::Holder,
    role_options::BYPASSES_POLICIES,
    schema::{Database, Table},
};

/// A party whose privileges a statement needs.
#[derive(Clone, PartialEq)]
pub(super) struct Actor {
    pub(super) identity: Identity,
    /// `true` if the actor also has all privileges within the session's database.
    pub(super) has_database: bool,
}

#[derive(Clone, PartialEq)]
pub(super) enum Identity {
    /// The client that has logged in.
    Login,
    /// The role of `SET ROLE`. It counts only while the login is one of its members.
    Role(Arc<str>),
    /// The owner of an object, with its name unless it was dropped.
    Owner(Holder, Option<Arc<str>>),
}

impl From<Identity> for Actor {
    fn from(identity: Identity) -> Actor {
        Actor { identity, has_database: false }
    }
}

/// An actor that is no superuser, with its role.
pub(super) struct ResolvedActor<'a> {
    pub(super) actor: &'a Actor,
    pub(super) roles: &'a AccessRules,
    /// `None` if the actor has no role, or has lost it.
    pub(super) name: Option<&'a str>,
}

impl ResolvedActor<'_> {
    /// Returns whether the actor has the privileges of `holder`.
    pub(super) fn is_member(&self, database: &Database, holder: Holder) -> bool {
        if matches!(self.actor.identity, Identity::Owner(own, _) if holder == own || holder == Holder::Public)
        {
            return true;
        }
        self.name.is_some_and(|name| {
            match if holder == Holder::DatabaseOwner { database.access.owner } else { holder } {
                Holder::Public => true,
                Holder::Role(id) => self.roles.with_memberships(name).iter().any(|role| role.id == id),
                Holder::Unnamed | Holder::DatabaseOwner | Holder::Predefined(_) => false,
            }
        })
    }

    pub(super) fn has_permission(&self, permission: Permission, resource: &ResourceName) -> bool {
        self.name.is_some_and(|name| self.roles.permissions(name, resource).contains(permission))
    }

    pub(super) fn has_option(&self, option: &str) -> bool {
        self.name
            .and_then(|name| self.roles.roles.get(name))
            .is_some_and(|role| role.options.contains_key(option))
    }

    /// Returns whether the actor has a permission on everything in the session's database.
    pub(super) fn has_on_all(&self, database: &Database, permission: Permission) -> bool {
        self.actor.has_database || self.has_permission(permission, &whole_database(database))
    }

    pub(super) fn may_act_as_owner(&self, database: &Database, owner: Holder) -> bool {
        self.is_member(database, owner) || self.has_on_all(database, Permission::Write)
    }

    /// Returns whether the policies of a table exempt the actor.
    pub(super) fn is_exempt(&self, database: &Database, table: &Table) -> bool {
        self.actor.has_database
            || self.has_option(BYPASSES_POLICIES)
            || (!table.row_security.is_forced && self.may_act_as_owner(database, table.access.owner))
    }
}
