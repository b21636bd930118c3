//! Sends notifications to the leader's state machine, and returns its answers, without log entries.
//!
//! A notification contains facts that are soon out of date, for example that a client is alive. If notifications were
//! log entries, they would make up most of the log. The leader passes a notification to its state machine at once, but
//! sends the answer only after a later round of the read index protocol, which must end in the same term. So an answer
//! proves that the replica really was the leader when it received the notification, even if it had been paused before.
//! A state machine that [needs no such proof](api::StateMachine::confirms_notifications) has its answer sent at once.
//! A lost notification is not sent again. Instead, the sender sends a new notification with the current facts.
//!
//! The answer may depend on the state, so the state must include all acknowledged entries. A leader that may not have
//! applied them yet, for example because it was just elected, passes the notification on after a first round.

use std::collections::VecDeque;

use api::Completion;
use bytes::Bytes;
use core_types::{Error, NodeId};

use super::{RaftReplica, message::GroupMessage, read_index::ReadWaiter};

/// Number of ticks after which a notification without an answer fails: one second.
const PATIENCE_TICKS: u32 = 20;
/// Maximum number of notifications that wait for an answer. Protocols send few, each with the facts of many clients.
const WAITING_MAX: usize = 64;

/// A notification that this replica has received as the leader, and that waits for a round of the read index protocol.
pub(super) struct UnconfirmedNotification {
    from: NodeId,
    number: u64,
    progress: NotificationProgress,
}

enum NotificationProgress {
    /// The state machine receives this notification after the round.
    Received(Bytes),
    /// The state machine has received the notification in `term`. The sender gets the answer after the round.
    Answered { term: u64, answer: Bytes },
}

struct SentNotification {
    number: u64,
    completion: Completion<Bytes>,
    age_ticks: u32,
}

/// The notifications that this replica has sent and that the leader has not answered yet.
#[derive(Default)]
pub(super) struct LeaderNotifications {
    last: u64,
    /// Ordered by number, so the oldest notification is first.
    sent: VecDeque<SentNotification>,
}

impl LeaderNotifications {
    pub(super) fn is_empty(&self) -> bool {
        self.sent.is_empty()
    }

    pub(super) fn tick(&mut self) {
        self.sent.iter_mut().for_each(|notification| notification.age_ticks += 1);
        while let Some(expired) = self.sent.pop_front_if(|oldest| oldest.age_ticks >= PATIENCE_TICKS) {
            let error = Error::busy("no leader of the group has acknowledged the notification");
            expired.completion.complete(Err(error));
        }
    }

    /// Handles the leader's answer to a notification.
    pub(super) fn answered(&mut self, number: u64, answer: Bytes) {
        let nth = self.sent.binary_search_by_key(&number, |notification| notification.number);
        if let Some(notification) = nth.ok().and_then(|nth| self.sent.remove(nth)) {
            notification.completion.complete(Ok(answer));
        }
    }
}

impl RaftReplica {
    /// Sends the notification `note` to the leader's state machine. Completes `completion` with the answer.
    pub fn notify_leader(&mut self, note: Bytes, completion: Completion<Bytes>) {
        if self.is_sole_voter() {
            // No other replica can be the leader, so the answer needs no round, and the group may stay quiesced.
            let answer = if self.is_ready() {
                Ok(self.machine.on_notification(self.node, &note))
            } else {
                Err(Error::busy("this node is not the leader yet"))
            };
            return completion.complete(answer);
        }
        self.unquiesce();
        let leader = NodeId(self.core.raft.leader_id);
        if leader.0 == raft::INVALID_ID || self.leader_notifications.sent.len() >= WAITING_MAX {
            return completion.complete(Err(Error::busy(
                "the group has no leader, or too many notifications wait for its acknowledgement",
            )));
        }
        // An answer to an earlier process of this node must match no number of this one.
        let number = (self.leader_notifications.last + 1).max(self.incarnation << 40);
        self.leader_notifications.last = number;
        self.leader_notifications.sent.push_back(SentNotification { number, completion, age_ticks: 0 });
        if leader == self.node {
            self.on_notification(leader, number, note);
        } else {
            self.messages.push((leader, GroupMessage::Notification { number, note }));
        }
    }

    /// Handles a notification from a replica that takes this replica for the leader.
    pub(super) fn on_notification(&mut self, from: NodeId, number: u64, note: Bytes) {
        let raft = &self.core.raft;
        let has_applied_all = raft.commit_to_current_term() && raft.raft_log.committed == self.applied;
        self.accept_notification(from, number, note, has_applied_all);
    }

    /// Passes a notification to the state machine if `is_current` is `true`, and after the next round otherwise. If the
    /// sender is no longer a member, it gets no answer: such a replica applies no entries any more, and an answer would
    /// make it believe that its state is up to date.
    fn accept_notification(&mut self, from: NodeId, number: u64, note: Bytes, is_current: bool) {
        let is_member = from == self.node || self.other_members().any(|other| other == from);
        if !is_member || !self.is_leader() || self.is_state_unusable() {
            return;
        }
        self.unquiesce();
        let progress = if is_current {
            let answer = self.machine.on_notification(from, &note);
            if !self.machine.confirms_notifications() {
                return self.answer_notification(from, number, answer);
            }
            NotificationProgress::Answered { term: self.core.raft.term, answer }
        } else {
            NotificationProgress::Received(note)
        };
        self.reads.push(ReadWaiter::Heard(UnconfirmedNotification { from, number, progress }));
        self.send_read_index();
    }

    /// Called after a round of the read index protocol that began after `notification` had made its last progress. This
    /// replica has applied all entries that were committed when the round began.
    pub(super) fn continue_notification(&mut self, notification: UnconfirmedNotification) {
        let UnconfirmedNotification { from, number, progress } = notification;
        match progress {
            NotificationProgress::Received(note) => self.accept_notification(from, number, note, true),
            NotificationProgress::Answered { term, answer } => {
                if self.is_leader() && self.core.raft.term == term {
                    self.answer_notification(from, number, answer);
                }
            }
        }
    }

    fn answer_notification(&mut self, to: NodeId, number: u64, answer: Bytes) {
        if to == self.node {
            self.leader_notifications.answered(number, answer);
        } else {
            self.messages.push((to, GroupMessage::NotificationAck { number, answer }));
        }
    }
}
