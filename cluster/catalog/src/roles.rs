//! Changes roles and permissions in the catalog's state.
//!
//! Permissions refer to a resource by its name. They are removed when the resource is dropped, so that they are not
//! valid for a new resource with the same name.

use std::sync::Arc;

use api::{AccessChange, AccessRules, ResourceName, Role, SYSTEM_KEYSPACES, SchemaChange, StateChanges};
use core_types::{Error, ErrorKind, RoleId, TableId};

use crate::{
    durable_state,
    state::{CatalogState, check_name_length},
};

/// Maximum size of a role in the durable state, in bytes. This is enough for permissions on about 20,000 tables.
const MAX_ROLE_BYTES: usize = 1 << 20;
/// Maximum number of entries in the access control list. Each check of a permission reads all of them.
const MAX_ACL_ENTRIES: usize = 1000;

impl CatalogState {
    /// Applies a change of the schema for a client that has logged in as `author`. This role gets all permissions on
    /// what the change creates. Without an author, works like [`CatalogState::change`].
    ///
    /// # Errors
    /// Also `PermissionDenied` if the author was dropped or locked since the change was authorized.
    pub(crate) fn change_by(
        &mut self,
        author: Option<RoleId>,
        change: &SchemaChange,
        changes: &mut StateChanges,
    ) -> Result<Vec<TableId>, Error> {
        // The role must be checked first, because a rejected change must not modify anything.
        let owner = match author {
            Some(author) => self.owner_after(author, change)?,
            None => None,
        };
        let dropped = self.change(change, changes)?;
        if let Some(owner) = owner {
            let mut access = AccessRules::clone(&self.access);
            access.roles.insert(owner.name.clone(), Arc::new(owner));
            self.set_access(access, changes);
        }
        Ok(dropped)
    }

    /// Returns the role `author` with the permissions on what a change creates, or `None` if it creates nothing.
    fn owner_after(&self, author: RoleId, change: &SchemaChange) -> Result<Option<Role>, Error> {
        let mut roles = self.access.roles.values();
        let author = roles.find(|role| role.id == author && role.can_login).ok_or_else(|| {
            Error::new(
                ErrorKind::PermissionDenied,
                "the user who makes this change was dropped, or may not log in any more",
            )
        })?;
        let created = match change {
            SchemaChange::CreateKeyspace { name, .. } => ResourceName::Keyspace(name.clone()),
            SchemaChange::CreateTable(new_table) => {
                ResourceName::Table(new_table.keyspace.clone(), new_table.name.clone())
            }
            SchemaChange::ChangeAccess(AccessChange::CreateRole { name, .. }) => {
                ResourceName::Role(name.clone())
            }
            _ => return Ok(None),
        };
        let mut owner = Role::clone(author);
        let permissions = created.applicable();
        owner.grants.insert(created, permissions);
        check_size(&owner)?;
        Ok(Some(owner))
    }

    /// Applies a change of roles or permissions.
    pub(crate) fn change_access(
        &mut self,
        change: &AccessChange,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        match change {
            AccessChange::CreateRole { name, .. } | AccessChange::RequireLogin { protocol: name, .. } => {
                check_name_length(name)?;
            }
            AccessChange::Grant { resource, permissions, .. }
                if resource.is_objects()
                    && permissions.contains(api::Permission::Authorize)
                    && self.has_old_rules() =>
            {
                return Err(Error::invalid(
                    "AUTHORIZE on objects can be granted when no node has version 0.1.0",
                ));
            }
            AccessChange::Grant { resource, .. } | AccessChange::Revoke { resource, .. } => {
                self.check_resource(resource)?;
            }
            AccessChange::ChangeAcl { key, .. } => {
                self.check_resource(&key.resource)?;
                key.role.iter().try_for_each(|name| check_name_length(name))?;
            }
            _ => {}
        }
        let new_id = RoleId(self.last_role + 1);
        let access = self.access.after(change, new_id)?;
        changed_roles(&self.access, &access).try_for_each(|role| check_size(role))?;
        if access.acl.len() > MAX_ACL_ENTRIES {
            return Err(Error::invalid(format!(
                "the access control list may have {MAX_ACL_ENTRIES} entries"
            )));
        }
        if matches!(change, AccessChange::CreateRole { .. }) {
            self.last_role = new_id.0;
        }
        self.set_access(access, changes);
        Ok(())
    }

