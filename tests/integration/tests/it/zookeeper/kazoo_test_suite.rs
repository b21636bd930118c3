//! Runs kazoo's own test suite with a cluster of three Holdfast nodes instead of ZooKeeper.
//!
//! `python/suites/kazoo_plugin.py` makes kazoo's test harness start and stop Holdfast instead of a Java process, and reports
//! the outcome of each test. The tests that do not pass must be exactly those in `python/suites/not_passing/kazoo.tsv`, which
//! gives the reasons. Any other failure is a bug of Holdfast. If a listed test passes, its line must be removed.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::Path,
    process::{Command, ExitStatus, Stdio},
    thread,
    time::Duration,
};

use crate::{
    harness::{self, Process, TestDir, program, server},
    need_python,
};

/// Time limit for the test suite, on a busy machine. Half of the suite's time is waiting.
const LIMIT: Duration = Duration::from_secs(15 * 60);

/// Time limit for pytest to stop its servers after an interrupt.
const STOP_LIMIT: Duration = Duration::from_secs(40);

/// Number of nodes in each cluster that the tests use.
const NODES: usize = 3;

/// Number of tests in kazoo 2.11.0, of which 487 pass.
const TESTS: usize = 493;

#[test]
#[ignore = "cargo xtask test --long clients"]
fn kazoos_own_tests_pass_except_the_listed_ones() {
    need_python!();
    let listed = outcomes(include_str!("../../../python/suites/not_passing/kazoo.tsv"));
    // The folder contains the logs of pytest, and is kept if this test fails.
    let test_dir = TestDir::new("kazoo-own");
    // Most of the time is waiting. So the two halves of the suite run at the same time, each with its own servers.
    let found = thread::scope(|scope| {
        let slow = scope.spawn(|| run(&test_dir.path().join("slow")));
        let mut found = run(&test_dir.path().join("quick"));
        found.extend(slow.join().unwrap());
        found
    });
    let passed = found.values().filter(|outcome| *outcome == "passed").count();
    let rest: BTreeMap<String, String> = found
        .iter()
        .filter(|(_, outcome)| *outcome != "passed")
        .map(|(a, b)| (a.clone(), b.clone()))
        .collect();
    assert_eq!(rest, listed, "{passed} passed; left: tests that did not pass; right: tests that are listed");
    assert_eq!(found.len(), TESTS);
}

/// Parses a report into the outcome of each test, by name.
fn outcomes(report: &str) -> BTreeMap<String, String> {
    let line = |line: &str| {
        let mut fields = line.split('\t');
        let (outcome, name) = (fields.next().unwrap(), fields.next().unwrap());
        (name.to_owned(), outcome.to_owned())
    };
    report.lines().map(line).collect()
}

/// Runs one half of the suite in the new folder `folder`. The folder's name selects the half: `slow` or `quick`.
/// Returns the outcomes that the plugin reports.
fn run(folder: &Path) -> BTreeMap<String, String> {
    fs::create_dir(folder).unwrap();
    let (report, output) = (folder.join("report"), folder.join("pytest.log"));
    let mut command = Command::new(program::interpreter().expect("the test calls `need_python!` first"));
    command.args([
        "-m",
        "pytest",
        "-p",
        "suites.kazoo_plugin",
        "-p",
        "no:cacheprovider",
        "-q",
        "-W",
        "ignore",
    ]);
    command.args(["--pyargs", "kazoo.tests"]).env("HOLDFAST_KAZOO_HALF", folder.file_name().unwrap());
    command.env("HOLDFAST_BIN", server::binary()).env("HOLDFAST_TEST_REPORT", &report);
    command.env("HOLDFAST_KAZOO_NODES", NODES.to_string());
    command
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .env("PYTHONPATH", harness::root().join("tests/integration/python"));
    // The data of the servers, and all other files of the tests, go into the folder.
    command.env("TMPDIR", folder).current_dir(folder).stdin(Stdio::null());
    let file = File::create(&output).unwrap();
    command.stdout(file.try_clone().unwrap()).stderr(file);
    let status = ends(Process::start(command));
    // Exit code 0 means that all tests passed, and 1 that some failed. Any other code means that the tests did not run.
    let ran = status.is_some_and(|status| matches!(status.code(), Some(0 | 1)));
    assert!(ran, "{status:?}: {}", fs::read_to_string(&output).unwrap_or_default());
    outcomes(&fs::read_to_string(&report).unwrap())
}

/// Waits for pytest to end. After the time limit pytest is interrupted, so that it stops its servers.
fn ends(mut pytest: Process) -> Option<ExitStatus> {
    let ended = pytest.ends_within(LIMIT);
    if ended.is_none() {
        pytest.signal("INT");
        pytest.ends_within(STOP_LIMIT);
    }
    ended
}
