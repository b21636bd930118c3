//! Elections, clock ticks, quiescing, and changes of the members or the leader of a group.
//!
//! A tick is 50 ms. A follower that gets no message from a leader for 10 to 19 ticks starts an election. This number of
//! ticks is random, so that several followers rarely start elections at the same time and split the votes. The `raft`
//! crate draws the number from the thread's random number generator, which cannot be seeded. For reproducible tests,
//! the replica replaces each election timeout by one from a seeded generator.
//!
//! **Quiescing.** Most groups are idle most of the time. The heartbeats of a thousand idle groups would cost more than
//! the work of the busy groups. So if all followers have all entries, and there was no request for a second, the leader
//! sends `Quiesce` to its followers and stops its timers. The followers stop their timers as well.
//! [`crate::failure_detector`] detects the failure of a node once for all groups. The groups whose leader was on the
//! failed node then become active again.

use api::Completion;
use core_types::{Error, NodeId, is_injected};
use raft::{
    Changer, StateRole,
    eraftpb::{ConfChangeV2, ConfState},
};

use super::{
    RaftReplica,
    forwarded_proposals::PATIENCE_TICKS,
    membership::{self, Members},
    message::GroupMessage,
};
use crate::{
    settings::InjectedBug,
    wal_records::{BOOTSTRAP_TERM, others},
};

/// Range of the random election timeouts, in ticks.
pub(super) const ELECTION_TICKS: std::ops::Range<usize> = 10..20;
/// Number of idle ticks after which a group quiesces.
const QUIESCE_AFTER_TICKS: u32 = 20;
/// Number of ticks after which a transfer of the leadership fails: two seconds.
const TRANSFER_TICKS: u32 = 40;

/// Number of ticks between two requests for the same change of members: one second.
const REPEAT_TICKS: u32 = 20;

/// A change of the members or of the leader, and the caller that waits for it.
pub(super) struct PendingChange {
    pub(super) awaited_state: AwaitedState,
    pub(super) completion: Completion<()>,
    pub(super) age_ticks: u32,
}

/// The state of the group that a caller waits for.
pub(super) enum AwaitedState {
    Members(Members),
    Leader(NodeId),
}

#[derive(Default)]
pub(super) struct TickState {
    /// State of the random number generator for election timeouts.
    seed: u64,
    /// The last election timeout, in ticks.
    timeout: usize,
    /// Term, role and leader for which `timeout` was drawn. When one of them changes, a new timeout is drawn.
    drawn_for: Option<(u64, StateRole, u64)>,
    idle_ticks: u32,
    /// Counts ticks modulo `live_timeout_factor`. A stretched election timer advances only when this is 0.
    uncounted_ticks: u32,
    /// Names the leader while the connection to it is lost. The election timeout is not stretched then.
    disconnected_leader: Option<NodeId>,
    pub(super) is_quiesced: bool,
}

impl TickState {
    pub(super) fn new(seed: u64) -> TickState {
        TickState { seed, ..TickState::default() }
    }

    /// Draws a new election timeout (splitmix64).
    fn draw(&mut self) {
        self.seed = self.seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.seed;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let width = ELECTION_TICKS.len() as u64;
        self.timeout = ELECTION_TICKS.start + ((z ^ (z >> 31)) % width) as usize;
    }
}

