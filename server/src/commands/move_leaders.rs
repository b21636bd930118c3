//! Implements `holdfast move-leaders`.

use super::common::{node_args::NodeArgs, node_client::NodeClient};
use crate::{exit::ExitError, report::say};

/// Hands over the Raft leadership of a node to other nodes.
pub(crate) fn move_leaders(options: &NodeArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(options)?;
    client.post("/leaders/move")?;
    say!("the node at {} leads no Raft group that another node could lead", client.address());
    Ok(())
}
