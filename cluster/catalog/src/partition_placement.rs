//! Chooses the nodes of new partitions, and the partitions that should move.
//!
//! The goals are, in this order:
//!
//! 1. A partition has its number of replicas, on active nodes with the listener for topics.
//! 2. Its replicas are spread over the zones.
//! 3. The nodes have equally many replicas: first of each topic, then of all topics together.
//! 4. The same holds for preferred leaders.
//!
//! Only numbers count, not sizes or traffic. A move begins only if all its nodes are alive.

use std::collections::BTreeMap;

use api::{Cluster, NewPartitions, NodeDescriptor, NodeState, Topic, TopicPartition, Topics};
use core_types::{Error, NodeId};

use crate::{
    partition_moves::{MoveAction, MoveStep},
    replica_sets::has_majority,
    ring_change::is_in,
    topics::MAX_REPLICAS,
};

/// Number of replicas if a topic names none and the cluster has enough nodes.
const DEFAULT_REPLICAS: usize = 3;
/// Maximum number of moves that make progress at the same time.
const MAX_MOVES: usize = 128;

/// Chooses the nodes of new partitions. See [`api::Logs::place`].
pub fn place(
    (cluster, topics): (&Cluster, &Topics),
    existing: &[TopicPartition],
    count: usize,
    replication_factor: Option<usize>,
) -> Result<NewPartitions, Error> {
    let mut planner = Planner::new(cluster, topics);
    let brokers = planner.candidates.len();
    let wanted = replication_factor.unwrap_or(brokers.clamp(1, DEFAULT_REPLICAS));
    if wanted > brokers.min(MAX_REPLICAS) {
        return Err(Error::invalid(format!(
            "the replication factor is {wanted}, but the number of brokers is {brokers}, and the limit is {MAX_REPLICAS}"
        )));
    }
    planner.topic = Load::of(existing.iter());
    let mut replicas = Vec::new();
    for _ in 0..count {
        let ids = planner.candidates.iter().map(|node| node.id);
        let leader =
            ids.min_by_key(|&id| (!planner.is_live(id), planner.leaders_on(id), planner.replicas_on(id)));
        let mut nodes = planner.fill(leader.into_iter().collect(), wanted, |_| true);
        // A node that is down gets no vote if another one can have it.
        nodes.sort_by_key(|node| !planner.is_live(*node));
        planner.count(&nodes, 1);
        replicas.push(nodes);
    }
    Ok(NewPartitions { replicas, is_assigned: false })
}

/// Returns the moves that should begin now.
pub fn next_moves(cluster: &Cluster, topics: &Topics) -> Vec<MoveStep> {
    let mut planner = Planner::new(cluster, topics);
    let all = topics.iter().flat_map(|topic| &topic.partitions);
    let running =
        all.filter(|partition| partition.is_moving() && planner.can_move(partition, partition.wanted()));
    let (room, mut steps) = (MAX_MOVES.saturating_sub(running.count()), Vec::new());
    // Missing replicas come first, in all topics.
    for plan in [Planner::repair, Planner::improve] {
        for topic in topics.iter() {
            planner.topic = Load::of(topic.partitions.iter());
            for (index, partition) in topic.partitions.iter().enumerate() {
                let target = if steps.len() < room { plan(&planner, topic, partition) } else { None };
                let Some(target) = target.filter(|target| planner.can_move(partition, target)) else {
                    continue;
                };
                planner.count(partition.wanted(), -1);
                planner.count(&target, 1);
                let (group, number, action) =
                    (partition.group, partition.moves.number, MoveAction::Begin(target));
                steps.push(MoveStep { topic: topic.id, partition: index, group, number, action });
            }
        }
        if !steps.is_empty() {
            break;
        }
    }
    steps
}

/// Counts the replicas and the preferred leaders on each node, as they will be after the moves in progress.
#[derive(Default)]
struct Load {
    replicas: BTreeMap<NodeId, i64>,
    leaders: BTreeMap<NodeId, i64>,
}

