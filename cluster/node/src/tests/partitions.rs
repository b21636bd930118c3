//! Tests the partitions of topics: power cuts at every disk operation, a full disk, damaged files, and freed space.

pub(super) mod compaction;

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use api::{
    Action, AppendOutcome, BatchSelection, Completion, FoundBatches, NewBatch, NewPartitions, Resource,
    Retention, TopicChange, completion, on_completion,
};
use core_types::{Error, ErrorKind, GroupId};
use record_batch::RecordBatchHeader;
use runtime::sync::Mutex;
use runtime::{Disk, Entropy, SimDisk};

use super::{power_cut::permit, simulated_env, tally, tiny};
use crate::{AdvertisedAddresses, BATCH_FOLDER, FIRST_NODE, Finding, LOG_FOLDER, ManualNode};

/// Number of records in each batch.
pub(super) const RECORDS: i64 = 2;

/// Returns the batch with this number in a partition, as it is stored. Its timestamp is its number.
pub(super) fn batch(group: GroupId, number: i64) -> Vec<u8> {
    let body = [group.0 as u8, number as u8].repeat(10 + (number as usize * 37) % 200);
    let header = RecordBatchHeader {
        base_offset: number * RECORDS,
        last_offset_delta: RECORDS as i32 - 1,
        base_timestamp: number,
        max_timestamp: number,
        producer_id: 7,
        base_sequence: (number * RECORDS) as i32,
        records: RECORDS as i32,
        ..Default::default()
    };
    header.encode(&body)
}

/// Returns a stored batch with the leader epoch 0.
pub(super) fn without_epoch(stored: &[u8]) -> Vec<u8> {
    let mut batch = stored.to_vec();
    batch[RecordBatchHeader::LEADER_EPOCH].fill(0);
    batch
}

pub(super) struct TestNode(pub(super) ManualNode);

impl TestNode {
    pub(super) fn start(disk: &Disk) -> Result<TestNode, Error> {
        let mut node =
            ManualNode::start(&simulated_env(disk.clone(), 1), tiny(), tally(), AdvertisedAddresses::new())?;
        node.run_until_idle()?;
        Ok(TestNode(node))
    }

    fn change(&self, change: TopicChange, completion: Completion<()>) {
        let store = self.0.store();
        store.logs.change_topics(permit(store, Action::Alter, Resource::Cluster), change, completion);
    }

    fn append(&self, group: GroupId, number: i64, completion: Completion<AppendOutcome>) {
        let (store, mut batch) = (self.0.store(), batch(group, number));
        batch[..8].fill(0);
        store.logs.append(
            permit(store, Action::Write, Resource::StateMachine(group)),
            group,
            NewBatch { bytes: &batch, follows_first: false },
            completion,
        );
    }

    fn trim(&self, group: GroupId, retention: Retention, completion: Completion<i64>) {
        let store = self.0.store();
        store.logs.trim(
            permit(store, Action::Write, Resource::StateMachine(group)),
            group,
            retention,
            completion,
        );
    }

    fn read(&self, group: GroupId, selection: BatchSelection) -> Result<FoundBatches, Error> {
        let (store, (completion, found)) = (self.0.store(), completion());
        store.logs.read(
            permit(store, Action::Read, Resource::StateMachine(group)),
            group,
            selection,
            completion,
        );
        found.block()
    }

