//! The event loop owns all Raft replicas and Paxos rounds of a node, and handles one event at a time.
//!
//! Events come from client protocols (proposals, conditional writes), from the log (records are durable), from other
//! nodes and from the clock. One pass takes all waiting events, passes each event to its Raft replica or Paxos round,
//! and then appends the resulting records to the log. A pass never waits: when it starts an operation, the result of
//! this operation arrives later as another event. A task and a mutex for each group would cost a thread wake-up for each
//! step, and leave the order of events undefined.
//!
//! In a running node, the thread that brings an event runs the event loop (see [`crate::event_loop::runner`]). Tests
//! call [`EventLoop::process_events`] themselves, between steps of the log, and thereby control the order of events.

mod mailbox;
mod range_moves;
mod ranges;
mod replica_starter;
mod replication_lag;
pub(crate) mod resignation;
pub(crate) mod runner;
mod snapshot_tasks;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use api::{CATALOG_GROUP, CallerTerm, Completion, ReplicaSet};
use bytes::Bytes;
use core_types::{Error, GroupId, Lsn, MemoryReservation, NodeId};
use logs::{LogsEvent, NodeRole, Partitions};
use multi_raft::{
    TICK, catch_up_pool,
    failure_detector::PeerStatus,
    replica::{
        DurableEffect, EntryId, RaftReplica, ReplicaStatus, SkipStep,
        driver::{RaftDriver, ReplicaOutput, WalShare, append_records},
        membership::Members,
        message::{GroupMessage, Incarnation, NodeFrame},
        snapshot_transfer::{SnapshotTask, StagingTicket},
    },
    snapshot::SnapshotChunk,
    wal_records,
};
use rpc::Rpc;
use runtime::TimeSource;
use tables::{PaxosDriver, TablesEvent};
use transport::IncomingMessage;
use wal::LogWriter;

pub(crate) use self::{
    ranges::Ranges,
    replica_starter::{ReplicaStart, ReplicaStarter},
};
use crate::{
    context::{NodeContext, no_state_machine},
    raft_transport::{self, RaftTransport},
    replica_ids::{find_replica, group_of, range_of},
};

/// Maximum number of missed ticks that run at once. After a pause in which this node was suspended or got no CPU time,
/// more ticks at once would make the other nodes look as if they had been silent.
const TICKS_AT_ONCE: u32 = 2;

