//! Applies entries to the replicas of two ranges in a chosen order, and checks what readers see. The simulator tests the leaders.

use api::{ReadTier, ResourceName, ScanDirection, StateChanges, StateMachine};
use bytes::Bytes;
use core_types::GroupId;
use replicated_state::{GroupClient, testing::MemoryState};
use runtime::{Clock, Entropy};

use crate::{
    KvError, KvStore, Settings, SplitSettings, TimestampField,
    commit::attempt::Attempt,
    formats::{
        entry::{Collect, Commit, Entry, Import, Load, Span, Split, Stamp, Verdict},
        range_slots::RangeSlots,
        records::{AttemptId, RangeId, Version, current_key},
    },
    range_changes::RangeChanges,
    reads::{fetcher::Fetcher, snapshot::Snapshot},
    testing::store_of,
};

const ATTEMPT: AttemptId = AttemptId { transaction: 7, number: 1 };
const SECOND: RangeId = RangeId(1);

/// Returns the entries of a split at `m` with the timestamp 1, each after its range. The key `x` is added and removed on the way.
pub(super) fn split_entries() -> [(RangeId, Bytes); 7] {
    let attempt = AttemptId { transaction: 6, number: 1 };
    let split =
        Some(Split { parent: RangeId::FIRST, child: SECOND, key: b"m", end: b"", imports: 3, bytes: 0 });
    let prepare = || {
        Entry::Prepare { decider: RangeId::FIRST, part: Commit { attempt, split, ..Commit::default() } }
            .encode()
    };
    let decision =
        Entry::Commit(Commit { attempt, split, participants: vec![SECOND], ..Commit::default() }).encode();
    let import = |part, records| Entry::Import(Import { importer: 6, part, records }).encode();
    let (key, version) = (current_key(b"x"), Version::encode(1, Some(b"1")));
    [
        (SECOND, import(0, Vec::new())),
        (SECOND, import(1, vec![(&key[..], Some(&version[..]))])),
        (RangeId::FIRST, prepare()),
        (SECOND, import(2, vec![(&key[..], None)])),
        (SECOND, prepare()),
        (RangeId::FIRST, Stamp { epoch: 0, timestamp: 1 }.before(&decision)),
        (SECOND, Entry::Finish { attempt, timestamp: 1 }.encode()),
    ]
}

/// The replicas of one node.
struct Replicas {
    store: KvStore,
    machines: [Box<dyn StateMachine>; 2],
    fetcher: Fetcher,
}

impl Replicas {
    /// Creates the replicas after the first `count` of the [`split_entries`].
    fn during_split(count: usize) -> Replicas {
        let splits = Some(SplitSettings {
            range_bytes: u64::MAX,
            min_range_bytes: u64::MAX,
            lowest_split: Vec::new(),
            metadata_end: Vec::new(),
        });
        let new_store = || {
            KvStore::new(
                Clock::simulated(0),
                Entropy::seeded(1),
                Settings { splits: splits.clone(), ..Settings::default() },
            )
        };
        let (store, unused) = (new_store(), store_of(new_store().state_machine()));
        let first = store.state_machine();
        let mut machines = [first.range_machines().unwrap()(SECOND.0), first];
        machines.reverse();
        machines.iter_mut().for_each(|machine| machine.restore(MemoryState::default().handle()).unwrap());
        let fetcher =
            Fetcher::new(store.client(GroupClient::new(&unused, GroupId(9), || ResourceName::Cluster)).link);
        let mut replicas = Replicas { store, machines, fetcher };
        split_entries()[..count]
            .iter()
            .for_each(|(range, entry)| assert_eq!(replicas.apply(*range, entry), Verdict::Done));
        replicas
    }

    /// Creates two ranges, of which the second begins at `m`.
    fn new() -> Replicas {
        Replicas::during_split(split_entries().len())
    }

    fn apply(&mut self, range: RangeId, entry: &[u8]) -> Verdict {
        Verdict::decode(&self.machines[range.0 as usize].apply(0, entry, &mut StateChanges::new()).unwrap())
    }

    fn apply_at(&mut self, range: RangeId, timestamp: u64, entry: &[u8]) -> Verdict {
        self.apply(range, &Stamp { epoch: 0, timestamp }.before(entry))
    }

    /// Prepares `commit` in the second range. Returns the decision of the first one.
    fn prepare(&mut self, commit: Commit<'_>) -> Bytes {
        let Attempt { prepares, decision, .. } =
            Attempt::new(&self.store.node.replica.map(), (commit, &[]), false, &[]);
        assert_eq!((prepares.len(), decision.0), (1, RangeId::FIRST));
        assert_eq!(self.apply(prepares[0].0, &prepares[0].1.entry), Verdict::Done);
        decision.1.entry
    }

