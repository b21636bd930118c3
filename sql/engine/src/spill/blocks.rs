//! Encodes rows in blocks, for files and for other threads. A row is the number of its values, and then their stored forms.

use std::{borrow::Borrow, sync::Arc};

use sql_types::{Datum, SqlError, SqlResult, check_room, count_bytes, read_stored, write_stored};

use super::{Extent, SpillSpace, TemporaryFile};

/// Size from which a block takes no further row.
pub(crate) const BLOCK_BYTES: usize = 32 << 10;

pub(crate) fn write_row(row: &[Datum], block: &mut Vec<u8>) -> SqlResult<()> {
    write_stored(&Datum::Int(row.len() as i64), block);
    for value in row {
        let start = block.len();
        check_room(value.string_bytes())?;
        write_stored(value, block);
        // The count also checks the memory, because many columns may share one large value.
        count_bytes(block.len() - start)?;
    }
    Ok(())
}

/// Reads a row, and moves the slice past it.
pub(crate) fn read_row(block: &mut &[u8]) -> SqlResult<Vec<Datum>> {
    let before = block.len();
    let width = read_stored(block)?.as_int().and_then(|width| usize::try_from(width).ok());
    let width = width.filter(|width| *width <= block.len());
    let width = width.ok_or_else(|| SqlError::internal("a temporary file is damaged"))?;
    let mut row = Vec::with_capacity(width);
    for _ in 0..width {
        row.push(read_stored(block)?);
    }
    count_bytes(before - block.len()).map(|()| row)
}

/// Writes blocks to one temporary file, which it creates for the first block.
pub(crate) struct RowWriter<'s> {
    space: &'s SpillSpace,
    file: Option<Arc<TemporaryFile>>,
    block: Vec<u8>,
    written: Vec<Extent>,
}

impl<'s> RowWriter<'s> {
    pub(crate) fn new(space: &'s SpillSpace) -> RowWriter<'s> {
        RowWriter { space, file: None, block: Vec::new(), written: Vec::new() }
    }

    /// Returns a writer that continues the file of an earlier block.
    pub(crate) fn after(space: &'s SpillSpace, block: Option<&Extent>) -> RowWriter<'s> {
        RowWriter { file: block.map(|block| block.file.clone()), ..RowWriter::new(space) }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.block.is_empty() && self.written.is_empty()
    }

    /// Returns whether the next row is the first of its block.
    pub(super) fn begins_block(&self) -> bool {
        self.block.is_empty()
    }

    pub(crate) fn push(&mut self, row: &[Datum]) -> SqlResult<()> {
        write_row(row, &mut self.block)?;
        if self.block.len() >= BLOCK_BYTES { self.flush() } else { Ok(()) }
    }

    /// Returns the blocks of all rows that were pushed since the last call.
    pub(crate) fn end_run(&mut self) -> SqlResult<Vec<Extent>> {
        self.flush()?;
        Ok(std::mem::take(&mut self.written))
    }

    fn flush(&mut self) -> SqlResult<()> {
        if !self.block.is_empty() {
            let mut block = std::mem::take(&mut self.block);
            let extent = self.write_block(&mut block)?;
            self.written.push(extent);
            self.block = block;
        }
        Ok(())
    }

    /// Moves the content of a block that the caller has filled to the file.
    pub(crate) fn write_block(&mut self, block: &mut Vec<u8>) -> SqlResult<Extent> {
        self.space.append(&mut self.file, block)
    }
}

/// Returns the rows of blocks in a file. It keeps one block in memory. After an error, the caller must not read on.
pub(crate) fn read_rows(
    blocks: impl IntoIterator<Item: Borrow<Extent>>,
) -> impl Iterator<Item = SqlResult<Vec<Datum>>> {
    let (mut blocks, mut block, mut position) = (blocks.into_iter(), Vec::new(), 0);
    std::iter::from_fn(move || {
        if position == block.len() {
            (block, position) = match blocks.next()?.borrow().read() {
                Ok(next) => (next, 0),
                Err(error) => return Some(Err(error)),
            };
        }
        let mut rest = &block[position..];
        let row = read_row(&mut rest);
        position = block.len() - rest.len();
        Some(row)
    })
}