pub(crate) enum Event {
    /// A proposal to a state machine. If `leader_only` is `true`, only the leader may propose the entry, so a follower
    /// does not forward it.
    Propose {
        group: GroupId,
        entry: Bytes,
        leader_only: bool,
        completion: Completion<Bytes>,
        reservation: MemoryReservation,
    },
    /// A request for a barrier, which completes when a local read of the state machine is linearizable. With a `caller`,
    /// it is a [barrier for that call](api::StateMachines::barrier_for_call).
    Barrier { group: GroupId, caller: Option<CallerTerm>, completion: Completion<()> },
    /// A notification for the state machine on the group's leader.
    NotifyLeader { group: GroupId, note: Bytes, completion: Completion<Bytes> },
    /// Records of a group are durable. `lsn` is the LSN of the last record.
    GroupDurable { group: GroupId, durable_effect: DurableEffect, lsn: Lsn },
    /// The tree that contains this generation of a state machine's state is flushed up to the LSN `up_to`.
    Flushed { group: GroupId, generation: u64, up_to: Lsn },
    /// An SST of the tree that contains this generation of a state machine's state is damaged.
    CorruptionFound { group: GroupId, generation: u64, error: Error },
    /// The log is to be truncated before `floor`. Older records that are still needed must be written again.
    RewriteRecordsBefore { floor: Lsn },
    /// Batch files must lose the records that partitions have removed. The flag is set afterwards.
    EraseRemovedRecords(Arc<AtomicBool>),
    /// A chunk of a snapshot was read for the replica on the node `to`. `generation` is the generation of the tree from
    /// which the chunk was read. The chunk comes with the estimated share of the snapshot before it.
    ChunkRead { group: GroupId, generation: u64, to: NodeId, chunk: Result<(SnapshotChunk, f64), Error> },
    /// A chunk of another replica's snapshot was written to disk, or could not be written.
    ChunkStaged { group: GroupId, staging_ticket: StagingTicket, outcome: Result<(), Error> },
    /// An event of the tables, such as a conditional write.
    Tables(TablesEvent),
    /// An event of the partitions of topics.
    Logs(LogsEvent),
    /// A frame has arrived from another node. The frame occupies a part of the flow-control window until `received` is
    /// dropped.
    Frame { from: NodeId, incarnation: Incarnation, frame: NodeFrame, received: IncomingMessage },
    /// This node's status has changed, so the next heartbeats are due now.
    SendHeartbeats,
    /// A connection to this node exists, so messages can be sent to it.
    Connected { node: NodeId },
    /// The connection to this node is lost, and messages may be lost too.
    Disconnected { node: NodeId },
    /// The record with the known incarnations of other nodes is durable. `took` is the time from its append to its
    /// sync.
    IncarnationsDurable { lsn: Lsn, took: Duration },
    /// The catalog has chosen this node to create a group. Has no effect if the group exists.
    CreateGroup { group: GroupId },
    /// A request to change the members of a group.
    ChangeMembers { group: GroupId, members: Members, completion: Completion<()> },
    /// A request to transfer the leadership of a group to the node `to`.
    TransferLeadership { group: GroupId, to: NodeId, completion: Completion<()> },
    /// A step of skipping an entry, for the replica of a state machine or of a partition.
    Skip { step: SkipStep, entry: EntryId, completion: Completion<Option<EntryId>> },
    /// The catalog has become current after the start, so the replicas that it names can be opened.
    CatalogCurrent,
    /// The catalog has all commands from before these replicas of ranges began to lead these terms. `None` after a failure.
    TermsConfirmed(Option<Vec<(GroupId, u64)>>),
    /// A request for the status of the Raft groups and of the other nodes.
    GetStatus { completion: Completion<NodeStatus> },
}

/// Status of a node's Raft groups and of the other nodes, as this node sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeStatus {
    /// Status of each Raft group that is on all nodes, ordered by id.
    pub groups: Vec<ReplicaStatus>,
    /// Status of this node's replicas of ranges, ordered by their groups.
    pub ranges: Vec<ReplicaStatus>,
    /// Status of each other node, ordered by id.
    pub peers: Vec<PeerStatus>,
    /// The nodes that this node reaches only through a third one, each with that relay.
    pub relays: BTreeMap<NodeId, NodeId>,
}

impl NodeStatus {
    pub fn is_alive(&self, node: NodeId) -> bool {
        self.peers.iter().any(|peer| peer.node == node && peer.alive)
    }

    pub(crate) fn leads_catalog(&self) -> bool {
        self.groups.iter().any(|group| group.group == CATALOG_GROUP && group.is_leader)
    }
}

/// Owner of all Raft replicas and Paxos rounds of a node.
pub(crate) struct EventLoop {
    context: Arc<NodeContext>,
    log: LogWriter,
    /// The replicas of state machines and ranges, by [their ids](crate::replica_ids).
    groups: BTreeMap<GroupId, RaftReplica>,
    ranges: Ranges,
    driver: RaftDriver,
    paxos: PaxosDriver,
    partitions: Partitions,
    inbox: Vec<Event>,
    /// `None` if this node is the only one of its cluster. Its groups then need no clock ticks.
    raft_transport: Option<RaftTransport>,
    ticked_at: Duration,
}

impl EventLoop {
    pub(crate) fn new(
        context: Arc<NodeContext>,
        log: LogWriter,
        paxos: PaxosDriver,
        partitions: Partitions,
        ranges: Ranges,
        raft_transport: Option<RaftTransport>,
    ) -> EventLoop {
        catch_up_pool::register_metrics();
        let inbox = Vec::new();
        EventLoop {
            context,
            driver: RaftDriver::new(log.clone(), WalShare::All),
            log,
            groups: BTreeMap::new(),
            ranges,
            paxos,
            partitions,
            inbox,
            raft_transport,
            ticked_at: Duration::ZERO,
        }
    }

