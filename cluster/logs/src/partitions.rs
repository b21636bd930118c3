//! Owns the Raft replicas of the partitions of a node. The event loop calls it, so nothing here waits.
//!
//! - `lifecycle` creates and removes replicas, as the catalog says.
//! - `flush` moves batches from memory to files, and `obsolete_files` chooses the files that are deleted or copied.
//! - `peers` handles the messages of other nodes, and the clock.
//! - `leaders` tells all nodes who leads, and spreads the leaders.
//! - `catch_up` fetches batches for followers that are behind, and `run_repair` for damaged files.
//! - `compaction` decides how far partitions are compacted, and runs the passes. `rewrite` stores their new runs.
//! - `moves` brings the replicas to the nodes that the catalog has chosen.
//! - `forwarding` passes the steps of transactions and the batches of the outbox to the leaders on other nodes.
//!
//! This file admits appends, and connects the replicas with their [`RaftDriver`].

mod catch_up;
mod compaction;
mod faults;
mod flush;
mod forwarding;
mod leaders;
mod lifecycle;
mod moves;
mod obsolete_files;
mod peers;
mod rewrite;
mod run_repair;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use api::{Completion, ReplicaSet, Topics};
use core_types::{Error, GroupId, Lsn, MemoryPool, NodeId};
use multi_raft::{
    replica::{
        DurableEffect, EntryId, RaftReplica, SkipStep,
        driver::{RaftDriver, ReplicaOutput, WalShare, append_records},
        message::GroupMessage,
        snapshot_transfer::SnapshotTask,
    },
    wal_records::PARTITIONS,
};
use wal::{DiskRoom, LogWriter, Payload};

pub use self::peers::NodeRole;
use self::{
    catch_up::CatchUps,
    compaction::Compactions,
    flush::Files,
    forwarding::Forwarded,
    leaders::{Leaders, Leadership},
    lifecycle::{Install, Opening},
    moves::Moves,
    rewrite::Rewrite,
    run_repair::RunRepairs,
};
use crate::{
    context::{Event, LogsContext, LogsEvent, PendingEntry, not_leader},
    entry::Entry,
    partition_log::SharedLog,
    partition_state::ReplicaId,
    recovery::RecoveredLogs,
    wal_stream,
};

/// Size of the batches of this node's producers that may wait for a sync of the WAL. More would delay other protocols.
const MAX_UNSYNCED_BYTES: usize = 4 << 20;

/// Size of the batches of this node's producers that may wait for a majority.
const MAX_UNCOMMITTED_BYTES: usize = 16 << 20;

/// The partitions of a node.
pub struct Partitions {
    context: Arc<LogsContext>,
    wal: LogWriter,
    /// The node's incarnation, which rises with each start of its process.
    incarnation: u64,
    /// `Some` until the catalog has said which of the partitions on the disk still exist.
    opening: Option<Opening>,
    /// The topics for which `replicas` was last updated.
    topics: Arc<Topics>,
    replicas: BTreeMap<GroupId, Partition>,
    driver: RaftDriver,
    /// Number of the awake replicas that were leaders at the last tick.
    awake_leaders: usize,
    /// Partitions without other replicas that are not usable yet.
    recovering: BTreeSet<GroupId>,
    /// Requests that wait until no partition recovers.
    waiters: Vec<Completion<()>>,
    /// Appends that wait for the WAL or for memory, oldest first.
    appends: VecDeque<PendingEntry>,
    waiting_bytes: usize,
    unsynced_bytes: MemoryPool,
    uncommitted_bytes: MemoryPool,
    /// Reservations for the batches that the WAL gets in this pass.
    reservations: Vec<Box<dyn Send>>,
    /// Reservations from earlier passes. Each is released when its LSN is durable.
    unsynced: VecDeque<(Lsn, Vec<Box<dyn Send>>)>,
    durable_lsn: Lsn,
    /// Sum of [`Partition::unflushed_bytes`].
    unflushed_bytes: usize,
    files: Files,
    /// Number of ticks since the start.
    ticks: u64,
    /// The other nodes that were alive at the last tick.
    live_nodes: BTreeSet<NodeId>,
    messages: Vec<(NodeId, GroupId, GroupMessage)>,
    leaders: Leaders,
    catch_ups: CatchUps,
    compactions: Compactions,
    run_repairs: RunRepairs,
    moves: Moves,
    forwarded: Forwarded,
}

