//! Writes a [batch file](crate::batch_file).

use core_types::ReadTier;
use crc_fast::Digest;
use runtime::{BufferPool, Disk, DiskError, File, PooledBuffer};

use crate::{
    batch_file::{self, CHECKSUM, FOLDER, StoredPartition},
    first_run,
    run::{MAX_RUN_BYTES, Place, Run},
};

/// Number of bytes that the disk gets at once. Longer writes would delay the syncs of the WAL.
const PIECE_BYTES: usize = 512 << 10;

/// The condition of a new file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WrittenFile {
    Intact,
    /// A run that was copied from another file has a wrong checksum.
    WithDamagedRun,
}

/// Writes the file `number` durably, and changes the runs of `partitions` to those in the file. Runs of other files are
/// copied. After an error, the file does not exist.
///
/// With `cut_batch_bytes`, the copies lose their removed records. The number is the limit for [`first_run::cut`].
/// Unless `is_cached`, the file bypasses the page cache, whose new pages can cost more CPU time than all other work.
pub(crate) fn write(
    disk: &Disk,
    number: u64,
    partitions: &mut [StoredPartition],
    cut_batch_bytes: Option<usize>,
    is_cached: bool,
) -> Result<WrittenFile, DiskError> {
    disk.make_folder(FOLDER)?;
    let path = batch_file::path(number);
    // The file must end with its directory, so it gets no space in advance for runs that may shrink.
    let runs = partitions.iter().flat_map(|partition| {
        let start = partition.state.offsets.start;
        partition.runs.iter().filter(move |run| cut_batch_bytes.is_none() || run.first_offset >= start)
    });
    let file = disk.create(&path, runs.map(|run| run.bytes as u64).sum())?;
    let writer = FileWriter {
        disk,
        file,
        number,
        written_bytes: 0,
        piece: BufferPool::new(PIECE_BYTES).take(),
        piece_bytes: 0,
        is_cached,
        condition: WrittenFile::Intact,
    };
    writer.write_all(partitions, cut_batch_bytes).inspect_err(|_| {
        // A file that remains is removed at the next start.
        let _ = disk.remove(&path);
    })
}

struct FileWriter<'a> {
    disk: &'a Disk,
    file: File,
    number: u64,
    written_bytes: u64,
    /// Holds the bytes that follow the written ones.
    piece: PooledBuffer,
    piece_bytes: usize,
    is_cached: bool,
    condition: WrittenFile,
}

impl FileWriter<'_> {
    fn write_all(
        mut self,
        partitions: &mut [StoredPartition],
        cut_batch_bytes: Option<usize>,
    ) -> Result<WrittenFile, DiskError> {
        for partition in partitions.iter_mut() {
            let start = partition.state.offsets.start;
            let mut stored = Vec::new();
            let mut rest = &partition.runs[..];
            while !rest.is_empty() {
                let (joined, later) = rest.split_at(count_joined(rest));
                let cut = match (joined, cut_batch_bytes) {
                    ([run], Some(limit)) if run.first_offset < start => {
                        first_run::cut(self.disk, run, start, limit)
                    }
                    _ => None,
                };
                stored.push(self.write_run(cut.as_ref().map_or(joined, std::slice::from_ref))?);
                rest = later;
            }
            partition.runs = stored;
        }
        self.append(&batch_file::encode_directory(self.number, partitions))?;
        self.write_piece()?;
        self.file.sync_data()?;
        self.disk.sync_folder(FOLDER).map(|()| self.condition)
    }

    /// Writes consecutive runs as one, and returns it.
    fn write_run(&mut self, parts: &[Run]) -> Result<Run, DiskError> {
        let position = self.written_bytes + self.piece_bytes as u64;
        let mut run = Run { bytes: 0, ..parts[0].clone() };
        let mut digest = Digest::new(CHECKSUM);
        for part in parts {
            let bytes = batch_file::read_unchecked(self.disk, part, ReadTier::Disk)?;
            digest.update(&bytes);
            self.append(&bytes)?;
            run.bytes += part.bytes;
            run.end_offset = part.end_offset;
            run.max_timestamp = run.max_timestamp.max(part.max_timestamp);
            run.appended_ms = run.appended_ms.max(part.appended_ms);
        }
        // A copied run keeps its checksum, so that damaged bytes stay recognizable and do not stop the copying.
        let actual = digest.finalize() as u32;
        let checksum = match run.place {
            Place::File { checksum, .. } => checksum,
            Place::Memory(_) => actual,
        };
        if checksum != actual {
            self.condition = WrittenFile::WithDamagedRun;
        }
        Ok(Run { place: Place::File { number: self.number, position, checksum }, ..run })
    }

    fn append(&mut self, mut bytes: &[u8]) -> Result<(), DiskError> {
        while !bytes.is_empty() {
            if self.piece_bytes == PIECE_BYTES {
                self.write_piece()?;
            }
            let (part, rest) = bytes.split_at(bytes.len().min(PIECE_BYTES - self.piece_bytes));
            self.piece[self.piece_bytes..][..part.len()].copy_from_slice(part);
            self.piece_bytes += part.len();
            bytes = rest;
        }
        Ok(())
    }

    fn write_piece(&mut self) -> Result<(), DiskError> {
        let bytes = &self.piece[..std::mem::take(&mut self.piece_bytes)];
        if self.is_cached {
            self.file.write_at(bytes, self.written_bytes)?;
            self.file.write_back(self.written_bytes, bytes.len() as u64)?;
        } else {
            self.file.write_through(bytes, self.written_bytes)?;
        }
        self.written_bytes += bytes.len() as u64;
        Ok(())
    }
}

/// Returns how many of the first runs become one run of the file. Only runs in memory are joined.
fn count_joined(runs: &[Run]) -> usize {
    let mut bytes = runs[0].bytes;
    let joins = |pair: &&[Run]| {
        bytes += pair[1].bytes;
        pair.iter().all(|run| run.file().is_none())
            && pair[0].is_continued_by(&pair[1])
            && bytes <= MAX_RUN_BYTES
    };
    1 + runs.windows(2).take_while(joins).count()
}
