//! The suite `overview`: measures the first table of `docs/performance.md`. `--record` writes that table and its plot.
//!
//! Each row has rounds as fast as the server answers, and one run at a fixed rate for the 99th percentile.

mod plot;
mod table;

use std::fs;

use serde_json::Value;

use self::table::Figures;
use crate::{
    BenchResult, alternation,
    cql_load::{Cql, CqlRows},
    etcd_load::Etcd,
    hdfs_load::Hdfs,
    kafka_batches::KafkaBatches,
    load::{LoadPoint, Work, Workload},
    measured_server::ServerKind,
    options::{Options, Suite},
    paths,
    pgbench::Pgbench,
    report::replace_section,
    s3_load::S3,
    zookeeper_load::ZooKeeper,
};

/// Number of rows of 1 KB that have four times the default of `memory.budget_bytes`.
const COLD_ROWS: u64 = 2_100_000;
/// The scale of `pgbench` with that size.
const COLD_SCALE: u32 = 150;

/// A row of the table.
#[derive(Clone, Copy)]
struct Row {
    label: &'static str,
    original: ServerKind,
    /// The load at the fixed rate. That rate is well below the maximum of both servers, on two slow cores.
    paced: LoadPoint,
}

impl Row {
    /// Describes a row. With a rate of 0, it has no percentile.
    const fn new(label: &'static str, original: ServerKind, work: Work, in_flight: usize, rate: u32) -> Row {
        Row {
            label,
            original,
            paced: LoadPoint { work, in_flight, per_second: if rate > 0 { Some(rate) } else { None } },
        }
    }

    /// Returns both servers, each with the load at full speed and with that at the fixed rate.
    fn loads(self) -> Vec<(ServerKind, LoadPoint)> {
        let cells = [LoadPoint { per_second: None, ..self.paced }, self.paced];
        cells.into_iter().flat_map(|cell| [(ServerKind::Holdfast, cell), (self.original, cell)]).collect()
    }
}

/// Collects the results of the rows.
struct Overview<'a> {
    options: &'a Options,
    figures: Vec<Figures>,
    raw: Vec<Value>,
    /// The first label of each group of rows that has failed.
    failed: Vec<&'static str>,
}

/// Measures the rows that the options select. Returns the raw results, the table, and the labels of failures.
pub async fn run(options: &Options) -> BenchResult<(Value, String, Vec<&'static str>)> {
    use ServerKind::{CassandraBatch, Kafka, KafkaSync, Minio, Postgresql};
    use Work::{Create, Read, ReadCold, ReadLarge, Transaction, Write, WriteLarge};
    let mut all = Overview { options, figures: Vec::new(), raw: Vec::new(), failed: Vec::new() };
    all.measure::<Cql>(&[
        Row::new("CQL: write 1 KB", CassandraBatch, Write, 128, 2_000),
        Row::new("CQL: read 1 KB, cached", CassandraBatch, Read, 128, 5_000),
    ])
    .await;
    all.measure::<CqlRows<COLD_ROWS>>(&[Row::new(
        "CQL: read 1 KB, cold",
        CassandraBatch,
        ReadCold,
        128,
        1_000,
    )])
    .await;
    all.measure::<ZooKeeper>(&[Row::new("ZooKeeper: set 256 B", ServerKind::ZooKeeper, Write, 64, 5_000)])
        .await;
    all.measure::<Etcd>(&[Row::new("etcd: put 256 B", ServerKind::Etcd, Write, 64, 2_000)]).await;
    all.measure::<KafkaBatches>(&[
        Row::new("Kafka: produce 64 KB", Kafka, Write, 5, 300),
        Row::new("Kafka: produce 64 KB, both sync", KafkaSync, Write, 5, 300),
        Row::new("Kafka: fetch 1 MB", Kafka, Read, 1, 200),
    ])
    .await;
    all.measure::<Pgbench<10>>(&[Row::new("SQL: pgbench, scale 10", Postgresql, Transaction, 8, 500)]).await;
    all.measure::<Pgbench<100>>(&[Row::new("SQL: pgbench, scale 100", Postgresql, Transaction, 8, 500)])
        .await;
    all.measure::<Pgbench<COLD_SCALE>>(&[Row::new("SQL: read by key, cold", Postgresql, ReadCold, 8, 1_000)])
        .await;
    all.measure::<S3>(&[
        Row::new("S3: put 4 KiB", Minio, Write, 32, 200),
        Row::new("S3: get 4 KiB", Minio, Read, 32, 500),
        Row::new("S3: put 10 MiB", Minio, WriteLarge, 4, 0),
        Row::new("S3: get 10 MiB", Minio, ReadLarge, 4, 20),
    ])
    .await;
    all.measure::<Hdfs>(&[
        Row::new("HDFS: write 1 MiB", ServerKind::Hdfs, WriteLarge, 1, 0),
        Row::new("HDFS: read 1 MiB", ServerKind::Hdfs, ReadLarge, 1, 0),
        Row::new("HDFS: create or rename a file", ServerKind::Hdfs, Create, 16, 0),
    ])
    .await;
    let measured = table::format(&all.figures);
    if options.record {
        publish(all.figures)?;
    }
    Ok((all.raw.into(), measured, all.failed))
}

