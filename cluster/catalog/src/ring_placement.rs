//! Decides which nodes store which token ranges of a keyspace. The functions are pure: their input is the cluster's
//! nodes and the keyspace's replication settings.
//!
//! The owners are the same as in Cassandra, because drivers compute them from the tokens of the nodes, to send each
//! request to an owner. Each range ends at a token. Its owners are found by following the ring from this token on:
//!
//! - `SimpleStrategy` takes the next nodes, wherever they are.
//! - `NetworkTopologyStrategy` takes a number of nodes from each datacenter (here: region), and prefers racks (here:
//!   zones) that have no replica yet.
//!
//! Both skip a node whose machine has a replica already, unless there are too few machines. Cassandra has no such rule. So a
//! driver may send a request to a node that passes it on.
//!
//! If other nodes should own the ranges, [`joint`] returns the ring with which the change begins, and [`ended`] the one
//! with which it ends. The steps in between are in [`ring_change`](crate::ring_change).

use std::collections::{BTreeMap, BTreeSet};

use api::{
    ChangeStage, Keyspace, NodeDescriptor, NodeState, OwnerChange, ReplicationFactors, Ring, RingChange,
    RingRange,
};
use core_types::{MAX_TOKEN, MIN_TOKEN, NodeId, Token};

use crate::FIRST_NODE;

/// Maximum number of owners of a range. During a change, requests go to the old and to the new owners.
const MAX_OWNERS: usize = 16;
const _: () = assert!(2 * MAX_OWNERS <= quorum::MAX_REPLICAS);

/// Maximum number of tokens in a range that moves: 1/64 of the ring. Each range is copied on its own, so little is lost
/// if copying is interrupted.
const MOVING_TOKENS: u64 = 1 << 58;

/// Returns the ring of a keyspace with the settings `replication`, for the current members of the cluster. `version` is
/// the version of the new ring.
pub(crate) fn place(nodes: &[NodeDescriptor], replication: &BTreeMap<String, String>, version: u64) -> Ring {
    let members = members(nodes);
    let mut tokens: Vec<(Token, &NodeDescriptor)> =
        members.iter().flat_map(|node| node.tokens.iter().map(move |token| (*token, *node))).collect();
    tokens.sort_unstable_by_key(|(token, node)| (*token, node.id));
    let Some((last, _)) = tokens.last().copied() else {
        return Ring { version, ..ring_of_first_node(nodes, replication) };
    };
    let copies = copies(&members, replication);
    let mut ranges: Vec<RingRange> = Vec::new();
    for at in 0..tokens.len() {
        let walk = tokens[at..].iter().chain(&tokens[..at]).map(|(_, node)| *node);
        push(&mut ranges, tokens[at].0, owners(walk, &copies));
    }
    if last < MAX_TOKEN {
        // The range after the last token belongs to the first token, because the ring has no end.
        let first = ranges[0].owners.clone();
        push(&mut ranges, MAX_TOKEN, first);
    }
    let owners = all_owners(&ranges);
    let regions = nodes.iter().filter(|node| owners.contains(&node.id));
    let regions = regions.map(|node| (node.id, node.locality.region.clone())).collect();
    let (change, former_owners, lost_ranges) = (None, BTreeSet::new(), Vec::new());
    Ring { version, ranges, regions, replication: replication.clone(), change, former_owners, lost_ranges }
}

/// Returns a ring in which the first node of the cluster owns everything.
pub(crate) fn ring_of_first_node(nodes: &[NodeDescriptor], replication: &BTreeMap<String, String>) -> Ring {
    let first = nodes.first();
    let region = first.map(|node| node.locality.region.clone()).unwrap_or_default();
    let ring = Ring::of_one(first.map_or(FIRST_NODE, |node| node.id), region);
    Ring { replication: replication.clone(), ..ring }
}

/// Returns whether the rows of a keyspace would have fewer copies without the node `id`.
pub(crate) fn needs_node(
    nodes: &[NodeDescriptor],
    replication: &BTreeMap<String, String>,
    id: NodeId,
) -> bool {
    let members = members(nodes);
    let others: Vec<&NodeDescriptor> = members.iter().copied().filter(|node| node.id != id).collect();
    let (all, left) = (copies(&members, replication), copies(&others, replication));
    all.iter().any(|(region, copies)| left.get(region).is_none_or(|left| left.count < copies.count))
}

