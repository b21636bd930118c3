//! The connection handler: the protocol of one client connection, without I/O.
//!
//! A connection starts with a connect request or a four-letter word. Further requests are accepted once the session is
//! open. If clients must log in, the first of them must be a login. [`crate::client_connection`] sends the responses.

use std::{
    borrow::Cow,
    sync::{Arc, atomic::Ordering},
};

use api::{Action, Completion, Principal, ResourceName};
use bytes::{Buf, Bytes, BytesMut};
use core_types::{MemoryReservation, is_injected};
use credentials::{DigestResponse, DigestService};
use protocol_common::{CloseReason, ConnectionContext, ConnectionHandler, RequestTimer};
use runtime::panics;

use crate::{
    InjectedSessionBug,
    access::ZnodeAccess,
    client_connection::{
        AttachedSession, ClientConnection, ConnectionPhase, PAUSE_BYTES, RequestStep, RoleCredentials,
        Service, record_heartbeat,
    },
    errors::ErrorCode,
    four_letter_words::{self, CommandInput},
    ops::{self, Operation, OperationHandler},
    transaction::{Transaction, TransactionKind},
    wire::{
        Frame, LENGTH_BYTES, frame,
        jute::{JuteError, JuteReader, put_str},
        reply,
        request::{self, ConnectRequest, Credentials, RequestHeader, opcode},
    },
};

/// Maximum size of credentials that are checked as a name and a password, in bytes. No role has longer ones, and they
/// would take much memory while thousands of clients wait for their logins.
const MAX_LOGIN_BYTES: usize = 4 << 10;

/// Encoding of a null buffer.
const NULL: [u8; 4] = (-1i32).to_be_bytes();

/// The connection handler of the ZooKeeper protocol.
pub(crate) struct ZkConnectionHandler {
    connection: Arc<ClientConnection>,
    greeted: bool,
    attached_session: Option<AttachedSession>,
    holds_back: bool,
    /// `true` after a request that closes the connection. Later requests are ignored.
    ending: bool,
    /// The nonce to which the client has to respond next in a SASL exchange.
    sasl_nonce: Option<String>,
}

impl ZkConnectionHandler {
    pub(crate) fn new(context: ConnectionContext, service: Arc<Service>) -> ZkConnectionHandler {
        let connection = ClientConnection::new(context, service);
        let (greeted, holds_back, ending) = (false, false, false);
        ZkConnectionHandler {
            connection,
            greeted,
            attached_session: None,
            holds_back,
            ending,
            sasl_nonce: None,
        }
    }

    fn service(&self) -> &Service {
        &self.connection.service
    }

    /// Adds `count` to the number of received requests.
    fn received(&self, count: u64) {
        for stats in [&self.service().server.request_stats, &self.connection.request_stats] {
            stats.received.fetch_add(count, Ordering::Relaxed);
        }
    }

    fn on_first_bytes(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        let (identity, authorizer) = (self.connection.watcher.identity(), &self.service().store.authorizer);
        let check = |permission| authorizer.check(identity.principal(), permission, &ResourceName::Cluster);
        match four_letter_words::parse_command(self.service(), input, check) {
            CommandInput::Word(answer) => {
                self.connection.context.outbox.push(answer.as_bytes());
                return Err(CloseReason::because("a four-letter word was answered"));
            }
            CommandInput::Unfinished => return Ok(()),
            CommandInput::Nothing => {}
        }
        let body = match frame(input, self.service().server.settings.max_request_bytes) {
            Frame::Whole(body) => body,
            Frame::Unfinished => return Ok(()),
            Frame::Unreasonable => return Err(CloseReason::because("not a ZooKeeper client")),
        };
        let connect =
            request::connect(body).map_err(|JuteError| CloseReason::because("malformed connect request"))?;
        self.greeted = true;
        let length = LENGTH_BYTES + body.len();
        self.connect(connect)?;
        input.advance(length);
        Ok(())
    }

    fn connect(&self, connect: ConnectRequest<'_>) -> Result<(), CloseReason> {
        let server = &self.service().server;
        let now_ms = server.now_ms();
        let timeout_ms = server.settings.session_timeout_ms(connect.timeout_ms);
        let knows_read_only = connect.knows_read_only;
        self.received(1);
        if connect.session != 0 {
            let (session, last_zxid) = (connect.session, connect.last_zxid);
            let password = connect.password.try_into().ok();
            let step =
                RequestStep::ReattachSession { session, password, last_zxid, timeout_ms, knows_read_only };
            let tag = self.connection.push(0, step, now_ms, None);
            match password {
                Some(password) => self.reattach_session(session, password, last_zxid, timeout_ms, tag),
                None => {
                    self.service().barrier(&Principal::Node, Completion::new(self.connection.clone(), tag))
                }
            }
            return Ok(());
        }
        if connect.last_zxid > server.lock().replica.zxid {
            return Err(CloseReason::because("the client has seen a newer state than this node has"));
        }
        let password = server.entropy.bytes();
        let transaction_kind = TransactionKind::CreateSession { timeout_ms, password };
        let entry = self.entry(0, transaction_kind);
        let tag = self.connection.push(
            0,
            RequestStep::CreateSession { timeout_ms, password, knows_read_only },
            now_ms,
            None,
        );
        self.propose(Principal::Node, &entry, tag);
        Ok(())
    }

