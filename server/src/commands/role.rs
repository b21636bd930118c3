//! Implements `holdfast role`, which manages roles and their members.

use std::collections::BTreeMap;

use clap::Subcommand;

use super::{
    common::{node_args::NodeArgs, node_client::NodeClient},
    user::{RoleArgs, list_roles},
};
use crate::{exit::ExitError, http_api::access::AccessRequest};

/// Commands of `holdfast role`.
#[derive(Debug, Subcommand)]
pub(crate) enum RoleCommand {
    /// Create a role with which nobody can log in. Its members get its permissions.
    Add(RoleArgs),
    /// List the roles, including the users.
    List(NodeArgs),
    /// Remove a role.
    Drop(RoleArgs),
    /// Make a user or role a member of a role.
    Grant(MembershipArgs),
    /// End the membership of a user or role.
    Revoke(MembershipArgs),
}

/// Arguments of commands that change the membership in a role.
#[derive(Debug, clap::Args)]
pub(crate) struct MembershipArgs {
    /// Role whose permissions the member has.
    role: String,
    /// User or role that is the member.
    member: String,
    #[command(flatten)]
    node_args: NodeArgs,
}

/// Runs a command of `holdfast role`.
pub(crate) fn role(command: &RoleCommand) -> Result<(), ExitError> {
    let (node_args, request) = match command {
        RoleCommand::List(options) => return list_roles(options, |_| true),
        RoleCommand::Add(options) => {
            let (name, verifiers) = (options.name.clone(), BTreeMap::new());
            let request = AccessRequest::CreateRole { name, superuser: false, login: false, verifiers };
            (&options.node_args, request)
        }
        RoleCommand::Drop(options) => {
            (&options.node_args, AccessRequest::DropRole { name: options.name.clone() })
        }
        RoleCommand::Grant(options) => {
            let (role, member) = (options.role.clone(), options.member.clone());
            (&options.node_args, AccessRequest::GrantRole { role, member })
        }
        RoleCommand::Revoke(options) => {
            let (role, member) = (options.role.clone(), options.member.clone());
            (&options.node_args, AccessRequest::RevokeRole { role, member })
        }
    };
    NodeClient::new(node_args)?.change_access(&request)
}
