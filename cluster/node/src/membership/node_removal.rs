//! Decides which nodes can leave the cluster, and when they have left.
//!
//! A node that is alive is first decommissioned: its replicas and rows move to other nodes, one step at a time
//! ([`crate::membership::cluster_controller`], [`catalog::ring_change`]). When it has none any more, the leader of the
//! catalog removes it. A node that is dead or was only announced is removed at once, but only an operator can do this
//! to a dead node that stores tables or topics.
//!
//! A removed node can never return with its data. So a live node is removed only if no keyspace needs its rows, and if
//! the leaders of all Raft groups agree that it has no replica ([`confirmed_status`]).

use std::collections::BTreeSet;

use api::{Cluster, NodeState, Schema, future_of};
use catalog::{CatalogCommand, CurrentCatalog};
use core_types::{Error, NodeId};

use crate::{NodeStatus, context::NodeContext, event_loop::Event};

/// Returns the command that decommissions these nodes. Returns `None` if all are already being decommissioned, or were
/// removed.
pub(crate) fn decommission(
    current: &CurrentCatalog,
    ids: &[NodeId],
) -> Result<Option<CatalogCommand>, Error> {
    let mut active = Vec::new();
    for &id in BTreeSet::from_iter(ids) {
        match state_of(current.cluster(), id)? {
            NodeState::Decommissioning | NodeState::Removed => {}
            NodeState::Joining => {
                return Err(Error::invalid(format!("node {id} has not joined yet; forget it instead")));
            }
            NodeState::Active => active.push(id),
        }
    }
    match active[..] {
        [] => Ok(None),
        [id] => Ok(Some(CatalogCommand::SetNodeState { id, state: NodeState::Decommissioning })),
        _ => Ok(Some(CatalogCommand::DecommissionNodes(active))),
    }
}

/// Returns the command that removes a node. Returns `None` if the node was already removed.
pub(crate) fn forget(
    current: &CurrentCatalog,
    node_status: &NodeStatus,
    id: NodeId,
) -> Result<Option<CatalogCommand>, Error> {
    let cluster = current.cluster();
    let schema = current.schema();
    let state = state_of(cluster, id)?;
    if state == NodeState::Removed {
        return Ok(None);
    }
    let has_left = state == NodeState::Decommissioning && !may_have_data(cluster, schema, node_status, id);
    if is_alive(cluster, node_status, id) && !has_left {
        return Err(Error::invalid(format!(
            "node {id} is alive; decommission it first, and wait until that is done"
        )));
    }
    Ok(Some(CatalogCommand::SetNodeState { id, state: NodeState::Removed }))
}

/// Returns the next command on the way to the removal of a node. Returns `None` if the node was removed, or if its
/// data is still being moved.
///
/// Clients of etcd know nothing of tables, and may remove a node that will soon return, perhaps with the only copy of
/// some rows. So a dead node that stores tables or topics is only decommissioned. It is removed after it has returned, or when an
/// operator forgets it.
pub(crate) fn remove(
    current: &CurrentCatalog,
    node_status: &NodeStatus,
    id: NodeId,
) -> Result<Option<CatalogCommand>, Error> {
    let cluster = current.cluster();
    let schema = current.schema();
    if is_alive(cluster, node_status, id) || cluster.stores_data_on(schema, id) {
        decommission(current, &[id])
    } else {
        forget(current, node_status, id)
    }
}

/// Returns the command that removes a decommissioned node without data, if there is such a node and this node leads the
/// catalog. `node_status` is the latest status of this node.
pub(crate) async fn next_removal(context: &NodeContext, node_status: &NodeStatus) -> Option<CatalogCommand> {
    let find = |node_status: &NodeStatus| node_without_data(&context.published.current().ok()?, node_status);
    // Usually, there is no such node, and idle groups need not wake up.
    find(node_status)?;
    let id = find(&confirmed_status(context).await.ok()?)?;
    Some(CatalogCommand::SetNodeState { id, state: NodeState::Removed })
}

