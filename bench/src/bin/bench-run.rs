//! Runs the benchmarks: `cargo xtask bench`. See `bench/README.md`.

#![allow(clippy::disallowed_methods, reason = "runs other programs, outside the store")]

use std::{
    process::{Command, ExitCode},
    time::Duration,
};

use bench::{
    BenchResult, alternation,
    cpu_share::Share,
    cql_features::CqlFeatures,
    cql_load::Cql,
    cql_moves, cql_outage,
    cql_three::CqlThree,
    etcd_keys,
    etcd_load::Etcd,
    failover, holdfast,
    kafka_batches::KafkaBatches,
    kafka_produce,
    load::Load,
    many_rows,
    options::{Options, Suite, USAGE},
    overview, paths, raft_groups, report,
    s3_load::S3,
    s3_names, sessions, startup,
    three_servers::ThreeServers,
    znodes,
    zookeeper_load::ZooKeeper,
};

fn main() -> ExitCode {
    let options = match Options::parse(std::env::args().skip(1)) {
        Ok(options) => options,
        Err(error) => {
            eprintln!("{error}\n\n{USAGE}");
            return ExitCode::from(2);
        }
    };
    match run(&options) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> BenchResult<()> {
    if options.build {
        build(options)?;
    }
    bench::run_until_stopped(suites(options))
}

fn build(options: &Options) -> BenchResult<()> {
    if options.suites.contains(&Suite::Wal) {
        holdfast::build_bench("bench-wal")?;
    }
    if options.suites.iter().any(|suite| options.servers_of(*suite).iter().any(|kind| kind.is_ours())) {
        holdfast::build()?;
    }
    Ok(())
}

async fn suites(options: &Options) -> BenchResult<()> {
    for suite in Suite::ALL.into_iter().filter(|suite| options.suites.contains(suite)) {
        match suite {
            Suite::Start => run_start(options).await?,
            Suite::Wal => run_wal(options)?,
            Suite::Cql => run_load::<Cql>(suite, options).await?,
            Suite::ZooKeeper => run_load::<ZooKeeper>(suite, options).await?,
            Suite::Rows => run_rows(options).await?,
            Suite::Sessions => run_sessions(options).await?,
            Suite::Groups => run_groups(options).await?,
            Suite::Znodes => run_znodes(options).await?,
            Suite::CqlFeatures => run_load::<CqlFeatures>(suite, options).await?,
            Suite::CqlThree => run_load::<CqlThree>(suite, options).await?,
            Suite::CqlOutage => run_cql_outage(options).await?,
            Suite::CqlMoves => run_cql_moves(options).await?,
            Suite::Three => run_load::<ThreeServers>(suite, options).await?,
            Suite::Failover => run_failover(options).await?,
            Suite::Etcd => run_load::<Etcd>(suite, options).await?,
            Suite::EtcdKeys => run_etcd_keys(options).await?,
            Suite::Kafka => run_kafka(options).await?,
            Suite::KafkaBatches => run_load::<KafkaBatches>(suite, options).await?,
            Suite::Overview => run_overview(options).await?,
            Suite::S3 => run_load::<S3>(suite, options).await?,
            Suite::S3Names => run_s3_names(options).await?,
        }
    }
    Ok(())
}

async fn run_start(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::Start, options);
    let starts = startup::run(&options.servers_of(Suite::Start)).await?;
    let raw = starts.iter().map(startup::Start::json).collect();
    report::keep(Suite::Start, &circumstances, raw, &report::start_table(&starts))
}

/// Runs the suite `wal`, a separate program that prints its results as JSON.
fn run_wal(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::Wal, options);
    let folder = paths::data("log");
    paths::emptied(&folder)?;
    let output = Command::new(paths::program("bench-wal")).arg(&folder).output()?;
    paths::remove(&folder)?;
    if !output.status.success() {
        return Err(format!("bench-wal failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    let result: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    let mut table =
        "| writers | appends per second | appends per batch | share of the possible rate | target |\n"
            .to_owned();
    table += "|---|--:|--:|--:|--:|\n";
    for row in result["appends"].as_array().into_iter().flatten() {
        let [rate, batch, ratio, target] = ["appends_per_second", "appends_per_batch", "ratio", "bar"]
            .map(|name| row[name].as_f64().unwrap_or_default());
        let name = row["name"].as_str().unwrap_or_default();
        table += &format!("| {name} | {rate:.0} | {batch:.1} | {ratio:.2} | {target} |\n");
    }
    report::keep(Suite::Wal, &circumstances, result, &table)
}

async fn run_rows(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::Rows, options);
    let result = many_rows::run(options.rows, Duration::from_secs(options.seconds)).await?;
    let table = many_rows::table(&result);
    report::keep(Suite::Rows, &circumstances, result, &table)
}

async fn run_sessions(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::Sessions, options);
    let session_counts =
        if options.quick { sessions::SessionCounts::QUICK } else { sessions::SessionCounts::FULL };
    let result = sessions::run(&options.servers_of(Suite::Sessions), session_counts).await?;
    let table = sessions::table(&result);
    report::keep(Suite::Sessions, &circumstances, result, &table)
}

