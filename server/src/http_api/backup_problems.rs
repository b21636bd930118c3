//! Finds the problems of the backups, from the reports of all nodes.

use backup::format_time;

use super::backups::BackupReport;
use crate::units::duration_text;

/// A restore point is overdue after three intervals and this time, in seconds.
const GRACE_S: u64 = 60;

/// Returns the time of the newest point that a node has seen, and that of the newest complete point.
pub(crate) fn last_points_ms(report: &BackupReport) -> (Option<u64>, Option<u64>) {
    let nodes = || report.nodes.values();
    (nodes().filter_map(|it| it.last_point_ms).max(), nodes().filter_map(|it| it.last_complete_ms).max())
}

/// Says which nodes fail, since when, and why.
pub(crate) fn failures(report: &BackupReport) -> Vec<String> {
    let failures = report.nodes.iter().filter_map(|(node, status)| Some((node, status.failure.as_ref()?)));
    let describe = |(node, failure): (_, &node::UploadFailure)| {
        let (since, age) = (format_time(failure.since_ms), age(report, failure.since_ms));
        format!(
            "backups fail on node {node} since {since} ({age}): {}",
            failure.reason.replace(char::is_control, " ")
        )
    };
    failures.map(describe).collect()
}

/// Returns all problems of the backups.
pub(crate) fn problems(report: &BackupReport) -> Vec<String> {
    let Some(schedule) = &report.schedule else { return Vec::new() };
    let (mut problems, (last_ms, complete_ms)) = (failures(report), last_points_ms(report));
    let since_ms = last_ms.unwrap_or(0).max(schedule.started_us / 1_000);
    if is_overdue(report, since_ms) {
        problems.push(format!("no restore point has been uploaded for {}", age(report, since_ms)));
    }
    if last_ms > complete_ms {
        problems.push(
            "the last restore point is incomplete, because too many nodes took no part or had damaged files"
                .to_owned(),
        );
    }
    for (node, status) in &report.nodes {
        let problem = status.target_problem.iter().map(|problem| problem.replace(char::is_control, " "));
        problems.extend(problem.map(|problem| format!("the backups of node {node} are damaged: {problem}")));
    }
    problems
}

/// Returns whether `time_ms` is older than three intervals of the backups and the grace period.
pub(super) fn is_overdue(report: &BackupReport, time_ms: u64) -> bool {
    let age_s = report.now_ms.saturating_sub(time_ms) / 1_000;
    report.schedule.as_ref().is_some_and(|schedule| age_s > 3 * schedule.every_s + GRACE_S)
}

/// Returns the time since `time_ms` as text.
pub(crate) fn age(report: &BackupReport, time_ms: u64) -> String {
    duration_text(report.now_ms.saturating_sub(time_ms) / 1_000)
}

#[cfg(test)]
mod tests {
    use api::BackupSchedule;
    use core_types::NodeId;
    use node::UploadStatus;

    use super::*;

    fn problems_at(now_s: u64, last_s: u64, complete_s: u64) -> Vec<String> {
        problems(&report_at(now_s, last_s, complete_s))
    }

    fn report_at(now_s: u64, last_s: u64, complete_s: u64) -> BackupReport {
        let (last_point_ms, last_complete_ms) = (Some(last_s * 1_000), Some(complete_s * 1_000));
        let nodes =
            [(NodeId(1), UploadStatus { last_point_ms, last_complete_ms, ..UploadStatus::default() })].into();
        let schedule = BackupSchedule {
            url: "/b".to_owned(),
            every_s: 60,
            keep_s: 600,
            allows_plaintext: true,
            has_standby: false,
            started_us: 0,
        };
        BackupReport { now_ms: now_s * 1_000, schedule: Some(schedule), nodes }
    }

    #[test]
    fn a_target_that_has_lost_files_is_a_problem_although_points_are_uploaded() {
        let mut report = report_at(1_000, 1_000, 1_000);
        report.nodes.values_mut().for_each(|status| status.target_problem = Some("lost\n2 files".to_owned()));
        assert_eq!(problems(&report), ["the backups of node 1 are damaged: lost 2 files"]);
    }

    #[test]
    fn old_and_incomplete_points_are_problems() {
        assert_eq!(problems_at(1_240, 1_000, 1_000), [""; 0]);
        assert_eq!(problems_at(1_300, 1_000, 1_000), ["no restore point has been uploaded for 5 min"]);
        assert!(problems_at(1_000, 1_000, 900)[0].contains("incomplete"));
    }
}
