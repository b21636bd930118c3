//! Building blocks for replicated state machines ([`api::StateMachine`]).
//!
//! - [`GroupClient`] proposes entries, waits for the current state, and notifies the leader.
//! - [`run_blocking`] and [`read_blocking`] load from the disk what a request needs.
//! - [`Deadlines`] decides on the leader when leases, sessions or members expire.
//! - [`Overlay`] reads the durable state together with the changes that the store has not written yet.
//! - [`jump_ahead()`] moves counters ahead of those of the old cluster, after a restore or a fork.
//! - `testing` runs a state machine without a node.

#![warn(missing_docs)]

mod blocking_reads;
mod deadlines;
mod group_client;
mod jump_ahead;
mod overlay;
pub mod testing;

pub use blocking_reads::{read_blocking, run_blocking};
pub use deadlines::{Deadlines, LastRenewal};
pub use group_client::GroupClient;
pub use jump_ahead::{counter_after_jump, jump_ahead};
pub use overlay::{Merge, Overlay};
