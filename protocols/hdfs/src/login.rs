//! Takes a connection through its login. A client proves a delegation token by SASL, or only states its name.
//!
//! ```text
//! client  NEGOTIATE            server  NEGOTIATE, with the challenge of DIGEST-MD5
//! client  INITIATE, response   server  SUCCESS, with its own proof
//! client  the connection's context, which gets no answer. Without SASL, this is the only step
//! ```

use std::{net::IpAddr, sync::Arc};

use api::Principal;
use bytes::Bytes;
use credentials::{DelegationToken, DigestResponse, DigestService};
use prost::Message;
use protocol_common::ClientOrigin;

use crate::{
    exception::{self, Exception, Outcome},
    messages::{IpcContext, Sasl, SaslAuth},
    server::{Caller, Connection, Server},
};

/// Ids of the calls that belong to a login.
const CONTEXT_CALL: i32 = -3;
const SASL_CALL: i32 = -33;

/// States of a SASL message.
const SUCCESS: u32 = 0;
const NEGOTIATE: u32 = 1;
const INITIATE: u32 = 2;

/// Maximum length of the name of an owner, a group or a client, in bytes.
pub(crate) const MAX_NAME_BYTES: usize = 255;

/// Says which message the server expects next.
pub(crate) enum LoginStage {
    Negotiate,
    /// The client has got a challenge with this nonce.
    Response(String),
    /// The client has logged in, with this token if it needs one.
    Context(Principal, Option<UsedToken>),
}

pub(crate) enum Step {
    Answer(Sasl),
    Done(Caller, Option<UsedToken>),
}

/// A token, with the key that its owner had at the login.
pub(crate) type UsedToken = Arc<(DelegationToken, String)>;

impl LoginStage {
    pub(crate) fn new(uses_sasl: bool) -> LoginStage {
        if uses_sasl { LoginStage::Negotiate } else { LoginStage::Context(Principal::Anonymous, None) }
    }

    /// Handles the next call. An exception ends the connection.
    pub(crate) async fn step(
        &mut self,
        connection: &Connection,
        call_id: i32,
        message: Bytes,
    ) -> Outcome<Step> {
        match (&*self, call_id) {
            (LoginStage::Context(principal, token), CONTEXT_CALL) => {
                let stated = IpcContext::decode_length_delimited(message)?.user.effective_user;
                let caller = caller_of(&connection.server, connection.link(), principal.clone(), stated)?;
                Ok(Step::Done(caller, token.clone()))
            }
            (_, SASL_CALL) => {
                self.exchange(connection, Sasl::decode_length_delimited(message)?).await.map(Step::Answer)
            }
            _ => Err(Exception::new(exception::MALFORMED, "Connection context not established")),
        }
    }

    async fn exchange(&mut self, connection: &Connection, request: Sasl) -> Outcome<Sasl> {
        let (authenticator, service) = (&connection.server.authenticator, DigestService::HADOOP);
        match (&*self, request.state) {
            // This answer makes the client state its name instead.
            (LoginStage::Negotiate, NEGOTIATE) if !authenticator.is_required() => {
                *self = LoginStage::Context(Principal::Anonymous, None);
                Ok(Sasl { state: SUCCESS, token: None, auth: None })
            }
            (LoginStage::Negotiate, NEGOTIATE) => {
                let nonce = core_types::to_hex(&connection.server.setup.entropy.bytes::<16>());
                let [method, mechanism, protocol, server_id] =
                    ["TOKEN", "DIGEST-MD5", "", "default"].map(str::to_owned);
                let auth = SaslAuth {
                    method,
                    mechanism,
                    protocol,
                    server_id,
                    challenge: service.challenge(&nonce).into(),
                };
                *self = LoginStage::Response(nonce);
                Ok(Sasl { state: NEGOTIATE, token: None, auth: Some(auth) })
            }
            (LoginStage::Response(nonce), INITIATE)
                if request.auth.is_some_and(|auth| auth.method == "TOKEN") =>
            {
                let response =
                    DigestResponse::parse(service, &request.token.unwrap_or_default(), nonce.clone())
                        .ok_or_else(invalid_token)?;
                let token = DelegationToken::of_sasl_name(&response.name).ok_or_else(invalid_token)?;
                let check = |key: &str| Some((response.verify(&token.digest_md5_key(key))?, key.to_owned()));
                let login =
                    authenticator.log_in_with_delegation_token(connection.origin(), &token, check).await;
                let (principal, (proof, key)) = login.map_err(|_| invalid_token())?;
                *self = LoginStage::Context(principal, Some(Arc::new((token, key))));
                Ok(Sasl { state: SUCCESS, token: Some(proof.into()), auth: None })
            }
            _ => Err(needs_token()),
        }
    }
}

/// Returns the caller for a client that has stated a name. The name counts only without logins.
pub(crate) fn caller_of(
    server: &Arc<Server>,
    link: (IpAddr, bool),
    mut principal: Principal,
    stated: String,
) -> Outcome<Caller> {
    if principal == Principal::Anonymous && !server.authenticator.is_required() {
        let trusted =
            server.authenticator.trust_name(ClientOrigin { protocol: server.name, address: link.0 }, &stated);
        principal =
            trusted.map_err(|_| Exception::new(exception::ACCESS_CONTROL, "This role may not log in"))?;
    }
    let owner = match principal.user_name() {
        Some(name) => name.to_owned(),
        None if server.authenticator.is_required() => return Err(needs_token()),
        None if stated.len() > MAX_NAME_BYTES => {
            return Err(Exception::new(exception::ACCESS_CONTROL, "The name of the user is too long"));
        }
        None if stated.is_empty() => "anonymous".to_owned(),
        None => stated,
    };
    Ok(Caller::new(server.clone(), link, principal, owner)?)
}

pub(crate) fn invalid_token() -> Exception {
    Exception::new(exception::INVALID_TOKEN, "The delegation token is wrong, has expired, or was replaced")
}

fn needs_token() -> Exception {
    let message = "Holdfast accepts neither SIMPLE nor Kerberos here. Available:[TOKEN]. Write a token with `holdfast user \
                   hadoop-token`, and put its path into HADOOP_TOKEN_FILE_LOCATION";
    Exception::new(exception::ACCESS_CONTROL, message)
}
