//! Tests row locks, on the leader (node 0) and on followers.

use std::{pin::pin, task::Poll, time::Duration};

use api::{RaftRole, ReadTier};
use runtime::Entropy;

use super::cluster::{Fault, NODES, TestCluster, contents, poll, set};
use crate::{
    KvError, KvTransaction,
    LockMode::{self, KeyShare, NoKeyUpdate, Share, Update},
    locks::table::{MAX_OWNER_LOCKS, MAX_TABLE_LOCKS},
};

async fn lock(transaction: &mut KvTransaction, key: &str, mode: LockMode) -> Result<(), KvError> {
    transaction.lock(&[(key.into(), mode)], true).await.map(|refused| assert!(refused.is_empty()))
}

async fn holder(cluster: &TestCluster, node: usize, key: &str, mode: LockMode) -> KvTransaction {
    let mut transaction = cluster.begin(node).await;
    lock(&mut transaction, key, mode).await.unwrap();
    transaction
}

async fn is_free(cluster: &TestCluster, key: &str, mode: LockMode) -> bool {
    cluster.begin(0).await.lock(&[(key.into(), mode)], false).await.unwrap().is_empty()
}

fn cluster_with_fence() -> TestCluster {
    TestCluster::with(crate::Settings { lock_fence: Some(b"!"), ..Default::default() }, 1)
}

fn table_bytes(cluster: &TestCluster) -> usize {
    cluster.group().nodes[0].kv.node.locks.memory_bytes()
}

#[tokio::test]
async fn modes_conflict_as_in_postgresql() {
    let cluster = TestCluster::new();
    let rows: [&str; LockMode::Interval as usize] = [
        "...XX.........",
        "..XXX.........",
        ".XXXX.........",
        "XXXXX.........",
        "XXXXXX........",
        "..............",
        ".............X",
        "............XX",
        "..........XXXX",
        ".........XXXXX",
        "........XX.XXX",
        "........XXXXXX",
        ".......XXXXXXX",
        "......XXXXXXXX",
    ];
    for (held, row) in LockMode::ALL.into_iter().zip(rows) {
        let _holder = holder(&cluster, 1, "a", held).await;
        for (wanted, mark) in LockMode::ALL.into_iter().zip(row.chars()) {
            assert_eq!(is_free(&cluster, "a", wanted).await, mark == '.', "{held:?}, {wanted:?}");
        }
    }
    assert_eq!(table_bytes(&cluster), 0);
}

#[tokio::test]
async fn without_waiting_the_free_locks_are_taken_and_held_ones_need_no_request() {
    let cluster = TestCluster::new();
    let (_holder, mut transaction) = (holder(&cluster, 0, "b", Update).await, cluster.begin(1).await);
    let locks = ["a", "b", "c"].map(|key| (key.into(), Update));
    assert_eq!(transaction.lock(&locks, false).await, Ok(vec![b"b".to_vec()]));
    assert!(!is_free(&cluster, "c", KeyShare).await);
    lock(&mut transaction, "a", Share).await.unwrap();
    set(&mut transaction, "a", "1");
    transaction.commit().await.unwrap();
    assert!(is_free(&cluster, "c", Update).await);
    assert_eq!(cluster.group().notifications, 1);
}

#[tokio::test]
async fn each_commit_wakes_the_next_waiter_without_a_timer() {
    for node in [0, 1] {
        let cluster = TestCluster::new();
        let mut current = holder(&cluster, 2, "a", NoKeyUpdate).await;
        let mut waiters: Vec<_> =
            (0..4).map(|_| Box::pin(holder(&cluster, node, "a", NoKeyUpdate))).collect();
        for turn in 1..=4 {
            assert!(waiters.iter_mut().all(|waiter| poll(waiter.as_mut()).is_pending()));
            set(&mut current, "a", &turn.to_string());
            current.commit().await.unwrap();
            cluster.group().catch_up(node);
            assert!(waiters[1..].iter_mut().all(|waiter| poll(waiter.as_mut()).is_pending()));
            let Poll::Ready(next) = poll(waiters.remove(0).as_mut()) else { panic!("not woken") };
            current = next;
            current.refresh().await.unwrap();
            assert_eq!(contents(&current), format!("a={turn}"));
        }
        assert_eq!(cluster.group().notifications, 1 + node * 8);
    }
}

