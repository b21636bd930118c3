//! Lets clients use the partitions of a topic, and checks what the store promises about them.
//!
//! ```text
//! operator      creates the topic, adds and removes nodes, and moves partitions at random
//! clients       idempotent producers that repeat their batches, readers, and requests that remove or compact records
//! checker       checks that no acknowledged batch is lost, doubled or reordered, and that offsets never change
//! settlement    checks that all moves end, and that all replicas become equal
//! ```
//! **Lost disks.** Only one host may lose its disk, so a partition with three replicas always keeps two.

mod checker;
mod clients;
mod operator;
mod settlement;

use std::sync::Arc;

use api::Topic;
use node::ManualNode;

use crate::{
    plan::{Scenario, Workload},
    run::Simulation,
    simulated_node::SimulatedNode,
};
use checker::PartitionChecker;
use clients::{Answers, Producer};
use operator::TopicOperator;

/// Id of the only topic.
pub(crate) const TOPIC: u128 = 7;
pub(crate) const TOPIC_NAME: &str = "simulation";
pub(crate) const PARTITIONS: usize = 3;
/// Number of the partition that is compacted.
const COMPACTED: usize = 1;

/// The clients of the topic, and the checkers of its partitions.
pub(crate) struct TopicClients {
    producers: Vec<Producer>,
    checkers: [PartitionChecker; PARTITIONS],
    answers: Answers,
    requests: usize,
    operator: TopicOperator,
}

impl TopicClients {
    pub(crate) fn new(plan: &Scenario) -> TopicClients {
        let clients = if plan.workload == Workload::Topic { plan.clients as usize } else { 0 };
        TopicClients {
            producers: (0..clients).map(|_| Producer::default()).collect(),
            checkers: std::array::from_fn(|index| PartitionChecker::new(index == COMPACTED)),
            answers: Answers::default(),
            requests: 0,
            operator: TopicOperator::default(),
        }
    }

    pub(crate) fn clients(&self) -> usize {
        self.producers.len()
    }

    /// Returns the number of requests so far.
    pub(crate) fn requests(&self) -> usize {
        self.requests
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Returns the node of a host, and the topic as this node knows it.
    pub(crate) fn topic_on(&self, host: usize) -> Option<(&ManualNode, Arc<Topic>)> {
        let node = self.hosts[host].node.as_ref()?.as_manual()?;
        Some((node, node.store().logs.topics().with_id(TOPIC)?.clone()))
    }

    /// Returns whether the node of `host` may lose its data without harm to the topic.
    pub(crate) fn topic_survives_without(&self, host: usize) -> bool {
        !self.plan.workload.has_topics()
            || (0..self.hosts.len()).find(|host| !self.core.contains(host)) == Some(host)
    }
}
