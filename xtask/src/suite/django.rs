//! Runs a part of Django's own tests with its runner.

use std::{
    error::Error,
    fs::{self, File},
    path::Path,
    process::Stdio,
};

use super::{LIMIT, outcomes::Outcomes};
use crate::{cluster::Cluster, python, run};

/// Folders with the tests to run.
const LABELS: [&str; 6] = ["basic", "queries", "aggregation", "schema", "migrations", "transactions"];

/// Runs the tests in `source` with the installed Django, and returns their outcomes.
pub(super) fn run(
    root: &Path,
    source: &Path,
    folder: &Path,
    cluster: &Cluster,
) -> Result<Outcomes, Box<dyn Error>> {
    let report = folder.join("report.tsv");
    let mut runner = python::command(root, python::environment(root)?);
    runner.arg(source.join("tests/runtests.py")).args(LABELS);
    runner.args(["--settings=suites.django_settings", "--parallel=1", "--noinput"]);
    runner.envs(cluster.variables()).env("HOLDFAST_TEST_REPORT", &report);
    runner.current_dir(folder).stdin(Stdio::null()).stderr(File::create(folder.join("django.log"))?);
    // The runner also fails if a listed test fails, so only the report tells whether it has run to its end.
    run::lines(&mut runner, LIMIT, |line| println!("{line}"));
    let report = fs::read_to_string(report);
    Ok(Outcomes::parse(&report.map_err(|_| format!("the tests did not finish: see {}", folder.display()))?))
}
