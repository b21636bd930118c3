//! Decides on the leaders how far partitions are compacted, and runs the passes of this node, one at a time.
//!
//! ```text
//! step of the pass, on another thread -> new runs -> next batch file -> manifest durable -> next step
//! ```
//! The last file has the new progress. If anything fails before, a later pass begins again.

use std::collections::VecDeque;

use api::{CompactionPolicy, Completion};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId, ReadTier, is_injected};
use multi_raft::settings::InjectedBug;

use super::{Partition, Partitions, rewrite::Rewrite};
use crate::{
    compaction_pass::{CompactionPass, PassLimits},
    context::{Event, PendingEntry, not_leader},
    entry,
    message::PartitionMessage,
    run::Run,
};

#[derive(Default)]
pub(super) struct Compactions {
    /// Partitions that may need a pass.
    due: VecDeque<GroupId>,
    /// The partition of the pass in progress.
    active: Option<GroupId>,
    /// `true` while another thread takes a step of this pass. Otherwise the pass waits for a rewrite.
    is_stepping: bool,
}

impl Compactions {
    pub(super) fn is_active(&self, group: GroupId) -> bool {
        self.active == Some(group)
    }

    pub(super) fn queue_if_due(&mut self, group: GroupId, partition: &Partition) {
        self.due.extend(partition.log.lock().needs_compaction().then_some(group));
    }
}

impl Partitions {
    /// See [`api::Logs::compact`].
    pub(super) fn decide_compaction(
        &mut self,
        group: GroupId,
        policy: &CompactionPolicy,
        completion: Completion<Bytes>,
    ) {
        let Some(partition @ Partition { leadership: Some(leadership), .. }) = self.replicas.get(&group)
        else {
            return completion.complete(Err(not_leader()));
        };
        let record = partition.record(&self.topics);
        let log = partition.log.lock();
        let local = self.local();
        let followers = || record.replicas.iter().filter(|node| **node != local);
        let reported = |node: &NodeId| leadership.compacted.get(&(*node, record.added_by(*node)?)).copied();
        let mut compacted = log.progress.compacted;
        if !is_injected!(self.context.settings.injected_bug, InjectedBug::TombstonesPurgedEarly) {
            // A move may have given records to a replica that is not known here.
            let is_settled = !record.is_moving() && log.state.move_number <= record.moves.number;
            let all = followers().map(|node| reported(node).unwrap_or(0));
            compacted = if is_settled { all.fold(compacted, i64::min) } else { 0 };
        }
        let state = log.state.compaction;
        let now_ms = self.context.env.clock.wall_millis();
        let expiry = self.context.env.clock.expiry();
        let target = log.compaction_target(policy, expiry).unwrap_or(0);
        // The state notes the wall clock, but tombstones must not go before the time for expiry has reached it.
        let tombstone_ms = policy.tombstone_ms.saturating_add(now_ms.saturating_sub(expiry.millis()));
        let next = state.next(target, compacted, tombstone_ms, now_ms);
        let epoch = leadership.epoch;
        drop(log);
        let behind = followers()
            .filter(|node| reported(node).unwrap_or(0) < state.target && self.live_nodes.contains(node));
        self.messages.extend(behind.map(|node| (*node, group, PartitionMessage::AskCompacted.encode())));
        if next == state {
            return completion.complete(Ok(entry::encode_offset(state.target)));
        }
        self.propose(PendingEntry { group, epoch, entry: entry::encode_compact(next), completion });
    }

    pub(super) fn report_compacted(&mut self, leader: NodeId, group: GroupId) {
        if let Some(Partition { id, log, .. }) = self.replicas.get(&group) {
            let report =
                PartitionMessage::Compacted { added_by: id.added_by, offset: log.lock().progress.compacted };
            self.messages.push((leader, group, report.encode()));
        }
    }

    pub(super) fn on_compacted(&mut self, group: GroupId, replica: (NodeId, u32), offset: i64) {
        if let Some(Partition { leadership: Some(leadership), .. }) = self.replicas.get_mut(&group) {
            leadership.compacted.insert(replica, offset);
        }
    }

    /// Queues the partitions that need a pass, unless earlier ones still wait for their turn.
    pub(super) fn find_due_compactions(&mut self) {
        if self.compactions.due.is_empty() {
            self.replicas
                .iter()
                .for_each(|(group, partition)| self.compactions.queue_if_due(*group, partition));
        }
    }

    /// Begins the next pass, if the last one has ended.
    pub(super) fn advance_compactions(&mut self) {
        let is_rewritten = |group| {
            self.replicas.get(&group).is_some_and(|partition: &Partition| partition.rewrite.is_some())
        };
        if self.compactions.is_stepping || self.compactions.active.is_some_and(is_rewritten) {
            return;
        }
        if self.compactions.active.take().is_some() && self.compactions.due.is_empty() {
            self.files.request_cleaning();
        }
        while !self.files.has_failed()
            && let Some(group) = self.compactions.due.pop_front()
        {
            let Some(partition) = self.replicas.get(&group).filter(|partition| partition.rewrite.is_none())
            else {
                continue;
            };
            let Some(pass) = CompactionPass::new(group, &partition.log).map(Box::new) else { continue };
            self.compactions.active = Some(group);
            // A pass needs runs in files. A rewrite without new runs waits until those in memory are written.
            return if partition.log.lock().unflushed_bytes() > 0 {
                self.begin_rewrite(group, Rewrite::of_pass(pass, Vec::new()))
            } else {
                self.step_pass(pass)
            };
        }
    }

    /// Lets another thread take the next step of a pass.
    pub(super) fn step_pass(&mut self, mut pass: Box<CompactionPass>) {
        self.compactions.is_stepping = true;
        let context = self.context.clone();
        let settings = self.context.settings;
        let group = pass.group;
        let limits =
            PassLimits { memory_bytes: settings.file_bytes, batch_bytes: settings.max_batch_bytes() };
        self.context.read_pool.submit_background(Box::new(move |ready| {
            let result = ready
                .and_then(|()| Ok(pass.step(limits, |run| context.read_run(group, run, ReadTier::Disk))?));
            context.post(Event::PassStepped(pass, result));
        }));
    }

    pub(super) fn on_pass_stepped(&mut self, pass: Box<CompactionPass>, result: Result<Vec<Run>, Error>) {
        self.compactions.is_stepping = false;
        let group = pass.group;
        match result {
            // The replica was removed meanwhile.
            _ if !self.replicas.get(&group).is_some_and(|partition| pass.is_for(&partition.log)) => {}
            Ok(runs) if runs.is_empty() && !pass.is_finished() => self.step_pass(pass),
            Ok(runs) => self.begin_rewrite(group, Rewrite::of_pass(pass, runs)),
            Err(error) => tracing::warn!(%error, "cannot compact the partition {group}, will try again"),
        }
    }
}
