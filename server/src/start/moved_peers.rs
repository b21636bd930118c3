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

/// Maps the id and the outdated address of a peer to its new address.
type Moves = BTreeMap<(NodeId, SocketAddr), SocketAddr>;
/// Remembers which peer answered at each address. The key also has the index of the name in `--join` that resolved to the address.
type Answers = BTreeMap<(usize, SocketAddr), PeerLocation>;

/// The peers whose addresses in the catalog are outdated.
#[derive(Default)]
pub(super) struct MovedPeers {
    /// The values of `--join`.
    names: Vec<PeerAddress>,
    moves: Mutex<Moves>,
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
        let mut answers = Answers::new();
        loop {
            let moves = search(self.resolve().await, &mut answers, &recorded, ask).await;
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

/// Asks `addresses` for their peers, and returns the peers that have moved. `answers` caches the results for the next search.
async fn search<Answer: Future<Output = Option<PeerLocation>>>(
    addresses: Vec<(usize, SocketAddr)>,
    answers: &mut Answers,
    recorded: impl Fn() -> BTreeMap<NodeId, SocketAddr>,
    ask: impl Fn(SocketAddr) -> Answer,
) -> Moves {
    let outdated = |peer: &PeerLocation| recorded().remove(&peer.node).filter(|old| *old != peer.address);
    let (earlier, mut moves) = (std::mem::take(answers), Moves::new());
    for (name, address) in addresses {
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
    moves
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(port: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], port))
    }

    /// Searches at port 2 for node 1, which the catalog has at port 1. `running` has the port and the id of each node.
    fn moves_among(running: &[(u16, NodeId)], answers: &mut Answers) -> Moves {
        let ask = |address: SocketAddr| {
            let found = running.iter().find(|(port, _)| *port == address.port());
            std::future::ready(found.map(|&(_, node)| PeerLocation { cluster: 1, node, address }))
        };
        let moves = search(vec![(0, at(2))], answers, || BTreeMap::from([(NodeId(1), at(1))]), ask);
        runtime::task::runtime(1).expect("a thread can be started").block_on(moves)
    }

    #[test]
    fn a_peer_has_moved_only_while_it_answers_at_the_new_address_alone() {
        let (moved, mut answers) = (Moves::from([((NodeId(1), at(1)), at(2))]), Answers::new());
        assert_eq!(moves_among(&[(1, NodeId(1)), (2, NodeId(1))], &mut answers), Moves::new());
        assert_eq!(moves_among(&[(2, NodeId(1))], &mut answers), moved);
        assert_eq!(moves_among(&[(1, NodeId(3)), (2, NodeId(1))], &mut answers), moved);
        assert_eq!(moves_among(&[], &mut answers), Moves::new());
    }
}
