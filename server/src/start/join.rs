//! Joins a cluster when a node starts, or creates a cluster together with other new nodes.
//!
//! A node that already belongs to a cluster sends a join request too, because the other nodes may have new addresses.
//! Such a node starts even if no other node responds.
//!
//! # Creating a cluster together
//!
//! An orchestrator starts all nodes at once, with the same list of addresses and the same secret, and does not choose a
//! first node. A node without a cluster answers every join request with the id of its disk. When *all* addresses have
//! answered in this way, the node with the lowest disk id creates the cluster, and the other nodes join it. All answers
//! are necessary: a node that does not answer may belong to an existing cluster, and a second cluster must not be
//! created.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use api::VersionRange;
use bytes::Bytes;
use core_types::NodeId;
use node::{JoinRequest, JoinResponse, NodeIdentity};
use runtime::{Clock, Disk, Entropy, net::Listener};
use tls::{CertificateAuthority, Certificates, JoinToken};
use transport::{Hello, OneShotResponder, PeerAuthorizer, RequestError, TcpTransport};

use super::{args::StartArgs, join_token_exchange};
use crate::{
    address::PeerAddress,
    exit::{ExitError, ExitReason, invalid_setting},
};

/// Time limit for the response to the join request of a new node, in milliseconds.
const ANSWER_MS: u64 = 30_000;
/// Time limit for the response to a join token, and to the join request of a node that already belongs to a cluster, in
/// milliseconds.
pub(crate) const BRIEF_ANSWER_MS: u64 = 5_000;
/// A new node repeats its join request if the rejection took longer than this. The cluster mistakes a delay for clock skew.
const LATE_ANSWER: Duration = Duration::from_secs(2);
/// Number of attempts to join after which the start fails.
const MAX_ATTEMPTS: u32 = 30;
/// Delay between two attempts to join.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Returns the secret of the node's cluster: the saved secret, the secret that other nodes return for the join token,
/// or a new one. The secret is on disk when this function returns.
pub(crate) async fn obtain_cluster_secret(
    options: &StartArgs,
    token: Option<&JoinToken>,
    disk: &Disk,
    clock: &Clock,
    entropy: &Entropy,
) -> Result<[u8; 32], ExitError> {
    let saved = node::load_secret(disk)?;
    let identity = node::load_identity(disk)?;
    let secret = match (saved, token) {
        (Some(saved), _) if identity.is_some() => return Ok(saved),
        // An earlier start has already exchanged the token, but the node has not joined yet. The saved secret is still
        // valid, even if the token has expired.
        (Some(saved), Some(JoinToken::Join { authority, .. }))
            if CertificateAuthority::new(saved).public_key() == *authority =>
        {
            return Ok(saved);
        }
        (_, Some(token)) if identity.is_none() => {
            // This call records in the data directory that the node is joining a cluster. A later start without
            // `--join` then fails, instead of creating a cluster.
            node::join_host_uuid(disk, entropy)?;
            match token {
                JoinToken::Bootstrap { secret } => *secret,
                JoinToken::Join { .. } => exchange_token(&options.join, token, clock).await?,
            }
        }
        (Some(saved), _) => saved,
        (None, _) if !options.join.is_empty() && identity.is_none() => return Err(needs_token()),
        (None, _) if identity.is_some_and(|identity| identity.node != node::FIRST_NODE) => {
            let why = "this node has joined its cluster with certificates from files, and still needs them: \
                       node.certificate, node.key and node.ca";
            return Err(invalid_setting(why.to_owned()));
        }
        (None, _) => entropy.bytes(),
    };
    node::save_secret(disk, &secret)?;
    Ok(secret)
}

/// Resolves the host names of all peers.
///
/// # Errors
/// Returns the error for the last host name if none can be resolved.
async fn addresses(peers: &[PeerAddress]) -> Result<Vec<SocketAddr>, String> {
    let (mut all, mut why) = (Vec::new(), String::new());
    for peer in peers {
        match peer.resolve().await {
            Ok(found) => all.extend(found),
            Err(error) => why = format!("{peer}: {error}"),
        }
    }
    if all.is_empty() { Err(why) } else { Ok(all) }
}

