//! Membership of a node in its cluster: changes the cluster one step at a time ([`Node::reconcile`]).
//!
//! The leader of the catalog's group decides the next command for the catalog. The leader of each group changes the
//! group's members to match the placement in the catalog (see [`catalog::reconcile`]). Several times a second,
//! both leaders look at the current state and take one step. The leaders store nothing between the steps, so other
//! nodes can replace them at any time.
//!
//! # Creating groups
//!
//! The first node of a cluster creates the groups that its build knows. A later version may add a group. The leader of
//! the catalog then adds the group to the catalog, with itself as the creator. The catalog applies only one such
//! command, so there is only one creator. The creator creates the group with a single replica, and confirms this to the
//! catalog. From then on, the group gets replicas on other nodes. If the creator restarts, it continues. If it is
//! removed from the cluster before it has confirmed the group, the catalog's leader takes its place.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use api::{CATALOG_GROUP, GroupDescriptor, NodeDescriptor, NodeState};
use catalog::{
    CatalogCommand, CommandProposer, CurrentCatalog,
    join::{self, JoinRequest},
    reconcile::{MembershipStep, ObservedGroup},
};
use core_types::{Error, ErrorKind, GroupId, NodeId};
use multi_raft::wal_records::BOOTSTRAP_INDEX;
use transport::PeerAuthorizer;

use crate::{
    AdvertisedAddresses, Members, Node, NodeCore, NodeIdentity, NodeStatus, ReplicaStatus,
    event_loop::Event,
    membership::{node_removal::next_removal, peer_authorizer::CatalogPeerAuthorizer},
};

/// Maximum time to wait for a step before the state is checked again. If the step takes effect later, a later check
/// will notice.
const STEP_LIMIT: Duration = Duration::from_secs(2);
/// Time after which a node that was not heard of counts as down when this node starts.
const FIRST_CONTACT_LIMIT: Duration = Duration::from_secs(2);
/// Interval between the checks of [`Node::wait_for_other_nodes`] and [`Node::wait_for_current_schema`].
const FIRST_CONTACT_CHECK: Duration = Duration::from_millis(20);
/// Maximum time for which a node that starts waits for the current schema.
const SCHEMA_LIMIT: Duration = Duration::from_secs(10);

impl Node {
    /// Checks the cluster and takes the next steps for which this node is responsible, if there are any. `names`
    /// contains the names of this node's Raft groups. Returns the status on which the steps are based.
    ///
    /// # Errors
    /// If the node has stopped.
    pub async fn reconcile(&self, names: &BTreeMap<GroupId, &str>) -> Result<NodeStatus, Error> {
        let status = self.status().await?;
        if !self.is_registered() {
            let registered = self.node_core.register(self.own.clone());
            let registered = runtime::time::timeout(STEP_LIMIT, registered).await;
            // Other errors are temporary. This one needs an operator, and is repeated several times a second.
            if let Some(Err(cause)) = &registered
                && cause.kind == ErrorKind::Invalid
                && !self.node_core.context.was_rejected.swap(true, Ordering::Relaxed)
            {
                tracing::warn!("the cluster rejects this node: {cause}");
            }
            log_error(registered, "cannot register this node in the catalog");
        }
        let Ok(current) = self.node_core.context.published.current() else { return Ok(status) };
        let mut command = next_command(&current, &status, names);
        if command.is_none() {
            let removal = next_removal(&self.node_core.context, &status);
            command = runtime::time::timeout(STEP_LIMIT, removal).await.flatten();
        }
        if let Some(command) = command {
            let applied = api::future_of(|done| self.node_core.catalog.propose_command(&command, done));
            log_error(
                runtime::time::timeout(STEP_LIMIT, applied).await,
                "the catalog has rejected a command",
            );
        }
        self.node_core.create_groups(&current);
        if !member_steps(&current, &status).is_empty() {
            self.change_led_groups(&status).await;
        }
        Ok(status)
    }