impl Overview<'_> {
    /// Measures rows that share their servers and their data set. After a failure, the suite goes on with the next rows.
    async fn measure<L: Workload>(&mut self, rows: &[Row]) {
        let earlier = self.figures.len();
        match self.try_measure::<L>(rows).await {
            Ok(()) => self.figures[earlier..].iter().for_each(|figures| eprint!("{}", figures.row())),
            Err(error) => {
                eprintln!("{}: {error}", rows[0].label);
                self.failed.push(rows[0].label);
            }
        }
    }

    async fn try_measure<L: Workload>(&mut self, rows: &[Row]) -> BenchResult<()> {
        let rows = Vec::from_iter(rows.iter().copied().filter(|row| self.options.selects(row.label)));
        let Some(first) = rows.first() else { return Ok(()) };
        eprintln!("== {}", first.label);
        let loads = Vec::from_iter(rows.iter().flat_map(|row| row.loads()));
        let runs = Box::pin(alternation::take::<L>(Suite::Overview, &loads, self.options)).await?;
        if let Some(error) = runs.iter().find_map(|run| run.sample.first_error.as_ref()) {
            return Err(format!("a request has failed: {error}").into());
        }
        for row in rows {
            let own = Vec::from_iter(runs.iter().filter(|run| row.loads().contains(&(run.server, run.cell))));
            self.raw.push(serde_json::json!({ "row": row.label, "runs": Vec::from_iter(own.iter().map(|run| run.json())) }));
            self.figures.push(Figures::of(row.label, &own));
        }
        Ok(())
    }
}

/// Writes the measured rows into the pages, and draws the plot again. The other rows keep their figures.
///
/// The READMEs repeat only some rows. Both have the same ones, and the English one has the labels of this file.
fn publish(mut figures: Vec<Figures>) -> BenchResult<()> {
    let whole = rewrite_table("docs/performance.md", |old| table::refill(old, old, &figures))?;
    let english = rewrite_table("README.md", |old| {
        figures.retain(|row| row.is_in(old));
        table::refill(old, old, &figures)
    })?;
    rewrite_table("README.zh-CN.md", |old| table::refill(old, &english, &figures))?;
    Ok(fs::write(paths::root().join("docs/images/cpu.svg"), plot::svg(&table::ratios(&whole)))?)
}

/// Replaces the table of `page` by what `rewrite` makes of it. Returns the new table.
fn rewrite_table(page: &str, rewrite: impl FnOnce(&str) -> BenchResult<String>) -> BenchResult<String> {
    let path = paths::root().join(page);
    let mut new = String::new();
    let text = replace_section(&fs::read_to_string(&path)?, "overview", |old| {
        new = rewrite(old)?;
        Ok(new.clone())
    })?;
    fs::write(path, text)?;
    Ok(new)
}
