//! Tests that the rules suffice, that each of them is needed, and that the lesson is true.

use crate::{
    SEEDS, lesson,
    omission::Omission,
    search,
    textbook::{Fault, Protocol, Run, State},
};

/// Maximum number of steps in a counterexample.
const SHORT_STEPS: usize = 40;

#[test]
fn the_first_seeds_keep_the_invariants() {
    let totals = search::find(None, 500).unwrap_or_else(|counterexample| panic!("{counterexample}"));
    assert!(totals.two_phase_commits > 0, "{totals:?}");
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn all_rules_together_keep_the_invariants() {
    let totals = search::find(None, 20_000).unwrap_or_else(|counterexample| panic!("{counterexample}"));
    assert!(totals.two_phase_commits > 5_000 && totals.unknown_commits > 1_000, "{totals:?}");
}

#[test]
#[ignore = "cargo xtask test --long bugs"]
fn a_short_run_fails_without_each_rule() {
    for omission in Omission::ALL {
        let counterexample = search::find(Some(*omission), SEEDS).expect_err(omission.text());
        assert!(counterexample.steps <= SHORT_STEPS, "{omission:?}: {counterexample}");
    }
}

#[test]
fn two_phase_commit_can_block_and_three_phase_commit_can_disagree() {
    let judge = |protocol, fault| {
        let ends = Vec::from_iter((0..=6).map(|orders| Run::new(protocol, fault, orders).states));
        let blocks = ends.iter().flatten().any(|state| !state.is_final());
        (
            blocks,
            ends.iter().any(|states| states.contains(&State::Committed) && states.contains(&State::Aborted)),
        )
    };
    let faults = [Fault::Death, Fault::Partition];
    assert_eq!(faults.map(|fault| judge(Protocol::TwoPhase, fault)), [(true, false), (true, false)]);
    assert_eq!(faults.map(|fault| judge(Protocol::ThreePhase, fault)), [(false, false), (false, true)]);
}

#[test]
fn the_lesson_shows_the_runs_as_they_are() {
    for run in lesson::runs() {
        assert!(include_str!("../../../docs/learn/transactions.md").contains(&run), "the page lacks:\n{run}");
    }
}
