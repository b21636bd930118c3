//! `cargo xtask promises`: repeats the tests of the promises with the probe of each protocol alone, and with much data.

use std::{fs, path::Path, process::ExitCode};

use crate::{
    python,
    test::{self, built::Built, report::Report},
};

/// Size of the data that a probe writes before each test.
const MEGABYTES: &str = "100";

/// Runs the tests against a release build, for the named protocols or for all.
pub(crate) fn run(root: &Path, named: &[String]) -> ExitCode {
    let mut protocols = probes(root);
    if protocols.is_empty() || !named.iter().all(|name| protocols.contains(name)) {
        return crate::invalid_args(&format!("the protocols are {}", protocols.join(", ")));
    }
    protocols.retain(|protocol| named.is_empty() || named.contains(protocol));
    let mut report = Report::start();
    let Some(built) = Built::with_release(root, &mut report) else { return report.finish() };
    let mut jobs = Vec::new();
    for protocol in protocols {
        for mut job in built.jobs().into_iter().filter(|job| job.name.starts_with("it::promises::")) {
            job.command.env("HOLDFAST_PROBE", &protocol).env("HOLDFAST_PROBE_MEGABYTES", MEGABYTES);
            job.name += &format!(" ({protocol})");
            jobs.push(job);
        }
    }
    test::execute(root, jobs, &mut report);
    report.finish()
}

/// Returns the names of the protocols that have a probe.
fn probes(root: &Path) -> Vec<String> {
    let files = fs::read_dir(root.join(python::PROGRAMS).join("probes")).into_iter().flatten().flatten();
    let names = files.filter_map(|file| Some(file.file_name().to_str()?.strip_suffix(".py")?.to_owned()));
    let mut names: Vec<String> = names.filter(|name| !name.starts_with('_')).collect();
    names.sort();
    names
}
