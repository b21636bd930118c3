//! A copy of the catalog on which a node may act, and the plans that need one.
//!
//! After a restart, a node first knows only the catalog that its files contain. That may name a replica which the node has deleted,
//! or a cluster with fewer voters. Serving clients from it is harmless, but planning, opening, changing members and deleting are
//! not. So the planners of this crate are private, and other crates reach them only through a [`CurrentCatalog`].

use std::{collections::BTreeSet, sync::Arc};

use api::{Cluster, Keyspace, NewPartitions, Placement, RangeStore, ReplicaSet, Schema, Topics};
use core_types::{Error, NodeId};

use crate::{
    CatalogCommand,
    reconcile::{self, MembershipStep, ObservedGroup},
    replica_moves::MoveStep,
    replica_placement::{self, Movable},
    ring_change::{self, Observed, RingStep},
};

/// The catalog with all commands that were committed before this node has started. It never goes back in time.
///
/// [`PublishedCatalog::current`](crate::PublishedCatalog::current) returns one at once, which may lag behind the leader.
/// That of [`CommandProposer::await_committed`](crate::CommandProposer::await_committed) also has all commands from before the call.
#[derive(Clone, Debug)]
pub struct CurrentCatalog {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) schema: Arc<Schema>,
    pub(crate) topics: Arc<Topics>,
}

impl CurrentCatalog {
    /// Returns the nodes, groups and settings.
    pub fn cluster(&self) -> &Arc<Cluster> {
        &self.cluster
    }

    /// Returns the keyspaces, tables and roles.
    pub fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    /// Returns the topics with their partitions.
    pub fn topics(&self) -> &Arc<Topics> {
        &self.topics
    }

    /// Returns the next command that the leader of the catalog has to propose.
    pub fn next_command(&self) -> Option<CatalogCommand> {
        reconcile::next_command(&self.cluster, &self.schema)
    }

    /// Returns the next change of a Raft group's members towards `wanted`, a placement of this catalog.
    pub fn next_member_step(
        &self,
        wanted: &Placement,
        actual: &ObservedGroup,
        live: &BTreeSet<NodeId>,
    ) -> Option<MembershipStep> {
        assert_eq!(actual.leader, self.cluster.local, "only the leader of a group changes its members");
        reconcile::next_step(wanted, actual, live)
    }

    /// Returns the next step in the change of the owners of a keyspace of this catalog.
    pub fn next_ring_step(&self, keyspace: &Keyspace, observed: &Observed<'_>) -> Option<RingStep> {
        ring_change::next_step(&self.cluster, keyspace, observed)
    }

    /// Returns the moves that should begin.
    pub fn next_moves(&self, kind: Movable<'_>) -> Vec<MoveStep> {
        replica_placement::next_moves(&self.cluster, kind)
    }

    /// Chooses the nodes of new partitions.
    ///
    /// # Errors
    /// See [`api::Logs::place`].
    pub fn place_partitions(
        &self,
        existing: &[ReplicaSet],
        count: usize,
        replication_factor: Option<usize>,
    ) -> Result<NewPartitions, Error> {
        replica_placement::place((&self.cluster, &self.topics), existing, count, replication_factor)
    }

    /// Chooses the nodes of a new range.
    pub fn place_range(&self, store: RangeStore) -> Vec<NodeId> {
        replica_placement::place_range(&self.cluster, store)
    }

    /// Chooses the nodes of the volumes that the cluster lacks.
    pub fn place_volumes(&self) -> Vec<Vec<NodeId>> {
        replica_placement::place_volumes(&self.cluster)
    }
}
