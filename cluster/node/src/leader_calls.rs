//! Passes requests to the handler on the node that leads a Raft group: see [`api::StateMachines::call_leader`].
//!
//! ```text
//! request = id of the group u64 | request for the handler
//! ```

use std::{collections::BTreeMap, time::Duration};

use api::{CallHandler, Completion, on_completion};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use rpc::{Responder, Rpc, Service, ServiceId};
use runtime::sync::RwLock;
use transport::IncomingMessage;

/// Time after which a call without an answer has an unknown outcome.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The handlers of this node.
#[derive(Default)]
pub(crate) struct LeaderCalls(RwLock<BTreeMap<GroupId, CallHandler>>);

impl LeaderCalls {
    pub(crate) fn add(&self, group: GroupId, handler: CallHandler) {
        self.0.write().insert(group, handler);
    }

    pub(crate) fn call_here(&self, group: GroupId, request: Bytes, completion: Completion<Bytes>) {
        let handler = self.0.read().get(&group).cloned();
        match handler {
            Some(handler) => handler(request, completion),
            None => completion.complete(Err(Error::busy("the leader takes no calls yet"))),
        }
    }
}

pub(crate) fn call_node(
    rpc: &Rpc,
    to: NodeId,
    group: GroupId,
    request: &[u8],
    completion: Completion<Bytes>,
) {
    rpc.call(
        to,
        ServiceId::LeaderCalls,
        [&group.0.to_le_bytes(), request].concat().into(),
        TIMEOUT,
        completion,
    );
}

impl Service for LeaderCalls {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let Some((group, request)) = request.split_first_chunk() else {
            return responder.respond(Err(Error::invalid("the call names no group")));
        };
        // The copy frees the window of the sender, whose answers the handler may need.
        let (group, request) = (GroupId(u64::from_le_bytes(*group)), Bytes::copy_from_slice(request));
        self.call_here(group, request, on_completion(move |answer| responder.respond(answer)));
    }
}
