//! Defines what identifies a node to the other nodes.

use core_types::NodeId;

pub const FIRST_NODE: NodeId = NodeId(1);

/// Identity of a node. A node that loses its disk gets a new identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    /// Id of the cluster that the node belongs to (a UUID).
    pub cluster: u128,
    /// Id of the node in the cluster.
    pub node: NodeId,
    /// Id of the data directory (a UUID), chosen at random when the directory is first used.
    pub host_uuid: u128,
}
