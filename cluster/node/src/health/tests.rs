//! Tests the judgement of censuses.

#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use api::{
    CATALOG_GROUP, GroupDescriptor, LOGS_LISTENER, LiveNode, NodeState, Placement, ReplicaSet, Ring, Topic,
};
use catalog::{
    reconcile::planned_placements,
    testing::{cluster, ids, schema},
};
use core_types::{GroupId, NodeId};
use logs::ReplicaFault;

use super::*;
use crate::census::report::{NodeReport, ReplicaReport};

pub(crate) const SQL: GroupId = GroupId(4);
const PARTITION: GroupId = GroupId(1 << 33);

/// Returns the census of a healthy cluster with the groups `catalog` and `sql`.
pub(crate) fn healthy(nodes: u64) -> Census {
    let mut census = Census { is_catalog_current: true, ..Census::default() };
    census.cluster =
        api::Cluster { local: NodeId(nodes), ..cluster(&vec![NodeState::Active; nodes as usize]) };
    for (id, name) in [(CATALOG_GROUP, "catalog"), (SQL, "sql")] {
        let placement = Placement::default();
        census.cluster.groups.push(GroupDescriptor { id, name: name.to_owned(), placement, creator: None });
    }
    let planned = planned_placements(&census.cluster, &census.schema).into_iter();
    census.cluster.groups =
        planned.map(|(group, placement)| GroupDescriptor { placement, ..group.clone() }).collect();
    for node in &mut census.cluster.nodes {
        node.addresses.insert(LOGS_LISTENER.to_owned(), ([0; 4].into(), 0));
        let replicas = census.cluster.groups.iter().map(|group| {
            (
                group.id,
                ReplicaReport { is_current: true, members: group.placement.clone(), ..Default::default() },
            )
        });
        let live_peers = (1..=nodes).map(|peer| (NodeId(peer), Default::default())).collect();
        census
            .reports
            .insert(node.id, NodeReport { live_peers, replicas: replicas.collect(), ..Default::default() });
        census.cluster.live_nodes.insert(node.id, LiveNode { serves_clients: true, schema_version: 0 });
    }
    census
}

/// Changes a census as if a node were down.
pub(crate) fn stop(census: &mut Census, id: u64) {
    census.reports.remove(&NodeId(id));
    census.cluster.live_nodes.remove(&NodeId(id));
    census.reports.values_mut().for_each(|report| _ = report.live_peers.remove(&NodeId(id)));
}

fn report(census: &mut Census) -> &mut NodeReport {
    census.reports.get_mut(&NodeId(2)).unwrap()
}

fn replica(census: &mut Census) -> &mut ReplicaReport {
    report(census).replicas.get_mut(&SQL).unwrap()
}

pub(crate) fn add_topic(census: &mut Census, replicas: &[u64]) {
    let partitions =
        vec![ReplicaSet { group: PARTITION, replicas: ids(replicas), moves: Default::default() }];
    let (name, settings) = ("t".to_owned(), [].into());
    let topic = Topic { name, id: 1, settings, replication_factor: None, is_assigned: false, partitions };
    Arc::make_mut(&mut census.topics).insert(topic);
}

/// Returns the problems of three nodes after a change of their census.
fn problems_after(change: impl FnOnce(&mut Census)) -> String {
    let mut census = healthy(3);
    change(&mut census);
    judge(&census).problems.join("\n")
}

#[test]
fn a_healthy_cluster_names_the_nodes_that_it_cannot_lose() {
    for nodes in [1, 3, 4, 7] {
        assert_eq!(judge(&healthy(nodes)), Health::default());
    }
    let warning = "without node 1, the cluster would lose the majority of the Raft group catalog, sql";
    assert_eq!(judge(&healthy(2)), Health { warnings: vec![warning.to_owned()], ..Health::default() });
}

#[test]
fn a_node_with_too_few_descriptors_for_its_peers_gets_a_warning() {
    let mut census = healthy(7);
    report(&mut census).max_peers = Some(6);
    assert_eq!(judge(&census), Health::default());
    report(&mut census).max_peers = Some(5);
    assert!(judge(&census).warnings[0].starts_with("node 2 has file descriptors for only 5 of its 6 peers"));
}

