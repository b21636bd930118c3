//! The catalog: schemas, nodes, Raft groups and settings of the cluster, as each node knows them. The catalog is itself
//! a replicated state machine.
//!
//! The type of a column is text in the language of the protocol that created the table. The store needs to know which
//! columns form the key, and which user-defined types may occur in this text. It does not interpret the text otherwise.
//!
//! The catalog stores the types that derive `Serialize`. The names of their fields and variants are part of the disk
//! format, and a new field needs `#[serde(default)]`.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use core_types::{ColumnId, Error, ErrorKind, GroupId, KeyspaceId, NodeId, TableId, Token};
use serde::{Deserialize, Serialize};
use tokio::sync::{broadcast, watch};

use crate::{AccessChange, AccessRules, Completion, Consistency, Feature, Permit, Ring, VersionRange};

/// Raft group of the catalog. After a barrier of this group ([`crate::StateMachines::barrier`]), the catalog on this
/// node contains every change that was acknowledged before.
pub const CATALOG_GROUP: GroupId = GroupId(0);

/// The role of a column in its table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ColumnKind {
    /// Component of the partition key.
    PartitionKey,
    /// Component of the clustering key.
    Clustering {
        /// `true` if larger values come first.
        descending: bool,
    },
    /// Column with one value per partition.
    Static,
    /// Column with one value per row.
    Regular,
}

/// A column of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// Id of the column, unique within the table.
    pub id: ColumnId,
    /// Name of the column; case-sensitive.
    pub name: String,
    /// Role of the column in the table.
    pub kind: ColumnKind,
    /// Type of the column in the protocol's language (CQL: `int`, `frozen<list<text>>`).
    pub type_name: String,
}

/// A table to be created. Its columns must be in this order: partition key, clustering key, then all others by name.
/// The catalog assigns column ids in this order, starting from 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTable {
    /// Name of the keyspace that will contain the table.
    pub keyspace: String,
    /// Name of the table.
    pub name: String,
    /// Columns of the table; their ids are ignored.
    pub columns: Vec<Column>,
    /// Table options by name. The store uses only `gc_grace_seconds`; the others matter only to the protocol.
    pub options: BTreeMap<String, String>,
    /// Random id that clients see (a UUID).
    pub uuid: u128,
}

/// A table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// Id of the table's data, which reads and writes refer to. Truncating the table changes this id.
    pub id: TableId,
    /// Id that clients see. It never changes.
    pub uuid: u128,
    /// Name of the keyspace that contains the table.
    pub keyspace: String,
    /// Name of the table.
    pub name: String,
    /// Columns of the table, in the order of [`NewTable::columns`].
    pub columns: Vec<Column>,
    /// Table options by name: see [`NewTable::options`].
    pub options: BTreeMap<String, String>,
    /// Columns that were removed from the table. Their ids are never reused, and reads ignore their cells.
    pub dropped_columns: Vec<DroppedColumn>,
    /// Secondary indexes of the table, by ascending name.
    pub indexes: Vec<Index>,
}

impl Table {
    /// Returns the ids of all data that belongs to the table: its rows, and the entries of each index.
    pub fn data_ids(&self) -> impl Iterator<Item = TableId> {
        std::iter::once(self.id).chain(self.indexes.iter().map(|index| index.id))
    }

    /// Returns the columns of the table, and then those that were removed from it.
    pub fn present_and_dropped_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().chain(self.dropped_columns.iter().map(|dropped| &dropped.column))
    }
}

/// A secondary index of a table. Its entries are rows of a table without a name. The protocol defines
/// ([`crate::IndexEntryBuilder`]) and reads them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    /// Id of the index's entries, which reads and writes refer to. Truncating the table changes this id.
    pub id: TableId,
    /// Name of the index, unique within its keyspace.
    pub name: String,
    /// Column that is indexed, or the indexed part of a collection, in the protocol's language (CQL: `city`,
    /// `keys(phones)`).
    pub target: String,
    /// Options of the index by name. They matter only to the protocol.
    pub options: BTreeMap<String, String>,
    /// `true` if the index has an entry for every row. Until then, queries must not use the index.
    pub is_ready: bool,
    /// Nodes that have added the entries for the rows that they store. Empty once the index is ready.
    pub built_on: BTreeSet<NodeId>,
}

impl Index {
    /// Marks the index as ready.
    pub fn set_ready(&mut self) {
        self.is_ready = true;
        self.built_on.clear();
    }
}

