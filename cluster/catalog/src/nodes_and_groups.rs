//! Applies changes of nodes and Raft groups to the catalog's state.
//!
//! A joining node first gets an id, and then registers every time it starts. Other modules decide before a command is
//! proposed: [`join`](crate::join) decides which nodes may join, and [`reconcile`](crate::reconcile) where replicas
//! should be. This module checks only the rules that must hold when the command is applied, whoever has proposed it and
//! whatever was applied in the meantime.

use std::{collections::BTreeMap, sync::Arc};

use api::{
    Cluster, GroupDescriptor, Keyspace, Locality, NodeDescriptor, NodeState, Placement, Ring, StateChanges,
    VersionRange,
};
use core_types::{Error, GroupId, NodeId, TableId};

use crate::{
    durable_state, lost_ranges,
    removal_guard::{self, AcceptedLosses},
    replica_sets::{GroupVoters, Loss, ReplicaSets},
    ring_placement,
    state::{CatalogState, check_name_length},
    token_placement,
};

/// Maximum number of nodes, including removed nodes. This is far more than a single catalog can reasonably serve.
const MAX_NODES: usize = 4096;
const MAX_GROUPS: usize = 4096;

impl CatalogState {
    /// Registers a node that has started. The first node that registers determines the id and the name of the cluster.
    /// All later nodes must already have an id from [`CatalogState::join`].
    pub(crate) fn register(
        &mut self,
        cluster: u128,
        cluster_name: String,
        node: NodeDescriptor,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        check_node_limits(&node)?;
        if self.nodes.is_empty() {
            check_name_length(&cluster_name)?;
            let was_named = !self.cluster_name.is_empty();
            let cluster_name = if was_named { self.cluster_name.clone() } else { cluster_name };
            self.last_node = self.last_node.max(node.id.0);
            (self.cluster, self.cluster_name, self.version) = (cluster, cluster_name, node.version_range.max);
            durable_state::put_counters(self, changes);
            let tokens = token_placement::place(&[], &node.locality.region);
            let security = node.security.filter(|_| api::Feature::NodeSecurity.is_in(self.version));
            self.put_node(NodeDescriptor { state: NodeState::Active, tokens, security, ..node }, changes);
            return Ok(());
        }
        let known = self.find_node(node.id)?.clone();
        if known.host_uuid != node.host_uuid {
            return Err(Error::invalid(format!(
                "the id {} was assigned to a node with another disk",
                node.id
            )));
        }
        if known.state == NodeState::Removed {
            return Err(Error::invalid(format!(
                "node {} is gone: it was removed from the cluster, and its id cannot be used again",
                node.id
            )));
        }
        self.check_version(node.version_range)?;
        self.set_region(&known, &node.locality, changes)?;
        let continues_alone = cluster != self.cluster;
        if continues_alone {
            // The old cluster has permanently lost its majority, and this node continues alone as a new cluster
            // (`holdfast repair quorum-loss`). Only this node can have proposed the command, because nodes of different
            // clusters reject each other's connections and requests.
            self.cluster = cluster;
            self.stop_backup();
            durable_state::put_counters(self, changes);
            let others = self.nodes.iter().filter(|other| other.id != node.id);
            let removed: Vec<NodeDescriptor> =
                others.map(|other| NodeDescriptor { state: NodeState::Removed, ..other.clone() }).collect();
            let before = self.nodes.clone();
            removed.into_iter().for_each(|other| self.put_node(other, changes));
            self.record_lost_ranges(&before, changes)?;
            self.force_moves(changes);
            self.withdraw_announcements(changes);
            for keyspace in self.keyspaces.clone().into_values() {
                let (version, replication) = (keyspace.ring.version + 1, keyspace.replication.clone());
                let ring = Ring::of_one(node.id, node.locality.region.clone());
                let lost_ranges = keyspace.ring.lost_ranges.clone();
                self.replace_ring(&keyspace, Ring { version, replication, lost_ranges, ..ring }, changes)?;
            }
        }
        // A node that continues alone can no longer be decommissioned, because it has the only copy of all data.
        let becomes_active = known.state == NodeState::Joining || continues_alone;
        let state = if becomes_active { NodeState::Active } else { known.state };
        // Tokens never change. Addresses, locality and version range may change at every start.
        let tokens = match &known.tokens[..] {
            [] => token_placement::place(&self.nodes, &node.locality.region),
            known => known.to_vec(),
        };
        let updated = NodeDescriptor { state, tokens, ..node.in_version(self.version) };
        if updated.security.is_some_and(|security| security.ends_logins) {
            let has_demand =
                |other: &&NodeDescriptor| other.security.is_some_and(|security| security.requires_login);
            let removed =
                self.nodes.iter().filter(|other| other.state == NodeState::Removed).filter(has_demand);
            for other in Vec::from_iter(removed.cloned()) {
                self.put_node(NodeDescriptor { security: None, ..other }, changes);
            }
        }
        if updated != known {
            self.put_node(updated, changes);
        }
        Ok(())
    }

