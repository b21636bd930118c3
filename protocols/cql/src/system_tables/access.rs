//! Computes the rows of `system_auth`, which describes roles and their permissions.
//!
//! The column `salted_hash` of `roles` is always null, because no client needs the verifiers of passwords.

use std::sync::Arc;

use api::{AccessRules, Role};

use super::values::{VirtualRow, boolean, row, text, text_set};
use crate::{executor::resource_path, table_metadata::TableMetadata};

pub(super) fn rows(metadata: &TableMetadata, name: &str, access: &AccessRules) -> Vec<VirtualRow> {
    let roles = access.roles.values();
    match name {
        "roles" => {
            let role = |role: &Arc<Role>| {
                let values = [
                    ("role", text(&role.name)),
                    ("can_login", boolean(role.can_login)),
                    ("is_superuser", boolean(role.is_superuser)),
                    ("member_of", text_set(role.member_of.iter().cloned().collect())),
                ];
                row(metadata, values)
            };
            roles.map(role).collect()
        }
        "role_members" => roles
            .flat_map(|member| member.member_of.iter().map(|role| (role, &member.name)))
            .map(|(role, member)| row(metadata, [("role", text(role)), ("member", text(member))]))
            .collect(),
        "role_permissions" => roles
            .flat_map(|role| role.grants.iter().map(|(resource, granted)| (&role.name, resource, granted)))
            .map(|(role, resource, granted)| {
                let granted = granted.iter().map(|permission| permission.name().to_owned()).collect();
                let values = [
                    ("role", text(role)),
                    ("resource", text(&resource_path(resource))),
                    ("permissions", text_set(granted)),
                ];
                row(metadata, values)
            })
            .collect(),
        "resource_role_permissons_index" => roles
            .flat_map(|role| role.grants.keys().map(|resource| (resource_path(resource), &role.name)))
            .map(|(resource, role)| row(metadata, [("resource", text(&resource)), ("role", text(role))]))
            .collect(),
        "identity_to_role" => roles
            .filter_map(|role| Some((role.verifiers.get(credentials::CERTIFICATE)?, &role.name)))
            .map(|(identity, role)| row(metadata, [("identity", text(identity)), ("role", text(role))]))
            .collect(),
        // Holdfast does not restrict the datacenters and addresses of roles.
        _ => Vec::new(),
    }
}
