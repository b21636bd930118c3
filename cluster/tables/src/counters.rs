//! Adds numbers to counters.
//!
//! The value of a counter is the sum of its elements, one for each node. A node changes only its own element, the
//! *subtotal*: it reads the subtotal, adds to it, and writes the result with a later timestamp. No other write may come
//! in between, so each partition has only one such write at a time. Requests that arrive in the meantime wait, and the
//! next write contains all of them. So one sync of the log is enough for all waiting requests.
//!
//! If other nodes store the partition too, they get the new subtotals as soon as this node has them on disk. The next
//! write does not wait for the other nodes, because later subtotals replace earlier ones.
//!
//! A request may wait while the owners of the partition change. So it is rejected if its owners were chosen too long
//! ago when the subtotals enter the log ([`TablesContext::check_ring`]).
//!
//! No thread is blocked meanwhile. The thread that completes a write begins the next one.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    sync::{Arc, Weak},
};

use api::Increment;
use bytes::Bytes;
use core_types::{
    Cell, ColumnId, Element, Encoder, Error, ErrorKind, Lsn, MIN_TIMESTAMP, Mutation, NodeId,
    PartitionChange, Selection, Slice, TableId,
};
use lsm::{
    RawPage, ReadSpec,
    tree::{ReadTier, TreeError},
};
use runtime::sync::{Mutex, MutexGuard};
use wal::{AppendCallback, LogWriter};

use crate::{
    context::TablesContext,
    log_record::append,
    paxos_event::PartitionId,
    write_round::{ClientWrite, replicate},
};

/// Maximum number of rows that a write reads on the calling thread. The calling thread is often that of the log, where
/// a longer read would delay all other writes.
const QUICK_ROWS: usize = 100;

/// A client's request to add to counters of one partition.
pub(crate) struct CounterUpdate {
    pub(crate) increments: Vec<Increment>,
    pub(crate) client: ClientWrite,
    /// Version of the ring when the owners were chosen that must confirm the request.
    pub(crate) ring_version: u64,
}

/// Writes this node's subtotals of all counters.
pub(crate) struct CounterWriter {
    context: Arc<TablesContext>,
    log: LogWriter,
    local: NodeId,
    /// Partitions with a write in progress, each with the requests that wait for the next write.
    partitions: Mutex<BTreeMap<PartitionId, Vec<CounterUpdate>>>,
}

impl CounterWriter {
    pub(crate) fn new(context: Arc<TablesContext>, log: LogWriter, local: NodeId) -> CounterWriter {
        CounterWriter { context, log, local, partitions: Mutex::default() }
    }

    /// Adds numbers to counters, and answers the client when enough owners have the new subtotals on disk.
    pub(crate) fn add(self: &Arc<Self>, partition: PartitionId, update: CounterUpdate) {
        match self.lock().entry(partition.clone()) {
            Entry::Occupied(mut waiting) => return waiting.get_mut().push(update),
            Entry::Vacant(idle) => _ = idle.insert(Vec::new()),
        }
        self.begin(partition, vec![update]);
    }

    /// Begins a write: reads the stored subtotals, on this thread if they are few and in memory.
    fn begin(self: &Arc<Self>, partition: PartitionId, updates: Vec<CounterUpdate>) {
        let slices = rows_of(&updates);
        let is_quick = slices.len() <= QUICK_ROWS;
        let spec = spec_of(&partition, slices);
        match is_quick.then(|| self.context.store.read_raw(&spec, ReadTier::Memory)) {
            None | Some(Err(TreeError::WouldBlock)) => {}
            Some(stored) => return self.write(partition, updates, stored.map_err(Error::from)),
        }
        let own = self.clone();
        self.context.read_pool.submit(Box::new(move |turn| {
            let stored = turn.and_then(|()| Ok(own.context.store.read_raw(&spec, ReadTier::Disk)?));
            own.write(partition, updates, stored);
        }));
    }

