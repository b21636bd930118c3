//! Answers the requests of the nodes that compare replicas.

use std::{sync::Arc, time::Duration};

use api::{Completion, on_completion};
use bytes::Bytes;
use core_types::{Encoder, Error, Hlc, NodeId, TableId, Token, is_injected};
use lsm::{
    ReadSpec,
    tree::{ReadTier, TreeError},
};
use multi_raft::settings::InjectedBug;
use rpc::{Responder, Service};
use tables::{
    TablesContext, background_task, paxos::finish_decree, raw_pages::limited,
    replica_writes::await_accepted_writes, schema_agreement::await_durable_schema, table_info::TableInfo,
};
use transport::IncomingMessage;

use super::message::{RepairRequest, RequestContent};
use super::{
    Repairer, decree_search::DecreeSearch, decree_settlement::settle_next, file_load::RemainingRows,
    schedule::SessionReason, survey::TableSurvey,
};
use crate::{range_digest::RangeDigest, table_range::ranges_of};

/// Maximum number of pages that are read for one request. Together, they have up to 4 MiB.
const PAGES_MAX: u32 = 16;
/// Maximum number of old decrees in a page that are finished at the same time. Later sessions finish the others.
const DECREES_MAX: usize = 16;

/// Answers the requests of other nodes that compare replicas.
pub(crate) struct RepairService(pub(crate) Arc<Repairer>);

impl Service for RepairService {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let decoded = RepairRequest::decode(&request);
        drop(request);
        match decoded {
            Ok(request) => {
                let limit = responder.time_left();
                self.0.answer(request, limit, on_completion(move |answer| responder.respond(answer)));
            }
            Err(error) => responder.respond(Err(error.into())),
        }
    }
}

impl Repairer {
    /// Answers a request of this or another node. If this node does not have the sender's schema yet, waits for it, at
    /// most for the time `limit`.
    pub(super) fn answer(
        self: &Arc<Self>,
        request: RepairRequest,
        limit: Duration,
        completion: Completion<Bytes>,
    ) {
        // Not an `Arc`, because the repairer contains the log. The log must not keep itself alive through a waiting
        // request.
        let repairer = Arc::downgrade(self);
        let schema_epoch = request.schema_epoch;
        let begin = move |known: Result<(), Error>| {
            let Some(repairer) = repairer.upgrade() else { return };
            match known.and_then(|()| repairer.info_of(&request)) {
                Ok(info) => repairer.execute(request, &info, completion),
                Err(cause) => completion.complete(Err(cause)),
            }
        };
        self.context.after_schema(schema_epoch, limit, Box::new(begin));
    }

    /// Returns the properties of the table to which a request refers. Fails if the sender knows outdated owners.
    fn info_of(&self, request: &RepairRequest) -> Result<Arc<TableInfo>, Error> {
        self.context.check_ring(request.table, request.ring_version)?;
        self.context.table_info(request.table)
    }

    fn execute(self: &Arc<Self>, request: RepairRequest, info: &TableInfo, completion: Completion<Bytes>) {
        let RepairRequest { table, ring_version, content, .. } = request;
        match content {
            RequestContent::Begin => {
                let context = self.context.clone();
                self.prepare_session(table, info.ring.version, move |prepared| {
                    let purged_before_seconds = context.purged_before_seconds(table);
                    completion.complete(prepared.map(|()| encoded(|out| out.u32(purged_before_seconds))));
                });
            }
            RequestContent::Digest(digest) => {
                add_pages(self.context.clone(), table, digest, PAGES_MAX, completion);
            }
            RequestContent::Read(spec) => {
                read_page(self.context.clone(), ReadSpec { table, ..limited(spec) }, completion);
            }
            RequestContent::RequestSessions(owner, reason) => {
                let now = self.context.clock.time_since_boot();
                // The owner itself observes the whole interval, and a session takes some time.
                let pause = self.settings.early_interval / 2;
                let mut schedule = self.schedule();
                let affected = ranges_of(table, &info.ring).filter(|range| range.owners.contains(&owner));
                affected.for_each(|range| match reason {
                    SessionReason::MissedRows => schedule.request(range.id()),
                    SessionReason::Deletions => schedule.request_for_deletions(&range, now, pause),
                });
                drop(schedule);
                completion.complete(Ok(Bytes::new()));
            }
            RequestContent::FindDecrees(search) => {
                find_decrees(self.context.clone(), table, search, PAGES_MAX, completion);
            }
            RequestContent::SettleDecrees(search) => {
                let context = self.context.clone();
                let task = async move {
                    let settled = settle_next(&context, table, search).await;
                    completion.complete(settled.map(|search| encoded(|out| search.encode(out))));
                };
                background_task::run(self.context.clone(), Box::pin(task));
            }
            RequestContent::Survey(survey) => {
                let context = self.context.clone();
                let surveyed = on_completion(move |surveys: Result<Vec<TableSurvey>, Error>| {
                    completion.complete(surveys.map(|all| encoded(|out| TableSurvey::encode_all(&all, out))));
                });
                self.prepare_session(table, info.ring.version, move |prepared| match prepared {
                    Ok(()) => survey.answer(context, Vec::new(), surveyed),
                    Err(cause) => surveyed.complete(Err(cause)),
                });
            }
            RequestContent::Load(source, rows) => {
                let repairer = self.clone();
                let task = async move {
                    let remaining = repairer.load_file((table, ring_version), source, rows).await;
                    let encode = |rows: Option<RemainingRows>| {
                        encoded(|out| out.option(rows.as_ref(), |out, rows| rows.encode(out)))
                    };
                    completion.complete(remaining.map(encode));
                };
                background_task::run(self.context.clone(), Box::pin(task));
            }
            RequestContent::Chunk(rows) => {
                let context = self.context.clone();
                self.context.read_pool.submit_background(Box::new(move |turn| {
                    completion.complete(turn.and_then(|()| rows.read_chunk(&context, table)));
                }));
            }
            RequestContent::Result(result) => {
                // In another version of the ring, the range may have owners that did not take part.
                if ring_version == info.ring.version {
                    if result.purge_floor > Hlc(0) {
                        self.raise_floor_later(table, ring_version, (result.last, result.purge_floor));
                    }
                    self.schedule().end(table, result, self.context.clock.time_since_boot());
                }
                completion.complete(Ok(Bytes::new()));
            }
        }
    }
}

