//! Stores mutations that some owner has already accepted, and sends such mutations to other owners.
//!
//! `accepted_at` is always the time at which the oldest content of the mutations was accepted from a client or read
//! from storage. If this was too long ago, no node stores them ([`TablesContext::check_age`]). The same is true if their
//! owners have changed too often since they were chosen ([`TablesContext::check_ring`]). Both are checked just before the
//! rows enter the log. So when a node has a new ring, [`await_accepted_writes`] waits for all rows that it has accepted
//! with earlier ones.
//!
//! Code that reads rows and sends them to other owners must look at the ring first, and pass its version on
//! ([`planned_schema`]). A node that has given up the rows could otherwise bring back what was deleted since.

use std::{sync::Arc, time::Duration, vec};

use api::{Completion, EntryOrigin, on_completion};
use bytes::Bytes;
use core_types::{Encoder, Error, ErrorKind, Hlc, Lsn, Mutation, NodeId, PartitionChange, TableId};
use rpc::ServiceId;
use wal::LogWriter;

use crate::{
    context::TablesContext,
    log_record::{append, encode_record},
    table_info::{TableInfo, range_of, rows_moved},
    write_messages::{StoreRequest, mutations_bytes},
    write_parts::split_completion,
};

pub(crate) use crate::write_messages::SenderSchema;

/// Size in bytes above which mutations are sent or stored in several parts. Each part becomes one record of the log,
/// together with its index entries. If the log's limit is lower, a quarter of this limit applies.
const REQUEST_BYTES: usize = 1 << 20;

// Storing.

/// Appends mutations to this node's log as one record, together with the index entries that follow from them. Applies
/// them when they are durable, and then calls `done`. This node must store their partitions.
pub fn append_mutations(
    context: &Arc<TablesContext>,
    log: &LogWriter,
    mutations: Vec<Mutation>,
    done: impl FnOnce(Result<(), Error>) + Send + 'static,
) {
    let schema = planned_schema(context, Vec::new(), context.hybrid_now());
    append_planned(context, log, mutations, &schema, done);
}

/// Works like [`append_mutations`], for mutations that may be older.
fn append_planned(
    context: &Arc<TablesContext>,
    log: &LogWriter,
    mutations: Vec<Mutation>,
    schema: &SenderSchema,
    done: impl FnOnce(Result<(), Error>) + Send + 'static,
) {
    let record = encode_record(&mutations).into();
    append_record(context, log, mutations, record, schema, done);
}

/// Calls `done` when everything that this node has accepted before can be read.
pub fn await_accepted_writes(
    context: &Arc<TablesContext>,
    log: &LogWriter,
    done: impl FnOnce(Result<(), Error>) + Send + 'static,
) {
    let (own, log) = (context.clone(), log.clone());
    context.read_pool.submit(Box::new(move |turn| {
        if let Err(cause) = turn {
            return done(Err(cause));
        }
        own.preparations.wait_for_earlier();
        // The log applies its records in order. When this empty record is applied, all earlier ones are too.
        append_mutations(&own, &log, Vec::new(), done);
    }));
}

/// Stores mutations that this node lacks, like [`append_mutations`]. Reserves memory for them, and writes several
/// records if a single one would be too long. After an error, this node may have some of the changes. `schema` says
/// when the mutations were accepted, and with which rings this node was chosen.
pub fn store_mutations(
    context: &Arc<TablesContext>,
    log: &LogWriter,
    mutations: Vec<Mutation>,
    schema: SenderSchema,
    done: impl FnOnce(Result<(), Error>) + Send + 'static,
) {
    let reservation = match context.admit_mutations(&mutations) {
        Ok(reservation) => reservation,
        Err(cause) => return done(Err(cause)),
    };
    let stored = on_completion(move |outcome: Result<(), Error>| {
        drop(reservation);
        done(outcome);
    });
    let parts = in_parts(mutations, part_bytes_max(context));
    let completions = split_completion(stored, parts.len());
    for (part, completion) in parts.into_iter().zip(completions) {
        append_planned(context, log, part, &schema, move |outcome| completion.complete(outcome));
    }
}