#[tokio::test]
async fn a_follower_has_the_commits_of_earlier_holders() {
    let cluster = TestCluster::new();
    let mut transaction = cluster.begin(1).await;
    cluster.write(&[("a", "1")]).await;
    lock(&mut transaction, "a", Update).await.unwrap();
    transaction.refresh().await.unwrap();
    assert_eq!(contents(&transaction), "a=1");
}

#[tokio::test]
async fn a_timeout_limits_only_the_wait_for_other_transactions() {
    let cluster = TestCluster::new();
    let first = holder(&cluster, 0, "a", Update).await;
    let (mut waiters, timeout) = (Vec::new(), Some(Duration::ZERO));
    for node in 0..NODES {
        let waiter = cluster.begin(node).await;
        assert_eq!(waiter.lock_within(&[(vec![node as u8], Update)], true, timeout).await, Ok(Vec::new()));
        assert_eq!(
            waiter.lock_within(&[("a".into(), Update)], true, timeout).await,
            Err(KvError::LockTimeout)
        );
        waiters.push(waiter);
    }
    // The waiters have left the queue.
    drop(first);
    holder(&cluster, 0, "a", Update).await;
}

#[tokio::test]
async fn a_cycle_has_one_victim() {
    let cluster = TestCluster::new();
    let mut first = holder(&cluster, 0, "a", Update).await;
    let mut second = holder(&cluster, 1, "b", Update).await;
    let mut third = holder(&cluster, 2, "c", Update).await;
    let mut first_waits = pin!(lock(&mut first, "b", Update));
    let mut second_waits = Box::pin(lock(&mut second, "c", Update));
    assert!(poll(first_waits.as_mut()).is_pending() && poll(second_waits.as_mut()).is_pending());
    assert_eq!(lock(&mut third, "a", Update).await, Err(KvError::Deadlock));
    drop(third);
    second_waits.await.unwrap();
    assert!(poll(first_waits.as_mut()).is_pending());
    drop(second);
    first_waits.await.unwrap();
}

#[tokio::test]
async fn two_holders_that_strengthen_their_locks_deadlock() {
    let cluster = TestCluster::new();
    let (mut first, mut second) =
        (holder(&cluster, 0, "a", Share).await, holder(&cluster, 0, "a", Share).await);
    let mut stranger = pin!(holder(&cluster, 0, "a", Update));
    let mut first_waits = pin!(lock(&mut first, "a", Update));
    assert!(poll(stranger.as_mut()).is_pending() && poll(first_waits.as_mut()).is_pending());
    assert_eq!(lock(&mut second, "a", Update).await, Err(KvError::Deadlock));
    drop(second);
    assert_eq!(poll(first_waits), Poll::Ready(Ok(())));
}

#[tokio::test]
async fn a_cancelled_request_leaves_nothing_behind() {
    for node in [0, 1] {
        let cluster = TestCluster::new();
        let blocker = holder(&cluster, 2, "b", Update).await;
        let transaction = holder(&cluster, node, "kept", Update).await;
        assert!(
            poll(pin!(transaction.lock(&[("a".into(), Update), ("b".into(), Update)], true))).is_pending()
        );
        drop(blocker);
        for (key, expected) in [("a", true), ("b", true), ("kept", false)] {
            assert_eq!(is_free(&cluster, key, Update).await, expected);
        }
    }
}

#[tokio::test]
async fn a_rollback_to_a_savepoint_releases_later_locks_and_keeps_the_checks() {
    for (changed, expected) in
        [("other", Ok(())), ("a", Err(KvError::Conflict)), ("b", Err(KvError::Conflict))]
    {
        let cluster = TestCluster::new();
        let mut transaction = holder(&cluster, 1, "a", Share).await;
        transaction.check_key(b"a");
        let savepoint = transaction.savepoint();
        transaction.lock(&[("a".into(), Update), ("b".into(), Update)], true).await.unwrap();
        transaction.undo(savepoint);
        assert!(!is_free(&cluster, "b", KeyShare).await);
        ["a", "b"].iter().for_each(|key| transaction.check_key(key.as_bytes()));
        transaction.roll_back_to(savepoint);
        assert!(is_free(&cluster, "b", Update).await && is_free(&cluster, "a", Share).await);
        assert!(!is_free(&cluster, "a", Update).await);
        cluster.write(&[(changed, "1")]).await;
        transaction.barrier().await.unwrap();
        assert_eq!(transaction.validate().await, expected);
    }
}

