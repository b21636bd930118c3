//! Tables: wide rows of timestamped cells, distributed over the ring by token.
//!
//! A read is certain to return an acknowledged write if the replicas that confirmed the write and the replicas that
//! answer the read overlap. Versions of a cell merge by last write wins ([`core_types::Cell::supersedes`]). Conditional
//! writes are linearizable within a partition, through Paxos.

use std::ops::RangeInclusive;

use bytes::Bytes;
use core_types::{
    ColumnId, Error, Mutation, Page, PagePosition, Selection, Slice, TableId, TableSize, Token,
};

use crate::{Completion, Permit, ReplicationFactors};

/// Consistency level: the number of replicas that must confirm a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// One replica; for writes only. Cassandra also accepts a stored hint. Holdfast keeps hints only in memory, so they
    /// do not count.
    Any,
    /// One replica.
    One,
    /// Two replicas.
    Two,
    /// Three replicas.
    Three,
    /// A majority of all replicas.
    Quorum,
    /// Every replica.
    All,
    /// A majority in the coordinator's datacenter.
    LocalQuorum,
    /// A majority in each datacenter.
    EachQuorum,
    /// One replica in the coordinator's datacenter.
    LocalOne,
    /// Linearizable with respect to conditional writes. For reads, and for the Paxos phase of conditional writes.
    Serial,
    /// Like `Serial`, within the coordinator's datacenter.
    LocalSerial,
}

impl Consistency {
    /// Returns true if requests at this level use Paxos.
    pub fn is_serial(self) -> bool {
        matches!(self, Consistency::Serial | Consistency::LocalSerial)
    }

    /// Returns how many of `factor` replicas must confirm a request. If the level counts the replicas of each region
    /// separately, `factor` is the replication factor of one region.
    pub fn required(self, factor: u32) -> u32 {
        match self {
            Consistency::Any | Consistency::One | Consistency::LocalOne => 1,
            Consistency::Two => 2,
            Consistency::Three => 3,
            Consistency::All => factor,
            Consistency::Quorum | Consistency::LocalQuorum | Consistency::EachQuorum => factor / 2 + 1,
            Consistency::Serial | Consistency::LocalSerial => factor / 2 + 1,
        }
    }

    /// Returns how many replicas must confirm a request, and in which regions. `region` is that of the node to which the
    /// client has sent the request.
    pub fn required_replicas<'a>(
        self,
        factors: &'a ReplicationFactors,
        region: &str,
    ) -> RequiredReplicas<'a> {
        let ReplicationFactors { total, by_region } = factors;
        match self {
            Consistency::LocalOne | Consistency::LocalQuorum | Consistency::LocalSerial => {
                let local_factor = by_region.get(region).copied().unwrap_or(0);
                let factor = if by_region.is_empty() { *total } else { local_factor };
                RequiredReplicas::InLocalRegion(self.required(factor))
            }
            Consistency::EachQuorum if !by_region.is_empty() => {
                let regions = by_region.iter();
                let regions = regions.map(|(region, factor)| (region.as_str(), self.required(*factor)));
                RequiredReplicas::InEachRegion(regions.collect())
            }
            _ => RequiredReplicas::InAllRegions(self.required(*total)),
        }
    }
}

/// Numbers of replicas that must confirm a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequiredReplicas<'a> {
    /// Number of replicas, in whichever regions they are.
    InAllRegions(u32),
    /// Number of replicas in the region of the node to which the client has sent the request.
    InLocalRegion(u32),
    /// Name of each region, and the number of replicas there.
    InEachRegion(Vec<(&'a str, u32)>),
}

impl RequiredReplicas<'_> {
    /// Returns the number of replicas in all regions together.
    pub fn total(&self) -> u32 {
        match self {
            RequiredReplicas::InAllRegions(required) | RequiredReplicas::InLocalRegion(required) => *required,
            RequiredReplicas::InEachRegion(regions) => regions.iter().map(|(_, required)| required).sum(),
        }
    }
}

/// An unconditional write. The write is acknowledged when as many replicas as `consistency` requires have it on disk.
#[derive(Clone, Debug)]
pub struct WriteRequest {
    /// Changes to write.
    pub mutation: Mutation,
    /// Number of replicas that must have the write on disk.
    pub consistency: Consistency,
}

/// Unconditional writes to several partitions, possibly of several tables. If the same nodes store all partitions,
/// either all changes are written or none, even if nodes fail. Otherwise, this depends on `is_atomic`.
#[derive(Clone, Debug)]
pub struct BatchRequest {
    /// Changes to write. Several mutations may change the same partition.
    pub mutations: Vec<Mutation>,
    /// Number of replicas that must have the writes on disk.
    pub consistency: Consistency,
    /// `true` to write either all changes or none, even if different nodes store the partitions. This takes longer,
    /// because the whole batch is recorded first. If that is not certain in time, the error is
    /// [`BatchNotLogged`](core_types::ErrorKind::BatchNotLogged). If this is `false`, only some of the partitions may
    /// have been written after an error.
    pub is_atomic: bool,
}

