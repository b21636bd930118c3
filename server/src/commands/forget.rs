//! Implements `holdfast forget`, which removes a dead node.

use super::common::{node_args::NodeArgs, node_client::NodeClient};
use crate::{exit::ExitError, report::say};

/// Arguments of `holdfast forget`.
#[derive(Debug, clap::Args)]
pub(crate) struct ForgetArgs {
    /// Id of the node to remove, which must not be the node that executes the command. `holdfast nodes` lists the ids.
    node: u64,
    #[command(flatten)]
    node_args: NodeArgs,
    /// Remove the node even if rows or partitions of topics lose their last copy, or most copies. Writes may be lost.
    #[arg(long)]
    discard_rows: bool,
    /// Remove the node even if Raft groups lose their majority.
    ///
    /// Such a group, for example that of ZooKeeper, etcd or SQL, serves no client until `holdfast repair quorum-loss`.
    #[arg(long)]
    discard_groups: bool,
}

/// Removes a dead node from the cluster.
pub(crate) fn forget(options: &ForgetArgs) -> Result<(), ExitError> {
    let rows = if options.discard_rows { "/discard-rows" } else { "" };
    let groups = if options.discard_groups { "/discard-groups" } else { "" };
    NodeClient::new(&options.node_args)?.post(&format!("/nodes/{}/forget{rows}{groups}", options.node))?;
    say!("node {} was removed from the cluster", options.node);
    Ok(())
}
