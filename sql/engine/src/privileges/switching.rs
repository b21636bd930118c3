//! Derives the rights of a role, a view, a function, and of the work that a definition causes (ADR 70).

use std::sync::Arc;

use api::Principal;

use super::{
    Rights, WorkKind,
    actor::{Actor, Identity},
};
use crate::{
    access::{DATABASE_OWNER, Holder},
    schema::{Database, Function},
};

impl Rights {
    /// Applies `SET ROLE`, or `RESET ROLE`.
    pub(crate) fn set_role(&mut self, role: Option<Arc<str>>) {
        self.actor = role.map_or(Identity::Login, Identity::Role).into();
    }

    /// Makes all further statements restricted work, because the client has not written them.
    pub(crate) fn restrict(&mut self) {
        self.work = WorkKind::Restricted;
    }

    /// Returns a copy for the code of users, to which the node gives no privileges.
    fn without_node(&self) -> Rights {
        let login = if self.login == Principal::Node { Principal::Anonymous } else { self.login.clone() };
        Rights { login, ..self.clone() }
    }

    /// Returns the rights of an owner. A dropped owner has only those of `PUBLIC`.
    pub(crate) fn of_owner(&self, owner: Holder) -> Rights {
        let mut rights = self.without_node();
        if owner != Holder::Unnamed {
            let roles = self.roles();
            let name =
                roles.roles.values().find(|role| Holder::Role(role.id) == owner).map(|role| &*role.name);
            let name = name.or((owner == Holder::DatabaseOwner).then_some(DATABASE_OWNER));
            return Rights {
                actor: Identity::Owner(owner, name.map(Arc::from)).into(),
                authors: Vec::new(),
                ..rights
            };
        } else if !self.store.authorizer.restricts(&self.login) {
            (rights.actor, rights.authors) = (Identity::Login.into(), Vec::new());
        }
        rights.authors.iter_mut().chain([&mut rights.actor]).for_each(|actor| actor.has_database = true);
        rights
    }

    /// Returns the rights for the actions of foreign keys, the indexes, the refresh and the expiry of a table with this owner.
    pub(crate) fn of_implicit_work(&self, owner: Holder) -> Rights {
        let rights = self.of_owner(owner);
        let is_own = match owner {
            _ if self.is_node => false,
            // Whoever may change the database can define such a table.
            Holder::Unnamed if self.store.authorizer.restricts(&self.login) => false,
            _ if self.is_superuser() => rights.is_superuser(),
            _ => self.all(|actor| actor.name.is_some() && actor.name == rights.role().map(|name| &**name)),
        };
        Rights {
            work: self.work.max(if is_own { WorkKind::Implicit } else { WorkKind::Restricted }),
            ..rights
        }
    }

    /// Returns the rights for the body of a function, unless they are those of its caller.
    pub(crate) fn of_function(&self, function: &Function) -> Option<Rights> {
        let (is_explicit, is_definer) = (self.work == WorkKind::Explicit, function.is_security_definer);
        if is_explicit && !is_definer && !self.is_node && !matches!(self.actor.identity, Identity::Owner(..))
        {
            return None;
        }
        let of_owner = self.of_owner(function.access.owner);
        // Below `SECURITY DEFINER`, PostgreSQL's programs expect that a function has all privileges of its caller on the database.
        let author =
            Actor { has_database: is_explicit || of_owner.actor.has_database, ..of_owner.actor.clone() };
        let is_foreign = author.identity != self.actor.identity && !of_owner.is_superuser();
        let work = if is_foreign && !is_explicit { WorkKind::Restricted } else { self.work };
        let mut rights =
            Rights { work, is_node: false, ..if is_definer { of_owner } else { self.without_node() } };
        if is_foreign && !is_definer && !rights.authors.contains(&author) {
            rights.authors.push(author);
        }
        let is_same = (&rights.actor, &rights.authors, work) == (&self.actor, &self.authors, self.work);
        (self.is_node || !is_same).then_some(rights)
    }

    /// Returns the rights for a trigger with `AFTER`, whose row was changed with the rights `of_change`.
    ///
    /// After the action of a foreign key, PostgreSQL runs the trigger as the client. Here it also needs the privileges of the
    /// table's owner, who could otherwise run any code as the client.
    pub(crate) fn of_after_trigger(self: &Arc<Rights>, of_change: Arc<Rights>) -> Arc<Rights> {
        if Arc::ptr_eq(self, &of_change) || self.is_node {
            return of_change;
        }
        let mut rights = Rights { work: of_change.work, ..Rights::clone(self) };
        for author in of_change.authors.iter().chain([&of_change.actor]) {
            if *author != rights.actor && !rights.authors.contains(author) {
                rights.authors.push(author.clone());
            }
        }
        Arc::new(rights)
    }

    /// Returns the rights with which an earlier statement has queued a trigger, under the grants that are current now.
    pub(crate) fn of_queued(self: &Arc<Rights>, queued: &Arc<Rights>) -> Arc<Rights> {
        if Arc::ptr_eq(self, queued) {
            return self.clone();
        }
        Arc::new(Rights { schema_update: self.schema_update.clone(), ..Rights::clone(queued) })
    }

    /// Returns whether `other` acts as an owner whose privileges these rights lack.
    pub(crate) fn gains_by(&self, database: &Database, other: &Rights) -> bool {
        match other.actor {
            _ if (&other.actor, other.authors.starts_with(&self.authors)) == (&self.actor, true) => false,
            Actor { has_database: true, .. } => !self.is_superuser(),
            Actor { identity: Identity::Owner(owner, _), .. } => !self.is_member(database, owner),
            _ => false,
        }
    }
}
