//! Verifies a data directory ([`verify`]). The verification reads all files, changes nothing, and reports each fault
//! with the file, the offset, and the table or Raft group.

use std::fmt;

use core_types::{Error, StreamId};
use lsm::{
    TableStore,
    tree::{self, TreeError, TreeId},
};
use multi_raft::wal_records;
use runtime::{Disk, DiskError};
use tables::table_info::{BATCH_LOG, data_table};
use wal::LogFinding;

use crate::{
    identity::{self, cluster_secret, incarnations, saved_peers},
    recovery::{failed_entries, missing_files, named_chunks, quorum_loss, restoration},
    replica_ids::group_of,
};

const MISSING: &str = "it is missing, although the directory contains data";

/// Checks the content of a small text file.
type SmallFileCheck = fn(&[u8]) -> Result<(), Error>;

/// The small text files of a data directory that have a checksum.
pub(crate) const TEXT_FILES: [(&str, SmallFileCheck); 7] = [
    (identity::FILE, |bytes| identity::parse_identity(bytes).map(drop)),
    (incarnations::FILE, |bytes| incarnations::parse(bytes).map(drop)),
    (identity::PEERS_FILE, |bytes| saved_peers::parse(bytes).map(drop)),
    (failed_entries::FILE, |bytes| failed_entries::parse(bytes).map(drop)),
    (restoration::FILE, |bytes| restoration::parse(bytes).map(drop)),
    (quorum_loss::FILE, |bytes| quorum_loss::QuorumLossRecovery::parse(bytes).map(drop)),
    (identity::SECRET_FILE, |bytes| cluster_secret::parse(bytes).map(drop)),
];

/// A fault or another observation that [`verify`] reports. It is printed as one line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Finding {
    /// Data that was durable is missing, changed or unreadable.
    Fault {
        /// Path of the file, relative to the data directory.
        file: String,
        /// Position in the file, in bytes.
        offset: u64,
        /// Owner of the data, if known: a tree, or streams of the log. Streams are only a guess, which is based on the
        /// damaged bytes.
        owner: Option<String>,
        /// Description of the fault.
        why: String,
    },
    /// A part of the data could not be checked, for the given reason.
    Unchecked(String),
    /// Remains of an interrupted operation, which look like a fault but do no harm.
    Leftover(String),
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Finding::Fault { file, offset, owner: Some(owner), why } => {
                write!(f, "damaged: {file} at byte {offset} ({owner}): {why}")
            }
            Finding::Fault { file, offset, owner: None, why } => {
                write!(f, "damaged: {file} at byte {offset}: {why}")
            }
            Finding::Unchecked(what) => write!(f, "not checked: {what}"),
            Finding::Leftover(what) => write!(f, "no fault: {what}"),
        }
    }
}

/// Amount of data that [`verify`] has read, and number of faults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct VerifyStats {
    /// Number of files: segments of the log, files of the trees, and small text files.
    pub files: u64,
    /// Size of these files, in bytes.
    pub bytes: u64,
    /// Number of trees that have files.
    pub trees: u64,
    /// Number of valid records in the log.
    pub records: u64,
    pub faults: u64,
    /// Number of the `faults` that are missing chunks, or a failure to search for them. These faults do not prevent a
    /// start.
    pub missing_chunks: u64,
}

/// Reads all files in `disk`, and calls `report` as soon as something is found. The caller must hold the lock of the
/// data directory.
///
/// # Errors
/// `Invalid` if the directory is not a data directory of this build, and an error of the disk if a folder cannot be
/// listed.
pub fn verify(disk: &Disk, report: &mut dyn FnMut(Finding)) -> Result<VerifyStats, Error> {
    let mut verify_stats = VerifyStats::default();
    verify_identity(disk, &mut verify_stats, report)?;
    for (file, check) in TEXT_FILES.into_iter().filter(|(file, _)| *file != identity::FILE) {
        verify_small(disk, file, check, &mut verify_stats, report)?;
    }
    // A missing manifest is reported further below, because `tree::verify` reports it too if there are SSTs.
    let missing = missing_files::find(disk)?;
    for file in missing.iter().filter(|file| **file != tree::MANIFEST) {
        report_missing(file, &mut verify_stats, report);
    }
    let mut batch_files = logs::BatchFileVerifier::default();
    let mut visit = |stream, payload: &[u8]| {
        if stream == wal_records::PARTITIONS {
            batch_files.visit(payload);
        }
    };
    let log = wal::verify(disk, &mut visit, &mut |finding| report(of_log(finding)))?;
    verify_stats.files += log.segments;
    verify_stats.bytes += log.bytes;
    verify_stats.records = log.records.values().sum();
    verify_stats.faults += log.faults;
    let trees = tree::verify(disk, &mut |finding| report(of_tree(finding)))?;
    if missing.contains(&tree::MANIFEST) && trees.faults == 0 {
        report_missing(tree::MANIFEST, &mut verify_stats, report);
    }
    verify_stats.files += trees.files;
    verify_stats.bytes += trees.bytes;
    verify_stats.trees = trees.trees.len() as u64;
    verify_stats.faults += trees.faults;
    let (files, bytes) = batch_files.verify(disk, &mut |fault| {
        verify_stats.faults += 1;
        report(of_batch_file(fault));
    });
    let (chunks, chunk_bytes) = chunks::verify(disk, &mut |chunks::ChunkFault { file, offset, why }| {
        verify_stats.faults += 1;
        report(Finding::Fault { file, offset, owner: Some("objects".to_owned()), why });
    })?;
    verify_stats.files += files + chunks;
    verify_stats.bytes += bytes + chunk_bytes;

    verify_named_chunks(disk, &mut verify_stats, report);
    Ok(verify_stats)
}

