//! The requests in flight on one connection, and the order of their responses.
//!
//! Requests are queued in the order in which they arrive, and their responses are sent in the same order. A write
//! request waits until its log entry is applied. A read request waits for a barrier: the store confirms that the local
//! state includes all previously acknowledged writes. In both cases, an [`api::Completion`] ends the wait, on any
//! thread.
//!
//! The thread that completes the first request in the queue sends the response at once. Then it sends the responses of
//! the following requests, up to the first request that is not ready. So the response to a write is in the outbox
//! before the next log entry is applied. Only the connection's own task is woken, and only once for all these
//! responses.
//!
//! Locks are taken in this order: `accepting`, `is_fenced` and `queue` of [`ClientConnection`], then the server's state,
//! then the outbox.

mod blocked_reads;
mod list;
mod login;
mod service;

use std::{
    collections::VecDeque,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use api::{CompletionQueue, ReadTier};
use bytes::Bytes;
use core_types::{Error, MemoryReservation, is_injected};
use protocol_common::{ConnectionContext, FailureKind, RequestTimer};
use runtime::{
    panics,
    sync::{ConnectionMutex, ConnectionMutexGuard},
};

pub(crate) use self::{list::ConnectionList, login::RoleCredentials, service::Service};

use replicated_state::{LastRenewal, run_blocking};

use self::blocked_reads::{BlockedRead, BlockingWork, ReadBlocked};
use crate::{
    InjectedSessionBug,
    auth::ConnectionIds,
    errors::{self, ErrorAction, ErrorCode},
    ops::{ReadContext, ReadFn},
    request_stats::{LastResponse, RequestStats},
    watches::{ConnectionId, Watcher},
    wire::{
        jute::{JuteReader, put_i32},
        reply,
        request::opcode,
    },
    znode_tree::OperationError,
};

#[derive(Clone)]
pub(crate) enum ConnectionPhase {
    /// The session is being opened or resumed.
    Connecting,
    /// The session is open.
    Live(AttachedSession),
    /// The connection has ended.
    Over,
}

#[derive(Clone)]
pub(crate) struct AttachedSession {
    pub(crate) session: i64,
    /// Time of the client's last request. The session timeout begins at this time.
    pub(crate) heard: LastRenewal,
}

/// Type of a request in flight, which determines what the request waits for.
pub(crate) enum RequestStep {
    /// Connect request for a new session. Waits until the log entry that creates the session is applied.
    CreateSession { timeout_ms: u32, password: [u8; 16], knows_read_only: bool },
    /// Connect request for an existing session. Waits until the log entry that reattaches the session is applied.
    /// `password` is `None` if the client sent a password of the wrong length. The request then cannot succeed, and
    /// waits only for a barrier.
    ReattachSession {
        session: i64,
        password: Option<[u8; 16]>,
        last_zxid: i64,
        timeout_ms: u32,
        knows_read_only: bool,
    },
    /// A write request, which waits until its log entry is applied. Also used for getAllChildrenNumber while the znodes
    /// are counted in the background.
    Write { opcode: i32, closes_session: bool },
    /// A read request, which waits for a barrier and is then executed on the local state.
    Read { opcode: i32, read: ReadFn, record: Box<[u8]>, identity: Arc<ConnectionIds>, tries: u8 },
    /// A login, which waits until the credentials are checked.
    Login,
    /// A ping. Waits only for the responses to earlier requests.
    Ping,
    /// A request whose response is already known: this code and record. Waits only for the responses to earlier
    /// requests. If `zxid` is `None`, the response contains the current zxid.
    Immediate { code: ErrorCode, zxid: Option<i64>, record: Bytes, closes: bool },
}

impl RequestStep {
    /// Returns the opcode that the four-letter words show.
    fn opcode(&self) -> Option<i32> {
        match self {
            RequestStep::CreateSession { .. } | RequestStep::ReattachSession { .. } => {
                Some(opcode::CREATE_SESSION)
            }
            RequestStep::Write { opcode, .. } | RequestStep::Read { opcode, .. } => Some(*opcode),
            RequestStep::Ping => Some(opcode::PING),
            RequestStep::Login | RequestStep::Immediate { .. } => None,
        }
    }
}

/// A request in flight.
pub(crate) struct PendingRequest {
    xid: i32,
    step: RequestStep,
    since_ms: u64,
    memory: Option<MemoryReservation>,
    timer: Option<RequestTimer>,
    answer: Option<Result<Bytes, Error>>,
    /// `true` while the request waits for a background thread that reads from disk.
    is_waiting: bool,
}

impl PendingRequest {
    /// Records the end of the request in the metrics. A read that was executed has done so already.
    fn finish_timer(&self) {
        let Some((timer, answer)) = self.timer.zip(self.answer.as_ref()) else { return };
        timer.finish(match answer {
            Ok(result) => code_of(result).and_then(ErrorCode::failure_kind),
            Err(cause) => Some(FailureKind::of_error(cause)),
        });
    }

    fn is_ready(&self) -> bool {
        self.answer.is_some() || matches!(self.step, RequestStep::Ping | RequestStep::Immediate { .. })
    }
}

struct RequestQueue {
    phase: ConnectionPhase,
    /// Tag of the first request in the queue. A completion finds its request by this tag. The requests of a connection
    /// have consecutive tags.
    front_tag: u64,
    pending: VecDeque<PendingRequest>,
    /// Number of requests that wait for a background thread (`is_waiting`). The connection accepts further requests only
    /// if this number is 0.
    waiting: usize,
}

impl RequestQueue {
    fn find(&mut self, tag: u64) -> Option<&mut PendingRequest> {
        let index = tag.checked_sub(self.front_tag)?;
        self.pending.get_mut(usize::try_from(index).ok()?)
    }

    fn has_writes(&self) -> bool {
        self.pending.iter().any(|pending| matches!(pending.step, RequestStep::Write { .. }))
    }
}

/// Maximum number of attempts to execute a read request. If znodes are not in memory, a background thread loads them
/// before the next attempt. But the znodes may be evicted again before that attempt, so the last attempt reads from
/// disk itself.
const TRIES: u8 = 4;

/// Size of unsent responses above which a connection accepts no further requests, in bytes. The size is checked before
/// each request. So a client that sends many small requests with large responses has to wait, but is not disconnected
/// for exceeding `max_unsent_bytes` in [`protocol_common::ConnectionLimits`].
pub(crate) const PAUSE_BYTES: usize = 1 << 20;

/// A client connection, shared by the connection's own task and the threads that complete its requests.
pub(crate) struct ClientConnection {
    pub(crate) id: ConnectionId,
    pub(crate) context: ConnectionContext,
    pub(crate) watcher: Arc<Watcher>,
    /// Counters of requests and responses.
    pub(crate) request_stats: RequestStats,
    /// Data about the last response, for the four-letter word `cons`.
    pub(crate) last: LastResponse,
    /// Time at which the client connected, in milliseconds since 1970.
    pub(crate) since_ms: i64,
    pub(crate) service: Arc<Service>,
    queue: ConnectionMutex<RequestQueue>,
    /// Held while requests are read from the input and proposed.
    accepting: ConnectionMutex<()>,
    /// `true` if requests of this connection may no longer be proposed, not even requests that were already accepted.
    /// The lock is held while a request that had to wait for the disk is proposed.
    is_fenced: ConnectionMutex<bool>,
    own: Weak<ClientConnection>,
}

impl ClientConnection {
    pub(crate) fn new(mut context: ConnectionContext, service: Arc<Service>) -> Arc<ClientConnection> {
        let id = service.server.new_connection_id();
        let queue = RequestQueue {
            phase: ConnectionPhase::Connecting,
            front_tag: 0,
            pending: VecDeque::new(),
            waiting: 0,
        };
        service.server.request_stats.connections.fetch_add(1, Ordering::Relaxed);
        // The certificate is needed only here. Taking it out of the context frees its memory before the connection
        // ends.
        let identity = ConnectionIds::of(context.peer.ip(), context.certificate.take().as_deref());
        let listener = Arc::new(Watcher::new(context.outbox.clone(), identity));
        let (request_stats, since_ms) = (RequestStats::default(), service.server.wall_ms());
        let queue = ConnectionMutex::new(queue);
        let last = LastResponse::default();
        let (accepting, is_fenced) = (ConnectionMutex::new(()), ConnectionMutex::new(false));
        let connection = Arc::new_cyclic(|own| {
            let own = own.clone();
            ClientConnection {
                id,
                context,
                watcher: listener,
                request_stats,
                last,
                since_ms,
                service,
                queue,
                accepting,
                is_fenced,
                own,
            }
        });
        connection.service.connections.insert(&connection);
        connection.log_in_with_certificate();
        connection
    }

    fn lock(&self) -> ConnectionMutexGuard<'_, RequestQueue> {
        self.queue.lock()
    }

    /// Locks the acceptance of requests. The caller must hold the lock while it reads and proposes requests. Returns
    /// `None` if the connection accepts no more requests.
    pub(crate) fn accept_lock(&self) -> Option<ConnectionMutexGuard<'_, ()>> {
        let guard = self.accepting.lock();
        (!self.context.outbox.is_closed()).then_some(guard)
    }

    /// Closes the connection. After this call, no further request of this connection is proposed. Requests that were
    /// proposed before this call precede all later entries in the log.
    pub(crate) fn fence(&self) {
        self.context.outbox.close();
        drop(self.accepting.lock());
        *self.is_fenced.lock() = true;
    }

    pub(crate) fn phase(&self) -> ConnectionPhase {
        self.lock().phase.clone()
    }

    /// Returns the number of requests without a response.
    pub(crate) fn in_flight(&self) -> usize {
        self.lock().pending.len()
    }

    /// Returns `true` if the connection must not accept further requests for now. This is the case if `max_requests`
    /// requests are in flight, if a request waits for a background thread, or if the last request probably will.
    pub(crate) fn is_full(&self, max_requests: usize) -> bool {
        let queue = self.lock();
        // getAllChildrenNumber counts the znodes in the background, unless the znode has no children.
        let long_reads = [Some(opcode::GET_ALL_CHILDREN_NUMBER), Some(opcode::MULTI_READ)];
        let last = queue.pending.back();
        queue.pending.len() >= max_requests
            || queue.waiting > 0
            || last.is_some_and(|pending| long_reads.contains(&pending.step.opcode()))
    }

    /// Adds a request to the queue and returns the request's tag. Sends the response at once if it is already known and
    /// no other request is in flight. Reads and writes are `accepted` with their memory and their timer.
    pub(crate) fn push(
        &self,
        xid: i32,
        step: RequestStep,
        since_ms: u64,
        accepted: Option<(MemoryReservation, RequestTimer)>,
    ) -> u64 {
        let (memory, timer) = accepted.unzip();
        for stats in [&self.service.server.request_stats, &self.request_stats] {
            stats.outstanding.fetch_add(1, Ordering::Relaxed);
        }
        let mut queue = self.lock();
        let tag = queue.front_tag + queue.pending.len() as u64;
        let pending = PendingRequest { xid, step, since_ms, memory, timer, answer: None, is_waiting: false };
        queue.pending.push_back(pending);
        if queue.pending.len() == 1 {
            self.answer_ready(queue);
        }
        tag
    }

    fn deliver(&self, tag: u64, answer: Result<Bytes, Error>) {
        let mut queue = self.lock();
        let is_front = tag == queue.front_tag;
        // If the connection has ended, its queue is empty.
        let Some(pending) = queue.find(tag) else { return };
        pending.answer = Some(answer);
        if is_front {
            self.answer_ready(queue);
        }
    }

    /// Executes all read requests that are ahead of the write request `tag` in the queue. Called just before the write
    /// is applied, because these reads must not see its changes. The reads no longer need their barriers: the local
    /// state includes everything that was acknowledged before the write arrived, and the reads arrived even earlier.
    fn execute_reads_before(&self, tag: u64) {
        let mut queue = self.lock();
        let ahead = tag.saturating_sub(queue.front_tag) as usize;
        let mut found = false;
        for pending in queue.pending.iter_mut().take(ahead) {
            if pending.answer.is_none() && matches!(pending.step, RequestStep::Read { .. }) {
                pending.answer = Some(Ok(Bytes::new()));
                found = true;
            }
        }
        if found {
            self.answer_ready(queue);
        }
    }

    /// Records that a request waits for a background thread.
    fn mark_waiting(&self, tag: u64) {
        let mut queue = self.lock();
        if let Some(pending) = queue.find(tag) {
            pending.is_waiting = true;
            queue.waiting += 1;
        }
    }

    /// Records that a request no longer waits for a background thread.
    fn unmark_waiting(&self, tag: u64) {
        let mut queue = self.lock();
        if queue.find(tag).is_some_and(|pending| std::mem::take(&mut pending.is_waiting)) {
            queue.waiting -= 1;
        }
    }

    /// Sends the responses of the requests at the front of the queue, up to the first request that is not ready.
    fn answer_ready(&self, mut queue: ConnectionMutexGuard<'_, RequestQueue>) {
        let mut now_ms = None;
        while queue.pending.front().is_some_and(PendingRequest::is_ready) {
            let Some(mut pending) = queue.pending.pop_front() else { return };
            if let Some(work) = self.try_read(&queue, &mut pending) {
                (pending.answer, pending.is_waiting) = (None, true);
                queue.waiting += 1;
                queue.pending.push_front(pending);
                let tag = queue.front_tag;
                drop(queue);
                return self.run(BlockedRead { tag, what: work });
            }
            queue.front_tag += 1;
            queue.waiting -= usize::from(pending.is_waiting);
            drop(pending.memory.take());
            pending.finish_timer();
            let now_ms = *now_ms.get_or_insert_with(|| self.service.server.now_ms());
            let latency_ms = now_ms.saturating_sub(pending.since_ms);
            for stats in [&self.service.server.request_stats, &self.request_stats] {
                stats.answered(latency_ms);
            }
            if let Some(opcode) = pending.step.opcode() {
                self.last.answered(opcode, pending.xid, now_ms, latency_ms);
            }
            self.answer(&mut queue, pending, now_ms);
        }
    }

    /// Starts the background work that a read request waits for. The caller must not hold the lock of the queue.
    fn run(&self, blocked_read: BlockedRead) {
        let Some(connection) = self.own.upgrade() else { return };
        let store = self.service.server.lock().replica.tree.store().clone();
        run_blocking(&store, move |store| {
            let answer = store.and_then(|store| blocked_read.what.run(store));
            connection.unmark_waiting(blocked_read.tag);
            connection.deliver(blocked_read.tag, answer);
        });
    }

    /// Executes the request if it is a read request whose barrier is completed. If the read has to wait for the disk,
    /// sends no response and returns the work to wait for.
    fn try_read(&self, queue: &RequestQueue, pending: &mut PendingRequest) -> Option<BlockingWork> {
        let PendingRequest { xid, step, timer, answer: answer @ Some(Ok(_)), .. } = pending else {
            return None;
        };
        let RequestStep::Read { opcode, read, record, identity, tries } = step else { return None };
        // A client could queue many large reads and leave. They would hold the lock that `apply` needs.
        if self.context.outbox.is_closed() {
            return None;
        }
        let opcode = *opcode;
        *tries += 1;

        // The thread that completes a barrier also serves the Raft groups of all protocols, so it must not copy megabytes.
        // Only a write that follows forbids the delay, as described below.
        let is_large = opcode == opcode::MULTI_READ || self.context.outbox.unsent() > PAUSE_BYTES;
        if is_large && *tries == 1 && !queue.has_writes() {
            return Some(BlockingWork::Prefetch(Vec::new()));
        }

        let tier = if *tries < TRIES { ReadTier::Memory } else { ReadTier::Disk };
        let mut outcome = self.read(queue, *xid, *read, record, identity, tier);
        // A later write in the queue may already be in the log, and may be applied next. This read must not see the
        // changes of that write, so the read cannot wait for another attempt. It reads from disk now.
        if matches!(outcome, Err(ReadBlocked::Blocked(BlockingWork::Prefetch(_)))) && queue.has_writes() {
            outcome = self.read(queue, *xid, *read, record, identity, ReadTier::Disk);
        }
        match outcome {
            Ok(code) => timer.take()?.finish(code.failure_kind()),
            Err(ReadBlocked::Blocked(work)) => {
                if matches!(work, BlockingWork::Count(..)) {
                    *step = RequestStep::Write { opcode, closes_session: false };
                }
                return Some(work);
            }
            Err(ReadBlocked::Failed(cause)) => *answer = Some(Err(cause)),
        }
        None
    }

    fn answer(&self, queue: &mut RequestQueue, pending: PendingRequest, now_ms: u64) {
        let PendingRequest { xid, step, since_ms, answer, .. } = pending;
        let answer = answer.unwrap_or_else(|| Ok(Bytes::new()));
        match (step, answer) {
            (RequestStep::CreateSession { timeout_ms, password, knows_read_only }, Ok(result)) => {
                self.complete_create_session(
                    queue,
                    &result,
                    timeout_ms,
                    &password,
                    knows_read_only,
                    (since_ms, now_ms),
                );
            }
            (
                RequestStep::ReattachSession { session, password, last_zxid, timeout_ms, knows_read_only },
                Ok(result),
            ) => {
                // The password is valid only if the state machine has accepted it.
                let password = password.filter(|_| code_of(&result) == Some(ErrorCode::OK));
                let client = SessionReattach { session, password, last_zxid };
                self.complete_reattach_session(
                    queue,
                    client,
                    timeout_ms,
                    knows_read_only,
                    (since_ms, now_ms),
                );
            }
            (RequestStep::CreateSession { .. } | RequestStep::ReattachSession { .. }, Err(cause)) => {
                tracing::debug!(%cause, "could not open or resume a session");
                self.context.outbox.close();
            }
            (RequestStep::Write { closes_session, .. }, Ok(result)) => {
                self.note_zxid(zxid_of(&result));
                self.respond_result(xid, &result);
                let is_over =
                    matches!(code_of(&result), Some(ErrorCode::SESSION_EXPIRED | ErrorCode::SESSION_MOVED));
                if closes_session || is_over {
                    self.context.outbox.close();
                }
            }
            (RequestStep::Write { closes_session: true, .. }, Err(cause)) => {
                // The session still exists and will expire. But the client wanted to leave, so its connection is closed
                // too.
                self.respond_error(xid, &cause);
                self.context.outbox.close();
            }
            (RequestStep::Login, Ok(result)) => {
                self.respond_result(xid, &result);
                if code_of(&result) != Some(ErrorCode::OK) {
                    self.context.outbox.close();
                }
            }
            // [`ClientConnection::read`] has sent the response.
            (RequestStep::Read { .. }, Ok(_)) => {}
            (RequestStep::Ping, Ok(_)) => self.respond(xid, ErrorCode::OK, None, &[]),
            (RequestStep::Immediate { code, zxid, record, closes }, _) => {
                self.respond(xid, code, zxid, &record);
                if closes {
                    self.context.outbox.close();
                }
            }
            (
                RequestStep::Write { .. } | RequestStep::Read { .. } | RequestStep::Login | RequestStep::Ping,
                Err(cause),
            ) => self.respond_error(xid, &cause),
        }
    }

    /// Completes the connect request for a new session. `times_ms` contains the time of the request and the current
    /// time.
    fn complete_create_session(
        &self,
        queue: &mut RequestQueue,
        result: &[u8],
        timeout_ms: u32,
        password: &[u8; 16],
        knows_read_only: bool,
        times_ms: (u64, u64),
    ) {
        self.note_zxid(zxid_of(result));
        let Some(session) = session_of(result) else {
            tracing::error!("the state machine returned no session id");
            self.context.outbox.close();
            return;
        };
        let last_heard = self.service.server.lock().sessions.attach(
            session,
            self.id,
            &self.context.outbox,
            timeout_ms,
            times_ms,
        );
        let Some(last_heard) = last_heard else {
            // The session expired before the client got its id.
            self.context.outbox.close();
            return;
        };
        queue.phase = ConnectionPhase::Live(AttachedSession { session, heard: last_heard });
        self.context.outbox.write(|out| {
            reply::frame(out, |out| reply::connected(out, timeout_ms, session, password, knows_read_only));
        });
    }

    /// Completes the connect request for an existing session. The local state must include all writes that were
    /// acknowledged before the request.
    fn complete_reattach_session(
        &self,
        queue: &mut RequestQueue,
        client: SessionReattach,
        timeout_ms: u32,
        knows_read_only: bool,
        times_ms: (u64, u64),
    ) {
        let mut state = self.service.server.lock();
        let is_behind = client.last_zxid > state.replica.zxid;
        if is_behind && !is_injected!(state.replica.injected_bug, InjectedSessionBug::OldStateOnReturn) {
            // The client has seen a newer state on another server, so this node must not serve it.
            self.context.outbox.close();
            return;
        }
        self.note_zxid(state.replica.zxid);
        let last_heard = client.password.and_then(|_| {
            state.sessions.attach(client.session, self.id, &self.context.outbox, timeout_ms, times_ms)
        });
        drop(state);
        match (last_heard, client.password) {
            (Some(last_heard), Some(password)) => {
                let session = client.session;
                queue.phase = ConnectionPhase::Live(AttachedSession { session, heard: last_heard });
                self.context.outbox.write(|out| {
                    reply::frame(out, |out| {
                        reply::connected(out, timeout_ms, session, &password, knows_read_only);
                    });
                });
            }
            _ => {
                self.context.outbox.write(|out| {
                    reply::frame(out, |out| reply::no_session(out, knows_read_only));
                });
                self.context.outbox.close();
            }
        }
    }

    /// Executes a read request and appends the response to the outbox. The server's state stays locked until the end,
    /// so that no change can happen between the read, its watch and the response.
    fn read(
        &self,
        queue: &RequestQueue,
        xid: i32,
        read: ReadFn,
        record: &[u8],
        identity: &ConnectionIds,
        tier: ReadTier,
    ) -> Result<ErrorCode, ReadBlocked> {
        let session = if let ConnectionPhase::Live(live) = &queue.phase { live.session } else { 0 };
        let mut state = self.service.server.lock_for(&self.watcher);
        panics::inject("shared lock");
        state.replica.tree.set_read_tier(tier);
        let zxid = state.replica.zxid;
        self.note_zxid(zxid);
        let mut events = Vec::new();
        let mut read_context = ReadContext {
            state: &mut state,
            connection: self.id,
            session,
            watcher: &self.watcher,
            identity,
            events: &mut events,
            response_bytes: self.service.server.settings.max_response_bytes,
            budget: &self.context.budget,
            wants: Vec::new(),
            subtree_count: None,
            listed: None,
        };
        let outcome = self.context.outbox.write(|out| {
            let before = out.len();
            let mut outcome = Ok(ErrorCode::OK);
            reply::frame(out, |out| {
                let start = out.len();
                reply::header(out, xid, zxid, ErrorCode::OK);
                match read(&mut read_context, JuteReader::new(record), out) {
                    Ok(()) => {}
                    Err(OperationError::Code(code)) => {
                        outcome = Ok(code);
                        out.truncate(start);
                        reply::header(out, xid, zxid, code);
                    }
                    Err(error) => outcome = Err(error),
                }
            });
            if outcome.is_err() {
                out.truncate(before);
            } else if !read_context.events.is_empty() {
                out.splice(before..before, read_context.events.drain(..));
            }
            outcome
        });
        let ReadContext { wants, subtree_count, listed, .. } = read_context;
        let tree = &mut state.replica.tree;
        tree.set_read_tier(ReadTier::Memory);
        tree.trim(listed);
        outcome.map_err(|error| match (error, subtree_count) {
            (OperationError::WouldBlock, Some(subtree_count)) => {
                ReadBlocked::Blocked(BlockingWork::Count(subtree_count, zxid))
            }
            (OperationError::WouldBlock, None) => ReadBlocked::Blocked(BlockingWork::Prefetch(wants)),
            (error, _) => ReadBlocked::Failed(error.into()),
        })
    }

    /// Sends a response that consists of the xid and `result`: zxid, error code and record.
    fn respond_result(&self, xid: i32, result: &[u8]) {
        self.context.outbox.write(|out| {
            reply::frame(out, |out| {
                put_i32(out, xid);
                out.extend_from_slice(result);
            });
        });
    }

    /// Responds to a request that has failed in the store.
    fn respond_error(&self, xid: i32, error: &Error) {
        match errors::error_action(error) {
            ErrorAction::Code(code) => self.respond(xid, code, None, &[]),
            ErrorAction::Close => {
                tracing::debug!(%error, "closing the connection because a request failed");
                self.context.outbox.close();
            }
        }
    }

    /// Sends a response with this error code and record. If `zxid` is `None`, the response contains the current zxid.
    fn respond(&self, xid: i32, code: ErrorCode, zxid: Option<i64>, record: &[u8]) {
        let zxid = zxid.unwrap_or_else(|| {
            let zxid = self.service.server.lock_for(&self.watcher).replica.zxid;
            self.note_zxid(zxid);
            zxid
        });
        self.context.outbox.write(|out| {
            reply::frame(out, |out| {
                reply::header(out, xid, zxid, code);
                out.extend_from_slice(record);
            });
        });
    }

    fn note_zxid(&self, zxid: i64) {
        self.last.zxid.store(zxid, Ordering::Relaxed);
    }

    /// Records that the client has asked to close its session. The connection then stays open until the client has
    /// received the response.
    pub(crate) fn mark_closing_session(&self, session: i64) {
        self.service.server.lock().sessions.mark_closing(session, self.id);
    }

    /// Drops the pending requests and removes the connection's watches. Called when the connection has ended.
    pub(crate) fn end(&self) {
        let mut queue = self.lock();
        let phase = std::mem::replace(&mut queue.phase, ConnectionPhase::Over);
        let unanswered = queue.pending.len() as u64;
        self.service.server.request_stats.outstanding.fetch_sub(unanswered, Ordering::Relaxed);
        queue.front_tag += unanswered;
        queue.waiting = 0;
        queue.pending.clear();
        drop(queue);
        self.service.connections.remove(self.id);
        let mut state = self.service.server.lock();
        state.watches.remove_all(self.id);
        if let ConnectionPhase::Live(live) = phase {
            state.sessions.detach(live.session, self.id);
        }
        drop(state);
        self.service.server.request_stats.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A client that resumes its session.
struct SessionReattach {
    session: i64,
    /// `None` if the client has not sent a valid password.
    password: Option<[u8; 16]>,
    last_zxid: i64,
}

/// Receives the results of writes from the state machine.
impl CompletionQueue<Bytes> for ClientConnection {
    fn complete(&self, tag: u64, answer: Result<Bytes, Error>) {
        panics::inject("zookeeper completion");
        ClientConnection::deliver(self, tag, answer);
    }

    fn before_apply(&self, tag: u64) {
        ClientConnection::execute_reads_before(self, tag);
    }
}

/// Receives the completions of barriers, which have no result.
impl CompletionQueue<()> for ClientConnection {
    fn complete(&self, tag: u64, answer: Result<(), Error>) {
        ClientConnection::deliver(self, tag, answer.map(|()| Bytes::new()));
    }
}

/// Returns the zxid in a result of the state machine.
fn zxid_of(result: &[u8]) -> i64 {
    result.first_chunk().map_or(0, |bytes| i64::from_be_bytes(*bytes))
}

/// Returns the error code in a result of the state machine.
fn code_of(result: &[u8]) -> Option<ErrorCode> {
    result.get(8..12)?.try_into().ok().map(|bytes| ErrorCode::from_number(i32::from_be_bytes(bytes)))
}

/// Returns the session id in the result of opening a session.
fn session_of(result: &[u8]) -> Option<i64> {
    result.get(12..20)?.try_into().ok().map(i64::from_be_bytes)
}

/// Records the time of a client's last heartbeat.
pub(crate) fn record_heartbeat(last_heard: &AtomicU64, now_ms: u64) {
    last_heard.store(now_ms, Ordering::Relaxed);
}
