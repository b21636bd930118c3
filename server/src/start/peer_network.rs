//! Connects a node with its peers: joins the cluster, and keeps the connections and the cluster state up to date.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use api::NodeState;
use core_types::{GroupId, NodeId};
use node::{AdvertisedAddresses, BootstrapConfig, JoinRequest, JoinResponse, Node, Settings};
use protocol_common::Shutdown;
use runtime::{Clock, Disk, Entropy, net::Listener, process::UserSignals};
use tls::{CertificateAuthority, CertificateFiles, Certificates};
use transport::TcpTransport;

use super::{
    args::StartArgs,
    founding::Founding,
    join::{self, JoinAttempt},
    join_token_exchange::JoinTokenAuthorizer,
    moved_peers::{MovedPeers, PeerLocation},
};
use crate::{
    exit::{ExitError, ExitReason, invalid_setting},
    http_api::{cluster_health::WAITS_FOR_MAJORITY, cluster_status::ClusterStatus},
    logging,
};

/// Interval between two updates by [`run_reconciliation`].
const RECONCILE_EVERY: Duration = Duration::from_millis(200);
/// Interval between checks whether certificates must be renewed.
const RELOAD: Duration = Duration::from_secs(10);
/// Number of intervals [`RECONCILE_EVERY`] after which a node sends its address to its peers again, if it is not
/// registered or lacks the address of a peer. Ten intervals take two seconds.
const RUNS_UNTIL_CONTACT: u32 = 10;

/// Interval between two checks whether this node was removed from the cluster.
const REMOVAL_CHECK: Duration = Duration::from_secs(1);
/// Time limit for a request that contains rows, in milliseconds.
const REQUEST_MS: u64 = 10_000;

/// Certificates, transport and addresses for communication with other nodes.
pub(crate) struct PeerNetwork {
    pub(super) certificates: Arc<Certificates>,
    /// Certificate authority of the cluster. `None` if the certificates come from files.
    authority: Option<Arc<CertificateAuthority>>,
    clock: Clock,
    transport: Arc<TcpTransport>,
    /// True if the node is isolated from its peers for a test.
    is_isolated: Arc<AtomicBool>,
    /// Addresses of the peers that were known when this node started. These addresses are used until the catalog has
    /// arrived.
    known_peers: BTreeMap<NodeId, SocketAddr>,
    moved_peers: MovedPeers,
    /// True if a peer has said during the start that this node was removed.
    was_removed: bool,
    /// Set if this node founds a cluster only because its directory is empty.
    pub(super) founding: Option<Arc<Founding>>,
}

impl PeerNetwork {
    /// Creates the network of a node with certificates from files.
    pub(crate) async fn from_files(
        files: CertificateFiles,
        limits: transport::Settings,
        clock: Clock,
        entropy: Entropy,
    ) -> Result<PeerNetwork, ExitError> {
        let loaded = Certificates::load(files, clock.clone()).await;
        let certificates =
            loaded.map_err(|error| ExitError::new(ExitReason::Settings, format!("node: {error}")))?;
        Ok(PeerNetwork::new(certificates, None, limits, clock, entropy))
    }

    /// Creates the network of a node whose cluster has its own certificate authority, derived from `secret`.
    pub(crate) fn from_secret(
        secret: [u8; 32],
        limits: transport::Settings,
        clock: Clock,
        entropy: Entropy,
    ) -> PeerNetwork {
        let authority = Arc::new(CertificateAuthority::new(secret));
        let certificates = Certificates::from_authority(authority.clone(), clock.clone(), entropy.clone());
        PeerNetwork::new(certificates, Some(authority), limits, clock, entropy)
    }

    fn new(
        certificates: Arc<Certificates>,
        authority: Option<Arc<CertificateAuthority>>,
        limits: transport::Settings,
        clock: Clock,
        entropy: Entropy,
    ) -> PeerNetwork {
        let transport = TcpTransport::new(limits, clock.clone(), entropy);
        PeerNetwork {
            certificates,
            authority,
            clock,
            transport,
            is_isolated: Arc::default(),
            known_peers: BTreeMap::new(),
            moved_peers: MovedPeers::default(),
            was_removed: false,
            founding: None,
        }
    }

