//! [`verify`] checks all trees of a disk that no process uses. The function changes nothing, and reports every fault.
//!
//! Opening the store would delete files that the manifest does not name, and would fail if the manifest is corrupt.
//! `verify` checks the files as they are. If it cannot read the manifest, it uses the footer of each SST instead.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use runtime::{Disk, DiskError};

use super::{
    Corruption, TreeError, TreeId,
    file_cache::FileCache,
    format::{FOLDER, FOOTER, Footer, FooterError, file_name, id_of_file},
    manifest::{self, Manifest},
    sst_reader::{DroppableStats, SstMeta, SstReader},
};

/// A result of [`verify`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TreeFinding {
    /// Data that was durable is missing, has changed, or cannot be read.
    Fault(TreeError),
    /// A file that the manifest does not name. A job that did not finish has left it, and the next start deletes it.
    OrphanFile {
        /// Name of the file, relative to the disk's directory.
        file: String,
    },
    /// Description of something that could not be checked, and the reason.
    Unchecked(String),
}

/// Statistics about what [`verify`] has read.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TreeVerifyStats {
    /// Number of files that were read: the manifest and SSTs.
    pub files: u64,
    /// Total size of these files, in bytes.
    pub bytes: u64,
    /// Trees that have SSTs.
    pub trees: BTreeSet<TreeId>,
    /// Number of faults.
    pub faults: u64,
}

/// Checks the trees of `disk`, and calls `tell` with each result as soon as it is found. A disk without trees has no
/// faults.
///
/// # Errors
/// [`TreeError::Disk`] if the directory cannot be listed.
pub fn verify(disk: &Disk, tell: &mut dyn FnMut(TreeFinding)) -> Result<TreeVerifyStats, TreeError> {
    let names: BTreeSet<String> = match disk.list(FOLDER) {
        Err(DiskError::NotFound { .. }) => return Ok(TreeVerifyStats::default()),
        names => names?.into_iter().map(|name| format!("{FOLDER}/{name}")).collect(),
    };
    let mut tree_verifier = TreeVerifier { disk, tell, verify_stats: TreeVerifyStats::default() };
    if names.contains(manifest::NAME) {
        tree_verifier.count(manifest::NAME);
    }
    let files = match Manifest::load(disk) {
        Ok(manifest) => tree_verifier.named(manifest, &names),
        Err(error) => {
            tree_verifier.fault(error);
            tree_verifier.unnamed(&names)
        }
    };
    let file_cache = Arc::new(FileCache::new(disk.clone(), 0, 1));
    for meta in files {
        tree_verifier.count(&file_name(meta.id));
        tree_verifier.verify_stats.trees.insert(meta.tree);
        for error in SstReader::new(meta, &file_cache).verify().errors {
            tree_verifier.fault(error);
        }
    }
    Ok(tree_verifier.verify_stats)
}

struct TreeVerifier<'a> {
    disk: &'a Disk,
    tell: &'a mut dyn FnMut(TreeFinding),
    verify_stats: TreeVerifyStats,
}

impl TreeVerifier<'_> {
    fn fault(&mut self, error: TreeError) {
        self.verify_stats.faults += 1;
        (self.tell)(TreeFinding::Fault(error));
    }

    fn count(&mut self, file: &str) {
        self.verify_stats.files += 1;
        self.verify_stats.bytes += self.disk.open(file).and_then(|file| file.len()).unwrap_or(0);
    }

    /// Returns the SSTs that the manifest names, and reports the other files.
    fn named(&mut self, manifest: Option<Manifest>, names: &BTreeSet<String>) -> Vec<SstMeta> {
        let trees = manifest.into_iter().flat_map(|manifest| manifest.trees.into_values());
        let files: Vec<SstMeta> = trees.flat_map(|tree| tree.runs).flat_map(|run| run.files).collect();
        let known: BTreeSet<String> = files.iter().map(|meta| file_name(meta.id)).collect();
        let is_own =
            |name: &str| id_of_file(name).is_some() || name.strip_suffix(".new") == Some(manifest::NAME);
        for file in names.iter().filter(|name| is_own(name) && !known.contains(*name)) {
            (self.tell)(TreeFinding::OrphanFile { file: file.clone() });
        }
        files
    }

    /// Returns all SSTs, as their footers describe them.
    fn unnamed(&mut self, names: &BTreeSet<String>) -> Vec<SstMeta> {
        let why = "which SSTs are in use, and whether one is missing, because the manifest cannot be read";
        (self.tell)(TreeFinding::Unchecked(why.to_owned()));
        let mut files = Vec::new();
        for id in names.iter().filter_map(|name| id_of_file(name)) {
            match describe(self.disk, id) {
                Ok(meta) => files.push(meta),
                Err(error) => {
                    self.count(&file_name(id));
                    self.fault(error);
                }
            }
        }
        files
    }
}

/// Reads the metadata of an SST from its footer.
fn describe(disk: &Disk, id: u64) -> Result<SstMeta, TreeError> {
    let name = file_name(id);
    let damaged = |offset: u64, why: &str| {
        TreeError::Corrupt(Corruption { file: name.clone(), offset, tree: None, why: why.to_owned() })
    };
    let file = disk.open(&name)?;
    let bytes = file.len()?;
    let Some(at) = bytes.checked_sub(FOOTER as u64) else {
        return Err(damaged(bytes, "it is too short to be an SST"));
    };
    let mut footer = [0; FOOTER];
    file.read_at(&mut footer, at)?;
    let footer = Footer::decode(&footer).map_err(|error| match error {
        FooterError::Version(version) => TreeError::Version { file: name.clone(), version },
        FooterError::Corrupt => damaged(at, "the footer fails its checksum"),
    })?;
    Ok(SstMeta {
        id,
        tree: footer.tree,
        bytes,
        entries: footer.entries,
        min_timestamp: footer.min_timestamp,
        from: Bytes::new(),
        to: None,
        has_range_tombstones: footer.range_tombstones.height > 0,
        droppable: DroppableStats::NONE,
    })
}
