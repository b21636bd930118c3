//! Chooses the nodes of new partitions, volumes and ranges, and those that should move.
//!
//! The goals are, in this order:
//!
//! 1. A partition has its number of replicas, or three instead of two, on active nodes with the listener for topics.
//!    Volumes and ranges need no listener. A node that has [failed](Cluster::failed_nodes) loses its replicas
//!    if other nodes can take them, unless a region would thus gain a majority that it should not have.
//! 2. No machine has two of its replicas, unless there are too few machines.
//! 3. No replica goes to a node whose [disk](DiskLevel) is nearly full, if another one can take it. Such a node gives its
//!    replicas away, one at a time, but only if their spread stays as good.
//! 4. Its replicas are spread over the regions and zones, and its preferred leader is at home: see `topology`.
//! 5. The nodes with the most room have equally many replicas: first of each topic, then of all topics together, within 5 %.
//! 6. The same holds for the preferred leaders of partitions and ranges.
//!
//! Only numbers count, not sizes or traffic. A move begins only if all its nodes are alive.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use api::{
    Cluster, DEFAULT_REPLICAS, DiskLevel, NewPartitions, NodeDescriptor, NodeState, RangeStore, ReplicaSet,
    Topic, Topics,
};
use core_types::{Error, NodeId};

use crate::{
    replica_moves::{MoveAction, MoveStep},
    ring_change::is_in,
    topics::MAX_REPLICAS,
    topology::{Crowding, Topology},
};

/// Maximum number of moves that make progress at the same time.
const MAX_MOVES: usize = 128;
/// Maximum number of volumes, and of ranges, that one node copies at the same time. If further nodes join soon after it,
/// the node has then got no more than its final share.
const MAX_COPIES_PER_NODE: usize = 4;
/// Number of the volumes that a cluster has at least.
const MIN_VOLUMES: usize = 64;
/// Number of the replicas of volumes that each node should have.
const VOLUMES_PER_NODE: usize = 16;
/// Lets the numbers of replicas or leaders on two nodes differ by this percentage without a move.
/// Clients notice each move, so a few new or deleted partitions should not move others.
const TOLERANCE_PERCENT: i64 = 5;

