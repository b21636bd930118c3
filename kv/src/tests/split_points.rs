//! Tests of the choice whether and where a range is split.

use super::cluster::{TestCluster, set};
use crate::{
    SplitSettings,
    formats::{
        entry::{Commit, Entry, Load},
        records::AttemptId,
    },
    split::split_point::SplitPoints,
};

/// With a key of four bytes, a row has 100 bytes, and a range has room for 160 rows.
fn value() -> String {
    "v".repeat(96)
}

/// Returns the key of a split, and the number of scans that its search has taken.
async fn find(cluster: &TestCluster, points: &mut SplitPoints) -> (Option<String>, u64) {
    let settings = SplitSettings {
        range_bytes: 16_000,
        min_range_bytes: 16_000,
        lowest_split: Vec::new(),
        metadata_end: Vec::new(),
    };
    let scans = || cluster.group().nodes[0].disk.reads().1;
    let before = scans();
    let key = points.find(&cluster.client(0).link.node.replica, &settings).await.unwrap();
    (key.map(|key| key.escape_ascii().to_string()), scans() - before)
}

#[tokio::test]
async fn a_split_moves_half_of_random_keys_and_few_ascending_ones() {
    // In the last case, the range grows below its ascending keys.
    for (first, stride, expected) in [(0, 1, "k152"), (0, 71, "k075"), (40, 1, "k075")] {
        let cluster = TestCluster::new();
        for row in 0..163 {
            cluster.write(&[(&format!("k{:03}", (first + row * stride) % 163), &value())]).await;
        }
        assert_eq!(find(&cluster, &mut SplitPoints::default()).await.0.unwrap(), expected);
    }
}

#[tokio::test]
async fn a_range_with_unused_keys_is_measured_again_only_after_growth_or_a_load() {
    for (commits_load, has_bug) in [(true, false), (false, false), (true, true)] {
        let (cluster, points, value) = (TestCluster::new(), &mut SplitPoints::default(), value());
        points.ignores_loads = has_bug;
        let keys = Vec::from_iter((0..200).map(|row| format!("l{row:03}")));
        let new_keys = keys.iter().map(|key| (key.as_bytes(), value.as_bytes())).collect();
        let load = Load { transaction: 1, time_us: 1, checked_at: 0, prefix: b"l", part: 0, new_keys };
        cluster.group().append(Entry::Load(load).encode().into());
        let grow = async |letter: &str, rows: u32| {
            let mut transaction = cluster.begin(0).await;
            (0..rows).for_each(|row| set(&mut transaction, &format!("{letter}{row:03}"), &value));
            transaction.commit().await.unwrap();
        };
        grow("a", 20).await;
        assert!(matches!(find(&cluster, points).await, (None, 2..)));
        grow("y", 100).await;
        assert_eq!(find(&cluster, points).await, (None, 1), "only the prefixes are read");
        let commit = Commit {
            attempt: AttemptId { transaction: 1, number: 1 },
            created: vec![(b"l", 1)],
            ..Commit::default()
        };
        if commits_load {
            cluster.group().append(Entry::Commit(commit).encode().into());
        } else {
            grow("z", 45).await;
        }
        assert_eq!(find(&cluster, points).await.0.is_none(), has_bug);
    }
}
