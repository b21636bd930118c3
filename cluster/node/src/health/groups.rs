//! Finds the problems of the Raft groups of state machines.

use api::Placement;
use catalog::{reconcile::planned_placements, removal_guard::remains, replica_sets::list_names};
use core_types::GroupId;

use crate::census::{Census, report::ReplicaReport};

pub(super) fn problems(census: &Census) -> Vec<String> {
    let cluster = &census.cluster;
    let voters = census.voters();
    let planned = planned_placements(cluster, &census.schema);
    // The first node creates its groups before the catalog lists them.
    let is_alone = cluster.nodes.len() == 1;
    let on_first_node = is_alone.then(|| Placement { voters: vec![cluster.local], learners: Vec::new() });
    let problem = |(id, name): (GroupId, String)| {
        if voters.get(&id).is_some_and(|voters| !voters.has_majority(|node| remains(&cluster.nodes, node))) {
            return Some(format!(
                "the Raft group {name} has lost its majority for good, because its voters were removed: restore a \
                 backup, or run `holdfast repair quorum-loss`"
            ));
        }
        let wanted = planned.iter().find(|(group, _)| group.id == id).map(|(_, placement)| placement);
        match wanted.or(on_first_node.as_ref()) {
            Some(wanted) => problem_of_replicas(census, id, &name, wanted),
            None => Some(format!("the Raft group {name} is still being created")),
        }
    };
    census.group_names().into_iter().filter_map(problem).collect()
}

/// Returns the warnings of the state machines themselves.
pub(super) fn warnings(census: &Census) -> impl Iterator<Item = String> {
    census.group_names().into_iter().filter_map(|(group, name)| {
        let reported = census.replicas(group).find_map(|replica| replica.warning.as_ref())?;
        Some(format!("the Raft group {name} {reported}"))
    })
}

/// Returns the worst problem among the reported replicas of a group.
fn problem_of_replicas(census: &Census, group: GroupId, name: &str, wanted: &Placement) -> Option<String> {
    let missing = ReplicaReport::default();
    let nodes_where = |is_faulty: &dyn Fn(&ReplicaReport) -> bool| {
        let reports = census
            .reports
            .iter()
            .filter(|(id, _)| wanted.voters.contains(id) || wanted.learners.contains(id));
        let faulty = reports.filter(|(_, report)| is_faulty(report.replicas.get(&group).unwrap_or(&missing)));
        Some(list_names(faulty.map(|(id, _)| id))).filter(|nodes| !nodes.is_empty())
    };
    if let Some(nodes) = nodes_where(&|replica| replica.is_corrupt) {
        return Some(format!(
            "the state of the Raft group {name} is damaged on node {nodes}, and is being replaced"
        ));
    }
    if !census.has_leader(group) {
        return Some(format!("the Raft group {name} has no leader"));
    }
    if let Some(nodes) = nodes_where(&|replica| !replica.is_current) {
        return Some(format!("the Raft group {name} has no current copy on node {nodes}"));
    }
    // Each replica counts votes by the members that it has applied, so each one must know the final members.
    nodes_where(&|it| it.members != *wanted || !it.outgoing_voters.is_empty() || it.has_unsynced_members)
        .map(|_| format!("the replicas of the Raft group {name} are still being moved"))
        .or_else(|| {
            let reported =
                census.reports.values().find_map(|report| report.replicas.get(&group)?.problem.as_ref())?;
            Some(format!("the Raft group {name} {reported}"))
        })
}
