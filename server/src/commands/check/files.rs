//! Implements `holdfast check files`, which lets all nodes read their files, and waits for the repairs.
//!
//! Each request names the same id, and returns the progress. A node that has restarted meanwhile begins again.

use std::time::Duration;

use node::{FileCheck, FileChecks, count_of, list_names};
use runtime::{Clock, Entropy};
use serde::Deserialize;

use crate::{
    commands::common::{node_args::NodeArgs, node_client::NodeClient, output::table},
    exit::{ExitError, ExitReason, system},
    report,
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Longest wait for repairs after all files were read. The nodes go on with them afterwards.
const REPAIR_LIMIT: Duration = Duration::from_secs(60);

/// Runs the check, and prints the result.
pub(crate) fn check_files(options: &NodeArgs) -> Result<(), ExitError> {
    let (client, clock) = (NodeClient::new(options)?, Clock::real());
    let runtime = runtime::task::runtime(1).map_err(system)?;
    let path = format!("/files/check/{}", Entropy::real().u64());
    let mut read_at = clock.time_since_boot();
    loop {
        let response = client.post_json(&path, &[])?;
        let checks = FileChecks::deserialize(&response).map_err(|error| {
            ExitError::new(ExitReason::Unanswered, format!("the response is no report: {error}"))
        })?;
        let now = clock.time_since_boot();
        let is_repairing =
            checks.nodes.iter().flat_map(|check| &check.damaged).any(|file| file.obstacle.is_none());
        if checks.nodes.iter().any(|check| check.is_running) {
            read_at = now;
        } else if !is_repairing || now >= read_at + REPAIR_LIMIT {
            report::record(response);
            report::show(describe(&checks.nodes));
            return verdict(&checks);
        }
        runtime.block_on(runtime::time::sleep(POLL_INTERVAL));
    }
}

/// Describes the results in a table, followed by the damaged files.
fn describe(checks: &[FileCheck]) -> String {
    let mut rows = vec![["node", "files", "bytes", "found", "still damaged"].map(str::to_owned)];
    let mut lines = String::new();
    for FileCheck { node, files, bytes, found, found_files, damaged, .. } in checks {
        let repaired = found.iter().filter(|it| damaged.iter().all(|other| other.file != it.file));
        rows.push(
            [node.0, *files, *bytes, *found_files, damaged.len() as u64].map(|number| number.to_string()),
        );
        lines.extend(repaired.map(|it| format!("node {node} has repaired {}: {}\n", it.file, it.fault)));
        lines.extend(damaged.iter().map(|it| {
            let state = it.obstacle.as_deref().unwrap_or("the node is still repairing it");
            format!("node {node} has damage in {}: {}; {state}\n", it.file, it.fault)
        }));
    }
    table(&rows) + &lines
}

/// Returns an error unless all files were read, and are good now.
fn verdict(FileChecks { nodes, absent }: &FileChecks) -> Result<(), ExitError> {
    let damaged: usize = nodes.iter().map(|check| check.damaged.len()).sum();
    if damaged > 0 {
        return Err(ExitError::new(
            ExitReason::Different,
            format!("damage remains in {}", count_of(damaged, "file")),
        ));
    }
    let absence = (!absent.is_empty()).then(|| format!("these nodes do not answer: {}", list_names(absent)));
    let failure =
        nodes.iter().find_map(|check| Some(format!("node {}: {}", check.node, check.error.as_ref()?)));
    match absence.or(failure) {
        Some(cause) => {
            Err(ExitError::new(ExitReason::Unanswered, format!("not all files were checked; {cause}")))
        }
        None => Ok(()),
    }
}
