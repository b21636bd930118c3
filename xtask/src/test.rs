//! `cargo xtask test`: runs all tests in several parts. Counts the tests of each part and measures its time.
//!
//! One `cargo build` of all targets compiles the product, its tests and its tools. The test programs are then run
//! directly. A separate `cargo test --package X` for each part would select other features for shared dependencies and
//! compile them again, which takes minutes on two cores.

use std::{
    fmt,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    time::{Duration, Instant},
};

use crate::{failures::Failures, go, in_ci, java, node, python, root, run, s3, simulator, target, tidy};

/// Time limit of one test program. The longest program, `it`, needs less than half of this time.
const PROGRAM_LIMIT: Duration = Duration::from_secs(25 * 60);

/// Number of integration tests that run at once. This is more than the two cores for which the tests are designed,
/// because many tests wait for a session to expire or for a server to start.
const INTEGRATION_THREADS: &str = "4";

/// Cargo arguments that select all packages except the simulators, which are built with optimisation and simulated
/// sockets.
const PRODUCT: [&str; 5] = ["--workspace", "--exclude", "simulator", "--exclude", "simulated-servers"];

/// A test that cannot run on this machine prints this text, and the reason, to standard output.
const SKIP_MARK: &str = "holdfast-test-skipped:";

/// Finds or downloads the client libraries for a language. Returns their folder, or what is missing on the machine.
type Clients = fn(&Path) -> Result<PathBuf, String>;

/// Languages whose tests are skipped if the language is not installed, and the variables that name the folders of their
/// client libraries to the tests.
const OPTIONAL_CLIENTS: [(&str, &str, Clients); 3] = [
    ("Java", "HOLDFAST_JAVA", java::clients),
    ("Node.js", "HOLDFAST_NODE", node::clients),
    ("Go", "HOLDFAST_GO", go::clients),
];

/// Number of tests that passed, failed and were skipped.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct TestCount {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) skipped: u64,
    /// Number of tests of the running program that have printed [`SKIP_MARK`]. libtest counts these tests as passed.
    marked: u64,
    /// A few lines about each test that has panicked.
    summaries: Vec<String>,
}

impl TestCount {
    pub(crate) fn one(passed: bool) -> TestCount {
        TestCount { passed: passed.into(), failed: (!passed).into(), ..TestCount::default() }
    }

    pub(crate) fn add(&mut self, other: TestCount) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
        self.summaries.extend(other.summaries);
    }

    pub(crate) fn exit_code(&self) -> ExitCode {
        if self.failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    /// Evaluates a line that a test program printed: libtest's result, or a skip mark.
    fn read(&mut self, line: &str) {
        if let Some(counts) = line.strip_prefix("test result: ") {
            let counts = counts.split_once(". ").map_or("", |(_, counts)| counts);
            for part in counts.split("; ") {
                match part.split_once(' ').and_then(|(n, what)| Some((n.parse::<u64>().ok()?, what))) {
                    Some((n, "passed")) => self.passed += n.saturating_sub(std::mem::take(&mut self.marked)),
                    Some((n, "failed")) => self.failed += n,
                    Some((n, "ignored")) => self.skipped += n,
                    _ => {}
                }
            }
        } else if line.contains(SKIP_MARK) {
            self.skipped += 1;
            self.marked += 1;
        }
    }
}

impl fmt::Display for TestCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed, {} skipped", self.passed, self.failed, self.skipped)
    }
}

/// Runs the parts that `args` names, or all parts.
pub(crate) fn run(args: &[&str]) -> ExitCode {
    let (only, filter) = match args {
        [] => (None, None),
        [part @ ("fmt" | "clippy" | "tidy" | "unit" | "sim" | "it")] => (Some(*part), None),
        ["it", filter] => (Some("it"), Some(*filter)),
        _ => return crate::usage(),
    };
    let root = root();
    let wants = |name: &str| only.is_none_or(|only| only == name);
    let mut total = TestCount::default();
    let mut seconds = Vec::new();
    let mut part = |name: &'static str, run: &mut dyn FnMut() -> TestCount| {
        println!("== {name}");
        let started = Instant::now();
        let count = run();
        let took = started.elapsed().as_secs();
        println!("-- {name}: {count}, in {took} s");
        total.add(count);
        seconds.push(format!("{name} {took}"));
    };
    if wants("fmt") {
        part("fmt", &mut || {
            TestCount::one(run::succeeds(run::cargo(&root).args(["fmt", "--all", "--check"])))
        });
    }
    if wants("tidy") {
        part("tidy", &mut || tidy::run(&root));
    }
    if wants("clippy") {
        part("clippy", &mut || clippy(&root));
    }
    if wants("unit") || wants("it") {
        let mut programs = None;
        part("build", &mut || {
            programs = build_product(&root);
            TestCount::one(programs.is_some())
        });
        let programs = programs.unwrap_or_default();
        if wants("unit") && !programs.is_empty() {
            part("unit", &mut || unit(&programs));
        }
        if wants("it") && !programs.is_empty() {
            part("it", &mut || integration(&root, &programs, |command| _ = command.args(filter)));
        }
    }
    if wants("sim") {
        part("sim", &mut || simulator::test(&root));
    }
    total.summaries.iter().for_each(|summary| println!("{summary}"));
    println!("seconds: {}", seconds.join(", "));
    println!("{total}");
    total.exit_code()
}

/// Runs clippy over the product and its tests. Tests are exempt from the rules of `clippy.toml` by an attribute in each
/// crate.
fn clippy(root: &Path) -> TestCount {
    let mut cargo = run::cargo(root);
    cargo.args(["clippy", "--quiet"]).args(PRODUCT).args(["--all-targets", "--", "-D", "warnings"]);
    TestCount::one(run::succeeds(&mut cargo))
}

