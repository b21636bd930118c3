//! Reads kept rows in any order.

use std::sync::Arc;

use sql_syntax::ast::FetchDirection;
use sql_types::{Datum, SqlResult};

use super::{KeptRows, read_rows};

/// A place among kept rows. A clone goes on from the same place.
#[derive(Clone)]
pub(crate) struct RowCursor {
    rows: Arc<KeptRows>,
    /// The position of the first row of the block that was read last, and the rows of that block.
    block: (usize, Arc<[Vec<Datum>]>),
    /// The number of the current row, from 1. It is 0 before the first row, and one more than the count after the last.
    current: i64,
}

impl RowCursor {
    pub(crate) fn new(rows: KeptRows) -> RowCursor {
        RowCursor { rows: Arc::new(rows), block: Default::default(), current: 0 }
    }

    /// Moves as `FETCH` does, and returns the positions of the rows for its result.
    pub(crate) fn advance(
        &mut self,
        direction: FetchDirection,
        count: i64,
    ) -> impl ExactSizeIterator<Item = usize> + use<> {
        let (start, end) = (self.current, self.rows.count as i64 + 1);
        let target = match direction {
            FetchDirection::Absolute if count < 0 => end + count,
            FetchDirection::Absolute => count,
            FetchDirection::Backward => start.saturating_sub(count),
            FetchDirection::Forward | FetchDirection::Relative => start.saturating_add(count),
        };
        self.current = target.clamp(0, end);
        let is_single =
            count == 0 || matches!(direction, FetchDirection::Absolute | FetchDirection::Relative);
        let (first, length) = match self.current {
            current if is_single => (current, (current > 0 && current < end).into()),
            current if target > start => (start + 1, current.min(end - 1) - start),
            current => (start - 1, start - current.max(1)),
        };
        let step = if target > start { 1 } else { -1 };
        (0..length.max(0) as usize).map(move |offset| (first + step * offset as i64 - 1) as usize)
    }

    /// Returns the row at a position that [`RowCursor::advance`] has returned.
    pub(crate) fn row(&mut self, position: usize) -> SqlResult<Vec<Datum>> {
        if let Some(row) = self.rows.first.get(position) {
            return Ok(row.clone());
        } else if !(self.block.0..self.block.0 + self.block.1.len()).contains(&position) {
            let number = self.rows.block_starts.partition_point(|start| *start <= position) - 1;
            self.block = (
                self.rows.block_starts[number],
                read_rows([&self.rows.spilled[number]]).collect::<SqlResult<_>>()?,
            );
        }
        Ok(self.block.1[position - self.block.0].clone())
    }
}

impl Iterator for RowCursor {
    type Item = SqlResult<Vec<Datum>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance(FetchDirection::Forward, 1).next().map(|position| self.row(position))
    }
}
