//! Sends the messages of calls.

use std::{collections::VecDeque, mem, sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::NodeId;
use runtime::{HybridClock, sync::Mutex};
use transport::{MessageClass, SendError, Transport};

use crate::{
    IncarnationKey,
    message::{Content, Message},
};

/// Maximum size of the messages that wait for a connection, in bytes. A single message may be longer.
const DELAYED_BYTES_MAX: usize = 4 << 20;

/// Sends messages of this incarnation of the node.
pub(crate) struct MessageSender {
    transport: Arc<dyn Transport>,
    class: MessageClass,
    pub(crate) incarnation: IncarnationKey,
    pub(crate) hybrid_clock: Arc<HybridClock>,
    delayed: Mutex<DelayedMessages>,
}

/// Messages that wait until there is a connection to their receivers.
///
/// A node sends its requests and its answers over connections that it opened itself. After a node has started, it may
/// therefore receive a request before it can answer. The other nodes may know that it is up before they have connected
/// to it.
#[derive(Default)]
struct DelayedMessages {
    messages: VecDeque<DelayedMessage>,
    bytes: usize,
}

/// An encoded message. After the time `deadline`, nobody waits for it or for its answer any more.
struct DelayedMessage {
    to: NodeId,
    deadline: Duration,
    message: Bytes,
}

impl MessageSender {
    pub(crate) fn new(
        transport: Arc<dyn Transport>,
        incarnation: IncarnationKey,
        hybrid_clock: Arc<HybridClock>,
    ) -> MessageSender {
        MessageSender {
            transport,
            class: MessageClass::Rows,
            incarnation,
            hybrid_clock,
            delayed: Mutex::default(),
        }
    }

    /// Returns a sender of the same node for another class of messages.
    pub(crate) fn for_class(&self, class: MessageClass) -> MessageSender {
        MessageSender {
            class,
            ..MessageSender::new(self.transport.clone(), self.incarnation, self.hybrid_clock.clone())
        }
    }

    /// Sends a message about the call number `call`. `receiver` is the nonce of the incarnation for which the message
    /// is meant.
    ///
    /// If there is no connection to the node yet, an answer waits for it until the time `deadline`. A request waits only
    /// if the node is up, because the caller can ask another one.
    pub(crate) fn send(
        &self,
        to: NodeId,
        receiver: u64,
        call: u64,
        deadline: Duration,
        content: Content,
        body: &[u8],
    ) -> Result<(), SendError> {
        let is_request = matches!(content, Content::Request { .. });
        let message = self.encode(receiver, call, content, body);
        match self.transport.send(to, self.class, message.clone()) {
            Err(SendError::Disconnected) if is_request => Err(SendError::Disconnected),
            Err(SendError::Connecting | SendError::Disconnected) => {
                self.delay(DelayedMessage { to, deadline, message });
                Ok(())
            }
            sent => sent,
        }
    }

    fn encode(&self, receiver: u64, call: u64, content: Content, body: &[u8]) -> Bytes {
        let (sender, time) = (self.incarnation, self.hybrid_clock.now());
        Message { sender, receiver, call, time, content }.encode(body)
    }

    /// Keeps a message for [`MessageSender::send_delayed`]. If too many others wait, the message is dropped, and the
    /// caller waits until its time limit.
    fn delay(&self, message: DelayedMessage) {
        let mut delayed = self.delayed.lock();
        let bytes = delayed.bytes + message.message.len();
        if delayed.messages.is_empty() || bytes <= DELAYED_BYTES_MAX {
            delayed.bytes = bytes;
            delayed.messages.push_back(message);
        }
    }

    /// Sends the messages that wait for a connection, as far as there is one at the time `now`.
    pub(crate) fn send_delayed(&self, now: Duration) {
        let mut delayed = self.delayed.lock();
        let waiting = mem::take(&mut *delayed).messages;
        drop(delayed);
        for delayed in waiting.into_iter().filter(|delayed| delayed.deadline > now) {
            let sent = self.transport.send(delayed.to, self.class, delayed.message.clone());
            if let Err(SendError::Connecting | SendError::Disconnected) = sent {
                self.delay(delayed);
            }
        }
    }
}
