//! Defines roles and their permissions.
//!
//! Users and roles are the same: a role that may log in is a user. A role also has the permissions of the roles of
//! which it is a member. All protocols use the same roles. The catalog stores them, and every node knows them.

mod acl;
mod change;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
    sync::Arc,
};

use core_types::{Error, RoleId};
use serde::{Deserialize, Serialize};

pub use self::acl::AclKey;
use crate::KeyInterval;

/// Keyspaces with the system tables of CQL. The schema does not contain them, because the protocol computes their rows.
/// Permissions on them can be granted all the same.
pub const SYSTEM_KEYSPACES: [&str; 7] = [
    "system",
    "system_auth",
    "system_distributed",
    "system_schema",
    "system_traces",
    "system_views",
    "system_virtual_schema",
];

/// The option of a role that does not have the permissions of the roles of which it is a member.
pub const NO_INHERIT: &str = "noinherit";

/// Begins the name of an option that gives a variable its first value in the sessions of a role.
pub const SESSION_DEFAULT: &str = "default.";

/// A user, or a group of users.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Role {
    /// Id of the role. A role that is dropped and created again has a new id.
    pub id: RoleId,
    /// Name of the role; case-sensitive.
    pub name: String,
    /// `true` if the role, and each of its members, may do everything.
    pub is_superuser: bool,
    /// `true` if clients may log in with this name.
    pub can_login: bool,
    /// Data with which a login is checked, by the kind of the login. The crate `credentials` creates and reads it. It
    /// contains no password, but must be kept secret.
    pub verifiers: BTreeMap<String, String>,
    /// Names of the roles of which this role is a member.
    pub member_of: BTreeSet<String>,
    /// Permissions that were granted to this role, by resource.
    pub grants: BTreeMap<ResourceName, Permissions>,
    /// Values that a protocol keeps for this role, by name. Only superusers can change those that are no
    /// [defaults of sessions](SESSION_DEFAULT), because they may give privileges.
    pub options: BTreeMap<String, String>,
}

impl fmt::Debug for Role {
    /// Prints only the kinds of the verifiers.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Role { id, name, is_superuser, can_login, verifiers, member_of, grants, options } = self;
        f.debug_struct("Role")
            .field("id", id)
            .field("name", name)
            .field("is_superuser", is_superuser)
            .field("can_login", can_login)
            .field("verifiers", &verifiers.keys())
            .field("member_of", member_of)
            .field("grants", grants)
            .field("options", options)
            .finish()
    }
}

/// A kind of access that can be granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Permission {
    /// Create something inside the resource: a keyspace, a table, a role.
    Create = 0,
    /// Change the definition of the resource, or settings of the cluster.
    Alter = 1,
    /// Remove the resource.
    Drop = 2,
    /// Read data. CQL calls this permission SELECT.
    Read = 3,
    /// Change data. CQL calls this permission MODIFY.
    Write = 4,
    /// Grant and revoke permissions on the resource, or the membership of a role.
    Authorize = 5,
    /// Read the definition of roles or topics, or the state of the cluster.
    Describe = 6,
}

impl Permission {
    /// All permissions, in the order in which clients see them.
    pub const ALL: [Permission; 7] = [
        Permission::Create,
        Permission::Alter,
        Permission::Drop,
        Permission::Read,
        Permission::Write,
        Permission::Authorize,
        Permission::Describe,
    ];

    /// Returns the name of the permission in CQL, which all error messages use.
    pub fn name(self) -> &'static str {
        match self {
            Permission::Create => "CREATE",
            Permission::Alter => "ALTER",
            Permission::Drop => "DROP",
            Permission::Read => "SELECT",
            Permission::Write => "MODIFY",
            Permission::Authorize => "AUTHORIZE",
            Permission::Describe => "DESCRIBE",
        }
    }
}

/// A set of permissions, with one bit for each [`Permission`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Permissions(pub u8);

impl Permissions {
    /// Returns whether the set contains `permission`.
    pub fn contains(self, permission: Permission) -> bool {
        self.0 & 1 << permission as u8 != 0
    }

    /// Returns the permissions of this set in the order of [`Permission::ALL`].
    pub fn iter(self) -> impl Iterator<Item = Permission> {
        Permission::ALL.into_iter().filter(move |permission| self.contains(*permission))
    }

