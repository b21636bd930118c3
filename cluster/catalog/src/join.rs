//! Decides whether a node may join the cluster, and encodes join requests and responses.
//!
//! Both messages are [records](crate::record). A node may send its request to any node of the cluster. The receiver decides
//! according to its own copy of the catalog. When the catalog applies the resulting command, it checks the essential
//! rules again.
//!
//! The request contains the node's host UUID, which the node has stored on its disk before. So if the node repeats its
//! request, it gets the same id again. A node that already has an identity sends a request to learn the addresses of
//! the other nodes. Its request also contains the identity, so that the receiver notices if the disk was erased or
//! belongs to another node. Once the node has started, its request also contains the number of this start. With it, the
//! receiver can rule out that another process of the node is running, and only then changes
//! the node's address in the catalog.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use api::{AdvertisedAddresses, Cluster, Locality, NodeDescriptor, NodeSecurity, NodeState, VersionRange};
use core_types::{DecodeError, Error, ErrorKind, NodeId};
use multi_raft::replica::message::Incarnation;
use serde::{Deserialize, Serialize};

use crate::{NodeIdentity, record, replica_sets::list_names, restoration::NO_ADDRESS};

/// Name of the listener to which other nodes connect.
pub const NODE_LISTENER: &str = "node";
/// Maximum difference between the clocks of a joining node and of this node, in microseconds. The measured difference
/// includes the time that the request takes. Clocks must agree because their timestamps decide which of two writes to a
/// row is newer.
const CLOCKS_APART_US: u64 = 5_000_000;

/// Request of a node that wants to join the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRequest {
    /// Id of the node's disk, which the node has chosen at random.
    pub host_uuid: u128,
    /// Id of the cluster and id of the node, if the node already belongs to a cluster.
    pub identity: Option<(u128, NodeId)>,
    pub locality: Locality,
    /// Cluster versions that the node supports.
    pub version_range: VersionRange,
    /// Addresses of the node's listeners, including the listener `node`.
    pub addresses: AdvertisedAddresses,
    /// Id of the dead node that this node replaces. If this is `None`, the node replaces the node that had the same
    /// address, if there is one.
    pub replaces: Option<NodeId>,
    /// Wall-clock time of the node, in microseconds.
    pub now_us: u64,
    /// The node's current start. `None` until the node has started; such a request changes no address.
    pub start: Option<NodeStart>,
    /// `None` if the node has release 0.2.0 or an older one.
    #[serde(default)]
    pub security: Option<NodeSecurity>,
}

/// Identifies the current start of a node, and the previous ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStart {
    pub incarnation: Incarnation,
    /// Random numbers of the latest starts, newest first.
    pub nonces: Vec<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JoinResponse {
    /// The node belongs to the cluster.
    Accepted {
        /// Id of the cluster.
        cluster: u128,
        /// Id of the node.
        node: NodeId,
        /// Addresses of the other nodes.
        peers: BTreeMap<NodeId, SocketAddr>,
    },
    /// The node may not join, for this reason.
    Rejected(String),
    /// The node was removed from the cluster. The text is a message for the node's operator.
    Removed(String),
    /// There is no decision yet, for this reason. The node may try again.
    Retry(String),
    /// The node that received the request does not belong to a cluster either. Both nodes may be about to create one.
    NotInCluster {
        /// Id of the disk of the node that received the request.
        host_uuid: u128,
    },
    /// The sender is a member of one cluster, and the receiver has founded another one in an empty directory. Either the
    /// receiver has lost its disk, or the sender has a wrong address. Only the sender knows which is true.
    FoundedAnother,
}

/// Decision about a [`JoinRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JoinDecision {
    /// The node already has this id.
    Known(NodeId),
    /// The node gets the id that is reserved for its address, or a new one. It replaces the dead node `replaces`, if
    /// there is one.
    Assign { replaces: Option<NodeId> },
}

