//! Implements `holdfast backup start`, `stop`, `list` and `verify`.

use std::{future::Future, time::Duration};

use backup::{
    BackupFault, ScheduleChange, Target, Trust, VerifiedBackup, VerifyScope, format_duration, format_time,
};
use clap::Subcommand;
use core_types::{Error, ErrorKind, size_text};
use runtime::Clock;
use serde_json::json;

use super::common::{
    backup_status,
    backup_trust::{self, TrustArgs},
    node_args::NodeArgs,
    node_client::NodeClient,
    output::table,
};
use crate::{
    exit::{ExitError, ExitReason, system},
    http_api::{
        backup_problems,
        backups::{START_PATH, STOP_PATH, StartedBackups, read_points},
    },
    report::{self, say},
};

/// Shortest time between two lines about the progress of `verify`.
const VERIFY_REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// Time between two checks whether the first point is uploaded.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Number of checks after which the progress is printed.
const POLLS_PER_LINE: u32 = 100;
/// Number of consecutive checks without a running upload, after which `start` gives up.
const IDLE_POLLS_MAX: u32 = 600;
/// Pause of `start` while a node reports that the bucket is overloaded.
const WAIT_PAUSE: Duration = Duration::from_secs(5);

/// Commands of `holdfast backup`.
#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// Make a restore point of the whole cluster now, and then regularly.
    ///
    /// Returns when the first point is uploaded. The cluster continues if this command is interrupted, and after
    /// restarts. Repeat the command to get another point at once, or to change options. Options that you do not give
    /// keep their values, also after `backup stop`.
    Start(StartBackupArgs),
    /// Make no more restore points. The existing ones stay, and no longer expire.
    Stop(NodeArgs),
    /// List the restore points in a directory or a bucket. Needs no node.
    List {
        /// Directory, or s3://BUCKET/PREFIX.
        url: String,
    },
    /// Read all restore points, and name each lost point and each damaged or missing file. Needs no node.
    ///
    /// Exits with 0 if all points are as they were uploaded, with 65 if some are not, and with 69 if the target does
    /// not answer. Finds forged files only with the master key. Only a restore finds damage that a file already had on
    /// the disk of its node.
    Verify {
        /// Directory, or s3://BUCKET/PREFIX.
        url: String,
        /// Read only the last point that is not later than this time, such as 2026-12-22T07:00Z.
        #[arg(long, value_name = "TIME", value_parser = parse_time)]
        at: Option<u64>,
        /// Continue an interrupted run, at the percentage that it has printed last.
        #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = clap::value_parser!(u8).range(..100))]
        from: u8,
        #[command(flatten)]
        trust_args: TrustArgs,
    },
}

/// Arguments of `holdfast backup start`.
#[derive(Debug, clap::Args)]
pub(crate) struct StartBackupArgs {
    /// Empty directory that all nodes share, or s3://BUCKET/PREFIX. Other stores than AWS need
    /// ?endpoint=https://HOST:PORT at the end.
    ///
    /// Each node takes its credentials from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, from ~/.aws/credentials, or
    /// from the role of its machine.
    url: String,
    /// Time between two restore points, such as 90s, 5m or 1h. At first, it is 1m.
    #[arg(long, value_name = "TIME", value_parser = parse_seconds)]
    every: Option<u64>,
    /// Age at which a restore point expires, such as 12h or 365d. At first, it is 30d. After ten minutes, only one point a
    /// minute is kept, after a day one an hour, and after a week one a day.
    #[arg(long, value_name = "TIME", value_parser = parse_seconds)]
    keep: Option<u64>,
    /// Allow nodes without a master key to upload their files. Whoever can read the backup can then read all data and
    /// secrets of the cluster. --plaintext=false forbids this again.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    plaintext: Option<bool>,
    /// Prepare for followers in another region, which `holdfast standby promote` can make the new cluster. Without
    /// --every, there is then a point every 5s. --standby=false ends this.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    standby: Option<bool>,
    /// Confirm a change that deletes restore points.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    node_args: NodeArgs,
}

pub(crate) fn backup(command: &BackupCommand) -> Result<(), ExitError> {
    match command {
        BackupCommand::Start(options) => start(options),
        BackupCommand::Stop(node_args) => {
            NodeClient::new(node_args)?.post(STOP_PATH)?;
            say!("backups are off; the existing restore points stay");
            Ok(())
        }
        BackupCommand::List { url } => run(list(url))?.map_err(target_error),
        BackupCommand::Verify { url, at, from, trust_args } => {
            run(verify(url, VerifyScope { at_ms: *at, from_percent: *from }, trust_args))?
        }
    }
}

