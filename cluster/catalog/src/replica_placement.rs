//! Chooses the nodes of new partitions, volumes and ranges, and those that should move.
//!
//! The goals are, in this order:
//!
//! 1. A partition has its number of replicas, on active nodes with the listener for topics. Volumes and ranges need no listener.
//!    A node that has [failed](Cluster::failed_nodes) loses its replicas if other nodes can take them, unless a region gains
//!    the majority by this.
//! 2. Its replicas are spread over the regions and zones, and its preferred leader is at home: see `topology`.
//! 3. The nodes have equally many replicas: first of each topic, then of all topics together, within 5 %.
//! 4. The same holds for the preferred leaders of partitions and ranges.
//!
//! Only numbers count, not sizes or traffic. A move begins only if all its nodes are alive.

use std::{cmp::Reverse, collections::BTreeMap};

use api::{Cluster, NewPartitions, NodeDescriptor, NodeState, ReplicaSet, Topics};
use core_types::{Error, NodeId};

use crate::{
    replica_moves::{DEFAULT_REPLICAS, MoveAction, MoveStep},
    ring_change::is_in,
    topics::MAX_REPLICAS,
    topology::{Crowding, Topology},
};

/// Maximum number of moves that make progress at the same time.
const MAX_MOVES: usize = 128;
/// The same limit for ranges. Each of their moves copies up to 512 MiB.
const MAX_RANGE_MOVES: usize = 4;
/// Lets the numbers of replicas or leaders on two nodes differ by this percentage without a move.
/// Clients notice each move, so a few new or deleted partitions should not move others.
const TOLERANCE_PERCENT: i64 = 5;

/// Chooses the nodes of new partitions. See [`api::Logs::place`].
pub fn place(
    (cluster, topics): (&Cluster, &Topics),
    existing: &[ReplicaSet],
    count: usize,
    replication_factor: Option<usize>,
) -> Result<NewPartitions, Error> {
    let mut planner = Planner::new(cluster, NodeDescriptor::takes_partitions, &Family::of_topics(topics));
    let brokers = planner.candidates.len();
    let wanted = replication_factor.unwrap_or(brokers.clamp(1, DEFAULT_REPLICAS));
    if wanted > brokers.min(MAX_REPLICAS) {
        return Err(Error::invalid(format!(
            "the replication factor is {wanted}, but the number of brokers is {brokers}, and the limit is {MAX_REPLICAS}"
        )));
    }
    planner.family = Load::of(existing.iter());
    let mut replicas = planner.place(count, wanted);
    planner.settle(&mut replicas);
    Ok(NewPartitions { replicas, is_assigned: false })
}

/// Chooses the nodes of `count` new volumes. Each has three replicas, or one on each node of a smaller cluster.
pub fn place_volumes(cluster: &Cluster, count: usize) -> Vec<Vec<NodeId>> {
    place_on_active_nodes(cluster, &[], count)
}

/// Chooses the nodes of a new range: three, or each node of a smaller cluster.
pub fn place_range(cluster: &Cluster) -> Vec<NodeId> {
    place_on_active_nodes(cluster, &[Family::of_ranges(cluster)], 1).concat()
}

