//! Runs the project's automation: `cargo xtask test`, `check`, `tidy`, `bench`, `diff`, `suite`, `application`, `sim`,
//! `fuzz`, `dist`, `upgrade`. Developers and CI use the same commands.

mod application;
mod args;
mod check;
mod cluster;
mod console;
mod dist;
mod fuzz;
mod go;
mod java;
mod node;
mod originals;
mod promises;
mod python;
mod run;
mod s3;
mod simulator;
mod suite;
mod test;
mod tidy;
mod upgrade;

use std::{
    error::Error,
    fs, io,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::Parser;

use self::args::{Comparison, Task, borrowed};

fn main() -> ExitCode {
    let root = &root();
    match Task::parse() {
        Task::Test(args) => test::run(root, &args),
        Task::Check { commit } => check::run(root, commit),
        Task::Promises { protocols } => promises::run(root, &protocols),
        Task::Fuzz { filter, seconds } => fuzz::run(root, &filter.unwrap_or_default(), seconds),
        Task::Dist { check: false, .. } => exit_code(dist::build(root)),
        Task::Dist { check: true, packages } => exit_code(dist::check(root, &borrowed(&packages))),
        Task::Upgrade { earlier } => upgrade::run(root, &earlier),
        Task::Tidy => {
            let count = tidy::run(root);
            println!("{count}");
            count.exit_code()
        }
        Task::Console => print_path(console::update(root)),
        Task::Install { name } => print_path(test::clients::install(root, &name.unwrap_or_default())),
        Task::Bench(passed) => {
            let mut cargo = run::cargo(root);
            cargo
                .args(["run", "--release", "--package", "bench", "--bin", "bench-run", "--"])
                .args(passed.args);
            if run::succeeds(&mut cargo) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Task::Diff(comparison) => compare(root, comparison),
        Task::Suite { name, source, record } => {
            suite::run(root, &name.unwrap_or_default(), source.as_deref(), record)
        }
        Task::Application(args) => application::run(root, args),
        Task::Sim(passed) => simulator::run(root, &borrowed(&passed.args)),
    }
}

/// Compares the answers of Holdfast with those of a peer.
fn compare(root: &Path, comparison: Comparison) -> ExitCode {
    let (protocol, passed) = match comparison {
        Comparison::Kafka(args) => return exit_code(originals::compare(root, "kafka", args.record)),
        Comparison::Hdfs(args) => return exit_code(originals::compare(root, "hdfs", args.record)),
        Comparison::Spanner(args) => return exit_code(originals::compare(root, "spanner", args.record)),
        Comparison::Zookeeper(passed) => ("zookeeper", passed),
        Comparison::Cql(passed) => ("cql", passed),
        Comparison::Etcd(passed) => ("etcd", passed),
        Comparison::Postgresql(passed) => ("postgresql", passed),
    };

    // The program `comparisons` starts a server, but does not build it.
    let mut server = run::cargo(root);
    server.args(["build", "--quiet", "--package", "server", "--bin", "holdfast"]);
    let has_server = passed.args.iter().any(|arg| arg == "--binary") || run::succeeds(&mut server);

    let mut cargo = run::cargo(root);
    cargo.args(["run", "--quiet", "--package", "comparisons", "--", protocol]).args(passed.args);
    if has_server && run::succeeds(&mut cargo) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints why a command line is invalid, and returns the exit code that clap has for such lines.
fn invalid_args(why: &str) -> ExitCode {
    eprintln!("xtask: {why}");
    ExitCode::from(2)
}

/// Prints the path of something that was installed, or why it could not be installed.
fn print_path(installed: Result<PathBuf, String>) -> ExitCode {
    exit_code(installed.map(|path| println!("{}", path.display())).map_err(Into::into))
}

/// Prints the error, if there is one, and returns the exit code.
fn exit_code(result: Result<(), Box<dyn Error>>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("xtask: {why}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the folder of the workspace, which contains the folder of this crate.
fn root() -> PathBuf {
    let mut root = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    root.pop();
    root
}

fn target(root: &Path) -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root.join("target"), |dir| root.join(dir))
}

/// Creates an empty folder. Deletes an existing one with its content.
fn empty_folder(folder: &Path) -> io::Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)
}

/// Returns whether this run is in CI, where a missing tool is a failure. Java is optional even in CI.
fn in_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| value == "true" || value == "1")
}