    /// Adds a Raft replica. If the replica is the only voter, it starts an election.
    pub(crate) fn add_group(&mut self, id: GroupId, mut replica: RaftReplica) {
        self.context.register_group(id, replica.shared.clone());
        replica.campaign_if_sole();
        self.groups.insert(id, replica);
        self.context.update_state_machine_memory();
        self.pump(id);
    }

    /// Returns whether this node is the only voter and the leader of every group that is not halted, and has applied
    /// all committed entries.
    pub(crate) fn is_ready(&self) -> bool {
        self.groups.values().all(|replica| replica.is_ready() || replica.is_halted())
    }

    /// Returns whether this node is the only member of every group. If a group does not exist yet, it is not.
    pub(crate) fn is_alone(&self) -> bool {
        self.groups.values().all(RaftReplica::is_single)
    }

    /// Sets the node time by the clocks of the catalog's voters.
    pub(crate) fn set_time(&mut self) {
        match (&mut self.raft_transport, self.groups.get(&CATALOG_GROUP)) {
            (Some(raft_transport), Some(catalog)) => raft_transport.time.set_voters(catalog.voters()),
            _ => self.context.clock.set_source(TimeSource::System),
        }
    }

    /// Returns the calls to other nodes.
    pub(crate) fn all_rpcs(&self) -> [Arc<Rpc>; 2] {
        self.context.all_rpcs()
    }

    /// Returns the status of the Raft groups and of the other nodes.
    pub(crate) fn status(&self) -> NodeStatus {
        let status = |(id, replica): (&GroupId, &RaftReplica)| ReplicaStatus {
            group: group_of(*id),
            ..replica.status()
        };
        let (ranges, groups) =
            self.groups.iter().map(status).partition(|it| ReplicaSet::range_number(it.group).is_some());
        NodeStatus {
            groups,
            ranges,
            peers: self.raft_transport.as_ref().map(RaftTransport::status).unwrap_or_default(),
            relays: self.raft_transport.as_ref().map(RaftTransport::relays).unwrap_or_default(),
        }
    }

    /// Returns the groups that are not halted.
    pub(crate) fn running_groups(&self) -> Vec<GroupId> {
        self.groups.iter().filter(|(_, replica)| !replica.is_halted()).map(|(id, _)| *id).collect()
    }

    pub(crate) fn partitions(&self) -> &Partitions {
        &self.partitions
    }

    #[cfg(test)]
    pub(crate) fn group(&self, id: GroupId) -> &RaftReplica {
        &self.groups[&id]
    }

    /// Processes all waiting events. Returns `false` if no event was waiting.
    pub(crate) fn process_events(&mut self) -> bool {
        let mut inbox = std::mem::take(&mut self.inbox);
        self.context.runner.events.take(&mut inbox);
        let any = !inbox.is_empty();
        let mut touched = Vec::new();
        for event in inbox.drain(..) {
            if let Some(group) = self.react(event)
                && !touched.contains(&group)
            {
                touched.push(group);
            }
        }
        self.inbox = inbox;
        if !touched.is_empty() {
            touched.iter().for_each(|group| self.pump(*group));
            self.context.update_state_machine_memory();
        }
        if touched.contains(&CATALOG_GROUP) {
            self.follow_ranges();
        }
        if any && self.raft_transport.is_none() {
            self.continue_survivors();
            self.pump_touched();
        }
        self.paxos.advance(&self.context.tables, &self.log);
        self.advance_partitions();
        self.send();
        any
    }

    /// Lets the partitions work, and queues their messages.
    fn advance_partitions(&mut self) {
        self.partitions.advance();
        self.context.set_partitions_bytes(self.partitions.memory_bytes());
        let Some(raft_transport) = &mut self.raft_transport else {
            return self.partitions.take_messages().for_each(drop);
        };
        raft_transport
            .on_partitions_advanced(self.partitions.durable_lsn(), self.partitions.has_unsynced_records());
        for (to, group, message) in self.partitions.take_messages() {
            raft_transport.queue(to, group, &message);
        }
    }

