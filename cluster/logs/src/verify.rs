//! Checks batch files, and begins the repair of damaged ones.

use core_types::{Error, GroupId, ReadTier};
use runtime::Disk;

use crate::{
    batch_file,
    context::{Event, LogsContext},
    run::{Place, Run},
    wal_stream::{self, Manifest, StreamRecord},
};

/// A missing batch file, or a damaged part of one.
pub struct BatchFileFault {
    /// Path of the file, relative to the data directory.
    pub file: String,
    /// Position in the file, in bytes.
    pub offset: u64,
    /// Partition of the damaged run. `None` if the file is missing, or if its directory is damaged.
    pub partition: Option<GroupId>,
    pub why: String,
}

/// Checks the batch files that the last manifest in the WAL names. The next start removes all others.
#[derive(Default)]
pub struct BatchFileVerifier {
    manifest: Manifest,
}

impl BatchFileVerifier {
    /// Processes the next record of the stream of partitions.
    pub fn visit(&mut self, payload: &[u8]) {
        if let Ok(StreamRecord::Manifest(manifest)) = wal_stream::decode(payload) {
            self.manifest = manifest;
        }
    }

    /// Reads the files, and reports their faults. Returns the number of files, and the bytes of their runs.
    pub fn verify(self, disk: &Disk, report: &mut dyn FnMut(BatchFileFault)) -> (u64, u64) {
        let bytes = self.manifest.files.iter().map(|number| verify_file(disk, *number, report)).sum();
        (self.manifest.files.len() as u64, bytes)
    }
}

/// Reads one file, and reports its faults. Returns the bytes of its runs.
fn verify_file(disk: &Disk, number: u64, report: &mut dyn FnMut(BatchFileFault)) -> u64 {
    let fault =
        |offset, partition, why| BatchFileFault { file: batch_file::path(number), offset, partition, why };
    let partitions = batch_file::read_directory(disk, number).unwrap_or_else(|error| {
        report(fault(0, None, error.message.into_owned()));
        Vec::new()
    });
    let mut bytes = 0;
    for (group, run) in
        partitions.iter().flat_map(|stored| stored.runs.iter().map(|run| (stored.id.group, run)))
    {
        bytes += run.bytes as u64;
        if let (Err(error), Place::File { position, .. }) =
            (batch_file::read_run(disk, run, ReadTier::Disk), &run.place)
        {
            report(fault(*position, Some(group), error.to_string()));
        }
    }
    bytes
}

impl LogsContext {
    /// Reads a whole batch file, and returns the bytes of its runs.
    ///
    /// # Errors
    /// The first fault of the file.
    pub fn check_file(&self, number: u64) -> Result<u64, BatchFileFault> {
        let mut first = None;
        let bytes = verify_file(&self.env.disk, number, &mut |fault| _ = first.get_or_insert(fault));
        first.map_or(Ok(bytes), Err)
    }

    /// Checks only that a batch file exists and is not cut short. Returns its length.
    pub fn check_file_end(&self, number: u64) -> Result<u64, Error> {
        Ok(batch_file::read_footer(&self.env.disk, number)?.file.len()?)
    }

    /// Begins to replace a damaged file. Returns the partitions that must first get runs from other replicas.
    /// Waits for the disk.
    pub fn repair_file(&self, number: u64) -> Vec<GroupId> {
        let mut damaged = Vec::new();
        for (group, log) in self.replicas() {
            let mut runs: Vec<Run> =
                log.lock().runs().filter(|run| run.file() == Some(number)).cloned().collect();
            runs.retain(|run| batch_file::read_run(&self.env.disk, run, ReadTier::Disk).is_err());
            if !runs.is_empty() {
                self.post(Event::Damaged(group, runs));
                damaged.push(group);
            }
        }
        if damaged.is_empty() {
            self.post(Event::ReplaceFile(number));
        }
        damaged
    }
}
