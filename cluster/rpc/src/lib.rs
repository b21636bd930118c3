//! Sends requests to other nodes and delivers their answers.
//!
//! [`Rpc`] sends requests as messages of the class [`Rows`](transport::MessageClass::Rows) by default. They do not pass the event
//! loop of the Raft groups: the thread that receives a request passes it to a [`Service`], and the thread that receives
//! an answer completes the call.
//!
//! **At most once.** A request is handled at most once, even if the network repeats or delays messages, or if either
//! node restarts. A service that adds to a counter needs no further precaution. Three rules ensure this:
//!
//! - This crate never repeats a request. The caller decides whether to make another call.
//! - Each message contains the incarnation of its sender, and that of the receiver for which it is meant
//!   ([`IncarnationKey`]). A node rejects requests that were meant for its previous process.
//! - The calls from one incarnation of a node to another node are numbered. The receiver remembers the latest numbers,
//!   and ignores a number that it has seen before or that is too old.
//!
//! **Outcome.** A call that fails with [`Unavailable`](core_types::ErrorKind::Unavailable),
//! [`Busy`](core_types::ErrorKind::Busy) or [`Invalid`](core_types::ErrorKind::Invalid) was not handled, unless the
//! service itself has answered with this error. If the connection breaks, the time limit passes or a node restarts, the
//! outcome is [`Uncertain`](core_types::ErrorKind::Uncertain).
//!
//! **Restored disks.** The failure detector of the Raft groups recognises nodes whose disk was set back to an older
//! state. It publishes the current incarnation of every valid node in the [`PeerTable`]. A node accepts requests and
//! answers only from these.

mod message;
mod message_sender;
mod outgoing_calls;
mod peer_table;
mod received_calls;
mod rpc;
mod service;
mod service_id;
#[cfg(test)]
mod tests;
mod timers;

pub use message::explain;
pub use peer_table::{IncarnationKey, PeerEntry, PeerTable};
pub use rpc::Rpc;
pub use service::{Responder, Service};
pub use service_id::ServiceId;