#[tokio::test]
async fn locks_expire_without_renewal_and_the_commit_finds_the_conflict() {
    let cluster = TestCluster::new();
    let _renewed = [holder(&cluster, 0, "a", Update).await, holder(&cluster, 1, "b", Update).await];
    let mut silent = holder(&cluster, 2, "c", Update).await;
    for second in 1..=6 {
        cluster.clock.advance(Duration::from_secs(1));
        [0, 1].into_iter().for_each(|node| cluster.client(node).link.renew_locks());
        assert_eq!(is_free(&cluster, "c", Update).await, second >= 5);
    }
    assert!(!is_free(&cluster, "a", Update).await && !is_free(&cluster, "b", Update).await);
    cluster.write(&[("c", "1")]).await;
    set(&mut silent, "c", "2");
    assert_eq!(silent.commit().await, Err(KvError::Conflict));
}

#[tokio::test]
async fn the_locks_of_a_lost_node_are_free_at_once() {
    let cluster = TestCluster::new();
    let _others = [holder(&cluster, 0, "a", Update).await, holder(&cluster, 1, "b", Update).await];
    let _lost = holder(&cluster, 2, "c", Update).await;
    cluster.group().nodes[0].machine.on_node_lost(core_types::NodeId(2));
    assert!(is_free(&cluster, "c", Update).await);
    assert!(!is_free(&cluster, "a", Update).await && !is_free(&cluster, "b", Update).await);
}

#[tokio::test]
async fn a_transaction_takes_a_lost_lock_again_if_it_doubts_its_locks() {
    let cluster = TestCluster::new();
    let mut transaction = holder(&cluster, 2, "a", Update).await;
    cluster.group().nodes[0].machine.on_node_lost(core_types::NodeId(2));
    lock(&mut transaction, "a", Update).await.unwrap();
    assert!(is_free(&cluster, "a", Update).await);
    transaction.doubt_locks();
    lock(&mut transaction, "a", Update).await.unwrap();
    assert!(!is_free(&cluster, "a", Update).await);
}

#[tokio::test]
async fn a_failed_release_is_repeated() {
    let cluster = TestCluster::new();
    let transaction = holder(&cluster, 1, "a", Update).await;
    cluster.group().refusals = 1;
    drop(transaction);
    assert!(!is_free(&cluster, "a", Update).await);
    holder(&cluster, 1, "a", Update).await;
}

#[tokio::test]
async fn a_new_leader_starts_without_locks() {
    let cluster = TestCluster::new();
    let _holder = holder(&cluster, 0, "a", Update).await;
    let mut waiter = pin!(holder(&cluster, 0, "a", Update));
    assert!(poll(waiter.as_mut()).is_pending());
    cluster.group().elect(1);
    waiter.await;
    assert_eq!(table_bytes(&cluster), 0);
}

#[tokio::test]
async fn a_transaction_cannot_commit_after_it_has_lost_a_lock_on_which_it_relies() {
    let losses: [fn(&TestCluster); 3] = [
        |cluster| cluster.group().elect(1),
        |cluster| cluster.group().nodes[0].machine.on_node_lost(core_types::NodeId(2)),
        |cluster| {
            cluster.clock.advance(Duration::from_secs(6));
            cluster.client(0).link.renew_locks();
        },
    ];
    for (lose, refreshes) in losses.into_iter().flat_map(|lose| [(lose, false), (lose, true)]) {
        let cluster = cluster_with_fence();
        let relying = async |node, locked, written| {
            let mut transaction = holder(&cluster, node, locked, Update).await;
            transaction.rely_on_locks();
            set(&mut transaction, written, "1");
            transaction
        };
        let commit = async |mut transaction: KvTransaction| {
            if refreshes {
                transaction.barrier().await?;
                transaction.refresh().await?;
            }
            transaction.commit().await
        };
        let locker = relying(2, "a", "entry of a").await;
        let writer = relying(2, "b", "b").await;
        let worker = relying(2, "job", "job").await;
        lose(&cluster);
        let next_writer = relying(1, "a", "a").await;
        let next_locker = relying(0, "b", "entry of b").await;
        // A writer of all its locked rows may commit until a later holder has only locked a row.
        assert_eq!(commit(worker).await, Ok(()));
        assert_eq!(commit(locker).await, Err(KvError::Conflict));
        assert_eq!(commit(next_locker).await, Ok(()));
        assert_eq!(commit(writer).await, Err(KvError::Conflict));
        assert_eq!(commit(next_writer).await, Ok(()));
    }
}

