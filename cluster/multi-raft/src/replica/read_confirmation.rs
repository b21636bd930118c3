//! The leader's side of the read index protocol: proves that this replica still leads, after a request has arrived.
//!
//! A majority of the voters must have been in the leader's term at some time after the reads of a request began. No
//! other leader can have committed an entry before these reads then. Three things show the term of a voter:
//!
//! - The leader knows its own.
//! - A request contains that of its sender. So among three voters, a follower's request is answered at once. The same
//!   holds for a call to the leader that names its [`CallerTerm`].
//! - The answer to a *probe*: a heartbeat with a number that this process uses only once. All requests of one pass of
//!   the event loop share a probe.
//!
//! The `raft` crate has its own version of this, which is not used. It matches answers by the context of a request, so
//! a late answer confirms the repetition of a request, and all newer requests before it. It also answers each heartbeat
//! by sending entries, so reads would flood a slow follower.

use std::collections::BTreeMap;

use api::CallerTerm;
use bytes::Bytes;
use core_types::{NodeId, is_injected};
use raft::eraftpb::{Entry, Message, MessageType};

use super::RaftReplica;
use crate::settings::InjectedBug;

/// The requests for the commit index that wait for answers to a probe.
#[derive(Default)]
pub(super) struct ReadConfirmations {
    /// Each replica has one round at a time, so its new request replaces the last one.
    requests: BTreeMap<NodeId, ReadRequest>,
    /// Number of the last probe that was sent.
    last_probe: u64,
    is_probe_due: bool,
    /// For each voter, the highest number of a probe that it has answered.
    answered: BTreeMap<u64, u64>,
}

struct ReadRequest {
    /// Identifies the round for the replica that has asked.
    context: Bytes,
    /// Term of the leader, and its commit index, when the request arrived.
    term: u64,
    index: u64,
    /// Number of the first probe that is sent after the request has arrived.
    first_probe: u64,
    /// `true` if the sender was in the leader's term.
    is_of_term: bool,
}

impl RaftReplica {
    /// Returns whether this leader knows all committed entries, which it does once one of its own term is among them.
    pub(super) fn knows_commit_index(&self) -> bool {
        self.core.raft.commit_to_current_term()
            || is_injected!(self.injected_bug, InjectedBug::ReadBeforeOwnTerm)
    }

    /// Handles a request for the commit index, which the replica `from` has sent in `term`. The term is 0 if the sender
    /// names none. If this replica cannot answer, the sender asks again.
    pub(super) fn on_read_request(&mut self, from: NodeId, term: u64, context: Bytes) {
        if !self.is_leader() || !self.knows_commit_index() {
            return;
        }
        let raft = &self.core.raft;

        // A repeated request keeps its place, or a distant leader would never confirm it.
        let confirmations = &mut self.read_confirmations;
        let known = confirmations.requests.remove(&from);
        let request = known.filter(|known| known.context == context && known.term == raft.term);
        let request = request.unwrap_or(ReadRequest {
            context,
            term: raft.term,
            index: raft.raft_log.committed,
            first_probe: confirmations.last_probe + 1,
            is_of_term: term == raft.term,
        });

        // The commit index was read before the lease, so the lease covers it.
        if self.has_lease() || self.is_confirmed(from, &request) {
            return self.answer_read_request(from, request);
        }
        self.read_confirmations.requests.insert(from, request);
        self.read_confirmations.is_probe_due = true;
    }

    /// Returns whether this replica and `caller` alone prove that no later leader existed when the call was sent.
    pub(super) fn is_confirmed_by(&self, caller: CallerTerm) -> bool {
        self.is_leader()
            && self.knows_commit_index()
            && caller.term == self.core.raft.term
            && self.has_majority(|voter| voter == self.node || voter == caller.node)
    }

    /// Sends a probe to the other voters, if requests have arrived since the last one.
    pub(super) fn send_probe(&mut self) {
        if !std::mem::take(&mut self.read_confirmations.is_probe_due) || !self.is_leader() {
            return;
        }
        self.read_confirmations.last_probe += 1;
        let context = Bytes::copy_from_slice(&self.read_confirmations.last_probe.to_le_bytes());

        // Like any heartbeat, a probe names no commit index beyond the entries that its receiver has.
        for NodeId(to) in Vec::from_iter(self.other_members().filter(|member| self.is_voter(*member))) {
            let raft = &self.core.raft;
            let commit =
                raft.prs().get(to).map_or(0, |progress| progress.matched.min(raft.raft_log.committed));
            let msg_type = MessageType::MsgHeartbeat;
            let context = context.clone();
            self.queue_message(Message {
                msg_type,
                to,
                term: raft.term,
                commit,
                context,
                ..Message::default()
            });
        }
    }

    /// Handles the answer to a probe, and answers the requests that it confirms.
    pub(super) fn on_probe_answer(&mut self, answer: &Message) {
        let Ok(mut number) = answer.context[..].try_into().map(u64::from_le_bytes) else { return };

        // An answer of another term may be meant for an earlier process, which has used the same numbers.
        if !self.is_leader() || answer.term != self.core.raft.term {
            return;
        }
        if is_injected!(self.injected_bug, InjectedBug::LateAnswerConfirms) {
            number = self.read_confirmations.last_probe;
        }
        let answered = self.read_confirmations.answered.entry(answer.from).or_default();
        *answered = number.max(*answered);

        // Answering completes reads, which may add further requests.
        while let Some(from) = self.first_confirmed_request() {
            let request = self.read_confirmations.requests.remove(&from).expect("the request was just found");
            self.answer_read_request(from, request);
        }
    }

    fn first_confirmed_request(&self) -> Option<NodeId> {
        let mut requests = self.read_confirmations.requests.iter();
        requests.find(|(from, request)| self.is_confirmed(**from, request)).map(|(from, _)| *from)
    }

    /// Returns whether a majority of the voters was in this leader's term after the reads of `request` began. In a joint
    /// configuration, it needs both majorities. A leader or a sender without a vote counts for none.
    fn is_confirmed(&self, from: NodeId, request: &ReadRequest) -> bool {
        let has_answered =
            |voter: u64| self.read_confirmations.answered.get(&voter) >= Some(&request.first_probe);
        let counts = |voter: NodeId| {
            voter == self.node || (voter == from && request.is_of_term) || has_answered(voter.0)
        };
        debug_assert!(!self.core.store().conf_state.voters.is_empty(), "a leader knows the voters");
        request.term == self.core.raft.term && self.has_majority(counts)
    }

    fn answer_read_request(&mut self, from: NodeId, request: ReadRequest) {
        let ReadRequest { context, term, index, .. } = request;
        assert!(
            self.is_leader() && term == self.core.raft.term,
            "only the leader of its term answers a read"
        );
        if from == self.node {
            return self.read_confirmed(&context, index);
        }

        // The `raft` crate returns the answer together with the committed entries. So this replica has applied them
        // before a follower shows them, which a leader with a lease or the only vote relies on.
        let entries = vec![Entry { data: context, ..Entry::default() }].into();
        let msg_type = MessageType::MsgReadIndexResp;
        self.core.raft.msgs.push(Message {
            msg_type,
            to: from.0,
            term,
            index,
            entries,
            ..Message::default()
        });
    }
}
