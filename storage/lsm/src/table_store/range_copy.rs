//! Copies the rows of a range of tokens from one store to another, in the form in which they are stored.
//!
//! The first store reads [`SortedChunk`]s, and the second one writes them to SSTs. The rows are not decoded, and pass
//! neither the WAL nor a memtable.

use bytes::Bytes;
use core_types::{DecodeError, Mutation, PartitionChange, TableId, Token};

use super::{
    TableStore,
    live_rows::OwnedCells,
    row_key::{first_key, key_after, partition_of, token_of_key},
};
use crate::tree::{IngestedFile, SortedChunk, TreeError};

impl TableStore {
    /// Returns the key with which the first chunk of a range begins, if the range begins with this token.
    pub fn first_key_of(token: Token) -> Bytes {
        first_key(token)
    }

    /// Returns the token of a key with which a chunk begins.
    pub fn token_of_key(key: &[u8]) -> Token {
        token_of_key(key)
    }

    /// Reads about `limit_bytes` of what a table stores, including deletions. The chunk begins with the key `from`, and
    /// ends with the token `last` at the latest. Rows of more than 16 MiB are left out.
    ///
    /// # Errors
    /// [`TreeError::Corrupt`] and [`TreeError::Disk`] if an SST cannot be read, and [`TreeError::Withheld`].
    pub fn read_chunk(
        &self,
        table: TableId,
        (from, last): (Bytes, Token),
        limit_bytes: usize,
    ) -> Result<SortedChunk, TreeError> {
        let view = self.view_of_tokens(table, || token_of_key(&from)..=last)?;
        view.map_or(Ok(SortedChunk::default()), |view| view.read_chunk(from, key_after(last), limit_bytes))
    }

    /// Begins an SST for the rows that another store has read with [`TableStore::read_chunk`].
    pub fn begin_ingest(&self, table: TableId) -> IngestedFile {
        self.lsm().begin_ingest(TableStore::table_tree(table))
    }
}

impl IngestedFile {
    /// Adds a chunk of a table. It must follow the chunks that were added before.
    ///
    /// # Errors
    /// - [`TreeError::InvalidValue`], [`TreeError::TooLarge`]: the chunk is not valid.
    /// - [`TreeError::DiskFull`], or [`TreeError::Fatal`] if the disk has failed.
    pub fn add_rows(&mut self, chunk: &SortedChunk) -> Result<(), TreeError> {
        for mut tombstone in chunk.tombstones.iter().cloned() {
            // The chunk may end within a deleted partition, and the next chunk may never come. Raw reads would report
            // the beginning of the deletion as the whole one, although it would not hide the later rows.
            let (partition, _) = partition_of(&tombstone.from)?;
            if tombstone.from == partition.start() {
                tombstone.to = Some(partition.end());
            }
            self.delete_range(tombstone)?;
        }
        chunk.visit_entries(|key, value| self.add(key, value))
    }
}

impl SortedChunk {
    /// Decodes the cells in a chunk of a table, with one mutation for each row. Deletions of rows are left out.
    pub fn rows(&self, table: TableId) -> Result<Vec<Mutation>, DecodeError> {
        let mut rows = Vec::new();
        self.visit_entries(|key, value| {
            let (partition, partition_key) = partition_of(key)?;
            let OwnedCells { cells, elements } = OwnedCells::decode(&Bytes::copy_from_slice(value))?;
            if !cells.is_empty() || !elements.is_empty() {
                let row = PartitionChange::Row { clustering: partition.clustering(key)?, cells, elements };
                rows.push(Mutation { table, key: partition_key, changes: vec![row] });
            }
            Ok::<(), DecodeError>(())
        })?;
        Ok(rows)
    }
}
