//! `cargo xtask promises`: repeats the tests of the promises with the probe of each protocol alone, and with much data.

use std::{fs, path::Path, process::ExitCode, time::Instant};

use crate::{
    python, run, target,
    test::{self, TestCount},
};

/// Size of the data that a probe writes before each test.
const MEGABYTES: &str = "100";

/// Runs the tests against a release build, for the named protocols or for all.
pub(crate) fn run(root: &Path, named: &[&str]) -> ExitCode {
    let mut protocols = probes(root);
    if protocols.is_empty() || !named.iter().all(|name| protocols.iter().any(|known| known == name)) {
        return crate::usage();
    }
    protocols.retain(|protocol| named.is_empty() || named.contains(&protocol.as_str()));
    let is_built = run::succeeds(run::cargo(root).args(["build", "--release"]));
    let Some(programs) = test::build_product(root).filter(|_| is_built) else { return ExitCode::FAILURE };
    let (mut total, mut results) = (TestCount::default(), Vec::new());
    for protocol in protocols {
        let started = Instant::now();
        let count = test::integration(root, &programs, |command| {
            command.arg("promises::").env("HOLDFAST_BIN", target(root).join("release/holdfast"));
            command.env("HOLDFAST_PROBE", &protocol).env("HOLDFAST_PROBE_MEGABYTES", MEGABYTES);
        });
        results.push(format!("{protocol}: {count}, in {} s", started.elapsed().as_secs()));
        total.add(count);
    }
    println!("{}\n{total}", results.join("\n"));
    total.exit_code()
}

/// Returns the names of the protocols that have a probe.
fn probes(root: &Path) -> Vec<String> {
    let files = fs::read_dir(root.join(python::PROGRAMS).join("probes")).into_iter().flatten().flatten();
    let names = files.filter_map(|file| Some(file.file_name().to_str()?.strip_suffix(".py")?.to_owned()));
    let mut names: Vec<String> = names.filter(|name| !name.starts_with('_')).collect();
    names.sort();
    names
}
