//! BATCH: executes several writes together. Each of them is prepared or sent as text.

use std::sync::Arc;

use super::{Handle, Operation, execute::unprepared, trace_parameters};
use crate::{
    connection::Connection,
    handler::HandshakeStage,
    wire::{
        frame::Frame,
        opcode,
        request::{self, Batch, StatementSource},
        response::{ErrorResponse, ResponseHeader},
    },
};

pub(super) const ROW: Operation = Operation {
    opcode: opcode::BATCH,
    name: "BATCH",
    stage: Some(HandshakeStage::Ready),
    handle: Handle::Statement(handle),
};

fn handle(
    connection: &Arc<Connection>,
    head: &mut ResponseHeader,
    frame: Frame,
) -> Result<(), ErrorResponse> {
    let (frame_bytes, wants_trace) = (frame.body.len(), frame.wants_trace());
    let Batch { kind, statements: batched, mut request, keyspace } = request::batch(frame)?;
    request.caller = connection
        .caller(head, wants_trace, "Execute batch of CQL3 queries", || trace_parameters(&request, None));
    let keyspace = connection.keyspace_for(keyspace)?;
    let server = connection.server();
    let mut statements = Vec::with_capacity(batched.len());
    for statement in batched {
        let prepared = match statement.source {
            StatementSource::Text(text) => server
                .plan_cache
                .prepare(&server.executor, keyspace.as_ref(), text.as_str(), request.caller.trace.as_ref())
                .map_err(|error| connection.error_response(error))?,
            StatementSource::Id(id) => {
                let found = server.statements.get(&id).map(|(prepared, _)| prepared);
                let usable = found.filter(|prepared| server.executor.is_usable(prepared));
                usable.ok_or_else(|| unprepared(id))?
            }
        };
        statements.push((prepared, statement.values));
    }
    connection.execute_batch(*head, frame_bytes, kind, statements, request)
}
