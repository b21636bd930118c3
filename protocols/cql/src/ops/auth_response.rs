//! AUTH_RESPONSE: logs the client in with a name and a password.
//!
//! An async task checks the password. Until it has answered, the client may send no other request except OPTIONS.

use protocol_common::ClientOrigin;

use super::{Handle, Operation};
use crate::{
    connection::KnownColumns,
    handler::{CqlConnectionHandler, HandshakeStage},
    wire::{
        frame::Frame,
        opcode,
        request::{self, Credentials},
        response::{ErrorCode, ErrorResponse, ResponseHeader},
    },
};

pub(super) const ROW: Operation = Operation {
    opcode: opcode::AUTH_RESPONSE,
    name: "AUTH_RESPONSE",
    stage: Some(HandshakeStage::Authenticating),
    handle: Handle::Connection(handle),
};

fn handle(
    handler: &mut CqlConnectionHandler,
    head: &mut ResponseHeader,
    frame: Frame,
) -> Result<(), ErrorResponse> {
    let frame_bytes = frame.body.len();
    let Credentials { name, password } = request::auth_response(frame)?;
    let connection = handler.connection().clone();
    // During the handshake, only an AUTH_RESPONSE can be in flight.
    if connection.in_flight() > 0 {
        return Err(ErrorResponse::protocol(
            "Unexpected message AUTH_RESPONSE, the previous one is not answered yet",
        ));
    }
    let request_tag = connection.admit(*head, frame_bytes, KnownColumns::None, false)?;
    let authenticator = handler.server().authenticator.clone();
    let origin = ClientOrigin { protocol: crate::NAME, address: connection.peer().ip() };
    runtime::task::spawn_for_client(async move {
        let outcome = authenticator.log_in(origin, &name, &password).await;
        let outcome = outcome.map_err(|_| {
            let message = format!("Provided username {name} and/or password are incorrect");
            ErrorResponse::new(ErrorCode::BadCredentials, message)
        });
        connection.answer_login(request_tag, outcome);
    });
    Ok(())
}
