//! Passes each request that takes a node away through [the guard](catalog::removal_guard): `forget`, `decommission`, the
//! replacement of a node, and etcd's removal of a member.
//!
//! The catalog does not know the actual voters of the Raft groups, nor which nodes are down. A [census]
//! provides both. It also names the damaged copies, which do not count, and says how much room the disks have.

use std::sync::Arc;

use api::{Completion, NodeDescriptor, NodeState, on_completion};
use catalog::{
    CatalogCommand, CommandProposer,
    removal_guard::{AcceptedLosses, check_decommission, check_removal, losses_with, remains},
    replica_sets::{GroupVoters, Loss, Losses, list_names},
};
use core_types::{Error, ErrorKind, NodeId};

use crate::{
    census::{self, Census, report::Reporter},
    health::damage::damaged_copies,
};

/// A request that takes nodes away.
enum Departure {
    Decommission(Vec<NodeId>),
    /// The node is removed at once. A new node may take its place.
    Removal(NodeId, Option<NodeDescriptor>),
}

/// Proposes a command. If it takes a node away, fails with `Conflict` unless all its losses are `accepted`.
pub(crate) fn propose(
    reporter: &Reporter,
    catalog: Arc<dyn CommandProposer>,
    command: CatalogCommand,
    accepted: AcceptedLosses,
    completion: Completion<u64>,
) {
    let departure = match &command {
        CatalogCommand::SetNodeState { id, state: NodeState::Decommissioning } => {
            Departure::Decommission(vec![*id])
        }
        CatalogCommand::DecommissionNodes(ids) => Departure::Decommission(ids.clone()),
        CatalogCommand::SetNodeState { id, state: NodeState::Removed } => Departure::Removal(*id, None),
        CatalogCommand::JoinNode { node, replaces: Some(id) } => Departure::Removal(*id, Some(node.clone())),
        _ => return catalog.propose_command(&command, completion),
    };
    let decide = move |census: Result<Census, Error>| {
        let command = census.and_then(|census| match departure {
            Departure::Decommission(ids) => check_decommissions(&census, &ids).map(|()| command),
            Departure::Removal(id, successor) => removal(&census, id, accepted, successor),
        });
        match command {
            Ok(command) => catalog.propose_command(&command, completion),
            Err(refusal) => completion.complete(Err(refusal)),
        }
    };
    census::take(reporter, on_completion(decide));
}

fn check_decommissions(census: &Census, ids: &[NodeId]) -> Result<(), Error> {
    let groups = Vec::from_iter(census.voters().into_values());
    let is_alive = |node| census.reports.contains_key(&node);
    for &id in ids {
        check_decommission(census.replica_sets(&groups), &census.cluster.nodes, id, &is_alive)?;
        let losses = losses_with_damage(census, &groups, id);
        if !losses.0.is_empty() {
            let message = format!(
                "without node {id} and the damaged files of other nodes, the cluster would lose {losses}. Wait until \
                 `holdfast status` succeeds"
            );
            return Err(Error::new(ErrorKind::Conflict, message));
        }
    }
    check_room(census, ids)
}

/// Fails with `Conflict` if the disk of another node lacks room for its share of the data of the nodes that would be leaving.
fn check_room(census: &Census, ids: &[NodeId]) -> Result<(), Error> {
    let mut after = census.clone();
    let leaving = after.cluster.nodes.iter_mut().filter(|node| ids.contains(&node.id));
    leaving.for_each(|node| node.state = NodeState::Decommissioning);
    let incoming = after.incoming_bytes(&after.pending_moves());
    let shortages = after.cluster.active_nodes().filter_map(|node| {
        let needed = *incoming.get(&node.id)?;
        let room = after.reports.get(&node.id)?.disk?.space().spare_bytes();
        let [needed_text, room_text] = [needed, room].map(core_types::size_text);
        (needed > room)
            .then(|| format!("node {} would get about {needed_text} and has room for {room_text}", node.id))
    });
    match list_names(shortages) {
        none if none.is_empty() => Ok(()),
        shortages => Err(Error::new(
            ErrorKind::Conflict,
            format!(
                "the other disks lack room for the data of node {}: {shortages}. Add a node or free some space first",
                list_names(ids)
            ),
        )),
    }
}

