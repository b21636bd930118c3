//! QUERY: plans and executes a statement that the client sends as text.

use std::sync::Arc;

use super::{Handle, Operation, trace_parameters};
use crate::{
    connection::Connection,
    handler::HandshakeStage,
    wire::{
        frame::Frame,
        opcode,
        request::{self, Parameters, Query},
        response::{ErrorResponse, ResponseHeader},
    },
};

pub(super) const ROW: Operation = Operation {
    opcode: opcode::QUERY,
    name: "QUERY",
    stage: Some(HandshakeStage::Ready),
    handle: Handle::Statement(handle),
};

fn handle(
    connection: &Arc<Connection>,
    head: &mut ResponseHeader,
    frame: Frame,
) -> Result<(), ErrorResponse> {
    let (frame_bytes, wants_trace) = (frame.body.len(), frame.wants_trace());
    let Query { text, parameters: Parameters { mut request, keyspace, .. } } = request::query(frame)?;
    request.caller = connection
        .caller(head, wants_trace, "Execute CQL3 query", || trace_parameters(&request, Some(text.as_str())));
    let keyspace = connection.keyspace_for(keyspace)?;
    let server = connection.server();
    let prepared = server
        .plan_cache
        .prepare(&server.executor, keyspace.as_ref(), text.as_str(), request.caller.trace.as_ref())
        .map_err(|error| connection.error_response(error))?;
    connection.execute(*head, frame_bytes, &prepared, request)
}
