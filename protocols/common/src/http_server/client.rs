//! Defines [`HttpClient`], which describes the client of a connection.

use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use api::Principal;
use bytes::Bytes;
use runtime::{Clock, sync::Mutex};
use sha2::{Digest, Sha256};

use super::memory::ConnectionMemory;
use crate::connection_quota::PendingLogin;
use crate::{Authenticator, ClientOrigin, LoginRefused, certificate_subject, revocation::ConnectionUsers};

/// Time for which a connection need not repeat a login.
const LOGIN_MEMORY: Duration = Duration::from_secs(1);

/// Holds the hash of the credentials that were checked last, the result, and the time of the check.
#[derive(Debug)]
struct LastLogin([u8; 32], Principal, Duration);

/// The client of one HTTP connection.
#[derive(Debug)]
pub struct HttpClient {
    /// Address of the client.
    pub peer: SocketAddr,
    /// True if the connection uses TLS.
    pub is_encrypted: bool,
    /// The client's certificate, DER-encoded and verified, if the client presented one.
    certificate: Option<Bytes>,
    certificate_login: OnceLock<Option<Principal>>,
    last_login: Mutex<Option<LastLogin>>,
    memory: Arc<ConnectionMemory>,
    pub(super) users: ConnectionUsers,
}

impl HttpClient {
    /// Describes the client of a connection.
    pub(super) fn new(
        peer: SocketAddr,
        is_encrypted: bool,
        certificate: Option<Bytes>,
        memory: Arc<ConnectionMemory>,
        users: ConnectionUsers,
    ) -> HttpClient {
        HttpClient {
            peer,
            is_encrypted,
            certificate,
            certificate_login: OnceLock::new(),
            last_login: Mutex::default(),
            memory,
            users,
        }
    }

    /// Describes a client without a connection, for tests of services.
    pub fn detached(peer: SocketAddr) -> HttpClient {
        let budget = Arc::new(crate::MemoryBudget::new(usize::MAX));
        let login = PendingLogin::new(&crate::ConnectionQuota::default(), "test", budget.clone());
        let memory = Arc::new(ConnectionMemory::new(budget, usize::MAX, login));
        HttpClient::new(peer, false, None, memory, ConnectionUsers::new(Arc::default()))
    }

    /// Called by a service when it executes a request that needs a login, or would need one if clients had to log in.
    /// Until then, the connection has a limited time, and may have to make room for a new client.
    /// The connection is closed when `principal` is dropped, or may not log in any more.
    pub fn confirm_login(&self, principal: &Principal) {
        self.users.add(principal);
        self.memory.budget.assign_to(principal);
        self.memory.pending_login.finish();
    }

    /// Called by a service that needs logins when it executes a request that everyone may send. The connection then has
    /// no time limit. Until a login, it may still have to make room for a new client.
    pub fn admit_anonymous(&self) {
        self.memory.pending_login.admit_anonymous();
    }

    /// Runs `log_in`, which checks `credentials`, and confirms the login. Skips the check for a second after it has passed,
    /// so that a client's requests do not fill the audit log.
    ///
    /// # Errors
    /// Those of `log_in`.
    pub async fn log_in_once(
        &self,
        clock: &Clock,
        credentials: &str,
        log_in: impl Future<Output = Result<Principal, LoginRefused>>,
    ) -> Result<Principal, LoginRefused> {
        let (hash, now) = (Sha256::digest(credentials).into(), clock.time_since_boot());
        if let Some(LastLogin(known, principal, at)) = &*self.last_login.lock()
            && *known == hash
            && now < *at + LOGIN_MEMORY
        {
            return Ok(principal.clone());
        }
        let principal = log_in.await?;
        self.confirm_login(&principal);
        *self.last_login.lock() = Some(LastLogin(hash, principal.clone(), now));
        Ok(principal)
    }

    /// Checks the password or the token in the value of a header `Authorization`, like [`HttpClient::log_in_once`].
    /// If clients need not log in, the header may have any value: see [`Authenticator::trust_name`].
    ///
    /// # Errors
    /// If the credentials are malformed or wrong.
    pub async fn log_in_with_header(
        &self,
        clock: &Clock,
        authenticator: &Authenticator,
        protocol: &'static str,
        header: &str,
    ) -> Result<Principal, LoginRefused> {
        let origin = ClientOrigin { protocol, address: self.peer.ip() };
        if !authenticator.is_required() {
            let trusted = match super::HttpCredentials::parse(header) {
                Some(super::HttpCredentials::Password(name, _)) => authenticator.trust_name(origin, &name),
                Some(super::HttpCredentials::Token(token)) => authenticator.trust_token(origin, &token),
                None => Ok(Principal::Anonymous),
            };
            return trusted.inspect(|principal| self.confirm_login(principal));
        }
        let log_in = async {
            super::HttpCredentials::parse(header).ok_or(LoginRefused)?.log_in(authenticator, origin).await
        };
        self.log_in_once(clock, header, log_in).await
    }

    /// Returns whether [`HttpClient::confirm_login`] was called for this user.
    pub fn has_logged_in_as(&self, role: core_types::RoleId) -> bool {
        self.users.contains(role)
    }

    /// Returns the login of the role to which the client's certificate belongs. The certificate is checked only once,
    /// because each check is reported to the authorizer's observer.
    pub fn certificate_login(
        &self,
        protocol: &'static str,
        authenticator: &Authenticator,
    ) -> Option<Principal> {
        let log_in = || {
            let subject = certificate_subject(self.certificate.as_ref()?)?;
            let origin = ClientOrigin { protocol, address: self.peer.ip() };
            authenticator.log_in_with_certificate(origin, &subject)
        };
        self.certificate_login.get_or_init(log_in).clone()
    }

    /// Waits while too many responses to this client are unsent. Each request does this before the service gets it. A
    /// service waits again before it creates a response if many requests may have waited together for something else.
    /// Otherwise, all their responses would be in memory at the same time.
    pub async fn wait_until_below_limit(&self) {
        self.memory.wait_until_below_limit().await;
    }

    /// Runs `create`, which takes some time to create a response of about a megabyte at most, and returns its output.
    /// Waits first while too many responses to this client are unsent, and while the service is creating 32 others in
    /// this way.
    pub async fn create_response<T>(&self, create: impl Future<Output = T>) -> T {
        self.memory.create_response(create).await
    }

    /// Runs `create`, which creates a response that may have many megabytes, and returns its output. Waits first while
    /// more than [`max_unsent_bytes`](crate::ConnectionLimits::max_unsent_bytes) of other responses to this client are
    /// unsent, and while the service is creating two others in this way.
    pub async fn create_large_response<T>(&self, create: impl Future<Output = T>) -> T {
        self.memory.create_large_response(create).await
    }
}
