//! Defines the parameters and results of statements, and the interface to the system tables.

use std::{collections::BTreeMap, future::Future, pin::Pin, sync::Arc};

use api::{Consistency, Keyspace, Principal, SchemaChange};
use bytes::Bytes;
use core_types::{Error, MemoryPool};

use crate::{cql_error::CqlError, table_metadata::TableMetadata, traces::Trace, types::CqlType};

/// A value that the client sent for a bind marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BoundValue {
    /// Null. In a write, null deletes the column's value.
    Null,
    /// Not set. In a write, the column keeps its value.
    Unset,
    /// A serialized value.
    Value(Bytes),
}

/// The values that the client sent for the bind markers of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BoundValues {
    /// Values in the order of the markers in the statement.
    Positional(Vec<BoundValue>),
    /// Values by marker name, as in a QUERY with named values.
    Named(BTreeMap<String, BoundValue>),
}

/// The party on whose behalf the executor sends requests to the store.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    /// The principal that needs the permissions for the requests.
    pub(crate) principal: Principal,
    /// The trace of the client's request, if the client has asked for one.
    pub(crate) trace: Option<Trace>,
    /// The pool in which a large result reserves its memory while it is built. `None` means no limit.
    pub(crate) memory: Option<MemoryPool>,
}

impl Caller {
    /// Returns the node itself as the caller, for internal work that needs no permission of a client.
    pub(crate) fn node() -> Caller {
        Caller { principal: Principal::Node, trace: None, memory: None }
    }
}

/// The parameters of a request, without the statement itself.
#[derive(Clone, Debug)]
pub(crate) struct StatementRequest {
    pub(crate) values: BoundValues,
    pub(crate) consistency: Consistency,
    /// Serial consistency level, for conditional writes. `None` means `Serial`.
    pub(crate) serial_consistency: Option<Consistency>,
    /// Maximum number of rows on a page. `None` returns all rows at once.
    pub(crate) page_size: Option<u32>,
    /// Paging state that the server returned with the previous page. `None` requests the first page.
    pub(crate) paging_state: Option<Bytes>,
    /// Timestamp that the client has set for writes without `USING TIMESTAMP`, in microseconds since 1970.
    pub(crate) timestamp_micros: Option<i64>,
    /// Time that the client has set as the current time for this request, in seconds since 1970, as an unsigned number.
    /// It decides which values have expired, and when new values expire.
    pub(crate) now_seconds: Option<i32>,
    /// The client that has sent the request. By default, a client that has not logged in.
    pub(crate) caller: Caller,
}

impl Default for StatementRequest {
    fn default() -> StatementRequest {
        StatementRequest {
            values: BoundValues::Positional(Vec::new()),
            consistency: Consistency::One,
            serial_consistency: None,
            page_size: None,
            paging_state: None,
            timestamp_micros: None,
            now_seconds: None,
            caller: Caller { principal: Principal::Anonymous, trace: None, memory: None },
        }
    }
}

/// Name and type of a result column or of a bind marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ColumnSpec {
    pub(crate) name: Arc<str>,
    pub(crate) ty: CqlType,
}

/// Metadata of a query result. All columns belong to one table, which the protocol calls the global table spec.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ResultMetadata {
    pub(crate) keyspace: Arc<str>,
    pub(crate) table: Arc<str>,
    pub(crate) columns: Vec<ColumnSpec>,
}

/// Metadata of the bind markers of a prepared statement. All markers belong to one table. A statement without a table
/// has no markers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MarkerMetadata {
    pub(crate) keyspace: Arc<str>,
    pub(crate) table: Arc<str>,
    pub(crate) markers: Vec<ColumnSpec>,
    /// For each component of the partition key, the index of the marker that supplies it. Empty unless markers supply
    /// all components. Drivers use these indexes to find a replica for a request.
    pub(crate) partition_key_markers: Vec<u16>,
}

/// The rows of one page of a query result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ResultRows {
    pub(crate) metadata: Arc<ResultMetadata>,
    pub(crate) count: u32,
    /// Cells in the protocol's format, row by row. Each cell consists of its length as a 32-bit integer (-1 for null)
    /// and its bytes.
    pub(crate) cells: Vec<u8>,
    /// Paging state that the client must send to request the next page. `None` on the last page.
    pub(crate) paging_state: Option<Bytes>,
}

/// A schema change, in the form that is reported to clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SchemaChanged {
    pub(crate) change: ChangeKind,
    pub(crate) keyspace: String,
    pub(crate) target: ChangeTarget,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChangeKind {
    Created,
    Updated,
    Dropped,
}

/// The part of a keyspace that a schema change affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChangeTarget {
    /// The keyspace itself.
    Keyspace,
    /// The table with this name.
    Table(String),
    /// The user-defined type with this name.
    Type(String),
}