/// A column that was removed from its table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DroppedColumn {
    /// The column as it was before it was removed.
    pub column: Column,
    /// Time of the removal, in microseconds since 1970.
    pub dropped_at_micros: i64,
}

/// A data type that users have defined: named fields, each with a type of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserType {
    /// Name of the type, unique within its keyspace.
    pub name: String,
    /// Name and type of each field, in the order of their definition. The type is text, as in [`Column::type_name`].
    pub fields: Vec<(String, String)>,
}

/// A keyspace: tables with common replication settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keyspace {
    /// Id of the keyspace.
    pub id: KeyspaceId,
    /// Name of the keyspace.
    pub name: String,
    /// Replication settings as in Cassandra: `class` (the short name of the replication strategy) and the options of
    /// this strategy. If a client changes them, the owners of the rows follow step by step. Until then, requests use
    /// the settings in [`Ring::replication`].
    pub replication: BTreeMap<String, String>,
    /// Cassandra's option `durable_writes`, which clients set and read back. It has no effect: Holdfast always writes
    /// to the write-ahead log.
    pub durable_writes: bool,
    /// Nodes that store the rows of the keyspace. They are chosen when the first table is created. They change when
    /// nodes join or leave the cluster.
    pub ring: Arc<Ring>,
    /// Tables of the keyspace, by name.
    #[serde(skip)]
    pub tables: BTreeMap<String, Arc<Table>>,
    /// User-defined types of the keyspace, by name.
    #[serde(skip)]
    pub types: BTreeMap<String, Arc<UserType>>,
}

/// Numbers of replicas that follow from replication settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicationFactors {
    /// Number of replicas in all regions together, at least 1.
    pub total: u32,
    /// Number of replicas in each region. Empty if the replication strategy does not distinguish regions.
    pub by_region: BTreeMap<String, u32>,
}

impl ReplicationFactors {
    /// Returns the numbers for replication settings: see [`Keyspace::replication`].
    pub fn of(replication: &BTreeMap<String, String>) -> ReplicationFactors {
        let factors = replication.iter().filter(|(name, _)| *name != "class");
        let mut by_region: BTreeMap<String, u32> =
            factors.filter_map(|(region, factor)| Some((region.clone(), factor.parse().ok()?))).collect();
        let total = by_region.values().copied().fold(0, u32::saturating_add).max(1);
        if replication.get("class").is_none_or(|class| class != "NetworkTopologyStrategy") {
            by_region.clear();
        }
        ReplicationFactors { total, by_region }
    }
}

impl Keyspace {
    /// Returns whether a node stores rows of the keyspace's tables, or may still have to remove some. A keyspace
    /// without tables has no rows.
    pub fn has_rows_on(&self, node: NodeId) -> bool {
        let Ring { regions, former_owners, .. } = &*self.ring;
        !self.tables.is_empty() && (regions.contains_key(&node) || former_owners.contains(&node))
    }

    /// Returns whether other nodes must store the rows: an owner leaves the cluster, or clients have changed the
    /// replication settings. New nodes alone do not require it.
    pub fn needs_other_owners(&self, nodes: &[NodeDescriptor]) -> bool {
        let is_active =
            |owner: &NodeId| nodes.iter().any(|node| node.id == *owner && node.state == NodeState::Active);
        self.ring.replication != self.replication || !self.ring.regions.keys().all(is_active)
    }

    /// Returns how many replicas must confirm a request at a consistency level, in all regions together. `region` is
    /// that of the node to which the client has sent the request.
    pub fn required_replicas(&self, consistency: Consistency, region: &str) -> u32 {
        let factors = ReplicationFactors::of(&self.ring.replication);
        consistency.required_replicas(&factors, region).total()
    }
}

/// All keyspaces and tables at one point in time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Schema {
    /// Number that increases with every change.
    pub epoch: u64,
    /// Epoch of the latest change of a keyspace, as far as this node knows. Other nodes may have another value. Changes
    /// of roles and rings keep it, so what depends only on the definitions of keyspaces, tables and types need not be
    /// computed again.
    pub definitions_epoch: u64,
    /// Hash of the schema, which clients see as a UUID. Nodes with the same schema have the same version.
    pub version: u128,
    /// Keyspaces by name.
    pub keyspaces: BTreeMap<String, Arc<Keyspace>>,
    /// Roles and their permissions. Their changes increase the epoch, but not the version, because clients need not
    /// reload the schema then.
    pub access: Arc<AccessRules>,
}

