//! Implements the client protocol of etcd v3: gRPC and JSON on one port.
//!
//! The keys are a replicated state machine in a Raft group of its own.

mod bbolt;
mod browser;
mod call_counters;
mod calls;
mod deciding_keys;
mod entry;
mod errors;
mod exported_metrics;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod gateway;
mod http_endpoints;
mod key_store;
mod lease_deadlines;
mod lease_expiry;
mod messages;
mod operations;
mod proposal_counters;
mod restore;
pub mod script;
mod server;
mod service;
mod settings;
mod state_machine;
#[cfg(any(test, feature = "fuzzing"))]
#[cfg_attr(not(test), allow(dead_code, unused_imports, reason = "the fuzzers need only a part of it"))]
mod testing;
mod watch_hub;

pub use entry::RestoreStep;
pub use restore::{MAX_SNAPSHOT_PART_BYTES, SnapshotFile, empty_snapshot, restore};
pub use server::PROTOCOL;
pub use settings::{InjectedEtcdBug, Settings};

/// The protocol's name in metrics, log lines, and the addresses of nodes.
pub(crate) const NAME: &str = "etcd";

/// Raft group of the keys and leases.
pub const GROUP: core_types::GroupId = core_types::GroupId(2);
