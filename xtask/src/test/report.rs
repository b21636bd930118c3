//! Measures the steps of a command, and ends its output with the slowest tests, the times, the failures and the count.

use std::{
    cmp::Reverse,
    process::ExitCode,
    time::{Duration, Instant},
};

use super::{
    count::TestCount,
    failures,
    job::{JobOutcome, Kind},
};

/// Number of slowest tests that the report names.
const SLOWEST: usize = 20;

/// The results of a command so far.
pub(crate) struct Report {
    started: Instant,
    steps: Vec<(&'static str, Duration, TestCount)>,
    outcomes: Vec<JobOutcome>,
}

impl Report {
    pub(crate) fn start() -> Report {
        Report { started: Instant::now(), steps: Vec::new(), outcomes: Vec::new() }
    }

    /// Runs a step, and keeps its time and its count.
    pub(crate) fn step(&mut self, name: &'static str, run: impl FnOnce() -> TestCount) {
        println!("== {name}");
        let started = Instant::now();
        let count = run();
        self.steps.push((name, started.elapsed(), count));
    }

    /// Runs a step whose result later steps need. An error counts as a failed test.
    pub(crate) fn require<T>(
        &mut self,
        name: &'static str,
        run: impl FnOnce() -> Result<T, String>,
    ) -> Option<T> {
        let mut result = None;
        self.step(name, || TestCount::of(run().map(|value| result = Some(value))));
        result
    }

    /// Runs a step that executes jobs, and returns their outcomes.
    pub(crate) fn tests(&mut self, run: impl FnOnce() -> Vec<JobOutcome>) -> &[JobOutcome] {
        let mut outcomes = Vec::new();
        self.step("run", || {
            outcomes = run();
            sum(outcomes.iter().map(|outcome| outcome.count))
        });
        let first = self.outcomes.len();
        self.outcomes.extend(outcomes);
        &self.outcomes[first..]
    }

    /// Returns the number of steps so far.
    pub(crate) fn steps(&self) -> usize {
        self.steps.len()
    }

    /// Returns the sum of the counts from the step with the number `first` on.
    pub(crate) fn count_from(&self, first: usize) -> TestCount {
        sum(self.steps[first..].iter().map(|(_, _, count)| *count))
    }

    /// Prints the report, and returns the exit code of the command.
    pub(crate) fn finish(mut self) -> ExitCode {
        self.outcomes.sort_by_key(|outcome| Reverse(outcome.elapsed));
        if self.outcomes.len() > SLOWEST {
            println!("== slowest tests");
            for JobOutcome { name, elapsed, cpu, .. } in &self.outcomes[..SLOWEST] {
                println!("{:5} s {:5} s CPU  {name}", elapsed.as_secs(), cpu.as_secs());
            }
        }
        self.print_times();
        for outcome in self.outcomes.iter().filter(|outcome| outcome.count.skipped > 0) {
            println!("skipped {}: {}", outcome.name, outcome.remark().unwrap_or_default());
        }
        for outcome in self.outcomes.iter().filter(|outcome| outcome.count.failed > 0) {
            println!("FAILED {}\n    {}", outcome.name, failures::summary(&outcome.output).join("\n    "));
        }
        let total = self.count_from(0);
        println!("{total}");
        total.exit_code()
    }

    fn print_times(&self) {
        println!("== times");
        for (name, elapsed, count) in &self.steps {
            let verdict = if count.failed > 0 { ": FAILED" } else { "" };
            println!("{:5} s  {name}{verdict}", elapsed.as_secs());
        }
        // The kinds run at the same time, so only their processor times can be told apart.
        for kind in Kind::ALL {
            let outcomes = || self.outcomes.iter().filter(|outcome| outcome.kind == kind);
            let (tests, cpu) = (outcomes().count(), outcomes().map(|outcome| outcome.cpu).sum::<Duration>());
            if tests > 0 {
                println!("{:15} s CPU  {}: {tests} tests", cpu.as_secs(), kind.name());
            }
        }
        println!("{:5} s  in all", self.started.elapsed().as_secs());
    }
}

fn sum(counts: impl Iterator<Item = TestCount>) -> TestCount {
    let mut total = TestCount::default();
    counts.for_each(|count| total += count);
    total
}
