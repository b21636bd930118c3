//! Runs tests in the order of their recorded times, and keeps these records complete.

use std::{cmp::Reverse, path::Path};

use super::{
    count::TestCount,
    job::{Job, JobOutcome},
    queue,
    report::Report,
    size::Size,
    times::TestTimes,
};
use crate::target;

/// Runs `jobs`, which are all tests of `size`. Then records their times if asked, and checks that the records describe these tests.
pub(crate) fn run_size(root: &Path, size: Size, jobs: Vec<Job>, is_recording: bool, report: &mut Report) {
    let outcomes = execute(root, jobs, report);
    let recorded = if is_recording {
        TestTimes::update(root, |times| times.record_size(size, outcomes))
    } else {
        Ok(())
    };
    let result = recorded.and_then(|()| TestTimes::read(root)?.check_complete(size, outcomes));
    report.step("recorded times", || TestCount::of(result));
}

/// Runs `jobs`, which are only some tests of their sizes, and records their times if asked.
pub(crate) fn run_some(root: &Path, jobs: Vec<Job>, is_recording: bool, report: &mut Report) {
    let outcomes = execute(root, jobs, report);
    if is_recording {
        let result = TestTimes::update(root, |times| times.record_tests(outcomes));
        report.step("recorded times", || TestCount::of(result));
    }
}

/// Runs `jobs`. The slow ones start first, so that none of them runs alone at the end.
pub(crate) fn execute<'a>(root: &Path, mut jobs: Vec<Job>, report: &'a mut Report) -> &'a [JobOutcome] {
    let times = TestTimes::read(root).unwrap_or_default();
    jobs.sort_by_cached_key(|job| Reverse(times.seconds(job.size, &job.name)));
    report.tests(|| queue::run(jobs, &target(root).join("tmp")))
}
