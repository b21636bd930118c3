//! Sorts any number of rows: it writes sorted runs to a file, and then merges them. Equal rows keep their order.

use std::cmp::Ordering;

use sql_types::{Datum, SqlResult, count_steps, sort_in_steps};

use super::{BLOCK_BYTES, Extent, RowWriter, SpillSpace, blocks::read_rows};
use crate::limits::Reservation;

/// Maximum number of runs that are merged at once.
const MAX_MERGED_RUNS: usize = 128;

/// Compares two rows.
pub(crate) trait RowOrder: Fn(&[Datum], &[Datum]) -> Ordering + Copy {}

impl<F: Fn(&[Datum], &[Datum]) -> Ordering + Copy> RowOrder for F {}

/// Collects the rows of a sort.
pub(crate) struct Sorter<'s, O> {
    space: &'s SpillSpace,
    order: O,
    rows: Vec<Vec<Datum>>,
    memory: Reservation,
    writer: RowWriter<'s>,
    runs: Vec<Vec<Extent>>,
    /// Size in memory of the last sorted run, which also limits the memory of the merge.
    run_bytes: usize,
    largest_row_bytes: usize,
}

/// Sorts rows by their first value.
pub(crate) type KeySorter<'s> = Sorter<'s, fn(&[Datum], &[Datum]) -> Ordering>;

impl<'s> KeySorter<'s> {
    pub(crate) fn by_key(space: &'s SpillSpace) -> KeySorter<'s> {
        Sorter::new(space, |left, right| left[0].cmp(&right[0]))
    }
}

/// Returns the bytes that are the first value of a row.
pub(crate) fn key_of(row: &[Datum]) -> &[u8] {
    if let [Datum::Bytes(key), ..] = row { key } else { &[] }
}

impl<'s, O: RowOrder> Sorter<'s, O> {
    pub(crate) fn new(space: &'s SpillSpace, order: O) -> Sorter<'s, O> {
        let (memory, writer) = (space.memory.reservation(), RowWriter::new(space));
        let (rows, runs) = (Vec::new(), Vec::new());
        Sorter { space, order, rows, memory, writer, runs, run_bytes: 0, largest_row_bytes: 0 }
    }

    pub(crate) fn push(&mut self, row: Vec<Datum>) -> SqlResult<()> {
        if self.space.is_full(self.memory.used_bytes()) {
            self.run_bytes = self.memory.used_bytes();
            self.write_run()?;
        }
        let before = self.memory.used_bytes();
        self.memory.add_row(&row)?;
        self.largest_row_bytes = self.largest_row_bytes.max(self.memory.used_bytes() - before);
        self.rows.push(row);
        Ok(())
    }

    /// Keeps only the first `needed` rows in memory, if there are far more. It then returns the last one that it has kept.
    pub(crate) fn cut(&mut self, needed: usize) -> SqlResult<Option<&[Datum]>> {
        if self.rows.len() <= needed.saturating_mul(2).saturating_add(256) {
            return Ok(None);
        }
        self.sort()?;
        self.rows.truncate(needed);
        self.memory.clear();
        self.rows.iter().try_for_each(|row| self.memory.add_row(row))?;
        Ok(self.rows.last().map(Vec::as_slice))
    }

    fn sort(&mut self) -> SqlResult<()> {
        let order = self.order;
        sort_in_steps(&mut self.rows, |left, right| order(left, right))
    }

    fn write_run(&mut self) -> SqlResult<()> {
        self.sort()?;
        std::mem::take(&mut self.rows).into_iter().try_for_each(|row| self.writer.push(&row))?;
        self.runs.push(self.writer.end_run()?);
        self.memory.clear();
        Ok(())
    }

    pub(crate) fn finish(mut self) -> SqlResult<SortedRows<O>> {
        if self.runs.is_empty() {
            self.sort()?;
            let (rows, _memory) = (self.rows.into_iter(), self.memory);
            return Ok(SortedRows(Source::Memory { rows, _memory }));
        }
        self.write_run()?;
        let Sorter { space, order, mut runs, run_bytes, largest_row_bytes, writer, .. } = self;
        drop(writer);
        // Each run of a merge has a block and a row in memory.
        let width = (run_bytes / (BLOCK_BYTES + 2 * largest_row_bytes)).clamp(2, MAX_MERGED_RUNS);
        while runs.len() > width {
            let (mut writer, mut shorter) = (RowWriter::new(space), std::mem::take(&mut runs).into_iter());
            while shorter.len() > 0 {
                let mut merge = Merge::new(shorter.by_ref().take(width), order)?;
                while let Some(row) = merge.next_row()? {
                    writer.push(&row)?;
                }
                runs.push(writer.end_run()?);
            }
        }
        Ok(SortedRows(Source::Runs(Merge::new(runs, order)?)))
    }
}

/// Returns the rows of a [`Sorter`] in their order. After an error, the caller must not read on.
pub(crate) struct SortedRows<O>(Source<O>);

enum Source<O> {
    Memory { rows: std::vec::IntoIter<Vec<Datum>>, _memory: Reservation },
    Runs(Merge<O>),
}

impl<O: RowOrder> SortedRows<O> {
    pub(crate) fn peek(&self) -> Option<&[Datum]> {
        match &self.0 {
            Source::Memory { rows, .. } => rows.as_slice().first().map(Vec::as_slice),
            Source::Runs(merge) => merge.heads.last().map(|(row, _)| &row[..]),
        }
    }

    /// Returns the next row if it fulfills `condition`.
    pub(crate) fn next_if(
        &mut self,
        condition: impl FnOnce(&[Datum]) -> bool,
    ) -> SqlResult<Option<Vec<Datum>>> {
        if self.peek().is_some_and(condition) { self.next().transpose() } else { Ok(None) }
    }
}

impl<O: RowOrder> Iterator for SortedRows<O> {
    type Item = SqlResult<Vec<Datum>>;

    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            Source::Memory { rows, .. } => rows.next().map(|row| count_steps(1).map(|()| row)),
            Source::Runs(merge) => merge.next_row().transpose(),
        }
    }
}

struct Merge<O> {
    order: O,
    runs: Vec<Box<dyn Iterator<Item = SqlResult<Vec<Datum>>>>>,
    /// The next row of each run with the number of that run, from the last to the first.
    heads: Vec<(Vec<Datum>, usize)>,
}

impl<O: RowOrder> Merge<O> {
    fn new(runs: impl IntoIterator<Item = Vec<Extent>>, order: O) -> SqlResult<Merge<O>> {
        let runs = runs.into_iter().map(|run| Box::new(read_rows(run)) as _).collect();
        let mut merge = Merge { order, runs, heads: Vec::new() };
        (0..merge.runs.len()).try_for_each(|run| merge.advance(run))?;
        Ok(merge)
    }

    fn advance(&mut self, run: usize) -> SqlResult<()> {
        if let Some(row) = self.runs[run].next().transpose()? {
            let is_later =
                |(head, other): &(Vec<Datum>, usize)| (self.order)(head, &row).then(other.cmp(&run)).is_gt();
            self.heads.insert(self.heads.partition_point(is_later), (row, run));
        }
        Ok(())
    }

    fn next_row(&mut self) -> SqlResult<Option<Vec<Datum>>> {
        self.heads.pop().map(|(row, run)| self.advance(run).map(|()| row)).transpose()
    }
}
