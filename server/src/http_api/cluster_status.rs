//! Collects what a node knows about its cluster, for `/nodes`, `/groups`, `/tables`, `/topics` and `/settings` of
//! the HTTP API.

mod owner_changes;
mod topics;

use std::sync::Arc;

use api::{Action, Principal, Resource, Store};
use core_types::{Error, NodeId, TableId, Token};
use node::{AdminCommand, Node, NodeStatus, TableCheck, TableRepairStatus};
use postgresql::SqlChecker;
use runtime::{Clock, sync::Mutex};
use serde_json::{Value, json};

use self::topics::TopicStatus;

/// The state of the cluster, as this node last saw it.
pub(crate) struct ClusterStatus {
    node: Arc<Node>,
    clock: Clock,
    /// State of the Raft groups and the other nodes at the last update.
    node_status: Mutex<NodeStatus>,
}

impl ClusterStatus {
    pub(crate) fn new(node: Arc<Node>, clock: Clock) -> ClusterStatus {
        ClusterStatus { node, clock, node_status: Mutex::default() }
    }

    pub(crate) fn store(&self) -> &Store {
        self.node.store()
    }

    /// Replaces the stored state of the Raft groups and the other nodes by a newer one.
    pub(crate) fn update(&self, node_status: NodeStatus) {
        *self.node_status.lock() = node_status;
    }

    /// Returns the nodes of the cluster as JSON. The field `alive` is the opinion of this node's failure detector.
    pub(crate) fn nodes(&self) -> String {
        let cluster = self.store().catalog.cluster();
        let node_status = self.node_status.lock();
        let alive = |id| id == cluster.local || node_status.is_alive(id);
        let node = |node: &api::NodeDescriptor| {
            let peer = node_status.peers.iter().find(|peer| peer.node == node.id);
            let addresses =
                node.listeners().map(|name| (name.to_owned(), Value::from(node.client_address(name))));
            json!({
                "id": node.id.0,
                "state": node.state.name(),
                "alive": alive(node.id),
                "clock_ahead_ms": peer.map(|peer| peer.clock_ahead_us / 1_000),
                "wall_clock_ahead_ms": peer.map(|peer| peer.wall_clock_ahead_us / 1_000),
                "region": node.locality.region,
                "zone": node.locality.zone,
                "machine": node.locality.machine,
                "host": format!("{:032x}", node.host_uuid),
                "versions": [node.version_range.min, node.version_range.max],
                "addresses": Value::Object(addresses.collect()),
            })
        };
        let nodes: Vec<Value> = cluster.nodes.iter().map(node).collect();
        let response = json!({
            "cluster": format!("{:032x}", cluster.id),
            "name": cluster.name,
            "version": cluster.version,
            "seen_by": cluster.local.0,
            "disk_full": self.node.is_disk_full(),
            "nodes": nodes,
        });
        response.to_string() + "\n"
    }

    /// Returns the Raft groups as JSON, each with its planned members and with the actual members that this node knows.
    pub(crate) fn groups(&self) -> String {
        let cluster = self.store().catalog.cluster();
        let node_status = self.node_status.lock();
        let group = |group: &api::GroupDescriptor| {
            let here = node_status.groups.iter().find(|status| status.group == group.id);
            json!({
                "id": group.id.0,
                "name": group.name,
                "wanted": { "voters": ids(&group.placement.voters), "learners": ids(&group.placement.learners) },
                "voters": here.map(|here| ids(&here.members.voters)),
                "learners": here.map(|here| ids(&here.members.learners)),
                // The old voters while the members are being changed, otherwise empty. Until the change is complete,
                // each decision also needs a majority of the old voters.
                "leaving": here.map(|here| ids(&here.outgoing_voters)),
                "leader": here.and_then(|here| here.leader).map(|leader| leader.0),
                "term": here.map(|here| here.term),
                "applied": here.map(|here| here.applied_index),
                "damaged": here.map(|here| here.is_corrupt),
                "halted_before": here.and_then(|here| here.halted_before),
            })
        };
        let groups: Vec<Value> = cluster.groups.iter().map(group).collect();
        json!({ "seen_by": cluster.local.0, "groups": groups }).to_string() + "\n"
    }

    /// Returns the tables as JSON. For tables that other nodes store too, it says when the replicas were last compared,
    /// and which nodes have prevented a later complete comparison. It also says how many deletions this node keeps. The
    /// field `keyspaces` says which nodes store the rows, and how far a change of these nodes is.
    pub(crate) fn tables(&self) -> String {
        let table = |table: &TableRepairStatus| {
            json!({
                "id": table.table.0,
                "keyspace": table.keyspace,
                "name": table.name,
                "shared": table.is_shared,
                "compared_seconds_ago": table.compared_seconds_ago,
                "absent": ids(&table.absent),
                "deletions": table.deletions,
            })
        };
        let tables: Vec<Value> = self.node.repair_status().iter().map(table).collect();
        let (schema, cluster) = (self.store().catalog.schema(), self.store().catalog.cluster());
        let now_micros = self.clock.wall_micros();
        let keyspaces = schema.keyspaces.values().filter(|keyspace| !keyspace.tables.is_empty());
        let keyspaces: Vec<Value> =
            keyspaces.map(|keyspace| owner_changes::describe(keyspace, &cluster, now_micros)).collect();
        json!({ "seen_by": cluster.local.0, "tables": tables, "keyspaces": keyspaces }).to_string() + "\n"
    }

