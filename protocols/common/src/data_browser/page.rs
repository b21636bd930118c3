//! Defines the pages that the console gets, and limits their size.

use core_types::hex_digits;
use serde::Serialize;

use crate::http_text::iso_time;

/// Maximum size of the text of a cell or of a message, in bytes.
const TEXT_BYTES: usize = 1 << 10;
/// Size of the cells at which a page ends, in bytes.
const PAGE_BYTES: usize = 512 << 10;
/// Size that a cell has besides its text, in bytes.
const CELL_BYTES: usize = size_of::<DataCell>();
/// Size of the stored data after which a page ends, in bytes.
const READ_BYTES: usize = 8 << 20;
/// Maximum size of a path that can be opened, in bytes. A longer one may not fit into a URL.
const PATH_BYTES: usize = 3 << 10;
const MAX_MESSAGES: usize = 100;

/// A value as the console shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum DataCell {
    /// The value is null, unknown, or hidden from the user.
    Null,
    /// The whole value. Numbers are texts too, because JavaScript rounds large ones.
    Text(String),
    /// A long text.
    Shortened {
        /// The beginning of the text.
        text: String,
        /// Size of the whole text.
        bytes: usize,
    },
    /// A value that is no text.
    Binary {
        /// The first bytes, as hexadecimal digits.
        hex: String,
        /// Size of the whole value.
        bytes: usize,
    },
}

impl DataCell {
    /// Shows a name or a number.
    pub fn of(value: impl ToString) -> DataCell {
        DataCell::text(&value.to_string())
    }

    /// Shows a text, or its beginning.
    pub fn text(text: &str) -> DataCell {
        match beginning(text).to_owned() {
            whole if whole.len() == text.len() => DataCell::Text(whole),
            first => DataCell::Shortened { text: first, bytes: text.len() },
        }
    }

    /// Shows bytes as a text if they are printable UTF-8, and otherwise as digits.
    pub fn bytes(bytes: &[u8]) -> DataCell {
        let is_unprintable = |it: char| it.is_control() && !it.is_ascii_whitespace();
        match std::str::from_utf8(bytes) {
            Ok(text) if !beginning(text).contains(is_unprintable) => DataCell::text(text),
            _ => DataCell::binary(bytes),
        }
    }

    /// Shows bytes as digits.
    pub fn binary(bytes: &[u8]) -> DataCell {
        DataCell::Binary { hex: hex_digits(bytes).take(TEXT_BYTES).collect(), bytes: bytes.len() }
    }

    /// Shows milliseconds since 1970. A negative time stands for none.
    pub fn time(time_ms: i64) -> DataCell {
        u64::try_from(time_ms).map_or(DataCell::Null, |ms| DataCell::Text(iso_time(ms.saturating_mul(1_000))))
    }

    /// Returns the text if the cell has the whole value.
    pub fn whole_text(&self) -> Option<&str> {
        if let DataCell::Text(text) = self { Some(text) } else { None }
    }

    fn memory_bytes(&self) -> usize {
        match self {
            DataCell::Null => CELL_BYTES,
            DataCell::Text(text) | DataCell::Shortened { text, .. } | DataCell::Binary { hex: text, .. } => {
                CELL_BYTES + text.len()
            }
        }
    }
}

fn beginning(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES)]
}

/// A row of a page.
#[derive(Debug, Serialize)]
pub struct DataRow {
    /// One cell for each column.
    pub cells: Vec<DataCell>,
    /// The path of the data below this row, if there is any.
    pub open: Option<Vec<String>>,
}

#[derive(Debug, Serialize)]
struct DataColumn {
    name: String,
    r#type: String,
}

/// A part of a table. Its creator adds rows until the page [is full](DataPage::is_full).
#[derive(Debug, Default, Serialize)]
pub struct DataPage {
    columns: Vec<DataColumn>,
    /// The rows so far.
    pub rows: Vec<DataRow>,
    /// The cursor of the next page. `None` at the end of the table.
    pub next: Option<String>,
    messages: Vec<String>,
    #[serde(skip)]
    limit: usize,
    #[serde(skip)]
    cell_bytes: usize,
    #[serde(skip)]
    read_bytes: usize,
}

impl DataPage {
    /// Creates a page for up to `limit` rows. `columns` has the name and the type of each column.
    pub fn new(
        limit: usize,
        columns: impl IntoIterator<Item = (impl AsRef<str>, impl ToString)>,
    ) -> DataPage {
        let columns = columns.into_iter().map(|(name, kind)| DataColumn {
            name: beginning(name.as_ref()).to_owned(),
            r#type: beginning(&kind.to_string()).to_owned(),
        });
        DataPage { columns: columns.collect(), limit, ..DataPage::default() }
    }

    /// Returns the position of a column.
    pub fn column(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name == name)
    }

    /// Returns whether further rows belong to the next page. An empty page is never full.
    pub fn is_full(&self) -> bool {
        let is_large = self.cell_bytes >= PAGE_BYTES || self.read_bytes >= READ_BYTES;
        !self.rows.is_empty() && (is_large || self.rows.len() >= self.limit)
    }

    /// Adds a row. Missing cells at its end are null. `open` is empty if there is no data below the row.
    pub fn push(&mut self, mut cells: Vec<DataCell>, open: &[&str]) {
        cells.resize(self.columns.len(), DataCell::Null);
        let path_bytes: usize = open.iter().map(|part| part.len()).sum();
        self.cell_bytes += path_bytes + cells.iter().map(DataCell::memory_bytes).sum::<usize>();
        let can_open = !open.is_empty() && path_bytes <= PATH_BYTES;
        self.rows
            .push(DataRow { cells, open: can_open.then(|| open.iter().map(ToString::to_string).collect()) });
    }

    /// Counts stored bytes that were read for the page, so that large values end it early.
    pub fn count_read(&mut self, bytes: usize) {
        self.read_bytes += bytes;
    }

    /// Adds a sentence for the user. Of many messages, the page keeps the last ones.
    pub fn add_message(&mut self, message: &str) {
        if self.messages.len() == MAX_MESSAGES {
            self.messages.remove(0);
        }
        self.messages.push(beginning(message).to_owned());
    }

    /// Tells the user that rows are missing, although the page has no cursor.
    pub fn report_missing_rows(&mut self) {
        self.add_message(&format!("only the first {} rows are shown", self.rows.len()));
    }

    /// Replaces the columns and rows by those of `other`, and keeps the messages.
    pub fn replace_table(&mut self, other: DataPage) {
        *self = DataPage { messages: std::mem::take(&mut self.messages), ..other };
    }
}