/// Returns the status of this node as soon as its replicas have all changes of members that were committed before this
/// call. Fails as busy if a group has no leader.
///
/// Another node may lead a group, and the replica of this node may lag behind. Such a replica does not know the members
/// that were added in the meantime.
pub(crate) async fn confirmed_status(context: &NodeContext) -> Result<NodeStatus, Error> {
    for replica in context.status().await?.groups {
        future_of(|completion| {
            context.post(Event::Barrier { group: replica.group, caller: None, completion })
        })
        .await?;
    }
    context.status().await
}

/// Returns a decommissioned node that has no data any more, if this node leads the catalog.
fn node_without_data(current: &CurrentCatalog, node_status: &NodeStatus) -> Option<NodeId> {
    let cluster = current.cluster();
    let schema = current.schema();
    let mut leaving = cluster.nodes.iter().filter(|node| node.state == NodeState::Decommissioning);
    let found = leaving.find(|node| !may_have_data(cluster, schema, node_status, node.id));
    found.filter(|_| node_status.leads_catalog()).map(|node| node.id)
}

/// Returns whether a node stores tables or topics, and whether a Raft group has a replica on the node or should have one. If this
/// node does not know the members of a group, the answer is `true`.
fn may_have_data(cluster: &Cluster, schema: &Schema, node_status: &NodeStatus, id: NodeId) -> bool {
    let has_replica = cluster.groups.iter().any(|group| {
        let is_wanted = group.placement.voters.contains(&id) || group.placement.learners.contains(&id);
        let replica = node_status.groups.iter().find(|replica| replica.group == group.id);
        is_wanted
            || replica.is_none_or(|replica| {
                let members = &replica.members;
                members.voters.is_empty()
                    || members.voters.contains(&id)
                    || members.learners.contains(&id)
                    || replica.outgoing_voters.contains(&id)
            })
    });
    has_replica || cluster.stores_data_on(schema, id)
}

/// Returns whether a node is alive. The local node always counts as alive.
pub(crate) fn is_alive(cluster: &Cluster, node_status: &NodeStatus, id: NodeId) -> bool {
    id == cluster.local || node_status.is_alive(id)
}

/// Returns the state of a node. An announced node counts as joining.
fn state_of(cluster: &Cluster, id: NodeId) -> Result<NodeState, Error> {
    let known = cluster.nodes.iter().find(|node| node.id == id).map(|node| node.state);
    let is_announced = cluster.announced_nodes.iter().any(|node| node.id == id);
    known
        .or(is_announced.then_some(NodeState::Joining))
        .ok_or_else(|| Error::not_found(format!("the cluster has never had a node {id}")))
}

#[cfg(test)]
mod tests {
    use api::{
        AnnouncedNode, GroupDescriptor,
        NodeState::{Active, Decommissioning, Joining, Removed},
        Placement, Ring,
    };
    use catalog::testing::{current, schema};
    use core_types::GroupId;

    use super::*;
    use crate::{Members, PeerStatus, ReplicaStatus};

    /// Returns a cluster of nodes with these states. The voters of its only group, the catalog, should be `wanted`.
    fn cluster(states: &[NodeState], wanted: &[u64]) -> Cluster {
        let voters = wanted.iter().copied().map(NodeId).collect();
        let group = GroupDescriptor {
            id: GroupId(0),
            name: String::new(),
            placement: Placement { voters, learners: vec![] },
            creator: None,
        };
        Cluster { local: NodeId(1), groups: vec![group], ..catalog::testing::cluster(states) }
    }

    /// Returns a schema with a table whose rows are on node 3.
    fn table_on_third_node() -> Schema {
        schema(Ring::of_one(NodeId(3), String::new()))
    }

    /// Returns the status of node 1, which leads the catalog. The actual voters of the catalog are `voters`.
    fn status(alive: &[u64], voters: &[u64]) -> NodeStatus {
        let peer =
            |id: u64| PeerStatus { node: NodeId(id), alive: alive.contains(&id), ..PeerStatus::default() };
        let group = ReplicaStatus {
            members: Members::of(voters.iter().copied().map(NodeId)),
            is_leader: true,
            ..ReplicaStatus::default()
        };
        NodeStatus { groups: vec![group], peers: (2..=3).map(peer).collect(), ..NodeStatus::default() }
    }

