//! Implements [`api::Tables`]: checks the requests of clients, and coordinates them.
//!
//! [`mod@write`] adds a write to the queue of the log, and sends it to the other owners of the rows, if there are
//! any. If different nodes store the partitions of a logged batch, the [`batch_log`] makes sure that all of them get
//! their parts. [`write_service`] receives the writes of other nodes.

mod batch_log;
mod batch_log_search;
mod write;
mod write_service;

use std::{
    collections::BTreeSet,
    ops::RangeInclusive,
    sync::{Arc, Weak},
};

use api::{
    Action, BatchRequest, CasOutcome, CasRequest, Completion, Consistency, CounterRequest, Page, Permit,
    ReadRequest, Resource, SizeRequest, WriteRequest, on_completion,
};
use core_types::{
    Error, ErrorKind, MemoryReservation, Mutation, NodeId, Selection, TableId, TableSize, Token, is_injected,
    token_of,
};
use lsm::tree::{ReadTier, TreeError};
use multi_raft::settings::InjectedBug;
use quorum::WriteRound;
use rpc::ServiceId;
use runtime::panics::critical;
use wal::{DiskRoom, LogWriter};

use crate::{
    context::TablesContext,
    counters::{CounterUpdate, CounterWriter, increments_bytes, partition_bytes},
    host::TablesEvent,
    index_build::IndexBuilder,
    log_record::check_key_lengths,
    paxos::{PaxosDriver, PaxosService},
    paxos_event::PaxosEvent,
    read::{ReadService, ReplicaReader},
    schema_agreement::SchemaService,
    write_messages::WriteLevel,
    write_round::ClientWrite,
};
use write::WriteOrigin;
use write_service::WriteService;

/// Maximum number of rows that a read scans for one page, including deleted rows. At up to 1 µs per row, a read
/// occupies its thread for at most 2 ms.
const SCAN_ROWS_MAX: u64 = 2_000;

/// Implements [`api::Tables`].
#[derive(Clone)]
pub struct TablesHandle {
    /// Reference to this object, for the callbacks of unfinished requests. Not an [`Arc`], because the object contains
    /// the log, and the log must not keep itself alive.
    own: Weak<TablesHandle>,
    context: Arc<TablesContext>,
    log: LogWriter,
    local: NodeId,
    counters: Arc<CounterWriter>,
    replica_reader: Arc<ReplicaReader>,
    index_builder: Arc<IndexBuilder>,
}

impl TablesHandle {
    pub fn new(context: Arc<TablesContext>, log: LogWriter, local: NodeId) -> Arc<TablesHandle> {
        let counters = Arc::new(CounterWriter::new(context.clone(), log.clone(), local));
        let replica_reader = Arc::new(ReplicaReader::new(context.clone(), log.clone(), local));
        let index_builder = Arc::new(IndexBuilder::new(context.clone(), log.clone()));
        Arc::new_cyclic(|own| TablesHandle {
            own: own.clone(),
            context,
            log,
            local,
            counters,
            replica_reader,
            index_builder,
        })
    }

    /// Creates the part of the event loop that runs Paxos rounds.
    pub fn paxos_driver(&self, env: &runtime::Env) -> PaxosDriver {
        PaxosDriver::new(self.local, env, self.replica_reader.clone())
    }

    /// Registers the services that answer the requests of other nodes. If there can be other nodes, also begins to
    /// finish their batches.
    pub fn serve_other_nodes(self: &Arc<Self>) {
        let (rpc, context) = (&self.context.rpc, || self.context.clone());
        rpc.register(ServiceId::Catalog, Arc::new(SchemaService { context: context() }));
        rpc.register(ServiceId::Reads, Arc::new(ReadService { context: context() }));
        rpc.register(ServiceId::Writes, Arc::new(WriteService { tables: self.clone() }));
        rpc.register(ServiceId::Paxos, Arc::new(PaxosService { context: context() }));
        if self.context.can_have_peers {
            self.start_finishing_batches();
        }
    }

    /// Writes mutations without checking a permit, and not as a logged batch.
    pub fn write_unchecked(&self, mutations: Vec<Mutation>, level: Consistency, completion: Completion<()>) {
        self.begin_write(mutations, level, false, completion);
    }

