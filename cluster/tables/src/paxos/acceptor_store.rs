//! Keeps the Paxos acceptors of this node, one for each partition that it stores.
//!
//! The state of an acceptor is a row in a second table, which belongs to the data table and is written through the same
//! log. So each promise, acceptance and commit is durable before the proposer gets the reply. The record of a commit
//! also contains its mutation, and the entries of secondary indexes that follow from it.
//!
//! An acceptor is in memory only while requests to it are in progress, or while a Paxos round of this node needs it.
//!
//! When this node gives up a partition, the acceptor's state is removed from the disk together with the rows. So the
//! store rejects requests about partitions that this node does not own any more.

use std::{
    collections::{BTreeMap, VecDeque},
    mem, slice,
    sync::Arc,
};

use api::{EntryOrigin, PartitionRows};
use bytes::Bytes;
use core_types::{
    Cell, ColumnId, Decoder, Error, Hlc, Lsn, Mutation, NodeId, PartitionChange, is_injected, token_of,
};
use lsm::ReadSpec;
use multi_raft::{settings::InjectedBug, wal_records};
use quorum::paxos::{Acceptor, AcceptorAnswer, Ballot, HeldReply, Reply, Request};
use wal::{AppendCallback, LogWriter};

use super::read_here;
use crate::{
    context::TablesContext,
    hint_delivery::add_hints,
    host::TablesEvent,
    log_record::encode_record,
    paxos_event::{PartitionId, PaxosEvent, RemoteRequester, StoredAcceptor},
    table_info::{acceptor_table, rows_moved},
};

/// Column with the state of an acceptor.
const STATE: ColumnId = ColumnId(1);

/// Sender of a request, which gets the reply.
pub(super) enum Requester {
    /// A Paxos round on this node.
    LocalRound,
    /// A Paxos round on another node.
    Remote(RemoteRequester),
}

/// An acceptor's answer to a request that a Paxos round on this node has sent.
pub(super) struct LocalAnswer {
    pub(super) partition: PartitionId,
    pub(super) ballot: Ballot,
    /// The acceptor's reply, or the reason why it did not handle the request.
    pub(super) reply: Result<Reply, Error>,
}

/// Keeps the acceptors that are in use.
#[derive(Default)]
pub(super) struct AcceptorStore {
    acceptors: BTreeMap<PartitionId, AcceptorInUse>,
    /// Replies whose records are not durable yet, by the number of the record.
    held: BTreeMap<u64, HeldAnswer>,
    /// Number of records so far.
    records: u64,
    local_answers: VecDeque<LocalAnswer>,
}

#[derive(Default)]
struct AcceptorInUse {
    /// `None` until the state was read.
    stored: Option<StoredAcceptor>,
    /// Epoch of the schema when the state was read.
    schema_epoch: u64,
    /// Requests that arrived before the state was read.
    waiting: Vec<(Request, Requester)>,
    /// Number of replies whose records are not durable yet.
    held: usize,
    /// Number of the latest record.
    last_record: u64,
    /// `true` while this node runs Paxos rounds for the partition.
    has_rounds: bool,
    /// Commits that other owners have missed, each with the number of a record. The owners get hints when this record
    /// is durable, because this node has then applied the commit.
    missed: Vec<(u64, NodeId, Mutation)>,
}

struct HeldAnswer {
    partition: PartitionId,
    requester: Requester,
    reply: HeldReply,
}

impl AcceptorStore {
    /// Passes a request to the acceptor of a partition. Reads the state of the acceptor first if necessary.
    pub(super) fn handle(
        &mut self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        partition: &PartitionId,
        request: Request,
        requester: Requester,
    ) {
        let schema_epoch = context.schema_epoch();
        let in_use = self.acceptors.entry(partition.clone()).or_default();
        in_use.has_rounds |= matches!(requester, Requester::LocalRound);
        if in_use.schema_epoch != schema_epoch && in_use.held == 0 && in_use.waiting.is_empty() {
            // This node may have given up the partition in the meantime. Then there is no state on the disk any more.
            (in_use.stored, in_use.schema_epoch) = (None, schema_epoch);
        }
        if in_use.stored.is_some() {
            self.execute(context, log, partition, request, requester);
            return self.remove_if_idle(partition);
        }
        in_use.waiting.push((request, requester));
        if in_use.waiting.len() == 1 {
            self.load(context, log, partition);
        }
    }

