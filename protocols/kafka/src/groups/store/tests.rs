//! Tests of the replicated state of groups and transactions.
#![allow(clippy::unwrap_used)]

use replicated_state::testing::{MemoryState, TestGroup};

use super::*;
use crate::groups::{
    records::{Generation, MemberRecord},
    transaction::Producer,
};

const LIMIT_BYTES: usize = 1 << 20;

fn commit(generation: i32, partition: i32, committed_ms: u64) -> Change {
    let offset = CommittedOffset {
        offset: 5,
        leader_epoch: 0,
        metadata: "m".to_owned(),
        committed_ms,
        ..Default::default()
    };
    Change::Commit { generation, offsets: vec![((u128::MAX, partition), offset)] }
}

type Offsets = BTreeMap<PartitionKey, CommittedOffset>;

fn contents(groups: &BTreeMap<String, StoredGroup>) -> Vec<(&String, &Generation, &Offsets)> {
    groups.iter().map(|(id, group)| (id, &group.generation, &group.offsets)).collect()
}

fn restart(disk: &MemoryState) -> (GroupStore, Arc<TestGroup>) {
    let store = GroupStore::new(LIMIT_BYTES);
    (store.clone(), TestGroup::new(Box::new(store), disk.same()))
}

fn offsets(partitions: impl Iterator<Item = i32>) -> Vec<(PartitionKey, CommittedOffset)> {
    let offset = CommittedOffset {
        offset: 5,
        leader_epoch: 0,
        metadata: String::new(),
        committed_ms: 1,
        ..Default::default()
    };
    partitions.map(|partition| ((1, partition), offset.clone())).collect()
}

#[test]
fn a_restoration_removes_members_and_aborts_transactions_only_once() {
    let (store, disk) = (GroupStore::new(LIMIT_BYTES), MemoryState::default());
    let raft_group = TestGroup::new(Box::new(store.clone()), disk.same());
    let begin = |id: &str| {
        let members = [("m".to_owned(), MemberRecord::default())].into();
        let generation = Generation { number: 2, members, ..Generation::default() };
        raft_group.replay(group_entry(id, None, Change::SetGeneration(generation)));
        raft_group.replay(group_entry(id, None, commit(2, 0, 10)));
        let (producer, group_id) = (Producer { id: 7, epoch: 0 }, id.to_owned());
        let Change::Commit { offsets, .. } = commit(2, 1, 10) else { unreachable!() };
        for change in [
            TransactionChange::Init { new_id: 7, timeout_ms: 10, known: None },
            TransactionChange::Add { producer, partitions: [(1, 0)].into() },
            TransactionChange::AddOffsets { producer, group_id, generation: None, offsets },
        ] {
            raft_group.replay(transaction_entry(id, None, 10, change));
        }
    };
    begin("before");
    raft_group.replay(Bytes::from(restoration_entry(9, 20)));
    begin("after");
    raft_group.replay(Bytes::from(restoration_entry(9, 30)));

    let restarted = GroupStore::new(LIMIT_BYTES);
    TestGroup::new(Box::new(restarted.clone()), disk);
    assert_eq!(store.memory_bytes(), restarted.memory_bytes());
    for state in [store.lock(), restarted.lock()] {
        let summary = |id: &str| {
            let (group, transaction) = (&state.groups[id], &state.transactions[id]);
            (group.generation.has_members(), group.offsets.len(), transaction.stage)
        };
        assert_eq!(summary("before"), (false, 1, Stage::Ending { is_committed: false }));
        assert_eq!(summary("after"), (true, 1, Stage::Open));
        assert_eq!(["before", "after"].map(|id| state.is_pending(id, (u128::MAX, 1))), [false, true]);
        assert_eq!(state.restorations, [9].into());
    }
}

