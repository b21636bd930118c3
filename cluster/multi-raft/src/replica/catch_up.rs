//! Tracks the followers of a leader that lag behind, and keeps the entries that they lack (ADR 78).
//!
//! A follower catches up from these entries if the leader still has all of them. Otherwise it needs a [`Transfer`].
//! Only the leaders of state machines in trees do this: the files of a partition are its log.

use std::collections::BTreeMap;

use core_types::{NodeId, is_injected};
use raft::StateRole;
use serde::{Deserialize, Serialize};

use super::RaftReplica;
use crate::{
    settings::InjectedBug,
    snapshot::{ChunkRequest, HELD_TICKS, SnapshotChunk, Transfer},
};

/// Number of ticks without progress after which a follower counts as stalled: five seconds.
const STALLED_TICKS: u32 = 100;
/// Number of ticks after which a follower that lacks an applied entry counts as lagging: one second.
const LAG_TICKS: u32 = 20;

/// Describes a follower that is catching up, for the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LagStatus {
    pub node: NodeId,
    /// Estimated part of the snapshot that the follower has. `None` if it fetches none.
    pub copied_percent: Option<u8>,
    /// Number of committed entries that the follower needs, after its snapshot if it fetches one.
    pub missing_entries: u64,
    /// Number of times that its transfer has begun again because the pool was full.
    pub overflows: u32,
    /// `true` while the group delays proposals for a transfer.
    pub delays_writes: bool,
}

/// Tracks the progress of the followers during one term of a leader.
#[derive(Default)]
pub(super) struct CatchUp {
    term: u64,
    /// Index of the entry before the leader's log at its election. A follower that has not answered since may need all of it.
    inherited_after: u64,
    followers: BTreeMap<NodeId, Follower>,
    ticks: u32,
    /// The applied index at the last multiple of [`LAG_TICKS`].
    earlier_applied: u64,
    /// [`crate::raft_storage::RaftStorage::compacted_bytes`] at the last tick.
    compacted_bytes: u64,
}

#[derive(Default)]
pub(super) struct Follower {
    /// Index of the last entry that the follower had confirmed at the last tick.
    matched: u64,
    /// Number of ticks for which the follower has lacked entries, and has taken neither entries nor new chunks.
    idle_ticks: u32,
    is_lagging: bool,
    transfer: Option<Transfer>,
}

impl Follower {
    fn is_advancing(&self) -> bool {
        self.idle_ticks < STALLED_TICKS
    }

    /// Returns whether the follower makes progress, or could continue its transfer after an outage of the link.
    fn may_continue(&self) -> bool {
        self.is_advancing() || (self.transfer.is_some() && self.idle_ticks < HELD_TICKS)
    }

    /// Returns the index of the last entry that the follower has, or gets with its snapshot. It has confirmed `matched`.
    fn last_entry(&self, matched: u64) -> u64 {
        matched.max(self.transfer.as_ref().map_or(0, Transfer::index))
    }
}

/// Limits the proposals of a group during one tick.
#[derive(Clone, Copy)]
pub(crate) struct Allowance {
    /// Memory of the pool that the group may still fill until its snapshots are copied, in bytes.
    pub(crate) room_bytes: u64,
    /// Number of bytes that the group may append in this tick even if no transfer makes progress.
    pub(crate) min_bytes: u64,
}

impl RaftReplica {
    fn keeps_entries(&self) -> bool {
        self.state.is_some() && self.core.raft.state == StateRole::Leader
    }

    /// Forgets what belongs to an earlier leadership.
    pub(super) fn reset_catch_up(&mut self) {
        let term = if self.keeps_entries() { self.core.raft.term } else { 0 };
        if self.catch_up.term != term {
            self.catch_up =
                CatchUp { term, inherited_after: self.core.store().snapshot_index, ..CatchUp::default() };
            self.refuse_delayed_proposals();
        }
    }

    /// Returns the highest index up to which the leader may forget its entries. The selected followers need the later ones,
    /// and so do those that were offered a snapshot.
    pub(super) fn needed_after(&self, is_selected: impl Fn(&Follower) -> bool) -> u64 {
        let unseen = Follower::default();
        let members = self.core.raft.prs().iter().filter(|_| self.keeps_entries());
        let needs = members.filter(|(id, _)| **id != self.node.0).filter_map(|(id, progress)| {
            let follower = self.catch_up.followers.get(&NodeId(*id)).unwrap_or(&unseen);
            let known = if progress.matched == 0 { self.catch_up.inherited_after } else { progress.matched };
            is_selected(follower).then(|| follower.last_entry(known))
        });
        // A follower that needs a removed entry gains nothing from the later ones.
        let first = self.core.store().first();
        let needs = needs.chain(self.snapshot_transfer.held_snapshots.offered());
        needs.filter(|after| after + 1 >= first).min().unwrap_or(u64::MAX)
    }

