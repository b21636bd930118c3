//! Linearizable reads with the read index protocol (Raft thesis, section 6.4). One request to the leader, called a
//! round, serves many reads.
//!
//! In each round, the replica requests the commit index from the leader. The leader answers when a majority has
//! [confirmed](super::read_confirmation) that it is still the leader. When this replica has applied all entries up to the commit index, the reads
//! of the round may use its local state. A round is valid only for reads that arrived before it began, so reads that
//! arrive during a round wait for the next round. If a round gets no answer, because a message or the leader was lost,
//! the replica repeats the request with the same number.

use api::{CallerTerm, Completion};
use core_types::{Decoder, Encoder, Error};
use raft::eraftpb::{Entry, Message, MessageType};

use super::{
    RaftReplica, forwarded_proposals::PATIENCE_TICKS, leader_notifications::UnconfirmedNotification,
};

/// Number of ticks after which an unanswered request is repeated.
const REPEAT_AFTER_TICKS: u32 = 4;

/// A caller that waits for the end of a round of the read index protocol.
pub(super) enum ReadWaiter {
    /// A read request on this replica.
    Read(Completion<()>),
    /// A notification that this replica has received as the leader.
    Heard(UnconfirmedNotification),
}

impl ReadWaiter {
    fn fail(self, error: &Error) {
        if let ReadWaiter::Read(done) = self {
            done.complete(Err(error.clone()));
        }
    }
}

/// The reads of a replica that cannot be answered yet.
#[derive(Default)]
pub(crate) struct PendingReads {
    /// Callers that wait for the next round.
    waiters: Vec<ReadWaiter>,
    round: Option<ReadIndexRound>,
    rounds: u64,
    /// Callers whose round has ended, with the commit index that this replica must apply before it answers these
    /// callers.
    confirmed: Vec<(u64, Vec<ReadWaiter>)>,
    /// `true` if the request of the current round must be sent, for the first time or again.
    to_ask: bool,
}

struct ReadIndexRound {
    number: u64,
    all: Vec<ReadWaiter>,
    age_ticks: u32,
}

impl PendingReads {
    pub(crate) fn is_empty(&self) -> bool {
        self.waiters.is_empty() && self.round.is_none() && self.confirmed.is_empty()
    }

    pub(super) fn push(&mut self, read_waiter: ReadWaiter) {
        self.waiters.push(read_waiter);
        self.begin();
    }

    fn begin(&mut self) {
        if self.round.is_none() && !self.waiters.is_empty() {
            self.rounds += 1;
            self.round = Some(ReadIndexRound {
                number: self.rounds,
                all: std::mem::take(&mut self.waiters),
                age_ticks: 0,
            });
            self.to_ask = true;
        }
    }

    /// Returns the number of the round whose request must be sent now.
    pub(crate) fn to_ask(&self) -> Option<u64> {
        self.round.as_ref().filter(|_| self.to_ask).map(|round| round.number)
    }

    /// Called when the request was sent.
    pub(crate) fn asked(&mut self) {
        self.to_ask = false;
    }

    /// Causes the request of the current round to be sent again, because the request may be lost.
    pub(crate) fn ask_again(&mut self) {
        self.to_ask = self.round.is_some();
    }

    /// Called when the leader has answered round `number` with its commit `index`.
    pub(crate) fn answered(&mut self, number: u64, index: u64) {
        if let Some(round) = self.round.take_if(|round| round.number == number) {
            self.confirmed.push((index, round.all));
            self.begin();
        }
    }

    /// Called when the entries up to `index` are applied. Completes the reads that waited for these entries, and
    /// returns the notifications that waited for them.
    #[must_use]
    pub(super) fn applied(&mut self, index: u64) -> Vec<UnconfirmedNotification> {
        let mut notifications = Vec::new();
        for (_, all) in self.confirmed.extract_if(.., |(at, _)| *at <= index) {
            for waiting in all {
                match waiting {
                    ReadWaiter::Read(completion) => completion.complete(Ok(())),
                    ReadWaiter::Heard(notification) => notifications.push(notification),
                }
            }
        }
        notifications
    }

    pub(crate) fn fail(&mut self, error: &Error) {
        let PendingReads { waiters: waiting, round, confirmed, .. } = self;
        let asked = round.take().into_iter().flat_map(|round| round.all);
        let confirmed = confirmed.drain(..).flat_map(|(_, all)| all);
        let all: Vec<_> = waiting.drain(..).chain(asked).chain(confirmed).collect();
        all.into_iter().for_each(|waiting| waiting.fail(error));
    }

