//! Handles proposals, from the call to the answer.
//!
//! The leader proposes an entry itself. Any other replica forwards the entry to the leader. The replica that received
//! the proposal from its caller answers when it has applied the entry.

use api::{Completion, StateChanges};
use bytes::Bytes;
use core_types::{Error, ErrorKind, MemoryReservation, NodeId, is_injected};
use raft::{StateRole, eraftpb::Entry};

use super::{
    RaftReplica,
    delayed_proposals::Proposal,
    forwarded_proposals::{ProposalId, SequenceCheck},
    message::GroupMessage,
};
use crate::settings::InjectedBug;

/// A proposal that this replica has made as the leader, and that is not applied yet.
pub(super) struct PendingProposal {
    index: u64,
    term: u64,
    pub(super) completion: Completion<Bytes>,
    /// Memory for the proposal, released when the entry is applied.
    _room: MemoryReservation,
}

impl RaftReplica {
    /// Proposes an entry if this replica is the leader, and forwards it to the leader otherwise.
    pub fn propose(&mut self, entry: Bytes, completion: Completion<Bytes>, reservation: MemoryReservation) {
        if let Err(error) = self.check_not_halted() {
            return completion.complete(Err(error));
        }
        // Even the only voter must restart its timers, because it may have learners that need the entry.
        self.unquiesce();
        let raft = &self.core.raft;
        if !self.is_sole_voter() || !self.forwarded_proposals.is_empty() {
            let accepts = raft.state == StateRole::Leader
                && raft.lead_transferee.is_none()
                && !self.is_state_unusable();
            // Proposals that wait to be forwarded come first, so this one joins their queue.
            if !accepts || !self.forwarded_proposals.is_empty() {
                self.forwarded_proposals.push(entry, completion, reservation);
                return self.forward_proposals();
            }
        } else if raft.state != StateRole::Leader {
            return completion.complete(Err(Error::new(ErrorKind::Moved, "this node is not the leader yet")));
        }
        self.propose_here(entry, completion, reservation);
    }

    /// Proposes an entry that contains a decision of the leader. If this replica is not the leader, the proposal fails
    /// instead of being forwarded. The proposal does not wait for earlier proposals that are being forwarded.
    pub fn propose_as_leader(
        &mut self,
        entry: Bytes,
        completion: Completion<Bytes>,
        reservation: MemoryReservation,
    ) {
        self.unquiesce();
        if !self.is_leader() || self.core.raft.lead_transferee.is_some() || self.is_state_unusable() {
            return completion
                .complete(Err(Error::new(ErrorKind::Moved, "this node is not the leader of the group")));
        }
        self.propose_here(entry, completion, reservation);
    }

    fn propose_here(&mut self, entry: Bytes, completion: Completion<Bytes>, reservation: MemoryReservation) {
        if self.lags() && !self.is_sole_voter() {
            return completion
                .complete(Err(Error::busy("too many entries of the group are not applied yet")));
        }
        self.append_or_delay(Proposal::Own { entry, completion, reservation });
    }

    /// As the leader, appends a proposal to the log.
    pub(super) fn append_proposal(&mut self, proposal: Proposal) {
        match proposal {
            Proposal::Own { entry, completion, reservation } => {
                if let Err(error) = self.core.propose(Vec::new(), Vec::from(entry)) {
                    return completion.complete(Err(Error::busy(format!(
                        "the group does not accept proposals now: {error}"
                    ))));
                }
                let raft = &self.core.raft;
                self.pending.push_back(PendingProposal {
                    index: raft.raft_log.last_index(),
                    term: raft.term,
                    completion,
                    _room: reservation,
                });
            }
            Proposal::Forwarded { id, entry } => {
                if self.core.propose(id.context(), Vec::from(entry)).is_err() {
                    self.proposed.clear();
                }
            }
        }
    }

    /// Returns whether too many entries in the log are not applied yet.
    fn lags(&self) -> bool {
        self.core.raft.raft_log.last_index() - self.applied > self.settings.max_unapplied_entries
    }

    /// Sends forwarded proposals to the leader, until the limit for proposals in flight is reached.
    pub(super) fn forward_proposals(&mut self) {
        let raft = &self.core.raft;
        let leads = raft.state == StateRole::Leader;
        let leader = NodeId(raft.leader_id);
        if leader.0 == raft::INVALID_ID {
            return;
        }
        while let Some((id, entry)) = self.forwarded_proposals.send() {
            if leads {
                self.propose_forwarded(id, entry);
            } else {
                self.messages.push((leader, GroupMessage::Propose { id, entry }));
            }
        }
    }

    /// As the leader, proposes an entry that a follower has forwarded, or that this replica wanted to forward before it
    /// became the leader. If this replica cannot propose the entry now, the entry is forwarded again later.
    pub(super) fn propose_forwarded(&mut self, id: ProposalId, entry: Bytes) {
        let busy = self.core.raft.state != StateRole::Leader || self.lags() || self.is_state_unusable();
        if busy
            || (!is_injected!(self.injected_bug, InjectedBug::ApplyTwice)
                && self.proposed.check(&id) != SequenceCheck::Next)
        {
            return;
        }
        self.append_or_delay(Proposal::Forwarded { id, entry });
    }

    /// Notifies the caller that `entry` is about to be applied, if this replica has proposed the entry.
    pub(super) fn before_apply(&self, entry: &Entry) {
        let older = self.pending.iter().take_while(|pending| pending.index < entry.index).count();
        let own = self.pending.get(older);
        if let Some(pending) = own.filter(|own| own.index == entry.index && own.term == entry.term) {
            pending.completion.before_apply();
        }
    }

    /// Answers the proposal that has become `entry`, if this replica has made the proposal. Earlier proposals that are
    /// still unanswered have failed.
    pub(super) fn answer(&mut self, entry: &Entry, result: Bytes) {
        while let Some(pending) = self.pending.pop_front_if(|pending| pending.index <= entry.index) {
            if pending.index == entry.index && pending.term == entry.term {
                return pending.completion.complete(Ok(result));
            }
            let lost = "another leader's entry has replaced this one in the log";
            pending.completion.complete(Err(Error::new(ErrorKind::Conflict, lost)));
        }
    }

    /// Applies an entry that was forwarded to the leader.
    pub(super) fn apply_forwarded(&mut self, entry: &Entry, changes: &mut StateChanges) -> Result<(), Error> {
        let id = ProposalId::of_context(&entry.context)?;
        let own = self.forwarded_proposals.is_own(&id);
        let check = match self.dedup_table.check(&id) {
            SequenceCheck::Duplicate if is_injected!(self.injected_bug, InjectedBug::ApplyTwice) => {
                SequenceCheck::Next
            }
            check => check,
        };
        match check {
            // The operator has skipped the entry. It still uses up its number, so that its duplicates are ignored.
            SequenceCheck::Next if entry.data.is_empty() => {
                self.forwarded_proposals.overtaken(&self.dedup_table)
            }
            SequenceCheck::Next => {
                if own {
                    self.forwarded_proposals.announce(id.number);
                }
                let result = self.apply_to_machine(entry, changes)?;
                if own {
                    self.forwarded_proposals.applied(id.number, result);
                }
            }
            SequenceCheck::Gap if own => self.forwarded_proposals.send_again(),
            SequenceCheck::Duplicate if own => self.forwarded_proposals.overtaken(&self.dedup_table),
            SequenceCheck::Gap | SequenceCheck::Duplicate => {}
        }
        Ok(())
    }
}
