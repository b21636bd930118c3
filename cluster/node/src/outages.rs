//! Measures for how long other nodes have been down, and finds those that count as failed.

use std::{collections::BTreeMap, time::Duration};

use api::Cluster;
use catalog::replace_after;
use core_types::NodeId;

/// The time at which this node has first found each other node down. A restart forgets it, which only delays the moves.
#[derive(Default)]
pub(crate) struct Outages(BTreeMap<NodeId, Duration>);

impl Outages {
    /// Records which nodes are down at `now`. Returns the [failed nodes](Cluster::failed_nodes).
    pub(crate) fn observe(&mut self, cluster: &Cluster, now: Duration) -> Vec<NodeId> {
        let down = cluster.remaining_nodes().map(|node| node.id).filter(|node| !cluster.is_live(*node));
        self.0 = down.map(|node| (node, self.0.get(&node).copied().unwrap_or(now))).collect();
        let Some(limit) = replace_after(&cluster.settings) else { return Vec::new() };
        self.0.iter().filter(|(_, since)| **since + limit <= now).map(|(node, _)| *node).collect()
    }
}

#[cfg(test)]
mod tests {
    use api::{LiveNode, NodeState};

    use super::*;

    #[test]
    fn a_node_has_failed_after_ten_minutes_without_a_return() {
        let (mut outages, mut cluster) =
            (Outages::default(), catalog::testing::cluster(&[NodeState::Active; 2]));
        cluster.local = NodeId(1);
        let mut failed_at =
            |cluster: &Cluster, seconds| outages.observe(cluster, Duration::from_secs(seconds));
        assert_eq!(failed_at(&cluster, 0), []);
        cluster.live_nodes.insert(NodeId(2), LiveNode { serves_clients: true, schema_version: 0 });
        assert_eq!(failed_at(&cluster, 500), []);
        cluster.live_nodes.clear();
        assert_eq!([501, 1100, 1101].map(|now| failed_at(&cluster, now)), [vec![], vec![], vec![NodeId(2)]]);
        cluster.settings.insert("replicas.replace_after_seconds".into(), "0".into());
        assert_eq!(failed_at(&cluster, 1102), []);
    }
}
