//! Logins: the credentials of a role become the principal of a connection.
//!
//! Checking a password takes long on purpose, so it happens in the background. Meanwhile the connection accepts no
//! further requests, because they need the new ids.

use std::sync::{Arc, atomic::Ordering};

use api::{Login, Principal};
use bytes::Bytes;
use credentials::DigestResponse;
use protocol_common::ClientOrigin;

use super::{ClientConnection, RequestStep};
use crate::{
    NAME,
    auth::ConnectionIds,
    errors::ErrorCode,
    lost_permissions::has_lost,
    wire::{jute::put_buffer, reply},
};

/// Credentials that may belong to a role.
pub(crate) enum RoleCredentials {
    /// Credentials of the scheme `digest`.
    Digest {
        /// Name and password, with a colon between them.
        credentials: Vec<u8>,
        /// Ids of the connection, including that of these credentials.
        identity: ConnectionIds,
    },
    /// The client's response in a SASL exchange.
    Sasl(DigestResponse),
}

impl ClientConnection {
    fn origin(&self) -> ClientOrigin {
        ClientOrigin { protocol: NAME, address: self.context.peer.ip() }
    }

    /// Makes the role to which the client's certificate belongs the principal of the connection, if there is one.
    pub(super) fn log_in_with_certificate(&self) {
        let authenticator = &self.service.authenticator;
        if !authenticator.is_required() {
            return;
        }
        let identity = self.watcher.identity();
        let login = identity
            .certificate_subject()
            .and_then(|subject| authenticator.log_in_with_certificate(self.origin(), subject));
        if let Some(principal) = login {
            self.set_principal((*identity).clone(), principal);
        }
    }

    /// Checks credentials in the background. Then sends the response to the request `xid`.
    pub(crate) fn log_in(self: &Arc<Self>, xid: i32, role_credentials: RoleCredentials, now_ms: u64) {
        let tag = self.push(xid, RequestStep::Login, now_ms, None);
        self.mark_waiting(tag);
        let connection = self.clone();
        runtime::task::spawn_for_client(async move {
            let result = match role_credentials {
                RoleCredentials::Digest { credentials, identity } => {
                    connection.check_password(&credentials, identity).await
                }
                RoleCredentials::Sasl(response) => connection.check_sasl(&response).await,
            };
            connection.unmark_waiting(tag);
            connection.deliver(tag, Ok(result));
        });
    }

    /// Returns the result of a request with credentials of the scheme `digest`. The request succeeds even if no role
    /// has this password, because the credentials may be meant only for access control lists.
    async fn check_password(&self, credentials: &[u8], identity: ConnectionIds) -> Bytes {
        let colon = credentials.iter().position(|byte| *byte == b':').unwrap_or(credentials.len());
        let (name, password) = credentials.split_at(colon);
        let (name, password) = (String::from_utf8_lossy(name), password.get(1..).unwrap_or_default());
        match self.service.authenticator.log_in(self.origin(), &name, password).await {
            Ok(principal) => self.set_principal(identity, principal),
            Err(_) => self.watcher.identify(identity),
        }
        let mut result = Vec::new();
        reply::tail(&mut result, 0, ErrorCode::OK);
        result.into()
    }

    /// Returns the result of the last request of a SASL exchange.
    async fn check_sasl(&self, response: &DigestResponse) -> Bytes {
        let mut proof = None;
        let is_valid = |key: &[u8; 16]| {
            proof = response.verify(key);
            proof.is_some()
        };
        let authenticator = &self.service.authenticator;
        let login = authenticator.log_in_with_digest_md5(self.origin(), &response.name, is_valid).await;
        let identity = self.watcher.identity().with_sasl_user(&response.name);
        let mut result = Vec::new();
        match (login, identity) {
            // The watches of the first role would otherwise stay when this role loses its permissions.
            (Ok(principal), Some(identity)) if !identity.has_other_role(&principal) => {
                self.set_principal(identity, principal);
                reply::tail(&mut result, 0, ErrorCode::OK);
                put_buffer(&mut result, proof.as_deref().map(str::as_bytes));
            }
            _ => {
                self.count_failed_login();
                reply::tail(&mut result, 0, ErrorCode::AUTH_FAILED);
                // Java's clients expect a token even in an error response.
                put_buffer(&mut result, None);
            }
        }
        result.into()
    }

    /// Counts a login that was rejected.
    pub(crate) fn count_failed_login(&self) {
        self.service.server.request_stats.auth_failed.fetch_add(1, Ordering::Relaxed);
    }

    fn set_principal(&self, identity: ConnectionIds, principal: Principal) {
        let catalog = &self.service.store.catalog;
        let access_rules = catalog.schema().access.clone();
        self.watcher.identify(identity.logged_in(principal, &access_rules));
        // A change of the roles at this moment may have missed the new principal.
        self.close_if(|login| has_lost(login, &access_rules, &catalog.schema().access));
    }

    /// Closes the connection if its client has logged in, and `is_revoked` returns true for this login. Returns true if
    /// so.
    pub(crate) fn close_if(&self, is_revoked: impl FnOnce(&Login) -> bool) -> bool {
        let is_closed = self.watcher.identity().login().is_some_and(is_revoked);
        if is_closed {
            self.context.outbox.close();
        }
        is_closed
    }
}
