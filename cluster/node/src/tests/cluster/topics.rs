//! Tests partitions with several replicas: failover, followers that are far behind, damaged files, lost majorities, and
//! replicas that a node has deleted. The simulator covers random faults.

use std::ops::Range;

use api::{
    AppendOutcome, BatchSelection, NewBatch, NewPartitions, NodeState, ReplicaSet, Retention, TopicChange,
    on_completion,
};
use catalog::testing::ids;
use multi_raft::replica::EntryId;
use record_batch::RecordBatchHeader;

use super::{table_setup::DETECTION_TICKS, *};
use crate::{
    InjectedBug, LOG_FOLDER,
    tests::{
        LOSSES,
        partitions::{
            RECORDS, batch,
            compaction::{EAGER, keyed_batch, keyed_records},
            files, without_epoch,
        },
    },
};

/// Group of the first partition of a cluster.
const GROUP: GroupId = GroupId(ReplicaSet::GROUPS.0 + 1);

impl Cluster {
    /// Creates a cluster with one partition on the nodes `replicas`. Node 1 is the only voter of the catalog.
    fn with_partition(seed: u64, size: u64, replicas: &[u64]) -> Cluster {
        let mut settings = tiny();
        (settings.groups.retained_entries, settings.groups.snapshot_chunk_bytes) = (10, 200);
        let mut cluster = Cluster::registered(seed, size, settings);
        cluster.addresses = ManualNode::broker_addresses();
        for id in 1..=size {
            let node = &cluster.node(id).node_core;
            drop(node.register(node.describe(ManualNode::broker_addresses())));
        }
        cluster.run_ticks(20);
        let partitions = NewPartitions { replicas: vec![ids(replicas)], is_assigned: true };
        let (name, settings, replication_factor) = ("t".to_owned(), [].into(), Some(replicas.len()));
        let change = TopicChange::Create { name, id: 1, settings, replication_factor, partitions };
        let (store, (done, created)) = (cluster.node(1).store().clone(), completion());
        store.logs.change_topics(permit(&store, Action::Alter, Resource::Cluster), change, done);
        cluster.run_ticks(2);
        created.result_now().unwrap();
        assert_eq!(
            cluster.partition_leader(),
            Some(replicas[0]),
            "the preferred replica wins the first election"
        );
        cluster
    }

    fn serves(&mut self, id: u64) -> bool {
        let store = self.node(id).store();
        store.logs.bounds(permit(store, Action::Read, Resource::StateMachine(GROUP)), GROUP).is_ok()
    }

    /// Returns the node that serves the partition. There must be at most one.
    fn partition_leader(&mut self) -> Option<u64> {
        let leaders: Vec<u64> = self.alive().into_iter().filter(|id| self.serves(*id)).collect();
        assert!(leaders.len() <= 1, "{leaders:?}");
        leaders.first().copied()
    }

    fn begin_append(&mut self, id: u64, number: i64) -> CompletionFuture<AppendOutcome> {
        let (store, (done, outcome)) = (self.node(id).store(), completion());
        let batch = NewBatch { bytes: &batch(GROUP, number), follows_first: false };
        store.logs.append(permit(store, Action::Write, Resource::StateMachine(GROUP)), GROUP, batch, done);
        outcome
    }

    /// Appends batches at the leader. Each must get the offset that its number stands for.
    fn append(&mut self, numbers: Range<i64>) {
        let leader = self.partition_leader().unwrap();
        for number in numbers {
            let outcome = self.begin_append(leader, number);
            self.run_until_idle();
            assert_eq!(outcome.result_now(), Ok(AppendOutcome::Stored(number * RECORDS)));
        }
    }

    /// Removes the batches before the one with this number.
    fn trim(&mut self, number: i64) {
        let leader = self.partition_leader().unwrap();
        let store = self.node(leader).store();
        let writer = permit(store, Action::Write, Resource::StateMachine(GROUP));
        store.logs.trim(writer, GROUP, Retention::FromOffset(number * RECORDS), on_completion(drop));
    }

