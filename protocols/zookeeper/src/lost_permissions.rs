//! Decides whether a change of the roles has taken a right from a client.

use std::ptr;

use api::{AccessRules, Login, ResourceName};

/// Returns true if a client with this login may do less after a change of the roles than before.
pub(crate) fn has_lost(login: &Login, before: &AccessRules, after: &AccessRules) -> bool {
    // The rules have rarely changed since a login began.
    if ptr::eq(before, after) || after.is_superuser(&login.name) {
        return false;
    }
    let roles = before.with_memberships(&login.name);
    let mut grants = roles.iter().flat_map(|role| &role.grants);
    before.is_superuser(&login.name)
        || grants.any(|(resource, permissions)| {
            matches!(resource, ResourceName::Znodes(_))
                && !permissions.without(after.permissions(&login.name, resource)).is_empty()
        })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use api::{Permission, Role};
    use core_types::RoleId;

    use super::*;

    /// Creates a role that is a member of another one, and has this permission.
    fn role(id: u64, member_of: Option<&str>, grant: Option<(&str, Permission)>) -> Arc<Role> {
        Arc::new(Role {
            id: RoleId(id),
            name: format!("r{id}"),
            is_superuser: false,
            can_login: true,
            verifiers: [].into(),
            member_of: member_of.map(str::to_owned).into_iter().collect(),
            options: Default::default(),
            grants: grant
                .into_iter()
                .map(|(path, permission)| {
                    (ResourceName::Znodes(path.to_owned()), [permission].into_iter().collect())
                })
                .collect(),
        })
    }

    fn rules(roles: &[&Arc<Role>]) -> AccessRules {
        let roles = roles.iter().map(|role| (role.name.clone(), (*role).clone())).collect();
        AccessRules { roles, ..AccessRules::default() }
    }

    #[test]
    fn a_client_is_disconnected_only_if_it_has_lost_something() {
        let (read, write) = (Permission::Read, Permission::Write);
        let address = "10.1.2.3".parse().unwrap();
        let login = Login { role: RoleId(1), name: "r1".to_owned(), protocol: "zookeeper", address };
        let member = role(1, Some("r2"), Some(("/a/b", read)));
        let group = role(2, None, Some(("/c", write)));
        let before = rules(&[&member, &group]);
        let lost = |after: &[&Arc<Role>]| has_lost(&login, &before, &rules(after));
        assert!(!lost(&[&member, &group]));
        assert!(
            !lost(&[&role(1, Some("r2"), Some(("/a", read))), &group]),
            "the new grant contains the old one"
        );
        assert!(!lost(&[&member, &group, &role(3, None, None)]));
        assert!(lost(&[&role(1, Some("r2"), Some(("/a/b", write))), &group]));
        assert!(lost(&[&role(1, None, Some(("/a/b", read))), &group]), "the role is no longer a member");
        assert!(lost(&[&member, &role(2, None, None)]), "the group has lost its permission");
        let superuser = Arc::new(Role { is_superuser: true, ..(*member).clone() });
        assert!(!has_lost(&login, &before, &rules(&[&superuser])));
        assert!(has_lost(&login, &rules(&[&superuser, &group]), &before));
    }
}
