//! Tests clients of Cassandra, on one node and on several.

mod drivers;
mod filtering;
mod node_restarts;
mod python;
pub(crate) mod replicated_tables;
mod ring_changes;
pub(crate) mod rust;
mod schema_changes;
