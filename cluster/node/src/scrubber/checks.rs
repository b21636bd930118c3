//! Lists and checks each kind of file, with the checks of `holdfast verify`.

use std::{collections::BTreeMap, sync::Arc};

use core_types::Error;
use logs::LogsContext;
use lsm::{TableStore, tree::LsmStore};
use repair::Repairer;
use runtime::{Disk, DiskError, KEY_FILES, sync::Mutex};

use crate::{
    census::report::Reporter,
    context::NodeContext,
    damage_list::{DamagedData, DamagedFile, DataFile},
    identity,
    recovery::{failed_entries, verify::TEXT_FILES},
    replica_ids::group_of,
};

/// The reason why a file has not passed its check.
pub(super) enum CheckError {
    Damaged(String),
    /// The file could not be opened, for example for lack of file descriptors.
    Unchecked(String),
}

/// The parts of a node that own files.
pub(crate) struct FileOwners {
    pub(crate) disk: Disk,
    pub(crate) context: Arc<NodeContext>,
    pub(crate) reporter: Reporter,
    pub(crate) logs: Arc<LogsContext>,
    pub(super) repairer: Arc<Repairer>,
    /// The content of the small files that a running node never changes, by name.
    pub(super) small_files: BTreeMap<&'static str, Vec<u8>>,
    /// The lengths of the batch files that were whole at the last check, by number.
    batch_lengths: Mutex<BTreeMap<u64, u64>>,
}

impl FileOwners {
    /// Reads the small files, which the start has just used.
    pub(crate) fn new(reporter: Reporter, logs: Arc<LogsContext>, repairer: Arc<Repairer>) -> FileOwners {
        let disk = reporter.disk.clone();
        let unchanging = TEXT_FILES.into_iter().filter(|(name, _)| *name != failed_entries::FILE);
        let small_files = unchanging.filter_map(|(name, check)| {
            let bytes = disk.read(name, identity::MAX_BYTES).ok()?;
            check(&bytes).is_ok().then_some((name, bytes))
        });
        FileOwners {
            small_files: small_files.collect(),
            batch_lengths: Mutex::default(),
            disk,
            context: reporter.context.clone(),
            reporter,
            logs,
            repairer,
        }
    }

    pub(crate) fn lsm(&self) -> &LsmStore {
        self.context.tables.store.lsm()
    }

    /// Returns the small files, the manifest and the segments of the WAL.
    fn own_files(&self) -> impl Iterator<Item = DataFile> {
        let small = TEXT_FILES.into_iter().map(|(name, _)| name).chain(KEY_FILES);
        let small = small.map(|name| DataFile::Small(name.to_owned())).filter(|file| self.is_in_use(file));
        small
            .chain([DataFile::Manifest])
            .chain(self.reporter.log.segment_ids().into_iter().map(DataFile::Segment))
    }

    /// Returns all files that their owners name, and the chunks that exist, in any order. If the chunks cannot be
    /// listed, passes the cause to `on_error`.
    pub(super) fn list(&self, on_error: impl FnOnce(Error)) -> Vec<DataFile> {
        let chunks =
            self.context.objects.as_ref().and_then(|local| local.folder().list().map_err(on_error).ok());
        self.own_files()
            .chain(self.lsm().sst_ids().into_iter().map(DataFile::Sst))
            .chain(self.logs.batch_files().into_iter().map(DataFile::Batches))
            .chain(chunks.into_iter().flatten().map(DataFile::Chunk))
            .collect()
    }

    /// Returns the tables and indexes whose repair has begun and not ended.
    pub(super) fn withheld_rows(&self) -> impl Iterator<Item = DataFile> {
        self.repairer.unfinished_row_repairs().into_iter().map(DataFile::WithheldRows)
    }

    /// Returns `false` if the owner of a file has dropped it. A missing file that is in use counts as damaged.
    pub(super) fn is_in_use(&self, file: &DataFile) -> bool {
        let exists = || !matches!(self.disk.below().open(&file.path()), Err(DiskError::NotFound { .. }));
        match file {
            DataFile::Small(name) if KEY_FILES.contains(&name.as_str()) => self.disk.keys().is_some(),
            DataFile::Small(name) => {
                self.small_files.contains_key(name.as_str())
                    || (TEXT_FILES.iter().any(|(known, _)| known == name) && exists())
            }
            DataFile::Manifest => true,
            DataFile::Segment(id) => self.reporter.log.segment_ids().contains(id) || exists(),
            DataFile::Sst(id) => self.lsm().tree_of_sst(*id).is_some(),
            DataFile::Batches(number) => self.logs.batch_files().contains(number),
            // Only the index of objects knows which chunks the node needs. So a missing chunk counts as in use only if
            // the repairer of objects has marked it as defective.
            DataFile::Chunk(chunk) => {
                self.context.objects.as_ref().is_some_and(|local| local.is_defective(*chunk) || exists())
            }
            DataFile::WithheldRows(_) => self.withheld_rows().any(|rows| rows == *file),
        }
    }

