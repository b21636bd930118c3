//! Keeps rows by their keys, for joins.
//!
//! Rows beyond the table's share of the memory go to a file that is sorted by the hashes of their keys. Each lookup then reads
//! a block of it. Unlike a join by partitions, this keeps the order of the other side, and serves subqueries too.

use std::rc::Rc;

use core_types::ScanDirection;
use sql_types::{Datum, SqlResult};

use super::key_set::KeySet;
use crate::{
    limits::Reservation,
    spill::{KeySorter, SortedFile, SortedFileWriter, SpillSpace, key_of, read_row, write_row},
};

/// Size of the blocks that a lookup reads.
const LOOKUP_BYTES: usize = 4 << 10;

/// The table of a [`Hash`](crate::plan::Hash) step.
pub(super) enum HashState {
    /// The step has searched its input directly in this many runs.
    Unbuilt {
        runs: usize,
    },
    Built(Rc<HashedRows>),
}

/// Rows of equal width. Those with the same key form a list, in the order in which they were added.
pub(super) struct HashedRows {
    keys: KeySet,
    /// The first and the last row of each key.
    ends: Vec<(usize, usize)>,
    /// For each row, the next one with the same key. The last one has 0.
    next: Vec<usize>,
    values: Vec<Datum>,
    width: usize,
    memory: Reservation,
    /// The later rows by their hashes. Each row is its key and its values.
    spilled: Option<SortedFile>,
}

/// Collects the rows of a table.
pub(super) struct HashBuilder<'s> {
    space: &'s SpillSpace,
    table: HashedRows,
    /// Each row is its hash, its key and its values.
    late: Option<KeySorter<'s>>,
}

impl<'s> HashBuilder<'s> {
    pub(super) fn new(space: &'s SpillSpace, keys: KeySet, width: usize) -> HashBuilder<'s> {
        let (ends, next, values) = Default::default();
        let memory = space.memory.reservation();
        let table = HashedRows { keys, ends, next, values, width, memory, spilled: None };
        HashBuilder { space, table, late: None }
    }

    pub(super) fn push(&mut self, key: &[u8], values: impl Iterator<Item = Datum>) -> SqlResult<()> {
        let HashedRows { keys, memory, .. } = &self.table;
        if self.late.is_none() && !self.space.is_full(keys.memory_bytes() + memory.used_bytes()) {
            return self.table.push(key, values);
        }
        // With its sign inverted, the hash has the order of the bytes in the file.
        let row = [Datum::Int(keys.hash(key).cast_signed() ^ i64::MIN), Datum::bytes(key)]
            .into_iter()
            .chain(values);
        self.late.get_or_insert_with(|| KeySorter::by_key(self.space)).push(row.collect())
    }

    pub(super) fn finish(self) -> SqlResult<HashedRows> {
        let Some(late) = self.late else { return Ok(self.table) };
        let (mut file, mut value) = (SortedFileWriter::new(self.space, LOOKUP_BYTES), Vec::new());
        for row in late.finish()? {
            let row = &row?[1..];
            value.clear();
            write_row(row, &mut value)?;
            file.push(&self.table.keys.hash(key_of(row)).to_be_bytes(), &value)?;
        }
        Ok(HashedRows { spilled: Some(file.finish()?), ..self.table })
    }
}

impl HashedRows {
    pub(super) fn len(&self) -> usize {
        self.next.len() + self.spilled.as_ref().map_or(0, SortedFile::len)
    }

    fn push(&mut self, key: &[u8], values: impl Iterator<Item = Datum>) -> SqlResult<()> {
        let row = self.next.len();
        self.next.push(0);
        self.values.extend(values);
        self.memory
            .add(3 * size_of::<usize>() + self.row(row).iter().map(Datum::memory_bytes).sum::<usize>())?;
        match self.keys.insert(key)? {
            (_, true) => self.ends.push((row, row)),
            (number, false) => self.next[std::mem::replace(&mut self.ends[number].1, row)] = row,
        }
        Ok(())
    }

    fn row(&self, row: usize) -> &[Datum] {
        &self.values[row * self.width..][..self.width]
    }

    /// Returns the rows in memory that have this key, each with its number.
    pub(super) fn rows_of<'t>(&'t self, key: &[u8]) -> impl Iterator<Item = (usize, &'t [Datum])> + use<'t> {
        let first = self.keys.find(key).map(|number| self.ends[number].0);
        let numbers = std::iter::successors(first, |row| Some(self.next[*row]).filter(|next| *next > 0));
        numbers.map(|number| (number, self.row(number)))
    }

    /// Returns all rows in memory, each with its number.
    pub(super) fn rows(&self) -> impl Iterator<Item = (usize, &[Datum])> {
        (0..self.next.len()).map(|number| (number, self.row(number)))
    }

    /// Returns the rows in the file that have this key, or else all of them.
    pub(super) fn spilled_rows(&self, key: Option<&[u8]>) -> Option<SpilledRows<'_>> {
        let file = self.spilled.as_ref()?;
        let hash = key.map(|key| self.keys.hash(key).to_be_bytes());
        let (from, to) =
            hash.map_or((Vec::new(), vec![u8::MAX; 9]), |hash| (hash.into(), [&hash[..], &[0]].concat()));
        let key = key.map(<[u8]>::to_vec);
        let rows = file.entries(ScanDirection::Forward, from, to).map(move |entry| {
            let entry = entry?;
            let mut row = read_row(&mut &entry.value[..])?;
            let is_wanted = key.as_ref().is_none_or(|key| key == key_of(&row));
            row.remove(0);
            Ok(is_wanted.then_some((self.next.len() + entry.number, row)))
        });
        Some(Box::new(rows.filter_map(Result::transpose)))
    }
}

/// Rows from the file of a table, each with its number.
pub(super) type SpilledRows<'t> = Box<dyn Iterator<Item = SqlResult<(usize, Vec<Datum>)>> + 't>;
