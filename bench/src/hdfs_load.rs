//! HDFS load: Hadoop's client writes or reads one large file, or creates, lists and renames many small ones.
//!
//! Each run is a new JVM that does a fixed amount of work. Runs are repeated until the measured time is over.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use crate::{
    BenchResult,
    load::{LoadPoint, Sample, Tally, Work, Workload},
    measured_server::Server,
    peers::hdfs::java,
    process::output_of,
};

/// Size of the large file, in MiB. Each MiB counts as an operation.
const FILE_MIB: u32 = 2_048;
const SMALL_FILES: u32 = 1_000;

pub(crate) struct Hdfs(SocketAddr);

impl Hdfs {
    /// Runs `HdfsLoad.java`. Returns the number of its operations, and their seconds.
    fn run(&self, work: Work) -> BenchResult<(u64, f64)> {
        let (workload, count) = match work {
            Work::WriteLarge => ("write", FILE_MIB),
            Work::ReadLarge => ("read", FILE_MIB),
            _ => ("small", SMALL_FILES),
        };
        let output =
            output_of(java("HdfsLoad")?.args([&format!("hdfs://{}", self.0), workload, &count.to_string()]))?;
        let result: serde_json::Value = serde_json::from_str(output.lines().next().unwrap_or_default())?;
        Ok(result["operations"].as_u64().zip(result["seconds"].as_f64()).ok_or(output)?)
    }
}

impl Workload for Hdfs {
    async fn open(server: &Server, _in_flight: usize) -> BenchResult<Arc<Hdfs>> {
        Ok(Arc::new(Hdfs(server.addresses.hdfs.ok_or("this server does not support HDFS")?)))
    }

    async fn prepare(self: &Arc<Hdfs>, _at_a_time: usize) -> BenchResult<()> {
        self.run(Work::WriteLarge).map(drop)
    }

    async fn apply(
        self: &Arc<Hdfs>,
        server: &Server,
        cell: LoadPoint,
        _warm_up: Duration,
        measured: Duration,
    ) -> BenchResult<Sample> {
        let (before, began) = (server.used()?, std::time::Instant::now());
        let (mut operations, mut seconds) = (0, 0.0);
        while began.elapsed() < measured {
            let (count, time) = self.run(cell.work)?;
            operations += count;
            seconds += time;
        }
        Ok(Sample { operations, ..Tally::new().sample(seconds, (before, server.used()?), 0) })
    }
}
