//! Publishes the schema and the cluster to the threads of a node, as immutable values. A reader clones a reference to
//! such a value, and holds no lock afterwards.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI32, Ordering},
    },
};

use api::{Cluster, DiskLevel, LiveNode, LoginSwitch, Schema, SchemaEvent, Topics};
use core_types::{Error, NodeId};
use runtime::sync::RwLock;
use tokio::sync::broadcast;

use crate::CurrentCatalog;

/// Number of events that are kept for a slow subscriber. A subscriber that lags behind by more events misses the oldest
/// ones.
const EVENTS_KEPT: usize = 256;

/// Schema, cluster and topics as last applied on this node.
pub struct PublishedCatalog {
    /// This node.
    pub local: NodeId,
    pub login_switch: Arc<LoginSwitch>,
    schema: RwLock<Arc<Schema>>,
    cluster: RwLock<Arc<Cluster>>,
    topics: RwLock<Arc<Topics>>,
    /// `true` once this node has passed a barrier of the catalog since its start.
    is_confirmed: AtomicBool,
    first_leader_epoch: AtomicI32,
    events: broadcast::Sender<SchemaEvent>,
    cluster_changes: broadcast::Sender<Arc<Cluster>>,
}

impl PublishedCatalog {
    /// Creates an empty catalog. `requires_login` is the setting of this node.
    pub fn new(local: NodeId, cluster_name: &str, requires_login: Option<bool>) -> PublishedCatalog {
        let cluster = Cluster { name: cluster_name.to_owned(), local, ..Cluster::default() };
        PublishedCatalog {
            local,
            login_switch: Arc::new(LoginSwitch::new(requires_login)),
            schema: RwLock::new(Arc::new(Schema::default())),
            cluster: RwLock::new(Arc::new(cluster)),
            topics: RwLock::default(),
            is_confirmed: AtomicBool::new(false),
            first_leader_epoch: AtomicI32::new(0),
            events: broadcast::channel(EVENTS_KEPT).0,
            cluster_changes: broadcast::channel(EVENTS_KEPT).0,
        }
    }

    /// Returns the catalog on which this node may act.
    ///
    /// # Errors
    /// `Busy` until a majority has confirmed that this node has all commands from before its start.
    pub fn current(&self) -> Result<CurrentCatalog, Error> {
        self.require_current()?;
        Ok(CurrentCatalog { cluster: self.cluster(), schema: self.schema(), topics: self.topics() })
    }

    /// Fails as [`PublishedCatalog::current`] does, and is cheap enough for each write.
    ///
    /// # Errors
    /// `Busy`.
    pub fn require_current(&self) -> Result<(), Error> {
        match self.is_confirmed.load(Ordering::Acquire) {
            true => Ok(()),
            false => Err(Error::busy("this node has not received the current schema since its start")),
        }
    }

    /// Notes that this node has just passed a barrier of the catalog. Only a [`CommandProposer`](crate::CommandProposer) calls this.
    pub fn after_barrier(&self) -> CurrentCatalog {
        self.is_confirmed.store(true, Ordering::Release);
        self.current().expect("the catalog stays confirmed")
    }

    /// Returns the last known keyspaces, tables and roles. After a restart, these may be older than before it.
    pub fn schema(&self) -> Arc<Schema> {
        self.schema.read().clone()
    }

    /// Returns the last known nodes, groups and settings.
    pub fn cluster(&self) -> Arc<Cluster> {
        self.cluster.read().clone()
    }

    pub fn topics(&self) -> Arc<Topics> {
        self.topics.read().clone()
    }

    pub(crate) fn publish_topics(&self, topics: Arc<Topics>) {
        *self.topics.write() = topics;
    }

    /// Returns the leader epoch that belongs to the first Raft term of a partition. Each restoration raises it from 0.
    pub fn first_leader_epoch(&self) -> i32 {
        self.first_leader_epoch.load(Ordering::Acquire)
    }

    pub(crate) fn publish_first_leader_epoch(&self, epoch: i32) {
        self.first_leader_epoch.store(epoch, Ordering::Release);
    }

    /// Subscribes to the changes of the schema.
    pub fn events(&self) -> broadcast::Receiver<SchemaEvent> {
        self.events.subscribe()
    }

    pub fn cluster_changes(&self) -> broadcast::Receiver<Arc<Cluster>> {
        self.cluster_changes.subscribe()
    }

    pub(crate) fn publish_schema(&self, schema: Arc<Schema>) {
        *self.schema.write() = schema.clone();
        self.login_switch.follow_rules(&schema.access);
    }

    /// Publishes what the catalog says about the cluster. What this node has found out for itself stays the same.
    pub(crate) fn publish_cluster(&self, cluster: Cluster) {
        // A joining node serves clients as soon as it finds itself in the cluster, so the switch must be set before.
        self.login_switch.follow_nodes(&cluster);
        self.change_cluster(|before| Cluster {
            live_nodes: before.live_nodes.clone(),
            failed_nodes: before.failed_nodes.clone(),
            disk_levels: before.disk_levels.clone(),
            slow_disks: before.slow_disks.clone(),
            ..cluster
        });
    }

    /// Publishes which other nodes are alive.
    pub fn publish_live_nodes(&self, live_nodes: BTreeMap<NodeId, LiveNode>) {
        if self.cluster().live_nodes != live_nodes {
            self.change_cluster(|before| Cluster { live_nodes, ..before.clone() });
        }
    }

    /// Publishes the [failed nodes](Cluster::failed_nodes).
    pub fn publish_failed_nodes(&self, failed_nodes: Vec<NodeId>) {
        if self.cluster().failed_nodes != failed_nodes {
            self.change_cluster(|before| Cluster { failed_nodes, ..before.clone() });
        }
    }

    /// Publishes how full the disk of a node is.
    pub fn publish_disk_level(&self, node: NodeId, level: DiskLevel) {
        if self.cluster().disk_level(node) != level {
            self.change_cluster(|before| {
                let mut cluster = before.clone();
                cluster.disk_levels.insert(node, level);
                cluster.disk_levels.retain(|_, level| *level != DiskLevel::Roomy);
                cluster
            });
        }
    }

    /// Publishes which nodes have slow disks.
    pub fn publish_slow_disks(&self, slow_disks: Vec<NodeId>) {
        if self.cluster().slow_disks != slow_disks {
            self.change_cluster(|before| Cluster { slow_disks, ..before.clone() });
        }
    }

    /// Replaces the cluster, and notifies the subscribers if it has changed. Only the event loop calls this method, so
    /// the subscribers see the changes in their order.
    fn change_cluster(&self, change: impl FnOnce(&Cluster) -> Cluster) {
        let before = self.cluster();
        let cluster = change(&before);
        if cluster == *before {
            return;
        }
        let cluster = Arc::new(cluster);
        *self.cluster.write() = cluster.clone();
        // Sending fails if there are no subscribers, which is not an error.
        let _ = self.cluster_changes.send(cluster);
    }

    pub(crate) fn announce(&self, event: SchemaEvent) {
        // Sending fails if there are no subscribers, which is not an error.
        let _ = self.events.send(event);
    }
}
