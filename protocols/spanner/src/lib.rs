//! Implements the API of Google Cloud Spanner. The crate `sql` has the data, and executes the statements.
//!
//! - `front` accepts calls, `rest` translates those in JSON, and `methods` lists them. `service` holds what they share.
//! - `admin` has instances, databases and their long-running operations. `sessions` has sessions, which are only names.
//! - `queries` runs statements, reads, partitions and the queries of change streams. `transactions` begins transactions,
//!   `open_transactions` holds them, and `commits` ends them. `sql_sessions` and `session_pool` provide sessions of the engine.
//! - `expiry` deletes old rows in the background.
//! - `messages` and `wire` decode requests, `values` and `mutations` their large parts. `results` encodes rows.
//! - `tokens` has the ids of transactions and the resume tokens, and `failure` the codes of errors.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod admin;
mod caller;
mod commits;
mod dispatch;
mod expiry;
mod failure;
mod front;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod known_sessions;
mod messages;
mod methods;
mod mutations;
mod names;
mod open_transactions;
mod queries;
mod rest;
mod results;
mod server;
mod service;
mod session_pool;
mod sessions;
mod sql_sessions;
#[cfg(test)]
mod tests;
mod tokens;
mod transactions;
mod values;
mod wire;

pub use server::PROTOCOL;

/// The protocol's name in metrics, log lines and the addresses of nodes.
const NAME: &str = "spanner";