/// Chooses the nodes of new partitions. See [`api::Logs::place`].
pub(crate) fn place(
    (cluster, topics): (&Cluster, &Topics),
    existing: &[ReplicaSet],
    count: usize,
    replication_factor: Option<usize>,
) -> Result<NewPartitions, Error> {
    let mut planner = Planner::new(cluster, Movable::Partitions(topics));
    let brokers = planner.candidates.len();
    let wanted = replication_factor.unwrap_or(brokers.clamp(1, DEFAULT_REPLICAS));
    let wanted = with_tolerance(wanted).min(brokers).max(wanted);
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

/// Chooses the nodes of the volumes that the cluster lacks. Each has three replicas, or one on each node of a smaller cluster.
pub(crate) fn place_volumes(cluster: &Cluster) -> Vec<Vec<NodeId>> {
    let for_nodes = (VOLUMES_PER_NODE * cluster.active_nodes().count()).div_ceil(DEFAULT_REPLICAS);
    let count = for_nodes.max(MIN_VOLUMES).saturating_sub(cluster.volumes.len());
    place_on_active_nodes(cluster, Movable::Volumes, Family::of_volumes(cluster), count)
}

/// Chooses the nodes of a new range: three, or each node of a smaller cluster.
pub(crate) fn place_range(cluster: &Cluster, store: RangeStore) -> Vec<NodeId> {
    place_on_active_nodes(cluster, Movable::Ranges, Family::of_ranges(cluster, store), 1).concat()
}

fn place_on_active_nodes(
    cluster: &Cluster,
    kind: Movable<'_>,
    family: Family<'_>,
    count: usize,
) -> Vec<Vec<NodeId>> {
    let mut planner = Planner::new(cluster, kind);
    planner.family = family.load();
    let replicas = planner.candidates.len().min(DEFAULT_REPLICAS);
    if replicas == 0 { Vec::new() } else { planner.place(count, replicas) }
}

/// A kind of replica sets whose moves are planned together.
#[derive(Clone, Copy)]
pub enum Movable<'a> {
    Partitions(&'a Topics),
    Volumes,
    Ranges,
}

impl<'a> Movable<'a> {
    fn families(self, cluster: &'a Cluster) -> Vec<Family<'a>> {
        match self {
            Movable::Partitions(topics) => topics.iter().map(|topic| Family::of_topic(topic)).collect(),
            Movable::Volumes => vec![Family::of_volumes(cluster)],
            Movable::Ranges => RangeStore::ALL.map(|store| Family::of_ranges(cluster, store)).into(),
        }
    }
}

/// Returns the moves that should begin now.
pub(crate) fn next_moves(cluster: &Cluster, kind: Movable<'_>) -> Vec<MoveStep> {
    // A cluster may have thousands of small partitions, which would take too long a few at a time.
    let per_node = if matches!(kind, Movable::Partitions(_)) { MAX_MOVES } else { MAX_COPIES_PER_NODE };
    plan_moves(cluster, kind, MAX_MOVES, per_node)
}

/// Returns the moves that would begin now if their number had no limit.
pub fn pending_moves(cluster: &Cluster, kind: Movable<'_>) -> Vec<MoveStep> {
    plan_moves(cluster, kind, usize::MAX, usize::MAX)
}

fn plan_moves(cluster: &Cluster, kind: Movable<'_>, max_moves: usize, max_per_node: usize) -> Vec<MoveStep> {
    let families = kind.families(cluster);
    let mut planner = Planner::new(cluster, kind);
    let mut room = max_moves;
    for (_, set) in families.iter().flat_map(Family::sets) {
        if set.is_moving() && planner.can_move(set, set.wanted()) {
            room = room.saturating_sub(1);
            planner.count_move(set, set.wanted());
        }
    }
    let mut steps = Vec::new();
    // Missing replicas come first, in all families.
    for plan in [Planner::repair, Planner::replace_failed, Planner::relieve, Planner::improve] {
        for family in &families {
            planner.family = family.load();
            for (index, set) in family.sets() {
                let target = if steps.len() < room { plan(&planner, family, set) } else { None };
                let Some(target) = target.filter(|target| planner.can_move(set, target)) else { continue };
                let is_busy = |node: &NodeId| {
                    set.added_by(*node).is_none() && planner.copies.get(node) >= Some(&max_per_node)
                };
                if target.iter().any(is_busy) {
                    continue;
                }
                planner.count_move(set, &target);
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

/// Replica sets that are spread evenly: the partitions of one topic, all volumes, or the ranges of one store. See [`Topic`]
/// for the fields.
struct Family<'a> {
    /// `None` for the volumes and the ranges.
    topic: Option<u128>,
    /// The list in the catalog that has the sets.
    list: &'a [ReplicaSet],
    /// Selects the ranges of one store from `list`.
    store: Option<RangeStore>,
    replication_factor: Option<usize>,
    is_assigned: bool,
    has_leaders: bool,
}

impl<'a> Family<'a> {
    fn of_topic(topic: &'a Topic) -> Family<'a> {
        let Topic { id, replication_factor, is_assigned, .. } = *topic;
        Family {
            topic: Some(id),
            list: &topic.partitions,
            store: None,
            replication_factor,
            is_assigned,
            has_leaders: true,
        }
    }

    fn of_volumes(cluster: &'a Cluster) -> Family<'a> {
        let list = &cluster.volumes;
        Family {
            topic: None,
            list,
            store: None,
            replication_factor: None,
            is_assigned: false,
            has_leaders: false,
        }
    }

    fn of_ranges(cluster: &'a Cluster, store: RangeStore) -> Family<'a> {
        Family { list: &cluster.ranges, store: Some(store), has_leaders: true, ..Family::of_volumes(cluster) }
    }

    /// Returns the sets, each with its position in the catalog's list.
    fn sets(&self) -> impl Iterator<Item = (usize, &'a ReplicaSet)> {
        self.list.iter().enumerate().filter(|(_, set)| self.store.is_none_or(|store| store.has(set)))
    }

    fn load(&self) -> Load {
        Load::of(self.sets().map(|(_, set)| set))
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
    /// Level of the live candidate with the most room.
    lowest_level: DiskLevel,
    /// For each node, the number of replicas that running and planned moves give to it.
    copies: BTreeMap<NodeId, usize>,
    /// The nodes from which running and planned moves take a replica.
    giving: BTreeSet<NodeId>,
}

impl<'a> Planner<'a> {
    fn new(cluster: &'a Cluster, kind: Movable<'_>) -> Planner<'a> {
        let needs_listener = matches!(kind, Movable::Partitions(_));
        let candidates =
            Vec::from_iter(cluster.active_nodes().filter(|node| !needs_listener || node.takes_partitions()));
        let live = candidates.iter().filter(|node| cluster.is_live(node.id));
        Planner {
            cluster,
            topology: Topology::of(cluster),
            family: Load::default(),
            total: Load::of(kind.families(cluster).iter().flat_map(Family::sets).map(|(_, set)| set)),
            lowest_level: live.map(|node| cluster.disk_level(node.id)).min().unwrap_or_default(),
            copies: BTreeMap::new(),
            giving: BTreeSet::new(),
            candidates,
        }
    }

    /// Chooses `replicas` nodes for each of `count` new sets.
    fn place(&mut self, count: usize, replicas: usize) -> Vec<Vec<NodeId>> {
        let mut sets = Vec::new();
        for _ in 0..count {
            let ids = self.candidates.iter().map(|node| node.id);
            let leader = ids.min_by_key(|&id| {
                let load = (self.leaders_on(id), self.replicas_on(id));
                (!self.is_live(id), self.lacks_room(id), self.topology.is_away(id), load)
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

    /// Notes which nodes get and lose a replica if `set` moves to `target`.
    fn count_move(&mut self, set: &ReplicaSet, target: &[NodeId]) {
        for node in target.iter().filter(|node| !set.replicas.contains(node)) {
            *self.copies.entry(*node).or_default() += 1;
        }
        self.giving.extend(set.replicas.iter().filter(|node| !target.contains(node)));
    }

    /// Returns whether the disk of a node is fuller than that of another node that could take its replicas.
    fn lacks_room(&self, node: NodeId) -> bool {
        self.cluster.disk_level(node) > self.lowest_level
    }

    /// Returns whether a node is nearly full, while another one is not.
    fn is_spared(&self, node: NodeId) -> bool {
        self.lacks_room(node) && self.cluster.disk_level(node) >= DiskLevel::NearlyFull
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
            let shares_machine = |node: &NodeDescriptor| self.topology.shares_machine(node.id, &replicas);
            // A machine that is down counts too, because a second copy on another one would add no safety.
            let may_share = self.candidates.iter().all(|node| shares_machine(node));
            let free = self.candidates.iter().filter(|node| {
                !replicas.contains(&node.id) && may_add(node.id) && (may_share || !shares_machine(node))
            });
            let voters = voters_among(count);
            let rate = |id: NodeId| {
                let with_node = [&replicas[..], &[id]].concat();
                let crowding = self.topology.crowding(&with_node, voters);
                (crowding, !self.is_live(id), self.lacks_room(id), self.replicas_on(id))
            };
            // Sparing a nearly full node may cost a zone, but must neither give a region the majority nor take a dead node.
            let can_stand_in = |id: NodeId| {
                let with_node = [&replicas[..], &[id]].concat();
                let is_wrong =
                    with_node.len() <= voters && self.topology.has_wrong_majority(&with_node, voters);
                !self.is_spared(id) && self.is_live(id) && !is_wrong
            };
            let free = free.map(|node| node.id);
            let best = match free.clone().min_by_key(|id| rate(*id)) {
                Some(best) if self.is_spared(best) => {
                    free.filter(|id| can_stand_in(*id)).min_by_key(|id| rate(*id)).or(Some(best))
                }
                best => best,
            };
            let Some(best) = best else { break };
            replicas.push(best);
        }
        replicas
    }

    /// Returns new nodes for a partition that has too few replicas, or replicas on nodes that leave.
    fn repair(&self, family: &Family<'_>, partition: &ReplicaSet) -> Option<Vec<NodeId>> {
        let wanted = partition.wanted();
        // A user may have given some partitions more replicas than the others.
        let assigned = if family.is_assigned { wanted.len() } else { 0 };
        let asked = family.replication_factor.unwrap_or(DEFAULT_REPLICAS).max(assigned);
        let count = with_tolerance(asked).min(self.candidates.len());
        let kept: Vec<NodeId> =
            wanted.iter().copied().filter(|node| self.candidate(*node).is_some()).collect();
        if kept.len() == wanted.len() && (partition.is_moving() || kept.len() >= count) {
            return None;
        }
        // A lost node keeps its vote until another one can take it. Two live voters of three are safer than one of one.
        // Only a decommission may shrink the set, and never below a replication factor that the user has set.
        let may_shrink =
            wanted.iter().any(|node| is_in(&self.cluster.nodes, *node, NodeState::Decommissioning));
        let demanded = family.replication_factor.map_or(1, |_| asked);
        let least = if may_shrink { count.max(demanded).min(wanted.len()) } else { wanted.len() };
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

    /// Returns new nodes for a partition that has a replica on a nearly full node, unless that node gives another one away.
    fn relieve(&self, family: &Family<'_>, partition: &ReplicaSet) -> Option<Vec<NodeId>> {
        let replicas = &partition.replicas;
        let must_give = |node: &NodeId| {
            self.cluster.disk_level(*node) >= DiskLevel::NearlyFull && !self.giving.contains(node)
        };
        let index =
            replicas.iter().position(must_give).filter(|_| !family.is_assigned && !partition.is_moving())?;
        let exchanged = |to: NodeId| [&replicas[..index], &[to], &replicas[index + 1..]].concat();
        let free = self.candidates.iter().map(|node| node.id).filter(|id| {
            !replicas.contains(id) && self.is_live(*id) && self.cluster.disk_level(*id) == DiskLevel::Roomy
        });
        let best = free.min_by_key(|id| (self.crowding(&exchanged(*id)), self.replicas_on(*id)))?;
        Some(exchanged(best)).filter(|target| self.crowding(target) <= self.crowding(replicas))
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
        let free = ids.filter(|id| !replicas.contains(id) && self.is_live(*id) && !self.is_spared(*id));
        let exchanges = free.flat_map(|to| (0..replicas.len()).map(move |index| (index, to)));
        let exchanges = exchanges.filter_map(|(index, to)| {
            changed.copy_from_slice(&replicas);
            changed[index] = to;
            let load_gain = gain(self.replicas_on(replicas[index]), self.replicas_on(to));
            Some((rate(&changed, load_gain.filter(|_| !self.lacks_room(to)))?, index, to))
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

/// Returns the number of replicas for a partition that asks for `count`. A partition that asks for two gets three,
/// because only one of two replicas votes, and its loss would stop the partition.
fn with_tolerance(count: usize) -> usize {
    if count == 2 { DEFAULT_REPLICAS } else { count }
}

/// Returns the number of voters among `count` replicas: see [`ReplicaSet::placement_of`].
fn voters_among(count: usize) -> usize {
    count - usize::from(count.is_multiple_of(2))
}

#[cfg(test)]
mod scale_tests;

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
            let steps = next_moves(&cluster(state), Movable::Partitions(&state.topics));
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
    fn two_replicas_get_a_third_as_long_as_there_is_a_node_for_it() {
        let mut state = CatalogState::default();
        (0..2).for_each(|_| add_node(&mut state, 0));
        create(&mut state, 6, Some(2));
        assert_eq!((settle(&mut state), &load(&state)[0]), (0, &vec![6; 2]));
        add_node(&mut state, 0);
        settle(&mut state);
        assert_eq!(load(&state)[0], [6; 3]);

        // The third replica must not keep its node from leaving.
        state.nodes[0].state = NodeState::Decommissioning;
        settle(&mut state);
        assert_eq!(load(&state)[0], [6; 2]);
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
            next_moves(&cluster, Movable::Partitions(&state.topics))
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
                let steps = next_moves(&cluster(&state), Movable::Partitions(&state.topics));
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
                    prop_assert_eq!(replicas.len(), if topic.replication_factor == Some(1) { 1 } else { 3 });
                    prop_assert_eq!(used.len(), all_zones.min(replicas.len()));
                    prop_assert!(!replicas.contains(&NodeId(1)));
                }
            }
        }
    }
}
