//! Describes the progress of the replicas that are catching up.

use api::ReplicaSet;
use core_types::GroupId;
use multi_raft::replica::catch_up::LagStatus;

use crate::census::Census;

/// Maximum number of replicas that are described.
const MAX_LINES: usize = 8;

/// Describes each replica that fetches a snapshot, or that lacks entries and has reported that it is not current.
pub(super) fn progress(census: &Census) -> Vec<String> {
    let is_current = |group, lag: &LagStatus| {
        census.reports.get(&lag.node).is_none_or(|report| match report.replicas.get(group) {
            Some(replica) => replica.is_current,
            None => !report.replica_faults.contains_key(group),
        })
    };
    let all = census.reports.values().flat_map(|report| &report.lagging);
    let behind = all.filter(|(group, lag)| lag.copied_percent.is_some() || !is_current(group, lag));
    behind.take(MAX_LINES).map(|(group, lag)| describe(&name_of(census, *group), lag)).collect()
}

fn name_of(census: &Census, group: GroupId) -> String {
    match (ReplicaSet::range_name(group), census.group_names().get(&group)) {
        (Some(name), _) => name,
        (None, Some(name)) => format!("the Raft group {name}"),
        (None, None) => format!("the Raft group {group}"),
    }
}

fn describe(name: &str, lag: &LagStatus) -> String {
    let LagStatus { node, copied_percent, missing_entries, overflows, delays_writes } = *lag;
    let mut line = match copied_percent {
        Some(percent) => format!("node {node} has copied {percent} % of {name}"),
        None => format!("node {node} is catching up with {name}, and lacks {missing_entries} entries"),
    };
    if delays_writes {
        line += "; writes are slowed down for it";
    }
    if overflows > 0 {
        line += &format!("; this is attempt {}", overflows + 1);
    }
    if delays_writes || overflows > 0 {
        line += ", because the setting cluster.catch_up_bytes is too low for this load";
    }
    line
}

#[cfg(test)]
mod tests {
    use core_types::NodeId;

    use super::*;
    use crate::health::tests::{SQL, healthy};

    #[test]
    fn only_a_replica_that_is_not_current_is_described() {
        let describe = |lag, is_current| {
            let mut census = healthy(3);
            for report in census.reports.values_mut() {
                report.replicas.entry(SQL).or_default().is_current = is_current;
            }
            census.reports.entry(NodeId(1)).or_default().lagging = vec![(SQL, lag)];
            progress(&census).concat()
        };
        let behind = LagStatus {
            node: NodeId(2),
            copied_percent: None,
            missing_entries: 7,
            overflows: 0,
            delays_writes: false,
        };
        assert_eq!(describe(behind, true), "");
        assert_eq!(
            describe(behind, false),
            "node 2 is catching up with the Raft group sql, and lacks 7 entries"
        );
        assert_eq!(
            describe(
                LagStatus { copied_percent: Some(40), overflows: 1, delays_writes: true, ..behind },
                false
            ),
            "node 2 has copied 40 % of the Raft group sql; writes are slowed down for it; this is attempt 2, because the \
             setting cluster.catch_up_bytes is too low for this load"
        );
    }
}
