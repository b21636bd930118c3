//! Handles the data directories of a temporary cluster: the folders `node-N` of a working directory.

use core_types::NodeId;
use runtime::{Disk, DiskError};

/// Returns the name of a node's folder.
pub(super) fn name(node: NodeId) -> String {
    format!("node-{node}")
}

/// Returns the names of all files in a node's directory, each with its folder.
fn all_files(node_dir: &Disk) -> Result<Vec<String>, DiskError> {
    let mut files = Vec::new();
    for folder in node_dir.folders()? {
        let with_folder = |name| if folder.is_empty() { name } else { format!("{folder}/{name}") };
        files.extend(node_dir.list(&folder)?.into_iter().map(with_folder));
    }
    Ok(files)
}

/// Returns the size of all files of a stopped node.
pub(super) fn stored_bytes(node_dir: &Disk) -> Result<u64, DiskError> {
    all_files(node_dir)?.iter().map(|name| node_dir.below().open(name)?.len()).sum()
}

/// Gives the directory `target` durable links to the stored files of a stopped node. `target` keeps its own lock.
pub(super) fn link_all(node_dir: &Disk, target: &Disk) -> Result<(), DiskError> {
    let folders = node_dir.folders()?;
    for folder in folders.iter().filter(|folder| !folder.is_empty()) {
        target.make_folder(folder)?;
    }
    for name in all_files(node_dir)?.iter().filter(|name| *name != runtime::LOCK_FILE) {
        target.link_from(node_dir, name, name)?;
    }
    folders.iter().try_for_each(|folder| target.sync_folder(folder))
}
