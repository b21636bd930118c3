//! REGISTER: subscribes the client to events.

use std::collections::BTreeSet;

use super::{Handle, Operation};
use crate::{
    handler::{CqlConnectionHandler, HandshakeStage},
    messages::EventType,
    wire::{
        frame::Frame,
        opcode, request,
        response::{self, ErrorResponse, ResponseHeader},
    },
};

pub(super) const ROW: Operation = Operation {
    opcode: opcode::REGISTER,
    name: "REGISTER",
    stage: Some(HandshakeStage::Ready),
    handle: Handle::Connection(handle),
};

fn handle(
    handler: &mut CqlConnectionHandler,
    head: &mut ResponseHeader,
    frame: Frame,
) -> Result<(), ErrorResponse> {
    let event_type = |name: &String| {
        let invalid = || ErrorResponse::protocol(format!("Invalid value '{name}' for Type"));
        EventType::from_name(name).ok_or_else(invalid)
    };
    let event_types: BTreeSet<EventType> =
        request::register(frame)?.iter().map(event_type).collect::<Result<_, _>>()?;
    handler.connection().require_login()?;
    // Send the response before subscribing, because the first event may follow immediately.
    handler.connection().respond(*head, |out| response::ready(out, *head));
    handler.subscribe(head.version, event_types);
    Ok(())
}
