//! Passes requests to the handler on the node that leads a Raft group: see [`api::StateMachines::call_leader`].
//!
//! ```text
//! request = id of the group u64 | request for the handler
//! ```

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::{CallHandler, Completion, RangeStore, ReplicaSet, on_completion};
use bytes::Bytes;
use core_types::{Error, ErrorKind, GroupId, NodeId};
use rpc::{Responder, Service, ServiceId};
use runtime::sync::{Mutex, RwLock};
use transport::IncomingMessage;

use crate::context::NodeContext;

/// Time after which a call without an answer has an unknown outcome.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Makes and receives the calls of this node.
pub(crate) struct LeaderCalls {
    context: Arc<NodeContext>,
    handlers: RwLock<BTreeMap<GroupId, CallHandler>>,
    /// For each range, the number of times that a call has not found the leader. It selects the replica for the next call.
    misses: Mutex<BTreeMap<GroupId, usize>>,
}

impl LeaderCalls {
    pub(crate) fn new(context: Arc<NodeContext>) -> LeaderCalls {
        LeaderCalls { context, handlers: RwLock::default(), misses: Mutex::default() }
    }

    pub(crate) fn add(&self, group: GroupId, handler: CallHandler) {
        self.handlers.write().insert(group, handler);
    }

    fn known_leader(&self, group: GroupId) -> Option<NodeId> {
        self.context.group(group).ok()?.raft_status().leader
    }

    pub(crate) fn call(self: &Arc<Self>, group: GroupId, request: Bytes, completion: Completion<Bytes>) {
        if let Some(leader) = self.known_leader(group) {
            return self.call_node(leader, group, request, completion);
        }
        let cluster = self.context.published.cluster();
        let nodes = cluster.range(group).into_iter().flat_map(ReplicaSet::nodes);
        let live = Vec::from_iter(nodes.filter(|node| cluster.is_live(*node)));
        if live.is_empty() {
            return completion.complete(Err(no_leader(ErrorKind::Busy, group)));
        }
        let own = self.clone();
        let misses = self.misses.lock().get(&group).copied().unwrap_or(0);
        let count_miss = on_completion(move |answer: Result<Bytes, Error>| {
            if answer.as_ref().is_err_and(|cause| cause.kind != ErrorKind::Busy) {
                own.misses.lock().insert(group, misses + 1);
            }
            completion.complete(answer);
        });
        self.call_node(live[misses % live.len()], group, request, count_miss);
    }

    fn call_node(&self, to: NodeId, group: GroupId, request: Bytes, completion: Completion<Bytes>) {
        if to == self.context.published.local {
            return self.call_here(group, request, completion);
        }
        let request = [&group.0.to_le_bytes(), &request[..]].concat().into();
        self.context.rpc.call(to, ServiceId::LeaderCalls, request, TIMEOUT, completion);
    }

    fn call_here(&self, group: GroupId, request: Bytes, completion: Completion<Bytes>) {
        match self.handler(group) {
            Ok(handler) => handler(request, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn handler(&self, group: GroupId) -> Result<CallHandler, Error> {
        let published = &self.context.published;
        if let Some(number) = ReplicaSet::range_number(group) {
            if published.cluster().range(group).is_some_and(|range| range.moves.is_lost) {
                return Err(Error::corrupt(format!(
                    "the range {number} has lost most of its replicas, and with them perhaps data: restore a backup, or run `{}`",
                    RangeStore::of(group).accept_loss_command()
                )));
            }
            if self.known_leader(group) != Some(published.local) {
                return Err(no_leader(ErrorKind::Moved, group));
            }
        }
        self.handlers.read().get(&group).cloned().ok_or_else(|| Error::busy("the leader takes no calls yet"))
    }
}

fn no_leader(kind: ErrorKind, group: GroupId) -> Error {
    match ReplicaSet::range_number(group) {
        Some(number) => {
            Error::new(kind, format!("the range {number} has no leader that this node can reach"))
        }
        None => Error::new(kind, "the group has no leader"),
    }
}

impl Service for LeaderCalls {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let Some((group, request)) = request.split_first_chunk() else {
            return responder.respond(Err(Error::invalid("the call names no group")));
        };
        // The copy frees the window of the sender, whose answers the handler may need.
        let group = GroupId(u64::from_le_bytes(*group));
        let request = Bytes::copy_from_slice(request);
        self.call_here(group, request, on_completion(move |answer| responder.respond(answer)));
    }
}
