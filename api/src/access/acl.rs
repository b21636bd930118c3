//! Entries of an access control list (ACL): permissions that a grant cannot express.
//!
//! An entry may deny, may hold only for one host, and may name all users or a user that does not exist yet. Entries exist for
//! the cluster and for [`ResourceName::Data`]. A denial wins over all grants, but does not restrict superusers.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{AccessRules, Permissions, ResourceName};

/// Says to whom and to what an entry of the ACL applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AclKey {
    /// The resource, which includes those within it.
    pub resource: ResourceName,
    /// Name of a role, which includes its members. `None` stands for all users.
    pub role: Option<String>,
    /// Address of the client. `None` stands for all addresses.
    pub host: Option<IpAddr>,
    /// `true` if the entry denies its permissions.
    pub is_denied: bool,
}

impl AclKey {
    /// Returns whether the entry allows something on all of `wanted`, or denies something on a part of it.
    fn concerns(&self, wanted: &ResourceName) -> bool {
        let (ResourceName::Data(own_protocol, own), ResourceName::Data(protocol, keys)) =
            (&self.resource, wanted)
        else {
            return self.resource == *wanted;
        };
        let is_before = |start: &Vec<u8>, end: &Option<Vec<u8>>| end.as_ref().is_none_or(|end| start < end);
        let overlaps = is_before(&own.start, &keys.end) && is_before(&keys.start, &own.end);
        own_protocol == protocol && overlaps && (self.is_denied || keys.is_covered_by([own]))
    }
}

impl AccessRules {
    /// Works like [`AccessRules::permissions`], and also applies the ACL for a client at `address`.
    pub fn permissions_at(&self, name: &str, address: IpAddr, resource: &ResourceName) -> Permissions {
        let granted = self.permissions(name, resource);
        granted
            .union(self.listed(name, address, resource, false))
            .without(self.denied_at(name, address, resource))
    }

    /// Returns the permissions that the ACL denies to a client at `address`.
    pub fn denied_at(&self, name: &str, address: IpAddr, resource: &ResourceName) -> Permissions {
        self.listed(name, address, resource, true)
    }

    fn listed(&self, name: &str, address: IpAddr, resource: &ResourceName, is_denied: bool) -> Permissions {
        if self.acl.is_empty() || self.is_superuser(name) {
            return Permissions::default();
        }
        let roles = self.with_memberships(name);
        let applies = |key: &AclKey| {
            key.is_denied == is_denied
                && key.host.is_none_or(|host| host.to_canonical() == address.to_canonical())
                && key
                    .role
                    .as_ref()
                    .is_none_or(|listed| listed == name || roles.iter().any(|role| role.name == *listed))
                && key.concerns(resource)
        };
        let entries = self.acl.iter().filter(|(key, _)| applies(key));
        entries.fold(Permissions::default(), |all, (_, permissions)| all.union(*permissions))
    }
}
