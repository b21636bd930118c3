//! Tests that a cluster creates the Raft groups that a later version adds.

use api::{CATALOG_GROUP, NodeState};
use catalog::{CatalogCommand, CommandProposer};
use core_types::Lsn;

use super::*;
use crate::membership::cluster_controller::next_command;

impl Cluster {
    /// Creates three nodes whose disks contain only the catalog, as if an earlier version had not had the test state
    /// machine. All nodes are voters of the catalog.
    fn upgraded(seed: u64) -> Cluster {
        let mut cluster = Cluster::registered_with(seed, 3, tiny(), &[CATALOG_GROUP]);
        let changed = cluster.node(1).change_members(CATALOG_GROUP, Members::of((1..=3).map(NodeId)));
        cluster.run_ticks(60);
        changed.result_now().unwrap();
        cluster
    }

    /// Lets each node take the steps of [`crate::Node::reconcile`] that concern new groups, `times` times.
    fn reconcile(&mut self, times: u32) {
        for _ in 0..times {
            for id in self.alive() {
                let node = self.node(id);
                let (status, Ok(current)) = (node.status(), node.shared().published.current()) else {
                    continue;
                };
                if let Some(command) = next_command(&current, &status, &BTreeMap::new()) {
                    let (done, _answer) = completion();
                    node.node_core.catalog.propose_command(&command, done);
                }
                node.node_core.create_groups(&current);
            }
            self.run_ticks(10);
        }
    }

    /// Returns the nodes whose replica of the test state machine's group is not empty.
    fn members_of_new_group(&mut self) -> Vec<u64> {
        self.alive().into_iter().filter(|id| self.status(*id).last_index > 0).collect()
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_missing_group_is_created_once_also_while_the_first_node_is_down() {
    for seed in 0..5 {
        let mut cluster = Cluster::upgraded(seed);
        cluster.crash(1);
        cluster.run_ticks(80);
        cluster.reconcile(10);
        let members = cluster.members_of_new_group();
        assert_eq!(members.len(), 1, "seed {seed}: {members:?}");
        assert_eq!(cluster.tally(members[0], 1), [1]);
        cluster.start(1);
        cluster.run_ticks(60);
        cluster.reconcile(10);
        assert_eq!(cluster.members_of_new_group(), members, "seed {seed}");
        (1..=3).for_each(|id| cluster.crash(id));
        (1..=3).for_each(|id| cluster.start(id));
        cluster.run_ticks(60);
        assert_eq!(cluster.tally(members[0], 2), [1, 2], "seed {seed}");
    }
}

#[test]
fn only_a_removed_creator_is_replaced() {
    for is_removed in [false, true] {
        let mut cluster = Cluster::upgraded(1);
        let creator = (0..10).find_map(|_| {
            cluster.reconcile(1);
            let known = cluster.node(2).store().catalog.cluster();
            known.groups.iter().find_map(|group| group.creator)
        });
        let creator = creator.expect("the leader of the catalog adds the group");
        // The creator stops before it has created the group. Its stored state says that it has to create the group.
        assert!(cluster.members_of_new_group().is_empty());
        cluster.node(creator.0).shared().tables.store.lsm().request_flush(Lsn(u64::MAX));
        cluster.run_ticks(5);
        cluster.crash(creator.0);
        cluster.cut(creator.0, true);
        cluster.run_ticks(80);
        cluster.reconcile(10);
        assert!(cluster.members_of_new_group().is_empty(), "the creator may have created the group");
        if is_removed {
            let other = cluster.alive()[0];
            let (done, removed) = completion();
            let command = CatalogCommand::SetNodeState { id: creator, state: NodeState::Removed };
            cluster.node(other).node_core.catalog.propose_command(&command, done);
            cluster.run_ticks(20);
            removed.result_now().unwrap();
        } else {
            cluster.cut(creator.0, false);
            cluster.start(creator.0);
            cluster.run_ticks(60);
        }
        cluster.reconcile(10);
        let members = cluster.members_of_new_group();
        assert_eq!((members.len(), members.contains(&creator.0)), (1, !is_removed));
        assert_eq!(cluster.tally(members[0], 1), [1]);
        if is_removed {
            // The old creator is still disconnected, and does not know that it was removed.
            cluster.start(creator.0);
            cluster.run_ticks(60);
            cluster.reconcile(10);
            assert_eq!(cluster.members_of_new_group(), members, "another node has created the group");
        }
    }
}
