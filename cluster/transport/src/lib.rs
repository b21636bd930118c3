//! Carries messages between the nodes of a cluster.
//!
//! A node sends with the trait [`Transport`] and receives with the trait [`MessageHandler`]. Neither trait mentions
//! sockets or threads, so a simulator can implement them too.
//!
//! A transport gives few guarantees. Messages of one [`MessageClass`] arrive in the order in which they were sent, each
//! at most once. Any message may be lost while a connection is broken or being replaced. The sender is not notified, so
//! the protocol that uses the transport must detect the loss and repeat the message.
//!
//! [`TcpTransport`] implements the traits over TCP and TLS (ADR 9). Each node sends over connections that it opened
//! itself, three to each other node. It receives over connections that the other nodes opened. A connection begins with
//! a [`Hello`] from each side, which the [`PeerAuthorizer`] of the other side accepts or rejects. If the link
//! between two nodes fails, a third node relays their connections (ADR 80).

mod context;
mod counters;
mod flow_control;
mod frame;
mod framed_tls;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod handshake;
mod inbound;
mod inbound_registry;
mod keepalive;
mod message;
mod message_class;
mod one_shot;
mod outbound;
mod peer_sender;
mod reassembly;
mod relay;
mod send_queue;
mod settings;
mod tcp_transport;

pub use handshake::{HandshakeRejection, Hello, PeerAuthorizer};
pub use message::{IncomingMessage, MessageHandler, NoPeers, SendError, Transport};
pub use message_class::MessageClass;
pub use one_shot::{OneShotResponder, RequestError, request, request_anonymously};
pub use settings::{ClassLimits, Settings};
pub use tcp_transport::TcpTransport;

#[cfg(test)]
mod tests;