/// Works like [`store_mutations`], for mutations that fit into one record. `record` contains the encoded mutations.
pub(crate) fn append_record(
    context: &Arc<TablesContext>,
    log: &LogWriter,
    mut mutations: Vec<Mutation>,
    record: Bytes,
    schema: &SenderSchema,
    done: impl FnOnce(Result<(), Error>) + Send + 'static,
) {
    let _preparation = context.preparations.begin();
    if let Err(cause) = check_acceptance(context, &mutations, schema) {
        return done(Err(cause));
    }
    let entries = match context.index_entries_of(&mutations, EntryOrigin::Accepted) {
        Ok(entries) => entries,
        Err(cause) if cause.kind == ErrorKind::Invalid => {
            return append_halves((context, log), mutations, schema, cause, on_completion(done));
        }
        Err(cause) => return done(Err(cause)),
    };
    let record = with_entries(record, &entries);
    mutations.extend(entries);
    let own = context.clone();
    let callback = move |outcome: Result<Lsn, Error>| {
        done(outcome.and_then(|lsn| own.apply(lsn, &mutations)));
    };
    append(log, &record, Box::new(callback));
}

/// Stores mutations in two records, because their index entries are too large for a single one, as `cause` says. This
/// happens only to rows that were written in several parts, such as long collections.
fn append_halves(
    (context, log): (&Arc<TablesContext>, &LogWriter),
    mut mutations: Vec<Mutation>,
    schema: &SenderSchema,
    cause: Error,
    completion: Completion<()>,
) {
    let Some(second_half) = split_in_half(&mut mutations) else { return completion.complete(Err(cause)) };
    for (half, completion) in [mutations, second_half].into_iter().zip(split_completion(completion, 2)) {
        append_planned(context, log, half, schema, move |outcome| completion.complete(outcome));
    }
}

/// Rejects mutations that are too old, and those of partitions that this node does not store any more. Must be called
/// just before the mutations enter the queue of the log, while a [preparation](crate::preparations) is in progress.
fn check_acceptance(
    context: &TablesContext,
    mutations: &[Mutation],
    schema: &SenderSchema,
) -> Result<(), Error> {
    context.check_age(schema.accepted_at)?;
    schema.rings.iter().try_for_each(|(table, version)| context.check_ring(*table, *version))?;
    let local = context.published.local;
    mutations.iter().try_for_each(|mutation| {
        let is_accepted =
            |info: &TableInfo| info.is_only_here || range_of(info, &mutation.key).accepts(local);
        if context.with_info(mutation.table, is_accepted)? { Ok(()) } else { Err(rows_moved()) }
    })
}

/// Removes and returns about half of the mutations, or of the changes of a single one. Returns `None` if there is only
/// one cell.
pub fn split_in_half(mutations: &mut Vec<Mutation>) -> Option<Vec<Mutation>> {
    if let [only] = &mut mutations[..] {
        let changes = split_off_half(&mut only.changes)?;
        return Some(vec![Mutation { table: only.table, key: only.key.clone(), changes }]);
    }
    Some(mutations.split_off(mutations.len() / 2))
}

/// Adds index entries to a record of the log.
pub(crate) fn with_entries(record: Bytes, entries: &[Mutation]) -> Bytes {
    if entries.is_empty() {
        return record;
    }
    let mut out = Encoder::with_capacity(record.len() + mutations_bytes(entries));
    out.raw(&record);
    entries.iter().for_each(|entry| entry.encode(&mut out));
    out.into_vec().into()
}

// Sending.

/// Sends mutations to another owner, which stores them like [`append_mutations`]. Calls `done` when it has all of them
/// on disk, or with the first error. Long mutations are sent in parts, so the owner may then have some of the changes.
/// The receiver must be an owner in the present ring.
pub fn send_mutations(
    context: &Arc<TablesContext>,
    to: NodeId,
    mutations: &[Mutation],
    limit: Duration,
    done: impl FnOnce(Result<(), Error>) + Send + 'static,
) {
    match present_rings(context, mutations) {
        Ok(rings) => {
            let schema = planned_schema(context, rings, context.hybrid_now());
            send_planned(context, to, mutations, &schema, limit, done);
        }
        Err(cause) => done(Err(cause)),
    }
}

