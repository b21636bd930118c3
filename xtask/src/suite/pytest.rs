//! Runs the tests of a Python client with pytest.

use std::{
    error::Error,
    fs::{self, File},
    io::Write,
    path::Path,
    process::Stdio,
};

use super::{LIMIT, outcomes::Outcomes};
use crate::{cluster::Cluster, python, run};

/// Tests that pytest runs.
pub(super) struct Pytest {
    /// Plugin in [`python::PROGRAMS`] that makes the tests use Holdfast.
    pub(super) plugin: &'static str,
    /// Folder with the tests to run.
    pub(super) tests: &'static str,
}

impl Pytest {
    /// Runs the tests in `folder`, which contains the client's files, and returns their outcomes.
    pub(super) fn run(
        &self,
        root: &Path,
        interpreter: &Path,
        folder: &Path,
        cluster: &Cluster,
    ) -> Result<Outcomes, Box<dyn Error>> {
        let report = folder.join("report.tsv");
        let mut log = File::create(folder.join("pytest.log"))?;
        let mut pytest = python::command(root, interpreter);
        pytest.args(["-m", "pytest", "-p", self.plugin, "-p", "no:cacheprovider"]);
        pytest.args(["-q", "--disable-warnings", "--show-capture=no", "--continue-on-collection-errors"]);
        pytest.args(["--rootdir", self.tests, self.tests]);
        pytest.envs(cluster.variables()).env("HOLDFAST_TEST_REPORT", &report);
        // cqlsh keeps its history in the home folder.
        pytest.env("HOME", folder).current_dir(folder).stdin(Stdio::null()).stderr(log.try_clone()?);
        // pytest also fails if a listed test fails, so only the report tells whether it has run to its end.
        run::lines(&mut pytest, LIMIT, |line| {
            if line.ends_with("%]") {
                println!("{line}");
            }
            // The log is only for people. A full disk also prevents the report.
            let _ = writeln!(log, "{line}");
        });
        let report = fs::read_to_string(report);
        Ok(Outcomes::parse(&report.map_err(|_| format!("pytest did not finish: see {}", folder.display()))?))
    }
}
