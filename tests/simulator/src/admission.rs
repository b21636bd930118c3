//! Adds the nodes of the hosts to the catalog and to its Raft group, in runs in which nodes come and go.

use std::sync::Arc;

use api::{Cluster, NodeState};
use core_types::NodeId;
use node::Members;

use crate::{
    run::Simulation,
    simulated_node::{CATALOG, SimulatedNode},
};

impl<N: SimulatedNode> Simulation<N> {
    /// Returns whether all nodes run, and know that all of them are the voters of the catalog's group.
    pub(crate) fn all_vote_in_catalog(&mut self) -> bool {
        let all = Members::of((1..=self.plan.nodes).map(NodeId));
        let knows = |node: &mut N| {
            let groups = node.standing().groups;
            groups.iter().any(|group| {
                group.group == CATALOG && group.members == all && group.outgoing_voters.is_empty()
            })
        };
        self.hosts.iter_mut().all(|host| host.node.as_mut().is_some_and(knows))
    }

    /// Asks a random node to make the nodes of all hosts the voters of the catalog's group. Returns its host, and the
    /// cluster as it knows it.
    pub(crate) fn maintain_catalog_members(&mut self) -> Option<(usize, Arc<Cluster>)> {
        let host = self.any_running_host().filter(|_| !self.points.is_registering)?;
        self.touch(host);
        let members = Members::of(self.hosts.iter().map(|host| NodeId(host.id)));
        let node = self.hosts[host].node.as_mut()?;
        if !node.standing().groups.iter().any(|group| group.group == CATALOG && group.members == members) {
            node.change(CATALOG, members);
        }
        let cluster = node.row_store()?.catalog.cluster();
        self.schedule_event_loop(host);
        Some((host, cluster))
    }

    /// Returns the next node that must join `cluster`, and the node that its host had before.
    pub(crate) fn next_admission(&self, cluster: &Cluster) -> Option<(NodeId, Option<NodeId>)> {
        let last = cluster.nodes.last()?.id.0;
        let joining =
            cluster.nodes.iter().find(|node| node.state == NodeState::Joining).map(|node| node.id.0);
        let id = joining.or((last + 1 < self.next_id).then_some(last + 1))?;
        Some((NodeId(id), self.predecessors.get(&id).copied().map(NodeId)))
    }
}
