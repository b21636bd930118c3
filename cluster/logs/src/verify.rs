//! Checks all batch files of a data directory, and changes nothing.

use core_types::GroupId;
use runtime::Disk;

use crate::{
    batch_file,
    run::Place,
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
        let mut bytes = 0;
        for &number in &self.manifest.files {
            let fault = |offset, partition, why| BatchFileFault {
                file: batch_file::path(number),
                offset,
                partition,
                why,
            };
            let partitions = batch_file::read_directory(disk, number).unwrap_or_else(|error| {
                report(fault(0, None, error.message.into_owned()));
                Vec::new()
            });
            for (group, run) in
                partitions.iter().flat_map(|stored| stored.runs.iter().map(|run| (stored.id.group, run)))
            {
                bytes += run.bytes as u64;
                if let (Err(error), Place::File { position, .. }) =
                    (batch_file::read_run(disk, run), &run.place)
                {
                    report(fault(*position, Some(group), error.to_string()));
                }
            }
        }
        (self.manifest.files.len() as u64, bytes)
    }
}