    /// Joins the cluster of the nodes that the option `--join` names.
    pub(crate) async fn join(
        &mut self,
        (options, may_create_cluster): (&StartArgs, bool),
        (disk, entropy): (&Disk, &Entropy),
        settings: &Settings,
        addresses: &AdvertisedAddresses,
        listener: &Listener,
    ) -> Result<(), ExitError> {
        let join_request = JoinRequest {
            host_uuid: 0,
            identity: None,
            locality: settings.locality.clone(),
            version_range: settings.version_range,
            addresses: addresses.clone(),
            replaces: options.replace.map(NodeId),
            now_us: 0,
            start: None,
            security: Some(settings.security(disk)),
        };
        let (clock, certificates) = (&self.clock, self.certificates.clone());
        let attempt =
            JoinAttempt { options, disk, clock, entropy, certificates, may_create_cluster, join_request };
        let peers = attempt.run(&self.transport, listener).await?;
        (self.was_removed, self.known_peers) = (peers.is_none(), peers.unwrap_or_default());
        self.moved_peers = MovedPeers::new(options.join.clone());
        Ok(())
    }

    /// Returns the latest known addresses of the peers.
    pub(crate) fn peer_addresses(&self, node: &Node) -> BTreeMap<NodeId, SocketAddr> {
        self.moved_peers.correct(node.peer_addresses(&self.known_peers))
    }

    /// Sends a one-shot request to the node at `address`. Returns its response, or the reason why there is none.
    pub(crate) async fn request(&self, address: SocketAddr, request: &[u8]) -> Result<bytes::Bytes, String> {
        let response = transport::request(address, &self.certificates, request, REQUEST_MS).await;
        response.map_err(|error| error.to_string())
    }

    /// Sends this node's address to one of `peers` after the other, until a peer accepts it. Returns the addresses that
    /// this peer knows, or none if no peer has accepted the address. Fails if a peer rejects this node, because the node
    /// no longer belongs to the cluster.
    async fn announce_address(
        &self,
        node: &Node,
        peers: BTreeMap<NodeId, SocketAddr>,
    ) -> Result<BTreeMap<NodeId, SocketAddr>, ExitError> {
        let (join_request, own) = (node.join_request(), PeerLocation::of(node));
        // This node may have got the former address of a peer.
        for address in peers.values().filter(|address| **address != own.address) {
            match join::send_join_request(*address, &self.certificates, &join_request, join::BRIEF_ANSWER_MS)
                .await
            {
                Ok(JoinResponse::Accepted { peers, .. }) => return Ok(peers),
                Ok(JoinResponse::Rejected(why)) => return Err(join::join_rejected(address, &why)),
                Ok(JoinResponse::Removed(why)) => return Err(join::node_removed(address, &why)),
                Ok(JoinResponse::Retry(why)) => {
                    tracing::warn!("the node at {address} has not registered this node yet: {why}")
                }
                Ok(JoinResponse::NotInCluster { .. }) => {
                    tracing::warn!("the node at {address} does not belong to a cluster")
                }
                Ok(JoinResponse::FoundedAnother) => {
                    tracing::warn!("the peer at {address} has founded a second cluster")
                }
                Err(why) => tracing::info!("{why}"),
            }
        }
        Ok(BTreeMap::new())
    }

    /// Sends this node's address to its peers regularly. Ends only if a peer rejects this node twice in succession: at
    /// the first time, the peer may not know yet that the previous process of this node has ended.
    async fn announce_until_rejected(&self, node: &Node) -> ExitError {
        let (mut was_rejected, mut pause) = (false, RECONCILE_EVERY);
        loop {
            runtime::time::sleep(pause).await;
            match self.announce_address(node, self.peer_addresses(node)).await {
                Err(rejection) if was_rejected => return rejection,
                outcome => was_rejected = outcome.is_err(),
            }
            pause = RECONCILE_EVERY * RUNS_UNTIL_CONTACT;
        }
    }

