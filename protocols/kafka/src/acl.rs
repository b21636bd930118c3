//! Translates between Kafka's ACLs and the permissions of the store. An ACL is one permission of one grant.
//!
//! What a grant cannot express is an entry of the store's access control list: `DENY`, a host, `User:*`, or an unknown user.

use api::{AccessChange, AccessRules, AclKey, KeyInterval, Permission, Permissions, ResourceName};

use crate::{
    errors::KafkaError,
    messages::AclFilter,
    target::{Area, Target},
};

/// The value that matches everything in a filter, for each of the numbers below.
const ANY: i8 = 1;
/// Types of resources, with the prefixes of their keys.
const RESOURCE_TYPES: [(i8, &str); 3] = [(2, "topic/"), (3, "group/"), (TRANSACTIONAL_ID, "transaction/")];
const CLUSTER: i8 = 4;
const CLUSTER_NAME: &str = "kafka-cluster";
/// Types of patterns. A filter with `MATCH` finds all ACLs that apply to a name.
const MATCH: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const TRANSACTIONAL_ID: i8 = 5;
/// Operations, each with its permission and with the area in which an ACL grants it.
const OPERATIONS: [(i8, Permission, Area); 8] = [
    (3, Permission::Read, Area::Whole),
    (4, Permission::Write, Area::Whole),
    (5, Permission::Create, Area::Whole),
    (6, Permission::Drop, Area::Whole),
    (7, Permission::Alter, Area::Admin),
    (8, Permission::Describe, Area::Admin),
    (10, Permission::Describe, Area::Configs),
    (11, Permission::Alter, Area::Configs),
];
/// The operations that exist for groups.
const GROUP_OPERATIONS: [i8; 5] = [3, 6, 8, 10, 11];
const ALL: i8 = 2;
const IDEMPOTENT_WRITE: i8 = 12;
const CLUSTER_ACTION: i8 = 9;
const DENY: i8 = 2;
const ALLOW: i8 = 3;
/// Stands for all hosts, and for all resources of a type.
const WILDCARD: &str = "*";
const USER: &str = "User:";

/// The resources to which an ACL applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pattern {
    pub(crate) resource_type: i8,
    pub(crate) name: String,
    pub(crate) pattern_type: i8,
}

/// Operations that a grant gives, or that an entry of the access control list gives or denies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Grant {
    pub(crate) pattern: Pattern,
    key: AclKey,
    area: Area,
    /// `true` for an entry of the access control list.
    is_listed: bool,
    /// The operation of each of the grant's ACLs.
    pub(crate) operations: Vec<i8>,
}

impl Pattern {
    /// Returns the pattern and the area of a resource. `None` unless it is the cluster, or one name or prefix of one type.
    fn of(resource: &ResourceName) -> Option<(Pattern, Area)> {
        if let Some(area) = Area::ALL.into_iter().find(|area| area.resource(None) == *resource) {
            return Some((
                Pattern { resource_type: CLUSTER, name: CLUSTER_NAME.to_owned(), pattern_type: LITERAL },
                area,
            ));
        }
        let ResourceName::Data(protocol, keys) = resource else { return None };
        let area = Area::ALL.into_iter().find(|area| area.protocol() == protocol)?;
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
        Some((patterns.find(|pattern| pattern.resource(area).as_ref() == Some(resource))?, area))
    }

    fn resource(&self, area: Area) -> Option<ResourceName> {
        if (self.resource_type, &*self.name, self.pattern_type) == (CLUSTER, CLUSTER_NAME, LITERAL) {
            return Some(area.resource(None));
        }
        let (_, prefix) = RESOURCE_TYPES.iter().find(|(number, _)| *number == self.resource_type)?;
        let key = format!("{prefix}{}", self.name);
        let keys = match (&*self.name, self.pattern_type) {
            (WILDCARD, LITERAL) => KeyInterval::prefix(prefix.as_bytes()),
            (name, LITERAL) if !name.is_empty() => KeyInterval::single(key.as_bytes()),
            (name, PREFIXED) if !name.is_empty() => KeyInterval::prefix(key.as_bytes()),
            _ => return None,
        };
        Some(ResourceName::Data(area.protocol().to_owned(), keys))
    }

