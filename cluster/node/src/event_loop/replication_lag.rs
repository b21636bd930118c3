//! Measures how far the other nodes are behind in the Raft groups that this node leads.

use std::collections::BTreeMap;

use core_types::{Error, NodeId};
use logs::LogsEvent;

use crate::{Node, event_loop::Event};

impl Node {
    /// Returns the number of committed entries that each node has not confirmed, in all groups that this node leads.
    ///
    /// # Errors
    /// If the node has stopped.
    pub async fn replication_lag(&self) -> Result<BTreeMap<NodeId, u64>, Error> {
        let context = &self.node_core.context;
        let status = api::future_of(|completion| context.post(Event::GetStatus { completion }));
        let partitions = api::future_of(|done| context.post(Event::Logs(LogsEvent::list_leaders(done))));
        let status = status.await?;
        let partitions = partitions.await?;
        let mut lag = BTreeMap::new();
        for replica in status.groups.iter().chain(&status.ranges).chain(&partitions) {
            for (node, index) in &replica.match_indexes {
                *lag.entry(*node).or_default() += replica.commit_index.saturating_sub(*index);
            }
        }
        Ok(lag)
    }
}
