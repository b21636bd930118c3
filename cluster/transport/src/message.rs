//! Defines the interface of a transport: the trait [`Transport`] to send and the trait [`MessageHandler`] to receive.

use std::{fmt, ops::Deref};

use bytes::{Buf, Bytes};
use core_types::NodeId;

use crate::{MessageClass, flow_control::WindowReservation};

/// Error: a message was not sent. The transport drops the message; the protocol that uses the transport must repeat it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendError {
    /// The transport has no address for this node.
    UnknownPeer,
    /// There is currently no connection to the node.
    Disconnected,
    /// There is no connection to the node yet. But the node is up: it has connected to this one, so this node will
    /// connect to it soon.
    Connecting,
    /// The send queue for the node is full, because the node receives or processes messages too slowly.
    QueueFull,
    /// The message exceeds the maximum size.
    MessageTooLarge,
}

impl fmt::Display for SendError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            SendError::UnknownPeer => "the address of the node is not known",
            SendError::Disconnected => "there is no connection to the node",
            SendError::Connecting => "there is no connection to the node yet",
            SendError::QueueFull => "the send queue for the node is full",
            SendError::MessageTooLarge => "the message exceeds the maximum size",
        })
    }
}

impl std::error::Error for SendError {}

/// Sends messages to other nodes.
pub trait Transport: Send + Sync {
    /// Queues `message` for the node `to`. Never blocks. An accepted message may still be lost, without notice.
    ///
    /// # Errors
    /// The reason why the message was not accepted.
    fn send(&self, to: NodeId, class: MessageClass, message: Bytes) -> Result<(), SendError>;

    /// Returns the node that relays a connection to `node`, if the direct link has failed.
    fn relay_to(&self, _node: NodeId) -> Option<NodeId> {
        None
    }
}

/// Transport and message handler of a node without peers.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoPeers;

impl Transport for NoPeers {
    fn send(&self, _to: NodeId, _class: MessageClass, _message: Bytes) -> Result<(), SendError> {
        Err(SendError::UnknownPeer)
    }
}

/// Receives messages and connection events. The transport calls these methods from its tasks, so they must not block.
pub trait MessageHandler: Send + Sync {
    fn on_message(&self, from: NodeId, class: MessageClass, message: IncomingMessage);

    /// Called when messages can be sent to `node`. `incarnation` is the number of times that this node has started (see
    /// [`crate::Hello`]). Earlier messages that were not answered yet may be lost.
    fn on_connected(&self, node: NodeId, incarnation: u64);

    /// Called when the connection to `node` is lost. Messages can be sent again after the next call of
    /// [`on_connected`](MessageHandler::on_connected).
    fn on_disconnected(&self, node: NodeId);

    /// Called when a connection for [`MessageClass::Rows`] to `node` or from it is lost. The node may still be connected
    /// for the other classes.
    fn on_rows_disconnected(&self, node: NodeId) {
        let _ = node;
    }
}

/// Ignores all events, because a node without peers receives nothing.
impl MessageHandler for NoPeers {
    fn on_message(&self, _from: NodeId, _class: MessageClass, _message: IncomingMessage) {}

    fn on_connected(&self, _node: NodeId, _incarnation: u64) {}

    fn on_disconnected(&self, _node: NodeId) {}
}

/// A received message. Until this value is dropped, the message occupies a part of the sender's flow-control window.
#[derive(Debug)]
pub struct IncomingMessage {
    bytes: Bytes,
    _reservation: Option<WindowReservation>,
}

impl IncomingMessage {
    /// Creates a message that occupies no flow-control window, for simulators and tests.
    pub fn new(bytes: Bytes) -> IncomingMessage {
        IncomingMessage { bytes, _reservation: None }
    }

    /// Creates a message that holds a reservation in the flow-control window.
    pub(crate) fn with_reservation(bytes: Bytes, window_reservation: WindowReservation) -> IncomingMessage {
        IncomingMessage { bytes, _reservation: Some(window_reservation) }
    }

    /// Returns the bytes of the message. A clone of them keeps the memory, but does not occupy the flow-control window
    /// after the message is dropped. Small messages that arrived together share their memory. To keep one of them for
    /// long, copy its bytes.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Removes the first `count` bytes, such as a header that the receiver has decoded.
    ///
    /// # Panics
    /// If the message has fewer bytes.
    pub fn advance(&mut self, count: usize) {
        self.bytes.advance(count);
    }
}

impl Deref for IncomingMessage {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sending_without_peers_fails() {
        assert_eq!(NoPeers.send(NodeId(2), MessageClass::Control, Bytes::new()), Err(SendError::UnknownPeer));
    }
}
