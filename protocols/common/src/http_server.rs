//! Serves HTTP/1.1 and HTTP/2 on one port, with the connection limits, TLS and metrics of the other protocols.
//!
//! A protocol implements [`HttpService`], and the module [`grpc`](crate::grpc) adds gRPC. The crate `hyper` reads
//! requests and writes responses, and `socket.rs` is its only access to the network. A client that speaks HTTP/2 is
//! recognized by its first bytes, with and without TLS. A connection with HTTP/1.1 may become a WebSocket.
//!
//! Slow and idle clients are limited as follows:
//!
//! - A request's body is read only as fast as the service takes it (flow control of HTTP/2). What the service has taken
//!   counts towards the [`MemoryBudget`](crate::MemoryBudget).
//! - Unsent responses count too. While a connection has more of them than [`ConnectionLimits::max_unsent_bytes`], the
//!   service creates no further large response for it ([`HttpClient::create_large_response`]).
//! - Other requests are answered while the client reads a large response. They wait only if many responses are unsent:
//!   for this limit, each response counts as at most a 32nd of `max_unsent_bytes`.
//! - While the budget is exceeded, new requests get the status 503, except those of connections that use less than an
//!   equal share of it. Here, too, a large response counts only in part.
//! - A download holds almost no memory while its client is slow (`download.rs`), and so does an upload (`upload_batch.rs`).
//! - Requests in progress count too, except for the first few of each connection.
//! - A client that accepts none of its responses is disconnected after [`ConnectionLimits::write_timeout_ms`].
//! - A client must log in in time ([`ConnectionLimits::login_timeout_ms`]), or send a complete request that would need a
//!   login ([`HttpClient::confirm_login`]).
//!
//! Requests that a browser may have sent for another website are rejected (`other_websites.rs`).

mod client;
mod credentials;
mod download;
mod drains;
mod memory;
mod other_websites;
mod request_body;
mod response_body;
mod response_head;
mod socket;
#[cfg(test)]
pub(crate) mod tests;
mod transfer;
mod upload_batch;
pub(crate) mod websocket;

use std::{
    convert::Infallible,
    future::poll_fn,
    io,
    net::SocketAddr,
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use http::{StatusCode, Version};
use hyper::{
    body::Incoming,
    server::conn::{http1, http2},
    service::service_fn,
};
use runtime::sync::ConnectionMutex;

use crate::{
    BoxFuture, ConnectionLimits, Shutdown,
    connection::{DisconnectReason, Encryption, login_failure},
    connection_quota::{LoginDeadline, LoginFailure},
    deadline::{Deadline, after, expiry},
    grpc::is_grpc,
    listener_context::ListenerContext,
    revocation::{ConnectionUsers, REVOKED},
    tls_accept::AcceptedClient,
};
use memory::{ConnectionMemory, RequestMemory};
use response_body::OutgoingBody;
use socket::{HttpSocket, SharedSocket};

pub use self::credentials::HttpCredentials;
pub use client::HttpClient;
pub use download::Downloads;
pub use other_websites::{is_from_other_website, request_host, subdomain};
pub use request_body::{BodyError, RequestBody};
pub use response_body::ResponseBody;
pub use response_head::ResponseHead;
pub use transfer::{UploadBody, UploadFault, transfer_memory};
pub use upload_batch::{UploadBatch, Uploads};
pub use websocket::{accept_websocket, is_websocket_handshake};

/// Maximum number of simultaneous requests of one connection with HTTP/2. Some clients keep one open for each thing
/// that they watch.
const MAX_STREAMS: u32 = 10_000;
/// Clients with HTTP/2 have this many times longer for their login. Many of them connect long before their first request,
/// and connect again as soon as the server disconnects them.
const HTTP2_LOGIN_FACTOR: u64 = 3;
/// Maximum size of a request's headers, in bytes. A URL may have the longest key of an object, with each byte escaped.
const MAX_HEADER_BYTES: u32 = 32 << 10;
/// Smallest and largest flow-control window of an HTTP/2 connection, in bytes. A new connection gets its
/// share of the memory budget. An upload sends one window per round trip, so distant clients need large
/// windows.
const CONNECTION_WINDOW: (usize, usize) = (1 << 20, 32 << 20);
/// Ratio of the connection's window to the window of one stream.
/// With 3, two requests whose bodies the service does not read cannot block the other requests.
const STREAM_WINDOWS: u32 = 3;
/// Ratio of the connection's window to the bytes that hyper may read before the calls get a turn to take their frames.
/// The crate `h2` counts a waiting frame of 14 bytes as 256, and closes the connection once such frames exceed half of
/// the window.
const WINDOW_PER_UNREAD_BYTE: usize = 64;
/// Maximum number of bytes that hyper buffers in each direction of a connection with HTTP/1.1.
const HTTP1_BUFFER_BYTES: usize = 64 << 10;

/// A request of HTTP.
pub type HttpRequest = http::Request<RequestBody>;

/// A response of HTTP.
pub type HttpResponse = http::Response<ResponseBody>;

/// Answers the requests of HTTP clients.
pub trait HttpService: Send + Sync + 'static {
    /// Returns the host names that clients may use for the service. Addresses and `localhost` are always allowed.
    fn host_names(&self) -> &[String];

    /// Returns whether clients may also use the subdomains of these names and of `localhost`.
    fn has_subdomains(&self) -> bool {
        false
    }

    /// Returns whether the service itself decides on requests of other websites ([`is_from_other_website`]).
    fn checks_origins(&self) -> bool {
        false
    }

    /// Returns the response with the status 403 to a request that a browser may have sent for another website.
    fn forbid(&self, why: String) -> HttpResponse {
        HttpResponse::new(ResponseBody::full(why + "\n")).with_status(StatusCode::FORBIDDEN)
    }

    /// Answers one request. The future is dropped if the client cancels the request or disconnects.
    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse>;
}

