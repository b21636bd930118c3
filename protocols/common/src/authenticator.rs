//! Checks the logins of all protocols.
//!
//! A client logs in with the name of a role and a password, with a token, or with a certificate. The catalog knows the
//! roles and their verifiers (crate `credentials`). The client's protocol then makes its requests with the
//! [`Principal`] that the login has returned.
//!
//! A client never learns whether a name exists: wrong names get the same answer as wrong passwords, after the same
//! time. Failed logins take longer and longer (`login_throttle.rs`). Successful ones are fast if the same password was
//! checked before (`password_cache.rs`). The authorizer's observer is told of every attempt.
//!
//! Clients that send their credentials with every request can exchange a password for a session token
//! ([`SessionToken`]). Checking it takes only microseconds.

mod login_throttle;
mod password_cache;
mod session_uses;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use api::{AccessChange, Authorizer, Login, Principal, Role, Schema};
use core_types::{Error, RoleId};
use credentials::{
    CERTIFICATE, DIGEST_MD5, DelegationToken, ENDED_SESSION, MAX_PASSWORD_BYTES, PASSWORD, ScramExchange,
    ScramMechanism, ScramVerifier, SessionToken, TOKEN,
};
use runtime::{Clock, Entropy, compute, time};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use login_throttle::{LoginThrottle, Outcome};
use password_cache::{PasswordCache, PasswordCheck};
use session_uses::SessionUses;

/// Maximum number of passwords that are checked at the same time. Each check needs a core and 19 MiB of memory. On
/// smaller machines, it is half the number of cores, so that logins do not delay requests.
const CHECKS_MAX: usize = 8;
/// Delay of the answer to a wrong token, and to a wrong password that the client has sent before. It slows down
/// programs that try again at once.
const REFUSAL_DELAY: Duration = Duration::from_secs(1);
/// Time for which a session token is valid after its last use, in seconds. It is that of etcd's tokens.
const SESSION_S: u64 = 300;
/// Time for which the catalog keeps the end of a session, in seconds. It leaves room for nodes that are late.
const ENDED_SESSION_S: u64 = 4 * SESSION_S;
/// Maximum length of a wrong name that the observer gets, in characters.
const REPORTED_NAME_MAX: usize = 128;
/// Name under which the observer gets logins with the operator's token.
const OPERATOR: &str = "operator token";

/// Protocol and address of a client, for limits and the audit log.
#[derive(Clone, Copy, Debug)]
pub struct ClientOrigin {
    /// Name of the protocol, such as `cql`.
    pub protocol: &'static str,
    /// Address of the client.
    pub address: IpAddr,
}

/// Error: the credentials are wrong. It never says whether the role exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoginRefused;

/// Error: a signature is not accepted. The id of an access key does not reveal the name of its user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignatureRefused {
    /// No user who may log in has an access key with this id.
    UnknownKey,
    /// The client has used another secret, or has signed another request.
    WrongSignature,
}

/// Checks logins. One authenticator serves all protocols of a node, so that its limits are common.
pub struct Authenticator {
    authorizer: Arc<Authorizer>,
    schema: Box<dyn Fn() -> Arc<Schema> + Send + Sync>,
    clock: Clock,
    throttle: LoginThrottle,
    passwords: PasswordCache,
    session_uses: SessionUses,
    check_permits: Arc<Semaphore>,
    /// Allows one new password at a time, so that logins need not wait for many of them.
    hash_permit: Arc<Semaphore>,
    /// Verifier of the operator's token.
    operator_token: OnceLock<String>,
}

impl Authenticator {
    /// Creates the authenticator of a node. `store` has the roles.
    pub fn new(store: &api::Store, clock: Clock, entropy: &Entropy) -> Arc<Authenticator> {
        let catalog = store.catalog.clone();
        Authenticator::with_schema(store.authorizer.clone(), move || catalog.schema(), clock, entropy)
    }

