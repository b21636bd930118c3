//! Sends clients to other nodes while this node is cut off from the majority.
//!
//! Such a node cannot tell which nodes are down, and learns of no new leaders or topics. It still answers, because a new
//! client may know no other address. But it lists all brokers with their last known partitions, and calls no topic
//! unknown. It also ends connections, because clients keep asking the node to which they are connected.

use std::time::Duration;

/// Age below which a connection is not ended. Clients ask for metadata whenever they connect, so they could otherwise
/// never use the partitions that this node still leads.
pub(crate) const MIN_CONNECTION_AGE: Duration = Duration::from_secs(1);
