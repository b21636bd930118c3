//! Checks all batch files of a data directory, and changes nothing.

use core_types::{Error, GroupId};
use runtime::Disk;

use crate::{batch_file, run::Place};

/// A damaged part of a batch file.
pub struct BatchFileFault {
    /// Path of the file, relative to the data directory.
    pub file: String,
    /// Position in the file, in bytes.
    pub offset: u64,
    /// Partition of the damaged run. `None` if the directory of the file is damaged.
    pub partition: Option<GroupId>,
    pub why: String,
    /// `true` if the file is the newest one and has no valid directory. A crash while it was written leaves such a file.
    pub may_be_unfinished: bool,
}

/// Reads all batch files, and reports their faults. Returns the number of files, and the bytes of their runs.
pub fn verify(disk: &Disk, report: &mut dyn FnMut(BatchFileFault)) -> Result<(u64, u64), Error> {
    let (numbers, mut bytes) = (batch_file::list(disk)?, 0);
    for &number in &numbers {
        let fault = |offset, partition: Option<GroupId>, why| {
            let may_be_unfinished = partition.is_none() && numbers.last() == Some(&number);
            BatchFileFault { file: batch_file::path(number), offset, partition, why, may_be_unfinished }
        };
        let partitions = batch_file::read_directory(disk, number).unwrap_or_else(|error| {
            report(fault(0, None, error.message.into_owned()));
            Vec::new()
        });
        for (group, run) in
            partitions.iter().flat_map(|stored| stored.runs.iter().map(|run| (stored.group, run)))
        {
            bytes += run.bytes as u64;
            if let (Err(error), Place::File { position, .. }) = (batch_file::read_run(disk, run), &run.place)
            {
                report(fault(*position, Some(group), error.to_string()));
            }
        }
    }
    Ok((numbers.len() as u64, bytes))
}
