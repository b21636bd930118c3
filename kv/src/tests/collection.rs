//! Tests garbage collection, and prefixes that are created and dropped.

use std::{pin::pin, time::Duration};

use api::ReadTier;

use super::cluster::{Fault, TestCluster, contents, poll, set};
use crate::{KvError, KvTransaction};

fn fill(transaction: &mut KvTransaction, prefix: &[u8], keys: u32, value_bytes: usize) {
    transaction.create_prefix(prefix.to_vec());
    for number in 0..keys {
        transaction.put([prefix, &number.to_be_bytes()].concat(), vec![7; value_bytes]).unwrap();
    }
}

fn count(transaction: &KvTransaction) -> usize {
    transaction.scan(b"", &[0xff; 9], ReadTier::Disk).unwrap().map(Result::unwrap).count()
}

#[tokio::test]
async fn an_idle_group_gets_no_entries() {
    let cluster = TestCluster::new();
    cluster.collect_after(3_600).await;
    cluster.write(&[("a", "1")]).await;
    for (seconds, entries) in [(599, 1), (1, 2), (1, 2), (3_600, 2)] {
        cluster.collect_after(seconds).await;
        assert_eq!(cluster.group().log.len(), entries);
    }
    cluster.client(1).link.renew_locks();
    assert_eq!(cluster.group().notifications, 0);
}

#[tokio::test]
async fn the_background_task_of_the_leader_collects() {
    let cluster = TestCluster::new();
    cluster.write(&[("a", "1")]).await;
    cluster.clock.advance(Duration::from_secs(600));
    let (leader, follower) = (cluster.client(0), cluster.client(1));
    let is_stopped = || cluster.group().log.len() > 1;
    tokio::join!(follower.run_background(is_stopped), leader.run_background(is_stopped));
    assert_eq!((cluster.records(), cluster.group().log.len()), (2, 2));
}

#[tokio::test]
async fn a_snapshot_lasts_as_long_as_the_history_after_it() {
    let cluster = TestCluster::new();
    cluster.write(&[("a", "1"), ("b", "1")]).await;
    let (mut reader, mut writer) = (cluster.begin(0).await, cluster.begin(0).await);
    set(&mut writer, "w", "1");
    cluster.collect_after(3_600).await;
    cluster.write(&[("a", "2"), ("b", ""), ("c", "1")]).await;
    cluster.collect_after(599).await;
    assert_eq!(contents(&reader), "a=1 b=1");
    cluster.collect_after(1).await;
    assert_eq!(reader.get(b"b", ReadTier::Disk), Err(KvError::SnapshotTooOld));
    assert_eq!(writer.commit().await, Err(KvError::SnapshotTooOld));
    reader.refresh().await.unwrap();
    assert_eq!((contents(&reader).as_str(), cluster.records()), ("a=2 c=1", 3));
}

#[tokio::test]
async fn a_pin_on_any_node_delays_the_collection_up_to_a_limit() {
    for (node, is_dropped) in [(0, false), (0, true), (1, false), (1, true)] {
        let cluster = TestCluster::new();
        cluster.write(&[("a", "1")]).await;
        let reader = cluster.begin(node).await;
        let pin = reader.pin_snapshot();
        cluster.write(&[("a", "2")]).await;
        cluster.clock.advance(Duration::from_secs(3_000));
        cluster.client(node).link.report_pins();
        cluster.collect_after(1).await;
        cluster.group().settle();
        assert_eq!(contents(&reader), "a=1");
        let _pin = (!is_dropped).then_some(pin);
        cluster.clock.advance(Duration::from_secs(if is_dropped { 10 } else { 600 }));
        cluster.client(node).link.report_pins();
        cluster.collect_after(1).await;
        cluster.group().settle();
        assert_eq!(reader.get(b"a", ReadTier::Disk), Err(KvError::SnapshotTooOld));
    }
}