struct Partition {
    id: ReplicaId,
    /// Id of the topic, and the partition's number in it.
    topic: (u128, usize),
    replica: RaftReplica,
    log: SharedLog,
    /// Leader epoch of the first possible term.
    first_epoch: i32,
    /// Memory of the batches that no file contains, when it was last counted.
    unflushed_bytes: usize,
    /// Number of the file with the newest state.
    state_file: Option<u64>,
    /// `Some` while this node serves clients as the leader.
    leadership: Option<Leadership>,
    /// `true` if the catalog wants the leader on this node.
    is_preferred: bool,
    /// `Some` while the replica waits until its new state is durable. It does nothing until then.
    install: Option<Box<Install>>,
    /// `Some` while new runs wait until a batch file contains them.
    rewrite: Option<Box<Rewrite>>,
}

impl Partition {
    /// Updates `total`, the unflushed bytes of all partitions.
    fn count_unflushed(&mut self, total: &mut usize) {
        let bytes = self.log.lock().unflushed_bytes();
        *total = *total + bytes - std::mem::replace(&mut self.unflushed_bytes, bytes);
    }

    /// Returns the catalog's record. `topics` must be those for which the replicas were last updated.
    fn record<'t>(&self, topics: &'t Topics) -> &'t ReplicaSet {
        let topic = topics.with_id(self.topic.0).expect("a replica is removed together with its topic");
        &topic.partitions[self.topic.1]
    }
}

impl Partitions {
    /// If the node was restored or forked, `restored_cluster` must be the id of its new cluster.
    pub fn new(
        context: Arc<LogsContext>,
        wal: LogWriter,
        incarnation: u64,
        recovered: RecoveredLogs,
        restored_cluster: Option<u128>,
    ) -> Partitions {
        let files = Files::new(&recovered);
        context.publish_files(&recovered.files);
        let append_bytes = MAX_UNSYNCED_BYTES.min(wal.max_append_bytes() / 2);
        let driver = RaftDriver::new(wal.clone(), WalShare::Bulk(append_bytes));
        Partitions {
            context,
            wal,
            incarnation,
            opening: Some(Opening::new(recovered, restored_cluster)),
            topics: Arc::default(),
            replicas: BTreeMap::new(),
            driver,
            awake_leaders: 0,
            recovering: BTreeSet::new(),
            waiters: Vec::new(),
            appends: VecDeque::new(),
            waiting_bytes: 0,
            unsynced_bytes: MemoryPool::default(),
            uncommitted_bytes: MemoryPool::default(),
            reservations: Vec::new(),
            unsynced: VecDeque::new(),
            durable_lsn: files.last_lsn(),
            unflushed_bytes: 0,
            files,
            ticks: 0,
            live_nodes: BTreeSet::new(),
            messages: Vec::new(),
            leaders: Leaders::default(),
            catch_ups: CatchUps::default(),
            compactions: Compactions::default(),
            run_repairs: RunRepairs::default(),
            moves: Moves::default(),
            forwarded: Forwarded::default(),
        }
    }

