//! Implements `holdfast snapshot`.

use backup::{EmptyDirectory, snapshot};
use node::NewCluster;
use runtime::{Disk, Entropy};
use serde_json::Value;

use super::common::{
    node_client::NodeClient,
    output::{table, text},
};
use crate::{
    cli::{DataDirectoryArgs, ForkArgs, SnapshotCommand},
    data_directory,
    exit::{ExitError, unusable},
    http_api::backups::SNAPSHOTS_PATH,
    start,
    units::size_text,
};

pub(crate) fn snapshot(command: SnapshotCommand) -> Result<(), ExitError> {
    let size = |saved: &Value| size_text(saved["bytes"].as_u64().unwrap_or(0));
    match command {
        SnapshotCommand::Save(options) => {
            let path = path_of(&options.name, "save")?;
            let saved = NodeClient::new(&options.node_args)?.post_json(&path, &[])?;
            println!("saved the snapshot {} with {}", options.name, size(&saved));
        }
        SnapshotCommand::Delete(options) => {
            let path = path_of(&options.name, "delete")?;
            NodeClient::new(&options.node_args)?.post(&path)?;
            println!("deleted the snapshot {}", options.name);
        }
        SnapshotCommand::List(options) => {
            let response = NodeClient::new(&options.node_args)?.get_or_print(SNAPSHOTS_PATH, options.json)?;
            let Some(response) = response else { return Ok(()) };
            let mut rows = vec![["snapshot", "time", "size"].map(str::to_owned)];
            for saved in response["snapshots"].as_array().into_iter().flatten() {
                rows.push([text(&saved["name"]), text(&saved["time"]), size(saved)]);
            }
            print!("{}", table(&rows));
        }
        SnapshotCommand::Fork(options) => {
            fork(&options)?;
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
        data_directory::open(&DataDirectoryArgs { data_dir, config, set })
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