/// Works like [`send_mutations`]. `schema` says when the mutations were accepted, and with which rings the receiver was
/// chosen.
pub fn send_planned(
    context: &Arc<TablesContext>,
    to: NodeId,
    mutations: &[Mutation],
    schema: &SenderSchema,
    limit: Duration,
    done: impl FnOnce(Result<(), Error>) + Send + 'static,
) {
    let requests = store_requests(schema, mutations, part_bytes_max(context)).into_iter();
    let deadline = context.clock.time_since_boot().saturating_add(limit);
    let transfer = Transfer { context: context.clone(), to, requests, deadline, done: Box::new(done) };
    transfer.send_next();
}

/// Requests that are sent to a node one after the other.
struct Transfer {
    context: Arc<TablesContext>,
    to: NodeId,
    requests: vec::IntoIter<Bytes>,
    deadline: Duration,
    done: Box<dyn FnOnce(Result<(), Error>) + Send>,
}

impl Transfer {
    fn send_next(mut self) {
        let Some(request) = self.requests.next() else { return (self.done)(Ok(())) };
        let (context, to) = (self.context.clone(), self.to);
        let time_left = context.clock.time_until(self.deadline);
        let answered = on_completion(move |answer: Result<Bytes, Error>| match answer {
            Ok(_) => self.send_next(),
            Err(cause) => (self.done)(Err(cause)),
        });
        context.rpc.call(to, ServiceId::Writes, request, time_left, answered);
    }
}

/// Returns requests that contain all mutations, each with at most `bytes_max` bytes of them if possible.
fn store_requests(schema: &SenderSchema, mutations: &[Mutation], bytes_max: usize) -> Vec<Bytes> {
    // Usually, one request is enough. This check avoids a copy of the mutations.
    if !mutations.is_empty() && mutations_bytes(mutations) <= bytes_max {
        return vec![StoreRequest::new(schema, mutations).bytes];
    }
    let parts = in_parts(mutations.to_vec(), bytes_max);
    parts.iter().map(|part| StoreRequest::new(schema, part).bytes).collect()
}

/// Returns the size in bytes above which mutations are sent and stored in several parts.
pub fn part_bytes_max(context: &TablesContext) -> usize {
    REQUEST_BYTES.min(context.settings.max_record_bytes as usize / 4)
}

/// Divides mutations into parts of at most `bytes_max` bytes. A single cell is not divided.
pub fn in_parts(mutations: Vec<Mutation>, bytes_max: usize) -> Vec<Vec<Mutation>> {
    let mut pieces = Vec::new();
    mutations.into_iter().for_each(|mutation| split(mutation, bytes_max, &mut pieces));
    let (mut parts, mut bytes): (Vec<Vec<Mutation>>, usize) = (Vec::new(), 0);
    for piece in pieces {
        bytes += piece.memory_bytes();
        match parts.last_mut().filter(|_| bytes <= bytes_max) {
            Some(part) => part.push(piece),
            None => {
                bytes = piece.memory_bytes();
                parts.push(vec![piece]);
            }
        }
    }
    parts
}

/// Splits a mutation into parts of at most `bytes_max` bytes. A single cell is not split.
fn split(mut mutation: Mutation, bytes_max: usize, parts: &mut Vec<Mutation>) {
    if mutation.memory_bytes() > bytes_max
        && let Some(changes) = split_off_half(&mut mutation.changes)
    {
        let second = Mutation { table: mutation.table, key: mutation.key.clone(), changes };
        split(mutation, bytes_max, parts);
        return split(second, bytes_max, parts);
    }
    parts.push(mutation);
}

