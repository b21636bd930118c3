//! Reads rows from as many of their owners as the consistency level requires.
//!
//! If this node's own data suffices, the calling thread reads it, as on a single node. Otherwise, or if this data is
//! damaged:
//!
//! - `owners` reads rows that have the same owners. It asks as many of them as necessary, merges their answers, and
//!   brings stale owners up to date before the client gets the page. While owners change, these are old and new ones.
//! - `token_range` reads a range of tokens whose rows have different owners, one part after the other.
//! - `index` reads the entries of an index, which are on the nodes that store the indexed rows.
//! - `service` answers the requests of other nodes. Its messages are in `answer`.
//!
//! Every answer counts only if the node that gives it still accepts the ring version of the plan after reading
//! (`own_data`). Otherwise, its rows could have moved away during the read.

mod answer;
mod gathering;
mod index;
mod own_data;
mod owners;
mod repair;
mod replica_request;
mod service;
mod token_range;

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use api::{Completion, Consistency, Page, ReadRequest, RingRange, Selection, on_completion};
use core_types::{ColumnId, Error, ErrorKind, Hlc, NodeId, ReplicaFailures, token_of};
use lsm::ReadSpec;
use quorum::{Replicas, Requirement};
use wal::LogWriter;

use crate::{
    context::TablesContext,
    table_info::{TableInfo, rows_moved},
};
use own_data::{read_in_memory, read_on_disk};
use owners::{AskedOwners, OwnersRead};
use replica_request::ReplicaRequest;

pub(crate) use service::ReadService;

/// Maximum number of rows that a conditional write or a serial read scans. Such an operation reads only one page.
pub(crate) const ROUND_ROWS_MAX: u64 = 10_000;
/// Time limit for reading rows of one partition. The same as Cassandra's `read_request_timeout`.
const PARTITION_LIMIT: Duration = Duration::from_secs(5);
/// Time limit for reading a range of tokens. The same as Cassandra's `range_request_timeout`.
const RANGE_LIMIT: Duration = Duration::from_secs(10);

/// Converts a read request to the [`ReadSpec`] that all replicas get. The page ends after `scan_rows` scanned rows.
pub(crate) fn spec_of(read: ReadRequest, dropped_columns: Vec<ColumnId>, scan_rows: u64) -> ReadSpec {
    ReadSpec {
        table: read.table,
        selection: read.selection,
        after: read.after,
        columns: read.columns,
        dropped_columns,
        limit_rows: read.limit_rows,
        limit_bytes: read.limit_bytes,
        scan_rows,
        now_seconds: read.now_seconds,
    }
}

/// Returns whether `node` has all rows that a read selects.
fn has_selected(info: &TableInfo, node: NodeId, read: &ReadRequest) -> bool {
    let has_rows = |range: &RingRange| info.ring.readers(range).contains(&node);
    info.is_only_here
        || match &read.selection {
            Selection::Partition { key, .. } if info.index_of.is_none() => {
                has_rows(info.ring.range_of(token_of(key)))
            }
            // The entries of an index are on all nodes that store indexed rows.
            _ => info.ring.ranges.iter().all(has_rows),
        }
}

/// Reads rows from several nodes.
pub(crate) struct ReplicaReader {
    context: Arc<TablesContext>,
    log: LogWriter,
    local: NodeId,
}

impl ReplicaReader {
    pub(crate) fn new(context: Arc<TablesContext>, log: LogWriter, local: NodeId) -> ReplicaReader {
        ReplicaReader { context, log, local }
    }