/// Sends the token to one peer after the other, until a peer returns the secret of the cluster.
async fn exchange_token(
    peers: &[PeerAddress],
    token: &JoinToken,
    clock: &Clock,
) -> Result<[u8; 32], ExitError> {
    let JoinToken::Join { authority, .. } = token else { return Err(needs_token()) };
    let request = token.to_string();
    let mut attempts = 0;
    loop {
        let (mut why, mut wrong_cluster) = (String::new(), None);
        for address in addresses(peers).await.unwrap_or_else(|error| {
            why = error;
            Vec::new()
        }) {
            let request = request.as_bytes();
            match transport::request_anonymously(address, *authority, clock, request, BRIEF_ANSWER_MS).await {
                Ok(answer) => {
                    let secret = join_token_exchange::decode_secret(&answer);
                    return secret.map_err(|why| join_rejected(address, &why));
                }
                Err(RequestError::ForeignCluster(_)) => {
                    let why = format!("the node at {address} does not belong to the cluster of the token");
                    wrong_cluster = Some(ExitError::new(ExitReason::Data, why));
                }
                Err(RequestError::Retryable(error)) => why = error,
            }
        }
        if let Some(error) = wrong_cluster {
            return Err(error);
        }
        attempts += 1;
        if attempts == MAX_ATTEMPTS {
            return Err(ExitError::new(ExitReason::Unanswered, format!("cannot join: {why}")));
        }
        tracing::warn!("no node has accepted the token yet: {why}");
        runtime::time::sleep(RETRY_DELAY).await;
    }
}

/// Addresses of other nodes, by node id.
type Peers = BTreeMap<NodeId, SocketAddr>;

/// Everything that a node needs to join a cluster.
pub(crate) struct JoinAttempt<'a> {
    pub(crate) options: &'a StartArgs,
    pub(crate) disk: &'a Disk,
    pub(crate) clock: &'a Clock,
    pub(crate) entropy: &'a Entropy,
    pub(crate) certificates: Arc<Certificates>,
    /// True if the node has a token for a new cluster. The node may then create the cluster together with the other
    /// nodes.
    pub(crate) may_create_cluster: bool,
    /// The join request. [`JoinAttempt::run`] fills in the node's identity.
    pub(crate) join_request: JoinRequest,
}

/// Result of sending the join request to all addresses once.
enum JoinOutcome {
    /// The node belongs to the cluster.
    Accepted { cluster: u128, node: NodeId, peers: Peers },
    /// All nodes have answered, and none of them belongs to a cluster. Contains the ids of their disks.
    NoneInCluster(BTreeSet<u128>),
    /// The node cannot join yet and must try again. Contains the reason.
    Retry(String),
    /// No node has accepted the join request, and at least one has rejected it permanently.
    Rejected(ExitError),
}