fn place_on_active_nodes(cluster: &Cluster, existing: &[Family<'_>], count: usize) -> Vec<Vec<NodeId>> {
    let mut planner = Planner::new(cluster, is_active, existing);
    let replicas = planner.candidates.len().min(DEFAULT_REPLICAS);
    if replicas == 0 { Vec::new() } else { planner.place(count, replicas) }
}

fn is_active(node: &NodeDescriptor) -> bool {
    node.state == NodeState::Active
}

/// Returns the moves of partitions that should begin now.
pub fn next_moves(cluster: &Cluster, topics: &Topics) -> Vec<MoveStep> {
    plan_moves(cluster, NodeDescriptor::takes_partitions, &Family::of_topics(topics), MAX_MOVES)
}

/// Returns the moves of volumes that should begin now.
pub fn next_volume_moves(cluster: &Cluster) -> Vec<MoveStep> {
    let volumes = Family { sets: &cluster.volumes, has_leaders: false, ..Family::of_ranges(cluster) };
    plan_moves(cluster, is_active, &[volumes], MAX_MOVES)
}

/// Returns the moves of ranges that should begin now.
pub fn next_range_moves(cluster: &Cluster) -> Vec<MoveStep> {
    plan_moves(cluster, is_active, &[Family::of_ranges(cluster)], MAX_RANGE_MOVES)
}

fn plan_moves(
    cluster: &Cluster,
    is_candidate: fn(&NodeDescriptor) -> bool,
    families: &[Family<'_>],
    max_moves: usize,
) -> Vec<MoveStep> {
    let mut planner = Planner::new(cluster, is_candidate, families);
    let all = families.iter().flat_map(|family| family.sets);
    let running = all.filter(|set| set.is_moving() && planner.can_move(set, set.wanted()));
    let (room, mut steps) = (max_moves.saturating_sub(running.count()), Vec::new());
    // Missing replicas come first, in all families.
    for plan in [Planner::repair, Planner::replace_failed, Planner::improve] {
        for family in families {
            planner.family = Load::of(family.sets.iter());
            for (index, set) in family.sets.iter().enumerate() {
                let target = if steps.len() < room { plan(&planner, family, set) } else { None };
                let Some(target) = target.filter(|target| planner.can_move(set, target)) else { continue };
                planner.count(set.wanted(), -1);
                planner.count(&target, 1);
                let (group, number, action) = (set.group, set.moves.number, MoveAction::Begin(target));
                steps.push(MoveStep { topic: family.topic, partition: index, group, number, action });
            }
        }
        if !steps.is_empty() {
            break;
        }
    }
    steps
}

/// Replica sets that are spread evenly: the partitions of one topic, all volumes, or all ranges. See [`api::Topic`] for the fields.
struct Family<'a> {
    /// `None` for the volumes and the ranges.
    topic: Option<u128>,
    sets: &'a [ReplicaSet],
    replication_factor: Option<usize>,
    is_assigned: bool,
    has_leaders: bool,
}

impl Family<'_> {
    fn of_topics(topics: &Topics) -> Vec<Family<'_>> {
        let families = topics.iter().map(|topic| Family {
            topic: Some(topic.id),
            sets: &topic.partitions,
            replication_factor: topic.replication_factor,
            is_assigned: topic.is_assigned,
            has_leaders: true,
        });
        families.collect()
    }

    fn of_ranges(cluster: &Cluster) -> Family<'_> {
        Family {
            topic: None,
            sets: &cluster.ranges,
            replication_factor: None,
            is_assigned: false,
            has_leaders: true,
        }
    }
}

/// Counts the replicas and the preferred leaders on each node, as they will be after the moves in progress.
#[derive(Default)]
struct Load {
    replicas: BTreeMap<NodeId, i64>,
    leaders: BTreeMap<NodeId, i64>,
}

impl Load {
    fn of<'a>(partitions: impl Iterator<Item = &'a ReplicaSet>) -> Load {
        let mut load = Load::default();
        partitions.for_each(|partition| load.count(partition.wanted(), 1));
        load
    }

    fn count(&mut self, replicas: &[NodeId], amount: i64) {
        *self.leaders.entry(replicas[0]).or_default() += amount;
        replicas.iter().for_each(|node| *self.replicas.entry(*node).or_default() += amount);
    }
}

/// A number for the present family, and for all families together.
type Counts = (i64, i64);

/// Returns how much more even two nodes get if the first one gives a replica or leader to the second. Returns `None` if
/// they get no more even.
fn gain(from: Counts, to: Counts) -> Option<Counts> {
    let (family, total) = (from.0 - to.0, from.1 - to.1);
    (family >= 2 || (family == 1 && total >= 2 + from.1 * TOLERANCE_PERCENT / 100)).then_some((family, total))
}