    /// Returns whether the event loop needs its own thread, because some work must wait for time to pass.
    pub(crate) fn needs_own_thread(&self) -> bool {
        self.raft_transport.is_some()
            || self.paxos.has_timers()
            || self.partitions.needs_timer()
            || self.context.rpc.has_timers()
            || !self.driver.stalled().is_empty()
    }

    /// Runs the ticks that are due according to the clock.
    pub(crate) fn advance_time(&mut self) {
        if self.raft_transport.is_none() {
            return;
        }
        let now = self.context.clock.time_since_boot();
        for _ in 0..TICKS_AT_ONCE {
            if now.saturating_sub(self.ticked_at) < TICK {
                return;
            }
            self.ticked_at += TICK;
            self.tick();
        }
        self.ticked_at = now;
    }

    /// Runs one tick, which stands for 50 ms.
    pub(crate) fn tick(&mut self) {
        let Some(raft_transport) = &mut self.raft_transport else { return };
        let lost = raft_transport.tick(&self.context, &self.log, &self.groups);
        let is_given_up = raft_transport.is_given_up();
        for node in lost {
            self.groups.values_mut().for_each(|group| group.on_node_lost(node));
        }
        self.set_time();
        let cluster = self.context.published.cluster();
        // A node whose disk hangs reports itself as cut off, so that its clients move to other nodes. A node without
        // live peers keeps its clients, because they have nowhere else to go.
        let is_given_up = is_given_up && !cluster.live_nodes.is_empty();
        for id in self.driver.begin_tick() {
            let Some(group) = self.groups.get_mut(&id) else { continue };
            group.publish_cut_off(|node| cluster.is_live(node) && !is_given_up);
            group.follow_disks(&cluster);
            self.driver.tick(group, |_| true);
        }
        catch_up_pool::tick(&mut self.groups, self.context.settings.catch_up_bytes(), &mut self.driver);
        self.tick_ranges();
        self.pump_touched();
        self.partitions.tick(NodeRole {
            leads_catalog: self.groups.get(&CATALOG_GROUP).is_some_and(RaftReplica::is_leader),
            is_drained: self.context.is_drained.load(Ordering::Relaxed),
            may_take_lead: self.context.may_take_lead(),
        });
        self.advance_partitions();
        self.send();
    }

    /// Sends the messages that the groups have queued for other nodes.
    fn send(&mut self) {
        if let Some(raft_transport) = &mut self.raft_transport {
            raft_transport.flush();
        }
    }

    /// Retries appends that the log has rejected.
    pub(crate) fn retry_rejected_records(&mut self) {
        self.driver.touch_stalled();
        self.pump_touched();
    }

