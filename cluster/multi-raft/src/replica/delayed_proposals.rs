//! Delays the proposals of a leader while a follower could not catch up otherwise: see [`crate::catch_up_pool`].
//!
//! The leader appends its own proposals and forwarded ones in turn, so the clients of all nodes share the allowed bytes.
//! The queues are bounded by the memory that each node allows for its proposals in flight.

use std::collections::VecDeque;

use api::Completion;
use bytes::Bytes;
use core_types::{Error, MemoryReservation};

use super::{
    RaftReplica,
    forwarded_proposals::{PATIENCE_TICKS, ProposalId},
};

/// Number of ticks after which the leader refuses its own proposal: five seconds. Forwarded ones may wait longer, because
/// their outcome would be unknown.
const OWN_PATIENCE_TICKS: u64 = PATIENCE_TICKS as u64 / 2;

/// A proposal that a leader has accepted, and that is not in its log yet.
pub(super) enum Proposal {
    Own { entry: Bytes, completion: Completion<Bytes>, reservation: MemoryReservation },
    Forwarded { id: ProposalId, entry: Bytes },
}

#[derive(Default)]
pub(super) struct DelayedProposals {
    /// The proposals of this node and of other nodes, each with the tick at which it arrived.
    own: VecDeque<(u64, Proposal)>,
    forwarded: VecDeque<(u64, Proposal)>,
    is_own_turn: bool,
    ticks: u64,
    /// Number of bytes by which the log may grow now. Negative after a larger entry, and `None` without a limit.
    credit: Option<i64>,
}

impl DelayedProposals {
    pub(super) fn is_empty(&self) -> bool {
        self.own.is_empty() && self.forwarded.is_empty()
    }

    pub(super) fn is_limited(&self) -> bool {
        self.credit.is_some()
    }

    fn has_credit(&self) -> bool {
        self.credit.is_none_or(|credit| credit > 0)
    }

    fn pop(&mut self) -> Option<Proposal> {
        self.is_own_turn = self.forwarded.is_empty() || (!self.is_own_turn && !self.own.is_empty());
        let queue = if self.is_own_turn { &mut self.own } else { &mut self.forwarded };
        queue.pop_front().map(|(_, proposal)| proposal)
    }

    /// Lets the log grow by `bytes` more. Credit that is not used adds up to at most `max_bytes`.
    pub(super) fn grant(&mut self, bytes: u64, max_bytes: u64) {
        let credit = self.credit.unwrap_or(0).saturating_add_unsigned(bytes);
        self.credit = Some(credit.min(max_bytes.cast_signed()));
    }

    pub(super) fn end_limit(&mut self) {
        self.credit = None;
    }
}

impl RaftReplica {
    pub(super) fn append_or_delay(&mut self, proposal: Proposal) {
        if self.delayed.is_empty() && self.delayed.has_credit() {
            return self.append_on_credit(proposal);
        }
        let queue = match proposal {
            Proposal::Own { .. } => &mut self.delayed.own,
            Proposal::Forwarded { .. } => &mut self.delayed.forwarded,
        };
        queue.push_back((self.delayed.ticks, proposal));
    }

    fn append_on_credit(&mut self, proposal: Proposal) {
        if let Some(credit) = &mut self.delayed.credit {
            let (Proposal::Own { entry, .. } | Proposal::Forwarded { entry, .. }) = &proposal;
            *credit -= (entry.len() + size_of::<raft::eraftpb::Entry>()) as i64;
        }
        self.append_proposal(proposal);
    }

    /// Appends the proposals for which there is credit, and refuses those that have waited too long.
    pub(super) fn tick_delayed_proposals(&mut self) {
        self.delayed.ticks += 1;
        while self.delayed.has_credit()
            && let Some(proposal) = self.delayed.pop()
        {
            self.append_on_credit(proposal);
        }
        let now = self.delayed.ticks;
        while let Some((_, Proposal::Own { completion, .. })) =
            self.delayed.own.pop_front_if(|(arrived, _)| now - *arrived >= OWN_PATIENCE_TICKS)
        {
            completion.complete(Err(Error::busy("too many writes wait while another node catches up")));
        }
        if self
            .delayed
            .forwarded
            .front()
            .is_some_and(|(arrived, _)| now - arrived >= u64::from(PATIENCE_TICKS))
        {
            // Its node has given up the first proposal. Later ones could not be applied after this gap, and are sent again.
            self.delayed.forwarded.clear();
            self.proposed.clear();
        }
    }

    /// Refuses all delayed proposals, because they were accepted in an earlier term. Other nodes send theirs again.
    pub(super) fn refuse_delayed_proposals(&mut self) {
        let DelayedProposals { own, forwarded, .. } = std::mem::take(&mut self.delayed);
        for (_, proposal) in own.into_iter().chain(forwarded) {
            match proposal {
                Proposal::Own { completion, .. } => {
                    completion.complete(Err(Error::busy("the leader of the group has changed")));
                }
                Proposal::Forwarded { .. } => self.proposed.clear(),
            }
        }
    }
}
