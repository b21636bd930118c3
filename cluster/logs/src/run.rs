//! Describes runs: consecutive batches of one partition, which are read together.

use bytes::Bytes;

/// Size in bytes up to which batches share a run in a file. A larger batch has a run of its own.
pub(crate) const MAX_RUN_BYTES: usize = 1 << 20;

/// One hour in milliseconds. Only batches of the same hour share a run, because retention removes whole runs.
const HOUR_MS: u64 = 3_600_000;

/// Consecutive batches of one partition. In memory, each appended batch is a run of its own.
///
/// Compaction may leave gaps before each batch, but the last batch always ends at `end_offset`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) first_offset: i64,
    /// Offset after that of the last record.
    pub(crate) end_offset: i64,
    /// Highest timestamp of a record.
    pub(crate) max_timestamp: i64,
    /// Time at which the last batch was appended, in milliseconds since 1970.
    pub(crate) appended_ms: u64,
    pub(crate) bytes: usize,
    pub(crate) place: Place,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Memory(Bytes),
    /// `checksum` is the CRC32C of the run.
    File {
        number: u64,
        position: u64,
        checksum: u32,
    },
}

impl Run {
    /// Returns the number of the file that contains the run.
    pub(crate) fn file(&self) -> Option<u64> {
        match self.place {
            Place::Memory(_) => None,
            Place::File { number, .. } => Some(number),
        }
    }

    /// Returns whether the offsets and the times allow to join this run with the next one.
    pub(crate) fn is_continued_by(&self, next: &Run) -> bool {
        self.end_offset == next.first_offset && self.appended_ms / HOUR_MS == next.appended_ms / HOUR_MS
    }

    /// Returns the memory that writing the run to a file frees, in bytes.
    pub(crate) fn unflushed_bytes(&self) -> usize {
        match self.place {
            Place::Memory(_) => self.bytes + 2 * size_of::<Run>(),
            Place::File { .. } => 0,
        }
    }
}