impl RaftReplica {
    /// Handles a clock tick of 50 ms. Returns `false` if the replica is idle and needs no ticks.
    pub(super) fn tick(&mut self, is_live: impl Fn(NodeId) -> bool) -> bool {
        self.tick_repair();
        let has_requests = !self.forwarded_proposals.is_empty()
            || !self.reads.is_empty()
            || !self.leader_notifications.is_empty()
            || !self.pending_changes.is_empty();
        // A replica that is the only member needs ticks as well until it is the leader: it may have to apply changes of
        // the members first.
        let is_idle = self.core.raft.state == StateRole::Leader && !has_requests;
        if self.tick_state.is_quiesced || (self.is_single() && is_idle) {
            return false;
        }
        self.tick_leases();
        self.tick_snapshots();
        self.forwarded_proposals.tick();
        self.reads.tick();
        self.leader_notifications.tick();
        self.tick_pending_changes();
        self.tick_second_copy();
        // A tick can make the only voter leader at once, but the entries in its log must be durable first.
        let leads_too_early = self.is_sole_voter() && self.persisting > 0;
        if self.is_halted() {
            // The replica starts no election, but its support for a silent leader must end.
            self.core.raft.election_elapsed = (self.core.raft.election_elapsed + 1).min(ELECTION_TICKS.end);
        } else if !leads_too_early
            && !self.is_installing()
            && !self.is_restarting_raft()
            && !self.must_not_campaign()
        {
            self.stretch_election_timeout(&is_live);
            self.core.tick();
        }
        self.set_timeout();
        self.leave_joint_config();
        self.forward_proposals();
        self.send_read_index();
        self.maybe_quiesce(is_live);
        true
    }

    /// Replaces an election timeout that the `raft` crate has drawn by one from the seeded generator.
    pub(super) fn set_timeout(&mut self) {
        let raft = &mut self.core.raft;
        let now = (raft.term, raft.state, raft.leader_id);
        if self.tick_state.drawn_for != Some(now) {
            self.tick_state.drawn_for = Some(now);
            self.tick_state.draw();
        }
        if raft.randomized_election_timeout() != self.tick_state.timeout {
            raft.set_randomized_election_timeout(self.tick_state.timeout);
        }
    }

    /// Makes a quiesced replica active again.
    pub(crate) fn unquiesce(&mut self) {
        if std::mem::take(&mut self.tick_state.is_quiesced) {
            self.tick_state.idle_ticks = 0;
        }
    }

    /// Slows the election timer down while the leader and a majority of the voters are on live nodes. See
    /// [`live_timeout_factor`](crate::settings::RaftSettings::live_timeout_factor).
    fn stretch_election_timeout(&mut self, is_live: impl Fn(NodeId) -> bool) {
        let leader = NodeId(self.core.raft.leader_id);
        // The same timer ends a transfer of the leadership.
        let is_stretched = leader.0 != raft::INVALID_ID
            && self.core.raft.lead_transferee.is_none()
            && self.tick_state.disconnected_leader != Some(leader)
            && is_live(leader)
            && self.has_live_majority(is_live);
        let uncounted_ticks = &mut self.tick_state.uncounted_ticks;
        *uncounted_ticks = (*uncounted_ticks + 1) % self.settings.live_timeout_factor;
        if is_stretched && *uncounted_ticks > 0 {
            self.core.raft.election_elapsed = self.core.raft.election_elapsed.saturating_sub(1);
        }
    }

    fn has_live_majority(&self, is_live: impl Fn(NodeId) -> bool) -> bool {
        let voters = &self.core.store().conf_state.voters;
        2 * voters.iter().filter(|id| is_live(NodeId(**id))).count() > voters.len()
    }

    /// Quiesces the group if this replica is the leader and the group has been idle long enough.
    fn maybe_quiesce(&mut self, is_live: impl Fn(NodeId) -> bool) {
        let idle = self.core.raft.state == StateRole::Leader
            && self.core.raft.promotable()
            && self.pending.is_empty()
            && self.forwarded_proposals.is_empty()
            && self.reads.is_empty()
            && self.leader_notifications.is_empty()
            && self.pending_changes.is_empty()
            && self.persisting == 0
            && self.snapshot_transfer.held_snapshots.offered().next().is_none()
            && !self.has_transfers()
            && self.delayed.is_empty()
            && !self.second_copy.is_slow
            && !membership::is_joint(&self.core.store().conf_state)
            && self.live_members_have(self.core.store().last(), is_live);
        if !idle {
            self.tick_state.idle_ticks = 0;
            return;
        }
        self.tick_state.idle_ticks += 1;
        // Messages that are sent after `Quiesce` would make the followers active again.
        if self.tick_state.idle_ticks < QUIESCE_AFTER_TICKS || !self.core.raft.msgs.is_empty() {
            return;
        }
        let term = self.core.raft.term;
        let index = self.applied;
        for other in others(&self.core.store().conf_state, self.node.0) {
            self.messages.push((NodeId(other), GroupMessage::Quiesce { term, index }));
        }
        self.quiesce();
    }

