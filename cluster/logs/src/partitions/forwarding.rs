//! Passes the steps of transactions and the batches of the outbox to the leaders, because their senders may be on any node.
//!
//! A message may be lost or repeated. The sender repeats an entry after an error, and a repeated entry has no effect.

use std::collections::BTreeMap;

use api::{Completion, on_completion};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};

use super::Partitions;
use crate::{
    context::{Event, PendingEntry},
    entry::{DELIVERY_HEADER_BYTES, is_append},
    message::PartitionMessage,
};

/// Number of ticks after which a step without an answer fails: one second.
const STEP_TICKS: u64 = 20;
/// Number of ticks after which a batch without an answer fails: three seconds. It waits behind the batches of producers.
const BATCH_TICKS: u64 = 60;

/// The requests of this node that have no answer yet.
#[derive(Default)]
pub(super) struct Forwarded {
    last_request: u64,
    pending: BTreeMap<u64, Request>,
}

struct Request {
    leader: NodeId,
    /// The tick at which the request fails.
    deadline: u64,
    completion: Completion<Bytes>,
}

impl Forwarded {
    fn fail_if(&mut self, fails: impl Fn(&Request) -> bool) {
        for (_, request) in self.pending.extract_if(.., |_, request| fails(request)) {
            request.completion.complete(Err(not_applied()));
        }
    }
}

fn not_applied() -> Error {
    Error::uncertain("the leader of the partition has not applied the entry")
}

impl Partitions {
    pub(super) fn forward(&mut self, leader: NodeId, pending: PendingEntry) {
        if leader == self.local() {
            return self.accept_forwarded(pending);
        }
        let PendingEntry { group, epoch, entry, completion } = pending;
        // An answer to an earlier process of this node must not match.
        let request = (self.forwarded.last_request + 1).max(self.incarnation << 40);
        self.forwarded.last_request = request;
        let deadline = self.ticks + if is_append(&entry) { BATCH_TICKS } else { STEP_TICKS };
        self.forwarded.pending.insert(request, Request { leader, deadline, completion });
        self.messages.push((leader, group, PartitionMessage::Propose { request, epoch, entry }.encode()));
    }

    /// Proposes an entry for the node `from`, and sends it the result.
    pub(super) fn propose_for(
        &mut self,
        (from, request): (NodeId, u64),
        group: GroupId,
        epoch: i32,
        entry: Bytes,
    ) {
        let context = self.context.clone();
        let completion = on_completion(move |result: Result<Bytes, Error>| {
            let answer = PartitionMessage::Proposed { request, result: result.ok() };
            context.post(Event::Send(from, group, answer.encode()));
        });
        self.accept_forwarded(PendingEntry { group, epoch, entry, completion });
    }

    /// Lets a batch wait for memory and disk like those of producers. A step ends or opens a transaction, and never waits.
    fn accept_forwarded(&mut self, pending: PendingEntry) {
        if !is_append(&pending.entry) {
            self.propose(pending);
        } else if pending.entry.len() > self.context.settings.max_batch_bytes() + DELIVERY_HEADER_BYTES {
            // The sender allows larger WAL records than this node.
            pending.completion.complete(Err(Error::invalid("the batch does not fit into a WAL record")));
        } else {
            self.queue_append(pending);
        }
    }

    pub(super) fn on_proposed(&mut self, request: u64, result: Option<Bytes>) {
        if let Some(Request { completion, .. }) = self.forwarded.pending.remove(&request) {
            completion.complete(result.ok_or_else(not_applied));
        }
    }

    /// Called when `node` may have missed messages.
    pub(super) fn fail_forwarded_to(&mut self, node: NodeId) {
        self.forwarded.fail_if(|request| request.leader == node);
    }

    pub(super) fn tick_forwarded(&mut self) {
        self.forwarded.fail_if(|request| request.deadline <= self.ticks);
    }
}
