//! `cargo xtask check`: runs the tests that a change can have broken.

mod packages;
mod selection;

use std::{
    path::Path,
    process::{Command, ExitCode},
};

use self::{packages::Packages, selection::Selection};
use crate::{
    run,
    test::{self, Built, report::Report, slow_tests::SlowTests},
};

/// Checks all that differs from the commit in `args`. By default, checks all that is not pushed yet.
pub(crate) fn run(root: &Path, args: &[&str]) -> ExitCode {
    let base = match args {
        [] => unpushed_base(root),
        [base] if !base.starts_with('-') => (*base).to_owned(),
        _ => return crate::usage(),
    };
    let mut report = Report::start();
    let Some(selection) = report.require("select", || select(root, &base)) else { return report.finish() };
    test::check_sources(root, &mut report);
    if let Some(built) = Built::new(root, &mut report, true) {
        let (slow_tests, mut jobs) = (SlowTests::read(root), built.jobs());
        let all = jobs.len();
        jobs.retain(|job| selection.contains(&job.name, slow_tests.seconds(&job.name)));
        println!("{} of {all} tests are selected", jobs.len());
        if let Some(protocol) = selection.only_protocol() {
            jobs.iter_mut().for_each(|job| _ = job.command.env("HOLDFAST_PROBE", protocol));
        }
        test::execute(root, jobs, &mut report);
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
        // Tests name their client programs and documents at the end of a string. Git fails if it finds nothing.
        let quoted = format!("{}\"", file.rsplit('/').next().unwrap_or(file));
        let readers = git(root, &["grep", "--untracked", "-lF", "-e", &quoted, "--", "*.rs"]);
        selection.add(file, &readers.unwrap_or_default());
    }
    Ok(selection)
}

/// Returns the lines that a command of Git prints.
fn git(root: &Path, args: &[&str]) -> Result<Vec<String>, String> {
    let output = run::output(Command::new("git").current_dir(root).args(args))?;
    Ok(output.lines().map(str::to_owned).collect())
}