    /// Appends the new subtotals to the log.
    fn write(
        self: &Arc<Self>,
        partition: PartitionId,
        updates: Vec<CounterUpdate>,
        stored: Result<RawPage, Error>,
    ) {
        let _preparation = self.context.preparations.begin();
        let updates = self.reject_outdated(partition.0, updates);
        if updates.is_empty() {
            return self.end(partition, Ok(()));
        }
        let now_micros = self.context.timestamps.next(&self.log);
        let increments = updates.iter().flat_map(|update| &update.increments);
        let stored = stored.as_ref().map_err(Error::clone);
        let changes = stored.and_then(|stored| new_subtotals(self.local, stored, increments, now_micros));
        let changes = match changes {
            Ok(changes) => changes,
            Err(cause) => {
                fail(updates, &self.context, &cause);
                return self.end(partition, Err(cause));
            }
        };
        let mutation = Mutation { table: partition.0, key: partition.1.clone(), changes };
        let mut payload = Encoder::with_capacity(mutation.memory_bytes());
        mutation.encode(&mut payload);
        let pending = PendingUpdates {
            writer: Arc::downgrade(self),
            context: self.context.clone(),
            local: self.local,
            partition,
            mutation,
            updates,
        };
        append(&self.log, &payload.into_vec(), Box::new(pending));
    }

    /// Rejects the updates whose owners were chosen too long ago, and returns the others.
    fn reject_outdated(&self, table: TableId, updates: Vec<CounterUpdate>) -> Vec<CounterUpdate> {
        // Usually, one check is enough for all of them.
        if self.context.check_ring(table, oldest_ring(&updates)).is_ok() {
            return updates;
        }
        let mut accepted = Vec::with_capacity(updates.len());
        for update in updates {
            match self.context.check_ring(table, update.ring_version) {
                Ok(()) => accepted.push(update),
                Err(cause) => update.client.fail(&self.context, &cause),
            }
        }
        accepted
    }

    /// Ends a write, and begins the next one with the requests that have waited. If the write has failed, they fail
    /// too, because the next write would most likely fail for the same reason.
    fn end(self: &Arc<Self>, partition: PartitionId, outcome: Result<(), Error>) {
        let Err(cause) = outcome else {
            if let Some(updates) = self.next_updates(&partition) {
                self.begin(partition, updates);
            }
            return;
        };
        // The outcome of these requests is certain: they were not part of the write, so they had no effect.
        let cause = match cause.kind {
            ErrorKind::Uncertain { .. } => Error::busy(cause.message),
            _ => cause,
        };
        let waiting = self.lock().remove(&partition).unwrap_or_default();
        fail(waiting, &self.context, &cause);
    }

