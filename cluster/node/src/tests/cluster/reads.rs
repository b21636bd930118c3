//! Tests linearizable reads without leases: which messages confirm a leader, and which must not.

use std::time::Duration;

use api::CallerTerm;

use super::*;

/// Returns whether a request has no answer yet.
pub(super) fn is_pending<T: Send + 'static>(answer: &mut CompletionFuture<T>) -> bool {
    Pin::new(answer).poll(&mut Context::from_waker(Waker::noop())).is_pending()
}

impl Cluster {
    /// Takes the queued messages from node `from` to node `to` out of the network, and returns them.
    fn delay(&self, from: u64, to: u64) -> Vec<QueuedMessage> {
        let mut all = self.network.to.lock();
        let queue = all.entry(NodeId(to)).or_default();
        let (delayed, others): (VecDeque<_>, _) = queue.drain(..).partition(|(sender, ..)| sender.0 == from);
        *queue = others;
        delayed.into()
    }

    /// Lets node `to` handle only these messages.
    fn deliver(&mut self, to: u64, messages: Vec<QueuedMessage>) {
        self.network.to.lock().insert(NodeId(to), messages.into());
        while self.step(to, true) {}
    }

    fn caller_term(&mut self, id: u64) -> CallerTerm {
        let status = self.node(id).store().state_machines.raft_status(TALLY_GROUP).unwrap();
        CallerTerm { node: NodeId(id), term: status.term }
    }

    /// Returns whether node `id` passes a barrier for `caller` without getting any message.
    fn confirms_alone(&mut self, id: u64, caller: CallerTerm) -> bool {
        let store = self.node(id).store();
        let permit = permit(store, Action::Read, Resource::StateMachine(TALLY_GROUP));
        let mut read =
            future_of(|done| store.state_machines.barrier_for_call(permit, TALLY_GROUP, caller, done));
        self.deliver(id, Vec::new());
        Pin::new(&mut read).poll(&mut Context::from_waker(Waker::noop())) == Poll::Ready(Ok(()))
    }

    /// Runs all nodes but `paused`, whose clock stands still. Messages to this node are lost.
    fn run_ticks_without(&mut self, paused: u64, ticks: u32) {
        let others = Vec::from_iter(self.alive().into_iter().filter(|id| *id != paused));
        for _ in 0..ticks {
            while others.iter().fold(false, |any, id| any | self.step(*id, true)) {}
            others.iter().for_each(|id| self.tick(*id));
        }
        self.network.to.lock().remove(&NodeId(paused));
    }
}

#[test]
fn a_leader_whose_clock_stood_still_answers_no_read() {
    let mut cluster = three_voters(1);
    let leader = cluster.leader();
    assert_eq!(cluster.tally(leader, 1), [1]);
    cluster.run_ticks_without(leader, 80);
    assert_ne!(cluster.leader(), leader);

    let mut read = cluster.barrier(leader);
    while cluster.step(leader, true) {}
    assert!(cluster.status(leader).is_leader && is_pending(&mut read));
}

#[test]
fn late_answers_and_repeated_requests_confirm_no_newer_read() {
    let mut cluster = Cluster::of(2, 5, Members::of((1..=5).map(NodeId)));
    cluster.run_ticks(60);
    let (leader, asker) = (cluster.leader(), cluster.follower());
    let others = Vec::from_iter((1..=5).filter(|id| ![leader, asker].contains(id)));

    // All four followers answer the probe for a request. Two answers confirm the leader, and the other two are held
    // back.
    drop(cluster.barrier(asker));
    cluster.step(asker, true);
    let request = cluster.delay(asker, leader);
    cluster.deliver(leader, request.clone());
    (1..=5).filter(|id| *id != leader).for_each(|id| _ = cluster.step(id, true));
    let late = [asker, others[0]].map(|id| cluster.delay(id, leader)).concat();
    assert_eq!(late.len(), 2);
    cluster.step(leader, true);
    cluster.run_ticks_without(leader, 80);
    assert_ne!(cluster.leader(), leader);

    let mut read = cluster.barrier(leader);
    cluster.deliver(leader, [request, late].concat());
    assert!(cluster.status(leader).is_leader && is_pending(&mut read));
}

#[test]
fn the_request_of_a_voter_among_three_is_its_own_confirmation() {
    let mut cluster = Cluster::with_learner(3);
    cluster.run_ticks(60);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let mut messages_of_reads = |id, count| {
        let before = cluster.network.sent();
        let reads = Vec::from_iter((0..count).map(|_| cluster.barrier(id)));
        cluster.run_until_idle();
        assert!(reads.into_iter().all(|read| read.result_now().is_ok()));
        cluster.network.sent() - before
    };
    assert_eq!(messages_of_reads(follower, 1), 2, "a request and its answer");
    assert_eq!(messages_of_reads(leader, 1), 4, "a probe to each voter, and its answer");
    assert_eq!(messages_of_reads(4, 1), 6, "a learner proves nothing");
    assert_eq!(messages_of_reads(leader, 100), 8, "all reads but the first share a round");
}

