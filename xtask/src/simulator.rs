//! `cargo xtask sim`: builds a simulator with optimisation, and runs it.

use std::{
    fs,
    path::Path,
    process::{Command, ExitCode},
    time::{Duration, Instant},
};

use crate::{
    run, target,
    test::{self, TestCount},
};

/// The document that contains the table of injected bugs. [`BEGIN`] and [`END`] are the lines around the table.
const DOCUMENT: &str = "docs/sim.md";
const BEGIN: &str = "<!-- the table of `cargo xtask sim --table` -->";
const END: &str = "<!-- end of the table -->";

/// Time limit of the search for all injected bugs.
const TABLE_LIMIT: Duration = Duration::from_secs(30 * 60);

/// Time for the random seeds of the simulator of nodes in `cargo xtask test`, in seconds.
const SEED_SECONDS: &str = "90";
/// Time for the random seeds of the simulator of servers in `cargo xtask test`, in seconds.
const SERVER_SEED_SECONDS: &str = "30";
/// Time for the random seeds with transactions in `cargo xtask test`, in seconds.
const TRANSACTION_SEED_SECONDS: &str = "25";
/// Time for the random seeds with Kafka's transactions in `cargo xtask test`, in seconds.
const KAFKA_SEED_SECONDS: &str = "6";
/// Time for the random seeds with restore points in `cargo xtask test`, in seconds.
const RESTORE_SEED_SECONDS: &str = "20";

/// Arguments of `cargo build` for the simulators and for the tests that need simulated sockets. All of them are built
/// with the same features, so that common dependencies are compiled only once.
const BUILD: [&str; 9] = [
    "--profile",
    "sim",
    "--package",
    "simulator",
    "--package",
    "simulated-servers",
    "--package",
    "runtime",
    "--all-targets",
];

/// Returns the command that builds and starts one of the two simulators.
fn program(root: &Path, package: &str) -> Command {
    let mut cargo = run::cargo(root);
    cargo.args(["run", "--quiet", "--profile", "sim", "--package", package, "--"]);
    cargo
}

/// Runs a simulator with the flags `args`.
pub(crate) fn run(root: &Path, args: &[&str]) -> ExitCode {
    let passed = match args {
        ["--table"] => write_table(root),
        ["--servers", rest @ ..] => run::succeeds(program(root, "simulated-servers").args(rest)),
        _ => run::succeeds(program(root, "simulator").args(args)),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs the unit tests of the simulators, which include a scenario for each injected bug, and then random seeds in both
/// simulators.
pub(crate) fn test(root: &Path) -> TestCount {
    let Some(programs) = test::build(root, &BUILD) else { return TestCount::one(false) };
    let mut count = TestCount::default();
    for program in &programs {
        count.add(program.run());
    }
    for (name, args) in [
        ("simulator", &["--seconds", SEED_SECONDS][..]),
        ("simulator", &["--transactions", "--seconds", TRANSACTION_SEED_SECONDS]),
        ("simulator", &["--kafka", "--seconds", KAFKA_SEED_SECONDS]),
        ("simulator", &["--restores", "--seconds", RESTORE_SEED_SECONDS]),
        ("simulated-servers", &["--seconds", SERVER_SEED_SECONDS]),
        ("simulated-servers", &["--bugs"]),
    ] {
        let started = Instant::now();
        let passed = run::succeeds(Command::new(target(root).join("sim").join(name)).args(args));
        println!("-- {name} {}: {} s", args.join(" "), started.elapsed().as_secs());
        count.add(TestCount::one(passed));
    }
    count
}

/// Searches seeds for every injected bug and writes the results to [`DOCUMENT`].
fn write_table(root: &Path) -> bool {
    let mut lines = Vec::new();
    let found = run::lines(program(root, "simulator").arg("--bugs"), TABLE_LIMIT, |line| {
        println!("{line}");
        lines.push(line.to_owned());
    });
    let path = root.join(DOCUMENT);
    let Ok(text) = fs::read_to_string(&path) else { return false };
    let Some((before, rest)) = text.split_once(BEGIN) else { return false };
    let Some((_, after)) = rest.split_once(END) else { return false };
    found && fs::write(&path, format!("{before}{BEGIN}\n{}\n{END}{after}", lines.join("\n"))).is_ok()
}
