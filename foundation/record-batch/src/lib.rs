//! Reads and writes record batches, the units in which partitions store their records. The format is that of Kafka,
//! version 2.
//!
//! - [`RecordBatchHeader`] reads and writes the header of a batch.
//! - [`records`] reads, writes and filters the records in a batch.
//! - [`compression`] has the codecs.
//! - [`rules`] says which batches a topic accepts, and how it stores them.

pub mod compression;
mod header;
pub mod records;
pub mod rules;

pub use header::RecordBatchHeader;