impl Repairer {
    /// Calls `done` when this node can take part in a session. Everything that it has accepted before can then be
    /// read, and it would still know this version of the table's ring after a crash.
    ///
    /// If it then knew only an earlier version, it could accept writes that were planned for former owners alone, and
    /// the new owners would never get them. It could also read rows from former owners whose deletion was purged since.
    fn prepare_session(
        self: &Arc<Self>,
        table: TableId,
        ring_version: u64,
        done: impl FnOnce(Result<(), Error>) + Send + 'static,
    ) {
        let knows_ring = self.schedule().durable_rings.get(&table) == Some(&ring_version)
            || is_injected!(self.context.settings.injected_bug, InjectedBug::RingForgotten);
        let (repairer, context) = (Arc::downgrade(self), self.context.clone());
        self.await_accepted(InjectedBug::SessionBeforeSync, move |applied| {
            if applied.is_err() || knows_ring {
                return done(applied);
            }
            // The files then contain the rings of all tables. Otherwise, the first session of each table would wait
            // for them again.
            let tables = context.all_tables().into_iter();
            let rings: Vec<(TableId, u64)> = tables.map(|(table, info)| (table, info.ring.version)).collect();
            await_durable_schema(&context, move |stored| {
                if stored.is_ok()
                    && let Some(repairer) = repairer.upgrade()
                {
                    repairer.schedule().durable_rings.extend(rings);
                }
                done(stored);
            });
        });
    }

    /// Raises the purge floor of the range that ends with the token `last`, as soon as no rows can arrive any more that
    /// were on their way during the session.
    ///
    /// The catalog's majority must confirm the ring first. A later ring may have an owner that this node does not know.
    /// Such an owner may still have deleted rows, which would return after a purge.
    fn raise_floor_later(self: &Arc<Self>, table: TableId, ring_version: u64, floor: (Token, Hlc)) {
        let repairer = Arc::downgrade(self);
        let on_timer = move || {
            let Some(catalog) = repairer.upgrade().map(|repairer| repairer.catalog.clone()) else { return };
            catalog.await_committed(on_completion(move |confirmed| {
                if let (Ok(_), Some(repairer)) = (confirmed, repairer.upgrade()) {
                    repairer.raise_floor(table, ring_version, floor);
                }
            }));
        };
        self.context.rpc.after(self.context.settings.row_age_max, Box::new(on_timer));
    }

    /// Raises a purge floor when all accepted writes can be read, if the table's ring still has this version.
    fn raise_floor(&self, table: TableId, ring_version: u64, (last, purge_floor): (Token, Hlc)) {
        let (context, local) = (self.context.clone(), self.local);
        self.await_accepted(InjectedBug::FloorBeforeSync, move |applied| {
            if let Ok(info) = applied.and_then(|()| context.table_info(table))
                && info.ring.version == ring_version
            {
                context.purge_floors.raise(table, &info.ring, local, last, purge_floor);
                context.wake_maintenance();
            }
        });
    }

    /// Calls `done` when everything that this node has accepted before can be read. With the injected bug `bug`, does
    /// not wait.
    fn await_accepted(&self, bug: InjectedBug, done: impl FnOnce(Result<(), Error>) + Send + 'static) {
        if is_injected!(self.context.settings.injected_bug, active if active == bug) {
            return done(Ok(()));
        }
        await_accepted_writes(&self.context, &self.log, done);
    }
}