    /// Notes a request for a chunk of the snapshot that ends with the entry `index`. Returns the size of the answer.
    pub(super) fn on_chunk_request(&mut self, from: NodeId, request: &ChunkRequest, index: u64) -> usize {
        let min_bytes = self.settings.snapshot_chunk_bytes;
        if !self.keeps_entries() {
            return min_bytes;
        }
        let follower = self.catch_up.followers.entry(from).or_default();
        if follower.transfer.as_ref().is_none_or(|transfer| transfer.snapshot() != request.snapshot) {
            tracing::info!("node {from} begins to copy the state of Raft group {}", self.id);
            metrics::counter!("holdfast_raft_snapshots_sent_total").increment(1);
            // A follower that only ever begins again makes no progress.
            if follower.transfer.is_none() {
                follower.idle_ticks = 0;
            }
            follower.transfer = Some(Transfer::new(request, index, follower.transfer.as_ref()));
        }
        let transfer = follower.transfer.as_mut().expect("it exists now");
        if transfer.on_request(request) {
            follower.idle_ticks = 0;
        }
        min_bytes * transfer.chunk_factor()
    }

    /// Notes that a follower gets a chunk. `share_before` is the estimated share of the snapshot before this chunk.
    pub(super) fn on_chunk_sent(&mut self, to: NodeId, chunk: &SnapshotChunk, share_before: f64) {
        let transfer = self.catch_up.followers.get_mut(&to).and_then(|follower| follower.transfer.as_mut());
        if let Some(transfer) = transfer.filter(|transfer| transfer.snapshot() == chunk.snapshot) {
            transfer.on_chunk(share_before, chunk.last);
        }
        if chunk.last && is_injected!(self.injected_bug, InjectedBug::EntriesDroppedWithLastChunk) {
            self.forget_old_entries(u64::MAX);
        }
    }

    pub(super) fn has_transfers(&self) -> bool {
        self.catch_up.followers.values().any(|follower| follower.transfer.is_some())
    }

    pub(super) fn lagging_members(&self) -> Vec<LagStatus> {
        let describe = |(node, follower): (&NodeId, &Follower)| {
            let transfer = follower.transfer.as_ref();
            let has = follower.last_entry(follower.matched);
            let status = LagStatus {
                node: *node,
                copied_percent: transfer.filter(|it| !it.is_sent()).map(Transfer::percent),
                missing_entries: self.core.raft.raft_log.committed.saturating_sub(has),
                overflows: transfer.map_or(0, Transfer::overflows),
                delays_writes: transfer.is_some() && self.delays_proposals(),
            };
            (follower.is_advancing() && (transfer.is_some() || (follower.is_lagging && has > 0)))
                .then_some(status)
        };
        self.catch_up.followers.iter().filter_map(describe).collect()
    }

    // Steps of the pool.

    /// Notes the progress of the followers. Returns `false` if this replica keeps no entries for any.
    pub(crate) fn observe_followers(&mut self) -> bool {
        self.reset_catch_up();
        if !self.keeps_entries() || self.tick_state.is_quiesced {
            return false;
        }
        let progress = self.core.raft.prs();
        let last = self.core.raft.raft_log.last_index();
        let CatchUp { followers, ticks, earlier_applied, .. } = &mut self.catch_up;
        followers.retain(|node, _| progress.get(node.0).is_some());
        *ticks = (*ticks + 1) % LAG_TICKS;
        for (id, progress) in progress.iter().filter(|(id, _)| **id != self.node.0) {
            let follower = followers.entry(NodeId(*id)).or_default();
            let is_copying = follower.transfer.as_mut().is_some_and(|transfer| {
                transfer.tick();
                !transfer.is_sent()
            });
            let has_advanced = match is_copying {
                true => is_injected!(self.injected_bug, InjectedBug::StalledTransferDelays),
                false => progress.matched > follower.matched || progress.matched == last,
            };
            follower.idle_ticks = if has_advanced { 0 } else { follower.idle_ticks.saturating_add(1) };
            follower.matched = progress.matched;
            if *ticks == 0 {
                follower.is_lagging = follower.matched < *earlier_applied;
                // A follower that repairs its state has all entries, also while it copies.
                let has_ended = !is_copying || !follower.is_advancing();
                let is_current = |it: &mut Transfer| !follower.is_lagging && follower.matched >= it.index();
                if has_ended && follower.transfer.take_if(is_current).is_some() {
                    tracing::info!("node {id} has caught up with Raft group {}", self.id);
                }
            }
        }
        if *ticks == 0 {
            *earlier_applied = self.applied;
        }
        true
    }

