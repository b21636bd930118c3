//! Keeps ascending keys with their values: in memory while they are few, and then in a file.

use bytes::Bytes;
use core_types::ScanDirection;
use sql_types::SqlResult;

use super::{SortedFile, SortedFileWriter, SpillSpace};

/// Approximate memory use of a key without its bytes and its value.
const KEY_BYTES: usize = 128;

/// Collects ascending keys.
pub(crate) struct AscendingKeys<'s> {
    space: &'s SpillSpace,
    /// Memory that `few` may still take, in bytes.
    room: usize,
    few: Vec<(Bytes, Bytes)>,
    file: Option<SortedFileWriter<'s>>,
    last: Vec<u8>,
}

/// The keys of a complete [`AscendingKeys`]: either all in memory, or all in a file.
pub(crate) struct KeptKeys {
    pub(crate) few: Vec<(Bytes, Bytes)>,
    pub(crate) file: Option<SortedFile>,
}

impl<'s> AscendingKeys<'s> {
    pub(crate) fn new(space: &'s SpillSpace, memory_bytes: usize) -> AscendingKeys<'s> {
        AscendingKeys { space, room: memory_bytes, few: Vec::new(), file: None, last: Vec::new() }
    }

    /// Adds a key if it is higher than all earlier ones, and returns whether it is.
    pub(crate) fn push(&mut self, key: &[u8], value: &[u8]) -> SqlResult<bool> {
        if *key <= *self.last {
            return Ok(false);
        }
        key.clone_into(&mut self.last);
        self.room = self.room.saturating_sub(KEY_BYTES + key.len() + value.len());
        if self.room > 0 {
            self.few.push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
            return Ok(true);
        }
        let file = self.file.get_or_insert_with(|| SortedFileWriter::for_transaction(self.space));
        std::mem::take(&mut self.few).into_iter().try_for_each(|(key, value)| file.push(&key, &value))?;
        file.push(key, value).map(|()| true)
    }

    pub(crate) fn finish(self) -> SqlResult<KeptKeys> {
        Ok(KeptKeys { few: self.few, file: self.file.map(SortedFileWriter::finish).transpose()? })
    }
}

impl KeptKeys {
    pub(crate) fn iter(&self) -> impl Iterator<Item = SqlResult<(Bytes, Bytes)>> {
        // No key begins with 0xff.
        let entries =
            self.file.iter().flat_map(|file| file.entries(ScanDirection::Forward, Vec::new(), vec![u8::MAX]));
        self.few
            .iter()
            .cloned()
            .map(Ok)
            .chain(entries.map(|entry| entry.map(|entry| (entry.key, entry.value))))
    }
}
