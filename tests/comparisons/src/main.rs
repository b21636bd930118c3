//! Compares Holdfast's responses with those of Apache ZooKeeper, Apache Cassandra, etcd or PostgreSQL:
//! `cargo xtask diff`. See [`zookeeper_diff`], [`cql_diff`], [`etcd_diff`] and [`postgresql_diff`].
//!
//! The program starts the server `holdfast` in its own folder.

mod cql_diff;
mod etcd_diff;
mod postgresql_diff;
mod zookeeper_diff;

use std::process::ExitCode;

use bench::{BenchResult, holdfast, paths};

use crate::{cql_diff::CqlDiffOptions, postgresql_diff::PostgresqlDiffOptions, zookeeper_diff::DiffOptions};

const USAGE: &str = "usage: cargo xtask diff zookeeper [--operations N] [--seed N] [--no-shrink] [--three] [--record]
       cargo xtask diff cql [--record FOLDER] [FILES]
       cargo xtask diff etcd [--operations N] [--seed N] [--no-shrink] [--record]
       cargo xtask diff postgresql [--seeds N] [--seed N] [--binary FILE] [--record]

diff zookeeper sends random requests to Holdfast and to Apache ZooKeeper until N of them (default 100000) are compared,
and prints the differences.

  --no-shrink  do not reduce a program with a difference, which takes minutes
  --three      use three servers on each side, with the clients spread over them
  --record     write ZooKeeper's responses to the first 20000 requests of the seed to a file in
               protocols/zookeeper/tests/golden, which the tests replay