struct Planner<'a> {
    cluster: &'a Cluster,
    topology: Topology,
    /// Nodes that may get replicas.
    candidates: Vec<&'a NodeDescriptor>,
    /// Load of the family that is being planned.
    family: Load,
    total: Load,
}

impl<'a> Planner<'a> {
    fn new(
        cluster: &'a Cluster,
        is_candidate: fn(&NodeDescriptor) -> bool,
        families: &[Family<'_>],
    ) -> Planner<'a> {
        let candidates = cluster.nodes.iter().filter(|node| is_candidate(node)).collect();
        let total = Load::of(families.iter().flat_map(|family| family.sets));
        Planner { cluster, topology: Topology::of(cluster), candidates, family: Load::default(), total }
    }

    /// Chooses `replicas` nodes for each of `count` new sets.
    fn place(&mut self, count: usize, replicas: usize) -> Vec<Vec<NodeId>> {
        let mut sets = Vec::new();
        for _ in 0..count {
            let ids = self.candidates.iter().map(|node| node.id);
            let leader = ids.min_by_key(|&id| {
                (!self.is_live(id), self.topology.is_away(id), self.leaders_on(id), self.replicas_on(id))
            });
            let mut nodes = self.fill(leader.into_iter().collect(), replicas, |_| true);
            // A node that is down gets no vote if another one can have it.
            nodes.sort_by_key(|node| !self.is_live(*node));
            self.count(&nodes, 1);
            sets.push(nodes);
        }
        sets
    }

