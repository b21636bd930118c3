//! PREPARE: plans a statement and returns an id, with which EXECUTE can execute the statement.

use std::sync::Arc;

use super::{Handle, Operation};
use crate::{
    connection::Connection,
    handler::HandshakeStage,
    wire::{
        frame::Frame,
        opcode,
        request::{self, Prepare},
        response::{self, ErrorResponse, ResponseHeader},
    },
};

pub(super) const ROW: Operation = Operation {
    opcode: opcode::PREPARE,
    name: "PREPARE",
    stage: Some(HandshakeStage::Ready),
    handle: Handle::Statement(handle),
};

fn handle(
    connection: &Arc<Connection>,
    head: &mut ResponseHeader,
    frame: Frame,
) -> Result<(), ErrorResponse> {
    let wants_trace = frame.wants_trace();
    let Prepare { text, keyspace } = request::prepare(frame)?;
    connection.require_login()?;
    let text = text.as_str();
    let parameters = || vec![("query", text.to_owned())];
    let trace = connection.begin_trace(head, wants_trace, "Preparing CQL3 query", parameters);
    let keyspace = connection.keyspace_for(keyspace)?;
    let server = connection.server();
    let prepared = server.executor.prepare(keyspace.as_deref(), text, trace.as_ref());
    let prepared = prepared.map_err(|error| connection.error_response(error))?;
    let (id, metadata_id) = server.statements.put(keyspace, text, prepared.clone());
    let result = prepared.result().map(AsRef::as_ref);
    connection.end_trace(*head);
    connection
        .respond(*head, |out| response::prepared(out, *head, &id, &metadata_id, prepared.markers(), result));
    Ok(())
}
