//! Counts the rows of a session's long command, for `pg_stat_progress_copy` and `pg_stat_progress_create_index`.

use std::sync::Arc;

use runtime::sync::Mutex;

/// Describes a running command.
#[derive(Clone, Copy, Default)]
pub(crate) struct CommandProgress {
    /// The value of the column `command`, such as `COPY FROM`.
    pub(crate) command: &'static str,
    /// The OID of its table, or 0 for the `COPY` of a query.
    pub(crate) table: u32,
    /// The OID of an index that other sessions can see, or 0.
    pub(crate) index: u32,
    /// Estimated number of all rows, or 0.
    pub(crate) total_rows: usize,
    pub(crate) rows: usize,
    pub(crate) bytes: usize,
    /// `true` after the table scan, while the command sorts and stores the keys.
    pub(crate) is_storing: bool,
}

/// The progress of one session. Clones share it.
#[derive(Clone, Default)]
pub struct Progress(Arc<Mutex<Option<CommandProgress>>>);

impl Progress {
    /// Counts rows and bytes that the running command has handled.
    pub fn add(&self, rows: usize, bytes: usize) {
        if let Some(command) = &mut *self.0.lock() {
            (command.rows, command.bytes) = (command.rows + rows, command.bytes + bytes);
        }
    }

    pub(crate) fn begin_storing(&self) {
        if let Some(command) = &mut *self.0.lock() {
            command.is_storing = true;
        }
    }

    pub(crate) fn set(&self, command: Option<CommandProgress>) {
        *self.0.lock() = command;
    }

    pub(crate) fn get(&self) -> Option<CommandProgress> {
        *self.0.lock()
    }
}
