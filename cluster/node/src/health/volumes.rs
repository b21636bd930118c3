//! Finds the problems of the volumes of objects.

use std::collections::BTreeSet;

use api::ReplicaSet;
use catalog::replica_sets::{count_of, list_names};

use super::{inflect, replica_sets::lacks_only_removed_nodes};
use crate::census::{Census, moves::PendingMoves};

pub(super) fn warning(census: &Census) -> Option<String> {
    let name = catalog::SWEEPS.name;
    (catalog::SWEEPS.value_in(&census.cluster.settings) == 0).then(|| {
        format!("nodes keep the chunks that the index of objects does not name, until you run `holdfast settings {name}=1`")
    })
}

pub(super) fn problems(census: &Census, moves: &PendingMoves) -> Vec<String> {
    let cluster = &census.cluster;
    let is_moving = |it: &ReplicaSet| moves.volumes.contains_key(&it.group);
    let needs_node = |it: &ReplicaSet| !is_moving(it) && lacks_only_removed_nodes(cluster, it);
    let is_down = |it: &ReplicaSet| !needs_node(it) && !it.replicas.iter().all(|node| cluster.is_live(*node));
    let describe = |problem, has_problem: &dyn Fn(&ReplicaSet) -> bool| {
        let count = cluster.volumes.iter().filter(|volume| has_problem(volume)).count();
        (count > 0).then(|| format!("{} of objects {}", count_of(count, "volume"), inflect(problem, count)))
    };
    let of_volumes = [
        describe("have a replica that is down", &is_down),
        describe("are being moved", &is_moving),
        describe("have lost a replica with a removed node: add a node", &needs_node),
    ];
    let mut problems: Vec<String> = of_volumes.into_iter().flatten().collect();

    let behind =
        list_names(census.reports.iter().filter(|(_, report)| report.chunks.is_behind).map(|(id, _)| id));
    if !behind.is_empty() {
        problems.push(format!("node {behind} must still check or fetch chunks of objects"));
    }
    let statuses = census.reports.values().map(|report| &report.chunks);
    if let Some(count) = statuses.clone().map(|status| status.lost_chunks).max().filter(|count| *count > 0) {
        let names = list_names(BTreeSet::from_iter(statuses.flat_map(|status| &status.lost_objects)));
        problems.push(format!(
            "at least {count} chunks have no good copy, so reads of some objects fail: delete or replace these objects and \
             their copies, among them {names}"
        ));
    }
    problems
}
