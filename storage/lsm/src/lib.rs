//! Storage engine: LSM trees, and tables stored in them. `docs/engine.md` describes the design.
//!
//! ```text
//! tree                 sorted keys in memory and in files; knows nothing about rows
//! table_store          tables in LSM trees: converts rows to keys, and scans to pages
//! memory_table_store   tables in memory, to merge the answers of replicas
//! replica_merge        merges the answers of replicas, and finds out what stale replicas lack
//! read_spec            read requests: the rows and columns to return, and the limits of a page
//! page_limiter         decides where a page of rows ends
//! wire_codec           encodes read requests and raw answers for messages between nodes
//! ```

#![warn(missing_docs)]

#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod memory_table_store;
mod page_limiter;
mod read_spec;
mod replica_merge;
mod table_store;
#[cfg(test)]
mod tests;
pub mod tree;
mod wire_codec;

pub use memory_table_store::MemoryTableStore;
pub use read_spec::{RawPage, ReadSpec};
pub use replica_merge::{MergedAnswer, merge_answers, merge_pages};
pub use table_store::TableStore;