    fn begin_write(
        &self,
        mut mutations: Vec<Mutation>,
        consistency: Consistency,
        is_atomic: bool,
        completion: Completion<()>,
    ) {
        if let Err(cause) = self.check_unconditional(consistency) {
            return completion.complete(Err(cause));
        }
        let _preparation = self.context.preparations.begin();
        self.context.date_deletions(&mut mutations);
        let level = WriteLevel { consistency, region: &self.context.settings.region };
        self.write_to_owners(mutations, level, WriteOrigin::Client { is_atomic }, completion);
    }

    /// Begins a client's addition to counters.
    fn begin_addition(&self, request: CounterRequest, completion: Completion<()>) {
        if let Err(cause) = self.check_unconditional(request.consistency) {
            return completion.complete(Err(cause));
        }
        let origin = WriteOrigin::Client { is_atomic: true };
        self.add_at_owner(request, &self.context.settings.region, origin, completion);
    }

    /// Checks that this node may begin an unconditional write at this level.
    fn check_unconditional(&self, consistency: Consistency) -> Result<(), Error> {
        self.context.published.require_current()?;
        if consistency.is_serial() {
            return Err(Error::invalid("an unconditional write cannot have a serial consistency level"));
        }
        Ok(())
    }

    /// Adds to counters, and adds again if the outcome is uncertain. This is wrong: see
    /// [`InjectedBug::CounterRepeated`].
    fn add_repeatedly(&self, request: CounterRequest, completion: Completion<()>) {
        let (tables, repeated) = (self.clone(), request.clone());
        let answered = on_completion(move |answer: Result<(), Error>| match answer {
            Err(cause) if matches!(cause.kind, ErrorKind::Uncertain { .. }) => {
                tables.begin_addition(repeated, completion);
            }
            answer => completion.complete(answer),
        });
        self.begin_addition(request, answered);
    }

    /// Adds to counters of a partition that this node stores. `round` counts the owners that have confirmed. They were
    /// chosen with this version of the ring.
    fn add_here(
        &self,
        request: CounterRequest,
        round: WriteRound,
        ring_version: u64,
        completion: Completion<()>,
    ) {
        let reservation = match self.admit_counters(&request) {
            Ok(reservation) => reservation,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let client = ClientWrite { round, completion, reservation };
        let CounterRequest { table, key, increments, .. } = request;
        self.counters.add((table, key), CounterUpdate { increments, client, ring_version });
    }

    /// Checks an addition to counters, and reserves memory.
    fn admit_counters(&self, request: &CounterRequest) -> Result<MemoryReservation, Error> {
        let longest = request.increments.iter().map(|increment| increment.clustering.len()).max();
        check_key_lengths(request.key.len(), longest.unwrap_or(0))?;
        let bytes = partition_bytes(&request.key) + increments_bytes(&request.increments);
        self.check_record(bytes)?;
        self.context.check_room(DiskRoom::ForData)?;
        self.context.admit(bytes)
    }

    /// Rejects a write whose record would be too long for the log.
    fn check_record(&self, bytes: usize) -> Result<(), Error> {
        let limit = self.context.settings.max_record_bytes;
        if bytes as u64 > limit {
            return Err(Error::invalid(format!(
                "a write has {bytes} bytes, but at most {limit} are allowed"
            )));
        }
        Ok(())
    }

    /// Checks a conditional write, and reserves memory.
    fn admit_conditional(&self, permit: Permit, cas: &CasRequest) -> Result<MemoryReservation, Error> {
        permit.check(Action::Write, Resource::Table(cas.table))?;
        self.context.check_not_lost(cas.table, || token_range(&cas.key))?;
        if cas.only_deletes {
            self.context.check_room(DiskRoom::ForDeletions)?;
        } else {
            self.context.check_room(DiskRoom::ForData)?;
            self.context.check_room_of_owners(cas.table, token_of(&cas.key))?;
        }
        let reservation = self.context.admit(ROUND_BYTES + cas.key.len())?;
        self.context.published.require_current().map(|()| reservation)
    }
}

impl api::Tables for TablesHandle {
    fn next_timestamp(&self) -> i64 {
        self.context.timestamps.next(&self.log)
    }