    /// Takes the next step in each group that this node leads, after a barrier. A leader that lags behind the catalog would
    /// otherwise undo the steps of its predecessor.
    async fn change_led_groups(&self, status: &NodeStatus) {
        let barrier = api::future_of(|done| self.node_core.catalog.await_committed(done));
        let Some(Ok(current)) = runtime::time::timeout(STEP_LIMIT, barrier).await else { return };

        for (group, step) in member_steps(&current, status) {
            let (change, what) = match step {
                MembershipStep::Members { voters, learners } => {
                    assert!(!voters.is_empty(), "a group without voters could never change again");
                    let change = self.change_members(group, Members { voters, learners });
                    (change, "cannot change the members of a Raft group")
                }
                MembershipStep::Transfer { to } => {
                    assert_ne!(to, current.cluster().local);
                    (self.transfer_leadership(group, to), "cannot transfer the leadership of a Raft group")
                }
            };
            log_error(runtime::time::timeout(STEP_LIMIT, change).await, what);
        }
    }

    /// Returns the addresses of the other nodes, according to this node's copy of the catalog. `saved` has addresses for
    /// the nodes for which the catalog has none.
    pub fn peer_addresses(&self, saved: &BTreeMap<NodeId, SocketAddr>) -> BTreeMap<NodeId, SocketAddr> {
        let cluster = self.store().catalog.cluster();
        let identity = self.identity();
        let mut peers = saved.clone();
        peers.retain(|id, _| {
            !cluster.nodes.iter().any(|node| node.id == *id && node.state == NodeState::Removed)
        });
        // The catalog of a restored node has the addresses of the old cluster at first.
        if cluster.id == identity.cluster {
            peers.extend(join::peer_addresses(&cluster, identity.node));
        }
        peers
    }

    /// Returns the authorizer that decides which nodes may connect or join.
    pub fn peer_authorizer(&self) -> Arc<dyn PeerAuthorizer> {
        Arc::new(CatalogPeerAuthorizer::new(&self.node_core))
    }

    /// Returns whether the catalog contains the current descriptor of this node.
    pub fn is_registered(&self) -> bool {
        let cluster = self.store().catalog.cluster();
        // A node that continued alone after the loss of a majority has a new cluster id. The catalog gets this id when
        // the node registers.
        let is_of_it = cluster.id == self.identity().cluster;
        is_of_it
            && cluster.local_node().is_some_and(|known| {
                let state = known.state;
                let tokens = known.tokens.clone();
                // If the node's addresses have changed, another node may have registered the new addresses. This node
                // gets its tokens when it registers itself.
                let is_whole = state != NodeState::Joining && !tokens.is_empty();
                is_whole
                    && *known
                        == NodeDescriptor { state, tokens, ..self.own.clone().in_version(cluster.version) }
            })
    }

    /// Waits until this node has all schema changes that were acknowledged before its start. Until then, it rejects
    /// writes to tables as busy.
    ///
    /// Returns `false` if this takes longer than ten seconds. If a majority of the catalog's voters is down, nobody can
    /// answer, so the wait ends after two seconds.
    pub async fn wait_for_current_schema(&self) -> bool {
        let context = &self.node_core.context;
        let began = context.clock.time_since_boot();
        while context.published.require_current().is_err() {
            let waited = context.clock.time_since_boot() - began;
            let is_hopeless = waited >= FIRST_CONTACT_LIMIT && self.store().is_cut_off_from(CATALOG_GROUP);
            if waited >= SCHEMA_LIMIT || is_hopeless {
                return false;
            }
            runtime::time::sleep(FIRST_CONTACT_CHECK).await;
        }
        true
    }

    /// Waits until this node has heard from all other nodes. Until then, it rejects requests, because replicas seem to
    /// be down. If a node is really down, the wait ends after two seconds.
    pub async fn wait_for_other_nodes(&self) {
        let are_all_live = || {
            let cluster = self.store().catalog.cluster();
            cluster.members().all(|node| cluster.is_live(node.id))
        };
        let all_live = async {
            while !are_all_live() {
                runtime::time::sleep(FIRST_CONTACT_CHECK).await;
            }
        };
        // If the time is up, this node serves clients without the missing nodes.
        let _ = runtime::time::timeout(FIRST_CONTACT_LIMIT, all_live).await;
    }

    /// Tells the other nodes whether this node serves CQL clients, and they tell their own clients. Returns whether
    /// this node has served clients before. After `false`, it hands over the partitions that it leads.
    pub fn announce_service(&self, serves_clients: bool) -> bool {
        let context = &self.node_core.context;
        let has_served = context.serves_clients.swap(serves_clients, Ordering::Relaxed);
        context.is_drained.fetch_or(!serves_clients, Ordering::Relaxed);
        context.post(Event::SendHeartbeats);
        has_served
    }

