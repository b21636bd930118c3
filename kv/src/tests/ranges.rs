//! Applies entries to the replicas of two ranges in a chosen order, and checks what readers see. The simulator tests the leaders.

use api::{ReadTier, ScanDirection, StateChanges, StateMachine};
use bytes::Bytes;
use replicated_state::testing::MemoryState;
use runtime::{Clock, Entropy};

use crate::{
    KvError, KvStore, RangeId, Settings,
    attempt_entries::AttemptEntries,
    entry::{Collect, Commit, Entry, Span, Stamp, Verdict},
    records::AttemptId,
    snapshot::Snapshot,
};

const ATTEMPT: AttemptId = AttemptId { transaction: 7, number: 1 };
const SECOND: RangeId = RangeId(1);

/// The replicas of one node. The second range begins at `m`.
struct Replicas {
    store: KvStore,
    machines: Vec<Box<dyn StateMachine>>,
}

impl Replicas {
    fn new() -> Replicas {
        let settings = Settings { splits: vec![b"m".into()], ..Settings::default() };
        let store = KvStore::new(Clock::simulated(0), Entropy::seeded(1), settings);
        let mut machines = store.state_machines();
        machines.iter_mut().for_each(|machine| machine.restore(MemoryState::default().handle()).unwrap());
        Replicas { store, machines }
    }

    fn apply(&mut self, range: RangeId, entry: &[u8]) -> Verdict {
        Verdict::decode(&self.machines[range.0 as usize].apply(0, entry, &mut StateChanges::new()).unwrap())
    }

    fn apply_at(&mut self, range: RangeId, timestamp: u64, entry: &[u8]) -> Verdict {
        self.apply(range, &Stamp { epoch: 0, timestamp }.before(entry))
    }

    /// Prepares `commit` in the second range. Returns the decision of the first one.
    fn prepare(&mut self, commit: Commit<'_>) -> Bytes {
        let AttemptEntries { prepares, decision } =
            AttemptEntries::new(&self.store.node.ranges, commit, false);
        assert_eq!((prepares.len(), decision.0), (1, RangeId::FIRST));
        assert_eq!(self.apply(prepares[0].0, &prepares[0].1.entry), Verdict::Done);
        decision.1.entry
    }

    fn snapshot(&self, timestamp: u64) -> Snapshot<'_> {
        Snapshot { ranges: &self.store.node.ranges, timestamp, tier: ReadTier::Disk }
    }

    /// Returns all keys at `timestamp`, as if the leaders had allowed that. Both scans and single reads must agree.
    fn keys(&self, timestamp: u64) -> Result<Vec<Bytes>, KvError> {
        self.store.node.ranges.all().iter().for_each(|range| range.replica.set_readable(timestamp, 0));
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
    Commit { attempt, writes: keys.iter().map(|key| (*key, Some(&b"1"[..]))).collect(), ..Commit::default() }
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
fn a_reader_needs_the_deciding_range_only_for_prepared_keys() {
    let mut replicas = Replicas::new();
    replicas.prepare(writing(ATTEMPT, &[b"a", b"z"]));
    assert_eq!(replicas.snapshot(5).get(b"y"), Err(KvError::ReplicaBehind(SECOND)));
    replicas.store.node.ranges.get(SECOND).replica.set_readable(5, 0);
    assert_eq!(replicas.snapshot(5).get(b"y"), Ok(None));
    assert_eq!(replicas.snapshot(5).get(b"z"), Err(KvError::ReplicaBehind(RangeId::FIRST)));
}

#[test]
fn prepared_reads_and_writes_refuse_other_commits_until_they_are_withdrawn() {
    let mut replicas = Replicas::new();
    let unchanged = vec![Span { from: &b"c"[..], to: b"p" }];
    replicas.prepare(Commit { unchanged, ..writing(ATTEMPT, &[b"a", b"z"]) });
    let mut timestamp = 0;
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
    let question = Entry::Outcome { attempt: ATTEMPT, time_us: 0, checked_at: 0 }.encode();
    assert_eq!(replicas.apply_at(RangeId::FIRST, 10, &question), Verdict::Aborted);
    assert_eq!(replicas.apply_at(RangeId::FIRST, 11, &decision), Verdict::Aborted);
    assert_eq!(replicas.keys(11), Ok(Vec::new()));
}