    /// Returns whether the set is empty.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the permissions that are in at least one of the sets.
    pub fn union(self, other: Permissions) -> Permissions {
        Permissions(self.0 | other.0)
    }

    /// Returns the permissions of this set that are not in `other`.
    pub fn without(self, other: Permissions) -> Permissions {
        Permissions(self.0 & !other.0)
    }
}

impl FromIterator<Permission> for Permissions {
    fn from_iter<I: IntoIterator<Item = Permission>>(permissions: I) -> Permissions {
        Permissions(permissions.into_iter().fold(0, |bits, permission| bits | 1 << permission as u8))
    }
}

/// Names something on which permissions can be granted. The text form ([`fmt::Display`], [`FromStr`]) is that of the
/// command `holdfast grant`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ResourceName {
    /// All keyspaces: `keyspaces`.
    Keyspaces,
    /// A keyspace with its tables: `keyspace:NAME`.
    Keyspace(String),
    /// All tables of a keyspace, but not the keyspace itself: `tables:KEYSPACE`.
    TablesOf(String),
    /// A table with its indexes: `table:KEYSPACE.NAME`.
    Table(String, String),
    /// All roles: `roles`.
    Roles,
    /// A role: `role:NAME`.
    Role(String),
    /// A znode of ZooKeeper with everything below it: `znodes:/PATH`.
    Znodes(String),
    /// Keys of etcd: `keys:KEY`, `keys:PREFIX*` or `keys:[FROM,TO)`. Several grants together can cover an interval
    /// ([`AccessRules::permissions`]).
    Keys(KeyInterval),
    /// Data of any other protocol, by the protocol's name and an interval of keys that the protocol defines:
    /// `data:PROTOCOL:` and an interval as for [`ResourceName::Keys`].
    Data(String, KeyInterval),
    /// The nodes, settings and metrics of the cluster: `cluster`.
    Cluster,
}

impl ResourceName {
    /// Returns the resource that contains this one. Permissions on it are also valid here.
    pub fn parent(&self) -> Option<ResourceName> {
        match self {
            ResourceName::Keyspace(_) => Some(ResourceName::Keyspaces),
            ResourceName::TablesOf(keyspace) => Some(ResourceName::Keyspace(keyspace.clone())),
            ResourceName::Table(keyspace, _) => Some(ResourceName::TablesOf(keyspace.clone())),
            ResourceName::Role(_) => Some(ResourceName::Roles),
            ResourceName::Znodes(path) => {
                let (parent, _) = path.rsplit_once('/').filter(|_| path != "/")?;
                Some(ResourceName::Znodes(if parent.is_empty() { "/" } else { parent }.to_owned()))
            }
            ResourceName::Keyspaces | ResourceName::Roles | ResourceName::Cluster => None,
            // An interval may be covered by several others, and be inside none of them.
            ResourceName::Keys(_) | ResourceName::Data(..) => None,
        }
    }

    /// Returns the interval of a resource that consists of keys, with the name of its protocol unless this is etcd.
    fn keys(&self) -> Option<(Option<&str>, &KeyInterval)> {
        match self {
            ResourceName::Keys(interval) => Some((None, interval)),
            ResourceName::Data(protocol, interval) => Some((Some(protocol), interval)),
            _ => None,
        }
    }

    /// Returns whether the resource consists of objects.
    pub fn is_objects(&self) -> bool {
        matches!(self, ResourceName::Data(protocol, _) if protocol == crate::OBJECTS)
    }

    /// Returns the permissions that make sense on this resource.
    pub fn applicable(&self) -> Permissions {
        use Permission::{Alter, Authorize, Create, Describe, Drop, Read, Write};
        match self {
            ResourceName::Keyspaces | ResourceName::Keyspace(_) | ResourceName::TablesOf(_) => {
                [Create, Alter, Drop, Read, Write, Authorize].into_iter().collect()
            }
            ResourceName::Table(..) => [Alter, Drop, Read, Write, Authorize].into_iter().collect(),
            ResourceName::Roles => [Create, Alter, Drop, Authorize, Describe].into_iter().collect(),
            ResourceName::Role(_) => [Alter, Drop, Authorize, Describe].into_iter().collect(),
            ResourceName::Znodes(_) | ResourceName::Keys(_) => [Read, Write].into_iter().collect(),
            ResourceName::Data(..) if self.is_objects() => {
                [Create, Alter, Drop, Read, Write, Authorize, Describe].into_iter().collect()
            }
            ResourceName::Data(..) => [Create, Alter, Drop, Read, Write, Describe].into_iter().collect(),
            ResourceName::Cluster => [Alter, Describe].into_iter().collect(),
        }
    }