    fn load(&mut self, context: &Arc<TablesContext>, log: &LogWriter, partition: &PartitionId) {
        let row = ReadSpec::partition(acceptor_table(partition.0), partition.1.clone(), 0);
        let loaded = partition.clone();
        let now = read_here(context, row, move |shared, page| {
            let stored = page.and_then(|page| StoredAcceptor::decode(&page.partitions));
            shared.post(TablesEvent::Paxos(PaxosEvent::AcceptorLoaded { partition: loaded, stored }));
        });
        if let Some(page) = now {
            let stored = page.and_then(|page| StoredAcceptor::decode(&page.partitions));
            self.on_loaded(context, log, partition, stored);
        }
    }

    /// Receives an acceptor after its state was read, and handles the requests that have waited for it.
    pub(super) fn on_loaded(
        &mut self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        partition: &PartitionId,
        stored: Result<StoredAcceptor, Error>,
    ) {
        let Some(in_use) = self.acceptors.get_mut(partition) else { return };
        let waiting = mem::take(&mut in_use.waiting);
        match stored {
            Ok(mut stored) => {
                if is_injected!(context.settings.injected_bug, InjectedBug::PromiseForgotten) {
                    stored.acceptor = Acceptor::new();
                }
                in_use.stored = Some(stored);
                for (request, requester) in waiting {
                    self.execute(context, log, partition, request, requester);
                }
                self.remove_if_idle(partition);
            }
            Err(cause) => {
                self.acceptors.remove(partition);
                for (request, requester) in waiting {
                    self.answer(partition, requester, request.ballot(), Err(cause.clone()));
                }
            }
        }
    }

    /// Lets a loaded acceptor handle a request. The reply may have to wait for the log.
    fn execute(
        &mut self,
        context: &Arc<TablesContext>,
        log: &LogWriter,
        partition: &PartitionId,
        mut request: Request,
        requester: Requester,
    ) {
        let _preparation = context.preparations.begin();
        let ballot = request.ballot();
        let epoch = match admit(context, partition, &mut request) {
            Ok(epoch) => epoch,
            Err(cause) => return self.answer(partition, requester, ballot, Err(cause)),
        };
        let in_use = self.acceptors.get_mut(partition).expect("an acceptor is kept while it has requests");
        let stored = in_use.stored.as_mut().expect("requests wait until the acceptor is loaded");
        let before = stored.acceptor.clone();
        let reply = match stored.acceptor.handle(request, epoch, is_alone(context)) {
            AcceptorAnswer::Immediate(reply) => {
                return self.answer(partition, requester, ballot, Ok(reply));
            }
            AcceptorAnswer::AfterSync(reply) => reply,
        };
        let (number, timestamp) = (self.records + 1, stored.timestamp + 1);
        match write_record(context, log, partition, &reply, timestamp, number) {
            Ok(()) => {
                self.records = number;
                stored.timestamp = timestamp;
                in_use.held += 1;
                in_use.last_record = number;
                let answer = HeldAnswer { partition: partition.clone(), requester, reply };
                self.held.insert(number, answer);
            }
            Err(cause) => {
                // Undo the request, as if it had never arrived. Otherwise the acceptor would regard a decree as
                // committed although the commit is not in the log. The acceptor would then forget the decree, although
                // the mutation was never applied.
                stored.acceptor = before;
                tracing::warn!("a record of a conditional write could not be written: {cause}");
                self.answer(partition, requester, ballot, Err(cause));
            }
        }
    }

    /// Releases a reply, because its record is now durable. `number` identifies the record.
    pub(super) fn on_durable(&mut self, context: &Arc<TablesContext>, number: u64) {
        let Some(HeldAnswer { partition, requester, reply }) = self.held.remove(&number) else { return };
        let in_use = self.acceptors.get_mut(&partition).expect("an acceptor is kept while replies are held");
        in_use.held -= 1;
        let stored = in_use.stored.as_mut().expect("an acceptor that has written a record is loaded");
        let proof = stored.acceptor.synced(reply.version());
        let reply = reply.release(proof);
        for (_, owner, mutation) in in_use.missed.extract_if(.., |(record, ..)| *record <= number) {
            add_hints(context, owner, &[mutation]);
        }
        self.answer(&partition, requester, reply.ballot, Ok(reply));
        self.remove_if_idle(&partition);
    }

    fn answer(
        &mut self,
        partition: &PartitionId,
        requester: Requester,
        ballot: Ballot,
        reply: Result<Reply, Error>,
    ) {
        match requester {
            Requester::LocalRound => {
                self.local_answers.push_back(LocalAnswer { partition: partition.clone(), ballot, reply });
            }
            Requester::Remote(requester) => requester.answer(reply),
        }
    }

    /// Removes and returns the next answer for a Paxos round of this node.
    pub(super) fn next_local_answer(&mut self) -> Option<LocalAnswer> {
        self.local_answers.pop_front()
    }