/// Serves a connection that has switched from HTTP/1.1 to another protocol.
type Upgrade = Box<dyn FnOnce(UpgradedConnection) -> BoxFuture<()> + Send>;

/// A connection that has switched from HTTP/1.1 to another protocol.
struct UpgradedConnection {
    socket: SharedSocket,
    memory: Arc<ConnectionMemory>,
    shutdown: Shutdown,
}

/// Serves one connection until it ends.
pub(crate) async fn run_http_connection(
    listener: &ListenerContext,
    service: &Arc<dyn HttpService>,
    stream: runtime::net::Stream,
    peer: SocketAddr,
    accepted: AcceptedClient,
    mut login: Box<LoginDeadline>,
    mut shutdown: Shutdown,
) -> Result<DisconnectReason, DisconnectReason> {
    let limits = &listener.limits;
    let is_encrypted = !matches!(accepted.encryption, Encryption::Plaintext);
    let (budget, pending_login) = (listener.budget.for_connection(), login.pending_login.clone());
    let memory = Arc::new(ConnectionMemory::new(budget, limits.max_unsent_bytes, pending_login));
    let users = ConnectionUsers::new(listener.users.clone());
    let client = Arc::new(HttpClient::new(peer, is_encrypted, accepted.certificate, memory.clone(), users));
    let mut socket = HttpSocket::new(stream, accepted.encryption, accepted.first, listener, memory.clone());
    let is_http2 = runtime::select! {
        is_http2 = socket.speaks_http2() => is_http2?,
        failure = login.wait() => return Err(failure.into()),
        () = shutdown.wait() => return Ok(DisconnectReason::Graceful),
    };
    if is_http2 {
        login.extend(HTTP2_LOGIN_FACTOR * limits.login_timeout_ms);
    }
    let socket = SharedSocket::new(socket);
    let connection = Arc::new(HttpConnection {
        protocol: listener.protocol,
        service: service.clone(),
        client,
        memory,
        upgrade: ConnectionMutex::new(None),
    });
    let respond = {
        let connection = connection.clone();
        service_fn(move |request| {
            let connection = connection.clone();
            async move { Ok::<_, Infallible>(connection.respond(request).await) }
        })
    };
    let mut driver = HttpDriver {
        socket: &socket,
        connection: &connection,
        limits,
        is_http2,
        login: Some(login),
        is_login_extended: false,
        drain: None,
        shutdown: shutdown.clone(),
    };
    let ended = if is_http2 {
        let window = listener.budget.share().clamp(CONNECTION_WINDOW.0, CONNECTION_WINDOW.1) as u32;
        socket.lock().limit_reads(window as usize / WINDOW_PER_UNREAD_BYTE);
        let hyper = http2::Builder::new(TaskExecutor)
            .max_concurrent_streams(MAX_STREAMS)
            // After a short stall, a client may cancel all of its calls at once. By default, hyper closes the
            // connection after 20 such cancellations.
            .max_pending_accept_reset_streams(MAX_STREAMS as usize)
            .max_header_list_size(MAX_HEADER_BYTES)
            .initial_stream_window_size(window / STREAM_WINDOWS)
            .initial_connection_window_size(window)
            .auto_date_header(false)
            .serve_connection(socket.clone(), respond);
        driver.run(Box::pin(hyper).as_mut(), |hyper| hyper.graceful_shutdown()).await?
    } else {
        // hyper gets no timer, because its own time limit would also close idle connections.
        let hyper = http1::Builder::new()
            .max_header_size(MAX_HEADER_BYTES as usize)
            .max_buf_size(HTTP1_BUFFER_BYTES)
            // hyper does not copy large bodies into its own buffer then.
            .writev(true)
            // hyper would read the machine's clock, also in a simulation.
            .auto_date_header(false)
            .serve_connection(socket.clone(), respond);
        let mut hyper = Box::new(hyper);
        let ended = driver.run(Pin::new(&mut *hyper), |hyper| hyper.graceful_shutdown()).await?;
        if ended.is_ok()
            && let Some(upgrade) = connection.take_upgrade()
        {
            socket.unread(&hyper.into_parts().read_buf);
            let memory = connection.memory.clone();
            let mut upgraded = upgrade(UpgradedConnection { socket: socket.clone(), memory, shutdown });
            // The new protocol receives the shutdown signal itself.
            driver.run(Pin::new(&mut upgraded), |_| {}).await?;
        }
        ended
    };
    // If the last bytes cannot be sent, the client has gone, and the connection ends all the same.
    let _ = runtime::time::timeout(Duration::from_millis(limits.drain_timeout_ms), socket.close()).await;
    match ended {
        Ok(()) => Ok(DisconnectReason::Graceful),
        Err(error) => Err(DisconnectReason::Socket(io::Error::other(error))),
    }
}