impl Load {
    fn of<'a>(partitions: impl Iterator<Item = &'a TopicPartition>) -> Load {
        let mut load = Load::default();
        partitions.for_each(|partition| load.count(partition.wanted(), 1));
        load
    }

    fn count(&mut self, replicas: &[NodeId], amount: i64) {
        *self.leaders.entry(replicas[0]).or_default() += amount;
        replicas.iter().for_each(|node| *self.replicas.entry(*node).or_default() += amount);
    }
}

/// A number for the present topic, and for all topics together.
type Counts = (i64, i64);

/// Returns how much more even two nodes get if the first one gives a replica or leader to the second. Returns `None` if
/// they get no more even.
fn gain(from: Counts, to: Counts) -> Option<Counts> {
    let (topic, total) = (from.0 - to.0, from.1 - to.1);
    (topic >= 2 || (topic == 1 && total >= 2)).then_some((topic, total))
}

struct Planner<'a> {
    cluster: &'a Cluster,
    /// Nodes that may get replicas.
    candidates: Vec<&'a NodeDescriptor>,
    /// Load of the topic that is being planned.
    topic: Load,
    total: Load,
}

impl<'a> Planner<'a> {
    fn new(cluster: &'a Cluster, topics: &Topics) -> Planner<'a> {
        let candidates = cluster.nodes.iter().filter(|node| node.takes_partitions()).collect();
        let total = Load::of(topics.iter().flat_map(|topic| &topic.partitions));
        Planner { cluster, candidates, topic: Load::default(), total }
    }

    fn count(&mut self, replicas: &[NodeId], amount: i64) {
        self.topic.count(replicas, amount);
        self.total.count(replicas, amount);
    }

    fn replicas_on(&self, node: NodeId) -> Counts {
        [&self.topic, &self.total].map(|load| load.replicas.get(&node).copied().unwrap_or(0)).into()
    }

    fn leaders_on(&self, node: NodeId) -> Counts {
        [&self.topic, &self.total].map(|load| load.leaders.get(&node).copied().unwrap_or(0)).into()
    }

    fn is_live(&self, node: NodeId) -> bool {
        self.cluster.is_live(node)
    }

    fn candidate(&self, id: NodeId) -> Option<&'a NodeDescriptor> {
        self.candidates.iter().find(|node| node.id == id).copied()
    }

    fn can_move(&self, partition: &TopicPartition, target: &[NodeId]) -> bool {
        target.iter().all(|node| self.is_live(*node)) && has_majority(partition, |node| self.is_live(node))
    }

    /// Returns how many of `replicas` are in the zone of `node`, apart from `ignored`.
    fn count_in_zone(&self, node: &NodeDescriptor, replicas: &[NodeId], ignored: NodeId) -> usize {
        let others = replicas.iter().filter(|id| **id != ignored).filter_map(|id| self.candidate(*id));
        others.filter(|other| other.locality == node.locality).count()
    }

    /// Adds the best nodes for which `may_add` is true, until there are `count` replicas or no such nodes are left.
    fn fill(&self, mut replicas: Vec<NodeId>, count: usize, may_add: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        while replicas.len() < count {
            let free = self.candidates.iter().filter(|node| !replicas.contains(&node.id) && may_add(node.id));
            let best = free.min_by_key(|node| {
                (
                    self.count_in_zone(node, &replicas, node.id),
                    !self.is_live(node.id),
                    self.replicas_on(node.id),
                )
            });
            let Some(best) = best else { break };
            replicas.push(best.id);
        }
        replicas
    }

