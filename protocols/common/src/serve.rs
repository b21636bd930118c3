//! Accepts the connections of a listener and serves them until shutdown.

use std::{future::poll_fn, net::SocketAddr, pin::pin, sync::Arc, task::Poll, time::Duration};

use api::Authorizer;
use bytes::BytesMut;
use runtime::panics::ClientScope;
use tokio::sync::Semaphore;

use crate::{
    BoxFuture, ConnectionContext, ConnectionHandler, ConnectionLimits, Outbox, Shutdown, TlsPolicy,
    TlsUpgrade,
    connection::{ConnectionDriver, DisconnectReason, Encryption},
    connection_quota::{ConnectionPermit, LoginDeadline, PendingLogin},
    connection_work::{ConnectionWork, ReadyConnections},
    counters::ConnectionMetrics,
    http_server::{HttpService, run_http_connection},
    listener_context::ListenerContext,
    outbox::DirectWriter,
    revocation::ConnectionUsers,
    tls_accept::{AcceptedClient, Application, accept_tls},
};

/// Delay before the next attempt after the server has failed to accept a connection. The usual reason is that the
/// process has no free file descriptors. An immediate retry would fail again and only use CPU time.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// A listener, with the rules for its clients.
pub struct ListenerSetup {
    /// Name of the protocol in metrics and log lines.
    pub protocol: &'static str,
    /// The socket on which clients connect.
    pub listener: runtime::net::Listener,
    /// Limits of the connections.
    pub limits: ConnectionLimits,
    /// Says whether clients may or must use TLS.
    pub tls: TlsPolicy,
    /// Decides whether a login is still valid. The listener closes the connection if not.
    pub authorizer: Arc<Authorizer>,
    /// Signal at which the listener stops.
    pub shutdown: Shutdown,
}

/// Accepts connections and serves them until the shutdown. `make` creates the handler of each connection, after the TLS
/// handshake if the client uses TLS.
///
/// The function returns when all connections have ended. After the shutdown signal, this takes little more than
/// [`ConnectionLimits::drain_timeout_ms`].
pub async fn serve(
    setup: ListenerSetup,
    make: impl Fn(ConnectionContext) -> Box<dyn ConnectionHandler> + Send + Sync + 'static,
) {
    Server::Messages(Box::new(make), None).run(setup).await;
}

/// Serves connections like [`serve`], for a protocol whose clients may ask for TLS in plaintext. If TLS is off, the
/// handler gets these requests. If TLS is required, the handler must reject the plaintext clients itself
/// ([`ConnectionContext::is_encrypted`]), and can tell them the reason.
pub async fn serve_with_tls_upgrade(
    setup: ListenerSetup,
    upgrade: &'static TlsUpgrade,
    make: impl Fn(ConnectionContext) -> Box<dyn ConnectionHandler> + Send + Sync + 'static,
) {
    Server::Messages(Box::new(make), Some(upgrade)).run(setup).await;
}

/// Accepts connections and lets `service` answer their requests until the shutdown. The parameters and the
/// end are those of [`serve`].
pub async fn serve_http(setup: ListenerSetup, service: Arc<dyn HttpService>) {
    Server::Http(service).run(setup).await;
}

/// Defines how the connections of a listener are served.
enum Server {
    /// A protocol with its own messages. The function creates the handler of each connection.
    Messages(
        Box<dyn Fn(ConnectionContext) -> Box<dyn ConnectionHandler> + Send + Sync>,
        Option<&'static TlsUpgrade>,
    ),
    /// A service that answers requests of HTTP.
    Http(Arc<dyn HttpService>),
}

impl Server {
    /// Serves a listener. Without the box, each protocol's crate would compile the code of connections and of HTTP again.
    fn run(self, setup: ListenerSetup) -> BoxFuture<()> {
        Box::pin(accept_connections(setup, self))
    }
}