    /// Returns the text with which CQL and all error messages name the resource, such as `<table k.t>`.
    pub fn description(&self) -> String {
        match self {
            ResourceName::Keyspaces => "<all keyspaces>".to_owned(),
            ResourceName::Keyspace(name) => format!("<keyspace {name}>"),
            ResourceName::TablesOf(keyspace) => format!("<all tables in {keyspace}>"),
            ResourceName::Table(keyspace, name) => format!("<table {keyspace}.{name}>"),
            ResourceName::Roles => "<all roles>".to_owned(),
            ResourceName::Role(name) => format!("<role {name}>"),
            ResourceName::Znodes(path) => format!("<znodes {path}>"),
            ResourceName::Keys(interval) => format!("<keys {interval}>"),
            ResourceName::Data(protocol, interval) => format!("<{protocol} {interval}>"),
            ResourceName::Cluster => "<cluster>".to_owned(),
        }
    }
}

impl fmt::Display for ResourceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ResourceName::Keyspaces => f.write_str("keyspaces"),
            ResourceName::Keyspace(name) => write!(f, "keyspace:{name}"),
            ResourceName::TablesOf(keyspace) => write!(f, "tables:{keyspace}"),
            ResourceName::Table(keyspace, name) => write!(f, "table:{keyspace}.{name}"),
            ResourceName::Roles => f.write_str("roles"),
            ResourceName::Role(name) => write!(f, "role:{name}"),
            ResourceName::Znodes(path) => write!(f, "znodes:{path}"),
            ResourceName::Keys(interval) => write!(f, "keys:{interval}"),
            ResourceName::Data(protocol, interval) => write!(f, "data:{protocol}:{interval}"),
            ResourceName::Cluster => f.write_str("cluster"),
        }
    }
}

impl FromStr for ResourceName {
    type Err = Error;

    fn from_str(text: &str) -> Result<ResourceName, Error> {
        let (kind, name) = text.split_once(':').unwrap_or((text, ""));
        let owned = name.to_owned();
        Ok(match (kind, name) {
            ("keyspaces", "") => ResourceName::Keyspaces,
            ("roles", "") => ResourceName::Roles,
            ("cluster", "") => ResourceName::Cluster,
            ("keyspace", name) if !name.is_empty() => ResourceName::Keyspace(owned),
            ("tables", name) if !name.is_empty() => ResourceName::TablesOf(owned),
            ("role", name) if !name.is_empty() => ResourceName::Role(owned),
            ("znodes", path) if is_znode_path(path) => ResourceName::Znodes(owned),
            ("keys", interval) => {
                ResourceName::Keys(KeyInterval::parse(interval).ok_or_else(|| unknown_resource(text))?)
            }
            ("data", rest) => {
                let (protocol, interval) = rest.split_once(':').unwrap_or_default();
                let interval = KeyInterval::parse(interval).filter(|_| !protocol.is_empty());
                ResourceName::Data(protocol.to_owned(), interval.ok_or_else(|| unknown_resource(text))?)
            }
            ("table", name) => match name.split_once('.') {
                Some((keyspace, table)) if !keyspace.is_empty() && !table.is_empty() => {
                    ResourceName::Table(keyspace.to_owned(), table.to_owned())
                }
                _ => return Err(unknown_resource(text)),
            },
            _ => return Err(unknown_resource(text)),
        })
    }
}

/// Returns whether a text is the path of a znode: `/`, or names that each follow a slash.
fn is_znode_path(path: &str) -> bool {
    path == "/" || (path.starts_with('/') && path[1..].split('/').all(|name| !name.is_empty()))
}

fn unknown_resource(text: &str) -> Error {
    Error::invalid(format!(
        "{text:?} is not a resource; resources are: keyspaces, keyspace:NAME, tables:KEYSPACE, \
         table:KEYSPACE.NAME, roles, role:NAME, znodes:/PATH, keys:KEY, keys:PREFIX*, keys:[FROM,TO), \
         cluster"
    ))
}