    /// Makes a request, and runs the node until it has nothing to do.
    fn ask<T: Send + 'static>(&mut self, request: impl FnOnce(&TestNode, Completion<T>)) -> Result<T, Error> {
        let answer = Arc::new(Mutex::new(None));
        let kept = answer.clone();
        request(self, on_completion(move |result| *kept.lock() = Some(result)));
        self.0.run_until_idle()?;
        answer.lock().take().expect("the request should have been answered")
    }

    fn groups(&self, topic: u128) -> Option<Vec<GroupId>> {
        Some(
            self.0
                .store()
                .logs
                .topics()
                .with_id(topic)?
                .partitions
                .iter()
                .map(|partition| partition.group)
                .collect(),
        )
    }

    /// Creates a topic with one partition, and appends batches.
    pub(super) fn fill(&mut self, topic: u128, batches: i64) -> GroupId {
        self.ask(|node, completion| node.change(creation(topic, 1), completion)).unwrap();
        let group = self.groups(topic).unwrap()[0];
        for number in 0..batches {
            self.ask(|node, completion| node.append(group, number, completion)).unwrap();
        }
        group
    }

    /// Checks that a partition has the right batches at all its offsets. Returns these.
    fn check(&self, group: GroupId) -> Range<i64> {
        let offsets = self.read(group, BatchSelection::Latest).unwrap().offsets;
        let mut offset = offsets.start;
        while offset < offsets.end {
            let found =
                self.read(group, BatchSelection::From { offset, max_bytes: 1000, is_stable: false }).unwrap();
            assert!(!found.pieces.is_empty());
            for (header, stored) in found.pieces.into_iter().flat_map(RecordBatchHeader::split) {
                assert_eq!(without_epoch(&stored), batch(group, offset / RECORDS), "offset {offset}");
                offset = header.end_offset();
            }
            assert_eq!(found.has_more, offset < offsets.end);
        }
        offsets
    }
}

fn creation(id: u128, partitions: usize) -> TopicChange {
    TopicChange::Create {
        name: format!("t{id}"),
        id,
        settings: [].into(),
        replication_factor: Some(1),
        partitions: NewPartitions { replicas: vec![vec![FIRST_NODE]; partitions], is_assigned: false },
    }
}

pub(super) fn files(disk: &Disk) -> Vec<String> {
    disk.list(BATCH_FOLDER).unwrap().into_iter().map(|name| format!("{BATCH_FOLDER}/{name}")).collect()
}

/// Something that a client was told.
#[derive(Clone, Copy, Debug)]
enum Promise {
    Created(u128),
    Deleted(u128),
    /// The partition of a topic has at least this first offset, and at least this next offset.
    Offsets(u128, GroupId, i64, i64),
}

/// Records the requests of a test and their acknowledgements.
#[derive(Default)]
struct History {
    /// Each promise has the number of disk operations before it.
    promises: Arc<Mutex<Vec<(u64, Promise)>>>,
    /// Number of disk operations before the request to delete each topic.
    deletions: BTreeMap<u128, u64>,
    /// For each partition, the highest requested first offset, and the number of requested batches.
    requested: BTreeMap<GroupId, (i64, i64)>,
}

impl History {
    fn promise<T>(
        &self,
        sim: &SimDisk,
        promise: impl FnOnce(T) -> Promise + Send + 'static,
    ) -> Completion<T> {
        let (promises, sim) = (self.promises.clone(), sim.clone());
        on_completion(move |result| {
            promises.lock().extend(result.ok().map(|answer| (sim.change_count(), promise(answer))))
        })
    }

    /// Makes a random request, or lets the node take a step.
    fn step(&mut self, node: &mut TestNode, sim: &SimDisk, random: &Entropy, new_topic: u128) {
        let topics: Vec<_> = node.0.store().logs.topics().iter().cloned().collect();
        let Some(topic) = topics.get(random.below(4) as usize) else {
            let change = creation(new_topic, 1 + random.below(2) as usize);
            node.change(change, self.promise(sim, move |()| Promise::Created(new_topic)));
            return node.0.run_until_idle().unwrap();
        };
        let (id, group) =
            (topic.id, topic.partitions[random.below(topic.partitions.len() as u64) as usize].group);
        let (start, batches) = self.requested.entry(group).or_default();
        match random.below(100) {
            0 => {
                self.deletions.entry(id).or_insert(sim.change_count());
                node.change(TopicChange::Delete { id }, self.promise(sim, move |()| Promise::Deleted(id)));
            }
            1..8 => {
                *start = (*start + random.below(16) as i64).min(*batches * RECORDS);
                let retention = Retention::FromOffset(*start);
                node.trim(
                    group,
                    retention,
                    self.promise(sim, move |start| Promise::Offsets(id, group, start, 0)),
                );
            }
            8..12 => node.0.store().logs.free_space(),
            12..50 => {
                let number = std::mem::replace(batches, *batches + 1);
                let stored = move |outcome| {
                    assert_eq!(outcome, AppendOutcome::Stored(number * RECORDS));
                    Promise::Offsets(id, group, 0, (number + 1) * RECORDS)
                };
                node.append(group, number, self.promise(sim, stored));
            }
            50..75 => _ = node.0.step_event_loop(),
            75..90 => _ = node.0.step_log().unwrap(),
            _ => _ = node.0.step_maintenance(),
        }
    }

