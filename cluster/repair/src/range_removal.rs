//! Removes rows that this node does not own any more.
//!
//! When a node has given up ranges of tokens, the catalog remembers it as a *former owner* of the keyspace. Such a node
//! gets no ranges until it has reported that it stores no rows of other nodes. Otherwise, it could get a range back
//! while it still has old rows that the owners have deleted in the meantime.
//!
//! 1. The node waits until everything can be read that it has accepted as an owner, and until it would know the present
//!    ring even after a crash.
//! 2. It removes the rows that it does not own, with the states of their Paxos acceptors.
//! 3. It reports this to the catalog. If the ring has changed since, the catalog rejects the report.
//!
//! After a restart, and after each change of the ring, the node begins again.
//!
//! A node that is being decommissioned never gets ranges again, so it keeps its rows. But the cluster must not lose the
//! records of logged batches. The node therefore reports as soon as all batches are finished whose records it stores.

use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc, time::Duration};

use api::{Keyspace, NodeState, Ring};
use bytes::Bytes;
use catalog::{CatalogCommand, CommandProposer, ring_change::RingStep};
use core_types::{Error, KeyspaceId, NodeId, Selection, Slice, TableId, Token, is_injected};
use lsm::{ReadSpec, tree::ReadTier};
use multi_raft::settings::InjectedBug;
use tables::{
    TablesContext, background_task,
    batch_log_record::BatchId,
    replica_writes::await_accepted_writes,
    schema_agreement::await_durable_schema,
    table_info::{BATCH_LOG, acceptor_table, rows_moved},
};
use wal::LogWriter;

/// Time between two checks whether there is something to do.
const PAUSE: Duration = Duration::from_secs(1);
/// Maximum age of the batches for which a leaving node waits. An older one cannot be finished, because too many nodes
/// with its record are away, or were removed.
const BATCH_AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// Removes the rows of other nodes from this node.
struct RangeRemover {
    context: Arc<TablesContext>,
    log: LogWriter,
    catalog: Arc<dyn CommandProposer>,
    /// Removals that have begun since the start of this node.
    removals: BTreeMap<KeyspaceId, Removal>,
}

/// Removal of those rows of a keyspace that this node does not own.
struct Removal {
    /// Version of the ring that says which rows these are.
    ring_version: u64,
    /// Tables and indexes from which rows are removed. The states of Paxos acceptors have tables of their own.
    tables: Vec<TableId>,
}

/// From now on, removes rows when other nodes have become their owners. Must not be called if there are no other nodes,
/// because the timer would wake an idle node.
pub fn start(context: &Arc<TablesContext>, log: &LogWriter, catalog: &Arc<dyn CommandProposer>) {
    let (context, log, catalog) = (context.clone(), log.clone(), catalog.clone());
    RangeRemover { context, log, catalog, removals: BTreeMap::new() }.check_later();
}

impl RangeRemover {
    /// Takes the next step of each removal after a pause, and so on.
    fn check_later(mut self) {
        let rpc = self.context.rpc.clone();
        let check = move || {
            let keyspaces = self.due_keyspaces();
            if keyspaces.is_empty() {
                return self.check_later();
            }
            let context = self.context.clone();
            let task = async move {
                for keyspace in keyspaces {
                    // A step that has failed is repeated by the next check.
                    let _ = self.take_step(&keyspace).await;
                }
                self.check_later();
            };
            background_task::run(context, Box::pin(task));
        };
        rpc.after(PAUSE, Box::new(check));
    }

    /// Returns the keyspaces of which this node may store rows that it does not own.
    fn due_keyspaces(&self) -> Vec<Arc<Keyspace>> {
        // After a restart, this node may know a ring in which it is a former owner, although it has got ranges again
        // since. It must not remove their rows.
        let Ok(current) = self.context.published.current() else { return Vec::new() };
        let local = self.context.published.local;
        let is_due = |keyspace: &&Arc<Keyspace>| {
            keyspace.ring.change.is_none() && keyspace.ring.former_owners.contains(&local)
        };
        current.schema().keyspaces.values().filter(is_due).cloned().collect()
    }

