//! Defines [`PeerTable`], which tells the threads that serve requests what the failure detector knows about the other
//! nodes.

use std::collections::BTreeMap;

use core_types::NodeId;
use runtime::sync::{RwLock, RwLockReadGuard};

/// Identifies an incarnation of a node: the number of its start, and the random number that was drawn at this start
/// (the nonce).
pub type IncarnationKey = (u64, u64);

/// Current start and liveness of another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerEntry {
    pub node: NodeId,
    /// The node's current incarnation.
    pub incarnation: IncarnationKey,
    /// `true` if the node has sent a frame recently and its disk responds.
    pub is_alive: bool,
    /// `true` if the node's hybrid clock is close enough to this node's for an exchange of rows.
    pub has_close_clock: bool,
}

/// Contains the current incarnation of every other node, and whether the node is alive. The event loop of the Raft
/// groups updates the table; any thread may read it.
#[derive(Debug, Default)]
pub struct PeerTable(RwLock<BTreeMap<NodeId, PeerEntry>>);

impl PeerTable {
    /// Returns whether a node is alive. Returns `false` for unknown nodes.
    pub fn is_alive(&self, node: NodeId) -> bool {
        self.read().get(&node).is_some_and(|peer| peer.is_alive)
    }

    /// Returns whether a node is alive, and has a clock that lets it exchange rows with this node.
    pub fn exchanges_rows(&self, node: NodeId) -> bool {
        self.read().get(&node).is_some_and(|peer| peer.is_alive && peer.has_close_clock)
    }

    /// Returns whether messages from this incarnation of a node are valid. They are not if the node has restarted
    /// since, if its disk was set back, or if the failure detector has not checked it yet.
    pub fn accepts(&self, node: NodeId, incarnation: IncarnationKey) -> bool {
        self.incarnation_of(node) == Some(incarnation)
    }

    /// Returns the current incarnation of a node, if it is known.
    pub(crate) fn incarnation_of(&self, node: NodeId) -> Option<IncarnationKey> {
        self.read().get(&node).map(|peer| peer.incarnation)
    }

    /// Replaces the entries of these nodes.
    pub fn update(&self, entries: impl Iterator<Item = PeerEntry>) {
        let mut peers = self.0.write();
        peers.extend(entries.map(|entry| (entry.node, entry)));
    }

    fn read(&self) -> RwLockReadGuard<'_, BTreeMap<NodeId, PeerEntry>> {
        self.0.read()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_current_incarnation_of_a_known_node_is_accepted() {
        let (peer_table, node) = (PeerTable::default(), NodeId(2));
        for (incarnation, is_alive) in [((1, 10), false), ((1, 10), true), ((2, 20), true), ((3, 30), false)]
        {
            peer_table.update(std::iter::once(PeerEntry {
                node,
                incarnation,
                is_alive,
                has_close_clock: true,
            }));
            assert_eq!(peer_table.is_alive(node), is_alive);
            assert!(peer_table.accepts(node, incarnation) && !peer_table.accepts(node, (incarnation.0, 7)));
        }
        assert!(!peer_table.is_alive(NodeId(3)) && !peer_table.accepts(NodeId(3), (3, 30)));
    }
}
