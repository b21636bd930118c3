//! Tests the compaction of a partition on one node: what remains, also after a power cut, and the space that is freed.

use std::sync::atomic::{AtomicBool, Ordering};

use api::CompactionPolicy;
use record_batch::{compression, records};

use super::*;
use crate::event_loop::Event;

/// Compacts everything, and removes tombstones as soon as that is allowed.
pub(crate) const EAGER: CompactionPolicy = CompactionPolicy {
    min_lag_ms: 0,
    max_lag_ms: 0,
    min_dirty_ratio: 0.0,
    min_dirty_bytes: 0,
    min_dirty_ms: 0,
    tombstone_ms: 0,
};

/// The key and the value of a record.
type Keyed = (i64, Option<i64>);

/// Returns a batch with one record.
pub(crate) fn keyed_batch(key: i64, value: Option<i64>) -> Vec<u8> {
    let value = value.map(i64::to_be_bytes);
    let record = records::encode(0, Some(&key.to_be_bytes()), value.as_ref().map(|value| &value[..]));
    RecordBatchHeader { producer_id: -1, records: 1, ..Default::default() }.encode(&record)
}

pub(crate) fn keyed_records(found: FoundBatches) -> Vec<Keyed> {
    let (mut all, number) = (Vec::new(), |bytes: &[u8]| i64::from_be_bytes(bytes.try_into().unwrap()));
    for (header, batch) in found.pieces.into_iter().flat_map(RecordBatchHeader::split) {
        let visit = |record: records::RecordView<'_>| {
            all.push((number(record.key.unwrap()), record.value.map(number)))
        };
        records::visit(&header, &batch[RecordBatchHeader::BYTES..], visit).unwrap();
    }
    all
}

