//! Defines batch files, which contain the batches and the states of many partitions. Their content never changes.
//!
//! ```text
//! file      = run... | directory | length of the directory u32 | CRC32C of the directory u32 | "HFBATCH1"
//! directory = number of the file | count | partition...
//! partition = replica id | covered LSN | Raft checkpoint | state | end of the batches i64 | progress of compaction |
//!             count | run entry...
//! run entry = first offset i64 | end offset i64 | highest timestamp i64 | time of the append | position | length |
//!             CRC32C u32
//! ```
//! Integers are varints unless stated otherwise. The newest file that names a partition has its state. If runs overlap,
//! that in the newest file counts.

use core_types::{DecodeError, Decoder, Encoder, Error, Lsn, ReadTier};
use crc_fast::CrcAlgorithm;
use multi_raft::replica::Checkpoint;
use runtime::{Disk, DiskError, File};

use crate::{
    compaction_state::CompactionProgress,
    partition_state::{PartitionState, ReplicaId},
    run::{Place, Run},
};

/// Folder of the batch files in the data directory.
pub const FOLDER: &str = "batches";
pub(crate) const CHECKSUM: CrcAlgorithm = CrcAlgorithm::Crc32Iscsi;
const MAGIC: &[u8; 8] = b"HFBATCH1";
const FOOTER_BYTES: u64 = 16;

/// The state and the runs of one partition in one batch file.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StoredPartition {
    pub(crate) id: ReplicaId,
    /// The state replaces the replica's records in the WAL up to this LSN.
    pub(crate) covered: Lsn,
    pub(crate) checkpoint: Checkpoint,
    pub(crate) state: PartitionState,
    /// Offset after the last batch in this file and the older ones.
    pub(crate) stored_end: i64,
    pub(crate) progress: CompactionProgress,
    /// Ordered by offset.
    pub(crate) runs: Vec<Run>,
}

/// Returns the path of a file, relative to the data directory.
pub fn path(number: u64) -> String {
    format!("{FOLDER}/{number:010}.batches")
}

/// Returns the numbers of all files on the disk, ascending.
pub(crate) fn list(disk: &Disk) -> Result<Vec<u64>, DiskError> {
    let names = match disk.list(FOLDER) {
        Err(DiskError::NotFound { .. }) => Vec::new(),
        names => names?,
    };
    Ok(names.iter().filter_map(|name| name.strip_suffix(".batches")?.parse().ok()).collect())
}

pub(crate) fn checksum_of(bytes: &[u8]) -> u32 {
    crc_fast::checksum(CHECKSUM, bytes) as u32
}

/// Returns the bytes that follow the runs of a file. All runs must be in this file.
pub(crate) fn encode_directory(number: u64, partitions: &[StoredPartition]) -> Vec<u8> {
    let mut out = Encoder::new();
    out.varint(number);
    out.list(partitions, |out, partition| {
        partition.id.encode(out);
        out.varint(partition.covered.0);
        partition.checkpoint.encode(out);
        partition.state.encode(out);
        out.i64(partition.stored_end);
        partition.progress.encode(out);
        out.list(&partition.runs, encode_run);
    });
    let mut directory = out.into_vec();
    let footer = [(directory.len() as u32).to_le_bytes(), checksum_of(&directory).to_le_bytes()];
    directory.extend(footer.iter().flatten().chain(MAGIC));
    directory
}

fn encode_run(out: &mut Encoder, run: &Run) {
    let Place::File { position, checksum, .. } = run.place else { unreachable!("the run was written") };
    [run.first_offset, run.end_offset, run.max_timestamp].into_iter().for_each(|number| out.i64(number));
    [run.appended_ms, position, run.bytes as u64].into_iter().for_each(|number| out.varint(number));
    out.u32(checksum);
}

/// An open file, and what its last bytes say about its directory.
pub(crate) struct Footer {
    pub(crate) file: File,
    /// Position of the directory, which follows the runs.
    runs_bytes: u64,
    length: u32,
    checksum: u32,
}

fn damaged(number: u64, why: &str) -> Error {
    Error::corrupt(format!("the file {} {why}", path(number)))
}

/// Reads the last bytes of a file.
///
/// # Errors
/// `Corrupt` if the file is missing or cut short.
pub(crate) fn read_footer(disk: &Disk, number: u64) -> Result<Footer, Error> {
    let file = match disk.open(&path(number)) {
        Err(DiskError::NotFound { .. }) => return Err(damaged(number, "is missing")),
        file => file?,
    };
    let footer_at = file.len()?.checked_sub(FOOTER_BYTES).ok_or_else(|| damaged(number, "is too short"))?;
    let mut footer = [0; FOOTER_BYTES as usize];
    file.read_at(&mut footer, footer_at)?;

    let mut footer = Decoder::new(&footer);
    let length = footer.u32("length")?;
    let checksum = footer.u32("checksum")?;
    let runs_bytes = footer_at.checked_sub(length.into()).filter(|_| footer.rest() == MAGIC);
    let runs_bytes = runs_bytes.ok_or_else(|| damaged(number, "does not end with a directory"))?;
    Ok(Footer { file, runs_bytes, length, checksum })
}

