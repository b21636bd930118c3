//! Tracks the oldest unfinished logged batch of each live node.
//!
//! The parts of an unfinished batch will be written again. Until then, no node may purge a deletion that has died after
//! the batch was accepted, because it may hide these parts. Heartbeats tell the other nodes the time of the oldest
//! batch. Batches that are only some seconds old are not counted. Deletions are kept for longer in any case.

use std::collections::BTreeMap;

use core_types::{Hlc, NodeId};
use runtime::sync::{Mutex, MutexGuard};

/// The oldest unfinished batches of all live nodes.
#[derive(Default)]
pub struct UnfinishedBatches(Mutex<State>);

#[derive(Default)]
struct State {
    /// Time of the oldest batch of each node that has one, including this node.
    nodes: BTreeMap<NodeId, Hlc>,
    /// Time of the oldest batch that the current search on this node has found.
    found: Option<Hlc>,
}

impl UnfinishedBatches {
    /// Called when a search on this node has found an unfinished batch.
    pub(crate) fn on_found(&self, time: Hlc) {
        let mut state = self.lock();
        state.found = Some(state.found.map_or(time, |found| found.min(time)));
    }

    /// Called when a search on this node has ended.
    pub(crate) fn end_search(&self, local: NodeId) {
        let found = self.lock().found.take();
        self.set(local, found);
    }

    /// Sets the time of a node's oldest batch. It is `None` if the node has none, or if it is down.
    pub fn set(&self, node: NodeId, oldest: Option<Hlc>) {
        let mut state = self.lock();
        match oldest {
            Some(time) => _ = state.nodes.insert(node, time),
            None => _ = state.nodes.remove(&node),
        }
    }

    pub fn oldest_of(&self, node: NodeId) -> Option<Hlc> {
        self.lock().nodes.get(&node).copied()
    }

    /// Returns the time of the oldest batch of all nodes. A purge floor must not be later.
    pub fn oldest(&self) -> Option<Hlc> {
        self.lock().nodes.values().copied().min()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_batch_of_all_live_nodes_counts() {
        let (batches, local, other) = (UnfinishedBatches::default(), NodeId(1), NodeId(2));
        [70, 50, 60].into_iter().for_each(|time| batches.on_found(Hlc(time)));
        assert_eq!(batches.oldest(), None, "the search has not ended");
        batches.end_search(local);
        batches.set(other, Some(Hlc(40)));
        assert_eq!((batches.oldest_of(local), batches.oldest()), (Some(Hlc(50)), Some(Hlc(40))));
        batches.set(other, None);
        assert_eq!(batches.oldest(), Some(Hlc(50)));
        batches.end_search(local);
        assert_eq!(batches.oldest(), None);
    }
}
