//! Implements version 3.0 of PostgreSQL's client protocol. The crate `sql` executes the statements.
//!
//! - `connection` runs one task for each client, which receives messages from `input` and answers through `output`.
//! - `frontend` decodes the messages of clients, and `backend` encodes those of the server.
//! - `ops` executes the messages: the startup, simple queries, extended queries and COPY.
//! - `copy_format` reads and writes the three formats of COPY.
//! - `checker` serves `holdfast check sql`, and `browser` the console.

mod backend;
mod browser;
mod cancellation;
mod checker;
mod client;
mod connection;
mod copy_format;
mod cut_off;
mod failure;
mod frontend;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod input;
mod ops;
mod output;
mod portal;
mod reservation;
mod server;
mod service;
mod settings;
mod values;
mod wire;

pub use checker::SqlChecker;
pub use server::PROTOCOL;

/// The protocol's name in metrics, log lines, resources, and the addresses of nodes.
const NAME: &str = "postgresql";
