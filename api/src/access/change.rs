//! Applies changes to the roles and their permissions. The catalog and the tests of protocols use these rules.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use core_types::{Error, RoleId};

use super::{AccessChange, AccessRules, Permission, ResourceName, Role};

/// Maximum number of roles.
const MAX_ROLES: usize = 10_000;
/// Maximum number of roles whose permissions one role may have, including its own. Every decision of the authorizer may
/// have to look at all of them.
const MAX_COMBINED_ROLES: usize = 64;

impl AccessRules {
    /// Returns the roles after a change. A new role gets the id `new_id`. The caller must check that the resource of a
    /// grant exists, because this depends on the schema.
    ///
    /// # Errors
    /// If the change contradicts the current roles, for example because a role does not exist.
    pub fn after(&self, change: &AccessChange, new_id: RoleId) -> Result<AccessRules, Error> {
        let mut rules = self.clone();
        match change {
            AccessChange::CreateRole { name, is_superuser, can_login, verifiers } => {
                self.check_new_role(name)?;
                let mut role = Role {
                    id: new_id,
                    name: name.clone(),
                    is_superuser: *is_superuser,
                    can_login: *can_login,
                    verifiers: BTreeMap::new(),
                    member_of: BTreeSet::new(),
                    grants: BTreeMap::new(),
                    options: BTreeMap::new(),
                };
                set_verifiers(&mut role, verifiers);
                rules.roles.insert(name.clone(), Arc::new(role));
            }
            AccessChange::AlterRole { name, is_superuser, can_login, verifiers } => {
                let role = rules.role_mut(name)?;
                role.is_superuser = is_superuser.unwrap_or(role.is_superuser);
                role.can_login = can_login.unwrap_or(role.can_login);
                set_verifiers(role, verifiers);
            }
            AccessChange::SetOptions { name, options } => {
                let own = &mut rules.role_mut(name)?.options;
                own.retain(|option, _| !options.contains_key(option));
                own.extend(
                    options.iter().filter_map(|(option, value)| Some((option.clone(), value.clone()?))),
                );
            }
            AccessChange::DropRole { name } => {
                rules.roles.remove(name).ok_or_else(|| role_not_found(name))?;
                for member in rules.roles.values_mut().filter(|role| role.member_of.contains(name)) {
                    Arc::make_mut(member).member_of.remove(name);
                }
                rules.remove_grants(&ResourceName::Role(name.clone()));
                // A later role with this name gets no permissions of this one.
                rules.acl.retain(|key, _| key.is_denied || key.role.as_ref() != Some(name));
            }
            AccessChange::GrantRole { role, member } => rules.add_member(role, member)?,
            AccessChange::RevokeRole { role, member } => {
                self.check_exists(role)?;
                if !rules.role_mut(member)?.member_of.remove(role) {
                    return Err(Error::not_found(format!("{member} is not a member of {role}")));
                }
            }
            AccessChange::Grant { role, resource, permissions } => {
                let applicable = resource.applicable();
                if permissions.is_empty() || !permissions.without(applicable).is_empty() {
                    let names: Vec<&str> = applicable.iter().map(Permission::name).collect();
                    return Err(Error::invalid(format!(
                        "the permissions on {} are {}",
                        resource.description(),
                        names.join(", ")
                    )));
                }
                let granted = rules.role_mut(role)?.grants.entry(resource.clone()).or_default();
                *granted = granted.union(*permissions);
            }
            AccessChange::Revoke { role, resource, permissions } => {
                let grants = &mut rules.role_mut(role)?.grants;
                if let Some(granted) = grants.get_mut(resource) {
                    *granted = granted.without(*permissions);
                }
                grants.retain(|_, granted| !granted.is_empty());
            }
            AccessChange::ChangeAcl { key, permissions, is_added } => {
                let listed = rules.acl.entry(key.clone()).or_default();
                *listed = if *is_added { listed.union(*permissions) } else { listed.without(*permissions) };
                rules.acl.retain(|_, listed| !listed.is_empty());
            }
            AccessChange::RequireLogin { protocol, is_required: true } => {
                rules.protocols_with_login.insert(protocol.clone());
            }
            AccessChange::RequireLogin { protocol, is_required: false } => {
                rules.protocols_with_login.remove(protocol);
            }
        }
        Ok(rules)
    }