    /// Waits until another node says that this node was removed from the cluster, and returns the reason.
    ///
    /// A node can be removed while it is suspended or cut off from the others. After that, they no longer talk to it, so
    /// it would not hear of its removal. It therefore asks them whenever it sees too few other nodes for a majority,
    /// or if its own copy of the catalog says that it was removed.
    pub(crate) async fn wait_for_removal(&self, node: &Node) -> ExitError {
        loop {
            runtime::time::sleep(REMOVAL_CHECK).await;
            let cluster = node.store().catalog.cluster();
            let has_majority = 2 * (cluster.live_nodes.len() + 1) > cluster.remaining_nodes().count();
            let is_removed = cluster.local_node().is_some_and(|own| own.state == NodeState::Removed);
            if has_majority && !is_removed || self.is_isolated.load(Ordering::Relaxed) {
                continue;
            }
            // Each node is asked, because one that was removed too would still accept this one.
            for peer in self.peer_addresses(node) {
                match self.announce_address(node, [peer].into()).await {
                    Err(rejection) if rejection.exit == ExitReason::Removed => return rejection,
                    // For example, a node of another cluster has the peer's address now.
                    Err(rejection) => tracing::warn!("{}", rejection.message),
                    Ok(_) => {}
                }
            }
        }
    }

    /// Returns the transport, and the initial members of those Raft groups that this node creates when it starts.
    /// `groups` contains all groups that this build uses.
    pub(crate) fn bootstrap_config(
        &mut self,
        disk: &Disk,
        groups: &BTreeMap<GroupId, &str>,
    ) -> Result<BootstrapConfig, ExitError> {
        if self.known_peers.is_empty() {
            // The saved addresses are needed if the node stopped before it received the catalog. Otherwise, the node
            // soon gets newer addresses from the catalog.
            self.known_peers = node::load_peers(disk).unwrap_or_else(|error| {
                tracing::warn!("cannot read the saved addresses of other nodes: {error}");
                BTreeMap::new()
            });
        }
        self.transport.set_peers(&self.known_peers);
        let groups = groups.keys().copied();
        Ok(BootstrapConfig::for_next_start(disk, self.transport.clone(), groups)?)
    }

    /// Isolates this node from its peers on SIGUSR1, and reconnects it on SIGUSR2.
    pub(crate) async fn isolate_on_signal(&self, mut signals: UserSignals) {
        loop {
            let is_isolated = signals.recv().await;
            tracing::warn!(
                "{}",
                if is_isolated { "isolated from the other nodes" } else { "reconnected to the other nodes" }
            );
            self.is_isolated.store(is_isolated, Ordering::Relaxed);
        }
    }

    /// Communicates with the peers until shutdown.
    pub(crate) async fn run(&self, listener: Listener, node: &Node, mut shutdown: Shutdown) {
        let mut end = shutdown.clone();
        let certificates = self.certificates.clone();
        runtime::task::spawn(certificates.run_renewal(RELOAD, async move { end.wait().await }));
        let (certificates, handler) = (self.certificates.clone(), node.message_handler());
        let own = PeerLocation::of(node);
        let authorizer = Arc::new(JoinTokenAuthorizer {
            location: own.encode().into(),
            inner: node.peer_authorizer(),
            authority: self.authority.clone(),
            clock: self.clock.clone(),
            is_isolated: self.is_isolated.clone(),
            founding: self.founding.clone(),
        });
        let end = async move { shutdown.wait().await };
        runtime::select! {
            () = self.transport.run(&listener, certificates, authorizer, handler, end) => {}
            () = self.moved_peers.run(own, &self.certificates, || node.peer_addresses(&self.known_peers)) => {}
        }
    }
}

