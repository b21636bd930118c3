//! Creates the topic, and changes the nodes of the cluster while faults happen. The partitions must follow by themselves.
//!
//! The operator also moves partitions to random nodes, so that they often return to nodes that had them before. Each
//! request goes to a random node, and may get lost.

use api::{Action, Cluster, NodeState, Principal, Resource, Store, TopicChange, on_completion};
use core_types::NodeId;
use node::Members;

use super::{PARTITIONS, TOPIC};
use crate::{
    coverage::CoveragePoint,
    disk_faults::DiskHealth,
    plan::FaultKind,
    run::{Phase, Simulation},
    simulated_node::{CATALOG, SimulatedNode},
};

/// Interval at which the operator looks at the cluster.
const INTERVAL_US: u64 = 500_000;

#[derive(Default)]
pub(super) struct TopicOperator {
    next_look_us: u64,
}

fn active_nodes(cluster: &Cluster) -> Vec<NodeId> {
    cluster.nodes.iter().filter(|node| node.state == NodeState::Active).map(|node| node.id).collect()
}

impl<N: SimulatedNode> Simulation<N> {
    /// Takes the next step towards the topic. Returns true if all nodes have it, and vote in the catalog's group.
    pub(crate) fn set_up_topic(&mut self) -> bool {
        if (0..self.hosts.len()).all(|host| self.topic_on(host).is_some()) && self.all_vote_in_catalog() {
            return true;
        }
        let has_topic = self.topic_on(0).is_some();
        let Some(node) = &mut self.hosts[0].node else { return false };
        let Some(store) = node.row_store().cloned() else { return false };
        let members = active_nodes(&store.catalog.cluster()).len() as u64;
        if members < self.plan.first_members {
            (members + 1..=self.plan.first_members).for_each(|id| node.admit(NodeId(id), None));
        } else if has_topic {
            node.change(CATALOG, Members::of((1..=self.plan.nodes).map(NodeId)));
        } else {
            create_topic(&store, self.plan.replication_factor);
        }
        self.schedule_event_loop(0);
        false
    }

    /// Takes the operator's next step, if there is one.
    pub(crate) fn operate_topic(&mut self) {
        if !self.plan.workload.has_topics()
            || self.phase == Phase::Setup
            || self.now_us < self.topics.operator.next_look_us
        {
            return;
        }
        self.topics.operator.next_look_us = self.now_us + INTERVAL_US;
        let Some((host, cluster)) = self.maintain_catalog_members() else { return };
        let active = active_nodes(&cluster);
        let has_returned = |range: &api::ReplicaSet| {
            !range.is_moving()
                && range.moves.added.iter().any(|(node, _)| range.first_replicas().contains(node))
        };
        self.probes.sometimes(CoveragePoint::RangeReturned, cluster.ranges.iter().any(has_returned));
        self.probes
            .sometimes(CoveragePoint::RangeSplitBySize, cluster.ranges.len() > self.plan.split_count() + 1);
        if let Some((id, replaces)) = self.next_admission(&cluster) {
            self.trace.note(self.now_us, "admit", &[id.0], || format!("the operator adds node {id}"));
            self.hosts[host].node.iter().for_each(|node| node.admit(id, replaces));
        } else if self.phase == Phase::Storm
            && !cluster.ranges.is_empty()
            && active.len() > 1
            && self.entropy.below(3) == 0
        {
            self.move_range_at_random(host, active);
        } else if self.phase == Phase::Storm && self.plan.has(FaultKind::Members) {
            match self.entropy.below(8) {
                0 => self.retire_node(host, &cluster),
                _ => self.move_at_random(host, active),
            }
        }
    }

    /// Decommissions the node of the host that may lose its disk. Replaces the node when it has no partitions any more.
    fn retire_node(&mut self, asked: usize, cluster: &Cluster) {
        let Some(host) = (0..self.hosts.len()).find(|host| self.may_damage_disk(*host)) else { return };
        let id = NodeId(self.hosts[host].id);
        let is_leaving =
            cluster.nodes.iter().any(|node| node.id == id && node.state == NodeState::Decommissioning);
        if is_leaving && !cluster.stores_data_on(&api::Schema::default(), id) {
            self.probes.sometimes(CoveragePoint::PartitionsLeftNode, true);
            self.renew(host);
        } else if self.hosts[host].health == DiskHealth::Sound {
            self.trace.note(self.now_us, "decommission", &[id.0], || {
                format!("the operator decommissions node {id}")
            });
            self.hosts[asked].node.iter().for_each(|node| node.decommission(id));
        }
    }

    /// Returns `count` of the nodes in a random order, if there are so many.
    fn choose(&self, mut nodes: Vec<NodeId>, count: usize) -> Option<Vec<NodeId>> {
        (count <= nodes.len()).then(|| {
            (0..count).map(|_| nodes.swap_remove(self.entropy.below(nodes.len() as u64) as usize)).collect()
        })
    }

    fn move_range_at_random(&mut self, host: usize, nodes: Vec<NodeId>) {
        let Some((node, _)) = self.topic_on(host) else { return };
        let ranges = node.store().catalog.cluster().ranges.clone();
        let position = self.entropy.below(ranges.len().max(1) as u64) as usize;
        let Some(range) = ranges.get(position) else { return };
        let Some(target) = self.choose(nodes, range.wanted().len()) else { return };
        node.move_range(position, target.clone());
        self.trace.note(self.now_us, "move range", &[position as u64], || {
            format!("the operator moves {range:?} to {target:?}")
        });
    }

    fn move_at_random(&mut self, host: usize, nodes: Vec<NodeId>) {
        let Some((node, topic)) = self.topic_on(host) else { return };
        let partition = self.entropy.below(PARTITIONS as u64) as usize;
        let count = topic.partitions[partition].wanted().len();
        let Some(target) = self.choose(nodes, count) else { return };
        if self.plan.workload.has_brokers() {
            // Kafka's operators reassign partitions, and cancel that.
            let cancels = topic.partitions[partition].is_moving() && self.entropy.below(2) == 0;
            let targets = vec![(partition, (!cancels).then(|| target.clone()))];
            change_topics(node.store(), TopicChange::Reassign { id: topic.id, targets });
        } else {
            node.move_partition(&topic, partition, target.clone());
        }
        let has_returned = topic.partitions[partition].moves.added.iter().any(|(node, _)| node.0 <= 3);
        self.probes.sometimes(
            CoveragePoint::PartitionMoved,
            has_returned && !topic.partitions[partition].is_moving(),
        );
        self.trace.note(self.now_us, "move", &[partition as u64], || {
            format!(
                "the operator moves partition {partition} to {target:?}; it is {:?}",
                topic.partitions[partition]
            )
        });
    }
}

/// Requests the topic. The next step finds out whether it was created.
fn create_topic(store: &Store, replication_factor: Option<usize>) {
    if let Ok(partitions) = store.logs.place(&[], PARTITIONS, replication_factor) {
        let (name, settings) = (super::TOPIC_NAME.to_owned(), [].into());
        change_topics(
            store,
            TopicChange::Create { name, id: TOPIC, settings, replication_factor, partitions },
        );
    }
}

fn change_topics(store: &Store, change: TopicChange) {
    if let Ok(permit) = store.authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster) {
        store.logs.change_topics(permit, change, on_completion(drop));
    }
}
