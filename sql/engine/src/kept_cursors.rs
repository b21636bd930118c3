//! The cursors that keep all their rows: those that functions open, and those with `SCROLL`.
//!
//! A statement may run several times. So its functions change a copy, which replaces the session's cursors afterwards.

use std::{collections::BTreeMap, sync::Arc};

use core_types::MemoryReservation;
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{
    limits::QueryMemory,
    results::ResultColumn,
    spill::{BLOCK_BYTES, KeptRows, RowCursor},
};

/// Memory of a cursor without its name, its columns and its rows.
const CURSOR_BYTES: usize = 512;

#[derive(Clone)]
pub(crate) struct KeptCursor {
    pub(crate) rows: RowCursor,
    pub(crate) columns: Arc<[ResultColumn]>,
    /// The value of [`KeptCursors::opened`] before this cursor.
    pub(crate) number: u64,
    /// `true` if the cursor stays open after the commit.
    pub(crate) is_held: bool,
    _memory: Arc<MemoryReservation>,
}

#[derive(Clone, Default)]
pub(crate) struct KeptCursors {
    by_name: BTreeMap<String, KeptCursor>,
    /// Counts the cursors that the session has opened.
    pub(crate) opened: u64,
}

pub(crate) fn undefined_cursor(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CURSOR_NAME, format!("cursor \"{name}\" does not exist"))
}

pub(crate) fn duplicate_cursor(name: &str) -> SqlError {
    SqlError::new(SqlState::DUPLICATE_CURSOR, format!("cursor \"{name}\" already exists"))
}

impl KeptCursors {
    pub(crate) fn open(
        &mut self,
        name: &str,
        columns: Arc<[ResultColumn]>,
        rows: KeptRows,
        memory: &QueryMemory,
    ) -> SqlResult<&mut KeptCursor> {
        if self.by_name.contains_key(name) {
            return Err(duplicate_cursor(name));
        }
        let row_bytes =
            rows.memory.unreserved_bytes() + if rows.spilled.is_empty() { 0 } else { 16 * BLOCK_BYTES };
        let memory = memory
            .keep(CURSOR_BYTES + name.len() + 2 * size_of_val(&*columns) + row_bytes, self.by_name.len())?;
        let cursor = KeptCursor {
            rows: RowCursor::new(rows),
            columns,
            number: self.opened,
            is_held: false,
            _memory: Arc::new(memory),
        };
        self.opened += 1;
        Ok(self.by_name.entry(name.to_owned()).or_insert(cursor))
    }

    /// Returns the name for a cursor that has none.
    pub(crate) fn new_name(&self) -> String {
        format!("<unnamed portal {}>", self.opened + 1)
    }

    pub(crate) fn columns(&self, name: &str) -> Option<&Arc<[ResultColumn]>> {
        self.by_name.get(name).map(|cursor| &cursor.columns)
    }

    pub(crate) fn find(&mut self, name: &str) -> SqlResult<&mut KeptCursor> {
        self.by_name.get_mut(name).ok_or_else(|| undefined_cursor(name))
    }

    pub(crate) fn close(&mut self, name: &str) -> SqlResult<()> {
        self.by_name.remove(name).map(drop).ok_or_else(|| undefined_cursor(name))
    }

    /// Closes the cursors that fail a test. It makes no copy if there are none.
    pub(crate) fn retain(cursors: &mut Arc<KeptCursors>, stays: impl Fn(&KeptCursor) -> bool) {
        if !cursors.by_name.values().all(&stays) {
            Arc::make_mut(cursors).by_name.retain(|_, cursor| stays(cursor));
        }
    }
}
