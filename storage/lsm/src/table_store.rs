//! Stores tables in LSM trees.
//!
//! ```text
//! store                                 TableStore: one tree for each table
//! mutation, row_key, row_fragment       convert a mutation into puts and range deletions
//! row_scan                              scans one ReadView for each page
//! live_rows, raw_read                   build the answer: live rows for clients, all stored data for replicas
//! row_merge                             merges the fragments of a row
//! range_copy                            copies the stored rows of a range of tokens to another store
//! size_estimate                         estimates how many partitions a table has
//! ```
//!
//! Each row is stored under one key. Each write of the row adds a *row fragment*, which contains the written cells by
//! column, and the written elements of collections and counters. Reads merge the fragments of a row, and compactions
//! replace several fragments by the merged fragment. Cells do not have separate keys. So one search finds a row with
//! all its columns, and the cells of a fragment can share the key, the timestamp and the time to live.

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod live_rows;
mod lost_tokens;
mod mutation;
mod range_copy;
mod raw_read;
mod row_fragment;
mod row_key;
mod row_merge;
mod row_scan;
mod size_estimate;
mod store;

pub use store::TableStore;
