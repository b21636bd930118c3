//! Carries the messages between nodes that run in the same process, without sockets and certificates.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use core_types::NodeId;
use node::Node;
use runtime::task::JoinHandle;
use tokio::sync::mpsc::{self, Receiver, Sender, error::TrySendError};
use transport::{IncomingMessage, MessageClass, SendError, Transport};

/// Maximum number of messages that wait for one node. The senders limit the bytes that they have in flight.
const QUEUE_MESSAGES: usize = 16 << 10;

/// A message with its sender.
type Envelope = (NodeId, MessageClass, Bytes);

/// One queue for each node. A sender cannot call the receiver itself, because it may hold locks that the answer needs.
pub(super) struct LocalNetwork {
    senders: BTreeMap<NodeId, Sender<Envelope>>,
    receivers: BTreeMap<NodeId, Receiver<Envelope>>,
}

/// Sends the messages of one node.
struct LocalTransport {
    from: NodeId,
    senders: BTreeMap<NodeId, Sender<Envelope>>,
}

impl LocalNetwork {
    pub(super) fn new(nodes: impl Iterator<Item = NodeId>) -> LocalNetwork {
        let queue_of = |node| {
            let (sender, receiver) = mpsc::channel(QUEUE_MESSAGES);
            ((node, sender), (node, receiver))
        };
        let (senders, receivers) = nodes.map(queue_of).unzip();
        LocalNetwork { senders, receivers }
    }

    pub(super) fn transport_of(&self, from: NodeId) -> Arc<dyn Transport> {
        Arc::new(LocalTransport { from, senders: self.senders.clone() })
    }

    /// Connects the nodes, and returns the tasks that deliver their messages.
    pub(super) fn connect(self, nodes: &BTreeMap<NodeId, Arc<Node>>) -> Vec<JoinHandle<()>> {
        let deliver = |((own, node), mut receiver): ((&NodeId, &Arc<Node>), Receiver<Envelope>)| {
            let handler = node.message_handler();
            for (id, other) in nodes.iter().filter(|(id, _)| *id != own) {
                handler.on_connected(*id, other.incarnation());
            }
            runtime::task::spawn(async move {
                while let Some((from, class, bytes)) = receiver.recv().await {
                    handler.on_message(from, class, IncomingMessage::new(bytes));
                }
            })
        };
        nodes.iter().zip(self.receivers.into_values()).map(deliver).collect()
    }
}

impl Transport for LocalTransport {
    fn send(&self, to: NodeId, class: MessageClass, message: Bytes) -> Result<(), SendError> {
        let sender = self.senders.get(&to).ok_or(SendError::UnknownPeer)?;
        sender.try_send((self.from, class, message)).map_err(|error| match error {
            TrySendError::Full(_) => SendError::QueueFull,
            TrySendError::Closed(_) => SendError::Disconnected,
        })
    }
}