/// Returns a transaction that relies on the lock of `a`, and has written `key`.
async fn relying_on_a(cluster: &TestCluster, node: usize, mode: LockMode, key: &str) -> KvTransaction {
    let mut transaction = cluster.begin(node).await;
    transaction.rely_on_locks();
    lock(&mut transaction, "a", mode).await.unwrap();
    set(&mut transaction, key, "1");
    transaction
}

#[tokio::test]
async fn a_lost_lock_stays_lost_when_the_group_shrinks_to_one_member() {
    for node in [0, 1] {
        let cluster = cluster_with_fence();
        let first = relying_on_a(&cluster, node, Update, "first").await;
        cluster.group().elect(1);
        for role in [RaftRole::Follower, RaftRole::Standalone] {
            cluster.group().nodes[1].machine.on_role_change(role);
        }
        assert_eq!(relying_on_a(&cluster, 1, Update, "second").await.commit().await, Ok(()));
        assert_eq!(first.commit().await, Err(KvError::Conflict));
    }
}

#[tokio::test]
async fn a_grant_of_a_replaced_leader_is_lost_although_it_has_heard_of_later_timestamps() {
    let cluster = cluster_with_fence();
    holder(&cluster, 0, "a", Update).await;
    let mut late = cluster.begin(0).await;
    // Node 0 does not notice this election.
    cluster.group().leader = 1;
    cluster.group().elect(1);
    relying_on_a(&cluster, 1, Update, "first").await.commit().await.unwrap();
    cluster.client(0).link.node.hear_of(cluster.client(1).latest());
    late.rely_on_locks();
    lock(&mut late, "a", Update).await.unwrap();
    set(&mut late, "second", "1");
    cluster.group().catch_up(0);
    assert_eq!(late.commit().await, Err(KvError::Conflict));
}

#[tokio::test]
async fn a_writer_with_a_lost_lock_cannot_commit_while_another_relies_on_key_share() {
    let cluster = cluster_with_fence();
    let writer = relying_on_a(&cluster, 2, Update, "a").await;
    cluster.group().elect(1);
    // The check of a foreign key has taken the lock before.
    let mut locker = holder(&cluster, 0, "a", KeyShare).await;
    locker.rely_on_locks();
    lock(&mut locker, "a", KeyShare).await.unwrap();
    set(&mut locker, "entry of a", "1");
    assert_eq!(writer.commit().await, Err(KvError::Conflict));
    assert_eq!(locker.commit().await, Ok(()));
}

#[tokio::test]
async fn the_locks_of_a_dump_need_no_entry() {
    let cluster = cluster_with_fence();
    let mut transaction = holder(&cluster, 0, "table", LockMode::AccessShare).await;
    assert!(cluster.group().log.is_empty());
    transaction.rely_on_locks();
    lock(&mut transaction, "a", Update).await.unwrap();
    set(&mut transaction, "entry of a", "1");
    assert_eq!(transaction.commit().await, Ok(()));
}

#[tokio::test]
async fn the_fence_needs_no_history_before_the_last_validation() {
    let cluster = cluster_with_fence();
    let mut transaction = relying_on_a(&cluster, 0, Update, "a").await;
    cluster.write(&[("b", "1")]).await;
    cluster.collect_after(540).await;
    cluster.write(&[("b", "2")]).await;
    transaction.validate().await.unwrap();
    cluster.collect_after(180).await;
    assert_eq!(transaction.get(b"b", ReadTier::Disk), Err(KvError::SnapshotTooOld));
    assert_eq!(transaction.commit().await, Ok(()));
}

#[tokio::test]
async fn a_late_release_leaves_the_locks_of_later_requests() {
    let cluster = TestCluster::new();
    let mut transaction = cluster.begin(1).await;
    let savepoint = transaction.savepoint();
    lock(&mut transaction, "a", Update).await.unwrap();
    transaction.release_locks(savepoint);
    let release = cluster.group().last_notification.clone();
    lock(&mut transaction, "b", Update).await.unwrap();
    cluster.group().notify(1, &release);
    assert!(is_free(&cluster, "a", Update).await && !is_free(&cluster, "b", Update).await);
}

