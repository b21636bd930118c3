//! Compares random transactions with a model that keeps every committed state.

use std::{collections::BTreeMap, time::Duration};

use api::ReadTier;
use runtime::Entropy;

use super::cluster::{Fault, NODES, TestCluster};
use crate::{InjectedKvBug, KvError, KvSavepoint, KvTransaction, Settings, testing::MemoryFile};

type Key = Vec<u8>;
type Writes = BTreeMap<Key, Option<Vec<u8>>>;

struct ModelCommit {
    timestamp: u64,
    writes: Writes,
    /// All keys after the commit.
    state: BTreeMap<Key, Vec<u8>>,
}

#[derive(Clone, Default)]
struct ModelFootprint {
    writes: Writes,
    /// Ranges that were read and checked.
    unchanged: Vec<(Key, Key)>,
    not_deleted: Vec<Key>,
}

struct Open {
    transaction: KvTransaction,
    node: usize,
    snapshot: u64,
    footprint: ModelFootprint,
    savepoints: Vec<(KvSavepoint, ModelFootprint)>,
}

struct Run {
    cluster: TestCluster,
    entropy: Entropy,
    commits: Vec<ModelCommit>,
    /// Numbers of commits, of conflicts and of snapshots that were too old.
    counts: [usize; 3],
}

impl Run {
    fn below(&self, bound: usize) -> usize {
        self.entropy.below(bound as u64) as usize
    }

    /// Returns one of 40 keys, many of which begin with another one.
    fn key(&self) -> Key {
        (0..self.below(4).max(self.below(4))).map(|_| [0, 1, 0xff][self.below(3)]).collect()
    }

    fn newest(&self, node: usize) -> u64 {
        self.cluster.group().nodes[node].kv.node.replica.newest()
    }

    fn state_at(&self, timestamp: u64) -> &BTreeMap<Key, Vec<u8>> {
        &self.commits.iter().rfind(|commit| commit.timestamp <= timestamp).unwrap().state
    }

    /// Returns the result that a validation up to the timestamp `until` must have.
    fn expected(&self, snapshot: u64, footprint: &ModelFootprint, until: u64) -> Result<(), KvError> {
        let later =
            self.commits.iter().filter(|commit| snapshot < commit.timestamp && commit.timestamp <= until);
        let conflicts = later.flat_map(|commit| &commit.writes).any(|(key, value)| {
            footprint.writes.contains_key(key)
                || footprint.unchanged.iter().any(|(from, to)| from <= key && key < to)
                || (value.is_none() && footprint.not_deleted.contains(key))
        });
        if conflicts { Err(KvError::Conflict) } else { Ok(()) }
    }

    /// Compares a result with the model's. Returns whether it is a success.
    fn compare<T: PartialEq + std::fmt::Debug>(
        &mut self,
        snapshot: u64,
        actual: Result<T, KvError>,
        expected: Result<T, KvError>,
    ) -> bool {
        if actual == Err(KvError::SnapshotTooOld) {
            let group = self.cluster.group();
            assert!(snapshot < group.nodes[group.leader].kv.node.replica.horizon());
            self.counts[2] += 1;
        } else {
            assert_eq!(actual, expected);
            self.counts[1] += usize::from(actual.is_err());
        }
        actual.is_ok()
    }