#[test]
fn a_restart_finds_the_same_groups_without_outdated_or_deleted_offsets() {
    let (store, disk) = (GroupStore::new(LIMIT_BYTES), MemoryState::default());
    let raft_group = TestGroup::new(Box::new(store.clone()), disk.same());
    let members = [("m".to_owned(), MemberRecord::default())].into();
    for (id, change) in [
        ("a", Change::SetGeneration(Generation { number: 2, members, ..Generation::default() })),
        ("a", commit(2, 0, 10)),
        ("a", commit(3, 1, 20)),
        ("a", commit(1, 2, 30)),
        ("a", Change::DeleteOffsets { partitions: vec![(u128::MAX, 0), (u128::MAX, 1)], before_ms: 20 }),
        ("a", Change::DeleteIfUnused),
        ("b", commit(0, 0, 10)),
        ("b", Change::Delete),
        ("c", Change::DeleteOffsets { partitions: Vec::new(), before_ms: 0 }),
    ] {
        raft_group.replay(group_entry(id, None, change));
    }
    raft_group.replay(quotas_entry(
        Entity::default(),
        vec![(Direction::Fetch, Some(5)), (Direction::Produce, None)],
    ));
    let restarted = GroupStore::new(LIMIT_BYTES);
    TestGroup::new(Box::new(restarted.clone()), disk);
    assert_eq!(store.memory_bytes(), restarted.memory_bytes());
    let groups = &restarted.lock().groups;
    assert_eq!(contents(&store.lock().groups), contents(groups));
    assert!(groups.keys().eq(["a"]) && groups["a"].offsets.keys().eq([&(u128::MAX, 1)]));
}

#[test]
fn a_long_name_is_not_repeated_for_each_offset() {
    let (id, disk) = ("g".repeat(32_767), MemoryState::default());
    let (mut store, _) = restart(&disk);
    let mut changes = StateChanges::new();
    let commit = Change::Commit { generation: 0, offsets: offsets((0..2000).map(|nth| nth / 2)) };
    store.apply(1, &group_entry(&id, None, commit), &mut changes).unwrap();
    assert!(changes.clone().drain().map(|(key, _)| key.len()).sum::<usize>() < 150_000);
    disk.write(&mut changes);

    let (restarted, raft_group) = restart(&disk);
    assert!(contents(&restarted.lock().groups) == contents(&store.lock().groups));
    assert_eq!(restarted.lock().groups[&id].offsets.len(), 1000);
    raft_group.replay(group_entry(&id, None, Change::Delete));
    // Only the end of the log of offsets remains.
    assert_eq!((disk.records().len(), restarted.memory_bytes()), (1, 0));
}

#[test]
fn one_user_leaves_memory_to_the_others_also_after_a_restart() {
    let disk = MemoryState::default();
    let try_commit = |(store, raft_group): &(GroupStore, Arc<TestGroup>), user, id: &str| {
        let offsets = offsets(0..100);
        let growth = store.lock().growth_by_commit(id, &offsets);
        let is_admitted = store.admit(Some(user), growth, ErrorCode::InvalidCommitOffsetSize).is_ok();
        if is_admitted {
            raft_group.replay(group_entry(id, Some(user), Change::Commit { generation: 0, offsets }));
        }
        is_admitted
    };
    let first = restart(&disk);
    assert_eq!((0..100).filter(|nth| try_commit(&first, "ann", &nth.to_string())).count(), 37);
    let second = restart(&disk);
    assert!(!try_commit(&second, "ann", "new") && try_commit(&second, "ann", "0"));
    assert!(try_commit(&second, "bob", "other"));
    ["0", "1", "2"].into_iter().for_each(|id| second.1.replay(group_entry(id, None, Change::Delete)));
    assert!(try_commit(&second, "ann", "new"));
}

#[test]
fn a_transaction_counts_for_its_user_and_is_written_once_for_a_batch() {
    let (disk, producer) = (MemoryState::default(), Producer { id: 7, epoch: 0 });
    let apply = |batch: Vec<TransactionChange>| {
        let ((mut store, _), mut changes) = (restart(&disk), StateChanges::new());
        for change in batch {
            store.apply(1, &transaction_entry("t", Some("ann"), 1, change), &mut changes).unwrap();
        }
        store.finish_batch(&mut changes);
        let written = changes.clone().drain().count();
        disk.write(&mut changes);
        (written, store.shares.of(Some("ann")).used(), store.lock().is_pending("g", (1, 0)))
    };
    let add = |partition| TransactionChange::Add { producer, partitions: [(1, partition)].into() };
    let init = TransactionChange::Init { new_id: 7, timeout_ms: 10, known: None };
    let group_id = "g".to_owned();
    let pending =
        TransactionChange::AddOffsets { producer, group_id, generation: None, offsets: offsets(0..100) };
    let (written, bytes, is_pending) = apply(vec![init, add(0), add(1), pending]);
    assert!(written == 1 && bytes > 12_800 && is_pending);
    assert_eq!(apply(vec![add(0)]), (0, bytes, true));
    let (_, committed_bytes, is_pending) =
        apply(vec![TransactionChange::End { producer, is_committed: true }]);
    assert!((12_800..=bytes).contains(&committed_bytes) && !is_pending);
}
