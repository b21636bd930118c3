//! Exchanges frames with other nodes: packs the messages of Raft groups, sends heartbeats, and checks the incarnation
//! of every sender.
//!
//! Per pass of the event loop, all messages of one message class to one node share a frame. If the transport does not
//! accept a frame, the frame is lost. Accepted frames may be lost too, so all protocols between nodes repeat their
//! messages.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use api::{DiskLevel, Feature, LiveNode, ReplicaSet};
use bytes::Bytes;
use core_types::{Encoder, Error, GroupId, Lsn, NodeId, is_injected};
use multi_raft::{
    failure_detector::{FailureDetector, HEARTBEAT_TICKS, IncarnationCheck, PeerStatus, STALLED_TICKS_MAX},
    replica::{
        RaftReplica,
        message::{self, GroupMessage, Incarnation, NodeFrame},
    },
    settings::InjectedBug,
    snapshot::SnapshotMessage,
    wal_records::{self, IncarnationId},
};
use raft::eraftpb::MessageType;
use rpc::{PeerEntry, PeerTable};
use runtime::CLOCK_DIFFERENCE_MAX_US;
use transport::{IncomingMessage, MessageClass, MessageHandler, Transport};
use wal::LogWriter;

use crate::{
    NodeStart, cluster_time::ClusterTime, context::NodeContext, event_loop::Event, identity::outdated_disk,
    outages::Outages, slow_disks::SyncTimes,
};

/// Size in bytes at which a frame is sent at once. Smaller frames are sent at the end of each pass of the event loop.
const FRAME_BYTES: usize = 128 << 10;
/// Number of ticks without a completed sync after which a node reports that its disk hangs: one second.
const STALLED_AFTER_TICKS: u64 = 20;

/// Sends messages to other nodes, and checks the frames that arrive from them.
pub(crate) struct RaftTransport {
    transport: Arc<dyn Transport>,
    incarnation: Incarnation,
    /// Random numbers of this node's latest incarnations, newest first.
    lives: Vec<u64>,
    node: NodeId,
    frames: BTreeMap<(NodeId, MessageClass), OutgoingFrame>,
    peers: FailureDetector,
    /// Incarnation and liveness of each other node, copied from `peers` for other threads.
    peer_table: Arc<PeerTable>,
    /// Status of each other node, from its last heartbeat.
    announced: BTreeMap<NodeId, LiveNode>,
    /// Nodes that exchange no rows with this one, because the clocks differ too much.
    wrong_clocks: BTreeSet<NodeId>,
    pub(crate) time: ClusterTime,
    outages: Outages,
    sync_times: SyncTimes,
    ticks: u64,
    /// Number of appends that are not durable yet.
    unsynced: usize,
    /// LSN of the last durable record of the partitions of topics, and whether they have later records.
    partitions_progress: (Lsn, bool),
    /// Tick at which an append last became durable, or at which the log got an append after it had been idle.
    synced_at: u64,
    /// `true` if the log does not contain the latest known incarnations of other nodes.
    starts_changed: bool,
    /// Incarnations that are being written to the log, and the time at which the log got them.
    starts_under_way: Option<(Vec<(NodeId, IncarnationId)>, Duration)>,
    /// LSN of the record that contains the known incarnations of other nodes.
    starts_at: Lsn,
}

/// An incomplete frame, to which further messages can be added.
struct OutgoingFrame {
    out: Encoder,
    bytes: usize,
}

/// Content of a frame whose sender has a valid incarnation.
pub(crate) struct AcceptedFrame {
    /// `true` if the sender has restarted since its previous frame.
    pub(crate) peer_restarted: bool,
    pub(crate) messages: Vec<(GroupId, GroupMessage)>,
}