    /// Moves a session to this connection. The connect response is sent only after all requests from the session's old
    /// connection are completed. Otherwise, a client that has lost the response to a write could find the znode
    /// unchanged and repeat the write, although the first write is still in the log and will be applied.
    ///
    /// Requests from an old connection on another node are rejected if they come later in the log.
    fn reattach_session(&self, session: i64, password: [u8; 16], last_zxid: i64, timeout_ms: u32, tag: u64) {
        let server = &self.service().server;
        let state = server.lock();
        let known = state.replica.sessions.get(&session);
        // A client with a wrong password must not close the session's current connection.
        let is_known =
            known.is_some_and(|known| known.password == password) && last_zxid <= state.replica.zxid;
        let before = state.sessions.on(session).filter(|_| is_known);
        drop(state);
        if let Some(connection) = before.and_then(|id| self.service().connections.get(id)) {
            connection.fence();
        }
        if is_injected!(server.settings.injected_bug, InjectedSessionBug::OldStateOnReturn) {
            let mut result = Vec::new();
            reply::tail(&mut result, 0, ErrorCode::OK);
            return Completion::new(self.connection.clone(), tag).complete(Ok(Bytes::from(result)));
        }
        self.propose(
            Principal::Node,
            &self.entry(session, TransactionKind::ReattachSession { timeout_ms, password, last_zxid }),
            tag,
        );
    }