/// Runs a future to its end.
pub(super) fn run<T>(future: impl Future<Output = T>) -> Result<T, ExitError> {
    let runtime = runtime::task::runtime(runtime::task::cores()).map_err(system)?;
    let output = runtime.block_on(future);
    // A thread that hangs in a network file system must not keep the command from ending.
    runtime.shutdown_background();
    Ok(output)
}

/// Opens the target of a command. Requests to the target wait for an overloaded bucket, and print a notice meanwhile.
pub(super) async fn open_target(url: &str) -> Result<Target, Error> {
    Ok(Target::open(url).await?.with_waiting(|cause| report_wait(&cause.message)))
}

fn report_wait(why: &str) {
    eprintln!(
        "holdfast: waiting for the bucket, for up to {} minutes: {why}",
        backup::WAIT_MAX.as_secs() / 60
    );
}

/// Converts the error of a command that reads a target.
pub(super) fn target_error(cause: Error) -> ExitError {
    match cause.kind {
        ErrorKind::Unavailable { .. } => ExitError::new(ExitReason::Unanswered, cause.message),
        // The backup has another master key.
        ErrorKind::Conflict => ExitError::new(ExitReason::Settings, cause.message),
        _ => cause.into(),
    }
}

/// Makes the path of a directory absolute. The URL of a bucket stays as it is.
pub(super) fn absolute_url(url: &str) -> Result<String, ExitError> {
    match Target::is_directory(url) {
        true => Ok(std::path::absolute(url).map_err(system)?.display().to_string()),
        false => Ok(url.to_owned()),
    }
}

/// Limits how long `start` waits for a bucket that is overloaded. The nodes send the requests to the bucket, so the
/// command sees only the failures that they report.
#[derive(Default)]
struct BucketWait {
    /// Time since boot of the first failure since the last success.
    began: Option<Duration>,
}

impl BucketWait {
    /// Returns whether the command goes on waiting after this failure, and prints a notice if it does.
    fn goes_on_after(&mut self, failure: &str) -> bool {
        let now = Clock::real().time_since_boot();
        let goes_on =
            backup::is_temporary(failure) && now - *self.began.get_or_insert(now) < backup::WAIT_MAX;
        if goes_on {
            report_wait(failure);
        }
        goes_on
    }
}

fn start(options: &StartBackupArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.node_args)?;
    let url = absolute_url(&options.url)?;
    let StartBackupArgs { every: every_s, keep: keep_s, plaintext, standby, yes, .. } = *options;
    let change = json!(ScheduleChange { url, every_s, keep_s, plaintext, standby, yes });
    let unanswered = |why: String| ExitError::new(ExitReason::Unanswered, why);
    let runtime = runtime::task::runtime(1).map_err(system)?;
    let mut wait = BucketWait::default();
    let started = loop {
        match client.post_json(START_PATH, change.to_string().as_bytes()) {
            Err(error) if wait.goes_on_after(&error.message) => {
                runtime.block_on(runtime::time::sleep(WAIT_PAUSE))
            }
            answer => break serde_json::from_value(answer?),
        }
    };
    let StartedBackups { schedule, deleted_points } =
        started.map_err(|error| unanswered(format!("the node's answer is invalid: {error}")))?;
    let [every, keep] = [schedule.every_s, schedule.keep_s].map(format_duration);
    report::record(json!({ "url": schedule.url, "deleted_points": deleted_points }));
    say!("backups to {} are on, with a restore point every {every}, kept for {keep}", schedule.url);
    if schedule.allows_plaintext {
        say!("nodes without a master key upload their files in plain text");
    }
    if schedule.has_standby {
        say!("the backups have a standby: each node needs a follower, which `holdfast standby follow` runs");
    }
    if deleted_points > 0 {
        say!("this deletes {deleted_points} restore points");
    }
    let (mut polls, mut idle_polls) = (0_u32, 0);
    while idle_polls < IDLE_POLLS_MAX {
        runtime.block_on(runtime::time::sleep(POLL_INTERVAL));
        let report = backup_status::fetch(&client)?;
        if report.schedule.as_ref() != Some(&schedule) {
            return Err(unanswered("another command has changed the backups meanwhile".to_owned()));
        }
        let progress = backup_status::describe_progress(&report);
        let mut failures = backup_problems::failures(&report);
        // A node reports its last failure until it has uploaded a whole point, which may take hours. So temporary
        // failures are ignored while an upload is running.
        failures.retain(|failure| progress.is_none() || !backup::is_temporary(failure));
        if !failures.is_empty() {
            if failures.iter().all(|failure| wait.goes_on_after(failure)) {
                runtime.block_on(runtime::time::sleep(WAIT_PAUSE));
                continue;
            }
            let advice = "the nodes keep trying; `holdfast status` shows whether they succeed";
            return Err(unanswered(format!("{}\nholdfast: {advice}", failures.join("\nholdfast: "))));
        }
        wait = BucketWait::default();
        if let (Some(time_ms), complete_ms) = backup_problems::last_points_ms(&report)
            && report.nodes.values().any(|status| status.has_new_point)
        {
            report::record(json!({ "point": format_time(time_ms) }));
            say!("uploaded the restore point {}", format_time(time_ms));
            let incomplete = || {
                unanswered(
                    "this point is incomplete, because too many nodes are down or have damaged files"
                        .to_owned(),
                )
            };
            return (complete_ms == Some(time_ms)).then_some(()).ok_or_else(incomplete);
        }
        polls = polls.wrapping_add(1);
        idle_polls = if progress.is_some() { 0 } else { idle_polls + 1 };
        progress.iter().filter(|_| polls.is_multiple_of(POLLS_PER_LINE)).for_each(|line| say!("{line}"));
    }
    Err(unanswered("the cluster makes no restore point; `holdfast status` may say why".to_owned()))
}

