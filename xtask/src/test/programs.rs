//! Compiles the test programs, and lists their tests with their sizes.
//!
//! One `cargo build` of the workspace compiles the server, the simulators and all tests. A build of single packages would
//! select other features for shared dependencies and compile them again, which takes minutes on two cores.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use super::{
    job::{Job, Kind},
    size::Size,
};
use crate::{run, target};

/// Time limit of a build, on a slow and busy machine.
const BUILD_LIMIT: Duration = Duration::from_secs(90 * 60);

/// The packages that the README's command does not compile. Their tests without an attribute run with `--more`.
pub(crate) const MORE_PACKAGES: [&str; 3] = ["bench", "comparisons", "example-protocol"];

/// A compiled test program.
pub(crate) struct Program {
    /// Name of the target, such as `multi_raft`.
    pub(crate) name: String,
    /// Folder of the package, in which the program runs.
    package: PathBuf,
    package_id: String,
    executable: PathBuf,
}

impl Program {
    /// Returns the command that runs all tests of the program.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.package);
        command
    }

    /// Returns the job that runs one test of the program.
    fn job(&self, test: &str, size: Size) -> Job {
        let kind = match self.name.as_str() {
            "it" => Kind::Integration,
            "simulator" | "simulated_servers" => Kind::Simulation,
            _ => Kind::Unit,
        };
        let mut command = self.command();
        command.args(["--include-ignored", "--exact", test]);
        Job { name: format!("{}::{test}", self.name), kind, size, command }
    }

    fn list(&self, flags: &[&str]) -> Result<Vec<String>, String> {
        let list = run::output(self.command().args(["--list", "--format", "terse"]).args(flags))?;
        Ok(list.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }

    /// Returns each test with its size.
    ///
    /// Errors: an ignored test that no command would run.
    fn tests(&self) -> Result<Vec<(String, Size)>, String> {
        let ignored = self.list(&["--ignored"])?;
        // libtest prints the reasons only in a run. The empty name keeps it from running all tests if none is ignored.
        let output = run::output(self.command().args(["--exact", ""]).args(&ignored))?;
        let is_more = MORE_PACKAGES.iter().any(|name| self.package.ends_with(name));
        let mut tests = Vec::new();
        for test in self.list(&[])? {
            let size = if ignored.contains(&test) {
                let start = format!("test {test} ... ignored, ");
                let reason = output.lines().find_map(|line| line.strip_prefix(&start)).unwrap_or_default();
                Size::of_ignored(reason).map_err(|why| format!("{}::{test}: {why}", self.name))?
            } else {
                Some(if is_more { Size::More } else { Size::Quick })
            };
            tests.extend(size.map(|size| (test, size)));
        }
        Ok(tests)
    }
}

/// A test program of the workspace, with its tests.
pub(crate) struct TestProgram {
    program: Program,
    pub(crate) tests: Vec<(String, Size)>,
}

impl TestProgram {
    /// Returns the argument for Cargo's `--package`.
    pub(crate) fn package_id(&self) -> &str {
        &self.program.package_id
    }

    pub(crate) fn jobs(&self) -> impl Iterator<Item = Job> {
        self.tests.iter().map(|(test, size)| self.program.job(test, *size))
    }
}

/// Compiles the tests of the packages in `selection`, and the programs that it names.
pub(crate) fn build_tests(root: &Path, selection: &[&str]) -> Result<Vec<TestProgram>, String> {
    let programs = build(root, &[selection, &["--tests"]].concat()).ok_or("the tests do not compile")?;
    programs.into_iter().map(|program| Ok(TestProgram { tests: program.tests()?, program })).collect()
}

/// Compiles the server with `--release`, and returns its path.
pub(crate) fn build_release(root: &Path) -> Result<PathBuf, String> {
    build(root, &["--release"]).ok_or("the server does not compile")?;
    Ok(target(root).join("release/holdfast"))
}

/// Compiles the targets that `selection` names. Returns the test programs, or `None` if the compilation fails.
pub(crate) fn build(root: &Path, selection: &[&str]) -> Option<Vec<Program>> {
    let mut programs = Vec::new();
    let mut cargo = run::cargo(root);
    cargo.arg("build").args(selection).arg("--message-format=json-render-diagnostics");
    let built = run::lines(&mut cargo, BUILD_LIMIT, |line| programs.extend(program(line)));
    built.then_some(programs)
}

/// Returns the test program that a message of cargo describes. Returns `None` for other messages.
fn program(message: &str) -> Option<Program> {
    let message: serde_json::Value = serde_json::from_str(message).ok()?;
    if message["reason"] != "compiler-artifact" || message["profile"]["test"] != true {
        return None;
    }
    Some(Program {
        name: message["target"]["name"].as_str()?.to_owned(),
        package: Path::new(message["manifest_path"].as_str()?).parent()?.to_owned(),
        package_id: message["package_id"].as_str()?.to_owned(),
        executable: PathBuf::from(message["executable"].as_str()?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_test_programs_are_taken_from_the_messages_of_the_build() {
        let message = |test: bool, executable: &str| {
            format!(
                r#"{{"reason":"compiler-artifact","manifest_path":"/x/tests/integration/Cargo.toml","profile":{{"test":{test}}},
                    "package_id":"x","target":{{"name":"it","kind":["test"]}},"executable":{executable}}}"#
            )
        };
        let job =
            program(&message(true, r#""/x/target/it""#)).expect("a test program").job("a::b", Size::Quick);
        assert_eq!((job.name.as_str(), job.kind), ("it::a::b", Kind::Integration));
        assert_eq!(job.command.get_current_dir(), Some(Path::new("/x/tests/integration")));
        assert!(program(&message(false, r#""/x/target/it""#)).is_none());
        assert!(program(&message(true, "null")).is_none());
        assert!(program("not json").is_none());
    }
}
