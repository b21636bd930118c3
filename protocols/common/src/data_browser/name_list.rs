//! Divides a list of ascending names into pages.
//!
//! A cursor has the first name of its page, so changes of earlier names do not move the page. A long name does not fit
//! into a URL. The cursor then has its beginning, and the number of earlier names with the same beginning.

use core_types::{Error, from_hex, to_hex};

use super::{DataPage, DataRequest};

/// Maximum size of the name in a cursor, in bytes.
const NAME_BYTES: usize = 2 << 10;

/// The beginning of a name, and the number of earlier names with this beginning.
type Position = (Vec<u8>, usize);

/// Chooses the names of one page.
pub struct NameList {
    /// The page, to which the caller adds a row for each admitted name.
    pub page: DataPage,
    first: Position,
    last: Option<Position>,
}

impl NameList {
    /// Begins the page that `request` asks for. `columns` has the name and the type of each column.
    ///
    /// # Errors
    /// `Invalid` if the cursor is malformed.
    pub fn new(request: &DataRequest, columns: &[(&str, &str)]) -> Result<NameList, Error> {
        let first = request.parse_cursor(|cursor| {
            let (name, count) = cursor.split_once('.')?;
            Some((from_hex(name)?, count.parse().ok()?))
        })?;
        let page = DataPage::new(request.limit, columns.iter().copied());
        Ok(NameList { page, first: first.unwrap_or_default(), last: None })
    }

    /// Returns the bytes below which no name belongs to the page.
    pub fn start(&self) -> &[u8] {
        &self.first.0
    }

    /// Returns whether no further name belongs to the page.
    pub fn has_ended(&self) -> bool {
        self.page.next.is_some()
    }

    /// Returns whether the next name belongs to the page. The name may become the cursor, so the user must be allowed to see it.
    pub fn admit(&mut self, name: impl AsRef<[u8]>) -> bool {
        let name = &name.as_ref()[..name.as_ref().len().min(NAME_BYTES)];
        let count = self.last.as_ref().filter(|last| last.0 == name).map_or(0, |last| last.1 + 1);
        if self.page.is_full() {
            self.page.next.get_or_insert_with(|| format!("{}.{count}", to_hex(name)));
            return false;
        }
        *self.last.insert((name.to_vec(), count)) >= self.first
    }
}
