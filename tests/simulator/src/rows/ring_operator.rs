//! Adds and removes nodes while faults happen, in runs whose rows move
//! ([`Scenario::moves_rows`](crate::Scenario::moves_rows)). Like an operator of the cluster, the simulator only changes
//! the list of nodes. The rows must follow by themselves.
//!
//! - A node that is not in the cluster yet joins it. If its host had another node before, which has lost its disk, the
//!   new node replaces that one.
//! - From time to time, a node is decommissioned. When it owns no rows any more, its host gets a new node with an empty
//!   disk.
//!
//! Each request goes to a random node, and may get lost. The operator repeats it until the catalog shows the result.

use api::{Cluster, NodeState, Schema};
use core_types::NodeId;

use super::{Rows, partition::Partition, setup::KEYSPACE};
use crate::{
    coverage::CoveragePoint,
    disk_faults::DiskHealth,
    run::{Phase, Simulation},
    simulated_node::SimulatedNode,
};

/// Interval at which the operator looks at the cluster.
const INTERVAL_US: u64 = 1_000_000;

/// The operator who adds and removes nodes.
#[derive(Default)]
pub(super) struct RingOperator {
    next_look_us: u64,
}

/// A step that the operator takes.
enum Step {
    /// Add a node to the cluster.
    Admit { id: NodeId, replaces: Option<NodeId> },
    /// Let a node give its rows to others.
    Decommission(NodeId),
    /// Replace the node of this host, which owns no rows any more.
    Renew(usize),
}

