//! Plans statements about roles and permissions.
//!
//! A plan does not depend on the existing roles. They are looked up only when the plan is executed, after the client's
//! permissions were checked. So clients without permissions cannot find out which roles exist.

use std::collections::BTreeMap;

use api::{AccessChange, Permission, Permissions, ResourceName};
use credentials::MAX_PASSWORD_BYTES;

use super::{BindScope, StatementPlan};
use crate::{
    cql_error::CqlError,
    syntax::{AccessStatement, Granted, Password, ResourceExpr, RoleOption, Statement},
};

/// The plan of a statement that changes roles or permissions.
#[derive(Clone, Debug)]
pub(crate) struct AccessChangePlan {
    /// The change. Its password verifiers are empty, because the executor computes them from `password`.
    pub(crate) change: AccessChange,
    /// New password of the role.
    pub(crate) password: Option<Password>,
    /// True if the statement has `IF EXISTS` or `IF NOT EXISTS`.
    pub(crate) if_exists: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum AccessListPlan {
    /// `LIST ROLES`, with the role after `OF`. `is_recursive` is false for `NORECURSIVE`.
    Roles { of: Option<String>, is_recursive: bool },
    /// `LIST USERS`.
    Users,
    /// `LIST permission`, with the resource after `ON` and the role after `OF`. `permission` is `None` for `ALL`.
    Permissions {
        permission: Option<Permission>,
        resource: Option<ResourceName>,
        of: Option<String>,
        is_recursive: bool,
    },
}

/// The properties that a statement gives to a role. `None` means that the statement does not have the option.
#[derive(Default)]
struct RoleProperties {
    password: Option<Password>,
    can_login: Option<bool>,
    is_superuser: Option<bool>,
}

impl RoleProperties {
    fn read(options: &[RoleOption]) -> Result<RoleProperties, CqlError> {
        let mut read = RoleProperties::default();
        for option in options {
            match option {
                RoleOption::Password(password) if password.text().is_empty() => {
                    return Err(CqlError::invalid("The password is empty"));
                }
                RoleOption::Password(password) if password.text().len() > MAX_PASSWORD_BYTES => {
                    let message = format!("The password has more than {MAX_PASSWORD_BYTES} bytes");
                    return Err(CqlError::Invalid(message));
                }
                RoleOption::Password(password) => read.password = Some(password.clone()),
                RoleOption::Login(can_login) => read.can_login = Some(*can_login),
                RoleOption::Superuser(is_superuser) => read.is_superuser = Some(*is_superuser),
                RoleOption::AllDatacenters | RoleOption::AllCidrs => {}
            }
        }
        Ok(read)
    }
}

/// Plans a statement about roles and permissions, unless it changes them: see [`plan_change`].
pub(super) fn bind(statement: &AccessStatement, scope: &BindScope<'_>) -> Result<StatementPlan, CqlError> {
    let list_plan = match statement {
        AccessStatement::ListRoles { of, is_recursive } => {
            AccessListPlan::Roles { of: of.clone(), is_recursive: *is_recursive }
        }
        AccessStatement::ListUsers => AccessListPlan::Users,
        AccessStatement::ListPermissions { permissions, resource, of, is_recursive } => {
            let resource = resource.as_ref().map(|resource| resolve(resource, scope)).transpose()?;
            let permission = permissions.map(only_permission).transpose()?;
            let (of, is_recursive) = (of.clone(), *is_recursive);
            AccessListPlan::Permissions { permission, resource, of, is_recursive }
        }
        AccessStatement::CreateRole { .. }
        | AccessStatement::AlterRole { .. }
        | AccessStatement::DropRole { .. }
        | AccessStatement::Grant { .. }
        | AccessStatement::Revoke { .. } => return Ok(StatementPlan::ChangeAccess),
    };
    Ok(StatementPlan::ListAccess(list_plan))
}

/// Plans a change of roles or permissions.
///
/// # Errors
/// Fails if the statement violates a rule of CQL, or if the keyspace or table does not exist.
pub(crate) fn plan_change(
    statement: &Statement,
    scope: &BindScope<'_>,
) -> Result<AccessChangePlan, CqlError> {
    let Statement::Access(statement) = statement else { return Err(not_a_change()) };
    Ok(match statement {
        AccessStatement::CreateRole { name, if_not_exists, options } => {
            let RoleProperties { password, can_login, is_superuser } = RoleProperties::read(options)?;
            if name.is_empty() {
                return Err(CqlError::invalid("Role name can't be an empty string"));
            }
            let change = AccessChange::CreateRole {
                name: name.clone(),
                is_superuser: is_superuser.unwrap_or(false),
                can_login: can_login.unwrap_or(false),
                verifiers: BTreeMap::new(),
            };
            AccessChangePlan { change, password, if_exists: *if_not_exists }
        }
        AccessStatement::AlterRole { name, if_exists, options } => {
            let RoleProperties { password, can_login, is_superuser } = RoleProperties::read(options)?;
            if options.is_empty() {
                return Err(CqlError::invalid("ALTER [ROLE|USER] can't be empty"));
            }
            let verifiers = BTreeMap::new();
            let change = AccessChange::AlterRole { name: name.clone(), is_superuser, can_login, verifiers };
            AccessChangePlan { change, password, if_exists: *if_exists }
        }
        AccessStatement::DropRole { name, if_exists } => {
            let change = AccessChange::DropRole { name: name.clone() };
            AccessChangePlan { change, password: None, if_exists: *if_exists }
        }
        AccessStatement::Grant { granted, role } => unconditional(match granted {
            Granted::Role(name) => AccessChange::GrantRole { role: name.clone(), member: role.clone() },
            Granted::Permissions(permissions, resource) => {
                let (resource, permissions) = applicable(*permissions, resource, scope)?;
                AccessChange::Grant { role: role.clone(), resource, permissions }
            }
        }),
        AccessStatement::Revoke { granted, role } => unconditional(match granted {
            Granted::Role(name) => AccessChange::RevokeRole { role: name.clone(), member: role.clone() },
            Granted::Permissions(permissions, resource) => {
                let (resource, permissions) = applicable(*permissions, resource, scope)?;
                AccessChange::Revoke { role: role.clone(), resource, permissions }
            }
        }),
        AccessStatement::ListRoles { .. }
        | AccessStatement::ListUsers
        | AccessStatement::ListPermissions { .. } => return Err(not_a_change()),
    })
}

fn not_a_change() -> CqlError {
    CqlError::invalid("not a change of roles or permissions")
}

fn unconditional(change: AccessChange) -> AccessChangePlan {
    AccessChangePlan { change, password: None, if_exists: false }
}

fn only_permission(permissions: Permissions) -> Result<Permission, CqlError> {
    let mut permissions = permissions.iter();
    match (permissions.next(), permissions.next()) {
        (Some(permission), None) => Ok(permission),
        _ => Err(CqlError::unsupported("LIST with several permissions")),
    }
}

/// Returns the resource of a GRANT or REVOKE, and those of the statement's permissions that are applicable to it.
/// `permissions` is `None` for `ALL`.
fn applicable(
    permissions: Option<Permissions>,
    resource: &ResourceExpr,
    scope: &BindScope<'_>,
) -> Result<(ResourceName, Permissions), CqlError> {
    let resource = resolve(resource, scope)?;
    let is_named = |permission: &Permission| permissions.is_none_or(|named| named.contains(*permission));
    let applicable: Permissions = resource.applicable().iter().filter(is_named).collect();
    if applicable.is_empty() {
        let is_role = matches!(resource, ResourceName::Roles | ResourceName::Role(_));
        let kind = if is_role { "RoleResource" } else { "DataResource" };
        return Err(CqlError::Syntax(format!(
            "Resource type {kind} does not support any of the requested permissions"
        )));
    }
    let exists = match &resource {
        ResourceName::Keyspace(keyspace) | ResourceName::TablesOf(keyspace) => {
            scope.require_keyspace(keyspace).is_ok()
        }
        ResourceName::Table(keyspace, name) => {
            scope.schema.table(keyspace, name).is_some()
                || scope.virtual_tables.table(keyspace, name).is_some()
        }
        _ => true,
    };
    if exists {
        Ok((resource, applicable))
    } else {
        Err(CqlError::Invalid(format!("Resource {} doesn't exist", resource.description())))
    }
}

/// Returns the full name of a resource. The keyspace of a table can be that of the connection.
fn resolve(resource: &ResourceExpr, scope: &BindScope<'_>) -> Result<ResourceName, CqlError> {
    Ok(match resource {
        ResourceExpr::Keyspaces => ResourceName::Keyspaces,
        ResourceExpr::Keyspace(name) => ResourceName::Keyspace(name.clone()),
        ResourceExpr::TablesOf(keyspace) => ResourceName::TablesOf(keyspace.clone()),
        ResourceExpr::Table(table) => {
            let (keyspace, name) = scope.resolve(table)?;
            ResourceName::Table(keyspace.to_owned(), name.to_owned())
        }
        ResourceExpr::Roles => ResourceName::Roles,
        ResourceExpr::Role(name) => ResourceName::Role(name.clone()),
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use api::{Cluster, Keyspace, Ring, Schema, Table};
    use bytes::Bytes;
    use core_types::{KeyspaceId, NodeId, TableId};

    use super::*;
    use crate::{
        messages::{PendingRows, VirtualTables},
        planner,
        syntax::{Parsed, parse},
        table_metadata::{TableMetadata, TableMetadataCache},
    };

    /// Provides the keyspace `system`, which has no tables.
    struct SystemKeyspace;

    impl VirtualTables for SystemKeyspace {
        fn has_keyspace(&self, keyspace: &str) -> bool {
            keyspace == "system"
        }

        fn keyspaces(&self) -> Vec<Keyspace> {
            Vec::new()
        }

        fn table(&self, _: &str, _: &str) -> Option<Arc<TableMetadata>> {
            None
        }

        fn rows<'a>(&'a self, _: &'a TableMetadata, _: Option<&'a [Bytes]>) -> PendingRows<'a> {
            Box::pin(std::future::ready(Ok(Vec::new())))
        }
    }

    /// Returns a schema with the table `k.t`.
    fn schema() -> Schema {
        let table = Table {
            id: TableId(1),
            uuid: 1,
            keyspace: "k".to_owned(),
            name: "t".to_owned(),
            columns: Vec::new(),
            options: BTreeMap::new(),
            dropped_columns: Vec::new(),
            indexes: Vec::new(),
        };
        let keyspace = Keyspace {
            id: KeyspaceId(1),
            name: "k".to_owned(),
            replication: BTreeMap::new(),
            durable_writes: true,
            ring: Arc::new(Ring::of_one(NodeId(1), String::new())),
            tables: BTreeMap::from([("t".to_owned(), Arc::new(table))]),
            types: BTreeMap::new(),
        };
        Schema { keyspaces: BTreeMap::from([("k".to_owned(), Arc::new(keyspace))]), ..Schema::default() }
    }

    /// Calls `plan` with a statement of a connection that uses the keyspace `k`.
    fn with_scope<T>(
        statement: &str,
        plan: impl FnOnce(&Parsed, &BindScope<'_>) -> Result<T, CqlError>,
    ) -> Result<T, String> {
        let scope = BindScope {
            schema: &schema(),
            metadata_cache: &TableMetadataCache::default(),
            cluster: &Cluster::default(),
            virtual_tables: &SystemKeyspace,
            keyspace: Some("k"),
        };
        plan(&parse(statement).unwrap(), &scope).map_err(|error| error.to_string())
    }

    fn list_plan(statement: &str) -> Result<AccessListPlan, String> {
        match with_scope(statement, planner::bind)?.plan {
            StatementPlan::ListAccess(list_plan) => Ok(list_plan),
            other => panic!("{statement}: {other:?}"),
        }
    }

    fn change_plan(statement: &str) -> Result<AccessChangePlan, String> {
        with_scope(statement, |parsed, scope| plan_change(&parsed.statement, scope))
    }

    #[test]
    fn options_of_roles_have_cassandras_defaults() {
        let created = |is_superuser, can_login| AccessChange::CreateRole {
            name: "r".to_owned(),
            is_superuser,
            can_login,
            verifiers: BTreeMap::new(),
        };
        assert_eq!(change_plan("CREATE ROLE r").unwrap().change, created(false, false));
        assert_eq!(change_plan("CREATE USER r SUPERUSER").unwrap().change, created(true, true));
        let plan =
            change_plan("CREATE ROLE IF NOT EXISTS r WITH PASSWORD = 'it''s' AND LOGIN = true").unwrap();
        assert_eq!(plan.change, created(false, true));
        assert!(plan.if_exists);
        assert_eq!(plan.password.unwrap().text(), "it's");
        let altered = AccessChange::AlterRole {
            name: "r".to_owned(),
            is_superuser: None,
            can_login: Some(false),
            verifiers: BTreeMap::new(),
        };
        assert_eq!(change_plan("ALTER ROLE r WITH LOGIN = false").unwrap().change, altered);
    }

    #[test]
    fn only_applicable_permissions_are_granted() {
        use Permission::{Authorize, Create, Describe, Read};
        let cases: [(&str, &str, &[Permission]); 5] = [
            ("SELECT, CREATE ON t", "table:k.t", &[Read]),
            ("SELECT ON KEYSPACE system", "keyspace:system", &[Read]),
            ("CREATE PERMISSION, SELECT ON KEYSPACE k", "keyspace:k", &[Create, Read]),
            ("SELECT ON ALL TABLES IN KEYSPACE k", "tables:k", &[Read]),
            ("AUTHORIZE, DESCRIBE, SELECT ON ROLE \"A\"", "role:A", &[Authorize, Describe]),
        ];
        for (granted, resource, permissions) in cases {
            let (role, resource) = ("r".to_owned(), resource.parse().unwrap());
            let permissions = permissions.iter().copied().collect();
            let change = change_plan(&format!("GRANT {granted} TO r")).unwrap().change;
            assert_eq!(change, AccessChange::Grant { role, resource, permissions });
        }
        let AccessChange::Revoke { resource, permissions, .. } =
            change_plan("REVOKE ALL ON ALL ROLES FROM r").unwrap().change
        else {
            panic!()
        };
        assert_eq!(permissions, resource.applicable());
    }

    #[test]
    fn invalid_statements_have_cassandras_error_texts() {
        let cases = [
            ("CREATE ROLE ''", "Role name can't be an empty string"),
            ("CREATE ROLE r WITH PASSWORD = ''", "The password is empty"),
            ("ALTER USER r", "ALTER [ROLE|USER] can't be empty"),
            (
                "GRANT DESCRIBE ON t TO r",
                "Resource type DataResource does not support any of the requested permissions",
            ),
            ("GRANT ALL ON u TO r", "Resource <table k.u> doesn't exist"),
            ("REVOKE ALL ON KEYSPACE u FROM r", "Resource <keyspace u> doesn't exist"),
            ("GRANT SELECT ON system.t TO r", "Resource <table system.t> doesn't exist"),
        ];
        for (statement, message) in cases {
            assert_eq!(change_plan(statement).map(|plan| format!("{plan:?}")), Err(message.to_owned()));
        }
        let several = list_plan("LIST SELECT, MODIFY").map(|plan| format!("{plan:?}"));
        assert_eq!(several, Err("LIST with several permissions is not supported yet".to_owned()));
        let too_long = "x".repeat(MAX_PASSWORD_BYTES + 1);
        assert!(change_plan(&format!("ALTER ROLE r WITH PASSWORD = '{too_long}'")).is_err());
    }

    #[test]
    fn the_table_of_a_list_statement_is_in_the_keyspace_of_the_connection() {
        match list_plan("LIST SELECT ON u OF r NORECURSIVE") {
            Ok(AccessListPlan::Permissions { permission, resource, .. }) => {
                assert_eq!(permission, Some(Permission::Read));
                assert_eq!(resource, Some(ResourceName::Table("k".to_owned(), "u".to_owned())));
            }
            other => panic!("{other:?}"),
        }
    }
}