    /// Handles an event. The caller must call [`Partitions::advance`] after the last one.
    pub fn react(&mut self, LogsEvent(event): LogsEvent) {
        match event {
            Event::Append(append) => self.queue_append(append),
            Event::Trim(trim) => self.propose(trim),
            Event::Forward(leader, step) => self.forward(leader, step),
            Event::Barrier(group, completion) => match self.touch(group) {
                Some(partition) if partition.replica.is_single() => completion.complete(Ok(())),
                Some(partition) => partition.replica.barrier(completion),
                None => completion.complete(Err(not_leader())),
            },
            Event::Durable { lsn, id, durable_effect } => {
                self.durable_lsn = lsn;
                if let Some(partition) = self.replicas.get_mut(&id.group).filter(|own| own.install.is_none())
                {
                    self.driver.touch(id.group);
                    if partition.id == id {
                        self.driver.on_durable(&mut partition.replica, durable_effect, lsn);
                    }
                }
            }
            Event::Send(to, group, message) => self.messages.push((to, group, message)),
            Event::Damaged(group, runs) => self.on_damaged_runs(group, runs),
            Event::ReplaceFile(number) => self.files.request_replacement(number),
            Event::MoveLeaders(completion) => completion.complete(self.transfer_leaderships()),
            Event::FindFaults(completion) => completion.complete(Ok(self.find_faults())),
            Event::ListLeaders(completion) => {
                let statuses = self.replicas.values().map(|own| own.replica.status());
                completion.complete(Ok(statuses.filter(|status| status.is_leader).collect()));
            }
            Event::Flush(completion) => completion.complete(Ok(self.files.request_changed())),
            Event::AwaitPartitions(completion) => self.waiters.push(completion),
            Event::FreeSpace => {
                self.context.arena.free_unused();
                self.files.request_cleaning();
                self.find_due_compactions();
            }
            Event::Compact(group, policy, completion) => self.decide_compaction(group, &policy, completion),
            Event::PassStepped(pass, result) => self.on_pass_stepped(pass, result),
            Event::FileWritten(partitions, result) => self.on_file_written(partitions, result),
            Event::ManifestDurable(lsn) => {
                self.durable_lsn = lsn;
                self.on_manifest_durable();
            }
        }
    }

    /// Does all work that is possible now. Afterwards, the caller must send the messages: [`Partitions::take_messages`].
    pub fn advance(&mut self) {
        if !self.follow_catalog() {
            return self.reservations.clear();
        }
        while self.unsynced.pop_front_if(|(lsn, _)| *lsn <= self.durable_lsn).is_some() {}
        self.driver.touch_stalled();
        // Applied entries make room for further appends.
        self.pump_touched();
        self.admit_appends();
        self.pump_touched();
        self.advance_catch_ups();
        self.advance_compactions();
        self.advance_files();
        let reservations = std::mem::take(&mut self.reservations);
        if !reservations.is_empty() && self.has_unsynced_records() {
            self.unsynced.push_back((self.files.last_lsn(), reservations));
        }
        if self.recovering.is_empty() {
            self.waiters.drain(..).for_each(|waiter| waiter.complete(Ok(())));
        }
    }

    /// Passes a step to [`RaftReplica::execute_skip_step`]. Answers with `None` if this node has no replica.
    pub fn execute_skip_step(
        &mut self,
        step: SkipStep,
        entry: EntryId,
        completion: Completion<Option<EntryId>>,
    ) {
        let has_none = !self.replicas.contains_key(&entry.group)
            && !self.opening.as_ref().is_some_and(Opening::is_needed);
        match self.touch(entry.group) {
            Some(partition) => partition.replica.execute_skip_step(step, entry, completion),
            None if has_none => completion.complete(Ok(None)),
            None => completion.complete(Err(Error::busy("it is opening its partitions; try again"))),
        }
    }

    /// Returns the messages for other nodes.
    pub fn take_messages(&mut self) -> impl Iterator<Item = (NodeId, GroupId, GroupMessage)> {
        self.messages.drain(..)
    }

    /// Returns the LSN of the partitions' last durable record. Their messages may rely on it.
    pub fn durable_lsn(&self) -> Lsn {
        self.durable_lsn
    }