/// A change of the roles and their permissions.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessChange {
    /// Creates a role without memberships and permissions.
    CreateRole {
        /// Name of the role.
        name: String,
        /// See [`Role::is_superuser`].
        is_superuser: bool,
        /// See [`Role::can_login`].
        can_login: bool,
        /// See [`Role::verifiers`].
        verifiers: BTreeMap<String, String>,
    },
    /// Changes the properties of a role. `None` keeps a property.
    AlterRole {
        /// Name of the role.
        name: String,
        /// See [`Role::is_superuser`].
        is_superuser: Option<bool>,
        /// See [`Role::can_login`].
        can_login: Option<bool>,
        /// New verifiers. They replace all others of the same kinds. An empty text removes a verifier.
        verifiers: BTreeMap<String, String>,
    },
    /// Removes a role, its memberships, and all permissions on it.
    DropRole {
        /// Name of the role.
        name: String,
    },
    /// Makes a role a member of another one. Fails if one of them is already a member of the other, directly or not.
    GrantRole {
        /// Role whose permissions are granted.
        role: String,
        /// Role that gets them.
        member: String,
    },
    /// Ends the membership of a role. Fails if the role is not a member.
    RevokeRole {
        /// Role whose permissions were granted.
        role: String,
        /// Role that had them.
        member: String,
    },
    /// Grants permissions to a role.
    Grant {
        /// Role that gets the permissions.
        role: String,
        /// Resource on which they are granted. It must exist, unless it is a znode, a key or a system table.
        resource: ResourceName,
        /// The permissions. They must be applicable to the resource.
        permissions: Permissions,
    },
    /// Revokes permissions of a role.
    Revoke {
        /// Role that loses the permissions.
        role: String,
        /// Resource on which they were granted.
        resource: ResourceName,
        /// The permissions.
        permissions: Permissions,
    },
    /// Adds permissions to an entry of the access control list, or removes them.
    ChangeAcl {
        /// The entry.
        key: AclKey,
        /// The permissions.
        permissions: Permissions,
        /// `false` removes the permissions.
        is_added: bool,
    },
    /// Begins or ends the demand of a protocol for logins: see [`AccessRules::protocols_with_login`].
    RequireLogin {
        /// Name of the protocol, such as `etcd`.
        protocol: String,
        /// `true` if clients must log in.
        is_required: bool,
    },
    /// Sets or removes some [options](Role::options) of a role.
    SetOptions {
        /// Name of the role.
        name: String,
        /// The new value of each option. `None` removes it.
        options: BTreeMap<String, Option<String>>,
    },
}

impl fmt::Debug for AccessChange {
    /// Prints only the kinds of the verifiers.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AccessChange::CreateRole { name, is_superuser, can_login, verifiers } => f
                .debug_struct("CreateRole")
                .field("name", name)
                .field("is_superuser", is_superuser)
                .field("can_login", can_login)
                .field("verifiers", &verifiers.keys())
                .finish(),
            AccessChange::AlterRole { name, is_superuser, can_login, verifiers } => f
                .debug_struct("AlterRole")
                .field("name", name)
                .field("is_superuser", is_superuser)
                .field("can_login", can_login)
                .field("verifiers", &verifiers.keys())
                .finish(),
            AccessChange::SetOptions { name, options } => {
                write!(f, "SetOptions({name:?}: {:?})", options.keys())
            }
            AccessChange::DropRole { name } => write!(f, "DropRole({name:?})"),
            AccessChange::GrantRole { role, member } => write!(f, "GrantRole({role:?} to {member:?})"),
            AccessChange::RevokeRole { role, member } => write!(f, "RevokeRole({role:?} from {member:?})"),
            AccessChange::Grant { role, resource, permissions } => {
                write!(f, "Grant({permissions:?} on {resource} to {role:?})")
            }
            AccessChange::Revoke { role, resource, permissions } => {
                write!(f, "Revoke({permissions:?} on {resource} from {role:?})")
            }
            AccessChange::ChangeAcl { key, permissions, is_added } => {
                write!(f, "ChangeAcl({key:?}: {permissions:?}, {is_added})")
            }
            AccessChange::RequireLogin { protocol, is_required } => {
                write!(f, "RequireLogin({protocol:?}: {is_required})")
            }
        }
    }
}

/// All roles at one point in time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessRules {
    /// Roles by name.
    pub roles: BTreeMap<String, Arc<Role>>,
    /// Names of the protocols in which a client has demanded logins. While there is one, the clients of all protocols
    /// must log in.
    pub protocols_with_login: BTreeSet<String>,
    /// The permissions of each entry of the access control list.
    pub acl: BTreeMap<AclKey, Permissions>,
}

