//! Implements `holdfast etcd restore`: reads a snapshot of etcd, and sends it to a running node in parts.

use std::{
    io::{Read, Seek},
    path::{Path, PathBuf},
};

use clap::Subcommand;
use etcd::SnapshotFile;
use runtime::Entropy;
use serde_json::json;

use super::common::{node_args::NodeArgs, node_client::NodeClient, output::list};
use crate::{
    exit::{ExitError, ExitReason},
    http_api::admin::RESTORE_PATH,
    report::{self, say},
};

/// Commands of `holdfast etcd`.
#[derive(Debug, Subcommand)]
pub(crate) enum EtcdCommand {
    /// Restore keys, leases and alarms from a snapshot, which Holdfast or an etcd server has written.
    ///
    /// The store must not have keys or leases yet. It answers no requests for keys until the command has succeeded. If
    /// the command was interrupted, repeat it. The users and roles of etcd are not restored.
    Restore(RestoreEtcdArgs),
    /// Make the store available again, without keys, after `holdfast etcd restore` was interrupted.
    CancelRestore(NodeArgs),
}

/// Arguments of `holdfast etcd restore`.
#[derive(Debug, clap::Args)]
pub(crate) struct RestoreEtcdArgs {
    /// File that `etcdctl snapshot save` has written, or the file `member/snap/db` of a stopped etcd server.
    file: PathBuf,
    /// Number that is added to the revision of the snapshot.
    ///
    /// If clients have seen later revisions than that of the snapshot, they need an even later one to notice that keys
    /// have changed. For clients of Kubernetes, 1000000000 is enough.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(i64).range(0..=1 << 60))]
    bump_revision: i64,
    #[command(flatten)]
    node_args: NodeArgs,
}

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
    report::record(json!({ "revision": snapshot.revision() }));
    say!("restored {}, whose last change has the revision {}", file.display(), snapshot.revision());
    for (what, names) in [("users", snapshot.users()), ("roles", snapshot.roles())] {
        if !names.is_empty() {
            say!("these {what} were not restored: {}", list(&json!(names)));
        }
    }
    if !snapshot.alarms().is_empty() {
        say!("these alarms are active: {}", list(&json!(snapshot.alarms())));
    }
    Ok(())
}

fn cancel(node_args: &NodeArgs) -> Result<(), ExitError> {
    let mut restoration = Restoration::new(node_args)?;
    etcd::empty_snapshot().iter().try_for_each(|part| restoration.send(part))?;
    say!("the store is available, and has no keys");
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