/// Returns the ring at the beginning of a change from `current` to the owners of `target`. If all ranges keep their
/// owners, the result has no change, but the settings of `target`.
pub(crate) fn joint(current: &Ring, target: Ring) -> Ring {
    // A level such as `LOCAL_QUORUM` needs fewer answers if the replicas of each region are counted separately. So the
    // owners in each region must have all rows first, even if they stay the same.
    let is_by_region = |ring: &Ring| !ReplicationFactors::of(&ring.replication).by_region.is_empty();
    let counts_anew = !is_by_region(current) && is_by_region(&target);
    let is_in_several_regions = |owners: &[NodeId]| {
        let regions: BTreeSet<_> = owners.iter().map(|owner| current.regions.get(owner)).collect();
        regions.len() > 1
    };
    let ends: BTreeSet<Token> = current.ranges.iter().chain(&target.ranges).map(|range| range.last).collect();
    let mut ranges: Vec<RingRange> = Vec::new();
    let mut start = MIN_TOKEN;
    for end in ends {
        let (old, new) = (&current.range_of(end).owners, &target.range_of(end).owners);
        if old == new && !(counts_anew && is_in_several_regions(old)) {
            push(&mut ranges, end, old.clone());
        } else {
            let both: BTreeSet<NodeId> = old.iter().chain(new).copied().collect();
            let both: Vec<NodeId> = both.into_iter().collect();
            let moving = |last| {
                let change = OwnerChange { old: old.clone(), new: new.clone(), is_copied: false };
                RingRange { change: Some(change), ..RingRange::new(last, both.clone()) }
            };
            while end.abs_diff(start) > MOVING_TOKENS {
                start = start.saturating_add_unsigned(MOVING_TOKENS);
                ranges.push(moving(start));
            }
            ranges.push(moving(end));
        }
        start = end;
    }
    if ranges.iter().all(|range| range.change.is_none()) {
        return Ring { replication: target.replication, ..current.clone() };
    }
    Ring {
        version: current.version + 1,
        ranges,
        regions: target.regions.into_iter().chain(current.regions.clone()).collect(),
        replication: current.replication.clone(),
        change: Some(RingChange::new(ChangeStage::Preparing, target.replication)),
        former_owners: current.former_owners.clone(),
        lost_ranges: current.lost_ranges.clone(),
    }
}

/// Returns the ring at the end of a change. The nodes that have given up ranges become former owners.
pub(crate) fn ended(ring: &Ring) -> Ring {
    let mut ranges = Vec::new();
    for range in &ring.ranges {
        push(&mut ranges, range.last, range.new_owners().to_vec());
    }
    let owners = all_owners(&ranges);
    let regions = ring.regions.iter().filter(|(node, _)| owners.contains(*node));
    let replication = ring.change.as_ref().map_or(&ring.replication, |change| &change.replication);
    Ring {
        version: ring.version + 1,
        regions: regions.map(|(node, region)| (*node, region.clone())).collect(),
        replication: replication.clone(),
        change: None,
        former_owners: &ring.former_owners | &ring.losing_nodes(),
        lost_ranges: ring.lost_ranges.clone(),
        ranges,
    }
}

/// Adds a range that does not move, or extends the previous one if it has the same owners and does not move either.
fn push(ranges: &mut Vec<RingRange>, last: Token, owners: Vec<NodeId>) {
    match ranges.last_mut() {
        Some(previous) if previous.change.is_none() && previous.owners == owners => previous.last = last,
        _ => ranges.push(RingRange::new(last, owners)),
    }
}

fn all_owners(ranges: &[RingRange]) -> BTreeSet<NodeId> {
    ranges.iter().flat_map(|range| &range.owners).copied().collect()
}

/// Returns the nodes that can own ranges.
fn members(nodes: &[NodeDescriptor]) -> Vec<&NodeDescriptor> {
    nodes.iter().filter(|node| node.state == NodeState::Active && !node.tokens.is_empty()).collect()
}

/// Copies of each row in one region, or in all regions together.
struct Copies {
    /// Number of copies. At most the number of nodes.
    count: usize,
    /// Number of copies that may be in the same zone as another one.
    in_used_zones: usize,
    /// Number of copies that may be on the same machine as another one.
    on_used_machines: usize,
}

fn count_machines<'n>(nodes: impl IntoIterator<Item = &'n NodeDescriptor>) -> usize {
    BTreeSet::from_iter(nodes.into_iter().map(NodeDescriptor::machine)).len()
}

