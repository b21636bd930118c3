//! Executes conditional writes and serial reads with Paxos ([`quorum::paxos`]).
//!
//! - `driver` runs the Paxos rounds that begin on this node. A round consists of a proposer and its `operation`. This
//!   node need not store the partition.
//! - `acceptor_store` contains the acceptors of this node, for all partitions that it stores. Their requests come from
//!   rounds on this node or on others.
//! - `remote_requests` carries requests and replies between nodes.
//!
//! If a node dies after an acceptance became durable, the next proposer for the partition finds the unfinished decree
//! and completes it first.
//!
//! **Changes of the owners.** The version of the ring is the epoch of the electorate. Acceptors accept requests of
//! their own version and of the one before, because the majorities of neighbouring versions overlap. New owners get
//! rows, but no states of acceptors. Instead, the old owners [`settle`] each partition before its rows are copied.

mod acceptor_store;
mod driver;
mod operation;
mod remote_requests;

use std::sync::Arc;

use api::{Completion, Consistency, Page, ReadRequest, Selection, Slice, on_completion};
use core_types::Error;
use lsm::{
    ReadSpec,
    tree::{ReadTier, TreeError},
};

use crate::{
    context::TablesContext,
    host::TablesEvent,
    paxos_event::{PartitionId, PaxosEvent},
};

pub use acceptor_store::{newest_commit, unfinished_since};
pub use driver::PaxosDriver;
pub(crate) use remote_requests::PaxosService;

/// Memory of a Paxos round that finishes a decree, in bytes, without the partition key.
const FINISHING_BYTES: usize = 1024;

/// Begins a Paxos round that finishes the unfinished decree of a partition, if there is one. Its outcome is not
/// reported.
pub fn finish_decree(context: &Arc<TablesContext>, partition: PartitionId) {
    let (completion, _outcome) = api::completion();
    settle(context, partition, Consistency::Serial, completion);
}

/// Finishes the unfinished decree of a partition, if there is one, and makes its newest commit known to a majority.
/// While owners change, these are majorities of the old and of the new ones. `level` is a serial consistency level.
pub fn settle(
    context: &Arc<TablesContext>,
    (table, key): PartitionId,
    level: Consistency,
    completion: Completion<()>,
) {
    let reservation = match context.admit(FINISHING_BYTES + key.len()) {
        Ok(reservation) => reservation,
        Err(cause) => return completion.complete(Err(cause)),
    };
    let read = ReadRequest {
        table,
        selection: Selection::Partition { key, slices: vec![Slice::all()], reversed: false },
        after: None,
        columns: None,
        limit_rows: 1,
        limit_bytes: 1,
        now_seconds: 0,
        consistency: level,
    };
    let completion = on_completion(move |page: Result<Page, Error>| completion.complete(page.map(drop)));
    context.post(TablesEvent::Paxos(PaxosEvent::Read { read, completion, reservation }));
}

/// Reads from this node's own data. Returns the rows if they are in memory. Otherwise a thread that may wait for the
/// disk reads them, and calls `later`.
fn read_here(
    context: &Arc<TablesContext>,
    spec: ReadSpec,
    later: impl FnOnce(&TablesContext, Result<Page, Error>) + Send + 'static,
) -> Option<Result<Page, Error>> {
    match context.store.read(&spec, ReadTier::Memory) {
        Err(TreeError::WouldBlock) => {
            let own = context.clone();
            context.read_pool.submit(Box::new(move |turn| {
                let page = turn.and_then(|()| Ok(own.store.read(&spec, ReadTier::Disk)?));
                later(&own, page);
            }));
            None
        }
        found => Some(found.map_err(Error::from)),
    }
}
