//! SQL load: PostgreSQL's `pgbench` with prepared statements. It runs its own script, or reads by key.

use std::{fs, net::SocketAddr, sync::Arc, time::Duration};

use crate::{
    BenchResult,
    load::{LoadPoint, Sample, Tally, Work, Workload},
    measured_server::Server,
    paths,
    peers::postgresql::program,
    process::output_of,
};

/// Time in which the processes of PostgreSQL's sessions end.
const CLOSE: Duration = Duration::from_millis(200);

/// Runs `pgbench` on a data set with `SCALE` times 100,000 accounts, or about 15 MB.
pub(crate) struct Pgbench<const SCALE: u32>(SocketAddr);

impl<const SCALE: u32> Pgbench<SCALE> {
    fn run(&self, arguments: &[String]) -> BenchResult<()> {
        output_of(
            program("pgbench").args(arguments).arg(format!("postgresql://postgres@{}/postgres", self.0)),
        )
        .map(drop)
    }
}

impl<const SCALE: u32> Workload for Pgbench<SCALE> {
    async fn open(server: &Server, _in_flight: usize) -> BenchResult<Arc<Self>> {
        Ok(Arc::new(Pgbench(server.addresses.postgresql.ok_or("this server does not support PostgreSQL")?)))
    }

    async fn prepare(self: &Arc<Self>, _at_a_time: usize) -> BenchResult<()> {
        self.run(&["--initialize".to_owned(), format!("--scale={SCALE}")])
    }

    async fn apply(
        self: &Arc<Self>,
        server: &Server,
        cell: LoadPoint,
        warm_up: Duration,
        measured: Duration,
    ) -> BenchResult<Sample> {
        let script = if cell.work == Work::Transaction { "tpcb-like" } else { "select-only" };
        let arguments = |time: Duration| {
            let mut all = vec![format!("--builtin={script}"), format!("--client={}", cell.in_flight)];
            all.extend([
                "--no-vacuum".to_owned(),
                "--protocol=prepared".to_owned(),
                format!("--time={}", time.as_secs()),
            ]);
            all.extend(cell.per_second.map(|rate| format!("--rate={rate}")));
            all
        };
        if !warm_up.is_zero() {
            self.run(&arguments(warm_up))?;
        }
        let logs = paths::data("pgbench");
        paths::emptied(&logs)?;
        let logging = vec!["--log".to_owned(), format!("--log-prefix={}/log", logs.display())];
        tokio::time::sleep(CLOSE).await;
        let before = server.used()?;
        self.run(&[arguments(measured), logging].concat())?;
        tokio::time::sleep(CLOSE).await;
        let (after, mut tally) = (server.used()?, Tally::new());
        for log in fs::read_dir(&logs)? {
            fs::read_to_string(log?.path())?.lines().for_each(|line| count(&mut tally, line));
        }
        Ok(tally.sample(measured.as_secs_f64(), (before, after), 0))
    }
}

/// Counts a line of the log. Its third field has the microseconds since the transaction was due, or a word for its failure.
fn count(tally: &mut Tally, line: &str) {
    let field = line.split(' ').nth(2).unwrap_or_default();
    match field.parse() {
        Ok(micros) => tally.count(Ok(()), Duration::from_micros(micros)),
        Err(_) => tally.count(Err(field.to_owned()), Duration::ZERO),
    }
}
