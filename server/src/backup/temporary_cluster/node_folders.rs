//! Keeps the data directories of a temporary cluster: the folders `node-N` of a working directory.

use std::path::{Path, PathBuf};

use core_types::NodeId;
use runtime::{Disk, DiskError};

const PREFIX: &str = "node-";

/// The folders of all nodes in one working directory. Dropping this value removes them.
pub(super) struct NodeFolders {
    work_dir: PathBuf,
}

impl NodeFolders {
    /// Takes over the folders in `work_dir`, and removes those that a killed process has left.
    pub(super) fn new(work_dir: &Path) -> Result<NodeFolders, DiskError> {
        let node_folders = NodeFolders { work_dir: work_dir.to_owned() };
        node_folders.remove_all().map(|()| node_folders)
    }

    pub(super) fn create(&self, node: NodeId) -> Result<Disk, DiskError> {
        Disk::real(self.work_dir.join(format!("{PREFIX}{node}")))
    }

    pub(super) fn remove_all(&self) -> Result<(), DiskError> {
        let work_dir = match Disk::open_existing(&self.work_dir) {
            Err(DiskError::NotFound { .. }) => return Ok(()),
            opened => opened?,
        };
        let is_node = |name: &String| name.strip_prefix(PREFIX).is_some_and(|id| id.parse::<u64>().is_ok());
        work_dir.folders()?.into_iter().filter(is_node).try_for_each(|name| work_dir.remove_folder(&name))
    }
}

impl Drop for NodeFolders {
    fn drop(&mut self) {
        if let Err(error) = self.remove_all() {
            tracing::warn!("cannot remove the files of the temporary nodes: {error}");
        }
    }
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
