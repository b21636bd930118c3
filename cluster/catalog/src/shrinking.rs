//! Shrinks a cluster to one node, so that the backup of a cluster can be restored as a single node.
//!
//! The command only changes the desired state. Rows, partitions and votes then move as for any other decommission. It
//! is one command, because single steps would move the same rows several times: first to fewer replicas, and then away
//! from each node that leaves.

use std::collections::BTreeMap;

use api::{NodeDescriptor, NodeState, SchemaChange, StateChanges, Topic};
use core_types::{Error, NodeId};

use crate::{replica_moves, ring_change::is_in, state::CatalogState};

impl CatalogState {
    /// Removes the nodes that are not `running`, decommissions the others except for `remaining`, and reduces each
    /// keyspace, topic, volume and range to one copy. May be repeated.
    pub(crate) fn shrink_to(
        &mut self,
        remaining: NodeId,
        running: &[NodeId],
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if !is_in(&self.nodes, remaining, NodeState::Active) {
            return Err(Error::invalid(format!("node {remaining} is not an active member of the cluster")));
        }
        let before = self.nodes.clone();
        for node in before.iter().filter(|node| node.id != remaining) {
            let is_member = matches!(node.state, NodeState::Active | NodeState::Decommissioning);
            let may_leave = is_member && running.contains(&node.id);
            let state = if may_leave { NodeState::Decommissioning } else { NodeState::Removed };
            self.put_node(NodeDescriptor { state, ..node.clone() }, changes);
        }
        self.withdraw_announcements(changes);
        self.force_moves(changes);
        self.record_lost_ranges(&before, changes)?;
        self.shrink_topics(remaining, changes);
        let mut volumes = self.volumes.to_vec();
        self.move_to(remaining, &mut volumes);
        self.put_volumes(volumes, changes);
        let mut ranges = self.ranges.to_vec();
        self.move_to(remaining, &mut ranges);
        self.put_ranges(ranges, changes);
        self.shrink_keyspaces(changes)
    }

    /// Gives all topics the default number of replicas, which follows the number of nodes.
    fn shrink_topics(&mut self, remaining: NodeId, changes: &mut StateChanges) {
        for topic in self.topics.clone().iter() {
            let mut topic = Topic { replication_factor: None, ..Topic::clone(topic) };
            self.move_to(remaining, &mut topic.partitions);
            self.put_topic(topic, changes);
        }
    }

    /// Begins the moves to `remaining` that nobody else would begin.
    fn move_to(&self, remaining: NodeId, sets: &mut [api::ReplicaSet]) {
        // The catalog's leader begins the other moves, a few at a time. But it never plans fewer replicas only because
        // a node was lost.
        let leaves = |node: &NodeId| is_in(&self.nodes, *node, NodeState::Decommissioning);
        for set in
            sets.iter_mut().filter(|set| set.wanted() != [remaining] && !set.wanted().iter().any(leaves))
        {
            replica_moves::begin(set, vec![remaining]);
        }
    }

    /// Gives all keyspaces one copy, in any region. With a higher replication factor, one node could neither answer at
    /// the level `QUORUM` nor finish conditional writes.
    fn shrink_keyspaces(&mut self, changes: &mut StateChanges) -> Result<(), Error> {
        let one_copy = [("class", "SimpleStrategy"), ("replication_factor", "1")];
        let one_copy = BTreeMap::from(one_copy.map(|(name, value)| (name.to_owned(), value.to_owned())));
        for name in self.keyspaces.clone().into_keys() {
            let (replication, durable_writes) = (Some(one_copy.clone()), None);
            self.change(&SchemaChange::AlterKeyspace { name, replication, durable_writes }, changes)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use api::{Cluster, LOGS_LISTENER, LiveNode, NewTable};

    use super::*;
    use crate::{
        placement::tests::node,
        replica_placement::{Movable, next_moves},
        ring_placement::tests::settings,
        testing::ids,
        topics::tests::create,
    };

    /// Returns three active nodes and a joining one, with a keyspace of this name for each replication factor.
    fn state() -> CatalogState {
        let (mut state, changes) = (CatalogState::default(), &mut StateChanges::new());
        for id in 1..=3 {
            let addresses = [(LOGS_LISTENER.to_owned(), ([0; 4].into(), 1))].into();
            let tokens = vec![id as i64 * 100];
            state.nodes.push(NodeDescriptor { addresses, tokens, ..node(id, "a", NodeState::Active) });
        }
        state.nodes.push(node(4, "a", NodeState::Joining));
        for factor in ["1", "3"] {
            let replication = settings(&[("class", "NetworkTopologyStrategy"), ("r", factor)]);
            let name = || factor.to_owned();
            let keyspace = SchemaChange::CreateKeyspace { name: name(), replication, durable_writes: true };
            let (columns, options) = (Vec::new(), BTreeMap::new());
            let table = NewTable { keyspace: name(), name: name(), columns, options, uuid: 1 };
            state.change(&keyspace, changes).unwrap();
            state.change(&SchemaChange::CreateTable(table), changes).unwrap();
        }
        state
    }

    #[test]
    fn running_members_leave_and_all_other_nodes_are_removed() {
        let (mut state, changes) = (state(), &mut StateChanges::new());
        assert!(state.shrink_to(NodeId(4), &ids(&[4]), changes).is_err());
        for _ in 0..2 {
            state.shrink_to(NodeId(1), &ids(&[1, 2, 4]), changes).unwrap();
            let states = state.nodes.iter().map(|node| node.state.name());
            assert!(states.eq(["member", "leaving", "gone", "gone"]));
            let lost = state.keyspaces.values().map(|keyspace| keyspace.ring.lost_ranges.len());
            assert!(lost.eq([1, 0]), "only the keyspace with one copy has lost rows");
            for keyspace in state.keyspaces.values() {
                assert_eq!(keyspace.replication["replication_factor"], "1");
                assert!(keyspace.ring.regions.contains_key(&NodeId(2)), "the rows have not moved yet");
            }
        }
    }

    #[test]
    fn each_partition_moves_to_the_remaining_node() {
        let (mut state, changes) = (state(), &mut StateChanges::new());
        let replicas: [&[u64]; 8] = [&[1, 2, 3], &[1], &[2], &[3], &[1, 3], &[3, 1], &[2, 3], &[3, 2]];
        state.change_topics(create("t", 1, &replicas), changes).unwrap();
        state.shrink_to(NodeId(1), &ids(&[1, 2]), changes).unwrap();
        let live_nodes = [(NodeId(2), LiveNode { serves_clients: false, schema_version: 0 })].into();
        let steps = next_moves(
            &Cluster { live_nodes, ..state.cluster(NodeId(1)) },
            Movable::Partitions(&state.topics),
        );
        state.move_partitions(steps, changes);
        for partition in &state.topics.named("t").unwrap().partitions {
            assert_eq!(partition.wanted(), ids(&[1]), "{partition:?}");
        }
    }
}
