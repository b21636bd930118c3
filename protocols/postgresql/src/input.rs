//! Passes the messages of a client from the task that reads the socket to the task of the session.
//!
//! The socket is also read while a statement runs, so that the server notices a client that has disconnected. All
//! complete messages of one read are passed on together, as a batch. Before the login, a batch has one message, and
//! the next one waits in the socket.

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicUsize, Ordering},
};

use api::Principal;
use bytes::{Bytes, BytesMut};
use protocol_common::{CloseReason, ConnectionContext, ConnectionHandler, MemoryBudget, Outbox};
use sql_types::SqlState;
use tokio::sync::{mpsc, oneshot};

use crate::{backend, failure::Failure, frontend};

/// Size of the waiting batches from which the server reads no further ones.
const MAX_WAITING_BYTES: usize = 256 << 10;
/// Memory that a batch needs in addition to its messages. A small batch keeps a whole read buffer allocated.
const BATCH_BYTES: usize = 4 << 10;

/// The state that both tasks share.
pub(crate) struct Backlog {
    /// Memory of the batches that the session has not finished.
    bytes: AtomicUsize,
    /// The client, once it has logged in.
    principal: OnceLock<Principal>,
    budget: Arc<MemoryBudget>,
    outbox: Arc<Outbox>,
}

impl Backlog {
    /// Returns whether the session waits for its client.
    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.load(Ordering::SeqCst) == 0
    }

    fn has_login(&self) -> bool {
        self.principal.get().is_some()
    }

    fn is_too_much(&self, bytes: usize) -> bool {
        if self.has_login() { bytes >= MAX_WAITING_BYTES } else { bytes > 0 }
    }
}

impl Drop for Backlog {
    fn drop(&mut self) {
        self.budget.release(*self.bytes.get_mut());
    }
}

/// Creates both ends. The receiver completes when the connection has ended.
pub(crate) fn channel(context: &ConnectionContext) -> (InputHandler, Input, oneshot::Receiver<()>) {
    let backlog = Arc::new(Backlog {
        bytes: AtomicUsize::new(0),
        principal: OnceLock::new(),
        budget: context.budget.clone(),
        outbox: context.outbox.clone(),
    });
    let ((sender, batches), (is_open, closed)) = (mpsc::unbounded_channel(), oneshot::channel());
    let handler = InputHandler {
        backlog: backlog.clone(),
        batches: Some(sender),
        expects_first_message: true,
        has_unread_requests: false,
        _is_open: is_open,
    };
    (handler, Input { backlog, batches, batch: Bytes::new(), batch_bytes: 0 }, closed)
}

/// Splits the bytes of a client into batches.
pub(crate) struct InputHandler {
    backlog: Arc<Backlog>,
    /// `None` after the end of the input, and after bytes that are not a message.
    batches: Option<mpsc::UnboundedSender<Result<Bytes, Failure>>>,
    expects_first_message: bool,
    has_unread_requests: bool,
    _is_open: oneshot::Sender<()>,
}

impl InputHandler {
    /// Returns the size of the next batch, which is 0 if no message is complete.
    fn batch_size(&mut self, input: &[u8]) -> Result<usize, Failure> {
        if self.expects_first_message {
            let Some(size) = frontend::first_message_size(input)? else { return Ok(0) };
            self.expects_first_message = frontend::is_encryption_request(&input[..size]);
            return Ok(size);
        }
        let has_login = self.backlog.has_login();
        let mut size = frontend::message_size(input, has_login)?.unwrap_or(0);
        while has_login && let Ok(Some(next)) = frontend::message_size(&input[size..], has_login) {
            size += next;
        }
        Ok(size)
    }
}

impl ConnectionHandler for InputHandler {
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        self.has_unread_requests = false;
        while !input.is_empty() {
            if self.is_full() {
                self.has_unread_requests = true;
                break;
            }
            let size = self.batch_size(input);
            let Some(batches) = &self.batches else {
                input.clear();
                break;
            };
            // A send fails only if the session has ended, which also closes the connection.
            match size {
                Ok(0) => break,
                Ok(size) => {
                    self.backlog.budget.take(size + BATCH_BYTES);
                    self.backlog.bytes.fetch_add(size + BATCH_BYTES, Ordering::SeqCst);
                    let _ = batches.send(Ok(input.split_to(size).freeze()));
                }
                Err(failure) => {
                    let _ = batches.send(Err(failure));
                    self.batches = None;
                }
            }
        }
        Ok(())
    }

    fn on_end_of_input(&mut self) {
        self.batches = None;
    }

    fn principal(&self) -> Option<Principal> {
        self.backlog.principal.get().cloned()
    }

    fn on_revoked(&mut self) {
        let message = "terminating connection because its role is no longer permitted to log in";
        let failure = Failure::fatal(SqlState::ADMIN_SHUTDOWN, message);
        self.backlog.outbox.write(|out| backend::error_response(out, &failure));
    }

    /// The session counts as one request, because it sends a last message and closes the connection itself.
    fn in_flight(&self) -> usize {
        1
    }

    fn is_full(&self) -> bool {
        self.backlog.is_too_much(self.backlog.bytes.load(Ordering::SeqCst))
    }

    fn has_unread_requests(&self) -> bool {
        self.has_unread_requests
    }
}

/// Gives the session one message after the other.
pub(crate) struct Input {
    pub(crate) backlog: Arc<Backlog>,
    batches: mpsc::UnboundedReceiver<Result<Bytes, Failure>>,
    /// The remaining messages of the present batch.
    batch: Bytes,
    /// The share of the present batch in the backlog.
    batch_bytes: usize,
}

impl Input {
    /// Returns whether a message of the present batch remains.
    fn has_message(&self) -> bool {
        !self.batch.is_empty()
    }

    pub(crate) fn is_sync_next(&self) -> bool {
        self.batch.first() == Some(&b'S')
    }

    /// Returns the next message with its header, or `None` at the end of the input.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        if !self.has_message() {
            self.finish_batch();
            let Some(batch) = self.batches.recv().await else { return Ok(None) };
            self.batch = batch?;
            self.batch_bytes = self.batch.len() + BATCH_BYTES;
        }
        let size = if self.backlog.has_login() { frontend::message_size(&self.batch, true)? } else { None };
        Ok(Some(self.batch.split_to(size.unwrap_or(self.batch.len()))))
    }

    /// Lifts the limits for clients that have not logged in.
    pub(crate) fn accept_login(&self, principal: &Principal) {
        self.backlog.principal.get_or_init(|| principal.clone());
        self.backlog.outbox.skip_response();
    }

    fn finish_batch(&mut self) {
        self.batch = Bytes::new();
        let bytes = std::mem::take(&mut self.batch_bytes);
        self.backlog.budget.release(bytes);
        if self.backlog.is_too_much(self.backlog.bytes.fetch_sub(bytes, Ordering::SeqCst)) {
            self.backlog.outbox.skip_response();
        }
    }
}
