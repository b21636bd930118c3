//! Runs the project's automation: `cargo xtask test`, `check`, `tidy`, `bench`, `diff`, `suite`, `application`, `sim`,
//! `fuzz`, `dist`, `upgrade`. Developers and CI use the same commands.

mod application;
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

const USAGE: &str = "usage: cargo xtask test [--more | --long [PART [FILTERS]] | unit|sim|it [FILTERS]] [--record]
       cargo xtask test fmt|clippy|tidy|console|ruff|doc|deny
       cargo xtask check [COMMIT]
       cargo xtask promises [PROTOCOLS]
       cargo xtask fuzz [FILTER] [--seconds N]
       cargo xtask dist [--check [archive] [wheel] [debian] [image] [compose] [docker] [helm]]
       cargo xtask upgrade COMMIT|FILE
       cargo xtask tidy
       cargo xtask console
       cargo xtask install NAME
       cargo xtask bench [ARGS]
       cargo xtask diff zookeeper [--three] [--operations N] [--seed N] [--record]
       cargo xtask diff cql [--record FOLDER] [FILES]
       cargo xtask diff etcd [--operations N] [--seed N] [--record]
       cargo xtask diff postgresql [--seeds N] [--seed N] [--binary FILE] [--record]
       cargo xtask diff kafka|hdfs|spanner [--record]
       cargo xtask suite NAME [--source FOLDER] [--record]
       cargo xtask application kubernetes|patroni [--nodes 3 | --etcd HOST:PORT]
       cargo xtask application zipkin [--nodes 3 | --cql HOST:PORT]
       cargo xtask application (mirror-maker | flink) [--nodes 3 | --kafka HOST:PORT]
       cargo xtask application kafka-tools [--kafka HOST:PORT]
       cargo xtask application s3-tools [--nodes 3 | --s3 HOST:PORT]
       cargo xtask application hbase|spark [--binary FILE]
       cargo xtask application spanner-clients [--binary FILE | --spanner HOST:PORT] [--nodes N] [--only NAMES]
       cargo xtask application spanner-speed [--binary FILE] [--emulator FILE]
       cargo xtask application gcs-go|hdfs-differential|hdfs-spark|hdfs-speed [--nodes 3]
       cargo xtask application sql-speed [plans|orders|tpch|copy|keys] [--binary FILE] [--only NAMES] [--help]
       cargo xtask application sql-frameworks [NAMES] [--binary FILE | --postgresql HOST:PORT]
       cargo xtask application sql-dump [--megabytes N] [--binary FILE]
       cargo xtask application sql-regression --source FOLDER [SCRIPTS] [--binary FILE] [--record]
       cargo xtask sim [--seeds N | --hours N | --seed N [--explain] | --table]
       cargo xtask sim --servers [--objects | --files | --regions] [--seeds N | --hours N | --seed N]
       cargo xtask sim --commits [--seeds N | --omissions | --without RULE | --lesson]

test    installs the Python clients and runs the quick tests; --more runs those that CI adds, and --long the rest;
        --record notes the times of the tests; see docs/testing.md
check   runs the tests that the changes since COMMIT can have broken; by default, the changes that are not pushed
promises
        repeats the tests of the promises with each protocol alone and 100 MB of its data, on a release build
fuzz    runs each fuzz target whose name contains FILTER, by default for 120 seconds; see fuzz/README.md
dist    builds a static binary and its packages in target/dist; --check installs and starts them; see deploy/README.md
upgrade upgrades a cluster under load, node by node, from the build of COMMIT or the binary FILE to the release build
tidy    checks project rules that the compiler does not check
console formats the sources of the web console and builds console/dist; needs Node.js
install installs a tool of the tests, such as python, java or minio, and prints its path; without NAME, lists them
bench   measures the release build next to its peers; see bench/README.md
diff    sends the same requests to Holdfast and to its peer and compares the answers: random requests to Apache
        ZooKeeper, etcd or PostgreSQL (--record keeps the answers for the tests), CQL scripts to Apache Cassandra, or the
        golden transcripts to Kafka, HDFS or the emulator of Spanner
suite   runs the public tests of a client of Cassandra, etcd, Kafka, PostgreSQL, S3, GCS or HDFS, those of etcd for
        logins, or those of Vitess for locks, from their Git repository or from a checkout in FOLDER; --record writes the
        list of the tests that do not pass; without NAME, lists the suites
application
        runs Kubernetes' API server or Patroni with Holdfast instead of etcd, or Zipkin with Holdfast instead of
        Cassandra, or MirrorMaker 2 from Kafka to Holdfast, or eight tools for S3, on one node or three; --etcd, --cql,
        --kafka and --s3 use another server; sql-speed measures the CPU time of statements next to PostgreSQL 15;
        sql-frameworks runs Rails, Airflow, dbt and other programs that use PostgreSQL; sql-regression compares the
        results of PostgreSQL's regression scripts; sql-dump moves a table of 2 GB from PostgreSQL and back
sim     runs whole nodes under random faults; --table searches seeds for each injected bug and writes docs/sim.md;
        --servers runs whole servers with simulated sockets, and --commits the model of two-phase commit";

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    match args.as_slice() {
        ["test", rest @ ..] => test::run(&root(), rest),
        ["check", rest @ ..] => check::run(&root(), rest),
        ["promises", rest @ ..] => promises::run(&root(), rest),
        ["fuzz", rest @ ..] => fuzz::run(&root(), rest),
        ["dist"] => exit_code(dist::build(&root())),
        ["dist", "--check", names @ ..] => exit_code(dist::check(&root(), names)),
        ["upgrade", earlier] => upgrade::run(&root(), earlier),
        ["tidy"] => {
            let count = tidy::run(&root());
            println!("{count}");
            count.exit_code()
        }
        ["console"] => print_path(console::update(&root())),
        ["install", name @ ..] => print_path(test::clients::install(&root(), &name.join(" "))),
        ["bench", rest @ ..] => {
            let mut cargo = run::cargo(&root());
            cargo.args(["run", "--release", "--package", "bench", "--bin", "bench-run", "--"]).args(rest);
            if run::succeeds(&mut cargo) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        ["diff", "zookeeper" | "cql" | "etcd" | "postgresql", ..] => {
            let mut server = run::cargo(&root());
            server.args(["build", "--quiet", "--package", "server", "--bin", "holdfast"]);
            let mut cargo = run::cargo(&root());
            cargo.args(["run", "--quiet", "--package", "comparisons", "--"]);
            cargo.args(&args[1..]);
            let has_server = args.contains(&"--binary") || run::succeeds(&mut server);
            let succeeds = has_server && run::succeeds(&mut cargo);
            if succeeds { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        ["diff", protocol @ ("kafka" | "hdfs" | "spanner"), rest @ ..]
            if matches!(rest, [] | ["--record"]) =>
        {
            exit_code(originals::compare(&root(), protocol, !rest.is_empty()))
        }
        ["suite", rest @ ..] => suite::run(&root(), rest),
        ["application", rest @ ..] => application::run(&root(), rest),
        ["sim", rest @ ..] => simulator::run(&root(), rest),
        _ => usage(),
    }
}

/// Prints the usage, and returns the exit code for an invalid command line.
fn usage() -> ExitCode {
    eprintln!("{USAGE}");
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