/// Searches up to `pages` pages for unfinished decrees, and begins to finish the old ones. Otherwise, they would hold
/// back purging until a client uses their partitions again.
fn find_decrees(
    context: Arc<TablesContext>,
    table: TableId,
    mut search: DecreeSearch,
    pages: u32,
    completion: Completion<Bytes>,
) {
    let read_pool = context.read_pool.clone();
    read_pool.submit_background(Box::new(move |turn| {
        let spec = search.next_page(table);
        let page = turn.and_then(|()| Ok(context.store.read(&spec, ReadTier::Disk)?));
        let row_age_max = context.settings.row_age_max.as_micros() as u64;
        let old = Hlc(context.hybrid_now().0.saturating_sub(row_age_max));
        match page.and_then(|page| search.add_page(table, page, old)) {
            Ok(old) => {
                old.into_iter().take(DECREES_MAX).for_each(|partition| finish_decree(&context, partition))
            }
            Err(cause) => return completion.complete(Err(cause)),
        }
        if !search.is_complete && pages > 1 {
            return find_decrees(context, table, search, pages - 1, completion);
        }
        completion.complete(Ok(encoded(|out| search.encode(out))));
    }));
}

/// Adds up to `pages` pages to a digest. Each page waits for its turn on a thread that may wait for the disk, so that
/// the reads of clients run in between.
fn add_pages(
    context: Arc<TablesContext>,
    table: TableId,
    mut digest: RangeDigest,
    pages: u32,
    completion: Completion<Bytes>,
) {
    let read_pool = context.read_pool.clone();
    read_pool.submit_background(Box::new(move |turn| {
        let spec = digest.next_page(table);
        match turn.and_then(|()| Ok(context.store.read_raw(&spec, ReadTier::Disk)?)) {
            Ok(page) => digest.add_page(page),
            Err(cause) => return completion.complete(Err(cause)),
        }
        if !digest.is_complete && pages > 1 {
            return add_pages(context, table, digest, pages - 1, completion);
        }
        completion.complete(Ok(encoded(|out| digest.encode(out))));
    }));
}

fn read_page(context: Arc<TablesContext>, spec: ReadSpec, completion: Completion<Bytes>) {
    let read_pool = context.read_pool.clone();
    read_pool.submit_background(Box::new(move |turn| {
        let page = turn.and_then(|()| match context.read_raw(&spec, ReadTier::Disk) {
            // Another owner with damaged rows must wait for this copy, and not count it as lost.
            Err(error @ TreeError::Withheld) => Err(Error::busy(error.to_string())),
            page => Ok(page?),
        });
        completion.complete(page.map(|page| encoded(|out| page.encode(out))));
    }));
}

fn encoded(encode: impl FnOnce(&mut Encoder)) -> Bytes {
    let mut out = Encoder::new();
    encode(&mut out);
    out.into_vec().into()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::BTreeMap;

    use api::Ring;
    use core_types::MAX_TOKEN;
    use tables::{table_info::BATCH_LOG, testing::TestTables};

    use super::super::message::SessionResult;
    use super::*;

    const TABLE: TableId = TableId(7);
    const RING_VERSION: u64 = 5;

    /// Returns the purge floor of a table after a complete session. The node that has run it knew this version of the
    /// ring, and the node that learns the result has [`RING_VERSION`].
    fn floor_after_session(ring_version: u64) -> Hlc {
        let mut node = TestTables::start();
        let context = node.context.clone();
        let ring = Ring { version: RING_VERSION, ..Ring::of_one(context.published.local, String::new()) };
        let info = TableInfo::clone(&context.table_info(BATCH_LOG).unwrap());
        let info = TableInfo { ring: Arc::new(ring), ..info };
        context.publish_tables(0, [(TABLE, Arc::new(info))].into());
        let result =
            SessionResult { last: MAX_TOKEN, started_micros: 1, absent: Vec::new(), purge_floor: Hlc(70) };
        let content = RequestContent::Result(result);
        let request = RepairRequest { table: TABLE, schema_epoch: 0, ring_version, content };
        let repairer = Repairer::for_test(&node);
        let answer = api::future_of(|completion| repairer.answer(request, Duration::ZERO, completion));
        assert_eq!(answer.block(), Ok(Bytes::new()));
        node.run_for(2 * context.settings.row_age_max);
        context.purge_floors.lowest(TABLE, RING_VERSION)
    }

    #[test]
    fn a_session_raises_the_purge_floor_only_in_its_own_version_of_the_ring() {
        assert_eq!(floor_after_session(RING_VERSION), Hlc(70));
        assert_eq!(floor_after_session(RING_VERSION - 1), Hlc(0), "there may be other owners since");
    }

    #[test]
    fn the_rings_of_all_tables_are_written_to_files_together() {
        let mut node = TestTables::start();
        let context = node.context.clone();
        let info = context.table_info(BATCH_LOG).unwrap();
        let tables = [TABLE, TableId(8)];
        context.publish_tables(0, tables.map(|table| (table, info.clone())).into());
        let ring_version = info.ring.version;
        let request =
            RepairRequest { table: TABLE, schema_epoch: 0, ring_version, content: RequestContent::Begin };
        let repairer = Repairer::for_test(&node);
        let answer = api::future_of(|completion| repairer.answer(request, Duration::ZERO, completion));
        node.run_for(Duration::ZERO);
        assert!(answer.block().is_ok());
        let expected = BTreeMap::from(tables.map(|table| (table, ring_version)));
        assert_eq!(repairer.schedule().durable_rings, expected);
    }
}