    fn with_schema(
        authorizer: Arc<Authorizer>,
        schema: impl Fn() -> Arc<Schema> + Send + Sync + 'static,
        clock: Clock,
        entropy: &Entropy,
    ) -> Arc<Authenticator> {
        let checks = (runtime::task::cores() / 2).clamp(1, CHECKS_MAX);
        Arc::new(Authenticator {
            authorizer,
            schema: Box::new(schema),
            throttle: LoginThrottle::new(clock.clone()),
            clock,
            passwords: PasswordCache::new(entropy),
            session_uses: SessionUses::default(),
            check_permits: Arc::new(Semaphore::new(checks)),
            hash_permit: Arc::new(Semaphore::new(1)),
            operator_token: OnceLock::new(),
        })
    }

    /// Returns whether clients must log in.
    pub fn is_required(&self) -> bool {
        self.authorizer.requires_login()
    }

    /// Returns the authorizer, which decides what a client may do after its login.
    pub fn authorizer(&self) -> &Arc<Authorizer> {
        &self.authorizer
    }

    /// Checks a password. Failed logins take longer and longer, per address and per name.
    ///
    /// # Errors
    /// If the name or the password is wrong, if the role may not log in, or if too many logins have failed.
    pub async fn log_in(
        &self,
        origin: ClientOrigin,
        name: &str,
        password: &[u8],
    ) -> Result<Principal, LoginRefused> {
        self.check_login(origin, name, password).await.map(|role| self.accept(origin, &role))
    }

    /// Checks a password like [`Authenticator::log_in`]. Returns a token for
    /// [`Authenticator::log_in_with_session_token`], which every node accepts for the next 5 minutes. A node accepts it
    /// for longer if the client uses it there at least every 5 minutes.
    ///
    /// # Errors
    /// See [`Authenticator::log_in`].
    pub async fn issue_session_token(
        &self,
        origin: ClientOrigin,
        name: &str,
        password: &[u8],
    ) -> Result<String, LoginRefused> {
        let role = self.check_login(origin, name, password).await?;
        self.accept(origin, &role);
        // This is the verifier that matches the password, even if the role has a new one by now.
        let verifier = role.verifiers.get(PASSWORD).ok_or(LoginRefused)?;
        // A login in the same second as an ended one would get the same token.
        let mut tokens =
            (self.now_s() + SESSION_S..).map(|until_s| SessionToken::issue(&role.name, until_s, verifier));
        Ok(tokens
            .find(|token| !role.verifiers.contains_key(&token.ending_kind()))
            .ok_or(LoginRefused)?
            .encode())
    }

    /// Returns the change of the catalog that makes a session token invalid on all nodes. Returns `None` unless `token`
    /// is a valid session token.
    pub fn end_of_session(&self, origin: ClientOrigin, token: &str) -> Option<AccessChange> {
        self.log_in_with_session_token(origin, token).ok()?;
        let session = SessionToken::decode(token)?;
        let (role, now_s) = (self.role(session.role())?, self.now_s());

        // A refused token is not renewed, so it expires by itself. An empty text removes its entry.
        let has_expired =
            |ended_s: &str| ended_s.parse().is_ok_and(|ended_s: u64| ended_s + ENDED_SESSION_S < now_s);
        let expired =
            role.verifiers.iter().filter(|(kind, at)| kind.starts_with(ENDED_SESSION) && has_expired(at));
        let mut verifiers = BTreeMap::from_iter(expired.map(|(kind, _)| (kind.clone(), String::new())));
        verifiers.insert(session.ending_kind(), now_s.to_string());
        Some(AccessChange::AlterRole {
            name: role.name.clone(),
            is_superuser: None,
            can_login: None,
            verifiers,
        })
    }

