//! Runs the tests of a client that is a Rust crate, and reads their outcomes from the output of the test programs.

use std::{error::Error, path::Path, process::Command};

use super::{LIMIT, outcomes::Outcomes};
use crate::{
    run, target,
    test::programs::{self, Program},
};

/// Compiles and runs the test programs in `source` that Cargo's arguments `programs` select, and returns their outcomes.
/// Crates that need the program `protoc` get the given one.
pub(super) fn run(
    root: &Path,
    source: &Path,
    programs: &[&str],
    protoc: &Path,
) -> Result<Outcomes, Box<dyn Error>> {
    let protoc = format!("env.PROTOC={:?}", protoc.display().to_string());
    let mut output = TestOutput::default();
    for program in build(root, source, &[programs, &["--config", &protoc]].concat())? {
        output.run(&mut program.command());
    }
    Ok(output.outcomes)
}

/// Compiles the test programs in `source` that Cargo's `arguments` select.
pub(super) fn build(root: &Path, source: &Path, arguments: &[&str]) -> Result<Vec<Program>, &'static str> {
    let manifest = source.join("Cargo.toml").display().to_string();
    let target = target(root).join("suites/target").display().to_string();
    let selection = ["--manifest-path", &manifest, "--target-dir", &target];
    programs::build(root, &[arguments, &selection].concat()).ok_or("the client does not compile")
}

/// Collects the outcomes of tests from the output of test programs.
#[derive(Default)]
pub(super) struct TestOutput {
    pub(super) outcomes: Outcomes,
    /// Text that is added to the name of each test.
    pub(super) suffix: String,
    /// The failed test whose output is being read.
    failed: String,
    /// True if the next line is the message of a panic.
    has_panicked: bool,
}

impl TestOutput {
    /// Runs a test program. The tests use the same keys, so they run one after the other.
    pub(super) fn run(&mut self, program: &mut Command) {
        run::lines(program.args(["--test-threads", "1"]), LIMIT, |line| {
            println!("{line}");
            self.read(line);
        });
    }

    /// Reads a line. The outcomes of all tests come first, then the output of those that have failed.
    fn read(&mut self, line: &str) {
        if let Some((name, outcome)) = line.strip_prefix("test ").and_then(|test| test.split_once(" ... ")) {
            let outcome = match outcome {
                "ok" => "passed",
                "FAILED" => "failed",
                _ => "skipped",
            };
            // OpenDAL's test program aligns the outcomes with spaces.
            self.outcomes.add(outcome, &[name.trim_end(), &self.suffix].concat(), "");
        } else if let Some(name) =
            line.strip_prefix("---- ").and_then(|name| name.strip_suffix(" stdout ----"))
        {
            self.failed = [name, &self.suffix].concat();
        } else if self.has_panicked || line.starts_with("Error: ") {
            self.outcomes.add("failed", &self.failed, line);
        }
        self.has_panicked = line.contains(" panicked at ");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcomes_and_reasons_are_read_from_the_output_of_a_test_program() {
        let mut output = TestOutput::default();
        let lines = "running 4 tests
test a ... ok
test b ... FAILED
test c ... ignored
test d ... FAILED

failures:

---- b stdout ----
printed by the test
Error: no such key

---- d stdout ----

thread 'd' (7) panicked at tests/client.rs:9:5:
assertion failed: resp.more()
note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace

failures:
    b
    d

test result: FAILED. 1 passed; 2 failed; 1 ignored; 0 measured; 0 filtered out";
        lines.lines().for_each(|line| output.read(line));
        let report = "passed\ta\nfailed\tb\tError: no such key\nskipped\tc\t\nfailed\td\tassertion failed: resp.more()";
        assert_eq!(output.outcomes, Outcomes::parse(report));
    }
}
