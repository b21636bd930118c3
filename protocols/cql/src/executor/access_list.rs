//! Executes LIST ROLES, LIST USERS and LIST PERMISSIONS.
//!
//! As in Cassandra, a client sees its own roles and their permissions, and needs the permission DESCRIBE for others. On
//! a node without logins, every client sees everything. An empty result has no rows and no columns.

use std::{collections::BTreeSet, sync::Arc};

use api::{AccessRules, Permission, Principal, ResourceName, Role, Store};

use crate::{
    cql_error::CqlError,
    messages::{ColumnSpec, ResultBody, ResultMetadata, ResultRows},
    planner::AccessListPlan,
    types::{
        CqlType, Native,
        composite::{join_map, put_value},
    },
};

/// Datacenters that a role may use. Holdfast does not restrict them.
const ALL_DATACENTERS: &str = "ALL";

/// Returns the result of a LIST statement.
///
/// # Errors
/// Fails if the client may not see the roles, or if the role after OF does not exist.
pub(super) fn result(
    store: &Store,
    plan: &AccessListPlan,
    principal: &Principal,
) -> Result<ResultBody, CqlError> {
    let schema = store.catalog.schema();
    let login = match principal {
        Principal::User(login) if store.authorizer.requires_login() => Some(login.name.as_str()),
        Principal::User(_) | Principal::Anonymous | Principal::Node => None,
    };
    let viewer = Viewer { access: &schema.access, login };
    match plan {
        AccessListPlan::Roles { of, is_recursive } => {
            Ok(role_rows(viewer.listed_roles(of.as_deref(), *is_recursive)?))
        }
        AccessListPlan::Users => Ok(user_rows(viewer.access, viewer.listed_roles(None, false)?)),
        AccessListPlan::Permissions { permission, resource, of, is_recursive } => {
            let roles = viewer.grantees(of.as_deref())?;
            Ok(permission_rows(&roles, *permission, resource.as_ref(), *is_recursive))
        }
    }
}

/// The client that executes a LIST statement.
struct Viewer<'a> {
    access: &'a AccessRules,
    /// Role of the client. `None` if the client may see everything.
    login: Option<&'a str>,
}

impl<'a> Viewer<'a> {
    /// Returns true if the client may see a role or, for [`ResourceName::Roles`], all roles.
    fn may_describe(&self, roles: &ResourceName) -> bool {
        self.login.is_none_or(|login| self.access.permissions(login, roles).contains(Permission::Describe))
    }

    /// Returns true if the client has the permissions of a role.
    fn has_role(&self, name: &str) -> bool {
        let own = self.login.map(|login| self.access.with_memberships(login));
        own.is_some_and(|own| own.iter().any(|role| role.name == name))
    }

    /// Returns a role with the roles of which it is a member.
    fn with_memberships(&self, name: &str, is_recursive: bool) -> Result<Vec<&'a Arc<Role>>, CqlError> {
        let Some(role) = self.access.roles.get(name) else {
            let role = ResourceName::Role(name.to_owned());
            return Err(CqlError::Invalid(format!("{} doesn't exist", role.description())));
        };
        if is_recursive {
            return Ok(self.access.with_memberships(name));
        }
        let direct = role.member_of.iter().filter_map(|name| self.access.roles.get(name));
        Ok(std::iter::once(role).chain(direct).collect())
    }

    /// Returns the roles that LIST ROLES shows, sorted by name. `of` is the role after OF.
    fn listed_roles(&self, of: Option<&str>, is_recursive: bool) -> Result<Vec<&'a Arc<Role>>, CqlError> {
        let sees_all = self.may_describe(&ResourceName::Roles);
        let mut roles = match of.or(self.login.filter(|_| !sees_all)) {
            None => self.access.roles.values().collect(),
            Some(name) if sees_all || self.has_role(name) => self.with_memberships(name, is_recursive)?,
            Some(name) => {
                let message = format!("You are not authorized to view roles granted to {name} ");
                return Err(CqlError::Unauthorized(message));
            }
        };
        roles.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(roles)
    }

    /// Returns the roles whose permissions LIST PERMISSIONS shows. `of` is the role after OF.
    fn grantees(&self, of: Option<&str>) -> Result<Vec<&'a Arc<Role>>, CqlError> {
        let resource = of.map_or(ResourceName::Roles, |name| ResourceName::Role(name.to_owned()));
        if !self.may_describe(&resource) && !of.is_some_and(|name| self.has_role(name)) {
            let whose = of.unwrap_or("everyone");
            let message = format!("You are not authorized to view {whose}'s permissions");
            return Err(CqlError::Unauthorized(message));
        }
        match of {
            Some(name) => self.with_memberships(name, true),
            None => Ok(self.access.roles.values().collect()),
        }
    }
}

