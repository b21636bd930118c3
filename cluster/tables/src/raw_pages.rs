//! Defines the pages in which repair sessions read the rows of a table.

use bytes::Bytes;
use core_types::{PagePosition, Selection, TableId, Token};
use lsm::ReadSpec;

/// Size of a page, in bytes. A single row may be longer.
pub(crate) const PAGE_BYTES: usize = 256 << 10;
/// Maximum number of rows that are scanned for a page, including deleted rows. At up to 1 µs per row, a page occupies a
/// thread for at most 2 ms, apart from the time that it waits for the disk.
const PAGE_SCAN_ROWS: u64 = 2_000;

/// Returns the request for a page with everything that is stored in a range of tokens, including deletions. The page
/// begins after the position `after`.
pub fn page_spec(table: TableId, (first, last): (Token, Token), after: Option<PagePosition>) -> ReadSpec {
    ReadSpec {
        selection: Selection::Tokens { first, last },
        after,
        limit_bytes: PAGE_BYTES,
        scan_rows: PAGE_SCAN_ROWS,
        // At the time 0 no cell has expired, so the size of the page includes the values of all cells.
        ..ReadSpec::partition(table, Bytes::new(), 0)
    }
}

/// Lowers the limits of another node's request to those of a page.
pub fn limited(spec: ReadSpec) -> ReadSpec {
    ReadSpec {
        limit_bytes: spec.limit_bytes.min(PAGE_BYTES),
        scan_rows: spec.scan_rows.min(PAGE_SCAN_ROWS),
        ..spec
    }
}
