//! Executes SaslHandshake and SaslAuthenticate. A failed login ends the connection.

use std::sync::Arc;

use bytes::Bytes;

use super::call::{Call, Response, respond};
use crate::{
    client::{Client, SaslStep},
    errors::{ErrorCode, KafkaError},
    messages::{
        SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
    },
    wire::{Encode, Writer},
};

const MECHANISM: &str = "PLAIN";

pub(super) async fn sasl_handshake(call: Call, request: SaslHandshakeRequest) -> Response {
    let mut step = call.sasl_step();
    let error_code = match *step {
        SaslStep::Handshake if request.mechanism == MECHANISM => ErrorCode::None,
        SaslStep::Handshake => ErrorCode::UnsupportedSaslMechanism,
        _ => ErrorCode::IllegalSaslState,
    };
    *step = if call.version == 0 { SaslStep::BareCredentials } else { SaslStep::Authenticate };
    if error_code != ErrorCode::None {
        call.dismiss();
    }
    respond(SaslHandshakeResponse { error_code, mechanisms: vec![MECHANISM.to_owned()] })
}

pub(super) async fn sasl_authenticate(call: Call, request: SaslAuthenticateRequest) -> Response {
    let is_expected = *call.sasl_step() == SaslStep::Authenticate;
    let error = if !is_expected {
        KafkaError::new(ErrorCode::IllegalSaslState, "SaslAuthenticate must follow SaslHandshake")
    } else if call.log_in(&request.auth_bytes).await {
        return respond(SaslAuthenticateResponse::default());
    } else {
        KafkaError::new(
            ErrorCode::SaslAuthenticationFailed,
            "Authentication failed: Invalid username or password",
        )
    };
    call.dismiss();
    respond(SaslAuthenticateResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    })
}

/// Checks the credentials that follow version 0 of the handshake. A frame without content confirms them.
pub(super) async fn bare_credentials(client: Arc<Client>, credentials: Bytes) -> Response {
    if client.log_in(&credentials).await {
        return respond(NoContent);
    }
    client.dismiss();
    None
}

struct NoContent;

impl Encode for NoContent {
    fn encode(&self, _: &mut Writer<'_>) {}
}