    /// Returns whether most voters are alive, all live members have the entries up to `last`, and this replica has applied
    /// them.
    fn live_members_have(&self, last: u64, is_live: impl Fn(NodeId) -> bool) -> bool {
        let raft = &self.core.raft;
        self.applied == last
            && raft.raft_log.committed == last
            && raft.prs().iter().all(|(id, progress)| progress.matched == last || !is_live(NodeId(*id)))
            && self.has_live_majority(is_live)
    }

    /// Handles the leader's message `Quiesce`, which says that the group is idle. Quiesces this replica if it is idle
    /// as well.
    pub(super) fn on_quiesce(&mut self, from: NodeId, term: u64, index: u64) {
        let raft = &self.core.raft;
        let agrees = raft.term == term
            && raft.leader_id == from.0
            && raft.raft_log.last_index() == index
            && self.applied == index
            && !self.is_state_unusable()
            && self.persisting == 0;
        let has_requests = !self.forwarded_proposals.is_empty()
            || !self.reads.is_empty()
            || !self.leader_notifications.is_empty();
        if agrees && !has_requests && self.pending_changes.is_empty() {
            self.quiesce();
        }
    }

    /// Stops the timers of this replica.
    fn quiesce(&mut self) {
        self.tick_state.is_quiesced = true;
        self.cancel_snapshots();
        let applied = self.applied;
        // All live members have these entries, so they are no longer needed in memory.
        self.core.mut_store().forget(applied);
        // Otherwise, the `raft` crate would keep the memory of its largest batch of entries for ever.
        self.core.raft.raft_log.unstable.entries.shrink_to_fit();
    }

    /// Called when `node` has failed or restarted. If `node` was the leader, this replica forgets it and can elect
    /// another leader.
    pub fn on_node_lost(&mut self, node: NodeId) {
        self.machine.on_node_lost(node);
        self.on_learner_lost(node);
        if self.core.raft.leader_id == node.0 && node != self.node {
            self.unquiesce();
            let term = self.core.raft.term;
            // If this replica still knew a leader, it would ignore candidates until its election timeout.
            self.core.raft.become_follower(term, raft::INVALID_ID);
            self.set_timeout();
        }
    }

    /// Called when `node` can be reached again. It may have restarted, and then does not know the leader. A learner
    /// cannot look for the leader, so a leader that has quiesced sends heartbeats again.
    pub fn on_connected(&mut self, node: NodeId) {
        self.tick_state.disconnected_leader.take_if(|leader| *leader == node);
        if self.is_leader() && self.core.raft.prs().get(node.0).is_some() {
            self.unquiesce();
        }
    }

    /// Called when messages to `node` may have been lost.
    pub fn on_unreachable(&mut self, node: NodeId) {
        self.core.report_unreachable(node.0);
    }

    /// Called when the connection to `node` is lost. If it is the leader, the election timeout of this replica runs again.
    pub fn on_disconnected(&mut self, node: NodeId) {
        self.on_unreachable(node);
        if self.core.raft.leader_id == node.0 {
            self.tick_state.disconnected_leader = Some(node);
            self.unquiesce();
        }
    }

    /// Asks for pre-votes now, if the group has never had an election. Returns `false` if it has had one.
    pub fn campaign_if_new(&mut self) -> bool {
        let is_new = self.core.raft.term == BOOTSTRAP_TERM && !self.is_halted();
        if is_new {
            // This fails only for a replica that cannot become leader.
            let _ = self.core.campaign();
            self.set_timeout();
        }
        is_new
    }

    /// Returns whether a change of the members or of the leader is in progress.
    pub fn is_changing(&self) -> bool {
        !self.pending_changes.is_empty()
            || self.core.raft.has_pending_conf()
            || membership::is_joint(&self.core.store().conf_state)
    }

