//! `cargo xtask test --long`: runs parts of the long tests on optimized builds, and notes the result of each.

use std::{path::Path, time::Instant};

use super::{
    built::Built,
    count::TestCount,
    job::{self, Job, Kind},
    long_runs::LongRun,
    report::Report,
    runner,
    size::{LongPart, Profile, RELEASE, Size},
    source_checks::{deny, doc},
};

/// Runs the tests of `parts` that match `filters`. Returns `None` after reporting why a part cannot run.
pub(crate) fn run(
    root: &Path,
    parts: &[LongPart],
    filters: &[&str],
    is_recording: bool,
    report: &mut Report,
) -> Option<()> {
    for &part in parts {
        println!("== part {}", part.name);
        let long_run = LongRun::begin(root, part);
        let jobs = build_jobs(root, part, report)?;
        if !filters.is_empty() {
            let jobs = report.require("filter", || job::matching(jobs, filters))?;
            runner::run_some(root, jobs, is_recording, report);
            continue;
        }
        let (started, first_step) = (Instant::now(), report.steps());
        if part == RELEASE {
            report.step("doc", || doc(root));
            report.step("deny", || deny(root));
        }
        runner::run_size(root, Size::Long(part), jobs, is_recording, report);
        let noted = long_run.finish(root, started.elapsed(), report.count_from(first_step));
        report.step("note the result", || TestCount::of(noted));
    }
    Some(())
}

fn build_jobs(root: &Path, part: LongPart, report: &mut Report) -> Option<Vec<Job>> {
    let built = match part.profile {
        Profile::Release => Built::with_release(root, report)?,
        Profile::Sim => Built::optimized(root, report)?,
    };
    let size = Size::Long(part);
    let is_repeated = |job: &Job| part == RELEASE && job.kind == Kind::Integration && !job.size.is_long();
    let jobs = built.jobs().into_iter().filter(|job| job.size == size || is_repeated(job));
    Some(jobs.map(|job| Job { size, ..job }).collect())
}
