//! Adds [hints](crate::hints), and sends the hinted rows to their owners when these are alive.

use std::{collections::BTreeSet, mem, sync::Arc, time::Duration};

use core_types::{Error, ErrorKind, Mutation, NodeId, PagePosition, Selection, TableId, is_injected};
use lsm::{ReadSpec, tree::ReadTier};
use multi_raft::settings::InjectedBug;

use crate::{
    context::TablesContext,
    hints::HintedRows,
    raw_pages::PAGE_BYTES,
    replica_writes::{SenderSchema, add_ring, planned_schema, send_planned},
    table_info::{TableInfo, range_of},
};

/// Time between two attempts to send hinted rows.
const PAUSE: Duration = Duration::from_secs(1);
/// Time limit for sending one page of rows to an owner.
const SEND_LIMIT: Duration = Duration::from_secs(10);
/// Memory for hints, as a fraction of the memory budget. The default budget has space for about 50,000 rows.
const BUDGET_DIVISOR: usize = 32;
/// Maximum number of rows that are scanned for a page, including deleted rows.
const PAGE_SCAN_ROWS: u64 = 10_000;

/// Remembers that `owner` may lack these mutations. This node must have applied them.
pub fn add_hints(context: &Arc<TablesContext>, owner: NodeId, mutations: &[Mutation]) {
    if !is_injected!(context.settings.injected_bug, InjectedBug::HintsForgotten) {
        put(context, owner, mutations.iter().map(HintedRows::of));
    }
}

fn put(context: &Arc<TablesContext>, owner: NodeId, rows: impl IntoIterator<Item = HintedRows>) {
    let limit = context.settings.memory_budget_bytes / BUDGET_DIVISOR;
    let mut state = context.hints.lock();
    rows.into_iter().for_each(|rows| state.add(owner, rows, limit));
    let needs_timer = !state.tables.is_empty() && !mem::replace(&mut state.has_timer, true);
    drop(state);
    if needs_timer {
        set_timer(context);
    }
}

/// Returns whether a node still owns rows of a table. Otherwise, it needs neither hints nor a repair session.
pub fn needs_rows(context: &TablesContext, owner: NodeId, table: TableId) -> bool {
    context.with_info(table, |info| info.ring.regions.contains_key(&owner)) == Ok(true)
}

impl HintedRows {
    /// Returns the version of the table's ring. Returns `None` if this node or `receiver` does not own the rows in it,
    /// or if the table was dropped.
    fn ring_version(&self, context: &TablesContext, receiver: NodeId) -> Option<u64> {
        let version = |info: &TableInfo| {
            let range = range_of(info, &self.key);
            let are_owners =
                [context.published.local, receiver].iter().all(|node| range.owners.contains(node));
            are_owners.then_some(info.ring.version)
        };
        context.with_info(self.table, version).ok().flatten()
    }

    /// Returns the request for a page with everything that is stored for these rows.
    fn spec(&self, after: Option<PagePosition>) -> ReadSpec {
        let (key, slices) = (self.key.clone(), self.slices.clone());
        ReadSpec {
            selection: Selection::Partition { key, slices, reversed: false },
            after,
            limit_bytes: PAGE_BYTES,
            scan_rows: PAGE_SCAN_ROWS,
            ..ReadSpec::partition(self.table, self.key.clone(), 0)
        }
    }
}

fn set_timer(context: &Arc<TablesContext>) {
    let later = context.clone();
    context.rpc.after(PAUSE, Box::new(move || on_timer(&later)));
}

/// Begins to send rows to every owner that is alive. Sets the timer again as long as there are hints.
fn on_timer(context: &Arc<TablesContext>) {
    let mut state = context.hints.lock();
    state.retain(|owner, table| needs_rows(context, owner, table));
    state.has_timer = !state.tables.is_empty();
    let owners = state.tables.keys().map(|(owner, _)| *owner);
    let idle =
        owners.filter(|owner| context.peers.exchanges_rows(*owner) && !state.receivers.contains(owner));
    let idle: BTreeSet<NodeId> = idle.collect();
    state.receivers.extend(&idle);
    let needs_timer = state.has_timer;
    drop(state);
    if needs_timer {
        set_timer(context);
    }
    idle.into_iter().for_each(|owner| send_next_rows(context, owner));
}