/// Accepts connections and lets `server` serve them until the shutdown. See [`serve`].
async fn accept_connections(setup: ListenerSetup, server: Server) {
    let ListenerSetup { protocol, listener, limits, tls, authorizer, shutdown } = setup;
    let acceptor = Arc::new(Acceptor {
        protocol,
        connection_permits: Arc::new(Semaphore::new(limits.max_connections as usize)),
        handshake_permits: Semaphore::new(limits.max_tls_handshakes as usize),
        ready: ReadyConnections::default(),
        tls,
        context: ListenerContext {
            protocol,
            budget: Arc::new(limits.quota.memory_budget(limits.budget_bytes)),
            metrics: Arc::new(ConnectionMetrics::new(protocol)),
            users: Arc::default(),
            limits,
        },
        server,
    });
    let mut closing = shutdown.clone();
    let mut revocation = pin!(acceptor.context.users.disconnect_revoked(&authorizer));
    loop {
        let accepted = runtime::select! {
            () = &mut revocation => break,
            accepted = listener.accept() => accepted,
            () = closing.wait() => break,
        };
        match accepted {
            Ok((stream, peer)) => acceptor.admit(stream, peer, &shutdown).await,
            Err(error) => {
                tracing::warn!(protocol, %error, "cannot accept a connection");
                runtime::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    // Wait until the last connection has ended. Each connection holds one permit.
    let _ = acceptor.connection_permits.acquire_many(acceptor.context.limits.max_connections).await;
}

/// Admits the connections of one listener, and starts a task for each.
struct Acceptor {
    protocol: &'static str,
    context: ListenerContext,
    connection_permits: Arc<Semaphore>,
    /// Permits for simultaneous TLS handshakes.
    handshake_permits: Semaphore,
    ready: ReadyConnections,
    tls: TlsPolicy,
    server: Server,
}

impl Acceptor {
    async fn admit(
        self: &Arc<Acceptor>,
        stream: runtime::net::Stream,
        peer: SocketAddr,
        shutdown: &Shutdown,
    ) {
        match self.context.limits.quota.admit(self.protocol, &self.connection_permits).await {
            Some(permit) => {
                runtime::task::spawn(self.clone().serve_connection(stream, peer, shutdown.clone(), permit));
            }
            None => {
                self.context.metrics.refused.increment(1);
                tracing::debug!(protocol = self.protocol, %peer, "connection rejected: too many connections");
            }
        }
    }

    async fn serve_connection(
        self: Arc<Acceptor>,
        stream: runtime::net::Stream,
        peer: SocketAddr,
        shutdown: Shutdown,
        permit: ConnectionPermit,
    ) {
        // Disable Nagle's algorithm. The server already sends waiting responses together, so the algorithm would only
        // delay them.
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(protocol = self.protocol, %peer, %error, "connection lost at once");
            return;
        }
        self.context.metrics.connections.increment(1.0);
        let scope = ClientScope::new(self.protocol);
        let ended = scope.run_connection(|| self.run_connection(stream, peer, shutdown)).await;
        // Other work of the connection may have panicked during its last step.
        let reason = match ended.filter(|_| !scope.has_panicked()) {
            Some(Ok(reason) | Err(reason)) => reason,
            // Any answer could be wrong. To every client, a closed connection means that the outcome is unknown.
            None => DisconnectReason::ClosedByServer("a bug in the server"),
        };
        self.context.metrics.connections.decrement(1.0);
        match reason {
            DisconnectReason::Graceful => {
                tracing::debug!(protocol = self.protocol, %peer, "connection ended")
            }
            DisconnectReason::Socket(error) => {
                tracing::debug!(protocol = self.protocol, %peer, %error, "connection failed")
            }
            DisconnectReason::Tls(why) => {
                self.context.metrics.dropped("TLS failed");
                tracing::info!(protocol = self.protocol, %peer, why, "TLS failed");
            }
            DisconnectReason::ClosedByServer(reason) => {
                self.context.metrics.dropped(reason);
                tracing::info!(protocol = self.protocol, %peer, reason, "connection closed by the server");
            }
        }
        drop(permit);
    }

    /// Serves one connection until it ends.
    async fn run_connection(
        &self,
        mut stream: runtime::net::Stream,
        peer: SocketAddr,
        mut shutdown: Shutdown,
    ) -> Result<DisconnectReason, DisconnectReason> {
        let pending_login =
            PendingLogin::new(&self.context.limits.quota, self.protocol, self.context.budget.clone());
        let mut login = Box::new(LoginDeadline::new(pending_login, self.context.limits.login_timeout_ms));
        let client = self.detect_encryption(&mut stream, &mut login, &mut shutdown).await?;
        let make = match &self.server {
            Server::Messages(make, _) => make,
            Server::Http(service) => {
                let run = run_http_connection(&self.context, service, stream, peer, client, login, shutdown);
                // Boxed, because the tasks of other protocols would otherwise reserve memory for the state of HTTP.
                return Box::pin(run).await;
            }
        };
        let (stream, writer) = stream.into_split();
        let writer = Arc::new(writer);
        // Other threads may write only plaintext responses directly to the socket. TLS responses must be encrypted by
        // the connection's task.
        let direct_writer = matches!(client.encryption, Encryption::Plaintext)
            .then(|| DirectWriter { socket: Arc::downgrade(&writer), metrics: self.context.metrics.clone() });
        let (limit, pause) = (self.context.limits.max_unsent_bytes, self.context.limits.read_pause_bytes);
        let budget = self.context.budget.for_connection();
        let outbox = Arc::new(Outbox::new(budget.clone(), limit, pause, direct_writer));
        let users = ConnectionUsers::of_session(self.context.users.clone());
        let mut handler = make(ConnectionContext {
            peer,
            is_encrypted: !matches!(client.encryption, Encryption::Plaintext),
            certificate: client.certificate,
            outbox: outbox.clone(),
            budget: budget.clone(),
        });
        let task = poll_fn(|context| Poll::Ready(context.waker().clone())).await;
        let mut driver = ConnectionDriver {
            stream,
            writer: Some(writer),
            encryption: client.encryption,
            work: handler.take_work().map(|work| ConnectionWork::new(work, self.ready.clone(), task)),
            handler,
            outbox,
            input_memory: budget.pool().reserve(0),
            budget: &budget,
            users: &users,
            limits: &self.context.limits,
            metrics: self.context.metrics.clone(),
        };
        Ok(driver.run(client.first, login, shutdown).await)
    }

    /// Detects whether a new client uses TLS, and completes the TLS handshake if so. Returns at once if the listener
    /// accepts only plaintext.
    async fn detect_encryption(
        &self,
        stream: &mut runtime::net::Stream,
        login: &mut LoginDeadline,
        shutdown: &mut Shutdown,
    ) -> Result<AcceptedClient, DisconnectReason> {
        let (certificates, accepts_plaintext) = match &self.tls {
            TlsPolicy::Off => return Ok(AcceptedClient::plaintext(BytesMut::new())),
            TlsPolicy::Optional(certificates) => (certificates, true),
            TlsPolicy::Required(certificates) => (certificates, false),
        };
        let application = match self.server {
            Server::Messages(_, upgrade) => Application::Messages(upgrade),
            Server::Http(_) => Application::Http,
        };
        // Boxed, because every connection's task would otherwise reserve memory for the state of the TLS handshake.
        let accepting = Box::pin(accept_tls(
            stream,
            certificates,
            accepts_plaintext,
            application,
            &self.handshake_permits,
            &self.context.metrics,
        ));
        runtime::select! {
            client = accepting => client,
            failure = login.wait() => Err(failure.into()),
            () = shutdown.wait() => Err(DisconnectReason::Graceful),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
