//! Lets a caller keep keys of a transaction in files, so that they need not fit into memory.

use std::sync::Arc;

use bytes::Bytes;
use core_types::{Error, ScanDirection};

use crate::error::KvError;

/// Yields keys with their values.
pub type KeyIterator<'a> = Box<dyn Iterator<Item = Result<(Bytes, Bytes), Error>> + 'a>;

/// Holds an immutable set of distinct keys with their values.
pub trait SortedKeys: Send + Sync {
    /// Returns the keys with `from <= key < to`. May wait for the disk.
    fn scan(&self, direction: ScanDirection, from: &[u8], to: &[u8]) -> KeyIterator<'_>;

    /// Returns an upper bound for the size of all keys and values, in bytes.
    fn bytes(&self) -> usize;
}

/// Writes one file for [`KvTransaction::spill`](crate::KvTransaction::spill).
pub trait SpillWriter {
    /// Keys that share a prefix of this length belong together, as the rows of a table do. The transaction remembers
    /// the bounds of each such group, so that reads of other keys need no file.
    const GROUP_BYTES: usize;

    /// The error of a write.
    type Error: From<KvError>;

    /// Adds a key that is higher than all earlier ones.
    fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), Self::Error>;

    /// Completes the file.
    fn into_keys(self) -> Result<Arc<dyn SortedKeys>, Self::Error>;
}