    /// Begins the removal of a keyspace's rows, or reports its end to the catalog.
    async fn take_step(&mut self, keyspace: &Keyspace) -> Result<(), Error> {
        let ring_version = keyspace.ring.version;
        let begun = self.removals.get(&keyspace.id);
        if begun.is_none_or(|removal| removal.ring_version != ring_version) {
            let tables = self.begin_removal(keyspace).await?;
            self.removals.insert(keyspace.id, Removal { ring_version, tables });
        }
        if !has_ended(&self.context, &self.removals[&keyspace.id])? {
            return Ok(());
        }
        let step = RingStep::Removed(self.context.published.local);
        let command = CatalogCommand::StepRing { keyspace: keyspace.id, version: ring_version, step };
        api::future_of(|completion| self.catalog.propose_command(&command, completion)).await.map(drop)
    }

    /// Begins to remove all rows of a keyspace that this node does not own. Returns the tables from which rows are
    /// removed.
    async fn begin_removal(&self, keyspace: &Keyspace) -> Result<Vec<TableId>, Error> {
        let context = &self.context;
        if is_injected!(context.settings.injected_bug, InjectedBug::FormerRowsKept) {
            return Ok(Vec::new());
        }
        let (completion, applied) = api::completion();
        await_accepted_writes(context, &self.log, move |outcome| completion.complete(outcome));
        applied.await?;
        // With an older ring, this node would answer reads from the ranges whose rows it has removed. If it keeps its
        // rows, it could copy them to the new owners again, although these have deleted them since.
        api::future_of(|done| await_durable_schema(context, move |outcome| done.complete(outcome))).await?;
        if is_leaving(context) {
            return Ok(Vec::new());
        }
        let (ring, local) = (&keyspace.ring, context.published.local);
        let ranges = ranges_of_others(ring, local);
        let owns_rows = ring.ranges.iter().any(|range| range.accepts(local));
        let mut removed = Vec::new();
        for table in keyspace.tables.values() {
            // The entries of an index are not ordered by the tokens of their rows. As long as this node has other rows,
            // superfluous entries stay. They do no harm, because queries check the rows.
            let indexes = table.indexes.iter().map(|index| index.id).filter(|_| !owns_rows);
            for id in [table.id, acceptor_table(table.id)].into_iter().chain(indexes) {
                // A later ring may have given ranges back to this node, if an earlier report has arrived after all.
                let is_current = || {
                    let version = context.with_info(table.id, |info| info.ring.version);
                    version.is_ok_and(|version| version == ring.version)
                };
                if !context.store.remove_tokens(id, &ranges, is_current) {
                    return Err(rows_moved());
                }
                removed.push(id);
            }
        }
        context.wake_maintenance();
        Ok(removed)
    }
}

/// Returns whether nothing is left that this node must remove or finish.
fn has_ended(context: &TablesContext, removal: &Removal) -> Result<bool, Error> {
    if removal.tables.iter().any(|table| context.store.is_removing_tokens(*table)) {
        return Ok(false);
    }
    let oldest_us = context.hybrid_now().0.saturating_sub(BATCH_AGE_MAX.as_micros() as u64);
    Ok(!is_leaving(context) || !has_unfinished_batch(context, oldest_us)?)
}

/// Returns whether this node is being decommissioned.
fn is_leaving(context: &TablesContext) -> bool {
    let cluster = context.published.cluster();
    cluster.local_node().is_some_and(|node| node.state == NodeState::Decommissioning)
}

/// Returns whether this node stores the record of a logged batch that is unfinished. It may have begun just now.
/// Batches from before `oldest_us`, in microseconds since 1970, do not count.
///
/// [`UnfinishedBatches`](tables::batch_log_ages::UnfinishedBatches) cannot answer this: it knows neither the
/// latest batches nor those that were left by an earlier start of this node.
pub fn has_unfinished_batch(context: &TablesContext, oldest_us: u64) -> Result<bool, Error> {
    let recent = Slice { from: BatchId::first_key(oldest_us as i64), to: None };
    let spec = ReadSpec {
        selection: Selection::Partition { key: Bytes::new(), slices: vec![recent], reversed: false },
        // The parts of the batches are not needed.
        columns: Some(Vec::new()),
        limit_rows: 1,
        ..ReadSpec::partition(BATCH_LOG, Bytes::new(), 0)
    };
    Ok(!context.store.read(&spec, ReadTier::Disk)?.partitions.is_empty())
}