#[test]
fn each_node_must_report_and_hear_the_others() {
    assert_eq!(problems_after(|it| stop(it, 2)), "node 2 does not respond");
    assert_eq!(problems_after(|it| _ = it.reports.remove(&NodeId(2))), "node 2 has not reported its state");
    assert_eq!(problems_after(|it| report(it).live_peers.clear()), "node 2 does not hear from node 1, 3");
    assert!(problems_after(|it| report(it).is_disk_full = true).starts_with("the disk of node 2 is full"));
    assert!(problems_after(|it| it.is_catalog_current = false).contains("has not answered"));
    assert!(problems_after(|it| it.cluster.nodes[1].state = NodeState::Joining).contains("has not started"));
    assert!(
        problems_after(|it| it.cluster.nodes[1].state = NodeState::Decommissioning).contains("is leaving")
    );
    assert!(!judge(&Census::default()).problems.is_empty(), "a node without a catalog knows nothing");
}

#[test]
fn each_replica_must_be_current_and_know_its_final_members() {
    let (behind, moved) = (
        "the Raft group sql has no current copy on node 2",
        "the replicas of the Raft group sql are still being moved",
    );
    assert_eq!(problems_after(|it| _ = report(it).replicas.remove(&SQL)), behind);
    assert_eq!(problems_after(|it| replica(it).is_current = false), behind);
    assert_eq!(problems_after(|it| replica(it).outgoing_voters = ids(&[1])), moved);
    assert_eq!(problems_after(|it| replica(it).has_unsynced_members = true), moved);
    assert!(problems_after(|it| replica(it).is_corrupt = true).contains("damaged on node 2"));
    assert!(problems_after(|it| _ = it.cluster.groups.pop()).contains("still being created"));
    let has_just_grown = |census: &mut Census| {
        let alone = Placement { voters: ids(&[1]), learners: ids(&[2, 3]) };
        census.reports.values_mut().for_each(|it| it.replicas.get_mut(&SQL).unwrap().members = alone.clone());
        census.cluster.groups[1].placement = alone;
    };
    assert_eq!(problems_after(has_just_grown), moved);
}

#[test]
fn rows_and_partitions_must_have_their_copies_even_if_no_move_has_begun() {
    let rows_on_one =
        |census: &mut Census| census.schema = Arc::new(schema(Ring::of_one(NodeId(1), String::new())));
    assert_eq!(problems_after(rows_on_one), "the rows of t are still being moved to other nodes");
    assert!(
        problems_after(|it| report(it).owners_behind = [NodeId(1)].into())
            .starts_with("node 1 is still getting")
    );
    assert_eq!(problems_after(|it| add_topic(it, &[1, 2, 3])), "");
    assert_eq!(problems_after(|it| add_topic(it, &[1])), "1 partition (topic t) is being moved");
    for (replicas, problem) in [(&[1, 2, 3][..], "down or behind"), (&[2], "has no leader")] {
        let problems = problems_after(|census| {
            add_topic(census, replicas);
            report(census).replica_faults.insert(PARTITION, ReplicaFault::NoLeader);
        });
        assert!(problems.contains(problem), "{problems}");
    }
}

#[test]
fn copies_that_no_move_will_bring_are_problems() {
    let postponed = problems_after(|census| {
        let replication = [("replication_factor".to_owned(), "2".to_owned())].into();
        census.schema = Arc::new(schema(Ring { replication, ..Ring::of_one(NodeId(1), String::new()) }));
        census.cluster.settings.insert("tables.rebalance".to_owned(), "0".to_owned());
    });
    assert!(postponed.starts_with("the rows of t lack copies"), "{postponed}");
    let forgotten = problems_after(|census| {
        add_topic(census, &[1, 2, 3]);
        stop(census, 3);
        census.cluster.nodes[2].state = NodeState::Removed;
    });
    assert!(forgotten.ends_with("add a node that serves Kafka"), "{forgotten}");
}

#[test]
fn only_a_node_with_an_outdated_catalog_lets_one_with_a_current_catalog_judge() {
    let mut census = healthy(3);
    assert_eq!(service::node_with_newer_catalog(&census), None);
    census.is_catalog_current = false;
    assert_eq!(service::node_with_newer_catalog(&census), Some(NodeId(1)));
    stop(&mut census, 1);
    assert_eq!(service::node_with_newer_catalog(&census), Some(NodeId(2)));
    report(&mut census).replicas.get_mut(&CATALOG_GROUP).unwrap().is_current = false;
    assert_eq!(service::node_with_newer_catalog(&census), None);
}
