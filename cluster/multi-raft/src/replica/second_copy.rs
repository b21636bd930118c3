//! Lets a group of two replicas acknowledge an entry only when both have it.
//!
//! Of two replicas, only one votes, because two voters would stop at the loss of either. Raft would then commit each
//! entry with one copy. So the leader does not count its own copy until the learner has the entry too.
//!
//! If the learner fails or its disk is slow, the leader goes on alone until the learner has recovered, as a leader of
//! Kafka does without a follower that is out of sync. The learner cannot be elected, so this decision needs no agreement.

use std::collections::VecDeque;

use api::Cluster;
use core_types::NodeId;

use super::RaftReplica;

/// Number of ticks for which the leader waits for a learner that acknowledges nothing: 2.5 s.
const SILENT_TICKS_MAX: u32 = 50;
/// Number of entries by which a learner may still lag when the leader begins to wait for it again.
const LAG_MAX: u64 = 100;

#[derive(Default)]
pub(super) struct SecondCopy {
    /// `true` while the leader does not wait for the learner.
    is_given_up: bool,
    /// `true` while the learner's disk is slow, and that of the leader is not. The group does not quiesce meanwhile, because
    /// only a message of the recovered learner makes the leader wait for it again.
    pub(super) is_slow: bool,
    /// Index of the learner's last entry at the last call of [`RaftReplica::follow_learner`].
    matched: u64,
    /// Number of ticks for which entries have waited without any progress of the learner.
    silent_ticks: u32,
    /// The `Ready`s whose entries the learner may lack, each with its number and the index of its last entry.
    unconfirmed: VecDeque<(u64, u64)>,
    /// Number of the last `Ready` that is durable here.
    durable: u64,
}

impl RaftReplica {
    /// Returns the learner and the index of its last entry, if this replica leads as the only voter of two members.
    fn only_learner(&self) -> Option<(NodeId, u64)> {
        let [learner] = self.core.store().conf_state.learners[..] else { return None };
        let progress =
            self.core.raft.prs().get(learner).filter(|_| self.is_leader() && self.is_sole_voter())?;
        Some((NodeId(learner), progress.matched))
    }

    /// Returns whether `node` is the second of two replicas, and entries are acknowledged without it.
    pub(super) fn goes_on_without(&self, node: NodeId) -> bool {
        self.second_copy.is_given_up && self.only_learner().is_some_and(|(learner, _)| learner == node)
    }

    /// Holds back the `Ready` with this `number` until the learner has all entries that are now in the log. Does
    /// nothing unless the leader waits for a learner.
    pub(super) fn await_second_copy(&mut self, number: u64) {
        if !self.second_copy.is_given_up && self.only_learner().is_some() {
            self.second_copy.unconfirmed.push_back((number, self.core.store().last()));
        }
    }

    /// Notes that all `Ready`s up to this `number` are durable here.
    pub(super) fn on_own_copy(&mut self, number: u64) {
        self.second_copy.durable = number;
        self.report_copies();
    }

    /// Tells the `raft` crate which `Ready`s are durable. While the leader waits for the learner, a `Ready` counts as
    /// durable only once the learner has its entries too.
    fn report_copies(&mut self) {
        let awaited = self.only_learner().filter(|_| !self.second_copy.is_given_up);
        let matched = awaited.map_or(u64::MAX, |(_, matched)| matched);
        let SecondCopy { unconfirmed, durable, .. } = &mut self.second_copy;
        while unconfirmed.pop_front_if(|(_, last)| *last <= matched).is_some() {}

        let number = unconfirmed.front().map_or(*durable, |(first, _)| (first - 1).min(*durable));
        debug_assert!(number <= self.last_ready, "only a `Ready` that was taken is reported");
        self.core.on_persist_ready(number);
    }

    /// Called after each message from `from`. If `from` is the learner, records its progress, and waits for it again
    /// once it has nearly caught up.
    pub(super) fn follow_learner(&mut self, from: NodeId) {
        let Some((_, matched)) = self.only_learner().filter(|(learner, _)| *learner == from) else { return };
        let missing = self.core.store().last().saturating_sub(matched);
        let has_advanced = matched > std::mem::replace(&mut self.second_copy.matched, matched);

        // A learner whose disk hangs or is full still answers heartbeats. So only real progress counts, or such a
        // learner would stall the writes again and again.
        if missing == 0 || has_advanced {
            self.second_copy.silent_ticks = 0;
            self.second_copy.is_given_up &= missing > LAG_MAX || self.second_copy.is_slow;
        }
        self.report_copies();
    }

    /// Stops waiting for a learner whose disk is slow. The next tick releases the entries that wait for it.
    pub(super) fn follow_disk_of_learner(&mut self, cluster: &Cluster) {
        let is_slow = |(learner, _)| cluster.has_slow_disk(learner) && !cluster.has_slow_disk(self.node);
        self.second_copy.is_slow = self.only_learner().is_some_and(is_slow);
        if self.second_copy.is_slow {
            self.second_copy.is_given_up = true;
            self.unquiesce();
        }
    }

    /// Stops waiting for a learner that has been silent for too long. Also releases the entries that have waited for a
    /// replica that is no longer the learner.
    pub(super) fn tick_second_copy(&mut self) {
        if self.second_copy.unconfirmed.is_empty() {
            return;
        }
        self.second_copy.silent_ticks += 1;
        self.second_copy.is_given_up |= self.second_copy.silent_ticks >= SILENT_TICKS_MAX;
        self.report_copies();
    }

    /// Called when the members have changed. The leader waits for a new learner only after it has caught up.
    pub(super) fn forget_learner(&mut self) {
        self.second_copy.is_given_up = true;
        self.second_copy.matched = 0;
    }

    /// Called when `node` has failed or restarted.
    pub(super) fn on_learner_lost(&mut self, node: NodeId) {
        if self.core.store().conf_state.learners == [node.0] {
            self.second_copy.is_given_up = true;
            self.report_copies();
        }
    }
}