/// A request to add numbers to counters of one partition. A counter is a column whose elements are the subtotals of the
/// nodes: the key of an element is the id of a node (u64, big-endian), and its value is a signed 64-bit integer
/// (big-endian). The value of the counter is the sum of its elements.
#[derive(Clone, Debug)]
pub struct CounterRequest {
    /// Table to write to.
    pub table: TableId,
    /// Serialized partition key.
    pub key: Bytes,
    /// Numbers to add.
    pub increments: Vec<Increment>,
    /// Number of replicas that must have the write on disk.
    pub consistency: Consistency,
}

/// A number to add to one counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Increment {
    /// Clustering key of the row.
    pub clustering: Bytes,
    /// Column that contains the counter.
    pub column: ColumnId,
    /// Number to add; may be negative. The counter wraps around if it overflows.
    pub delta: i64,
}

/// A request for one page of rows. The [`Page`] ends when a limit is reached or no rows are left.
#[derive(Clone, Debug)]
pub struct ReadRequest {
    /// Table to read.
    pub table: TableId,
    /// Rows to read.
    pub selection: Selection,
    /// Position at which the previous page ended; `None` for the first page.
    pub after: Option<PagePosition>,
    /// Columns to return; `None` means all. A row exists if any of its columns has a live cell, even a column that is
    /// not returned.
    pub columns: Option<Vec<ColumnId>>,
    /// Maximum number of rows to return.
    pub limit_rows: usize,
    /// Size limit in bytes: once the returned rows reach it, no further row is added.
    pub limit_bytes: usize,
    /// Current time in seconds since 1970, for deciding which cells have expired.
    pub now_seconds: u32,
    /// Number of replicas that must answer.
    pub consistency: Consistency,
}

/// A request for the estimated size of a table.
#[derive(Clone, Debug)]
pub struct SizeRequest {
    /// Table to measure.
    pub table: TableId,
    /// Ranges of tokens. For each of them, the partitions are counted separately.
    pub ranges: Vec<RangeInclusive<Token>>,
}

/// Evaluates the condition of a conditional write on the current rows. May be called more than once.
///
/// The first argument is the timestamp for the write, in microseconds since 1970. This timestamp is larger than that of
/// every earlier conditional write to the partition. `Ok(Some)` contains the mutation to write, and `Ok(None)` means
/// that the condition is not met.
pub type CasCondition = Box<dyn FnMut(i64, &Page) -> Result<Option<Mutation>, Error> + Send>;

/// A conditional write.
pub struct CasRequest {
    /// Table to write to. The mutation must be for this table.
    pub table: TableId,
    /// Serialized partition key. The mutation must be for this partition.
    pub key: Bytes,
    /// Rows that the condition needs.
    pub slices: Vec<Slice>,
    /// Current time in seconds since 1970, for deciding which cells have expired.
    pub now_seconds: u32,
    /// Function that evaluates the condition and returns the mutation.
    pub condition: CasCondition,
    /// `true` if the mutation only deletes, so that a full disk accepts it.
    pub only_deletes: bool,
    /// Consistency of the Paxos phase: `Serial` or `LocalSerial`.
    pub serial: Consistency,
    /// Number of replicas that must have committed the write before it is acknowledged.
    pub commit: Consistency,
}

/// Result of a conditional write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CasOutcome {
    /// `true` if the condition was met and the mutation was written.
    pub applied: bool,
    /// Rows on which the condition was evaluated.
    pub page: Page,
}

/// Gives access to tables. An answer may arrive before the call returns.
pub trait Tables: Send + Sync {
    /// Returns the timestamp for a write for which the client has set none, in microseconds since 1970. It is later
    /// than all earlier ones of this node, and than those that other nodes had issued when they sent their last message
    /// to this node.
    fn next_timestamp(&self) -> i64;
    /// Writes a mutation. Needs a `Write` permit on the table.
    fn write(&self, permit: Permit, write: WriteRequest, completion: Completion<()>);
    /// Writes several mutations together. `permits` must contain a `Write` permit for each table, in the order in which
    /// the tables first occur in `batch`.
    fn write_batch(&self, permits: Vec<Permit>, batch: BatchRequest, completion: Completion<()>);
    /// Adds numbers to counters. If the outcome is uncertain, the caller must not try again, because the numbers could
    /// then be added twice. Needs a `Write` permit on the table.
    fn add_to_counters(&self, permit: Permit, counters: CounterRequest, completion: Completion<()>);
    /// Reads a page of rows. Needs a `Read` permit on the table.
    fn read(&self, permit: Permit, read: ReadRequest, completion: Completion<Page>);
    /// Makes a conditional write. Needs a `Write` permit on the table.
    fn compare_and_set(&self, permit: Permit, cas: CasRequest, completion: Completion<CasOutcome>);
    /// Estimates the size of a table's data on this node, from statistics. The number of partitions may be too high if
    /// partitions were deleted, or changed over a long time. Needs a `Read` permit on the table.
    fn estimate_size(&self, permit: Permit, size: SizeRequest, completion: Completion<TableSize>);
    /// Adds the entries of an index for all rows that this node stores. Needs a `Write` permit on the index
    /// ([`crate::Index::id`]). The caller must know the index from the schema of this node.
    fn build_index(&self, permit: Permit, index: TableId, completion: Completion<()>);
}
