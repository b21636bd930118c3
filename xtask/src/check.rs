//! `cargo xtask check`: runs the tests that a change can have broken. It only names the long ones.

mod packages;
mod selection;

use std::{
    collections::BTreeSet,
    path::Path,
    process::{Command, ExitCode},
};

use self::{
    packages::Packages,
    selection::{INTEGRATION_TESTS, Selection},
};
use crate::{
    console, run,
    test::{
        self,
        built::Built,
        clients::Tools,
        report::Report,
        source_checks::{clippy, fmt},
        times::TestTimes,
    },
    tidy,
};

/// Checks all that differs from `commit`. By default, checks all that is not pushed yet.
pub(crate) fn run(root: &Path, commit: Option<String>) -> ExitCode {
    let base = commit.unwrap_or_else(|| unpushed_base(root));
    let mut report = Report::start();
    let Some(selection) = report.require("select", || select(root, &base)) else { return report.finish() };
    report.step("fmt", || fmt(root));
    report.step("tidy", || tidy::run(root));
    report.step("console", || console::check(root));
    report.step("clippy", || clippy(root));
    if let Some(built) = Built::new(root, &mut report, Tools::All) {
        let (times, mut jobs) = (TestTimes::read(root).unwrap_or_default(), built.jobs());
        let all = jobs.len();
        jobs.retain(|job| selection.contains(&job.name, times.seconds(job.size, &job.name)));
        let long =
            BTreeSet::from_iter(jobs.extract_if(.., |job| job.size.is_long()).map(|job| job.size.command()));
        println!("{} of {all} tests are selected", jobs.len());
        if let Some(protocol) = selection.only_protocol() {
            jobs.iter_mut().for_each(|job| _ = job.command.env("HOLDFAST_PROBE", protocol));
        }
        test::execute(root, jobs, &mut report);
        long.iter().for_each(|command| println!("the change also touches `{command}`"));
    }
    report.finish()
}

/// Returns the last commit that this branch shares with its remote branch, or else with `main`.
fn unpushed_base(root: &Path) -> String {
    let shared = |other| git(root, &["merge-base", "HEAD", other]).ok()?.pop();
    shared("@{upstream}").or_else(|| shared("main")).unwrap_or_else(|| "HEAD".to_owned())
}

fn select(root: &Path, base: &str) -> Result<Selection, String> {
    let mut changed = git(root, &["diff", "--name-only", "--no-renames", base, "--"])?;
    changed.extend(git(root, &["ls-files", "--others", "--exclude-standard"])?);
    println!("{} files differ from {base}", changed.len());
    let metadata = run::output(run::cargo(root).args(["metadata", "--no-deps", "--format-version", "1"]))?;
    let packages = Packages::parse(&metadata).ok_or("cannot read the output of `cargo metadata`")?;
    let mut selection = Selection::new(packages);
    for file in &changed {
        selection.add(file, &readers(root, file));
    }
    Ok(selection)
}

/// Returns the Rust files that name `file` at the end of a string, and the integration tests that import from its module.
fn readers(root: &Path, file: &str) -> Vec<String> {
    // Git fails if it finds nothing.
    let grep = |pattern: String, files| {
        git(root, &["grep", "--untracked", "-lE", "-e", &pattern, "--", files]).unwrap_or_default()
    };
    let Some(path) = file.strip_suffix(".rs") else {
        return grep(format!("[\"/]{}\"", file.rsplit('/').next().unwrap_or(file)), "*.rs");
    };
    let Some(path) = path.strip_prefix(INTEGRATION_TESTS) else { return Vec::new() };
    let module = path.split('/').take(2).last().unwrap_or(path);
    [grep(format!("\\b{module}::"), INTEGRATION_TESTS), grep(format!("it/{path}.rs\""), "*.rs")].concat()
}

/// Returns the lines that a command of Git prints.
fn git(root: &Path, args: &[&str]) -> Result<Vec<String>, String> {
    let output = run::output(Command::new("git").current_dir(root).args(args))?;
    Ok(output.lines().map(str::to_owned).collect())
}