    /// Checks a disk that has lost its power after this number of operations.
    fn check(&self, disk: &Disk, operations: u64) {
        assert_eq!(crate::verify(disk, &mut drop).unwrap().faults, 0);
        let mut node = TestNode::start(disk).unwrap();
        let topics = node.0.store().logs.topics();
        let groups = topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.group);
        let offsets: BTreeMap<_, _> = groups.map(|group| (group, node.check(group))).collect();
        let may_be_deleted = |id| self.deletions.get(&id).is_some_and(|requested| *requested <= operations);
        for (_, promise) in self.promises.lock().iter().filter(|(before, _)| *before <= operations) {
            let is_kept = match *promise {
                Promise::Created(id) => topics.with_id(id).is_some() || may_be_deleted(id),
                Promise::Deleted(id) => topics.with_id(id).is_none(),
                Promise::Offsets(id, group, start, end) => offsets
                    .get(&group)
                    .map_or(may_be_deleted(id), |found| found.start >= start && found.end >= end),
            };
            assert!(is_kept, "{promise:?} after {operations} operations: {offsets:?}");
        }
        for (group, found) in offsets.into_iter().filter(|(_, found)| found.end > 0) {
            assert!(found.start <= self.requested[&group].0, "records were removed without a request");
            // The producer repeats its last batch, and goes on.
            for number in [found.end / RECORDS - 1, found.end / RECORDS] {
                let outcome = node.ask(|node, completion| node.append(group, number, completion));
                assert_eq!(outcome, Ok(AppendOutcome::Stored(number * RECORDS)));
            }
        }
    }
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_power_cut_at_any_moment_loses_no_acknowledged_batch_and_repeats_none() {
    for seed in 0..3 {
        let ((disk, sim), random, mut history) =
            (Disk::simulated(seed), Entropy::seeded(seed), History::default());
        let mut node = TestNode::start(&disk).unwrap();
        let before = sim.change_count();
        sim.record_crash_points();
        for step in 1..700 {
            history.step(&mut node, &sim, &random, step);
            if step % 300 == 0 {
                node.0.run_until_idle().unwrap();
                drop(node);
                node = TestNode::start(&disk).unwrap();
            }
        }
        assert!(
            !files(&disk).is_empty() && !files(&disk)[0].contains("0000000001"),
            "files were written and deleted"
        );
        for (operations, point) in (before..).zip(sim.take_crash_points()) {
            history.check(&point.crash(seed + operations).0, operations);
        }
    }
}

