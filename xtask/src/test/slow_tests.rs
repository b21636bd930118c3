//! Reads and writes the list of the slow tests. The queue starts them first, so that none of them runs alone at the end.
//!
//! `cargo xtask test --record` writes the list. `cargo xtask check` leaves out some slow tests, so record on a quiet machine.

use std::{collections::BTreeMap, fs, path::Path};

use super::job::JobOutcome;

/// Each line has the name of a test and its seconds.
const FILE: &str = "xtask/slow-tests.tsv";

/// Minimum time of a slow test, in seconds.
const SLOW_SECONDS: u64 = 10;

/// The recorded seconds of each slow test.
pub(crate) struct SlowTests(BTreeMap<String, u64>);

impl SlowTests {
    pub(crate) fn read(root: &Path) -> SlowTests {
        let text = fs::read_to_string(root.join(FILE)).unwrap_or_default();
        let rows = text.lines().filter_map(|line| line.split_once('\t'));
        SlowTests(rows.filter_map(|(name, seconds)| Some((name.to_owned(), seconds.parse().ok()?))).collect())
    }

    /// Returns `None` for a test that is quick or new.
    pub(crate) fn seconds(&self, test: &str) -> Option<u64> {
        self.0.get(test).copied()
    }

    /// Replaces the list with the slow tests among `outcomes`.
    pub(crate) fn record(root: &Path, outcomes: &[JobOutcome]) -> Result<(), String> {
        let slow = outcomes.iter().filter(|outcome| outcome.elapsed.as_secs() >= SLOW_SECONDS);
        let mut rows: Vec<String> =
            slow.map(|outcome| format!("{}\t{}\n", outcome.name, outcome.elapsed.as_secs())).collect();
        rows.sort();
        fs::write(root.join(FILE), rows.concat()).map_err(|error| format!("{FILE}: {error}"))
    }
}
