//! Takes the steps of a SASL login, with the mechanism PLAIN or SCRAM.

use api::Principal;
use credentials::{ScramExchange, ScramMechanism};
use protocol_common::ClientOrigin;

use crate::service::Service;

const PLAIN: &str = "PLAIN";

/// The progress of the login on one connection.
#[derive(Default)]
pub(crate) struct SaslLogin {
    pub(crate) step: SaslStep,
    /// `true` after version 0 of the handshake. The messages of the login then have no requests around them.
    pub(crate) is_bare: bool,
}

/// The message that the server expects next.
#[derive(Default)]
pub(crate) enum SaslStep {
    #[default]
    Handshake,
    Plain,
    ScramFirst(ScramMechanism),
    ScramLast(Box<ScramExchange>),
    Done,
}

impl SaslLogin {
    pub(crate) fn is_in_progress(&self) -> bool {
        !matches!(self.step, SaslStep::Handshake | SaslStep::Done)
    }

    pub(crate) fn expects_bare_message(&self) -> bool {
        self.is_bare && self.is_in_progress()
    }
}

/// Returns the name and the first step of each mechanism.
pub(crate) fn mechanisms() -> impl Iterator<Item = (&'static str, SaslStep)> {
    let scram = ScramMechanism::ALL.map(|mechanism| (mechanism.name(), SaslStep::ScramFirst(mechanism)));
    [(PLAIN, SaslStep::Plain)].into_iter().chain(scram)
}

impl SaslStep {
    /// Takes a message. Returns the next step, the login if there is one now, and the answer. `None` if the login fails.
    pub(crate) async fn take(
        self,
        service: &Service,
        origin: ClientOrigin,
        message: &[u8],
    ) -> Option<(SaslStep, Option<Principal>, String)> {
        let authenticator = &service.authenticator;
        match self {
            SaslStep::Handshake | SaslStep::Done => None,
            // The message has a user to act as, the user and the password, separated by zero bytes.
            SaslStep::Plain => {
                let parts: Vec<&[u8]> = message.splitn(3, |byte| *byte == 0).collect();
                let [acts_as, user, password] = parts[..] else { return None };
                let name = String::from_utf8_lossy(user);
                let login = match authenticator.is_required() {
                    false => authenticator.trust_name(origin, &name),
                    true if !acts_as.is_empty() && acts_as != user => return None,
                    true => authenticator.log_in(origin, &name, password).await,
                };
                Some((SaslStep::Done, Some(login.ok()?), String::new()))
            }
            SaslStep::ScramFirst(mechanism) => {
                let exchange = authenticator.begin_scram(
                    mechanism,
                    message,
                    service.cluster_id().as_bytes(),
                    &service.entropy,
                )?;
                let challenge = exchange.challenge.clone();
                Some((SaslStep::ScramLast(Box::new(exchange)), None, challenge))
            }
            SaslStep::ScramLast(exchange) => {
                let (login, signature) =
                    authenticator.log_in_with_scram(origin, &exchange, message).await.ok()?;
                Some((SaslStep::Done, Some(login), signature))
            }
        }
    }
}
