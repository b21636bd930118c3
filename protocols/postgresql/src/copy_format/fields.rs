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
    /// `true` if lines end with a carriage return alone. The first line decides it.
    pub(super) ends_with_return: Option<bool>,
    /// `true` if no more data will follow.
    pub(super) is_done: bool,
}

/// Returns the end of a line whose line break begins at the position of `scan`, or `None` if the next byte is needed.
/// `kind` describes a break that the data should have escaped.
pub(super) fn line_break(data: &[u8], scan: &mut LineScan, kind: &str) -> SqlResult<Option<LineEnd>> {
    let (is_return, length) = match data[scan.position..] {
        [b'\n', ..] => (false, 1),
        _ if scan.ends_with_return == Some(true) => (true, 1),
        [b'\r', b'\n', ..] => (false, 2),
        [b'\r'] if !scan.is_done => return Ok(None),
        _ => (true, 1),
    };
    if *scan.ends_with_return.get_or_insert(is_return) != is_return {
        let character = if is_return { "carriage return" } else { "newline" };
        return Err(bad_format(format!("{kind} {character} found in data")));
    }
    Ok(Some((scan.position, scan.position + length)))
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