impl Rows {
    /// Called when the data of the node `old` is lost.
    pub(crate) fn on_node_replaced(&mut self, old: u64) {
        let is_owner = |partition: &Partition| {
            self.owner_groups(*partition).iter().any(|owners| owners.contains(&NodeId(old)))
        };
        let damaged: Vec<Partition> = Partition::ALL.into_iter().filter(is_owner).collect();
        self.damaged.extend(damaged);
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Takes the operator's next step, if there is one.
    pub(crate) fn operate_ring(&mut self) {
        if !self.plan.moves_rows() || self.phase == Phase::Setup {
            return;
        }
        self.observe_schema();
        // Nodes without clients write nothing to their logs, but may have to remove rows.
        (0..self.hosts.len()).for_each(|host| self.schedule_upkeep(host));
        if self.now_us < self.rows.ring_operator.next_look_us {
            return;
        }
        self.rows.ring_operator.next_look_us = self.now_us + INTERVAL_US;
        let Some((host, cluster)) = self.maintain_catalog_members() else { return };
        if let Some(step) = self.next_ring_step(&cluster) {
            self.take_ring_step(host, step);
        }
    }

    /// Remembers the newest schema that any node knows.
    fn observe_schema(&mut self) {
        let schemas =
            self.hosts.iter().filter_map(|host| Some(host.node.as_ref()?.row_store()?.catalog.schema()));
        let Some(newest) = schemas.max_by_key(|schema| schema.epoch) else { return };
        let is_changing = |schema: &Schema| {
            schema.keyspaces.get(KEYSPACE).is_some_and(|keyspace| keyspace.ring.change.is_some())
        };
        if newest.epoch > self.rows.schema.epoch {
            let has_moved = is_changing(&self.rows.schema) && !is_changing(&newest);
            let has_clients = !matches!(self.phase, Phase::CatchUp { .. } | Phase::All { .. });
            self.probes.sometimes(CoveragePoint::RowsMoved, has_moved && has_clients);
            self.rows.schema = newest;
        }
    }

    /// Returns the operator's next step. `cluster` is the cluster as some node knows it, perhaps an outdated one.
    fn next_ring_step(&self, cluster: &Cluster) -> Option<Step> {
        if let Some((id, replaces)) = self.next_admission(cluster) {
            return Some(Step::Admit { id, replaces });
        }
        let ring = &self.rows.schema.keyspaces.get(KEYSPACE)?.ring;
        if self.phase != Phase::Storm || ring.change.is_some() || !ring.former_owners.is_empty() {
            return None;
        }
        let in_state = |state: NodeState| cluster.nodes.iter().filter(move |node| node.state == state);
        if let Some(leaving) = in_state(NodeState::Decommissioning).next() {
            let host = self.hosts.iter().position(|host| host.id == leaving.id.0)?;
            let has_left = !ring.regions.contains_key(&leaving.id) && self.may_damage_disk(host);
            return has_left.then_some(Step::Renew(host));
        }
        let host = self.entropy.below(self.hosts.len() as u64) as usize;
        let may_leave = in_state(NodeState::Active).count() as u64 > self.plan.owners
            && !self.core.contains(&host)
            && self.hosts[host].health == DiskHealth::Sound;
        may_leave.then_some(Step::Decommission(NodeId(self.hosts[host].id)))
    }

    /// Takes a step. The request for it goes to the node of `host`.
    fn take_ring_step(&mut self, host: usize, step: Step) {
        let Some(node) = &self.hosts[host].node else { return };
        match step {
            Step::Admit { id, replaces } => {
                node.admit(id, replaces);
                self.trace.note(self.now_us, "admit", &[id.0], || format!("the operator adds node {id}"));
            }
            Step::Decommission(id) => {
                node.decommission(id);
                self.trace.note(self.now_us, "decommission", &[id.0], || {
                    format!("the operator decommissions node {id}")
                });
            }
            Step::Renew(leaving) => {
                self.probes.sometimes(CoveragePoint::NodeLeft, true);
                self.renew(leaving);
            }
        }
    }

    /// Returns the reason why rows may still move, in runs in which they do.
    pub(super) fn unsettled_ring(&self) -> Option<String> {
        if !self.plan.moves_rows() {
            return None;
        }
        self.hosts.iter().find_map(|host| {
            let catalog = &host.node.as_ref()?.row_store()?.catalog;
            self.unsettled_view(host.id, &catalog.cluster(), &catalog.schema())
        })
    }

    /// Returns the reason why rows may still move, as the node `id` knows it.
    fn unsettled_view(&self, id: u64, cluster: &Cluster, schema: &Schema) -> Option<String> {
        let in_state = |state: NodeState| {
            cluster.nodes.iter().filter(move |node| node.state == state).map(|node| node.id)
        };
        let is_member = |id: u64| cluster.members().any(|member| member.id.0 == id);
        if let Some(host) = self.hosts.iter().find(|host| !is_member(host.id)) {
            return Some(format!("node {} does not belong to the cluster, as node {id} knows it", host.id));
        }
        let Some(keyspace) = schema.keyspaces.get(KEYSPACE) else {
            return Some(format!("node {id} does not know the tables"));
        };
        let ring = &keyspace.ring;
        let is_stable = ring.change.is_none() && ring.former_owners.is_empty();
        if !is_stable || !in_state(NodeState::Active).eq(ring.regions.keys().copied()) {
            let (stage, owners, former) = (ring.stage(), &ring.regions, &ring.former_owners);
            return Some(format!(
                "the owners still change, as node {id} knows: stage {stage:?}, owners {owners:?}, former owners \
                 {former:?}"
            ));
        }
        // A node that leaves the cluster keeps its rows.
        if in_state(NodeState::Decommissioning).any(|leaving| leaving.0 == id) {
            return None;
        }
        let is_superfluous = |partition: &Partition| {
            !self.rows.owners_of(*partition).contains(&NodeId(id)) && self.has_changes(id, *partition)
        };
        let superfluous = Partition::ALL.into_iter().find(is_superfluous)?;
        Some(format!("node {id} stores rows of the partition `{superfluous}`, which it does not own"))
    }

    /// Returns true if the node `id` stores anything of a partition.
    fn has_changes(&self, id: u64, partition: Partition) -> bool {
        let node = self.hosts.iter().find(|host| host.id == id).and_then(|host| host.node.as_ref());
        let changes = node.map(|node| node.stored_changes(self.rows.table_of(partition), partition.key()));
        changes.is_some_and(|changes| changes.is_ok_and(|changes| !changes.is_empty()))
    }
}