    /// Returns a request that contains the current addresses of this node. The node sends this request to other nodes
    /// if they cannot reach it.
    pub fn join_request(&self) -> JoinRequest {
        self.node_core.join_request(self.own.addresses.clone())
    }
}

fn log_error<T>(outcome: Option<Result<T, Error>>, what: &str) {
    if let Some(Err(cause)) = outcome {
        tracing::info!("{what}: {cause}");
    }
}

impl NodeCore {
    /// Returns the request with which this node tells other nodes that it has these addresses.
    pub(crate) fn join_request(&self, addresses: AdvertisedAddresses) -> JoinRequest {
        let NodeIdentity { cluster, node, host_uuid } = self.identity;
        JoinRequest {
            host_uuid,
            identity: Some((cluster, node)),
            locality: self.context.settings.locality.clone(),
            version_range: self.context.settings.version_range,
            addresses,
            replaces: None,
            now_us: self.context.clock.wall_micros(),
            start: Some(self.start.clone()),
            security: Some(self.context.security),
        }
    }

    /// Creates the groups that do not exist yet and whose creator is this node.
    ///
    /// An older catalog may not show that this node was removed, and that another one creates the groups.
    pub(crate) fn create_groups(&self, current: &CurrentCatalog) {
        let cluster = current.cluster();
        assert_eq!(cluster.local, self.identity.node);
        for group in cluster.groups.iter().filter(|group| group.creator == Some(cluster.local)) {
            self.context.post(Event::CreateGroup { group: group.id });
        }
    }
}

/// Returns the next command for the catalog if this node has to propose one. A node confirms the groups that it has
/// created. All other commands come from the catalog's leader, and groups that the catalog does not contain yet come
/// first. [`next_removal`] may remove a node only if there is no such command.
pub(crate) fn next_command(
    current: &CurrentCatalog,
    node_status: &NodeStatus,
    names: &BTreeMap<GroupId, &str>,
) -> Option<CatalogCommand> {
    let cluster = current.cluster();

    // The first entry of a new group is applied only after the WAL contains the group durably.
    let exists = |id: GroupId| {
        let has_entry = |group: &ReplicaStatus| group.group == id && group.applied_index > BOOTSTRAP_INDEX;
        node_status.groups.iter().any(has_entry)
    };
    let is_created = |group: &&GroupDescriptor| group.creator == Some(cluster.local) && exists(group.id);
    if let Some(group) = cluster.groups.iter().find(is_created) {
        return Some(CatalogCommand::SetPlacement { group: group.id, wanted: group.placement.clone() });
    }
    if !node_status.leads_catalog() || cluster.nodes.is_empty() {
        return None;
    }
    let is_undefined = |group: &&ReplicaStatus| match cluster.groups.iter().find(|it| it.id == group.group) {
        Some(known) => known.creator.is_some_and(|id| cluster.remaining_nodes().all(|node| node.id != id)),
        None => true,
    };
    if let Some(group) = node_status.groups.iter().find(is_undefined) {
        let own = if group.group == CATALOG_GROUP { catalog::GROUP_NAME } else { "machine" };
        let name = names.get(&group.group).copied().unwrap_or(own).to_owned();
        // If this replica is empty, the group does not exist. Only the first node of a new cluster has groups that the
        // catalog does not contain yet, and that node then leads the catalog.
        let creator = (group.last_index == 0).then_some(cluster.local);
        return Some(CatalogCommand::DefineGroup { id: group.group, name, creator });
    }
    current.next_command()
}

/// Returns the next step of each group that this node leads, and whose members are not changing already.
fn member_steps(current: &CurrentCatalog, node_status: &NodeStatus) -> Vec<(GroupId, MembershipStep)> {
    let cluster = current.cluster();
    let alive = node_status.peers.iter().filter(|peer| peer.alive).map(|peer| peer.node);
    let live: BTreeSet<NodeId> = alive.chain([cluster.local]).collect();

    let step_of = |group: &ReplicaStatus| {
        let wanted = cluster.groups.iter().find(|known| known.id == group.group)?;
        let actual = ObservedGroup::new(group, cluster.local);
        Some((group.group, current.next_member_step(&wanted.placement, &actual, &live)?))
    };
    let led = node_status.groups.iter().filter(|group| group.is_leader && group.outgoing_voters.is_empty());
    led.filter_map(step_of).collect()
}