    /// Makes sure that another owner gets the rows of a commit that it has missed. This node may still be writing the
    /// commit itself.
    pub(super) fn on_commit_missed(
        &mut self,
        context: &Arc<TablesContext>,
        partition: &PartitionId,
        owner: NodeId,
        mutation: Mutation,
    ) {
        match self.acceptors.get_mut(partition).filter(|in_use| in_use.held > 0) {
            Some(in_use) => in_use.missed.push((in_use.last_record, owner, mutation)),
            None => add_hints(context, owner, &[mutation]),
        }
    }

    /// Called when this node has no more Paxos rounds for a partition.
    pub(super) fn on_rounds_ended(&mut self, partition: &PartitionId) {
        if let Some(in_use) = self.acceptors.get_mut(partition) {
            in_use.has_rounds = false;
            self.remove_if_idle(partition);
        }
    }

    /// Removes an acceptor from memory if it has nothing to do. Its state is on disk.
    fn remove_if_idle(&mut self, partition: &PartitionId) {
        let is_idle =
            |in_use: &AcceptorInUse| !in_use.has_rounds && in_use.held == 0 && in_use.waiting.is_empty();
        if self.acceptors.get(partition).is_some_and(is_idle) {
            self.acceptors.remove(partition);
        }
    }
}

impl StoredAcceptor {
    /// Decodes the acceptor from the row with its state. If there is no such row, returns a new acceptor.
    fn decode(partitions: &[PartitionRows]) -> Result<StoredAcceptor, Error> {
        let cells = partitions.iter().flat_map(|partition| &partition.rows).flat_map(|row| &row.cells);
        let mut states = cells.filter_map(|(_, cell)| Some((cell.timestamp, cell.value.as_ref()?)));
        match states.next() {
            Some((timestamp, state)) => Ok(StoredAcceptor { acceptor: Acceptor::decode(state)?, timestamp }),
            None => Ok(StoredAcceptor::default()),
        }
    }
}

/// Returns when the unfinished decree of an acceptor was accepted from its client. `partition` contains the acceptor's
/// state. Returns `None` if there is no such decree, or if it writes nothing.
pub fn unfinished_since(partition: &PartitionRows) -> Result<Option<Hlc>, Error> {
    let StoredAcceptor { acceptor, .. } = StoredAcceptor::decode(slice::from_ref(partition))?;
    let unfinished = acceptor.in_progress().filter(|accepted| !accepted.decree.is_empty());
    Ok(unfinished.map(|accepted| accepted.decree.origin.time))
}

/// Returns the mutation of an acceptor's newest commit, and the time of its ballot. `partition` contains the acceptor's
/// state. Returns `None` if the acceptor has kept no mutation.
pub fn newest_commit(partition: &PartitionRows) -> Result<Option<(Mutation, Hlc)>, Error> {
    let StoredAcceptor { acceptor, .. } = StoredAcceptor::decode(slice::from_ref(partition))?;
    let Some(commit) = acceptor.committed().filter(|commit| !commit.decree.is_empty()) else {
        return Ok(None);
    };
    Ok(Some((Mutation::decode(&mut Decoder::new(&commit.decree.value))?, commit.ballot.time)))
}

/// Rejects a request that this node must not handle any more, because the request is too old or the partition has moved
/// to other nodes. Returns the current epoch of the electorate: the version of the ring.
///
/// Must be called while a [preparation](crate::preparations) is in progress. Code that waits for preparations
/// can then rely on these checks.
fn admit(context: &TablesContext, (table, key): &PartitionId, request: &mut Request) -> Result<u64, Error> {
    let Ok(info) = context.table_info(*table) else {
        // The table was dropped since the request arrived. Everything that is written to it has no effect any more.
        return Ok(match request {
            Request::Prepare { epoch, .. } | Request::Accept { epoch, .. } => *epoch,
            Request::Commit { .. } | Request::Inform { .. } => 0,
        });
    };
    if info.is_only_here {
        return Ok(info.ring.version);
    }
    let range = info.ring.range_of(token_of(key));
    if !range.accepts(context.published.local) {
        return Err(rows_moved());
    }
    if has_rows(request) {
        // If a proposer finishes a decree of another one, its own ballot counts: purging waits for unfinished decrees.
        context.check_age(request.ballot().time)?;
    }
    if let Request::Commit { keep, .. } = request {
        // The proposer may not know yet that there are several owners. The others may need the mutation.
        *keep |= range.owners.len() > 1;
    }
    Ok(info.ring.version)
}