    fn read(&mut self, open: &mut Open) -> bool {
        let (from, is_range) = (self.key(), self.below(3) == 0);
        let to = if is_range { self.key() } else { [&from[..], &[0]].concat() };
        let direction =
            if self.below(2) == 0 { api::ScanDirection::Forward } else { api::ScanDirection::Backward };
        let read = |tier| -> Result<Vec<(Key, Vec<u8>)>, KvError> {
            if is_range {
                let found = open.transaction.scan_in(direction, &from, &to, tier)?;
                let found = found.map(|found| found.map(|(key, value)| (key.into(), value.into())));
                Ok(direction.arrange(found.collect::<Result<Vec<_>, _>>()?.into_iter()).collect())
            } else {
                Ok(Vec::from_iter(
                    open.transaction.get(&from, tier)?.map(|value| (from.clone(), value.into())),
                ))
            }
        };
        let actual = match read(ReadTier::Memory) {
            Err(KvError::WouldBlock) => read(ReadTier::Disk),
            actual => actual,
        };
        let mut expected = self.state_at(open.snapshot).clone();
        apply(&mut expected, &open.footprint.writes);
        expected.retain(|key, _| from <= *key && *key < to);
        if self.below(3) == 0 {
            if is_range {
                open.transaction.check_range(&from, &to);
            } else {
                open.transaction.check_key(&from);
            }
            open.footprint.unchanged.push((from, to));
        }
        self.compare(open.snapshot, actual, Ok(expected.into_iter().collect()))
    }

    async fn commit(&mut self, open: Open) {
        let Open { transaction, node, snapshot, footprint, .. } = open;
        assert_eq!(transaction.has_changes(), !footprint.writes.is_empty());
        if footprint.writes.is_empty() {
            return transaction.commit().await.unwrap();
        }
        while self.below(8) == 0 {
            let faults = [Fault::Refused, Fault::EntryLost, Fault::AnswerLost, Fault::Late, Fault::Twice];
            self.cluster.group().faults.push_back(faults[self.below(faults.len())]);
        }
        let result = match transaction.commit().await {
            // The history that would tell the outcome is gone. In this test it was gone before the commit.
            Err(KvError::OutcomeUnknown(_)) => Err(KvError::SnapshotTooOld),
            result => result,
        };
        self.cluster.group().faults.clear();
        if self.compare(snapshot, result, self.expected(snapshot, &footprint, u64::MAX)) {
            // A serial replay at this position reads the same values.
            let mut state = self.state_at(u64::MAX).clone();
            for (from, to) in footprint.unchanged.into_iter().filter(|(from, to)| from < to) {
                assert!(state.range(from.clone()..to.clone()).eq(self.state_at(snapshot).range(from..to)));
            }
            apply(&mut state, &footprint.writes);
            self.commits.push(ModelCommit { timestamp: self.newest(node), writes: footprint.writes, state });
            self.counts[0] += 1;
        }
    }

    /// Executes one random operation. Returns the transaction unless it has ended.
    async fn step(&mut self, mut open: Open) -> Option<Open> {
        match self.below(28) {
            24.. => open.transaction.spill(MemoryFile::default).unwrap(),
            0..=6 => return self.read(&mut open).then_some(open),
            7..=11 => {
                let (key, value) = (self.key(), self.entropy.bytes::<3>()[..self.below(4)].to_vec());
                (0..self.below(8).saturating_sub(3))
                    .for_each(|_| open.transaction.put(key.clone(), vec![9]).unwrap());
                open.transaction.put(key.clone(), value.clone()).unwrap();
                open.footprint.writes.insert(key, Some(value));
            }
            12 | 13 => {
                let key = self.key();
                open.transaction.delete(key.clone()).unwrap();
                open.footprint.writes.insert(key, None);
            }
            14 => {
                let key = self.key();
                open.transaction.check_not_deleted(&key);
                open.footprint.not_deleted.push(key);
            }
            15 | 16 => open.savepoints.push((open.transaction.savepoint(), open.footprint.clone())),
            17 => {
                open.savepoints.truncate(1 + self.below(3));
                match open.savepoints.last().cloned() {
                    Some((savepoint, footprint)) if self.below(2) == 0 => {
                        open.transaction.undo(savepoint);
                        open.footprint = footprint;
                    }
                    Some((savepoint, footprint)) => {
                        open.transaction.roll_back_to(savepoint);
                        open.footprint.writes = footprint.writes;
                    }
                    None => {}
                }
            }
            18 | 19 => {
                let (newest, moves) = (self.newest(open.node), self.below(2) == 0);
                let result =
                    if moves { open.transaction.refresh().await } else { open.transaction.validate().await };
                if self.compare(open.snapshot, result, self.expected(open.snapshot, &open.footprint, newest))
                    && moves
                {
                    open.snapshot = newest;
                }
            }
            _ => {
                self.commit(open).await;
                return None;
            }
        }
        Some(open)
    }