/// Sends further rows to an owner, if there are any.
fn send_next_rows(context: &Arc<TablesContext>, owner: NodeId) {
    let mut state = context.hints.lock();
    let rows = state.take(owner);
    if rows.is_empty() {
        state.receivers.remove(&owner);
        return;
    }
    drop(state);
    Delivery { context: context.clone(), owner, rows, read: 0, after: None }.send_page();
}

/// Rows that are being sent to an owner, page by page.
struct Delivery {
    context: Arc<TablesContext>,
    owner: NodeId,
    rows: Vec<HintedRows>,
    /// Number of partitions that were read completely.
    read: usize,
    /// Position at which the last page ended, if it ended within a partition.
    after: Option<PagePosition>,
}

impl Delivery {
    /// Reads a page of rows on a thread that may wait for the disk, and sends it.
    fn send_page(mut self) {
        let read_pool = self.context.read_pool.clone();
        read_pool.submit_background(Box::new(move |turn| match turn.and_then(|()| self.read_page()) {
            Ok((mutations, schema)) => self.send(&mutations, &schema),
            Err(cause) => self.fail(cause),
        }));
    }

    /// Reads a page of those rows that both nodes own. Also returns the time and the rings from before the read.
    fn read_page(&mut self) -> Result<(Vec<Mutation>, SenderSchema), Error> {
        let read_at = self.context.hybrid_now();
        let (mut mutations, mut rings, mut bytes) = (Vec::new(), Vec::new(), 0);
        while bytes < PAGE_BYTES as u64
            && let Some(rows) = self.rows.get(self.read)
        {
            let Some(ring_version) = rows.ring_version(&self.context, self.owner) else {
                (self.read, self.after) = (self.read + 1, None);
                continue;
            };
            add_ring(&mut rings, rows.table, ring_version);
            let page = self.context.store.read_raw(&rows.spec(self.after.take()), ReadTier::Disk)?;
            bytes += page.scanned_bytes;
            mutations.extend(page.mutations);
            self.read += usize::from(page.resume_from.is_none());
            self.after = page.resume_from;
        }
        Ok((mutations, planned_schema(&self.context, rings, read_at)))
    }

    fn send(self, mutations: &[Mutation], schema: &SenderSchema) {
        let (context, owner) = (self.context.clone(), self.owner);
        let done = move |outcome: Result<(), Error>| match outcome {
            Ok(()) if self.read < self.rows.len() => self.send_page(),
            Ok(()) => send_next_rows(&self.context, self.owner),
            Err(cause) => self.fail(cause),
        };
        send_planned(&context, owner, mutations, schema, SEND_LIMIT, done);
    }

    /// Keeps the hints, so that the rows are sent again later. If repeating is useless, their tables need repair
    /// sessions.
    fn fail(self, cause: Error) {
        let Delivery { context, owner, rows, .. } = self;
        context.hints.lock().receivers.remove(&owner);
        // If a table was dropped, its hints will soon be dropped too.
        if cause.kind.is_transient() || cause.kind == ErrorKind::NotFound {
            return put(&context, owner, rows);
        }
        tracing::warn!("rows that node {owner} lacks cannot be sent: {cause}");
        rows.iter().for_each(|rows| context.hints.add_repair(owner, rows.table));
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::{table_info::BATCH_LOG, testing::TestTables};

    /// Only this node stores [`BATCH_LOG`].
    #[test]
    fn rows_are_sent_only_to_owners() {
        let node = TestTables::start();
        let (context, rows) =
            (&node.context, HintedRows { table: BATCH_LOG, key: Bytes::new(), slices: Vec::new() });
        let local = context.published.local;
        assert!(rows.ring_version(context, local).is_some() && needs_rows(context, local, BATCH_LOG));
        let other = NodeId(local.0 + 1);
        assert!(rows.ring_version(context, other).is_none() && !needs_rows(context, other, BATCH_LOG));
    }
}
