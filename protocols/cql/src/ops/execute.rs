//! EXECUTE: executes a prepared statement.

use std::sync::Arc;

use api::Completion;
use bytes::Bytes;
use core_types::hex_digits;

use super::{Handle, Operation, trace_parameters};
use crate::{
    connection::{Connection, KnownColumns},
    handler::HandshakeStage,
    messages::{BoundValues, MarkerMetadata},
    wire::{
        frame::Frame,
        opcode,
        request::{self, Execute, Parameters},
        response::{ErrorCode, ErrorResponse, ResponseHeader},
    },
};

pub(super) const ROW: Operation = Operation {
    opcode: opcode::EXECUTE,
    name: "EXECUTE",
    stage: Some(HandshakeStage::Ready),
    handle: Handle::Statement(handle),
};

fn handle(
    connection: &Arc<Connection>,
    head: &mut ResponseHeader,
    frame: Frame,
) -> Result<(), ErrorResponse> {
    let (frame_bytes, wants_trace) = (frame.body.len(), frame.wants_trace());
    let Execute { id, metadata_id, parameters } = request::execute(frame)?;
    let Parameters { mut request, skip_metadata, .. } = parameters;
    let server = connection.server();
    // If the columns or types have changed since the client prepared the statement, the client must prepare it again.
    let found = server.statements.get(&id);
    let ready =
        found.and_then(|(prepared, current_id)| Some((server.executor.ready(prepared).ok()?, current_id)));
    let Some((ready, current_id)) = ready else { return Err(unprepared(id)) };
    request.caller = connection.caller(head, wants_trace, "Execute CQL3 prepared query", || {
        trace_parameters(&request, server.statements.text(&id).as_deref())
    });
    check_values(&request.values, ready.prepared.markers())?;
    let known_columns = match metadata_id {
        // PREPARE did not return the columns, for example because they depend on the outcome.
        _ if ready.prepared.result().is_none() => KnownColumns::None,
        Some(metadata_id) if *metadata_id != current_id => KnownColumns::Outdated,
        _ if skip_metadata => KnownColumns::Current,
        _ => KnownColumns::None,
    };
    let request_tag = connection.admit(*head, frame_bytes, known_columns, ready.prepared.is_read())?;
    let completion = Completion::new(connection.clone(), request_tag.tag());
    server.executor.execute_ready(ready, request, completion);
    Ok(())
}

/// Checks that the client has sent a value for each bind marker.
fn check_values(values: &BoundValues, markers: &MarkerMetadata) -> Result<(), ErrorResponse> {
    let markers = &markers.markers;
    let bound = match values {
        BoundValues::Positional(values) => values.len(),
        BoundValues::Named(values) => {
            markers.iter().filter(|marker| values.contains_key(&*marker.name)).count()
        }
    };
    if bound == markers.len() {
        return Ok(());
    }
    let message = format!("there were {} markers(?) in CQL but {bound} bound variables", markers.len());
    Err(ErrorResponse::new(ErrorCode::Invalid, message))
}

/// Returns the error for an unknown statement id. Drivers then prepare the statement again, without reporting an error
/// to the application.
pub(super) fn unprepared(id: Bytes) -> ErrorResponse {
    let mut message = "Prepared query with ID ".to_owned();
    message.extend(hex_digits(&id));
    message.push_str(
        " not found (either the query was not prepared on this host (maybe the host has been restarted?)",
    );
    message
        .push_str(" or you have prepared too many queries and it has been evicted from the internal cache)");
    ErrorResponse::new(ErrorCode::Unprepared { id }, message)
}
