//! Tests notifications to the leader, proposals that only the leader may make, and what protocols can learn and change
//! about the leader.

use api::RaftStatus;

use super::*;

impl Cluster {
    fn notify_leader(&mut self, id: u64, notification: &'static str) -> CompletionFuture<Bytes> {
        let store = self.node(id).store();
        let permit = permit(store, Action::Write, Resource::StateMachine(TALLY_GROUP));
        let (done, answer) = completion();
        store.state_machines.notify_leader(
            permit,
            TALLY_GROUP,
            Bytes::from_static(notification.as_bytes()),
            done,
        );
        answer
    }

    fn notifications(&self, id: u64) -> Vec<Bytes> {
        self.members[id as usize - 1].notifications.lock().clone()
    }
}

#[test]
fn only_the_leader_receives_a_notification() {
    let mut cluster = three_voters(1);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let before = cluster.status(leader).last_index;
    let answers = [cluster.notify_leader(follower, "a"), cluster.notify_leader(leader, "b")];
    cluster.run_ticks(5);
    assert_eq!(answers.map(|answer| answer.result_now().unwrap()), ["a after 0", "b after 0"]);
    assert_eq!(cluster.notifications(leader), ["b", "a"]);
    assert!(cluster.notifications(follower).is_empty());
    assert_eq!(cluster.status(leader).last_index, before, "a notification writes no log entry");
}

#[test]
fn a_former_leader_does_not_confirm_a_notification() {
    let mut cluster = three_voters(2);
    let old = cluster.leader();
    cluster.cut(old, true);
    // Wait until the other nodes no longer support the leader, but not until the leader notices.
    cluster.run_ticks(8);
    let answer = cluster.notify_leader(old, "a");
    cluster.run_ticks(80);
    assert_eq!(cluster.notifications(old), ["a"], "the node thought that it was still the leader");
    assert_eq!(answer.result_now().map_err(|error| error.kind), Err(ErrorKind::Busy));
    cluster.cut(old, false);
    cluster.run_ticks(20);
    let again = cluster.notify_leader(old, "b");
    cluster.run_ticks(5);
    assert_eq!(again.result_now().unwrap(), "b after 0");
    let next = cluster.leader();
    assert_eq!(cluster.notifications(next), ["b"]);
}

#[test]
fn the_answer_to_a_notification_reflects_every_acknowledged_entry() {
    let mut cluster = three_voters(4);
    let (old, follower) = (cluster.leader(), cluster.follower());
    let written = cluster.propose(old, 7);
    while cluster.step(old, true) {}
    while cluster.step(follower, true) {}
    // The old leader commits the entry, but cannot tell the others.
    cluster.cut(old, true);
    while cluster.step(old, true) {}
    written.result_now().unwrap();
    let others = [follower, 6 - old - follower];
    let elected = (0..300).find_map(|_| {
        (1..=3).for_each(|id| cluster.tick(id));
        others.into_iter().find(|id| {
            cluster.step(*id, true);
            cluster.status(*id).is_leader
        })
    });
    let next = elected.expect("the others elect a leader");
    assert_eq!(*cluster.view(next).lock(), None, "the new leader has not applied the entry yet");
    let answer = cluster.notify_leader(next, "a");
    cluster.run_ticks(5);
    assert_eq!(answer.result_now().unwrap(), "a after 1");
}

#[test]
fn a_restarted_node_ignores_the_answer_to_a_notification_of_its_earlier_process() {
    let mut cluster = three_voters(7);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    drop(cluster.notify_leader(follower, "old"));
    while cluster.step(follower, true) {}
    while cluster.step(leader, true) || cluster.step(6 - leader - follower, true) {}
    let delayed = std::mem::take(cluster.network.to.lock().entry(NodeId(follower)).or_default());
    cluster.crash(follower);
    cluster.start(follower);
    cluster.tally(follower, 1);
    let answer = cluster.notify_leader(follower, "new");
    while cluster.step(follower, true) {}
    cluster.network.to.lock().insert(NodeId(follower), delayed);
    while cluster.step(follower, true) {}
    cluster.run_ticks(5);
    assert_eq!(answer.result_now().unwrap(), "new after 1");
}

#[test]
fn the_only_voter_answers_its_own_notifications_without_waking_the_group() {
    let members = Members { learners: [NodeId(2)].into(), ..Members::of([NodeId(1)]) };
    let mut cluster = Cluster::of(5, 2, members);
    cluster.run_ticks(60);
    let own = cluster.notify_leader(1, "a");
    cluster.run_until_idle();
    assert_eq!(own.result_now().unwrap(), "a after 0");
    assert!(cluster.status(1).is_quiesced);
    let forwarded = cluster.notify_leader(2, "b");
    cluster.run_ticks(5);
    assert_eq!(forwarded.result_now().unwrap(), "b after 0");
    assert_eq!(cluster.notifications(1), ["a", "b"]);
}

#[test]
fn protocols_can_transfer_the_leadership_and_see_the_new_leader() {
    let mut cluster = three_voters(6);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let term = cluster.status(leader).term;
    let store = cluster.node(leader).store();
    let permit = permit(store, Action::Alter, Resource::Cluster);
    let (done, answer) = completion();
    store.state_machines.transfer_leadership(permit, TALLY_GROUP, NodeId(follower), done);
    cluster.run_ticks(40);
    assert_eq!(answer.result_now(), Ok(()));
    for id in 1..=3 {
        let status = cluster.status(id);
        assert!(status.term > term);
        let published = cluster.node(id).store().state_machines.raft_status(TALLY_GROUP).unwrap();
        assert!(published.leader_changes >= 2, "the first leader, and its successor");
        let expected = RaftStatus {
            is_cut_off: false,
            term: status.term,
            leader: Some(NodeId(follower)),
            committed_index: status.commit_index,
            applied_index: status.applied_index,
            leader_changes: published.leader_changes,
        };
        assert_eq!(published, expected);
    }
}

#[test]
fn a_proposal_for_the_leader_only_is_rejected_elsewhere() {
    let mut cluster = three_voters(3);
    let mut propose = |id: u64| {
        let store = cluster.node(id).store();
        let permit = permit(store, Action::Write, Resource::StateMachine(TALLY_GROUP));
        let entry = Bytes::copy_from_slice(&7u64.to_le_bytes());
        let proposal = api::Proposal { leader_only: true, ..entry.into() };
        let answer = future_of(|done| store.state_machines.propose(permit, TALLY_GROUP, proposal, done));
        cluster.run_ticks(5);
        answer.result_now().map(drop).map_err(|error| error.kind)
    };
    let answers = [1, 2, 3].map(&mut propose);
    assert_eq!(answers.iter().filter(|answer| answer.is_ok()).count(), 1);
    assert_eq!(answers.iter().filter(|answer| **answer == Err(ErrorKind::Moved)).count(), 2);
}
