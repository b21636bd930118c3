//! Implements `holdfast grant` and its opposite, `holdfast revoke`.

use super::common::{node_args::NodeArgs, node_client::NodeClient};
use crate::{
    exit::ExitError,
    http_api::access::{AccessRequest, GrantRequest},
};

/// Arguments of `holdfast grant` and `holdfast revoke`.
#[derive(Debug, clap::Args)]
pub(crate) struct GrantArgs {
    /// User or role.
    role: String,
    /// Permissions, separated by commas: create, alter, drop, select, modify, authorize, describe, or all.
    ///
    /// `read` and `write` are other names of select and modify.
    permissions: String,
    /// Resource: keyspaces, keyspace:NAME, tables:KEYSPACE, table:KEYSPACE.NAME, roles, role:NAME, znodes:/PATH,
    /// keys:KEY, keys:PREFIX*, or cluster.
    resource: String,
    #[command(flatten)]
    node_args: NodeArgs,
}

pub(crate) fn grant(options: &GrantArgs) -> Result<(), ExitError> {
    NodeClient::new(&options.node_args)?.change_access(&AccessRequest::Grant(grant_request(options)))
}

pub(crate) fn revoke(options: &GrantArgs) -> Result<(), ExitError> {
    NodeClient::new(&options.node_args)?.change_access(&AccessRequest::Revoke(grant_request(options)))
}

fn grant_request(options: &GrantArgs) -> GrantRequest {
    GrantRequest {
        role: options.role.clone(),
        resource: options.resource.clone(),
        permissions: options.permissions.split(',').map(|name| name.trim().to_owned()).collect(),
    }
}