impl JoinAttempt<'_> {
    /// Joins a cluster and returns the addresses of the other nodes. If the node already belongs to a cluster, only
    /// asks for these addresses. Meanwhile, the node answers the join requests of other nodes, because nodes that start
    /// together would otherwise wait for each other. Returns `None` if the node was removed from its cluster.
    pub(crate) async fn run(
        mut self,
        transport: &TcpTransport,
        listener: &Listener,
    ) -> Result<Option<Peers>, ExitError> {
        let identity = node::load_identity(self.disk)?;
        self.join_request.host_uuid = match &identity {
            Some(identity) => identity.host_uuid,
            None => node::join_host_uuid(self.disk, self.entropy)?,
        };
        let host_uuid = self.join_request.host_uuid;
        let authorizer = Arc::new(StartupAuthorizer { host_uuid, is_unclustered: identity.is_none() });
        let (certificates, no_handler) = (self.certificates.clone(), Arc::new(transport::NoPeers));
        let joining = async {
            match identity {
                Some(identity) => self.find_peers(identity).await,
                // A node that may create a cluster has no limit, because it waits until the last of the other nodes has
                // started.
                None => self
                    .join_cluster(if self.may_create_cluster { u32::MAX } else { MAX_ATTEMPTS })
                    .await
                    .map(Some),
            }
        };
        runtime::select! {
            () = transport.run(listener, certificates, authorizer, no_handler, std::future::pending()) => {
                Err(ExitError::new(ExitReason::Bug, "the listener of the protocol `node` has ended unexpectedly"))
            }
            peers = joining => peers,
        }
    }

    /// Asks the other nodes for the current addresses of all nodes in the cluster.
    async fn find_peers(&mut self, identity: NodeIdentity) -> Result<Option<Peers>, ExitError> {
        self.join_request.identity = Some((identity.cluster, identity.node));
        let limit = Duration::from_millis(BRIEF_ANSWER_MS);
        let former_peers = node::load_peers(self.disk)?;
        let outcome = runtime::time::timeout(limit, self.ask_all(BRIEF_ANSWER_MS, &former_peers)).await;
        let why = match outcome.unwrap_or_else(|| JoinOutcome::Retry("no answer in time".to_owned())) {
            JoinOutcome::Accepted { peers, .. } => return Ok(Some(peers)),
            JoinOutcome::NoneInCluster(_) => "none of the nodes there belongs to a cluster".to_owned(),
            // The node still has the previous addresses, and some of them may be valid.
            JoinOutcome::Retry(why) => why,
            // After `holdfast repair quorum-loss`, the nodes of the old cluster always reject this node. The rejection
            // must not prevent the start.
            JoinOutcome::Rejected(rejection) if node::was_forced_new_cluster(self.disk, &identity)? => {
                rejection.message
            }
            // The node must start, to hand over its writes.
            JoinOutcome::Rejected(rejection) if rejection.exit == ExitReason::Removed => {
                tracing::warn!("{}", rejection.message);
                return Ok(None);
            }
            JoinOutcome::Rejected(rejection) => return Err(rejection),
        };
        tracing::warn!("cannot find out the current addresses of other nodes: {why}");
        Ok(Some(Peers::new()))
    }

    /// Sends join requests until this node has joined a cluster or created one.
    async fn join_cluster(&mut self, mut attempts: u32) -> Result<Peers, ExitError> {
        let mut last_reason = String::new();
        loop {
            let why = match self.ask_all(ANSWER_MS, &Peers::new()).await {
                JoinOutcome::Accepted { cluster, node, peers } => {
                    node::save_peers(self.disk, &peers)?;
                    node::save_identity(
                        self.disk,
                        NodeIdentity { cluster, node, host_uuid: self.join_request.host_uuid },
                    )?;
                    return Ok(peers);
                }
                JoinOutcome::NoneInCluster(hosts)
                    if self.may_create_cluster && hosts.len() < self.options.join.len() =>
                {
                    "--join must name each node exactly once, each with its own address".to_owned()
                }
                JoinOutcome::NoneInCluster(hosts)
                    if self.may_create_cluster && hosts.first() == Some(&self.join_request.host_uuid) =>
                {
                    node::create_cluster(self.disk, self.entropy, self.join_request.host_uuid)?;
                    return Ok(Peers::new());
                }
                JoinOutcome::NoneInCluster(_) => "none of the nodes belongs to a cluster yet".to_owned(),
                JoinOutcome::Retry(why) => why,
                JoinOutcome::Rejected(rejection) => return Err(rejection),
            };
            attempts -= 1;
            if attempts == 0 {
                return Err(ExitError::new(ExitReason::Unanswered, format!("cannot join: {why}")));
            }
            if why != last_reason {
                tracing::warn!("this node could not join yet: {why}");
                last_reason = why;
            }
            runtime::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Sends the join request to one address after the other, until a node accepts it.
    async fn ask_all(&mut self, answer_ms: u64, former_peers: &Peers) -> JoinOutcome {
        let (mut unclustered, mut retry, mut unreachable, mut rejection) =
            (BTreeSet::new(), None, None, None);
        for peer in &self.options.join {
            let addresses = match peer.resolve().await {
                Ok(addresses) => addresses,
                Err(error) => {
                    unreachable = Some(format!("{peer}: {error}"));
                    continue;
                }
            };
            if addresses.len() > 1 {
                // The addresses may belong to several nodes, and some of these nodes may not have started yet.
                retry.get_or_insert(format!(
                    "no node at {peer} belongs to a cluster yet, but the name has the addresses of several nodes"
                ));
            }
            for address in addresses {
                self.join_request.now_us = self.clock.wall_micros();
                let late_at = self.clock.time_since_boot() + LATE_ANSWER;
                let is_former_peer = former_peers.values().any(|it| *it == address);
                match send_join_request(address, &self.certificates, &self.join_request, answer_ms).await {
                    Ok(JoinResponse::Accepted { cluster, node, peers }) => {
                        return JoinOutcome::Accepted { cluster, node, peers };
                    }
                    Ok(JoinResponse::NotInCluster { host_uuid }) => {
                        unclustered.insert(host_uuid);
                    }
                    Ok(JoinResponse::Rejected(why))
                        if self.join_request.identity.is_none() && self.clock.time_since_boot() > late_at =>
                    {
                        retry = Some(format!("{address}: {why}"));
                    }
                    Ok(JoinResponse::Rejected(why)) => rejection = Some(join_rejected(address, &why)),
                    Ok(JoinResponse::Removed(why)) => rejection = Some(node_removed(address, &why)),
                    // That peer has lost its disk, and founded a cluster. It stops once this node runs and calls it.
                    Ok(JoinResponse::FoundedAnother) if is_former_peer => {
                        unreachable = Some(format!("the peer at {address} has founded a second cluster"))
                    }
                    Err(RequestError::ForeignCluster(why)) if is_former_peer => unreachable = Some(why),
                    Ok(JoinResponse::FoundedAnother) => {
                        let cluster = self.join_request.identity.map_or(0, |(cluster, _)| cluster);
                        let why = format!(
                            "the data directory belongs to cluster {cluster:032x}, not to that node's"
                        );
                        rejection = Some(join_rejected(address, &why))
                    }
                    Err(RequestError::ForeignCluster(why)) => {
                        rejection = Some(ExitError::new(ExitReason::Data, why))
                    }
                    Ok(JoinResponse::Retry(why)) => retry = Some(format!("{address}: {why}")),
                    // The answer of a node says more, for example which data a replacement would lose.
                    Err(RequestError::Retryable(why)) => unreachable = Some(why),
                }
            }
        }
        match (rejection, retry.or(unreachable)) {
            (Some(rejection), _) => JoinOutcome::Rejected(rejection),
            (None, Some(why)) => JoinOutcome::Retry(why),
            (None, None) => JoinOutcome::NoneInCluster(unclustered),
        }
    }
}

/// Sends a join request to the node at `address`.
///
/// # Errors
/// Returns the reason if there is no valid response.
pub(crate) async fn send_join_request(
    address: SocketAddr,
    certificates: &Certificates,
    join_request: &JoinRequest,
    answer_ms: u64,
) -> Result<JoinResponse, RequestError> {
    let answer = transport::request(address, certificates, &join_request.encode(), answer_ms).await?;
    JoinResponse::decode(&answer).map_err(|error| RequestError::Retryable(format!("{address}: {error}")))
}

/// Answers the requests of other nodes while this node is starting.
struct StartupAuthorizer {
    host_uuid: u128,
    /// True if this node does not belong to a cluster yet.
    is_unclustered: bool,
}

impl PeerAuthorizer for StartupAuthorizer {
    fn hello(&self) -> Hello {
        let VersionRange { min: version_min, max: version_max } = VersionRange::BUILD;
        let (cluster, node, incarnation) = (0, NodeId(0), 0);
        Hello { cluster, node, host_uuid: self.host_uuid, incarnation, version_min, version_max }
    }

    fn authorize(&self, _theirs: &Hello) -> Result<(), transport::HandshakeRejection> {
        Err(transport::HandshakeRejection("this node is still starting".into()))
    }

    fn on_request(&self, _request: Bytes, responder: OneShotResponder) {
        let response = match self.is_unclustered {
            true => JoinResponse::NotInCluster { host_uuid: self.host_uuid },
            false => JoinResponse::Retry("the node is still starting".to_owned()),
        };
        responder.send(response.encode().into());
    }
}

pub(crate) fn join_rejected(peer: impl Display, why: &str) -> ExitError {
    ExitError::new(ExitReason::Data, format!("the node at {peer} rejects this node: {why}"))
}

pub(crate) fn node_removed(peer: impl Display, why: &str) -> ExitError {
    ExitError { exit: ExitReason::Removed, ..join_rejected(peer, why) }
}

fn needs_token() -> ExitError {
    invalid_setting(
        "--join needs --token, which `holdfast token` prints on a node of the cluster, or the settings \
         node.certificate, node.key and node.ca"
            .to_owned(),
    )
}
