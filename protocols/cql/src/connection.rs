//! Defines [`Connection`], with which any thread can answer the requests of a client connection.
//!
//! A [`RequestTag`] contains the data that a response needs from its request, such as the stream id. The tag is encoded
//! as a number, which the executor returns together with the result. It names the slot that has the
//! request's size and timer. The thread that has a result encodes the response directly into the outbox.

mod statements;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
};

use api::{CompletionQueue, Consistency, Principal};
use core_types::{Error, MemoryReservation};
use protocol_common::{
    ClientOrigin, ConnectionContext, MemoryBudget, Outbox, RequestTimer, certificate_subject,
};
use runtime::{panics, sync::ConnectionMutex};
use slab::Slab;

pub(crate) use self::statements::HandleStatement;
use crate::{
    CqlServer,
    cql_error::{CqlError, StoreOperation},
    errors,
    limits::REQUEST_OVERHEAD_BYTES,
    messages::{ResultBody, StatementOutcome, StatementResult},
    prepared_statements::metadata_id_of,
    traces::Trace,
    wire::{
        Version,
        compression::Compression,
        response::{self, ErrorCode, ErrorResponse, ResponseHeader, SentColumns},
    },
};

/// Number of slots for requests that an idle connection keeps.
const IDLE_SLOTS: usize = 256;

/// The client's knowledge of the columns in a statement's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KnownColumns {
    /// The client knows no columns, so the response describes them.
    None,
    /// The client knows the current columns, so the response leaves them out.
    Current,
    /// The client knows columns that have changed since, so the response describes the new ones.
    Outdated,
}

/// The data about a request that is still needed when the result arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestTag {
    /// Header of the response, without the id of the trace and the timer.
    pub(crate) head: ResponseHeader,
    /// True if the connection has a trace for the request.
    pub(crate) has_trace: bool,
    /// Position of the request in [`AcceptedRequests::slots`].
    slot: u32,
    pub(crate) known_columns: KnownColumns,
    /// True if the request only reads rows, so an unknown outcome is a read timeout.
    pub(crate) is_read: bool,
}

impl RequestTag {
    const VERSION_BIT: u32 = 48;
    const READ: u64 = 1 << 56;
    const TRACE: u64 = 1 << 57;
    const SNAPPY: u64 = 1 << 58;
    const LZ4: u64 = 1 << 59;
    const CURRENT: u64 = 1 << 60;
    const OUTDATED: u64 = 1 << 61;

    /// Encodes the tag as a number: 16 bits for the stream id, 32 bits for `slot`, 8 bits for the protocol version,
    /// and one bit each for `is_read`, `has_trace`, the two compression algorithms and two values of `known_columns`.
    pub(crate) fn tag(self) -> u64 {
        u64::from(self.head.stream as u16)
            | u64::from(self.slot) << 16
            | (self.head.version as u64) << RequestTag::VERSION_BIT
            | if self.is_read { RequestTag::READ } else { 0 }
            | if self.has_trace { RequestTag::TRACE } else { 0 }
            | match self.head.compression {
                None => 0,
                Some(Compression::Snappy) => RequestTag::SNAPPY,
                Some(Compression::Lz4) => RequestTag::LZ4,
            }
            | match self.known_columns {
                KnownColumns::None => 0,
                KnownColumns::Current => RequestTag::CURRENT,
                KnownColumns::Outdated => RequestTag::OUTDATED,
            }
    }

    fn of_tag(tag: u64) -> RequestTag {
        let has = |flag| tag & flag != 0;
        // Every tag contains a supported version.
        let version =
            Version::from_number((tag >> RequestTag::VERSION_BIT) as u8).unwrap_or(Version::HIGHEST);
        let compression = match (has(RequestTag::SNAPPY), has(RequestTag::LZ4)) {
            (true, _) => Some(Compression::Snappy),
            (_, true) => Some(Compression::Lz4),
            _ => None,
        };
        let known_columns = match (has(RequestTag::CURRENT), has(RequestTag::OUTDATED)) {
            (true, _) => KnownColumns::Current,
            (_, true) => KnownColumns::Outdated,
            _ => KnownColumns::None,
        };
        RequestTag {
            head: ResponseHeader {
                version,
                stream: tag as u16 as i16,
                compression,
                trace_id: None,
                timer: None,
            },
            has_trace: has(RequestTag::TRACE),
            slot: (tag >> 16) as u32,
            known_columns,
            is_read: has(RequestTag::READ),
        }
    }
}

/// Holds what the tags of the requests in flight cannot contain, because a tag is only a number.
struct AcceptedRequests {
    memory: MemoryReservation,
    /// The bytes that each request has in `memory`, and its timer.
    slots: Slab<(usize, Option<RequestTimer>)>,
}