    /// Returns the operations that exist for these resources, and that a permission in `area` can stand for.
    fn operations(&self, area: Area) -> impl Iterator<Item = (i8, Permission, Area)> {
        let excluded = match self.resource_type {
            CLUSTER => Some(Area::Whole),
            TRANSACTIONAL_ID => Some(Area::Configs),
            _ => None,
        };
        OPERATIONS
            .into_iter()
            .filter(move |(.., own)| Some(*own) != excluded && [Area::Whole, *own].contains(&area))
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

/// Returns a bit for each operation that a client may perform on a target, or else on the cluster. `permissions` returns
/// those of the client in an area.
pub(crate) fn operation_bits(target: Option<Target<'_>>, permissions: impl Fn(Area) -> Permissions) -> i32 {
    let (admin, configs) = (permissions(Area::Admin), permissions(Area::Configs));
    let applies =
        |operation: &i8| !matches!(target, Some(Target::Group(_))) || GROUP_OPERATIONS.contains(operation);
    let allowed = OPERATIONS.iter().filter(|(_, permission, area)| {
        if *area == Area::Configs { configs } else { admin }.contains(*permission)
    });
    let operations = allowed.map(|(operation, ..)| *operation).filter(applies);
    let of_cluster = [(true, IDEMPOTENT_WRITE), (admin.contains(Permission::Alter), CLUSTER_ACTION)];
    let of_cluster = of_cluster.into_iter().filter(|(is_allowed, _)| *is_allowed && target.is_none());
    operations
        .chain(of_cluster.map(|(_, operation)| operation))
        .fold(0, |bits, operation| bits | 1 << operation)
}

impl Grant {
    /// Returns the grants for a new ACL. There are none if everybody may do the operation anyway.
    pub(crate) fn of_acl(access: &AccessRules, acl: AclFilter) -> Result<Vec<Grant>, KafkaError> {
        if ![ALLOW, DENY].contains(&acl.permission_type) {
            return Err(KafkaError::invalid("an ACL must allow or deny"));
        }
        let host = acl.host.as_deref().filter(|host| *host != WILDCARD).map(str::parse).transpose();
        let host = host.map_err(|_| KafkaError::invalid("the host must be an IP address, or *"))?;
        let name = acl.principal.as_deref().and_then(|principal| principal.strip_prefix(USER));
        let name = name
            .filter(|name| !name.is_empty())
            .ok_or_else(|| KafkaError::invalid("the principal must be User:NAME or User:*"))?;
        let (role, is_denied) = ((name != WILDCARD).then(|| name.to_owned()), acl.permission_type == DENY);
        let pattern = Pattern {
            resource_type: acl.resource_type,
            name: acl.resource_name.unwrap_or_default(),
            pattern_type: acl.pattern_type,
        };
        let why = "an ACL needs the cluster, or the name or a prefix of topics, groups or transactional ids";
        let resource = pattern.resource(Area::Whole).ok_or_else(|| KafkaError::invalid(why))?;
        let key = AclKey { resource, role, host, is_denied };

        // `All` needs only one grant, except on the cluster: the store's own permissions on it allow much more.
        let is_whole = acl.operation == ALL && acl.resource_type != CLUSTER;
        let mut grants = Vec::new();
        for area in Area::ALL {
            let is_meant = |(operation, _, own): &(i8, Permission, Area)| {
                [ALL, *operation].contains(&acl.operation)
                    && area == if is_whole { Area::Whole } else { *own }
            };
            let operations = pattern.operations(area).filter(is_meant).map(|(operation, ..)| operation);
            grants.extend(Grant::new(access, &pattern, &key, area, operations.collect()));
        }
        if grants.is_empty()
            && (acl.operation, acl.resource_type, is_denied) != (IDEMPOTENT_WRITE, CLUSTER, false)
        {
            let why =
                "this operation has no meaning on this resource; for creating all topics, name the topic *";
            return Err(KafkaError::invalid(why));
        }
        Ok(grants)
    }

    /// Returns a grant in `area` for the user and the host of `key`. Returns `None` if there are no operations.
    fn new(
        access: &AccessRules,
        pattern: &Pattern,
        key: &AclKey,
        area: Area,
        operations: Vec<i8>,
    ) -> Option<Grant> {
        let key = AclKey { resource: pattern.resource(area)?, ..key.clone() };
        let is_known = key.role.as_ref().is_some_and(|role| access.roles.contains_key(role));
        let is_listed = key.is_denied || key.host.is_some() || !is_known || access.acl.contains_key(&key);
        (!operations.is_empty()).then(|| Grant { pattern: pattern.clone(), key, area, is_listed, operations })
    }

    /// Returns the parts of all grants that match a filter, ordered by their patterns.
    pub(crate) fn find(access: &AccessRules, filter: &AclFilter) -> Vec<Grant> {
        let grants = access.roles.values().flat_map(|role| {
            let key = |resource: &ResourceName| AclKey {
                resource: resource.clone(),
                role: Some(role.name.clone()),
                host: None,
                is_denied: false,
            };
            role.grants.iter().map(move |(resource, granted)| (key(resource), false, *granted))
        });
        let listed = access.acl.iter().map(|(key, listed)| (key.clone(), true, *listed));
        let matching = grants.chain(listed).filter_map(|(key, is_listed, granted)| {
            let (pattern, area) =
                Pattern::of(&key.resource).filter(|(pattern, _)| pattern.matches(filter))?;
            let is_granted = |(_, permission, _): &(i8, Permission, Area)| granted.contains(*permission);
            let is_all = pattern.operations(area).all(|operation| is_granted(&operation))
                && (area == Area::Whole || pattern.resource_type == CLUSTER);
            let is_wanted = |operation: &i8| {
                [ANY, *operation].contains(&filter.operation) || (filter.operation == ALL && is_all)
            };
            let operations = pattern.operations(area).filter(is_granted).map(|(operation, ..)| operation);
            let operations = operations.filter(is_wanted).collect();
            let grant = Grant { pattern, key, area, is_listed, operations };
            let matches = !grant.operations.is_empty()
                && [ANY, grant.permission_type()].contains(&filter.permission_type)
                && filter.host.as_ref().is_none_or(|host| {
                    *host == grant.host() || host.parse().is_ok_and(|host| Some(host) == grant.key.host)
                })
                && filter.principal.as_ref().is_none_or(|principal| *principal == grant.principal());
            matches.then_some(grant)
        });
        let mut found = Vec::from_iter(matching);
        found.sort();
        found
    }

    fn permissions(&self) -> Permissions {
        let own = OPERATIONS.iter().filter(|(operation, ..)| self.operations.contains(operation));
        own.map(|(_, permission, _)| *permission).collect()
    }

    /// Returns the grants that keep those ACLs which the removal of this grant would end, although it does not name them.
    pub(crate) fn remainders(&self, access: &AccessRules) -> Vec<Grant> {
        let ended = self.pattern.operations(self.area).filter(|(operation, permission, _)| {
            self.permissions().contains(*permission) && !self.operations.contains(operation)
        });
        let keep = |(operation, _, area)| Grant::new(access, &self.pattern, &self.key, area, vec![operation]);
        ended.filter_map(keep).collect()
    }

    /// Returns whether the grant is on a whole resource, and not on one of its further areas.
    pub(crate) fn is_whole(&self) -> bool {
        self.area == Area::Whole
    }

    /// Returns the change that adds or removes the grant.
    pub(crate) fn change(&self, is_added: bool) -> AccessChange {
        let (AclKey { resource, role, .. }, permissions) = (self.key.clone(), self.permissions());
        match role.filter(|_| !self.is_listed) {
            Some(role) if is_added => AccessChange::Grant { role, resource, permissions },
            Some(role) => AccessChange::Revoke { role, resource, permissions },
            None => AccessChange::ChangeAcl { key: self.key.clone(), permissions, is_added },
        }
    }

    pub(crate) fn principal(&self) -> String {
        format!("{USER}{}", self.key.role.as_deref().unwrap_or(WILDCARD))
    }

    pub(crate) fn host(&self) -> String {
        self.key.host.map_or(WILDCARD.to_owned(), |host| host.to_string())
    }

    pub(crate) fn permission_type(&self) -> i8 {
        if self.key.is_denied { DENY } else { ALLOW }
    }
}
