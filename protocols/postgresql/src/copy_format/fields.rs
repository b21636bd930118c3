//! Defines what the three formats of COPY share.

use sql_types::{SqlError, SqlResult, SqlState};

/// The values of a row, without quotes and escapes. `None` is NULL.
pub(crate) type Fields = Vec<Option<Vec<u8>>>;

/// A line of text or CSV that ends the data.
pub(super) const END_MARKER: &[u8] = b"\\.";

/// The length of a line without its line break, and with it.
pub(super) type LineEnd = (usize, usize);

/// The progress of the search for the end of a line. It lets the search continue when the next piece arrives.
#[derive(Default)]
pub(super) struct LineScan {
    pub(super) position: usize,
    pub(super) is_quoted: bool,
}

/// Returns the end of a line whose line break begins at `position`, or `None` if the next byte is needed.
pub(super) fn line_break(data: &[u8], position: usize, problem: &str) -> SqlResult<Option<LineEnd>> {
    match data[position..] {
        [b'\n', ..] => Ok(Some((position, position + 1))),
        [b'\r', b'\n', ..] => Ok(Some((position, position + 2))),
        [b'\r'] => Ok(None),
        _ => Err(bad_format(problem)),
    }
}

pub(super) fn push_field(fields: &mut Fields, columns: usize, field: Option<Vec<u8>>) -> SqlResult<()> {
    if fields.len() == columns {
        return Err(bad_format("extra data after last expected column"));
    }
    fields.push(field);
    Ok(())
}

pub(super) fn bad_format(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message)
}