/// The part of a connection's state that is needed to answer requests. All threads share it.
pub(crate) struct Connection {
    server: Arc<CqlServer>,
    peer: SocketAddr,
    outbox: Arc<Outbox>,
    budget: Arc<MemoryBudget>,
    accepted: ConnectionMutex<AcceptedRequests>,
    in_flight: AtomicUsize,
    /// The client as the authorizer knows it. Not set until the client has logged in, if it must.
    principal: OnceLock<Principal>,
    /// Keyspace that the client has selected with `USE`.
    keyspace: ConnectionMutex<Option<Arc<str>>>,
    /// Traces of requests that are not answered yet, by stream id.
    traces: ConnectionMutex<BTreeMap<i16, Trace>>,
}

impl Connection {
    pub(crate) fn new(context: ConnectionContext, server: Arc<CqlServer>) -> Connection {
        let ConnectionContext { peer, certificate, outbox, budget, .. } = context;
        let authenticator = &server.authenticator;
        let principal = match authenticator.is_required() {
            // A client whose certificate belongs to no role must send a password.
            true => certificate.and_then(|certificate| {
                let origin = ClientOrigin { protocol: crate::NAME, address: peer.ip() };
                authenticator.log_in_with_certificate(origin, &certificate_subject(&certificate)?)
            }),
            false => Some(Principal::Anonymous),
        };
        Connection {
            server,
            peer,
            outbox,
            accepted: ConnectionMutex::new(AcceptedRequests {
                memory: budget.pool().reserve(0),
                slots: Slab::new(),
            }),
            budget,
            in_flight: AtomicUsize::new(0),
            principal: principal.map_or_else(OnceLock::new, OnceLock::from),
            keyspace: ConnectionMutex::default(),
            traces: ConnectionMutex::default(),
        }
    }

    /// Accepts a request whose body has `frame_bytes` bytes, and reserves memory for the request. The returned tag must
    /// be passed to [`Connection::answer`] with the result, which releases the memory.
    ///
    /// # Errors
    /// Returns `Overloaded`, without reserving memory, if the memory budget is used up.
    pub(crate) fn admit(
        &self,
        head: ResponseHeader,
        frame_bytes: usize,
        known_columns: KnownColumns,
        is_read: bool,
    ) -> Result<RequestTag, ErrorResponse> {
        let bytes = frame_bytes + REQUEST_OVERHEAD_BYTES;
        let AcceptedRequests { memory, slots } = &mut *self.accepted.lock();
        memory.move_to(self.budget.pool());
        if !memory.try_resize(memory.bytes() + bytes) {
            return Err(ErrorResponse::new(
                ErrorCode::Overloaded,
                "The memory budget for requests in flight is used up; try again later",
            ));
        }
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        let has_trace = head.trace_id.is_some();
        let slot = slots.insert((bytes, head.timer)) as u32;
        let head = ResponseHeader { trace_id: None, timer: None, ..head };
        Ok(RequestTag { head, has_trace, slot, known_columns, is_read })
    }

    pub(crate) fn server(&self) -> &CqlServer {
        &self.server
    }

    pub(crate) fn peer(&self) -> SocketAddr {
        self.peer
    }

    /// Returns the client as the authorizer knows it, or `None` if the client still has to log in.
    pub(crate) fn principal(&self) -> Option<&Principal> {
        self.principal.get()
    }

    /// Answers the AUTH_RESPONSE with this tag, and releases the request's memory. `outcome` contains the client if its
    /// credentials are right.
    pub(crate) fn answer_login(&self, request_tag: RequestTag, outcome: Result<Principal, ErrorResponse>) {
        // The client may send the next request as soon as it has the response.
        let outcome = outcome.map(|principal| drop(self.principal.set(principal)));
        self.finish(request_tag, outcome.as_ref().err(), |out| match &outcome {
            Ok(()) => response::auth_success(out, request_tag.head),
            Err(failure) => response::error(out, request_tag.head, failure),
        });
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight.load(Ordering::Acquire)
    }

    pub(crate) fn keyspace(&self) -> Option<Arc<str>> {
        self.keyspace.lock().clone()
    }

    pub(crate) fn outbox(&self) -> &Arc<Outbox> {
        &self.outbox
    }

    /// Sends a response. `encode` appends the response to the outbox's buffer.
    pub(crate) fn send(&self, encode: impl FnOnce(&mut Vec<u8>)) {
        self.outbox.write(encode);
    }

    /// Keeps the trace of a request until the response is sent.
    pub(crate) fn add_trace(&self, stream: i16, trace: Trace) {
        self.traces.lock().insert(stream, trace);
    }

    /// Ends the trace of a request, if it has one. Called before the response with this header is sent, because the
    /// client may read the trace as soon as it has the response.
    pub(crate) fn end_trace(&self, head: ResponseHeader) {
        if head.trace_id.is_some()
            && let Some(trace) = self.take_trace(head.stream)
        {
            trace.finish();
        }
    }

    fn take_trace(&self, stream: i16) -> Option<Trace> {
        self.traces.lock().remove(&stream)
    }

    /// Returns the response for a failed statement.
    pub(crate) fn error_response(&self, error: CqlError) -> ErrorResponse {
        errors::error_response(error, &self.server.catalog.cluster())
    }

