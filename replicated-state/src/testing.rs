//! Runs a state machine without a node, and replaces the other parts of the store, for unit tests.
#![allow(clippy::unwrap_used)]

mod memory_state;
mod no_logs;
mod no_tables;
mod role_catalog;
mod test_group;

pub use memory_state::{MemoryState, UnreadableState};
pub use no_logs::NoLogs;
pub use no_tables::NoTables;
pub use role_catalog::RoleCatalog;
pub use test_group::TestGroup;