    /// Creates an entry for a session on this connection.
    fn entry<'a>(&self, session: i64, transaction_kind: TransactionKind<'a>) -> Transaction<'a> {
        let server = &self.service().server;
        Transaction {
            connection: server.global_connection_id(self.connection.id),
            ..Transaction::plain(server.wall_ms(), session, transaction_kind)
        }
    }

    /// Accepts the requests at the start of `input`.
    fn requests(
        &mut self,
        attached_session: &AttachedSession,
        input: &mut BytesMut,
    ) -> Result<(), CloseReason> {
        let connection = self.connection.clone();
        let Some(_taking) = connection.accept_lock() else {
            input.clear();
            return Ok(());
        };
        let now_ms = self.service().server.now_ms();
        let max_bytes = self.service().server.settings.max_request_bytes;
        let mut taken = 0;
        let mut count = 0;
        let outcome = loop {
            if self.ending {
                taken = input.len();
                break Ok(());
            }
            if self.is_full() {
                self.holds_back = true;
                break Ok(());
            }
            match frame(&input[taken..], max_bytes) {
                Frame::Whole(body) => {
                    taken += LENGTH_BYTES + body.len();
                    count += 1;
                    if let Err(JuteError) = self.request(attached_session.session, body, now_ms) {
                        break Err(CloseReason::because("a request has no header or malformed credentials"));
                    }
                }
                Frame::Unfinished => break Ok(()),
                Frame::Unreasonable => {
                    break Err(CloseReason::because(
                        "the length of a request is negative or above the limit",
                    ));
                }
            }
        };
        // An incomplete request does not keep the session alive. Otherwise, a client could do so with single bytes.
        if count > 0 || self.holds_back {
            record_heartbeat(&attached_session.heard, now_ms);
        }
        self.received(count);
        input.advance(taken);
        outcome
    }

    fn request(&mut self, session: i64, body: &[u8], now_ms: u64) -> Result<(), JuteError> {
        let mut input = JuteReader::new(body);
        panics::inject("zookeeper decoder");
        let header = request::header(&mut input)?;
        if !matches!(header.opcode, opcode::AUTH | opcode::SASL) && !self.is_logged_in() {
            self.end(header, ErrorCode::SESSION_CLOSED_REQUIRE_SASL_AUTH, 0, now_ms);
            return Ok(());
        }
        match header.opcode {
            opcode::PING => {
                self.connection.push(header.xid, RequestStep::Ping, now_ms, None);
            }
            opcode::AUTH => {
                let credentials = request::credentials(&mut input)?;
                self.authenticate(header, credentials, now_ms);
            }
            opcode::SASL => {
                let token = input.buffer()?.unwrap_or_default();
                self.on_sasl_token(header, token, now_ms);
            }
            code => match ops::find(code) {
                // ZooKeeper also closes the connection after an unknown opcode. The zxid in the response is -1, because
                // the request has taken no zxid.
                None => self.end(header, ErrorCode::UNIMPLEMENTED, -1, now_ms),
                Some((row, operation)) => {
                    let timer = self.service().metrics[row].begin(self.connection.context.peer.ip());
                    if let Err(code) = self.execute(session, header, operation, input, now_ms, timer) {
                        timer.finish(code.failure_kind());
                        self.reject(header, code, now_ms);
                    }
                }
            },
        }
        Ok(())
    }

    /// Returns true if the client has logged in, or if it need not.
    fn is_logged_in(&self) -> bool {
        let service = self.service();
        !service.authenticator.is_required()
            || service.group.authorize(self.connection.watcher.identity().principal(), Action::Read).is_ok()
    }

    /// Adds to the connection the ids that the credentials prove. The new ids apply to later requests and to all later
    /// watch events, even if the watch was set before.
    ///
    /// If clients must log in, the first credentials with a password are also a login. Later ones only add ids, because
    /// clients use them for access control lists.
    fn authenticate(&mut self, header: RequestHeader, credentials: Credentials<'_>, now_ms: u64) {
        let super_digest = self.service().server.settings.super_digest.as_deref();
        let watcher = &self.connection.watcher;
        let Some(identity) = watcher.identity().with(credentials.scheme, credentials.auth, super_digest)
        else {
            self.connection.count_failed_login();
            return self.end(header, ErrorCode::AUTH_FAILED, 0, now_ms);
        };
        let is_login = self.service().authenticator.is_required()
            && identity.login().is_none()
            && credentials.scheme == "digest";
        if let Some(credentials) = credentials.auth.filter(|auth| is_login && auth.len() <= MAX_LOGIN_BYTES) {
            let role_credentials = RoleCredentials::Digest { credentials: credentials.to_vec(), identity };
            return self.connection.log_in(header.xid, role_credentials, now_ms);
        }
        watcher.identify(identity);
        self.accept(header, Bytes::new(), now_ms);
    }

    /// Handles a client's token in a SASL exchange ([`DigestService`]). An empty token begins an exchange.
    fn on_sasl_token(&mut self, header: RequestHeader, token: &[u8], now_ms: u64) {
        let nonce = self.sasl_nonce.take();
        if token.is_empty() {
            let nonce = core_types::to_hex(&self.service().server.entropy.bytes::<16>());
            let mut record = Vec::new();
            put_str(&mut record, &DigestService::ZOOKEEPER.challenge(&nonce));
            self.sasl_nonce = Some(nonce);
            return self.accept(header, record.into(), now_ms);
        }
        // Other mechanisms, such as GSSAPI, begin with a token. Without roles, the server responds to them like a
        // ZooKeeper server without SASL. It must not do so after an empty token: `kazoo` would send the next one at
        // once, without end.
        if nonce.is_none() && !self.service().has_roles() {
            return self.accept(header, Bytes::from_static(&NULL), now_ms);
        }
        match nonce.and_then(|nonce| DigestResponse::parse(DigestService::ZOOKEEPER, token, nonce)) {
            Some(response) => self.connection.log_in(header.xid, RoleCredentials::Sasl(response), now_ms),
            None => {
                self.connection.count_failed_login();
                // Java's clients expect a token even in an error response.
                self.end_with(header, ErrorCode::AUTH_FAILED, 0, Bytes::from_static(&NULL), now_ms);
            }
        }
    }

    /// Confirms a request that belongs to a login. The response has no zxid.
    fn accept(&self, header: RequestHeader, record: Bytes, now_ms: u64) {
        let step = RequestStep::Immediate { code: ErrorCode::OK, zxid: Some(0), record, closes: false };
        self.connection.push(header.xid, step, now_ms, None);
    }

    /// Sends an error as the last response and closes the connection.
    fn end(&mut self, header: RequestHeader, code: ErrorCode, zxid: i64, now_ms: u64) {
        self.end_with(header, code, zxid, Bytes::new(), now_ms);
    }

    fn end_with(&mut self, header: RequestHeader, code: ErrorCode, zxid: i64, record: Bytes, now_ms: u64) {
        self.ending = true;
        let step = RequestStep::Immediate { code, zxid: Some(zxid), record, closes: true };
        self.connection.push(header.xid, step, now_ms, None);
    }

    fn execute(
        &mut self,
        session: i64,
        header: RequestHeader,
        operation: &'static Operation,
        mut record: JuteReader<'_>,
        now_ms: u64,
        timer: RequestTimer,
    ) -> Result<(), ErrorCode> {
        panics::inject("zookeeper handler");
        let identity = self.connection.watcher.identity();
        let znode_access =
            ZnodeAccess { authorizer: &self.service().store.authorizer, principal: identity.principal() };
        let decode = match operation.run {
            OperationHandler::Read(read, check) => {
                let record = match znode_access.is_limited() {
                    true => check(record, &znode_access)?,
                    false => Cow::Borrowed(record.rest()),
                };
                let memory = self.reserve_memory(record.len())?;
                let step = RequestStep::Read {
                    opcode: header.opcode,
                    read,
                    record: record.into(),
                    identity: identity.clone(),
                    tries: 0,
                };
                let tag = self.connection.push(header.xid, step, now_ms, Some((memory, timer)));
                self.service().barrier(identity.principal(), Completion::new(self.connection.clone(), tag));
                return Ok(());
            }
            OperationHandler::Write(decode) => decode,
        };
        // The size of the request is reserved, because the log entry is about as large as the request.
        let bytes = record.rest().len();
        let mut transaction_kind = decode(&mut record).map_err(|_| ErrorCode::MARSHALLING_ERROR)?;
        znode_access.check_transaction(&transaction_kind)?;
        self.service().reject_sasl_ids_without_roles(&mut transaction_kind);
        let closes_session = transaction_kind == TransactionKind::CloseSession;
        let (ids, enforces_quotas) = (identity.ids().collect(), self.service().server.settings.enforce_quota);
        let user = identity.login().map(|login| login.role);
        let entry = Transaction {
            cxid: header.xid,
            ids,
            user,
            enforces_quotas,
            ..self.entry(session, transaction_kind)
        };
        let memory = self.reserve_memory(bytes)?;
        if closes_session {
            self.ending = true;
            self.connection.mark_closing_session(session);
        }
        let step = RequestStep::Write { opcode: header.opcode, closes_session };
        let tag = self.connection.push(header.xid, step, now_ms, Some((memory, timer)));
        self.propose(identity.principal().clone(), &entry, tag);
        Ok(())
    }

    /// Proposes an entry for the request `tag`. Clients log in only after they have connected, so the node itself is
    /// the principal of connect requests.
    fn propose(&self, principal: Principal, entry: &Transaction<'_>, tag: u64) {
        let completion = Completion::new(self.connection.clone(), tag);
        self.connection.service.propose(principal, entry, completion, Some((&self.connection, tag)));
    }

    fn reject(&self, header: RequestHeader, code: ErrorCode, now_ms: u64) {
        self.connection.push(
            header.xid,
            RequestStep::Immediate { code, zxid: None, record: Bytes::new(), closes: false },
            now_ms,
            None,
        );
    }

    /// Reserves memory for a request until its response.
    fn reserve_memory(&self, bytes: usize) -> Result<MemoryReservation, ErrorCode> {
        self.connection.context.budget.pool().try_reserve(bytes).ok_or(ErrorCode::THROTTLED)
    }
}

