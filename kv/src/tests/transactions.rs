//! Tests snapshots, checks and limits.

use api::{ReadTier, ResourceName};
use core_types::GroupId;
use replicated_state::GroupClient;
use runtime::{Clock, Entropy};

use super::cluster::{TestCluster, contents, set};
use crate::{KvError, KvStore, KvTransaction, LockMode, MAX_KEY_BYTES, MAX_VALUE_BYTES, Settings, testing};

#[tokio::test]
async fn the_test_store_runs_transactions_in_tasks() {
    fn shared<T: Send + Sync + 'static>(value: T) -> T {
        value
    }
    let kv = KvStore::new(Clock::simulated(1), Entropy::seeded(1), Settings::default());
    let store = testing::store_of(kv.state_machine());
    let client = kv.client(GroupClient::new(&store, GroupId(9), || ResourceName::Cluster));
    let task = runtime::task::spawn(async move {
        let mut transaction = shared(client.begin().await.unwrap());
        transaction.lock(&[(b"a".to_vec(), LockMode::Update)], true).await.unwrap();
        set(&mut transaction, "a", "1");
        transaction.refresh().await.unwrap();
        transaction.commit().await.unwrap();
        client.run_background(|| true).await;
        contents(&client.begin().await.unwrap())
    });
    assert_eq!(task.await.unwrap(), "a=1");
}

#[tokio::test]
async fn a_point_read_of_a_current_version_reads_one_record() {
    let cluster = TestCluster::new();
    cluster.write(&[("a", "1")]).await;
    cluster.write(&[("a", "2")]).await;
    cluster.group().settle();
    cluster.group().restart(0);
    let transaction = cluster.begin(0).await;
    let (gets, scans) = cluster.group().nodes[0].disk.reads();
    assert_eq!(transaction.get(b"a", ReadTier::Memory), Ok(Some("2".into())));
    assert_eq!(cluster.group().nodes[0].disk.reads(), (gets + 1, scans));
    transaction.commit().await.unwrap();
    assert_eq!(cluster.group().log.len(), 2);
}

#[tokio::test]
async fn transactions_older_than_the_window_are_checked_against_the_history() {
    let cluster = TestCluster::with(Settings { window_changes: 4, ..Settings::default() }, 1);
    let (mut harmless, mut conflicting) = (cluster.begin(0).await, cluster.begin(1).await);
    set(&mut harmless, "h", "1");
    conflicting.check_key(b"k0");
    set(&mut conflicting, "c", "1");
    for number in 0..20 {
        cluster.write(&[(&format!("k{number}"), "1")]).await;
    }
    assert_eq!(cluster.group().nodes[0].kv.node.replica.window().after(0).count(), 4);
    // Node 1 has applied nothing, so only the check of its entry can find the conflict.
    assert_eq!(conflicting.commit().await, Err(KvError::Conflict));
    assert_eq!(harmless.commit().await, Ok(()));
}

#[tokio::test]
async fn a_conflict_is_found_in_every_part_of_a_large_commit() {
    for window_changes in [1_000, 50_000] {
        let cluster = TestCluster::with(Settings { window_changes, ..Settings::default() }, 1);
        let (mut reader, mut large) = (cluster.begin(0).await, cluster.begin(0).await);
        (0..3_000).for_each(|number| set(&mut large, &format!("k{number:04}"), "1"));
        large.commit().await.unwrap();
        cluster.write(&[("z", "1")]).await;
        for (key, expected) in [("k0000", false), ("k2999", false), ("z", false), ("k3000", true)] {
            let start = reader.savepoint();
            reader.check_key(key.as_bytes());
            assert_eq!(reader.validate().await.is_ok(), expected, "{key}");
            reader.undo(start);
        }
        cluster.group().settle();
        cluster.group().restart(1);
        cluster.group().settle();
    }
}

#[tokio::test]
async fn the_window_is_limited_in_bytes() {
    let cluster = TestCluster::new();
    for number in 0..12 {
        let mut transaction = cluster.begin(0).await;
        (0..100).for_each(|nth| transaction.delete([number, nth].repeat(MAX_KEY_BYTES / 2)).unwrap());
        transaction.commit().await.unwrap();
    }
    assert!((14 << 20..=16 << 20).contains(&cluster.group().nodes[0].kv.node.replica.memory_bytes()));
}

#[tokio::test]
async fn many_checks_are_merged_within_their_tables() {
    let check_many = |transaction: &mut KvTransaction, count: u32, padding: usize| {
        for (table, number) in (0..count).flat_map(|number| [(b'a', number), (b'c', number)]) {
            transaction.check_key(&[&[table][..], &number.to_be_bytes(), &vec![0; padding]].concat());
        }
    };
    // First only the entry is too small for the checks, and then the memory too.
    for (count, padding) in [(1_000, 0), (3_000, 8_000)] {
        let cluster = TestCluster::new();
        cluster.group().max_entry_bytes = 2_000 + 4 * padding;
        let (mut first, mut second) = (cluster.begin(1).await, cluster.begin(2).await);
        check_many(&mut first, count, padding);
        check_many(&mut second, count, padding);
        assert!(first.memory_bytes() < 33 << 20);
        cluster.write(&[("b", "1")]).await;
        let mut writer = cluster.begin(0).await;
        set(&mut first, "first", "1");
        set(&mut second, "second", "1");
        first.commit().await.unwrap();
        writer.put([&[b'c', 0, 0, 0, 7][..], &vec![0; padding]].concat(), vec![1]).unwrap();
        writer.commit().await.unwrap();
        assert_eq!(second.commit().await, Err(KvError::Conflict));
    }
}