/// The state of a connection that its requests share.
struct HttpConnection {
    /// Name of the listener.
    protocol: &'static str,
    service: Arc<dyn HttpService>,
    client: Arc<HttpClient>,
    memory: Arc<ConnectionMemory>,
    /// Serves the connection after the response with the status 101 (Switching Protocols).
    upgrade: ConnectionMutex<Option<Upgrade>>,
}

impl HttpConnection {
    async fn respond(&self, request: http::Request<Incoming>) -> http::Response<OutgoingBody> {
        let mut memory = RequestMemory::new(self.memory.clone());
        let is_http2 = request.version() == Version::HTTP_2;
        let response = if let Some(why) = self.find_other_website(&request) {
            self.service.forbid(why)
        } else if memory.charge(request.headers()) {
            self.memory.wait_until_below_limit().await;
            let request = request.map(|body| RequestBody::new(body, self.memory.clone()));
            self.service.call(self.client.clone(), request).await
        } else {
            let mut response = HttpResponse::new(ResponseBody::empty());
            *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
            response
        };
        response.map(|mut body| {
            if let Some(upgrade) = body.take_upgrade() {
                *self.upgrade.lock() = Some(upgrade);
            }
            OutgoingBody::new(body, memory, is_http2)
        })
    }

    /// Returns an error message if a browser may have sent the request for a page of another website.
    fn find_other_website(&self, request: &http::Request<Incoming>) -> Option<String> {
        let host = request_host(request);
        // A browser accepts a certificate only if it is valid for the host. In calls of gRPC, which no browser sends
        // without TLS, the host is often a text that the client has made up.
        let may_be_foreign = !self.client.is_encrypted && !is_grpc(request);
        if may_be_foreign
            && let Some(host) = host
            && !other_websites::is_own_host(host, self.service.host_names())
            && !(self.service.has_subdomains() && subdomain(host, self.service.host_names()).is_some())
        {
            let port = if host.contains(':') { "" } else { ":PORT" };
            return Some(format!(
                "{host:?} is not a known name of this node; to allow it, start the node with --advertise {}={host}{port}",
                self.protocol
            ));
        }
        let is_other = !self.service.checks_origins() && is_from_other_website(request);
        is_other.then(|| "the header Origin names another host than the header Host".to_owned())
    }

