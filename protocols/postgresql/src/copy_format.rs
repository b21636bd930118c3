//! Reads and writes the data of COPY. The pieces in which a client sends it may end anywhere, also within a value.

mod binary;
mod csv;
mod fields;
mod text;

use sql_syntax::ast::{CopyFormat, CopyOptions};
use sql_types::{MAX_VALUE_BYTES, SqlError, SqlResult, SqlState};

pub(crate) use binary::{BINARY_HEADER, BINARY_TRAILER};
pub(crate) use fields::Fields;
use fields::{END_MARKER, LineScan, bad_format};

/// Splits the data of a client into rows.
pub(crate) struct CopyReader<'a> {
    options: &'a CopyOptions,
    columns: usize,
    buffer: Vec<u8>,
    /// Position in `buffer` at which the next row begins.
    start: usize,
    scan: LineScan,
    expects_header: bool,
    /// `true` after the marker for the end of the data.
    has_ended: bool,
    line: u64,
}

impl<'a> CopyReader<'a> {
    pub(crate) fn new(options: &'a CopyOptions, columns: usize) -> CopyReader<'a> {
        CopyReader {
            options,
            columns,
            buffer: Vec::new(),
            start: 0,
            scan: LineScan::default(),
            expects_header: options.header || options.format == CopyFormat::Binary,
            has_ended: false,
            line: 0,
        }
    }

    pub(crate) fn push(&mut self, data: &[u8]) {
        self.buffer.drain(..self.start);
        self.start = 0;
        self.buffer.shrink_to(2 * (self.buffer.len() + data.len()).max(1 << 10));
        self.buffer.extend_from_slice(data);
    }

    pub(crate) fn unread_bytes(&self) -> usize {
        self.buffer.len() - self.start
    }

    /// Returns the number of the row that was returned last or has failed, counted from 1.
    pub(crate) fn line(&self) -> u64 {
        self.line
    }

    /// Returns the next complete row, which may have too few fields. `is_done` says that no more data will follow.
    pub(crate) fn next_row(&mut self, is_done: bool) -> SqlResult<Option<Fields>> {
        self.line += 1;
        let row = match self.options.format {
            CopyFormat::Binary => self.next_binary_row(is_done)?,
            CopyFormat::Text | CopyFormat::Csv => self.next_line(is_done)?,
        };
        if row.is_none() {
            if self.unread_bytes() > MAX_VALUE_BYTES {
                let message = format!("a row of COPY exceeds the maximum size of {MAX_VALUE_BYTES} bytes");
                return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
            }
            self.line -= 1;
        }
        Ok(row)
    }

    fn next_binary_row(&mut self, is_done: bool) -> SqlResult<Option<Fields>> {
        if self.expects_header {
            let Some(size) = binary::header_size(&self.buffer[self.start..])? else {
                return if is_done { Err(binary::unknown_signature()) } else { Ok(None) };
            };
            (self.start, self.expects_header) = (self.start + size, false);
        }
        if !self.has_ended && self.buffer[self.start..].starts_with(BINARY_TRAILER) {
            (self.start, self.has_ended) = (self.start + BINARY_TRAILER.len(), true);
        }
        let data = &self.buffer[self.start..];
        if data.is_empty() {
            return Ok(None);
        }
        if self.has_ended {
            return Err(bad_format("received copy data after EOF marker"));
        }
        let Some((fields, size)) = binary::read_row(data, self.columns)? else {
            return if is_done { Err(bad_format("unexpected EOF in COPY data")) } else { Ok(None) };
        };
        self.start += size;
        Ok(Some(fields))
    }

    fn next_line(&mut self, is_done: bool) -> SqlResult<Option<Fields>> {
        let is_csv = self.options.format == CopyFormat::Csv;
        while !self.has_ended {
            let data = &self.buffer[self.start..];
            let found = match is_csv {
                true => csv::find_line_end(data, self.options, &mut self.scan),
                false => text::find_line_end(data, &mut self.scan),
            };
            let last = (is_done && !data.is_empty()).then_some((data.len(), data.len()));
            let Some((length, size)) = found?.or(last) else { return Ok(None) };
            let line = &data[..length];
            (self.start, self.scan) = (self.start + size, LineScan::default());
            if line == END_MARKER {
                self.has_ended = true;
            } else if std::mem::take(&mut self.expects_header) {
                self.line += 1;
            } else if self.columns == 0 && line.is_empty() {
                return Ok(Some(Fields::new()));
            } else {
                let split = if is_csv { csv::split } else { text::split };
                return split(line, self.options, self.columns).map(Some);
            }
        }
        // Anything after the marker is ignored.
        self.start = self.buffer.len();
        Ok(None)
    }
}

/// Appends a field of a line of text or CSV. `index` is its position in the line.
pub(crate) fn put_field(out: &mut Vec<u8>, options: &CopyOptions, index: usize, value: Option<&[u8]>) {
    if index > 0 {
        out.push(options.delimiter);
    }
    match value {
        None => out.extend_from_slice(options.null.as_bytes()),
        Some(value) if options.format == CopyFormat::Csv => csv::put_value(out, options, value),
        Some(value) => text::put_value(out, options, value),
    }
}