/// Returns the values that a consumer has after it has read `records`.
fn values_after(records: &[Keyed]) -> BTreeMap<i64, i64> {
    let latest: BTreeMap<_, _> = records.iter().copied().collect();
    latest.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

impl TestNode {
    fn put(&mut self, group: GroupId, (key, value): Keyed) {
        let store = self.0.store().clone();
        let batch = NewBatch { bytes: &keyed_batch(key, value), follows_first: false };
        let writer = permit(&store, Action::Write, Resource::StateMachine(group));
        self.ask(|_, completion| store.logs.append(writer, group, batch, completion)).unwrap();
    }

    /// Takes as many rounds as are needed to remove all tombstones.
    fn compact(&mut self, group: GroupId) {
        let store = self.0.store().clone();
        let writer = permit(&store, Action::Write, Resource::StateMachine(group));
        for _ in 0..3 {
            self.ask(|_, completion| store.logs.compact(writer, group, EAGER, completion)).unwrap();
            store.logs.free_space();
            self.0.run_until_idle().unwrap();
        }
    }

    /// Reads like a consumer, one batch at a time. Returns the next offset and the records.
    fn consume(&self, group: GroupId) -> (usize, Vec<Keyed>) {
        let (mut offset, mut all) = (0, Vec::new());
        loop {
            let found =
                self.read(group, BatchSelection::From { offset, max_bytes: 1, is_stable: true }).unwrap();
            let Some(piece) = found.pieces.first() else {
                assert_eq!(offset, found.offsets.end);
                return (offset as usize, all);
            };
            let end_offset = RecordBatchHeader::parse(piece).unwrap().end_offset();
            assert!(std::mem::replace(&mut offset, end_offset) < end_offset);
            all.extend(keyed_records(found));
        }
    }
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_power_cut_during_compaction_changes_the_last_value_of_no_key() {
    let ((disk, sim), random, mut written) = (Disk::simulated(1), Entropy::seeded(1), Vec::new());
    let mut node = TestNode::start(&disk).unwrap();
    let group = node.fill(1, 0);
    for round in 0..3 {
        for _ in 0..300 {
            let record = (random.below(200) as i64, (random.below(4) > 0).then_some(written.len() as i64));
            node.put(group, record);
            written.push(record);
        }
        sim.record_crash_points();
        node.compact(group);
        let values = values_after(&written);
        // The last record of a partition stays, so that consumers reach its end.
        let ends_with_tombstone = matches!(written.last(), Some((_, None)));
        assert_eq!(node.consume(group).1.len(), values.len() + usize::from(ends_with_tombstone));
        for (seed, point) in (100 * round..).zip(sim.take_crash_points()) {
            let mut restarted = TestNode::start(&point.crash(seed).0).unwrap();
            let (end, records) = restarted.consume(group);
            assert_eq!((end, &values_after(&records)), (written.len(), &values));
            restarted.compact(group);
            assert_eq!(restarted.consume(group), node.consume(group));
        }
    }
}

#[test]
fn compaction_frees_space_also_if_the_keys_do_not_fit_into_memory() {
    let (disk, sim) = Disk::simulated(1);
    let mut node = TestNode::start(&disk).unwrap();
    let group = node.fill(1, 0);
    let keys = 3 * tiny().logs_settings().file_bytes as i64 / 64;
    (0..8 * keys).for_each(|number| node.put(group, (number % keys, Some(number))));
    (1..keys).for_each(|key| node.put(group, (key, None)));
    let before = sim.used_bytes();
    node.compact(group);
    let last_tombstone = (keys - 1, None);
    assert_eq!(node.consume(group), (9 * keys as usize - 1, vec![(0, Some(7 * keys)), last_tombstone]));
    assert!(sim.used_bytes() < before / 4, "{} of {before}", sim.used_bytes());
}

#[test]
fn a_tombstone_stays_while_an_earlier_batch_is_too_large_to_be_compacted() {
    let mut node = TestNode::start(&Disk::simulated(1).0).unwrap();
    let (group, store) = (node.fill(1, 0), node.0.store().clone());
    let record =
        records::encode(0, Some(&1_i64.to_be_bytes()), Some(&vec![0; tiny().log.max_record_bytes as usize]));
    let header = RecordBatchHeader {
        attributes: compression::ZSTD,
        producer_id: -1,
        records: 1,
        ..Default::default()
    };
    let bytes = &header.encode(&compression::compress(compression::ZSTD, &record).unwrap());
    let writer = permit(&store, Action::Write, Resource::StateMachine(group));
    node.ask(|_, done| store.logs.append(writer, group, NewBatch { bytes, follows_first: false }, done))
        .unwrap();
    [(1, Some(5)), (1, None)].into_iter().for_each(|record| node.put(group, record));
    node.compact(group);
    let later = node.read(group, BatchSelection::From { offset: 1, max_bytes: 1000, is_stable: true });
    assert_eq!(keyed_records(later.unwrap()), [(1, None)]);
}

#[test]
fn an_erasure_cuts_the_removed_records_out_of_the_first_run() {
    const REMOVED: i64 = 0x0123_4567_89ab_cdef;
    let disk = Disk::simulated(1).0;
    let mut node = TestNode::start(&disk).unwrap();
    let group = node.fill(1, 0);
    let store = node.0.store().clone();
    node.put(group, (0, Some(REMOVED)));
    let pair =
        [(0, REMOVED), (1, 2)].map(|(delta, key)| records::encode(delta, Some(&key.to_be_bytes()), None));
    let header =
        RecordBatchHeader { producer_id: -1, last_offset_delta: 1, records: 2, ..Default::default() };
    let bytes = &header.encode(&pair.concat());
    let writer = permit(&store, Action::Write, Resource::StateMachine(group));
    node.ask(|_, done| store.logs.append(writer, group, NewBatch { bytes, follows_first: false }, done))
        .unwrap();
    (3..300).for_each(|key| node.put(group, (key, None)));
    node.ask(|node, done| node.trim(group, Retention::FromOffset(2), done)).unwrap();
    let is_stored = || {
        let mut contents = files(&disk).into_iter().map(|path| disk.read(&path, 1 << 20).unwrap());
        contents.any(|content| content.windows(8).any(|window| window == REMOVED.to_be_bytes()))
    };
    assert!(is_stored());
    let is_done = Arc::new(AtomicBool::new(false));
    node.0.shared().post(Event::EraseRemovedRecords(is_done.clone()));
    node.0.run_until_idle().unwrap();
    assert!(is_done.load(Ordering::Acquire) && !is_stored());
    drop((store, node));
    let all = BatchSelection::From { offset: 2, max_bytes: 1 << 20, is_stable: true };
    let found = TestNode::start(&disk).unwrap().read(group, all).unwrap();
    assert_eq!(keyed_records(found), Vec::from_iter((2..300).map(|key| (key, None))));
}