    /// Handles an event. Returns the group that may have work now.
    fn react(&mut self, event: Event) -> Option<GroupId> {
        match event {
            Event::Propose { group, entry, leader_only, completion, reservation } => {
                let group = find_replica(&self.groups, group);
                match self.groups.get_mut(&group) {
                    Some(replica) if leader_only => replica.propose_as_leader(entry, completion, reservation),
                    Some(replica) => replica.propose(entry, completion, reservation),
                    None => completion.complete(Err(no_state_machine(group))),
                }
                Some(group)
            }
            Event::Barrier { group, caller, completion } => {
                let group = find_replica(&self.groups, group);
                match (self.groups.get_mut(&group), caller) {
                    (Some(replica), Some(caller)) => replica.barrier_for_call(caller, completion),
                    (Some(replica), None) => replica.barrier(completion),
                    (None, _) => completion.complete(Err(no_state_machine(group))),
                }
                Some(group)
            }
            Event::NotifyLeader { group, note, completion } => {
                match self.groups.get_mut(&group) {
                    Some(replica) => replica.notify_leader(note, completion),
                    None => completion.complete(Err(no_state_machine(group))),
                }
                Some(group)
            }
            Event::GroupDurable { group, durable_effect, lsn } => {
                if let Some(raft_transport) = &mut self.raft_transport {
                    raft_transport.on_durable(lsn);
                }
                match self.groups.get_mut(&group) {
                    Some(replica) => self.driver.on_durable(replica, durable_effect, lsn),
                    // The range has left this node.
                    None => self.log.trim(wal_records::stream_of(group), lsn),
                }
                Some(group)
            }
            Event::ChunkRead { group, generation, to, chunk } => {
                self.groups.get_mut(&group)?.on_chunk_read(generation, to, chunk);
                Some(group)
            }
            Event::ChunkStaged { group, staging_ticket, outcome } => {
                match self.groups.get_mut(&group) {
                    Some(replica) => replica.on_chunk_staged(staging_ticket, outcome),
                    // The last chunk may have installed a tree after the range has left.
                    None => self.drop_obsolete_trees(|id| id != group),
                }
                Some(group)
            }
            Event::Flushed { group, generation, up_to } => {
                self.groups.get_mut(&group)?.on_flushed(generation, up_to);
                Some(group)
            }
            Event::CorruptionFound { group, generation, error } => {
                self.groups.get_mut(&group)?.on_corruption(generation, error);
                Some(group)
            }
            Event::EraseRemovedRecords(is_done) => {
                self.partitions.erase_removed_records(is_done);
                None
            }
            Event::RewriteRecordsBefore { floor } => {
                self.context.tables.timestamps.rewrite_record_before(&self.log, floor);
                if let Some(raft_transport) = &mut self.raft_transport {
                    raft_transport.rewrite_records_before(floor);
                }
                self.partitions.rewrite_records_before(floor);
                self.groups.values_mut().for_each(|group| group.rewrite_records_before(floor));
                self.groups.keys().for_each(|id| self.driver.touch(*id));
                self.pump_touched();
                None
            }
            Event::Frame { from, incarnation, frame, received } => {
                let has_batches = raft_transport::has_batches(&frame);
                self.frame(from, incarnation, frame);
                if has_batches {
                    // The sender must wait if this node's disk is slower than the network.
                    self.partitions.hold_until_synced(Box::new(received));
                }
                None
            }
            Event::SendHeartbeats => {
                self.raft_transport.as_mut()?.send_heartbeats(&self.context, &self.groups);
                None
            }
            Event::Connected { node } => {
                self.raft_transport.as_mut()?.send_heartbeat(&self.context, node);
                self.groups.values_mut().for_each(|group| group.on_connected(node));
                self.partitions.on_connected(node);
                None
            }
            Event::Disconnected { node } => {
                self.groups.values_mut().for_each(|group| group.on_unreachable(node));
                self.partitions.on_disconnected(node);
                None
            }
            Event::IncarnationsDurable { lsn, took } => {
                self.raft_transport.as_mut()?.on_incarnations_durable(&self.log, lsn, took);
                None
            }
            Event::CreateGroup { group } => {
                self.groups.get_mut(&group)?.create_group();
                Some(group)
            }
            Event::ChangeMembers { group, members, completion } => {
                match self.groups.get_mut(&group) {
                    Some(replica) => replica.change_members(&members, completion),
                    None => completion.complete(Err(no_state_machine(group))),
                }
                Some(group)
            }
            Event::TransferLeadership { group, to, completion } => {
                let group = find_replica(&self.groups, group);
                match self.groups.get_mut(&group) {
                    Some(replica) => replica.transfer_leadership(to, completion),
                    None => completion.complete(Err(no_state_machine(group))),
                }
                Some(group)
            }
            Event::Skip { entry, completion, .. } if self.may_have_unopened(entry.group) => {
                completion.complete(Err(Error::busy("it has not opened its ranges yet")));
                None
            }
            Event::Skip { step, entry, completion } => {
                match self.groups.get_mut(&entry.group) {
                    Some(replica) => replica.execute_skip_step(step, entry, completion),
                    None => self.partitions.execute_skip_step(step, entry, completion),
                }
                Some(entry.group)
            }
            Event::CatalogCurrent => {
                self.follow_ranges();
                None
            }
            Event::TermsConfirmed(terms) => {
                self.on_terms_confirmed(terms);
                None
            }
            Event::GetStatus { completion } => {
                completion.complete(Ok(self.status()));
                None
            }
            Event::Tables(event) => self.react_for_tables(event),
            Event::Logs(event) => {
                self.partitions.react(event);
                None
            }
        }
    }