impl SchemaChanged {
    /// Converts a schema change of the store. Returns `None` if a table was truncated, an index became ready, or roles
    /// have changed, because this does not change the schema that clients see.
    pub(crate) fn of(change: &SchemaChange) -> Option<SchemaChanged> {
        use ChangeKind::{Created, Dropped, Updated};
        let table = |name: &String| ChangeTarget::Table(name.clone());
        let user_type = |name: &String| ChangeTarget::Type(name.clone());
        let (change, keyspace, target) = match change {
            SchemaChange::CreateKeyspace { name, .. } => (Created, name, ChangeTarget::Keyspace),
            SchemaChange::AlterKeyspace { name, .. } => (Updated, name, ChangeTarget::Keyspace),
            SchemaChange::DropKeyspace { name } => (Dropped, name, ChangeTarget::Keyspace),
            SchemaChange::CreateTable(new) => (Created, &new.keyspace, table(&new.name)),
            SchemaChange::AlterTable { keyspace, name, .. } => (Updated, keyspace, table(name)),
            SchemaChange::DropTable { keyspace, name } => (Dropped, keyspace, table(name)),
            SchemaChange::CreateType { keyspace, user_type: new } => {
                (Created, keyspace, user_type(&new.name))
            }
            SchemaChange::AlterType { keyspace, before, .. } => (Updated, keyspace, user_type(&before.name)),
            SchemaChange::DropType { keyspace, name } => (Dropped, keyspace, user_type(name)),
            SchemaChange::CreateIndex { keyspace, table: name, .. } => (Updated, keyspace, table(name)),
            // Cassandra reports that the table has changed, but this change does not tell which table had the index.
            SchemaChange::DropIndex { keyspace, .. } => (Updated, keyspace, ChangeTarget::Keyspace),
            SchemaChange::TruncateTable { .. }
            | SchemaChange::SetIndexReady { .. }
            | SchemaChange::ChangeAccess(_) => return None,
        };
        Some(SchemaChanged { change, keyspace: keyspace.clone(), target })
    }
}

/// A type of events to which clients can subscribe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EventType {
    /// A change of the schema.
    Schema,
    /// A node goes up or down.
    Status,
    /// A node joins or leaves the cluster.
    Topology,
}

impl EventType {
    const ALL: [EventType; 3] = [EventType::Schema, EventType::Status, EventType::Topology];

    pub(crate) fn name(self) -> &'static str {
        match self {
            EventType::Schema => "SCHEMA_CHANGE",
            EventType::Status => "STATUS_CHANGE",
            EventType::Topology => "TOPOLOGY_CHANGE",
        }
    }

    /// Finds a type by its name in the protocol.
    pub(crate) fn from_name(name: &str) -> Option<EventType> {
        EventType::ALL.into_iter().find(|event_type| event_type.name() == name)
    }
}

/// A change of a node, in the form that is reported to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeChange {
    /// The node has joined the cluster.
    Added,
    /// The node has left the cluster.
    Removed,
    /// The node serves clients.
    Up,
    /// The node is dead, or will stop soon.
    Down,
}

impl NodeChange {
    pub(crate) fn event_type(self) -> EventType {
        match self {
            NodeChange::Added | NodeChange::Removed => EventType::Topology,
            NodeChange::Up | NodeChange::Down => EventType::Status,
        }
    }
}

/// The result of a statement, without warnings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ResultBody {
    Void,
    Rows(ResultRows),
    /// The keyspace that the connection uses from now on, after `USE`.
    SetKeyspace(String),
    SchemaChange(SchemaChanged),
}

/// The result of a statement, with warnings for the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StatementResult {
    pub(crate) body: ResultBody,
    pub(crate) warnings: Vec<String>,
}

impl From<ResultBody> for StatementResult {
    fn from(answer: ResultBody) -> StatementResult {
        StatementResult { body: answer, warnings: Vec::new() }
    }
}

pub(crate) type StatementOutcome = Result<StatementResult, CqlError>;

/// Rows of a system table. Each row has one serialized value (or null) for each column of the table, in the same order.
pub(crate) type SystemRows = Vec<Vec<Option<Bytes>>>;

/// Computes the rows of a system table.
pub(crate) type PendingRows<'a> = Pin<Box<dyn Future<Output = Result<SystemRows, Error>> + Send + 'a>>;

/// Provides the system tables, which are the tables in `system`, `system_schema` and similar keyspaces. The rows of
/// these tables are not stored, but computed for each query.
pub(crate) trait VirtualTables: Send + Sync {
    /// Returns true if `keyspace` is a keyspace of system tables.
    fn has_keyspace(&self, keyspace: &str) -> bool;
    /// Returns the keyspaces of all system tables, in the same form as the keyspaces in the catalog. A keyspace that is
    /// virtual in Cassandra has no replication settings.
    fn keyspaces(&self) -> Vec<Keyspace>;
    /// Returns the metadata of a system table, or `None` if there is no such table.
    fn table(&self, keyspace: &str, name: &str) -> Option<Arc<TableMetadata>>;
    /// Returns the current rows of a system table, in any order. `keys` contains the keys of the partitions that the
    /// caller needs, or is `None` if the caller needs all rows. The rows of other partitions may be missing.
    fn rows<'a>(&'a self, table: &'a TableMetadata, keys: Option<&'a [Bytes]>) -> PendingRows<'a>;
}
