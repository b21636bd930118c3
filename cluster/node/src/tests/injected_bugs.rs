//! Checks that the tests in `power_cut` find injected bugs.

use std::panic::catch_unwind;

use super::power_cut::program;
use multi_raft::settings::InjectedBug;

/// Number of random programs. At least one of them must find the bug.
const PROGRAMS: u64 = 100;

fn must_find(bug: InjectedBug) {
    let found = (0..PROGRAMS).find(|&seed| catch_unwind(|| program(seed, Some(bug), None)).is_err());
    let seed = found.unwrap_or_else(|| panic!("{bug:?} was not found in {PROGRAMS} programs"));
    println!("{bug:?} was found after {} programs", seed + 1);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_log_truncated_at_the_applied_index_is_found() {
    must_find(InjectedBug::TrimAtApplied);
}

#[test]
fn an_applied_index_that_lags_behind_its_state_is_found() {
    must_find(InjectedBug::IndexLags);
}
