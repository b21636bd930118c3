//! Refuses the removal of a node if it would take the last copy or the majority of any data.
//!
//! The catalog runs [`check_removal`] when it applies the removal. So two removals at the same time cannot each rely on
//! the other's node. The proposer has run it before, without counting the nodes that are down.

use api::{NodeDescriptor, NodeState};
use core_types::{Error, ErrorKind, NodeId};
use serde::{Deserialize, Serialize};

use crate::replica_sets::{Loss, Losses, Presence, ReplicaSets};

/// The losses that an operator accepts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedLosses {
    /// `true` if rows of tables and ranges, records of topics and objects may be lost.
    pub rows: bool,
    /// `true` if the Raft groups of state machines may lose their majority.
    pub groups: bool,
}

impl AcceptedLosses {
    /// Returns whether a loss is among the accepted ones.
    pub fn contains(self, loss: Loss) -> bool {
        if loss.is_of_group() { self.groups } else { self.rows }
    }
}

/// Returns what the cluster would lose together with the node `id`.
pub fn losses_with(data: ReplicaSets<'_>, nodes: &[NodeDescriptor], id: NodeId) -> Losses {
    data.losses(&|node| remains(nodes, node), &|node| node != id && remains(nodes, node))
}

/// Returns `false` if a node was removed from the cluster.
pub fn remains(nodes: &[NodeDescriptor], id: NodeId) -> bool {
    !nodes.iter().any(|node| node.id == id && node.state == NodeState::Removed)
}

/// Fails with `Conflict` unless all `losses` of the removal of the node `id` are accepted.
pub fn check_removal(id: NodeId, losses: &Losses, is_accepted: impl Fn(Loss) -> bool) -> Result<(), Error> {
    let kinds = || losses.0.keys().copied();
    // The catalog needs its own majority to remove a node, so no option can accept this loss.
    let harms_catalog =
        losses.0.iter().any(|(loss, names)| loss.is_of_group() && names.contains(crate::GROUP_NAME));
    if kinds().all(is_accepted) && !harms_catalog {
        return Ok(());
    }
    let rows = if kinds().all(Loss::is_of_group) { "" } else { " --discard-rows" };
    let insist = if harms_catalog {
        "continue on one surviving node with `holdfast repair quorum-loss`".to_owned()
    } else if kinds().any(Loss::is_of_group) {
        format!(
            "insist with `holdfast forget {id}{rows} --discard-groups`; a group without a majority then serves no \
             client until you run `holdfast repair quorum-loss`"
        )
    } else {
        format!("accept this loss with `holdfast forget {id}{rows}`")
    };
    let message = format!(
        "without node {id}, the cluster would lose {losses}. Start the nodes that are down, and wait until \
         `holdfast status` succeeds. If they never return, {insist}"
    );
    Err(Error::new(ErrorKind::Conflict, message))
}

/// Fails with `Conflict` if some data needs the node `id` because other nodes are down. A decommission cannot be
/// cancelled. The node's own last copies are no obstacle, because the node hands them over before it leaves.
pub fn check_decommission(
    data: ReplicaSets<'_>,
    nodes: &[NodeDescriptor],
    id: NodeId,
    is_alive: Presence<'_>,
) -> Result<(), Error> {
    let stays = |node| node != id && remains(nodes, node);
    let with_node = |node| node == id || stays(node) && is_alive(node);
    let without_node = |node| stays(node) && is_alive(node);
    let (mut losses, of_down_nodes) =
        (data.losses(&with_node, &without_node), data.losses(&stays, &without_node));
    losses.0.retain(|loss, names| {
        names.retain(|name| of_down_nodes.0.get(loss).is_some_and(|names| names.contains(name)));
        !names.is_empty()
    });
    if losses.0.is_empty() {
        return Ok(());
    }
    let message = format!(
        "without node {id} and the nodes that are down, the cluster would lose {losses}. Start these nodes first. If \
         they never return, replace them, or remove them with `holdfast forget`"
    );
    Err(Error::new(ErrorKind::Conflict, message))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use api::{NodeState::Active, Ring, StateChanges, Topics};

    use super::*;
    use crate::{
        replica_sets::GroupVoters,
        state::CatalogState,
        testing::{cluster, ids, schema},
    };

    fn sql(sets: &[&[u64]]) -> Vec<GroupVoters> {
        vec![GroupVoters { name: "sql".to_owned(), sets: sets.iter().map(|set| ids(set)).collect() }]
    }

    #[test]
    fn the_second_of_two_simultaneous_removals_needs_its_own_option() {
        let mut state = CatalogState { nodes: cluster(&[Active; 5]).nodes, ..CatalogState::default() };
        let mut remove = |id, rows, groups| {
            let accepted = AcceptedLosses { rows, groups };
            state.remove_node(NodeId(id), &sql(&[&[1, 2, 3]]), accepted, None, &mut StateChanges::new())
        };
        remove(2, false, false).unwrap();
        remove(4, false, false).unwrap();
        let refusal = remove(3, true, false).unwrap_err().message;
        assert!(
            refusal.contains("Raft group sql") && refusal.contains("forget 3 --discard-groups"),
            "{refusal}"
        );
        remove(3, false, true).unwrap();
        remove(1, false, false).expect("the group has no majority to lose");
    }

    #[test]
    fn a_change_of_voters_needs_the_old_ones_and_a_keyspace_without_tables_needs_nobody() {
        let (nodes, mut schema) =
            (cluster(&[Active; 3]).nodes, schema(Ring::of_one(NodeId(2), String::new())));
        let (groups, topics) = (&sql(&[&[1, 2, 3], &[1]]), &Topics::default());
        let lost = |keyspaces: &_, id| {
            losses_with(
                ReplicaSets { groups, keyspaces, topics, volumes: &[], ranges: &[] },
                &nodes,
                NodeId(id),
            )
            .to_string()
        };
        let expected =
            ["the majority of the Raft group sql", "the only complete copy of some rows in t.t", ""];
        assert_eq!([1, 2, 3].map(|id| lost(&schema.keyspaces, id)), expected);
        schema.keyspaces.values_mut().for_each(|keyspace| std::sync::Arc::make_mut(keyspace).tables.clear());
        assert_eq!(lost(&schema.keyspaces, 2), "");
    }

    #[test]
    fn a_node_is_not_decommissioned_while_it_stands_in_for_one_that_is_down() {
        let (nodes, schema) = (cluster(&[Active; 5]).nodes, schema(Ring::of_one(NodeId(2), String::new())));
        let data = ReplicaSets {
            groups: &sql(&[&[1, 2, 3]]),
            keyspaces: &schema.keyspaces,
            topics: &Topics::default(),
            volumes: &[],
            ranges: &[],
        };
        let may_leave =
            |id, down| check_decommission(data, &nodes, NodeId(id), &|node| node.0 != down).is_ok();
        assert!(may_leave(2, 0) && may_leave(2, 2) && may_leave(2, 4) && may_leave(4, 2));
        assert!(!may_leave(2, 1));
    }
}