    /// Removes all permissions on a resource that was dropped, and on everything in it.
    pub fn remove_grants(&mut self, dropped: &ResourceName) {
        let is_gone = |resource: &ResourceName| match (resource, dropped) {
            (
                ResourceName::TablesOf(keyspace) | ResourceName::Table(keyspace, _),
                ResourceName::Keyspace(name),
            ) => keyspace == name,
            _ => resource == dropped,
        };
        for grantee in self.roles.values_mut().filter(|role| role.grants.keys().any(is_gone)) {
            Arc::make_mut(grantee).grants.retain(|resource, _| !is_gone(resource));
        }
    }

    /// Fails if a role with this name cannot be created.
    fn check_new_role(&self, name: &str) -> Result<(), Error> {
        if name.is_empty() {
            return Err(Error::invalid("the name of a role must not be empty"));
        }
        if self.roles.contains_key(name) {
            return Err(Error::already_exists(format!("the role {name} already exists")));
        }
        if self.roles.len() >= MAX_ROLES {
            return Err(Error::invalid(format!("at most {MAX_ROLES} roles can exist")));
        }
        Ok(())
    }

    /// Makes the role `member` a member of the role `name`.
    fn add_member(&mut self, name: &str, member: &str) -> Result<(), Error> {
        self.check_exists(member)?;
        self.check_exists(name)?;
        let has_role =
            |one: &str, other: &str| self.with_all_memberships(one).iter().any(|role| role.name == other);
        if has_role(name, member) {
            return Err(Error::invalid(format!("{name} is a member of {member}")));
        }
        if has_role(member, name) {
            return Err(Error::already_exists(format!("{member} is a member of {name}")));
        }
        self.role_mut(member)?.member_of.insert(name.to_owned());
        // The members of the new member also get more roles.
        if self.roles.keys().any(|role| self.with_all_memberships(role).len() > MAX_COMBINED_ROLES) {
            return Err(Error::invalid(format!(
                "a role may have at most {MAX_COMBINED_ROLES} roles, directly or through other roles"
            )));
        }
        Ok(())
    }

    fn check_exists(&self, name: &str) -> Result<(), Error> {
        if self.roles.contains_key(name) { Ok(()) } else { Err(role_not_found(name)) }
    }

    fn role_mut(&mut self, name: &str) -> Result<&mut Role, Error> {
        self.roles.get_mut(name).map(Arc::make_mut).ok_or_else(|| role_not_found(name))
    }
}

/// Replaces the verifiers of the same kinds. An empty text removes a verifier.
fn set_verifiers(role: &mut Role, verifiers: &BTreeMap<String, String>) {
    role.verifiers.extend(verifiers.clone());
    role.verifiers.retain(|_, text| !text.is_empty());
}

fn role_not_found(name: &str) -> Error {
    Error::not_found(format!("the role {name} does not exist"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use core_types::ErrorKind;

    use super::*;

    #[test]
    fn the_number_of_combined_roles_is_limited() {
        let mut rules = AccessRules::default();
        let name = |number: usize| format!("r{number}");
        let grant_next = |number| AccessChange::GrantRole { role: name(number + 1), member: name(number) };
        for number in 0..=MAX_COMBINED_ROLES {
            let (is_superuser, can_login, verifiers) = (false, true, BTreeMap::new());
            let create = AccessChange::CreateRole { name: name(number), is_superuser, can_login, verifiers };
            rules = rules.after(&create, RoleId(number as u64)).unwrap();
        }
        // Each role is a member of the next one. The last grant would give one role too many to the first role.
        for number in 1..MAX_COMBINED_ROLES {
            rules = rules.after(&grant_next(number), RoleId(0)).unwrap();
        }
        assert_eq!(rules.after(&grant_next(0), RoleId(0)).unwrap_err().kind, ErrorKind::Invalid);
    }
}
