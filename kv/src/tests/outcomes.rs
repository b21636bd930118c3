//! Tests that a commit has one effect and a known outcome, whatever happens to its entry.

use std::{pin::pin, time::Duration};

use super::cluster::{Fault, TestCluster, contents, poll, set};
use crate::{KvError, LockMode, formats::records::AttemptEvent};

#[tokio::test]
async fn a_commit_survives_every_pair_of_faults() {
    let faults =
        [Fault::None, Fault::Refused, Fault::EntryLost, Fault::AnswerLost, Fault::Late, Fault::Twice];
    for (first, second) in faults.into_iter().flat_map(|first| faults.map(|second| (first, second))) {
        let cluster = TestCluster::new();
        let mut transaction = cluster.begin(1).await;
        set(&mut transaction, "a", "1");
        cluster.group().faults.extend([first, second]);
        assert_eq!(transaction.commit().await, Ok(()), "{first:?}, {second:?}");
        let window = cluster.group().nodes[1].kv.node.replica.window();
        assert_eq!(
            window.after(0).filter(|record| record.event == AttemptEvent::Committed).count(),
            1,
            "{first:?}, {second:?}"
        );
    }
}

#[tokio::test]
async fn a_conflict_stays_a_conflict_if_its_answer_is_lost() {
    let cluster = TestCluster::new();
    let mut transaction = cluster.begin(1).await;
    set(&mut transaction, "a", "late");
    cluster.write(&[("a", "first")]).await;
    cluster.group().faults.push_back(Fault::AnswerLost);
    assert_eq!(transaction.commit().await, Err(KvError::Conflict));
    assert_eq!(cluster.contents().await, "a=first");
}

#[tokio::test]
async fn repeated_entries_change_nothing_after_a_restart_or_a_collection() {
    let cluster = TestCluster::new();
    let mut transaction = cluster.begin(0).await;
    transaction.create_prefix("t".into());
    (0..20).for_each(|number| set(&mut transaction, &format!("t{number}"), &"v".repeat(100)));
    set(&mut transaction, "a", "1");
    cluster.group().max_entry_bytes = 1_000;
    cluster.group().faults.extend([Fault::Twice, Fault::AnswerLost, Fault::Late]);
    transaction.commit().await.unwrap();
    let entries = cluster.group().log.clone();
    let mut transaction = cluster.begin(0).await;
    (0..20).for_each(|number| set(&mut transaction, &format!("t{number}"), ""));
    set(&mut transaction, "a", "2");
    transaction.commit().await.unwrap();
    for seconds in [0, 601] {
        cluster.collect_after(seconds).await;
        let records = cluster.records();
        cluster.group().restart(0);
        entries.iter().for_each(|entry| drop(cluster.group().append(entry.clone())));
        assert_eq!((cluster.contents().await.as_str(), cluster.records()), ("a=2", records));
    }
}

#[tokio::test]
async fn a_lost_commit_does_not_age_the_snapshots_of_an_idle_group() {
    let cluster = TestCluster::new();
    cluster.write(&[("a", "1")]).await;
    cluster.collect_after(3_600).await;
    let reader = cluster.begin(0).await;
    cluster.group().faults.push_back(Fault::EntryLost);
    cluster.write(&[("a", "2")]).await;
    cluster.collect_after(1).await;
    assert_eq!(contents(&reader), "a=1");
}

#[tokio::test]
async fn requests_wait_for_an_election() {
    let cluster = TestCluster::new();
    cluster.group().refusals = 3;
    let mut transaction = cluster.begin(1).await;
    cluster.group().refusals = 3;
    transaction.lock(&[(b"a".to_vec(), LockMode::Update)], true).await.unwrap();
    cluster.group().refusals = 3;
    transaction.barrier().await.unwrap();
}

#[tokio::test]
async fn without_a_leader_requests_fail_after_ten_seconds() {
    let cluster = TestCluster::new();
    for (first, is_unknown) in [(Fault::Refused, false), (Fault::EntryLost, true)] {
        let mut transaction = cluster.begin(1).await;
        set(&mut transaction, "a", "1");
        cluster.group().faults = [first, Fault::Refused, Fault::Refused].into();
        let mut commit = pin!(transaction.commit());
        assert!(poll(commit.as_mut()).is_pending());
        cluster.clock.advance(Duration::from_secs(10));
        match commit.await {
            Err(KvError::OutcomeUnknown(_)) => assert!(is_unknown),
            Err(KvError::Unavailable(_)) => assert!(!is_unknown),
            other => panic!("{other:?}"),
        }
    }
    cluster.group().refusals = usize::MAX;
    let client = cluster.client(1);
    let mut begin = pin!(client.begin());
    assert!(poll(begin.as_mut()).is_pending());
    cluster.clock.advance(Duration::from_secs(10));
    assert!(matches!(begin.await, Err(KvError::Unavailable(_))));
}

#[tokio::test]
async fn any_node_learns_the_timestamp_of_a_commit_or_makes_the_commit_impossible() {
    for fault in [Fault::None, Fault::EntryLost, Fault::AnswerLost, Fault::Late, Fault::Twice] {
        let cluster = TestCluster::new();
        let [mut first, mut second] = [cluster.begin(1).await, cluster.begin(1).await];
        let (ids, began_at) = ([first.id(), second.id()], first.snapshot_timestamp());
        first.delete(b"first".to_vec()).unwrap();
        second.delete(b"second".to_vec()).unwrap();
        set(&mut first, "a", "1");
        set(&mut second, "b", "2");
        cluster.group().faults.push_back(fault);
        let timestamp = first.commit_timed(Vec::new()).await.unwrap();
        assert_eq!(
            cluster.client(2).decide(ids[0], b"first", began_at).await,
            Ok(Some(timestamp)),
            "{fault:?}"
        );
        assert_eq!(cluster.client(2).decide(ids[1], b"second", began_at).await, Ok(None), "{fault:?}");
        assert_eq!(second.commit_timed(Vec::new()).await, Err(KvError::Conflict), "{fault:?}");
        for (time, expected) in [(timestamp - 1, ""), (timestamp, "a=1")] {
            assert_eq!(
                contents(&cluster.client(0).begin_at_time(time).await.unwrap()),
                expected,
                "{fault:?}"
            );
        }
    }
}