    /// Returns the topics as JSON, each with the numbers of its partitions that lack a leader or a replica, or move.
    /// The nodes of the volumes of objects and of the ranges of SQL and of objects follow.
    pub(crate) fn topics(&self) -> String {
        let (logs, cluster) = (&*self.store().logs, self.store().catalog.cluster());
        let topics: Vec<_> =
            logs.topics().iter().map(|topic| TopicStatus::of(topic, logs, &cluster)).collect();
        let set = |it: &api::ReplicaSet| json!({ "nodes": Vec::from_iter(it.nodes().map(|node| node.0)), "moving": it.is_moving() });
        let volumes = Vec::from_iter(cluster.volumes.iter().map(set));
        let [ranges, object_ranges] = api::RangeStore::ALL
            .map(|store| Vec::from_iter(cluster.ranges.iter().filter(|it| store.has(it)).map(set)));
        json!({ "seen_by": cluster.local.0, "topics": topics, "volumes": volumes, "ranges": ranges, "object_ranges": object_ranges })
            .to_string()
            + "\n"
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        self.node.is_disk_full()
    }

    /// Returns whether the disk of this node is slow, and that of another live node is not.
    pub(crate) fn is_slower_than_others(&self) -> bool {
        let cluster = self.store().catalog.cluster();
        self.node.is_disk_slow() && cluster.live_nodes.keys().any(|node| !cluster.has_slow_disk(*node))
    }

    /// Compares the replicas of a table from the token `first` on, for a few seconds. Returns the result as JSON. The
    /// field `next` is the token with which the next request continues, or null at the end of the table.
    pub(crate) async fn check_table(
        &self,
        principal: &Principal,
        table: TableId,
        first: Token,
    ) -> Result<String, Error> {
        let permit = self.store().authorizer.authorize(principal, Action::Read, Resource::Table(table))?;
        let TableCheck { next, ranges, bytes, absent, differences } =
            self.node.check_table(permit, table, first).await?;
        let lacking = differences.iter().map(|(node, keys)| {
            let keys: Vec<String> = keys.iter().map(|key| format!("{key:x}")).collect();
            json!({ "node": node.0, "keys": keys })
        });
        let response = json!({
            "next": next,
            "ranges": ranges,
            "bytes": bytes,
            "absent": ids(&absent),
            "lacking": lacking.collect::<Vec<Value>>(),
        });
        Ok(response.to_string() + "\n")
    }

    /// Checks the rows, indexes and foreign keys of SQL on this node. Returns the result as JSON.
    pub(crate) async fn check_sql(
        &self,
        principal: &Principal,
        checker: Option<&SqlChecker>,
    ) -> Result<String, Error> {
        let checker = checker.ok_or(Error::unsupported("this program was built without SQL"))?;
        let tables = checker.check(self.store(), principal).await?.into_iter().map(|checked| {
            json!({
                "table": checked.name,
                "rows": checked.rows,
                "index_entries": checked.entries,
                "references": checked.references,
                "faults": checked.faults,
                "first_faults": checked.examples,
            })
        });
        Ok(json!({ "tables": tables.collect::<Vec<Value>>() }).to_string() + "\n")
    }

    /// Begins or watches a check of the files of all nodes. Returns the progress as JSON.
    pub(crate) async fn check_files(&self, principal: &Principal, id: u64) -> Result<String, Error> {
        let permit = self.store().authorizer.authorize(principal, Action::Alter, Resource::Cluster)?;
        Ok(json!(self.node.check_files(permit, id).await?).to_string() + "\n")
    }

    /// Returns the cluster-wide settings as JSON.
    pub(crate) fn settings(&self) -> String {
        let cluster = self.store().catalog.cluster();
        let setting = |known: &node::ClusterSetting| {
            json!({
                "name": known.name,
                "value": known.value_in(&cluster.settings),
                "default": known.default,
                "range": [known.range.0, known.range.1],
                "about": known.description,
            })
        };
        let home = json!({
            "name": node::HOME_REGION,
            "value": node::home_region(&cluster.settings).unwrap_or_default(),
            "default": "",
            "range": null,
            "about": "region that gets the leaders, so that its clients write fastest",
        });
        let settings: Vec<Value> = node::CLUSTER_SETTINGS.iter().map(setting).chain([home]).collect();
        json!({ "seen_by": cluster.local.0, "settings": settings }).to_string() + "\n"
    }

    /// Runs an admin command for `principal`.
    pub(crate) async fn execute(
        &self,
        principal: &Principal,
        admin_command: AdminCommand,
    ) -> Result<(), Error> {
        let permit = self.store().authorizer.authorize(principal, Action::Alter, Resource::Cluster)?;
        self.node.execute(permit, admin_command).await
    }

    /// Returns a backup of the catalog.
    pub(crate) fn backup(&self) -> Vec<u8> {
        self.node.backup_catalog()
    }
}

fn ids<'a>(nodes: impl IntoIterator<Item = &'a NodeId>) -> Vec<u64> {
    nodes.into_iter().map(|node| node.0).collect()
}