    /// Handles a node that has started with another locality.
    ///
    /// # Errors
    /// If the node stores tables together with other nodes, because the locality has determined which nodes these are.
    fn set_region(
        &mut self,
        known: &NodeDescriptor,
        locality: &Locality,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        // Drivers know no machines, so rows can follow a node to another machine.
        if (&known.locality.region, &known.locality.zone) == (&locality.region, &locality.zone) {
            return Ok(());
        }
        // A former owner may change its locality: it only has to remove rows.
        let is_shared = |ring: &Ring| ring.regions.contains_key(&known.id) && !ring.has_only(known.id);
        if self.keyspaces.values().any(|keyspace| keyspace.has_rows_on(known.id) && is_shared(&keyspace.ring))
        {
            return Err(Error::invalid(format!(
                "node {} stores tables together with other nodes, so its region and zone cannot change from {} and {}",
                known.id, known.locality.region, known.locality.zone
            )));
        }
        for keyspace in self.keyspaces.values_mut().filter(|keyspace| keyspace.ring.has_only(known.id)) {
            let keyspace = Arc::make_mut(keyspace);
            Arc::make_mut(&mut keyspace.ring).regions.insert(known.id, locality.region.clone());
            durable_state::put_keyspace(keyspace, changes);
        }
        Ok(())
    }

    /// Assigns an id to a node and returns the id. A node that already has an id keeps it, and an announced node gets
    /// its reserved id. The node `replaces` is removed, unless data would be lost with it. A new node of the same region
    /// takes over its tokens, so that only the rows of the removed node have to be copied.
    pub(crate) fn join(
        &mut self,
        node: NodeDescriptor,
        replaces: Option<NodeId>,
        changes: &mut StateChanges,
    ) -> Result<NodeId, Error> {
        check_node_limits(&node)?;
        self.check_version(node.version_range)?;
        if let Some(known) = self.nodes.iter().find(|known| known.host_uuid == node.host_uuid) {
            if known.state == NodeState::Removed {
                return Err(Error::invalid(format!(
                    "node {} is gone: it was removed from the cluster, and its id cannot be used again",
                    known.id
                )));
            }
            return Ok(known.id);
        }
        let reserved_id = self.reserved_id(&node);
        if reserved_id.is_none() {
            self.check_node_count()?;
        }
        // Several nodes may have passed this check together, before their commands. Older versions do not repeat it.
        if !self.has_old_rules() && replaces.is_none() {
            let remaining = self.nodes.iter().filter(|node| node.state != NodeState::Removed);
            crate::join::check_room(remaining.count())?;
        }
        let mut tokens = Vec::new();
        if let Some(old) = replaces {
            // This command has always had the weaker rule, and replaying an entry must give the same result.
            self.check_removal(old, &[], |loss| loss == Loss::MostCopiesOfRows)?;
            let old = self.find_node(old)?.clone();
            // Another node may already have replaced a removed node, and then has its tokens.
            let is_free = old.state != NodeState::Removed && old.locality.region == node.locality.region;
            if is_free {
                tokens.clone_from(&old.tokens);
            }
            self.put_node(NodeDescriptor { state: NodeState::Removed, ..old }, changes);
        }
        let id = reserved_id.unwrap_or_else(|| self.assign_node_id(changes));
        self.withdraw_announcement(id, changes);
        let node = node.in_version(self.version);
        self.put_node(NodeDescriptor { id, state: NodeState::Joining, tokens, ..node }, changes);
        Ok(id)
    }

