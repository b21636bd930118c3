//! Keeps rows in the order of their arrival: the first ones in memory, and the others in a file.

use std::borrow::Cow;

use sql_types::{Datum, SqlResult};

use super::{Extent, RowWriter, SpillSpace, blocks::read_rows};
use crate::limits::Reservation;

/// Collects rows.
pub(crate) struct RowBuffer<'s> {
    space: &'s SpillSpace,
    kept: KeptRows,
    writer: RowWriter<'s>,
}

/// The rows of a complete [`RowBuffer`].
pub(crate) struct KeptRows {
    pub(crate) first: Vec<Vec<Datum>>,
    /// Accounts for `first`.
    pub(crate) memory: Reservation,
    pub(crate) spilled: Vec<Extent>,
    /// The position of the first row of each block in `spilled`.
    pub(crate) block_starts: Vec<usize>,
    pub(crate) count: usize,
}

impl<'s> RowBuffer<'s> {
    pub(crate) fn new(space: &'s SpillSpace) -> RowBuffer<'s> {
        let memory = space.memory.reservation();
        let kept =
            KeptRows { first: Vec::new(), memory, spilled: Vec::new(), block_starts: Vec::new(), count: 0 };
        RowBuffer { space, kept, writer: RowWriter::new(space) }
    }

    pub(crate) fn push(&mut self, row: Vec<Datum>) -> SqlResult<()> {
        self.kept.count += 1;
        if !self.writer.is_empty() || self.space.is_full(self.kept.memory.used_bytes()) {
            self.kept.block_starts.extend(self.writer.begins_block().then_some(self.kept.count - 1));
            return self.writer.push(&row);
        }
        self.kept.memory.add_row(&row)?;
        self.kept.first.push(row);
        Ok(())
    }

    pub(crate) fn finish(mut self) -> SqlResult<KeptRows> {
        self.kept.spilled = self.writer.end_run()?;
        Ok(self.kept)
    }
}

impl KeptRows {
    pub(crate) fn iter(&self) -> impl Iterator<Item = SqlResult<Cow<'_, [Datum]>>> {
        let first = self.first.iter().map(|row| Ok(Cow::Borrowed(&row[..])));
        first.chain(read_rows(&self.spilled).map(|row| row.map(Cow::Owned)))
    }

    /// Removes and returns all rows. Their memory stays reserved.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = SqlResult<Vec<Datum>>> {
        self.first.drain(..).map(Ok).chain(read_rows(self.spilled.drain(..)))
    }
}