    /// Checks a session token, which any node may have issued. The observer is not told, because it knows of the login
    /// with the password.
    ///
    /// # Errors
    /// If the token is wrong, has expired or was ended, if the role may not log in, or if its password has changed.
    pub fn log_in_with_session_token(
        &self,
        origin: ClientOrigin,
        token: &str,
    ) -> Result<Principal, LoginRefused> {
        let (session, now_s) = (SessionToken::decode(token).ok_or(LoginRefused)?, self.now_s());
        let role = self.role(session.role());
        let verifier = role.as_ref().and_then(|role| role.verifiers.get(PASSWORD)).map(String::as_str);
        // A token that was used a short time ago does not expire.
        let at_s = if self.session_uses.contains(token, now_s) { 0 } else { now_s };
        // Without a verifier, the token is checked all the same, so that the answer takes as long.
        let is_valid = session.is_valid(verifier.unwrap_or_default(), at_s) && verifier.is_some();
        let role = role.filter(|role| is_valid && !role.verifiers.contains_key(&session.ending_kind()));
        let role = role.ok_or(LoginRefused)?;
        self.session_uses.add(token, now_s);
        Ok(Principal::User(new_login(origin, role.id, &role.name)))
    }

    /// Returns the role to which a name and a password belong.
    async fn check_login(
        &self,
        origin: ClientOrigin,
        name: &str,
        password: &[u8],
    ) -> Result<Arc<Role>, LoginRefused> {
        let Some(attempt) = self.throttle.begin(origin.address, name).await else {
            return Err(self.refuse(origin, name));
        };
        let role = self.role(name);
        let verifier = role.as_ref().and_then(|role| role.verifiers.get(PASSWORD));
        let check = PasswordCheck {
            address: origin.address,
            name,
            // One byte too many is enough for a password to match nothing.
            password: &password[..password.len().min(MAX_PASSWORD_BYTES + 1)],
            verifier: verifier.map_or(credentials::unmatched_verifier(), String::as_str),
        };
        let outcome = self.check_password(&check).await;
        attempt.end(outcome);
        match role {
            Some(role) if outcome == Outcome::Accepted => return Ok(role),
            _ if outcome == Outcome::Repeated => time::sleep(REFUSAL_DELAY).await,
            _ => {}
        }
        Err(self.refuse(origin, name))
    }

    async fn check_password(&self, check: &PasswordCheck<'_>) -> Outcome {
        if let Some(known) = self.passwords.get(check) {
            return known;
        }
        let permit = acquire(&self.check_permits).await;
        // Another connection may have logged in with the same password in the meantime.
        if let Some(known) = self.passwords.get(check) {
            return known;
        }
        let (verifier, password) = (check.verifier.to_owned(), check.password.to_vec());
        let result = compute::spawn(move || {
            // The thread keeps the permit even if the client closes the connection.
            let _permit = permit;
            credentials::matches_password(&verifier, &password)
        });
        let is_accepted = result.await.unwrap_or(false);
        self.passwords.insert(check, is_accepted);
        if is_accepted { Outcome::Accepted } else { Outcome::Refused }
    }

    /// Returns the verifiers of a new password ([`credentials::password_verifiers`]). Only one new password is hashed
    /// at a time, and this counts as one of the checks that logins need.
    ///
    /// # Errors
    /// `Bug` if the hash function panics.
    pub async fn hash_password(
        &self,
        name: &str,
        password: &str,
        random: [u8; 16],
    ) -> Result<BTreeMap<String, String>, Error> {
        let permits = (acquire(&self.hash_permit).await, acquire(&self.check_permits).await);
        let (name, password) = (name.to_owned(), password.to_owned());
        let result = compute::spawn(move || {
            let _permits = permits;
            credentials::password_verifiers(&name, &password, random)
        });
        result.await.map_err(|_| Error::bug("the thread that hashes the password has panicked"))
    }