impl RaftTransport {
    /// `starts` contains the incarnations of other nodes from the log, and the LSN of the record that contains them.
    pub(crate) fn new(
        transport: Arc<dyn Transport>,
        NodeStart { incarnation, nonces: lives }: NodeStart,
        node: NodeId,
        starts: (Vec<(NodeId, IncarnationId)>, Lsn),
        peer_table: Arc<PeerTable>,
        time: ClusterTime,
    ) -> RaftTransport {
        let mut peers = FailureDetector::default();
        starts.0.into_iter().for_each(|(node, started)| peers.remember(node, started));
        let raft_transport = RaftTransport {
            transport,
            incarnation,
            lives,
            node,
            frames: BTreeMap::new(),
            peers,
            peer_table,
            announced: BTreeMap::new(),
            wrong_clocks: BTreeSet::new(),
            time,
            outages: Outages::default(),
            sync_times: SyncTimes::default(),
            ticks: 0,
            unsynced: 0,
            partitions_progress: (Lsn(0), false),
            synced_at: 0,
            starts_changed: false,
            starts_under_way: None,
            starts_at: starts.1,
        };
        raft_transport.publish_peers();
        raft_transport
    }

    /// Copies the state of the failure detector into the table that other threads read.
    fn publish_peers(&self) {
        // Both iterators return the same nodes in the same order.
        let peers = self.peers.incarnations().zip(self.peers.status());
        self.peer_table.update(peers.map(|((node, start), status)| PeerEntry {
            node,
            incarnation: (start.number, start.nonce),
            is_alive: status.alive,
            // Uses the result of `check_clocks`, whose changes always reach this table. The latest heartbeat may have
            // arrived late, and a later one does not update the table.
            has_close_clock: !self.wrong_clocks.contains(&node),
        }));
    }

    /// Works like [`RaftTransport::publish_peers`], and also publishes the live nodes for clients.
    fn publish(&self, context: &NodeContext) {
        self.publish_peers();
        let alive = self.peers.status().into_iter().filter(|peer| peer.alive);
        let live_nodes = alive.filter_map(|peer| Some((peer.node, *self.announced.get(&peer.node)?)));
        context.published.publish_live_nodes(live_nodes.collect());
    }

    pub(crate) fn status(&self) -> Vec<PeerStatus> {
        self.peers.status()
    }

    /// Returns the nodes whose connections are relayed, each with its relay.
    pub(crate) fn relays(&self) -> BTreeMap<NodeId, NodeId> {
        self.peers
            .incarnations()
            .filter_map(|(node, _)| Some((node, self.transport.relay_to(node)?)))
            .collect()
    }

    // Outgoing messages.

    /// Adds a message to the frame for its receiver.
    pub(crate) fn queue(&mut self, to: NodeId, group: GroupId, message: &GroupMessage) {
        let key = (to, class_of(group, message));
        let incarnation = self.incarnation;
        let frame = self
            .frames
            .entry(key)
            .or_insert_with(|| OutgoingFrame { out: incarnation.begin_groups(message), bytes: 0 });
        frame.bytes += message::put_message(&mut frame.out, group, message);
        if frame.bytes >= FRAME_BYTES
            && let Some(frame) = self.frames.remove(&key)
        {
            self.put(key, frame.out.into_vec().into());
        }
    }

    /// Sends all frames.
    pub(crate) fn flush(&mut self) {
        while let Some((key, frame)) = self.frames.pop_first() {
            self.put(key, frame.out.into_vec().into());
        }
    }

    fn put(&self, (to, class): (NodeId, MessageClass), frame: Bytes) {
        if self.transport.send(to, class, frame).is_err() {
            metrics::counter!("holdfast_node_messages_lost_total", "node" => to.to_string()).increment(1);
        }
    }