    /// Returns the size of the applied entries in memory, if there are more than a follower would keep.
    pub(crate) fn pooled_bytes(&self) -> usize {
        if self.exceeds_retention() { self.core.store().bytes_up_to(self.applied) } else { 0 }
    }

    fn advancing_transfers(&self) -> impl Iterator<Item = &Transfer> {
        let advancing = self.catch_up.followers.values().filter(|follower| follower.is_advancing());
        advancing.flat_map(|follower| &follower.transfer)
    }

    /// Returns the number of the transfers that make progress.
    pub(crate) fn running_transfers(&self) -> usize {
        self.advancing_transfers().count()
    }

    /// Returns whether a full catch-up pool has restarted the snapshot transfer of a follower. Ignores stalled followers.
    pub(crate) fn has_overflowed_transfer(&self) -> bool {
        self.advancing_transfers().any(|transfer| transfer.overflows() > 0)
    }

    pub(crate) fn delays_proposals(&self) -> bool {
        self.delayed.is_limited()
    }

    /// Removes the entries that only stalled followers need.
    pub(crate) fn drop_entries_of_stalled(&mut self) {
        self.forget_old_entries(self.needed_after(Follower::may_continue));
    }

    /// Removes all entries that are kept for followers.
    pub(crate) fn drop_pooled_entries(&mut self) {
        self.forget_old_entries(u64::MAX);
    }

    /// Releases the snapshots whose later entries are gone, so that their followers stop copying them.
    fn restart_useless_transfers(&mut self) {
        let first = self.core.store().first();
        for (node, follower) in &mut self.catch_up.followers {
            let lacks_entries = follower.last_entry(follower.matched) + 1 < first;
            let Some(transfer) = &mut follower.transfer else { continue };
            if lacks_entries && transfer.on_overflow() {
                metrics::counter!("holdfast_raft_catch_up_overflows_total").increment(1);
                tracing::warn!(
                    "node {node} must copy the state of Raft group {} again, because the entries since its snapshot exceed \
                     cluster.catch_up_bytes",
                    self.id
                );
                self.snapshot_transfer.held_snapshots.release(transfer.snapshot());
            }
        }
    }

    /// Appends the delayed proposals that `allowance` permits, or all without one. The node has `transfers` in all groups.
    /// Returns whether there were delayed proposals.
    pub(crate) fn pace(&mut self, allowance: Option<Allowance>, transfers: usize) -> bool {
        self.restart_useless_transfers();
        let compacted_bytes = self.core.store().compacted_bytes;
        let freed_bytes =
            compacted_bytes - std::mem::replace(&mut self.catch_up.compacted_bytes, compacted_bytes);
        let mut slowest = None;
        for follower in self.catch_up.followers.values_mut() {
            let is_advancing = follower.is_advancing();
            let Some(transfer) = &mut follower.transfer else { continue };
            transfer.share_chunks_among(transfers);
            let progress = (transfer.percent(), transfer.take_progress());
            if is_advancing && slowest.is_none_or(|(percent, _)| progress.0 < percent) {
                slowest = Some(progress);
            }
        }
        match allowance {
            Some(Allowance { room_bytes, min_bytes }) => {
                // The room lasts until the snapshot is copied. Then the follower gains one byte with every two that it takes.
                let for_copy = room_bytes as f64 * slowest.map_or(0.0, |(_, progress)| progress);
                self.delayed.grant(min_bytes + for_copy as u64 + freed_bytes / 2, room_bytes.max(min_bytes));
            }
            None => self.delayed.end_limit(),
        }
        let had_proposals = !self.delayed.is_empty();
        self.tick_delayed_proposals();
        had_proposals
    }
}
