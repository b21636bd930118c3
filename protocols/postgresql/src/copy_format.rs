//! Reads and writes the data of COPY. The pieces in which a client sends it may end anywhere, also within a value.

mod binary;
mod csv;
mod fields;
mod text;

use sql_syntax::ast::{CopyForce, CopyFormat, CopyOptions};
use sql_types::{MAX_VALUE_BYTES, SqlError, SqlResult, SqlState};

pub(crate) use binary::{BINARY_HEADER, BINARY_TRAILER};
pub(crate) use fields::Fields;
use fields::{END_MARKER, LineScan, bad_format};

/// Splits the data of a client into rows.
pub(crate) struct CopyReader<'a> {
    options: &'a CopyOptions,
    columns: usize,
    /// The names that the header must have. Empty unless the options say so.
    header: Vec<&'a str>,
    /// The positions of the columns of `FORCE_NULL`, and of `FORCE_NOT_NULL`.
    forced: [Vec<usize>; 2],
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
            header: Vec::new(),
            forced: Default::default(),
            buffer: Vec::new(),
            start: 0,
            scan: LineScan::default(),
            expects_header: options.header || options.format == CopyFormat::Binary,
            has_ended: false,
            line: 0,
        }
    }

    /// Works like [`CopyReader::new`], and also applies the options that name columns.
    pub(crate) fn with_names(options: &'a CopyOptions, names: Vec<&'a str>) -> SqlResult<CopyReader<'a>> {
        let forced = [
            forced_positions(options, CopyForce::Null, &names)?,
            forced_positions(options, CopyForce::NotNull, &names)?,
        ];
        let reader = CopyReader::new(options, names.len());
        Ok(CopyReader { forced, header: if options.matches_header { names } else { Vec::new() }, ..reader })
    }

    pub(crate) fn push(&mut self, data: &[u8]) -> SqlResult<()> {
        let decoded = self.options.charset.map(|charset| charset.decode(data)).transpose()?;
        let data = decoded.as_ref().map_or(data, String::as_bytes);
        self.buffer.drain(..self.start);
        self.start = 0;
        self.buffer.shrink_to(2 * (self.buffer.len() + data.len()).max(1 << 10));
        self.buffer.extend_from_slice(data);
        Ok(())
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
        let split = if is_csv { csv::split } else { text::split };
        while !self.has_ended {
            self.scan.is_done = is_done;
            let data = &self.buffer[self.start..];
            let found = match is_csv {
                true => csv::find_line_end(data, self.options, &mut self.scan),
                false => text::find_line_end(data, &mut self.scan),
            };
            let last = (is_done && !data.is_empty()).then_some((data.len(), data.len()));
            let Some((length, size)) = found?.or(last) else { return Ok(None) };
            let line = &data[..length];
            (self.start, self.scan) =
                (self.start + size, LineScan { position: 0, is_quoted: false, ..self.scan });
            if line == END_MARKER {
                self.has_ended = true;
            } else if std::mem::take(&mut self.expects_header) {
                if self.options.matches_header {
                    let names = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line);
                    check_header(&split(names, self.options, self.columns)?, &self.header)?;
                }
                self.line += 1;
            } else if self.columns == 0 && line.is_empty() {
                return Ok(Some(Fields::new()));
            } else {
                return split(line, self.options, self.columns).map(|fields| Some(self.force_nulls(fields)));
            }
        }
        // Anything after the marker is ignored.
        self.start = self.buffer.len();
        Ok(None)
    }

    /// Applies `FORCE_NULL` and `FORCE_NOT_NULL`. A column may have both, so each field changes at most once.
    fn force_nulls(&self, mut fields: Fields) -> Fields {
        let ([to_null, to_text], null) = (&self.forced, self.options.null.as_bytes());
        for (position, field) in fields.iter_mut().enumerate() {
            match field {
                Some(value) if to_null.contains(&position) && value == null => *field = None,
                None if to_text.contains(&position) => *field = Some(null.to_vec()),
                _ => {}
            }
        }
        fields
    }
}

fn check_header(fields: &Fields, names: &[&str]) -> SqlResult<()> {
    if fields.len() != names.len() {
        let (got, expected) = (fields.len(), names.len());
        return Err(bad_format(format!(
            "wrong number of fields in header line: got {got}, expected {expected}"
        )));
    }
    let mut pairs = (1..).zip(fields.iter().zip(names));
    let Some((number, (field, name))) =
        pairs.find(|(_, (field, name))| field.as_deref() != Some(name.as_bytes()))
    else {
        return Ok(());
    };
    let got = field
        .as_ref()
        .map_or("null value".to_owned(), |field| format!("\"{}\"", String::from_utf8_lossy(field)));
    Err(bad_format(format!(
        "column name mismatch in header line field {number}: got {got}, expected \"{name}\""
    )))
}

/// Returns the positions of the columns that have an option `FORCE_…`. `names` are those of all copied columns.
pub(crate) fn forced_positions(
    options: &CopyOptions,
    force: CopyForce,
    names: &[&str],
) -> SqlResult<Vec<usize>> {
    let position = |column: &String| {
        names.iter().position(|name| name == column).ok_or_else(|| {
            let message = format!("{} column \"{column}\" not referenced by COPY", force.name());
            SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message)
        })
    };
    match options.forced.iter().find(|(own, _)| *own == force) {
        Some((_, columns)) if columns.is_empty() => Ok(Vec::from_iter(0..names.len())),
        Some((_, columns)) => columns.iter().map(position).collect(),
        None => Ok(Vec::new()),
    }
}

/// Works like [`put_field`], for a value of a column with `FORCE_QUOTE`.
pub(crate) fn put_quoted_field(out: &mut Vec<u8>, options: &CopyOptions, index: usize, value: &[u8]) {
    out.extend((index > 0).then_some(options.delimiter));
    csv::put_quoted(out, options, value);
}

/// Converts the line that begins at `start` to the character set of the options.
pub(crate) fn encode_line(out: &mut Vec<u8>, start: usize, options: &CopyOptions) -> SqlResult<()> {
    let Some(charset) = options.charset else { return Ok(()) };
    let line = charset.encode(&String::from_utf8_lossy(&out[start..]))?;
    out.splice(start.., line);
    Ok(())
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
