//! Implements the client protocol of Apache Kafka, on [`api::Logs`].
//!
//! - `connection` splits the bytes of a client into requests, and answers them in order.
//! - `ops` lists the APIs with their versions, and executes them. `messages` defines their fields.
//! - `request_work` limits the memory of a request, and moves a large one to compute threads.
//! - `batch_check` and `records` look into record batches.
//! - `groups` coordinates consumer groups and transactions, and stores them in a Raft group.
//! - `markers` tells partitions of the transactions.
//! - `shares` remembers which member of a share group has which record.

#[macro_use]
mod wire;

mod acl;
mod added_partitions;
mod batch_check;
mod browser;
mod client;
mod codec_threads;
mod connection;
mod cut_off;
mod deliverable;
mod dynamic_configs;
mod epoch_end;
mod errors;
mod fetch_session;
mod first_batches;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod groups;
mod listed_nodes;
mod markers;
mod messages;
mod offsets_topic;
mod ops;
mod producer_memory;
mod quotas;
mod request_work;
mod retention;
mod sasl;
mod server;
mod service;
mod settings;
mod shares;
pub mod simulator_access;
mod target;
#[cfg(test)]
mod tests;
mod time_slice;
mod topic_metrics;
mod topic_settings;

pub use server::PROTOCOL;
pub use settings::InjectedKafkaBug;

/// The protocol's name in metrics, log lines, resources, and the addresses of nodes.
const NAME: &str = api::LOGS_LISTENER;

/// The Raft group that stores consumer groups and transactions.
const RAFT_GROUP: core_types::GroupId = core_types::GroupId(3);