/// Decides whether a node may join. `now_us` is the local wall-clock time, and `is_alive` returns whether a node is
/// alive.
///
/// # Errors
/// Returns an error if the node may not join. The message is for the operator who started the node.
pub fn decide(
    cluster: &Cluster,
    join_request: &JoinRequest,
    now_us: u64,
    is_alive: &dyn Fn(NodeId) -> bool,
) -> Result<JoinDecision, Error> {
    if cluster.nodes.is_empty() {
        return Err(Error::busy(
            "the node that received the request has no copy of the catalog yet; try again",
        ));
    }
    let node = join_request
        .identity
        .map(|(id, node)| known(cluster, id, node, join_request.host_uuid))
        .transpose()?;
    check_release(join_request.version_range)?;
    if !join_request.version_range.supports(cluster.version) {
        return Err(Error::invalid(format!(
            "the cluster has version {}, but this build only supports versions {} to {}",
            cluster.version, join_request.version_range.min, join_request.version_range.max
        )));
    }
    if let Some(node) = node {
        return Ok(JoinDecision::Known(node));
    }
    if let Some(node) = cluster.nodes.iter().find(|node| node.host_uuid == join_request.host_uuid) {
        return known(cluster, cluster.id, node.id, join_request.host_uuid).map(JoinDecision::Known);
    }
    // Members are not rejected because of their clock: they may have started before the clock was set.
    if join_request.now_us.abs_diff(now_us) > CLOCKS_APART_US {
        let (seconds, side) = (
            join_request.now_us.abs_diff(now_us) / 1_000_000,
            if join_request.now_us < now_us { "behind" } else { "ahead of" },
        );
        return Err(Error::invalid(format!(
            "the clock of the new node is {seconds} s {side} the clock of the cluster, \
             and may differ by at most {} s: synchronize both with NTP",
            CLOCKS_APART_US / 1_000_000
        )));
    }
    let address = join_request.addresses.get(NODE_LISTENER);
    let address =
        address.ok_or_else(|| Error::invalid("the join request has no address for the listener `node`"))?;
    // If a member has a loopback address, all nodes are on one machine.
    let mut members = cluster.remaining_nodes().filter_map(|node| node.addresses.get(NODE_LISTENER));
    if address.0.is_loopback() && members.all(|(ip, _)| !ip.is_loopback()) {
        return Err(Error::invalid(format!(
            "other machines cannot reach the new node at {}; start it with --listen node=IP:7071",
            SocketAddr::new(address.0, address.1)
        )));
    }
    check_region(cluster, &join_request.locality)?;
    check_encryption(cluster, join_request.security)?;
    let replaces = match join_request.replaces {
        Some(id) => {
            let found = cluster.remaining_nodes().find(|node| node.id == id);
            Some(
                found
                    .ok_or_else(|| Error::invalid(format!("there is no node {id} that could be replaced")))?,
            )
        }
        None => cluster.remaining_nodes().find(|node| node.addresses.get(NODE_LISTENER) == Some(address)),
    };
    if let Some(node) = replaces.filter(|node| is_alive(node.id)) {
        // `Busy` makes the new node try again: the old node may have died just now, and still count as alive.
        let address_text = address_of(node).map(|address| address.to_string()).unwrap_or_default();
        return Err(Error::busy(format!(
            "node {} at {address_text} is alive and cannot be replaced",
            node.id
        )));
    }
    if replaces.is_none() {
        check_room(cluster.remaining_nodes().count())?;
    }
    Ok(JoinDecision::Assign { replaces: replaces.map(|node| node.id) })
}

/// Fails if a new node has the default region, but no member does. The operator has then probably forgotten to name the
/// region, and data would be spread over a region that does not exist.
fn check_region(cluster: &Cluster, locality: &Locality) -> Result<(), Error> {
    let regions = BTreeSet::from_iter(cluster.remaining_nodes().map(|node| &node.locality.region));
    if locality.region != Locality::default().region || regions.contains(&locality.region) {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "the other nodes name their regions ({}), but the new node has the default {}: start it with --locality region=NAME,zone=NAME",
        list_names(regions),
        locality.region
    )))
}

