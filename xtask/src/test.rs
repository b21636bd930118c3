//! `cargo xtask test`: checks the sources, builds the test programs, and runs the tests of one [`Size`] from one queue.

pub(crate) mod built;
pub(crate) mod clients;
pub(crate) mod count;
mod failures;
pub(crate) mod job;
mod long;
mod long_runs;
pub(crate) mod programs;
mod queue;
mod ram_disk;
pub(crate) mod report;
mod runner;
mod seeds;
pub(crate) mod size;
pub(crate) mod source_checks;
pub(crate) mod times;

use std::{path::Path, process::ExitCode};

pub(crate) use self::runner::execute;
use self::{
    built::Built,
    clients::Tools,
    job::{Job, Kind},
    report::Report,
    size::{LONG_PARTS, Size},
    source_checks::{clippy, deny, doc, fmt, mypy, ruff},
};
use crate::{
    args::{TestArgs, borrowed},
    console, invalid_args, tidy,
};

/// Runs the tests or the check that `args` names.
pub(crate) fn run(root: &Path, args: &TestArgs) -> ExitCode {
    let (is_recording, filters) = (args.record, borrowed(&args.filters));
    let mut report = Report::start();
    match args.name.as_deref() {
        None if args.more => _ = run_more(root, is_recording, &mut report),
        None if args.long => _ = long::run(root, &LONG_PARTS, &[], is_recording, &mut report),
        None => _ = run_quick(root, is_recording, &mut report),
        Some(name) if args.long => {
            let Some(part) = LONG_PARTS.into_iter().find(|part| part.name == name) else {
                return invalid_args(&format!(
                    "the parts are {}",
                    LONG_PARTS.map(|part| part.name).join(", ")
                ));
            };
            long::run(root, &[part], &filters, is_recording, &mut report);
        }
        Some("fmt") => report.step("fmt", || fmt(root)),
        Some("ruff") => report.step("ruff", || ruff(root)),
        Some("mypy") => report.step("mypy", || mypy(root)),
        Some("doc") => report.step("doc", || doc(root)),
        Some("deny") => report.step("deny", || deny(root)),
        Some("tidy") => report.step("tidy", || tidy::run(root)),
        Some("console") => report.step("console", || console::check(root)),
        Some("clippy") => report.step("clippy", || clippy(root)),
        Some(name) => {
            let Some(kind) = Kind::ALL.into_iter().find(|kind| kind.name() == name) else {
                return invalid_args(&format!(
                    "`{name}` is no check and no kind of tests; see `cargo xtask help test`"
                ));
            };
            run_named(root, kind, &filters, is_recording, &mut report);
        }
    }
    report.finish()
}

/// Runs the README's command. Like the following functions, it returns `None` after reporting why no test can run.
fn run_quick(root: &Path, is_recording: bool, report: &mut Report) -> Option<()> {
    let built = Built::for_quick_tests(root, report, |report| {
        report.step("fmt", || fmt(root));
        report.step("tidy", || tidy::run(root));
    })?;
    runner::run_size(root, Size::Quick, built.jobs_of(Size::Quick), is_recording, report);
    Some(())
}

fn run_more(root: &Path, is_recording: bool, report: &mut Report) -> Option<()> {
    let built = Built::after(root, report, Tools::All, |report| {
        report.step("console", || console::check(root));
        report.step("ruff", || ruff(root));
        report.step("mypy", || mypy(root));
        report.step("clippy", || clippy(root));
    })?;
    runner::run_size(root, Size::More, built.jobs_of(Size::More), is_recording, report);
    Some(())
}

/// Runs the tests of `kind` that match `filters`, without optimization. Long tests run only if no others match.
fn run_named(
    root: &Path,
    kind: Kind,
    filters: &[&str],
    is_recording: bool,
    report: &mut Report,
) -> Option<()> {
    let tools = if kind == Kind::Integration { Tools::All } else { Tools::None };
    let jobs = Built::new(root, report, tools)?.jobs().into_iter().filter(|job| job.kind == kind);
    let named = report.require("filter", || job::matching(jobs, filters))?;
    let (long, others): (Vec<Job>, _) = named.into_iter().partition(|job| job.size.is_long());
    if others.is_empty() {
        execute(root, long, report);
    } else {
        long.iter().for_each(|job| println!("left out: {} ({})", job.name, job.size.command()));
        runner::run_some(root, others, is_recording, report);
    }
    Some(())
}
