//! Finds the halted Raft groups, of state machines and of partitions, and tells the operator how to continue.

use std::collections::BTreeMap;

use catalog::replica_sets::list_names;
use core_types::{GroupId, NodeId};
use logs::ReplicaFault;

use crate::census::Census;

pub(super) fn problems(census: &Census) -> Vec<String> {
    let mut halted: BTreeMap<(GroupId, u64), Vec<NodeId>> = BTreeMap::new();
    for (node, report) in &census.reports {
        let machines = report.replicas.iter().filter_map(|(group, it)| Some((*group, it.halted_before?)));
        let partitions = report.replica_faults.iter().filter_map(|(group, fault)| match fault {
            ReplicaFault::Halted(index) => Some((*group, *index)),
            ReplicaFault::NoLeader | ReplicaFault::Behind => None,
        });
        machines.chain(partitions).for_each(|entry| halted.entry(entry).or_default().push(*node));
    }
    let problem = |((group, index), nodes): ((GroupId, u64), Vec<NodeId>)| {
        format!(
            "{} is halted on node {}, because its entry {index} has failed twice; unless another node applies it, \
             start a version without the bug, or skip the entry with `holdfast repair skip-entry {} {index}`",
            describe(census, group),
            list_names(nodes),
            group.0,
        )
    };
    halted.into_iter().map(problem).collect()
}

/// Names a Raft group for the operator.
pub(super) fn describe(census: &Census, group: GroupId) -> String {
    let partition = census.topics.iter().find_map(|topic| {
        let number = topic.partitions.iter().position(|partition| partition.group == group)?;
        Some(format!("partition {number} of the topic {}", topic.name))
    });
    let name = || census.group_names().remove(&group).unwrap_or_else(|| group.to_string());
    let range = api::ReplicaSet::range_name(group).map(|name| format!("the {name}"));
    partition.or(range).unwrap_or_else(|| format!("the Raft group {}", name()))
}