/// Returns the ranges of tokens whose rows a node does not store, ascending.
fn ranges_of_others(ring: &Ring, node: NodeId) -> Vec<RangeInclusive<Token>> {
    let others = ring.ranges_with_first().filter(|(_, range)| !range.accepts(node));
    others.map(|(first, range)| first..=range.last).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::slice;

    use api::RingRange;
    use core_types::{Cell, ColumnId, ErrorKind, Lsn, MAX_TOKEN, Mutation, PartitionChange, token_of};
    use multi_raft::TICK;
    use tables::{
        table_info::TableInfo,
        testing::{TestHost, TestTables},
    };

    use super::*;

    /// The only table of [`catalog::testing::schema`].
    const TABLE: TableId = TableId(1);
    const OTHER: NodeId = NodeId(9);

    /// Returns a ring in which `node` owns the negative tokens, and has owned the others.
    fn ring(node: NodeId, version: u64) -> Ring {
        let ranges = vec![RingRange::new(-1, vec![node]), RingRange::new(MAX_TOKEN, vec![OTHER])];
        let former_owners = [node].into();
        Ring { version, ranges, former_owners, ..Ring::of_one(node, String::new()) }
    }

    /// Begins to remove the rows that a node does not own in this ring, and runs the node until it has ended.
    fn remove_rows(node: &mut TestTables, ring: Ring) -> Result<Vec<TableId>, Error> {
        let context = node.context.clone();
        let keyspace = catalog::testing::schema(ring).keyspaces["t"].clone();
        let remover = RangeRemover {
            context: context.clone(),
            log: node.log.clone(),
            catalog: Arc::new(TestHost),
            removals: BTreeMap::new(),
        };
        let (completion, begun) = api::completion();
        let task = async move { completion.complete(remover.begin_removal(&keyspace).await) };
        background_task::run(context, Box::pin(task));
        (0..20).for_each(|_| node.run_for(TICK));
        begun.block()
    }

    #[test]
    fn a_former_owner_removes_only_the_rows_of_other_nodes() {
        let mut node = TestTables::start();
        let (context, local) = (node.context.clone(), node.context.published.local);
        let info = TableInfo::clone(&context.table_info(BATCH_LOG).unwrap());
        let info = TableInfo { ring: Arc::new(ring(local, 5)), ..info };
        context.publish_tables(0, [(TABLE, Arc::new(info))].into());
        let keys: Vec<Bytes> = (0..40u8).map(|key| Bytes::copy_from_slice(&[key])).collect();
        for (key, lsn) in keys.iter().zip(1..) {
            let cells = vec![(ColumnId(1), Cell::live(1, Bytes::new()))];
            let row = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
            let mutation = Mutation { table: TABLE, key: key.clone(), changes: vec![row] };
            context.store.apply(Lsn(lsn), &[mutation]).unwrap();
        }
        let has_row = |key: &&Bytes| {
            let spec = ReadSpec::partition(TABLE, Bytes::clone(key), 0);
            !context.store.read(&spec, ReadTier::Disk).unwrap().partitions.is_empty()
        };
        // The node may own all tokens in the next version of the ring.
        let outdated = remove_rows(&mut node, ring(local, 4));
        assert_eq!(outdated.map_err(|cause| cause.kind), Err(ErrorKind::Moved));
        assert_eq!(keys.iter().filter(has_row).count(), keys.len());

        let removed = remove_rows(&mut node, ring(local, 5));
        assert_eq!(removed, Ok(vec![TABLE, acceptor_table(TABLE)]));
        assert!(!context.store.is_removing_tokens(TABLE));
        let own = keys.iter().filter(|key| token_of(key) < 0);
        assert!(own.eq(keys.iter().filter(has_row)));
    }

    #[test]
    fn a_leaving_node_waits_for_the_batches_that_it_has_recorded() {
        let node = TestTables::start();
        let context = &node.context;
        let now = context.hybrid_now().0 as i64;
        let batch = |time| BatchId { time, coordinator: OTHER, owners: vec![NodeId(1), OTHER] };
        let part = Mutation { table: TABLE, key: Bytes::new(), changes: Vec::new() };
        let record = |time| batch(time).record_of(slice::from_ref(&part));
        let given_up = now - 2 * BATCH_AGE_MAX.as_micros() as i64;
        let changes = [record(given_up), record(now), batch(now).deletion()];
        let found = changes.into_iter().zip(1..).map(|(change, lsn)| {
            context.store.apply(Lsn(lsn), &[change]).unwrap();
            has_unfinished_batch(context, (now - BATCH_AGE_MAX.as_micros() as i64) as u64).unwrap()
        });
        assert_eq!(found.collect::<Vec<_>>(), [false, true, false]);
    }
}
