//! Builds a cluster of many servers, and counts what a write costs in it (`docs/scale.md`).
//!
//! At the end, all servers lose their power, and must start again with all objects.

use std::{fmt, ops::Range, time::Duration};

use api::RangeStore;
use runtime::simulation::OperatorFiles;

use super::{BOUND, ServerSimulation};
use crate::{
    client::ClientHost, host::Host, plan::ServerScenario, s3_client::S3Client, sql_client::SqlClient,
};

/// Number of the servers that join at the same time.
const JOINS_AT_ONCE: usize = 16;
/// Number of clients that write at the same time, each through a random server.
const CLIENTS: u64 = 32;
/// Number of the measured writes of each client.
const WRITES: u64 = 50;
/// Size of an object, and of the text in a row, in bytes.
const VALUE_BYTES: usize = 1_000;
/// Time after the last write in which the Raft groups quiesce, and the nodes stop asking for new commits.
const REST_TIME: Duration = Duration::from_secs(15);
/// Time for which the idle traffic is counted.
const IDLE_TIME: Duration = Duration::from_secs(4);

/// The traffic and the work of the whole cluster, for one write or for one second.
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    /// TCP segments, also those of the clients. Each has one or more messages.
    pub segments: f64,
    pub bytes: f64,
    /// Entries of Raft logs, counted once on each node that has applied them.
    pub entries: f64,
}

/// The results of one run. The cost of a write does not include the idle traffic of its time.
#[derive(Clone, Debug)]
pub struct ScaleReport {
    pub servers: u64,
    pub idle: Cost,
    pub insert: Cost,
    pub put: Cost,
    /// Number of the ranges of objects, without the first one.
    pub ranges: usize,
}

impl ScaleReport {
    /// The names of the columns that a report prints.
    pub const HEADER: &str = "nodes\tranges\tidle segments\tidle bytes\tidle entries\tinsert segments\tinsert bytes\tinsert entries\t\
                              put segments\tput bytes\tput entries";
}

impl fmt::Display for ScaleReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\t{}", self.servers, self.ranges)?;
        let costs = [self.idle, self.insert, self.put];
        costs.iter().try_for_each(|it| write!(f, "\t{:.1}\t{:.0}\t{:.1}", it.segments, it.bytes, it.entries))
    }
}

/// Runs this many servers.
///
/// # Errors
/// Describes what has failed.
pub fn run_at_scale(servers: u64, certificates: &OperatorFiles) -> Result<ScaleReport, String> {
    runtime::simulation::run(async {
        let mut run = ServerSimulation::new(&ServerScenario::at_scale(servers), certificates);
        let report = run.measure_scale().await;
        run.hosts.iter().for_each(|host| host.kill(false));
        report
    })
}

impl ServerSimulation {
    async fn measure_scale(&mut self) -> Result<ScaleReport, String> {
        let hosts = self.hosts.clone();
        for group in hosts[..2].chunks(1).chain(hosts[2..].chunks(JOINS_AT_ONCE)) {
            self.boot_all(group).await?;
        }
        self.wait_for_health().await?;
        self.s3_client().create_bucket().await;
        let create = "CREATE TABLE events (id bigint PRIMARY KEY, body text)";
        execute_all(self.sql_host(), vec![create.to_owned()]).await?;
        self.insert_rows(0..1).await?;
        self.put_objects(0..WRITES).await?;
        self.wait_for_splits().await?;

        let began = self.counts().await?;
        runtime::time::sleep(IDLE_TIME).await;
        let idle = self.cost_since(began, None).await?;
        let began = self.counts().await?;
        self.insert_rows(1..1 + WRITES).await?;
        let insert = self.cost_since(began, Some(idle)).await?;
        runtime::time::sleep(REST_TIME).await;
        let began = self.counts().await?;
        self.put_objects(WRITES..2 * WRITES).await?;
        let put = self.cost_since(began, Some(idle)).await?;

        let ranges = self.ranges_of_objects();
        hosts.iter().for_each(|host| host.kill(true));
        self.boot_all(&hosts).await?;
        self.wait_for_health().await?;
        self.check_list(CLIENTS * 2 * WRITES).await?;
        Ok(ScaleReport { servers: self.plan.servers, idle, insert, put, ranges })
    }

    async fn boot_all(&mut self, hosts: &[Host]) -> Result<(), String> {
        let started = self.now();
        hosts.iter().for_each(Host::boot);
        while let Some(late) = hosts.iter().find(|host| !host.is_ready()) {
            self.wait(started, || format!("server {} is not ready", late.number())).await?;
        }
        Ok(())
    }

