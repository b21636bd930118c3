//! Finds the problems of the rows of tables.

use std::collections::{BTreeMap, BTreeSet};

use catalog::{replica_sets::list_names, ring_status};
use core_types::NodeId;

use crate::census::Census;

pub(super) fn problems(census: &Census) -> Vec<String> {
    let mut problems = Vec::new();
    let mut moving = Vec::new();
    let mut waiting: BTreeMap<NodeId, Vec<&str>> = BTreeMap::new();
    for (name, keyspace) in census.schema.keyspaces.iter().filter(|(_, keyspace)| !keyspace.tables.is_empty())
    {
        let lost = list_names(ring_status::lost_tables(keyspace));
        if !lost.is_empty() {
            problems.push(format!(
                "all copies of some rows were lost in the keyspace {name}, so reads of {lost} fail: import the rows if \
                 you have them, and run `holdfast repair accept-loss {name}`"
            ));
        }
        if ring_status::stage(keyspace, &census.cluster).is_some() {
            moving.push(name);
        } else if ring_status::lacks_copies(keyspace, &census.cluster) {
            problems.push(format!(
                "the rows of {name} lack copies, because moves are postponed: run `holdfast settings tables.rebalance=1`"
            ));
        }
        for node in ring_status::waits_for(keyspace, &census.cluster) {
            waiting.entry(node).or_default().push(name);
        }
    }
    if !moving.is_empty() {
        problems.push(format!("the rows of {} are still being moved to other nodes", list_names(moving)));
    }
    problems.extend(waiting.into_iter().map(|(node, keyspaces)| {
        format!(
            "the change of the owners of {} waits for node {node}: start it, or run `holdfast forget {node}` if \
             it never returns",
            list_names(keyspaces)
        )
    }));
    let behind: BTreeSet<_> = census.reports.values().flat_map(|report| &report.owners_behind).collect();
    let behind = behind.into_iter().filter(|node| census.reports.contains_key(node));
    problems.extend(behind.map(|node| format!("node {node} is still getting the rows that it has missed")));
    problems
}
