//! Replicated tables: implements [`api::Tables`] with the write-ahead log and the LSM trees of one node, and with calls
//! to the other nodes that store the rows.
//!
//! If the same nodes store all changes of a write, the write is one record of each node's log, even if it is a batch of
//! many mutations. So either all of them survive a crash or none, and readers see them together. The record also
//! contains the entries of secondary indexes, which each node creates itself.
//!
//! Each module uses only the modules that follow it in this list:
//!
//! - `coordinator` checks the requests of clients, and coordinates writes and logged batches.
//! - `paxos` executes conditional writes and serial reads. `read` reads rows, if necessary from other nodes. `counters`
//!   adds to counters. `index_build` creates the entries for rows that are older than an index.
//! - `write_round` waits for the owners of a write, and `write_forwarding` passes a write to an owner. `hint_delivery`
//!   sends rows that an owner has missed. `replica_writes` stores and sends rows that some owner has accepted.
//! - `required_replicas` says which owners must answer. `schema_agreement` makes sure that all nodes have a schema before
//!   requests depend on it. `catalog_observer` follows the changes of the schema.
//! - `context` is the state that all threads share, and limits memory. It contains the `table_info` of each table,
//!   `hints`, `purge_floors`, `timestamps` and the `write_throttle`.
//! - `host` says what tables need from their node.

pub mod background_task;
pub mod batch_log_ages;
pub mod batch_log_record;
mod catalog_observer;
mod context;
mod coordinator;
mod counters;
pub mod hint_delivery;
pub mod hints;
mod host;
mod index_build;
mod index_entries;
mod log_record;
pub mod paxos;
mod paxos_event;
mod preparations;
mod purge_floors;
pub mod raw_pages;
mod read;
pub mod replica_writes;
mod required_replicas;
pub mod schema_agreement;
mod schema_waiters;
mod settings;
pub mod table_info;
pub mod testing;
mod timestamps;
mod write_forwarding;
mod write_messages;
pub mod write_parts;
mod write_round;
mod write_throttle;

pub use context::{RecoveredTables, TablesContext};
pub use coordinator::TablesHandle;
pub use host::{TablesEvent, TablesHost};
pub use index_build::IndexBuilder;
pub use paxos::PaxosDriver;
pub use paxos_event::PartitionId;
pub use settings::TablesSettings;
pub use write_round::COUNTER_LIMIT as LONGEST_WRITE_LIMIT;