    /// Sends the result of the request with this tag to the client, and releases the request's memory.
    fn answer(&self, tag: u64, outcome: StatementOutcome) {
        let request_tag = RequestTag::of_tag(tag);
        match outcome.as_ref().map(|result| &result.body) {
            Ok(ResultBody::SetKeyspace(name)) => {
                *self.keyspace.lock() = Some(name.as_str().into());
            }
            // Remove the prepared statements that use the changed table or keyspace before the response is sent. The
            // client may execute such a statement as soon as it has the response.
            Ok(ResultBody::SchemaChange(changed)) => self.server.statements.forget(changed),
            Ok(ResultBody::Void | ResultBody::Rows(_)) | Err(_) => {}
        }
        let trace = if request_tag.has_trace { self.take_trace(request_tag.head.stream) } else { None };
        let head = ResponseHeader { trace_id: trace.as_ref().map(Trace::id), ..request_tag.head };
        let outcome = outcome.map_err(|error| self.error_response(error));
        let encode_outcome = |out: &mut Vec<u8>| match &outcome {
            Ok(result) => encode(out, head, request_tag.known_columns, result),
            Err(failure) => response::error(out, head, failure),
        };
        if head.compression.is_none() && trace.is_none() {
            return self.finish(request_tag, outcome.as_ref().err(), encode_outcome);
        }
        // Compressing a large response takes long, so do it while the outbox is not locked.
        let mut encoded = Vec::new();
        encode_outcome(&mut encoded);
        // The client may read the trace as soon as it has the response.
        if let Some(trace) = trace {
            trace.finish();
        }
        self.finish(request_tag, outcome.as_ref().err(), |out| out.extend_from_slice(&encoded));
    }

    /// Sends the response to an accepted request. From then on, the request is no longer in flight.
    fn finish(
        &self,
        request_tag: RequestTag,
        failure: Option<&ErrorResponse>,
        encode: impl FnOnce(&mut Vec<u8>),
    ) {
        self.release(request_tag).finish_timer(failure);
        self.send(|out| {
            encode(out);
            self.in_flight.fetch_sub(1, Ordering::Release);
        });
    }

    /// Releases the memory and the slot of a request. Returns the header with its timer.
    fn release(&self, request_tag: RequestTag) -> ResponseHeader {
        let AcceptedRequests { memory, slots } = &mut *self.accepted.lock();
        let (bytes, timer) = slots.remove(request_tag.slot as usize);
        memory.resize(memory.bytes() - bytes);
        if slots.is_empty() && slots.capacity() > IDLE_SLOTS {
            *slots = Slab::new();
        }
        ResponseHeader { timer, ..request_tag.head }
    }
}

impl CompletionQueue<StatementOutcome> for Connection {
    fn complete(&self, tag: u64, answer: Result<StatementOutcome, Error>) {
        panics::inject("cql completion");
        self.answer(tag, answer.unwrap_or_else(|cause| Err(lost(cause, RequestTag::of_tag(tag).is_read))));
    }

    fn is_open(&self) -> bool {
        !self.outbox.is_closed()
    }
}

/// Returns the error for a request whose completion was dropped without an answer.
fn lost(error: Error, is_read: bool) -> CqlError {
    let store_operation = if is_read { StoreOperation::Read } else { StoreOperation::Write };
    CqlError::Store { error, store_operation, consistency: Consistency::One }
}

fn encode(out: &mut Vec<u8>, head: ResponseHeader, known_columns: KnownColumns, result: &StatementResult) {
    let warnings = &result.warnings;
    match &result.body {
        ResultBody::Void => response::void(out, head, warnings),
        ResultBody::Rows(rows) => {
            let sent_columns = match known_columns {
                KnownColumns::None => SentColumns::All,
                KnownColumns::Current => SentColumns::None,
                KnownColumns::Outdated => SentColumns::Changed { id: metadata_id_of(Some(&rows.metadata)) },
            };
            response::rows(out, head, warnings, rows, sent_columns);
        }
        ResultBody::SetKeyspace(keyspace) => response::set_keyspace(out, head, warnings, keyspace),
        ResultBody::SchemaChange(changed) => response::schema_change(out, head, warnings, changed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_tag_is_encoded_and_decoded() {
        let all_known = [KnownColumns::None, KnownColumns::Current, KnownColumns::Outdated];
        for stream in [0, 1, 32_767, -1] {
            for version in [Version::V3, Version::V4, Version::V5] {
                for compression in [None, Some(Compression::Snappy), Some(Compression::Lz4)] {
                    for (number, known_columns) in all_known.into_iter().enumerate() {
                        let request_tag = RequestTag {
                            head: ResponseHeader {
                                version,
                                stream,
                                compression,
                                trace_id: None,
                                timer: None,
                            },
                            has_trace: stream == 1,
                            slot: u32::MAX - 7,
                            known_columns,
                            is_read: number == 1,
                        };
                        assert_eq!(RequestTag::of_tag(request_tag.tag()), request_tag);
                    }
                }
            }
        }
    }
}
