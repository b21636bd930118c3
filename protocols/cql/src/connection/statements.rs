//! Passes the statements of a connection to the executor. Any thread can do this, so a long request need not delay the
//! other clients of its worker thread.

use std::sync::{Arc, atomic::Ordering};

use api::{Completion, Principal};

use super::{Connection, KnownColumns};
use crate::{
    executor::PreparedStatement,
    limits::SHORT_FRAME_BYTES,
    messages::{BoundValue, Caller, StatementRequest},
    password_text::without_password,
    syntax::BatchKind,
    traces::{Trace, TraceRequest},
    wire::{
        frame::Frame,
        response::{self, ErrorResponse, ResponseHeader},
    },
};

/// Plans or executes the statements of a request.
pub(crate) type HandleStatement =
    fn(&Arc<Connection>, &mut ResponseHeader, Frame) -> Result<(), ErrorResponse>;

impl Connection {
    /// Calls `handle` with a request: at once if the request is short, and otherwise later on a compute thread.
    ///
    /// # Errors
    /// Returns the error of a short request, or `Overloaded` if the memory budget has no room for a long one.
    pub(crate) fn handle_statement(
        self: &Arc<Self>,
        handle: HandleStatement,
        head: &mut ResponseHeader,
        frame: Frame,
    ) -> Result<(), ErrorResponse> {
        let long_work = &self.server.executor.long_work;
        if frame.body.len() <= SHORT_FRAME_BYTES || !long_work.must_leave_thread() {
            return handle(self, head, frame);
        }
        let waiting = self.admit(*head, frame.body.len(), KnownColumns::None, false)?;
        let (connection, mut head) = (self.clone(), *head);
        long_work.spawn(self.principal().unwrap_or(&Principal::Anonymous), async move {
            // `handle` reserves the memory again if the request goes on.
            connection.release(waiting);
            if let Err(failure) = handle(&connection, &mut head, frame) {
                connection.reject(head, &failure);
            }
            connection.in_flight.fetch_sub(1, Ordering::Release);
            connection.outbox.report_handler_change();
        });
        Ok(())
    }

    /// Returns the keyspace for a request: the one that the request names, or else the one that the client has selected
    /// with `USE`.
    ///
    /// # Errors
    /// Fails if the request names a keyspace that does not exist.
    pub(crate) fn keyspace_for(&self, requested: Option<String>) -> Result<Option<Arc<str>>, ErrorResponse> {
        let Some(keyspace) = requested else { return Ok(self.keyspace()) };
        let found = self.server.executor.require_keyspace(&keyspace);
        found.map_err(|error| self.error_response(error))?;
        Ok(Some(keyspace.into()))
    }

    /// Returns the client, which sends a request to the executor. Begins the trace of the request if the client asks
    /// for one. For the parameters, see [`Connection::begin_trace`].
    pub(crate) fn caller(
        &self,
        head: &mut ResponseHeader,
        wants_trace: bool,
        request: &str,
        parameters: impl FnOnce() -> Vec<(&'static str, String)>,
    ) -> Caller {
        // All operations that need a caller come after the handshake.
        let principal = self.principal().cloned().unwrap_or(Principal::Anonymous);
        Caller {
            principal,
            trace: self.begin_trace(head, wants_trace, request, parameters),
            memory: Some(self.budget.pool().clone()),
        }
    }

    /// Checks that the client's login is still valid, for operations that the executor does not check.
    pub(crate) fn require_login(&self) -> Result<(), ErrorResponse> {
        let principal = self.principal().unwrap_or(&Principal::Anonymous);
        let checked = self.server.executor.require_login(principal);
        checked.map_err(|error| self.error_response(error))
    }

    /// Begins the trace of a request if the client asks for one, and adds its id to the header of the response.
    /// `request` and `parameters` describe the request.
    pub(crate) fn begin_trace(
        &self,
        head: &mut ResponseHeader,
        is_wanted: bool,
        request: &str,
        parameters: impl FnOnce() -> Vec<(&'static str, String)>,
    ) -> Option<Trace> {
        if !is_wanted {
            return None;
        }
        let parameters = parameters().into_iter();
        let trace = self.server.traces.begin(TraceRequest {
            client: self.peer().ip(),
            request: request.to_owned(),
            parameters: parameters.map(|(name, text)| (name, without_password(&text).into_owned())).collect(),
        });
        head.trace_id = Some(trace.id());
        self.add_trace(head.stream, trace.clone());
        Some(trace)
    }

    /// Accepts the request to execute a statement and passes the request to the executor, which sends the response
    /// later.
    ///
    /// # Errors
    /// Returns `Overloaded`, without executing the statement, if the memory budget is used up.
    pub(crate) fn execute(
        self: &Arc<Self>,
        head: ResponseHeader,
        frame_bytes: usize,
        prepared: &Arc<PreparedStatement>,
        request: StatementRequest,
    ) -> Result<(), ErrorResponse> {
        // A client that has not prepared the statement cannot know the columns.
        let known_columns = KnownColumns::None;
        let request_tag = self.admit(head, frame_bytes, known_columns, prepared.is_read())?;
        let completion = Completion::new(self.clone(), request_tag.tag());
        self.server.executor.execute(prepared, request, completion);
        Ok(())
    }

    /// Accepts a BATCH and passes it to the executor, which sends the response later. `statements` contains each
    /// statement with the values for its bind markers.
    ///
    /// # Errors
    /// Returns `Overloaded`, without executing the batch, if the memory budget is used up.
    pub(crate) fn execute_batch(
        self: &Arc<Self>,
        head: ResponseHeader,
        frame_bytes: usize,
        kind: BatchKind,
        statements: Vec<(Arc<PreparedStatement>, Vec<BoundValue>)>,
        request: StatementRequest,
    ) -> Result<(), ErrorResponse> {
        let request_tag = self.admit(head, frame_bytes, KnownColumns::None, false)?;
        let completion = Completion::new(self.clone(), request_tag.tag());
        self.server.executor.execute_batch(kind, statements, request, completion);
        Ok(())
    }

    /// Answers a request that has succeeded without being accepted for the executor.
    pub(crate) fn respond(&self, head: ResponseHeader, encode: impl FnOnce(&mut Vec<u8>)) {
        head.finish_timer(None);
        self.send(encode);
    }

    pub(crate) fn reject(&self, head: ResponseHeader, failure: &ErrorResponse) {
        self.end_trace(head);
        head.finish_timer(Some(failure));
        self.send(|out| response::error(out, head, failure));
    }
}
