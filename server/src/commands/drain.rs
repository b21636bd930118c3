//! Implements `holdfast drain`, which prepares a node for its stop.

use super::common::{node_args::NodeArgs, node_client::NodeClient};
use crate::{exit::ExitError, report::say};

/// Hands over the Raft leadership of a node and disconnects its clients.
pub(crate) fn drain(options: &NodeArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(options)?;
    client.post("/drain")?;
    say!(
        "the node at {} has no clients, and leads no Raft group that another node could lead; it can be stopped now",
        client.address()
    );
    Ok(())
}
