//! The results that a statement returns to its client: columns, rows and notices.

use std::{
    collections::VecDeque,
    fmt,
    sync::{Arc, OnceLock},
};

use sql_functions::Collation;
use sql_types::{Datum, SqlError, SqlType, TypeTree};

use crate::{
    limits::{Reservation, UNIT_BYTES},
    row_queue::RowReceiver,
    spill::{Extent, KeptRows},
};

/// Describes a column of a result.
#[derive(Clone, Debug, PartialEq)]
pub struct ResultColumn {
    /// Name of the column. Several columns may have the same name.
    pub name: String,
    /// Type of the values.
    pub sql_type: SqlType,
    /// Length or precision, as PostgreSQL encodes it; -1 if there is none.
    pub modifier: i32,
    /// The collation of a text, unless it is the default one.
    pub collation: Option<Collation>,
    /// The fields of the elements, if the column has arrays of structs of GoogleSQL.
    pub fields: Vec<(String, TypeTree)>,
    /// OID of the table if the values are those of one of its columns, otherwise 0.
    pub table_oid: u32,
    /// Number of the column in that table, from 1; otherwise 0.
    pub column_number: i16,
}

impl ResultColumn {
    pub(crate) fn text(name: &str) -> ResultColumn {
        ResultColumn {
            name: name.into(),
            sql_type: SqlType::TEXT,
            modifier: -1,
            collation: None,
            fields: Vec::new(),
            table_oid: 0,
            column_number: 0,
        }
    }
}

/// A message that is sent to the client although its statement succeeds.
#[derive(Clone, Debug)]
pub struct Notice {
    /// `NOTICE` or `WARNING`.
    pub severity: &'static str,
    /// Code and text of the message.
    pub error: SqlError,
}

/// The name of a command in the message that ends its result.
#[derive(Clone, Debug)]
pub enum CommandTag {
    /// The name is followed by the number of rows that were sent.
    Counted(&'static str),
    /// The text does not depend on the rows that were sent, such as `UPDATE 3` or `CALL`.
    Fixed(String),
}

impl CommandTag {
    /// Returns the text that ends a result, such as `SELECT 3`.
    pub fn text(&self, rows_sent: u64) -> impl fmt::Display {
        fmt::from_fn(move |out| match self {
            CommandTag::Counted(name) => write!(out, "{name} {rows_sent}"),
            CommandTag::Fixed(text) => out.write_str(text),
        })
    }
}

/// The rows of a result that are not loaded yet.
#[derive(Debug, Default)]
pub(crate) enum LaterRows {
    #[default]
    None,
    Spilled(std::vec::IntoIter<Extent>),
    /// The query sends the rows while it runs.
    Streamed(RowReceiver),
    /// Rows are missing after this error, so no further row may be returned.
    Failed(SqlError),
}

/// The rows of a result. [`Supervisor::load_rows`](crate::Supervisor::load_rows) brings the next ones into memory.
///
/// The caller must read the rows before their transaction ends. Dropping this value stops their query.
#[derive(Debug)]
pub struct ResultRows {
    pub(crate) columns: Arc<[ResultColumn]>,
    /// The loaded rows.
    pub(crate) rows: VecDeque<Vec<Datum>>,
    pub(crate) later: LaterRows,
    pub(crate) tag: CommandTag,
    pub(crate) has_committed: bool,
    /// Shared by a cursor and the rows that were fetched from it.
    pub(crate) memory: Arc<Reservation>,
    /// Passes an error in the result of `FETCH` to its cursor, so that later fetches fail too.
    pub(crate) cursor_failure: Option<Arc<OnceLock<SqlError>>>,
}

impl ResultRows {
    pub(crate) fn new(columns: Arc<[ResultColumn]>, kept: KeptRows, tag: CommandTag) -> ResultRows {
        let KeptRows { first, memory, spilled, .. } = kept;
        let later =
            if spilled.is_empty() { LaterRows::None } else { LaterRows::Spilled(spilled.into_iter()) };
        let (rows, memory) = (first.into(), Arc::new(memory));
        ResultRows { columns, rows, later, tag, has_committed: false, memory, cursor_failure: None }
    }

    /// Returns the columns of each row.
    pub fn columns(&self) -> &Arc<[ResultColumn]> {
        &self.columns
    }

    /// Returns the next loaded row, and keeps it.
    pub fn peek_row(&self) -> Option<&[Datum]> {
        self.rows.front().map(Vec::as_slice)
    }

    /// Returns the memory that the engine does not count, because small results must not fail. The owner of many
    /// results must count it.
    pub fn unreserved_bytes(&self) -> usize {
        // Each block that is loaded later may leave up to one unit unreserved.
        let row_bytes = if self.is_loaded() { self.memory.unreserved_bytes() } else { UNIT_BYTES };
        row_bytes + 2 * size_of_val(&*self.columns)
    }

    /// Removes and returns the next loaded row.
    pub fn next_row(&mut self) -> Option<Vec<Datum>> {
        self.rows.pop_front()
    }

    /// Returns whether all rows that are left are loaded.
    pub(crate) fn is_loaded(&self) -> bool {
        matches!(self.later, LaterRows::None)
    }

    /// Discards the remaining rows. Later reads return `error`, and so does the cursor that supplied the rows.
    pub fn fail(&mut self, error: &SqlError) {
        self.cursor_failure.iter().for_each(|failure| drop(failure.set(error.clone())));
        (self.rows, self.later) = (VecDeque::new(), LaterRows::Failed(error.clone()));
    }

    /// Returns whether the statement's transaction has already committed changes, so that no error can undo it.
    pub fn has_committed(&self) -> bool {
        self.has_committed
    }

    /// Returns the text that ends the result, such as `SELECT 3`.
    pub fn tag(&self, rows_sent: u64) -> impl fmt::Display {
        self.tag.text(rows_sent)
    }

    /// Drops the remaining rows, and returns the name of the command.
    pub fn into_tag(self) -> CommandTag {
        self.tag
    }

    /// Removes up to `count` loaded rows, or else all rows, and returns them as the result of `FETCH`.
    pub(crate) fn fetch(&mut self, count: Option<usize>) -> ResultRows {
        let rows = self.rows.drain(..count.unwrap_or(usize::MAX).min(self.rows.len())).collect();
        let later = if count.is_none() { std::mem::take(&mut self.later) } else { LaterRows::None };
        let (columns, memory, tag) =
            (self.columns.clone(), self.memory.clone(), CommandTag::Counted("FETCH"));
        ResultRows { columns, rows, later, tag, has_committed: false, memory, cursor_failure: None }
    }
}
