//! Repairs the replicas of tables automatically, and moves rows to other nodes.
//!
//! A write is sent to all owners of its rows, and hints bring the rows later to an owner that has missed them. But
//! hints are only kept in memory, and only up to a limit. Therefore the owners of each range of tokens also compare
//! their rows, in a *repair session*:
//!
//! 1. The live owner with the smallest id runs the session. It asks all owners to take part. Each of them answers when
//!    everything that it has accepted before can be read.
//! 2. The owners compute digests of what they store, including deletions.
//! 3. Where the digests differ, the node that runs the session reads the rows from all owners, merges them, and sends
//!    each owner what it lacks.
//! 4. All owners learn the result. If an owner was absent, the others are equal nevertheless, but the session is
//!    incomplete. It is repeated when the absent owner has returned.
//!
//! After a complete session, the owners may purge deletions that are old enough: see `purge_floors` in the crate `tables`.
//!
//! Each range has a session at least once per [`RepairSettings::interval`]. A
//! session follows sooner if hints may be missing: after the start or the death of a node, and if there were too many
//! hints. It also follows sooner if a table has many deletions that can be purged only after a session.
//!
//! While the owners of a range change, sessions of another kind bring its rows to the new owners.
//!
//! Entries of indexes are not compared, because each owner derives them from its rows. Neither are the states of Paxos
//! acceptors, which differ between nodes.
//!
//! - [`Repairer`] runs the sessions, also those that copy rows to new owners. It also replaces damaged rows.
//! - [`ring_driver`] changes the nodes that store a keyspace, one step at a time. [`range_removal`] then removes the rows
//!   from their former owners.
//! - [`handover`] saves the recent writes of a node that was removed from the cluster.

pub mod handover;
mod range_digest;
pub mod range_removal;
mod repairer;
pub mod ring_driver;
mod settings;
mod table_range;

pub use repairer::{Repairer, RowRepairError, TableCheck, TableRepairStatus};
pub use settings::RepairSettings;
