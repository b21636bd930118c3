//! Opens and maintains connections to other nodes, one for each [`ConnectionType`].
//!
//! A node sends only over connections that it opened itself. Only one side therefore controls a connection, and two
//! nodes that connect to each other at the same time need no special treatment.
//!
//! When a node that was down connects to this one, this node connects to it at once. Otherwise it could not answer the
//! other node's requests until the next attempt.
//!
//! If a node cannot be reached, each attempt also asks another peer to [`relay`] the connection.

use std::{io::ErrorKind, net::SocketAddr, sync::Arc, time::Duration};

use core_types::{DecodeError, NodeId};
use runtime::task;
use rustls::client::UnbufferedClientConnection;

use crate::{
    Hello, MessageClass,
    context::{StopSignal, TransportContext},
    counters,
    frame::{self, ConnectRequest, ConnectResponse, ConnectionType, FORMAT, FrameKind, HELLO_MAX},
    framed_tls::{DisconnectReason, FrameReader, FrameWriter, FramedTls},
    keepalive::{Keepalive, KeepaliveAction},
    one_shot::{begin_tls, client_config, connect},
    peer_sender::{PeerSender, Route},
    relay,
};

/// A connection that lasted this long counts as stable: the next one starts with the shortest reconnect delay.
const STABLE: Duration = Duration::from_secs(1);

/// Pause between two checks of an address that has refused the connection. A check costs one packet.
const LISTENER_CHECK: Duration = Duration::from_millis(100);

/// Pause before a check of the direct link while a connection is relayed: after a success, and after a failure.
const PROBE_PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(5));
/// Number of successful checks in a row after which a relayed connection is replaced by a direct one.
const PROBES: u32 = 2;

/// Credit for each message class, in bytes.
type Credits = [i64; MessageClass::ALL.len()];

/// A connection after its handshake, with the hello and the first credits of the other node.
type Connected = (FramedTls<UnbufferedClientConnection>, Hello, Credits);

/// Maintains a connection of one type to one node.
pub(crate) struct Dialer {
    pub(crate) context: Arc<TransportContext>,
    pub(crate) node: NodeId,
    pub(crate) address: SocketAddr,
    pub(crate) connection_type: ConnectionType,
    pub(crate) sender: Arc<PeerSender>,
}

impl Dialer {
    /// Maintains the connection until `stop` is triggered.
    pub(crate) async fn run(self, mut stop: StopSignal) {
        runtime::select! {
            () = self.reconnect_forever() => {}
            () = stop.triggered() => {}
        }
    }

    async fn reconnect_forever(&self) {
        let settings = &self.context.settings;
        let slot = self.context.inbound.slot(self.node, self.connection_type);
        let mut arrivals = slot.arrivals();
        let mut retry_ms = settings.reconnect_min_ms;
        let mut last_reason = String::new();
        let mut last_relay = self.node;
        loop {
            let began = self.context.clock.time_since_boot();
            let Err(reason) = self.connect_and_send(&mut last_relay).await;
            let is_refused = matches!(&reason, DisconnectReason::Socket(error) if error.kind() == ErrorKind::ConnectionRefused);
            let reason = reason.to_string();
            let (node, address, connection_type) = (self.node, self.address, self.connection_type.name());
            if reason == last_reason {
                tracing::debug!(%node, %address, connection_type, reason, "no connection to the node");
            } else {
                tracing::info!(%node, %address, connection_type, reason, "no connection to the node");
                last_reason = reason;
            }
            if self.context.clock.time_since_boot() - began >= STABLE {
                retry_ms = settings.reconnect_min_ms;
            }
            let min_ms = retry_ms / 2;
            let wait_ms = min_ms + self.context.entropy.below(retry_ms - min_ms + 1);
            let arrival = async {
                runtime::select! {
                    _ = arrivals.changed() => {}
                    () = self.await_listener(), if is_refused && self.connection_type == ConnectionType::Urgent => {}
                }
            };
            let arrival = runtime::time::timeout(Duration::from_millis(wait_ms), arrival).await;
            retry_ms = match arrival {
                Some(_) => settings.reconnect_min_ms,
                None => (retry_ms * 2).min(settings.reconnect_max_ms),
            };
        }
    }

