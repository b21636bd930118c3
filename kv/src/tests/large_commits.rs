//! Tests of the time between the decision of a large commit and the end of its finish.

use std::time::Duration;

use runtime::time::timeout;

use super::cluster::{TestCluster, set};
use crate::{KvError, Settings, SplitSettings};

#[tokio::test]
async fn a_late_cancel_lets_the_commit_succeed_and_other_writers_wait_for_its_finish() {
    let splits = Some(SplitSettings {
        range_bytes: u64::MAX,
        min_range_bytes: u64::MAX,
        lowest_split: Vec::new(),
        metadata_end: Vec::new(),
    });
    let cluster = TestCluster::with(Settings { splits, part_keys: 1, ..Settings::default() }, 1);
    let writing = async |keys: &[&str], value| {
        let mut transaction = cluster.begin(0).await;
        keys.iter().for_each(|key| set(&mut transaction, key, value));
        transaction
    };
    let link = cluster.client(0).link;
    let replica = link.node.replica.clone();
    let mut large = writing(&["a", "b"], "1").await;
    large.cancel_when(move |_| !replica.decisions(|_, _| true).is_empty());
    large.commit().await.unwrap();
    assert_eq!(cluster.contents().await, "a=1 b=1");

    let mut impatient = writing(&["a"], "2").await;
    impatient.cancel_when(|waited| waited.is_some());
    assert!(matches!(impatient.commit().await, Err(KvError::Cancelled)));

    let mut patient = writing(&["b"], "3").await;
    patient.cancel_when(|_| false);
    let mut commit = patient.commit();
    for _ in 0..4 {
        let entries = cluster.group().log.len();
        while cluster.group().log.len() == entries {
            let outcome = timeout(Duration::from_millis(5), &mut commit).await;
            assert!(outcome.is_none(), "{outcome:?}");
        }
        cluster.clock.advance(Duration::from_secs(30));
    }
    let (attempt, decision) = link.node.replica.decisions(|_, _| true).remove(0);
    assert!(link.finish(attempt, &decision).await);
    commit.await.unwrap();
    assert_eq!(cluster.contents().await, "a=1 b=3");
}
