//! Connects the operations with the store: finds brokers and topics, and changes topics.

use std::{sync::Arc, time::Duration};

use api::{
    Action, NewPartitions, NodeDescriptor, PartitionLeader, Principal, ReplicaSet, Resource, Store, Topic,
    TopicChange, completion,
};
use base64ct::{Base64UrlUnpadded, Encoding};
use core_types::{ErrorKind, GroupId, NodeId};
use protocol_common::{Authenticator, Shutdown};
use runtime::{Clock, Entropy, compute::ComputeQueue};

use crate::{
    codec_threads::CodecThreads,
    dynamic_configs::{DynamicConfig, GROUP},
    errors::{ErrorCode, KafkaError},
    groups::GroupCoordinator,
    listed_nodes::ListedNodes,
    offsets_topic,
    producer_memory::ProducerMemory,
    quotas::Quotas,
    settings::Settings,
    shares::SharePartitions,
    topic_metrics::Traffic,
};

const MAX_NAME_BYTES: usize = 249;
/// Maximum time for which the creator of partitions waits for their leaders, and the interval between its checks.
const LEADER_LIMIT: Duration = Duration::from_secs(2);
const LEADER_CHECK: Duration = Duration::from_millis(2);

/// The state of the server, shared by all connections.
pub(crate) struct Service {
    pub(crate) store: Store,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) coordinator: Arc<GroupCoordinator>,
    pub(crate) quotas: Quotas,
    pub(crate) settings: Settings,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    pub(crate) shutdown: Shutdown,
    /// Name of the listener. Its clients learn the addresses of the listeners with the same name.
    pub(crate) listener: &'static str,
    pub(crate) traffic: Arc<Traffic>,
    pub(crate) shares: Arc<SharePartitions>,
    pub(crate) listed_nodes: ListedNodes,
    pub(crate) producers: Arc<ProducerMemory>,
    pub(crate) codec_threads: CodecThreads,
    /// Runs large requests, and encodes large responses. Its jobs may wait for the other queues, but not for this one.
    pub(crate) long_requests: ComputeQueue,
    /// Matches the patterns of subscriptions.
    pub(crate) pattern_threads: ComputeQueue,
}

/// A node that serves the protocol, or has just failed.
pub(crate) struct Broker {
    pub(crate) node: NodeId,
    pub(crate) host: String,
    pub(crate) port: i32,
    pub(crate) rack: String,
    /// `false` if the node is known to be down.
    pub(crate) is_live: bool,
}

impl Broker {
    fn of(node: &NodeDescriptor, listener: &str, is_live: bool) -> Option<Broker> {
        let address = node.client_address(listener)?;
        let (host, port) = address.rsplit_once(':')?;
        let (host, rack) = (host.trim_matches(['[', ']']).to_owned(), node.locality.zone.clone());
        Some(Broker { node: node.id, host, port: port.parse().ok()?, rack, is_live })
    }
}

/// Returns the id under which clients know a node.
pub(crate) fn broker_id(node: NodeId) -> i32 {
    node.0 as i32
}

impl Service {
    pub(crate) fn local(&self) -> NodeId {
        self.store.catalog.cluster().local
    }

    pub(crate) fn cluster_id(&self) -> String {
        Base64UrlUnpadded::encode_string(&self.store.catalog.cluster().id.to_be_bytes())
    }

    /// Returns `true` if the cluster was restored or forked. Only then can clients know records that no longer exist.
    pub(crate) fn is_restored(&self) -> bool {
        self.store.catalog.cluster().restoration.is_some()
    }

    pub(crate) fn is_cut_off(&self) -> bool {
        self.store.is_cut_off_from(api::CATALOG_GROUP)
    }

    /// Returns the node to which clients should send changes of topics. Every node can make them, unless it is cut off.
    pub(crate) fn controller(&self, brokers: &[Broker]) -> NodeId {
        let cluster = self.store.catalog.cluster();
        if !self.is_cut_off() {
            return cluster.local;
        }
        // The choice is random, because some of these nodes may really be down.
        let unheard = brokers.iter().map(|broker| broker.node).filter(|node| !cluster.is_live(*node));
        unheard.min_by_key(|_| self.entropy.u64()).unwrap_or(cluster.local)
    }

    pub(crate) fn brokers(&self) -> Vec<Broker> {
        let cluster = self.store.catalog.cluster();
        let is_cut_off = self.is_cut_off();
        let brokers = cluster
            .members()
            .filter_map(|node| Broker::of(node, self.listener, is_cut_off || cluster.is_live(node.id)));
        let now = self.clock.time_since_boot();
        brokers.filter(|broker| self.listed_nodes.contains(broker.node, broker.is_live, now)).collect()
    }

    /// Returns a topic. If this node does not know it, first waits for the changes that other nodes have acknowledged.
    pub(crate) async fn current_topic(&self, name: &str) -> Result<Arc<Topic>, KafkaError> {
        if self.topic_named(name).is_none() {
            self.store.catalog_barrier().await.map_err(KafkaError::of_topic_change)?;
        }
        let unknown =
            || KafkaError::new(ErrorCode::UnknownTopicOrPartition, format!("there is no topic {name}"));
        self.topic_named(name).ok_or_else(unknown)
    }