    /// Checks a bearer token, which is that of the operator ([`Principal::Node`]) or that of a role. Tokens are too
    /// long to be guessed, so a wrong one always costs the client the same time.
    ///
    /// # Errors
    /// If the token is wrong, or if the role may not log in.
    pub async fn log_in_with_token(
        &self,
        origin: ClientOrigin,
        token: &str,
    ) -> Result<Principal, LoginRefused> {
        if self.operator_token.get().is_some_and(|verifier| credentials::matches_token(verifier, token)) {
            self.report(origin, RoleId::default(), OPERATOR, true);
            return Ok(Principal::Node);
        }
        let verifier = credentials::token_verifier(token);
        if let Some(role) = self.role_with(TOKEN, &verifier) {
            return Ok(self.accept(origin, &role));
        }
        time::sleep(REFUSAL_DELAY).await;
        Err(self.refuse(origin, ""))
    }

    /// Checks the signature of a request. `check` gets the secret of the access key `id`, and returns something if the
    /// client has used it. The observer is told of failures, and of a user's first request on a connection.
    ///
    /// # Errors
    /// If the key or the signature is wrong, or if the role may not log in.
    pub fn log_in_with_signature<T>(
        &self,
        origin: ClientOrigin,
        id: &str,
        is_known_to_connection: impl Fn(RoleId) -> bool,
        check: impl Fn(&str) -> Option<T>,
    ) -> Result<(Principal, T), SignatureRefused> {
        let (schema, mut refusal) = ((self.schema)(), SignatureRefused::UnknownKey);
        // Users choose their own keys. One who copies the id of another must not lock that user out.
        for role in schema.access.roles.values().filter(|role| role.can_login) {
            let verifier = role.verifiers.get(credentials::ACCESS_KEY).filter(|it| it.starts_with(id));
            let key = verifier.and_then(|it| credentials::AccessKey::parse(it)).filter(|key| key.id == id);
            match key.map(|key| check(key.secret)) {
                Some(Some(checked)) if is_known_to_connection(role.id) => {
                    return Ok((Principal::User(new_login(origin, role.id, &role.name)), checked));
                }
                Some(Some(checked)) => return Ok((self.accept(origin, role), checked)),
                Some(None) => refusal = SignatureRefused::WrongSignature,
                None => {}
            }
        }
        self.refuse(origin, id);
        Err(refusal)
    }

    /// Checks a SASL DIGEST-MD5 exchange. `is_valid` gets the key of the role ([`credentials::digest_md5_key`]), and
    /// returns whether the client has used it. Failed logins take longer and longer, per address and per name.
    ///
    /// # Errors
    /// If the name or the key is wrong, if the role may not log in, or if too many logins have failed.
    pub async fn log_in_with_digest_md5(
        &self,
        origin: ClientOrigin,
        name: &str,
        is_valid: impl FnOnce(&[u8; 16]) -> bool + Send,
    ) -> Result<Principal, LoginRefused> {
        let check = |verifier: Option<&str>| {
            let key = verifier.and_then(credentials::digest_md5_key);
            // Without a key, the exchange is checked all the same, so that the answer takes as long.
            (is_valid(&key.unwrap_or_default()) && key.is_some()).then_some(())
        };
        Ok(self.log_in_with_proof(origin, name, DIGEST_MD5, check).await?.0)
    }

    /// Checks a delegation token. `check` gets the key of its owner, and returns something if the client has proved that it
    /// knows the token's password.
    ///
    /// # Errors
    /// If the token is wrong or has expired, if the role may not log in, or if too many logins have failed.
    pub async fn log_in_with_delegation_token<T>(
        &self,
        origin: ClientOrigin,
        token: &DelegationToken,
        check: impl FnOnce(&str) -> Option<T>,
    ) -> Result<(Principal, T), LoginRefused> {
        let is_current = self.clock.wall_millis() < token.until_ms;
        // Without a key, the proof is checked all the same, so that the answer takes as long.
        let check =
            |key: Option<&str>| check(key.unwrap_or_default()).filter(|_| is_current && key.is_some());
        self.log_in_with_proof(origin, &token.owner, credentials::HADOOP_KEY, check).await
    }

