//! Defines the handshake of two nodes. Each node sends a [`Hello`], and asks its [`PeerAuthorizer`] whether to accept
//! the hello of the other node.
//!
//! A connection is established when both sides have accepted. The transport itself does not interpret a hello. The
//! authorizer checks cluster, host and version, and the message handler receives the incarnation.

use std::net::SocketAddr;

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, NodeId};

use crate::OneShotResponder;

/// Describes a node to its peer at the beginning of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// Id of the cluster that the node belongs to.
    pub cluster: u128,
    /// Id of the node in the cluster.
    pub node: NodeId,
    /// Id of the host, stored in the node's data directory.
    pub host_uuid: u128,
    /// Number of times that the node has started. The frames of the Raft groups contain more data, which also reveals a
    /// disk that was restored to an older state.
    pub incarnation: u64,
    /// Lowest cluster version that the node supports.
    pub version_min: u32,
    /// Highest cluster version that the node supports.
    pub version_max: u32,
}

impl Hello {
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::new();
        out.u128(self.cluster);
        out.u64(self.node.0);
        out.u128(self.host_uuid);
        out.u64(self.incarnation);
        out.u32(self.version_min);
        out.u32(self.version_max);
        out.into_vec()
    }

    /// Decodes a hello. Additional bytes are ignored, because a later version may have more fields.
    ///
    /// # Errors
    /// Fails if there are too few bytes.
    pub fn decode(bytes: &[u8]) -> Result<Hello, DecodeError> {
        let mut reader = Decoder::new(bytes);
        Ok(Hello {
            cluster: reader.u128("hello")?,
            node: NodeId(reader.u64("hello")?),
            host_uuid: reader.u128("hello")?,
            incarnation: reader.u64("hello")?,
            version_min: reader.u32("hello")?,
            version_max: reader.u32("hello")?,
        })
    }
}

/// Error: a connection was rejected. Contains the reason as text, which the other side receives too.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HandshakeRejection(pub String);

/// Decides which nodes may connect, and answers one-shot requests. The owner of a transport implements this trait.
pub trait PeerAuthorizer: Send + Sync {
    /// Returns the hello that this node sends.
    fn hello(&self) -> Hello;

    /// Decides whether to accept a connection with the node that sent `theirs`. Called on both sides of every
    /// connection.
    ///
    /// # Errors
    /// Returns the reason for a rejection.
    fn authorize(&self, theirs: &Hello) -> Result<(), HandshakeRejection>;

    /// Called when a handshake has failed with a caller at `address` that expected a member of its cluster here. The
    /// caller is not authenticated, so it may not be a node at all.
    fn on_foreign_member(&self, _address: SocketAddr) {}

    /// Handles a one-shot request ([`crate::request()`]) from a client that has presented a valid certificate, but is
    /// not a node of the cluster yet. Must not block: the response may be sent later. If the responder is dropped, the
    /// request is rejected.
    fn on_request(&self, request: Bytes, responder: OneShotResponder) {
        drop((request, responder));
    }

    /// Handles a one-shot request ([`crate::request_anonymously`]) from a client without a certificate, so anyone may
    /// have sent the request. Otherwise like [`PeerAuthorizer::on_request`].
    fn on_anonymous_request(&self, request: Bytes, responder: OneShotResponder) {
        drop((request, responder));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_hello_round_trips_and_additional_bytes_are_ignored() {
        let hello = Hello {
            cluster: 1 << 100,
            node: NodeId(7),
            host_uuid: 9,
            incarnation: 3,
            version_min: 1,
            version_max: 2,
        };
        let mut bytes = hello.encode();
        for len in 0..bytes.len() {
            assert!(Hello::decode(&bytes[..len]).is_err());
        }
        assert_eq!(Hello::decode(&bytes).unwrap(), hello);
        bytes.extend_from_slice(b"of a later version");
        assert_eq!(Hello::decode(&bytes).unwrap(), hello);
    }
}
