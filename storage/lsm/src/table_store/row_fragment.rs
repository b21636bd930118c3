//! Encodes and decodes *row fragments*. A row fragment is a value in the LSM tree of a table, and contains what one
//! write has changed in one row.
//!
//! Two fragments are merged cell by cell into one. The cells of one write usually have the same timestamp and time to
//! live, so a fragment stores these only once. Each cell then takes two bytes in addition to its value.
//!
//! ```text
//! fragment = flags u8                     1 row deletion, 2 cells, 4 shared expiry, 8 elements; any other: rejected
//!          | [row deletion i64 | u32]     its timestamp and time of death; all cells of the fragment are newer
//!          | [newest i64]                 the latest timestamp of a cell
//!          | [ttl varint | expires u32]   of the first cell that expires
//!          | cell...                      to the end, ascending by column and element
//! cell     = head varint                  (column - previous column) << 4 | flags
//!                                         1 value, 2 own timestamp, 4 expires or has died, 8 own expiry
//!                                         in a fragment with elements: << 5, and the flag 16 element
//!          | [len varint | key]           of an element
//!          | [age varint]                 newest - timestamp
//!          | [ttl varint | expires u32]
//!          | [len varint | value]         absent for a tombstone
//! ```
//!
//! For the first cell, the previous column counts as 0. Integers are little-endian. Fragments with equal content have
//! equal bytes. A fragment is never empty. A tombstone has the time of its death as its expiry, with the TTL 0.
//!
//! An *element* is a cell that belongs to a collection or counter and has a key of its own. A column's own cell comes
//! before the column's elements, and removes those that are not newer. So a collection is deleted by a tombstone under
//! the column's id.
//!
//! The format has room for large collections, whose elements need not be read and written together. Each element will
//! have its own key after the row's key (see `row_key.rs`), and a fragment with one cell. A row with such elements will
//! be deleted by a range tombstone.

use core_types::{CellView, ColumnId, DecodeError, Decoder, Encoder, MIN_TIMESTAMP};

use crate::tree::DeletionTime;

const ROW_DELETION: u8 = 1;
const CELLS: u8 = 2;
const SHARED_EXPIRY: u8 = 4;
const ELEMENTS: u8 = 8;

const VALUE: u64 = 1;
const OWN_TIMESTAMP: u64 = 2;
const EXPIRES: u64 = 4;
const OWN_EXPIRY: u64 = 8;
const ELEMENT: u64 = 16;

const WHAT: &str = "row fragment";

/// Time to live of a cell in seconds, and the time when the cell expires or has died, in seconds since 1970. Both
/// numbers are 0 if the cell never expires.
type Expiry = (u32, u32);

/// Identifies a cell within its row. A column's own cell comes before the column's elements.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct CellKey<'a> {
    pub(crate) column: ColumnId,
    /// Key of the element; `None` for the column's own cell.
    pub(crate) element: Option<&'a [u8]>,
}

impl CellKey<'_> {
    /// Returns the key of a column's own cell.
    pub(crate) fn of_column(column: ColumnId) -> CellKey<'static> {
        CellKey { column, element: None }
    }
}

/// A cell and its key.
pub(crate) type RowCell<'a> = (CellKey<'a>, CellView<'a>);

/// Finds the cells that are covered by a deletion of their row, or by the own cell of their column.
#[derive(Clone, Copy)]
pub(crate) struct Deletions {
    row_deleted_at: i64,
    /// The last column with an own cell, and the timestamp of this cell.
    last_own_cell: (ColumnId, i64),
}

impl Deletions {
    /// Starts a row that was deleted at `row_deleted_at`; [`MIN_TIMESTAMP`] if the row was not deleted.
    pub(crate) fn new(row_deleted_at: i64) -> Deletions {
        Deletions { row_deleted_at, last_own_cell: (ColumnId::ROW_MARKER, MIN_TIMESTAMP) }
    }

    /// Returns whether the cell is covered. Must be called for the cells of the row in ascending order.
    pub(crate) fn covers(&mut self, key: CellKey<'_>, timestamp: i64) -> bool {
        if key.element.is_none() {
            self.last_own_cell = (key.column, timestamp);
        } else if self.last_own_cell.0 == key.column && timestamp <= self.last_own_cell.1 {
            return true;
        }
        timestamp <= self.row_deleted_at
    }
}

