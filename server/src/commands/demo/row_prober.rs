//! Uses rows through a node of the demo, as a CQL client.
//!
//! All nodes store all rows. Users see at which consistency levels the rows can be used while nodes are away, and how
//! many rows a node lacks until it has caught up.

use std::{
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use runtime::{Clock, sync::Mutex};

use super::{
    cql_client::{CqlClient, Level},
    screen::{LEVELS, ObservedNode},
};
use crate::commands::common::node_client::get_json_async;

/// Time between two tests.
const PAUSE: Duration = Duration::from_millis(300);
/// Time limit for a test. It is longer than the time that a node waits for other nodes.
const LIMIT: Duration = Duration::from_millis(2500);
/// Maximum number of rows that are counted, for each node through which they were written. Older rows are ignored.
const COUNTED_ROWS_MAX: u64 = 2_000;

/// Tests rows through one node.
#[derive(Clone)]
pub(super) struct RowProber {
    /// Number of the node. The first node has the number 1.
    pub(super) node: u64,
    pub(super) cql: SocketAddr,
    pub(super) http: SocketAddr,
    /// For each node of the cluster, how many rows were written through it at the level QUORUM. These rows are numbered
    /// from 1 on. All probers share the numbers.
    pub(super) written_rows: Arc<[AtomicU64]>,
    pub(super) observed_node: Arc<Mutex<ObservedNode>>,
    pub(super) clock: Clock,
}

impl RowProber {
    /// Tests rows forever, and stores the results in `observed_node`.
    pub(super) async fn run(self) {
        // If a node joined after the table was created, the rows would first have to be copied to it.
        while !self.is_cluster_complete().await || limited(self.create_table()).await.is_err() {
            runtime::time::sleep(PAUSE).await;
        }
        for level in LEVELS {
            drop(runtime::task::spawn(self.clone().test_level(level)));
        }
        self.count_missing_rows().await;
    }

    async fn is_cluster_complete(&self) -> bool {
        let response = runtime::time::timeout(LIMIT, get_json_async(self.http, "/nodes")).await;
        let Some(Ok(response)) = response else { return false };
        let nodes = response["nodes"].as_array().into_iter().flatten();
        let members = nodes.filter(|node| node["state"] == "member" && node["alive"] == true);
        members.count() == self.written_rows.len()
    }

    async fn create_table(&self) -> io::Result<()> {
        let mut client = CqlClient::connect(self.cql).await?;
        let keyspace = format!(
            "CREATE KEYSPACE IF NOT EXISTS demo WITH replication = {{'class': 'SimpleStrategy', \
             'replication_factor': {}}}",
            self.written_rows.len()
        );
        client.query(Level::One, &keyspace).await?;
        let table = "CREATE TABLE IF NOT EXISTS demo.rows (node int, number int, PRIMARY KEY (node, number))";
        client.query(Level::One, table).await?;
        Ok(())
    }

    /// Writes and reads a row at this consistency level, again and again.
    async fn test_level(self, level: Level) {
        let mut client = None;
        loop {
            let began = self.clock.time_since_boot();
            let tested = limited(self.use_row(&mut client, level)).await;
            let took = self.clock.time_since_boot() - began;
            if tested.is_err() {
                client = None;
            }
            self.observed_node.lock().rows.insert(level, tested.ok().map(|()| took));
            runtime::time::sleep(PAUSE).await;
        }
    }

    async fn use_row(&self, client: &mut Option<CqlClient>, level: Level) -> io::Result<()> {
        let client = connected(client, self.cql).await?;
        let written_rows = &self.written_rows[self.node as usize - 1];
        // At the level QUORUM, each write creates a row, so that the rows can be counted. A row that was not
        // acknowledged is written again.
        let (node, number) = match level {
            Level::Quorum => (self.node as i64, written_rows.load(Ordering::Relaxed) + 1),
            Level::One | Level::All => (-(self.node as i64), level as u64),
        };
        let insert = format!("INSERT INTO demo.rows (node, number) VALUES ({node}, {number})");
        client.query(level, &insert).await?;
        if level == Level::Quorum {
            written_rows.store(number, Ordering::Relaxed);
        }
        let select = format!("SELECT number FROM demo.rows WHERE node = {node} AND number = {number}");
        client.query(level, &select).await?;
        Ok(())
    }

    /// Counts the rows that this node lacks, again and again.
    async fn count_missing_rows(self) {
        let (mut client, mut last_missing, mut last_written) = (None, 0, self.written());
        loop {
            let written = self.written();
            // Rows that were written just now may still be on their way to this node.
            runtime::time::sleep(PAUSE).await;
            let counted = limited(self.missing_rows(&mut client, &written)).await;
            let missing = match counted {
                Ok(missing) => {
                    (last_missing, last_written) = (missing, written);
                    missing
                }
                // The node does not respond, so it also lacks everything that was written since its last response.
                Err(_) => {
                    client = None;
                    last_missing + written.iter().sum::<u64>() - last_written.iter().sum::<u64>()
                }
            };
            self.observed_node.lock().missing_rows = missing;
        }
    }

    /// Returns how many rows were written through each node.
    fn written(&self) -> Vec<u64> {
        self.written_rows.iter().map(|rows| rows.load(Ordering::Relaxed)).collect()
    }

    /// Returns how many of the `written` rows this node lacks.
    async fn missing_rows(&self, client: &mut Option<CqlClient>, written: &[u64]) -> io::Result<u64> {
        let client = connected(client, self.cql).await?;
        let mut missing = 0;
        for (node, last) in (1..).zip(written) {
            let before = last.saturating_sub(COUNTED_ROWS_MAX);
            let count = format!(
                "SELECT count(*) FROM demo.rows WHERE node = {node} AND number > {before} AND number <= {last}"
            );
            // At the level ONE, the node counts the rows that it stores itself.
            let stored = client.query_number(Level::One, &count).await? as u64;
            missing += (last - before).saturating_sub(stored);
        }
        Ok(missing)
    }
}

/// Returns the open connection. Opens one if there is none.
async fn connected(client: &mut Option<CqlClient>, address: SocketAddr) -> io::Result<&mut CqlClient> {
    if client.is_none() {
        *client = Some(CqlClient::connect(address).await?);
    }
    client.as_mut().ok_or_else(|| io::ErrorKind::NotConnected.into())
}

/// Returns the output of `request`, or an error if it takes longer than [`LIMIT`].
async fn limited<T>(request: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    runtime::time::timeout(LIMIT, request).await.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))
}
