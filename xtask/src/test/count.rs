//! Counts the results of tests.

use std::{fmt, ops::AddAssign, process::ExitCode};

/// Number of tests that passed, failed and were skipped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TestCount {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) skipped: u64,
}

impl TestCount {
    pub(crate) const SKIPPED: TestCount = TestCount { passed: 0, failed: 0, skipped: 1 };

    pub(crate) fn one(passed: bool) -> TestCount {
        TestCount { passed: passed.into(), failed: (!passed).into(), skipped: 0 }
    }

    /// Counts `result` as one test, and prints its error.
    pub(crate) fn of(result: Result<(), String>) -> TestCount {
        TestCount::one(result.inspect_err(|why| eprintln!("xtask: {why}")).is_ok())
    }

    pub(crate) fn exit_code(self) -> ExitCode {
        if self.failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }
}

impl AddAssign for TestCount {
    fn add_assign(&mut self, other: TestCount) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
    }
}

impl fmt::Display for TestCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed, {} skipped", self.passed, self.failed, self.skipped)
    }
}
