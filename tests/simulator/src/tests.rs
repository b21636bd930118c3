//! Tests the simulator itself: it finds bugs that are injected into a minimal Raft node, it finds no violation without
//! them, and a seed determines a run.

use node::ManualNode;

use crate::{
    coverage::CoveragePoint,
    injected_bugs::Bug,
    minimal_raft::MinimalRaftNode,
    plan::{FaultKind, Scenario, Workload},
    regression_seeds::REGRESSION_SEEDS,
    run::{Options, RunReport, run_with, silence_panics},
};

/// Number of seeds within which a bug must be found.
const SEEDS: u64 = 300;

/// Bugs that the minimal Raft node can have and that random scenarios reveal quickly. For the other bugs, random
/// scenarios take too long in a debug build (see `simulator --bugs`).
const QUICKLY_FOUND: [Bug; 4] =
    [Bug::AckBeforeFsync, Bug::LeaderCountsItselfEarly, Bug::ReadBeforeOwnTerm, Bug::DuplicateApply];

/// Returns a scenario without what the minimal node does not handle: rows, and faults such as a full WAL or a repeated
/// proposal.
fn plan(seed: u64) -> Scenario {
    let mut plan = Scenario::of(seed, 0);
    (plan.workload, plan.takes_nodes_away, plan.purges) = (Workload::Registers, true, false);
    plan.first_members = plan.nodes;
    // Only rows and partitions that move need a longer fault phase.
    plan.storm_us = plan.storm_us.min(8_000_000);
    plan.faults.remove(&FaultKind::DiskFull);
    plan.faults.remove(&FaultKind::Duplicate);
    plan.faults.retain(|fault| !fault.corrupts_disks() && *fault != FaultKind::Members);
    plan
}

fn run_minimal(seed: u64, bug: Option<Bug>) -> RunReport {
    run_with::<MinimalRaftNode>(&plan(seed), Options { bug, ..Options::default() })
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn no_violation_is_found_without_a_bug() {
    for seed in 0..100 {
        let report = run_minimal(seed, None);
        assert_eq!(report.violation, None, "{}", report.plan);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn every_injected_bug_is_found() {
    silence_panics();
    for bug in QUICKLY_FOUND {
        let found = (0..SEEDS).find(|seed| run_minimal(*seed, Some(bug)).violation.is_some());
        let seed = found.unwrap_or_else(|| panic!("not found in {SEEDS} seeds: {bug}"));
        println!("{bug}: {} seeds", seed + 1);
    }
}

/// Number of seeds within which a bug must be found in its own scenario. Most bugs are found by one in ten seeds, but some
/// by one in a hundred (`simulator --bugs --directed`). A seed always gives the same result, so this test can fail only
/// after a change of the code. Then raise the number, if more seeds still find the bug.
const DIRECTED_SEEDS: u64 = 200;

#[test]
#[ignore = "cargo xtask test --long bugs"]
fn every_other_bug_is_found_in_its_own_scenario() {
    find_in_own_scenarios(|bug| {
        bug.as_injected_kafka_bug().is_none() && !bug.is_about_transactions() && !bug.is_about_sql()
    });
}

#[test]
#[ignore = "cargo xtask test --long bugs"]
fn every_bug_of_transactions_is_found_in_its_own_scenario() {
    find_in_own_scenarios(|bug| bug.is_about_transactions());
}

#[test]
#[ignore = "cargo xtask test --long bugs"]
fn every_bug_of_kafka_is_found_in_its_own_scenario() {
    find_in_own_scenarios(|bug| bug.as_injected_kafka_bug().is_some());
}

#[test]
#[ignore = "cargo xtask test --long bugs"]
fn every_bug_of_sql_is_found_in_its_own_scenario() {
    find_in_own_scenarios(|bug| bug.is_about_sql());
}

fn find_in_own_scenarios(is_selected: fn(&&Bug) -> bool) {
    silence_panics();
    let failure = |bug: &Bug| {
        let violation = |seed, injected: Option<Bug>| {
            run_with::<ManualNode>(&bug.scenario(seed), Options { bug: injected, ..Options::default() })
                .violation
        };
        match (0..DIRECTED_SEEDS).find(|seed| violation(*seed, Some(*bug)).is_some()) {
            None => Some(format!("not found in {DIRECTED_SEEDS} seeds: {bug}")),
            Some(seed) => violation(seed, None)
                .map(|it| format!("seed {seed} of the scenario for {bug}, without it: {it}")),
        }
    };
    let failures = Vec::from_iter(Bug::ALL.iter().filter(is_selected).filter_map(failure));
    // The assertion needs the normal output of panics.
    drop(std::panic::take_hook());
    assert_eq!(failures, [""; 0]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_seed_determines_the_run() {
    for seed in 0..5 {
        assert_eq!(run_minimal(seed, None).hash, run_minimal(seed, None).hash);
        let run_single_node = || run_with::<ManualNode>(&Scenario::of(seed, 1), Options::default());
        let (first, second) = (run_single_node(), run_single_node());
        assert_eq!((first.violation, first.hash), (None, second.hash));
    }
    assert_ne!(run_minimal(1, None).hash, run_minimal(2, None).hash);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_run_that_restores_a_point_is_repeatable() {
    let run = |seed| run_with::<ManualNode>(&Bug::ResumedAtMark.scenario(seed), Options::default());
    // The faults of some seeds prevent every restore point.
    let mut runs = (0..5).map(|seed| (seed, run(seed)));
    let (seed, first) =
        runs.find(|(_, it)| it.probes.count(CoveragePoint::PointRestored) == 1).expect("a seed restores");
    assert_eq!((first.violation, first.hash), (None, run(seed).hash));
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn seeds_that_once_found_a_bug_pass() {
    for regression in REGRESSION_SEEDS {
        // These seeds are older than the rounds of erasure, which would change their runs.
        let scenario = Scenario { erases: false, ..Scenario::of(regression.seed, regression.nodes) };
        let report = run_with::<ManualNode>(&scenario, Options::default());
        assert_eq!(report.violation, None, "seed {}: {}", regression.seed, regression.story);
    }
}

#[test]
fn an_explanation_does_not_change_the_run() {
    let explained = run_with::<MinimalRaftNode>(&plan(3), Options { explain: true, bug: None });
    assert!(explained.story.iter().any(|line| line.contains("client 0 asks node")));
    assert_eq!(explained.hash, run_minimal(3, None).hash);
}
