//! Tests when the timestamp service relies on the term of its caller, and what its snapshots say about the other ranges.
#![allow(clippy::unwrap_used)]

use std::sync::{Arc, atomic::AtomicU32, atomic::Ordering::SeqCst};

use api::{CallerTerm, Completion, Permit, Proposal, RaftStatus, ResourceName, StateMachines};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use replicated_state::GroupClient;
use runtime::{Clock, Entropy};

use crate::{
    KvStore, Settings,
    formats::{
        entry::Entry,
        range_slots::RangeSlots,
        records::{Authority, RangeId},
    },
    leader::Leader,
    local_leader::TimestampRequest,
    testing::{MemoryState, TestGroup, store_with},
};

const CALLER: Option<CallerTerm> = Some(CallerTerm { node: NodeId(2), term: 2 });

/// Counts the barriers that do not rely on a caller, each of which would need a round of messages.
struct CountingGroup {
    group: Arc<TestGroup>,
    rounds: AtomicU32,
}

impl StateMachines for CountingGroup {
    fn propose(&self, permit: Permit, group: GroupId, proposal: Proposal, completion: Completion<Bytes>) {
        self.group.propose(permit, group, proposal, completion);
    }

    fn barrier(&self, permit: Permit, group: GroupId, completion: Completion<()>) {
        self.rounds.fetch_add(1, SeqCst);
        self.group.barrier(permit, group, completion);
    }

    fn barrier_for_call(&self, permit: Permit, group: GroupId, _: CallerTerm, completion: Completion<()>) {
        self.group.barrier(permit, group, completion);
    }

    fn notify_leader(&self, _: Permit, _: GroupId, _: Bytes, _: Completion<Bytes>) {}

    fn raft_status(&self, group: GroupId) -> Result<RaftStatus, Error> {
        self.group.raft_status(group)
    }

    fn transfer_leadership(&self, _: Permit, _: GroupId, _: NodeId, _: Completion<()>) {}
}

fn first_leader() -> (Leader, Arc<CountingGroup>) {
    let store = KvStore::new(Clock::simulated(0), Entropy::seeded(1), Settings::default());
    let group = TestGroup::new(store.state_machine(), MemoryState::default());
    let group = Arc::new(CountingGroup { group, rounds: AtomicU32::new(0) });
    let client = GroupClient::new(&store_with(group.clone()), GroupId(9), || ResourceName::Cluster);
    (Leader::new(store.client(client).link, store.node.replica.clone()), group)
}

async fn issue_for(leader: &Leader, range: u32) -> u64 {
    let request =
        TimestampRequest { count: 1, ranges: RangeSlots::of(&[RangeId(range)]), changes_metadata: false };
    leader.timestamps().issue(request, CALLER).await.unwrap().first
}

#[tokio::test]
async fn a_callers_term_replaces_the_round_unless_the_leader_has_heard_of_a_foreign_timestamp() {
    let (leader, group) = first_leader();
    let issued = issue_for(&leader, 1).await;
    assert_eq!(leader.timestamps().snapshot(CALLER).await.unwrap().timestamp, issued);
    assert_eq!(group.rounds.load(SeqCst), 0);

    let node = &leader.link.node;
    node.hear_of(node.replica.authority().bound + 1);
    leader.timestamps().snapshot(CALLER).await.unwrap();
    assert_eq!(group.rounds.load(SeqCst), 1);
    assert_eq!(node.range_changes.unchanged_between(RangeId(1)), (issued, issued));
}

#[tokio::test]
async fn a_snapshot_names_the_last_change_of_each_range_and_a_new_epoch_assumes_all() {
    let (leader, group) = first_leader();
    let unchanged = |range| leader.link.node.range_changes.unchanged_between(RangeId(range));
    let [first, second] = [issue_for(&leader, 1).await, issue_for(&leader, 2).await];
    leader.timestamps().snapshot(CALLER).await.unwrap();
    assert_eq!(
        [1, 2, 3, 65].map(unchanged),
        [(first, second), (second, second), (0, second), (first, second)]
    );

    // Another node leads for a while, and issues timestamps of which this one learns nothing.
    let Authority { epoch, bound } = leader.replica.authority();
    let other = Authority { epoch: epoch + 1, bound: bound + 500 };
    group.group.replay(Entry::TakeOver(other.epoch).encode());
    group.group.replay(Entry::RaiseBound(other).encode());
    leader.timestamps().snapshot(CALLER).await.unwrap();
    assert_eq!([1, 3].map(unchanged), [(other.bound, other.bound); 2]);
}
