//! Recognizes a second process of a node: somebody has copied the data directory of a node, and has started the copy
//! while the node is running.
//!
//! The second process must change nothing. If other nodes accepted its messages, the first process would have to stop,
//! and if they accepted its address, they could no longer reach the first process. So the other nodes reject its
//! connections and its join requests. They know that the first process is running if they are connected to it and have
//! heard from it recently.
//!
//! If the node is not running, its disk may still have been set back to an older state. Such a process does not get its
//! address into the catalog either.

use std::collections::BTreeMap;

use catalog::join::{self, NodeStart};
use core_types::{Error, NodeId};
use multi_raft::failure_detector::PeerStatus;
use runtime::sync::{Mutex, MutexGuard};

use crate::{context::NodeContext, identity::outdated_disk};

/// Numbers of the starts of this node and of those to which it is connected.
#[derive(Debug, Default)]
pub(crate) struct ConnectedStarts(Mutex<BTreeMap<NodeId, u64>>);

impl ConnectedStarts {
    pub(crate) fn insert(&self, node: NodeId, start: u64) {
        self.lock().insert(node, start);
    }

    pub(crate) fn remove(&self, node: NodeId) {
        self.lock().remove(&node);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, u64>> {
        self.0.lock()
    }
}

impl NodeContext {
    /// Checks that a process with the start number `start` is the only one of its node.
    ///
    /// # Errors
    /// `Invalid` if another process of the node is running.
    pub(crate) fn check_only_process(&self, node: NodeId, start: u64) -> Result<(), Error> {
        let connected = self.connected_starts.lock().get(&node).copied();
        if connected.is_none_or(|connected| connected == start) || !self.tables.is_alive(node) {
            return Ok(());
        }
        let cluster = self.published.cluster();
        let address = cluster.nodes.iter().find(|known| known.id == node).and_then(join::address_of);
        let place = address.map(|address| format!(" at {address}")).unwrap_or_default();
        Err(Error::invalid(format!(
            "node {node} is already running{place}, so a copy of its data directory cannot be used; a new node needs an \
             empty directory"
        )))
    }

    /// Checks that a process may change the address of its node. `peers` is the status of the other nodes.
    ///
    /// # Errors
    /// `Invalid` if another process of the node is running. `Corrupt` if the node's disk was set back.
    pub(crate) fn check_start(
        &self,
        node: NodeId,
        start: &NodeStart,
        peers: &[PeerStatus],
    ) -> Result<(), Error> {
        self.check_only_process(node, start.incarnation.number)?;
        let known = peers.iter().find(|peer| peer.node == node);
        if known.is_some_and(|known| known.is_outdated(start.incarnation, &start.nonces)) {
            let reason = format!("the cluster knows a later state of node {node}: the disk was set back");
            return Err(outdated_disk(&reason));
        }
        Ok(())
    }
}
