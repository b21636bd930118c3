//! Building blocks for replicated state machines ([`api::StateMachine`]).
//!
//! - [`Deadlines`] decides on the leader when leases, sessions or members expire.
//! - [`Overlay`] reads the durable state together with the changes that the store has not written yet.
//! - `testing` runs a state machine without a node (feature `testing`).

#![warn(missing_docs)]

mod deadlines;
mod overlay;
#[cfg(feature = "testing")]
pub mod testing;

pub use deadlines::{Deadlines, LastRenewal};
pub use overlay::{Merge, Overlay};