    /// Balances new partitions before they are created, so that they need no move afterwards.
    fn settle(&mut self, partitions: &mut [Vec<NodeId>]) {
        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            for replicas in partitions.iter_mut() {
                if let Some(better) = self.more_even(replicas.clone(), true) {
                    self.count(replicas, -1);
                    self.count(&better, 1);
                    (*replicas, has_changed) = (better, true);
                }
            }
        }
    }

    fn count(&mut self, replicas: &[NodeId], amount: i64) {
        self.family.count(replicas, amount);
        self.total.count(replicas, amount);
    }

    fn replicas_on(&self, node: NodeId) -> Counts {
        [&self.family, &self.total].map(|load| load.replicas.get(&node).copied().unwrap_or(0)).into()
    }

    fn leaders_on(&self, node: NodeId) -> Counts {
        [&self.family, &self.total].map(|load| load.leaders.get(&node).copied().unwrap_or(0)).into()
    }

    fn is_live(&self, node: NodeId) -> bool {
        self.cluster.is_live(node)
    }

    fn candidate(&self, id: NodeId) -> Option<&'a NodeDescriptor> {
        self.candidates.iter().find(|node| node.id == id).copied()
    }

    fn can_move(&self, partition: &ReplicaSet, target: &[NodeId]) -> bool {
        target.iter().all(|node| self.is_live(*node)) && partition.has_majority(|node| self.is_live(node))
    }

    fn crowding(&self, replicas: &[NodeId]) -> Crowding {
        self.topology.crowding(replicas, voters_among(replicas.len()))
    }

    /// Adds the best nodes for which `may_add` is true, until there are `count` replicas or no such nodes are left.
    fn fill(&self, mut replicas: Vec<NodeId>, count: usize, may_add: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        while replicas.len() < count {
            let free = self.candidates.iter().filter(|node| !replicas.contains(&node.id) && may_add(node.id));
            let best = free.min_by_key(|node| {
                let crowding =
                    self.topology.crowding(&[&replicas[..], &[node.id]].concat(), voters_among(count));
                (crowding, !self.is_live(node.id), self.replicas_on(node.id))
            });
            let Some(best) = best else { break };
            replicas.push(best.id);
        }
        replicas
    }

    /// Returns new nodes for a partition that has too few replicas, or replicas on nodes that leave.
    fn repair(&self, family: &Family<'_>, partition: &ReplicaSet) -> Option<Vec<NodeId>> {
        let wanted = partition.wanted();
        // A user may have given some partitions more replicas than the others.
        let assigned = if family.is_assigned { wanted.len() } else { 0 };
        let count =
            family.replication_factor.unwrap_or(DEFAULT_REPLICAS).max(assigned).min(self.candidates.len());
        let kept: Vec<NodeId> =
            wanted.iter().copied().filter(|node| self.candidate(*node).is_some()).collect();
        if kept.len() == wanted.len() && (partition.is_moving() || kept.len() >= count) {
            return None;
        }
        // A lost node keeps its vote until another one can take it. Two live voters of three are safer than one of one.
        let may_shrink = family.replication_factor.is_none()
            && wanted.iter().any(|node| is_in(&self.cluster.nodes, *node, NodeState::Decommissioning));
        let least = if may_shrink { count.max(1) } else { wanted.len() };
        let target = self.fill(kept, count, |node| self.is_live(node));
        if target.len() >= least && target != wanted {
            return Some(target);
        }
        // A move to a node that has left would never end, so the partition stays where it was.
        let stays = partition.replicas.iter().all(|node| self.candidate(*node).is_some());
        (partition.is_moving() && stays).then(|| partition.replicas.clone())
    }

    /// Returns new nodes for a partition that has replicas on failed nodes, if live nodes can take all of them.
    fn replace_failed(&self, family: &Family<'_>, partition: &ReplicaSet) -> Option<Vec<NodeId>> {
        let wanted = partition.wanted();
        let has_failed = |node: &NodeId| self.cluster.failed_nodes.contains(node) && !self.is_live(*node);
        if family.is_assigned || !wanted.iter().any(has_failed) {
            return None;
        }
        let kept = wanted.iter().copied().filter(|node| !has_failed(node)).collect();
        let voters = voters_among(wanted.len());
        let is_wrong = |replicas: &[NodeId]| self.topology.has_wrong_majority(&replicas[..voters], voters);
        let filled = self.fill(kept, wanted.len(), |node| self.is_live(node));
        // If the number of replicas is even, the new one may have to vote, and another one becomes the learner.
        let with_last = |index: usize| {
            let mut target = filled.clone();
            target.swap(index, wanted.len() - 1);
            target
        };
        let orders = (0..wanted.len()).rev().filter(|_| filled.len() == wanted.len()).map(with_last);
        orders
            .min_by_key(|target| self.crowding(target))
            .filter(|target| is_wrong(wanted) || !is_wrong(target))
    }

    /// Returns new nodes for a partition if its replicas are spread better by this, or the load gets more even.
    fn improve(&self, family: &Family<'_>, partition: &ReplicaSet) -> Option<Vec<NodeId>> {
        if family.is_assigned || partition.is_moving() {
            return None;
        }
        self.more_even(partition.replicas.clone(), family.has_leaders)
    }

    /// Replaces one of `replicas`, or else changes their order. Returns `None` if neither helps.
    fn more_even(&self, mut replicas: Vec<NodeId>, has_leaders: bool) -> Option<Vec<NodeId>> {
        if !replicas.iter().all(|id| self.candidate(*id).is_some() && self.is_live(*id)) {
            return None;
        }
        let is_away = |replicas: &[NodeId]| has_leaders && self.topology.is_away(replicas[0]);
        let before = (self.crowding(&replicas), is_away(&replicas));
        let rate = |changed: &[NodeId], load_gain: Option<Counts>| {
            let after = (self.crowding(changed), is_away(changed));
            (after < before || (after == before && load_gain.is_some()))
                .then_some((Reverse(after), load_gain))
        };
        let mut changed = replicas.clone();
        let ids = self.candidates.iter().map(|node| node.id);
        let free = ids.filter(|id| !replicas.contains(id) && self.is_live(*id));
        let exchanges = free.flat_map(|to| (0..replicas.len()).map(move |index| (index, to)));
        let exchanges = exchanges.filter_map(|(index, to)| {
            changed.copy_from_slice(&replicas);
            changed[index] = to;
            Some((rate(&changed, gain(self.replicas_on(replicas[index]), self.replicas_on(to)))?, index, to))
        });
        let exchange = exchanges.max();
        let swaps = (1..replicas.len()).flat_map(|second| (0..second).map(move |first| (first, second)));
        let swaps = swaps.filter_map(|(first, second)| {
            changed.copy_from_slice(&replicas);
            changed.swap(first, second);
            let load_gain = gain(self.leaders_on(replicas[0]), self.leaders_on(changed[0]));
            Some((rate(&changed, load_gain.filter(|_| has_leaders))?, second, first))
        });
        match (exchange, swaps.max()) {
            // A swap copies no data, so it wins if it improves the spread at least as much as the exchange.
            (Some(((exchanged, _), index, to)), swap)
                if swap.is_none_or(|((swapped, _), ..)| exchanged > swapped || swapped.0 == before) =>
            {
                replicas[index] = to;
            }
            (_, swap) => swap.map(|(_, second, first)| replicas.swap(first, second))?,
        }
        Some(replicas)
    }
}

