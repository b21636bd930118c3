//! Implements leases, with which a leader answers reads without asking other replicas. Leases are off by default,
//! because they allow stale reads if a clock stops while its machine is paused. Followers support their leader
//! regardless of their own setting, because the leader's node may have leases enabled.
//!
//! **Support.** A follower that receives a heartbeat *supports* the leader: for
//! [`support_ms`](crate::settings::RaftSettings::support_ms), measured by the follower's own clock, it votes for nobody
//! else and starts no election. The follower's response identifies the heartbeat. For the leader, the support begins
//! when it *sent* this heartbeat, by the leader's own clock. The leader relies on only three quarters of the time,
//! because clocks run at different speeds. While a majority supports the leader, no other replica can become leader, so
//! the leader knows all committed entries.
//!
//! **A lease ends** in one of these cases:
//!
//! - Its time has passed. The leader reads its clock for every answer, and this clock also runs while the machine
//!   sleeps (`CLOCK_BOOTTIME`). So after a long pause, the leader finds that its lease has expired before it answers
//!   anything.
//! - The leader's disk hangs. Other nodes then ignore the leader's heartbeats, so its lease is not renewed
//!   ([`crate::failure_detector`]).
//! - The leader transfers its leadership. The new leader may be elected at once, so the old leader gets no further
//!   lease in this term.
//!
//! **A restarted replica** has forgotten which leader it supported. So it gives no vote until any earlier promise must
//! have expired. (CockroachDB instead stores on disk which leader is supported. Here, such writes would save only half
//! a second after a restart, and an election takes that long anyway.)
//!
//! See Gray and Cheriton, "Leases" (1989), and section 6.4.1 of the Raft thesis.

use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};

use core_types::is_injected;
use raft::{
    CAMPAIGN_TRANSFER, StateRole,
    eraftpb::{ConfState, Message, MessageType},
};

use super::RaftReplica;
use crate::{TICK, settings::InjectedBug};

/// Records the support that this replica has given as a follower and received as a leader (see the module's comment).
/// Times are those of the replica's own boot clock.
#[derive(Debug, Default)]
pub(super) struct Leases {
    /// Time until which this replica supports a leader, and the id of the leader. After a restart, the leader is
    /// unknown and the id is 0.
    supports: (Duration, u64),
    /// Sending time and term of the last heartbeat that this replica has received from a leader. The time is in
    /// microseconds of the leader's clock.
    heard: (u64, u64),
    /// For each voter, the time when this leader sent the last heartbeat that the voter has answered. Valid only in
    /// `term`.
    supported: BTreeMap<u64, Duration>,
    term: u64,
    /// Last term in which this replica has transferred its leadership.
    handed_over: u64,
    /// Number of ticks since the start. Used only by injected bugs.
    ticks: u32,
    /// Time of the last tick. Used only by injected bugs.
    ticked_at: Duration,
}

impl RaftReplica {
    /// Called after a restart. Assumes that this replica supported an unknown leader until the restart.
    pub(super) fn assume_earlier_support(&mut self) {
        self.leases.ticked_at = self.clock.time_since_boot();
        if !is_injected!(self.injected_bug, InjectedBug::SupportForgotten) {
            self.leases.supports = (self.clock.time_since_boot() + self.support(), raft::INVALID_ID);
        }
    }

    fn support(&self) -> Duration {
        Duration::from_millis(self.settings.support_ms)
    }

    /// Returns the current time, for comparison with the end of a lease.
    fn lease_now(&self) -> Duration {
        if is_injected!(self.injected_bug, InjectedBug::LeaseOverPause) {
            return self.leases.ticked_at;
        }
        if is_injected!(self.injected_bug, InjectedBug::ClockWithoutSleep) {
            return TICK * self.leases.ticks;
        }
        self.clock.time_since_boot()
    }

    pub(super) fn tick_leases(&mut self) {
        self.leases.ticks += 1;
        self.leases.ticked_at = self.clock.time_since_boot();
    }

    // As a follower.

    /// Returns whether this replica supports another leader, and must not vote for `candidate` now.
    fn supports_another(&self, candidate: u64) -> bool {
        let (until, leader) = self.leases.supports;
        !is_injected!(self.injected_bug, InjectedBug::VoteWhileSupporting)
            && leader != candidate
            && self.clock.time_since_boot() < until
    }

    /// Returns whether `message` requests a vote that this replica must deny, because it supports a leader. If the
    /// leader itself has chosen the candidate as its successor, the vote is not denied.
    pub(super) fn denies_vote(&mut self, message: &Message) -> bool {
        if !matches!(message.msg_type, MessageType::MsgRequestVote | MessageType::MsgRequestPreVote) {
            return false;
        }
        if is_injected!(self.injected_bug, InjectedBug::VoteWhileSupporting)
            && self.core.raft.state == StateRole::Follower
        {
            // The `raft` crate has a similar rule, which counts ticks. That rule must not hide the injected bug.
            let term = self.core.raft.term;
            self.core.raft.become_follower(term, raft::INVALID_ID);
        }
        message.context != CAMPAIGN_TRANSFER && self.supports_another(message.from)
    }

