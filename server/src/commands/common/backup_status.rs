//! Describes the state of the backups for `holdfast status` and `holdfast backup start`.

use backup::format_time;
use core_types::size_text;

use super::node_client::NodeClient;
use crate::{
    exit::ExitError,
    http_api::{
        backup_problems::{age, last_points_ms},
        backups::{BACKUP_PATH, BackupReport},
    },
};

pub(crate) fn fetch(client: &NodeClient) -> Result<BackupReport, ExitError> {
    client.get_as(BACKUP_PATH)
}

/// Says how many files of the current point are uploaded, if one is being uploaded.
pub(crate) fn describe_progress(report: &BackupReport) -> Option<String> {
    let progress = report.nodes.values().filter_map(|status| status.progress);
    let (done, all) = progress.reduce(|sum, node| (sum.0 + node.0, sum.1 + node.1))?;
    (done < all).then(|| format!("{} files of a restore point are still to be uploaded", all - done))
}

/// Returns the lines of `holdfast status`.
pub(crate) fn describe(report: &BackupReport) -> String {
    let Some(schedule) = &report.schedule else { return "backups: off\n".to_owned() };
    let last = match last_points_ms(report).0 {
        Some(time_ms) => {
            format!("the last restore point is {} old ({})", age(report, time_ms), format_time(time_ms))
        }
        None => "no restore point is known yet".to_owned(),
    };
    let progress = describe_progress(report).map(|progress| format!("; {progress}")).unwrap_or_default();
    let [every, keep] = [schedule.every_s, schedule.keep_s].map(backup::format_duration);
    let standby = if schedule.has_standby { describe_standby(report) } else { String::new() };
    let size = describe_size(report).unwrap_or_default();
    format!("backups: to {} every {every}, kept for {keep}; {last}{progress}\n{size}{standby}", schedule.url)
}

/// Describes how many bytes the live nodes store in the target, and how many they add in a day. Returns `None` until a
/// node has uploaded a point.
fn describe_size(report: &BackupReport) -> Option<String> {
    let sum = |bytes: fn(&node::UploadStatus) -> Option<u64>| {
        report.nodes.values().filter_map(bytes).reduce(u64::saturating_add).map(size_text)
    };
    let kept = sum(|status| status.kept_bytes)?;
    let added = sum(|status| status.daily_bytes).map(|daily| format!("; new ones add {daily} a day"));
    Some(format!("restore points: {kept} together{}\n", added.unwrap_or_default()))
}

fn describe_standby(report: &BackupReport) -> String {
    let followed_ms =
        Vec::from_iter(report.nodes.values().filter_map(|status| status.standby.follower.as_ref()?.point_ms));
    match followed_ms.iter().min() {
        Some(oldest_ms) => {
            format!(
                "standby: {}, at most {} behind\n",
                node::count_of(followed_ms.len(), "follower"),
                age(report, *oldest_ms)
            )
        }
        None => "standby: no follower has a restore point yet\n".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use core_types::NodeId;
    use node::UploadStatus;

    use super::*;

    #[test]
    fn the_sizes_are_those_of_all_nodes_that_know_theirs() {
        let describe = |sizes: &[(Option<u64>, Option<u64>)]| {
            let status = |&(kept_bytes, daily_bytes)| UploadStatus {
                kept_bytes,
                daily_bytes,
                ..UploadStatus::default()
            };
            let nodes = (1..).map(NodeId).zip(sizes.iter().map(status)).collect();
            describe_size(&BackupReport { nodes, ..BackupReport::default() }).unwrap_or_default()
        };
        assert_eq!(describe(&[(None, None)]), "");
        assert_eq!(describe(&[(Some(20_000), None)]), "restore points: 20 kB together\n");
        assert_eq!(
            describe(&[(Some(20_000), Some(50_000)), (None, None), (Some(30_000), Some(70_000))]),
            "restore points: 50 kB together; new ones add 120 kB a day\n"
        );
    }
}
