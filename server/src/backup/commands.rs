//! Implements `holdfast backup start`, `stop`, `list` and `verify`.

use std::{future::Future, time::Duration};

use backup::{BackupFault, ListedPoint, Target, format_time};
use core_types::{Error, ErrorKind};
use serde_json::json;

use crate::{
    admin_client::backups,
    backup_api::{START_PATH, STOP_PATH, StartRequest},
    cli::{BackupCommand, StartBackupArgs},
    exit::{ExitError, ExitReason, system},
    http_client::{duration_text, size_text, table},
    node_client::NodeClient,
};

/// Time between two checks whether the first point is uploaded.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Number of checks after which the progress is printed.
const POLLS_PER_LINE: u32 = 100;
/// Number of consecutive checks without a running upload, after which `start` gives up.
const IDLE_POLLS_MAX: u32 = 600;

pub(crate) fn backup(command: &BackupCommand) -> Result<(), ExitError> {
    match command {
        BackupCommand::Start(options) => start(options),
        BackupCommand::Stop(node_args) => {
            NodeClient::new(node_args)?.post(STOP_PATH)?;
            println!("backups are off; the existing restore points stay");
            Ok(())
        }
        BackupCommand::List { url, json } => run(list(url, *json))?.map_err(target_error),
        BackupCommand::Verify { url, at } => run(verify(url, *at))?,
    }
}

/// Runs a future to its end.
fn run<T>(future: impl Future<Output = T>) -> Result<T, ExitError> {
    let runtime = runtime::task::runtime(runtime::task::cores()).map_err(system)?;
    let output = runtime.block_on(future);
    // A thread that hangs in a network file system must not keep the command from ending.
    runtime.shutdown_background();
    Ok(output)
}

/// Converts the error of a command that reads a target.
pub(super) fn target_error(cause: Error) -> ExitError {
    match cause.kind {
        ErrorKind::Unavailable { .. } => ExitError::new(ExitReason::Unanswered, cause.message),
        _ => cause.into(),
    }
}

fn start(options: &StartBackupArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.node_args)?;
    let url = match Target::is_directory(&options.url) {
        true => std::path::absolute(&options.url).map_err(system)?.display().to_string(),
        false => options.url.clone(),
    };
    let request =
        StartRequest { url, every_s: options.every, keep_s: options.keep, plaintext: options.plaintext };
    let started = client.post_json(START_PATH, json!(request).to_string().as_bytes())?;
    println!(
        "backups to {} are on, with a restore point every {}",
        request.url,
        duration_text(options.every)
    );
    let unanswered = |why: String| ExitError::new(ExitReason::Unanswered, why);
    let runtime = runtime::task::runtime(1).map_err(system)?;
    let (mut polls, mut idle_polls) = (0_u32, 0);
    while idle_polls < IDLE_POLLS_MAX {
        runtime.block_on(runtime::time::sleep(POLL_INTERVAL));
        let report = backups::fetch(&client)?;
        if json!(report.schedule) != started {
            return Err(unanswered("another command has changed the backups meanwhile".to_owned()));
        }
        let failures = backups::failures(&report);
        if !failures.is_empty() {
            let advice = "the nodes keep trying; `holdfast status` shows whether they succeed";
            return Err(unanswered(format!("{}\nholdfast: {advice}", failures.join("\nholdfast: "))));
        }
        if let (Some(time_ms), complete_ms) = backups::last_points_ms(&report)
            && report.nodes.values().any(|status| status.has_new_point)
        {
            println!("uploaded the restore point {}", format_time(time_ms));
            let incomplete =
                || unanswered("this point is incomplete, because too many nodes are down".to_owned());
            return (complete_ms == Some(time_ms)).then_some(()).ok_or_else(incomplete);
        }
        polls = polls.wrapping_add(1);
        let progress = backups::describe_progress(&report);
        idle_polls = if progress.is_some() { 0 } else { idle_polls + 1 };
        progress.iter().filter(|_| polls.is_multiple_of(POLLS_PER_LINE)).for_each(|line| println!("{line}"));
    }
    Err(unanswered("the cluster makes no restore point; `holdfast status` may say why".to_owned()))
}

async fn list(url: &str, is_json: bool) -> Result<(), Error> {
    let target = Target::open(url).await?;
    let (cluster, points) =
        (format!("{:032x}", target.cluster().await?), backup::list_points(&target).await?);
    let nodes = |point: &ListedPoint| point.parts.keys().copied().collect::<Vec<_>>();
    if is_json {
        let describe = |point: &ListedPoint| {
            let time = format_time(point.time_ms);
            json!({ "time": time, "nodes": nodes(point), "bytes": point.bytes, "state": state(point) })
        };
        println!(
            "{}",
            json!({ "cluster": cluster, "points": points.iter().map(describe).collect::<Vec<_>>() })
        );
        return Ok(());
    }
    let mut rows = vec![["time", "nodes", "size", "state"].map(str::to_owned)];
    for point in &points {
        let nodes = nodes(point).iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        rows.push([format_time(point.time_ms), nodes, size_text(point.bytes), state(point).to_owned()]);
    }
    print!("restore points of cluster {cluster}\n\n{}", table(&rows));
    Ok(())
}

fn state(point: &ListedPoint) -> &'static str {
    match (point.is_uploaded(), point.is_complete) {
        (false, _) => "unfinished",
        (true, false) => "incomplete",
        (true, true) => "complete",
    }
}

async fn verify(url: &str, at_ms: Option<u64>) -> Result<(), ExitError> {
    let target = Target::open(url).await.map_err(target_error)?;
    let verified = backup::verify(&target, at_ms).await.map_err(target_error)?;
    for BackupFault { reason, points_ms } in &verified.faults {
        match [points_ms.0, points_ms.1].map(format_time) {
            [first, last] if first == last => println!("{reason}; the restore point {first} needs it"),
            [first, last] => println!("{reason}; the restore points from {first} to {last} need it"),
        }
    }
    let (points, size, faults) = (verified.points, size_text(verified.bytes), verified.faults.len());
    println!("read {points} restore points with {size}: {faults} files are damaged or missing");
    match faults {
        0 => Ok(()),
        _ => Err(ExitError::new(
            ExitReason::Data,
            "some points cannot be restored. Delete the damaged files: the nodes then upload them again if they still \
             have them",
        )),
    }
}