/// Fails if a new node would store in plain text what all members encrypt. Clients were told that their data is encrypted.
fn check_encryption(cluster: &Cluster, security: Option<NodeSecurity>) -> Result<(), Error> {
    let has_node = |is_encrypted| cluster.nodes_with_encryption(is_encrypted).next().is_some();
    if security.is_some_and(|security| !security.is_encrypted) && has_node(true) && !has_node(false) {
        return Err(Error::invalid(
            "all nodes of the cluster encrypt their files, but the new node has no master key: create one with \
             `holdfast encryption new-key FILE`, and start the node with --set encryption.key_file=FILE",
        ));
    }
    Ok(())
}

/// Maximum number of the nodes that are not removed. Each one is a member of several Raft groups.
const MAX_REMAINING_NODES: usize = 128;

/// Fails if the other node's release is too old to run beside this one.
fn check_release(theirs: VersionRange) -> Result<(), Error> {
    if theirs.max >= VersionRange::OLDEST_PEER {
        return Ok(());
    }
    Err(Error::invalid(
        "a node of release 0.1 cannot run beside a newer one than 0.2: upgrade all nodes to 0.2 first, \
         or stop all nodes and start them with the new release",
    ))
}

/// Fails if a cluster with this many nodes may get no further one.
pub(crate) fn check_room(nodes: usize) -> Result<(), Error> {
    if nodes >= MAX_REMAINING_NODES {
        return Err(Error::invalid(format!(
            "a cluster may have at most {MAX_REMAINING_NODES} nodes, including those that join or leave"
        )));
    }
    Ok(())
}

/// Returns the id of a node that claims to be a member, after checking the claim.
fn known(cluster: &Cluster, id: u128, node: NodeId, host_uuid: u128) -> Result<NodeId, Error> {
    if id != cluster.id {
        return Err(Error::invalid(format!(
            "the node's data directory belongs to cluster {id:032x}, but this is cluster {:032x}",
            cluster.id
        )));
    }
    let found = cluster.nodes.iter().find(|known| known.id == node);
    let found =
        found.ok_or_else(|| Error::not_found(format!("the id {node} was never assigned to a node")))?;
    if found.host_uuid != host_uuid {
        return Err(Error::invalid(format!(
            "node {node} has another disk; a node that has lost its disk must join with an empty directory"
        )));
    }
    if found.state == NodeState::Removed {
        return Err(Error::invalid(format!(
            "node {node} is gone: it was removed from the cluster. It can join again with an empty directory"
        )));
    }
    Ok(node)
}

/// Returns whether a request comes from a node that was removed from this cluster.
pub fn is_removed(cluster: &Cluster, request: &JoinRequest) -> bool {
    let is_sender = |node: &NodeDescriptor| {
        request.identity == Some((cluster.id, node.id)) && request.host_uuid == node.host_uuid
    };
    cluster.nodes.iter().any(|node| node.state == NodeState::Removed && is_sender(node))
}

/// Checks whether this node accepts a connection from another node. `own` is the identity of this node, and `theirs`
/// that of the other node. An unknown node is accepted: it may have joined recently, and the local copy of the catalog
/// may be old or empty.
pub fn check_peer(
    cluster: &Cluster,
    own: &NodeIdentity,
    theirs: &NodeIdentity,
    version_range: VersionRange,
) -> Result<(), Error> {
    let NodeIdentity { cluster: id, node, host_uuid } = *theirs;
    if id != own.cluster {
        let own = own.cluster;
        return Err(Error::invalid(format!(
            "the connecting node belongs to cluster {id:032x}, but this is cluster {own:032x}"
        )));
    }
    check_release(version_range)?;
    let is_supported = version_range.min <= version_range.max
        && (cluster.version == 0 || version_range.supports(cluster.version));
    if !is_supported {
        return Err(Error::invalid(format!(
            "the cluster has version {}, which the connecting node does not support",
            cluster.version
        )));
    }
    if cluster.nodes.iter().any(|known| known.id == node) {
        // The catalog of restored nodes has the id of the old cluster until they have connected.
        known(cluster, cluster.id, node, host_uuid)?;
    }
    Ok(())
}

/// Returns the addresses of all nodes that were not removed, except for the node `excluded`.
pub fn peer_addresses(cluster: &Cluster, excluded: NodeId) -> BTreeMap<NodeId, SocketAddr> {
    let others = cluster.remaining_nodes().filter(|node| node.id != excluded);
    others.filter_map(|node| Some((node.id, address_of(node)?))).collect()
}

