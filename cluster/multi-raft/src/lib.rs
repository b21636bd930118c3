//! Replicates state machines with many Raft groups per node, over one shared write-ahead log (WAL).
//!
//! A [`replica::RaftReplica`] is one member of one Raft group, together with the state machine that the group
//! replicates. Replicas perform no I/O. The event loop of the crate `node` passes messages, proposals and clock ticks
//! to the replicas. A [`replica::driver::RaftDriver`] passes their records to the WAL, and their messages to the node.
//!
//! - [`replica`]: consensus, proposals, linearizable reads, leases, membership changes.
//! - [`snapshot`]: transfers the state of a state machine to another replica, in chunks.
//! - [`catch_up_pool`]: limits the memory that leaders use for the entries of followers that lag behind.
//! - [`state_store`]: the durable state of a state machine, in an LSM tree of its own.
//! - [`raft_storage`]: keeps recent log entries in memory for the `raft` crate.
//! - [`wal_records`]: the streams of the WAL, and the encoding of WAL records.
//! - [`failure_detector`]: tracks which other nodes are alive, and the latest incarnation of each node.
//! - [`read_pool`]: threads for reads that must wait for the disk.
//! - [`settings`]: limits of Raft groups, and the bugs that tests can inject.

pub mod catch_up_pool;
pub mod failure_detector;
pub mod raft_storage;
pub mod read_pool;
pub mod replica;
pub mod settings;
pub mod snapshot;
pub mod state_store;
pub mod wal_records;

use std::time::Duration;

/// Interval between two clock ticks of a replica. Election timeouts and heartbeats are counted in ticks.
pub const TICK: Duration = Duration::from_millis(50);