    /// Returns new nodes for a partition that has too few replicas, or replicas on nodes that leave.
    fn repair(&self, topic: &Topic, partition: &TopicPartition) -> Option<Vec<NodeId>> {
        let wanted = partition.wanted();
        let count = topic.replication_factor.unwrap_or(DEFAULT_REPLICAS).min(self.candidates.len());
        let kept: Vec<NodeId> =
            wanted.iter().copied().filter(|node| self.candidate(*node).is_some()).collect();
        if kept.len() == wanted.len() && (partition.is_moving() || kept.len() >= count) {
            return None;
        }
        // A lost node keeps its vote until another one can take it. Two live voters of three are safer than one of one.
        let may_shrink = topic.replication_factor.is_none()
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

    /// Returns new nodes for a partition if the zones or the load of the nodes get more even by this.
    fn improve(&self, topic: &Topic, partition: &TopicPartition) -> Option<Vec<NodeId>> {
        let mut replicas = partition.replicas.clone();
        let is_usable = |id: &NodeId| self.candidate(*id).filter(|_| self.is_live(*id));
        let nodes: Vec<&NodeDescriptor> = replicas.iter().map(is_usable).collect::<Option<_>>()?;
        if topic.is_assigned || partition.is_moving() {
            return None;
        }
        let free =
            self.candidates.iter().filter(|node| !replicas.contains(&node.id) && self.is_live(node.id));
        let exchanges =
            free.flat_map(|to| nodes.iter().enumerate().map(move |(index, from)| (index, *from, *to)));
        let useful = exchanges.filter_map(|(index, from, to)| {
            let in_zone = |node| self.count_in_zone(node, &replicas, from.id);
            let zone_gain = in_zone(from).checked_sub(in_zone(to))?;
            let load_gain = gain(self.replicas_on(from.id), self.replicas_on(to.id));
            (zone_gain > 0 || load_gain.is_some()).then_some((zone_gain, load_gain, index, to.id))
        });
        if let Some((_, _, index, to)) = useful.max() {
            replicas[index] = to;
            return Some(replicas);
        }
        let gain_of = |index: usize| {
            Some((gain(self.leaders_on(replicas[0]), self.leaders_on(replicas[index]))?, index))
        };
        let (_, leader) = (1..replicas.len()).filter_map(gain_of).max()?;
        replicas.swap(0, leader);
        Some(replicas)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::BTreeSet;

    use api::{LOGS_LISTENER, LiveNode, StateChanges, TopicChange};
    use proptest::prelude::*;

    use super::*;
    use crate::{placement::tests::node, state::CatalogState};

    fn add_node(state: &mut CatalogState, zone: u8) {
        let mut node = node(state.nodes.len() as u64 + 1, &zone.to_string(), NodeState::Active);
        node.addresses.insert(LOGS_LISTENER.to_owned(), ([0; 4].into(), 1));
        state.nodes.push(node);
    }

    fn cluster(state: &CatalogState) -> Cluster {
        let live = LiveNode { serves_clients: true, schema_version: 0 };
        let live_nodes = state.nodes.iter().map(|node| (node.id, live)).collect();
        Cluster { live_nodes, ..state.cluster(NodeId(1)) }
    }

    fn create(state: &mut CatalogState, count: usize, replication_factor: Option<usize>) {
        let partitions = place((&cluster(state), &state.topics), &[], count, replication_factor).unwrap();
        let id = u128::from(state.created_partitions);
        let (name, settings) = (id.to_string(), [].into());
        let change = TopicChange::Create { name, id, settings, replication_factor, partitions };
        state.change_topics(change, &mut StateChanges::new()).unwrap();
    }

    /// Makes all planned moves. Returns their number.
    fn settle(state: &mut CatalogState) -> usize {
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

    proptest! {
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
                for TopicPartition { replicas, .. } in &topic.partitions {
                    let used: BTreeSet<u8> = replicas.iter().map(|node| zones[node.0 as usize - 1]).collect();
                    prop_assert_eq!(replicas.len(), topic.replication_factor.unwrap_or(3));
                    prop_assert_eq!(used.len(), all_zones.min(replicas.len()));
                    prop_assert!(!replicas.contains(&NodeId(1)));
                }
            }
        }
    }
}
