//! Tests that queues get exactly the values of committed transactions, in order, and lose only those that are removed.

use std::{collections::BTreeMap, pin::pin, time::Duration};

use api::ReadTier;
use bytes::Bytes;

use super::cluster::{Fault, TestCluster, poll, set};
use crate::{KvError, KvTransaction, QueueBounds, QueuePosition, Queues};

fn add(transaction: &mut KvTransaction, queue: &str, value: &str) {
    transaction.enqueue(queue.as_bytes(), value.into()).unwrap();
}

fn read(queues: &Queues, queue: &str, max_bytes: usize) -> Vec<(QueuePosition, Bytes)> {
    let all = QueuePosition(0)..=QueuePosition(u128::MAX);
    queues.read(queue.as_bytes(), all, max_bytes, ReadTier::Disk).unwrap()
}

fn values(queues: &Queues, queue: &str) -> String {
    read(queues, queue, usize::MAX).iter().map(|(_, value)| value.escape_ascii().to_string()).collect()
}

#[tokio::test]
async fn a_queue_has_the_values_of_commits_in_their_order() {
    let cluster = TestCluster::new();
    let (mut first, mut second, mut third) =
        (cluster.begin(0).await, cluster.begin(1).await, cluster.begin(2).await);
    add(&mut first, "q", "a");
    let savepoint = first.savepoint();
    add(&mut first, "q", "x");
    first.roll_back_to(savepoint);
    add(&mut first, "q\0", "b");
    add(&mut first, "q", "c");
    for (transaction, value) in [(&mut second, "d"), (&mut third, "y")] {
        add(transaction, "q", value);
        set(transaction, "key", value);
    }
    second.commit().await.unwrap();
    assert_eq!(third.commit().await, Err(KvError::Conflict));
    first.commit().await.unwrap();

    let queues = cluster.client(0).queues();
    assert_eq!([values(&queues, "q"), values(&queues, "q\0")], ["dac", "b"]);
    assert_eq!(cluster.begin(2).await.queue_bytes(b"q"), 3 * (QueueBounds::VALUE_BYTES + 1));
    assert_eq!(read(&queues, "q", 0).len(), 1);
    assert_eq!(read(&queues, "q", 2 * (QueueBounds::VALUE_BYTES + 1)).len(), 2);
    assert_eq!(cluster.contents().await, "key=d");
}

#[tokio::test]
async fn a_commit_that_is_lost_or_repeated_adds_its_values_once() {
    let cluster = TestCluster::new();
    for (fault, value) in
        [(Fault::EntryLost, "a"), (Fault::AnswerLost, "b"), (Fault::Late, "c"), (Fault::Twice, "d")]
    {
        let mut transaction = cluster.begin(1).await;
        add(&mut transaction, "q", value);
        cluster.group().faults.push_back(fault);
        transaction.commit().await.unwrap();
    }
    assert_eq!(values(&cluster.client(0).queues(), "q"), "abcd");
}

#[tokio::test]
async fn a_new_leader_finds_the_values_that_were_not_removed() {
    let cluster = TestCluster::new();
    let mut transaction = cluster.begin(0).await;
    (0..20_000).for_each(|number| add(&mut transaction, "q", &number.to_string()));
    add(&mut transaction, "r", "r");
    transaction.commit().await.unwrap();
    let queues = cluster.client(0).queues();
    let (all, entries) = (read(&queues, "q", usize::MAX), cluster.group().log.len());
    queues.remove(&BTreeMap::from([(Bytes::from("q"), all[19_998].0)])).await.unwrap();
    assert_eq!(cluster.group().log.len() - entries, 3, "each entry removes a limited part");

    cluster.group().settle();
    cluster.group().restart(1);
    let queues = cluster.client(1).queues();
    assert!(queues.list().is_empty(), "only the leader reads queues");
    cluster.group().elect(1);
    assert!(poll(pin!(queues.changed())).is_ready());
    assert_eq!([values(&queues, "q"), values(&queues, "r")], ["19999", "r"]);
    assert_eq!(queues.list()[&b"q"[..]].bytes, QueueBounds::VALUE_BYTES + 5);

    queues
        .remove(&queues.list().into_iter().map(|(queue, bounds)| (queue, bounds.last)).collect())
        .await
        .unwrap();
    cluster.collect_after(3_600).await;
    assert_eq!((queues.list().len(), cluster.records()), (0, 1));
}

#[tokio::test]
async fn the_values_of_a_transaction_have_a_limit() {
    let mut transaction = TestCluster::new().begin(0).await;
    let start = transaction.savepoint();
    transaction.enqueue(b"other", vec![0; 6 << 20]).unwrap();
    transaction.enqueue(b"q", vec![0; 6 << 20]).unwrap();
    assert!(matches!(transaction.enqueue(b"q", vec![0; 6 << 20]), Err(KvError::TooLarge(_))));
    transaction.put(b"key".into(), vec![0; 6 << 20]).unwrap();
    transaction.undo(start);
    assert_eq!((transaction.has_changes(), transaction.memory_bytes()), (false, 0));
}

#[tokio::test]
async fn the_leader_reports_values_that_stay_too_long() {
    let cluster = TestCluster::new();
    let mut transaction = cluster.begin(0).await;
    add(&mut transaction, "q", "1");
    transaction.commit().await.unwrap();
    cluster.group().settle();
    let problem = |node: usize| cluster.group().nodes[node].machine.problem();
    assert_eq!(problem(0), None);
    cluster.clock.advance(Duration::from_secs(45));
    assert!(problem(0).unwrap().contains("committed 45 s ago"));
    assert_eq!(problem(1), None);
}
