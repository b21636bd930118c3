//! Defines what the tasks of all connections of a transport share.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};

use core_types::NodeId;
use runtime::{Clock, Entropy, sync::RwLock, watch};
use tls::Certificates;
use tokio::sync::Semaphore;

use crate::{
    MessageHandler, PeerAuthorizer, Settings,
    counters::TransportMetrics,
    frame::ConnectionType,
    framed_tls::DisconnectReason,
    inbound_registry::InboundRegistry,
    peer_sender::{PeerSender, Route},
};

/// Another node.
pub(crate) struct OutboundPeer {
    pub(crate) address: SocketAddr,
    pub(crate) senders: PeerSenders,
}

/// Senders to one node, one for each type of connection.
pub(crate) type PeerSenders = [Arc<PeerSender>; ConnectionType::ALL.len()];

/// Context that all connections share.
pub(crate) struct TransportContext {
    pub(crate) settings: Settings,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    pub(crate) certificates: Arc<Certificates>,
    pub(crate) authorizer: Arc<dyn PeerAuthorizer>,
    pub(crate) handler: Arc<dyn MessageHandler>,
    pub(crate) inbound: Arc<InboundRegistry>,
    pub(crate) transport_metrics: Arc<TransportMetrics>,
    pub(crate) peers: Arc<RwLock<BTreeMap<NodeId, OutboundPeer>>>,
    /// Limits the connections that this node relays for others.
    pub(crate) relay_permits: Semaphore,
}

impl TransportContext {
    /// Returns the nodes to which this node has a direct connection, with their addresses.
    pub(crate) fn direct_peers(&self) -> BTreeMap<NodeId, SocketAddr> {
        let peers = self.peers.read();
        let is_direct = |peer: &OutboundPeer| {
            peer.senders[ConnectionType::Urgent as usize].route() == Some(Route::Direct)
        };
        peers.iter().filter(|(_, peer)| is_direct(peer)).map(|(node, peer)| (*node, peer.address)).collect()
    }

    /// Runs a step of opening a connection, for at most [`Settings::handshake_timeout_ms`].
    pub(crate) async fn within_handshake_limit<T>(
        &self,
        step: impl Future<Output = Result<T, DisconnectReason>>,
    ) -> Result<T, DisconnectReason> {
        let limit = Duration::from_millis(self.settings.handshake_timeout_ms);
        runtime::time::timeout(limit, step).await.unwrap_or(Err(DisconnectReason::TimedOut))
    }

    pub(crate) fn count_rejection(&self, disconnect_reason: &DisconnectReason) {
        if matches!(
            disconnect_reason,
            DisconnectReason::RejectedByUs(_)
                | DisconnectReason::RejectedByPeer(_)
                | DisconnectReason::Tls(_)
        ) {
            self.transport_metrics.refused.increment(1);
        }
    }
}

/// Signal that ends a task. It is triggered when its sender is dropped.
#[derive(Clone)]
pub(crate) struct StopSignal(pub(crate) watch::Receiver<()>);

impl StopSignal {
    /// Waits for the signal. Cancel safe.
    pub(crate) async fn triggered(&mut self) {
        while self.0.changed().await.is_ok() {}
    }
}
