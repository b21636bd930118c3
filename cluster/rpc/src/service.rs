//! Defines the interface of the code that handles requests: [`Service`] and [`Responder`].

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::{Error, NodeId};
use runtime::Clock;
use transport::{IncomingMessage, SendError};

use crate::{IncarnationKey, message::Content, message_sender::MessageSender};

/// Identifies a service on every node. The numbers are part of the messages, so they must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServiceId {
    /// Writes of rows.
    Writes = 1,
    /// Reads of rows.
    Reads = 2,
    /// Promises, acceptances and commits of conditional writes.
    Paxos = 3,
    /// Requests that are answered as soon as a node has a schema.
    Catalog = 4,
    /// Comparison of replicas.
    Repair = 5,
    /// Requests that a client protocol makes to the same protocol on another node.
    Protocol = 6,
    /// Steps of a restore point.
    RestorePoints = 7,
    /// Reports about the state of a node.
    Census = 8,
    /// Steps that skip an entry of a halted Raft group.
    SkipEntry = 9,
    /// Writes and reads of the chunks of objects.
    Chunks = 10,
    /// Requests for the leader of a state machine's Raft group.
    LeaderCalls = 11,
}

impl ServiceId {
    pub(crate) fn of(code: u8) -> Option<ServiceId> {
        let all = [
            ServiceId::Writes,
            ServiceId::Reads,
            ServiceId::Paxos,
            ServiceId::Catalog,
            ServiceId::Repair,
            ServiceId::Protocol,
            ServiceId::RestorePoints,
            ServiceId::Census,
            ServiceId::SkipEntry,
            ServiceId::Chunks,
            ServiceId::LeaderCalls,
        ];
        all.into_iter().find(|service| *service as u8 == code)
    }
}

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