impl Schema {
    /// Returns the table `name` of the keyspace `keyspace`.
    pub fn table(&self, keyspace: &str, name: &str) -> Option<&Arc<Table>> {
        self.keyspaces.get(keyspace)?.tables.get(name)
    }

    /// Returns the tables of all keyspaces.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.keyspaces.values().flat_map(|keyspace| keyspace.tables.values())
    }

    /// Returns whether a node stores rows of any table: see [`Keyspace::has_rows_on`].
    pub fn has_rows_on(&self, node: NodeId) -> bool {
        self.keyspaces.values().any(|keyspace| keyspace.has_rows_on(node))
    }

    /// Returns the table to which the rows or index entries with this id belong: see [`Table::data_ids`].
    pub fn table_of(&self, data: TableId) -> Option<&Arc<Table>> {
        self.tables().find(|table| table.data_ids().any(|id| id == data))
    }
}

/// A change of the schema. The change fails with `AlreadyExists` or `NotFound` if it is not possible in the current
/// schema. The protocol decides whether to report this to the client as an error (`IF NOT EXISTS`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SchemaChange {
    /// Creates a keyspace. Needs an `Alter` permit on the cluster.
    CreateKeyspace {
        /// Name of the keyspace.
        name: String,
        /// Replication settings: see [`Keyspace::replication`].
        replication: BTreeMap<String, String>,
        /// See [`Keyspace::durable_writes`].
        durable_writes: bool,
    },
    /// Changes the settings of a keyspace. `None` keeps a setting. Needs an `Alter` permit on the cluster.
    AlterKeyspace {
        /// Name of the keyspace.
        name: String,
        /// New replication settings: see [`Keyspace::replication`].
        replication: Option<BTreeMap<String, String>>,
        /// See [`Keyspace::durable_writes`].
        durable_writes: Option<bool>,
    },
    /// Removes a keyspace with its tables and types. Needs an `Alter` permit on the cluster.
    DropKeyspace {
        /// Name of the keyspace.
        name: String,
    },
    /// Creates a table. Needs an `Alter` permit on the cluster.
    CreateTable(NewTable),
    /// Changes the columns or options of a table. Needs an `Alter` permit on the cluster.
    AlterTable {
        /// Name of the keyspace that contains the table.
        keyspace: String,
        /// Name of the table.
        name: String,
        /// Change of the table's definition.
        alteration: TableAlteration,
    },
    /// Creates a user-defined type. Needs an `Alter` permit on the cluster.
    CreateType {
        /// Name of the keyspace that will contain the type.
        keyspace: String,
        /// The new type.
        user_type: UserType,
    },
    /// Replaces the fields of a user-defined type. Fails with `Conflict` if another client has changed the type in the
    /// meantime. Needs an `Alter` permit on the cluster.
    AlterType {
        /// Name of the keyspace that contains the type.
        keyspace: String,
        /// The type as it was before the change.
        before: UserType,
        /// New fields of the type.
        fields: Vec<(String, String)>,
    },
    /// Removes a user-defined type. Needs an `Alter` permit on the cluster.
    DropType {
        /// Name of the keyspace that contains the type.
        keyspace: String,
        /// Name of the type.
        name: String,
    },
    /// Removes a table with its data and indexes. Needs an `Alter` permit on the cluster.
    DropTable {
        /// Name of the keyspace that contains the table.
        keyspace: String,
        /// Name of the table.
        name: String,
    },
    /// Removes the data of a table, and gives the table a new [`Table::id`]. New requests with the old id fail with
    /// `NotFound`, and the changes of requests that are in progress are discarded. The indexes of the table also lose
    /// their entries and get new ids, and are ready from then on. Needs an `Alter` permit on the cluster.
    TruncateTable {
        /// Name of the keyspace that contains the table.
        keyspace: String,
        /// Name of the table.
        name: String,
    },
    /// Creates a secondary index without entries, which is not ready yet. Needs an `Alter` permit on the cluster.
    CreateIndex {
        /// Name of the keyspace that contains the table.
        keyspace: String,
        /// Name of the table.
        table: String,
        /// Name of the index.
        name: String,
        /// See [`Index::target`].
        target: String,
        /// See [`Index::options`].
        options: BTreeMap<String, String>,
    },
    /// Records that a node has added the entries of an index for the rows that it stores
    /// ([`crate::Tables::build_index`]). When all nodes with rows of the table have done so, queries may use the index.
    /// Fails with `NotFound` if the index was dropped or its table truncated in the meantime. Needs an `Alter` permit
    /// on the cluster.
    SetIndexReady {
        /// Name of the keyspace that contains the table.
        keyspace: String,
        /// Name of the table.
        table: String,
        /// Id of the index.
        index: TableId,
        /// Node that has added the entries.
        node: NodeId,
    },
    /// Removes a secondary index and its entries. Needs an `Alter` permit on the cluster.
    DropIndex {
        /// Name of the keyspace that contains the index.
        keyspace: String,
        /// Name of the index.
        name: String,
    },
    /// Changes roles or permissions. Needs an `Alter` permit on the cluster.
    ChangeAccess(AccessChange),
}