    /// Returns whether a token with which a client has logged in is still valid. `key` is the one that was checked then.
    pub fn is_delegation_token_valid(&self, token: &DelegationToken, key: &str) -> bool {
        let has_key =
            |role: Arc<Role>| role.verifiers.get(credentials::HADOOP_KEY).is_some_and(|known| known == key);
        self.clock.wall_millis() < token.until_ms && self.role(&token.owner).is_some_and(has_key)
    }

    /// Answers the first message of a SCRAM login. Returns `None` if the message is not valid. All nodes must have the
    /// same `secret`, and clients must not know it before their login.
    pub fn begin_scram(
        &self,
        mechanism: ScramMechanism,
        message: &[u8],
        secret: &[u8],
        entropy: &Entropy,
    ) -> Option<ScramExchange> {
        ScramExchange::begin(mechanism, message, entropy.bytes(), |name| {
            self.scram_verifier(mechanism, name, secret)
        })
    }

    /// Begins a login like [`Authenticator::begin_scram`], for a client that has sent its name earlier. The name in the
    /// message is ignored.
    pub fn begin_scram_as(
        &self,
        name: &str,
        mechanism: ScramMechanism,
        message: &[u8],
        secret: &[u8],
        entropy: &Entropy,
    ) -> Option<ScramExchange> {
        let verifier = |_: &str| self.scram_verifier(mechanism, name, secret);
        let mut exchange = ScramExchange::begin(mechanism, message, entropy.bytes(), verifier)?;
        name.clone_into(&mut exchange.name);
        Some(exchange)
    }

    fn scram_verifier(&self, mechanism: ScramMechanism, name: &str, secret: &[u8]) -> ScramVerifier {
        let known =
            self.role(name).and_then(|role| ScramVerifier::decode(role.verifiers.get(mechanism.kind())?));
        known.unwrap_or_else(|| ScramVerifier::unmatched(mechanism, name, secret))
    }

    /// Checks the last message of a SCRAM login. Returns the login, and the last message of the server.
    ///
    /// # Errors
    /// See [`Authenticator::log_in`].
    pub async fn log_in_with_scram(
        &self,
        origin: ClientOrigin,
        exchange: &ScramExchange,
        message: &[u8],
    ) -> Result<(Principal, String), LoginRefused> {
        let ScramExchange { mechanism, name, .. } = exchange;
        let check = |verifier: Option<&str>| {
            let unmatched = ScramVerifier::unmatched(*mechanism, name, &[]);
            exchange.finish(message, &verifier.and_then(ScramVerifier::decode).unwrap_or(unmatched))
        };
        self.log_in_with_proof(origin, name, mechanism.kind(), check).await
    }

    /// Accepts a login if `check` returns something for the role's verifier of this kind.
    async fn log_in_with_proof<T>(
        &self,
        origin: ClientOrigin,
        name: &str,
        kind: &str,
        check: impl FnOnce(Option<&str>) -> Option<T>,
    ) -> Result<(Principal, T), LoginRefused> {
        let Some(attempt) = self.throttle.begin(origin.address, name).await else {
            return Err(self.refuse(origin, name));
        };
        let role = self.role(name);
        let checked = check(role.as_ref().and_then(|role| role.verifiers.get(kind)).map(String::as_str));
        attempt.end(if checked.is_some() { Outcome::Accepted } else { Outcome::Refused });
        match role.zip(checked) {
            Some((role, checked)) => Ok((self.accept(origin, &role), checked)),
            None => Err(self.refuse(origin, name)),
        }
    }

    /// Returns the login of the role to which a verified client certificate belongs. `subject` is the certificate's
    /// name as ZooKeeper writes it (RFC 2253).
    pub fn log_in_with_certificate(&self, origin: ClientOrigin, subject: &str) -> Option<Principal> {
        let role = self.role_with(CERTIFICATE, subject);
        if role.is_none() {
            self.refuse(origin, subject);
        }
        role.map(|role| self.accept(origin, &role))
    }

