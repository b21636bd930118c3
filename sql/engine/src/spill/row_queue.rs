//! Keeps rows that wait for later work, first in first out. The work on one row may add others.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use sql_types::{Datum, SqlResult};

use super::{BLOCK_BYTES, Extent, SpillSpace, TemporaryFile, key_of, read_row, write_row};
use crate::{limits::Reservation, rows::StoredRow};

/// Number of the latest tasks among which a spilled row looks for an equal one.
const SEARCHED_TASKS: usize = 256;

/// A queue of rows, each with a task `T`. The tasks stay in memory, so there should be few different ones.
pub(crate) struct RowQueue<T> {
    /// The first rows. The `spilled` ones follow, and then those in `block`.
    front: VecDeque<(T, StoredRow)>,
    spilled: VecDeque<Extent>,
    block: Vec<u8>,
    file: Option<Arc<TemporaryFile>>,
    /// The tasks of the encoded rows, which name them by their position. Empty until the memory is full.
    tasks: Vec<T>,
    memory: Option<Reservation>,
}

impl<T> Default for RowQueue<T> {
    fn default() -> RowQueue<T> {
        let (front, spilled, block, tasks) = Default::default();
        RowQueue { front, spilled, block, file: None, tasks, memory: None }
    }
}

impl<T: Clone + PartialEq> RowQueue<T> {
    pub(crate) fn push(&mut self, space: &SpillSpace, task: T, row: StoredRow) -> SqlResult<()> {
        let memory = self.memory.get_or_insert_with(|| space.memory.reservation());
        // A statement may have several queues beside its changes.
        if self.tasks.is_empty() && !space.is_full_of_changes(4 * memory.used_bytes()) {
            memory.add_row(&row.values)?;
            self.front.push_back((task, row));
            return Ok(());
        }
        let known = (0..self.tasks.len()).rev().take(SEARCHED_TASKS).find(|at| self.tasks[*at] == task);
        let position = known.unwrap_or(self.tasks.len());
        self.tasks.extend(known.is_none().then_some(task));
        write_row(&[Datum::bytes(&row.key[..]), Datum::Int(position as i64)], &mut self.block)?;
        write_row(&row.values, &mut self.block)?;
        if self.block.len() >= BLOCK_BYTES {
            self.spilled.push_back(space.append(&mut self.file, &mut self.block)?);
        }
        Ok(())
    }

    pub(crate) fn pop(&mut self) -> SqlResult<Option<(T, StoredRow)>> {
        if self.front.is_empty() {
            self.memory = None;
            let block = match self.spilled.pop_front() {
                Some(extent) => extent.read()?,
                None => std::mem::take(&mut self.block),
            };
            let rest = &mut &block[..];
            while !rest.is_empty() {
                let head = read_row(rest)?;
                let task = self.tasks[head[1].as_int().unwrap_or_default() as usize].clone();
                let key = Bytes::copy_from_slice(key_of(&head));
                self.front.push_back((task, StoredRow { key, values: read_row(rest)? }));
            }
        }
        Ok(self.front.pop_front())
    }
}