    /// Removes all permissions on a resource that was dropped, and on everything in it.
    pub(crate) fn remove_grants(&mut self, dropped: &ResourceName, changes: &mut StateChanges) {
        let mut access = AccessRules::clone(&self.access);
        access.remove_grants(dropped);
        // Connections are checked again whenever the roles are replaced.
        if access != *self.access {
            self.set_access(access, changes);
        }
    }

    /// Replaces the roles. Adds the differences to the durable state.
    fn set_access(&mut self, access: AccessRules, changes: &mut StateChanges) {
        for dropped in self.access.roles.values().filter(|role| !access.roles.contains_key(&role.name)) {
            durable_state::delete_role(dropped.id, changes);
        }
        changed_roles(&self.access, &access).for_each(|role| durable_state::put_role(role, changes));
        if access.acl != self.access.acl {
            durable_state::put_acl(&access, changes);
        }
        let (old, new) = (&self.access.protocols_with_login, &access.protocols_with_login);
        old.difference(new).for_each(|protocol| durable_state::delete_login_requirement(protocol, changes));
        new.difference(old).for_each(|protocol| durable_state::put_login_requirement(protocol, changes));
        self.access = Arc::new(access);
    }

    /// Fails if a resource does not exist. The catalog does not know which znodes, keys and system tables exist.
    fn check_resource(&self, resource: &ResourceName) -> Result<(), Error> {
        let exists = match resource {
            ResourceName::Keyspaces | ResourceName::Roles | ResourceName::Cluster => true,
            ResourceName::Keyspace(keyspace)
            | ResourceName::TablesOf(keyspace)
            | ResourceName::Table(keyspace, _)
                if SYSTEM_KEYSPACES.contains(&keyspace.as_str()) =>
            {
                true
            }
            ResourceName::Keyspace(name) | ResourceName::TablesOf(name) => self.keyspaces.contains_key(name),
            ResourceName::Table(keyspace, name) => {
                self.keyspaces.get(keyspace).is_some_and(|keyspace| keyspace.tables.contains_key(name))
            }
            ResourceName::Role(name) => self.access.roles.contains_key(name),
            ResourceName::Znodes(path) => return check_name_length(path),
            ResourceName::Keys(interval) | ResourceName::Data(_, interval) if interval.is_empty() => {
                return Err(Error::invalid("the interval contains no key"));
            }
            ResourceName::Keys(interval) => return check_name_length(&interval.to_string()),
            ResourceName::Data(..) => return check_name_length(&resource.to_string()),
        };
        if exists {
            Ok(())
        } else {
            Err(Error::not_found(format!("the resource {} does not exist", resource.description())))
        }
    }
}

/// Returns the roles of `new` that `old` does not contain, or contains with other properties.
fn changed_roles<'a>(old: &'a AccessRules, new: &'a AccessRules) -> impl Iterator<Item = &'a Arc<Role>> {
    new.roles.values().filter(move |role| old.roles.get(&role.name) != Some(*role))
}

fn check_size(role: &Role) -> Result<(), Error> {
    if crate::record::encode(role).len() > MAX_ROLE_BYTES {
        return Err(Error::invalid(format!(
            "the role {} would have too many permissions or options, or its verifiers are too long",
            role.name
        )));
    }
    Ok(())
}

/// Returns roughly how much memory a role takes.
pub(crate) fn memory_bytes_of(role: &Role) -> usize {
    let verifiers: usize = role.verifiers.values().map(String::len).sum();
    let options: usize = role.options.iter().map(|(name, value)| 128 + name.len() + value.len()).sum();
    1024 + verifiers + options + 256 * (role.member_of.len() + role.grants.len())
}

