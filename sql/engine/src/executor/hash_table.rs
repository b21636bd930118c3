//! Keeps rows in memory by their keys, for joins.

use std::rc::Rc;

use sql_types::{Datum, SqlResult};

use super::key_set::KeySet;
use crate::limits::{QueryMemory, Reservation};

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
}

impl HashedRows {
    pub(super) fn new(keys: KeySet, width: usize, pool: &QueryMemory) -> HashedRows {
        HashedRows {
            keys,
            ends: Vec::new(),
            next: Vec::new(),
            values: Vec::new(),
            width,
            memory: pool.reservation(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.next.len()
    }

    pub(super) fn push(&mut self, key: &[u8], values: impl Iterator<Item = Datum>) -> SqlResult<()> {
        let row = self.len();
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

    pub(super) fn row(&self, row: usize) -> &[Datum] {
        &self.values[row * self.width..][..self.width]
    }

    pub(super) fn rows_of<'t>(&'t self, key: Option<&[u8]>) -> impl Iterator<Item = usize> + use<'t> {
        let first = key.and_then(|key| self.keys.find(key)).map(|number| self.ends[number].0);
        std::iter::successors(first, |row| Some(self.next[*row]).filter(|next| *next > 0))
    }
}
