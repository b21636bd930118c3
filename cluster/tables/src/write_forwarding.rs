//! Forwards a client's write to an owner of the rows, which coordinates it.

use std::{sync::Arc, time::Duration, vec};

use api::{Completion, on_completion};
use bytes::Bytes;
use core_types::{Error, ErrorKind, MemoryReservation, NodeId};
use quorum::Unavailable;
use rpc::ServiceId;

use crate::{context::TablesContext, write_messages::SenderSchema, write_round::WRITE_LIMIT};

/// Time for which this node waits for the owners. It is longer than the owner's own limit, because the owner knows how
/// many replicas have confirmed the write.
const FORWARDING_LIMIT: Duration = WRITE_LIMIT.saturating_add(Duration::from_millis(500));

/// A client's write that an owner of the rows coordinates.
struct ForwardedWrite {
    context: Arc<TablesContext>,
    request: Bytes,
    /// Owners that were not asked yet, nearest first.
    owners: vec::IntoIter<NodeId>,
    /// Number of owners that must confirm the write.
    required: u32,
    deadline: Duration,
    completion: Completion<()>,
    _reservation: MemoryReservation,
}

/// Sends a request to the first of `owners`. If it is certain that an owner has done nothing, the next one gets the
/// request. `required` is the number of owners that must confirm the write.
///
/// Owners that serve no clients are asked last: they may be about to stop, and the outcome would then be unknown.
pub(crate) fn forward(
    context: &Arc<TablesContext>,
    request: Bytes,
    mut owners: Vec<NodeId>,
    required: u32,
    (completion, reservation): (Completion<()>, MemoryReservation),
) {
    let cluster = context.published.cluster();
    owners.sort_by_key(|owner| !cluster.live_nodes.get(owner).is_some_and(|live| live.serves_clients));
    let forwarded = ForwardedWrite {
        context: context.clone(),
        request,
        owners: owners.into_iter(),
        required,
        deadline: context.clock.time_since_boot().saturating_add(FORWARDING_LIMIT),
        completion,
        _reservation: reservation,
    };
    forwarded.ask_next(Unavailable { required, alive: 0 }.into());
}

impl ForwardedWrite {
    /// Sends the request to the next owner. If none is left, the client gets `cause`, the error of the previous one.
    fn ask_next(mut self, cause: Error) {
        let time_left = self.context.clock.time_until(self.deadline);
        let owner = self.owners.next().filter(|_| !time_left.is_zero());
        let Some(owner) = owner else { return self.end(Err(cause)) };
        let (context, request) = (self.context.clone(), self.request.clone());
        let answered = on_completion(move |answer: Result<Bytes, Error>| match answer {
            Err(cause) if had_no_effect(&cause) => self.ask_next(cause),
            answer => self.end(answer.map(drop)),
        });
        context.rpc.call(owner, ServiceId::Writes, request, time_left, answered);
    }

    /// Answers the client. If the table was truncated, the protocol repeats the write with the new id. So this node
    /// must first have a later schema than the request, like the owner.
    fn end(self, answer: Result<(), Error>) {
        let ForwardedWrite { context, request, required, completion, .. } = self;
        let answer = answer.map_err(|cause| with_required(cause, required));
        if !matches!(&answer, Err(cause) if cause.kind == ErrorKind::NotFound) {
            return completion.complete(answer);
        }
        let epoch = SenderSchema::decode_epoch(&request).unwrap_or(0);
        context.after_schema(epoch + 1, WRITE_LIMIT, Box::new(move |_| completion.complete(answer)));
    }
}

/// Returns whether the owner that has answered with this error has neither written anything nor sent it to others.
fn had_no_effect(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::Busy | ErrorKind::Unavailable { .. })
}

/// Corrects the numbers in the error of a call, which counts only the node that was called.
fn with_required(error: Error, required: u32) -> Error {
    let kind = match error.kind {
        ErrorKind::Unavailable { alive: 0, .. } => ErrorKind::Unavailable { required, alive: 0 },
        ErrorKind::Uncertain { received: 0, .. } => ErrorKind::Uncertain { received: 0, required },
        kind => kind,
    };
    Error { kind, ..error }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_the_numbers_of_the_write_and_not_of_the_call() {
        let corrected = |kind| with_required(Error::new(kind, "?"), 3).kind;
        let lost = ErrorKind::Uncertain { received: 0, required: 1 };
        assert_eq!(corrected(lost), ErrorKind::Uncertain { received: 0, required: 3 });
        let disconnected = ErrorKind::Unavailable { required: 1, alive: 0 };
        assert_eq!(corrected(disconnected), ErrorKind::Unavailable { required: 3, alive: 0 });
        for of_owner in [ErrorKind::Uncertain { received: 1, required: 2 }, ErrorKind::Busy] {
            assert_eq!(corrected(of_owner), of_owner);
        }
    }
}
