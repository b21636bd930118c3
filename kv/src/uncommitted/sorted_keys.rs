//! Lets a caller supply the keys of a new prefix from a file, so that they need not fit into memory.

use bytes::Bytes;
use core_types::{Error, ScanDirection};

/// Yields keys with their values.
pub type KeyIterator<'a> = Box<dyn Iterator<Item = Result<(Bytes, Bytes), Error>> + 'a>;

/// Holds different keys with their values, which never change. All of them have passed [`check_sizes`](crate::check_sizes).
pub trait SortedKeys: Send + Sync {
    /// Returns the keys with `from <= key < to`. May wait for the disk.
    fn scan(&self, direction: ScanDirection, from: &[u8], to: &[u8]) -> KeyIterator<'_>;
}