    /// Returns when a process listens at the node's address again. A node that has lost its disk knows no peers to
    /// call. Only a prompt call from a peer tells it that it belongs to a cluster, and must not found another one.
    async fn await_listener(&self) {
        loop {
            runtime::time::sleep(LISTENER_CHECK).await;
            if runtime::net::connect(self.address).await.is_ok() {
                return;
            }
        }
    }

    /// Opens a connection and uses it until it ends. If that needs a relay, takes the next one after `last_relay`.
    async fn connect_and_send(&self, last_relay: &mut NodeId) -> Result<Never, DisconnectReason> {
        let failure = match self.context.within_handshake_limit(self.shake_hands(None)).await {
            Ok(connected) => return self.use_connection(connected, Route::Direct).await,
            Err(reason) => reason,
        };
        self.context.count_rejection(&failure);
        let is_unreachable = matches!(
            failure,
            DisconnectReason::Socket(_) | DisconnectReason::TimedOut | DisconnectReason::Closed
        );
        let Some((relay, address)) = self.next_relay(*last_relay).filter(|_| is_unreachable) else {
            return Err(failure);
        };
        *last_relay = relay;
        let Ok(connected) = self.context.within_handshake_limit(self.shake_hands(Some(address))).await else {
            return Err(failure);
        };
        runtime::select! {
            ended = self.use_connection(connected, Route::Relayed(relay)) => ended,
            () = self.await_direct_link() => Err(DisconnectReason::Replaced),
        }
    }

    fn next_relay(&self, last: NodeId) -> Option<(NodeId, SocketAddr)> {
        let peers = self.context.direct_peers();
        let others = peers.into_iter().filter(|(node, _)| *node != self.node);
        others.min_by_key(|(node, _)| (*node <= last, *node))
    }

    /// Returns when the node answers directly again. The checks send no hello, which would replace the relayed connection.
    async fn await_direct_link(&self) {
        let mut successes = 0;
        let mut pause = PROBE_PAUSES.0;
        while successes < PROBES {
            runtime::time::sleep(pause).await;
            let probe = async { connect(self.address, client_config(&self.context.certificates)?).await };
            (successes, pause) = match self.context.within_handshake_limit(probe).await {
                Ok(_) => (successes + 1, PROBE_PAUSES.0),
                Err(_) => (0, PROBE_PAUSES.1),
            };
        }
    }

    async fn use_connection(&self, connected: Connected, route: Route) -> Result<Never, DisconnectReason> {
        let (connection, theirs, credits) = connected;
        let _established = EstablishedConnection::new(self, &theirs, connection.writer, credits, route);
        self.send_messages(connection.reader).await
    }

    /// Connects, directly or through the node at `relay`, and exchanges hellos. Each side decides whether to accept the other.
    async fn shake_hands(&self, relay: Option<SocketAddr>) -> Result<Connected, DisconnectReason> {
        let mut config = client_config(&self.context.certificates)?;
        Arc::make_mut(&mut config).alpn_protocols = vec![tls::MEMBER_PROTOCOL.to_vec()];
        let mut connection = match relay {
            Some(relay) => {
                begin_tls(relay::open(&self.context, relay, self.node).await?, self.address, config).await?
            }
            None => connect(self.address, config).await?,
        };
        let ours = self.context.authorizer.hello().encode();
        let connect_request =
            ConnectRequest { format: FORMAT, connection_type: self.connection_type, hello: &ours };
        connection.send(FrameKind::Hello, &connect_request.encode()).await?;
        let (kind, bytes) = connection.next(HELLO_MAX).await?;
        match kind {
            FrameKind::HelloAccepted => {}
            FrameKind::Rejected => {
                return Err(DisconnectReason::rejected_by_peer(&bytes));
            }
            _ => return Err(DecodeError("response to a hello").into()),
        }
        let connect_response = ConnectResponse::decode(&bytes)?;
        if connect_response.format != FORMAT {
            return Err(connection
                .reject(format!(
                    "the other node chose frame format {}, which was not offered",
                    connect_response.format
                ))
                .await);
        }
        let theirs = Hello::decode(connect_response.hello)?;
        let decision = if theirs.node == self.node {
            self.context.authorizer.authorize(&theirs).map_err(|rejection| rejection.0)
        } else {
            Err(format!("this is node {}, and not node {}", theirs.node, self.node))
        };
        match decision {
            Ok(()) => Ok((connection, theirs, connect_response.credits)),
            Err(why) => Err(connection.reject(why).await),
        }
    }