    fn write(&self, permit: Permit, write: WriteRequest, completion: Completion<()>) {
        match permit.check(Action::Write, Resource::Table(write.mutation.table)) {
            Ok(()) => {
                critical(|| self.begin_write(vec![write.mutation], write.consistency, true, completion))
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn write_batch(&self, permits: Vec<Permit>, batch: BatchRequest, completion: Completion<()>) {
        match check_permits(&permits, &batch.mutations) {
            Ok(()) if batch.mutations.is_empty() => completion.complete(Ok(())),
            Ok(()) => {
                critical(|| self.begin_write(batch.mutations, batch.consistency, batch.is_atomic, completion))
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn add_to_counters(&self, permit: Permit, request: CounterRequest, completion: Completion<()>) {
        match permit.check(Action::Write, Resource::Table(request.table)) {
            Ok(()) if is_injected!(self.context.settings.injected_bug, InjectedBug::CounterRepeated) => {
                self.add_repeatedly(request, completion);
            }
            Ok(()) => critical(|| self.begin_addition(request, completion)),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn read(&self, permit: Permit, read: ReadRequest, completion: Completion<Page>) {
        let allowed = permit.check(Action::Read, Resource::Table(read.table));
        let tokens = || match &read.selection {
            Selection::Partition { key, .. } => token_range(key),
            Selection::Tokens { first, last } => *first..=*last,
        };
        if let Err(cause) = allowed.and_then(|()| self.context.check_not_lost(read.table, tokens)) {
            return completion.complete(Err(cause));
        }
        if !read.consistency.is_serial() {
            return self.replica_reader.read_rows(read, SCAN_ROWS_MAX, completion);
        }
        match self.context.admit(ROUND_BYTES) {
            Ok(reservation) => {
                self.context.post(TablesEvent::Paxos(PaxosEvent::Read { read, completion, reservation }));
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn compare_and_set(&self, permit: Permit, cas: CasRequest, completion: Completion<CasOutcome>) {
        match self.admit_conditional(permit, &cas) {
            Ok(reservation) => {
                self.context.post(TablesEvent::Paxos(PaxosEvent::Write { cas, completion, reservation }));
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn estimate_size(&self, permit: Permit, size: SizeRequest, completion: Completion<TableSize>) {
        let SizeRequest { table, ranges } = size;
        let allowed = permit.check(Action::Read, Resource::Table(table));
        if let Err(cause) = allowed.and_then(|()| self.context.check_table(table)) {
            return completion.complete(Err(cause));
        }
        match self.context.store.estimate_size(table, &ranges, ReadTier::Memory) {
            Err(TreeError::WouldBlock) => {}
            size => return completion.complete(size.map_err(Error::from)),
        }
        let context = self.context.clone();
        self.context.read_pool.submit(Box::new(move |turn| {
            let size = turn.and_then(|()| Ok(context.store.estimate_size(table, &ranges, ReadTier::Disk)?));
            completion.complete(size);
        }));
    }

    fn build_index(&self, permit: Permit, index: TableId, completion: Completion<()>) {
        match permit.check(Action::Write, Resource::Table(index)) {
            Ok(()) => self.index_builder.build(index, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }
}

/// Memory of a conditional write or serial read in progress, in bytes. The partition key is not included.
const ROUND_BYTES: usize = 1024;

/// Returns the range that contains only the token of a partition.
fn token_range(key: &[u8]) -> RangeInclusive<Token> {
    let token = token_of(key);
    token..=token
}

/// Checks that a batch has a permit for each of its tables, in the order in which the tables first occur.
fn check_permits(permits: &[Permit], mutations: &[Mutation]) -> Result<(), Error> {
    let (mut permits, mut tables) = (permits.iter(), BTreeSet::new());
    for Mutation { table, .. } in mutations {
        if tables.insert(*table) {
            let permit = permits.next().ok_or_else(|| Error::bug("a batch has no permit for a table"))?;
            permit.check(Action::Write, Resource::Table(*table))?;
        }
    }
    Ok(())
}