/// A compiled test program.
pub(crate) struct Program {
    name: String,
    /// Folder of the package, in which the program runs.
    package: PathBuf,
    executable: PathBuf,
    /// `test` for an integration test, else `lib` or `bin`.
    kind: String,
}

impl Program {
    fn is_integration(&self) -> bool {
        self.name == "it" && self.kind == "test"
    }

    /// Returns the command that runs all tests of the program.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.package);
        command
    }

    /// Runs all tests of the program, and counts them.
    pub(crate) fn run(&self) -> TestCount {
        println!("-- {} ({})", self.name, self.kind);
        execute(&mut self.command())
    }
}

/// Compiles the product with its tests and tools: see [`build`].
pub(crate) fn build_product(root: &Path) -> Option<Vec<Program>> {
    build(root, &[&PRODUCT[..], &["--all-targets"]].concat())
}

/// Compiles the packages that `selection` names. Returns the test programs, or `None` if the compilation fails.
pub(crate) fn build(root: &Path, selection: &[&str]) -> Option<Vec<Program>> {
    let mut programs = Vec::new();
    let mut cargo = run::cargo(root);
    cargo.arg("build").args(selection).arg("--message-format=json-render-diagnostics");
    let built = run::lines(&mut cargo, PROGRAM_LIMIT, |line| programs.extend(program(line)));
    built.then_some(programs)
}

/// Returns the test program that a message of cargo describes. Returns `None` for other messages.
fn program(message: &str) -> Option<Program> {
    let message: serde_json::Value = serde_json::from_str(message).ok()?;
    if message["reason"] != "compiler-artifact" || message["profile"]["test"] != true {
        return None;
    }
    let mut package = PathBuf::from(message["manifest_path"].as_str()?);
    package.pop();
    Some(Program {
        name: message["target"]["name"].as_str()?.to_owned(),
        kind: message["target"]["kind"][0].as_str()?.to_owned(),
        executable: PathBuf::from(message["executable"].as_str()?),
        package,
    })
}

/// Runs every test program except the integration tests.
fn unit(programs: &[Program]) -> TestCount {
    let mut count = TestCount::default();
    for program in programs.iter().filter(|program| !program.is_integration()) {
        count.add(program.run());
    }
    count
}

/// Runs the integration tests with what they need: the server's binary, a Python interpreter with the client libraries,
/// the S3 servers, and the client libraries for other languages that are installed.
pub(crate) fn integration(
    root: &Path,
    programs: &[Program],
    customize: impl FnOnce(&mut Command),
) -> TestCount {
    let Some(program) = programs.iter().find(|program| program.is_integration()) else {
        eprintln!("xtask: cargo built no integration tests");
        return TestCount::one(false);
    };
    let mut command = program.command();
    command.args(["--test-threads", INTEGRATION_THREADS]);
    command.env("HOLDFAST_BIN", target(root).join("debug/holdfast"));
    for (variable, interpreter) in
        [("HOLDFAST_PYTHON", python::environment(root)), ("HOLDFAST_MOTO", s3::moto(root))]
    {
        match interpreter {
            Ok(interpreter) => {
                command.env(variable, interpreter);
            }
            Err(why) => {
                eprintln!("xtask: no Python environment: {why}");
                if in_ci() {
                    return TestCount::one(false);
                }
            }
        }
    }
    match s3::minio(root) {
        Ok(minio) => {
            command.env("HOLDFAST_MINIO", minio);
        }
        Err(why) => eprintln!("xtask: no MinIO: {why}"),
    }
    for (language, variable, clients) in OPTIONAL_CLIENTS {
        match clients(root) {
            Ok(folder) => {
                command.env(variable, folder);
            }
            Err(why) => eprintln!("xtask: no {language} clients: {why}"),
        }
    }
    customize(&mut command);
    execute(&mut command)
}

/// Runs a test program, prints its output, and counts its tests. A program that fails without naming a test, because it
/// was killed or does not start, counts as one failure.
fn execute(command: &mut Command) -> TestCount {
    let (mut count, mut failures) = (TestCount::default(), Failures::default());
    let succeeded = run::lines(command, PROGRAM_LIMIT, |line| {
        println!("{line}");
        count.read(line);
        failures.read(line);
    });
    count.summaries = failures.summaries();
    if !succeeded && count.failed == 0 {
        count.failed = 1;
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_lines_and_skips_are_counted() {
        let mut count = TestCount::default();
        count.read("running 4 tests");
        count.read("test a ... holdfast-test-skipped: no Python");
        count.read(
            "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 9 filtered out; finished in 0.1s",
        );
        count.read("test result: FAILED. 2 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out");
        assert_eq!(count, TestCount { passed: 4, failed: 1, skipped: 2, ..TestCount::default() });
        assert_eq!(count.to_string(), "4 passed, 1 failed, 2 skipped");
    }

    #[test]
    fn only_test_programs_are_taken_from_the_messages_of_the_build() {
        let message = |test: bool, executable: &str| {
            format!(
                r#"{{"reason":"compiler-artifact","manifest_path":"/x/tests/integration/Cargo.toml","profile":{{"test":{test}}},
                    "target":{{"name":"it","kind":["test"]}},"executable":{executable}}}"#
            )
        };
        let found = program(&message(true, r#""/x/target/it""#)).expect("a test program");
        assert!(found.is_integration());
        assert_eq!(found.package, Path::new("/x/tests/integration"));
        assert!(program(&message(false, r#""/x/target/it""#)).is_none());
        assert!(program(&message(true, "null")).is_none());
        assert!(program("not json").is_none());
    }
}