impl ConnectionHandler for ZkConnectionHandler {
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        self.holds_back = false;
        if self.ending {
            input.clear();
            return Ok(());
        }
        if !self.greeted {
            self.on_first_bytes(input)?;
        }
        if self.attached_session.is_none() {
            match self.connection.phase() {
                ConnectionPhase::Live(live) => self.attached_session = Some(live),
                ConnectionPhase::Connecting | ConnectionPhase::Over => {
                    self.holds_back = self.greeted && !input.is_empty();
                    return Ok(());
                }
            }
        }
        match self.attached_session.clone() {
            Some(live) if !input.is_empty() => self.requests(&live, input),
            _ => Ok(()),
        }
    }

    fn principal(&self) -> Option<Principal> {
        let has_session =
            self.attached_session.is_some() || matches!(self.connection.phase(), ConnectionPhase::Live(_));
        let needs_login = self.service().authenticator.is_required();
        let identity = self.connection.watcher.identity();
        (has_session && (!needs_login || identity.login().is_some())).then(|| identity.principal().clone())
    }

    fn in_flight(&self) -> usize {
        self.connection.in_flight()
    }

    fn is_full(&self) -> bool {
        if self.attached_session.is_none() && self.greeted {
            return matches!(self.connection.phase(), ConnectionPhase::Connecting);
        }
        self.connection.is_full(self.service().server.settings.in_flight)
            || self.connection.context.outbox.unsent() > PAUSE_BYTES
    }

    fn has_unread_requests(&self) -> bool {
        self.holds_back
    }
}

impl Drop for ZkConnectionHandler {
    fn drop(&mut self) {
        self.connection.end();
    }
}