    /// Returns the requests for the next write of a partition, as many as fit into one record of the log. Returns
    /// `None` if no requests wait. The partition then has no write in progress any more.
    fn next_updates(&self, partition: &PartitionId) -> Option<Vec<CounterUpdate>> {
        let limit = self.context.settings.max_record_bytes as usize;
        let mut partitions = self.lock();
        let waiting = partitions.get_mut(partition)?;
        let mut bytes = 0;
        let fits = |update: &&CounterUpdate| {
            bytes += increments_bytes(&update.increments);
            partition_bytes(&partition.1) + bytes <= limit
        };
        // Each request fits into a record of its own, because longer ones were rejected.
        let count = waiting.iter().take_while(fits).count();
        if count == 0 {
            partitions.remove(partition);
            return None;
        }
        Some(waiting.drain(..count).collect())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<PartitionId, Vec<CounterUpdate>>> {
        self.partitions.lock()
    }
}

/// A write of subtotals that was appended to the log and is not durable yet. The queue of the log owns this value.
struct PendingUpdates {
    /// Begins the next write. This is not an [`Arc`], because the writer contains the log, and the log must not keep
    /// itself alive.
    writer: Weak<CounterWriter>,
    context: Arc<TablesContext>,
    local: NodeId,
    partition: PartitionId,
    mutation: Mutation,
    updates: Vec<CounterUpdate>,
}

impl AppendCallback for PendingUpdates {
    fn on_durable(self: Box<Self>, outcome: Result<Lsn, Error>) {
        let PendingUpdates { writer, context, local, partition, mutation, updates } = *self;
        let applied = outcome.and_then(|lsn| context.apply(lsn, std::slice::from_ref(&mutation)));
        match &applied {
            Ok(()) => {
                let ring_version = oldest_ring(&updates);
                let clients = updates.into_iter().map(|update| update.client).collect();
                replicate(&context, local, mutation, ring_version, clients);
            }
            Err(cause) => fail(updates, &context, cause),
        }
        if let Some(writer) = writer.upgrade() {
            writer.end(partition, applied);
        }
    }
}

/// Returns the lowest version of the ring with which the owners of an update were chosen.
fn oldest_ring(updates: &[CounterUpdate]) -> u64 {
    updates.iter().map(|update| update.ring_version).min().unwrap_or(0)
}

/// Answers clients whose additions were not written.
fn fail(updates: Vec<CounterUpdate>, context: &TablesContext, cause: &Error) {
    updates.into_iter().for_each(|update| update.client.fail(context, cause));
}

/// Returns an upper bound for the size of a log record that adds to counters of the partition `key`, in bytes. The
/// increments are not included.
pub(crate) fn partition_bytes(key: &Bytes) -> usize {
    24 + key.len()
}

/// Returns an upper bound for the bytes that these increments add to a record.
pub(crate) fn increments_bytes(increments: &[Increment]) -> usize {
    increments.iter().map(|increment| 48 + increment.clustering.len()).sum()
}

/// Returns the rows that the updates change.
fn rows_of(updates: &[CounterUpdate]) -> Vec<Slice> {
    let increments = updates.iter().flat_map(|update| &update.increments);
    let rows: BTreeSet<&Bytes> = increments.map(|increment| &increment.clustering).collect();
    rows.into_iter().map(|row| Slice::row(row.clone())).collect()
}

/// Returns the specification of a raw read of the rows in `slices`. Only a raw read returns deletions, and the new
/// subtotals must have later timestamps than all deletions.
fn spec_of((table, key): &PartitionId, slices: Vec<Slice>) -> ReadSpec {
    let selection = Selection::Partition { key: key.clone(), slices, reversed: false };
    ReadSpec { selection, ..ReadSpec::partition(*table, key.clone(), 0) }
}

/// Returns the changes that add `increments` to the subtotals of the node `local`. `stored` contains everything that is
/// stored for the rows.
fn new_subtotals<'a>(
    local: NodeId,
    stored: &'a RawPage,
    increments: impl Iterator<Item = &'a Increment>,
    now_micros: i64,
) -> Result<Vec<PartitionChange>, Error> {
    let element_key = Bytes::copy_from_slice(&local.0.to_be_bytes());
    let (mut subtotals, newest) = stored_subtotals(&element_key, stored)?;
    let mut changed = BTreeSet::new();
    for Increment { clustering, column, delta } in increments {
        let subtotal = subtotals.entry((clustering, *column)).or_insert(0);
        *subtotal = subtotal.wrapping_add(*delta);
        changed.insert((clustering, *column));
    }
    // A client may have chosen a later timestamp, so the clock alone does not suffice.
    let timestamp = now_micros.max(newest.saturating_add(1));
    let mut changes: Vec<PartitionChange> = Vec::new();
    for (clustering, column) in changed {
        let subtotal = Bytes::copy_from_slice(&subtotals[&(clustering, column)].to_be_bytes());
        let element = Element { column, key: element_key.clone(), cell: Cell::live(timestamp, subtotal) };
        match changes.last_mut() {
            Some(PartitionChange::Row { clustering: last, elements, .. }) if *last == *clustering => {
                elements.push(element);
            }
            _ => changes.push(PartitionChange::Row {
                clustering: clustering.clone(),
                cells: Vec::new(),
                elements: vec![element],
            }),
        }
    }
    Ok(changes)
}

