//! Sends clients to other nodes while this node is cut off from the majority.
//!
//! Such a node cannot tell which nodes are down, and learns of no new leaders or topics. It still answers, because a new
//! client may know no other address. But it lists all brokers with their last known partitions, and calls no topic
//! unknown. It also ends connections, because clients keep asking the node to which they are connected.

use std::time::Duration;

use api::{CATALOG_GROUP, Cluster};

/// Age below which a connection is not ended. Clients ask for metadata whenever they connect, so they could otherwise
/// never use the partitions that this node still leads.
pub(crate) const MIN_CONNECTION_AGE: Duration = Duration::from_secs(1);

/// Returns whether this node hears from no majority of the catalog's voters.
pub(crate) fn is_cut_off(cluster: &Cluster) -> bool {
    cluster.groups.iter().find(|group| group.id == CATALOG_GROUP).is_some_and(|catalog| {
        let voters = &catalog.placement.voters;
        2 * voters.iter().filter(|voter| cluster.is_live(**voter)).count() <= voters.len()
    })
}
