//! Lists and changes the members of the cluster, which are the nodes of the store.
//!
//! As in etcd, a member is added before its node starts. The store reserves an id for the new node's address, and the
//! node that joins the cluster with this address becomes the member ([`api::AnnouncedNode`]).
//!
//! The store itself decides which nodes vote, and every node answers clients. So a learner is one only until its node
//! joins. Tools that wait until they can promote a learner go on then, because the member is no learner any more.

mod peer_url;
#[cfg(test)]
mod tests;

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use api::{AnnouncedNode, Cluster, MembershipChange, NodeDescriptor, NodeState, Permit, future_of};
use bytes::Bytes;
use core_types::{Error, ErrorKind, NodeId};
use protocol_common::{BoxFuture, grpc::Code};

use super::decode;
use crate::{
    NAME,
    errors::{self, EtcdError},
    messages::{
        Member, MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse,
        MemberPromoteRequest, MemberRemoveRequest, MemberRemoveResponse, MemberUpdateRequest,
        MemberUpdateResponse,
    },
    service::{Caller, EtcdService, member_id},
};

/// Maximum time to wait until a node has no data any more. The removal goes on afterwards.
const REMOVAL_LIMIT: Duration = Duration::from_secs(60);
/// Interval between checks whether a node was removed.
const REMOVAL_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Returns all members. Clients connect to their `clientURLs`.
pub(crate) fn member_list(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: MemberListRequest = decode(request)?;
        if request.linearizable {
            service.store.catalog_barrier().await?;
        }
        let members = members(&service.store.catalog.cluster(), &caller);
        Ok(service.answer(0, &MemberListResponse { header: None, members }))
    })
}

/// Adds a member whose node will be started later.
pub(crate) fn member_add(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let MemberAddRequest { peer_ur_ls, is_learner } = decode(request)?;
        let peer_url = peer_url::parse(&peer_ur_ls)?;
        let permit = service.authorize_cluster_change(&caller)?;
        let address = peer_url.resolve().await?;
        let cluster = change(&service, permit, MembershipChange::Announce { address, is_learner }).await?;
        let members = members(&cluster, &caller);
        let member = find_by_address(&members, address);
        Ok(service.answer(0, &MemberAddResponse { header: None, member, members }))
    })
}

/// Removes a member. If its node is running or stores tables, waits until other nodes have its data. Rows of tables may
/// take longer than the time limit. The removal goes on then, and clients may repeat the request.
pub(crate) fn member_remove(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let MemberRemoveRequest { id } = decode(request)?;
        let permit = service.authorize_cluster_change(&caller)?;
        let node = find_member(&service, id).await?;
        let removed = runtime::time::timeout(REMOVAL_LIMIT, remove(&service, permit, node)).await;
        let cluster = removed.unwrap_or(Err(errors::TIMEOUT))?;
        let mut members = members(&cluster, &caller);
        members.retain(|member| member.id != id);
        Ok(service.answer(0, &MemberRemoveResponse { header: None, members }))
    })
}

/// Changes the address at which the other nodes reach a member.
pub(crate) fn member_update(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let MemberUpdateRequest { id, peer_ur_ls } = decode(request)?;
        let permit = service.authorize_cluster_change(&caller)?;
        let node = find_member(&service, id).await?;
        let address = peer_url::parse(&peer_ur_ls)?.resolve().await?;
        let cluster = change(&service, permit, MembershipChange::SetAddress { node, address }).await?;
        let members = members(&cluster, &caller);
        Ok(service.answer(0, &MemberUpdateResponse { header: None, members }))
    })
}

/// Returns why a member cannot be promoted: its node has not joined yet, or the member is no learner any more.
pub(crate) fn member_promote(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let MemberPromoteRequest { id } = decode(request)?;
        service.authorize_cluster_change(&caller)?;
        let node = find_member(&service, id).await?;
        let cluster = service.store.catalog.cluster();
        let is_announced = cluster.announced_nodes.iter().any(|announced| announced.id == node);
        Err(if is_announced { errors::LEARNER_NOT_READY } else { errors::MEMBER_NOT_LEARNER })
    })
}