    async fn disturb(&mut self, open: &mut [Option<Open>]) {
        let node = self.below(NODES);
        match self.below(9) {
            0 => {
                open.iter_mut().for_each(|slot| drop(slot.take_if(|open| open.node == node)));
                self.cluster.group().restart(node);
            }
            1 | 2 => self.cluster.group().send_snapshot(node),
            3 => self.cluster.group().elect(node),
            4 => self.cluster.group().settle(),
            5 => self.cluster.group().nodes[node].disk.set_cold(20),
            6 => self.cluster.group().nodes[node].kv.node.replica.free_written_batch(),
            _ => self.cluster.collect_after(0).await,
        }
    }
}

fn apply(state: &mut BTreeMap<Key, Vec<u8>>, writes: &Writes) {
    for (key, value) in writes {
        match value {
            Some(value) => state.insert(key.clone(), value.clone()),
            None => state.remove(key),
        };
    }
}

async fn run(seed: u64, injected_bug: Option<InjectedKvBug>) -> [usize; 3] {
    let (history_ms, window_changes) = ([60, 400][seed as usize % 2], [1, 8, 1_000][seed as usize % 3]);
    let mut run = Run {
        cluster: TestCluster::with(
            Settings { history_ms, window_changes, injected_bug, ..Settings::default() },
            seed,
        ),
        entropy: Entropy::seeded(!seed),
        commits: vec![ModelCommit { timestamp: 0, writes: Writes::new(), state: BTreeMap::new() }],
        counts: [0; 3],
    };
    let mut slots: [Option<Open>; 6] = Default::default();
    for _ in 0..3_000 {
        run.cluster.clock.advance(Duration::from_millis(run.entropy.below(3)));
        if run.below(12) == 0 {
            run.disturb(&mut slots).await;
        }
        // Transactions in the later slots are slower.
        let slot = &mut slots[run.below(6).min(run.below(6))];
        *slot = match slot.take() {
            Some(open) => run.step(open).await,
            None => {
                let node = run.below(NODES);
                let (transaction, snapshot) = (run.cluster.begin(node).await, run.newest(node));
                assert!(snapshot >= run.commits.last().unwrap().timestamp);
                Some(Open {
                    transaction,
                    node,
                    snapshot,
                    footprint: Default::default(),
                    savepoints: Vec::new(),
                })
            }
        };
    }
    // Only the progress and the current values outlive the history.
    run.cluster.collect_after(1).await;
    assert_eq!(run.cluster.records(), 1 + run.state_at(u64::MAX).len());
    run.counts
}

fn run_seed(seed: u64, injected_bug: Option<InjectedKvBug>) -> [usize; 3] {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(run(seed, injected_bug))
}

#[test]
fn random_transactions_read_and_conflict_as_in_the_model() {
    let counts: Vec<_> = (0..12).map(|seed| run_seed(seed, None)).collect();
    let totals = [0, 1, 2].map(|kind| counts.iter().map(|counts| counts[kind]).sum::<usize>());
    assert!(totals.iter().all(|total| *total > 50), "{totals:?}");
}

#[test]
#[cfg(debug_assertions)]
fn the_model_finds_the_injected_bugs() {
    for bug in [
        InjectedKvBug::TrustLocks,
        InjectedKvBug::LoseWindow,
        InjectedKvBug::ForgetOutcome,
        InjectedKvBug::ReviveUndone,
        InjectedKvBug::ValidateWithoutRuns,
    ] {
        let finds = |seed| std::panic::catch_unwind(|| run_seed(seed, Some(bug))).is_err();
        assert!((0..6).any(finds), "{bug:?}");
    }
}