/// Returns the number of voters among `count` replicas: see [`ReplicaSet::placement_of`].
fn voters_among(count: usize) -> usize {
    count - usize::from(count.is_multiple_of(2))
}

#[cfg(test)]
pub(crate) mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::BTreeSet;

    use api::{LOGS_LISTENER, LiveNode, StateChanges, TopicChange};
    use proptest::prelude::*;

    use super::*;
    use crate::{placement::tests::node, state::CatalogState};

    pub(crate) fn add_node(state: &mut CatalogState, zone: u8) {
        let mut node = node(state.nodes.len() as u64 + 1, &zone.to_string(), NodeState::Active);
        node.addresses.insert(LOGS_LISTENER.to_owned(), ([0; 4].into(), 1));
        state.nodes.push(node);
    }

    pub(crate) fn cluster(state: &CatalogState) -> Cluster {
        let live = LiveNode { serves_clients: true, schema_version: 0 };
        let live_nodes = state.nodes.iter().map(|node| (node.id, live)).collect();
        Cluster { live_nodes, ..state.cluster(NodeId(1)) }
    }

    pub(crate) fn create(state: &mut CatalogState, count: usize, replication_factor: Option<usize>) {
        let partitions = place((&cluster(state), &state.topics), &[], count, replication_factor).unwrap();
        let id = u128::from(state.created_partitions);
        let (name, settings) = (id.to_string(), [].into());
        let change = TopicChange::Create { name, id, settings, replication_factor, partitions };
        state.change_topics(change, &mut StateChanges::new()).unwrap();
    }

    /// Makes all planned moves. Returns their number.
    pub(crate) fn settle(state: &mut CatalogState) -> usize {
        let mut moves = 0;
        loop {
            let steps = next_moves(&cluster(state), &state.topics);
            moves += steps.len();
            assert!(moves < 5000, "the moves must end");
            if steps.is_empty() {
                return moves;
            }
            let finish = |step: &MoveStep| MoveStep {
                number: step.number + 1,
                action: MoveAction::Finish(1),
                ..*step
            };
            let finished: Vec<_> = steps.iter().map(finish).collect();
            state.move_partitions([steps, finished].concat(), &mut StateChanges::new());
        }
    }

    fn load(state: &CatalogState) -> [Vec<i64>; 2] {
        let load = Load::of(state.topics.iter().flat_map(|topic| &topic.partitions));
        [load.replicas, load.leaders].map(|counts| counts.into_values().collect())
    }

    #[test]
    fn a_new_node_gets_its_share_and_a_leaving_one_gives_it_back() {
        let mut state = CatalogState::default();
        add_node(&mut state, 0);
        create(&mut state, 12, None);
        (0..2).for_each(|_| add_node(&mut state, 0));
        settle(&mut state);
        assert_eq!(load(&state), [vec![12; 3], vec![4; 3]]);
        create(&mut state, 12, Some(3));
        assert_eq!(settle(&mut state), 0, "new partitions are placed evenly");
        add_node(&mut state, 0);
        settle(&mut state);
        assert_eq!(load(&state), [vec![18; 4], vec![6; 4]]);
        state.nodes[0].state = NodeState::Decommissioning;
        settle(&mut state);
        assert_eq!(load(&state), [vec![24; 3], vec![8; 3]]);
        state.nodes[1].state = NodeState::Removed;
        assert_eq!(settle(&mut state), 0, "a lost node keeps its votes until it is replaced");
    }

    #[test]
    fn a_failed_node_loses_its_replicas_only_to_a_live_node() {
        let mut state = CatalogState::default();
        (0..3).for_each(|_| add_node(&mut state, 0));
        create(&mut state, 4, None);
        let planned = |state: &CatalogState, down: &[u64], failed: &[u64]| {
            let mut cluster = cluster(state);
            cluster.live_nodes.retain(|node, _| !down.contains(&node.0));
            cluster.failed_nodes = failed.iter().copied().map(NodeId).collect();
            next_moves(&cluster, &state.topics)
        };
        assert_eq!(planned(&state, &[3], &[3]), [], "no other node is free");
        add_node(&mut state, 0);
        assert_eq!(planned(&state, &[3], &[]), [], "the node may return soon");
        assert_eq!(planned(&state, &[3, 4], &[3]), [], "the free node is down");
        assert_eq!(planned(&state, &[2, 3], &[3]), [], "the partitions have no majority");
        let steps = planned(&state, &[3], &[3]);
        let is_replaced = |step: &MoveStep| matches!(&step.action, MoveAction::Begin(nodes) if nodes[2] == NodeId(4) && !nodes.contains(&NodeId(3)));
        assert!(steps.len() == 4 && steps.iter().all(is_replaced), "{steps:?}");
    }

    #[test]
    fn small_differences_between_many_partitions_cause_no_move() {
        assert_eq!(gain((1, 102), (0, 98)), None);
        assert!(gain((1, 104), (0, 96)).is_some() && gain((1, 2), (0, 0)).is_some());
    }

    proptest! {
        #[test]
        fn new_partitions_need_no_move(
            nodes in 3..6u8,
            topics in proptest::collection::vec((1..5usize, 1..=3usize), 1..20),
        ) {
            let mut state = CatalogState::default();
            (0..nodes).for_each(|node| add_node(&mut state, node % 3));
            for (count, factor) in topics {
                let id = u128::from(state.created_partitions);
                create(&mut state, count, Some(factor));
                // The move of an older partition could make further moves useful.
                let steps = next_moves(&cluster(&state), &state.topics);
                prop_assert!(steps.first().is_none_or(|step| step.topic != Some(id)));
                settle(&mut state);
            }
        }

        #[test]
        fn moves_end_with_all_replicas_spread_over_the_zones(
            zones in proptest::collection::vec(0..4u8, 4..8),
            topics in proptest::collection::vec((1..12usize, proptest::option::of(1..=3usize)), 1..5),
        ) {
            let mut state = CatalogState::default();
            zones[..3].iter().for_each(|zone| add_node(&mut state, *zone));
            topics.iter().for_each(|(count, factor)| create(&mut state, *count, *factor));
            zones[3..].iter().for_each(|zone| add_node(&mut state, *zone));
            state.nodes[0].state = NodeState::Decommissioning;
            settle(&mut state);
            let all_zones = zones[1..].iter().collect::<BTreeSet<_>>().len();
            for topic in state.topics.iter() {
                for ReplicaSet { replicas, .. } in &topic.partitions {
                    let used: BTreeSet<u8> = replicas.iter().map(|node| zones[node.0 as usize - 1]).collect();
                    prop_assert_eq!(replicas.len(), topic.replication_factor.unwrap_or(3));
                    prop_assert_eq!(used.len(), all_zones.min(replicas.len()));
                    prop_assert!(!replicas.contains(&NodeId(1)));
                }
            }
        }
    }
}