/// Returns how many copies each row has, by region. If the regions do not matter, the only key is `None`.
fn copies(
    members: &[&NodeDescriptor],
    replication: &BTreeMap<String, String>,
) -> BTreeMap<Option<String>, Copies> {
    let ReplicationFactors { total, by_region } = ReplicationFactors::of(replication);
    let mut copies = BTreeMap::new();
    for (region, factor) in by_region {
        let nodes: Vec<_> = members.iter().filter(|node| node.locality.region == region).collect();
        let zones: BTreeSet<&str> = nodes.iter().map(|node| node.locality.zone.as_str()).collect();
        let count = nodes.len().min(factor as usize);
        if count > 0 {
            let in_used_zones = count.saturating_sub(zones.len());
            let on_used_machines = count.saturating_sub(count_machines(nodes.into_iter().copied()));
            copies.insert(Some(region), Copies { count, in_used_zones, on_used_machines });
        }
    }
    // The settings may name only regions without nodes.
    if copies.is_empty() {
        let count = members.len().min(total as usize);
        let on_used_machines = count.saturating_sub(count_machines(members.iter().copied()));
        copies.insert(None, Copies { count, in_used_zones: count, on_used_machines });
    }
    copies
}

/// Returns the owners of a range, ascending. `walk` contains the nodes in the order of their tokens, beginning with the
/// token at which the range ends. A node occurs once for each of its tokens.
fn owners<'n>(
    walk: impl Iterator<Item = &'n NodeDescriptor> + Clone,
    copies: &BTreeMap<Option<String>, Copies>,
) -> Vec<NodeId> {
    let mut owners = BTreeSet::new();
    for (region, copies) in copies {
        let is_in_region =
            |node: &&NodeDescriptor| region.as_ref().is_none_or(|region| node.locality.region == *region);
        owners.extend(owners_in_region(walk.clone().filter(is_in_region), copies));
    }
    owners.into_iter().take(MAX_OWNERS).collect()
}

/// Returns the owners in one region. The first replicas go to different zones. If there are fewer zones than replicas,
/// the walk also takes further nodes of the same zones, as many as necessary.
fn owners_in_region<'n>(walk: impl Iterator<Item = &'n NodeDescriptor>, copies: &Copies) -> BTreeSet<NodeId> {
    let mut repeats = copies.in_used_zones;
    let (mut owners, mut used_zones) = (BTreeSet::new(), BTreeSet::new());
    let mut machine_repeats = copies.on_used_machines;
    let mut used_machines = BTreeSet::new();
    for node in walk {
        let has_used_zone = used_zones.contains(node.locality.zone.as_str());
        let has_used_machine = used_machines.contains(&node.machine());
        if owners.contains(&node.id)
            || (has_used_zone && repeats == 0)
            || (has_used_machine && machine_repeats == 0)
        {
            continue;
        }
        repeats -= usize::from(has_used_zone);
        machine_repeats -= usize::from(has_used_machine);
        used_zones.insert(node.locality.zone.as_str());
        used_machines.insert(node.machine());
        owners.insert(node.id);
        if owners.len() == copies.count {
            break;
        }
    }
    owners
}

/// Returns whether the owners of a keyspace follow from the settings that clients want, no former owner has to
/// remove rows, and no rows were lost.
pub(crate) fn is_settled(keyspace: &Keyspace) -> bool {
    let Ring { replication, change, former_owners, lost_ranges, .. } = &*keyspace.ring;
    change.is_none()
        && former_owners.is_empty()
        && lost_ranges.is_empty()
        && *replication == keyspace.replication
}

#[cfg(test)]
pub(crate) mod tests {
    use api::Locality;

    use super::*;
    use crate::placement::tests::node;

    fn member(id: u64, region: &str, zone: &str, tokens: &[Token]) -> NodeDescriptor {
        let locality = Locality::new(region, zone);
        NodeDescriptor { locality, tokens: tokens.to_vec(), ..node(id, zone, NodeState::Active) }
    }