    /// Sends a heartbeat to the node `to`. The heartbeat also says whether the disk of this node hangs or fills, whether this
    /// node serves clients, which schema it has, what its clocks show, and how old its unfinished batches are.
    pub(crate) fn send_heartbeat(&self, context: &NodeContext, to: NodeId) {
        let cluster = context.published.cluster();
        let highest_known_level =
            if cluster.has(Feature::DiskReports) { DiskLevel::Full } else { DiskLevel::NearlyFull };
        let frame = self.incarnation.frame(&NodeFrame::Heartbeat {
            stalled: self.unsynced_ticks() >= STALLED_AFTER_TICKS,
            serves_clients: context.serves_clients.load(Ordering::Relaxed),
            schema_version: context.published.schema().version,
            time: context.tables.timestamps.clock().now(),
            wall_micros: context.clock.system_micros(),
            oldest_batch: context.tables.unfinished_batches.oldest_of(self.node),
            lives: self.lives.clone(),
            confirmed_micros: context.clock.confirmed().map(runtime::ConfirmedTime::micros),
            disk_level: cluster.disk_level(self.node).min(highest_known_level),
            sync_ms: self.sync_times.typical_ms(self.node),
        });
        self.put((to, MessageClass::Control), frame);
    }

    /// Sends a heartbeat to each other node.
    pub(crate) fn send_heartbeats(&self, context: &NodeContext, groups: &BTreeMap<GroupId, RaftReplica>) {
        let mut all: BTreeSet<NodeId> = groups.values().flat_map(RaftReplica::other_members).collect();
        all.extend(self.peers.incarnations().map(|(node, _)| node));
        all.remove(&self.node);
        all.into_iter().for_each(|node| self.send_heartbeat(context, node));
    }

    /// Advances the time by one tick. Returns the nodes that count as down from now on.
    pub(crate) fn tick(
        &mut self,
        context: &Arc<NodeContext>,
        log: &LogWriter,
        groups: &BTreeMap<GroupId, RaftReplica>,
    ) -> Vec<NodeId> {
        self.ticks += 1;
        // Until the leaders hear that this disk is full, their entries use up its last space.
        if self.publish_disk_level(context) {
            self.send_heartbeats(context, groups);
        }
        if self.ticks.is_multiple_of(HEARTBEAT_TICKS) {
            // Writes to tables do not pass the event loop. But the other nodes must also recognise a disk that has lost
            // only such writes: this node would otherwise continue to count from old subtotals of counters.
            let tables_at = context.tables.tables_at.load(Ordering::Acquire);
            self.incarnation.log_durable = self.incarnation.log_durable.max(tables_at);
            self.judge_disks(context, log);
            self.send_heartbeats(context, groups);
            let failed = self.outages.observe(&context.published.cluster(), context.clock.time_since_boot());
            context.published.publish_failed_nodes(failed);
        }
        if self.starts_changed && self.starts_under_way.is_none() {
            self.write_starts(context, log);
        }
        let down = self.peers.tick(self.ticks);
        for node in &down {
            context.tables.unfinished_batches.set(*node, None);
            self.time.forget(*node);
        }
        if self.check_clocks() || !down.is_empty() {
            self.publish(context);
        }
        down
    }

    /// Times this node's disk, and publishes which disks are slow.
    fn judge_disks(&mut self, context: &NodeContext, log: &LogWriter) {
        let cluster = context.published.cluster();
        if !cluster.has(Feature::DiskReports) || cluster.nodes.len() < 2 {
            return;
        }

        // The disk is timed by writing the record with the incarnations again, because this record is small and may be
        // written at any time. An idle node writes it only if its last timed sync was slow.
        let is_busy =
            self.unsynced > 0 || log.queued_bytes() > 0 || log.stats().next_lsn.0 > self.starts_at.0 + 1;
        self.starts_changed |= self.starts_under_way.is_none() && (is_busy || self.sync_times.is_in_doubt());
        let now = context.clock.time_since_boot();
        let waited = self.starts_under_way.as_ref().map_or(Duration::ZERO, |(_, since)| now - *since);
        self.sync_times.sample(self.node, waited);

        let is_heard = |node| node == self.node || self.peers.is_heard(node, self.ticks);
        context.published.publish_slow_disks(self.sync_times.slow_nodes(is_heard));
    }