    /// Sends the messages that other threads have queued but not sent themselves, and handles credit from the receiver.
    async fn send_messages(&self, mut reader: FrameReader) -> Result<Never, DisconnectReason> {
        let TransportContext { settings, clock, transport_metrics: metrics, .. } = &*self.context;
        let mut keepalive = Keepalive::new(clock.time_since_boot(), settings);
        let mut timer = Box::pin(keepalive.next(clock.time_since_boot()));
        loop {
            let is_blocked = self.sender.send()?;
            runtime::select! {
                writable = reader.writable(), if is_blocked => writable?,
                readable = reader.readable() => {
                    readable?;
                    let read = self.sender.with(|writer| reader.read(writer))?;
                    if read > 0 {
                        metrics.received_bytes.increment(read);
                        keepalive.on_received(clock.time_since_boot());
                        self.handle_frames(&mut reader, &mut keepalive)?;
                    }
                }
                // Lets other ready tasks queue their messages first. Sending the messages together costs both nodes
                // less than another wake-up.
                () = self.sender.wait_for_work(), if !is_blocked => task::yield_now().await,
                () = &mut timer => {
                    match keepalive.check(clock.time_since_boot()) {
                        KeepaliveAction::Wait => {}
                        KeepaliveAction::SendPing => self.sender.with(|writer| {
                            frame::put(&mut writer.out, FrameKind::Ping, &[]);
                            Ok(())
                        })?,
                        KeepaliveAction::Disconnect => return Err(DisconnectReason::TimedOut),
                    }
                    timer.set(keepalive.next(clock.time_since_boot()));
                }
            }
        }
    }

    fn handle_frames(
        &self,
        reader: &mut FrameReader,
        keepalive: &mut Keepalive,
    ) -> Result<(), DisconnectReason> {
        while let Some((kind, bytes)) = reader.frame()? {
            match kind {
                FrameKind::Credit(class) => self.sender.credit(class, frame::credit(&bytes)?),
                FrameKind::Pong => {
                    if let Some(time) = keepalive.on_pong(self.context.clock.time_since_boot()) {
                        counters::record_round_trip(self.node, time);
                    }
                }
                FrameKind::Rejected => {
                    return Err(DisconnectReason::rejected_by_peer(&bytes));
                }
                _ => return Err(DecodeError("frame on an outbound connection").into()),
            }
        }
        Ok(())
    }
}

/// A type without values: a connection task only returns with an error.
enum Never {}

/// An established connection. While it exists, messages are accepted, and the message handler counts the node as
/// connected.
struct EstablishedConnection<'a> {
    dialer: &'a Dialer,
    route: Route,
}

impl EstablishedConnection<'_> {
    fn new<'a>(
        dialer: &'a Dialer,
        theirs: &Hello,
        writer: FrameWriter<UnbufferedClientConnection>,
        credits: Credits,
        route: Route,
    ) -> EstablishedConnection<'a> {
        dialer.sender.open(writer, credits, route);
        if dialer.connection_type == ConnectionType::Urgent {
            dialer.context.transport_metrics.peers.increment(1.0);
            let Dialer { node, address, .. } = dialer;
            match route {
                Route::Direct => tracing::info!(%node, %address, "connected to the node"),
                Route::Relayed(relay) => {
                    dialer.context.transport_metrics.relayed_peers.increment(1.0);
                    tracing::warn!(%node, %address, %relay, "cannot reach the node directly, connected through another one");
                }
            }
            dialer.context.handler.on_connected(theirs.node, theirs.incarnation);
        }
        EstablishedConnection { dialer, route }
    }
}

impl Drop for EstablishedConnection<'_> {
    fn drop(&mut self) {
        let Dialer { context, node, connection_type, sender, .. } = self.dialer;
        sender.close();
        match connection_type {
            ConnectionType::Urgent => {
                context.transport_metrics.peers.decrement(1.0);
                if self.route != Route::Direct {
                    context.transport_metrics.relayed_peers.decrement(1.0);
                }
                context.handler.on_disconnected(*node);
            }
            ConnectionType::Rows => context.handler.on_rows_disconnected(*node),
            ConnectionType::Bulk => {}
        }
    }
}