async fn run_groups(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::Groups, options);
    let result = raft_groups::run(Duration::from_secs(options.seconds)).await?;
    report::keep(Suite::Groups, &circumstances, result.clone(), &raft_groups::table(&result))
}

async fn run_znodes(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::Znodes, options);
    let result = znodes::run(if options.quick { znodes::QUICK } else { znodes::FULL }).await?;
    report::keep(Suite::Znodes, &circumstances, result.clone(), &znodes::table(&result))
}

async fn run_failover(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::Failover, options);
    let result = failover::run(options.rounds_of(Suite::Failover)).await?;
    report::keep(Suite::Failover, &circumstances, result.clone(), &failover::table(&result))
}

async fn run_cql_outage(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::CqlOutage, options);
    let result = cql_outage::run(options).await?;
    report::keep(Suite::CqlOutage, &circumstances, result.clone(), &cql_outage::table(&result))
}

async fn run_cql_moves(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::CqlMoves, options);
    let result = cql_moves::run(options.rows).await?;
    report::keep(Suite::CqlMoves, &circumstances, result.clone(), &cql_moves::tables(&result))
}

async fn run_s3_names(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::S3Names, options);
    let result = s3_names::run(options.rows, Duration::from_secs(options.seconds)).await?;
    let table = s3_names::table(&result);
    report::keep(Suite::S3Names, &circumstances, result, &table)
}

async fn run_etcd_keys(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::EtcdKeys, options);
    let keys = if options.quick { etcd_keys::QUICK } else { etcd_keys::FULL };
    let result = etcd_keys::run(&options.servers_of(Suite::EtcdKeys), keys).await?;
    report::keep(Suite::EtcdKeys, &circumstances, result.clone(), &etcd_keys::table(&result))
}

async fn run_kafka(options: &Options) -> BenchResult<()> {
    let circumstances = report::circumstances(Suite::Kafka, options);
    let result = kafka_produce::run(&options.servers_of(Suite::Kafka), options.quick).await?;
    report::keep(Suite::Kafka, &circumstances, result.clone(), &kafka_produce::table(&result))
}

async fn run_overview(options: &Options) -> BenchResult<()> {
    let (circumstances, _share) = take_share(Suite::Overview, options);
    let (raw, table, failed) = Box::pin(overview::run(options)).await?;
    report::keep(Suite::Overview, &circumstances, raw, &table)?;
    if failed.is_empty() { Ok(()) } else { Err(format!("these rows have failed: {failed:?}").into()) }
}

/// Limits the processor time if that is possible. Also returns the circumstances of the suite, which mention the limit.
fn take_share(suite: Suite, options: &Options) -> (serde_json::Value, Option<Share>) {
    let mut circumstances = report::circumstances(suite, options);
    let share = (options.share < 100).then(|| Share::take(options.share)).transpose();
    match &share {
        Ok(share) => circumstances["share"] = share.as_ref().map(|_| options.share).into(),
        Err(error) => eprintln!("the processor time cannot be limited, so all processors are used: {error}"),
    }
    (circumstances, share.ok().flatten())
}

async fn run_load<L: Load>(suite: Suite, options: &Options) -> BenchResult<()> {
    let (circumstances, _share) = take_share(suite, options);
    let kinds = options.servers_of(suite);
    let loads = Vec::from_iter(kinds.iter().flat_map(|kind| L::CELLS.iter().map(|cell| (*kind, *cell))));
    let runs = alternation::take::<L>(suite, &loads, options).await?;
    let raw = runs.iter().map(bench::results::Measurement::json).collect();
    report::keep(suite, &circumstances, raw, &report::load_tables::<L>(&runs, &kinds))
}