    /// Publishes how full the disk of this node is. Returns whether that has changed.
    fn publish_disk_level(&self, context: &NodeContext) -> bool {
        let cluster = context.published.cluster();
        let level = if context.lacks_space() {
            DiskLevel::Full
        } else {
            context.disk_gauge.poll(context.clock.time_since_boot(), &context.read_pool)
        };
        context.published.publish_disk_level(self.node, level);
        level != cluster.disk_level(self.node)
    }

    /// Returns the number of ticks since the WAL last finished a sync, or 0 if no record waits for one.
    fn unsynced_ticks(&self) -> u64 {
        if self.unsynced > 0 { self.ticks - self.synced_at } else { 0 }
    }

    /// Returns whether the other nodes count this one as down, because its disk hangs.
    pub(crate) fn is_given_up(&self) -> bool {
        self.unsynced_ticks() >= STALLED_AFTER_TICKS + STALLED_TICKS_MAX
    }

    /// Finds out with which nodes this one must not exchange rows, because the clocks differ too much. Returns whether
    /// this has changed.
    fn check_clocks(&mut self) -> bool {
        let wrong = Vec::from_iter(self.peers.status().into_iter().filter(|peer| !has_valid_clock(peer)));
        for peer in wrong.iter().filter(|peer| !self.wrong_clocks.contains(&peer.node)) {
            let relation = if peer.clock_ahead_us > 0 { "ahead of" } else { "behind" };
            tracing::warn!(
                "the clock of node {} is {} s {relation} that of this node, so these nodes exchange no rows: set the \
                 clocks with NTP",
                peer.node,
                peer.clock_ahead_us.unsigned_abs() / 1_000_000
            );
        }
        let wrong: BTreeSet<NodeId> = wrong.iter().map(|peer| peer.node).collect();
        let has_changed = wrong != self.wrong_clocks;
        self.wrong_clocks = wrong;
        has_changed
    }

    // Incoming messages.

    /// Checks the incarnation of a frame's sender, and returns the content of the frame. Returns `None` if the frame
    /// must be ignored.
    pub(crate) fn accept(
        &mut self,
        context: &NodeContext,
        from: NodeId,
        incarnation: Incarnation,
        frame: NodeFrame,
    ) -> Option<AcceptedFrame> {
        let lives = if let NodeFrame::Heartbeat { lives, .. } = &frame { lives } else { &Vec::new() };
        let was_alive = self.peers.is_alive(from);
        let check = match self.peers.check_incarnation(from, incarnation, lives, self.ticks) {
            IncarnationCheck::Stale
                if is_injected!(context.settings.injected_bug, InjectedBug::AcceptAnyIncarnation) =>
            {
                IncarnationCheck::Current
            }
            check => check,
        };
        if check == IncarnationCheck::Unverified {
            return None;
        }
        if check == IncarnationCheck::Stale {
            let rejection = self
                .incarnation
                .frame(&NodeFrame::Rejected { start: incarnation.number, life: incarnation.nonce });
            self.put((from, MessageClass::Control), rejection);
            return None;
        }
        let mut has_news = self.peers.take_changed();
        self.starts_changed |= has_news;
        if has_news {
            // The node has restarted, and does not serve clients yet.
            self.announced.remove(&from);
        }
        let messages = match frame {
            NodeFrame::GroupMessages(mut messages) => {
                // A node whose disk hangs can neither lead nor support a leader. So the other nodes elect a new leader,
                // and a leader without a majority of working disks steps down.
                if self.peers.is_stalled(from) {
                    messages.retain(|(_, message)| !sustains_leadership(message));
                }
                messages
            }
            NodeFrame::Heartbeat {
                stalled,
                serves_clients,
                schema_version,
                time,
                wall_micros,
                oldest_batch,
                confirmed_micros,
                disk_level,
                sync_ms,
                ..
            } => {
                self.sync_times.on_heartbeat(from, sync_ms);
                self.peers.on_heartbeat(from, stalled, self.ticks);
                context.published.publish_disk_level(from, disk_level);
                let was_unconfirmed = context.clock.confirmed().is_none();
                self.time.on_heartbeat(from, wall_micros, confirmed_micros);
                context.tables.unfinished_batches.set(from, oldest_batch);
                let clock = context.tables.timestamps.clock();
                let wall_clock_ahead_us = wall_micros.wrapping_sub(context.clock.wall_micros()).cast_signed();
                self.peers.on_clock_difference(from, clock.difference_to(time), wall_clock_ahead_us);
                clock.follow(time);
                // Clients may send requests before the next tick.
                has_news |= was_unconfirmed && self.check_clocks();
                let announced = LiveNode { serves_clients, schema_version };
                has_news |= self.announced.insert(from, announced) != Some(announced);
                Vec::new()
            }
            NodeFrame::Rejected { start, life } => {
                if (start, life) == (self.incarnation.number, self.incarnation.nonce) {
                    let reason = format!(
                        "node {from} knows a later state of this node than its disk contains: \
                         the disk was set back"
                    );
                    context.tables.fail(outdated_disk(&reason));
                }
                Vec::new()
            }
        };
        // After a frame, its sender may count as alive again. Only `tick` decides that a node is down.
        if has_news || self.peers.is_alive(from) != was_alive {
            self.publish(context);
        }
        Some(AcceptedFrame { peer_restarted: check == IncarnationCheck::Restarted, messages })
    }