/// A change of a table's definition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableAlteration {
    /// Adds columns. They get new ids; the ids in the request are ignored.
    AddColumns(Vec<Column>),
    /// Removes columns that are not part of the primary key.
    DropColumns {
        /// Names of the columns.
        names: Vec<String>,
        /// Time of the removal, in microseconds since 1970.
        dropped_at_micros: i64,
    },
    /// Renames columns: old and new names.
    RenameColumns(Vec<(String, String)>),
    /// Sets options. Other options keep their values.
    SetOptions(BTreeMap<String, String>),
}

/// An event for subscribers: the schema has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaEvent {
    /// The change that was made.
    pub change: SchemaChange,
    /// Schema after the change.
    pub schema: Arc<Schema>,
}

/// Location of a node. Nodes that are likely to fail together share a region, a zone or a machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Locality {
    /// Region of the node, which is far from other regions. Cassandra calls it datacenter.
    pub region: String,
    /// Zone of the node: a part of the region whose nodes are likely to fail together. Cassandra calls it rack.
    pub zone: String,
    /// Machine of the node within its zone. `None` if the node shares it with no other node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
}

impl Locality {
    /// Returns the location of a node that has a machine of its own.
    pub fn new(region: &str, zone: &str) -> Locality {
        Locality { region: region.to_owned(), zone: zone.to_owned(), machine: None }
    }

    /// Returns the location as the catalog stores it at this cluster version.
    fn in_version(&self, version: u32) -> Locality {
        let machine = self.machine.clone().filter(|_| Feature::CatalogRules.is_in(version));
        Locality { machine, ..self.clone() }
    }
}

impl Default for Locality {
    /// Returns Cassandra's default names.
    fn default() -> Locality {
        Locality::new("datacenter1", "rack1")
    }
}

/// Membership state of a node in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeState {
    /// The cluster has assigned an id to the node, but the node has not started with this id yet.
    Joining,
    /// The node is a full member.
    Active,
    /// The node is leaving the cluster: its replicas and rows are being moved to other nodes.
    Decommissioning,
    /// The node has left the cluster. Its id is never used again.
    Removed,
}

impl NodeState {
    /// Returns the name that users see.
    pub fn name(self) -> &'static str {
        match self {
            NodeState::Joining => "joining",
            NodeState::Active => "member",
            NodeState::Decommissioning => "leaving",
            NodeState::Removed => "gone",
        }
    }
}

/// Maps the name of each listener, such as `cql`, to its address and port. Other nodes connect to the listener `node`.
pub type AdvertisedAddresses = BTreeMap<String, (IpAddr, u16)>;

/// Describes a node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDescriptor {
    /// Id of the node.
    pub id: NodeId,
    /// Id that clients see (a UUID). It is chosen at random when the node's disk is initialized.
    pub host_uuid: u128,
    /// Location of the node.
    pub locality: Locality,
    /// Membership state of the node.
    pub state: NodeState,
    /// Cluster versions that the node supports.
    pub version_range: VersionRange,
    /// Tokens that the node owns, ascending.
    pub tokens: Vec<Token>,
    /// Address and port of each listener, by the protocol's name. Other nodes connect to the listener `node`. A host
    /// name is in the key of a second entry: see [`NodeDescriptor::host_name_key`].
    pub addresses: AdvertisedAddresses,
    /// `None` until the node has registered itself in a cluster without nodes of release 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security: Option<NodeSecurity>,
}