    /// Returns whether this replica must not vote for itself now, because it supports a leader or is halted.
    pub(super) fn must_not_campaign_yet(&self) -> bool {
        self.supports_another(self.node.0) || self.is_halted()
    }

    /// Returns whether the next tick would start an election, although this replica must not vote for itself now.
    pub(super) fn must_not_campaign(&self) -> bool {
        let raft = &self.core.raft;
        raft.state != StateRole::Leader
            && raft.election_elapsed + 1 >= raft.randomized_election_timeout()
            && self.must_not_campaign_yet()
    }

    /// Called after each Raft message, with fields of the message. If the message was a heartbeat of the leader, this
    /// replica supports the leader from now on.
    pub(super) fn on_heartbeat(&mut self, (kind, from, term, number): (MessageType, u64, u64, u64)) {
        let raft = &self.core.raft;
        if kind == MessageType::MsgHeartbeat && raft.leader_id == from && raft.term == term {
            self.leases.supports = (self.clock.time_since_boot() + self.support(), from);
            self.leases.heard = (number, term);
        }
    }

    // As the leader.

    /// Adds the sending time to a heartbeat. Adds to a heartbeat response the sending time of the heartbeat that it
    /// answers. Both use the field `log_term`, which is otherwise unused in these messages. A `MsgTimeoutNow`, which
    /// transfers the leadership, ends the lease.
    pub(super) fn stamp(&mut self, message: &mut Message) {
        match message.msg_type {
            MessageType::MsgHeartbeat => message.log_term = self.lease_now().as_micros() as u64,
            MessageType::MsgHeartbeatResponse if self.leases.heard.1 == message.term => {
                message.log_term = self.leases.heard.0;
            }
            MessageType::MsgTimeoutNow => {
                self.leases.handed_over = message.term;
                self.shared.lease_until_us.store(0, Ordering::Release);
            }
            _ => {}
        }
    }

    /// Called when `voter` has answered a heartbeat. `sent_us` is the time when this replica sent the heartbeat, in
    /// microseconds.
    pub(super) fn on_heartbeat_answer(&mut self, voter: u64, term: u64, sent_us: u64) {
        if self.core.raft.state != StateRole::Leader || term != self.core.raft.term || sent_us == 0 {
            return;
        }
        if self.leases.term != term {
            self.leases.term = term;
            self.leases.supported.clear();
        }
        let sent = self.leases.supported.entry(voter).or_default();
        *sent = Duration::from_micros(sent_us).max(*sent);
    }

    /// Returns the time until which no other replica can become leader, or zero if there is no such guarantee.
    fn leads_until(&self) -> Duration {
        let raft = &self.core.raft;
        let may = self.settings.leases_enabled
            && raft.state == StateRole::Leader
            && raft.promotable()
            && raft.commit_to_current_term()
            // Other replicas may already have applied a pending change of the members, and may elect a leader without
            // the votes of the voters that are known here.
            && !raft.has_pending_conf()
            && self.leases.term == raft.term
            && self.leases.handed_over != raft.term
            && !self.is_state_unusable();
        if !may {
            return Duration::ZERO;
        }
        let ConfState { voters, voters_outgoing, .. } = &self.core.store().conf_state;
        let lease = self.support() * 3 / 4;
        let of = |voters: &Vec<u64>| {
            let sent = |voter: &u64| match *voter == self.node.0 {
                // The leader votes for nobody else while it leads.
                true => Duration::MAX,
                false => self.leases.supported.get(voter).map_or(Duration::ZERO, |sent| *sent + lease),
            };
            let mut until: Vec<Duration> = voters.iter().map(sent).collect();
            until.sort_unstable();
            // A majority of the voters supports the leader at least until this time.
            until.get((voters.len() - 1) / 2).copied().unwrap_or(Duration::MAX)
        };
        of(voters).min(if voters_outgoing.is_empty() { Duration::MAX } else { of(voters_outgoing) })
    }

    /// Returns whether this replica has a valid lease, so that no other replica can have become the leader yet.
    pub(super) fn has_lease(&self) -> bool {
        let until = self.leads_until();
        !until.is_zero() && self.lease_now() < until
    }

    /// Publishes the time until which other threads may read the state without going through the event loop. This time
    /// is zero while this replica has not applied all committed entries. Must be called before any message reports
    /// newly committed entries to other replicas.
    pub(super) fn publish_lease(&self) {
        let is_applied = self.core.raft.raft_log.committed == self.applied;
        let is_sound =
            !is_injected!(self.injected_bug, InjectedBug::LeaseOverPause | InjectedBug::ClockWithoutSleep);
        let until = if is_applied && is_sound { self.leads_until() } else { Duration::ZERO };
        let until_us = u64::try_from(until.as_micros()).unwrap_or(u64::MAX);
        self.shared.lease_until_us.store(until_us, Ordering::Release);
    }
}