    // Progress of the log.

    /// Counts an append to the log.
    pub(crate) fn on_append(&mut self) {
        if self.unsynced == 0 {
            self.synced_at = self.ticks;
        }
        self.unsynced += 1;
    }

    /// Called when a record is durable.
    pub(crate) fn on_durable(&mut self, lsn: Lsn) {
        self.unsynced = self.unsynced.saturating_sub(1);
        self.synced_at = self.ticks;
        self.incarnation.log_durable = self.incarnation.log_durable.max(lsn.0);
    }

    /// Reports the progress of the partitions of topics, whose unsynced records count as one append.
    pub(crate) fn on_partitions_advanced(&mut self, durable: Lsn, has_unsynced: bool) {
        let (was_durable, had_unsynced) =
            std::mem::replace(&mut self.partitions_progress, (durable, has_unsynced));
        let has_synced = had_unsynced && durable > was_durable;
        if has_synced {
            self.on_durable(durable);
        }
        if has_unsynced && (has_synced || !had_unsynced) {
            self.on_append();
        }
    }

    fn write_starts(&mut self, context: &Arc<NodeContext>, log: &LogWriter) {
        let starts: Vec<_> = self.peers.incarnations().collect();
        let record = wal_records::encode_incarnations(&starts);
        let shared = context.clone();
        let began = context.clock.time_since_boot();
        let callback = move |outcome: Result<Lsn, Error>| {
            if let Ok(lsn) = outcome {
                shared.post(Event::IncarnationsDurable { lsn, took: shared.clock.time_since_boot() - began });
            }
        };
        // If the log rejects the record, the next tick tries again.
        if log.append(wal_records::INCARNATIONS, &record, Box::new(callback)).is_ok() {
            (self.starts_changed, self.starts_under_way) = (false, Some((starts, began)));
        }
    }

    /// Called when the record with the incarnations is durable. The log can then drop earlier records of this kind.
    pub(crate) fn on_incarnations_durable(&mut self, log: &LogWriter, lsn: Lsn, took: Duration) {
        self.sync_times.on_synced(took);
        let (known, _) = self.starts_under_way.take().unwrap_or_default();
        known.into_iter().for_each(|(node, started)| self.peers.remember(node, started));
        self.starts_at = lsn;
        log.trim(wal_records::INCARNATIONS, Lsn(lsn.0 - 1));
    }