    fn snapshot(&self, timestamp: u64) -> Snapshot<'_> {
        self.fetcher.snapshot(timestamp, ReadTier::Disk)
    }

    /// Returns all keys at `timestamp`, as if the leaders had allowed that. Both scans and single reads must agree.
    fn keys(&self, timestamp: u64) -> Result<Vec<Bytes>, KvError> {
        self.store.node.replicas().iter().for_each(|replica| replica.set_readable(timestamp, 0));
        let snapshot = self.snapshot(timestamp);
        let scan = |direction| {
            snapshot
                .scan(direction, b"", b"~")?
                .map(|found| Ok(found?.0))
                .collect::<Result<Vec<_>, KvError>>()
        };
        let keys = scan(ScanDirection::Forward)?;
        assert!(keys.iter().rev().eq(&scan(ScanDirection::Backward)?));
        assert_eq!(snapshot.get(b"z")?.is_some(), keys.contains(&"z".into()));
        Ok(keys)
    }
}

fn writing(attempt: AttemptId, keys: &[&'static [u8]]) -> Commit<'static> {
    Commit {
        attempt,
        checked_at: 1,
        writes: keys.iter().map(|key| (*key, Some(&b"1"[..]))).collect(),
        ..Commit::default()
    }
}

#[test]
fn a_reader_sees_a_whole_commit_however_far_the_prepared_range_lags() {
    let mut replicas = Replicas::new();
    let decision = replicas.prepare(writing(ATTEMPT, &[b"a", b"z"]));
    assert_eq!(replicas.keys(5), Ok(Vec::new()));

    let check = |replicas: &Replicas| {
        assert_eq!(replicas.keys(9), Ok(Vec::new()));
        assert_eq!(replicas.keys(10).unwrap(), ["a", "z"]);
    };
    assert_eq!(replicas.apply_at(RangeId::FIRST, 10, &decision), Verdict::Done);
    check(&replicas);
    assert_eq!(replicas.apply_at(RangeId::FIRST, 20, &Entry::Release(vec![ATTEMPT]).encode()), Verdict::Done);
    check(&replicas);

    let collect = Entry::Collect(Collect { history_until: 20, loads_until_us: 0, keys: 100 });
    assert_eq!(replicas.apply(RangeId::FIRST, &collect.encode()), Verdict::Done);
    assert_eq!(replicas.snapshot(10).get(b"z"), Err(KvError::SnapshotTooOld));
    assert_eq!(
        replicas.apply(SECOND, &Entry::Finish { attempt: ATTEMPT, timestamp: 10 }.encode()),
        Verdict::Done
    );
    assert_eq!(replicas.keys(20).unwrap(), ["a", "z"]);
}

#[test]
fn a_reader_needs_the_permission_of_each_range_that_it_reads() {
    let mut replicas = Replicas::new();
    replicas.prepare(writing(ATTEMPT, &[b"a", b"z"]));
    assert_eq!(replicas.snapshot(5).get(b"b"), Err(KvError::WouldBlock));
    replicas.store.node.replica.set_readable(5, 0);
    assert_eq!([b"b", b"y"].map(|key| replicas.snapshot(5).get(key)), [Ok(None), Err(KvError::WouldBlock)]);
}

/// Gives the replicas a snapshot at `timestamp` whose table has `changed_at` for the second range, and reads `z` without a leader.
fn read_after_snapshot(replicas: &Replicas, timestamp: u64, changed_at: u64) -> Result<bool, KvError> {
    let table = RangeChanges::new();
    table.record(RangeSlots::of(&[SECOND]), changed_at);
    table.complete(timestamp);
    replicas.store.node.range_changes.merge(table.copy());
    replicas.store.node.replica.set_readable(timestamp, 0);
    Ok(replicas.snapshot(timestamp).get(b"z")?.is_some())
}

#[test]
fn a_reader_asks_no_leader_while_its_replica_has_the_last_change_of_the_range() {
    let mut replicas = Replicas::new();
    assert_eq!(read_after_snapshot(&replicas, 5, 1), Ok(false));
    replicas.store.node.replica.set_readable(6, 0);
    assert_eq!(replicas.snapshot(6).get(b"z"), Err(KvError::WouldBlock), "the table ends before this reader");

    assert_eq!(read_after_snapshot(&replicas, 12, 10), Err(KvError::WouldBlock));
    let commit = Entry::Commit(writing(ATTEMPT, &[b"z"])).encode();
    assert_eq!(replicas.apply_at(SECOND, 10, &commit), Verdict::Done);
    assert_eq!(read_after_snapshot(&replicas, 12, 10), Ok(true));
}

#[test]
fn a_decision_of_the_first_range_counts_as_a_change_of_its_participants() {
    let mut replicas = Replicas::new();
    let Attempt { prepares, decision, .. } =
        Attempt::new(&replicas.store.node.replica.map(), (writing(ATTEMPT, &[b"a", b"z"]), &[]), false, &[]);
    assert_eq!(replicas.apply_at(RangeId::FIRST, 10, &decision.1.entry), Verdict::Done);
    assert_eq!(
        read_after_snapshot(&replicas, 12, 1),
        Err(KvError::WouldBlock),
        "the replica lacks the prepare"
    );

    // A replica with a prepared part asks its leader, although it has the last change.
    assert_eq!(replicas.apply(SECOND, &prepares[0].1.entry), Verdict::Done);
    assert_eq!(replicas.keys(12).unwrap(), ["a", "z"]);
    assert_eq!(read_after_snapshot(&replicas, 30, 1), Err(KvError::WouldBlock));

    let finish = Entry::Finish { attempt: ATTEMPT, timestamp: 10 }.encode();
    assert_eq!(replicas.apply(SECOND, &finish), Verdict::Done);
    assert_eq!(read_after_snapshot(&replicas, 30, 1), Ok(true));
}

#[test]
fn a_restored_first_range_counts_all_ranges_as_changed() {
    let mut source = Replicas::new();
    let commit = Entry::Commit(writing(ATTEMPT, &[b"a"])).encode();
    assert_eq!(source.apply_at(RangeId::FIRST, 10, &commit), Verdict::Done);
    let (state, mut changes) = (MemoryState::default(), StateChanges::new());
    source.machines[0].finish_batch(&mut changes);
    state.write(&mut changes);

    let mut replicas = Replicas::new();
    replicas.machines[0].restore(state.handle()).unwrap();
    assert_eq!(read_after_snapshot(&replicas, 12, 1), Err(KvError::WouldBlock));
}

#[test]
fn the_log_alone_completes_the_table_of_changes_only_above_the_bound() {
    let table = RangeChanges::new();
    table.complete(5);
    table.complete_from_log(10, 12);
    assert_eq!(table.unchanged_between(SECOND), (10, 12));
    table.complete_from_log(11, 20);
    assert_eq!(table.unchanged_between(SECOND), (10, 20));
}

#[test]
fn a_split_refuses_the_keys_that_move_and_later_all_that_was_checked_before_it() {
    let commit = |transaction, checked_at, key| {
        Entry::Commit(Commit { checked_at, ..writing(AttemptId { transaction, number: 1 }, &[key]) }).encode()
    };
    let load = |prefix| {
        Entry::Load(Load { transaction: 9, time_us: 0, checked_at: 0, prefix, part: 0, new_keys: Vec::new() })
            .encode()
    };
    let mut locked = Replicas::during_split(3);
    assert_eq!(locked.apply_at(RangeId::FIRST, 5, &commit(7, 0, b"m")), Verdict::Aborted);
    assert_eq!(locked.apply_at(RangeId::FIRST, 6, &commit(8, 0, b"l")), Verdict::Done);
    assert_eq!(
        [b"k", b"m"].map(|prefix| locked.apply(RangeId::FIRST, &load(prefix))),
        [Verdict::Done, Verdict::Aborted]
    );

    let mut split = Replicas::new();
    assert_eq!(split.apply_at(RangeId::FIRST, 5, &commit(7, 0, b"l")), Verdict::Aborted);
    assert_eq!(split.apply_at(RangeId::FIRST, 6, &commit(8, 1, b"m")), Verdict::Aborted);
    assert_eq!(split.apply_at(SECOND, 7, &commit(9, 1, b"m")), Verdict::Done);
    assert_eq!(split.keys(7).unwrap(), ["m"]);
    assert_eq!(split.store.node.replica_of(SECOND).unwrap().progress().bytes, 2);
}

#[test]
fn a_range_takes_no_split_after_another_importer_has_begun() {
    let (mut replicas, entries) = (Replicas::during_split(4), split_entries());
    let other = Entry::Import(Import { importer: 5, part: 0, records: Vec::new() }).encode();
    assert_eq!(replicas.apply(SECOND, &other), Verdict::Done);
    assert_eq!(
        [3, 4].map(|number| replicas.apply(SECOND, &entries[number].1)),
        [Verdict::Conflict, Verdict::Aborted]
    );
    assert_eq!(Replicas::new().apply(SECOND, &other), Verdict::Fenced);
}

#[test]
fn prepared_reads_and_writes_refuse_other_commits_until_they_are_withdrawn() {
    let mut replicas = Replicas::new();
    let unchanged = vec![Span { from: &b"c"[..], to: b"p" }];
    replicas.prepare(Commit { unchanged, ..writing(ATTEMPT, &[b"a", b"z"]) });
    let mut timestamp = 10;
    let mut write = |replicas: &mut Replicas, key| {
        timestamp += 1;
        let commit = writing(AttemptId { transaction: timestamp.into(), number: 2 }, &[key]);
        replicas.apply_at(SECOND, timestamp, &Entry::Commit(commit).encode())
    };
    let verdicts = [b"n", b"z", b"p"].map(|key| write(&mut replicas, key));
    assert_eq!(verdicts, [Verdict::Aborted, Verdict::Aborted, Verdict::Done]);
    assert_eq!(replicas.apply(SECOND, &Entry::Withdraw(ATTEMPT).encode()), Verdict::Done);
    assert_eq!([b"n", b"z"].map(|key| write(&mut replicas, key)), [Verdict::Done; 2]);
}

#[test]
fn a_decision_cannot_commit_after_a_question_for_its_outcome() {
    let mut replicas = Replicas::new();
    let decision = replicas.prepare(writing(ATTEMPT, &[b"a", b"z"]));
    let question = Entry::Outcome { attempt: ATTEMPT, time_us: 0, checked_at: 1 }.encode();
    assert_eq!(replicas.apply_at(RangeId::FIRST, 10, &question), Verdict::Aborted);
    assert_eq!(replicas.apply_at(RangeId::FIRST, 11, &decision), Verdict::Aborted);
    assert_eq!(replicas.keys(11), Ok(Vec::new()));
}

/// Returns a commit of `a`, and of the key `x` with a timestamp field.
fn with_timestamp_field(transaction: u128) -> Commit<'static> {
    const KEY: &[u8] = b"x\x10_______";
    let field = TimestampField { is_in_key: true, offset: 1, addend: 0, is_inverted: false };
    Commit { fields: vec![(KEY, field)], ..writing(AttemptId { transaction, number: 1 }, &[b"a", KEY]) }
}

#[test]
fn a_key_with_a_timestamp_field_is_read_and_locked_as_its_final_key() {
    const FINAL: &[u8] = b"x\0\0\0\0\0\0\0\x0a";
    let mut replicas = Replicas::new();
    let decision = replicas.prepare(with_timestamp_field(ATTEMPT.transaction));
    let mut timestamp = 10;
    let mut commit = |replicas: &mut Replicas, key, unchanged| {
        timestamp += 1;
        let commit =
            Commit { unchanged, ..writing(AttemptId { transaction: timestamp.into(), number: 2 }, &[key]) };
        replicas.apply_at(SECOND, timestamp, &Entry::Commit(commit).encode())
    };
    assert_eq!(replicas.apply_at(RangeId::FIRST, 10, &decision), Verdict::Done);
    assert_eq!(commit(&mut replicas, FINAL, Vec::new()), Verdict::Aborted);
    assert_eq!(commit(&mut replicas, b"y", vec![Span { from: b"x", to: b"x\x01" }]), Verdict::Aborted);
    assert_eq!(
        commit(&mut replicas, b"y", vec![Span { from: b"x", to: b"x\0\0\0\0\0\0\0\x02" }]),
        Verdict::Done
    );

    let check = |replicas: &Replicas| {
        assert_eq!(replicas.keys(9), Ok(Vec::new()));
        assert_eq!(replicas.keys(10).unwrap(), [&b"a"[..], FINAL]);
        assert!(replicas.snapshot(10).get(FINAL).unwrap().is_some());
        let second = replicas.store.node.replica_of(SECOND).unwrap();
        assert_eq!(
            replicas.snapshot(10).has_conflict_in(&second, 9, |_, _| true, |change| change.key == FINAL),
            Ok(true)
        );
    };
    check(&replicas);
    assert_eq!(
        replicas.apply(SECOND, &Entry::Finish { attempt: ATTEMPT, timestamp: 10 }.encode()),
        Verdict::Done
    );
    check(&replicas);
}

#[test]
fn a_prepared_read_refuses_a_key_that_may_fall_into_it_but_another_such_key_does_not() {
    let mut replicas = Replicas::new();
    replicas.prepare(with_timestamp_field(1));
    let other_key: &[u8] = b"x\x11_______";
    let fields = vec![(other_key, with_timestamp_field(2).fields[0].1)];
    replicas.prepare(Commit { fields, ..writing(ATTEMPT, &[b"b", other_key]) });

    let mut replicas = Replicas::new();
    replicas.prepare(Commit {
        unchanged: vec![Span { from: b"x", to: b"x\x01" }],
        ..writing(ATTEMPT, &[b"b", b"z"])
    });
    let Attempt { prepares, .. } =
        Attempt::new(&replicas.store.node.replica.map(), (with_timestamp_field(1), &[]), false, &[]);
    assert_eq!(replicas.apply(SECOND, &prepares[0].1.entry), Verdict::Aborted);
}