#[cfg(test)]
pub(crate) mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::BTreeMap;

    use api::{KeyInterval, NewTable, Permission, Permissions};
    use proptest::{collection::vec, prelude::*, sample::select};

    use super::*;

    fn name() -> impl Strategy<Value = String> {
        select(vec!["a", "b", "ab"]).prop_map(str::to_owned)
    }

    /// Returns changes of the roles `a`, `b` and `ab`, and of permissions on keyspaces and tables with these names.
    pub(crate) fn access_change() -> impl Strategy<Value = AccessChange> {
        let verifiers =
            || select(vec!["", "v"]).prop_map(|text| BTreeMap::from([("k".to_owned(), text.to_owned())]));
        let resource = prop_oneof![
            Just(ResourceName::Keyspaces),
            name().prop_map(ResourceName::Keyspace),
            name().prop_map(ResourceName::TablesOf),
            (name(), name()).prop_map(|(keyspace, name)| ResourceName::Table(keyspace, name)),
            name().prop_map(ResourceName::Role),
            Just(ResourceName::Znodes("/a".to_owned())),
            Just(ResourceName::Keys(KeyInterval::all())),
        ];
        let permissions = select(vec![2u8, 6, 8]).prop_map(Permissions);
        prop_oneof![
            4 => (name(), any::<bool>(), any::<bool>(), verifiers()).prop_map(
                |(name, is_superuser, can_login, verifiers)| AccessChange::CreateRole {
                    name,
                    is_superuser,
                    can_login,
                    verifiers,
                }
            ),
            2 => (name(), any::<Option<bool>>(), any::<Option<bool>>(), verifiers()).prop_map(
                |(name, is_superuser, can_login, verifiers)| AccessChange::AlterRole {
                    name,
                    is_superuser,
                    can_login,
                    verifiers,
                }
            ),
            1 => name().prop_map(|name| AccessChange::DropRole { name }),
            4 => (name(), name(), any::<bool>()).prop_map(|(role, member, is_granted)| {
                if is_granted {
                    AccessChange::GrantRole { role, member }
                } else {
                    AccessChange::RevokeRole { role, member }
                }
            }),
            1 => (name(), any::<bool>())
                .prop_map(|(protocol, is_required)| AccessChange::RequireLogin { protocol, is_required }),
            6 => (name(), resource, permissions, any::<bool>()).prop_map(
                |(role, resource, permissions, is_granted)| {
                    if is_granted {
                        AccessChange::Grant { role, resource, permissions }
                    } else {
                        AccessChange::Revoke { role, resource, permissions }
                    }
                }
            ),
        ]
    }

    fn create_keyspace(name: &str) -> SchemaChange {
        let name = name.to_owned();
        SchemaChange::CreateKeyspace { name, replication: BTreeMap::new(), durable_writes: true }
    }

    fn create_table(keyspace: &str, name: &str) -> SchemaChange {
        SchemaChange::CreateTable(NewTable {
            keyspace: keyspace.to_owned(),
            name: name.to_owned(),
            columns: Vec::new(),
            options: BTreeMap::new(),
            uuid: 1,
        })
    }

    fn drop_table(keyspace: &str, name: &str) -> SchemaChange {
        SchemaChange::DropTable { keyspace: keyspace.to_owned(), name: name.to_owned() }
    }

    fn schema_change() -> impl Strategy<Value = SchemaChange> {
        prop_oneof![
            8 => access_change().prop_map(SchemaChange::ChangeAccess),
            2 => name().prop_map(|name| create_keyspace(&name)),
            3 => (name(), name()).prop_map(|(keyspace, name)| create_table(&keyspace, &name)),
            1 => name().prop_map(|name| SchemaChange::DropKeyspace { name }),
            1 => (name(), name()).prop_map(|(keyspace, name)| drop_table(&keyspace, &name)),
        ]
    }

    /// Returns whether everything that the roles refer to exists, and no role is a member of itself.
    fn is_consistent(state: &CatalogState) -> bool {
        let access = &state.access;
        access.roles.values().all(|role| {
            let is_above =
                |parent: &str| access.with_memberships(parent).iter().all(|above| above.name != role.name);
            role.verifiers.values().all(|text| !text.is_empty())
                && role.member_of.iter().all(|parent| access.roles.contains_key(parent) && is_above(parent))
                && role.grants.iter().all(|(resource, granted)| {
                    let is_applicable = granted.without(resource.applicable()).is_empty();
                    state.check_resource(resource).is_ok() && is_applicable && !granted.is_empty()
                })
        })
    }

    proptest! {
        #[test]
        fn roles_refer_only_to_what_exists_and_their_ids_are_never_reused(
            steps in vec((proptest::option::of(1..6u64), schema_change()), 1..80),
        ) {
            let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
            for (author, change) in steps {
                let before = state.clone();
                let outcome = state.change_by(author.map(RoleId), &change, &mut changes);
                prop_assert!(outcome.is_ok() || state == before);
                prop_assert!(is_consistent(&state), "{:?}", state.access);
                for role in state.access.roles.values() {
                    let is_old = before.access.roles.get(&role.name).is_some_and(|old| old.id == role.id);
                    prop_assert!(is_old || role.id.0 > before.last_role);
                }
            }
        }
    }

    fn create_role(name: &str) -> SchemaChange {
        let (name, verifiers) = (name.to_owned(), BTreeMap::new());
        let (is_superuser, can_login) = (false, true);
        SchemaChange::ChangeAccess(AccessChange::CreateRole { name, is_superuser, can_login, verifiers })
    }

    fn drop_role(name: &str) -> SchemaChange {
        SchemaChange::ChangeAccess(AccessChange::DropRole { name: name.to_owned() })
    }

    fn grant_role(role: &str, member: &str) -> SchemaChange {
        let (role, member) = (role.to_owned(), member.to_owned());
        SchemaChange::ChangeAccess(AccessChange::GrantRole { role, member })
    }

    fn grant(role: &str, resource: &str, permissions: &[Permission]) -> SchemaChange {
        let (role, resource) = (role.to_owned(), resource.parse().unwrap());
        let permissions = permissions.iter().copied().collect();
        SchemaChange::ChangeAccess(AccessChange::Grant { role, resource, permissions })
    }

    /// Applies changes that are possible.
    fn apply(state: &mut CatalogState, author: Option<u64>, changes: impl IntoIterator<Item = SchemaChange>) {
        for change in changes {
            let applied = state.change_by(author.map(RoleId), &change, &mut StateChanges::new());
            assert!(applied.is_ok(), "{change:?}: {applied:?}");
        }
    }

    /// Returns the error of a change that is not possible.
    fn rejection(state: &mut CatalogState, author: Option<u64>, change: &SchemaChange) -> ErrorKind {
        let rejected = state.change_by(author.map(RoleId), change, &mut StateChanges::new());
        rejected.expect_err("the change is not possible").kind
    }

    /// Returns the resources on which a role has its own permissions.
    fn resources(state: &CatalogState, role: &str) -> Vec<String> {
        state.access.roles[role].grants.keys().map(ToString::to_string).collect()
    }

    /// Returns a state with the roles `ann`, which has the id 1, and `bob`.
    fn two_roles() -> CatalogState {
        let mut state = CatalogState::default();
        apply(&mut state, None, [create_role("ann"), create_role("bob")]);
        state
    }

    #[test]
    fn a_creator_gets_all_permissions_on_what_it_creates() {
        let mut state = two_roles();
        let created = [create_keyspace("k"), create_table("k", "t"), create_role("new")];
        apply(&mut state, Some(1), created);
        assert_eq!(resources(&state, "ann"), ["keyspace:k", "table:k.t", "role:new"]);
        for (resource, granted) in &state.access.roles["ann"].grants {
            assert_eq!(*granted, resource.applicable());
        }
        assert!(resources(&state, "bob").is_empty());
    }

    #[test]
    fn permissions_are_dropped_with_their_resource() {
        let mut state = two_roles();
        apply(&mut state, None, [create_keyspace("k"), create_keyspace("l")]);
        apply(&mut state, None, [create_table("k", "t"), create_table("k", "u"), create_table("l", "t")]);
        let all = ["keyspaces", "keyspace:k", "tables:k", "table:k.t", "table:k.u", "table:l.t", "role:ann"];
        apply(&mut state, None, all.map(|resource| grant("bob", resource, &[Permission::Alter])));
        apply(&mut state, None, [drop_table("k", "t"), create_table("k", "t"), drop_role("ann")]);
        let left = ["keyspaces", "keyspace:k", "tables:k", "table:k.u", "table:l.t"];
        assert_eq!(resources(&state, "bob"), left);
        apply(&mut state, None, [SchemaChange::DropKeyspace { name: "k".to_owned() }]);
        assert_eq!(resources(&state, "bob"), ["keyspaces", "table:l.t"]);
    }

    #[test]
    fn permissions_on_system_tables_can_be_granted() {
        let mut state = two_roles();
        let all = ["keyspace:system_traces", "tables:system_views", "table:system_auth.roles"];
        apply(&mut state, None, all.map(|resource| grant("ann", resource, &[Permission::Read])));
        assert_eq!(resources(&state, "ann"), all);
    }

    #[test]
    fn a_role_that_is_created_again_inherits_nothing() {
        let mut state = two_roles();
        let grants = [grant("ann", "keyspaces", &[Permission::Read]), grant_role("ann", "bob")];
        apply(&mut state, None, grants);
        apply(&mut state, None, [drop_role("ann"), create_role("ann")]);
        let ann = &state.access.roles["ann"];
        assert_eq!((ann.id, ann.grants.len()), (RoleId(3), 0));
        assert!(state.access.roles["bob"].member_of.is_empty());
        assert_eq!(rejection(&mut state, Some(1), &create_role("new")), ErrorKind::PermissionDenied);
        let lock = AccessChange::AlterRole {
            name: "ann".to_owned(),
            is_superuser: None,
            can_login: Some(false),
            verifiers: BTreeMap::new(),
        };
        apply(&mut state, Some(3), [SchemaChange::ChangeAccess(lock)]);
        assert_eq!(rejection(&mut state, Some(3), &create_role("new")), ErrorKind::PermissionDenied);
    }

    #[test]
    fn impossible_changes_are_rejected() {
        let mut state = two_roles();
        apply(&mut state, None, [create_role("third"), grant_role("ann", "bob"), grant_role("bob", "third")]);
        let revoke_role = AccessChange::RevokeRole { role: "ann".to_owned(), member: "third".to_owned() };
        for (change, kind) in [
            (create_role("ann"), ErrorKind::AlreadyExists),
            (create_role(""), ErrorKind::Invalid),
            (create_role(&"x".repeat(2000)), ErrorKind::Invalid),
            (drop_role("nobody"), ErrorKind::NotFound),
            (grant_role("ann", "ann"), ErrorKind::Invalid),
            (grant_role("third", "ann"), ErrorKind::Invalid),
            (grant_role("ann", "third"), ErrorKind::AlreadyExists),
            (grant_role("ann", "nobody"), ErrorKind::NotFound),
            (SchemaChange::ChangeAccess(revoke_role), ErrorKind::NotFound),
            (grant("ann", "keyspace:k", &[Permission::Read]), ErrorKind::NotFound),
            (grant("ann", "role:nobody", &[Permission::Alter]), ErrorKind::NotFound),
            (grant("nobody", "roles", &[Permission::Alter]), ErrorKind::NotFound),
            (grant("ann", "roles", &[Permission::Alter, Permission::Read]), ErrorKind::Invalid),
            (grant("ann", "roles", &[]), ErrorKind::Invalid),
            (grant("ann", "keys:[b,a)", &[Permission::Read]), ErrorKind::Invalid),
        ] {
            assert_eq!(rejection(&mut state, None, &change), kind, "{change:?}");
        }
    }

    #[test]
    fn the_size_of_a_role_is_limited() {
        let mut state = two_roles();
        let long = AccessChange::AlterRole {
            name: "ann".to_owned(),
            is_superuser: None,
            can_login: None,
            verifiers: [("k".to_owned(), "x".repeat(MAX_ROLE_BYTES))].into(),
        };
        assert_eq!(rejection(&mut state, None, &SchemaChange::ChangeAccess(long)), ErrorKind::Invalid);
    }

    #[test]
    fn changes_of_roles_begin_an_epoch_but_keep_the_version() {
        let mut state = CatalogState::default();
        let before = state.schema();
        apply(&mut state, None, [create_role("ann")]);
        let after = state.schema();
        assert_eq!((after.epoch, after.version), (before.epoch + 1, before.version));
        assert!(after.access.roles.contains_key("ann"));
    }
}
