//! Implements `holdfast etcd restore`: reads a snapshot of etcd, and sends it to a running node in parts.

use std::{
    io::{Read, Seek},
    path::Path,
};

use etcd::SnapshotFile;
use runtime::Entropy;
use serde_json::json;

use super::common::{node_client::NodeClient, output::list};
use crate::{
    cli::{EtcdCommand, NodeArgs, RestoreEtcdArgs},
    exit::{ExitError, ExitReason},
    http_api::admin::RESTORE_PATH,
};

/// Runs a command of `holdfast etcd`.
pub(crate) fn etcd(command: &EtcdCommand) -> Result<(), ExitError> {
    match command {
        EtcdCommand::Restore(options) => restore(options),
        EtcdCommand::CancelRestore(node_args) => cancel(node_args),
    }
}

fn restore(options: &RestoreEtcdArgs) -> Result<(), ExitError> {
    let mut restoration = Restoration::new(&options.node_args)?;
    let file = &options.file;
    let mut snapshot = SnapshotFile::check(open(file)?).map_err(|error| ExitError::in_file(file, error))?;
    snapshot.send_parts(options.bump_revision, |part| restoration.send(&part)).map_err(|error| {
        let may_have_begun = restoration.next_step > 0 || error.exit == ExitReason::Unanswered;
        let hint = match may_have_begun {
            true => "; repeat the command, because clients may get no keys until it has succeeded",
            false => "",
        };
        ExitError { message: format!("{}{hint}", error.message), ..error }
    })?;
    println!("restored {}, whose last change has the revision {}", file.display(), snapshot.revision());
    for (what, names) in [("users", snapshot.users()), ("roles", snapshot.roles())] {
        if !names.is_empty() {
            println!("these {what} were not restored: {}", list(&json!(names)));
        }
    }
    if !snapshot.alarms().is_empty() {
        println!("these alarms are active: {}", list(&json!(snapshot.alarms())));
    }
    Ok(())
}

fn cancel(node_args: &NodeArgs) -> Result<(), ExitError> {
    let mut restoration = Restoration::new(node_args)?;
    etcd::empty_snapshot().iter().try_for_each(|part| restoration.send(part))?;
    println!("the store is available, and has no keys");
    Ok(())
}

/// A restoration that this process makes.
struct Restoration {
    client: NodeClient,
    /// Random number, which distinguishes this restoration from earlier ones.
    id: u64,
    next_step: u64,
}

impl Restoration {
    /// Fails if the node does not answer.
    fn new(node_args: &NodeArgs) -> Result<Restoration, ExitError> {
        let client = NodeClient::new(node_args)?;
        // The client now learns whether the node requires TLS. Otherwise, it would send keys without encryption first.
        client.get("/health")?;
        Ok(Restoration { client, id: Entropy::real().u64(), next_step: 0 })
    }

    /// Sends the next part of the snapshot. Returns when the node has executed the step.
    fn send(&mut self, part: &[u8]) -> Result<(), ExitError> {
        let path = format!("{RESTORE_PATH}{}/{}", self.id, self.next_step);
        // If the answer is the same step, the store has deleted a part of its old data, and this step deletes more.
        while self.client.post_json_with_retries(&path, part)? == self.next_step {}
        self.next_step += 1;
        Ok(())
    }
}

#[allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a file that the user names, outside any data directory"
)]
fn open(file: &Path) -> Result<impl Read + Seek, ExitError> {
    let opened = std::fs::OpenOptions::new().read(true).open(file);
    opened.map_err(|error| ExitError::new(ExitReason::Data, format!("{}: {error}", file.display())))
}