/// Removes and returns about half of the changes. Returns `None` if there is only one cell or deletion.
fn split_off_half(changes: &mut Vec<PartitionChange>) -> Option<Vec<PartitionChange>> {
    if changes.len() > 1 {
        return Some(changes.split_off(changes.len() / 2));
    }
    let PartitionChange::Row { clustering, cells, elements } = changes.first_mut()? else { return None };
    let (cells, elements) = match (cells.len(), elements.len()) {
        (0 | 1, 0) | (0, 1) => return None,
        (count, 0) => (cells.split_off(count / 2), Vec::new()),
        (0, count) => (Vec::new(), elements.split_off(count / 2)),
        _ => (Vec::new(), std::mem::take(elements)),
    };
    Some(vec![PartitionChange::Row { clustering: clustering.clone(), cells, elements }])
}

// Agreement of sender and receiver on schema and rings.

/// Describes rows whose owners were chosen with these versions of the tables' rings. `accepted_at` is the time at which
/// the oldest of the rows was accepted from a client or read from storage.
pub fn planned_schema(context: &TablesContext, rings: Vec<(TableId, u64)>, accepted_at: Hlc) -> SenderSchema {
    SenderSchema { epoch: context.schema_epoch(), accepted_at, rings }
}

/// Adds the version of a table's ring to those of other tables. If the table already has one, keeps the lower one.
pub(crate) fn add_ring(rings: &mut Vec<(TableId, u64)>, table: TableId, version: u64) {
    match rings.iter_mut().find(|(known, _)| *known == table) {
        Some((_, known)) => *known = version.min(*known),
        None => rings.push((table, version)),
    }
}

/// Returns the present version of the ring of each table that these mutations change.
fn present_rings(context: &TablesContext, mutations: &[Mutation]) -> Result<Vec<(TableId, u64)>, Error> {
    let mut rings = Vec::new();
    for Mutation { table, .. } in mutations {
        add_ring(&mut rings, *table, context.with_info(*table, |info| info.ring.version)?);
    }
    Ok(rings)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use core_types::{Cell, ColumnId, Element};
    use lsm::{MemoryTableStore, ReadSpec};

    use super::*;
    use crate::write_messages::{WriteMessage, decode};

    const TABLE: TableId = TableId(1);

    /// Returns a row with this number of cells and elements. Each of them has 100 bytes.
    fn row(clustering: u8, cells: u32, elements: u8) -> PartitionChange {
        let cell = Cell::live(5, Bytes::from(vec![7; 100]));
        let element = |key: u8| Element {
            column: ColumnId(99),
            key: Bytes::copy_from_slice(&[key]),
            cell: cell.clone(),
        };
        PartitionChange::Row {
            clustering: Bytes::copy_from_slice(&[clustering]),
            cells: (0..cells).map(|column| (ColumnId(column), cell.clone())).collect(),
            elements: (0..elements).map(element).collect(),
        }
    }

    fn content(mutations: &[Mutation]) -> Vec<Mutation> {
        let mut store = MemoryTableStore::new();
        mutations.iter().for_each(|mutation| store.apply(mutation));
        store.read_raw(&ReadSpec::partition(TABLE, Bytes::new(), 0)).mutations
    }

    #[test]
    fn long_mutations_are_sent_in_parts() {
        let deletion = PartitionChange::delete_partition(1);
        let changes = vec![deletion, row(1, 30, 1), row(2, 0, 40), row(3, 1, 1), row(4, 1, 0)];
        let mutations = [Mutation { table: TABLE, key: Bytes::new(), changes }];
        for (bytes_max, expected) in [(1 << 20, 1..=1), (1_000, 8..=30), (10, 75..=75)] {
            let requests = store_requests(&SenderSchema::default(), &mutations, bytes_max);
            assert!(expected.contains(&requests.len()), "{} requests", requests.len());
            let mut received = Vec::new();
            for request in requests {
                assert!(request.len() < bytes_max + 300, "{} bytes", request.len());
                let WriteMessage::Store { mutations, .. } = decode(&request).unwrap().1 else {
                    panic!("another kind of request");
                };
                received.extend(mutations);
            }
            assert_eq!(content(&received), content(&mutations));
        }
    }
}