    /// Believes the name of a client that need not log in. The name of a role gives exactly the permissions of that role, so
    /// that tests of grants mean something. With any other name, the client may do everything.
    ///
    /// # Errors
    /// If the role may not log in.
    pub fn trust_name(&self, origin: ClientOrigin, name: &str) -> Result<Principal, LoginRefused> {
        match (self.schema)().access.roles.get(name) {
            Some(role) if role.can_login => Ok(Principal::User(new_login(origin, role.id, name))),
            Some(_) => Err(LoginRefused),
            None => Ok(Principal::Anonymous),
        }
    }

    /// Works like [`Authenticator::trust_name`], for the token of a user.
    pub(crate) fn trust_token(&self, origin: ClientOrigin, token: &str) -> Result<Principal, LoginRefused> {
        let has_roles = !(self.schema)().access.roles.is_empty();
        let role = has_roles.then(|| self.role_with(TOKEN, &credentials::token_verifier(token))).flatten();
        role.map_or(Ok(Principal::Anonymous), |role| self.trust_name(origin, &role.name))
    }

    /// Returns whether some role has an access key with this id.
    pub fn knows_access_key(&self, id: &str) -> bool {
        let schema = (self.schema)();
        let mut keys =
            schema.access.roles.values().filter_map(|role| role.verifiers.get(credentials::ACCESS_KEY));
        keys.any(|key| credentials::AccessKey::parse(key).is_some_and(|key| key.id == id))
    }

    /// Sets the operator's token. Only the first call has an effect.
    pub fn set_operator_token(&self, token: String) {
        let _ = self.operator_token.set(credentials::token_verifier(&token));
    }

    fn now_s(&self) -> u64 {
        self.clock.wall_micros() / 1_000_000
    }

    /// Returns a role if it may log in.
    fn role(&self, name: &str) -> Option<Arc<Role>> {
        (self.schema)().access.roles.get(name).filter(|role| role.can_login).cloned()
    }

    /// Returns the role with this verifier if it may log in. Returns `None` if two roles have the verifier, because the
    /// client could be either of them.
    fn role_with(&self, kind: &str, verifier: &str) -> Option<Arc<Role>> {
        let schema = (self.schema)();
        let has_verifier =
            |role: &&Arc<Role>| role.verifiers.get(kind).is_some_and(|known| known == verifier);
        let mut roles = schema.access.roles.values().filter(has_verifier);
        let role = roles.next().filter(|role| role.can_login)?;
        if roles.next().is_some() { None } else { Some(role.clone()) }
    }

    fn accept(&self, origin: ClientOrigin, role: &Role) -> Principal {
        Principal::User(self.report(origin, role.id, &role.name, true))
    }

    fn refuse(&self, origin: ClientOrigin, name: &str) -> LoginRefused {
        let role = (self.schema)().access.roles.get(name).map(|role| role.id).unwrap_or_default();
        let name: String = name.chars().take(REPORTED_NAME_MAX).collect();
        self.report(origin, role, &name, false);
        LoginRefused
    }

    fn report(&self, origin: ClientOrigin, role: RoleId, name: &str, is_accepted: bool) -> Arc<Login> {
        let login = new_login(origin, role, name);
        if let Some(observer) = self.authorizer.observer() {
            observer.on_login(&login, is_accepted);
        }
        login
    }
}

/// Waits for a permit of a semaphore that is never closed.
async fn acquire(permits: &Arc<Semaphore>) -> OwnedSemaphorePermit {
    permits.clone().acquire_owned().await.expect("the semaphore is never closed")
}

fn new_login(origin: ClientOrigin, role: RoleId, name: &str) -> Arc<Login> {
    let ClientOrigin { protocol, address } = origin;
    Arc::new(Login { role, name: name.to_owned(), protocol, address })
}