#[tokio::test]
async fn a_large_commit_is_collected_in_steps() {
    let cluster = TestCluster::new();
    for value in ["1", "2", ""] {
        let mut transaction = cluster.begin(0).await;
        (0..1_500).for_each(|number| set(&mut transaction, &format!("k{number}"), value));
        transaction.commit().await.unwrap();
    }
    cluster.collect_after(601).await;
    assert_eq!((cluster.records(), cluster.group().log.len()), (1, 3 + 4));
}

#[tokio::test]
async fn a_new_prefix_may_exceed_an_entry_and_is_removed_after_its_drop() {
    let cluster = TestCluster::new();
    let (before, mut loader) = (cluster.begin(1).await, cluster.begin(0).await);
    fill(&mut loader, &[1, 0xff], 1_800, 10_000);
    fill(&mut loader, &[2], 3, 1);
    loader.delete(vec![2, 0, 0, 0, 1]).unwrap();
    loader.commit().await.unwrap();
    assert!(cluster.group().log.iter().all(|proposal| proposal.entry.len() < (1 << 20) + 100));
    let after = cluster.begin(1).await;
    assert_eq!((count(&before), count(&after)), (0, 1_802));

    let mut dropping = cluster.begin(0).await;
    dropping.drop_prefix(vec![1, 0xff]);
    cluster.collect_after(601).await;
    dropping.commit().await.unwrap();
    cluster.collect_after(599).await;
    cluster.group().settle();
    assert_eq!(count(&after), 1_802);
    let entries = cluster.group().log.len();
    cluster.collect_after(1).await;
    assert_eq!(cluster.records(), 1 + 2);
    assert!(cluster.group().log.len() > entries + 10);
}

#[tokio::test]
async fn few_new_keys_are_part_of_the_commit() {
    let cluster = TestCluster::new();
    let mut transaction = cluster.begin(0).await;
    fill(&mut transaction, b"kept", 2, 1);
    fill(&mut transaction, b"dropped", 2, 1);
    transaction.drop_prefix("dropped".into());
    let (savepoint, bytes) = (transaction.savepoint(), transaction.memory_bytes());
    fill(&mut transaction, b"undone", 2, 1);
    transaction.drop_prefix("kept".into());
    transaction.roll_back_to(savepoint);
    assert_eq!(transaction.memory_bytes(), bytes);
    transaction.commit().await.unwrap();
    cluster.collect_after(601).await;
    assert_eq!((cluster.records(), cluster.group().log.len()), (1 + 2, 2));
}

#[tokio::test]
async fn the_keys_of_a_failed_load_are_collected() {
    let cluster = TestCluster::new();
    cluster.group().max_entry_bytes = 2_000;
    let mut loader = cluster.begin(1).await;
    fill(&mut loader, b"t", 100, 100);
    set(&mut loader, "schema", "loser");
    cluster.write(&[("schema", "winner")]).await;
    assert_eq!(loader.commit().await, Err(KvError::Conflict));
    assert!(cluster.records() > 100);

    // The collection would remove the keys of a transaction that used the prefix again.
    let mut again = cluster.begin(1).await;
    fill(&mut again, b"t", 1, 1);
    assert_eq!(again.commit().await, Err(KvError::Conflict));
    cluster.collect_after(601).await;
    assert_eq!((cluster.contents().await.as_str(), cluster.records()), ("schema=winner", 2));
}

#[tokio::test]
async fn a_load_that_was_collected_cannot_commit() {
    let cluster = TestCluster::new();
    cluster.group().max_entry_bytes = 2_000;
    let mut loader = cluster.begin(0).await;
    fill(&mut loader, b"t", 100, 100);
    cluster.group().faults.extend([Fault::None, Fault::Refused]);
    let mut commit = pin!(loader.commit());
    assert!(poll(commit.as_mut()).is_pending());
    cluster.collect_after(601).await;
    assert!(cluster.records() > 10, "a running commit keeps its load for six times the history");
    cluster.collect_after(3_000).await;
    assert_eq!(commit.await, Err(KvError::Conflict));
    assert_eq!(cluster.records(), 1, "only the progress is left");
}