    /// Checks that a node has exactly the batches with these numbers.
    fn assert_stores(&mut self, id: u64, numbers: Range<i64>) {
        let found = self.node(id).stored_batches(GROUP).unwrap();
        assert_eq!(found.offsets, numbers.start * RECORDS..numbers.end * RECORDS, "node {id}");
        let stored = found.pieces.into_iter().flat_map(RecordBatchHeader::split);
        assert!(
            stored.map(|(_, bytes)| without_epoch(&bytes)).eq(numbers.map(|number| batch(GROUP, number)))
        );
    }

    /// Moves the partition, and waits until the move is finished.
    fn move_to(&mut self, target: &[u64]) {
        let topic = self.node(1).store().logs.topics().with_id(1).unwrap().clone();
        self.node(1).move_partition(&topic, 0, ids(target));
        self.run_ticks(60);
        assert_eq!(
            self.node(1).store().logs.topics().with_id(1).unwrap().partitions[0].replicas,
            ids(target)
        );
    }

    fn in_sync(&mut self) -> Vec<NodeId> {
        self.node(1).store().logs.leader(GROUP).unwrap().in_sync
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn an_idle_partition_gets_a_new_leader_and_returns_to_the_preferred_one() {
    let mut fast = 0;
    for seed in 0..10 {
        let mut cluster = Cluster::with_partition(seed, 4, &[2, 3, 4]);
        cluster.append(0..3);
        cluster.run_ticks(60);
        cluster.crash(2);
        [1, 3, 4].into_iter().for_each(|id| cluster.node(id).message_handler().on_disconnected(NodeId(2)));
        cluster.run_ticks(20);
        fast += u32::from(cluster.partition_leader().is_some());
        cluster.run_ticks(40);
        cluster.append(2..5);
        cluster.run_ticks(DETECTION_TICKS);
        assert_eq!(cluster.in_sync(), ids(&[3, 4]));
        cluster.start(2);
        cluster.run_ticks(140);
        assert_eq!((cluster.partition_leader(), cluster.in_sync()), (Some(2), ids(&[2, 3, 4])));
        cluster.assert_stores(2, 0..5);
    }
    assert!(fast >= 7, "only an election with two candidates takes more than a second: {fast}");
}

#[test]
fn a_partition_keeps_its_leader_while_live_nodes_are_busy_for_a_second() {
    for (seed, running) in (0..4).zip([&[1, 3, 4][..], &[1, 2]].repeat(2)) {
        let mut cluster = Cluster::with_partition(seed, 4, &[2, 3, 4]);
        cluster.append(0..1);
        for _ in 0..24 {
            while running.iter().filter(|id| cluster.step(**id, true)).count() > 0 {}
            running.iter().for_each(|id| cluster.tick(*id));
        }
        cluster.run_ticks(40);
        let leader = cluster.node(1).store().logs.leader(GROUP).unwrap();
        assert_eq!((leader.node, leader.epoch), (NodeId(2), 0), "{running:?} ran");
    }
}

#[test]
fn a_partition_quiesces_without_a_dead_follower_but_not_without_a_majority() {
    let mut cluster = Cluster::with_partition(1, 4, &[2, 3, 4]);
    let messages_in_a_second = |cluster: &mut Cluster| {
        let before = cluster.network.sent();
        cluster.run_ticks(20);
        cluster.network.sent() - before
    };
    cluster.run_ticks(60);
    let idle = messages_in_a_second(&mut cluster);
    cluster.crash(4);
    cluster.append(0..1);
    cluster.run_ticks(80);
    assert!(messages_in_a_second(&mut cluster) < idle);
    cluster.cut(2, true);
    cluster.run_ticks(80);
    assert_eq!(cluster.partition_leader(), None);
}

#[test]
fn a_follower_catches_up_from_files_and_knows_the_producers() {
    for first in [0, 150, 200] {
        let mut cluster = Cluster::with_partition(1, 4, &[2, 3, 4]);
        cluster.append(0..20);
        cluster.crash(4);
        cluster.append(20..200);
        cluster.trim(first);
        cluster.run_ticks(DETECTION_TICKS);
        cluster.start(4);
        cluster.run_ticks(20);
        cluster.crash(4);
        cluster.start(4);
        cluster.run_ticks(20);
        cluster.assert_stores(4, first..200);
        cluster.move_to(&[4, 3, 2]);
        cluster.run_ticks(60);
        assert_eq!(cluster.partition_leader(), Some(4));
        cluster.append(197..201);
    }
}

#[test]
fn a_fetched_state_counts_only_when_a_file_contains_it() {
    for injected_bug in [None, Some(InjectedBug::FetchedStateNotDurable)] {
        let mut cluster = Cluster::with_partition(1, 4, &[2, 3, 4]);
        cluster.settings.injected_bug = injected_bug;
        cluster.crash(4);
        cluster.append(0..100);
        cluster.trim(100);
        cluster.run_ticks(DETECTION_TICKS);
        cluster.disconnect(2, 4);
        cluster.start(4);
        cluster.run_ticks(5);
        // The WAL has its space in advance, but a batch file gets none.
        let sim = cluster.members[3].sim.clone();
        sim.set_capacity(sim.used_bytes());
        cluster.cut(4, false);
        cluster.run_ticks(60);
        assert_eq!(cluster.in_sync().contains(&NodeId(4)), injected_bug.is_some());
    }
}

/// The follower has compacted further, so its batches are not the damaged ones.
#[test]
fn a_damaged_run_of_a_compacted_partition_is_repaired() {
    let mut cluster = Cluster::with_partition(1, 3, &[1, 2, 3]);
    let (store, resource) = (cluster.node(1).store().clone(), Resource::StateMachine(GROUP));
    let writer = permit(&store, Action::Write, resource);
    for number in 0..200 {
        let bytes = &keyed_batch(number % 10, Some(number));
        store.logs.append(writer, GROUP, NewBatch { bytes, follows_first: false }, on_completion(drop));
        cluster.run_until_idle();
    }
    let member = &cluster.members[0];
    member.sim.flip_bit(&files(&member.env.disk)[0], 100, 0).unwrap();
    store.logs.compact(writer, GROUP, EAGER, on_completion(drop));
    for id in [2, 3, 1, 1] {
        cluster.run_ticks(10);
        cluster.node(id).store().logs.free_space();
    }
    cluster.run_ticks(10);
    let latest: Vec<_> = (190..200).map(|number| (number % 10, Some(number))).collect();
    assert_eq!(keyed_records(cluster.node(1).stored_batches(GROUP).unwrap()), latest);
    cluster.crash(1);
    assert_eq!(crate::verify(&cluster.members[0].env.disk, &mut drop).unwrap().faults, 0);
}

#[test]
fn the_scrubber_repairs_the_runs_and_the_directories_of_a_follower() {
    let mut cluster = Cluster::with_partition(1, 3, &[1, 2, 3]);
    cluster.append(0..200);
    let Member { env, sim, .. } = &cluster.members[1];
    let names = files(&env.disk);
    let [first, .., last] = &names[..] else { panic!("{names:?}") };
    sim.flip_bit(first, 100, 0).unwrap();
    sim.flip_bit(last, env.disk.open(last).unwrap().len().unwrap() - 20, 0).unwrap();
    assert_eq!(cluster.node(2).faulty_files().len(), 2);
    assert_eq!(cluster.check_and_repair(), []);
    assert_eq!(cluster.node(2).faulty_files(), [].into());
    cluster.crash(2);
    cluster.start(2);
    cluster.run_ticks(DETECTION_TICKS);
    cluster.assert_stores(2, 0..200);
}

#[test]
fn the_batch_files_of_a_leader_are_repaired_if_all_are_missing_or_cut_short() {
    for lose in LOSSES {
        let mut cluster = Cluster::with_partition(1, 3, &[1, 2, 3]);
        cluster.append(0..200);
        let disk = cluster.members[0].env.disk.clone();
        files(&disk).iter().for_each(|file| lose(&disk, file));

        assert_eq!(cluster.check_and_repair(), []);
        assert_eq!(cluster.node(1).faulty_files(), [].into());
        cluster.crash(1);
        cluster.start(1);
        cluster.run_ticks(DETECTION_TICKS);
        cluster.assert_stores(1, 0..200);
    }
}

#[test]
fn a_leader_that_lacks_records_gives_up_the_lead_until_it_has_them_again() {
    let mut cluster = Cluster::with_partition(1, 3, &[1, 2, 3]);
    cluster.append(0..200);
    let Member { env, sim, .. } = &cluster.members[0];
    env.disk.remove(&files(&env.disk)[0]).unwrap();
    // The repair cannot end while the node cannot store the fetched runs.
    sim.inject(r#"full every create on "batches/*""#.parse().unwrap());

    assert_eq!(cluster.node(1).stored_batches(GROUP).unwrap_err().kind, ErrorKind::Corrupt);
    (0..200).for_each(|_| cluster.tick_scrubbers());
    let leader = cluster.partition_leader().unwrap();
    assert_ne!(leader, 1);
    cluster.assert_stores(leader, 0..200);

    cluster.members[0].sim.clear_faults();
    assert_eq!(cluster.await_repairs(), []);
    cluster.run_ticks(40);
    assert_eq!(cluster.partition_leader(), Some(1));
    cluster.assert_stores(1, 0..200);
}

#[test]
fn the_only_copy_of_a_damaged_run_stays_in_the_list_when_another_file_gets_it() {
    let mut cluster = Cluster::with_partition(1, 1, &[1]);
    cluster.append(0..100);
    let first = files(&cluster.members[0].env.disk)[0].clone();
    cluster.members[0].sim.flip_bit(&first, 100, 0).unwrap();
    assert_eq!(cluster.check_and_repair()[0].file, first);
    cluster.trim(1);
    cluster.run_until_idle();
    cluster.node(1).shared().post(crate::event_loop::Event::EraseRemovedRecords(Arc::default()));
    (0..10).for_each(|_| cluster.tick_scrubbers());
    let [damaged] = &cluster.await_repairs()[..] else { panic!("one file is damaged") };
    assert_ne!(damaged.file, first, "an erasure copies the run");
    assert_eq!(cluster.node(1).faulty_files(), [damaged.file.clone()].into());
}

#[test]
fn a_damaged_run_is_repaired_from_another_replica() {
    let mut cluster = Cluster::with_partition(1, 3, &[1, 2, 3]);
    cluster.append(0..100);
    let member = &cluster.members[0];
    member.sim.flip_bit(&files(&member.env.disk)[0], 100, 0).unwrap();
    let (store, (done, found)) = (cluster.node(1).store().clone(), completion());
    let selection = BatchSelection::From { offset: 0, max_bytes: 1, is_stable: false };
    store.logs.read(permit(&store, Action::Read, Resource::StateMachine(GROUP)), GROUP, selection, done);
    assert_eq!(found.result_now().unwrap_err().kind, ErrorKind::Corrupt);
    cluster.run_until_idle();
    cluster.assert_stores(1, 0..100);
    cluster.crash(1);
    assert_eq!(crate::verify(&cluster.members[0].env.disk, &mut drop).unwrap().faults, 0);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn entries_without_a_majority_survive_although_the_wal_shrinks() {
    let mut cluster = Cluster::with_partition(1, 3, &[1, 2, 3]);
    cluster.append(0..1);
    [2, 3].into_iter().for_each(|id| cluster.crash(id));
    let uncertain = cluster.begin_append(1, 1);
    cluster.run_ticks(60);
    assert!(matches!(uncertain.result_now().unwrap_err().kind, ErrorKind::Uncertain { .. }));
    for number in 0..3000 {
        drop(cluster.propose(1, number));
        cluster.run_until_idle();
    }
    assert!(cluster.members[0].env.disk.list(LOG_FOLDER).unwrap().len() < 8, "the WAL stays short");
    cluster.crash(1);
    [1, 2].into_iter().for_each(|id| cluster.start(id));
    cluster.run_ticks(60);
    cluster.assert_stores(2, 0..2);
}

/// Node 2 misses two moves. The second one gives node 3 a new, empty replica. Together they look like a majority.
#[test]
fn a_new_replica_does_not_vote_for_a_former_member() {
    let mut cluster = Cluster::with_partition(1, 6, &[4, 2, 3]);
    cluster.append(0..1);
    cluster.cut(2, true);
    cluster.move_to(&[4, 5, 6]);
    cluster.append(1..2);
    [4, 5, 6].into_iter().for_each(|id| cluster.disconnect(3, id));
    let topic = cluster.node(1).store().logs.topics().with_id(1).unwrap().clone();
    cluster.node(1).move_partition(&topic, 0, ids(&[4, 5, 3]));
    cluster.run_ticks(5);
    cluster.network.cut.lock().retain(|(from, to)| !matches!((from.0, to.0), (2, 3) | (3, 2)));
    cluster.run_ticks(200);
    assert_eq!(cluster.partition_leader(), Some(4));
}

/// Node 3 hears nothing from the catalog while the partition leaves it and returns.
#[test]
fn a_former_replica_does_not_count_when_the_partition_returns() {
    for injected_bug in [None, Some(InjectedBug::FormerReplicaCounted)] {
        let mut cluster = Cluster::with_partition(1, 5, &[2, 3, 4]);
        cluster.settings.injected_bug = injected_bug;
        [2, 4, 5].into_iter().for_each(|id| cluster.crash(id));
        [2, 4, 5].into_iter().for_each(|id| cluster.start(id));
        cluster.run_ticks(140);
        cluster.append(0..3);
        cluster.disconnect(1, 3);
        cluster.move_to(&[2, 4, 5]);
        cluster.network.cut.lock().remove(&(NodeId(3), NodeId(1)));
        let topic = cluster.node(1).store().logs.topics().with_id(1).unwrap().clone();
        cluster.node(1).move_partition(&topic, 0, ids(&[2, 4, 3]));
        cluster.run_ticks(100);
        cluster.cut(3, false);
        cluster.run_ticks(100);
        let offsets = cluster.node(3).stored_batches(GROUP).unwrap().offsets;
        assert_eq!(offsets == (0..3 * RECORDS), injected_bug.is_none(), "{offsets:?}");
    }
}

#[test]
fn the_last_replica_continues_when_the_others_are_forgotten() {
    let mut cluster = Cluster::with_partition(1, 5, &[2, 3, 4]);
    cluster.append(0..50);
    [2, 3, 4].into_iter().for_each(|id| cluster.crash(id));
    cluster.start(4);
    [2, 3].into_iter().for_each(|id| cluster.node(1).set_node_state(NodeId(id), NodeState::Removed));
    cluster.run_ticks(100);
    cluster.append(49..60);
    [1, 4, 5].into_iter().for_each(|id| cluster.crash(id));
    [1, 4, 5].into_iter().for_each(|id| cluster.start(id));
    cluster.run_ticks(100);
    [1, 4, 5].into_iter().for_each(|id| cluster.assert_stores(id, 0..60));
}

#[test]
fn a_halted_replica_fetches_the_state_and_a_halted_partition_skips_its_entry() {
    // The log begins after entry 1, and the first leader has the term 2 and an empty entry.
    let third_batch = EntryId { group: GROUP, index: 5, term: 2 };
    for halted in [&[4][..], &[2, 3, 4]] {
        let mut cluster = Cluster::with_partition(1, 4, &[2, 3, 4]);
        cluster.append(0..3);
        halted.iter().for_each(|id| cluster.restart_halted(*id, third_batch));
        cluster.run_ticks(100);
        if halted.len() == 3 {
            assert_eq!(cluster.partition_leader(), None);
            let skipped = cluster.begin_skip(1, third_batch);
            cluster.run_ticks(100);
            assert_eq!(skipped.result_now(), Ok(()));
            cluster.assert_stores(4, 0..2);
            cluster.append(2..3);
        }
        cluster.append(3..5);
        cluster.restart_all();
        (2..=4).for_each(|id| cluster.assert_stores(id, 0..5));
    }
}