/// Returns the number of flag bits in the head of a cell.
fn flag_bits(has_elements: bool) -> u32 {
    if has_elements { 5 } else { 4 }
}

/// A fragment whose header has been decoded. [`RowFragment::cells`] decodes the cells.
#[derive(Clone, Copy)]
pub(crate) struct RowFragment<'a> {
    /// Deletion of the row; [`DeletionTime::NONE`] if the fragment does not delete the row.
    pub(crate) deletion_time: DeletionTime,
    newest: i64,
    expiry: Expiry,
    has_elements: bool,
    cells: Decoder<'a>,
}

impl<'a> RowFragment<'a> {
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<RowFragment<'a>, DecodeError> {
        let mut reader = Decoder::new(bytes);
        let flags = reader.u8(WHAT)?;
        let known = flags & !(ROW_DELETION | CELLS | SHARED_EXPIRY | ELEMENTS) == 0;
        if !known || flags & (ROW_DELETION | CELLS) == 0 || flags & (CELLS | ELEMENTS) == ELEMENTS {
            return Err(DecodeError(WHAT));
        }
        let mut fragment = RowFragment {
            deletion_time: DeletionTime::NONE,
            newest: MIN_TIMESTAMP,
            expiry: (0, 0),
            has_elements: flags & ELEMENTS != 0,
            cells: reader,
        };
        if flags & ROW_DELETION != 0 {
            let timestamp = reader.i64(WHAT)?;
            let died_at_seconds = reader.u32(WHAT)?;
            if timestamp == MIN_TIMESTAMP {
                return Err(DecodeError(WHAT));
            }
            fragment.deletion_time = DeletionTime { timestamp, died_at_seconds };
        }
        if flags & CELLS != 0 {
            fragment.newest = reader.i64(WHAT)?;
        }
        if flags & SHARED_EXPIRY != 0 {
            fragment.expiry = expiry(&mut reader)?;
        }
        if (flags & CELLS == 0) != reader.is_empty() {
            return Err(DecodeError(WHAT));
        }
        fragment.cells = reader;
        Ok(fragment)
    }

    /// Returns the cells, ascending by key. No cell is covered by the row's deletion or by the own cell of its column.
    pub(crate) fn cells(&self) -> FragmentCells<'a> {
        FragmentCells {
            rest: self.cells,
            newest: self.newest,
            expiry: self.expiry,
            has_elements: self.has_elements,
            deletions: Deletions::new(self.deletion_time.timestamp),
            last: None,
        }
    }
}

/// Iterates over the cells of a fragment. Iteration ends after an error.
#[derive(Clone)]
pub(crate) struct FragmentCells<'a> {
    rest: Decoder<'a>,
    newest: i64,
    expiry: Expiry,
    has_elements: bool,
    deletions: Deletions,
    last: Option<CellKey<'a>>,
}

impl<'a> FragmentCells<'a> {
    fn cell(&mut self) -> Result<RowCell<'a>, DecodeError> {
        let reader = &mut self.rest;
        let head = reader.varint(WHAT)?;
        let last_column = self.last.map_or(0, |last| last.column.0);
        let column = u64::from(last_column) + (head >> flag_bits(self.has_elements));
        let column = ColumnId(u32::try_from(column).map_err(|_| DecodeError(WHAT))?);
        let is_element = self.has_elements && head & ELEMENT != 0;
        let key = CellKey { column, element: if is_element { Some(reader.bytes(WHAT)?) } else { None } };
        if self.last.is_some_and(|last| last >= key) {
            return Err(DecodeError(WHAT));
        }
        self.last = Some(key);
        let age = if head & OWN_TIMESTAMP == 0 { 0 } else { reader.varint(WHAT)? };
        let timestamp = self.newest.checked_sub_unsigned(age).ok_or(DecodeError(WHAT))?;
        if self.deletions.covers(key, timestamp) {
            return Err(DecodeError(WHAT));
        }
        let (ttl_seconds, expires_at_seconds) = match head & (EXPIRES | OWN_EXPIRY) {
            0 => (0, 0),
            EXPIRES => self.expiry,
            OWN_EXPIRY => return Err(DecodeError(WHAT)),
            _ => expiry(reader)?,
        };
        let value = if head & VALUE == 0 { None } else { Some(reader.bytes(WHAT)?) };
        Ok((key, CellView { timestamp, ttl_seconds, expires_at_seconds, value }))
    }
}

