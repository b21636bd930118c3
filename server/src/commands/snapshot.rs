//! Implements `holdfast snapshot`.

use std::path::PathBuf;

use backup::{EmptyDirectory, snapshot};
use clap::Subcommand;
use core_types::size_text;
use node::NewCluster;
use runtime::{Disk, Entropy};
use serde_json::Value;

use super::common::{
    data_directory_args::DataDirectoryArgs,
    node_args::NodeArgs,
    node_client::NodeClient,
    output::{table, text},
};
use crate::{
    exit::{ExitError, unusable},
    http_api::backups::SNAPSHOTS_PATH,
    report::{self, say},
    start::{self, args::StartArgs},
};

/// Commands of `holdfast snapshot`.
#[derive(Debug, Subcommand)]
pub(crate) enum SnapshotCommand {
    /// Save all data of a running node in its own data directory. The cluster must have only this node.
    ///
    /// The snapshot shares most files with the node. It takes space when the node's data changes.
    Save(NamedSnapshotArgs),
    /// List the snapshots of a running node.
    List(NodeArgs),
    /// Delete a snapshot of a running node. Its forks keep their data.
    Delete(NamedSnapshotArgs),
    /// Run a new, independent node with the data of a snapshot.
    ///
    /// --data-dir must be empty. Later, `holdfast start` runs this node again.
    Fork(Box<ForkArgs>),
}

/// Arguments of commands for one snapshot.
#[derive(Debug, clap::Args)]
pub(crate) struct NamedSnapshotArgs {
    /// Name of the snapshot: letters, digits, `_` and `-`.
    name: String,
    #[command(flatten)]
    node_args: NodeArgs,
}

/// Arguments of `holdfast snapshot fork`.
#[derive(Debug, clap::Args)]
pub(crate) struct ForkArgs {
    /// Name of the snapshot.
    #[arg(conflicts_with_all = ["in_memory", "join"])]
    name: String,
    /// Data directory that contains the snapshot. Its node may be running.
    #[arg(long, value_name = "DIR", default_value = "holdfast-data")]
    from: PathBuf,
    #[command(flatten)]
    start: StartArgs,
}

pub(crate) fn snapshot(command: SnapshotCommand) -> Result<(), ExitError> {
    let size = |saved: &Value| size_text(saved["bytes"].as_u64().unwrap_or(0));
    match command {
        SnapshotCommand::Save(options) => {
            let path = path_of(&options.name, "save")?;
            let saved = NodeClient::new(&options.node_args)?.post_json(&path, &[])?;
            say!("saved the snapshot {} with {}", options.name, size(&saved));
            report::record(saved);
        }
        SnapshotCommand::Delete(options) => {
            let path = path_of(&options.name, "delete")?;
            NodeClient::new(&options.node_args)?.post(&path)?;
            say!("deleted the snapshot {}", options.name);
        }
        SnapshotCommand::List(options) => {
            let response = NodeClient::new(&options)?.get_or_record(SNAPSHOTS_PATH)?;
            let Some(response) = response else { return Ok(()) };
            let mut rows = vec![["snapshot", "time", "size"].map(str::to_owned)];
            for saved in response["snapshots"].as_array().into_iter().flatten() {
                rows.push([text(&saved["name"]), text(&saved["time"]), size(saved)]);
            }
            report::show(table(&rows));
        }
        SnapshotCommand::Fork(options) => {
            if runtime::process::restart_secret().is_none() {
                fork(&options)?;
            }
            let data_dir = options.start.data_dir.display().to_string();
            return start::start(options.start).map_err(|error| {
                let advice = format!("the fork exists; `holdfast start --data-dir {data_dir}` runs it");
                ExitError { message: format!("{}\nholdfast: {advice}", error.message), ..error }
            });
        }
    }
    Ok(())
}

fn path_of(name: &str, action: &str) -> Result<String, ExitError> {
    snapshot::folder_of(name)?;
    Ok(format!("{SNAPSHOTS_PATH}/{name}/{action}"))
}

/// Fills the new data directory.
fn fork(options: &ForkArgs) -> Result<(), ExitError> {
    let open = |data_dir: &std::path::Path| {
        let (data_dir, config, set) =
            (data_dir.to_owned(), options.start.config.clone(), options.start.settings());
        DataDirectoryArgs { data_dir, config, set }.open()
    };
    let source = open(&options.from)?;
    let saved = snapshot::describe(&source, &options.name)?;
    let disk = Disk::real(&options.start.data_dir).map_err(unusable)?;
    let _lock = disk.lock().map_err(unusable)?;
    let directory = EmptyDirectory::claim(&disk)?;
    snapshot::fork(&source, &saved, &disk)?;
    let cluster = NewCluster { id: Entropy::real().uuid(), peers: [].into() };
    node::join_new_cluster(&open(&options.start.data_dir)?, &cluster, saved.time_ms.saturating_mul(1_000))?;
    Ok(directory.finish()?)
}
