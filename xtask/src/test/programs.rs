//! Compiles the test programs, and lists their tests.
//!
//! One `cargo build` of the workspace compiles the server, the simulators and all tests. A build of single packages would
//! select other features for shared dependencies and compile them again, which takes minutes on two cores.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use super::job::{Job, Part};
use crate::{run, target};

/// Time limit of a build, on a slow and busy machine.
const BUILD_LIMIT: Duration = Duration::from_secs(90 * 60);

/// The programs that tests start.
const BINARIES: [&str; 4] = ["holdfast", "holdfast-with-notes", "simulator", "simulated-servers"];

/// A compiled test program.
pub(crate) struct Program {
    /// Name of the target, such as `multi_raft`.
    pub(crate) name: String,
    /// Folder of the package, in which the program runs.
    package: PathBuf,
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
    pub(crate) fn job(&self, test: &str) -> Job {
        let part = match self.name.as_str() {
            "it" => Part::Integration,
            "simulator" | "simulated_servers" => Part::Simulation,
            _ => Part::Unit,
        };
        let mut command = self.command();
        command.args(["--exact", test]);
        Job { name: format!("{}::{test}", self.name), part, command }
    }

    fn tests(&self) -> Result<Vec<String>, String> {
        let list = run::output(self.command().args(["--list", "--format", "terse"]))?;
        Ok(list.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }
}

/// Compiles all that the tests run. Returns each test program with the names of its tests.
pub(crate) fn build_workspace(root: &Path) -> Result<Vec<(Program, Vec<String>)>, String> {
    let mut selection = vec!["--workspace", "--tests"];
    selection.extend(BINARIES.into_iter().flat_map(|name| ["--bin", name]));
    let programs = build(root, &selection).ok_or("the workspace does not compile")?;
    programs.into_iter().map(|program| program.tests().map(|tests| (program, tests))).collect()
}

/// Compiles the server as the README's first command does, and returns its path.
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
                    "target":{{"name":"it","kind":["test"]}},"executable":{executable}}}"#
            )
        };
        let job = program(&message(true, r#""/x/target/it""#)).expect("a test program").job("a::b");
        assert_eq!((job.name.as_str(), job.part), ("it::a::b", Part::Integration));
        assert_eq!(job.command.get_current_dir(), Some(Path::new("/x/tests/integration")));
        assert!(program(&message(false, r#""/x/target/it""#)).is_none());
        assert!(program(&message(true, "null")).is_none());
        assert!(program("not json").is_none());
    }
}
