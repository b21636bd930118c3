//! Keeps the changes of roles that a transaction has made. Roles belong to the store, so only the commit applies them.
//!
//! A new role has no id until then. So its grants name a placeholder, which the commit replaces.

use std::sync::Arc;

use api::{AccessChange, AccessRules};
use core_types::{Error, RoleId};
use sql_types::{SqlError, SqlResult, SqlState};

/// Maximum number of changes in one transaction.
const MAX_CHANGES: usize = 1000;

/// The kind of verifier that holds a password until the commit replaces it with its hashes.
pub(crate) const PLAIN_PASSWORD: &str = "plain password";

#[derive(Clone, Default)]
pub(crate) struct RoleChanges(pub(crate) Vec<AccessChange>);

/// Returns the id that stands for the role which the change at this position creates.
fn placeholder(position: usize) -> RoleId {
    RoleId(u64::MAX - position as u64)
}

pub(crate) fn undefined_role(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"))
}

impl RoleChanges {
    /// Returns the id of a role as the transaction sees it.
    pub(crate) fn find(&self, committed: &AccessRules, role: &str) -> Option<RoleId> {
        let own = self.0.iter().enumerate().rev().find_map(|(position, change)| match change {
            AccessChange::CreateRole { name, .. } if name == role => Some(Some(placeholder(position))),
            AccessChange::DropRole { name } if name == role => Some(None),
            _ => None,
        });
        own.unwrap_or_else(|| committed.roles.get(role).map(|found| found.id))
    }

    /// Returns whether `member` is a direct member of `role` after these changes.
    pub(crate) fn is_member(&self, committed: &AccessRules, role: &str, member: &str) -> bool {
        let own = self.0.iter().rev().find_map(|change| match change {
            AccessChange::GrantRole { role: own, member: other } if (&**own, &**other) == (role, member) => {
                Some(true)
            }
            AccessChange::RevokeRole { role: own, member: other } if (&**own, &**other) == (role, member) => {
                Some(false)
            }
            AccessChange::DropRole { name } if name == role || name == member => Some(false),
            _ => None,
        });
        own.unwrap_or_else(|| committed.roles.get(member).is_some_and(|found| found.member_of.contains(role)))
    }

    /// Returns the roles as the transaction sees them. It leaves out a change that will fail at the commit.
    pub(crate) fn apply_to(&self, committed: Arc<AccessRules>) -> Arc<AccessRules> {
        self.0.iter().enumerate().fold(committed, |roles, (position, change)| {
            roles.after(change, placeholder(position)).map_or(roles, Arc::new)
        })
    }

    /// Fails if one of the changes contradicts the roles as they are now.
    pub(crate) fn check(&self, committed: &AccessRules) -> Result<(), Error> {
        let apply = |roles: AccessRules, (position, change)| roles.after(change, placeholder(position));
        self.0.iter().enumerate().try_fold(committed.clone(), apply).map(drop)
    }

    /// Returns the placeholder and the name of each new role, which the caller must create without any rights.
    /// The remaining changes then give the roles their rights.
    pub(crate) fn take_creations(&mut self) -> SqlResult<Vec<(RoleId, String)>> {
        let (mut creations, mut dropped) = (Vec::new(), Vec::new());
        for (position, change) in self.0.iter_mut().enumerate() {
            match change {
                AccessChange::DropRole { name } => dropped.push(name.clone()),
                AccessChange::CreateRole { name, .. } if dropped.contains(name) => {
                    let what = "creating a dropped role again in a transaction that changes the schema";
                    return Err(
                        SqlError::unsupported(what).with_hint("Drop the role in a transaction of its own.")
                    );
                }
                AccessChange::CreateRole { name, is_superuser, can_login, verifiers } => {
                    creations.push((placeholder(position), name.clone()));
                    let (name, verifiers) = (std::mem::take(name), std::mem::take(verifiers));
                    let (is_superuser, can_login) = (is_superuser.then_some(true), Some(*can_login));
                    *change = AccessChange::AlterRole { name, is_superuser, can_login, verifiers };
                }
                _ => {}
            }
        }
        Ok(creations)
    }

    pub(crate) fn check_count(count: usize) -> SqlResult<()> {
        let message = format!("a transaction can change roles at most {MAX_CHANGES} times");
        if count > MAX_CHANGES {
            Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message))
        } else {
            Ok(())
        }
    }

    pub(crate) fn add(&mut self, change: AccessChange) -> SqlResult<()> {
        RoleChanges::check_count(self.0.len() + 1).map(|()| self.0.push(change))
    }
}