impl<'a> Iterator for FragmentCells<'a> {
    type Item = Result<RowCell<'a>, DecodeError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let cell = self.cell();
        if cell.is_err() {
            self.rest = Decoder::new(&[]);
        }
        Some(cell)
    }
}

fn expiry(reader: &mut Decoder<'_>) -> Result<Expiry, DecodeError> {
    let ttl = u32::try_from(reader.varint(WHAT)?).map_err(|_| DecodeError(WHAT))?;
    Ok((ttl, reader.u32(WHAT)?))
}

fn put_expiry(out: &mut Encoder, (ttl, expires_at): Expiry) {
    out.varint(u64::from(ttl));
    out.u32(expires_at);
}

/// Encodes a fragment; returns `None` if it would be empty. `cells` must ascend by key, and must not be covered by the
/// row's deletion or by the own cells of their columns.
pub(crate) fn encode(deletion_time: DeletionTime, cells: &[RowCell<'_>]) -> Option<Vec<u8>> {
    encode_after(&[], deletion_time, cells)
}

/// Like [`encode`], but writes the fragment after the bytes `before`, in the same allocation.
pub(crate) fn encode_after(
    before: &[u8],
    DeletionTime { timestamp: deleted_at, died_at_seconds }: DeletionTime,
    cells: &[RowCell<'_>],
) -> Option<Vec<u8>> {
    let newest = cells.iter().map(|(_, cell)| cell.timestamp).max();
    let shared = cells.iter().map(|(_, cell)| expiry_of(cell)).find(|expiry| *expiry != (0, 0));
    let deleted = deleted_at != MIN_TIMESTAMP;
    if !deleted && newest.is_none() {
        return None;
    }
    let has_elements = cells.iter().any(|(key, _)| key.element.is_some());
    let sizes = cells.iter().map(|(key, cell)| {
        4 + key.element.map_or(0, |element| 2 + element.len()) + cell.value.map_or(0, <[u8]>::len)
    });
    let mut out = Encoder::with_capacity(30 + before.len() + sizes.sum::<usize>());
    out.raw(before);
    out.u8(if deleted { ROW_DELETION } else { 0 }
        | if newest.is_some() { CELLS } else { 0 }
        | if shared.is_some() { SHARED_EXPIRY } else { 0 }
        | if has_elements { ELEMENTS } else { 0 });
    if deleted {
        out.raw(&deleted_at.to_le_bytes());
        out.u32(died_at_seconds);
    }
    if let Some(newest) = newest {
        out.raw(&newest.to_le_bytes());
    }
    if let Some(shared) = shared {
        put_expiry(&mut out, shared);
    }
    let mut last_column = 0;
    for (key, cell) in cells {
        let age = newest.map_or(0, |newest| newest.abs_diff(cell.timestamp));
        let expiry = expiry_of(cell);
        let shared = shared.unwrap_or_default();
        let flags = if cell.value.is_some() { VALUE } else { 0 }
            | if age != 0 { OWN_TIMESTAMP } else { 0 }
            | if expiry == (0, 0) { 0 } else { EXPIRES }
            | if expiry == (0, 0) || expiry == shared { 0 } else { OWN_EXPIRY }
            | if key.element.is_some() { ELEMENT } else { 0 };
        out.varint(u64::from(key.column.0 - last_column) << flag_bits(has_elements) | flags);
        last_column = key.column.0;
        if let Some(element) = key.element {
            out.bytes(element);
        }
        if age != 0 {
            out.varint(age);
        }
        if flags & OWN_EXPIRY != 0 {
            put_expiry(&mut out, expiry);
        }
        if let Some(value) = cell.value {
            out.bytes(value);
        }
    }
    Some(out.into_vec())
}

fn expiry_of(cell: &CellView<'_>) -> Expiry {
    (cell.ttl_seconds, cell.expires_at_seconds)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use core_types::Cell;
    use proptest::prelude::*;

    use super::*;

    const V: Option<&[u8]> = Some(b"v");

    fn cell(timestamp: i64, expiry: Expiry, value: Option<&'static [u8]>) -> CellView<'static> {
        CellView { timestamp, ttl_seconds: expiry.0, expires_at_seconds: expiry.1, value }
    }

    /// Checks the format byte by byte, because existing disks contain fragments in this format.
    #[test]
    fn fragments_have_the_documented_bytes() {
        let column = |column, cell| (CellKey::of_column(ColumnId(column)), cell);
        let element = |column, element, cell| (CellKey { column: ColumnId(column), element }, cell);
        type Case<'a> = (DeletionTime, Vec<RowCell<'a>>, &'a [u8]);
        let deleted = |timestamp| DeletionTime { timestamp, died_at_seconds: 0x0c0d };
        let cases: [Case<'_>; 7] = [
            // A single cell.
            (
                DeletionTime::NONE,
                vec![column(1, cell(0x0102, (0, 0), V))],
                b"\x02\x02\x01\0\0\0\0\0\0\x11\x01v",
            ),
            // The row marker, a tombstone, and a cell of column 100 that is older by 300.
            (
                DeletionTime::NONE,
                vec![
                    column(0, cell(1000, (0, 0), Some(b""))),
                    column(2, cell(1000, (0, 0), None)),
                    column(100, cell(700, (0, 0), V)),
                ],
                b"\x02\xe8\x03\0\0\0\0\0\0\x01\0\x20\xa3\x0c\xac\x02\x01v",
            ),
            // Two tombstones that died at the same time.
            (
                DeletionTime::NONE,
                vec![column(1, cell(5, (0, 0x0a0b), None)), column(2, cell(5, (0, 0x0a0b), None))],
                b"\x06\x05\0\0\0\0\0\0\0\0\x0b\x0a\0\0\x14\x14",
            ),
            // Two cells with the same expiry, one with its own expiry, one without.
            (
                DeletionTime::NONE,
                vec![
                    column(1, cell(5, (0, 0), V)),
                    column(2, cell(5, (300, 0x0a0b), V)),
                    column(3, cell(5, (300, 0x0a0b), V)),
                    column(4, cell(5, (1, 7), V)),
                ],
                b"\x06\x05\0\0\0\0\0\0\0\xac\x02\x0b\x0a\0\0\x11\x01v\x15\x01v\x15\x01v\x1d\x01\x07\0\0\0\x01v",
            ),
            // A deleted row.
            (deleted(-2), vec![], b"\x01\xfe\xff\xff\xff\xff\xff\xff\xff\x0d\x0c\0\0"),
            // A deleted row that was written again.
            (
                deleted(4),
                vec![column(1, cell(5, (0, 0), V))],
                b"\x03\x04\0\0\0\0\0\0\0\x0d\x0c\0\0\x05\0\0\0\0\0\0\0\x11\x01v",
            ),
            // A collection that was overwritten: a tombstone, an element, and a deleted element. Then another column.
            (
                DeletionTime::NONE,
                vec![
                    column(3, cell(9, (0, 0), None)),
                    element(3, Some(b"e"), cell(10, (0, 0), V)),
                    element(3, Some(b"f"), cell(10, (0, 0), None)),
                    column(4, cell(10, (0, 0), V)),
                ],
                b"\x0a\x0a\0\0\0\0\0\0\0\x62\x01\x11\x01e\x01v\x10\x01f\x21\x01v",
            ),
        ];
        for (deletion_time, cells, bytes) in cases {
            assert_eq!(
                encode(deletion_time, &cells).unwrap().escape_ascii().to_string(),
                bytes.escape_ascii().to_string()
            );
            let fragment = RowFragment::decode(bytes).unwrap();
            assert_eq!(fragment.deletion_time, deletion_time);
            assert_eq!(fragment.cells().collect::<Result<Vec<_>, _>>().unwrap(), cells);
        }
        assert_eq!(encode(DeletionTime::NONE, &[]), None);
    }

    #[test]
    fn invalid_fragments_are_rejected() {
        let wrong: [(&str, &[u8]); 13] = [
            ("no bytes", b""),
            ("neither cells nor a row deletion", b"\0"),
            ("an unknown flag", b"\x11\x04\0\0\0\0\0\0\0"),
            ("the flag for elements, but no cells", b"\x09\x04\0\0\0\0\0\0\0"),
            ("the flag for cells, but no cells", b"\x02\x05\0\0\0\0\0\0\0"),
            ("cells without the flag for cells", b"\x01\x04\0\0\0\0\0\0\0\0\0\0\0\x11\x01v"),
            ("a row deletion at the minimum timestamp", b"\x01\0\0\0\0\0\0\0\x80\0\0\0\0"),
            (
                "a cell that is covered by the row deletion",
                b"\x03\x05\0\0\0\0\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x11\x01v",
            ),
            ("a column twice", b"\x02\x05\0\0\0\0\0\0\0\x11\x01v\x01\x01v"),
            ("an element twice", b"\x0a\x05\0\0\0\0\0\0\0\x31\x01e\x01v\x11\x01e\x01v"),
            (
                "an element that is covered by the own cell of its column",
                b"\x0a\x05\0\0\0\0\0\0\0\x20\x11\x01e\x01v",
            ),
            ("a value that is longer than the fragment", b"\x02\x05\0\0\0\0\0\0\0\x11\x02v"),
            (
                "the flag for its own expiry, but not the one for an expiry",
                b"\x02\x05\0\0\0\0\0\0\0\x19\x01v",
            ),
        ];
        for (problem, bytes) in wrong {
            let result = RowFragment::decode(bytes)
                .and_then(|fragment| fragment.cells().collect::<Result<Vec<_>, _>>());
            assert!(result.is_err(), "{problem}");
        }
        let mut overflows = b"\x02\0\0\0\0\0\0\0\x80".to_vec();
        overflows.extend_from_slice(b"\x13\x01\x01v");
        assert!(
            RowFragment::decode(&overflows).unwrap().cells().any(|cell| cell.is_err()),
            "a timestamp below the minimum"
        );
    }

    prop_compose! {
        fn any_cell()(
            timestamp: i64,
            expiry in prop_oneof![Just((0, 0)), Just((60, 1000)), any::<Expiry>()],
            value in prop::option::of(prop::collection::vec(any::<u8>(), 0..9)),
        ) -> Cell {
            let value = value.map(bytes::Bytes::from);
            Cell { timestamp, ttl_seconds: expiry.0, expires_at_seconds: expiry.1, value }
        }
    }

    fn deleted((timestamp, died_at_seconds): (i64, u32)) -> DeletionTime {
        DeletionTime { timestamp, died_at_seconds }
    }

    /// Generates columns and elements. A column often has several cells.
    fn any_key() -> impl Strategy<Value = (u32, Option<Vec<u8>>)> {
        (prop_oneof![0u32..3, any::<u32>()], prop::option::of(prop::collection::vec(any::<u8>(), 0..3)))
    }

    proptest! {
        #[test]
        fn decoding_returns_the_encoded_cells(
            deletion_time in prop_oneof![Just(DeletionTime::NONE), any::<(i64, u32)>().prop_map(deleted)],
            cells in prop::collection::btree_map(any_key(), any_cell(), 0..6),
        ) {
            let mut deletions = Deletions::new(deletion_time.timestamp);
            let cells = cells.iter().map(|((column, element), cell)| {
                (CellKey { column: ColumnId(*column), element: element.as_deref() }, cell.as_view())
            });
            let cells: Vec<_> = cells.filter(|(key, cell)| !deletions.covers(*key, cell.timestamp)).collect();
            let Some(bytes) = encode(deletion_time, &cells) else {
                prop_assert!(deletion_time == DeletionTime::NONE && cells.is_empty());
                return Ok(());
            };
            let fragment = RowFragment::decode(&bytes).unwrap();
            prop_assert_eq!(fragment.deletion_time, deletion_time);
            prop_assert_eq!(fragment.cells().collect::<Result<Vec<_>, _>>().unwrap(), cells);
        }

        /// Decoding arbitrary bytes either fails or returns no more cells than there are bytes. The bytes start with
        /// flags and a timestamp, so that the decoder often reaches the cells.
        #[test]
        fn arbitrary_bytes_are_decoded_or_rejected(flags in 0u8..17, newest: i64, bytes: Vec<u8>) {
            let bytes = [&[flags][..], &newest.to_le_bytes(), &bytes].concat();
            if let Ok(fragment) = RowFragment::decode(&bytes) {
                let cells = fragment.cells().take_while(Result::is_ok).count();
                prop_assert!(cells <= bytes.len());
            }
        }
    }
}
