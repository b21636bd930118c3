//! Finds the problems of the partitions of topics.

use std::collections::BTreeSet;

use api::ReplicaSet;
use catalog::{removal_guard::remains, replica_placement::next_moves, replica_sets::list_names};
use logs::ReplicaFault;

use crate::census::Census;

pub(super) fn problems(census: &Census) -> Vec<String> {
    let planned: BTreeSet<_> =
        next_moves(&census.cluster, &census.topics).iter().map(|step| step.group).collect();
    let lacks_leader =
        |it: &ReplicaSet| faults(census, it).all(|fault| fault == Some(ReplicaFault::NoLeader));
    let is_moving = |it: &ReplicaSet| it.is_moving() || planned.contains(&it.group);
    let needs_node = |it: &ReplicaSet| {
        !is_moving(it) && !it.replicas.iter().all(|node| remains(&census.cluster.nodes, *node))
    };
    let is_behind = |it: &ReplicaSet| {
        faults(census, it).any(|fault| fault.is_some()) && !lacks_leader(it) && !needs_node(it)
    };
    let problems = [
        describe(census, "have no leader", lacks_leader),
        describe(census, "have a replica that is down or behind", is_behind),
        describe(census, "are being moved", is_moving),
        describe(
            census,
            "have lost a replica with a removed node: start or add a node that serves Kafka",
            needs_node,
        ),
    ];
    problems.into_iter().flatten().collect()
}

/// Returns the fault of each replica of a partition. A node without a report knows no leader.
fn faults(census: &Census, partition: &ReplicaSet) -> impl Iterator<Item = Option<ReplicaFault>> {
    partition.replicas.iter().map(|node| match census.reports.get(node) {
        Some(report) => report.partition_faults.get(&partition.group).copied(),
        None => Some(ReplicaFault::NoLeader),
    })
}

/// Counts the partitions that have a problem, and names their topics. Returns `None` if there are none.
fn describe(census: &Census, problem: &str, has_problem: impl Fn(&ReplicaSet) -> bool) -> Option<String> {
    let counts = census
        .topics
        .iter()
        .map(|topic| (&topic.name, topic.partitions.iter().filter(|it| has_problem(it)).count()));
    let (names, counts): (Vec<_>, Vec<_>) = counts.filter(|(_, count)| *count > 0).unzip();
    let sum: usize = counts.iter().sum();
    (sum > 0).then(|| format!("{sum} partitions (topic {}) {problem}", list_names(names)))
}
