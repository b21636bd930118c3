//! Tests changes of the cluster's nodes that client protocols request.

use std::pin::pin;

use api::{CATALOG_GROUP, MembershipChange, NodeDescriptor, NodeState};
use catalog::{CatalogCommand, CommandProposer, join::NODE_LISTENER};

use super::{table_setup::DETECTION_TICKS, *};
use crate::membership::node_removal::next_removal;

impl Cluster {
    /// Requests a change from the node `id`. Returns the cluster as this node knows it afterwards.
    fn change_membership(&mut self, id: u64, change: MembershipChange) -> Arc<api::Cluster> {
        let store = self.node(id).store().clone();
        let permit = permit(&store, Action::Alter, Resource::Cluster);
        let changed = future_of(|done| store.catalog.change_membership(permit, change, done));
        self.run_ticks(10);
        changed.result_now().unwrap()
    }

    fn change_catalog(&mut self, command: &CatalogCommand) {
        let applied = future_of(|done| self.node(1).node_core.catalog.propose_command(command, done));
        self.run_ticks(5);
        applied.result_now().unwrap();
    }

    /// Changes the members of a group through the node `id`.
    fn set_members(&mut self, id: u64, group: GroupId, voters: &[u64], learners: &[u64]) {
        let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
        let members = Members { voters: nodes(voters), learners: nodes(learners) };
        let changed = self.node(id).change_members(group, members);
        self.run_ticks(20);
        changed.result_now().unwrap();
    }

    /// Returns the command with which the node `id` removes a decommissioned node.
    fn next_removal(&mut self, id: u64) -> Option<CatalogCommand> {
        let (context, status) = (self.node(id).shared().clone(), self.node(id).status());
        let mut removal = pin!(next_removal(&context, &status));
        for _ in 0..100 {
            if let Poll::Ready(command) = removal.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                return command;
            }
            self.run_ticks(1);
        }
        panic!("the node has not decided");
    }
}

/// Two new nodes use the announced address at the same time, for example because one of them was started by mistake.
#[test]
fn only_one_node_gets_a_reserved_id() {
    for seed in 0..5 {
        let mut cluster = Cluster::registered(seed, 3, tiny());
        let address = ([127, 0, 0, 1].into(), 7071);
        let known = cluster.change_membership(3, MembershipChange::Announce { address, is_learner: false });
        assert_eq!(known.announced_nodes[0].id, NodeId(4));
        cluster.lose(20);
        for (through, host_uuid) in [(2, 10), (3, 11), (3, 10), (2, 11)] {
            let addresses = [(NODE_LISTENER.to_owned(), address)].into();
            let node = NodeDescriptor { host_uuid, addresses, ..known.nodes[0].clone() };
            let (done, _answer) = completion();
            let command = CatalogCommand::JoinNode { node, replaces: None };
            cluster.node(through).node_core.catalog.propose_command(&command, done);
            cluster.run_ticks(1);
        }
        cluster.crash(2);
        cluster.start(2);
        cluster.run_ticks(60);
        cluster.lose(0);
        cluster.run_ticks(60);
        let clusters = [1, 2, 3].map(|id| cluster.node(id).store().catalog.cluster());
        for known in clusters {
            let joined = known.nodes.iter().filter(|node| node.host_uuid >= 10);
            let ids: Vec<u64> = joined.map(|node| node.id.0).collect();
            assert_eq!((ids, known.announced_nodes.len()), (vec![4, 5], 0), "seed {seed}");
        }
    }
}

#[test]
fn changes_of_a_running_node_differ_from_those_of_a_dead_one() {
    let mut cluster = Cluster::registered(1, 3, tiny());
    cluster.crash(2);
    cluster.run_ticks(DETECTION_TICKS);
    for (id, is_running, state) in [(2, false, NodeState::Removed), (3, true, NodeState::Decommissioning)] {
        let (node, address) = (NodeId(id), ([127, 0, 0, 1].into(), 7071));
        let known = cluster.change_membership(1, MembershipChange::SetAddress { node, address });
        assert_eq!(known.nodes[id as usize - 1].addresses.is_empty(), is_running);
        let known = cluster.change_membership(1, MembershipChange::Remove(node));
        assert_eq!(known.nodes[id as usize - 1].state, state);
    }
}

/// Node 1 leads the catalog, and node 2 the test state machine. Node 2 adds a replica on node 3 while node 1 is cut
/// off.
#[test]
fn a_decommissioned_node_is_removed_only_if_the_leaders_of_all_groups_agree() {
    let mut cluster = Cluster::registered(1, 3, tiny());
    for id in [CATALOG_GROUP, TALLY_GROUP] {
        cluster.change_catalog(&CatalogCommand::DefineGroup { id, name: "g".to_owned(), creator: None });
    }
    let set_state = |state| CatalogCommand::SetNodeState { id: NodeId(3), state };
    cluster.change_catalog(&set_state(NodeState::Decommissioning));
    assert_eq!(cluster.next_removal(1), None, "it has replicas");
    cluster.set_members(1, CATALOG_GROUP, &[1], &[2]);
    cluster.set_members(1, TALLY_GROUP, &[1, 2], &[]);
    let moved = cluster.node(1).transfer_leadership(TALLY_GROUP, NodeId(2));
    cluster.run_ticks(40);
    moved.result_now().unwrap();
    cluster.set_members(2, TALLY_GROUP, &[2], &[1]);
    assert_eq!(cluster.next_removal(1), Some(set_state(NodeState::Removed)));
    assert_eq!(cluster.next_removal(2), None, "another node leads the catalog");

    // The leader commits nothing without its only learner until the learner counts as down.
    cluster.cut(1, true);
    cluster.run_ticks(40);
    cluster.set_members(2, TALLY_GROUP, &[2], &[1, 3]);
    cluster.cut(1, false);
    assert_eq!(cluster.next_removal(1), None, "it has a replica again");
}