fn report_missing(file: &str, verify_stats: &mut VerifyStats, report: &mut dyn FnMut(Finding)) {
    verify_stats.faults += 1;
    report(Finding::Fault { file: file.to_owned(), offset: 0, owner: None, why: MISSING.to_owned() });
}

/// Reports the chunks that the index of objects names, and whose files are missing.
fn verify_named_chunks(disk: &Disk, verify_stats: &mut VerifyStats, report: &mut dyn FnMut(Finding)) {
    let Ok(Some(identity)) = identity::load_identity(disk) else { return };
    let has_other_faults = verify_stats.faults > 0;
    let outcome = named_chunks::find_missing(disk, identity.node, &mut |chunk, object| {
        verify_stats.faults += 1;
        verify_stats.missing_chunks += 1;
        let owner = Some(format!("object {object}"));
        report(Finding::Fault {
            file: chunk.path(),
            offset: 0,
            owner,
            why: "the file is missing".to_owned(),
        });
    });

    let why = match outcome {
        Ok(true) => return,
        Ok(false) => {
            "other nodes have a part of the index of objects; `holdfast check files` asks them".to_owned()
        }
        Err(cause) => {
            // A check that could not be made counts as a fault, unless another fault already fails the verification.
            verify_stats.faults += u64::from(!has_other_faults);
            format!("the index of objects cannot be read: {cause}")
        }
    };
    report(Finding::Unchecked(format!("whether all chunks exist, because {why}")));
}

fn of_batch_file(fault: logs::BatchFileFault) -> Finding {
    let logs::BatchFileFault { file, offset, partition, why } = fault;
    Finding::Fault { file, offset, owner: partition.map(|group| format!("partition {group}")), why }
}

/// Checks the identity of the data directory. A node does not start without a valid identity, but the other files are
/// checked even then.
fn verify_identity(
    disk: &Disk,
    verify_stats: &mut VerifyStats,
    report: &mut dyn FnMut(Finding),
) -> Result<(), Error> {
    let why = match disk.read(identity::FILE, identity::MAX_BYTES) {
        Ok(bytes) => {
            (verify_stats.files, verify_stats.bytes) = (1, bytes.len() as u64);
            match identity::parse_identity(&bytes) {
                Ok(_) => return Ok(()),
                Err(cause) if cause.kind == core_types::ErrorKind::Corrupt => cause.message.into_owned(),
                Err(cause) => return Err(Error::new(cause.kind, format!("{}: {cause}", identity::FILE))),
            }
        }
        Err(DiskError::NotFound { .. }) => {
            let is_there = |folder: &str| disk.list(folder).is_ok_and(|names| !names.is_empty());
            if !is_there("log") && !is_there("tree") {
                return Err(Error::invalid(format!(
                    "{} is not a data directory of Holdfast: it contains no file {}",
                    disk.describe(),
                    identity::FILE
                )));
            }
            MISSING.to_owned()
        }
        Err(error) => error.to_string(),
    };
    verify_stats.faults += 1;
    report(Finding::Fault { file: identity::FILE.to_owned(), offset: 0, owner: None, why });
    Ok(())
}

