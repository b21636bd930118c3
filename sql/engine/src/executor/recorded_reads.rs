//! Collects the reads of a run that must be validated. It merges very many of them into ranges, so that they fit into memory.

use kv::ReadSet;
use sql_types::SqlResult;

use crate::{limits::Reservation, spill::SpillSpace};

/// Memory use up to which reads are never merged, in bytes. Merged reads also conflict with changes of the keys between them.
const MIN_MERGED_BYTES: usize = 256 << 10;

/// A read that is validated against the changes of other transactions.
pub(super) enum ReadCheck {
    Key(Vec<u8>),
    Range(Vec<u8>, Vec<u8>),
    NotDeleted(Vec<u8>),
}

#[derive(Default)]
pub(crate) struct RecordedReads {
    set: ReadSet,
    /// The highest memory use of `set`, which the statement has reserved.
    reserved_bytes: usize,
}

impl RecordedReads {
    /// Adds a read. It counts even after an error, because the client may have got the rows already.
    pub(super) fn add(
        &mut self,
        read: ReadCheck,
        space: &SpillSpace,
        memory: &mut Reservation,
    ) -> SqlResult<()> {
        match read {
            ReadCheck::Key(key) => self.set.add_key(&key),
            ReadCheck::Range(from, to) => self.set.add_range(&from, &to),
            ReadCheck::NotDeleted(key) => self.set.add_not_deleted(&key),
        }
        if self.set.memory_bytes() > space.step_bytes.max(MIN_MERGED_BYTES) {
            self.set.merge();
        }
        let growth = self.set.memory_bytes().saturating_sub(self.reserved_bytes);
        self.reserved_bytes += growth;
        memory.add(growth)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.set.is_empty()
    }

    pub(crate) fn take(&mut self) -> ReadSet {
        std::mem::take(&mut self.set)
    }
}
