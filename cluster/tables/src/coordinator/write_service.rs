//! Handles the writes that other nodes send.

use std::sync::Arc;

use api::{Completion, on_completion};
use bytes::Bytes;
use core_types::{Error, Mutation, NodeId, is_injected};
use multi_raft::settings::InjectedBug;
use rpc::{Responder, Service};
use transport::IncomingMessage;

use super::{TablesHandle, write::WriteOrigin};
use crate::{
    log_record::check_keys,
    replica_writes::append_record,
    write_messages::{SenderSchema, WriteMessage, decode},
};

/// Handles the writes that other nodes send.
pub(crate) struct WriteService {
    pub(crate) tables: Arc<TablesHandle>,
}

impl Service for WriteService {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let epoch = match SenderSchema::decode_epoch(&request) {
            Ok(epoch) => epoch,
            Err(error) => return responder.respond(Err(error.into())),
        };
        // If the schema is late, the sender must learn in time that nothing was written.
        let limit = responder.time_left() / 2;
        // Not an `Arc`, because the tables contain the log. The log must not keep itself alive through a waiting
        // request.
        let tables = Arc::downgrade(&self.tables);
        let begin = move |known: Result<(), Error>| {
            let Some(tables) = tables.upgrade() else { return };
            match known {
                // The request occupies the sender's flow-control window until the write is in the queue of the log.
                Ok(()) => tables.begin_request(&request, answer_with(responder)),
                Err(cause) => responder.respond(Err(cause)),
            }
        };
        self.tables.context.after_schema(epoch, limit, Box::new(begin));
    }
}

/// Returns a completion that answers another node.
fn answer_with(responder: Responder) -> Completion<()> {
    on_completion(move |answer: Result<(), Error>| responder.respond(answer.map(|()| Bytes::new())))
}

impl TablesHandle {
    /// Begins the write that another node requests. This node must have the sender's schema or a later one.
    fn begin_request(&self, request: &IncomingMessage, completion: Completion<()>) {
        let (schema, message) = match decode(request) {
            Ok(decoded) => decoded,
            Err(error) => return completion.complete(Err(error.into())),
        };
        // This node chooses the owners for a forwarded write itself, so the sender's rings do not matter.
        let origin = WriteOrigin::Forwarded { accepted_at: schema.accepted_at };
        match message {
            WriteMessage::Store { mutations, record } => {
                self.store(mutations, request.bytes().slice_ref(record), &schema, completion);
            }
            WriteMessage::Write { level, mutations } => {
                self.write_to_owners(mutations, level, origin, completion);
            }
            WriteMessage::Add { region, request } => {
                self.add_at_owner(request, region, origin, completion);
            }
        }
    }

    /// Stores mutations that another owner has accepted. `record` contains the encoded mutations.
    fn store(
        &self,
        mutations: Vec<Mutation>,
        record: Bytes,
        schema: &SenderSchema,
        completion: Completion<()>,
    ) {
        let checked = mutations.iter().try_for_each(check_keys);
        let reservation = match checked.and_then(|()| self.context.admit_mutations(&mutations)) {
            Ok(reservation) => reservation,
            Err(cause) => return completion.complete(Err(cause)),
        };
        if is_injected!(self.context.settings.injected_bug, InjectedBug::RowsAckedEarly) {
            completion.complete(Ok(()));
            return append_record(&self.context, &self.log, mutations, record, schema, |_| ());
        }
        let context = self.context.clone();
        let done = move |applied: Result<(), Error>| match applied {
            Ok(()) => context.answer_write(completion, reservation),
            Err(cause) => completion.complete(Err(cause)),
        };
        append_record(&self.context, &self.log, mutations, record, schema, done);
    }
}
