//! Connects the operations with the store: finds brokers and topics, and changes topics.

use std::{collections::BTreeMap, sync::Arc};

use api::{Action, NodeDescriptor, NodeState, Principal, Resource, Store, Topic, TopicChange, completion};
use base64ct::{Base64UrlUnpadded, Encoding};
use core_types::NodeId;
use protocol_common::{Authenticator, Shutdown};
use runtime::{Clock, Entropy};

use crate::{
    NAME,
    errors::{ErrorCode, KafkaError},
    groups::GroupCoordinator,
    settings::Settings,
};

const MAX_NAME_BYTES: usize = 249;

/// The state of the server, shared by all connections.
pub(crate) struct Service {
    pub(crate) store: Store,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) coordinator: Arc<GroupCoordinator>,
    pub(crate) settings: Settings,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    pub(crate) shutdown: Shutdown,
}

/// A live node that serves the protocol.
pub(crate) struct Broker {
    pub(crate) node: NodeId,
    pub(crate) host: String,
    pub(crate) port: i32,
    pub(crate) rack: String,
    /// `false` if the node is leaving, and so gets no new partitions.
    is_active: bool,
}

impl Broker {
    fn of(node: &NodeDescriptor) -> Option<Broker> {
        let address = node.client_address(NAME)?;
        let (host, port) = address.rsplit_once(':')?;
        let (host, rack) = (host.trim_matches(['[', ']']).to_owned(), node.locality.zone.clone());
        Some(Broker {
            node: node.id,
            host,
            port: port.parse().ok()?,
            rack,
            is_active: node.state == NodeState::Active,
        })
    }
}

/// Returns the id under which clients know a node.
pub(crate) fn broker_id(node: NodeId) -> i32 {
    node.0 as i32
}

impl Service {
    /// Returns the wall-clock time, in milliseconds since 1970.
    pub(crate) fn wall_ms(&self) -> u64 {
        self.clock.wall_micros() / 1000
    }

    pub(crate) fn local(&self) -> NodeId {
        self.store.catalog.cluster().local
    }

    pub(crate) fn cluster_id(&self) -> String {
        Base64UrlUnpadded::encode_string(&self.store.catalog.cluster().id.to_be_bytes())
    }

    pub(crate) fn brokers(&self) -> Vec<Broker> {
        let cluster = self.store.catalog.cluster();
        let live = cluster
            .members()
            .filter(|node| node.id == cluster.local || cluster.live_nodes.contains_key(&node.id));
        live.filter_map(Broker::of).collect()
    }

    /// Returns a topic. If this node does not know it, first waits for the changes that other nodes have acknowledged.
    pub(crate) async fn current_topic(&self, name: &str) -> Result<Arc<Topic>, KafkaError> {
        if self.store.logs.topics().named(name).is_none() {
            self.store.catalog_barrier().await.map_err(KafkaError::of_topic_change)?;
        }
        let unknown =
            || KafkaError::new(ErrorCode::UnknownTopicOrPartition, format!("there is no topic {name}"));
        self.store.logs.topics().named(name).cloned().ok_or_else(unknown)
    }

    /// Chooses the nodes of new partitions: the brokers take turns, and a random one begins.
    pub(crate) fn place(&self, partitions: usize) -> Result<Vec<NodeId>, KafkaError> {
        let nodes: Vec<_> =
            self.brokers().iter().filter(|broker| broker.is_active).map(|broker| broker.node).collect();
        if nodes.is_empty() {
            return Err(KafkaError::new(
                ErrorCode::InvalidReplicationFactor,
                "no broker can take partitions now",
            ));
        }
        let first = self.entropy.below(nodes.len() as u64) as usize;
        Ok(nodes.into_iter().cycle().skip(first).take(partitions).collect())
    }

    /// Creates a topic whose name and settings were checked. Returns its id.
    pub(crate) async fn create_topic(
        &self,
        name: &str,
        settings: BTreeMap<String, String>,
        nodes: Vec<NodeId>,
    ) -> Result<u128, KafkaError> {
        let id = self.entropy.uuid();
        self.change_topics(TopicChange::Create { name: name.to_owned(), id, settings, nodes }).await?;
        Ok(id)
    }

    /// Makes a change for which the caller has checked the client's permission.
    pub(crate) async fn change_topics(&self, change: TopicChange) -> Result<(), KafkaError> {
        let permit = self.store.authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster);
        let (completion, changed) = completion();
        self.store.logs.change_topics(permit.map_err(KafkaError::of_topic_change)?, change, completion);
        changed.await.map_err(KafkaError::of_topic_change)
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
