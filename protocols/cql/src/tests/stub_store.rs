//! Defines [`StubStore`], a store with a fixed schema, in which every request except estimates fails.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use api::{
    AccessRules, Authorizer, BatchRequest, CasOutcome, CasRequest, Catalog, Cluster, Column, ColumnKind,
    Completion, CounterRequest, Keyspace, LiveNode, NodeDescriptor, Page, PeerHandler, Permit, RaftStatus,
    ReadRequest, Ring, Role, Schema, SchemaChange, SchemaEvent, SizeRequest, StateMachines, Store, Table,
    TableSize, Tables, WriteRequest,
};
use bytes::Bytes;
use core_types::{ColumnId, Error, GroupId, KeyspaceId, NodeId, TableId};
use runtime::sync::Mutex;
use tokio::sync::broadcast;

/// Error message of reads after a call of [`StubStore::corrupt`].
pub(crate) const CORRUPTION: &str = "tree/12.tree, tree 1, offset 4096: the checksum does not match";

/// A store with one table, in a cluster of two nodes. Every request except estimates fails, by default with the error
/// `Busy`. Tests can make the store announce changes of the schema and of the cluster.
pub(crate) struct StubStore {
    schema: Mutex<Arc<Schema>>,
    cluster: Arc<Cluster>,
    events: broadcast::Sender<SchemaEvent>,
    cluster_changes: broadcast::Sender<Arc<Cluster>>,
    /// True if reads fail with the error `Corrupt` instead of `Busy`.
    is_corrupt: AtomicBool,
    /// Answers for the other node.
    peer_handler: OnceLock<PeerHandler>,
}

impl StubStore {
    /// Creates a store whose only table, `sample.t`, has the given options.
    pub(crate) fn with_options(options: &[(&str, &str)]) -> Arc<StubStore> {
        let table = Table { options: map_of(options), ..sample() };
        let keyspace = Keyspace {
            id: KeyspaceId(1),
            name: "sample".to_owned(),
            replication: map_of(&[("class", "SimpleStrategy"), ("replication_factor", "1")]),
            durable_writes: true,
            ring: Arc::new(Ring::of_one(NodeId(1), "datacenter1".to_owned())),
            tables: [("t".to_owned(), Arc::new(table))].into(),
            types: BTreeMap::new(),
        };
        let keyspaces = [("sample".to_owned(), Arc::new(keyspace))].into();
        let nodes = vec![node(1, "127.0.0.1", &[-5, 300]), node(2, "127.0.0.2", &[7])];
        let live_nodes = [(NodeId(2), LiveNode { serves_clients: false, schema_version: 0xfeed })].into();
        Arc::new(StubStore {
            schema: Mutex::new(Arc::new(Schema {
                epoch: 1,
                definitions_epoch: 1,
                version: 0xfeed,
                keyspaces,
                access: Arc::default(),
            })),
            cluster: Arc::new(Cluster {
                name: "test".to_owned(),
                local: NodeId(1),
                nodes,
                live_nodes,
                ..Cluster::default()
            }),
            events: broadcast::channel(16).0,
            cluster_changes: broadcast::channel(16).0,
            is_corrupt: AtomicBool::new(false),
            peer_handler: OnceLock::new(),
        })
    }

    /// Makes the other node answer requests with `handler`. Until then, they fail.
    pub(crate) fn set_peer_handler(&self, handler: PeerHandler) {
        assert!(self.peer_handler.set(handler).is_ok(), "the other node already has a handler");
    }

    /// Makes all later reads fail with a `Corrupt` error.
    pub(crate) fn corrupt(&self) {
        self.is_corrupt.store(true, Ordering::Relaxed);
    }

    pub(crate) fn set_roles(&self, roles: impl IntoIterator<Item = Role>) {
        let roles = roles.into_iter().map(|role| (role.name.clone(), Arc::new(role))).collect();
        let mut schema = self.schema.lock();
        let (epoch, access) = (schema.epoch + 1, Arc::new(AccessRules { roles, ..AccessRules::default() }));
        *schema = Arc::new(Schema { epoch, access, ..Schema::clone(&schema) });
    }

    /// Returns the store. Clients must log in if there are roles.
    pub(crate) fn store(self: &Arc<StubStore>) -> Store {
        let (catalog, tables, machines) = (self.clone(), self.clone(), self.clone());
        let authorizer = if self.schema().access.roles.is_empty() {
            Authorizer::allow_all()
        } else {
            let catalog = self.clone();
            Authorizer::with_roles(move || catalog.schema())
        };
        Store {
            authorizer: Arc::new(authorizer),
            catalog,
            tables,
            state_machines: machines,
            logs: Arc::new(replicated_state::testing::NoLogs),
            objects: None,
            deciding_keys: None,
        }
    }

    /// Notifies subscribers of a schema change, without changing the schema.
    pub(crate) fn announce(&self, change: SchemaChange) {
        let event = SchemaEvent { change, schema: self.schema() };
        self.events.send(event).expect("the test has subscribed");
    }

    /// Notifies subscribers that the cluster is now `cluster`, without changing it.
    pub(crate) fn announce_cluster(&self, cluster: Cluster) {
        self.cluster_changes.send(Arc::new(cluster)).expect("the test has subscribed");
    }
}

