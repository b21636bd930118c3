//! Logs a client in, with its certificate or with SCRAM-SHA-256.

use api::Principal;
use base64ct::{Base64UrlUnpadded, Encoding};
use bytes::Bytes;
use credentials::ScramMechanism;
use protocol_common::{ClientOrigin, ConnectionContext, certificate_subject};
use sql_types::SqlState;

use crate::{
    NAME,
    backend::{self, Authentication},
    failure::Failure,
    frontend::{HEADER_BYTES, Message},
    input::Input,
    output::Output,
    service::Service,
    wire::Reader,
};

const MECHANISM: ScramMechanism = ScramMechanism::Sha256;

/// Returns the login of `user`, or `None` if the client has left. `psql` leaves to ask its user for the password.
pub(super) async fn log_in(
    service: &Service,
    context: &ConnectionContext,
    user: &str,
    input: &mut Input,
    output: &mut Output,
) -> Result<Option<Principal>, Failure> {
    let authenticator = &service.authenticator;
    let origin = ClientOrigin { protocol: NAME, address: context.peer.ip() };
    if !authenticator.is_required() {
        return authenticator.trust_name(origin, user).map(Some).map_err(|_| {
            let message = format!("role \"{user}\" is not permitted to log in");
            Failure::fatal(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message)
        });
    }
    let subject = context.certificate.as_deref().and_then(certificate_subject);
    let certified = subject.and_then(|subject| authenticator.log_in_with_certificate(origin, &subject));
    if matches!(&certified, Some(Principal::User(login)) if login.name == user) {
        return Ok(certified);
    }

    let mechanisms = format!("{}\0\0", MECHANISM.name());
    let Some(response) = ask(Authentication::Sasl, &mechanisms, input, output).await? else {
        return Ok(None);
    };
    let mut reader = Reader(&response);
    let (mechanism, first) = (reader.string()?, reader.value()?.unwrap_or_default());
    reader.finish()?;
    if mechanism != MECHANISM.name() {
        return Err(Failure::violation("client selected an invalid SASL authentication mechanism"));
    }
    // Kafka's listener has the same secret. Different salts on the two ports would reveal that a name is unknown.
    let secret = Base64UrlUnpadded::encode_string(&service.store.catalog.cluster().id.to_be_bytes());
    let exchange = authenticator.begin_scram_as(user, MECHANISM, first, secret.as_bytes(), &service.entropy);
    let exchange = exchange.ok_or_else(|| Failure::violation("malformed SCRAM message"))?;

    let Some(last) = ask(Authentication::SaslContinue, &exchange.challenge, input, output).await? else {
        return Ok(None);
    };
    let Ok((principal, signature)) = authenticator.log_in_with_scram(origin, &exchange, &last).await else {
        let message = format!("password authentication failed for user \"{user}\"");
        return Err(Failure::fatal(SqlState::INVALID_PASSWORD, message));
    };
    backend::authentication(&mut output.buffer, Authentication::SaslFinal, signature.as_bytes());
    Ok(Some(principal))
}

/// Sends a step of the login, and returns the body of the client's response.
async fn ask(
    step: Authentication,
    data: &str,
    input: &mut Input,
    output: &mut Output,
) -> Result<Option<Bytes>, Failure> {
    backend::authentication(&mut output.buffer, step, data.as_bytes());
    output.send().await;
    let Some(message) = input.next().await? else { return Ok(None) };
    match Message::decode(&message)? {
        Message::SaslResponse(_) => Ok(Some(message.slice(HEADER_BYTES..))),
        Message::Terminate => Ok(None),
        _ => Err(Failure::violation(format!("expected SASL response, got message type {}", message[0]))),
    }
}
