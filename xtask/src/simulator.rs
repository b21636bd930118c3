//! `cargo xtask sim`: builds a simulator with optimisation, and runs it.

use std::{
    fs,
    path::Path,
    process::{Command, ExitCode},
    time::Duration,
};

use crate::run;

/// The document that contains the table of injected bugs. [`BEGIN`] and [`END`] are the lines around the table.
const DOCUMENT: &str = "docs/sim.md";
const BEGIN: &str = "<!-- the table of `cargo xtask sim --table` -->";
const END: &str = "<!-- end of the table -->";

/// Time limit of the search for all injected bugs.
const TABLE_LIMIT: Duration = Duration::from_secs(30 * 60);

/// Returns the command that builds and starts one of the simulators.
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
        ["--commits", rest @ ..] => run::succeeds(program(root, "commit-model").args(rest)),
        _ => run::succeeds(program(root, "simulator").args(args)),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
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