    /// Returns a topic as this node knows it. It may be the [topic of offsets](offsets_topic).
    pub(crate) fn topic_named(&self, name: &str) -> Option<Arc<Topic>> {
        match name {
            offsets_topic::NAME => {
                Some(offsets_topic::describe(&self.store.catalog.cluster(), self.coordinator.leader()))
            }
            _ => self.store.logs.topics().named(name).cloned(),
        }
    }

    /// Works like [`Service::topic_named`].
    pub(crate) fn topic_with_id(&self, id: u128) -> Option<Arc<Topic>> {
        match id {
            offsets_topic::ID => {
                Some(offsets_topic::describe(&self.store.catalog.cluster(), self.coordinator.leader()))
            }
            _ => self.store.logs.topics().with_id(id).cloned(),
        }
    }

    /// Returns the last known leader of a partition of any topic.
    pub(crate) fn leader(&self, partition: GroupId) -> Option<PartitionLeader> {
        match partition {
            crate::RAFT_GROUP => {
                Some(offsets_topic::leader(&self.store.catalog.cluster(), self.coordinator.leader()?))
            }
            _ => self.store.logs.leader(partition),
        }
    }

    /// Returns the value that a config has for a group.
    pub(crate) fn group_config(&self, group_id: &str, config: &DynamicConfig) -> i64 {
        let given = self.coordinator.configs(GROUP, group_id).remove(config.name);
        given.unwrap_or_else(|| (config.default)(&self.settings))
    }

    /// Returns the nodes that a client has chosen for a partition.
    pub(crate) fn assigned_nodes(&self, brokers: &[i32]) -> Result<Vec<NodeId>, KafkaError> {
        let invalid = |why| KafkaError::new(ErrorCode::InvalidReplicaAssignment, why);
        if !(1..=ReplicaSet::MAX_REPLICAS).contains(&brokers.len()) {
            return Err(invalid(format!("a partition needs 1 to {} brokers", ReplicaSet::MAX_REPLICAS)));
        }
        self.check_not_two(brokers.len()).map_err(invalid)?;
        let cluster = self.store.catalog.cluster();
        let node_of = |(place, id): (usize, &i32)| {
            if brokers[..place].contains(id) {
                return Err(invalid(format!("the broker {id} is named twice")));
            }
            let found =
                cluster.nodes.iter().find(|node| broker_id(node.id) == *id && node.takes_partitions());
            found.map(|node| node.id).ok_or_else(|| invalid(format!("there is no active broker {id}")))
        };
        brokers.iter().enumerate().map(node_of).collect()
    }

    /// Refuses two replicas if there are brokers for three. In Kafka, a partition with two replicas survives the loss
    /// of either. In Holdfast, it would stop with the loss of its only voter.
    pub(crate) fn check_not_two(&self, replicas: usize) -> Result<(), String> {
        let brokers =
            self.store.catalog.cluster().nodes.iter().filter(|node| node.takes_partitions()).count();
        if replicas != 2 || brokers <= 2 {
            return Ok(());
        }
        Err("two replicas have no majority after the loss of one: use the replication factor 3, or -1 for the default".to_owned())
    }

    /// Chooses the nodes of new partitions. `existing` are the other partitions of their topic.
    pub(crate) fn place(
        &self,
        existing: &[ReplicaSet],
        count: usize,
        replication_factor: Option<usize>,
    ) -> Result<NewPartitions, KafkaError> {
        let placed = self.store.logs.place(existing, count, replication_factor);
        placed.map_err(|error| match error.kind {
            core_types::ErrorKind::Busy => KafkaError::of_topic_change(error),
            _ => KafkaError::new(ErrorCode::InvalidReplicationFactor, error.message),
        })
    }

    /// Waits briefly until all partitions of a topic have leaders, so that its creator need not ask for them repeatedly.
    pub(crate) async fn wait_for_leaders(&self, id: u128) {
        let logs = &self.store.logs;
        let Some(topic) = logs.topics().with_id(id).cloned() else { return };
        let elected = async {
            for partition in &topic.partitions {
                while logs.leader(partition.group).is_none() {
                    runtime::time::sleep(LEADER_CHECK).await;
                }
            }
        };
        // The topic exists, even if some of its nodes are down.
        let _ = runtime::time::timeout(LEADER_LIMIT, elected).await;
    }

    /// Makes a change for which the caller has checked the client's permission.
    pub(crate) async fn change_topics(&self, change: TopicChange) -> Result<(), KafkaError> {
        let permit = self.store.authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster);
        let (completion, changed) = completion();
        self.store.logs.change_topics(permit.map_err(KafkaError::of_topic_change)?, change, completion);
        changed.await.map_err(|error| match error.kind {
            // Clients then ask for the controller, and repeat the request there.
            ErrorKind::Busy | ErrorKind::Moved if self.is_cut_off() => {
                KafkaError::new(ErrorCode::NotController, error.message)
            }
            _ => KafkaError::of_topic_change(error),
        })
    }
}

/// Fails unless a topic may have this name.
pub(crate) fn check_topic_name(name: &str) -> Result<(), KafkaError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if matches!(name, "" | "." | "..") || name.len() > MAX_NAME_BYTES || !name.bytes().all(is_allowed) {
        let why =
            format!("the name of a topic has 1 to {MAX_NAME_BYTES} ASCII letters, digits, '.', '_' and '-'");
        return Err(KafkaError::new(ErrorCode::InvalidTopic, why));
    }
    Ok(())
}