    pub fn has_unsynced_records(&self) -> bool {
        self.durable_lsn < self.files.last_lsn()
    }

    /// Returns whether [`Partitions::advance`] must be called again soon, even without an event.
    pub fn needs_timer(&self) -> bool {
        self.opening.as_ref().is_some_and(Opening::is_needed)
            || !self.driver.stalled().is_empty()
            || self.files.needs_timer()
    }

    /// Returns the memory of the batches that no file contains yet, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.unflushed_bytes
    }

    /// Returns the offsets and the batches of this node's replica, which need not be the leader.
    ///
    /// # Errors
    /// `NotFound` without a replica, and `Corrupt` if a file is damaged.
    pub fn stored_batches(&self, group: GroupId) -> Result<api::FoundBatches, Error> {
        let log = &self.replicas.get(&group).ok_or_else(|| Error::not_found("this node has no replica"))?.log;
        let offset = log.lock().state.offsets.start;
        let selection = api::BatchSelection::From { offset, max_bytes: usize::MAX, is_stable: false };
        Ok(crate::reader::ReadPlan::new(log, selection).execute(
            &self.context,
            group,
            core_types::ReadTier::Disk,
        )?)
    }

    fn local(&self) -> NodeId {
        self.context.published.local
    }

    /// Returns whether the memory has room for further batches.
    fn has_memory(&self) -> bool {
        self.unflushed_bytes < 2 * self.context.settings.file_bytes
    }

    /// Returns a partition whose replica may get input, and lets it work in the next pass.
    fn touch(&mut self, group: GroupId) -> Option<&mut Partition> {
        let partition = self.replicas.get_mut(&group).filter(|partition| partition.install.is_none())?;
        self.driver.touch(group);
        Some(partition)
    }

    fn queue_append(&mut self, append: PendingEntry) {
        if self.waiting_bytes >= self.context.settings.waiting_bytes {
            return append.completion.complete(Err(Error::busy("too many batches wait for the disk")));
        }
        self.waiting_bytes += append.entry.len();
        self.appends.push_back(append);
    }

    /// Proposes the appends for which the WAL and the memory have room. Rejects all if the disk is full.
    fn admit_appends(&mut self) {
        if self.appends.is_empty() {
            return;
        }
        if self.wal.room().get() < DiskRoom::ForData || (!self.has_memory() && self.files.has_failed()) {
            let is_full = || Error::busy("the disk of this node is full: free some space, or delete a topic");
            self.waiting_bytes = 0;
            return self.appends.drain(..).for_each(|append| append.completion.complete(Err(is_full())));
        }
        while self.has_memory()
            && self.unsynced_bytes.used() < MAX_UNSYNCED_BYTES
            && self.uncommitted_bytes.used() < MAX_UNCOMMITTED_BYTES
            && let Some(append) = self.appends.pop_front()
        {
            self.waiting_bytes -= append.entry.len();
            self.propose(append);
        }
    }

    fn propose(&mut self, PendingEntry { group, epoch, entry, completion }: PendingEntry) {
        let [unsynced, uncommitted] =
            [&self.unsynced_bytes, &self.uncommitted_bytes].map(|pool| pool.reserve(entry.len()));
        let cluster = self.context.published.cluster();
        let Some(partition) = self.touch(group).filter(|partition| partition.leading_epoch() == Some(epoch))
        else {
            return completion.complete(Err(not_leader()));
        };
        match Entry::decode(&entry) {
            Ok(Entry::Append { .. } | Entry::Deliver { .. }) if partition.replica.lacks_room(&cluster) => {
                return completion.complete(Err(Error::busy(api::FULL_REPLICAS)));
            }
            Ok(Entry::Append { time_ms, header, .. })
                if !partition.log.lock().state.producers.has_room_for(header.producer_id, time_ms) =>
            {
                return completion
                    .complete(Err(Error::busy("the partition has too many active idempotent producers")));
            }
            _ => {}
        }
        partition.replica.propose_as_leader(entry, completion, uncommitted);
        self.reservations.push(Box::new(unsynced));
    }

    fn pump_touched(&mut self) {
        while let Some(group) = self.driver.pop_touched() {
            self.pump(group);
        }
    }

    /// Lets a replica work, and follows the changes of its state and its role.
    fn pump(&mut self, group: GroupId) {
        let Some(partition) = self.replicas.get_mut(&group).filter(|partition| partition.install.is_none())
        else {
            return;
        };
        let id = partition.id;
        let replica = &mut partition.replica;
        let applied = replica.applied_index();
        let Partitions { context, files, messages, .. } = self;
        let appended = self.driver.pump(replica, &mut PartitionOutput { id, context, files, messages });
        if appended.is_some() || replica.applied_index() != applied {
            self.files.mark_changed(group);
        }
        if !replica.is_single() || !replica.is_leader() {
            // The awake partitions share the memory for entries that followers may still need. Leaders get most of it,
            // because a follower that has fetched the state needs all entries that have arrived since.
            let file_bytes = self.context.settings.file_bytes;
            let (bytes, sharers) = if replica.is_leader() {
                (2 * file_bytes, self.awake_leaders)
            } else {
                (file_bytes / 4, self.driver.awake().len())
            };
            replica.limit_retained_bytes(bytes / sharers.max(1));
        }
        if let Some(source) = replica.take_state_source() {
            self.catch_ups.request(group, source);
        }
        partition.count_unflushed(&mut self.unflushed_bytes);
        if partition.leading_epoch() != partition.leadership.as_ref().map(|leadership| leadership.epoch) {
            self.on_leadership_change(group);
        }
    }
}