#[test]
fn the_space_of_removed_records_is_freed_although_their_files_have_other_records() {
    let (disk, sim) = Disk::simulated(1);
    let mut node = TestNode::start(&disk).unwrap();
    let (kept, trimmed, deleted) = (node.fill(1, 0), node.fill(2, 0), node.fill(3, 0));
    for number in 0..600 {
        for (group, number) in [(kept, number / 30), (trimmed, number), (deleted, number)] {
            node.ask(|node, completion| node.append(group, number, completion)).unwrap();
        }
    }
    assert!(sim.used_bytes() > 300_000 && disk.list(LOG_FOLDER).unwrap().len() < 8, "the WAL stays short");
    let limits = Retention::Limits { age_ms: None, bytes: Some(5000) };
    let start = node.ask(|node, completion| node.trim(trimmed, limits, completion)).unwrap();
    assert!((1130..1170).contains(&start), "{start}");
    node.ask(|node, completion| node.change(TopicChange::Delete { id: 3 }, completion)).unwrap();
    assert!(
        sim.used_bytes() < 100_000 && files(&disk).len() < 12,
        "{} in {:?}",
        sim.used_bytes(),
        files(&disk)
    );
    drop(node);
    let node = TestNode::start(&disk).unwrap();
    assert_eq!((node.check(kept), node.check(trimmed)), (0..40, start..1200));
    let found = node.read(trimmed, BatchSelection::AtTime { timestamp: 590, offset: 0 }).unwrap();
    assert_eq!(found.pieces, [batch(trimmed, 590)]);
    assert_eq!(node.read(trimmed, BatchSelection::Latest).unwrap().pieces, [batch(trimmed, 599)]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_full_disk_rejects_batches_until_records_are_removed() {
    for capacity in (150_000..160_000).step_by(1000) {
        let (disk, sim) = Disk::simulated(1);
        let mut node = TestNode::start(&disk).unwrap();
        let group = node.fill(1, 0);
        sim.set_capacity(capacity);
        let append =
            |node: &mut TestNode, number| node.ask(|node, completion| node.append(group, number, completion));
        let (stored, error) =
            (0..).find_map(|number| Some((number, append(&mut node, number).err()?))).unwrap();
        assert_eq!((error.kind, node.check(group)), (ErrorKind::Busy, 0..stored * RECORDS));
        node.ask(|node, completion| node.trim(group, Retention::FromOffset(stored), completion)).unwrap();
        node.0.store().logs.free_space();
        node.0.shared().clock.advance(std::time::Duration::from_secs(1));
        node.0.run_until_idle().unwrap();
        assert_eq!(
            append(&mut node, stored),
            Ok(AppendOutcome::Stored(stored * RECORDS)),
            "capacity {capacity}"
        );
        sim.crash();
        drop(node);
        assert_eq!(TestNode::start(&sim.disk()).unwrap().check(group), stored..(stored + 1) * RECORDS);
    }
}

#[test]
fn damaged_and_missing_files_are_reported_and_never_read() {
    let (disk, sim) = Disk::simulated(1);
    let mut node = TestNode::start(&disk).unwrap();
    let group = node.fill(1, 100);
    let first = files(&disk).remove(0);
    sim.flip_bit(&first, 100, 0).unwrap();
    let read = |offset| {
        node.read(group, BatchSelection::From { offset, max_bytes: 1, is_stable: false })
            .map(drop)
            .map_err(|error| error.kind)
    };
    assert_eq!((read(0), read(100)), (Err(ErrorKind::Corrupt), Ok(())));
    node.0.stop().unwrap();
    let mut findings = Vec::new();
    assert_eq!(crate::verify(&disk, &mut |finding| findings.push(finding)).unwrap().faults, 1);
    assert!(matches!(&findings[..], [Finding::Fault { file, .. }] if *file == first), "{findings:?}");

    let last = files(&disk).pop().unwrap();
    sim.flip_bit(&last, disk.open(&last).unwrap().len().unwrap() - 20, 0).unwrap();
    assert!(TestNode::start(&disk).err().unwrap().message.contains("damaged directory"));
    assert_eq!(crate::verify(&disk, &mut drop).unwrap().faults, 2);
    disk.remove(&last).unwrap();
    assert!(TestNode::start(&disk).err().unwrap().message.contains(&format!("{last} is missing")));
    assert_eq!(crate::verify(&disk, &mut drop).unwrap().faults, 2);
}
