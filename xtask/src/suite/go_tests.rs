//! Runs tests that are written in Go and start etcd servers: those of etcd itself, and of Vitess.
//!
//! The tests start their servers with a program `etcd`. Here, this program starts Holdfast.

use std::{env, error::Error, fs, os::unix::fs::symlink, path::Path, process::Command, time::Duration};

use super::{LIMIT, outcomes::Outcomes};
use crate::{python, run};

/// Program in [`python::PROGRAMS`] that starts Holdfast with the options of etcd.
const ETCD: &str = "suites/etcd_program.py";

/// Time limit of a test. The tests themselves have shorter ones.
const TEST_LIMIT: Duration = Duration::from_secs(120);

/// Tests in a Go package.
pub(super) struct GoTests {
    /// Folder of the module in the repository.
    pub(super) module: &'static str,
    /// Folder of the package in the module.
    pub(super) package: &'static str,
    /// Module that contains `etcdctl`, if the tests need it. They then have an option for the folder of the programs.
    pub(super) etcdctl: Option<&'static str>,
    /// Regular expression that selects the tests to run by their names.
    pub(super) selection: &'static str,
}

impl GoTests {
    /// Runs the tests with the server `binary`, and returns their outcomes. `source` is the repository, and `folder` is
    /// for new files.
    pub(super) fn run(
        &self,
        root: &Path,
        source: &Path,
        folder: &Path,
        binary: &Path,
    ) -> Result<Outcomes, Box<dyn Error>> {
        run::can_run("go", "version")?;
        let programs = folder.join("programs");
        fs::create_dir(&programs)?;
        symlink(binary, programs.join("holdfast"))?;
        symlink(root.join(python::PROGRAMS).join(ETCD), programs.join("etcd"))?;
        // The workspace of the repository also contains modules that the tests do not need.
        let go = |module: &str| {
            let mut go = Command::new("go");
            go.current_dir(source.join(module)).env("GOWORK", "off");
            go
        };
        if let Some(module) = self.etcdctl
            && !run::succeeds(go(module).arg("build").arg("-o").arg(programs.join("etcdctl")))
        {
            return Err("etcdctl does not compile".into());
        }
        let program = programs.join("tests");
        let mut build = go(self.module);
        if !run::succeeds(build.args(["test", "-c", "-tags=e2e", "-o"]).arg(&program).arg(self.package)) {
            return Err("the tests do not compile".into());
        }
        let other_programs = env::var_os("PATH").unwrap_or_default();
        let path = env::join_paths([programs.clone()].into_iter().chain(env::split_paths(&other_programs)))?;
        let tests = |option: &str, selection: &str| {
            let mut tests = Command::new(&program);
            tests.current_dir(source.join(self.module).join(self.package)).env("PATH", &path);
            tests.arg(option).arg(selection).arg("-test.v");
            if self.etcdctl.is_some() {
                // Of the variants with TLS, those with certificates from files are enough.
                tests.arg("-bin-dir").arg(&programs).env("E2E_TEST_MINIMAL", "true");
            }
            tests
        };
        let mut names = Vec::new();
        run::lines(&mut tests("-test.list", self.selection), LIMIT, |name| names.push(name.to_owned()));
        let mut output = TestOutput::default();
        // Each test has a process of its own, because the tests are skipped after one that has not ended properly.
        for name in names {
            run::lines(&mut tests("-test.run", &format!("^{name}$")), TEST_LIMIT, |line| {
                if output.read(line) {
                    println!("{line}");
                }
            });
        }
        Ok(output.outcomes)
    }
}

/// Collects the outcomes of tests from their output.
#[derive(Default)]
struct TestOutput {
    outcomes: Outcomes,
    /// First error of the current test.
    error: String,
    /// True if the next line continues the error.
    continues: bool,
}

impl TestOutput {
    /// Reads a line. Returns whether it contains the outcome of a test. The parts of a test have no outcomes of their own.
    fn read(&mut self, line: &str) -> bool {
        if let Some((outcome, name)) = line.strip_prefix("--- ").and_then(|result| result.split_once(": ")) {
            let name = name.split(' ').next().unwrap_or_default();
            let error = std::mem::take(&mut self.error);
            let (outcome, reason) = match outcome {
                "PASS" => ("passed", ""),
                "FAIL" => ("failed", &*error),
                _ => ("skipped", ""),
            };
            self.outcomes.add(outcome, name, reason);
            return true;
        }
        let error = line.trim_start().strip_prefix("Error:").filter(|_| self.error.is_empty());
        if let Some(text) = error.or(Some(line).filter(|_| self.continues)) {
            self.error.push_str(text.trim());
            // The text of an error follows in the next line.
            self.continues = self.error.ends_with(':');
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcomes_and_reasons_are_read_from_the_output_of_the_tests() {
        let mut output = TestOutput::default();
        let lines = "=== RUN   TestA
--- PASS: TestA (0.21s)
=== RUN   TestB
=== RUN   TestB/one
    b_test.go:12:
        \tError Trace:\tb_test.go:12
        \tError:      \tReceived unexpected error:
        \t            \tno such key
        \tError:      \tanother one
--- FAIL: TestB (1.50s)
    --- FAIL: TestB/one (1.50s)
=== RUN   TestC
    c_test.go:7:
--- SKIP: TestC (0.00s)
FAIL";
        let results = lines.lines().filter(|line| output.read(line)).count();
        assert_eq!(results, 3);
        let report = "passed\tTestA\nfailed\tTestB\tReceived unexpected error:no such key\nskipped\tTestC\t";
        assert_eq!(output.outcomes, Outcomes::parse(report));
    }
}