    pub(crate) fn tick(&mut self) {
        let Some(round) = &mut self.round else { return };
        round.age_ticks += 1;
        if round.age_ticks >= PATIENCE_TICKS {
            let all = self.round.take().map(|round| round.all).unwrap_or_default();
            let error = Error::busy("no leader of the group has answered the read in time");
            all.into_iter().for_each(|waiting| waiting.fail(&error));
            self.begin();
        } else if round.age_ticks.is_multiple_of(REPEAT_AFTER_TICKS) {
            self.to_ask = true;
        }
    }
}

impl RaftReplica {
    /// Completes `completion` once the local state includes every entry that was acknowledged before this call.
    pub fn barrier(&mut self, completion: Completion<()>) {
        if let Err(error) = self.check_not_halted() {
            return completion.complete(Err(error));
        }
        self.unquiesce();
        self.reads.push(ReadWaiter::Read(completion));
        self.send_read_index();
    }

    /// Completes `completion` once the local state includes every entry that was acknowledged before `caller` read its term.
    pub fn barrier_for_call(&mut self, caller: CallerTerm, completion: Completion<()>) {
        if self.is_halted() || self.is_state_unusable() || !self.is_confirmed_by(caller) {
            return self.barrier(completion);
        }

        // The call replaces the round, but the leader may still have to apply what it has committed.
        self.reads.confirmed.push((self.core.raft.raft_log.committed, vec![ReadWaiter::Read(completion)]));
        self.complete_reads(self.applied);
    }

    /// Requests the commit index from the leader, if a round needs it. While there is no leader, or this replica leads
    /// and does not know the commit index yet, the round waits for a later call.
    pub(super) fn send_read_index(&mut self) {
        let Some(number) = self.reads.to_ask().filter(|_| !self.is_state_unusable()) else { return };
        let raft = &self.core.raft;
        if raft.leader_id == raft::INVALID_ID || self.is_leader() && !self.knows_commit_index() {
            return;
        }

        // An answer to an earlier process of this node must match no round of this one.
        let mut context = Encoder::with_capacity(24);
        [self.node.0, self.incarnation, number].into_iter().for_each(|part| context.u64(part));
        let data = context.into_vec().into();
        self.reads.asked();
        if self.is_leader() {
            return self.on_read_request(self.node, raft.term, data);
        }

        // The request need not wait for a sync. Its term only says that this voter has seen no later one.
        self.queue_message(Message {
            msg_type: MessageType::MsgReadIndex,
            to: raft.leader_id,
            log_term: if raft.promotable() { raft.term } else { 0 },
            entries: vec![Entry { data, ..Entry::default() }].into(),
            ..Message::default()
        });
    }

    /// Called when the entries up to `index` are applied. Answers the callers that waited for these entries.
    pub(super) fn complete_reads(&mut self, index: u64) {
        debug_assert!(index <= self.applied, "a read waits until its index is applied");
        for notification in self.reads.applied(index) {
            self.continue_notification(notification);
        }
    }

    /// Called when a round has ended. `context` identifies the round, and `index` is the commit index.
    pub(super) fn read_confirmed(&mut self, context: &[u8], index: u64) {
        let mut context = Decoder::new(context);
        let mut part = || context.u64("read");
        let (Ok(node), Ok(start), Ok(number)) = (part(), part(), part()) else { return };
        if (node, start) == (self.node.0, self.incarnation) && !self.is_state_unusable() {
            self.reads.answered(number, index);
            self.complete_reads(self.applied);
            self.send_read_index();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_that_arrives_during_a_round_waits_for_the_next_one() {
        let mut reads = PendingReads::default();
        let (first, first_answer) = api::completion();
        let (second, second_answer) = api::completion();
        reads.push(ReadWaiter::Read(first));
        assert_eq!(reads.to_ask(), Some(1));
        reads.asked();
        reads.push(ReadWaiter::Read(second));
        assert_eq!(reads.to_ask(), None);
        reads.answered(1, 5);
        assert_eq!(reads.to_ask(), Some(2));
        reads.asked();
        reads.answered(1, 7);
        assert!(reads.applied(9).is_empty());
        assert_eq!(first_answer.block(), Ok(()));
        reads.fail(&Error::busy("over"));
        assert_eq!(second_answer.block(), Err(Error::busy("over")));
        assert!(reads.is_empty());
    }
}