    /// Reads a file from the device, and returns the number of bytes. A file that is not in use passes.
    pub(super) fn check(&self, file: &DataFile) -> Result<u64, CheckError> {
        if !self.is_in_use(file) {
            return Ok(0);
        }
        if !matches!(file, DataFile::WithheldRows(_)) {
            match self.disk.below().open(&file.path()) {
                Ok(open) => open.evict(),
                Err(DiskError::NotFound { .. }) => {}
                Err(error) => return Err(CheckError::Unchecked(error.to_string())),
            }
        }
        let checked = match file {
            DataFile::Small(name) => self.check_small(name).map(|()| 0).map_err(|cause| cause.to_string()),
            DataFile::Manifest => self.lsm().check_manifest().map(|()| 0).map_err(|error| error.to_string()),
            DataFile::Segment(id) => wal::check_segment(&self.disk, *id, &self.reporter.log.stats())
                .map_err(|error| error.to_string()),
            DataFile::Sst(id) => self.lsm().check_sst(*id).map_err(|error| error.to_string()),
            DataFile::Batches(number) => self.logs.check_file(*number).map_err(|fault| fault.why),
            DataFile::Chunk(chunk) => {
                let folder = self.context.objects.as_ref().map(|local| local.folder());
                folder.map_or(Ok(0), |folder| folder.check(*chunk)).map_err(|fault| fault.why)
            }
            DataFile::WithheldRows(_) => Err("the rows of a damaged SST are not complete again".to_owned()),
        };
        checked.map_err(CheckError::Damaged)
    }

    /// Fails if a file other than a chunk is missing or cut short, or if a start could not use it. The scrubber then
    /// checks and repairs this file. Reads only the small files and the manifest as a whole.
    pub(crate) fn check_completeness(&self) -> Result<(), Error> {
        let of_own = self.own_files().map(|file| {
            let checked = match &file {
                DataFile::Small(name) => self.check_small(name),
                DataFile::Segment(id) => wal::check_segment_length(&self.disk, *id).map_err(Error::from),
                _ => self.lsm().check_manifest().map_err(Error::from),
            };
            (file, checked)
        });
        let of_ssts = self.lsm().sst_lengths().into_iter();
        let of_ssts =
            of_ssts.map(|(id, bytes)| (DataFile::Sst(id), self.check_length(&DataFile::Sst(id), bytes)));

        // An error counts only if the file is still in use, because its owner may have removed it since the listing.
        let mut first = Ok(());
        for (file, checked) in of_own.chain(of_ssts).chain(self.check_batch_lengths()) {
            if let Some(cause) = checked.err().filter(|_| self.is_in_use(&file)) {
                first =
                    first.and(Err(Error::corrupt(format!("{} is missing or damaged: {cause}", file.path()))));
                self.context.damage.add(file);
            }
        }

        // Damage that belongs to no single table or group is in bytes that every start reads. A node could not start
        // from such a file.
        let is_needed_by_start = |damage: &DamagedFile| !damage.fault.is_empty() && damage.data.is_empty();
        match self.context.damage.report().into_iter().find(is_needed_by_start) {
            Some(damage) => Err(Error::corrupt(format!("{} is damaged: {}", damage.file, damage.fault))),
            None => first,
        }
    }

    /// Checks that no batch file is cut short. Only the footer of a file shows this, and a restore point has no time to
    /// read thousands of footers. So each footer is read once, and later checks only compare the file's length.
    fn check_batch_lengths(&self) -> Vec<(DataFile, Result<(), Error>)> {
        let known = std::mem::take(&mut *self.batch_lengths.lock());
        let check = |number| match known.get(&number) {
            Some(bytes) => self.check_length(&DataFile::Batches(number), *bytes).map(|()| *bytes),
            None => self.logs.check_file_end(number),
        };

        let checked = self.logs.batch_files().into_iter().map(|number| {
            let remember = |bytes| _ = self.batch_lengths.lock().insert(number, bytes);
            (DataFile::Batches(number), check(number).map(remember))
        });
        checked.collect()
    }

    fn check_length(&self, file: &DataFile, expected_bytes: u64) -> Result<(), Error> {
        match self.disk.open(&file.path())?.len()? {
            bytes if bytes == expected_bytes => Ok(()),
            bytes => Err(Error::corrupt(format!("the file has {bytes} bytes instead of {expected_bytes}"))),
        }
    }

    fn check_small(&self, name: &str) -> Result<(), Error> {
        match TEXT_FILES.into_iter().find(|(known, _)| *known == name) {
            Some((_, check)) => check(&self.disk.read(name, identity::MAX_BYTES)?),
            None => Ok(self.disk.keys().map_or(Ok(()), |keys| keys.check_file(name))?),
        }
    }

    /// Returns the data of which a damaged file has a part. Only the repair of a batch file finds its partitions.
    pub(super) fn data_in(&self, file: &DataFile) -> Option<DamagedData> {
        match file {
            DataFile::Sst(id) => {
                let tree = self.lsm().tree_of_sst(*id)?;
                let group = TableStore::state_machine_of(tree).map(|(replica, _)| group_of(replica));
                group.map(DamagedData::Group).or(TableStore::table_of(tree).map(DamagedData::Table))
            }
            DataFile::Chunk(chunk) => Some(DamagedData::Volume(chunk.volume)),
            DataFile::WithheldRows(table) => Some(DamagedData::Table(*table)),
            DataFile::Small(_) | DataFile::Manifest | DataFile::Segment(_) | DataFile::Batches(_) => None,
        }
    }
}
