//! Translates between Kafka's ACLs and the grants of roles. An ACL is one permission of one grant.

use api::{AccessRules, KeyInterval, Permission, Permissions, ResourceName};

use crate::{NAME, errors::KafkaError, messages::AclFilter};

/// The value that matches everything in a filter, for each of the numbers below.
const ANY: i8 = 1;
/// Types of resources, with the prefixes of their keys.
const RESOURCE_TYPES: [(i8, &str); 3] = [(2, "topic/"), (3, "group/"), (5, "transaction/")];
const CLUSTER: i8 = 4;
const CLUSTER_NAME: &str = "kafka-cluster";
/// Types of patterns. A filter with `MATCH` finds all ACLs that apply to a name.
const MATCH: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
/// Operations. Of those with the same permission, the first one is shown.
const OPERATIONS: [(i8, Permission); 8] = [
    (3, Permission::Read),
    (4, Permission::Write),
    (5, Permission::Create),
    (6, Permission::Drop),
    (7, Permission::Alter),
    (8, Permission::Describe),
    (10, Permission::Describe),
    (11, Permission::Alter),
];
const ALL: i8 = 2;
const IDEMPOTENT_WRITE: i8 = 12;
pub(crate) const ALLOW: i8 = 3;
/// Stands for all hosts, and for all resources of a type.
pub(crate) const WILDCARD: &str = "*";
const USER: &str = "User:";

/// The resources to which an ACL applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pattern {
    pub(crate) resource_type: i8,
    pub(crate) name: String,
    pub(crate) pattern_type: i8,
}

/// Permissions of a role.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Grant {
    pub(crate) pattern: Pattern,
    pub(crate) role: String,
    pub(crate) resource: ResourceName,
    pub(crate) permissions: Permissions,
}

impl Pattern {
    /// Returns the pattern of a resource. `None` unless it is the cluster, or one name or prefix of one type.
    fn of(resource: &ResourceName) -> Option<Pattern> {
        let keys = match resource {
            ResourceName::Cluster => {
                return Some(Pattern {
                    resource_type: CLUSTER,
                    name: CLUSTER_NAME.to_owned(),
                    pattern_type: LITERAL,
                });
            }
            ResourceName::Data(protocol, keys) if protocol == NAME => keys,
            _ => return None,
        };
        let start = str::from_utf8(&keys.start).ok()?;
        let (resource_type, name) = RESOURCE_TYPES
            .iter()
            .find_map(|(number, prefix)| Some((*number, start.strip_prefix(prefix)?)))?;
        let names: &[_] =
            if name.is_empty() { &[(WILDCARD, LITERAL)] } else { &[(name, LITERAL), (name, PREFIXED)] };
        let mut patterns = names.iter().map(|&(name, pattern_type)| Pattern {
            resource_type,
            name: name.to_owned(),
            pattern_type,
        });
        patterns.find(|pattern| pattern.resource().as_ref() == Some(resource))
    }

    fn resource(&self) -> Option<ResourceName> {
        if (self.resource_type, &*self.name, self.pattern_type) == (CLUSTER, CLUSTER_NAME, LITERAL) {
            return Some(ResourceName::Cluster);
        }
        let (_, prefix) = RESOURCE_TYPES.iter().find(|(number, _)| *number == self.resource_type)?;
        let key = format!("{prefix}{}", self.name);
        let keys = match (&*self.name, self.pattern_type) {
            (WILDCARD, LITERAL) => KeyInterval::prefix(prefix.as_bytes()),
            (name, LITERAL) if !name.is_empty() => KeyInterval::single(key.as_bytes()),
            (name, PREFIXED) if !name.is_empty() => KeyInterval::prefix(key.as_bytes()),
            _ => return None,
        };
        Some(ResourceName::Data(NAME.to_owned(), keys))
    }

    fn matches(&self, filter: &AclFilter) -> bool {
        let applies = |name: &str| {
            if self.pattern_type == PREFIXED { name.starts_with(&self.name) } else { self.name == WILDCARD }
        };
        [ANY, self.resource_type].contains(&filter.resource_type)
            && [ANY, MATCH, self.pattern_type].contains(&filter.pattern_type)
            && filter
                .resource_name
                .as_ref()
                .is_none_or(|name| *name == self.name || (filter.pattern_type == MATCH && applies(name)))
    }
}

/// Returns the permissions that an operation stands for on a resource.
fn permissions_of(operation: i8, resource: &ResourceName) -> Permissions {
    let is_meant =
        |permission: &Permission| operation == ALL || OPERATIONS.contains(&(operation, *permission));
    resource.applicable().iter().filter(is_meant).collect()
}

impl Grant {
    /// Returns the grant for a new ACL. It has no permissions if everybody may do the operation anyway.
    pub(crate) fn new(acl: AclFilter) -> Result<Grant, KafkaError> {
        if acl.permission_type != ALLOW || acl.host.as_deref() != Some(WILDCARD) {
            return Err(KafkaError::invalid("an ACL can only allow something, and only for all hosts"));
        }
        let role = acl
            .principal
            .as_deref()
            .and_then(|principal| principal.strip_prefix(USER))
            .filter(|role| *role != WILDCARD);
        let role = role.ok_or_else(|| {
            KafkaError::invalid("the principal must be User:NAME, for an existing user or role")
        })?;
        let pattern = Pattern {
            resource_type: acl.resource_type,
            name: acl.resource_name.unwrap_or_default(),
            pattern_type: acl.pattern_type,
        };
        let why = "an ACL needs the cluster, or the name or a prefix of topics, groups or transactional ids";
        let resource = pattern.resource().ok_or_else(|| KafkaError::invalid(why))?;
        let permissions = permissions_of(acl.operation, &resource);
        if permissions.is_empty() && (acl.operation, acl.resource_type) != (IDEMPOTENT_WRITE, CLUSTER) {
            let why = "this operation cannot be allowed on this resource; to allow creating all topics, name the topic *";
            return Err(KafkaError::invalid(why));
        }
        Ok(Grant { pattern, role: role.to_owned(), resource, permissions })
    }

    /// Returns the parts of all grants that match a filter, ordered by their patterns.
    pub(crate) fn find(access: &AccessRules, filter: &AclFilter) -> Vec<Grant> {
        if ![ANY, ALLOW].contains(&filter.permission_type)
            || filter.host.as_ref().is_some_and(|host| host != WILDCARD)
        {
            return Vec::new();
        }
        let roles = access.roles.values().filter(|role| {
            filter.principal.as_ref().is_none_or(|principal| principal.strip_prefix(USER) == Some(&role.name))
        });
        let grants = roles.flat_map(|role| role.grants.iter().map(move |grant| (role, grant)));
        let mut found: Vec<_> = grants
            .filter_map(|(role, (resource, granted))| {
                let pattern = Pattern::of(resource).filter(|pattern| pattern.matches(filter))?;
                let permissions = if filter.operation == ANY {
                    *granted
                } else {
                    permissions_of(filter.operation, resource)
                };
                let is_granted = !permissions.is_empty() && permissions.without(*granted).is_empty();
                is_granted.then(|| Grant {
                    pattern,
                    role: role.name.clone(),
                    resource: resource.clone(),
                    permissions,
                })
            })
            .collect();
        found.sort();
        found
    }

    pub(crate) fn principal(&self) -> String {
        format!("{USER}{}", self.role)
    }

    /// Returns the operation of each of the grant's ACLs.
    pub(crate) fn operations(&self) -> impl Iterator<Item = i8> {
        self.permissions
            .iter()
            .filter_map(|permission| Some(OPERATIONS.iter().find(|(_, known)| *known == permission)?.0))
    }
}