/// The settings of a node on which the protection of the whole cluster depends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSecurity {
    /// `true` if the node's own settings demand logins. See [`LoginSwitch`](crate::LoginSwitch).
    pub requires_login: bool,
    /// `true` if the operator has turned logins off for this node. That ends the demands of removed nodes.
    pub ends_logins: bool,
    /// `true` if the node encrypts the files that it writes.
    pub is_encrypted: bool,
}

impl NodeDescriptor {
    /// Returns the descriptor as the catalog stores it at this cluster version. All replicas must store the same, and
    /// older nodes drop the fields that they do not know.
    pub fn in_version(self, version: u32) -> NodeDescriptor {
        let security = self.security.filter(|_| Feature::NodeSecurity.is_in(version));
        NodeDescriptor { locality: self.locality.in_version(version), security, ..self }
    }

    /// Returns whether the node may get replicas of the partitions of topics.
    pub fn takes_partitions(&self) -> bool {
        self.state == NodeState::Active && self.addresses.contains_key(crate::LOGS_LISTENER)
    }

    /// Returns a value that is equal for exactly the nodes on one machine.
    pub fn machine(&self) -> Result<&Locality, NodeId> {
        self.locality.machine.as_ref().map(|_| &self.locality).ok_or(self.id)
    }

    /// Returns the key that adds a host name to a listener in [`NodeDescriptor::addresses`]: `LISTENER=HOST`. Its value
    /// is the address of the listener.
    pub fn host_name_key(listener: &str, host: &str) -> String {
        format!("{listener}={host}")
    }

    /// Returns the names of the listeners.
    pub fn listeners(&self) -> impl Iterator<Item = &str> {
        self.addresses.keys().map(String::as_str).filter(|key| !key.contains('='))
    }

    /// Returns where clients connect to a listener, as `HOST:PORT`. The host is a name, if the node has one for this
    /// listener, and otherwise an IP address.
    pub fn client_address(&self, listener: &str) -> Option<String> {
        let address = SocketAddr::from(*self.addresses.get(listener)?);
        let mut names = self.addresses.keys().filter_map(|key| key.strip_prefix(listener)?.strip_prefix('='));
        Some(names.next().map_or(address.to_string(), |name| format!("{name}:{}", address.port())))
    }
}

/// A node that a client has announced, and that has not joined the cluster yet. The node that joins with this address
/// gets the reserved id. Until then, the cluster does nothing with the announced node: it has neither data nor a vote,
/// and [`Cluster::nodes`] does not contain it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnouncedNode {
    /// Id that is reserved for the node.
    pub id: NodeId,
    /// Address and port that the node will have for other nodes.
    pub address: (IpAddr, u16),
    /// `true` if the client has announced a learner of etcd. This matters only to the protocol, because the cluster
    /// itself decides which nodes vote.
    pub is_learner: bool,
}

/// A change of the cluster's nodes, for protocols whose clients manage the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    /// Reserves an id for a node that will join later: see [`AnnouncedNode`]. Fails with `AlreadyExists` if another
    /// node has the address.
    Announce {
        /// See [`AnnouncedNode::address`].
        address: (IpAddr, u16),
        /// See [`AnnouncedNode::is_learner`].
        is_learner: bool,
    },
    /// Sets the address at which the other nodes reach a node. Has no effect on a running node, because that node
    /// itself tells the others its address. Fails with `AlreadyExists` if another node has the address.
    SetAddress {
        /// The node, which may also be an announced one.
        node: NodeId,
        /// The new address and port.
        address: (IpAddr, u16),
    },
    /// Removes a node. An announced node is removed at once, and so is a dead node that stores no tables. Any other
    /// node is first decommissioned: the cluster removes it as soon as other nodes have its replicas and rows. Fails
    /// with `Invalid` or `Unsupported` if the cluster needs the node, for example because rows would have fewer copies
    /// without it. May be repeated.
    Remove(NodeId),
}

/// Nodes that should hold the replicas of a Raft group, ascending. Learners receive the state but do not vote.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// Nodes whose replicas vote. A majority of these nodes decides.
    pub voters: Vec<NodeId>,
    /// Nodes whose replicas receive all entries but do not vote.
    pub learners: Vec<NodeId>,
}

/// Describes a Raft group and its intended placement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupDescriptor {
    /// Id of the group.
    pub id: GroupId,
    /// Short name of the group's state machine.
    pub name: String,
    /// Nodes that should hold the replicas. The actual membership approaches this placement one step at a time.
    pub placement: Placement,
    /// Node that has to create the group. `None` if the group exists.
    pub creator: Option<NodeId>,
}