#[tokio::test]
async fn a_false_conflict_of_merged_checks_is_tried_again() {
    let cluster = TestCluster::new();
    cluster.group().max_entry_bytes = 2_000;
    let mut transaction = cluster.begin(1).await;
    (0..1_000).for_each(|number| transaction.check_key(format!("k{number:03}").as_bytes()));
    set(&mut transaction, "a", "1");
    cluster.write(&[("k500x", "1")]).await;
    transaction.commit().await.unwrap();
    assert_eq!(cluster.group().log.len(), 3);
}

#[tokio::test]
async fn limits_are_errors_that_change_nothing() {
    let is_too_large = |result| matches!(result, Err(KvError::TooLarge(_)));
    let cluster = TestCluster::new();
    let mut transaction = cluster.begin(0).await;
    let (longest, too_long) = (vec![0; MAX_KEY_BYTES], vec![0; 1 << 20]);
    assert!(is_too_large(transaction.put(too_long.clone(), vec![])));
    assert!(is_too_large(transaction.put(vec![1], vec![0; MAX_VALUE_BYTES + 1])));
    assert_eq!((transaction.has_changes(), transaction.memory_bytes()), (false, 0));
    transaction.put(longest.clone(), vec![0; MAX_VALUE_BYTES]).unwrap();
    transaction.check_range(&too_long, &[1]);
    transaction.commit().await.unwrap();

    let mut transaction = cluster.begin(0).await;
    assert_eq!(transaction.get(&[1], ReadTier::Disk), Ok(None));
    assert_eq!(transaction.scan(b"", &too_long, ReadTier::Disk).unwrap().count(), 1);
    assert_eq!(transaction.scan(&too_long, &[9], ReadTier::Disk).unwrap().count(), 0);
    transaction.put(longest, vec![]).unwrap();
    transaction.commit().await.unwrap();
    cluster.group().settle();

    cluster.group().max_entry_bytes = 1_000;
    let mut transaction = cluster.begin(0).await;
    transaction.put(vec![1], vec![0; 1_000]).unwrap();
    assert!(is_too_large(transaction.commit().await));
}

#[tokio::test]
async fn only_commits_that_delete_count_as_freeing_memory() {
    let cluster = TestCluster::new();
    cluster.write(&[("a", "1"), ("b", "")]).await;
    cluster.write(&[("a", "")]).await;
    let mut dropping = cluster.begin(0).await;
    set(&mut dropping, "schema", "2");
    dropping.drop_prefix("t".into());
    dropping.commit().await.unwrap();
    assert!(cluster.group().log.iter().map(|proposal| proposal.frees_memory).eq([false, true, true]));
}

#[tokio::test]
async fn a_scan_from_memory_gives_up_among_many_deleted_keys() {
    let cluster = TestCluster::new();
    for value in ["1", ""] {
        let mut transaction = cluster.begin(0).await;
        (0..5_000).for_each(|number| set(&mut transaction, &format!("k{number}"), value));
        transaction.commit().await.unwrap();
    }
    let mut transaction = cluster.begin(0).await;
    set(&mut transaction, "z", "1");
    let found: Vec<_> = transaction.scan(b"a", b"zz", ReadTier::Memory).unwrap().collect();
    assert_eq!(found, [Err(KvError::WouldBlock)]);
    assert_eq!(contents(&transaction), "z=1");
}

#[test]
fn readers_on_other_threads_see_whole_commits() {
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let cluster = TestCluster::with(Settings { history_ms: 20_000, ..Settings::default() }, 1);
    let (client, is_done) = (cluster.client(0), std::sync::atomic::AtomicBool::new(false));
    let read = || {
        let runtime = runtime();
        while !is_done.load(std::sync::atomic::Ordering::Relaxed) {
            let transaction = runtime.block_on(client.begin()).unwrap();
            let scan = || transaction.scan(b"a", b"z", ReadTier::Disk)?.collect::<Result<Vec<_>, _>>();
            let mut results = (0..20).map_while(|_| scan().ok());
            let Some(first) = results.next() else { continue };
            assert!(first.is_empty() || (first.len() == 2 && first[0].1 == first[1].1), "{first:?}");
            assert!(results.all(|again| again == first));
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(read);
        runtime().block_on(async {
            for number in 0..2_000 {
                let (value, [kept, deleted]) = (number.to_string(), [["b", "c"], ["c", "b"]][number % 2]);
                cluster.write(&[("a", &value), (kept, &value), (deleted, "")]).await;
                cluster.collect_after(1).await;
            }
        });
        is_done.store(true, std::sync::atomic::Ordering::Relaxed);
    });
}

#[tokio::test]
async fn the_version_of_the_metadata_changes_with_its_keys_alone() {
    let splits = crate::SplitSettings {
        range_bytes: u64::MAX,
        min_range_bytes: u64::MAX,
        lowest_split: b"m".into(),
        metadata_end: b"m".into(),
    };
    let cluster = TestCluster::with(Settings { splits: Some(splits), ..Settings::default() }, 1);
    cluster.write(&[("a", "1")]).await;
    let mut early = cluster.begin(1).await;
    let first = early.metadata_version().unwrap();

    cluster.write(&[("x", "1")]).await;
    let mut writer = cluster.begin(1).await;
    set(&mut writer, "y", "1");
    assert_eq!([early.metadata_version(), writer.metadata_version()], [Some(first); 2]);
    set(&mut writer, "a", "2");
    assert_eq!(writer.metadata_version(), None, "it reads its own change");

    writer.commit().await.unwrap();
    assert_eq!(early.metadata_version(), None, "its snapshot is older than the last change");
    early.refresh().await.unwrap();
    assert!(early.metadata_version().is_some_and(|version| version != first));
}
