//! Runs a state machine without a node, for its unit tests.
#![allow(clippy::unwrap_used)]

mod memory_state;
mod test_group;

pub use memory_state::{MemoryState, UnreadableState};
pub use test_group::TestGroup;
