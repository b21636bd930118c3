//! Defines [`ConnectionHandler`], which a protocol implements to process the bytes of one connection.

use std::{borrow::Cow, fmt, net::SocketAddr, sync::Arc};

use api::Principal;
use bytes::{Bytes, BytesMut};

use crate::{BoxFuture, MemoryBudget, Outbox};

/// Data and resources that a new connection's handler receives.
#[derive(Clone)]
pub struct ConnectionContext {
    /// Address of the client.
    pub peer: SocketAddr,
    /// True if the connection uses TLS.
    pub is_encrypted: bool,
    /// The client's certificate, DER-encoded and verified. The certificate is present only if the client uses TLS and
    /// the server asks clients for a certificate
    /// ([`CertificateFiles::client_auth`](tls::CertificateFiles::client_auth)).
    pub certificate: Option<Bytes>,
    /// Outbox into which the handler pushes its responses.
    pub outbox: Arc<Outbox>,
    /// The protocol's memory budget. The handler keeps a reservation for each request until it has the response.
    pub budget: Arc<MemoryBudget>,
}

/// Reason why a handler closes its connection, for the log. The responses in the outbox are still sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CloseReason(
    /// The reason as text.
    pub Cow<'static, str>,
);

impl CloseReason {
    /// Creates a close reason.
    pub fn because(reason: impl Into<Cow<'static, str>>) -> CloseReason {
        CloseReason(reason.into())
    }
}

impl fmt::Display for CloseReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Processes the bytes that a client sends on one connection. Only the connection's own task calls these methods, so
/// they must not block. The handler is dropped when the connection has ended for any reason.
pub trait ConnectionHandler: Send {
    /// Removes all complete messages from the front of `input` and processes them. An incomplete message stays in
    /// `input`, and the next call passes it again together with the bytes that followed. If a message announces a
    /// length above the protocol's limit, the handler must not wait for the rest of the message. It closes the
    /// connection, or removes the bytes of the message as they arrive. A handler that is full
    /// ([`ConnectionHandler::is_full`]) may also leave complete messages in `input`, if
    /// [`ConnectionHandler::has_unread_requests`] then returns true.
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason>;

    /// Returns a future that the connection's own task runs until the connection ends. Called once, before all other methods.
    ///
    /// The task polls the future after its wake-ups, after each [`ConnectionHandler::on_data`], and at the end of the input.
    fn take_work(&mut self) -> Option<BoxFuture<()>> {
        None
    }

    /// Called when the client has closed its sending direction. No further bytes will arrive.
    fn on_end_of_input(&mut self) {}

    /// Returns the client once it has logged in, or has completed the protocol's handshake if it need not log in. The
    /// connection is closed if this takes longer than [`crate::ConnectionLimits::login_timeout_ms`]. It is also closed
    /// when the returned user is dropped, or may not log in any more.
    fn principal(&self) -> Option<Principal>;

    /// Called before the connection is closed because its user may not log in any more. The handler may push a last
    /// message, which is sent if the socket accepts it at once.
    fn on_revoked(&mut self) {}

    /// Returns the number of requests whose responses are not in the outbox yet.
    ///
    /// The handler must decrement this number inside the closure of [`Outbox::write`] that encodes the response. If the
    /// number becomes 0 earlier, a closing connection may end before its last response is sent. If the number becomes 0
    /// later, the connection's task does not notice the change, and a closing connection stays open until its time
    /// limit.
    fn in_flight(&self) -> usize;

    /// Returns true while the handler accepts no more requests, for example because too many are in flight. The server
    /// then reads nothing more from the client. The connection's task calls this method again after each response.
    fn is_full(&self) -> bool {
        false
    }

    /// Returns true if the last call of [`ConnectionHandler::on_data`] left complete messages in its input because the
    /// handler was full. As soon as the handler is no longer full, `on_data` is called again with these messages.
    fn has_unread_requests(&self) -> bool {
        false
    }
}
