//! The client protocol of Apache ZooKeeper 3.4 and later, on a replicated tree of znodes.
//!
//! The crate has two halves, which share the state in `server_state`:
//!
//! - the state machine, to which the store applies the entries of the replicated log (`state_machine`,
//!   `replicated_state`, `znode_tree`)
//! - the client connections (`handler`, `client_connection`)
//!
//! A write request becomes an entry of the log (`transaction`), and applying the entry produces the finished response.
//! A read request is executed on the local state of this node. `watches` and `session_tracker` contain data that is not
//! replicated.
//!
//! `docs/zookeeper/compatibility.md` lists the supported operations and the differences from ZooKeeper.

mod access;
mod acl;
mod auth;
mod browser;
mod client_connection;
mod ephemeral_type;
mod errors;
mod four_letter_words;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod handler;
mod lost_permissions;
mod ops;
mod path;
mod quota;
mod replicated_state;
mod request_stats;
mod revocation;
pub mod script;
mod serve;
mod server_state;
mod session_heartbeats;
mod session_tracker;
mod settings;
mod shared_state;
mod state_machine;
mod transaction;
mod watches;
mod wire;
mod znode_expiry;
mod znode_tree;

pub use serve::PROTOCOL;
pub use settings::{InjectedSessionBug, Settings};

#[cfg(any(test, feature = "fuzzing"))]
#[cfg_attr(not(test), allow(dead_code, reason = "the fuzzers need a part of what the tests work with"))]
mod testing;

/// The protocol's name in metrics and log lines.
pub(crate) const NAME: &str = "zookeeper";