    /// Like [`EventLoop::react`], for an event of the tables.
    fn react_for_tables(&mut self, event: TablesEvent) -> Option<GroupId> {
        let tables = &self.context.tables;
        match event {
            TablesEvent::Paxos(event) => self.paxos.react(tables, &self.log, event),
            TablesEvent::ClockBoundDurable { bound, lsn } => {
                tables.timestamps.on_bound_durable(&self.log, bound, lsn)
            }
            TablesEvent::SchemaChanged => return self.react(Event::SendHeartbeats),
            TablesEvent::LeadsCatalog(completion) => completion.complete(Ok(self.status().leads_catalog())),
        }
        None
    }

    /// Handles a frame from another node.
    fn frame(&mut self, from: NodeId, incarnation: Incarnation, frame: NodeFrame) {
        let Some(raft_transport) = &mut self.raft_transport else { return };
        let Some(accepted) = raft_transport.accept(&self.context, from, incarnation, frame) else { return };
        if accepted.peer_restarted {
            self.groups.values_mut().for_each(|group| group.on_node_lost(from));
            self.partitions.on_node_lost(from);
        }
        for (id, message) in accepted.messages {
            if id > ReplicaSet::GROUPS {
                self.partitions.step(from, id, message);
                continue;
            }
            if ReplicaSet::range_number(id).is_some() {
                self.step_range(from, id, message);
                continue;
            }
            // This node has no replica of the group. The sender will soon learn the current members from its own
            // replica.
            let Some(group) = self.groups.get_mut(&id) else { continue };
            group.step(from, message);
            self.driver.touch(id);
        }
        self.pump_touched();
        self.context.update_state_machine_memory();
    }

    fn pump_touched(&mut self) {
        while let Some(group) = self.driver.pop_touched() {
            self.pump(group);
        }
    }

    fn pump(&mut self, group: GroupId) {
        let Some(replica) = self.groups.get_mut(&group) else { return };
        let mut output = GroupOutput { group, context: &self.context, transport: &mut self.raft_transport };
        if let Some(lsn) = self.driver.pump(replica, &mut output) {
            self.context.tables.on_log_grown(lsn);
        }
    }
}

/// Takes the output of a state machine's replica, which has its own stream in the log.
struct GroupOutput<'a> {
    group: GroupId,
    context: &'a Arc<NodeContext>,
    transport: &'a mut Option<RaftTransport>,
}

impl ReplicaOutput for GroupOutput<'_> {
    fn append<'r>(
        &mut self,
        wal: &LogWriter,
        records: impl Iterator<Item = [&'r [u8]; 2]>,
        durable_effect: DurableEffect,
    ) -> Result<Lsn, Error> {
        let group = self.group;
        let context = self.context.clone();
        let on_durable = move |lsn| context.post(Event::GroupDurable { group, durable_effect, lsn });
        let first = append_records(wal, wal_records::stream_of(group), records, on_durable)?;
        if let Some(transport) = self.transport {
            transport.on_append();
        }
        Ok(first)
    }

    fn send(&mut self, to: NodeId, message: GroupMessage) {
        if let Some(transport) = self.transport {
            match range_of(self.group) {
                Some((group, added_by)) => transport.queue(to, group, &message.with_tag(added_by)),
                None => transport.queue(to, self.group, &message),
            }
        }
    }

    fn run_snapshot_task(&mut self, task: SnapshotTask) {
        snapshot_tasks::run(self.context, self.group, task);
    }

    fn record_failure(&mut self, entry: EntryId) {
        self.context.failed_entries.record_failure(entry);
    }

    fn fail(&mut self, cause: Error) {
        self.context.tables.fail(cause);
    }
}

impl Drop for EventLoop {
    /// Drops all waiting events, and will drop every later event. Requests in these events get an uncertain outcome.
    /// Calls to other nodes do too.
    fn drop(&mut self) {
        self.context.runner.events.close();
        self.context.all_rpcs().iter().for_each(|rpc| rpc.close());
        self.context.tables.schema_waiters.close();
    }
}
