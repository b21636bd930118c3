//! Passes the steps of transactions to the leaders on other nodes, because their coordinator may be on any node.
//!
//! A message may be lost or repeated. The coordinator repeats a step after an error, and a repeated step has no effect.

use std::collections::BTreeMap;

use api::{Completion, on_completion};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};

use super::Partitions;
use crate::{
    context::{Event, PendingEntry},
    message::PartitionMessage,
};

/// Number of ticks after which a request without an answer fails: one second.
const ANSWER_TICKS: u64 = 20;

/// The requests of this node that have no answer yet.
#[derive(Default)]
pub(super) struct Forwarded {
    last_request: u64,
    /// For each request, the tick at which it was sent.
    pending: BTreeMap<u64, (u64, Completion<Bytes>)>,
}

impl Partitions {
    pub(super) fn forward(&mut self, leader: NodeId, pending: PendingEntry) {
        if leader == self.local() {
            return self.propose(pending);
        }
        let PendingEntry { group, epoch, entry, completion } = pending;
        // An answer to an earlier process of this node must not match.
        let request = (self.forwarded.last_request + 1).max(self.incarnation << 40);
        self.forwarded.last_request = request;
        self.forwarded.pending.insert(request, (self.ticks, completion));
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
            let answer = PartitionMessage::Proposed { request, is_applied: result.is_ok() };
            context.post(Event::Send(from, group, answer.encode()));
        });
        self.propose(PendingEntry { group, epoch, entry, completion });
    }

    pub(super) fn on_proposed(&mut self, request: u64, is_applied: bool) {
        if let Some((_, completion)) = self.forwarded.pending.remove(&request) {
            let failure = || Error::uncertain("the leader of the partition has not applied the entry");
            completion.complete(is_applied.then(Bytes::new).ok_or_else(failure));
        }
    }

    pub(super) fn tick_forwarded(&mut self) {
        while let Some((&request, (sent, _))) = self.forwarded.pending.first_key_value()
            && sent + ANSWER_TICKS <= self.ticks
        {
            self.on_proposed(request, false);
        }
    }
}