    async fn wait_for_health(&mut self) -> Result<(), String> {
        let started = self.now();
        loop {
            let problems = self.health().await.map(|health| health.problems);
            if problems.as_ref().is_some_and(Vec::is_empty) {
                return Ok(());
            }
            self.wait(started, || format!("the cluster is not healthy: {problems:?}")).await?;
            runtime::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// Waits until the cluster is healthy, and no range has been split for [`REST_TIME`].
    async fn wait_for_splits(&mut self) -> Result<(), String> {
        let mut known = None;
        while known.replace(self.ranges_of_objects()) != known {
            runtime::time::sleep(REST_TIME).await;
        }
        self.wait_for_health().await?;
        runtime::time::sleep(REST_TIME).await;
        Ok(())
    }

    fn ranges_of_objects(&self) -> usize {
        let ranges = self.hosts[0].fabric().map(|node| node.store().catalog.cluster().ranges.clone());
        ranges.unwrap_or_default().iter().filter(|range| RangeStore::Objects.has(range)).count()
    }

    /// Returns the time, and the sums of the fields of [`Cost`] so far.
    async fn counts(&self) -> Result<(Duration, [u64; 3]), String> {
        let now = self.now();
        let [segments, bytes] = self.network.traffic();
        let mut entries = 0;
        for node in self.hosts.iter().filter_map(Host::fabric) {
            let status = node.status().await.map_err(|error| error.to_string())?;
            entries += status.groups.iter().chain(&status.ranges).map(|it| it.applied_index).sum::<u64>();
        }
        Ok((now, [segments, bytes, entries]))
    }

    /// Returns the cost of one second. With `idle`, returns that of one of the measured writes.
    async fn cost_since(&self, began: (Duration, [u64; 3]), idle: Option<Cost>) -> Result<Cost, String> {
        let (now, counts) = self.counts().await?;
        let seconds = (now - began.0).as_secs_f64();
        let cost = |at: usize, per_second: fn(Cost) -> f64| {
            let count = counts[at] as f64 - began.1[at] as f64;
            idle.map_or(count / seconds, |idle| {
                (count - per_second(idle) * seconds) / (CLIENTS * WRITES) as f64
            })
        };
        Ok(Cost {
            segments: cost(0, |it| it.segments),
            bytes: cost(1, |it| it.bytes),
            entries: cost(2, |it| it.entries),
        })
    }

    fn s3_client(&mut self) -> S3Client {
        S3Client::new(self.client_host(None), self.object_history.clone())
    }

    fn sql_host(&mut self) -> ClientHost {
        ClientHost { servers: self.hosts.iter().map(Host::sql_listener).collect(), ..self.client_host(None) }
    }

    /// Lets each client insert the rows with these numbers.
    async fn insert_rows(&mut self, numbers: Range<u64>) -> Result<(), String> {
        let body = "x".repeat(VALUE_BYTES);
        let clients = (0..CLIENTS).map(|client| {
            let insert =
                |number| format!("INSERT INTO events VALUES ({}, '{body}')", number * CLIENTS + client);
            execute_all(self.sql_host(), numbers.clone().map(insert).collect())
        });
        run_all(clients.collect()).await
    }

    /// Lets each client put the objects with these numbers, into a directory of its own.
    async fn put_objects(&mut self, numbers: Range<u64>) -> Result<(), String> {
        let clients = (0..CLIENTS).map(|directory| {
            let mut client = self.s3_client();
            let targets = numbers.clone().map(move |number| format!("PUT /bucket/{directory}/{number}"));
            async move {
                for target in targets {
                    if client.status_of(&target, "", &[0; VALUE_BYTES]).await != Some(200) {
                        return Err(format!("{target} has failed: {}", client.last_error));
                    }
                }
                Ok(())
            }
        });
        run_all(clients.collect()).await
    }

    async fn check_list(&mut self, expected: u64) -> Result<(), String> {
        let mut client = self.s3_client();
        let mut listed = Vec::<String>::new();
        loop {
            let page = client.list_keys(listed.last().map_or("", String::as_str)).await;
            match page.ok_or_else(|| format!("a list has failed: {}", client.last_error))? {
                page if !page.is_empty() => listed.extend(page),
                _ if listed.len() as u64 == expected => return Ok(()),
                _ => return Err(format!("a list has {} of {expected} objects", listed.len())),
            }
        }
    }
}

async fn execute_all(host: ClientHost, statements: Vec<String>) -> Result<(), String> {
    let execute = async {
        let mut client = SqlClient::connect(&host).await?;
        for statement in &statements {
            client.execute(statement).await?;
        }
        std::io::Result::Ok(())
    };
    execute.await.map_err(|error| format!("a statement has failed: {error}"))
}

async fn run_all(
    clients: Vec<impl Future<Output = Result<(), String>> + Send + 'static>,
) -> Result<(), String> {
    for client in Vec::from_iter(clients.into_iter().map(runtime::task::spawn)) {
        let ended = runtime::time::timeout(BOUND, client).await.ok_or("a client has not finished")?;
        ended.map_err(|error| error.to_string())??;
    }
    Ok(())
}
