//! Tests the placement on machines with several nodes, on disks that fill, and in large clusters.

#![allow(clippy::unwrap_used)]

use api::{StateChanges, VersionRange};
use proptest::prelude::*;

use super::{
    tests::{add_node, cluster, create},
    *,
};
use crate::{placement::place_group, ring_placement, state::CatalogState, testing::ids, token_placement};

/// Returns a cluster with a node on each of these machines. `zone_of` gets a machine.
fn nodes_on(machines: &[u8], zone_of: impl Fn(u8) -> u8) -> CatalogState {
    let mut state = CatalogState { version: VersionRange::BUILD.max, ..CatalogState::default() };
    for machine in machines {
        let tokens = token_placement::place(&state.nodes, "r");
        add_node(&mut state, zone_of(*machine));
        let node = state.nodes.last_mut().unwrap();
        node.locality.machine = Some(machine.to_string());
        node.tokens = tokens;
    }
    state
}

fn add_volumes(state: &mut CatalogState, cluster: &Cluster) {
    state.add_volumes(state.volumes.len(), place_volumes(cluster), &mut StateChanges::new()).unwrap();
}

/// Makes the moves that would begin now, and returns their number.
fn move_volumes(state: &mut CatalogState, cluster: &Cluster) -> usize {
    let steps = next_moves(cluster, Movable::Volumes);
    let finish =
        |step: &MoveStep| MoveStep { number: step.number + 1, action: MoveAction::Finish(1), ..*step };
    let finished = Vec::from_iter(steps.iter().map(finish));
    let count = steps.len();
    state.move_partitions([steps, finished].concat(), &mut StateChanges::new());
    count
}

fn volumes_on(state: &CatalogState, node: u64) -> usize {
    state.volumes.iter().filter(|volume| volume.replicas.contains(&NodeId(node))).count()
}

fn with_levels(state: &CatalogState, levels: &[(u64, DiskLevel)]) -> Cluster {
    Cluster {
        disk_levels: levels.iter().map(|(node, level)| (NodeId(*node), *level)).collect(),
        ..cluster(state)
    }
}

proptest! {
    #[test]
    fn no_kind_of_data_has_two_copies_on_a_machine_unless_there_are_too_few(
        machines in proptest::collection::vec(0..5u8, 3..10),
        zones in 1..4u8,
    ) {
        let mut state = nodes_on(&machines, |machine| machine % zones);
        create(&mut state, 5, Some(3));
        let cluster = cluster(&state);
        let mut sets = place_volumes(&cluster);
        sets.push(place_range(&cluster, RangeStore::Objects));
        sets.push(place_group(&cluster, &[], &Default::default(), 3, &[].into()).voters);
        sets.extend(state.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.replicas.clone()));
        for (class, name) in [("SimpleStrategy", "replication_factor"), ("NetworkTopologyStrategy", "r")] {
            let settings = ring_placement::tests::settings(&[("class", class), (name, "3")]);
            sets.extend(ring_placement::place(&state.nodes, &settings, 1).ranges.into_iter().map(|it| it.owners));
        }
        for set in sets {
            let used = BTreeSet::from_iter(set.iter().map(|node| machines[node.0 as usize - 1]));
            prop_assert_eq!((set.len(), used.len()), (3, BTreeSet::from_iter(&machines).len().min(3)));
        }
    }
}

#[test]
fn the_copies_of_a_failed_machine_do_not_join_others_on_their_machine() {
    let mut state = nodes_on(&[0, 0, 1, 1, 2, 2], |_| 0);
    let all = cluster(&state);
    add_volumes(&mut state, &all);
    let planned = |failed: &[u64]| {
        let mut cluster = Cluster { failed_nodes: ids(failed), ..cluster(&state) };
        cluster.live_nodes.retain(|node, _| !failed.contains(&node.0));
        pending_moves(&cluster, Movable::Volumes)
    };
    assert_eq!(planned(&[5, 6]), []);
    let goes_to_sibling =
        |step: &MoveStep| matches!(&step.action, MoveAction::Begin(to) if to.contains(&NodeId(6)));
    assert!(planned(&[5]).len() == 32 && planned(&[5]).iter().all(goes_to_sibling));
}

#[test]
fn a_nearly_full_node_gives_one_replica_away_at_a_time_and_gets_none_back() {
    let mut state = nodes_on(&[0, 1, 2, 3], |_| 0);
    let all = cluster(&state);
    add_volumes(&mut state, &all);
    for left in [47, 46] {
        let full = with_levels(&state, &[(1, DiskLevel::NearlyFull)]);
        assert_eq!((move_volumes(&mut state, &full), volumes_on(&state, 1)), (1, left));
    }
    for level in [DiskLevel::High, DiskLevel::NearlyFull] {
        assert!(!place_range(&with_levels(&state, &[(1, level)]), RangeStore::Sql).contains(&NodeId(1)));
    }
    let high = with_levels(&state, &[(1, DiskLevel::High)]);
    move_volumes(&mut state, &high);
    assert_eq!(volumes_on(&state, 1), 46);
    let all_full = with_levels(&state, &[1, 2, 3, 4].map(|node| (node, DiskLevel::NearlyFull)));
    move_volumes(&mut state, &all_full);
    assert_eq!(volumes_on(&state, 1), 48, "equally full nodes are balanced as usual");
}

#[test]
fn a_nearly_full_node_keeps_the_replicas_that_its_zone_needs_and_is_preferred_to_a_dead_one() {
    let mut state = nodes_on(&[0, 1, 2, 3], |machine| machine.min(2));
    let all = cluster(&state);
    add_volumes(&mut state, &all);
    let mut full = with_levels(&state, &[(1, DiskLevel::NearlyFull)]);
    assert_eq!(next_moves(&full, Movable::Volumes), []);
    assert!(!place_range(&full, RangeStore::Sql).contains(&NodeId(1)));
    assert!(place_range(&with_levels(&state, &[(1, DiskLevel::High)]), RangeStore::Sql).contains(&NodeId(1)));
    full.live_nodes.remove(&NodeId(4));
    assert!(!place_range(&full, RangeStore::Sql).contains(&NodeId(4)));
}

#[test]
fn a_growing_cluster_moves_only_the_necessary_volumes_and_then_adds_some() {
    let mut state = nodes_on(&[0, 1, 2], |_| 0);
    let three = cluster(&state);
    add_volumes(&mut state, &three);
    (3..24).for_each(|_| add_node(&mut state, 0));
    let mut copies = 0;
    loop {
        let before = cluster(&state);
        let moves = move_volumes(&mut state, &before);
        assert!(moves <= 21 * MAX_COPIES_PER_NODE);
        copies += moves;
        if moves == 0 {
            break;
        }
    }
    assert_eq!(copies, 21 * 8);
    let large = cluster(&state);
    add_volumes(&mut state, &large);
    assert!((1..=24).all(|node| volumes_on(&state, node) == VOLUMES_PER_NODE));
    assert_eq!(place_volumes(&cluster(&state)).len(), 0);
}
