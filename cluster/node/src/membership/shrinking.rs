//! Lets a program that runs all nodes of a cluster move their data to one node.

use api::future_of;
use catalog::{CatalogCommand, CommandProposer};
use core_types::{Error, NodeId};
use logs::LogsEvent;
use repair::range_removal::has_unfinished_batch;

use crate::{Node, event_loop::Event};

impl Node {
    /// Begins to move all data to this node, which then has the only copy. The other `running` nodes are
    /// decommissioned. All further nodes are removed at once, even if data is lost with them. May be repeated.
    ///
    /// # Errors
    /// `Invalid` if this node is not an active member. Other errors are temporary.
    pub async fn shrink_cluster(&self, running: Vec<NodeId>) -> Result<(), Error> {
        let command = CatalogCommand::ShrinkCluster { remaining: self.identity().node, running };
        future_of(|completion| self.node_core.catalog.propose_command(&command, completion)).await.map(drop)
    }

    /// Returns whether this node stores the record of an unfinished logged batch, however old. May wait for the disk.
    ///
    /// # Errors
    /// If the records cannot be read.
    pub fn has_unfinished_batch(&self) -> Result<bool, Error> {
        has_unfinished_batch(&self.shared().tables, 0)
    }

    /// Begins to write all changes to SSTs and batch files. Returns `true` if these already contain all changes.
    ///
    /// A replica starts with the members that these files name. If they named the former members, the replica would
    /// wait for an election. A node without a listener for other nodes never holds such an election.
    ///
    /// # Errors
    /// If the node has stopped.
    pub async fn flush(&self) -> Result<bool, Error> {
        let has_partitions =
            future_of(|done| self.shared().post(Event::Logs(LogsEvent::flush(done)))).await?;
        let tables = &self.shared().tables;
        let lsm = tables.store.lsm();
        lsm.request_flush(self.node_core.log.stats().next_lsn);
        tables.wake_maintenance();
        Ok(has_partitions && lsm.oldest_unflushed(|_| true).is_none())
    }
}