/// Subtotals by clustering key and column.
type Subtotals<'a> = BTreeMap<(&'a Bytes, ColumnId), i64>;

/// Returns the subtotals in the elements with the key `element_key`, and the latest timestamp of everything in
/// `stored`.
fn stored_subtotals<'a>(element_key: &Bytes, stored: &'a RawPage) -> Result<(Subtotals<'a>, i64), Error> {
    let (mut subtotals, mut newest) = (Subtotals::new(), MIN_TIMESTAMP);
    for change in stored.mutations.iter().flat_map(|mutation| &mutation.changes) {
        match change {
            PartitionChange::DeletePartition { timestamp, .. }
            | PartitionChange::DeleteRows { timestamp, .. } => newest = newest.max(*timestamp),
            PartitionChange::Row { clustering, cells, elements } => {
                let own_cells = cells.iter().map(|(_, cell)| cell.timestamp);
                newest = own_cells.fold(newest, i64::max);
                for Element { column, key, cell } in elements {
                    newest = newest.max(cell.timestamp);
                    if let Some(value) = cell.value.as_ref().filter(|_| key == element_key) {
                        let value = <[u8; 8]>::try_from(&value[..])
                            .map_err(|_| Error::corrupt("the value of a counter does not have 8 bytes"))?;
                        subtotals.insert((clustering, *column), i64::from_be_bytes(value));
                    }
                }
            }
        }
    }
    Ok((subtotals, newest))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const COLUMN: ColumnId = ColumnId(5);

    fn element(node: u64, timestamp: i64, subtotal: i64) -> Element {
        let cell = Cell::live(timestamp, Bytes::copy_from_slice(&subtotal.to_be_bytes()));
        Element { column: COLUMN, key: Bytes::copy_from_slice(&node.to_be_bytes()), cell }
    }

    fn row(clustering: &'static [u8], elements: Vec<Element>) -> PartitionChange {
        PartitionChange::Row { clustering: Bytes::from_static(clustering), cells: Vec::new(), elements }
    }

    fn increment(clustering: &'static [u8], delta: i64) -> Increment {
        Increment { clustering: Bytes::from_static(clustering), column: COLUMN, delta }
    }

    #[test]
    fn only_the_subtotal_of_this_node_grows_and_it_is_newer_than_everything_stored() {
        let changes = vec![
            PartitionChange::delete_partition(90),
            row(b"a", vec![element(1, 100, 7), element(2, 110, 1_000)]),
            row(b"c", vec![element(1, 95, i64::MAX)]),
        ];
        let mutation = Mutation { table: TableId(1), key: Bytes::new(), changes };
        let stored = RawPage { mutations: vec![mutation], ..RawPage::default() };
        let increments = [increment(b"b", -4), increment(b"a", 2), increment(b"a", 3), increment(b"c", 1)];
        for (now, timestamp) in [(5, 111), (500, 500)] {
            let changes = new_subtotals(NodeId(1), &stored, increments.iter(), now).unwrap();
            let expected = [
                row(b"a", vec![element(1, timestamp, 12)]),
                row(b"b", vec![element(1, timestamp, -4)]),
                row(b"c", vec![element(1, timestamp, i64::MIN)]),
            ];
            assert_eq!(changes, expected);
        }
    }

    #[test]
    fn a_record_is_not_longer_than_estimated() {
        let long = Bytes::from(vec![7; 300]);
        let increment = |nth: usize| Increment {
            clustering: long.slice(nth / 2..),
            column: ColumnId(u32::MAX - nth as u32),
            delta: 1,
        };
        let increments: Vec<Increment> = (0..200).map(increment).collect();
        let changes = new_subtotals(NodeId(1), &RawPage::default(), increments.iter(), 1).unwrap();
        let mut out = Encoder::new();
        Mutation { table: TableId(1), key: long.clone(), changes }.encode(&mut out);
        assert!(out.len() <= partition_bytes(&long) + increments_bytes(&increments));
    }
}