    /// Writes the incarnations again if their record is older than `floor`, so that the log can be truncated.
    pub(crate) fn rewrite_records_before(&mut self, floor: Lsn) {
        self.starts_changed |= self.starts_at < floor && self.peers.incarnations().next().is_some();
    }
}

fn has_valid_clock(peer: &PeerStatus) -> bool {
    peer.clock_ahead_us.unsigned_abs() <= CLOCK_DIFFERENCE_MAX_US
}

/// Returns whether a message comes from a leader, or answers a leader's heartbeat.
fn sustains_leadership(message: &GroupMessage) -> bool {
    match message {
        GroupMessage::Raft(message) => {
            matches!(
                message.msg_type,
                MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse
            )
        }
        GroupMessage::Quiesce { .. } | GroupMessage::NotificationAck { .. } => true,
        GroupMessage::Propose { .. }
        | GroupMessage::ChangeMembers { .. }
        | GroupMessage::Notification { .. }
        | GroupMessage::Snapshot(_)
        | GroupMessage::ForOwner { .. } => false,
    }
}

/// Returns the message class of a message. Votes and heartbeats have a class of their own, so that they do not wait
/// behind log entries.
fn class_of(group: GroupId, message: &GroupMessage) -> MessageClass {
    match message {
        GroupMessage::Raft(message) => match message.msg_type {
            MessageType::MsgAppend if group > ReplicaSet::GROUPS => MessageClass::Batches,
            MessageType::MsgAppend | MessageType::MsgAppendResponse | MessageType::MsgSnapshot => {
                MessageClass::Log
            }
            _ => MessageClass::Control,
        },
        GroupMessage::Propose { .. } | GroupMessage::Notification { .. } => MessageClass::Log,
        GroupMessage::Snapshot(SnapshotMessage::Chunk(_)) | GroupMessage::ForOwner { is_bulk: true, .. } => {
            MessageClass::Bulk
        }
        GroupMessage::Snapshot(_) | GroupMessage::ForOwner { .. } => MessageClass::Log,
        GroupMessage::ChangeMembers { .. }
        | GroupMessage::Quiesce { .. }
        | GroupMessage::NotificationAck { .. } => MessageClass::Control,
    }
}

/// Returns whether a frame has the class [`MessageClass::Batches`].
pub(crate) fn has_batches(frame: &NodeFrame) -> bool {
    let NodeFrame::GroupMessages(messages) = frame else { return false };
    messages.first().is_some_and(|(group, message)| class_of(*group, message) == MessageClass::Batches)
}

/// Receives messages from the transport. Passes messages about rows and chunks to the crate [`rpc`], and all others to the event
/// loop.
pub(crate) struct IncomingFrames {
    pub(crate) context: Arc<NodeContext>,
}

impl MessageHandler for IncomingFrames {
    fn on_message(&self, from: NodeId, class: MessageClass, received: IncomingMessage) {
        if matches!(class, MessageClass::Rows | MessageClass::Chunks) {
            // A node that has failed must not answer. Usually its process has ended by now.
            if self.context.tables.failure().is_none() {
                let rpc =
                    if class == MessageClass::Rows { &self.context.rpc } else { &self.context.chunk_rpc };
                rpc.on_message(from, received);
            }
            return;
        }
        match message::decode(&received) {
            Ok((incarnation, frame)) => {
                self.context.post(Event::Frame { from, incarnation, frame, received })
            }
            Err(decode_error) => tracing::warn!("cannot decode a message from node {from}: {decode_error}"),
        }
    }

    fn on_connected(&self, node: NodeId, start: u64) {
        self.context.connected_starts.insert(node, start);
        self.context.post(Event::Connected { node });
    }

    fn on_disconnected(&self, node: NodeId) {
        self.context.connected_starts.remove(node);
        self.context.post(Event::Disconnected { node });
        self.context.all_rpcs().iter().for_each(|rpc| rpc.on_disconnected(node));
    }

    fn on_rows_disconnected(&self, node: NodeId) {
        self.context.rpc.on_disconnected(node);
    }
}