/// Updates the cluster status, the Raft groups and the connections to peers periodically until shutdown.
pub(crate) async fn run_reconciliation(
    node: Arc<Node>,
    names: BTreeMap<GroupId, &'static str>,
    peer_network: Option<Arc<PeerNetwork>>,
    cluster_status: Arc<ClusterStatus>,
    shutdown: Shutdown,
) {
    let mut connected = BTreeMap::new();
    let mut learned = peer_network.as_ref().map(|network| network.known_peers.clone()).unwrap_or_default();
    let mut runs_without_address: u32 = 0;
    while !shutdown.is_given() {
        let status = match node.reconcile(&names).await {
            Ok(status) => status,
            Err(cause) => return tracing::debug!("the reconciliation with the cluster has ended: {cause}"),
        };
        let live: BTreeSet<NodeId> =
            status.peers.iter().filter(|peer| peer.alive).map(|peer| peer.node).collect();
        let lacks_address = live.iter().any(|peer| !connected.contains_key(peer));
        cluster_status.update(status);
        if let Some(peer_network) = &peer_network {
            let is_isolated = peer_network.is_isolated.load(Ordering::Relaxed);
            // A node that was down may not know a node that has joined meanwhile. If the new node leads the catalog, it
            // cannot send its address to this node before this node can answer it. So this node asks the others.
            runs_without_address = if lacks_address && !is_isolated { runs_without_address + 1 } else { 0 };
            if runs_without_address == RUNS_UNTIL_CONTACT {
                runs_without_address = 0;
                let mut peers = peer_network.peer_addresses(&node);
                // A request to a peer that is down may take seconds, and this loop must go on meanwhile.
                peers.retain(|peer, _| live.contains(peer));
                match peer_network.announce_address(&node, peers).await {
                    Ok(peers) => learned.extend(peers),
                    Err(rejection) => tracing::warn!("{}", rejection.message),
                }
            }
            let mut peers = peer_network.moved_peers.correct(node.peer_addresses(&learned));
            if is_isolated {
                peers.clear();
            }
            if connected != peers {
                peer_network.transport.set_peers(&peers);
                connected = peers;
            }
        }
        runtime::time::sleep(RECONCILE_EVERY).await;
    }
}

/// Waits until the cluster has registered this node, and this node has received the catalog. If only the latest changes
/// of the catalog are missing, the wait ends after a few seconds ([`Node::wait_for_current_schema`]): a node without a
/// majority must still answer reads.
///
/// The peers may be unable to reach this node, because it has a new address, or because it stopped before it had
/// received the addresses of its peers. The node therefore sends its address to the peers regularly, like a node that
/// joins. It does not wait for the answers: a request to a peer that is down may take seconds.
pub(crate) async fn wait_until_registered(
    node: &Node,
    peer_network: Option<&PeerNetwork>,
) -> Result<(), ExitError> {
    if peer_network.is_none() && needs_peers(node).await? {
        let why = "this node belongs to a cluster, and needs the protocol `node` to reach it: add --listen node=IP:PORT";
        return Err(invalid_setting(why.to_owned()));
    }
    let registered = async {
        // The catalog of a removed node may be outdated, and still list the node.
        for run in 0.. {
            if node.is_registered() && peer_network.is_none_or(|network| !network.was_removed) {
                return;
            }
            if run == RUNS_UNTIL_CONTACT {
                logging::notice(&format!(
                    "{WAITS_FOR_MAJORITY}. `holdfast status` names the nodes that are missing"
                ));
            }
            runtime::time::sleep(RECONCILE_EVERY).await;
        }
    };
    let rejected = async {
        match peer_network {
            Some(peer_network) => peer_network.announce_until_rejected(node).await,
            None => std::future::pending().await,
        }
    };
    runtime::select! {
        () = registered => {}
        rejection = rejected => return Err(rejection),
    }
    if !node.wait_for_current_schema().await {
        tracing::warn!("no leader of the catalog can be reached: tables can be read, but not written");
    }
    Ok(())
}

/// Returns whether the catalog's Raft group needs other nodes to elect a leader.
async fn needs_peers(node: &Node) -> Result<bool, ExitError> {
    let catalog = node.status().await?.groups.into_iter().find(|group| group.group == api::CATALOG_GROUP);
    Ok(catalog.is_some_and(|group| group.members.voters.into_iter().ne([node.identity().node])))
}