impl AccessRules {
    /// Returns a role, and all roles whose permissions it has as a member, directly or not. The first one is the role itself.
    pub fn with_memberships(&self, name: &str) -> Vec<&Arc<Role>> {
        self.follow_memberships(name, |role| !role.options.contains_key(NO_INHERIT))
    }

    /// Works like [`AccessRules::with_memberships`], and also follows the memberships of roles with [`NO_INHERIT`].
    pub fn with_all_memberships(&self, name: &str) -> Vec<&Arc<Role>> {
        self.follow_memberships(name, |_| true)
    }

    fn follow_memberships(&self, name: &str, is_followed: impl Fn(&Role) -> bool) -> Vec<&Arc<Role>> {
        let mut found: Vec<&Arc<Role>> = self.roles.get(name).into_iter().collect();
        let mut checked = 0;
        while let Some(role) = found.get(checked) {
            checked += 1;
            for parent in is_followed(role).then_some(&role.member_of).into_iter().flatten() {
                if let Some(parent) = self.roles.get(parent)
                    && !found.iter().any(|known| known.id == parent.id)
                {
                    found.push(parent);
                }
            }
        }
        found
    }

    /// Returns whether a role may do everything.
    pub fn is_superuser(&self, name: &str) -> bool {
        self.with_memberships(name).iter().any(|role| role.is_superuser)
    }

    /// Returns the permissions that a role has on a resource, by its own grants, those of the resources that contain
    /// it, and those of the roles of which it is a member. Superusers have all permissions that are applicable. On an
    /// interval of keys, the role has a permission if the grants of this permission together cover the interval.
    pub fn permissions(&self, name: &str, resource: &ResourceName) -> Permissions {
        let roles = self.with_memberships(name);
        if roles.iter().any(|role| role.is_superuser) {
            return resource.applicable();
        }
        if let Some((protocol, interval)) = resource.keys() {
            let has =
                |permission: &Permission| interval.is_covered_by(key_grants(&roles, protocol, *permission));
            return resource.applicable().iter().filter(has).collect();
        }
        let mut granted = Permissions::default();
        let mut next = Some(resource.clone());
        while let Some(resource) = next {
            for role in &roles {
                granted = granted.union(role.grants.get(&resource).copied().unwrap_or_default());
            }
            next = resource.parent();
        }
        granted
    }
}

