//! Finds the problems of the partitions of topics, and of the ranges of SQL and of objects.

use api::{Cluster, RangeStore, ReplicaSet};
use catalog::{
    removal_guard::remains,
    replica_sets::{count_of, list_names},
};
use logs::ReplicaFault;

use super::inflect;
use crate::census::{Census, moves::PendingMoves};

/// Says whether a replica set has a certain problem.
type Test<'a> = &'a dyn Fn(&ReplicaSet) -> bool;

pub(super) fn problems_of_partitions(census: &Census, moves: &PendingMoves) -> Vec<String> {
    let describe = |problem: &str, has_problem: Test<'_>| describe_partitions(census, problem, has_problem);
    problems(census, moves, "start or add a node that serves Kafka", describe)
}

pub(super) fn problems_of_ranges(census: &Census, moves: &PendingMoves) -> Vec<String> {
    let of_store = |store: RangeStore| {
        let describe = |problem: &str, has_problem: Test<'_>| {
            let found = (1..)
                .zip(&*census.cluster.ranges)
                .filter(|(_, range)| store.has(range) && has_problem(range));
            let numbers: Vec<u32> = found.map(|(number, _)| number).collect();
            let ranges = count_of(numbers.len(), "range");
            let problem = inflect(problem, numbers.len());
            (!numbers.is_empty())
                .then(|| format!("{ranges} of {} (number {}) {problem}", store.name(), list_names(numbers)))
        };
        let remedy = store.accept_loss_command();
        let lost = format!(
            "have lost most replicas, and will refuse all requests: restore a backup, or run `{remedy}`"
        );
        describe(&lost, &|range| range.moves.is_lost).into_iter().chain(problems(
            census,
            moves,
            "add a node",
            describe,
        ))
    };
    RangeStore::ALL.into_iter().flat_map(of_store).collect()
}

/// `describe` names the sets that have a problem, if there are any. `remedy` tells the operator how to replace a replica.
fn problems(
    census: &Census,
    moves: &PendingMoves,
    remedy: &str,
    describe: impl Fn(&str, Test<'_>) -> Option<String>,
) -> Vec<String> {
    let lacks_leader =
        |it: &ReplicaSet| faults(census, it).all(|fault| fault == Some(ReplicaFault::NoLeader));
    let is_moving = |it: &ReplicaSet| moves.groups.contains_key(&it.group);
    let needs_node = |it: &ReplicaSet| !is_moving(it) && lacks_only_removed_nodes(&census.cluster, it);
    let is_behind = |it: &ReplicaSet| {
        faults(census, it).any(|fault| fault.is_some()) && !lacks_leader(it) && !needs_node(it)
    };
    let problems = [
        describe("have no leader", &lacks_leader),
        describe("have a replica that is down or behind", &is_behind),
        describe("are being moved", &is_moving),
        describe(&format!("have lost a replica with a removed node: {remedy}"), &needs_node),
    ];
    problems.into_iter().flatten().collect()
}

/// Returns whether a set has a replica on a removed node, while its other nodes are up. Otherwise a new node would not help.
pub(super) fn lacks_only_removed_nodes(cluster: &Cluster, set: &ReplicaSet) -> bool {
    let remaining = Vec::from_iter(set.replicas.iter().filter(|node| remains(&cluster.nodes, **node)));
    remaining.len() < set.replicas.len() && remaining.into_iter().all(|node| cluster.is_live(*node))
}

/// Returns the fault of each replica of a partition or range. A node without a report knows no leader.
fn faults(census: &Census, partition: &ReplicaSet) -> impl Iterator<Item = Option<ReplicaFault>> {
    partition.replicas.iter().map(|node| match census.reports.get(node) {
        Some(report) => report.replica_faults.get(&partition.group).copied(),
        None => Some(ReplicaFault::NoLeader),
    })
}

/// Counts the partitions that have a problem, and names their topics. Returns `None` if there are none.
fn describe_partitions(census: &Census, problem: &str, has_problem: Test<'_>) -> Option<String> {
    let counts = census
        .topics
        .iter()
        .map(|topic| (&topic.name, topic.partitions.iter().filter(|it| has_problem(it)).count()));
    let (names, counts): (Vec<_>, Vec<_>) = counts.filter(|(_, count)| *count > 0).unzip();
    let sum: usize = counts.iter().sum();
    let partitions = count_of(sum, "partition");
    let problem = inflect(problem, sum);
    (sum > 0).then(|| format!("{partitions} (topic {}) {problem}", list_names(names)))
}