    /// Returns the members that have the entries up to `index`, as far as the leader knows. In a group of two replicas,
    /// the learner counts only while the leader waits for it: see `second_copy`.
    pub fn members_with(&self, index: u64) -> impl Iterator<Item = NodeId> {
        let members = self.core.raft.prs().iter();
        members
            .filter(move |(id, progress)| progress.matched >= index || **id == self.node.0)
            .map(|(id, _)| NodeId(*id))
            .filter(|member| !self.goes_on_without(*member))
    }

    /// Changes the members of the group to `wanted`. Completes `completion` when this replica has applied the change.
    pub fn change_members(&mut self, wanted: &Members, completion: Completion<()>) {
        if !wanted.is_valid() {
            completion.complete(Err(Error::invalid(
                "a group needs at least one voter, and no node can be both voter and learner",
            )));
            return;
        }
        self.unquiesce();
        if let Err(error) = self.request_change(wanted) {
            return completion.complete(Err(error));
        }
        self.pending_changes.push(PendingChange {
            awaited_state: AwaitedState::Members(wanted.clone()),
            completion,
            age_ticks: 0,
        });
        self.complete_pending_changes();
    }

    /// Proposes a change of the members, or requests it from the leader.
    fn request_change(&mut self, wanted: &Members) -> Result<(), Error> {
        let raft = &self.core.raft;
        if raft.state == StateRole::Leader {
            return self.propose_change(wanted);
        }
        if raft.leader_id == raft::INVALID_ID {
            return Err(Error::busy("the group has no leader"));
        }
        self.messages
            .push((NodeId(raft.leader_id), GroupMessage::ChangeMembers { members: wanted.to_conf() }));
        Ok(())
    }

    /// As the leader, proposes the change that makes `wanted` the members.
    pub(super) fn propose_change(&mut self, wanted: &Members) -> Result<(), Error> {
        let conf = &self.core.store().conf_state;
        if membership::is_joint(conf) || self.core.raft.has_pending_conf() {
            return Err(Error::busy("another change of the group's members is in progress"));
        }
        let change = membership::difference(conf, wanted);
        if change.changes.is_empty() {
            return Ok(());
        }
        let proposed = self.core.propose_conf_change(membership::encode(&change), change);
        proposed.map_err(|error| Error::busy(format!("the members cannot be changed now: {error}")))
    }

    /// Applies an entry that changes the members.
    pub(super) fn apply_change(&mut self, context: &[u8]) -> Result<(), Error> {
        let change = membership::decode(context)?;
        let to_error = |error| Error::corrupt(format!("a change of members cannot be applied: {error}"));
        let mut conf = self.change_core(&change).map_err(to_error)?;
        if is_injected!(self.injected_bug, InjectedBug::NoJointMajority) && membership::is_joint(&conf) {
            conf = self.change_core(&ConfChangeV2::default()).map_err(to_error)?;
        }
        self.core.mut_store().conf_state = conf;
        self.forget_learner();
        self.save_members();
        self.notify_role_change();
        self.unquiesce();
        Ok(())
    }

    /// Applies a change of the members to the data of the `raft` crate. The crate's own function drops a replica's
    /// progress when the replica is no longer a member. But a removed leader remains leader until another replica can
    /// be elected, and needs its own progress to commit entries.
    fn change_core(&mut self, change: &ConfChangeV2) -> raft::Result<ConfState> {
        let raft = &mut self.core.raft;
        let mut changer = Changer::new(raft.prs());
        let (members, mut progress) = if change.leave_joint() {
            changer.leave_joint()?
        } else if let Some(auto_leave) = change.enter_joint() {
            changer.enter_joint(auto_leave, &change.changes)?
        } else {
            changer.simple(&change.changes)?
        };
        let own = self.node.0;
        progress.retain(|(node, _)| *node != own || raft.prs().get(own).is_none());
        let last = raft.raft_log.last_index();
        raft.mut_prs().apply_conf(members, progress, last);
        Ok(raft.post_conf_change())
    }