/// Latest status that a live node has reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LiveNode {
    /// `true` if the node serves CQL clients.
    pub serves_clients: bool,
    /// Version of the node's schema: see [`Schema::version`].
    pub schema_version: u128,
}

/// Says how full the disk of a node is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskLevel {
    /// The node may get replicas.
    #[default]
    Roomy,
    /// The node gets only the replicas that must be in its zone or region.
    High,
    /// The node gets no replicas that others can take, and gives some away.
    NearlyFull,
    /// As with `NearlyFull`. In addition, the node refuses new data, and keeps its last space for deletions.
    Full,
}

/// Says why new data is refused while too many of its replicas have a [full](DiskLevel::Full) disk.
pub const FULL_REPLICAS: &str =
    "the disk is full on the nodes that must store this: delete data, or free some space";

impl DiskLevel {
    /// All levels, in their order.
    pub const ALL: [DiskLevel; 4] =
        [DiskLevel::Roomy, DiskLevel::High, DiskLevel::NearlyFull, DiskLevel::Full];
}

/// Describes the latest restoration of a cluster. Clients may have seen later states than the restored one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restoration {
    /// Number that differs for each restoration.
    pub id: u64,
    /// Time of the restore point, in microseconds since 1970.
    pub point_us: u64,
}

/// Says where a cluster keeps its restore points, how often it makes one, and how long it keeps them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSchedule {
    /// Path of a directory, or URL of a bucket.
    pub url: String,
    /// Time between two restore points, in seconds.
    pub every_s: u64,
    /// Age at which a restore point expires, in seconds.
    pub keep_s: u64,
    /// `true` if nodes may upload files that are not encrypted.
    pub allows_plaintext: bool,
    /// `true` if followers copy the points, and a promotion may stop this cluster.
    #[serde(default)]
    pub has_standby: bool,
    /// Time at which the operator has set this schedule, in microseconds since 1970.
    pub started_us: u64,
}

/// The cluster as this node knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    /// Id of the cluster (a UUID).
    pub id: u128,
    /// Name of the cluster, the same on all nodes.
    pub name: String,
    /// Cluster version, which all nodes support; 0 before the first node has started.
    pub version: u32,
    /// Id of this node.
    pub local: NodeId,
    /// All nodes, including this node and nodes that have left the cluster.
    pub nodes: Vec<NodeDescriptor>,
    /// Nodes that were announced and have not joined yet, by ascending id.
    pub announced_nodes: Vec<AnnouncedNode>,
    /// All Raft groups.
    pub groups: Vec<GroupDescriptor>,
    /// Cluster-wide settings that differ from their defaults, by name.
    pub settings: BTreeMap<String, String>,
    /// The other nodes that are alive. This is not part of the catalog: each node finds it out for itself.
    pub live_nodes: BTreeMap<NodeId, LiveNode>,
    /// The nodes that have been down for so long that others take over their replicas. Each node finds this out for itself.
    pub failed_nodes: Vec<NodeId>,
    /// The nodes whose disks are not [roomy](DiskLevel::Roomy), as they have last reported. This is not part of the catalog.
    pub disk_levels: BTreeMap<NodeId, DiskLevel>,
    /// The nodes whose disks are slow or hang, ascending. Each node finds this out for itself.
    pub slow_disks: Vec<NodeId>,
    /// Nodes that keep replicas of the partitions of topics, ascending.
    pub partition_nodes: Vec<NodeId>,
    /// Volumes of objects, by their numbers. Empty until the first chunk is written.
    pub volumes: Arc<[crate::ReplicaSet]>,
    /// Ranges of all [stores](crate::RangeStore), by their numbers from 1 on. The first range of each store is among `groups`.
    pub ranges: Arc<[crate::ReplicaSet]>,
    /// Set if the cluster was restored from a backup, or forked from a snapshot.
    pub restoration: Option<Restoration>,
    /// Set while the cluster makes restore points.
    pub backup: Option<BackupSchedule>,
    /// The last schedule, while backups are stopped. The next start takes its options.
    pub stopped_backup: Option<BackupSchedule>,
}

impl Cluster {
    /// Returns whether all nodes know a feature.
    pub fn has(&self, feature: Feature) -> bool {
        feature.is_in(self.version)
    }

    /// Returns the descriptor of this node.
    pub fn local_node(&self) -> Option<&NodeDescriptor> {
        self.nodes.iter().find(|node| node.id == self.local)
    }