/// Returns the intervals of a protocol's keys on which one of `roles` has a permission.
fn key_grants<'a>(
    roles: &[&'a Arc<Role>],
    protocol: Option<&str>,
    permission: Permission,
) -> BTreeSet<&'a KeyInterval> {
    let grants = roles
        .iter()
        .flat_map(|role| &role.grants)
        .filter(|(_, permissions)| permissions.contains(permission));
    let keys = grants.filter_map(|(resource, _)| resource.keys());
    keys.filter(|(owner, _)| *owner == protocol).map(|(_, interval)| interval).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn role(id: u64, member_of: &[&str], grants: &[(&str, &[Permission])]) -> Arc<Role> {
        let grants = grants.iter().map(|(resource, permissions)| {
            (resource.parse().unwrap(), permissions.iter().copied().collect())
        });
        Arc::new(Role {
            id: RoleId(id),
            name: format!("r{id}"),
            is_superuser: id == 9,
            can_login: true,
            verifiers: BTreeMap::new(),
            member_of: member_of.iter().map(|name| (*name).to_owned()).collect(),
            grants: grants.collect(),
            options: BTreeMap::new(),
        })
    }

    fn rules() -> AccessRules {
        let roles = [
            role(1, &["r2"], &[("table:k.t", &[Permission::Read])]),
            // A cycle cannot be stored, but must not lead to an endless loop.
            role(2, &["r3", "r1", "gone"], &[("keyspace:k", &[Permission::Write])]),
            role(3, &[], &[("keyspaces", &[Permission::Create]), ("znodes:/a", &[Permission::Read])]),
            role(4, &["r9"], &[]),
            role(9, &[], &[]),
        ];
        let roles = roles.into_iter().map(|role| (role.name.clone(), role)).collect();
        AccessRules { roles, ..AccessRules::default() }
    }

    #[test]
    fn a_grant_on_data_is_valid_only_for_its_protocol() {
        let holder =
            role(1, &[], &[("data:notes:a*", &[Permission::Read]), ("keys:b*", &[Permission::Read])]);
        let name = holder.name.clone();
        let rules = AccessRules { roles: [(name.clone(), holder)].into(), ..AccessRules::default() };
        for (text, is_allowed) in
            [("data:notes:ab", true), ("data:notes:b", false), ("data:other:ab", false), ("keys:ab", false)]
        {
            let resource: ResourceName = text.parse().unwrap();
            assert_eq!(resource.to_string(), text);
            assert_eq!(rules.permissions(&name, &resource).contains(Permission::Read), is_allowed, "{text}");
        }
        assert!(["data:notes", "data::a"].iter().all(|text| text.parse::<ResourceName>().is_err()));
    }

    #[test]
    fn resources_are_printed_and_parsed() {
        let texts = "keyspaces,keyspace:k,tables:k,table:k.t,roles,role:a b,znodes:/,znodes:/a/b,\
                     keys:a:*,cluster";
        for text in texts.split(',') {
            assert_eq!(text.parse::<ResourceName>().unwrap().to_string(), text);
        }
        for text in ["", "keyspace:", "table:k", "table:.t", "znodes:a", "znodes:/a/", "znodes:", "keys"] {
            assert!(text.parse::<ResourceName>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_role_has_the_permissions_of_its_roles_and_of_the_resources_above() {
        let rules = rules();
        let has = |name: &str, resource: &str, permission| {
            rules.permissions(name, &resource.parse().unwrap()).contains(permission)
        };
        for permission in [Permission::Read, Permission::Write, Permission::Create] {
            assert!(has("r1", "table:k.t", permission), "{permission:?}");
        }
        assert!(!has("r1", "table:k.u", Permission::Read), "a grant is valid for one table");
        assert!(!has("r3", "table:k.t", Permission::Read) && !has("nobody", "keyspaces", Permission::Create));
        assert!(has("r3", "znodes:/a/b/c", Permission::Read) && !has("r3", "znodes:/ab", Permission::Read));
        assert!(!has("r3", "znodes:/", Permission::Read));
    }

    /// As in etcd, no single grant has to contain the whole interval.
    #[test]
    fn an_interval_of_keys_can_be_covered_by_the_grants_of_several_roles() {
        let (read, write) = (Permission::Read, Permission::Write);
        let roles = [
            role(1, &["r2"], &[("keys:[a,c)", &[read, write]), ("keys:[f,g)", &[read])]),
            role(2, &["r3"], &[("keys:[e,f)", &[read]), ("table:k.t", &[write])]),
            role(3, &[], &[("keys:[b,e)", &[read])]),
        ];
        let roles = roles.into_iter().map(|role| (role.name.clone(), role));
        let rules = AccessRules { roles: roles.collect(), ..AccessRules::default() };
        for (resource, expected) in [
            ("keys:[a,g)", vec![read]),
            ("keys:b*", vec![read, write]),
            ("keys:[b,d)", vec![read]),
            ("keys:[a,h)", vec![]),
            ("keys:*", vec![]),
        ] {
            let granted = rules.permissions("r1", &resource.parse().unwrap());
            assert_eq!(granted.iter().collect::<Vec<_>>(), expected, "{resource}");
        }
        assert!(rules.permissions("r3", &"keys:a".parse().unwrap()).is_empty());
    }

    #[test]
    fn a_role_that_does_not_inherit_passes_on_only_its_own_permissions() {
        let options = [(NO_INHERIT.to_owned(), Some(String::new()))].into();
        let rules =
            rules().after(&AccessChange::SetOptions { name: "r2".to_owned(), options }, RoleId(0)).unwrap();
        let permissions = rules.permissions("r1", &"table:k.t".parse().unwrap());
        assert_eq!(permissions.iter().collect::<Vec<_>>(), [Permission::Read, Permission::Write]);
        assert_eq!((rules.with_memberships("r1").len(), rules.with_all_memberships("r1").len()), (2, 3));
    }

    #[test]
    fn members_of_a_superuser_may_do_everything() {
        let rules = rules();
        assert!(rules.is_superuser("r4") && !rules.is_superuser("r1"));
        assert_eq!(rules.permissions("r4", &ResourceName::Roles), ResourceName::Roles.applicable());
    }
}
