//! Decides which nodes may connect or join, according to this node's copy of the catalog.

use std::sync::Arc;

use api::{Cluster, NodeDescriptor, NodeState, VersionRange, on_completion};
use bytes::Bytes;
use catalog::{
    CatalogCommand, CommandProposer,
    join::{self, JoinDecision, JoinRequest, JoinResponse},
    removal_guard::AcceptedLosses,
};
use core_types::{Error, NodeId};
use repair::handover;
use tables::TablesHandle;
use transport::{HandshakeRejection, Hello, OneShotResponder, PeerAuthorizer};

use crate::{
    NodeCore, NodeIdentity, NodeStatus,
    census::report::Reporter,
    context::NodeContext,
    event_loop::Event,
    membership::{node_removal, removal_check},
};

/// Answers the handshakes and the one-shot requests of other nodes.
#[derive(Clone)]
pub(crate) struct CatalogPeerAuthorizer {
    context: Arc<NodeContext>,
    catalog: Arc<dyn CommandProposer>,
    reporter: Reporter,
    tables: Arc<TablesHandle>,
    identity: NodeIdentity,
    start: u64,
}

impl PeerAuthorizer for CatalogPeerAuthorizer {
    fn hello(&self) -> Hello {
        let NodeIdentity { cluster, node, host_uuid } = self.identity;
        let VersionRange { min: version_min, max: version_max } = self.context.settings.version_range;
        Hello { cluster, node, host_uuid, incarnation: self.start, version_min, version_max }
    }

    fn authorize(&self, theirs: &Hello) -> Result<(), HandshakeRejection> {
        let version_range = VersionRange { min: theirs.version_min, max: theirs.version_max };
        let identity =
            NodeIdentity { cluster: theirs.cluster, node: theirs.node, host_uuid: theirs.host_uuid };
        join::check_peer(&self.context.published.cluster(), &self.identity, &identity, version_range)
            .and_then(|()| self.context.check_only_process(theirs.node, theirs.incarnation))
            .map_err(|cause| HandshakeRejection(cause.to_string()))
    }

    fn on_request(&self, request: Bytes, responder: OneShotResponder) {
        if request.first() == Some(&handover::REQUEST) {
            return handover::receive(&self.context.tables, &self.tables, request, |response| {
                responder.send(response.into())
            });
        }
        let respond = |response: JoinResponse| responder.send(response.encode().into());
        match JoinRequest::decode(&request) {
            Ok(request) => self.join(request, respond),
            Err(error) => respond(JoinResponse::Rejected(error.to_string())),
        }
    }
}

impl CatalogPeerAuthorizer {
    pub(crate) fn new(node: &NodeCore) -> CatalogPeerAuthorizer {
        CatalogPeerAuthorizer {
            context: node.context.clone(),
            catalog: node.catalog.clone(),
            reporter: node.catalog.reporter.clone(),
            tables: node.tables.clone(),
            identity: node.identity,
            start: node.start.incarnation.number,
        }
    }

    /// Decides on a join request, changes the catalog if that is necessary, and calls `respond` with the response.
    pub(crate) fn join(&self, request: JoinRequest, respond: impl FnOnce(JoinResponse) + Send + 'static) {
        let own = self.clone();
        // The status says which nodes are alive.
        let completion = on_completion(move |status: Result<NodeStatus, Error>| {
            let cluster = own.context.published.cluster();
            match status.and_then(|status| own.decide(&cluster, &request, &status)) {
                Ok(JoinDecision::Known(node)) => match address_change(&cluster, node, request.clone()) {
                    Some(command) => own.accept_after(command, request, Some(node), respond),
                    None => respond(own.acceptance(node)),
                },
                Ok(JoinDecision::Assign { replaces }) => {
                    let command = CatalogCommand::JoinNode { node: joining_node(request.clone()), replaces };
                    own.accept_after(command, request, None, respond);
                }
                Err(cause) => respond(own.rejection(&request, &cause)),
            }
        });
        self.context.post(Event::GetStatus { completion });
    }

    fn decide(
        &self,
        cluster: &Cluster,
        request: &JoinRequest,
        status: &NodeStatus,
    ) -> Result<JoinDecision, Error> {
        if !cluster.nodes.is_empty() && cluster.id != self.identity.cluster {
            return Err(Error::busy("the catalog does not have the id of the new cluster yet; try again"));
        }
        let is_alive = |node| node_removal::is_alive(cluster, status, node);
        let decision = join::decide(cluster, request, self.context.clock.wall_micros(), &is_alive)?;
        if let (JoinDecision::Known(node), Some(start)) = (&decision, &request.start) {
            self.context.check_start(*node, start, &status.peers)?;
        }
        Ok(decision)
    }

    /// Accepts a node as soon as the catalog has applied `command`. A node without a `known` id gets the one that the
    /// command assigns.
    fn accept_after(
        self,
        command: CatalogCommand,
        request: JoinRequest,
        known: Option<NodeId>,
        respond: impl FnOnce(JoinResponse) + Send + 'static,
    ) {
        let catalog = self.catalog.clone();
        let reporter = self.reporter.clone();
        let applied = on_completion(move |assigned: Result<u64, Error>| match assigned {
            Ok(id) => respond(self.acceptance(known.unwrap_or(NodeId(id)))),
            Err(cause) => respond(self.rejection(&request, &cause)),
        });
        removal_check::propose(&reporter, catalog, command, AcceptedLosses::default(), applied);
    }

    /// Returns the response to a request that has failed. A removed node is told of its removal, so that it can hand
    /// over its writes.
    fn rejection(&self, request: &JoinRequest, cause: &Error) -> JoinResponse {
        match join::is_removed(&self.context.published.cluster(), request) {
            true => JoinResponse::Removed(cause.to_string()),
            false => JoinResponse::rejection(cause),
        }
    }

    fn acceptance(&self, node: NodeId) -> JoinResponse {
        let cluster = self.context.published.cluster();
        JoinResponse::Accepted { cluster: cluster.id, node, peers: join::peer_addresses(&cluster, node) }
    }
}

/// Returns the descriptor of a node that has no id and no tokens yet.
fn joining_node(request: JoinRequest) -> NodeDescriptor {
    let JoinRequest { host_uuid, locality, version_range, addresses, security, .. } = request;
    let id = NodeId(0);
    let state = NodeState::Joining;
    NodeDescriptor { id, host_uuid, locality, state, version_range, tokens: Vec::new(), addresses, security }
}

/// Returns the command that registers the new addresses of a node, or `None` if they are the same. The node cannot
/// register itself: it knows no leader as long as no leader can reach it.
fn address_change(cluster: &Cluster, node: NodeId, request: JoinRequest) -> Option<CatalogCommand> {
    let known = cluster.nodes.iter().find(|known| known.id == node)?;
    let JoinRequest { locality, version_range, addresses, start, .. } = request;
    (start.is_some() && known.addresses != addresses).then(|| CatalogCommand::RegisterNode {
        cluster: cluster.id,
        cluster_name: cluster.name.clone(),
        node: NodeDescriptor { locality, version_range, addresses, ..known.clone() },
    })
}