    /// Returns replication settings.
    pub(crate) fn settings(settings: &[(&str, &str)]) -> BTreeMap<String, String> {
        settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn placed(nodes: &[NodeDescriptor], replication: &[(&str, &str)]) -> Vec<(Token, Vec<u64>)> {
        let ring = place(nodes, &settings(replication), 1);
        let ids = |range: &RingRange| range.owners.iter().map(|id| id.0).collect();
        ring.ranges.iter().map(|range| (range.last, ids(range))).collect()
    }

    #[test]
    fn the_simple_strategy_takes_the_next_nodes() {
        let nodes = [
            member(1, "r", "a", &[-10, 20]),
            member(2, "r", "a", &[0]),
            member(3, "q", "a", &[10]),
            NodeDescriptor { state: NodeState::Removed, ..member(4, "r", "a", &[5]) },
        ];
        let simple = |factor| placed(&nodes, &[("class", "SimpleStrategy"), ("replication_factor", factor)]);
        let by_one = [(-10, vec![1]), (0, vec![2]), (10, vec![3]), (MAX_TOKEN, vec![1])];
        assert_eq!(simple("1"), by_one);
        assert_eq!(
            simple("2"),
            [(-10, vec![1, 2]), (0, vec![2, 3]), (10, vec![1, 3]), (MAX_TOKEN, vec![1, 2])]
        );
        assert_eq!(simple("3"), [(MAX_TOKEN, vec![1, 2, 3])]);
        assert_eq!(simple("9"), [(MAX_TOKEN, vec![1, 2, 3])]);
    }

    #[test]
    fn the_network_topology_strategy_counts_by_region_and_spreads_over_zones() {
        let nodes = [
            member(1, "r", "a", &[0]),
            member(2, "r", "a", &[10]),
            member(3, "r", "b", &[20]),
            member(4, "q", "a", &[30]),
        ];
        let by_region = |factors: &[(&str, &str)]| {
            placed(&nodes, &[&[("class", "NetworkTopologyStrategy")], factors].concat())
        };
        let of_r = [(0, vec![1, 3]), (10, vec![2, 3]), (MAX_TOKEN, vec![1, 3])];
        assert_eq!(by_region(&[("r", "2")]), of_r);
        assert_eq!(by_region(&[("r", "3"), ("q", "1")]), [(MAX_TOKEN, vec![1, 2, 3, 4])]);
        assert_eq!(
            by_region(&[("gone", "1")])[0],
            (0, vec![1]),
            "a region without nodes cannot own anything"
        );
    }

    #[test]
    fn ranges_that_move_are_cut_into_small_ones() {
        let nodes = [member(1, "r", "a", &[0]), member(2, "r", "a", &[100])];
        let by_one = settings(&[("class", "SimpleStrategy"), ("replication_factor", "1")]);
        let target = place(&nodes, &by_one, 1);
        let begun = joint(&place(&nodes[..1], &by_one, 1), target.clone());
        let moving: Vec<Token> =
            begun.ranges.iter().filter(|range| range.change.is_some()).map(|range| range.last).collect();
        assert_eq!(moving, [100], "the others stay on node 1");
        assert_eq!(ended(&begun), Ring { version: 3, former_owners: [NodeId(1)].into(), ..target.clone() });

        let back = joint(&target, place(&[member(3, "r", "a", &[0])], &by_one, 1));
        let lasts: Vec<Token> = back.ranges.iter().map(|range| range.last).collect();
        assert!(back.ranges.iter().all(|range| range.change.is_some()));
        assert_eq!((lasts.len(), lasts[31..34].to_vec()), (65, vec![0, 100, 100 + (1 << 58)]));
        assert!(lasts.windows(2).all(|pair| pair[0].abs_diff(pair[1]) <= MOVING_TOKENS));
    }

    #[test]
    fn owners_in_several_regions_are_compared_before_they_are_counted_separately() {
        let nodes = [member(1, "r", "a", &[0]), member(2, "q", "a", &[10])];
        let simple = settings(&[("class", "SimpleStrategy"), ("replication_factor", "2")]);
        let by_region = settings(&[("class", "NetworkTopologyStrategy"), ("r", "1"), ("q", "1")]);
        let place = |replication| place(&nodes, replication, 1);
        let begun = joint(&place(&simple), place(&by_region));
        assert!(begun.ranges.iter().all(|range| range.change.is_some()));
        assert!(begun.gaining_nodes().is_empty() && begun.losing_nodes().is_empty());
        assert_eq!(joint(&place(&by_region), place(&simple)), place(&simple), "these settings hold at once");
    }

    #[test]
    fn a_node_is_needed_if_there_would_be_fewer_copies_without_it() {
        let nodes = [member(1, "r", "a", &[0]), member(2, "r", "a", &[10]), member(3, "q", "a", &[20])];
        let needed = |replication: &[(&str, &str)]| {
            [1, 3].map(|id| needs_node(&nodes, &settings(replication), NodeId(id)))
        };
        let by_region = ("class", "NetworkTopologyStrategy");
        assert_eq!(needed(&[("class", "SimpleStrategy"), ("replication_factor", "3")]), [true, true]);
        assert_eq!(needed(&[("class", "SimpleStrategy"), ("replication_factor", "2")]), [false, false]);
        assert_eq!(needed(&[by_region, ("r", "2")]), [true, false]);
        assert_eq!(needed(&[by_region, ("r", "1"), ("q", "1")]), [false, true]);
    }
}