fn role_rows(roles: Vec<&Arc<Role>>) -> ResultBody {
    let text = || CqlType::Native(Native::Text);
    let boolean = || CqlType::Native(Native::Boolean);
    let options = CqlType::Map(Box::new(text()), Box::new(text()));
    let columns = [
        ("role", text()),
        ("super", boolean()),
        ("login", boolean()),
        ("options", options),
        ("datacenters", text()),
    ];
    // Only other implementations of Cassandra's role manager have options.
    let no_options = join_map::<&str, &str>(&[]);
    let row = |role: &Arc<Role>| {
        [
            role.name.clone().into_bytes(),
            vec![u8::from(role.is_superuser)],
            vec![u8::from(role.can_login)],
            no_options.clone(),
            ALL_DATACENTERS.into(),
        ]
    };
    rows("roles", columns, roles.into_iter().map(row))
}

fn user_rows(access: &AccessRules, roles: Vec<&Arc<Role>>) -> ResultBody {
    let columns = [
        ("name", CqlType::Native(Native::Text)),
        ("super", CqlType::Native(Native::Boolean)),
        ("datacenters", CqlType::Native(Native::Text)),
    ];
    let row = |role: &Arc<Role>| {
        let is_superuser = access.is_superuser(&role.name);
        [role.name.clone().into_bytes(), vec![u8::from(is_superuser)], ALL_DATACENTERS.into()]
    };
    rows("users", columns, roles.into_iter().filter(|role| role.can_login).map(row))
}

/// Returns the permissions of `roles`, sorted by role, resource and permission. If `is_recursive` is true, the result
/// includes the permissions on the resources that contain `resource`.
fn permission_rows(
    roles: &[&Arc<Role>],
    permission: Option<Permission>,
    resource: Option<&ResourceName>,
    is_recursive: bool,
) -> ResultBody {
    let mut resources = BTreeSet::new();
    let mut next = resource.cloned();
    while let Some(resource) = next {
        next = resource.parent().filter(|_| is_recursive);
        resources.insert(resource);
    }
    let mut found = Vec::new();
    for &role in roles {
        for (granted, permissions) in &role.grants {
            if resource.is_some() && !resources.contains(granted) {
                continue;
            }
            let listed = permissions.iter().filter(|listed| permission.is_none_or(|only| only == *listed));
            let name = role.name.as_str();
            found.extend(listed.map(|listed| (name, resource_path(granted), listed, granted)));
        }
    }
    found.sort_unstable();
    let columns = ["role", "username", "resource", "permission"];
    let columns = columns.map(|name| (name, CqlType::Native(Native::Text)));
    let row = |(role, _, permission, resource): (&str, String, Permission, &ResourceName)| {
        [role.into(), role.into(), resource.description().into_bytes(), permission.name().into()]
    };
    rows("permissions", columns, found.into_iter().map(row))
}

/// Encodes the rows of a result. `table` is the name of the table to which the columns belong in Cassandra.
fn rows<const N: usize>(
    table: &str,
    columns: [(&str, CqlType); N],
    rows: impl Iterator<Item = [Vec<u8>; N]>,
) -> ResultBody {
    let (mut count, mut cells) = (0, Vec::new());
    for row in rows {
        count += 1;
        row.iter().for_each(|value| put_value(&mut cells, Some(value)));
    }
    if count == 0 {
        return ResultBody::Void;
    }
    let columns = columns.into_iter().map(|(name, ty)| ColumnSpec { name: name.into(), ty }).collect();
    let metadata = ResultMetadata { keyspace: "system_auth".into(), table: table.into(), columns };
    ResultBody::Rows(ResultRows { metadata: Arc::new(metadata), count, cells, paging_state: None })
}

/// Returns the path by which Cassandra's tables and tools identify a resource, such as `data/keyspace/table`. Resources
/// that Cassandra does not have follow the same pattern.
pub(crate) fn resource_path(resource: &ResourceName) -> String {
    match resource {
        ResourceName::Keyspaces => "data".to_owned(),
        ResourceName::Keyspace(name) => format!("data/{name}"),
        ResourceName::TablesOf(keyspace) => format!("data/{keyspace}/*"),
        ResourceName::Table(keyspace, name) => format!("data/{keyspace}/{name}"),
        ResourceName::Roles => "roles".to_owned(),
        ResourceName::Role(name) => format!("roles/{name}"),
        ResourceName::Znodes(path) => format!("znodes{path}"),
        ResourceName::Keys(interval) => format!("keys/{interval}"),
        ResourceName::Data(protocol, interval) => format!("{protocol}/{interval}"),
        ResourceName::Cluster => "cluster".to_owned(),
    }
}
