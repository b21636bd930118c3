//! Stores the partitions of topics, and implements [`api::Logs`].
//!
//! ```text
//! append -> Raft group of the partition -> WAL, one sync for all partitions -> applied: offsets, bytes in memory
//!                                                                                  | when memory is full
//! read   <- memory, or one read for each run of a file  <-  batch file, with the batches of all partitions
//! ```
//!
//! - [`LogsHandle`] takes the requests of protocols, on any thread.
//! - [`Partitions`] owns the Raft replicas, and decides when files are written and deleted. The event loop runs it.
//! - `partition_log` is one replica's copy of a partition, with the `partition_state` that all replicas share.
//!   `producers` recognizes repeated batches, and `transactions` tracks the open and the aborted transactions.
//! - `compaction_state` says how far the replicas may compact, and `compaction_pass` removes the records.
//! - `message` defines what nodes tell each other apart from Raft: leaders, and batches for followers that are behind.
//! - `batch_file` defines the files, and `file_writer` writes them. `reader` reads whole runs, or their `run_sections`.
//! - `first_run` erases the records before the start of a partition.
//! - `wal_stream` defines the records in the WAL, and [`RecoveredLogs`] reads everything at the start.
//!
//! ADRs 31 to 34 in `docs/adr` have the reasons.

mod batch_arena;
mod batch_file;
mod compaction_pass;
mod compaction_state;
mod context;
mod entry;
mod file_writer;
mod first_run;
mod handle;
mod message;
mod partition_log;
mod partition_state;
mod partitions;
mod producers;
mod reader;
mod recovery;
mod run;
mod run_sections;
mod transactions;
mod verify;
mod wal_stream;

pub use batch_file::{FOLDER, path as batch_file_name};
pub use context::{LogsContext, LogsEvent, LogsHost, LogsSettings, ReplicaFault};
pub use handle::LogsHandle;
pub use partitions::{NodeRole, Partitions};
pub use recovery::RecoveredLogs;
pub use verify::{BatchFileFault, BatchFileVerifier};
