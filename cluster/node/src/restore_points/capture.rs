//! Collects the files of one node for a restore point.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use chunks::{ChunkId, ChunkPin};
use core_types::Error;
use lsm::tree::CheckpointFile;
use runtime::{BACKUP_FOLDER, Disk, DiskError, KEY_FILES};
use wal::LogPause;

use super::captured_file::CapturedFile;
use crate::{
    damage_list::DamagedData,
    identity::{self, incarnations},
    recovery::{failed_entries, quorum_loss},
    scrubber::checks::FileOwners,
};

/// The small files that a restored node needs. They change only by atomic replacement.
const SMALL_FILES: [&str; 5] =
    [failed_entries::FILE, identity::FILE, incarnations::FILE, identity::SECRET_FILE, quorum_loss::FILE];

/// The folders whose files belong to restore points.
pub const POINT_FOLDERS: [&str; 4] =
    [crate::LOG_FOLDER, crate::TREE_FOLDER, crate::BATCH_FOLDER, crate::CHUNK_FOLDER];

/// Returns whether a restore point can contain the file with this path in the data directory.
pub fn is_point_file(name: &str) -> bool {
    match name.split_once('/') {
        Some((folder, file)) => POINT_FOLDERS.contains(&folder) && !file.contains('/'),
        None => KEY_FILES.contains(&name) || SMALL_FILES.contains(&name),
    }
}

/// The parts of a node whose files a restore point contains.
#[derive(Clone)]
pub(crate) struct PointSources {
    /// The data directory, without decryption.
    pub(super) disk: Disk,
    pub(super) owners: Arc<FileOwners>,
}

/// The files of a restore point that a node has collected so far.
pub(super) struct Capture {
    sources: PointSources,
    attempt: u64,
    files: Vec<CapturedFile>,
    tree_files: Vec<CapturedFile>,
    batch_files: BTreeMap<String, CapturedFile>,
    manifest_version: u64,
    /// The chunks, and the pin that keeps them unchanged. There may be too many of them to link each.
    chunks: Option<(Vec<ChunkId>, Arc<ChunkPin>)>,
}

impl Capture {
    /// Collects all files except the segments of the WAL. This may take a while, and delays no client.
    pub(super) fn prepare(sources: PointSources, attempt: u64) -> Result<Capture, Error> {
        let disk = &sources.disk;
        sources.owners.check_completeness()?;
        let mut files = Vec::new();
        disk.make_folder(BACKUP_FOLDER)?;
        // The keys come first: see `has_all_keys`.
        for name in KEY_FILES.into_iter().chain(SMALL_FILES) {
            match CapturedFile::copy(disk, name) {
                Err(DiskError::NotFound { .. }) => {}
                copied => files.push(copied?),
            }
        }
        let (tree_files, batch_files) = Default::default();
        let pinned = sources.owners.context.objects.as_ref().map(|objects| {
            let pin = Arc::new(objects.folder().pin());
            pin.list().map(|chunks| (chunks, pin))
        });
        let chunks = pinned.transpose()?;
        let mut capture =
            Capture { sources, attempt, files, tree_files, batch_files, manifest_version: 0, chunks };
        capture.collect_tree_files()?;
        capture.link_batch_files()?;
        Ok(capture)
    }

    /// Links the current SSTs, and copies the manifest that names them.
    pub(super) fn collect_tree_files(&mut self) -> Result<(), Error> {
        let PointSources { disk, owners } = &self.sources;
        self.tree_files.clear();
        self.manifest_version = owners.lsm().checkpoint(&mut |file| {
            self.tree_files.push(match file {
                CheckpointFile::Sst(name) => CapturedFile::link(disk, name, self.attempt)?,
                CheckpointFile::Manifest(name) => CapturedFile::copy(disk, name)?,
            });
            Ok(())
        })?;
        Ok(())
    }

    /// Adds the segments of the paused WAL, and the batch files that are new since [`Capture::prepare`].
    pub(super) fn mark(&mut self, pause: &LogPause) -> Result<(), Error> {
        let disk = &self.sources.disk;
        for name in &pause.closed_segments {
            self.files.push(CapturedFile::segment(disk, name, None)?);
        }
        self.files.push(CapturedFile::segment(disk, &pause.active_segment, Some(pause.active_bytes))?);
        self.link_batch_files()
    }

    fn link_batch_files(&mut self) -> Result<(), Error> {
        let disk = &self.sources.disk;
        let logs = &self.sources.owners.logs;
        for number in logs.batch_files() {
            let name = logs::batch_file_name(number);
            if self.batch_files.contains_key(&name) {
                continue;
            }
            match CapturedFile::link(disk, &name, self.attempt) {
                // The file has become obsolete meanwhile.
                Err(DiskError::NotFound { .. }) if !logs.batch_files().contains(&number) => {}
                linked => drop(self.batch_files.insert(name, linked?)),
            }
        }
        Ok(())
    }

    /// Returns the data of which this node has no whole copy. Must be called before [`Capture::add_new_chunks`], so
    /// that the point contains each chunk that this method has counted as repaired.
    pub(super) fn incomplete_data(&self) -> BTreeSet<DamagedData> {
        let context = &self.sources.owners.context;
        let cluster = context.published.cluster();
        let volumes = context.objects.iter().flat_map(|objects| objects.incomplete_volumes(&cluster));
        let of_files = context.damage.report().into_iter().flat_map(|damage| damage.data);
        volumes.map(DamagedData::Volume).chain(of_files).collect()
    }

    /// Adds the chunks that are new since [`Capture::prepare`]. Must be called after all nodes have marked, because the
    /// index of a node that marks later may name them.
    pub(super) fn add_new_chunks(&mut self) {
        if let Some((chunks, pin)) = &mut self.chunks {
            chunks.extend(pin.finished_chunks());
        }
    }

    /// Returns whether the manifest is still the one that was copied.
    pub(super) fn has_current_manifest(&self) -> bool {
        self.sources.owners.lsm().manifest_version() == self.manifest_version
    }

    /// Returns whether the copied keys can decrypt all files. They can if they have not changed meanwhile.
    pub(super) fn has_all_keys(&self) -> bool {
        let mut keys = self.files.iter().filter(|file| KEY_FILES.contains(&file.name()));
        keys.all(|file| file.is_current(&self.sources.disk))
    }

    pub(super) fn into_files(self) -> Vec<CapturedFile> {
        let mut files = self.files;
        files.extend(self.tree_files.into_iter().chain(self.batch_files.into_values()));
        if let Some(((mut chunks, pin), objects)) =
            self.chunks.zip(self.sources.owners.context.objects.clone())
        {
            // New chunks then stand together, and change only few lists of a backup.
            chunks.sort_unstable_by_key(|chunk| (chunk.writer, chunk.number, chunk.volume));
            chunks.dedup();
            files.extend(chunks.into_iter().map(|chunk| CapturedFile::chunk(&objects, chunk, pin.clone())));
        }
        files
    }
}