    /// Applies [`CatalogCommand::RemoveNode`](crate::CatalogCommand::RemoveNode).
    pub(crate) fn remove_node(
        &mut self,
        id: NodeId,
        groups: &[GroupVoters],
        accepted: AcceptedLosses,
        successor: Option<NodeDescriptor>,
        changes: &mut StateChanges,
    ) -> Result<u64, Error> {
        self.check_removal(id, groups, |loss| accepted.contains(loss))?;
        match successor {
            Some(successor) => Ok(self.join(successor, Some(id), changes)?.0),
            None => self.set_node_state(id, NodeState::Removed, changes).map(|()| 0),
        }
    }

    /// Fails if the removal of the node `id` would cause a loss that is not accepted.
    pub(crate) fn check_removal(
        &self,
        id: NodeId,
        groups: &[GroupVoters],
        is_accepted: impl Fn(Loss) -> bool,
    ) -> Result<(), Error> {
        let data = ReplicaSets {
            groups,
            keyspaces: &self.keyspaces,
            topics: &self.topics,
            volumes: &self.volumes,
            ranges: &self.ranges,
        };
        removal_guard::check_removal(id, &removal_guard::losses_with(data, &self.nodes, id), is_accepted)
    }

    /// Fails if the cluster cannot have another node. The first node chooses its own id, so no other node may get an id
    /// before the first one has registered.
    pub(crate) fn check_node_count(&self) -> Result<(), Error> {
        if self.nodes.is_empty() {
            return Err(Error::invalid("the first node of the cluster has not registered yet"));
        }
        if self.nodes.len() + self.announced_nodes.len() < MAX_NODES {
            return Ok(());
        }
        Err(Error::invalid(format!(
            "a cluster may have at most {MAX_NODES} nodes, including announced and removed ones"
        )))
    }

    /// Returns an id that no node has had before.
    pub(crate) fn assign_node_id(&mut self, changes: &mut StateChanges) -> NodeId {
        self.last_node += 1;
        durable_state::put_counters(self, changes);
        NodeId(self.last_node)
    }

    /// Sets the membership state of a node. A removed node stays removed. An announced node can only be removed.
    pub(crate) fn set_node_state(
        &mut self,
        id: NodeId,
        state: NodeState,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if state == NodeState::Removed && self.withdraw_announcement(id, changes) {
            return Ok(());
        }
        let known = self.find_node(id)?;
        if known.state == NodeState::Removed && state != NodeState::Removed {
            return Err(Error::invalid(format!(
                "node {id} is gone: it was removed from the cluster, and its id cannot be used again"
            )));
        }
        // A decommissioned node may still store outdated rows of former ranges, so it must not get these ranges again.
        let returns = known.state == NodeState::Decommissioning
            && !matches!(state, NodeState::Decommissioning | NodeState::Removed);
        if returns {
            return Err(Error::invalid(format!(
                "node {id} is being decommissioned, which cannot be cancelled; it can join again with an empty directory"
            )));
        }
        if state == NodeState::Decommissioning {
            // Clients may request the removal of several nodes at the same time.
            let mut others = self.nodes.iter().filter(|other| other.id != id);
            if others.all(|other| other.state != NodeState::Active) {
                return Err(Error::invalid(format!(
                    "node {id} cannot be decommissioned: it is the only one that is active"
                )));
            }
            self.check_copies_without(id)?;
            self.check_replicas_without(id)?;
        }
        let (updated, before) = (NodeDescriptor { state, ..known.clone() }, self.nodes.clone());
        self.put_node(updated, changes);
        self.force_moves(changes);
        self.record_lost_ranges(&before, changes)
    }

    /// Applies [`CatalogCommand::DecommissionNodes`](crate::CatalogCommand::DecommissionNodes).
    pub(crate) fn decommission_all(
        &mut self,
        ids: &[NodeId],
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let apply = |state: &mut CatalogState, changes: &mut StateChanges| {
            ids.iter().try_for_each(|id| state.set_node_state(*id, NodeState::Decommissioning, changes))
        };
        // A refusal of the last node must not leave the others decommissioned.
        apply(&mut self.clone(), &mut StateChanges::new())?;
        apply(self, changes)
    }

