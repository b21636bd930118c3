//! Tests timestamps and garbage collection while the clock is wrong.

use api::ReadTier;
use runtime::TimeSource;

use super::cluster::{TestCluster, contents};
use crate::KvError;

const YEAR_US: u64 = 365 * 86_400_000_000;

#[tokio::test]
async fn an_unconfirmed_clock_does_not_move_the_timestamps() {
    let cluster = TestCluster::new();
    cluster.write(&[("a", "1")]).await;
    let before = cluster.client(0).latest();
    cluster.clock.set_source(TimeSource::Unconfirmed);
    cluster.clock.set_wall_time(before + YEAR_US);
    cluster.write(&[("a", "2")]).await;
    assert_eq!(cluster.client(0).latest(), before + 1);
}

#[tokio::test]
async fn the_history_keeps_its_length_while_the_clock_jumps_ahead_and_back() {
    let cluster = TestCluster::new();
    cluster.collect_after(0).await;
    let right_us = cluster.clock.wall_micros();
    for (wall_us, value) in [(right_us + YEAR_US, "2"), (right_us, "3")] {
        cluster.write(&[("a", "1")]).await;
        let reader = cluster.begin(0).await;
        cluster.write(&[("a", value)]).await;
        cluster.clock.set_wall_time(wall_us);
        cluster.write(&[("b", value)]).await;
        for seconds in [0, 60, 530] {
            cluster.collect_after(seconds).await;
        }
        assert!(contents(&reader).starts_with("a=1"));
        cluster.collect_after(100).await;
        assert_eq!(reader.get(b"a", ReadTier::Disk), Err(KvError::SnapshotTooOld));
    }
    let client = cluster.client(0);
    assert!(client.is_ahead_of_clock());
    assert!(matches!(client.advance_to(client.latest() + 1).await, Err(KvError::Unavailable(_))));
}

#[tokio::test]
async fn the_history_is_collected_although_the_clock_was_never_confirmed() {
    let cluster = TestCluster::new();
    cluster.clock.set_source(TimeSource::Unconfirmed);
    cluster.write(&[("a", "1")]).await;
    let reader = cluster.begin(0).await;
    cluster.write(&[("a", "2")]).await;
    for seconds in [0, 590] {
        cluster.collect_after(seconds).await;
    }
    assert_eq!(contents(&reader), "a=1");
    cluster.collect_after(100).await;
    assert_eq!(reader.get(b"a", ReadTier::Disk), Err(KvError::SnapshotTooOld));
}
