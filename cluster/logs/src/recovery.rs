//! Reads what the WAL and the batch files contain of the partitions, when a node starts.

use std::collections::BTreeMap;

use core_types::{Error, Lsn};
use multi_raft::wal_records::RaftRecord;
use runtime::Disk;

use crate::{
    batch_file::{self, StoredPartition},
    partition_state::ReplicaId,
    wal_stream::{self, Manifest, StreamRecord},
};

/// Everything that a disk contains of partitions. Some of them may be deleted, which only the catalog knows.
#[derive(Default)]
pub struct RecoveredLogs {
    pub(crate) manifest: Manifest,
    /// LSNs of the first and the last record of the stream.
    pub(crate) lsns: Option<(Lsn, Lsn)>,
    pub(crate) partitions: BTreeMap<ReplicaId, RecoveredPartition>,
    /// Size of the runs in each file, in bytes.
    pub(crate) files: BTreeMap<u64, u64>,
    /// Highest number that a file has had, as far as the disk shows.
    pub(crate) last_file: u64,
}

#[derive(Default)]
pub(crate) struct RecoveredPartition {
    /// The newest state with the runs of all files, and the number of the file with this state.
    pub(crate) stored: Option<(StoredPartition, u64)>,
    /// The records that the files do not cover.
    pub(crate) records: Vec<(Lsn, RaftRecord)>,
}

impl RecoveredLogs {
    /// Processes the next record of the stream of partitions.
    pub fn visit(&mut self, lsn: Lsn, payload: &[u8]) -> Result<(), Error> {
        self.lsns = Some((self.lsns.map_or(lsn, |(first, _)| first), lsn));
        match wal_stream::decode(payload)? {
            StreamRecord::Raft(id, record) => {
                self.partitions.entry(id).or_default().records.push((lsn, record))
            }
            StreamRecord::Manifest(manifest) => {
                for partition in self.partitions.values_mut() {
                    partition.records.retain(|(lsn, _)| *lsn > manifest.covered);
                }
                self.manifest = manifest;
            }
        }
        Ok(())
    }

    /// Reads the directories of the batch files, after the last record. Returns the paths of the files that the
    /// manifest does not name: they are obsolete, or the WAL still has their content. If the WAL is outdated, live
    /// files are among them. So the caller removes these files only after all other checks of the start have accepted
    /// the WAL.
    ///
    /// # Errors
    /// `Corrupt` if a file is missing, or if its directory is damaged.
    pub fn read_files(&mut self, disk: &Disk) -> Result<Vec<String>, Error> {
        for &number in &self.manifest.files {
            let mut file_bytes = 0;
            for mut newer in batch_file::read_directory(disk, number)? {
                file_bytes += newer.runs.iter().map(|run| run.bytes as u64).sum::<u64>();
                let stored = &mut self.partitions.entry(newer.id).or_default().stored;
                let mut runs = stored.take().map_or_else(Vec::new, |(older, _)| older.runs);
                runs.append(&mut newer.runs);
                *stored = Some((StoredPartition { runs, ..newer }, number));
            }
            self.files.insert(number, file_bytes);
        }
        for RecoveredPartition { stored, records } in self.partitions.values_mut() {
            records.retain(|(lsn, _)| stored.as_ref().is_none_or(|(newest, _)| *lsn > newest.covered));
        }
        let present = batch_file::list(disk)?;
        self.last_file = present.last().copied().unwrap_or(0);
        Ok(present
            .into_iter()
            .filter(|number| !self.files.contains_key(number))
            .map(batch_file::path)
            .collect())
    }
}