    /// Records the ranges that have lost their last copy, because nodes were removed. `before` contains the nodes as they
    /// were until then.
    pub(crate) fn record_lost_ranges(
        &mut self,
        before: &[NodeDescriptor],
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        for keyspace in self.keyspaces.clone().into_values().filter(|keyspace| !keyspace.tables.is_empty()) {
            let ring = &*keyspace.ring;
            let lost = lost_ranges::newly_lost((ring, before), (ring, &self.nodes), TableId(self.last_table));
            if !lost.is_empty() {
                let lost_ranges = [&ring.lost_ranges[..], &lost].concat();
                self.replace_ring(&keyspace, Ring { lost_ranges, ..ring.clone() }, changes)?;
            }
        }
        Ok(())
    }

    /// Checks that the rows of all tables will have as many copies as now if the node `id` leaves.
    fn check_copies_without(&self, id: NodeId) -> Result<(), Error> {
        let needs_it = |keyspace: &&Arc<Keyspace>| {
            !keyspace.tables.is_empty() && ring_placement::needs_node(&self.nodes, &keyspace.replication, id)
        };
        match self.keyspaces.values().find(needs_it) {
            Some(keyspace) => Err(Error::invalid(format!(
                "without node {id}, there would be fewer copies of the rows in the keyspace {}; add another node \
                 first, or lower the replication factor of this keyspace",
                keyspace.name
            ))),
            None => Ok(()),
        }
    }

    /// Adds a group with a single replica. The node `creator` has to create the group. If `creator` is `None`, the group
    /// exists: the first node of the cluster has created it together with the cluster.
    ///
    /// This command is idempotent. Another node becomes the creator only if the previous one was removed before it had
    /// confirmed that the group exists. No other node can have a replica then ([`CatalogState::set_placement`]).
    pub(crate) fn define_group(
        &mut self,
        id: GroupId,
        name: String,
        creator: Option<NodeId>,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        check_name_length(&name)?;
        match self.groups.iter().find(|group| group.id == id) {
            Some(known) if known.name != name => {
                return Err(Error::already_exists(format!(
                    "group {id} already exists and is named {}",
                    known.name
                )));
            }
            Some(known) if creator.is_none() || !self.lacks_creator(known) => return Ok(()),
            None if self.groups.len() >= MAX_GROUPS => {
                return Err(Error::invalid(format!("a cluster may have at most {MAX_GROUPS} groups")));
            }
            _ => {}
        }
        let replica = match creator {
            Some(creator) => self.find_node(creator)?,
            None => self
                .nodes
                .first()
                .ok_or_else(|| Error::invalid("the first node of the cluster has not registered yet"))?,
        };
        if creator.is_some() && replica.state == NodeState::Removed {
            return Err(Error::invalid(format!("node {} was removed from the cluster", replica.id)));
        }
        let placement = Placement { voters: vec![replica.id], learners: Vec::new() };
        self.put_group(GroupDescriptor { id, name, placement, creator }, changes);
        Ok(())
    }

    /// Returns whether the node that has to create a group was removed.
    fn lacks_creator(&self, group: &GroupDescriptor) -> bool {
        let is_removed = |node: &NodeDescriptor| node.state == NodeState::Removed;
        group.creator.is_some_and(|creator| self.find_node(creator).is_ok_and(is_removed))
    }