/// Changes the nodes of the store. Returns the cluster after the change.
async fn change(
    service: &EtcdService,
    permit: Permit,
    change: MembershipChange,
) -> Result<Arc<Cluster>, EtcdError> {
    let changed = future_of(|completion| service.store.catalog.change_membership(permit, change, completion));
    changed.await.map_err(change_error)
}

fn change_error(error: Error) -> EtcdError {
    match error.kind {
        ErrorKind::NotFound => errors::MEMBER_NOT_FOUND,
        ErrorKind::AlreadyExists => errors::PEER_URL_EXIST,
        // For example, too few nodes would remain for the rows of a table.
        ErrorKind::Invalid | ErrorKind::Unsupported | ErrorKind::Conflict => {
            EtcdError::new(Code::FailedPrecondition, error.message)
        }
        _ => error.into(),
    }
}

/// Removes a node, and waits until the store has done so.
async fn remove(service: &EtcdService, permit: Permit, node: NodeId) -> Result<Arc<Cluster>, EtcdError> {
    let mut cluster = change(service, permit, MembershipChange::Remove(node)).await?;
    // If this node itself is leaving, the other nodes remove it, and it does not learn of that.
    while node != cluster.local && cluster.remaining_nodes().any(|known| known.id == node) {
        runtime::time::sleep(REMOVAL_CHECK_INTERVAL).await;
        cluster = service.store.catalog.cluster();
    }
    Ok(cluster)
}

/// Returns the node that clients know under this member id. Waits until this node knows all earlier changes, because
/// the client may have added the member through another node.
async fn find_member(service: &EtcdService, id: u64) -> Result<NodeId, EtcdError> {
    service.store.catalog_barrier().await?;
    let cluster = service.store.catalog.cluster();
    let announced = cluster.announced_nodes.iter().map(|node| node.id);
    let mut nodes = cluster.remaining_nodes().map(|node| node.id).chain(announced);
    nodes.find(|node| member_id(&cluster, *node) == id).ok_or(errors::MEMBER_NOT_FOUND)
}

/// Returns the member whose node has this address for other nodes. Right after an announcement, the node may already
/// have joined.
fn find_by_address(members: &[Member], address: (IpAddr, u16)) -> Option<Member> {
    let peer_url = url("https", address);
    members.iter().find(|member| member.peer_ur_ls.contains(&peer_url)).cloned()
}

fn members(cluster: &Cluster, caller: &Caller) -> Vec<Member> {
    // A client that uses TLS here uses it with the other nodes, too.
    let scheme = if caller.client.is_encrypted { "https" } else { "http" };
    let nodes = cluster.remaining_nodes().map(|node| member(cluster, node, scheme));
    nodes.chain(cluster.announced_nodes.iter().map(|node| announced_member(cluster, node))).collect()
}

/// Describes a node. As in etcd, a member that has not started yet has neither a name nor client URLs.
fn member(cluster: &Cluster, node: &NodeDescriptor, scheme: &str) -> Member {
    let urls = |listener: &str, scheme: &str| {
        node.client_address(listener).map(|address| format!("{scheme}://{address}")).into_iter().collect()
    };
    let unstarted =
        Member { id: member_id(cluster, node.id), peer_ur_ls: urls("node", "https"), ..Member::default() };
    match node.state {
        NodeState::Joining => unstarted,
        _ => Member { name: format!("node-{}", node.id.0), client_ur_ls: urls(NAME, scheme), ..unstarted },
    }
}

fn announced_member(cluster: &Cluster, node: &AnnouncedNode) -> Member {
    Member {
        id: member_id(cluster, node.id),
        peer_ur_ls: vec![url("https", node.address)],
        is_learner: node.is_learner,
        ..Member::default()
    }
}

fn url(scheme: &str, address: (IpAddr, u16)) -> String {
    format!("{scheme}://{}", SocketAddr::from(address))
}