/// Checks a small text file that may be missing in a valid data directory, such as the file with the incarnations.
fn verify_small(
    disk: &Disk,
    file: &str,
    parse: SmallFileCheck,
    verify_stats: &mut VerifyStats,
    report: &mut dyn FnMut(Finding),
) -> Result<(), Error> {
    let bytes = match disk.read(file, identity::MAX_BYTES) {
        Ok(bytes) => Ok(bytes),
        Err(DiskError::NotFound { .. }) => return Ok(()),
        Err(error) => Err(error.to_string()),
    };
    let why = match bytes.map(|bytes| (bytes.len() as u64, parse(&bytes))) {
        Ok((length, parsed)) => {
            verify_stats.files += 1;
            verify_stats.bytes += length;
            match parsed {
                Ok(_) => return Ok(()),
                Err(cause) => cause.message.into_owned(),
            }
        }
        Err(why) => why,
    };
    verify_stats.faults += 1;
    report(Finding::Fault { file: file.to_owned(), offset: 0, owner: None, why });
    Ok(())
}

fn of_log(finding: LogFinding) -> Finding {
    match finding {
        LogFinding::Fault { file, offset, streams, why } => {
            let names: Vec<String> = streams.into_iter().map(stream_name).collect();
            let owner = (!names.is_empty()).then(|| format!("streams: {}", names.join(", ")));
            Finding::Fault { file, offset, owner, why }
        }
        LogFinding::TornTail { file, offset, bytes } => Finding::Leftover(format!(
            "{file} has {bytes} bytes after its last record, at byte {offset}: an incomplete write, which an \
             unclean stop leaves behind"
        )),
        LogFinding::Unchecked(what) => Finding::Unchecked(what),
    }
}

fn of_tree(finding: tree::TreeFinding) -> Finding {
    match finding {
        tree::TreeFinding::Fault(error) => of_error(error),
        tree::TreeFinding::OrphanFile { file } => {
            Finding::Leftover(format!("{file} is used by no tree; the next start removes it"))
        }
        tree::TreeFinding::Unchecked(what) => Finding::Unchecked(what),
    }
}

fn of_error(error: TreeError) -> Finding {
    let why = error.to_string();
    match error {
        TreeError::Corrupt(damage) => Finding::Fault {
            file: damage.file,
            offset: damage.offset,
            owner: damage.tree.map(|tree| format!("tree {}: {}", tree.0, tree_name(tree))),
            why: damage.why,
        },
        TreeError::Version { file, .. } => Finding::Fault { file, offset: 0, owner: None, why },
        TreeError::Disk(DiskError::Failed { path, .. } | DiskError::NotFound { path }) => {
            Finding::Fault { file: path, offset: 0, owner: None, why }
        }
        // Reading should cause no other errors. An unexpected error is reported all the same.
        _ => Finding::Unchecked(why),
    }
}

fn stream_name(stream: StreamId) -> String {
    match stream {
        wal_records::NODE => "the node's clock".to_owned(),
        wal_records::TABLES => "changes of tables".to_owned(),
        wal_records::PARTITIONS => "partitions of topics".to_owned(),
        wal_records::INCARNATIONS => "incarnations of other nodes".to_owned(),
        _ => match wal_records::group_of(stream) {
            Some(group) => format!("group {}", group_of(group)),
            None => format!("stream {stream}"),
        },
    }
}

fn tree_name(tree: TreeId) -> String {
    match TableStore::table_of(tree) {
        Some(BATCH_LOG) => "batch log".to_owned(),
        Some(table) if table != data_table(table) => {
            format!("Paxos rounds of table {}", data_table(table))
        }
        Some(table) => format!("table {table}"),
        None => match TableStore::state_machine_of(tree) {
            Some((group, 0)) => format!("state of group {}", group_of(group)),
            Some((group, generation)) => {
                format!("state of group {}, generation {generation}", group_of(group))
            }
            None => "unknown".to_owned(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trees_and_streams_are_named_after_their_content() {
        for (tree, name) in [
            (7, "table 7"),
            (7 | 1 << 63, "Paxos rounds of table 7"),
            (BATCH_LOG.0, "batch log"),
            (3 | 1 << 62, "state of group 3"),
            (3 | 1 << 62 | 5 << 40, "state of group 3, generation 5"),
        ] {
            assert_eq!(tree_name(TreeId(tree)), name);
        }
        for (stream, name) in [
            (1, "the node's clock"),
            (2, "changes of tables"),
            (17, "group 1"),
            (3, "incarnations of other nodes"),
            (4, "partitions of topics"),
            (5, "stream 5"),
        ] {
            assert_eq!(stream_name(StreamId(stream)), name);
        }
    }

    #[test]
    fn a_fault_is_printed_as_one_line() {
        let fault = Finding::Fault {
            file: "tree/00000001.tree".to_owned(),
            offset: 12,
            owner: Some("tree 7: table 7".to_owned()),
            why: "the block fails its checksum".to_owned(),
        };
        let line = "damaged: tree/00000001.tree at byte 12 (tree 7: table 7): the block fails its checksum";
        assert_eq!(fault.to_string(), line);
    }
}