async fn list(url: &str) -> Result<(), Error> {
    let (cluster, points) = read_points(&open_target(url).await?).await?;
    let cluster = format!("{cluster:032x}");
    if report::is_json() {
        report::record(json!({ "cluster": cluster, "points": points }));
        return Ok(());
    }
    let mut rows = vec![["time", "nodes", "size", "state"].map(str::to_owned)];
    for point in points {
        let nodes = point.nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        rows.push([point.time, nodes, size_text(point.bytes), point.state.to_owned()]);
    }
    report::show(format!("restore points of cluster {cluster}\n\n{}", table(&rows)));
    Ok(())
}

async fn verify(url: &str, scope: VerifyScope, trust_args: &TrustArgs) -> Result<(), ExitError> {
    let (_, _, trust) = backup_trust::read(trust_args).await?;
    let target = open_target(url).await.map_err(target_error)?;
    let verified = verify_with_progress(&target, scope, &trust).await.map_err(target_error)?;
    for BackupFault { reason, points_ms } in &verified.faults {
        match [points_ms.0, points_ms.1].map(format_time) {
            [first, last] if first == last => say!("{reason}; the restore point {first} needs it"),
            [first, last] => say!("{reason}; the restore points from {first} to {last} need it"),
        }
    }
    let (points, size, faults) = (verified.points, size_text(verified.bytes), verified.faults.len());
    report::record(json!({ "points": points, "bytes": verified.bytes, "faults": faults }));
    say!("read {points} restore points with {size}: {faults} files are damaged or missing");
    if scope.from_percent > 0 {
        say!("about {} % of the files were skipped, as `--from` asks", scope.from_percent);
    }
    verified.losses.iter().for_each(|loss| say!("{loss}"));
    if verified.unfinished > 0 {
        say!("{} more points are unfinished: their upload is running or has failed", verified.unfinished);
    }
    if trust.master_keys.is_empty() {
        say!("no master key is set, so no signatures were checked");
    }
    let why = match (faults, verified.losses.len()) {
        (0, 0) => return Ok(()),
        (0, _) => "restore points are lost, or may be lost",
        _ => {
            "some points cannot be restored. Give other master keys with --trust-key. Delete only files that are \
             damaged: the nodes then upload them again within an hour, if they still have them"
        }
    };
    Err(ExitError::new(ExitReason::Data, why))
}

/// Checks the points, and prints where a later run can continue: after each [`VERIFY_REPORT_INTERVAL`], and after an error.
async fn verify_with_progress(
    target: &Target,
    scope: VerifyScope,
    trust: &Trust,
) -> Result<VerifiedBackup, Error> {
    let report =
        |percent: u8| eprintln!("holdfast: {percent} % are intact; `--from {percent}` continues here");
    let clock = Clock::real();
    let (mut reached, mut reported_at) = (scope.from_percent, clock.time_since_boot());
    let verified = backup::verify(target, scope, trust, |percent| {
        if percent > reached && clock.time_since_boot() > reported_at + VERIFY_REPORT_INTERVAL {
            reported_at = clock.time_since_boot();
            report(percent);
        }
        reached = percent;
    })
    .await;

    if verified.is_err() && reached > 0 {
        report(reached);
    }
    verified
}

pub(super) fn parse_time(text: &str) -> Result<u64, String> {
    backup::parse_time(text).map_err(|cause| cause.to_string())
}

fn parse_seconds(text: &str) -> Result<u64, String> {
    backup::parse_duration(text).map_err(|cause| cause.to_string())
}
