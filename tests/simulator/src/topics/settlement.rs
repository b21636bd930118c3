//! Checks the topic after all nodes were repaired: all batches get an answer, all moves end, and all replicas are equal.

use core_types::NodeId;

use super::PARTITIONS;
use crate::{
    coverage::CoveragePoint, disk_faults::DiskHealth, run::Simulation, simulated_node::SimulatedNode,
};

impl<N: SimulatedNode> Simulation<N> {
    /// Returns what has not happened yet, if there is anything. Reports a violation if a replica has wrong batches.
    pub(crate) fn unsettled_topic(&mut self) -> Option<String> {
        if let Some(client) = self.topics.producers.iter().position(|producer| producer.has_unacknowledged())
        {
            return Some(format!("batches of producer {client} are not acknowledged"));
        }
        let mut replicas =
            (0..self.hosts.len()).flat_map(|host| (0..PARTITIONS).map(move |index| (host, index)));
        replicas.find_map(|(host, index)| {
            let reason = self.unsettled_replica(host, index)?;
            Some(format!("partition {index} on node {}: {reason}", self.hosts[host].id))
        })
    }

    fn unsettled_replica(&mut self, host: usize, index: usize) -> Option<String> {
        let Some((node, topic)) = self.topic_on(host) else { return Some("the topic is unknown".to_owned()) };
        let (partition, id) = (&topic.partitions[index], NodeId(self.hosts[host].id));
        let mut replicas = partition.replicas.clone();
        replicas.sort_unstable();
        let leader = node.store().logs.leader(partition.group);
        let is_placed = leader
            .as_ref()
            .is_some_and(|leader| leader.node == partition.replicas[0] && leader.in_sync == replicas);
        if partition.is_moving() || !is_placed || self.hosts[host].health == DiskHealth::SetBack {
            return Some(format!("it is {partition:?}, with the leader {leader:?}"));
        }
        let found = match (node.stored_batches(partition.group), replicas.contains(&id)) {
            (Ok(found), true) => found,
            (Err(_), false) => return None,
            (found, _) => return Some(format!("the replicas are {replicas:?}, but the node has {found:?}")),
        };
        let (offsets, checker) = (found.offsets.clone(), &mut self.topics.checkers[index]);
        let reason = checker.check_offsets(&offsets, &checker.known_offsets()).err();
        if reason.is_some() {
            return reason;
        }
        match checker.check_replica(found) {
            Ok(is_purged) => self.probes.sometimes(CoveragePoint::TombstonePurged, is_purged),
            Err(violation) => self.violated(format!("partition {index} on node {id}: {violation}")),
        }
        None
    }
}
