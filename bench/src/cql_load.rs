//! CQL load: prepared INSERT and SELECT of 1 KB values by key, through the `scylla` driver.
//!
//! The driver opens one connection to each node, because the nodes have no shards. The driver never retries, so each
//! failed request counts as an error. Except for the request timeout, all other options are the driver's defaults,
//! including the consistency level LOCAL_QUORUM.

use std::{num::NonZeroUsize, sync::Arc, time::Duration};

use scylla::{
    client::{
        PoolSize, execution_profile::ExecutionProfile, session::Session, session_builder::SessionBuilder,
    },
    policies::retry::FallthroughRetryPolicy,
    statement::{Consistency, prepared::PreparedStatement},
};

use crate::{
    BenchResult,
    load::{Load, LoadPoint, Targets, Values, Work},
    measured_server::Server,
};

pub const VALUE_BYTES: usize = 1024;

const DEFINITIONS: [&str; 1] = ["CREATE TABLE IF NOT EXISTS bench.items (id bigint PRIMARY KEY, value blob)"];
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// A connected driver session with its two prepared statements, for a data set with `ROWS` rows.
pub struct CqlRows<const ROWS: u64> {
    pub(crate) session: Session,
    insert: PreparedStatement,
    select: PreparedStatement,
    values: Values,
}

/// The usual load, whose data set fits into memory.
pub type Cql = CqlRows<100_000>;

impl<const ROWS: u64> Load for CqlRows<ROWS> {
    const SUITE: &'static str = "cql";
    const CELLS: &'static [LoadPoint] = &[
        LoadPoint::new(Work::Write, 1),
        LoadPoint::new(Work::Write, 128),
        LoadPoint::new(Work::Read, 1),
        LoadPoint::new(Work::Read, 128),
    ];
    const ITEMS: u64 = ROWS;

    fn bars(_work: Work) -> Targets {
        Targets { cpu: 0.5, p50_at_one: None, p99_at: None }
    }

    fn work_name(work: Work) -> &'static str {
        match work {
            Work::Read => "read 1 KB",
            _ => "write 1 KB",
        }
    }

    async fn connect(server: &Server, _in_flight: usize) -> BenchResult<Self> {
        let session = session(server, &DEFINITIONS).await?;
        let insert = session.prepare("INSERT INTO bench.items (id, value) VALUES (?, ?)").await?;
        let select = session.prepare("SELECT value FROM bench.items WHERE id = ?").await?;
        Ok(CqlRows { session, insert, select, values: Values::new() })
    }

    async fn fill(&self, item: u64) -> Result<(), String> {
        self.write(item as i64, item.rotate_left(40)).await
    }

    async fn operate(&self, _worker: usize, work: Work, random: u64) -> Result<(), String> {
        let id = (random % ROWS) as i64;
        match work {
            Work::Read | Work::ReadCold => self.read(id).await,
            _ => self.write(id, random).await,
        }
    }
}

/// Prepares a session with one connection to `server` and to each other server of its cluster.
pub(crate) fn session_builder(server: &Server) -> BenchResult<SessionBuilder> {
    let address = server.addresses.cql.ok_or("this server does not support CQL")?;
    let profile = ExecutionProfile::builder()
        .retry_policy(Arc::new(FallthroughRetryPolicy::new()))
        .request_timeout(Some(REQUEST_TIMEOUT))
        .build();
    Ok(SessionBuilder::new()
        .known_node_addr(address)
        .pool_size(PoolSize::PerHost(NonZeroUsize::MIN))
        .default_execution_profile_handle(profile.into_handle()))
}

/// Opens a session with one connection to `server` and to each other server of its cluster, and executes `definitions`.
/// Every server stores all rows.
pub(crate) async fn session(server: &Server, definitions: &[&str]) -> BenchResult<Session> {
    let session = Box::pin(session_builder(server)?.build()).await?;
    let keyspace = format!(
        "CREATE KEYSPACE IF NOT EXISTS bench WITH replication = {{'class': 'SimpleStrategy', \
         'replication_factor': {}}}",
        1 + server.others.len()
    );
    session.query_unpaged(keyspace, ()).await?;
    for definition in definitions {
        session.query_unpaged(*definition, ()).await?;
    }
    Ok(session)
}

impl<const ROWS: u64> CqlRows<ROWS> {
    /// Uses this consistency level from now on.
    pub(crate) fn set_level(&mut self, level: Consistency) {
        self.insert.set_consistency(level);
        self.select.set_consistency(level);
    }

    /// Writes row `id` with a value that `random` selects.
    pub(crate) async fn write(&self, id: i64, random: u64) -> Result<(), String> {
        let value = self.values.value(random, VALUE_BYTES);
        self.session.execute_unpaged(&self.insert, (id, value)).await.map_err(|error| error.to_string())?;
        Ok(())
    }

    /// Reads row `id` and checks the size of its value.
    pub(crate) async fn read(&self, id: i64) -> Result<(), String> {
        let response =
            self.session.execute_unpaged(&self.select, (id,)).await.map_err(|error| error.to_string())?;
        let rows = response.into_rows_result().map_err(|error| error.to_string())?;
        let (value,) = rows.single_row::<(&[u8],)>().map_err(|error| format!("row {id}: {error}"))?;
        match value.len() {
            VALUE_BYTES => Ok(()),
            other => Err(format!("row {id} has {other} bytes")),
        }
    }
}
