//! Runs random programs on a cluster of three nodes. A program is a random sequence of proposals, reads and faults:
//! syncs are delayed, messages are lost, connections are interrupted, nodes crash, and leaders and members change.
//! Further tests in this file check that the programs find injected bugs.
//!
//! These rules must hold:
//!
//! - No acknowledged entry is lost, and no entry is applied twice.
//! - The proposals that a node makes between two restarts are applied in the order in which the node made them.
//! - The answer to a proposal contains all entries so far. It must be a prefix of the entries at the end of the
//!   program.
//! - A successful read sees every entry that was acknowledged before the read started.
//! - When all faults are repaired, all nodes continue and have the same state.

use std::{
    collections::BTreeSet,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use api::{
    Action, Completion, CompletionQueue, Resource, StateChanges, StateMachine, StateStore,
    conformance::{RecordingStateMachine, SeededRng, TALLY_GROUP, decode_tally},
};
use bytes::Bytes;
use core_types::{Error, NodeId};
use runtime::sync::Mutex;

use super::{cluster::Cluster, power_cut::permit, tiny};
use crate::{Members, Settings};
use multi_raft::settings::InjectedBug;

/// Number of programs that must run without errors. An injected bug must be found within ten times as many programs.
const PROGRAMS: u64 = 40;
const ROUNDS: u64 = 250;

/// The numbers in a node's state machine, for checks by the test. `None` until the node has applied an entry after its
/// start.
pub(super) type View = Arc<Mutex<Option<Vec<u64>>>>;

/// A [`RecordingStateMachine`] whose content the test can see.
#[derive(Default)]
pub(super) struct ObservedStateMachine {
    pub(super) recorder: RecordingStateMachine,
    pub(super) view: View,
    /// Notifications that the state machine has received.
    pub(super) notifications: Arc<Mutex<Vec<Bytes>>>,
}

impl StateMachine for ObservedStateMachine {
    fn apply(&mut self, index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error> {
        let result = self.recorder.apply(index, entry, changes)?;
        *self.view.lock() = Some(decode_tally(&result)?);
        Ok(result)
    }

    fn restore(&mut self, state: Arc<dyn StateStore>) -> Result<(), Error> {
        *self.view.lock() = None;
        self.recorder.restore(state)
    }

    fn memory_bytes(&self) -> usize {
        self.recorder.memory_bytes()
    }

    /// Answers with the note and the number of entries in `view`.
    fn on_notification(&mut self, _: NodeId, note: &[u8]) -> Bytes {
        self.notifications.lock().push(Bytes::copy_from_slice(note));
        let count = self.view.lock().as_ref().map_or(0, Vec::len);
        [note, format!(" after {count}").as_bytes()].concat().into()
    }
}

/// Answers to proposals: the proposed number, and all numbers that the state machine contained after applying it.
#[derive(Default)]
struct Answers {
    of: Mutex<Vec<(u64, Vec<u64>)>>,
}

impl CompletionQueue<Bytes> for Answers {
    fn complete(&self, number: u64, answer: Result<Bytes, Error>) {
        if let Ok(bytes) = answer {
            self.of.lock().push((number, decode_tally(&bytes).unwrap()));
        }
    }
}

/// A read in progress. When the read is answered, the node's state must contain all numbers in `must`.
struct PendingRead {
    must: BTreeSet<u64>,
    view: View,
    /// Numbers that a read should have seen but did not. The numbers are collected here instead of causing a panic,
    /// because the answer may arrive while a node is being dropped.
    missed: Arc<Mutex<Vec<u64>>>,
}

impl CompletionQueue<()> for PendingRead {
    fn complete(&self, _tag: u64, answer: Result<(), Error>) {
        let view = self.view.lock();
        if let (Ok(()), Some(seen)) = (answer, &*view) {
            let missed = self.must.iter().filter(|number| !seen.contains(number));
            self.missed.lock().extend(missed);
        }
    }
}

struct Program {
    cluster: Cluster,
    rng: SeededRng,
    answers: Arc<Answers>,
    missed: Arc<Mutex<Vec<u64>>>,
    next: u64,
    /// Proposed numbers in order. There is one list for each start of each node.
    proposed: Vec<Vec<u64>>,
    /// Index of the list in `proposed` that belongs to the latest start of each node.
    run_of: [usize; 3],
}

impl Program {
    fn new(seed: u64, injected_bug: Option<InjectedBug>) -> Program {
        // The log keeps all entries, so that a replica that lags behind can catch up without a snapshot.
        let mut settings = Settings { injected_bug, ..tiny() };
        settings.tree.memtable_bytes = 1 << 20;
        settings.log.segment_bytes = 1 << 20;
        settings.log.queue_bytes = 1 << 19;
        settings.log_retained_bytes = 64 << 20;
        let cluster = Cluster::with(seed, 3, Members::of((1..=3).map(NodeId)), settings);
        let (answers, missed) = Default::default();
        Program {
            cluster,
            rng: SeededRng(seed),
            answers,
            missed,
            next: 1,
            proposed: vec![vec![]; 3],
            run_of: [0, 1, 2],
        }
    }

    fn any_node(&mut self) -> u64 {
        1 + self.rng.below(3)
    }

    fn propose(&mut self) {
        let (id, number) = (self.any_node(), self.next);
        self.next += 1;
        self.proposed[self.run_of[id as usize - 1]].push(number);
        let store = self.cluster.node(id).store();
        let permit = permit(store, Action::Write, Resource::StateMachine(TALLY_GROUP));
        let entry = Bytes::copy_from_slice(&number.to_le_bytes());
        store.state_machines.propose(
            permit,
            TALLY_GROUP,
            entry.into(),
            Completion::new(self.answers.clone(), number),
        );
    }

    fn read(&mut self) {
        let id = self.any_node();
        let must = self.answers.of.lock().iter().map(|(number, _)| *number).collect();
        let pending_read =
            Arc::new(PendingRead { must, view: self.cluster.view(id), missed: self.missed.clone() });
        let store = self.cluster.node(id).store();
        let permit = permit(store, Action::Read, Resource::StateMachine(TALLY_GROUP));
        store.state_machines.barrier(permit, TALLY_GROUP, Completion::new(pending_read, 0));
    }

    fn crash(&mut self, id: u64) {
        self.cluster.crash(id);
        self.cluster.start(id);
        self.run_of[id as usize - 1] = self.proposed.len();
        self.proposed.push(Vec::new());
    }

    fn cause_fault(&mut self) {
        let id = self.any_node();
        match self.rng.below(10) {
            0..3 => self.crash(id),
            3 => (1..=3).for_each(|id| self.crash(id)),
            4 | 5 => {
                let cut = self.rng.below(2) == 0;
                self.cluster.cut(id, cut);
            }
            6 => {
                let percent = self.rng.below(30);
                self.cluster.lose(percent);
            }
            7 => drop(self.cluster.node(id).transfer_leadership(TALLY_GROUP, NodeId(id))),
            _ => {
                let others = (1..=3).filter(|other| *other != id).map(NodeId);
                let alone = Members { learners: others.clone().collect(), ..Members::of([NodeId(id)]) };
                let two = Members { learners: [NodeId(id)].into(), ..Members::of(others) };
                let wanted = match self.rng.below(3) {
                    0 => alone,
                    1 => two,
                    _ => Members::of((1..=3).map(NodeId)),
                };
                let receiver = self.any_node();
                drop(self.cluster.node(receiver).change_members(TALLY_GROUP, wanted));
            }
        }
    }

    fn round(&mut self) {
        for _ in 0..4 {
            let (id, syncs) = (self.any_node(), self.rng.below(3) > 0);
            self.cluster.step(id, syncs);
        }
        match self.rng.below(20) {
            0..6 => self.propose(),
            6..9 => self.read(),
            9 => self.cause_fault(),
            _ => (1..=3).for_each(|id| self.cluster.tick(id)),
        }
    }

    fn run(mut self) {
        self.cluster.run_ticks(60);
        for _ in 0..ROUNDS {
            self.round();
        }
        self.cluster.lose(0);
        (1..=3).for_each(|id| self.cluster.cut(id, false));
        self.cluster.run_ticks(300);
        self.check();
    }

    fn check(&mut self) {
        let missed = self.missed.lock().clone();
        assert!(missed.is_empty(), "reads did not see acknowledged entries: {missed:?}");
        let leader = self.cluster.leader();
        let all = self.cluster.tally(leader, 0);
        self.cluster.run_ticks(60);
        let unique: BTreeSet<_> = all.iter().collect();
        assert_eq!(unique.len(), all.len(), "an entry was applied twice: {all:?}");
        for (number, seen) in &*self.answers.of.lock() {
            assert!(all.starts_with(seen), "the answer to {number} was {seen:?}, but the history is {all:?}");
            assert_eq!(seen.last(), Some(number));
        }
        for proposed in &self.proposed {
            let order: Vec<_> = all.iter().filter(|number| proposed.contains(number)).collect();
            assert!(order.is_sorted(), "{proposed:?} was applied in the order {order:?}");
        }
        for id in 1..=3 {
            assert_eq!(
                self.cluster.status(id).applied_index,
                self.cluster.status(leader).applied_index,
                "node {id}"
            );
            assert_eq!(self.cluster.view(id).lock().as_ref(), Some(&all), "node {id}");
        }
    }
}

/// Seeds of programs that have found real bugs, with a description of each bug.
const REGRESSIONS: [(u64, &str); 3] = [
    (0, "old voters left the joint configuration before new ones knew of it, and no leader could be elected"),
    (173, "a node became the only voter, and new proposals overtook those that it had already forwarded"),
    (1429, "a leader that had lost its vote answered reads without asking the only voter"),
];

#[test]
fn bugs_that_were_found_stay_fixed() {
    for (seed, description) in REGRESSIONS {
        let program = AssertUnwindSafe(|| Program::new(seed, None).run());
        assert!(catch_unwind(program).is_ok(), "seed {seed}: {description}");
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn no_entry_is_lost_or_applied_twice() {
    for seed in 0..PROGRAMS {
        let program = AssertUnwindSafe(|| Program::new(seed, None).run());
        assert!(catch_unwind(program).is_ok(), "seed {seed}");
    }
}

fn must_find(bug: InjectedBug) {
    let finds = |&seed: &u64| catch_unwind(|| Program::new(seed, Some(bug)).run()).is_err();
    let found = (0..10 * PROGRAMS).find(finds);
    let seed = found.unwrap_or_else(|| panic!("{bug:?} was not found in {} programs", 10 * PROGRAMS));
    println!("{bug:?} was found after {} programs", seed + 1);
}

#[test]
#[ignore = "cargo xtask test --long bugs"]
fn a_forgotten_vote_is_found() {
    must_find(InjectedBug::VoteNotPersisted);
}

#[test]
#[ignore = "cargo xtask test --long bugs"]
fn an_entry_acknowledged_before_it_is_durable_is_found() {
    must_find(InjectedBug::AckBeforeFsync);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_leader_that_counts_itself_too_early_is_found() {
    must_find(InjectedBug::LeaderCountsEarly);
}

#[test]
fn a_read_before_an_entry_of_the_current_term_is_found() {
    must_find(InjectedBug::ReadBeforeOwnTerm);
}

#[test]
#[ignore = "cargo xtask test --long bugs"]
fn a_membership_change_without_both_majorities_is_found() {
    must_find(InjectedBug::NoJointMajority);
}

#[test]
fn a_proposal_that_is_applied_twice_is_found() {
    must_find(InjectedBug::ApplyTwice);
}

#[test]
fn a_log_truncated_past_a_follower_is_found() {
    must_find(InjectedBug::TruncatePastFollower);
}
