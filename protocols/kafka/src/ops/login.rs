//! Executes SaslHandshake and SaslAuthenticate. A failed login ends the connection.

use std::sync::Arc;

use bytes::Bytes;

use super::call::{Call, Response, respond};
use crate::{
    client::Client,
    errors::{ErrorCode, KafkaError},
    messages::{
        SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
    },
    sasl::{self, SaslLogin, SaslStep},
    wire::{Encode, Writer},
};

pub(super) async fn sasl_handshake(call: Call, request: SaslHandshakeRequest) -> Response {
    let mut login = call.sasl();
    let error_code = match sasl::mechanisms().find(|(name, _)| *name == request.mechanism) {
        _ if !matches!(login.step, SaslStep::Handshake) => ErrorCode::IllegalSaslState,
        None => ErrorCode::UnsupportedSaslMechanism,
        Some((_, step)) => {
            *login = SaslLogin { step, is_bare: call.version == 0 };
            ErrorCode::None
        }
    };
    if error_code != ErrorCode::None {
        call.dismiss();
    }
    respond(SaslHandshakeResponse {
        error_code,
        mechanisms: sasl::mechanisms().map(|(name, _)| name.to_owned()).collect(),
    })
}

pub(super) async fn sasl_authenticate(call: Call, request: SaslAuthenticateRequest) -> Response {
    let is_expected = call.sasl().is_in_progress();
    let error = if !is_expected {
        KafkaError::new(ErrorCode::IllegalSaslState, "SaslAuthenticate must follow SaslHandshake")
    } else if let Some(answer) = call.continue_login(&request.auth_bytes).await {
        return respond(SaslAuthenticateResponse { auth_bytes: answer.into(), ..Default::default() });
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

/// Answers a message of the login after version 0 of the handshake.
pub(super) async fn bare_message(client: Arc<Client>, message: Bytes) -> Response {
    if let Some(answer) = client.continue_login(&message).await {
        return respond(BareAnswer(answer));
    }
    client.dismiss();
    None
}

struct BareAnswer(String);

impl Encode for BareAnswer {
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.out.extend_from_slice(self.0.as_bytes());
    }

    fn max_field_bytes(&self) -> usize {
        self.0.len()
    }
}