    fn take_upgrade(&self) -> Option<Upgrade> {
        self.upgrade.lock().take()
    }
}

/// Runs the tasks of hyper, one for each request of HTTP/2.
#[derive(Clone, Copy)]
struct TaskExecutor;

impl<F: Future<Output: Send> + Send + 'static> hyper::rt::Executor<F> for TaskExecutor {
    fn execute(&self, future: F) {
        runtime::task::spawn_for_client(future);
    }
}

/// Runs hyper's side of a connection, and then the protocol that follows HTTP, if any. Enforces the time limits.
struct HttpDriver<'a> {
    socket: &'a SharedSocket,
    connection: &'a HttpConnection,
    limits: &'a ConnectionLimits,
    is_http2: bool,
    /// Time limit for the login. `None` after the login.
    login: Option<Box<LoginDeadline>>,
    /// True once the time limit has passed, and only the requests in progress may still log in.
    is_login_extended: bool,
    /// Time limit for the requests in flight, after the shutdown signal.
    drain: Option<Deadline>,
    shutdown: Shutdown,
}

impl HttpDriver<'_> {
    /// Runs `protocol`, which is usually hyper, until it ends, and returns its result. After the shutdown signal,
    /// `shut_down` tells it to accept no more requests, and the requests in flight have a limited time.
    async fn run<P: Future>(
        &mut self,
        mut protocol: Pin<&mut P>,
        shut_down: fn(Pin<&mut P>),
    ) -> Result<P::Output, DisconnectReason> {
        let mut shutdown = self.shutdown.clone();
        let mut closing = pin!(shutdown.wait());
        let connection = self.connection;
        let mut revoked = pin!(connection.client.users.revoked());
        let mut result = None;
        loop {
            runtime::select! {
                () = &mut revoked => return Err(DisconnectReason::ClosedByServer(REVOKED)),
                ended = poll_fn(|context| self.socket.poll_connection(context, protocol.as_mut(), &mut result)) => {
                    return ended;
                }
                () = &mut closing, if self.drain.is_none() => {
                    shut_down(protocol.as_mut());
                    self.drain = Some(after(self.limits.drain_timeout_ms));
                }
                failure = login_failure(&mut self.login) => {
                    if self.extend_login(failure)? {
                        shut_down(protocol.as_mut());
                    }
                }
                () = expiry(&mut self.drain) => {
                    return Err(DisconnectReason::ClosedByServer("drain took too long"));
                }
            }
        }
    }

    /// Called when the client must leave because it has not logged in. Returns true if it must send no further requests,
    /// but still has time for those in progress. Returns false if it has logged in meanwhile.
    ///
    /// # Errors
    /// If the connection must be closed at once.
    fn extend_login(&mut self, failure: LoginFailure) -> Result<bool, DisconnectReason> {
        let Some(login) = self.login.as_mut().filter(|login| !login.pending_login.is_finished()) else {
            self.login = None;
            return Ok(false);
        };
        // With HTTP/2, a client that is told to leave connects again when it needs to.
        let can_wait = self.is_http2 || self.connection.memory.has_requests();
        if failure == LoginFailure::Displaced || self.is_login_extended || !can_wait {
            return Err(failure.into());
        }
        login.extend(self.limits.drain_timeout_ms);
        self.is_login_extended = true;
        Ok(true)
    }
}