    /// Returns whether a node is this one, or this node has heard from it recently.
    pub fn is_live(&self, node: NodeId) -> bool {
        node == self.local || self.live_nodes.contains_key(&node)
    }

    /// Returns how full the disk of a node is.
    pub fn disk_level(&self, node: NodeId) -> DiskLevel {
        self.disk_levels.get(&node).copied().unwrap_or_default()
    }

    /// Returns whether the disk of a node is so slow that others should not wait for it.
    pub fn has_slow_disk(&self, node: NodeId) -> bool {
        self.slow_disks.contains(&node)
    }

    /// Returns whether a node would hold up the Raft groups that it leads, because its disk is slow or full.
    pub fn is_unfit_to_lead(&self, node: NodeId) -> bool {
        self.has_slow_disk(node) || self.disk_level(node) == DiskLevel::Full
    }

    /// Returns whether a node stores rows of tables, partitions of topics, volumes of objects or ranges.
    pub fn stores_data_on(&self, schema: &Schema, node: NodeId) -> bool {
        schema.has_rows_on(node)
            || self.partition_nodes.contains(&node)
            || self.volumes.iter().chain(&*self.ranges).any(|set| set.added_by(node).is_some())
    }

    /// Returns the range that has this Raft group.
    pub fn range(&self, group: GroupId) -> Option<&crate::ReplicaSet> {
        self.ranges.get(crate::ReplicaSet::range_number(group)? as usize - 1).filter(|it| it.group == group)
    }

    /// Returns all nodes that have not left the cluster.
    pub fn remaining_nodes(&self) -> impl Iterator<Item = &NodeDescriptor> {
        self.nodes.iter().filter(|node| node.state != NodeState::Removed)
    }

    /// Returns the remaining nodes that are known to encrypt their files, or else those that are known not to.
    pub fn nodes_with_encryption(&self, is_encrypted: bool) -> impl Iterator<Item = NodeId> {
        let matches = move |security: NodeSecurity| security.is_encrypted == is_encrypted;
        self.remaining_nodes().filter(move |node| node.security.is_some_and(matches)).map(|node| node.id)
    }

    /// Returns all nodes that may get replicas.
    pub fn active_nodes(&self) -> impl Iterator<Item = &NodeDescriptor> {
        self.nodes.iter().filter(|node| node.state == NodeState::Active)
    }

    /// Returns all nodes that have joined the cluster and have not left it.
    pub fn members(&self) -> impl Iterator<Item = &NodeDescriptor> {
        self.remaining_nodes().filter(|node| node.state != NodeState::Joining)
    }
}

/// Answers a request that a protocol on another node has made with [`Catalog::call_peer`]. Runs on a thread that serves
/// all connections, so it must not block.
pub type PeerHandler = Arc<dyn Fn(&Bytes) -> Result<Bytes, Error> + Send + Sync>;

/// Gives access to the catalog, and to the other nodes that it lists.
pub trait Catalog: Send + Sync {
    /// Returns the schema as this node knows it.
    fn schema(&self) -> Arc<Schema>;
    /// Returns the cluster as this node knows it.
    fn cluster(&self) -> Arc<Cluster>;
    /// Changes the schema. The answer is sent once all live nodes have the new schema, unless this takes too long.
    /// Nodes that are down get it when they return.
    ///
    /// The permit comes from [`crate::Authorizer::authorize_change`]. If a client has logged in, its role gets all
    /// permissions on what the change creates. The change fails with `PermissionDenied` if this role was dropped.
    ///
    /// `planned_on` is the schema for which the caller has planned the change. If a definition that matters to the plan
    /// has changed since, the change fails with `Conflict`, and the caller must plan it again. For example, another
    /// client may drop a user-defined type at the same time as a column with this type is added.
    fn change_schema(
        &self,
        permit: Permit,
        change: SchemaChange,
        planned_on: &Schema,
        completion: Completion<Arc<Schema>>,
    );
    /// Changes the nodes of the cluster. Needs an `Alter` permit on the cluster. The answer is the cluster as this node
    /// knows it after the change. Fails with `NotFound` if there has never been such a node. A store without other
    /// nodes need not implement this method.
    fn change_membership(
        &self,
        permit: Permit,
        change: MembershipChange,
        completion: Completion<Arc<Cluster>>,
    ) {
        let _ = (permit, change);
        completion.complete(Err(Error::unsupported("this store cannot have other nodes")));
    }

