//! Implements [`TcpTransport`], the transport over TCP and TLS.
//!
//! The transport is created before the node, because the node sends messages with it. The transport opens and accepts
//! connections only after [`TcpTransport::run`] has received the node's message handler.

use std::{collections::BTreeMap, future::Future, net::SocketAddr, pin::pin, sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::NodeId;
use runtime::{Clock, Entropy, net::Listener, sync::RwLock, task::JoinHandle, watch};
use tls::Certificates;
use tokio::sync::Semaphore;

use crate::{
    MessageClass, MessageHandler, PeerAuthorizer, SendError, Settings, Transport,
    context::{OutboundPeer, PeerSenders, StopSignal, TransportContext},
    counters::TransportMetrics,
    frame::ConnectionType,
    inbound::InboundPeer,
    inbound_registry::InboundRegistry,
    outbound::Dialer,
    peer_sender::{PeerSender, Route},
};

/// Delay after a failed accept. Accepting fails when file descriptors run out, and an immediate retry would only use
/// CPU time.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The number of inbound connections, divided by this number, limits those that a node relays.
const RELAYED_DIVISOR: u32 = 8;

/// Transport over TCP and TLS. Contains the other nodes and the connections to them.
pub struct TcpTransport {
    settings: Settings,
    clock: Clock,
    entropy: Entropy,
    peers: Arc<RwLock<BTreeMap<NodeId, OutboundPeer>>>,
    /// Number of changes of `peers`.
    changed: watch::Sender<u64>,
    inbound: Arc<InboundRegistry>,
    transport_metrics: Arc<TransportMetrics>,
}

impl Transport for TcpTransport {
    fn send(&self, to: NodeId, class: MessageClass, message: Bytes) -> Result<(), SendError> {
        let peers = self.peers.read();
        let peer = peers.get(&to).ok_or(SendError::UnknownPeer)?;
        let sent = peer.senders[ConnectionType::of(class) as usize].push(class, message);
        if sent == Err(SendError::Disconnected) && self.inbound.is_connected(to) {
            return Err(SendError::Connecting);
        }
        sent
    }

    fn relay_to(&self, node: NodeId) -> Option<NodeId> {
        self.peers.read().get(&node)?.senders.iter().find_map(|sender| match sender.route()? {
            Route::Direct => None,
            Route::Relayed(relay) => Some(relay),
        })
    }
}

impl TcpTransport {
    /// Creates a transport without peers. `entropy` makes the reconnect delays random, and `clock` measures idle times.
    pub fn new(settings: Settings, clock: Clock, entropy: Entropy) -> Arc<TcpTransport> {
        Arc::new(TcpTransport {
            settings,
            clock,
            entropy,
            peers: Arc::default(),
            changed: watch::Sender::new(0),
            inbound: Arc::default(),
            transport_metrics: Arc::new(TransportMetrics::new()),
        })
    }

    /// Sets the nodes to connect to and their addresses, in place of the previous ones. May be called at any time.
    /// Connections from a node that is no longer in the list are closed. The [`PeerAuthorizer`] decides whether such a
    /// node may connect again.
    pub fn set_peers(&self, addresses: &BTreeMap<NodeId, SocketAddr>) {
        let mut peers = self.peers.write();
        let stays = |node: &NodeId, peer: &mut OutboundPeer| addresses.get(node) == Some(&peer.address);
        peers.retain(|node, peer| stays(node, peer));
        for (node, address) in addresses {
            peers.entry(*node).or_insert_with(|| OutboundPeer {
                address: *address,
                senders: ConnectionType::ALL
                    .map(|_| Arc::new(PeerSender::new(&self.settings, self.transport_metrics.clone()))),
            });
        }
        drop(peers);
        self.changed.send_modify(|changes| *changes += 1);
    }

    /// Connects to the peers and accepts connections from them, until `end` completes or this future is dropped.
    /// `handler` receives all messages. `authorizer` supplies this node's hello and decides which nodes to accept.
    pub async fn run(
        &self,
        listener: &Listener,
        certificates: Arc<Certificates>,
        authorizer: Arc<dyn PeerAuthorizer>,
        handler: Arc<dyn MessageHandler>,
        end: impl Future<Output = ()> + Send,
    ) {
        let context = Arc::new(TransportContext {
            settings: self.settings.clone(),
            clock: self.clock.clone(),
            entropy: self.entropy.clone(),
            certificates,
            authorizer,
            handler,
            inbound: self.inbound.clone(),
            transport_metrics: self.transport_metrics.clone(),
            peers: self.peers.clone(),
            relay_permits: Semaphore::new((self.settings.max_inbound_connections / RELAYED_DIVISOR) as usize),
        });
        let connection_permits = Arc::new(Semaphore::new(self.settings.max_inbound_connections as usize));
        let (stop_sender, stop) = watch::channel(());
        let stop = StopSignal(stop);
        let mut dialers = BTreeMap::new();
        let mut changed = self.changed.subscribe();
        changed.mark_changed();
        let mut end = pin!(end);
        loop {
            runtime::select! {
                () = &mut end => break,
                accepted = listener.accept() => match accepted {
                    Ok((stream, address)) => match connection_permits.clone().try_acquire_owned() {
                        Ok(permit) => {
                            let inbound_peer = InboundPeer { context: context.clone(), address, permit };
                            runtime::task::spawn(inbound_peer.run(stream, stop.clone()));
                        }
                        Err(_) => tracing::debug!(%address, "connection rejected: too many connections"),
                    },
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a connection from another node");
                        runtime::time::sleep(ACCEPT_PAUSE).await;
                    }
                },
                // This never fails, because `self` holds the sender.
                _ = changed.changed() => self.update_connections(&context, &mut dialers).await,
            }
        }
        drop(stop_sender);
        for (_, tasks) in dialers {
            tasks.end().await;
        }
        // All permits are free once the last inbound connection has ended.
        let _ = connection_permits.acquire_many(self.settings.max_inbound_connections).await;
    }

    /// Closes connections to nodes that were removed or have another address, and opens missing connections.
    async fn update_connections(
        &self,
        context: &Arc<TransportContext>,
        dialers: &mut BTreeMap<NodeId, OutboundTasks>,
    ) {
        let wanted: BTreeMap<NodeId, (SocketAddr, PeerSenders)> = {
            let peers = self.peers.read();
            peers.iter().map(|(node, peer)| (*node, (peer.address, peer.senders.clone()))).collect()
        };
        let stays = |node: &NodeId, tasks: &OutboundTasks| {
            wanted.get(node).is_some_and(|(_, senders)| Arc::ptr_eq(&senders[0], &tasks.sender))
        };
        let gone: Vec<NodeId> =
            dialers.iter().filter(|(node, tasks)| !stays(node, tasks)).map(|(node, _)| *node).collect();
        for node in gone {
            if !wanted.contains_key(&node) {
                context.inbound.evict(node);
            }
            if let Some(tasks) = dialers.remove(&node) {
                tasks.end().await;
            }
        }
        for (node, (address, senders)) in wanted {
            dialers.entry(node).or_insert_with(|| OutboundTasks::begin(context, node, address, senders));
        }
    }
}

/// Tasks that maintain the connections to one node.
struct OutboundTasks {
    /// Sender of the first connection type. When the node's address changes, the transport creates new senders. A
    /// different sender therefore shows that these tasks must be replaced.
    sender: Arc<PeerSender>,
    stop: watch::Sender<()>,
    tasks: Vec<JoinHandle<()>>,
}

impl OutboundTasks {
    fn begin(
        context: &Arc<TransportContext>,
        node: NodeId,
        address: SocketAddr,
        senders: PeerSenders,
    ) -> OutboundTasks {
        let (stop, stopped) = watch::channel(());
        let sender = senders[0].clone();
        let tasks = ConnectionType::ALL.into_iter().zip(senders).map(|(connection_type, sender)| {
            let dialer = Dialer { context: context.clone(), node, address, connection_type, sender };
            runtime::task::spawn(dialer.run(StopSignal(stopped.clone())))
        });
        OutboundTasks { sender, tasks: tasks.collect(), stop }
    }

    async fn end(self) {
        drop(self.stop);
        for task in self.tasks {
            // The task fails only if it panicked in the node's own code, and the panic was reported there.
            let _ = task.await;
        }
    }
}