/// Returns what the cluster would lose with the node `id`, among the data whose copy is damaged on another node.
fn losses_with_damage(census: &Census, groups: &[GroupVoters], id: NodeId) -> Losses {
    let mut losses = Losses::default();
    for (name, damaged) in damaged_copies(census).into_iter().filter(|(_, nodes)| *nodes != [id].into()) {
        let is_good = |node| node != id && census.reports.contains_key(&node) && !damaged.contains(&node);
        let of_all = census.replica_sets(groups).losses(&|node| node == id || is_good(node), &is_good);
        for (loss, _) in of_all.0.into_iter().filter(|(_, names)| names.contains(&name)) {
            losses.0.entry(loss).or_default().insert(name.clone());
        }
    }
    losses
}

/// Runs the guard here already, because a catalog without a majority cannot say why it refuses.
fn removal(
    census: &Census,
    id: NodeId,
    accepted: AcceptedLosses,
    successor: Option<NodeDescriptor>,
) -> Result<CatalogCommand, Error> {
    let nodes = &census.cluster.nodes;
    let mut voters = census.voters();
    if census.is_heard(id) {
        // A leader that still hears from the node may give it a vote before the removal is applied.
        voters.iter_mut().for_each(|(group, voters)| voters.sets.extend(census.wanted_voters(*group)));
    }
    let groups = Vec::from_iter(voters.values().cloned());
    let mut losses = losses_with(census.replica_sets(&groups), nodes, id);
    // The other nodes that are down may be the ones that never return.
    let is_up = |node| node != id && census.reports.contains_key(&node);
    let with_down_nodes = census.replica_sets(&[]).losses(&|node| node == id || is_up(node), &is_up);
    for (loss, names) in with_down_nodes.0.into_iter().chain(losses_with_damage(census, &groups, id).0) {
        losses.0.entry(loss).or_default().extend(names);
    }
    let may_vote = census.cluster.members().any(|node| node.id == id);
    for (group, voters) in voters {
        // Without a leader, the voters may be outdated, and nobody knows which of the absent ones will return.
        if may_vote
            && !census.has_leader(group)
            && voters.has_majority(|node| node != id && remains(nodes, node))
        {
            losses.0.entry(Loss::GroupWithoutLeader).or_default().insert(voters.name);
        }
    }
    check_removal(id, &losses, |loss| accepted.contains(loss))?;
    Ok(CatalogCommand::RemoveNode { id, groups, accepted, successor })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use api::{ReplicaSet, Ring, RingRange};
    use catalog::testing::{ids, schema};
    use core_types::{GroupId, MAX_TOKEN, TableId};

    use super::*;
    use crate::{
        damage_list::{DamagedData, DamagedFile},
        health::tests::{SQL, add_topic, healthy, stop},
    };

    #[test]
    fn no_node_is_removed_while_a_group_has_no_leader() {
        let mut census = healthy(5);
        let refusal = |census: &Census, id, groups| {
            let accepted = AcceptedLosses { rows: true, groups };
            removal(census, NodeId(id), accepted, None).err().map(|error| error.message)
        };
        stop(&mut census, 2);
        assert_eq!(refusal(&census, 2, false), None);
        stop(&mut census, 3);
        let replicas = census.reports.values_mut().filter_map(|report| report.replicas.get_mut(&SQL));
        replicas.for_each(|replica| replica.is_current = false);
        assert!(refusal(&census, 2, false).is_some_and(|text| text.contains("leaderless Raft group sql")));
        assert_eq!(refusal(&census, 2, true), None);
    }

    #[test]
    fn a_removal_does_not_rely_on_another_node_that_is_down() {
        let mut census = healthy(5);
        add_topic(&mut census, &[3, 4, 5]);
        let is_possible = |census: &Census, rows| {
            removal(census, NodeId(4), AcceptedLosses { rows, groups: false }, None).is_ok()
        };
        stop(&mut census, 4);
        assert!(is_possible(&census, false));
        stop(&mut census, 5);
        assert!(!is_possible(&census, false) && is_possible(&census, true));
    }

    #[test]
    fn a_damaged_copy_does_not_count_but_its_node_can_be_replaced() {
        let mut census = healthy(5);
        let replicas = ids(&[3, 4, 5]);
        let set = |group| ReplicaSet { group, replicas: replicas.clone(), moves: Default::default() };
        let range = api::RangeStore::Sql.group_of_range(1);
        add_topic(&mut census, &[3, 4, 5]);
        census.cluster.ranges = vec![set(range)].into();
        census.cluster.volumes = vec![set(GroupId(0))].into();
        let ranges = vec![RingRange::new(MAX_TOKEN, replicas.clone())];
        census.schema = Arc::new(schema(Ring { ranges, ..Ring::of_one(NodeId(1), String::new()) }));
        let groups = Vec::from_iter(census.voters().into_values());
        let voters = &census.voters()[&SQL].sets[0];
        let partition = census.topics.iter().next().unwrap().partitions[0].group;
        for (data, nodes, loss) in [
            (DamagedData::Table(TableId(1)), &replicas, Loss::MostCopiesOfRows),
            (DamagedData::Group(partition), &replicas, Loss::PartitionMajority),
            (DamagedData::Group(range), &replicas, Loss::RangeMajority),
            (DamagedData::Group(SQL), voters, Loss::GroupMajority),
            (DamagedData::Volume(0), &replicas, Loss::VolumeMajority),
        ] {
            let damaged = vec![DamagedFile { data: vec![data], ..DamagedFile::default() }];
            census.reports.get_mut(&nodes[0]).unwrap().damaged = damaged;
            let losses = |id| Vec::from_iter(losses_with_damage(&census, &groups, id).0.into_keys());
            assert_eq!([nodes[0], nodes[1]].map(losses), [vec![], vec![loss]], "{data:?}");
            let may_remove = |id| removal(&census, id, AcceptedLosses::default(), None).is_ok();
            assert_eq!([nodes[0], nodes[1]].map(may_remove), [true, false], "{data:?}");
            assert_eq!(
                [nodes[0], nodes[1]].map(|id| check_decommissions(&census, &[id]).is_ok()),
                [true, false],
                "{data:?}"
            );
            census.reports.get_mut(&nodes[0]).unwrap().damaged.clear();
        }
    }

    #[test]
    fn a_decommission_needs_room_on_the_nodes_that_would_get_the_data() {
        const MIB: u64 = 1 << 20;
        let mut census = healthy(4);
        add_topic(&mut census, &[1, 2, 3]);
        let partition = census.topics.iter().next().unwrap().partitions[0].group;
        for (id, report) in &mut census.reports {
            report.sizes.replicas.extend((id.0 < 4).then_some((partition, 300 * MIB)));
            let space =
                runtime::DiskSpace { total_bytes: 1_000 * MIB, free_bytes: 328 * MIB, ..Default::default() };
            report.disk = Some(space.into());
        }
        let refusal = check_decommissions(&census, &[NodeId(3)]).unwrap_err().message;
        assert!(refusal.contains("node 4 would get about 314 MB and has room for 209 MB"), "{refusal}");
        assert!(check_decommissions(&census, &[NodeId(4)]).is_ok(), "this node has no data");
        census.cluster.nodes[3].state = NodeState::Removed;
        assert!(check_decommissions(&census, &[NodeId(3)]).is_ok(), "the two other nodes have all data");
    }

    #[test]
    fn the_catalog_never_gives_up_its_own_majority() {
        let mut census = healthy(2);
        stop(&mut census, 1);
        let refusal = removal(&census, NodeId(1), AcceptedLosses { rows: true, groups: true }, None);
        assert!(refusal.is_err_and(|error| error.message.contains("one surviving node")));
    }
}