    /// Sets the placement of a group. The creator of a group confirms with this command that the group exists. Until
    /// then, the placement cannot change, so no other node gets a replica.
    pub(crate) fn set_placement(
        &mut self,
        group: GroupId,
        wanted: Placement,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let known = self.groups.iter().find(|known| known.id == group);
        let known = known.ok_or_else(|| Error::not_found(format!("there is no group {group}")))?;
        if known.creator.is_some() && (wanted != known.placement || self.lacks_creator(known)) {
            return Err(Error::invalid(format!("group {group} does not exist yet")));
        }
        let ascending = [&wanted.voters, &wanted.learners].iter().all(|ids| ids.is_sorted_by(|a, b| a < b));
        let are_disjoint = wanted.learners.iter().all(|id| wanted.voters.binary_search(id).is_err());
        if wanted.voters.is_empty() || !ascending || !are_disjoint {
            return Err(Error::invalid(
                "a placement must have a voter, and must list each node once, in ascending order",
            ));
        }
        for id in wanted.voters.iter().chain(&wanted.learners) {
            // A removed node may keep its vote until another node has replaced it as a voter.
            if self.find_node(*id)?.state == NodeState::Removed && !known.placement.voters.contains(id) {
                return Err(Error::invalid(format!("node {id} is gone: it was removed from the cluster")));
            }
        }
        let updated = GroupDescriptor { placement: wanted, creator: None, ..known.clone() };
        self.put_group(updated, changes);
        Ok(())
    }

    /// Raises the cluster version. All nodes that were not removed must support the new version.
    pub(crate) fn raise_version(&mut self, version: u32, changes: &mut StateChanges) -> Result<(), Error> {
        if version <= self.version {
            return Err(Error::already_exists(format!("the cluster already has version {}", self.version)));
        }
        let lacks_support = |node: &&NodeDescriptor| {
            node.state != NodeState::Removed && !node.version_range.supports(version)
        };
        if let Some(node) = self.nodes.iter().find(lacks_support) {
            return Err(Error::invalid(format!("node {} does not support version {version}", node.id)));
        }
        self.version = version;
        durable_state::put_counters(self, changes);
        Ok(())
    }

    /// Returns the description of the cluster that is published on the node `local`. The catalog does not know which
    /// nodes are alive.
    pub(crate) fn cluster(&self, local: NodeId) -> Cluster {
        Cluster {
            id: self.cluster,
            name: self.cluster_name.clone(),
            version: self.version,
            local,
            nodes: self.nodes.clone(),
            announced_nodes: self.announced_nodes.clone(),
            groups: self.groups.clone(),
            settings: self.settings.clone(),
            live_nodes: BTreeMap::new(),
            failed_nodes: Vec::new(),
            disk_levels: BTreeMap::new(),
            slow_disks: Vec::new(),
            partition_nodes: self.topics.nodes().collect(),
            volumes: self.volumes.clone(),
            ranges: self.ranges.clone(),
            restoration: self.restoration,
            backup: self.backup.clone(),
            stopped_backup: self.stopped_backup.clone(),
        }
    }

    pub(crate) fn find_node(&self, id: NodeId) -> Result<&NodeDescriptor, Error> {
        let known = self.nodes.iter().find(|node| node.id == id);
        known.ok_or_else(|| Error::not_found(format!("the id {id} was never assigned to a node")))
    }

    /// Checks that a build with this version range supports the cluster version.
    pub(crate) fn check_version(&self, version_range: VersionRange) -> Result<(), Error> {
        if self.nodes.is_empty() || version_range.supports(self.version) {
            return Ok(());
        }
        Err(Error::invalid(format!(
            "the cluster has version {}, but this build only supports versions {} to {}",
            self.version, version_range.min, version_range.max
        )))
    }

    pub(crate) fn put_node(&mut self, node: NodeDescriptor, changes: &mut StateChanges) {
        durable_state::put_node(&node, changes);
        match self.nodes.binary_search_by_key(&node.id, |known| known.id) {
            Ok(at) => self.nodes[at] = node,
            Err(at) => self.nodes.insert(at, node),
        }
    }

    fn put_group(&mut self, group: GroupDescriptor, changes: &mut StateChanges) {
        durable_state::put_group(&group, changes);
        match self.groups.binary_search_by_key(&group.id, |known| known.id) {
            Ok(at) => self.groups[at] = group,
            Err(at) => self.groups.insert(at, group),
        }
    }
}

