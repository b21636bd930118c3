//! Finds peers that have new addresses, through the names in `--join`.
//!
//! A node registers its new address in the catalog, which needs a majority. If most nodes move at once, as pods of
//! Kubernetes do, there is none until they have found each other. So each node asks the hosts in `--join` for their ids.
//!
//! ```text
//! request  = "identify"
//! response = a PeerLocation, in JSON
//! ```

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use core_types::NodeId;
use node::Node;
use runtime::sync::Mutex;
use serde::{Deserialize, Serialize};
use tls::Certificates;

use crate::{address::PeerAddress, protocols::Protocol};

/// Asks a node for its [`PeerLocation`].
pub(super) const REQUEST: &[u8] = b"identify";
/// Time limit for its response, in milliseconds.
const ANSWER_MS: u64 = 2_000;
/// Pause between two searches. A search resolves all names, but asks only new addresses.
const PAUSE: Duration = Duration::from_secs(3);

/// A node with the address that it advertises to its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PeerLocation {
    cluster: u128,
    node: NodeId,
    pub(super) address: SocketAddr,
}

impl PeerLocation {
    /// Returns the location of this node, which must have the listener `node`.
    pub(super) fn of(node: &Node) -> PeerLocation {
        let (identity, address) = (node.identity(), node.join_request().addresses[Protocol::Node.name()]);
        PeerLocation { cluster: identity.cluster, node: identity.node, address: address.into() }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("numbers and addresses can always be serialized")
    }
}

/// The peers whose addresses in the catalog are outdated.
#[derive(Default)]
pub(super) struct MovedPeers {
    /// The values of `--join`.
    names: Vec<PeerAddress>,
    /// Maps the id and the outdated address of a peer to its new address.
    moves: Mutex<BTreeMap<(NodeId, SocketAddr), SocketAddr>>,
}

impl MovedPeers {
    pub(super) fn new(names: Vec<PeerAddress>) -> MovedPeers {
        MovedPeers { names, ..MovedPeers::default() }
    }

    /// Replaces the outdated addresses among `peers`.
    pub(super) fn correct(&self, peers: BTreeMap<NodeId, SocketAddr>) -> BTreeMap<NodeId, SocketAddr> {
        let moves = self.moves.lock();
        peers.into_iter().map(|(id, old)| (id, moves.get(&(id, old)).copied().unwrap_or(old))).collect()
    }

    /// Searches for moved peers in an endless loop. `recorded` returns the addresses that the catalog has for the peers.
    pub(super) async fn run(
        &self,
        own: PeerLocation,
        certificates: &Certificates,
        recorded: impl Fn() -> BTreeMap<NodeId, SocketAddr>,
    ) {
        if self.names.is_empty() {
            return std::future::pending().await;
        }
        let ask = |address| async move {
            let response = transport::request(address, certificates, REQUEST, ANSWER_MS).await.ok()?;
            serde_json::from_slice::<PeerLocation>(&response)
                .ok()
                .filter(|found| found.cluster == own.cluster)
        };
        let outdated = |peer: &PeerLocation| recorded().remove(&peer.node).filter(|old| *old != peer.address);
        let mut answers = BTreeMap::new();
        loop {
            let (earlier, mut moves) = (std::mem::take(&mut answers), BTreeMap::new());
            for (name, address) in self.resolve().await {
                let answer = match earlier.get(&(name, address)) {
                    Some(peer) if outdated(peer).is_none() => Some(*peer),
                    _ => ask(address).await,
                };
                let Some(peer) = answer else { continue };
                answers.insert((name, address), peer);
                // A copy of a running node must not get its messages.
                if let Some(old) = outdated(&peer)
                    && ask(old).await.is_none_or(|there| there.node != peer.node)
                {
                    moves.insert((peer.node, old), peer.address);
                }
            }
            *self.moves.lock() = moves;
            runtime::time::sleep(PAUSE).await;
        }
    }

    /// Returns the addresses of all names, each with the position of its name. Nodes may exchange their addresses.
    async fn resolve(&self) -> Vec<(usize, SocketAddr)> {
        let mut found = Vec::new();
        for (position, name) in self.names.iter().enumerate() {
            found.extend(name.resolve().await.into_iter().flatten().map(|address| (position, address)));
        }
        found
    }
}