    /// As the leader, ends a joint configuration, or steps down if this replica is no longer a voter. Before either
    /// step, a majority of the new voters must know that the previous change of the members is committed.
    ///
    /// Here a change of the members takes effect when its entry is *applied*. In the Raft paper, it takes effect when
    /// the entry is in the log. Without the condition above, a group could remain without a leader forever: the old
    /// voters have already applied that they lose their votes, but the new voters have not yet applied that they get
    /// theirs. So the new voters must know of their votes first. Then they can start elections in the joint
    /// configuration, and the old voters answer their vote requests in any case.
    pub(super) fn leave_joint_config(&mut self) {
        let raft = &self.core.raft;
        if raft.state != StateRole::Leader || raft.has_pending_conf() {
            return;
        }
        let conf = &self.core.store().conf_state;
        let joint = membership::is_joint(conf);
        if !joint && raft.promotable() {
            return;
        }
        let since = raft.pending_conf_index;
        let knows = |id: &&u64| match raft.prs().get(**id) {
            _ if **id == self.node.0 => true,
            Some(progress) => progress.committed_index >= since,
            None => false,
        };
        if conf.voters.iter().filter(knows).count() * 2 <= conf.voters.len() {
            return;
        }
        if joint {
            // If the proposal is rejected, the next tick repeats it.
            let _ = self.core.propose_conf_change(Vec::new(), ConfChangeV2::default());
        } else {
            let term = raft.term;
            self.core.raft.become_follower(term, raft::INVALID_ID);
            self.set_timeout();
        }
    }

    /// Transfers the leadership to the node `to`. Completes `completion` when this replica learns that `to` is the
    /// leader.
    pub fn transfer_leadership(&mut self, to: NodeId, completion: Completion<()>) {
        let raft = &self.core.raft;
        if !self.core.store().conf_state.voters.contains(&to.0) {
            return completion
                .complete(Err(Error::invalid(format!("node {to} is not a voter of the group"))));
        }
        // A follower can request the leadership only for itself.
        if raft.state != StateRole::Leader && to != self.node {
            return completion.complete(Err(Error::new(
                core_types::ErrorKind::Moved,
                "another node is the leader of the group",
            )));
        }
        self.unquiesce();
        self.core.transfer_leader(to.0);
        self.set_timeout();
        self.pending_changes.push(PendingChange {
            awaited_state: AwaitedState::Leader(to),
            completion,
            age_ticks: 0,
        });
        self.complete_pending_changes();
    }

    /// Completes the changes that have taken effect.
    pub(super) fn complete_pending_changes(&mut self) {
        if self.pending_changes.is_empty() {
            return;
        }
        let leader = self.core.raft.leader_id;
        let conf = &self.core.store().conf_state;
        let now = Members::of_conf(conf);
        let has_happened = |pending_change: &mut PendingChange| match &pending_change.awaited_state {
            AwaitedState::Leader(node) => node.0 == leader,
            AwaitedState::Members(wanted) => !membership::is_joint(conf) && now == *wanted,
        };
        for change in self.pending_changes.extract_if(.., has_happened) {
            change.completion.complete(Ok(()));
        }
    }

    /// Repeats requests for changes of members, and fails changes that take too long.
    fn tick_pending_changes(&mut self) {
        let repeats = |pending_change: &PendingChange| match &pending_change.awaited_state {
            AwaitedState::Members(wanted) if pending_change.age_ticks % REPEAT_TICKS == REPEAT_TICKS - 1 => {
                Some(wanted.clone())
            }
            _ => None,
        };
        let again: Vec<Members> = self.pending_changes.iter().filter_map(repeats).collect();
        for wanted in again {
            // An error does not matter: the request is repeated until the change has taken effect, or takes too long.
            let _ = self.request_change(&wanted);
        }
        let too_old = |change: &mut PendingChange| {
            change.age_ticks += 1;
            let limit = if matches!(change.awaited_state, AwaitedState::Leader(_)) {
                TRANSFER_TICKS
            } else {
                PATIENCE_TICKS
            };
            change.age_ticks >= limit
        };
        for change in self.pending_changes.extract_if(.., too_old) {
            change.completion.complete(Err(Error::uncertain(
                "the change has not taken effect in time, but may still do so",
            )));
        }
    }
}