#[test]
fn a_follower_that_has_seen_a_later_term_confirms_no_earlier_leader() {
    let mut cluster = three_voters(4);
    let leader = cluster.leader();
    cluster.run_ticks_without(leader, 80);
    let next = cluster.leader();
    let asker = 6 - leader - next;
    drop(cluster.barrier(asker));
    cluster.step(asker, true);

    let request = cluster.delay(asker, next);
    let is_answered = [leader, next].map(|id| {
        cluster.deliver(id, request.clone());
        let mut answers = cluster.delay(id, asker).into_iter().flat_map(|(.., frame)| crate::explain(&frame));
        answers.any(|text| text.contains("ReadIndex answer"))
    });
    assert_eq!(is_answered, [false, true]);
}

#[test]
fn a_call_confirms_the_leader_only_if_both_form_a_majority() {
    let mut cluster = Cluster::with_learner(8);
    cluster.run_ticks(60);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let callers = [follower, leader, 4].map(|id| cluster.caller_term(id));
    assert_eq!(callers.map(|caller| cluster.confirms_alone(leader, caller)), [true, false, false]);
    assert!(!cluster.confirms_alone(follower, callers[1]), "a follower confirms nothing");

    let mut cluster = Cluster::of(9, 5, Members::of((1..=5).map(NodeId)));
    cluster.run_ticks(60);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let caller = cluster.caller_term(follower);
    assert!(!cluster.confirms_alone(leader, caller));
}

#[test]
fn a_caller_that_has_seen_a_later_term_confirms_no_earlier_leader() {
    let mut cluster = three_voters(10);
    let leader = cluster.leader();
    cluster.run_ticks_without(leader, 80);
    let next = cluster.leader();
    let caller = cluster.caller_term(6 - leader - next);
    assert_eq!([leader, next].map(|id| cluster.confirms_alone(id, caller)), [false, true]);
    assert!(cluster.status(leader).is_leader);
}

#[test]
fn a_leader_without_a_vote_asks_the_only_voter() {
    let mut cluster = three_voters(5);
    let (leader, voter) = (cluster.leader(), cluster.follower());
    drop(cluster.node(leader).change_members(TALLY_GROUP, Members::of([NodeId(voter)])));
    while cluster.status(leader).members.voters.len() > 1
        || !cluster.status(leader).outgoing_voters.is_empty()
    {
        [voter, 6 - leader - voter, leader].into_iter().for_each(|id| _ = cluster.step(id, true));
    }

    cluster.cut(leader, true);
    let mut read = cluster.barrier(leader);
    cluster.deliver(leader, Vec::new());
    assert!(cluster.status(leader).is_leader && is_pending(&mut read));
}

#[test]
fn the_only_voter_answers_no_read_before_an_entry_of_its_term() {
    let mut cluster = Cluster::of(6, 2, Members { learners: [NodeId(2)].into(), ..Members::of([NodeId(1)]) });
    cluster.run_ticks(20);
    assert_eq!(cluster.tally(1, 1), [1]);
    cluster.crash(1);
    cluster.start(1);
    while !cluster.status(1).is_leader {
        cluster.members[0].env.clock.advance(Duration::from_secs(1));
        cluster.tick(1);
        cluster.step(1, false);
    }

    let mut read = cluster.barrier(1);
    cluster.step(1, false);
    assert!(is_pending(&mut read), "the commit index in the WAL may be too low");
    cluster.run_ticks(5);
    assert_eq!(read.result_now(), Ok(()));
}

#[test]
fn reads_send_no_entries_to_a_follower_whose_disk_is_slow() {
    let mut cluster = three_voters(7);
    let (leader, slow) = (cluster.leader(), cluster.follower());
    let fast = 6 - leader - slow;
    let run = |cluster: &mut Cluster| {
        while cluster.step(leader, true) | cluster.step(fast, true) | cluster.step(slow, false) {}
    };
    for number in 0..80 {
        drop(cluster.propose(leader, number));
        run(&mut cluster);
    }
    let stored = cluster.status(slow).last_index;
    assert!(stored < cluster.status(leader).last_index, "the window of messages is full");

    for _ in 0..20 {
        let read = cluster.barrier(leader);
        run(&mut cluster);
        assert_eq!(read.result_now(), Ok(()));
    }
    assert_eq!(cluster.status(slow).last_index, stored);
}