fn busy() -> Error {
    Error::busy("this store rejects every request")
}

impl Catalog for StubStore {
    fn schema(&self) -> Arc<Schema> {
        self.schema.lock().clone()
    }
    fn cluster(&self) -> Arc<Cluster> {
        self.cluster.clone()
    }
    fn change_schema(
        &self,
        _permit: Permit,
        _change: SchemaChange,
        _planned_on: &Schema,
        completion: Completion<Arc<Schema>>,
    ) {
        completion.complete(Err(busy()));
    }
    fn events(&self) -> broadcast::Receiver<SchemaEvent> {
        self.events.subscribe()
    }
    fn cluster_changes(&self) -> broadcast::Receiver<Arc<Cluster>> {
        self.cluster_changes.subscribe()
    }
    fn call_peer(
        &self,
        _permit: Permit,
        _to: NodeId,
        request: Bytes,
        _timeout: Duration,
        completion: Completion<Bytes>,
    ) {
        completion.complete(self.peer_handler.get().map_or_else(|| Err(busy()), |handler| handler(&request)));
    }
}

impl Tables for StubStore {
    fn next_timestamp(&self) -> i64 {
        0
    }
    fn write(&self, _permit: Permit, _write: WriteRequest, completion: Completion<()>) {
        completion.complete(Err(busy()));
    }
    fn write_batch(&self, _permits: Vec<Permit>, _batch: BatchRequest, completion: Completion<()>) {
        completion.complete(Err(busy()));
    }
    fn add_to_counters(&self, _permit: Permit, _counters: CounterRequest, completion: Completion<()>) {
        completion.complete(Err(busy()));
    }
    fn read(&self, _permit: Permit, _read: ReadRequest, completion: Completion<Page>) {
        let is_corrupt = self.is_corrupt.load(Ordering::Relaxed);
        completion.complete(Err(if is_corrupt { Error::corrupt(CORRUPTION) } else { busy() }));
    }
    fn compare_and_set(&self, _permit: Permit, _cas: CasRequest, completion: Completion<CasOutcome>) {
        completion.complete(Err(busy()));
    }
    /// Answers with two partitions in each range, and with 1000 bytes in memory and 3 MiB on disk.
    fn estimate_size(&self, _permit: Permit, size: SizeRequest, completion: Completion<TableSize>) {
        let partitions = vec![2; size.ranges.len()];
        completion.complete(Ok(TableSize { partitions, memory_bytes: 1000, disk_bytes: 3 << 20 }));
    }
    fn build_index(&self, _permit: Permit, _index: TableId, completion: Completion<()>) {
        completion.complete(Err(busy()));
    }
}

impl StateMachines for StubStore {
    fn propose(
        &self,
        _permit: Permit,
        _group: GroupId,
        _proposal: api::Proposal,
        completion: Completion<Bytes>,
    ) {
        completion.complete(Err(busy()));
    }
    fn barrier(&self, _permit: Permit, _group: GroupId, completion: Completion<()>) {
        completion.complete(Ok(()));
    }
    fn notify_leader(&self, _permit: Permit, _group: GroupId, _note: Bytes, completion: Completion<Bytes>) {
        completion.complete(Err(busy()));
    }
    fn raft_status(&self, _group: GroupId) -> Result<RaftStatus, Error> {
        Err(busy())
    }
    fn transfer_leadership(&self, _permit: Permit, _group: GroupId, _to: NodeId, completion: Completion<()>) {
        completion.complete(Err(busy()));
    }
}

fn map_of(values: &[(&str, &str)]) -> BTreeMap<String, String> {
    values.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

fn node(id: u64, address: &str, tokens: &[i64]) -> NodeDescriptor {
    let address: IpAddr = address.parse().expect("an address");
    NodeDescriptor {
        id: NodeId(id),
        host_uuid: 0x1000 + u128::from(id),
        locality: api::Locality::default(),
        state: api::NodeState::Active,
        version_range: api::VersionRange::BUILD,
        tokens: tokens.to_vec(),
        addresses: [("cql".to_owned(), (address, 9042))].into(),
        security: None,
    }
}

/// Returns the definition of the table `sample.t`. Some recorded requests in `tests/golden` ask for the schema of this
/// table.
fn sample() -> Table {
    let column = |id, name: &str, kind, type_name: &str| Column {
        id: ColumnId(id),
        name: name.to_owned(),
        kind,
        type_name: type_name.to_owned(),
    };
    Table {
        id: TableId(1),
        uuid: 7,
        keyspace: "sample".to_owned(),
        name: "t".to_owned(),
        columns: vec![
            column(1, "a", ColumnKind::PartitionKey, "int"),
            column(2, "b", ColumnKind::PartitionKey, "text"),
            column(3, "c", ColumnKind::Clustering { descending: true }, "timeuuid"),
            column(4, "d", ColumnKind::Regular, "inet"),
            column(5, "s", ColumnKind::Static, "int"),
        ],
        options: BTreeMap::new(),
        dropped_columns: Vec::new(),
        indexes: Vec::new(),
    }
}