    fn set(id: u64, state: NodeState) -> Result<Option<CatalogCommand>, Error> {
        Ok(Some(CatalogCommand::SetNodeState { id: NodeId(id), state }))
    }

    #[test]
    fn live_members_cannot_be_forgotten() {
        let forget = |cluster: &Cluster, alive: &[u64], voters: &[u64], id| {
            forget(&current(cluster, &Schema::default()), &status(alive, voters), NodeId(id))
        };
        let decommission = |cluster: &Cluster, ids| decommission(&current(cluster, &Schema::default()), ids);
        let one = cluster(&[Active, Removed, Joining], &[1]);
        assert!(decommission(&one, &[NodeId(3)]).is_err());
        assert_eq!(decommission(&one, &[NodeId(2)]), Ok(None));
        assert_eq!(forget(&one, &[], &[1], 3), set(3, Removed), "it has never joined");
        assert!(forget(&one, &[], &[1], 4).is_err(), "an unknown node");
        let three = cluster(&[Active; 3], &[1, 2, 3]);
        assert_eq!(decommission(&three, &[NodeId(3)]), set(3, Decommissioning));
        assert!(forget(&three, &[2, 3], &[1, 2, 3], 3).is_err());
        assert_eq!(forget(&three, &[2], &[1, 2, 3], 3), set(3, Removed), "it is dead");
        let leaving = cluster(&[Active, Active, Decommissioning], &[1]);
        assert!(forget(&leaving, &[2, 3], &[1, 3], 3).is_err(), "it is still a voter");
        assert!(forget(&leaving, &[2, 3], &[], 3).is_err(), "the voters are unknown");
        assert_eq!(forget(&leaving, &[2, 3], &[1], 3), set(3, Removed));
    }

    #[test]
    fn a_node_is_removed_at_once_unless_it_is_alive_or_stores_tables() {
        let announced = AnnouncedNode { id: NodeId(4), address: ([0; 4].into(), 1), is_learner: false };
        let states = [Active, Active, Active];
        let cluster = Cluster { announced_nodes: vec![announced], ..cluster(&states, &[1, 2, 3]) };
        let status = status(&[2], &[1, 2, 3]);
        let removed = |id| remove(&current(&cluster, &Schema::default()), &status, NodeId(id));
        assert_eq!([removed(1), removed(2)], [set(1, Decommissioning), set(2, Decommissioning)]);
        assert_eq!([removed(3), removed(4)], [set(3, Removed), set(4, Removed)]);
        assert!(removed(5).is_err());
        // The node may return with the only copy of some rows.
        let with_table = remove(&current(&cluster, &table_on_third_node()), &status, NodeId(3));
        assert_eq!(with_table, set(3, Decommissioning));
    }

    #[test]
    fn the_leader_of_the_catalog_removes_a_decommissioned_node_without_data() {
        let mut cluster = cluster(&[Active, Active, Decommissioning], &[1]);
        cluster.groups[0].placement.learners = vec![NodeId(2)];
        let (schema, mut status) = (Schema::default(), status(&[2, 3], &[1]));
        assert_eq!(node_without_data(&current(&cluster, &schema), &status), Some(NodeId(3)));
        assert_eq!(node_without_data(&current(&cluster, &table_on_third_node()), &status), None);
        status.groups[0].members.learners = [NodeId(3)].into();
        assert_eq!(node_without_data(&current(&cluster, &schema), &status), None, "it still has a replica");
        status.groups[0] = ReplicaStatus { members: Members::of([NodeId(1)]), ..ReplicaStatus::default() };
        assert_eq!(
            node_without_data(&current(&cluster, &schema), &status),
            None,
            "another node leads the catalog"
        );
    }
}
