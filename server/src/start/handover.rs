//! Sends the writes that only this node has to the cluster, after the node was removed from it. [`node::Handover`] reads
//! them, and says which ones are safe.

use std::time::Duration;

use core_types::NodeId;
use node::{Handover, HandoverPage, Node};

use super::peer_network::PeerNetwork;
use crate::exit::{ExitError, ExitReason};

/// Number of times that all nodes are asked to write a page, with [`RETRY_DELAY`] in between. Rows cannot be written
/// while their only owner is being replaced, which takes seconds in a small store.
const ATTEMPTS: u32 = 30;
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Hands over all recent writes, and returns the reason to stop. `removal` says who has reported the removal.
pub(crate) async fn hand_over(node: &Node, peer_network: &PeerNetwork, removal: ExitError) -> ExitError {
    tracing::warn!(
        "this node was removed from the cluster, and now sends its recent writes to the other nodes"
    );
    let (mut handover, mut written, mut unreadable) = (node.begin_handover(), 0, None);
    loop {
        // This may wait for the disk. The thread has nothing else to do, because the node has no clients any more.
        match handover.next_page() {
            Ok(Some(HandoverPage { requests, owners })) => {
                for request in requests {
                    match send(node, peer_network, &request, &owners).await {
                        Ok(partitions) => written += partitions,
                        Err(why) => return incomplete(&removal, &why),
                    }
                }
            }
            Ok(None) => break,
            Err(cause) => unreadable = Some(cause),
        }
        runtime::task::yield_now().await;
    }
    if let Some(cause) = unreadable {
        return incomplete(&removal, &cause.message);
    }
    let message = format!(
        "{}. Its recent writes were handed over, and have changed {written} partitions",
        removal.message
    );
    ExitError::new(removal.exit, message)
}

/// Sends a request to one node after the other, beginning with `owners`, until one has written it. Returns the number
/// of partitions that it has changed, or the last reason for a failure.
async fn send(
    node: &Node,
    peer_network: &PeerNetwork,
    request: &[u8],
    owners: &[NodeId],
) -> Result<u64, String> {
    let mut receivers: Vec<_> = peer_network.peer_addresses(node).into_iter().collect();
    receivers.sort_by_key(|(id, _)| !owners.contains(id));
    let mut why = "this node knows no other node".to_owned();
    for _ in 0..ATTEMPTS {
        for (_, address) in &receivers {
            let response = peer_network.request(*address, request).await;
            match response.and_then(|response| Handover::decode_response(&response)) {
                Ok(partitions) => return Ok(partitions),
                Err(reason) => why = reason,
            }
        }
        runtime::time::sleep(RETRY_DELAY).await;
    }
    Err(why)
}

/// Returns the error for a handover that has failed. Its exit code tells scripts not to delete the data directory.
fn incomplete(removal: &ExitError, why: &str) -> ExitError {
    let message = format!(
        "{}. But it may have writes that no other node has, and could not hand them over: {why}. Start it again to \
         repeat this",
        removal.message
    );
    ExitError::new(ExitReason::Unanswered, message)
}