/// Takes the output of a partition's replica. All partitions share one stream of the WAL.
struct PartitionOutput<'a> {
    id: ReplicaId,
    context: &'a Arc<LogsContext>,
    files: &'a mut Files,
    messages: &'a mut Vec<(NodeId, GroupId, GroupMessage)>,
}

impl ReplicaOutput for PartitionOutput<'_> {
    fn append<'r>(
        &mut self,
        wal: &LogWriter,
        records: impl Iterator<Item = [&'r [u8]; 2]>,
        durable_effect: DurableEffect,
    ) -> Result<Lsn, Error> {
        let id = self.id;
        let prefix = wal_stream::encode_raft_prefix(self.id);
        let records: Vec<_> = records.map(|[head, data]| [&prefix[..], head, data]).collect();
        append(wal, self.context, &records, move |lsn| Event::Durable { lsn, id, durable_effect })
            .inspect(|first| self.files.on_appended(*first, records.len()))
    }

    fn send(&mut self, to: NodeId, message: GroupMessage) {
        self.messages.push((to, self.id.group, message.with_tag(self.id.added_by)));
    }

    fn run_snapshot_task(&mut self, _: SnapshotTask) {
        self.fail(Error::bug("a partition has no tree, and so cannot transfer a snapshot"));
    }

    fn record_failure(&mut self, entry: EntryId) {
        self.context.host.record_failure(entry);
    }

    fn fail(&mut self, cause: Error) {
        self.context.host.fail(cause);
    }
}

/// Appends records to the stream of partitions, and returns the LSN of the first one. When they are durable, posts the
/// event that `durable` makes of the last LSN.
fn append(
    wal: &LogWriter,
    context: &Arc<LogsContext>,
    records: &[impl Payload + Copy],
    durable: impl FnOnce(Lsn) -> Event + Send + 'static,
) -> Result<Lsn, Error> {
    let receiver = context.clone();
    let records = records.iter().copied();
    let first = append_records(wal, PARTITIONS, records, move |lsn| receiver.post(durable(lsn)))?;
    context.host.on_log_grown(first);
    Ok(first)
}
