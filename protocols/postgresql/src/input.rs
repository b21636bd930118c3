//! Passes the messages of a client from the socket to its session. Both run in the same task.
//!
//! The socket is also read while a statement runs, so that the server notices a client that has disconnected. All
//! complete messages of one read are passed on together, as a batch. Before the login, a batch has one message, and
//! the next one waits in the socket.

use std::sync::{Arc, OnceLock};

use api::Principal;
use bytes::{Bytes, BytesMut};
use protocol_common::{CloseReason, Inbox, Outbox, RequestGuard, RequestSplitter};
use sql_types::SqlState;

use crate::{backend, failure::Failure, frontend};

/// Size of the waiting batches from which the server reads no further ones.
const MAX_WAITING_BYTES: usize = 256 << 10;
/// Memory that a batch needs in addition to its messages. A small batch keeps a whole read buffer allocated.
const BATCH_BYTES: usize = 4 << 10;

/// Complete messages, or the error for bytes that are not a message.
type Batch = Result<Bytes, Failure>;

/// Splits the bytes of a client into batches.
#[derive(Default)]
pub(crate) struct BatchSplitter {
    /// The client, once it has logged in.
    pub(crate) principal: Arc<OnceLock<Principal>>,
    has_first_message: bool,
    /// `true` after bytes that are not a message.
    has_failed: bool,
}

impl BatchSplitter {
    /// Returns the size of the next batch, which is 0 if no message is complete.
    fn batch_size(&mut self, input: &[u8]) -> Result<usize, Failure> {
        if !self.has_first_message {
            let Some(size) = frontend::first_message_size(input)? else { return Ok(0) };
            self.has_first_message = !frontend::is_encryption_request(&input[..size]);
            return Ok(size);
        }
        let has_login = self.principal.get().is_some();
        let mut size = frontend::message_size(input, has_login)?.unwrap_or(0);
        while has_login && let Ok(Some(next)) = frontend::message_size(&input[size..], has_login) {
            size += next;
        }
        Ok(size)
    }
}

impl RequestSplitter for BatchSplitter {
    type Request = Batch;

    const TASK_ENDS_ITSELF: bool = true;
    const SHARES_TASK: bool = true;

    fn split(&mut self, input: &mut BytesMut) -> Result<Option<(Batch, usize)>, CloseReason> {
        runtime::panics::inject("postgresql decoder");
        if self.has_failed {
            input.clear();
            return Ok(None);
        }
        Ok(match self.batch_size(input) {
            Ok(0) => None,
            Ok(size) => Some((Ok(input.split_to(size).freeze()), size + BATCH_BYTES)),
            Err(failure) => {
                self.has_failed = true;
                Some((Err(failure), 0))
            }
        })
    }

    /// One batch never fills the connection, so that the server notices a client that leaves during a long statement.
    fn is_full(&self, batches: usize, bytes: usize) -> bool {
        if self.principal.get().is_some() { batches > 1 && bytes >= MAX_WAITING_BYTES } else { bytes > 0 }
    }

    fn principal(&self) -> Option<Principal> {
        self.principal.get().cloned()
    }

    fn on_revoked(&mut self, outbox: &Arc<Outbox>) {
        let message = "terminating connection because its role is no longer permitted to log in";
        let failure = Failure::fatal(SqlState::ADMIN_SHUTDOWN, message);
        outbox.write(|out| backend::error_response(out, &failure));
    }
}

/// Gives the session one message after the other.
pub(crate) struct Input {
    inbox: Inbox<Batch>,
    principal: Arc<OnceLock<Principal>>,
    /// The remaining messages of the present batch.
    batch: Bytes,
    /// Keeps the present batch in flight.
    guard: Option<RequestGuard>,
}

impl Input {
    pub(crate) fn new(inbox: Inbox<Batch>, principal: Arc<OnceLock<Principal>>) -> Input {
        Input { inbox, principal, batch: Bytes::new(), guard: None }
    }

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
            (self.batch, self.guard) = (Bytes::new(), None);
            let Some((batch, guard)) = self.inbox.receive().await else { return Ok(None) };
            (self.batch, self.guard) = (batch?, Some(guard));
        }
        let size =
            if self.principal.get().is_some() { frontend::message_size(&self.batch, true)? } else { None };
        Ok(Some(self.batch.split_to(size.unwrap_or(self.batch.len()))))
    }

    /// Lifts the limits for clients that have not logged in.
    pub(crate) fn accept_login(&self, principal: &Principal) {
        self.principal.get_or_init(|| principal.clone());
        self.inbox.report_login();
    }
}