#[tokio::test]
async fn a_commit_with_an_unknown_outcome_cannot_arrive_after_the_next_holder_has_read() {
    let cluster = cluster_with_fence();
    let mut first = holder(&cluster, 1, "a", Update).await;
    first.rely_on_locks();
    set(&mut first, "entry of a", "1");
    // The first proposal raises the fence of writers.
    cluster.group().faults = [Fault::None, Fault::Late, Fault::Refused, Fault::Refused].into();
    let mut commit = first.commit();
    assert!(poll(commit.as_mut()).is_pending());
    cluster.clock.advance(Duration::from_secs(10));
    assert!(matches!(commit.await, Err(KvError::OutcomeUnknown(_))));
    cluster.client(0).link.renew_locks();
    let mut next = holder(&cluster, 2, "a", Update).await;
    next.refresh().await.unwrap();
    // The late entry follows the next one.
    cluster.write(&[("b", "1")]).await;
    let entry = |transaction: KvTransaction| transaction.get(b"entry of a", ReadTier::Disk);
    assert_eq!(entry(next), entry(cluster.begin(0).await));
}

#[tokio::test]
async fn a_full_disk_refuses_no_entry_of_a_deletion_that_raises_both_fences() {
    let cluster = cluster_with_fence();
    let mut transaction = holder(&cluster, 1, "a", Update).await;
    transaction.rely_on_locks();
    transaction.delete(b"entry of a".to_vec()).unwrap();
    transaction.commit().await.unwrap();
    assert_eq!(Vec::from_iter(cluster.group().log.iter().map(|proposal| proposal.frees_memory)), [true; 3]);
}

#[tokio::test]
async fn a_lock_beyond_the_limits_is_refused() {
    let cluster = TestCluster::new();
    let mut holders = Vec::new();
    for (node, count) in [(0, MAX_OWNER_LOCKS), (1, MAX_TABLE_LOCKS - MAX_OWNER_LOCKS)] {
        let locks = Vec::from_iter((1..=count).map(|number| (format!("{node}/{number}").into(), Update)));
        let mut transaction = cluster.begin(node).await;
        transaction.lock(&locks, true).await.unwrap();
        assert!(matches!(lock(&mut transaction, "a", Update).await, Err(KvError::TooLarge(_))));
        assert!(!is_free(&cluster, &format!("{node}/{count}"), Update).await);
        holders.push(transaction);
    }
    // A small transaction still gets its locks.
    holders.push(holder(&cluster, 1, "a", Update).await);
    assert!(!is_free(&cluster, "a", Update).await);
    holders.clear();
    assert_eq!(table_bytes(&cluster), 0);
}

/// Adds one to two random counters, as READ COMMITTED does.
async fn increment(mut transaction: KvTransaction, entropy: &Entropy) -> Result<(), KvError> {
    for key in [entropy.below(4), entropy.below(4)].map(|key| key.to_string()) {
        lock(&mut transaction, &key, LockMode::ALL[entropy.below(4) as usize]).await?;
        lock(&mut transaction, &key, NoKeyUpdate).await?;
        transaction.refresh().await?;
        let count = transaction.get(key.as_bytes(), ReadTier::Disk)?.map_or(0, |value| value.len());
        set(&mut transaction, &key, &"|".repeat(count + 1));
        runtime::task::yield_now().await;
    }
    transaction.commit().await
}

#[tokio::test]
async fn clients_that_lock_their_rows_never_conflict() {
    let cluster = TestCluster::new();
    let tasks = (0..8).map(|number| {
        let (client, entropy) = (cluster.client(number % NODES), Entropy::seeded(number as u64));
        runtime::task::spawn(async move {
            for _ in 0..8 {
                while let Err(error) = increment(client.begin().await.unwrap(), &entropy).await {
                    assert_eq!(error, KvError::Deadlock);
                }
            }
        })
    });
    let tasks: Vec<_> = tasks.collect();
    while !tasks.iter().all(|task| task.is_finished()) {
        (0..NODES).for_each(|node| cluster.group().catch_up(node));
        runtime::time::sleep(Duration::from_millis(1)).await;
    }
    for task in tasks {
        task.await.unwrap();
    }
    assert_eq!((cluster.contents().await.matches('|').count(), table_bytes(&cluster)), (8 * 8 * 2, 0));
}