/// Returns whether this node has always been the only one of its cluster, so that no partition has had other acceptors.
/// After a restart, the node knows this only when it has the current schema.
fn is_alone(context: &TablesContext) -> bool {
    context.published.current().is_ok_and(|current| current.cluster().nodes.len() == 1)
}

/// Returns whether an acceptor may have to write rows because of this request, now or later.
///
/// An acceptor that was the only one has not kept the mutations of its commits. So new acceptors learn of its newest
/// commit without the mutation. They get the rows when the range is copied.
fn has_rows(request: &Request) -> bool {
    match request {
        Request::Accept { balloted_decree, .. } | Request::Commit { balloted_decree, .. } => {
            !balloted_decree.decree.is_empty()
        }
        Request::Prepare { .. } | Request::Inform { .. } => false,
    }
}

/// Appends the state of an acceptor to the log. If the state contains a new commit, the same record also contains the
/// mutation of this commit, with its index entries. When the record is durable, everything is applied, and then the
/// event loop gets an event. Must be called while a [preparation](crate::preparations) is in progress.
fn write_record(
    context: &Arc<TablesContext>,
    log: &LogWriter,
    partition: &PartitionId,
    reply: &HeldReply,
    timestamp: i64,
    number: u64,
) -> Result<(), Error> {
    let record = reply.record();
    let cell = Cell::live(timestamp, Bytes::copy_from_slice(&record.state));
    let change =
        PartitionChange::Row { clustering: Bytes::new(), cells: vec![(STATE, cell)], elements: Vec::new() };
    let (table, key) = (acceptor_table(partition.0), partition.1.clone());
    let mut mutations = vec![Mutation { table, key, changes: vec![change] }];
    if let Some(apply) = &record.apply {
        let mutation = Mutation::decode(&mut Decoder::new(apply))?;
        let entries = context.index_entries_of(slice::from_ref(&mutation), EntryOrigin::Accepted)?;
        mutations.push(mutation);
        mutations.extend(entries);
    }
    let payload = encode_record(&mutations);
    let shared = context.clone();
    let callback: Box<dyn AppendCallback> = Box::new(move |outcome: Result<Lsn, Error>| {
        if outcome.and_then(|lsn| shared.apply(lsn, &mutations)).is_ok() {
            shared.post(TablesEvent::Paxos(PaxosEvent::RecordDurable { number }));
        }
    });
    log.append(wal_records::TABLES, &payload, callback)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use api::RingRange;
    use core_types::{ErrorKind, MAX_TOKEN};
    use quorum::paxos::{BallotedDecree, Decree};

    use super::*;
    use crate::{table_info::BATCH_LOG, testing::TestTables};

    /// Returns whether an acceptor on node 1 would keep the mutation of a commit with this age. The proposer has known
    /// only one owner, but now the partition has these `owners`.
    fn keeps(owners: &[u64], age_seconds: u64, value: &'static [u8]) -> Result<bool, ErrorKind> {
        let node = TestTables::start();
        let context = &node.context;
        let mut infos = context.all_tables();
        let info = Arc::make_mut(infos.get_mut(&BATCH_LOG).unwrap());
        let owners = owners.iter().copied().map(NodeId).collect();
        Arc::make_mut(&mut info.ring).ranges = vec![RingRange::new(MAX_TOKEN, owners)];
        info.is_only_here = info.ring.has_only(context.published.local);
        context.publish_tables(context.schema_epoch(), infos);

        let time = Hlc(context.hybrid_now().0 - age_seconds * 1_000_000);
        let ballot = Ballot { time, node: NodeId(3) };
        let decree = Decree { origin: ballot, base: Ballot::ZERO, value: Bytes::from_static(value) };
        let balloted_decree = BallotedDecree { ballot, decree };
        let mut request = Request::Commit { balloted_decree, keep: false };
        admit(context, &(BATCH_LOG, Bytes::new()), &mut request).map_err(|error| error.kind)?;
        Ok(matches!(request, Request::Commit { keep: true, .. }))
    }

    #[test]
    fn commits_take_part_in_a_change_of_the_owners() {
        assert_eq!(keeps(&[1], 5, b"rows"), Ok(false));
        assert_eq!(keeps(&[1, 2], 5, b"rows"), Ok(true), "the other owner may need the rows");
        assert_eq!(keeps(&[2], 5, b"rows"), Err(ErrorKind::Moved));
        assert_eq!(keeps(&[1], 700, b"rows"), Ok(false), "no rows can be on their way for too long");
        assert_eq!(keeps(&[1, 2], 700, b"rows"), Err(ErrorKind::Busy));
        assert_eq!(keeps(&[1, 2], 700, b""), Ok(true), "this commit was made when there was only one owner");
    }
}
