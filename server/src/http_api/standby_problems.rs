//! Finds the problems of the standby, from the reports of all nodes.

use core_types::NodeId;

use super::{
    backup_problems::{self, age, is_overdue},
    backups::BackupReport,
};

/// Says why nodes serve no clients, which nodes still do, and which cannot read the target. Empty if no node is fenced.
pub(crate) fn fence(report: &BackupReport) -> Vec<String> {
    let standbys = || report.nodes.iter().map(|(node, status)| (node, &status.standby));
    if standbys().all(|(_, standby)| standby.fence.is_none()) {
        return Vec::new();
    }
    let reason = match standbys().any(|(_, standby)| standby.is_promoted) {
        true => "the standby was promoted, so this cluster must serve no clients: stop its nodes",
        false => {
            "the standby is being promoted, so this cluster must serve no clients. If that command was interrupted, repeat \
             it, or run `holdfast standby cancel`"
        }
    };
    let serving = standbys().filter(|(_, standby)| standby.fence.is_none());
    let serving = serving.map(|(node, _)| format!("node {node} is not fenced, so it still serves clients"));
    let failures =
        standbys().filter_map(|(node, standby)| Some(unreadable(*node, standby.failure.as_ref()?)));
    [reason.to_owned()]
        .into_iter()
        .chain(serving)
        .chain(failures)
        .chain(backup_problems::failures(report))
        .collect()
}

fn unreadable(node: NodeId, why: &str) -> String {
    format!("node {node} cannot read the state of its standby: {}", why.replace(char::is_control, " "))
}

/// Names the nodes without a current follower, and says why.
pub(crate) fn followers(report: &BackupReport) -> Vec<String> {
    if report.schedule.as_ref().is_none_or(|schedule| !schedule.has_standby) {
        return Vec::new();
    }
    let mut problems = Vec::new();
    for (node, status) in &report.nodes {
        let Some(follower) = &status.standby.follower else {
            problems.push(match &status.standby.failure {
                Some(why) => unreadable(*node, why),
                None => {
                    format!("node {node} has no follower: run `holdfast standby follow URL --node {node}`")
                }
            });
            continue;
        };
        let lag = match follower.point_ms {
            None => Some("has not reached a restore point yet".to_owned()),
            Some(time_ms) if backup::is_ahead(time_ms, report.now_ms) => {
                Some("is at a restore point from the future".to_owned())
            }
            Some(time_ms) => {
                is_overdue(report, time_ms).then(|| format!("is {} behind", age(report, time_ms)))
            }
        };
        let why = follower.failure.as_ref().or(status.standby.failure.as_ref());
        let why = why.map(|why| format!(": {why}")).unwrap_or_default();
        problems.extend(lag.map(|lag| format!("the follower of node {node} {lag}{why}")));
        let has_address = |(other, status): &(_, &node::UploadStatus)| {
            *other < node && status.standby.follower.as_ref().is_some_and(|it| it.address == follower.address)
        };
        if let Some((other, _)) = report.nodes.iter().find(has_address) {
            let address = follower.address;
            problems.push(format!(
                "the followers of the nodes {other} and {node} both have the address {address}"
            ));
        }
    }
    problems.iter().map(|problem| problem.replace(char::is_control, " ")).collect()
}

#[cfg(test)]
mod tests {
    use api::BackupSchedule;
    use node::{FollowerReport, StandbyStatus, UploadStatus};

    use super::*;

    /// Returns the problems at the time 1,000 s. Each follower has the time of its point in seconds, and a port.
    fn problems(followers: &[Option<(Option<u64>, u16)>]) -> Vec<String> {
        let status = |follower: &Option<(Option<u64>, u16)>| {
            let follower = follower.map(|(time_s, port)| FollowerReport {
                address: ([10, 0, 0, 1], port).into(),
                disk_format: node::DISK_FORMAT,
                point_ms: time_s.map(|time_s| time_s * 1_000),
                failure: None,
                is_promoted: false,
            });
            UploadStatus {
                standby: StandbyStatus { follower, ..StandbyStatus::default() },
                ..UploadStatus::default()
            }
        };
        let schedule = BackupSchedule {
            url: "/b".to_owned(),
            every_s: 5,
            keep_s: 600,
            allows_plaintext: true,
            has_standby: true,
            started_us: 0,
        };
        let nodes = (1..).map(NodeId).zip(followers.iter().map(status)).collect();
        super::followers(&BackupReport { now_ms: 1_000_000, schedule: Some(schedule), nodes })
    }

    #[test]
    fn each_node_needs_a_current_follower_with_its_own_address() {
        assert_eq!(problems(&[Some((Some(990), 1)), Some((Some(930), 2))]), [""; 0]);
        let found = problems(&[
            None,
            Some((None, 1)),
            Some((Some(700), 2)),
            Some((Some(2_000), 3)),
            Some((Some(999), 3)),
        ]);
        let expected =
            ["node 1 has no", "node 2 has not reached", "node 3 is 5 min behind", "future", "4 and 5 both"];
        assert!(
            found.len() == 5 && found.iter().zip(expected).all(|(found, part)| found.contains(part)),
            "{found:?}"
        );
    }
}