diff cql sends the statements of scripts to Holdfast and to Apache Cassandra, and prints the differences. FILES are
scripts like the default ones, protocols/cql/src/executor/stories/*.txt. Paths are relative to the workspace.

  --record FOLDER  write the scripts with Cassandra's outcomes to this folder

diff etcd executes random operations on Holdfast and on etcd until N of them (default 50000) are compared, and prints
the differences. Go builds etcd, unless the environment variable HOLDFAST_ETCD contains the path of a binary.

  --no-shrink  do not reduce a program with a difference, which takes minutes
  --record     write etcd's answers to 6000 operations to a file in protocols/etcd/tests/golden, which the tests
               replay

diff postgresql executes N random programs (default 50) of about 500 statements on Holdfast and on the PostgreSQL 15 of
this machine, and prints the differences. Holdfast also executes each query and change with other settings of its
planner, and with parameters.

  --binary     start this binary of Holdfast, and do not build the server
  --record     write PostgreSQL's answers into the scripts in sql/engine/tests/golden, which the tests replay; the
               script random.sql gets the first programs, without their statements for the optimizer";

const ZOOKEEPER_RECORDING: &str = "protocols/zookeeper/tests/golden/zookeeper-3.9.5.peer.zst";
const ETCD_RECORDING: &str = "protocols/etcd/tests/golden/etcd-3.7.3.json.zst";
/// Number of requests in the recording of ZooKeeper.
const RECORDED_OPERATIONS: usize = 20_000;
/// Zstandard compression level of the recordings: the highest level that takes only a few seconds.
const COMPRESSION_LEVEL: i32 = 19;

fn main() -> ExitCode {
    match run() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("diff: {error}");
            ExitCode::FAILURE
        }
    }
}

/// A comparison that the command line requests, with its options.
enum Comparison {
    ZooKeeper { options: DiffOptions, three: bool, records: bool },
    Cql(CqlDiffOptions),
    Etcd { options: DiffOptions, records: bool },
    Postgresql { options: PostgresqlDiffOptions, records: bool },
}

fn run() -> BenchResult<bool> {
    let mut args = std::env::args().skip(1);
    let comparison = match args.next().as_deref() {
        Some("zookeeper") => parse_zookeeper(args)?,
        Some("cql") => parse_cql(args)?,
        Some("etcd") => parse_etcd(args)?,
        Some("postgresql") => parse_postgresql(args)?,
        _ => return Err(USAGE.into()),
    };
    bench::run_until_stopped(act(comparison))
}

fn parse_zookeeper(args: impl Iterator<Item = String>) -> BenchResult<Comparison> {
    let (mut three, mut records) = (false, false);
    let options = parse_options(args, 100_000, &mut [("--three", &mut three), ("--record", &mut records)])?;
    Ok(Comparison::ZooKeeper { options, three, records })
}

fn parse_etcd(args: impl Iterator<Item = String>) -> BenchResult<Comparison> {
    let mut records = false;
    let options = parse_options(args, 50_000, &mut [("--record", &mut records)])?;
    Ok(Comparison::Etcd { options, records })
}

/// Parses the options of a comparison with random programs. By default, these have `operations` requests together.
/// `flags` are the options that only this comparison has, each with the variable that it sets to true.
fn parse_options(
    mut args: impl Iterator<Item = String>,
    operations: usize,
    flags: &mut [(&str, &mut bool)],
) -> BenchResult<DiffOptions> {
    let mut options = DiffOptions { operations, seed: 1, shrinks: true };
    while let Some(arg) = args.next() {
        let mut number = || args.next().and_then(|word| word.parse::<u64>().ok()).ok_or(USAGE);
        match arg.as_str() {
            "--operations" => options.operations = number()? as usize,
            "--seed" => options.seed = number()?,
            "--no-shrink" => options.shrinks = false,
            flag => match flags.iter_mut().find(|(name, _)| *name == flag) {
                Some((_, is_set)) => **is_set = true,
                None => return Err(USAGE.into()),
            },
        }
    }
    Ok(options)
}

fn parse_cql(mut args: impl Iterator<Item = String>) -> BenchResult<Comparison> {
    let mut options = CqlDiffOptions::default();
    while let Some(arg) = args.next() {
        match arg.as_str() {
            "--record" => options.record = Some(args.next().ok_or(USAGE)?.into()),
            option if option.starts_with('-') => return Err(USAGE.into()),
            script => options.scripts.push(script.into()),
        }
    }
    Ok(Comparison::Cql(options))
}

fn parse_postgresql(mut args: impl Iterator<Item = String>) -> BenchResult<Comparison> {
    let (mut options, mut records) =
        (PostgresqlDiffOptions { first_seed: 1, seeds: 50, binary: holdfast::binary() }, false);
    while let Some(arg) = args.next() {
        let mut number = || args.next().and_then(|word| word.parse::<u64>().ok()).ok_or(USAGE);
        match arg.as_str() {
            "--seed" => options.first_seed = number()?,
            "--seeds" => options.seeds = number()? as usize,
            "--binary" => options.binary = args.next().ok_or(USAGE)?.into(),
            "--record" => records = true,
            _ => return Err(USAGE.into()),
        }
    }
    Ok(Comparison::Postgresql { options, records })
}

/// Runs a comparison. Returns true if the comparison finds no new difference.
async fn act(comparison: Comparison) -> BenchResult<bool> {
    match comparison {
        Comparison::ZooKeeper { options, three, records: false } => {
            Ok(zookeeper_diff::run(options, three).await?.differences == 0)
        }
        Comparison::ZooKeeper { options, three, records: true } => {
            record_zookeeper(options.seed, three).await
        }
        Comparison::Cql(options) => Ok(cql_diff::run(&options).await?.new == 0),
        Comparison::Etcd { options, records: false } => Ok(etcd_diff::run(options).await? == 0),
        Comparison::Etcd { options, records: true } => {
            let answers = etcd_diff::record(options.seed).await?;
            write_recording(ETCD_RECORDING, &serde_json::to_string_pretty(&answers)?)?;
            Ok(true)
        }
        Comparison::Postgresql { options, records: false } => Ok(postgresql_diff::run(options).await? == 0),
        Comparison::Postgresql { options, records: true } => {
            postgresql_diff::record(options).await.map(|()| true)
        }
    }
}

async fn record_zookeeper(seed: u64, three: bool) -> BenchResult<bool> {
    let played_blocks = zookeeper_diff::record(seed, RECORDED_OPERATIONS, three).await?;
    let text = format!(
        "# Random programs of eight clients, with the responses of Apache ZooKeeper 3.9.5; see tests/comparisons.\n\
         # Written by `cargo xtask diff zookeeper --record --seed {seed}`.\n\n{}",
        zookeeper::script::print(&played_blocks)
    );
    write_recording(ZOOKEEPER_RECORDING, &text)?;
    Ok(true)
}

/// Compresses a recording, and writes it to a file. The path is relative to the workspace.
fn write_recording(path: &str, text: &str) -> BenchResult<()> {
    let compressed = zstd::encode_all(text.as_bytes(), COMPRESSION_LEVEL)?;
    let file = paths::root().join(path);
    if let Some(folder) = file.parent() {
        std::fs::create_dir_all(folder)?;
    }
    std::fs::write(file, &compressed)?;
    println!("{path}: {} bytes, {} compressed", text.len(), compressed.len());
    Ok(())
}
