//! The catalog: a replicated state machine that contains the nodes, keyspaces, tables and settings of the cluster. The
//! catalog has a Raft group of its own.
//!
//! - `state`, `table_alteration`, `indexes`, `roles`, `topics`, `volumes`, `ranges`, `nodes_and_groups` and `announced_nodes` contain the
//!   data and the rules for changing it.
//! - `state_machine` applies each `command`, and `durable_state` stores the result. `record` encodes both.
//!   `outdated_plan` finds out whether a schema change was planned for an outdated schema.
//! - `placement` and [`reconcile`] decide which commands the cluster needs next. [`join`] decides which nodes may
//!   join.
//! - `topology` rates how well replicas are spread over regions and zones.
//! - `token_placement` chooses the tokens of a node, and `ring_placement` the nodes that store a keyspace.
//!   [`ring_change`] moves a keyspace to other nodes, one step at a time.
//! - [`replica_placement`] chooses the nodes of partitions, volumes and ranges, and [`replica_moves`] records their moves.
//! - [`replica_sets`] lists all data with its replicas, and [`removal_guard`] refuses removals that would lose some.
//! - `cluster_settings` lists the cluster-wide settings. [`backup`] writes and reads backups.
//!
//! A node runs a [`CatalogStateMachine`], changes it through a [`CommandProposer`], and reads the [`PublishedCatalog`].
//! This crate does no I/O, and reads no clock.

mod announced_nodes;
pub mod backup;
mod cluster_settings;
mod command;
mod current;
mod durable_state;
mod identity;
mod indexes;
pub mod join;
mod lost_ranges;
pub mod move_timer;
mod nodes_and_groups;
mod outdated_plan;
mod placement;
mod proposer;
mod published;
mod ranges;
pub mod reconcile;
pub mod record;
pub mod removal_guard;
pub mod replica_moves;
pub mod replica_placement;
pub mod replica_sets;
mod restoration;
pub mod ring_change;
mod ring_placement;
pub mod ring_status;
mod roles;
mod schema_hash;
mod shrinking;
mod state;
mod state_machine;
mod table_alteration;
pub mod testing;
mod token_placement;
mod topics;
mod topology;
mod volumes;

pub use cluster_settings::{
    CLUSTER_SETTINGS, ClusterSetting, HOME_REGION, SWEEPS, check as check_setting, home_region, move_percent,
    replace_after,
};
pub use command::{CatalogCommand, Growth, decode_result};
pub use current::CurrentCatalog;
pub use identity::{FIRST_NODE, NodeIdentity};
pub use proposer::CommandProposer;
pub use published::PublishedCatalog;
pub use state_machine::{CatalogObserver, CatalogStateMachine, PARTITION_BYTES};

/// Name of the catalog's Raft group.
pub const GROUP_NAME: &str = "catalog";