/// Reads the directory of a file.
///
/// # Errors
/// `Corrupt` if the file is missing, or if its directory is damaged.
pub(crate) fn read_directory(disk: &Disk, number: u64) -> Result<Vec<StoredPartition>, Error> {
    let Footer { file, runs_bytes, length, checksum } = read_footer(disk, number)?;
    let mut directory = vec![0; length as usize];
    file.read_at(&mut directory, runs_bytes)?;
    if checksum_of(&directory) != checksum {
        return Err(damaged(number, "has a damaged directory"));
    }
    decode_directory(&directory, number, runs_bytes)
        .map_err(|error| damaged(number, &format!("is not valid: {error}")))
}

fn decode_directory(bytes: &[u8], number: u64, runs_bytes: u64) -> Result<Vec<StoredPartition>, DecodeError> {
    let mut reader = Decoder::new(bytes);
    if reader.varint("number of the file")? != number {
        return Err(DecodeError("number of the file"));
    }
    reader.list("partitions", |reader| {
        Ok(StoredPartition {
            id: ReplicaId::decode(reader)?,
            covered: Lsn(reader.varint("covered LSN")?),
            checkpoint: Checkpoint::decode(reader)?,
            state: PartitionState::decode(reader)?,
            stored_end: reader.i64("end of the batches")?,
            progress: CompactionProgress::decode(reader)?,
            runs: reader.list("runs", |reader| decode_run(reader, number, runs_bytes))?,
        })
    })
}

fn decode_run(reader: &mut Decoder<'_>, number: u64, runs_bytes: u64) -> Result<Run, DecodeError> {
    let first_offset = reader.i64("first offset")?;
    let end_offset = reader.i64("end offset")?;
    let max_timestamp = reader.i64("timestamp")?;
    let appended_ms = reader.varint("time")?;
    let position = reader.varint("position")?;
    let bytes = reader.varint("length")?;
    if position.saturating_add(bytes) > runs_bytes {
        return Err(DecodeError("place of a run"));
    }
    let place = Place::File { number, position, checksum: reader.u32("checksum")? };
    Ok(Run { first_offset, end_offset, max_timestamp, appended_ms, bytes: bytes as usize, place })
}

/// Returns the bytes of a run, without checking them.
pub(crate) fn read_unchecked(disk: &Disk, run: &Run, tier: ReadTier) -> Result<bytes::Bytes, DiskError> {
    let (path, position) = match &run.place {
        Place::Memory(batch) => return Ok(batch.clone()),
        Place::File { number, position, .. } => (path(*number), *position),
    };
    let bytes = match tier {
        ReadTier::Disk => disk.open(&path)?.read_to_vec(run.bytes, position)?,
        ReadTier::Memory => disk.read_nowait(&path, run.bytes, position).ok_or_else(|| {
            DiskError::Failed { op: "read", path, why: "the run is not in memory".to_owned() }
        })?,
    };
    Ok(bytes.into())
}

/// Returns the bytes of a run.
///
/// # Errors
/// [`DiskError::Corrupt`] if the checksum is wrong.
pub(crate) fn read_run(disk: &Disk, run: &Run, tier: ReadTier) -> Result<bytes::Bytes, DiskError> {
    read_adjacent(disk, std::slice::from_ref(run), tier)
}

/// Works like [`read_run`] for one or more runs that follow each other in a file, with a single read.
pub(crate) fn read_adjacent(disk: &Disk, runs: &[Run], tier: ReadTier) -> Result<bytes::Bytes, DiskError> {
    let bytes = read_unchecked(
        disk,
        &Run { bytes: runs.iter().map(|run| run.bytes).sum(), ..runs[0].clone() },
        tier,
    )?;
    let mut start = 0;
    for run in runs {
        if let Place::File { number, position, checksum } = run.place
            && checksum_of(&bytes[start..][..run.bytes]) != checksum
        {
            let first = run.first_offset;
            let last = run.end_offset - 1;
            let why = format!("wrong checksum of the offsets {first} to {last}, at byte {position}");
            return Err(DiskError::Corrupt { path: path(number), why });
        }
        start += run.bytes;
    }
    Ok(bytes)
}
