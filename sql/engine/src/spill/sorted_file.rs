//! Keeps sorted keys with their values in a temporary file. Only the first key of each block stays in memory.

use std::sync::Arc;

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error, ScanDirection};
use kv::{KeyIterator, SortedKeys, SpillWriter};
use sql_types::{SqlError, SqlResult};

use super::{Extent, RowWriter, SpillSpace};
use crate::{
    interruption::{Interruption, RunResult},
    keys::STORAGE_PREFIX_BYTES,
    limits::Reservation,
};

/// Size of the blocks in which a transaction reads its files.
const TRANSACTION_BLOCK_BYTES: usize = 16 << 10;

/// A key and its value.
pub(crate) struct FileEntry {
    /// Counts the entries of the file from 0.
    pub(crate) number: usize,
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
}

struct Block {
    first_key: Box<[u8]>,
    first_number: usize,
    extent: Extent,
}

/// A complete file. Several entries may have the same key.
pub(crate) struct SortedFile {
    blocks: Vec<Block>,
    count: usize,
    /// Size of all keys and values.
    bytes: usize,
    memory: Reservation,
}

/// Writes a [`SortedFile`].
pub(crate) struct SortedFileWriter<'s> {
    file: SortedFile,
    writer: RowWriter<'s>,
    block_bytes: usize,
    block: Encoder,
    /// The first key of `block`, and its number.
    first: Option<(Box<[u8]>, usize)>,
}

impl<'s> SortedFileWriter<'s> {
    /// Begins a file. Each lookup reads about `block_bytes`, and smaller blocks need more memory.
    pub(crate) fn new(space: &'s SpillSpace, block_bytes: usize) -> SortedFileWriter<'s> {
        let file = SortedFile { blocks: Vec::new(), count: 0, bytes: 0, memory: space.memory.reservation() };
        SortedFileWriter {
            file,
            writer: RowWriter::new(space),
            block_bytes,
            block: Encoder::new(),
            first: None,
        }
    }

    /// Begins a file from which a transaction will read and commit its keys.
    pub(crate) fn for_transaction(space: &'s SpillSpace) -> SortedFileWriter<'s> {
        SortedFileWriter::new(space, TRANSACTION_BLOCK_BYTES)
    }

    /// Adds an entry, whose key must not be less than the one before.
    pub(crate) fn push(&mut self, key: &[u8], value: &[u8]) -> SqlResult<()> {
        self.first.get_or_insert_with(|| (key.into(), self.file.count));
        self.block.bytes(key);
        self.block.bytes(value);
        self.file.count += 1;
        self.file.bytes += key.len() + value.len();
        if self.block.len() >= self.block_bytes { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> SqlResult<()> {
        let Some((first_key, first_number)) = self.first.take() else { return Ok(()) };
        let block = std::mem::replace(&mut self.block, Encoder::with_capacity(2 * self.block_bytes));
        let extent = self.writer.write_block(&mut block.into_vec())?;
        self.file.memory.add(2 * size_of::<Block>() + first_key.len())?;
        self.file.blocks.push(Block { first_key, first_number, extent });
        Ok(())
    }

    pub(crate) fn finish(mut self) -> SqlResult<SortedFile> {
        self.flush().map(|()| self.file)
    }
}

impl SortedFile {
    pub(crate) fn len(&self) -> usize {
        self.count
    }

    /// Returns the entries with `from <= key < to`. After an error, the caller must not read on.
    pub(crate) fn entries(
        &self,
        direction: ScanDirection,
        from: Vec<u8>,
        to: Vec<u8>,
    ) -> impl Iterator<Item = SqlResult<FileEntry>> {
        let blocks_before = |key: &[u8]| self.blocks.partition_point(|block| *block.first_key < *key);
        let blocks = self.blocks.get(blocks_before(&from).saturating_sub(1)..blocks_before(&to));
        direction.arrange(blocks.unwrap_or_default().iter()).flat_map(move |block| {
            let (entries, error) = match block.read(&from, &to) {
                Ok(entries) => (entries, None),
                Err(error) => (Vec::new(), Some(Err(error))),
            };
            direction.arrange(entries.into_iter()).map(Ok).chain(error)
        })
    }
}

impl SpillWriter for SortedFileWriter<'_> {
    const GROUP_BYTES: usize = STORAGE_PREFIX_BYTES;
    type Error = Interruption;

    fn add(&mut self, key: &[u8], value: &[u8]) -> RunResult<()> {
        Ok(self.push(key, value)?)
    }

    fn into_keys(self) -> RunResult<Arc<dyn SortedKeys>> {
        Ok(Arc::new(self.finish()?))
    }
}

impl SortedKeys for SortedFile {
    fn bytes(&self) -> usize {
        self.bytes
    }

    fn scan(&self, direction: ScanDirection, from: &[u8], to: &[u8]) -> KeyIterator<'_> {
        let convert = |found: SqlResult<FileEntry>| {
            found.map(|entry| (entry.key, entry.value)).map_err(|error| Error::corrupt(error.message.clone()))
        };
        Box::new(self.entries(direction, from.to_vec(), to.to_vec()).map(convert))
    }
}

impl Block {
    fn read(&self, from: &[u8], to: &[u8]) -> SqlResult<Vec<FileEntry>> {
        const WHAT: &str = "temporary file";
        let damaged = |error: DecodeError| SqlError::internal(error.to_string());
        let bytes = Bytes::from(self.extent.read()?);
        let (mut decoder, mut entries, mut number) = (Decoder::new(&bytes), Vec::new(), self.first_number);
        while !decoder.is_empty() {
            let (key, value) = (decoder.bytes(WHAT).map_err(damaged)?, decoder.bytes(WHAT).map_err(damaged)?);
            if key >= to {
                break;
            }
            if key >= from {
                entries.push(FileEntry { number, key: bytes.slice_ref(key), value: bytes.slice_ref(value) });
            }
            number += 1;
        }
        Ok(entries)
    }
}
