//! Tests the placement of all kinds of data in clusters with several regions.

#![allow(clippy::unwrap_used)]

use api::{Locality, Placement, ReplicaSet, StateChanges};
use proptest::{collection::vec, option, prelude::*};

use super::*;
use crate::{
    HOME_REGION,
    placement::{place_catalog, place_group},
    replica_moves::MoveAction,
    replica_placement::{
        Movable, next_moves, place_range, place_volumes,
        tests::{add_node, cluster, create, settle},
    },
    state::CatalogState,
    testing::ids,
};

/// Returns a cluster with a node in each of `regions`, and each node in its own zone.
fn nodes_in(regions: &str) -> CatalogState {
    let mut state = CatalogState { version: api::VersionRange::BUILD.max, ..CatalogState::default() };
    regions.chars().for_each(|region| join(&mut state, region, None));
    state
}

fn join(state: &mut CatalogState, region: char, zone: Option<u8>) {
    add_node(state, zone.unwrap_or(state.nodes.len() as u8));
    let Locality { region: name, .. } = &mut state.nodes.last_mut().unwrap().locality;
    *name = region.to_string();
}

fn set_home(state: &mut CatalogState, region: &str) {
    state.set(HOME_REGION.to_owned(), region.to_owned(), &mut StateChanges::new()).unwrap();
}

/// Returns the regions of nodes, sorted.
fn regions(state: &CatalogState, nodes: &[NodeId]) -> String {
    let mut names =
        Vec::from_iter(nodes.iter().map(|id| state.find_node(*id).unwrap().locality.region.clone()));
    names.sort();
    names.concat()
}

/// Returns the regions of the voters of the catalog, and of another group.
fn voters(state: &CatalogState, failed: &[u64]) -> [String; 2] {
    let (cluster, failed, none) = (cluster(state), ids(failed), Placement::default());
    let placements = [
        place_catalog(&cluster, &failed, &none, |_| false),
        place_group(&cluster, &failed, &none, 3, &[].into()),
    ];
    placements.map(|placement| regions(state, &placement.voters))
}

fn partitions(state: &CatalogState) -> impl Iterator<Item = &[NodeId]> {
    state.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| &partition.replicas[..])
}

#[test]
fn groups_have_only_as_many_voters_as_the_regions_can_share() {
    for (nodes, home, expected) in [
        ("aaabbbccc", "", ["aabbc", "abc"]),
        ("aaabbbccc", "c", ["aabcc", "abc"]),
        ("aaabc", "", ["abc", "abc"]),
        ("abcd", "d", ["abd", "abd"]),
        ("abbbaa", "", ["aaabb", "aab"]),
        ("abbbaa", "b", ["aabbb", "abb"]),
        ("aabbb", "", ["aab", "aab"]),
        ("abbbb", "a", ["abbbb", "abb"]),
        ("ab", "b", ["b", "b"]),
    ] {
        let mut state = nodes_in(nodes);
        set_home(&mut state, home);
        assert_eq!(voters(&state, &[]), expected, "{nodes} with the home {home:?}");
    }
}

#[test]
fn two_regions_give_no_zone_a_needless_majority() {
    let mut state = nodes_in("");
    [('a', 0), ('a', 0), ('a', 0), ('a', 1), ('b', 2)]
        .into_iter()
        .for_each(|(region, zone)| join(&mut state, region, Some(zone)));
    assert_eq!(voters(&state, &[]), ["aab", "aab"]);
}

#[test]
fn a_node_moves_no_majority_before_it_has_joined() {
    for (nodes, expected, main) in [("aaabcb", ["abc", "abc"], None), ("aaabbbc", ["aaabb", "aab"], Some(0))]
    {
        let mut state = nodes_in(nodes);
        state.nodes.last_mut().unwrap().state = NodeState::Joining;
        assert_eq!(voters(&state, &[]), expected, "{nodes}");
        assert_eq!(Topology::of(&cluster(&state)).main, main, "{nodes}");
    }
}

#[test]
fn the_replacement_of_the_oldest_nodes_moves_no_majority() {
    let mut state = nodes_in("aabbaa");
    (0..3).for_each(|at| state.nodes[[0, 1, 4][at]].state = NodeState::Removed);
    join(&mut state, 'a', None);
    state.nodes[6].state = NodeState::Joining;
    assert_eq!(Topology::of(&cluster(&state)).main, Some(0));
}

#[test]
fn the_replacement_of_a_failed_node_gives_no_region_a_majority() {
    let mut state = nodes_in("aabbcc");
    assert_eq!(voters(&state, &[1, 2]), ["abbcc", "abc"]);
    create(&mut state, 2, None);
    create(&mut state, 6, Some(4));
    let targets = |failed: &[u64]| {
        let mut cluster = Cluster { local: NodeId(6), failed_nodes: ids(failed), ..cluster(&state) };
        cluster.live_nodes.retain(|node, _| !failed.contains(&node.0));
        let steps = next_moves(&cluster, Movable::Partitions(&state.topics)).into_iter();
        Vec::from_iter(steps.map(|step| match step.action {
            MoveAction::Begin(target) => regions(&state, &ReplicaSet::placement_of(&target).voters),
            other => panic!("{other:?}"),
        }))
    };
    let on_first = partitions(&state).filter(|replicas| replicas.contains(&NodeId(1))).count();
    assert_eq!(targets(&[1]), vec!["abc"; on_first]);
    assert_eq!(targets(&[1, 2]), [""; 0]);
}

proptest! {
    /// Nodes join in any order, while data is created. In the end, each kind of data survives the loss of each region, or
    /// with two regions that of the same one.
    #[test]
    fn all_data_survives_the_loss_of_the_same_regions(
        nodes in vec((0..4u8, 0..3u8, option::of(3..=4usize)), 3..10),
        home in option::of(0..10usize),
    ) {
        let (mut state, mut placements) = (nodes_in(""), [Placement::default(), Placement::default()]);
        for (count, (region, zone, factor)) in (1..).zip(&nodes) {
            join(&mut state, (b'a' + region).into(), Some(*zone));
            if count == nodes.len() && let Some(at) = home {
                let region = state.nodes[at % count].locality.region.clone();
                set_home(&mut state, &region);
            }
            create(&mut state, 2, factor.filter(|factor| *factor <= count));
            settle(&mut state);
            let [catalog, group] = &placements;
            placements = [place_catalog(&cluster(&state), &[], catalog, |_| false), place_group(&cluster(&state), &[], group, 3, &[].into())];
        }
        let cluster = cluster(&state);
        let topology = Topology::of(&cluster);
        let range = place_range(&cluster, api::RangeStore::Sql);
        prop_assert!(partitions(&state).chain([&range[..]]).all(|replicas| !topology.is_away(replicas[0])));
        let volumes = place_volumes(&cluster);
        let sets = partitions(&state).chain(volumes.iter().chain([&range]).map(|set| &set[..]));
        for Placement { voters, .. } in sets.map(ReplicaSet::placement_of).chain(placements) {
            prop_assert!(voters.len() >= 3 && voters.iter().any(|node| !topology.is_away(*node)));
            let in_region = |region| voters.iter().filter(|node| topology.region(**node) == Some(region)).count();
            prop_assert_eq!((0..4).find(|region| 2 * in_region(*region) > voters.len()), topology.main, "{:?}", voters);
        }
    }
}
