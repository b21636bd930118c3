//! Describes changes of schemas and roles in the audit log, without verifiers.

use api::{AccessChange, Permission, Permissions, SchemaChange};

/// Returns the description of a change. Returns `None` for changes that nodes make by themselves.
pub(super) fn describe(change: &SchemaChange) -> Option<String> {
    Some(match change {
        SchemaChange::CreateKeyspace { name, .. } => format!("CREATE KEYSPACE {name}"),
        SchemaChange::AlterKeyspace { name, .. } => format!("ALTER KEYSPACE {name}"),
        SchemaChange::DropKeyspace { name } => format!("DROP KEYSPACE {name}"),
        SchemaChange::CreateTable(table) => format!("CREATE TABLE {}.{}", table.keyspace, table.name),
        SchemaChange::AlterTable { keyspace, name, .. } => format!("ALTER TABLE {keyspace}.{name}"),
        SchemaChange::DropTable { keyspace, name } => format!("DROP TABLE {keyspace}.{name}"),
        SchemaChange::TruncateTable { keyspace, name } => format!("TRUNCATE TABLE {keyspace}.{name}"),
        SchemaChange::CreateType { keyspace, user_type } => {
            format!("CREATE TYPE {keyspace}.{}", user_type.name)
        }
        SchemaChange::AlterType { keyspace, before, .. } => format!("ALTER TYPE {keyspace}.{}", before.name),
        SchemaChange::DropType { keyspace, name } => format!("DROP TYPE {keyspace}.{name}"),
        SchemaChange::CreateIndex { keyspace, table, name, .. } => {
            format!("CREATE INDEX {name} ON {keyspace}.{table}")
        }
        SchemaChange::DropIndex { keyspace, name } => format!("DROP INDEX {keyspace}.{name}"),
        SchemaChange::SetIndexReady { .. } => return None,
        SchemaChange::ChangeAccess(change) => describe_access(change),
    })
}

fn describe_access(change: &AccessChange) -> String {
    match change {
        AccessChange::CreateRole { name, is_superuser, can_login, .. } => {
            format!("CREATE ROLE {name} WITH SUPERUSER = {is_superuser} AND LOGIN = {can_login}")
        }
        AccessChange::AlterRole { name, is_superuser: None, can_login: None, verifiers }
            if !verifiers.is_empty()
                && verifiers.keys().all(|kind| kind.starts_with(credentials::ENDED_SESSION)) =>
        {
            format!("logout of {name}")
        }
        AccessChange::AlterRole { name, is_superuser, can_login, verifiers } => {
            let superuser = is_superuser.map(|is_superuser| format!("SUPERUSER = {is_superuser}"));
            let login = can_login.map(|can_login| format!("LOGIN = {can_login}"));
            let verifiers = verifiers.keys().map(|kind| format!("new {kind}"));
            let changes: Vec<String> = superuser.into_iter().chain(login).chain(verifiers).collect();
            format!("ALTER ROLE {name} WITH {}", changes.join(" AND "))
        }
        AccessChange::SetOptions { name, options } => {
            let changes = options
                .iter()
                .map(|(option, value)| format!("{} {option}", if value.is_some() { "SET" } else { "RESET" }));
            format!("ALTER ROLE {name} {}", Vec::from_iter(changes).join(", "))
        }
        AccessChange::DropRole { name } => format!("DROP ROLE {name}"),
        AccessChange::GrantRole { role, member } => format!("GRANT {role} TO {member}"),
        AccessChange::RevokeRole { role, member } => format!("REVOKE {role} FROM {member}"),
        AccessChange::Grant { role, resource, permissions } => {
            format!("GRANT {} ON {resource} TO {role}", names(*permissions))
        }
        AccessChange::Revoke { role, resource, permissions } => {
            format!("REVOKE {} ON {resource} FROM {role}", names(*permissions))
        }
        AccessChange::ChangeAcl { key, permissions, is_added } => format!(
            "{} ACL {} {} ON {} FOR {} AT {}",
            if *is_added { "ADD" } else { "REMOVE" },
            if key.is_denied { "DENY" } else { "ALLOW" },
            names(*permissions),
            key.resource,
            key.role.as_deref().unwrap_or("*"),
            key.host.map_or("*".to_owned(), |host| host.to_string()),
        ),
        AccessChange::RequireLogin { protocol, is_required } => {
            format!("{} LOGIN FOR {protocol}", if *is_required { "REQUIRE" } else { "DO NOT REQUIRE" })
        }
    }
}

fn names(permissions: Permissions) -> String {
    permissions.iter().map(Permission::name).collect::<Vec<_>>().join(", ")
}