fn check_node_limits(node: &NodeDescriptor) -> Result<(), Error> {
    check_name_length(&node.locality.region)?;
    check_name_length(&node.locality.zone)?;
    node.locality.machine.iter().try_for_each(|machine| check_name_length(machine))?;
    node.addresses.keys().try_for_each(|listener| check_name_length(listener))?;
    if node.addresses.len() > 64
        || node.tokens.len() > 4096
        || node.version_range.min > node.version_range.max
    {
        return Err(Error::invalid(
            "a node may have at most 64 addresses and 4096 tokens, and its range of versions must not be empty",
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::BTreeSet;

    use core_types::Token;

    use super::*;

    fn node(host_uuid: u128, max: u32) -> NodeDescriptor {
        NodeDescriptor {
            id: NodeId(1),
            host_uuid,
            locality: Locality::default(),
            state: NodeState::Joining,
            version_range: VersionRange { min: 1, max },
            tokens: vec![7],
            addresses: [].into(),
            security: None,
        }
    }

    fn with_first_node(max: u32) -> (CatalogState, StateChanges) {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        state.register(5, "c".to_owned(), node(1, max), &mut changes).unwrap();
        (state, changes)
    }

    fn place(state: &mut CatalogState, voters: &[u64]) -> Result<(), Error> {
        let wanted = Placement { voters: voters.iter().copied().map(NodeId).collect(), learners: Vec::new() };
        state.set_placement(GroupId(5), wanted, &mut StateChanges::new())
    }

    fn register_node(state: &mut CatalogState, id: NodeId, host_uuid: u128, max: u32) -> Result<(), Error> {
        state.register(
            5,
            "c".to_owned(),
            NodeDescriptor { id, ..node(host_uuid, max) },
            &mut StateChanges::new(),
        )
    }

    #[test]
    fn a_host_gets_the_same_id_for_every_request() {
        let (mut state, mut changes) = with_first_node(1);
        let second = state.join(node(2, 1), None, &mut changes).unwrap();
        assert_eq!((second, state.join(node(2, 1), None, &mut changes)), (NodeId(2), Ok(second)));
        assert_eq!(state.nodes[1].state, NodeState::Joining);
        register_node(&mut state, second, 2, 1).unwrap();
        assert_eq!((state.nodes[1].state, state.nodes[1].tokens.len()), (NodeState::Active, 16));
        assert!(register_node(&mut state, second, 3, 1).is_err(), "another host with the same id");
        assert!(register_node(&mut state, NodeId(9), 9, 1).is_err(), "an id that was never assigned");
    }

    #[test]
    fn a_node_that_lost_its_disk_gets_a_new_id_and_the_old_one_is_removed() {
        let (mut state, mut changes) = with_first_node(1);
        let lost = state.join(node(2, 1), None, &mut changes).unwrap();
        let replacement = state.join(node(3, 1), Some(lost), &mut changes).unwrap();
        assert_eq!((lost, replacement), (NodeId(2), NodeId(3)));
        assert!(register_node(&mut state, lost, 2, 1).is_err());
        assert!(state.join(node(2, 1), None, &mut changes).is_err());
        assert!(state.set_node_state(lost, NodeState::Active, &mut changes).is_err());
        register_node(&mut state, replacement, 3, 1).unwrap();
        assert_eq!(state.join(node(4, 1), None, &mut changes), Ok(NodeId(4)), "no id is assigned twice");
    }

    #[test]
    fn a_node_that_replaces_another_takes_over_its_tokens() {
        let (mut state, mut changes) = with_first_node(2);
        let lost = state.join(node(2, 2), None, &mut changes).unwrap();
        register_node(&mut state, lost, 2, 2).unwrap();
        let ranges = |state: &CatalogState| ring_placement::place(&state.nodes, &BTreeMap::new(), 1).ranges;
        let mut expected = ranges(&state);
        for host_uuid in [3, 4] {
            let id = state.join(node(host_uuid, 2), Some(lost), &mut changes).unwrap();
            register_node(&mut state, id, host_uuid, 2).unwrap();
            if host_uuid == 3 {
                let moving = expected.iter_mut().filter(|range| range.owners == [lost]);
                moving.for_each(|range| range.owners = vec![id]);
                assert_eq!(ranges(&state), expected, "only the rows of the lost node move");
            }
        }
        let tokens: BTreeSet<&Token> = state.nodes[2..].iter().flat_map(|node| &node.tokens).collect();
        assert_eq!(tokens.len(), 32, "only one node gets the tokens");
    }

    #[test]
    fn a_node_that_continues_alone_forms_a_new_cluster_without_the_others() {
        let (mut state, mut changes) = with_first_node(1);
        for host_uuid in [2, 3] {
            let id = state.join(node(host_uuid, 1), None, &mut changes).unwrap();
            register_node(&mut state, id, host_uuid, 1).unwrap();
        }
        // The majority was lost while the surviving node was being decommissioned.
        state.set_node_state(NodeId(2), NodeState::Decommissioning, &mut changes).unwrap();
        let survivor = NodeDescriptor { id: NodeId(2), ..node(2, 1) };
        state.register(6, "c".to_owned(), survivor, &mut changes).unwrap();
        let states: Vec<NodeState> = state.nodes.iter().map(|node| node.state).collect();
        assert_eq!(states, [NodeState::Removed, NodeState::Active, NodeState::Removed]);
        assert_eq!(state.cluster, 6);
    }

    #[test]
    fn one_node_stays_active_even_if_all_are_decommissioned_at_once() {
        let (mut state, mut changes) = with_first_node(1);
        let second = state.join(node(2, 1), None, &mut changes).unwrap();
        register_node(&mut state, second, 2, 1).unwrap();
        state.set_node_state(NodeId(1), NodeState::Decommissioning, &mut changes).unwrap();
        let rejected = state.set_node_state(second, NodeState::Decommissioning, &mut changes);
        assert!(rejected.unwrap_err().message.contains("the only one"));
        assert_eq!(state.nodes[1].state, NodeState::Active);
    }

    #[test]
    fn only_a_removed_creator_is_replaced_and_only_before_the_group_exists() {
        let (mut state, mut changes) = with_first_node(1);
        for host_uuid in [2, 3] {
            let id = state.join(node(host_uuid, 1), None, &mut changes).unwrap();
            register_node(&mut state, id, host_uuid, 1).unwrap();
        }
        let mut define = |state: &mut CatalogState, creator| {
            state.define_group(GroupId(5), "tally".to_owned(), Some(NodeId(creator)), &mut changes).unwrap();
            state.groups[0].creator
        };
        assert_eq!([define(&mut state, 2), define(&mut state, 3)], [Some(NodeId(2)); 2]);
        assert!(place(&mut state, &[2, 3]).is_err(), "the group does not exist yet");
        state.set_node_state(NodeId(2), NodeState::Removed, &mut StateChanges::new()).unwrap();
        assert!(place(&mut state, &[2]).is_err(), "a late confirmation");
        state.define_group(GroupId(5), "tally".to_owned(), None, &mut StateChanges::new()).unwrap();
        assert_eq!(state.groups[0].creator, Some(NodeId(2)), "the group still does not exist");
        assert_eq!(define(&mut state, 3), Some(NodeId(3)));
        place(&mut state, &[3]).unwrap();
        state.set_node_state(NodeId(3), NodeState::Removed, &mut StateChanges::new()).unwrap();
        assert_eq!(define(&mut state, 1), None, "other nodes may have replicas of the group now");
        place(&mut state, &[1]).unwrap();
    }

    #[test]
    fn joins_beyond_the_limit_fail_unless_an_older_version_has_accepted_them() {
        for (version, nodes) in [(3, 130), (4, 128)] {
            let (mut state, mut changes) = with_first_node(version);
            let joined =
                (2..=130).filter(|host| state.join(node(*host, version), None, &mut changes).is_ok());
            assert_eq!(1 + joined.count(), nodes);
        }
    }

    #[test]
    fn a_version_is_raised_once_every_node_supports_it_and_then_older_builds_are_rejected() {
        let (mut state, mut changes) = with_first_node(1);
        let second = state.join(node(2, 2), None, &mut changes).unwrap();
        register_node(&mut state, second, 2, 2).unwrap();
        assert_eq!(state.version, 1);
        assert!(state.raise_version(2, &mut changes).is_err(), "the first node only supports version 1");
        register_node(&mut state, NodeId(1), 1, 2).unwrap();
        state.raise_version(2, &mut changes).unwrap();
        assert!(state.join(node(3, 1), None, &mut changes).is_err(), "an older build");
        assert!(register_node(&mut state, second, 2, 1).is_err(), "a downgraded build");
        assert!(state.raise_version(2, &mut changes).is_err());
    }
}