    /// Subscribes to all schema changes from now on, for protocols that notify their clients.
    fn events(&self) -> broadcast::Receiver<SchemaEvent>;
    /// Subscribes to all changes of [`Catalog::cluster`] from now on. Each message is the cluster after a change.
    fn cluster_changes(&self) -> broadcast::Receiver<Arc<Cluster>>;
    /// Subscribes to the ends of this node's rounds of erasure (ADR 77), from the start of the node on. A protocol then
    /// deletes its own copies of deleted values. In a store without rounds, the channel is closed.
    fn erasure_rounds(&self) -> watch::Receiver<()> {
        watch::channel(()).1
    }

    /// Sends a request to the node `to`, whose [`PeerHandler`] answers it. Protocols use this to read data that is only
    /// in the memory of another node. Needs a `Read` permit on the cluster.
    ///
    /// Without an answer, `completion` gets an error: `Unavailable` if the node cannot be reached or has no handler,
    /// `Busy` if too many requests wait, `Invalid` if the request is too long, and `Uncertain` if there is no answer
    /// within `timeout`. A store without other nodes need not implement this method.
    fn call_peer(
        &self,
        permit: Permit,
        to: NodeId,
        request: Bytes,
        timeout: Duration,
        completion: Completion<Bytes>,
    ) {
        let _ = (permit, request, timeout);
        let error_kind = ErrorKind::Unavailable { required: 1, alive: 0 };
        completion.complete(Err(Error::new(error_kind, format!("there is no node {to}"))));
    }

    /// Sets the function that answers the requests of other nodes from now on. It replaces an earlier one, so only one
    /// protocol may call this method. A store without other nodes need not implement it.
    fn serve_peers(&self, handler: PeerHandler) {
        let _ = handler;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keyspace(replication: &[(&str, &str)]) -> Keyspace {
        let replication = replication.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let replication: BTreeMap<String, String> = replication.collect();
        Keyspace {
            id: KeyspaceId(1),
            name: "k".to_owned(),
            replication: replication.clone(),
            durable_writes: true,
            ring: Arc::new(Ring { replication, ..Ring::of_one(NodeId(1), "a".to_owned()) }),
            tables: BTreeMap::new(),
            types: BTreeMap::new(),
        }
    }

    #[test]
    fn levels_for_regions_count_the_replicas_of_these_regions() {
        let simple = keyspace(&[("class", "SimpleStrategy"), ("replication_factor", "3")]);
        let by_region = keyspace(&[("class", "NetworkTopologyStrategy"), ("a", "3"), ("b", "2")]);
        for (level, in_simple, in_a, in_b) in [
            (Consistency::One, 1, 1, 1),
            (Consistency::Quorum, 2, 3, 3),
            (Consistency::All, 3, 5, 5),
            (Consistency::LocalQuorum, 2, 2, 2),
            (Consistency::EachQuorum, 2, 4, 4),
            (Consistency::LocalSerial, 2, 2, 2),
        ] {
            assert_eq!(simple.required_replicas(level, "a"), in_simple, "{level:?}");
            let in_regions = ["a", "b"].map(|region| by_region.required_replicas(level, region));
            assert_eq!(in_regions, [in_a, in_b], "{level:?}");
        }
    }

    #[test]
    fn clients_use_the_host_name_of_a_listener() {
        let address = ([10, 0, 0, 2].into(), 2379);
        let name = NodeDescriptor::host_name_key("etcd", "db2.example.com");
        let keys = ["cql".to_owned(), "etcd".to_owned(), "etcd-x".to_owned(), name];
        let node = NodeDescriptor {
            id: NodeId(2),
            host_uuid: 2,
            locality: Locality::default(),
            state: NodeState::Active,
            version_range: VersionRange::BUILD,
            tokens: Vec::new(),
            addresses: keys.map(|key| (key, address)).into(),
            security: None,
        };
        assert_eq!(node.listeners().collect::<Vec<_>>(), ["cql", "etcd", "etcd-x"]);
        let addresses = ["cql", "etcd", "etcd-x", "http"].map(|listener| node.client_address(listener));
        let expected = [Some("10.0.0.2:2379"), Some("db2.example.com:2379"), Some("10.0.0.2:2379"), None];
        assert_eq!(addresses, expected.map(|address| address.map(str::to_owned)));
    }
}
