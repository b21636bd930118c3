//! Defines the interface of the code that handles requests: [`Service`] and [`Responder`].

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::{Error, NodeId};
use runtime::Clock;
use transport::{IncomingMessage, SendError};

use crate::{IncarnationKey, message::Content, message_sender::MessageSender};

/// Handles the requests that other nodes send to one service of this node.
pub trait Service: Send + Sync {
    /// Handles a request from the node `from`. The answer may be given later, and on any thread. This method runs on
    /// threads that serve all connections, so it must not block.
    ///
    /// `request` contains only what the caller has passed to [`Rpc::call`](crate::Rpc::call). Until it is dropped, it
    /// occupies a part of the sender's flow-control window. A service that itself waits for answers of other nodes
    /// should drop it first, because these answers may need the same window.
    fn handle(&self, from: NodeId, request: IncomingMessage, responder: Responder);
}

/// Answers one request. If it is dropped without an answer, the caller gets an uncertain outcome.
pub struct Responder {
    pub(crate) sender: Arc<MessageSender>,
    pub(crate) clock: Clock,
    /// The node that waits for the answer.
    pub(crate) node: NodeId,
    pub(crate) caller: IncarnationKey,
    pub(crate) number: u64,
    pub(crate) deadline: Duration,
    pub(crate) is_answered: bool,
}

impl Responder {
    /// Answers the request. An answer that the transport does not accept, because it is too long or too many others
    /// wait, becomes an uncertain outcome.
    pub fn respond(mut self, answer: Result<Bytes, Error>) {
        self.is_answered = true;
        self.send(answer);
    }

    /// Returns how long the caller will still wait for the answer.
    pub fn time_left(&self) -> Duration {
        self.clock.time_until(self.deadline)
    }

    fn send(&self, answer: Result<Bytes, Error>) {
        let (content, body) = match answer {
            Ok(body) => (Content::Answer, body),
            Err(error) => (Content::Failure(error), Bytes::new()),
        };
        let send = |content, body: &[u8]| {
            self.sender.send(self.node, self.caller.1, self.number, self.deadline, content, body)
        };
        if let Err(error @ (SendError::QueueFull | SendError::MessageTooLarge)) = send(content, &body) {
            // A short message may still be accepted. Otherwise, the caller waits until its time limit.
            let error = Error::uncertain(format!("the answer could not be sent: {error}"));
            let _ = send(Content::Failure(error), &[]);
        }
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        if !self.is_answered {
            self.send(Err(Error::uncertain("the other node stopped before the outcome was known")));
        }
    }
}