/// Returns the address at which other nodes reach a node.
pub fn address_of(node: &NodeDescriptor) -> Option<SocketAddr> {
    node.addresses.get(NODE_LISTENER).filter(|address| **address != NO_ADDRESS).copied().map(SocketAddr::from)
}

impl JoinRequest {
    pub fn encode(&self) -> Vec<u8> {
        record::encode(self)
    }

    pub fn decode(bytes: &[u8]) -> Result<JoinRequest, DecodeError> {
        record::decode(bytes, "join request")
    }
}

impl JoinResponse {
    /// Returns the response to a request that failed with `error`.
    pub fn rejection(error: &Error) -> JoinResponse {
        match error.kind {
            // These errors may be temporary, so the node tries again. `NotFound` is one of them, because this replica's
            // catalog may not contain a node that has just joined.
            ErrorKind::NotFound
            | ErrorKind::Busy
            | ErrorKind::Moved
            | ErrorKind::Conflict
            | ErrorKind::Unavailable { .. }
            | ErrorKind::Uncertain { .. } => JoinResponse::Retry(error.to_string()),
            _ => JoinResponse::Rejected(error.to_string()),
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        record::encode(self)
    }

    pub fn decode(bytes: &[u8]) -> Result<JoinResponse, DecodeError> {
        record::decode(bytes, "join response")
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::placement::tests::node;

    const NOW_US: u64 = 1 << 50;

    fn listener_at(port: u16) -> AdvertisedAddresses {
        [(NODE_LISTENER.to_owned(), ([127, 0, 0, 1].into(), port))].into()
    }

    /// Nodes 1 and 2 are active and node 3 was removed. Their host UUIDs equal their ids, and their ports begin at
    /// 7001.
    fn cluster() -> Cluster {
        let states = [NodeState::Active, NodeState::Active, NodeState::Removed];
        let nodes = (1..).zip(states).map(|(id, state)| NodeDescriptor {
            addresses: listener_at(7000 + id as u16),
            ..node(id, "a", state)
        });
        Cluster { id: 5, version: 3, local: NodeId(1), nodes: nodes.collect(), ..Cluster::default() }
    }

    fn request_from(host_uuid: u128, port: u16) -> JoinRequest {
        let (locality, versions) = (Locality::new("r", "a"), VersionRange::BUILD);
        JoinRequest {
            host_uuid,
            identity: None,
            locality,
            version_range: versions,
            addresses: listener_at(port),
            replaces: None,
            now_us: NOW_US,
            start: None,
            security: None,
        }
    }

    fn verdict(join_request: &JoinRequest) -> Result<JoinDecision, String> {
        let is_alive = |node: NodeId| node.0 == 1;
        decide(&cluster(), join_request, NOW_US, &is_alive).map_err(|error| error.message.into_owned())
    }

    #[test]
    fn a_full_cluster_only_replaces_nodes() {
        for (version, max) in [(3, 128), (5, 128)] {
            let join = |count, replaces| {
                let member = |id| NodeDescriptor {
                    addresses: listener_at(id as u16),
                    ..node(id, "a", NodeState::Joining)
                };
                let cluster = Cluster { version, nodes: (1..=count).map(member).collect(), ..cluster() };
                decide(&cluster, &JoinRequest { replaces, ..request_from(999, 7999) }, NOW_US, &|_| false)
            };
            assert!(join(max - 1, None).is_ok() && join(max, Some(NodeId(2))).is_ok());
            assert!(
                join(max, None).is_err_and(|error| error.message.contains(&format!("at most {max} nodes")))
            );
        }
    }

    #[test]
    fn a_node_that_lacks_a_region_is_refused_if_all_others_have_one() {
        let decide_among = |regions: [&str; 2]| {
            let mut cluster = cluster();
            cluster
                .nodes
                .iter_mut()
                .zip(regions)
                .for_each(|(node, region)| node.locality.region = region.to_owned());
            let request = JoinRequest { locality: Locality::default(), ..request_from(9, 7009) };
            decide(&cluster, &request, NOW_US, &|_| true)
        };
        assert!(decide_among(["eu", "us"]).is_err_and(|error| error.message.contains("regions (eu, us)")));
        assert!(decide_among(["datacenter1", "us"]).is_ok());
    }

    #[test]
    fn a_node_that_may_join_gets_one_id() {
        assert_eq!(verdict(&request_from(9, 7009)), Ok(JoinDecision::Assign { replaces: None }));
        assert_eq!(
            verdict(&request_from(2, 7009)),
            Ok(JoinDecision::Known(NodeId(2))),
            "the request was repeated"
        );
        assert_eq!(
            verdict(&request_from(9, 7003)),
            Ok(JoinDecision::Assign { replaces: None }),
            "the address of a removed node is free"
        );
        let lost = verdict(&request_from(9, 7002));
        assert_eq!(
            lost,
            Ok(JoinDecision::Assign { replaces: Some(NodeId(2)) }),
            "the node at this address has lost its disk"
        );
        let elsewhere = JoinRequest { replaces: Some(NodeId(2)), ..request_from(9, 7009) };
        assert_eq!(verdict(&elsewhere), Ok(JoinDecision::Assign { replaces: Some(NodeId(2)) }));
        let again = JoinRequest { identity: Some((5, NodeId(2))), ..request_from(2, 7002) };
        assert_eq!(verdict(&again), Ok(JoinDecision::Known(NodeId(2))));
        let unset = JoinRequest { now_us: 0, ..again };
        assert_eq!(
            verdict(&unset),
            Ok(JoinDecision::Known(NodeId(2))),
            "the clock of a member may be set later"
        );
    }

    #[test]
    fn a_rejected_node_gets_the_reason() {
        let newer = VersionRange { min: 4, max: 5 };
        for (join_request, reason) in [
            (request_from(9, 7001), "node 1 at 127.0.0.1:7001 is alive"),
            (request_from(3, 7009), "node 3 is gone"),
            (
                JoinRequest { replaces: Some(NodeId(1)), ..request_from(9, 7009) },
                "node 1 at 127.0.0.1:7001 is alive",
            ),
            (JoinRequest { replaces: Some(NodeId(3)), ..request_from(9, 7009) }, "no node 3"),
            (JoinRequest { identity: Some((6, NodeId(2))), ..request_from(2, 7002) }, "belongs to cluster"),
            (JoinRequest { identity: Some((5, NodeId(2))), ..request_from(9, 7002) }, "has lost its disk"),
            (JoinRequest { identity: Some((5, NodeId(8))), ..request_from(9, 7002) }, "never assigned"),
            (JoinRequest { version_range: newer, ..request_from(9, 7009) }, "the cluster has version 3"),
            (
                JoinRequest { addresses: AdvertisedAddresses::new(), ..request_from(9, 0) },
                "no address for the listener",
            ),
            (
                JoinRequest { now_us: NOW_US - 6_000_000, ..request_from(9, 7009) },
                "6 s behind the clock of the cluster",
            ),
            (
                JoinRequest { now_us: NOW_US + 60_000_000, ..request_from(9, 7009) },
                "60 s ahead of the clock of the cluster",
            ),
        ] {
            let message = verdict(&join_request).expect_err(reason);
            assert!(message.contains(reason), "{message:?} does not contain {reason:?}");
        }
        let response_to = |join_request: &JoinRequest| {
            JoinResponse::rejection(
                &decide(&cluster(), join_request, NOW_US, &|_| true).expect_err("the request is rejected"),
            )
        };
        assert!(
            matches!(response_to(&request_from(9, 7001)), JoinResponse::Retry(_)),
            "the failure detector may not have noticed its death yet"
        );
        assert!(
            matches!(response_to(&request_from(3, 7009)), JoinResponse::Rejected(_)),
            "a removed node stays removed"
        );
        assert!(decide(&Cluster::default(), &request_from(9, 7009), NOW_US, &|_| true).is_err());
    }

    #[test]
    fn a_node_that_other_machines_cannot_reach_is_rejected() {
        let mut cluster = cluster();
        for node in &mut cluster.nodes {
            node.addresses = [(NODE_LISTENER.to_owned(), ([10, 0, 0, 1].into(), 7071))].into();
        }
        let rejected = decide(&cluster, &request_from(9, 7071), NOW_US, &|_| true);
        let message = rejected.expect_err("the address is on the loopback interface").message;
        assert!(message.contains("127.0.0.1:7071") && message.contains("--listen node="), "{message}");
    }

    #[test]
    fn nodes_accept_connections_only_within_their_cluster() {
        let own = NodeIdentity { cluster: 5, node: NodeId(1), host_uuid: 1 };
        let accepts = |id: u128, node: u64, host_uuid: u128, version_range: VersionRange| {
            let theirs = NodeIdentity { cluster: id, node: NodeId(node), host_uuid };
            check_peer(&cluster(), &own, &theirs, version_range).is_ok()
        };
        assert!(accepts(5, 2, 2, VersionRange::BUILD));
        assert!(accepts(5, 9, 9, VersionRange::BUILD), "it may have joined recently");
        assert!(!accepts(6, 2, 2, VersionRange::BUILD) && !accepts(5, 2, 9, VersionRange::BUILD));
        assert!(!accepts(5, 3, 3, VersionRange::BUILD), "it was removed");
        assert!(!accepts(5, 2, 2, VersionRange { min: 2, max: 2 }));
        let old = NodeIdentity { cluster: 5, node: NodeId(2), host_uuid: 2 };
        let refusal =
            check_peer(&cluster(), &own, &old, VersionRange { min: 3, max: 3 }).expect_err("it is too old");
        assert!(refusal.message.contains("upgrade all nodes to 0.2 first"), "{refusal}");
        assert!(accepts(5, 2, 2, VersionRange { min: 3, max: 4 }));
        // Restored nodes have a new id before their catalog has.
        let restored = |node: u64| NodeIdentity { cluster: 6, node: NodeId(node), host_uuid: node.into() };
        assert_eq!(check_peer(&cluster(), &restored(1), &restored(2), VersionRange::BUILD), Ok(()));
    }

    proptest! {
        #[test]
        #[ignore = "cargo xtask test --long models"]
        fn requests_and_responses_round_trip(
            ids: (u128, u64, u128),
            names: (String, String),
            versions: (u32, u32),
            peers: Vec<(u64, [u8; 4], u16)>,
        ) {
            let (host_uuid, node, cluster) = ids;
            let identity = (node % 2 == 0).then_some((cluster, NodeId(node)));
            let locality = Locality::new(&names.0, &names.1);
            let version_range = VersionRange { min: versions.0, max: versions.1 };
            let replaces = (node > 9).then_some(NodeId(node));
            let (addresses, now_us) = (listener_at(7071), node);
            let without_start = JoinRequest { host_uuid, identity, locality, version_range, addresses, replaces, now_us, start: None, security: None };
            let incarnation = Incarnation { number: node, nonce: node, log_found: node, log_durable: node };
            let start = Some(NodeStart { incarnation, nonces: peers.iter().map(|peer| peer.0).collect() });
            for join_request in [JoinRequest { start, ..without_start.clone() }, without_start] {
                let bytes = join_request.encode();
                let is_valid = |cut: usize| JoinRequest::decode(&bytes[..cut]).is_ok();
                prop_assert!((0..bytes.len()).all(|cut| !is_valid(cut)));
                prop_assert_eq!(JoinRequest::decode(&bytes), Ok(join_request));
            }

            let peers = peers.into_iter().map(|(id, ip, port)| (NodeId(id), SocketAddr::from((ip, port))));
            let welcome = JoinResponse::Accepted { cluster, node: NodeId(node), peers: peers.collect() };
            for response in [welcome, JoinResponse::Removed(names.0.clone()), JoinResponse::Rejected(names.0), JoinResponse::Retry(names.1), JoinResponse::NotInCluster { host_uuid }, JoinResponse::FoundedAnother] {
                prop_assert_eq!(JoinResponse::decode(&response.encode()), Ok(response));
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = (JoinRequest::decode(&bytes), JoinResponse::decode(&bytes));
        }
    }
}
