//! Moves rows to temporary files when they exceed their share of the memory (ADR 51).

mod ascending_keys;
mod blocks;
mod files;
mod row_buffer;
mod row_cursor;
mod row_queue;
mod sorted_file;
mod sorter;

use std::sync::Arc;

use sql_types::SqlResult;

use self::files::TemporaryFile;
pub(crate) use self::{
    ascending_keys::{AscendingKeys, KeptKeys},
    blocks::{BLOCK_BYTES, RowWriter, read_row, read_rows, write_row},
    files::{Extent, FileQuota, TemporaryFolder},
    row_buffer::{KeptRows, RowBuffer},
    row_cursor::RowCursor,
    row_queue::RowQueue,
    sorted_file::{SortedFile, SortedFileWriter},
    sorter::{KeySorter, RowOrder, SortedRows, Sorter, key_of},
};
use crate::limits::QueryMemory;

/// Size up to which rows stay in memory even if little of it is free. Smaller pieces would need more for their buffers.
const MIN_STEP_BYTES: usize = 256 << 10;

/// Decides when the steps of a session's statements spill, and creates their files.
pub(crate) struct SpillSpace {
    pub(crate) memory: QueryMemory,
    /// Memory that one step, such as a sort, may fill with rows.
    pub(crate) step_bytes: usize,
    pub(crate) folder: Arc<TemporaryFolder>,
    pub(crate) quota: FileQuota,
}

impl SpillSpace {
    /// Returns whether a step that has `used_bytes` must spill. It leaves as much memory free as it has, for other steps.
    pub(crate) fn is_full(&self, used_bytes: usize) -> bool {
        used_bytes > self.step_bytes || (used_bytes > MIN_STEP_BYTES && !self.memory.has_room(used_bytes))
    }

    /// Works like [`SpillSpace::is_full`], for changes. They use more memory on a nearly full disk, so that `DELETE` can free it.
    pub(crate) fn is_full_of_changes(&self, used_bytes: usize) -> bool {
        self.is_full(used_bytes)
            && (self.folder.has_spare(4 * self.step_bytes) || !self.memory.has_room(2 * self.step_bytes))
    }

    /// Moves the content of `block` to the end of `file`, which it creates if necessary.
    fn append(&self, file: &mut Option<Arc<TemporaryFile>>, block: &mut Vec<u8>) -> SqlResult<Extent> {
        match file {
            Some(file) => file.append(block),
            None => file.insert(self.folder.create_file(&self.quota)?).append(block),
        }
    }
}