    /// Reads a page from as many owners of the rows as the consistency level requires. The page ends after `scan_rows`
    /// scanned rows. At a quorum level, a later read never returns older data, because stale owners get what they lack
    /// before the first read is answered.
    ///
    /// A serial level counts as the corresponding quorum level: only a Paxos round makes the read linearizable.
    pub(crate) fn read_rows(
        self: &Arc<Self>,
        read: ReadRequest,
        scan_rows: u64,
        completion: Completion<Page>,
    ) {
        let own_read = |info: &TableInfo| {
            let suffices = info.needs_one(read.consistency) && has_selected(info, self.local, &read);
            suffices.then(|| (info.dropped_columns.to_vec(), info.ring.version))
        };
        let level = read.consistency;
        match self.context.with_info(read.table, own_read) {
            Ok(Some((dropped_columns, ring_version))) => {
                let spec = spec_of(read, dropped_columns, scan_rows);
                // Unlike `read_own`, this needs a counted reference to the reader only if the disk is read. All threads
                // would change the count.
                if let Some(page) = read_in_memory(&self.context, &spec, ring_version) {
                    return self.finish_own_read(spec, level, page, completion);
                }
                let reader = self.clone();
                read_on_disk(&self.context, spec, ring_version, move |spec, page| {
                    reader.finish_own_read(spec, level, page, completion);
                });
            }
            Ok(None) => self.read(spec_of(read, Vec::new(), scan_rows), level, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Creates the [`ReadJob`] of a read. Its time limit begins now.
    fn job(self: &Arc<Self>, spec: &ReadSpec, level: Consistency) -> Result<ReadJob, Error> {
        let limit = match spec.selection {
            Selection::Partition { .. } => PARTITION_LIMIT,
            Selection::Tokens { .. } => RANGE_LIMIT,
        };
        Ok(ReadJob {
            reader: Arc::downgrade(self),
            context: self.context.clone(),
            local: self.local,
            level,
            deadline: self.context.clock.time_since_boot() + limit,
            begun_at: self.context.hybrid_now(),
            info: self.context.table_info(spec.table)?,
        })
    }

    /// Sends each of these owners what it lacks of some rows in a partition. The rows are those that `read` selects.
    /// Its consistency level does not matter. Fails if one of the nodes cannot get the rows, or is no owner any more.
    pub(crate) fn equalize(
        self: &Arc<Self>,
        read: ReadRequest,
        owners: Vec<NodeId>,
        completion: Completion<()>,
    ) {
        let spec = spec_of(read.clone(), Vec::new(), ROUND_ROWS_MAX);
        let job = match self.job(&spec, read.consistency) {
            Ok(job) => job,
            Err(cause) => return completion.complete(Err(cause)),
        };
        // A former owner may still have rows that the owners have deleted, and whose deletions they have purged.
        let is_owner = |node: &NodeId| match &read.selection {
            Selection::Partition { key, .. } => job.info.ring.range_of(token_of(key)).owners.contains(node),
            Selection::Tokens { .. } => false,
        };
        if !owners.iter().all(is_owner) {
            return completion.complete(Err(rows_moved()));
        }
        let (reader, next_owners) = (job.reader.clone(), owners.clone());
        let answered = on_completion(move |page: Result<Page, Error>| match page {
            Ok(Page { resume_from: Some(end), .. }) => {
                // Without the reader, the node is stopping. Dropping the completion reports this.
                if let Some(reader) = reader.upgrade() {
                    reader.equalize(ReadRequest { after: Some(end), ..read }, next_owners, completion);
                }
            }
            page => completion.complete(page.map(drop)),
        });
        let request = Arc::new(ReplicaRequest { job, spec });
        OwnersRead { request, owners: AskedOwners::Each(owners) }.begin(answered);
    }

    /// Reads rows from each of these nodes that is alive, whatever the ring says. Fails if one of them does not answer.
    pub(crate) fn read_each(
        self: &Arc<Self>,
        read: ReadRequest,
        nodes: &[NodeId],
        completion: Completion<Vec<(NodeId, Page)>>,
    ) {
        let level = read.consistency;
        let spec = spec_of(read, Vec::new(), ROUND_ROWS_MAX);
        let begun = self.job(&spec, level).and_then(|job| Ok((job.replicas(nodes)?, job)));
        let (replicas, job) = match begun {
            Ok(begun) => begun,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let requirement = Requirement::of_all(&replicas, replicas.alive().count() as u32);
        gathering::gather(Arc::new(ReplicaRequest { job, spec }), (replicas, requirement), completion);
    }

    /// Completes a read for which this node's data suffices. If this node cannot read its data, another owner answers.
    fn finish_own_read(
        self: &Arc<Self>,
        spec: ReadSpec,
        level: Consistency,
        page: Result<Page, Error>,
        completion: Completion<Page>,
    ) {
        let has_other_owners = || self.context.with_info(spec.table, |info| !info.is_only_here) == Ok(true);
        match page {
            Err(cause) if is_disk_failure(&cause) && has_other_owners() => self.read(spec, level, completion),
            page => completion.complete(page),
        }
    }

    /// Reads a page from as many owners as the level requires. The dropped columns in `spec` are not used.
    fn read(self: &Arc<Self>, spec: ReadSpec, level: Consistency, completion: Completion<Page>) {
        let job = match self.job(&spec, level) {
            Ok(job) => job,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let spec = ReadSpec { dropped_columns: job.info.dropped_columns.to_vec(), ..spec };
        if job.info.index_of.is_some() {
            return index::read(job, spec, completion);
        }
        match &spec.selection {
            Selection::Tokens { first, last } => {
                let range = (*first, *last);
                token_range::read(job, spec, range, completion);
            }
            Selection::Partition { key, .. } => {
                let range = job.info.ring.range_of(token_of(key)).clone();
                let owners = AskedOwners::Enough { range, failed: Vec::new() };
                OwnersRead { request: Arc::new(ReplicaRequest { job, spec }), owners }.begin(completion);
            }
        }
    }
}

/// Properties that all requests of a client's read share.
#[derive(Clone)]
struct ReadJob {
    /// Not an [`Arc`], because the reader contains the log, and the log must not keep itself alive: its queue may
    /// contain a repair of this node for which the read waits.
    reader: Weak<ReplicaReader>,
    context: Arc<TablesContext>,
    local: NodeId,
    info: Arc<TableInfo>,
    level: Consistency,
    /// Time since the start of the computer at which the read fails.
    deadline: Duration,
    /// Time at which the read has begun. What it sends to stale owners was read from storage afterwards.
    begun_at: Hlc,
}

impl ReadJob {
    /// Returns the owners of a range that may answer, nearest first, and how many of them must. Leaves out those that
    /// have `failed`.
    fn plan(&self, range: &RingRange, failed: &[NodeId]) -> Result<(Replicas, Requirement), Error> {
        let region = &self.context.settings.region;
        self.context.plan_read(self.level, &self.info, range, failed, region)
    }

    /// Returns these nodes as replicas, whatever the ring says.
    fn replicas(&self, nodes: &[NodeId]) -> Result<Replicas, Error> {
        Ok(Replicas::new(nodes.iter().map(|node| (*node, self.context.is_alive(*node))))?)
    }

    fn time_left(&self) -> Duration {
        self.context.clock.time_until(self.deadline)
    }
}

/// Returns whether an error of one replica ends the whole read. Otherwise, another replica may answer.
fn ends_read(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::NotFound | ErrorKind::Moved)
}

/// Returns whether a node could not read its own rows, because its files are damaged or the disk has failed.
fn is_disk_failure(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::Corrupt | ErrorKind::Uncertain { .. })
}

/// Returns the error of a read to which `received` replicas have answered, instead of `required`. `errors` contains the
/// errors of the other replicas, in the order in which they have arrived.
fn too_few_answers(received: u32, required: u32, errors: Vec<(NodeId, Error)>) -> Error {
    let reasons = errors.iter().map(|(node, error)| (*node, error.kind)).collect();
    let timeout = ErrorKind::Uncertain { received, required };
    // The last error that is not transient, or else the last one.
    let cause = errors.into_iter().map(|(_, error)| error).max_by_key(|error| !error.kind.is_transient());
    let error = match cause {
        None => Error::new(timeout, "too few replicas have answered in time"),
        Some(Error {
            kind: ErrorKind::Uncertain { .. } | ErrorKind::Unavailable { .. }, message, ..
        }) => Error::new(timeout, message),
        // The replica itself has said why it cannot answer.
        Some(cause) => cause,
    };
    error.with_replica_failures(ReplicaFailures { received, required, reasons })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the error of a read with one answer instead of two, after these errors of the nodes 1, 2 and so on.
    fn error_after(kinds: &[ErrorKind]) -> Error {
        let errors = kinds.iter().map(|kind| Error::new(*kind, format!("{kind:?}")));
        too_few_answers(1, 2, (1..).map(NodeId).zip(errors).collect())
    }

    #[test]
    fn the_error_names_all_failed_replicas_and_the_most_important_reason() {
        let timeout = ErrorKind::Uncertain { received: 1, required: 2 };
        let lost = ErrorKind::Uncertain { received: 0, required: 1 };
        for (kinds, expected) in [
            (&[lost][..], timeout),
            (&[], timeout),
            (&[ErrorKind::Corrupt, lost], ErrorKind::Corrupt),
            (&[lost, ErrorKind::Busy], ErrorKind::Busy),
            (&[ErrorKind::Corrupt, ErrorKind::NotFound], ErrorKind::NotFound),
        ] {
            let error = error_after(kinds);
            let reasons = (1..).map(NodeId).zip(kinds.iter().copied()).collect();
            let failures = ReplicaFailures { received: 1, required: 2, reasons };
            assert_eq!((error.kind, error.replica_failures), (expected, Some(Box::new(failures))));
        }
    }
}
